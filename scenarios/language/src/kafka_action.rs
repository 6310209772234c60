//! Actions that only Apache Kafka has: changed broker settings, client quotas, failed log directories, voters and feature levels.

use toml::Spanned;
use toml::de::DeValue;

use super::action::{defaults, tables};
use super::disk_action::DiskLoss;
use super::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use super::settings::Settings;
use super::target::{Partition, Target};

/// An action that our broker does not implement.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum KafkaAction {
    /// Settings of brokers change.
    AlterBroker(AlterBroker),
    /// One log directory of a broker fails.
    FailLogDir(FailLogDir),
    /// Clients get a quota.
    Quota(Quota),
    /// Feature levels are raised.
    UpgradeFeatures(super::features::Features),
    /// The voters of a dynamic quorum change.
    Voters(VoterChange, Controller),
}

/// What happens to a controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum VoterChange {
    /// It becomes a voter.
    Add,
    /// It becomes an observer.
    Remove,
    /// It loses its disk, and votes again with a new one.
    Replace,
}

/// `add_controller`, `remove_controller` or `replace_controller = { controller }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Controller {
    /// Which one.
    pub controller: Target,
}

/// `alter_broker = { broker, settings, at_restart }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct AlterBroker {
    /// The brokers; none changes the default of the whole cluster.
    pub broker: Option<Target>,
    /// The new values.
    pub settings: Settings,
    /// Whether they go into `server.properties` instead of a request.
    pub at_restart: bool,
}

/// `fail_log_dir = { broker, dir, partition, disk }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FailLogDir {
    /// The broker.
    pub broker: Target,
    /// The number of the directory, from 1; none is that of `partition`, or else the first.
    pub dir: Option<u32>,
    /// A partition in the directory.
    pub partition: Option<Partition>,
    /// The state of the directory after its repair.
    pub disk: DiskLoss,
}

/// `quota = { of, client_id, producer_byte_rate, consumer_byte_rate, request_percentage }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct Quota {
    /// The clients of workloads that each get the quota.
    pub of: Option<Target>,
    /// The `client.id` of a user's program that gets it.
    pub client_id: Option<String>,
    /// The bytes per second that a client may write to each broker.
    pub producer_byte_rate: Option<u64>,
    /// The bytes per second that it may fetch from each broker.
    pub consumer_byte_rate: Option<u64>,
    /// The percentage of one thread's time that its requests may take at each broker.
    pub request_percentage: Option<u32>,
}

/// The quotas of a client, by their names in [`Quota::NAMES`].
pub type QuotaLimits = std::collections::BTreeMap<&'static str, u64>;

impl Quota {
    /// Kafka's names of the limits.
    pub const NAMES: [&str; 3] = ["producer_byte_rate", "consumer_byte_rate", "request_percentage"];

    /// The given limits by Kafka's names.
    pub fn limits(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let all = [self.producer_byte_rate, self.consumer_byte_rate, self.request_percentage.map(u64::from)];
        Quota::NAMES.into_iter().zip(all).filter_map(|(name, limit)| Some((name, limit?)))
    }
}

impl KafkaAction {
    /// The key of the action in a file.
    pub fn name(&self) -> &'static str {
        match self {
            KafkaAction::AlterBroker(_) => "alter_broker",
            KafkaAction::FailLogDir(_) => "fail_log_dir",
            KafkaAction::Quota(_) => "quota",
            KafkaAction::UpgradeFeatures(_) => "upgrade_features",
            KafkaAction::Voters(VoterChange::Add, _) => "add_controller",
            KafkaAction::Voters(VoterChange::Remove, _) => "remove_controller",
            KafkaAction::Voters(VoterChange::Replace, _) => "replace_controller",
        }
    }

    /// The action in a sentence. `who` names the nodes of its target.
    pub fn sentence(&self, who: &str) -> String {
        match self {
            KafkaAction::AlterBroker(alter) => {
                let values = Vec::from_iter(alter.settings.0.iter().map(|(name, value)| format!("{name}={value}")));
                let who = if alter.broker.is_some() { who } else { "all brokers" };
                let when = if alter.at_restart { ", from the next start on" } else { "" };
                format!("an administrator sets {} for {who}{when}", values.join(", "))
            }
            KafkaAction::FailLogDir(_) => format!("a log directory of {who} fails"),
            KafkaAction::UpgradeFeatures(features) => format!("an administrator upgrades to {features}"),
            KafkaAction::Voters(VoterChange::Add, _) => format!("an administrator adds {who} to the voters"),
            KafkaAction::Voters(VoterChange::Remove, _) => format!("an administrator removes {who} from the voters"),
            KafkaAction::Voters(VoterChange::Replace, _) => {
                format!("the disk of {who} fails, and an administrator replaces that voter")
            }
            KafkaAction::Quota(quota) => {
                let values = Vec::from_iter(quota.limits().map(|(name, limit)| format!("{name}={limit}")));
                format!("an administrator sets {} for {}", values.join(", "), quota.client_id.as_deref().unwrap_or(who))
            }
        }
    }
}

impl crate::Action {
    /// The names and values of the broker settings that it changes.
    pub fn broker_settings(&self) -> impl Iterator<Item = (&String, &String)> {
        let settings = match self {
            Self::Kafka { what: KafkaAction::AlterBroker(alter), .. } => Some(&alter.settings.0),
            _ => None,
        };
        settings.into_iter().flatten()
    }
}

defaults! {
    Controller Controller { controller: Target::Controller };
    FailLogDir FailLogDir { broker: Target::Any, dir: None, partition: None, disk: DiskLoss::Kept };
}

tables! {
    AlterBroker, "a table such as { settings = { \"num.replica.fetchers\" = 2 } }", |this, v| {
        v.key("broker", "The brokers; the default of the whole cluster if left out.", &mut this.broker);
        v.required("settings", "The new values, by Kafka's names.", &mut this.settings);
        v.key(
            "at_restart",
            "Whether they go into server.properties, and apply once another fault restarts the broker. Read-only settings need it.",
            &mut this.at_restart,
        );
    };
    Controller, "a table such as { controller = \"controller 3\" }", |this, v| {
        v.required("controller", "Such as \"controller 3\", or \"controller\" for the active one. \"controllers\" adds all that do not vote.", &mut this.controller);
    };
    FailLogDir, "a table such as { broker = \"leader:orders/0\", partition = \"orders/0\" }", |this, v| {
        v.required("broker", "The broker. When the fault ends, it restarts with the directory repaired.", &mut this.broker);
        v.key("dir", "Number of the directory, up to `log_dirs` of the cluster; 1 if left out.", &mut this.dir);
        v.key("partition", "Instead of `dir`: the directory that holds this partition.", &mut this.partition);
        v.key("disk", "State of the directory after the repair: \"kept\", or \"wiped\" for a new disk.", &mut this.disk);
    };
    Quota, "a table such as { of = \"producers\", producer_byte_rate = \"100KiB/s\" }", |this, v| {
        v.key("of", "The clients, such as \"producers:orders\" or \"members:billing\". Each has its own quota.", &mut this.of);
        v.key("client_id", "Instead of `of`: the client.id of your program.", &mut this.client_id);
        v.key("producer_byte_rate", "Bytes per second that a client may write to each broker.", &mut this.producer_byte_rate);
        v.key("consumer_byte_rate", "Bytes per second that it may fetch from each broker.", &mut this.consumer_byte_rate);
        v.key("request_percentage", "Percentage of one thread's time that it may take at each broker.", &mut this.request_percentage);
    };
}
