//! The transactions in the log of one partition's leader.

use tribunal_contract::{NodeId, SortedMap, SortedSet};

/// A transactional batch or a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Written {
    /// The offsets of the first and the last record.
    pub(super) offsets: (i64, i64),
    /// The producer id and epoch.
    pub(super) producer: (i64, i16),
    pub(super) kind: Kind,
}

/// The kind of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    Records,
    Marker { coordinator_epoch: i32, committed: bool },
}

/// The records of a producer's open transaction.
#[derive(Clone, Debug, Hash)]
struct Open {
    /// The epoch of the records.
    epoch: i16,
    /// The first offset of each batch, ascending.
    batches: Vec<i64>,
}

/// The transactional batches of a partition, as the present leader has them.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Ledger {
    /// The leader and its epoch.
    leader: Option<(NodeId, i32)>,
    /// Every batch that any leader has appended, by first offset and leader epoch.
    written: SortedMap<(i64, i32), Written>,
    /// The open transactions, by producer id.
    open: SortedMap<i64, Open>,
    /// The first offset and the producer id of each of those.
    open_by_offset: SortedSet<(i64, i64)>,
    /// The producer epoch, and the coordinator epoch of the last marker, by producer id.
    epochs: SortedMap<i64, (i16, i32)>,
    /// The last offset and the outcome of each batch, by its first offset. `None` while the transaction is open.
    outcomes: SortedMap<i64, (i64, Option<bool>)>,
    /// The first offsets of the batches that each marker has ended, by offset of the marker.
    ended: SortedMap<i64, Vec<i64>>,
    /// What the present cleaning of each replica has kept so far: leader epochs by first offset of the batch.
    kept: SortedMap<NodeId, SortedMap<i64, i32>>,
}

impl Ledger {
    /// The ledger of a partition without transactions so far, with its leader and its epoch.
    pub(super) fn led_by(leader: Option<(NodeId, i32)>) -> Ledger {
        Ledger { leader, ..Ledger::default() }
    }

    /// Keeps what a broker has appended as leader. Returns whether the broker leads, so that the batch counts.
    pub(super) fn add(&mut self, node: NodeId, leader_epoch: i32, written: Written) -> bool {
        self.written.insert((written.offsets.0, leader_epoch), written);
        let newest = self.leader.is_none_or(|(_, epoch)| epoch <= leader_epoch);
        if newest {
            self.leader = Some((node, leader_epoch));
        }
        newest
    }

    /// Keeps a batch that is in some log, for a later leader that has it.
    pub(super) fn find(&mut self, leader_epoch: i32, written: Written) {
        self.written.entry((written.offsets.0, leader_epoch)).or_insert(written);
    }

    /// Begins anew with the batches that are in the log of a new leader.
    pub(super) fn lead(&mut self, node: NodeId, epoch: i32, has: impl Fn(i64, i32) -> bool) {
        if self.leader.is_some_and(|(_, known)| known >= epoch) {
            return;
        }
        self.leader = Some((node, epoch));
        self.open.clear();
        self.open_by_offset.clear();
        self.epochs.clear();
        self.outcomes.clear();
        self.ended.clear();
        // A later leader may have what this one lacks, so nothing is forgotten.
        let held = self.written.iter().filter(|((base, epoch), _)| has(*base, *epoch));
        for written in held.map(|(_, written)| *written).collect::<Vec<_>>() {
            self.apply(written);
        }
    }

    /// Applies a batch. Returns the first offset of the transaction that it ends, if any.
    pub(super) fn apply(&mut self, written: Written) -> Option<i64> {
        let (producer_id, epoch) = written.producer;
        let known = self.epochs.entry(producer_id).or_insert((epoch, -1));
        known.0 = epoch;
        match written.kind {
            Kind::Records => {
                let open = self.open.entry(producer_id).or_insert(Open { epoch, batches: Vec::new() });
                if open.batches.is_empty() {
                    self.open_by_offset.insert((written.offsets.0, producer_id));
                }
                open.epoch = epoch;
                open.batches.push(written.offsets.0);
                self.outcomes.insert(written.offsets.0, (written.offsets.1, None));
                None
            }
            Kind::Marker { coordinator_epoch, committed } => {
                known.1 = coordinator_epoch;
                let ended = self.open.remove(&producer_id)?;
                for base in &ended.batches {
                    if let Some((_, outcome)) = self.outcomes.get_mut(base) {
                        *outcome = Some(committed);
                    }
                }
                let first = *ended.batches.first()?;
                self.open_by_offset.remove(&(first, producer_id));
                self.ended.insert(written.offsets.0, ended.batches);
                Some(first)
            }
        }
    }

