//! Tells the errors that a client has caused by its own requests from those that the cluster or a fault has caused.
//!
//! Only the latter excuse a library. An error counts as the client's own only if a broker has really sent it, and if the client
//! could know better from the responses that it had got.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_common::TopicIdPartition;
use tribunal_model::libraries::Mistake;
use tribunal_protocol::messages::{ProduceRequest, ProduceResponse};
use tribunal_protocol::{ApiKey, ErrorCode, RequestBody, ResponseBody, Str, Uuid};
use tribunal_records::BatchHeader;

/// The first versions that add their partition to the transaction by themselves (KIP-890).
const PRODUCE_ADDS_SINCE: i16 = 12;
const TXN_OFFSET_COMMIT_ADDS_SINCE: i16 = 5;

/// Who has caused an error, in the order of the client's share in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    /// The cluster, another client or a fault.
    Outside,
    /// Two correct requests of the client that have overlapped. It can go on after that.
    Overlap,
    /// A request that a correct client does not send.
    Mistake(Mistake),
}

/// Finds the partition that a message names by its topic's name or id, and its index.
type Partitions<'a> = &'a dyn Fn(&Str, Uuid, i32) -> Option<TopicIdPartition>;

/// A partition, a producer id and its epoch. Each has its own sequence numbers.
type Stream = (TopicIdPartition, i64, i16);

#[derive(Debug, Default)]
pub(super) struct OwnErrors {
    transaction: Transaction,
    /// Whether it writes without AddPartitionsToTxn and AddOffsetsToTxn.
    adds_by_writing: bool,
    /// The last producer id and epoch that a coordinator has given it.
    producer: Option<(i64, i16)>,
    /// The last sequence number of each batch that it has sent.
    sent: BTreeSet<(Stream, i32)>,
    /// The greatest sequence number that a broker has acknowledged.
    acknowledged: BTreeMap<Stream, i32>,
    /// The partitions whose last batch got an error that cannot be retried, which leaves a gap in the sequence numbers.
    refused: BTreeSet<TopicIdPartition>,
    /// Its own errors in responses that have not reached it yet.
    under_way: Vec<(ApiKey, ErrorCode, Origin)>,
}

/// What the client has been told of its current transaction.
#[derive(Debug, Default)]
struct Transaction {
    has_begun: bool,
    partitions: BTreeSet<(Str, i32)>,
    has_offsets: bool,
    /// Whether its first EndTxn was a commit. `None` before that request.
    decision: Option<bool>,
}

impl OwnErrors {
    pub(super) fn see_request(&mut self, request: &RequestBody, version: i16, partitions: Partitions<'_>) {
        match request {
            RequestBody::EndTxn(end) => _ = self.transaction.decision.get_or_insert(end.committed),
            RequestBody::Produce(produce) => {
                self.adds_by_writing = version >= PRODUCE_ADDS_SINCE;
                for batch in batches(produce, partitions) {
                    self.sent.insert((batch.stream(), batch.header.last_sequence()));
                }
            }
            RequestBody::TxnOffsetCommit(_) => self.adds_by_writing = version >= TXN_OFFSET_COMMIT_ADDS_SINCE,
            _ => {}
        }
    }

    /// A broker has responded, and no fault has changed the response yet.
    pub(super) fn see_exchange(&mut self, request: &RequestBody, response: &ResponseBody, partitions: Partitions<'_>) {
        let mut errors = Vec::new();
        if let (RequestBody::Produce(request), ResponseBody::Produce(response)) = (request, response) {
            errors = self.see_produce(request, response, partitions);
        } else {
            response.for_each_error(&mut |code| {
                let code = ErrorCode::from_code(code);
                errors.push((code, self.origin(request, code)));
            });
        }
        // Several partitions may have one error. It is the client's own only if that holds for all of them.
        errors.sort_by_key(|(code, origin)| (code.code(), *origin));
        errors.dedup_by_key(|(code, _)| *code);
        for (code, origin) in errors {
            self.expect(response.api_key(), code, origin);
        }
    }

