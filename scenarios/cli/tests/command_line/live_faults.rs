//! What faults of real brokers do to clients, how they end, and what a recording keeps of them.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Instant;

use serde_json::Value;

use super::serve::{at_last, produce, produce_with, values};
use super::serve_scenario::{Served, ask, brokers, said, serve};
use super::support::{err, lines, out, scratch, tribunal};

const ONE: &str = "name = \"one\"\n[cluster]\nbrokers = 1\n[[topic]]\nname = \"t\"\n";
const THREE: &str = "name = \"three\"\n[[topic]]\nname = \"t\"\nreplication = 3\nmin_insync = 2\n";

struct Live {
    served: Served,
    console: String,
    brokers: Vec<SocketAddr>,
    folder: PathBuf,
}

impl Live {
    /// Recorded brokers with a console, which have a first record.
    fn new(test: &str, scenario: &str) -> Live {
        let folder = scratch(test);
        let (served, line) =
            Served::start(serve(&folder, scenario, &["--console", "127.0.0.1:0", "--record", "recording"]));
        let live = Live { served, console: said(&line, "console").to_owned(), brokers: brokers(&line), folder };
        at_last(&live.brokers, |broker| produce(broker, "first"));
        live
    }

    fn ask(&self, method: &str, path: &str, body: &str) -> Value {
        let (status, answer) = ask(&self.console, method, path, "", body);
        assert_eq!(status, 200, "{path} {body}: {answer}");
        answer
    }

    fn strike(&self, fault: &str) {
        self.ask("POST", "/faults", fault);
    }

    fn until(&self, holds: impl Fn(&Value) -> bool) {
        at_last(&self.brokers, |_| holds(&self.ask("GET", "/state", "")).then_some(()));
    }
}

#[test]
fn a_recording_has_what_faults_of_requests_told_the_client() {
    let live = Live::new("strikes", ONE);
    for effect in [
        "error = \"INVALID_RECORD\"",
        "error = \"REQUEST_TIMED_OUT\", applied = true",
        "close = true, applied = true",
        "delay = \"300ms\"",
    ] {
        live.strike(&format!("request = {{ api = \"Produce\", {effect} }}"));
        assert_eq!(produce(live.brokers[0], effect).is_some(), effect.starts_with("delay"));
    }
    assert!(err(&live.served.interrupt()).contains("PASS 4 faults"));
    let replay = |what: &str| lines(&tribunal(&live.folder, &["replay", what, "--message-format", "json"]), "replayed");
    let replayed = replay("recording");
    let run = replayed[0]["folder"].as_str().unwrap();
    let history = fs::read_to_string(live.folder.join(run).join("history.jsonl")).unwrap();
    let history: Vec<Value> = history.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let last = &history[history.len() - 8..];
    let outcomes: Vec<_> = last.chunks(2).map(|pair| pair[1]["event"].as_str().unwrap()).collect();
    assert_eq!(outcomes, ["failed", "failed", "failed", "acknowledged"]);
    assert!(last[7]["time_s"].as_f64().unwrap() - last[6]["time_s"].as_f64().unwrap() >= 0.3);
    assert_eq!(replay(run), replayed, "the folder of the run leads to its recording");
    fs::remove_dir_all(live.folder.join("recording")).unwrap();
    serve(&live.folder, ONE, &["--record", "recording", "--", "true"]).output().unwrap();
    assert_eq!(tribunal(&live.folder, &["replay", run, "--no-report"]).status.code(), Some(122));
}

#[test]
fn healing_releases_a_request_that_is_held_back() {
    let live = Live::new("release", ONE);
    live.strike("request = { api = \"Produce\", delay = \"1h\" }");
    std::thread::scope(|scope| {
        let held = scope.spawn(|| produce(live.brokers[0], "held"));
        live.until(|state| state["events"].to_string().contains("is injected"));
        assert!(!held.is_finished());
        live.ask("DELETE", "/faults", "");
        assert_eq!(held.join().unwrap(), Some(1));
    });
}

#[test]
fn a_stop_without_a_restart_is_active_until_it_is_ended() {
    let live = Live::new("lasting-stop", THREE);
    for action in ["crash", "shutdown"] {
        live.strike(&format!("{action} = {{ broker = \"broker 2\" }}"));
        live.until(|state| state["brokers"][1]["up"] == false);
        let faults = live.ask("GET", "/state", "")["faults"].take();
        assert_eq!(faults[0]["what"], format!("{action} broker 2"));
        live.ask("DELETE", &format!("/faults/{}", faults[0]["id"]), "");
        live.until(|state| state["brokers"][1]["up"] == true && state["faults"][0].is_null());
    }
}

#[test]
fn bandwidth_limits_answers_until_its_own_fault_ends() {
    let live = Live::new("bandwidth", ONE);
    produce(live.brokers[0], &"x".repeat(60_000)).unwrap();
    let slow = "slow_link = { between = [\"clients\", \"all\"], latency = \"1ms\"";
    live.strike(&format!("{slow}, bandwidth = 100000 }}\nfor = \"1h\""));
    live.strike(&format!("{slow} }}\nfor = \"1ms\""));
    live.until(|state| state["faults"].as_array().unwrap().len() == 1);
    let began = Instant::now();
    assert_eq!(values(live.brokers[0]).unwrap().len(), 2);
    // A busy machine only adds to this.
    assert!(began.elapsed().as_millis() >= 500);
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_lost_write_counts_where_the_file_forbids_it() {
    let never = "[expect]\nnever = [\"lost-write\"]\n";
    for (expect, is_answered, code) in [(never, true, 100), ("", true, 0), (never, false, 0)] {
        let live = Live::new("lost-write", &format!("{THREE}{expect}"));
        live.ask("GET", "/wait?until=in-sync", "");
        let old = at_last(&live.brokers, |broker| produce(broker, "second").map(|_| broker));
        live.strike("partition = { isolate = \"leader:t/0\" }\nheal_after = \"1h\"");
        if !is_answered {
            live.strike("request = { api = \"Produce\", close = true, applied = true }");
        }
        assert_eq!(produce_with(old, "alone", 1).is_some(), is_answered);
        (0..2).filter(|_| is_answered).for_each(|_| _ = produce_with(old, "alone too", 1).unwrap());
        let others: Vec<_> = live.brokers.iter().copied().filter(|broker| *broker != old).collect();
        at_last(&others, |broker| produce(broker, "in its place"));
        for output in [live.served.interrupt(), tribunal(&live.folder, &["replay", "recording", "--no-report"])] {
            let said = out(&output) + &err(&output);
            assert!(
                code == 0
                    || !said.contains("by the console")
                    || said.contains("3 of 6 acknowledged records were lost from t/0")
                    || said.contains("3 acknowledged records of t/0 were lost"),
                "{said}"
            );
            assert_eq!((output.status.code(), said.contains("VIOLATION lost-write")), (Some(code), code > 0), "{said}");
        }
    }
}
