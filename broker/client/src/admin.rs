//! Requests of an administrator: each goes to one broker, which forwards what is for the controller.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use tribunal_common::Fx;
use tribunal_contract::{Event, Lane, NodeId, Span};
use tribunal_protocol::{Message, RequestBody, ResponseBody};

use crate::io::DynClientIo;
use crate::links::{Heard, Links, Readiness};
use crate::{ClientIo, NetConfig};

/// The number of requests in flight to the chosen broker.
const MAX_IN_FLIGHT: usize = 5;

/// The number of a request within its [`Admin`], from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// The reason that a request has no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NoAnswer {
    /// No bootstrap broker could be reached. The request was not sent.
    Unreachable,
    /// The connection was lost, or the broker did not answer in time. It is unknown whether the request took effect.
    Lost,
}

impl core::fmt::Display for NoAnswer {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            NoAnswer::Unreachable => "no broker can be reached",
            NoAnswer::Lost => "the broker did not answer, so the outcome is unknown",
        })
    }
}

impl core::error::Error for NoAnswer {}

/// Sends requests to one of the bootstrap brokers, and to the next one when that fails.
///
/// Each [`Admin::request`] gets exactly one answer, from [`Admin::next_answer`]. No request is sent twice, because most
/// are not idempotent. The machine must pass every event to [`Admin::handle`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Admin {
    bootstrap: Vec<NodeId>,
    links: Links<RequestId>,
    /// The index of the chosen broker in `bootstrap`.
    chosen: usize,
    /// The number of brokers in a row that could not be reached.
    failures: usize,
    /// The requests that were not sent yet, each with the longest time until its answer.
    waiting: VecDeque<(RequestId, i16, RequestBody, Span)>,
    next: u64,
    request_timeout: Span,
    answers: VecDeque<(RequestId, Result<ResponseBody, NoAnswer>)>,
}

impl Admin {
    /// An admin without connections. It uses `lane`.
    pub fn new(net: &NetConfig, lane: Lane) -> Admin {
        Admin {
            bootstrap: net.bootstrap.clone(),
            links: Links::new(lane, net),
            chosen: 0,
            failures: 0,
            waiting: VecDeque::new(),
            next: 0,
            request_timeout: net.request_timeout,
            answers: VecDeque::new(),
        }
    }

    /// Sends a request in this version. Returns the number of its answer.
    pub fn request<F: Fx>(&mut self, version: i16, body: RequestBody, io: &mut ClientIo<'_, F>) -> RequestId {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let id = RequestId(self.next);
        self.next += 1;
        self.waiting.push_back((id, version, body, self.request_timeout));
        self.pump(io);
        id
    }

    /// The next answer. `None` until more events have arrived.
    pub fn next_answer(&mut self) -> Option<(RequestId, Result<ResponseBody, NoAnswer>)> {
        self.answers.pop_front()
    }

    /// Handles an event of the machine. Returns it if it does not concern the admin.
    pub fn handle<I, F: Fx>(
        &mut self,
        event: Event<Message, I>,
        io: &mut ClientIo<'_, F>,
    ) -> Option<Event<Message, I>> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        match self.links.hear(event, io.fx) {
            ControlFlow::Break(Heard::Answered(_, id, body)) => self.answers.push_back((id, Ok(body))),
            ControlFlow::Break(Heard::Refused(_)) => self.failed(),
            ControlFlow::Break(Heard::Lost(_, calls)) => {
                self.answers.extend(calls.into_iter().map(|id| (id, Err(NoAnswer::Lost))));
                self.failed();
            }
            ControlFlow::Break(Heard::Nothing) => {}
            ControlFlow::Continue(event) => return Some(event),
        }
        self.pump(io);
        None
    }

    /// Chooses the next broker. If none can be reached, the waiting requests fail.
    fn failed(&mut self) {
        self.chosen += 1;
        self.failures += 1;
        if self.failures >= self.bootstrap.len() {
            self.failures = 0;
            let waiting = std::mem::take(&mut self.waiting);
            self.answers.extend(waiting.into_iter().map(|(id, ..)| (id, Err(NoAnswer::Unreachable))));
        }
    }

    fn pump(&mut self, io: &mut DynClientIo<'_>) {
        while !self.waiting.is_empty() && !self.bootstrap.is_empty() {
            let broker = self.bootstrap[self.chosen % self.bootstrap.len()];
            if !self.links.ready(io.fx, broker, MAX_IN_FLIGHT) {
                // Another broker may answer while this one is left alone after a failure.
                let others = self.bootstrap.iter().any(|node| self.links.readiness(*node) != Readiness::BackingOff);
                if self.links.readiness(broker) == Readiness::BackingOff && others {
                    self.chosen += 1;
                    continue;
                }
                return;
            }
            let Some((id, version, body, timeout)) = self.waiting.pop_front() else { return };
            self.failures = 0;
            self.links.send_within(io.fx, broker, version, body, id, timeout);
        }
    }
}
