//! The transactions of a producer (KIP-98, 360, 447, 890).
//!
//! ```text
//! init ─▶ Ready ─begin─▶ Open ─commit─▶ Committing ─▶ Ready
//!           ▲              ├───abort────▶ Aborting ──▶ Ready
//!           └──────────────┘ Failed: only abort helps          Fatal: only another producer helps
//! ```
//!
//! One request about the transaction is in flight at a time. A transaction ends only once the outcome of every batch is
//! known. With `transaction.version` 0 the producer tells the coordinator each partition before it sends to it. Since
//! version 2 leaders do that, and every transaction has its own epoch.

mod offsets;
mod requests;
pub(crate) mod verdict;

use std::collections::{BTreeSet, VecDeque};

use tribunal_common::{ClientObs, Fx, Obs, TransactionOutcome};
use tribunal_contract::{Effects, NodeId, Span};
use tribunal_protocol::{ErrorCode, Str};

use crate::ClientIo;
use crate::io::DynClientIo;
use crate::producer::Producer;

pub use offsets::GroupMetadata;
pub(crate) use offsets::{Offsets, Step};
pub(crate) use requests::TransactionCall;

/// An event of a transactional producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TransactionEvent {
    /// [`Producer::init_transactions`] is done: earlier producers with this transactional id are fenced, and their
    /// transaction is over.
    Ready,
    /// The transaction is committed.
    Committed,
    /// The transaction is aborted.
    Aborted,
    /// The transaction cannot commit any more, or the producer cannot continue.
    Failed(TransactionError),
}

/// The reason that a transactional producer refuses a call, or that a transaction has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TransactionError {
    /// The transaction must be aborted. The producer can then begin another one.
    Abortable(ErrorCode),
    /// This producer cannot continue. With `PRODUCER_FENCED`, another one has its transactional id now, or its
    /// transaction has taken too long.
    Fatal(ErrorCode),
    /// The call does not fit the state of the producer, such as a commit without a transaction.
    NotNow,
}

impl core::fmt::Display for TransactionError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            TransactionError::Abortable(error) => write!(f, "the transaction must be aborted: {error}"),
            TransactionError::Fatal(error) => write!(f, "the producer cannot continue: {error}"),
            TransactionError::NotNow => f.write_str("the call does not fit the state of the transaction"),
        }
    }
}

impl core::error::Error for TransactionError {}

/// The state of the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// The producer has no producer id.
    New,
    /// The producer waits for its producer id. If true, that completes an abort.
    Initializing {
        after_abort: bool,
    },
    /// No transaction is open.
    Ready,
    Open,
    Committing,
    Aborting,
    /// The open transaction must be aborted.
    Failed(ErrorCode),
    Fatal(ErrorCode),
}

/// The broker that coordinates a transactional id or a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Coordinator {
    #[default]
    Unknown,
    Known(NodeId),
}

/// The transactions of one producer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Transactor {
    id: Str,
    timeout: Span,
    stage: Stage,
    /// Whether leaders add partitions to the transaction (`transaction.version` 2). `None` until a broker has told.
    implicit: Option<bool>,
    /// The partitions to which batches may be sent, as dense indexes.
    partitions: BTreeSet<u32>,
    /// The partitions to be told to the coordinator.
    pending: BTreeSet<u32>,
    /// The partitions whose AddPartitionsToTxn has no answer yet. The coordinator may know them.
    adding: BTreeSet<u32>,
    /// Whether the coordinator may have a transaction to end.
    started: bool,
    offsets: Option<Offsets>,
    coordinator: Coordinator,
    group: Coordinator,
    /// Whether a request is in flight.
    is_asking: bool,
    /// Whether the producer is in the backoff after a failed request.
    is_resting: bool,
    failures: u8,
    /// Whether a batch has failed, so that the sequence numbers have a hole that only another epoch can close.
    must_bump: bool,
    /// The number of the transaction within this producer, from 0.
    number: u64,
    events: VecDeque<TransactionEvent>,
}

