//! `protocol_rules` reports the wrong step of a planted bug, and changes no run.

use tribunal_common::Bug;
use tribunal_language::{Plan, Scenario, files};
use tribunal_world::KernelWorld;
use tribunal_world::run::{EndsAt, How, run_caught};

fn plan(name: &str, seed: u64, rules: bool) -> Plan {
    let source = files::catalog().find(|source| source.text().contains(&format!("name = \"{name}\""))).unwrap();
    let mut plan = Plan::generate(&Scenario::parse(source).unwrap(), seed);
    plan.expect.protocol_rules = Some(rules);
    plan
}

#[test]
fn the_wrong_step_is_the_first_violation() {
    for (bug, name, step) in [
        (Bug::Kip497, "fast-failovers-lose-nothing-by-lookup-truncation", "which may be in the ISR"),
        (Bug::Kip903, "old-fetch-does-not-readmit-wiped-broker", "after a fetch of another process"),
        (Bug::Kip966, "survivable-faults-lose-nothing", "eligible after an unclean shutdown"),
        (Bug::Kip996, "returning-voter-does-not-depose-leader", "whose leader is alive"),
        (Bug::VotePersistence, "voter-keeps-its-vote-across-power-loss", "before that vote is on its disk"),
    ] {
        let how = How { bugs: &[bug], ends_at: EndsAt::First, ..How::default() };
        let first = (0..20).find_map(|seed| {
            run_caught(&KernelWorld, &plan(name, seed, true), &how).unwrap().violations.into_iter().next()
        });
        assert!(first.as_ref().is_some_and(|first| first.detail.contains(step)), "{bug:?}: {first:?}");
    }
}

#[test]
fn without_the_rules_a_wrong_belief_fails_a_run_that_has_no_harm() {
    let how = How { bugs: &[Bug::Kafka13141], ..How::default() };
    let name = "fast-failovers-lose-nothing-by-fetch-truncation";
    let run = |seed| run_caught(&KernelWorld, &plan(name, seed, false), &how);
    let found = (0..20)
        .map(|seed| run(seed).unwrap().violations)
        .find(|all| all.iter().any(|one| one.detail.contains("believes")));
    assert_eq!(found.expect("a leader counts a fetch from a log that has diverged").len(), 1);
}

#[test]
fn correct_brokers_pass_with_the_same_trace() {
    let [with, without] = [true, false].map(|rules| {
        run_caught(&KernelWorld, &plan("voter-keeps-its-vote-across-power-loss", 0, rules), &How::default()).unwrap()
    });
    assert_eq!((with.violations, with.trace_hash), (Vec::new(), without.trace_hash));
}

#[test]
fn a_chain_has_the_file_that_a_power_loss_has_shortened() {
    let text = include_str!("../../../../tests/planted/KIP-966.toml");
    let plan = Plan::parse(tribunal_language::Source::new("plan.toml", text)).unwrap();
    let trial =
        run_caught(&KernelWorld, &plan, &How { bugs: &[Bug::Kip966], explain: true, ..How::default() }).unwrap();
    let chain = &trial.violations[0].chain;
    assert!(chain.iter().any(|step| step.kind == "lost-file" && step.text.contains(".log")), "{chain:?}");
}
