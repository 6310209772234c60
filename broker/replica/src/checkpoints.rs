//! The small files beside the logs: high-watermark checkpoint, recovery points, log start offsets, clean-shutdown
//! marker.

mod closing;
mod forgotten;

use bytes::Bytes;
use tribunal_common::{DynIo, Obs, TopicIdPartition, planted, syncs, timers};
use tribunal_contract::{Disk, DiskError, Effects, SortedMap, SyncOp, TimerId};
use tribunal_log::{
    CLEAN_SHUTDOWN_FILE, CLEANER_CHECKPOINT, CleanShutdown, LOG_START_CHECKPOINT, Log, LogConfig, LogError,
    OffsetCheckpoint, PARTITION_METADATA, RECOVERY_POINT_CHECKPOINT, REPLICATION_CHECKPOINT, RecoveryReport, Refusal,
    Replace, partition_folder,
};
use tribunal_protocol::Str;

use self::closing::Closing;
use crate::folders::{Found, claim, look_into};
use crate::log_starts::restore_start;
use crate::partition::Partition;
use crate::replicas::{Replicas, start_sync};
use crate::safer::read_checkpoint;

/// Sync index of the high-watermark checkpoint.
const HIGH_WATERMARKS: u32 = 0;
/// Sync index of the recovery-point checkpoint.
const RECOVERY_POINTS: u32 = 1;
/// Sync index of the clean-shutdown marker.
const MARKER: u32 = 2;
/// Sync index of the log-start checkpoint.
pub(crate) const LOG_STARTS: u32 = 3;
/// Sync index of the cleaner checkpoint.
const CLEANED: u32 = 4;

/// The contents of the small files, and the state of their replacement and of an orderly shutdown.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Checkpoints {
    /// The high watermarks as last written.
    high_watermarks: OffsetCheckpoint,
    /// The end offsets of logs that were closed in an orderly shutdown. Empty after an unclean one.
    ends: OffsetCheckpoint,
    /// The start offsets of logs that begin within their first segment, as last written.
    pub(crate) starts: OffsetCheckpoint,
    /// The offsets up to which logs are compacted, as the file says.
    cleaned: OffsetCheckpoint,
    /// Whether the timer that writes the log start offsets is set.
    pub(crate) starts_due: bool,
    /// Whether they are to be written again after the replacement that is under way.
    pub(crate) starts_again: bool,
    /// The clean-shutdown marker that the last incarnation left, with its broker epoch. `None` after an unclean
    /// shutdown.
    marker: Option<CleanShutdown>,
    /// Whether every log has been opened, and recovered if there was no marker.
    all_opened: bool,
    /// The files that are being replaced, by sync index.
    pub(crate) replacing: SortedMap<u32, Replace>,
    /// The files that may still name partitions which this broker no longer has, by sync index, and whether a
    /// replacement without them has begun.
    forgetting: SortedMap<u32, bool>,
    /// The error of the first replacement or removal that failed, if any.
    failed: Option<DiskError>,
    /// The stage of the orderly shutdown. `None` while the broker serves.
    closing: Option<Closing>,
}

/// A partition's log that was opened or created.
pub(crate) struct Opened {
    pub(crate) log: Log,
    pub(crate) high_watermark: i64,
    /// Whether it was created.
    pub(crate) new: bool,
}

impl Checkpoints {
    /// Reads what the last incarnation left. A checkpoint that cannot be read counts as absent: the high watermarks
    /// then begin at the log start, and the leaders restore them. A marker is removed. Its removal must be durable
    /// before any log is written to, see [`Replicas::may_open_logs`].
    pub(crate) fn open(io: &mut DynIo<'_>) -> Checkpoints {
        let marker = CleanShutdown::read(CLEAN_SHUTDOWN_FILE, io.disk).ok().flatten();
        let mut failed = None;
        if marker.is_some() {
            // A crash from now on is an unclean shutdown.
            failed = io.disk.remove(CLEAN_SHUTDOWN_FILE).err();
        }
        let high_watermarks = read_checkpoint(REPLICATION_CHECKPOINT, io);
        let ends = match marker {
            Some(_) => read_checkpoint(RECOVERY_POINT_CHECKPOINT, io),
            None => OffsetCheckpoint::default(),
        };
        let starts = read_checkpoint(LOG_START_CHECKPOINT, io);
        arm(io);
        Checkpoints {
            high_watermarks,
            ends,
            starts,
            cleaned: read_checkpoint(CLEANER_CHECKPOINT, io),
            starts_due: false,
            starts_again: false,
            marker,
            all_opened: false,
            replacing: SortedMap::new(),
            forgetting: SortedMap::new(),
            failed,
            closing: None,
        }
    }

