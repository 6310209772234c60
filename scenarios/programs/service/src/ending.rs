//! How a user's program has ended.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// How the program has ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// It succeeded.
    Passed,
    /// It failed, as the text says.
    Failed(String),
    /// It was killed at its timeout.
    Hung(String),
    /// It could not be started, or a command beside it has failed, such as `setup`.
    NotStarted(String),
    /// The cluster ended first, by a signal or a failure of its own.
    #[default]
    Aborted,
}

impl Ending {
    /// The ending of a program that an error has kept from starting or from being checked.
    pub fn not_started(error: impl std::error::Error) -> Ending {
        Ending::NotStarted(error.to_string())
    }

    /// The ending of a program that has reached its time limit.
    pub(crate) fn after_timeout(timeout: Duration) -> Ending {
        Ending::Hung(format!(
            "the program hangs: it did not end within {timeout:?} (`timeout` of [serve], or a hunt's --timeout)"
        ))
    }
}
