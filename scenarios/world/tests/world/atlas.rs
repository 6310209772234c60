//! The fault atlas leaves out damage that would leave a run without a right answer, and nothing else. Each scenario
//! here breaks a property without the atlas and holds with it.

use tribunal_language::plan::Plan;
use tribunal_language::{Scenario, Source};
use tribunal_reports::{FaultRecord, RunFolder};
use tribunal_world::KernelWorld;
use tribunal_world::run::{EndsAt, How, Trial, World, judge};

/// A scenario with three brokers and a topic with this replication. Each fault is an inline table.
fn scenario(controllers: u32, replication: u32, faults: &[&str]) -> Scenario {
    producing_for("12s", controllers, replication, faults)
}

/// The same, with a producer that ends after this time.
fn producing_for(time: &str, controllers: u32, replication: u32, faults: &[&str]) -> Scenario {
    let faults = faults.join(",\n    ");
    let text = format!(
        r#"
name = "atlas"
duration = "12s"
fault = [
    {faults}
]

[cluster]
defaults = "short"
fault_atlas = true
brokers = 3
controllers = {controllers}
session_timeout = "1s"
heartbeat_interval = "200ms"

[[topic]]
name = "orders"
replication = {replication}
min_insync = 1

[[workload]]
kind = "producer"
topic = "orders"
rate = "50/s"
for = "{time}"

[expect]
eventually = {{ produce_within = "10s", consume_within = "10s", after = "heal" }}
"#
    );
    Scenario::parse(Source::new("atlas.toml", text)).unwrap_or_else(|wrong| panic!("{wrong}"))
}

/// The properties that a run breaks, and the number of seeds that break any.
fn broken(scenario: &Scenario, fault_atlas: bool) -> (Vec<String>, u64) {
    let mut scenario = scenario.clone();
    scenario.cluster.fault_atlas = Some(fault_atlas);
    let mut broken: (Vec<String>, u64) = (Vec::new(), 0);
    for seed in 0..5 {
        let trial: Trial = KernelWorld.run(&Plan::generate(&scenario, seed), &How::default()).unwrap();
        let [violations, ..] = judge(&scenario.expect, trial.violations);
        broken.1 += u64::from(!violations.is_empty());
        broken.0.extend(violations.iter().map(|violation| violation.property.name().to_owned()));
    }
    broken.0.sort_unstable();
    broken.0.dedup();
    broken
}

/// Requires that all seeds hold with the atlas, and that every seed lacks progress without it.
fn is_left_out(scenario: &Scenario) {
    assert_eq!(broken(scenario, true), (Vec::new(), 0));
    let (properties, seeds) = broken(scenario, false);
    assert!(properties.iter().any(|property| property == "no-progress"), "{properties:?}");
    assert_eq!(seeds, 5);
}

#[test]
fn a_broker_that_must_return_is_down_until_the_healing() {
    let scenario = scenario(
        1,
        2,
        &[
            r#"{ at = "2s", crash = { broker = "broker 1" }, restart_after = "never" }"#,
            r#"{ at = "3s", shutdown = { broker = "leader:orders/0" }, restart_after = "1s" }"#,
            r#"{ at = "7s", pause = { broker = "leader:orders/0" }, for = "1s" }"#,
        ],
    );
    let out = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("atlas-spares");
    let folder = RunFolder::create(&out).unwrap();
    KernelWorld.run(&Plan::generate(&scenario, 0), &How { folder: Some(&folder), ..How::default() }).unwrap();
    let told = std::fs::read_to_string(out.join("faults.jsonl")).unwrap();
    let faults: Vec<FaultRecord> = told.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(faults[0].ended_s >= Some(12.0), "{faults:?}");
    for fault in &faults {
        assert_eq!((fault.happened(), fault.nodes.len(), fault.spared.len()), (true, 1, 0), "{faults:?}");
    }
    assert_eq!(faults.len(), 3);
}

#[test]
fn the_last_in_sync_replica_does_not_die() {
    is_left_out(&scenario(
        1,
        2,
        &[
            r#"{ at = "3s", crash = { broker = "leader:orders/0", power = "lost" }, restart_after = "never" }"#,
            r#"{ at = "6s", shutdown = { broker = "leader:orders/0" }, restart_after = "never" }"#,
        ],
    ));
}

