//! The transactions of a log: the open ones, the last stable offset, and the aborted ones (KIP-98).
//!
//! The aborted transactions are in `<base offset>.txnindex`, beside the segment that contains their markers, in Kafka's
//! format. They are kept in memory while the log is open.

use bytes::{BufMut, Bytes, BytesMut};
use tribunal_contract::{Disk, DiskError, DynDisk, FileId, SortedSet, SyncOp};

use crate::names::{self, TXN_INDEX, segment_file};
use crate::replace::read_file;
use crate::segment::Segment;
use crate::{Log, LogError};

/// The size of an entry in bytes: version (2), producer id (8), first offset (8), last offset (8), last stable offset
/// (8).
const ENTRY_LEN: usize = 34;
const VERSION: i16 = 0;

/// An aborted transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AbortedTransaction {
    /// The producer id.
    pub producer_id: i64,
    /// The offset of the transaction's first record.
    pub first_offset: i64,
    /// The offset of the marker.
    pub last_offset: i64,
    /// The last stable offset when the marker was appended.
    pub last_stable_offset: i64,
}

/// The end of a transaction, as found in the batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Ended {
    pub(crate) producer_id: i64,
    pub(crate) first_offset: i64,
    /// The offset of the marker.
    pub(crate) last_offset: i64,
    /// The first offset of the oldest transaction that is still open, or else the offset after the marker.
    pub(crate) last_stable_offset: i64,
    pub(crate) aborted: bool,
}

impl Ended {
    fn entry(&self) -> AbortedTransaction {
        let Ended { producer_id, first_offset, last_offset, last_stable_offset, .. } = *self;
        AbortedTransaction { producer_id, first_offset, last_offset, last_stable_offset }
    }
}

/// The aborted transactions of a log, with their files.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Aborted {
    /// The aborted transactions, in the order of their markers.
    entries: Vec<AbortedTransaction>,
    /// The files that the next sync round covers, each with the base offset of its segment.
    unsynced: Vec<(i64, FileId)>,
}

impl Aborted {
    /// Reads the indexes of these segments. `None` if one of them is damaged.
    pub(crate) fn read(
        dir: &str,
        names: &[String],
        segments: &[Segment],
        disk: &mut DynDisk<'_>,
    ) -> Result<Option<Aborted>, DiskError> {
        let mut entries = Vec::new();
        for base in names.iter().filter_map(|name| names::txn_index(name)).filter(|&base| has_segment(segments, base)) {
            let bytes = read_file(&segment_file(dir, base, TXN_INDEX), disk)?.unwrap_or_default();
            // A segment without aborted transactions has no file.
            if bytes.is_empty() {
                return Ok(None);
            }
            entries.extend(bytes.chunks(ENTRY_LEN).map(AbortedTransaction::decode));
        }
        Ok(entries.into_iter().collect::<Option<_>>().map(|entries| Aborted { entries, unsynced: Vec::new() }))
    }

    /// The transactions whose markers are below `offset`.
    pub(crate) fn below(&self, offset: i64) -> &[AbortedTransaction] {
        &self.entries[..self.entries.partition_point(|entry| entry.last_offset < offset)]
    }

    /// Requests the sync of the written files. Returns them, and the caller closes them once they are durable.
    pub(crate) fn start_sync(&mut self, op: SyncOp, disk: &mut DynDisk<'_>) -> Vec<FileId> {
        self.unsynced.drain(..).map(|(_, file)| file).inspect(|&file| disk.sync(file, op)).collect()
    }

    /// Closes the files of a segment that are to be synced, because they are opened again or about to lose their name. A sync
    /// of a file without a name would fail.
    fn forget(&mut self, base: i64, disk: &mut DynDisk<'_>) {
        self.unsynced.iter().filter(|(of, _)| *of == base).for_each(|&(_, file)| disk.close(file));
        self.unsynced.retain(|(of, _)| *of != base);
    }

    pub(crate) fn close(&self, disk: &mut DynDisk<'_>) {
        self.unsynced.iter().for_each(|&(_, file)| disk.close(file));
    }
}

