//! Compaction: what stays, what goes, and what a crash at any point leaves.

use std::collections::BTreeMap;

use crate::common::{ALL, DIR, OP, TestDisk, contents, small, sync};
use proptest::prelude::*;
use tribunal_contract::Time;
use tribunal_log::{Checkpoints, CleanBy, Cleaned, Log, LogConfig, LogError};
use tribunal_records::{Batch, BatchBuilder, BatchOptions, Compression, Record};

const DAY: i64 = 24 * 3_600_000;

fn compacted() -> LogConfig {
    LogConfig { compact: true, gaps: true, delete: false, ..small() }
}

fn create(disk: &mut TestDisk) -> Log {
    Log::create(DIR, compacted(), 0, disk).unwrap()
}

/// Appends one batch; a value of none is a tombstone.
fn put(log: &mut Log, epoch: i32, codec: Compression, records: &[(&str, Option<&str>)], disk: &mut TestDisk) {
    let mut builder = BatchBuilder::new(BatchOptions::default());
    for (key, value) in records {
        let timestamp = 1_000 + log.end_offset();
        builder.append(timestamp, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
    }
    let batch = Batch::validated(builder.build()).unwrap().compressed(codec);
    log.append_as_leader(batch.bytes, epoch, Time(0), disk).unwrap();
}

fn at(millis: i64) -> CleanBy {
    let now = Time(u64::try_from(millis).unwrap() * 1_000_000);
    CleanBy {
        bound: i64::MAX,
        now,
        memory: 1 << 20,
        delete_retention_ms: DAY,
        keeps_markers: false,
        forgets_transactions: false,
    }
}

/// Cleans to the end, with syncs that complete.
fn clean(log: &mut Log, by: CleanBy, disk: &mut TestDisk) -> bool {
    sync(log, disk);
    if !log.start_cleaning(by) {
        return false;
    }
    loop {
        match log.clean(300, disk, |_| {}).unwrap() {
            Cleaned::Done => return true,
            Cleaned::AwaitsSync => drop(sync(log, disk)),
            Cleaned::More => {}
        }
    }
}

fn records(log: &Log, disk: &mut TestDisk) -> Vec<Record> {
    let batches = contents(log, disk).into_iter().map(|bytes| Batch::validated(bytes).unwrap());
    batches.flat_map(|batch| batch.decompressed_records().unwrap().map(Result::unwrap).collect::<Vec<_>>()).collect()
}

fn offsets(log: &Log, disk: &mut TestDisk) -> Vec<i64> {
    records(log, disk).iter().map(|record| record.offset).collect()
}

fn reopen(log: Log, disk: &mut TestDisk) -> Log {
    let cleaned = log.cleaned_offset();
    log.close(disk);
    let checkpoints = Checkpoints { cleaned, ..Checkpoints::default() };
    Log::open(DIR, compacted(), checkpoints, disk, |_| {}).unwrap().0
}

/// Twelve records of three keys, one segment each four.
fn three_keys(log: &mut Log, codec: Compression, disk: &mut TestDisk) {
    for n in 0..12 {
        let value = format!("{n}");
        put(log, 1, codec, &[(["a", "b", "c"][n % 3], Some(&value))], disk);
        if n % 4 == 3 {
            log.roll(disk).unwrap();
        }
    }
}

#[test]
fn the_newest_record_of_each_key_stays_with_its_offset_and_timestamp() {
    for codec in [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd] {
        let mut disk = TestDisk::default();
        let mut log = create(&mut disk);
        three_keys(&mut log, codec, &mut disk);
        let before = records(&log, &mut disk);
        assert!(clean(&mut log, at(0), &mut disk));
        assert_eq!(records(&log, &mut disk), before[9..], "{codec:?}");
        assert_eq!((log.start_offset(), log.end_offset(), log.cleaned_offset()), (0, 12, 12));
        // The three segments are one, and the active one follows it.
        assert_eq!(log.segment_base_offsets().collect::<Vec<_>>(), [0, 12]);
        assert!(!clean(&mut log, at(0), &mut disk), "nothing is dirty");
        let reopened = reopen(log, &mut disk);
        assert_eq!(records(&reopened, &mut disk), before[9..]);
        assert_eq!(reopened.end_offset(), 12);
    }
}

#[test]
fn a_read_at_a_removed_offset_finds_the_next_record() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    three_keys(&mut log, Compression::None, &mut disk);
    clean(&mut log, at(0), &mut disk);
    // At 0 is the header that begins the epoch.
    for from in 1..12 {
        let read = log.read(from, ALL, 12, true, &mut disk).unwrap();
        let first = Batch::validated(read.slice(..tribunal_records::validate(&read).unwrap().total_size())).unwrap();
        assert_eq!(first.header.base_offset, from.max(9));
    }
}

