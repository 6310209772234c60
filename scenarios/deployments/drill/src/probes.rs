//! The clients that a row adds, so that a weak partition of an internal topic has a user.
//!
//! The name of a group or a transactional id decides which partition stores its state. The user's own names may miss the weak one.

use toml_edit::{Array, InlineTable};
use tribunal_language::{Cluster, Commit, Scenario};

use crate::draft::{Draft, seconds, set, table};
use crate::load::{self, KEYS};
use crate::placement::{Internal, weak_partitions};
use crate::search::Reader;

/// The topic and the transactional id with which a drill tries transactions if the user's clients have none.
const ADDED_TRANSACTIONS: &str = "drill-transactions";
/// The name with which a drill adds groups of its own, to try commits.
const ADDED_GROUP: &str = "drill-commits";

/// A group or a transactional producer.
#[derive(Clone, PartialEq)]
pub(crate) struct Probe {
    pub(crate) internal: Internal,
    pub(crate) name: String,
    pub(crate) reading: Reading,
}

/// How a probe's group commits.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Reading {
    /// After each poll, so that it stops when its commits do.
    Steady,
    /// Before each record. Apart from one whose commit has failed, it gets a record again only if a commit is lost.
    AtMostOnce,
    /// As a group of the user does.
    As(Reader),
}

impl Reading {
    fn keys(self) -> InlineTable {
        let commit = match self {
            Reading::AtMostOnce | Reading::As(Reader { commit: Commit::Before, .. }) => "before",
            Reading::As(Reader { commit: Commit::Auto, .. }) => "auto",
            Reading::Steady | Reading::As(_) => "after",
        };
        let is_latest = matches!(self, Reading::As(own) if !own.resets_to_earliest);
        let mut keys =
            table! { "members" => 1, "commit" => commit, "from" => if is_latest { "latest" } else { "earliest" } };
        keys.extend((self == Reading::AtMostOnce).then_some(("max_poll_records", 1)));
        keys
    }
}

impl Probe {
    /// A client on whichever partition.
    pub(crate) fn anywhere(internal: Internal) -> Probe {
        let name = match internal {
            Internal::Offsets => ADDED_GROUP,
            Internal::Transactions => ADDED_TRANSACTIONS,
        };
        Probe { internal, name: name.to_owned(), reading: Reading::Steady }
    }

    /// A client on a partition. None if the topic has fewer.
    pub(crate) fn on(cluster: &Cluster, internal: Internal, partition: u32) -> Option<Probe> {
        let count = match internal {
            Internal::Offsets => None,
            Internal::Transactions => cluster.settings.get("transaction.state.log.num.partitions"),
        };
        let count = Some(count.unwrap_or(cluster.offsets_partitions)).filter(|count| partition < *count)? as i32;
        let stem = Probe::anywhere(internal).name;
        let mut names = (1..1_000_000).map(|number| format!("{stem}-{number}"));
        let name = names.find(|name| tribunal_core::partition_of(name, count) == partition as i32)?;
        Some(Probe { name, ..Probe::anywhere(internal) })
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

    /// Adds the client to a row, with a topic that outlasts the crash of a broker, or with `is_severe` any faults of zones and
    /// any power loss.
    pub(crate) fn add(&self, draft: &mut Draft, scenario: &Scenario, is_severe: bool) {
        let is_in = |tables: &[InlineTable], key, name: &str| {
            tables.iter().any(|table| table.get(key).and_then(|own| own.as_str()) == Some(name))
        };
        // The file of an earlier drill has it already.
        if is_in(&draft.topics, "name", &self.name) {
            return;
        }
        // Each has its own topic, because an outage is measured over all clients of a partition.
        let (name, cluster) = (&self.name, &scenario.cluster);
        let replicas = i64::from(cluster.brokers.min(3));
        let mut topic = table! { "name" => name, "partitions" => 1, "replication" => replicas, "min_insync" => (replicas - 1).max(1) };
        let mut producer = table! {
            "kind" => "producer", "topic" => name, "rate" => "10/s", "keys" => KEYS, "start" => seconds(load::start(scenario)),
        };
        if is_severe {
            set(&mut topic, table! { "min_insync" => 1, "unclean_election" => false, "flush" => "every-write" });
            // Otherwise it would stay with a leader that is cut off, and write nothing.
            set(&mut producer, table! { "rate" => "4/s", "metadata_max_age" => "5s" });
        }
        draft.topics.push(topic);
        match self.internal {
            Internal::Offsets => {
                let mut group = table! { "kind" => "group", "group" => name, "topics" => Array::from_iter([name]) };
                set(&mut group, self.reading.keys());
                group.extend(is_severe.then_some(("metadata_max_age", "5s")));
                draft.workloads.push(group);
            }
            Internal::Transactions => _ = producer.insert("transactional_id", name.into()),
        }
        draft.workloads.push(producer);
    }
}
