//! Matches the voters that a cluster's settings name with its nodes.
//!
//! A voter without a service adds no broker, unless the file has one node and names the others by remote addresses.

use tribunal_common::settings::items;
use tribunal_contract::SortedSet;
use tribunal_language::Aspect;

use crate::model::{Cluster, Node, Role, is_unresolved};
use crate::remarks::{Remarks, counted};

pub(crate) const EPHEMERAL: &str =
    "the cluster's metadata is on ephemeral storage, so every topic is lost if these pods are replaced together";

#[derive(Clone, Copy)]
pub(crate) enum Quorum {
    Unknown,
    /// With the number of its servers.
    ZooKeeper(u32),
    KRaft {
        combined: u32,
        dedicated: u32,
        /// The combined voters that are none of the cluster's nodes.
        unlisted: u32,
    },
}

/// An item of `controller.quorum.voters`, or of the bootstrap servers, which have no id.
struct Voter<'c> {
    id: Option<u32>,
    host: &'c str,
}

impl Quorum {
    pub(crate) fn of(cluster: &Cluster, remarks: &mut Remarks) -> Quorum {
        let (mut combined, mut dedicated) = (cluster.count(&[Role::Combined]), cluster.count(&[Role::Controller]));
        let has = |name| cluster.nodes.iter().any(|node| node.settings.has_any(name));
        let listed = combined.saturating_add(dedicated);
        if listed == 0 && (cluster.has_zookeeper || has("zookeeper.connect") && !has("process.roles")) {
            return Quorum::ZooKeeper(cluster.zookeepers.unwrap_or_else(|| connected_servers(cluster, remarks)).max(1));
        }
        let mut voters = longest(cluster, "controller.quorum.voters", remarks);
        let is_static = !voters.is_empty();
        if !is_static {
            voters = longest(cluster, "controller.quorum.bootstrap.servers", remarks);
        }
        let named = voters.len() as u32;
        // A dynamic quorum may have more voters than bootstrap servers.
        if is_static && named < listed {
            remarks.say(format!("{listed} nodes have the controller role, but controller.quorum.voters names {named}"));
            dedicated = dedicated.min(named);
            combined = named - dedicated;
        }
        let mut absent = named.saturating_sub(listed);
        for node in named_brokers(cluster, &voters).take(absent as usize) {
            let has_role = node.settings.get("process.roles").and_then(Role::of).is_some();
            if has_role {
                remarks.list(
                    "controller.quorum.voters names these brokers without the controller role, which Kafka refuses to \
                     start; they are imported as brokers that do not vote",
                    &node.name,
                );
            }
            combined += u32::from(!has_role);
            absent -= 1;
        }
        let is_one_of_several = cluster.is_partial || is_of_one_machine(cluster, &voters);
        let missing = format!("the quorum has {} without a file or service", counted(absent, "voter"));
        let mut unlisted = 0;
        match (absent, combined) {
            (0, _) => {}
            (_, 0) if !cluster.is_partial || has("process.roles") => {
                dedicated += absent;
                remarks.assume(Aspect::Controllers, &(missing + ", assumed to be dedicated"));
            }
            _ if is_one_of_several => {
                // Without roles and ids, the listed brokers may be among the voters.
                unlisted = absent.saturating_sub(if combined == 0 { cluster.count(&[Role::Broker]) } else { 0 });
                combined += absent;
                remarks.assume(Aspect::Controllers, &(missing + ", assumed to be on brokers"));
            }
            _ => remarks.say(missing + ", which the scenario leaves out; if they run, add their files with --from"),
        }
        if combined == 0 && dedicated == 0 { Quorum::Unknown } else { Quorum::KRaft { combined, dedicated, unlisted } }
    }
}

/// The ids in the longest `controller.quorum.voters`.
pub(crate) fn voter_ids(cluster: &Cluster) -> SortedSet<u32> {
    longest(cluster, "controller.quorum.voters", &mut Remarks::default()).iter().filter_map(|voter| voter.id).collect()
}

/// A broker cannot use the servers of an ensemble that it has no address of.
fn connected_servers(cluster: &Cluster, remarks: &mut Remarks) -> u32 {
    let lists = || cluster.nodes.iter().filter_map(|node| node.settings.get("zookeeper.connect"));
    let servers = lists().map(|list| items(list).count()).max().unwrap_or(1);
    if servers == 1 && (cluster.is_partial || lists().all(|list| is_unresolved(list) || list.contains('.'))) {
        remarks.assume(Aspect::Controllers, "the files give at most one address of ZooKeeper, so one server is assumed; `dedicated_controllers` sets their number");
    }
    servers as u32
}

/// The longest list that the nodes have for a setting.
fn longest<'c>(cluster: &'c Cluster, name: &str, remarks: &mut Remarks) -> Vec<Voter<'c>> {
    let lists = cluster.nodes.iter().filter_map(|node| node.settings.get(name));
    let (known, unknown): (Vec<_>, Vec<_>) = lists.partition(|list| {
        !is_unresolved(list) || !list.contains('%') && items(list).all(|item| item.contains(['@', ':']))
    });
    if !unknown.is_empty() {
        remarks.list(crate::settings::UNRESOLVED, name);
    } else if SortedSet::from_iter(known.iter().map(|list| items(list).count())).len() > 1 {
        remarks.list("the nodes disagree, so the longest list is used", name);
    }
    let voter = |item: &'c str| {
        let (id, address) = item.trim_matches(['"', '\'']).split_once('@').unwrap_or(("", item));
        Voter { id: id.parse().ok(), host: address.split(':').next().unwrap_or(address) }
    };
    known.into_iter().max_by_key(|list| items(list).count()).into_iter().flat_map(items).map(voter).collect()
}

/// The nodes without the controller role that have the id of a voter, unless a controller has it too.
fn named_brokers<'c>(cluster: &'c Cluster, voters: &[Voter<'_>]) -> impl Iterator<Item = &'c Node> + use<'c> {
    let (brokers, controllers): (Vec<_>, Vec<_>) = cluster.nodes.iter().partition(|node| node.role == Role::Broker);
    let taken = SortedSet::from_iter(controllers.iter().filter_map(|node| node.id()));
    let mut ids = SortedSet::from_iter(voters.iter().filter_map(|voter| voter.id).filter(|id| !taken.contains(id)));
    brokers.into_iter().filter(move |node| node.id().is_some_and(|id| ids.remove(&id)))
}

/// Whether the only node names voters outside a container network, as with one compose file for each machine.
fn is_of_one_machine(cluster: &Cluster, voters: &[Voter<'_>]) -> bool {
    let [node] = &cluster.nodes[..] else { return false };
    let is_remote = |host: &str| host.contains('.') && !host.starts_with("127.") || is_unresolved(host);
    node.settings.has_any("broker.id node.id")
        && voters.iter().all(|voter| voter.id.is_some() && voter.id == node.id() || is_remote(voter.host))
}
