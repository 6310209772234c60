//! Bounds on a run as a whole: replicas that must be in sync again, and the most occurrences of an event or a request.

use tribunal_common::{ObsKind, TopicIdPartition};
use tribunal_contract::{NodeId, Time};
use tribunal_language::internal::{AtMost, CountedError, CountedRecords, Eventually, Expect};
use tribunal_model::{Names, Property, Violation};
use tribunal_protocol::ApiKey;
use tribunal_reports::{KeyFigures, words};

use crate::checks::observer::Observer;

/// Whether every replica of a partition is in its ISR, except for those on brokers that stay down by the plan.
pub(crate) fn is_in_sync(observer: &Observer, id: TopicIdPartition, buried: &[NodeId]) -> bool {
    observer.known.partitions.get(&id).is_some_and(|state| {
        let mut replicas = state.replicas.iter().filter(|id| !buried.contains(&NodeId(**id as u32)));
        replicas.all(|replica| state.isr.contains(replica))
    })
}

/// The violation for a partition whose replicas were not all in sync in time.
pub(crate) fn not_in_sync(
    observer: &Observer,
    id: TopicIdPartition,
    at: Time,
    expected: &Eventually,
    names: &Names,
) -> Violation {
    let state = observer.known.partitions.get(&id);
    let out: Vec<i32> = state.map_or_else(Vec::new, |state| {
        state.replicas.iter().filter(|replica| !state.isr.contains(replica)).copied().collect()
    });
    let within = expected.in_sync_within.unwrap_or_default();
    let (called, who) = (names.of_partition(id), names.of_brokers(&out));
    let detail = format!("{called}: not in sync {within:?} after the cluster was healed: {who}");
    Violation {
        property: Property::NoProgress,
        partition: Some(id),
        at,
        node: None,
        detail,
        cause: Vec::new(),
        subjects: Vec::new(),
    }
}

/// The bounds of `at_most`, each with its count so far.
#[derive(Default)]
pub(crate) struct Counts {
    zero: Time,
    bounds: Vec<(AtMost, u64)>,
}

impl Counts {
    /// Begins to count at the workload's zero.
    pub(crate) fn new(expect: &Expect, zero: Time) -> Counts {
        Counts { zero, bounds: expect.at_most.iter().map(|bound| (bound.clone(), 0)).collect() }
    }

    /// Counts an occurrence for the bounds that `concerns` accepts.
    #[inline]
    pub(crate) fn note(&mut self, at: Time, concerns: impl Fn(&AtMost) -> bool) {
        self.note_many(at, 1, concerns);
    }

    #[inline]
    pub(crate) fn note_many(&mut self, at: Time, times: u64, concerns: impl Fn(&AtMost) -> bool) {
        for (bound, count) in &mut self.bounds {
            let at = at.since(self.zero);
            let is_within = bound.from.is_none_or(|from| from <= at) && bound.until.is_none_or(|until| at < until);
            *count += times * u64::from(is_within && concerns(bound));
        }
    }

    /// Whether a bound is on a key figure.
    pub(crate) fn needs_figures(expect: &Expect) -> bool {
        expect.at_most.iter().any(|bound| bound.records.is_some())
    }

    /// Takes the key figures, and returns a note for each bound whose figure the run lacks.
    pub(crate) fn note_figures(&mut self, figures: Option<&KeyFigures>) -> Vec<String> {
        Vec::from_iter(self.bounds.iter_mut().filter_map(|(bound, count)| {
            let kind = bound.records?;
            let figure = figures.and_then(|figures| match kind {
                CountedRecords::Duplicated => figures.duplicated,
                CountedRecords::Failed => Some(figures.failed),
                CountedRecords::Lost => figures.lost,
                CountedRecords::Redelivered => figures.skipped.and(Some(figures.redelivered)),
                CountedRecords::Skipped => figures.skipped,
            });
            *count = figure.unwrap_or(0);
            figure
                .is_none()
                .then(|| format!("not checked: `at_most` of {} records (the run has no such figure)", kind.name()))
        }))
    }

    /// The violations for what happened more often than the scenario allows.
    pub(crate) fn exceeded(&self, at: Time) -> impl Iterator<Item = Violation> {
        self.bounds.iter().filter(|(bound, count)| *count > bound.count).map(move |(bound, count)| {
            let api = bound.request.map(ApiKey::name);
            let what = match bound.error {
                Some(CountedError::Fatal) => "a fatal error",
                Some(CountedError::Named(error)) => error.name(),
                None => bound.event.map(ObsKind::name).or(api).unwrap_or_default(),
            };
            let place = bound.error.and(api).map_or(String::new(), |api| format!(" in {api}"));
            let edges = [("from", bound.from), ("until", bound.until)].into_iter();
            let when: String = edges.filter_map(|(word, time)| Some(format!(" {word} {:?}", time?))).collect();
            let seen = match bound.records {
                Some(kind) => format!("the run has {}", words::count(*count, &format!("{} record", kind.name()))),
                None => format!("{what}{place} occurs {}{when}", words::count(*count, "time")),
            };
            let detail = format!("{seen}, and the scenario allows {}", bound.count);
            Violation {
                property: Property::AtMost,
                partition: None,
                at,
                node: None,
                detail,
                cause: Vec::new(),
                subjects: Vec::new(),
            }
        })
    }
}
