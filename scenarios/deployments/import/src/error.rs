//! Why files give no scenario. Each step of an import has an error type of its own, beside its code.

use crate::clusters::ChoiceError;
use crate::reader::ReadError;
use crate::remarks::printable;
use crate::write::InvalidScenario;

/// Why the files of a deployment give no scenario. Its text says what to do.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct ImportError(Box<StepError>);

/// The error of the step at which an import has ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StepError {
    /// Its text may quote names from the files, so control characters are escaped.
    #[error("{}", printable(&.0.to_string()))]
    Read(#[from] ReadError),
    #[error(transparent)]
    Choose(#[from] ChoiceError),
    #[error(transparent)]
    Write(#[from] InvalidScenario),
    #[error("there is no compose file among the files")]
    NoComposeFile,
}

impl From<StepError> for ImportError {
    fn from(error: StepError) -> ImportError {
        ImportError(Box::new(error))
    }
}
