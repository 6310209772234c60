//! Listeners in the space: groups whose application fails at some records. Like groups, they are drawn apart from the
//! strategies, by the seed's hash.

use tribunal_contract::Span;
use tribunal_language::{
    Action, Assignor, ErrorHandler, Failures, Fault, Group, Listener, Protocol, RecordKeys, Retries, RetryTopics,
    Scenario, ScenarioFault, SpanRange, Topic, Workload,
};

use super::draws::Draws;
use super::expect::GROUP_WITHIN;

/// The percentage of scenarios with a listener.
const LISTENERS: u64 = 10;

/// The name of its group.
const NAME: &str = "desk";

/// Adds a listener of one topic, the topics for its failed records, and faults of its members and of its coordinator, if
/// the seed draws some.
pub(super) fn add(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "listener");
    // After an unclean election, a dead letter may have no origin.
    if !draws.percent(LISTENERS) || scenario.topics[0].unclean_election {
        return;
    }
    let listener = listener(may_keep_order(scenario), draws);
    for workload in &mut scenario.workloads {
        if let Workload::Producer(producer) = workload {
            producer.headers = 1;
        }
    }
    let main = &scenario.topics[0];
    let mut topics = vec![main.name.clone()];
    let next = listener.recovery().next_topics(&main.name);
    topics.extend(next[..next.len() - 1].iter().cloned());
    let partitions = if listener.recovery().is_in_order() { main.partitions } else { 1 };
    let (replication, min_insync) = (main.replication, main.min_insync);
    // A failed record that does not fit is shortened.
    let limit =
        Draws::new(seed, "size of dead letters").percent(25).then_some(tribunal_language::HuntSpace::SMALL_BATCH_LIMIT);
    let max_message_bytes = limit.filter(|_| listener.retry_topics.is_none());
    let next = next.into_iter().map(|name| Topic {
        name,
        partitions,
        replication,
        min_insync,
        max_message_bytes,
        ..Topic::default()
    });
    scenario.topics.extend(next.collect::<Vec<_>>());
    let millis = Span::from_millis;
    scenario.workloads.push(Workload::Group(Group {
        group: NAME.to_owned(),
        topics,
        members: 1 + draws.below(3) as u32,
        protocol: draws.pick(&[Protocol::Classic, Protocol::Consumer]),
        assignor: Assignor::Range,
        processing: SpanRange { min: Span::ZERO, max: millis(draws.pick(&[0, 1, 5])) },
        max_poll_records: draws.pick(&[50, 5]),
        session_timeout: millis(draws.pick(&[1_000, 2_000])),
        heartbeat_interval: millis(300),
        max_poll_interval: millis(draws.pick(&[1_500, 4_000])),
        listener: Some(listener),
        ..Group::default()
    }));
    let last = scenario.duration.as_millis().saturating_sub(600).max(1_000);
    for _ in 0..draws.below(4) {
        let at = millis(800 + draws.below(last - 800 + 1));
        let fault = super::groups::fault(scenario, at, draws);
        scenario.faults.extend(fault.map(ScenarioFault::Once));
    }
    super::make_right(scenario);
}

/// Gives listeners the time that they need in this cluster, which a variation may have replaced.
pub(super) fn allow_time(scenario: &mut Scenario) {
    let has_keys = |workload: &Workload| matches!(workload, Workload::Producer(producer) if producer.record_keys != RecordKeys::None);
    let has_keys = scenario.workloads.iter().any(has_keys);
    for workload in &scenario.workloads {
        let Workload::Group(Group { listener: Some(listener), .. }) = workload else { continue };
        // Failed records are written one after the other, and each waits for up to four syncs and eight messages. A run has
        // some 2,500 records.
        let step = scenario.cluster.sync_latency.max + scenario.cluster.latency.max.times(2);
        let every = listener.fail_every.map_or(0, |every| 100 / every);
        // In order, every record follows a dead letter with its key.
        let percent = if has_keys && listener.recovery().is_in_order() { 100 } else { listener.fail_percent + every };
        let within = &mut scenario.expect.eventually.group_within;
        *within = (GROUP_WITHIN + step.times(100 * u64::from(percent))).max(*within);
    }
}

fn listener(may_keep_order: bool, draws: &mut Draws) -> Listener {
    let (in_order, in_topics) = match draws.below(3) {
        0 => (false, false),
        1 if may_keep_order => (true, false),
        _ => (false, true),
    };
    // Each failure stops its partition, unless there are retry topics. The group must get to the end within a minute.
    let retries = Retries {
        count: draws.below(if in_topics { 4 } else { 3 }) as u32,
        backoff: Span::from_millis(if in_topics { draws.pick(&[20, 100, 500]) } else { 20 }),
        multiplier: draws.pick(&[2, 1]),
        backoff_max: Span::from_millis(if in_topics { draws.pick(&[500, 1_000]) } else { 40 }),
    };
    let handler = ErrorHandler { retries, in_order, replay: in_order && draws.percent(50), ..ErrorHandler::default() };
    let topics = RetryTopics { retries, reuse: draws.percent(70), ..RetryTopics::default() };
    Listener {
        fail_percent: if in_topics { draws.pick(&[2, 10, 30]) } else { draws.pick(&[2, 10]) },
        fail_every: draws.percent(20).then_some(50),
        fail_keys: Vec::new(),
        failures: draws.pick(&[Failures::Always, Failures::Always, Failures::Times(1), Failures::Times(2)]),
        fatal_percent: draws.pick(&[0, 20]),
        error_handler: (!in_topics).then_some(handler),
        retry_topics: in_topics.then_some(topics),
    }
}

/// Dead letters in order need as many partitions as their topic, which must not get more.
fn may_keep_order(scenario: &Scenario) -> bool {
    !scenario.faults.iter().any(|fault| {
        let ScenarioFault::Once(Fault { action: Action::AlterTopic(what), .. }) = fault else { return false };
        what.topic == scenario.topics[0].name && what.partitions.is_some()
    })
}
