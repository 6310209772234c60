//! Request faults on the kernel's connections. Messages keep their order, so those behind an affected one wait too.

use std::collections::VecDeque;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{ConnId, Event, Lane, NodeId, SortedMap};
use tribunal_faults::{Instead, Request, Session};
use tribunal_model::Names;
use tribunal_protocol::{Message, Str};
use tribunal_sim::{Fault, Mode};

use crate::kernel::{Processes, SimKernel};
use crate::node::packet::Packet;
use crate::requests::{Armed, Hit, Wait};

#[derive(Default)]
pub(crate) struct Gate {
    lines: SortedMap<ConnId, Line>,
    /// The requests whose senders were disconnected, each with its ticket and its broker's incarnation.
    late: Vec<(u64, Option<u32>, ConnId, Packet)>,
    /// The number of connections that [`deliver_alone`] has made up.
    made_up: u32,
    has_news: bool,
}

/// One connection.
#[derive(Default)]
struct Line {
    session: Session,
    /// The requests that the broker has not got yet.
    requests: VecDeque<(Packet, Option<Hit>)>,
    /// The requests whose responses have not arrived yet.
    owed: VecDeque<Option<Hit>>,
    /// The responses that the sender has not got yet.
    responses: VecDeque<(Packet, Option<Hit>)>,
    must_close: bool,
    /// Whether a fault has closed it. A response that has already arrived would be taken for the dropped one.
    is_closed: bool,
}

enum Step {
    Deliver(NodeId, Packet),
    Close,
    Hold(u64, Packet),
}

impl Gate {
    /// Returns a message if its receiver gets it now. Otherwise [`pump`] deals with it.
    #[cold]
    pub(crate) fn intercept(
        &mut self,
        armed: &mut Armed,
        (names, processes): (&Names, Option<&dyn Processes>),
        conn: ConnId,
        packet: Packet,
    ) -> Option<Packet> {
        let line = self.lines.entry(conn).or_default();
        // An affected request may wait for this response, and only `pump` lets it go on.
        let holds_requests = !line.requests.is_empty();
        let (queue, hit) = match &*packet.0 {
            Message::Response { .. } if line.is_closed => return None,
            Message::Response { .. } => (&mut line.responses, line.owed.pop_front().flatten()),
            Message::Request { version, body } => {
                let topic_name = &|topic| names.of_topic(TopicIdPartition { topic, partition: 0 }).map(Str::from);
                let caller = processes.and_then(|processes| processes.caller(conn));
                // Faults know the client of a workload by its name, whichever library it uses.
                let of_program = caller.as_ref().filter(|id| **id != crate::ids::client_id(conn.initiator));
                let client_id = &of_program.map_or_else(|| names.of_node(conn.initiator), Str::to_string);
                let request =
                    Request { client_id, api: body.api_key(), version: *version, body: Some(body), topic_name };
                let hit = armed.judge((conn.initiator, conn.acceptor), &mut line.session, request);
                if let Some(processes) = processes.filter(|_| caller.is_some()) {
                    processes.arrived(conn, *version, body, hit.as_ref().map(|hit| hit.ticket));
                }
                if hit.is_none() && line.requests.is_empty() && body.has_response() {
                    line.owed.push_back(None);
                }
                (&mut line.requests, hit)
            }
        };
        if hit.is_none() && queue.is_empty() && !holds_requests {
            return Some(packet);
        }
        queue.push_back((packet, hit));
        self.has_news = true;
        None
    }

    /// Whether it has taken a message since the last [`pump`].
    pub(crate) fn holds_messages(&self) -> bool {
        self.has_news
    }
}

