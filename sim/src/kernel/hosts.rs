//! What the hosts of real programs need from the kernel: its links and its faults.

use tribunal_contract::{Machine, NodeId, Time};

use super::Kernel;
use crate::Fault;
use crate::judge::{Digest, Judge, Wire};
use crate::streams::Streams;

impl<M: Machine<Msg: Wire, Obs: Digest>, J: Judge<M>> Kernel<M, J> {
    /// Moves byte streams over the links, as far as they get by this time.
    pub fn carry(&mut self, streams: &mut Streams, now: Time) {
        self.world.net.carry(streams, now.0);
    }

    /// The machine of this node passes on what was decoded from byte streams at their other end. Its later connections take no
    /// time and meet no fault of a link.
    pub fn set_decoded(&mut self, node: NodeId) {
        self.world.net.decoded.insert(node);
    }

    /// Until this time, the typed messages from and to a node are lost with this probability, and sent again as TCP would.
    pub fn lose_packets(&mut self, node: NodeId, percent: u32, until: Time) {
        self.world.net.links.add_loss(node, percent, until.0);
    }

    /// Ends the packet loss of all nodes.
    pub fn end_packet_loss(&mut self) {
        self.world.net.links.losses.clear();
    }

    /// The faults since the last call. They are kept only from the first call on.
    pub fn take_faults_of_hosts(&mut self) -> Vec<Fault> {
        self.world.net.faults_of_hosts.replace(Vec::new()).unwrap_or_default()
    }
}
