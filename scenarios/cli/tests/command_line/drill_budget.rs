//! The error budget of `tribunal drill`, and the objectives of single topics and groups in its rows.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::{err, lines, out, scratch, tribunal};

/// A small cluster with short timeouts, whose leadership returns soon after a failure.
const CLUSTER: &str = "name = 'shop'\ncluster = { session_timeout = '3s', heartbeat_interval = '500ms', replica_lag = '4s', \
                       leader_rebalance = '5s', offsets_partitions = 1 }\n";
const ORDERS: &str = "{ name = 'orders', partitions = 3, replication = 3, min_insync = 2 }";
const READER: &str = "{ kind = 'group', group = 'billing', topics = ['orders'], members = 1, request_timeout = '4s' }";
const RATE: f64 = 30.0;

/// A folder with `c.toml`, which has `orders` with its clients, the other topics, and further keys.
fn shop(test: &str, other_topics: &str, keys: &str) -> PathBuf {
    let folder = scratch(&format!("budget-{test}"));
    let producer = format!("{{ kind = 'producer', topic = 'orders', rate = '{RATE}/s', request_timeout = '4s' }}");
    let text = format!("{CLUSTER}topic = [{ORDERS}, {other_topics}]\nworkload = [{producer}, {READER}]\n{keys}");
    fs::write(folder.join("c.toml"), text).unwrap();
    folder
}

/// The JSON object of a command that has this type.
#[track_caller]
fn json_of(folder: &Path, line: &str, r#type: &str, code: i32) -> Value {
    let line = format!("{line} --out out --message-format json");
    let output = tribunal(folder, &Vec::from_iter(line.split(' ')));
    assert_eq!(output.status.code(), Some(code), "{}{}", out(&output), err(&output));
    lines(&output, r#type).remove(0)
}

#[track_caller]
fn drill(folder: &Path, flags: &str, code: i32) -> Value {
    json_of(folder, &format!("drill c.toml --no-remedies {flags}"), "drill", code)
}

fn topic<'d>(drill: &'d Value, name: &str) -> &'d Value {
    drill["budget"]["topics"].as_array().unwrap().iter().find(|topic| topic["topic"] == name).unwrap()
}

/// The least, the mean and the most unavailable seconds of a topic's month.
fn unavailable_s(drill: &Value, name: &str) -> [f64; 3] {
    ["least", "mean", "most"].map(|key| topic(drill, name)["unavailable_s"][key].as_f64().unwrap())
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_long_run_is_within_the_range() {
    // A drill leaves out the file's faults, and a run its budget. The run is the month with less rest between the failures.
    let keys = "duration = '160s'\nfault = [\n\
                { at = '20s', crash = { broker = 'broker 2' }, restart_after = '12s' },\n\
                { at = '53s', pause = { broker = 'broker 3' }, for = '8s' },\n\
                { at = '87s', crash = { broker = 'broker 1' }, restart_after = '12s' },\n\
                { at = '121s', crash = { broker = 'broker 3' }, restart_after = '12s' }]\n\
                [budget.failures]\nbroker-crash = { frequency = '3/month', for = '12s' }\n\
                broker-pause = { frequency = '12/year', for = '8s' }";
    let folder = shop("long-run", "", keys);
    let [least, mean, most] =
        unavailable_s(&drill(&folder, "--only broker-crash,broker-pause --seeds 0..2", 0), "orders");
    let run = json_of(&folder, "run c.toml --seed 7 --no-report", "run", 0);
    let in_run = run["figures"]["unavailable_sends"].as_f64().unwrap() / RATE;
    assert!((least..=most).contains(&in_run), "{in_run} s is not within {least} to {most} s");
    assert!((in_run / mean - 1.0).abs() < 0.25, "{in_run} s is far from {mean} s");
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_stop_costs_its_length_and_misses_the_objective() {
    let keys = "[budget]\navailability = '99.99%'\nfailures.broker-crash = { frequency = '6/month', for = '2h' }";
    let folder = shop("stop", "{ name = 'single', partitions = 1, replication = 1 }", keys);
    let found = drill(&folder, "--only broker-crash --seeds 0..1 --junit j.xml", 100);
    assert_eq!([&topic(&found, "single")["result"], &topic(&found, "orders")["result"]], ["missed", "met"]);
    // One of three brokers holds the partition, so two of the six crashes stop it for two hours each.
    let [least, mean, most] = unavailable_s(&found, "single");
    assert!(least == 0.0 && (mean / 14_400.0 - 1.0).abs() < 0.02 && (most / 43_200.0 - 1.0).abs() < 0.02, "{found}");
    assert!(unavailable_s(&found, "orders")[2] < 60.0, "{found}");

    let read = |file: &str| fs::read_to_string(folder.join(file)).unwrap();
    assert!(read("out/budget/topics.csv").contains("\nsingle,,0.9999,missed,"));
    assert!(read("out/budget/failures.csv").contains("\nsingle,broker-crash,6,7200,1,"));
    assert!(read("out/budget/budget.svg").contains("broker-crash 100%"));
    assert!(read("j.xml").contains("error budget of single"));
}

#[test]
fn a_failure_that_has_not_run_allows_no_pass() {
    let keys = "[budget]\navailability = '99%'\nfailures = { broker-crash = '1/week', zone-loss = '1/year' }";
    let found = drill(&shop("gaps", "", keys), "--only controller-loss,zone-loss --seeds 0..1", 120);
    let gaps = found["budget"]["gaps"].to_string();
    assert!(gaps.contains("broker-crash is not counted, because --only") && gaps.contains("no racks"), "{gaps}");
    assert_eq!(topic(&found, "orders")["result"], "inconclusive");
}

#[test]
fn sends_may_be_unavailable_without_a_failure() {
    let keys = "expect.available_within = '1us'\n[budget]\navailability = '1%'\nfailures.controller-loss = '1/day'";
    let found = drill(&shop("slow", "", keys), "--only controller-loss --seeds 0..1", 100);
    let orders = topic(&found, "orders");
    assert_eq!((&found["verdict"], orders["availability"]["mean"].as_f64()), (&"FAIL".into(), Some(0.0)));
    assert!(
        orders["costs"][1]["failure"] == "no-failure" && orders["costs"][1]["share"].as_f64() > Some(0.99),
        "{orders}"
    );
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_reduced_cluster_keeps_every_figure_and_objective() {
    let others = (0..40).map(|n| format!("{{ name = 't{n}', partitions = 3, replication = 3, min_insync = 2 }}"));
    let keys = "expect.objectives = [{ topic = 't7', longest_outage = '1s' }, { group = 'billing', consumer_stall = '1m' }]\n\
                budget.failures.controller-loss = '1/day'";
    let folder = shop("reduced", &Vec::from_iter(others).join(", "), keys);
    let found = drill(&folder, "--only controller-loss,broker-crash --seeds 0..1", 100);
    assert_eq!(found["budget"]["topics"].as_array().unwrap().len(), 41);
    assert_eq!(topic(&found, "t39")["measured_on"], "orders");
    assert_eq!(unavailable_s(&found, "t39"), unavailable_s(&found, "orders"));
    let page = fs::read_to_string(folder.join("out/drill.html")).unwrap();
    let missed = page.split("missed objective: ").nth(1).unwrap();
    assert!(missed[..100].contains("t7"), "{}", &missed[..100]);
}
