//! Opening a log on disk.

use std::ops::ControlFlow;

use tribunal_common::{SaferPath, SaferPaths};
use tribunal_contract::{Derived, Disk, DiskError, DynDisk, FileId};
use tribunal_records::{BatchHeader, HEADER_LEN, validate, walk};

use crate::clean::holes::Holes;
use crate::clean::{self, Cleaner};
use crate::epochs::EpochCache;
use crate::error::Refusal;
use crate::loss::Loss;
use crate::names::{self, Entry};
use crate::producers::{Producers, Snapshots};
use crate::recover::{Recovery, Start};
use crate::recovery_point::PointState;
use crate::replace::read_file;
use crate::segment::{Files, Segment};
use crate::sync::SyncState;
use crate::{Log, LogConfig, LogError};

/// The entries of the broker's checkpoint files for one log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct Checkpoints {
    /// The log start offset. 0 if unknown, in which case the log begins with its first segment.
    pub log_start_offset: i64,
    /// The cleaner checkpoint: compaction has been up to there; 0 if unknown.
    pub cleaned: i64,
    /// Whether the clean-shutdown marker existed. Nothing is scanned then.
    pub clean: bool,
}

/// The work that opening a log took.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct RecoveryReport {
    /// The offset from which every batch was read and checked. The log end offset if none was.
    pub scanned_from: i64,
    /// Whether the scan began at the recovery point, after an unclean shutdown.
    pub from_point: bool,
    /// The number of bytes that were truncated because they were torn or out of order.
    pub truncated_bytes: u64,
    /// The records that were cut off. `None` if there were none.
    pub loss: Option<Loss>,
    /// The number of segments whose indexes were missing, wrong or outdated, and were written anew.
    pub rebuilt_indexes: u32,
}

