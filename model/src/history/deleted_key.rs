//! deleted-key-returns: the final reads end a key with a value that an acknowledged tombstone has deleted.
//!
//! Kafka does this when a replica is away for longer than `delete.retention.ms`, misses the tombstone, and then leads.

use tribunal_contract::{SortedMap, Time};

use super::analysis::Analysis;
use super::cases::Cases;
use super::{Op, OpKind, PartitionRef, Promises, ValueRef};
use crate::{CauseStep, Property, Violation};

pub(super) fn check(analysis: &Analysis, promises: &Promises, violations: &mut Vec<Violation>) {
    let Some(auditor) = promises.auditor else { return };
    if !analysis.has_compacted_partition() || analysis.sends(ValueRef::NULL).is_none() {
        return;
    }
    let (mut sent, mut deletions, mut last_read) = (SortedMap::new(), SortedMap::new(), SortedMap::new());
    let mut read_at: SortedMap<(PartitionRef, i64), Time> = SortedMap::new();
    for Op { at, node, kind } in analysis.history.ops().iter().copied() {
        match kind {
            OpKind::Send { id, key, value: ValueRef::NULL, .. } => _ = sent.insert((node, id), (key, at)),
            OpKind::Send { id, .. } => _ = sent.remove(&(node, id)),
            OpKind::Acknowledged { id, partition, offset } if promises.covers(at) => {
                // A tombstone that an election took back is a lost write.
                if let Some((key, since)) = sent.remove(&(node, id))
                    && analysis.uncommitted(partition, offset).is_none()
                    && !analysis.was_replaced(partition, offset, since, Time(u64::MAX))
                {
                    deletions.insert((partition, key), (offset, node, at));
                }
            }
            OpKind::Polled { partition, offset, key, value, .. } if node == auditor => {
                last_read.insert((partition, key), (offset, value, at));
                read_at.insert((partition, offset), at);
            }
            _ => {}
        }
    }
    let mut cases = Cases::new();
    for ((partition, key), (tombstone, producer, deleted)) in deletions {
        let Some(&lives) = promises.compacted.get(&analysis.history.partition(partition).topic) else { continue };
        let Some(&(offset, value, read)) = last_read.get(&(partition, key)) else { continue };
        // Kafka owes a tombstone only to a reader that reaches it within `delete.retention.ms`.
        let passed = read_at.range((partition, tombstone)..=(partition, i64::MAX)).next();
        let is_owed =
            passed.is_some_and(|(_, at)| *at <= read + lives) && !analysis.is_below_start(partition, tombstone);
        if offset >= tombstone || value == ValueRef::NULL || !is_owed {
            continue;
        }
        cases.add_of(analysis, Property::DeletedKeyReturns, partition, [tombstone; 2], || {
            let (called, key, value) = (analysis.called(partition), analysis.shown(key), analysis.shown(value));
            let detail = format!(
                "{called}: key {key} was deleted at offset {tombstone}, but ends as {value} of offset {offset}; \
                 delete.retention.ms must outlast every outage of a replica"
            );
            let cause = vec![
                CauseStep { at: deleted, node: producer, text: format!("deletes key {key} at offset {tombstone}") },
                CauseStep {
                    at: read,
                    node: auditor,
                    text: format!("reads key {key} at offset {offset}, and no tombstone"),
                },
            ];
            Violation { cause, ..analysis.violation(Property::DeletedKeyReturns, partition, read, detail) }
        });
    }
    cases.into(violations);
}
