//! Errors that name a file, copies of folders, and the search for installed programs.

use std::path::{Path, PathBuf};
use std::{fs, io};

use walkdir::WalkDir;

/// An I/O error with the file or folder that it concerns.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {error}")]
pub struct FileError {
    path: PathBuf,
    error: io::Error,
}

/// Names the file of an I/O error.
pub fn at(path: &Path) -> impl Fn(io::Error) -> FileError {
    move |error| FileError { path: path.to_owned(), error }
}

/// Copies a folder with everything in it. A link becomes a copy of its target.
pub fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_file() {
        return fs::copy(from, to).map(drop);
    }
    for entry in WalkDir::new(from).follow_links(true) {
        let entry = entry.map_err(cause)?;
        let copy = to.join(entry.relative_path());
        if entry.file_type().is_dir() {
            fs::create_dir_all(copy)?;
        } else if entry.file_type().is_file() {
            fs::copy(entry.path(), copy)?;
        } else {
            return Err(io::Error::other(format!("{} is neither a file nor a folder", entry.path().display())));
        }
    }
    Ok(())
}

/// The reason that a walk has failed. The text of walkdir's own error leaves it out.
pub(crate) fn cause(error: walkdir::Error) -> io::Error {
    error.into_io_error().unwrap_or_else(|| io::Error::other("a symbolic link leads to a folder above it"))
}

/// Finds an executable in PATH, or else in the folders where Debian installs servers.
pub fn find_program(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut folders = Vec::from_iter(std::env::split_paths(&path));
    folders.extend(newest_postgres_folder_with(program));
    folders.push("/usr/sbin".into());
    which::which_in_global(program, std::env::join_paths(folders).ok()).ok()?.next()
}

/// The `bin` folder of the newest installed PostgreSQL that has this program.
fn newest_postgres_folder_with(program: &str) -> Option<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let complete = versions.filter(|entry| entry.path().join("bin").join(program).is_file());
    let newest = complete.max_by_key(|entry| entry.file_name().to_string_lossy().parse::<u32>().ok())?;
    Some(newest.path().join("bin"))
}