#[test]
fn nothing_at_or_above_the_bound_is_touched() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    three_keys(&mut log, Compression::None, &mut disk);
    // The second segment ends at 8.
    assert!(clean(&mut log, CleanBy { bound: 11, ..at(0) }, &mut disk));
    assert_eq!(offsets(&log, &mut disk), [5, 6, 7, 8, 9, 10, 11]);
    assert_eq!(log.cleaned_offset(), 8);
    assert!(!clean(&mut log, CleanBy { bound: 11, ..at(0) }, &mut disk));
    assert!(clean(&mut log, CleanBy { bound: 12, ..at(0) }, &mut disk));
    assert_eq!(offsets(&log, &mut disk), [9, 10, 11]);
}

#[test]
fn young_segments_wait_and_old_ones_are_overdue() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    log.set_config(LogConfig { min_compaction_lag_ms: 100, max_compaction_lag_ms: 1_000, ..compacted() });
    three_keys(&mut log, Compression::None, &mut disk);
    sync(&mut log, &mut disk);
    let dirt = |log: &Log, millis| log.dirt(i64::MAX, at(millis).now).map(|dirt| (dirt.ratio_ppm, dirt.overdue));
    // Records have timestamps from 1000 on.
    assert_eq!(dirt(&log, 1_102), None);
    assert_eq!(dirt(&log, 1_103), Some((1_000_000, false)));
    assert_eq!(dirt(&log, 2_001), Some((1_000_000, true)));
    clean(&mut log, at(1_103), &mut disk);
    assert_eq!(offsets(&log, &mut disk), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
}

#[test]
fn a_tombstone_stays_until_its_horizon_which_the_first_cleaning_sets() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    put(&mut log, 1, Compression::None, &[("a", Some("1")), ("b", Some("2"))], &mut disk);
    put(&mut log, 1, Compression::Zstd, &[("a", None)], &mut disk);
    log.roll(&mut disk).unwrap();
    clean(&mut log, at(5_000), &mut disk);
    assert_eq!(offsets(&log, &mut disk), [1, 2]);
    let horizon = |log: &Log, disk: &mut TestDisk| {
        let batches = contents(log, disk).into_iter().map(|bytes| Batch::validated(bytes).unwrap().header);
        batches.map(|header| header.delete_horizon()).collect::<Vec<_>>()
    };
    assert_eq!(horizon(&log, &mut disk), [None, Some(5_000 + DAY)]);
    // Another cleaning does not move it.
    for (millis, left) in [(6_000, vec![1, 2, 3]), (5_000 + DAY - 1, vec![1, 2, 4]), (5_000 + DAY, vec![1, 5])] {
        put(&mut log, 1, Compression::None, &[("c", Some("3"))], &mut disk);
        log.roll(&mut disk).unwrap();
        clean(&mut log, at(millis), &mut disk);
        assert_eq!(offsets(&log, &mut disk), left, "{millis}");
    }
}

