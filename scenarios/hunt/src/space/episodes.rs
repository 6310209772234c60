//! What a scenario gains on brokers that are simulated processes.

use tribunal_contract::Span;
use tribunal_language::internal::{Action, ProcessFault, Scenario, Target};
use tribunal_world::internal::HuntScope;

use super::draws::Draws;
use super::themes::add;

/// Parts of the names of Kafka's threads. The empty one is any thread.
const THREADS: [&str; 6] = ["", "ReplicaFetcher", "data-plane", "kafka-", "quorum-control", "broker-"];

/// Extends a newly drawn scenario. [`super::limits::apply`] then removes what the world refuses, and lets the run outlast its faults.
pub(crate) fn extend(scenario: &mut Scenario, draws: &mut Draws, _: &HuntScope) {
    let of = draws.pick(&[&Target::Any, &Target::Controller]).clone();
    let what = ProcessFault { of, delayed_thread: Some(draws.pick(&THREADS).to_owned()), ..ProcessFault::default() };
    let lasts = Span::from_millis(draws.pick(&[500, 2_000, 4_000]));
    add(scenario, draws.below(scenario.duration.as_millis()), Action::Process { what, lasts });
}
