//! Collects marks of behaviour during a run.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use tribunal_common::{ClientObs, Obs, ObsKind, PartitionState, QuorumRole, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Span, Time};
use tribunal_model::Truth;
use tribunal_sim::stable_hash;

use crate::trial::activities::{Activities, Activity, ActivityLog};
use crate::trial::{AckLatency, Mark, MarkClass, Marks};

/// The marks of a run so far, and the state they are computed from.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage {
    marks: Marks,
    pub(crate) activities: ActivityLog,
    /// By kind.
    counts: Vec<u32>,
    /// The last uncommon observation of each node.
    last: SortedMap<NodeId, ObsKind>,
    roles: SortedMap<NodeId, QuorumRole>,
    /// The epoch in which each replica last began to lead or to follow, and its leader then.
    epochs: SortedMap<(NodeId, TopicIdPartition), (i32, i32)>,
    /// The kind of the last fault; none after the next uncommon observation.
    fault: Option<&'static str>,
    /// The send time of each record whose outcome is unknown.
    sent: SortedMap<(NodeId, u64), Time>,
    /// The acknowledgement latency of each acknowledged record.
    acks: Vec<Span>,
}

/// A replica that missed more epochs counts as having missed this many.
const MOST_EPOCHS: i32 = 3;

/// The state that the judge knows at an observation.
pub(crate) struct Known<'k> {
    /// The partition state that the observation replaces, if it is about one.
    pub(crate) before: Option<&'k PartitionState>,
    /// The newest committed state of each partition.
    pub(crate) partitions: &'k BTreeMap<TopicIdPartition, PartitionState>,
    /// The ground truth.
    pub(crate) truth: &'k Truth,
}

impl Known<'_> {
    /// The log ends of the other replicas of a partition.
    fn others(&self, node: NodeId, partition: TopicIdPartition) -> Vec<i64> {
        let replicas = self.partitions.get(&partition).map(|state| &state.replicas[..]).unwrap_or_default();
        let others = replicas.iter().map(|&id| NodeId(id as u32)).filter(|other| *other != node);
        others.map(|other| self.truth.log_end(partition, other)).collect()
    }
}

/// The state of a partition without names: the sizes of ISR and ELR, and whether it has a leader.
type Shape = (usize, usize, bool);

fn shape(state: &PartitionState) -> Shape {
    (state.isr.len(), state.elr.len(), state.leader >= 0)
}

impl Coverage {
    /// Takes in an observation. `scene` is what the judge knows at that moment.
    pub(crate) fn observe(&mut self, at: Time, node: NodeId, obs: &Obs, scene: &Known<'_>) {
        match obs {
            Obs::Client(ClientObs::Send { id, .. }) => drop(self.sent.insert((node, *id), at)),
            Obs::Client(ClientObs::Acknowledged { id, .. }) => {
                let sent = self.sent.remove(&(node, *id));
                self.acks.extend(sent.map(|sent| at.since(sent)));
            }
            _ => {}
        }
        let name = obs.kind();
        self.activities.note(at, node, Activity::Observed(name));
        if self.counts.is_empty() {
            self.counts = vec![0; ObsKind::ALL.len()];
        }
        let count = &mut self.counts[name as usize];
        *count += 1;
        if count.is_power_of_two() {
            let mark = (name.name(), *count);
            self.mark(MarkClass::Observation, &mark);
        }
        if is_common(obs) {
            return;
        }
        match obs {
            Obs::PartitionCommitted { state, .. } => {
                // Every broker reports the new state; only the first report is new.
                let Some(before) = scene.before else { return };
                let grown = state.isr.iter().filter(|id| !before.isr.contains(id)).count();
                let change = (shape(before), shape(state), grown, before.leader != state.leader, state.unclean);
                self.mark(MarkClass::Transition, &("partition", change));
            }
            Obs::LeaderStarted { partition, epoch, end } => {
                let others = scene.others(node, *partition);
                let [longer, shorter] = [Ordering::Greater, Ordering::Less]
                    .map(|than| others.iter().filter(|other| other.cmp(&end) == than).count());
                let turn = self.turn(node, *partition, *epoch, node.0 as i32);
                self.mark(MarkClass::Transition, &("leads", turn, longer, shorter));
            }
            Obs::FollowerStarted { partition, epoch, leader } => {
                let own = scene.truth.log_end(*partition, node);
                let of_leader = scene.truth.log_end(*partition, NodeId(*leader as u32));
                let turn = self.turn(node, *partition, *epoch, *leader);
                self.mark(MarkClass::Transition, &("follows", turn, own.cmp(&of_leader) as i8));
            }
            Obs::QuorumRoleChanged { role, .. } => {
                let from = self.roles.insert(node, *role);
                self.mark(MarkClass::Transition, &("quorum", from, *role));
            }
            _ => {}
        }
        if let Some(last) = self.last.insert(node, name) {
            self.mark(MarkClass::Transition, &("node", last.name(), name.name()));
        }
        if let Some(fault) = self.fault.take() {
            self.mark(MarkClass::Fault, &(fault, "then", name.name()));
        }
    }

    /// Notes that a replica begins to lead or to follow. Returns how many epochs ago it last did, and whether its
    /// leader is the same. A replica that misses an epoch goes directly from one state of the log to another, which is
    /// worth a mark.
    fn turn(&mut self, node: NodeId, partition: TopicIdPartition, epoch: i32, leader: i32) -> Option<(i32, bool)> {
        let (last, before) = self.epochs.insert((node, partition), (epoch, leader))?;
        Some(((epoch - last).min(MOST_EPOCHS), leader == before))
    }

    /// Notes that a fault strikes nodes: the role of each node in the partitions that it holds, and the state of these.
    pub(crate) fn fault(
        &mut self,
        at: Time,
        kind: &'static str,
        nodes: &[NodeId],
        partitions: &BTreeMap<TopicIdPartition, PartitionState>,
    ) {
        self.fault = Some(kind);
        self.activities.fault(at, kind);
        for node in nodes {
            let id = node.0 as i32;
            for state in partitions.values() {
                let role = match () {
                    () if state.leader == id => "leader",
                    () if state.isr.contains(&id) => "in-sync",
                    () if state.elr.contains(&id) => "eligible",
                    () if state.replicas.contains(&id) => "out-of-sync",
                    () => "other",
                };
                self.mark(MarkClass::Fault, &(kind, role, shape(state)));
            }
            let quorum = self.roles.get(node).copied();
            let last = self.last.get(node).map(|name| name.name());
            self.mark(MarkClass::Fault, &(kind, quorum, last));
        }
    }

    fn mark(&mut self, class: MarkClass, what: &impl std::hash::Hash) {
        self.marks.insert(Mark { class, hash: stable_hash(what) });
    }

    pub(crate) fn finish(mut self) -> (Marks, Option<AckLatency>, Activities) {
        let activities = std::mem::take(&mut self.activities.found);
        activities.pairs.iter().for_each(|pair| self.mark(MarkClass::Fault, pair));
        for error in activities.occurrences.keys().filter(|activity| matches!(activity, Activity::Error(..))) {
            self.mark(MarkClass::Observation, error);
        }
        self.acks.sort_unstable();
        let acks = self.acks.last().map(|&max| AckLatency { median: self.acks[self.acks.len() / 2], max });
        (self.marks, acks, activities)
    }
}

/// Whether an observation is so frequent that it says nothing about what follows it.
fn is_common(obs: &Obs) -> bool {
    matches!(obs, Obs::Appended { .. } | Obs::Client(_) | Obs::HighWatermark { .. } | Obs::QuorumHighWatermark { .. })
}
