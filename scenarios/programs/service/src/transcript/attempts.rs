//! What explains a service's missing and repeated records: their fetches, and each attempt to send an output.

use tribunal_common::{ClientObs, TopicIdPartition};
use tribunal_contract::{ConnId, SortedMap, SortedSet};
use tribunal_protocol::{ErrorCode, Uuid};
use tribunal_records::Batch;

#[derive(Default)]
pub(crate) struct RecordLog {
    pub(super) topics: SortedMap<String, Uuid>,
    /// The number of Fetch responses that had each offset.
    fetches: SortedMap<(TopicIdPartition, i64), usize>,
    /// The offset at which a consumer last began to read each partition.
    starts: SortedMap<TopicIdPartition, i64>,
    attempts: Vec<(TopicIdPartition, Batch, Attempt)>,
    /// The places in `attempts` of the transaction of each producer id and epoch.
    open: SortedMap<(i64, i16), Vec<usize>>,
    /// The place of each attempt without a response.
    waiting: SortedMap<(ConnId, TopicIdPartition), usize>,
}

/// A batch in one Produce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Attempt {
    pub(crate) acks: i16,
    /// The producer id, epoch and first sequence number. `None` without idempotence.
    pub(crate) sequence: Option<(i64, i16, i32)>,
    pub(crate) transaction: Transaction,
    /// `None` without a response.
    pub(crate) response: Option<ErrorCode>,
}

/// What the producer was told about the transaction of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transaction {
    Aborted,
    Committed,
    Outside,
    Unconfirmed,
}

impl RecordLog {
    pub(super) fn respond(&mut self, conn: ConnId, partition: TopicIdPartition, error: ErrorCode) {
        self.waiting.remove(&(conn, partition)).into_iter().for_each(|at| self.attempts[at].2.response = Some(error));
    }

    pub(super) fn end_transaction(&mut self, producer: (i64, i16), is_committed: bool) {
        let outcome = if is_committed { Transaction::Committed } else { Transaction::Aborted };
        self.open.remove(&producer).into_iter().flatten().for_each(|at| self.attempts[at].2.transaction = outcome);
    }

    pub(super) fn send(&mut self, conn: ConnId, partition: TopicIdPartition, batch: Batch, acks: i16) {
        self.waiting.insert((conn, partition), self.attempts.len());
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
    pub(crate) fn fetches(&self, topic: &str, partition: i32, offset: i64) -> (usize, bool) {
        let partition = TopicIdPartition { topic: self.topics.get(topic).copied().unwrap_or_default(), partition };
        let is_skipped = self.starts.get(&partition).is_some_and(|start| *start > offset);
        (self.fetches.get(&(partition, offset)).copied().unwrap_or(0), is_skipped)
    }

    /// The number of records in sends that were not acknowledged, or whose transaction has not committed.
    pub(crate) fn failed_records(&self) -> usize {
        let failed = self.attempts.iter().filter(|(.., attempt)| {
            attempt.response != Some(ErrorCode::None)
                || matches!(attempt.transaction, Transaction::Aborted | Transaction::Unconfirmed)
        });
        failed
            .map(|(_, batch, _)| batch.decompressed_records().into_iter().flatten().map_while(Result::ok).count())
            .sum()
    }

    /// The number of offsets that were fetched, and the number of further fetches of them.
    pub(crate) fn fetched(&self) -> (usize, usize) {
        (self.fetches.len(), self.fetches.values().map(|count| count - 1).sum())
    }

    /// The name of each topic, by its id.
    pub(crate) fn topic_names(&self) -> SortedMap<Uuid, String> {
        self.topics.iter().map(|(name, id)| (*id, name.clone())).collect()
    }

    /// The topics that a Produce has named.
    pub(crate) fn written_topics(&self) -> impl Iterator<Item = &str> {
        self.topics.keys().map(String::as_str).filter(|topic| self.sent_to(topic).next().is_some())
    }

    pub(crate) fn written_partitions(&self, topic: &str) -> SortedSet<i32> {
        let id = self.topics.get(topic).copied();
        self.attempts.iter().filter(|(to, ..)| Some(to.topic) == id).map(|(to, ..)| to.partition).collect()
    }

    /// What was sent to a topic, in order.
    pub(crate) fn sent_to(&self, topic: &str) -> impl Iterator<Item = (&Batch, Attempt)> {
        let id = self.topics.get(topic).copied();
        self.attempts.iter().filter(move |(to, ..)| Some(to.topic) == id).map(|(_, batch, attempt)| (batch, *attempt))
    }
}
