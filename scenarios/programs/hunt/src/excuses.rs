//! Collects what a failed trial shows about the excuses of `model/src/excuses/programs.rs`, which decides them.

use tribunal_contract::StableSort;
use tribunal_hosts::excerpt::headline;
use tribunal_model::Property;
use tribunal_model::program_excuses::{FailedCommand, Held, Recovery, RefusedSend, Work};
use tribunal_service::diagnosis::Absence;
use tribunal_service::ending::Ending;
use tribunal_service::run::observed::{Observed, Request};

use crate::baseline::Baseline;
use crate::fault::Fault;
use crate::options::Options;
use crate::requests::Effect;
use crate::trial::{Hit, Trial};

pub(crate) const SLOW_RECOVERY: &str =
    "after some faults the service made no progress for longer than `within`, which the excuse `recovery` allows";

/// What a request does for the program if it succeeds.
fn work_of(request: &Request) -> Vec<Work> {
    let partitions = request.partitions.iter().cloned();
    match request.api.as_str() {
        "EndTxn" | "OffsetCommit" | "TxnOffsetCommit" if !request.aborts => {
            request.groups.iter().cloned().map(Work::Commit).collect()
        }
        "Fetch" => partitions.map(Work::Read).collect(),
        "Produce" => partitions.map(Work::Write).collect(),
        _ => Vec::new(),
    }
}

fn held_by(hit: &Request) -> Held {
    match hit.api.as_str() {
        "ConsumerGroupHeartbeat" | "Heartbeat" | "SyncGroup" => Held::Membership,
        "Fetch" => Held::Reads,
        _ => Held::Request(work_of(hit)),
    }
}

/// Whether records were only late after a fault, which the excuse `recovery` allows.
pub(crate) fn has_recovered(run: &Observed) -> bool {
    let recovery = Recovery {
        longest_fault: (run.injected.contains(&true) || run.requests.iter().any(|one| one.injected)).then_some(0.0),
        ..Recovery::default()
    };
    run.diagnosis.of_deliveries == Some(Absence::Late)
        && run.diagnosis.late_by as f64 <= recovery.seconds()
        && run.violations.iter().all(|(name, _)| Property::of_program(name).is_some_and(Property::awaits_output))
}

/// Why a command's failure shows only that it did not wait long enough.
/// A hang, a violation and a failed app have no excuse.
pub(crate) fn waiting_excuse(options: &Options, baseline: &Baseline, trial: &Trial) -> Option<String> {
    let (run, (kind, why), hits) = (&trial.observed, trial.failure()?, trial.hits());
    if kind != "failure" || !options.has_command() || run.has_app_failed {
        return None;
    }

    // Its run has allowed what such a fault excuses.
    if options.counts_records() && hits.iter().any(|hit| hit.fault.is_refusal()) {
        return None;
    }
    let is_delayed = |request: &Request| {
        let mut requests = hits.iter().filter_map(|hit| hit.fault.request.as_ref());
        request.injected
            && requests.any(|one| matches!(one.effect, Effect::SlowResponse(_)) && one.selector.api == request.api)
    };
    let mut progress = Vec::new();
    for request in run.requests.iter().filter(|one| one.response.as_deref() == Some("ok") && !is_delayed(one)) {
        progress.extend(work_of(request).into_iter().map(|work| (request.at + request.took, work)));
    }
    progress.stable_sort_by(|a, b| a.0.total_cmp(&b.0));
    let command = FailedCommand { ended: run.seconds, progress };
    let of_join = |(join, took): (&Request, f64)| {
        command.lost_member(join.at, took, f64::from(join.timeout_ms?) / 1e3, baseline.longest_join)
    };
    let of_fault = |Hit { fault, at, .. }: &Hit<'_>| match &fault.request {
        Some(one) if !matches!(one.effect, Effect::Below(..)) => {
            let hit = run.requests.iter().rfind(|request| request.injected && request.api == one.selector.api)?;
            command.long_fault(hit.at, one.effect.seconds(), &held_by(hit))
        }
        _ => command.long_fault(*at, fault.cost_ms as f64 / 1e3, &Held::Anything),
    };
    // In real time faults are short, unless the user asks for more.
    let long_faults = hits.iter().filter(|_| options.is_simulated()).filter_map(of_fault);
    let excuse = run.joins().into_iter().filter_map(of_join).chain(long_faults).next()?;
    Some(format!("{excuse} ({})", options.template.hide(headline(&trial.output).unwrap_or(&why))))
}

/// Why a failed trial is no finding, if its fault is a refused send and the service has dropped no record.
pub(crate) fn refusal_excuse(options: &Options, baseline: &Baseline, fault: &Fault, trial: &Trial) -> Option<String> {
    // The run of a command decides this itself.
    (!options.counts_records()).then_some(())?;
    let (Effect::Refused(error), run) = (fault.request.as_ref()?.effect, &trial.observed) else { return None };
    // A job may also end without faults.
    let has_ended = run.has_app_failed || run.exits.len() > baseline.exits || matches!(run.ending, Ending::Failed(_));
    let refused = RefusedSend {
        // The properties of the brokers hold whatever the service does.
        violated: run.violations.iter().map(|(name, _)| Property::of_program(name)).collect::<Option<_>>()?,
        // A stop after the record's offset is committed comes too late.
        has_stopped: has_ended && !trial.proves_loss(),
        hangs: matches!(run.ending, Ending::Hung(_)),

        failed: run.diagnosis.failed_records,
        lost: run.diagnosis.most_lost,
    };
    let (reaction, error) = (refused.excused()?, error.name());
    Some(format!("{reaction} after {error} at {}, so this is no finding: {}", fault.subject, trial.failure()?.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovery_covers_only_a_short_delay_after_a_fault() {
        let is_excused = |injected, absence, late_by, property: &str| {
            let (requests, violations) =
                (vec![Request { injected, ..Request::default() }], vec![(property.to_owned(), String::new())]);
            let mut run = Observed { violations, requests, ..Observed::default() };
            (run.diagnosis.of_deliveries, run.diagnosis.late_by) = (Some(absence), late_by);
            has_recovered(&run)
        };
        assert!(is_excused(true, Absence::Late, 70, "at-least-once"));
        assert!(!is_excused(true, Absence::Late, 71, "at-least-once"));
        assert!(!is_excused(false, Absence::Late, 1, "at-least-once"));
        assert!(!is_excused(true, Absence::Stalled, 1, "at-least-once"));
        assert!(!is_excused(true, Absence::Late, 1, "at-most-once"));
    }
}
