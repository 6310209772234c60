//! Real files as the disk of the contract.
//!
//! Appends, reads and renames go to the page cache and return at once, on the core's thread. Syncs run on a thread of
//! their own ([`crate::sync`]) and complete as events.
//!
//! An owner that works in turns ([`Files::in_turns`]) saves writes: the first append of a turn to a file is written at once, so
//! a disk that is full or broken says so, and the small ones behind it are held for one more write.
//!
//! Only the files in recent use have a descriptor ([`crate::descriptors`]), so an idle partition needs none.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use rustix::buffer::spare_capacity;
use tribunal_contract::{Disk, DiskError, FileId, SyncOp};

use crate::descriptors::{Descriptors, Handle};
use crate::file_limit::with_advice;
use crate::host::{DiskOperation, Host};
use crate::sync::{Job, Syncer};

/// The largest append that is held, in bytes. Copying a larger one costs more than a call of the system.
const SMALL: usize = 8 << 10;
/// The most bytes that are held for all files together.
const MOST_HELD: usize = 256 << 10;
/// The time after which Linux writes a dirty file back without a sync.
const DIRTY_FOR: Duration = Duration::from_secs(30);

/// The files of one broker, below its folder.
#[derive(Debug)]
pub struct Files {
    root: PathBuf,
    open: Vec<Option<Open>>,
    free: Vec<u32>,
    descriptors: Descriptors,
    syncer: Syncer,
    /// The machine with the disk, which may fail operations.
    host: Arc<Host>,
    /// The number of the present turn. `None` if every append is written at once.
    turn: Option<u64>,
    /// The files with held appends, and the bytes of all those.
    holding: (Vec<FileId>, usize),
    /// The error at which held appends were lost. Every later change of a file fails with it.
    lost: Option<DiskError>,
}

#[derive(Debug)]
struct Open {
    handle: Arc<Handle>,
    /// The length of the file. Only this process writes to it, so the system need not be asked.
    len: u64,
    /// The length that a power loss leaves at least: that of the last sync or write-back, or that at the opening.
    synced: Arc<AtomicU64>,
    /// The time of the first append after that.
    dirtied: Option<Instant>,
    /// The turn of the last append.
    turn: Option<u64>,
    /// The end of the file, which `len` includes and the system does not have yet.
    held: Vec<u8>,
}

impl Open {
    /// The length of the file in the system.
    fn written(&self) -> u64 {
        self.len - self.held.len() as u64
    }

    /// Counts the file as synced if Linux has written it back by `now`.
    fn write_back(&mut self, now: Instant) {
        if self
            .dirtied
            .take_if(|since| *since + DIRTY_FOR <= now || self.synced.load(Ordering::Relaxed) >= self.len)
            .is_some()
        {
            self.synced.fetch_max(self.len, Ordering::Relaxed);
        }
    }

    fn file(&self) -> Result<Arc<File>, DiskError> {
        self.handle.file().map_err(failed("open", Path::new("an idle file")))
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        // A process that ends keeps what it has appended. A failure is in the log.
        let _ = self.write_held();
    }
}

impl Files {
    /// The files below `root`. The folder exists, and no other process uses it.
    pub fn new(root: PathBuf, syncer: Syncer, host: Arc<Host>) -> Files {
        Files {
            root,
            open: Vec::new(),
            free: Vec::new(),
            descriptors: Descriptors::new(),
            syncer,
            host,
            turn: None,
            holding: (Vec::new(), 0),
            lost: None,
        }
    }

    /// Lets small appends be held. The owner must call [`Files::end_turn`] before anything leaves its process, and before it
    /// waits while [`Files::is_due`].
    pub fn in_turns(mut self) -> Files {
        self.turn = Some(0);
        self
    }

    /// Whether [`Files::end_turn`] has something to write or to report.
    pub fn is_due(&self) -> bool {
        !self.holding.0.is_empty() || self.lost.is_some()
    }

    /// Writes the held appends.
    ///
    /// # Errors
    /// If any were lost, now or earlier. The machine takes them for written, so it must end without another message.
    pub fn end_turn(&mut self) -> Result<(), DiskError> {
        self.turn = self.turn.map(|turn| turn + 1);
        self.write_held()
    }

    fn write_held(&mut self) -> Result<(), DiskError> {
        self.holding.1 = 0;
        for file in self.holding.0.drain(..) {
            let Some(open) = &mut self.open[file.0 as usize] else { continue };
            let position = open.written();
            let held = std::mem::take(&mut open.held);
            let written = open.handle.file().and_then(|file| file.write_all_at(&held, position));
            self.lost = self.lost.or(written.map_err(failed("append to", Path::new("an open file"))).err());
        }
        self.lost.map_or(Ok(()), Err)
    }

    /// Precedes an operation that must not overtake held appends.
    fn begin(&mut self, operation: DiskOperation, bytes: usize) -> Result<(), DiskError> {
        self.write_held()?;
        self.host.check(operation, bytes)
    }

