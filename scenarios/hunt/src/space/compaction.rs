//! Compacted topics in the space. They are drawn apart from the strategies, as groups are.

use tribunal_common::CleanupPolicy;
use tribunal_contract::Span;
use tribunal_language::{RecordKeys, Scenario, Workload};

use super::SMALL_SEGMENT;
use super::draws::Draws;

/// The percentage of scenarios whose first topic is compacted.
const COMPACTED: u64 = 12;

/// Compacts the first topic, if the seed draws that. Its records have keys then.
pub(super) fn add(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "compaction");
    if !draws.percent(COMPACTED) {
        return;
    }
    let topic = &mut scenario.topics[0];
    topic.cleanup = match Draws::new(seed, "cleanup policy").percent(60) {
        true => CleanupPolicy::CompactDelete,
        // The settings of retention must have no effect then.
        false => CleanupPolicy::Compact,
    };
    topic.segment_bytes = Some(draws.pick(&[2_048, SMALL_SEGMENT]));
    topic.min_dirty_percent = Some(draws.pick(&[1, 10, 50]));
    topic.delete_retention_ms = Some(draws.pick(&[500, 5_000]));
    scenario.cluster.cleaner_backoff = Span::from_millis(draws.pick(&[100, 500]));
    let (keys, null_every) = (draws.pick(&[5, 50, 500]), draws.pick(&[0, 4]));
    topic.segment_ms = draws.pick(&[topic.segment_ms, topic.segment_ms, Some(700)]);
    (topic.min_compaction_lag_ms, topic.max_compaction_lag_ms) =
        draws.pick(&[(None, None), (Some(300), None), (None, Some(1_000))]);
    for workload in &mut scenario.workloads {
        if let Workload::Producer(producer) = workload
            && producer.topic == topic.name
        {
            (producer.record_keys, producer.null_every) = (RecordKeys::Distinct(keys), null_every);
        }
    }
}
