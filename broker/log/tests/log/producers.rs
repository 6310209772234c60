//! The state of a log's producers, and the snapshot file.

use crate::common::{DIR, TestDisk, batch, small, sync};
use bytes::Bytes;
use proptest::prelude::*;
use tribunal_contract::{Disk, Time};
use tribunal_log::*;
use tribunal_records::{BatchHeader, sent_by};

fn write(log: &mut Log, producer: i64, epoch: i16, sequence: i32, records: usize, disk: &mut TestDisk) {
    let batch = sent_by(batch(0, -1, records, log.end_offset() * 10, 4), producer, epoch, sequence);
    log.append_as_leader(batch, 1, Time(0), disk).unwrap();
}

fn ask(log: &Log, producer: i64, epoch: i16, sequence: i32, records: usize) -> Result<Option<i64>, SequenceError> {
    let header = BatchHeader::parse(&sent_by(batch(0, -1, records, 0, 4), producer, epoch, sequence)).unwrap();
    log.producers().check(&header).map(|known| known.map(|known| known.first_offset))
}

#[test]
fn the_last_five_batches_are_recognized_as_duplicates() {
    let disk = &mut TestDisk::default();
    let mut log = Log::create(DIR, small(), 0, disk).unwrap();
    for n in 0..7 {
        write(&mut log, 9, 0, n * 2, 2, disk);
    }
    for n in 2..7 {
        assert_eq!(ask(&log, 9, 0, n * 2, 2), Ok(Some(i64::from(n) * 2)));
    }
    assert_eq!(ask(&log, 9, 0, 2, 2), Err(SequenceError::OutOfOrder));
    // With the same first sequence number and another number of records, it is another batch.
    assert_eq!(ask(&log, 9, 0, 12, 1), Err(SequenceError::OutOfOrder));
    assert_eq!(ask(&log, 9, 0, 14, 1), Ok(None));
    assert_eq!(ask(&log, 9, 0, 15, 1), Err(SequenceError::OutOfOrder));
}

#[test]
fn a_new_epoch_begins_at_zero_and_fences_the_old_one() {
    let disk = &mut TestDisk::default();
    let mut log = Log::create(DIR, small(), 0, disk).unwrap();
    write(&mut log, 9, 3, 0, 2, disk);
    assert_eq!(ask(&log, 9, 2, 2, 1), Err(SequenceError::OldEpoch));
    assert_eq!(ask(&log, 9, 4, 2, 1), Err(SequenceError::OutOfOrder));
    assert_eq!(ask(&log, 9, 4, 0, 1), Ok(None));
    write(&mut log, 9, 4, 0, 1, disk);
    assert_eq!(ask(&log, 9, 3, 0, 2), Err(SequenceError::OldEpoch));
}

#[test]
fn an_unknown_producer_may_begin_anywhere() {
    let disk = &mut TestDisk::default();
    let log = Log::create(DIR, small(), 0, disk).unwrap();
    assert_eq!(ask(&log, 9, 5, 77, 1), Ok(None));
}

#[test]
fn sequence_numbers_wrap_to_zero() {
    let disk = &mut TestDisk::default();
    let mut log = Log::create(DIR, small(), 0, disk).unwrap();
    write(&mut log, 9, 0, i32::MAX, 1, disk);
    assert_eq!(ask(&log, 9, 0, 0, 1), Ok(None));
    write(&mut log, 9, 0, 0, 3, disk);
    // This batch wraps in its middle.
    let mut log = Log::create("other-0", small(), 0, disk).unwrap();
    write(&mut log, 9, 0, i32::MAX - 1, 4, disk);
    assert_eq!(ask(&log, 9, 0, 2, 1), Ok(None));
    assert_eq!(ask(&log, 9, 0, i32::MAX - 1, 4), Ok(Some(0)));
}

#[test]
fn silent_producers_expire() {
    let disk = &mut TestDisk::default();
    let mut log = Log::create(DIR, small(), 0, disk).unwrap();
    write(&mut log, 1, 0, 0, 1, disk);
    write(&mut log, 2, 0, 0, 1, disk);
    // Their timestamps are 0 and 10.
    log.expire_producers(Time(109_000_000), 100);
    assert_eq!(log.producers().iter().map(|(id, _)| id).collect::<Vec<_>>(), [2]);
}

