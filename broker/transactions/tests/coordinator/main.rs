//! Tests of the transaction coordinator.

mod common;
mod machine;
mod transactions;
