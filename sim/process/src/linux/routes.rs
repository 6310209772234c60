//! The names and addresses of hosts, and where a connection to an address leads.

use std::net::{Ipv4Addr, SocketAddrV4};

use tribunal_contract::{SortedMap, SortedSet};

use super::Processes;
use super::calls::FileId;
use super::objects::{Address, Binding, Kind, Name};
use crate::Host;

#[derive(Clone, Default)]
pub(super) struct Routes {
    /// Every address that a name of the run has had.
    known: SortedSet<Ipv4Addr>,
    pub(super) of_hosts: SortedMap<Host, Ipv4Addr>,
    /// The host that last listened at each port.
    pub(super) listened: SortedMap<u16, Option<Host>>,
    /// The addresses that stand for others, such as a container's own for the port of `localhost` that it has.
    aliases: SortedMap<SocketAddrV4, SocketAddrV4>,
    /// For the ports that a server has bound through an alias: that alias, which the server takes for its address.
    bound_as: SortedMap<u16, SocketAddrV4>,
    pub(super) embedded: super::embedded_kafka::EmbeddedKafka,
}

impl Processes {
    /// Lets a name resolve to these addresses. The caller carries all connections to them, also once the name has others.
    pub fn set_name(&mut self, name: &str, addresses: &[Ipv4Addr]) {
        let name = name.to_lowercase();
        self.settings.hosts.retain(|(known, _)| *known != name);
        self.settings.hosts.extend(addresses.iter().map(|address| (name.clone(), *address)));
        self.routes.known.extend(addresses.iter().copied());
    }

    /// The caller also carries the connections to this address, which is that of a broker.
    pub fn add_broker_address(&mut self, address: SocketAddrV4) {
        self.settings.remote.push(address);
        self.settings.brokers.push(address);
    }

    /// Lets connections to one address go to another.
    pub fn add_alias(&mut self, alias: SocketAddrV4, target: SocketAddrV4) {
        self.routes.aliases.insert(alias, target);
    }

    pub(super) fn without_alias(&self, to: SocketAddrV4) -> SocketAddrV4 {
        self.routes.aliases.get(&to).copied().unwrap_or(to)
    }

    /// The address that a socket gets when its program binds it to this one.
    pub(super) fn bound_through_alias(&mut self, asked: SocketAddrV4) -> SocketAddrV4 {
        // An alias at `localhost` is a published port. A program that binds it means its own host.
        let Some(target) = self.routes.aliases.get(&asked).copied().filter(|_| !asked.ip().is_loopback()) else {
            return asked;
        };
        self.routes.bound_as.insert(target.port(), asked);
        target
    }

    /// A socket's own address, as its program knows it.
    pub(super) fn as_bound(&self, own: Address) -> Address {
        match own {
            Address::Inet(own) if let Some(asked) = self.routes.bound_as.get(&own.port()) => Address::Inet(*asked),
            own => own,
        }
    }

    pub(super) fn name_of_address(&self, address: Ipv4Addr) -> String {
        let names = self.settings.hosts.iter().filter(|(_, own)| *own == address).map(|(name, _)| name);
        names.min_by_key(|name| name.len()).cloned().unwrap_or_else(|| address.to_string())
    }

    /// Gives a host an address, and with it ports of its own. The caller carries the connections that other hosts make to those.
    pub fn set_address(&mut self, host: Host, address: Ipv4Addr) {
        self.routes.of_hosts.insert(host, address);
        self.routes.known.insert(address);
    }

    /// The host whose ports the current thread uses. Programs without an address share theirs.
    pub(super) fn host_of_ports(&mut self) -> Option<Host> {
        self.tree().host.filter(|host| self.routes.of_hosts.contains_key(host))
    }

    /// The key under which the current thread binds an address.
    pub(super) fn binding(&mut self, is_datagram: bool, address: &Address) -> Binding {
        match address {
            Address::Inet(address) => (is_datagram, Name::Port(address.port()), self.host_of_ports()),
            Address::Unix(name) => {
                let real = self.real_path(name).ok().flatten().unwrap_or_else(|| name.clone());
                let file = std::fs::metadata(self.seen_from_here(libc::AT_FDCWD as u64, &real))
                    .ok()
                    .filter(|_| !name.is_empty());
                (
                    is_datagram,
                    file.map_or_else(|| Name::Abstract(name.clone()), |file| Name::File(FileId::of(&file))),
                    None,
                )
            }
        }
    }

    /// Which of the sockets that share a name gets what is sent to an address. Equal ones take turns.
    pub(super) fn receiver(&self, sockets: &[u64], to: &Address) -> u64 {
        let rank = |id: &&u64| match &self.objects[**id].kind {
            Kind::Endpoint(one) => (one.backlog.is_some(), one.local.as_ref() == Some(to)),
            _ => (false, false),
        };
        let in_turn = sockets.iter().cycle().skip(self.objects.ports as usize % sockets.len()).take(sockets.len());
        *in_turn.max_by_key(rank).expect("a name has a socket")
    }

    /// The socket that the current thread reaches at an address, and its host. `localhost` leads to another host if the own one
    /// does not use the port, because that is how apps reach each other in real time.
    pub(super) fn bound_at(&mut self, is_datagram: bool, address: &Address) -> Option<(Option<Host>, u64)> {
        let (_, key, own) = self.binding(is_datagram, address);
        let all =
            self.objects.bound.range((is_datagram, key.clone(), None)..=(is_datagram, key, Some(Host(usize::MAX))));
        let is_meant = |host: &Option<Host>| match address {
            Address::Inet(to) if !address.is_local() => {
                host.is_some_and(|host| self.routes.of_hosts[&host] == *to.ip())
            }
            _ => true,
        };
        all.map(|((.., host), sockets)| (*host, self.receiver(sockets, address)))
            .filter(|(host, _)| is_meant(host))
            .min_by_key(|(host, _)| *host != own)
    }

    /// The address to which the caller must carry a connection of the current thread. `None` if it uses no link.
    pub(super) fn carried_to(&mut self, to: SocketAddrV4) -> Option<SocketAddrV4> {
        let (address, own) = (Address::Inet(to), self.host_of_ports());
        let is_between_brokers = self.is_of_embedded_broker() && self.bound_at(false, &address).is_some();
        if !is_between_brokers
            && let Some(to) = self.embedded_at(to).or(self.settings.remote.contains(&to).then_some(to))
        {
            return Some(to);
        }
        let host = match self.bound_at(false, &address) {
            Some((host, _)) => host,
            None if address.is_local() => *self.routes.listened.get(&to.port())?,
            None => return self.routes.known.contains(to.ip()).then_some(to),
        };
        host.filter(|_| host != own).map(|host| SocketAddrV4::new(self.routes.of_hosts[&host], to.port()))
    }

    /// Whether a program of the run has ever listened there. Such a port never leads outside.
    pub(super) fn was_listened_at(&self, address: &Address) -> bool {
        matches!(address, Address::Inet(to) if address.is_local() && self.routes.listened.contains_key(&to.port()))
    }
}
