//! Comparisons of scenarios, and of folders with several seeds.

use std::fs;

use super::answers::words;
use super::support::{err, lines, out, scratch, tribunal};
use crate::support::own_broker;

const SLOW: &str = r#"name = "slow"
seeds = "0..4"
cluster = { session_timeout = "5s" }
topic = [{ name = "orders", replication = 3, min_insync = 2 }]
workload = [{ kind = "producer", topic = "orders", rate = "10/s", for = "10s" }]
fault = [{ at = "2s", crash = { broker = "leader:orders/0" }, restart_after = "7s" }]
"#;

#[test]
fn scenarios_are_compared_by_their_settings_and_beyond_chance() {
    let folder = scratch("compared-scenarios");
    fs::write(folder.join("slow.toml"), own_broker(SLOW)).unwrap();
    fs::write(folder.join("fast.toml"), own_broker(SLOW.replace("slow", "fast").replace("5s", "1s"))).unwrap();
    fs::write(folder.join("same.toml"), own_broker(SLOW.replace("slow", "same").replace("0..4", "4..8"))).unwrap();
    let done = tribunal(&folder, &["compare", "slow.toml", "fast.toml", "same.toml"]);
    let said = out(&done);
    assert!(said.contains("cluster.session_timeout: 5s → 1s → 5s"), "{said}{}", err(&done));
    let fast = said.lines().next().unwrap();
    assert!(fast.starts_with("fast against slow: "), "{said}");
    assert!(fast.contains("failover is") && fast.contains(" s shorter"), "{fast}");
    let seconds = |text: &str| text.split(" s").next().unwrap().rsplit(' ').next().unwrap().parse::<f64>().unwrap();
    let [slow_s, fast_s] = ["  slow ", "  fast "].map(|row| seconds(said.split_once(row).unwrap().1));
    let shorter_s = seconds(fast.split_once("longest outage is").unwrap().1);
    assert!((slow_s - fast_s - shorter_s).abs() < 1e-9, "the sentence subtracts the table's cells: {said}");
    assert!(said.contains("same against slow: nothing differs beyond chance."), "{said}");
    let chart = fs::read_to_string(folder.join("target/tribunal/compare/charts/availability.svg")).unwrap();
    assert!(chart.contains("<polygon") && chart.contains("crash"), "it has the spread and the fault");
}

#[test]
fn comparisons_and_sweeps_name_a_fault_that_did_not_happen() {
    let folder = scratch("compared-notes");
    let late = SLOW.replace("at = \"2s\"", "when = { acknowledged = \"orders/0\", at_least = 1000 }");
    fs::write(folder.join("slow.toml"), own_broker(SLOW)).unwrap();
    fs::write(folder.join("late.toml"), own_broker(&late)).unwrap();
    let said = out(&tribunal(&folder, &["compare", "slow.toml", "late.toml", "--seed", "1"]));
    assert!(said.lines().any(|line| line.starts_with("  note: late.toml: ") && line.contains("line 6")), "{said}");
    fs::write(
        folder.join("late.toml"),
        own_broker(late + "sweep = { knob = 'cluster.session_timeout', values = ['2s', '3s'] }"),
    )
    .unwrap();
    let said = out(&tribunal(&folder, &["sweep", "late.toml", "--seed", "1"]));
    assert_eq!(said.matches("line 6").count(), 1, "{said}");
}

#[test]
fn a_folder_of_seeds_is_one_side_and_what_was_not_observed_is_not_zero() {
    let folder = scratch("compared-folders");
    fs::write(folder.join("slow.toml"), own_broker(SLOW)).unwrap();
    let idle = "name = \"idle\"\nduration = \"2s\"\ntopic = [{ name = \"t\" }]\nworkload = [{ kind = \"consumer\", topic = \"t\" }]\n";
    fs::write(folder.join("idle.toml"), own_broker(idle)).unwrap();
    for (file, seed) in [("slow.toml", "0"), ("slow.toml", "1"), ("idle.toml", "0")] {
        tribunal(&folder, &["run", file, "--seed", seed, "--no-report"]);
    }
    let done =
        tribunal(&folder, &["report", "--compare", "target/tribunal/slow", "target/tribunal/idle", "--out", "c"]);
    assert_eq!(out(&done), "c/compare.html\n", "{}", err(&done));
    let table = fs::read_to_string(folder.join("c/compare.csv")).unwrap();
    let rows = Vec::from_iter(table.lines().skip(1));
    assert!(rows[0].starts_with("slow,0x0,") && rows[1].starts_with("slow,0x1,"), "{table}");
    assert!(rows[2].starts_with("idle,0x0,,,,,"), "{table}");
}

#[test]
fn a_run_that_a_limit_has_cut_short_has_no_figures() {
    let folder = scratch("compared-limit");
    fs::write(folder.join("long.toml"), own_broker(SLOW.replace("10s", "100h"))).unwrap();
    let mut command = std::process::Command::new(super::support::TRIBUNAL);
    command.current_dir(&folder).env("TRIBUNAL_MEMORY_LIMIT", "1MiB");
    let done = command.args(["compare", "long.toml", "long.toml", "--seed", "0", "--out", "c"]).output().unwrap();
    let said = out(&done);
    assert_eq!(done.status.code(), Some(120), "{said}{}", err(&done));
    assert!(said.starts_with("INCONCLUSIVE 2 of 2 runs were cut short") && said.contains("memory limit"), "{said}");
    assert!(!said.contains("differs") && !said.contains("send p50"), "{said}");
    let table = fs::read_to_string(folder.join("c/compare.csv")).unwrap();
    assert!(table.contains(&format!(",0x0{}\"the memory limit", ",".repeat(19))), "{table}");
}