#[test]
fn a_map_that_is_full_cleans_what_it_knows_and_goes_on_next_time() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    three_keys(&mut log, Compression::None, &mut disk);
    // Room for two keys.
    let by = CleanBy { memory: 140, ..at(0) };
    clean(&mut log, by, &mut disk);
    assert_eq!((log.cleaned_offset(), offsets(&log, &mut disk)), (2, (0..12).collect()));
    for _ in 0..20 {
        clean(&mut log, by, &mut disk);
    }
    assert_eq!((log.cleaned_offset(), offsets(&log, &mut disk)), (12, vec![9, 10, 11]));
    put(&mut log, 1, Compression::None, &[("k1", Some("")), ("k2", Some("")), ("k3", Some(""))], &mut disk);
    log.roll(&mut disk).unwrap();
    sync(&mut log, &mut disk);
    assert!(log.start_cleaning(by));
    let failed = loop {
        match log.clean(ALL as u64, &mut disk, |_| {}) {
            Ok(_) => {}
            Err(error) => break error,
        }
    };
    assert_eq!(failed, LogError::Uncleanable { offset: 12 });
    assert!(!log.is_cleaning() && !log.start_cleaning(by));
}

#[test]
fn epochs_are_found_again_by_recovery_even_if_all_their_records_went() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    for epoch in 1..=6 {
        put(&mut log, epoch, Compression::None, &[("a", Some("x"))], &mut disk);
        put(&mut log, epoch, Compression::None, &[("a", Some("y"))], &mut disk);
    }
    log.roll(&mut disk).unwrap();
    clean(&mut log, at(0), &mut disk);
    assert_eq!(offsets(&log, &mut disk), [11]);
    let epochs = log.epochs().clone();
    sync(&mut log, &mut disk);
    disk.edit(&format!("{DIR}/leader-epoch-checkpoint"), |text| text.clear());
    let log = reopen(log, &mut disk);
    assert_eq!(*log.epochs(), epochs);
}

#[test]
fn recovery_knows_the_last_batches_of_a_producer_whose_records_all_went() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    for n in 0..9 {
        let options = BatchOptions { producer_id: 7, producer_epoch: 2, base_sequence: n, ..BatchOptions::default() };
        let mut builder = BatchBuilder::new(options);
        builder.append(1_000, Some(b"a"), Some(b"x"), &[]);
        log.append_as_leader(builder.build(), 1, Time(0), &mut disk).unwrap();
    }
    put(&mut log, 1, Compression::None, &[("a", Some("y"))], &mut disk);
    log.roll(&mut disk).unwrap();
    clean(&mut log, at(0), &mut disk);
    assert_eq!(offsets(&log, &mut disk), [9]);
    let known = log.producers().clone();
    sync(&mut log, &mut disk);
    for path in disk.paths().into_iter().filter(|path| path.ends_with("snapshot")) {
        disk.edit(&path, |bytes| bytes.clear());
    }
    let log = reopen(log, &mut disk);
    assert_eq!(*log.producers(), known);
}

#[test]
fn a_follower_takes_over_the_gaps() {
    let (mut disk, mut other) = (TestDisk::default(), TestDisk::default());
    let mut log = create(&mut disk);
    three_keys(&mut log, Compression::None, &mut disk);
    clean(&mut log, at(0), &mut disk);
    let mut follower = create(&mut other);
    while follower.end_offset() < log.end_offset() {
        let bytes = log.read(follower.end_offset(), 200, 12, true, &mut disk).unwrap();
        follower.append_as_follower(bytes, &mut other, |_| {}).unwrap();
    }
    assert_eq!(contents(&follower, &mut other), contents(&log, &mut disk));
    // It is cut where nothing is. It then ends with its last batch, before and after a restart.
    let end = follower.truncate_to(7, &mut other).unwrap();
    assert!(end < 7);
    assert_eq!(reopen(follower, &mut other).end_offset(), end);
}

