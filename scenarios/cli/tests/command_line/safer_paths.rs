//! A run gets Kafka's weaknesses, or says where the broker was safer than Kafka.

use std::fs;

use tribunal_common::SaferPath;

use crate::support::{err, out, own_broker, repository, scratch, tribunal};

/// The paths whose notes a passing command prints for a scenario, which it finds in `s.toml`.
fn noted(test: &str, scenario: &str, command: &str) -> Vec<SaferPath> {
    let folder = scratch(&format!("safer-{test}"));
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    let output = tribunal(&folder, &Vec::from_iter(command.split(' ')));
    let text = out(&output) + &err(&output);
    assert!(output.status.success(), "{command}: {text}");
    SaferPath::ALL.iter().copied().filter(|path| text.contains(path.about())).collect()
}

/// The first cells of the tables' rows.
fn situations(text: &str) -> Vec<&str> {
    let cells = text.lines().filter_map(|line| Some(line.strip_prefix("| ")?.split_once(" |")?.0));
    cells.filter(|cell| *cell != "Situation").collect()
}

#[test]
fn the_manual_lists_each_path_with_its_outcome() {
    let page = fs::read_to_string(repository().join("docs/reference/kafka-compatibility.md")).unwrap();
    let rows = |heading: &str| situations(page.split("\n### ").find(|one| one.starts_with(heading)).unwrap());
    let (optional, others): (Vec<SaferPath>, Vec<SaferPath>) =
        SaferPath::ALL.iter().partition(|path| SaferPath::OPTIONAL.contains(path));
    assert_eq!(rows("Weaknesses that a scenario gets"), Vec::from_iter(optional.into_iter().map(SaferPath::situation)));
    assert_eq!(rows("Weaknesses that make a run"), Vec::from_iter(others.into_iter().map(SaferPath::situation)));
}

/// The exit code and the output of a scenario that predicts Kafka.
fn predicted(test: &str, scenario: &str) -> (Option<i32>, String) {
    let folder = scratch(&format!("predicted-{test}"));
    fs::write(folder.join("s.toml"), scenario).unwrap();
    let output = tribunal(&folder, &["run", "s.toml", "--seed", "0", "--no-report"]);
    (output.status.code(), out(&output) + &err(&output))
}

#[test]
fn a_restarted_leader_duplicates_retried_batches() {
    let scenario = "name = 's'\nduration = '8s'\ncluster = { brokers = 1, flush = 'every-write' }\ntopic = [{ name = 't' }]\n\
         workload = [{ kind = 'producer', topic = 't', rate = '5/s' }]\nfault = [\
         { at = '3s', partition = { isolate = 'broker 1', direction = 'out', clients = true }, heal_after = '3s' }, \
         { at = '4s', crash = { broker = 'broker 1', power = 'lost' }, restart_after = '2s' }]";
    let (code, text) = predicted("duplicate", scenario);
    assert!(code == Some(100) && text.contains("written more than once"), "{text}");
}

#[test]
fn a_corrupt_batch_makes_a_run_inconclusive() {
    let scenario = with_faults("{ at = '1s', corrupt = { broker = 'leader:t/0' } }");
    let (code, text) = predicted("corrupt", &format!("duration = '5s'\n{scenario}"));
    assert!(code == Some(120) && text.contains(SaferPath::CorruptBatch.about()), "{text}");
    assert!(text.contains("tribunal run s.toml --seed 0x0 --world kafka:4.1.1 --deterministic"), "{text}");
}

#[test]
fn a_harmless_weakness_lets_a_run_pass() {
    for faults in [
        "{ at = '1s', delete_records = { partition = 't/0' } }, { at = '2s', crash = { broker = 'leader:t/0' }, restart_after = '1s' }",
        "{ at = '1s', crash = { broker = 'standby controller', disk = 'wiped', metadata = true }, restart_after = '1s' }, \
         { at = '1500ms', crash = { broker = 'controller' }, restart_after = '5s' }",
    ] {
        let (code, text) = predicted("harmless", &format!("duration = '8s'\n{}", with_faults(faults)));
        assert_eq!(code, Some(0), "{text}");
    }
}

#[test]
fn a_late_marker_harms_only_releases_before_its_fix() {
    for (release, expected) in [("4.1.1", 100), ("4.2.0", 0)] {
        let scenario = format!(
            "name = 's'\nduration = '16s'\ncluster = {{ deployment = {{ release = '{release}' }} }}\n\
             topic = [{{ name = 't', partitions = 4 }}]\nworkload = [{{ kind = 'producer', topic = 't', rate = '2/s', \
             partitioner = 'round-robin', transactional_id = 'shop', transaction_records = 4, abort_percent = 50 }}]\n\
             fault = [{{ at = '0s', request = {{ api = 'WriteTxnMarkers', late = '1250ms', percent = 50 }} }}]"
        );
        let (code, text) = predicted("marker", &scenario);
        assert_eq!(code, Some(expected), "{release}: {text}");
    }
}

