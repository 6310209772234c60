//! What became of a record, and whether a leader was in office.
//!
//! Only this file knows how unclean elections and losses change the meaning of offsets and leader epochs. An election that loses
//! nothing takes nothing back.

use core::ops::Range;

use tribunal_common::{PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, Time};

use super::{Holding, Partition, Truth};

/// What became of the records at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Uncommitted,
    Committed,
    /// A committed record was there, and a later leader lacked it. The offset may have another record now.
    TakenBack,
}

/// The committed records that a partition has lost so far.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lost {
    /// The time of the first loss, and of the last.
    pub(crate) since: Time,
    pub(crate) until: Time,
    /// The lowest offset of any loss, and the offset after the highest.
    pub(crate) from: i64,
    pub(crate) to: i64,
}

impl Partition {
    pub(crate) fn fate(&self, offset: i64) -> Fate {
        match () {
            () if self.committed.is_void(offset) => Fate::TakenBack,
            () if offset < self.committed.end() => Fate::Committed,
            () => Fate::Uncommitted,
        }
    }

    /// Its losses, which include the records that a leader has committed after an unclean election had replaced it.
    pub(crate) fn lost(&self) -> Option<Lost> {
        self.lost
    }

    /// Whether what the leader of `epoch` commits binds its successors. It does until an unclean election replaces it.
    #[inline]
    pub(crate) fn is_in_office(&self, epoch: i32) -> bool {
        epoch >= self.void_below
    }

    /// Whether an unclean election is committed and its leader has not started, so that no log is the reference.
    #[inline]
    pub(crate) fn awaits_unclean_leader(&self) -> bool {
        self.awaits_unclean_leader
    }

    /// The offset from which the partition's only unclean election has taken records back.
    pub(crate) fn only_divergence(&self) -> Option<i64> {
        self.committed.first_void().filter(|_| self.unclean_elections == 1)
    }

    /// Takes the newest committed state, whose leader may lack committed records.
    pub(crate) fn note_election(&mut self, state: &PartitionState) {
        let is_unsafe = self.unsafe_eligible.contains(&state.leader);
        self.unsafe_eligible.retain(|id| state.elr.contains(id));
        if is_unsafe {
            self.unsafe_election = Some(state.leader_epoch);
        }
        if state.unclean || is_unsafe {
            self.unclean_elections += 1;
            (self.void_below, self.awaits_unclean_leader) = (state.leader_epoch, true);
        }
    }

    pub(super) fn mark_eligible_as_unsafe(&mut self) {
        self.unsafe_eligible = self.elr().to_vec();
    }

    /// Whether this replica is eligible only by a `min.insync.replicas` that the leader lacked.
    pub(crate) fn is_unsafely_eligible(&self, node: NodeId) -> bool {
        self.unsafe_eligible.contains(&(node.0 as i32))
    }

    /// Whether such a replica was elected in this leader epoch.
    pub(crate) fn is_unsafe_election(&self, epoch: i32) -> bool {
        self.unsafe_election == Some(epoch)
    }

    /// Makes `node`'s log the reference for what is committed.
    pub(crate) fn rebase(&mut self, at: Time, node: NodeId) {
        self.awaits_unclean_leader = false;
        let Some(replica) = self.replicas.get(node) else { return };
        let lost = self.committed.rebase(&replica.log);
        if !lost.is_empty() {
            self.lose(at, lost);
        }
    }

    /// A leader that is out of office has raised its high watermark. Clients see those records, but no later leader must have them.
    pub(crate) fn expose_out_of_office(&mut self, at: Time, node: NodeId, end: i64) {
        if end > self.committed.end() || self.holding(node, end) == Holding::Other {
            let common = self.replica(node).map_or(0, |replica| self.committed.log.common_end(&replica.log));
            let exposed = common.min(self.committed.end())..end;
            self.exposed_out_of_office.retain(|earlier| earlier.start != exposed.start || earlier.end > exposed.end);
            self.exposed_out_of_office.push(exposed.clone());
            self.lose(at, exposed);
        }
    }

    /// Whether a leader that an unclean election had replaced has shown clients a record of its own at this offset.
    pub(crate) fn was_exposed_out_of_office(&self, offset: i64) -> bool {
        self.exposed_out_of_office.iter().any(|exposed| exposed.contains(&offset))
    }

    fn lose(&mut self, at: Time, Range { start: from, end: to }: Range<i64>) {
        let lost = self.lost.get_or_insert(Lost { since: at, until: at, from, to });
        (lost.until, lost.from, lost.to) = (at, lost.from.min(from), lost.to.max(to));
    }
}

impl Truth {
    /// The partitions that have lost committed records.
    pub(crate) fn losses(&self) -> impl Iterator<Item = (TopicIdPartition, Lost)> {
        self.partitions.iter().filter_map(|partition| Some((partition.id, partition.lost?)))
    }
}
