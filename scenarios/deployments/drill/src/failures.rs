//! The failures of a drill, with the targets that a cluster's topology gives them.

use clap::ValueEnum;
use tribunal_contract::StableSort;
use tribunal_explain::Harm;
use tribunal_language::{Cluster, Commit, Scenario};

use crate::aims::{self, Aim, Partition};
use crate::causes::Cause;
use crate::clients::{ShortBootstrap, short_bootstraps};
use crate::distinct::distinct;
use crate::load::{groups, hiding_stops, producers, weak_acks};
use crate::nodes::{self, Node};
use crate::placement::Internal;
use crate::probes::Probe;
use crate::sequence::{Sequence, Sought};
use crate::unlucky::hides_zones;

/// A kind of failure. `docs/reference/drills.md` describes each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[expect(missing_docs, reason = "clap would print a line for each variant in the help")]
pub enum Kind {
    BrokerCrash,
    BrokerIsolated,
    BrokerPause,
    BrokerPowerLoss,
    MachineLoss,
    ZoneLoss,
    ControllerLoss,
    GroupCoordinatorCrash,
    TransactionCoordinatorCrash,
    BrokerRollingRestart,
    ConsumerRollingRestart,
    ConsumerCrash,
    BootstrapLoss,
    DiskFull,
    DiskStall,
    SlowLink,
    ControllerMaintenance,
    BrokerMaintenance,
    LaggingFollower,
    LossSearch,
    ZoneSearch,
}

/// One row of a drill.
#[derive(Clone)]
pub(crate) struct Failure {
    pub(crate) kind: Kind,
    /// The name of its scenario and file.
    pub(crate) name: String,
    pub(crate) title: String,
    pub(crate) target: Target,
    /// The clients that it adds to the load.
    pub(crate) probes: Vec<Probe>,
    /// What the search of the whole cluster has found with it.
    pub(crate) sought: Option<Sought>,
    /// Whether it leaves out the producers that would hide a stop of those with `acks=all`.
    pub(crate) has_only_acks_all: bool,
    /// Whether topics without replica lists get the worst that Kafka may choose. All variants then have their leader where it hits.
    pub(crate) is_unlucky: bool,
    /// How many times as long as usual its faults last.
    pub(crate) stretch: u64,
    /// Why the chosen world cannot inject it.
    pub(crate) refusal: Option<String>,
}

impl Failure {
    /// A failure that only hits its target, and has the name of its kind.
    pub(crate) fn plain(kind: Kind, target: Target) -> Failure {
        Failure {
            kind,
            name: kind.name(),
            title: kind.name(),
            target,
            probes: Vec::new(),
            sought: None,
            has_only_acks_all: false,
            is_unlucky: false,
            stretch: 1,
            refusal: None,
        }
    }
}

#[derive(Clone, PartialEq)]
pub(crate) enum Target {
    /// A zone, in a cluster that has none.
    NoZone,
    Broker(u32),
    Leader(Partition),
    /// The coordinator of this group or transactional id.
    Coordinator(String),
    /// The coordinator of this group, and later its members.
    CoordinatorAndMembers(String),
    /// The machine of this node, with all nodes on it.
    Machine(Node),
    Zone(String),
    /// The brokers that some clients know at their start, and later those clients.
    Bootstrap(ShortBootstrap),
    /// The faults that the search of the whole cluster has found.
    Found(Sequence),
    /// Whatever must fail so that this cause loses records of this partition.
    Loss(Cause, Partition),
}

impl Target {
    /// The zone that fails first.
    pub(crate) fn zone(&self) -> Option<&str> {
        match self {
            Target::Zone(zone) => Some(zone),
            Target::Found(sequence) => sequence.faults.first()?.1.zone(),
            _ => None,
        }
    }

