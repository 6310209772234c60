//! The stops and starts among a finding's steps, and the log in which their times can be looked up.

use std::fs;

use crate::support::{lines, out, own_broker, scratch, tribunal};

/// Broker 1 acknowledges alone while broker 2 is away, and then loses power.
fn scenario(fault: &str) -> String {
    format!(
        "name = 's'\nduration = '17s'\ncluster = {{ fault_atlas = false, brokers = 2, dedicated_controllers = 1 }}\n\
         topic = [{{ name = 'audit', replication = 2, min_insync = 1 }}]\n\
         workload = [{{ kind = 'producer', topic = 'audit', rate = '5/s' }}]\n\
         fault = [{fault}, {{ at = '11s', crash = {{ broker = 'broker 1', power = 'lost' }}, restart_after = '4s' }}]\n"
    )
}

const ROLLING: &str = "{ at = '3s', rolling_restart = { every = '6s', down = '4s' } }";

fn replay(name: &str, fault: &str, flags: &[&str]) -> std::process::Output {
    let folder = scratch(&format!("stops-{name}"));
    fs::write(folder.join("s.toml"), own_broker(scenario(fault))).unwrap();
    let output = tribunal(&folder, &[&["replay", "s.toml", "--seed", "0", "--no-report"], flags].concat());
    assert_eq!(output.status.code(), Some(100), "{output:?}");
    output
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    parts.iter().fold(text, |rest, part| rest.split_once(part).unwrap_or_else(|| panic!("no `{part}` in\n{text}")).1);
}

#[test]
fn a_rolling_restart_has_a_step_for_each_stop_and_start() {
    let steps = [
        "3.000 s  a rolling restart begins",
        "3.000 s  broker 1, a follower of audit/0, shuts down in the rolling restart  (s.toml:6)",
        "7.000 s  broker 1 starts again",
        "9.000 s  broker 2, the leader of audit/0, shuts down in the rolling restart",
        "13.000 s  broker 2 starts again",
    ];
    assert_in_order(&out(&replay("rolling", ROLLING, &[])), &steps);
}

#[test]
fn stops_are_told_beyond_the_closest_faults() {
    let pauses = (1..=5).map(|at| format!("{{ at = '{at}s', pause = {{ broker = 'broker 1' }}, for = '100ms' }}"));
    let crash = "{ at = '8s', crash = { broker = 'broker 2' }, restart_after = '5s' }".to_owned();
    let said = out(&replay("many", &Vec::from_iter(pauses.chain([crash])).join(", "), &[]));
    let steps =
        ["5.100 s  the pause of broker 1 ends", "8.000 s  broker 2, ", " crashes", "13.000 s  broker 2 starts again"];
    assert_in_order(&said, &steps);
}

/// What a run prints whose only broker has these faults of its disk, and so misses its objective.
fn with_detached_disk(name: &str, cluster: &str, faults: &[(u32, u32)]) -> String {
    let fault = |(at, lasts): &(u32, u32)| {
        format!("{{ at = '{at}s', detach_disk = {{ broker = 'broker 1' }}, for = '{lasts}s' }}")
    };
    let scenario = format!(
        "name = 's'\nduration = '14s'\ncluster = {{ brokers = 1, dedicated_controllers = 1, {cluster} }}\n\
         topic = [{{ name = 'audit' }}]\nworkload = [{{ kind = 'producer', topic = 'audit', rate = '5/s' }}]\n\
         fault = [{}]\nexpect = {{ longest_outage = '2s' }}\n",
        Vec::from_iter(faults.iter().map(fault)).join(", ")
    );
    let folder = scratch(&format!("stops-{name}"));
    fs::write(folder.join("s.toml"), scenario).unwrap();
    out(&tribunal(&folder, &["replay", "s.toml", "--seed", "0", "--no-report"]))
}

#[test]
fn a_disk_works_again_only_after_its_last_fault() {
    let said = with_detached_disk("overlap", "fault_atlas = false", &[(2, 8), (4, 2)]);
    assert_in_order(&said, &["2.000 s  the disk of broker 1", "10.000 s  the disk of broker 1 works again"]);
    assert_eq!(said.matches("works again").count(), 1, "{said}");
}

