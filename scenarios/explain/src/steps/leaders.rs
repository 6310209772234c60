//! Elections and changes of the ISR, as steps of a finding.

use tribunal_common::{Obs, PartitionState};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::Action;

use super::candidate::{Candidate, Weight};
use crate::finished_run::FinishedRun;
use crate::scope::{Class, Scope};
use crate::setting::Setting;

/// An effect follows its timeout or its request within this time.
pub(super) const PROMPTLY: Span = Span::from_secs(1);

/// A change of a partition's state.
#[derive(Clone, Copy)]
pub(super) struct StateChange<'c> {
    pub(super) at: Time,
    pub(super) before: &'c PartitionState,
    pub(super) after: &'c PartitionState,
}

impl<'c> StateChange<'c> {
    pub(super) fn new(at: Time, [before, after]: &'c [PartitionState; 2]) -> StateChange<'c> {
        StateChange { at, before, after }
    }
}

impl FinishedRun<'_> {
    /// The step for a change that gives a partition another leader, or none. `None` if the leader stays.
    pub(super) fn leader_step(
        &self,
        change: StateChange<'_>,
        scope: &Scope<'_>,
        with_epochs: bool,
    ) -> Option<Candidate> {
        if change.after.leader == change.before.leader {
            None
        } else if change.after.leader < 0 {
            Some(self.leaderless_step(change))
        } else {
            Some(self.election_step(change, scope, with_epochs))
        }
    }

    fn leaderless_step(&self, StateChange { at, after, .. }: StateChange<'_>) -> Candidate {
        let step = |why| Candidate::useful(at, format!("{} has no leader: {why}", self.place(after.partition)));
        if after.replicas.len() == 1 {
            step("its only replica is away (replication.factor=1)").decided_by(Setting::Replication)
        } else {
            step("no in-sync replica is available")
        }
    }

    /// The step at which a broker becomes leader. It is essential if the new leader lacks the lost records, or is the scope's last.
    fn election_step(&self, change: StateChange<'_>, scope: &Scope<'_>, with_epochs: bool) -> Candidate {
        let StateChange { at, after, .. } = change;
        // The controller decides a moment earlier, but the broker's log and its state on the page have the time of its start.
        let (started, log_end) = self.start_of_leader(after).unzip();

        let first_lost_offset = self.loss(scope.violation).map(|(_, lost)| lost.offsets[0]);
        let lacks_lost_records =
            at >= scope.from && log_end.zip(first_lost_offset).is_some_and(|(end, lost)| end <= lost);
        let mut changes = self.events.changes(after.partition);
        let is_replaced =
            changes.any(|(later, [old, new])| at < later && later <= scope.to && old.leader != new.leader);
        let weight = if lacks_lost_records || !is_replaced { Weight::Essential } else { Weight::Useful };

        let epoch = if with_epochs { format!(" in epoch {}", after.leader_epoch) } else { String::new() };
        let log = match log_end {
            Some(0) if !scope.class.is_wait() => ", with an empty log".to_owned(),
            Some(end) if !scope.class.is_wait() => format!(", with offsets up to {}", end - 1),
            _ => String::new(),
        };
        let (how, setting) = self.kind_of_election(change, scope);
        let leader = self.names.of_broker(after.leader);
        let text = format!("{leader} becomes leader of {}{epoch}{log}{how}", self.place(after.partition));
        Candidate { setting, ..Candidate::new(started.unwrap_or(at), weight, text) }
    }

    /// When the leader of a state began to lead, and its log end offset then. Real brokers do not report that.
    fn start_of_leader(&self, state: &PartitionState) -> Option<(Time, i64)> {
        if !self.has_truth {
            return None;
        }
        self.events.observations().find_map(|(at, _, obs)| match *obs {
            Obs::LeaderStarted { partition, epoch, end }
                if partition == state.partition && epoch == state.leader_epoch =>
            {
                Some((at, end))
            }
            _ => None,
        })
    }

