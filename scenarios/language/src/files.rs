//! Loads files from the disk, or from the built-in catalog and regressions.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use crate::{Diagnostics, Source};

include!(concat!(env!("OUT_DIR"), "/catalog.rs"));

/// A file that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileError {
    /// The path.
    pub path: String,
    /// The reason.
    pub why: String,
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.path, self.why)
    }
}

impl std::error::Error for FileError {}

/// Why a scenario or plan could not be loaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoadError {
    /// The file has mistakes.
    Bad(Diagnostics),
    /// The file cannot be read.
    File(FileError),
}

impl fmt::Display for LoadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LoadError::Bad(diagnostics) => diagnostics.fmt(f),
            LoadError::File(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for LoadError {}

impl From<Diagnostics> for LoadError {
    fn from(diagnostics: Diagnostics) -> LoadError {
        LoadError::Bad(diagnostics)
    }
}

impl From<FileError> for LoadError {
    fn from(error: FileError) -> LoadError {
        LoadError::File(error)
    }
}

/// Reads a file from the disk. If there is none and a built-in file has this path, returns the built-in file.
pub fn load(path: &Path) -> Result<Source, FileError> {
    let name = path.to_string_lossy().into_owned();
    match tribunal_text::read(path) {
        Ok(text) => Ok(Source::new(name, text)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => match builtin(&name) {
            Some(source) => Ok(source),
            None => Err(FileError { path: name, why: "no such file".into() }),
        },
        Err(error) => Err(FileError { path: name, why: error.to_string() }),
    }
}

/// Reads the file that the scenario or plan `from` names `file`: relative to `from`, or else as a path of its own.
pub(crate) fn load_beside(from: &str, file: &str) -> Result<Source, FileError> {
    let beside: PathBuf = Path::new(from).parent().unwrap_or(Path::new("")).join(file);
    // Built-in files refer to each other wherever the command runs.
    let found = if builtin(from).is_some() { builtin(&beside.to_string_lossy()) } else { None };
    match found {
        Some(source) if !beside.exists() => Ok(source),
        _ => load(&beside).or_else(|error| load(Path::new(file)).map_err(|_| error)),
    }
}

/// The scenario files of the built-in catalog, sorted by name.
pub fn catalog() -> impl Iterator<Item = Source> {
    in_folder("scenarios/catalog/")
}

/// The built-in regressions, sorted by name.
pub fn regressions() -> impl Iterator<Item = Source> {
    in_folder("scenarios/regressions/")
}

/// The built-in sweeps, sorted by name.
pub fn sweeps() -> impl Iterator<Item = Source> {
    in_folder("scenarios/sweeps/")
}

fn in_folder(folder: &'static str) -> impl Iterator<Item = Source> {
    let wanted = move |path: &str| path.starts_with(folder) && path.ends_with(".toml");
    BUILT_IN.iter().filter(move |(path, _)| wanted(path)).map(|(path, text)| Source::new(*path, *text))
}

/// The built-in file that has this path.
pub fn builtin(path: &str) -> Option<Source> {
    BUILT_IN.iter().find(|(name, _)| *name == path).map(|(name, text)| Source::new(*name, *text))
}

/// Reads a file of Kafka's settings or of a deployment.
///
/// # Errors
/// If the file cannot be read, has over 16 MiB, or is not text.
pub fn read_settings(path: &Path) -> io::Result<String> {
    tribunal_text::read_at_most(path, 16)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catalog_files_are_available_in_any_folder() {
        let path = "scenarios/catalog/clickstream.csv";
        assert!(!Path::new(path).exists(), "tests run in the crate's folder");
        assert_eq!(load(Path::new(path)).unwrap().name(), path);
        assert_eq!(load_beside("scenarios/catalog/any.toml", "clickstream.csv").unwrap().name(), path);
    }

    #[test]
    fn a_missing_file_is_named() {
        assert_eq!(load(Path::new("no/such.toml")).unwrap_err().to_string(), "no/such.toml: no such file");
    }
}
