//! The service checks that polls can decide. Each look builds the part of the ground truth that they read.

use tribunal_common::{PartitionState, QuorumRole, TopicIdPartition};
use tribunal_contract::{NodeId, Time};
use tribunal_protocol::Str;

use super::{Scene, Service};
use crate::truth::{QUORUM, Role};
use crate::{ExcuseUses, Names, RunEvent, Truth, Violation};

/// A cluster as polls and the followers' fetches show it at one moment.
pub struct PolledCluster<'a> {
    truth: Truth,
    undisturbed_since: &'a dyn Fn(&[NodeId]) -> Option<Time>,
}

impl<'a> PolledCluster<'a> {
    /// A cluster without leaders. `undisturbed_since` is [`Scene::calm_since`].
    pub fn new(names: Names, voters: Vec<i32>, undisturbed_since: &'a dyn Fn(&[NodeId]) -> Option<Time>) -> Self {
        let mut truth = Truth::new(names, voters);
        truth.note(Time(0), RunEvent::PolledBrokers);
        PolledCluster { truth, undisturbed_since }
    }

    /// Notes an event of the run, which may excuse a bound.
    pub fn note(&mut self, at: Time, event: RunEvent) {
        self.truth.note(at, event);
    }

    /// Notes all events that another truth of the same run has.
    pub fn note_events_of(&mut self, other: &Truth) {
        self.truth.events.extend(other.events.iter().map(|(event, period)| (*event, *period)));
    }

    /// The cases that looks at this cluster have excused.
    pub fn excused(&self) -> &ExcuseUses {
        self.truth.excused()
    }

    /// Sets the quorum's leader.
    pub fn set_controller(&mut self, node: NodeId, epoch: i32, since: Time) {
        self.truth.quorum.elected.insert(epoch, node);
        self.truth.quorum.member(node).role = QuorumRole::Leader;
        self.truth.partitions[QUORUM].begin_leadership(since, node, epoch, 0);
    }

    /// Adds a partition that no broker is known to lead. Its records can hold up those of other partitions.
    pub fn add_offline_partition(&mut self, partition: TopicIdPartition) {
        self.truth.index(partition);
    }

    /// Adds a partition whose leader has led since `since`. `fetched` is a follower's last fetch offset, if one was seen.
    pub fn add_partition(
        &mut self,
        state: &PartitionState,
        since: Time,
        high_watermark: i64,
        fetched: impl Fn(NodeId) -> Option<i64>,
    ) {
        let (p, leader) = (self.truth.index(state.partition), NodeId(state.leader as u32));
        let (partition, mut leader_end) = (&mut self.truth.partitions[p], high_watermark);
        for id in state.replicas.iter().filter(|id| **id != state.leader) {
            let follower = NodeId(*id as u32);
            let mut end = fetched(follower).unwrap_or(0);
            // No response has the leader's log end, but it has what its in-sync followers have.
            if state.isr.contains(id) {
                end = end.max(high_watermark);
                leader_end = leader_end.max(end);
            }
            partition.restart(follower, end);
        }
        partition.restart(leader, leader_end);
        partition.begin_leadership(since, leader, state.leader_epoch, 0);
        partition.state = Some((0, state.clone()));
        let replica = partition.replica_mut(leader);
        (replica.role, replica.high_watermark) = (Role::Leader { epoch: state.leader_epoch }, high_watermark);
    }
}

impl Service {
    /// Like [`Service::look`], for a service that gets no observations. It checks `follower-rejoins`,
    /// `high-watermark-advances`, `majority-elects` and `stalled-follower-leaves`.
    pub fn look_polled(&mut self, now: Time, cluster: &PolledCluster<'_>) -> Vec<Violation> {
        // Partitions have other indexes in each new truth.
        self.followers.forget_indexes();
        self.retention.visit_all();
        self.look(now, &cluster.truth, cluster)
    }
}

/// What polls do not show has the value with which no check reports a violation.
impl Scene for PolledCluster<'_> {
    fn calm_since(&self, nodes: &[NodeId]) -> Option<Time> {
        (self.undisturbed_since)(nodes)
    }

    fn silent_since(&self, _: NodeId, _: NodeId) -> Option<Time> {
        None
    }

    fn has_failed_since(&self, _: NodeId, _: Time) -> bool {
        true
    }

    fn told_at(&self, _: NodeId) -> Option<Time> {
        None
    }

    fn high_watermark(&self, node: NodeId, partition: TopicIdPartition) -> Option<i64> {
        self.truth.high_watermark(partition, node)
    }

    fn min_insync(&self, _: NodeId, _: TopicIdPartition) -> Option<i32> {
        Some(i32::MAX)
    }

    fn segments(&self, _: NodeId, _: TopicIdPartition) -> Vec<(i64, u64)> {
        Vec::new()
    }

    fn transaction_log(&self, _: NodeId, _: &Str) -> Option<TopicIdPartition> {
        None
    }
}
