//! Tells the findings which members a simulated coordinator removes when a timer fires.
//!
//! No observation says so, and a new one would change the trace of every saved plan. So the members of the timer's group are
//! compared before and after the step. Real brokers show only their generations.

use tribunal_contract::{ConnId, Event, Span, Time, TimerId};
use tribunal_core::Broker;
use tribunal_explain::evidence::{Removal, Timeout};
use tribunal_groups::{Alarm, Groups};
use tribunal_protocol::{ResponseBody, Str};
use tribunal_sim::Step;

use super::Observer;
use super::parts::DueRemovals;
use crate::node::packet::Packet;
use crate::node::{Node, NodeInput};

impl Observer {
    /// Before a step of a broker, notes the members whose time may be over.
    #[inline]
    pub(super) fn note_group_timer(&mut self, step: &Step<'_, Node>, event: &Event<Packet, NodeInput>) {
        if let (Event::Timer(timer), Node::Broker(broker)) = (event, step.machine)
            && self.records.events.is_some()
        {
            self.records.due_removals = due_removals(broker, *timer, step.at);
        }
    }

    /// After a step, passes on those of the noted members that are gone.
    #[inline]
    pub(super) fn note_removals(&mut self, step: &Step<'_, Node>) {
        let Some(due) = self.records.due_removals.take() else { return };
        let (Node::Broker(broker), Some(events)) = (step.machine, &mut self.records.events) else { return };
        let Some(groups) = broker.coordinator().and_then(|coordinator| coordinator.state(due.partition)) else {
            return;
        };
        let gone = due.removals.into_iter().filter(|removal| !has_member(groups, &removal.group, &removal.member));
        events.members.removals.extend(gone);
    }

    /// Passes on the generations that the proxies of real brokers have seen. Those show which members a group has lost.
    #[cold]
    pub(super) fn note_proxied_generations(&mut self, now: Time) {
        let Some(checks) = &self.outside.external else { return };
        let generations = std::mem::take(&mut checks.borrow_mut().generations);
        // Brokers that report their decisions have reported these too.
        let Some(events) = self.records.events.as_mut().filter(|_| !self.checks.has_truth) else { return };
        for (coordinator, generation) in generations {
            events.observe(now, coordinator, &generation, None);
        }
    }

    /// Notes the client to which a response gives a member id.
    #[inline]
    pub(super) fn note_member_id(&mut self, conn: ConnId, response: &ResponseBody) {
        let member = match response {
            ResponseBody::ConsumerGroupHeartbeat(heartbeat) => heartbeat.member_id.as_ref(),
            ResponseBody::JoinGroup(join) => Some(&join.member_id),
            _ => None,
        };
        if let (Some(member), Some(events)) = (member, &mut self.records.events) {
            events.members.identify(member, conn.initiator);
        }
    }
}

/// The removals that a timer may make. `None` if it is no timer of a group.
fn due_removals(broker: &Broker, timer: TimerId, at: Time) -> Option<DueRemovals> {
    let coordinator = broker.coordinator()?;
    let (partition, alarm) = coordinator.alarm(timer)?;
    let groups = coordinator.state(*partition)?;
    let removal =
        |group: &Str, member: &Str, timeout| Removal { at, group: group.clone(), member: member.clone(), timeout };
    let mut removals = match alarm {
        Alarm::Session { group, member } => vec![removal(group, member, session_timeout(groups, group, member)?)],
        Alarm::Rebalance { group, member } => vec![removal(group, member, Timeout::Rebalance)],
        Alarm::Join { group } | Alarm::Sync { group } => {
            groups.get(group)?.members.keys().map(|member| removal(group, member, Timeout::Rebalance)).collect()
        }
    };
    removals.retain(|removal| has_member(groups, &removal.group, &removal.member));
    Some(DueRemovals { partition: *partition, removals })
}

/// The session timeout of a member. `None` if its group does not have it.
fn session_timeout(groups: &Groups, group: &Str, member: &Str) -> Option<Timeout> {
    let classic = |millis: i32| Timeout::ClassicSession(Span::from_millis(millis.unsigned_abs().into()));
    let Some(of_consumers) = groups.consumer_group(group) else {
        return Some(classic(groups.get(group)?.members.get(member)?.session_timeout_ms));
    };
    Some(match &of_consumers.members.get(member)?.classic {
        Some(own) => classic(own.session_timeout_ms),
        None => Timeout::ConsumerSession,
    })
}

fn has_member(groups: &Groups, group: &Str, member: &Str) -> bool {
    session_timeout(groups, group, member).is_some()
}
