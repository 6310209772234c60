//! `hunt --real-time -- COMMAND`. The hunted program is this executable, which runs its first test as a producer.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_records::{BatchBuilder, BatchOptions};
use tribunal_reports::program_hunt::{Outcome, ProgramHunt};
use tribunal_server::admin::call_as;

use crate::support::{TRIBUNAL, err, out, own_broker, scratch};

/// A shell command that writes one record and fails if it is written twice.
pub(crate) const PRODUCER: &str = "\"$PROGRAM\" a_lost_response_is_found --nocapture";
const CLUSTER: [&str; 6] = ["--real-time", "--brokers=1", "--create", "orders:1:1", "--budget", "5m"];

pub(crate) fn write(topic: &str, value: &str) -> ProduceRequest {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(0, None, Some(value.as_bytes()), &[]);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    ProduceRequest { acks: -1, timeout_ms: 1_000, topic_data, ..Default::default() }
}

/// Waits for a record at this offset, and returns whether there is one.
pub(crate) async fn has_record(broker: SocketAddr, topic: &str, offset: i64) -> bool {
    let partitions = vec![FetchPartition { fetch_offset: offset, partition_max_bytes: 1, ..Default::default() }];
    let topics = vec![FetchTopic { topic: topic.into(), partitions, ..Default::default() }];
    let fetch = FetchRequest { max_wait_ms: 500, min_bytes: 1, topics, ..Default::default() };
    matches!(call_as("relay", broker, 12, fetch.into()).await,
        Ok(ResponseBody::Fetch(fetched)) if offset < fetched.responses[0].partitions[0].high_watermark)
}

/// A service that writes the offset of each input. It retries after a disconnect, and ignores an error in the response.
pub(crate) async fn relay(broker: &str, from: &str, to: &str) {
    let (broker, mut next) = (broker.parse().unwrap(), 0);
    loop {
        if has_record(broker, from, next).await {
            next += i64::from(call_as("relay", broker, 9, write(to, &next.to_string()).into()).await.is_ok());
        }
    }
}

