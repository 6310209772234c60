//! Consumer groups over time: owners of partitions, rebalances, and the lag of what is committed.

use tribunal_contract::{SortedMap, StableSort};

use crate::figures::data::Data;
use crate::figures::operations::partition_order;
use crate::files::groups::GroupEvent;

/// The consumer groups of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GroupSeries {
    /// The owners of partitions, by group, partition and time.
    pub owners: Vec<Owned>,
    /// The rebalances, in the order of time.
    pub rebalances: Vec<Rebalance>,
    /// The lag of each group on each partition.
    pub lag: Vec<CommitLag>,
}

/// The time during which a member owned a partition, as the member knew it.
#[derive(Clone, Debug, PartialEq)]
pub struct Owned {
    /// The group.
    pub group: String,
    /// The partition.
    pub partition: String,
    /// The member's process.
    pub member: String,
    /// The generation in which it took the partition.
    pub generation: i32,
    /// From when, in simulated seconds.
    pub from_s: f64,
    /// Until when.
    pub to_s: f64,
}

/// A rebalance: from the first partition that a member gave up to the last one that a member took.
#[derive(Clone, Debug, PartialEq)]
pub struct Rebalance {
    /// The group.
    pub group: String,
    /// The generation that it led to.
    pub generation: i32,
    /// The number of members of that generation.
    pub members: u32,
    /// When it began, in simulated seconds.
    pub began_s: f64,
    /// When it ended.
    pub ended_s: f64,
}

/// The log end offset of a partition's leader minus the offset that a group has committed.
#[derive(Clone, Debug, PartialEq)]
pub struct CommitLag {
    /// The group.
    pub group: String,
    /// The partition.
    pub partition: String,
    /// The lag in records at the end of each bin. `None` before the first commit.
    pub records: Vec<Option<i64>>,
}

/// A partition of a group.
type Place = (String, String);

impl GroupSeries {
    pub(super) fn of(data: &Data) -> GroupSeries {
        let mut open: SortedMap<(Place, String), (i32, f64)> = SortedMap::new();
        let mut owners = Vec::new();
        let mut close = |(((group, partition), member), (generation, from_s)): ((Place, String), (i32, f64)), to_s| {
            owners.push(Owned { group, partition, member, generation, from_s, to_s });
        };
        let mut commits: SortedMap<Place, Vec<Option<i64>>> = SortedMap::new();
        for record in &data.groups {
            let place = |partition: &String| (record.group.clone(), partition.clone());
            match record.event {
                GroupEvent::Assigned => open.extend(
                    record
                        .partitions
                        .iter()
                        .map(|partition| ((place(partition), record.node.clone()), (record.generation, record.time_s))),
                ),
                GroupEvent::Lost | GroupEvent::Revoked => {
                    for partition in &record.partitions {
                        let key = (place(partition), record.node.clone());
                        open.remove_entry(&key).into_iter().for_each(|owned| close(owned, record.time_s));
                    }
                }
                GroupEvent::Stopped => {
                    let ended: Vec<_> = open.extract_if(.., |(_, member), _| *member == record.node).collect();
                    ended.into_iter().for_each(|owned| close(owned, record.time_s));
                }
                GroupEvent::Committed => {
                    for partition in &record.partitions {
                        let bins = commits.entry(place(partition)).or_insert_with(|| vec![None; data.bins.count]);
                        bins[data.bins.of_time(record.time_s)] = record.offset;
                    }
                }
                GroupEvent::Started => {}
            }
        }
        open.into_iter().for_each(|owned| close(owned, data.run.end_s));
        owners.stable_sort_by(|a, b| {
            let key = |owned: &Owned| (owned.group.clone(), partition_order(&owned.partition));
            key(a).cmp(&key(b)).then(a.from_s.total_cmp(&b.from_s))
        });
        GroupSeries { owners, rebalances: rebalances(data), lag: lag(data, commits) }
    }
}

fn lag(data: &Data, commits: SortedMap<Place, Vec<Option<i64>>>) -> Vec<CommitLag> {
    let of = |((group, partition), bins): (Place, Vec<Option<i64>>)| {
        let ends = data.replicas.leader_end.get(&partition)?;
        let mut committed = None;
        let behind = |(at, end): (&Option<i64>, &i64)| {
            committed = at.or(committed);
            committed.map(|committed| (end - committed).max(0))
        };
        let records = bins.iter().zip(ends).map(behind).collect();
        Some(CommitLag { group, partition, records })
    };
    let mut all: Vec<CommitLag> = commits.into_iter().filter_map(of).collect();
    all.stable_sort_by_key(|lag| (lag.group.clone(), partition_order(&lag.partition)));
    all
}

/// The last member that has taken a partition.
struct Owner<'d> {
    member: &'d str,
    /// When it gave the partition up, unless a rebalance has counted that.
    given_up_s: Option<f64>,
    /// Whether the last rebalance has found the partition given up.
    is_awaited: bool,
}

fn rebalances(data: &Data) -> Vec<Rebalance> {
    let mut all: Vec<Rebalance> = Vec::new();
    let mut groups: SortedMap<&str, SortedMap<&str, Owner<'_>>> = SortedMap::new();
    for record in &data.groups {
        let owners = groups.entry(&record.group).or_default();
        let current =
            all.iter_mut().rfind(|last| last.group == record.group).filter(|last| last.generation == record.generation);
        match record.event {
            // A generation is reported again when a static member gets another id.
            GroupEvent::Started if current.is_none() => {
                owners.values_mut().for_each(|owner| owner.is_awaited = owner.given_up_s.is_some());
                all.push(Rebalance {
                    group: record.group.clone(),
                    generation: record.generation,
                    members: record.members.unwrap_or(0),
                    began_s: owners
                        .values_mut()
                        .filter_map(|owner| owner.given_up_s.take())
                        .fold(record.time_s, f64::min),
                    ended_s: record.time_s,
                });
            }
            GroupEvent::Assigned => {
                // A static member that returns to its own partitions needs no rebalance.
                let mut is_moved = false;
                for partition in &record.partitions {
                    let before =
                        owners.insert(partition, Owner { member: &record.node, given_up_s: None, is_awaited: false });
                    is_moved |= before.is_none_or(|before| before.is_awaited || before.member != record.node);
                }
                current.filter(|_| is_moved).into_iter().for_each(|current| current.ended_s = record.time_s);
            }
            GroupEvent::Lost | GroupEvent::Revoked => {
                for partition in &record.partitions {
                    let owner = owners.get_mut(partition.as_str()).filter(|owner| owner.member == record.node);
                    owner.into_iter().for_each(|owner| _ = owner.given_up_s.get_or_insert(record.time_s));
                }
            }
            GroupEvent::Committed | GroupEvent::Started | GroupEvent::Stopped => {}
        }
    }
    all
}
