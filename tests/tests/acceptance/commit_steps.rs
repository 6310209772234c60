//! A transaction of real brokers in the kernel, with a crash after each of its steps.

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_commit_survives_the_loss_of_its_coordinator_after_every_step() {
    // The third transaction has the records and the markers 5 and 6.
    let steps = [
        ("opened", 3),
        ("opened", 4),
        ("written", 5),
        ("written", 6),
        ("decided", 3),
        ("marked", 5),
        ("marked", 6),
        ("completed", 3),
    ];
    for (step, count) in steps {
        for (version, power) in [(0, "kept"), (0, "lost"), (2, "kept"), (2, "lost")] {
            let scenario = format!(
                r#"
                name = "{step}-{count}-version-{version}-power-{power}"
                seeds = "0..3"
                duration = "8s"
                cluster = {{ defaults = "short", fault_atlas = true, transaction_version = {version} }}
                topic = [{{ name = "orders", partitions = 2, replication = 3, min_insync = 2 }}]
                expect = {{ sometimes = ["leader-elected", "transaction-committed"] }}

                [[workload]]
                kind = "producer"
                topic = "orders"
                rate = "10/s"
                partitioner = "round-robin"
                transactional_id = "shop"
                transaction_records = 2

                [[workload]]
                kind = "consumer"
                topic = "orders"
                isolation = "read-committed"

                [[fault]]
                when = {{ event = "transaction-{step}", count = {count} }}
                crash = {{ broker = "coordinator:shop", power = "{power}" }}
                restart_after = "4s"
                "#
            );
            tribunal::testing::Trials::of_text(&scenario).run();
        }
    }
}
