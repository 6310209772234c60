//! What a verdict says beside PASS or FAIL.

use std::fs;
use std::path::PathBuf;

use serde_json::Value;
use tribunal_sim::trace::Trace;

use crate::support::{err, out, own_broker, scratch, tribunal};

const TOPIC: &str = "[[topic]]\nname='t'\nreplication=3\nmin_insync=2\n";
const PRODUCER: &str = "[[workload]]\nkind='producer'\ntopic='t'\nrate='10/s'\nfor='20s'\n";
const GROUP: &str = "[[workload]]\nkind='group'\ngroup='g'\ntopics=['t']\n";

/// Runs seed 0, and returns the output and the run folder. `k.csv` deletes one key, and then writes another.
fn run(name: &str, scenario: &str, code: i32) -> (String, PathBuf) {
    let folder = scratch(name);
    let others: String = (0..90).map(|n| format!("other,{n},{}\n", 1_735_689_609_000_u64 + 500 * n)).collect();
    let records = format!("key,value,timestamp\ngone,old,1735689600000\ngone,NULL,1735689608000\n{others}");
    fs::write(folder.join("k.csv"), records).unwrap();
    fs::write(folder.join("s.toml"), own_broker(format!("name='s'\n{scenario}"))).unwrap();
    let output = tribunal(&folder, &["run", "s.toml", "--seed", "0", "--no-report"]);
    assert_eq!(output.status.code(), Some(code), "{}{}", out(&output), err(&output));
    (out(&output), folder.join("target/tribunal/latest"))
}

#[test]
fn each_property_has_an_outcome() {
    let expect = "[expect]\nnever=['lost-write']\nallow=['group-skipped']";
    let (text, folder) = run("outcomes", &format!("{TOPIC}{PRODUCER}{GROUP}from='latest'\nstart='5s'\n{expect}"), 0);
    for expected in ["· allowed group-skipped", "properties: 1 excused, ", "note: `never` turns off unseen, "] {
        assert!(text.contains(expected), "{text}");
    }
    let verdict: Value = serde_json::from_slice(&fs::read(folder.join("verdict.json")).unwrap()).unwrap();
    let all = verdict["properties"].as_array().unwrap();
    let of = |name: &str| all.iter().find(|record| record["property"] == name).unwrap();
    assert_eq!(of("lost-write")["cases"], 201, "200 records and a probe");
    let outcomes = ["lost-write", "unseen", "group-skipped", "group-missed", "transaction-atomicity"];
    assert_eq!(outcomes.map(|name| &of(name)["outcome"]), ["held", "off", "excused", "not-exercised", "not-exercised"]);
}

#[test]
fn skipped_records_are_counted_with_their_cause() {
    let away = "[[fault]]\nat='4s'\nshutdown={broker='members:g'}\nrestart_after='14s'\n";
    for (scenario, cause) in [
        (format!("{TOPIC}{PRODUCER}{GROUP}from='latest'\nstart='5s'\n"), "began at its end"),
        (
            format!("[cluster]\noffsets_retention='5s'\n{TOPIC}{PRODUCER}{GROUP}from='latest'\n{away}"),
            "offsets expired",
        ),
        (format!("{TOPIC}retention_ms=3000\nsegment_ms=1000\n{PRODUCER}{GROUP}{away}"), "raise retention.ms"),
    ] {
        let (text, folder) = run("skipped", &scenario, 0);
        let history = fs::read_to_string(folder.join("history.jsonl")).unwrap();
        let polled = history.lines().filter(|line| line.contains("\"member") && line.contains("\"polled\"")).count();
        let counts = text.split("note: group g never processed ").skip(1);
        let skipped: usize = counts.map(|note| note.split(' ').next().unwrap().parse::<usize>().unwrap()).sum();
        assert!(text.contains(cause) && skipped + polled == 201, "{polled} polled: {text}");
        let (text, _) = run("skipped", &format!("{scenario}[expect]\nalso_never=['group-skipped']"), 100);
        assert!(text.contains("group-skipped: group g") && !text.contains("turns off"), "{text}");
    }
    run("skipped", &format!("{TOPIC}{PRODUCER}{GROUP}{away}[expect]\nalso_never=['group-skipped']"), 0);
}

