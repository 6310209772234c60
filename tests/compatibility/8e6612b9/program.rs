//! A user's tests, written for release 8e6612b9. Do not adapt them to a changed API.

use tribunal_testing::Trials;

/// `for` with a crash and with a partition was new in this release.
const SCENARIO: &str = r#"
    name = "orders"
    duration = "6s"
    cluster = { session_timeout = "1s", heartbeat_interval = "300ms" }
    topic = [{ name = "orders", replication = 3, min_insync = 2 }]
    workload = [{ kind = "producer", topic = "orders", rate = "10/s", acks = "all" }]
    fault = [
        { at = "500ms", partition = { isolate = "leader:orders/0", clients = false }, for = "3s" },
        { at = "5s", crash = { broker = "follower:orders/0" }, for = "500ms" },
    ]
"#;

#[test]
fn newer_keys_run_from_a_text() {
    Trials::of_text(SCENARIO).seeds(0..1).twice().run();
}

#[test]
fn an_isolated_leader_loses_records_with_acks_1() {
    let failed = Trials::of_text(&SCENARIO.replace("\"all\"", "1")).seeds(0..1).outcome().unwrap_err();
    assert_eq!(failed.seed, Some(0));
    assert!(failed.message.contains("lost"), "{}", failed.message);
}