impl Log {
    /// Opens the log in `dir`, or creates an empty one if there is none.
    ///
    /// After an unclean shutdown this scans the segments from the recovery point on, or all of them. It truncates
    /// the log at the first batch that is torn, corrupt or out of order, removes everything after a hole, and rebuilds
    /// the indexes and leader epochs of the scanned segments. `on_batch` is called for every scanned batch that stays.
    /// Segments below the log start offset are removed.
    pub fn open<D: Disk>(
        dir: &str,
        config: LogConfig,
        checkpoints: Checkpoints,
        disk: &mut D,
        mut on_batch: impl FnMut(&BatchHeader),
    ) -> Result<(Log, RecoveryReport), LogError> {
        let disk = &mut disk.erased();
        let epochs = read_epochs(dir, disk)?;
        let epochs_lost = epochs.is_none();
        let epochs = epochs.unwrap_or_default();
        let bases = segments_on_disk(dir, checkpoints.log_start_offset, disk)?;
        let mut segments = Vec::with_capacity(bases.len());
        let mut whole = Vec::with_capacity(bases.len());
        for base_offset in bases {
            let (segment, has_indexes) = open_segment(dir, base_offset, disk)?;
            segments.push(segment);
            whole.push(has_indexes);
        }
        let names = disk.list(dir).map_err(LogError::disk("list the log folder"))?;
        let mut holes = Holes::of(&names);
        let had = epochs.clone();
        let mut recovery = Recovery {
            dir,
            config,
            holes_to: holes.accepted_to(checkpoints),
            has_holes: false,
            segments,
            epochs,
            epochs_lost,
            report: RecoveryReport::default(),
            safer: SaferPaths::default(),
            claimed_point: 0,
        };
        let start = recovery.start(checkpoints, &names, &whole, disk);
        let Start { first, point, aborted } = start.map_err(LogError::disk("read a segment"))?;
        let (end_offset, indexes) =
            recovery.scan_from(first, disk, &mut on_batch).map_err(LogError::disk("recover a log"))?;
        let Recovery { segments, epochs, report, has_holes, mut safer, claimed_point, .. } = recovery;
        safer.add_if(SaferPath::DamagedCheckpoint, epochs_lost && names.iter().any(|name| name == names::EPOCHS));
        safer.add_if(SaferPath::HighRecoveryPoint, report.loss.is_some_and(|loss| loss.from < claimed_point));
        if has_holes {
            holes = holes.inherit(dir, disk).map_err(LogError::disk("recover a log"))?;
        }
        let scanned = first < segments.len() || segments.is_empty();
        let mut log = Log {
            dir: dir.to_owned(),
            config,
            start_offset: segments.first().map_or(end_offset, |s| s.base_offset),
            segments,
            end_offset,
            sync: SyncState::clean(end_offset),
            failed: false,
            cleaner: Cleaner::at(checkpoints.cleaned.min(end_offset), holes),
            epochs,
            producers: Producers::default(),
            aborted,
            point: PointState::default(),
            safer,
            snapshots: Snapshots::of(&names, checkpoints.cleaned),
            indexes: Derived(indexes),
            tail: Derived::default(),
        };
        if scanned {
            // The records that were read may exist only in the page cache (KAFKA-10101).
            log.sync = SyncState::new(if checkpoints.clean { end_offset } else { point.unwrap_or(0) });
            log.sync.cut_to(end_offset);
            // An earlier incarnation may have truncated these segments without a sync.
            log.segments.iter_mut().for_each(|segment| segment.was_cut = true);
            // The segment before may also have been truncated or closed after the last sync.
            log.segments.iter_mut().skip(first.saturating_sub(1)).for_each(|s| {
                (s.log_dirty, s.index_dirty) = (true, true);
            });
        }
        log.adopt_point(point, &names, disk)?;
        if log.segments.is_empty() || log.end_offset < checkpoints.log_start_offset {
            log.truncate_fully_and_start_at(checkpoints.log_start_offset.max(0), disk)?;
        }
        log.recover_producers(checkpoints.clean, disk)?;
        // Whoever has removed indexes may have removed those of aborted transactions too, and nothing else would tell.
        if checkpoints.clean && whole.contains(&false) {
            log.rebuild_aborted(disk)?;
        }
        // Kafka's recovery ends with a snapshot, from which it then loads the producers.
        log.producers.note_read_from_snapshot();
        log.epochs.truncate_from_end(log.end_offset);
        log.epochs.truncate_from_start(log.start_offset);
        log.delete_records_before(checkpoints.log_start_offset);
        log.sync.epochs_dirty = log.epochs != had;
        // Segments below that offset may have been removed just now.
        log.sync.names_dirty |= checkpoints.log_start_offset > 0;
        if !log.unsynced() {
            log.sync.start = log.start();
        }
        let report = RecoveryReport { scanned_from: report.scanned_from.min(log.end_offset), ..report };
        Ok((log, report))
    }
}

/// Reads the epoch checkpoint. `None` if it is missing or damaged: the epochs can be rebuilt from the records.
pub(crate) fn read_epochs(dir: &str, disk: &mut DynDisk<'_>) -> Result<Option<EpochCache>, LogError> {
    let file = format!("{dir}/{}", names::EPOCHS);
    let bytes = read_file(&file, disk).map_err(LogError::disk("read the epoch checkpoint"))?;
    match bytes.map(|bytes| EpochCache::decode(&bytes)) {
        None | Some(Err(Refusal::Line(_))) => Ok(None),
        Some(Ok(epochs)) => Ok(Some(epochs)),
        Some(Err(why)) => Err(LogError::Refused { file, why }),
    }
}

