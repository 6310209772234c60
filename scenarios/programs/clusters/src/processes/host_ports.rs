//! The addresses of simulated brokers, and how a connection to one comes about.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::rc::Rc;

use tribunal_contract::NodeId;
use tribunal_hosts::caller::first_own_port;
use tribunal_hosts::{Attempt, Connection, address_of, clock, local_address_of};
use tribunal_world::hosted::Socket;

use super::cluster::Cluster;
use super::node::Listener;
use super::proxy::Origin;
use crate::connections::TICK;

pub(super) fn own_address(node: NodeId, listener: Listener) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::LOCALHOST, first_own_port(node) + listener as u16)
}

pub(super) fn proxy_address(node: NodeId, listener: Listener, is_adapter: bool) -> SocketAddrV4 {
    let port =
        if is_adapter { local_ports(node)[listener as usize] } else { address_of(node).port() + listener as u16 };
    SocketAddrV4::new(*address_of(node).ip(), port)
}

/// The ports of an adapter's broker, which advertises them on `localhost`.
pub(crate) fn local_ports(node: NodeId) -> [u16; 3] {
    Listener::ALL.map(|listener| local_address_of(node).port() + 100 * listener as u16)
}

impl Cluster {
    /// Serves an attempt that has reached the host of a broker, if its process listens.
    pub(super) async fn accept_simulated(self: Rc<Self>, connection: Connection, attempt: Attempt) -> Option<()> {
        let (hosts, node) = self.hosts.as_ref().zip(self.node(attempt.to))?;
        let listener = match attempt.to_port == local_address_of(node.id).port() && attempt.is_to_localhost {
            true => Listener::Client,
            false => Listener::ALL.into_iter().find(|one| node.proxy(*one).port() == attempt.to_port)?,
        };
        hosts
            .with(node, |processes, _| processes.is_listening(node.own(listener).port()))
            .then(|| connection.accept())?;
        self.relay(
            Box::new(connection),
            Origin { port: attempt.from_port, node: Some(attempt.from) },
            node.id,
            listener,
        )
        .await
    }

    /// Connects one of our clients, which has its own timeout.
    pub(super) async fn connect_client(self: Rc<Self>, client: NodeId, broker: NodeId) -> io::Result<Box<dyn Socket>> {
        if let Some(node) = self.node(broker)
            && let Ok(connection) = Connection::open(client, broker, node.proxy(Listener::Client).port()).await
            && self.is_reachable(broker)
        {
            return Ok(Box::new(connection));
        }
        // The admin connects again at once.
        clock::sleep(TICK).await;
        Err(io::ErrorKind::ConnectionRefused.into())
    }
}
