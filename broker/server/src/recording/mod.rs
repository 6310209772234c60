//! What came into the machines of the brokers, so that they can do the same again.
//!
//! A broker's machine is deterministic. What it gets from outside are its configuration, its events with their times,
//! and the answers to some of its effects: what a file has in it, which number was chosen, who called. A recording has
//! these, and a hash of the effects after each event. A replay needs no network, no clock and no files of the cluster.
//!
//! | for | open |
//! |---|---|
//! | the file of a broker's process | `file.rs` |
//! | values as bytes | `fields.rs`, `config.rs` |
//! | the effects of a machine, and the answers to them | `answers.rs`, `disk.rs` |
//! | running the machines again | `replay.rs` |
//! | recordings without the payloads of records | `vault.rs` |
//!
//! Events of all brokers have numbers in one order, in which a cause is before its effects.

mod answers;
mod config;
mod disk;
mod error;
mod fields;
mod file;
mod replay;
mod vault;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::{BufMut, BytesMut};
use tribunal_contract::{Caller, Event, Time};
use tribunal_core::{BrokerConfig, BrokerInput};
use tribunal_protocol::Message;

pub(crate) use answers::Answers;
pub(crate) use disk::Storage;
pub use error::{Damage, Difference, RecordingError};
use fields::Field;
use file::Writer;
pub use replay::{Ending, Replay, Step};
pub use vault::Values;
pub(crate) use vault::Vault;

/// The ending of the files of a recording.
const EXTENSION: &str = "events";

/// What an entry of a file is.
mod kind {
    /// The start of a process.
    pub(super) const START: u8 = 0;
    /// An event.
    pub(super) const EVENT: u8 = 1;
    /// An event at which the machine panicked.
    pub(super) const PANIC: u8 = 2;
    /// The end of the process.
    pub(super) const END: u8 = 3;
    /// The end of the recording, at its limit.
    pub(super) const LIMIT: u8 = 4;
}

/// A recording of the brokers of this process.
#[derive(Debug)]
pub struct Recording {
    folder: PathBuf,
    /// The size in bytes at which it ends.
    limit: u64,
    written: AtomicU64,
    /// The number of the next event.
    next: AtomicU64,
    /// The first event that is not recorded, once the limit is reached.
    end: AtomicU64,
    /// The number of starts of each broker.
    starts: Mutex<BTreeMap<i32, u32>>,
    /// The payloads of records, if the brokers get stand-ins.
    pub(crate) vault: Option<Arc<Vault>>,
}

impl Recording {
    /// A recording in a folder, which is created if it does not exist. It ends once it has `limit` bytes.
    ///
    /// Unless all values are recorded, the logs of the brokers have stand-ins that only this process can exchange. The cluster
    /// must then begin empty, and have no broker elsewhere.
    ///
    /// # Errors
    /// If the folder cannot be used, or has a recording.
    pub fn create(folder: &Path, limit: u64, values: Values) -> Result<Arc<Recording>, RecordingError> {
        let unusable = |error| RecordingError::Folder { folder: folder.to_owned(), error };
        fs::create_dir_all(folder).map_err(unusable)?;
        if !files_of(folder).map_err(unusable)?.is_empty() {
            return Err(RecordingError::Taken { folder: folder.to_owned() });
        }
        Ok(Arc::new(Recording {
            folder: folder.to_owned(),
            limit,
            written: AtomicU64::new(0),
            next: AtomicU64::new(0),
            end: AtomicU64::new(u64::MAX),
            starts: Mutex::default(),
            vault: Vault::new(values).map_err(unusable)?.map(Arc::new),
        }))
    }

    /// The folder of the files.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The number of events so far, and their size in bytes.
    pub fn size(&self) -> (u64, u64) {
        let events = self.next.load(Ordering::Relaxed).min(self.end.load(Ordering::Relaxed));
        (events, self.written.load(Ordering::Relaxed))
    }

    /// Whether the limit was reached.
    pub fn is_full(&self) -> bool {
        self.end.load(Ordering::Relaxed) < u64::MAX
    }

    /// Begins to record a process. `is_new` says that its disk has no metadata. `None` if the recording has ended.
    pub(crate) fn start(
        self: &Arc<Recording>,
        at: Time,
        cfg: &BrokerConfig,
        is_new: bool,
    ) -> io::Result<Option<Recorder>> {
        let event = self.next.fetch_add(1, Ordering::Relaxed);
        if event >= self.end.load(Ordering::Relaxed) {
            return Ok(None);
        }
        let id = cfg.node_id;
        let start = {
            let mut starts = self.starts.lock().unwrap_or_else(PoisonError::into_inner);
            let start = starts.entry(id).or_default();
            *start += 1;
            *start
        };
        let writer = Writer::create(self.folder.join(format!("broker-{id}-{start:04}.{EXTENSION}")))?;
        let mut recorder = Recorder {
            recording: self.clone(),
            writer,
            last: Moment::default(),
            present: None,
            head: BytesMut::new(),
            event: BytesMut::new(),
            power_lost: false,
        };
        let moment = Moment { event, at };
        recorder.head.put_u8(kind::START);
        moment.put(recorder.last, &mut recorder.head);
        is_new.put(&mut recorder.head);
        cfg.put(&mut recorder.head);
        recorder.last = moment;
        recorder.write(&[]);
        Ok(Some(recorder))
    }
}

