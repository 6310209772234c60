//! The one place that decides a partition's replicas, ISR, ELR and leader.

use tribunal_common::TopicIdPartition;
use tribunal_protocol::Uuid;
use tribunal_protocol::messages::PartitionChangeRecord;

use crate::partition::NO_LEADER_CHANGE;
use crate::reassignment::Assignment;
use crate::{LeaderRecoveryState, NO_LEADER, PartitionRegistration};

/// The kind of election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Election {
    /// Elects the first replica if it is in the ISR. Otherwise like [`Election::Online`].
    Preferred,
    /// Elects a replica that has every committed record: one of the ISR, or of the ELR if the ISR is empty. The current
    /// leader stays if possible.
    Online,
    /// Like [`Election::Online`], but prefers any replica to no leader.
    Unclean,
}

/// A change to one partition under construction. `acceptable` decides which brokers may lead.
#[derive(Clone, Debug)]
pub struct PartitionChange<'a, A> {
    id: TopicIdPartition,
    current: &'a PartitionRegistration,
    acceptable: A,
    min_isr: usize,
    elr_enabled: bool,
    election: Election,
    target: Assignment,
    /// The log directories of new replicas.
    directories: Vec<(i32, Uuid)>,
    target_isr: Vec<i32>,
    target_recovery: LeaderRecoveryState,
    unclean_shutdown: Option<i32>,
}

struct Elected {
    leader: i32,
    unclean: bool,
}

