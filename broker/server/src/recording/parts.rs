//! The parts of a recording that keeps its end.
//!
//! A replay can begin only where a process does, because the state of a machine is in no file. So a part has whole
//! processes, and the brokers are restarted one after another when a new part begins. At the limit the oldest part is removed.
//! A process of it that still runs is not recorded any further, and its broker is missing until its restart.
//!
//! If no broker could be restarted, the recording ends at its limit. A fault ends a restart: a broker that is still shutting
//! down is killed and started again.

use std::collections::VecDeque;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{Damage, RecordingError};

/// The file that says where a recording begins that has dropped a part.
const BEGINNING: &str = "beginning";
/// A part is full at this share of the limit. The rest is room for the next one, and for the time that restarts take.
const PARTS: u64 = 3;

/// What a recording keeps at its limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Keep {
    /// It ends there.
    #[default]
    First,
    /// It drops its oldest part.
    Last,
}

/// Where a recording begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Beginning {
    /// The first part. Files of earlier ones are left over from a crash.
    pub(super) part: u32,
    /// The number of the first event from which on nothing was dropped.
    pub(super) whole_from: u64,
}

impl Beginning {
    pub(super) fn read(folder: &Path) -> Result<Beginning, RecordingError> {
        let path = folder.join(BEGINNING);
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Beginning::default()),
            Err(error) => return Err(RecordingError::Unreadable { path, error }),
        };
        let parsed = str::from_utf8(&bytes).ok().and_then(|text| {
            let (part, event) = text.strip_prefix("part ")?.strip_suffix('\n')?.split_once(", whole from event ")?;
            Some(Beginning { part: part.parse().ok()?, whole_from: event.parse().ok()? })
        });
        parsed.ok_or(RecordingError::Damaged(Damage { path, at: 0, after: None }))
    }

    /// Replaces the file in one step.
    fn write(self, folder: &Path) -> io::Result<()> {
        let beside = folder.join(format!("{BEGINNING}.tmp"));
        fs::write(&beside, format!("part {}, whole from event {}\n", self.part, self.whole_from))?;
        fs::rename(beside, folder.join(BEGINNING))
    }

    /// Removes what an earlier recording has left in a folder.
    pub(super) fn remove(folder: &Path) -> io::Result<()> {
        remove(&folder.join(BEGINNING))
    }
}

fn remove(path: &Path) -> io::Result<()> {
    fs::remove_file(path).or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

/// What one process has in its part. Its recorder holds this for as long as the process runs.
#[derive(Debug)]
pub(super) struct Share {
    pub(super) part: u32,
    broker: i32,
    path: PathBuf,
    bytes: AtomicU64,
    last_event: AtomicU64,
    is_dropped: Mutex<bool>,
}

impl Share {
    /// Takes the number of an event from `next`. `None` if the part is dropped. Under the lock, no number is taken after the
    /// last one has been noted as the end of the gaps.
    pub(super) fn number(&self, next: &AtomicU64) -> Option<u64> {
        let is_dropped = self.is_dropped();
        let event = (!*is_dropped).then(|| next.fetch_add(1, Ordering::Relaxed))?;
        self.last_event.store(event, Ordering::Relaxed);
        Some(event)
    }

    /// Notes an entry of `bytes` bytes.
    pub(super) fn note(&self, bytes: u64) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// The bytes that were noted since the last call.
    pub(super) fn take_bytes(&self) -> u64 {
        self.bytes.swap(0, Ordering::Relaxed)
    }

    fn is_dropped(&self) -> MutexGuard<'_, bool> {
        self.is_dropped.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_running(self: &Arc<Share>) -> bool {
        Arc::strong_count(self) > 1
    }
}

/// The processes that a recording has.
#[derive(Debug, Default)]
pub(super) struct Parts {
    pub(super) beginning: Beginning,
    /// The part of the processes that start now.
    newest: u32,
    /// In the order of their starts. Those of dropped parts stay for as long as they run.
    shares: VecDeque<Arc<Share>>,
}

impl Parts {
    /// Adds a process with its file to the newest part. `start` is the number of its first event.
    pub(super) fn join(&mut self, broker: i32, path: PathBuf, start: u64) -> Arc<Share> {
        let (bytes, is_dropped) = Default::default();
        let share = Arc::new(Share { part: self.newest, broker, path, bytes, last_event: start.into(), is_dropped });
        self.shares.push_back(share.clone());
        share
    }

    fn of(&self, part: u32) -> impl Iterator<Item = &Arc<Share>> {
        self.shares.iter().filter(move |share| share.part == part)
    }

    fn bytes(&self, part: u32) -> u64 {
        self.of(part).map(|share| share.bytes.load(Ordering::Relaxed)).sum()
    }

    /// A broker that still writes to an old part. If there is none and the newest part is full, another one begins.
    pub(super) fn next_to_restart(&mut self, limit: u64) -> Option<i32> {
        let (oldest, broker) = self.shares.iter().find(|share| share.is_running()).map(|one| (one.part, one.broker))?;
        if oldest == self.newest && self.bytes(oldest) >= limit / PARTS {
            self.newest += 1;
        }
        (oldest < self.newest).then_some(broker)
    }

    /// Removes the oldest part, and returns its size in bytes. `None` if it is the only one.
    pub(super) fn drop_oldest(&mut self, folder: &Path) -> io::Result<Option<u64>> {
        let part = self.beginning.part;
        if self.shares.back().is_none_or(|last| last.part <= part) {
            return Ok(None);
        }
        self.of(part).for_each(|share| *share.is_dropped() = true);
        let last = self.of(part).map(|share| share.last_event.load(Ordering::Relaxed)).max();
        let whole_from = last.map_or(0, |last| last + 1).max(self.beginning.whole_from);
        // Whichever files a crash leaves from here on, a replay knows that they do not count.
        let beginning = Beginning { part: part + 1, whole_from };
        beginning.write(folder)?;
        self.beginning = beginning;
        self.of(part).try_for_each(|share| remove(&share.path))?;
        let freed = self.of(part).map(|share| share.take_bytes()).sum();
        self.shares.retain(|share| share.part > part || share.is_running());
        Ok(Some(freed))
    }
}
