//! Compaction: the newest record of each key stays, older ones go.
//!
//! A cleaning has steps of bounded work, so that the broker serves between them:
//!
//! 1. *Map*: the dirty part, from the first offset that was not cleaned before, is read into a map from keys to their
//!    newest offsets. It ends before the map outgrows its memory.
//! 2. *Write*: all segments up to there are read, in groups that fit one segment, and what stays is written to a file
//!    `<base offset>.log.cleaned`.
//! 3. *Swap*: the file takes the place of its group, as in Kafka and so that a power loss at any point leaves a log that
//!    recovery completes or rolls back, see `swap.rs`.
//!
//! Offsets, order, timestamps and leader epochs never change. A group's last batch and the first batch of each leader
//! epoch stay as headers if all their records go: segments then still meet without a hole, and recovery can rebuild the
//! epochs. A cleaning touches closed segments below the bound that the caller gives, which is the last stable offset or
//! lower, so the outcome of every transaction that it meets is known: see `transactions.rs`. A cleaning is given up when
//! the log is cut or closed.

mod filter;
pub(crate) mod holes;
mod keys;
mod select;
mod swap;
mod transactions;

pub use select::Dirt;
pub(crate) use swap::{CLEANED, SWAP, complete};
use tribunal_contract::{Derived, Disk, DynDisk, SortedSet, Time};
use tribunal_records::BatchHeader;

use crate::clean::filter::{Filter, Place};
use crate::clean::keys::Keys;
use crate::clean::swap::Swap;
use crate::clean::transactions::Transactions;
use crate::index::Indexes;
use crate::scan::{Scan, Step};
use crate::segment::{Files, Segment};
use crate::{Log, LogError};

/// The limits and times of a cleaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CleanBy {
    /// Nothing at or above this offset is touched: the high watermark or lower. Nor is anything that is not durable.
    pub bound: i64,
    /// When it begins. Delete horizons are set and compared by this time.
    pub now: Time,
    /// Memory for keys, in bytes.
    pub memory: u64,
    /// `delete.retention.ms`: how long a tombstone stays after the first cleaning that met it, and a marker after the
    /// first one that met no batch of its transaction.
    pub delete_retention_ms: i64,
    /// Whether markers stay beyond their time, because another replica may not have them yet.
    pub keeps_markers: bool,
    /// Whether each group of segments is cleaned without knowledge of the transactions that earlier groups begin. This is
    /// the bug KAFKA-8351, so it is false in a correct broker.
    pub forgets_transactions: bool,
}

/// The outcome of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Cleaned {
    /// There is more to do.
    More,
    /// It goes on once a sync round that begins from now on is complete: see [`Log::start_sync`].
    AwaitsSync,
    /// It is over.
    Done,
}

/// The cleaner's part of a log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Cleaner {
    /// Everything below was cleaned once: the cleaner checkpoint of the log.
    pub(crate) cleaned_to: i64,
    holes: holes::Holes,
    work: Option<Box<Work>>,
    /// Records that the cleaner could not read: it does not try again.
    stuck: bool,
}

impl Cleaner {
    /// Of a log that was compacted up to `cleaned_to`.
    pub(crate) fn at(cleaned_to: i64, holes: holes::Holes) -> Cleaner {
        Cleaner { cleaned_to, holes, ..Cleaner::default() }
    }

    /// The log was cut: what comes after `end` was never compacted.
    pub(crate) fn cut_to(&mut self, end: i64) {
        self.cleaned_to = self.cleaned_to.min(end);
    }
}

/// A cleaning under way.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Work {
    by: CleanBy,
    /// The first offset that is not cleaned.
    to: i64,
    keys: Keys,
    transactions: Transactions,
    /// The least offset that the next batch may have.
    least: i64,
    /// Whether a batch has been written.
    has_kept: bool,
    stage: Stage,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// Reads the segment with this base offset from this position on.
    Map { base: i64, position: u64 },
    /// Looks for the group that begins with the segment at or after this offset.
    Next { from: i64 },
    /// Writes a group.
    Write(Box<Writing>),
    /// Puts the group's file in its place.
    Swap(Box<Swap>),
}

/// A group of segments that is being written into one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Writing {
    /// Base offset of the group's first segment.
    from: i64,
    /// The offset after its last segment.
    to: i64,
    /// The segment that is read, and how far.
    base: i64,
    position: u64,
    /// The new segment. Its index files are those of the group's first segment, until the swap.
    out: Segment,
    indexes: Derived<Indexes>,
    /// The aborted transactions whose entries in the index go, by producer id and offset of the marker.
    vanished: SortedSet<(i64, i64)>,
    /// Whether anything differs from what was there.
    changed: bool,
}

impl Log {
    /// Everything below was cleaned once: what the cleaner checkpoint says of the log.
    pub fn cleaned_offset(&self) -> i64 {
        self.cleaner.cleaned_to.min(self.end_offset)
    }