    /// Cuts off what no sync or write-back has covered, as a power loss may. It is kinder than a real one: names and
    /// truncations stay, and so does what an earlier process has written.
    pub fn lose_power(&mut self) {
        let _ = self.write_held();
        for open in self.open.iter_mut().flatten() {
            open.write_back(Instant::now());
            let synced = open.synced.load(Ordering::Relaxed);
            if synced < open.len
                && let Err(error) = open.handle.file().and_then(|file| file.set_len(synced))
                && !is_missing(&error)
            {
                tracing::error!("a power loss cannot cut a file: {error}");
            }
        }
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root.join(path)
    }

    fn add(&mut self, path: PathBuf, file: File, len: u64) -> FileId {
        let open = Some(Open {
            handle: self.descriptors.add(path, file),
            len,
            synced: Arc::new(AtomicU64::new(len)),
            dirtied: None,
            turn: None,
            held: Vec::new(),
        });
        match self.free.pop() {
            Some(slot) => {
                self.open[slot as usize] = open;
                FileId(slot)
            }
            None => {
                self.open.push(open);
                FileId(self.open.len() as u32 - 1)
            }
        }
    }

    fn get(&mut self, id: FileId) -> Result<&mut Open, DiskError> {
        self.open.get_mut(id.0 as usize).and_then(Option::as_mut).ok_or(DiskError::NotFound)
    }
}

impl Disk for Files {
    fn open(&mut self, path: &str) -> Result<FileId, DiskError> {
        self.begin(DiskOperation::Open, 0)?;
        let path = self.path(path);
        let file = OpenOptions::new().read(true).write(true).open(&path).map_err(failed("open", &path))?;
        let len = file.metadata().map_err(failed("stat", &path))?.len();
        Ok(self.add(path, file, len))
    }

    fn create(&mut self, path: &str) -> Result<FileId, DiskError> {
        self.begin(DiskOperation::Create, 0)?;
        let path = self.path(path);
        // An existing file of that name is replaced and not emptied, so that handles to it keep its contents.
        match self.descriptors.replace(&path, || fs::remove_file(&path)) {
            Err(_) if path.is_dir() => set_aside(&path)?,
            Err(error) if !is_missing(&error) => return Err(failed("replace", &path)(error)),
            _ => {}
        }
        let mut options = OpenOptions::new();
        options.read(true).write(true).create_new(true);
        let file = match (options.open(&path), path.parent()) {
            (Err(error), Some(parent)) if is_missing(&error) => {
                if parent.is_file() {
                    set_aside(parent)?;
                }
                fs::create_dir_all(parent).map_err(failed("create", parent))?;
                options.open(&path)
            }
            (opened, _) => opened,
        };
        let file = file.map_err(failed("create", &path))?;
        Ok(self.add(path, file, 0))
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        Ok(self.get(file)?.len)
    }

    fn append(&mut self, file: FileId, data: Bytes) -> Result<u64, DiskError> {
        self.host.check(DiskOperation::Append, data.len())?;
        let (turn, fits) = (self.turn, data.len() <= SMALL.min(MOST_HELD - self.holding.1) && self.lost.is_none());
        let open = self.get(file)?;
        let position = open.len;
        let follows = std::mem::replace(&mut open.turn, turn).is_some_and(|last| Some(last) == turn);
        if follows && fits {
            let is_first = open.held.is_empty();
            open.held.extend_from_slice(&data);
            open.len += data.len() as u64;
            self.holding.0.extend(is_first.then_some(file));
            self.holding.1 += data.len();
            return Ok(position);
        }
        self.write_held()?;
        let (open, now) = (self.get(file)?, Instant::now());
        open.write_back(now);
        open.dirtied.get_or_insert(now);
        let file = open.file()?;
        match file.write_all_at(&data, position) {
            Ok(()) => {
                open.len += data.len() as u64;
                Ok(position)
            }
            Err(error) => {
                // A part of the data may have been written.
                open.len = file.metadata().map_or(position, |metadata| metadata.len());
                Err(failed("append to", Path::new("an open file"))(error))
            }
        }
    }

    fn write(&mut self, file: FileId, position: u64, data: Bytes) -> Result<(), DiskError> {
        self.begin(DiskOperation::Append, data.len())?;
        let open = self.get(file)?;
        let file = open.file()?;
        let written = file.write_all_at(&data, position);
        open.len = open.len.max(position + data.len() as u64);
        written.map_err(|error| {
            open.len = file.metadata().map_or(open.len, |metadata| metadata.len());
            failed("write to", Path::new("an open file"))(error)
        })
    }

