//! The Compose project that a test suite expects to be running.

use std::fmt;
use std::path::{Path, PathBuf};

use tribunal_language::Source;
use tribunal_program_hunt::Template;

use super::wrong::Cause;

/// The folders in which a project keeps the file for its tests, the likeliest first.
const FOLDERS: [&str; 9] = ["tests", "test", "src/test/resources", "", "docker", "dev", "deploy", "scripts", ".."];

/// The scenario of these files, and what it leaves out of them.
pub(super) fn read(files: &[PathBuf]) -> Result<(Source, Vec<String>), ComposeError> {
    let (text, notes) = tribunal_import::of_suite(files).map_err(|why| ComposeError::Import(why.into()))?;
    let notes = notes.lines().map(|line| line.trim_start_matches("note: ").to_owned());
    Ok((Source::new(Template::FLAGS, text), notes.collect()))
}

/// The first project with a Kafka broker in or near the working folder, and the warning that says that a command has got it.
pub(super) fn nearby() -> Option<(Source, String)> {
    let is_in_repository =
        |folder: &&str| *folder != ".." || !Path::new(".git").exists() && Path::new("../.git").exists();
    let mut files = Vec::new();
    for folder in FOLDERS.into_iter().filter(is_in_repository).map(Path::new) {
        let entries = Path::new(".").join(folder).read_dir().into_iter().flatten().flatten();
        let mut names = Vec::from_iter(entries.filter_map(|entry| entry.file_name().into_string().ok()));
        names.retain(|name| {
            name.contains("compose")
                && !name.contains("override")
                && [".yaml", ".yml"].iter().any(|end| name.ends_with(end))
        });
        names.sort_by_key(|name| (!name.contains("test"), name.len(), name.clone()));
        files.extend(names.iter().map(|name| folder.join(name)));
    }
    files.into_iter().find_map(|file| {
        // Compose merges this file by default.
        let merged = file.with_extension(format!("override.{}", file.extension()?.display()));
        let (source, notes) =
            read(&Vec::from_iter([file.clone(), merged].into_iter().filter(|file| file.exists()))).ok()?;
        let told = format!(
            "the tests get the brokers, topics and databases of {}; --compose chooses another file",
            file.display()
        );
        Some((source, notes.into_iter().fold(told, |all, note| format!("{all}; {note}"))))
    })
}

/// Why the files of `--compose` give no cluster.
#[derive(Debug)]
pub(super) enum ComposeError {
    Import(Cause),
    NeedsSimulatedTime,
}

impl fmt::Display for ComposeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Import(cause) => write!(f, "{cause}; check --compose"),
            Self::NeedsSimulatedTime => write!(f, "--compose needs --deterministic"),
        }
    }
}

impl std::error::Error for ComposeError {}
