//! What it takes for a user's saved regression to pass.

use std::fs;

use crate::answers::words;
use crate::drill_risks::folder_with;
use crate::support::{err, out};

/// Broker 1 has the only replica of a partition, and loses its disk.
const SCENARIO: &str = r#"name = "s"
duration = "3s"
topic = [{ name = "t", replication = 1, min_insync = 1 }]
workload = [{ kind = "producer", topic = "t", rate = "5/s", for = "2s" }]
fault = [{ at = "2s", crash = { broker = "broker 1", disk = "wiped" }, restart_after = "500ms" }]
[cluster]
defaults = "short"
dedicated_controllers = 1
assignment = { t = [[1]] }
"#;

#[test]
fn a_regression_follows_replicas_that_have_moved() {
    let folder = folder_with("regression-moved", "s.toml", SCENARIO);
    let shrunk = words(&folder, "shrink s.toml --seed 0 --max-runs 1 --regressions r");
    assert_eq!(shrunk.status.code(), Some(100), "{shrunk:?}");
    let with = |scenario: String| {
        fs::write(folder.join("s.toml"), scenario).unwrap();
        words(&folder, "run r --settings-from s.toml --no-report")
    };

    let moved = with(SCENARIO.replace("[[1]]", "[[2]]"));
    assert!(moved.status.code() == Some(100) && err(&moved).contains("at nearby targets"), "{moved:?}");
    let said = out(&moved);
    let replay = said.lines().find_map(|line| line.split_once("replay: tribunal ")).unwrap().1;
    assert_eq!(words(&folder, &format!("{replay} --no-report")).status.code(), Some(100));

    let replicated = SCENARIO.replace("replication = 1, min_insync = 1", "replication = 3, min_insync = 2");
    let fixed = with(replicated.replace("[[1]]", "[[1, 2, 3]]"));
    assert!(fixed.status.success(), "{fixed:?}");
}
