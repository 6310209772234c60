//! Some operations of a history, unpacked for the validations or for a file.

use tribunal_common::TopicIdPartition;
use tribunal_contract::Time;

use super::History;
use super::op::{Op, OpKind, PartitionRef};
use super::packed::Entry;
use super::values::{Numbering, Values};

/// Operations in the order of time. Their partitions, keys and values are numbered within the excerpt.
#[derive(Clone, Debug)]
pub struct Excerpt<'h> {
    /// The history from which it is taken.
    pub(super) whole: &'h History,
    ops: Vec<Op>,
    /// The number of each operation in the whole history.
    numbers: Vec<u64>,
    pub(super) partitions: Vec<TopicIdPartition>,
    values: Values<'h>,
    /// The time at which the history counts as ended.
    pub(super) end: Time,
    /// Whether it has only one window of a partition.
    pub(super) is_window: bool,
}

impl<'h> Excerpt<'h> {
    /// Unpacks `entries`, which may be in any order. `partitions` ascend, and include all that the entries name.
    pub(super) fn new(whole: &'h History, partitions: &[PartitionRef], entries: &[Entry]) -> Excerpt<'h> {
        let place = |partition: PartitionRef| {
            if partitions.get(partition.index()) == Some(&partition) {
                return partition;
            }
            PartitionRef(partitions.partition_point(|other| *other < partition) as u32)
        };
        // A record is sent, acknowledged and polled, and may have a key of its own.
        let mut numbering = Numbering::with_capacity(entries.len() / 2);
        let mut ops = Vec::with_capacity(entries.len());
        let mut numbers = Vec::with_capacity(entries.len());
        for index in order_of(entries) {
            let Entry { number, op } = entries[index];
            let kind = op.kind.map(place, |value| numbering.index_of(value));
            ops.push(Op { at: op.at, node: op.node, kind });
            numbers.push(number);
        }
        Excerpt {
            whole,
            ops,
            numbers,
            partitions: partitions.iter().map(|partition| whole.partition(*partition)).collect(),
            values: numbering.into_values(&whole.templates),
            end: whole.end,
            is_window: false,
        }
    }

    /// The operations, in the order of time.
    pub fn ops(&self) -> &[Op] {
        &self.ops
    }

    /// The operations, each after its number in the whole history.
    pub(super) fn numbered_ops(&self) -> impl Iterator<Item = (u64, &Op)> {
        self.numbers.iter().copied().zip(&self.ops)
    }

    /// The partition with this index.
    pub fn partition(&self, place: PartitionRef) -> TopicIdPartition {
        self.partitions[place.index()]
    }

    /// Keys and values.
    pub fn values(&self) -> &Values<'h> {
        &self.values
    }

    /// Drops the operations from the first one at `time` or later on, so that the history ends before that.
    pub(super) fn end_before(&mut self, time: Time) {
        let kept = self.ops.partition_point(|op| op.at < time);
        self.ops.truncate(kept);
        self.numbers.truncate(kept);
        self.end = self.ops.last().map_or(Time(0), |op| op.at);
    }
}

/// The indices of `entries`, by ascending number.
pub(super) fn order_of(entries: &[Entry]) -> impl Iterator<Item = usize> {
    // A send is stored when its outcome comes. Apart from each other, the sends and the rest of a window mostly ascend, so the
    // sort only merges.
    let mut order = Vec::with_capacity(entries.len());
    let mut sends = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        let list = if matches!(entry.op.kind, OpKind::Send { .. }) { &mut sends } else { &mut order };
        list.push((entry.number, index));
    }
    order.append(&mut sends);
    order.sort_by_key(|(number, _)| *number);
    order.into_iter().map(|(_, index)| index)
}
