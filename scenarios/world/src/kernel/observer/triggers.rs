//! Faults that wait for a condition.

use std::collections::BTreeMap;

use tribunal_common::{ClientObs, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::NodeId;
use tribunal_language::{Condition, Partition, Plan, Trigger};

/// A fault whose condition came true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fired {
    /// Index of the fault in the plan.
    pub fault: usize,
    /// The node at which the condition came true.
    pub subject: NodeId,
}

#[derive(Clone, Debug)]
struct Armed {
    fault: usize,
    condition: Condition,
    partition: Option<TopicIdPartition>,
    count: u64,
}

/// The state of the partitions at an observation.
#[derive(Clone, Copy, Debug)]
pub struct Scene<'a> {
    /// The newest committed state of each partition.
    pub partitions: &'a BTreeMap<TopicIdPartition, PartitionState>,
    /// The state that the observation replaced, if any.
    pub before: Option<&'a PartitionState>,
}

/// The conditions that have not come true yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Triggers {
    armed: Vec<Armed>,
    fired: Vec<Fired>,
    /// The nodes that a condition's `of` means, by fault. The runner resolves them, because elections may change them.
    pub of: BTreeMap<usize, Vec<NodeId>>,
}

impl Triggers {
    /// The conditions of a plan's faults.
    pub fn of(plan: &Plan) -> Triggers {
        let armed = plan.faults.iter().enumerate().filter_map(|(fault, planned)| match &planned.trigger {
            Trigger::At(_) | Trigger::Episode(_) | Trigger::Start(_) => None,
            Trigger::When(condition) => Some(Armed { fault, condition: condition.clone(), partition: None, count: 0 }),
        });
        Triggers { armed: armed.collect(), fired: Vec::new(), of: BTreeMap::new() }
    }

    /// Resolves the conditions' partitions. Topic ids are known only once the topics are created.
    pub fn resolve(&mut self, id: impl Fn(&Partition) -> Option<TopicIdPartition>) {
        for armed in &mut self.armed {
            armed.partition = armed.condition.partition().and_then(&id);
        }
    }

    /// Resolves the partitions of a topic that a program has created.
    pub(crate) fn name_topic(&mut self, topic: tribunal_protocol::Uuid, name: &str) {
        for armed in &mut self.armed {
            if let Some(partition) = armed.condition.partition().filter(|partition| partition.topic == name) {
                armed.partition = Some(TopicIdPartition { topic, partition: partition.index as i32 });
            }
        }
    }

    /// Whether conditions have come true since [`Triggers::take_fired`].
    pub(crate) fn has_fired(&self) -> bool {
        !self.fired.is_empty()
    }

    /// Takes the faults whose conditions have come true.
    pub(crate) fn take_fired(&mut self) -> Vec<Fired> {
        std::mem::take(&mut self.fired)
    }

    /// Whether no condition is left.
    pub fn is_empty(&self) -> bool {
        self.armed.is_empty()
    }

    /// Checks whether this observation makes a condition true. `scene` is the state of the partitions.
    #[inline]
    pub fn observe(&mut self, node: NodeId, obs: &Obs, scene: Scene<'_>) {
        if !self.armed.is_empty() {
            self.match_conditions(node, obs, scene);
        }
    }

    fn match_conditions(&mut self, node: NodeId, obs: &Obs, scene: Scene<'_>) {
        let Triggers { armed, fired, of } = self;
        armed.retain_mut(|armed| {
            let hit = armed.hit(node, obs, scene, of.get(&armed.fault).map(Vec::as_slice));
            let Some(subject) = hit else { return true };
            fired.push(Fired { fault: armed.fault, subject });
            false
        });
    }
}

impl Armed {
    /// Returns the node at which this observation makes the condition true, if it does.
    fn hit(&mut self, node: NodeId, obs: &Obs, scene: Scene<'_>, of: Option<&[NodeId]>) -> Option<NodeId> {
        let before = scene.before;
        let ours = |id: &TopicIdPartition| self.partition == Some(*id);
        let (happened, subject) = match (&self.condition, obs) {
            (Condition::Acknowledged { .. }, Obs::Client(ClientObs::Acknowledged { partition, .. })) => {
                (ours(partition), node)
            }
            (Condition::Fetch { .. }, Obs::Appended { log, .. }) => {
                // Only followers count, because a follower appends what it has fetched.
                let leads = || scene.partitions.get(log).is_some_and(|state| state.leader == node.0 as i32);
                (ours(log) && !leads(), node)
            }
            (Condition::HighWatermark { at_least, .. }, Obs::HighWatermark { partition, value, leader: true }) => {
                return (ours(partition) && *value >= *at_least as i64).then_some(node);
            }
            (Condition::IsrExpanded { .. }, Obs::PartitionCommitted { state, .. }) => {
                let grew = before.is_some_and(|before| state.isr.iter().any(|id| !before.isr.contains(id)));
                (ours(&state.partition) && grew, leader_of(state, node))
            }
            (Condition::IsrShrunk { .. }, Obs::PartitionCommitted { state, .. }) => {
                let shrank = before.is_some_and(|before| before.isr.iter().any(|id| !state.isr.contains(id)));
                (ours(&state.partition) && shrank, leader_of(state, node))
            }
            (Condition::LeaderElected { .. }, Obs::LeaderStarted { partition, .. }) => (ours(partition), node),
            (Condition::Observed { event, .. }, obs) => {
                (*event == obs.kind() && of.is_none_or(|of| of.contains(&node)), node)
            }
            _ => (false, node),
        };
        if !happened {
            return None;
        }
        self.count += 1;
        let wanted = match &self.condition {
            Condition::Acknowledged { at_least, .. } => *at_least,
            Condition::Fetch { count, .. }
            | Condition::IsrExpanded { count, .. }
            | Condition::IsrShrunk { count, .. }
            | Condition::LeaderElected { count, .. }
            | Condition::Observed { count, .. } => u64::from(*count),
            Condition::HighWatermark { .. } => 1,
        };
        (self.count >= wanted).then_some(subject)
    }
}

fn leader_of(state: &PartitionState, node: NodeId) -> NodeId {
    if state.leader >= 0 { NodeId(state.leader as u32) } else { node }
}
