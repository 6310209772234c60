//! Producers with an outbox in the space. Like groups, they are drawn apart from the strategies, by the seed's hash.

use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_language::{
    Condition, Crash, Cut, Fault, FullDisk, Outbox, Partition, Partitioner, Pause, Power, Producer, Rate, RecordKeys,
    Retries, Scenario, ScenarioFault, SizeRange, StallDisk, Store, Target, Topic, Trigger, Workload,
};

use super::draws::Draws;

/// The percentage of scenarios with an outbox.
const OUTBOXES: u64 = 8;

/// The name of the application.
const NAME: &str = "bank";
/// Its topic.
const TOPIC: &str = "invoices";
/// The largest request of its producers, in bytes. Some values are larger, and can never be delivered.
const LARGEST: u32 = 400;

/// Adds an application with an outbox, its topic, and faults of both, if the seed draws some.
pub(super) fn add(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "outbox");
    if !draws.percent(OUTBOXES) {
        return;
    }
    let Topic { replication, min_insync, .. } = scenario.topics[0];
    scenario.topics.push(Topic { name: TOPIC.to_owned(), partitions: 2, replication, min_insync, ..Topic::default() });
    let millis = Span::from_millis;
    let outbox = Outbox {
        name: NAME.to_owned(),
        store: draws.pick(&[Store::All, Store::All, Store::Failed]),
        pollers: draws.pick(&[1, 2]),
        poll_every: millis(draws.pick(&[20, 200])),
        batch: draws.pick(&[10, 100]),
        lease: None,
        retries: Retries {
            count: draws.pick(&[0, 2, 5]),
            backoff: millis(20),
            multiplier: 2,
            backoff_max: millis(200),
        },
        stop_key: draws.percent(50),
    };
    scenario.workloads.push(Workload::Producer(Producer {
        topic: TOPIC.to_owned(),
        rate: Some(Rate { count: 25, per: Span::from_secs(1) }),
        record_keys: RecordKeys::Distinct(draws.pick(&[4, 20])),
        partitioner: Partitioner::Key,
        value_size: SizeRange { min: 20, max: draws.pick(&[20, LARGEST - 50]) },
        max_request_size: u64::from(LARGEST),
        request_timeout: millis(1_000),
        delivery_timeout: millis(draws.pick(&[1_200, 3_000])),
        idempotent: Some(true),
        outbox: Some(outbox),
        ..Producer::default()
    }));
    let last = scenario.duration.as_millis().saturating_sub(600).max(1_000);
    for _ in 0..1 + draws.below(4) {
        let at = millis(800 + draws.below(last - 800 + 1));
        scenario.faults.push(ScenarioFault::Once(fault(at, draws)));
    }
    super::make_right(scenario);
}

fn fault(at: Span, draws: &mut Draws) -> Fault {
    let (broker, lasts) = (Target::App(NAME.to_owned()), Span::from_millis(draws.pick(&[50, 700, 2_500])));
    let (mut trigger, mut after) = (Trigger::At(at), Span::ZERO);
    let untimed = match draws.below(9) {
        0..=3 => {
            if draws.percent(70) {
                // The application writes to its database just then.
                let (event, count) = (ObsKind::MessageAccepted, 1 + draws.below(60) as u32);
                trigger = Trigger::When(Condition::Observed { event, of: None, count });
                after = Span::from_micros(draws.below(50_000));
            }
            let (power, mid_step) = (draws.pick(&[Power::Kept, Power::Lost]), draws.percent(50));
            Fault::new(Crash { broker, power, mid_step, ..Crash::default() }).lasting(lasts)
        }
        4 => Fault::new(Pause { broker }).lasting(lasts),
        5 => Fault::new(Cut { isolate: Some(broker), ..Cut::default() }).lasting(lasts),
        6 => Fault::new(FullDisk { broker, free: draws.pick(&[0, 10_000]) }).lasting(lasts),
        7 => Fault::new(StallDisk { broker, writes: None }).lasting(lasts),
        _ => {
            let broker = Target::Leader(Partition { topic: TOPIC.to_owned(), index: 0 });
            Fault::new(Crash { broker, ..Crash::default() }).lasting(lasts)
        }
    };
    Fault { trigger, after, ..untimed }
}

/// Gives outboxes the time that they need in this cluster, which a variation may have replaced.
pub(super) fn allow_time(scenario: &mut Scenario) {
    if scenario.workloads.iter().any(|workload| workload.outbox().is_some()) {
        // Up to 300 messages may be left. For each, a few transactions of the database and a round trip may be due.
        let step = scenario.cluster.sync_latency.max.times(10) + scenario.cluster.latency.max.times(2);
        let within = &mut scenario.expect.eventually.group_within;
        *within = (super::expect::GROUP_WITHIN + step.times(300)).max(*within);
    }
}
