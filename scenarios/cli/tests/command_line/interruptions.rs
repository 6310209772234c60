//! Ctrl-C and SIGTERM: a command keeps what it has, says that it was interrupted, and does not pass.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::support::{TRIBUNAL, err, lines, out, own_broker, scratch};

const LOSSY: &str = "name = 'lossy'\nseeds = '0..1'\ncluster = { fault_atlas = false }\n\
    topic = [{ name = 'orders', replication = 3, min_insync = 2 }]\n\
    workload = [{ kind = 'producer', topic = 'orders', acks = 1, rate = '5/s', for = '8s' }]\n\
    fault = [{ at = '1s', partition = { isolate = 'leader:orders/0' }, heal_after = '5s' }]\n";
const FOR_CI: &str = "--junit junit.xml --github";

/// A folder with `lossy.toml`, which fails, and `endless.toml`, whose only run takes hours.
fn with_scenarios(test: &str) -> PathBuf {
    let folder = scratch(test);
    let endless = LOSSY.replace("lossy", "endless").replace("acks = 1", "acks = 'all'").replace("'8s'", "'200h'");
    fs::write(folder.join("lossy.toml"), own_broker(LOSSY)).unwrap();
    fs::write(folder.join("endless.toml"), own_broker(endless)).unwrap();
    folder
}

/// Sends a signal twice, as `timeout` does, once the command has made `file`.
fn interrupted(folder: &Path, words: &str, file: &str, signal: Signal) -> Output {
    let mut command = Command::new(TRIBUNAL);
    command.args(words.split(' ')).current_dir(folder).env("GITHUB_STEP_SUMMARY", "summary.md");
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    while !folder.join(file).exists() {
        assert_eq!(child.try_wait().unwrap(), None, "{words}");
        std::thread::sleep(Duration::from_millis(5));
    }
    (0..2).for_each(|_| kill_process(Pid::from_child(&child), signal).unwrap());
    let output = child.wait_with_output().unwrap();
    assert!(err(&output).contains("interrupted: the results are incomplete"), "{output:?}");
    if words.contains(FOR_CI) {
        assert!(read(folder, "junit.xml").contains(r#"<testcase name="interrupted""#));
        assert!(read(folder, "summary.md").contains("was interrupted"));
    }
    output
}

fn read(folder: &Path, file: &str) -> String {
    fs::read_to_string(folder.join(file)).unwrap()
}

#[test]
fn an_interrupted_run_keeps_its_failures() {
    let folder = with_scenarios("interrupted-run");
    let words = format!("run lossy.toml endless.toml --no-fail-fast -j 1 --out o {FOR_CI}");
    let output = interrupted(&folder, &words, "o/endless/0x0", Signal::TERM);
    assert_eq!(output.status.code(), Some(100));
    assert!(out(&output).contains("1 failed · 1 inconclusive"), "{output:?}");
    assert!(read(&folder, "junit.xml").contains(r#"type="lost-write""#));
    assert!(read(&folder, "summary.md").contains("| lossy | **FAIL in 1 of 1 seed** |"));
    assert!(read(&folder, "o/run.html").contains("was interrupted"));
}

#[test]
fn an_interrupted_run_neither_passes_nor_misses_its_expectations() {
    let folder = with_scenarios("interrupted-json");
    fs::write(
        folder.join("endless.toml"),
        own_broker(read(&folder, "endless.toml") + "expect = { must = ['lost-write'] }"),
    )
    .unwrap();
    let output = interrupted(&folder, "run endless.toml --out o --message-format json", "o/endless/0x0", Signal::INT);
    assert_eq!((output.status.code(), lines(&output, "interrupted").len()), (Some(120), 1));
    assert_eq!(lines(&output, "summary")[0]["exit"], 120);
}

/// A limit ends a run as a signal does, but at a known time.
#[test]
fn a_run_that_is_cut_short_has_its_figures_so_far() {
    let folder = with_scenarios("figures-so-far");
    let mut command = Command::new(TRIBUNAL);
    command.args(["run", "endless.toml", "--out", "o"]).current_dir(&folder).env("TRIBUNAL_MEMORY_LIMIT", "1MiB");
    fs::write(
        folder.join("endless.toml"),
        own_broker(read(&folder, "endless.toml").split("fault = [").next().unwrap()),
    )
    .unwrap();
    let said = out(&command.output().unwrap());
    // The last send is still under way, which does not make it unavailable.
    assert!(said.contains(" s: acknowledged ") && said.contains(" · lost unknown · availability 100% · "), "{said}");
    assert!(read(&folder, "o/endless/0x0/verdict.json").contains("figures_so_far"));
}

#[test]
fn an_interrupted_sweep_keeps_its_finished_values() {
    let folder = with_scenarios("interrupted-sweep");
    let sweep = "sweep = { knob = 'workload.for', values = ['8s', '200h'] }";
    fs::write(folder.join("s.toml"), own_broker(read(&folder, "endless.toml") + sweep)).unwrap();
    let output = interrupted(&folder, "sweep s.toml -j 1 --out o", "o/endless/runs/1", Signal::TERM);
    assert_eq!(output.status.code(), Some(120));
    assert!(read(&folder, "o/endless/compare.csv").contains("8s"));
    let page = read(&folder, "o/endless/compare.html");
    assert!(page.contains("1 of 2 runs was cut short") && !page.contains("No setting differs"));
}

#[test]
fn an_interrupted_hunt_without_a_finding_is_inconclusive() {
    let folder = with_scenarios("interrupted-hunt");
    fs::write(folder.join("s.toml"), own_broker(LOSSY.replace("acks = 1", "acks = 'all'"))).unwrap();
    let output = interrupted(&folder, &format!("hunt s.toml --budget 1h -j 1 --out o {FOR_CI}"), "o", Signal::INT);
    assert_eq!(output.status.code(), Some(120));
    assert!(read(&folder, "o/hunt.html").contains(">INCONCLUSIVE<"));
}

#[test]
fn an_interrupted_check_keeps_its_counterexample() {
    let folder = scratch("interrupted-check");
    let output = interrupted(
        &folder,
        &format!("check leader-changes quorum-3 --bug KAFKA-13141 --out o {FOR_CI}"),
        "o",
        Signal::TERM,
    );
    assert_eq!(output.status.code(), Some(100));
    assert!(read(&folder, "o/check.html").contains("tribunal replay"));
}

#[test]
fn a_served_command_that_ends_well_at_a_signal_has_not_passed() {
    let folder = scratch("interrupted-serve");
    fs::write(folder.join("s.sh"), "trap 'exit 0' TERM; touch ready; while :; do sleep 0.05; done").unwrap();
    let words = format!("serve --listen=127.0.0.1:0 {FOR_CI} -- sh s.sh");
    assert_eq!(interrupted(&folder, &words, "ready", Signal::TERM).status.code(), Some(120));
}
