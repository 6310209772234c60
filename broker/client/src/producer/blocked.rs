//! Sends that wait as Java's `send` does, for up to `max.block.ms`.

use std::collections::VecDeque;

use tribunal_common::{Fx, timers};
use tribunal_contract::{Effects, Span, Time, TimerId};
use tribunal_protocol::ErrorCode;

use super::{DeliveryError, Placed, Producer, SendError, observe_unplaced};
use crate::io::DynClientIo;
use crate::{ClientIo, ProducerRecord, RecordId};

/// Who calls [`Producer::send_blocking`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Sender {
    /// One thread of a Java application: the `max.block.ms` of a record begins when the record before it has stopped waiting.
    /// It also waits while no broker can be reached, because Java then drops its metadata (KIP-899).
    Thread,
    /// A task of its own for each record: `max.block.ms` begins with the call.
    Task,
}

/// A record whose wait has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Unblocked {
    /// The number of the record.
    pub id: RecordId,
    /// The time since its send.
    pub waited: Span,
    /// Whether it has waited for `buffer.memory`, and not for metadata.
    pub lacked_memory: bool,
    /// Whether it has failed, because `max.block.ms` has passed.
    pub has_timed_out: bool,
}

/// How a record gets its part of `buffer.memory`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Memory {
    /// It has taken this many bytes for itself.
    Taken(u64),
    /// It takes a whole batch if it begins one, and else nothing. It may have to wait, and was sent at this time.
    ByBatch(Sender, Time),
}

