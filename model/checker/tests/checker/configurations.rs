//! The shipped configurations: all properties hold, every required observation occurs, and the number of states is the
//! recorded one.

use std::sync::Arc;

use tribunal_checker::config::KEYS;
use tribunal_checker::{CheckConfig, Found, Order, SHIPPED, Search, Stopped, World, shipped};
use tribunal_common::Bug;

fn config(name: &str) -> CheckConfig {
    let all = shipped().expect("shipped configurations are valid");
    all.into_iter().find(|config| config.name == name).expect("it is shipped")
}

fn search(config: CheckConfig, order: Order) -> Found {
    let limit = config.limit;
    Arc::new(World::new(config)).search(Search { order, limit, time: None })
}

/// The property that breaks with a planted bug, and the number of events until it does.
fn found(name: &str, bug: Bug) -> (&'static str, usize) {
    match search(config(name).with_bugs(&[bug]), Order::Breadth).stopped {
        Stopped::Violation { violation, path } => (violation.property.name(), path.len()),
        other => panic!("{} is not found in {name}: {other:?}", bug.id()),
    }
}

#[test]
fn every_configuration_has_a_promise_and_a_size() {
    for config in shipped().expect("shipped configurations are valid") {
        assert!(config.promise.len() > 60, "{}", config.name);
        assert!(config.states.is_some(), "{}", config.name);
        assert!(!config.sometimes.is_empty(), "{} may pass without having tested anything", config.name);
    }
}

