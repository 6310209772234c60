//! Leader epoch and partition epoch of a partition never go back.
//!
//! In the committed metadata every change of a partition has a new partition epoch (KIP-497), and its leader epoch is
//! not older than before.

use tribunal_common::PartitionState;
use tribunal_contract::{NodeId, Time};

use crate::invariants::Verdict;
use crate::{Property, Truth};

pub(in crate::invariants) fn check(
    truth: &Truth,
    p: usize,
    at: Time,
    node: NodeId,
    before: Option<&PartitionState>,
    state: &PartitionState,
) -> Verdict {
    let Some(before) = before else { return Ok(()) };
    check_leader_epoch(truth, p, at, node, before.leader_epoch, state.leader_epoch)?;
    let (before, epoch) = (before.partition_epoch, state.partition_epoch);
    if epoch > before {
        return Ok(());
    }
    let detail = format!("{}: a change has partition epoch {epoch} after {before}", truth.called(p));
    Err(Box::new(truth.violation(Property::MonotonicEpochs, p, at, node, detail)))
}

pub(in crate::invariants) fn check_leader_epoch(
    truth: &Truth,
    p: usize,
    at: Time,
    node: NodeId,
    before: i32,
    epoch: i32,
) -> Verdict {
    if epoch >= before {
        return Ok(());
    }
    let detail = format!("{}: the leader epoch goes back from {before} to {epoch}", truth.called(p));
    Err(Box::new(truth.violation(Property::MonotonicEpochs, p, at, node, detail)))
}
