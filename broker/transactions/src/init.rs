//! InitProducerId of a producer with a transactional id.

use tribunal_common::Ticket;
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::InitProducerIdRequest;

use crate::entry::{Entry, LAST_EPOCH, NO_EPOCH, NO_ID};
use crate::out::{Asker, Out};
use crate::state::State;
use crate::transactions::{Context, Transaction, Transactions};

impl Transactions {
    /// Serves InitProducerId. The producer gets the next epoch, and every earlier producer with its transactional id is
    /// fenced. An open transaction is aborted first, and the producer is told to try again.
    pub fn init(
        &mut self,
        ticket: Ticket,
        version: i16,
        request: &InitProducerIdRequest,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let asker = Asker::Init(ticket, version);
        let id = request.transactional_id.clone().unwrap_or_default();
        if let Err(error) = check(request, cx) {
            return out.answer(asker, Err(error));
        }
        if !self.by_id.contains_key(&id) {
            let Some(producer_id) = take_id(cx, out) else {
                return out.answer(asker, Err(ErrorCode::CoordinatorLoadInProgress));
            };
            let entry = Entry::new(producer_id, request.transaction_timeout_ms, cx.now_ms);
            let transaction = Transaction { entry, pending: None, unmarked: Default::default() };
            self.by_id.insert(id.clone(), transaction);
        }
        let Transaction { entry, pending, .. } = &self.by_id[&id];
        let expected = (request.producer_id != NO_ID).then_some((request.producer_id, request.producer_epoch));
        if pending.is_some() || entry.state.is_prepared() {
            return out.answer(asker, Err(ErrorCode::ConcurrentTransactions));
        }
        if expected.is_some_and(|(producer, epoch)| !entry.is_of(producer, epoch)) {
            return out.answer(asker, Err(ErrorCode::ProducerFenced));
        }
        if entry.state == State::Ongoing {
            return self.abort_and_fence(&id, Some(Asker::Fencing(ticket, version)), cx, out);
        }
        let expected = expected.map(|(_, epoch)| epoch);
        let mut to = Entry {
            timeout_ms: request.transaction_timeout_ms,
            partitions: Default::default(),
            started_ms: -1,
            ..entry.to(State::Empty, cx.now_ms)
        };
        if entry.is_exhausted() && expected.is_none_or(|epoch| epoch == entry.epoch) {
            let Some(producer_id) = take_id(cx, out) else {
                return out.answer(asker, Err(ErrorCode::CoordinatorLoadInProgress));
            };
            to.producer_id = producer_id;
            to.epoch = 0;
            to.last_epoch = if expected.is_some() { entry.epoch } else { NO_EPOCH };
        } else {
            match entry.next_epoch(expected) {
                Ok((epoch, last)) => (to.epoch, to.last_epoch) = (epoch, last),
                Err(error) => return out.answer(asker, Err(error)),
            }
        }
        self.change(&id, to, Some(asker), cx, out);
    }
}

/// The checks of a request that do not need the transactional id.
fn check(request: &InitProducerIdRequest, cx: Context<'_>) -> Result<(), ErrorCode> {
    let timeout_ms = request.transaction_timeout_ms;
    match () {
        () if (request.producer_id == NO_ID) != (request.producer_epoch == NO_EPOCH) => Err(ErrorCode::InvalidRequest),
        () if request.transactional_id.as_ref().is_none_or(|id| id.is_empty()) => Err(ErrorCode::InvalidRequest),
        // Kafka answers in this way if `transaction.two.phase.commit.enable` is off.
        () if request.enable2_pc => Err(ErrorCode::TransactionalIdAuthorizationFailed),
        () if request.keep_prepared_txn => Err(ErrorCode::UnsupportedVersion),
        () if !(1..=cx.cfg.max_timeout_ms).contains(&timeout_ms) => Err(ErrorCode::InvalidTransactionTimeout),
        () => Ok(()),
    }
}

/// Takes a producer id, if there is one.
pub(crate) fn take_id(cx: Context<'_>, out: &mut Out) -> Option<i64> {
    match cx.spare_id.filter(|_| !out.took_id) {
        Some(id) => {
            out.took_id = true;
            Some(id)
        }
        None => {
            out.wants_id = true;
            None
        }
    }
}

impl Entry {
    /// Whether a producer that names its id and epoch may continue as this one (KIP-360).
    fn is_of(&self, producer_id: i64, epoch: i16) -> bool {
        self.epoch == NO_EPOCH
            || producer_id == self.producer_id
            || producer_id == self.previous_producer_id && epoch >= LAST_EPOCH
    }

    /// The next epoch and the previous one, for a producer that names its present epoch, if it has one. A request that
    /// is sent again gets the epoch of the first one.
    fn next_epoch(&self, expected: Option<i16>) -> Result<(i16, i16), ErrorCode> {
        match expected {
            Some(epoch) if self.epoch != NO_EPOCH && epoch != self.epoch => match epoch == self.last_epoch {
                true => Ok((self.epoch, self.last_epoch)),
                false => Err(ErrorCode::ProducerFenced),
            },
            // The last epoch of a producer id has no successor.
            _ if self.is_exhausted() => Err(ErrorCode::ProducerFenced),
            None => Ok((self.epoch + 1, NO_EPOCH)),
            Some(_) => Ok((self.epoch + 1, self.epoch)),
        }
    }
}
