//! `tribunal drill`, on clusters whose answers are known.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{err, lines, out, repository, scratch, tribunal};

/// A folder with `c.toml`: a cluster of the comparison with Kafka, and `more`.
fn cluster(test: &str, name: &str, more: &str) -> PathBuf {
    let folder = scratch(&format!("drill-{test}"));
    let text = fs::read_to_string(repository().join(format!("tests/accuracy/clusters/{name}.toml"))).unwrap();
    fs::write(folder.join("c.toml"), text + more).unwrap();
    folder
}

/// The rows by name, and the notes.
#[track_caller]
fn drill(folder: &Path, arguments: &str, code: i32) -> (BTreeMap<String, Value>, String) {
    let line = format!("drill {arguments} --out out --message-format json");
    let output = tribunal(folder, &Vec::from_iter(line.split(' ')));
    assert_eq!(output.status.code(), Some(code), "{}{}", out(&output), err(&output));
    let rows = lines(&output, "drill-row").into_iter().map(|row| (row["name"].as_str().unwrap().to_owned(), row));
    (rows.collect(), lines(&output, "drill")[0]["notes"].to_string())
}

fn stopped(rows: &BTreeMap<String, Value>) -> Vec<&str> {
    rows.iter().filter(|(_, row)| row["figures"]["writes_stop"] == true).map(|(name, _)| &**name).collect()
}

fn worst(row: &Value, figure: &str) -> f64 {
    row["figures"][figure]["worst"].as_f64().unwrap()
}

