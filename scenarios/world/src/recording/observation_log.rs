//! The observations of a run that follows no plan: a counterexample of the checker, or a recording of real brokers.

use std::collections::BTreeMap;

use tribunal_common::{Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_model::{History, Names, Violation};
use tribunal_reports::{ReportError, RunFolder};
use tribunal_sim::trace::Trace;

use crate::recording::explain::{Case, Observations};
use crate::recording::series::Series;
use crate::recording::spool::{Contents, Ending, Spool};
use crate::run;

/// Collects observations, and writes them into the folder of a run.
#[derive(Default)]
pub struct ObservationLog {
    observed: Vec<(Time, NodeId, Obs)>,
    /// What members of groups would have reported. The trace has no event for it.
    inferred: Vec<(Time, NodeId, Obs)>,
    series: Series,
    partitions: BTreeMap<TopicIdPartition, PartitionState>,
}

/// The rest of a run, beside its observations.
#[derive(Clone, Copy)]
pub struct RunDetails<'a> {
    /// The operations of clients.
    pub history: &'a History,
    /// The trace, with one `Observed` event for each observation.
    pub trace: Option<&'a Trace>,
    /// The names of nodes and topics.
    pub names: &'a Names,
    /// The time from which the folder counts.
    pub zero: Time,
    /// The violations.
    pub violations: &'a [Violation],
    /// The number of the observation that showed each of the first violations.
    pub seen_at: &'a [u64],
}

impl ObservationLog {
    /// Takes in an observation. Returns its number, from 0.
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) -> u64 {
        if let Obs::PartitionCommitted { state, .. } = obs {
            let known = self.partitions.get(&state.partition);
            if known.is_none_or(|known| known.partition_epoch < state.partition_epoch) {
                self.partitions.insert(state.partition, state.clone());
            }
        }
        self.series.observe(at, node, obs, &self.partitions);
        self.observed.push((at, node, obs.clone()));
        self.observed.len() as u64 - 1
    }

    /// Takes in a change of a member's partitions that only its coordinator has reported.
    pub fn infer(&mut self, at: Time, member: NodeId, obs: Obs) {
        self.inferred.push((at, member, obs));
    }

    /// The number of observations of each kind, by name.
    pub fn reached(&self) -> BTreeMap<String, u64> {
        let mut reached = SortedMap::new();
        for (.., obs) in &self.observed {
            *reached.entry(obs.name()).or_insert(0) += 1;
        }
        reached.into_iter().map(|(name, count)| (name.to_owned(), count)).collect()
    }

    /// Writes history, series, groups, observations and trace. Returns the violations, each with the steps that led to it.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(&self, folder: &RunFolder, run: RunDetails<'_>) -> Result<Vec<run::Violation>, ReportError> {
        let RunDetails { history, trace, names, zero, violations, seen_at } = run;
        let contents = Contents {
            trace,
            observed: &self.observed,
            inferred: &self.inferred,
            changes: &self.series.changes,
            replicas: &self.series.replicas,
            history_length: history.operations(),
            may_compress: false,
        };
        let trace_hash = trace.map_or(0, Trace::hash);
        let ending = Ending { trace, trace_hash, history, ends: &SortedMap::new(), waits: None };
        Spool::new(folder)?.add(contents, names, zero)?.finish(ending, names, zero)?;
        let network_cuts = Vec::new();
        self.series.write_changes(folder, network_cuts, names, zero)?;
        let observations = Observations::of(trace, &self.observed, names, zero);
        let mut told: Vec<_> = violations.iter().map(|violation| tell(violation, names, zero)).collect();
        // Each case borrows its entry of `told`, and `explain` writes the steps into that.
        let cases = Case::all(violations, seen_at, &mut told);
        observations.explain(cases);
        Ok(told)
    }
}

/// A violation in the terms of a verdict.
pub fn tell(violation: &Violation, names: &Names, zero: Time) -> run::Violation {
    let at = violation.at.0 as i64 - zero.0 as i64;
    let mut told = run::Violation::new(violation.property, violation.detail.clone(), at);
    told.topic = violation.partition.and_then(|partition| names.of_topic(partition)).map(str::to_owned);
    told.cause = violation.cause_line(names);
    told
}
