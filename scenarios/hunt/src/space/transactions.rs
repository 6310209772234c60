//! Transactions in drawn scenarios. They are drawn apart from the strategies, so that they do not change what a seed draws
//! otherwise.

use tribunal_common::CleanupPolicy;
use tribunal_contract::Span;
use tribunal_language::{
    ClientKind, Fault, Isolation, Pause, Rate, RecordKeys, Scenario, ScenarioFault, Target, Trigger, Workload,
};

use super::draws::Draws;

/// The percentage of scenarios with transactions.
const SHARE: u64 = 30;
/// The percentage of those with a compacted topic, whose cleaner must keep the outcomes of transactions.
const SHARE_OF_COMPACTED: u64 = 70;
/// The percentage of those whose cleaner removes markers during the run.
const HASTY_CLEANER: u64 = 60;

/// The percentage of transactional producers that are paused for about their timeout.
const PAUSED: u64 = 25;
/// The percentage of scenarios with transactions whose cluster has `transaction.version` 0.
const OLD_PROTOCOL: u64 = 15;

/// The transactional id of drawn producers.
const ID: &str = "shop";

/// Lets the first producer of some scenarios send in transactions, and some of its consumers read committed records. Faults
/// of a broker may strike the coordinator instead.
pub(super) fn draw(seed: u64, scenario: &mut Scenario) {
    let chance = |what: &str| tribunal_sim::stable_hash(&(seed, what, "transactions")) % 100;
    let is_compacted = scenario.topics.iter().any(|topic| topic.cleanup != CleanupPolicy::Delete);
    let share = if is_compacted { SHARE_OF_COMPACTED } else { SHARE };
    // A marker that an unclean election takes back leaves its transaction open for ever.
    if chance("share") >= share || scenario.topics.iter().any(|topic| topic.unclean_election) {
        return;
    }
    let mut ids = Vec::new();
    for workload in &mut scenario.workloads {
        match workload {
            Workload::Producer(producer) if ids.is_empty() && producer.is_idempotent() => {
                producer.transactional_id = Some(ID.to_owned());
                producer.transaction_records = [1, 3, 10, 40][chance("records") as usize % 4];
                producer.abort_percent = [0, 20, 50][chance("aborts") as usize % 3];
                producer.transaction_timeout = Span::from_millis([600, 2_000, 5_000][chance("timeout") as usize % 3]);
                ids = producer.transactional_ids();
            }
            Workload::Consumer(consumer) if chance("isolation") < 70 => consumer.isolation = Isolation::ReadCommitted,
            _ => {}
        }
    }
    let Some(id) = ids.first() else { return };
    if is_compacted && chance("cleaner") < HASTY_CLEANER {
        hasten_cleaner(scenario);
    }
    scenario.cluster.offsets_partitions = 1 + chance("partitions") as u32 % 3;
    for (n, fault) in scenario.faults.iter_mut().enumerate() {
        let ScenarioFault::Once(fault) = fault else { continue };
        for target in fault.action.targets_mut() {
            if matches!(target, Target::Leader(_)) && chance(&format!("target {n}")) < 50 {
                *target = Target::Coordinator(id.clone());
            }
        }
    }
}

/// Lets the cleaner of the first topic meet many markers twice, which it takes to remove one, while most records stay. Drawn one by
/// one, these settings rarely come together.
fn hasten_cleaner(scenario: &mut Scenario) {
    scenario.cluster.cleaner_backoff = Span::from_millis(100);
    let topic = &mut scenario.topics[0];
    (topic.segment_bytes, topic.min_dirty_percent, topic.delete_retention_ms) = (Some(2_048), Some(1), Some(200));
    if let Some(Workload::Producer(producer)) = scenario.workloads.first_mut()
        && producer.transactional_id.is_some()
    {
        producer.rate = Some(Rate { count: 30, per: Span::from_secs(1) });
        (producer.record_keys, producer.transaction_records) = (RecordKeys::Distinct(1_000), 3);
    }
}

/// Completes a scenario whose workloads are all drawn: its protocol, and faults of its transactions. No cycle is
/// forbidden: the prober is a second writer, and Kafka does not isolate writers from each other.
pub(super) fn complete(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "protocol of transactions");
    let (mut clients, mut has_transactions) = (0, false);
    for workload in &scenario.workloads {
        match workload {
            Workload::Producer(producer) => {
                has_transactions |= producer.transactional_id.is_some();
                if producer.transactional_id.is_some() && draws.percent(PAUSED) {
                    let broker = Target::Client(ClientKind::Producer, clients);
                    let lasts = Span::from_millis(producer.transaction_timeout.as_millis() * (8 + draws.below(5)) / 10);
                    let trigger = Trigger::At(Span::from_millis(800 + draws.below(1_000)));
                    let untimed = Fault::new(Pause { broker }).lasting(lasts);
                    scenario.faults.push(ScenarioFault::Once(Fault { trigger, ..untimed }));
                }
                clients += producer.clients;
            }
            Workload::Group(group) => has_transactions |= group.to.is_some(),
            Workload::Consumer(_) | Workload::Registry(_) => {}
        }
    }
    if has_transactions {
        super::commit_steps::add(seed, scenario);
    }
    if has_transactions && draws.percent(OLD_PROTOCOL) {
        scenario.cluster.transaction_version = 0;
    }
}
