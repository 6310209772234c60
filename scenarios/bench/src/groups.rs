//! Measures consumer groups: their rebalances, their memory, the start of a coordinator, and what they cost a run.

use std::time::Instant;

use bytes::Bytes;
use tribunal_common::BrokerConfig;
use tribunal_contract::Span;
use tribunal_coordinator::Tenant;
use tribunal_groups::{Context, Groups, NO_TIMINGS, Out};
use tribunal_language::{Commit, Consumer, Group, Isolation, Plan, Producer, Scenario, Workload};
use tribunal_protocol::messages::group_metadata_value::MemberMetadata;
use tribunal_protocol::messages::{GroupMetadataKey, GroupMetadataValue, OffsetCommitKey, OffsetCommitValue};
use tribunal_protocol::{GroupRecord, Str};
use tribunal_records::{BatchBuilder, BatchOptions, Batches};
use tribunal_world::run::World;

use super::{BenchError, Figure, Goal};
use crate::memory::memory_mebibytes;
use crate::scenarios::{STANDARD, parse, run};

const REBALANCE: (&str, &str) = ("scenarios/bench/rebalance.toml", include_str!("../rebalance.toml"));
/// The number of rebalances by a member that leaves and returns.
const REBALANCES: f64 = 2.0;
/// Kafka's `auto.commit.interval.ms`.
const AUTO_COMMIT_INTERVAL: Span = Span::from_secs(5);
const GROUPS: u32 = 10_000;
/// The number of partitions whose offsets a member commits, in one batch.
const OFFSETS: i32 = 100;
/// The number of groups whose memory is measured together, and how many offsets each of them has.
const IDLE: (u32, i32) = (50_000, 3);

pub(super) fn measure(rounds: usize, world: &dyn World, tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    // This comes first, because later the process has free memory, which would be used again.
    if let Some(kibibytes) = idle_group() {
        tell(&Figure::new("idle group, one member, 3 offsets", "KiB", vec![kibibytes], Some(Goal::AtMost(4.0))));
    }
    let log: Vec<Bytes> = (0..GROUPS).flat_map(|number| batches(number, OFFSETS)).collect();
    let loads = (0..rounds).map(|_| {
        let start = Instant::now();
        let mut groups = Groups::new("bench".into());
        log.iter().for_each(|batch| replay(&mut groups, batch));
        let took = start.elapsed().as_secs_f64();
        assert_eq!(groups.iter().count(), GROUPS as usize, "every group is in the log");
        took
    });
    tell(&Figure::new("load 10,000 groups, 1 M offsets", "s", loads.collect(), Some(Goal::AtMost(2.0))));
    drop(log);
    rebalance(rounds, world, tell)?;
    standard(rounds, world, tell)
}

/// The batches that a group with one member leaves in the log: its generation, and the offsets of one commit.
fn batches(number: u32, offsets: i32) -> [Bytes; 2] {
    let group = Str::from(format!("payments-{number}"));
    let topics = b"\0\x01\0\0\0\x01\0\x06orders\xff\xff\xff\xff\0\0\0\0";
    let member = MemberMetadata {
        member_id: Str::from(format!("consumer-{group}-1-6a2e0b4c-8d7f-4c5b-9a41-{number:012x}")),
        client_id: Str::from(format!("consumer-{group}-1")),
        client_host: "/192.168.100.100".into(),
        rebalance_timeout: 300_000,
        session_timeout: 45_000,
        subscription: Bytes::from_static(topics),
        assignment: Bytes::from_static(topics),
        ..Default::default()
    };
    let value = GroupMetadataValue {
        protocol_type: "consumer".into(),
        generation: 1,
        protocol: Some("range".into()),
        leader: Some(member.member_id.clone()),
        members: vec![member],
        ..Default::default()
    };
    let generation = GroupRecord::Group(GroupMetadataKey { group: group.clone() }, Some(value));
    let commit = (0..offsets).map(|partition| {
        let key = OffsetCommitKey { group: group.clone(), topic: "orders".into(), partition };
        let value = OffsetCommitValue { offset: 1_000_000, leader_epoch: 7, commit_timestamp: 1, ..Default::default() };
        GroupRecord::Offset(key, Some(value))
    });
    [batch(std::iter::once(generation)), batch(commit)]
}

fn batch(records: impl Iterator<Item = GroupRecord>) -> Bytes {
    let mut builder = BatchBuilder::new(BatchOptions::default());
    for record in records {
        let (key, value) = record.encode().expect("the names are short");
        builder.append(1, Some(&key), value.as_deref(), &[]);
    }
    builder.build()
}

/// What a coordinator does with a batch of its log before it serves.
fn replay(groups: &mut Groups, batch: &Bytes) {
    for batch in Batches::new(batch.clone()) {
        let batch = batch.expect("it was just built");
        for record in batch.records().expect("it was just built") {
            let record = record.expect("it was just built");
            let known = record.key.and_then(|key| Tenant::replay(groups, &batch.header, key, record.value));
            assert_eq!(known, Some(true), "every record has a meaning");
        }
    }
}

