//! Files with page-cache semantics.

use bytes::Bytes;

/// An open file of this incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileId(pub u32);

/// The identity of a sync, which the machine chooses and finds again in `Event::Synced`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SyncOp {
    /// The purpose of the sync.
    pub class: u8,
    /// The number within its class, such as a partition.
    pub index: u32,
}

/// The reason that the disk did not perform an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DiskError {
    /// There is no file with that name.
    NotFound,
    /// There is a folder with that name. Nothing was changed.
    NotAFile,
    /// The device failed (EIO). It is unknown what the operation has done.
    Io,
    /// The device is full (ENOSPC). A prefix of the data may have been written.
    NoSpace,
}

impl core::fmt::Display for DiskError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            DiskError::NotFound => "no such file",
            DiskError::NotAFile => "a folder is in the place of the file",
            DiskError::Io => "input/output error",
            DiskError::NoSpace => "no space left on device",
        })
    }
}

impl core::error::Error for DiskError {}

/// The disk of a node: files behind a page cache, named by relative paths with `/`.
///
/// Every call except a sync returns at once and sees the effect of all earlier calls. A crash of the process keeps the
/// page cache. A power loss does not: only the data that a completed sync covered certainly survives, and the last
/// unsynced write of a file may be torn.
///
/// After a failed append, truncate or sync the state of the file is unknown. The properties judge what a machine then
/// does.
pub trait Disk {
    /// Opens an existing file.
    fn open(&mut self, path: &str) -> Result<FileId, DiskError>;

    /// Creates an empty file, which replaces an existing one. Creates missing parent folders.
    fn create(&mut self, path: &str) -> Result<FileId, DiskError>;

    /// The length of the file, in bytes.
    fn len(&mut self, file: FileId) -> Result<u64, DiskError>;

    /// Writes `data` at the end of the file. Returns the position at which it begins.
    fn append(&mut self, file: FileId, data: Bytes) -> Result<u64, DiskError>;

    /// Writes `data` at `position`, over what is there. The file grows if the data goes beyond its end; a gap reads as
    /// zeros. Until a sync, a power loss may undo each sector of the write, or a part of it.
    ///
    /// Brokers only append, so this is for applications. What a world does not say better is made of the other calls.
    fn write(&mut self, file: FileId, position: u64, data: Bytes) -> Result<(), DiskError> {
        let len = self.len(file)?;
        let end = position + data.len() as u64;
        let rest = self.read(file, end, len.saturating_sub(end) as usize)?;
        if position < len {
            self.truncate(file, position)?;
        } else if position > len {
            self.append(file, Bytes::from(vec![0; (position - len) as usize]))?;
        }
        self.append(file, data)?;
        if rest.is_empty() { Ok(()) } else { self.append(file, rest).map(drop) }
    }

    /// Reads up to `len` bytes from `position`. Returns fewer only at the end of the file.
    fn read(&mut self, file: FileId, position: u64, len: usize) -> Result<Bytes, DiskError>;

    /// Truncates the file to `len` bytes, which must not exceed its length.
    fn truncate(&mut self, file: FileId, len: u64) -> Result<(), DiskError>;

    /// Renames `from` to `to`, and atomically replaces a file of that name. A folder is renamed with everything in it.
    /// Open handles follow their file.
    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError>;

    /// Removes a file, or a folder with everything in it. Open handles to it become invalid.
    fn remove(&mut self, path: &str) -> Result<(), DiskError>;

    /// The names of files and folders directly in `dir`, sorted. Empty if there is no such folder.
    fn list(&mut self, dir: &str) -> Result<Vec<String>, DiskError>;

    /// Closes a handle. Unsynced data stays in the page cache.
    fn close(&mut self, file: FileId);

    /// Makes the data written to `file` so far durable. It completes as `Event::Synced { op, .. }`. A failure to start
    /// the sync is reported in the same way.
    fn sync(&mut self, file: FileId, op: SyncOp);

    /// Makes the names (creations, renames, removals) directly in `dir` durable. It completes as `Event::Synced`.
    fn sync_dir(&mut self, dir: &str, op: SyncOp);

    /// This disk without its type.
    #[inline(always)]
    fn erased(&mut self) -> crate::DynDisk<'_>
    where
        Self: Sized,
    {
        crate::DynDisk(self)
    }
}
