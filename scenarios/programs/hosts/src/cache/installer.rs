//! Runs the package managers and compilers that fill the cache.

use std::io;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::excerpt::quoted;
use crate::process::{Process, Watchdog};

/// Why a package manager or a compiler has not done its work. The caller says what that work was.
#[derive(Debug, thiserror::Error)]
pub enum ToolError {
    /// The tool cannot be run.
    #[error("{0}")]
    NotStarted(#[from] io::Error),
    /// The tool has ended with an error.
    #[error("{quote}")]
    Failed {
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
}

/// Runs a command to its end, and says on standard error how many packages it has downloaded.
///
/// The command and its children end if this process is killed, and their temporary files are in `scratch`.
pub fn run(mut command: Command, scratch: &Path) -> Result<(), ToolError> {
    let (output, writer) = io::pipe()?;
    command.env("TMPDIR", scratch).stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer);
    let mut process = Process::spawn(&mut command)?;
    let _watchdog = Watchdog::of_process(&process)?;
    // The command holds the writing end of the pipe, so the output would never end.
    drop(command);

    let lines = BufReader::new(output).split(b'\n').map_while(Result::ok);
    let lines = lines.map(|line| String::from_utf8_lossy(&line).into_owned());
    let (downloads, messages): (Vec<String>, Vec<String>) = lines.partition(|line| reports_download(line));
    if !downloads.is_empty() {
        eprintln!("  downloaded {}", tribunal_reports::words::count(downloads.len() as u64, "package"));
    }
    // Nothing asks the command to stop, so it needs no time for that.
    let (must_stop, time_to_stop) = (|| false, Duration::ZERO);
    if process.wait(&must_stop, time_to_stop).success() {
        return Ok(());
    }
    let error_of_maven = messages.iter().find(|line| line.contains("[ERROR]")).cloned();
    let reason = error_of_maven.unwrap_or_else(|| messages.join("\n"));
    Err(ToolError::Failed { quote: quoted(&reason) })
}

/// Whether a line of Maven, pip or Go reports the download of one package.
fn reports_download(line: &str) -> bool {
    let is_jar = line.contains("Downloaded from") && line.contains(".jar ");
    is_jar || line.starts_with("Collecting ") || line.starts_with("go: downloading ")
}
