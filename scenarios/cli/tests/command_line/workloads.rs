//! What the clients of workloads do in rebalances, restarts and cuts, and from when they are measured.

use std::fs;

use serde_json::Value;

use crate::answers::{with_scenario, words};
use crate::support::{err, lines, out, own_broker, scratch, tribunal};

const GROUP: &str = "[[workload]]\nkind = 'group'\ngroup = 'g'\ntopics = ['t']\n";

/// Runs a scenario that must pass, and returns its history. `rest` begins with further keys of the producer.
fn history(name: &str, seconds: u32, cluster: &str, rest: &str) -> Vec<Value> {
    let folder = scratch(name);
    let text = format!(
        "name = 's'\nduration = '{seconds}s'\n[cluster]\noffsets_partitions = 1\n{cluster}\n[[topic]]\nname = 't'\npartitions = 6\n\
         [[workload]]\nkind = 'producer'\ntopic = 't'\nrate = '30/s'\n{rest}"
    );
    fs::write(folder.join("s.toml"), own_broker(text)).unwrap();
    let output = tribunal(&folder, &["run", "s.toml", "--seed", "0", "--out", ".", "--no-report"]);
    assert!(output.status.success(), "{}{}", out(&output), err(&output));
    let lines = fs::read_to_string(folder.join("latest/history.jsonl")).unwrap();
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn events<'h>(history: &'h [Value], event: &'h str) -> impl Iterator<Item = &'h Value> {
    history
        .iter()
        .filter(move |line| line["event"] == event && line["client"] != "auditor" && line["client"] != "prober")
}

fn longest_gap<'h>(lines: impl Iterator<Item = &'h Value>) -> f64 {
    let times = Vec::from_iter(lines.map(|line| line["time_s"].as_f64().unwrap()));
    times.windows(2).map(|pair| pair[1] - pair[0]).max_by(f64::total_cmp).unwrap()
}

#[test]
fn kept_partitions_are_read_during_a_rebalance() {
    // The paused member holds up the rebalance that the leaving one begins.
    let faults = "[[fault]]\nat = '4s'\nshutdown = { broker = 'member 0 of g' }\n\
                  [[fault]]\nat = '4s'\npause = { broker = 'member 1 of g' }\nfor = '4s'";
    for (protocol, reads_on) in
        [("assignor = 'range'", false), ("assignor = 'cooperative-sticky'", true), ("protocol = 'consumer'", true)]
    {
        let history = history(
            "kept-partitions",
            10,
            "brokers = 1",
            &format!("{GROUP}session_timeout = '9s'\n{protocol}\n{faults}"),
        );
        let gap = longest_gap(events(&history, "polled").filter(|line| line["client"] == "member 2 of g"));
        assert_eq!(gap < 1.0, reads_on, "{protocol}: {gap}");
    }
}

#[test]
fn isolation_from_clients_includes_group_members() {
    // The members have a backlog, so that only their own links can stop them.
    let fault = "[[fault]]\nat = '2s'\npartition = { isolate = 'broker 1', clients = true }\nheal_after = '4s'";
    let history = history("isolated-members", 8, "brokers = 1", &format!("{GROUP}start = '3s'\n{fault}"));
    assert!(events(&history, "polled").next().unwrap()["time_s"].as_f64() > Some(6.0));
}

#[test]
fn only_a_killed_producer_loses_its_buffer() {
    for (stop, is_whole) in [("clean", true), ("kill", false)] {
        let fault =
            format!("[[fault]]\nat = '1s'\nrolling_restart = {{ of = 'producers', every = '1s', stop = '{stop}' }}");
        let history = history("closed-producers", 4, "brokers = 1", &format!("clients = 2\nlinger = '700ms'\n{fault}"));
        let [sent, acknowledged] = ["send", "acknowledged"].map(|event| events(&history, event).count());
        assert!((88..=92).contains(&sent), "{sent}");
        assert_eq!(sent == acknowledged, is_whole, "{stop}");
    }
}

