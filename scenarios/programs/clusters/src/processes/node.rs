//! One broker: its ports, its folder and its process.

use std::cell::RefCell;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Instant;
use std::{fs, io};

use tokio::net::{TcpListener, TcpSocket};
use tribunal_common::SaferPath;
use tribunal_contract::NodeId;
use tribunal_host::Versions;
use tribunal_hosts::process::{Process, Watchdog};
use tribunal_hosts::{FileError, Programs, at};

use super::error::StartError;
use super::host_ports::{own_address, proxy_address};

const CONFIG: &str = "config";
pub(super) const LOG_CONFIG: &str = "log4j.properties";

/// Who calls at a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Listener {
    Client,
    Peer,
    Controller,
}

impl Listener {
    pub(super) const ALL: [Listener; 3] = [Listener::Client, Listener::Peer, Listener::Controller];
}

pub(super) struct Node {
    pub(super) id: NodeId,
    pub(super) folder: PathBuf,
    /// The folders that its process sees under other paths, each after that path. Empty unless the process is simulated.
    pub(super) mounts: Vec<(String, PathBuf)>,
    ports: Vec<Port>,
    pub(super) running: RefCell<Option<Running>>,
    /// The API versions of the last process that has served.
    pub(super) versions: RefCell<Option<Versions>>,
    /// The length of each active segment at the last start, when recovery may have synced it, or at its last write-back.
    pub(super) synced: RefCell<super::logs::Synced>,
}

struct Port {
    own: SocketAddr,
    proxy: SocketAddr,
    /// `None` for a simulated process.
    listener: Option<TcpListener>,
    /// Linux lets the broker listen at a port that is only bound, and gives that port to nobody else.
    _reservation: Option<TcpSocket>,
}

pub(super) struct Running {
    /// It is dropped first, because the system may reuse the id of a process that has ended.
    pub(super) _watchdog: Option<Watchdog>,
    pub(super) process: Process,
    pub(super) started: Instant,
    /// The length of the log before this process.
    pub(super) log_start: u64,
    /// Whether it knows `internal.segment.bytes`, and otherwise its least `segment.bytes`.
    pub(super) min_segment: Option<u64>,
}

impl Node {
    /// Clients reach it at `port`, or at any free one if that is 0. With `one_port` it serves all callers at one port.
    pub(super) fn new(id: u32, root: &Path, port: u16, one_port: bool) -> Result<Node, StartError> {
        let mut ports = Vec::<Port>::new();
        for port in [port, 0, 0] {
            let open = || -> io::Result<Port> {
                let (listener, reservation) = (bound(port)?.listen(1024)?, bound(0)?);
                let own = ports.first().filter(|_| one_port).map_or(reservation.local_addr()?, |first| first.own);
                Ok(Port {
                    own,
                    proxy: listener.local_addr()?,
                    listener: Some(listener),
                    _reservation: cfg!(target_os = "linux").then_some(reservation),
                })
            };
            ports.push(open().map_err(|error| StartError::PortTaken { port, error })?);
        }
        Ok(Node::with_ports(NodeId(id), root, ports, Vec::new())?)
    }

    /// A broker whose processes are simulated, and see these folders besides `root`.
    pub(super) fn simulated(
        id: NodeId,
        root: &Path,
        mut mounts: Vec<(String, PathBuf)>,
        (one_port, is_adapter): (bool, bool),
    ) -> Result<Node, FileError> {
        let ports = Listener::ALL.map(|listener| Port {
            own: own_address(id, if one_port { Listener::Client } else { listener }).into(),
            proxy: proxy_address(id, listener, is_adapter).into(),
            listener: None,
            _reservation: None,
        });
        mounts.push(("/tribunal-brokers".to_owned(), root.to_owned()));
        Node::with_ports(id, root, ports.into(), mounts)
    }

