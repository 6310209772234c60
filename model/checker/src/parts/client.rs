//! The clients: a producer, or members of a consumer group, each with the little that an application decides.

use core::fmt;
use std::sync::Arc;

use bytes::Bytes;
use tribunal_client::group::{Assignor, GroupConfig, GroupConsumer, GroupEvent, GroupProtocol};
use tribunal_client::{
    ClientIo, ConsumerConfig, NetConfig, Partitioner, Producer, ProducerConfig, ProducerRecord, RecordId,
    TransactionError, TransactionEvent,
};
use tribunal_common::{Fx, Obs, lanes};
use tribunal_contract::{ConnId, Effects, Event, Lane, NodeId, Span, Time, TimerId};
use tribunal_protocol::{Message, Str};

use super::{PartInput, TOPIC, value};
use crate::tolerance::Settings;

/// The group of the members.
pub const GROUP: &str = "payments";

/// The second topic of a transactional producer.
pub const SECOND_TOPIC: &str = "invoices";

/// The transactional id of a transactional producer.
const TRANSACTIONAL_ID: &str = "shop";

/// The lane on which members ask for metadata. What a broker answers there names no leaders, so that members read
/// nothing: a configuration about groups is not about fetches.
pub(crate) const MEMBER_METADATA: Lane = lanes::CLIENT_FETCH;

/// The kind of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A member of [`GROUP`] with the classic protocol.
    ClassicMember,
    /// A member of [`GROUP`] with the consumer protocol.
    ConsumerMember,
    /// An idempotent producer.
    Producer,
    /// A producer of transactions, each with a record for [`TOPIC`] and one for [`SECOND_TOPIC`].
    TransactionalProducer,
}

/// A client, and its number among its kind.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client {
    number: u8,
    machine: Machine,
}

/// The machine of a client with its application. It is shared with other states of the node until it changes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Machine {
    /// A member of [`GROUP`], which subscribes to [`TOPIC`] and commits when it is told to.
    Member(Arc<GroupConsumer>),
    /// An idempotent producer, which sends a record when it is told to.
    Producer(Arc<Producer>),
    /// A producer with a user's settings, and its records: the id and the number of each, and whether it is acknowledged.
    Reporting(Arc<Producer>, Vec<(RecordId, u8, bool)>),
    /// A transactional producer, which begins a transaction, sends its records and commits when it is told to. It aborts what
    /// cannot be committed. Whether it can begin another one.
    Transactional(Arc<Producer>, bool),
}

/// Every wait has the same length, because a client that counted its failures would never return to an earlier state.
fn net(brokers: Vec<NodeId>) -> NetConfig {
    let wait = Span::from_millis(100);
    NetConfig {
        // The count of errors would multiply the states.
        asks_all_brokers: false,
        reconnect_backoff: wait,
        reconnect_backoff_max: wait,
        retry_backoff: wait,
        retry_backoff_max: wait,
        allow_auto_create: false,
        ..NetConfig::new(brokers)
    }
}

fn member(protocol: GroupProtocol, brokers: Vec<NodeId>) -> Machine {
    let consumer = ConsumerConfig {
        net: net(brokers.clone()),
        lane: MEMBER_METADATA,
        fetch_lane: lanes::CLIENT,
        ..ConsumerConfig::new(brokers.clone())
    };
    let config = GroupConfig {
        consumer,
        protocol,
        assignors: vec![Assignor::Range],
        auto_commit: None,
        ..GroupConfig::new(brokers, Str::from_static(GROUP))
    };
    Machine::Member(Arc::new(GroupConsumer::new(config)))
}

fn producer_config(brokers: Vec<NodeId>) -> ProducerConfig {
    ProducerConfig {
        net: net(brokers.clone()),
        linger: Span::ZERO,
        partitioner: Partitioner::RoundRobin,
        ..ProducerConfig::new(brokers)
    }
}

