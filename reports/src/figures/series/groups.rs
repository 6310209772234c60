//! Consumer groups over time: owners of partitions, rebalances, and the lag of what is committed.

use tribunal_contract::{SortedMap, StableSort};

use crate::figures::bins::{Binned, Bins};
use crate::figures::data::Data;
use crate::figures::operations::by_partition;
use crate::figures::totals::Reader;
use crate::files::groups::{GroupEvent, GroupRecord};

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
    /// The lag in records at the end of each bin in which it has changed, from the first commit on. It is never `None`.
    pub records: Binned<Option<i64>>,
}

impl CommitLag {
    /// Each of the `bins` from the first commit on, with the lag in records at its end.
    pub(crate) fn since_first_commit(&self, bins: Bins) -> impl Iterator<Item = (usize, i64)> {
        self.records.carried(bins).enumerate().filter_map(|(bin, records)| Some((bin, (*records?)?)))
    }
}

impl GroupSeries {
    pub(super) fn of(data: &Data) -> GroupSeries {
        GroupSeries { owners: owners(data), rebalances: rebalances(data), lag: lag(data) }
    }
}

/// The times during which members owned partitions, by group, partition and time. An ownership ends when the member gives the
/// partition up or stops, or else with the run.
fn owners(data: &Data) -> Vec<Owned> {
    // The ownerships that have not ended, by member and then by group and partition.
    let mut open: SortedMap<&str, SortedMap<(&str, &str), Owned>> = SortedMap::new();
    let mut all = Vec::new();
    for record in &data.groups {
        let of_member = open.entry(&record.node).or_default();
        let ended_now = |owned: Owned| Owned { to_s: record.time_s, ..owned };
        match record.event {
            GroupEvent::Assigned => {
                for partition in &record.partitions {
                    let until_end_of_run = Owned {
                        group: record.group.clone(),
                        partition: partition.clone(),
                        member: record.node.clone(),
                        generation: record.generation,
                        from_s: record.time_s,
                        to_s: data.run.end_s,
                    };
                    of_member.insert((&record.group, partition), until_end_of_run);
                }
            }
            GroupEvent::Lost | GroupEvent::Revoked => {
                for partition in &record.partitions {
                    if let Some(owned) = of_member.remove(&(record.group.as_str(), partition.as_str())) {
                        all.push(ended_now(owned));
                    }
                }
            }
            GroupEvent::Stopped => all.extend(std::mem::take(of_member).into_values().map(ended_now)),
            GroupEvent::Committed | GroupEvent::Started => {}
        }
    }
    all.extend(open.into_values().flat_map(SortedMap::into_values));
    all.stable_sort_by(|a, b| {
        a.group.cmp(&b.group).then_with(|| by_partition(&a.partition, &b.partition)).then(a.from_s.total_cmp(&b.from_s))
    });
    all
}

/// The lag of the committed offsets, by group and partition. A partition whose leader was never observed is left out.
fn lag(data: &Data) -> Vec<CommitLag> {
    let (labels, bins) = (&data.totals.labels, data.bins);
    let mut all = Vec::new();
    for place in data.totals.reads.places.iter().filter(|place| place.commits.values().next().is_some()) {
        let Reader::Group(group) = place.reader else { continue };
        let partition = labels.partitions.name(place.partition);
        let Some(log_ends) = data.replicas.leader_end.get(partition) else { continue };
        let mut records = Binned::default();
        for (bin, (commit, log_end)) in place.commits.carried(bins).zip(log_ends.carried(bins)).enumerate() {
            if let Some(offset) = commit {
                records.change_to(bin, Some((log_end.copied().unwrap_or(0) - offset).max(0)));
            }
        }
        all.push(CommitLag { group: labels.groups.name(group).to_owned(), partition: partition.to_owned(), records });
    }
    all.stable_sort_by(|a, b| a.group.cmp(&b.group).then_with(|| by_partition(&a.partition, &b.partition)));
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

/// The owners of one group's partitions, by partition.
type Owners<'d> = SortedMap<&'d str, Owner<'d>>;

/// The rebalances of all groups, one for each generation. A rebalance lasts from the first partition that a member gave up
/// before the generation started to the last one that moved in that generation.
fn rebalances(data: &Data) -> Vec<Rebalance> {
    let mut all: Vec<Rebalance> = Vec::new();
    let mut owners_by_group: SortedMap<&str, Owners<'_>> = SortedMap::new();
    for record in &data.groups {
        let owners = owners_by_group.entry(&record.group).or_default();
        let last_of_group = all.iter_mut().rfind(|rebalance| rebalance.group == record.group);
        let of_this_generation = last_of_group.filter(|rebalance| rebalance.generation == record.generation);
        match record.event {
            // A generation is reported again when a static member gets another id.
            GroupEvent::Started if of_this_generation.is_none() => all.push(start_rebalance(owners, record)),
            GroupEvent::Assigned => {
                let has_moved = assign(owners, record);
                if has_moved && let Some(rebalance) = of_this_generation {
                    rebalance.ended_s = record.time_s;
                }
            }
            GroupEvent::Lost | GroupEvent::Revoked => give_up(owners, record),
            GroupEvent::Committed | GroupEvent::Started | GroupEvent::Stopped => {}
        }
    }
    all
}

/// The rebalance that leads to the generation which `record` starts. It counts the partitions that were given up so far, and
/// begins with the first of them.
fn start_rebalance(owners: &mut Owners<'_>, record: &GroupRecord) -> Rebalance {
    let mut began_s = record.time_s;
    for owner in owners.values_mut() {
        owner.is_awaited = owner.given_up_s.is_some();
        if let Some(given_up_s) = owner.given_up_s.take() {
            began_s = began_s.min(given_up_s);
        }
    }
    Rebalance {
        group: record.group.clone(),
        generation: record.generation,
        members: record.members.unwrap_or(0),
        began_s,
        ended_s: record.time_s,
    }
}

/// Makes a record's member the owner of the record's partitions. Returns whether any of them has moved in a rebalance.
fn assign<'d>(owners: &mut Owners<'d>, record: &'d GroupRecord) -> bool {
    let mut has_moved = false;
    for partition in &record.partitions {
        let previous = owners.insert(partition, Owner { member: &record.node, given_up_s: None, is_awaited: false });
        // A static member that returns to its own partitions needs no rebalance.
        let is_return = previous.is_some_and(|previous| previous.member == record.node && !previous.is_awaited);
        if !is_return {
            has_moved = true;
        }
    }
    has_moved
}

/// Notes the time at which a record's member first gave up each of the record's partitions that it still owns.
fn give_up(owners: &mut Owners<'_>, record: &GroupRecord) {
    for partition in &record.partitions {
        let Some(owner) = owners.get_mut(partition.as_str()) else { continue };
        if owner.member == record.node && owner.given_up_s.is_none() {
            owner.given_up_s = Some(record.time_s);
        }
    }
}
