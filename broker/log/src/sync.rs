//! Durability: the durable part of a log, and the sync rounds that extend it.
//!
//! A round covers everything up to the log end offset at its start: the records of every segment written since the last
//! round, the indexes of closed segments, the leader-epoch checkpoint, and the names of files. The flushed offset moves
//! only when all of this is durable (KAFKA-10101, KAFKA-16541). The epoch checkpoint is written beside the old one, and
//! renamed only after its contents are durable. So after a power loss it is either the old file or the new one,
//! complete.

use bytes::Bytes;
use tribunal_contract::{Disk, DiskError, DynDisk, FileId, SyncOp};

use crate::names::{CUT, DELETED, EPOCHS, TMP, parent, segment_file};
use crate::segment::{Files, Segment};
use crate::{Log, LogError, LogStart, names};

/// The durable part of the log, and the sync round in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SyncState {
    /// The flushed offset: all records below it, and everything needed to find them, are durable.
    flushed: i64,
    /// The start of the log as far as its folder durably has it.
    pub(crate) start: LogStart,
    /// The lowest offset to which the log was truncated since the last round began. A power loss may undo such a
    /// truncation.
    cut: Option<i64>,
    /// Whether files were created, renamed or removed since the folder was last synced.
    pub(crate) names_dirty: bool,
    /// Whether the folder itself may be new, so that its own name is not durable.
    folder_dirty: bool,
    /// Whether the leader epochs differ from their checkpoint.
    pub(crate) epochs_dirty: bool,
    /// Whether a segment that is not one of the last may be dirty: compaction has replaced it.
    pub(crate) rewritten: bool,
    /// A file of the caller that the next round covers.
    beside: Option<FileId>,
    /// Files that are out of use under another name. They are removed once that name is durable.
    doomed: Vec<Doomed>,
    round: Option<Round>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Round {
    op: SyncOp,
    /// The number of syncs that are not complete.
    pending: u32,
    /// How many of the active segment's two indexes are still to be synced, each after all earlier syncs. `None` if none ever was.
    indexes: Option<u8>,
    /// The flushed offset after the round.
    covers: i64,
    /// The start of the log when the round began.
    start: LogStart,
    /// The lowest truncation that the round makes durable.
    cut: Option<i64>,
    /// The new epoch checkpoint. `None` once it has been renamed.
    epochs: Option<FileId>,
    /// The file of the caller.
    beside: Option<FileId>,
    /// The snapshots of the producer state, and the indexes of aborted transactions.
    snapshots: Vec<FileId>,
    /// The files whose new names this round makes durable.
    doomed: Vec<Doomed>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Doomed {
    base_offset: i64,
    files: Files,
    reason: Reason,
}

/// The reason that a segment is out of use, which determines the suffix of its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Reason {
    /// The segment is in use.
    InUse,
    /// Retention. All older segments are out of use too, even if a power loss restores their names.
    Retention,
    /// Truncation. The number distinguishes segments with the same base offset.
    Truncation(u32),
}

impl SyncState {
    /// The state of a log in which only records below `flushed` are known to be durable.
    pub(crate) fn new(flushed: i64) -> SyncState {
        SyncState {
            flushed,
            start: LogStart::default(),
            cut: None,
            names_dirty: true,
            folder_dirty: true,
            epochs_dirty: false,
            rewritten: false,
            beside: None,
            doomed: Vec::new(),
            round: None,
        }
    }

    /// The state of a log that was closed cleanly.
    pub(crate) fn clean(flushed: i64) -> SyncState {
        SyncState { names_dirty: false, folder_dirty: false, ..SyncState::new(flushed) }
    }

    /// Notes a truncation to `end`. No sync so far covers what is written there from now on.
    pub(crate) fn cut_to(&mut self, end: i64) {
        self.flushed = self.flushed.min(end);
        self.cut_at(end);
        self.start.lower_to(end);
        if let Some(round) = &mut self.round {
            round.start.lower_to(end);
            round.covers = round.covers.min(end);
        }
    }

    /// Notes that the log begins anew at `start`.
    pub(crate) fn restart_at(&mut self, start: i64) {
        self.cut_to(start);
        self.flushed = start;
        if let Some(round) = &mut self.round {
            round.covers = start;
        }
    }

