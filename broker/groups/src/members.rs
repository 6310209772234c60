//! The members of a classic group.

use std::ops::Deref;

use tribunal_contract::sorted::SharedIter;
use tribunal_contract::{Derived, SharedCounts, SharedMap};
use tribunal_protocol::Str;

use crate::member::Member;

/// The members of a classic group by member id. Every change goes through here, so that a JoinGroup finds the totals that it
/// needs without visiting the other members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Members {
    by_id: SharedMap<Str, Member>,
    totals: Derived<Totals>,
}

#[derive(Clone, Debug, Default)]
struct Totals {
    /// The number of members whose JoinGroup waits.
    joining: usize,
    /// The sum of [`Member::weight`].
    weight: usize,
    /// Each protocol, counted once for each member that supports it.
    supporters: SharedCounts<Str>,
}

impl Totals {
    /// Adds a member if `sign` is 1, and takes it back if `sign` is -1.
    fn count(&mut self, member: &Member, sign: isize) {
        self.joining = self.joining.strict_add_signed(sign * isize::from(member.is_joining()));
        self.weight = self.weight.strict_add_signed(sign * member.weight() as isize);
        for (name, _) in &member.protocols {
            self.supporters.add(name, sign);
        }
    }

    /// Lets `change` alter a member that is counted.
    fn recount<R>(&mut self, member: &mut Member, change: impl FnOnce(&mut Member) -> R) -> R {
        self.count(member, -1);
        let result = change(member);
        self.count(member, 1);
        result
    }
}

impl Members {
    /// Adds a member, or replaces the one with its id.
    pub(crate) fn insert(&mut self, member: Member) {
        self.remove(&member.id);
        self.totals.count(&member, 1);
        self.by_id.insert(member.id.clone(), member);
    }

    pub(crate) fn remove(&mut self, id: &Str) -> Option<Member> {
        let member = self.by_id.remove(id)?;
        self.totals.count(&member, -1);
        Some(member)
    }

    /// Changes a member. Returns what `change` returns, or `None` if there is no such member.
    pub(crate) fn update<R>(&mut self, id: &Str, change: impl FnOnce(&mut Member) -> R) -> Option<R> {
        Some(self.totals.recount(self.by_id.get_mut(id)?, change))
    }

    /// Changes every member, in the order of their ids.
    pub(crate) fn update_all(&mut self, mut change: impl FnMut(&mut Member)) {
        for member in self.by_id.values_mut() {
            self.totals.recount(member, &mut change);
        }
    }

    /// The number of members whose JoinGroup waits.
    pub(crate) fn joining(&self) -> usize {
        self.totals.joining
    }

    /// The estimated memory of what the members said when they joined, in bytes.
    pub(crate) fn weight(&self) -> usize {
        self.totals.weight
    }

    /// Whether every member supports a protocol.
    pub(crate) fn all_support(&self, protocol: &Str) -> bool {
        self.totals.supporters.count(protocol) == self.by_id.len()
    }
}

impl Deref for Members {
    type Target = SharedMap<Str, Member>;

    fn deref(&self) -> &SharedMap<Str, Member> {
        &self.by_id
    }
}

impl<'m> IntoIterator for &'m Members {
    type Item = (&'m Str, &'m Member);
    type IntoIter = SharedIter<'m, Str, Member>;

    fn into_iter(self) -> Self::IntoIter {
        self.by_id.iter()
    }
}
