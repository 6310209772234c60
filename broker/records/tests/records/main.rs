//! Tests of record batches.

mod common;
mod compression;
mod hostile;
mod oracle;
mod round_trip;