    fn cut_at(&mut self, offset: i64) {
        self.cut = Some(self.cut.map_or(offset, |cut| cut.min(offset)));
    }

    pub(crate) fn close(&self, disk: &mut DynDisk<'_>) {
        let round = self.round.as_ref();
        let epochs = round.and_then(|r| r.epochs);
        let beside = self.beside.into_iter().chain(round.and_then(|r| r.beside));
        let snapshots = round.iter().flat_map(|r| r.snapshots.iter().copied());
        epochs.into_iter().chain(beside).chain(snapshots).for_each(|file| disk.close(file));
        self.doomed.iter().chain(round.iter().flat_map(|r| &r.doomed)).for_each(|d| d.files.close(disk));
    }
}

impl Log {
    /// The offset below which every record survives a power loss.
    pub fn flushed_offset(&self) -> i64 {
        self.sync.flushed
    }

    /// The lowest truncation that a power loss may undo, which would bring back other records from there on. `None` if
    /// there is none. Information that must survive a power loss must not cover records from there on.
    pub fn unsynced_cut(&self) -> Option<i64> {
        let in_round = self.sync.round.as_ref().and_then(|round| round.cut);
        // The round in flight may cover the truncation as well, once it is complete.
        let is_open = self.unsynced() || self.is_syncing();
        self.sync.cut.filter(|_| is_open).into_iter().chain(in_round).min()
    }

    /// Treats the records from `from` on as if they followed an unsynced truncation: after an unclean shutdown, nobody
    /// knows where the log was last truncated.
    pub fn distrust(&mut self, from: i64) {
        self.sync.cut_at(from);
    }

    /// Whether a sync round started now would make anything durable: records, epochs or names.
    pub fn unsynced(&self) -> bool {
        // Only the last segments can be dirty. The active one may be clean because it is new.
        self.segments.iter().rev().take(2).any(is_dirty)
            || self.sync.names_dirty
            || self.sync.epochs_dirty
            || self.sync.beside.is_some()
            || self.sync.rewritten
            || self.cleaning_awaits_sync()
    }

    /// Adds a file in the log's folder to the next sync round. Nothing counts as flushed before it is durable. The log
    /// closes the file.
    pub fn sync_too<D: Disk>(&mut self, file: FileId, disk: &mut D) {
        let disk = &mut disk.erased();
        if let Some(before) = self.sync.beside.replace(file) {
            disk.close(before);
        }
    }

    /// Whether a sync round is in flight.
    pub fn is_syncing(&self) -> bool {
        self.sync.round.is_some()
    }

