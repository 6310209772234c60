//! The records of `__consumer_offsets`.

use proptest::prelude::*;
use tribunal_protocol::messages::*;
use tribunal_protocol::*;

fn key() -> OffsetCommitKey {
    OffsetCommitKey { group: "g".into(), topic: "t".into(), partition: 3 }
}

#[test]
fn an_offset_is_written_as_kafka_writes_it() {
    let value = OffsetCommitValue {
        offset: 42,
        leader_epoch: 7,
        metadata: "m".into(),
        commit_timestamp: 1_000,
        ..OffsetCommitValue::default()
    };
    let (written, body) = GroupRecord::Offset(key(), Some(value)).encode().unwrap();
    assert_eq!(&*written, b"\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x03");
    let expected = b"\x00\x04\0\0\0\0\0\0\0\x2a\0\0\0\x07\x02m\0\0\0\0\0\0\x03\xe8\0";
    assert_eq!(body.as_deref(), Some(&expected[..]));
}

#[test]
fn an_offset_that_kafka_0_8_committed_is_read() {
    let value = Bytes::from_static(b"\x00\x00\0\0\0\0\0\0\0\x2a\x00\x01m\0\0\0\0\0\0\x03\xe8");
    let read = GroupRecord::decode(Bytes::from_static(b"\x00\x00\x00\x01g\x00\x01t\x00\x00\x00\x03"), Some(value));
    let offset = OffsetCommitValue { offset: 42, metadata: "m".into(), commit_timestamp: 1_000, ..Default::default() };
    assert_eq!(read, Ok(Some(GroupRecord::Offset(key(), Some(offset)))));
}

#[test]
fn a_member_that_is_not_classic_says_so_in_a_tag() {
    let record = GroupRecord::ConsumerMember(Default::default(), Some(Default::default()));
    let (key, value) = record.encode().unwrap();
    // There is one tagged field: tag 0, of one byte, which is null.
    assert!(value.as_ref().unwrap().ends_with(&[1, 0, 1, 0]), "{value:?}");
    assert_eq!(GroupRecord::decode(key, value), Ok(Some(record)));
}

#[test]
fn an_unknown_type_is_skipped_and_an_unknown_version_refused() {
    assert_eq!(GroupRecord::decode(Bytes::from_static(b"\x00\x09anything"), None), Ok(None));
    let (key, _) = GroupRecord::Offset(key(), None).encode().unwrap();
    let error = GroupRecord::decode(key, Some(Bytes::from_static(b"\x00\x05"))).unwrap_err();
    assert_eq!(error.kind, DecodeErrorKind::UnsupportedVersion { version: 5 });
    assert!(GroupRecord::decode(Bytes::from_static(b"\x00"), None).is_err());
}

proptest! {
    #[test]
    fn every_record_survives_a_round_trip(seed: u64, tombstone: bool) {
        let g = &mut Sampler::new(seed);
        let mut offset = OffsetCommitValue::sample(g, 4);
        if g.bool() {
            // Only version 1 carries an expiry time. Later versions carry other fields instead.
            offset = OffsetCommitValue::sample(g, 1);
        }
        let records = [
            GroupRecord::Offset(OffsetCommitKey::sample(g, 0), (!tombstone).then_some(offset)),
            GroupRecord::Group(
                GroupMetadataKey::sample(g, 0),
                (!tombstone).then(|| GroupMetadataValue::sample(g, 3)),
            ),
            GroupRecord::ConsumerGroup(
                ConsumerGroupMetadataKey::sample(g, 0),
                (!tombstone).then(|| ConsumerGroupMetadataValue::sample(g, 0)),
            ),
            GroupRecord::PartitionMetadata(
                ConsumerGroupPartitionMetadataKey::sample(g, 0),
                (!tombstone).then(|| ConsumerGroupPartitionMetadataValue::sample(g, 0)),
            ),
            GroupRecord::ConsumerMember(
                ConsumerGroupMemberMetadataKey::sample(g, 0),
                (!tombstone).then(|| ConsumerGroupMemberMetadataValue::sample(g, 0)),
            ),
            GroupRecord::TargetEpoch(
                ConsumerGroupTargetAssignmentMetadataKey::sample(g, 0),
                (!tombstone).then(|| ConsumerGroupTargetAssignmentMetadataValue::sample(g, 0)),
            ),
            GroupRecord::TargetAssignment(
                ConsumerGroupTargetAssignmentMemberKey::sample(g, 0),
                (!tombstone).then(|| ConsumerGroupTargetAssignmentMemberValue::sample(g, 0)),
            ),
            GroupRecord::CurrentAssignment(
                ConsumerGroupCurrentMemberAssignmentKey::sample(g, 0),
                (!tombstone).then(|| ConsumerGroupCurrentMemberAssignmentValue::sample(g, 0)),
            ),
            GroupRecord::RegularExpression(
                ConsumerGroupRegularExpressionKey::sample(g, 0),
                (!tombstone).then(|| ConsumerGroupRegularExpressionValue::sample(g, 0)),
            ),
        ];
        for record in records {
            let (key, value) = record.encode().unwrap();
            prop_assert_eq!(GroupRecord::decode(key, value), Ok(Some(record)));
        }
    }

    #[test]
    fn a_truncated_value_is_an_error_and_a_rotten_one_no_panic(seed: u64, at: usize, bits in 1u8..) {
        let g = &mut Sampler::new(seed);
        let record = GroupRecord::Group(GroupMetadataKey::sample(g, 0), Some(GroupMetadataValue::sample(g, 3)));
        let (key, value) = record.encode().unwrap();
        let mut value = value.unwrap().to_vec();
        let at = at % value.len();
        value[at] ^= bits;
        if let Ok(Some(read)) = GroupRecord::decode(key.clone(), Some(value.clone().into())) {
            prop_assert!(read.encode().is_ok());
        }
        value[at] ^= bits;
        value.truncate(at);
        prop_assert!(GroupRecord::decode(key, Some(value.into())).is_err());
    }
}