    fn with_ports(
        id: NodeId,
        root: &Path,
        ports: Vec<Port>,
        mounts: Vec<(String, PathBuf)>,
    ) -> Result<Node, FileError> {
        let (folder, (running, versions, synced)) = (root.join(format!("broker-{}", id.0)), Default::default());
        let node = Node { id, folder, mounts, ports, running, versions, synced };
        // A file that we made during a simulated run could get the inode of one that a process has deleted.
        let files = || [CONFIG, LOG_CONFIG].iter().try_for_each(|name| fs::write(node.folder.join(name), ""));
        fs::create_dir_all(node.disk()).and_then(|()| files()).map_err(at(&node.folder))?;
        Ok(node)
    }

    pub(super) fn config(&self) -> PathBuf {
        self.folder.join(CONFIG)
    }

    pub(super) fn is_simulated(&self) -> bool {
        !self.mounts.is_empty()
    }

    /// The path under which its process finds a file.
    pub(super) fn visible(&self, path: &Path) -> PathBuf {
        let mounted =
            self.mounts.iter().find_map(|(at, folder)| Some(Path::new(at).join(path.strip_prefix(folder).ok()?)));
        mounted.unwrap_or_else(|| path.to_owned())
    }

    /// The proxy's address as the broker advertises it.
    pub(super) fn advertised(&self, listener: Listener) -> String {
        let proxy = self.proxy(listener);
        if self.is_simulated() { format!("b{}:{}", self.id.0, proxy.port()) } else { proxy.to_string() }
    }

    /// Where the broker listens.
    pub(super) fn own(&self, listener: Listener) -> SocketAddr {
        self.ports[listener as usize].own
    }

    /// Where the proxy listens for it.
    pub(super) fn proxy(&self, listener: Listener) -> SocketAddr {
        self.ports[listener as usize].proxy
    }

    pub(super) fn socket(&self, listener: Listener) -> Option<&TcpListener> {
        self.ports[listener as usize].listener.as_ref()
    }

    /// The start of its process, which tells one from the next.
    pub(super) fn started(&self) -> Option<Instant> {
        self.running.borrow().as_ref().map(|running| running.started)
    }

    /// The folder to which disk faults apply.
    pub(super) fn disk(&self) -> PathBuf {
        self.folder.join("disk")
    }

    /// The broker's data folder, for reading or changing its files.
    pub(super) fn data(&self) -> PathBuf {
        Programs::before_file_access(self.id);
        self.data_path()
    }

    /// The same for its name, and for what Tribunal itself has put there. The broker's own files may still be in a checkpoint.
    pub(super) fn data_path(&self) -> PathBuf {
        self.disk().join("data")
    }

    pub(super) fn log(&self) -> PathBuf {
        self.folder.with_extension("log")
    }

    pub(super) fn log_length(&self) -> u64 {
        self.log().metadata().map_or(0, |log| log.len())
    }

    /// Whether a fault may have made its disk return an error or wrong bytes to its present process.
    pub(super) fn has_faulty_disk(&self) -> bool {
        let running = self.running.borrow();
        running.as_ref().and_then(|own| own.process.simulated()).is_some_and(|own| own.has_faulty_disk())
            || super::log_dirs::has_any_failed(&self.data_path())
    }

    /// The paths that our broker has logged as safer than Kafka. Only its log outlasts a kill and a wiped disk.
    pub(super) fn safer_paths(&self) -> Vec<SaferPath> {
        let log = fs::read(self.log()).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        SaferPath::ALL
            .iter()
            .copied()
            .filter(|path| log.contains(&format!("safer than Kafka path={path:?}\n")))
            .collect()
    }

    /// The end of its log, to follow a message.
    pub(super) fn last_words(&self) -> String {
        match tribunal_hosts::excerpt::tail(&self.log()).unwrap_or_default() {
            text if text.is_empty() => "; it has printed nothing".to_owned(),
            text => format!("; its log ends:{}", tribunal_hosts::excerpt::quoted(&text)),
        }
    }

    /// Returns the path under which its process finds the file.
    pub(super) fn write_config(&self, text: &str) -> Result<PathBuf, FileError> {
        let path = self.config();
        if fs::read(&path).is_ok_and(|former| former != text.as_bytes()) {
            Programs::before_file_access(self.id);
        }
        fs::write(&path, text).map_err(at(&path))?;
        Ok(self.visible(&path))
    }
}

fn bound(port: u16) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, port).into())?;
    Ok(socket)
}