    /// Begins a round that makes everything up to the present log end offset durable. All its syncs carry `op`, and the
    /// caller must pass every completion to [`Log::synced`]. Returns `Ok(false)`, without any sync, if there is nothing
    /// to do.
    pub fn start_sync<D: Disk>(&mut self, op: SyncOp, disk: &mut D) -> Result<bool, LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        if self.sync.round.is_some() {
            return Err(LogError::SyncUnderWay);
        }
        let beside = self.sync.beside.take();
        let cut = self.sync.cut.take();
        let (covers, start) = (self.end_offset, self.start());
        let mut snapshots = self.snapshots.start_sync(op, disk);
        snapshots.append(&mut self.aborted.start_sync(op, disk));
        let pending = snapshots.len() as u32;
        let mut round = Round {
            op,
            pending,
            indexes: None,
            covers,
            start,
            cut,
            epochs: None,
            beside,
            snapshots,
            doomed: Vec::new(),
        };
        if let Some(file) = beside {
            disk.sync(file, op);
            round.pending += 1;
        }
        if let Some(file) = self.begin_swap_sync() {
            disk.sync(file, op);
            round.pending += 1;
        }
        let closed = self.segments.len() - 1;
        let rewritten = std::mem::take(&mut self.sync.rewritten);
        for (i, segment) in self.segments.iter_mut().enumerate().rev() {
            if i < closed && !is_dirty(segment) {
                if rewritten {
                    continue;
                }
                break;
            }
            round.pending += sync_segment(segment, op, disk);
        }
        if self.sync.epochs_dirty {
            let written = self.write_epochs(disk);
            let file = self.wrote("write the epoch checkpoint", written)?;
            disk.sync(file, op);
            round.pending += 1;
            round.epochs = Some(file);
            self.sync.epochs_dirty = false;
        } else if self.sync.names_dirty {
            self.sync_names(&mut round, disk);
        }
        if round.pending == 0 {
            (self.sync.flushed, self.sync.start) = (round.covers, round.start);
            self.settle_cuts(round.cut);
            self.end_swap_sync();
            return Ok(false);
        }
        self.sync.round = Some(round);
        Ok(true)
    }

    /// Lets the round in flight end with syncs of the active segment's two indexes, one after the other, as Kafka's flush does.
    /// Recovery does not need them, so they only cost time.
    pub fn sync_indexes_in_turn(&mut self) {
        self.sync.round.iter_mut().for_each(|round| round.indexes = Some(2));
    }

    /// Whether such a round is in flight.
    pub fn syncs_in_turn(&self) -> bool {
        self.sync.round.as_ref().is_some_and(|round| round.indexes.is_some())
    }

    /// Handles a completion. Returns `Ok(Some(offset))` once the round is complete and everything below `offset` is
    /// durable. Completions of other rounds are ignored.
    pub fn synced<D: Disk>(
        &mut self,
        op: SyncOp,
        result: Result<(), DiskError>,
        disk: &mut D,
    ) -> Result<Option<i64>, LogError> {
        let disk = &mut disk.erased();
        if result.is_err() {
            self.mark_failed_sync(disk);
        }
        let Some(mut round) = self.sync.round.take_if(|r| r.op == op && !self.failed) else {
            return Ok(None);
        };
        self.wrote("sync", result)?;
        round.pending -= 1;
        if round.pending == 0
            && let Some(file) = round.epochs.take()
        {
            disk.close(file);
            let path = format!("{}/{EPOCHS}", self.dir);
            let renamed = disk.rename(&format!("{path}.{TMP}"), &path);
            self.wrote("rename the epoch checkpoint", renamed)?;
            self.sync_names(&mut round, disk);
        }
        if let (0, Some(left @ 1..), Some(active)) = (round.pending, round.indexes, self.segments.last()) {
            disk.sync(if left == 2 { active.files.index } else { active.files.time_index }, op);
            (round.pending, round.indexes) = (1, Some(left - 1));
        }
        if round.pending > 0 {
            self.sync.round = Some(round);
            return Ok(None);
        }
        round.beside.iter().chain(&round.snapshots).for_each(|&file| disk.close(file));
        self.snapshots.synced();
        for doomed in &round.doomed {
            doomed.files.close(disk);
            let removed = Files::remove(&self.dir, doomed.base_offset, &doomed.reason.suffix(), disk);
            self.wrote("remove a segment", removed)?;
        }
        // A truncation may have lowered the offset that this round covers, but never below what was durable.
        self.sync.flushed = self.sync.flushed.max(round.covers);
        // A round may sync the names last, and then covers segments that were removed after it began.
        self.sync.start = if self.unsynced() { round.start } else { self.start() };
        self.settle_cuts(round.cut);
        self.end_swap_sync();
        Ok(Some(self.sync.flushed))
    }

    /// Forgets truncations that are durable now. `covered` is the offset up to which the completed round made records
    /// durable.
    fn settle_cuts(&mut self, covered: Option<i64>) {
        if self.sync.cut.or(covered).is_some() && self.unsynced_cut().is_none() {
            self.sync.cut = None;
            self.segments.iter_mut().for_each(|segment| segment.was_cut = false);
        }
    }

    /// Completes the active segment's indexes, so that they can be trusted after a clean shutdown. The next sync round
    /// covers them. Once it is complete, and nothing was appended since, the log may be closed and the clean-shutdown
    /// marker written.
    pub fn prepare_close<D: Disk>(&mut self, disk: &mut D) -> Result<(), LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        self.give_up_cleaning(disk)?;
        let ended = self.add_last_time_entry(disk);
        self.wrote("close a segment", ended)?;
        self.take_snapshot(disk)
    }

    /// Puts a segment out of use by renaming its files. They are removed once the new names are durable. Until then a
    /// sync in flight can still use them.
    pub(crate) fn doom(&mut self, segment: &Segment, truncated: bool, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        let base_offset = segment.base_offset;
        let reason = if truncated { Reason::Truncation(self.free_number(base_offset)) } else { Reason::Retention };
        let renamed = rename_segment(&self.dir, base_offset, Reason::InUse, reason, disk);
        self.wrote("rename a segment", renamed)?;
        self.sync.names_dirty = true;
        self.sync.doomed.push(Doomed { base_offset, files: segment.files, reason });
        Ok(())
    }

    /// Renames the segments that retention has removed. Under their present names they would also remove all older
    /// segments, and the log is about to begin anew at a lower offset.
    pub(crate) fn disown_deleted(&mut self, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        let mut waiting = core::mem::take(&mut self.sync.doomed);
        if let Some(round) = &mut self.sync.round {
            waiting.append(&mut round.doomed);
        }
        for mut doomed in waiting {
            if doomed.reason == Reason::Retention {
                let to = Reason::Truncation(self.free_number(doomed.base_offset));
                let renamed = rename_segment(&self.dir, doomed.base_offset, doomed.reason, to, disk);
                self.wrote("rename a segment", renamed)?;
                doomed.reason = to;
            }
            self.sync.doomed.push(doomed);
        }
        self.sync.names_dirty = true;
        Ok(())
    }

    fn free_number(&self, base_offset: i64) -> u32 {
        let in_round = self.sync.round.iter().flat_map(|r| &r.doomed);
        let used = |n| {
            let mut all = self.sync.doomed.iter().chain(in_round.clone());
            all.any(|d| d.base_offset == base_offset && d.reason == Reason::Truncation(n))
        };
        (0..).find(|&n| !used(n)).unwrap_or(0)
    }

    fn sync_names(&mut self, round: &mut Round, disk: &mut DynDisk<'_>) {
        disk.sync_dir(&self.dir, round.op);
        round.pending += 1;
        if self.sync.folder_dirty {
            disk.sync_dir(parent(&self.dir), round.op);
            round.pending += 1;
        }
        self.sync.names_dirty = false;
        self.sync.folder_dirty = false;
        round.doomed.append(&mut self.sync.doomed);
    }

    fn write_epochs(&self, disk: &mut DynDisk<'_>) -> Result<FileId, DiskError> {
        let file = disk.create(&format!("{}/{EPOCHS}.{TMP}", self.dir))?;
        disk.append(file, Bytes::from(self.epoch_checkpoint()))?;
        Ok(file)
    }
}