fn producer(brokers: Vec<NodeId>, transactional_id: Option<Str>) -> Arc<Producer> {
    Arc::new(Producer::new(ProducerConfig { transactional_id, ..producer_config(brokers) }))
}

/// Shows a client to people.
impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.machine {
            Machine::Member(member) => {
                write!(f, "member {} · generation {}", member.member(), member.generation())?;
                let mut owned = member.assignment().peekable();
                if owned.peek().is_some() {
                    f.write_str(" · owns")?;
                }
                owned.try_for_each(|(topic, partition)| write!(f, " {topic}/{partition}"))
            }
            Machine::Producer(producer) | Machine::Reporting(producer, _) => {
                write!(f, "producer · {} records undelivered", producer.undelivered())
            }
            Machine::Transactional(_, true) => f.write_str("producer · no transaction"),
            Machine::Transactional(producer, false) => {
                write!(f, "producer · in a transaction · {} records undelivered", producer.undelivered())
            }
        }
    }
}

impl Client {
    /// A client that has not started. `number` is its number among its kind.
    pub fn new(role: Role, number: u8, brokers: Vec<NodeId>) -> Client {
        let machine = match role {
            Role::ClassicMember => member(GroupProtocol::Classic, brokers),
            Role::ConsumerMember => member(GroupProtocol::Consumer, brokers),
            Role::Producer => Machine::Producer(producer(brokers, None)),
            Role::TransactionalProducer => {
                Machine::Transactional(producer(brokers, Some(Str::from_static(TRANSACTIONAL_ID))), false)
            }
        };
        Client { number, machine }
    }

    /// A producer with these settings that keeps its delivery reports.
    pub(crate) fn reporting(settings: &Settings, brokers: Vec<NodeId>) -> Client {
        let Settings { acks, idempotent, max_in_flight, retries, .. } = *settings;
        let mut config = ProducerConfig { acks, idempotent, max_in_flight, retries, ..producer_config(brokers) };
        // It must find a leader while the first broker is isolated.
        config.net.asks_all_brokers = true;
        Client { number: 0, machine: Machine::Reporting(Arc::new(Producer::new(config)), Vec::new()) }
    }

    /// The numbers of the records that such a producer has reported as written, and how many have no report yet.
    pub(crate) fn reports(&self) -> (Vec<u8>, u64) {
        let Machine::Reporting(producer, records) = &self.machine else { return Default::default() };
        let acknowledged = records.iter().filter(|(.., is_acknowledged)| *is_acknowledged);
        (acknowledged.map(|(_, number, _)| *number).collect(), producer.undelivered())
    }

    /// Whether it has nothing to do: a member has its assignment, a producer has delivered every record.
    pub(crate) fn is_at_rest(&self) -> bool {
        match &self.machine {
            Machine::Member(member) => member.is_stable() && member.generation() >= 0,
            Machine::Producer(producer) | Machine::Reporting(producer, _) => producer.undelivered() == 0,
            Machine::Transactional(_, is_ready) => *is_ready,
        }
    }

    /// Whether it is a producer that takes a record now.
    pub fn produces(&self) -> bool {
        matches!(self.machine, Machine::Producer(_) | Machine::Transactional(_, true))
    }

    /// Whether it is a member that owns a partition, as far as it knows.
    pub(crate) fn owns_something(&self) -> bool {
        matches!(&self.machine, Machine::Member(member) if member.assignment().next().is_some())
    }

    pub(super) fn step<F: Fx>(&mut self, now: Time, event: Event<Message, PartInput>, fx: &mut F) {
        let io = &mut ClientIo { now, fx: &mut Same { fx, choice: self.number.into() } };
        match &mut self.machine {
            Machine::Member(member) => of_member(Arc::make_mut(member), event, io),
            Machine::Producer(producer) => of_producer(Arc::make_mut(producer), &mut Vec::new(), event, io),
            Machine::Reporting(producer, records) => of_producer(Arc::make_mut(producer), records, event, io),
            Machine::Transactional(producer, is_ready) => {
                of_transactional(Arc::make_mut(producer), is_ready, event, io);
            }
        }
    }
}

