//! Consumers that begin while records are there, so that their lookups have an answer to get wrong. They are drawn apart
//! from the strategies, as groups are.

use tribunal_contract::Span;
use tribunal_language::{From, Scenario, Workload};

use super::draws::Draws;

/// Lets some consumers begin late. Of those that do not read from the beginning, most do, and some begin at the greatest
/// timestamp.
pub(super) fn draw(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "lookups");
    for workload in &mut scenario.workloads {
        let Workload::Consumer(consumer) = workload else { continue };
        let looks_up = consumer.from != From::Earliest;
        if draws.percent(if looks_up { 80 } else { 20 }) {
            // Every run is longer than that.
            consumer.start = Span::from_millis(500 + draws.below(3_000));
        }
        if looks_up && draws.percent(25) {
            consumer.from = From::MaxTimestamp;
        }
    }
}
