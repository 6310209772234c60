//! The consequences of errors for a transaction, as Kafka's clients sort them.

use tribunal_protocol::{ApiKey, ErrorCode};

/// The consequence of a batch that has failed for good.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Severity {
    /// The transaction must be aborted.
    Abortable,
    /// The producer cannot continue.
    Fatal,
}

/// The consequence of an error for a request about the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Send the request again. If `find`, look for the coordinator first.
    Retry { find: bool },
    /// The transaction must be aborted.
    Abortable,
    /// The producer cannot continue.
    Fatal,
}

/// `INVALID_PRODUCER_EPOCH` of a leader is abortable: only the coordinator knows whether the producer is fenced.
pub(crate) fn of_batch(error: ErrorCode) -> Severity {
    match error {
        ErrorCode::ClusterAuthorizationFailed
        | ErrorCode::TransactionalIdAuthorizationFailed
        | ErrorCode::ProducerFenced
        | ErrorCode::UnsupportedVersion
        | ErrorCode::InvalidProducerIdMapping => Severity::Fatal,
        _ => Severity::Abortable,
    }
}

pub(crate) fn of_request(error: ErrorCode) -> Verdict {
    match error {
        ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::RequestTimedOut
        | ErrorCode::NetworkException => Verdict::Retry { find: true },
        error if error.is_retriable() => Verdict::Retry { find: false },
        ErrorCode::TransactionAbortable
        | ErrorCode::UnknownProducerId
        | ErrorCode::OperationNotAttempted
        | ErrorCode::TopicAuthorizationFailed
        | ErrorCode::GroupAuthorizationFailed
        | ErrorCode::FencedInstanceId
        | ErrorCode::UnknownMemberId
        | ErrorCode::IllegalGeneration => Verdict::Abortable,
        _ => Verdict::Fatal,
    }
}

/// Whether a transactional producer cannot continue after a response with this error.
pub fn is_fatal_for_producer(api: ApiKey, error: ErrorCode) -> bool {
    match api {
        ApiKey::Produce => of_batch(error) == Severity::Fatal,
        _ => of_request(error) == Verdict::Fatal,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_coordinator_fences_and_a_leader_does_not() {
        assert_eq!(of_request(ErrorCode::InvalidProducerEpoch), Verdict::Fatal);
        assert_eq!(of_request(ErrorCode::ProducerFenced), Verdict::Fatal);
        assert_eq!(of_batch(ErrorCode::InvalidProducerEpoch), Severity::Abortable);
        assert_eq!(of_batch(ErrorCode::ProducerFenced), Severity::Fatal);
    }

    #[test]
    fn a_late_member_aborts_and_a_busy_coordinator_is_asked_again() {
        assert_eq!(of_request(ErrorCode::IllegalGeneration), Verdict::Abortable);
        assert_eq!(of_request(ErrorCode::ConcurrentTransactions), Verdict::Retry { find: false });
        for error in
            [ErrorCode::CoordinatorLoadInProgress, ErrorCode::UnknownTopicOrPartition, ErrorCode::NotEnoughReplicas]
        {
            assert_eq!(of_request(error), Verdict::Retry { find: false });
        }
        assert_eq!(of_request(ErrorCode::NotCoordinator), Verdict::Retry { find: true });
        assert_eq!(of_request(ErrorCode::InvalidTxnState), Verdict::Fatal);
    }
}
