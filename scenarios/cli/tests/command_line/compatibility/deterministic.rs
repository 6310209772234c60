//! What releases have stored of programs and of Apache Kafka in simulated time.

use super::{RELEASES, exits, read, stored};
use crate::support::{out, own_broker};

/// The fault and the harm of each release's finding. That of fef26c1a has episodes.
const FINDINGS: [(&str, &str); RELEASES.len() - 4] = [
    ("MESSAGE_TOO_LARGE", "1 missing of 4"),
    ("NOT_LEADER_OR_FOLLOWER", "3 missing of 19"),
    ("MESSAGE_TOO_LARGE", "1 missing of 4"),
    ("MESSAGE_TOO_LARGE", "1 missing of 4"),
];

#[test]
fn run_folders_and_hunt_records_open() {
    for (release, (fault, _)) in RELEASES[4..].iter().zip(FINDINGS) {
        let folder = stored(release, "deterministic-folders");
        for (what, shows) in
            [("deterministic-run", fault), ("deterministic-hunt.json", "NOT_ENOUGH_REPLICAS"), ("kafka-run", "4.1.1")]
        {
            let page = out(&exits(&folder, &format!("report {what}"), &[0]));
            assert!(read(folder.join(page.trim())).contains(shows), "{what}");
        }
        for run in ["deterministic-run", "kafka-run"] {
            for format in ["csv", "edn", "jsonl"] {
                exits(&folder, &format!("export {run} --as {format}"), &[0]);
            }
            exits(&folder, &format!("diff {run} {run}"), &[0]);
        }
        exits(&folder, "merge deterministic-hunt.json", &[100]);
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_finding_fails_again_and_its_accepted_cause_still_matches() {
    let mut hunted = std::collections::BTreeSet::new();
    for (release, (_, harm)) in RELEASES[4..].iter().zip(FINDINGS) {
        let folder = stored(release, "deterministic-finding");
        crate::deterministic::compile(&folder, "relay", &read(super::fixture("relay", "relay.c")));
        for finding in ["deterministic-finding.toml --seed 0x0", "deterministic-run"] {
            let replayed = exits(&folder, &format!("replay --deterministic {finding} --no-report"), &[100]);
            assert!(out(&replayed).contains(harm), "{replayed:?}");
        }
        // A hunt takes seconds, and would be the same for two releases that have printed the same causes.
        let accepted: std::collections::BTreeSet<String> =
            read(folder.join("accept.toml")).lines().map(str::to_owned).collect();
        if !hunted.insert(accepted) {
            continue;
        }
        // The relay reads only partition 0, which 29bac800 could not find.
        let scenario =
            read(super::fixture("relay", "relay.toml")).replace("command =", "never = ['more-partitions'], command =");
        std::fs::write(folder.join("relay.toml"), own_broker(scenario)).unwrap();
        // The accepted cause is a fault at a request. The other faults would take three times as long.
        let hunt = "hunt --deterministic --scenario relay.toml --single-faults --requests-only --accept accept.toml -j 1 --budget 10m";
        assert!(out(&exits(&folder, hunt, &[0])).contains("The relay may lose records."));
    }
}

#[test]
fn a_service_hunt_and_a_run_with_postgresql_open() {
    for release in &RELEASES[5..] {
        let folder = stored(release, "service-folders");
        for (what, shows) in
            [("deterministic-hunt.json", "partition"), ("postgres-run", "automatic recovery in progress")]
        {
            let page = out(&exits(&folder, &format!("report {what}"), &[0]));
            assert!(read(folder.join(page.trim())).contains(shows), "{what}");
        }
        exits(&folder, "export postgres-run --as jsonl", &[0]);
    }
}
