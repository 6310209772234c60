//! Explains a failure by the requests of its trial.

use tribunal_contract::StableSort;
use tribunal_hosts::excerpt::quoted;
use tribunal_model::ProgramProperty;
use tribunal_model::ProgramProperty::{AtLeastOnce, AtMostOnce, DeliveryChecked, FilteredOut, Verify};
use tribunal_service::run::observed::{Observed, Request};
use tribunal_world::internal::Remedy;

use crate::errors::FORCES_ABORT;
use crate::faults::Fault;
use crate::targets::Injection;
use crate::trial::Trial;
use crate::{Options, Problem};

/// The number of lines about the client's next requests.
const STEPS: usize = 4;

/// What the client did after the fault, and what became of the records of a violation.
pub(crate) fn consequences(run: &Observed, faults: &[Injection]) -> Vec<String> {
    [next_requests(run, faults), run.diagnosis.facts.clone()].concat()
}

/// The problem of a service whose check fails without faults, if this trial shows one.
pub(crate) fn broken_check(options: &Options, trial: &Trial) -> Option<Problem> {
    let ((kind, why), run) = (trial.failure()?, &trial.observed);
    let has_both = options.has_command() && !options.template.scenario.live().apps.is_empty();
    let message = match kind {
        _ if kind == Verify.name() => format!(
            "the verifier fails without faults. Make it pass on a healthy cluster first; `setup` of [serve] can reset a database\n  | {why}"
        ),
        "failure" if has_both => format!(
            "the program fails without faults ({why}). The command after `--` and the [[app]] start together. A command that \
             checks the app's results belongs in its `verify`, which runs after the input is processed"
        ),
        _ if run.diagnosis.facts.is_empty() => return None,
        _ => format!("the service fails without faults ({why}). Check it, and the delivery's `match` and `filter`"),
    };
    let facts: String =
        run.diagnosis.facts.iter().filter(|_| kind != Verify.name()).flat_map(|fact| ["\n  | ", fact]).collect();
    Some(Problem::Unhealthy(message + &facts + &quoted(&trial.output)))
}

/// The requests of the affected client from the first fault on, without routine ones that succeeded.
fn next_requests(run: &Observed, faults: &[Injection]) -> Vec<String> {
    // The trial may have had other faults in earlier episodes.
    let is_listed =
        |request: &Request| request.injected && faults.iter().any(|fault| fault.selector.api == request.api);
    let mut after = run.requests.iter().skip_while(|request| !is_listed(request)).peekable();
    let Some(&hit) = after.peek() else { return Vec::new() };
    let is_routine = |request: &Request| {
        let routine = ["ApiVersions", "Metadata", "Heartbeat", "Fetch", "FindCoordinator", "ListOffsets", "SyncGroup"];
        let succeeded = request.response.as_deref().is_none_or(|response| response == "ok");
        let is_handshake = request.api == "ApiVersions" || request.response.as_deref() == Some("MEMBER_ID_REQUIRED");
        is_handshake || (succeeded && request.api != hit.api && routine.contains(&request.api.as_str()))
    };
    let step = |request: &Request| {
        let group = request.groups.first().filter(|_| request.api != "Produce");
        let subject = group.or(request.topics.first()).map(|name| format!(" {}", name.escape_debug()));
        let (abort, fault) =
            (if request.aborts { " (abort)" } else { "" }, if is_listed(request) { " (the fault)" } else { "" });
        let response = request.response.as_deref().unwrap_or("no response");
        (request.at - hit.at, format!("{}{}{abort}: {response}{fault}", request.api, subject.unwrap_or_default()))
    };
    let steps: Vec<_> =
        after.filter(|one| one.injected || (one.client == hit.client && !is_routine(one))).map(step).collect();
    let lines = steps.chunk_by(|a, b| a.1 == b.1).take(STEPS).map(|same| match same.len() {
        1 => format!("+{:.2} s {}", same[0].0, same[0].1),
        count => format!("+{:.2} s {}, {count} times", same[0].0, same[0].1),
    });
    let is_last = !run.requests.iter().any(|one| one.at > hit.at && one.api == hit.api && one.client == hit.client);
    lines.chain(is_last.then(|| format!("the client sent no further {}", hit.api))).collect()
}

