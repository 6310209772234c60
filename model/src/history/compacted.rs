//! Records of compacted topics that may be missing: those that a newer record of their key has replaced, and tombstones
//! after their time.
//!
//! Judged by what clients know: a record counts as replaced only if a newer one of its key was acknowledged or read, and
//! not aborted. So the newest record of a key that any client knows of must be there.

use std::collections::BTreeMap;
use std::ops::Bound;

use tribunal_contract::{SortedMap, SortedSet, Span, Time};
use tribunal_protocol::Uuid;

use super::by_id::ById;
use super::records::Uncommitted;
use super::{Excerpt, Op, OpKind, PartitionRef, ValueRef};
use crate::Names;
use tribunal_contract::Lookup;

/// A record that a client knows of.
#[derive(Clone, Copy, Debug)]
struct Known {
    offset: i64,
    /// Time at which it was sent. For a record that was read and never acknowledged, that is the first send of its key
    /// and value, or the first read if nobody sent it.
    sent: Time,
}

/// A tombstone that may be in the log without anybody knowing.
#[derive(Clone, Copy, Debug)]
struct Unknown {
    sent: Time,
}

/// A send: the partition that it may reach, key, value and time.
type Sent = (PartitionRef, ValueRef, ValueRef, Time);

#[derive(Debug, Default)]
pub(super) struct Compacted {
    /// The partitions of compacted topics, with `delete.retention.ms`.
    retention: SortedMap<PartitionRef, Span>,
    /// The keys of the records at each offset. There are several where one record was lost and another took its place.
    keys: SortedSet<(PartitionRef, i64, ValueRef)>,
    /// The earliest time at which a tombstone may have been in the log.
    tombstones: Lookup<(PartitionRef, i64), Time>,
    /// The known records of each key, by offset.
    of_key: Lookup<(PartitionRef, ValueRef), Vec<Known>>,
    /// The tombstones of each key of which no client knows whether they are in the log.
    unknown: Lookup<(PartitionRef, ValueRef), Vec<Unknown>>,
}

impl Compacted {
    /// `topics` are the compacted topics, with the time that their tombstones live at least. `uncommitted` is sorted.
    pub(super) fn new(
        history: &Excerpt<'_>,
        names: &Names,
        topics: &BTreeMap<Uuid, Span>,
        uncommitted: &[Uncommitted],
    ) -> Compacted {
        let mut compacted = Compacted::default();
        for (index, id) in (0..).zip(&history.partitions) {
            if let Some(retention) = topics.get(&id.topic) {
                compacted.retention.insert(PartitionRef(index), *retention);
            }
        }
        if !compacted.retention.is_empty() {
            let reached = compacted.reached(history, names);
            compacted.read(history, &reached, uncommitted);
        }
        compacted
    }

    /// For each partition of the history, the compacted one that a record sent to it may reach. A client sends a record
    /// again after its topic was deleted and created again, and then it reaches the new topic of the same name.
    fn reached(&self, history: &Excerpt<'_>, names: &Names) -> Vec<Option<PartitionRef>> {
        let called = |partition: &PartitionRef| (names.of_partition(history.partition(*partition)), *partition);
        let compacted: SortedMap<String, PartitionRef> = self.retention.keys().map(called).collect();
        history.partitions.iter().map(|id| compacted.get(&names.of_partition(*id)).copied()).collect()
    }

