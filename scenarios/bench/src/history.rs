//! Measures the judge of histories, with every anomaly of transactions.

use std::collections::BTreeSet;
use std::time::Instant;

use bytes::Bytes;
use tribunal_common::{ClientObs, TopicIdPartition, TransactionOutcome};
use tribunal_contract::{NodeId, Time};
use tribunal_model::{History, Names, Promises, Property};
use tribunal_protocol::Uuid;

use super::{BenchError, Figure, Goal};
use crate::error::WrongResult;
use crate::memory::peak_mebibytes;

/// The number of records, each sent once and polled once.
const RECORDS: u64 = 500_000;
/// The number of records of a transaction, over all partitions.
const PER_TRANSACTION: u64 = 10;
const PRODUCERS: u32 = 8;
const PARTITIONS: u64 = 12;

/// Measures the judgement of a million operations, without cycles and full of them.
pub(super) fn measure(rounds: usize, tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let promises = Promises {
        read_committed: BTreeSet::from([NodeId(PRODUCERS)]),
        idempotent: (0..PRODUCERS).map(NodeId).collect(),
        cycles: true,
        ..Promises::default()
    };
    for (name, at_once, expected) in [
        ("history, 1 M operations in transactions", 1, None),
        ("  with cycles, of 8 transactions at a time", u64::from(PRODUCERS), Some(Property::G0)),
    ] {
        let history = history(at_once);
        let mut seconds = Vec::with_capacity(rounds);
        for _ in 0..rounds {
            let start = Instant::now();
            let judgement = history.judge(&promises, &Names::default(), None);
            seconds.push(start.elapsed().as_secs_f64());
            let found = judgement.violations.first().map(|violation| violation.property);
            if found != expected {
                return Err(WrongResult::History { found, expected }.into());
            }
        }
        tell(&Figure::new(name, "s", seconds, Some(Goal::AtMost(5.0))));
    }
    if let Some(peak) = peak_mebibytes() {
        tell(&Figure::new("  peak memory", "MiB", vec![peak], Some(Goal::AtMost(1_024.0))));
    }
    Ok(())
}

/// Producers that write transactions over all partitions, and a consumer of committed records behind them. The records of
/// `at_once` transactions are interleaved.
fn history(at_once: u64) -> History {
    let mut history = History::new();
    let (mut now, mut offsets) = (0, [0_i64; PARTITIONS as usize]);
    let mut tell = |node: u32, obs: &ClientObs| {
        now += 1_000;
        history.record(Time(now), NodeId(node), obs);
    };
    for round in 0..RECORDS / PER_TRANSACTION / at_once {
        // Each transaction with its producer and the id of its first record.
        let open = (round * at_once..(round + 1) * at_once)
            .map(|n| (n, (n % u64::from(PRODUCERS)) as u32, n / u64::from(PRODUCERS) * PER_TRANSACTION));
        for (_, producer, number) in open.clone() {
            tell(producer, &ClientObs::TransactionBegun { number });
        }
        let mut written = Vec::new();
        for step in 0..PER_TRANSACTION {
            for (transaction, producer, first) in open.clone() {
                // Neighbours go through the partitions in opposite directions, and so overtake each other.
                let partition = (round + if transaction % 2 == 0 { step } else { PARTITIONS - step }) % PARTITIONS;
                let place = TopicIdPartition { topic: Uuid(7), partition: partition as i32 };
                let (id, offset) = (first + step, offsets[partition as usize]);
                offsets[partition as usize] += 1;
                let value = Some(Bytes::from(format!("p{producer}-{id}")));
                tell(producer, &ClientObs::Send { id, partition: place, key: None, value: value.clone() });
                written.push((producer, id, place, offset, value));
            }
        }
        for &(producer, id, partition, offset, _) in &written {
            tell(producer, &ClientObs::Acknowledged { id, partition, offset });
        }
        for (_, producer, number) in open {
            tell(producer, &ClientObs::TransactionEnded { number, outcome: TransactionOutcome::Committed });
        }
        for (.., partition, offset, value) in written {
            tell(PRODUCERS, &ClientObs::Polled { partition, offset, timestamp: 0, key: None, value });
        }
    }
    history
}
