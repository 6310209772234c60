//! What is known of each send, by its producer and its id.

use tribunal_contract::NodeId;

use tribunal_contract::Lookup;

/// A producer that starts again uses its ids again, and its entries then replace those of its earlier process.
pub(super) type ById<T> = Lookup<(NodeId, u64), T>;
