//! Services that only produce, refused sends, continued hunts and key figures. The programs are this executable.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use tribunal_protocol::messages::ProduceRequest;
use tribunal_protocol::{ErrorCode, ResponseBody};
use tribunal_server::admin::call_as;

use crate::program_hunts::{command, has_record, record, write};
use crate::support::{err, out, own_broker, scratch};

const WORLDS: [&str; 2] = ["--listen=127.0.0.1:0", "--deterministic"];
pub(crate) const PROGRAM: &str = r#"exec "$PROGRAM" input_comes_from_a_command --nocapture"#;

/// Sends each file name of a folder, and then removes the file. `role` says what it does about a send that is refused for good.
async fn relay_outbox(broker: SocketAddr, role: &str) {
    let outbox = std::env::temp_dir().join("outbox");
    fs::create_dir_all(&outbox).unwrap();
    let (started, mut idle_polls) = (std::time::Instant::now(), 0);
    loop {
        // A run that lacks a record waits for minutes.
        tokio::time::sleep(Duration::from_millis(if idle_polls < 40 { 50 } else { 1_000 })).await;
        idle_polls += 1;
        let Some(name) = fs::read_dir(&outbox).unwrap().map(|file| file.unwrap().file_name()).min() else { continue };
        idle_polls = 0;
        if role == "expires" && started.elapsed() > Duration::from_secs(3_600) {
            fs::remove_file(outbox.join(name)).unwrap();
            continue;
        }
        let sent = call_as("relay", broker, 9, write("orders", name.to_str().unwrap()).into());
        let Ok(sent) = tokio::time::timeout(Duration::from_secs(1), sent).await else { continue };
        let Ok(ResponseBody::Produce(response)) = sent else { continue };
        let error = ErrorCode::from_code(response.responses[0].partition_responses[0].error_code);
        if role == "rests" && error.is_error() {
            // The scenario has only two inputs.
            tokio::time::sleep(Duration::from_secs(if name == "1" || name == "2" { 0 } else { 5 })).await;
            continue;
        }
        if !error.is_retriable() {
            fs::remove_file(outbox.join(name)).unwrap();
            match role {
                "reports" if error == ErrorCode::MessageTooLarge => println!("{}", error.name()),
                "expires" | "reports" => assert!(!error.is_error()),
                _ => {}
            }
        }
    }
}

/// Writes a record. After 5 s without a response it gives up, or sends the record again and fails if that makes a duplicate.
async fn send_impatiently(broker: SocketAddr, gives_up: bool) {
    let (request, mut has_timed_out) = (ProduceRequest { timeout_ms: 8_000, ..write("orders", "a") }, false);
    loop {
        match tokio::time::timeout(Duration::from_secs(5), call_as("relay", broker, 9, request.clone().into())).await {
            Ok(Ok(ResponseBody::Produce(to))) if to.responses[0].partition_responses[0].error_code == 0 => {
                return assert!(
                    !has_timed_out || to.responses[0].partition_responses[0].base_offset == 0,
                    "a duplicate"
                );
            }
            Ok(_) => tokio::time::sleep(Duration::from_millis(500)).await,
            Err(_) => has_timed_out = true,
        }
        assert!(!(gives_up && has_timed_out), "no response");
    }
}

