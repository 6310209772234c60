//! The hosts of a run: their addresses, their names and their faults.

pub(crate) mod broker_access;
pub(crate) mod sockets;

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::task::Waker;

use tribunal_contract::{NodeId, SortedMap, SortedSet, Span};
use tribunal_language::ProcessFault;
use tribunal_process::{Host, Resumable, Socket, Tree};
use tribunal_sim::streams::{NodeAddress, StreamEnd, Streams, TcpTimeouts};
use tribunal_sim::{Fault, Seed};

use crate::hosts::sockets::{Attempt, Carried};

/// Addresses are given out from here on, in the range that RFC 2544 keeps for tests.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 19, 0, 1);
/// Linux's `tcp_keepalive_probes`.
const PROBES: u32 = 9;

/// The hosts of a run, each on a node of the kernel, and their connections.
pub struct Hosts {
    /// The simulated TCP connections between the nodes.
    pub streams: Streams,
    /// The nodes whose links the Kafka clients with these ids use, each with the nodes from which such a client moves there.
    pub client_nodes: SortedMap<String, (NodeId, Vec<NodeId>)>,
    pub(crate) nodes: SortedMap<NodeId, Node>,
    /// Every address that a node has had, and the ports of `localhost` that lead to a broker.
    addresses: SortedMap<Ipv4Addr, NodeAddress>,
    local_ports: SortedMap<u16, NodeId>,
    has_disks: bool,
    /// The idle time after which brokers and Tribunal's own clients probe a peer.
    keep_alive: Span,
    /// The `process` faults that last, by their index in the plan, each with its nodes.
    faults: SortedMap<usize, (Vec<NodeId>, ProcessFault)>,
    pub(crate) sockets: SortedMap<Socket, Carried>,
    pub(crate) socket_of: SortedMap<StreamEnd, Socket>,
    /// The attempts to connect that are under way, by the end that they will have at their target.
    pub(crate) attempts: SortedMap<StreamEnd, Attempt>,
    /// The attempts that have reached a broker, and the ends at brokers that have changed, until the caller takes them.
    pub(crate) arrived: Vec<Attempt>,
    pub(crate) news: SortedSet<StreamEnd>,
    pub(crate) wakers: SortedMap<StreamEnd, Waker>,
    /// The ends whose programs get nothing for now.
    pub(crate) held: SortedSet<StreamEnd>,
    /// The name and the version that each client library has sent with ApiVersions.
    pub software: SortedSet<(String, String)>,
    /// The old versions of requests that brokers have refused, and whether they have served one, as Kafka 3 does.
    pub(crate) refused: SortedSet<(tribunal_protocol::ApiKey, i16)>,
    pub(crate) serves_dropped: bool,
    pub(crate) broker_aliases: SortedMap<SocketAddrV4, SocketAddrV4>,
    pub(crate) broker_access: crate::BrokerAccess,
    /// The API of the last request that a program has sent to a broker, until the supervisor takes it.
    pub(crate) last_request: Option<tribunal_protocol::ApiKey>,
}

pub(crate) struct Node {
    /// `None` for a broker that is a machine of the kernel.
    pub(crate) host: Option<Host>,
    /// Connections to a broker go to the caller, which reads their requests.
    pub(crate) is_broker: bool,
    address: Ipv4Addr,
    pub(crate) names: Vec<String>,
    /// The power losses that the network knows of, and that the processes have not reported yet.
    unreported_losses: u32,
}

impl Hosts {
    /// Following the files of programs costs time, so their disks can fail only with `has_disks`.
    pub fn new(seed: Seed, has_disks: bool, keep_alive: Span) -> Hosts {
        let (client_nodes, nodes, addresses, local_ports, faults, sockets, socket_of, attempts, arrived, news, wakers) =
            Default::default();
        Hosts {
            streams: Streams::new(seed),
            software: SortedSet::new(),
            refused: SortedSet::new(),
            serves_dropped: false,
            broker_aliases: SortedMap::new(),
            broker_access: crate::BrokerAccess::Open,
            last_request: None,
            client_nodes,
            nodes,
            addresses,
            local_ports,
            has_disks,
            keep_alive,
            faults,
            sockets,
            socket_of,
            attempts,
            arrived,
            news,
            wakers,
            held: SortedSet::new(),
        }
    }

    /// The options of a socket of a broker or of Tribunal's own clients. A scenario with short timeouts also has an early
    /// keep-alive and no back-off. Otherwise a request that meets a power loss or a cut would outlast the scenario's time bounds.
    pub(crate) fn with_keep_alive(&self, mut timeouts: TcpTimeouts) -> TcpTimeouts {
        if timeouts.keep_alive.is_none_or(|(idle, ..)| self.keep_alive < idle) {
            timeouts.keep_alive = Some((self.keep_alive, self.keep_alive, PROBES));
        }
        timeouts.follows_network = true;
        timeouts
    }

    /// Adds a broker, which programs also reach at these ports of `localhost`.
    pub fn add_broker(&mut self, node: NodeId, address: Ipv4Addr, local_ports: &[u16], processes: &mut Resumable) {
        self.nodes.insert(
            node,
            Node { host: None, is_broker: true, address, names: vec![format!("b{}", node.0)], unreported_losses: 0 },
        );
        self.local_ports.extend(local_ports.iter().map(|port| (*port, node)));
        self.publish(node, processes);
    }

    /// Sets the host of a broker that is a process.
    pub fn set_host(&mut self, broker: NodeId, host: Host) {
        self.nodes.entry(broker).and_modify(|node| node.host = Some(host));
    }

