//! Guards of transactions that a leader has not seen before (KIP-890).
//!
//! A leader appends a transaction's first records only after its coordinator has confirmed that the partition belongs to
//! the transaction. A marker may arrive before the coordinator's answer is used. The transaction is over then, and its
//! late records would open one that nobody ends. So a guard is set before the question, and a marker removes it.
//!
//! A guard stays until the first records are appended, because the question may fail for a while. A producer has several
//! batches in flight: a later one whose question succeeds must not come before the first one, which would then be out of
//! order for ever. So the guard remembers the lowest sequence number.

use std::collections::BTreeSet;

use tribunal_common::TopicIdPartition;
use tribunal_log::SequenceError;
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::produce_request::ProduceRequest;
use tribunal_records::BatchHeader;

use crate::partition::Partition;
use crate::produce::TOPIC_IDS_SINCE;
use crate::replicas::Replicas;

/// The proof that a producer's transaction has not ended since its confirmation was requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Guard {
    leader_epoch: i32,
    number: u32,
}

/// A partition whose records belong to a transaction that its leader does not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Guarded {
    /// The topic id and number of the partition.
    pub partition: TopicIdPartition,
    /// The guard.
    pub guard: Guard,
}

/// The producer of a transaction's first records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Beginner {
    /// The producer id.
    pub id: i64,
    /// The producer epoch.
    pub epoch: i16,
    /// Whether it gets a new epoch with every transaction, so that its sequence numbers begin at 0 (`transaction.version` 2).
    pub bumps: bool,
}

/// A transaction that has not begun in a partition, and that its producer wants to begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Expected {
    guard: Guard,
    epoch: i16,
    bumps: bool,
    /// The lowest sequence number of the batches in this epoch.
    lowest: i32,
    /// Whether a search for old guards has seen this one since it was last used.
    is_old: bool,
}

impl Partition {
    /// Checks that a transaction's first records are the producer's first ones.
    pub(crate) fn check_first(&self, header: &BatchHeader) -> Result<(), SequenceError> {
        let Some(expected) = self.guards.get(&header.producer_id).filter(|_| header.attributes.is_transactional())
        else {
            return Ok(());
        };
        let known = self.log.producers().get(header.producer_id).and_then(|known| known.last_sequence());
        let begins = !expected.bumps || known.is_some() || header.base_sequence == 0;
        if begins && header.base_sequence <= expected.lowest { Ok(()) } else { Err(SequenceError::OutOfOrder) }
    }

    /// A marker has ended the producer's transaction. With `transaction.version` 2, the marker has the epoch of the next
    /// transaction, whose first records may be waiting already.
    pub(crate) fn end_guard(&mut self, producer_id: i64, marker_epoch: i16) {
        if self.guards.get(&producer_id).is_some_and(|next| !(next.bumps && next.epoch == marker_epoch)) {
            self.guards.remove(&producer_id);
        }
    }

    /// Removes the guards that were not used since the last call.
    pub(crate) fn drop_old_guards(&mut self) {
        self.guards.retain(|_, expected| !std::mem::replace(&mut expected.is_old, true));
    }
}

impl Replicas {
    /// The producer of a transactional Produce, and the partitions for which its coordinator must be asked first. Each
    /// gets a guard. `None` if no batch is transactional, or if the batches name several producers, which
    /// [`Replicas::produce`] refuses.
    ///
    /// Of a partition that is named twice only the last batch stays, so that what is guarded is what will be appended.
    pub fn guard_produce(
        &mut self,
        version: i16,
        request: &mut ProduceRequest,
        bumps: bool,
    ) -> Option<(Beginner, Vec<Guarded>)> {
        crate::merge::merge(&mut request.topic_data);
        self.guard_others(version, request, bumps, &BTreeSet::new())
    }

