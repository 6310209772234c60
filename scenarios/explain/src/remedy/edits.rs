//! What each remedy edits in a scenario.

use tribunal_common::FlushPolicy;
use tribunal_language::{Acks, Commit, From, Workload};

use super::edit::{Edit, Place};
use super::list::Remedy;
use super::setup::{Setup, Strength};

impl Setup<'_> {
    /// The edits that put a remedy in place. Empty if it is in place already, or changes a program or the shape of the cluster.
    pub fn edits(&self, remedy: Remedy, strength: Strength) -> Vec<Edit> {
        let mut edits = Vec::from_iter(self.fixed_edit(remedy).filter(|edit| !edit.places.is_empty()));
        edits.extend(self.timeout_edits(remedy, strength));
        edits.extend(self.producer_edits(remedy, strength));
        if remedy == Remedy::MoreMembers {
            edits.extend(self.more_members(strength));
        }
        edits
    }

    /// The edit that multiplies the members of the slow group, up to the number of its partitions. `None` if it has that many.
    fn more_members(&self, strength: Strength) -> Option<Edit> {
        let Strength::Factor(factor) = strength else { return None };
        let (index, group) = self.workloads.iter().enumerate().find_map(|(index, workload)| match workload {
            Workload::Group(group) if self.slow_group == Some(&group.group) => Some((index, group)),
            _ => None,
        })?;
        let topics = self.topics.iter().filter(|topic| group.topics.contains(&topic.name));
        let partitions: u64 = topics.map(|topic| u64::from(topic.partitions)).sum();
        let members = partitions.min(u64::from(group.members) * factor);
        let text = format!("{members} members");
        (members > group.members.into()).then(|| Edit::new(vec![Place::Workload(index)], "members", members, text))
    }

    /// The edit of a remedy that sets a key to a fixed value, in the tables that lack it. `None` for any other remedy.
    fn fixed_edit(&self, remedy: Remedy) -> Option<Edit> {
        let acks_all = |weak| Edit::new(self.producers_where(|one| one.acks == weak), "acks", "\"all\"", "acks=all");
        let two_in_sync = |places, key| Edit::new(places, key, 2, "min.insync.replicas=2");
        Some(match remedy {
            Remedy::AcksAllForLeader => acks_all(Acks::Leader),
            Remedy::AcksAllForNone => acks_all(Acks::None),
            Remedy::CleanElections => {
                let unclean = self.topics_where(|topic| topic.unclean_election);
                Edit::new(unclean, "unclean_election", false, "unclean.leader.election.enable=false")
            }
            Remedy::CommitAfterProcessing => {
                let early = self.groups_where(|group| group.commit == Commit::Before);
                Edit::new(early, "commit", "\"after\"", "commits after processing")
            }
            Remedy::EarliestReset => {
                let skipping = self.groups_where(|group| group.from != From::Earliest);
                Edit::new(skipping, "from", "\"earliest\"", "auto.offset.reset=earliest")
            }
            Remedy::Flush => {
                let default = self.cluster.flush;
                let unflushed = self.topics_where(|topic| topic.flush.unwrap_or(default) != FlushPolicy::EveryWrite);
                Edit::new(unflushed, "flush", "\"every-write\"", "flush.messages=1")
            }
            Remedy::LowerMinInsync => two_in_sync(self.topics_where(|topic| topic.min_insync > 2), "min_insync"),
            Remedy::MoreReplicas => {
                Edit::new(self.topics_where(|topic| topic.replication < 3), "replication", 3, "replication factor 3")
            }
            Remedy::OffsetsMinInsync => {
                let [replicas, min_insync] = self.cluster.offsets_replicas();
                let places = if replicas > 2 && min_insync != 2 { vec![Place::Cluster] } else { Vec::new() };
                two_in_sync(places, "offsets_min_insync")
            }
            // A topic with fewer than three replicas would lose its spare one.
            Remedy::RaiseMinInsync => {
                two_in_sync(self.topics_where(|topic| topic.min_insync < 2 && topic.replication > 2), "min_insync")
            }
            _ => return None,
        })
    }
}
