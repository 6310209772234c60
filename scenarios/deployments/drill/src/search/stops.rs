//! The stops that need no fault. A scenario cannot show them, because it lowers what Kafka would refuse.

use std::collections::BTreeSet;

use tribunal_explain::Harm;
use tribunal_language::{Acks, Cluster, Release, ReleaseChange, Scenario, Topic};
use tribunal_reports::words::count;

use super::changes::Whose;
use super::subject::Writer;
use crate::chosen::Chosen;
use crate::origin::Origin;
use crate::placement::Internal;

const MIN_INSYNC: &str = "min.insync.replicas";

/// A stop that needs no fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stop {
    pub(super) harm: Harm,
    pub(super) why: String,
    /// The topic that causes it, and the replicas for each partition with which it ends.
    pub(super) needs: (Whose, u32),
}

/// Those of the internal topics.
pub(super) fn of_cluster(scenario: &Scenario, release: Option<Release>) -> Vec<Stop> {
    let (cluster, chosen) = (&scenario.cluster, Chosen::of(scenario, Origin::Written));
    let of_offsets = minimum_of_offsets(cluster);
    let of_transactions = cluster.settings.get("transaction.state.log.min.isr").unwrap_or(1);
    let all = [
        (Harm::ConsumersStop, Whose::Offsets, Internal::Offsets, [cluster.offsets_replicas()[0], of_offsets]),
        (
            Harm::TransactionsStop,
            Whose::Transactions,
            Internal::Transactions,
            [cluster.transaction_replicas()[0], of_transactions],
        ),
    ];
    let stop = |(harm, whose, topic, sizes): (Harm, Whose, Internal, [u32; 2])| {
        let missing = chosen.why_missing(topic, cluster.brokers).zip(chosen.in_force(topic.settings()[0]));
        let (why, replicas) = missing
            .or_else(|| Some((refusal(&format!("a partition of {}", topic.name()), sizes, release)?, sizes[1])))?;
        Some(Stop { harm, why, needs: (whose, replicas) })
    };
    all.into_iter().filter_map(stop).collect()
}

/// That of a topic's own writes.
pub(super) fn of_topic(
    cluster: &Cluster,
    topic: &Topic,
    writers: &BTreeSet<Writer>,
    release: Option<Release>,
) -> Option<Stop> {
    writers.iter().find(|writer| writer.acks == Acks::All)?;
    let lists = cluster.replicas_of(&topic.name).into_iter().flatten().enumerate();
    let shortest =
        lists.map(|(index, list)| (list.len() as u32, format!("{}/{index}", topic.name))).min_by_key(|own| own.0);
    let (replicas, whose) = shortest.unwrap_or((topic.replication, "a partition of the topic".to_owned()));
    let why = refusal(&whose, [replicas, stated_minimum(topic)], release)?;
    Some(Stop { harm: Harm::WritesStop, why, needs: (Whose::Topic, stated_minimum(topic)) })
}

/// `min.insync.replicas` as the user has it. It applies in full once a remedy has added replicas.
pub(super) fn stated_minimum(topic: &Topic) -> u32 {
    topic.settings.get(MIN_INSYNC).unwrap_or(topic.min_insync)
}

/// `min.insync.replicas` of `__consumer_offsets` as the user has it, even if the topic has fewer replicas.
pub(super) fn minimum_of_offsets(cluster: &Cluster) -> u32 {
    let is_lowered = cluster.offsets_min_insync >= cluster.offsets_replicas()[0];
    cluster.settings.get(MIN_INSYNC).filter(|_| is_lowered).unwrap_or(0).max(cluster.offsets_min_insync)
}

fn refusal(partition: &str, [replicas, minimum]: [u32; 2], release: Option<Release>) -> Option<String> {
    let release = release.filter(|release| !release.has(ReleaseChange::CappedMinInsync) && minimum > replicas)?;
    let replicas = count(replicas.into(), "replica");
    Some(format!("Kafka {release} refuses writes to {partition} with {replicas} and {MIN_INSYNC}={minimum}"))
}
