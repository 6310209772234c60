//! The producer.

mod answers;
mod batch;
mod blocked;
mod delivery;
mod examined;
mod expiry;
mod identity;
mod queue;
mod sender;
mod sequence;
pub(crate) mod transaction;
mod verdict;

use std::collections::VecDeque;
use std::ops::ControlFlow;

use tribunal_common::{ClientObs, Fx, Obs, TopicIdPartition, rare, timers};
use tribunal_contract::{Effects, Event, NodeId, Span, TimerId};
use tribunal_protocol::{Message, RequestBody, Uuid};
use tribunal_records::Compression;

use crate::TimestampLag;
use crate::io::DynClientIo;
use crate::limits::{MAX_PARTITIONS, MAX_WAITING};
use crate::links::{Heard, Links};
use crate::metadata::Metadata;
use crate::partitioner::Spread;
use crate::producer::batch::{Batch, charge};
use crate::producer::blocked::{Blocked, Memory};
pub use crate::producer::blocked::{Sender, Unblocked};
pub use crate::producer::delivery::{Delivery, DeliveryError, RecordMetadata, SendError};
use crate::producer::examined::Examined;
use crate::producer::expiry::set_tick;
use crate::producer::identity::Identity;
use crate::producer::queue::{Gate, Queue};
pub use crate::producer::transaction::{GroupMetadata, TransactionError, TransactionEvent};
use crate::producer::transaction::{TransactionCall, Transactor};
use crate::refresh::Refresh;
use crate::{ClientIo, ProducerConfig, ProducerRecord, RecordId, versions};

/// Sends records to the leaders of their partitions.
///
/// [`Producer::send`] accepts a record, and each accepted record gets exactly one [`Delivery`]. The machine must pass
/// every event to [`Producer::handle`], and then call [`Producer::next_delivery`] until it returns none. The same holds
/// after `send`, which may deliver at once with `acks=0`.
///
/// Within a partition records are sent in the order of their numbers. With `enable.idempotence`, leaders append each
/// batch once and in order, however often it is sent. Without it, a retried batch may be appended after a later one if
/// more than one request is in flight, and its records may be appended twice.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Producer {
    config: ProducerConfig,
    compression: Compression,
    timestamp_lag: Option<TimestampLag>,
    metadata: Metadata,
    refresh: Refresh,
    links: Links<Call>,
    identity: Identity,
    /// The transactions, if the producer has a transactional id.
    transactor: Option<Box<Transactor>>,
    /// The position in the list of brokers of the next one to ask for a coordinator.
    next_broker: u32,
    /// The broker that is asked for coordinators, once a named one has kept failing. The brokers take turns.
    informant: Option<NodeId>,
    /// The state of each topic, by topic number.
    topics: Vec<TopicState>,
    /// The queue of each partition, by slot.
    queues: Vec<Queue>,
    /// The partitions with a batch to send, in the order in which they became ready.
    ready: VecDeque<u32>,
    /// Empty unless that list is long.
    examined: Examined,
    next_id: u64,
    /// The bytes of `buffer.memory` in use.
    buffered: u64,
    blocked: Blocked,
    /// The number of records that are not delivered.
    undelivered: u64,
    /// Whether a flush is in progress, so that no batch lingers.
    flushing: bool,
    deliveries: VecDeque<Delivery>,
}

/// The state of a request in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Call {
    Metadata,
    InitProducerId,
    Produce(Vec<Flying>),
    Transaction(TransactionCall),
}

/// A batch in flight. The batch is `None` if its delivery timeout was reached in the meantime.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Flying {
    slot: u32,
    /// The topic id and partition that it was sent to.
    sent_to: TopicIdPartition,
    /// The first record of the batch.
    first: Option<RecordId>,
    batch: Option<Batch>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
struct TopicState {
    spread: Spread,
    /// The records whose partition cannot be chosen yet.
    waiting: VecDeque<Waiting>,
    /// Whether the timer that ends their wait is set.
    ticking: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Waiting {
    id: RecordId,
    record: ProducerRecord,
    memory: Memory,
    /// The number of times that the timer has fired since the record was accepted.
    age: u8,
}

/// A record that has got its partition and its timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Placed {
    id: RecordId,
    slot: u32,
    timestamp: i64,
    /// The size in bytes up to which a batch takes it.
    room: u32,
    memory: Memory,
}