#[test]
fn a_cleaning_is_given_up_when_the_log_is_cut_or_closed() {
    for stop in 0..60 {
        let mut disk = TestDisk::default();
        let mut log = create(&mut disk);
        three_keys(&mut log, Compression::None, &mut disk);
        sync(&mut log, &mut disk);
        log.start_cleaning(at(0));
        for _ in 0..stop {
            match log.clean(100, &mut disk, |_| {}).unwrap() {
                Cleaned::AwaitsSync => drop(sync(&mut log, &mut disk)),
                Cleaned::Done => break,
                _ => {}
            }
        }
        let expected: Vec<_> = records(&log, &mut disk).into_iter().filter(|record| record.offset < 10).collect();
        assert_eq!(log.truncate_to(10, &mut disk).unwrap(), 10);
        log.prepare_close(&mut disk).unwrap();
        sync(&mut log, &mut disk);
        sync(&mut log, &mut disk);
        assert!(!log.is_cleaning() && log.cleaned_offset() <= 10);
        let left: Vec<String> =
            disk.paths().into_iter().filter(|path| path.contains("cleaned") || path.contains("swap")).collect();
        assert_eq!(left, Vec::<String>::new(), "{stop}");
        log.close(&mut disk);
        let checkpoints = Checkpoints { clean: true, ..Checkpoints::default() };
        let (log, report) = Log::open(DIR, compacted(), checkpoints, &mut disk, |_| {}).unwrap();
        assert_eq!(records(&log, &mut disk), expected, "{stop}");
        assert_eq!(report.truncated_bytes, 0);
    }
}

#[test]
fn what_kafka_left_in_the_middle_of_a_swap_is_completed_or_rolled_back() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    three_keys(&mut log, Compression::None, &mut disk);
    let whole = records(&log, &mut disk);
    let mut copy = disk.clone();
    clean(&mut log, at(0), &mut disk);
    let cleaned = disk.contents(&format!("{DIR}/{:020}.log", 0)).unwrap();
    let file = |suffix: &str| format!("{DIR}/{:020}.{suffix}", 0);
    for (suffix, records_are) in [("log.cleaned", &whole[..]), ("log.swap", &whole[9..])] {
        let mut disk = copy.clone();
        disk.crash();
        disk.edit(&file(suffix), |bytes| bytes.clone_from(&cleaned));
        disk.edit(&file(&suffix.replace("log", "index")), |bytes| bytes.clear());
        let checkpoints = Checkpoints { clean: true, ..Checkpoints::default() };
        let (log, _) = Log::open(DIR, compacted(), checkpoints, &mut disk, |_| {}).unwrap();
        assert_eq!(records(&log, &mut disk), records_are, "{suffix}");
        assert!(!disk.paths().iter().any(|path| path.ends_with("cleaned") || path.ends_with("swap")), "{suffix}");
    }
    // Part of a file is no swap.
    copy.crash();
    copy.edit(&file("log.swap"), |bytes| *bytes = cleaned[..cleaned.len() - 1].to_vec());
    let (log, _) = Log::open(DIR, compacted(), Checkpoints::default(), &mut copy, |_| {}).unwrap();
    assert_eq!(records(&log, &mut copy), whole);
}

#[test]
fn a_replacement_is_announced_before_the_step_that_makes_it_survive_a_crash() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    three_keys(&mut log, Compression::None, &mut disk);
    sync(&mut log, &mut disk);
    log.start_cleaning(at(0));
    let mut announced = Vec::new();
    loop {
        let next = log.replaces_next();
        let had_swap = disk.paths().iter().any(|path| path.ends_with(".swap"));
        let step = log.clean(300, &mut disk, |_| {}).unwrap();
        let has_swap = disk.paths().iter().any(|path| path.ends_with(".swap"));
        assert_eq!(next.is_some(), has_swap && !had_swap);
        announced.extend(next);
        match step {
            Cleaned::Done => break,
            Cleaned::AwaitsSync => drop(sync(&mut log, &mut disk)),
            Cleaned::More => {}
        }
    }
    assert_eq!(announced, [(0, 12)]);
}

