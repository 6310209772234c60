//! A cluster in a user's own simulation.

use std::fmt::{self, Display};
use std::path::PathBuf;
use std::rc::Rc;
use std::task::{Poll, Waker};

use send_wrapper::SendWrapper;
use tribunal_app::Application;
use tribunal_common::{Bug, TopicIdPartition};
use tribunal_contract::NodeId;
use tribunal_language::Plan;
use tribunal_reports::{ReportOptions, RunFolder, write_report};
use tribunal_sim::Fault;

use super::{Builder, Client, Hosts, Slot, WORLD_FILE, refusal};
use crate::hosts::Host;
use crate::hosts::Hub;
use crate::ids::broker_nodes;
use crate::kernel::{SimKernel, observer};
use crate::node::Node;
use crate::node::app::{App, Extras};
use crate::outside::simulator::{Local, PORT, Simulator};
use crate::phases::Run;
use crate::run::RunOutcome;
use crate::trial::{How, Violation, judge};

/// A run in which every checked property held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checked {
    /// Equal for two runs with the same events.
    pub trace_hash: u64,
    /// The sends and polls in the checked history.
    pub operations: u64,
    /// The report, with [`Builder::always_report`].
    pub report: Option<PathBuf>,
}

/// A violated property, or the reason that the cluster cannot run. `Debug` prints the message, as `unwrap` and `?` need.
#[derive(Clone)]
pub struct Failure {
    /// Empty if the cluster could not run.
    pub violations: Vec<Violation>,
    /// The report of the run.
    pub report: Option<PathBuf>,
    message: String,
}

impl Failure {
    /// A failure that is no violation.
    pub fn new(why: impl Display) -> Failure {
        Failure { violations: Vec::new(), report: None, message: why.to_string() }
    }
}

impl Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}

impl std::error::Error for Failure {}

/// What a cluster offers in every simulator. A clone is the same cluster.
#[derive(Clone)]
pub struct Kafka(SendWrapper<Rc<State>>);

impl fmt::Debug for Kafka {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} seed {:#x}", self.0.plan.scenario, self.0.plan.seed)
    }
}

struct State {
    hosts: Hosts,
    plan: Plan,
    result: Slot<Result<Checked, Failure>>,
}

impl Drop for State {
    fn drop(&mut self) {
        if self.result.borrow().is_none() {
            eprintln!("{} seed {:#x}: the test ended before `check`", self.plan.scenario, self.plan.seed);
        }
    }
}

impl Kafka {
    /// The hosts of the brokers.
    pub fn brokers(&self) -> Vec<String> {
        self.hub().hosts[1..=self.0.plan.cluster.brokers as usize].to_vec()
    }

    /// The `host:port` of each broker, for foreign clients.
    pub fn bootstrap_servers(&self) -> Vec<String> {
        self.brokers().iter().map(|host| format!("{host}:{PORT}")).collect()
    }

    /// The host that the controller has last made leader of a partition. A crashed broker leads until its session ends.
    pub fn leader(&self, topic: &str, partition: i32) -> Option<String> {
        self.host_of(|kernel| {
            let topic = crate::kernel::images::newest(kernel)?.topic_id(&topic.into())?;
            kernel
                .observer()
                .known
                .partitions
                .get(&TopicIdPartition { topic, partition })?
                .leader
                .try_into()
                .ok()
                .map(NodeId)
        })
    }

    /// The host of the active controller.
    pub fn controller(&self) -> Option<String> {
        self.host_of(|kernel| kernel.observer().checks.invariants.truth().quorum_leader().map(|(_, node)| node))
    }

    /// The host that coordinates a group or a transactional id, once a client has used it.
    pub fn coordinator(&self, id: &str) -> Option<String> {
        self.host_of(|kernel| kernel.observer().coordinator(id, self.0.plan.cluster.offsets_partitions))
    }

    /// Records that a property of the test is violated. `check` then fails, with the seed and a report.
    pub fn fail(&self, why: impl Display) {
        self.with_kernel(|kernel| {
            let violation = observer::own(why.to_string(), kernel.now(), None);
            kernel.observer_mut().found(violation);
        });
    }

    fn hub(&self) -> &Rc<Hub> {
        &self.0.hosts.hub
    }

    fn host_of(&self, node: impl FnOnce(&mut SimKernel) -> Option<NodeId>) -> Option<String> {
        self.hub().hosts.get(self.with_kernel(node)?.index()).cloned()
    }

    fn with_kernel<T>(&self, work: impl FnOnce(&mut SimKernel) -> T) -> T {
        let kernel = self.hub().kernel.try_borrow_mut();
        let mut kernel = kernel.expect("call the cluster from the simulator's tasks, not from one of `Client::spawn`");
        work(kernel.as_mut().expect("the cluster has ended: call `check` last"))
    }
}