/// The events of one kind in the history of a row's worst run, by clients whose names begin with `client`.
fn history(folder: &Path, row: &Value, client: &str, event: &str) -> Vec<Value> {
    let text =
        fs::read_to_string(folder.join(row["report"].as_str().unwrap()).with_file_name("history.jsonl")).unwrap();
    let all = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    all.filter(|one| one["event"] == event && one["client"].as_str().unwrap().starts_with(client)).collect()
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_sound_cluster_loses_nothing_and_recovers_by_its_timeouts() {
    let folder = cluster("sound", "sound", "");
    let (rows, _) = drill(&folder, "c.toml --seeds 0..1 --no-remedies", 0);
    assert_eq!((rows.len(), stopped(&rows)), (17, vec!["broker-maintenance", "disk-stall"]));
    for (name, outage) in [("broker-crash", 7.0..16.0), ("disk-full", 7.0..16.0), ("broker-rolling-restart", 0.0..4.0)]
    {
        assert!(outage.contains(&worst(&rows[name], "write_outage_s")), "{}", rows[name]);
    }
    // Under a steady load, each figure is the longest gap of a partition, less at most the time between two records.
    for row in [&rows["broker-crash"], &rows["consumer-rolling-restart"]] {
        for (client, event, figure) in
            [("producer", "acknowledged", "write_outage_s"), ("member", "polled", "consumer_stall_s")]
        {
            let (mut last, mut gap) = (BTreeMap::new(), 0.0_f64);
            for one in history(&folder, row, client, event) {
                let at = one["time_s"].as_f64().unwrap();
                gap = gap.max(at - last.insert(one["partition"].to_string(), at).unwrap_or(at));
            }
            assert!((gap - worst(row, figure)).abs() < 0.2, "{figure}: {gap} in the history, {row}");
        }
    }
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn six_brokers_in_three_zones_recover_while_a_zone_is_away() {
    let folder = scratch("drill-six");
    let text = "name = 'six'\ncluster = { brokers = 6, racks = ['a', 'b', 'c', 'a', 'b', 'c'], offsets_partitions = 1 }\n\
                topic = [{ name = 'o', partitions = 6, replication = 3, min_insync = 2 }]\n\
                workload = [{ kind = 'producer', topic = 'o', rate = '6/s' }, { kind = 'group', group = 'g', topics = ['o'] }]";
    fs::write(folder.join("c.toml"), text).unwrap();
    for row in drill(&folder, "c.toml --only zone-loss,broker-pause --no-remedies", 0).0.values() {
        assert!(worst(row, "write_outage_s") < 33.0 && row["figures"]["consumers_stop"] == false, "{row}");
        // One silent broker costs one request timeout.
        assert!(row["name"] != "broker-pause" || worst(row, "consumer_stall_s") < 35.0, "{row}");
    }
}

#[test]
fn two_zones_stop_without_the_one_that_has_the_quorum() {
    let (rows, _) =
        drill(&cluster("zones", "two-zones", ""), "c.toml --seeds 0..1 --only zone-loss --no-remedies", 100);
    assert_eq!(stopped(&rows), ["zone-loss-1"]);
    assert!(rows["zone-loss-1"]["findings"].to_string().contains("2 of 3 controllers are in zone a"));
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn without_a_spare_replica_a_restart_stops_writes_and_misses_the_objective() {
    let folder = cluster("spare", "no-spare-replica", "expect = { longest_outage = '6s' }");
    let (rows, _) = drill(&folder, "c.toml --seeds 0..1 --only broker-rolling-restart,zone-loss,slow-link", 100);
    assert_eq!(stopped(&rows), ["broker-rolling-restart"]);
    let row = &rows["broker-rolling-restart"];
    for says in ["keeps 1 of 2 replicas, below min.insync.replicas=2", "missed objective: longest outage"] {
        assert!(row["findings"].to_string().contains(says), "{row}");
    }
    assert_eq!(row["remedy"]["changes"], json!(["replication factor 3 for orders"]));
    assert!(rows["zone-loss"]["not_run"].as_str().unwrap().contains("no racks"));
    for (file, code) in [(&row["scenario"], 100), (&row["remedy"]["scenario"], 0)] {
        assert_eq!(tribunal(&folder, &["run", "--no-report", file.as_str().unwrap()]).status.code(), Some(code));
    }
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn lost_records_are_counted_as_the_history_shows_them() {
    for acks in [0, 1] {
        let producer =
            "workload = [{ kind = 'producer', topic = 'orders', rate = '5/s', settings_file = 'p.properties' }]";
        let folder = cluster("loss", "sound", producer);
        fs::write(folder.join("p.properties"), format!("acks={acks}")).unwrap();
        let (rows, _) = drill(&folder, "c.toml --seeds 0..2 --only broker-isolated --junit j.xml", 100);
        let row = &rows["broker-isolated"];
        let set = |client, event, field: &str| {
            BTreeSet::from_iter(history(&folder, row, client, event).iter().map(|one| one[field].to_string()))
        };
        let (acknowledged, kept) = (set("producer", "acknowledged", "record"), set("auditor", "polled", "value"));
        let mut lost = history(&folder, row, "producer", "send");
        lost.retain(|one| {
            acknowledged.contains(&one["record"].to_string()) && !kept.contains(&one["value"].to_string())
        });
        assert_eq!(worst(row, "lost"), lost.len() as f64);
        assert_eq!(row["remedy"]["changes"], json!(["acks=all for producers"]));
        assert!(fs::read_to_string(folder.join("j.xml")).unwrap().contains(&format!("the producer has acks={acks}")));
    }
}

#[test]
fn a_large_cluster_keeps_one_topic_of_each_kind() {
    let folder = scratch("drill-large");
    let topic = |n| {
        format!("Topic: t{n:03}\tPartitionCount: 12\tReplicationFactor: {}\tConfigs: \n", if n == 77 { 1 } else { 3 })
    };
    fs::write(folder.join("topics.txt"), String::from_iter((0..200).map(topic))).unwrap();
    let (rows, notes) = drill(&folder, "--from topics.txt --seeds 0..1 --only broker-crash --no-remedies", 100);
    assert!(notes.contains("200 topics with 2,400 partitions") && notes.contains("t000 and t077"), "{notes}");
    assert!(rows["broker-crash"]["findings"].to_string().contains("(t077): a partition has one replica"));
}

#[test]
fn whatever_a_drill_changes_is_noted() {
    let more = "workload = [{ kind = 'producer', topic = 'orders', rate = '900/s', for = '1s' }]\n\
                fault = [{ at = '0s', crash = { broker = 'all' } }]\nexpect = { sometimes = ['isr-shrunk'] }";
    let (_, notes) = drill(&cluster("notes", "sound", more), "c.toml --seeds 0..1 --only slow-link", 0);
    for says in ["[[fault]], sometimes", "30/s for orders", "`for`", "a group with"] {
        assert!(notes.contains(says), "{says}: {notes}");
    }
}

#[test]
fn bad_input_says_what_to_do() {
    let folder = cluster("bad", "no-spare-replica", "");
    for (line, code, says) in [
        ("drill .", 2, "with --from"),
        ("drill missing.yml", 96, "missing.yml"),
        ("drill --from missing.yml", 96, "missing.yml"),
        ("drill c.toml --seeds 0..5000", 2, "narrow --seeds"),
        ("drill c.toml --only zone-loss", 4, "no racks"),
        ("drill c.toml --only disk-stall --world processes", 4, "stall_disk"),
    ] {
        let output = tribunal(&folder, &Vec::from_iter(line.split(' ')));
        assert_eq!((output.status.code(), err(&output).contains(says)), (Some(code), true), "{line}: {output:?}");
    }
}
