//! The producer of an application.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context as Polled, Poll};

use tribunal_client::group::TopicPartition;
use tribunal_client::{
    Acks, ClientIo, GroupMetadata, ProducerConfig, ProducerRecord, RecordId, RecordMetadata, SendError, Sender,
    TransactionError, TransactionEvent,
};
use tribunal_common::{ClientKind, Fx};
use tribunal_contract::{Event, SortedMap};
use tribunal_protocol::Message;

use crate::clients::Client;
use crate::context::Port;
use crate::reply::{Answer, Reply, reply};
use crate::{Consumer, Context, ProduceError};

type Sent = Result<RecordMetadata, ProduceError>;
type Ended = Result<(), TransactionError>;
/// Next offsets with the leader epochs before them.
type Positions = Vec<(TopicPartition, i64, i32)>;

/// Sends records. A clone is the same producer. When the last one is dropped, the producer ends once everything that it
/// has accepted is delivered; an open transaction is aborted.
#[derive(Clone, Debug)]
pub struct Producer(Rc<Port<Core>>);

/// The fate of a record. It may be dropped: the record is sent all the same.
#[derive(Debug)]
pub struct Delivery(Reply<Sent>);

impl Future for Delivery {
    type Output = Sent;

    fn poll(mut self: Pin<&mut Self>, context: &mut Polled<'_>) -> Poll<Sent> {
        Pin::new(&mut self.0).poll(context)
    }
}

impl Producer {
    pub(crate) fn new(context: &Context, config: ProducerConfig) -> Producer {
        let idempotent = config.is_idempotent();
        let kind = ClientKind::Producer {
            idempotent,
            ordered: config.acks == Acks::All
                && config.transactional_id.is_none()
                && (idempotent || config.max_in_flight == 1),
            resends_after: config.net.request_timeout + config.net.retry_backoff + config.linger,
        };
        Producer(Rc::new(context.open(Core::new(config), kind)))
    }

    /// Sets `compression.type` for the batches that are sent from now on. The default is none.
    pub fn set_compression(&self, codec: crate::Compression) {
        self.0.core.borrow_mut().producer.set_compression(codec);
    }

    /// Sends a record. It is on its way as soon as this returns, in the order of calls; the returned future only tells
    /// what became of it. Await it for one record after another, or keep many and await them later. While `buffer.memory`
    /// is full the record waits, and after `max.block.ms` it is refused.
    pub fn send(&self, record: ProducerRecord) -> Delivery {
        let (answer, delivery) = reply();
        self.call(Call::Send(Box::new(record), answer));
        Delivery(delivery)
    }

    /// Waits until every record accepted so far is delivered or has failed.
    pub async fn flush(&self) {
        let (answer, flushed) = reply();
        self.call(Call::Flush(answer));
        flushed.await;
    }

    /// Fences earlier producers with this `transactional.id`, and ends their transactions. Call it once, before the first
    /// transaction.
    ///
    /// # Errors
    /// If the producer has no transactional id, was initialized before, or cannot continue.
    pub async fn init_transactions(&self) -> Result<(), TransactionError> {
        self.ask(Call::Init).await
    }

    /// Begins a transaction. Records that are sent from now on belong to it.
    ///
    /// # Errors
    /// If another transaction is open, or the producer is not initialized or cannot continue.
    pub async fn begin_transaction(&self) -> Result<(), TransactionError> {
        self.ask(Call::Begin).await
    }

    /// Commits the positions of a consumer together with the transaction: the offsets after the records that it has
    /// returned (KIP-447).
    ///
    /// # Errors
    /// If no transaction is open, or it must be aborted.
    pub async fn send_offsets(&self, consumer: &Consumer) -> Result<(), TransactionError> {
        let (group, offsets) = consumer.transactional_offsets();
        self.ask(|answer| Call::Offsets(Box::new((group, offsets)), answer)).await
    }

    /// Commits the transaction.
    ///
    /// # Errors
    /// If it must be aborted, or the producer cannot continue.
    pub async fn commit_transaction(&self) -> Result<(), TransactionError> {
        self.ask(Call::Commit).await
    }

    /// Aborts the transaction.
    ///
    /// # Errors
    /// If none is open, or the producer cannot continue.
    pub async fn abort_transaction(&self) -> Result<(), TransactionError> {
        self.ask(Call::Abort).await
    }

    /// The number of records that were accepted and are neither delivered nor failed.
    pub fn undelivered(&self) -> u64 {
        self.0.core.borrow().producer.undelivered()
    }