    /// Notes the origin of an error that is on its way to the client.
    pub(super) fn expect(&mut self, api: ApiKey, code: ErrorCode, origin: Origin) {
        if origin == Origin::Outside {
            // An earlier response may have been lost, and this error must not be taken for that one.
            self.under_way.retain(|earlier| (earlier.0, earlier.1) != (api, code));
        } else {
            self.under_way.push((api, code, origin));
        }
    }

    /// The origin of an error that the client has just got.
    pub(super) fn take_origin(&mut self, api: ApiKey, code: ErrorCode) -> Origin {
        let found = self.under_way.iter().position(|one| (one.0, one.1) == (api, code));
        found.map_or(Origin::Outside, |index| self.under_way.remove(index).2)
    }

    /// The client gets a response.
    pub(super) fn see_received(&mut self, response: &ResponseBody, partitions: Partitions<'_>) {
        if let ResponseBody::Produce(produced) = response {
            self.note_refusals(produced, partitions);
        }
        match response {
            ResponseBody::AddOffsetsToTxn(added) if added.error_code == 0 => self.transaction.grow().has_offsets = true,
            ResponseBody::AddPartitionsToTxn(added) => {
                for topic in &added.results_by_topic_v3_and_below {
                    for one in topic.results_by_partition.iter().filter(|one| one.partition_error_code == 0) {
                        self.transaction.grow().partitions.insert((topic.name.clone(), one.partition_index));
                    }
                }
            }
            ResponseBody::EndTxn(ended) if ended.error_code == 0 => {
                self.transaction = Transaction::default();
                if ended.producer_id >= 0 {
                    self.producer = Some((ended.producer_id, ended.producer_epoch));
                }
            }
            ResponseBody::InitProducerId(given) if given.error_code == 0 => {
                self.transaction = Transaction::default();
                self.producer = Some((given.producer_id, given.producer_epoch));
            }
            // A write that has failed may have begun the transaction too.
            ResponseBody::Produce(_) | ResponseBody::TxnOffsetCommit(_) if self.adds_by_writing => {
                self.transaction.grow();
            }
            _ => {}
        }
    }

    fn note_refusals(&mut self, response: &ProduceResponse, partitions: Partitions<'_>) {
        for topic in &response.responses {
            for one in &topic.partition_responses {
                let Some(partition) = partitions(&topic.name, topic.topic_id, one.index) else { continue };
                let code = ErrorCode::from_code(one.error_code);
                if code == ErrorCode::None {
                    self.refused.remove(&partition);
                } else if !code.is_retriable() && code != ErrorCode::OutOfOrderSequenceNumber {
                    self.refused.insert(partition);
                }
            }
        }
    }

    /// The origin of an error in the response to any request but Produce.
    fn origin(&self, request: &RequestBody, code: ErrorCode) -> Origin {
        use ErrorCode::{InvalidProducerEpoch, InvalidRequest, InvalidTxnState, ProducerFenced, StaleMemberEpoch};
        let Transaction { has_begun, has_offsets, decision, .. } = self.transaction;
        match (request, code) {
            (_, InvalidRequest) => Origin::Mistake(Mistake::MalformedRequest),
            (_, InvalidProducerEpoch | ProducerFenced) if self.has_replaced(producer_of(request)) => Origin::Overlap,
            // A heartbeat has raised the member's epoch while this request was under way (KIP-848).
            (_, StaleMemberEpoch) => Origin::Overlap,
            (RequestBody::EndTxn(_), InvalidTxnState) if !has_begun => Origin::Mistake(Mistake::EndWithoutTransaction),
            (RequestBody::EndTxn(end), InvalidTxnState) if decision == Some(!end.committed) => {
                Origin::Mistake(Mistake::ChangedDecision)
            }
            (RequestBody::TxnOffsetCommit(_), InvalidTxnState) if !has_offsets && !self.adds_by_writing => {
                Origin::Mistake(Mistake::WriteOutsideTransaction)
            }
            _ => Origin::Outside,
        }
    }

