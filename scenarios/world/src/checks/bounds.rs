//! Feeds the bounds of `at_most` with events, requests, errors and key figures.

use tribunal_common::{ObsKind, TopicIdPartition};
use tribunal_contract::{SortedMap, Time};
use tribunal_language::{AtMost, CountedError, CountedRecords, Expect};
use tribunal_model::at_most::Bound;
use tribunal_model::{Focus, LostRecords, Names, Violation};
use tribunal_protocol::ApiKey;
use tribunal_reports::{KeyFigures, Scope, words};

type Losses = SortedMap<TopicIdPartition, LostRecords>;

/// The bounds of `at_most`, each with its count so far.
#[derive(Default)]
pub(crate) struct Counts {
    zero: Time,
    bounds: Vec<(AtMost, Bound)>,
}

impl Counts {
    /// Begins to count at the workload's zero.
    pub(crate) fn new(expect: &Expect, zero: Time) -> Counts {
        let bounds = expect.at_most.iter().map(|one| (one.clone(), Bound::new(one.count, one.from, one.until)));
        Counts { zero, bounds: bounds.collect() }
    }

    /// Counts an occurrence for the bounds that `concerns` accepts.
    #[inline]
    pub(crate) fn note(&mut self, at: Time, concerns: impl Fn(&AtMost) -> bool) {
        self.note_many(at, 1, concerns);
    }

    #[inline]
    pub(crate) fn note_many(&mut self, at: Time, times: u64, concerns: impl Fn(&AtMost) -> bool) {
        for (_, count) in self.bounds.iter_mut().filter(|(bound, _)| concerns(bound)) {
            count.note(at.since(self.zero), times);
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
            let own_figures = figures.and_then(|figures| figures.of(&scope_of(bound)));
            let figure = own_figures.and_then(|figures| match kind {
                CountedRecords::Duplicated => figures.duplicated,
                CountedRecords::Failed => Some(figures.failed),
                CountedRecords::Lost => figures.lost,
                CountedRecords::Redelivered => figures.skipped.and(Some(figures.redelivered)),
                CountedRecords::Skipped => figures.skipped,
            });
            count.set_total(figure.unwrap_or(0));
            figure
                .is_none()
                .then(|| format!("not checked: `at_most` of {} records (the run has no such figure)", kind.name()))
        }))
    }

    /// The violations for what happened more often than the scenario allows. A bound on lost records gets the partition with the
    /// greatest of the run's `losses`, which its finding then explains.
    pub(crate) fn exceeded(&self, at: Time, losses: &Losses, names: &Names) -> Vec<Violation> {
        let mut violations = Vec::new();
        for (bound, count) in &self.bounds {
            let Some(mut violation) = count.finish(at, |count| describe(bound, count)) else { continue };
            if bound.records == Some(CountedRecords::Lost) {
                let focus = bound.topic.as_deref().map(Focus::on_topic).unwrap_or_default();
                let own = losses.iter().filter(|(id, _)| focus.has_partition(Some(**id), names));
                violation.partition = own.max_by_key(|(_, lost)| lost.count).map(|(id, _)| *id);
            }
            violations.push(violation);
        }
        violations
    }
}

/// Whose records a bound counts.
fn scope_of(bound: &AtMost) -> Scope {
    match (&bound.topic, &bound.group) {
        (Some(topic), _) => Scope::Topic(topic.clone()),
        (None, Some(group)) => Scope::Group(group.clone()),
        (None, None) => Scope::Cluster,
    }
}

fn describe(bound: &AtMost, count: u64) -> String {
    let api = bound.request.map(ApiKey::name);
    let what = match bound.error {
        Some(CountedError::Fatal) => "a fatal error",
        Some(CountedError::Named(error)) => error.name(),
        None => bound.event.map(ObsKind::name).or(api).unwrap_or_default(),
    };
    let place = bound.error.and(api).map_or(String::new(), |api| format!(" in {api}"));
    let edges = [("from", bound.from), ("until", bound.until)].into_iter();
    let when: String = edges.filter_map(|(word, time)| Some(format!(" {word} {:?}", time?))).collect();
    match bound.records {
        Some(kind) => {
            let records = words::count(count, &format!("{} record", kind.name()));
            match scope_of(bound) {
                Scope::Cluster => format!("the run has {records}"),
                part => format!("{part} has {records}"),
            }
        }
        None => format!("{what}{place} occurs {}{when}", words::count(count, "time")),
    }
}
