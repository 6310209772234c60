//! A hunt or a saved finding exits with 0 only if the program was tested. The apps are this executable, in the role that `ROLE` names.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output};

use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::FindCoordinatorRequest;
use tribunal_protocol::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use tribunal_server::admin::call_as;

use crate::program_hunts::{PRODUCER, command, has_record, record, relay, replay, write};
use crate::support::{err, out, own_broker, scratch};

/// The test that runs the apps.
const APPS: &str = "a_kill_reaches_a_process_behind_a_launcher";
const HEADING: &str = "# Found by tribunal 0.1.0: the command has failed\n";

fn run_app(role: &str) {
    let broker = std::env::var("TRIBUNAL_BOOTSTRAP").unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    match role {
        "launcher" => {
            let mut child = Command::new(std::env::current_exe().unwrap());
            child.arg(APPS).env("ROLE", "whole").process_group(0).status().unwrap();
        }
        "whole" => runtime.block_on(relay(&broker, "in", "orders")),
        "first" => runtime.block_on(relay(&broker, "in", "middle")),
        "second" => runtime.block_on(relay(&broker, "middle", "orders")),
        _ => runtime.block_on(relay_and_commit(broker.parse().unwrap())),
    }
}

/// Sends its first record until that is acknowledged, and each later one only once. Then it commits the record's offset.
async fn relay_and_commit(broker: SocketAddr) {
    let mut next = 0;
    loop {
        if !has_record(broker, "in", next).await {
            continue;
        }
        let sent = call_as("relay", broker, 9, write("orders", &next.to_string()).into()).await;
        let is_written =
            matches!(sent, Ok(ResponseBody::Produce(to)) if to.responses[0].partition_responses[0].error_code == 0);
        next += i64::from(is_written || next > 0);
        while !commit(broker, next).await {
            let find = FindCoordinatorRequest { key: "g".into(), ..Default::default() };
            _ = call_as("relay", broker, 3, find.into()).await;
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    }
}

async fn commit(broker: SocketAddr, offset: i64) -> bool {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: "in".into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() };
    matches!(call_as("relay", broker, 8, request.into()).await,
        Ok(ResponseBody::OffsetCommit(to)) if to.topics[0].partitions[0].error_code == 0)
}

/// Writes `s.toml`, with one input record. Each app has a role, and a shell command that runs before it.
fn write_service(folder: &Path, apps: &[(&str, &str)], guarantee: &str, more: &str) {
    let app = |(role, before): &(&str, &str)| {
        format!(
            r#"{{ name = "{role}", env = {{ ROLE = "{role}" }}, command = ["sh", "-c", '{before}; exec "$PROGRAM" {APPS}'] }}"#
        )
    };
    let apps = Vec::from_iter(apps.iter().map(app)).join(", ");
    let scenario = format!(
        r#"name = "relay"
        cluster = {{ brokers = 1, session_timeout = "9s", offsets_partitions = 1 }}
        topic = [{{ name = "in" }}, {{ name = "middle" }}, {{ name = "orders" }}]
        app = [{apps}]
        workload = [{{ kind = "producer", topic = "in", at = ["0s"], headers = 1 }}]
        {more}
        [[delivery]]
        from = "in"
        to = "orders"
        match = "header:header-0"
        match_output = "value"
        within = "2s"
        guarantee = "{guarantee}""#
    );
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
}

fn serve(folder: &Path, scenario: &str) -> Output {
    command(folder, &["serve", "--listen=127.0.0.1:0", "--no-report", "--scenario", scenario]).output().unwrap()
}

