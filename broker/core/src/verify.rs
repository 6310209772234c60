//! Transactions that their coordinator must confirm before their first records are appended (KIP-890).
//!
//! A leader asks whether a partition belongs to the producer's transaction. Without the question, records that arrive
//! after the transaction's end would open a transaction that nobody ends. Producers of `transaction.version` 2 do not
//! announce their partitions, so the same question adds them. The request waits here for the answer, and so does the
//! connection, on which nothing else is served.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tribunal_common::{Answer, Fx, Io, Member, TopicIdPartition, erase, lanes, timers};
use tribunal_contract::{ConnId, Disk, Effects, NodeId, SortedMap, Span, TimerId};
use tribunal_controller::{MetadataImage, NO_LEADER};
use tribunal_coordinator::partition_of;
use tribunal_protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use tribunal_protocol::messages::add_partitions_to_txn_response::AddPartitionsToTxnResult;
use tribunal_protocol::messages::{ProduceRequest, TxnOffsetCommitRequest};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody, Str};
use tribunal_records::NO_SEQUENCE;
use tribunal_replica::{Beginner, Guarded, OFFSETS_TOPIC, Replicas, TRANSACTIONS_TOPIC};

use crate::transactions::TransactionParts;

/// The version of AddPartitionsToTxn between brokers.
const VERSION: i16 = 5;
/// The first versions of Produce and TxnOffsetCommit that add the partitions to the transaction.
const PRODUCE_ADDS_SINCE: i16 = 12;
const COMMIT_ADDS_SINCE: i16 = 5;
/// The first versions whose senders know TRANSACTION_ABORTABLE.
const PRODUCE_ABORTABLE_SINCE: i16 = 11;
const COMMIT_ABORTABLE_SINCE: i16 = 4;

/// The time after which the coordinator is asked again while it ends the producer's last transaction or writes down the
/// partitions of another leader. Either takes about a millisecond, and comes with every transaction. The time doubles with
/// each try. The producer itself would wait for longer.
const ASK_AGAIN: Span = Span::from_millis(1);
/// The number of times that it is asked again, within about as long as `add.partitions.to.txn.retry.backoff.max.ms`.
const TRIES: u8 = 7;

/// A request that waits for the coordinator of its transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Held {
    version: i16,
    body: RequestBody,
    transactional_id: Str,
    producer: Beginner,
    partitions: Vec<(Str, Guarded)>,
    /// The other partitions that this broker led on arrival, with their leader epochs. The transaction was open in them.
    ongoing: Vec<(TopicIdPartition, i32)>,
    /// The number of times that the coordinator was asked again.
    tries: u8,
}

/// The requests that wait for coordinators of transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Verifier {
    held: SortedMap<ConnId, Held>,
    /// The requests whose question was not sent yet, by broker, oldest first.
    waiting: SortedMap<NodeId, VecDeque<ConnId>>,
    /// The requests whose question is in flight, by broker.
    asked: SortedMap<NodeId, Vec<ConnId>>,
    /// The requests that came while the coordinator was changing their transactions, by the number of their tries. Each
    /// number has a timer, which is set while there are any.
    early: SortedMap<u8, Vec<ConnId>>,
}

impl Verifier {
    /// Forgets the request of a closed connection.
    pub fn on_conn_down(&mut self, conn: ConnId) {
        self.held.remove(&conn);
    }
}

impl Held {
    /// Whether the request adds its partitions to the transaction.
    fn adds(&self) -> bool {
        self.producer.bumps
    }

    /// Whether the coordinator is asked again after this answer.
    fn is_early(&self, error: impl Fn(&Str, i32) -> ErrorCode) -> bool {
        let may_ask = matches!(self.body, RequestBody::Produce(_)) && self.adds() && self.tries < TRIES;
        let mut errors = self.partitions.iter().map(|(topic, guarded)| error(topic, guarded.partition.partition));
        may_ask && errors.any(|error| error == ErrorCode::ConcurrentTransactions)
    }

    fn question(&self) -> AddPartitionsToTxnTransaction {
        let mut topics: Vec<AddPartitionsToTxnTopic> = Vec::new();
        for (name, guarded) in &self.partitions {
            let partition = guarded.partition.partition;
            match topics.iter_mut().find(|topic| topic.name == *name) {
                Some(topic) => topic.partitions.push(partition),
                None => topics.push(AddPartitionsToTxnTopic { name: name.clone(), partitions: vec![partition] }),
            }
        }
        AddPartitionsToTxnTransaction {
            transactional_id: self.transactional_id.clone(),
            producer_id: self.producer.id,
            producer_epoch: self.producer.epoch,
            verify_only: !self.adds(),
            topics,
        }
    }

