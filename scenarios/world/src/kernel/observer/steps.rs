//! What the checks see of one step of a machine: its event, the messages that it sends, and its state afterwards.

use std::mem::take;

use tribunal_contract::{ConnId, Event, NodeId, Time};
use tribunal_oracles::Oracles;
use tribunal_protocol::{ApiKey, Message};
use tribunal_sim::Step;

use super::Observer;
use crate::apps::MemberApp;
use crate::apps::calls::ClientCall;
use crate::apps::client_errors::SeenError;
use crate::checks::{expiry, feed};
use crate::node::packet::Packet;
use crate::node::{Node, NodeInput};
use crate::trial::activities::{Activity, error_of};

impl Observer {
    /// Shows the protocol rules the start of a step. Without them, only the check of brokers' beliefs sees it.
    #[inline]
    pub(super) fn begin_step_of_rules(&mut self, step: &Step<'_, Node>, event: &Event<Packet, NodeInput>) {
        if let Some(rules) = &mut self.rules {
            feed::begin_step(rules, step, event, self.checks.invariants.truth());
        } else if let Node::Broker(broker) = step.machine {
            let received = if let Event::Msg { conn, msg, .. } = event { Some((*conn, &*msg.0)) } else { None };
            self.beliefs.begin_step(broker, received);
        }
    }

    /// Records the protocol rule that a step has broken, if the rules apply.
    #[inline]
    pub(super) fn end_step_of_rules(&mut self, step: &Step<'_, Node>) {
        let Some(rules) = &mut self.rules else { return };
        if let Some(broken) = feed::end_step(rules, step, self.checks.oracles.as_ref(), self.checks.invariants.truth())
        {
            self.found(broken);
        }
    }

    /// Shows the specifications the request, connection or timer that a simulated broker is about to handle.
    #[inline]
    pub(super) fn see_event_of_broker(&mut self, step: Step<'_, Node>, event: &Event<Packet, NodeInput>) {
        if self.outside.processes.is_some() {
            self.note_caller(event);
        }
        let Some(oracles) = &mut self.checks.oracles else { return };
        match event {
            Event::Msg { conn, msg: Packet(message), .. } => {
                if let Message::Request { version, body } = &**message {
                    self.checks.excuses.arrived(step.at, *conn, message);
                    expiry::note_request(&mut self.checks.invariants, &step, body);
                    self.consult(step, |oracles, view| oracles.request(view, *conn, *version, body));
                }
            }
            Event::Up { conn, inbound: true, .. } => oracles.connected(*conn),
            Event::Down { conn, .. } if conn.acceptor == step.node => oracles.closed(*conn),
            Event::Timer(_) => oracles.timer(step.node),
            _ => {}
        }
    }

    /// Takes the message that a client is about to handle: counts the errors of a response, ends the wait for a commit, and
    /// shows what a group's member receives to the check of its calls.
    #[inline]
    pub(super) fn see_message_to_client(&mut self, step: &Step<'_, Node>, conn: ConnId, message: &Message) {
        if let Message::Response { body, .. } = message {
            let is_workload =
                matches!(step.machine, Node::Consumer(_) | Node::Listener(_) | Node::Member(_) | Node::Producer(_));
            if is_workload && self.counts_errors(step.node) {
                SeenError::of_response(body).for_each(|error| self.note_client_error(step.at, step.node, error));
            }
            if let Node::App(_) | Node::Listener(_) = step.machine {
                let event = self.commit_waits.response(step.node, body);
                self.note_application(step.at, step.node, event.as_slice());
            }
        }
        if let Node::Listener(_) | Node::Member(_) = step.machine {
            // The responses of real brokers are not sent through the kernel.
            if self.checks.oracles.is_none() && !self.checks.has_truth {
                self.checks.excuses.sent_with_polls(step.at, conn, message);
            }
            self.calls.message(step.at, step.node, message, self.checks.invariants.truth().names());
        }
    }