impl Reason {
    fn suffix(self) -> String {
        match self {
            Reason::InUse => String::new(),
            Reason::Retention => format!(".{DELETED}"),
            Reason::Truncation(n) => format!(".{CUT}{n}"),
        }
    }
}

fn rename_segment(
    dir: &str,
    base_offset: i64,
    from: Reason,
    to: Reason,
    disk: &mut DynDisk<'_>,
) -> Result<(), DiskError> {
    for kind in [names::LOG, names::INDEX, names::TIME_INDEX] {
        let path = segment_file(dir, base_offset, kind);
        disk.rename(&(path.clone() + &from.suffix()), &(path + &to.suffix()))?;
    }
    Ok(())
}

fn is_dirty(segment: &Segment) -> bool {
    segment.log_dirty || segment.index_dirty
}

/// Requests the syncs that a segment needs, and returns their number. Recovery rebuilds the active segment's indexes,
/// so these need no sync until the segment is closed.
fn sync_segment(segment: &mut Segment, op: SyncOp, disk: &mut DynDisk<'_>) -> u32 {
    let mut pending = 0;
    if segment.log_dirty {
        disk.sync(segment.files.log, op);
        pending += 1;
    }
    if segment.index_dirty {
        disk.sync(segment.files.index, op);
        disk.sync(segment.files.time_index, op);
        pending += 2;
    }
    (segment.log_dirty, segment.index_dirty) = (false, false);
    pending
}
