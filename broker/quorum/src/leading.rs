//! The state of a leader: the log ends of its followers, and whether a majority still fetches.

use tribunal_common::{Bugs, guard};
use tribunal_contract::{Lane, NodeId};

use crate::serving::Parked;
use crate::voters::{VoterSet, majority, majority_end};

/// The maximum number of observers whose log end is kept for DescribeQuorum. It is more than any cluster has brokers,
/// and bounds the state if a peer invents replica ids.
const MAX_OBSERVERS: usize = 1_024;

/// The state of a leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Leading {
    /// The offset of the LeaderChange record that opens the epoch. Nothing is known to be committed until a majority
    /// has this record: an entry of an older epoch may be on a majority and still be lost.
    pub(crate) epoch_start: i64,
    /// The durable log end of each voter, -1 if unknown. For this node it is the flushed offset.
    ends: Vec<i64>,
    /// The voters that have fetched since the check-quorum timer was last set.
    fetched: VoterSet,
    /// The voters that know of this epoch: they have fetched in it, or have acknowledged BeginQuorumEpoch.
    pub(crate) acknowledged: VoterSet,
    /// The observers with their log ends, ascending by id.
    observers: Vec<(i32, i64)>,
    /// The fetches that wait for something to read, ascending. There is at most one for each peer and lane.
    pub(crate) parked: Vec<(NodeId, Lane, Parked)>,
    /// The voters that elected this leader.
    pub(crate) granted: VoterSet,
}

impl Leading {
    pub(crate) fn new(epoch_start: i64, voters: usize, granted: VoterSet) -> Leading {
        Leading {
            epoch_start,
            ends: vec![-1; voters],
            fetched: VoterSet::default(),
            acknowledged: VoterSet::default(),
            observers: Vec::new(),
            parked: Vec::new(),
            granted,
        }
    }

    /// Notes that a voter's log ends durably at `end`. It may have been longer before, if the voter's disk was
    /// replaced.
    pub(crate) fn voter_at(&mut self, voter: usize, end: i64) {
        self.ends[voter] = end;
    }

    /// Notes that an observer's log ends at `end`.
    pub(crate) fn observer_at(&mut self, id: i32, end: i64) {
        match self.observers.binary_search_by_key(&id, |(id, _)| *id) {
            Ok(at) => self.observers[at].1 = end,
            Err(at) if self.observers.len() < MAX_OBSERVERS => self.observers.insert(at, (id, end)),
            Err(_) => {}
        }
    }

    pub(crate) fn ends(&self) -> &[i64] {
        &self.ends
    }

    pub(crate) fn observers(&self) -> &[(i32, i64)] {
        &self.observers
    }

    /// The high watermark that the voters' log ends allow. `None` until a majority has an entry of this epoch.
    pub(crate) fn high_watermark(&self, bugs: Bugs) -> Option<i64> {
        let end = majority_end(&self.ends);
        (end > self.epoch_start || !guard!(bugs, CommitInOwnEpoch)).then_some(end)
    }

    /// Notes a fetch of another voter. Returns true if a majority has now fetched since this function last returned
    /// true. The check-quorum timer then starts anew.
    pub(crate) fn voter_fetched(&mut self, voter: usize) -> bool {
        self.acknowledged.insert(voter);
        self.fetched.insert(voter);
        // This node belongs to the majority and need not fetch.
        let all_there = self.fetched.len() + 1 >= majority(self.ends.len());
        if all_there {
            self.fetched = VoterSet::default();
        }
        all_there
    }

    /// The other voters, longest log first. Their ids break ties, so that every node sorts alike.
    pub(crate) fn successors(&self, voters: &[i32], me: i32) -> Vec<i32> {
        let mut others: Vec<_> =
            voters.iter().zip(&self.ends).filter(|(id, _)| **id != me).map(|(id, end)| (-end, *id)).collect();
        others.sort_unstable();
        others.into_iter().map(|(_, id)| id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_alone_commits_no_entry_of_an_older_epoch() {
        let mut leading = Leading::new(10, 3, VoterSet::default());
        leading.voter_at(0, 11);
        leading.voter_at(1, 10);
        assert_eq!(leading.high_watermark(Bugs::NONE), None);
        leading.voter_at(1, 11);
        assert_eq!(leading.high_watermark(Bugs::NONE), Some(11));
    }

    #[test]
    fn the_leader_counts_towards_the_fetching_majority() {
        let mut three = Leading::new(0, 3, VoterSet::default());
        assert!(three.voter_fetched(1));
        let mut five = Leading::new(0, 5, VoterSet::default());
        assert!(!five.voter_fetched(1));
        assert!(!five.voter_fetched(1));
        assert!(five.voter_fetched(4));
        assert!(!five.voter_fetched(2));
    }

    #[test]
    fn the_longest_log_is_the_first_successor() {
        let mut leading = Leading::new(0, 4, VoterSet::default());
        for (at, end) in [(0, 9), (1, 5), (2, 7), (3, 5)] {
            leading.voter_at(at, end);
        }
        assert_eq!(leading.successors(&[1, 2, 3, 4], 1), [3, 2, 4]);
    }

    #[test]
    fn invented_replica_ids_keep_the_state_bounded() {
        let mut leading = Leading::new(0, 1, VoterSet::default());
        (0..2 * MAX_OBSERVERS as i32).for_each(|id| leading.observer_at(id, 1));
        assert_eq!(leading.observers().len(), MAX_OBSERVERS);
    }
}
