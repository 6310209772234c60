//! Logs that retention has shortened and compaction has thinned out. No check of a leader mistakes them for rot, and no
//! recovery truncates them.
//!
//! These tests compact the files of a broker that is down, so that they reach every shape that Kafka's cleaner can
//! leave (KIP-98, KAFKA-4586): batches without some of their records, batches without any, gaps between batches, and
//! control batches among them.

use std::collections::BTreeSet;

use proptest::prelude::*;
use tribunal_common::{CleanupPolicy, Obs, TruncationMode, timers};
use tribunal_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use tribunal_protocol::{ErrorCode, ResponseBody};
use tribunal_records::{BatchBuilder, BatchHeader, BatchOptions, Batches, ControlType, HEADER_LEN, control_key};

use super::fetching::wanted;
use super::support::World;

const ALL: [i32; 3] = [1, 2, 3];
const LIST_OFFSETS_VERSION: i16 = 5;

/// The effect of compaction on a batch.
#[derive(Clone, Copy, Debug)]
enum Cleaning {
    Keep,
    Drop,
    /// Keeps the records at odd positions.
    Thin,
    Empty,
    /// Replaces a batch of one record by a control batch.
    Control,
}

#[derive(Clone, Debug)]
enum Step {
    Compact { which: i32, cleaning: Vec<Cleaning> },
    Delete { share: f64 },
    Elect { leader: i32 },
    Produce { records: u32 },
    Restart { which: i32 },
    RestartWiped { which: i32 },
    Retain { bytes: u64 },
    Settle,
}

fn step() -> impl Strategy<Value = Step> {
    let cleaning = prop_oneof![
        2 => Just(Cleaning::Keep),
        2 => Just(Cleaning::Drop),
        2 => Just(Cleaning::Thin),
        1 => Just(Cleaning::Empty),
        1 => Just(Cleaning::Control),
    ];
    prop_oneof![
        3 => (1..=3, prop::collection::vec(cleaning, 1..12)).prop_map(|(which, cleaning)| Step::Compact { which, cleaning }),
        1 => (0.0..=1.0).prop_map(|share| Step::Delete { share }),
        2 => (1..=3).prop_map(|leader| Step::Elect { leader }),
        8 => (1..=6u32).prop_map(|records| Step::Produce { records }),
        1 => (1..=3).prop_map(|which| Step::Restart { which }),
        1 => (1..=3).prop_map(|which| Step::RestartWiped { which }),
        1 => (200..2_000u64).prop_map(|bytes| Step::Retain { bytes }),
        2 => Just(Step::Settle),
    ]
}

/// The records of an uncompressed batch, each preceded by its length.
fn records(batch: &[u8]) -> Vec<&[u8]> {
    let (mut rest, mut found) = (&batch[HEADER_LEN..], Vec::new());
    while !rest.is_empty() {
        // A zigzag varint of one or two bytes.
        let (raw, head) = match rest[0] {
            low @ 0..0x80 => (u32::from(low), 1),
            low => (u32::from(low & 0x7f) | u32::from(rest[1]) << 7, 2),
        };
        let (record, after) = rest.split_at(head + (raw >> 1) as usize);
        found.push(record);
        rest = after;
    }
    found
}

/// The batch with only these records, and with the same offsets, epoch and timestamps.
fn with_records(batch: &[u8], kept: &[&[u8]]) -> Vec<u8> {
    let mut out = batch[..HEADER_LEN].to_vec();
    out[57..61].copy_from_slice(&(kept.len() as u32).to_be_bytes());
    kept.iter().for_each(|record| out.extend_from_slice(record));
    let length = (out.len() - 12) as u32;
    out[8..12].copy_from_slice(&length.to_be_bytes());
    let crc = crc_fast::crc32_iscsi(&out[21..]);
    out[17..21].copy_from_slice(&crc.to_be_bytes());
    out
}

fn cleaned(header: &BatchHeader, batch: &[u8], cleaning: Cleaning) -> Vec<u8> {
    let all = records(batch);
    match cleaning {
        _ if header.attributes.is_control() => batch.to_vec(),
        Cleaning::Drop => Vec::new(),
        Cleaning::Thin => with_records(batch, &all.into_iter().skip(1).step_by(2).collect::<Vec<_>>()),
        Cleaning::Empty => with_records(batch, &[]),
        Cleaning::Control if all.len() == 1 && header.last_offset() == header.base_offset => {
            let options = BatchOptions {
                base_offset: header.base_offset,
                partition_leader_epoch: header.partition_leader_epoch,
                control: true,
                ..Default::default()
            };
            let mut marker = BatchBuilder::new(options);
            marker.append(header.max_timestamp, Some(&control_key(ControlType::Abort)), Some(&[0; 6]), &[]);
            marker.build().to_vec()
        }
        Cleaning::Keep | Cleaning::Control => batch.to_vec(),
    }
}

/// Compacts the closed segments of a broker that is about to start again.
fn compact(world: &mut World, id: i32, cleaning: &[Cleaning]) {
    let mut segments: Vec<String> =
        world.paths(id).into_iter().filter(|path| path.starts_with("orders-0/") && path.ends_with(".log")).collect();
    // As Kafka's cleaner does: below this offset, holes between segments are no lost segments.
    let active = segments.pop().unwrap_or_default();
    let upto = active.trim_start_matches("orders-0/").trim_end_matches(".log").trim_start_matches('0');
    let checkpoint = format!("0\n1\norders 0 {}\n", if upto.is_empty() { "0" } else { upto });
    world.edit(id, "cleaner-offset-checkpoint", |bytes| *bytes = checkpoint.clone().into_bytes());
    let mut cleaning = cleaning.iter().copied().cycle();
    for path in segments {
        let mut out = Vec::new();
        for batch in Batches::new(world.contents(id, &path).into()) {
            let batch = batch.expect("a whole batch");
            out.extend(cleaned(&batch.header, &batch.bytes, cleaning.next().expect("it is endless")));
        }
        world.edit(id, &path, |bytes| bytes.clone_from(&out));
    }
}

