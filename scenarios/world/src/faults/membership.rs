//! Membership changes: a broker joins, a partition is reassigned, a broker is decommissioned.

use std::collections::BTreeMap;

use tribunal_common::PartitionState;
use tribunal_contract::{NodeId, SortedMap, Span};
use tribunal_core::BrokerInput;
use tribunal_language::{Decommission, Join, Partition, Plan, Reassign, Target, Unregister};
use tribunal_protocol::{Str, Uuid};
use tribunal_sim::{Fault as KernelFault, Mode};

use crate::apps::AdminInput;
use crate::faults::actions::Injection;
use crate::faults::atlas::Damage;
use crate::faults::{Faults, Task};
use crate::ids::ADMIN;
use crate::kernel::SimKernel;
use crate::node::{Node, NodeInput};

/// The interval at which a broker that leaves for good is checked for having stopped.
const STOP_POLL: Span = Span::from_millis(100);
/// The topics that brokers create for themselves.
const INTERNAL: [&str; 2] = ["__consumer_offsets", "__transaction_state"];

impl Faults {
    /// Starts a broker of `join_later`. Every other fault skips brokers that have not joined yet.
    pub(super) fn add_broker(&mut self, kernel: &mut SimKernel, join: &Join) {
        if let Target::Broker(id) = join.broker {
            self.log.done_to(&[NodeId(id)]);
            self.join(kernel, NodeId(id));
        }
    }

    pub(super) fn decommission(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, leaving: &Decommission) {
        for node in self.hit_nodes(kernel, injection, &leaving.broker) {
            self.drain(injection.plan, kernel, node, leaving.look);
        }
    }

    pub(super) fn unregister_brokers(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, gone: &Unregister) {
        for node in self.present_nodes(kernel, injection, &gone.broker) {
            // An unregistered broker returns as an unknown broker, as after an unclean stop.
            if self.may_damage(kernel, node, Damage::Unclean) {
                self.atlas.forget(kernel, node);
                self.unregister(kernel, node);
            }
        }
    }

    /// Starts a broker for the first time.
    pub(crate) fn join(&mut self, kernel: &mut SimKernel, node: NodeId) {
        if self.absent.remove(&node) {
            kernel.start(node);
        }
    }

    pub(crate) fn reassign(&mut self, kernel: &mut SimKernel, fault: usize, reassign: &Reassign) {
        let replicas: Vec<i32> = reassign.replicas.iter().map(|id| *id as i32).collect();
        if !self.ask_for_move(kernel, &reassign.partition, (!reassign.cancel).then_some(replicas)) {
            return self.log.leave_move_out();
        }
        // The admin gets the throttle at once, and the reassignment as its next event.
        self.throttle(kernel, fault, reassign);
    }

    /// Asks the admin to reassign a partition; none cancels the reassignment under way. Returns false if the atlas does
    /// not allow it.
    fn ask_for_move(&mut self, kernel: &mut SimKernel, partition: &Partition, replicas: Option<Vec<i32>>) -> bool {
        let known = self.partition(partition);
        if !known.is_none_or(|id| self.atlas.allows_move(kernel, id, replicas.as_deref())) {
            return false;
        }
        let (topic, partition) = (Str::from(partition.topic.as_str()), partition.index as i32);
        kernel.input(ADMIN, NodeInput::Admin(AdminInput::Reassign { topic, partition, replicas }));
        true
    }

    pub(crate) fn unregister(&mut self, kernel: &mut SimKernel, node: NodeId) {
        kernel.input(ADMIN, NodeInput::Admin(AdminInput::Unregister { broker: node.0 as i32 }));
    }

    /// Reassigns the partitions of `node` to other brokers. Once it holds none, `node` is shut down.
    pub(crate) fn drain(&mut self, plan: &Plan, kernel: &mut SimKernel, node: NodeId, look: Span) {
        self.find_internal_topics(kernel);
        let moves = self.moves(plan, kernel, node);
        // The broker does not restart, not even when the cluster is healed.
        if moves.is_empty() && self.atlas.allows(kernel, node, Damage::Death) {
            self.buried.push(node);
            kernel.input(node, NodeInput::Broker(BrokerInput::Shutdown));
            self.schedule(kernel, kernel.now() + STOP_POLL, Task::Forget(node));
            return;
        }
        // A reassignment that the atlas does not allow now, or for which too few brokers run, is tried again at the next look.
        for (partition, replicas) in moves.into_iter().flatten() {
            self.ask_for_move(kernel, &partition, Some(replicas));
        }
        self.schedule(kernel, kernel.now() + look, Task::Drain { node, look });
    }

