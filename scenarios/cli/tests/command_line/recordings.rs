//! `tribunal serve --record` and the replay of a recording, as processes.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::serve::{at_last, produce, values};
use super::serve_scenario::{Served, brokers};
use super::support::{TRIBUNAL, err, lines, out, scratch, tribunal};

/// Whether a file of the recording has a text.
fn tells(folder: &Path, text: &str) -> bool {
    let mut files =
        fs::read_dir(folder.join("recording")).unwrap().map(|entry| fs::read(entry.unwrap().path()).unwrap());
    files.any(|file| file.windows(text.len()).any(|part| part == text.as_bytes()))
}

/// Serves with a recording and a few records, until a signal. Returns what it says at the end.
fn record(folder: &Path, signal: &str, arguments: &[&str]) -> String {
    let mut command = Command::new(TRIBUNAL);
    command.args(["serve", "--listen", "127.0.0.1:0", "--create", "t:1", "--record", "recording"]).args(arguments);
    command.current_dir(folder).stdout(Stdio::piped()).stderr(Stdio::piped());
    let (served, line) = Served::start(command);
    let brokers = brokers(&line);
    let sent = ["first", "second", "third"];
    for value in sent {
        at_last(&brokers, |broker| produce(broker, value));
    }
    assert_eq!(at_last(&brokers, values), sent);
    // A killed process loses what was not written yet, which is soon done.
    while signal == "-KILL" && !tells(folder, "third") {
        std::thread::yield_now();
    }
    err(&served.signal(signal))
}

#[test]
fn a_recording_is_replayed_without_the_cluster() {
    let folder = scratch("recording");
    let said = record(&folder, "-INT", &["--brokers", "2"]);
    assert!(said.contains("tribunal replay recording runs them again"), "{said}");
    let whole = tribunal(&folder, &["replay", "recording"]);
    assert_eq!(whole.status.code(), Some(0), "{}", err(&whole));
    assert!(out(&whole).contains("PASS every broker property held"), "{}", out(&whole));
    assert!(!out(&whole).contains("it ends there"), "{}", out(&whole));
    let again = tribunal(&folder, &["replay", "recording", "--message-format", "json"]);
    let again = &lines(&again, "replayed")[0];
    assert!(out(&whole).contains(again["hash"].as_str().unwrap()));
    let part = tribunal(&folder, &["replay", "recording", "--until", "30", "--log", "broker1=trace"]);
    // In real time either broker can become the leader.
    let words =
        out(&tribunal(&folder, &["replay", "recording", "--no-report", "--log", "broker1", "--log", "broker2"]));
    assert!(words.contains(" s  broker 1  starts\n") && words.contains(": becomes leader with"), "{words}");
    assert!(out(&part).contains(" broker 1: Start\n"), "{}", out(&part));
    assert!(out(&part).contains("replayed 29 events"), "{}", out(&part));
    assert!(out(&part).contains("the cluster at ") && !out(&part).contains("PASS"), "{}", out(&part));
    for (arguments, says) in [(["--log", "broker7"], "there is no broker 7"), (["--seed", "1"], "replayed as it is")] {
        let refused = tribunal(&folder, &[&["replay", "recording"], &arguments[..]].concat());
        assert_eq!(refused.status.code(), Some(2));
        assert!(err(&refused).contains(says), "{}", err(&refused));
    }
    let taken = tribunal(&folder, &["serve", "--record", "recording"]);
    assert_eq!(taken.status.code(), Some(2));
    assert!(err(&taken).contains("has a recording already"), "{}", err(&taken));
}

#[test]
fn a_killed_cluster_is_replayed_up_to_its_end_and_a_changed_file_is_refused() {
    let folder = scratch("killed");
    record(&folder, "-KILL", &[]);
    let replayed = tribunal(&folder, &["replay", "recording"]);
    assert_eq!(replayed.status.code(), Some(0), "{}", err(&replayed));
    assert!(out(&replayed).contains("it ends there: "), "{}", out(&replayed));
    let file = folder.join("recording/broker-1-0001.events");
    let mut bytes = fs::read(&file).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&file, bytes).unwrap();
    let refused = tribunal(&folder, &["replay", "recording"]);
    assert_eq!(refused.status.code(), Some(96), "{}", out(&refused));
    assert!(err(&refused).contains("is not as it was written"), "{}", err(&refused));
    let (_, event) = err(&refused).rsplit_once("--until ").map(|(a, b)| (a.to_owned(), b.trim().to_owned())).unwrap();
    let before = tribunal(&folder, &["replay", "recording", "--until", &event]);
    assert_eq!(before.status.code(), Some(0), "{}", err(&before));
}

