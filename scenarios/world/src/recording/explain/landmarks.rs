//! The few observations from which a violation is explained without a recorded trace.

use tribunal_common::{Obs, ObsKind};
use tribunal_contract::{NodeId, StableSort, Time};
use tribunal_reports::causal::step_kind;
use tribunal_sim::trace::{Trace, TraceEvent, TraceKind};

/// The elections, truncations and changes of ISRs of a run, and the observations that have shown its violations.
/// Their number follows the faults, and neither the load nor the duration.
pub(crate) struct Landmarks {
    /// For each [`ObsKind`], whether its observations are kept.
    is_kept: Vec<bool>,
    /// The number in the trace of the observation that is being made.
    pub(crate) present_event: u64,
    pub(super) observed: Vec<(Time, NodeId, Obs)>,
    /// For each of `observed`, its number among all observations of the run.
    pub(super) numbers: Vec<u64>,
    /// For each of `observed`, its number in the trace.
    pub(super) events: Vec<u64>,
}

impl Landmarks {
    pub(crate) fn new() -> Landmarks {
        // Every record is acknowledged, and a check names the one acknowledgement that matters.
        let is_kept = |kind: &ObsKind| step_kind(kind.name()).is_some() && *kind != ObsKind::RecordAcknowledged;
        Landmarks {
            is_kept: ObsKind::ALL.iter().map(is_kept).collect(),
            present_event: 0,
            observed: Vec::new(),
            numbers: Vec::new(),
            events: Vec::new(),
        }
    }

    /// Whether an observation can be a step of a causal chain, and is rare.
    #[inline]
    pub(crate) fn wants(&self, obs: &Obs) -> bool {
        self.is_kept[obs.kind().index()]
    }

    /// Keeps the present observation, which has this `number` among all observations.
    #[cold]
    pub(crate) fn keep(&mut self, number: u64, observed: (Time, NodeId, Obs)) {
        self.observed.push(observed);
        self.numbers.push(number);
        self.events.push(self.present_event);
    }

    /// Whether two runs have had their landmarks at the same events, as far as both have come.
    pub(crate) fn agree_with(&self, other: &Landmarks) -> bool {
        self.events.iter().zip(&other.events).all(|(own, other)| own == other)
    }

    /// A trace of these observations, and of the starts, stops and faults that the kernel has kept.
    pub(crate) fn merged_with(&self, of_kernel: &Trace) -> Trace {
        let mut trace = of_kernel.clone();
        for (&seq, &(at, node, _)) in self.events.iter().zip(&self.observed) {
            trace.events.push(TraceEvent { at, seq, node, kind: TraceKind::Observed { digest: 0 } });
        }
        trace.events.stable_sort_by_key(|event| event.seq);
        trace
    }
}