    /// The cleaner of a replica keeps a batch, which may be the `first` of its cleaning.
    pub(super) fn keep(&mut self, node: NodeId, base: i64, epoch: i32, first: bool) {
        let kept = self.kept.entry(node).or_default();
        if first {
            kept.clear();
        }
        kept.insert(base, epoch);
    }

    /// A replica has opened its log, so no cleaning is under way.
    pub(super) fn give_up(&mut self, node: NodeId) {
        self.kept.remove(&node);
    }

    /// What the cleaner of a replica has kept replaces the log from `from` to below `to`. Returns a marker that is gone, and
    /// the first batch of its transaction that is not, if there are such. `has` tells whether the replica's log still has a
    /// batch.
    pub(super) fn clean(
        &self,
        node: NodeId,
        (from, to): (i64, i64),
        has: impl Fn(i64, i32) -> bool,
    ) -> Option<(i64, i64)> {
        let kept = self.kept.get(&node)?;
        let left = |base: &&i64| kept.get(base).is_some_and(|epoch| has(**base, *epoch));
        let gone = self.ended.range(from..to).filter(|(marker, _)| !kept.contains_key(marker));
        gone.filter_map(|(marker, batches)| Some((*marker, *batches.iter().find(left)?))).next()
    }

    /// Whether a batch that the leader lacks can still affect `offset`, for this producer or for any. Without its marker a transaction
    /// joins the producer's next one, so the effect ends with the second marker after the loss.
    pub(super) fn feels_loss(&self, producer: Option<i64>, offset: i64, lacks: impl Fn(i64, i32) -> bool) -> bool {
        let own = self.written.iter().filter(|(_, one)| producer.is_none_or(|id| one.producer.0 == id));
        own.filter(|((base, epoch), _)| lacks(*base, *epoch)).any(|((_, lost_in), lost)| {
            let later = self.written.iter().filter(|((base, epoch), one)| {
                let is_marker = one.producer.0 == lost.producer.0 && one.kind != Kind::Records;
                is_marker && epoch > lost_in && *base < offset && !lacks(*base, *epoch)
            });
            later.count() < 2
        })
    }

    /// The id and epoch of each producer that has written a batch with this offset.
    pub(super) fn producers_at(&self, offset: i64) -> impl Iterator<Item = (i64, i16)> {
        self.written
            .values()
            .filter(move |one| (one.offsets.0..=one.offsets.1).contains(&offset))
            .map(|one| one.producer)
    }

    /// The producer epoch, and the coordinator epoch of the last marker.
    pub(super) fn epochs(&self, producer_id: i64) -> Option<(i16, i32)> {
        self.epochs.get(&producer_id).copied()
    }

    /// The first offset and the producer epoch of a producer's open transaction.
    pub(super) fn open(&self, producer_id: i64) -> Option<(i64, i16)> {
        let open = self.open.get(&producer_id)?;
        Some((*open.batches.first()?, open.epoch))
    }

    /// The producer id and first offset of every open transaction.
    pub(super) fn all_open(&self) -> impl Iterator<Item = (i64, i64)> {
        self.open.iter().filter_map(|(producer_id, open)| Some((*producer_id, *open.batches.first()?)))
    }

    /// The least and the greatest last stable offset of the leader at this high watermark; `None` for another broker. Between
    /// the two are transactions whose markers are not committed yet: a snapshot of producers does not have these.
    pub(super) fn stable(&self, node: NodeId, high_watermark: i64) -> Option<(i64, i64)> {
        self.leader.filter(|(leader, _)| *leader == node)?;
        let most = self.open_by_offset.first().map_or(high_watermark, |(first, _)| high_watermark.min(*first));
        let ending = self.ended.range(high_watermark..).filter_map(|(_, batches)| batches.first().copied());
        Some((ending.fold(most, i64::min), most))
    }

    /// The outcome of the transaction of a record: committed, aborted, or open. `None` for a record without transaction.
    pub(super) fn outcome(&self, offset: i64) -> Option<Option<bool>> {
        let (_, (last, outcome)) = self.outcomes.range(..=offset).next_back()?;
        (*last >= offset).then_some(*outcome)
    }
}