/// The resident memory of a group that waits for its member, in KiB; none where the system does not report it.
fn idle_group() -> Option<f64> {
    let (count, offsets) = IDLE;
    let before = memory_mebibytes("VmRSS:")?;
    let mut groups = Groups::new("bench".into());
    (0..count).flat_map(|number| batches(number, offsets)).for_each(|batch| replay(&mut groups, &batch));
    let cfg = BrokerConfig::new(1, vec![1]);
    let (timings, bugs, caller) = (NO_TIMINGS, cfg.bugs, Default::default());
    let mut out = Out::default();
    groups.loaded(Context { now_ms: 1, cfg: &cfg.groups, timings, bugs, caller }, &mut out);
    // The runtime finds an alarm by its name and by its number.
    let alarms = (out.alarms.clone(), out.alarms);
    let after = memory_mebibytes("VmRSS:")?;
    assert_eq!((groups.iter().count(), alarms.0.len()), (count as usize, count as usize), "each group has a session");
    Some((after - before) * 1_024.0 / f64::from(count))
}

/// Measures rebalances in the kernel: what a run costs beyond one in which nobody leaves.
fn rebalance(rounds: usize, world: &dyn World, tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let scenario = parse(REBALANCE);
    let quiet = Scenario { faults: Vec::new(), ..scenario.clone() };
    let [with, without] = [&scenario, &quiet].map(|scenario| Plan::generate(scenario, scenario.seeds.start));
    let mut each = Vec::with_capacity(rounds);
    for _ in 0..rounds {
        let start = Instant::now();
        run(world, &without, None)?;
        let quiet = start.elapsed();
        let start = Instant::now();
        let trial = run(world, &with, None)?;
        let more = start.elapsed().as_secs_f64() - quiet.as_secs_f64();
        each.push(more * 1e3 / (trial.faults as f64 * REBALANCES));
    }
    tell(&Figure::new("rebalance, 100 members, 1,000 parts", "ms", each, Some(Goal::AtMost(50.0))));
    Ok(())
}

/// Measures the standard scenario with a group and an idempotent producer, and with transactions, in comparison with none of
/// these.
fn standard(rounds: usize, world: &dyn World, tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let variants = [
        ("standard, with group and idempotence", grouped(Commit::Auto), Some(Goal::AtLeast(70.0))),
        // Here the coordinator writes more records than the producer, so there is no goal.
        ("the same, with a commit for each poll", grouped(Commit::After), None),
        ("standard, transactions of 10 records", transactional(), Some(Goal::AtLeast(50.0))),
    ];
    let plain = changed(|producer| producer.idempotent = Some(false), Workload::Consumer);
    for (name, scenario, goal) in variants {
        let mut shares = Vec::with_capacity(rounds);
        for _ in 0..rounds {
            let mut seconds = [0.0; 2];
            for seed in plain.seeds.iter() {
                for (scenario, seconds) in [&plain, &scenario].into_iter().zip(&mut seconds) {
                    let plan = Plan::generate(scenario, seed);
                    let start = Instant::now();
                    run(world, &plan, None)?;
                    *seconds += start.elapsed().as_secs_f64();
                }
            }
            shares.push(100.0 * seconds[0] / seconds[1]);
        }
        tell(&Figure::new(name, "% of its speed", shares, goal));
    }
    Ok(())
}

fn grouped(commit: Commit) -> Scenario {
    let group = |consumer: Consumer| {
        Workload::Group(Group {
            group: "payments".to_owned(),
            topics: vec![consumer.topic],
            members: consumer.clients,
            commit,
            commit_interval: AUTO_COMMIT_INTERVAL,
            ..Group::default()
        })
    };
    changed(|producer| producer.idempotent = Some(true), group)
}

fn transactional() -> Scenario {
    let committed = |consumer| Workload::Consumer(Consumer { isolation: Isolation::ReadCommitted, ..consumer });
    changed(|producer| producer.transactional_id = Some("payments".to_owned()), committed)
}

/// The standard scenario with other clients.
fn changed(writer: impl Fn(&mut Producer), reader: impl Fn(Consumer) -> Workload) -> Scenario {
    let mut scenario = parse(STANDARD);
    for workload in &mut scenario.workloads {
        match workload {
            Workload::Producer(producer) => writer(producer),
            Workload::Consumer(consumer) => *workload = reader(consumer.clone()),
            _ => {}
        }
    }
    scenario
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_measured_rebalance_is_what_the_figure_says() {
        let scenario = parse(REBALANCE);
        assert_eq!((scenario.topics[0].partitions, scenario.workloads[0].clients()), (1_000, 100));
        assert!(!scenario.faults.is_empty());
    }

    #[test]
    fn a_coordinator_reads_the_measured_log() {
        let mut groups = Groups::new("bench".into());
        batches(7, 5).iter().for_each(|batch| replay(&mut groups, batch));
        let group = groups.get(&"payments-7".into()).expect("a group");
        assert_eq!((group.members.len(), group.offsets["orders"].len()), (1, 5));
    }
}
