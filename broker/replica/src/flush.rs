//! `flush.messages` and `flush.ms`.
//!
//! Kafka syncs within the append that reaches `flush.messages`, and holds the log's lock meanwhile. So nothing above the flushed
//! offset counts until that sync is complete. A sync for `flush.ms` runs in the background.
//!
//! A stalled or slow disk blocks Kafka's appends too, while its heartbeats go on. This broker cannot block in one part only, so
//! the appends of that time wait for a sync instead.

use tribunal_common::{DynIo, FlushIntervals, FlushPolicy, Fx, Io, erase, timers};
use tribunal_contract::{Disk, Effects, TimerId};
use tribunal_protocol::Uuid;

use crate::partition::Partition;
use crate::replicas::{Replicas, start_sync};

pub(crate) const FLUSH_SCHEDULER: TimerId = TimerId { class: timers::RETENTION, index: 2 };

impl Partition {
    /// Whether unsynced records must be synced before they count.
    pub(crate) fn must_flush(&self) -> bool {
        let is_held = |from: i64| from.max(self.log.flushed_offset()) < self.log.end_offset();
        self.has_reached_flush_messages() || self.held_from.is_some_and(is_held)
    }

    /// Whether `flush.messages` asks for a sync.
    pub(crate) fn has_reached_flush_messages(&self) -> bool {
        self.flush == FlushPolicy::EveryWrite
            || self
                .flush_intervals
                .messages
                .is_some_and(|most| self.log.end_offset() - self.log.flushed_offset() >= most)
    }
}

impl Replicas {
    /// Sets a topic's `flush.messages` and `flush.ms`.
    pub fn set_flush_intervals<D: Disk, F: Fx>(
        &mut self,
        topic: Uuid,
        intervals: FlushIntervals,
        io: &mut Io<'_, D, F>,
    ) {
        erase!(io);
        if self.flush_intervals.get(&topic).copied().unwrap_or_default() == intervals || self.is_stopped() {
            return;
        }
        self.flush_intervals.insert(topic, intervals);
        *self.unnoted_changes += 1;
        for at in 0..self.partitions.len() as u32 {
            let Some(partition) = self.partitions[at as usize].as_mut().filter(|one| one.id.topic == topic) else {
                continue;
            };
            partition.flush_intervals = intervals;
            if partition.must_flush()
                && let Err(error) = start_sync(partition, at, io)
            {
                return self.fail(&error, io);
            }
            // A produce may wait for a sync that it no longer needs.
            if partition.leading().is_some() {
                self.after_isr_change(at, io);
            }
        }
    }

    /// Lets every further append wait for the disk.
    pub fn hold_writes(&mut self) {
        self.holds_writes = true;
        *self.unnoted_changes += 1;
        for partition in self.partitions.iter_mut().flatten() {
            partition.held_from.get_or_insert(partition.log.end_offset());
        }
    }

    /// Ends [`Replicas::hold_writes`]. A follower that waits for a sync goes on when that is complete.
    pub fn release_writes(&mut self, io: &mut DynIo<'_>) {
        self.holds_writes = false;
        *self.unnoted_changes += 1;
        for at in 0..self.partitions.len() as u32 {
            let Some(partition) = self.partitions[at as usize].as_mut() else { continue };
            let was_held = partition.held_from.take().is_some();
            if was_held && partition.leading().is_some() && !self.is_stopped() {
                self.after_isr_change(at, io);
            }
        }
    }

    /// Syncs the logs that were not synced for their `flush.ms`.
    pub(crate) fn flush_old_logs(&mut self, io: &mut DynIo<'_>) {
        let Some(interval) = io.cfg.flush_scheduler_interval().filter(|_| !self.is_stopped()) else { return };
        arm_flush_scheduler(io);
        for at in 0..self.partitions.len() as u32 {
            let Some(partition) = self.partitions[at as usize].as_mut() else { continue };
            let Some(longest) = partition.flush_intervals.time else { continue };
            partition.since_sync = longest.min(partition.since_sync + interval);
            if partition.since_sync == longest
                && let Err(error) = start_sync(partition, at, io)
            {
                return self.fail(&error, io);
            }
        }
    }
}

pub(crate) fn arm_flush_scheduler(io: &mut DynIo<'_>) {
    if let Some(interval) = io.cfg.flush_scheduler_interval() {
        io.fx.set_timer(FLUSH_SCHEDULER, interval, interval);
    }
}
