//! Transactions of applications: those of a producer, and those in which a member writes what it has read.

use tribunal_client::{
    DynClientIo, GroupMetadata, Producer, ProducerConfig, ProducerRecord, TransactionError, TransactionEvent,
};
use tribunal_contract::Event;
use tribunal_model::AppCall;
use tribunal_protocol::{Bytes, Message, Str};

use super::calls::{self, ClientCall};

/// How a producer groups its records into transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TransactionPlan {
    /// The number of records of a transaction.
    pub records: u32,
    /// The share of transactions that the application aborts, in percent.
    pub abort_percent: u32,
}

/// The output of a member: a record for each one that it reads.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Output {
    /// The settings of its producer.
    pub client: ProducerConfig,
    /// The topic.
    pub topic: Str,
    /// The name that its values carry: that of the group.
    pub name: String,
    /// `compression.type`.
    pub compression: tribunal_language::Compression,
}

/// The progress of the transactions of an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Stage {
    /// The producer waits for its epoch.
    Starting,
    /// No transaction is open.
    Idle,
    /// This many records may still follow.
    Open { left: u32 },
    /// The transaction is being committed or aborted by this call.
    Ending(AppCall),
}

impl Stage {
    /// The call in which the application waits.
    pub(super) fn call(self) -> Option<AppCall> {
        match self {
            Stage::Starting => Some(AppCall::Open),
            Stage::Ending(call) => Some(call),
            Stage::Idle | Stage::Open { .. } => None,
        }
    }
}

/// The step that ended a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ended {
    Committed,
    /// It is aborted, or its outcome is unknown and its producer was replaced.
    NotCommitted,
}

/// Takes the events of a transactional producer. An error makes the application abort, or begin anew with another producer,
/// as Kafka asks for. Returns how a transaction ended, if one did.
pub(super) fn follow(producer: &mut Producer, stage: &mut Stage, io: &mut DynClientIo<'_>) -> Option<Ended> {
    let mut ended = None;
    while let Some(event) = producer.next_transaction_event() {
        match event {
            TransactionEvent::Ready => *stage = Stage::Idle,
            TransactionEvent::Committed => (*stage, ended) = (Stage::Idle, Some(Ended::Committed)),
            TransactionEvent::Aborted => (*stage, ended) = (Stage::Idle, Some(Ended::NotCommitted)),
            TransactionEvent::Failed(TransactionError::Abortable(_)) => abort(producer, stage, io),
            TransactionEvent::Failed(_) => {
                *producer = producer.succeed(io);
                start(producer, stage, io);
                ended = Some(Ended::NotCommitted);
            }
        }
    }
    ended
}

/// Fences earlier producers with the same transactional id.
pub(super) fn start(producer: &mut Producer, stage: &mut Stage, io: &mut DynClientIo<'_>) {
    *stage = Stage::Starting;
    // It fails only for a producer that was started before.
    let _ = producer.init_transactions(io);
}

pub(super) fn abort(producer: &mut Producer, stage: &mut Stage, io: &mut DynClientIo<'_>) {
    *stage = Stage::Ending(AppCall::AbortTransaction);
    // A producer that cannot continue reports that as an event.
    let _ = producer.abort_transaction(io);
}

/// The producer of a member that commits in transactions.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Writer {
    output: Output,
    pub(super) producer: Producer,
    pub(super) stage: Stage,
    pub(super) calls: Vec<ClientCall>,
}

impl Writer {
    pub(super) fn new(output: Output) -> Writer {
        let mut producer = Producer::new(output.client.clone());
        producer.set_compression(output.compression);
        Writer { producer, output, stage: Stage::Starting, calls: Vec::new() }
    }

    pub(super) fn start(&mut self, io: &mut DynClientIo<'_>) {
        start(&mut self.producer, &mut self.stage, io);
    }

    /// Passes an event to the producer. Returns it if it does not concern the producer.
    pub(super) fn handle<I>(
        &mut self,
        event: Event<Message, I>,
        io: &mut DynClientIo<'_>,
    ) -> Option<Event<Message, I>> {
        self.producer.handle(event, io)
    }

    pub(super) fn client(&self) -> (&Producer, &ProducerConfig) {
        (&self.producer, &self.output.client)
    }

    /// Whether a transaction can begin.
    pub(super) fn is_idle(&self) -> bool {
        self.stage == Stage::Idle
    }

    /// Writes a record for each of `inputs`, and commits them with the offsets of the group, in one transaction.
    pub(super) fn write(
        &mut self,
        inputs: &[(Option<Bytes>, Option<Bytes>)],
        group: GroupMetadata,
        offsets: &[((Str, i32), i64, i32)],
        io: &mut DynClientIo<'_>,
    ) {
        self.stage = Stage::Ending(AppCall::CommitTransaction);
        let written = self.try_write(inputs, group, offsets, io);
        // A transaction that has failed already is aborted when its event comes.
        if written == Err(TransactionError::NotNow) {
            abort(&mut self.producer, &mut self.stage, io);
        }
    }

    fn try_write(
        &mut self,
        inputs: &[(Option<Bytes>, Option<Bytes>)],
        group: GroupMetadata,
        offsets: &[((Str, i32), i64, i32)],
        io: &mut DynClientIo<'_>,
    ) -> Result<(), TransactionError> {
        self.producer.begin_transaction(io)?;
        for (key, value) in inputs {
            let value = value.as_ref().map(|value| tribunal_model::processed(&self.output.name, value));
            let record = ProducerRecord {
                topic: self.output.topic.clone(),
                partition: None,
                timestamp: None,
                key: key.clone(),
                value,
                headers: Vec::new(),
            };
            if calls::send(&mut self.producer, record, &mut self.calls, io).is_none() {
                abort(&mut self.producer, &mut self.stage, io);
                return Ok(());
            }
        }
        self.producer.send_offsets(group, offsets, io)?;
        self.producer.commit_transaction(io)
    }

    /// How a transaction ended, if one did.
    pub(super) fn follow(&mut self, io: &mut DynClientIo<'_>) -> Option<Ended> {
        self.calls.extend(std::iter::from_fn(|| self.producer.next_delivery()).map(calls::delivered));
        follow(&mut self.producer, &mut self.stage, io)
    }
}
