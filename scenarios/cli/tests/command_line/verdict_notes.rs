//! What a verdict says about the checks that did not apply, and the bounds on what clients saw.

use std::fs;

use crate::support::{out, own_broker, scratch, tribunal};

/// A member crashes before its automatic commit, so its group gets records again.
const REDELIVERY: &str = "duration = '6s'\ncluster = { brokers = 1 }\ntopic = [{ name = 't' }]\n\
    workload = [{ kind = 'producer', topic = 't', rate = '50/s', idempotent = false }, \
    { kind = 'group', group = 'g', topics = ['t'], members = 1, commit = 'auto', commit_interval = '3s' }]\n\
    fault = [{ at = '2s', crash = { broker = 'member 0 of g' }, restart_after = '1s' }]\n";

#[track_caller]
fn run(name: &str, scenario: &str, flags: &[&str], code: i32) -> String {
    let folder = scratch(&format!("verdict-notes-{name}"));
    fs::write(folder.join("s.toml"), own_broker(format!("name = 's'\n{scenario}"))).unwrap();
    let ran = tribunal(&folder, &[&["run", "s.toml", "--no-report"], flags].concat());
    assert_eq!(ran.status.code(), Some(code), "{ran:?}");
    out(&ran)
}

#[test]
fn a_named_property_that_does_not_apply_gets_a_note() {
    let text = format!("{REDELIVERY}expect = {{ also_never = ['group-repeated', 'duplicate'] }}");
    let said = run("named", &text, &["--seeds", "0..2"], 0);
    assert!(said.contains("not checked for group g: `group-repeated`"), "{said}");
    assert!(said.contains("not checked: `duplicate` (needs an idempotent producer)"), "{said}");
    assert!(!run("unnamed", REDELIVERY, &["--seed", "0"], 0).contains("not checked"));
}

#[test]
fn redelivered_records_can_be_bounded() {
    let bound =
        |count| format!("{REDELIVERY}expect = {{ at_most = [{{ records = 'redelivered', count = {count} }}] }}");
    assert!(run("none", &bound(0), &["--seed", "0"], 100).contains("redelivered records, and the scenario allows 0"));
    run("many", &bound(200), &["--seed", "0"], 0);
}

#[test]
fn errors_can_be_forbidden_by_name_or_as_fatal() {
    for (injected, bound, code) in [
        ("PRODUCER_FENCED", "error = 'fatal'", 100),
        ("NOT_COORDINATOR", "error = 'fatal'", 0),
        ("NOT_COORDINATOR", "error = 'NOT_COORDINATOR', request = 'EndTxn'", 100),
        ("NOT_COORDINATOR", "error = 'NOT_COORDINATOR', request = 'Produce'", 0),
    ] {
        let text = format!(
            "duration = '3s'\ncluster = {{ brokers = 1 }}\ntopic = [{{ name = 't' }}]\n\
             workload = [{{ kind = 'producer', topic = 't', rate = '20/s', transactional_id = 'x' }}]\n\
             fault = [{{ at = '1s', request = {{ api = 'EndTxn', error = '{injected}', times = 1 }} }}]\n\
             expect = {{ at_most = [{{ {bound}, count = 0 }}] }}"
        );
        assert_eq!(run("errors", &text, &["--seed", "0"], code).contains("occurs 1 time"), code == 100);
    }
}

#[test]
fn a_pass_with_lost_records_says_why_they_are_allowed() {
    let text = "duration = '8s'\ntopic = [{ name = 't', replication = 3 }]\n\
        workload = [{ kind = 'producer', topic = 't', rate = '20/s', acks = 1 }]\n\
        fault = [{ at = '1s', partition = { isolate = 'leader:t/0', clients = false }, heal_after = '6s' }]\n";
    let allowed = format!("{text}expect = {{ allow = ['lost-write', 'unseen', 'inconsistent-offsets'] }}");
    assert!(run("allowed", &allowed, &["--seed", "0"], 0).contains("lost records, because `lost-write` is in `allow`"));
    let excused = format!("{text}expect = {{ excuse = ['unreplicated-write'] }}");
    assert!(run("excused", &excused, &["--seed", "0"], 0).contains("excused cases: unreplicated-write ×"));
    let folder = scratch("verdict-notes-hunt");
    fs::write(folder.join("s.toml"), own_broker(format!("name = 's'\n{excused}"))).unwrap();
    let share = |words: &[&str]| {
        out(&tribunal(&folder, words)).lines().find(|line| line.contains("excused by")).map(str::to_owned)
    };
    let hunted = share(&["hunt", "s.toml", "--seeds", "0..2", "--no-report", "--out", "h"]).unwrap();
    assert!(hunted.contains("unreplicated-write: ") && hunted.contains("%), in "), "{hunted}");
    assert_eq!(share(&["merge", "h", "h"]), Some(hunted));
}

#[test]
fn an_early_deletion_is_found_at_every_phase_of_the_retention_timer() {
    let text = "duration = '12s'\ncluster = { brokers = 1, retention_check = '10s' }\n\
        topic = [{ name = 't', retention_ms = 18000, segment_ms = 1000 }]\nworkload = [{ kind = 'producer', topic = 't', rate = '5/s' }]";
    for seed in ["0", "1", "2", "3", "4"] {
        assert!(run("early", text, &["--seed", seed, "--bug", "early-retention"], 100).contains("retained-as-set"));
    }
}
