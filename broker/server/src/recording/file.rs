//! The file of one broker's process: a line that says what it is, then entries.
//!
//! | bytes of an entry | are |
//! |---|---|
//! | 4 | the length of its contents |
//! | 2 | a check of the length |
//! | 4 | a check of the contents |
//! | the rest | the contents |
//!
//! Both checks depend on all earlier entries, so nothing can be changed, left out or put in without notice.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use twox_hash::XxHash3_64;

use super::answers::Digest;
use super::{Damage, RecordingError};

/// The format of the file. It changes with the meaning of any byte.
const FORMAT: u32 = 6;
/// The first format that was released. Every format since stays readable.
const OLDEST_FORMAT: u32 = 5;
/// The words that every recording begins with, of any format and version.
const MARK: &str = "tribunal recording, format ";
/// The length of an entry without its contents.
const HEAD: usize = 10;
/// The time after which entries are written, so that little is lost if the process is killed.
const PAUSE: Duration = Duration::from_millis(50);
/// The number of bytes that are written sooner.
const MUCH: usize = 1 << 20;
/// The number of bytes at which the broker waits for its recording.
const TOO_MUCH: usize = 32 << 20;

/// The first line of a file.
fn first_line() -> String {
    format!("{MARK}{FORMAT}, by tribunal {}\n", crate::build::id())
}

/// The checks of the next entry depend on this.
#[derive(Clone, Copy, Debug)]
struct Chain(Digest);

impl Chain {
    fn new(line: &str) -> Chain {
        Chain(Digest(XxHash3_64::oneshot(line.as_bytes())))
    }

    fn of_length(self, len: u32) -> u16 {
        self.with(len.into()).0.0 as u16
    }

    fn with(mut self, word: u64) -> Chain {
        std::hash::Hasher::write_u64(&mut self.0, word);
        self
    }

    /// Takes in the contents of an entry. Returns their check.
    fn add(&mut self, contents: &[u8]) -> u32 {
        *self = self.with(XxHash3_64::oneshot(contents));
        self.0.0 as u32
    }
}

