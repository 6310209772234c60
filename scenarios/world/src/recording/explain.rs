//! Finds what led to a violation in a recorded run.

mod chains;
mod evidence;
mod landmarks;
mod lost_files;
mod refusals;

use tribunal_common::Obs;
use tribunal_contract::{NodeId, Time};
use tribunal_explain::observations;
use tribunal_model::Names;
use tribunal_reports::ObservationRecord;
use tribunal_sim::trace::{Trace, TraceKind};

pub(crate) use self::chains::{Case, told_by_its_life};
pub(crate) use self::landmarks::Landmarks;
pub(crate) use self::lost_files::{LostFiles, listing};
pub(crate) use self::refusals::Refusals;

/// Which observations of a run an explanation has.
#[derive(Clone, Copy)]
enum Extent<'r> {
    /// All from the one with this number on, counted from 0.
    Since(u64),
    /// Only the landmarks, which have these numbers.
    Landmarks(&'r [u64]),
}

/// The trace and the observations of a recorded run. Empty for a run that was not recorded.
pub(crate) struct Observations<'r> {
    trace: Option<&'r Trace>,
    /// The event number of each observation, including those without a record.
    events: Vec<u64>,
    record: &'r [(Time, NodeId, Obs)],
    extent: Extent<'r>,
    names: &'r Names,
    zero: Time,
    /// What neither the trace nor an observation shows. `None` for a recording of observations alone.
    unobserved: Option<(&'r LostFiles, &'r Refusals)>,
}

impl<'r> Observations<'r> {
    /// Lets explanations also name lost files and refused requests.
    pub(crate) fn with_unobserved(self, lost_files: &'r LostFiles, refusals: &'r Refusals) -> Observations<'r> {
        Observations { unobserved: Some((lost_files, refusals)), ..self }
    }

    /// The observations of a recorded trace.
    pub(crate) fn of(
        trace: Option<&'r Trace>,
        record: &'r [(Time, NodeId, Obs)],
        names: &'r Names,
        zero: Time,
    ) -> Observations<'r> {
        let observed = trace.iter().flat_map(|trace| &trace.events);
        let observed = observed.filter(|event| matches!(event.kind, TraceKind::Observed { .. }));
        let events: Vec<u64> = observed.map(|event| event.seq).collect();
        Observations { trace, events, record, extent: Extent::Since(0), names, zero, unobserved: None }
    }

    /// The landmarks of a run. `trace` is the result of [`Landmarks::merged_with`].
    pub(crate) fn of_landmarks(
        trace: &'r Trace,
        landmarks: &'r Landmarks,
        names: &'r Names,
        zero: Time,
    ) -> Observations<'r> {
        let extent = Extent::Landmarks(&landmarks.numbers);
        Observations { extent, ..Observations::of(Some(trace), &landmarks.observed, names, zero) }
    }

    /// Says that the recording lacks this many observations at its beginning.
    pub(crate) fn after_the_first(self, missing: u64) -> Observations<'r> {
        Observations { extent: Extent::Since(missing), ..self }
    }

    /// The place in `record` of the run's observation with this number, if it is there.
    fn place_of(&self, number: u64) -> Option<usize> {
        let place = match self.extent {
            Extent::Since(first) => usize::try_from(number.checked_sub(first)?).ok()?,
            Extent::Landmarks(numbers) => numbers.binary_search(&number).ok()?,
        };
        (place < self.events.len().min(self.record.len())).then_some(place)
    }

    /// The lines of `observations.jsonl`.
    pub(crate) fn records(&self) -> impl Iterator<Item = ObservationRecord> {
        (0..self.events.len().min(self.record.len())).filter_map(|place| self.in_words(place))
    }

    /// The observation at a place of `record` in its stored form. `None` if it has no words.
    fn in_words(&self, place: usize) -> Option<ObservationRecord> {
        let (at, node, obs) = &self.record[place];
        let told = observations::told(obs, self.names)?;
        Some(ObservationRecord {
            event: *self.events.get(place)?,
            time_s: (at.0 as f64 - self.zero.0 as f64) / 1e9,
            node: node.0,
            name: self.names.of_node(*node),
            observation: obs.name().to_owned(),
            partition: told.partition.map(|id| self.names.of_partition(id)),
            epoch: told.epoch,
            offset: told.offset,
            text: told.text,
        })
    }
}
