//! The lag of consumers: the log end offset of a partition's leader minus the next offset that the consumer reads.

use std::collections::BTreeMap;

use tribunal_contract::{SortedMap, StableSort};

use crate::GroupEvent;
use crate::figures::data::Data;
use crate::figures::operations::partition_order;

/// The lag of consumers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Lag {
    /// A series for each consumer and partition.
    pub all: Vec<LagSeries>,
}

/// A consumer's lag on a partition.
#[derive(Clone, Debug, PartialEq)]
pub struct LagSeries {
    /// The name of the consumer.
    pub consumer: String,
    /// The partition.
    pub partition: String,
    /// The lag in records at the end of each bin. `None` before the consumer has the partition, and once another member of its
    /// group has taken it.
    pub records: Vec<Option<i64>>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reader<'d> {
    Group(&'d str),
    Alone(&'d str),
}

/// A consumer's move to the next offset that it reads.
#[derive(Clone, Copy)]
struct Move<'d> {
    time_s: f64,
    client: &'d str,
    next: i64,
}

impl Lag {
    pub(super) fn of(data: &Data) -> Lag {
        let (ops, bins) = (&data.operations, data.bins);
        // A partition without a consumer falls behind too, so it stays with its last owner until another member takes it.
        let (mut owners, mut groups) = (SortedMap::<_, Vec<(f64, &str)>>::new(), SortedMap::new());
        for record in data.groups.iter().filter(|record| record.event == GroupEvent::Assigned) {
            groups.insert(record.node.as_str(), record.group.as_str());
            for partition in &record.partitions {
                owners
                    .entry((Reader::Group(&record.group), partition.as_str()))
                    .or_default()
                    .push((record.time_s, &record.node));
            }
        }
        let mut moves: SortedMap<_, Vec<Option<Move<'_>>>> = SortedMap::new();
        for (kind, polls) in [("assign", false), ("poll", true)] {
            for op in ops.of_kind(kind).filter(|op| op.offset >= 0 && op.completed_s.is_finite()) {
                let Some(partition) = ops.partitions.get(usize::from(op.partition)) else { continue };
                let (client, time_s) = (ops.clients[usize::from(op.client)].as_str(), op.completed_s);
                let place = (
                    groups.get(client).map_or(Reader::Alone(client), |group| Reader::Group(group)),
                    partition.as_str(),
                );
                let owner =
                    owners.get(&place).and_then(|all| all[..all.partition_point(|(since, _)| *since <= time_s)].last());
                let last = &mut moves.entry(place).or_insert_with(|| vec![None; bins.count])[bins.of_time(time_s)];
                if owner.is_none_or(|(_, owner)| *owner == client) && last.is_none_or(|last| last.time_s <= time_s) {
                    *last =
                        Some(Move { time_s, client, next: op.offset + if polls { i64::from(op.records) } else { 0 } });
                }
            }
        }
        let mut lags: SortedMap<(&str, &str), Vec<Option<i64>>> = SortedMap::new();
        for ((_, partition), moves) in moves {
            let mut last = None;
            for (bin, (moved, end)) in
                moves.into_iter().zip(data.replicas.leader_end.get(partition).into_iter().flatten()).enumerate()
            {
                last = moved.or(last);
                if let Some(Move { client, next, .. }) = last {
                    lags.entry((client, partition)).or_insert_with(|| vec![None; bins.count])[bin] =
                        Some((end - next).max(0));
                }
            }
        }
        let all = lags.into_iter().map(|((consumer, partition), records)| LagSeries {
            consumer: consumer.into(),
            partition: partition.into(),
            records,
        });
        let mut all = Vec::from_iter(all);
        all.stable_sort_by_key(|lag| (lag.consumer.clone(), partition_order(&lag.partition)));
        Lag { all }
    }

    /// The largest lag of any consumer on each partition at the end of each bin, in records.
    pub fn worst(&self) -> BTreeMap<&str, Vec<i64>> {
        let mut worst: BTreeMap<&str, Vec<i64>> = BTreeMap::new();
        for series in &self.all {
            let most = worst.entry(&series.partition).or_insert_with(|| vec![0; series.records.len()]);
            for (most, records) in most.iter_mut().zip(&series.records) {
                *most = (*most).max(records.unwrap_or(0));
            }
        }
        worst
    }
}
