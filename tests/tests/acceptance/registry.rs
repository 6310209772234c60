//! Two schema registries on one cluster, in the simulator: what one of them has answered stays true, although both write,
//! one is killed, and the leader of their topic crashes.

mod bad_input;
mod leader;
mod real;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tribunal::testing::{Trials, broker_nodes};
use tribunal::world::Watch;
use tribunal_common::{Bugs, ClientObs, Obs, timers};
use tribunal_contract::{Disk, Effects, Event, Machine, NodeId, Span, Time, TimerId};
use tribunal_protocol::Message;
use tribunal_registry::Request;
use tribunal_registry_node::{Input, Registry};

/// Two writers may write one schema twice, so the history's checks of unique values do not apply.
const SCENARIO: &str = r#"
name = "two-registries"
about = "two registries write at the same time while brokers crash"
seeds = "0..4"
duration = "10s"

[cluster]
defaults = "short"
fault_atlas = true
cleaner_backoff = "500ms"

[[topic]]
name = "_schemas"
partitions = 1
replication = 3
min_insync = 2
cleanup = "compact"
segment_bytes = 4096
min_dirty_percent = 10

[[workload]]
kind = "consumer"
topic = "_schemas"

[[fault]]
at = "3s"
crash = { broker = "leader:_schemas/0" }
restart_after = "1s"

[[fault]]
at = "6s"
crash = { broker = "leader:_schemas/0" }
restart_after = "1s"

[expect]
never = []
"#;

const NEXT: TimerId = TimerId { class: timers::WORKLOAD, index: 0 };

/// A registry with a client that registers one schema after the other, each in a subject of its own. Both registries do
/// so all the time, so they often want to give one id to two schemas.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Office {
    registry: Registry,
    /// The number of the next schema. One client has the even numbers, the other one the odd ones.
    next: u32,
    waits: bool,
    /// The id that was answered for each schema.
    given: BTreeMap<u32, i64>,
}

fn schema(number: u32) -> String {
    format!(r#"{{"type":"fixed","name":"F","size":{number}}}"#)
}

fn ask(method: &str, path: &str, body: &Value) -> Request {
    Request::new(method, path, "", body.to_string().as_bytes()).expect("a sound request")
}

impl Office {
    fn new(first: u32) -> Office {
        Office {
            registry: Registry::new(broker_nodes(3), Bugs::NONE),
            next: first,
            waits: false,
            given: BTreeMap::new(),
        }
    }

    fn register(&mut self) -> Input {
        self.waits = true;
        let path = format!("/subjects/s{}/versions", self.next);
        Input { ticket: u64::from(self.next), request: ask("POST", &path, &json!({ "schema": schema(self.next) })) }
    }

    /// Takes over answers. Requires that everything answered before still holds.
    fn check(&mut self) {
        let before = self.given.len();
        while let Some(served) = self.registry.next_served() {
            self.waits = false;
            let body: Value = serde_json::from_str(&served.answer.body).expect("an answer is JSON");
            // A write that the cluster did not confirm is tried again.
            if served.answer.status == 200 {
                self.given.insert(self.next, body["id"].as_i64().expect("a registration has an id"));
                self.next += 2;
            }
        }
        while self.registry.next_remark().is_some() {}
        if self.given.len() == before || !self.registry.is_ready() {
            return;
        }
        for (number, id) in &self.given {
            let question = ask("GET", &format!("/schemas/ids/{id}"), &Value::Null);
            let answer = self.registry.state().answer(&question).expect("a question is answered at once");
            let body: Value = serde_json::from_str(&answer.body).expect("an answer is JSON");
            assert_eq!(body["schema"], json!(schema(*number)), "id {id} was given to schema {number}");
        }
    }
}

impl Machine for Office {
    type Msg = Message;
    type Input = ();
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(&mut self, now: Time, event: Event<Message, ()>, _: &mut D, fx: &mut F) {
        let event = match event {
            Event::Start => {
                fx.set_timer(NEXT, Span::from_millis(1), Span::from_millis(50));
                Event::Start
            }
            Event::Timer(NEXT) => {
                fx.set_timer(NEXT, Span::from_millis(50), Span::from_millis(50));
                if self.waits {
                    return;
                }
                Event::Input(self.register())
            }
            Event::Timer(id) => Event::Timer(id),
            Event::Up { conn, peer, inbound } => Event::Up { conn, peer, inbound },
            Event::Refused { peer, lane } => Event::Refused { peer, lane },
            Event::Down { conn, peer } => Event::Down { conn, peer },
            Event::Msg { conn, peer, msg } => Event::Msg { conn, peer, msg },
            Event::Synced { .. } | Event::Input(()) => return,
        };
        self.registry.handle(now, event, fx);
        self.check();
    }
}

/// Requires that both registries got on: a promise about nothing would hold.
#[derive(Debug, Default)]
struct Busy(BTreeMap<NodeId, u32>);

impl Watch for Busy {
    fn observe(&mut self, _: Time, node: NodeId, obs: &Obs) -> Result<(), String> {
        if let Obs::Client(ClientObs::Acknowledged { .. }) = obs {
            *self.0.entry(node).or_default() += 1;
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), String> {
        match self.0.values().filter(|writes| **writes >= 30).count() {
            2.. => Ok(()),
            _ => Err(format!("the registries have written too little: {:?}", self.0)),
        }
    }
}

#[test]
fn an_id_keeps_its_schema_while_two_registries_write() {
    Trials::of_text(SCENARIO)
        .machine("first", |_| Office::new(0))
        .machine("second", |_| Office::new(1))
        .crash_app(Span::from_secs(4), Span::from_millis(300))
        .property("busy", Busy::default)
        .run();
}