/// Kafka elects no replica that has left an ISR of `min.insync.replicas`, even if nothing was written since (KIP-966).
#[test]
fn a_replica_that_holds_every_record_but_cannot_be_elected_is_not_relied_on() {
    let faults = [
        r#"{ at = "3s", pause = { broker = "follower:orders/0" }, for = "8s" }"#,
        r#"{ at = "8s", crash = { broker = "leader:orders/0", disk = "wiped" }, restart_after = "1s" }"#,
    ];
    let scenario = producing_for("2s", 3, 2, &faults);
    assert_eq!(broken(&scenario, true), (Vec::new(), 0));
    let (properties, seeds) = broken(&scenario, false);
    assert!(properties.iter().any(|property| property == "lost-write"), "{properties:?}");
    assert_eq!(seeds, 5);
}

#[test]
fn a_majority_of_the_voters_survives() {
    is_left_out(&scenario(
        3,
        3,
        &[
            r#"{ at = "3s", crash = { broker = "broker 1" }, restart_after = "never" }"#,
            r#"{ at = "6s", crash = { broker = "broker 2" }, restart_after = "never" }"#,
        ],
    ));
}

#[test]
fn a_clean_stop_leaves_no_isr_of_dead_replicas() {
    // The leader is dead and nobody has noticed yet when the other replica asks to leave the ISR.
    is_left_out(&scenario(
        1,
        2,
        &[
            r#"{ at = "3s", reassign = { partition = "orders/0", replicas = [2, 3] } }"#,
            r#"{ at = "6s", elect = { partition = "orders/0", kind = "preferred" } }"#,
            r#"{ at = "8s", crash = { broker = "broker 2" }, restart_after = "never" }"#,
            r#"{ at = "8100ms", shutdown = { broker = "broker 3" }, restart_after = "500ms" }"#,
        ],
    ));
}

#[test]
fn a_partition_is_not_moved_to_dead_brokers() {
    is_left_out(&scenario(
        1,
        2,
        &[
            r#"{ at = "2s", reassign = { partition = "orders/0", replicas = [1, 2, 3] } }"#,
            r#"{ at = "4s", crash = { broker = "broker 3" }, restart_after = "never" }"#,
            // The remaining replica is the only one, and it is dead.
            r#"{ at = "4050ms", reassign = { partition = "orders/0", replicas = [3] } }"#,
        ],
    ));
}

#[test]
fn a_dispensable_broker_may_die_for_good() {
    let one_of_three =
        scenario(3, 3, &[r#"{ at = "3s", crash = { broker = "leader:orders/0" }, restart_after = "never" }"#]);
    assert_eq!(broken(&one_of_three, true), (Vec::new(), 0));
    // Its replicas need not be in sync again.
    let mut all_in_sync = one_of_three;
    all_in_sync.expect.eventually.in_sync_within = Some(tribunal_contract::Span::from_secs(5));
    assert_eq!(broken(&all_in_sync, true), (Vec::new(), 0));
}

/// The follower is down. A correct leader has the only copy that can be elected; with the bug it has the only copy at all.
#[test]
fn a_leader_that_has_committed_without_its_copies_is_not_spared() {
    let faults = [
        r#"{ at = "1s", reassign = { partition = "orders/0", replicas = [2, 3] } }"#,
        r#"{ at = "3s", crash = { broker = "follower:orders/0" }, restart_after = "5s" }"#,
        r#"{ at = "6s", crash = { broker = "leader:orders/0", disk = "wiped" }, restart_after = "1s" }"#,
    ];
    let mut scenario = scenario(1, 2, &faults);
    scenario.topics[0].min_insync = 2;
    let is_wiped = |bugs: &[tribunal_common::Bug]| {
        let how = How { bugs, ends_at: EndsAt::None, ..How::default() };
        let trial = KernelWorld.run(&Plan::generate(&scenario, 0), &how).unwrap();
        !trial.notes.iter().any(|note| note.contains("went down without losing data"))
    };
    assert_eq!((is_wiped(&[]), is_wiped(&[tribunal_common::Bug::Kafka15583])), (false, true));
}
