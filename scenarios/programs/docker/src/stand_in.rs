//! Opens the stand-in's sockets, tells clients where they are, and serves their connections.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::rc::Rc;
use std::task::Poll;
use std::{fs, io};

use tempfile::TempDir;
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::mpsc;
use tribunal_hosts::process::{ScratchError, Watchdog, scratch_in};
use tribunal_hosts::{Environment, Programs, Stream};
use tribunal_language::Image;
use tribunal_process::TEMPORARY;

use crate::container::Container;
use crate::engine::Engine;
use crate::http::Connection;
use crate::redpanda;
use crate::run::Run;

/// Where simulated programs find it. No socket of this computer has that address.
const ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 23_750);
const OF_ABSENT_SERVICES: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 23_751);
/// The addresses at which the stand-in answers simulated programs.
pub const ADDRESSES: [SocketAddrV4; 2] = [ADDRESS, OF_ABSENT_SERVICES];

/// Why the stand-in cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum StandInError {
    /// Its containers get no folder.
    #[error(transparent)]
    Scratch(#[from] ScratchError),
    /// Its socket cannot be bound.
    #[error("cannot listen at {path}: {error}; set another TMPDIR, or give --containers docker")]
    NoSocket {
        /// The path of the file or folder.
        path: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// The port for the services that it lacks cannot be bound.
    #[error("there is no free port: {0}")]
    NoFreePort(io::Error),
}

enum Listener {
    Real(UnixListener),
    OnLoopback(TcpListener),
    Simulated(mpsc::UnboundedReceiver<Stream>),
}

/// A server of Docker's API. Dropping it ends the processes of its containers.
pub struct StandIn {
    listener: Listener,
    /// The ports of the HTTP services that no container has lead here.
    absent_services: Listener,
    engine: Engine,
    scripts: mpsc::UnboundedReceiver<Rc<Container>>,
    _folder: Option<(TempDir, Watchdog)>,
}

impl StandIn {
    /// Opens its socket, and adds the variables by which clients find it. `images` are the user's own replacements of images.
    /// `run` is `None` for a cluster without faults and checks.
    pub fn open(
        run: Option<Rc<dyn Run>>,
        images: Vec<Image>,
        environment: &mut Environment,
        has_plain_brokers: bool,
    ) -> Result<StandIn, StandInError> {
        let Endpoint { listener, docker_host, folder, scratch } = match Programs::current() {
            Some(programs) => Endpoint::simulated(&programs),
            None => Endpoint::real()?,
        };
        let (absent_services, port_of_absent_services) =
            Listener::for_absent_services().map_err(StandInError::NoFreePort)?;
        let (script_sender, scripts) = mpsc::unbounded_channel();
        let mut engine = Engine::new(run, environment.clone(), folder, script_sender, port_of_absent_services);
        engine.images = images;
        engine.brokers.are_plain.set(has_plain_brokers);
        add_client_variables(environment, docker_host);
        Ok(StandIn { listener, absent_services, engine, scripts, _folder: scratch })
    }

    /// Serves its clients. It ends only if the run must begin again.
    pub async fn serve(&mut self) {
        let mut connections: Vec<Pin<Box<dyn Future<Output = _>>>> = Vec::new();
        loop {
            // A simulated timer wakes its whole task, so all connections are polled each time.
            let serving = std::future::poll_fn(|context| {
                connections.retain_mut(|one| one.as_mut().poll(context).is_pending());
                if self.engine.brokers.need_new_start.get() { Poll::Ready(()) } else { Poll::Pending }
            });
            let next: Pin<Box<dyn Future<Output = _>>> = tokio::select! {
                biased;
                () = serving => return,
                Some(container) = self.scripts.recv() => Box::pin(self.engine.attend(container)),
                connection = self.listener.accept() => Box::pin(self.engine.serve(connection)),
                connection = self.absent_services.accept() => Box::pin(redpanda::deny_every_path(connection)),
            };
            connections.push(next);
        }
    }
}

/// Where clients reach the stand-in, and where its containers have their files.
struct Endpoint {
    listener: Listener,
    /// The value of `DOCKER_HOST`.
    docker_host: String,
    /// The folder for the containers' files, and the path at which programs see it.
    folder: (PathBuf, String),
    /// Removes that folder, unless it belongs to a simulated run.
    scratch: Option<(TempDir, Watchdog)>,
}

impl Endpoint {
    /// A port on the simulated network, and the temporary folder of the run's programs.
    fn simulated(programs: &Programs) -> Endpoint {
        Endpoint {
            listener: Listener::Simulated(programs.listen(ADDRESS)),
            docker_host: format!("tcp://{ADDRESS}"),
            folder: (programs.temporary.clone(), TEMPORARY.to_owned()),
            scratch: None,
        }
    }

    /// A Unix socket in a new temporary folder.
    fn real() -> Result<Endpoint, StandInError> {
        let given = std::env::temp_dir();
        // The path of a socket has at most about a hundred bytes.
        let is_suitable = given.as_os_str().len() < 40 && given.is_absolute() && given.is_dir();
        let scratch = scratch_in(if is_suitable { &given } else { Path::new("/tmp") })?;
        let folder = scratch.0.path().to_owned();
        let socket = folder.join("private/docker.sock");
        // A database that refuses to run as root must reach its folder, and only this user the socket.
        let listener = fs::set_permissions(&folder, fs::Permissions::from_mode(0o711))
            .and_then(|()| fs::DirBuilder::new().mode(0o700).create(folder.join("private")))
            .and_then(|()| UnixListener::bind(&socket))
            .map_err(|error| StandInError::NoSocket { path: socket.clone(), error })?;
        let visible = folder.display().to_string();
        Ok(Endpoint {
            listener: Listener::Real(listener),
            docker_host: format!("unix://{}", socket.display()),
            folder: (folder, visible),
            scratch: Some(scratch),
        })
    }
}

/// Adds the variables that lead Testcontainers to the stand-in, and empties those that belong to the user's own engine.
fn add_client_variables(environment: &mut Environment, docker_host: String) {
    let fixed = [
        // Inside a container, Testcontainers 3 for Python would look for the mapped ports at that container's gateway.
        ("TC_HOST", "localhost"),
        ("TESTCONTAINERS_CHECKS_DISABLE", "true"),
        ("TESTCONTAINERS_CONNECTION_MODE", "docker_host"),
        ("TESTCONTAINERS_HOST_OVERRIDE", "localhost"),
        // The run removes its containers itself.
        ("TESTCONTAINERS_RYUK_DISABLED", "true"),
    ];
    environment.extend(fixed.map(|(name, value)| (name, value.to_owned())));
    environment.push(("DOCKER_HOST", docker_host));
    for name in ["DOCKER_CERT_PATH", "DOCKER_CONTEXT", "DOCKER_TLS_VERIFY"] {
        if std::env::var_os(name).is_some() {
            environment.push((name, String::new()));
        }
    }
}

impl Listener {
    /// Returns its port too.
    fn for_absent_services() -> io::Result<(Listener, u16)> {
        if let Some(programs) = Programs::current() {
            return Ok((Listener::Simulated(programs.listen(OF_ABSENT_SERVICES)), OF_ABSENT_SERVICES.port()));
        }
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let port = listener.local_addr()?.port();
        Ok((Listener::OnLoopback(TcpListener::from_std(listener)?), port))
    }

    async fn accept(&mut self) -> Connection {
        let accepted = match self {
            Listener::Real(listener) => listener.accept().await.ok().map(|(stream, _)| Connection::new(stream)),
            Listener::OnLoopback(listener) => listener.accept().await.ok().map(|(stream, _)| Connection::new(stream)),
            Listener::Simulated(streams) => streams.recv().await.map(Connection::new),
        };
        match accepted {
            Some(connection) => connection,
            None => std::future::pending().await,
        }
    }
}