impl AbortedTransaction {
    pub(crate) fn encode(&self, out: &mut impl BufMut) {
        out.put_i16(VERSION);
        out.put_i64(self.producer_id);
        out.put_i64(self.first_offset);
        out.put_i64(self.last_offset);
        out.put_i64(self.last_stable_offset);
    }

    fn decode(bytes: &[u8]) -> Option<AbortedTransaction> {
        let field = |at: usize| bytes.get(at..at + 8)?.try_into().ok().map(i64::from_be_bytes);
        let version = i16::from_be_bytes(bytes.get(..2)?.try_into().ok()?);
        let entry = AbortedTransaction {
            producer_id: field(2)?,
            first_offset: field(10)?,
            last_offset: field(18)?,
            last_stable_offset: field(26)?,
        };
        let is_sound = version == VERSION && (0..entry.last_offset).contains(&entry.first_offset);
        is_sound.then_some(entry)
    }
}

impl Log {
    /// The last stable offset, below which the outcome of every transaction is known, if the records below
    /// `high_watermark` are committed. A transaction is open until its marker is committed too.
    pub fn last_stable_offset(&self, high_watermark: i64) -> i64 {
        self.producers.first_unstable(high_watermark).map_or(high_watermark, |first| first.min(high_watermark))
    }

    /// The aborted transactions with records in `from..to`, with their producers and first offsets.
    pub fn aborted_transactions(&self, from: i64, to: i64) -> impl Iterator<Item = &AbortedTransaction> {
        let first = self.aborted.entries.partition_point(|entry| entry.last_offset < from);
        self.aborted.entries[first..].iter().filter(move |entry| entry.first_offset < to)
    }

    /// Notes the end of a transaction. Its marker is the newest batch.
    pub(crate) fn note_end(&mut self, ended: Ended, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        if !ended.aborted {
            return Ok(());
        }
        let entry = ended.entry();
        let base_offset = self.active().base_offset;
        let mut bytes = BytesMut::with_capacity(ENTRY_LEN);
        entry.encode(&mut bytes);
        let path = segment_file(&self.dir, base_offset, TXN_INDEX);
        let written = open_or_create(&path, disk).and_then(|file| disk.append(file, bytes.freeze()).map(|_| file));
        let file = self.wrote("append to the index of aborted transactions", written)?;
        // The next sync may be a whole segment away, and one handle covers all writes to the file.
        self.aborted.forget(base_offset, disk);
        self.aborted.unsynced.push((base_offset, file));
        self.aborted.entries.push(entry);
        self.sync.names_dirty = true;
        Ok(())
    }

    /// Reads the aborted transactions after a clean shutdown.
    pub(crate) fn read_aborted(&mut self, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        let names = disk.list(&self.dir).map_err(LogError::disk("list the log folder"))?;
        let read = Aborted::read(&self.dir, &names, &self.segments, disk);
        let Some(read) = read.map_err(LogError::disk("read the index of aborted transactions"))? else {
            // The index has rotted. The batches contain the same information.
            return self.rebuild_aborted(disk);
        };
        self.aborted.entries = read.entries;
        for base in names.iter().filter_map(|name| names::txn_index(name)) {
            if !has_segment(&self.segments, base) {
                disk.remove(&segment_file(&self.dir, base, TXN_INDEX)).map_err(LogError::disk("remove a leftover"))?;
            }
        }
        Ok(())
    }

    /// Finds the aborted transactions in the batches, and writes their index anew.
    pub(crate) fn rebuild_aborted(&mut self, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        let ended = self.read_ended(disk)?;
        self.replace_aborted(0, &ended, disk)
    }

