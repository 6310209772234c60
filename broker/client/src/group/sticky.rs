//! The sticky assignors (KIP-54, KIP-429).

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_protocol::Str;

use super::assignor::{Assignment, Subscriber};

type Partition = (Str, i32);

/// Keeps the partitions that members own, assigns the others to the least loaded members, and then moves partitions
/// while a move makes the assignment more even.
pub(crate) fn assign(members: &[&Subscriber], counts: &BTreeMap<Str, u32>) -> Assignment {
    let claims = claims(members);
    let mut owned: Vec<SortedSet<Partition>> = vec![SortedSet::new(); members.len()];
    let mut left = Vec::new();
    for (topic, &count) in counts {
        let subscribed = |n: &usize| members[*n].topics.contains(topic);
        if !(0..members.len()).any(|n| subscribed(&n)) {
            continue;
        }
        for partition in 0..count as i32 {
            let partition = (topic.clone(), partition);
            match claims.get(&partition).and_then(|claim| claim.owner).filter(subscribed) {
                Some(owner) => {
                    owned[owner].insert(partition);
                }
                None => left.push(partition),
            }
        }
    }
    let mut loads = Loads::new(members, owned);
    for partition in left {
        if let Some(n) = loads.least_loaded(&partition.0) {
            loads.change(n, |owned| owned.insert(partition));
        }
    }
    while let Some((from, to, partition)) = loads.improvement() {
        loads.change(from, |owned| owned.remove(&partition));
        loads.change(to, |owned| owned.insert(partition));
    }
    members.iter().zip(loads.owned).map(|(member, owned)| (member.id.clone(), owned.into_iter().collect())).collect()
}

/// Removes partitions that another member still owns. That member must revoke them first (KIP-429).
pub(crate) fn leave_out_what_moves(assignment: &mut Assignment, members: &[&Subscriber]) {
    let claims = claims(members);
    for member in members {
        if let Some(assigned) = assignment.get_mut(&member.id) {
            let moves = |partition: &Partition| {
                claims.get(partition).is_some_and(|claim| claim.owner.is_some_and(|n| members[n].id != member.id))
            };
            assigned.retain(|partition| !moves(partition));
        }
    }
}

/// The newest claim to own a partition.
struct Claim {
    generation: i32,
    /// The index of the member with the claim. `None` if several members have it, because none of them can be trusted.
    owner: Option<usize>,
}

fn claims(members: &[&Subscriber]) -> SortedMap<Partition, Claim> {
    let mut claims: SortedMap<Partition, Claim> = SortedMap::new();
    for (n, member) in members.iter().enumerate() {
        for partition in &member.owned {
            let generation = member.generation;
            let new = Claim { generation, owner: Some(n) };
            match claims.get_mut(partition) {
                None => {
                    claims.insert(partition.clone(), new);
                }
                Some(known) if known.generation < generation => *known = new,
                Some(known) if known.generation == generation && known.owner != Some(n) => known.owner = None,
                Some(_) => {}
            }
        }
    }
    claims
}

/// The partitions of each member, and the members in the order of their loads. A member is named by its index.
struct Loads<'m> {
    members: &'m [&'m Subscriber],
    owned: Vec<SortedSet<Partition>>,
    /// The number of partitions and the index of each member. In both orders, the lower index comes first among equal loads.
    lightest_first: SortedSet<(usize, usize)>,
    heaviest_first: SortedSet<(Reverse<usize>, usize)>,
}

impl<'m> Loads<'m> {
    fn new(members: &'m [&'m Subscriber], owned: Vec<SortedSet<Partition>>) -> Loads<'m> {
        let loads = || owned.iter().map(SortedSet::len).enumerate();
        let lightest_first = loads().map(|(n, load)| (load, n)).collect();
        let heaviest_first = loads().map(|(n, load)| (Reverse(load), n)).collect();
        Loads { members, owned, lightest_first, heaviest_first }
    }

    /// Lets `change` alter the partitions of the member `n`.
    fn change(&mut self, n: usize, change: impl FnOnce(&mut SortedSet<Partition>) -> bool) {
        let before = self.owned[n].len();
        change(&mut self.owned[n]);
        let after = self.owned[n].len();
        self.lightest_first.remove(&(before, n));
        self.lightest_first.insert((after, n));
        self.heaviest_first.remove(&(Reverse(before), n));
        self.heaviest_first.insert((Reverse(after), n));
    }

    /// The subscriber of a topic that has the fewest partitions.
    fn least_loaded(&self, topic: &Str) -> Option<usize> {
        self.lightest_first.iter().map(|&(_, n)| n).find(|&n| self.members[n].topics.contains(topic))
    }

    /// A move from the most loaded member that has one, which makes the assignment more even: the member that gives, the one
    /// that takes, and the partition. Each move lowers the sum of the squares of the loads, so the moves come to an end.
    fn improvement(&self) -> Option<(usize, usize, Partition)> {
        let &(lightest, _) = self.lightest_first.first()?;
        let overloaded = self.heaviest_first.iter().take_while(|(Reverse(load), _)| *load > lightest + 1);
        for &(Reverse(load), from) in overloaded {
            // All partitions of a topic are equally good. The last ones move first.
            let mut candidate = self.owned[from].last();
            while let Some(partition @ (topic, _)) = candidate {
                if let Some(to) = self.least_loaded(topic)
                    && self.owned[to].len() + 1 < load
                {
                    return Some((from, to, partition.clone()));
                }
                candidate = self.owned[from].range(..(topic.clone(), i32::MIN)).next_back();
            }
        }
        None
    }
}