    /// The first offset of the dirty part.
    fn first_dirty(&self) -> i64 {
        self.cleaned_offset().max(self.start_offset)
    }

    /// Whether a cleaning is under way.
    pub fn is_cleaning(&self) -> bool {
        self.cleaner.work.is_some()
    }

    /// Whether the cleaning under way has written a batch.
    pub fn cleaning_has_kept(&self) -> bool {
        self.cleaner.work.as_ref().is_some_and(|work| work.has_kept)
    }

    /// Begins a cleaning, if the log is compacted and has anything that [`Log::dirt`] finds.
    pub fn start_cleaning(&mut self, by: CleanBy) -> bool {
        let Some(dirt) = self.dirt(by.bound, by.now).filter(|_| !self.failed && !self.is_cleaning()) else {
            return false;
        };
        let base = self.segments[self.segment_of(self.first_dirty())].base_offset;
        let by = CleanBy { bound: dirt.bound, ..by };
        let stage = Stage::Map { base, position: 0 };
        let transactions = Transactions::new(self.aborted_transactions(0, i64::MAX));
        let (to, keys) = (self.first_dirty(), Keys::default());
        self.cleaner.work = Some(Box::new(Work { by, to, keys, transactions, least: base, has_kept: false, stage }));
        true
    }

    /// Does the next step of a cleaning, which reads about `budget` bytes. `on_batch` sees the header of every batch that
    /// is written. What is written counts from the step that [`Log::replaces_next`] announces.
    ///
    /// # Errors
    /// [`LogError::Uncleanable`] ends the cleaning, and leaves the log as it was. Any other error means that the log
    /// directory has failed, or that a batch has rotted.
    pub fn clean<D: Disk>(
        &mut self,
        budget: u64,
        disk: &mut D,
        on_batch: impl FnMut(&BatchHeader),
    ) -> Result<Cleaned, LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        if !self.config.compact {
            self.give_up_cleaning(disk)?;
        }
        let Some(mut work) = self.cleaner.work.take() else { return Ok(Cleaned::Done) };
        let done = match &mut work.stage {
            Stage::Map { .. } => self.map(&mut work, budget, disk),
            Stage::Next { from } => {
                let from = *from;
                self.next_group(&mut work, from, disk)
            }
            Stage::Write(_) => self.write_group(&mut work, budget, disk, on_batch),
            Stage::Swap(_) => self.swap_group(&mut work, disk),
        };
        if !matches!(done, Ok(Cleaned::Done)) {
            self.cleaner.work = Some(work);
        }
        if matches!(done, Err(LogError::Uncleanable { .. })) {
            self.cleaner.stuck = true;
            self.give_up_cleaning(disk)?;
        }
        done
    }

    /// Reads part of the dirty segments into the map.
    fn map(&mut self, work: &mut Work, budget: u64, disk: &mut DynDisk<'_>) -> Result<Cleaned, LogError> {
        let Stage::Map { base, position } = &mut work.stage else { return Ok(Cleaned::More) };
        let i = self.segment_of(*base);
        let (first_dirty, size, file) = (self.first_dirty(), self.segments[i].size, self.segments[i].files.log);
        let mut full = false;
        let mut scan = Scan::new(file, *position, size);
        while scan.position - *position < budget {
            let Some((header, bytes)) = self.sound(&mut scan, &mut work.least, disk)? else { break };
            if header.last_offset() < first_dirty {
                continue;
            }
            // What was aborted replaces nothing.
            let replaces = !header.attributes.is_control() && !work.transactions.is_aborted(&header);
            if replaces && !work.keys.add(&header, bytes, first_dirty, work.by.memory)? {
                full = true;
                break;
            }
            work.to = header.next_offset();
        }
        *position = scan.position;
        if !full && scan.position < size {
            return Ok(Cleaned::More);
        }
        let end = self.segment_end(i);
        if !full {
            work.to = end;
            if end < work.by.bound {
                work.stage = Stage::Map { base: end, position: 0 };
                return Ok(Cleaned::More);
            }
        }
        if work.to <= first_dirty {
            // A batch alone has more keys than the map can hold.
            return Err(LogError::Uncleanable { offset: first_dirty });
        }
        work.stage = Stage::Next { from: self.segments[0].base_offset };
        Ok(Cleaned::More)
    }

    /// Begins the next group, or ends the cleaning.
    fn next_group(&mut self, work: &mut Work, from: i64, disk: &mut DynDisk<'_>) -> Result<Cleaned, LogError> {
        if from >= work.to {
            self.cleaner.cleaned_to = work.to;
            return Ok(Cleaned::Done);
        }
        self.mark_contiguous(disk)?;
        let (first, last) = self.group(from, work.to, disk)?;
        if work.by.forgets_transactions {
            work.transactions.forget();
        }
        let segment = &self.segments[first];
        let path = swap::path(&self.dir, segment.base_offset, swap::CLEANED);
        let (base, files) = (segment.base_offset, segment.files);
        work.least = base;
        let created = disk.create(&path);
        let log = self.wrote("create a cleaned segment", created)?;
        work.stage = Stage::Write(Box::new(Writing {
            from: base,
            to: self.segment_end(last),
            base,
            position: 0,
            out: Segment::new(base, Files { log, ..files }),
            indexes: Derived::default(),
            vanished: SortedSet::new(),
            changed: last > first,
        }));
        Ok(Cleaned::More)
    }

    /// Reads part of the group and writes what stays.
    fn write_group(
        &mut self,
        work: &mut Work,
        budget: u64,
        disk: &mut DynDisk<'_>,
        mut on_batch: impl FnMut(&BatchHeader),
    ) -> Result<Cleaned, LogError> {
        let Stage::Write(writing) = &mut work.stage else { return Ok(Cleaned::More) };
        let i = self.segment_of(writing.base);
        let (size, file, end) = (self.segments[i].size, self.segments[i].files.log, self.segment_end(i));
        let transactions = &mut work.transactions;
        let mut filter = Filter { keys: &work.keys, transactions, by: &work.by, below: work.to, safer: self.safer };
        let mut scan = Scan::new(file, writing.position, size);
        let mut written = Vec::new();
        while scan.position - writing.position < budget {
            let Some((header, bytes)) = self.sound(&mut scan, &mut work.least, disk)? else { break };
            let place = Place {
                ends_group: end == writing.to && scan.position == size,
                begins_epoch: self.epochs.begins(header.partition_leader_epoch, header.base_offset),
                tells_producer: self.producers.remembers(&header),
            };
            let (kept, same) = filter.kept(header, bytes, place)?;
            writing.changed |= !same;
            let Some(kept) = kept else { continue };
            let header = BatchHeader::parse(&kept)?;
            let at = writing.out.size as u32;
            writing.out.note(&header);
            let relative = writing.out.relative(header.last_offset());
            writing.indexes.add(relative, at, writing.out.newest(), self.config.index_interval_bytes);
            on_batch(&header);
            work.has_kept = true;
            written.extend_from_slice(&kept);
        }
        self.safer = filter.safer;
        writing.position = scan.position;
        let out = writing.out.files.log;
        if !written.is_empty() {
            let appended = disk.append(out, written.into());
            self.wrote("write a cleaned segment", appended)?;
        }
        let Stage::Write(writing) = &mut work.stage else { return Ok(Cleaned::More) };
        writing.vanished.extend(work.transactions.take_vanished());
        if writing.position < size {
            return Ok(Cleaned::More);
        }
        if end < writing.to {
            (writing.base, writing.position) = (end, 0);
            return Ok(Cleaned::More);
        }
        if !writing.changed {
            let (from, to) = (writing.from, writing.to);
            self.drop_cleaned(out, &swap::path(&self.dir, from, swap::CLEANED), disk)?;
            work.stage = Stage::Next { from: to };
            return Ok(Cleaned::More);
        }
        // The first sync of the swap covers this. A marker may go, which a snapshot at the recovery point waits for.
        self.changes_from(0, disk)?;
        writing.indexes.add_time(writing.out.newest());
        let vanished = std::mem::take(&mut writing.vanished);
        let swap = Swap::new(writing.from, writing.to, writing.out.clone(), writing.indexes.clone(), vanished);
        work.stage = Stage::Swap(Box::new(swap));
        Ok(Cleaned::AwaitsSync)
    }

    /// The next batch of a closed segment, checked: what has rotted is not written anew with a good checksum.
    /// Checksums do not cover the offset of a batch, so it must not be less than `least`, the end of the batch before.
    fn sound(
        &self,
        scan: &mut Scan,
        least: &mut i64,
        disk: &mut DynDisk<'_>,
    ) -> Result<Option<(BatchHeader, bytes::Bytes)>, LogError> {
        match scan.next(disk).map_err(LogError::disk("read records"))? {
            Step::End => Ok(None),
            Step::Broken(error) => Err(error.into()),
            Step::Batch { bytes, .. } => {
                let header = tribunal_records::validate(&bytes)?;
                let readable = header.base_offset.max(self.start_offset);
                let epoch = self.epoch_for_offset(readable.min(header.last_offset()));
                let deleted = header.last_offset() < self.start_offset;
                let is_behind = header.base_offset >= *least;
                *least = header.next_offset();
                if !is_behind || !deleted && epoch != Some(header.partition_leader_epoch) {
                    let delta = header.last_offset_delta;
                    return Err(tribunal_records::BatchError::Offset { base: header.base_offset, delta }.into());
                }
                Ok(Some((header, bytes)))
            }
        }
    }
}
