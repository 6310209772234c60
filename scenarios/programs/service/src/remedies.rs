//! Chooses the remedies of a program's failed run.
//!
//! The more direct evidence decides: the path of a record (`path/remedies.rs`), then the fetches and sends of the harmed records
//! (`checks/evidence.rs`), and without a delivery or a verifier the requests alone.

use tribunal_contract::SortedSet;
use tribunal_explain::remedy::Remedy;
use tribunal_language::{RequestEvent, RequestFault};
use tribunal_model::Property;
use tribunal_protocol::ErrorCode;

use crate::run::observed::{Observed, Request};

/// The errors with which a coordinator rejects the commit of a member that has lost its partitions.
const REJECTIONS: [&str; 4] =
    ["ILLEGAL_GENERATION", "REBALANCE_IN_PROGRESS", "STALE_MEMBER_EPOCH", "UNKNOWN_MEMBER_ID"];

/// The remedies for the first violation of a run, or for its failed command, in words. `faults` are those at requests that the
/// failure needs.
pub fn of_run(run: &Observed, faults: &[&RequestFault], has_registry_outage: bool) -> Vec<String> {
    use Property::{AtLeastOnce, AtMostOnce, DeliveryChecked, FilteredOut, LastValue, SilentLoss, Verify};
    if let Some(remedy) = &run.diagnosis.remedy_of_path {
        return vec![remedy.clone()];
    }
    let traffic = Traffic { run, faults, has_registry_outage };
    let of_records = run.diagnosis.remedies.clone();
    let of_requests = || traffic.remedies().into_iter().map(|remedy| remedy.to_string());
    match run.violations.first().and_then(|(name, _)| Property::of_program(name)) {
        Some(AtMostOnce) if of_records.is_empty() && traffic.has_zombie_commit() => {
            vec![Remedy::FenceCommits.to_string()]
        }
        Some(AtLeastOnce | AtMostOnce | LastValue) => of_records,
        Some(SilentLoss) => {
            let further = of_requests().filter(|remedy| !run.diagnosis.remedies.contains(remedy));
            of_records.into_iter().chain(further).collect()
        }
        // A verifier does not say whether records are lost or repeated.
        Some(DeliveryChecked | FilteredOut | Verify) => Vec::new(),
        _ => of_requests().collect(),
    }
}

/// The requests of a failed run, with the faults that hit them.
struct Traffic<'t> {
    run: &'t Observed,
    faults: &'t [&'t RequestFault],
    has_registry_outage: bool,
}