    /// Leaves a broker down for good once it has stopped. The atlas decides then, because what the broker did until
    /// then may matter.
    pub(crate) fn bury(&mut self, kernel: &mut SimKernel, node: NodeId) {
        if self.is_producer_or_member(node) {
            self.buried.push(node);
            return;
        }
        match kernel.mode(node) {
            Mode::Down | Mode::Off => {
                self.atlas.fell(kernel, node);
                if self.atlas.allows(kernel, node, Damage::Death) {
                    self.buried.push(node);
                } else {
                    self.keep_down_until_healed(node);
                }
            }
            Mode::Running | Mode::Paused => self.schedule(kernel, kernel.now() + STOP_POLL, Task::Bury(node)),
        }
    }

    /// Unregisters a broker once it has stopped.
    pub(crate) fn forget(&mut self, kernel: &mut SimKernel, node: NodeId) {
        match kernel.mode(node) {
            Mode::Down | Mode::Off => self.unregister(kernel, node),
            Mode::Running => self.schedule(kernel, kernel.now() + STOP_POLL, Task::Forget(node)),
            Mode::Paused => {
                kernel.apply(KernelFault::Resume { node });
                self.schedule(kernel, kernel.now() + STOP_POLL, Task::Forget(node));
            }
        }
    }

    /// Learns the ids of internal topics, which brokers create when they need them.
    fn find_internal_topics(&mut self, kernel: &SimKernel) {
        let images = kernel.machines().iter().filter_map(|(_, machine)| match machine {
            Node::Broker(broker) => broker.image(),
            _ => None,
        });
        let found = images.flat_map(|image| {
            INTERNAL
                .into_iter()
                .filter_map(|name| Some((Str::from_static(name), image.topic_id(&Str::from_static(name))?)))
        });
        let found: BTreeMap<Str, Uuid> = found.collect();
        self.ids.extend(found);
        self.atlas.name_topics(&self.ids);
    }

    /// The reassignments that empty `node`: each of its partitions moves to the broker with the fewest replicas.
    /// Repeated calls during a reassignment give the same result. `None` for a partition that would lose a replica.
    fn moves(&self, plan: &Plan, kernel: &SimKernel, node: NodeId) -> Vec<Option<(Partition, Vec<i32>)>> {
        let leaving = node.0 as i32;
        let states = &kernel.observer().known.partitions;
        let mut load: SortedMap<i32, usize> = SortedMap::new();
        let stays = |broker: &NodeId| {
            *broker != node
                && !self.dedicated.contains(broker)
                && !self.absent.contains(broker)
                && !self.buried.contains(broker)
        };
        for broker in &self.brokers {
            if stays(broker) && kernel.mode(*broker) == Mode::Running {
                let id = broker.0 as i32;
                load.insert(id, states.values().filter(|state| state.replicas.contains(&id)).count());
            }
        }
        let mut moves = Vec::new();
        for (id, state) in states.iter().filter(|(_, state)| state.replicas.contains(&leaving)) {
            let Some((name, _)) = self.ids.iter().find(|(_, topic)| **topic == id.topic) else { continue };
            let topic = plan.topics.iter().find(|topic| topic.name == name.as_str());
            let wanted = topic.map_or(state.replicas.len(), |topic| topic.replication as usize);
            let replicas = replacement(state, leaving, wanted, &mut load);
            let partition = Partition { topic: name.to_string(), index: id.partition as u32 };
            // A broker that is paused or down for a while may take the replica later.
            let may_come = |broker: &NodeId| stays(broker) && !replicas.contains(&(broker.0 as i32));
            let is_short = replicas.len() < wanted && self.brokers.iter().any(may_come);
            moves.push((!is_short).then_some((partition, replicas)));
        }
        moves
    }
}

fn replacement(state: &PartitionState, leaving: i32, wanted: usize, load: &mut SortedMap<i32, usize>) -> Vec<i32> {
    // A reassignment lists the replicas that it removes last.
    let mut replicas: Vec<i32> = state.replicas.iter().copied().filter(|id| *id != leaving).take(wanted).collect();
    while replicas.len() < wanted {
        let free = load.iter().filter(|(id, _)| !replicas.contains(id)).min_by_key(|(_, count)| **count);
        let Some((&id, _)) = free else { break };
        *load.entry(id).or_default() += 1;
        replicas.push(id);
    }
    replicas
}
