//! Real client libraries as workloads.
//!
//! A driver is a child process that calls one library. The client's node stays on the kernel and decides what to send and when.
//! The history has what the library has reported, and the proxy shows where its requests differ from that.
//!
//! | for | open |
//! |---|---|
//! | the drivers themselves, and their installation | `../../drivers`, `install.rs`, `python.rs` |
//! | messages and processes | `protocol.rs`, `settings.rs`, `pipe.rs` |
//! | what a client calls, and when | `workload.rs` |
//! | from reports to observations | `sends.rs`, `reads.rs`, `shares.rs` |
//! | progress while a broker is stopped, and automatic commits | `progress.rs`, `auto_commits.rs` |
//! | clients that must be replaced, and calls that block | `incidents.rs` |
//! | failed sends, polls and commits, and lost partitions | `failures.rs`, `membership.rs`, `backlog.rs` |
//! | members that close without leaving their group | `leaving.rs` |
//! | what the library's requests and their responses show | `wire.rs`, `errors.rs` |
//! | the errors that a library has caused itself | `own_errors.rs` |

mod auto_commits;
mod backlog;
mod driver_error;
mod errors;
mod failures;
mod incidents;
pub(crate) mod install;
mod install_error;
mod leaving;
mod membership;
mod own_errors;
mod pipe;
mod progress;
mod protocol;
mod python;
mod reads;
pub mod request_log;
mod sends;
mod settings;
mod shares;
mod wire;
mod workload;

use std::cell::{Cell, OnceCell, RefCell};
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Context;

use rustix::process::Signal;
use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time, TimerId};
use tribunal_hosts::Role;
use tribunal_language::{Action, Client, Fault, Plan};
use tribunal_model::Property;
use tribunal_model::libraries::{Handovers, OutageProgress};
use tribunal_protocol::Str;
use tribunal_reports::words::count;
use tribunal_world::Duty;
use tribunal_world::capabilities::Capabilities;
use tribunal_world::external::{ClientCall, DrivenClient, LibraryEvidence, Work, driven_clients, driver_refusal};
use tribunal_world::run::{HuntScope, HuntedLibrary};

use self::install::{Installed, installed};
use self::pipe::Pipe;
use self::wire::Wire;

pub(crate) use tribunal_hosts::DrivenCluster;

pub use self::driver_error::{DriverError, DriverProblem};
pub use self::install_error::InstallError;
pub(crate) use self::shares::ShareProxy;
pub(crate) use self::workload::Workload;

/// A client that never opens, and fails so often without a fault, does not fit its driver.
const FAILED_OPENS: u32 = 3;

static HAS_REFUSED: AtomicBool = AtomicBool::new(false);

/// Whether a library has refused the settings of a workload in this process. It does so only when its client opens, so the run ends
/// with an error although the mistake is in the scenario.
pub fn library_has_refused() -> bool {
    HAS_REFUSED.load(Ordering::Relaxed)
}

/// What a hunt may draw. It installs the driver of the hunted library.
pub(crate) fn hunt_scope(client: Option<&Client>, capabilities: Capabilities) -> Result<HuntScope, DriverError> {
    let library = |client: &Client| {
        installed(client).map(|own| HuntedLibrary {
            client: client.clone(),
            features: own.hello.supports,
            single_faults: Vec::new(),
        })
    };
    Ok(HuntScope {
        capabilities,
        is_upgrade: false,
        library: client.filter(|client| **client != Client::Own).map(library).transpose()?,
    })
}

/// Installs the drivers of a plan. Returns what one of them does not support.
pub(crate) fn refusal(plan: &Plan, can: Capabilities) -> Result<Option<String>, DriverError> {
    let all = driven_clients(plan);
    for one in &all {
        let hello = installed(&one.client)?.hello;
        let members = all.iter().filter(|other| group_of(&other.work) == group_of(&one.work)).count();
        if hello.groups_headers && settings::has_scattered_header(plan, &one.workload) {
            let what = "the order of these records' headers, because its library groups them by name";
            return Ok(Some(format!(
                "the driver `{}` cannot keep {what}: change the records or the `client`",
                one.client
            )));
        }
        if let Some((_, what)) = settings::needs(one, members).into_iter().find(|(feature, _)| !hello.supports(feature))
        {
            return Ok(Some(format!(
                "the driver `{}` does not support {what}: change the workload or its `client`",
                one.client
            )));
        }
    }
    Ok(driver_refusal(plan, can))
}

fn group_of(work: &Work) -> Option<&Str> {
    if let Work::Member(member) = work { Some(&member.client.group) } else { None }
}

/// The drivers of a run.
#[derive(Clone, Debug)]
pub(crate) struct Drivers(SortedMap<NodeId, Rc<Driver>>);

