//! A broker's old machine, which runs on after another one has taken its id and its address.
//!
//! It was frozen, and wakes once its successor has registered. It still believes what it knew, so it fetches as a follower,
//! changes ISRs, sends heartbeats and writes markers, all with its old epochs. Properties judge only what the others make of
//! that: its own observations are dropped.
//!
//! | it cannot | because |
//! |---|---|
//! | use its old connections, or be connected to | the address is its successor's |
//! | register again | a Kafka broker does not either. Ours would, and would get the id back while the successor has no session |
//! | reach the quorum, if it is a voter | two voters with one id break Raft, and there is no KIP-853 here |

use tribunal_contract::{NodeId, Span};
use tribunal_language::Plan;
use tribunal_sim::Fault as KernelFault;

use crate::faults::{Faults, Task};
use crate::kernel::SimKernel;
use crate::node::Node;
use crate::node::packet::Limits;

/// The interval at which a successor is checked for having registered.
const POLL: Span = Span::from_millis(50);

impl Faults {
    /// Keeps a frozen copy of a broker that is about to be replaced, if its process is alive.
    pub(crate) fn freeze(&mut self, plan: &Plan, kernel: &mut SimKernel, was: NodeId) {
        let Some(Node::Broker(broker)) = kernel.machine(was) else { return };
        let is_voter = plan.cluster.controller_ids().any(|id| id == was.0);
        let zombie = kernel.fork(was, Node::Zombie(Box::new(broker.clone()), Limits { was, is_voter }));
        // A leader that does not know of the successor rightly counts fetches that the model cannot see.
        kernel.observer_mut().checks.refinement.iter_mut().for_each(|model| model.on_loss(was));
        kernel.observer_mut().checks.service.iter_mut().for_each(|service| service.on_zombie(was));
        self.zombies.insert(zombie, was);
        self.schedule(kernel, kernel.now() + POLL, Task::Wake(zombie));
    }

    /// Wakes a zombie once its successor has registered. Before that, its heartbeats would keep the successor out.
    pub(crate) fn wake(&mut self, kernel: &mut SimKernel, zombie: NodeId) {
        match kernel.machine(self.zombies[&zombie]) {
            Some(Node::Broker(successor))
                if successor.replicas().is_some_and(|replicas| replicas.broker_epoch() >= 0) =>
            {
                kernel.apply(KernelFault::Resume { node: zombie });
            }
            _ => self.schedule(kernel, kernel.now() + POLL, Task::Wake(zombie)),
        }
    }
}
