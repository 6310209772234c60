//! Programs that run on the kernel's clock and network, as clients of simulated brokers. `tribunal-clusters` has their side.

use std::rc::Weak;

use tribunal_common::BrokerConfig;
use tribunal_contract::{ConnId, Event, NodeId, Time, TimerId};
use tribunal_core::Broker;
use tribunal_language::ProcessFault;
use tribunal_protocol::messages::create_topics_request::CreatableTopic;
use tribunal_protocol::{RequestBody, ResponseBody, Str};
use tribunal_sim::streams::Streams;
use tribunal_sim::{Fault, Mode};

use crate::kernel::{Attachment, KernelSlot, SimKernel};
use crate::node::Node;
use crate::node::app::App;
use crate::outside::HostChange;

/// The simulated processes of a run with our simulated brokers: a user's programs, or the drivers of client libraries.
pub trait Processes: Attachment {
    /// Changes the settings of a broker that starts.
    fn configure(&self, broker: &mut BrokerConfig);
    /// The machine of a node in [`Facts::guests`](crate::outside::Facts::guests), which carries the connections of programs.
    fn guest(&self, node: NodeId) -> App;
    /// Takes up what faults have done to the nodes since the last call.
    fn follow(&self, nodes: &Nodes<'_>);
    /// Takes note of what brokers have got in the event at this time.
    fn see(&self, now: Time);
    /// Comes before each [`Processes::run`]. With links, the run lends them and waits once, which needs a loop that gives the turns.
    fn ask_for_turn(&self, _nodes: &mut Nodes<'_>) -> Option<&SharedLinks> {
        None
    }
    /// Lets the processes do what is due now. Returns when they must run again, unless a node gets something for them before.
    fn run(&self, nodes: &mut Nodes<'_>) -> Option<Time>;
    /// Whether [`Processes::run`] must be called before the kernel's next event.
    fn is_waiting(&self) -> bool;
    /// The `client.id` of a connection, if a process has made it.
    fn caller(&self, conn: ConnId) -> Option<Str>;
    /// A request on such a connection has reached its broker. It has a ticket if a fault affects it.
    fn arrived(&self, conn: ConnId, version: i16, request: &RequestBody, ticket: Option<u64>);
    /// A broker begins to serve a request, on a connection that a process has made or has given up.
    fn served(&self, conn: ConnId, request: &RequestBody);
    /// The broker has responded to it. A fault may still change or drop the response.
    fn responded(&self, conn: ConnId, response: &ResponseBody);
    /// Adds its notes to the verdict.
    fn conclude(&self);
}

/// What a run asks of its simulated processes, which may include the brokers.
pub trait ProcessControl {
    /// The topics to create besides those of the plan.
    fn topics(&self) -> Vec<CreatableTopic>;
    /// Takes up what faults have done to the nodes since the last call.
    fn follow(&self, nodes: &Nodes<'_>);
    /// Whether a process waits for [`ProcessControl::follow`] before its first instruction.
    fn has_new_processes(&self) -> bool;
    /// The nodes whose `process` faults last.
    fn faulty_nodes(&self) -> Vec<NodeId>;
    /// Begins a fault of the processes behind these nodes. `fault` is its index in the plan.
    fn begin_fault(&self, fault: usize, nodes: Vec<NodeId>, what: &ProcessFault, until: Time);
    /// Ends that fault, or with `None` all of them.
    fn end_fault(&self, fault: Option<usize>);
    /// Why the processes cannot go on. The run is then inconclusive.
    fn limit(&self) -> Option<String>;
    /// Ends the processes. `zero` is the start of the workload. Returns a hash of what they have sent and printed.
    fn finish(&self, zero: Time) -> u64;
    /// Does to the host of a node what no fault of the kernel says. False if no program has run on that node.
    fn change_host(&self, _node: NodeId, _change: HostChange) -> bool {
        false
    }
    /// The run has reached the early end that was asked for.
    fn see_early_end(&self) {}
    /// Gets the links of the run.
    fn use_links(&self, _links: SharedLinks) {}
}

/// The kernel's links, which others may use while the run waits.
pub struct SharedLinks(pub(crate) Weak<KernelSlot>);

impl SharedLinks {
    /// Whether the run waits.
    pub fn are_free(&self) -> bool {
        self.0.upgrade().is_some_and(|slot| slot.borrow().is_some())
    }

    /// Moves byte streams as far as they get by this time, if the links are free.
    pub fn carry(&self, streams: &mut Streams, now: Time) {
        if let Some(slot) = self.0.upgrade() {
            slot.borrow_mut().iter_mut().for_each(|kernel| kernel.carry(streams, now));
        }
    }
}

/// The nodes of a run, between two of its events.
pub struct Nodes<'k>(pub(crate) &'k mut SimKernel);

impl Nodes<'_> {
    /// The time since the start of the run.
    pub fn now(&self) -> Time {
        self.0.now()
    }

    /// What the clock of a node shows.
    pub fn clock(&self, node: NodeId) -> Time {
        self.0.clock(node)
    }

    /// Whether the process of a node is alive and not paused.
    pub fn runs(&self, node: NodeId) -> bool {
        self.0.mode(node) == Mode::Running
    }

    /// Whether a fault has paused it.
    pub fn is_paused(&self, node: NodeId) -> bool {
        self.0.mode(node) == Mode::Paused
    }

    /// Whether a fault may make its disk return an error or wrong bytes.
    pub fn has_faulty_disk(&self, node: NodeId) -> bool {
        self.0.has_failed_since(node, self.now())
    }

    /// The broker of a node, unless it is down.
    pub fn broker(&self, node: NodeId) -> Option<&Broker> {
        if let Node::Broker(broker) = self.0.machine(node)? { Some(broker) } else { None }
    }

    /// Lets the machine of a node take a step, as if this timer had fired.
    pub fn wake(&mut self, node: NodeId, timer: TimerId) {
        self.0.inject(node, Event::Timer(timer));
    }
}

impl Nodes<'_> {
    /// Whether a node is switched on.
    pub fn has_power(&self, node: NodeId) -> bool {
        self.0.mode(node) != Mode::Off
    }

    /// Marks a node as passing on decoded messages. Its later connections take no time and meet no link fault.
    pub fn set_decoded(&mut self, node: NodeId) {
        self.0.set_decoded(node);
    }

    /// The faults that the kernel has applied since the last call. They are kept only from the first call on.
    pub fn take_faults(&mut self) -> Vec<Fault> {
        self.0.take_faults_of_hosts()
    }
}
