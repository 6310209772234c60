//! When a leader may forget a producer: once the timestamp of its last batch is `producer.id.expiration.ms` old (KIP-854).
//!
//! Observations have no timestamps. A batch is as old as its first append, unless the world has reported its age.

use tribunal_common::{Sequence, TopicIdPartition};
use tribunal_contract::{IndexedMap, Span, Time};

/// A producer has at most five batches in flight, so a replica lacks no more of those that a replaced leader has.
const REMEMBERED: usize = 6;

#[derive(Clone, Debug, Default)]
pub(crate) struct Expiry {
    /// `producer.id.expiration.ms`. `None` while no producer may expire.
    pub(crate) limit: Option<Span>,
    /// The age of the batch that has arrived last, and the time of its arrival if that is known. By producer id and partition number.
    pub(crate) ages: IndexedMap<(i64, i32), (Span, Option<Time>)>,
    /// By partition and producer: the last sequence number and the arrival of each of its newest batches.
    newest: IndexedMap<(TopicIdPartition, i64), Vec<(i32, Arrival)>>,
}

/// The first append of a batch, and its age at that time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrival {
    at: Time,
    age: Span,
}

impl Arrival {
    pub(super) fn new_at(at: Time) -> Arrival {
        Arrival { at, age: Span::ZERO }
    }
}

impl Expiry {
    #[inline]
    pub(crate) fn arrival(&self, at: Time, producer: i64, partition: i32) -> Arrival {
        let (age, arrived) = self.ages.get(&(producer, partition)).copied().unwrap_or_default();
        // A request waits behind the earlier ones of its connection.
        Arrival { at, age: age + arrived.map_or(Span::ZERO, |arrived| at.since(arrived)) }
    }

    /// Notes a batch. Returns whether its producer may have expired in a log in which sequence number `due` should follow. A
    /// replaced leader may have later batches, which did not keep the producer alive there.
    #[inline]
    pub(crate) fn follows_silence(
        &mut self,
        (partition, sequence): (TopicIdPartition, &Sequence),
        due: Option<i32>,
        arrival: Arrival,
    ) -> bool {
        if self.limit.is_none() {
            return false;
        }
        let newest = self.newest.entry((partition, sequence.producer)).or_default();
        let last = newest.iter().find(|(last, _)| Some(last.wrapping_add(1)) == due).map(|(_, last)| *last);
        if newest.iter().all(|(last, _)| *last != sequence.last) {
            newest.push((sequence.last, arrival));
            newest.drain(..newest.len().saturating_sub(REMEMBERED));
        }
        last.is_some_and(|last| self.may_expire(last, arrival))
    }

    /// Whether a producer may have expired between two batches. The age of a retry shows a clock that has jumped meanwhile.
    #[inline]
    pub(crate) fn may_expire(&self, last: Arrival, next: Arrival) -> bool {
        self.limit.is_some_and(|limit| next.at.since(last.at) >= limit - last.age || next.age >= limit)
    }
}
