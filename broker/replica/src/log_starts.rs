//! `log-start-offset-checkpoint`: the start offsets of logs that begin within their first segment (KIP-107).
//!
//! DeleteRecords raises a log start offset without changing files, on the leader and then on its followers. The offset
//! is durable once this file has it and a sync round of the log confirms it (`tribunal_log::LogStart`). Both begin at
//! once. Nobody waits for an offset that retention has raised, so a timer writes it, as Kafka writes all of them.
//! So does a broker that predicts Kafka.

use tribunal_common::{DynIo, Obs, SaferPath, TopicIdPartition, timers};
use tribunal_contract::{Effects, TimerId};
use tribunal_log::{EpochEntry, LOG_START_CHECKPOINT, Log, LogError, OffsetCheckpoint};

use crate::checkpoints::LOG_STARTS;
use crate::partition::Partition;
use crate::replicas::{Replicas, start_sync};

impl Partition {
    /// The log start offset that DeleteRecords waits for: the one that survives a power loss, unless it is written later.
    #[inline]
    pub(crate) fn reported_start(&self) -> i64 {
        if self.writes_start_later {
            return self.log.start_offset();
        }
        let synced = self.log.synced_start();
        synced.offset.min(self.written_start).max(synced.segment)
    }
}

impl Replicas {
    /// Begins to make the log start offset of a partition durable, unless it is.
    pub(crate) fn keep_log_start(&mut self, at: u32, io: &mut DynIo<'_>) {
        let is_stopped = self.is_stopped();
        let Some(partition) = self.partitions[at as usize].as_mut().filter(|_| !is_stopped) else { return };
        if partition.writes_start_later {
            self.write_log_starts_later(io);
            return self.log_start_kept(at, io);
        }
        let (start, synced) = (partition.log.start_offset(), partition.log.synced_start());
        if synced.offset < start
            && let Err(error) = start_sync(partition, at, io)
        {
            return self.fail(&error, io);
        }
        if partition.written_start.max(synced.segment) < start {
            self.write_log_starts(io);
        }
    }

    /// Notes that a log start offset has risen while the segments below it stay.
    pub(crate) fn write_log_starts_later(&mut self, io: &mut DynIo<'_>) {
        if !self.checkpoints.starts_due {
            self.checkpoints.starts_due = true;
            let id = TimerId { class: timers::LOG_STARTS, index: 0 };
            io.fx.set_timer(id, io.cfg.log_start_interval, io.cfg.log_start_interval);
        }
    }

    /// The start offsets of the logs that a power loss may leave with records below them.
    pub(crate) fn log_starts(&self) -> OffsetCheckpoint {
        // Logs that are not open yet keep their entries.
        let mut starts = match self.has_opened_all() {
            true => OffsetCheckpoint::default(),
            false => self.checkpoints.starts.clone(),
        };
        for partition in self.iter() {
            let start = partition.log.start_offset();
            if partition.log.synced_start().segment < start {
                starts.set(&partition.topic, partition.id.partition, start);
            }
        }
        starts
    }

    /// Handles `LOG_STARTS`.
    pub(crate) fn log_starts_due(&mut self, io: &mut DynIo<'_>) {
        self.checkpoints.starts_due = false;
        if let Err(error) = self.confirm_late_starts(io) {
            return self.fail(&error, io);
        }
        self.write_log_starts(io);
    }

    /// Begins the sync rounds that confirm the log start offsets which are written later.
    fn confirm_late_starts(&mut self, io: &mut DynIo<'_>) -> Result<(), LogError> {
        if self.is_stopped() {
            return Ok(());
        }
        for (at, partition) in (0..).zip(&mut self.partitions) {
            let Some(partition) = partition.as_mut().filter(|partition| partition.writes_start_later) else { continue };
            if partition.log.synced_start().offset < partition.log.start_offset() {
                start_sync(partition, at, io)?;
            }
        }
        Ok(())
    }

    /// Writes the log start offsets if they have changed: now, or after the replacement that is under way.
    fn write_log_starts(&mut self, io: &mut DynIo<'_>) {
        self.checkpoints.starts_again = self.checkpoints.replacing.contains_key(&LOG_STARTS);
        if self.checkpoints.starts_again || self.is_stopped() {
            return;
        }
        let starts = self.log_starts();
        if starts == self.checkpoints.starts {
            return self.log_starts_written(io);
        }
        *self.unnoted_changes += 1;
        // Until the new file is durable, a power loss may leave either of them.
        for partition in self.partitions.iter_mut().flatten() {
            let next = starts.get(&partition.topic, partition.id.partition).unwrap_or(0);
            partition.written_start = partition.written_start.min(next);
        }
        self.checkpoints.replace(LOG_STARTS, LOG_START_CHECKPOINT, starts.encode(), io);
        self.checkpoints.starts = starts;
        self.check_checkpoints(io);
    }

    /// Notes that the file is durable as it was last written.
    pub(crate) fn log_starts_written(&mut self, io: &mut DynIo<'_>) {
        for at in 0..self.partitions.len() as u32 {
            let Some(partition) = self.partitions[at as usize].as_mut() else { continue };
            let written = self.checkpoints.starts.get(&partition.topic, partition.id.partition).unwrap_or(0);
            if std::mem::replace(&mut partition.written_start, written) != written {
                self.log_start_kept(at, io);
            }
        }
        if self.checkpoints.starts_again {
            self.write_log_starts(io);
        }
    }

    /// Notes that a durable log start offset may have risen: a follower tells its leader, and a leader may answer.
    pub(crate) fn log_start_kept(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_ref() else { return };
        if let Some(fetcher) = self.fetchers.get_mut(&partition.leader) {
            fetcher.session.note(at);
        }
        self.recheck_deletions(io);
    }
}

/// Raises the start offset of a recovered log to the entry of the checkpoint, as far as `first` confirms it. `first` is
/// the first entry of its epoch checkpoint before the recovery.
pub(crate) fn restore_start(
    id: TopicIdPartition,
    log: &mut Log,
    start: i64,
    first: Option<EpochEntry>,
    io: &mut DynIo<'_>,
) -> Result<(), LogError> {
    let end = log.end_offset();
    if log.restore_start(start, first, io.disk)? {
        if io.cfg.bugs.takes(SaferPath::CrashAfterDeletion) {
            SaferPath::CrashAfterDeletion.report(io.fx);
        }
        let start = log.start_offset();
        io.fx.observe(Obs::LogStart { log: id, start, emptied: start > end });
    }
    Ok(())
}
