//! Counts what became of the records that a workload sent.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Time};

use super::analysis::Analysis;
use super::by_id::ById;
use super::parts::Parts;
use super::records::Ack;
use super::{Evidence, History, OpKind, PartitionRef, Promises, ValueRef, lost_write, send_order};
use crate::{Names, Truth};

/// The outcomes of a workload's sends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SendCounts {
    /// The counts of each partition that has any. Records that never got a partition count to partition -1 of their topic.
    pub by_partition: SortedMap<TopicIdPartition, RecordCounts>,
    /// The lost records with `acks` above 0, by partition.
    pub losses: SortedMap<TopicIdPartition, LostRecords>,
}

/// What became of some records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecordCounts {
    /// The records that their producer reported as written. Those of a transaction count if it has committed.
    pub acknowledged: u64,
    /// Those of them that are missing at the end, whatever the scenario allows or excuses.
    pub lost: u64,
    /// The sends that ended with an error.
    pub failed: u64,
    /// The surplus copies of records in the final logs.
    pub duplicated: u64,
    /// The records that are in the log behind one that their producer has sent later.
    pub reordered: u64,
    /// The failed sends whose records are in the log all the same.
    pub failed_but_written: u64,
}

/// The acknowledged records that a partition has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostRecords {
    /// Their number.
    pub count: u64,
    /// The lowest and the highest offset; -1 if a library has reported none.
    pub offsets: [i64; 2],
    /// When those two were acknowledged.
    pub acknowledged: [Time; 2],
    /// The producer of the first one.
    pub producer: NodeId,
}

impl RecordCounts {
    /// Adds the counts of other records.
    pub fn add(&mut self, other: &RecordCounts) {
        self.acknowledged += other.acknowledged;
        self.lost += other.lost;
        self.failed += other.failed;
        self.duplicated += other.duplicated;
        self.reordered += other.reordered;
        self.failed_but_written += other.failed_but_written;
    }
}

impl SendCounts {
    /// The counts of all partitions together.
    pub fn total(&self) -> RecordCounts {
        let mut total = RecordCounts::default();
        self.by_partition.values().for_each(|counts| total.add(counts));
        total
    }

    /// Adds the counts of other partitions, or of a window without losses.
    pub(super) fn add(&mut self, other: SendCounts) {
        for (id, counts) in &other.by_partition {
            self.by_partition.entry(*id).or_default().add(counts);
        }
        self.losses.extend(other.losses);
    }

    fn add_loss(&mut self, id: TopicIdPartition, ack: &Ack) {
        let first =
            LostRecords { count: 0, offsets: [ack.offset; 2], acknowledged: [ack.at; 2], producer: ack.producer };
        let lost = self.losses.entry(id).or_insert(first);
        (lost.count, lost.offsets[1], lost.acknowledged[1]) = (lost.count + 1, ack.offset, ack.at);
    }
}

impl History {
    /// Counts the sends of every client but `prober`.
    pub fn count_sends(&self, promises: &Promises, names: &Names, truth: Option<&Truth>, prober: NodeId) -> SendCounts {
        let evidence = Evidence { truth, ..Evidence::default() };
        let mut counts = SendCounts::default();
        self.analyse_parts(promises, names, evidence, |analysis| counts.add(count(analysis, promises, prober, true)));
        counts
    }

    /// The acknowledged records of the partitions that no longer exist, except those of `prober` and those deleted before.
    pub fn records_of_vanished(
        &self,
        promises: &Promises,
        names: &Names,
        prober: NodeId,
        has_vanished: impl Fn(TopicIdPartition) -> bool,
    ) -> SortedMap<TopicIdPartition, LostRecords> {
        let mut counts = SendCounts::default();
        self.analyse_parts(promises, names, Evidence::default(), |analysis| {
            for ack in analysis.without_offset.iter().chain(&analysis.acks).filter(|ack| ack.producer != prober) {
                let id = analysis.history.partition(ack.partition);
                if has_vanished(id) && !analysis.is_below_start(ack.partition, ack.offset.max(0)) {
                    counts.add_loss(id, ack);
                }
            }
        });
        counts.losses
    }

    fn analyse_parts(
        &self,
        promises: &Promises,
        names: &Names,
        evidence: Evidence<'_>,
        mut take: impl FnMut(&Analysis),
    ) {
        let parts = Parts::of(self, promises, names);
        for part in &parts.all {
            take(&Analysis::new(&parts.unpack(part), names, evidence, promises));
        }
    }
}

