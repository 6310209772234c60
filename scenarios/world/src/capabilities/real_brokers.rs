//! What can be observed and checked from outside a broker.

use tribunal_common::ObsKind;
use tribunal_contract::SortedSet;
use tribunal_language::{Action, Cluster, Plan};
use tribunal_model::{Property, PropertyKind};

/// Whether clients, the proxy or the brokers' metadata show this kind of observation.
pub(crate) fn is_observed(kind: ObsKind) -> bool {
    use ObsKind::*;
    let of_brokers = [
        Appended,
        BrokerFenced,
        BrokerRegistered,
        ControllerActive,
        FollowerStarted,
        HighWatermarkAdvanced,
        IsrExpanded,
        IsrShrunk,
        LeaderElected,
        LogStartMoved,
        NotEnoughReplicas,
        OffsetCommitted,
        PartitionCommitted,
        TransactionWritten,
        TransactionalOffset,
    ];
    let of_clients = [
        AttemptFailed,
        ClientOpened,
        CommitAbandoned,
        CommitAnswered,
        CommitFetched,
        ConsumerAssigned,
        HeadersRead,
        MessageAccepted,
        MessageFound,
        MessageReported,
        OffsetReset,
        OutboxDrained,
        OutboxOpened,
        PartitionsAssigned,
        PartitionsLost,
        PartitionsRevoked,
        ProduceRetried,
        RecordAcknowledged,
        RecordFailed,
        RecordGivenUp,
        RecordPolled,
        RecordProcessed,
        RecordSent,
        TransactionAborted,
        TransactionBegun,
        TransactionCommitted,
    ];
    of_brokers.contains(&kind) || of_clients.contains(&kind)
}

/// Whether the run's own checks can decide a property without the brokers' internals. `checks/external.rs` adds the
/// properties for which a cluster has the input.
pub(crate) fn is_checked(property: Property) -> bool {
    use Property::*;
    match property {
        OffsetLookup | QuorumConsistentCommittedData => false,
        AtMost | CommittedOffsetsKept | GroupStuck | HangingTransaction | NoProgress | OutboxStuck | Panic
        | RetainedAsSet | StaticMemberFenced => true,
        _ => property.kind() == PropertyKind::Validation,
    }
}

/// Notes on what a plan says and a real cluster leaves out.
pub(crate) fn notes(plan: &Plan, can: crate::capabilities::Capabilities) -> impl Iterator<Item = String> {
    let usual = Cluster::default();
    macro_rules! changed {
        ($($key:ident),*) => { [$((plan.cluster.$key != usual.$key).then_some(stringify!($key))),*] };
    }
    let keys = changed!(fetch_sessions_from, rare_paths, snapshot_every, truncation);
    let of_machines = changed!(clock_skew, disk_throughput, link_spread, sync_latency)
        .map(|key| key.filter(|_| !can.has(crate::capabilities::Feature::MachineFaults)));
    // Kafka counts it in minutes, and refuses smaller segments.
    let inexact = [
        (!plan.cluster.offsets_retention.as_millis().is_multiple_of(60_000)).then_some("offsets_retention"),
        (plan.cluster.offsets_segment_bytes < 1 << 20).then_some("offsets_segment_bytes"),
    ];
    let bounds = plan
        .expect
        .at_most
        .iter()
        .filter(|bound| bound.error.is_none() && !bound.event.is_some_and(|kind| can.observes(kind)));
    let bounds = bounds.filter_map(|bound| bound.event.map(ObsKind::name).or(bound.request.map(|api| api.name())));
    let serve = &plan.live.serve;
    let of_serve = [
        ("date", serve.date.is_some()),
        ("variables", serve.variables.is_some()),
        ("programs", serve.programs.is_some()),
        ("portable", serve.portable.is_some()),
        ("tries", serve.tries.is_some()),
    ];
    let is_simulated = can.has(crate::capabilities::Feature::ProcessFaults);
    let has_request_quota = plan
        .faults
        .iter()
        .any(|fault| matches!(&fault.action, Action::Quota(quota) if quota.request_percentage.is_some()));
    let lists: [(_, SortedSet<_>); 4] = [
        (
            "keys of [serve] without effect in real time",
            of_serve.into_iter().filter(|(_, is_set)| *is_set && !is_simulated).map(|(key, _)| key).collect(),
        ),
        (
            "quotas that throttle far less than in real time, because computing takes no simulated time",
            (has_request_quota && is_simulated).then_some("request_percentage").into_iter().collect(),
        ),
        (
            "keys of [cluster] without effect here",
            keys.into_iter()
                .chain(of_machines)
                .chain(inexact)
                .flatten()
                .filter(|_| !can.has(crate::capabilities::Feature::Internals))
                .collect(),
        ),
        ("`at_most` is not checked here for", bounds.collect()),
    ];
    lists
        .into_iter()
        .filter(|(_, names)| !names.is_empty())
        .map(|(what, names)| format!("{what}: {}", Vec::from_iter(names).join(", ")))
}
