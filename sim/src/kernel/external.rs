//! A kernel whose network and clock belong to another simulator.
//!
//! Machines, disks, timers and the trace stay here. The caller supplies the time, carries the messages, and decides when each
//! node runs, so that a node which the other simulator has paused takes no step.

use std::collections::{BTreeSet, VecDeque};

use tribunal_contract::{ConnId, Event, Lane, Machine, NodeId, SortedMap, Time};

use super::world::KernelEvent;
use super::{Kernel, Mode, Ran};
use crate::Fault;
use crate::judge::{Digest, Judge, Wire};
use crate::net::Arrival;
use crate::queue::{Kind, Target};

/// What a node needs from the external network.
#[derive(Clone, Debug)]
pub enum Command<M> {
    /// Its process has started.
    Start,
    /// Its process has ended.
    Crash,
    /// Its host has lost power, and peers get no notice.
    PowerLoss,
    /// Open a connection.
    Connect(NodeId, Lane),
    /// Send a message.
    Send(ConnId, M),
    /// Close a connection after what was sent.
    Close(ConnId),
    /// Reset the connections with this peer.
    Reset(NodeId),
}

#[derive(Clone)]
pub(super) struct External<M> {
    commands: SortedMap<NodeId, VecDeque<Command<M>>>,
    due: SortedMap<NodeId, VecDeque<Target>>,
    tokens: VecDeque<u64>,
    cuts: BTreeSet<(NodeId, NodeId)>,
    faults: Vec<Fault>,
}

impl<M> External<M> {
    #[cold]
    pub(super) fn push(&mut self, node: NodeId, command: Command<M>) {
        self.commands.entry(node).or_default().push_back(command);
    }

    pub(super) fn note(&mut self, fault: &Fault) {
        self.faults.push(*fault);
        match *fault {
            Fault::Partition { from, to, both } => {
                self.cuts.insert((from, to));
                self.cuts.extend(both.then_some((to, from)));
            }
            Fault::Heal { from, to, both } => {
                self.cuts.retain(|&cut| cut != (from, to) && !(both && cut == (to, from)))
            }
            Fault::HealAll => self.cuts.clear(),
            Fault::Reset { a, b, .. } => self.reset(a, b),
            _ => {}
        }
    }

    fn reset(&mut self, a: NodeId, b: NodeId) {
        self.push(a, Command::Reset(b));
        self.push(b, Command::Reset(a));
    }
}

/// The calls that replace `run_until` when the network is external. All but the first panic otherwise.
impl<M: Machine<Msg: Wire, Obs: Digest>, J: Judge<M>> Kernel<M, J> {
    /// Leaves the network and the clock to the caller. No process may have started.
    pub fn use_external_network(&mut self) {
        let (commands, due, tokens, cuts, faults) = Default::default();
        self.world.external = Some(Box::new(External { commands, due, tokens, cuts, faults }));
    }

    fn external(&mut self) -> &mut External<M::Msg> {
        self.world.external.as_mut().expect("the network is external")
    }

    /// Moves the clock forward, and gives each node the events that have come due. Returns the time of the next one.
    pub fn advance(&mut self, now: Time) -> Option<Time> {
        self.world.now = self.world.now.max(now.0);
        while let Some((at, target)) = self.world.queue.pop_until(self.world.now) {
            let world = &mut self.world;
            let owner = match (target.kind(), world.events.get(target.index())) {
                (Kind::Timer, _) => world.timers.pop(&mut world.queue, at, target.index()).map(|(node, _)| node),
                (
                    Kind::Kernel,
                    Some(
                        KernelEvent::Drain { node }
                        | KernelEvent::Event { node, .. }
                        | KernelEvent::Start { node, .. }
                        | KernelEvent::Synced { node, .. },
                    ),
                ) => Some(*node),
                _ => {
                    let token = self.dispatch(target);
                    self.external().tokens.extend(token);
                    None
                }
            };
            if let Some(node) = owner {
                self.external().due.entry(node).or_default().push_back(target);
            }
        }
        self.world.queue.next_time().map(Time)
    }

    /// Whether [`Kernel::take_interruption`] has something. No node should run until it is taken.
    pub fn is_interrupted(&mut self) -> bool {
        self.stop.is_some() || self.interrupted || !self.external().tokens.is_empty()
    }

    /// The reason for which `run_until` would return before its limit.
    pub fn take_interruption(&mut self) -> Option<Ran> {
        if self.stop.is_some() {
            Some(Ran::Stopped)
        } else if std::mem::take(&mut self.interrupted) {
            Some(Ran::Interrupted)
        } else {
            self.external().tokens.pop_front().map(Ran::Token)
        }
    }

    /// Performs one due event of `node`. False if there is none.
    pub fn step_due(&mut self, node: NodeId) -> bool {
        let Some(target) = self.external().due.get_mut(&node).and_then(VecDeque::pop_front) else { return false };
        self.guarded(|kernel| match (target.kind(), kernel.mode(node)) {
            (Kind::Timer, Mode::Paused) => kernel.world.nodes[node.index()].backlog.push_back(target),
            (Kind::Timer, _) => kernel.timer(target.index(), node, kernel.world.timers.owner(target.index()).1),
            _ => _ = kernel.dispatch(target),
        });
        true
    }

    /// Hands an event to a running node. Those of the network enter the trace.
    pub fn receive(&mut self, to: NodeId, event: Event<M::Msg, M::Input>) {
        self.guarded(|kernel| match event {
            Event::Msg { conn, peer, msg } => kernel.arrived(Arrival::Msg { to, conn, peer, msg }),
            Event::Up { conn, peer, inbound } => kernel.arrived(Arrival::Up { to, conn, peer, inbound }),
            Event::Refused { peer, lane } => kernel.arrived(Arrival::Refused { to, peer, lane }),
            Event::Down { conn, peer } => kernel.arrived(Arrival::Down { to, conn, peer }),
            event => kernel.deliver(to, event, crate::trace::TraceKind::Input),
        });
    }

    /// Adds to the trace what a process outside the kernel has observed for `node`, and shows it to the judge.
    pub fn report(&mut self, node: NodeId, observation: &M::Obs) {
        self.judge.before_observation(self.world.tracer.next_number());
        self.world.tracer.emit(
            self.world.now,
            node,
            crate::trace::TraceKind::Observed { digest: observation.digest() },
        );
        self.guarded(|kernel| kernel.judge.observe(Time(kernel.world.now), node, observation));
    }

    /// Ends a node's process, because the one that it stands for has ended.
    pub fn report_exit(&mut self, node: NodeId) {
        self.halt(node, "its process has ended");
    }

    /// The oldest command of `node` that the caller has not taken.
    pub fn next_command(&mut self, node: NodeId) -> Option<Command<M::Msg>> {
        self.external().commands.get_mut(&node)?.pop_front()
    }

    /// The faults since the last call.
    pub fn take_faults(&mut self) -> Vec<Fault> {
        std::mem::take(&mut self.external().faults)
    }

    /// The directed links that faults have cut.
    pub fn cuts(&mut self) -> &BTreeSet<(NodeId, NodeId)> {
        &self.external().cuts
    }
}
