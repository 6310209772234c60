//! The steps of each consumer through each partition: from one polled record to the next.
//!
//! A new assignment or a seek starts over: the consumer may then continue at any offset. A reset does not, where ground
//! truth is known: it may leave out only what was deleted, and go back only if committed records were taken back, or its
//! position had been deleted and the next leader still has older records. A consumer whose policy is another than the
//! earliest offset may leave out more, if its position had been deleted.

use tribunal_contract::{NodeId, SortedSet, Time};

use super::analysis::Analysis;
use super::{Op, OpKind, PartitionRef, Promises, ValueRef};
use crate::{Excused, Property, Violation};
use tribunal_contract::Lookup;

/// Two consecutive records that a consumer polled from a partition.
#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) consumer: NodeId,
    pub(super) partition: PartitionRef,
    pub(super) from: i64,
    pub(super) to: i64,
    /// The values at `from` and at `to`.
    values: [ValueRef; 2],
    pub(super) at: Time,
    /// Whether one poll returned both records.
    pub(super) within_poll: bool,
    /// Whether the consumer reported a reset between the two.
    pub(super) after_reset: bool,
    /// The offsets between the two that are known to hold a record. Empty if the step does not go forward.
    pub(super) skipped: Vec<i64>,
}

impl Step {
    /// The excuse that names one of its two records, or every record that it skips.
    pub(super) fn excuse(&self, analysis: &Analysis, property: Property) -> Option<Excused> {
        let excuse =
            |(offset, value)| analysis.excuse_naming(property, &analysis.record_at(self.partition, offset, value));
        let owed = self.skipped.iter().flat_map(|&offset| {
            let values = analysis.values_at(self.partition, offset);
            values
                .filter(move |value| !analysis.may_be_left_out(self.partition, offset, *value))
                .map(move |value| (offset, value))
        });
        let of_ends = [self.from, self.to].into_iter().zip(self.values).find_map(excuse);
        of_ends.or_else(|| owed.map(excuse).collect::<Option<Vec<_>>>()?.pop())
    }

    /// The violation of `property` by this step. `more` is appended to its sentence.
    pub(super) fn violation(&self, analysis: &Analysis, property: Property, more: &str) -> Violation {
        let reset = if self.after_reset { ", after a reset that nothing explains" } else { "" };
        let detail = format!(
            "{}: {} polls offset {} and then {} at {} s{reset}{more}",
            analysis.called(self.partition),
            analysis.names.of_node(self.consumer),
            self.from,
            self.to,
            analysis.names.seconds(self.at)
        );
        Violation { node: Some(self.consumer), ..analysis.violation(property, self.partition, self.at, detail) }
    }
}

/// All steps that go back, repeat a record, or skip a known record.
pub(super) fn steps(analysis: &Analysis, promises: &Promises) -> Vec<Step> {
    let seen = seen_committed(analysis, promises);
    let certain = analysis
        .known
        .iter()
        .filter(|(p, offset, value)| !analysis.may_be_left_out(*p, *offset, *value) || seen.contains(&(*p, *offset)));
    let mut offsets: Vec<(PartitionRef, i64)> = certain.map(|(p, offset, _)| (*p, *offset)).collect();
    offsets.dedup();
    let rank = |partition, offset| offsets.partition_point(|known| *known < (partition, offset));
    // The last record and its time. After a reset that does not start over, whether the position had been deleted.
    type Last = ((i64, ValueRef), Time, Option<bool>);
    let mut last: Lookup<(NodeId, PartitionRef), Last> = Lookup::default();
    let mut steps = Vec::new();
    for Op { at, node, kind } in analysis.history.ops().iter().copied() {
        match kind {
            OpKind::Assigned { partition, .. } => {
                last.remove(&(node, partition));
            }
            OpKind::Reset { partition, .. } => {
                let Some(((from, _), _, reset)) = last.get_mut(&(node, partition)) else { continue };
                let start = analysis
                    .log_start_by(partition, at)
                    .filter(|_| analysis.lost(partition).is_none_or(|lost| at < lost.since));
                let deleted = start.map(|start| start > *from + 1);
                if deleted.is_none_or(|deleted| deleted && !promises.to_earliest.contains(&node)) {
                    last.remove(&(node, partition));
                } else {
                    *reset = deleted;
                }
            }
            OpKind::Polled { partition, offset: to, value, .. } => {
                let Some(((from, earlier), before, reset)) = last.insert((node, partition), ((to, value), at, None))
                else {
                    continue;
                };
                let after_reset = reset.is_some();
                if to == from + 1 || to <= from && reset == Some(true) {
                    continue;
                }
                let between = if to > from { rank(partition, from + 1)..rank(partition, to) } else { 0..0 };
                let start = if after_reset { analysis.log_start_by(partition, at).unwrap_or(0) } else { 0 };
                let there = |(partition, offset): &&(PartitionRef, i64)| {
                    *offset >= start
                        && !analysis.is_compacted(*partition, *offset, at)
                        && !analysis.is_unknown_and_compacted(*partition, *offset, at)
                };
                let skipped = Vec::from_iter(offsets[between].iter().filter(there).map(|(_, offset)| *offset));
                if to <= from || !skipped.is_empty() {
                    let (within_poll, values) = (before == at && !after_reset, [earlier, value]);
                    steps.push(Step {
                        consumer: node,
                        partition,
                        from,
                        to,
                        values,
                        at,
                        within_poll,
                        after_reset,
                        skipped,
                    });
                }
            }
            _ => {}
        }
    }
    steps
}

/// The records of transactions without a known outcome that a reader of committed records has seen. These transactions are
/// committed, so no consumer may leave the records out.
fn seen_committed(analysis: &Analysis, promises: &Promises) -> SortedSet<(PartitionRef, i64)> {
    if !analysis.has_transactions {
        return SortedSet::new();
    }
    let readers = analysis.history.ops().iter().filter(|op| promises.read_committed.contains(&op.node));
    let seen = readers.filter_map(|op| match op.kind {
        OpKind::Polled { partition, offset, value, .. } => Some((partition, offset, value)),
        _ => None,
    });
    let unknown = seen.filter(|(partition, offset, value)| {
        analysis.may_be_left_out(*partition, *offset, *value) && !analysis.is_aborted(*partition, *offset, *value)
    });
    unknown.map(|(partition, offset, _)| (partition, offset)).collect()
}