    /// The words for an election of a replica outside the ISR, and the setting that has allowed it. Empty for a usual election.
    fn kind_of_election(&self, change: StateChange<'_>, scope: &Scope<'_>) -> (&'static str, Option<Setting>) {
        let StateChange { before, after, .. } = change;
        if !after.unclean {
            let was_only_eligible = !before.isr.contains(&after.leader) && before.elr.contains(&after.leader);
            return (if was_only_eligible { ", as an eligible leader replica outside the ISR" } else { "" }, None);
        }
        if self.topic(after.partition).is_some_and(|topic| topic.unclean_election) {
            return (", although it is out of sync (unclean.leader.election.enable=true)", Some(Setting::Unclean));
        }
        let is_requested = self.faults_in(scope).any(|fault| matches!(self.action(fault), Action::Elect(_)));
        if is_requested {
            (", in an unclean election", None)
        } else {
            (", as a last resort: no replica is known to be complete", None)
        }
    }

    /// The step for a change that grows or shrinks the ISR. `None` if the step of its election says enough.
    pub(super) fn isr_step(&self, change: StateChange<'_>, scope: &Scope<'_>) -> Option<Candidate> {
        let StateChange { at, before, after } = change;
        let size = after.isr.len() as u32;
        let min_insync = self.min_insync(after.partition, at).unwrap_or(1);
        let is_back_in_service = before.leader < 0 && size >= min_insync;
        if after.leader < 0 || after.isr.len() == before.isr.len() || is_back_in_service {
            return None;
        }
        if after.isr.len() < before.isr.len() {
            return self.shrink_step(change, scope, min_insync);
        }
        // Writes with acks=all resume when the ISR reaches its minimum.
        let weight = if size == min_insync { Weight::Useful } else { Weight::Minor };
        let text = format!("the ISR of {} grows to {}", self.place(after.partition), self.isr_names(after));
        Some(Candidate::new(at, weight, text))
    }

    /// The step for an ISR that shrinks, with the setting that makes this matter to the violation.
    fn shrink_step(&self, change: StateChange<'_>, scope: &Scope<'_>, min_insync: u32) -> Option<Candidate> {
        let StateChange { at, before, after } = change;
        let shrinks = format!("the ISR of {} shrinks to {}", self.place(after.partition), self.isr_names(after));
        let step = |detail: &str| Candidate::useful(at, format!("{shrinks}{detail}"));
        let size = after.isr.len() as u32;
        if size < min_insync {
            let step = step(&format!(", below min.insync.replicas={min_insync}"));
            let is_internal = self.topic(after.partition).is_none();
            let setting = if is_internal { Setting::OffsetsMinInsync } else { Setting::MinInsync };
            return Some(if scope.class.is_wait_or_stop() { step.decided_by(setting) } else { step });
        }
        if size == 1 && scope.class == Class::Loss {
            return Some(step(" alone, which min.insync.replicas=1 allows").decided_by(Setting::MinInsync));
        }
        // The old leader leaves the ISR with every failover.
        if after.leader != before.leader {
            return None;
        }
        if scope.class.is_wait() && self.is_proposed_by_leader(change) {
            let lag = Setting::ReplicaLag.millis(self.plan.cluster.replica_lag);
            return Some(step(&format!(", after {lag}")).decided_by(Setting::ReplicaLag));
        }
        Some(step(""))
    }

    /// Whether the leader has just asked for an ISR of this size, as it does when a follower lags.
    fn is_proposed_by_leader(&self, StateChange { at, after, .. }: StateChange<'_>) -> bool {
        self.events.observations().any(|(asked, node, obs)| {
            let Obs::IsrProposed { partition, size, .. } = *obs else { return false };
            let is_recent = (asked..=asked + PROMPTLY).contains(&at);
            is_recent && node.0 as i32 == after.leader && partition == after.partition && size == after.isr.len() as u32
        })
    }

    fn isr_names(&self, state: &PartitionState) -> String {
        self.nodes(&Vec::from_iter(state.isr.iter().map(|id| NodeId(*id as u32))))
    }
}
