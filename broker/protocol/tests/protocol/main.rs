//! Tests of the codec and its generator.

// The checks that the fuzz targets use as well.
#[allow(dead_code, reason = "the fuzz targets use the rest")]
#[path = "../../fuzz/src/oracle.rs"]
mod fuzz_oracle;
mod fuzz_seeds;
mod golden;
mod group_records;
mod hostile;
mod oracle;
mod promises;
mod round_trip;
mod table_errors;
mod transaction_records;
