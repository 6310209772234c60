//! The steps of a finding are in the order of their events, and name what has happened and nothing else.

use std::fs;

use serde_json::Value;

use crate::answers::{first_run, with_scenario, words};
use crate::support::{out, scratch};

const TOPIC: &str = "name = 's'\ntopic = [{ name = 't', partitions = 3, replication = 3, min_insync = 2 }]\n";
const HARMLESS: &str = "{ at = '12s', shutdown = { broker = 'follower:t/0' }, restart_after = '2s' }";

/// A scenario in which one reader gets 20 records/s for 20 s.
fn with_reader(reader: &str, faults: &str, objective: &str) -> String {
    format!(
        "{TOPIC}duration = '20s'\nworkload = [{{ kind = 'producer', topic = 't', rate = '20/s' }}, {reader}]
        fault = [{faults}]\nexpect = {{ {objective} }}\n"
    )
}

fn group(keys: &str) -> String {
    format!("{{ kind = 'group', group = 'g', topics = ['t'], max_poll_records = 10, {keys} }}")
}

/// The steps of the first finding, one on each line.
fn steps(run: &Value) -> String {
    let all = run["findings"][0]["steps"].as_array().unwrap_or_else(|| panic!("{run}"));
    Vec::from_iter(all.iter().map(|step| step["text"].as_str().unwrap())).join("\n")
}

/// The data of a page from a key on.
fn page_from<'p>(page: &'p str, key: &str) -> &'p str {
    page.split_once(&format!("\"{key}\":")).unwrap().1
}

#[test]
fn an_early_commit_precedes_the_crash_and_marks_its_leader() {
    let folder = scratch("steps-order");
    let said = out(&words(&folder, "run writes-below-min-insync-are-refused --bug KAFKA-15583 --seed 0"));
    let place = |part: &str| said.find(part).unwrap_or_else(|| panic!("{part}: {said}"));
    let commit = place(" raises the high watermark");
    assert!(
        commit < place(", crashes") && place(", crashes") < place("the same happens in payments/1: broker"),
        "{said}"
    );

    let leader = said[..commit].rsplit(' ').next().unwrap();
    let page = fs::read_to_string(folder.join("target/tribunal/latest/report.html")).unwrap();
    let first_mark = page_from(&page, "wrong_steps").split('}').next().unwrap();
    assert!(first_mark.contains(&format!("\"broker\":{leader},")), "{first_mark}");
}

#[test]
fn the_expired_member_is_not_the_one_that_has_left() {
    // Member 0 leaves at about the time at which the session of member 2 would end.
    let faults = "{ at = '5s', crash = { broker = 'member 2 of g' }, restart_after = '9s' },
        { at = '4900ms', shutdown = { broker = 'member 0 of g' }, restart_after = '9s' }";
    for (protocol, setting) in [("classic", "session.timeout.ms"), ("consumer", "group.consumer.session.timeout.ms")] {
        let text = with_reader(&group(&format!("protocol = '{protocol}'")), faults, "rebalance_time = '1s'");
        let steps = steps(&first_run("steps-expired", &text));
        assert!(steps.contains(&format!("the session of member 2 of g has expired ({setting}=3000)")), "{steps}");
        assert_eq!(steps.matches("has expired").count(), 1, "{steps}");
    }
}

#[test]
fn a_slow_group_is_named_and_a_harmless_fault_is_not() {
    for objective in ["consumer_lag = 40", "delivery_latency = { p99 = '2s' }"] {
        let run =
            first_run("steps-slow", &with_reader(&group("members = 1, processing = '70ms'"), HARMLESS, objective));
        let steps = steps(&run);
        assert!(steps.contains("group g processes only 14 records/s, while producers write 20 records/s"), "{steps}");
        assert!(!steps.contains("broker") && run["findings"][0]["line"].is_null(), "{run}");
        assert!(run["findings"][0]["remedy"].as_str().unwrap().starts_with("with members = 2 for group g"), "{run}");
    }
}

#[test]
fn the_fault_that_makes_a_group_slow_is_named_too() {
    let faults =
        format!("{{ at = '5s', shutdown = {{ broker = 'member 0 of g' }}, restart_after = '20s' }}, {HARMLESS}");
    let text = with_reader(&group("members = 2, processing = '70ms'"), &faults, "consumer_lag = 40");
    let steps = steps(&first_run("steps-slowed", &text));
    assert!(steps.contains("member 0 of g shuts down") && steps.contains("member 1 of g is always busy"), "{steps}");
    assert!(!steps.contains("broker"), "{steps}");
}

#[test]
fn a_group_that_only_waits_is_not_called_slow() {
    let faults = "{ at = '5s', pause = { broker = 'member 0 of g' }, for = '2500ms' }";
    let text = with_reader(&group("members = 1, processing = '20ms'"), faults, "consumer_lag = 30");
    let steps = steps(&first_run("steps-waiting", &text));
    assert!(steps.contains("member 0 of g pauses") && !steps.contains("records/s"), "{steps}");
}

#[test]
fn a_slow_consumer_without_a_group_is_named() {
    let consumer = "{ kind = 'consumer', topic = 't', max_partition_fetch_bytes = 100, fetch_min_bytes = 100000 }";
    let steps = steps(&first_run("steps-consumer", &with_reader(consumer, HARMLESS, "consumer_lag = 40")));
    assert!(steps.contains("consumer 0 polls only") && !steps.contains("broker"), "{steps}");
}

#[test]
fn the_loss_of_a_rack_names_the_rack_and_every_partition() {
    let folder = with_scenario(
        "steps-rack",
        "name = 's'\ncluster = { brokers = 6, racks = ['a', 'b', 'c'], dedicated_controllers = 3 }\nduration = '7s'
        topic = [{ name = 't', partitions = 18, replication = 3, min_insync = 2 }]
        workload = [{ kind = 'producer', topic = 't', acks = 1, rate = '40/s' }]
        fault = [{ at = '1s', partition = { isolate = 'rack:c' }, heal_after = '5s' }]",
    );
    let said = out(&words(&folder, "run s.toml --seed 0"));
    assert!(said.contains(" s  rack c is cut off from the other brokers"), "{said}");
    assert!(said.contains("were lost from 6 partitions of t\n"), "{said}");

    let read = |name: &str| fs::read_to_string(folder.join("target/tribunal/latest").join(name)).unwrap();
    let verdict: Value = serde_json::from_str(&read("verdict.json")).unwrap();
    let line = said.lines().find_map(|line| line.trim().strip_prefix("lost records: ")).unwrap();
    let counts = Vec::from_iter(line.split(" · ").map(|part| part.split(' ').next().unwrap().parse::<u64>().unwrap()));
    assert_eq!((counts.len(), Some(counts.iter().sum())), (6, verdict["figures"]["lost"].as_u64()), "{line}");

    let page = read("report.html");
    assert!(page.contains(line));
    let partition = verdict["findings"][0]["partition"].as_str().unwrap();
    let diagram = page_from(&page, "windows").split("\"from\"").next().unwrap();
    assert!(diagram.contains(&format!(" in {partition} at ")), "{diagram}");
    assert!(diagram.contains(&format!("\"partition\":\"{partition}\"")), "{diagram}");
}
