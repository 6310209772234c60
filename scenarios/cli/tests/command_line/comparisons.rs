//! `tribunal compare`, and the errors that it compares.

use std::fs;

use serde_json::json;

use crate::support::{lines, out, own_broker, scratch, tribunal};

const TOO_LARGE: &str = "name = 'large'\nduration = '2s'\ncluster = { brokers = 1 }\n\
    topic = [{ name = 't', max_message_bytes = 1024 }]\n\
    workload = [{ kind = 'producer', topic = 't', rate = '2/s', value_size = 2000 }]\n";

#[test]
fn both_worlds_name_the_error_of_failed_sends() {
    let folder = scratch("compare-errors");
    fs::write(folder.join("large.toml"), own_broker(TOO_LARGE)).unwrap();
    let said = out(&tribunal(&folder, &["run", "large.toml", "--seed", "0", "--no-report"]));
    assert!(said.contains("failed operations: send MESSAGE_TOO_LARGE ×4"), "{said}");
    fs::write(folder.join("slow.toml"), own_broker(TOO_LARGE.replace("brokers = 1", "bandwidth = 100000"))).unwrap();
    let ran = tribunal(&folder, &["compare", ".", "--world", "turmoil", "--message-format", "json"]);
    let all = lines(&ran, "comparison");
    assert_eq!(
        (ran.status.code(), &all[0]["outcome"], &all[1]["outcome"]),
        (Some(0), &json!("same"), &json!("skipped"))
    );
    let row = all[0]["rows"].as_array().unwrap().iter().find(|row| row["name"] == "send MESSAGE_TOO_LARGE").unwrap();
    assert_eq!([&row["sim"], &row["other"]], [&json!([4.0, 4.0, 4.0]); 2]);
    assert_eq!(tribunal(&folder, &["compare", "slow.toml", "--world", "turmoil"]).status.code(), Some(4));
    assert_eq!(tribunal(&folder, &["compare", "large.toml"]).status.code(), Some(2));
}

#[test]
fn a_different_verdict_fails_the_comparison() {
    let folder = scratch("compare-verdicts");
    // Only the simulator counts requests.
    fs::write(
        folder.join("s.toml"),
        own_broker(format!("{TOO_LARGE}expect = {{ at_most = [{{ request = 'Produce', count = 0 }}] }}")),
    )
    .unwrap();
    let ran = tribunal(&folder, &["compare", "s.toml", "--world", "processes", "--seeds", "0..1"]);
    let said = Vec::from_iter(out(&ran).split_whitespace()).join(" ");
    assert!(ran.status.code() == Some(100) && said.contains("failed runs 1 of 1 0 of 1 DIFFERENT"), "{said}");
}
