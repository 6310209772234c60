//! One scenario means the same under `serve` in one process and on child processes.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_protocol::{RequestBody, ResponseBody};
use tribunal_records::{BatchBuilder, Batches, Record};
use tribunal_reports::{Outcome, RunFolder};
use tribunal_server::admin::call_as;

use super::serve::at_last;
use super::serve_scenario::{Served, ask, brokers, said, serve};
use super::support::{err, out, scratch, tribunal};
use crate::support::own_broker;

const ONE: &str = "name = \"one\"\ncluster = { brokers = 1 }\ntopic = [{ name = \"t\" }, { name = \"out\" }]\n";

fn in_each_world(name: &str, test: impl Fn(&Path, &[&str]) + Sync) {
    std::thread::scope(|scope| {
        for world in [&[][..], &["--world", "processes"]] {
            let (folder, test) = (scratch(&format!("{name}-{}", world.len())), &test);
            scope.spawn(move || test(&folder, world));
        }
    });
}

fn call(broker: SocketAddr, version: i16, body: impl Into<RequestBody>) -> Option<ResponseBody> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(call_as("shop", broker, version, body.into())).ok()
}

fn put(broker: SocketAddr, topic: &str, key: &str, value: Option<&[u8]>) -> Option<()> {
    let mut batch = BatchBuilder::new(Default::default());
    batch.append(std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64, Some(key.as_bytes()), value, &[]);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let mut result = Some(());
    call(broker, 9, ProduceRequest { acks: -1, timeout_ms: 5_000, topic_data, ..Default::default() })?
        .for_each_error(&mut |_| result = None);
    result
}

fn fetch(broker: SocketAddr, fetch_offset: i64) -> Option<Vec<Record>> {
    let partitions = vec![FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() }];
    let topics = vec![FetchTopic { topic: "t".into(), partitions, ..Default::default() }];
    let request = FetchRequest { topics, max_wait_ms: 100, min_bytes: 1, ..Default::default() };
    let ResponseBody::Fetch(response) = call(broker, 12, request)? else { return None };
    let data = response.responses.first()?.partitions.first().filter(|data| data.error_code == 0)?;
    let batches = Batches::new(data.records.clone().unwrap_or_default()).flatten();
    Some(batches.flat_map(|batch| batch.decompressed_records().unwrap()).flatten().collect())
}

fn outcome(folder: &Path, property: &str) -> Outcome {
    let all = RunFolder::open(&folder.join("target/tribunal/latest")).unwrap().read_properties().unwrap();
    all.iter().find(|one| one.property == property).unwrap().outcome
}

#[test]
fn a_killed_app_repeats_its_records() {
    // As the app, this test copies a topic, and starts again from its beginning.
    if let (Ok(broker), Ok(_)) = (std::env::var("TRIBUNAL_BOOTSTRAP"), std::env::var("TRIBUNAL_INSTANCE")) {
        let (broker, mut next) = (broker.parse().unwrap(), 0);
        loop {
            for record in fetch(broker, next).unwrap_or_default() {
                at_last(&[broker], |broker| put(broker, "out", "k", record.value.as_deref()));
                next = record.offset + 1;
            }
        }
    }
    let me = std::env::current_exe().unwrap();
    in_each_world("app", |folder, world| {
        for (applied, guarantee, code, duplicates) in [(true, "exactly-once", 100, 3), (false, "at-least-once", 0, 2)] {
            let scenario = format!(
                r#"{ONE}
                app = [{{ name = "copier", command = [{me:?}, "a_killed_app_repeats"] }}]
                workload = [{{ kind = "producer", topic = "t", rate = "10/s", for = "1s" }}]
                delivery = [{{ from = "t", to = "out", guarantee = "{guarantee}" }}]
                fault = [{{ at = "0s", request = {{ api = "Produce", nth = 3, event = "kill", applied = {applied} }} }}]"#
            );
            let output = serve(folder, &scenario, world).arg("--no-report").output().unwrap();
            assert_eq!(output.status.code(), Some(code), "{}", err(&output));
            assert!(err(&output).contains(&format!("0 missing, {duplicates} duplicates")), "{}", err(&output));
            assert!(code == 0 || outcome(folder, "at-most-once") == Outcome::Violated);
        }
    });
}

#[test]
fn the_start_of_the_cluster_fires_no_trigger_and_meets_no_expectation() {
    let scenario = r#"name = "s"
        topic = [{ name = "t", partitions = 6, replication = 3 }]
        fault = [{ when = { event = "leader-elected" }, pause = { broker = "broker 1" } }]
        cluster = { session_timeout = "1m" }
        expect = { sometimes = ["leader-elected", "follower-started"] }"#;
    in_each_world("start", |folder, world| {
        let output = serve(folder, scenario, world)
            .args(["--create", "u:6:3", "--registry", "127.0.0.1:0", "--", "sleep", "0.5"])
            .output()
            .unwrap();
        assert_eq!((output.status.code(), err(&output).matches("MISSING").count()), (Some(100), 2), "{}", err(&output));
        assert!(err(&output).contains("FAIL 0 faults"), "{}", err(&output));
    });
}