    /// Writes the indexes of aborted transactions anew, for the segments from offset `from` on.
    pub(crate) fn replace_aborted(
        &mut self,
        from: i64,
        ended: &[Ended],
        disk: &mut DynDisk<'_>,
    ) -> Result<(), LogError> {
        let names = disk.list(&self.dir).map_err(LogError::disk("list the log folder"))?;
        for base in names.iter().filter_map(|name| names::txn_index(name)) {
            if base < from && has_segment(&self.segments, base) {
                continue;
            }
            self.aborted.forget(base, disk);
            let removed = disk.remove(&segment_file(&self.dir, base, TXN_INDEX));
            self.wrote("remove an index of aborted transactions", removed)?;
            self.sync.names_dirty = true;
        }
        let found = ended.iter().filter(|ended| ended.aborted && ended.last_offset >= from);
        let found = found.map(Ended::entry);
        self.aborted.entries = self.aborted.below(from).iter().copied().chain(found).collect();
        for i in self.segment_of(from)..self.segments.len() {
            let (base, end) = (self.segments[i].base_offset, self.segment_end(i));
            self.write_aborted(base, end, disk)?;
        }
        Ok(())
    }

    /// Writes the index of one segment.
    fn write_aborted(&mut self, base: i64, end: i64, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        let mut bytes = BytesMut::new();
        let within = |entry: &&AbortedTransaction| (base..end).contains(&entry.last_offset);
        self.aborted.entries.iter().filter(within).for_each(|entry| entry.encode(&mut bytes));
        if bytes.is_empty() {
            return Ok(());
        }
        self.aborted.forget(base, disk);
        let path = segment_file(&self.dir, base, TXN_INDEX);
        let bytes: Bytes = bytes.freeze();
        let written = disk.create(&path).and_then(|file| disk.append(file, bytes).map(|_| file));
        let file = self.wrote("write an index of aborted transactions", written)?;
        self.aborted.unsynced.push((base, file));
        self.sync.names_dirty = true;
        Ok(())
    }

    /// The segment that begins at `range.0` has taken in the segments `gone`, and ends at `range.1` now: so does its index.
    /// The entries of `vanished`, given by producer id and offset of the marker, go. Their transactions have no batch left,
    /// and soon no marker: a reader that learned of them would skip the producer's next records.
    pub(crate) fn merge_aborted(
        &mut self,
        (base, end): (i64, i64),
        gone: &[i64],
        vanished: &SortedSet<(i64, i64)>,
        disk: &mut DynDisk<'_>,
    ) -> Result<(), LogError> {
        if gone.is_empty() && vanished.is_empty()
            || !self.aborted.entries.iter().any(|e| (base..end).contains(&e.last_offset))
        {
            return Ok(());
        }
        self.aborted.entries.retain(|entry| !vanished.contains(&(entry.producer_id, entry.last_offset)));
        for &segment in gone.iter().chain([&base]) {
            self.aborted.forget(segment, disk);
            match disk.remove(&segment_file(&self.dir, segment, TXN_INDEX)) {
                Err(DiskError::NotFound) => {}
                removed => self.wrote("remove an index of aborted transactions", removed)?,
            }
        }
        self.sync.names_dirty = true;
        self.write_aborted(base, end, disk)
    }

    /// Removes the transactions that were aborted after the log end, because the log was truncated.
    pub(crate) fn cut_aborted(&mut self, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        let (end, had) = (self.end_offset, self.aborted.entries.len());
        let first = self.segments[0].base_offset;
        self.aborted.entries.retain(|entry| (first..end).contains(&entry.last_offset));
        if self.aborted.entries.len() == had {
            return Ok(());
        }
        let kept = self.segments.iter().map(|segment| segment.base_offset);
        let (last, kept) = (kept.clone().max().unwrap_or(end), kept.collect::<Vec<_>>());
        let names = disk.list(&self.dir).map_err(LogError::disk("list the log folder"))?;
        for base in names.iter().filter_map(|name| names::txn_index(name)) {
            if base == last || !kept.contains(&base) {
                self.aborted.forget(base, disk);
                let removed = disk.remove(&segment_file(&self.dir, base, TXN_INDEX));
                self.wrote("remove an index of aborted transactions", removed)?;
                self.sync.names_dirty = true;
            }
        }
        self.write_aborted(last, end, disk)
    }
}

fn has_segment(segments: &[Segment], base: i64) -> bool {
    segments.binary_search_by_key(&base, |segment| segment.base_offset).is_ok()
}

fn open_or_create(path: &str, disk: &mut DynDisk<'_>) -> Result<FileId, DiskError> {
    match disk.open(path) {
        Err(DiskError::NotFound) => disk.create(path),
        opened => opened,
    }
}