#[test]
fn rotten_records_are_not_written_anew_with_a_good_checksum() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    three_keys(&mut log, Compression::None, &mut disk);
    disk.edit(&format!("{DIR}/{:020}.log", 4), |bytes| *bytes.last_mut().unwrap() ^= 1);
    sync(&mut log, &mut disk);
    log.start_cleaning(at(0));
    let failed = (0..100).find_map(|_| log.clean(100, &mut disk, |_| {}).err());
    assert!(matches!(failed, Some(LogError::Batch(_))), "{failed:?}");
}

/// No checksum covers the offset of a batch.
#[test]
fn a_batch_with_a_rotten_offset_is_not_written_anew() {
    let mut disk = TestDisk::default();
    let mut log = create(&mut disk);
    three_keys(&mut log, Compression::None, &mut disk);
    disk.edit(&format!("{DIR}/{:020}.log", 0), |bytes| bytes[7] ^= 2);
    sync(&mut log, &mut disk);
    log.start_cleaning(at(0));
    let failed = (0..100).find_map(|_| log.clean(100, &mut disk, |_| {}).err());
    assert!(matches!(failed, Some(LogError::Batch(_))), "{failed:?}");
}

#[derive(Clone, Debug)]
enum Do {
    Put { keys: Vec<u8>, epoch: bool },
    Roll,
    Step,
    Sync,
    Crash,
    PowerLoss(u64),
    Retain,
    Truncate(u8),
}

fn sync_to_the_end(log: &mut Log, disk: &mut TestDisk) {
    if !log.is_syncing() {
        log.start_sync(OP, disk).unwrap();
    }
    while let Some((op, result)) = disk.complete() {
        log.synced(op, result, disk).unwrap();
    }
}

fn action() -> impl Strategy<Value = Do> {
    prop_oneof![
        6 => (proptest::collection::vec(0u8..12, 1..4), proptest::bool::weighted(0.1)).prop_map(|(keys, epoch)| Do::Put { keys, epoch }),
        2 => Just(Do::Roll),
        12 => Just(Do::Step),
        10 => Just(Do::Sync),
        1 => Just(Do::Crash),
        1 => any::<u64>().prop_map(Do::PowerLoss),
        1 => Just(Do::Retain),
        1 => (0u8..10).prop_map(Do::Truncate),
    ]
}

/// What was written, and by when its tombstones may have gone.
#[derive(Default)]
struct Model {
    written: BTreeMap<i64, Record>,
    epoch: i32,
    /// What is committed: everything that a cleaning was allowed to touch.
    committed: i64,
}