/// The effects of a client that always makes the same one of several equal choices, such as the broker that it asks for
/// metadata. So a replay need not know what was chosen. Clients choose differently, because members choose their ids.
struct Same<'a, F> {
    fx: &'a mut F,
    choice: u32,
}

impl<F: Fx> Effects<Message, Obs> for Same<'_, F> {
    fn send(&mut self, conn: ConnId, msg: Message) {
        self.fx.send(conn, msg);
    }
    fn close(&mut self, conn: ConnId) {
        self.fx.close(conn);
    }
    fn connect(&mut self, peer: NodeId, lane: Lane) {
        self.fx.connect(peer, lane);
    }
    fn set_timer(&mut self, id: TimerId, min: Span, max: Span) {
        self.fx.set_timer(id, min, max);
    }
    fn cancel_timer(&mut self, id: TimerId) {
        self.fx.cancel_timer(id);
    }
    fn observe(&mut self, observation: Obs) {
        self.fx.observe(observation);
    }
    fn choose(&mut self, n: u32) -> u32 {
        self.choice % n.max(1)
    }
    fn halt(&mut self, reason: &'static str) {
        self.fx.halt(reason);
    }
}

fn of_member<F: Fx>(member: &mut GroupConsumer, event: Event<Message, PartInput>, io: &mut ClientIo<'_, F>) {
    match member.handle(event, io) {
        Some(Event::Start) => member.subscribe(&[Str::from_static(TOPIC)], io),
        Some(Event::Input(PartInput::Commit(offset))) => {
            let owned: Vec<_> = member.assignment().map(|owned| (owned.clone(), i64::from(offset), -1)).collect();
            member.commit(&owned, io);
        }
        _ => {}
    }
    while let Some(event) = member.next_event() {
        if let GroupEvent::Revoked(_) = event {
            member.release(io);
        }
    }
}

fn of_producer<F: Fx>(
    producer: &mut Producer,
    records: &mut Vec<(RecordId, u8, bool)>,
    event: Event<Message, PartInput>,
    io: &mut ClientIo<'_, F>,
) {
    if let Some(Event::Input(PartInput::Produce(number))) = producer.handle(event, io) {
        let value: Bytes = value(number);
        let record = ProducerRecord::new(Str::from_static(TOPIC), value).to_partition(0);
        // The buffer is never full with so few records.
        records.extend(producer.send(record, io).map(|id| (id, number, false)));
    }
    while let Some(delivery) = producer.next_delivery() {
        for (.., is_acknowledged) in records.iter_mut().filter(|(id, ..)| *id == delivery.id) {
            *is_acknowledged = delivery.result.is_ok();
        }
    }
}

fn of_transactional<F: Fx>(
    producer: &mut Producer,
    is_ready: &mut bool,
    event: Event<Message, PartInput>,
    io: &mut ClientIo<'_, F>,
) {
    match producer.handle(event, io) {
        Some(Event::Start) => drop(producer.init_transactions(io)),
        Some(Event::Input(PartInput::Produce(number))) if producer.begin_transaction(io).is_ok() => {
            *is_ready = false;
            for topic in [TOPIC, SECOND_TOPIC] {
                let record = ProducerRecord::new(Str::from_static(topic), value(number)).to_partition(0);
                // A transaction that has failed is reported below.
                let _ = producer.send(record, io);
            }
            let _ = producer.commit_transaction(io);
        }
        _ => {}
    }
    while producer.next_delivery().is_some() {}
    while let Some(event) = producer.next_transaction_event() {
        match event {
            TransactionEvent::Ready | TransactionEvent::Committed | TransactionEvent::Aborted => *is_ready = true,
            TransactionEvent::Failed(TransactionError::Abortable(_)) => drop(producer.abort_transaction(io)),
            TransactionEvent::Failed(_) => *is_ready = false,
        }
    }
}