#[test]
fn a_deleted_key_returns_only_if_an_outage_outlasts_its_tombstone() {
    let scenario = |lives: u32| {
        format!(
            "{TOPIC}cleanup='compact'\nsegment_ms=1000\ndelete_retention_ms={lives}\nmin_dirty_percent=1\n\
             [[workload]]\nkind='producer'\ntopic='t'\nfile='k.csv'\nnull_value='NULL'\n\
             [[fault]]\nat='2s'\ncrash={{broker='leader:t/0'}}\nrestart_after='30s'\n\
             [[fault]]\nat='45s'\nelect={{partition='t/0'}}"
        )
    };
    let (text, _) = run("deleted-key", &scenario(2_000), 100);
    assert!(text.contains("deleted-key-returns: t/0: key \"gone\"") && text.contains("deletes key \"gone\""), "{text}");
    run("deleted-key", &scenario(30_000), 0);
}

#[test]
fn the_final_reads_adapt_to_narrow_links() {
    run("narrow", &format!("[cluster]\nbandwidth='100kB'\n{TOPIC}partitions=6\n{PRODUCER}value_size=4000"), 0);
}

#[test]
fn a_poll_loop_is_explained_by_its_group() {
    let slow = "start='15s'\nprocessing='90ms'\nmax_poll_records=500\nmax_poll_interval='5s'";
    let (text, _) = run("poll-loop", &format!("{TOPIC}{PRODUCER}{GROUP}{slow}"), 100);
    assert!(
        text.contains("max.poll.interval.ms") && text.contains("has lost t/0") && !text.contains("elected"),
        "{text}"
    );
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn a_long_run_has_whole_files_and_an_explanation() {
    let producer = "[[workload]]\nkind='producer'\ntopic='t'\nrate='200/s'\nfor='100s'\n";
    let scenario = format!("{TOPIC}{producer}{GROUP}from='latest'\nstart='2s'\n[expect]\nalso_never=['group-skipped']");
    let (_, folder) = run("long", &scenario, 100);
    let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    // Decoding checks the hash of all events.
    let trace = Trace::decode(&fs::read(folder.join("trace.bin")).unwrap()).unwrap();
    let is_message = |event: &&tribunal_sim::trace::TraceEvent| {
        matches!(event.kind, tribunal_sim::trace::TraceKind::Delivered { .. })
    };
    assert!(trace.events.iter().filter(is_message).count() > 210_000, "the run is too short to be written in parts");
    assert_eq!(read("observations.jsonl").matches("\"record-acknowledged\"").count(), 20_001);
    let verdict: Value = serde_json::from_str(&read("verdict.json")).unwrap();
    assert!(verdict["violations"][0]["chain"].to_string().contains("goes to offset"));
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn a_brief_folder_has_the_figures_of_all_files() {
    let producer = "[[workload]]\nkind='producer'\ntopic='t'\nrate='2000/s'\nfor='15s'\nkeys=1000\npartitioner='key'\n";
    let crash = "[[fault]]\nat='6s'\ncrash={broker='broker 1'}\nrestart_after='2s'\n";
    let (_, brief) = run("brief", &format!("{TOPIC}partitions=200\n{producer}{GROUP}{crash}"), 0);
    assert!(!brief.join("trace.bin").exists() && !brief.join("operations.csv").exists());
    let root = brief.ancestors().nth(3).unwrap();
    for command in [&["report"][..], &["replay", "--all-files", "--out", "whole"], &["export", "--as", "shiviz"]] {
        let output = tribunal(root, command);
        assert!(output.status.success(), "{}{}", out(&output), err(&output));
    }
    let whole = root.join("whole/latest");
    assert!(whole.join("operations.csv").exists() && brief.join("shiviz.log").exists());
    // The two folders may have bins of different lengths, which these tables do not depend on.
    for table in ["elections", "faults", "isr", "owners", "rebalances", "recovery", "truncations", "unavailable"] {
        let read = |folder: &PathBuf| fs::read_to_string(folder.join(format!("csv/{table}.csv"))).unwrap();
        assert_eq!(read(&brief), read(&whole), "{table}");
    }
}

#[test]
fn a_consumer_without_a_group_is_accounted_for() {
    let scenario = format!("{TOPIC}{PRODUCER}[[workload]]\nkind='consumer'\ntopic='t'\nfrom='latest'\nstart='4.95s'\n");
    let (text, folder) = run("reader", &scenario, 0);
    assert!(text.contains("note: consumer 0 never polled 50 records: it began after them"), "{text}");
    let verdict: Value = serde_json::from_slice(&fs::read(folder.join("verdict.json")).unwrap()).unwrap();
    assert_eq!(verdict["readers"][0]["once"], 150, "the rest of the workload's records, without the prober's");
    assert!(
        run("reader", &format!("{scenario}[expect]\nalso_never=['reader-skipped']"), 100)
            .0
            .contains("reader-skipped: ")
    );
}

#[test]
fn a_verdict_names_the_excuse_and_its_event() {
    let scenario = format!(
        "{TOPIC}{PRODUCER}acks=1\n[[fault]]\nat='4s'\npartition={{isolate='leader:t/0'}}\nheal_after='9s'\n[expect]\n"
    );
    run("excuse", &format!("{scenario}excuse=['unclean-election']"), 100);
    let (_, folder) = run("excuse", &format!("{scenario}excuse=['unreplicated-write']"), 0);
    let table = fs::read_to_string(folder.join("properties.json")).unwrap();
    assert!(table.contains("× `unreplicated-write`: b") && table.contains("with log end 40"), "{table}");
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn specifications_catch_planted_bugs() {
    let folder = scratch("specifications");
    for (bug, scenario, property) in [
        ("KIP-360", "retried-batches-are-appended-once", "producer-spec"),
        ("KAFKA-5376", "transactions-amid-failures-are-atomic", "fetch-spec"),
        ("lost-timeout", "abandoned-transaction-times-out", "transaction-spec"),
        ("KAFKA-9801", "static-member-returns-amid-rebalance", "membership-spec"),
        ("KAFKA-10284", "static-members-survive-coordinator-failover", "coordinator-reloads"),
        ("KAFKA-13636", "offsets-outlive-a-long-rebalance", "offsets-spec"),
    ] {
        let text = out(&tribunal(&folder, &["run", scenario, "--bug", bug, "--seed", "0", "--no-report"]));
        assert!(text.contains(&format!("{property}: ")), "{text}");
    }
}

#[test]
fn a_response_is_not_taken_for_the_one_that_a_fault_has_dropped() {
    let producer = "[[workload]]\nkind='producer'\ntopic='t'\nrate='2000/s'\nfor='1s'\nlinger='0ms'\nacks=1\n";
    let fault = "[[fault]]\nat='0.1s'\nrequest={api='Produce',close=true,applied=true,times=0,percent=10}";
    run("dropped-response", &format!("[[topic]]\nname='t'\n{producer}{fault}"), 0);
}

#[test]
fn an_outcome_names_the_cases_that_its_check_left_out() {
    let clock = "[[fault]]\nat='1s'\nclock={broker='broker 1',offset='1s'}";
    let disk = "[[fault]]\nat='1s'\ndisk={broker='leader:t/0',fail='append'}";
    let corrupt = "[[fault]]\nat='1s'\ncorrupt={broker='leader:t/0'}";
    // A moved clock that causes no anomaly needs no excuse, and a disk that has only refused writes is checked again.
    for (more, expected) in
        [("", [false, false]), (corrupt, [true, false]), (disk, [false, false]), (clock, [false, false])]
    {
        let (_, folder) = run("gaps", &format!("{TOPIC}{}idempotent=true\n{more}", PRODUCER.replace("20s", "2s")), 0);
        let verdict: Value = serde_json::from_slice(&fs::read(folder.join("verdict.json")).unwrap()).unwrap();
        let of = |name| verdict["properties"].as_array().unwrap().iter().find(|one| one["property"] == name).unwrap();
        let leaves_out = |name| of(name)["detail"].as_str().unwrap().contains("; left out: ");
        assert_eq!(["files-agree", "producer-spec"].map(leaves_out), expected, "{more}");
    }
}
