//! Counts a cluster's brokers and controllers, and finds their racks.

use tribunal_contract::{SortedMap, SortedSet, StableSort};
use tribunal_language::{Aspect, MAX_BROKERS, MAX_VOTERS};

use crate::brokers::{self, Broker};
use crate::model::{Cluster, Deployment, Node, Racks, Role, is_unresolved};
use crate::quorum::Quorum;
use crate::remarks::{Remarks, counted, joined};

pub(crate) struct Topology {
    pub(crate) brokers: u32,
    /// The voters that are brokers, and those that are not.
    pub(crate) combined: u32,
    pub(crate) dedicated: u32,
    pub(crate) has_zookeeper: bool,
    pub(crate) racks: Vec<String>,
    pub(crate) controller_racks: Vec<String>,
    pub(crate) ephemeral_brokers: Vec<u32>,
    /// The scenario's id for each real id.
    pub(crate) ids: SortedMap<u32, u32>,
    /// The lines that describe the real cluster.
    pub(crate) summary: [String; 3],
}

impl Topology {
    /// `replication` is the largest replication factor in the files, and `assigned` are the ids in replica lists.
    pub(crate) fn of(
        cluster: &Cluster,
        replication: u32,
        assigned: &SortedSet<u32>,
        deployment: &mut Deployment,
    ) -> Topology {
        let quorum = Quorum::of(cluster, &mut deployment.remarks);
        let (mut each, beyond) = brokers::named(cluster, quorum, assigned, deployment);
        let named = beyond.saturating_add(each.len() as u32);
        let (real, how) = count_brokers(cluster, quorum, replication, named, &mut deployment.remarks);
        let brokers = real.min(MAX_BROKERS);
        each.resize(brokers as usize, Broker::default());
        let mut of_racks = Remarks::default();
        let racks = racks(&each, !assigned.is_empty(), deployment, &mut of_racks);
        let remarks = &mut deployment.remarks;
        remarks.extend(&of_racks);
        let ids = SortedMap::from_iter(each.iter().zip(1..).filter_map(|(one, id)| Some((one.id?, id))));
        if (brokers > 1 || !assigned.is_empty()) && ids.iter().any(|(real, id)| real != id) {
            let shown = each.iter().map(|one| one.id.map_or("?".to_owned(), |id| id.to_string()));
            remarks.say(format!("brokers 1 to {brokers} of the scenario are your ids {}", joined(shown, each.len())));
        }
        if brokers < real {
            remarks.say(format!("the scenario has {MAX_BROKERS} of the {real} brokers, which is the limit"));
        }
        let (combined, dedicated, controllers) = voters(quorum, brokers, remarks);
        let controller_racks = controller_racks(cluster, dedicated, remarks);
        if dedicated > 0 && controller_racks.is_empty() && !racks.is_empty() {
            remarks.say("the controllers' racks are unknown, so they are spread over the brokers' racks; `controller_racks` sets them");
        }
        let mut sizes = SortedMap::new();
        racks.iter().for_each(|rack| *sizes.entry(rack).or_insert(0) += 1);
        let sizes = joined(sizes.iter().map(|(rack, size)| format!("{rack} ({})", counted(size, "broker"))), 12);
        let summary = [
            format!("brokers: {real} ({how})"),
            format!("controllers: {controllers}"),
            format!("racks: {}", if racks.is_empty() { "none" } else { &sizes }),
        ];
        for node in cluster.nodes.iter().filter(|node| node.is_ephemeral) {
            if node.is_broker() {
                remarks.list(
                    "a drill wipes the ephemeral storage of these brokers; a fault of your own needs disk = \"wiped\"",
                    &node.name,
                );
            }
            if node.role != Role::Broker {
                remarks.risk(crate::quorum::EPHEMERAL, &node.name);
            }
        }
        let ephemeral = (1..=brokers).zip(&each).filter(|(_, one)| one.node.is_some_and(|node| node.is_ephemeral));
        let ephemeral_brokers = ephemeral.map(|(id, _)| id).collect();
        let has_zookeeper = matches!(quorum, Quorum::ZooKeeper(_));
        Topology {
            brokers,
            combined,
            dedicated,
            has_zookeeper,
            racks,
            controller_racks,
            ephemeral_brokers,
            ids,
            summary,
        }
    }

    /// The number of racks that these brokers of the scenario are in.
    pub(crate) fn racks_of(&self, brokers: &[u32]) -> usize {
        SortedSet::from_iter(brokers.iter().filter_map(|id| self.racks.get(*id as usize - 1))).len()
    }
}

/// The number of brokers, and where it comes from.
fn count_brokers(
    cluster: &Cluster,
    quorum: Quorum,
    replication: u32,
    named: u32,
    remarks: &mut Remarks,
) -> (u32, String) {
    let nodes = || cluster.nodes.iter().filter(|node| node.is_broker());
    let listed = cluster.count(&[Role::Broker, Role::Combined]);
    let unlisted = if let Quorum::KRaft { unlisted, .. } = quorum { unlisted } else { 0 };
    let known = listed.saturating_add(unlisted).max(named);
    if !cluster.is_partial && listed > 0 {
        let names = joined(SortedSet::from_iter(nodes().map(|node| &node.name)), 12);
        return (
            known,
            if known > listed {
                format!("{names}, and {} more that voters or replicas imply", known - listed)
            } else {
                names
            },
        );
    }
    remarks.assume(Aspect::Brokers, "the files do not list all brokers, so check `brokers` in the scenario");
    match known.max(replication) {
        0 => (3, "an example".to_owned()),
        fewest => (fewest, "the fewest that the files imply".to_owned()),
    }
}