#[test]
fn a_run_that_a_violation_or_until_has_ended_makes_a_comparison_inconclusive() {
    let folder = scratch("compared-cut");
    fs::write(folder.join("whole.toml"), own_broker(SLOW)).unwrap();
    fs::write(folder.join("violated.toml"), own_broker(SLOW.replace("session_timeout = \"5s\"", "latency = \"60s\"")))
        .unwrap();
    for side in ["whole", "violated"] {
        words(&folder, &format!("run {side}.toml --seed 0 --no-report --out {side}"));
    }
    words(&folder, "replay whole/latest --until 1s --out stopped");
    for (side, why) in [("violated", "a violation of "), ("stopped", "--until has stopped the replay")] {
        let done = words(&folder, &format!("report --compare whole/latest {side}/latest --message-format json"));
        let written = &lines(&done, "written")[0];
        assert_eq!(done.status.code(), Some(120), "{written}");
        assert!(written["reasons"][0].as_str().unwrap().contains(why), "{written}");
        assert!(written["conclusions"][0].as_str().unwrap().ends_with(": inconclusive."), "{written}");
        let outages = [0, 1].map(|side| written["groups"][side]["figures"]["outage_s"].is_object());
        assert_eq!(outages, [true, false], "{written}");
    }
}

#[test]
fn a_violation_on_one_side_is_in_the_conclusion() {
    let folder = scratch("compared-violation");
    fs::write(folder.join("slow.toml"), own_broker(SLOW)).unwrap();
    fs::write(folder.join("s.toml"), own_broker(SLOW.replace("slow", "strict") + "expect = { longest_outage = '1s' }"))
        .unwrap();
    let done = words(&folder, "compare slow.toml s.toml --seed 0");
    assert!(out(&done).starts_with("strict against slow: only strict violates outage-objective"), "{}", out(&done));
    assert_eq!(done.status.code(), Some(100));
    assert_eq!(words(&folder, "report --compare slow.toml s.toml --seed 0").status.code(), Some(0));
}

#[test]
fn a_sweep_takes_values_from_the_command_line_and_opens_with_a_line() {
    let folder = scratch("swept-values");
    fs::write(folder.join("slow.toml"), own_broker(SLOW)).unwrap();
    let said =
        out(&words(&folder, "sweep slow.toml --knob cluster.session_timeout --values 4s,1500ms --seed 0 --out o"));
    let first = said.lines().next().unwrap();
    assert!(
        first.starts_with("slow: ▄█") && first.contains("longest outage by cluster.session_timeout: 1500ms → "),
        "{said}"
    );
    let page = fs::read_to_string(folder.join("o/slow/compare.html")).unwrap();
    assert!(page.split("data-panels=").nth(1).unwrap().starts_with("\"outage\""), "the line is the first chart");
    assert!(page.contains(r#""name":"median","colour":0,"draw":"line","points":[1.5,"#), "its axis has seconds");
    for (flags, error) in [
        ("--values 1s", "name the key of --values with --knob"),
        ("--knob cluster.sesion_timeout --values 1s", "did you mean `session_timeout`?"),
        ("--knob topic.replication --values 3,9", "slow.toml is wrong with topic.replication = 9: "),
        ("--knob topic.replication --values 3,3", "`3` twice"),
        ("--knob topic.replication --values 3,", "an empty value"),
        ("--knob topic.replication,topic.min_insync --values 3", "no list of 2 values"),
        ("--knob fault.pause.broker --values 1", "has no `fault.pause`"),
        ("--knob seeds --values 0..2", "use --seeds"),
    ] {
        let done = words(&folder, &format!("sweep slow.toml {flags}"));
        assert!(done.status.code() == Some(2) && err(&done).contains(error), "{flags}: {}", err(&done));
    }
}

#[test]
fn a_key_that_the_file_lacks_is_swept_where_it_applies() {
    let folder = scratch("swept-new-key");
    let text = "name = 'new'\nduration = '2s'\n[[topic]]\nname = 't'\n[[workload]]\nkind = 'consumer'\ntopic = 't'\n\
        [[workload]]\nkind = 'producer'\ntopic = 't'\nrate = '2/s'\n\n\
        [[fault]]\nwhen = { acknowledged = 't/0', at_least = 99 }\ncrash = { broker = 'broker 1' }\n";
    fs::write(folder.join("s.toml"), own_broker(text)).unwrap();
    let done = words(&folder, "sweep s.toml --knob workload.linger --values 0s,200ms --seed 0 --message-format json");
    let medians = Vec::from_iter(lines(&done, "sweep-point").iter().map(|point| point["p50_ms"].as_f64().unwrap()));
    assert!(medians[0] < 50.0 && medians[1] > 200.0, "{medians:?}");
    assert!(err(&done).contains("line 16"), "a note names the line of the user's file: {}", err(&done));
}
