//! Replacement of a small file: after a power loss it is either the old file or the new one, complete.

use bytes::Bytes;
use tribunal_contract::{Disk, DiskError, DynDisk, FileId, SyncOp};

use crate::names::{TMP, parent};

/// A file being replaced. The new file is written beside the old one, synced and renamed, and then its name is synced.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replace {
    path: String,
    op: SyncOp,
    /// The new file. `None` once it has been renamed.
    file: Option<FileId>,
}

impl Replace {
    /// Writes the new contents of `path` and begins to sync them. The caller must pass completions of `op` to
    /// [`Replace::synced`].
    pub fn start<D: Disk>(path: &str, contents: Bytes, op: SyncOp, disk: &mut D) -> Result<Replace, DiskError> {
        let disk = &mut disk.erased();
        let file = disk.create(&format!("{path}.{TMP}"))?;
        disk.append(file, contents)?;
        disk.sync(file, op);
        Ok(Replace { path: path.to_owned(), op, file: Some(file) })
    }

    /// Handles a completion. There are two. Returns `Ok(true)` once the replacement is durable.
    pub fn synced<D: Disk>(&mut self, result: Result<(), DiskError>, disk: &mut D) -> Result<bool, DiskError> {
        let disk = &mut disk.erased();
        result?;
        let Some(file) = self.file.take() else {
            return Ok(true);
        };
        disk.close(file);
        disk.rename(&format!("{}.{TMP}", self.path), &self.path)?;
        disk.sync_dir(parent(&self.path), self.op);
        Ok(false)
    }

    /// The sync operation of this replacement.
    pub fn op(&self) -> SyncOp {
        self.op
    }
}

/// Reads a small file. `None` if there is none, or a folder in its place.
pub(crate) fn read_file(path: &str, disk: &mut DynDisk<'_>) -> Result<Option<Bytes>, DiskError> {
    let file = match disk.open(path) {
        Ok(file) => file,
        Err(DiskError::NotFound | DiskError::NotAFile) => return Ok(None),
        Err(e) => return Err(e),
    };
    let bytes = disk.len(file).and_then(|len| disk.read(file, 0, len as usize));
    disk.close(file);
    bytes.map(Some)
}