/// The files of the recording in a folder, in the order of their names.
fn files_of(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == EXTENSION) {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

/// The place of an event in the recording.
#[derive(Clone, Copy, Debug, Default)]
struct Moment {
    /// The number of the event.
    event: u64,
    /// The time of the machine that all brokers share.
    at: Time,
}

impl Moment {
    fn put(self, last: Moment, out: &mut BytesMut) {
        self.event.wrapping_sub(last.event).put(out);
        (self.at.0.wrapping_sub(last.at.0) as i64).put(out);
    }

    fn take(last: Moment, from: &mut bytes::Bytes) -> Option<Moment> {
        let event = last.event.wrapping_add(u64::take(from)?);
        Some(Moment { event, at: Time(last.at.0.wrapping_add(i64::take(from)? as u64)) })
    }
}

/// Records the process of one broker.
#[derive(Debug)]
pub(crate) struct Recorder {
    recording: Arc<Recording>,
    writer: Writer,
    last: Moment,
    /// The event that is being handled, with the broker's own clock.
    present: Option<(Moment, Time)>,
    head: BytesMut,
    event: BytesMut,
    pub(crate) power_lost: bool,
}

impl Recorder {
    /// Notes an event before it is handled. Returns false if the recording has ended.
    pub(crate) fn begin(
        &mut self,
        (at, clock): (Time, Time),
        event: &Event<Message, BrokerInput>,
        caller: Caller<'_>,
    ) -> bool {
        let Some(moment) = self.next(at) else { return false };
        self.present = Some((moment, clock));
        self.event.clear();
        event.put(&mut self.event);
        if let Event::Up { .. } = event {
            (caller.name.to_owned(), caller.host.to_owned()).put(&mut self.event);
        }
        true
    }

    /// The next event, unless it is beyond the limit, which is then noted.
    fn next(&mut self, at: Time) -> Option<Moment> {
        let event = self.recording.next.fetch_add(1, Ordering::Relaxed);
        let moment = Moment { event, at };
        if event < self.recording.end.load(Ordering::Relaxed) {
            return Some(moment);
        }
        self.head.clear();
        self.head.put_u8(kind::LIMIT);
        moment.put(self.last, &mut self.head);
        self.write(&[]);
        None
    }

    /// Notes what the machine was told while it handled the event, and a hash of what it did. Returns false if the
    /// recording has ended.
    pub(crate) fn finish(&mut self, disk: &mut Storage, answers: &mut Answers, panicked: bool) -> bool {
        let (Some((moment, clock)), Some(tape)) = (self.present.take(), &mut disk.tape) else { return true };
        let hash = hash(&tape.answers, answers) as u32;
        let (read, told) = (tape.answers.kept(), answers.kept());
        self.head.clear();
        self.head.put_u8(if panicked { kind::PANIC } else { kind::EVENT });
        moment.put(self.last, &mut self.head);
        (clock.0.wrapping_sub(moment.at.0) as i64).put(&mut self.head);
        self.head.put_u32_le(hash);
        (self.event.len() as u64).put(&mut self.head);
        (read.len() as u64).put(&mut self.head);
        self.last = moment;
        let event = std::mem::take(&mut self.event);
        let written = self.write(&[&event, read, told]);
        self.event = event;
        read.clear();
        told.clear();
        written
    }

    /// Writes the head and what follows it. Returns false if the file cannot be written. The others then end with this
    /// one.
    fn write(&mut self, pieces: &[&[u8]]) -> bool {
        let all = [&[&self.head[..]], pieces].concat();
        let recording = &self.recording;
        let written = self.writer.write(&all);
        let size = recording.written.fetch_add(written.unwrap_or_default(), Ordering::Relaxed);
        if size + written.unwrap_or_default() >= recording.limit || written.is_none() {
            let next = recording.next.load(Ordering::Relaxed);
            if recording.end.fetch_min(next, Ordering::Relaxed) == u64::MAX && written.is_some() {
                let (events, limit) = (next, recording.limit);
                tracing::warn!("the recording has reached its limit of {limit} bytes and ends at event {events}");
            }
        }
        written.is_some()
    }

    /// Notes the end of the process.
    pub(crate) fn end(&mut self, at: Time) {
        if let Some(moment) = self.next(at) {
            self.head.clear();
            self.head.put_u8(kind::END);
            moment.put(self.last, &mut self.head);
            self.power_lost.put(&mut self.head);
            self.write(&[]);
        }
    }
}

/// The hash of everything that a machine has done.
fn hash(disk: &Answers, world: &Answers) -> u64 {
    disk.hash() ^ world.hash().rotate_left(32)
}
