//! An acknowledged record that is missing fails a run, and the line that the run prints accepts it.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use crate::answers::{with_scenario, words};
use crate::serve::produce_with;
use crate::serve_scenario::{Served, brokers, serve};
use crate::support::{err, out, scratch};

const HEAD: &str = "name = 's'\nduration = '12s'\n\
    cluster = { defaults = 'short', behaviour = 'kafka', fault_atlas = false, retention_check = '500ms' }\n";
const KEPT: &str = "{ name = 't', replication = 3, min_insync = 2, retention_ms = 3600000 }";
const SHORT_LIVED: &str = "{ name = 't', replication = 3, min_insync = 2, retention_ms = 2000, segment_ms = 500 }";
const GROUP: &str = "kind = 'group', group = 'g', topics = ['t'], members = 1";
const AWAY: &str = "{ at = '4s', crash = { broker = 'member 0 of g' }, restart_after = '7s' }";

fn scenario(topic: &str, producer: &str, reader: &str, faults: &str) -> String {
    let producer = format!("{{ kind = 'producer', topic = 't', rate = '10/s', {producer} }}");
    format!("{HEAD}topic = [{topic}]\nworkload = [{producer}, {reader}]\nfault = [{faults}]\n")
}

/// Requires that the run fails and prints `line`, and that it passes with that line. Returns both outputs.
#[track_caller]
fn fails_until_accepted(name: &str, text: &str, line: &str) -> [String; 2] {
    let folder = with_scenario(&format!("missing-{name}"), text);
    let failed = words(&folder, "run s.toml --seed 0 --no-report");
    let said = out(&failed);
    assert_eq!(failed.status.code(), Some(100), "{said}{}", err(&failed));
    let printed = said.lines().find_map(|line| line.split_once("to accept this harm, write in [expect]: "));
    let (_, printed) = printed.unwrap_or_else(|| panic!("{said}"));
    assert!(printed.starts_with(line), "{said}");
    fs::write(folder.join("s.toml"), format!("{text}[expect]\n{printed}\n")).unwrap();
    let accepted = words(&folder, "run s.toml --seed 0 --no-report");
    assert_eq!(accepted.status.code(), Some(0), "{}{}", out(&accepted), err(&accepted));
    [said, out(&accepted)]
}

#[track_caller]
fn passes(name: &str, text: &str) -> String {
    let ran = words(&with_scenario(&format!("missing-{name}"), text), "run s.toml --seed 0 --no-report");
    assert_eq!(ran.status.code(), Some(0), "{}{}", out(&ran), err(&ran));
    out(&ran)
}

