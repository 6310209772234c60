//! The settings that most scenarios leave at their defaults.

use tribunal_contract::Span;
use tribunal_language::{
    Acks, Cluster, Consumer, From, Group, Isolation, Producer, Scenario, Serializer, SpanRange, Workload,
};

use super::draws::Draws;

/// The percentage of scenarios in which each of them is drawn.
const TUNED: u64 = 10;

fn tune<T: Copy>(draws: &mut Draws, setting: &mut T, values: &[T]) {
    if draws.percent(TUNED) {
        *setting = draws.pick(values);
    }
}

pub(super) fn draw(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "tuning");
    tune(draws, &mut scenario.topics[0].log_append_time, &[true]);
    if scenario.cluster.flush == Cluster::default().flush {
        tune(draws, &mut scenario.topics[0].flush, &[Some(tribunal_common::FlushPolicy::EveryWrite)]);
    }
    for workload in &mut scenario.workloads {
        let span = match workload {
            Workload::Producer(one) => {
                producer(one, draws);
                &mut one.metadata_max_age
            }
            Workload::Consumer(one) => {
                consumer(one, draws);
                &mut one.metadata_max_age
            }
            Workload::Group(one) => {
                group(one, draws);
                if one.to.is_none() {
                    continue;
                }
                &mut one.transaction_timeout
            }
            Workload::Registry(_) => continue,
        };
        *span = draws.percent(TUNED).then(|| Span::from_secs(draws.pick(&[2, 6])));
    }
    scenario.cluster.machine_bandwidth = draws.percent(TUNED).then_some(100_000_000);
    let are_apart = !scenario.cluster.racks.is_empty() && draws.percent(TUNED);
    scenario.cluster.rack_latency =
        are_apart.then_some(SpanRange { min: Span::from_millis(1), max: Span::from_millis(3) });
}

fn producer(one: &mut Producer, draws: &mut Draws) {
    tune(draws, &mut one.headers, &[1, 3]);
    if one.outbox.is_some() {
        return;
    }
    tune(draws, &mut one.serializer, &[Serializer::Integer, Serializer::Json, Serializer::String]);
    if one.serializer == Serializer::Integer {
        one.value_size = Producer::default().value_size;
    }
    tune(draws, &mut one.retry_backoff, &[10, 250].map(Span::from_millis));
    tune(draws, &mut one.delivery_timeout, &[2_500, 6_000].map(Span::from_millis));
    tune(draws, &mut one.max_request_size, &[4_096, 65_536]);
    tune(draws, &mut one.retries, &[1, 5]);
    if one.acks == Acks::Leader {
        tune(draws, &mut one.acks, &[Acks::None]);
    }
}

fn consumer(one: &mut Consumer, draws: &mut Draws) {
    tune(draws, &mut one.fetch_min_bytes, &[500, 100_000]);
    tune(draws, &mut one.max_partition_fetch_bytes, &[8_192, 65_536]);
}

fn group(one: &mut Group, draws: &mut Draws) {
    tune(draws, &mut one.heartbeat_interval, &[100, 200].map(Span::from_millis));
    tune(draws, &mut one.fetch_max_wait, &[50, 200].map(Span::from_millis));
    tune(draws, &mut one.metadata_max_age, &[500, 2_000].map(Span::from_millis));
    tune(draws, &mut one.request_timeout, &[1_000, 4_000].map(Span::from_millis));
    if one.to.is_none() && one.listener.is_none() {
        tune(draws, &mut one.from, &[From::Latest]);
        tune(draws, &mut one.isolation, &[Some(Isolation::ReadCommitted)]);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tribunal_language::settings::Scope;

    #[test]
    fn hunts_draw_the_settings_that_a_scenario_accepts() {
        let files = Vec::from_iter((0..1_000).map(|seed| {
            let scenario = crate::space::draw(seed, "drawn");
            scenario.to_toml()
        }));
        let mut constant = Vec::new();
        for (scope, mark) in [
            (Scope::Broker, "[cluster]"),
            (Scope::Topic, "[[topic]]"),
            (Scope::Producer, "kind = \"producer"),
            (Scope::Consumer, "kind = \"consumer"),
            (Scope::Pipeline, "kind = \"group"),
        ] {
            let tables =
                Vec::from_iter(files.iter().flat_map(|file| file.split("\n\n")).filter(|table| table.contains(mark)));
            for (name, key) in scope.keys() {
                let start = key.map_or(format!("\"{name}\" = "), |key| format!("\n{key} = "));
                let values = tables.iter().map(|table| table.split_once(&start)?.1.split([',', '\n']).next());
                constant.extend((BTreeSet::from_iter(values).len() < 2).then_some(name));
            }
        }
        // Generated scenarios test our own broker, and these settings take effect only where a run predicts Kafka.
        let of_predictions = [
            "controlled.shutdown.enable",
            "fetch.max.bytes",
            "replica.fetch.min.bytes",
            "replica.fetch.response.max.bytes",
            "request.timeout.ms",
            "socket.connection.setup.timeout.max.ms",
            "socket.connection.setup.timeout.ms",
        ];
        assert_eq!(constant[..of_predictions.len()], of_predictions);
        let of_clients = &constant[of_predictions.len()..];
        assert!(of_clients.iter().all(|name| name.starts_with("socket.connection.setup.")), "{of_clients:?}");
    }
}
