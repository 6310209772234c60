//! The verdict of a plain `hunt -- COMMAND` follows the command's requests, records and exit status. The command is this executable.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use tribunal_protocol::{ErrorCode, ResponseBody};
use tribunal_server::admin::call_as;

use crate::program_hunts::{command, record, write};
use crate::service_shapes::check;
use crate::support::{repository, scratch};

const PROGRAM: &str = r#"exec "$PROGRAM" a_hunt_below_its_coverage_has_no_verdict --nocapture"#;
const HUNT: [&str; 5] = ["hunt", "--brokers=1", "--create=orders:1:1", "--no-report", "-j1"];

/// The roles of the command, each with the exit code and the first cause of its hunt.
const ROLES: [(&str, i32, Option<&str>); 3] = [
    ("swallows", 100, Some("silent loss at Produce orders")),
    ("raises", 0, None),
    ("rejects duplicates", 100, Some("failure at Produce orders")),
];

/// Words of libraries, loggers and test runners, which a reader of the output would take for a verdict.
const WORDS: [&str; 24] = [
    "ERROR",
    "WARN",
    "FAILED",
    "PASSED",
    "Traceback (most recent call last):",
    "KafkaException",
    "KafkaError{code=INVALID_RECORD}",
    "MESSAGE_TOO_LARGE",
    "org.apache.kafka.common.errors.TimeoutException",
    "AssertionError: assert 1 == 2",
    "expected",
    "but was",
    "failed to send",
    "could not deliver the record",
    "orders",
    "metrics",
    "exporter",
    "ERROR at setup of test_orders",
    "before all hook",
    "psycopg.OperationalError",
    "timed out",
    "--- FAIL:",
    "ok",
    "%3|1700000000.000|FAIL|rdkafka#producer-1|",
];

/// Writes the text of `LINES` to both streams and to a log file.
fn print_lines() {
    let lines = std::env::var("LINES").unwrap_or_default();
    print!("{lines}");
    eprint!("{lines}");
    fs::write(std::env::temp_dir().join("shop.log"), lines).unwrap();
}

/// Sends one record, and retries for 20 s. Returns its offset.
async fn send(broker: SocketAddr) -> Result<i64, ErrorCode> {
    for _ in 0..40 {
        if let Ok(ResponseBody::Produce(response)) = call_as("shop", broker, 9, write("orders", "a").into()).await {
            let answer = &response.responses[0].partition_responses[0];
            let error = ErrorCode::from_code(answer.error_code);
            if !error.is_error() {
                return Ok(answer.base_offset);
            }
            if !error.is_retriable() {
                return Err(error);
            }
        }
        print_lines();
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Err(ErrorCode::RequestTimedOut)
}

fn play(role: &str, broker: &str) {
    let broker = broker.replace("b1", "127.0.0.1").parse().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let sent = runtime.block_on(send(broker));
    if sent.is_err() {
        print_lines();
    }
    let has_failed = match role {
        "swallows" => false,
        "raises" => sent.is_err(),
        _ => sent != Ok(0),
    };
    std::process::exit(i32::from(has_failed));
}

fn generated_lines(seed: u64) -> String {
    let mut random = rand::rngs::StdRng::seed_from_u64(seed);
    let mut text = String::new();
    for _ in 0..random.random_range(1..=4) {
        let length = random.random_range(1..=5);
        text += &Vec::from_iter(WORDS.sample(&mut random, length).copied()).join(" ");
        text.push('\n');
    }
    text
}

/// The exit code and the first cause of a hunt in a command that prints these lines whenever a send fails.
fn verdict(folder: &Path, role: &str, lines: &str) -> (i32, Option<String>) {
    let mut hunt = command(folder, &HUNT);
    hunt.args(["--single-faults", "--requests-only", "--fail-fast", "--", "sh", "-c", PROGRAM]);
    let output = hunt.env("ROLE", role).env("LINES", lines).output().unwrap();
    (output.status.code().unwrap(), record(folder).findings.first().map(|found| found.signature.clone()))
}

#[test]
fn a_hunt_below_its_coverage_has_no_verdict() {
    if let (Ok(role), Ok(broker)) = (std::env::var("ROLE"), std::env::var("TRIBUNAL_BOOTSTRAP")) {
        return play(&role, &broker);
    }
    let flags =
        ["--single-faults", "--requests-only", "--max-delay=1ms", "--min-coverage=100", "--", "sh", "-c", PROGRAM];
    let says = ["simulated s", "The error reaches its caller", "--min-coverage asks for 100 %"];
    check(&scratch("verdict-coverage"), "raises", &[&HUNT[..], &flags].concat(), 120, &says);
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn no_line_of_output_changes_a_verdict() {
    let folder = scratch("verdict-lines");
    let outputs = [String::new(), WORDS.join("\n"), (0..3).map(generated_lines).collect()];
    for lines in outputs {
        for (role, code, cause) in ROLES {
            assert_eq!(verdict(&folder, role, &lines), (code, cause.map(str::to_owned)), "{role} prints:\n{lines}");
        }
    }
}

#[test]
fn a_command_that_fails_only_in_simulated_time_is_hunted_in_real_time() {
    // A simulated run begins at a fixed date in the past.
    let script = format!("test $(date +%Y) -ge 2026 && {PROGRAM}");
    let hunt = [&HUNT[..], &["--fail-fast", "--", "sh", "-c", &script]].concat();
    let says = ["the hunt takes real time", "cause:  silent loss at Produce orders"];
    check(&scratch("verdict-real-time"), "swallows", &hunt, 100, &says);
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn the_manuals_protocol_is_hunted_without_kafka() {
    let folder = scratch("verdict-own-protocol");
    let page = fs::read_to_string(repository().join("docs/own-protocols.md")).unwrap();
    let scenario = page.split("```toml\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
    fs::write(folder.join("replicas.toml"), scenario).unwrap();
    fs::copy(repository().join("docs/examples/replica.py"), folder.join("replica.py")).unwrap();
    let cause = page.lines().find(|line| line.starts_with("  cause:")).unwrap();
    check(&folder, "", &["hunt", "replicas.toml", "--fail-fast"], 100, &[cause]);
}
