//! How many records were written to each topic over time, and how many each reader has got through.

use std::ops::Range;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, NodeId, SortedSet, Span, Time};
use tribunal_protocol::Uuid;

/// The least distance between the points of a new curve.
const FINEST: Span = Span::from_millis(100);
/// A curve with more points loses every second one, so that a long run needs no more memory than a short one.
const MOST_POINTS: usize = 1_024;

/// A running total over time. It rises evenly between its points.
pub(crate) struct Curve {
    points: Vec<(Time, u64)>,
    resolution: Span,
}

impl Default for Curve {
    fn default() -> Curve {
        Curve { points: Vec::new(), resolution: FINEST }
    }
}

impl Curve {
    /// Adds an amount that has accrued during a time, which follows all earlier ones.
    fn add(&mut self, time: Range<Time>, amount: u64) {
        let total = self.points.last().map_or(0, |(_, total)| *total);
        self.mark(time.start, total);
        self.mark(time.end, total + amount);
    }

    /// Adds a point. It replaces the last one if the one before that is near.
    fn mark(&mut self, at: Time, total: u64) {
        if let [.., (before_last, _), last] = &mut self.points[..]
            && at < *before_last + self.resolution
        {
            *last = (at, total);
            return;
        }
        if self.points.len() >= MOST_POINTS {
            self.points = self.points.iter().copied().step_by(2).collect();
            self.resolution = self.resolution.times(2);
        }
        self.points.push((at, total));
    }

    /// The total at a time.
    fn at(&self, at: Time) -> f64 {
        let next = self.points.partition_point(|(time, _)| *time <= at);
        let Some(&(since, total)) = self.points[..next].last() else { return 0.0 };
        let Some(&(until, next_total)) = self.points.get(next) else { return total as f64 };
        let share = at.since(since).as_secs_f64() / until.since(since).as_secs_f64();
        total as f64 + share * (next_total - total) as f64
    }

    /// The amount that has accrued during a time.
    pub(crate) fn during(&self, time: &Range<Time>) -> f64 {
        self.at(time.end) - self.at(time.start.min(time.end))
    }

    /// When the first amount began to accrue.
    pub(crate) fn beginning(&self) -> Option<Time> {
        self.points.first().map(|(at, _)| *at)
    }
}

/// The progress of a consumer, or of a group's member.
#[derive(Default)]
pub(crate) struct ReaderPace {
    /// The records that it has got through. Those of a member's poll are spread over the time of their processing.
    pub(crate) records: Curve,
    /// The nanoseconds between its polls and the end of their processing.
    pub(crate) busy: Curve,
    /// The partitions of a consumer. Empty for a member.
    pub(crate) partitions: SortedSet<TopicIdPartition>,
}

#[derive(Default)]
pub(crate) struct Pace {
    /// The acknowledged records of each topic.
    pub(crate) written: IndexedMap<Uuid, Curve>,
    pub(crate) readers: IndexedMap<NodeId, ReaderPace>,
}

impl Pace {
    pub(super) fn acknowledged(&mut self, at: Time, id: TopicIdPartition) {
        self.written.entry(id.topic).or_default().add(at..at, 1);
    }

    /// A consumer without a group begins to read a partition.
    pub(super) fn assigned(&mut self, node: NodeId, id: TopicIdPartition) {
        self.readers.entry(node).or_default().partitions.insert(id);
    }

    /// A consumer without a group has polled one record.
    pub(super) fn polled(&mut self, at: Time, node: NodeId) {
        self.readers.entry(node).or_default().records.add(at..at, 1);
    }

    /// A member has worked on the records of one poll for this time.
    pub(super) fn processed(&mut self, work: Range<Time>, node: NodeId, records: u64) {
        let reader = self.readers.entry(node).or_default();
        reader.busy.add(work.clone(), work.end.since(work.start).0);
        reader.records.add(work, records);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(number: u64) -> Time {
        Time(0) + Span::from_secs(number)
    }

    #[test]
    fn an_amount_is_spread_over_its_time_and_no_further() {
        let mut curve = Curve::default();
        curve.add(second(10)..second(20), 100);
        curve.add(second(50)..second(50), 7);
        let during = |from, to| curve.during(&(second(from)..second(to))).round() as u64;
        assert_eq!([during(0, 10), during(12, 15), during(20, 49), during(0, 60)], [0, 30, 0, 107]);
    }

    #[test]
    fn a_long_curve_keeps_its_size_and_its_rate() {
        let mut curve = Curve::default();
        (0..100_000).for_each(|at| curve.add(second(at)..second(at), 3));
        assert!(curve.points.len() <= MOST_POINTS);
        assert!((curve.during(&(second(20_000)..second(30_000))) - 30_000.0).abs() < 10.0);
    }
}