#[test]
fn compressed_records_fit_and_timestamps_lag() {
    for (codec, fits) in [("none", false), ("gzip", true), ("snappy", true), ("lz4", true), ("zstd", true)] {
        let rest = format!(
            "value_size = 4000\ntimestamp_lag = '0s..30s'\nsettings = {{ 'compression.type' = '{codec}' }}\n{GROUP}\
             [[fault]]\nat = '1s'\nshutdown = {{ broker = 'producers' }}\nrestart_after = '100ms'"
        );
        let history = history("compressed", 2, "brokers = 1\nsettings = { 'message.max.bytes' = 2000 }", &rest);
        assert_eq!(events(&history, "acknowledged").count() > 50, fits, "{codec}");
        let stamps = Vec::from_iter(events(&history, "polled").flat_map(|line| line["timestamp_ms"].as_i64()));
        let steps_back = stamps.windows(2).map(|pair| pair[0] - pair[1]).max();
        assert!(!fits || (15_000..32_000).contains(&steps_back.unwrap()), "{steps_back:?}");
    }
}

#[test]
fn objectives_leave_out_the_start_but_no_fault() {
    let folder = scratch("measured-start");
    let healthy = format!(
        "name = 's'\nduration = '8s'\ncluster = {{ defaults = 'kafka', offsets_partitions = 1 }}\n\
         expect = {{ availability = '100%', delivery_latency = {{ max = '1s' }} }}\n\
         [[topic]]\nname = 't'\npartitions = 4\nreplication = 3\n[[workload]]\nkind = 'producer'\ntopic = 't'\nrate = '10/s'\n{GROUP}"
    );
    let late_join = "[[fault]]\nat = '0s'\npause = { broker = 'members:g' }";
    for (more, seeds, passes) in [("", "0..10", true), (late_join, "0..1", false), ("start = '2s'", "0..1", false)] {
        fs::write(folder.join("s.toml"), own_broker(format!("{healthy}{more}"))).unwrap();
        let output = tribunal(&folder, &["run", "s.toml", "--seeds", seeds, "--no-report"]);
        assert_eq!(
            (output.status.success(), out(&output).contains("latency-objective")),
            (passes, !passes),
            "{}",
            out(&output)
        );
    }
}

#[test]
fn the_start_is_no_outage_or_gets_a_note() {
    let healthy = "name = 's'\ntopic = [{ name = 't', partitions = 3, replication = 3 }]\n\
        workload = [{ kind = 'producer', topic = 't', rate = '20/s', for = '2s' }]\n";
    let fault = "fault = [{ at = '1500ms', clock = { broker = 'any', offset = '1ms' } }]";
    for timing in ["settled", "legacy"] {
        let folder = with_scenario("start-outage", &format!("{healthy}{fault}\ncluster = {{ timing = '{timing}' }}"));
        let runs = lines(&words(&folder, "run s.toml --seeds 0..12 --no-report --message-format json"), "run");
        let waits = |run: &Value| run["figures"]["write_outage"]["length_s"].as_f64().unwrap() > 0.1;
        assert_eq!(runs.iter().any(waits), timing == "legacy");
        assert!(runs.iter().all(|run| waits(run) == run["cautions"].to_string().contains("before any fault")));
    }
}

#[test]
fn a_group_that_a_fault_keeps_from_forming_is_stalled() {
    let text = format!(
        "name = 's'\ntopic = [{{ name = 't' }}]\nfault = [{{ at = '0s', pause = {{ broker = 'members:g' }}, for = '4s' }}]\n\
         [[workload]]\nkind = 'producer'\ntopic = 't'\nrate = '10/s'\nfor = '6s'\n{GROUP}"
    );
    let run = crate::answers::first_run("unformed-group", &text);
    assert!(run["figures"]["consumer_stall"]["length_s"].as_f64() > Some(4.0), "{run}");
}