#[test]
fn a_rotten_snapshot_is_rebuilt_from_the_batches() {
    for rot in [&b""[..], b"\0\x01", b"\0\x02abcdefgh", &[0; 200]] {
        let disk = &mut TestDisk::default();
        let mut log = Log::create(DIR, small(), 0, disk).unwrap();
        write(&mut log, 9, 0, 0, 2, disk);
        log.roll(disk).unwrap();
        write(&mut log, 9, 0, 2, 2, disk);
        log.prepare_close(disk).unwrap();
        sync(&mut log, disk);
        let before = log.producers().clone();
        let paths: Vec<_> = disk.paths().into_iter().filter(|path| path.ends_with(".snapshot")).collect();
        assert_eq!(paths, ["orders-0/00000000000000000002.snapshot", "orders-0/00000000000000000004.snapshot"]);
        for path in paths {
            let file = disk.create(&path).unwrap();
            disk.append(file, Bytes::copy_from_slice(rot)).unwrap();
        }
        let (again, _) =
            Log::open(DIR, small(), Checkpoints { clean: true, ..Checkpoints::default() }, disk, |_| {}).unwrap();
        assert_eq!(again.producers(), &before);
    }
}

#[test]
fn a_log_without_producers_has_no_snapshots() {
    let disk = &mut TestDisk::default();
    let mut log = Log::create(DIR, small(), 0, disk).unwrap();
    crate::common::fill(&mut log, 1, 40, disk);
    log.prepare_close(disk).unwrap();
    assert!(log.segment_base_offsets().count() > 2);
    assert!(disk.paths().iter().all(|path| !path.ends_with(".snapshot")));
}

/// The file that Kafka 4.1.1 wrote for producer 1000 in epoch 0 after three batches of one record. `kafka-dump-log`
/// shows it as lastSequence 2, lastOffset 2, offsetDelta 0, timestamp 1700000000000, coordinatorEpoch -1.
#[test]
fn the_snapshot_has_kafkas_format() {
    let disk = &mut TestDisk::default();
    let mut log = Log::create(DIR, small(), 0, disk).unwrap();
    write(&mut log, 1000, 0, 0, 1, disk);
    let bytes = encode_snapshot(log.producers());
    assert_eq!(bytes.len(), 10 + 46);
    assert_eq!(&bytes[..2], &[0, 1]);
    assert_eq!(bytes[2..6], crc_fast::crc32_iscsi(&bytes[6..]).to_be_bytes());
    assert_eq!(&bytes[6..10], &[0, 0, 0, 1]);
    assert_eq!(bytes[10..18], 1000i64.to_be_bytes());
    assert_eq!(bytes[18..20], 0i16.to_be_bytes());
    assert_eq!(bytes[20..24], 0i32.to_be_bytes());
    assert_eq!(bytes[24..32], 0i64.to_be_bytes());
    assert_eq!(bytes[32..36], 0i32.to_be_bytes());
    assert_eq!(bytes[36..44], 0i64.to_be_bytes());
    assert_eq!(bytes[44..48], (-1i32).to_be_bytes());
    assert_eq!(bytes[48..56], (-1i64).to_be_bytes());
}

proptest! {
    #[test]
    fn a_snapshot_survives_a_round_trip(writes in prop::collection::vec((0i64..6, 1usize..4, any::<bool>()), 0..60)) {
        let disk = &mut TestDisk::default();
        let mut log = Log::create(DIR, small(), 0, disk).unwrap();
        let mut next = [(0i16, 0i32); 6];
        for (producer, records, new_epoch) in writes {
            let (epoch, sequence) = &mut next[producer as usize];
            if new_epoch {
                (*epoch, *sequence) = (*epoch + 1, 0);
            }
            write(&mut log, producer, *epoch, *sequence, records, disk);
            *sequence += records as i32;
        }
        prop_assert_eq!(&decode_snapshot(&encode_snapshot(log.producers())).unwrap(), log.producers());
    }

    #[test]
    fn no_bytes_make_the_decoder_panic(bytes in prop::collection::vec(any::<u8>(), 0..300), sound in any::<bool>()) {
        let mut bytes = bytes;
        if sound && bytes.len() > 10 {
            bytes[..2].copy_from_slice(&[0, 1]);
            let crc = crc_fast::crc32_iscsi(&bytes[6..]);
            bytes[2..6].copy_from_slice(&crc.to_be_bytes());
        }
        if let Ok(producers) = decode_snapshot(&bytes) {
            prop_assert_eq!(decode_snapshot(&encode_snapshot(&producers)).unwrap(), producers);
        }
    }
}
