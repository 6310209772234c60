//! Each assignor keeps its promises for any group.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use tribunal_client::group::{Assignment, Assignor, Subscriber, TopicPartition};
use tribunal_protocol::Str;

type Counts = BTreeMap<Str, u32>;

fn topic(n: usize) -> Str {
    Str::from(format!("t{n}"))
}

fn member(id: usize, topics: impl IntoIterator<Item = usize>) -> Subscriber {
    Subscriber {
        id: Str::from(format!("m{id:02}")),
        instance: None,
        topics: topics.into_iter().map(topic).collect(),
        owned: Vec::new(),
        generation: -1,
    }
}

fn counts() -> impl Strategy<Value = Counts> {
    prop::collection::vec(0u32..9, 1..4)
        .prop_map(|counts| counts.into_iter().enumerate().map(|(n, count)| (topic(n), count)).collect())
}

/// Members that each subscribe to at least one of three topics.
fn members() -> impl Strategy<Value = Vec<Subscriber>> {
    let topics = prop::collection::btree_set(0usize..3, 1..4);
    prop::collection::vec(topics, 1..7)
        .prop_map(|all| all.into_iter().enumerate().map(|(n, topics)| member(n, topics)).collect())
}

fn alike(count: usize) -> Vec<Subscriber> {
    (0..count).map(|n| member(n, 0..3)).collect()
}

/// Checks that every partition of a subscribed topic has exactly one owner, which subscribes to the topic.
fn is_whole(assignment: &Assignment, members: &[Subscriber], counts: &Counts) -> Result<(), TestCaseError> {
    let mut seen = BTreeSet::new();
    for member in members {
        for partition in &assignment[&member.id] {
            prop_assert!(member.topics.contains(&partition.0), "{} does not want {partition:?}", member.id);
            prop_assert!(seen.insert(partition.clone()), "{partition:?} has two owners");
        }
    }
    let wanted = counts.iter().filter(|(topic, _)| members.iter().any(|member| member.topics.contains(*topic)));
    let all: BTreeSet<TopicPartition> =
        wanted.flat_map(|(topic, count)| (0..*count as i32).map(move |n| (topic.clone(), n))).collect();
    prop_assert_eq!(seen, all);
    Ok(())
}

fn loads(assignment: &Assignment) -> (usize, usize) {
    let loads = || assignment.values().map(Vec::len);
    (loads().min().unwrap_or(0), loads().max().unwrap_or(0))
}

/// The members when they join again after an assignment.
fn owning(members: &[Subscriber], assignment: &Assignment, generation: i32) -> Vec<Subscriber> {
    let owning = |member: &Subscriber| Subscriber {
        owned: assignment.get(&member.id).cloned().unwrap_or_default(),
        generation,
        ..member.clone()
    };
    members.iter().map(owning).collect()
}