#[test]
fn a_pause_in_place_of_a_disk_fault_is_told_as_a_pause() {
    let said = with_detached_disk("spared", "fault_atlas = true", &[(2, 8)]);
    assert_in_order(&said, &["pauses in place of a fault of the disk", "10.000 s  the pause of broker 1 ends"]);
    assert!(!said.contains("is detached"), "{said}");
}

#[test]
fn a_long_restart_loop_counts_the_stops_that_it_leaves_out() {
    let fault = "{ at = '3s', restart_loop = { broker = 'broker 2', times = 10, up = '700ms', down = '600ms', stop = 'kill' } }";
    let said = out(&replay("loop", fault, &[]));
    let (shown, rest) = (said.matches(" crashes in restart ").count(), said.split_once("not shown: ").unwrap().1);
    let left_out: usize = rest.split_once(" more stops of broker 2").unwrap().0.parse().unwrap();
    assert!((1..=6).contains(&shown) && shown + left_out == 10, "{said}");
}

#[test]
fn the_log_has_the_steps_at_their_times() {
    let said = out(&replay("log", ROLLING, &["--log", "broker2"]));
    let step = said.lines().find(|line| line.contains(" s  broker 2 truncates its log")).unwrap();
    let truncation = step.replace("broker 2 truncates", "broker 2  audit/0: truncates");
    let log = [
        "9.000 s  broker 2  is asked to shut down\n",
        " s  broker 2  stops\n",
        "13.000 s  broker 2  starts again\n",
        " s  broker 2  reads its metadata log again\n",
        " s  broker 2  audit/0: opens its log, with log end offset ",
        truncation.trim(),
        "FAIL",
    ];
    assert_in_order(&said, &log);
    assert!(!said.contains(" s  broker 1  ") && !said.contains("Fetch request"), "{said}");
}

#[test]
fn the_log_is_json_on_request_and_names_the_other_side_of_a_cut() {
    let cut = format!("{ROLLING}, {{ at = '1s', partition = {{ isolate = 'broker 1' }}, heal_after = '100ms' }}");
    let output = replay("json", &cut, &["--log", "broker2=trace", "--message-format", "json"]);
    let log = lines(&output, "log");
    let time = |text: &str| log.iter().find(|line| line["text"] == text).and_then(|line| line["time_s"].as_f64());
    assert_eq!([time("is cut off from broker 1"), time("is no longer cut off from broker 1")], [Some(1.0), Some(1.1)]);
    assert!(time("receives Produce request from producer 0").is_some() && time("its heartbeat timer fires").is_some());
}

#[test]
fn an_election_has_one_time_and_the_log_counts_what_a_power_loss_has_taken() {
    let said = out(&replay("election", ROLLING, &["--log", "broker1"]));
    let step = said.lines().rfind(|line| line.contains(" s  broker 1 becomes leader of audit/0")).unwrap();
    let (time, _) = step.trim().split_once(' ').unwrap();
    assert!(said.contains(&format!(" {time} s  broker 1  audit/0: becomes leader")), "{said}");
    let (before, _) = said.split_once("loses power").unwrap();
    let last = before.rsplit_once("audit/0: appends offset ").unwrap().1.split(' ').next().unwrap();
    let end = last.parse::<u64>().unwrap() + 1;
    let (kept, lost) =
        said.rsplit_once("audit/0: opens its log, with log end offset ").unwrap().1.split_once("; ").unwrap();
    let gone = end - kept.parse::<u64>().unwrap();
    assert!(lost.starts_with(&format!("it was {end} before, so {gone} offsets are gone")), "{said}");
}

#[test]
fn a_leader_that_does_not_know_its_successor_is_no_follower() {
    let folder = scratch("stops-replaced");
    let faults = "{ at = '2s', partition = { isolate = 'broker 2' }, heal_after = '9s' }, \
        { at = '8s', crash = { broker = 'broker 2' }, restart_after = '1s' }";
    fs::write(folder.join("s.toml"), own_broker(scenario(faults).replace("rate =", "acks = 1, rate ="))).unwrap();
    let said = out(&tribunal(&folder, &["run", "s.toml", "--seed", "0", "--no-report"]));
    assert_in_order(&said, &["8.000 s  broker 2, the replaced leader of audit/0, crashes"]);
}
