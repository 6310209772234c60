//! The error of the checks of a service.

use std::io;

use crate::commands::CommandError;

/// Why the output of a service cannot be checked. This says nothing about the service's correctness.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// A query or a verifier has given no result.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// The topics hold more than the checks keep in memory.
    #[error("a [[delivery]] compares at most 1,000,000 records and 1 GiB; send fewer")]
    TooManyRecords,
    /// A query returns more than the checks keep in memory.
    #[error("{key} prints more than 1,000,000 lines; empty the table in `setup`")]
    TooManyLines {
        /// Where the scenario gives the command, such as "`verify` of app shop".
        key: String,
    },
    /// The scenario's schemas cannot be loaded, for this reason.
    #[error("{0}")]
    Schemas(tribunal_world::external::SchemaError),
    /// A verifier has nothing to verify.
    #[error("{key} has no input records; add a producer [[workload]] for the topic that the app reads")]
    NoInput {
        /// Where the scenario gives the command, such as "`verify` of app shop".
        key: String,
    },
    /// The file with a verifier's input cannot be written.
    #[error("cannot write the input for {key}: {error}")]
    InputNotWritten {
        /// Where the scenario gives the command, such as "`verify` of app shop".
        key: String,
        /// The underlying error.
        error: io::Error,
    },
    /// A query has failed after an app did not start, so its table may be missing.
    #[error("{start}\nthat may be why {later}")]
    AfterLateStart {
        /// The warning about that app.
        start: String,
        /// The error of the query.
        later: Box<CheckError>,
    },
}

impl CheckError {
    /// Puts the warnings about apps that have not started before this error, as its possible causes.
    pub(super) fn after_late_starts(self, warnings: Vec<String>) -> CheckError {
        warnings.into_iter().fold(self, |later, start| CheckError::AfterLateStart { start, later: Box::new(later) })
    }
}