    /// Shows a sent request to those who follow commits and elections. Shows a sent response to a hunt's coverage, if it has
    /// an error, and to the simulated processes.
    #[inline]
    pub(super) fn see_sent_message(&mut self, at: Time, conn: ConnId, message: &Message) {
        match message {
            Message::Request { body, .. } if body.api_key() == ApiKey::OffsetCommit => {
                self.calls.message(at, conn.initiator, message, self.checks.invariants.truth().names());
            }
            Message::Request { body, .. } => {
                self.commit_waits.request(conn.initiator, body);
                self.elections.see_request(body);
            }
            Message::Response { body, .. } => {
                self.note_member_id(conn, body);
                if let Some(coverage) = &mut self.records.coverage
                    && let Some(code) = error_of(body)
                {
                    coverage.activities.note(at, conn.acceptor, Activity::Error(body.api_key(), code));
                }
                if let Some(processes) = &self.outside.processes {
                    processes.responded(conn, body);
                }
            }
        }
    }

    /// Shows a sent message to the specifications, the protocol rules and the excuses. With real brokers only the excuses
    /// see it, and only if the brokers do not report their logs.
    #[inline]
    pub(super) fn check_sent_message(&mut self, at: Time, conn: ConnId, message: &Message) {
        if let Some(oracles) = &mut self.checks.oracles {
            oracles.sent(conn, message);
            self.rules.iter_mut().for_each(|rules| rules.sent(conn, message));
            self.checks.excuses.sent(at, conn, message);
        } else if !self.checks.has_truth {
            self.checks.excuses.sent_with_polls(at, conn, message);
        }
    }

    /// After a step, checks the calls that a client's application has made in it, or compares a broker with the specifications.
    #[inline]
    pub(super) fn check_machine(&mut self, step: Step<'_, Node>) {
        let (at, node) = (step.at, step.node);
        match step.machine {
            Node::Consumer(app) => self.check_calls(at, node, &app.calls),
            Node::Member(app) => {
                self.check_calls(at, node, &app.calls);
                self.check_auto_commits(at, node, app);
                self.note_application(at, node, &app.waiting.events);
            }
            Node::Producer(app) => {
                self.check_calls(at, node, &app.calls);
                self.note_application(at, node, &app.waiting.events);
            }
            Node::App(_) | Node::StandIn(..) if self.outside.attachment.is_some() => self.check_driven_client(at, node),
            _ => self.consult(step, Oracles::stepped),
        }
    }

    #[inline]
    fn check_calls(&mut self, at: Time, node: NodeId, calls: &[ClientCall]) {
        self.calls.step(at, node, calls, self.checks.invariants.truth().names());
    }

    /// Checks the commits that a member's client has made by itself. Their interval is checked only under the protocol rules.
    #[inline]
    fn check_auto_commits(&mut self, at: Time, node: NodeId, member: &MemberApp) {
        let Some(auto) = &member.auto_commits else { return };
        let interval = self.rules.is_some().then_some(auto.interval);
        self.calls.auto_commits((at, node), &auto.calls, interval, self.checks.invariants.truth().names());
    }

    /// Takes the calls, errors and events that the driver of a client library has reported in this node's step, and checks
    /// them. The library's new incidents get the time of the step.
    fn check_driven_client(&mut self, at: Time, node: NodeId) {
        let Some(attachment) = &self.outside.attachment else { return };
        let mut facts = attachment.facts().borrow_mut();
        let (calls, errors, events) = (take(&mut facts.calls), take(&mut facts.errors), take(&mut facts.events));
        for incident in facts.incidents.iter_mut().rev().take_while(|incident| incident.at.is_none()) {
            incident.at = Some(at);
        }
        drop(facts);
        self.check_calls(at, node, &calls);
        errors.into_iter().for_each(|error| self.note_client_error(at, node, error));
        self.note_application(at, node, &events);
    }
}
