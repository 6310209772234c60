//! A cycle of transactions, as a value that a report can draw.

use tribunal_contract::{NodeId, Time};

/// A transaction of a cycle, and its edge to the next one. The edge of the last one leads to the first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CycleStep {
    /// The process of the transaction.
    pub node: NodeId,
    /// The beginning of the transaction.
    pub began: Time,
    /// The kind of the edge, under Jepsen's name: `ww`, `wr`, `rw`, `process` or `realtime`.
    pub edge: &'static str,
    /// What the transaction does that puts it before the next: `writes orders/0 offset 2, which the next reads`.
    pub operation: String,
}
