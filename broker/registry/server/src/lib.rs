//! The schema registry behind real sockets.
//!
//! ```text
//! HTTP ─▶ http ─▶ Request ─▶ world ─▶ Registry ─▶ world ─▶ brokers
//!                                        └─▶ Served ─▶ http ─▶ HTTP
//! ```
//!
//! In: HTTP requests, and the answers of brokers. Out: HTTP responses, and requests to brokers.
//!
//! | for | open |
//! |---|---|
//! | HTTP requests and responses; the bounds on memory and time | `http.rs`, `http/bodies.rs` |
//! | TLS, basic authentication, the Host and Origin checks | `http/access.rs` |
//! | changes that are passed on to the leader | `http/leader.rs` |
//! | connections to brokers, timers, the clock | `world.rs` |
//!
//! It does not know what a schema is: every decision is made in `tribunal-registry` and `tribunal-registry-node`.

mod http;
mod outage;
mod world;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

pub use http::Access;
pub use outage::Outages;
use tokio::net::TcpListener;
use tokio::sync::watch;
pub use tribunal_registry::TOPIC;

/// Where a registry listens, and where it keeps its schemas.
#[derive(Clone, Debug)]
pub struct RegistryConfig {
    /// The address at which it listens.
    pub listen: SocketAddr,
    /// Where other registries reach it; `None` for `listen`. Port 0 stands for the port at which it listens.
    pub advertised: Option<String>,
    /// One or more brokers of the cluster that keeps its schemas, as `host:port`.
    pub bootstrap: Vec<String>,
    /// What it requires of its callers.
    pub access: Access,
}

impl RegistryConfig {
    /// A registry with the default access, which others reach where it listens.
    pub fn new(listen: SocketAddr, bootstrap: Vec<String>) -> RegistryConfig {
        RegistryConfig { listen, advertised: None, bootstrap, access: Access::default() }
    }
}

/// A registry that runs on the current runtime, until it is dropped.
#[derive(Debug)]
pub struct Running {
    address: SocketAddr,
    scheme: &'static str,
    status: watch::Receiver<Status>,
    standing: watch::Receiver<http::Standing>,
    outages: Arc<Outages>,
    requests: tokio::sync::mpsc::Sender<http::Asked>,
    tasks: Vec<tokio::task::JoinHandle<()>>,
}

/// How far a registry is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// The topic is being read. Requests wait.
    Loading,
    /// Requests are answered.
    Ready,
    /// The registry has ended, for this reason.
    Ended(String),
}

impl Running {
    /// Starts a registry. Its topic has to exist.
    ///
    /// # Errors
    /// If it cannot listen at its address.
    pub async fn start(
        RegistryConfig { listen, advertised, bootstrap, mut access }: RegistryConfig,
    ) -> io::Result<Running> {
        let listener = TcpListener::bind(listen).await?;
        let address = listener.local_addr()?;
        let (report, status) = watch::channel(Status::Loading);
        let (requests, inbox) = tokio::sync::mpsc::channel(http::IN_TRANSIT);
        let (elections, standing) = watch::channel(http::Standing::new());
        if advertised.is_none() && address.ip().is_unspecified() {
            tracing::warn!(
                "registries on other machines cannot pass changes on to {address}: name this one with --advertised"
            );
        }
        let advertised = advertised.map_or(address.to_string(), |given| match given.strip_suffix(":0") {
            Some(host) => format!("{host}:{}", address.port()),
            None => given,
        });
        access.any_host |= !address.ip().is_loopback();
        access.advertised.clone_from(&advertised);
        let scheme = access.scheme();
        let world = tokio::spawn(world::run(bootstrap, advertised, inbox, report, elections));
        let outages = Arc::<Outages>::default();
        let http = tokio::spawn(http::serve(listener, requests.clone(), standing.clone(), outages.clone(), access));
        Ok(Running { address, scheme, status, standing, outages, requests, tasks: vec![world, http] })
    }

    /// Its injected outages.
    pub fn outages(&self) -> &Outages {
        &self.outages
    }

    /// Registers a schema as the body of an HTTP request would, but meets no outage. Returns the body of the response.
    pub async fn register(&self, subject: &str, body: &str) -> Option<String> {
        let request =
            tribunal_registry::Request::new("POST", &format!("/subjects/{subject}/versions"), "", body.as_bytes())
                .ok()?;
        let (answer, answered) = tokio::sync::oneshot::channel();
        self.requests.send((http::Task::Decide(request), answer)).await.ok()?;
        Some(answered.await.ok()?.body)
    }

    /// Its `schema.registry.url`.
    pub fn url(&self) -> String {
        format!("{}://{}", self.scheme, self.address)
    }

    /// The address at which it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address of the registry that changes are passed on to. `None` if this one leads or knows no leader.
    pub fn leader(&self) -> Option<String> {
        self.standing.borrow().leader_at().map(str::to_owned)
    }

    /// Waits until requests are answered.
    ///
    /// # Errors
    /// If the registry ends before. The text is the reason.
    pub async fn ready(&self) -> Result<(), String> {
        let mut status = self.status.clone();
        match status.wait_for(|status| *status != Status::Loading).await.as_deref() {
            Ok(Status::Ended(why)) => Err(why.clone()),
            Ok(_) => Ok(()),
            Err(_) => Err("the registry has ended".into()),
        }
    }

    /// Waits until the registry ends by itself. Returns the reason.
    pub async fn failed(&self) -> String {
        let mut status = self.status.clone();
        let ended = status.wait_for(|status| matches!(status, Status::Ended(_))).await;
        match ended.as_deref() {
            Ok(Status::Ended(why)) => why.clone(),
            _ => "its task has ended".into(),
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.tasks.iter().for_each(tokio::task::JoinHandle::abort);
    }
}