    /// Notes the acknowledged batches. Returns the error of each other one, with its origin.
    fn see_produce(
        &mut self,
        request: &ProduceRequest,
        response: &ProduceResponse,
        partitions: Partitions<'_>,
    ) -> Vec<(ErrorCode, Origin)> {
        let (batches, mut errors) = (batches(request, partitions), Vec::new());
        for topic in &response.responses {
            for one in &topic.partition_responses {
                let partition = partitions(&topic.name, topic.topic_id, one.index);
                let Some(batch) = batches.iter().find(|batch| Some(batch.partition) == partition) else { continue };
                if one.error_code == 0 {
                    let greatest = self.acknowledged.entry(batch.stream()).or_default();
                    *greatest = batch.header.last_sequence().max(*greatest);
                } else {
                    let code = ErrorCode::from_code(one.error_code);
                    errors.push((code, self.origin_for_batch(batch, code)));
                }
            }
        }
        errors
    }

    fn origin_for_batch(&self, batch: &SentBatch, code: ErrorCode) -> Origin {
        use ErrorCode::{InvalidProducerEpoch, InvalidRequest, InvalidTxnState, OutOfOrderSequenceNumber};
        let BatchHeader { producer_id, producer_epoch, base_sequence, .. } = batch.header;
        let is_added = self.adds_by_writing
            || self.transaction.partitions.contains(&(batch.topic.clone(), batch.partition.partition));
        let previous = base_sequence.saturating_sub(1);
        let acknowledged = self.acknowledged.get(&batch.stream()).copied().unwrap_or(-1);
        match code {
            InvalidProducerEpoch if self.has_replaced(Some((producer_id, producer_epoch))) => Origin::Overlap,
            InvalidRequest => Origin::Mistake(Mistake::MalformedRequest),
            InvalidTxnState if !is_added => Origin::Mistake(Mistake::WriteOutsideTransaction),
            // The broker has lost what it had acknowledged.
            OutOfOrderSequenceNumber if previous <= acknowledged => Origin::Outside,
            OutOfOrderSequenceNumber if self.refused.contains(&batch.partition) => Origin::Outside,
            // The previous batch can be retried, and this one after it.
            OutOfOrderSequenceNumber if self.sent.contains(&(batch.stream(), previous)) => Origin::Overlap,
            OutOfOrderSequenceNumber => Origin::Mistake(Mistake::SkippedSequenceNumber),
            _ => Origin::Outside,
        }
    }

    /// Whether the client has itself got a later epoch than that of a request.
    fn has_replaced(&self, of_request: Option<(i64, i16)>) -> bool {
        let Some(((id, epoch), (own_id, own_epoch))) = of_request.zip(self.producer) else { return false };
        id == own_id && epoch < own_epoch
    }
}

impl Transaction {
    /// A coordinator has added something to it, so any earlier EndTxn was that of another transaction.
    fn grow(&mut self) -> &mut Transaction {
        (self.has_begun, self.decision) = (true, None);
        self
    }
}

/// The producer id and epoch of a request that is part of a transaction.
fn producer_of(request: &RequestBody) -> Option<(i64, i16)> {
    match request {
        RequestBody::AddOffsetsToTxn(own) => Some((own.producer_id, own.producer_epoch)),
        RequestBody::AddPartitionsToTxn(own) => Some((own.v3_and_below_producer_id, own.v3_and_below_producer_epoch)),
        RequestBody::EndTxn(own) => Some((own.producer_id, own.producer_epoch)),
        RequestBody::TxnOffsetCommit(own) => Some((own.producer_id, own.producer_epoch)),
        _ => None,
    }
}

struct SentBatch {
    /// Empty in the versions that name a topic by its id.
    topic: Str,
    partition: TopicIdPartition,
    header: BatchHeader,
}

impl SentBatch {
    fn stream(&self) -> Stream {
        (self.partition, self.header.producer_id, self.header.producer_epoch)
    }
}

fn batches(request: &ProduceRequest, partitions: Partitions<'_>) -> Vec<SentBatch> {
    let mut all = Vec::new();
    for topic in &request.topic_data {
        for one in &topic.partition_data {
            let partition = partitions(&topic.name, topic.topic_id, one.index);
            let header = one.records.as_ref().and_then(|bytes| BatchHeader::parse(bytes).ok());
            if let Some((partition, header)) = partition.zip(header) {
                all.push(SentBatch { topic: topic.name.clone(), partition, header });
            }
        }
    }
    all
}

#[cfg(test)]
mod tests;
