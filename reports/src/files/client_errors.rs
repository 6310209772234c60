//! The errors that the clients of a run got.

use serde::{Deserialize, Serialize};

/// How often one operation ended with one error.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientError {
    /// `send` for an application's record, or else the API of a response.
    pub operation: String,
    /// Kafka's name of the error, or a library's own message in quotes.
    pub error: String,
    /// The number of records or of responses.
    pub count: u64,
    /// Whether the operation failed for its application. Otherwise the client handled the error, usually by a retry.
    pub failed: bool,
}
