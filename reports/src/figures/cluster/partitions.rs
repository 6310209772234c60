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
/// The samples that a replica may have, however many replicas share [`MOST_SAMPLES`].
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
    /// The number of samples above which they are thinned.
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

impl Partition {
    /// The replica on a broker. A missing one is inserted in the order of brokers, with the limit `most_samples`.
    fn replica_or_insert(&mut self, broker: u32, most_samples: impl FnOnce() -> usize) -> &mut Replica {
        let index = self.replicas.partition_point(|replica| replica.broker < broker);
        let exists = self.replicas.get(index).is_some_and(|replica| replica.broker == broker);
        if !exists {
            let replica = Replica { broker, resolution: 1, samples: Vec::new(), most_samples: most_samples() };
            self.replicas.insert(index, replica);
        }
        &mut self.replicas[index]
    }
}

impl Replica {
    /// Adds the replica's next state, and thins the samples if they are too many. Offsets stay exact at `exact_times`.
    fn add(&mut self, at: Millis, state: ReplicaState, exact_times: &[Millis]) {
        let is_growth = self.samples.last().is_some_and(|last| is_mere_growth(last.state, state));
        self.push(Sample { at, since: at, state, is_growth }, exact_times);
        if self.samples.len() > self.most_samples {
            self.thin(exact_times);
        }
    }

    /// Doubles the time within which samples of growth merge, and merges the samples so far accordingly.
    fn thin(&mut self, exact_times: &[Millis]) {
        self.resolution = self.resolution.saturating_mul(2);
        for sample in std::mem::take(&mut self.samples) {
            self.push(sample, exact_times);
        }
        // Other changes and exact times never merge, so they may exceed the limit by themselves. The limit stays well above
        // their number, or else every further sample would cause another thinning.
        let other_changes = self.samples.iter().filter(|sample| !sample.is_growth).count();
        let unmergeable = other_changes + exact_times.len();
        self.most_samples = self.most_samples.max(4 * unmergeable);
    }

    /// Appends a sample. It merges with the last one if both are mere growth, and neither a multiple of the resolution nor one
    /// of `exact_times` separates them.
    fn push(&mut self, sample: Sample, exact_times: &[Millis]) {
        let resolution = self.resolution;
        let slot = |at: Millis| {
            // A period includes its end, so that the offsets are exact there.
            let period = (at - 1).div_euclid(resolution);
            let exact_times_before = exact_times.partition_point(|time| *time < at);
            (period, exact_times_before)
        };
        match self.samples.last_mut() {
            Some(last) if last.is_growth && sample.is_growth && slot(last.at) == slot(sample.at) => {
                *last = Sample { since: last.since, ..sample };
            }
            _ => self.samples.push(sample),
        }
    }
}

/// Whether two states differ only in that the log end offset or the high watermark has grown.
fn is_mere_growth(old: ReplicaState, new: ReplicaState) -> bool {
    let only_offsets_differ = ReplicaState { log_end: old.log_end, high_watermark: old.high_watermark, ..new } == old;
    new != old
        && only_offsets_differ
        && stays_or_grows(old.log_end, new.log_end)
        && stays_or_grows(old.high_watermark, new.high_watermark)
}

/// Whether an offset stays or grows. An unknown offset (-1) that becomes known does not count as growing.
fn stays_or_grows(old: i64, new: i64) -> bool {
    let was_known = old >= 0;
    old == new || (was_known && old < new)
}

/// A sample is the time since the one before, the time that it stands for, the log end and the high watermark. Role, epoch and
/// ISR size follow where it is not mere growth. -1 is unknown.
fn compact<S: serde::Serializer>(samples: &[Sample], serializer: S) -> Result<S::Ok, S::Error> {
    let mut previous_at = 0;
    serializer.collect_seq(samples.iter().map(|&Sample { at, since, state, is_growth }| {
        let mut numbers = vec![at - previous_at, at - since, state.log_end, state.high_watermark];
        previous_at = at;
        if !is_growth {
            numbers.extend([state.leader.into(), state.epoch.into(), state.isr_size.map_or(-1, i64::from)]);
        }
        numbers
    }))
}

/// Reads the replicas' states from the file `series`, and adds what the controller has committed according to `records`.
///
/// Returns the partitions, those of internal topics last, and whether any follower's high watermark is known.
pub(super) fn read(
    series: &Path,
    data: &Data,
    records: &[ClusterRecord],
    detail: &Detail,
) -> Result<(Vec<Partition>, bool), ReportError> {
    let mut by_name = SortedMap::<String, Partition>::new();
    let mut has_follower_watermarks = false;
    read_rows(series, |time_s, name, broker, state| {
        if !state.leader && state.high_watermark >= 0 {
            has_follower_watermarks = true;
        }
        // `entry` alone would copy the name for every row.
        let partition = match by_name.get_mut(name) {
            Some(known) => known,
            None => by_name.entry(name.to_owned()).or_default(),
        };
        let replica = partition.replica_or_insert(broker, || samples_per_replica(name, data, detail));
        replica.add(millis(time_s), state, &detail.times);
    })?;
    for record in records {
        if let ClusterChange::Partition { partition: name, state } = &record.change {
            let partition = by_name.entry(name.clone()).or_default();
            partition.committed.push((millis(record.time_s), state.clone()));
        }
    }
    let mut partitions = Vec::from_iter(by_name.into_iter().map(|(name, partition)| Partition { name, ..partition }));
    partitions.stable_sort_by_key(|partition| (is_internal(&partition.name), partition_order(&partition.name)));
    Ok((partitions, has_follower_watermarks))
}

/// A replica's share of [`MOST_SAMPLES`]. The replicas of the main partition share them only with each other.
fn samples_per_replica(partition: &str, data: &Data, detail: &Detail) -> usize {
    let sharing_replicas = if detail.main_partition.as_deref() == Some(partition) {
        data.replicas.all.iter().filter(|replica| replica.partition == partition).count()
    } else {
        data.replicas.all.len()
    };
    (MOST_SAMPLES / sharing_replicas.max(1)).max(LEAST_OF_A_REPLICA)
}
