//! The errors that end a command's runs.

use std::fmt;

use tribunal_reports::ReportError;

/// The reason why runs could not be executed or written. It says nothing about the cluster.
#[derive(Debug)]
pub struct RunError(String);

impl RunError {
    /// An error with this text.
    pub fn new(why: String) -> RunError {
        RunError(why)
    }
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for RunError {}

impl From<ReportError> for RunError {
    fn from(error: ReportError) -> RunError {
        RunError(error.to_string())
    }
}