impl Transactor {
    pub(crate) fn new(id: Str, timeout: Span) -> Transactor {
        Transactor {
            id,
            timeout,
            stage: Stage::New,
            implicit: None,
            partitions: BTreeSet::new(),
            pending: BTreeSet::new(),
            adding: BTreeSet::new(),
            started: false,
            offsets: None,
            coordinator: Coordinator::Unknown,
            group: Coordinator::Unknown,
            is_asking: false,
            is_resting: false,
            failures: 0,
            must_bump: false,
            number: 0,
            events: VecDeque::new(),
        }
    }

    /// The transactional id.
    pub(crate) fn id(&self) -> &Str {
        &self.id
    }

    /// Whether leaders add partitions to the transaction.
    pub(crate) fn is_implicit(&self) -> bool {
        self.implicit == Some(true)
    }

    /// Whether the producer accepts records.
    pub(crate) fn may_accept(&self) -> Result<(), TransactionError> {
        match self.stage {
            Stage::Open => Ok(()),
            Stage::Failed(error) => Err(TransactionError::Abortable(error)),
            Stage::Fatal(error) => Err(TransactionError::Fatal(error)),
            _ => Err(TransactionError::NotNow),
        }
    }

    /// Notes that records for a partition wait.
    pub(crate) fn want(&mut self, slot: u32) {
        if self.is_implicit() {
            self.partitions.insert(slot);
        } else if !self.partitions.contains(&slot) && !self.adding.contains(&slot) {
            self.pending.insert(slot);
        }
    }

    /// Whether batches may be sent to a partition.
    pub(crate) fn may_send(&self, slot: u32) -> bool {
        self.partitions.contains(&slot) && matches!(self.stage, Stage::Open | Stage::Committing)
    }

    /// Notes that a batch is being sent.
    pub(crate) fn sent(&mut self) {
        self.started = true;
    }

    /// Whether failed batches are given up rather than sent again.
    pub(crate) fn is_giving_up(&self) -> bool {
        matches!(self.stage, Stage::Aborting | Stage::Failed(_) | Stage::Fatal(_))
    }

    /// Notes that a batch has failed for good.
    pub(crate) fn batch_failed(&mut self, error: ErrorCode) {
        self.must_bump = true;
        match verdict::of_batch(error) {
            verdict::Severity::Fatal => self.fail(error),
            verdict::Severity::Abortable => self.fail_transaction(error),
        }
    }

    /// Fails the open transaction.
    pub(crate) fn fail_transaction(&mut self, error: ErrorCode) {
        if matches!(self.stage, Stage::Open | Stage::Committing) {
            self.stage = Stage::Failed(error);
            self.events.push_back(TransactionEvent::Failed(TransactionError::Abortable(error)));
        }
    }

    /// Ends this producer.
    fn fail(&mut self, error: ErrorCode) {
        if !matches!(self.stage, Stage::Fatal(_)) {
            self.stage = Stage::Fatal(error);
            self.events.push_back(TransactionEvent::Failed(TransactionError::Fatal(error)));
        }
    }

    /// Continues the numbers of another producer's transactions.
    pub(crate) fn follow(&mut self, last: &Transactor) {
        self.number = last.number + 1;
    }

    /// Forgets the ended transaction.
    fn reset(&mut self) {
        self.partitions.clear();
        self.pending.clear();
        self.adding.clear();
        self.offsets = None;
        self.started = false;
        // Either the epoch has changed, or no batch was sent and no sequence number is missing.
        self.must_bump = false;
        self.number += 1;
        self.stage = Stage::Ready;
    }
}

