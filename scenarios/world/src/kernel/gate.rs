//! Request faults on the kernel's connections. Messages keep their order, so those behind an affected one wait too.

use std::collections::VecDeque;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{ConnId, Event, Lane, NodeId, SortedMap};
use tribunal_faults::{Instead, Request, Session};
use tribunal_model::Names;
use tribunal_protocol::{Message, RequestBody, Str};
use tribunal_sim::{Fault, Mode};

use crate::kernel::{Processes, SimKernel};
use crate::node::packet::Packet;
use crate::requests::{Armed, Hit, Wait};

#[derive(Default)]
pub(crate) struct Gate {
    lines: SortedMap<ConnId, Line>,
    late: Vec<LateRequest>,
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
    /// Takes a message that has arrived, and returns it if its receiver gets it now. It is queued for [`pump`] if a request
    /// fault affects it, or if earlier messages of its connection wait.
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
                let hit = match_request(armed, (names, processes), conn, &mut line.session, *version, body);
                if hit.is_none() && !holds_requests && body.has_response() {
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

/// Finds the armed fault that affects a request, if any does. If a simulated process has sent the request, tells it so.
fn match_request(
    armed: &mut Armed,
    (names, processes): (&Names, Option<&dyn Processes>),
    conn: ConnId,
    session: &mut Session,
    version: i16,
    body: &RequestBody,
) -> Option<Hit> {
    let caller = processes.and_then(|processes| processes.caller(conn));
    let client_id = &match &caller {
        Some(id) if *id != crate::ids::client_id(conn.initiator) => id.to_string(),
        // Faults know the client of a workload by its name, whichever library it uses.
        _ => names.of_node(conn.initiator),
    };
    let topic_name = &|topic| names.of_topic(TopicIdPartition { topic, partition: 0 }).map(Str::from);
    let request = Request { client_id, api: body.api_key(), version, body: Some(body), topic_name };
    let hit = armed.judge((conn.initiator, conn.acceptor), session, request);
    if let Some(processes) = processes
        && caller.is_some()
    {
        processes.arrived(conn, version, body, hit.as_ref().map(|hit| hit.ticket));
    }
    hit
}

/// Whether a fault still holds a message back at this point of its way.
fn is_held(hit: &Option<Hit>, point: Wait, armed: &Armed) -> bool {
    hit.as_ref().is_some_and(|hit| hit.wait == point && !armed.is_released(hit.ticket))
}

impl Line {
    /// What happens next on this connection. `None` if its messages must wait, or it has none.
    fn next(&mut self, conn: ConnId, armed: &Armed, kernel: &SimKernel) -> Option<Step> {
        if std::mem::take(&mut self.must_close) {
            return Some(Step::Close);
        }
        self.next_response(conn, armed, kernel).or_else(|| self.next_request(conn, armed, kernel))
    }

    /// Lets the oldest response go on, as its fault has changed it, unless it is held or its receiver is paused.
    fn next_response(&mut self, conn: ConnId, armed: &Armed, kernel: &SimKernel) -> Option<Step> {
        let may_go =
            |hit: &Option<Hit>| kernel.mode(conn.initiator) != Mode::Paused && !is_held(hit, Wait::Response, armed);
        let (mut packet, hit) = self.responses.pop_front_if(|(_, hit)| may_go(hit))?;
        let stays_open = match (hit.and_then(|hit| hit.verdict.instead), &mut *packet.0) {
            (Some(instead), Message::Response { body, .. }) => instead.apply(body),
            _ => true,
        };
        Some(if stays_open { Step::Deliver(conn.initiator, packet) } else { Step::Close })
    }

    /// Takes up the oldest request, unless it is held or its broker is paused. Its fault, if it has one, decides whether the
    /// broker gets it, gets it later or never, and whether the client gets a made-up response in its place.
    fn next_request(&mut self, conn: ConnId, armed: &Armed, kernel: &SimKernel) -> Option<Step> {
        // As at a broker, an affected request is taken up once those before it are answered.
        let is_idle = self.owed.is_empty() && self.responses.is_empty();
        let may_go = |hit: &Option<Hit>| {
            kernel.mode(conn.acceptor) != Mode::Paused
                && (hit.is_none() || is_idle)
                && !is_held(hit, Wait::Request, armed)
        };
        let (mut packet, mut hit) = self.requests.pop_front_if(|(_, hit)| may_go(hit))?;
        let Message::Request { version, body } = &mut *packet.0 else { return None };
        let has_response = body.has_response();
        match &mut hit {
            Some(Hit { ticket, .. }) if armed.is_discarded(*ticket) => return Some(Step::Close),
            Some(Hit { wait: Wait::Late, ticket, .. }) => return Some(Step::Hold(*ticket, packet)),
            Some(Hit { verdict, .. }) if verdict.dropped => {
                let (Some(Instead::Answer(body)), true) = (verdict.instead.take(), has_response) else {
                    return Some(Step::Close);
                };
                let response = Message::Response { version: *version, body: *body };
                self.responses.push_back((Packet(Box::new(response)), None));
                return self.next(conn, armed, kernel);
            }
            Some(Hit { verdict, .. }) => {
                verdict.forward(body);
                // Without a response, a closed connection is the only way to tell the client of an error.
                self.must_close = !has_response && !matches!(verdict.instead, None | Some(Instead::Throttle(_)));
            }
            None => {}
        }
        if has_response {
            self.owed.push_back(hit);
        }
        Some(Step::Deliver(conn.acceptor, packet))
    }

    /// Drops the messages of this connection, and resets it in the kernel.
    fn close(&mut self, conn: ConnId, kernel: &mut SimKernel) {
        *self = Line { is_closed: true, ..Line::default() };
        kernel.apply(Fault::Reset { a: conn.initiator, b: conn.acceptor, lane: Some(conn.lane) });
    }
}

/// Delivers the messages that request faults have held back and that may go on now, and closes the connections that those
/// faults end.
pub(crate) fn pump(kernel: &mut SimKernel) {
    // The gate leaves the observer meanwhile, so that it does not intercept what it delivers.
    let Some(mut gate) = kernel.observer_mut().gate.take() else { return };
    let armed = kernel.observer().requests.clone();
    gate.has_news = false;
    for (&conn, line) in &mut gate.lines {
        while let Some(step) = { line.next(conn, &armed.borrow(), kernel) } {
            match step {
                Step::Deliver(to, msg) => {
                    let peer = if to == conn.initiator { conn.acceptor } else { conn.initiator };
                    kernel.inject(to, Event::Msg { conn, peer, msg });
                }
                Step::Hold(ticket, packet) => {
                    gate.late.push(LateRequest {
                        ticket,
                        incarnation: kernel.incarnation(conn.acceptor),
                        conn,
                        packet,
                    });
                    line.close(conn, kernel);
                }
                Step::Close => line.close(conn, kernel),
            }
        }
    }
    let released = Vec::from_iter(gate.late.extract_if(.., |late| armed.borrow().is_released(late.ticket)));
    kernel.observer_mut().gate = Some(gate);
    for late in released {
        late.deliver(kernel);
    }
}

/// A request whose sender was disconnected, and which its broker gets later.
struct LateRequest {
    ticket: u64,
    /// The incarnation of the broker to which it was sent.
    incarnation: Option<u32>,
    conn: ConnId,
    packet: Packet,
}

impl LateRequest {
    /// Gives the request to its broker, unless that has restarted: a connection ends with its broker's process.
    fn deliver(self, kernel: &mut SimKernel) {
        let LateRequest { incarnation, conn, packet: Packet(message), .. } = self;
        if kernel.incarnation(conn.acceptor) != incarnation {
            return;
        }
        // The excuses know the request by the connection on which it was sent.
        let now = kernel.now();
        kernel.observer_mut().checks.excuses.arrived(now, conn, &message);
        deliver_alone(kernel, (conn.initiator, conn.acceptor, conn.lane), *message);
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
