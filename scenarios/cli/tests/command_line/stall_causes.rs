//! A run names what made its clients wait or skip, whether it passes or fails.

use crate::answers::{first_run, with_scenario, words};
use crate::support::out;

const HEAD: &str = "name = 's'\ntopic = [{ name = 't', replication = 3 }]\n";

/// Requires that a pass has the cause as a note, and a missed objective as a step. `harmless` is a change that removes the cause.
fn is_named(test: &str, text: &str, cause: &str, harmless: [&str; 2]) {
    let text = format!("{HEAD}{text}\n");
    let passed = first_run(test, &text);
    assert!(passed["verdict"] == "held" && passed.to_string().contains(cause), "{passed}");
    let failed = first_run(test, &format!("{text}expect = {{ delivery_latency = {{ max = '1s' }} }}"));
    assert!(failed["findings"][0]["steps"].to_string().contains(cause), "{failed}");
    let other = first_run(test, &text.replace(harmless[0], harmless[1]));
    assert!(!other.to_string().contains(cause), "{other}");
}

#[test]
fn an_open_transaction_is_named() {
    let text = "workload = [{ kind = 'producer', topic = 't', transactional_id = 'a', transaction_timeout = '5s', transaction_records = 10, rate = '10/s', for = '9s' },
        { kind = 'producer', topic = 't', rate = '4/s', for = '9s' }, { kind = 'consumer', topic = 't', isolation = 'read-committed' }]
        fault = [{ at = '3550ms', crash = { broker = 'client producer 0' }, restart_after = 'never' }]";
    is_named(
        "cause-transaction",
        text,
        "aborts it (transaction.timeout.ms=5000)",
        ["read-committed", "read-uncommitted"],
    );
}

#[test]
fn a_slow_poll_is_named() {
    let text = "workload = [{ kind = 'producer', topic = 't', rate = '10/s', for = '6s' },
        { kind = 'group', group = 'g', topics = ['t'], members = 1, start = '4s', processing = '100ms', max_poll_interval = '3s', commit = 'before' }]";
    is_named("cause-poll", text, "longer than max.poll.interval.ms=3000", ["100ms", "10ms"]);
}

#[test]
fn a_saturated_network_is_named() {
    for key in ["machine_bandwidth", "bandwidth"] {
        let text = format!(
            "cluster = {{ {key} = 100000, defaults = 'kafka' }}
            workload = [{{ kind = 'producer', topic = 't', rate = '20/s', value_size = 10000, for = '3s' }}, {{ kind = 'consumer', topic = 't' }}]"
        );
        is_named("cause-network", &text, &format!("uses all its {key}"), ["20/s", "2/s"]);
    }
}

#[test]
fn skipped_records_are_a_key_figure() {
    let producer = "{ kind = 'producer', topic = 't', rate = '1/s', for = '9s' }";
    let late = format!(
        "{HEAD}workload = [{producer}, {{ kind = 'consumer', topic = 't', start = '3500ms', from = 'latest' }}]\n"
    );
    assert_eq!(first_run("skipped-late", &late)["figures"]["skipped"], 4);
    let committed = format!(
        "{HEAD}workload = [{producer}, {{ kind = 'group', group = 'g', topics = ['t'], members = 1, commit = 'before', processing = '400ms' }}]
        fault = [{{ at = '6200ms', crash = {{ broker = 'members:g' }}, restart_after = '1s' }}]"
    );
    assert_eq!(first_run("skipped-committed", &committed)["figures"]["skipped"], 1);
    let folder = with_scenario("skipped-sweep", &(late + "sweep = { knob = 'topic.replication', values = [2, 3] }"));
    let said = out(&words(&folder, "sweep s.toml --seeds 0..1"));
    assert!(said.contains("lost  skipped") && said.contains(" 0     4 "), "{said}");
}

#[test]
fn a_stall_that_java_may_exceed_is_noted() {
    for (protocol, is_noted) in [("consumer", true), ("classic", false)] {
        let text = format!(
            "{HEAD}cluster = {{ defaults = 'kafka' }}
            workload = [{{ kind = 'producer', topic = 't', rate = '2/s', for = '20s' }}, {{ kind = 'group', group = 'g', topics = ['t'], protocol = '{protocol}' }}]
            fault = [{{ at = '12s', partition = {{ isolate = 'leader:t/0' }}, heal_after = '4s' }}]"
        );
        assert_eq!(first_run("cause-java", &text).to_string().contains("stall twice as long"), is_noted);
    }
}