    /// The nodes of the machine or the zones that it hits. None for any other target.
    pub(crate) fn nodes(&self, cluster: &Cluster) -> Vec<u32> {
        match self {
            Target::Machine(node) => node.machine(cluster),
            Target::Zone(zone) => nodes::in_zone(cluster, zone),
            Target::Found(sequence) => {
                let zones = sequence.faults.iter().filter_map(|(_, hit)| hit.zone());
                zones.flat_map(|zone| nodes::in_zone(cluster, zone)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Whether it may hit several brokers of which Kafka's placement does not know that they fail together.
    fn is_unknown_to_placement(&self, cluster: &Cluster) -> bool {
        let brokers = self.nodes(cluster).into_iter().filter(|id| *id <= cluster.brokers).count();
        match self {
            Target::Machine(_) => brokers > 1,
            Target::Zone(_) => brokers > 1 && hides_zones(cluster),
            // Its zones are not known until the search has run.
            Target::Found(_) => hides_zones(cluster),
            _ => false,
        }
    }
}

impl Kind {
    /// Its name, as `--only` takes it.
    fn name(self) -> String {
        self.to_possible_value().expect("no kind is skipped").get_name().to_owned()
    }

    /// Whether its result depends on the zones and machines of the nodes, or on the brokers that clients know.
    pub(crate) fn depends_on_location(self) -> bool {
        matches!(self, Kind::MachineLoss | Kind::ZoneLoss | Kind::ZoneSearch | Kind::BootstrapLoss)
    }

    /// Whether several replicas of a partition may be away, in different zones.
    pub(crate) fn hits_several(self) -> bool {
        matches!(self, Kind::BrokerMaintenance | Kind::LaggingFollower) || self.seeks_loss()
    }

    /// Whether it takes so much away that only its losses say something about the cluster.
    pub(crate) fn seeks_loss(self) -> bool {
        matches!(self, Kind::LossSearch | Kind::ZoneSearch)
    }

    /// Whether a sound cluster may stop too.
    pub(crate) fn may_stop(self) -> bool {
        self.hits_several() || matches!(self, Kind::BrokerIsolated | Kind::ControllerMaintenance | Kind::DiskStall)
    }

    /// Whether a sound cluster may have some of a harm in this failure, so that only a comparison shows a risk.
    pub(crate) fn is_relative(self, harm: Harm) -> bool {
        let comes_with_any_failover =
            matches!(harm, Harm::LongWait | Harm::Redelivery | Harm::ReplacedClients | Harm::FailedSends);
        comes_with_any_failover || (harm.is_stop() && self.may_stop())
    }

    /// Whether brokers are away without closing their connections.
    pub(crate) fn is_silent(self) -> bool {
        matches!(self, Kind::BrokerPause | Kind::BrokerPowerLoss | Kind::MachineLoss | Kind::ZoneLoss)
    }

    fn title(self, who: &str) -> String {
        match self {
            Kind::BrokerCrash | Kind::GroupCoordinatorCrash | Kind::TransactionCoordinatorCrash => {
                format!("{who} crashes")
            }
            Kind::BrokerIsolated => format!("{who} is isolated"),
            Kind::BrokerPause => format!("{who} pauses"),
            Kind::BrokerPowerLoss | Kind::ZoneLoss => format!("{who} loses power"),
            Kind::BootstrapLoss => format!("clients start without {who}"),
            Kind::ControllerLoss => "the active controller crashes".to_owned(),
            Kind::BrokerRollingRestart => "rolling restart of brokers".to_owned(),
            Kind::ConsumerRollingRestart => "rolling restart of consumers".to_owned(),
            Kind::ConsumerCrash => "a consumer crashes".to_owned(),
            Kind::DiskFull => "a disk fills".to_owned(),
            Kind::DiskStall => "a disk stalls".to_owned(),
            Kind::SlowLink => format!("{who}'s links take 200 ms"),
            Kind::ControllerMaintenance => format!("{who} crashes while a controller is down"),
            Kind::BrokerMaintenance => format!("{who} crashes while a follower is down"),
            Kind::LaggingFollower => format!("{who} crashes after a follower has lagged"),
            Kind::LossSearch | Kind::MachineLoss | Kind::ZoneSearch => who.to_owned(),
        }
    }
}

/// The failures of the user's cluster, or of a variant of it.
pub(crate) fn all(scenario: &Scenario) -> Vec<Failure> {
    let mut all = Vec::new();
    for &kind in Kind::value_variants() {
        let word = kind.name();
        let usual = targets(kind, scenario).into_iter().map(|(target, who)| (target, kind.title(&who), false));
        let hidden = hidden_stops(kind, scenario).into_iter().map(|(target, title)| (target, title, true));
        for (nth, (target, title, has_only_acks_all)) in (1..).zip(usual.chain(hidden)) {
            // The name of a rack or topic need not be a valid name of a scenario.
            let name =
                if nth > 1 || matches!(target, Target::Zone(_)) { format!("{word}-{nth}") } else { word.clone() };
            let probes = probes(&target, scenario);
            let is_unlucky = target.is_unknown_to_placement(&scenario.cluster);
            all.push(Failure { name, title, has_only_acks_all, is_unlucky, probes, ..Failure::plain(kind, target) });
        }
    }
    all
}

/// The partitions without a spare replica whose topics are written both with and without `acks=all`, each with a title.
fn hidden_stops(kind: Kind, scenario: &Scenario) -> Vec<(Target, String)> {
    let mut aims = if kind == Kind::BrokerCrash { aims::all(scenario) } else { Vec::new() };
    aims.retain(|aim| {
        (2..=aim.topic.min_insync).contains(&aim.replicas)
            && hiding_stops(scenario).any(|(_, own)| own.topic == aim.topic.name)
    });
    let title = |aim: &Aim<'_>| format!("a leader of {} crashes (acks=all)", aim.called(scenario));
    aims.iter().map(|aim| (Target::Leader(aim.partition()), title(aim))).collect()
}

fn probes(target: &Target, Scenario { cluster, .. }: &Scenario) -> Vec<Probe> {
    match target {
        Target::Zone(zone) => Probe::of_zone(cluster, zone),
        Target::Coordinator(name) | Target::CoordinatorAndMembers(name) => {
            let all = Internal::BOTH.into_iter().filter_map(|internal| Probe::on_smallest(cluster, internal));
            all.chain([Probe::anywhere(Internal::Transactions)]).filter(|probe| probe.name == *name).collect()
        }
        _ => Vec::new(),
    }
}

/// Each target, with the words for it.
fn targets(kind: Kind, scenario: &Scenario) -> Vec<(Target, String)> {
    let (cluster, mut aims) = (&scenario.cluster, aims::all(scenario));
    if kind == Kind::BrokerIsolated {
        aims.stable_sort_by_key(|aim| aim.replicas == 1 || weak_acks(scenario, &aim.topic.name).is_none());
    } else if matches!(kind, Kind::BrokerMaintenance | Kind::LaggingFollower) {
        aims.stable_sort_by_key(|aim| aim.replicas == 1);
    }
    let leader = |aim: &Aim<'_>| (Target::Leader(aim.partition()), format!("a leader of {}", aim.called(scenario)));
    let mut all = vec![(aims.first().map_or(Target::Broker(1), |aim| leader(aim).0), "a broker".to_owned())];
    let others = aims.iter().skip(1);
    match kind {
        Kind::BrokerCrash | Kind::BrokerIsolated | Kind::BrokerPowerLoss => {
            all.extend(others.filter(|aim| !aim.is_everywhere(scenario)).map(leader));
            all.extend(other_kind_of_broker(kind, scenario));
        }
        Kind::BrokerMaintenance | Kind::LaggingFollower => {
            all.extend(others.filter(|aim| aim.replicas > 1).map(leader))
        }
        // With three voters on brokers, this is the maintenance of a broker.
        Kind::ControllerMaintenance if cluster.dedicated() == 0 => all.clear(),
        Kind::ZoneLoss => {
            all = Vec::from_iter(
                cluster.rack_names().into_iter().map(|zone| (Target::Zone(zone.to_owned()), format!("zone {zone}"))),
            );
            all.extend(all.is_empty().then(|| (Target::NoZone, "a zone".to_owned())));
        }
        Kind::MachineLoss => return machines(scenario),
        Kind::BootstrapLoss => {
            let with_words = |short: ShortBootstrap| {
                let words = nodes::names(cluster, &short.brokers);
                (Target::Bootstrap(short), words)
            };
            return short_bootstraps(scenario).into_iter().map(with_words).collect();
        }
        Kind::ZoneSearch => {
            return vec![(Target::Found(Sequence::example(cluster)), "the search of the whole cluster".to_owned())];
        }
        Kind::GroupCoordinatorCrash => return group_coordinators(scenario),
        Kind::TransactionCoordinatorCrash => return transaction_coordinators(scenario),
        Kind::LossSearch => {
            let allowed = aims.iter().flat_map(|aim| aim.losses(scenario).map(move |cause| (cause, aim)));
            return allowed
                .map(|(cause, aim)| (Target::Loss(cause, aim.partition()), search_title(cause, &aim.called(scenario))))
                .collect();
        }
        _ => {}
    }
    all
}

/// What the loss of a machine takes away. Machines that are equal in this share a row.
#[derive(PartialEq)]
struct MachineKind {
    voters: usize,
    /// The number of different values of `broker.rack` among its brokers.
    racks: usize,
    brokers: usize,
    ephemeral_brokers: usize,
    /// For each topic with replica lists, the fewest running replicas that one of its partitions keeps.
    replicas_left: Vec<usize>,
}

impl MachineKind {
    fn of(cluster: &Cluster, nodes: &[u32]) -> MachineKind {
        let brokers = Vec::from_iter(nodes.iter().copied().filter(|id| *id <= cluster.brokers));
        let is_left = |id: &&u32| !nodes.contains(id) && !cluster.down_nodes().contains(id);
        let fewest_left = |lists: &[Vec<u32>]| lists.iter().map(|list| list.iter().filter(is_left).count()).min();
        let with_lists = cluster.assignment.iter().flat_map(|assignment| assignment.topics());
        MachineKind {
            voters: cluster.controller_ids().filter(|id| nodes.contains(id)).count(),
            racks: distinct(brokers.iter().map(|id| cluster.configured_rack(*id))).len(),
            brokers: brokers.len(),
            ephemeral_brokers: brokers.iter().filter(|id| cluster.ephemeral_brokers().contains(id)).count(),
            replicas_left: with_lists.filter_map(|(_, lists)| fewest_left(lists)).collect(),
        }
    }
}

/// One shared machine of each kind, with the title of its row.
fn machines(Scenario { cluster, .. }: &Scenario) -> Vec<(Target, String)> {
    let mut kinds = Vec::new();
    let mut all = Vec::new();
    for ids in cluster.shared_machines().iter().filter(|ids| ids.len() > 1) {
        let kind = MachineKind::of(cluster, ids);
        if !kinds.contains(&kind) {
            kinds.push(kind);
            let lowest = ids.iter().copied().fold(u32::MAX, u32::min);
            let then = if lowest > cluster.brokers { ", then a broker crashes" } else { "" };
            let title = format!("the machine of {} loses power{then}", nodes::names(cluster, ids));
            all.push((Target::Machine(Node::of(cluster, lowest)), title));
        }
    }
    all
}

/// Whether a write needs every replica.
pub(crate) fn has_no_spare([replicas, least]: [u32; 2]) -> bool {
    replicas <= least
}

/// The kind of broker that the other rows hit only by chance.
fn other_kind_of_broker(kind: Kind, scenario: &Scenario) -> Option<(Target, String)> {
    let (cluster, ephemeral) = (&scenario.cluster, scenario.cluster.ephemeral_brokers());
    match kind {
        Kind::BrokerCrash if (1..cluster.brokers).contains(&cluster.controllers) => {
            Some((Target::Broker(cluster.brokers), "a broker that is no controller".to_owned()))
        }
        Kind::BrokerPowerLoss if ephemeral.len() < cluster.brokers as usize => {
            Some((Target::Broker(*ephemeral.first()?), "a broker with ephemeral storage".to_owned()))
        }
        _ => None,
    }
}

/// One for each way of committing and each protocol.
fn group_coordinators(scenario: &Scenario) -> Vec<(Target, String)> {
    let (mut kinds, mut all) = (Vec::new(), Vec::new());
    for (_, group) in groups(scenario) {
        if !kinds.contains(&(group.commit, group.protocol)) {
            kinds.push((group.commit, group.protocol));
            let who = if all.is_empty() {
                "a group coordinator".to_owned()
            } else {
                format!("the coordinator of {}", group.group)
            };
            all.push((Target::Coordinator(group.group.clone()), who));
        }
    }
    // Members may read on without a coordinator while their leaders stay, but they cannot join again.
    if scenario.cluster.brokers > 1 && has_no_spare(scenario.cluster.offsets_replicas()) {
        let added = Probe::on_smallest(&scenario.cluster, Internal::Offsets).map(|probe| probe.name);
        let own = groups(scenario).next().map(|(_, group)| group.group.clone());
        let target = added.or(own).map(Target::CoordinatorAndMembers);
        all.extend(target.map(|target| (target, "the coordinator of restarting consumers".to_owned())));
    }
    all
}

fn transaction_coordinators(scenario: &Scenario) -> Vec<(Target, String)> {
    let own = producers(&scenario.workloads).find_map(|(_, producer)| producer.transactional_id.clone());
    let is_weak = scenario.cluster.brokers > 1 && has_no_spare(scenario.cluster.transaction_replicas());
    let weakest = Probe::on_smallest(&scenario.cluster, Internal::Transactions).filter(|_| is_weak);
    let added = (is_weak || has_transactions(scenario)).then(|| Probe::anywhere(Internal::Transactions).name);
    let id = weakest.map(|probe| probe.name).or(own).or(added);
    Vec::from_iter(id.map(|id| (Target::Coordinator(id), "a transaction coordinator".to_owned())))
}

/// Whether the records of a topic are written or read in transactions.
pub(crate) fn is_transactional(scenario: &Scenario, topic: &String) -> bool {
    producers(&scenario.workloads).any(|(_, own)| own.topic == *topic && own.transactional_id.is_some())
        || groups(scenario).any(|(_, own)| {
            own.commit == Commit::Transaction && own.topics.iter().chain(&own.to).any(|name| name == topic)
        })
}

pub(crate) fn has_transactions(scenario: &Scenario) -> bool {
    scenario.topics.iter().any(|topic| is_transactional(scenario, &topic.name))
}

fn search_title(cause: Cause, topic: &str) -> String {
    match cause {
        Cause::WeakAcks => format!("a leader of {topic} is cut off and crashes"),
        Cause::UncleanElections => format!("all in-sync replicas of {topic} crash"),
        Cause::MinInsyncOne => format!("the last in-sync replica of {topic} loses its disk"),
        Cause::EphemeralStorage => format!("all pods that hold {topic} are replaced"),
        _ => format!("a leader of {topic} loses its disk"),
    }
}