/// What outlasts the processes of one client.
#[derive(Debug)]
pub(crate) struct Driver {
    driven: DrivenClient,
    installed: Installed,
    log: PathBuf,
    cluster: OnceCell<Weak<dyn DrivenCluster>>,
    /// The same if its brokers are behind a proxy.
    proxy: OnceCell<Weak<dyn ShareProxy>>,
    /// The first process, which starts before the run so that its runtime's start is no outage.
    first: RefCell<Option<Pipe>>,
    /// The node's machine owns the process, so the node's crash kills it.
    running: RefCell<Weak<RefCell<Pipe>>>,
    /// When the node first started.
    zero: Cell<Option<Time>>,
    wire: RefCell<Wire>,
    /// The settings that the library lacks.
    ignored: RefCell<SortedSet<String>>,
    /// The settings that it has under another name or with another value.
    translated: RefCell<SortedMap<String, String>>,
    shared: Rc<Shared>,
    /// The errors after which its client was replaced.
    replaced_after: RefCell<Vec<String>>,
}

/// The checks that the members of a group have in common. Any other client has its own.
#[derive(Debug, Default)]
struct Shared {
    handovers: RefCell<Handovers>,
    progress: RefCell<OutageProgress>,
}

impl Drivers {
    /// Starts the first process of each, with its log in `folder`.
    pub(crate) fn start(plan: &Plan, folder: &Path, can: Capabilities) -> Result<Drivers, DriverError> {
        if let Some(why) = refusal(plan, can)? {
            return Err(DriverError::Refused(why));
        }
        let (mut all, mut groups) = (SortedMap::new(), SortedMap::<Str, Rc<Shared>>::new());
        for driven in driven_clients(plan) {
            let (installed, log) = (installed(&driven.client)?, folder.join(format!("driver-{}.log", driven.node.0)));
            let (cluster, first, running, zero, wire, ignored, translated, replaced_after) = Default::default();
            let shared = group_of(&driven.work)
                .map(|group| groups.entry(group.clone()).or_default().clone())
                .unwrap_or_default();
            let driver = Driver {
                proxy: OnceCell::new(),
                driven,
                installed,
                log,
                cluster,
                first,
                running,
                zero,
                wire,
                ignored,
                translated,
                shared,
                replaced_after,
            };
            driver.first.replace(Some(driver.spawn()?));
            all.insert(driver.driven.node, Rc::new(driver));
        }
        // A simulated process starts while the brokers do.
        for driver in all.values().filter(|_| !tribunal_hosts::clock::is_simulated()) {
            driver.first.borrow_mut().as_mut().map(Pipe::hello).transpose().map_err(|why| driver.error(why))?;
        }
        Ok(Drivers(all))
    }

    pub(crate) fn attach(&self, cluster: &Rc<dyn DrivenCluster>) {
        for (node, driver) in &self.0 {
            driver.cluster.get_or_init(|| Rc::downgrade(cluster));
            cluster.facts().borrow_mut().driven.push(*node);
            let (Work::Producer(own), hello) = (&driver.driven.work, &driver.installed.hello) else { continue };
            if !hello.supports("ordering") {
                cluster.facts().borrow_mut().unordered.push(*node);
                driver.note(format!(
                    "the order of sends is not checked, because {:.80} does not promise it",
                    hello.library
                ));
            }
            let adds = |fault: &Fault| matches!(&fault.action, Action::AlterTopic(alter) if alter.partitions.is_some());
            if own.source.count() > 0 && cluster.plan().faults.iter().any(adds) {
                driver.note("a producer with a driver does not write to partitions that a fault adds".to_owned());
            }
        }
    }

