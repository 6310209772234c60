//! The sends and transactions of real producers, read off Produce and EndTxn.
//!
//! A batch that an idempotent producer sends again is the same send, so its latency covers a failover. A retry of any other
//! producer cannot be told from a new send.

use std::collections::BTreeSet;

use tribunal_common::{ClientObs, TopicIdPartition, TransactionOutcome};
use tribunal_contract::{ConnId, NodeId, SortedMap, SortedSet};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::end_txn_request::EndTxnRequest;
use tribunal_protocol::messages::end_txn_response::EndTxnResponse;
use tribunal_protocol::messages::produce_request::ProduceRequest;
use tribunal_protocol::messages::produce_response::ProduceResponse;
use tribunal_records::{Batch, BatchHeader};
use tribunal_reports::Role;

use super::Exchange;
use super::attempts::RecordLog;
use super::batches::BatchOp;

#[derive(Default)]
pub(super) struct Sends {
    batches: Vec<Sent>,
    /// The places in `batches` of those with sequence numbers, by partition, producer id, first number and checksum.
    numbered: SortedMap<(TopicIdPartition, i64, i32, u32), usize>,
    /// The places of the batches that wait for the answer on a connection.
    waiting: SortedMap<ConnId, Vec<usize>>,
    /// The idempotent producers, by producer id.
    producers: SortedMap<i64, Producer>,
    /// The EndTxn that waits on a connection: producer id, the number of the transaction, and the outcome.
    ending: SortedMap<ConnId, (i64, u64, TransactionOutcome)>,
    /// The partitions with records that were not to wait for the ISR, which a failover may lose.
    pub(super) weak: SortedSet<TopicIdPartition>,
    /// `None` without a service to check, and once the history has ended.
    pub(super) log: Option<RecordLog>,
}

struct Sent {
    node: NodeId,
    partition: TopicIdPartition,
    /// Its place among all sends.
    send: usize,
    is_numbered: bool,
    /// The base offset of the last acknowledgement.
    base: Option<i64>,
}

struct Producer {
    node: NodeId,
    transactions: u64,
    /// The epoch of the last transaction, and whether that is open.
    last: (i16, bool),
}

impl Sends {
    pub(super) fn idempotent(&self) -> BTreeSet<NodeId> {
        self.producers.values().map(|producer| producer.node).collect()
    }

    pub(super) fn produce(&mut self, request: &ProduceRequest, cx: &mut Exchange<'_>) {
        cx.clients.roles.insert(cx.client, Role::Producer);
        let mut waiting = Vec::new();
        for topic in &request.topic_data {
            for data in &topic.partition_data {
                let Some(partition) = cx.partition(&topic.name, topic.topic_id, data.index) else { continue };
                let Some(Ok(batch)) = data.records.clone().map(Batch::validated) else { continue };
                self.weak.extend((request.acks != -1).then_some(partition));
                self.log.iter_mut().for_each(|log| log.send(cx.conn, partition, batch.clone(), request.acks));
                let place = self.send(partition, &batch, cx);
                match request.acks {
                    0 => self.batches[place].acknowledge(-1, &mut cx.done),
                    _ => waiting.push(place),
                }
            }
        }
        self.waiting.insert(cx.conn, waiting);
    }

    /// Returns the place of the batch.
    fn send(&mut self, partition: TopicIdPartition, batch: &Batch, cx: &mut Exchange<'_>) -> usize {
        let (header, next) = (&batch.header, self.batches.len());
        let mut node = cx.client;
        if header.is_idempotent() {
            let key = (partition, header.producer_id, header.base_sequence, header.crc);
            let place = *self.numbered.entry(key).or_insert(next);
            if place < next {
                return place;
            }
            node = self.producer(header, cx);
        }
        cx.done.push((node, BatchOp::Sent { partition, contents: cx.contents.add(batch.clone()) }));
        let is_numbered = header.is_idempotent();
        self.batches.push(Sent { node, partition, send: next, is_numbered, base: None });
        next
    }

