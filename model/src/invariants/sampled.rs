//! The invariants that incomplete observations can decide.
//!
//! Polls and frames miss steps, and those of different brokers have no order. Each method here passes a sample only to the
//! checks whose verdict depends on neither.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Time};

use super::Verdict;
use super::quorum::{self, election_safety, monotonic_epoch, single_leader, vote_safety};
use super::replication::{
    high_watermark_not_below_start, monotonic_epochs, monotonic_high_watermark, one_leader_per_epoch,
};
use crate::truth::{QUORUM, Replica, Role};
use crate::{Names, Truth};

/// The invariants of brokers that are seen only from outside.
#[derive(Debug)]
pub struct Sampled {
    truth: Truth,
    /// The leader epochs that each broker's present process has listed.
    epochs: SortedMap<(NodeId, TopicIdPartition), i32>,
    /// The last metadata high watermark of each quorum epoch.
    committed: SortedMap<i32, i64>,
}

impl Default for Sampled {
    fn default() -> Sampled {
        let truth = Truth::new(Names::default(), Vec::new());
        Sampled { truth, epochs: SortedMap::new(), committed: SortedMap::new() }
    }
}

impl Sampled {
    /// Replaces the names in sentences.
    pub fn set_names(&mut self, names: Names) {
        self.truth.names = names.into();
    }

    /// A broker has a new process, which may know less than the last one.
    pub fn on_restart(&mut self, node: NodeId) {
        self.epochs.retain(|(of, _), _| *of != node);
        self.truth.partitions.iter_mut().for_each(|partition| *partition.replica_mut(node) = Replica::default());
    }

    /// A broker's metadata has this leader epoch and leader. The samples of one broker must come in order.
    pub fn leader(
        &mut self,
        (at, node): (Time, NodeId),
        id: TopicIdPartition,
        epoch: i32,
        leader: Option<NodeId>,
    ) -> Verdict {
        let p = self.truth.index(id);
        let before = self.epochs.insert((node, id), epoch);
        monotonic_epochs::check_leader_epoch(&self.truth, p, at, node, before.unwrap_or(epoch), epoch)?;
        let Some(leader) = leader else { return Ok(()) };
        one_leader_per_epoch::check(&self.truth, p, at, leader, epoch)?;
        if self.truth.partitions[p].leaderships.iter().all(|leadership| leadership.epoch != epoch) {
            self.truth.partitions[p].begin_leadership(at, leader, epoch, 0);
        }
        Ok(())
    }

    /// The leader of `epoch` has given a high watermark, and after that a log start if it was asked for one.
    pub fn offsets(
        &mut self,
        (at, node): (Time, NodeId),
        id: TopicIdPartition,
        epoch: i32,
        high_watermark: i64,
        start: Option<i64>,
    ) -> Verdict {
        let (p, role) = (self.truth.index(id), Role::Leader { epoch });
        let replica = self.truth.partitions[p].replica_mut(node);
        if replica.role != role {
            *replica = Replica { role, ..Replica::default() };
        }
        replica.high_watermark = high_watermark;
        let verdict = monotonic_high_watermark::check(&self.truth, p, at, node, high_watermark)
            .and(high_watermark_not_below_start::check(&self.truth, p, at, node));
        let replica = self.truth.partitions[p].replica_mut(node);
        replica.exposed = high_watermark;
        replica.log.start_at(start.unwrap_or(0));
        verdict
    }

    /// A voter has voted for a candidate, which may be itself.
    pub fn vote(&mut self, (at, node): (Time, NodeId), epoch: i32, candidate: i32) -> Verdict {
        vote_safety::check(&mut self.truth, at, node, epoch, candidate)
    }

    /// A voter names the quorum leader of an epoch, which may be itself.
    pub fn quorum_leader(&mut self, (at, node): (Time, NodeId), epoch: i32, leader: i32) -> Verdict {
        if leader == node.0 as i32 {
            election_safety::check(&mut self.truth, at, node, epoch)?;
        }
        single_leader::check(&mut self.truth, at, node, epoch, leader)
    }

    /// A quorum leader describes its epoch and its high watermark, -1 if it has none yet. The samples of one broker must come
    /// in order.
    pub fn quorum(&mut self, (at, node): (Time, NodeId), epoch: i32, high_watermark: i64) -> Verdict {
        monotonic_epoch::check(&mut self.truth, at, node, epoch)?;
        if high_watermark < 0 {
            return Ok(());
        }
        let known = self.committed.range(..=epoch).next_back().map_or(-1, |(_, known)| *known);
        self.truth.partitions[QUORUM].replica_mut(node).high_watermark = known;
        self.committed.insert(epoch, high_watermark);
        quorum::monotonic_high_watermark::check(&self.truth, at, node, high_watermark, None)
    }
}