#[test]
fn the_last_replica_loses_records_only_in_older_releases() {
    for (release, expected) in [("3.9.1", 100), ("4.1.1", 0)] {
        let scenario = format!(
            "name = 's'\nduration = '10s'\ncluster = {{ controllers = 0, dedicated_controllers = 1, assignment = {{ t = [[1, 2, 3]] }}, \
             deployment = {{ release = '{release}' }} }}\ntopic = [{{ name = 't', min_insync = 2 }}]\n\
             workload = [{{ kind = 'producer', topic = 't', rate = '4/s', for = '3s' }}]\nfault = [\
             {{ at = '4s', shutdown = {{ broker = 'broker 2' }}, restart_after = '8s' }}, \
             {{ at = '6s', shutdown = {{ broker = 'broker 3' }}, restart_after = '6s' }}, \
             {{ at = '8s', crash = {{ broker = 'broker 1', power = 'lost' }}, restart_after = '17s' }}]"
        );
        let (code, text) = predicted("last-replica", &scenario);
        assert_eq!(code, Some(expected), "{release}: {text}");
    }
}

fn with_faults(faults: &str) -> String {
    format!(
        "name = 's'\ncluster.fault_atlas = false\ntopic = [{{ name = 't', replication = 3, min_insync = 2 }}]\n\
         workload = [{{ kind = 'producer', topic = 't', rate = '20/s', for = '4s' }}]\nfault = [{faults}]"
    )
}

/// Kafka 4.4.0 duplicates these batches, as `scenarios/kafka-bugs/restart-forgets-batches.toml` shows.
#[test]
fn a_retry_of_batches_that_were_recovered_after_a_crash_has_a_note() {
    let scenario = "name = 's'\ncluster = { brokers = 1, flush = 'every-write' }\ntopic = [{ name = 't', partitions = 1 }]\n\
         workload = [{ kind = 'producer', topic = 't', rate = '20/s', for = '2s' }]\nfault = [\
         { at = '1s', partition = { isolate = 'broker 1', direction = 'out', clients = true }, heal_after = '1s' }, \
         { at = '1300ms', crash = { broker = 'broker 1', power = 'lost' }, restart_after = '1s' }]";
    assert_eq!(noted("recovered", scenario, "run s.toml --seed 0 --no-report"), [SaferPath::RetryAfterRestart]);
}

#[test]
fn a_run_names_the_paths_that_it_took() {
    let deletion = "{ at = '1s', delete_records = { partition = 't/0' } }";
    let crash = "{ at = '2s', crash = { broker = 'leader:t/0' }, restart_after = '1s' }";
    let voters = "{ at = '1s', crash = { broker = 'standby controller', disk = 'wiped', metadata = true }, restart_after = '1s' }, \
                  { at = '1500ms', crash = { broker = 'controller' }, restart_after = '5s' }";
    for (faults, path) in [
        (deletion, None),
        (crash, None),
        (&format!("{deletion}, {crash}"), Some(SaferPath::CrashAfterDeletion)),
        ("{ at = '1s', corrupt = { broker = 'leader:t/0' } }", Some(SaferPath::CorruptBatch)),
        (voters, Some(SaferPath::EmptyVoter)),
    ] {
        assert_eq!(
            noted("simulated", &with_faults(faults), "run s.toml --seed 0 --no-report"),
            path.as_slice(),
            "{faults}"
        );
    }
}

#[test]
fn so_does_a_run_on_real_sockets() {
    let scenario = with_faults(
        "{ when = { acknowledged = 't/0', at_least = 5 }, delete_records = { partition = 't/0' } }, \
         { when = { acknowledged = 't/0', at_least = 60 }, crash = { broker = 'leader:t/0' }, restart_after = '100ms' }",
    );
    let paths = noted("real", &scenario, "run s.toml --seed 0 --no-report --world processes");
    assert!(paths.contains(&SaferPath::CrashAfterDeletion), "{paths:?}");
}

/// On Kafka with the Java client, the outage with the small buffer lasts until the network heals.
#[test]
fn a_timeout_with_a_full_buffer_has_a_note() {
    let has_note = |bytes: u32| {
        let folder = scratch(&format!("safer-buffer-{bytes}"));
        let producer = format!("for = '4s', value_size = 9000, settings = {{ 'buffer.memory' = {bytes} }}");
        let scenario = with_faults("{ at = '1s', partition = { isolate = 'leader:t/0' }, heal_after = '9s' }");
        fs::write(folder.join("s.toml"), own_broker(scenario.replace("for = '4s'", &producer))).unwrap();
        out(&tribunal(&folder, &["run", "s.toml", "--seed", "0", "--no-report"])).contains("notices late")
    };
    assert_eq!([has_note(100_000), has_note(10_000_000)], [true, false]);
}
