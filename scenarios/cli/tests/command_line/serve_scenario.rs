//! `tribunal serve --scenario` and `--console` as processes: real brokers that break, and what they say about it.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::Instant;

use serde_json::Value;

use super::serve::{at_last, produce, produce_with, values};
use super::support::{TRIBUNAL, err, out, scratch, tribunal};
use crate::support::own_broker;

/// A scenario whose leader dies once a few records are acknowledged.
const FAILOVER: &str = r#"
name = "failover"

[cluster]
session_timeout = "1s"
heartbeat_interval = "200ms"

[[topic]]
name = "t"
replication = 3
min_insync = 2

[[fault]]
when = { acknowledged = "t/0", at_least = 3 }
crash = { broker = "leader:t/0" }
restart_after = "500ms"

[expect]
sometimes = ["record-acknowledged", "leader-elected", "isr-shrunk"]
"#;

pub(super) fn serve(folder: &Path, scenario: &str, arguments: &[&str]) -> Command {
    fs::write(folder.join("scenario.toml"), own_broker(scenario)).unwrap();
    let mut command = Command::new(TRIBUNAL);
    command.args(["serve", "--listen", "127.0.0.1:0", "--scenario", "scenario.toml"]).args(arguments);
    command.current_dir(folder).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// A running `serve` that ends with the test, with the addresses after `name=` in its first line.
pub(super) struct Served(Option<Child>);

impl Drop for Served {
    fn drop(&mut self) {
        if let Some(mut process) = self.0.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

impl Served {
    /// Starts, and returns the first line.
    pub(super) fn start(mut command: Command) -> (Served, String) {
        let mut process = command.spawn().unwrap();
        let out = process.stdout.as_mut().unwrap();
        let mut line = Vec::new();
        let mut byte = [0];
        while out.read(&mut byte).unwrap() == 1 && byte[0] != b'\n' {
            line.push(byte[0]);
        }
        (Served(Some(process)), String::from_utf8(line).unwrap())
    }

    pub(super) fn interrupt(self) -> Output {
        self.signal("-INT")
    }

    /// Sends a signal and waits for the end.
    pub(super) fn signal(mut self, signal: &str) -> Output {
        let process = self.0.take().unwrap();
        assert!(Command::new("kill").args([signal, &process.id().to_string()]).status().unwrap().success());
        process.wait_with_output().unwrap()
    }
}

/// The value after `name=` in the line that says `serve` is ready.
pub(super) fn said<'a>(line: &'a str, name: &str) -> &'a str {
    let (_, rest) = line.split_once(&format!("{name}=")).unwrap_or_else(|| panic!("no {name} in `{line}`"));
    rest.split_once(", ").map_or(rest, |(value, _)| value)
}

pub(super) fn brokers(line: &str) -> Vec<std::net::SocketAddr> {
    said(line, "bootstrap.servers").split(',').map(|address| address.parse().unwrap()).collect()
}

#[test]
fn real_brokers_keep_acknowledged_records_through_a_failover() {
    let (served, line) = Served::start(serve(&scratch("failover"), FAILOVER, &[]));
    let brokers = brokers(&line);
    assert_eq!(brokers.len(), 3);
    // All of 8 records may be acknowledged before the leader dies, so records are sent until another one leads.
    let mut acknowledged = Vec::new();
    let mut leaders = BTreeSet::new();
    while acknowledged.len() < 8 || leaders.len() < 2 {
        let value = format!("{}", acknowledged.len());
        if let Some((leader, offset)) = brokers.iter().find_map(|broker| Some((broker, produce(*broker, &value)?))) {
            acknowledged.push((offset, value));
            leaders.insert(leader);
        }
    }
    // A new leader learns the high watermark from its followers.
    let last = acknowledged.last().unwrap().0 as usize;
    let found = at_last(&brokers, |broker| values(broker).filter(|values| values.len() > last));
    for (offset, value) in &acknowledged {
        assert_eq!(&found[*offset as usize], value);
    }
    let output = served.interrupt();
    let error = err(&output);
    assert_eq!(output.status.code(), Some(0), "{error}");
    assert!(error.contains("crash broker") && error.contains("line 18"), "{error}");
    assert!(error.contains("PASS 1 fault"), "{error}");
}

#[test]
fn a_planted_bug_of_real_brokers_breaks_a_promise() {
    let scenario = r#"
name = "below-min-insync"
[cluster]
brokers = 2
controllers = 1
session_timeout = "1s"
heartbeat_interval = "200ms"
[[topic]]
name = "t"
replication = 2
min_insync = 2
"#;
    let folder = scratch("planted");
    let arguments = ["--bug", "KAFKA-15583", "--console", "127.0.0.1:0", "--record", "recording"];
    let (served, line) = Served::start(serve(&folder, scenario, &arguments));
    let brokers = brokers(&line);
    at_last(&brokers, |broker| produce(broker, "replicated"));
    // Broker 1 is the controller, so it leads once broker 2 is cut off.
    let cut = r#"{"partition": {"isolate": "broker 2"}, "heal_after": "1h"}"#;
    let (status, done) = ask(said(&line, "console"), "POST", "/faults", "", cut);
    assert_eq!(status, 200, "{done}");
    // The high watermark passes a record that only broker 1 has.
    at_last(&brokers[..1], |broker| {
        let alone = produce_with(broker, "alone", 1)?;
        values(broker).filter(|values| values.len() as i64 > alone)
    });
    let output = served.interrupt();
    assert_eq!(output.status.code(), Some(100), "{}", err(&output));
    let error = err(&output);
    let broken = |text: &str| text.lines().find(|line| line.starts_with("VIOLATION ")).map(str::to_owned);
    assert!(broken(&error).is_some(), "{error}");
    // The recording has the bug, and what the invariants need to find it.
    let replayed = tribunal(&folder, &["replay", "recording"]);
    assert_eq!(replayed.status.code(), Some(100), "{}{}", out(&replayed), err(&replayed));
    let property = |line: Option<String>| line.map(|line| line.split(' ').nth(1).map(str::to_owned));
    assert_eq!(property(broken(&out(&replayed))), property(broken(&error)));
}

#[test]
fn the_command_and_the_promises_decide_the_exit_code() {
    let folder = scratch("command");
    let quiet = "name = \"quiet\"\n[cluster]\nbrokers = 1\n";
    let missing = format!("{quiet}[expect]\nsometimes = [\"isr-shrunk\"]\n");
    let nobody = format!("{quiet}[[fault]]\nat = \"0s\"\npause = {{ broker = \"coordinator:nobody\" }}\n");
    let typo = format!("{quiet}[[fault]]\nat = \"0s\"\npartition = {{ isolate = \"app:typo\" }}\n");
    let unjudged = format!("{quiet}[expect]\nnever = [\"unseen\"]\n");
    let same = "test -n \"$TRIBUNAL_BOOTSTRAP\" && test \"$TRIBUNAL_BOOTSTRAP\" = \"$KAFKA_BOOTSTRAP_SERVERS\"";
    for (scenario, command, code, says) in [
        (quiet, same, 0, "PASS"),
        (quiet, "exit 3", 110, "the command has failed: exit status: 3"),
        (&nobody, "sleep 1", 0, "had no target: `coordinator:nobody` means no broker"),
        (&typo, "sleep 1", 0, "give a client the client.id `typo`\nPASS 0 faults"),
        (&unjudged, "true", 0, "not checked for real clients: unseen"),
        (&missing, "true", 100, "MISSING `isr-shrunk` did not happen"),
    ] {
        let output = serve(&folder, scenario, &["--", "sh", "-c", command]).output().unwrap();
        let error = err(&output);
        assert_eq!(output.status.code(), Some(code), "{command}: {error}");
        assert!(error.contains(says), "{command}: {error}");
        assert!(output.stdout.is_empty(), "standard output belongs to the command");
    }
}

#[test]
fn what_real_brokers_cannot_do_is_refused_with_its_line() {
    let folder = scratch("refused");
    let base = "name = \"live\"\n[[topic]]\nname = \"t\"\n[[fault]]\nat = \"1s\"\n";
    for (fault, says) in [
        ("corrupt = { broker = \"any\" }", "`corrupt` needs simulated time"),
        ("crash = { broker = \"any\", disk = \"old\" }", "an old disk needs simulated time"),
        ("pause = { broker = \"client producer 0\" }", "there is no producer 0"),
        ("request = { api = \"Produce\" }", "a request to which nothing happens"),
        ("request = { api = \"Fetch\", group = \"g\", close = true }", "Fetch cannot be chosen by `group`"),
        ("request = { api = \"Prodce\", close = true }", "did you mean `Produce`?"),
        ("request = { api = \"ApiVersions\", error = \"NOT_CONTROLLER\" }", "`error` is not possible for ApiVersions"),
        ("request = { api = \"Produce\", version = 99, close = true }", "brokers serve versions 3 to 13"),
    ] {
        let output = serve(&folder, &format!("{base}{fault}\n"), &[]).output().unwrap();
        let error = err(&output);
        assert_eq!(output.status.code(), Some(96), "{fault}: {error}");
        assert!(error.contains(says) && error.contains("scenario.toml:7:"), "{fault}: {error}");
    }
    let latency = "name = \"live\"\n[cluster]\nlatency = \"5ms\"\n";
    let output = serve(&folder, latency, &[]).output().unwrap();
    assert!(err(&output).contains("in real time, `serve` has no `latency`"), "{}", err(&output));
}

/// Sends a request to the console. Returns the status and the JSON of the answer.
pub(super) fn ask(console: &str, method: &str, path: &str, headers: &str, body: &str) -> (u16, Value) {
    let address = console.trim_start_matches("http://").trim_end_matches('/');
    let mut stream = TcpStream::connect(address).unwrap();
    let length = body.len();
    let host = if headers.contains("Host:") { String::new() } else { format!("Host: {address}\r\n") };
    write!(
        stream,
        "{method} {path} HTTP/1.1\r\n{host}{headers}Connection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    )
    .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    (status, serde_json::from_str(body).unwrap_or_else(|_| Value::from(body)))
}

#[test]
fn the_console_shows_breaks_and_heals_the_cluster() {
    let mut command = Command::new(TRIBUNAL);
    command.args([
        "serve",
        "--listen",
        "127.0.0.1:0",
        "--brokers",
        "3",
        "--create",
        "t:1:3",
        "--console",
        "127.0.0.1:0",
    ]);
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let (served, line) = Served::start(command);
    let (console, brokers) = (said(&line, "console"), brokers(&line));
    assert_eq!(at_last(&brokers, |broker| produce(broker, "a")), 0);
    let (status, done) = ask(console, "GET", "/wait?until=high-watermark+t/0+1", "", "");
    assert_eq!(status, 200, "{done}");
    // The console leaves out a broker that does not answer at once.
    let partition = at_last(&brokers, |_| {
        let (_, state) = ask(console, "GET", "/state", "", "");
        let topic = state["topics"].as_array().unwrap().iter().find(|topic| topic["name"] == "t")?;
        Some(topic["partitions"][0].clone()).filter(|partition| partition["high_watermark"] != -1)
    });
    assert_eq!((partition["high_watermark"].as_i64(), partition["isr"].as_array().unwrap().len()), (Some(1), 3));
    let leader = partition["leader"].as_i64().unwrap();
    let (status, done) =
        ask(console, "POST", "/faults", "", r#"{"crash": {"broker": "leader:t/0"}, "restart_after": "1h"}"#);
    assert_eq!((status, done["done"].as_str()), (200, Some(format!("crash broker {leader}").as_str())));
    let (_, state) = ask(console, "GET", "/state", "", "");
    let down: Vec<i64> = state["brokers"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|broker| broker["up"] == false)
        .map(|broker| broker["id"].as_i64().unwrap())
        .collect();
    assert_eq!(down, [leader]);
    let fault = state["faults"][0]["id"].as_u64().unwrap();
    let (status, _) = ask(console, "DELETE", &format!("/faults/{fault}"), "", "");
    assert_eq!(status, 200);
    let (status, done) = ask(console, "GET", &format!("/wait?until=serves+{leader}"), "", "");
    assert_eq!(status, 200, "{done}");
    let metrics = at_last(&brokers, |_| {
        let (_, metrics) = ask(console, "GET", "/metrics", "", "");
        metrics.as_str().unwrap().contains("kafka_topic_partitions{").then_some(metrics)
    });
    assert!(metrics.as_str().unwrap().contains("\nkafka_topic_partitions{topic=\"t\"} 1\n"), "{metrics}");
    for (method, path, headers, body, status, says) in [
        ("GET", "/state", "Host: evil.example\r\n", "", 403, "localhost only"),
        ("DELETE", "/faults", "Origin: http://evil.example\r\n", "", 403, "another site"),
        ("POST", "/faults", "", "crash = { broker = \"broker 9\" }", 400, "there is no broker 9"),
        ("POST", "/faults", "", "pause = { broker = \"coordinator:nobody\" }", 400, "means no broker"),
        ("GET", "/wait?until=quiet+please", "", "", 400, "not a condition to wait for"),
        ("GET", "/wait?until=lag+nobody+0&within=1ms", "", "", 408, "did not hold"),
        ("DELETE", "/faults/999", "", "", 404, "no such fault"),
    ] {
        let (found, answer) = ask(console, method, path, headers, body);
        assert_eq!(found, status, "{method} {path}: {answer}");
        assert!(answer["error"].as_str().unwrap().contains(says), "{method} {path}: {answer}");
    }
    let output = served.interrupt();
    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
}

#[test]
fn a_port_in_use_leaves_data_and_recording_untouched() {
    let (folder, taken) = (scratch("port-in-use"), TcpListener::bind("127.0.0.1:0").unwrap());
    let address = taken.local_addr().unwrap().to_string();
    for option in ["--console", "--registry"] {
        let arguments = [option, &address, "--data", "data", "--record", "recording"];
        let output = serve(&folder, FAILOVER, &arguments).output().unwrap();
        assert!(err(&output).contains(&format!("{option}: cannot listen on {address}")), "{}", err(&output));
        assert!(!output.status.success() && !folder.join("data").exists() && !folder.join("recording").exists());
    }
}

#[test]
fn faults_of_machines_and_links_take_effect_heal_and_replay() {
    let scenario = "name = \"one\"\n[cluster]\nbrokers = 1\nflush = \"every-write\"\n[[topic]]\nname = \"t\"\n";
    let folder = scratch("every-fault");
    let (served, line) =
        Served::start(serve(&folder, scenario, &["--console", "127.0.0.1:0", "--record", "recording"]));
    let (console, brokers) = (said(&line, "console"), brokers(&line));
    let strike = |fault: &str| {
        let (status, done) = ask(console, "POST", "/faults", "", fault);
        assert_eq!(status, 200, "{fault}: {done}");
    };
    let mut acknowledged = Vec::new();
    let mut send = |value: &'static str| acknowledged.push((at_last(&brokers, |broker| produce(broker, value)), value));
    send("first");
    // Each of these delays a record by 300 ms at least. A busy machine only adds to that.
    for fault in [
        r#"{"slow_cpu": {"broker": "any", "event": "300ms"}, "for": "1s"}"#,
        r#"{"stall_disk": {"broker": "any"}, "for": "1s"}"#,
        r#"{"slow_link": {"between": ["clients", "all"], "latency": "300ms"}, "for": "1s"}"#,
        r#"{"request": {"api": "Produce", "delay": "300ms"}}"#,
    ] {
        let began = Instant::now();
        strike(fault);
        send(fault);
        assert!(began.elapsed().as_millis() >= 300, "{fault}");
        ask(console, "DELETE", "/faults", "", "");
    }
    strike(r#"{"slow_disk": {"broker": "any", "factor": 3}, "for": "1s"}"#);
    strike(r#"{"clock": {"broker": "any", "offset": "10s"}}"#);
    std::thread::scope(|scope| {
        let kill =
            scope.spawn(|| strike(r#"{"crash": {"broker": "any", "mid_step": true}, "restart_after": "100ms"}"#));
        while !kill.is_finished() {
            send("amid a kill");
        }
    });
    send("after the kill");
    strike(r#"{"full_disk": {"broker": "any", "free": 0}, "for": "1h"}"#);
    assert_eq!(produce(brokers[0], "no room"), None);
    at_last(&brokers, |_| (ask(console, "GET", "/state", "", "").1["brokers"][0]["up"] == false).then_some(()));
    ask(console, "DELETE", "/faults", "", "");
    send("after the halt");
    // The disk is repaired before the run has learnt of the halt, or just after.
    for _ in 0..5 {
        strike(r#"{"full_disk": {"broker": "any", "free": 0}, "for": "1h"}"#);
        assert_eq!(produce(brokers[0], "no room"), None);
        ask(console, "DELETE", "/faults", "", "");
        send("after the repair");
    }
    let stored = at_last(&brokers, values);
    acknowledged.iter().for_each(|(offset, value)| assert_eq!(stored[*offset as usize], *value));
    for output in [served.interrupt(), tribunal(&folder, &["replay", "recording", "--no-report"])] {
        assert_eq!(output.status.code(), Some(0), "{}{}", out(&output), err(&output));
    }
}
