//! The search of whole brokers, and the variants of configurations.

use tribunal_checker::brokers::{Config, Found, Story, search};
use tribunal_checker::configuration::{Configuration, Subject};
use tribunal_checker::{Order, Search};
use tribunal_common::Bug;

fn file(keys: &str, budgets: &str) -> String {
    format!("machines = 'brokers'\nnodes = 2\n{keys}\n[budgets]\n{budgets}\n[expect]\nlimit = 100_000\n")
}

fn searched(config: &Config, order: Order, limit: u64) -> Found {
    search(config, Search { order, limit, time: None })
}

fn shipped(name: &str) -> Configuration {
    Configuration::shipped().find(|config| config.name() == name).unwrap()
}

#[test]
fn every_shipped_configuration_can_be_read_and_has_a_size() {
    for (name, text) in Configuration::shipped_files() {
        let config = Configuration::parse(name, text).unwrap();
        assert!(config.promise().len() > 60 && config.states().is_some(), "{name}");
    }
}

#[test]
fn both_orders_try_every_sequence_within_the_budgets() {
    let config = Config::parse("mine.toml", &file("depth = 2", "restarts = 2\ncrashes = 1")).unwrap();
    let [broad, deep] = [Order::Breadth, Order::Depth].map(|order| searched(&config, order, u64::MAX));
    assert!(broad.is_exhausted && deep.is_exhausted && broad.violation.is_none());
    // An idle cluster has no steps to interrupt. One event: 2 restarts, 2 crashes, and their 2 recoveries. After each of 2 restarts
    // the same 6; after a crash 1 restart and its recovery; after a recovery 2 restarts.
    assert_eq!([broad.states, deep.states], [1 + 6 + 2 * 6 + 2 * 2 + 2 * 2; 2]);
    assert!(!searched(&config, Order::Breadth, 5).is_exhausted);
}

#[test]
fn a_fault_also_strikes_after_each_step_of_its_node() {
    let states = |depth| {
        let config =
            Config::parse("mine.toml", &file(&format!("clients = ['producer']\ndepth = {depth}"), "resets = 1"));
        searched(&config.unwrap(), Order::Depth, u64::MAX).states
    };
    assert_eq!(states(1), 3);
    assert!(states(2) >= 3 + 2 * 3, "each broker appends as leader and as follower, and commits");
}

#[test]
fn planted_bugs_are_found_and_their_stories_end_with_the_same_violation() {
    for (name, bug) in
        [("leader-changes", "KAFKA-13141"), ("broker-lifecycle", "lost-producers"), ("group-coordinator", "KIP-447")]
    {
        let config = shipped(name).with_bugs(&[Bug::from_id(bug).unwrap()]);
        let Subject::Brokers(config) = config.subject() else { panic!("{name} has parts") };
        let (violation, path) = searched(config, Order::Breadth, 1_000).violation.expect(bug);
        assert_eq!(Story::of(config, &path).unwrap().violation, Some(violation), "{bug}");
    }
}

#[test]
fn a_mistake_in_a_configuration_has_its_line() {
    for (keys, budgets, line, message) in [
        ("depth = 21", "", 3, "at most 20"),
        ("depth = 1\ncontrollers = 0", "", 4, "1 to 7"),
        ("depth = 1", "crash = 1", 5, "unknown budget `crash`"),
        ("depth = 1", "crashes = 300", 5, "0 to 20"),
        ("depth = 1", "departures = 1", 5, "needs a member"),
        ("depth = 1\nclients = ['member']", "recreations = 1", 6, "a group reads"),
        ("depth = 1\nstart = [{ do = 'crash', node = 3 }]", "", 4, "among 1, 2"),
        ("depth = 1\nstart = [{ do = 'silence', node = 1 }]", "", 4, "has no node"),
    ] {
        let error = Configuration::parse("mine.toml", &file(keys, budgets)).unwrap_err();
        assert!(error.line == line && error.message.contains(message), "{error}");
    }
}

fn changes(config: &Configuration) -> Vec<String> {
    let mut all = Vec::from_iter(config.variants().iter().flat_map(|variant| variant.changes().to_vec()));
    all.sort();
    all.dedup();
    all
}

#[test]
fn variants_have_every_mode_that_is_safe() {
    let always =
        ["fetch_sessions = true", "flush_every_write = true", "small_segments = true", "truncation = \"lookup\""];
    let has = |name, change: &str| changes(&shipped(name)).iter().any(|one| one == change);
    assert!(always.iter().all(|change| has("replica", change) && has("checkpoints", change)));
    assert!(has("replica", "eligible_leaders = false") && !has("checkpoints", "eligible_leaders = false"));
    assert!(has("replica", "unclean_election = true") && !has("transaction", "unclean_election = true"));
    assert!(has("replica-lookup", "truncation = \"fetch\"") && !has("replica-unclean", "unclean_election = false"));
    assert!(has("group-coordinator", "group_protocol = \"consumer\"") && !has("group-classic", "compaction = true"));
    assert!(shipped("quorum-3").variants().is_empty());
}

#[test]
fn the_text_of_a_variant_is_a_configuration_with_its_modes() {
    for variant in shipped("replica").variants() {
        assert!(variant.changes().iter().all(|change| variant.text().contains(change)), "{}", variant.text());
        assert_eq!(
            (variant.name(), variant.promise(), variant.states()),
            ("replica", shipped("replica").promise(), None)
        );
    }
}
