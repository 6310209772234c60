//! The scenario that every row of a drill starts from: the user's cluster under load, without faults.

use std::collections::BTreeMap;

use tribunal_explain::remedy::{Place, clients_of};
use tribunal_language::{Aspect, Budget, Cluster, Rate, Scenario, Topic};
use tribunal_reports::words::list;

use crate::chosen::Chosen;
use crate::damage::Lagging;
use crate::distinct::distinct;
use crate::draft::Draft;

pub(crate) struct Base {
    pub(crate) name: String,
    pub(crate) draft: Draft,
    /// The draft with its settings resolved. Topics and workloads have the same order in both.
    pub(crate) scenario: Scenario,
    /// The topics, with those that a large cluster leaves out.
    pub(crate) all_topics: Vec<Topic>,
    /// For each topic that a large cluster leaves out, the topic of its kind that runs.
    pub(crate) stand_ins: BTreeMap<String, String>,
    /// The user's rates that the runs have lowered, by the index of the workload. `None` if the runs must keep every rate.
    pub(crate) lowered_rates: Option<BTreeMap<usize, Rate>>,
    /// The user's error budget. The draft lacks it.
    pub(crate) budget: Option<Budget>,
    /// The cluster as the user has it, with the replica lists of all topics.
    pub(crate) whole: Cluster,
    pub(crate) chosen: Chosen,
    /// The replicas that are out of sync, by the partitions of the runs. The draft has whole lists, and each variant shortens them.
    pub(crate) lagging: Lagging,
    /// The keys that the user has written and the drill does not follow, a sentence each.
    pub(crate) unused_keys: Vec<String>,
    /// Whatever else differs from the user's input.
    pub(crate) notes: Vec<String>,
}

impl Base {
    pub(crate) fn has_zookeeper(&self) -> bool {
        self.scenario.cluster.deployment.iter().any(|known| known.zookeeper == Some(true))
    }

    /// What the user calls a member of the quorum.
    pub(crate) fn voter(&self) -> &'static str {
        if self.has_zookeeper() { "ZooKeeper server" } else { "controller" }
    }

    /// Whether the only topic is the import's example, which the user's cluster does not have.
    pub(crate) fn has_example_topic(&self) -> bool {
        self.all_topics.len() == 1
            && self.whole.replicas_of(&self.all_topics[0].name).is_none()
            && self.scenario.cluster.deployment.iter().any(|known| known.assumed.contains(&Aspect::Topics))
    }

    /// Where the user sets a setting that these tables have, such as "for producers".
    pub(crate) fn whose(&self, name: &str, places: &[Place]) -> String {
        let is_of_controllers = name.starts_with("controller.") || name.starts_with("broker.session.");
        let is_of_both = name.starts_with("unclean.") && self.scenario.cluster.dedicated() > 0 && !self.has_zookeeper();
        let names = list(distinct(places.iter().map(|place| match *place {
            Place::Cluster if is_of_controllers => "the controllers",
            Place::Cluster if is_of_both && self.may_change(Aspect::Controllers) => "the brokers and controllers",
            Place::Cluster => "the brokers",
            Place::Topic(_) if self.has_example_topic() => "your topics",
            Place::Topic(at) => &self.scenario.topics[at].name,
            Place::Workload(at) => clients_of(&self.scenario.workloads[at]),
        })));
        match places[0] {
            Place::Cluster => format!("on {names}"),
            Place::Topic(_) if self.all_topics.len() > self.scenario.topics.len() => {
                format!("for {names} and the topics of that kind")
            }
            _ => format!("for {names}"),
        }
    }

    /// Whether the user's platform lets a remedy change this part.
    pub(crate) fn may_change(&self, aspect: Aspect) -> bool {
        self.scenario.cluster.deployment.iter().all(|known| !known.unchangeable.contains(&aspect))
    }
}