    pub(crate) fn get(&self, node: NodeId) -> Option<&Rc<Driver>> {
        self.0.get(&node)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (NodeId, &Rc<Driver>)> {
        self.0.iter().map(|(node, driver)| (*node, driver))
    }

    /// The files for the run's folder.
    pub(crate) fn files(&self) -> impl Iterator<Item = PathBuf> {
        self.0.values().flat_map(|driver| [driver.log.clone(), driver.log.with_extension("txt")])
    }

    /// The notes for the verdict.
    pub(crate) fn notes(&self) -> Vec<String> {
        let libraries = SortedSet::from_iter(self.0.values().map(|driver| &driver.installed.hello.library));
        let mut notes = Vec::new();
        for library in libraries {
            let own = || self.0.values().filter(|driver| driver.installed.hello.library == *library);
            let ignored = SortedSet::from_iter(own().flat_map(|driver| driver.ignored.borrow().clone()));
            let without = if ignored.is_empty() {
                String::new()
            } else {
                format!("; settings without effect there: {}", Vec::from_iter(ignored.iter().cloned()).join(", "))
            };
            notes.push(format!("{} used {library:.80}{without}", count(own().count() as u64, "client")));
            let given =
                SortedSet::from_iter(own().flat_map(|driver| settings::given(&driver.driven, driver.cluster().plan())));
            let given = Vec::from_iter(given.difference(&ignored).cloned());
            notes.extend(
                (!given.is_empty())
                    .then(|| format!("{library:.80} keeps its own defaults, except for {}", given.join(", "))),
            );
            let translated = SortedSet::from_iter(own().flat_map(|driver| driver.translated.borrow().clone()));
            let translated = Vec::from_iter(translated.iter().map(|(name, how)| format!("{name:.80} as {how:.120}")));
            notes.extend((!translated.is_empty()).then(|| format!("{library:.80} gets {}", translated.join("; "))));
            let errors = Vec::from_iter(own().flat_map(|driver| driver.replaced_after.borrow().clone()));
            notes.extend(errors.first().map(|first| {
                format!(
                    "a client was closed and opened again after {}; the first: {first:.200}",
                    count(errors.len() as u64, "error")
                )
            }));
        }
        notes
    }

    pub(crate) fn evidence(&self) -> LibraryEvidence {
        let mut evidence = LibraryEvidence::default();
        self.0.values().for_each(|driver| driver.wire.borrow().explain(&driver.driven.name, &mut evidence));
        evidence
    }

    /// An error for a driver that has never used the brokers. Its run says nothing about a library.
    pub(crate) fn unconnected(&self) -> Option<DriverError> {
        self.0.values().find_map(|driver| {
            let (wire, errors) = (driver.wire.borrow(), driver.replaced_after.borrow());
            if wire.is_overdue() {
                return Some(driver.error(DriverProblem::NeverConnected));
            }
            let error = errors.last().filter(|_| !wire.has_opened && wire.undisturbed_open_failures >= FAILED_OPENS)?;
            Some(driver.error(DriverProblem::CannotOpen(error.to_string())))
        })
    }
}

impl Driver {
    /// The machine for a start of its node.
    pub(crate) fn workload(self: &Rc<Self>, incarnation: u32, duty: Option<Rc<Duty>>) -> Result<Workload, DriverError> {
        let pipe = Rc::new(RefCell::new(self.first.take().map_or_else(|| self.spawn(), Ok)?));
        self.running.replace(Rc::downgrade(&pipe));
        Ok(Workload::new(self.clone(), pipe, duty, incarnation > 0))
    }

    pub(crate) fn poll(&self, cx: &mut Context<'_>) -> Option<TimerId> {
        self.running.borrow().upgrade()?.borrow_mut().poll(cx).then_some(workload::RECEIVED)
    }

    pub(crate) fn signal(&self, signal: Signal) {
        self.running.borrow().upgrade().iter().for_each(|pipe| pipe.borrow_mut().process.signal(signal));
    }

    fn spawn(&self) -> Result<Pipe, DriverError> {
        Pipe::start(Role::Driver(self.driven.node, self.driven.name.clone()), &self.installed, &self.log)
            .map_err(|why| self.error(why))
    }

    /// Adds to a problem which driver has it.
    fn error(&self, problem: DriverProblem) -> DriverError {
        let workload = self.driven.name.to_string();
        DriverError::OfWorkload { client: self.driven.client.clone(), workload, problem: Arc::new(problem) }
    }

    fn is_past_faults(&self, now: Time) -> bool {
        let cluster = self.cluster();
        cluster.plan().faults.is_empty() || self.zero.get().is_some_and(|zero| now > zero + cluster.plan().duration)
    }

    fn called(&self, call: ClientCall) {
        self.cluster().facts().borrow_mut().calls.push(call);
    }

    fn report(&self, property: Property, partition: Option<TopicIdPartition>, detail: String) {
        self.wire.borrow_mut().violated.push(property);
        self.cluster().facts().borrow_mut().findings.push((property, partition, detail));
    }

    /// Adds a note to the verdict, once.
    fn note(&self, note: String) {
        let cluster = self.cluster();
        let notes = &mut cluster.facts().borrow_mut().notes;
        notes.extend((!notes.contains(&note)).then_some(note));
    }

    fn cluster(&self) -> Rc<dyn DrivenCluster> {
        self.cluster.get().and_then(Weak::upgrade).expect("the cluster outlasts its run")
    }

    fn partition(&self, topic: &str, partition: i32) -> Result<TopicIdPartition, DriverProblem> {
        let id = self.cluster().facts().borrow().topics.get(topic).copied().filter(|_| partition >= 0);
        id.map(|topic| TopicIdPartition { topic, partition })
            .ok_or_else(|| DriverProblem::UnknownPartition { topic: topic.to_owned(), partition })
    }
}
