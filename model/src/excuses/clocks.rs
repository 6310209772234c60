//! How far faults have moved clocks, which is the size of the excuse `moved-clock`.

use tribunal_contract::{NodeId, SortedMap, Span, Time};
use tribunal_protocol::Str;

/// The timestamps that a node's clock sets or is compared with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClockUse {
    /// All of them, as on a broker.
    Broker,
    /// Those of the records of one topic.
    Topic(Str),
    /// Those of any records, because the run does not know where this client writes.
    AnyTopic,
    /// None, as in a consumer.
    Nothing,
}

/// The clocks that faults have moved.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clocks(SortedMap<NodeId, Clock>);

#[derive(Clone, Debug)]
struct Clock {
    used_for: ClockUse,
    /// In order of time.
    changes: Vec<Change>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Change {
    at: Time,
    /// How far faults have put the clock ahead after this change, in nanoseconds.
    ahead: i128,
    drift_ppm: i32,
}

impl Change {
    fn ahead_at(self, at: Time) -> i128 {
        self.ahead + i128::from(at.since(self.at).0) * i128::from(self.drift_ppm) / 1_000_000
    }
}

impl Clock {
    /// How far it was ahead at the ends of an interval, and on both sides of each change in it.
    fn extremes(&self, since: Time, until: Time) -> impl Iterator<Item = i128> {
        let ends = self.changes.iter().skip(1).map(|next| next.at).chain([until]);
        let within = self.changes.iter().zip(ends).filter(move |(one, end)| one.at <= until && since <= *end);
        within.flat_map(move |(one, end)| [one.ahead_at(since), one.ahead_at(end.min(until))])
    }
}

impl Clocks {
    /// A clock jumps by so many nanoseconds. Without `drift_ppm` it keeps its speed.
    pub(crate) fn change(&mut self, at: Time, node: NodeId, used_for: ClockUse, jump: i64, drift_ppm: Option<i32>) {
        let clock = self.0.entry(node).or_insert(Clock { used_for, changes: vec![Change::default()] });
        let last = clock.changes.last().copied().unwrap_or_default();
        let ahead = last.ahead_at(at) + i128::from(jump);
        clock.changes.push(Change { at, ahead, drift_ppm: drift_ppm.unwrap_or(last.drift_ppm) });
    }

    /// The greatest error of a duration that one node has measured within an interval.
    pub(crate) fn timer_error(&self, node: NodeId, since: Time, until: Time) -> Span {
        spread(self.0.get(&node).into_iter().flat_map(|clock| clock.extremes(since, until)))
    }

    /// The greatest error of an age that a broker has computed by `until`, from a record of `topic` or else from a broker's
    /// timestamp. A wrong timestamp stays in the log, so a clock still counts after it has been corrected.
    pub(crate) fn age_error(&self, topic: Option<&str>, until: Time) -> Span {
        let matters = |clock: &&Clock| match &clock.used_for {
            ClockUse::Broker => true,
            ClockUse::Topic(own) => topic == Some(own.as_str()),
            ClockUse::AnyTopic => topic.is_some(),
            ClockUse::Nothing => false,
        };
        spread(self.0.values().filter(matters).flat_map(|clock| clock.extremes(Time(0), until)))
    }
}

/// The distance between the extremes. It is rounded up, because timestamps are whole milliseconds.
fn spread(all: impl Iterator<Item = i128>) -> Span {
    let ends = all.map(|one| (one, one)).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
    let nanos = ends.map_or(0, |(least, most)| most.abs_diff(least)).next_multiple_of(1_000_000);
    Span(nanos.try_into().unwrap_or(u64::MAX))
}

/// The event of `moved-clock`.
pub(super) fn text(error: Span) -> String {
    match error.0 {
        u64::MAX => "a fault has moved a clock".to_owned(),
        _ => format!("faults have moved clocks by up to {error:?}"),
    }
}
