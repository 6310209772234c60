//! Faults that a scenario names, and that never strike.

use std::fs;

use super::support::{err, out, scratch, tribunal};

const SCENARIO: &str = r#"name = "idle"
seeds = "0..2"
duration = "3s"
[[topic]]
name = "orders"
replication = 3
min_insync = 1
[[workload]]
kind = "producer"
topic = "orders"
rate = "20/s"
[[fault]]
at = "1s"
crash = { broker = "leader:orders/0", power = "lost" }
[[fault]]
when = { event = "leader-elected", count = 50 }
pause = { broker = "subject" }
[[fault]]
at = "2s"
pause = { broker = "broker 1" }
"#;

#[test]
fn a_fault_that_strikes_in_no_run_gets_a_warning_with_its_reason() {
    let folder = scratch("idle-faults");
    fs::write(folder.join("idle.toml"), SCENARIO).unwrap();
    let done = tribunal(&folder, &["run", "idle.toml", "--no-report"]);
    let said = out(&done);
    assert_eq!(done.status.code(), Some(0), "{said}{}", err(&done));
    assert!(said.contains("the fault at idle.toml:14 was injected in no run\n  The fault atlas left it out"), "{said}");
    assert!(
        said.contains("the fault at idle.toml:17 was injected in no run\n  Its trigger did not come true"),
        "{said}"
    );
    assert_eq!(said.matches("warning:").count(), 2, "{said}");
}
