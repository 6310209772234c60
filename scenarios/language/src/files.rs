//! Loads files from the disk, or from the built-in catalog and regressions.

use std::fmt;
use std::io::{self, Read};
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
    match read_text(path) {
        Ok(text) => Ok(Source::new(name, text)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => match builtin(&name) {
            Some(source) => Ok(source),
            None => Err(FileError { path: name, why: "no such file".into() }),
        },
        Err(error) => Err(FileError { path: name, why: error.to_string() }),
    }
}

/// The maximum size of a file, in bytes.
const MAX_FILE: u64 = 1 << 30;

/// Reads UTF-8, or UTF-16 with a byte order mark, as Excel and PowerShell write it.
fn read_text(path: &Path) -> io::Result<String> {
    let (file, mut bytes) = (std::fs::File::open(path)?, Vec::new());
    if file.metadata()?.len() >= MAX_FILE || file.take(MAX_FILE).read_to_end(&mut bytes)? as u64 == MAX_FILE {
        return Err(io::Error::other("too large: a file must be smaller than 1 GiB"));
    }
    let utf_16 = |unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes[2..].as_chunks();
        let text: Result<String, _> = char::decode_utf16(pairs.iter().copied().map(unit)).collect();
        text.ok().filter(|_| rest.is_empty()).ok_or_else(|| io::Error::other("not UTF-8 text, and not valid UTF-16"))
    };
    match bytes[..] {
        [0xff, 0xfe, ..] => utf_16(u16::from_le_bytes),
        [0xfe, 0xff, ..] => utf_16(u16::from_be_bytes),
        _ => String::from_utf8(bytes).map_err(|error| {
            let line = error.as_bytes()[..error.utf8_error().valid_up_to()].split(|byte| *byte == b'\n').count();
            io::Error::other(format!("not UTF-8 text in line {line}: save the file as UTF-8"))
        }),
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

/// The path that a renamed built-in file has now. Each line of the list has a released name and the present one.
fn renamed(path: &str) -> Option<String> {
    let (folder, name) = path.strip_suffix(".toml")?.rsplit_once('/')?;
    let mut names = include_str!("former_names.txt").lines().filter_map(|line| line.split_once(' '));
    names.find(|(former, _)| *former == name).map(|(_, present)| format!("{folder}/{present}.toml"))
}

/// The built-in file that has this path, or had it in an earlier release.
pub fn builtin(path: &str) -> Option<Source> {
    let path = renamed(path).unwrap_or_else(|| path.to_owned());
    BUILT_IN.iter().find(|(name, _)| *name == path).map(|(name, text)| Source::new(*name, *text))
}

/// Reads a file of Kafka's settings, of at most 16 MiB. It may be Latin-1; UTF-16 is converted.
#[doc(hidden)]
pub fn read_settings(path: &Path) -> Result<Vec<u8>, String> {
    const MOST: usize = 16 << 20;
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MOST as u64 + 1).read_to_end(&mut bytes));
    let bytes = read.and_then(|length| match bytes[..] {
        _ if length > MOST => Err(io::Error::other("too large: a file of settings may have 16 MiB")),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => read_text(path).map(String::into_bytes),
        [0xef, 0xbb, 0xbf, ..] => Ok(bytes.split_off(3)),
        _ if bytes.contains(&0) => Err(io::Error::other("not a text file")),
        _ => Ok(bytes),
    });
    bytes.map_err(|error| format!("{}: {error}", path.display()))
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
