//! Chooses the remedies of a program's failed run.
//!
//! The more direct evidence decides: the path of a record (`path/remedies.rs`), then the fetches and sends of the harmed records
//! (`checks/evidence.rs`), and without a delivery or a verifier the requests alone.

use tribunal_contract::StableSort;
use tribunal_explain::remedy::Remedy;
use tribunal_language::{RequestEvent, RequestFault};
use tribunal_model::Property;
use tribunal_protocol::ErrorCode;

use crate::run::observed::{Observed, Request};

/// The remedies for the first violation, or for the failed command. `faults` are those at requests that the failure needs.
pub fn of_run(run: &Observed, faults: &[&RequestFault], has_registry_outage: bool) -> Vec<String> {
    use Property::*;
    let is_unfenced = |one: &Request| one.api == "TxnOffsetCommit" && !one.is_member;
    let is_only_paused = !faults.is_empty() && faults.iter().all(|one| one.event == Some(RequestEvent::Pause));
    match run.violations.first().and_then(|(name, _)| Property::of_program(name)) {
        _ if let Some(remedy) = &run.diagnosis.remedy_of_path => vec![remedy.clone()],
        Some(AtMostOnce)
            if run.diagnosis.remedies.is_empty() && is_only_paused && run.requests.iter().any(is_unfenced) =>
        {
            vec![Remedy::FenceCommits.to_string()]
        }
        Some(SilentLoss) => {
            let mut all = of_requests(run, faults, has_registry_outage);
            all.retain(|one| !run.diagnosis.remedies.contains(one));
            [run.diagnosis.remedies.clone(), all].concat()
        }
        Some(AtLeastOnce | AtMostOnce | LastValue) => run.diagnosis.remedies.clone(),
        // A verifier does not say whether records are lost or repeated.
        Some(DeliveryChecked | FilteredOut | Verify) => Vec::new(),
        _ => of_requests(run, faults, has_registry_outage),
    }
}

fn of_requests(run: &Observed, faults: &[&RequestFault], has_registry_outage: bool) -> Vec<String> {
    let is_refusal =
        |fault: &RequestFault| matches!(fault.error, Some(ErrorCode::InvalidRecord | ErrorCode::MessageTooLarge));
    let any = |test: &dyn Fn(&Request) -> bool| run.requests.iter().any(test);
    let produced = |test: &dyn Fn(&Request) -> bool| any(&|one| one.injected && one.api == "Produce" && test(one));
    let has = |test: &dyn Fn(&RequestFault) -> bool| faults.iter().any(|one| test(one));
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
    let at_request =
        has(&|fault| fault.event.is_none_or(|event| event == RequestEvent::Failover) && !is_refusal(fault));
    let is_slow = has(&|fault| fault.delay.is_some());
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
        hit.response.as_deref() == Some(ErrorCode::UnknownServerError.name())
            && run.requests.iter().find(ends).is_none_or(|end| end.api == "EndTxn" && !end.aborts)
    };
    // A client that has waited for a slow response has repeated nothing.
    let is_waited_out = is_slow && run.diagnosis.records.as_ref().is_some_and(|own| own.repeated + own.overtaken == 0);
    let all = [
        (produced(&|one| one.acks == Some(0)), Remedy::AcksAllForNone),
        (
            produced(&|one| one.acks == Some(1) && one.response.as_deref() == Some("ok"))
                && has(&|fault| fault.event == Some(RequestEvent::Failover)),
            Remedy::AcksAllForLeader,
        ),
        (!is_slow && produced(&|one| failed(one) && one.groups.is_empty() && !is_followed(one)), Remedy::Retries),
        (!is_waited_out && produced(&|one| !one.idempotent && failed(one) && is_followed(one)), Remedy::Idempotence),
        (aborted && uncommitted.into_iter().any(is_transactional), Remedy::ReadCommitted),
        (produced(&is_never_aborted), Remedy::AbortFailed),
        (produced(&|one| one.idempotent) && is_slow, Remedy::AwaitResult),
        (run.violations.is_empty() && any(&is_rejected), Remedy::CatchCommitError),
        (has(&is_refusal), Remedy::CheckSends),
        (has_registry_outage, Remedy::RetryRegistry),
    ];
    all.into_iter().filter(|(applies, _)| *applies).map(|(_, remedy)| remedy.to_string()).collect()
}