/// For the crates that adapt a simulator.
impl Kafka {
    /// Builds a cluster for a simulator from a seed.
    ///
    /// # Errors
    /// If the builder's plan is invalid, or the simulator cannot run it.
    pub fn new(simulator: &'static dyn Simulator, seed: u64, builder: Builder) -> Result<Kafka, Failure> {
        let (plan, bugs) = builder.plan(seed)?;
        if let Some(error) = refusal(simulator.name(), &plan) {
            return Err(Failure::new(error));
        }
        let (hub, result) = (Hub::new(simulator, &plan, true), Slot::default());
        let (shared, own, slot) = (hub.clone(), plan.clone(), result.clone());
        let phases = async move {
            let result = run(shared.clone(), &own, &bugs, &builder).await;
            slot.replace(Some(result.clone()));
            // After a panic in a broker, the user's clients would wait forever.
            result.err().filter(|_| !shared.is_ending.get())
        };
        Ok(Kafka(SendWrapper::new(Rc::new(State { hosts: Hosts::new(hub, Box::pin(phases)), plan, result }))))
    }

    /// The cluster's hosts, which the simulator must run.
    pub fn hosts(&self) -> &Hosts {
        &self.0.hosts
    }

    /// Whether the cluster has started and is ready for clients.
    pub fn is_ready(&self) -> bool {
        !self.hub().guests.borrow().is_empty()
    }

    /// A client, and the task that its host must run. It gets the node and disk of an ended client of the same name.
    pub fn attach(&self, name: &str) -> (Client, SendWrapper<Local<()>>) {
        let hub = self.hub();
        let (application, calls) = Application::detached(broker_nodes(self.0.plan.cluster.brokers));
        let client = Client(SendWrapper::new(calls.context()));
        if hub.is_ending.get() {
            return (client, SendWrapper::new(Box::pin(std::future::ready(()))));
        }
        let node = self.with_kernel(|kernel| {
            let known = |name: &str| hub.guests.borrow().iter().find(|guest| guest.0 == name).map(|guest| guest.1);
            let mut names = (1..).map(|n| if n == 1 { name.to_owned() } else { format!("{name} ({n})") });
            let is_free = |name: &String| known(name).is_none_or(|node| !hub.wakers.borrow().contains_key(&node));
            let name = names.find(is_free).expect("the names never end");
            let node = known(&name).unwrap_or_else(|| hub.add_guest(kernel, name));
            kernel.boot(node, Node::App(App::function(application)));
            node
        });
        hub.wakers.borrow_mut().insert(node, Waker::noop().clone());
        let mut host = Host::new(hub.clone(), node, Some(calls));
        let task = std::future::poll_fn(move |cx| {
            host.poll(cx);
            Poll::Pending
        });
        (client, SendWrapper::new(Box::pin(task)))
    }

    /// Cuts the power of the broker with this host name.
    ///
    /// # Panics
    /// If no broker has that name.
    pub fn cut_power(&self, host: &str) {
        let brokers = self.brokers();
        let place = brokers.iter().position(|broker| broker == host);
        let place = place.unwrap_or_else(|| panic!("`{host}` is no broker: there are {}", brokers.join(", ")));
        self.with_kernel(|kernel| kernel.apply(Fault::PowerLoss { node: NodeId(place as u32 + 1) }));
    }

    /// Asks for the final checks, and returns their result once there is one.
    pub fn finish(&self) -> Option<Result<Checked, Failure>> {
        self.hub().is_ending.set(true);
        self.0.result.borrow().clone()
    }
}

/// Runs the phases, and writes the folder of a run that needs one.
async fn run(hub: Rc<Hub>, plan: &Plan, bugs: &[Bug], builder: &Builder) -> Result<Checked, Failure> {
    let (world, seed) = (hub.simulator.name(), plan.seed);
    let mut folder = None;
    let mut make_folder = |found: &[Violation]| {
        if builder.always_report || !judge(&plan.expect, found.to_vec())[0].is_empty() {
            folder = Some(RunFolder::create(&RunFolder::path_of(&builder.out, &plan.scenario, seed))?);
        }
        Ok(folder.clone())
    };
    let run = Run::new(plan, &How { bugs, explain: true, ..How::default() }, &Extras::default(), Some(hub));
    let trial = run.finish(&mut make_folder).await.map_err(Failure::new)?;
    let outcome = RunOutcome::of(plan, trial, bugs);
    let replay = match world {
        "madsim" => format!("MADSIM_TEST_SEED={seed} cargo test"),
        _ => format!("TRIBUNAL_SEED={seed:#x} cargo test"),
    };
    let write = |folder: &RunFolder| {
        folder.write_text(WORLD_FILE, &format!("a {world} test"))?;
        folder.write_text("plan.toml", &plan.to_toml())?;
        folder.write_verdict(&tribunal_reports::VerdictRecord { replay: replay.clone(), ..outcome.record() })?;
        write_report(folder, ReportOptions::default())
    };
    let report = folder.as_ref().map(write).transpose().map_err(Failure::new)?;
    if let Some(why) = outcome.untested.reason().filter(|_| outcome.violations.is_empty()) {
        return Err(Failure { report, ..Failure::new(format!("{} seed {seed:#x} in {world}: {why}", plan.scenario)) });
    }
    let (false, Some(folder), Some(path)) = (outcome.violations.is_empty(), &folder, &report) else {
        return Ok(Checked { trace_hash: outcome.trace_hash, operations: outcome.operations, report });
    };
    let mut message = format!("{} seed {seed:#x} in {world}\n", plan.scenario);
    message += &crate::run::findings_text(&folder.read_answer().map_err(Failure::new)?, &outcome.violations, "");
    message += &format!("  replay: {replay}\n  report: {}", path.display());
    Err(Failure { violations: outcome.violations, report, message })
}
