//! [Prefetches](prefetch) the state of the replicas that a request is about to touch.

use tribunal_contract::{PARTITIONS_FOR_PREFETCH, prefetch};

use crate::partition::Partition;
use crate::replicas::Replicas;

/// Of a request with more partitions, the first ones would have left the caches again before their turn.
const MOST_PARTITIONS: usize = 32;

impl Replicas {
    /// The replica with this dense index, if the broker has so many that prefetching pays.
    #[inline]
    fn worth_prefetching(&self, at: u32) -> Option<&Partition> {
        if self.partitions.len() < PARTITIONS_FOR_PREFETCH {
            return None;
        }
        self.partitions[at as usize].as_ref()
    }

    /// Prefetches what replication needs of a replica.
    #[inline]
    pub(crate) fn prefetch_replica(&self, at: u32) {
        let Some(partition) = self.worth_prefetching(at) else { return };
        prefetch(partition);
        partition.log.prefetch_end();
        if let Some(leading) = partition.leading() {
            prefetch(leading.followers.as_slice());
            prefetch(partition.isr.as_slice());
            prefetch(partition.sessions.as_slice());
            prefetch(partition.commit_watchers.as_slice());
        }
    }

    /// Prefetches what a fetch needs of replicas that have no records for it, which most have not.
    #[inline]
    pub(crate) fn prefetch_positions(&self, places: &[Option<u32>]) {
        for at in places.iter().take(MOST_PARTITIONS).flatten() {
            let Some(partition) = self.worth_prefetching(*at) else { return };
            prefetch(&partition.role);
            prefetch(&partition.leader_epoch);
            prefetch(&partition.high_watermark);
            prefetch(&partition.append_watchers);
            prefetch(partition.commit_watchers.as_slice());
            partition.log.prefetch_offsets();
        }
    }
}
