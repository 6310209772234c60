//! The one place where errors become text and exit codes.

use std::error::Error;
use std::fmt::{self, Display};
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use tribunal_language::Diagnostics;
use tribunal_language::files::{FileError, LoadError};
use tribunal_reports::ReportError;

use super::args::{HUMAN, MessageFormat, OutputArgs};
use super::output::note;
use super::{Exit, json};

/// An error that its receiver only prints, such as that of another crate.
pub(super) type Cause = Box<dyn Error + Send + Sync>;

/// Why a command refuses its input. The variant decides the exit code.
#[derive(Debug)]
pub(super) enum Wrong {
    /// A scenario or plan file has mistakes or cannot be read.
    File(LoadError),
    /// Nothing was selected.
    Nothing(Cause),
    /// A run's folder cannot be read.
    Record(ReportError),
    /// The flags do not go with each other or with the selection.
    Usage(Cause),
}

impl Wrong {
    pub(super) fn usage(error: impl Into<Cause>) -> Wrong {
        Wrong::Usage(error.into())
    }

    pub(super) fn nothing(error: impl Into<Cause>) -> Wrong {
        Wrong::Nothing(error.into())
    }

    fn exit(&self) -> Exit {
        match self {
            Wrong::File(_) | Wrong::Record(_) => Exit::BadFile,
            Wrong::Nothing(_) => Exit::NothingSelected,
            Wrong::Usage(_) => Exit::Usage,
        }
    }
}

impl From<LoadError> for Wrong {
    fn from(error: LoadError) -> Wrong {
        Wrong::File(error)
    }
}

impl From<FileError> for Wrong {
    fn from(error: FileError) -> Wrong {
        Wrong::File(error.into())
    }
}

/// Prints why the input is refused, and returns the exit code for that.
pub(super) fn complain(wrong: &Wrong, output: OutputArgs) -> Exit {
    match wrong {
        Wrong::File(LoadError::Bad(diagnostics)) => print_diagnostics(diagnostics, output),
        Wrong::File(LoadError::File(FileError { path, why })) => say_error(format!("{path}: {why}"), output),
        Wrong::Nothing(error) | Wrong::Usage(error) => say_error(error, output),
        Wrong::Record(error) => say_error(error, output),
    }
    wrong.exit()
}

fn print_diagnostics(diagnostics: &Diagnostics, output: OutputArgs) {
    match output.message_format {
        MessageFormat::Human => eprint!("{}", diagnostics.render(std::io::stderr().is_terminal())),
        MessageFormat::Json => {
            for diagnostic in &diagnostics.0 {
                json::print(&json::Tagged { r#type: "diagnostic", value: diagnostic.record() });
            }
        }
    }
}

/// Prints an error to standard error, or as a JSON line.
pub(super) fn say_error(error: impl Display, output: OutputArgs) {
    match output.message_format {
        MessageFormat::Human => note(format!("error: {error}")),
        MessageFormat::Json => json::print(&json::Failure { r#type: "error", message: error.to_string() }),
    }
}

/// Prints the error of a command that has no `--message-format`, and returns `exit`.
pub(super) fn fail(exit: Exit, error: impl Display) -> Exit {
    say_error(error, HUMAN);
    exit
}

/// A file or a folder cannot be read or written.
#[derive(Debug)]
pub(super) struct PathError {
    path: PathBuf,
    error: io::Error,
}

impl PathError {
    pub(super) fn new(path: &Path, error: io::Error) -> PathError {
        PathError { path: path.to_owned(), error }
    }
}

impl Display for PathError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.path.display(), self.error)
    }
}

impl Error for PathError {}
