//! Copies of folders.

use std::path::Path;
use std::{fs, io};

use walkdir::WalkDir;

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
