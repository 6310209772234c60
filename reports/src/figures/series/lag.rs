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

/// What has a position in a partition: a group, or a consumer without one.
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

/// A reader and the name of a partition.
type Place<'d> = (Reader<'d>, &'d str);

/// The assignments of partitions to the members of groups.
struct Assignments<'d> {
    /// The group of each member.
    groups: SortedMap<&'d str, &'d str>,
    /// The members that have taken a partition, each with its time in seconds, in the order of time.
    owners: SortedMap<Place<'d>, Vec<(f64, &'d str)>>,
}

impl Lag {
    /// Computes each consumer's lag on each partition at the end of each bin.
    pub(super) fn of(data: &Data) -> Lag {
        let mut lags: SortedMap<(&str, &str), Vec<Option<i64>>> = SortedMap::new();
        for ((_, partition), moves) in last_moves_by_bin(data) {
            let Some(log_ends) = data.replicas.leader_end.get(partition) else { continue };
            let mut latest_move = None;
            for (bin, (move_in_bin, log_end)) in moves.into_iter().zip(log_ends).enumerate() {
                // In a bin without a move, the reader stays where it was.
                latest_move = move_in_bin.or(latest_move);
                if let Some(Move { client, next, .. }) = latest_move {
                    let records = lags.entry((client, partition)).or_insert_with(|| vec![None; data.bins.count]);
                    records[bin] = Some((log_end - next).max(0));
                }
            }
        }
        let mut all = Vec::new();
        for ((consumer, partition), records) in lags {
            all.push(LagSeries { consumer: consumer.into(), partition: partition.into(), records });
        }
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

/// For each reader and partition, the last move in each bin. A bin without a move has `None`.
fn last_moves_by_bin(data: &Data) -> SortedMap<Place<'_>, Vec<Option<Move<'_>>>> {
    let (ops, bins) = (&data.operations, data.bins);
    let assignments = Assignments::of(data);
    let mut moves: SortedMap<Place<'_>, Vec<Option<Move<'_>>>> = SortedMap::new();
    // An assignment moves the consumer to its offset, and a poll moves it past the records that it returns.
    let assigns = ops.of_kind("assign").map(|op| (op, 0));
    let polls = ops.of_kind("poll").map(|op| (op, i64::from(op.records)));
    for (op, records_read) in assigns.chain(polls).filter(|(op, _)| op.offset >= 0 && op.completed_s.is_finite()) {
        let Some(partition) = ops.partitions.get(usize::from(op.partition)) else { continue };
        let client = ops.clients[usize::from(op.client)].as_str();
        let time_s = op.completed_s;
        let place = (assignments.reader(client), partition.as_str());
        let is_taken_by_another = assignments.owner_at(place, time_s).is_some_and(|owner| owner != client);
        let by_bin = moves.entry(place).or_insert_with(|| vec![None; bins.count]);
        let last_in_bin = &mut by_bin[bins.of_time(time_s)];
        if !is_taken_by_another && last_in_bin.is_none_or(|last| last.time_s <= time_s) {
            *last_in_bin = Some(Move { time_s, client, next: op.offset + records_read });
        }
    }
    moves
}

impl<'d> Assignments<'d> {
    /// Collects the assignments of a run. Revocations do not count: a partition without a consumer falls behind too, so it
    /// stays with its last owner until another member takes it.
    fn of(data: &'d Data) -> Assignments<'d> {
        let mut assignments = Assignments { groups: SortedMap::new(), owners: SortedMap::new() };
        for record in data.groups.iter().filter(|record| record.event == GroupEvent::Assigned) {
            let (member, group) = (record.node.as_str(), record.group.as_str());
            assignments.groups.insert(member, group);
            for partition in &record.partitions {
                let place = (Reader::Group(group), partition.as_str());
                assignments.owners.entry(place).or_default().push((record.time_s, member));
            }
        }
        assignments
    }

    /// The group of a client, or the client itself if it has none.
    fn reader(&self, client: &'d str) -> Reader<'d> {
        self.groups.get(client).copied().map_or(Reader::Alone(client), Reader::Group)
    }

    /// The last member that has taken a partition up to a time.
    fn owner_at(&self, place: Place<'d>, time_s: f64) -> Option<&'d str> {
        let owners = self.owners.get(&place)?;
        let so_far = &owners[..owners.partition_point(|(since_s, _)| *since_s <= time_s)];
        so_far.last().map(|(_, member)| *member)
    }
}