/// The base offsets of the valid segments, in order. Once every name is understood, removes the files of all other
/// segments.
fn segments_on_disk(dir: &str, log_start: i64, disk: &mut DynDisk<'_>) -> Result<Vec<i64>, LogError> {
    let list = disk.list(dir).map_err(LogError::disk("list the log folder"))?;
    let entries: Vec<_> = list.iter().map(|name| (name, names::classify(name))).collect();
    if let Some((name, _)) = entries.iter().find(|(_, entry)| *entry == Entry::Misnamed) {
        return Err(LogError::Refused { file: format!("{dir}/{name}"), why: Refusal::Name });
    }
    let mut bases: Vec<i64> =
        entries.iter().filter_map(|(_, entry)| if let Entry::Log(base) = entry { Some(*base) } else { None }).collect();
    bases.sort_unstable();
    for &base in &bases {
        check_format(dir, base, disk)?;
    }
    if complete_swaps(dir, &entries, &bases, disk)? {
        return segments_on_disk(dir, log_start, disk);
    }
    // A power loss may have undone the renaming of older segments but not that of a newer one.
    let deleted = entries.iter().filter_map(|(_, e)| if let Entry::Deleted(base) = e { *base } else { None }).max();
    // It may also have undone the creation of the segment after them. Then only the newest one knows where the log ends.
    if let Some(newest) = deleted.filter(|newest| bases.last() < Some(newest)) {
        let path = names::segment_file(dir, newest, names::LOG);
        disk.rename(&format!("{path}.{}", names::DELETED), &path).map_err(LogError::disk("restore a segment"))?;
        return segments_on_disk(dir, log_start, disk);
    }
    let gone = bases.iter().enumerate().take_while(|&(i, &base)| {
        deleted.is_some_and(|d| base <= d) || bases.get(i + 1).is_some_and(|&next| next <= log_start)
    });
    let gone = gone.count();
    for (name, entry) in &entries {
        let remove = match entry {
            Entry::Log(base) | Entry::Index(base) => !bases[gone..].contains(base),
            Entry::Deleted(_) | Entry::Leftover | Entry::Swap(_) | Entry::Cleaned(_) => true,
            Entry::Misnamed | Entry::Other => false,
        };
        if remove {
            disk.remove(&format!("{dir}/{name}")).map_err(LogError::disk("remove a leftover"))?;
        }
    }
    Ok(bases.split_off(gone))
}

/// Completes the swaps of cleaned segments that were interrupted, unless retention has removed the segment since or a
/// lower segment was not complete (KAFKA-6264). Returns whether there was any.
fn complete_swaps(
    dir: &str,
    entries: &[(&String, Entry)],
    bases: &[i64],
    disk: &mut DynDisk<'_>,
) -> Result<bool, LogError> {
    let deleted = entries.iter().filter_map(|(_, e)| if let Entry::Deleted(base) = e { *base } else { None }).max();
    let unfinished =
        entries.iter().filter_map(|(_, e)| if let Entry::Cleaned(base) = e { Some(*base) } else { None }).min();
    let mut any = false;
    for (_, entry) in entries {
        let Entry::Swap(base) = entry else { continue };
        if deleted.is_none_or(|deleted| *base > deleted) && unfinished.is_none_or(|unfinished| *base < unfinished) {
            clean::complete(dir, *base, bases, disk).map_err(LogError::disk("complete a swap"))?;
            any = true;
        }
    }
    Ok(any)
}

/// Refuses a segment whose first batch has a format that this code does not read. Recovery handles torn bytes.
fn check_format(dir: &str, base: i64, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
    let path = names::segment_file(dir, base, names::LOG);
    let file = disk.open(&path).map_err(LogError::file("open a segment", &path))?;
    let len = disk.len(file).map_err(LogError::disk("read a segment"))?;
    if len > u64::from(u32::MAX) {
        return Err(LogError::Refused { file: path, why: Refusal::Size(len) });
    }
    let magic = foreign_magic(file, base, len, disk).map_err(LogError::disk("read a segment"))?;
    disk.close(file);
    magic.map_or(Ok(()), |magic| Err(LogError::Refused { file: path, why: Refusal::Magic(magic) }))
}

