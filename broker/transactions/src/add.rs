//! AddPartitionsToTxn and AddOffsetsToTxn.

use std::collections::BTreeSet;

use tribunal_common::{SaferPath, Ticket};
use tribunal_protocol::messages::AddOffsetsToTxnRequest;
use tribunal_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTransaction;
use tribunal_protocol::{ErrorCode, Str};

use crate::entry::{BUMPS_SINCE, Entry, LAST_EPOCH, NO_EPOCH, NO_ID, Partition};
use crate::out::{Asker, Out, Reply, partition_results};
use crate::state::State;
use crate::transactions::{Context, Transactions};

/// The first version of AddPartitionsToTxn that leaders send, on behalf of producers of `transaction.version` 2.
const FROM_LEADERS_SINCE: i16 = 5;

impl Transactions {
    /// Serves the part of AddPartitionsToTxn that concerns one transaction, in every version. `exists` decides which
    /// partitions exist.
    pub fn add_partitions(
        &mut self,
        ticket: Ticket,
        version: i16,
        request: &AddPartitionsToTxnTransaction,
        exists: impl Fn(&Str, i32) -> bool,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let id = request.transactional_id.clone();
        let partitions = || {
            request.topics.iter().flat_map(|topic| {
                let name = topic.name.clone();
                topic.partitions.iter().map(move |&partition| (name.clone(), partition))
            })
        };
        if !partitions().all(|(topic, partition)| exists(&topic, partition)) {
            let result = partition_results(id, &request.topics, |topic, partition| match exists(topic, partition) {
                true => ErrorCode::OperationNotAttempted,
                false => ErrorCode::UnknownTopicOrPartition,
            });
            return out.replies.push((ticket, Reply::Partitions(result)));
        }
        let producer = (request.producer_id, request.producer_epoch);
        if request.verify_only {
            let verified = self.verify(&id, producer);
            let result = partition_results(id, &request.topics, |topic, partition| match verified {
                Ok(there) if there.contains(&(topic.clone(), partition)) => ErrorCode::None,
                Ok(_) => ErrorCode::TransactionAbortable,
                Err(error) => error,
            });
            return out.replies.push((ticket, Reply::Partitions(result)));
        }
        let client_version = if version >= FROM_LEADERS_SINCE { BUMPS_SINCE } else { 0 };
        let asker = Asker::Partitions(ticket, version, id.clone(), request.topics.clone());
        self.add(&id, producer, partitions().collect(), client_version, asker, cx, out);
    }

    /// Serves AddOffsetsToTxn. `partition` is the partition that stores the group's offsets.
    pub fn add_offsets(
        &mut self,
        ticket: Ticket,
        version: i16,
        request: &AddOffsetsToTxnRequest,
        partition: Partition,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let id = request.transactional_id.clone();
        let producer = (request.producer_id, request.producer_epoch);
        // Producers of transaction.version 2 do not send this request.
        self.add(&id, producer, BTreeSet::from([partition]), 0, Asker::Offsets(ticket, version), cx, out);
    }

    /// The partitions of the producer's transaction.
    fn verify(&self, id: &Str, (producer_id, epoch): (i64, i16)) -> Result<&BTreeSet<Partition>, ErrorCode> {
        if id.is_empty() {
            return Err(ErrorCode::InvalidRequest);
        }
        let entry = &self.by_id.get(id).ok_or(ErrorCode::InvalidProducerIdMapping)?.entry;
        match () {
            () if entry.producer_id != producer_id => Err(ErrorCode::InvalidProducerIdMapping),
            () if entry.epoch != epoch => Err(ErrorCode::ProducerFenced),
            () if entry.state.is_prepared() => Err(ErrorCode::ConcurrentTransactions),
            () => Ok(&entry.partitions),
        }
    }

    #[allow(clippy::too_many_arguments, reason = "the fields of two requests, and what every step is given")]
    fn add(
        &mut self,
        id: &Str,
        (producer_id, epoch): (i64, i16),
        partitions: BTreeSet<Partition>,
        client_version: i16,
        asker: Asker,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        if id.is_empty() {
            return out.answer(asker, Err(ErrorCode::InvalidRequest));
        }
        let Some(transaction) = self.by_id.get(id) else {
            return out.answer(asker, Err(ErrorCode::InvalidProducerIdMapping));
        };
        let entry = &transaction.entry;
        let refusal = match () {
            () if transaction.pending.is_some() => ErrorCode::ConcurrentTransactions,
            () if entry.producer_id != producer_id => ErrorCode::InvalidProducerIdMapping,
            // Kafka lets a producer begin a transaction with the epoch that is reserved for fencing, and then cannot
            // fence it.
            () if entry.epoch != epoch || epoch > LAST_EPOCH || epoch == NO_EPOCH => ErrorCode::ProducerFenced,
            () if entry.state.is_prepared() => ErrorCode::ConcurrentTransactions,
            () => ErrorCode::None,
        };
        if refusal != ErrorCode::None {
            let is_reserved = entry.epoch == epoch && epoch > LAST_EPOCH && !entry.state.is_prepared();
            self.safer.add_if(SaferPath::ReservedEpoch, refusal == ErrorCode::ProducerFenced && is_reserved);
            return out.answer(asker, Err(refusal));
        }
        if entry.state == State::Ongoing && partitions.is_subset(&entry.partitions) {
            return out.answer(asker, Ok((NO_ID, NO_EPOCH)));
        }
        let started_ms = if entry.state == State::Ongoing { entry.started_ms } else { cx.now_ms };
        let mut to = Entry { started_ms, client_version, ..entry.to(State::Ongoing, cx.now_ms) };
        to.partitions.extend(partitions);
        self.change(id, to, Some(asker), cx, out);
    }
}