impl Producer {
    /// A producer without records and without connections.
    pub fn new(config: ProducerConfig) -> Producer {
        Producer {
            metadata: Metadata::default(),
            refresh: Refresh::new(config.lane, &config.net),
            links: Links::new(config.lane, &config.net),
            identity: Identity::new(config.lane),
            transactor: config
                .transactional_id
                .clone()
                .map(|id| Box::new(Transactor::new(id, config.transaction_timeout))),
            next_broker: 0,
            informant: None,
            topics: Vec::new(),
            queues: Vec::new(),
            ready: VecDeque::new(),
            examined: Examined::default(),
            next_id: 0,
            buffered: 0,
            blocked: Blocked::default(),
            undelivered: 0,
            flushing: false,
            deliveries: VecDeque::new(),
            config,
            compression: Compression::None,
            timestamp_lag: None,
        }
    }

    /// Sets `compression.type` for the batches that are sent from now on. `batch.size` counts bytes before compression.
    pub fn set_compression(&mut self, codec: Compression) {
        self.compression = codec;
    }

    /// Makes the timestamps that it gives older. A record gets its own only after any wait for metadata.
    pub fn set_timestamp_lag(&mut self, lag: Option<TimestampLag>) {
        self.timestamp_lag = lag;
    }

    /// Accepts a record for delivery, or refuses it at once. [`Producer::send_blocking`] waits for room in the buffer.
    ///
    /// # Errors
    /// See [`SendError`]. The record is then in no log and never will be, and the history contains it as sent and
    /// failed.
    pub fn send<F: Fx>(&mut self, record: ProducerRecord, io: &mut ClientIo<'_, F>) -> Result<RecordId, SendError> {
        self.accept(&record, None, &mut ClientIo { now: io.now, fx: &mut io.fx.erased() })
    }

    /// Without a `sender` the record does not wait for memory.
    fn accept(
        &mut self,
        record: &ProducerRecord,
        sender: Option<Sender>,
        io: &mut DynClientIo<'_>,
    ) -> Result<RecordId, SendError> {
        let taken = self.take(record, sender, io);
        if let Err(error) = taken {
            let id = RecordId(self.next_id);
            self.next_id += 1;
            let topic = self.metadata.id_of(&record.topic);
            observe_unplaced(id, record, topic, io);
            io.fx.observe(Obs::Client(ClientObs::Failed { id: id.0, error: error.code().code(), definite: true }));
        }
        taken
    }

    fn take(
        &mut self,
        record: &ProducerRecord,
        sender: Option<Sender>,
        io: &mut DynClientIo<'_>,
    ) -> Result<RecordId, SendError> {
        let charge = charge(record);
        if charge > u64::from(self.config.max_request_size) {
            return Err(SendError::RecordTooLarge);
        }
        let memory = match sender {
            None if self.buffered + charge > self.config.buffer_memory => return Err(SendError::BufferExhausted),
            None => Memory::Taken(charge),
            Some(_) if charge > self.config.buffer_memory => return Err(SendError::RecordTooLarge),
            Some(_) if self.blocked.len() >= MAX_WAITING => return Err(SendError::BufferExhausted),
            Some(sender) => Memory::ByBatch(sender, io.now),
        };
        if record.partition.is_some_and(|partition| !(0..MAX_PARTITIONS).contains(&partition)) {
            return Err(SendError::InvalidPartition);
        }
        match &self.transactor {
            Some(transactor) => transactor.may_accept().map_err(SendError::NoTransaction)?,
            None if self.config.is_idempotent() => self.identity.want(),
            None => {}
        }
        let (topic, is_new) = self.metadata.topic_or_new(&record.topic).ok_or(SendError::TooManyTopics)?;
        if is_new {
            self.topics.push(TopicState::default());
            self.queues.resize_with(self.metadata.slots().len(), Queue::default);
            self.refresh.want_new_topic();
        } else if self.topics[topic as usize].waiting.len() == MAX_WAITING {
            return Err(SendError::BufferExhausted);
        }
        let id = RecordId(self.next_id);
        self.next_id += 1;
        self.buffered += memory.taken();
        self.undelivered += 1;
        if !self.place(topic, id, record, memory, io) {
            self.refresh.want();
            self.wait(topic, Waiting { id, record: record.clone(), memory, age: 0 }, io);
        }
        self.pump_new_batches(io);
        Ok(id)
    }

