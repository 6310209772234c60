//! lost-write where nobody reads everything at the end: the last leader's log takes the place of the final polls.

use std::collections::BTreeMap;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Time};

use crate::{Property, Truth, Violation};

/// The last acknowledged offset of each leader epoch, with its time. A log loses its end first, so the others need not be kept.
#[derive(Clone, Debug, Default)]
pub struct Acknowledgements(BTreeMap<(TopicIdPartition, i32), (i64, Time)>);

impl Acknowledgements {
    /// Notes that `leader` has acknowledged the record at `offset`, with any `acks`.
    pub fn note(&mut self, at: Time, leader: NodeId, id: TopicIdPartition, offset: i64, truth: &Truth) {
        if let Some(batch) = truth.partition(id).and_then(|partition| partition.replica(leader)?.log.batch_at(offset)) {
            let last = self.0.entry((id, batch.mark.epoch)).or_insert((offset, at));
            *last = (offset, at).max(*last);
        }
    }

    /// A violation for each epoch whose last acknowledged record the newest leader lacks. Deleted records do not count.
    pub fn lost(&self, truth: &Truth) -> Vec<Violation> {
        let lost = self.0.iter().filter_map(|(&(id, epoch), &(offset, at))| {
            let partition = truth.partition(id).filter(|partition| !partition.removed)?;
            let newest = partition.reigns.iter().filter(|reign| reign.epoch > epoch).max_by_key(|reign| reign.epoch)?;
            let there = partition.replica(newest.node).and_then(|replica| replica.log.batch_at(offset));
            (newest.end <= offset || there.is_some_and(|batch| batch.mark.epoch != epoch)).then(|| {
                let (called, when) = (truth.names().of_partition(id), truth.names().seconds(at));
                let detail = format!("{called} offset {offset}, acknowledged at {when} s, absent after epoch {epoch}");
                let cause = truth.loss(id, offset, at).map(|loss| loss.cause).unwrap_or_default();
                Violation { property: Property::LostWrite, partition: Some(id), at, node: None, detail, cause }
            })
        });
        lost.collect()
    }
}
