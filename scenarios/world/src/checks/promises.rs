//! What the groups and listeners of a plan promise.

use tribunal_contract::Span;
use tribunal_language::internal::{Action, Commit, Fault, From, Group, Plan, Topic, Workload};
use tribunal_model::{GroupPromise, ListenerPromise};
use tribunal_protocol::Str;

/// The promises of the applications of the plan's groups. Of a compacted topic, one replica may have records that another
/// one has compacted away, and a group reads from whichever leads: there, `poll-skip` judges what its members miss.
pub(super) fn promises(plan: &Plan) -> Vec<GroupPromise> {
    let is_kept = |name: &&String| !plan.topics.iter().any(|topic| topic.name == **name && topic.cleanup.compacts());
    let promise = |workload: &Workload| match workload {
        Workload::Group(group) => Some(GroupPromise {
            group: Str::from(group.group.as_str()),
            topics: group.topics.iter().filter(is_kept).map(|topic| Str::from(topic.as_str())).collect(),
            at_least_once: matches!(group.commit, Commit::After | Commit::Auto) && group.from == From::Earliest,
            at_most_once: group.commit == Commit::Before,
        }),
        _ => None,
    };
    plan.workloads.iter().filter_map(promise).collect()
}

/// The least time for which offsets are kept. One broker's clock stamps a commit, and another one's may let it expire.
pub(super) fn least_retention(plan: &Plan) -> Span {
    // Stamps are whole milliseconds.
    let mut off = (plan.cluster.clock_skew.times(2) + Span::from_millis(1)).as_nanos();
    for fault in &plan.faults {
        if let Action::Clock(clock) = &fault.action {
            // A drift may last through the end of the run, which takes less than an hour.
            let drifted =
                (plan.duration + Span::from_secs(3_600)).as_millis() * u64::from(clock.drift_ppm.unsigned_abs());
            off = off.saturating_add(clock.offset.0.unsigned_abs()).saturating_add(drifted);
        }
    }
    Span::from_nanos(plan.cluster.offsets_retention.as_nanos().saturating_sub(off))
}

/// Where records may be lost or replaced, the offsets that a listener has reported mean nothing at the end.
pub(crate) fn why_listener_is_unchecked(plan: &Plan, group: &Group) -> Option<String> {
    // Retry topics and dead letters have the name of their source, and a suffix.
    let is_own = |topic: &&Topic| group.topics.iter().any(|source| topic.name.starts_with(source));
    if let Some(weak) =
        plan.topics.iter().filter(is_own).find(|topic| topic.unclean_election || topic.cleanup.compacts())
    {
        return Some(format!(
            "{} {}",
            weak.name,
            if weak.unclean_election { "has unclean elections" } else { "is compacted" }
        ));
    }
    let loses_data = |fault: &Fault| match &fault.action {
        Action::Crash { what, .. } => {
            what.power == tribunal_language::Power::Lost || what.disk != tribunal_language::DiskLoss::Kept
        }
        Action::Corrupt(_) | Action::Disk(_) | Action::RestartLoop(_) | Action::RollingRestart(_) => true,
        _ => false,
    };
    (!plan.cluster.fault_atlas && plan.faults.iter().any(loses_data))
        .then(|| "a fault may lose records without the fault atlas".to_owned())
}

/// The promises of the plan's listeners.
pub(crate) fn listeners(plan: &Plan) -> Vec<ListenerPromise> {
    // A key may move to a partition that is added.
    let adds = |fault: &Fault| matches!(&fault.action, Action::AlterTopic(alter) if alter.partitions.is_some());
    let stays = !plan.faults.iter().any(adds);
    let promise = |workload: &Workload| match workload {
        Workload::Group(own @ Group { group, listener: Some(listener), .. })
            if why_listener_is_unchecked(plan, own).is_none() =>
        {
            Some(ListenerPromise {
                group: Str::from(group.as_str()),
                in_order: stays
                    && listener.error_handler.as_ref().is_some_and(|handler| handler.in_order && !handler.replay),
                waits: listener.recovery().retries().waits(),
                in_topics: listener.retry_topics.is_some(),
            })
        }
        _ => None,
    };
    plan.workloads.iter().filter_map(promise).collect()
}