#[test]
fn a_recording_that_keeps_its_end_restarts_the_brokers_and_loses_no_record() {
    let folder = scratch("rotated");
    let mut command = Command::new(TRIBUNAL);
    command.args(["serve", "--listen", "127.0.0.1:0", "--brokers", "3", "--create", "t:1:3", "--record", "recording"]);
    command.args(["--record-limit", "3MiB", "--record-keep", "last"]);
    command.current_dir(&folder).stdout(Stdio::piped()).stderr(Stdio::piped());
    let (served, line) = Served::start(command);
    let (brokers, began) = (brokers(&line), Instant::now());
    let has = |name: &str| folder.join("recording").join(name).exists();
    let size = || -> u64 {
        let files = fs::read_dir(folder.join("recording")).unwrap();
        files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum()
    };
    while !has("beginning") {
        assert!(began.elapsed() < Duration::from_secs(200), "nothing was dropped");
        // Until the first restarts are over, the load leaves them room on the slowest machine.
        if size() < 1_100_000 || (1..=3).all(|id| has(&format!("broker-{id}-0002.events"))) {
            at_last(&brokers, |broker| produce(broker, &"x".repeat(16_000)));
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    at_last(&brokers, |broker| produce(broker, "the last one"));
    let ended = served.interrupt();
    assert_eq!(ended.status.code(), Some(0), "{}", err(&ended));
    for says in ["shutdown broker 3, for the next part", "and dropped the oldest", "every broker property held"] {
        assert!(err(&ended).contains(says), "{}", err(&ended));
    }
    assert!(!has("broker-1-0001.events") && tells(&folder, "the last one"));
    let replayed = tribunal(&folder, &["replay", "recording", "--message-format", "json"]);
    assert_eq!(replayed.status.code(), Some(0), "{}", err(&replayed));
    let run = folder.join(lines(&replayed, "replayed")[0]["folder"].as_str().unwrap());
    assert!(fs::read_to_string(run.join("history.jsonl")).unwrap().contains("the last one"));
    assert!(fs::read_to_string(run.join("verdict.json")).unwrap().contains("has dropped its beginning"));
}

#[test]
fn a_recording_has_a_history_a_report_and_exports() {
    let folder = scratch("reported");
    record(&folder, "-INT", &["--brokers", "2"]);
    let replayed = tribunal(&folder, &["replay", "recording", "--message-format", "json"]);
    let run = folder.join(lines(&replayed, "replayed")[0]["folder"].as_str().unwrap());
    let history = fs::read_to_string(run.join("history.jsonl")).unwrap();
    for event in ["send", "polled"] {
        assert!(history.lines().any(|line| line.contains(event) && line.contains("third")), "{history}");
    }
    assert!(fs::read_to_string(run.join("report.html")).unwrap().contains("in real time"));
    for format in ["csv", "edn", "jsonl", "perfetto", "shiviz"] {
        let exported = tribunal(&folder, &["export", "recording", "--as", format]);
        assert_eq!(exported.status.code(), Some(0), "{format}: {}", err(&exported));
    }
    let part = tribunal(&folder, &["replay", "recording", "--until", "30", "--message-format", "json"]);
    let part = &lines(&part, "replayed")[0]["folder"];
    assert_eq!(tribunal(&folder, &["diff", "recording", run.to_str().unwrap()]).status.code(), Some(0));
    assert_eq!(tribunal(&folder, &["diff", "recording", part.as_str().unwrap()]).status.code(), Some(100));
}

#[test]
fn a_recording_without_values_replays_and_tells_none() {
    for values in ["all", "hash", "none"] {
        let folder = scratch(&format!("values-{values}"));
        record(&folder, "-INT", &["--record-values", values]);
        assert_eq!(tells(&folder, "third"), values == "all");
        let replayed = tribunal(&folder, &["replay", "recording", "--no-report"]);
        assert_eq!(replayed.status.code(), Some(0), "{}", err(&replayed));
    }
    let kept = tribunal(&scratch("values-kept"), &["serve", "--record", "r", "--record-values", "none", "--data", "d"]);
    assert_eq!(kept.status.code(), Some(2));
    assert!(err(&kept).contains("leave out --data"), "{}", err(&kept));
}
