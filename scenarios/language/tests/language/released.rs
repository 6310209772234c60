//! The released forms hold every key of their release, and refuse newer ones.

use tribunal_language::internal::{self, Released};
use tribunal_language::plan::Plan;
use tribunal_language::{Action, Scenario, Source, Workload, files};

/// Has every kind of key that the released forms have no field for.
const PACKED: &str = r#"
    name = "packed"
    about = "Every key."
    duration = "1h"

    [cluster]
    defaults = "short"
    settings = { "replica.fetch.backoff.ms" = 200, "ssl.key.password" = "secret" }
    racks = ["a", "b", "c"]
    rack_latency = "1ms..2ms"
    machine_bandwidth = 1000000
    internal_replication = 2
    calibration = { link = "1ms", service = "1ms", sync = "2ms" }
    fuzz_clients = 2

    [[topic]]
    name = "orders"
    replication = 3

    [[topic]]
    name = "bills"

    [[workload]]
    kind = "producer"
    topic = "orders"
    file = "scenarios/catalog/clickstream.csv"
    columns = { key = "key" }
    rate = "100/s"
    metadata_max_age = "7s"
    settings = { "max.block.ms" = 900 }

    [[workload]]
    kind = "consumer"
    topic = "orders"
    metadata_max_age = "8s"
    settings = { "reconnect.backoff.ms" = 20 }

    [[workload]]
    kind = "group"
    group = "billing"
    topics = ["orders"]
    commit = "transaction"
    to = "bills"
    transaction_timeout = "9s"
    settings = { "reconnect.backoff.ms" = 30 }

    [[fault]]
    at = "1s"
    request = { api = "Produce", client_id = "producer 0", late = "1s", percent = 50, from = "clients" }

    [[fault]]
    at = "2s"
    alter_topic = { topic = "orders", min_insync = 2, retention_ms = 9000 }

    [expect]
    excuse = ["unclean-election"]
    latency = { p99 = "1s" }
    delivery_latency = { max = "2s" }
    availability = "99.9%"
    longest_outage = "3s"
    consumer_lag = 10
    rebalance_time = "4s"
"#;

const SERVICE: &str = r#"
    name = "service"

    [[app]]
    name = "billing"
    command = ["python3", "worker.py"]

    [[delivery]]
    from = "orders"
    to = "bills"

    [[fault]]
    at = "1s"
    request = { api = "OffsetCommit", event = "kill" }
"#;

fn source(text: &str) -> Source {
    Source::new("test.toml", text)
}

fn packed() -> internal::Scenario {
    internal::Scenario::parse(source(PACKED)).unwrap_or_else(|wrong| panic!("{wrong}"))
}

#[test]
fn released_forms_keep_every_released_key() {
    let catalog = files::catalog().filter(|file| Scenario::parse(file.clone()).is_ok());
    for scenario in catalog.map(|file| internal::Scenario::parse(file).unwrap()).chain([packed()]) {
        let released = Scenario::from_working(&scenario).unwrap();
        assert_eq!(released.to_working(), scenario);
        assert_eq!(Plan::generate(&released, 1).to_working(), internal::Plan::generate(&scenario, 1));
    }
}

#[test]
fn working_texts_carry_no_other_keys() {
    let plan = internal::Plan::generate(&packed(), 0);
    let internal::Workload::Producer(producer) = &plan.workloads[0] else { panic!("{:?}", plan.workloads) };
    let (_, request) = plan.request_faults().next().unwrap();
    assert_eq!(plan.about, "Every key.");
    assert_eq!(producer.file.as_deref(), Some("scenarios/catalog/clickstream.csv"));
    assert_eq!((request.client_id.as_deref(), request.percent), (Some("producer 0"), Some(50)));
}

#[test]
fn released_accessors_unpack_their_keys() {
    let mut plan = Plan::generate(&Scenario::parse(source(PACKED)).unwrap(), 0);
    let Workload::Producer(producer) = plan.workloads.remove(0) else { panic!("the producer is first") };
    let Action::Request(request) = plan.faults.remove(0).action else { panic!("the request is first") };
    assert_eq!(producer.file_path(), Some("scenarios/catalog/clickstream.csv"));
    assert_eq!((request.split().0.client_id.as_deref(), request.split().1.percent), (Some("producer 0"), Some(50)));
    plan.set_annexed("cluster", "fuzz_clients", Some("5".into()));
    let annex = plan.annex();
    assert_eq!((plan.description(), annex.fuzz_clients, annex.objectives.len()), ("Every key.", 5, 6));
    assert_eq!((annex.workloads[0].get("metadata.max.age.ms"), annex.min_insync[&0]), (Some(8_000), 2));
}

#[test]
fn released_places_carry_the_live_tables() {
    let (_, places) = Scenario::parse_live(source(SERVICE)).unwrap();
    let live = places.live();
    assert_eq!((&*live.apps[0].name, &*live.deliveries[0].to), ("billing", "bills"));
    assert_eq!((live.requests[0].0, live.requests[0].2.event.unwrap().name()), (14, "kill".to_owned()));
}

#[test]
fn the_released_parser_refuses_newer_keys_by_name() {
    let plan = internal::Plan::generate(&internal::Scenario::parse_live(source(SERVICE)).unwrap().0, 0);
    let file = source(&plan.to_toml());
    assert_eq!(internal::Plan::parse(file.clone()), Ok(plan));
    let wrong = &Plan::parse(file.clone()).unwrap_err().0[0];
    assert_eq!(wrong.message, "`app[0].name` is newer than the Rust types `Scenario` and `Plan`");
    assert_eq!(file.line(wrong.position().line), "name = \"billing\"");
}
