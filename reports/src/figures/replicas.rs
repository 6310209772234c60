//! The state of replicas over time. Offsets are kept at the end of each bin in which they change, so that their size grows
//! neither with the length of the run nor with idle partitions. Changes of leader and ISR and truncations are kept exactly.

use std::collections::BTreeMap;

use tribunal_contract::StableSort;

use crate::ReportError;
use crate::figures::bins::{Binned, Bins};
use crate::figures::lists::grown;
use crate::figures::operations::{Numbered, by_partition, is_internal};
use crate::figures::replica_rows::{ReplicaName, ReplicaRows, ReplicaState, Row};

/// A replica over time.
#[derive(Clone, Debug, PartialEq)]
pub struct Replica {
    /// The partition: `orders/0`.
    pub partition: String,
    /// The id of the broker.
    pub broker: u32,
    /// Its offsets at the end of each bin in which they have changed.
    pub offsets: Binned<Offsets>,
}

/// The offsets of a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Offsets {
    /// Its log end offset. -1 if it was not observed.
    pub log_end: i64,
    /// Its high watermark. -1 if it was not observed, as for a follower on Kafka.
    pub high_watermark: i64,
}

/// The start of a replica as leader.
#[derive(Clone, Debug, PartialEq)]
pub struct LeaderStart {
    /// The time in simulated seconds.
    pub time_s: f64,
    /// The partition.
    pub partition: String,
    /// The id of the broker.
    pub broker: u32,
    /// The leader epoch.
    pub epoch: i32,
}

/// A leader epoch that a replica learns of.
#[derive(Clone, Debug, PartialEq)]
pub struct EpochChange {
    /// The time in simulated seconds.
    pub time_s: f64,
    /// The partition.
    pub partition: String,
    /// The id of the broker.
    pub broker: u32,
    /// The epoch.
    pub epoch: i32,
    /// Whether the replica leads in this epoch.
    pub leads: bool,
}

/// A change of the size of a partition's ISR, as its leader knows it.
#[derive(Clone, Debug, PartialEq)]
pub struct IsrChange {
    /// The time in simulated seconds.
    pub time_s: f64,
    /// The partition.
    pub partition: String,
    /// The new number of replicas in the ISR.
    pub size: u32,
}

/// A truncation of a log.
#[derive(Clone, Debug, PartialEq)]
pub struct Truncation {
    /// The time in simulated seconds.
    pub time_s: f64,
    /// The partition.
    pub partition: String,
    /// The id of the broker.
    pub broker: u32,
    /// Its log end offset before.
    pub from: i64,
    /// Its log end offset after.
    pub to: i64,
}

/// The replicas of a run over time.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Replicas {
    /// The partitions, by topic and number. Internal topics come last.
    pub partitions: Vec<String>,
    /// Every replica, by partition and broker.
    pub all: Vec<Replica>,
    /// The log end offset of each partition's leader at the end of each bin in which it has changed.
    pub leader_end: BTreeMap<String, Binned<i64>>,
    /// Every start of a leader, in the order of time. Times before zero belong to the warm-up.
    pub leader_starts: Vec<LeaderStart>,
    /// Every leader epoch that a replica learned of.
    pub epochs: Vec<EpochChange>,
    /// Every change of an ISR's size.
    pub isr: Vec<IsrChange>,
    /// Every truncation of a log.
    pub truncations: Vec<Truncation>,
}

/// The newest leader of a partition.
#[derive(Clone, Copy)]
struct Leader {
    broker: u32,
    epoch: i32,
    isr: u32,
}

/// A replica while the rows are read.
struct ReplicaSoFar {
    state: ReplicaState,
    /// The number of its partition.
    partition: u32,
    replica: Replica,
}

/// A partition while the rows are read.
#[derive(Default)]
struct PartitionSoFar {
    leader: Option<Leader>,
    leader_end: Binned<i64>,
}

/// The state of reading the rows.
struct Reading {
    bins: Bins,
    partition_names: Numbered,
    partitions: Vec<PartitionSoFar>,
    replicas: Vec<Option<ReplicaSoFar>>,
    out: Replicas,
}

impl Replicas {
    /// Reads the rows of a run, and shows each to `observe` as well.
    pub(crate) fn read(
        rows: &ReplicaRows,
        bins: Bins,
        mut observe: impl FnMut(Row, &ReplicaName),
    ) -> Result<Replicas, ReportError> {
        let mut reading = Reading {
            bins,
            partition_names: Numbered::default(),
            partitions: Vec::new(),
            replicas: Vec::new(),
            out: Replicas::default(),
        };
        rows.for_each(|row, name| {
            reading.take(row, name);
            observe(row, name);
        })?;
        Ok(reading.finish())
    }

