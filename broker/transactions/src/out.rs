//! The outputs of the machine.

use std::collections::BTreeSet;

use tribunal_common::Ticket;
use tribunal_contract::Span;
use tribunal_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use tribunal_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use tribunal_protocol::messages::{AddOffsetsToTxnResponse, EndTxnResponse, InitProducerIdResponse};
use tribunal_protocol::{ErrorCode, Str, TransactionRecord};

use crate::entry::{Entry, NO_EPOCH, NO_ID, Partition};

/// The first versions whose clients know PRODUCER_FENCED (KIP-588): of InitProducerId, and of the other APIs.
const INIT_FENCED_SINCE: i16 = 4;
const FENCED_SINCE: i16 = 2;

/// An answer, or the part of an answer that concerns one transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Reply {
    /// The answer to InitProducerId.
    Init(InitProducerIdResponse),
    /// The part of the answer to AddPartitionsToTxn that concerns one transaction.
    Partitions(AddPartitionsToTxnResult),
    /// The answer to AddOffsetsToTxn.
    Offsets(AddOffsetsToTxnResponse),
    /// The answer to EndTxn.
    End(EndTxnResponse),
}

/// A request that waits for a write, and the form of its answer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Asker {
    /// InitProducerId.
    Init(Ticket, i16),
    /// InitProducerId that found an open transaction. The transaction is aborted, and the producer tries again.
    Fencing(Ticket, i16),
    /// AddPartitionsToTxn for this transaction and these partitions.
    Partitions(Ticket, i16, Str, Vec<AddPartitionsToTxnTopic>),
    /// AddOffsetsToTxn.
    Offsets(Ticket, i16),
    /// EndTxn.
    End(Ticket, i16),
}

impl Asker {
    /// The answer: the producer's new id and epoch, or the error.
    pub fn answer(self, outcome: Result<(i64, i16), ErrorCode>) -> (Ticket, Reply) {
        let error = outcome.err().unwrap_or(ErrorCode::None);
        let (producer_id, producer_epoch) = outcome.unwrap_or((NO_ID, NO_EPOCH));
        match self {
            Asker::Init(ticket, version) => {
                let error_code = known_since(INIT_FENCED_SINCE, version, error).code();
                let response = InitProducerIdResponse { error_code, producer_id, producer_epoch, ..Default::default() };
                (ticket, Reply::Init(response))
            }
            Asker::Fencing(ticket, version) => {
                Asker::Init(ticket, version).answer(Err(outcome.err().unwrap_or(ErrorCode::ConcurrentTransactions)))
            }
            Asker::Partitions(ticket, version, id, topics) => {
                let error = known_since(FENCED_SINCE, version, error);
                (ticket, Reply::Partitions(partition_results(id, &topics, |_, _| error)))
            }
            Asker::Offsets(ticket, version) => {
                let error_code = known_since(FENCED_SINCE, version, error).code();
                (ticket, Reply::Offsets(AddOffsetsToTxnResponse { error_code, ..Default::default() }))
            }
            Asker::End(ticket, version) => {
                let error_code = known_since(FENCED_SINCE, version, error).code();
                (ticket, Reply::End(EndTxnResponse { error_code, producer_id, producer_epoch, ..Default::default() }))
            }
        }
    }
}

/// The error in a form that a client of this version knows.
fn known_since(since: i16, version: i16, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::ProducerFenced if version < since => ErrorCode::InvalidProducerEpoch,
        error => error,
    }
}

/// The part of the answer to AddPartitionsToTxn that concerns one transaction.
pub(crate) fn partition_results(
    transactional_id: Str,
    topics: &[AddPartitionsToTxnTopic],
    error: impl Fn(&Str, i32) -> ErrorCode,
) -> AddPartitionsToTxnResult {
    let results = topics.iter().map(|topic| AddPartitionsToTxnTopicResult {
        name: topic.name.clone(),
        results_by_partition: topic
            .partitions
            .iter()
            .map(|&partition_index| AddPartitionsToTxnPartitionResult {
                partition_index,
                partition_error_code: error(&topic.name, partition_index).code(),
            })
            .collect(),
    });
    AddPartitionsToTxnResult { transactional_id, topic_results: results.collect() }
}

/// A time limit. It is set again or cancelled by its own value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Alarm {
    /// The transaction of this id has been open for its timeout.
    Timeout(Str),
    /// All markers of the transaction of this id are written, and its last record was refused. It must be written
    /// again.
    Complete(Str),
}

/// Records to append as one batch, and the action after their commit.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Write {
    /// The records, each with the version of its value.
    pub records: Vec<(TransactionRecord, i16)>,
    /// The action after the commit.
    pub then: Then,
}

/// The action after records are committed, or refused.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Then {
    /// A transaction changes its state.
    Move {
        /// The transactional id.
        id: Str,
        /// The entry after the change.
        to: Box<Entry>,
        /// The request to answer, if one waits.
        asker: Option<Asker>,
    },
    /// Expired ids are removed.
    Forget {
        /// The transactional ids.
        ids: Vec<Str>,
    },
}

impl Then {
    /// The answer to a request that has waited too long for the commit, if there is one. The records stay in the log,
    /// and take effect once they are committed.
    pub fn too_late(&mut self, error: ErrorCode) -> Option<(Ticket, Reply)> {
        match self {
            Then::Move { asker, .. } => Some(asker.take()?.answer(Err(error))),
            Then::Forget { .. } => None,
        }
    }
}

/// Markers to write into the partitions of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Markers {
    /// The transactional id.
    pub id: Str,
    /// The producer id.
    pub producer_id: i64,
    /// The producer epoch.
    pub epoch: i16,
    /// Whether that epoch follows the one of the transaction's records (`transaction.version` 2).
    pub ends_epoch: bool,
    /// Whether the transaction commits.
    pub commit: bool,
    /// The partitions that get a marker.
    pub partitions: BTreeSet<Partition>,
}

/// The outputs of one step, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Out {
    /// The answers that wait for nothing.
    pub replies: Vec<(Ticket, Reply)>,
    /// The records to append.
    pub writes: Vec<Write>,
    /// The markers to send.
    pub markers: Vec<Markers>,
    /// The alarms to set, or to cancel if there is no time.
    pub alarms: Vec<(Alarm, Option<Span>)>,
    /// Whether [`crate::Context::spare_id`] was given to a producer.
    pub took_id: bool,
    /// Whether a producer needed an id and there was none. The caller must provide one for the next attempt.
    pub wants_id: bool,
}

impl Out {
    pub(crate) fn answer(&mut self, asker: Asker, outcome: Result<(i64, i16), ErrorCode>) {
        self.replies.push(asker.answer(outcome));
    }
}
