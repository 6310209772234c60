//! The end of a transaction: EndTxn, timeouts, and markers.

use tribunal_common::{Ticket, planted};
use tribunal_protocol::messages::EndTxnRequest;
use tribunal_protocol::{ErrorCode, Str};

use crate::entry::{BUMPS_SINCE, Entry, LAST_EPOCH, NO_EPOCH, NO_ID};
use crate::init::take_id;
use crate::out::{Alarm, Asker, Markers, Out};
use crate::state::State;
use crate::transactions::{Context, Transaction, Transactions, retry_after};

/// The first version of EndTxn that gives the producer its next epoch. Only producers of `transaction.version` 2 send
/// it.
pub(crate) const NEXT_EPOCH_SINCE: i16 = 5;

/// The outcome of a valid EndTxn.
enum End {
    /// The transaction ends now.
    Now,
    /// An earlier request has ended it in the same way, and gets the same answer again.
    Before,
}

impl Transactions {
    /// Serves EndTxn. The answer leaves once the decision is committed. The markers are written after that.
    pub fn end(&mut self, ticket: Ticket, version: i16, request: &EndTxnRequest, cx: Context<'_>, out: &mut Out) {
        let asker = Asker::End(ticket, version);
        let id = request.transactional_id.clone();
        if id.is_empty() {
            return out.answer(asker, Err(ErrorCode::InvalidRequest));
        }
        let Some(transaction) = self.by_id.get(&id) else {
            return out.answer(asker, Err(ErrorCode::InvalidProducerIdMapping));
        };
        let bumps = version >= NEXT_EPOCH_SINCE;
        let end = match bumps {
            true => next_epoch_end(transaction, request),
            false => same_epoch_end(transaction, request),
        };
        let entry = &transaction.entry;
        match end {
            Err(error) => return out.answer(asker, Err(error)),
            Ok(End::Before) => {
                let told = if bumps { (entry.producer_id, entry.epoch) } else { (NO_ID, NO_EPOCH) };
                return out.answer(asker, Ok(told));
            }
            Ok(End::Now) => {}
        }
        let state = if request.committed { State::PrepareCommit } else { State::PrepareAbort };
        let mut to = entry.to(state, cx.now_ms);
        if entry.state != State::Ongoing {
            to.started_ms = cx.now_ms;
        }
        to.client_version = 0;
        if bumps {
            if entry.is_exhausted() {
                let Some(producer_id) = take_id(cx, out) else {
                    return out.answer(asker, Err(ErrorCode::CoordinatorLoadInProgress));
                };
                to.next_producer_id = producer_id;
            }
            bump(&mut to);
        }
        self.change(&id, to, Some(asker), cx, out);
    }

    /// Handles a transaction that has been open for its timeout.
    pub(crate) fn timed_out(&mut self, id: &Str, cx: Context<'_>, out: &mut Out) {
        let Some(transaction) = self.by_id.get(id).filter(|one| one.entry.state == State::Ongoing) else { return };
        // A pending change may fail, and so may the abort. The abort is retried until there is a decision.
        out.alarms.push((Alarm::Timeout(id.clone()), Some(retry_after(cx))));
        if transaction.pending.is_none() {
            self.abort_and_fence(id, None, cx, out);
        }
    }

    /// Aborts an open transaction, and fences its producer by ending its epoch.
    pub(crate) fn abort_and_fence(&mut self, id: &Str, asker: Option<Asker>, cx: Context<'_>, out: &mut Out) {
        let entry = &self.by_id[id].entry;
        let mut to = entry.to(State::PrepareAbort, cx.now_ms);
        to.client_version = 0;
        match cx.level >= BUMPS_SINCE {
            _ if planted!(cx.bugs, Kafka5231) => {}
            true => bump(&mut to),
            false => {
                to.epoch = to.epoch.saturating_add(1);
                to.last_epoch = NO_EPOCH;
            }
        }
        self.change(id, to, asker, cx, out);
    }

    /// Sends the markers of a decision that is committed or was found in the log.
    pub(crate) fn send_markers(&mut self, id: &Str, cx: Context<'_>, out: &mut Out) {
        let Some(Transaction { entry, pending, unmarked }) = self.by_id.get_mut(id) else { return };
        let commit = entry.state == State::PrepareCommit;
        *pending = Some(if commit { State::CompleteCommit } else { State::CompleteAbort });
        unmarked.clone_from(&entry.partitions);
        if unmarked.is_empty() {
            return self.complete(id, cx, out);
        }
        out.markers.push(Markers {
            id: id.clone(),
            producer_id: entry.producer_id,
            epoch: entry.epoch,
            ends_epoch: entry.client_version >= BUMPS_SINCE,
            commit,
            partitions: entry.partitions.clone(),
        });
    }

