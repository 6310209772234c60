//! A stand-in for Docker's API. It starts nothing from an image: a known one becomes the run's brokers, or an installed server.
//!
//! | for | open |
//! |---|---|
//! | HTTP, and the routes of the API | `http.rs`, `api.rs` |
//! | what a client has asked for, and what it is told | `container.rs` |
//! | the lists of containers, images, networks and volumes | `lists.rs`, `filters.rs` |
//! | starting, stopping and pausing | `lifecycle.rs`; `kafka.rs`, `redpanda.rs` and `databases.rs` for their kinds |
//! | its files and mounts; its ports and address | `files.rs`, `network.rs` |
//! | commands and init scripts; their processes | `exec.rs`, `started.rs` |
//! | `kafka-topics` and its like; our own requests to brokers | `kafka_tools.rs`, `admin.rs` |
//!
//! `tribunal_language::ImageKind` has the table of images.

mod admin;
mod api;
mod container;
mod databases;
mod embedded;
mod exec;
mod files;
mod filters;
mod http;
mod kafka;
mod kafka_tools;
mod lifecycle;
mod lists;
mod network;
mod redpanda;
mod started;

use std::cell::{Cell, RefCell};
use std::fs;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::rc::Rc;
use std::task::Poll;

use tempfile::TempDir;
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::mpsc;
use tribunal_contract::SortedSet;
use tribunal_hosts::process::{Watchdog, scratch_in};
use tribunal_hosts::{Programs, Stream};
use tribunal_language::{Containers, Image, Live};
use tribunal_process::TEMPORARY;

use self::container::Container;
pub(crate) use self::embedded::follow_embedded_clusters;
use self::http::Connection;
use crate::commands::Environment;
use crate::run::handle::Handle;

/// Where simulated programs find it. No socket of this computer has that address.
const ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 23_750);
const OF_ABSENT_SERVICES: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 23_751);
/// The addresses at which the stand-in answers simulated programs.
pub const ADDRESSES: [SocketAddrV4; 2] = [ADDRESS, OF_ABSENT_SERVICES];

/// The sockets of Docker and of the engines that replace it, each below the folder that a variable names.
const ENGINE_SOCKETS: [(&str, &str); 8] = [
    ("", "/var/run/docker.sock"),
    ("HOME", ".colima/default/docker.sock"),
    ("HOME", ".docker/desktop/docker.sock"),
    ("HOME", ".docker/run/docker.sock"),
    ("HOME", ".orbstack/run/docker.sock"),
    ("HOME", ".rd/docker.sock"),
    ("XDG_RUNTIME_DIR", "docker.sock"),
    ("XDG_RUNTIME_DIR", "podman/podman.sock"),
];

/// What a command gets if nobody has chosen. `None` leaves it to the computer's own engine, if there is a sign of one.
pub fn default_choice() -> Option<Containers> {
    let below = |variable: &str, path| Path::new(&std::env::var_os(variable).unwrap_or_default()).join(path);
    let has = |file, words: &[&str]| {
        fs::read_to_string(below("HOME", file)).is_ok_and(|text| words.iter().any(|word| text.contains(word)))
    };
    let has_engine = ["DOCKER_CONTEXT", "DOCKER_HOST"]
        .iter()
        .any(|name| std::env::var_os(name).is_some_and(|value| !value.is_empty()))
        || ENGINE_SOCKETS.iter().any(|(variable, path)| {
            fs::metadata(below(variable, *path)).is_ok_and(|file| file.file_type().is_socket())
        })
        || has(".testcontainers.properties", &["docker.host", "tc.host"])
        || has(".docker/config.json", &["currentContext"]);
    if has_engine {
        eprintln!(
            "note: Testcontainers would use this computer's Docker, where no fault reaches; `--containers stand-in` gives it the run's brokers"
        );
    }
    (!has_engine).then_some(Containers::StandIn)
}

enum Listener {
    Real(UnixListener),
    OnLoopback(TcpListener),
    Simulated(mpsc::UnboundedReceiver<Stream>),
}

/// Dropping it ends the processes of its containers.
pub(crate) struct StandIn {
    listener: Listener,
    /// The ports of the HTTP services that no container has lead here.
    absent_services: Listener,
    engine: Engine,
    scripts: mpsc::UnboundedReceiver<Rc<Container>>,
    _folder: Option<(TempDir, Watchdog)>,
}