    fn call(&self, call: Call) {
        self.0.call(|core| core.calls.push_back(call));
    }

    fn ask(&self, call: impl FnOnce(Answer<Ended>) -> Call) -> Reply<Ended> {
        let (answer, ended) = reply();
        self.call(call(answer));
        ended
    }
}

#[derive(Debug)]
enum Call {
    Send(Box<ProducerRecord>, Answer<Sent>),
    Flush(Answer<()>),
    Init(Answer<Ended>),
    Begin(Answer<Ended>),
    Offsets(Box<(GroupMetadata, Positions)>, Answer<Ended>),
    Commit(Answer<Ended>),
    Abort(Answer<Ended>),
}

#[derive(Debug)]
pub(crate) struct Core {
    pub(crate) producer: tribunal_client::Producer,
    calls: VecDeque<Call>,
    sent: SortedMap<RecordId, Answer<Sent>>,
    flushes: Vec<Answer<()>>,
    /// The call about the transaction that waits for its outcome.
    transaction: Option<Answer<Ended>>,
    closing: bool,
    /// Whether the producer aborts a transaction before it ends.
    aborting: bool,
}

impl Core {
    fn new(config: ProducerConfig) -> Core {
        Core {
            producer: tribunal_client::Producer::new(config),
            calls: VecDeque::new(),
            sent: SortedMap::new(),
            flushes: Vec::new(),
            transaction: None,
            closing: false,
            aborting: false,
        }
    }

    /// Passes on what has happened.
    fn settle(&mut self) {
        for failed in self.producer.unblocked().iter().filter(|record| record.has_timed_out) {
            if let Some(answer) = self.sent.remove(&failed.id) {
                answer.give(Err(ProduceError::Refused(SendError::BufferExhausted)));
            }
        }
        while let Some(delivery) = self.producer.next_delivery() {
            if let Some(answer) = self.sent.remove(&delivery.id) {
                answer.give(delivery.result.map_err(ProduceError::Failed));
            }
        }
        while let Some(event) = self.producer.next_transaction_event() {
            self.aborting = false;
            if let Some(answer) = self.transaction.take() {
                answer.give(match event {
                    TransactionEvent::Ready | TransactionEvent::Committed | TransactionEvent::Aborted => Ok(()),
                    TransactionEvent::Failed(error) => Err(error),
                });
            }
        }
        if self.producer.undelivered() == 0 {
            self.flushes.drain(..).for_each(|answer| answer.give(()));
        }
    }

    /// Keeps a call whose outcome is an event, or answers it at once if it was refused.
    fn begun(&mut self, begun: Ended, answer: Answer<Ended>) {
        match begun {
            Ok(()) => self.transaction = Some(answer),
            Err(_) => answer.give(begun),
        }
    }
}

impl crate::clients::Core for Core {
    fn client(core: Rc<RefCell<Core>>) -> Client {
        Client::Producer(core)
    }

    fn handle<F: Fx>(&mut self, event: Event<Message, ()>, io: &mut ClientIo<'_, F>) {
        let _ = self.producer.handle(event, io);
        self.settle();
    }

    fn work<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        // An event of an earlier call does not answer this one.
        self.settle();
        match self.calls.pop_front() {
            Some(Call::Send(record, answer)) => match self.producer.send_blocking(*record, Sender::Task, io) {
                Ok(id) => drop(self.sent.insert(id, answer)),
                Err(error) => answer.give(Err(ProduceError::Refused(error))),
            },
            Some(Call::Flush(answer)) => {
                self.producer.flush(io);
                self.flushes.push(answer);
            }
            Some(Call::Init(answer)) => {
                let begun = self.producer.init_transactions(io);
                self.begun(begun, answer);
            }
            Some(Call::Begin(answer)) => answer.give(self.producer.begin_transaction(io)),
            Some(Call::Offsets(of, answer)) => answer.give(self.producer.send_offsets(of.0, &of.1, io)),
            Some(Call::Commit(answer)) => {
                let begun = self.producer.commit_transaction(io);
                self.begun(begun, answer);
            }
            Some(Call::Abort(answer)) => {
                let begun = self.producer.abort_transaction(io);
                self.begun(begun, answer);
            }
            None => {}
        }
        self.settle();
    }

    fn close<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        self.closing = true;
        self.aborting = self.producer.abort_transaction(io).is_ok();
        self.producer.flush(io);
        self.settle();
    }

    fn is_closed(&self) -> bool {
        self.closing && !self.aborting && self.producer.undelivered() == 0
    }
}
