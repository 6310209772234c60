//! A log's folder: what it tells about the log, and that no file stays behind or open.

use crate::common::{DIR, OP, TestDisk, fill, small, sync};
use tribunal_contract::Time;
use tribunal_log::*;

/// Offsets 0 to 59 in several segments, all of them durable.
fn filled(disk: &mut TestDisk) -> Log {
    let mut log = Log::create(DIR, small(), 0, disk).unwrap();
    fill(&mut log, 1, 30, disk);
    sync(&mut log, disk);
    log
}

fn open(clean: bool, disk: &mut TestDisk) -> Log {
    Log::open(DIR, small(), Checkpoints { clean, ..Checkpoints::default() }, disk, |_| {}).unwrap().0
}

#[test]
fn a_survey_agrees_with_the_log() {
    let disk = &mut TestDisk::default();
    let mut log = filled(disk);
    log.delete_records_before(25);
    assert_eq!(log.retain(Time(0), 60, disk), Ok(1));
    let start = log.segment_base_offsets().next().unwrap();
    assert_eq!(Survey::of(DIR, disk), Ok(Survey { start, end: 60, bytes: log.size() }));
}

#[test]
fn a_log_start_is_restored_as_far_as_the_folder_confirms_it() {
    for (checkpointed, restored) in [(0, 0), (7, 7), (9, 9), (30, 9)] {
        let disk = &mut TestDisk::default();
        let mut log = filled(disk);
        log.delete_records_before(9);
        sync(&mut log, disk);
        disk.crash();
        let first = Log::first_epoch_on_disk(DIR, disk).unwrap();
        let mut log = open(false, disk);
        let before_a_truncation = Some(EpochEntry { epoch: 0, start_offset: 9 });
        assert_eq!(log.restore_start(checkpointed, before_a_truncation, disk), Ok(false));
        assert_eq!(log.restore_start(checkpointed, first, disk), Ok(restored > 0));
        assert_eq!(log.start_offset(), restored);
    }
}

#[test]
fn a_written_log_start_outlives_a_later_one_in_another_epoch() {
    let disk = &mut TestDisk::default();
    let mut log = filled(disk);
    fill(&mut log, 2, 5, disk);
    log.delete_records_before(64);
    sync(&mut log, disk);
    disk.crash();
    let first = Log::first_epoch_on_disk(DIR, disk).unwrap();
    let mut log = open(false, disk);
    assert_eq!((log.restore_start(9, first, disk), log.start_offset()), (Ok(true), 9));
}

#[test]
fn a_closed_segment_that_is_truncated_keeps_the_rest_of_its_index() {
    let disk = &mut TestDisk::default();
    let mut log = filled(disk);
    let index = |disk: &TestDisk| disk.contents(&format!("{DIR}/{:020}.index", 0)).unwrap();
    let before = index(disk);
    assert_eq!(log.truncate_to(10, disk), Ok(10));
    let after = index(disk);
    assert!((1..before.len()).contains(&after.len()) && before.starts_with(&after), "{after:?} of {before:?}");
}

#[test]
fn truncated_segments_keep_their_files_until_a_sync_or_a_recovery() {
    let cut = |disk: &TestDisk| disk.paths().iter().filter(|path| path.contains(".log.cut")).count();
    for crashes in [false, true] {
        let disk = &mut TestDisk::default();
        let mut log = filled(disk);
        // Each segment has the name of the one before it.
        for epoch in 2..5 {
            log.roll(disk).unwrap();
            fill(&mut log, epoch, 1, disk);
            log.truncate_to(58, disk).unwrap();
            fill(&mut log, epoch, 1, disk);
        }
        let at_60 = disk.paths().into_iter().filter(|path| path.contains("060.log.cut"));
        assert_eq!(at_60.count(), 3);
        if crashes {
            disk.crash();
            log = open(false, disk);
        }
        assert_eq!((sync(&mut log, disk), cut(disk)), (60, 0));
    }
}

#[test]
fn an_index_without_its_segment_is_removed() {
    for (clean, kind) in
        [false, true].into_iter().flat_map(|clean| ["index", "timeindex", "txnindex"].map(|kind| (clean, kind)))
    {
        let disk = &mut TestDisk::default();
        let mut log = filled(disk);
        log.prepare_close(disk).unwrap();
        sync(&mut log, disk);
        log.close(disk);
        // Version 0, and a transaction of producer 7 from offset 3 to 4.
        let entry = [&[0; 2][..], &[7i64, 3, 4, 5].map(i64::to_be_bytes).concat()].concat();
        let orphan = format!("{DIR}/{:020}.{kind}", 3);
        disk.edit(&orphan, |bytes| bytes.clone_from(&entry));
        assert_eq!(open(clean, disk).end_offset(), 60);
        assert_eq!(disk.contents(&orphan), None, "{kind}, clean: {clean}");
    }
}

#[test]
fn a_log_that_is_closed_at_any_step_of_a_sync_leaves_no_file_open() {
    for steps in 0..10 {
        let disk = &mut TestDisk::default();
        let mut log = filled(disk);
        log.truncate_to(30, disk).unwrap();
        fill(&mut log, 2, 20, disk);
        log.start_sync(OP, disk).unwrap();
        for _ in 0..steps {
            let Some((op, result)) = disk.complete() else { break };
            log.synced(op, result, disk).unwrap();
        }
        log.close(disk);
        assert_eq!(disk.handles(), 0, "{steps}");
    }
}
