//! The brokers of one process.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tribunal_contract::{SortedMap, StableSort};
use tribunal_core::{BrokerConfig, BrokerInput};
use tribunal_protocol::Str;
use tribunal_security::Acceptor;

use crate::StartError;
use crate::broker::{Death, Running};
use crate::conn::Limits;
use crate::core::Stage;
use crate::faults::{Host, Network};
use crate::identity::{claim, has_data, is_used, let_vote, names_cluster, random_uuid};
use crate::recording::Recording;
use crate::seat::{Seat, advertised_host, keep_port};
use crate::view::View;
use crate::witness::Witness;

/// The time that a broker has for each step of its end.
pub const PATIENCE: Duration = Duration::from_secs(10);

/// The brokers to run, with their addresses and settings.
#[derive(Clone, Debug)]
pub struct ClusterConfig {
    /// The brokers of this process.
    pub members: Vec<Member>,
    /// The addresses of brokers in other processes, by id. They vote in the controller quorum, as `members` do.
    pub elsewhere: BTreeMap<i32, String>,
    /// `cluster.id`. With `None` it comes from the folders, or is generated.
    pub cluster_id: Option<Str>,
    /// Whether voters may start with empty folders although others have the cluster's metadata, even if they are a
    /// majority.
    pub allow_empty_voters: bool,
    /// The settings of all brokers, except each one's identity, which is filled in.
    pub settings: BrokerConfig,
    /// `socket.request.max.bytes`, in bytes.
    pub max_frame: usize,
    /// `connections.max.idle.ms`.
    pub max_idle: Duration,
    /// Makes an allocator that acts only when it is used return free memory to the system. A broker's thread calls it
    /// after a connection that moved much data has ended, at most once a second.
    pub give_memory_back: fn(),
    /// The number of brokers that vote in the controller quorum, those with the smallest ids. `None` for all.
    pub controllers: Option<usize>,
    /// The number of nodes that are controllers and no brokers, those with the largest ids.
    pub dedicated_controllers: usize,
    /// TLS and SASL. With either, [`crate::admin`] reaches the cluster after `security.connector().install()`.
    pub security: Acceptor,
    /// Whether brokers may stop and start again while the others run. Their ports are kept for them.
    pub restarts: bool,
    /// Where the brokers report what happens. `None` costs nothing.
    pub witness: Option<Witness>,
    /// Where the brokers are recorded. `None` costs nothing.
    pub recording: Option<Arc<Recording>>,
}

/// A broker of this process.
#[derive(Clone, Debug)]
pub struct Member {
    /// `node.id`.
    pub id: i32,
    /// The address at which it listens. Port 0 takes any free port.
    pub listen: SocketAddr,
    /// `advertised.listeners`: the host and port that clients are told. `None` for the address at which it listens.
    pub advertised: Option<(Str, u16)>,
    /// `broker.rack`.
    pub rack: Option<Str>,
    /// Its log directory.
    pub folder: PathBuf,
}

impl Member {
    /// A broker without a rack, which advertises the address at which it listens.
    pub fn new(id: i32, listen: SocketAddr, folder: PathBuf) -> Member {
        Member { id, listen, advertised: None, rack: None, folder }
    }
}

impl ClusterConfig {
    /// The brokers 1 to `count`. They listen at `listen` and the ports after it, and each has a folder below `data`.
    pub fn local(count: u16, listen: SocketAddr, data: &Path) -> Result<ClusterConfig, String> {
        let mut members = Vec::new();
        for id in 1..=count {
            let port = match listen.port() {
                0 => 0,
                first => {
                    first.checked_add(id - 1).ok_or_else(|| format!("there are no {count} ports from {first} on"))?
                }
            };
            let listen = SocketAddr::new(listen.ip(), port);
            members.push(Member::new(i32::from(id), listen, data.join(format!("broker-{id}"))));
        }
        Ok(ClusterConfig::new(members, BTreeMap::new()))
    }

