//! Exit code 0 means that the scenario was tested.

use std::fs;

use crate::answers::{with_scenario, words};
use crate::serve_scenario::serve;
use crate::support::{err, out, scratch};

const HEAD: &str = "name = 's'\nseeds = '0..2'\nduration = '2s'\n\
    cluster = { defaults = 'short', behaviour = 'kafka', fault_atlas = false }\n\
    topic = [{ name = 't', replication = 3, min_insync = 2 }]\n";
const WRITER: &str = "workload = [{ kind = 'producer', topic = 't', rate = '10/s' }]\n";
const NEVER: &str = "{ when = { acknowledged = 't/0', at_least = 999 }, pause = { broker = 'any' } }";

/// Runs a command on the scenario, and requires its exit code and a text in its output.
#[track_caller]
fn ends(name: &str, rest: &str, command: &str, code: i32, text: &str) {
    let folder = with_scenario(&format!("untested-{name}"), &format!("{HEAD}{rest}"));
    fs::copy(folder.join("s.toml"), folder.join("other.toml")).unwrap();
    let ran = words(&folder, command);
    let said = out(&ran) + &err(&ran);
    assert_eq!(ran.status.code(), Some(code), "{said}");
    assert!(said.contains(text), "{said}");
}

#[test]
fn a_fault_that_happens_in_no_seed_is_inconclusive_in_every_command() {
    let rest = format!("{WRITER}fault = [{{ at = '1s', pause = {{ broker = 'any' }} }}, {NEVER}]");
    for command in [
        "run s.toml --no-report",
        "run s.toml --no-report --seed 0",
        "sweep s.toml --seeds 0..1 --knob cluster.session_timeout --values 3s,6s",
        "compare s.toml other.toml --seeds 0..1",
    ] {
        ends("fault", &rest, command, 120, "not tested: a fault at line 7 was not injected");
    }
}

#[test]
fn an_objective_that_java_may_miss_is_inconclusive() {
    let scenario = "name = 's'\ncluster = { defaults = 'kafka', behaviour = 'kafka', fault_atlas = false, offsets_partitions = 1 }\n\
        topic = [{ name = 't', replication = 3, min_insync = 2 }]\n\
        workload = [{ kind = 'producer', topic = 't', rate = '4/s', for = '12s', acks = 1 }, \
            { kind = 'group', group = 'g', topics = ['t'], members = 1, protocol = 'consumer' }]\n\
        fault = [{ at = '6s', partition = { isolate = 'leader:t/0' }, heal_after = '3s' }]\n";
    for (expect, code) in [("", 0), ("expect = { consumer_lag = 1000 }", 120)] {
        let folder = with_scenario("untested-java", &format!("{scenario}{expect}"));
        let ran = words(&folder, "run s.toml --seed 0 --no-report");
        assert_eq!(ran.status.code(), Some(code), "{}", out(&ran));
    }
}

#[test]
fn a_hunt_of_a_file_whose_fault_never_happens_is_inconclusive() {
    ends("hunt", &format!("{WRITER}fault = [{NEVER}]"), "hunt s.toml --seeds 0..2 --no-report", 120, "inconclusive");
}

#[test]
fn random_faults_that_are_never_drawn_are_inconclusive() {
    let rest = format!("{WRITER}fault = [{{ random = {{ kinds = ['crash'], mean_interval = '10h' }} }}]");
    ends("random", &rest, "run s.toml --no-report", 120, "has drawn no fault");
}

#[test]
fn a_fault_of_a_disk_is_tested_only_if_an_operation_fails() {
    for (fault, code, text) in [
        ("disk = { broker = 'broker 2', fail = 'rename' }", 120, "had no such operation"),
        ("disk = { broker = 'broker 2', fail = 'append' }", 0, "PASS"),
        ("full_disk = { broker = 'broker 2', free = 1000000 }", 120, "all writes fitted"),
        ("full_disk = { broker = 'broker 2', free = 0 }", 0, "PASS"),
    ] {
        let rest = format!("{WRITER}fault = [{{ at = '1s', for = '500ms', {fault} }}]");
        ends("disk", &rest, "run s.toml --no-report", code, text);
    }
}

#[test]
fn a_fault_that_happens_in_some_seeds_is_tested() {
    let crashes = "{ at = '500ms', crash = { broker = 'any' }, restart_after = '1s' },
        { at = '600ms', crash = { broker = 'broker 1' }, restart_after = '1s' }";
    let rest = format!("{WRITER}fault = [{crashes}]");
    ends("some", &rest, "run s.toml --no-report --seeds 0..8", 0, "hit no process");
}

#[test]
fn a_failure_wins_over_an_untested_fault() {
    let rest = format!("{WRITER}fault = [{NEVER}]\nexpect = {{ at_most = [{{ event = 'record-sent', count = 1 }}] }}");
    ends("failure", &rest, "run s.toml --no-report", 100, "FAIL");
}

#[test]
fn a_run_without_an_acknowledged_record_is_inconclusive_unless_that_is_expected() {
    let why = "no acknowledged record";
    ends("no-writer", "workload = [{ kind = 'consumer', topic = 't' }]", "run s.toml --no-report", 120, why);
    let too_large = "workload = [{ kind = 'producer', topic = 't', rate = '2/s', value_size = 1100000 }]\n";
    ends("refused", too_large, "run s.toml --no-report", 120, why);
    let expected = format!("{too_large}expect = {{ sometimes = ['record-failed'] }}");
    ends("expected", &expected, "run s.toml --no-report", 0, "PASS");
    let aborts =
        "workload = [{ kind = 'producer', topic = 't', rate = '10/s', transactional_id = 'x', abort_percent = 100 }]";
    ends("aborts", aborts, "run s.toml --no-report --seed 0", 0, "PASS");
}

#[test]
fn a_bound_without_a_figure_is_inconclusive() {
    let rest = format!("{WRITER}expect = {{ at_most = [{{ records = 'skipped', count = 0 }}] }}");
    ends("bound", &rest, "run s.toml --no-report", 120, "the run has no such figure");
}

#[test]
fn a_property_that_is_forbidden_by_name_covers_every_client() {
    let rest = "workload = [{ kind = 'producer', topic = 't', rate = '10/s', idempotent = false }]\n\
        fault = [{ at = '1s', request = { api = 'Produce', close = true, applied = true, times = 1 } }]\n\
        expect = { also_never = ['duplicate'] }";
    ends("forbidden", rest, "run s.toml --no-report --seed 0", 100, "the scenario forbids `duplicate`");
}

#[test]
fn a_served_run_needs_its_faults_but_no_records() {
    let quiet = "name = 's'\ncluster = { brokers = 1, behaviour = 'kafka' }\n";
    for (rest, code, text) in [
        ("", 0, "PASS"),
        ("fault = [{ at = '1h', pause = { broker = 'any' } }]", 120, "the fault at line 3 was not injected"),
        ("expect = { also_never = ['unseen'] }", 120, "`unseen` is not checked"),
    ] {
        let output = serve(&scratch("untested-served"), &format!("{quiet}{rest}"), &["--", "true"]).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{}", err(&output));
        assert!(err(&output).contains(text), "{}", err(&output));
    }
}