/// Writes a file, on a thread of its own.
#[derive(Debug)]
pub(super) struct Writer {
    shared: Arc<Shared>,
    chain: Chain,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    waiting: Vec<u8>,
    over: bool,
    failed: bool,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Writer {
    /// Creates the file.
    pub(super) fn create(path: PathBuf) -> io::Result<Writer> {
        let mut file = File::create_new(&path)?;
        let line = first_line();
        file.write_all(line.as_bytes())?;
        let shared = Arc::new(Shared::default());
        let theirs = shared.clone();
        let thread = std::thread::Builder::new().name("recording".into()).spawn(move || {
            if let Err(error) = write_all(&theirs, file) {
                tracing::error!("the recording ends here: cannot write to {}: {error}", path.display());
                theirs.lock().failed = true;
                theirs.changed.notify_all();
            }
        })?;
        Ok(Writer { shared, chain: Chain::new(&line), thread: Some(thread) })
    }

    /// Writes an entry, given in pieces. Returns its length, or `None` if the file cannot be written.
    pub(super) fn write(&mut self, pieces: &[&[u8]]) -> Option<u64> {
        let mut state = self.shared.lock();
        while state.waiting.len() > TOO_MUCH && !state.failed {
            state = self.shared.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        if state.failed {
            return None;
        }
        let start = state.waiting.len();
        let len: usize = pieces.iter().map(|piece| piece.len()).sum();
        state.waiting.reserve(HEAD + len);
        state.waiting.extend_from_slice(&(len as u32).to_le_bytes());
        state.waiting.extend_from_slice(&self.chain.of_length(len as u32).to_le_bytes());
        state.waiting.extend_from_slice(&[0; 4]);
        pieces.iter().for_each(|piece| state.waiting.extend_from_slice(piece));
        let check = self.chain.add(&state.waiting[start + HEAD..]);
        state.waiting[start + HEAD - 4..start + HEAD].copy_from_slice(&check.to_le_bytes());
        if start == 0 || (start < MUCH && state.waiting.len() >= MUCH) {
            self.shared.changed.notify_all();
        }
        Some((HEAD + len) as u64)
    }
}

impl Drop for Writer {
    /// Waits until everything is written.
    fn drop(&mut self) {
        self.shared.lock().over = true;
        self.shared.changed.notify_all();
        if let Some(thread) = self.thread.take() {
            // A thread that panicked has said so.
            let _ = thread.join();
        }
    }
}

fn write_all(shared: &Shared, mut file: File) -> io::Result<()> {
    let mut taken = Vec::new();
    loop {
        let state = shared.lock();
        let is_idle = |state: &mut State| state.waiting.is_empty() && !state.over;
        let state = shared.changed.wait_while(state, is_idle).unwrap_or_else(PoisonError::into_inner);
        let is_little = |state: &mut State| state.waiting.len() < MUCH && !state.over;
        let waited = shared.changed.wait_timeout_while(state, PAUSE, is_little);
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        std::mem::swap(&mut state.waiting, &mut taken);
        let is_last = state.over;
        drop(state);
        shared.changed.notify_all();
        file.write_all(&taken)?;
        taken.clear();
        if is_last {
            return Ok(());
        }
    }
}

/// Reads a file.
#[derive(Debug)]
pub(super) struct Entries {
    pub(super) format: u32,
    /// The build that wrote the file.
    pub(super) build: String,
    file: Bytes,
    path: PathBuf,
    chain: Chain,
    /// The position of the next entry, in bytes.
    at: usize,
}

/// The bytes that a file has now. They stay in the system's page cache, so a recording may be larger than the memory.
#[allow(unsafe_code, reason = "no library can promise that nobody changes a mapped file")]
fn map(path: &Path) -> io::Result<Bytes> {
    // SAFETY: `Writer` creates each file anew and only appends to it, and a rotation only removes names. The guide tells users
    // not to change a recording while it is replayed.
    Ok(Bytes::from_owner(unsafe { memmap2::Mmap::map(&File::open(path)?) }?))
}

impl Entries {
    pub(super) fn open(path: &Path) -> Result<Entries, RecordingError> {
        let file = map(path).map_err(|error| RecordingError::Unreadable { path: path.to_owned(), error })?;
        let line = file[..file.len().min(200)].split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default();
        let line = String::from_utf8_lossy(line).into_owned();
        let path = path.to_owned();
        let Some((format, build)) = line.strip_prefix(MARK).and_then(|rest| rest.split_once(", by tribunal ")) else {
            return Err(RecordingError::Foreign { path });
        };
        let build = build.trim_end().escape_debug().to_string();
        match format.parse() {
            Ok(format @ OLDEST_FORMAT..=FORMAT) => {
                Ok(Entries { format, build, file, path, chain: Chain::new(&line), at: line.len() })
            }
            _ => Err(RecordingError::Version { path, by: format!("tribunal {build}") }),
        }
    }

    /// The next entry. `None` at the end of the file, which may be within an entry.
    pub(super) fn next(&mut self) -> Result<Option<Bytes>, RecordingError> {
        let left = &self.file[self.at..];
        let Some((&[l0, l1, l2, l3, h0, h1, c0, c1, c2, c3], rest)) = left.split_first_chunk::<HEAD>() else {
            return Ok(None);
        };
        let len = u32::from_le_bytes([l0, l1, l2, l3]);
        if self.chain.of_length(len) != u16::from_le_bytes([h0, h1]) {
            // A machine that lost its power may leave zeros at the end.
            return if left.iter().all(|byte| *byte == 0) { Ok(None) } else { Err(self.damaged()) };
        }
        let Some(contents) = rest.get(..len as usize) else { return Ok(None) };
        if self.chain.add(contents) != u32::from_le_bytes([c0, c1, c2, c3]) {
            return Err(self.damaged());
        }
        self.at += HEAD + contents.len();
        Ok(Some(self.file.slice_ref(contents)))
    }

    /// The error for an entry that is not as it was written.
    pub(super) fn damaged(&self) -> RecordingError {
        RecordingError::Damaged(Damage { path: self.path.clone(), at: self.at as u64, after: None })
    }
}
