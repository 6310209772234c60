//! The client runs scenarios of the catalog, and its findings repeat.

use std::process::Command;

use tribunal::files;
use tribunal::plan::Plan;
use tribunal::run::{How, World, judge};
use tribunal::world::KernelWorld;

/// Runs the program with this usage of the client. Returns its exit code and what it has printed.
fn barnabas(usage: &str, arguments: &[&str]) -> (Option<i32>, String) {
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_barnabas"));
    command.args(arguments).args(["--no-report", "--out"]).arg(out.path());
    let output = command.env("BARNABAS_USAGE", usage).output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only on Linux does a seed repeat its run with this client")]
fn it_has_the_same_trace_each_time() {
    let run = ["run", "leader-crash-keeps-acknowledged-records", "--seed", "0", "--check-determinism"];
    let (code, said) = barnabas("careful", &run);
    assert_eq!(code, Some(0), "{said}");
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn it_produces_commits_and_reads_in_a_group_with_the_same_trace_each_time() {
    for scenario in [
        "leader-crash-keeps-acknowledged-records",
        "transactions-amid-failures-are-atomic",
        "crashed-members-hand-over-their-partitions",
    ] {
        let (code, said) = barnabas("careful", &["run", scenario, "--seeds", "0..2", "--check-determinism"]);
        assert_eq!(code, Some(0), "{said}");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "only on Linux does a seed repeat its run with this client")]
fn each_finding_repeats_and_holds_with_our_own_clients() {
    for (name, property) in [
        ("empty-batch-stops-a-consumer", "group-stuck"),
        ("failed-poll-drops-records", "group-missed"),
        ("new-owner-ignores-pending-offsets", "exactly-once"),
        ("producer-stays-with-a-dead-leader", "served-in-time"),
    ] {
        let path = format!("{}/findings/{name}.toml", env!("CARGO_MANIFEST_DIR"));
        let (code, said) = barnabas("plain", &["run", &path]);
        assert!(code == Some(100) && said.contains(&format!("  {property}: ")), "{said}");
        let plan = Plan::parse(files::load(path.as_ref()).unwrap()).unwrap();
        let [violations, ..] = judge(&plan.expect, KernelWorld.run(&plan, &How::default()).unwrap().violations);
        assert!(violations.is_empty(), "{name}: {violations:?}");
    }
}