    /// These brokers in this process, and others elsewhere.
    pub fn new(members: Vec<Member>, elsewhere: BTreeMap<i32, String>) -> ClusterConfig {
        ClusterConfig {
            members,
            elsewhere,
            cluster_id: None,
            allow_empty_voters: false,
            settings: crate::settings::defaults(),
            max_frame: tribunal_protocol::frame::MAX_FRAME,
            max_idle: Duration::from_secs(600),
            give_memory_back: || (),
            controllers: None,
            dedicated_controllers: 0,
            security: Acceptor::default(),
            restarts: false,
            witness: None,
            recording: None,
        }
    }
}

/// The brokers of this process.
pub struct Cluster {
    seats: Vec<Seat>,
    /// The number of brokers here and elsewhere.
    brokers: usize,
    cluster_id: Str,
    network: Arc<Network>,
    witness: Option<Witness>,
}

impl Cluster {
    /// Starts the brokers. They serve after [`Cluster::ready`].
    pub fn start(config: ClusterConfig) -> Result<Cluster, StartError> {
        let mut cluster_id = config.cluster_id.clone();
        let fresh = Str::from(random_uuid().to_string());
        let mut listeners = Vec::new();
        for member in &config.members {
            let port = config.restarts.then(|| keep_port(member.listen)).flatten();
            let listen = port.as_ref().and_then(|port| port.local_addr().ok()).unwrap_or(member.listen);
            let bound = TcpListener::bind(listen);
            let listener = bound.map_err(|error| StartError::Bind { address: member.listen, error })?;
            listeners.push((listener, port));
        }
        let mut addresses = config.elsewhere.clone();
        for (member, (listener, _)) in config.members.iter().zip(&listeners) {
            addresses.insert(member.id, listener.local_addr().map_err(StartError::System)?.to_string());
        }
        let ids = Vec::from_iter(addresses.keys().copied());
        let (brokers, dedicated) = ids.split_at(ids.len().saturating_sub(config.dedicated_controllers));
        let voters =
            Vec::from_iter(brokers.iter().take(config.controllers.unwrap_or(usize::MAX)).chain(dedicated).copied());
        let with_data = members_with_data(&config, voters.len())?;
        // The first folder that names a cluster decides the cluster id. The other folders must belong to the same
        // cluster.
        let mut in_order: Vec<&Member> = config.members.iter().collect();
        in_order.stable_sort_by_key(|member| !names_cluster(&member.folder));
        let mut identities = SortedMap::new();
        for member in in_order {
            let identity = claim(&member.folder, member.id, cluster_id.as_ref(), &fresh)?;
            cluster_id.get_or_insert_with(|| identity.cluster_id.clone());
            identities.insert(member.id, identity);
        }
        // The folders of other processes cannot be seen from here.
        let is_new = with_data.is_empty() && config.elsewhere.is_empty();
        let mut cluster = Cluster {
            seats: Vec::new(),
            brokers: addresses.len(),
            cluster_id: cluster_id.unwrap_or(fresh),
            network: Arc::default(),
            witness: config.witness,
        };
        cluster.network.has_others.store(!config.elsewhere.is_empty(), Ordering::Relaxed);
        let mut starts = Vec::new();
        for (member, (listener, port)) in config.members.into_iter().zip(listeners) {
            let identity = identities.remove(&member.id).expect("every member's folder is claimed");
            if config.allow_empty_voters && !is_new && !has_data(&member.folder) {
                let_vote(&member.folder)
                    .map_err(|error| StartError::Folder { folder: member.folder.clone(), error })?;
            }
            let address = listener.local_addr().map_err(StartError::System)?;
            let mut cfg = BrokerConfig {
                node_id: member.id,
                cluster_id: identity.cluster_id,
                voters: voters.clone(),
                may_have_lost_disk: !is_new,
                advertised: member.advertised.clone().unwrap_or_else(|| (advertised_host(address), address.port())),
                rack: member.rack,
                log_dir: Str::from(member.folder.display().to_string()),
                directory: identity.directory,
                incarnation: random_uuid(),
                ..config.settings.clone()
            };
            cfg.set_dedicated_controller(dedicated.contains(&member.id));
            let mut peers = addresses.clone();
            peers.remove(&member.id);
            cluster.seats.push(Seat {
                cfg,
                folder: member.folder,
                address,
                advertised: member.advertised,
                peers,
                limits: Limits {
                    max_frame: config.max_frame,
                    idle: config.max_idle,
                    unstable: config.settings.unstable_versions,
                },
                security: config.security.clone(),
                give_memory_back: config.give_memory_back,
                host: Arc::default(),
                recording: config.recording.clone(),
                running: None,
                leaving: false,
                _port: port,
            });
            starts.push((identity.lock, listener));
        }
        for (seat, (lock, listener)) in cluster.seats.iter_mut().zip(starts) {
            seat.start(lock, listener, &cluster.network, cluster.witness.as_ref())?;
        }
        Ok(cluster)
    }

