//! Comparisons of scenarios, and of folders with several seeds.

use std::fs;

use super::support::{err, out, scratch, tribunal};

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
    fs::write(folder.join("slow.toml"), SLOW).unwrap();
    fs::write(folder.join("fast.toml"), SLOW.replace("slow", "fast").replace("5s", "1s")).unwrap();
    fs::write(folder.join("same.toml"), SLOW.replace("slow", "same").replace("0..4", "4..8")).unwrap();
    let done = tribunal(&folder, &["compare", "slow.toml", "fast.toml", "same.toml"]);
    let said = out(&done);
    assert!(said.contains("cluster.session_timeout: 5s → 1s → 5s"), "{said}{}", err(&done));
    let fast = said.lines().next().unwrap();
    assert!(fast.starts_with("fast against slow: "), "{said}");
    assert!(fast.contains("failover is") && fast.contains(" s shorter"), "{fast}");
    assert!(said.contains("same against slow: nothing differs beyond chance."), "{said}");
    let chart = fs::read_to_string(folder.join("target/tribunal/compare/charts/availability.svg")).unwrap();
    assert!(chart.contains("<polygon") && chart.contains("crash"), "it has the spread and the fault");
}

#[test]
fn comparisons_and_sweeps_name_a_fault_that_did_not_happen() {
    let folder = scratch("compared-notes");
    let late = SLOW.replace("at = \"2s\"", "when = { acknowledged = \"orders/0\", at_least = 1000 }");
    fs::write(folder.join("slow.toml"), SLOW).unwrap();
    fs::write(folder.join("late.toml"), &late).unwrap();
    let said = out(&tribunal(&folder, &["compare", "slow.toml", "late.toml", "--seed", "1"]));
    assert!(said.lines().any(|line| line.starts_with("  note: late.toml: ") && line.contains("line 6")), "{said}");
    fs::write(folder.join("late.toml"), late + "sweep = { knob = 'cluster.session_timeout', values = ['2s', '3s'] }")
        .unwrap();
    let said = out(&tribunal(&folder, &["sweep", "late.toml", "--seed", "1"]));
    assert_eq!(said.matches("line 6").count(), 1, "{said}");
    let said = out(&tribunal(&folder, &["compare", "slow.toml", "slow.toml", "--seed", "1"]));
    assert!(said.contains("  note: outages and stalls are measured with shortened timeouts"), "{said}");
}

#[test]
fn a_folder_of_seeds_is_one_side_and_what_was_not_observed_is_not_zero() {
    let folder = scratch("compared-folders");
    fs::write(folder.join("slow.toml"), SLOW).unwrap();
    let idle = "name = \"idle\"\nduration = \"2s\"\ntopic = [{ name = \"t\" }]\nworkload = [{ kind = \"consumer\", topic = \"t\" }]\n";
    fs::write(folder.join("idle.toml"), idle).unwrap();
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
