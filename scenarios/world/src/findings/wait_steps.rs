//! The beginning and the end of a wait, and what it waited for.

use std::ops::Range;

use tribunal_contract::{NodeId, Time};
use tribunal_language::Action;
use tribunal_model::{Measure, Measured, SlowSend};

use super::harm::Class;
use super::remedy::Setting;
use super::send_phases::{Phase, Phases};
use super::steps::{Candidate, Weight};
use super::{Facts, Scoped};
use crate::faults::held_writes::holds_appends;

impl Facts<'_> {
    pub(super) fn wait(&self, one: &Scoped<'_>) -> Vec<Candidate> {
        let Some(missed) = self.missed(one.found) else { return Vec::new() };
        let place = one.partition.map(|id| self.place(id));
        let phases = one.partition.and_then(|id| self.phases(id, one.from..one.to));
        let lacks_memory = phases.as_ref().is_some_and(|phases| phases.longest() == Phase::Buffer);
        let (mut begins, ends) = match (missed.objective.measure, place) {
            (Measure::Lag, None) => ("the lag begins to grow".to_owned(), Some("the lag is at its peak".to_owned())),
            (_, None) => ("a partition loses its consumer".to_owned(), None),
            (_, Some(place)) if one.partition.is_some_and(|id| id.partition < 0) && !lacks_memory => {
                (format!("sends to {place} get no partition"), None)
            }
            (_, Some(place)) if one.class == Class::ReadWait => {
                (format!("a record is sent to {place}"), Some("that record is polled".to_owned()))
            }
            (measure @ Measure::Latency(_), Some(place))
                if self.typical_send(missed, missed.onset..one.found.at).is_some() =>
            {
                (format!("a send to {place} with the {} begins", measure.name()), Some("that send ends".to_owned()))
            }
            (Measure::Latency(_), Some(place)) => {
                (format!("the slowest send to {place} begins"), Some("that send ends".to_owned()))
            }
            (_, Some(place)) => (format!("sends to {place} begin to wait"), Some("the wait ends".to_owned())),
        };
        let (mut reasons, settings) =
            phases.as_ref().map(|phases| self.producer_limits(phases, one)).unwrap_or_default();
        // Without a slow send, a commit or a consumer has waited for the high watermark, if for anything.
        let bottleneck = phases.as_ref().map(Phases::bottleneck);
        if let Some(follower) =
            self.awaited_follower(one).filter(|_| bottleneck.is_none_or(|phase| phase == Phase::Replication))
        {
            let follower = self.names.of_node(follower);
            reasons.push(format!("a record is committed only when {follower}, which is in the ISR, has it"));
        }
        if bottleneck.is_none_or(|phase| matches!(phase, Phase::Disk(_) | Phase::Replication)) {
            reasons.extend(self.awaited_disk(one, bottleneck).map(str::to_owned));
        }
        if !reasons.is_empty() {
            begins += &format!(": {}", reasons.join("; "));
        }
        if one.faults.is_empty() {
            begins += ", while no fault is active";
        }
        if let Some(group) = one.group.filter(|group| one.faults.is_empty() && group.processing.max.as_millis() > 0) {
            begins += &format!("; processing a record takes up to {:?}", group.processing.max);
        }
        let ends = ends.map(|ends| match (&phases, one.class) {
            (Some(phases), Class::ReadWait) => format!("{ends}; its send has waited {}", self.phase_times(phases)),
            // Sends may fail before an outage ends.
            (Some(phases), _) if phases.total.times(20) < one.to.since(one.from).times(19) => {
                format!("{ends}; a send has waited {}", self.phase_times(phases))
            }
            (Some(phases), _) => format!("{ends}, after {}", self.phase_times(phases)),
            (None, _) => ends,
        });
        let ends = ends.map(|ends| Candidate::new(one.to, Weight::Essential, ends));
        [Candidate { further_settings: settings, ..Candidate::new(one.from, Weight::Essential, begins) }]
            .into_iter()
            .chain(self.absent_member(one))
            .chain(self.deposed_leader(one))
            .chain(ends)
            .collect()
    }

    /// A member that has not left its group, and is back before its session expires.
    fn absent_member(&self, one: &Scoped<'_>) -> Option<Candidate> {
        let (group, fault) = (one.group?, &self.faults[*one.faults.first()?]);
        let member = fault.nodes.iter().find(|node| self.members.iter().any(|(_, members)| members.contains(node)))?;
        let stays = match self.plan.faults[fault.fault].action {
            Action::Shutdown(_) => group.fixed,
            ref action => matches!(action, Action::Crash(_) | Action::Pause(_)),
        };
        let (who, timeout) = (self.names.of_node(*member), Setting::GroupSession.millis(group.session_timeout));
        let text = format!(
            "{who}{} keeps its partitions while its session lasts ({timeout})",
            if group.fixed { ", a static member," } else { "" }
        );
        let is_early = one.to + group.heartbeat_interval < fault.began + group.session_timeout;
        (stays && is_early)
            .then(|| Candidate::new(fault.began, Weight::Essential, text).decided_by(Setting::GroupSession))
    }

    /// A wait that outlasts the election, because clients still reach a leader that is cut off from the controller.
    fn deposed_leader(&self, one: &Scoped<'_>) -> Option<Candidate> {
        let (fault, id) = (&self.faults[*one.faults.first()?], one.partition?);
        let (at, [before, _]) = self
            .events
            .changes(id)
            .find(|(at, [old, new])| *at > fault.began && new.leader >= 0 && new.leader != old.leader)?;
        let is_cut = fault.links.contains(&(self.events.controller(at)?, NodeId(before.leader as u32)));
        let (_, producer) = self.producers.iter().find(|(_, own)| self.names.of_topic(id) == Some(&own.topic))?;
        let text = format!(
            "clients still wait for {}, which cannot learn that it is replaced",
            self.names.of_broker(before.leader)
        );
        let step = |text| Candidate::new(at, Weight::Essential, text);
        (is_cut && at + super::AFTERMATH < one.to.min(fault.ended?)).then(|| match one.class {
            Class::WriteWait => step(format!("{text} ({})", Setting::RequestTimeout.millis(producer.request_timeout)))
                .decided_by(Setting::RequestTimeout),
            _ => step(text),
        })
    }

    /// Why a disk holds up a partition.
    fn awaited_disk(&self, one: &Scoped<'_>, bottleneck: Option<Phase>) -> Option<&'static str> {
        let id = one.partition?;
        if !self.flushes(id) {
            let leader = NodeId(self.state(id, one.to)?.leader as u32);
            let is_held = one.faults.iter().map(|place| &self.faults[*place]).any(|fault| {
                fault.nodes.contains(&leader) && holds_appends(self.plan, &self.plan.faults[fault.fault].action)
            });
            return is_held
                .then_some("every write waits for the disk, and the broker stays leader because it is not fenced");
        }
        let mut slow = one
            .faults
            .iter()
            .map(|place| &self.faults[*place])
            .filter(|fault| self.plan.faults[fault.fault].action.delays_disk())
            .peekable();
        let is_awaited = slow.peek().is_some() || matches!(bottleneck, Some(Phase::Disk(_)));
        let leader = NodeId(self.state(id, one.to)?.leader as u32);
        is_awaited.then(|| match slow.any(|fault| fault.nodes.contains(&leader)) {
            true => {
                "every write waits for a sync (flush.messages=1), and the broker stays leader because it is not fenced"
            }
            false => "every write waits for a sync (flush.messages=1)",
        })
    }

    /// The follower that the closest fault holds up, if the leader is well and has to wait for it.
    fn awaited_follower(&self, one: &Scoped<'_>) -> Option<NodeId> {
        let (id, faults) = (one.partition?, || one.faults.iter().map(|place| &self.faults[*place]));
        faults().find_map(|fault| {
            let state = self.state(id, one.from.max(fault.began))?;
            let leader = NodeId(state.leader as u32);
            let is_held_up = |node: NodeId| match self.plan.faults[fault.fault].action {
                Action::Partition(_) => [(node, leader), (leader, node)].iter().any(|link| fault.links.contains(link)),
                ref action if action.delays_disk() => self.flushes(id) || holds_appends(self.plan, action),
                Action::SlowLink(_) => fault.joins(node, leader),
                _ => true,
            };
            let is_follower = |node: NodeId| node != leader && state.isr.contains(&(node.0 as i32));
            let follower = fault.nodes.iter().find(|node| is_follower(**node) && is_held_up(**node))?;
            let is_leader_well = faults().all(|fault| {
                !fault.nodes.contains(&leader) || matches!(self.plan.faults[fault.fault].action, Action::SlowLink(_))
            });
            is_leader_well.then_some(*follower)
        })
    }

    /// A send at the percentile of a missed objective, if the slowest one is an exception at another time.
    pub(super) fn typical_send(&self, missed: &Measured, slowest: Range<Time>) -> Option<&SlowSend> {
        let is_exception = matches!(missed.objective.measure, Measure::Latency(_))
            && missed.value * 2 < slowest.end.since(slowest.start).0;
        let mut slow = self.measures.waits.as_ref().filter(|_| is_exception)?.slow.iter();
        slow.find(|send| send.until.since(send.since).0 == missed.value)
            .filter(|send| send.until < slowest.start || slowest.end < send.since)
    }
}
