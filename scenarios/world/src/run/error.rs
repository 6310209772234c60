//! The errors that end a command's runs.

use std::error::Error;
use std::fmt;

use tribunal_reports::ReportError;

/// The reason why runs could not be executed or written. It says nothing about the cluster.
#[derive(Debug)]
pub enum RunError {
    /// An interruption has ended the runs before every scenario had all of its own.
    Interrupted,
    /// The code that asks for the runs, such as a hunt or a sweep, has failed with an error of its own.
    OfCaller(Box<dyn Error + Send + Sync>),
    /// A world has refused a plan, or a file of a run cannot be written.
    Report(ReportError),
}

impl RunError {
    /// Wraps an error of the code that asks for the runs.
    pub fn new(error: impl Error + Send + Sync + 'static) -> RunError {
        RunError::OfCaller(Box::new(error))
    }
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RunError::Interrupted => f.write_str("the runs were interrupted"),
            RunError::OfCaller(error) => write!(f, "{error}"),
            RunError::Report(error) => write!(f, "{error}"),
        }
    }
}

impl Error for RunError {}

impl From<ReportError> for RunError {
    fn from(error: ReportError) -> RunError {
        RunError::Report(error)
    }
}