impl Producer {
    /// Gets the producer id of `transactional.id`, and fences earlier producers with that id. The outcome is
    /// [`TransactionEvent::Ready`]. Call this once, before the first transaction.
    ///
    /// # Errors
    /// If the producer has no transactional id, or was initialized before.
    pub fn init_transactions<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) -> Result<(), TransactionError> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        match &mut self.transactor {
            Some(transactor) if transactor.stage == Stage::New => {
                transactor.stage = Stage::Initializing { after_abort: false };
            }
            _ => return Err(TransactionError::NotNow),
        }
        self.pump(io);
        Ok(())
    }

    /// Begins a transaction. Records that are sent from now on belong to it.
    ///
    /// # Errors
    /// If the producer is not ready.
    pub fn begin_transaction<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) -> Result<(), TransactionError> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let transactor = self.transactor.as_mut().ok_or(TransactionError::NotNow)?;
        match transactor.stage {
            Stage::Ready => transactor.stage = Stage::Open,
            Stage::Fatal(error) => return Err(TransactionError::Fatal(error)),
            _ => return Err(TransactionError::NotNow),
        }
        let number = transactor.number;
        io.fx.observe(Obs::Client(ClientObs::TransactionBegun { number }));
        Ok(())
    }

    /// Commits these next offsets of a group together with the transaction, each with the leader epoch of the last record
    /// before it, or -1 (KIP-447).
    ///
    /// # Errors
    /// If no transaction is open, if it must be aborted, or if it has offsets of another group.
    pub fn send_offsets<F: Fx>(
        &mut self,
        group: GroupMetadata,
        offsets: &[((Str, i32), i64, i32)],
        io: &mut ClientIo<'_, F>,
    ) -> Result<(), TransactionError> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let transactor = self.transactor.as_mut().ok_or(TransactionError::NotNow)?;
        transactor.may_accept()?;
        if !offsets.is_empty() {
            transactor.add_offsets(group, offsets)?;
            self.pump(io);
        }
        Ok(())
    }

    /// Commits the transaction, once all of its records are written. The outcome is [`TransactionEvent::Committed`] or
    /// [`TransactionEvent::Failed`].
    ///
    /// # Errors
    /// If no transaction is open, or it must be aborted.
    pub fn commit_transaction<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) -> Result<(), TransactionError> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let transactor = self.transactor.as_mut().ok_or(TransactionError::NotNow)?;
        transactor.may_accept()?;
        transactor.stage = Stage::Committing;
        self.flush(io);
        self.pump(io);
        Ok(())
    }

    /// Aborts the transaction. Records that were not sent yet fail. The outcome is [`TransactionEvent::Aborted`].
    ///
    /// # Errors
    /// If no transaction is open, or the producer cannot continue.
    pub fn abort_transaction<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) -> Result<(), TransactionError> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        let transactor = self.transactor.as_mut().ok_or(TransactionError::NotNow)?;
        match transactor.stage {
            Stage::Open | Stage::Failed(_) => transactor.stage = Stage::Aborting,
            Stage::Fatal(error) => return Err(TransactionError::Fatal(error)),
            _ => return Err(TransactionError::NotNow),
        }
        transactor.pending.clear();
        transactor.drop_offsets();
        self.give_up_waiting(io);
        self.pump(io);
        Ok(())
    }

    /// The next event of the transactions, oldest first.
    pub fn next_transaction_event(&mut self) -> Option<TransactionEvent> {
        self.transactor.as_mut()?.events.pop_front()
    }

    /// Ends the transaction, and reports that.
    fn transaction_ended(&mut self, committed: bool, io: &mut DynClientIo<'_>) {
        let Some(transactor) = &mut self.transactor else { return };
        let number = transactor.number;
        let outcome = if committed { TransactionOutcome::Committed } else { TransactionOutcome::Aborted };
        io.fx.observe(Obs::Client(ClientObs::TransactionEnded { number, outcome }));
        if committed && let Some(offsets) = transactor.offsets.take() {
            offsets.observe(io);
        }
        transactor.reset();
        transactor.events.push_back(if committed { TransactionEvent::Committed } else { TransactionEvent::Aborted });
    }
}
