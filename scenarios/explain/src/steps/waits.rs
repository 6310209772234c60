//! The beginning and the end of a wait, and what it waited for.

use std::ops::Range;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Time};
use tribunal_language::Action;
use tribunal_model::{Measure, Measured, SlowSend};

use super::candidate::Candidate;
use super::layers::Phase;
use super::send_phases::Phases;
use crate::evidence::Happened;
use crate::finished_run::FinishedRun;
use crate::scope::{AFTERMATH, Class, Scope};
use crate::setting::Setting;

impl FinishedRun<'_> {
    /// The steps of a missed objective: when the wait began and why, what prolonged it, and when it ended.
    pub(super) fn wait_steps(&self, scope: &Scope<'_>) -> Vec<Candidate> {
        let Some(missed) = self.missed(scope.violation) else { return Vec::new() };
        let phases = scope.partition.and_then(|id| self.phases(id, scope.from..scope.to));
        let (begins, ends) = self.wait_words(scope, missed, phases.as_ref());

        let mut steps = vec![self.wait_beginning(scope, begins, phases.as_ref())];
        steps.extend(self.absent_member(scope));
        steps.extend(self.deposed_leader(scope));
        steps.extend(ends.map(|ends| self.wait_end(scope, ends, phases.as_ref())));
        steps
    }

    /// The words for the beginning of a wait, and for its end if that is worth a step.
    fn wait_words(
        &self,
        scope: &Scope<'_>,
        missed: &Measured,
        phases: Option<&Phases>,
    ) -> (String, Option<&'static str>) {
        let measure = missed.objective.measure;
        let Some(id) = scope.partition else {
            return match measure {
                Measure::Lag => ("the lag begins to grow".to_owned(), Some("the lag is at its peak")),
                _ => ("a partition loses its consumer".to_owned(), None),
            };
        };
        let place = self.place(id);
        let lacks_memory = phases.is_some_and(|phases| phases.longest() == Phase::Buffer);
        if id.partition < 0 && !lacks_memory {
            (format!("sends to {place} get no partition"), None)
        } else if scope.class == Class::ReadWait {
            (format!("a record is sent to {place}"), Some("that record is polled"))
        } else if !matches!(measure, Measure::Latency(_)) {
            (format!("sends to {place} begin to wait"), Some("the wait ends"))
        } else if self.typical_send(missed, missed.onset..scope.violation.at).is_some() {
            (format!("a send to {place} with the {} begins", measure.name()), Some("that send ends"))
        } else {
            (format!("the slowest send to {place} begins"), Some("that send ends"))
        }
    }

    /// The step with which a wait begins: the words in `text`, followed by the limits of the producer and what the cluster waited for.
    fn wait_beginning(&self, scope: &Scope<'_>, mut text: String, phases: Option<&Phases>) -> Candidate {
        let mut limits = phases.map(|phases| self.producer_limits(phases, scope)).unwrap_or_default();
        limits.reasons.extend(self.awaited_in_cluster(scope, phases.map(Phases::bottleneck)));
        if !limits.reasons.is_empty() {
            text += &format!(": {}", limits.reasons.join("; "));
        }
        if scope.faults.is_empty() {
            text += ", while no fault is active";
            if let Some(group) = scope.group.filter(|group| group.processing.max.as_millis() > 0) {
                text += &format!("; processing a record takes up to {:?}", group.processing.max);
            }
        }
        Candidate { further_settings: limits.settings, ..Candidate::essential(scope.from, text).following_fault() }
    }

    /// The clauses for a follower and a disk that a wait has waited for. `bottleneck` is the phase that held up its slowest send.
    /// It is `None` if no send was slow. What waited then was a commit or a consumer, and both depend on the high watermark.
    fn awaited_in_cluster(&self, scope: &Scope<'_>, bottleneck: Option<Phase>) -> Vec<String> {
        let mut reasons = Vec::new();
        if matches!(bottleneck, None | Some(Phase::Replication))
            && let Some(follower) = self.awaited_follower(scope)
        {
            let follower = self.names.of_node(follower);
            reasons.push(format!("a record is committed only when {follower}, which is in the ISR, has it"));
        }
        if matches!(bottleneck, None | Some(Phase::Disk(_) | Phase::Replication)) {
            reasons.extend(self.awaited_disk(scope, bottleneck).map(str::to_owned));
        }
        reasons
    }

    /// The step with which a wait ends, with the time that its slowest send has spent in each phase.
    fn wait_end(&self, scope: &Scope<'_>, ends: &str, phases: Option<&Phases>) -> Candidate {
        let Some(phases) = phases else { return Candidate::essential(scope.to, ends.to_owned()) };
        let times = self.phase_times(phases);
        // Sends may fail before an outage ends, so the slowest may have less than 95 % of it.
        let is_only_a_part = phases.total.times(20) < scope.to.since(scope.from).times(19);
        let text = if scope.class == Class::ReadWait {
            format!("{ends}; its send has waited {times}")
        } else if is_only_a_part {
            format!("{ends}; a send has waited {times}")
        } else {
            format!("{ends}, after {times}")
        };
        Candidate::essential(scope.to, text)
    }

    /// The step for a member that the closest fault takes away, that has not left its group, and that is back before its session
    /// expires. Nobody else gets its partitions meanwhile.
    fn absent_member(&self, scope: &Scope<'_>) -> Option<Candidate> {
        let group = scope.group?;
        let fault = self.closest_fault(scope)?;
        let member = fault.nodes.iter().find(|node| self.membership(**node).is_some())?;
        let is_static = group.fixed;
        let stays_in_group = match self.action(fault) {
            Action::Crash(_) | Action::Pause(_) => true,
            Action::Shutdown(_) => is_static,
            _ => false,
        };
        let is_back_in_time = scope.to + group.heartbeat_interval < fault.began + group.session_timeout;
        if !stays_in_group || !is_back_in_time {
            return None;
        }
        let who = self.names.of_node(*member);
        let kind = if is_static { ", a static member," } else { "" };
        let timeout = Setting::GroupSession.millis(group.session_timeout);
        let text = format!("{who}{kind} keeps its partitions while its session lasts ({timeout})");
        Some(Candidate::essential(fault.began, text).decided_by(Setting::GroupSession).following_fault())
    }

    /// The step for a wait that outlasts the election, because clients still reach an old leader that the closest fault has cut
    /// off from the controller.
    fn deposed_leader(&self, scope: &Scope<'_>) -> Option<Candidate> {
        let fault = self.closest_fault(scope)?;
        let id = scope.partition?;
        let mut changes = self.events.changes(id);
        let (elected_at, [before, _]) =
            changes.find(|(at, [old, new])| *at > fault.began && new.leader >= 0 && new.leader != old.leader)?;
        let controller = self.events.controller(elected_at)?;
        let is_cut_off = fault.links.contains(&(controller, NodeId(before.leader as u32)));
        let outlasts_election = elected_at + AFTERMATH < scope.to.min(fault.ended?);
        if !is_cut_off || !outlasts_election {
            return None;
        }
        let (_, producer) = self.producers.iter().find(|(_, own)| self.names.of_topic(id) == Some(&own.topic))?;
        let old_leader = self.names.of_broker(before.leader);
        let text = format!("clients still wait for {old_leader}, which cannot learn that it is replaced");
        if scope.class != Class::WriteWait {
            return Some(Candidate::essential(elected_at, text));
        }
        let timeout = Setting::RequestTimeout.millis(producer.request_timeout);
        Some(Candidate::essential(elected_at, format!("{text} ({timeout})")).decided_by(Setting::RequestTimeout))
    }

    /// The clause that says why a disk holds up the scope's partition. `None` if no disk does.
    fn awaited_disk(&self, scope: &Scope<'_>, bottleneck: Option<Phase>) -> Option<&'static str> {
        let id = scope.partition?;
        let leader = NodeId(self.state(id, scope.to)?.leader as u32);
        let on_leader = || self.faults_in(scope).filter(|fault| fault.nodes.contains(&leader));
        if !self.flushes(id) {
            let holds_appends = on_leader().any(|fault| self.holds_appends(self.action(fault)));
            return holds_appends
                .then_some("every write waits for the disk, and the broker stays leader because it is not fenced");
        }
        let is_on_disk = |fault: &Happened| self.action(fault).delays_disk();
        if on_leader().any(is_on_disk) {
            Some(
                "every write waits for a sync (flush.messages=1), and the broker stays leader because it is not fenced",
            )
        } else if self.faults_in(scope).any(is_on_disk) || matches!(bottleneck, Some(Phase::Disk(_))) {
            Some("every write waits for a sync (flush.messages=1)")
        } else {
            None
        }
    }

    /// A follower in the ISR that a fault of the scope holds up, if the leader is well and so has to wait for it.
    fn awaited_follower(&self, scope: &Scope<'_>) -> Option<NodeId> {
        let id = scope.partition?;
        self.faults_in(scope).find_map(|fault| {
            let state = self.state(id, scope.from.max(fault.began))?;
            let leader = NodeId(state.leader as u32);
            // A slow link to a follower has the leader among its nodes, but does not harm it.
            let mut on_leader = self.faults_in(scope).filter(|other| other.nodes.contains(&leader));
            if on_leader.any(|other| !matches!(self.action(other), Action::SlowLink(_))) {
                return None;
            }
            let mut followers =
                fault.nodes.iter().filter(|node| **node != leader && state.isr.contains(&(node.0 as i32)));
            followers.find(|follower| self.holds_up_replication(fault, id, leader, **follower)).copied()
        })
    }

    /// Whether a fault that has hit a follower keeps it from replicating a partition promptly.
    fn holds_up_replication(&self, fault: &Happened, id: TopicIdPartition, leader: NodeId, follower: NodeId) -> bool {
        match self.action(fault) {
            Action::Partition(_) => fault.cuts_between(follower, leader),
            Action::SlowLink(_) => fault.joins(follower, leader),
            action if action.delays_disk() => self.flushes(id) || self.holds_appends(action),
            _ => true,
        }
    }

    /// A send at the percentile of a missed latency objective, if the `slowest` one is an exception at another time.
    pub(crate) fn typical_send(&self, missed: &Measured, slowest: Range<Time>) -> Option<&SlowSend> {
        if !matches!(missed.objective.measure, Measure::Latency(_)) {
            return None;
        }
        let is_exception = missed.value * 2 < slowest.end.since(slowest.start).0;
        if !is_exception {
            return None;
        }
        let slow_sends = &self.measures.waits.as_ref()?.slow;
        let typical = slow_sends.iter().find(|send| send.until.since(send.since).0 == missed.value)?;
        (typical.until < slowest.start || slowest.end < typical.since).then_some(typical)
    }
}
