//! A user's tests, written for release 148cc45. Do not adapt them to a changed API.

use tribunal::testing::{Trials, broker_nodes};
use tribunal::world::Watch;
use tribunal_client::{ClientIo, Producer, ProducerConfig, ProducerRecord};
use tribunal_common::{Bug, ClientObs, Obs, timers};
use tribunal_contract::{Disk, Effects, Event, Machine, NodeId, Span, Time, TimerId};
use tribunal_protocol::{Message, Str};

const SCENARIO: &str = r#"
name = "payments-in-order"
seeds = "0..1"
duration = "6s"

[[topic]]
name = "payments"
replication = 3
min_insync = 2

[[workload]]
kind = "consumer"
topic = "payments"

[[fault]]
at = "2s"
crash = { broker = "leader:payments/0", power = "kept" }
restart_after = "1s"
"#;

/// Sends a payment every 50 ms, each when the one before is acknowledged: so they stand in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Payments {
    producer: Producer,
    incarnation: u32,
    sent: u64,
    waits: bool,
}

const NEXT: TimerId = TimerId { class: timers::WORKLOAD, index: 0 };

impl Payments {
    fn new(incarnation: u32) -> Payments {
        let producer = Producer::new(ProducerConfig::new(broker_nodes(3)));
        Payments { producer, incarnation, sent: 0, waits: false }
    }
}

impl Machine for Payments {
    type Msg = Message;
    type Input = ();
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(&mut self, now: Time, event: Event<Message, ()>, _: &mut D, fx: &mut F) {
        let io = &mut ClientIo { now, fx };
        if let Some(Event::Start | Event::Timer(NEXT)) = self.producer.handle(event, io) {
            if !self.waits {
                let value = format!("payment {}.{}", self.incarnation, self.sent);
                let record = ProducerRecord {
                    topic: Str::from_static("payments"),
                    partition: Some(0),
                    timestamp: None,
                    key: None,
                    value: Some(value.into()),
                    headers: Vec::new(),
                };
                self.waits = self.producer.send(record, io).is_ok();
                self.sent += u64::from(self.waits);
            }
            let pause = Span::from_millis(50);
            io.fx.set_timer(NEXT, pause, pause);
        }
        while self.producer.next_delivery().is_some() {
            self.waits = false;
        }
    }
}

/// Each payment stands behind the one before.
#[derive(Debug, Default)]
struct InOrder {
    last: Option<i64>,
    acknowledged: u64,
}

impl Watch for InOrder {
    fn observe(&mut self, _: Time, _: NodeId, obs: &Obs) -> Result<(), String> {
        let Obs::Client(ClientObs::Acknowledged { offset, .. }) = obs else { return Ok(()) };
        self.acknowledged += 1;
        let last = self.last.replace(*offset);
        match last.filter(|last| last >= offset) {
            Some(last) => Err(format!("offset {offset} is acknowledged after offset {last}")),
            None => Ok(()),
        }
    }

    fn finish(&mut self) -> Result<(), String> {
        // A property that has seen nothing has not held: nothing was asked of it.
        if self.acknowledged < 20 { Err(format!("only {} payments", self.acknowledged)) } else { Ok(()) }
    }
}

#[test]
fn a_state_machine_runs_with_its_own_property() {
    Trials::of_text(SCENARIO)
        .app("payments", Payments::new)
        .crash_app(Span::from_secs(3), Span::from_millis(500))
        .property("in-order", InOrder::default)
        .run();
}

#[test]
fn a_closure_makes_the_state_machine() {
    Trials::of_text(SCENARIO)
        .app("payments", |starts: u32| Payments::new(starts))
        .property("in-order", InOrder::default)
        .run();
}

#[test]
fn a_planted_bug_fails_a_built_in_scenario() {
    let trials = Trials::of_file("scenarios/catalog/min-insync-replicas-refuse-what-they-cannot-keep.toml");
    assert!(trials.bug(Bug::Kafka15583).outcome().unwrap_err().message.contains("replay: "));
}

#[test]
fn observations_and_properties_have_their_names() {
    use tribunal::language::{OBSERVATIONS, ObservationName, PropertyName};

    assert!(OBSERVATIONS.iter().all(|row| ObservationName::new(row.name).unwrap().as_str() == row.name));
    assert!(PropertyName::new("log-matching").unwrap().property().sentence().contains("replicas"));
}

#[allow(unused_imports, reason = "the paths must resolve")]
mod paths {
    use tribunal::apps::{AdminApp, ConsumerApp, ProducerApp};
    use tribunal::bench::{Bench, Figure, measure, zoo};
    use tribunal::cli::{EXIT_CODES, Exit, JsonReporter, TerminalReporter, main};
    use tribunal::files::{catalog, load};
    use tribunal::hunt::{Failure, HuntOptions, HuntReporter, Hunted, hunt, space};
    use tribunal::language::{ObservationName, PropertyName, Scenario};
    use tribunal::plan::{Plan, Script};
    use tribunal::run::{RunOptions, RunRequest, execute};
    use tribunal::shrink::{Shrunk, shrink};
    use tribunal::sweep::{SweepOutcome, SweepRequest};
    use tribunal::world::{App, Extras, KernelWorld};
}

#[test]
fn observations_are_listed_by_name() {
    assert!(Obs::NAMES.contains(&"appended") && Obs::NAMES.contains(&"leader-elected"));
}
