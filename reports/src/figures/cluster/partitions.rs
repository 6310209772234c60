//! The roles and offsets of each partition's replicas.
//!
//! Every change of role, epoch or ISR is kept, and every truncation. The growth of logs is thinned until it fits a page.

use serde::Serialize;
use tribunal_contract::{SortedMap, SortedSet, StableSort};

use super::{Millis, millis};
use crate::ReportError;
use crate::figures::cluster_records::{ClusterChange, ClusterRecord, Committed};
use crate::figures::data::Data;
use crate::figures::lists::grown;
use crate::figures::operations::{by_partition, is_internal};
use crate::figures::replica_rows::{ReplicaName, ReplicaRows, ReplicaState, Row};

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
    /// The partitions that are not wanted at all.
    pub(crate) left_out: SortedSet<String>,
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

impl Replica {
    /// A replica without samples.
    fn new(name: &ReplicaName, data: &Data, detail: &Detail) -> Replica {
        let resolution = match data.replica_rows {
            ReplicaRows::File(_) => 1,
            ReplicaRows::Kept(_) => millis(data.bins.width_s).max(1),
        };
        let most_samples = samples_per_replica(&name.partition, data, detail);
        Replica { broker: name.broker, resolution, samples: Vec::new(), most_samples }
    }

    /// Adds the replica's next state, and thins the samples if they are too many. Offsets stay exact at `exact_times`.
    fn add(&mut self, Row { time_s, growing_ms, state, .. }: Row, exact_times: &[Millis]) {
        let at = millis(time_s);
        let last = self.samples.last();
        let is_growth = last.is_some_and(|last| state.is_mere_growth_of(last.state));
        // The stored time of growth is rounded up, so it may reach back beyond the sample before.
        let earliest = last.map_or(Millis::MIN, |last| at.min(last.at + 1));
        let since = earliest.max(at - Millis::from(growing_ms));
        self.push(Sample { at, since, state, is_growth }, exact_times);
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

/// Reads the replicas' states, and adds what the controller has committed according to `records`.
///
/// Returns the partitions, those of internal topics last, and whether any follower's high watermark is known.
pub(super) fn read(
    data: &Data,
    records: &[ClusterRecord],
    detail: &Detail,
) -> Result<(Vec<Partition>, bool), ReportError> {
    let (replicas, has_follower_watermarks) = read_replicas(data, detail)?;
    let mut by_name = SortedMap::<String, Partition>::new();
    for (partition, replica) in replicas {
        let replicas = &mut by_name.entry(partition).or_default().replicas;
        replicas.insert(replicas.partition_point(|other| other.broker < replica.broker), replica);
    }
    for record in records {
        if let ClusterChange::Partition { partition: name, state } = &record.change
            && !detail.left_out.contains(name)
        {
            let partition = by_name.entry(name.clone()).or_default();
            partition.committed.push((millis(record.time_s), state.clone()));
        }
    }
    let mut partitions = Vec::from_iter(by_name.into_iter().map(|(name, partition)| Partition { name, ..partition }));
    partitions
        .stable_sort_by(|a, b| is_internal(&a.name).cmp(&is_internal(&b.name)).then(by_partition(&a.name, &b.name)));
    Ok((partitions, has_follower_watermarks))
}

/// Reads the samples of the wanted replicas. Returns each with the name of its partition, and whether any follower's high
/// watermark is known.
fn read_replicas(data: &Data, detail: &Detail) -> Result<(Vec<(String, Replica)>, bool), ReportError> {
    // By the number of the replica: whether it is wanted, once that is known.
    let mut are_wanted: Vec<Option<bool>> = Vec::new();
    let mut replicas: Vec<Option<(String, Replica)>> = Vec::new();
    let mut has_follower_watermarks = false;
    data.replica_rows.for_each(|row, name| {
        if !row.state.leader && row.state.high_watermark >= 0 {
            has_follower_watermarks = true;
        }
        let is_wanted =
            *grown(&mut are_wanted, row.replica).get_or_insert_with(|| !detail.left_out.contains(&name.partition));
        if is_wanted {
            let empty = || (name.partition.clone(), Replica::new(name, data, detail));
            let (_, replica) = grown(&mut replicas, row.replica).get_or_insert_with(empty);
            replica.add(row, &detail.times);
        }
    })?;
    Ok((replicas.into_iter().flatten().collect(), has_follower_watermarks))
}

/// A replica's share of [`MOST_SAMPLES`]. The replicas of the main partition share them only with each other.
fn samples_per_replica(partition: &str, data: &Data, detail: &Detail) -> usize {
    let sharing_replicas = if detail.main_partition.as_deref() == Some(partition) {
        data.replicas.of_partition(partition).len()
    } else {
        data.replicas.all.len()
    };
    (MOST_SAMPLES / sharing_replicas.max(1)).max(LEAST_OF_A_REPLICA)
}
