//! The end of the warm-up: followers fetch from their leaders.
//!
//! A new partition has every replica in its ISR from the start. But a follower that learns of it before the leader is refused, and
//! waits for `replica.fetch.backoff.ms`. Until then the partition acknowledges nothing, which a running cluster would not show.

use tribunal_contract::NodeId;
use tribunal_model::Wait;
use tribunal_sim::Ran;

use super::{Run, STEP, WARM_UP_LIMIT};
use crate::build;
use crate::capabilities::Feature;
use crate::node::Node;

impl Run<'_> {
    /// Waits until every follower has fetched. Real brokers do not show that, so they get one back-off.
    pub(super) async fn await_replication(&mut self) {
        let plan = self.plan;
        if !self.is_measured() || plan.workloads.is_empty() || plan.topics.iter().all(|topic| topic.replication == 1) {
            return;
        }
        let is_polled = self.real().is_some();
        let longest = if is_polled { build::broker_settings(plan).replica_fetch_backoff } else { WARM_UP_LIMIT };
        let limit = self.kernel.now() + longest.min(WARM_UP_LIMIT);
        while self.kernel.now() < limit && (is_polled || !self.have_followers_fetched()) {
            if self.ends_in_warm_up() || self.run_until(self.kernel.now() + STEP).await == Ran::Stopped {
                return;
            }
            self.consult_program();
        }
    }

    /// Whether the run's times are a result. Other runs do not wait: they have the legacy timing, or would spend wall-clock time.
    fn is_measured(&self) -> bool {
        let cluster = &self.plan.cluster;
        cluster.is_settled() && (self.real().is_none() || self.can().has(Feature::Repeatable))
            || cluster.has_kafka_timeouts()
            || cluster.calibration.is_some()
            || cluster.dedicated() > 0
            || self.plan.faults.is_empty()
            || !self.plan.expect.objectives.all().is_empty()
    }

    /// The note of a run that did not wait, if its longest outage lies within the first back-off and before any fault.
    pub(super) fn start_caution(&self, outage: Wait) -> Option<String> {
        let (end, backoff) = (outage.since + outage.length, build::broker_settings(self.plan).replica_fetch_backoff);
        let is_start = end <= self.zero + backoff && outage.length.times(2) > backoff;
        (is_start && !self.is_measured() && self.faults.log.last_before(end).is_none()).then(|| {
            "the longest outage came before any fault, while followers began to fetch; \
             with `defaults = \"kafka\"` or an objective the run waits for them"
                .to_owned()
        })
    }

    fn have_followers_fetched(&self) -> bool {
        self.kernel.observer().known.partitions.iter().all(|(id, state)| {
            let leader = state.leader.try_into().ok().and_then(|leader| self.kernel.machine(NodeId(leader)));
            let Some(Node::Broker(leader)) = leader else { return false };
            let leading = leader.replicas().and_then(|replicas| replicas.get(*id)?.leading());
            leading.is_some_and(|leading| leading.followers.iter().all(|follower| follower.end >= 0))
        })
    }
}
