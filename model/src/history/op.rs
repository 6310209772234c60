//! The operations of clients.

use tribunal_common::TransactionOutcome;
use tribunal_contract::{NodeId, Time};

use super::values::ValueRef;

/// Index of a partition in a history, or in an excerpt of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionRef(pub(super) u32);

impl PartitionRef {
    /// The index in a list that has an entry for each partition.
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

/// One operation of a client. `V` stands for a key or a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Op<V = ValueRef> {
    /// Time at which the client reported it. All records of one poll have the same time.
    pub at: Time,
    /// The client.
    pub node: NodeId,
    /// The operation.
    pub kind: OpKind<V>,
}

/// [`tribunal_common::ClientObs`] in compact form: partitions, keys and values are indices into the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)] // The fields are those of `ClientObs`.
pub enum OpKind<V = ValueRef> {
    Acknowledged { id: u64, partition: PartitionRef, offset: i64 },
    Assigned { partition: PartitionRef, offset: i64 },
    Failed { id: u64, error: i16, definite: bool },
    Polled { partition: PartitionRef, offset: i64, timestamp: i64, key: V, value: V },
    Reset { partition: PartitionRef, offset: i64, truncated: bool },
    Retried { partition: PartitionRef, error: i16 },
    Send { id: u64, partition: PartitionRef, key: V, value: V },
    TransactionBegun { number: u64 },
    TransactionEnded { number: u64, outcome: TransactionOutcome },
}

impl<V> OpKind<V> {
    /// Replaces the reference to its partition, and then those to its key and its value.
    #[inline]
    pub(super) fn map<W>(
        self,
        place: impl Fn(PartitionRef) -> PartitionRef,
        mut convert: impl FnMut(V) -> W,
    ) -> OpKind<W> {
        use OpKind::*;
        match self {
            Acknowledged { id, partition, offset } => Acknowledged { id, partition: place(partition), offset },
            Assigned { partition, offset } => Assigned { partition: place(partition), offset },
            Failed { id, error, definite } => Failed { id, error, definite },
            Polled { partition, offset, timestamp, key, value } => {
                Polled { partition: place(partition), offset, timestamp, key: convert(key), value: convert(value) }
            }
            Reset { partition, offset, truncated } => Reset { partition: place(partition), offset, truncated },
            Retried { partition, error } => Retried { partition: place(partition), error },
            Send { id, partition, key, value } => {
                Send { id, partition: place(partition), key: convert(key), value: convert(value) }
            }
            TransactionBegun { number } => TransactionBegun { number },
            TransactionEnded { number, outcome } => TransactionEnded { number, outcome },
        }
    }
}