    /// The replicas of a partition, by broker.
    pub(crate) fn of_partition(&self, partition: &str) -> &[Replica] {
        let first = self.all.partition_point(|replica| by_partition(&replica.partition, partition).is_lt());
        let count = self.all[first..].iter().take_while(|replica| replica.partition == partition).count();
        &self.all[first..first + count]
    }

    /// The changes of ISRs by partition, each list in the order of time.
    pub(crate) fn isr_by_partition(&self) -> BTreeMap<&str, Vec<&IsrChange>> {
        let mut by_partition = BTreeMap::<&str, Vec<_>>::new();
        for change in &self.isr {
            by_partition.entry(&change.partition).or_default().push(change);
        }
        by_partition
    }

    /// Records the truncation, the new epoch and the start as leader that a row shows. `was` is the replica's earlier state.
    fn add_changes(&mut self, row: Row, name: &ReplicaName, was: ReplicaState) {
        let Row { time_s, state: now, .. } = row;
        let (partition, broker, epoch) = (&name.partition, name.broker, now.epoch);
        let is_truncated = now.log_end >= 0 && now.log_end < was.log_end;
        if is_truncated {
            let (from, to) = (was.log_end, now.log_end);
            self.truncations.push(Truncation { time_s, partition: partition.clone(), broker, from, to });
        }
        let has_new_role_or_epoch = was.leader != now.leader || was.epoch != epoch;
        if has_new_role_or_epoch && epoch >= 0 {
            self.epochs.push(EpochChange { time_s, partition: partition.clone(), broker, epoch, leads: now.leader });
        }
        if has_new_role_or_epoch && now.leader {
            self.leader_starts.push(LeaderStart { time_s, partition: partition.clone(), broker, epoch });
        }
    }
}

impl Reading {
    /// Handles a row: keeps its offsets, and records how the replica differs from its previous row.
    fn take(&mut self, row: Row, name: &ReplicaName) {
        let now = row.state;
        let bin = self.bins.of_time(row.time_s);
        let known = grown(&mut self.replicas, row.replica).get_or_insert_with(|| ReplicaSoFar {
            state: ReplicaState::UNKNOWN,
            partition: self.partition_names.number(&name.partition),
            replica: Replica { partition: name.partition.clone(), broker: name.broker, offsets: Binned::default() },
        });
        known.replica.offsets.change_to(bin, Offsets { log_end: now.log_end, high_watermark: now.high_watermark });
        let was = std::mem::replace(&mut known.state, now);
        // A leader that restarts and goes on in the same epoch was not elected again, so a log without an epoch keeps its role.
        if now.epoch < 0 && now.log_end >= 0 {
            known.state.leader = was.leader;
            known.state.epoch = was.epoch;
        }
        self.out.add_changes(row, name, was);
        let partition = grown(&mut self.partitions, known.partition);
        if now.leader
            && let Some(size) =
                partition.lead(Leader { broker: name.broker, epoch: now.epoch, isr: now.isr_size.unwrap_or(0) })
        {
            self.out.isr.push(IsrChange { time_s: row.time_s, partition: name.partition.clone(), size });
        }
        if partition.leader.is_some_and(|leader| leader.broker == name.broker) {
            partition.leader_end.change_to(bin, now.log_end.max(0));
        }
    }

    fn finish(self) -> Replicas {
        let mut out = self.out;
        for (name, partition) in self.partition_names.names().iter().zip(self.partitions) {
            if partition.leader.is_some() {
                out.leader_end.insert(name.clone(), partition.leader_end);
            }
        }
        out.all = self.replicas.into_iter().flatten().map(|known| known.replica).collect();
        out.all.stable_sort_by(|a, b| by_partition(&a.partition, &b.partition).then(a.broker.cmp(&b.broker)));
        out.partitions = out.all.iter().map(|replica| replica.partition.clone()).collect();
        out.partitions.dedup();
        out.partitions.stable_sort_by_key(|partition| is_internal(partition) || partition.starts_with("_schemas/"));
        out
    }
}

impl PartitionSoFar {
    /// Handles the row of a leader, and returns the size of its ISR if that is new. Only the newest epoch counts: an old
    /// leader may not know its successor yet.
    fn lead(&mut self, leader: Leader) -> Option<u32> {
        if self.leader.is_some_and(|known| known.epoch > leader.epoch) {
            return None;
        }
        let before = self.leader.replace(leader);
        let has_new_isr = leader.isr > 0 && before.is_none_or(|known| known.isr != leader.isr);
        has_new_isr.then_some(leader.isr)
    }
}
