//! Draws whole scenarios from the parts of the space.

use proptest::prelude::*;
use tribunal_common::RarePath;
use tribunal_language::{Action, Cluster, Diagnostics, Fault, Scenario, ScenarioFault, Source};

use super::focus::Focus;
use super::shape::shape;
use super::unrest::{self};
use super::{
    clients, compaction, deletions, draws, faults, groups, incidents, keep_topics, listeners, lookups, of, outboxes,
    pipelines, recovery_points, registries, transactions, tuning, zombies,
};

/// The percentage of scenarios about one partition with changing leaders.
const UNREST: u64 = 30;

/// The percentage of scenarios whose followers always use fetch sessions.
const FETCH_SESSIONS: u64 = 50;

/// The scenario that a seed draws from the space. The same seed always draws the same one. `name` becomes its name.
pub fn draw(seed: u64, name: &str) -> Scenario {
    draw_around(None, seed, name)
}

/// Draws a small scenario that has only the parts of a focus, or a whole one without a focus.
pub(crate) fn draw_around(focus: Option<Focus>, seed: u64, name: &str) -> Scenario {
    let draws = &mut draws::Draws::new(seed, "space");
    let scenario = match focus {
        Some(focus) => focus.base(draws),
        None if tribunal_sim::stable_hash(&(seed, "unrest")) % 100 < UNREST => draws.sample(unrest()),
        None => draws.sample(scenario()),
    };
    let mut add = |part, scenario: &mut Scenario, add: fn(u64, &mut Scenario)| match focus {
        Some(focus) => focus.add_part(part, scenario, add, draws),
        None => add(seed, scenario),
    };
    let mut cluster = scenario.cluster;
    vary_paths(seed, &mut cluster);
    // With 1, the fault atlas leaves out nearly every loss of power once a client has needed a coordinator.
    cluster.offsets_min_insync = draws::Draws::new(seed, "internal topics").pick(&[1, 2]).min(cluster.first_brokers());
    let mut scenario = Scenario { name: name.to_owned(), cluster, ..scenario };
    add(Focus::Compaction, &mut scenario, compaction::add);
    clients::partition_by_key(seed, &mut scenario);
    add(Focus::Groups, &mut scenario, groups::add);
    lookups::draw(seed, &mut scenario);
    add(Focus::Transactions, &mut scenario, transactions::draw);
    add(Focus::Registry, &mut scenario, registries::add);
    add(Focus::Listener, &mut scenario, listeners::add);
    add(Focus::Pipeline, &mut scenario, pipelines::add);
    transactions::complete(seed, &mut scenario);
    groups::shorten_retention(seed, &mut scenario);
    recovery_points::rot(seed, &mut scenario);
    add(Focus::Outbox, &mut scenario, outboxes::add);
    zombies::add(seed, &mut scenario);
    deletions::interrupt(seed, &mut scenario);
    incidents::add(seed, focus.map(|focus| focus == Focus::Apis), &mut scenario);
    tuning::draw(seed, &mut scenario);
    focus.into_iter().for_each(|focus| focus.complete(&mut scenario, draws));
    keep_topics(&mut scenario);
    super::client_incidents::add(seed, &mut scenario);
    super::topologies::draw(seed, &mut scenario);
    alter_min_insync(seed, &mut scenario);
    scenario
}

/// Lets some changes of a topic also change its `min.insync.replicas`.
fn alter_min_insync(seed: u64, scenario: &mut Scenario) {
    let draws = &mut draws::Draws::new(seed, "min.insync.replicas");
    for fault in &mut scenario.faults {
        if let ScenarioFault::Once(Fault { action: Action::AlterTopic(what), .. }) = fault
            && let Some(topic) = scenario.topics.iter().find(|topic| topic.name == what.topic)
            && topic.replication > 2
        {
            what.min_insync = draws.percent(40).then_some(if topic.min_insync == 2 { 1 } else { 2 });
        }
    }
}

/// Sends brokers down paths that a small cluster would not take.
pub(super) fn vary_paths(seed: u64, cluster: &mut Cluster) {
    cluster.rare_paths = rare_paths(seed);
    // Drawn scenarios have few partitions, and sessions would never be used.
    if tribunal_sim::stable_hash(&(seed, "fetch sessions")) % 100 < FETCH_SESSIONS {
        (cluster.fetch_sessions_from, cluster.consumer_sessions_from) = (0, 0);
    }
}

/// The rare paths of a seed: none for half of the seeds, otherwise some. They are drawn apart from the strategies, so
/// that a new path does not change what a seed draws otherwise.
fn rare_paths(seed: u64) -> Vec<RarePath> {
    let drawn = tribunal_sim::stable_hash(&(seed, "rare paths"));
    let switched_on = |path: &RarePath| drawn & 1 == 1 && drawn >> (1 + *path as u8) & 1 == 1;
    RarePath::ALL.iter().copied().filter(switched_on).collect()
}

/// The scenario as it is run. It is parsed from the text of its file, so that lines are known and the run is the one of
/// the file.
///
/// # Errors
/// If the space has drawn an invalid scenario, which is a bug of the space.
pub fn written(scenario: &Scenario, path: &str) -> Result<Scenario, Diagnostics> {
    Scenario::parse(Source::new(path, scenario.to_toml()))
}

/// Scenarios with faults of all kinds.
pub fn scenario() -> impl Strategy<Value = Scenario> {
    shape().prop_flat_map(|shape| {
        let storm = prop::option::weighted(0.15, faults::storm(&shape));
        let genes = faults::genes(&shape);
        of(shape, genes, storm)
    })
}

/// Scenarios in which a partition's leaders change while its replicas differ in their logs and in what they know.
pub(crate) fn unrest() -> impl Strategy<Value = Scenario> {
    (shape(), unrest::manner()).prop_flat_map(|(shape, manner)| {
        let shape = manner.shape(shape);
        let genes = unrest::genes(&shape);
        let scenario = of(shape, genes, Just(None));
        scenario.prop_map(move |mut scenario| {
            manner.cluster(&mut scenario.cluster);
            scenario
        })
    })
}
