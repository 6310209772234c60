//! Stretches of time, each with what a send waits for in it.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use tribunal_contract::{NodeId, SortedMap, Span, StableSort, Time};
use tribunal_protocol::ApiKey;

/// What a send waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    /// The application has the record, because its transaction has not begun.
    Transaction,
    Metadata,
    Buffer,
    Linger,
    /// Earlier requests of its producer are under way.
    Queue,
    /// The partition has no leader, or its leader is down.
    Leader,
    /// The producer has the record and sends nothing, as while it is paused or connects.
    Unsent,
    /// Another request must succeed before the producer can send the record.
    Request(ApiKey),
    Quota,
    Network,
    /// The broker has the request, and waits neither for its disk nor for others.
    Broker(NodeId),
    Coordinator,
    Disk(NodeId),
    Replication,
    /// The request or its response never arrives.
    NoResponse(NodeId),
    Retries,
}

/// Times, each with a phase. Where they overlap, the earlier entry counts.
pub(super) type Layers = Vec<(Phase, Range<Time>)>;

/// Cuts `window` into pieces that do not overlap, in the order of time. Each piece has the phase of the first layer that covers it.
/// A time that no layer covers gets no piece.
pub(super) fn flatten(layers: &[(Phase, Range<Time>)], window: &Range<Time>) -> Layers {
    // Each layer has two edges, at which it begins and ends. An edge is a time and the index of its layer.
    let mut edges = Vec::new();
    for (index, (_, time)) in layers.iter().enumerate() {
        let time = overlap(time, window);
        if !time.is_empty() {
            edges.extend([(time.start, index), (time.end, index)]);
        }
    }
    edges.sort_unstable();

    let mut active_layers = BTreeSet::new();
    let mut pieces = Layers::new();
    for (&(at, index), &(next_edge, _)) in edges.iter().zip(edges.iter().skip(1)) {
        let has_ended = active_layers.remove(&index);
        if !has_ended {
            active_layers.insert(index);
        }
        if let Some(&first) = active_layers.first()
            && at < next_edge
        {
            pieces.push((layers[first].0, at..next_edge));
        }
    }
    pieces
}

/// The time of each phase, the longest first.
pub(super) fn totals(pieces: &[(Phase, Range<Time>)]) -> Vec<(Phase, Span)> {
    let mut nanos = SortedMap::<Phase, u64>::new();
    for (phase, time) in pieces {
        *nanos.entry(*phase).or_default() += length(time).0;
    }
    let mut totals = Vec::from_iter(nanos.into_iter().map(|(phase, nanos)| (phase, Span(nanos))));
    totals.retain(|(_, time)| *time > Span::ZERO);
    totals.stable_sort_by_key(|(_, time)| Reverse(*time));
    totals
}

/// The time that two ranges have in common. It is empty if they have none.
pub(crate) fn overlap(a: &Range<Time>, b: &Range<Time>) -> Range<Time> {
    a.start.max(b.start)..a.end.min(b.end)
}

pub(crate) fn length(time: &Range<Time>) -> Span {
    time.end.since(time.start.min(time.end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_instant_has_the_phase_of_the_first_layer() {
        let layers = [(Phase::Quota, 4, 6), (Phase::Network, 0, 5), (Phase::Retries, 9, 3), (Phase::Queue, 0, 20)];
        let pieces = flatten(&layers.map(|(phase, from, to)| (phase, Time(from)..Time(to))), &(Time(1)..Time(10)));
        assert_eq!(totals(&pieces), [(Phase::Queue, Span(4)), (Phase::Network, Span(3)), (Phase::Quota, Span(2))]);
    }
}