proptest! {
    #[test]
    fn every_partition_has_one_owner(members in members(), counts in counts()) {
        for assignor in [Assignor::Range, Assignor::RoundRobin, Assignor::Sticky, Assignor::CooperativeSticky] {
            is_whole(&assignor.assign(&members, &counts), &members, &counts)?;
        }
    }

    #[test]
    fn equal_members_get_equal_numbers_of_partitions(count in 1usize..7, counts in counts()) {
        for assignor in [Assignor::RoundRobin, Assignor::Sticky, Assignor::CooperativeSticky] {
            let (min, max) = loads(&assignor.assign(&alike(count), &counts));
            prop_assert!(max <= min + 1, "{assignor:?}: {min} and {max}");
        }
    }

    #[test]
    fn range_assigns_each_topic_evenly_and_in_order(count in 1usize..7, counts in counts()) {
        let assignment = Assignor::Range.assign(&alike(count), &counts);
        for (topic, partitions) in &counts {
            let of = |owned: &Vec<TopicPartition>| owned.iter().filter(|p| p.0 == *topic).map(|p| p.1).collect::<Vec<_>>();
            let dealt: Vec<Vec<i32>> = assignment.values().map(of).collect();
            prop_assert_eq!(dealt.concat(), (0..*partitions as i32).collect::<Vec<_>>());
            prop_assert!(dealt.is_sorted_by(|a, b| a.len() == b.len() || a.len() == b.len() + 1));
        }
    }

    #[test]
    fn sticky_keeps_an_assignment_without_changes(members in members(), counts in counts()) {
        let first = Assignor::Sticky.assign(&members, &counts);
        let again = Assignor::Sticky.assign(&owning(&members, &first, 1), &counts);
        prop_assert_eq!(first, again);
    }

    #[test]
    fn sticky_moves_only_the_partitions_that_balance_requires(count in 1usize..7, counts in counts()) {
        let first = Assignor::Sticky.assign(&alike(count), &counts);
        let mut members = owning(&alike(count), &first, 1);
        members.push(member(count, 0..3));
        let second = Assignor::Sticky.assign(&members, &counts);
        is_whole(&second, &members, &counts)?;
        let moved: usize = first.iter().map(|(id, owned)| owned.iter().filter(|p| !second[id].contains(p)).count()).sum();
        prop_assert_eq!(moved, second[&members[count].id].len(), "everything that moves goes to the new member");
        // When a member leaves, the others keep their partitions.
        let left = owning(&members[..count], &second, 2);
        let third = Assignor::Sticky.assign(&left, &counts);
        is_whole(&third, &left, &counts)?;
        for member in &left {
            prop_assert!(member.owned.iter().all(|p| third[&member.id].contains(p)), "{member:?} {third:?}");
        }
    }

    #[test]
    fn cooperative_members_never_own_a_partition_twice(members in members(), counts in counts(), gone in 0usize..6) {
        // All members join, then one leaves and another joins. Each assignment adds only partitions that no other
        // member owns.
        let mut current = Assignor::CooperativeSticky.assign(&members, &counts);
        let mut members = members;
        if gone < members.len() && members.len() > 1 {
            members.remove(gone);
        }
        members.push(member(9, 0..3));
        for round in 1..20 {
            let joining = owning(&members, &current, round);
            let next = Assignor::CooperativeSticky.assign(&joining, &counts);
            for one in &joining {
                for other in joining.iter().filter(|other| other.id != one.id) {
                    prop_assert!(next[&one.id].iter().all(|p| !other.owned.contains(p)));
                }
            }
            if next == current {
                return is_whole(&next, &members, &counts);
            }
            current = next;
        }
        prop_assert!(false, "the group never becomes stable");
    }
}

#[test]
fn the_claim_of_the_newer_generation_counts() {
    let counts = BTreeMap::from([(topic(0), 2)]);
    let claim = |id: usize, generation: i32| Subscriber { owned: vec![(topic(0), 0)], generation, ..member(id, [0]) };
    let assignment = Assignor::Sticky.assign(&[claim(0, 3), claim(1, 4)], &counts);
    assert_eq!(assignment[&Str::from("m01")], [(topic(0), 0)]);
    assert_eq!(assignment[&Str::from("m00")], [(topic(0), 1)]);
}

#[test]
fn static_members_are_ordered_by_their_instances() {
    let counts = BTreeMap::from([(topic(0), 3)]);
    let fixed = |id: usize, instance: &str| Subscriber { instance: Some(instance.into()), ..member(id, [0]) };
    let members = [member(0, [0]), fixed(1, "b"), fixed(2, "a")];
    let assignment = Assignor::Range.assign(&members, &counts);
    let owner = |id: &str| assignment[&Str::from(id)][0].1;
    assert_eq!((owner("m02"), owner("m01"), owner("m00")), (0, 1, 2));
}

#[test]
fn names_are_those_of_kafka() {
    for name in ["range", "roundrobin", "sticky", "cooperative-sticky"] {
        assert_eq!(Assignor::from_name(name).map(Assignor::name), Some(name));
    }
    assert_eq!(Assignor::from_name("uniform"), None);
}

/// KIP-341.
#[test]
fn the_claim_of_the_newest_generation_counts_in_any_order_of_members() {
    for (newest, partition) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
        let owned = vec![(topic(0), partition)];
        let members = [0, 1].map(|n| Subscriber {
            owned: owned.clone(),
            generation: 4 + i32::from(n == newest),
            ..member(n, [0])
        });
        assert_eq!(Assignor::Sticky.assign(&members, &[(topic(0), 2)].into())[&members[newest].id], owned);
    }
}
