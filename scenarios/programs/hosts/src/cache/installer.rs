//! Runs the package managers and compilers that fill the cache.

use std::io;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::excerpt::quoted;
use crate::process::{Process, Watchdog};

/// Runs a command to its end, and counts what it downloads. The inner error quotes why it has failed.
///
/// The command and its children end if this process is killed, and their temporary files are in `scratch`.
pub fn run(mut command: Command, scratch: &Path) -> io::Result<Result<(), String>> {
    let (output, writer) = io::pipe()?;
    command.env("TMPDIR", scratch).stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer);
    let mut process = Process::spawn(&mut command)?;
    let _watchdog = Watchdog::of_process(&process)?;
    drop(command);
    let (mut others, mut packages) = (Vec::new(), 0);
    for line in BufReader::new(output).split(b'\n').map_while(Result::ok) {
        let line = String::from_utf8_lossy(&line).into_owned();
        let is_jar = line.contains("Downloaded from") && line.contains(".jar ");
        match is_jar || line.starts_with("Collecting ") || line.starts_with("go: downloading ") {
            true => packages += 1,
            false => others.push(line),
        }
    }
    if packages > 0 {
        eprintln!("  downloaded {}", tribunal_reports::words::count(packages, "package"));
    }
    let why = others.iter().find(|line| line.contains("[ERROR]")).cloned().unwrap_or_else(|| others.join("\n"));
    Ok(process.wait(&|| false, Duration::ZERO).success().then_some(()).ok_or(quoted(&why)))
}