#[test]
fn a_lost_write_names_its_excuse() {
    let cut = "{ at = '2s', partition = { isolate = 'leader:t/0' }, heal_after = '7s' }";
    for acks in ["acks = 0", "acks = 1"] {
        fails_until_accepted("weak", &scenario(KEPT, acks, "", cut), r#"excuse = ["unreplicated-write"]"#);
    }
}

#[test]
fn a_loss_of_every_copy_can_be_accepted() {
    let blackout = "{ at = '4s', crash = { broker = 'all', power = 'lost' }, restart_after = '1s' }";
    fails_until_accepted("blackout", &scenario(KEPT, "acks = 'all'", "", blackout), "");
}

#[test]
fn records_that_a_clock_deletes_are_lost() {
    let jump = "{ at = '6s', clock = { broker = 'leader:t/0', offset = '2h' } }";
    let outputs = fails_until_accepted("clock", &scenario(KEPT, "for = '5s'", "", jump), r#"excuse = ["moved-clock"]"#);
    assert!(outputs.iter().all(|said| said.contains("acknowledged 50 · lost 50")), "{outputs:?}");
}

#[test]
fn a_reader_must_get_records_before_their_deletion() {
    let line = r#"excuse = ["deleted-unread"]"#;
    let group = format!("{{ {GROUP}, commit = 'after' }}");
    fails_until_accepted("retention", &scenario(SHORT_LIVED, "for = '12s'", &group, AWAY), line);
    let pause = "{ at = '3s', pause = { broker = 'client consumer 0' }, for = '4s' }";
    let consumer = "{ kind = 'consumer', topic = 't' }";
    for (name, deletion) in
        [("records", "delete_records = { partition = 't/0' }"), ("topic", "recreate_topic = { topic = 't' }")]
    {
        let faults = format!("{pause}, {{ at = '6s', {deletion} }}");
        fails_until_accepted(name, &scenario(KEPT, "for = '12s'", consumer, &faults), line);
    }
}

#[test]
fn a_group_must_not_go_past_records_after_it_has_begun() {
    let before = format!("{{ {GROUP}, commit = 'before', processing = '300ms' }}");
    let line = r#"excuse = ["commit-before-processing"]"#;
    fails_until_accepted("commit", &scenario(KEPT, "for = '4s'", &before, AWAY), line);
    let latest = format!("{{ {GROUP}, from = 'latest' }}");
    let away = "{ at = '3s', shutdown = { broker = 'members:g' }, restart_after = '8s' }";
    let expiring = scenario(KEPT, "for = '12s'", &latest, away)
        .replace("retention_check", "offsets_retention = '3s', retention_check");
    fails_until_accepted("reset", &expiring, r#"excuse = ["reset-to-end"]"#);
}

#[test]
fn records_that_no_reader_is_owed_may_go() {
    passes("unwanted", &scenario(SHORT_LIVED, "for = '12s'", "", ""));
    passes("read", &scenario(SHORT_LIVED, "for = '12s'", "{ kind = 'consumer', topic = 't' }", ""));
    let late = format!("{{ {GROUP}, from = 'latest', start = '6s' }}");
    passes("late", &scenario(SHORT_LIVED, "for = '12s'", &late, ""));
    let again = "{ at = '6s', recreate_topic = { topic = 't' } }";
    let said = passes("recreated", &scenario(KEPT, "for = '5s'", "{ kind = 'consumer', topic = 't' }", again));
    assert!(said.contains("lost 0"), "{said}");
}

#[test]
fn a_written_fault_outlasts_the_workload() {
    let head = "name = 's'\ncluster = { defaults = 'kafka', behaviour = 'kafka', fault_atlas = false, assignment = { t = [[3]] } }\n\
        topic = [{ name = 't' }]\n\
        workload = [{ kind = 'producer', topic = 't', rate = '5/s', for = '4s' }]\n";
    for fault in [
        "at = '1s', rolling_restart = { every = '5s', down = '1s', stop = 'power-loss' }",
        "at = '6s', crash = { broker = 'broker 3', power = 'lost' }, restart_after = '1s'",
    ] {
        let folder = with_scenario("missing-late", &format!("{head}fault = [{{ {fault} }}]"));
        let ran = words(&folder, "run s.toml --seed 0 --no-report");
        assert!(ran.status.code() == Some(100) && out(&ran).contains("lost 20"), "{}{}", out(&ran), err(&ran));
    }
}

#[test]
fn a_written_fault_outlasts_a_served_program() {
    let text = format!(
        "name = 's'\ntopic = [{KEPT}]\n\
         cluster = {{ behaviour = 'kafka', fault_atlas = false, session_timeout = '2s', heartbeat_interval = '200ms' }}\n\
         fault = [{{ when = {{ acknowledged = 't/0', at_least = 1 }}, partition = {{ isolate = 'leader:t/0' }}, heal_after = '1h' }}]\n"
    );
    let (served, first) = Served::start(serve(&scratch("missing-after-program"), &text, &[]));
    // The program ends long before the isolated leader is replaced.
    let (brokers, mut acknowledged) = (brokers(&first), 0);
    while acknowledged < 5 {
        acknowledged += brokers.iter().filter_map(|broker| produce_with(*broker, "a", 1)).count();
        std::thread::sleep(Duration::from_millis(20));
    }
    let output = served.interrupt();
    assert_eq!(output.status.code(), Some(100), "{}", err(&output));
}

#[test]
fn a_served_program_must_not_lose_a_write() {
    let text = format!(
        "name = 's'\ntopic = [{KEPT}]\n\
         cluster = {{ behaviour = 'kafka', fault_atlas = false, session_timeout = '1s', heartbeat_interval = '200ms' }}\n\
         fault = [{{ when = {{ acknowledged = 't/0', at_least = 1 }}, partition = {{ isolate = 'leader:t/0' }}, heal_after = '1h' }}]\n"
    );
    let line = r#"excuse = ["unreplicated-write"]"#;
    for (expect, code) in [("", 100), (line, 0)] {
        let (served, first) =
            Served::start(serve(&scratch("missing-served"), &format!("{text}[expect]\n{expect}"), &[]));
        // The isolated leader acknowledges records until another broker leads.
        let (brokers, mut leaders) = (brokers(&first), BTreeSet::new());
        while leaders.len() < 2 {
            leaders.extend(brokers.iter().copied().filter(|broker| produce_with(*broker, "a", 1).is_some()));
            std::thread::sleep(Duration::from_millis(20));
        }
        let output = served.interrupt();
        assert_eq!(output.status.code(), Some(code), "{}", err(&output));
        assert_eq!(err(&output).contains(line), code == 100, "{}", err(&output));
    }
}