    /// The number of brokers of the cluster, in this process and elsewhere.
    pub fn voters(&self) -> usize {
        self.brokers
    }

    /// The `cluster.id`.
    pub fn cluster_id(&self) -> &Str {
        &self.cluster_id
    }

    /// The addresses at which the brokers of this process listen, by id.
    pub fn addresses(&self) -> impl Iterator<Item = (i32, SocketAddr)> {
        self.seats.iter().map(|seat| (seat.cfg.node_id, seat.address))
    }

    /// The bootstrap servers for clients: `host:port,host:port`.
    pub fn bootstrap(&self) -> String {
        let address = |seat: &Seat| match &seat.advertised {
            Some((host, port)) if host.contains(':') => format!("[{host}]:{port}"),
            Some((host, port)) => format!("{host}:{port}"),
            None => seat.address.to_string(),
        };
        let addresses: Vec<String> =
            self.seats.iter().filter(|seat| !seat.cfg.is_dedicated_controller()).map(address).collect();
        addresses.join(",")
    }

    /// The network between the brokers and their clients.
    pub fn network(&self) -> &Arc<Network> {
        &self.network
    }

    /// The recording of the brokers, if there is one.
    pub fn recording(&self) -> Option<&Recording> {
        self.seats.first()?.recording.as_deref()
    }

    /// The machine of a broker of this process.
    pub fn host(&self, broker: i32) -> Option<&Arc<Host>> {
        self.seat(broker).map(|seat| &seat.host)
    }

    /// Whether the process of a broker runs.
    pub fn is_up(&self, broker: i32) -> bool {
        self.seat(broker).is_some_and(Seat::is_up)
    }

    /// Why the process of a broker has ended by itself, if it has.
    pub fn why_ended(&self, broker: i32) -> Option<String> {
        self.seat(broker)?.running.as_ref()?.ended.borrow().clone()
    }

    /// Whether the controller has unfenced the running process of a broker.
    pub fn serves(&self, broker: i32) -> bool {
        let running = self.seat(broker).filter(|seat| seat.is_up()).and_then(|seat| seat.running.as_ref());
        running.is_some_and(|running| *running.stage.borrow() >= Stage::Serving)
    }

    fn seat(&self, broker: i32) -> Option<&Seat> {
        self.seats.iter().find(|seat| seat.cfg.node_id == broker)
    }

    fn seat_mut(&mut self, broker: i32) -> Option<&mut Seat> {
        self.seats.iter_mut().find(|seat| seat.cfg.node_id == broker)
    }

    /// Asks the running brokers what they know. The answer is there within `within`, without the brokers that are too
    /// slow. It does not borrow the cluster, which may change meanwhile.
    pub fn look(&self, within: Duration) -> impl Future<Output = Vec<View>> + Send + use<> {
        let asked: Vec<_> = self.seats.iter().filter_map(|seat| Some(seat.running.as_ref()?.look())).collect();
        async move {
            let until = tokio::time::Instant::now() + within;
            let mut views = Vec::new();
            for answer in asked {
                if let Ok(Ok(view)) = tokio::time::timeout_at(until, answer).await {
                    views.push(view);
                }
            }
            views
        }
    }

