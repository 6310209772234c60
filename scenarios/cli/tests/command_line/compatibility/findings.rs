//! Dense findings, the findings of suites, and the folders of `check` and `compare`, which releases have stored from 8e6612b9 on.

use std::path::Path;

use super::{RELEASES, exits, read, stored};
use crate::support::out;

/// The step at which the path of the relay's lost record differs from that of another.
const FIRST_DIFFERENCE: &str = "sends it to out/0: NOT_ENOUGH_REPLICAS";
/// The harm of each release's dense finding.
const DENSE_HARMS: [&str; RELEASES.len() - 6] = ["3 missing of 4", "9 missing of 19"];
const TEST_OUTPUT: &str = "TestOrder: the order is written twice";

fn releases() -> &'static [&'static str] {
    &RELEASES[6..]
}

/// Runs a command, which must end with this code and print these texts.
#[track_caller]
fn prints(folder: &Path, line: &str, code: i32, texts: &[&str]) {
    let printed = out(&exits(folder, line, &[code]));
    assert!(texts.iter().all(|text| printed.contains(text)), "{line}: {texts:?}: {printed}");
}

/// Runs a command that prints the path of a file, which must have these texts.
#[track_caller]
fn writes(folder: &Path, line: &str, texts: &[&str]) {
    let written = read(folder.join(out(&exits(folder, line, &[0])).trim()));
    for text in texts {
        assert!(written.contains(text), "{line}: {text}");
    }
}

#[test]
fn a_dense_finding_keeps_its_path() {
    for (release, harm) in releases().iter().zip(DENSE_HARMS) {
        let folder = stored(release, "dense-folders");
        writes(&folder, "report dense-run", &[FIRST_DIFFERENCE, "class=\"sequence\""]);
        writes(&folder, "export dense-run --as ticket", &[FIRST_DIFFERENCE, harm]);
        writes(&folder, "report dense-hunt.json", &[FIRST_DIFFERENCE, "17 faults in 1 dense trial"]);
        prints(&folder, "merge dense-hunt.json", 100, &[FIRST_DIFFERENCE, "17 faults in 1 dense trial"]);
    }
}

#[test]
fn a_suites_finding_keeps_its_test() {
    for release in releases() {
        let folder = stored(release, "suite-folders");
        writes(&folder, "report suite-run", &[TEST_OUTPUT]);
        writes(&folder, "report suite-hunt.json", &[TEST_OUTPUT, "in TestOrder"]);
        prints(&folder, "merge suite-hunt.json", 110, &["FAIL TestOrder: the command has failed", "lost response"]);
    }
}

#[test]
fn the_counterexamples_of_check_show_their_harm() {
    for release in releases() {
        let folder = stored(release, "check");
        for (file, code, harm) in [
            ("duplicated", 100, "duplicated record"),
            ("lost", 100, "acknowledged records were lost"),
            ("offset-changed", 100, "inconsistent-offsets"),
            ("reordered", 0, "· reordered "),
            ("writes-stop", 100, "acknowledged no write"),
        ] {
            prints(&folder, &format!("run check/orders/{file}.toml --no-report"), code, &[harm]);
        }
        // The plan depends on exact timing, so another build may miss the violation.
        let replayed = exits(&folder, "replay check/replica/plan.toml --no-report", &[100, 122]);
        assert!(replayed.status.code() == Some(122) || out(&replayed).contains("strong-isr"), "{replayed:?}");
    }
}

#[test]
fn the_runs_of_compare_open_and_its_columns_remain() {
    for release in releases() {
        let folder = stored(release, "compare");
        let released = read(folder.join("compare/compare.csv"));
        let runs = "compare/sim/isolated-leader compare/turmoil/isolated-leader";
        writes(&folder, &format!("report --compare {runs} --out compare"), &["turmoil", "lost-write"]);
        let current = read(folder.join("compare/compare.csv"));
        let rows = |table: &str| -> Vec<Vec<String>> {
            table.lines().map(|row| row.split(',').map(str::to_owned).collect()).collect()
        };
        let (released, current) = (rows(&released), rows(&current));
        let cell = |table: &[Vec<String>], column: &str| {
            let at = table[0].iter().position(|name| name == column).unwrap_or_else(|| panic!("no column {column}"));
            table[1][at].clone()
        };
        assert!(released[0].iter().all(|column| current[0].contains(column)), "{current:?}");
        // The first row of both tables is the same run.
        for column in ["seed", "lost", "duplicated", "did_not_hold"] {
            assert_eq!(cell(&current, column), cell(&released, column), "{column}");
        }
        prints(&folder, "replay compare/sim/isolated-leader/0x0 --no-report", 100, &["reproduced: lost-write fails"]);
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod with_programs {
    use std::path::PathBuf;
    use std::process::Command;

    use super::super::{fixture, stored};
    use super::{DENSE_HARMS, FIRST_DIFFERENCE, TEST_OUTPUT, prints, releases};

    const HUNT: &str = "hunt --deterministic -j 1 --budget 10m --no-report";
    const STARTS_OVER: &str = "another build, so all faults are tried again";

    /// A copy of what a release has stored, with the program that is compiled from this file.
    fn with_program(release: &str, source: &str, name: &str) -> PathBuf {
        let folder = stored(release, &format!("with-{name}"));
        let compiled = Command::new("cc").arg(fixture("", source)).arg("-o").arg(folder.join(name)).status();
        assert!(compiled.unwrap().success());
        folder
    }

    #[test]
    #[ignore = "long; `.ci/run` runs it"]
    fn a_dense_finding_fails_again_and_its_hunt_continues() {
        for (release, harm) in releases().iter().zip(DENSE_HARMS) {
            let folder = with_program(release, "relay/relay.c", "relay");
            let replay = |what: &str| format!("replay --deterministic {what} --no-report");
            for finding in ["dense-finding.toml --seed 0x0", "dense-run"] {
                prints(&folder, &replay(finding), 100, &[harm, FIRST_DIFFERENCE]);
            }
            // Only the input of the trial's episodes makes so many records.
            prints(&folder, &replay("dense-trial.toml --seed 0x0"), 100, &["missing of 134", "which is lost"]);
            std::fs::copy(fixture("relay", "relay.toml"), folder.join("relay.toml")).unwrap();
            let continued = format!("{HUNT} --scenario relay.toml --fail-fast --continue dense-hunt.json");
            prints(&folder, &continued, 100, &[STARTS_OVER, "FAIL at-least-once"]);
        }
    }

    #[test]
    #[ignore = "long; `.ci/run` runs it"]
    fn a_suites_finding_fails_again_and_is_accepted() {
        for release in releases() {
            let folder = with_program(release, "suite/suite.c", "shop.test");
            for finding in ["suite-finding.toml --seed 0x0", "suite-run"] {
                prints(&folder, &format!("replay --deterministic {finding} --no-report"), 100, &[TEST_OUTPUT]);
            }
            let hunt = |flags: &str| format!("{HUNT} --brokers 1 --create orders:1:1 {flags} -- ./shop.test");
            prints(&folder, &hunt("--fail-fast --continue suite-hunt.json"), 100, &[STARTS_OVER, TEST_OUTPUT]);
            prints(&folder, &hunt("--single-faults --accept suite-accept.toml"), 0, &["This mistake is known."]);
        }
    }
}
