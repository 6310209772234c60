//! Passes the way of each Produce request to the log from which findings split a slow send.

use tribunal_contract::{ConnId, Event, Time};
use tribunal_explain::evidence::{Prerequisites, Request};
use tribunal_protocol::{Message, RequestBody, ResponseBody};
use tribunal_sim::Step;

use super::Observer;
use crate::node::packet::Packet;
use crate::node::{Node, NodeInput};

impl Observer {
    #[inline]
    pub(super) fn note_produce_sent(&mut self, at: Time, conn: ConnId, message: &Message) {
        let Some(events) = &mut self.records.events else { return };
        match message {
            Message::Request { body: RequestBody::Produce(request), .. } => {
                let request = Request::new(request, self.checks.invariants.truth().names());
                request.into_iter().for_each(|request| events.produces.sent(at, conn, request));
            }
            Message::Response { body: ResponseBody::Produce(_), .. } => events.produces.responded(at, conn),
            Message::Request { body, .. } if Prerequisites::has(body.api_key()) => {
                events.produces.prerequisites.note(at, (conn.initiator, body.api_key()), false);
            }
            _ => {}
        }
    }

    /// Before a step.
    #[inline]
    pub(super) fn note_produce_event(&mut self, step: &Step<'_, Node>, event: &Event<Packet, NodeInput>) {
        if self.outside.external.is_some() {
            self.note_proxied(step.at);
            self.note_proxied_generations(step.at);
        }
        let Some(log) = self.records.events.as_mut().map(|events| &mut events.produces) else { return };
        log.is_after_sync = matches!(event, Event::Synced { .. });
        match event {
            Event::Msg { conn, msg: Packet(message), .. } => match &**message {
                Message::Request { body: RequestBody::Produce(request), .. } => log.arrived(step.at, *conn, request),
                Message::Response { body: ResponseBody::Produce(response), .. } => {
                    log.received(step.at, *conn, response, self.checks.invariants.truth().names());
                    self.checks.objectives.iter().for_each(|objectives| log.forget(step.at, objectives));
                }
                Message::Response { body, .. } if Prerequisites::has(body.api_key()) => {
                    log.prerequisites.note(step.at, (conn.initiator, body.api_key()), true);
                }
                _ => {}
            },
            Event::Down { conn, .. } if conn.initiator == step.node => log.closed(step.at, *conn),
            _ => {}
        }
    }

    /// After a step.
    #[inline]
    pub(super) fn note_produce_step(&mut self, step: &Step<'_, Node>) {
        let Some(log) = self.records.events.as_mut().map(|events| &mut events.produces) else { return };
        let client = match step.machine {
            Node::Broker(broker) if log.is_after_sync => return log.synced(step.at, step.node, broker),
            Node::Member(app) => app.writer(),
            Node::Producer(app) => Some(app.client()),
            _ => None,
        };
        client.into_iter().for_each(|(producer, config)| log.stepped(step.at, step.node, producer, config));
    }

    #[cold]
    fn note_proxied(&mut self, now: Time) {
        let Some(mut checks) = self.outside.external.as_ref().map(|checks| checks.borrow_mut()) else { return };
        let (seen, others) = (std::mem::take(&mut checks.produces), std::mem::take(&mut checks.prerequisites));
        let (Some(events), Some(real)) = (&mut self.records.events, &self.outside.real) else { return };
        let time = |at| Time(now.0.saturating_sub(real.now().saturating_sub(at).as_nanos() as u64));
        for (at, key, is_response) in others {
            events.produces.prerequisites.note(time(at), key, is_response);
        }
        for (at, proxied) in seen {
            events.produces.proxied(time(at), proxied, self.checks.invariants.truth().names());
            self.checks.objectives.iter().for_each(|objectives| events.produces.forget(now, objectives));
        }
    }
}