    /// Notes that a partition has its marker, or does not exist any more. The producer's id and epoch identify the
    /// transaction.
    pub fn marked(
        &mut self,
        id: &Str,
        producer: (i64, i16),
        topic: &Str,
        partition: i32,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let Some(Transaction { entry, unmarked, .. }) = self.by_id.get_mut(id) else { return };
        let meant = entry.state.is_prepared() && (entry.producer_id, entry.epoch) == producer;
        if meant && unmarked.remove(&(topic.clone(), partition)) && unmarked.is_empty() {
            self.complete(id, cx, out);
        }
    }

    /// Writes that the transaction is complete, after every partition got its marker.
    pub(crate) fn complete(&mut self, id: &Str, cx: Context<'_>, out: &mut Out) {
        let done = |one: &&Transaction| one.entry.state.is_prepared() && one.unmarked.is_empty();
        let Some(transaction) = self.by_id.get(id).filter(done) else { return };
        let to = transaction.entry.completed(cx.now_ms);
        self.change(id, to, None, cx, out);
    }
}

/// The next epoch of a producer of `transaction.version` 2.
fn bump(to: &mut Entry) {
    to.last_epoch = to.epoch;
    // A log written by Kafka may contain a transaction in the last epoch, which then also serves for the markers.
    to.epoch = to.epoch.saturating_add(1);
    to.client_version = BUMPS_SINCE;
}

/// The outcome of an EndTxn by the rules of `transaction.version` 0: a producer keeps its epoch.
fn same_epoch_end(transaction: &Transaction, request: &EndTxnRequest) -> Result<End, ErrorCode> {
    let Transaction { entry, pending, .. } = transaction;
    if entry.producer_id != request.producer_id {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    if entry.epoch != request.producer_epoch {
        return Err(ErrorCode::ProducerFenced);
    }
    if pending.is_some() {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    match (entry.state, request.committed) {
        (State::Ongoing, _) => Ok(End::Now),
        (State::CompleteCommit, true) | (State::CompleteAbort, false) => Ok(End::Before),
        (State::PrepareCommit, true) | (State::PrepareAbort, false) => Err(ErrorCode::ConcurrentTransactions),
        _ => Err(ErrorCode::InvalidTxnState),
    }
}

/// The outcome of an EndTxn by the rules of `transaction.version` 2 (KIP-890). A producer gets a new epoch with every
/// transaction, so a request that is sent again names the previous epoch. A producer that does not know whether it has
/// a transaction aborts.
fn next_epoch_end(transaction: &Transaction, request: &EndTxnRequest) -> Result<End, ErrorCode> {
    let Transaction { entry, pending, .. } = transaction;
    let (producer_id, epoch) = (request.producer_id, request.producer_epoch);
    if pending.is_some() {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    // The first epoch of a new producer id follows the last epoch of the previous id.
    let rotated = entry.previous_producer_id == producer_id && epoch == LAST_EPOCH && entry.epoch == 0;
    if entry.producer_id != producer_id && !rotated {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    let bumped = entry.epoch.checked_sub(1) == Some(epoch);
    let current = entry.epoch == epoch && entry.producer_id == producer_id;
    let valid = match entry.state {
        State::PrepareCommit | State::PrepareAbort => bumped,
        State::CompleteCommit | State::CompleteAbort => bumped || rotated || current,
        _ => current,
    };
    // The epoch that is reserved for fencing belongs to no producer.
    if !valid || current && epoch > LAST_EPOCH {
        return Err(ErrorCode::ProducerFenced);
    }
    let again = bumped || rotated;
    match (entry.state, request.committed) {
        (State::Ongoing, _) => Ok(End::Now),
        (State::Empty, false) => Ok(End::Now),
        (State::CompleteCommit, true) | (State::CompleteAbort, false) if again => Ok(End::Before),
        (State::CompleteCommit | State::CompleteAbort, false) if !again => Ok(End::Now),
        (State::PrepareCommit, true) | (State::PrepareAbort, false) => Err(ErrorCode::ConcurrentTransactions),
        _ => Err(ErrorCode::InvalidTxnState),
    }
}