    /// Waits until every broker of this process serves. If there are no others elsewhere, it waits until all of them
    /// know each other. `within` does not count the time for which a broker is busy, as with the recovery of a large log.
    pub async fn ready(&self, within: Duration) -> Result<(), StartError> {
        let dedicated = self.seats.iter().filter(|seat| seat.cfg.is_dedicated_controller()).count();
        let enough = if self.seats.len() > 1 && dedicated == 0 { Stage::Together } else { Stage::Serving };
        let waited = async {
            for broker in self.seats.iter().filter_map(|seat| seat.running.as_ref()) {
                let (mut stage, mut ended) = (broker.stage.clone(), broker.ended.clone());
                tokio::select! {
                    // A broker that ends reports no further stage. Its reason follows.
                    Ok(_) = stage.wait_for(|stage| *stage >= enough) => {}
                    _ = ended.wait_for(Option::is_some) => {}
                }
                if let Some(reason) = broker.ended.borrow().clone() {
                    return Err(StartError::Ended { broker: broker.id, reason });
                }
            }
            // A stage says only whether the voters are known as brokers.
            let lacks_broker = |view: &View| view.unfenced.len() + dedicated < self.seats.len();
            while dedicated > 0 && self.look(within).await.iter().any(lacks_broker) {
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
            self.network.has_others.store(self.brokers > 1, Ordering::Relaxed);
            Ok(())
        };
        let patience = async {
            const PARTS: u32 = 10;
            for _ in 0..PARTS {
                tokio::time::sleep(within / PARTS).await;
                for broker in self.seats.iter().filter_map(|seat| seat.running.as_ref()) {
                    // A broker answers between two events.
                    let _ = broker.look().await;
                }
            }
        };
        tokio::select! {
            biased;
            ready = waited => ready,
            () = patience => {
                let new = self.seats.iter().map(|seat| &seat.folder).filter(|folder| !has_data(folder));
                Err(StartError::NotReady { seconds: within.as_secs(), new: new.cloned().collect() })
            }
        }
    }

    /// Waits until a broker ends that was not told to. Returns its id and the reason.
    pub async fn failed(&self) -> (i32, String) {
        let mut all = tokio::task::JoinSet::new();
        for broker in self.seats.iter().filter(|seat| !seat.leaving).filter_map(|seat| seat.running.as_ref()) {
            let (id, mut ended) = (broker.id, broker.ended.clone());
            all.spawn(async move {
                let reason = ended.wait_for(Option::is_some).await;
                (id, reason.ok().and_then(|reason| reason.clone()).unwrap_or_default())
            });
        }
        match all.join_next().await {
            Some(Ok(ended)) => ended,
            _ => std::future::pending().await,
        }
    }

    /// Pauses the process of a broker. Its machine resumes it ([`Host::resume`]).
    pub fn pause(&self, broker: i32) {
        if let Some(seat) = self.seat(broker) {
            seat.host.pause();
            if let Some(running) = &seat.running {
                running.nudge();
            }
        }
    }

    /// Kills the process of a broker. Returns once its sockets are closed.
    pub fn kill(&mut self, broker: i32, death: Death) {
        if let Some(seat) = self.seat_mut(broker) {
            seat.kill(death);
        }
    }

    /// Takes the records from the disk of a broker that is down, and its metadata log and votes too if `metadata`.
    ///
    /// # Errors
    /// If the folder cannot be emptied.
    pub fn wipe(&mut self, broker: i32, metadata: bool) -> Result<(), StartError> {
        let Some(seat) = self.seat_mut(broker).filter(|seat| !seat.is_up()) else { return Ok(()) };
        seat.wipe(metadata).map_err(|error| StartError::Folder { folder: seat.folder.clone(), error })
    }

    /// Notes that a broker has ended for a reason that is known, so that [`Cluster::failed`] does not report it again.
    pub fn expect_end(&mut self, broker: i32) {
        if let Some(seat) = self.seat_mut(broker) {
            seat.leaving = true;
        }
    }

    /// Asks a broker to leave by controlled shutdown.
    pub fn leave(&mut self, broker: i32) {
        if let Some(seat) = self.seat_mut(broker)
            && let Some(running) = &seat.running
        {
            seat.leaving = true;
            running.tell(BrokerInput::Shutdown);
        }
    }

    /// Tells a broker whether its appends wait for its disk, which a fault has stalled or slowed.
    pub fn hold_writes(&mut self, broker: i32, holds: bool) {
        if let Some(seat) = self.seat_mut(broker)
            && let Some(running) = &seat.running
        {
            running.tell(if holds { BrokerInput::HoldWrites } else { BrokerInput::ReleaseWrites });
        }
    }

    /// Starts the process of a broker again. One that is still leaving is killed first.
    ///
    /// # Errors
    /// If its folder or its port cannot be used.
    pub fn start_again(&mut self, broker: i32) -> Result<(), StartError> {
        let (network, witness) = (self.network.clone(), self.witness.clone());
        let Some(seat) = self.seat_mut(broker) else { return Ok(()) };
        if seat.is_up() && !seat.leaving {
            return Ok(());
        }
        seat.kill(Death::Killed);
        seat.start_again(&network, witness.as_ref())
    }

    /// Ends the brokers in an orderly way. Returns the ids of those that were killed, because their logs were not closed within
    /// [`PATIENCE`].
    ///
    /// If the whole cluster is here, nobody is left to lead, and all close their logs at once. Otherwise they move their leaders
    /// away first, one after the other, so that the quorum can decide for as long as it has a majority. A broker without a
    /// majority only closes its logs, and so does one that could not move its leaders within [`PATIENCE`].
    pub async fn shut_down(self) -> Vec<i32> {
        let alive = if self.seats.len() == self.brokers { 0 } else { self.brokers };
        self.stop(alive).await
    }

    /// Closes the logs of every broker and ends them without moving leaders. For use when the brokers elsewhere are
    /// down.
    pub async fn shut_down_now(self) {
        self.stop(0).await;
    }

    /// Ends every broker at once. Their logs are not closed, so this is for data that nobody needs any more.
    pub fn drop_all(mut self) {
        for seat in &self.seats {
            seat.host.heal();
            if let Some(running) = &seat.running {
                running.die(Death::Killed);
            }
        }
        for seat in &mut self.seats {
            seat.kill(Death::Killed);
        }
    }

    /// Stops the brokers. `alive` is the number of voters that can elect a new leader.
    async fn stop(mut self, mut alive: usize) -> Vec<i32> {
        let down = self.seats.iter().filter(|seat| !seat.is_up()).count();
        alive = alive.saturating_sub(down);
        let mut running: Vec<Running> = self.seats.iter_mut().filter_map(|seat| seat.running.take()).collect();
        if alive == 0 {
            running.iter().for_each(|broker| broker.tell(BrokerInput::Close));
        }
        let mut killed = Vec::new();
        while !running.is_empty() {
            // The active controller ends last, because each additional election would take time.
            let controls = |broker: &Running| broker.controls.load(Ordering::Relaxed);
            let next = running.iter().position(|broker| !controls(broker)).unwrap_or(0);
            let broker = running.remove(next);
            let quorum = alive > 1 && alive > self.brokers / 2;
            let steps = [quorum.then_some(BrokerInput::Shutdown), Some(BrokerInput::Close)];
            let mut ended = broker.ended.clone();
            let mut over = false;
            for input in steps.into_iter().flatten() {
                broker.tell(input);
                over = tokio::time::timeout(PATIENCE, ended.wait_for(Option::is_some)).await.is_ok();
                if over {
                    break;
                }
            }
            let id = broker.id;
            if !over {
                killed.push(id);
                broker.die(Death::Killed);
            }
            let reason = broker.join();
            tracing::info!(broker = id, reason, "ended");
            alive = alive.saturating_sub(1);
        }
        killed
    }
}

/// The members whose folders have a cluster's metadata. Refuses a start in which a majority of the voters has lost its
/// folders, before anything is written.
fn members_with_data(config: &ClusterConfig, voters: usize) -> Result<Vec<i32>, StartError> {
    let (kept, new): (Vec<&Member>, Vec<&Member>) = config.members.iter().partition(|member| has_data(&member.folder));
    // Records without metadata also count as data of a cluster.
    let used = kept.first().or(new.iter().find(|member| is_used(&member.folder)));
    match used {
        Some(kept) if new.len() > voters / 2 && !config.allow_empty_voters => Err(StartError::MajorityLost {
            new: new.iter().map(|member| member.id).collect(),
            kept: kept.folder.clone(),
        }),
        _ => Ok(kept.iter().map(|member| member.id).collect()),
    }
}
