//! The files that SQLite sees in the simulator: in memory, with a list of what was done to them.
//!
//! Everything is kept for each thread, because a run has one thread and parallel runs share nothing.

use std::cell::RefCell;
use std::io::{Error, ErrorKind, Result};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use bytes::Bytes;
use sqlite_vfs::{DatabaseHandle, LockKind, OpenAccess, OpenKind, OpenOptions, Vfs};
use tribunal_contract::SortedMap;

/// Something that SQLite did to a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Create(String),
    Delete(String),
    SetLen(String, u64),
    Sync(String),
    Write(String, u64, Bytes),
}

/// The files of one database.
#[derive(Debug, Default)]
struct Volume {
    files: SortedMap<String, Vec<u8>>,
    changes: Vec<Change>,
    /// The state of the generator of SQLite's random numbers.
    random: u64,
}

#[derive(Debug, Default)]
struct Volumes {
    /// The name of this thread's file system, once it is registered.
    name: Option<String>,
    next: u32,
    open: SortedMap<u32, Volume>,
    /// The volume that has opened a file last. SQLite does not say for which one it wants random numbers.
    last: u32,
}

thread_local! {
    static VOLUMES: RefCell<Volumes> = RefCell::default();
}

/// The number of threads that have a file system.
static THREADS: AtomicU32 = AtomicU32::new(0);

/// Makes a volume with these files. Returns its number and the name of the file system.
pub(crate) fn mount(files: SortedMap<String, Vec<u8>>, random: u64) -> Result<(u32, String)> {
    VOLUMES.with_borrow_mut(|volumes| {
        let name = match &volumes.name {
            Some(name) => name.clone(),
            None => {
                let name = format!("tribunal-{}", THREADS.fetch_add(1, Ordering::Relaxed));
                sqlite_vfs::register(&name, Simulated, false).map_err(Error::other)?;
                volumes.name.insert(name).clone()
            }
        };
        let volume = volumes.next;
        volumes.next += 1;
        volumes.open.insert(volume, Volume { files, changes: Vec::new(), random });
        Ok((volume, name))
    })
}

/// Forgets a volume. Its connections must be closed.
pub(crate) fn unmount(volume: u32) {
    // While a thread ends, there is nothing left to forget.
    let _ = VOLUMES.try_with(|volumes| volumes.borrow_mut().open.remove(&volume));
}

/// What SQLite did since the last call.
pub(crate) fn take_changes(volume: u32) -> Vec<Change> {
    VOLUMES.with_borrow_mut(|volumes| {
        volumes.open.get_mut(&volume).map(|volume| std::mem::take(&mut volume.changes)).unwrap_or_default()
    })
}

/// The path by which SQLite opens a file of a volume.
pub(crate) fn path(volume: u32, file: &str) -> String {
    format!("{volume}/{file}")
}

/// Runs something on the volume and the file's name within it.
fn at<T>(path: &str, run: impl FnOnce(&mut Volume, &str) -> Result<T>) -> Result<T> {
    let gone = || Error::new(ErrorKind::NotFound, format!("no volume of {path}"));
    let (volume, file) = path.split_once('/').ok_or_else(gone)?;
    let volume: u32 = volume.parse().map_err(|_| gone())?;
    VOLUMES.with_borrow_mut(|volumes| {
        volumes.last = volume;
        run(volumes.open.get_mut(&volume).ok_or_else(gone)?, file)
    })
}

/// The file system of a thread.
struct Simulated;

impl Vfs for Simulated {
    type Handle = Handle;

    fn open(&self, path: &str, options: OpenOptions) -> Result<Handle> {
        at(path, |volume, file| {
            let is_there = volume.files.contains_key(file);
            match options.access {
                OpenAccess::Read | OpenAccess::Write if !is_there => return Err(ErrorKind::NotFound.into()),
                OpenAccess::CreateNew if is_there => return Err(ErrorKind::AlreadyExists.into()),
                _ => {}
            }
            let is_kept = matches!(options.kind, OpenKind::MainDb | OpenKind::MainJournal | OpenKind::SuperJournal);
            if !is_there {
                volume.files.insert(file.to_owned(), Vec::new());
                if is_kept {
                    volume.changes.push(Change::Create(file.to_owned()));
                }
            }
            Ok(Handle { path: path.to_owned(), is_kept, lock: LockKind::None })
        })
    }

