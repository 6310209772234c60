//! The clients that a row adds, so that a weak partition of an internal topic has a user.
//!
//! The name of a group or a transactional id decides which partition stores its state. The user's own names may miss the weak one.

use tribunal_language::internal::{Cluster, Scenario};

use crate::draft::{Draft, seconds, table};
use crate::load::{self, KEYS, is_reserved};
use crate::placement::{Internal, weak_partitions};

/// The topic and the transactional id with which a drill tries transactions if the user's clients have none.
pub(crate) const ADDED_TRANSACTIONS: &str = "drill-transactions";
const ADDED_GROUP: &str = "drill-commits";

/// A group or a transactional producer.
#[derive(Clone, PartialEq)]
pub(crate) struct Probe {
    pub(crate) internal: Internal,
    pub(crate) name: String,
}

impl Probe {
    /// A client on whichever partition.
    pub(crate) fn anywhere(internal: Internal) -> Probe {
        let name = match internal {
            Internal::Offsets => ADDED_GROUP,
            Internal::Transactions => ADDED_TRANSACTIONS,
        };
        Probe { internal, name: name.to_owned() }
    }

    /// A client on a partition of a topic that has replica lists.
    pub(crate) fn on(cluster: &Cluster, internal: Internal, partition: u32) -> Option<Probe> {
        let (count, stem) = (cluster.replicas_of(internal.name())?.len() as i32, Probe::anywhere(internal).name);
        let mut names = (1..1_000_000).map(|number| format!("{stem}-{number}"));
        let name = names.find(|name| tribunal_core::partition_of(name, count) == partition as i32)?;
        Some(Probe { internal, name })
    }

    /// A client on the smallest partition, if others have more replicas.
    pub(crate) fn on_smallest(cluster: &Cluster, internal: Internal) -> Option<Probe> {
        let lists = cluster.replicas_of(internal.name())?;
        let (index, list) = (0..).zip(lists).min_by_key(|(_, list)| list.len())?;
        Probe::on(cluster, internal, index).filter(|_| (list.len() as u32) < internal.replicas(cluster)[0])
    }

    /// For each internal topic, a client on the weak partition that keeps the fewest replicas without a zone, if those are too few.
    pub(crate) fn of_zone(cluster: &Cluster, zone: &str) -> Vec<Probe> {
        let (weak, left) = (weak_partitions(cluster, &[]), |list: &[u32]| {
            list.iter().filter(|id| cluster.rack_of(**id) != Some(zone)).count() as u32
        });
        let probes = Internal::BOTH.into_iter().filter_map(|internal| {
            let own = weak.iter().filter(|one| one.weakness.internal == Some(internal));
            let weakest = own.filter(|one| left(one.list) < one.weakness.least).min_by_key(|one| left(one.list))?;
            Probe::on(cluster, internal, weakest.index)
        });
        probes.collect()
    }

    /// Adds the client to a row. With `loses_zone`, the topic of a transactional producer must outlast the loss of a zone.
    pub(crate) fn add(&self, draft: &mut Draft, scenario: &Scenario, loses_zone: bool) {
        let is_in = |tables: &[toml_edit::InlineTable], key, name| {
            tables.iter().any(|table| table.get(key).and_then(|own| own.as_str()) == Some(name))
        };
        // The file of an earlier drill has it already.
        if ["group", "transactional_id"].iter().any(|key| is_in(&draft.workloads, key, &self.name)) {
            return;
        }
        match self.internal {
            // It commits after each poll, so it stops when its commits do.
            Internal::Offsets => {
                let mut names = scenario.topics.iter().map(|topic| &topic.name);
                let topics = toml_edit::Array::from_iter(names.find(|name| !is_reserved(&scenario.workloads, name)));
                draft.workloads.push(table! { "kind" => "group", "group" => &self.name, "topics" => topics });
            }
            Internal::Transactions => {
                let (topic, replicas) = (ADDED_TRANSACTIONS, i64::from(scenario.cluster.brokers.min(3)));
                let least = if loses_zone { 1 } else { (replicas - 1).max(1) };
                if !is_in(&draft.topics, "name", topic) {
                    draft.topics.push(
                        table! { "name" => topic, "partitions" => 1, "replication" => replicas, "min_insync" => least },
                    );
                }
                draft.workloads.push(table! {
                    "kind" => "producer", "topic" => topic, "transactional_id" => &self.name, "rate" => "10/s",
                    "keys" => KEYS, "start" => seconds(load::start(scenario)),
                });
            }
        }
    }
}
