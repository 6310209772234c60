//! The producers and consumers of a topic.

use proptest::prelude::*;
use tribunal_contract::Span;
use tribunal_language::{Acks, Consumer, From, Partitioner, Producer, Rate, RecordKeys, Scenario, SizeRange, Workload};

use super::draws::Draws;
use super::millis;

/// The percentage of producers that choose partitions by the hash of a key. Only their order is judged for each key.
const KEYED: u64 = 25;

/// Lets some producers choose partitions by key. It is drawn apart from the strategies, as groups are.
pub(super) fn partition_by_key(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "keys");
    for workload in &mut scenario.workloads {
        let Workload::Producer(producer) = workload else { continue };
        if draws.percent(KEYED) {
            producer.partitioner = Partitioner::Key;
            if producer.record_keys == RecordKeys::None {
                producer.record_keys = RecordKeys::Distinct(draws.pick(&[3, 40]));
            }
        }
    }
}

/// The clients of a topic.
pub(super) fn workloads(topic: &str) -> impl Strategy<Value = Vec<Workload>> + use<> {
    // Listeners differ in where they begin and in how they read.
    let listeners = prop_oneof![5 => 0..=1usize, 1 => 2..=3usize];
    let listeners = listeners.prop_flat_map({
        let topic = topic.to_owned();
        move |count| prop::collection::vec(consumer(&topic), count)
    });
    (producer(topic), listeners).prop_map(|(producer, listeners)| {
        std::iter::once(Workload::Producer(producer)).chain(listeners.into_iter().map(Workload::Consumer)).collect()
    })
}

fn producer(topic: &str) -> impl Strategy<Value = Producer> + use<> {
    let topic = topic.to_owned();
    let acks = prop_oneof![7 => Just(Acks::All), 3 => Just(Acks::Leader)];
    let rate = prop::sample::select(vec![20u32, 50, 100, 200]);
    let linger = prop::sample::select(vec![0u64, 5, 20]);
    let partitioner = prop::sample::select(vec![Partitioner::RoundRobin, Partitioner::RoundRobin, Partitioner::Sticky]);
    let batch = prop::sample::select(vec![16_384u64, 16_384, 1_024]);
    let sizes = prop::sample::select(vec![(100u32, 100u32), (100, 100), (10, 2_000)]);
    let plain = prop::bool::weighted(0.25);
    let in_flight = prop_oneof![2 => Just(1u32), 4 => 2..=5u32, 1 => Just(20)];
    let parts = (acks, rate, linger, timeout(), 1..=2u32, partitioner, batch, sizes, in_flight, plain);
    parts.prop_map(
        move |(
            acks,
            rate,
            linger,
            request_timeout,
            clients,
            partitioner,
            batch_size,
            (min, max),
            max_in_flight,
            plain,
        )| {
            Producer {
                topic: topic.clone(),
                clients,
                rate: Some(Rate { count: rate, per: Span::from_secs(1) }),
                acks,
                linger: Span::from_millis(linger),
                partitioner,
                batch_size,
                value_size: SizeRange { min, max },
                max_in_flight,
                request_timeout,
                idempotent: Some(!plain && acks == Acks::All && max_in_flight <= 5),
                ..Producer::default()
            }
        },
    )
}

fn consumer(topic: &str) -> impl Strategy<Value = Consumer> + use<> {
    let topic = topic.to_owned();
    let poll = prop::sample::select(vec![500u32, 500, 7]);
    let wait = prop::sample::select(vec![500u64, 50]);
    let ages = millis(50..5_000).prop_map(From::ByDuration);
    let from = prop_oneof![4 => Just(From::Earliest), 1 => Just(From::Latest), 1 => ages];
    (poll, wait, timeout(), from).prop_map(move |(max_poll_records, wait, request_timeout, from)| Consumer {
        topic: topic.clone(),
        from,
        max_poll_records,
        fetch_max_wait: Span::from_millis(wait),
        request_timeout,
        ..Consumer::default()
    })
}

/// `request.timeout.ms` of clients.
fn timeout() -> impl Strategy<Value = Span> {
    prop::sample::select(vec![600u64, 1_000, 2_000]).prop_map(Span::from_millis)
}
