//! What can be injected, observed and checked from outside a broker.

use tribunal_common::ObsKind;
use tribunal_contract::SortedSet;
use tribunal_language::plan::Plan;
use tribunal_language::{Action, Cluster, Condition, DiskLoss, Fault, Trigger, Workload};
use tribunal_model::{Property, PropertyKind};

/// The first thing in a plan that real brokers do not allow, and its line. The line is 0 for a workload.
pub fn unsupported(plan: &Plan) -> Option<(String, u32)> {
    let has_registry = plan.workloads.iter().any(|workload| matches!(workload, Workload::Registry(_)));
    let of_fault = plan.faults.iter().find_map(|fault| Some((format!("`{}`", unsupported_key(fault)?), fault.line)));
    let shared = plan.annex().machine_bandwidth.map(|_| ("`machine_bandwidth`".to_owned(), 0));
    let fuzzed = (plan.annex().fuzz_clients > 0).then(|| ("`fuzz_clients`".to_owned(), 0));
    of_fault.or(shared).or(fuzzed).or(has_registry.then(|| ("a registry workload".to_owned(), 0)))
}

fn unsupported_key(Fault { trigger, action, .. }: &Fault) -> Option<&'static str> {
    // Clients run on the kernel, so every fault of their machines works.
    let of_broker = action.targets().iter().any(|target| !target.is_client() && target.app().is_none());
    Some(match (trigger, action) {
        (Trigger::When(Condition::Observed { event, .. }), _) if !is_observed(*event) => event.name(),
        (_, Action::Reset(reset)) if reset.half_open => "half_open",
        (_, Action::RollingRestart(rolling)) if rolling.truncation.is_some() => "truncation",
        _ if !of_broker => return None,
        (_, Action::Crash { what, .. }) if what.zombie => "zombie",
        (_, Action::Crash { what, .. }) if what.mid_step => "mid_step",
        (_, Action::Crash { what, .. }) if what.metadata => "metadata",
        (_, Action::Crash { what, .. }) if what.disk == DiskLoss::Old => "disk = \"old\"",
        (
            _,
            Action::Clock(_)
            | Action::Corrupt(_)
            | Action::Decommission(_)
            | Action::Disk(_)
            | Action::FullDisk { .. }
            | Action::SlowCpu { .. }
            | Action::SlowDisk { .. }
            | Action::StallDisk { .. },
        ) => action.name(),
        _ => return None,
    })
}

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
        | StaticMemberFenced => true,
        _ => property.kind() == PropertyKind::Validation,
    }
}

/// Notes on what a plan says and a real cluster leaves out.
pub(crate) fn notes(plan: &Plan) -> impl Iterator<Item = String> {
    let usual = Cluster::default();
    macro_rules! changed {
        ($($key:ident),*) => { [$((plan.cluster.$key != usual.$key).then_some(stringify!($key))),*] };
    }
    let keys = changed!(
        clock_skew,
        disk_throughput,
        fetch_sessions_from,
        link_spread,
        offsets_retention,
        rare_paths,
        snapshot_every,
        sync_latency,
        truncation
    );
    let bounds = plan.expect.at_most.iter().filter(|bound| !bound.event.is_some_and(is_observed));
    let bounds = bounds.filter_map(|bound| bound.event.map(ObsKind::name).or(bound.request.map(|api| api.name())));
    let lists: [(_, SortedSet<_>); 2] = [
        ("keys of [cluster] without effect here", keys.into_iter().flatten().collect()),
        ("`at_most` is not checked here for", bounds.collect()),
    ];
    lists
        .into_iter()
        .filter(|(_, names)| !names.is_empty())
        .map(|(what, names)| format!("{what}: {}", Vec::from_iter(names).join(", ")))
}
