//! The ports and addresses of containers. Each server listens at one address, and all its other addresses lead there.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::rc::Rc;

use tokio::net::{TcpListener, TcpStream};
use tribunal_hosts::{Programs, clock};
use tribunal_sim::stable_hash;

use crate::container::{Container, gateway};
use crate::engine::Engine;
use crate::error::PortError;

/// Simulated containers get the ports after this one.
const FIRST_PORT: u16 = 24_000;

fn local(port: u16) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)
}

/// Passes the connections to an address on to another, for as long as the container runs.
fn lead(container: &Container, from: SocketAddrV4, to: SocketAddrV4) -> io::Result<()> {
    if let Some(programs) = Programs::current() {
        programs.change(|processes| processes.add_alias(from, to));
        return Ok(());
    }
    let listener = std::net::TcpListener::bind(from)?;
    let listener = listener.set_nonblocking(true).and_then(|()| TcpListener::from_std(listener))?;
    container.relays.borrow_mut().spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut server = TcpStream::connect(to).await?;
                client.set_nodelay(true).and(server.set_nodelay(true))?;
                tokio::io::copy_bidirectional(&mut client, &mut server).await
            });
        }
    });
    Ok(())
}

impl Engine {
    pub(crate) fn free_port(&self) -> Result<u16, PortError> {
        if clock::is_simulated() {
            return Ok(FIRST_PORT + self.ports.replace((self.ports.get() + 1) % 7_000));
        }
        let bound = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).and_then(|listener| listener.local_addr());
        bound.map(|address| address.port()).map_err(PortError::NoneFree)
    }

    fn address_of(&self, container: &Container) -> Ipv4Addr {
        let [high, low] = (container.number + 1).to_be_bytes();
        // In real time other runs have containers too.
        let [.., second, third, last] = stable_hash(&(&self.folder.0, container.number)).to_be_bytes();
        match clock::is_simulated() {
            true => Ipv4Addr::new(172, 17, high, low),
            false => Ipv4Addr::new(127, second | 16, third, last.clamp(1, 254)),
        }
    }

    /// Where a database must listen to report the port `own`, as it does in its image. If another server of this computer has that
    /// port at all addresses, it is the `mapped` port of `localhost`.
    pub(crate) fn listening_address(&self, container: &Container, own: u16, mapped: u16) -> SocketAddrV4 {
        let inner = SocketAddrV4::new(self.address_of(container), own);
        let is_open = match clock::is_simulated() {
            true => lead(container, inner, local(mapped)).is_ok(),
            false => std::net::TcpListener::bind(inner).is_ok(),
        };
        if is_open { inner } else { local(mapped) }
    }

    /// Lets all ports of the container lead to its database, which listens at `server`.
    pub(crate) fn connect_database(
        &self,
        container: &Container,
        server: SocketAddrV4,
        mapped: u16,
    ) -> Result<(), PortError> {
        if server != local(mapped) && !clock::is_simulated() {
            lead(container, local(mapped), server).map_err(|error| PortError::Mapped { port: mapped, error })?;
        }
        self.connect(container, |_| mapped, Some(server))
    }

    /// Gives the container its own address, and opens the ports that its client insists on. `server` says to which port of `localhost`
    /// each port leads, and `open` is an address at which the container listens already.
    pub(crate) fn connect(
        &self,
        container: &Container,
        server: impl Fn(u16) -> u16,
        open: Option<SocketAddrV4>,
    ) -> Result<(), PortError> {
        let address = self.address_of(container);
        container.address.set(Some(address));
        for (own_port, fixed_port) in container.wanted_ports() {
            let own_address = SocketAddrV4::new(address, own_port);
            let server_port = server(own_port);
            if let Some(fixed) = fixed_port
                && fixed != server_port
            {
                lead(container, local(fixed), local(server_port))
                    .map_err(|error| PortError::Fixed { port: fixed, error })?;
            }
            let mapped = fixed_port.unwrap_or(server_port);
            container.ports.borrow_mut().insert(own_port, mapped);
            if let Some(programs) = Programs::current() {
                programs
                    .change(|processes| processes.add_alias(SocketAddrV4::new(gateway(), mapped), local(server_port)));
            }
            let needs_relay = own_port != server_port && open != Some(own_address);
            if needs_relay && let Err(error) = lead(container, own_address, local(server_port)) {
                container.address.set(None);
                self.note(format!("a container of {} answers only at its mapped ports, because its own port {own_port} cannot be opened: {error}", container.image()));
            }
        }
        Ok(())
    }

    /// The running container whose name a text has as a host.
    pub(crate) fn named_in(&self, text: &str) -> Option<Rc<Container>> {
        let hosts = Vec::from_iter(text.split([',', '/', ':', '=', '@']));
        let is_named = |one: &&Rc<Container>| {
            one.is_running() && one.aliases.borrow().iter().any(|alias| hosts.contains(&alias.as_str()))
        };
        self.containers.borrow().iter().rfind(is_named).cloned()
    }

    /// The text with the address of each running container in place of its name, where that can only be a host.
    pub(crate) fn with_addresses(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for other in self.containers.borrow().iter().filter(|other| other.is_running()) {
            for alias in other.aliases.borrow().iter() {
                for (own, local) in other.ports.borrow().iter() {
                    text = replace_word(&text, &format!("{alias}:{own}"), &format!("localhost:{local}"));
                }
                for (before, address) in ["-h ", "-h", "--host ", "--host=", "host=", "HOST=", "@"]
                    .into_iter()
                    .flat_map(|before| Some((before, other.address.get()?)))
                {
                    text = replace_word(&text, &format!("{before}{alias}"), &format!("{before}{address}"));
                }
            }
        }
        text
    }
}

/// Replaces `old` where no further letter or digit of a name follows it.
pub(crate) fn replace_word(text: &str, old: &str, new: &str) -> String {
    let mut parts = text.split(old);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |whole, rest| {
        let goes_on = rest.starts_with(|one: char| one.is_alphanumeric() || "-_.".contains(one));
        whole + if goes_on { old } else { new } + rest
    })
}
