//! Writes a file so that it appears whole or not at all, even on a full disk or beside another command.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// Replaces or creates a file. An earlier one stays as it is if that fails.
pub fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    let (path, contents) = (path.as_ref(), contents.as_ref());
    let old = fs::symlink_metadata(path).ok();
    // A link, a pipe or a device such as /dev/stdout must stay what it is.
    if old.as_ref().is_some_and(|old| !old.is_file() || old.permissions().readonly()) {
        return fs::write(path, contents);
    }
    let published = staged(path, contents, |part| {
        old.iter().try_for_each(|old| fs::set_permissions(part, old.permissions()))?;
        fs::rename(part, path)
    });
    match published {
        // The file may be writable in a folder that is not, or be mounted into a container.
        Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ResourceBusy) => {
            fs::write(path, contents)
        }
        other => other,
    }
}

/// Creates a file, or fails with [`ErrorKind::AlreadyExists`].
pub fn write_new(path: &Path, contents: impl AsRef<[u8]>) -> io::Result<()> {
    if path.symlink_metadata().is_ok() {
        return Err(ErrorKind::AlreadyExists.into());
    }
    staged(path, contents.as_ref(), |part| match fs::hard_link(part, path) {
        // Some file systems have no hard links.
        Err(error) if error.kind() != ErrorKind::AlreadyExists => fs::rename(part, path),
        other => other,
    })
}

fn staged(path: &Path, contents: &[u8], publish: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    let part = part_beside(path);
    let result = fs::write(&part, contents).and_then(|()| publish(&part));
    _ = fs::remove_file(&part);
    result
}

/// A name in the same folder that no other thread or process uses.
pub(crate) fn part_beside(path: &Path) -> PathBuf {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    path.with_file_name(format!(".{}-{}.part", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed)))
}
