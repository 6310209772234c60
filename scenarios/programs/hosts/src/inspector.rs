//! The moments at which a replay can be inspected, and what an inspection yields.
//!
//! Every run counts the moments that may explain a failure. A run repeats, so their numbers mean the same in a replay.

use std::cell::{OnceCell, RefCell};
use std::path::PathBuf;
use std::sync::Arc;

use tribunal_contract::Time;
use tribunal_process::ProcessStacks;

use crate::{FileError, Role};

/// The point at which a replay ends to be inspected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// The one with this index in [`Inspector::marks`].
    Marked(usize),
    /// The end of a run that is cut short.
    EarlyEnd,
}

/// The kind of a moment that may explain a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// A fault is about to hit an app at one of its calls or requests.
    Fault,
    /// A service has stalled, or a command hangs.
    Stall,
}

/// The stacks of several processes, each with the role of its program.
pub type Stacks = Vec<(Role, ProcessStacks)>;

/// Counts a run's marked moments, and takes stacks and files at the chosen one.
#[derive(Default)]
pub struct Inspector {
    /// `None` for a run that is not inspected.
    pub moment: Option<Moment>,
    /// Says whose stacks to take at an early end.
    pub wants_stacks: Option<fn(&Role) -> bool>,
    /// The folder that gets the files.
    pub files: Option<PathBuf>,
    /// The files and folders of brokers, each after its path in that folder.
    pub of_brokers: RefCell<Vec<(String, PathBuf)>>,
    /// The moments marked so far, in order, each with its simulated time.
    pub marks: RefCell<Vec<(Time, Mark)>>,
    /// The stacks taken at the chosen moment, or why the files could not be copied. Unset until that moment.
    pub result: OnceCell<Result<Stacks, Arc<CopyError>>>,
}

/// Why the files of an inspected run cannot be copied.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// A folder or the list of commands cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
    /// `cp` has failed.
    #[error("{printed}")]
    CopyFailed {
        /// All that it has printed.
        printed: String,
    },
}
