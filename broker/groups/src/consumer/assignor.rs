//! The assignors of the broker: `uniform` and `range`.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tribunal_common::ServerAssignor;
use tribunal_contract::{SortedMap, SortedSet, StableSort};
use tribunal_protocol::{Str, Uuid};

use crate::consumer::member::Partitions;

/// A member, as an assignor sees it.
#[derive(Clone, Debug)]
pub(crate) struct Subscriber<'a> {
    pub(crate) id: &'a Str,
    pub(crate) instance: Option<&'a Str>,
    pub(crate) topics: Rc<SortedSet<Uuid>>,
    /// Its target assignment so far.
    pub(crate) before: Option<&'a Partitions>,
}

/// Assigns every partition of the subscribed topics to one of their subscribers. The result has the order of `members`.
pub(crate) fn assign(
    assignor: ServerAssignor,
    members: &[Subscriber<'_>],
    counts: &BTreeMap<Uuid, i32>,
) -> Vec<Partitions> {
    match assignor {
        ServerAssignor::Range => range(members, counts),
        ServerAssignor::Uniform if members.windows(2).all(|pair| pair[0].topics == pair[1].topics) => {
            same_topics(members, counts)
        }
        ServerAssignor::Uniform => different_topics(members, counts),
    }
}

fn range(members: &[Subscriber<'_>], counts: &BTreeMap<Uuid, i32>) -> Vec<Partitions> {
    let mut assigned = vec![Partitions::new(); members.len()];
    let mut order: Vec<usize> = (0..members.len()).collect();
    // Static members come first, so that their partitions survive a restart.
    order.stable_sort_by_key(|&at| (members[at].instance.is_none(), members[at].instance, members[at].id));
    for (&topic, &count) in counts {
        let subscribers: Vec<usize> = order.iter().copied().filter(|&at| members[at].topics.contains(&topic)).collect();
        let Some(share) = count.checked_div(subscribers.len() as i32) else { continue };
        let extra = count % subscribers.len() as i32;
        let mut next = 0;
        for (place, at) in subscribers.into_iter().enumerate() {
            let end = next + share + i32::from((place as i32) < extra);
            if next < end {
                assigned[at].insert(topic, (next..end).collect());
            }
            next = end;
        }
    }
    assigned
}

/// The partitions that a member keeps: at most `limit`, and only those in `free`.
fn kept(member: &Subscriber<'_>, limit: usize, free: &BTreeSet<(Uuid, i32)>) -> Vec<(Uuid, i32)> {
    let before = member.before.into_iter().flatten().filter(|(topic, _)| member.topics.contains(topic));
    let all = before.flat_map(|(&topic, partitions)| partitions.iter().map(move |&partition| (topic, partition)));
    all.filter(|partition| free.contains(partition)).take(limit).collect()
}

fn all_partitions(counts: &BTreeMap<Uuid, i32>) -> BTreeSet<(Uuid, i32)> {
    counts.iter().flat_map(|(&topic, &count)| (0..count).map(move |partition| (topic, partition))).collect()
}

fn add(partitions: &mut Partitions, (topic, partition): (Uuid, i32)) {
    partitions.entry(topic).or_default().insert(partition);
}

/// All members subscribe to the same topics: each gets its share, and moves only what is beyond it.
fn same_topics(members: &[Subscriber<'_>], counts: &BTreeMap<Uuid, i32>) -> Vec<Partitions> {
    let mut assigned = vec![Partitions::new(); members.len()];
    let mut free = all_partitions(counts);
    let Some(share) = free.len().checked_div(members.len()) else { return assigned };
    let mut extra = free.len() % members.len();
    let mut rooms = Vec::with_capacity(members.len());
    for (member, assigned) in members.iter().zip(&mut assigned) {
        let keeps = kept(member, share + usize::from(extra > 0), &free);
        extra -= usize::from(keeps.len() > share);
        rooms.push(share.saturating_sub(keeps.len()));
        for partition in keeps {
            free.remove(&partition);
            add(assigned, partition);
        }
    }
    // Members that have exactly their share, or less, take the rest.
    for ((member, room), assigned) in members.iter().zip(&mut rooms).zip(&assigned) {
        let has: usize = assigned.values().map(BTreeSet::len).sum();
        if extra > 0 && has <= share && !member.topics.is_empty() {
            *room += 1;
            extra -= 1;
        }
    }
    let mut free = free.into_iter();
    for (room, assigned) in rooms.into_iter().zip(&mut assigned) {
        free.by_ref().take(room).for_each(|partition| add(assigned, partition));
    }
    assigned
}

/// Members subscribe to different topics: what is free goes to the subscriber with the least, and then partitions move
/// from members with more to members with at least two less.
fn different_topics(members: &[Subscriber<'_>], counts: &BTreeMap<Uuid, i32>) -> Vec<Partitions> {
    let mut free = all_partitions(counts);
    let mut loads = vec![0usize; members.len()];
    let mut owners: SortedMap<(Uuid, i32), usize> = SortedMap::new();
    for (at, member) in members.iter().enumerate() {
        for partition in kept(member, usize::MAX, &free) {
            free.remove(&partition);
            owners.insert(partition, at);
            loads[at] += 1;
        }
    }
    let subscribers: SortedMap<Uuid, Vec<usize>> = counts
        .keys()
        .map(|&topic| (topic, (0..members.len()).filter(|&at| members[at].topics.contains(&topic)).collect()))
        .collect();
    let least = |topic: Uuid, loads: &[usize]| subscribers[&topic].iter().copied().min_by_key(|&at| (loads[at], at));
    // Topics with few subscribers first, because the others leave more choice.
    let mut free: Vec<(Uuid, i32)> = free.into_iter().collect();
    free.stable_sort_by_key(|&(topic, partition)| (subscribers[&topic].len(), topic, partition));
    for partition in free {
        if let Some(at) = least(partition.0, &loads) {
            owners.insert(partition, at);
            loads[at] += 1;
        }
    }
    // Each move makes the loads more even, so this ends.
    let mut moved = true;
    while std::mem::take(&mut moved) {
        for (&(topic, _), owner) in &mut owners {
            if let Some(at) = least(topic, &loads).filter(|&at| loads[at] + 1 < loads[*owner]) {
                loads[*owner] -= 1;
                loads[at] += 1;
                *owner = at;
                moved = true;
            }
        }
    }
    let mut assigned = vec![Partitions::new(); members.len()];
    for (partition, at) in owners {
        add(&mut assigned[at], partition);
    }
    assigned
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn ids(members: usize) -> Vec<Str> {
        (0..members).map(|at| Str::from(format!("m{at:02}"))).collect()
    }

    fn load(partitions: &Partitions) -> usize {
        partitions.values().map(BTreeSet::len).sum()
    }

    proptest! {
        #[test]
        fn every_partition_has_one_subscriber_and_the_next_assignment_moves_nothing(
            counts in prop::collection::btree_map((1u128..6).prop_map(Uuid), 1i32..12, 1..5),
            subscriptions in prop::collection::vec(prop::collection::btree_set((1u128..6).prop_map(Uuid), 0..5), 1..8),
            alike: bool,
            range: bool,
        ) {
            let ids = ids(subscriptions.len());
            let topics = |at: usize| -> SortedSet<Uuid> {
                let wanted = if alike { &subscriptions[0] } else { &subscriptions[at] };
                wanted.iter().copied().filter(|topic| counts.contains_key(topic)).collect()
            };
            let counts: BTreeMap<Uuid, i32> = counts.iter().map(|(&topic, &count)| (topic, count))
                .filter(|(topic, _)| (0..ids.len()).any(|at| topics(at).contains(topic))).collect();
            let assignor = if range { ServerAssignor::Range } else { ServerAssignor::Uniform };
            let members: Vec<Subscriber<'_>> = ids.iter().enumerate()
                .map(|(at, id)| Subscriber { id, instance: None, topics: Rc::new(topics(at)), before: None }).collect();
            let first = assign(assignor, &members, &counts);
            let mut seen = BTreeSet::new();
            for (member, partitions) in members.iter().zip(&first) {
                for (&topic, of) in partitions {
                    prop_assert!(member.topics.contains(&topic) && !of.is_empty());
                    for &partition in of {
                        prop_assert!(seen.insert((topic, partition)), "two owners");
                    }
                }
            }
            prop_assert_eq!(&seen, &all_partitions(&counts));
            if alike && !range {
                let loads: Vec<usize> = first.iter().map(load).collect();
                prop_assert!(loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1, "{:?}", loads);
            }
            let again: Vec<Subscriber<'_>> = members.iter().zip(&first)
                .map(|(member, before)| Subscriber { before: Some(before), ..member.clone() }).collect();
            prop_assert_eq!(assign(assignor, &again, &counts), first.clone());
            if alike && !range && members.len() > 1 {
                // The partitions of a member that leaves go to the others, which keep theirs.
                let left = assign(assignor, &again[1..], &counts);
                for (before, after) in first[1..].iter().zip(&left) {
                    let is_kept = before.iter().all(|(topic, of)| after.get(topic).is_some_and(|now| of.is_subset(now)));
                    prop_assert!(is_kept);
                }
            }
        }
    }

    #[test]
    fn range_gives_the_first_members_one_more() {
        let ids = ids(2);
        let topics = Rc::new(SortedSet::from([Uuid(1)]));
        let members: Vec<_> =
            ids.iter().map(|id| Subscriber { id, instance: None, topics: topics.clone(), before: None }).collect();
        let assigned = assign(ServerAssignor::Range, &members, &BTreeMap::from([(Uuid(1), 3)]));
        let owned = |partitions: &[i32]| Partitions::from([(Uuid(1), partitions.iter().copied().collect())]);
        assert_eq!(assigned, [owned(&[0, 1]), owned(&[2])]);
    }
}