    /// The producer of a new batch. A transaction begins with its first batch.
    fn producer(&mut self, header: &BatchHeader, cx: &mut Exchange<'_>) -> NodeId {
        let producer = self.producers.entry(header.producer_id).or_insert_with(|| Producer {
            node: cx.clients.part(cx.client, &format!("#{}", header.producer_id)),
            transactions: 0,
            last: (-1, false),
        });
        if !header.attributes.is_transactional() || producer.last == (header.producer_epoch, true) {
            return producer.node;
        }
        if header.producer_epoch < producer.last.0 {
            // The records of a fenced instance are no part of its successor's transaction.
            let zombie = cx.clients.part(producer.node, "(fenced)");
            cx.done.push((zombie, BatchOp::Other(ClientObs::TransactionBegun { number: 0 })));
            return zombie;
        }
        cx.done.push((producer.node, BatchOp::Other(ClientObs::TransactionBegun { number: producer.transactions })));
        (producer.transactions, producer.last) = (producer.transactions + 1, (header.producer_epoch, true));
        producer.node
    }

    pub(super) fn produced(&mut self, response: &ProduceResponse, cx: &mut Exchange<'_>) {
        let waiting = self.waiting.remove(&cx.conn).unwrap_or_default();
        let waiting: SortedMap<_, _> =
            waiting.into_iter().map(|place| (self.batches[place].partition, place)).collect();
        for topic in &response.responses {
            for answer in &topic.partition_responses {
                let partition = cx.partition(&topic.name, topic.topic_id, answer.index);
                let Some(&place) = partition.and_then(|partition| waiting.get(&partition)) else { continue };
                let (partition, error) = (self.batches[place].partition, ErrorCode::from_code(answer.error_code));
                self.log.iter_mut().for_each(|log| log.respond(cx.conn, partition, error));
                match answer.error_code {
                    0 => self.batches[place].acknowledge(answer.base_offset, &mut cx.done),
                    _ => self.batches[place].fail(error, &mut cx.done),
                }
            }
        }
    }

    /// Ends the requests of connections that are gone.
    pub(super) fn hang_up(&mut self, is_gone: impl Fn(ConnId) -> bool) -> Vec<(NodeId, BatchOp)> {
        let mut done = Vec::new();
        for place in self.waiting.extract_if(.., |conn, _| is_gone(*conn)).flat_map(|(_, places)| places) {
            self.batches[place].fail(ErrorCode::NetworkException, &mut done);
        }
        done
    }

    pub(super) fn end(&mut self, request: &EndTxnRequest, cx: &Exchange<'_>) {
        let outcome = if request.committed { TransactionOutcome::Committed } else { TransactionOutcome::Aborted };
        match self.producers.get(&request.producer_id).filter(|one| one.last == (request.producer_epoch, true)) {
            Some(producer) => self.ending.insert(cx.conn, (request.producer_id, producer.transactions - 1, outcome)),
            None => self.ending.remove(&cx.conn),
        };
    }

    pub(super) fn ended(&mut self, response: &EndTxnResponse, cx: &mut Exchange<'_>) {
        let Some((id, number, outcome)) = self.ending.remove(&cx.conn) else { return };
        let producer = self.producers.get_mut(&id).filter(|one| one.last.1 && one.transactions == number + 1);
        if let Some(producer) = producer.filter(|_| response.error_code == 0) {
            producer.last.1 = false;
            self.log
                .iter_mut()
                .for_each(|log| log.end_transaction((id, producer.last.0), outcome == TransactionOutcome::Committed));
            cx.done.push((producer.node, BatchOp::Other(ClientObs::TransactionEnded { number, outcome })));
        }
    }
}

impl Sent {
    /// A second acknowledgement counts only if it names other offsets: then the batch is a duplicate.
    fn acknowledge(&mut self, base: i64, done: &mut Vec<(NodeId, BatchOp)>) {
        if self.base.replace(base) != Some(base) {
            done.push((self.node, BatchOp::Acknowledged { send: self.send, partition: self.partition, base }));
        }
    }

    fn fail(&self, code: ErrorCode, done: &mut Vec<(NodeId, BatchOp)>) {
        let error = code.code();
        if self.is_numbered && (code.is_retriable() || code == ErrorCode::OutOfOrderSequenceNumber) {
            done.push((self.node, BatchOp::Other(ClientObs::Retried { partition: self.partition, error })));
        } else if self.base.is_none() {
            done.push((self.node, BatchOp::Failed { send: self.send, error }));
        }
    }
}