    pub(crate) fn failure(&self) -> Option<DiskError> {
        self.failed
    }

    pub(crate) fn previous_broker_epoch(&self) -> i64 {
        self.marker.map_or(-1, |marker| marker.broker_epoch)
    }

    /// The durable entry of a partition in the log-start checkpoint. 0 if it has none, or if the file is being replaced.
    pub(crate) fn written_start(&self, topic: &str, partition: i32) -> i64 {
        self.starts.get(topic, partition).filter(|_| !self.replacing.contains_key(&LOG_STARTS)).unwrap_or(0)
    }

    /// Opens the partition's log, or creates it.
    pub(crate) fn open_log(
        &mut self,
        id: TopicIdPartition,
        topic: &Str,
        config: LogConfig,
        io: &mut DynIo<'_>,
    ) -> Result<Opened, LogError> {
        let dir = partition_folder(topic, id.partition);
        let mut high_watermark = self.high_watermarks.get(topic, id.partition).unwrap_or(0);
        let cleaned = self.cleaned.get(topic, id.partition).unwrap_or(0);
        let config = LogConfig { gaps: config.gaps || cleaned > 0, ..config };
        let (mut log, new) = match look_into(&dir, id.topic, io.disk)? {
            Found::Log => {
                let clean = self.marker.is_some();
                let start = self.starts.get(topic, id.partition);
                let log_start_offset = start.filter(|_| clean).unwrap_or(0);
                let to_confirm = start.filter(|_| !clean);
                let first_epoch = match to_confirm {
                    Some(_) => Log::first_epoch_on_disk(&dir, io.disk)?,
                    None => None,
                };
                let checkpoints = tribunal_log::Checkpoints { clean, log_start_offset, cleaned };
                let mut scanned = Vec::new();
                let (mut log, report) = Log::open(&dir, config, checkpoints, io.disk, |header| scanned.push(*header))?;
                log.safer_paths().report(io.fx);
                // A damaged log is read from its first batch, even if the checkpoint of a clean stop has a later log start.
                let start = log.start_offset().min(report.scanned_from);
                io.fx.observe(Obs::LogOpened { log: id, start, kept: report.scanned_from });
                if report.from_point {
                    io.fx.observe(Obs::RecoveredFromPoint { log: id, offset: report.scanned_from });
                }
                for header in scanned {
                    io.fx.observe(crate::appended(id, &header));
                }
                if start < log.start_offset() {
                    io.fx.observe(Obs::LogStart { log: id, start: log.start_offset(), emptied: false });
                }
                report_loss(id, &dir, &report, high_watermark, log.end_offset(), io);
                // After a clean shutdown the controller was told that the log is complete. If it is not, the start
                // fails. The next start finds no marker, so the controller then learns of an unclean shutdown.
                let end = self.ends.get(topic, id.partition).unwrap_or(log.end_offset());
                if log.end_offset() != end {
                    let why = if log.end_offset() < end { Refusal::Shrunk } else { Refusal::Grown };
                    return Err(LogError::Refused { file: dir, why });
                }
                if let Some(start) = to_confirm {
                    restore_start(id, &mut log, start, first_epoch, io)?;
                }
                if !clean {
                    let file =
                        io.disk.open(&format!("{dir}/{PARTITION_METADATA}")).map_err(failed("claim the folder"))?;
                    log.sync_too(file, io.disk);
                }
                (log, false)
            }
            Found::Nothing => {
                high_watermark = 0;
                io.fx.observe(Obs::LogOpened { log: id, start: 0, kept: 0 });
                // The owner is recorded first, so that no other topic takes over what a crash leaves of this log.
                let file = claim(&dir, id.topic, io.disk).map_err(failed("claim the folder"))?;
                let mut log = Log::create(&dir, config, 0, io.disk)?;
                log.sync_too(file, io.disk);
                (log, true)
            }
        };
        let high_watermark = high_watermark.clamp(log.start_offset(), log.end_offset());
        if !new && self.marker.is_none() {
            log.distrust(high_watermark);
        }
        Ok(Opened { log, high_watermark, new })
    }

