//! A schema registry, and an application beside it that registers, reads and deletes schemas.
//!
//! The application asks its own registry only, so that no request is lost between the two. What it may expect of each
//! answer follows from the schemas alone, see [`Family`].

mod post;

use serde_json::{Value, json};
use tribunal_common::{Bugs, ClientObs, DynFx, Obs, SchemaObs, timers};
use tribunal_contract::{ConnId, Disk, Effects, Event, Machine, NodeId, SortedMap, SortedSet, Span, Time, TimerId};
use tribunal_protocol::{Message, Str};
use tribunal_registry::{Answer, Request};
use tribunal_registry_node::{Input, Peer, Registry, Relayed};

use self::post::{News, Post};
use super::schemas::{self, Family};

/// The settings of a registry and its application.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RegistryAppConfig {
    /// The brokers.
    pub brokers: Vec<NodeId>,
    /// The time from the process's start to the start of the registry.
    pub start_after: Span,
    /// The time from one request to the next.
    pub interval: Span,
    /// The number of subjects whose schemas evolve.
    pub subjects: u32,
    /// The bugs that are planted in the registry.
    pub bugs: Bugs,
}

/// Commands of the runner.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RegistryInput {
    /// Ask for nothing more.
    Stop,
}

/// A request of the application.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Question {
    Delete { subject: Str, latest_only: bool },
    Latest { subject: Str },
    Read { id: i32 },
    Register { subject: Str, schema: Str },
    SetLevel,
}

/// A registry with its application.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RegistryApp {
    config: RegistryAppConfig,
    node: NodeId,
    peer: Peer,
    post: Post,
    /// The changes of other registries without an answer, by ticket.
    passed_on: SortedMap<u64, ConnId>,
    /// The requests without an answer, by ticket.
    asked: SortedMap<u64, Question>,
    tickets: u64,
    /// The subjects that have a schema, as far as this registry has answered.
    used: SortedSet<Str>,
    /// Whether the level of the strict subject is set.
    is_strict: bool,
    /// The largest id that the registry has answered.
    last_id: i32,
    stopped: bool,
}

const BEGIN: TimerId = TimerId { class: timers::WORKLOAD, index: 0 };
const DUE: TimerId = TimerId { class: timers::WORKLOAD, index: 1 };
/// The largest number of requests without an answer.
const MAX_ASKED: usize = 8;
/// A leader that is silent for so long is replaced.
const SESSION_TIMEOUT: Span = Span::from_secs(2);

impl RegistryApp {
    /// A registry on this node that has not started.
    pub fn new(node: NodeId, config: RegistryAppConfig) -> RegistryApp {
        RegistryApp {
            node,
            peer: Peer::new(config.brokers.clone(), node.0.to_string().into(), SESSION_TIMEOUT, config.bugs),
            post: Post::default(),
            passed_on: SortedMap::new(),
            config,
            asked: SortedMap::new(),
            tickets: 0,
            used: SortedSet::new(),
            is_strict: false,
            last_id: 0,
            stopped: false,
        }
    }

    /// The registry.
    pub fn registry(&self) -> &Registry {
        self.peer.registry()
    }

    /// Whether every request is answered, and nothing is left to repair.
    pub fn is_idle(&self) -> bool {
        self.registry().is_ready()
            && self.asked.is_empty()
            && self.passed_on.is_empty()
            && !self.registry().state().needs_repairs()
    }

    fn ask(&mut self, now: Time, fx: &mut DynFx<'_>) {
        fx.set_timer(DUE, self.config.interval, self.config.interval);
        if self.asked.len() >= MAX_ASKED {
            return;
        }
        let question = self.question(fx);
        let text = question.text();
        let request = request(&text);
        self.tickets += 1;
        self.asked.insert(self.tickets, question);
        match request.is_write() && self.peer.leader().is_some() {
            true => self.post.add(self.tickets, text),
            false => self.decide(now, self.tickets, request, fx),
        }
    }

    fn decide(&mut self, now: Time, ticket: u64, request: Request, fx: &mut DynFx<'_>) {
        self.peer.handle(now, Event::Input(Input { ticket, request }), fx);
    }

    fn take_news(&mut self, now: Time, news: News, fx: &mut DynFx<'_>) {
        match news {
            News::Arrived(conn, member, _) if member != *self.peer.member() => Post::reply(conn, None, fx),
            News::Arrived(conn, _, text) => {
                self.tickets += 1;
                self.passed_on.insert(self.tickets, conn);
                self.decide(now, self.tickets, request(&text), fx);
            }
            News::Answered(ticket, relayed) => {
                fx.observe(Obs::Client(ClientObs::Schema(SchemaObs::PassedOn)));
                self.peer.relay(ticket, relayed, fx);
            }
            News::Returned(ticket) => self.decide(now, ticket, request(&self.asked[&ticket].text()), fx),
            News::Lost(ticket) => drop(self.asked.remove(&ticket)),
        }
    }

    fn question(&self, fx: &mut DynFx<'_>) -> Question {
        if !self.is_strict {
            return if fx.choose(2) == 0 { Question::SetLevel } else { Question::Read { id: self.last_id.max(1) } };
        }
        match fx.choose(20) {
            0..9 => self.registration(fx),
            9..15 => Question::Read { id: 1 + fx.choose(self.last_id.max(1) as u32) as i32 },
            15..18 => Question::Latest { subject: schemas::evolving(fx.choose(self.config.subjects)) },
            n => Question::Delete { subject: schemas::DRAFTS.into(), latest_only: n == 18 },
        }
    }

