//! The requests that a correct library does not send. The error that a broker returns for one excuses nothing.

/// What a library has done to cause an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mistake {
    /// It followed a commit with an abort of the same transaction, or the reverse.
    ChangedDecision,
    /// It sent EndTxn although no coordinator had added anything to its transaction.
    EndWithoutTransaction,
    /// A broker refused its request as invalid.
    MalformedRequest,
    /// Its batch did not follow any batch that it had sent.
    SkippedSequenceNumber,
    /// It wrote records or offsets that it had not added to its transaction.
    WriteOutsideTransaction,
}

impl Mistake {
    /// The end of a sentence on what has failed.
    pub(super) fn clause(self) -> String {
        let (error, how) = match self {
            Mistake::ChangedDecision => ("INVALID_TXN_STATE", "both committing and aborting a transaction"),
            Mistake::EndWithoutTransaction => ("INVALID_TXN_STATE", "ending a transaction that it had not begun"),
            Mistake::MalformedRequest => ("INVALID_REQUEST", "sending a malformed request"),
            Mistake::SkippedSequenceNumber => ("OUT_OF_ORDER_SEQUENCE_NUMBER", "skipping a sequence number"),
            Mistake::WriteOutsideTransaction => {
                ("INVALID_TXN_STATE", "writing what it had not added to its transaction")
            }
        };
        format!("after {error}, which it caused by {how}")
    }
}