impl Memory {
    pub(super) fn taken(self) -> u64 {
        match self {
            Memory::Taken(bytes) => bytes,
            Memory::ByBatch(..) => 0,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(super) struct Blocked {
    /// The oldest is first.
    records: VecDeque<(Placed, ProducerRecord)>,
    /// The record whose `max.block.ms` the timer measures.
    timed: Option<RecordId>,
    /// Whether the first record has last waited for memory.
    lacks_memory: bool,
    pub(super) ended: Vec<Unblocked>,
}

impl Blocked {
    pub(super) fn len(&self) -> usize {
        self.records.len()
    }
}

impl Producer {
    /// Like [`Producer::send`], but a full buffer makes the record wait behind those that wait already. After `max.block.ms` its
    /// delivery fails with REQUEST_TIMED_OUT. As in Java, each batch takes at least `batch.size` of `buffer.memory`.
    ///
    /// # Errors
    /// See [`SendError`]. The buffer counts as exhausted only if [`crate::limits::MAX_WAITING`] records wait.
    pub fn send_blocking<F: Fx>(
        &mut self,
        record: ProducerRecord,
        sender: Sender,
        io: &mut ClientIo<'_, F>,
    ) -> Result<RecordId, SendError> {
        self.accept(&record, Some(sender), &mut ClientIo { now: io.now, fx: &mut io.fx.erased() })
    }

    /// The number of records that wait after [`Producer::send_blocking`].
    pub fn blocked(&self) -> usize {
        self.blocked.len()
    }

    /// The records that have stopped waiting since the last call of [`Producer::handle`] began.
    pub fn unblocked(&self) -> &[Unblocked] {
        &self.blocked.ended
    }

    /// Adds a record to a batch, or lets it wait.
    pub(super) fn push_or_block(&mut self, placed: Placed, record: &ProducerRecord, io: &mut DynClientIo<'_>) {
        let is_behind = matches!(placed.memory, Memory::ByBatch(..)) && !self.blocked.records.is_empty();
        if is_behind || !self.try_push(placed, record, io) {
            self.blocked.records.push_back((placed, record.clone()));
        }
    }

    fn try_push(&mut self, placed: Placed, record: &ProducerRecord, io: &mut DynClientIo<'_>) -> bool {
        let charge = match placed.memory {
            Memory::Taken(charge) => charge,
            Memory::ByBatch(Sender::Thread, _) if self.refresh.has_failed() && !self.links.has_connection() => {
                self.blocked.lacks_memory = false;
                return false;
            }
            Memory::ByBatch(..) if self.queues[placed.slot as usize].has_room(record, placed) => 0,
            Memory::ByBatch(..) => {
                let of_batch = u64::from(self.config.batch_size).min(self.config.buffer_memory);
                let charge = super::charge(record).max(of_batch);
                if self.buffered + charge > self.config.buffer_memory {
                    self.blocked.lacks_memory = true;
                    return false;
                }
                self.buffered += charge;
                charge
            }
        };
        self.push(placed, record, charge, io);
        true
    }

    /// Adds the waiting records that fit now to their batches. Returns whether there was one.
    #[inline]
    pub(super) fn unblock(&mut self, io: &mut DynClientIo<'_>) -> bool {
        (!self.blocked.records.is_empty() || self.blocked.timed.is_some()) && self.unblock_in_order(io)
    }

    #[cold]
    fn unblock_in_order(&mut self, io: &mut DynClientIo<'_>) -> bool {
        let before = self.blocked.len();
        while let Some((placed, record)) = self.blocked.records.pop_front() {
            // A Java thread gets to a record only after those before it. Retention would take an older stamp for the record's age.
            let waited = match placed.memory {
                Memory::ByBatch(_, sent) if record.timestamp.is_none() => io.now.since(sent.min(io.now)),
                _ => Span::ZERO,
            };
            // Its wait for metadata came before its stamp.
            let timestamp =
                (placed.timestamp + waited.as_millis() as i64).min(io.now.as_millis()).max(placed.timestamp);
            if !self.try_push(Placed { timestamp, ..placed }, &record, io) {
                self.blocked.records.push_front((placed, record));
                break;
            }
            self.note_unblocked(placed, false, io.now);
        }
        let first = self.blocked.records.front().map(|(placed, _)| *placed);
        let id = first.map(|placed| placed.id);
        if std::mem::replace(&mut self.blocked.timed, id) != id {
            let (timer, longest) = (self.block_timer(), self.config.max_block);
            match first.map(|placed| placed.memory) {
                None => io.fx.cancel_timer(timer),
                Some(Memory::ByBatch(Sender::Task, sent)) => {
                    let left = longest - io.now.since(sent.min(io.now)).min(longest);
                    io.fx.set_timer(timer, left, left);
                }
                Some(_) => io.fx.set_timer(timer, longest, longest),
            }
        }
        self.blocked.len() < before
    }

    pub(super) fn block_timer(&self) -> TimerId {
        TimerId { class: timers::PRODUCER_BLOCK, index: u32::from(self.config.lane.0) }
    }

    /// `max.block.ms` has passed for the first record.
    pub(super) fn block_timer_fired(&mut self, io: &mut DynClientIo<'_>) {
        let timed = self.blocked.timed.take();
        if let Some((placed, record)) = self.blocked.records.pop_front_if(|(placed, _)| Some(placed.id) == timed) {
            self.note_unblocked(placed, true, io.now);
            self.fail_blocked(placed.id, &record, ErrorCode::RequestTimedOut, io);
        }
    }

    /// Fails all records that wait, because their transaction will not commit or their producer is closed.
    pub(super) fn give_up_blocked(&mut self, io: &mut DynClientIo<'_>) {
        for (placed, record) in std::mem::take(&mut self.blocked.records) {
            self.note_unblocked(placed, false, io.now);
            self.fail_blocked(placed.id, &record, ErrorCode::TransactionAbortable, io);
        }
    }

    fn note_unblocked(&mut self, placed: Placed, has_timed_out: bool, now: Time) {
        let Memory::ByBatch(_, sent) = placed.memory else { return };
        let (id, waited) = (placed.id, now.since(sent.min(now)));
        self.blocked.ended.push(Unblocked { id, waited, lacked_memory: self.blocked.lacks_memory, has_timed_out });
    }

    fn fail_blocked(&mut self, id: RecordId, record: &ProducerRecord, code: ErrorCode, io: &mut DynClientIo<'_>) {
        if let Some(transactor) = &mut self.transactor {
            transactor.fail_transaction(code);
        }
        observe_unplaced(id, record, self.metadata.id_of(&record.topic), io);
        self.report_failure(id, DeliveryError { code, definite: true }, io);
        self.release(0);
    }
}