    /// Stops lingering until every record accepted so far, and those accepted before that, are delivered.
    pub fn flush<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        if self.undelivered == 0 {
            return;
        }
        self.flushing = true;
        for slot in 0..self.queues.len() as u32 {
            if self.queues[slot as usize].gate == Gate::Lingering {
                self.open(slot);
            }
        }
        self.pump(io);
    }

    /// Handles an event of the machine. Returns it if it does not concern the producer.
    pub fn handle<I, F: Fx>(
        &mut self,
        event: Event<Message, I>,
        io: &mut ClientIo<'_, F>,
    ) -> Option<Event<Message, I>> {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        self.blocked.ended.clear();
        let ends_linger = matches!(event, Event::Timer(TimerId { class: timers::PRODUCER_BATCH, .. }));
        match self.links.hear(event, io.fx) {
            ControlFlow::Break(heard) => self.heard(heard, io),
            ControlFlow::Continue(Event::Timer(id)) if self.owns_timer(id) => self.timer(id, io),
            ControlFlow::Continue(other) => return Some(other),
        }
        if ends_linger {
            self.pump_new_batches(io);
        } else {
            self.pump(io);
        }
        None
    }

    /// The next delivery report, oldest first. `None` if there is none.
    pub fn next_delivery(&mut self) -> Option<Delivery> {
        self.deliveries.pop_front()
    }

    /// The number of records that were accepted and not delivered.
    pub fn undelivered(&self) -> u64 {
        self.undelivered
    }

    /// Closes this producer, and returns a new one with the same settings to take its place. The numbers of its records and
    /// transactions follow those of this one, whose undelivered records fail.
    pub fn succeed<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) -> Producer {
        let io = &mut ClientIo { now: io.now, fx: &mut io.fx.erased() };
        for node in self.links.peers() {
            let lost = self.links.abandon(io.fx, node);
            self.lost(node, lost, io);
        }
        self.give_up_waiting(io);
        let deliveries = std::mem::take(&mut self.deliveries);
        let mut next = Producer { next_id: self.next_id, deliveries, ..Producer::new(self.config.clone()) };
        (next.compression, next.timestamp_lag) = (self.compression, self.timestamp_lag);
        if let (Some(next), Some(last)) = (&mut next.transactor, &self.transactor) {
            next.follow(last);
        }
        next
    }

    /// The number of bytes of `buffer.memory` in use.
    pub fn buffered_bytes(&self) -> u64 {
        self.buffered
    }

    fn heard(&mut self, heard: Heard<Call>, io: &mut DynClientIo<'_>) {
        match heard {
            Heard::Answered(peer, call, body) => self.answered(peer, call, body, io),
            Heard::Refused(peer) => {
                self.refresh.failed(&self.config.net, peer, io.fx);
                self.refresh.want();
            }
            Heard::Lost(peer, calls) => self.lost(peer, calls, io),
            Heard::Nothing => {}
        }
    }

    fn owns_timer(&self, id: TimerId) -> bool {
        matches!(id.class, timers::PRODUCER_BATCH | timers::PRODUCER_DELIVERY | timers::PRODUCER_EXPIRY)
            || id == self.block_timer()
            || self.refresh.owns_timer(id)
            || self.identity.owns_timer(id)
    }

    fn timer(&mut self, id: TimerId, io: &mut DynClientIo<'_>) {
        match id.class {
            timers::PRODUCER_BATCH => {
                let gate = self.queues.get(id.index as usize).map(|queue| queue.gate);
                if matches!(gate, Some(Gate::Lingering | Gate::BackingOff)) {
                    self.open(id.index);
                }
            }
            timers::PRODUCER_DELIVERY if (id.index as usize) < self.queues.len() => {
                match self.metadata.slot(id.index).partition {
                    -1 => self.tick_waiting(self.metadata.slot(id.index).topic, io),
                    _ => self.tick(id.index, io),
                }
            }
            timers::PRODUCER_EXPIRY if (id.index as usize) < self.queues.len() => self.expire(id.index, io),
            timers::PRODUCER_BLOCK => self.block_timer_fired(io),
            timers::PRODUCER_ID => {
                self.identity.timer_fired();
                self.transaction_rested();
            }
            timers::CLIENT_METADATA => self.refresh.timer_fired(&self.config.net, io.fx),
            _ => {}
        }
    }

    /// Gives a record its partition. Returns false if the partition cannot be chosen yet.
    fn place(
        &mut self,
        number: u32,
        id: RecordId,
        record: &ProducerRecord,
        memory: Memory,
        io: &mut DynClientIo<'_>,
    ) -> bool {
        let topic = self.metadata.topic(number);
        let batch_size = self.config.batch_size;
        let partition = match record.partition {
            Some(partition) => Some(partition),
            None => self.topics[number as usize].spread.choose(
                (self.config.partitioner, batch_size),
                (record.key.as_deref(), charge(record) as u32),
                &self.metadata,
                topic,
                io.fx,
            ),
        };
        let Some(slot) = partition.and_then(|partition| self.metadata.slot_of(topic, partition)) else { return false };
        let timestamp = record.timestamp.or_else(|| Some(self.timestamp_lag?.stamp(io))).unwrap_or(io.now.as_millis());
        // A batch that is not charged for each record must not outgrow the buffer.
        let room = u64::from(batch_size).min(self.config.buffer_memory) as u32;
        self.push_or_block(Placed { id, slot, timestamp, room, memory }, record, io);
        true
    }

    /// Puts a record into its partition's queue. `charge` is the number of bytes of the buffer that it has taken.
    ///
    /// Only now does the history have the record. Until then it may wait for another partition, which is no fault of its own.
    fn push(&mut self, mut placed: Placed, record: &ProducerRecord, charge: u64, io: &mut DynClientIo<'_>) {
        let (slot, timeout, batch_size) = (placed.slot, self.config.delivery_timeout, self.config.batch_size);
        io.fx.observe(Obs::Client(ClientObs::Send {
            id: placed.id.0,
            partition: self.metadata.id_partition(slot),
            key: record.key.clone(),
            value: record.value.clone(),
        }));
        if rare!(io, MinimalBatch) {
            placed.room = 0;
        }
        let queue = &mut self.queues[slot as usize];
        let ticked = *queue.ticked.get_or_insert_with(|| {
            set_tick(timeout, slot, io);
            io.now
        });
        queue.push(record, placed, charge, (io.now.since(ticked.min(io.now)), self.transactor.is_some()));
        if let Some(transactor) = &mut self.transactor {
            transactor.want(slot);
        }
        match queue.gate {
            Gate::Empty => self.gate_next(slot, io),
            Gate::Lingering if queue.is_due(batch_size) => self.open(slot),
            Gate::Lingering | Gate::BackingOff | Gate::Open => {}
        }
    }

    fn wait(&mut self, topic: u32, waiting: Waiting, io: &mut DynClientIo<'_>) {
        let state = &mut self.topics[topic as usize];
        state.waiting.push_back(waiting);
        if !state.ticking {
            state.ticking = true;
            set_tick(self.config.max_block, self.metadata.topic(topic).own_slot, io);
        }
    }

    /// Decides when the first batch of a queue may be sent, after the batch before it is gone.
    fn gate_next(&mut self, slot: u32, io: &mut DynClientIo<'_>) {
        let queue = &mut self.queues[slot as usize];
        if queue.batches.is_empty() {
            queue.gate = Gate::Empty;
        } else if self.flushing || self.config.linger == Span::ZERO || queue.is_due(self.config.batch_size) {
            self.open(slot);
        } else {
            queue.gate = Gate::Lingering;
            let id = TimerId { class: timers::PRODUCER_BATCH, index: slot };
            io.fx.set_timer(id, self.config.linger, self.config.linger);
        }
    }

    /// Lets the first batch of a queue be sent.
    fn open(&mut self, slot: u32) {
        let queue = &mut self.queues[slot as usize];
        queue.gate = Gate::Open;
        if !queue.listed {
            queue.listed = true;
            self.ready.push_back(slot);
        }
    }

    /// Lists every partition that has a batch to send.
    fn open_all(&mut self) {
        for slot in 0..self.queues.len() as u32 {
            if self.queues[slot as usize].gate == Gate::Open {
                self.open(slot);
            }
        }
    }

    /// Sends every request that is due.
    fn pump(&mut self, io: &mut DynClientIo<'_>) {
        self.examined = Examined::default();
        self.pump_new_batches(io);
    }

    /// Sends every request that is due after a change that has only added records or listed partitions.
    fn pump_new_batches(&mut self, io: &mut DynClientIo<'_>) {
        if self.transactor.as_deref().is_some_and(Transactor::is_giving_up) && self.undelivered > 0 {
            self.examined = Examined::default();
            self.give_up_waiting(io);
        }
        self.unblock(io);
        self.send_batches(io);
        // With `acks=0` sending frees memory.
        while self.unblock(io) {
            self.send_batches(io);
        }
        if let Some(node) = self.refresh.next(&self.config.net, &self.metadata, &mut self.links, io.fx) {
            let body: RequestBody = self.metadata.request(self.config.net.allow_auto_create).into();
            self.links.send(io.fx, node, versions::METADATA, body, Call::Metadata);
        }
        if let Some(node) = self.identity.next(&self.config.net, &self.metadata, &mut self.links, io.fx) {
            let body: RequestBody = Identity::request().into();
            self.links.send(io.fx, node, versions::INIT_PRODUCER_ID, body, Call::InitProducerId);
        }
        self.pump_transaction(io);
    }
}

/// Reports a record that never entered a batch to the history, with partition -1.
fn observe_unplaced(id: RecordId, record: &ProducerRecord, topic: Uuid, io: &mut DynClientIo<'_>) {
    io.fx.observe(Obs::Client(ClientObs::Send {
        id: id.0,
        partition: TopicIdPartition { topic, partition: -1 },
        key: record.key.clone(),
        value: record.value.clone(),
    }));
}