impl<'a, A: Fn(i32) -> bool> PartitionChange<'a, A> {
    /// Begins without a change. `min_isr` is the topic's `min.insync.replicas`. A value above the number of replicas
    /// counts as that number.
    pub fn new(
        id: TopicIdPartition,
        current: &'a PartitionRegistration,
        acceptable: A,
        min_isr: i32,
        elr_enabled: bool,
    ) -> PartitionChange<'a, A> {
        let min_isr = usize::try_from(min_isr).unwrap_or(0);
        PartitionChange {
            id,
            current,
            acceptable,
            min_isr,
            elr_enabled,
            election: Election::Online,
            target: Assignment::of(current),
            directories: Vec::new(),
            target_isr: current.isr.clone(),
            target_recovery: current.leader_recovery_state,
            unclean_shutdown: None,
        }
    }

    /// Sets the kind of election. The default is [`Election::Online`].
    pub fn election(mut self, election: Election) -> Self {
        self.election = election;
        self
    }

    /// Sets the target assignment, and the directories of new replicas (KIP-455). The reassignment completes at once if
    /// the ISR allows it.
    pub(crate) fn reassign(mut self, target: Assignment, directory: impl Fn(i32) -> Uuid) -> Self {
        let new = target.replicas.iter().filter(|id| !self.current.replicas.contains(id));
        self.directories = new.map(|id| (*id, directory(*id))).collect();
        self.target = target;
        self
    }

    /// Sets the target ISR.
    pub fn target_isr(mut self, isr: Vec<i32>) -> Self {
        self.target_isr = isr;
        self
    }

    /// Sets the target recovery state.
    pub(crate) fn target_recovery(mut self, state: LeaderRecoveryState) -> Self {
        self.target_recovery = state;
        self
    }

    /// Removes a replica that may have lost acknowledged records from ISR and ELR (KIP-966).
    pub(crate) fn unclean_shutdown(mut self, replica: i32) -> Self {
        self.target_isr.retain(|id| *id != replica);
        self.unclean_shutdown = Some(replica);
        self
    }

    /// The record of the change. `None` if nothing changes.
    pub fn build(mut self) -> Option<PartitionChangeRecord> {
        let current = self.current;
        let mut record = PartitionChangeRecord {
            partition_id: self.id.partition,
            topic_id: self.id.topic,
            ..PartitionChangeRecord::default()
        };
        self.complete();
        let mut target_elr = self.target_elr();
        let elected = self.elect(&target_elr);
        let mut unclean = false;
        if elected.leader != current.leader {
            record.leader = elected.leader;
            unclean = elected.unclean;
            if unclean {
                // Records that the other replicas acknowledged may be missing from the new leader's log, so these
                // replicas have to fetch anew.
                self.target_isr = vec![elected.leader];
                self.target_recovery = LeaderRecoveryState::Recovering;
            } else if target_elr.contains(&elected.leader) {
                self.target_isr = vec![elected.leader];
                target_elr.retain(|id| *id != elected.leader);
            }
            // The elected replica may be the last one that a reassignment waited for.
            self.complete();
            target_elr.retain(|id| self.target.replicas.contains(id));
        }
        // A leader from the ELR commits alone if `min.insync.replicas` was lowered to 1.
        if unclean || !self.elr_enabled || self.target_isr.len() >= self.min_isr.max(1) {
            target_elr.clear();
        }
        if target_elr != current.elr {
            record.eligible_leader_replicas = Some(target_elr);
        }
        // Without ELR the last member stays in the ISR without leading, because nothing else would remember it.
        if (!self.target_isr.is_empty() || self.elr_enabled) && !same_set(&self.target_isr, &current.isr) {
            record.isr = Some(self.target_isr);
        }
        if self.elr_enabled {
            record.last_known_elr = last_known_leader(current, &record);
        }
        if self.target_recovery != current.leader_recovery_state {
            record.leader_recovery_state = self.target_recovery.value();
        }
        self.target.note(current, &self.directories, &mut record);
        let changes = record.replicas.is_some()
            || record.adding_replicas.is_some()
            || record.removing_replicas.is_some()
            || record.isr.is_some()
            || record.eligible_leader_replicas.is_some()
            || record.last_known_elr.is_some()
            || record.leader != NO_LEADER_CHANGE
            || record.leader_recovery_state != LeaderRecoveryState::NO_CHANGE;
        changes.then_some(record)
    }

    /// Completes the reassignment if the ISR is ready for it.
    fn complete(&mut self) {
        if let Some((target, isr)) = self.target.completed(&self.target_isr) {
            (self.target, self.target_isr) = (target, isr);
        }
    }

    /// The replicas outside the ISR that have every committed record. Nothing is committed while the ISR is below its
    /// minimum, so a replica that leaves such an ISR stays eligible.
    fn target_elr(&self) -> Vec<i32> {
        let current = self.current;
        if !self.elr_enabled {
            return current.elr.clone();
        }
        if self.target_isr.len() >= self.min_isr {
            return Vec::new();
        }
        let mut elr: Vec<i32> = current.elr.iter().chain(&current.isr).copied().collect();
        elr.retain(|id| {
            let stays = self.target.replicas.contains(id) && self.unclean_shutdown != Some(*id);
            stays && !self.target_isr.contains(id)
        });
        elr.sort_unstable();
        elr.dedup();
        elr
    }

    fn elect(&self, target_elr: &[i32]) -> Elected {
        let current = self.current;
        let eligible = |id: i32| {
            (self.target_isr.contains(&id) || self.target_isr.is_empty() && target_elr.contains(&id))
                && (self.acceptable)(id)
        };
        let replicas = &self.target.replicas;
        let clean = |leader| Elected { leader, unclean: false };
        if self.election == Election::Preferred && replicas.first().is_some_and(|id| eligible(*id)) {
            return clean(replicas[0]);
        }
        if eligible(current.leader) {
            return clean(current.leader);
        }
        if let Some(id) = replicas.iter().find(|id| eligible(**id)) {
            return clean(*id);
        }
        // No remaining replica is certain to have every committed record. The last leader has the most (KIP-966).
        if self.elr_enabled
            && self.target_isr.is_empty()
            && target_elr.is_empty()
            && let [last] = current.last_known_elr[..]
            && replicas.contains(&last)
            && (self.acceptable)(last)
        {
            return Elected { leader: last, unclean: true };
        }
        if self.election == Election::Unclean
            && let Some(id) = replicas.iter().find(|id| (self.acceptable)(**id))
        {
            return Elected { leader: *id, unclean: true };
        }
        clean(NO_LEADER)
    }
}

/// The change to the last known leader. It is recorded when the ISR becomes empty, and removed once there is a leader.
fn last_known_leader(current: &PartitionRegistration, record: &PartitionChangeRecord) -> Option<Vec<i32>> {
    let leader = if record.leader == NO_LEADER_CHANGE { current.leader } else { record.leader };
    if record.isr.as_ref().is_some_and(Vec::is_empty) {
        let known = current.last_known_elr == [current.leader];
        return (current.leader != NO_LEADER && !known).then(|| vec![current.leader]);
    }
    (leader != NO_LEADER && !current.last_known_elr.is_empty()).then(Vec::new)
}

fn same_set(a: &[i32], b: &[i32]) -> bool {
    a.len() == b.len() && a.iter().all(|id| b.contains(id))
}
