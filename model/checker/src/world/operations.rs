//! Performs the operations of `start` and `sequence`.

use std::sync::atomic::Ordering;

use tribunal_common::timers;
use tribunal_contract::{NodeId, TimerId};

use super::{Action, MAX_FOLLOWING, State, World};
use crate::cluster::Cluster;
use crate::config::{Brokers, Operation};
use crate::node::Happening;
use crate::parts::PartInput;

impl State {
    /// The number of the record that the next operation writes. Those of the budget `records` are low.
    pub(crate) fn ordered_record(&self) -> u8 {
        u8::MAX - self.operations
    }
}

impl World {
    /// The next operation, if it is possible now.
    pub(super) fn next_operation(&self, state: &State) -> Option<Action> {
        let (operation, cluster) = (*self.config.operations.get(usize::from(state.operations))?, self.cluster(state));
        let led = |id: u8| {
            cluster.part(NodeId(id.into()))?.as_replica()?.replicas().iter().find(|one| one.leading().is_some())
        };
        let is_possible = match operation {
            Operation::DeleteRecords(id) => led(id).is_some_and(|led| led.high_watermark > led.log.start_offset()),
            Operation::Fence(id) => !cluster.is_fenced(NodeId(id.into())),
            Operation::Produce(id) => led(id).is_some(),
            Operation::Unfence(id) => cluster.may_be_unfenced(NodeId(id.into())),
            _ => true,
        };
        is_possible.then_some(Action::Operation(operation))
    }

    pub(super) fn operate(&self, state: &mut State, operation: Operation) -> Option<()> {
        let controller = self.controller()?;
        let (node, what) = match operation {
            Operation::DeleteRecords(id) => (NodeId(id.into()), Happening::Input(PartInput::Operation(operation))),
            Operation::Fence(id) => {
                (controller, Happening::Timer(TimerId { class: timers::SESSION, index: id.into() }))
            }
            Operation::Produce(id) => (NodeId(id.into()), Happening::Input(PartInput::Produce(state.ordered_record()))),
            Operation::Unfence(id) => (controller, super::heartbeat(state, NodeId(id.into()))?),
            Operation::CancelReassignment
            | Operation::ElectPreferred
            | Operation::MinInsync(_)
            | Operation::Reassign(_) => (controller, Happening::Input(PartInput::Operation(operation))),
        };
        self.happen(state, node, what, 0);
        state.operations += 1;
        self.most_operations.fetch_max(state.operations, Ordering::Relaxed);
        Some(())
    }

    /// Whether some path has had every operation.
    pub(crate) fn has_finished_operations(&self) -> bool {
        usize::from(self.most_operations.load(Ordering::Relaxed)) == self.config.operations.len()
    }

    /// The actions of `start`. If a step is impossible, they end before it, and its index comes with them.
    pub(crate) fn start_actions(&self) -> (Vec<Action>, Option<usize>) {
        let (mut state, mut path) = (self.begin(), Vec::new());
        for (index, step) in self.config.start.iter().enumerate() {
            let mut next = self.next_operation(&state);
            if next.is_none() {
                return (path, Some(index));
            }
            for _ in 0..MAX_FOLLOWING {
                let Some(action) = next else { break };
                state = self.after(&state, action).expect("it is possible");
                path.push(action);
                if state.violation.is_some() {
                    return (path, None);
                }
                next = self.next_arrival(&state, step.delayed);
            }
        }
        (path, None)
    }

    /// Metadata comes first, so that no request is refused for its leader epoch.
    fn next_arrival(&self, state: &State, delayed: Brokers) -> Option<Action> {
        let mut actions = Vec::new();
        self.possible(state, &mut actions);
        let is_due = |action: &Action| {
            let node = match *action {
                Action::Deliver(conn, true, 0) => conn.acceptor,
                Action::Deliver(conn, false, 0) => conn.initiator,
                Action::Metadata(node) | Action::Sync(node, _) => node,
                _ => return false,
            };
            !delayed.ids().contains(&(node.0 as u8))
        };
        actions.into_iter().filter(is_due).min_by_key(|action| !matches!(action, Action::Metadata(_)))
    }
}
