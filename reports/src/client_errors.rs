//! The errors that the clients of a run got.

use serde::{Deserialize, Serialize};

use crate::{Answer, thousands};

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

impl Answer {
    /// The errors of failed operations on one line, if there are any.
    pub fn errors_line(&self) -> Option<String> {
        let failed = self.errors.iter().filter(|one| one.failed);
        let all =
            Vec::from_iter(failed.map(|one| format!("{} {} ×{}", one.operation, one.error, thousands(one.count))));
        (!all.is_empty()).then(|| format!("failed operations: {}", all.join(" · ")))
    }
}
