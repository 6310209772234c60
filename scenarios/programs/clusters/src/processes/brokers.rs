//! The kinds of real brokers, and the commands that start them.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde::{Deserialize, Serialize};
use tribunal_common::{Bug, Bugs, SaferPath};
use tribunal_hosts::{Launch, Role};
use tribunal_reports::{ReportError, RunFolder};
use tribunal_server::ClusterConfig;
use tribunal_world::capabilities::{Capabilities, Feature, OF_KAFKA};

use super::adapter::Adapter;
use super::cluster::Cluster;
use super::error::{ChoiceError, KafkaError, StartError};
use super::kafka::{CLUSTER_ID, Release};
use super::node::{Listener, Node};
use super::settings;

/// The file of a run's folder that lists the user's own builds of Kafka.
const HOMES: &str = "kafka-homes.json";

/// The brokers that `--world` names.
#[derive(Clone, Debug)]
pub struct Brokers {
    pub(super) name: String,
    pub(super) kind: Kind,
    /// Whether they run as simulated processes.
    pub(super) is_simulated: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Kind {
    Processes,
    /// A release, and the one that a rolling restart upgrades to.
    Kafka(Release, Option<Release>),
    Adapter(Adapter),
}

/// What one of our brokers in a child process cannot be told by Kafka's settings. Parent and child are the same build.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChildConfig {
    controllers: usize,
    dedicated: usize,
    transaction_version: i16,
    bugs: Vec<String>,
    /// The numbers of the safer paths in whose place it does what Kafka does.
    skipped_paths: Vec<u8>,
}

impl ChildConfig {
    /// The number of dedicated controllers in the cluster.
    pub fn dedicated(&self) -> usize {
        self.dedicated
    }

    /// Adds it to the child's configuration.
    pub fn apply(&self, config: &mut ClusterConfig) {
        config.controllers = Some(self.controllers);
        let settings = &mut config.settings;
        settings.transactions.version = self.transaction_version;
        settings.bugs =
            self.bugs.iter().filter_map(|id| Bug::from_id(id)).fold(settings.bugs, |bugs, bug| bugs.with(bug));
        let skipped = self.skipped_paths.iter().copied().filter_map(SaferPath::from_site);
        settings.bugs = skipped.fold(settings.bugs, Bugs::skipping);
    }
}

impl Brokers {
    /// Reads a value of `--world`. `homes` are installations of Kafka. `None` if the name is not one of real brokers.
    ///
    /// # Errors
    /// If the version, an installation or the adapter file is wrong.
    pub fn named(name: &str, homes: &[impl AsRef<Path>]) -> Result<Option<Brokers>, ChoiceError> {
        let installed = homes.iter().map(|home| Release::at(home.as_ref())).collect::<Result<Vec<_>, _>>()?;
        let release = |version: &str| match installed.iter().find(|release| release.version == version) {
            Some(release) => Ok(release.clone()),
            None => Release::of(version),
        };
        let (kind, versions) = match (name, name.split_once(':'), &installed[..]) {
            ("processes", ..) => (Some(Kind::Processes), ""),
            ("kafka", _, [only]) => return Brokers::named(&format!("kafka:{}", only.version), homes),
            ("kafka", ..) => return Err(ChoiceError::NoRelease),
            (_, Some(("kafka", versions)), _) => match versions.split_once("..") {
                Some((old, new)) => (Some(Kind::Kafka(release(old)?, Some(release(new)?))), versions),
                None => (Some(Kind::Kafka(release(versions)?, None)), versions),
            },
            (_, Some(("adapter", file)), _) => (Some(Kind::Adapter(Adapter::load(Path::new(file))?)), ""),
            _ => (None, ""),
        };
        match installed.iter().find(|release| versions.split("..").all(|version| version != release.version)) {
            Some(Release { version, .. }) => Err(ChoiceError::UnusedHome { version: version.clone() }),
            None => Ok(kind.map(|kind| Brokers { name: name.to_owned(), kind, is_simulated: false })),
        }
    }

    /// The values of `--kafka-home` with which the run in a folder was made.
    ///
    /// # Errors
    /// If their file is damaged.
    pub fn stored_homes(folder: &Path) -> Result<Vec<PathBuf>, ChoiceError> {
        let Ok(text) = std::fs::read(folder.join(HOMES)) else { return Ok(Vec::new()) };
        serde_json::from_slice(&text).map_err(|error| ChoiceError::StoredHomes { path: folder.join(HOMES), error })
    }

    pub(super) fn write_homes(&self, folder: &RunFolder) -> Result<(), ReportError> {
        let homes = Vec::from_iter(self.releases().filter_map(|release| Some(release.home()?.to_string_lossy())));
        if homes.is_empty() { Ok(()) } else { folder.write_text(HOMES, &serde_json::json!(homes).to_string()) }
    }

    /// The version of the Java that runs simulated brokers.
    pub(crate) fn java_version(&self) -> Option<String> {
        self.releases().next()?.java_version()
    }

