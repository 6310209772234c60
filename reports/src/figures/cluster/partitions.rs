//! The roles and offsets of each partition's replicas.
//!
//! Every change of role, epoch or ISR is kept, and every truncation. The growth of logs is thinned until it fits a page.

use std::path::Path;

use serde::Serialize;
use tribunal_contract::{SortedMap, StableSort};

use super::records::{ClusterChange, ClusterRecord, Committed};
use super::{Millis, millis};
use crate::ReportError;
use crate::figures::data::Data;
use crate::figures::operations::{is_internal, partition_order};
use crate::figures::replicas::{ReplicaState, read_rows};

/// The samples that the replicas of the main partition may have together, and those of all other partitions.
const MOST_SAMPLES: usize = 30_000;
const LEAST_OF_A_REPLICA: usize = 32;

/// Where the thinning must leave the most.
#[derive(Debug, Default)]
pub(crate) struct Detail {
    /// The times at which all offsets stay exact, ascending.
    pub(crate) times: Vec<Millis>,
    pub(crate) main_partition: Option<String>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Partition {
    pub(crate) name: String,
    /// What the controller has committed, with the times. Empty if the folder has no `cluster.jsonl`.
    pub(crate) committed: Vec<(Millis, Committed)>,
    pub(super) replicas: Vec<Replica>,
}

#[derive(Debug, Serialize)]
pub(super) struct Replica {
    pub(super) broker: u32,
    /// The offsets are exact at every multiple of this time.
    resolution: Millis,
    #[serde(serialize_with = "compact")]
    pub(super) samples: Vec<Sample>,
    #[serde(skip)]
    most_samples: usize,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) at: Millis,
    /// The time of the first change that it stands for. From then until `at` the offsets grow to its own.
    since: Millis,
    pub(super) state: ReplicaState,
    /// Whether it differs from the sample before only by larger offsets.
    is_growth: bool,
}

impl Replica {
    fn add(&mut self, at: Millis, state: ReplicaState, times: &[Millis]) {
        let is_growth = self.samples.last().is_some_and(|last| {
            let (log_end, high_watermark) = (last.state.log_end, last.state.high_watermark);
            state != last.state
                && ReplicaState { log_end, high_watermark, ..state } == last.state
                && [(log_end, state.log_end), (high_watermark, state.high_watermark)]
                    .iter()
                    .all(|&(old, new)| old == new || (0..new).contains(&old))
        });
        self.push(Sample { at, since: at, state, is_growth }, times);
        if self.samples.len() > self.most_samples {
            self.resolution = self.resolution.saturating_mul(2);
            std::mem::take(&mut self.samples).into_iter().for_each(|sample| self.push(sample, times));
            // The other changes may exceed the limit by themselves.
            let others = self.samples.iter().filter(|sample| !sample.is_growth).count();
            self.most_samples = self.most_samples.max(4 * (others + times.len()));
        }
    }

    fn push(&mut self, sample: Sample, times: &[Millis]) {
        let resolution = self.resolution;
        let slot = |at: Millis| ((at - 1).div_euclid(resolution), times.partition_point(|time| *time < at));
        match self.samples.last_mut() {
            Some(last) if last.is_growth && sample.is_growth && slot(last.at) == slot(sample.at) => {
                *last = Sample { since: last.since, ..sample };
            }
            _ => self.samples.push(sample),
        }
    }
}

/// A sample is the time since the one before, the time that it stands for, the log end and the high watermark. Role, epoch and
/// ISR size follow where it is not mere growth. -1 is unknown.
fn compact<S: serde::Serializer>(samples: &[Sample], serializer: S) -> Result<S::Ok, S::Error> {
    let mut before = 0;
    serializer.collect_seq(samples.iter().map(|&Sample { at, since, state, is_growth }| {
        let mut numbers =
            vec![at - std::mem::replace(&mut before, at), at - since, state.log_end, state.high_watermark];
        if !is_growth {
            numbers.extend([state.leader.into(), state.epoch.into(), state.isr_size.map_or(-1, i64::from)]);
        }
        numbers
    }))
}

/// The partitions, those of internal topics last, and whether any follower's high watermark is known.
pub(super) fn read(
    series: &Path,
    data: &Data,
    records: &[ClusterRecord],
    detail: &Detail,
) -> Result<(Vec<Partition>, bool), ReportError> {
    let (mut all, mut has_follower_watermarks) = (SortedMap::<String, Partition>::new(), false);
    let most_samples = |partition: &str| {
        let sharing = match detail.main_partition.as_deref() == Some(partition) {
            true => data.replicas.all.iter().filter(|replica| replica.partition == partition).count(),
            false => data.replicas.all.len(),
        };
        (MOST_SAMPLES / sharing.max(1)).max(LEAST_OF_A_REPLICA)
    };
    read_rows(series, |time_s, name, broker, state| {
        has_follower_watermarks |= !state.leader && state.high_watermark >= 0;
        let partition = match all.get_mut(name) {
            Some(known) => known,
            None => all.entry(name.to_owned()).or_default(),
        };
        let place =
            partition.replicas.binary_search_by_key(&broker, |replica| replica.broker).unwrap_or_else(|place| {
                let replica = Replica { broker, resolution: 1, samples: Vec::new(), most_samples: most_samples(name) };
                partition.replicas.insert(place, replica);
                place
            });
        partition.replicas[place].add(millis(time_s), state, &detail.times);
    })?;
    for record in records {
        if let ClusterChange::Partition { partition, state } = &record.change {
            all.entry(partition.clone()).or_default().committed.push((millis(record.time_s), state.clone()));
        }
    }
    let mut all = Vec::from_iter(all.into_iter().map(|(name, partition)| Partition { name, ..partition }));
    all.stable_sort_by_key(|partition| (is_internal(&partition.name), partition_order(&partition.name)));
    Ok((all, has_follower_watermarks))
}
