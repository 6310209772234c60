//! Plans with each kind of settings, and counterexamples with operations, which releases have stored from ec4018cc on.

use serde_json::Value;
use tribunal_language::Plan;

use super::{RELEASES, exits, fixture, read, stored};
use crate::support::{lines, out};

const PLANS: [&str; 3] = ["default-settings", "kafka-defaults", "replica-lists"];

fn releases() -> &'static [&'static str] {
    &RELEASES[7..]
}

fn violated_properties(verdict: &Value) -> Vec<&Value> {
    verdict["violations"].as_array().unwrap().iter().map(|violation| &violation["property"]).collect()
}

/// A later build may have other defaults, which must not reach a stored plan.
#[test]
fn a_plan_keeps_its_settings_and_replica_lists() {
    for release in releases() {
        for name in PLANS {
            let path = fixture(release, &format!("stored/plans/{name}/plan.toml"));
            let written: toml::Table = read(path.clone()).parse().unwrap();
            let loaded: toml::Table = Plan::load(&path).unwrap().to_toml().parse().unwrap();
            for (key, value) in written["cluster"].as_table().unwrap() {
                assert_eq!(loaded["cluster"].get(key), Some(value), "{name}: {key}");
            }
        }
    }
}

#[test]
fn a_plan_replays_to_its_stored_verdict() {
    for release in releases() {
        let folder = stored(release, "plans").join("plans");
        for name in PLANS {
            let verdict: Value = serde_json::from_str(&read(folder.join(name).join("verdict.json"))).unwrap();
            let replayed =
                exits(&folder, &format!("replay {name}/plan.toml --no-report --message-format json"), &[100]);
            assert_eq!(violated_properties(&lines(&replayed, "run")[0]), violated_properties(&verdict), "{name}");
        }
    }
}

/// The violation needs the DeleteRecords, which ec4018cc has stored as a timer of class 255.
#[test]
fn a_counterexample_with_operations_replays_to_its_violation() {
    for release in releases() {
        let folder = stored(release, "operations");
        let printed = out(&exits(&folder, "replay counterexample-with-operations.toml --no-report", &[100]));
        assert!(printed.contains("b1 has high watermark 0 below its log start 1"), "{printed}");
    }
}
