//! The cleaner: compacts the logs of topics with `cleanup.policy=compact`, one at a time, leader's and follower's alike.
//!
//! Its timer is set only while some log has closed segments that were never compacted, so a broker whose logs are clean
//! pays nothing. Each time it does one bounded step of the cleaning under way, or begins one with the log that has the
//! largest dirty share, as Kafka's `LogCleanerManager`.

use tribunal_common::{DynIo, Obs, SaferPath, planted, timers};
use tribunal_contract::{Effects, Span, TimerId};
use tribunal_log::{CleanBy, Cleaned, LogError};

use crate::partition::{Partition, Phase, Role};
use crate::replicas::{Replicas, start_sync};

const CLEANER: TimerId = TimerId { class: timers::CLEANER, index: 0 };
/// The pause between two steps, in which the broker serves.
const PAUSE: Span = Span::from_millis(1);

impl Replicas {
    /// Sets the cleaner's timer, if it is not set and the log has closed segments that were never compacted.
    pub(crate) fn watch_dirt(&mut self, at: u32, io: &mut DynIo<'_>) {
        let dirty = self.partitions[at as usize].as_ref().is_some_and(|partition| partition.log.has_dirty_segments());
        // A cleaning that waits for a sync must go on after that, and not after a back-off.
        if dirty && !self.cleaner_timer && !self.iter().any(|partition| partition.log.is_cleaning()) {
            self.set_cleaner(io.cfg.cleaner.backoff, io);
        }
    }

    fn set_cleaner(&mut self, after: Span, io: &mut DynIo<'_>) {
        self.cleaner_timer = true;
        io.fx.set_timer(CLEANER, after, after);
    }

    /// Handles `CLEANER`.
    pub(crate) fn clean(&mut self, io: &mut DynIo<'_>) {
        self.cleaner_timer = false;
        *self.unnoted_changes += 1;
        if self.is_stopped() {
            return;
        }
        let under_way = |partition: &Option<Partition>| partition.as_ref().is_some_and(|one| one.log.is_cleaning());
        if let Some(at) = self.partitions.iter().position(under_way) {
            return self.clean_step(at as u32, io);
        }
        match self.dirtiest(io) {
            Some(at) => {
                if let Some(partition) = self.partitions[at as usize].as_mut() {
                    let delete_retention_ms = match self.topics.get(&partition.id.topic) {
                        Some(_) if planted!(io.cfg.bugs, Kafka4529) => 0,
                        Some(settings) => settings.delete_retention_ms,
                        None => io.cfg.cleaner.delete_retention_ms,
                    };
                    let (bound, memory) = (bound(partition, io), io.cfg.cleaner.dedupe_buffer_bytes);
                    let forgets_transactions = planted!(io.cfg.bugs, Kafka8351);
                    let lacks_replica = partition.isr.len() < partition.replicas.len();
                    let keeps_markers = lacks_replica && io.cfg.bugs.takes(SaferPath::MarkerKept);
                    let by = CleanBy {
                        bound,
                        now: io.now,
                        memory,
                        delete_retention_ms,
                        keeps_markers,
                        forgets_transactions,
                    };
                    partition.log.start_cleaning(by);
                }
                self.set_cleaner(PAUSE, io);
            }
            // Segments may be too young, above the high watermark, not flushed or too few.
            None if self.iter().any(|partition| partition.log.has_dirty_segments()) => {
                self.flush_dirty_segments(io);
                self.set_cleaner(io.cfg.cleaner.backoff, io);
            }
            None => {}
        }
    }

    /// Only flushed segments are compacted. One that was closed during a sync would wait for the next roll, which may
    /// never come.
    fn flush_dirty_segments(&mut self, io: &mut DynIo<'_>) {
        for (at, partition) in (0..).zip(&mut self.partitions) {
            if let Some(partition) = partition
                && partition.log.has_dirty_segments()
                && partition.log.segment_base_offsets().last() > Some(partition.log.flushed_offset())
                && let Err(error) = start_sync(partition, at, io)
            {
                return self.fail(&error, io);
            }
        }
    }

    /// The log with the largest dirty share among those that are to be compacted now.
    fn dirtiest(&self, io: &mut DynIo<'_>) -> Option<u32> {
        let dirt = (0..).zip(&self.partitions).filter_map(|(at, partition)| {
            let partition = partition.as_ref()?;
            let dirt = partition.log.dirt(bound(partition, io), io.now)?;
            let least = self.topics.get(&partition.id.topic)?.min_dirty_ratio_ppm;
            (dirt.overdue || dirt.ratio_ppm > least).then_some((dirt.ratio_ppm, at))
        });
        dirt.max_by_key(|&(ratio, at)| (ratio, core::cmp::Reverse(at))).map(|(_, at)| at)
    }

    fn clean_step(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let (log, fx) = (partition.id, &mut *io.fx);
        // A crash within the step may come after the swap, so this is said before it.
        if let Some((from, to)) = partition.log.replaces_next() {
            fx.observe(Obs::LogCleaned { log, from, to });
        }
        let was_swapping = partition.log.is_swapping();
        let mut first = !partition.log.cleaning_has_kept();
        let step = partition.log.clean(u64::from(io.cfg.cleaner.step_bytes), io.disk, |header| {
            fx.observe(Obs::BatchCleaned { log, batch: crate::mark(header), first: core::mem::take(&mut first) });
        });
        partition.log.safer_paths().report(io.fx);
        match step {
            Ok(Cleaned::AwaitsSync) => {
                // The timer is set again once the round is complete.
                if let Err(error) = start_sync(partition, at, io) {
                    return self.fail(&error, io);
                }
                if !self.partitions[at as usize].as_ref().is_some_and(|partition| partition.log.is_syncing()) {
                    return self.set_cleaner(PAUSE, io);
                }
                // The log may be truncated or deleted before that, and other logs still need the cleaner.
                return io.fx.set_timer(CLEANER, io.cfg.cleaner.backoff, io.cfg.cleaner.backoff);
            }
            Ok(Cleaned::More | Cleaned::Done) if was_swapping => self.swapped(at, io),
            Ok(Cleaned::More | Cleaned::Done) => {}
            Err(LogError::Uncleanable { offset }) => {
                let why = "a batch is unreadable or has more keys than `log.cleaner.dedupe.buffer.size` holds, so the log is \
                           not compacted until the broker restarts";
                io.fx.observe(Obs::RecordsUnread { log, from: offset, why: why.into() });
            }
            Err(error) => return self.fail(&error, io),
        }
        self.set_cleaner(PAUSE, io);
    }

    /// A swap has ended. Retention and a follower that must discard its records may have waited for that.
    fn swapped(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_ref() else { return };
        let rests = matches!(&partition.role, Role::Follower(following) if following.phase == Phase::Backoff);
        let leader = partition.leader;
        if partition.retention_waits {
            self.retain(at, io);
        }
        if rests && !self.is_stopped() {
            self.fetcher_backoff_over(leader, io);
        }
    }

    /// A sync round of a log is complete: a cleaning that waited for it goes on.
    pub(crate) fn clean_on(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        if !partition.log.is_cleaning() || self.cleaner_timer || self.is_stopped() {
            return;
        }
        self.set_cleaner(PAUSE, io);
    }
}

/// Nothing is compacted from the last stable offset on: an uncommitted record may be truncated, and what it replaces
/// would be missing then (KAFKA-13194).
fn bound(partition: &Partition, io: &DynIo<'_>) -> i64 {
    if planted!(io.cfg.bugs, Kafka13194) { i64::MAX } else { partition.log.cleanable_below(partition.high_watermark) }
}
