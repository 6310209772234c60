//! [Prefetches](tribunal_contract::prefetch) what the checks keep of the partition that an observation is about.

use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::NodeId;

use super::Observer;

impl Observer {
    /// Prefetches for an observation of `node`, if it is of a kind that every record causes.
    pub(super) fn prefetch(&self, node: NodeId, obs: &Obs) {
        match *obs {
            Obs::Appended { log, .. } => {
                self.prefetch_replica(log, node);
                self.checks.excuses.prefetch(log);
                if let Some(oracles) = &self.checks.oracles {
                    oracles.prefetch(log);
                }
            }
            Obs::HighWatermark { partition, leader: false, .. } => self.prefetch_replica(partition, node),
            Obs::Client(ClientObs::Send { partition, .. }) => self.prefetch_operation(partition),
            Obs::Client(ClientObs::Acknowledged { partition, .. }) => {
                self.prefetch_operation(partition);
                self.checks.groups.prefetch(partition);
                self.checks.invariants.prefetch_reads(partition);
                self.calls.prefetch(partition);
            }
            _ => {}
        }
    }

    #[inline]
    fn prefetch_replica(&self, partition: TopicIdPartition, node: NodeId) {
        self.checks.invariants.truth().prefetch(partition, node);
        if let Some(series) = &self.records.series {
            series.prefetch(partition);
        }
    }

    #[inline]
    fn prefetch_operation(&self, partition: TopicIdPartition) {
        self.checks.history.prefetch(partition);
        if let Some(objectives) = &self.checks.objectives {
            objectives.prefetch(partition);
        }
    }
}
