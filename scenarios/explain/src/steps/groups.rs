//! Rebalances, and the members that a coordinator removes, as steps of a finding.

use tribunal_common::{GroupMember, Obs};
use tribunal_contract::{StableSort, Time};
use tribunal_language::{Action, Group, Protocol};
use tribunal_reports::words::count;

use super::candidate::{Candidate, Weight};
use super::leaders::PROMPTLY;
use crate::evidence::{Happened, Removal, Timeout};
use crate::finished_run::FinishedRun;
use crate::scope::{Class, Scope};
use crate::setting::Setting;

/// So many of the first removals are essential to a wait, and so is the last, with which the group can go on.
const FIRST_REMOVALS: usize = 2;

/// The step for the beginning or the end of a rebalance.
pub(super) fn rebalance_step(at: Time, group: &str, obs: &Obs) -> Candidate {
    let text = match obs {
        Obs::GenerationStarted { members, .. } => {
            format!("group {group} has a new assignment for {}", count(members.len() as u64, "member"))
        }
        _ => format!("group {group} begins a rebalance"),
    };
    Candidate::useful(at, text)
}

impl FinishedRun<'_> {
    /// The steps for the members that the coordinators of a scope's groups have removed, from `from` on.
    pub(super) fn removal_steps(&self, scope: &Scope<'_>, from: Time) -> Vec<Candidate> {
        let mut removals = Vec::new();
        for group in self.groups().filter(|group| self.concerns_group(scope, group)) {
            let seen = self.events.members.removals.iter().filter(|removal| *removal.group == *group.group);
            let all = seen.cloned().chain(self.unseen_removals(group));
            removals
                .extend(all.filter(|removal| (from..=scope.to).contains(&removal.at)).map(|removal| (group, removal)));
        }
        removals.stable_sort_by_key(|(_, removal)| removal.at);

        let mut steps = Vec::new();
        for (index, (group, removal)) in removals.iter().enumerate() {
            let is_prominent = index < FIRST_REMOVALS || index + 1 == removals.len();
            let step = Candidate::new(removal.at, Weight::Minor, self.removal_text(group, removal));
            let is_of_violation =
                self.events.members.node(&removal.member).is_some_and(|node| scope.violation.node == Some(node));
            steps.push(if is_prominent && scope.class.is_wait() {
                let setting = (removal.timeout != Timeout::Rebalance).then_some(Setting::GroupSession);
                Candidate { weight: Weight::Essential, setting, ..step }
            } else if is_of_violation && removal.at == scope.to {
                Candidate { weight: Weight::Essential, ..step }
            } else {
                step
            });
        }
        steps
    }

    /// Whether a violation is about a group. The wait of a record that names none may be about each group that reads its topic.
    fn concerns_group(&self, scope: &Scope<'_>, group: &Group) -> bool {
        if let Some(own) = scope.group {
            return own.group == group.group;
        }
        let topic = scope.partition.and_then(|id| self.topic(id));
        scope.class == Class::ReadWait && topic.is_some_and(|topic| group.topics.contains(&topic.name))
    }

    fn removal_text(&self, group: &Group, removal: &Removal) -> String {
        let who = match self.events.members.node(&removal.member) {
            Some(node) => self.names.of_node(node),
            None => format!("a member of {}", group.group),
        };
        let timeout = match removal.timeout {
            Timeout::ClassicSession(timeout) => Setting::GroupSession.millis(timeout),
            Timeout::ConsumerSession => {
                format!("group.consumer.{}", Setting::GroupSession.millis(group.session_timeout))
            }
            Timeout::Rebalance => {
                return format!(
                    "{who} has not done its part of a rebalance in time (max.poll.interval.ms), so the coordinator removes it"
                );
            }
        };
        format!("the session of {who} has expired ({timeout}), so the coordinator removes it")
    }

    /// The expired sessions of a group whose coordinator shows only its generations, as a broker in a child process does. A member that is
    /// missing from a generation, and that could not ask to leave, has been removed. It gets the time of that generation.
    fn unseen_removals(&self, group: &Group) -> Vec<Removal> {
        let timeout = if group.protocol == Protocol::Classic {
            Timeout::ClassicSession(group.session_timeout)
        } else {
            Timeout::ConsumerSession
        };
        let mut removals = Vec::new();
        let mut earlier: &[GroupMember] = &[];
        for (at, _, obs) in self.events.observations() {
            let Obs::GenerationStarted { group: id, members, .. } = obs else { continue };
            if **id != *group.group {
                continue;
            }
            for member in earlier.iter().filter(|member| self.was_silent_for_a_session(group, member, at)) {
                let has_stayed = members.iter().any(|later| later.id == member.id);
                let is_seen = self.events.members.removals.iter().any(|seen| seen.member == member.id);
                if !has_stayed && !is_seen {
                    removals.push(Removal { at, group: id.clone(), member: member.id.clone(), timeout });
                }
            }
            earlier = members;
        }
        removals
    }

    /// Whether a fault has silenced a member without notice, and for so long that its session has just expired at `at`.
    fn was_silent_for_a_session(&self, group: &Group, member: &GroupMember, at: Time) -> bool {
        let Some(node) = self.events.members.node(&member.id) else { return false };
        let has_silenced = |fault: &Happened| {
            // The session runs from the last heartbeat before the fault.
            let is_a_session = |until: Time| until + group.heartbeat_interval >= fault.began + group.session_timeout;
            let lasts_long_enough = fault.ended.is_none_or(is_a_session);
            let stays_silent = match self.action(fault) {
                // Only a static member gets its place back after a restart.
                Action::Crash(_) => member.instance.is_none() || lasts_long_enough,
                Action::Shutdown(_) => member.instance.is_some() && lasts_long_enough,
                Action::Partition(_) | Action::Pause(_) => lasts_long_enough,
                _ => false,
            };
            // The other members learn of the rebalance with their next heartbeat.
            let is_recent = at <= fault.began + group.session_timeout + group.heartbeat_interval + PROMPTLY;
            stays_silent && is_a_session(at) && is_recent
        };
        self.faults.iter().filter(|fault| fault.nodes.contains(&node)).any(has_silenced)
    }
}
