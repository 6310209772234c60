//! What the cluster does during a run, and which faults meet it. A hunt times its next faults by that.

use tribunal_common::ObsKind;
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
pub(crate) use tribunal_oracles::error_of;
use tribunal_protocol::ApiKey;

/// A fault meets the activities that were observed at most this long before it.
const JUST_AFTER: Span = Span::from_millis(30);
/// A run keeps this many occurrences of an activity.
const MOST_OCCURRENCES: usize = 16;

/// Something that a fault can interrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Activity {
    /// An observation.
    Observed(ObsKind),
    /// A broker's response with this error code.
    Error(ApiKey, i16),
}

/// One time that an activity occurred.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Occurrence {
    /// Its number, as a trigger counts it.
    pub count: u32,
    /// The time after the workload's zero.
    pub at: Span,
    /// The node that was active.
    pub node: NodeId,
}

/// The activities of a run before its cluster was healed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Activities {
    /// The first occurrence of each after each fault, and those whose number is a power of two.
    pub occurrences: SortedMap<Activity, Vec<Occurrence>>,
    /// Each activity with the names of the faults that have met it.
    pub pairs: SortedSet<(Activity, &'static str)>,
}

/// Collects them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ActivityLog {
    /// The time in which faults can be injected.
    pub(crate) period: std::ops::Range<Time>,
    pub(crate) found: Activities,
    /// The count and the last time of each.
    last: SortedMap<Activity, (u32, Time)>,
    last_fault: Time,
}

impl ActivityLog {
    pub(crate) fn note(&mut self, at: Time, node: NodeId, activity: Activity) {
        if !self.period.contains(&at) {
            return;
        }
        let (count, last) = self.last.entry(activity).or_default();
        *count += 1;
        if std::mem::replace(last, at) < self.last_fault || count.is_power_of_two() {
            let all = self.found.occurrences.entry(activity).or_default();
            let one = Occurrence { count: *count, at: at.since(self.period.start), node };
            all.extend((all.len() < MOST_OCCURRENCES).then_some(one));
        }
    }

    pub(crate) fn fault(&mut self, at: Time, name: &'static str) {
        self.last_fault = at;
        let met = self.last.iter().filter(|(_, (_, last))| at <= *last + JUST_AFTER);
        self.found.pairs.extend(met.map(|(activity, _)| (*activity, name)));
    }
}
