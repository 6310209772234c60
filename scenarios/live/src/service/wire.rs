//! What the requests of a service show about single records: their fetches, and each attempt to send an output.

use std::ops::Range;

use tribunal_common::{ClientObs, TopicIdPartition};
use tribunal_contract::SortedMap;
use tribunal_protocol::{ErrorCode, Message, RequestBody, ResponseBody, Uuid};
use tribunal_records::Batch;

#[derive(Default)]
pub(crate) struct Wire {
    topics: SortedMap<String, Uuid>,
    /// The number of Fetch responses that had each offset.
    fetches: SortedMap<(TopicIdPartition, i64), usize>,
    /// The offset at which a consumer last began to read each partition.
    starts: SortedMap<TopicIdPartition, i64>,
    attempts: Vec<(TopicIdPartition, Batch, Attempt)>,
    /// The places in `attempts` of the transaction of each producer id and epoch.
    open: SortedMap<(i64, i16), Vec<usize>>,
    /// The attempts of each Produce without a response, by its place in the request log.
    producing: SortedMap<usize, Range<usize>>,
    /// The producer and the outcome of each such EndTxn.
    ending: SortedMap<usize, ((i64, i16), Transaction)>,
}

/// A batch in one Produce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Attempt {
    pub(super) acks: i16,
    /// The producer id, epoch and first sequence number. `None` without idempotence.
    pub(super) sequence: Option<(i64, i16, i32)>,
    pub(super) transaction: Transaction,
    /// `None` without a response.
    pub(super) response: Option<ErrorCode>,
}

/// What the producer was told about the transaction of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Transaction {
    Aborted,
    Committed,
    Outside,
    Unconfirmed,
}

impl Wire {
    /// Takes in the request at this place of the log, or its response.
    pub(crate) fn read(&mut self, place: usize, message: &Message, topics: &SortedMap<String, Uuid>) {
        if self.topics != *topics {
            self.topics.clone_from(topics);
        }
        let partition =
            |name: &str, id, partition| TopicIdPartition { topic: topics.get(name).copied().unwrap_or(id), partition };
        match message {
            Message::Request { body: RequestBody::Produce(request), .. } => {
                let first = self.attempts.len();
                for topic in &request.topic_data {
                    for data in &topic.partition_data {
                        let Some(Ok(batch)) = data.records.clone().map(Batch::validated) else { continue };
                        self.add(partition(&topic.name, topic.topic_id, data.index), batch, request.acks);
                    }
                }
                self.producing.insert(place, first..self.attempts.len());
            }
            Message::Response { body: ResponseBody::Produce(response), .. } => {
                for (sent_to, _, attempt) in &mut self.attempts[self.producing.remove(&place).unwrap_or_default()] {
                    let result = response.responses.iter().find_map(|topic| {
                        topic
                            .partition_responses
                            .iter()
                            .find(|one| partition(&topic.name, topic.topic_id, one.index) == *sent_to)
                    });
                    attempt.response = result.map(|result| ErrorCode::from_code(result.error_code));
                }
            }
            Message::Request { body: RequestBody::EndTxn(end), .. } => {
                let outcome = if end.committed { Transaction::Committed } else { Transaction::Aborted };
                self.ending.insert(place, ((end.producer_id, end.producer_epoch), outcome));
            }
            Message::Response { body: ResponseBody::EndTxn(response), .. } => {
                let Some((producer, outcome)) = self.ending.remove(&place).filter(|_| response.error_code == 0) else {
                    return;
                };
                self.open
                    .remove(&producer)
                    .into_iter()
                    .flatten()
                    .for_each(|at| self.attempts[at].2.transaction = outcome);
            }
            _ => {}
        }
    }

    fn add(&mut self, partition: TopicIdPartition, batch: Batch, acks: i16) {
        let (header, mut transaction) = (batch.header, Transaction::Outside);
        if header.attributes.is_transactional() {
            transaction = Transaction::Unconfirmed;
            self.open.entry((header.producer_id, header.producer_epoch)).or_default().push(self.attempts.len());
        }
        let sequence =
            header.is_idempotent().then_some((header.producer_id, header.producer_epoch, header.base_sequence));
        self.attempts.push((partition, batch, Attempt { acks, sequence, transaction, response: None }));
    }

    /// Takes in an operation of the history, which knows the offsets of fetch sessions.
    pub(crate) fn observe(&mut self, operation: &ClientObs) {
        match *operation {
            ClientObs::Polled { partition, offset, .. } => *self.fetches.entry((partition, offset)).or_default() += 1,
            ClientObs::Assigned { partition, offset } => _ = self.starts.insert(partition, offset),
            _ => {}
        }
    }

    /// How often a record was fetched, and whether its consumer has since started behind it.
    pub(super) fn fetches(&self, topic: &str, partition: i32, offset: i64) -> (usize, bool) {
        let partition = TopicIdPartition { topic: self.topics.get(topic).copied().unwrap_or_default(), partition };
        let is_skipped = self.starts.get(&partition).is_some_and(|start| *start > offset);
        (self.fetches.get(&(partition, offset)).copied().unwrap_or(0), is_skipped)
    }

    /// What was sent to a topic, in order.
    pub(super) fn sent_to(&self, topic: &str) -> impl Iterator<Item = (&Batch, Attempt)> {
        let id = self.topics.get(topic).copied();
        self.attempts.iter().filter(move |(to, ..)| Some(to.topic) == id).map(|(_, batch, attempt)| (batch, *attempt))
    }
}