#[test]
fn a_kill_reaches_a_process_behind_a_launcher() {
    if let (Ok(role), Ok(_)) = (std::env::var("ROLE"), std::env::var("PROGRAM")) {
        return run_app(&role);
    }
    // Only Linux lists the descendants of a process.
    if cfg!(target_os = "linux") {
        let folder = scratch("gate-launcher");
        let fault = "fault = [{ at = '0s', request = { api = 'Produce', topic = 'orders', event = 'kill' } }]";
        // A survivor would write the record a second time.
        write_service(&folder, &[("launcher", "true")], "exactly-once", fault);
        let served = serve(&folder, "s.toml");
        assert!(served.status.success() && err(&served).contains("kill app launcher/0"), "{served:?}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_stage_that_starts_slowly_is_awaited() {
    let folder = scratch("gate-stages");
    write_service(&folder, &[("first", "true"), ("second", "sleep 3")], "at-least-once", "");
    let served = serve(&folder, "s.toml");
    assert!(served.status.success(), "{served:?}");
}

#[test]
#[ignore = "search; `.ci/nightly long_searches` runs it"]
fn a_proven_loss_is_saved_with_the_input_that_it_needs() {
    let folder = scratch("gate-proven");
    write_service(&folder, &[("committing", "true")], "at-least-once", "");
    let hunt = ["hunt", "--real-time", "--fail-fast", "--budget=5m", "--max-delay=1s", "--scenario=s.toml"];
    let output = command(&folder, &hunt).output().unwrap();
    assert_eq!(output.status.code(), Some(100), "{output:?}");
    let found = record(&folder).findings.remove(0);
    assert!(found.detail.contains("lost: the consumer has moved past") && !found.detail.contains("of 1 "), "{found:?}");
    let replayed = serve(&folder, &found.scenario);
    assert_eq!(replayed.status.code(), Some(100), "{replayed:?}");
}

#[test]
fn a_saved_finding_without_its_fault_is_inconclusive() {
    let folder = scratch("gate-regression");
    let mut cases = vec![
        (HEADING, "nth = 1, close = true", 0),
        (HEADING, "nth = 2, close = true", 120),
        ("", "nth = 2, close = true", 0),
    ];
    // The command sends the request, and only an app can be killed.
    cases.extend(cfg!(target_os = "linux").then_some((HEADING, "event = 'kill'", 120)));
    for (heading, keys, code) in cases {
        let scenario = format!(
            "{heading}name = 's'\ncluster = {{ brokers = 1 }}\ntopic = [{{ name = 'orders' }}]\n\
             app = [{{ name = 'idle', command = ['sleep', '600'] }}]\n\
             fault = [{{ at = '0s', request = {{ api = 'Produce', {keys} }} }}]"
        );
        fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
        let replayed = replay(&folder, "s.toml");
        let says_why = err(&replayed).contains("the fault of line 6 did not happen");
        assert_eq!((replayed.status.code(), says_why), (Some(code), code == 120), "{keys}: {replayed:?}");
    }
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn a_simulated_finding_without_its_fault_is_inconclusive() {
    let folder = scratch("gate-simulated");
    let unmet = "request = { api = 'Produce', close = true }";
    let met = "process = { packet_loss = 10 }, for = '1s'";
    for (heading, fault, code) in [(HEADING, unmet, 120), (HEADING, met, 0), ("", unmet, 0)] {
        let scenario = format!(
            "{heading}name = 's'\nduration = '2s'\napp = [{{ name = 'a', command = ['sleep', '9'] }}]\nfault = [{{ at = '0s', {fault} }}]"
        );
        fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
        for words in [["serve", "--scenario", "s.toml"], ["replay", "s.toml", "--seed=0"]] {
            let ran = command(&folder, &words).args(["--deterministic", "--no-report"]).output().unwrap();
            assert_eq!(ran.status.code(), Some(code), "{fault}: {ran:?}");
        }
    }
}

#[test]
fn accepted_causes_are_warnings_and_low_coverage_is_no_verdict() {
    let folder = scratch("gate-accepted");
    let hunt = |accepted: &str| {
        fs::write(folder.join("known.toml"), accepted).unwrap();
        let mut hunt = command(
            &folder,
            &["hunt", "--real-time", "--brokers=1", "--create=orders:1:1", "--budget=5m", "--single-faults"],
        );
        hunt.args(["--max-delay=1s", "--accept=known.toml", "--min-coverage=100", "--", "sh", "-c", PRODUCER]);
        hunt.output().unwrap()
    };
    for (wrong, says) in [
        ("[[accept]]\ncause = 'x'", "known.toml:1: missing field `reason`"),
        ("[[accept]]\ncause = 'x'\nreason = ' '", "known.toml:3: the text is empty"),
    ] {
        let refused = hunt(wrong);
        assert_eq!((refused.status.code(), err(&refused).contains(says)), (Some(2), true), "{refused:?}");
    }
    let entry = |fault| format!("[[accept]]\ncause = 'failure after {fault} at Produce orders'\nreason = 'issue 7'\n");
    let output = hunt(&["unknown outcome", "failover", "rebalance"].map(entry).concat());
    // The delayed responses are left out.
    assert_eq!((output.status.code(), err(&output).contains("asks for 100 %")), (Some(120), true), "{output:?}");
    for says in [
        "accepted `failure after unknown outcome at Produce orders` (issue 7): the command has failed",
        "the accepted `failure after rebalance at Produce orders` did not occur",
    ] {
        assert!(out(&output).contains(says), "{says}: {}", out(&output));
    }
    assert!(record(&folder).findings.is_empty() && !folder.join("scenarios").exists());
}
