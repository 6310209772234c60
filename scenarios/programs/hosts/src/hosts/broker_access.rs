//! Further addresses of the brokers, and whether programs can reach them at all.

use std::net::{Ipv4Addr, SocketAddrV4};

use tribunal_contract::NodeId;
use tribunal_process::{Resumable, Socket};

use crate::{Hosts, address_of};

/// What a program meets at the brokers while their container runs, is paused or is stopped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BrokerAccess {
    /// The container runs, and connections work.
    #[default]
    Open,
    /// The container is paused: connections stay open, but carry nothing.
    Held,
    /// The container is stopped: connections are reset.
    Refused,
}

impl Hosts {
    /// Lets a name and a port lead to the clients' listener of a broker.
    pub fn name_broker(&mut self, broker: NodeId, (name, port): (&str, u16), processes: &mut Resumable) {
        let own = address_of(broker);
        let address = SocketAddrV4::new(
            if ["127.0.0.1", "localhost"].contains(&name) { Ipv4Addr::LOCALHOST } else { *own.ip() },
            port,
        );
        if !address.ip().is_loopback() {
            processes.set_name(name, &[*own.ip()]);
        }
        processes.add_broker_address(address);
        self.broker_aliases.insert(address, own);
    }

    /// Brokers that are processes may use the same ports for their other listeners.
    pub(crate) fn without_alias(&self, from: NodeId, to: SocketAddrV4) -> SocketAddrV4 {
        self.broker_aliases.get(&to).filter(|_| !self.is_broker(from)).copied().unwrap_or(to)
    }

    fn is_broker(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.is_broker)
    }

    /// What a connection between two nodes meets.
    pub(crate) fn access(&self, from: NodeId, to: Option<NodeId>) -> BrokerAccess {
        let is_affected = self.broker_access != BrokerAccess::Open
            && !self.is_broker(from)
            && to.is_some_and(|to| self.is_broker(to));
        if is_affected { self.broker_access } else { BrokerAccess::Open }
    }

    /// Sets what programs meet at the brokers, and applies it to the open connections.
    pub fn set_broker_access(&mut self, access: BrokerAccess, processes: &mut Resumable) {
        self.broker_access = access;
        Vec::<Socket>::from_iter(self.sockets.keys().copied())
            .into_iter()
            .for_each(|socket| self.serve(socket, processes));
    }
}