impl Model {
    /// Every record of the log is one that was written, and of each key the log has the newest one below `known`, or
    /// one that was written after it.
    fn check(&self, log: &Log, disk: &mut TestDisk, tombstones_go: bool) {
        let found = records(log, disk);
        for record in &found {
            assert_eq!(self.written.get(&record.offset), Some(record));
        }
        let mut newest: BTreeMap<&[u8], &Record> = BTreeMap::new();
        for record in self.written.range(log.start_offset()..log.end_offset()).map(|(_, record)| record) {
            newest.insert(record.key.as_deref().unwrap(), record);
        }
        for record in newest.into_values() {
            let there = found.iter().any(|found| found.offset == record.offset);
            assert!(there || record.value.is_none() && tombstones_go, "{record:?} is gone");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn a_crash_at_any_point_leaves_the_newest_record_of_each_key(
        actions in proptest::collection::vec(action(), 1..200), tombstones_go: bool,
    ) {
        let mut disk = TestDisk::default();
        let config = LogConfig { segment_bytes: 400, index_interval_bytes: 60, ..compacted() };
        let mut log = Log::create(DIR, config, 0, &mut disk).unwrap();
        sync(&mut log, &mut disk);
        let mut model = Model { epoch: 1, ..Model::default() };
        let mut now = 10_000;
        for action in actions {
            now += 10;
            match action {
                Do::Put { keys, epoch } => {
                    model.epoch += i32::from(epoch);
                    let mut builder = BatchBuilder::new(BatchOptions::default());
                    for (n, key) in keys.iter().enumerate() {
                        let offset = log.end_offset() + n as i64;
                        let value = (key % 4 != 0).then(|| format!("v{offset}-{now}").into_bytes());
                        let key = vec![b'k', key / 2];
                        builder.append(now, Some(&key), value.as_deref(), &[]);
                        let record = Record { offset, timestamp: now, key: Some(key.into()), value: value.map(Into::into), headers: Vec::new() };
                        model.written.insert(offset, record);
                    }
                    log.append_as_leader(builder.build(), model.epoch, Time(0), &mut disk).unwrap();
                }
                Do::Roll => log.roll(&mut disk).unwrap(),
                Do::Step if log.is_cleaning() => drop(log.clean(150, &mut disk, |_| {}).unwrap()),
                Do::Step => {
                    let delete_retention_ms = if tombstones_go { 20 } else { DAY };
                    model.committed = model.committed.max(log.flushed_offset());
                    log.start_cleaning(CleanBy { bound: model.committed, delete_retention_ms, ..at(now) });
                }
                Do::Sync => {
                    if !log.is_syncing() {
                        log.start_sync(OP, &mut disk).unwrap();
                    }
                    if let Some((op, result)) = disk.complete() {
                        log.synced(op, result, &mut disk).unwrap();
                    }
                    log.move_recovery_point(log.flushed_offset(), &mut disk).unwrap();
                }
                Do::Crash | Do::PowerLoss(_) => {
                    let (end, cleaned) = (log.end_offset(), log.cleaned_offset());
                    // What was deleted may be gone.
                    let flushed = if log.start_offset() < log.flushed_offset() { log.flushed_offset() } else { 0 };
                    match action {
                        Do::PowerLoss(seed) => disk.power_loss(seed),
                        _ => disk.crash(),
                    }
                    let checkpoints = Checkpoints { cleaned, ..Checkpoints::default() };
                    log = Log::open(DIR, config, checkpoints, &mut disk, |_| {}).unwrap().0;
                    prop_assert!(log.end_offset() >= flushed, "{} is below {flushed}", log.end_offset());
                    prop_assert!(matches!(action, Do::PowerLoss(_)) || log.end_offset() == end);
                    model.written.retain(|offset, _| *offset < log.end_offset());
                    while log.unsynced_cut().is_some() {
                        sync_to_the_end(&mut log, &mut disk);
                    }
                    // As a leader does, which writes in another epoch.
                    model.epoch += 1;
                }
                Do::Retain => {
                    log.delete_records_before(log.start_offset() + 3);
                    log.retain(Time(0), log.end_offset(), &mut disk).unwrap();
                }
                Do::Truncate(less) => {
                    // What is committed is never cut, and only that is compacted.
                    let to = log.end_offset() - i64::from(less);
                    if to >= log.flushed_offset().max(model.committed) {
                        let end = log.truncate_to(to, &mut disk).unwrap();
                        model.written.retain(|offset, _| *offset < end);
                        model.epoch += 1;
                        // Durable before the log goes on, as at a follower: a power loss may undo it until then.
                        while log.unsynced_cut().is_some() {
                            sync_to_the_end(&mut log, &mut disk);
                        }
                    }
                }
            }
            model.check(&log, &mut disk, tombstones_go);
        }
    }
}

/// Twelve records with keys of their own, in segments that are too large to be merged.
fn distinct_keys(disk: &mut TestDisk) -> Log {
    let mut log = create(disk);
    let value = "x".repeat(compacted().segment_bytes as usize / 2);
    for n in 0..12 {
        put(&mut log, 1, Compression::None, &[(&n.to_string(), Some(&value))], disk);
    }
    log
}

/// The end of the log when it is opened without the records of its second segment.
fn end_with_a_hole(clean: bool, disk: &mut TestDisk) -> i64 {
    disk.edit(&format!("{DIR}/{:020}.log", 1), Vec::clear);
    let checkpoints = Checkpoints { cleaned: 11, clean, ..Checkpoints::default() };
    let (log, _) = Log::open(DIR, compacted(), checkpoints, disk, |_| {}).unwrap();
    let end = log.end_offset();
    log.close(disk);
    end
}

#[test]
fn lost_records_do_not_pass_as_compacted_ones() {
    let mut disk = TestDisk::default();
    let mut log = distinct_keys(&mut disk);
    assert!(clean(&mut log, at(0), &mut disk));
    log.close(&mut disk);
    assert_eq!(end_with_a_hole(false, &mut disk), 1);
}

#[test]
fn holes_that_kafka_has_left_cut_nothing() {
    let mut disk = TestDisk::default();
    distinct_keys(&mut disk).close(&mut disk);
    assert_eq!(end_with_a_hole(false, &mut disk), 12);
    // Our cleaner has had this log first.
    let mut disk = TestDisk::default();
    let mut log = distinct_keys(&mut disk);
    assert!(clean(&mut log, at(0), &mut disk));
    log.close(&mut disk);
    assert_eq!(end_with_a_hole(true, &mut disk), 12);
    assert_eq!(end_with_a_hole(false, &mut disk), 12);
}

#[test]
fn a_clean_restart_does_not_excuse_later_holes() {
    let mut disk = TestDisk::default();
    let mut log = distinct_keys(&mut disk);
    assert!(clean(&mut log, at(0), &mut disk));
    log.close(&mut disk);
    let checkpoints = Checkpoints { cleaned: 11, clean: true, ..Checkpoints::default() };
    Log::open(DIR, compacted(), checkpoints, &mut disk, |_| {}).unwrap().0.close(&mut disk);
    assert_eq!(end_with_a_hole(false, &mut disk), 1);
}

#[test]
fn holes_that_kafka_has_left_outlive_our_cleaner() {
    let mut disk = TestDisk::default();
    let log = distinct_keys(&mut disk);
    disk.edit(&format!("{DIR}/{:020}.log", 1), Vec::clear);
    log.close(&mut disk);
    let checkpoints = Checkpoints { cleaned: 5, ..Checkpoints::default() };
    let (mut log, _) = Log::open(DIR, compacted(), checkpoints, &mut disk, |_| {}).unwrap();
    assert!(clean(&mut log, at(0), &mut disk));
    assert_eq!(disk.contents(&format!("{DIR}/segments-are-contiguous")), None);
    assert_eq!(reopen(log, &mut disk).end_offset(), 12);
}

#[test]
fn retention_that_deletes_nothing_does_not_end_a_cleaning() {
    let mut disk = TestDisk::default();
    let mut log = distinct_keys(&mut disk);
    sync(&mut log, &mut disk);
    assert!(log.start_cleaning(at(0)));
    assert_eq!(log.retain(Time(0), 12, &mut disk), Ok(0));
    assert!(log.is_cleaning());
}

#[test]
fn a_rotten_offset_does_not_pass_as_a_gap() {
    // The second batch of the first segment, and its last one.
    for rotten in [1, 3] {
        let mut disk = TestDisk::default();
        let mut log = create(&mut disk);
        three_keys(&mut log, Compression::None, &mut disk);
        disk.edit(&format!("{DIR}/{:020}.log", 0), |bytes| {
            let batch = bytes.len() / 4;
            bytes[rotten * batch + 6] ^= 0x80;
        });
        assert_eq!(reopen(log, &mut disk).end_offset(), rotten as i64);
    }
}
