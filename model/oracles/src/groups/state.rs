//! A group between two steps, and what has changed since an earlier state.
//!
//! A state is a copy of the coordinator's maps, and shares all entries with them. The coordinator cannot change a shared entry,
//! only replace it. So comparing the entries that two states do not share finds every change, whatever has caused it.

use std::sync::Arc;

use tribunal_contract::sorted::Change;
use tribunal_contract::{SharedCounts, SharedMap};
use tribunal_groups::{ConsumerGroup, ConsumerMember, Group, GroupOpenOffsets, Groups, Member};
use tribunal_protocol::{Str, Uuid};

/// The topic and the partition of an offset.
pub(super) type Place = (Str, i32);

#[derive(Clone, Default)]
pub(super) struct State {
    /// The classic group. It has the offsets under both protocols.
    pub(super) classic: Option<Group>,
    pub(super) consumer: Option<Arc<ConsumerGroup>>,
    /// The offsets of open transactions, with their producer ids.
    pub(super) open: GroupOpenOffsets,
    pub(super) index: Index,
}

/// Sums over a state. The coordinator has similar ones, but a specification does not trust those.
#[derive(Clone, Default)]
pub(super) struct Index {
    /// The instance id and the member id of each static member, under either protocol.
    instances: SharedCounts<(Str, Str)>,
    /// The number of classic members whose JoinGroup waits.
    pub(super) joining: usize,
    /// Each protocol, counted once for each classic member that supports it.
    supporters: SharedCounts<Str>,
    /// The rebalance timeouts of the classic members, in milliseconds.
    rebalance_timeouts: SharedCounts<i32>,
    /// The partitions that members of a consumer group own or revoke.
    pub(super) held: SharedCounts<(Uuid, i32)>,
    /// The producer id and the place of each open offset.
    open: SharedCounts<(i64, Place)>,
}

impl Index {
    /// Adds a classic member if `sign` is 1, and takes it back if `sign` is -1.
    fn count_classic(&mut self, id: &Str, member: &Member, sign: isize) {
        self.count_instance(id, member.instance.as_ref(), sign);
        self.joining = self.joining.strict_add_signed(sign * isize::from(member.is_joining()));
        self.rebalance_timeouts.add(&member.rebalance_timeout_ms, sign);
        for (position, (name, _)) in member.protocols.iter().enumerate() {
            if member.protocols[..position].iter().all(|(earlier, _)| earlier != name) {
                self.supporters.add(name, sign);
            }
        }
    }

    /// Adds a member of a consumer group if `sign` is 1, and takes it back if `sign` is -1.
    fn count_consumer(&mut self, id: &Str, member: &ConsumerMember, sign: isize) {
        self.count_instance(id, member.instance.as_ref(), sign);
        for (&topic, partitions) in member.assigned.iter().chain(&member.revoking) {
            partitions.iter().for_each(|&partition| self.held.add(&(topic, partition), sign));
        }
    }

    fn count_instance(&mut self, id: &Str, instance: Option<&Str>, sign: isize) {
        if let Some(instance) = instance {
            self.instances.add(&(instance.clone(), id.clone()), sign);
        }
    }
}

/// What differs between two versions of a map. A version that is absent counts as empty.
pub(super) fn changes<'m, K: Ord, V: PartialEq>(
    old: Option<&'m SharedMap<K, V>>,
    new: Option<&'m SharedMap<K, V>>,
) -> impl Iterator<Item = Change<'m, K, V>> {
    let empty = const { &SharedMap::new() };
    new.unwrap_or(empty).changes_since(old.unwrap_or(empty))
}

/// The values of a change: the new one with the sign 1, and the old one with -1.
fn signed<'m, K, V>(change: &Change<'m, K, V>) -> impl Iterator<Item = (&'m V, isize)> {
    let new = change.new.map(|value| (value, 1));
    let old = change.old.map(|value| (value, -1));
    new.into_iter().chain(old)
}

impl State {
    /// Whether this is the state that the coordinator has of the group `id`.
    pub(super) fn is(&self, all: &Groups, id: &Str) -> bool {
        self.classic.as_ref() == all.get(id)
            && self.consumer.as_ref() == all.consumers_by_id().get(id)
            && changes(Some(&self.open), all.open_offsets_by_group().get(id)).next().is_none()
    }