    /// The error for a partition that needed no verification when the request arrived, and needs one now.
    fn unverified(&self, replicas: &Replicas, id: TopicIdPartition) -> ErrorCode {
        let Some(led) = replicas.get(id).filter(|led| self.ongoing.contains(&(id, led.leader_epoch))) else {
            return ErrorCode::NotLeaderOrFollower;
        };
        // A marker has ended the transaction. These are the errors of Kafka's UnifiedLog.
        match led.log.producers().get(self.producer.id) {
            Some(known) if known.epoch > self.producer.epoch => ErrorCode::InvalidProducerEpoch,
            _ => ErrorCode::InvalidTxnState,
        }
    }

    /// The error for the sender of this request, in Kafka's translation: old producers retry only errors that they know.
    fn translate(&self, error: ErrorCode) -> ErrorCode {
        let is_produce = matches!(self.body, RequestBody::Produce(_));
        let abortable_since = if is_produce { PRODUCE_ABORTABLE_SINCE } else { COMMIT_ABORTABLE_SINCE };
        match error {
            ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
            ErrorCode::TransactionAbortable if self.version < abortable_since => ErrorCode::InvalidTxnState,
            ErrorCode::ConcurrentTransactions if self.adds() => error,
            error if is_produce && may_pass(error) => ErrorCode::NotEnoughReplicas,
            ErrorCode::NetworkException => ErrorCode::CoordinatorLoadInProgress,
            // A group coordinator has moved.
            ErrorCode::NotLeaderOrFollower if !is_produce => ErrorCode::NotCoordinator,
            error => error,
        }
    }
}

/// Whether the coordinator may confirm the transaction later.
fn may_pass(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NetworkException
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
            | ErrorCode::ConcurrentTransactions
    )
}

/// A composition of parts that has transactions confirmed before it appends to them: a broker, or the replicas of the model
/// checker.
pub trait Verifying: Member {
    /// The parts that take part in transactions.
    fn transaction_parts(&mut self) -> TransactionParts<'_>;