/// Reads at every offset of a broker's log. Each read returns the next existing batch, whole. Also looks up every
/// timestamp. The directory stays online.
fn reads_every_offset(world: &mut World, id: i32) {
    let (start, high_watermark) = (world.replica(id).log.start_offset(), world.high_watermark(id));
    for offset in start..high_watermark {
        let read = world.fetch(id, -1, wanted(offset, -1, -1));
        assert_eq!(read.error_code, ErrorCode::None.code(), "broker {id} at {offset}");
        let mut last = offset;
        for batch in Batches::new(read.records.unwrap_or_default()) {
            let header = batch.expect("a whole batch").header;
            assert!(header.next_offset() > last, "broker {id} at {offset}: a batch up to {}", header.last_offset());
            last = header.next_offset();
        }
        assert!(last > offset, "broker {id} at {offset}: no batch");
    }
    for timestamp in [-2, -1, 0, 3, 1_000] {
        let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: "orders".into(), partitions }];
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let asked = world.ask(id, LIST_OFFSETS_VERSION, request.into());
        let Some(ResponseBody::ListOffsets(answer)) = world.answers.remove(&asked) else { panic!("another answer") };
        let found = &answer.topics[0].partitions[0];
        // A new leader names no end until its high watermark has reached the records of its predecessor (KIP-207).
        let log = &world.replica(id).log;
        let lags = log.epochs().entries().last().is_some_and(|epoch| high_watermark < epoch.start_offset);
        let waits = lags && timestamp != -2 && found.error_code == ErrorCode::OffsetNotAvailable.code();
        assert!(found.error_code == 0 || waits, "broker {id}, time {timestamp}: {found:?}");
        assert!(found.offset == -1 || (start..=high_watermark).contains(&found.offset), "{found:?}");
    }
    assert!(!world.broker(id).replicas.is_offline(), "broker {id}");
}

fn settle(world: &mut World) {
    world.run();
    for _ in 0..3 {
        ALL.iter().for_each(|id| world.sync(*id));
        world.end_waits();
        // A process that died has left calls unanswered.
        for id in ALL {
            world.fire(id, timers::FETCHER_CALL);
            world.fire(id, timers::FETCHER_BACKOFF);
        }
        world.run();
    }
}

/// Makes another broker leader before a leader loses its disk. Otherwise the disk may hold the only copy of a record.
fn lead_elsewhere(world: &mut World, which: i32) {
    settle(world);
    world.elect(which % 3 + 1, &ALL);
    settle(world);
}

fn produce(world: &mut World, leader: i32, count: u32) {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    for n in 0..count {
        batch.append(1 + i64::from(n), Some(b"key"), Some(b"a value that fills a segment soon"), &[]);
    }
    world.produce_bytes(leader, -1, batch.build());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn every_shortened_and_compacted_log_is_served(steps in prop::collection::vec(step(), 1..40), lookup in any::<bool>()) {
        let mut world = World::new(3, 2, if lookup { TruncationMode::Lookup } else { TruncationMode::Fetch });
        let small = |settings: &mut tribunal_replica::TopicSettings| {
            settings.segment_bytes = 500;
            settings.cleanup_policy = CleanupPolicy::CompactDelete;
        };
        world.set(small);
        let mut ends = BTreeSet::new();
        for step in steps {
            let leader = world.state.leader;
            match step {
                Step::Compact { which, cleaning } => {
                    lead_elsewhere(&mut world, which);
                    let end = world.end(which);
                    compact(&mut world, which, &cleaning);
                    world.restart(which);
                    prop_assert_eq!(world.end(which), end, "a recovery has cut a compacted log");
                    let lost = |obs: &Obs| matches!(obs, Obs::RecordsLost { .. });
                    prop_assert!(!world.broker(which).fx.observed.iter().any(lost));
                }
                Step::Delete { share } => {
                    let (start, high) = (world.replica(leader).log.start_offset(), world.high_watermark(leader));
                    world.delete_before(leader, start + ((high - start) as f64 * share) as i64);
                }
                Step::Elect { leader } => {
                    settle(&mut world);
                    world.elect(leader, &ALL);
                }
                Step::Produce { records } => produce(&mut world, leader, records),
                Step::Restart { which } => {
                    lead_elsewhere(&mut world, which);
                    world.restart(which);
                }
                Step::RestartWiped { which } => {
                    lead_elsewhere(&mut world, which);
                    world.restart_wiped(which);
                }
                Step::Retain { bytes } => {
                    world.set(|settings| {
                        small(settings);
                        settings.retention_bytes = Some(bytes);
                    });
                    ALL.iter().for_each(|id| world.fire(*id, timers::RETENTION));
                    world.set(small);
                }
                Step::Settle => settle(&mut world),
            }
            let leader = world.state.leader;
            reads_every_offset(&mut world, leader);
            ends.insert(world.end(leader));
        }
        settle(&mut world);
        settle(&mut world);
        let end = world.end(world.state.leader);
        prop_assert_eq!(ends.last().copied(), Some(end), "the log end has gone back");
        for id in ALL {
            prop_assert!(!world.broker(id).replicas.is_offline(), "broker {}", id);
            prop_assert_eq!(world.end(id), end, "broker {}", id);
        }
        for id in ALL {
            world.elect(id, &ALL);
            settle(&mut world);
            prop_assert_eq!(world.high_watermark(id), end, "broker {}", id);
            reads_every_offset(&mut world, id);
        }
    }
}
