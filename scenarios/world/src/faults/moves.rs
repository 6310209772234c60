//! Reassignments that were requested and may still be under way. Until one is over, its old and its new replicas all
//! count as replicas of the partition.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Time};
use tribunal_explain::evidence::Happened;
use tribunal_language::{Action, Plan, Reassign};
use tribunal_protocol::Str;

use crate::faults::Faults;
use crate::ids::ADMIN;
use crate::kernel::SimKernel;
use crate::node::Node;

/// A requested reassignment.
#[derive(Debug)]
struct Move {
    id: TopicIdPartition,
    topic: Str,
    /// The new replicas; none cancels the reassignment under way.
    to: Option<Vec<i32>>,
    asked: Time,
}

/// The reassignments that may still be under way.
#[derive(Debug, Default)]
pub(crate) struct Moves(Vec<Move>);

impl Moves {
    /// Notes that the admin is asked for a reassignment.
    pub(crate) fn begin(&mut self, kernel: &SimKernel, id: TopicIdPartition, topic: Str, to: Option<&[i32]>) {
        self.0.push(Move { id, topic, to: to.map(<[i32]>::to_vec), asked: kernel.now() });
    }

    /// Removes the reassignments that are over: the admin has a response, and no replicas are being added or removed.
    pub(crate) fn settle(&mut self, kernel: &SimKernel) {
        self.0.retain(|asked| {
            let waits = match kernel.machine(ADMIN) {
                // A request made at this very moment may not have reached the admin yet.
                Some(Node::Admin(admin)) => {
                    kernel.now() == asked.asked
                        || admin.reassigns(&asked.topic, asked.id.partition, asked.to.as_deref())
                }
                _ => true,
            };
            let replicas = kernel.observer().known.partitions.get(&asked.id).map_or(&[][..], |state| &state.replicas);
            let is_between = asked
                .to
                .as_ref()
                .is_some_and(|to| to.len() < replicas.len() && to.iter().all(|replica| replicas.contains(replica)));
            waits || is_between
        });
    }

    /// Every broker that holds the partition, or may hold it soon.
    pub(crate) fn replicas(&self, kernel: &SimKernel, id: TopicIdPartition) -> Vec<NodeId> {
        let held = kernel.observer().known.partitions.get(&id).map_or(&[][..], |state| &state.replicas);
        let mut nodes: Vec<NodeId> =
            held.iter().chain(self.targets(id).flatten()).map(|&replica| NodeId(replica as u32)).collect();
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// The requested replicas of a partition, for each reassignment.
    pub(crate) fn targets(&self, id: TopicIdPartition) -> impl Iterator<Item = &[i32]> {
        self.0.iter().filter(move |asked| asked.id == id).filter_map(|asked| asked.to.as_deref())
    }

    /// Whether a cancellation of this partition's reassignment is under way.
    pub(crate) fn is_taken_back(&self, id: TopicIdPartition) -> bool {
        self.0.iter().any(|asked| asked.id == id && asked.to.is_none())
    }
}

impl Faults {
    /// The faults at the end of the run. A reassignment lasts until it is complete, cancelled or replaced.
    pub(crate) fn finish(&self, plan: &Plan, kernel: &SimKernel) -> Vec<Happened> {
        let mut all = self.log.finish(plan, kernel.now());
        for one in all.iter_mut().filter(|one| !one.is_left_out() && one.hit_nothing.is_none()) {
            if let Action::Reassign(reassign) = &plan.faults[one.fault].action
                && !reassign.cancel
            {
                one.ended = self.end_of_move(kernel, reassign, one.began);
            }
        }
        all
    }

    /// `None` if the controller never began it.
    fn end_of_move(&self, kernel: &SimKernel, reassign: &Reassign, asked: Time) -> Option<Time> {
        let to = Vec::from_iter(reassign.replicas.iter().map(|id| *id as i32));
        let has_all = |replicas: &[i32]| to.iter().all(|id| replicas.contains(id));
        let changes = kernel.observer().records.events.as_ref()?.changes(self.partition(&reassign.partition)?);
        let mut changes = changes.skip_while(|(at, [_, new])| *at < asked || !has_all(&new.replicas)).peekable();
        let &(_, [old, _]) = changes.peek()?;
        let end = changes.find(|(_, [_, new])| {
            let is_copied = to.iter().all(|id| old.replicas.contains(id) || new.isr.contains(id));
            !has_all(&new.replicas) || new.replicas.len() == to.len() && is_copied
        });
        Some(end.map_or(kernel.now(), |(at, _)| at))
    }
}
