//! `disturbed-client`: the faults and errors that explain a library's blocked call or replaced client.

use std::ops::Range;

use tribunal_contract::{Span, Time};

use super::{Excuse, ExcuseUses};
use crate::Property;

/// A fault, as far as it can affect a client.
#[derive(Clone, Copy, Debug)]
pub struct FaultImpact {
    /// When it began.
    pub began: Time,
    /// When the cluster has recovered from it.
    pub ended: Time,
    /// Whether a request may get no response, so that the client waits for its timeouts.
    pub loses_requests: bool,
    /// Whether it gives a client an error that cannot be retried.
    pub refuses: bool,
    /// Whether it moves a clock, so that a timeout may expire early.
    pub moves_clock: bool,
    /// Whether it only stops clients, and leaves the brokers alone.
    pub stops_clients: bool,
}

/// What one client may have met.
pub(crate) struct DisturbedClient<'a> {
    pub(crate) name: &'a str,
    pub(crate) request_timeout: Span,
    pub(crate) faults: &'a [FaultImpact],
    pub(crate) uses: &'a ExcuseUses,
}

impl DisturbedClient<'_> {
    /// The lost request times out, and so may one for metadata and one to the next broker.
    fn felt_until(&self, fault: &FaultImpact) -> Time {
        fault.ended + self.request_timeout.times(3 * u64::from(fault.loses_requests))
    }

    /// The length of the first part of `wait` that is free of faults and exceeds its `bound`, which follows from its start.
    pub(crate) fn unexplained(&self, wait: Range<Time>, bound: impl Fn(Time) -> Span) -> Option<Span> {
        let starts = std::iter::once(wait.start).chain(self.faults.iter().map(|fault| self.felt_until(fault)));
        let late = starts.filter(|start| wait.contains(start)).find_map(|start| {
            let later = self.faults.iter().filter(|fault| start < self.felt_until(fault));
            let length = later.fold(wait.end, |end, fault| end.min(fault.began)).max(start).since(start);
            (length > bound(start)).then_some(length)
        });
        if late.is_none() && wait.end.since(wait.start) > bound(wait.start) {
            self.count(Property::ServedInTime, "a fault");
        }
        late
    }

    /// Whether the client met an error that cannot be retried, in this time before it failed.
    pub(crate) fn met_refusal(&self, time: &Range<Time>, is_seen: bool) -> bool {
        (is_seen || self.during(time).any(|fault| fault.refuses))
            .then(|| self.count(Property::NoNeedlessStop, "an error that cannot be retried"))
            .is_some()
    }

    /// Whether it met a fault or any error, over which a library may run out of time or of retries.
    pub(crate) fn met_trouble(&self, time: &Range<Time>, got_error: bool) -> bool {
        (got_error || self.during(time).next().is_some())
            .then(|| self.count(Property::NoNeedlessStop, if got_error { "an error" } else { "a fault" }))
            .is_some()
    }

    /// Whether a fault may have left its requests without a response in this time. A driver sees all other trouble.
    pub(crate) fn met_silence(&self, time: &Range<Time>) -> bool {
        let is_silent = self.during(time).any(|fault| fault.loses_requests && !fault.stops_clients);
        is_silent.then(|| self.count(Property::NoNeedlessStop, "a fault")).is_some()
    }

    /// Whether its own limits may have ended early in this time.
    pub(crate) fn met_moved_clock(&self, time: &Range<Time>) -> bool {
        let is_moved = self.faults.iter().any(|fault| fault.moves_clock && fault.began <= time.end);
        is_moved.then(|| self.count(Property::NoNeedlessStop, "a moved clock")).is_some()
    }

    /// Whether a fault may have kept the brokers from serving it in this time.
    pub(crate) fn met_disturbed_brokers(&self, time: &Range<Time>) -> bool {
        let is_disturbed = self.during(time).any(|fault| !fault.stops_clients);
        is_disturbed.then(|| self.count(Property::ServedInTime, "a fault")).is_some()
    }

    /// Whether an error or a fault in this time may have kept it from reaching its coordinator.
    pub(crate) fn may_have_lost_coordinator(&self, time: &Range<Time>, got_error: bool) -> bool {
        if got_error {
            self.count(Property::ServedInTime, "an error");
        }
        got_error || self.met_disturbed_brokers(time)
    }

    fn during(&self, time: &Range<Time>) -> impl Iterator<Item = &FaultImpact> {
        self.faults.iter().filter(|fault| fault.began <= time.end && time.start <= self.felt_until(fault))
    }

    fn count(&self, property: Property, cause: &str) {
        self.uses.count(Excuse::DisturbedClient, property, || format!("the library of {} met {cause}", self.name));
    }
}