    /// Serves a Produce that names a transactional id.
    fn produce_in_transaction<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        version: i16,
        mut request: ProduceRequest,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        let is_asked = io.cfg.transactions.verify || version >= PRODUCE_ADDS_SINCE;
        let bumps = version >= PRODUCE_ADDS_SINCE;
        let replicas = self.transaction_parts().replicas;
        let guarded = if is_asked { replicas.guard_produce(version, &mut request, bumps) } else { None };
        match guarded {
            Some((producer, partitions)) if !partitions.is_empty() => {
                let transactional_id = request.transactional_id.clone().unwrap_or_default();
                let mut ongoing = led_partitions(replicas, &request);
                ongoing.retain(|(id, _)| partitions.iter().all(|guarded| guarded.partition != *id));
                let partitions = partitions.into_iter().map(|guarded| (name_of(replicas, guarded), guarded)).collect();
                let held =
                    Held { version, body: request.into(), transactional_id, producer, partitions, ongoing, tries: 0 };
                self.hold(conn, held, io)
            }
            _ => replicas.produce(conn, version, request, &BTreeMap::new(), io),
        }
    }

    /// Serves TxnOffsetCommit.
    fn commit_in_transaction<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        version: i16,
        request: TxnOffsetCommitRequest,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        let (id, epoch) = (request.producer_id, request.producer_epoch);
        let producer = Beginner { id, epoch, bumps: version >= COMMIT_ADDS_SINCE };
        let TransactionParts { image, replicas, coordinator, .. } = self.transaction_parts();
        let count = replicas.partition_count(OFFSETS_TOPIC);
        let topic = image.topic_by_name(&Str::from_static(OFFSETS_TOPIC)).map(|topic| topic.id);
        // The coordinator refuses an empty group id before anything else is looked at, as Kafka does.
        let is_asked = !request.group_id.is_empty() && (io.cfg.transactions.verify || version >= COMMIT_ADDS_SINCE);
        let guarded = topic.filter(|_| is_asked && count > 0).and_then(|topic| {
            let partition = partition_of(&request.group_id, count);
            replicas.guard(TopicIdPartition { topic, partition }, producer, NO_SEQUENCE)
        });
        match guarded {
            Some(guarded) => {
                let transactional_id = request.transactional_id.clone();
                let partitions = vec![(Str::from_static(OFFSETS_TOPIC), guarded)];
                let held = Held {
                    version,
                    body: request.into(),
                    transactional_id,
                    producer,
                    partitions,
                    ongoing: Vec::new(),
                    tries: 0,
                };
                self.hold(conn, held, io)
            }
            None => coordinator.on_request(conn, version, request.into(), replicas, io),
        }
    }

    /// Keeps a request until the coordinator of its transaction has answered.
    fn hold<D: Disk, F: Fx>(&mut self, conn: ConnId, held: Held, io: &mut Io<'_, D, F>) -> Answer {
        self.transaction_parts().verifier.held.insert(conn, held);
        self.ask_for(conn, io);
        Answer::Later
    }

    /// Asks the coordinator of the transaction of a held request.
    fn ask_for<D: Disk, F: Fx>(&mut self, conn: ConnId, io: &mut Io<'_, D, F>) {
        erase!(io);
        let TransactionParts { image, verifier, .. } = self.transaction_parts();
        let Some(held) = verifier.held.get(&conn) else { return };
        match transaction_coordinator(image, &held.transactional_id) {
            Some(broker) => {
                verifier.waiting.entry(broker).or_default().push_back(conn);
                self.ask(broker, io);
            }
            None => self.unhold(conn, |_, _| ErrorCode::CoordinatorNotAvailable, io),
        }
    }

    /// Handles `TRANSACTION_EARLY`: the changes that the coordinator was making may be over.
    fn on_early_waited<D: Disk, F: Fx>(&mut self, tries: u32, io: &mut Io<'_, D, F>) {
        for conn in self.transaction_parts().verifier.early.remove(&(tries as u8)).unwrap_or_default() {
            self.ask_for(conn, io);
        }
    }

    /// Sends the questions that wait for a broker, unless others are in flight. A transaction has one question at a time.
    fn ask<D: Disk, F: Fx>(&mut self, broker: NodeId, io: &mut Io<'_, D, F>) {
        let verifier = self.transaction_parts().verifier;
        if verifier.asked.contains_key(&broker) {
            return;
        }
        let Some(waiting) = verifier.waiting.remove(&broker) else { return };
        let (mut asked, mut transactions, mut later) = (Vec::new(), Vec::new(), VecDeque::new());
        let mut ids = BTreeSet::new();
        for conn in waiting {
            let Some(held) = verifier.held.get(&conn) else { continue };
            if ids.insert(held.transactional_id.clone()) {
                transactions.push(held.question());
                asked.push(conn);
            } else {
                later.push_back(conn);
            }
        }
        if !later.is_empty() {
            verifier.waiting.insert(broker, later);
        }
        if asked.is_empty() {
            return;
        }
        verifier.asked.insert(broker, asked);
        let request = AddPartitionsToTxnRequest { transactions, ..Default::default() };
        if io.net.call(io.fx, broker, lanes::TRANSACTION_CHECK, VERSION, request.into()) {
            let timeout = io.cfg.request_timeout;
            io.fx.set_timer(timer(broker), timeout, timeout);
        } else {
            self.on_check_failed(broker, io);
        }
    }

    /// Handles the answer of a coordinator.
    fn on_checked<D: Disk, F: Fx>(&mut self, broker: NodeId, body: ResponseBody, io: &mut Io<'_, D, F>) {
        erase!(io);
        let ResponseBody::AddPartitionsToTxn(response) = body else { return self.on_check_failed(broker, io) };
        io.fx.cancel_timer(timer(broker));
        let whole = ErrorCode::from_code(response.error_code);
        for conn in self.transaction_parts().verifier.asked.remove(&broker).unwrap_or_default() {
            let Some(held) = self.transaction_parts().verifier.held.get(&conn) else { continue };
            let of_id = |result: &&AddPartitionsToTxnResult| result.transactional_id == held.transactional_id;
            let result = response.results_by_transaction.iter().find(of_id).cloned().unwrap_or_default();
            let error = |topic: &Str, partition: i32| {
                let topics = result.topic_results.iter().filter(|known| known.name == *topic);
                let found =
                    topics.flat_map(|topic| &topic.results_by_partition).find(|p| p.partition_index == partition);
                match found {
                    _ if whole.is_error() => whole,
                    Some(found) => ErrorCode::from_code(found.partition_error_code),
                    None => ErrorCode::UnknownServerError,
                }
            };
            match held.is_early(error) {
                true => self.wait_for_change(conn, io),
                false => self.unhold(conn, error, io),
            }
        }
        self.ask(broker, io);
    }

    /// Keeps a request until the coordinator may have changed its transaction.
    fn wait_for_change<D: Disk, F: Fx>(&mut self, conn: ConnId, io: &mut Io<'_, D, F>) {
        let verifier = self.transaction_parts().verifier;
        let Some(held) = verifier.held.get_mut(&conn) else { return };
        let after = ASK_AGAIN.times(1 << held.tries);
        held.tries += 1;
        let waiting = verifier.early.entry(held.tries).or_default();
        if waiting.is_empty() {
            let timer = TimerId { class: timers::TRANSACTION_EARLY, index: u32::from(held.tries) };
            io.fx.set_timer(timer, after, after);
        }
        waiting.push(conn);
    }

    /// Handles a question that will not be answered.
    fn on_check_failed<D: Disk, F: Fx>(&mut self, broker: NodeId, io: &mut Io<'_, D, F>) {
        erase!(io);
        io.fx.cancel_timer(timer(broker));
        for conn in self.transaction_parts().verifier.asked.remove(&broker).unwrap_or_default() {
            self.unhold(conn, |_, _| ErrorCode::NetworkException, io);
        }
        self.ask(broker, io);
    }

    /// Handles `TRANSACTION_CHECK`: a coordinator has not answered in time.
    fn on_check_timed_out<D: Disk, F: Fx>(&mut self, broker: u32, io: &mut Io<'_, D, F>) {
        erase!(io);
        io.net.abandon(io.fx, NodeId(broker), lanes::TRANSACTION_CHECK);
        self.on_check_failed(NodeId(broker), io);
    }

    /// Serves a request whose question is answered, with an error for each partition that is not confirmed.
    fn unhold<D: Disk, F: Fx>(&mut self, conn: ConnId, error: impl Fn(&Str, i32) -> ErrorCode, io: &mut Io<'_, D, F>) {
        let Some(held) = self.transaction_parts().verifier.held.remove(&conn) else { return };
        let TransactionParts { replicas, coordinator, .. } = self.transaction_parts();
        let mut refused = BTreeMap::new();
        for (topic, guarded) in &held.partitions {
            let answered = error(topic, guarded.partition.partition);
            if answered.is_error() && !may_pass(answered) {
                replicas.lift_guard(*guarded, held.producer);
            }
            let confirmed = match answered {
                ErrorCode::None => replicas.confirm(*guarded, held.producer).err().unwrap_or(answered),
                answered => answered,
            };
            let error = held.translate(confirmed);
            if error.is_error() {
                refused.insert(guarded.partition, error);
            }
        }
        if let RequestBody::Produce(request) = &held.body {
            let asked = held.partitions.iter().map(|(_, guarded)| guarded.partition).collect();
            let others = replicas.guard_others(held.version, request, held.adds(), &asked);
            let unconfirmed = others.into_iter().flat_map(|(_, others)| others);
            refused.extend(unconfirmed.map(|other| (other.partition, held.unverified(replicas, other.partition))));
        }
        let answer = match (held.body, refused.first_key_value()) {
            (RequestBody::Produce(request), _) => replicas.produce(conn, held.version, request, &refused, io),
            (body @ RequestBody::TxnOffsetCommit(_), Some((_, error))) => {
                let answer = tribunal_coordinator::refused(body, held.version, *error, replicas);
                answer.map_or(Answer::Close, Answer::Now)
            }
            (body, _) => coordinator.on_request(conn, held.version, body, replicas, io),
        };
        self.give(conn, answer, io);
    }
}

