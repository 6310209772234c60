//! The place of one broker: what its process needs to start again.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;

use tokio::net::TcpSocket;
use tribunal_core::BrokerConfig;
use tribunal_host::wall_clock;
use tribunal_protocol::Str;
use tribunal_security::Acceptor;

use crate::StartError;
use crate::broker::{Death, Running, Setup};
use crate::conn::Limits;
use crate::faults::{Host, Network};
use crate::identity::{claim, has_data, random_uuid};
use crate::recording::Recording;
use crate::witness::{Report, Witness};

/// The folder of the metadata log and the votes.
const METADATA_FOLDER: &str = "__cluster_metadata-0";

/// A broker of this process and what its restart needs.
pub(crate) struct Seat {
    pub(crate) cfg: BrokerConfig,
    pub(crate) folder: PathBuf,
    pub(crate) address: SocketAddr,
    pub(crate) advertised: Option<(Str, u16)>,
    pub(crate) peers: BTreeMap<i32, String>,
    pub(crate) limits: Limits,
    pub(crate) security: Acceptor,
    pub(crate) give_memory_back: fn(),
    pub(crate) host: Arc<Host>,
    /// Where its processes are recorded. `None` if nobody records.
    pub(crate) recording: Option<Arc<Recording>>,
    /// The process. `None` while it is down.
    pub(crate) running: Option<Running>,
    /// Whether it was told to leave, so that its end is no failure.
    pub(crate) leaving: bool,
    /// Keeps the port while the broker is down.
    pub(crate) _port: Option<TcpSocket>,
}

impl Seat {
    pub(crate) fn is_up(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.ended.borrow().is_none())
    }

    /// Starts the process.
    pub(crate) fn start(
        &mut self,
        lock: std::fs::File,
        listener: TcpListener,
        network: &Arc<Network>,
        witness: Option<&Witness>,
    ) -> Result<(), StartError> {
        let is_new = !has_data(&self.folder);
        if let Some(witness) = witness {
            // Without a judge nobody needs the reports.
            let _ = witness.send(Report::Started { broker: self.cfg.node_id, is_new });
        }
        self.leaving = false;
        let recorder = self.recording.as_ref().map(|recording| recording.start(wall_clock(), &self.cfg, is_new));
        let recorder = recorder.transpose().map_err(StartError::System)?.flatten();
        self.running = Some(Running::start(Setup {
            cfg: self.cfg.clone(),
            folder: self.folder.clone(),
            lock,
            listener,
            peers: self.peers.clone(),
            limits: self.limits,
            security: self.security.clone(),
            give_memory_back: self.give_memory_back,
            network: network.clone(),
            host: self.host.clone(),
            witness: witness.cloned(),
            recorder,
            vault: self.recording.as_ref().and_then(|recording| recording.vault.clone()),
        })?);
        Ok(())
    }

    /// Starts the process again, with the folder and the port that it had.
    pub(crate) fn start_again(&mut self, network: &Arc<Network>, witness: Option<&Witness>) -> Result<(), StartError> {
        let identity = claim(&self.folder, self.cfg.node_id, Some(&self.cfg.cluster_id), &self.cfg.cluster_id)?;
        let bound = TcpListener::bind(self.address);
        let listener = bound.map_err(|error| StartError::Bind { address: self.address, error })?;
        // A wiped folder is a new directory.
        self.cfg.directory = identity.directory;
        self.cfg.incarnation = random_uuid();
        self.cfg.may_have_lost_disk = true;
        self.start(identity.lock, listener, network, witness)
    }

    /// Ends the process if it runs, and waits for its end.
    pub(crate) fn kill(&mut self, death: Death) {
        let Some(running) = self.running.take() else { return };
        self.host.release();
        running.die(death);
        running.join();
    }

    /// Empties the folder of a broker that is down. The metadata log and the votes stay, unless `metadata`.
    pub(crate) fn wipe(&mut self, metadata: bool) -> std::io::Result<()> {
        for entry in std::fs::read_dir(&self.folder)? {
            let path = entry?.path();
            match path.file_name().and_then(|name| name.to_str()) {
                Some(METADATA_FOLDER) if !metadata => {}
                _ if path.is_dir() => std::fs::remove_dir_all(&path)?,
                _ => std::fs::remove_file(&path)?,
            }
        }
        Ok(())
    }
}

/// Keeps a port for a broker that will be down for a while. Otherwise the system could give the port to a client, whose
/// attempts to connect to the broker could even reach itself. `None` if the system does not allow it.
pub(crate) fn keep_port(listen: SocketAddr) -> Option<TcpSocket> {
    let socket = if listen.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }.ok()?;
    socket.set_reuseaddr(true).ok()?;
    // Linux lets a second socket listen at the port for as long as this one does not.
    socket.bind(listen).ok().filter(|()| cfg!(target_os = "linux"))?;
    Some(socket)
}

/// The host that clients are told. A listener on all addresses does not know which one a client can reach.
pub(crate) fn advertised_host(address: SocketAddr) -> Str {
    match address.ip() {
        ip if ip.is_unspecified() => Str::from_static("localhost"),
        ip => Str::from(ip.to_string()),
    }
}
