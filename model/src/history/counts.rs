//! Counts what became of the records that a workload sent.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Time};

use super::analysis::Analysis;
use super::by_id::ById;
use super::parts::Parts;
use super::records::Ack;
use super::{Evidence, History, OpKind, Promises, ValueRef, lost_write, send_order};
use crate::{Names, Truth};

/// The outcomes of a workload's sends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SendCounts {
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
    /// The lost records with `acks` above 0, by partition.
    pub losses: SortedMap<TopicIdPartition, LostRecords>,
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

impl SendCounts {
    /// Adds the counts of other partitions, or of a window without losses.
    pub(super) fn add(&mut self, other: SendCounts) {
        self.acknowledged += other.acknowledged;
        self.lost += other.lost;
        self.failed += other.failed;
        self.duplicated += other.duplicated;
        self.reordered += other.reordered;
        self.failed_but_written += other.failed_but_written;
        self.losses.extend(other.losses);
    }

    fn add_loss(&mut self, id: TopicIdPartition, ack: &Ack) {
        let first =
            LostRecords { count: 0, offsets: [ack.offset; 2], acknowledged: [ack.at; 2], producer: ack.producer };
        let lost = self.losses.entry(id).or_insert(first);
        (lost.count, lost.offsets[1], lost.acknowledged[1]) = (lost.count + 1, ack.offset, ack.at);
        self.lost += 1;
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
    for ack in analysis.without_offset.iter().chain(&analysis.acks).filter(|ack| ack.producer != prober) {
        counts.acknowledged += 1;
        // Without the final reads, only the leaders' logs show a loss at the end of a partition.
        let is_lacked = || promises.auditor.is_none() && analysis.is_lacked_by_later_leader(ack);
        if has_lost_write && lost_write::is_lost(analysis, promises, ack) || is_lacked() {
            counts.add_loss(analysis.history.partition(ack.partition), ack);
        }
    }
    for send in lost_write::sent_without_acks(analysis).iter().filter(|send| send.producer != prober) {
        counts.acknowledged += 1;
        counts.lost += u64::from(send.is_lost(analysis, promises));
    }
    let failures = analysis.history.ops().iter().filter(|op| matches!(op.kind, OpKind::Failed { .. }));
    counts.failed = failures.filter(|op| op.node != prober).count() as u64;
    if counts.failed > 0 {
        counts.failed_but_written = written_despite_failure(analysis, prober);
    }
    counts.reordered = send_order::count_overtaken(analysis, promises, prober);
    counts.duplicated = surplus(analysis, prober);
    counts
}

/// A value counts as often as it was read at more offsets than its other sends explain. An aborted record harms nobody.
fn written_despite_failure(analysis: &Analysis, prober: NodeId) -> u64 {
    let (mut values, mut failures) = (ById::default(), SortedMap::<ValueRef, [u32; 2]>::new());
    for op in analysis.history.ops().iter().filter(|op| op.node != prober) {
        match op.kind {
            OpKind::Send { id, value, .. } => _ = values.insert((op.node, id), value),
            OpKind::Failed { id, .. } if let Some(&value) = values.get(&(op.node, id)) => {
                failures.entry(value).or_default()[0] += 1
            }
            _ => {}
        }
    }
    for read in analysis.reads.iter().filter(|read| read.value != ValueRef::NULL) {
        if let Some([_, copies]) = failures.get_mut(&read.value) {
            *copies += 1;
        }
    }
    let written = failures.iter().filter_map(|(value, [failed, copies])| {
        let sends = analysis.sends(*value).filter(|sends| !sends.aborted)?;
        Some(u64::from(copies.saturating_sub(sends.count.saturating_sub(*failed)).min(*failed)))
    });
    written.sum()
}

/// The records that the auditor has read more often than their value was sent.
fn surplus(analysis: &Analysis, prober: NodeId) -> u64 {
    let has_repeats = analysis.audited.as_ref().is_some_and(|values| values.len() < analysis.final_reads.len());
    if !has_repeats {
        return 0;
    }
    let with_value = analysis.final_reads.iter().filter(|read| read.value != ValueRef::NULL);
    let mut polls = Vec::from_iter(with_value.map(|read| (read.partition, read.value, read.offset)));
    polls.sort();
    polls.dedup();
    let surplus = polls.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)).filter_map(|copies| {
        let sends = analysis.sends(copies[0].1).filter(|sends| sends.producer != prober)?;
        (copies.len() as u64).checked_sub(sends.count.into())
    });
    surplus.sum()
}
