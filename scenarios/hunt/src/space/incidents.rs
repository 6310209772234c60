//! The API fuzzer, settings by Kafka's names, failing requests and crashing producers in drawn scenarios.

use tribunal_common::FlushPolicy;
use tribunal_contract::Span;
use tribunal_language::settings::Settings;
use tribunal_language::{ClientKind, Crash, Fault, Scenario, ScenarioFault, Target, Trigger, Workload};

use super::draws::Draws;
use super::requests;

/// The percentages of scenarios with each.
const FUZZED: u64 = 25;
const FAILING_REQUESTS: u64 = 20;
const FLUSH_INTERVALS: u64 = 15;
const CRASHING_PRODUCER: u64 = 8;

pub(super) type Choices = &'static [(&'static str, &'static [&'static str])];

const OF_BROKERS: Choices = &[
    ("controller.quorum.retry.backoff.ms", &["5", "100"]),
    ("log.cleaner.dedupe.buffer.size", &["2048", "65536"]),
    ("log.flush.start.offset.checkpoint.interval.ms", &["300", "5000"]),
    ("log.index.interval.bytes", &["0", "256", "65536"]),
    ("log.segment.delete.delay.ms", &["1", "500"]),
    ("offset.metadata.max.bytes", &["1024", "8192"]),
    ("offsets.commit.timeout.ms", &["300", "1500"]),
    ("offsets.retention.check.interval.ms", &["200", "1000"]),
    ("producer.id.expiration.check.interval.ms", &["300", "2000"]),
    ("producer.id.expiration.ms", &["3600000"]),
    ("replica.fetch.backoff.ms", &["20", "300"]),
    ("replica.fetch.max.bytes", &["16384", "131072"]),
    ("replica.high.watermark.checkpoint.interval.ms", &["200", "20000"]),
    ("replica.socket.timeout.ms", &["1500", "4000"]),
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", &["200", "2000"]),
    ("transaction.max.timeout.ms", &["60000"]),
    ("transaction.state.log.num.partitions", &["1", "4"]),
    ("transaction.state.log.segment.bytes", &["2097152"]),
];

/// Limits that would stop a workload's groups or transactions, so that only the fuzzer meets them.
const OF_GROUPS: Choices = &[
    ("group.consumer.assignors", &["range", "range,uniform"]),
    ("group.consumer.max.size", &["2", "4"]),
    ("group.consumer.migration.policy", &["upgrade", "downgrade", "disabled"]),
    ("group.max.session.timeout.ms", &["700"]),
    ("group.max.size", &["2", "4"]),
    ("group.min.session.timeout.ms", &["700"]),
];

const OF_INTERNAL_TOPICS: Choices = &[
    ("offsets.topic.replication.factor", &["2", "3"]),
    ("transaction.state.log.min.isr", &["1", "2"]),
    ("transaction.state.log.replication.factor", &["2", "3"]),
];
const OF_CLIENTS: Choices = &[
    ("reconnect.backoff.max.ms", &["100", "500"]),
    ("reconnect.backoff.ms", &["10", "100"]),
    ("retry.backoff.max.ms", &["300"]),
];
const OF_PRODUCERS: Choices = &[("buffer.memory", &["65536"]), ("max.block.ms", &["200", "2000"])];
const OF_READERS: Choices = &[("fetch.max.bytes", &["8192", "65536"]), ("retry.backoff.ms", &["20", "200"])];
const OF_MEMBERS: Choices = &[("fetch.min.bytes", &["500"]), ("max.partition.fetch.bytes", &["8192", "65536"])];
const OF_PIPELINES: Choices =
    &[("batch.size", &["1024"]), ("delivery.timeout.ms", &["10000"]), ("linger.ms", &["0", "20"])];

pub(super) fn draw(settings: &mut Settings, choices: Choices, draws: &mut Draws) {
    for (name, values) in choices {
        if draws.percent(20) {
            settings.set(name, draws.pick(values));
        }
    }
}