/// What the requests suggest. `kind` is the violated property, `failure` or `hang`.
pub(crate) fn remedies(run: &Observed, schedule: &[Injection], kind: &str) -> Vec<String> {
    let is_unfenced = |one: &Request| one.api == "TxnOffsetCommit" && !one.is_member;
    match ProgramProperty::from_name(kind) {
        Some(AtMostOnce)
            if run.diagnosis.remedies.is_empty()
                && schedule.iter().all(|one| one.fault == Fault::Pause)
                && run.requests.iter().any(is_unfenced) =>
        {
            return vec![Remedy::FenceCommits.to_string()];
        }
        Some(AtLeastOnce | AtMostOnce) => return run.diagnosis.remedies.clone(),
        Some(DeliveryChecked | FilteredOut) => return Vec::new(),
        // A verifier does not say whether records are lost or repeated.
        Some(Verify) => return Vec::new(),
        _ => {}
    }
    let any = |test: &dyn Fn(&Request) -> bool| run.requests.iter().any(test);
    let produced = |test: &dyn Fn(&Request) -> bool| any(&|one| one.injected && one.api == "Produce" && test(one));
    let has = |test: &dyn Fn(Fault) -> bool| schedule.iter().any(|one| test(one.fault));
    let is_transactional =
        |topic: &String| any(&|one| one.api == "Produce" && !one.groups.is_empty() && one.topics.contains(topic));
    let mut uncommitted: Vec<&String> =
        run.requests.iter().filter(|one| one.uncommitted).flat_map(|one| &one.topics).collect();
    uncommitted.stable_sort();
    uncommitted.dedup();
    let aborted = any(&|one| one.aborts);
    let is_followed = |hit: &Request| {
        any(&|one| {
            one.at > hit.at
                && (&one.api, &one.client) == (&hit.api, &hit.client)
                && one.topics.iter().any(|topic| hit.topics.contains(topic))
        })
    };
    let at_request = has(&|fault| matches!(fault.family(), "unknown outcome" | "failed request" | "failover"));
    let is_slow = has(&|fault| matches!(fault, Fault::SlowResponse(_)));
    let failed =
        |one: &Request| at_request && one.acks != Some(0) && (is_slow || one.response.as_deref() != Some("ok"));
    let is_rejected = |one: &Request| {
        let errors = ["ILLEGAL_GENERATION", "REBALANCE_IN_PROGRESS", "STALE_MEMBER_EPOCH", "UNKNOWN_MEMBER_ID"];
        one.api.ends_with("OffsetCommit") && one.response.as_deref().is_some_and(|error| errors.contains(&error))
    };
    let is_never_aborted = |hit: &Request| {
        // A new InitProducerId aborts it too.
        let ends = |one: &&Request| {
            one.at > hit.at && one.groups == hit.groups && matches!(&*one.api, "EndTxn" | "InitProducerId")
        };
        hit.response.as_deref() == Some(FORCES_ABORT)
            && run.requests.iter().find(ends).is_none_or(|end| end.api == "EndTxn" && !end.aborts)
    };
    let all = [
        (produced(&|one| one.acks == Some(0)), Remedy::AcksAllForNone),
        (
            produced(&|one| one.acks == Some(1) && one.response.as_deref() == Some("ok"))
                && has(&|fault| matches!(fault, Fault::Failover { .. })),
            Remedy::AcksAllForLeader,
        ),
        (!is_slow && produced(&|one| failed(one) && one.groups.is_empty() && !is_followed(one)), Remedy::Retries),
        (produced(&|one| !one.idempotent && failed(one) && is_followed(one)), Remedy::Idempotence),
        (aborted && uncommitted.into_iter().any(is_transactional), Remedy::ReadCommitted),
        (produced(&is_never_aborted), Remedy::AbortFailed),
        (produced(&|one| one.idempotent) && is_slow, Remedy::AwaitResult),
        (["failure", "hang"].contains(&kind) && any(&is_rejected), Remedy::CatchCommitError),
        (has(&Fault::is_refusal), Remedy::CheckSends),
        (has(&|fault| fault == Fault::RegistryOutage), Remedy::RetryRegistry),
    ];
    all.into_iter().filter(|(applies, _)| *applies).map(|(_, remedy)| remedy.to_string()).collect()
}
