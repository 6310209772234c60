//! Recovery begins at the recovery point, unless anything speaks against it.

use crate::common::{DIR, OP, TestDisk, contents, fill, small, sync};
use crate::recovery::{open, path, synced_log};
use tribunal_contract::{Disk, DiskError, Time};
use tribunal_log::*;

fn point_file() -> String {
    format!("{DIR}/{RECOVERY_POINT}")
}

/// The file of a recovery point with another offset.
pub(crate) fn raised(file: &[u8], offset: i64) -> Vec<u8> {
    let fingerprint = file.rsplit(|byte| *byte == b' ').next().unwrap();
    [format!("0\n1\n{offset} ").as_bytes(), fingerprint].concat()
}

/// A synced log whose point is at its last segment, with the base offsets of its segments.
fn log_with_point(disk: &mut TestDisk) -> (Log, Vec<i64>) {
    let (mut log, bases) = synced_log(disk);
    log.move_recovery_point(80, disk).unwrap();
    assert_eq!(log.recovery_point(), bases.last().copied());
    (log, bases)
}

/// Tears a batch in the middle of a segment, where only a scan finds it.
fn tear(base: i64, disk: &mut TestDisk) {
    disk.edit(&path(base, "log"), |file| file[400..420].fill(0xee));
}

#[test]
fn recovery_reads_only_from_the_point_on_however_often_the_process_dies() {
    let disk = &mut TestDisk::default();
    let (log, bases) = log_with_point(disk);
    let (all, epochs) = (contents(&log, disk), log.epochs().clone());
    for _ in 0..2 {
        let (log, report) = open(disk);
        assert_eq!((report.from_point, Some(&report.scanned_from)), (true, bases.last()));
        assert_eq!((contents(&log, disk), log.epochs()), (all.clone(), &epochs));
    }
}

#[test]
fn the_point_outlives_a_clean_restart() {
    let disk = &mut TestDisk::default();
    let (mut log, bases) = log_with_point(disk);
    log.prepare_close(disk).unwrap();
    sync(&mut log, disk);
    disk.crash();
    Log::open(DIR, small(), Checkpoints { clean: true, ..Checkpoints::default() }, disk, |_| {}).unwrap();
    assert_eq!(Some(&open(disk).1.scanned_from), bases.last());
}

#[test]
fn the_point_does_not_pass_the_high_watermark() {
    let disk = &mut TestDisk::default();
    let (mut log, bases) = synced_log(disk);
    log.move_recovery_point(bases[1] - 1, disk).unwrap();
    assert_eq!(log.recovery_point(), None);
    log.move_recovery_point(bases[3] - 1, disk).unwrap();
    assert_eq!(log.recovery_point(), Some(bases[2]));
}

#[test]
fn a_wrong_point_hides_no_torn_batch() {
    let mut whole = TestDisk::default();
    let (mut log, bases) = synced_log(&mut whole);
    log.move_recovery_point(bases[1], &mut whole).unwrap();
    tear(bases[1], &mut whole);
    let good = whole.contents(&point_file()).unwrap();
    let flipped = (0..good.len() * 8).map(|bit| {
        let mut file = good.clone();
        file[bit / 8] ^= 1 << (bit % 8);
        file
    });
    let cut = (0..good.len()).map(|len| good[..len].to_vec());
    for wrong in flipped.chain(cut).chain((0..90).map(|offset| raised(&good, offset))) {
        let disk = &mut whole.clone();
        disk.edit(&point_file(), |file| file.clone_from(&wrong));
        assert!(open(disk).0.end_offset() < bases[2], "{:?}", String::from_utf8_lossy(&wrong));
    }
}

#[test]
fn the_point_of_a_history_that_was_truncated_hides_no_torn_batch() {
    let disk = &mut TestDisk::default();
    let (mut log, bases) = log_with_point(disk);
    let old = disk.contents(&point_file()).unwrap();
    log.truncate_to(bases[1], disk).unwrap();
    assert_eq!(disk.contents(&point_file()), None);
    // Only the epoch differs: the segments have the same names, sizes and checksums.
    fill(&mut log, 4, (80 - bases[1] as usize) / 2, disk);
    assert_eq!(log.segment_base_offsets().collect::<Vec<_>>(), bases);
    sync(&mut log, disk);
    disk.edit(&point_file(), |file| file.clone_from(&old));
    tear(bases[1], disk);
    assert!(open(disk).0.end_offset() < bases[2]);
    assert_eq!(disk.contents(&point_file()), None);
}

#[test]
fn rot_below_the_point_is_found_once_the_point_is_dropped() {
    let disk = &mut TestDisk::default();
    let (_, bases) = log_with_point(disk);
    tear(bases[1], disk);
    let (mut log, _) = open(disk);
    assert_eq!(log.end_offset(), 80);
    log.drop_recovery_point(disk).unwrap();
    assert!(open(disk).0.end_offset() < bases[2]);
}

#[test]
fn epochs_below_a_log_start_that_a_crash_took_back_come_from_the_records() {
    let disk = &mut TestDisk::default();
    let (mut log, _) = log_with_point(disk);
    let epochs = log.epochs().clone();
    log.delete_records_before(50);
    sync(&mut log, disk);
    let (log, report) = open(disk);
    assert!(report.from_point);
    assert_eq!((log.start_offset(), log.epochs()), (0, &epochs));
}

#[test]
fn no_point_vouches_for_pages_whose_sync_has_failed() {
    let disk = &mut TestDisk::default();
    let (mut log, _) = synced_log(disk);
    fill(&mut log, 3, 1, disk);
    log.start_sync(OP, disk).unwrap();
    disk.fail_sync = Some(DiskError::Io);
    let (op, result) = disk.complete().unwrap();
    assert!(log.synced(op, result, disk).is_err());
    let (mut log, _) = open(disk);
    fill(&mut log, 4, 40, disk);
    let end = sync(&mut log, disk);
    log.move_recovery_point(end, disk).unwrap();
    assert_eq!(log.recovery_point(), None);
    // Once retention has removed those pages, there is a point again.
    log.delete_records_before(100);
    log.retain(Time(0), end, disk).unwrap();
    log.move_recovery_point(end, disk).unwrap();
    assert!(log.recovery_point().is_some());
    assert!(disk.list(DIR).unwrap().iter().all(|name| name != "sync-has-failed"));
}