#[test]
fn a_fault_of_the_console_shows_in_the_objectives_and_plots_of_a_program() {
    let scenario = format!("{ONE}expect = {{ latency = {{ p99 = \"300ms\" }} }}");
    in_each_world("objective", |folder, world| {
        let (served, line) = Served::start(serve(folder, &scenario, &[world, &["--console", "127.0.0.1:0"]].concat()));
        let console = said(&line, "console");
        assert_eq!(ask(console, "POST", "/faults", "", "request = { api = \"Produce\", delay = \"400ms\" }").0, 200);
        put(brokers(&line)[0], "t", "k", Some(b"late")).unwrap();
        assert_eq!(ask(console, "GET", "/wait?until=high-watermark+t/0+1", "", "").0, 200);
        let output = served.interrupt();
        assert_eq!(output.status.code(), Some(100), "{}", err(&output));
        assert_eq!(
            (outcome(folder, "latency-objective"), outcome(folder, "unseen")),
            (Outcome::Violated, Outcome::NotChecked)
        );
        let read = |file: &str| std::fs::read_to_string(folder.join("target/tribunal/latest").join(file)).unwrap();
        assert!(read("charts/latency.svg").contains("<svg") && read("report.html").contains("Produce"));
    });
}

#[test]
fn the_time_in_which_a_program_reaches_no_broker_is_an_outage() {
    let fault = "fault = [{ at = \"0s\", partition = { isolate = \"clients\" }, heal_after = \"3s\" }]";
    let scenario = format!("{ONE}{fault}\nexpect = {{ longest_outage = \"1s\" }}");
    in_each_world("outage", |folder, world| {
        let (served, line) = Served::start(serve(folder, &scenario, &[world, &["--no-report"]].concat()));
        put(brokers(&line)[0], "t", "k", Some(b"late")).unwrap();
        let said = err(&served.interrupt());
        assert!(
            said.contains("acknowledged 1 · lost 0") && outcome(folder, "outage-objective") == Outcome::Violated,
            "{said}"
        );
    });
}

#[test]
fn run_requires_an_expected_event_in_each_world() {
    let workload = "workload = [{ kind = \"producer\", topic = \"t\", rate = \"10/s\" }]";
    let scenario =
        format!("{ONE}{workload}\nseeds = \"0..1\"\nduration = \"1s\"\nexpect = {{ sometimes = [\"isr-shrunk\"] }}");
    in_each_world("expected", |folder, world| {
        std::fs::write(folder.join("s.toml"), own_broker(&scenario)).unwrap();
        let output = tribunal(folder, &[&["run", "s.toml", "--no-report"], world].concat());
        assert_eq!((output.status.code(), out(&output).contains("isr-shrunk")), (Some(100), true), "{output:?}");
    });
}

#[test]
fn hidden_values_are_no_anomaly_and_stay_out_of_the_folder() {
    let (folder, flags) =
        (scratch("hidden-values"), ["--no-report", "--record", "recording", "--record-values", "hash"]);
    let (served, line) = Served::start(serve(&folder, ONE, &flags));
    put(brokers(&line)[0], "t", "k", Some(b"a secret")).unwrap();
    assert_eq!(fetch(brokers(&line)[0], 0).unwrap().len(), 1);
    let output = served.interrupt();
    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
    assert!(!std::fs::read_to_string(folder.join("target/tribunal/latest/history.jsonl")).unwrap().contains("secret"));
}

#[test]
fn a_deleted_key_of_a_program_must_not_return_unless_that_is_excused() {
    let topic = r#"name = "s"
        topic = [{ name = "t", replication = 3, min_insync = 2, cleanup = "compact", segment_ms = 200, delete_retention_ms = 1000, min_dirty_percent = 1 }]
        "#;
    let test = |folder: &Path, world: &[&str], expect: &str| {
        let flags = [world, &["--no-report", "--console", "127.0.0.1:0"]].concat();
        let (served, line) = Served::start(serve(folder, &format!("{topic}{expect}"), &flags));
        let (all, console) =
            (brokers(&line), |method, path, body: &str| ask(said(&line, "console"), method, path, "", body));
        let first = at_last(&all, |broker| put(broker, "t", "gone", Some(b"old")).map(|()| broker));
        let others = Vec::from_iter(all.iter().copied().filter(|broker| *broker != first));
        assert_eq!(console("POST", "/faults", "shutdown = { broker = \"leader:t/0\" }\nrestart_after = \"1h\"").0, 200);
        at_last(&all, |_| console("GET", "/state", "").1["brokers"].to_string().contains("\"up\":false").then_some(()));
        at_last(&others, |broker| put(broker, "t", "gone", None));
        at_last(&others, |broker| {
            put(broker, "t", "other", Some(b"new"))?;
            std::thread::sleep(Duration::from_millis(250));
            fetch(broker, 0)
                .filter(|records| records.first().is_some_and(|first| first.key.as_deref() == Some(b"other")))
        });
        console("DELETE", "/faults", "");
        assert_eq!(console("GET", "/wait?until=in-sync&within=40s", "").0, 200);
        console("POST", "/faults", "elect = { partition = \"t/0\" }");
        at_last(&[first], |broker| fetch(broker, 0));
        let output = served.interrupt();
        eprintln!("{}", err(&output));
        (output.status.code(), outcome(folder, "deleted-key-returns"))
    };
    in_each_world("deleted-key", |folder, world| {
        assert_eq!(test(folder, world, ""), (Some(100), Outcome::Violated));
        if world.is_empty() {
            assert_eq!(
                test(folder, world, "expect = { excuse = [\"missed-tombstone\"] }"),
                (Some(0), Outcome::Excused)
            );
        }
    });
}
