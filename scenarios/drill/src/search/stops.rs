//! The stops that need no fault. A scenario cannot show them, because it lowers what Kafka would refuse.

use std::collections::BTreeSet;

use tribunal_language::internal::{Acks, Cluster, Scenario, Topic};
use tribunal_reports::words::count;

use super::harm::Harm;
use super::subject::Writer;
use crate::base::Origin;
use crate::chosen::Chosen;
use crate::placement::Internal;

const MIN_INSYNC: &str = "min.insync.replicas";
/// From this release on, a partition needs no more in-sync replicas than it has replicas.
const CAPS_MINIMUM: (u32, u32) = (3, 7);

/// Those of the internal topics, each with the reason.
pub(super) fn of_cluster(scenario: &Scenario, release: Option<(u32, u32)>) -> Vec<(Harm, String)> {
    let (cluster, chosen) = (&scenario.cluster, Chosen::of(scenario, Origin::Written));
    let of_offsets = cluster.settings.get(MIN_INSYNC).unwrap_or(cluster.offsets_min_insync);
    let of_transactions = cluster.settings.get("transaction.state.log.min.isr").unwrap_or(1);
    let all = [
        (Harm::ConsumersStop, Internal::Offsets, [cluster.offsets_replicas()[0], of_offsets]),
        (Harm::TransactionsStop, Internal::Transactions, [cluster.transaction_replicas()[0], of_transactions]),
    ];
    let why = |topic: Internal, sizes| {
        chosen.why_missing(topic, cluster.brokers).or_else(|| refusal(topic.name(), sizes, release))
    };
    all.into_iter().filter_map(|(harm, topic, sizes)| Some((harm, why(topic, sizes)?))).collect()
}

/// That of a topic's own writes.
pub(super) fn of_topic(
    cluster: &Cluster,
    topic: &Topic,
    writers: &BTreeSet<Writer>,
    release: Option<(u32, u32)>,
) -> Option<(Harm, String)> {
    writers.iter().find(|writer| writer.acks == Acks::All)?;
    let shortest = cluster.replicas_of(&topic.name).and_then(|lists| lists.iter().map(|list| list.len() as u32).min());
    let sizes = [shortest.unwrap_or(topic.replication), topic.settings.get(MIN_INSYNC).unwrap_or(topic.min_insync)];
    Some((Harm::WritesStop, refusal("the topic", sizes, release)?))
}

fn refusal(topic: &str, [replicas, minimum]: [u32; 2], release: Option<(u32, u32)>) -> Option<String> {
    let (major, minor) = release.filter(|release| *release < CAPS_MINIMUM && minimum > replicas)?;
    let replicas = count(replicas.into(), "replica");
    Some(format!(
        "Kafka {major}.{minor} refuses writes to a partition of {topic} with {replicas} and {MIN_INSYNC}={minimum}"
    ))
}