    /// The same without the partitions that the coordinator was `asked` about. While a request waits for the answer, this
    /// broker may become the leader of another of its partitions, or a marker may end the transaction there.
    pub fn guard_others(
        &mut self,
        version: i16,
        request: &ProduceRequest,
        bumps: bool,
        asked: &BTreeSet<TopicIdPartition>,
    ) -> Option<(Beginner, Vec<Guarded>)> {
        let mut producer = None;
        let mut partitions = Vec::new();
        for topic in &request.topic_data {
            let id = if version >= TOPIC_IDS_SINCE { Some(topic.topic_id) } else { self.topic_id(&topic.name) };
            for data in &topic.partition_data {
                let header = data.records.as_ref().and_then(|records| BatchHeader::parse(records).ok());
                let Some(header) = header.filter(|h| h.attributes.is_transactional() && h.is_idempotent()) else {
                    continue;
                };
                let this = Beginner { id: header.producer_id, epoch: header.producer_epoch, bumps };
                if *producer.get_or_insert(this) != this {
                    return None;
                }
                let place = id.map(|topic| TopicIdPartition { topic, partition: data.index });
                partitions.extend(
                    place.filter(|place| !asked.contains(place)).map(|partition| (partition, header.base_sequence)),
                );
            }
        }
        let producer = producer?;
        let guarded = partitions.into_iter().filter_map(|(partition, first)| self.guard(partition, producer, first));
        Some((producer, guarded.collect()))
    }

    /// Sets the guard of a producer's transaction in a partition, whose first record has the sequence number `first`.
    /// `None` if the transaction is open there already, and if this broker does not lead the partition.
    pub fn guard(&mut self, id: TopicIdPartition, producer: Beginner, first: i32) -> Option<Guarded> {
        let at = *self.index.get(&id)?;
        let partition = self.partitions[at as usize].as_mut()?;
        partition.leading()?;
        let known = partition.log.producers().get(producer.id);
        if known.is_some_and(|known| known.epoch == producer.epoch && known.first_offset_of_transaction.is_some()) {
            return None;
        }
        let Beginner { epoch, bumps, .. } = producer;
        let guard = Guard { leader_epoch: partition.leader_epoch, number: self.next_guard };
        let new = Expected { guard, epoch, bumps, lowest: first, is_old: false };
        let expected = partition.guards.entry(producer.id).or_insert(new);
        if expected.guard.leader_epoch != guard.leader_epoch {
            *expected = new;
        }
        if expected.guard == guard {
            self.next_guard = self.next_guard.wrapping_add(1);
        }
        if epoch > expected.epoch {
            (expected.epoch, expected.lowest) = (epoch, first);
        } else if epoch == expected.epoch {
            expected.lowest = expected.lowest.min(first);
        }
        expected.is_old = false;
        Some(Guarded { partition: id, guard: expected.guard })
    }

    /// Whether a transaction that its coordinator has confirmed may still begin.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER` if the leader epoch has changed, so that this broker cannot know. Otherwise the error that
    /// Kafka's log has for the records: `INVALID_PRODUCER_EPOCH`, or `INVALID_TXN_STATE` if a marker has come.
    pub fn confirm(&self, guarded: Guarded, producer: Beginner) -> Result<(), ErrorCode> {
        let partition = self.get(guarded.partition).filter(|partition| partition.leading().is_some());
        let partition = partition.filter(|partition| partition.leader_epoch == guarded.guard.leader_epoch);
        let partition = partition.ok_or(ErrorCode::NotLeaderOrFollower)?;
        let holds = || partition.guards.get(&producer.id).is_some_and(|expected| expected.guard == guarded.guard);
        match partition.log.producers().get(producer.id) {
            Some(known) if producer.epoch < known.epoch => Err(ErrorCode::InvalidProducerEpoch),
            // Another batch has begun it in the meantime.
            Some(known) if producer.epoch == known.epoch && known.first_offset_of_transaction.is_some() => Ok(()),
            _ if holds() => Ok(()),
            _ => Err(ErrorCode::InvalidTxnState),
        }
    }

    /// Removes a guard, because the coordinator does not know of such a transaction.
    pub fn lift_guard(&mut self, guarded: Guarded, producer: Beginner) {
        let Some(at) = self.index.get(&guarded.partition) else { return };
        let Some(partition) = self.partitions[*at as usize].as_mut() else { return };
        // A newer epoch of the producer shares the guard, and may still be confirmed.
        if partition
            .guards
            .get(&producer.id)
            .is_some_and(|expected| (expected.guard, expected.epoch) == (guarded.guard, producer.epoch))
        {
            partition.guards.remove(&producer.id);
        }
    }
}
