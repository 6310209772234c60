//! Predictions that depend on which node is the active controller. Their values are those of Kafka 4.1.1 in simulated time.

use serde_json::Value;

use crate::answers::{with_scenario, words};
use crate::support::lines;

/// With this seed the leader is the active controller, and with seed 0 it is not.
const LEADER_IS_CONTROLLER: u64 = 1;

fn run(test: &str, replicas: u32, fault: &str, seed: u64) -> Value {
    let scenario = format!(
        "name = 's'\ncluster = {{ defaults = 'kafka', behaviour = 'kafka', fault_atlas = false }}\n\
         topic = [{{ name = 't', replication = {replicas} }}]\n\
         workload = [{{ kind = 'producer', topic = 't', rate = '4/s', for = '20s', acks = 1 }}]\n\
         fault = [{{ at = '2s', {fault} }}]"
    );
    let ran =
        words(&with_scenario(test, &scenario), &format!("run s.toml --seed {seed} --no-report --message-format json"));
    lines(&ran, "run").remove(0)
}

#[test]
fn a_stalled_controller_is_replaced_and_loses_what_it_acknowledges_later() {
    let stall = "stall_disk = { broker = 'leader:t/0' }, for = '15s'";
    let lost = |seed| run("stalled-controller", 3, stall, seed)["figures"]["lost"].as_u64().unwrap();
    assert_eq!(lost(0), 0);
    assert!(lost(LEADER_IS_CONTROLLER) > 0);
}

#[test]
fn only_the_controller_that_saw_a_shutdown_keeps_its_session() {
    let restart = "shutdown = { broker = 'leader:t/0' }, restart_after = '3s'";
    let outage =
        |seed| run("lingering-session", 1, restart, seed)["figures"]["write_outage"]["length_s"].as_f64().unwrap();
    assert!(outage(0) > 9.0, "{}", outage(0));
    assert!(outage(LEADER_IS_CONTROLLER) < 4.0, "{}", outage(LEADER_IS_CONTROLLER));
}
