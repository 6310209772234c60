//! What is wrong with a recording, each with a remedy.

use std::fmt;
use std::io;
use std::path::PathBuf;

use tribunal_contract::Span;

/// The reason that something cannot be recorded, or that a recording cannot be replayed.
#[derive(Debug)]
pub enum RecordingError {
    /// The folder for a recording cannot be used.
    Folder {
        /// The folder.
        folder: PathBuf,
        /// The error of the system.
        error: io::Error,
    },
    /// The folder has a recording already.
    Taken {
        /// The folder.
        folder: PathBuf,
    },
    /// The folder has no recording.
    Missing {
        /// The folder.
        folder: PathBuf,
    },
    /// A file cannot be read.
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The error of the system.
        error: io::Error,
    },
    /// A file is something else.
    Foreign {
        /// The file.
        path: PathBuf,
    },
    /// The recording has a format that this build does not know.
    Version {
        /// The file.
        path: PathBuf,
        /// The program, with its version.
        by: String,
    },
    /// A file is not as it was written.
    Damaged(Damage),
    /// An event is in no file.
    Gap {
        /// Its number.
        event: u64,
    },
    /// A machine did something else than when it was recorded.
    Different(Difference),
}

/// The place at which a file is not as it was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The file.
    pub path: PathBuf,
    /// The position in bytes.
    pub at: u64,
    /// The last event before it. `None` if there is none.
    pub after: Option<u64>,
}

/// The first event at which a machine did something else.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The broker's id.
    pub broker: i32,
    /// The number of the event.
    pub event: u64,
    /// The time since the recording began.
    pub after: Span,
    /// The event and what the broker did now, if the broker is one of those to be told about.
    pub told: Vec<String>,
}

impl fmt::Display for RecordingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecordingError::Folder { folder, error } => {
                write!(f, "cannot record to {}: {error}; choose another folder", folder.display())
            }
            RecordingError::Taken { folder } => {
                write!(f, "{} has a recording already: remove it, or choose another folder", folder.display())
            }
            RecordingError::Missing { folder } => {
                write!(f, "{} has no recording; `tribunal serve --record DIR` makes one", folder.display())
            }
            RecordingError::Unreadable { path, error } => write!(f, "cannot read {}: {error}", path.display()),
            RecordingError::Foreign { path } => {
                write!(f, "{} is no file of a recording: take it out of the folder", path.display())
            }
            RecordingError::Version { path, by } => write!(
                f,
                "{} was recorded by {by}, and this is tribunal {}, which does not know its format: replay it with that build",
                path.display(),
                crate::build::id()
            ),
            RecordingError::Damaged(Damage { path, at, after }) => {
                write!(f, "{} is not as it was written, at byte {at}: copy it again", path.display())?;
                match after {
                    Some(event) => write!(f, ", or replay what comes before with --until {event}"),
                    None => Ok(()),
                }
            }
            RecordingError::Gap { event } => {
                write!(f, "event {event} is in no file: copy all files of the recording")
            }
            RecordingError::Different(Difference { broker, event, after, .. }) => write!(
                f,
                "broker {broker} does something else than when it was recorded, at event {event}, {:.3} s after the start: \
                 another build made the recording, or the broker is not deterministic; --log broker{broker} shows what it does",
                after.as_nanos() as f64 / 1e9
            ),
        }
    }
}

impl std::error::Error for RecordingError {}
