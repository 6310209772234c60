//! Writes a file so that it appears whole or not at all, even on a full disk or beside another command.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use tempfile::{NamedTempFile, TempPath};

/// Replaces or creates a file. An existing one keeps its permissions, and stays as it is if the write fails.
pub fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    let mut file = WholeFile::create(path.as_ref())?;
    file.write_all(contents.as_ref())?;
    file.finish()
}

/// A file that is written in pieces. It replaces an existing one, with the same permissions, only once it is finished.
pub(crate) struct WholeFile {
    path: PathBuf,
    out: BufWriter<File>,
    /// Where the pieces go until then. `None` if they go straight to `path`.
    part: Option<TempPath>,
}

impl WholeFile {
    pub(crate) fn create(path: &Path) -> io::Result<WholeFile> {
        let old = fs::symlink_metadata(path).ok();
        // A rename would put a plain file in the place of a link, a pipe or a device such as /dev/stdout.
        if old.as_ref().is_some_and(|old| !old.is_file()) {
            return Ok(WholeFile { path: path.to_owned(), out: BufWriter::new(File::create(path)?), part: None });
        }
        let (file, part) = part_beside(path)?.into_parts();
        if let Some(old) = old {
            file.set_permissions(old.permissions())?;
        }
        Ok(WholeFile { path: path.to_owned(), out: BufWriter::with_capacity(1 << 16, file), part: Some(part) })
    }

    /// Gives the file its name.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.out.flush()?;
        if let Some(part) = self.part {
            part.persist(&self.path)?;
        }
        Ok(())
    }
}

impl Write for WholeFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.write(bytes)
    }

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.out.write_all(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Creates a file, or fails with [`io::ErrorKind::AlreadyExists`].
pub fn write_new(path: &Path, contents: impl AsRef<[u8]>) -> io::Result<()> {
    let part = part_beside(path)?;
    part.as_file().write_all(contents.as_ref())?;
    part.persist_noclobber(path)?;
    Ok(())
}

/// A hidden, empty file in the folder of `path`. It is removed when it is dropped.
pub(crate) fn part_beside(path: &Path) -> io::Result<NamedTempFile> {
    let folder = path.parent().unwrap_or(path);
    // `tempfile_in` would create a file that only its owner can read.
    tempfile::Builder::new().prefix(".").suffix(".part").make_in(folder, |part| File::create_new(part))
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn files_have_the_permissions_of_a_plain_write() {
        let folder = tempfile::tempdir().unwrap();
        let [plain, whole] = ["plain", "whole"].map(|name| folder.path().join(name));
        let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
        fs::write(&plain, "").unwrap();
        write(&whole, "first").unwrap();
        assert_eq!(mode(&whole), mode(&plain));
        fs::set_permissions(&whole, fs::Permissions::from_mode(0o640)).unwrap();
        write(&whole, "second").unwrap();
        assert_eq!((mode(&whole), &*fs::read_to_string(&whole).unwrap()), (0o640, "second"));
    }

    #[test]
    fn a_link_stays_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let [link, target] = ["link", "target"].map(|name| folder.path().join(name));
        symlink(&target, &link).unwrap();
        write(&link, "text").unwrap();
        assert_eq!((link.is_symlink(), &*fs::read_to_string(&target).unwrap()), (true, "text"));
    }

    #[test]
    fn a_new_file_replaces_nothing_and_leaves_no_part() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        write_new(&path, "first").unwrap();
        assert_eq!(write_new(&path, "second").unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read_to_string(&path).unwrap(), "first");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}