async fn produce(broker: &str) {
    let request = write("orders", "order");
    // A generated client id.
    let client = format!("shop-{}", std::process::id()).leak();
    loop {
        if let Ok(ResponseBody::Produce(response)) =
            call_as(client, broker.parse().unwrap(), 9, request.clone().into()).await
            && let [written] = &response.responses[0].partition_responses[..]
            && written.error_code == 0
        {
            return assert_eq!(written.base_offset, 0, "the order is <written> twice");
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

pub(crate) fn command(folder: &Path, arguments: &[&str]) -> Command {
    fs::create_dir_all(folder.join("tmp")).unwrap();
    let mut command = Command::new(TRIBUNAL);
    command.args(arguments).current_dir(folder).env("TMPDIR", folder.join("tmp")).env("RUST_BACKTRACE", "0");
    command.env("PROGRAM", std::env::current_exe().unwrap()).env("GITHUB_STEP_SUMMARY", "summary.md");
    command
}

fn hunt(folder: &Path, flags: &[&str], script: &str) -> Output {
    let output =
        command(folder, &["hunt", "--fail-fast"]).args(CLUSTER).args(flags).args(["--", "sh", "-c", script]).output();
    assert_eq!(fs::read_dir(folder.join("tmp")).unwrap().count(), 0, "temporary files are left");
    output.unwrap()
}

/// Runs the producer under a saved finding.
pub(crate) fn replay(folder: &Path, scenario: &str) -> Output {
    command(folder, &["serve", "--listen=127.0.0.1:0", "--scenario", scenario, "--", "sh", "-c", PRODUCER])
        .output()
        .unwrap()
}

pub(crate) fn record(folder: &Path) -> ProgramHunt {
    ProgramHunt::read(&folder.join("target/tribunal/hunt")).unwrap().unwrap()
}

#[test]
fn a_lost_response_is_found_explained_and_saved() {
    if let (Ok(broker), Ok(_)) = (std::env::var("TRIBUNAL_BOOTSTRAP"), std::env::var("PROGRAM")) {
        return tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(produce(&broker));
    }
    let folder = scratch("program-found");
    let output = hunt(&folder, &["--junit", "junit.xml", "--github"], PRODUCER);
    assert_eq!(output.status.code(), Some(100), "{output:?}");
    for says in [
        "lost response",
        "Produce 1 (topic orders)",
        "orders has one replica",
        "a trial has failed",
        "reproduced 5 of 5",
        "enable.idempotence=true",
    ] {
        assert!(out(&output).contains(says), "{says}: {}", out(&output));
    }
    let record = record(&folder);
    assert!(record.count(Outcome::LeftOut) > 5);
    assert!(
        fs::read_to_string(folder.join("target/tribunal/hunt/hunt.html")).unwrap().contains("&lt;written&gt; twice")
    );
    assert!(fs::read_to_string(folder.join("junit.xml")).unwrap().contains("failures=\"1\""));
    let summary = fs::read_to_string(folder.join("summary.md")).unwrap();
    assert!(summary.contains("| **FAIL** | lost response") && summary.contains("| 5 of 5 |"), "{summary}");
    assert!(summary.contains(&record.findings[0].replay) && summary.lines().count() < 15, "{summary}");
    assert_eq!(replay(&folder, &record.findings[0].scenario).status.code(), Some(110));

    let merge = |other| command(&folder, &["merge", other, "target/tribunal/hunt"]).output().unwrap();
    assert_eq!(merge("target/tribunal/hunt").status.code(), Some(100));
    let partial = merge("lost-shard.json");
    assert_eq!((partial.status.code(), out(&partial).contains("lost response")), (Some(96), true));
}

#[test]
#[ignore = "search; `.ci/nightly long_searches` runs it"]
fn many_faults_are_shrunk_to_the_one_that_loses() {
    if let (Ok(broker), Ok(_)) = (std::env::var("TRIBUNAL_BOOTSTRAP"), std::env::var("PROGRAM")) {
        return tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap()
            .block_on(relay(&broker, "in", "orders"));
    }
    let folder = scratch("program-shrunk");
    let scenario = r#"name = "relay"
        cluster = { brokers = 1, session_timeout = "9s" }
        topic = [{ name = "in" }, { name = "orders" }]
        app = [{ name = "relay", command = ["sh", "-c", 'exec "$PROGRAM" --ignored many_faults_are_shrunk'] }]
        workload = [{ kind = "producer", topic = "in", at = ["0s"], headers = 1 }]
        delivery = [{ from = "in", to = "orders", match = "header:header-0", match_output = "value", within = "2s" }]"#;
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    let accepted =
        "accept = [{ cause = 'at-least-once after refused send at Produce orders', reason = 'it comes first' }]";
    fs::write(folder.join("known.toml"), accepted).unwrap();
    let output = command(&folder, &["hunt", "--fail-fast", "--budget=5m", "--accept=known.toml", "--scenario=s.toml"])
        .arg("--real-time")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(100), "{output:?}");
    let record = record(&folder);
    assert_eq!(record.findings[0].faults, [("Produce 1 (topic orders)".into(), "NOT_LEADER_OR_FOLLOWER".into())]);
    // The loss was first seen with more input than the scenario's one record.
    assert!(!record.seen[0].contains("of 1 ") && record.findings[0].detail.contains("of 1 "), "{record:?}");
    let faults = record.attempts.len();
    for says in [format!("trying {faults} single"), format!(" of {faults} single faults")] {
        assert!(out(&output).contains(&says), "{says}: {}", out(&output));
    }
}

#[test]
fn a_suite_too_long_for_the_budget_runs_once() {
    let (folder, script) = (scratch("program-long"), format!("{PRODUCER}; echo >> runs; sleep 0.4"));
    let mut hunt = command(&folder, &["hunt", "--budget=1s"]);
    let output = hunt.args(&CLUSTER[..4]).args(["--", "sh", "-c", &script]).output().unwrap();
    assert_eq!((output.status.code(), err(&output).contains("too long for the budget")), (Some(120), true));
    assert_eq!(fs::read_to_string(folder.join("runs")).unwrap(), "\n");
}

#[test]
fn a_program_that_is_wrong_without_faults_is_no_finding() {
    let cases = [
        ("true".to_owned(), 4, "never connected"),
        (format!("{PRODUCER}; echo no table; false"), 120, "fails without faults"),
        (format!("{PRODUCER}; mkdir once"), 120, "flaky"),
        // Only a control run shows that the fault is innocent.
        (format!("{PRODUCER}; mkdir 1 || mkdir 2 || mkdir 3"), 120, "flaky"),
    ];
    for (script, code, says) in cases {
        let folder = scratch("program-wrong");
        let output = hunt(&folder, &[], &script);
        assert_eq!((output.status.code(), err(&output).contains(says)), (Some(code), true), "{script}: {output:?}");
        assert!(record(&folder).findings.is_empty() && !folder.join("scenarios").exists());
    }
    let missing = command(&scratch("program-wrong"), &["hunt", "--", "no-such-program"]).output().unwrap();
    assert_eq!((missing.status.code(), err(&missing).contains("cannot run no-such-program")), (Some(2), true));
}

#[test]
fn ctrl_c_keeps_a_hang_and_leaves_no_process() {
    let folder = scratch("program-interrupted");
    let script = format!("{PRODUCER} || {{ sleep 600 & echo $! >> sleepers; wait; }}");
    let mut hunt = command(&folder, &["hunt", "--timeout", "5s"]);
    let mut hunt = hunt.args(CLUSTER).args(["--", "sh", "-c", &script]).stdout(Stdio::null()).spawn().unwrap();
    let sleepers = || fs::read_to_string(folder.join("sleepers")).unwrap_or_default();
    while sleepers().lines().count() < 2 {
        assert_eq!(hunt.try_wait().unwrap(), None);
        std::thread::sleep(Duration::from_millis(20));
    }
    kill_process(Pid::from_child(&hunt), Signal::INT).unwrap();
    assert_eq!(hunt.wait().unwrap().code(), Some(110));
    assert!(record(&folder).findings[0].detail.contains("hangs"));
    assert!(sleepers().lines().all(|id| test_kill_process(Pid::from_raw(id.parse().unwrap()).unwrap()).is_err()));
    assert_eq!(fs::read_dir(folder.join("tmp")).unwrap().count(), 0);
}

#[test]
fn a_service_that_writes_nothing_violates_at_least_once() {
    let folder = scratch("program-service");
    let scenario = "name = 'idle'\n[[topic]]\nname = 'in'\n[[app]]\nname = 'idle'\ncommand = ['true']\n\
                    [[workload]]\nkind = 'producer'\ntopic = 'in'\nat = ['0s', '1ms']\n\
                    [[delivery]]\nfrom = 'in'\nto = 'out'\nwithin = '1s'\n";
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    let served = command(&folder, &["serve", "--listen=127.0.0.1:0", "--scenario=s.toml"]).output().unwrap();
    assert_eq!(served.status.code(), Some(100));
    assert!(err(&served).contains("at-least-once: out has 2 missing of 2"), "{}", err(&served));
    assert!(err(&served).contains("; app idle/0 has ended with exit code 0"), "{}", err(&served));
    assert_eq!(command(&folder, &["run", "s.toml"]).output().unwrap().status.code(), Some(100));
}
