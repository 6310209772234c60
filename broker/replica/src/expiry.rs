//! The two periodic searches of a broker: for old segments, and for silent producers.
//!
//! A producer's age is that of its last record's timestamp. One that writes old timestamps is forgotten at every search, and
//! a retry across the search is appended twice. So a short retention interval must not shorten the other one.

use tribunal_common::{DynIo, timers};
use tribunal_contract::{Effects, Span, TimerId};

use crate::replicas::Replicas;

const RETENTION: TimerId = TimerId { class: timers::RETENTION, index: 0 };
pub(crate) const PRODUCER_EXPIRY: TimerId = TimerId { class: timers::RETENTION, index: 1 };

impl Replicas {
    /// Deletes old segments.
    pub(crate) fn apply_retention(&mut self, io: &mut DynIo<'_>) {
        self.first_expiry = arm_retention(self.first_expiry, io);
        *self.unnoted_changes += 1;
        if io.cfg.producer_id_expiration_check == Span::ZERO {
            self.forget_silent_producers(io);
        }
        for at in 0..self.partitions.len() as u32 {
            if self.offline {
                return;
            }
            self.retain(at, io);
        }
    }

    pub(crate) fn expire_producers(&mut self, io: &mut DynIo<'_>) {
        let interval = io.cfg.producer_id_expiration_check;
        io.fx.set_timer(PRODUCER_EXPIRY, interval, interval);
        self.forget_silent_producers(io);
    }

    fn forget_silent_producers(&mut self, io: &mut DynIo<'_>) {
        for partition in self.partitions.iter_mut().flatten() {
            partition.log.expire_producers(io.now, io.cfg.producer_id_expiration.as_millis() as i64);
            partition.drop_old_guards();
        }
    }
}

/// Sets the retention timer. The first search for producers, due in `first_expiry`, gets its timer only in the retention
/// interval that it falls in, which most runs never reach. Returns the time left after this interval, or zero once it is set.
pub(crate) fn arm_retention(first_expiry: Span, io: &mut DynIo<'_>) -> Span {
    let interval = io.cfg.retention_interval;
    io.fx.set_timer(RETENTION, interval, interval);
    if first_expiry > interval {
        return first_expiry - interval;
    }
    if first_expiry > Span::ZERO {
        io.fx.set_timer(PRODUCER_EXPIRY, first_expiry, first_expiry);
    }
    Span::ZERO
}