    fn read(&mut self, file: FileId, position: u64, len: usize) -> Result<Bytes, DiskError> {
        self.host.check(DiskOperation::Read, 0)?;
        let open = self.get(file)?;
        let len = len.min(open.len.saturating_sub(position) as usize);
        if len == 0 {
            return Ok(Bytes::new());
        }
        if position + len as u64 > open.written() {
            match position.checked_sub(open.written()) {
                Some(at) => return Ok(Bytes::copy_from_slice(&open.held[at as usize..][..len])),
                None => self.write_held()?,
            }
        }
        let file = self.get(file)?.file()?;
        let mut buffer = Vec::with_capacity(len);
        while buffer.len() < len {
            let at = position + buffer.len() as u64;
            match rustix::io::pread(&*file, spare_capacity(&mut buffer), at) {
                Ok(0) => break,
                Ok(_) => {}
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(failed("read", Path::new("an open file"))(error.into())),
            }
        }
        // The allocator may have returned a larger buffer than requested.
        buffer.truncate(len);
        Ok(Bytes::from(buffer))
    }

    fn truncate(&mut self, file: FileId, len: u64) -> Result<(), DiskError> {
        self.begin(DiskOperation::Truncate, 0)?;
        let open = self.get(file)?;
        open.file()?.set_len(len).map_err(failed("truncate", Path::new("an open file")))?;
        open.len = len;
        open.synced.fetch_min(len, Ordering::Relaxed);
        Ok(())
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.begin(DiskOperation::Rename, 0)?;
        let (from, to) = (self.path(from), self.path(to));
        if from.is_file() && to.is_dir() {
            set_aside(&to)?;
        }
        self.descriptors.rename(&from, &to).map_err(failed("rename", &from))
    }

    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.begin(DiskOperation::Remove, 0)?;
        let path = self.path(path);
        let metadata = fs::symlink_metadata(&path).map_err(failed("remove", &path))?;
        let remove = || if metadata.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        self.descriptors.remove(&path, remove).map_err(failed("remove", &path))
    }

    fn list(&mut self, dir: &str) -> Result<Vec<String>, DiskError> {
        let path = self.path(dir);
        let entries = match fs::read_dir(&path) {
            Err(error) if is_missing(&error) => return Ok(Vec::new()),
            entries => entries.map_err(failed("list", &path))?,
        };
        let mut names = Vec::new();
        for entry in entries {
            // This broker's names are UTF-8. Any other name belongs to something else.
            names.extend(entry.map_err(failed("list", &path))?.file_name().into_string());
        }
        names.sort_unstable();
        Ok(names)
    }

    fn close(&mut self, file: FileId) {
        // The end of the turn reports a failure.
        let _ = self.write_held();
        if let Some(slot) = self.open.get_mut(file.0 as usize)
            && slot.take().is_some()
        {
            self.free.push(file.0);
        }
    }

    fn sync(&mut self, file: FileId, op: SyncOp) {
        let job = match self.write_held().and_then(|()| self.get(file)) {
            Ok(open) => Job::File { file: open.handle.clone(), op, synced: Some((open.synced.clone(), open.len)) },
            Err(error) => Job::Failed(error, op),
        };
        self.syncer.request(job);
    }

    fn sync_dir(&mut self, dir: &str, op: SyncOp) {
        // The folder is opened now, so that the sync covers the folder that has the name at this time.
        let path = self.path(dir);
        let job = match File::open(&path).map_err(failed("open", &path)) {
            Ok(folder) => Job::File { file: self.descriptors.add(path, folder), op, synced: None },
            Err(error) => Job::Failed(error, op),
        };
        self.syncer.request(job);
    }
}

/// Whether the error means that the name does not exist. That is also so if there is a file in the place of its parent
/// folder.
fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

/// Moves a file away that is in the place of one of the broker's folders, or a folder in the place of a file. The
/// broker did not create it, so it is kept, under the same name with the suffix `.stray`, and a number if there are
/// several.
fn set_aside(path: &Path) -> Result<(), DiskError> {
    let beside = |n: u32| {
        let mut name = path.as_os_str().to_owned();
        name.push(if n == 1 { ".stray".to_owned() } else { format!(".stray{n}") });
        PathBuf::from(name)
    };
    let to = (1..=u32::MAX).map(beside).find(|to| fs::symlink_metadata(to).is_err()).ok_or(DiskError::NoSpace)?;
    let what = if path.is_dir() { "a folder is in the place of a file" } else { "a file is in the place of a folder" };
    tracing::warn!("{}: {what}; it was set aside as {}", path.display(), to.display());
    fs::rename(path, &to).map_err(failed("set aside", path))
}

/// Turns an error of the system into one of the contract. Errors other than expected answers, such as "not found", are
/// logged: a broker stops using a disk that fails, and the operator must learn why.
fn failed<'a>(what: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> DiskError + 'a {
    move |error| match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => DiskError::NotFound,
        io::ErrorKind::IsADirectory => DiskError::NotAFile,
        kind => {
            tracing::error!("cannot {what} {}: {}", path.display(), with_advice(&error));
            match kind {
                io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => DiskError::NoSpace,
                _ => DiskError::Io,
            }
        }
    }
}

#[cfg(test)]
mod tests;
