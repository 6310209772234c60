//! The reader of CSV workloads.
#![no_main]

use tribunal_language::{Serializer, Source, parse_records};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    match parse_records(&Source::new("fuzz.csv", String::from_utf8_lossy(data)), Serializer::Bytes, None, None) {
        Ok(records) => assert!(!records.is_empty() && records.is_sorted_by_key(|record| record.timestamp_ms)),
        Err(mistakes) => assert!(mistakes.to_string().starts_with("error")),
    }
});