/// The leader of the partition of `__transaction_state` for this id.
fn transaction_coordinator(image: &MetadataImage, id: &Str) -> Option<NodeId> {
    let topic = image.topic_by_name(&Str::from_static(TRANSACTIONS_TOPIC))?;
    let partition = topic.partitions.get(&partition_of(id, topic.partitions.len() as i32))?;
    (partition.leader != NO_LEADER).then_some(NodeId(partition.leader as u32))
}

/// The partitions of a request that this broker leads, with their leader epochs.
fn led_partitions(replicas: &Replicas, request: &ProduceRequest) -> Vec<(TopicIdPartition, i32)> {
    let named = request.topic_data.iter().flat_map(|data| {
        let topic = replicas.topic_id(&data.name).unwrap_or(data.topic_id);
        data.partition_data.iter().map(move |one| TopicIdPartition { topic, partition: one.index })
    });
    named.filter_map(|id| Some((id, replicas.get(id).filter(|own| own.leading().is_some())?.leader_epoch))).collect()
}

fn name_of(replicas: &Replicas, guarded: Guarded) -> Str {
    replicas.topic_name(guarded.partition.topic).cloned().unwrap_or_default()
}

fn timer(broker: NodeId) -> TimerId {
    TimerId { class: timers::TRANSACTION_CHECK, index: broker.0 }
}