    fn registration(&self, fx: &mut DynFx<'_>) -> Question {
        let (subject, family) = match fx.choose(8) {
            0 => (schemas::STRICT.into(), Family::Chain(fx.choose(3))),
            1 | 2 => (schemas::DRAFTS.into(), Family::Optional(fx.choose(8))),
            n => {
                let subject = schemas::evolving(fx.choose(self.config.subjects));
                // It is incompatible with every other schema of its subject, once there is one.
                let is_refused = n == 3 && self.used.contains(&subject);
                let family = if is_refused { Family::Required } else { Family::Optional(fx.choose(8)) };
                (subject, family)
            }
        };
        Question::Register { subject, schema: family.text() }
    }

    /// Passes changes on, and takes the answers of the registry.
    fn go_on(&mut self, now: Time, fx: &mut DynFx<'_>) {
        while let Some(news) = self.post.go_on(self.peer.leader(), self.node, fx) {
            self.take_news(now, news, fx);
        }
        while self.peer.next_remark().is_some() {}
        while let Some(served) = self.peer.next_served() {
            if let Some(conn) = self.passed_on.remove(&served.ticket) {
                Post::reply(conn, Some(Relayed { answer: served.answer, position: self.registry().position() }), fx);
                continue;
            }
            let Some(question) = self.asked.remove(&served.ticket) else { continue };
            if question == Question::SetLevel {
                self.is_strict |= served.answer.status == 200;
            }
            let Some(seen) = question.seen(&served.answer) else { continue };
            if let SchemaObs::Registered { subject, id, .. } | SchemaObs::Latest { subject, id, .. } = &seen {
                self.used.insert(subject.clone());
                self.last_id = self.last_id.max(*id);
            }
            fx.observe(Obs::Client(ClientObs::Schema(seen)));
        }
    }
}

/// Reads a [`Question::text`].
fn request(text: &str) -> Request {
    let mut parts = text.splitn(3, ' ');
    let [method, path, body] = [(); 3].map(|()| parts.next().unwrap_or_default());
    Request::new(method, path, "", body.as_bytes()).unwrap_or_else(|refusal| panic!("{path}: {}", refusal.message))
}

impl Question {
    /// The method, the path and the body, with spaces between them.
    fn text(&self) -> String {
        let (method, path, body) = match self {
            Question::Delete { subject, latest_only: true } => {
                ("DELETE", format!("/subjects/{subject}/versions/latest"), Value::Null)
            }
            Question::Delete { subject, latest_only: false } => ("DELETE", format!("/subjects/{subject}"), Value::Null),
            Question::Latest { subject } => ("GET", format!("/subjects/{subject}/versions/latest"), Value::Null),
            Question::Read { id } => ("GET", format!("/schemas/ids/{id}"), Value::Null),
            Question::Register { subject, schema } => {
                ("POST", format!("/subjects/{subject}/versions"), json!({ "schema": schema.as_ref() as &str }))
            }
            Question::SetLevel => {
                ("PUT", format!("/config/{}", schemas::STRICT), json!({ "compatibility": schemas::STRICT_LEVEL }))
            }
        };
        let body = if body.is_null() { String::new() } else { body.to_string() };
        format!("{method} {path} {body}")
    }

    /// What an answer says about the registry's state. `None` if it says nothing.
    fn seen(self, answer: &Answer) -> Option<SchemaObs> {
        let body: Value = serde_json::from_str(&answer.body).unwrap_or_default();
        let number = |key: &str| body[key].as_i64().map_or(-1, |number| number as i32);
        let text = || Str::from(body["schema"].as_str().unwrap_or_default());
        match (self, answer.status) {
            (Question::Register { subject, schema }, 200) => {
                Some(SchemaObs::Registered { subject, version: number("version"), id: number("id"), schema })
            }
            (Question::Latest { subject }, 200) => {
                Some(SchemaObs::Latest { subject, version: number("version"), id: number("id"), schema: text() })
            }
            (Question::Read { id }, 200) => Some(SchemaObs::Read { id, schema: Some(text()) }),
            (Question::Read { id }, 404) => Some(SchemaObs::Read { id, schema: None }),
            (Question::Delete { subject, .. }, 200) => Some(SchemaObs::Deleted { subject }),
            _ => None,
        }
    }
}

impl Machine for RegistryApp {
    type Msg = Message;
    type Input = RegistryInput;
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(
        &mut self,
        now: Time,
        event: Event<Message, RegistryInput>,
        _: &mut D,
        fx: &mut F,
    ) {
        let fx = &mut fx.erased();
        if Post::owns(&event) {
            if let Some(news) = self.post.handle(event, fx) {
                self.take_news(now, news, fx);
            }
            return self.go_on(now, fx);
        }
        let event = match event {
            Event::Input(RegistryInput::Stop) => {
                self.stopped = true;
                fx.cancel_timer(DUE);
                return;
            }
            Event::Start if self.config.start_after > Span::ZERO => {
                return fx.set_timer(BEGIN, self.config.start_after, self.config.start_after);
            }
            Event::Start | Event::Timer(BEGIN) => {
                if !self.stopped {
                    // The first requests often come before the registry has read its topic.
                    fx.set_timer(DUE, Span::ZERO, self.config.interval);
                }
                Event::Start
            }
            Event::Timer(DUE) => {
                self.ask(now, fx);
                return self.go_on(now, fx);
            }
            Event::Timer(id) => Event::Timer(id),
            Event::Up { conn, peer, inbound } => Event::Up { conn, peer, inbound },
            Event::Refused { peer, lane } => Event::Refused { peer, lane },
            Event::Down { conn, peer } => Event::Down { conn, peer },
            Event::Msg { conn, peer, msg } => Event::Msg { conn, peer, msg },
            Event::Synced { op, result } => Event::Synced { op, result },
        };
        self.peer.handle(now, event, fx);
        self.go_on(now, fx);
    }
}