impl Traffic<'_> {
    /// The remedies whose cause the requests alone show.
    fn remedies(&self) -> Vec<Remedy> {
        let has_failover = self.faults.iter().any(|fault| fault.event == Some(RequestEvent::Failover));
        let causes = [
            (Remedy::AcksAllForNone, self.hit_produces().any(|produce| produce.acks == Some(0))),
            (
                Remedy::AcksAllForLeader,
                has_failover && self.hit_produces().any(|one| one.acks == Some(1) && is_ok(one)),
            ),
            (Remedy::Retries, self.has_abandoned_produce()),
            (Remedy::Idempotence, self.has_unsafe_retry()),
            (Remedy::ReadCommitted, self.reads_aborted_records()),
            (Remedy::AbortFailed, self.hit_produces().any(|produce| self.is_never_aborted(produce))),
            (Remedy::AwaitResult, self.has_delay() && self.hit_produces().any(|produce| produce.idempotent)),
            (
                Remedy::CatchCommitError,
                self.run.violations.is_empty() && self.run.requests.iter().any(is_rejected_commit),
            ),
            (Remedy::CheckSends, self.faults.iter().any(|fault| refuses_record(fault))),
            (Remedy::RetryRegistry, self.has_registry_outage),
        ];
        causes.into_iter().filter(|(_, is_shown)| *is_shown).map(|(remedy, _)| remedy).collect()
    }

    /// Whether only pauses have hit the program, and it commits offsets in transactions without a member id, which nothing fences.
    fn has_zombie_commit(&self) -> bool {
        let is_only_paused =
            !self.faults.is_empty() && self.faults.iter().all(|one| one.event == Some(RequestEvent::Pause));
        is_only_paused && self.run.requests.iter().any(|request| request.api == "TxnOffsetCommit" && !request.is_member)
    }

    /// The Produce requests that a fault has hit.
    fn hit_produces(&self) -> impl Iterator<Item = &Request> {
        self.run.requests.iter().filter(|request| request.injected && request.api == "Produce")
    }

    fn has_delay(&self) -> bool {
        self.faults.iter().any(|fault| fault.delay.is_some())
    }

    /// Whether a Produce that a fault has hit needs a retry from its client's point of view: it got an error or no timely response.
    fn needs_retry(&self, produce: &Request) -> bool {
        let fails_request = |fault: &&RequestFault| {
            fault.event.is_none_or(|event| event == RequestEvent::Failover) && !refuses_record(fault)
        };
        self.faults.iter().any(fails_request) && produce.acks != Some(0) && (self.has_delay() || !is_ok(produce))
    }

    /// Whether the client of a request has later sent another of the same API for one of its topics.
    fn is_followed(&self, request: &Request) -> bool {
        self.run.requests.iter().any(|later| {
            let shares_topic = later.topics.iter().any(|topic| request.topics.contains(topic));
            later.at > request.at && later.api == request.api && later.client == request.client && shares_topic
        })
    }

    /// Whether a Produce outside a transaction has failed, and was never sent again.
    fn has_abandoned_produce(&self) -> bool {
        let is_abandoned =
            |produce: &Request| produce.groups.is_empty() && self.needs_retry(produce) && !self.is_followed(produce);
        !self.has_delay() && self.hit_produces().any(is_abandoned)
    }

    /// Whether a producer without idempotence has sent a failed Produce again.
    fn has_unsafe_retry(&self) -> bool {
        // A client that has waited for a slow response has repeated nothing.
        let records = self.run.diagnosis.records.as_ref();
        let has_waited = self.has_delay() && records.is_some_and(|records| records.repeated + records.overtaken == 0);
        let is_retried =
            |produce: &Request| !produce.idempotent && self.needs_retry(produce) && self.is_followed(produce);
        !has_waited && self.hit_produces().any(is_retried)
    }

    /// Whether a transaction was aborted, and a consumer with `read_uncommitted` reads a topic that is written in transactions.
    fn reads_aborted_records(&self) -> bool {
        let requests = || self.run.requests.iter();
        let is_transactional =
            |topic| requests().any(|one| one.api == "Produce" && !one.groups.is_empty() && one.topics.contains(topic));
        let read_uncommitted =
            SortedSet::from_iter(requests().filter(|one| one.uncommitted).flat_map(|one| &one.topics));
        requests().any(|request| request.aborts) && read_uncommitted.into_iter().any(is_transactional)
    }

    /// Whether a Produce has failed with UNKNOWN_SERVER_ERROR, and its transaction was then committed or left open.
    fn is_never_aborted(&self, produce: &Request) -> bool {
        let mut later = self.run.requests.iter().filter(|one| one.at > produce.at && one.groups == produce.groups);
        let end = later.find(|request| matches!(&*request.api, "EndTxn" | "InitProducerId"));
        // A new InitProducerId aborts the transaction too.
        let is_aborted = end.is_some_and(|end| end.aborts || end.api == "InitProducerId");
        produce.response.as_deref() == Some(ErrorCode::UnknownServerError.name()) && !is_aborted
    }
}

fn is_ok(request: &Request) -> bool {
    request.response.as_deref() == Some("ok")
}

/// Whether a fault gives an error about the record itself, which no retry cures.
fn refuses_record(fault: &RequestFault) -> bool {
    matches!(fault.error, Some(ErrorCode::InvalidRecord | ErrorCode::MessageTooLarge))
}

fn is_rejected_commit(request: &Request) -> bool {
    request.api.ends_with("OffsetCommit")
        && request.response.as_deref().is_some_and(|error| REJECTIONS.contains(&error))
}
