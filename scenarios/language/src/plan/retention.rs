//! Whether retention can delete records within a run.

use tribunal_contract::Span;

use crate::{Action, Plan, Topic, Workload};

/// More than any run takes to recover and to make its final reads.
const AFTER_THE_END: Span = Span::from_secs(24 * 3_600);

impl Plan {
    /// Whether a record of the topic can reach its `retention.ms` or `retention.bytes` in this run.
    pub fn may_reach_retention(&self, topic: &Topic) -> bool {
        if topic.retention_bytes.is_some() {
            return true;
        }
        let Some(retention) = topic.retention_ms.map(Span::from_millis) else { return false };
        if !self.cluster.predicts_kafka() || retention <= self.duration + AFTER_THE_END {
            return true;
        }
        let has_own_timestamps = |workload: &Workload| match workload {
            Workload::Producer(producer) => producer.timestamp_lag.is_some() || producer.file.is_some(),
            Workload::Consumer(_) | Workload::Group(_) | Workload::Registry(_) => false,
        };
        let moves_a_clock = self.faults.iter().any(|fault| matches!(fault.action, Action::Clock(_)));
        moves_a_clock || self.workloads.iter().any(has_own_timestamps)
    }
}
