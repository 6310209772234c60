//! What the groups and listeners of a plan promise.

use tribunal_contract::Span;
use tribunal_language::{Commit, From, Group, Plan, Workload};
use tribunal_model::{GroupPromise, ListenerPromise};
use tribunal_protocol::Str;

/// The promises of the applications of the plan's groups. Of a compacted topic, one replica may have records that another
/// one has compacted away, and a group reads from whichever leads: there, `poll-skip` judges what its members miss.
pub(crate) fn promises(plan: &Plan) -> Vec<GroupPromise> {
    let is_kept = |name: &&String| !plan.topics.iter().any(|topic| topic.name == **name && topic.cleanup.compacts());
    let promise = |workload: &Workload| match workload {
        Workload::Group(group) if group.share.is_none() => Some(GroupPromise {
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
pub(crate) fn least_retention(plan: &Plan) -> Span {
    // Stamps are whole milliseconds.
    plan.cluster.offsets_retention - plan.cluster.clock_skew.times(2) - Span::from_millis(1)
}

/// The promises of the plan's listeners.
pub(crate) fn listeners(plan: &Plan) -> Vec<ListenerPromise> {
    let promise = |workload: &Workload| match workload {
        Workload::Group(Group { group, listener: Some(listener), .. }) => Some(ListenerPromise {
            group: Str::from(group.as_str()),
            in_order: listener.error_handler.as_ref().is_some_and(|handler| handler.in_order && !handler.replay),
            waits: listener.recovery().retries().waits(),
            in_topics: listener.retry_topics.is_some(),
        }),
        _ => None,
    };
    plan.workloads.iter().filter_map(promise).collect()
}