    /// The marker to leave behind, if any. An incarnation that ended before it opened the logs knows nothing of them:
    /// they are clean if the previous incarnation left a marker, and otherwise they still need recovery.
    fn next_marker(&self, broker_epoch: i64) -> Option<CleanShutdown> {
        match self.marker {
            _ if self.all_opened => Some(CleanShutdown { broker_epoch }),
            // Nothing was written since that marker, so its broker epoch is still the one that counts.
            Some(marker) if broker_epoch < 0 => Some(marker),
            Some(_) => Some(CleanShutdown { broker_epoch }),
            None => None,
        }
    }

    /// Notes how far a log is compacted. Returns whether that has changed.
    fn note_cleaned(&mut self, partition: &Partition) -> bool {
        if !partition.log.config().compact {
            return false;
        }
        let (number, offset) = (partition.id.partition, partition.log.cleaned_offset());
        let known = self.cleaned.get(&partition.topic, number);
        let changed = known.unwrap_or(0) != offset;
        if changed {
            self.cleaned.set(&partition.topic, number, offset);
        }
        changed
    }

    pub(crate) fn replace(&mut self, index: u32, path: &str, contents: Bytes, io: &mut DynIo<'_>) {
        let op = SyncOp { class: syncs::CHECKPOINT, index };
        match Replace::start(path, contents, op, io.disk) {
            Ok(replace) => {
                self.replacing.insert(index, replace);
            }
            Err(error) => self.failed = Some(error),
        }
    }

    /// Handles a completed sync of class `CHECKPOINT`. Returns whether the file is now in place.
    fn synced(&mut self, op: SyncOp, result: Result<(), DiskError>, io: &mut DynIo<'_>) -> bool {
        let Some(replace) = self.replacing.get_mut(&op.index) else { return false };
        match replace.synced(result, io.disk) {
            Ok(false) => false,
            Ok(true) => {
                self.replacing.remove(&op.index);
                self.forgotten(op.index);
                true
            }
            Err(error) => {
                self.replacing.remove(&op.index);
                self.failed = Some(error);
                false
            }
        }
    }
}

impl Replicas {
    /// Notes that the log of every partition in the metadata has been opened.
    pub fn all_opened(&mut self) {
        self.checkpoints.all_opened = true;
    }

    /// Whether the log of every partition in the metadata has been opened.
    pub fn has_opened_all(&self) -> bool {
        self.checkpoints.all_opened
    }

    /// The broker epoch of the last incarnation if it shut down cleanly, otherwise -1, which tells the controller of an
    /// unclean shutdown (KIP-966).
    pub fn previous_broker_epoch(&self) -> i64 {
        self.checkpoints.previous_broker_epoch()
    }

