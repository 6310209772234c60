//! Mistakes in the tables of listeners and outboxes.

use super::{GOOD, brief, one, parse};

const PRODUCER: &str = "for = \"20s\"";
const CONSUMER: &str = "kind = \"consumer\"\ntopic = \"orders\"";

/// The text that makes the consumer a listener with this further line, which is line 19.
fn listener(line: &str) -> String {
    let letters = "[[topic]]\nname = \"orders-dlt\"";
    format!("kind = \"listener\"\ngroup = \"billing\"\ntopics = [\"orders\"]\n{line}\n{letters}")
}

#[test]
fn the_tables_have_defaults() {
    for (old, new) in [(PRODUCER, format!("{PRODUCER}\noutbox = {{}}")), (CONSUMER, listener("error_handler = {}"))] {
        let scenario = parse(&GOOD.replace(old, &new)).unwrap();
        assert_eq!(parse(&scenario.to_toml()).unwrap().workloads, scenario.workloads);
    }
}

#[test]
fn a_mistake_of_a_listener_is_reported_at_its_key() {
    for (line, expected) in [
        ("retries = 3", "19:1 unknown key `retries` in [[workload]] | `retries` stands inside `error_handler"),
        ("error_handler = { retrys = 3 }", "19:19 unknown key `retrys` in `error_handler` | did you mean `retries`?"),
        ("error_handler = { replay = true }", "19:28 `replay` goes with in_order = true"),
        ("error_handler = { dlt_suffix = \"\" }", "19:32 `dlt_suffix` names no other topic"),
        ("error_handler = { dlt_suffix = \".DLT\" }", "18:10 records of `orders` that fail go to `orders.DLT`"),
        ("retry_topics = { multiplier = 1 }", "18:10 records of `orders` that fail go to `orders-retry` |"),
        ("retry_topics = { named_by = \"index\" }", "18:10 records of `orders` that fail go to `orders-retry-0`"),
        ("error_handler = {}\nretry_topics = {}", "20:16 `retry_topics` does not go with `error_handler`"),
    ] {
        let said = one(CONSUMER, &listener(line));
        assert!(said.starts_with(expected), "{said}");
    }
}

#[test]
fn a_mistake_of_an_outbox_is_reported_at_its_key() {
    for (lines, expected) in [
        ("outbox = { lease = \"20s\" }", "15:20 the lease could end before a message is delivered"),
        ("outbox = { backoff = \"2s\" }", "15:10 the longest wait is shorter than the first"),
        ("outbox = {}\nclients = 2", "16:11 `clients` does not go with `outbox`"),
    ] {
        let said = one(PRODUCER, &format!("{PRODUCER}\n{lines}"));
        assert!(said.starts_with(expected), "{said}");
    }
    let text = GOOD.replace(PRODUCER, &format!("{PRODUCER}\noutbox = {{ name = \"bank\" }}"));
    let wrong = parse(&text.replace("leader:orders/0", "app:bnak")).unwrap_err();
    assert_eq!(brief(&wrong), ["21:20 there is no application `bnak` | did you mean `bank`?"]);
}
