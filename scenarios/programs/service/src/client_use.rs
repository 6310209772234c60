//! The code that uses a Kafka client, as a run reports it to its hunt.

use serde::{Deserialize, Serialize};

/// What a client works on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Subject {
    /// It is a member of this group.
    Group(String),
    /// It reads this topic.
    Reads(String),
    /// It writes this topic.
    Writes(String),
}

/// The code that a request has come from. A subject may have several, from different requests.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClientUse {
    /// The `client.id`.
    pub client: String,
    /// What the request was about.
    pub subject: Subject,
    /// The API of the request.
    pub api: String,
    /// Its number among the client's requests of that API and subject, from 1.
    pub nth: usize,
    /// Whether that code is a test's. `None` if no thread was in a call of the client.
    pub is_of_test: Option<bool>,
    /// The file and the line of the call.
    pub place: Option<String>,
    /// Whether that call only waits for a send that was made elsewhere.
    pub awaits_sends: bool,
}