    /// The host on a node. `None` for an unknown node, and for a broker that is no process.
    pub fn host(&self, node: NodeId) -> Option<Host> {
        self.nodes.get(&node)?.host
    }

    /// Puts a new command on the host of a node, which that turns on. A host gets its names with its first command.
    pub fn place(&mut self, tree: Tree, node: NodeId, names: Vec<String>, processes: &mut Resumable) {
        if !self.nodes.contains_key(&node) {
            let (host, address) = (Some(processes.add_open_host(self.has_disks)), self.free_address());
            let is_free = |name: &String| !self.nodes.values().any(|one| one.is_broker && one.names.contains(name));
            let names = names.into_iter().filter(is_free).collect();
            self.nodes.insert(node, Node { host, is_broker: false, address, names, unreported_losses: 0 });
            self.publish(node, processes);
        }
        self.host(node).into_iter().for_each(|host| processes.place(tree, host));
        self.streams.set_power(node, true);
    }

    fn free_address(&self) -> Ipv4Addr {
        Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + self.addresses.len() as u32)
    }

    fn publish(&mut self, id: NodeId, processes: &mut Resumable) {
        let node = &self.nodes[&id];
        self.addresses.insert(node.address, self.streams.address(id));
        node.host.into_iter().filter(|_| !node.is_broker).for_each(|host| processes.set_address(host, node.address));
        for name in &node.names {
            let named = self.nodes.values().filter(|one| one.names.contains(name));
            processes.set_name(name, &Vec::from_iter(named.map(|one| one.address)));
        }
    }

    /// Gives a node an unused IP address, to which its names then resolve.
    pub fn change_address(&mut self, id: NodeId, processes: &mut Resumable) {
        let (address, Some(node)) = (self.free_address(), self.nodes.get_mut(&id)) else { return };
        node.address = address;
        self.streams.change_address(id);
        self.publish(id, processes);
    }

    pub(crate) fn route(&self, to: SocketAddrV4) -> Option<NodeAddress> {
        self.addresses.get(to.ip()).copied().or_else(|| Some(self.streams.address(*self.local_ports.get(&to.port())?)))
    }

    pub(crate) fn is_broker_at(&self, address: SocketAddrV4) -> bool {
        self.broker_aliases.contains_key(&address)
            || self.route(address).is_some_and(|to| self.nodes[&to.node()].is_broker)
    }

    /// Performs a fault on the connections and the host of its node.
    ///
    /// # Errors
    /// If the file of the fault cannot be changed.
    pub fn apply(&mut self, fault: Fault, processes: &mut Resumable) -> io::Result<()> {
        self.streams.apply(fault);
        let Some(node) = fault.nodes()[0].and_then(|id| self.nodes.get_mut(&id)) else { return Ok(()) };
        // Kafka reads one request at a time, so its sockets often have unread bytes. Here the proxy or the decoder has taken those.
        if let (Fault::Crash { node }, true) = (fault, node.is_broker) {
            self.streams.discard_held(node);
        }
        match (node.host, fault) {
            // A driver ends with its machine in the kernel.
            (Some(_), Fault::Crash { .. } | Fault::CrashAfter { .. }) if !node.is_broker => Ok(()),
            (Some(host), _) => {
                node.unreported_losses += u32::from(matches!(fault, Fault::PowerLoss { .. }));
                processes.apply(host, fault)
            }
            (None, _) => Ok(()),
        }
    }

    /// The processes report that a host has lost power, perhaps in the middle of its work. This must come before the reports of
    /// its closed sockets, of which no peer learns. Returns its node.
    pub fn see_power_loss(&mut self, host: Host) -> Option<NodeId> {
        let (&id, node) = self.nodes.iter_mut().find(|(_, node)| node.host == Some(host))?;
        match node.unreported_losses {
            0 => self.streams.set_power(id, false),
            _ => node.unreported_losses -= 1,
        }
        Some(id)
    }

    /// The active process faults that apply to a node.
    pub fn faults_of(&self, node: NodeId) -> impl Iterator<Item = &ProcessFault> {
        self.faults.values().filter(move |(nodes, _)| nodes.contains(&node)).map(|(_, fault)| fault)
    }

    /// The nodes of all active process faults. A node appears once for each of its faults.
    pub fn faulty_nodes(&self) -> Vec<NodeId> {
        self.faults.values().flat_map(|(nodes, _)| nodes.clone()).collect()
    }

    /// Applies the process fault with this index to some nodes, until [`Hosts::end_fault`] ends it.
    pub fn begin_fault(&mut self, index: usize, nodes: Vec<NodeId>, fault: ProcessFault, processes: &mut Resumable) {
        self.faults.insert(index, (nodes.clone(), fault));
        self.review(nodes, processes);
    }

    /// Ends that fault, or with `None` all of them.
    pub fn end_fault(&mut self, index: Option<usize>, processes: &mut Resumable) {
        let nodes = self.faulty_nodes();
        self.faults.retain(|own, _| index.is_some_and(|index| index != *own));
        self.review(nodes, processes);
    }

    fn review(&mut self, nodes: Vec<NodeId>, processes: &mut Resumable) {
        for node in nodes {
            let percent = self.faults_of(node).map(|fault| fault.packet_loss).max().unwrap_or(0);
            let drops_syns = self.faults_of(node).any(|fault| fault.connect_hangs);
            self.streams.set_losses(node, percent, drops_syns);
        }
        Vec::from_iter(self.sockets.keys().copied()).into_iter().for_each(|socket| self.serve(socket, processes));
    }
}