struct Engine {
    /// `None` for a cluster without faults and checks.
    run: Option<Handle>,
    images: Vec<Image>,
    /// The variables of the run's programs.
    environment: Environment,
    /// The folder that has those of the containers, and the path at which programs see it.
    folder: (PathBuf, String),
    containers: RefCell<Vec<Rc<Container>>>,
    commands: RefCell<Vec<Rc<exec::Exec>>>,
    inventory: RefCell<lists::Inventory>,
    brokers: kafka::Brokers,
    /// The containers whose own command has begun, and may call tools.
    scripts: mpsc::UnboundedSender<Rc<Container>>,
    /// The names of the data folders that exist.
    databases: RefCell<SortedSet<String>>,
    port_of_absent_services: u16,
    /// The numbers of the ports and of the unnamed volumes so far.
    ports: Cell<u16>,
    volumes: Cell<u64>,
    said: RefCell<SortedSet<String>>,
}

impl StandIn {
    /// Adds the variables by which clients find it.
    pub(crate) fn open(
        run: Option<(&Handle, &Live)>,
        environment: &mut Environment,
        has_plain_brokers: bool,
    ) -> Result<StandIn, String> {
        let (listener, address, folder, own) = match Programs::current() {
            Some(programs) => {
                let folder = (programs.temporary.clone(), TEMPORARY.to_owned());
                (Listener::Simulated(programs.listen(ADDRESS)), format!("tcp://{ADDRESS}"), folder, None)
            }
            None => {
                // The path of a socket has at most about a hundred bytes.
                let parent = Some(std::env::temp_dir())
                    .filter(|given| given.as_os_str().len() < 40 && given.is_absolute() && given.is_dir());
                let own = scratch_in(&parent.unwrap_or_else(|| "/tmp".into()))?;
                let (folder, socket) = (own.0.path().to_owned(), own.0.path().join("private/docker.sock"));
                // A database that refuses to run as root must reach its folder, and only this user the socket.
                let listener = fs::set_permissions(&folder, fs::Permissions::from_mode(0o711))
                    .and_then(|()| fs::DirBuilder::new().mode(0o700).create(folder.join("private")))
                    .and_then(|()| UnixListener::bind(&socket))
                    .map_err(|error| {
                        format!(
                            "cannot listen at {}: {error}; set another TMPDIR, or give --containers docker",
                            socket.display()
                        )
                    })?;
                let visible = folder.display().to_string();
                (Listener::Real(listener), format!("unix://{}", socket.display()), (folder, visible), Some(own))
            }
        };
        let ((containers, commands, brokers, databases, ports, volumes, said), (scripts, begun)) =
            (Default::default(), mpsc::unbounded_channel());
        let (images, run) =
            (run.map(|(_, live)| live.serve.images.clone()).unwrap_or_default(), run.map(|(run, _)| run.clone()));
        let (absent_services, port_of_absent_services) =
            Listener::for_absent_services().map_err(|error| format!("there is no free port: {error}"))?;
        let engine = Engine {
            run,
            images,
            environment: environment.clone(),
            folder,
            containers,
            commands,
            inventory: RefCell::default(),
            brokers,
            scripts,
            databases,
            port_of_absent_services,
            ports,
            volumes,
            said,
        };
        engine.brokers.are_plain.set(has_plain_brokers);
        let fixed = [
            // Inside a container, Testcontainers 3 for Python would look for the mapped ports at that container's gateway.
            ("TC_HOST", "localhost"),
            ("TESTCONTAINERS_CHECKS_DISABLE", "true"),
            ("TESTCONTAINERS_CONNECTION_MODE", "docker_host"),
            ("TESTCONTAINERS_HOST_OVERRIDE", "localhost"),
            // The run removes its containers itself.
            ("TESTCONTAINERS_RYUK_DISABLED", "true"),
        ];
        environment
            .extend(fixed.map(|(name, value)| (name, value.to_owned())).into_iter().chain([("DOCKER_HOST", address)]));
        let of_other_engine = ["DOCKER_CERT_PATH", "DOCKER_CONTEXT", "DOCKER_TLS_VERIFY"].into_iter();
        environment
            .extend(of_other_engine.filter(|name| std::env::var_os(name).is_some()).map(|name| (name, String::new())));
        Ok(StandIn { listener, absent_services, engine, scripts: begun, _folder: own })
    }

    /// Serves its clients. It ends only if the run must begin again.
    pub(crate) async fn serve(&mut self) {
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

impl Engine {
    /// Says something once, beside the verdict.
    fn note(&self, note: String) {
        if !self.said.borrow_mut().insert(note.clone()) {
            return;
        }
        if Programs::current().is_none() {
            eprintln!("note: {}", tribunal_language::text::one_line(&note));
        }
        if let Some(run) = &self.run {
            run.send(move |context, _| context.diagnosis.borrow_mut().of_containers.push(note));
        }
    }
}
