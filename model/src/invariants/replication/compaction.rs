//! Compaction touches only what is committed, and only removes records.
//!
//! A record above the high watermark may be truncated. If compaction removed an older record of its key before, no
//! record of the key would be left (KAFKA-13194). What compaction leaves keeps its offsets, its epochs and its order.

use tribunal_common::BatchMark;
use tribunal_contract::{NodeId, Time};

use crate::invariants::Verdict;
use crate::truth::Fate;
use crate::{Case, Property, Truth};

/// `node` has compacted the offsets from `from` to below `to`.
pub(in crate::invariants) fn check_bound(
    truth: &Truth,
    p: usize,
    at: Time,
    node: NodeId,
    (from, to): (i64, i64),
) -> Verdict {
    let partition = &truth.partitions[p];
    let void = partition.awaits_unclean_leader() || partition.removed;
    // A leader that an unclean election has replaced commits on its own until it learns of that, and keeps its high
    // watermark until it truncates.
    let is_excused = || {
        partition.replica(node).is_some_and(|replica| to <= replica.high_watermark)
            && truth.excuses(Property::CompactionBelowHighWatermark, Case::Records(partition.id, to - 1))
    };
    if void || partition.fate(to - 1) != Fate::Uncommitted || is_excused() {
        return Ok(());
    }
    let detail = format!(
        "{}: {} compacts offsets {from} to {}, and the highest high watermark is {}",
        truth.called(p),
        truth.names.of_node(node),
        to - 1,
        partition.committed.end()
    );
    Err(Box::new(truth.violation(Property::CompactionBelowHighWatermark, p, at, node, detail)))
}

/// A batch that `node`'s cleaner has left and that was not there.
#[cold]
pub(in crate::invariants) fn not_there(truth: &Truth, p: usize, at: Time, node: NodeId, batch: BatchMark) -> Verdict {
    let detail = format!(
        "{}: {} compacts its log, and leaves a batch with offsets {} to {} of epoch {} that was not there",
        truth.called(p),
        truth.names.of_node(node),
        batch.base,
        batch.last,
        batch.epoch
    );
    Err(Box::new(truth.violation(Property::CompactionKeepsOffsets, p, at, node, detail)))
}