    fn delete(&self, path: &str) -> Result<()> {
        at(path, |volume, file| {
            volume.files.remove(file).ok_or(ErrorKind::NotFound)?;
            volume.changes.push(Change::Delete(file.to_owned()));
            Ok(())
        })
    }

    fn exists(&self, path: &str) -> Result<bool> {
        at(path, |volume, file| Ok(volume.files.contains_key(file)))
    }

    fn temporary_name(&self) -> String {
        VOLUMES.with_borrow_mut(|volumes| {
            volumes.next += 1;
            path(volumes.last, &format!("temporary-{}", volumes.next))
        })
    }

    fn random(&self, buffer: &mut [i8]) {
        VOLUMES.with_borrow_mut(|volumes| {
            let last = volumes.last;
            let Some(volume) = volumes.open.get_mut(&last) else { return };
            for byte in buffer {
                volume.random = volume.random.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
                *byte = (volume.random >> 56) as i8;
            }
        });
    }

    fn sleep(&self, duration: Duration) -> Duration {
        // SQLite sleeps while another connection has a lock, and there is none.
        duration
    }
}

/// An open file. A database has one connection, so locks only have to be remembered.
struct Handle {
    path: String,
    /// Whether the file goes to the disk. Temporary files do not.
    is_kept: bool,
    lock: LockKind,
}

impl Handle {
    fn change(&self, run: impl FnOnce(&mut Vec<u8>), change: impl FnOnce(String) -> Change) -> Result<()> {
        at(&self.path, |volume, file| {
            run(volume.files.get_mut(file).ok_or(ErrorKind::NotFound)?);
            if self.is_kept {
                volume.changes.push(change(file.to_owned()));
            }
            Ok(())
        })
    }
}

impl DatabaseHandle for Handle {
    type WalIndex = NoWal;

    fn size(&self) -> Result<u64> {
        at(&self.path, |volume, file| Ok(volume.files.get(file).map_or(0, |bytes| bytes.len() as u64)))
    }

    fn read_exact_at(&mut self, buffer: &mut [u8], offset: u64) -> Result<()> {
        at(&self.path, |volume, file| {
            let bytes = volume.files.get(file).ok_or(ErrorKind::NotFound)?;
            let there = bytes.get(offset as usize..).unwrap_or_default();
            let read = there.len().min(buffer.len());
            buffer[..read].copy_from_slice(&there[..read]);
            // SQLite wants zeros behind the end.
            buffer[read..].fill(0);
            if read < buffer.len() { Err(ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
        })
    }

    fn write_all_at(&mut self, data: &[u8], offset: u64) -> Result<()> {
        let write = |bytes: &mut Vec<u8>| {
            let (from, to) = (offset as usize, offset as usize + data.len());
            if bytes.len() < to {
                bytes.resize(to, 0);
            }
            bytes[from..to].copy_from_slice(data);
        };
        self.change(write, |file| Change::Write(file, offset, Bytes::copy_from_slice(data)))
    }

    fn sync(&mut self, _: bool) -> Result<()> {
        self.change(|_| (), Change::Sync)
    }

    fn set_len(&mut self, len: u64) -> Result<()> {
        self.change(|bytes| bytes.resize(len as usize, 0), |file| Change::SetLen(file, len))
    }

    fn lock(&mut self, lock: LockKind) -> Result<bool> {
        self.lock = lock;
        Ok(true)
    }

    fn reserved(&mut self) -> Result<bool> {
        Ok(matches!(self.lock, LockKind::Reserved | LockKind::Pending | LockKind::Exclusive))
    }

    fn current_lock(&self) -> Result<LockKind> {
        Ok(self.lock)
    }

    fn wal_index(&self, _: bool) -> Result<NoWal> {
        Err(ErrorKind::Unsupported.into())
    }
}

/// A write-ahead log needs memory that processes share, which a node does not have.
struct NoWal;

impl sqlite_vfs::wip::WalIndex for NoWal {
    fn enabled() -> bool {
        false
    }

    fn map(&mut self, _: u32) -> Result<[u8; 32768]> {
        Err(ErrorKind::Unsupported.into())
    }

    fn lock(&mut self, _: std::ops::Range<u8>, _: sqlite_vfs::wip::WalIndexLock) -> Result<bool> {
        Err(ErrorKind::Unsupported.into())
    }

    fn delete(self) -> Result<()> {
        Ok(())
    }
}
