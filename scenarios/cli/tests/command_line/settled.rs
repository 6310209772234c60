//! No figure of a run is an accident of its start.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;
use tribunal_language::{Plan, Scenario, Source};

use crate::answers::{first_run, with_scenario, words};
use crate::support::{lines, out};

const KAFKA: &str = "name = 's'
cluster = { defaults = 'kafka', fault_atlas = false, offsets_partitions = 1 }
topic = [{ name = 't', partitions = 3, replication = 3, min_insync = 2 }]
workload = [{ kind = 'producer', topic = 't', rate = '9/s', for = '25s', partitioner = 'round-robin' },
    { kind = 'group', group = 'g', topics = ['t'], members = 2, commit = 'auto' }]
";

/// The least and the greatest length of a wait over some seeds.
fn spread(test: &str, text: &str, seeds: u32, figure: &str) -> [f64; 2] {
    let ran =
        words(&with_scenario(test, text), &format!("run s.toml --seeds 0..{seeds} --no-report --message-format json"));
    assert!(ran.status.success(), "{ran:?}");
    let runs = lines(&ran, "run");
    [f64::min, f64::max]
        .map(|pick| runs.iter().map(|run| run["figures"][figure]["length_s"].as_f64().unwrap()).reduce(pick).unwrap())
}

#[test]
fn every_broker_leads_and_has_its_own_heartbeat_phase() {
    let text = KAFKA.replace("offsets_partitions", "dedicated_controllers = 1, offsets_partitions")
        + "fault = [{ at = '10s', crash = { broker = 'broker 3' }, restart_after = '12s' }]";
    let [least, most] = spread("settled-brokers", &text, 10, "write_outage");
    assert!(least > 6.5 && most - least > 1.0, "{least} to {most}");
}

#[test]
fn seeds_cover_the_heartbeat_interval_of_members() {
    for protocol in ["classic", "consumer"] {
        let text = KAFKA.replace("members = 2", &format!("members = 2, protocol = '{protocol}'"))
            + "fault = [{ at = '18s', shutdown = { broker = 'member 0 of g' }, restart_after = 'never' }]";
        let [least, most] = spread("settled-members", &text, 8, "consumer_stall");
        assert!(most - least > 1.5, "{protocol}: {least} to {most}");
    }
}

#[test]
fn a_classic_member_without_coordinator_follows_no_new_leader() {
    let text =
        KAFKA.replace("offsets_partitions", "internal_replication = 1, offsets_partitions").replace("25s", "45s")
            + "fault = [{ at = '12s', crash = { broker = 'coordinator:g' }, restart_after = '30s' }]";
    assert!(spread("settled-classic", &text, 2, "consumer_stall")[0] > 29.0);
    let text = text.replace("members = 2", "members = 2, protocol = 'consumer'");
    assert!(spread("settled-consumer", &text, 2, "consumer_stall")[1] < 20.0);
}

#[test]
fn a_commit_that_java_would_give_up_gets_a_note() {
    let text =
        KAFKA.replace("offsets_partitions", "internal_replication = 1, offsets_partitions").replace("25s", "90s")
            + "fault = [{ at = '8s', crash = { broker = 'coordinator:g' }, restart_after = '75s' }]";
    for (commit, is_noted) in [("after", true), ("auto", false)] {
        let run = first_run("settled-commit", &text.replace("auto", commit));
        assert_eq!(run["cautions"].to_string().contains("Java's throws"), is_noted, "{run}");
    }
}

fn plan(text: &str) -> Plan {
    Plan::generate(&Scenario::parse(Source::new("s.toml", text)).unwrap(), 0)
}

#[test]
fn a_plan_without_the_key_keeps_the_legacy_timing() {
    let new = plan(KAFKA).to_toml();
    for (text, is_settled) in [(new.replace("timing = \"settled\"\n", ""), false), (new, true)] {
        let source = Source::new("plan.toml", text.clone());
        assert_eq!(Plan::parse(source.clone()).unwrap().cluster.is_settled(), is_settled);
        assert_eq!(tribunal::plan::Plan::parse(source).unwrap().to_toml(), text);
    }
}