/// The format number of the file, if its first message has another format than 2.
fn foreign_magic(file: FileId, base: i64, len: u64, disk: &mut DynDisk<'_>) -> Result<Option<i8>, DiskError> {
    let head = disk.read(file, 0, 17)?;
    let Some(&[o0, o1, o2, o3, o4, o5, o6, o7, s0, s1, s2, s3, c0, c1, c2, c3, magic]) = head.first_chunk::<17>()
    else {
        return Ok(None);
    };
    let size = u32::from_be_bytes([s0, s1, s2, s3]);
    if magic >= 3 {
        // Every format so far begins with the offset and the size. The remains of a batch in a torn sector may begin
        // with them too.
        let offset = i64::from_be_bytes([o0, o1, o2, o3, o4, o5, o6, o7]);
        let later = offset == base && is_of_later_format(file, base, magic, size, len, disk)?;
        return Ok(later.then_some(magic as i8));
    }
    if magic == 2 || size < 14 || u64::from(size) + 12 > len {
        return Ok(None);
    }
    // Formats 0 and 1 have a checksum of all bytes that follow it. A torn batch may look like such a message, but fails
    // that checksum.
    let message = disk.read(file, 16, size as usize - 4)?;
    Ok((crc_fast::crc32_iso_hdlc(&message) == u32::from_be_bytes([c0, c1, c2, c3])).then_some(magic as i8))
}

/// Whether a file was written in an unknown format, and is not torn or rotten. That is so if its first batch has a
/// checksum in the place of format 2, or is followed by another batch of the same format.
fn is_of_later_format(
    file: FileId,
    base: i64,
    magic: u8,
    size: u32,
    len: u64,
    disk: &mut DynDisk<'_>,
) -> Result<bool, DiskError> {
    let end = u64::from(size) + 12;
    if size < 9 || end > len {
        return Ok(false);
    }
    let next = disk.read(file, end, 17)?;
    if let Some(&[o0, o1, o2, o3, o4, o5, o6, o7, .., next_magic]) = next.first_chunk::<17>()
        && next_magic == magic
        // The base offset of the next batch cannot be further away than a batch can have offsets.
        && (1..=i64::from(i32::MAX)).contains(&i64::from_be_bytes([o0, o1, o2, o3, o4, o5, o6, o7]).wrapping_sub(base))
    {
        return Ok(true);
    }
    let batch = disk.read(file, 0, end as usize)?;
    let Some((&crc, checked)) = batch.get(17..).and_then(|rest| rest.split_first_chunk()) else { return Ok(false) };
    Ok(u32::from_be_bytes(crc) == crc_fast::crc32_iscsi(checked) && !is_format_2_but_for_its_number(&batch))
}

/// Whether only the byte with the format number has rotted, which no checksum covers, and the rest is a valid batch of
/// format 2 with its records. A real later format would differ in more than the number.
fn is_format_2_but_for_its_number(batch: &[u8]) -> bool {
    let mut batch = batch.to_vec();
    batch[16] = 2;
    validate(&batch).is_ok_and(|header| walk(&header, &batch[HEADER_LEN..], |_| ControlFlow::Continue(())).is_ok())
}

/// Opens the files of a segment. Returns whether its indexes existed.
fn open_segment(dir: &str, base_offset: i64, disk: &mut DynDisk<'_>) -> Result<(Segment, bool), LogError> {
    let failed = LogError::disk("open a segment");
    let mut whole = true;
    let mut open = |kind: &str, disk: &mut DynDisk<'_>| match disk.open(&names::segment_file(dir, base_offset, kind)) {
        Err(DiskError::NotFound | DiskError::NotAFile) if kind != names::LOG => {
            whole = false;
            disk.create(&names::segment_file(dir, base_offset, kind))
        }
        opened => opened,
    };
    let files = Files {
        log: open(names::LOG, disk).map_err(&failed)?,
        index: open(names::INDEX, disk).map_err(&failed)?,
        time_index: open(names::TIME_INDEX, disk).map_err(&failed)?,
    };
    let mut segment = Segment::new(base_offset, files);
    segment.size = disk.len(files.log).map_err(&failed)?;
    Ok((segment, whole))
}
