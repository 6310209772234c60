//! A cleaned segment takes the place of its group.
//!
//! Each line is durable before the next one begins, so a power loss leaves one of these:
//!
//! | the folder has | recovery |
//! |---|---|
//! | `<base>.log.cleaned`, perhaps in part | removes it: the group is as it was |
//! | `<base>.log.swap`, whole, beside the group | completes the swap |
//! | `<base>.log.swap`, and part of the group | completes the swap |
//! | `<base>.log` | has nothing to do |
//!
//! The files and their order are Kafka's, except that ours has no index files of its own: the first segment's are
//! written anew, and recovery rebuilds them.

use tribunal_contract::{Derived, Disk, DiskError, DynDisk, FileId, SortedSet};

use crate::clean::{Cleaned, Stage, Work};
use crate::index::Indexes;
use crate::names::{INDEX, LOG, TIME_INDEX, segment_file};
use crate::scan::{Scan, Step};
use crate::segment::Segment;
use crate::{Log, LogError};

/// Ends the name of a file that is being written.
pub(crate) const CLEANED: &str = "cleaned";
/// Ends the name of a file that is whole and takes its group's place.
pub(crate) const SWAP: &str = "swap";

/// A cleaned segment on its way to its place.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Swap {
    from: i64,
    to: i64,
    segment: Segment,
    indexes: Derived<Indexes>,
    /// The aborted transactions whose entries in the index go, by producer id and offset of the marker.
    vanished: SortedSet<(i64, i64)>,
    stage: SwapStage,
    /// Whether a sync round that began since covers the stage's work.
    synced: bool,
    /// Whether such a round is under way.
    in_round: bool,
}

/// The last step of a swap, which is to become durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum SwapStage {
    /// The file was written.
    Written,
    /// It was renamed to `.swap`.
    Named,
    /// It serves, and the other segments of the group were renamed.
    Serving,
    /// It has its name.
    InPlace,
}

/// The path of a cleaned segment's records.
pub(super) fn path(dir: &str, base: i64, suffix: &str) -> String {
    segment_file(dir, base, LOG) + "." + suffix
}

impl Swap {
    pub(super) fn new(
        from: i64,
        to: i64,
        segment: Segment,
        indexes: Derived<Indexes>,
        vanished: SortedSet<(i64, i64)>,
    ) -> Swap {
        Swap { from, to, segment, indexes, vanished, stage: SwapStage::Written, synced: false, in_round: false }
    }
}

impl Log {
    /// Whether a swap waits for a sync round that has not begun.
    pub fn cleaning_awaits_sync(&self) -> bool {
        self.swap().is_some_and(|swap| !swap.synced && !swap.in_round)
    }

    /// A sync round begins: the file that it has to cover, if a swap waits for that. Renames are covered by its sync of
    /// the folder.
    pub(crate) fn begin_swap_sync(&mut self) -> Option<FileId> {
        let swap = self.swap_mut().filter(|swap| !swap.synced)?;
        swap.in_round = true;
        (swap.stage == SwapStage::Written).then_some(swap.segment.files.log)
    }

    /// A sync round is complete.
    pub(crate) fn end_swap_sync(&mut self) {
        if let Some(swap) = self.swap_mut().filter(|swap| swap.in_round) {
            (swap.synced, swap.in_round) = (true, false);
        }
    }

    fn swap(&self) -> Option<&Swap> {
        match self.cleaner.work.as_deref() {
            Some(Work { stage: Stage::Swap(swap), .. }) => Some(swap),
            _ => None,
        }
    }

    fn swap_mut(&mut self) -> Option<&mut Swap> {
        match self.cleaner.work.as_deref_mut() {
            Some(Work { stage: Stage::Swap(swap), .. }) => Some(swap),
            _ => None,
        }
    }

    /// The offsets that the next step of the cleaning replaces, from the first one to the one after the last. From that
    /// step on, the recovery after a crash completes the swap. `None` if the step gives up, as the topic is not compacted any more.
    pub fn replaces_next(&self) -> Option<(i64, i64)> {
        self.swap()
            .filter(|swap| self.config.compact && swap.synced && swap.stage == SwapStage::Written)
            .map(|swap| (swap.from, swap.to))
    }

    /// Whether a group's file serves and does not have its name for good: until then its segments cannot go.
    pub fn is_swapping(&self) -> bool {
        self.swap().is_some_and(|swap| matches!(swap.stage, SwapStage::Serving | SwapStage::InPlace))
    }

    /// Does the next step of a swap, once the last one is durable.
    pub(super) fn swap_group(&mut self, work: &mut Work, disk: &mut DynDisk<'_>) -> Result<Cleaned, LogError> {
        let Stage::Swap(swap) = &mut work.stage else { return Ok(Cleaned::More) };
        if !swap.synced {
            return Ok(Cleaned::AwaitsSync);
        }
        swap.synced = false;
        match swap.stage {
            SwapStage::Written => {
                self.rename_swap(swap.from, CLEANED, SWAP, disk)?;
                swap.stage = SwapStage::Named;
                Ok(Cleaned::More)
            }
            SwapStage::Named => {
                self.serve_cleaned(swap, disk)?;
                swap.stage = SwapStage::Serving;
                Ok(Cleaned::AwaitsSync)
            }
            SwapStage::Serving => {
                self.rename_swap(swap.from, SWAP, "", disk)?;
                swap.stage = SwapStage::InPlace;
                Ok(Cleaned::AwaitsSync)
            }
            SwapStage::InPlace => {
                let from = swap.to;
                work.stage = Stage::Next { from };
                Ok(Cleaned::More)
            }
        }
    }