/// The numbers of simulated voters on brokers and of dedicated ones, and the description of the real ones.
fn voters(quorum: Quorum, brokers: u32, remarks: &mut Remarks) -> (u32, u32, String) {
    let (combined, dedicated, real) = match quorum {
        Quorum::Unknown => {
            remarks.assume(Aspect::Controllers, "the controllers are unknown, so three dedicated ones are assumed; if your brokers vote, write `controllers` for `dedicated_controllers`");
            (0, 3, "not in the files".to_owned())
        }
        Quorum::ZooKeeper(servers) => {
            // An operator that reserves KRaft's session timeout leaves ZooKeeper's to its users.
            remarks.unchangeable.remove(&Aspect::BrokerSession);
            remarks.say(
                "ZooKeeper is not simulated: a dedicated KRaft controller stands for each of its servers, and \
                 broker.session.timeout.ms for zookeeper.session.timeout.ms",
            );
            (0, servers, format!("ZooKeeper with {}", counted(servers, "server")))
        }
        Quorum::KRaft { combined, dedicated: 0, .. } => (combined, 0, format!("{combined}, on brokers")),
        Quorum::KRaft { combined: 0, dedicated, .. } => (0, dedicated, format!("{dedicated} dedicated")),
        Quorum::KRaft { combined, dedicated, .. } => {
            (combined, dedicated, format!("{combined} on brokers and {dedicated} dedicated"))
        }
    };
    if combined.saturating_add(dedicated) > MAX_VOTERS {
        remarks.say(format!("the scenario has {MAX_VOTERS} of the voters, which is the limit"));
    }
    let combined = combined.min(brokers).min(MAX_VOTERS);
    (combined, dedicated.min(MAX_VOTERS - combined), real)
}

/// The rack of each dedicated controller, or none at all.
fn controller_racks(cluster: &Cluster, dedicated: u32, remarks: &mut Remarks) -> Vec<String> {
    let mut nodes = Vec::from_iter(
        cluster.nodes.iter().filter(|node| node.role == Role::Controller && matches!(node.racks, Racks::Named(_))),
    );
    nodes.stable_sort_by_key(|node| node.id());
    let each = nodes.iter().flat_map(|node| std::iter::repeat_n(*node, node.count as usize)).take(dedicated as usize);
    let known = Vec::from_iter(each.enumerate().filter_map(|(at, node)| rack(node, at, remarks)));
    if known.len() == dedicated as usize { known } else { Vec::new() }
}

/// The rack of each simulated broker, or none at all.
fn racks(each: &[Broker<'_>], has_lists: bool, deployment: &Deployment, remarks: &mut Remarks) -> Vec<String> {
    let reported = brokers::reported_racks(deployment);
    let is_fixed =
        |node: &&Node| matches!(&node.racks, Racks::Named(names) if names.len() == 1 && !is_unresolved(&names[0]));
    let sources = Vec::from_iter(
        each.iter()
            .map(|one| one.node.filter(is_fixed).or(one.id.and_then(|id| reported.get(&id).copied())).or(one.node)),
    );
    for single in deployment.single_nodes.iter().filter(|single| single.is_broker() && single.racks != Racks::None) {
        let is_taken = |(one, source): (&Broker<'_>, &Option<&Node>)| {
            one.id == single.id() && source.is_some_and(|source| source.racks == single.racks)
        };
        if !each.iter().zip(&sources).any(is_taken) {
            remarks.list("broker.rack is not taken from", &single.name);
        }
    }
    let known = Vec::from_iter(sources.iter().enumerate().filter_map(|(at, source)| rack((*source)?, at, remarks)));
    if known.len() < each.len() {
        if sources.iter().flatten().any(|node| node.racks != Racks::None) {
            remarks
                .say("broker.rack is left out, because it is not known for every broker; set `racks` in the scenario");
        }
        return Vec::new();
    }
    let is_guessed = |(one, source): (&Broker<'_>, &Option<&Node>)| {
        source.is_some_and(|node| !is_fixed(&node) || one.is_id_guessed && node.id() != one.id)
    };
    if has_lists && SortedSet::from_iter(&known).len() > 1 && each.iter().zip(&sources).any(is_guessed) {
        remarks.assume(
            Aspect::Racks,
            "the files do not say which broker id is in which rack, so replicas may share other racks than here; add the \
             output of `kafka-configs --describe --all --entity-type brokers`",
        );
    }
    known
}

fn rack(node: &Node, position: usize, remarks: &mut Remarks) -> Option<String> {
    match &node.racks {
        Racks::None => None,
        Racks::Zones => {
            remarks.assume(Aspect::Racks, "the brokers are rack-aware, but the files do not name the racks, so up to three are assumed; check `racks`");
            Some(format!("zone-{}", position % 3 + 1))
        }
        Racks::Named(names) => {
            let name = Some(&names[position % names.len()]).filter(|name| !name.is_empty() && !is_unresolved(name))?;
            let plain = |c: char| match c {
                _ if crate::model::is_plain(c) => c.to_string(),
                _ if c.is_ascii() => "_".to_owned(),
                _ => format!("u{:x}", u32::from(c)),
            };
            let renamed: String = name.chars().map(plain).collect();
            if renamed != *name {
                remarks.list("racks that are renamed", format!("{name} to {renamed}"));
            }
            Some(renamed)
        }
    }
}