#[test]
fn a_list_of_assignors_is_cooperative_only_if_all_are() {
    for (list, assignor) in [
        ("CooperativeStickyAssignor", "cooperative-sticky"),
        ("CooperativeStickyAssignor, RangeAssignor", "sticky"),
        ("RangeAssignor,CooperativeStickyAssignor", "range"),
    ] {
        let text =
            KAFKA.replace("members = 2", &format!("settings = {{ 'partition.assignment.strategy' = '{list}' }}"));
        assert!(plan(&text).to_toml().contains(&format!("assignor = \"{assignor}\"")), "{list}");
    }
}

const ONE_REPLICA: &str = "name = 's'
cluster = { brokers = 2, dedicated_controllers = 1, fault_atlas = false, machine_bandwidth = 100000 }
topic = [{ name = 't' }]
workload = [{ kind = 'producer', topic = 't', rate = '5/s', value_size = 5000, for = '9s' }]
";

#[test]
fn a_fault_that_hits_nothing_gets_a_note() {
    let faults = "fault = [{ at = '1s', pause = { broker = 'broker 1' }, for = '100ms' },
        { at = '1s', pause = { broker = 'broker 2' }, for = '100ms' },
        { at = '2s', elect = { partition = 't/0' } },
        { at = '3s', crash = { broker = 'leader:t/0' }, restart_after = '1s' },
        { at = '3500ms', shutdown = { broker = 'leader:t/0' }, restart_after = '1s' }]";
    let notes = first_run("settled-idle", &format!("{ONE_REPLICA}{faults}"))["notes"].to_string();
    for said in ["had no replica", "line 7 changed nothing", "line 9 hit no process"] {
        assert_eq!(notes.matches(said).count(), 1, "{notes}");
    }
    assert!(!notes.contains("line 8"), "{notes}");
}

#[test]
fn a_fault_without_a_target_is_no_step_of_a_finding() {
    let missed = [
        "full_disk = { broker = 'leader:t/0' }",
        "stall_disk = { broker = 'leader:t/0' }",
        "partition = { isolate = 'leader:t/0' }",
        "crash = { broker = 'leader:t/0', power = 'lost' }",
    ];
    let with_fault = |action| {
        format!(
            "{ONE_REPLICA}fault = [{{ at = '2s', crash = {{ broker = 'leader:t/0', disk = 'wiped' }}, restart_after = '6s' }},
            {{ at = '6s', {action}, for = '1s' }}]"
        )
    };
    // The only broker is a target, but it has no link to another one.
    let alone = with_fault("partition = { isolate = 'broker 1' }")
        .replace("brokers = 2, dedicated_controllers = 1", "brokers = 1");
    for scenario in missed.map(with_fault).into_iter().chain([alone]) {
        let folder = with_scenario("settled-missed", &scenario);
        let said = out(&words(&folder, "run s.toml --seed 0 --no-report"));
        assert!(said.contains("(s.toml:5)") && said.contains("line 6 was not injected"), "{said}");
        assert!(!said.contains("(s.toml:6)"), "{said}");
    }
}

#[test]
fn a_reassignment_lasts_until_its_replicas_are_copied() {
    let lengths = ["[1]", "[2]", "[1, 2]"].map(|to| {
        let fault = format!("fault = [{{ at = '4s', reassign = {{ partition = 't/0', replicas = {to} }} }}]");
        let folder = with_scenario("settled-move", &format!("{ONE_REPLICA}{fault}"));
        words(&folder, "run s.toml --seed 0 --no-report");
        let fault: Value =
            serde_json::from_slice(&fs::read(folder.join("target/tribunal/s/0x0/faults.jsonl")).unwrap()).unwrap();
        fault["ended_s"].as_f64().map(|ended| (5.0..8.5).contains(&ended))
    });
    assert_eq!(
        (BTreeSet::from([lengths[0], lengths[1]]), lengths[2]),
        (BTreeSet::from([None, Some(true)]), Some(true))
    );
}
