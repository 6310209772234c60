//! The records of `__transaction_state`.

use proptest::prelude::*;
use tribunal_protocol::messages::transaction_log_value::PartitionsSchema;
use tribunal_protocol::messages::*;
use tribunal_protocol::*;

fn ongoing() -> TransactionRecord {
    let partitions = vec![PartitionsSchema { topic: "t".into(), partition_ids: vec![3] }];
    let value = TransactionLogValue {
        producer_id: 1_000,
        producer_epoch: 2,
        transaction_timeout_ms: 60_000,
        transaction_status: 1,
        transaction_partitions: Some(partitions),
        transaction_last_update_timestamp_ms: 5,
        transaction_start_timestamp_ms: 4,
        client_transaction_version: 2,
        ..Default::default()
    };
    TransactionRecord { id: "tx".into(), value: Some(value) }
}

#[test]
fn a_transaction_is_written_as_kafka_writes_it() {
    let (key, value) = ongoing().encode(1).unwrap();
    assert_eq!(&*key, b"\0\0\0\x02tx");
    let expected = b"\0\x01\0\0\0\0\0\0\x03\xe8\0\x02\0\0\xea\x60\x01\x02\x02t\x02\0\0\0\x03\0\
                     \0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x04\x01\x02\x02\0\x02";
    assert_eq!(value.as_deref(), Some(&expected[..]));
}

#[test]
fn a_transaction_before_flexible_records_is_written_as_kafka_writes_it() {
    let (key, value) = ongoing().encode(0).unwrap();
    let expected = b"\0\0\0\0\0\0\0\0\x03\xe8\0\x02\0\0\xea\x60\x01\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x03\
                     \0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x04";
    assert_eq!(value.as_deref(), Some(&expected[..]));
    let read = TransactionRecord::decode(key, value).unwrap().unwrap().value.unwrap();
    assert_eq!(read.client_transaction_version, 0);
}

#[test]
fn an_unknown_type_is_skipped_and_an_unknown_version_refused() {
    assert_eq!(TransactionRecord::decode(Bytes::from_static(b"\x00\x09anything"), None), Ok(None));
    let (key, _) = ongoing().encode(1).unwrap();
    let error = TransactionRecord::decode(key, Some(Bytes::from_static(b"\x00\x02"))).unwrap_err();
    assert_eq!(error.kind, DecodeErrorKind::UnsupportedVersion { version: 2 });
    assert!(TransactionRecord::decode(Bytes::from_static(b"\x00"), None).is_err());
}

proptest! {
    #[test]
    fn every_record_survives_a_round_trip(seed: u64, tombstone: bool) {
        let g = &mut Sampler::new(seed);
        let version = i16::from(g.bool());
        let id = TransactionLogKey::sample(g, 0).transactional_id;
        let value = (!tombstone).then(|| TransactionLogValue::sample(g, version));
        let record = TransactionRecord { id, value };
        let (key, value) = record.encode(version).unwrap();
        prop_assert_eq!(TransactionRecord::decode(key, value), Ok(Some(record)));
    }

    #[test]
    fn a_truncated_value_is_an_error_and_a_rotten_one_no_panic(seed: u64, at: usize, bits in 1u8..) {
        let g = &mut Sampler::new(seed);
        let record = TransactionRecord { id: "t".into(), value: Some(TransactionLogValue::sample(g, 1)) };
        let (key, value) = record.encode(1).unwrap();
        let mut value = value.unwrap().to_vec();
        let at = at % value.len();
        value[at] ^= bits;
        if let Ok(Some(read)) = TransactionRecord::decode(key.clone(), Some(value.clone().into())) {
            prop_assert!(read.encode(1).is_ok());
        }
        value[at] ^= bits;
        value.truncate(at);
        prop_assert!(TransactionRecord::decode(key, Some(value.into())).is_err());
    }
}
