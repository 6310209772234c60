//! What a command stores without faults, and what the failure of a trial means beside that.

use std::collections::BTreeMap;

use tribunal_contract::SortedSet;
use tribunal_model::Property;
use tribunal_reports::program_hunt::{FRAGILE_TEST, PASSED_ON};
use tribunal_service::diagnosis::CommandRecords;
use tribunal_service::ending::Ending;
use tribunal_service::run::observed::{Observed, Request};

use crate::meaning::Meaning;
use crate::requests::{Effect, OF_PRODUCERS, Owners};
use crate::template::HealthyCounts;
use crate::trial::{Hit, Trial};

/// The seconds after a fault in which a client with default settings may still be backing off.
const RECOVERY: f64 = 10.0;
/// A command that ends within so many seconds of a failed request has ended because of it.
const AT_ONCE: f64 = 1.0;
/// A fault that lasts so many milliseconds can make a test miss a deadline, whatever the application does.
const LONG_MS: u64 = 1_000;
/// The seconds that `healthy_within` adds to the slowest run, in simulated and in real time.
const SPREAD: (f64, f64) = (1.0, 4.0);

/// A command with more different statements has generated words in them, so a new one would mean nothing.
const MOST_STATEMENTS: usize = 200;

/// The counts of runs without faults, which differ in real time.
#[derive(Clone, Debug)]
pub(crate) struct HealthyRecords {
    /// The lowest counts, and the errors of all runs.
    pub(crate) counts: HealthyCounts,
    fewest_fetched: usize,
    most: Excess,
    has_spared_clients: bool,
}

/// What can happen to records more often than without faults.
#[derive(Clone, Copy, Debug, Default)]
struct Excess {
    /// Records and rows together.
    stored: usize,
    repeated: usize,
    beyond_sends: usize,
    overtaken: usize,
    fetched_again: usize,
}

impl Excess {
    fn of(run: &CommandRecords) -> Excess {
        let stored = run.topics.values().chain(run.writes.values()).sum::<u32>() as usize;
        Excess {
            stored,
            repeated: run.repeated,
            beyond_sends: run.beyond_sends,
            overtaken: run.overtaken,
            fetched_again: run.fetched.1,
        }
    }

    fn max(self, other: Excess) -> Excess {
        Excess {
            stored: self.stored.max(other.stored),
            repeated: self.repeated.max(other.repeated),
            beyond_sends: self.beyond_sends.max(other.beyond_sends),
            overtaken: self.overtaken.max(other.overtaken),
            fetched_again: self.fetched_again.max(other.fetched_again),
        }
    }
}

impl HealthyRecords {
    /// `None` unless the records of each run were counted.
    pub(crate) fn of(runs: &[Observed], owners: &Owners, is_simulated: bool) -> Option<HealthyRecords> {
        let records = runs.iter().map(|run| run.diagnosis.records.as_ref()).collect::<Option<Vec<_>>>()?;
        let slowest = runs.iter().map(|run| run.seconds).fold(0.0, f64::max);
        let within = slowest + if is_simulated { SPREAD.0 } else { SPREAD.1 };
        let statements = SortedSet::from_iter(records.iter().flat_map(|run| run.statements.iter().cloned()));
        let counts = HealthyCounts {
            topics: lowest_counts(records.iter().map(|run| &run.topics)),
            writes: lowest_counts(records.iter().map(|run| &run.writes)),
            errors: SortedSet::from_iter(records.iter().flat_map(|run| run.errors.iter().cloned())),
            statements: if statements.len() <= MOST_STATEMENTS { statements } else { SortedSet::new() },
            within_ms: Some((within * 1e3) as u64),
            test_topics: owners.test_topics(&runs[0]),
        };
        Some(HealthyRecords {
            counts,
            fewest_fetched: records.iter().map(|run| run.fetched.0).min()?,
            most: records.iter().map(|run| Excess::of(run)).reduce(Excess::max)?,
            has_spared_clients: owners.spares_test,
        })
    }

    /// `None` unless the command has exited with an error, and its run has no violation.
    pub(crate) fn meaning_of(&self, trial: &Trial) -> Option<Meaning> {
        let (run, hits) = (&trial.observed, trial.hits());
        let records = run.diagnosis.records.as_ref()?;
        if !matches!(run.ending, Ending::Failed(_)) || !run.violations.is_empty() || hits.is_empty() {
            return None;
        }
        let fatal_request = request_that_ended(run);
        // An outage of the registry is short, and only the application can have met it unless the test has clients of its own.
        if hits.iter().all(is_registry_outage) && records.missing.is_none() && !self.has_spared_clients {
            return Some(Meaning::NoHarm(PASSED_ON));
        }
        if records.has_failed_call || records.missing.is_some() && has_failed_before_sending(fatal_request, &hits) {
            return Some(Meaning::ErrorReachedCaller);
        }
        if records.has_harmed_test_input {
            return Some(Meaning::TestGaveUp);
        }
        if let Some(property) = self.violated_by(records) {
            return Some(Meaning::Harm(property));
        }
        if fatal_request.is_none() && self.may_have_given_up(records, run.seconds, &hits) {
            return Some(Meaning::TestGaveUp);
        }
        Some(Meaning::NoHarm(if fatal_request.is_some() { PASSED_ON } else { FRAGILE_TEST }))
    }

