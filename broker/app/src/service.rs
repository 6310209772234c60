//! Machines that run inside an application, beside its clients.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt::Debug;
use std::rc::Rc;

use tribunal_client::ClientIo;
use tribunal_common::{ClientKind, Fx, Obs};
use tribunal_contract::{ConnId, Effects, Event, Lane, NodeId, SortedMap, Span, Time, TimerId};
use tribunal_protocol::Message;

use crate::Context;
use crate::clients::Client;
use crate::context::Port;
use crate::reply::{Answer, reply};

/// A machine that uses the cluster and answers the application's questions, such as a schema registry.
pub trait Service: Debug + 'static {
    /// A question.
    type Question: Debug + 'static;
    /// An answer.
    type Answer: Debug + 'static;

    /// Takes an event. A question is an input, with a number for its answer.
    fn handle(&mut self, now: Time, event: Event<Message, (u64, Self::Question)>, fx: &mut Fabric<'_>);

    /// The next answer, with the number of its question. `None` until more events have arrived.
    fn next_answer(&mut self) -> Option<(u64, Self::Answer)>;
}

/// A machine that the application hosts, see [`Context::host`]. A clone is the same one. It ends with the last clone.
#[derive(Debug)]
pub struct Host<S: Service>(Rc<Port<Core<S>>>);

impl<S: Service> Clone for Host<S> {
    fn clone(&self) -> Host<S> {
        Host(self.0.clone())
    }
}

impl<S: Service> Host<S> {
    pub(crate) fn new(context: &Context, service: S) -> Host<S> {
        let core = Core {
            service,
            started: false,
            closed: false,
            questions: VecDeque::new(),
            asked: SortedMap::new(),
            tickets: 0,
        };
        let host = Host(Rc::new(context.open(core, ClientKind::Connection)));
        host.0.call(|_| {});
        host
    }

    /// Asks the machine, and waits for its answer.
    pub async fn ask(&self, question: S::Question) -> S::Answer {
        let (answer, answered) = reply();
        self.0.call(|core| core.questions.push_back((question, answer)));
        answered.await
    }
}

/// The world of a hosted machine: its own connections and timers.
#[expect(missing_debug_implementations, reason = "it borrows the world for one event")]
pub struct Fabric<'a>(&'a mut dyn Effects<Message, Obs>);

impl Effects<Message, Obs> for Fabric<'_> {
    fn send(&mut self, conn: ConnId, msg: Message) {
        self.0.send(conn, msg);
    }

    fn close(&mut self, conn: ConnId) {
        self.0.close(conn);
    }

    fn connect(&mut self, peer: NodeId, lane: Lane) {
        self.0.connect(peer, lane);
    }

    fn set_timer(&mut self, id: TimerId, min: Span, max: Span) {
        self.0.set_timer(id, min, max);
    }

    fn cancel_timer(&mut self, id: TimerId) {
        self.0.cancel_timer(id);
    }

    fn observe(&mut self, observation: Obs) {
        self.0.observe(observation);
    }

    fn choose(&mut self, n: u32) -> u32 {
        self.0.choose(n)
    }

    fn rare(&mut self, site: u8) -> bool {
        self.0.rare(site)
    }

    fn halt(&mut self, reason: &'static str) {
        self.0.halt(reason);
    }
}

#[derive(Debug)]
pub(crate) struct Core<S: Service> {
    service: S,
    started: bool,
    closed: bool,
    /// The questions that the service has not got yet.
    questions: VecDeque<(S::Question, Answer<S::Answer>)>,
    asked: SortedMap<u64, Answer<S::Answer>>,
    tickets: u64,
}

/// A service of any type.
pub(crate) trait Hosted: Debug {
    fn take(&mut self, now: Time, event: Event<Message, ()>, fx: &mut Fabric<'_>);
    fn go_on(&mut self, now: Time, fx: &mut Fabric<'_>);
    fn end(&mut self);
    fn has_ended(&self) -> bool;
}

impl<S: Service> Hosted for Core<S> {
    fn take(&mut self, now: Time, event: Event<Message, ()>, fx: &mut Fabric<'_>) {
        let event = match event {
            // The application has no inputs, and its syncs are those of its own files.
            Event::Input(()) | Event::Synced { .. } => return,
            Event::Start => Event::Start,
            Event::Timer(id) => Event::Timer(id),
            Event::Up { conn, peer, inbound } => Event::Up { conn, peer, inbound },
            Event::Refused { peer, lane } => Event::Refused { peer, lane },
            Event::Down { conn, peer } => Event::Down { conn, peer },
            Event::Msg { conn, peer, msg } => Event::Msg { conn, peer, msg },
        };
        self.service.handle(now, event, fx);
        self.settle();
    }

    fn go_on(&mut self, now: Time, fx: &mut Fabric<'_>) {
        if !std::mem::replace(&mut self.started, true) {
            self.service.handle(now, Event::Start, fx);
        }
        if let Some((question, answer)) = self.questions.pop_front() {
            self.tickets += 1;
            self.asked.insert(self.tickets, answer);
            self.service.handle(now, Event::Input((self.tickets, question)), fx);
        }
        self.settle();
    }

    fn end(&mut self) {
        self.closed = true;
    }

    fn has_ended(&self) -> bool {
        self.closed
    }
}

impl<S: Service> Core<S> {
    fn settle(&mut self) {
        while let Some((ticket, given)) = self.service.next_answer() {
            if let Some(answer) = self.asked.remove(&ticket) {
                answer.give(given);
            }
        }
    }
}

impl<S: Service> crate::clients::Core for Core<S> {
    fn client(core: Rc<RefCell<Core<S>>>) -> Client {
        Client::Service(core)
    }

    fn handle<F: Fx>(&mut self, event: Event<Message, ()>, io: &mut ClientIo<'_, F>) {
        self.take(io.now, event, &mut Fabric(io.fx));
    }

    fn work<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        self.go_on(io.now, &mut Fabric(io.fx));
    }

    fn close<F: Fx>(&mut self, _: &mut ClientIo<'_, F>) {
        self.end();
    }

    fn is_closed(&self) -> bool {
        self.closed
    }
}

/// The calls of [`crate::clients::Core`], for services whose type is not known.
impl dyn Hosted {
    pub(crate) fn handle<F: Fx>(&mut self, event: Event<Message, ()>, io: &mut ClientIo<'_, F>) {
        self.take(io.now, event, &mut Fabric(io.fx));
    }

    pub(crate) fn work<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        self.go_on(io.now, &mut Fabric(io.fx));
    }

    pub(crate) fn close<F: Fx>(&mut self, _: &mut ClientIo<'_, F>) {
        self.end();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.has_ended()
    }
}