fn add_flush_intervals(scenario: &mut Scenario, draws: &mut Draws) {
    let Scenario { cluster, topics, .. } = scenario;
    if cluster.flush == FlushPolicy::EveryWrite || !draws.percent(FLUSH_INTERVALS) {
        return;
    }
    cluster.settings.set("log.flush.interval.messages", draws.pick(&[2, 5, 1_000]));
    cluster.settings.set("log.flush.scheduler.interval.ms", draws.pick(&[200, 1_000, 60_000]));
    for topic in topics.iter_mut().filter(|topic| topic.flush != Some(FlushPolicy::EveryWrite)) {
        topic.flush = Some(FlushPolicy::OperatingSystem);
        topic.settings.set("flush.messages", draws.pick(&[2, 7, 50]));
        topic.settings.set("flush.ms", draws.pick(&[0, 500, 3_000]));
    }
}

/// Without `is_fuzzed`, the seed decides whether the scenario has fuzz clients.
pub(super) fn add(seed: u64, is_fuzzed: Option<bool>, scenario: &mut Scenario) {
    let (draws, mut settings) = (&mut Draws::new(seed, "incidents"), Settings::default());
    let (has_group, has_transactions) = requests::coordinated(scenario);
    draw(&mut settings, OF_BROKERS, draws);
    let is_fuzzed = is_fuzzed.unwrap_or(draws.percent(FUZZED));
    if is_fuzzed {
        scenario.cluster.fuzz_clients = Some(draws.pick(&[3, 4, 6, 8, 8]));
        scenario.cluster.cleaner_backoff = scenario.cluster.cleaner_backoff.min(Span::from_millis(300));
        if !has_group {
            draw(&mut settings, OF_GROUPS, draws);
            (scenario.cluster.offsets_retention, scenario.cluster.rebalance_delay) =
                (Span::from_millis(draws.pick(&[400, 1_500, 600_000])), Span::from_millis(draws.pick(&[0, 100])));
            scenario.cluster.offsets_segment_bytes = draws.pick(&[8_192, 1 << 20]);
        }
        if !has_transactions {
            scenario.cluster.transaction_version = draws.pick(&[2, 2, 2, 0]);
            settings.set("transactional.id.expiration.ms", draws.pick(&[200, 1_000, 600_000]));
            settings.set("transaction.remove.expired.transaction.cleanup.interval.ms", 200);
        }
    }
    let more = &mut Draws::new(seed, "replication of internal topics");
    if scenario.cluster.first_brokers() >= 3 {
        draw(&mut settings, OF_INTERNAL_TOPICS, more);
    }
    // Without verification a late write opens a transaction that nobody ends (KIP-890).
    scenario.cluster.verify_transactions =
        has_transactions && scenario.cluster.transaction_version == 0 || is_fuzzed || more.percent(85);
    scenario.cluster.settings = settings;
    add_flush_intervals(scenario, &mut Draws::new(seed, "flush intervals"));
    for workload in &mut scenario.workloads {
        let (settings, own): (_, &[_]) = match workload {
            Workload::Producer(producer) if producer.outbox.is_none() => (&mut producer.settings, &[OF_PRODUCERS]),
            Workload::Consumer(consumer) => (&mut consumer.settings, &[OF_READERS]),
            Workload::Group(group) if group.to.is_some() => {
                (&mut group.settings, &[OF_READERS, OF_MEMBERS, OF_PRODUCERS, OF_PIPELINES])
            }
            Workload::Group(group) => (&mut group.settings, &[OF_READERS, OF_MEMBERS]),
            _ => continue,
        };
        [OF_CLIENTS].iter().chain(own).for_each(|choices| draw(settings, choices, draws));
        // With a batch for each record, the syncs for a full poll could outlast max.poll.interval.ms every time.
        if let Workload::Group(group) = workload
            && group.settings.0.contains_key("batch.size")
        {
            group.max_poll_records = group.max_poll_records.min(5);
        }
    }
    let mut actions = Vec::new();
    if draws.percent(FAILING_REQUESTS) {
        actions.extend((0..=draws.below(4)).map(|_| requests::of_clients(scenario, draws)));
    }
    if draws.percent(CRASHING_PRODUCER)
        && scenario.workloads.iter().any(|one| matches!(one, Workload::Producer(producer) if producer.outbox.is_none()))
    {
        actions.push(
            Fault::new(Crash { broker: Target::Client(ClientKind::Producer, 0), ..Crash::default() })
                .lasting(Span::from_millis(draws.pick(&[10, 700]))),
        );
    }
    for untimed in actions {
        scenario.faults.push(ScenarioFault::Once(Fault {
            trigger: Trigger::At(Span::from_millis(draws.pick(&[0, 500, 1_200, 2_400]))),
            ..untimed
        }));
    }
}