    /// `reached` has, for each partition of the history, the compacted one that a record sent to it may reach.
    fn read(&mut self, history: &Excerpt<'_>, reached: &[Option<PartitionRef>], uncommitted: &[Uncommitted]) {
        let mut sends: ById<Sent> = ById::default();
        let mut first: Lookup<(PartitionRef, ValueRef, ValueRef), Time> = Lookup::default();
        let mut known: SortedMap<(PartitionRef, i64, ValueRef), Time> = SortedMap::new();
        let mut read: SortedMap<(PartitionRef, i64, ValueRef), Time> = SortedMap::new();
        for Op { at, node, kind } in history.ops().iter().copied() {
            match kind {
                OpKind::Send { id, partition, key, value } => {
                    // A producer that starts again numbers its records from 0 again.
                    self.miss(sends.remove(&(node, id)));
                    if let Some(partition) = reached[partition.index()] {
                        sends.insert((node, id), (partition, key, value, at));
                        first.entry((partition, key, value)).or_insert(at);
                    }
                }
                OpKind::Acknowledged { id, partition, offset } if offset >= 0 => {
                    let Some((_, key, value, sent)) = sends.remove(&(node, id)) else { continue };
                    if !self.retention.contains_key(&partition) {
                        continue;
                    }
                    known.entry((partition, offset, key)).and_modify(|least| *least = sent.min(*least)).or_insert(sent);
                    if value == ValueRef::NULL {
                        self.tombstones.insert((partition, offset), sent);
                    }
                }
                OpKind::Failed { id, definite: true, .. } => drop(sends.remove(&(node, id))),
                OpKind::Polled { partition, offset, key, value, .. } if self.retention.contains_key(&partition) => {
                    let sent = first.get(&(partition, key, value)).copied().unwrap_or(at);
                    read.entry((partition, offset, key)).and_modify(|least| *least = sent.min(*least)).or_insert(sent);
                    if value == ValueRef::NULL {
                        self.tombstones.entry((partition, offset)).or_insert(at);
                    }
                }
                _ => {}
            }
        }
        for (place, sent) in read {
            known.entry(place).or_insert(sent);
        }
        for ((partition, offset, key), sent) in known {
            self.keys.insert((partition, offset, key));
            let place = uncommitted.binary_search_by_key(&(partition, offset), |one| (one.partition, one.offset));
            if place.is_ok_and(|place| uncommitted[place].aborted) {
                continue;
            }
            self.of_key.entry((partition, key)).or_default().push(Known { offset, sent });
        }
        self.miss(sends.into_values());
    }

    /// Notes the tombstones among sends whose outcome no client knows.
    fn miss(&mut self, sends: impl IntoIterator<Item = Sent>) {
        for (partition, key, value, sent) in sends {
            if value == ValueRef::NULL {
                self.unknown.entry((partition, key)).or_default().push(Unknown { sent });
            }
        }
    }

    /// Whether no partition belongs to a compacted topic.
    pub(super) fn is_empty(&self) -> bool {
        self.retention.is_empty()
    }

    /// Whether the partition belongs to a compacted topic.
    pub(super) fn covers(&self, partition: PartitionRef) -> bool {
        self.retention.contains_key(&partition)
    }

    /// Whether compaction may have removed the record at `offset` by `at`.
    pub(super) fn may_lack(&self, partition: PartitionRef, offset: i64, at: Time) -> bool {
        let Some(retention) = self.retention.get(&partition) else { return false };
        // The null key is the last one of an offset.
        let here = (
            Bound::Excluded((partition, offset - 1, ValueRef::NULL)),
            Bound::Included((partition, offset, ValueRef::NULL)),
        );
        self.keys.range(here).any(|(.., key)| self.may_lack_of(partition, offset, *key, *retention, at))
    }

    fn may_lack_of(&self, partition: PartitionRef, offset: i64, key: ValueRef, retention: Span, at: Time) -> bool {
        let older = |since: Time| since + retention <= at;
        let replaced = self.of_key.get(&(partition, key)).is_some_and(|records| {
            records.iter().rev().take_while(|record| record.offset > offset).any(|record| record.sent <= at)
        });
        let expired = || self.tombstones.get(&(partition, offset)).is_some_and(|since| older(*since));
        // One that nobody saw may have replaced the record and gone in its turn.
        let unseen = || self.unknown.get(&(partition, key)).is_some_and(|all| all.iter().any(|one| older(one.sent)));
        replaced || expired() || unseen()
    }
}