    /// Handles `CHECKPOINT`: writes the high watermarks and the recovery points if they have changed.
    pub(crate) fn write_checkpoints(&mut self, io: &mut DynIo<'_>) {
        arm(io);
        if self.offline || self.checkpoints.replacing.contains_key(&HIGH_WATERMARKS) {
            return;
        }
        let (mut changed, mut cleaned) = (false, false);
        for at in 0..self.partitions.len() as u32 {
            let Some(partition) = self.partitions[at as usize].as_mut() else { continue };
            let checkpoint = &mut self.checkpoints.high_watermarks;
            // A high watermark above a truncation that a power loss may undo is not written: after such a loss, other
            // records would count as committed. It is written the next time, once the truncation is durable.
            let cut = partition.log.unsynced_cut();
            let durable = partition.high_watermark.min(cut.unwrap_or(i64::MAX));
            if checkpoint.get(&partition.topic, partition.id.partition) != Some(durable) {
                checkpoint.set(&partition.topic, partition.id.partition, durable);
                changed = true;
            }
            cleaned |= self.checkpoints.note_cleaned(partition);
            if let Err(error) = partition.log.move_recovery_point(durable, io.disk) {
                return self.fail(&error, io);
            }
            if cut.is_some()
                && let Err(error) = start_sync(partition, at, io)
            {
                return self.fail(&error, io);
            }
        }
        if changed {
            let contents = self.checkpoints.high_watermarks.encode();
            self.checkpoints.replace(HIGH_WATERMARKS, REPLICATION_CHECKPOINT, contents, io);
            self.check_checkpoints(io);
        }
        if cleaned {
            self.write_cleaned(io);
        }
    }

    /// Writes the cleaner checkpoint, unless that is under way: the file then is a while behind, which is harmless.
    fn write_cleaned(&mut self, io: &mut DynIo<'_>) {
        if !self.checkpoints.replacing.contains_key(&CLEANED) {
            let contents = self.checkpoints.cleaned.encode();
            self.checkpoints.replace(CLEANED, CLEANER_CHECKPOINT, contents, io);
            self.check_checkpoints(io);
        }
    }

    pub(crate) fn on_checkpoint_synced(&mut self, op: SyncOp, result: Result<(), DiskError>, io: &mut DynIo<'_>) {
        if self.checkpoints.synced(op, result, io) && op.index == LOG_STARTS {
            self.log_starts_written(io);
        }
        self.check_checkpoints(io);
        self.write_forgotten(io);
        self.close_on(io);
    }

    pub(crate) fn check_checkpoints(&mut self, io: &mut DynIo<'_>) {
        if let Some(error) = self.checkpoints.failure() {
            self.fail(&format_args!("replace a checkpoint: {error}"), io);
        }
    }

    /// Deletes the old segments of one log. Amid a swap that has to wait, and the cleaner does it afterwards: a busy cleaner
    /// could be amid a swap at every check.
    pub(crate) fn retain(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        partition.retention_waits = partition.log.is_swapping();
        let before = partition.log.start_offset();
        let now = if planted!(io.cfg.bugs, EarlyRetention) { io.now + io.cfg.retention_interval } else { io.now };
        let retained = partition.log.retain(now, partition.high_watermark, io.disk);
        let start = partition.log.start_offset();
        if start != before {
            io.fx.observe(Obs::LogStart { log: partition.id, start, emptied: false });
        }
        match retained {
            Err(error) => self.fail(&error, io),
            Ok(0) => {}
            Ok(_) => {
                if let Err(error) = start_sync(partition, at, io) {
                    self.fail(&error, io);
                } else if partition.log.start().segment < start {
                    self.write_log_starts_later(io);
                }
                self.tell_sessions(at, io);
            }
        }
    }
}

/// Reports the losses of the log in `dir`: the part that the recovery has removed, and the missing records below the
/// high watermark of the checkpoint.
fn report_loss(
    log: TopicIdPartition,
    dir: &str,
    report: &RecoveryReport,
    high_watermark: i64,
    end: i64,
    io: &mut DynIo<'_>,
) {
    let (bytes, until, why) = match &report.loss {
        Some(loss) => (loss.bytes, loss.until, loss.describe(dir)),
        None => (0, end, format!("{dir}: the log ends at {end}, and its high watermark was {high_watermark}")),
    };
    let records = until.max(high_watermark) - end;
    if report.loss.is_some() || records > 0 {
        io.fx.observe(Obs::RecordsLost { log, from: end, records, bytes, why: Str::from(why) });
    }
}

fn failed(doing: &'static str) -> impl Fn(DiskError) -> LogError {
    move |error| LogError::Disk { doing, error }
}

fn arm(io: &mut DynIo<'_>) {
    let id = TimerId { class: timers::CHECKPOINT, index: 0 };
    io.fx.set_timer(id, io.cfg.checkpoint_interval, io.cfg.checkpoint_interval);
}