    fn rename_swap(&mut self, base: i64, from: &str, to: &str, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        let place = segment_file(&self.dir, base, LOG);
        let to = if to.is_empty() { place.clone() } else { format!("{place}.{to}") };
        let renamed = disk.rename(&format!("{place}.{from}"), &to);
        self.wrote("rename a cleaned segment", renamed)?;
        self.sync.names_dirty = true;
        Ok(())
    }

    /// From now on reads find the cleaned segment. The other segments of its group go.
    fn serve_cleaned(&mut self, swap: &Swap, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        let first = self.segment_of(swap.from);
        let last = self.segments.partition_point(|segment| segment.base_offset < swap.to);
        let others: Vec<Segment> = self.segments.drain(first + 1..last).collect();
        for segment in others.iter().rev() {
            self.doom(segment, true, disk)?;
        }
        let gone: Vec<i64> = others.iter().map(|segment| segment.base_offset).collect();
        self.merge_aborted((swap.from, swap.to), &gone, &swap.vanished, disk)?;
        self.merge_snapshots((swap.from, swap.to), disk)?;
        let mut segment = swap.segment.clone();
        disk.close(self.segments[first].files.log);
        let written = segment.write_indexes(&swap.indexes, disk);
        self.wrote("write an index", written)?;
        self.segments[first] = segment;
        self.sync.rewritten = true;
        self.sync.names_dirty = true;
        Ok(())
    }

    /// Ends a cleaning that does not go on. A file that serves gets its name at once.
    pub(crate) fn give_up_cleaning(&mut self, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        let Some(work) = self.cleaner.work.take() else { return Ok(()) };
        match work.stage {
            Stage::Map { .. } | Stage::Next { .. } => Ok(()),
            Stage::Write(writing) => {
                let path = path(&self.dir, writing.from, CLEANED);
                self.drop_cleaned(writing.out.files.log, &path, disk)
            }
            Stage::Swap(swap) => match swap.stage {
                SwapStage::Written | SwapStage::Named => {
                    let suffix = if swap.stage == SwapStage::Written { CLEANED } else { SWAP };
                    self.drop_cleaned(swap.segment.files.log, &path(&self.dir, swap.from, suffix), disk)
                }
                SwapStage::Serving => self.rename_swap(swap.from, SWAP, "", disk),
                SwapStage::InPlace => Ok(()),
            },
        }
    }

    pub(super) fn drop_cleaned(&mut self, file: FileId, path: &str, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        disk.close(file);
        let removed = disk.remove(path);
        self.wrote("remove a cleaned segment", removed)?;
        self.sync.names_dirty = true;
        Ok(())
    }

    /// Closes what a cleaning has open.
    pub(crate) fn close_cleaned(&self, disk: &mut DynDisk<'_>) {
        match self.cleaner.work.as_deref().map(|work| &work.stage) {
            Some(Stage::Write(writing)) => disk.close(writing.out.files.log),
            Some(Stage::Swap(swap)) if matches!(swap.stage, SwapStage::Written | SwapStage::Named) => {
                disk.close(swap.segment.files.log);
            }
            _ => {}
        }
    }
}

/// Completes a swap that was interrupted: removes the segments that the file covers, and gives it its name. `segments`
/// are the base offsets of the segments in the folder.
///
/// A file that is not whole was not written by this code; it goes, and the group stays.
pub(crate) fn complete(dir: &str, base: i64, segments: &[i64], disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
    let from = path(dir, base, SWAP);
    let Some(end) = end_of(&from, base, disk)? else { return disk.remove(&from) };
    for &other in segments.iter().filter(|&&other| other > base && other < end) {
        disk.remove(&segment_file(dir, other, LOG))?;
        remove_indexes(dir, other, disk)?;
    }
    remove_indexes(dir, base, disk)?;
    disk.rename(&from, &segment_file(dir, base, LOG))
}

/// The offset after the last batch of a file; none if not all of it is sound.
fn end_of(path: &str, base: i64, disk: &mut DynDisk<'_>) -> Result<Option<i64>, DiskError> {
    let file = disk.open(path)?;
    let size = disk.len(file)?;
    let mut scan = Scan::new(file, 0, size);
    let mut end = base;
    let sound = loop {
        match scan.next(disk)? {
            Step::Batch { header, bytes, .. } => {
                if header.base_offset < end || tribunal_records::validate(&bytes).is_err() {
                    break false;
                }
                end = header.next_offset();
            }
            Step::End => break size > 0,
            Step::Broken(_) => break false,
        }
    };
    disk.close(file);
    Ok(sound.then_some(end))
}

fn remove_indexes(dir: &str, base: i64, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
    for kind in [INDEX, TIME_INDEX] {
        match disk.remove(&segment_file(dir, base, kind)) {
            Ok(()) | Err(DiskError::NotFound) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