    /// The same as simulated processes.
    pub(crate) fn simulated(self) -> Result<Brokers, KafkaError> {
        let kind = match self.kind {
            Kind::Kafka(first, second) => Kind::Kafka(first.simulated()?, second.map(Release::simulated).transpose()?),
            other => other,
        };
        Ok(Brokers { name: self.name, kind, is_simulated: true })
    }

    pub(crate) fn is_adapter(&self) -> bool {
        matches!(self.kind, Kind::Adapter(_))
    }

    pub(super) fn releases(&self) -> impl Iterator<Item = &Release> {
        let both = if let Kind::Kafka(first, second) = &self.kind { [Some(first), second.as_ref()] } else { [None; 2] };
        both.into_iter().flatten()
    }

    pub(crate) fn is_upgrade(&self) -> bool {
        self.releases().count() > 1
    }

    /// The value of `--world`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether they are our own, in which bugs can be planted.
    pub fn are_ours(&self) -> bool {
        matches!(self.kind, Kind::Processes)
    }

    /// Checks for Java and downloads Kafka, if they are needed.
    ///
    /// # Errors
    /// What is missing, and what to do.
    pub fn install(&self) -> Result<(), KafkaError> {
        self.releases().try_for_each(Release::install)
    }

    /// What they can do.
    pub fn capabilities(&self) -> Capabilities {
        let all = if self.is_simulated { Capabilities::SIMULATED_PROCESSES } else { Capabilities::CHILD_PROCESSES };
        let oldest = self.releases().map(|release| release.number).min().unwrap_or_default();
        let since =
            [((3, 3), Feature::FeatureLevels), ((3, 9), Feature::DynamicQuorum), ((4, 1), Feature::ShareGroups)];
        let all = since
            .into_iter()
            .filter(|(first, _)| oldest < *first)
            .fold(all, |all, (_, feature)| all.without(&[feature]));
        match &self.kind {
            Kind::Kafka(release, _) if release.number < (4, 0) => all.without(&[Feature::ConsumerProtocol]),
            Kind::Adapter(adapter) if !adapter.kafka_log_format => all
                .without(&[Feature::DataLoss, Feature::KafkaFiles, Feature::DedicatedControllers])
                .at_most(adapter.max_brokers),
            Kind::Adapter(adapter) => {
                all.without(&[Feature::DedicatedControllers, Feature::KafkaFiles]).at_most(adapter.max_brokers)
            }
            Kind::Kafka(..) => all,
            Kind::Processes => all.without(&OF_KAFKA),
        }
    }
}

impl Cluster {
    /// Whether a workload or a user's program may use a share group. Kafka 4.1 has them only with their feature level.
    pub(super) fn has_share_groups(&self) -> bool {
        self.plan.workloads.iter().any(|workload| workload.share_group().is_some())
            || self
                .plan
                .cluster
                .features
                .as_ref()
                .is_some_and(|features| features.0.contains_key(tribunal_language::Features::SHARE))
            || self.program.is_some() && self.release().is_some_and(|release| release.number >= (4, 2))
    }

    /// The release that a broker has if it starts now.
    pub(super) fn release(&self) -> Option<&Release> {
        let Kind::Kafka(first, second) = &self.brokers.kind else { return None };
        Some(second.as_ref().filter(|_| self.is_upgrading.get()).unwrap_or(first))
    }

    /// Writes a broker's configuration, and returns the command that starts it.
    pub(super) fn command(&self, node: &Node) -> Result<Launch, StartError> {
        if let Some(release) = self.release() {
            return Ok(release.command(self, node)?);
        }
        if let Kind::Adapter(adapter) = &self.brokers.kind {
            return adapter.command(self, node).map(|command| Launch::new(Role::Broker(node.id), command));
        }
        let cluster = &self.plan.cluster;
        let weaknesses = cluster.with_weaknesses(Bugs::NONE);
        let skipped = SaferPath::OPTIONAL.into_iter().filter(|path| !weaknesses.takes(*path));
        let child = ChildConfig {
            controllers: cluster.controllers as usize,
            dedicated: cluster.dedicated() as usize,
            transaction_version: cluster.transaction_version as i16,
            bugs: self.bugs.iter().map(|bug| bug.id().to_owned()).collect(),
            skipped_paths: skipped.map(|path| path as u8).collect(),
        };
        let peers = self.nodes.iter().map(|peer| {
            let address = if peer.id == node.id {
                peer.own(Listener::Client).to_string()
            } else {
                peer.advertised(Listener::Peer)
            };
            format!("{}@{address}", peer.id.0)
        });
        let mut command = Command::new(std::env::current_exe().map_err(StartError::OwnPathUnknown)?);
        command.args(["serve", "--log", "info", "--cluster-id", CLUSTER_ID, "--node-id", &node.id.0.to_string()]);
        command.args([
            "--peers",
            &peers.collect::<Vec<_>>().join(","),
            "--advertised",
            &node.advertised(Listener::Client),
        ]);
        command
            .args(["--child", &serde_json::to_string(&child).expect("it has plain values"), "--data"])
            .arg(node.visible(&node.data()));
        command.arg("--config-file").arg(node.write_config(&settings::properties(self, node, Vec::new()))?);
        Ok(Launch::new(Role::Broker(node.id), command))
    }
}
