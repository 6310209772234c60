//! Names of planted bugs and observations in command lines and files.

use tribunal_common::Bug;

use super::nearest::nearest;

/// The planted bug with this id.
///
/// # Errors
/// If there is no such bug; the text has the nearest one.
pub fn parse_bug(id: &str) -> Result<Bug, BugError> {
    match Bug::from_id(id) {
        Some(bug) if bug.is_checker_only() => Err(BugError::OnlyInChecker(bug)),
        Some(bug) => Ok(bug),
        None => Err(nearest(id, Bug::of_scenarios().map(Bug::id)).map_or(BugError::Unknown, BugError::Near)),
    }
}

/// Why a text names no bug that a run can plant.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BugError {
    /// Only the model checker plants this bug.
    #[error("only the model checker plants this bug: tribunal check --bug {}", .0.id())]
    OnlyInChecker(Bug),
    /// No bug has the id, and this id is near to it.
    #[error("unknown bug; did you mean {0}?")]
    Near(&'static str),
    /// No bug has the id, or one near to it.
    #[error("unknown bug; `tribunal list bugs` lists them")]
    Unknown,
}