impl Line {
    fn next(&mut self, conn: ConnId, armed: &Armed, kernel: &SimKernel) -> Option<Step> {
        let waits = |hit: &Option<Hit>, wait| {
            hit.as_ref().is_some_and(|hit| hit.wait == wait && !armed.is_released(hit.ticket))
        };
        let runs = |node| kernel.mode(node) != Mode::Paused;
        if std::mem::take(&mut self.must_close) {
            return Some(Step::Close);
        }
        if let Some((mut packet, hit)) =
            self.responses.pop_front_if(|(_, hit)| runs(conn.initiator) && !waits(hit, Wait::Response))
        {
            let stays_open = match (hit.and_then(|hit| hit.verdict.instead), &mut *packet.0) {
                (Some(instead), Message::Response { body, .. }) => instead.apply(body),
                _ => true,
            };
            return Some(if stays_open { Step::Deliver(conn.initiator, packet) } else { Step::Close });
        }
        // As at a broker, a request is taken up once those before it are answered.
        let is_idle = self.owed.is_empty() && self.responses.is_empty();
        let may_go =
            |hit: &Option<Hit>| runs(conn.acceptor) && (hit.is_none() || is_idle) && !waits(hit, Wait::Request);
        let (mut packet, mut hit) = self.requests.pop_front_if(|(_, hit)| may_go(hit))?;
        let Message::Request { version, body } = &mut *packet.0 else { return None };
        let has_response = body.has_response();
        match &mut hit {
            Some(Hit { ticket, .. }) if armed.is_discarded(*ticket) => return Some(Step::Close),
            Some(Hit { wait: Wait::Late, ticket, .. }) => return Some(Step::Hold(*ticket, packet)),
            Some(Hit { verdict, .. }) if verdict.dropped => {
                let Some(Instead::Answer(body)) = verdict.instead.take().filter(|_| has_response) else {
                    return Some(Step::Close);
                };
                self.responses
                    .push_back((Packet(Box::new(Message::Response { version: *version, body: *body })), None));
                return self.next(conn, armed, kernel);
            }
            Some(Hit { verdict, .. }) => {
                verdict.forward(body);
                self.must_close = !has_response && !matches!(verdict.instead, None | Some(Instead::Throttle(_)));
            }
            None => {}
        }
        self.owed.extend(has_response.then_some(hit));
        Some(Step::Deliver(conn.acceptor, packet))
    }
}

/// Delivers the messages that may go on.
pub(crate) fn pump(kernel: &mut SimKernel) {
    let Some(mut gate) = kernel.observer_mut().gate.take() else { return };
    let armed = kernel.observer().requests.clone();
    gate.has_news = false;
    for (&conn, line) in &mut gate.lines {
        while let Some(step) = { line.next(conn, &armed.borrow(), kernel) } {
            let ConnId { initiator: a, acceptor: b, lane, .. } = conn;
            match step {
                Step::Deliver(to, msg) => {
                    kernel.inject(to, Event::Msg { conn, peer: if to == a { b } else { a }, msg });
                    continue;
                }
                Step::Hold(ticket, packet) => gate.late.push((ticket, kernel.incarnation(b), conn, packet)),
                Step::Close => {}
            }
            *line = Line { is_closed: true, ..Line::default() };
            kernel.apply(Fault::Reset { a, b, lane: Some(lane) });
        }
    }
    let due: Vec<_> = gate.late.extract_if(.., |(ticket, ..)| armed.borrow().is_released(*ticket)).collect();
    kernel.observer_mut().gate = Some(gate);
    for (_, incarnation, conn, Packet(message)) in due {
        // A connection ends with its broker's process.
        if kernel.incarnation(conn.acceptor) == incarnation {
            // The excuses know the request by the connection on which it was sent.
            let now = kernel.now();
            kernel.observer_mut().checks.excuses.arrived(now, conn, &message);
            deliver_alone(kernel, (conn.initiator, conn.acceptor, conn.lane), *message);
        }
    }
}

/// Delivers a request on a connection that the network does not have, so that its response goes nowhere.
pub(crate) fn deliver_alone(kernel: &mut SimKernel, (peer, acceptor, lane): (NodeId, NodeId, Lane), message: Message) {
    let Some(gate) = &mut kernel.observer_mut().gate else { return };
    gate.made_up += 1;
    let conn = ConnId { initiator: peer, acceptor, lane, attempt: u32::MAX - gate.made_up };
    kernel.inject(acceptor, Event::Up { conn, peer, inbound: true });
    kernel.inject(acceptor, Event::Msg { conn, peer, msg: Packet(Box::new(message)) });
}
