//! The seeks of a consumer with `seek_every`.

use std::collections::VecDeque;

use tribunal_common::{DynFx, TopicIdPartition, timers};
use tribunal_contract::{Effects, Span, TimerId};

/// A seek goes to one of this many newest records, whose offsets are known to hold one.
const REMEMBERED: usize = 16;

/// Decides when a consumer seeks, and where to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Seeks {
    every: Span,
    left: u64,
    polled: VecDeque<(TopicIdPartition, i64)>,
}

impl Seeks {
    /// Fires when a seek is due.
    pub const TIMER: TimerId = TimerId { class: timers::WORKLOAD, index: 3 };

    /// At most so many seeks at this interval.
    pub fn new((every, left): (Span, u64)) -> Seeks {
        Seeks { every, left, polled: VecDeque::new() }
    }

    /// Sets the timer for a consumer that begins to read after this time.
    pub fn schedule(&self, after: Span, fx: &mut DynFx<'_>) {
        if self.left > 0 {
            fx.set_timer(Seeks::TIMER, after + self.every, after + self.every);
        }
    }

    /// Notes a polled record.
    pub fn note(&mut self, partition: TopicIdPartition, offset: i64) {
        // An offset of a deleted topic means nothing in its successor.
        self.polled.retain(|(known, _)| known.topic == partition.topic);
        self.polled.truncate(REMEMBERED - 1);
        self.polled.push_front((partition, offset));
    }

    /// The target of the seek that is due. `None` if nothing was polled since the last one.
    pub fn take(&mut self, fx: &mut DynFx<'_>) -> Option<(TopicIdPartition, i64)> {
        self.left -= 1;
        self.schedule(Span::ZERO, fx);
        let polled = std::mem::take(&mut self.polled);
        polled.get(fx.choose(polled.len().max(1) as u32) as usize).copied()
    }
}