#[test]
fn a_limited_search_has_not_passed() {
    let world = Arc::new(World::new(config("replica")));
    let found = world.search(Search { order: Order::Depth, limit: 5_000, time: None });
    assert!(matches!(found.stopped, Stopped::Limit), "{:?}", found.stopped);
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn a_limited_search_estimates_the_number_of_states() {
    let config = config("quorum-3");
    let known = config.states.expect("it is known") as f64;
    for limit in [100_000, 200_000] {
        let found = Arc::new(World::new(config.clone())).search(Search { order: Order::Depth, limit, time: None });
        let guess = found.estimate.expect("a limit was reached");
        assert!(guess.states > known / 4.0 && guess.states < known * 4.0, "{guess:?} of {known} after {limit}");
    }
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn breadth_and_depth_first_see_the_same_states() {
    let deep = search(config("quorum-3"), Order::Depth);
    let broad = search(config("quorum-3"), Order::Breadth);
    assert_eq!((deep.unique, deep.generated), (broad.unique, broad.generated));
}

#[test]
fn truncation_to_the_own_high_watermark_is_found_in_nine_events() {
    assert_eq!(found("replica", Bug::Kip101), ("strong-isr", 9));
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn ignoring_a_pending_isr_is_found() {
    assert_eq!(found("replica", Bug::Kip497).0, "valid-high-watermark");
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn a_vote_answered_before_its_sync_is_given_twice() {
    assert_eq!(found("quorum-3-lost-vote", Bug::VotePersistence).0, "quorum-vote-safety");
}

#[test]
fn a_commit_of_a_former_member_is_found_with_both_protocols() {
    assert_eq!(found("group-classic", Bug::Kip447).0, "late-commits-refused");
    assert_eq!(found("group-848", Bug::Kip447).0, "late-commits-refused");
}

#[test]
fn a_producer_that_is_not_fenced_after_its_timeout_leaves_records_without_a_marker() {
    assert_eq!(found("transaction", Bug::Kafka5231).0, "transaction-markers");
}

#[test]
fn a_late_marker_of_a_former_coordinator_is_found() {
    assert_eq!(found("transaction", Bug::Kafka9144).0, "transaction-epochs");
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn before_kip_890_a_marker_that_arrives_twice_ends_the_next_transaction_too() {
    let text = include_str!("../../checks/transaction.toml");
    let old = text.replace("transaction_version = 2", "transaction_version = 0");
    let twice = old.replace("records = 1", "records = 2").replace("markers = 1", "markers = 2");
    let found = search(CheckConfig::parse("transaction.toml", &twice).unwrap(), Order::Breadth);
    let Stopped::Violation { violation, .. } = found.stopped else { panic!("{:?}", found.stopped) };
    assert_eq!(violation.property.name(), "transaction-atomicity");
    assert!(violation.detail.contains("has not decided about it"), "{}", violation.detail);
}

#[test]
fn a_mistake_in_a_configuration_has_its_place() {
    let wrong = |text: &str| {
        let error = CheckConfig::parse("mine.toml", text).expect_err("it is wrong");
        (error.line, text[error.range.clone()].to_owned(), error.message.clone(), error.known)
    };
    let head = "machines = \"quorum\"\nnodes = 3\n";
    let (line, place, message, known) = wrong(&format!("{head}[budgets]\nelection = 1\n[expect]\nlimit = 1\n"));
    assert_eq!((line, &*place, &*message), (4, "election", "unknown budget `election`"));
    assert!(known.contains(&"elections".to_owned()), "{known:?}");
    let (line, place, message, known) = wrong(&format!("{head}[budgets]\n[expect]\nlimits = 1\n"));
    assert_eq!((line, &*place, &*message), (5, "limits", "unknown field `limits`"));
    assert!(known.contains(&"limit".to_owned()), "{known:?}");
    let (line, place, message, _) = wrong(&format!("{head}[budgets]\nrecords = \"free\"\n[expect]\nlimit = 1\n"));
    assert_eq!((line, &*place, &*message), (4, "\"free\"", "only timers can be free, not `records`"));
    let (line, _, message, _) =
        wrong(&format!("{head}syncs = \"eager\"\n[budgets]\npower_losses = 1\n[expect]\nlimit = 1\n"));
    assert!((line, message.starts_with("syncs = \"eager\" hides")) == (3, true), "{line}: {message}");
    let (line, place, ..) = wrong(&format!("{head}[budgets]\n[expect]\nlimit = 1\nsometimes = [\"nothing\"]\n"));
    assert_eq!((line, &*place), (6, "\"nothing\""));
    let (line, place, message, _) =
        wrong("machines = \"replicas\"\nnodes = 3\nuntil = \"leader\"\n[budgets]\n[expect]\nlimit = 1\n");
    assert_eq!((line, &*place, &*message), (3, "\"leader\"", "only voters elect a leader among themselves"));
    let (line, place, ..) = wrong("machines = \"quorum\"\nnodes = 9\n[budgets]\n[expect]\nlimit = 1\n");
    assert_eq!((line, &*place), (2, "9"));
}

#[test]
fn a_broker_that_never_retries_makes_no_progress() {
    // Timers of a class without a budget never fire, as in a broker that forgets to set them.
    let (file, text) = SHIPPED.iter().find(|(file, _)| *file == "replica-lookup.toml").expect("it is shipped");
    let forgetful = CheckConfig::parse(file, &text.replace("backoffs = 0\n", "")).expect("it is valid");
    match search(forgetful, Order::Breadth).stopped {
        Stopped::Violation { violation, .. } => assert_eq!(violation.property.name(), "no-progress"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_search_reports_required_observations_that_never_occur() {
    let (file, text) = SHIPPED.iter().find(|(file, _)| *file == "quorum-3-reset.toml").expect("it is shipped");
    let idle = text.replace("\nelections = 1\n", "\nelections = 0\n");
    let found = search(CheckConfig::parse(file, &idle).expect("it is valid"), Order::Depth);
    assert!(matches!(found.stopped, Stopped::Exhausted), "{:?}", found.stopped);
    assert_eq!(found.never.first(), Some(&"quorum-leader-elected"));
}

fn with_operations(keys: &str) -> Result<CheckConfig, tribunal_checker::ConfigError> {
    let text =
        format!("machines = 'replicas'\nnodes = 2\nsyncs = 'eager'\n{keys}\n[budgets]\n[expect]\nlimit = 100_000\n");
    CheckConfig::parse("mine.toml", &text)
}

#[test]
fn an_impossible_operation_is_refused_with_its_place() {
    for (keys, message) in [
        ("sequence = [{ fence = 2 }]", "there is no broker 2"),
        ("sequence = [{ reassign = [1, 1] }]", "a broker is named twice"),
        ("sequence = [{ min-insync = 0 }]", "at least 1"),
        ("sequence = [{ fence = 0 }]\nclients = 'producer'", "without clients"),
        ("start = [{ do = { produce = 1 } }]", "not possible after the steps before it"),
    ] {
        let error = with_operations(keys).expect_err(keys);
        assert!(error.line == 4 && error.message.contains(message), "{error}");
    }
}

#[test]
fn a_sequence_that_no_path_finishes_is_reported() {
    let never = |keys| search(with_operations(keys).unwrap(), Order::Depth).never;
    assert_eq!(never("sequence = [{ produce = 1 }]"), ["the end of `sequence`"]);
    assert!(never("sequence = [{ fence = 0 }, { produce = 1 }, { unfence = 0 }]").is_empty());
}

#[test]
fn the_reference_has_every_key() {
    for (table, text) in
        [("", "unknown = 1"), ("cluster", "[cluster]\nunknown = 1"), ("expect", "[expect]\nunknown = 1")]
    {
        let mut known = CheckConfig::parse("mine.toml", text).unwrap_err().known;
        known.retain(|key| !["budgets", "cluster", "expect"].contains(&key.as_str()));
        let listed = KEYS.iter().filter(|(of, ..)| *of == table);
        assert_eq!(known, Vec::from_iter(listed.map(|(_, key, ..)| *key)));
    }
}

fn holds(text: &str) {
    let found = search(CheckConfig::parse("own", text).expect("it is valid"), Order::Breadth);
    assert!(matches!(found.stopped, Stopped::Exhausted), "{:?}", found.stopped);
}

#[test]
fn a_single_replica_makes_progress() {
    holds(
        r#"machines = "replicas"
        nodes = 1
        budgets = { records = 1, fences = 1, lags = 0, polls = 0, backoffs = 0, calls = 0 }
        expect = { limit = 200000, liveness_every = 1 }"#,
    );
}

#[test]
fn an_unclean_leader_may_start_beyond_what_was_committed() {
    holds(
        r#"machines = "replicas"
        nodes = 2
        syncs = "eager"
        start = [{ do = { fence = 1 } }, { do = { produce = 0 } }]
        sequence = [{ fence = 0 }, { unfence = 1 }, { unfence = 0 }, { produce = 0 }, { delete-records = 0 }]
        budgets = { backoffs = 0, calls = 0 }
        cluster = { unclean_election = true }
        expect = { limit = 200000 }"#,
    );
}

#[test]
fn progress_after_a_crash_needs_no_budget_of_fences() {
    holds(
        r#"machines = "replicas"
        nodes = 2
        budgets = { crashes = 1, backoffs = 0, calls = 0 }
        expect = { limit = 200000, liveness_every = 1 }"#,
    );
}