    /// The state that the coordinator has of the group `id`. Its index is that of `self`, updated with what has changed.
    pub(super) fn next(&self, all: &Groups, id: &Str) -> State {
        let mut next = State {
            classic: all.get(id).cloned(),
            consumer: all.consumers_by_id().get(id).cloned(),
            open: all.open_offsets_by_group().get(id).cloned().unwrap_or_default(),
            index: Index::default(),
        };
        next.index = next.index_since(self);
        next
    }

    fn index_since(&self, old: &State) -> Index {
        let mut index = old.index.clone();
        for change in self.classic_changes(old) {
            signed(&change).for_each(|(member, sign)| index.count_classic(change.key, member, sign));
        }
        for change in self.consumer_changes(old) {
            signed(&change).for_each(|(member, sign)| index.count_consumer(change.key, member, sign));
        }
        for change in self.open.changes_since(&old.open) {
            let (place, producer) = change.key;
            signed(&change).for_each(|(_, sign)| index.open.add(&(*producer, place.clone()), sign));
        }
        index
    }

    /// The members of the classic group that differ from those in `old`.
    pub(super) fn classic_changes<'s>(&'s self, old: &'s State) -> impl Iterator<Item = Change<'s, Str, Member>> {
        let members = |state: &'s State| state.classic.as_ref().map(|group| &*group.members);
        changes(members(old), members(self))
    }

    /// The members of the consumer group that differ from those in `old`.
    pub(super) fn consumer_changes<'s>(
        &'s self,
        old: &'s State,
    ) -> impl Iterator<Item = Change<'s, Str, Arc<ConsumerMember>>> {
        let members = |state: &'s State| state.consumer.as_ref().map(|group| &group.members);
        changes(members(old), members(self))
    }

    /// The ids of the members that were added, changed or removed since `old`, under either protocol.
    pub(super) fn changed_members<'s>(&'s self, old: &'s State) -> impl Iterator<Item = &'s Str> {
        let classic = self.classic_changes(old).map(|change| change.key);
        classic.chain(self.consumer_changes(old).map(|change| change.key))
    }

    /// Whether the coordinator has nothing of the group.
    pub(super) fn is_absent(&self) -> bool {
        self.classic.is_none() && self.consumer.is_none() && self.open.is_empty()
    }

    /// The id of every member, under either protocol.
    pub(super) fn members(&self) -> impl Iterator<Item = &Str> {
        let classic = self.classic.iter().flat_map(|group| group.members.keys());
        classic.chain(self.consumer.iter().flat_map(|group| group.members.keys()))
    }

    pub(super) fn has(&self, member: &Str) -> bool {
        self.classic.as_ref().is_some_and(|group| group.members.contains_key(member))
            || self.consumer.as_ref().is_some_and(|group| group.members.contains_key(member))
    }

    /// The instance id of a static member.
    pub(super) fn instance_of(&self, member: &Str) -> Option<&Str> {
        match self.classic.as_ref().and_then(|group| group.members.get(member)) {
            Some(classic) => classic.instance.as_ref(),
            None => self.consumer.as_ref()?.members.get(member)?.instance.as_ref(),
        }
    }

    /// The ids of the members with this instance id. There should be at most one.
    pub(super) fn holders<'s>(&'s self, instance: &Str) -> impl Iterator<Item = &'s Str> {
        let from_first = self.index.instances.counts().iter_from(&(instance.clone(), Str::new()));
        let own = from_first.take_while(move |((own, _), _)| own == instance);
        own.flat_map(|((_, id), count)| std::iter::repeat_n(id, *count))
    }

    pub(super) fn holder(&self, instance: &Str) -> Option<&Str> {
        self.holders(instance).next()
    }

    pub(super) fn has_static_member(&self) -> bool {
        !self.index.instances.counts().is_empty()
    }

    /// Whether every member of the classic group supports a protocol.
    pub(super) fn all_support(&self, protocol: &Str) -> bool {
        self.index.supporters.count(protocol) == self.classic.as_ref().map_or(0, |group| group.members.len())
    }

    /// The greatest rebalance timeout in the classic group, in milliseconds. 0 without members.
    pub(super) fn rebalance_timeout_ms(&self) -> i32 {
        self.index.rebalance_timeouts.counts().last_key_value().map_or(0, |(timeout, _)| *timeout)
    }

    /// The places at which a producer has open offsets.
    pub(super) fn open_places(&self, producer: i64) -> impl Iterator<Item = &Place> {
        let from_first = self.index.open.counts().iter_from(&(producer, (Str::new(), i32::MIN)));
        from_first.take_while(move |((own, _), _)| *own == producer).map(|((_, place), _)| place)
    }
}
