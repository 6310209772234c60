//! Indexes: what they hold, when they end a segment, and what they save.

use crate::common::{DIR, TestDisk, batch, fill, small, sync};
use tribunal_contract::Time;
use tribunal_log::*;
use tribunal_records::{BatchBuilder, BatchOptions};

/// The offset index and the time index of the first segment.
fn indexes(disk: &TestDisk) -> [Vec<u8>; 2] {
    ["index", "timeindex"].map(|kind| disk.contents(&format!("{DIR}/{:020}.{kind}", 0)).unwrap())
}

/// One large segment, with an entry for every batch but the first.
fn dense() -> LogConfig {
    LogConfig { segment_bytes: 1 << 30, index_interval_bytes: 1, ..small() }
}

#[test]
fn a_full_index_ends_its_segment() {
    // The time index grows only with the timestamps, and keeps its last entry for the end of the segment.
    for (step, sizes) in [(0, [48, 12]), (1, [24, 36])] {
        let disk = &mut TestDisk::default();
        let mut log = Log::create(DIR, LogConfig { segment_index_bytes: 48, ..dense() }, 0, disk).unwrap();
        for n in 0..10 {
            log.append_as_leader(batch(0, -1, 1, 5 + n * step, 4), 1, Time(0), disk).unwrap();
        }
        assert_eq!(indexes(disk).map(|file| file.len()), sizes);
    }
}

#[test]
fn an_offset_that_an_index_cannot_hold_begins_a_segment() {
    let most = i64::from(i32::MAX);
    for (offset, segments) in [(most - 1, 1), (most, 1), (most + 1, 2)] {
        let disk = &mut TestDisk::default();
        let mut log = Log::create(DIR, LogConfig { gaps: true, ..dense() }, 0, disk).unwrap();
        for base in [0, offset] {
            log.append_as_follower(batch(base, 1, 1, 5, 4), disk, |_| {}).unwrap();
        }
        assert_eq!(log.segment_base_offsets().count(), segments, "{offset}");
        assert_eq!(log.read(offset, 1, i64::MAX, true, disk), Ok(batch(offset, 1, 1, 5, 4)));
    }
}

#[test]
fn the_time_index_names_the_first_batch_with_a_timestamp() {
    let disk = &mut TestDisk::default();
    let mut log = Log::create(DIR, dense(), 0, disk).unwrap();
    for _ in 0..3 {
        log.append_as_leader(batch(0, -1, 1, 5, 4), 1, Time(0), disk).unwrap();
    }
    assert_eq!(indexes(disk)[1], [&5i64.to_be_bytes()[..], &0u32.to_be_bytes()].concat());
}

#[test]
fn a_truncated_log_has_the_indexes_of_one_that_was_never_longer() {
    let cut = |written: usize, kept: usize| {
        let disk = &mut TestDisk::default();
        let mut log = Log::create(DIR, dense(), 0, disk).unwrap();
        fill(&mut log, 1, written, disk);
        log.truncate_to(2 * kept as i64, disk).unwrap();
        indexes(disk)
    };
    for kept in 1..8 {
        assert_eq!(cut(8, kept), cut(kept, kept), "{kept}");
    }
}

#[test]
fn a_read_near_the_end_of_a_segment_does_not_read_the_segment() {
    for closed in [false, true] {
        let disk = &mut TestDisk::default();
        let mut log = Log::create(DIR, LogConfig { index_interval_bytes: 4096, ..dense() }, 0, disk).unwrap();
        fill(&mut log, 1, 30_000, disk);
        if closed {
            log.roll(disk).unwrap();
        }
        disk.bytes_read = 0;
        log.read(59_990, 1, i64::MAX, true, disk).unwrap();
        assert!(disk.bytes_read < log.size() as usize / 10, "{} bytes, closed: {closed}", disk.bytes_read);
    }
}

#[test]
fn a_truncation_finds_its_producers_without_reading_what_a_snapshot_covers() {
    let disk = &mut TestDisk::default();
    let config = LogConfig { index_interval_bytes: 4096, ..dense() };
    let mut log = Log::create(DIR, config, 0, disk).unwrap();
    let append = |log: &mut Log, base_sequence, disk: &mut TestDisk| {
        let options = BatchOptions { producer_id: 7, producer_epoch: 0, base_sequence, ..BatchOptions::default() };
        let mut builder = BatchBuilder::new(options);
        builder.append(1, None, Some(b"paid"), &[]);
        log.append_as_leader(builder.build(), 1, Time(0), disk).unwrap();
    };
    fill(&mut log, 1, 30_000, disk);
    append(&mut log, 0, disk);
    // A clean stop leaves a snapshot in the middle of the segment.
    log.prepare_close(disk).unwrap();
    sync(&mut log, disk);
    log.close(disk);
    let (mut log, _) =
        Log::open(DIR, config, Checkpoints { clean: true, ..Checkpoints::default() }, disk, |_| {}).unwrap();
    append(&mut log, 1, disk);
    let (end, producers) = (log.end_offset(), log.producers().clone());
    append(&mut log, 2, disk);
    disk.bytes_read = 0;
    log.truncate_to(end, disk).unwrap();
    assert_eq!(*log.producers(), producers);
    assert!(disk.bytes_read < log.size() as usize / 10, "{} bytes", disk.bytes_read);
}