    fn violated_by(&self, records: &CommandRecords) -> Option<Property> {
        let own = Excess::of(records);
        if own.repeated > self.most.repeated
            || own.beyond_sends > self.most.beyond_sends
            || own.stored > self.most.stored
        {
            return Some(Property::AtMostOnce);
        }
        (own.overtaken > self.most.overtaken).then_some(Property::OrderPerKey)
    }

    /// Whether the test's own deadlines or clients can explain a failure at the time `ended`.
    fn may_have_given_up(&self, records: &CommandRecords, ended: f64, hits: &[Hit<'_>]) -> bool {
        let hits_every_client = hits.iter().any(|hit| hit.fault.hits_every_client());
        if self.has_spared_clients && hits_every_client && records.missing.is_none() {
            return true;
        }
        // A test that has seen a record twice has not been waiting for it.
        let (fetched, fetched_again) = records.fetched;
        let is_redelivered = fetched_again > self.most.fetched_again && hits.iter().any(|hit| hit.fault.rebalances());
        if is_redelivered {
            return false;
        }
        let is_unfinished = records.missing.is_some() || fetched < self.fewest_fetched;
        hits.iter().any(|Hit { fault, at, .. }| {
            let is_recovering = ended < at + fault.cost_ms as f64 / 1e3 + RECOVERY;
            // A command that ends as soon as its broker is gone has met an error, and no deadline.
            let has_waited = fault.request.is_some() || ended >= at + AT_ONCE;
            is_recovering && has_waited && (is_unfinished || fault.cost_ms >= LONG_MS)
        })
    }

    /// How the records of a failed run differ, as a line of its finding.
    pub(crate) fn difference(&self, run: &Observed) -> Option<String> {
        let records = run.diagnosis.records.as_ref().filter(|_| run.violations.is_empty())?;
        let (own, most) = (Excess::of(records), self.most);
        let mut parts = Vec::from_iter(records.missing.clone());
        for (words, own, usual) in [
            ("stored or written", own.stored, most.stored),
            ("stored again", own.repeated, most.repeated),
            ("stored behind a later one", own.overtaken, most.overtaken),
            ("fetched again", own.fetched_again, most.fetched_again),
        ] {
            if own > usual {
                parts.push(format!("{own} {words}, and without faults {usual}"));
            }
        }
        let (fetched, _) = records.fetched;
        if fetched < self.fewest_fetched {
            parts.push(format!("{fetched} fetched, and without faults {}", self.fewest_fetched));
        }
        (!parts.is_empty()).then(|| format!("records: {}", parts.join("; ")))
    }
}

/// The names of the first run, each with its lowest count in any run that has it.
fn lowest_counts<'r>(mut runs: impl Iterator<Item = &'r BTreeMap<String, u32>>) -> BTreeMap<String, u32> {
    let mut lowest = runs.next().cloned().unwrap_or_default();
    for (name, count) in runs.flatten() {
        if let Some(so_far) = lowest.get_mut(name) {
            *so_far = (*so_far).min(*count);
        }
    }
    lowest
}

/// The last request that a fault has made fail, if the command has ended right after it without a successful retry.
fn request_that_ended(run: &Observed) -> Option<&Request> {
    let has_succeeded = |request: &Request| request.response.as_deref() == Some("ok");
    let place = run.requests.iter().rposition(|request| request.injected && !has_succeeded(request))?;
    let (failed, later) = run.requests[place..].split_first()?;
    let is_retried =
        later.iter().any(|one| (&one.api, &one.client) == (&failed.api, &failed.client) && has_succeeded(one));
    (!is_retried && run.seconds - failed.at < AT_ONCE).then_some(failed)
}

/// Whether a send can have failed before any Produce: at the producer's other requests, or at the schema registry.
fn has_failed_before_sending(fatal_request: Option<&Request>, hits: &[Hit<'_>]) -> bool {
    fatal_request.is_some_and(|request| OF_PRODUCERS.contains(&&*request.api)) || hits.iter().any(is_registry_outage)
}

fn is_registry_outage(hit: &Hit<'_>) -> bool {
    hit.fault.request.as_ref().is_some_and(|at| at.effect == Effect::RegistryOutage)
}