/// Counts the sends of every client but `prober` in one part. `has_lost_write` is false if `lost-write` is known to hold.
pub(super) fn count(analysis: &Analysis, promises: &Promises, prober: NodeId, has_lost_write: bool) -> SendCounts {
    let mut counts = SendCounts::default();
    let mut by_index = vec![RecordCounts::default(); analysis.history.partitions.len()];
    for ack in analysis.without_offset.iter().chain(&analysis.acks).filter(|ack| ack.producer != prober) {
        let own = &mut by_index[ack.partition.index()];
        own.acknowledged += 1;
        // Without the final reads, only the leaders' logs show a loss at the end of a partition.
        let is_lacked = || promises.auditor.is_none() && analysis.is_lacked_by_later_leader(ack);
        if has_lost_write && lost_write::is_lost(analysis, promises, ack) || is_lacked() {
            own.lost += 1;
            counts.add_loss(analysis.history.partition(ack.partition), ack);
        }
    }
    for send in lost_write::sent_without_acks(analysis).iter().filter(|send| send.producer != prober) {
        let own = &mut by_index[send.partition.index()];
        own.acknowledged += 1;
        if send.is_lost(analysis, promises) {
            own.lost += 1;
        }
    }
    count_failures(analysis, prober, &mut by_index);
    for partition in send_order::overtaken(analysis, promises, prober) {
        by_index[partition.index()].reordered += 1;
    }
    count_surplus(analysis, prober, &mut by_index);
    let all = analysis.history.partitions.iter().copied().zip(by_index);
    counts.by_partition = all.filter(|(_, own)| *own != RecordCounts::default()).collect();
    counts
}

/// The failed sends of one value.
struct Failures {
    /// The partition of the first one.
    partition: PartitionRef,
    failed: u32,
    /// The number of offsets at which the value was read.
    copies: u32,
}

/// Counts the failed sends by the index of their partition, and those of them that are in the log all the same.
///
/// A value counts as written as often as it was read at more offsets than its other sends explain. An aborted record harms nobody.
fn count_failures(analysis: &Analysis, prober: NodeId, by_index: &mut [RecordCounts]) {
    let ops = || analysis.history.ops().iter().filter(|op| op.node != prober);
    if !ops().any(|op| matches!(op.kind, OpKind::Failed { .. })) {
        return;
    }
    let mut sends = ById::default();
    let mut by_value = SortedMap::<ValueRef, Failures>::new();
    for op in ops() {
        match op.kind {
            OpKind::Send { id, partition, value, .. } => _ = sends.insert((op.node, id), (partition, value)),
            OpKind::Failed { id, .. } if let Some(&(partition, value)) = sends.get(&(op.node, id)) => {
                by_index[partition.index()].failed += 1;
                by_value.entry(value).or_insert(Failures { partition, failed: 0, copies: 0 }).failed += 1;
            }
            _ => {}
        }
    }
    for read in analysis.reads.iter().filter(|read| read.value != ValueRef::NULL) {
        if let Some(failures) = by_value.get_mut(&read.value) {
            failures.copies += 1;
        }
    }
    for (value, Failures { partition, failed, copies }) in by_value {
        let Some(sends) = analysis.sends(value).filter(|sends| !sends.aborted) else { continue };
        let other_sends = sends.count.saturating_sub(failed);
        by_index[partition.index()].failed_but_written += u64::from(copies.saturating_sub(other_sends).min(failed));
    }
}

/// Counts the records that the auditor has read more often than their value was sent, by the index of their partition.
fn count_surplus(analysis: &Analysis, prober: NodeId, by_index: &mut [RecordCounts]) {
    let has_repeats = analysis.audited.as_ref().is_some_and(|values| values.len() < analysis.final_reads.len());
    if !has_repeats {
        return;
    }
    let with_value = analysis.final_reads.iter().filter(|read| read.value != ValueRef::NULL);
    let mut polls = Vec::from_iter(with_value.map(|read| (read.partition, read.value, read.offset)));
    polls.sort();
    polls.dedup();
    for copies in polls.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
        let (partition, value, _) = copies[0];
        let Some(sends) = analysis.sends(value).filter(|sends| sends.producer != prober) else { continue };
        by_index[partition.index()].duplicated += (copies.len() as u64).saturating_sub(sends.count.into());
    }
}
