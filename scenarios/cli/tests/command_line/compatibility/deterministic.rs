//! What releases have stored of programs and of Apache Kafka in simulated time.

use super::{RELEASES, exits, read, stored};
use crate::support::out;

#[test]
fn run_folders_and_hunt_records_open() {
    for release in &RELEASES[4..] {
        let folder = stored(release, "deterministic-folders");
        for (what, shows) in [
            ("deterministic-run", "MESSAGE_TOO_LARGE"),
            ("deterministic-hunt.json", "NOT_ENOUGH_REPLICAS"),
            ("kafka-run", "4.1.1"),
        ] {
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
    for release in &RELEASES[4..] {
        let folder = stored(release, "deterministic-finding");
        crate::deterministic::compile(&folder, "relay", &read(super::fixture("relay", "relay.c")));
        for finding in ["deterministic-finding.toml --seed 0x0", "deterministic-run"] {
            let replayed = exits(&folder, &format!("replay --deterministic {finding} --no-report"), &[100]);
            assert!(out(&replayed).contains("1 missing of 4"), "{replayed:?}");
        }
        // The relay reads only partition 0, which these releases could not find.
        let scenario =
            read(super::fixture("relay", "relay.toml")).replace("command =", "never = ['more-partitions'], command =");
        std::fs::write(folder.join("relay.toml"), scenario).unwrap();
        let hunt = "hunt --deterministic --scenario relay.toml --single-faults --accept accept.toml -j 1 --budget 10m";
        assert!(out(&exits(&folder, hunt, &[0])).contains("The relay may lose records."));
    }
}

#[test]
fn a_service_hunt_and_a_run_with_postgresql_open() {
    for release in &RELEASES[5..] {
        let folder = stored(release, "service-folders");
        for (what, shows) in [("service-hunt.json", "partition"), ("postgres-run", "automatic recovery in progress")] {
            let page = out(&exits(&folder, &format!("report {what}"), &[0]));
            assert!(read(folder.join(page.trim())).contains(shows), "{what}");
        }
        exits(&folder, "export postgres-run --as jsonl", &[0]);
        exits(&folder, "merge service-hunt.json", &[100]);
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_finding_with_episodes_fails_again() {
    for release in &RELEASES[5..] {
        let folder = stored(release, "episodes");
        crate::deterministic::compile(&folder, "relay", &read(super::fixture("relay", "relay.c")));
        let ran = exits(&folder, "run episode-finding.toml --deterministic --no-report", &[100]);
        assert!(out(&ran).contains("at-least-once"), "{ran:?}");
    }
}