/// Writes records for two seconds. It retries every error, but fails if the broker refuses a connection.
async fn send_until_refused(broker: SocketAddr) {
    for _ in 0..20 {
        let refused = std::net::TcpStream::connect(broker).err().map(|error| error.kind());
        assert_ne!(refused, Some(std::io::ErrorKind::ConnectionRefused), "the broker is down");
        _ = call_as("relay", broker, 9, write("orders", "a").into()).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Writes the id of each record of `orders` to the files `a` and `b`. Every start begins at the first record.
async fn store_ids(broker: SocketAddr, role: &str) {
    for offset in 0..=i64::MAX {
        while !has_record(broker, "orders", offset).await {}
        for file in ["a", "b"].map(|name| std::env::temp_dir().join(name)) {
            let (earlier, id) = (fs::read_to_string(&file).unwrap_or_default(), format!("p0-{offset}\n"));
            match role {
                "appends" => fs::write(file, earlier + &id).unwrap(),
                "keeps first" if offset > 0 => {}
                _ => fs::write(file, id).unwrap(),
            }
        }
    }
}

/// Writes four records, reads the first twice, and goes on to the last.
async fn skip_and_repeat(broker: SocketAddr) {
    for value in ["a", "b", "c", "d"] {
        while call_as("relay", broker, 9, write("orders", value).into()).await.is_err() {}
    }
    for offset in [0, 0, 3, 4] {
        assert!(has_record(broker, "orders", offset).await);
    }
}

pub(crate) fn write_service(folder: &Path, starts_within: &str, more: &str) {
    let scenario = format!(
        r#"name = "outbox"
        cluster = {{ brokers = 1, session_timeout = "1s", heartbeat_interval = "250ms" }}
        topic = [{{ name = "orders" }}]
        delivery = [{{ from_command = ["touch", "${{TMPDIR}}/outbox/${{TRIBUNAL_ID}}"], inputs = 2, to = "orders", within = "2s" }}]
        {more}
        [[app]]
        name = "relay"
        command = ["sh", "-c", 'sleep 1; {PROGRAM}']
        ready = ["test", "-d", "${{TMPDIR}}/outbox"]
        starts_within = "{starts_within}""#
    );
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
}

/// Checks the exit code and the output, and returns the output.
#[track_caller]
pub(crate) fn check(folder: &Path, role: &str, words: &[&str], code: i32, says: &[&str]) -> String {
    let output = command(folder, words).env("ROLE", role).output().unwrap();
    let text = out(&output) + &err(&output);
    assert!(
        output.status.code() == Some(code) && says.iter().all(|part| text.contains(part)),
        "{}: {text}",
        output.status
    );
    text
}

#[test]
fn input_comes_from_a_command() {
    if let (Ok(role), Ok(broker)) = (std::env::var("ROLE"), std::env::var("TRIBUNAL_BOOTSTRAP")) {
        let broker = broker.replace("b1", "127.0.0.1").parse().unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        return match role.as_str() {
            "gives up" | "resends" => runtime.block_on(send_impatiently(broker, role == "gives up")),
            "connects once" => runtime.block_on(send_until_refused(broker)),
            "appends" | "keeps first" | "overwrites" => runtime.block_on(store_ids(broker, &role)),
            "skips" => runtime.block_on(skip_and_repeat(broker)),
            _ => runtime.block_on(relay_outbox(broker, &role)),
        };
    }
    let folder = scratch("shape-command");
    write_service(&folder, "1m", "fault = [{ at = '0s', request = { api = 'Produce', error = 'INVALID_RECORD' } }]");
    for world in WORLDS {
        let says = ["1 missing of 2", "1 lost: their last send", "(input 1)", "lost 1 · duplicated 0"];
        check(&folder, "silent", &["serve", world, "--no-report", "--scenario=s.toml"], 100, &says);
        let run = tribunal_reports::RunFolder::open(&folder.join("target/tribunal/latest")).unwrap();
        assert_eq!(run.read_verdict().unwrap().violations[0].property, "at-least-once");
        assert_eq!(run.read_properties().unwrap()[0].property, "at-least-once");
    }
    // The new process sends the record again, so a request that arrived despite the kill would be a duplicate.
    write_service(&folder, "1m", "fault = [{ at = '0s', request = { api = 'Produce', event = 'kill' } }]");
    for world in WORLDS {
        check(
            &folder,
            "silent",
            &["serve", world, "--no-report", "--scenario=s.toml"],
            0,
            &["kill app relay/0", "2 in, 2 out"],
        );
    }
    write_service(&folder, "300ms", "");
    let serve = ["serve", "--deterministic", "--no-report", "--scenario=s.toml"];
    check(&folder, "silent", &serve, 110, &["not ready within 300ms (`starts_within`)"]);
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn only_a_silent_drop_is_found_and_hunts_add_up() {
    let folder = scratch("shape-refused");
    write_service(&folder, "1m", "");
    let hunt = "hunt --deterministic --scenario=s.toml --single-faults --fail-fast --no-report --budget=5m --continue=target/tribunal/hunt";
    let (hunt, found) = (Vec::from_iter(hunt.split(' ')), "cause:  loss: relay's Produce to orders");
    check(&folder, "silent", &hunt, 100, &["a new hunt begins", found]);
    check(&folder, "silent", &hunt, 100, &[found]);
    check(
        &folder,
        "reports",
        &hunt,
        0,
        &[
            "did not occur again",
            "printed the error after MESSAGE_TOO_LARGE",
            "the service stopped after INVALID_RECORD",
        ],
    );
    let first = record(&folder);
    check(
        &folder,
        "reports",
        &hunt,
        0,
        &["have passed in an earlier hunt", "the service stopped after INVALID_RECORD"],
    );
    assert_eq!((record(&folder).trials, record(&folder).coverage.lines()), (0, first.coverage.lines()));
    check(&folder, "", &[&hunt[..], &["--", "true"]].concat(), 2, &["the record is of `outbox`"]);
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_late_output_is_saved_with_the_input_that_it_needs() {
    let folder = scratch("shape-late");
    write_service(&folder, "1m", "");
    let hunt = "hunt --deterministic --scenario=s.toml --fail-fast --no-report --no-shrink --max-delay=1s --budget=5m";
    let says = ["cause:  delay in delivery 1", "late, not lost", "set `within = ", "reproduced 2 of 2"];
    check(&folder, "rests", &Vec::from_iter(hunt.split(' ')), 100, &says);
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_changed_program_is_hunted_again_and_its_wrong_result_is_found() {
    let (folder, script) = (scratch("shape-changed"), format!(". ./module; {PROGRAM}"));
    let flags =
        "hunt --deterministic --brokers=1 --create=orders:1:1 --single-faults --fail-fast --no-report --budget=5m";
    let hunt = |more: &'static str| Vec::from_iter(flags.split(' ').chain([more, "--", "sh", "-c", &script]));
    fs::write(folder.join("module"), "ROLE='gives up'").unwrap();
    check(&folder, "", &hunt("--out=first"), 0, &["excused by `long-fault`"]);
    fs::write(folder.join("module"), "ROLE=resends").unwrap();
    check(&folder, "", &hunt("--continue=first"), 100, &["module has changed", "a duplicate"]);
    check(&folder, "", &["merge", "first", "target/tribunal/hunt"], 96, &["different versions of module"]);
    let mut other = record(&folder);
    other.tribunal = "0.0.1".to_owned();
    assert!(record(&folder).merge(other).unwrap_err().to_string().contains("another of 0.0.1"));
}

#[test]
fn a_command_that_never_connects_is_no_pass() {
    let folder = scratch("shape-unconnected");
    let scenario = "name = 's'\ncluster = { brokers = 1 }\nserve = { command = ['echo', 'cached'] }\n\
                    fault = [{ at = '0s', request = { api = 'Produce', close = true } }]";
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    for (line, code) in [
        ("run s.toml --no-report --seed=0 --deterministic", 120),
        ("serve --scenario=s.toml --no-report --deterministic", 120),
        ("serve --scenario=s.toml --no-report --listen=127.0.0.1:0 -- echo", 120),
        ("serve --scenario=s.toml --no-report --listen=127.0.0.1:0 -- sleep 0", 0),
    ] {
        check(&folder, "", &Vec::from_iter(line.split(' ')), code, &["never connected"]);
    }
}

#[test]
fn a_commands_skipped_and_repeated_records_are_figures() {
    let folder = scratch("shape-figures");
    let scenario = "name = 's'\ncluster = { brokers = 1 }\ntopic = [{ name = 'orders' }]\n\
                    fault = [{ at = '0s', request = { api = 'Produce', nth = 4, close = true, applied = true } }]";
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    for world in WORLDS {
        let serve = ["serve", world, "--no-report", "--scenario=s.toml", "--", "sh", "-c", PROGRAM];
        check(&folder, "skips", &serve, 0, &["duplicated 1 · skipped 2 ", "redelivered 1 "]);
    }
}

#[test]
fn the_replay_line_of_a_run_without_a_file_works() {
    let folder = scratch("shape-replay");
    let text = check(&folder, "", &["serve", "--deterministic", "--no-report", "--", "false"], 110, &[]);
    let line = text.lines().find_map(|line| line.strip_prefix("  replay: tribunal ")).unwrap();
    check(&folder, "", &Vec::from_iter(line.split(' ')), 100, &["identical"]);
}
