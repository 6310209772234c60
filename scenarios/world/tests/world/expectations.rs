//! Expectations that hold for a part of a run: for one topic, or for some time.

use tribunal_language::plan::Plan;
use tribunal_language::{Scenario, Source};
use tribunal_world::KernelWorld;
use tribunal_world::run::{How, World, judge};

/// Two topics whose producers use acks=1, and a broker that is isolated while they send.
fn scenario(allow_on: &str) -> Scenario {
    let topic = |name: &str| {
        format!(
            "[[topic]]\nname = \"{name}\"\npartitions = 3\nreplication = 3\nmin_insync = 1\n\n[[workload]]\n\
             kind = \"producer\"\ntopic = \"{name}\"\nacks = 1\nrate = \"100/s\"\nfor = \"14s\"\n\n"
        )
    };
    let text = format!(
        r#"
name = "two-topics"
duration = "16s"

[cluster]
defaults = "short"
behaviour = "safe"
brokers = 3
fault_atlas = false

{}{}
[[fault]]
at = "3s"
partition = {{ isolate = "broker 1", direction = "both", clients = false }}
heal_after = "9s"

[expect]
allow_on = [{allow_on}]
"#,
        topic("clicks"),
        topic("orders")
    );
    Scenario::parse(Source::new("two-topics.toml", text)).unwrap_or_else(|wrong| panic!("{wrong}"))
}

/// The topics with violations that fail the run, and the topics with allowed violations.
fn broken(scenario: &Scenario) -> [Vec<String>; 2] {
    let plan = Plan::generate(scenario, 0);
    let trial = KernelWorld.run(&plan, &How::default()).unwrap();
    let [violations, _, allowed] = judge(&plan.expect, trial.violations);
    [violations, allowed].map(|violations| {
        let mut topics: Vec<String> = violations.into_iter().filter_map(|violation| violation.topic).collect();
        topics.sort_unstable();
        topics.dedup();
        topics
    })
}

const LOSSES: &str = "properties = [\"lost-write\", \"unseen\", \"inconsistent-offsets\"]";

#[test]
fn a_violation_allowed_on_one_topic_fails_on_another() {
    let clicks = scenario(&format!("{{ topic = \"clicks\", {LOSSES} }}"));
    let [violated, allowed] = broken(&clicks);
    assert_eq!((&violated[..], &allowed[..]), (&["orders".to_owned()][..], &["clicks".to_owned()][..]));

    let both = scenario(&format!("{{ topic = \"clicks\", {LOSSES} }}, {{ topic = \"orders\", {LOSSES} }}"));
    let [violated, allowed] = broken(&both);
    assert_eq!((violated.len(), allowed.len()), (0, 2));
}

#[test]
fn a_plan_keeps_violations_allowed_on_topics() {
    let plan = Plan::generate(&scenario(&format!("{{ topic = \"clicks\", {LOSSES} }}")), 0);
    let read = Plan::parse(Source::new("plan.toml", plan.to_toml())).unwrap_or_else(|wrong| panic!("{wrong}"));
    assert_eq!(read.expect, plan.expect);
}

#[test]
fn a_bound_counts_events_or_requests_within_its_times() {
    let text = r#"
        name = "bounded"
        cluster = { defaults = "short", fault_atlas = true }
        duration = "5s"
        topic = [{ name = "orders" }]
        workload = [{ kind = "producer", topic = "orders", at = ["1s", "2s", "3s", "4s"] }]
        [expect]
        at_most = [
            { request = "Produce", count = 1, from = "1500ms", until = "3500ms" },
            { request = "Produce", count = 2, from = "1500ms", until = "3500ms" },
            { event = "record-sent", count = 0, until = "1500ms" },
        ]
    "#;
    let scenario = Scenario::parse(Source::new("bounded.toml", text)).unwrap_or_else(|wrong| panic!("{wrong}"));
    let trial = KernelWorld.run(&Plan::generate(&scenario, 0), &How::default()).unwrap();
    let said: Vec<_> = trial.violations.iter().map(|violation| &violation.detail).collect();
    assert_eq!(
        said,
        [
            "Produce occurs 2 times from 1500ms until 3500ms, and the scenario allows 1",
            "record-sent occurs 1 time until 1500ms, and the scenario allows 0"
        ]
    );
}
