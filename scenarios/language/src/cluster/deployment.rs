//! `deployment = { … }` of the cluster.

use crate::syntax::key_by_name::settable;
use crate::syntax::keys::{Context, tables, write_inline};
use crate::syntax::units::word_value;

/// What runs, drills and remedies need to know about the real cluster that a scenario describes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Deployment {
    /// Its release of Kafka.
    pub release: Option<String>,
    /// The ids of the brokers whose storage does not outlive their pod.
    pub ephemeral_brokers: Vec<u32>,
    /// What an import has guessed.
    pub assumed: Vec<Aspect>,
    /// What its user cannot change.
    pub unchangeable: Vec<Aspect>,
    /// Whether the dedicated controllers stand for ZooKeeper's servers; none is false.
    pub zookeeper: Option<bool>,
    /// Its risks that the scenario cannot show, a sentence each.
    pub risks: Option<Vec<String>>,
    /// Its other settings and features that the scenario lacks.
    pub not_simulated: Option<Vec<String>>,
}

/// A part of a deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Aspect {
    /// The number of brokers.
    Brokers,
    /// `broker.session.timeout.ms`.
    BrokerSession,
    /// The number and the racks of the controllers.
    Controllers,
    /// The settings of producers.
    Producers,
    /// The racks of the brokers.
    Racks,
    /// The topics and their settings.
    Topics,
    /// The version of the chart or operator, which decides how the files are read.
    Version,
}

word_value! {
    Aspect, "a part of a deployment, such as \"controllers\"", {
        "brokers" => Aspect::Brokers, "broker-session" => Aspect::BrokerSession, "controllers" => Aspect::Controllers,
        "producers" => Aspect::Producers, "racks" => Aspect::Racks, "topics" => Aspect::Topics, "version" => Aspect::Version,
    };
}

tables! {
    Deployment, "a table such as { release = \"3.9.1\", ephemeral_brokers = [1, 2, 3] }", |this, v| {
        v.key("release", "Its release of Kafka. It decides on eligible leader replicas, the transaction protocol and the weaknesses of the brokers.", &mut this.release);
        v.key("ephemeral_brokers", "Ids of the brokers whose storage does not outlive their pod. A drill wipes their disks when it replaces the pod.", &mut this.ephemeral_brokers);
        v.key("assumed", "What an import has guessed: \"brokers\", \"broker-session\", \"controllers\", \"producers\", \"racks\" or \"topics\". A drill says which results depend on it.", &mut this.assumed);
        v.key("unchangeable", "Those of the same that no remedy may change, as in a managed service. With \"racks\", a remedy adds equally many brokers to each rack.", &mut this.unchangeable);
        v.key("zookeeper", "Whether the dedicated controllers stand for ZooKeeper's servers, and broker.session.timeout.ms for zookeeper.session.timeout.ms.", &mut this.zookeeper);
        v.key("risks", "Risks that the scenario cannot show, a sentence each. A drill ranks them with those that it measures.", &mut this.risks);
        v.key("not_simulated", "Other settings and features that the scenario lacks. A drill names them after its risks.", &mut this.not_simulated);
    };
}

impl Deployment {
    /// The value as a file has it.
    pub fn to_toml(&self) -> String {
        write_inline(self)
    }

    pub(crate) fn check(&self, cx: &mut Context, brokers: u32) {
        if let Some(id) = self.ephemeral_brokers.iter().find(|id| !(1..=brokers).contains(id)) {
            let label = format!("the ids of the brokers are 1 to {brokers}");
            cx.error_at(
                "cluster.deployment",
                format!("`ephemeral_brokers` names broker {id}, which does not exist"),
                label,
            );
        }
    }
}

settable!(Deployment);
