//! Transactions in logs: hand-made runs that break each property, and good ones that do not.

use std::collections::BTreeSet;

use crate::common::{ORDERS, append, appended, committed, exposes, leads, names, with};
use bytes::Bytes;
use tribunal_common::{ClientObs, Obs, Sequence, TopicIdPartition, TransactionOutcome, TransactionState};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_model::{Invariants, ModelConfig, Property, Transactions, Violation};
use tribunal_protocol::{Str, Uuid};

const READER: u32 = 9;
/// The log of the coordinators.
const STATE: TopicIdPartition = TopicIdPartition { topic: Uuid(79), partition: 0 };

/// A run of one leader, judged as by a world.
struct Run {
    invariants: Invariants,
    transactions: Transactions,
    now: u64,
    end: i64,
}

impl Run {
    fn new() -> Run {
        let config = ModelConfig { voters: vec![1], acks_all: Vec::new(), names: names() };
        let mut run = Run {
            invariants: Invariants::new(config),
            transactions: Transactions::new(BTreeSet::from([NodeId(READER)])),
            now: 0,
            end: 0,
        };
        run.holds(1, committed(1, 1, 1, &[1]));
        run.holds(1, leads(1, 0));
        run
    }

    fn tell(&mut self, node: u32, obs: &Obs) -> Result<(), Box<Violation>> {
        self.now += 1_000_000;
        let (at, node) = (Time(self.now), NodeId(node));
        self.invariants.observe(at, node, obs).expect("replication is correct");
        let truth = self.invariants.truth();
        self.transactions.observe(at, node, obs, truth.names(), truth)
    }

    #[track_caller]
    fn holds(&mut self, node: u32, obs: Obs) {
        if let Err(violation) = self.tell(node, &obs) {
            panic!("{obs:?} breaks {}: {}", violation.property, violation.detail);
        }
    }

    #[track_caller]
    fn breaks(&mut self, node: u32, obs: Obs, property: Property) -> String {
        let violation = self.tell(node, &obs).expect_err("a violation");
        assert_eq!(violation.property, property, "{}", violation.detail);
        violation.detail
    }

    fn moved(&mut self, epoch: i16, state: TransactionState) {
        self.holds(1, moved(epoch, state));
    }

    /// Records of producer 7 in this epoch.
    fn writes(&mut self, epoch: i16) {
        self.holds(1, append(self.end, 1));
        let obs = self.written(epoch);
        self.holds(1, obs);
    }

    fn written(&mut self, epoch: i16) -> Obs {
        self.end += 1;
        let offsets = (self.end - 1, self.end - 1);
        Obs::TransactionWritten { partition: ORDERS, producer: (7, epoch), offsets, leader_epoch: 1 }
    }

    /// The marker of producer 7.
    fn marker(&mut self, epoch: i16, coordinator_epoch: i32, committed: bool) -> Obs {
        self.holds(1, append(self.end, 1));
        self.end += 1;
        let offset = self.end - 1;
        Obs::TransactionMarked {
            partition: ORDERS,
            producer: (7, epoch),
            coordinator_epoch,
            committed,
            offset,
            leader_epoch: 1,
        }
    }

    fn polled(offset: i64) -> Obs {
        let value = Some(Bytes::from(format!("v{offset}")));
        Obs::Client(ClientObs::Polled { partition: ORDERS, offset, timestamp: 0, key: None, value })
    }
}

fn moved(epoch: i16, state: TransactionState) -> Obs {
    let partitions = vec![(Str::from("orders"), 0)];
    Obs::TransactionMoved { id: Str::from("shop"), producer: (7, epoch), state, partitions }
}

#[test]
fn a_committed_transaction_breaks_nothing() {
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.writes(0);
    run.writes(0);
    run.moved(1, TransactionState::Committing);
    let marker = run.marker(1, 4, true);
    run.holds(1, marker);
    run.moved(1, TransactionState::Complete);
    run.holds(READER, Run::polled(0));
    assert_eq!(run.transactions.first_hanging(Time(0), |_, _| true, &names()), None);
}

#[test]
fn after_an_unclean_election_a_marker_still_ends_its_transaction() {
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.writes(0);
    run.moved(1, TransactionState::Committing);
    run.holds(1, with(committed(2, 2, 2, &[2]), |state| state.unclean = true));
    run.breaks(READER, Run::polled(0), Property::TransactionIsolation);
    let marker = run.marker(1, 4, true);
    run.holds(1, marker);
    run.holds(READER, Run::polled(0));
}

#[test]
fn a_marker_that_its_coordinator_has_not_decided_breaks_atomicity() {
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.writes(0);
    // A late marker of the transaction before.
    let marker = run.marker(0, 4, true);
    let detail = run.breaks(1, marker, Property::TransactionAtomicity);
    assert!(detail.contains("has not decided"), "{detail}");
    run.writes(0);
    run.moved(0, TransactionState::Aborting);
    let marker = run.marker(0, 4, true);
    let detail = run.breaks(1, marker, Property::TransactionAtomicity);
    assert!(detail.contains("has decided to abort it"), "{detail}");
}

#[test]
fn a_late_report_counts_unless_a_successor_has_replaced_its_coordinator() {
    for is_replaced in [true, false] {
        let mut run = Run::new();
        run.holds(2, Obs::LeaderStarted { partition: STATE, epoch: 1, end: 0 });
        if is_replaced {
            run.holds(3, Obs::LeaderStarted { partition: STATE, epoch: 2, end: 0 });
        }
        run.holds(2, moved(0, TransactionState::Open));
        run.writes(0);
        run.holds(3, moved(1, TransactionState::Aborting));
        assert_eq!(run.tell(2, &moved(0, TransactionState::Open)).is_ok(), is_replaced);
        let marker = run.marker(1, 2, false);
        assert_eq!(run.tell(1, &marker).is_ok(), is_replaced);
    }
}

#[test]
fn only_a_leader_that_may_have_forgotten_the_producer_takes_a_marker_of_an_old_epoch() {
    let holds = |silence_ms: u64| {
        let mut run = Run::new();
        run.invariants.set_producer_expiration(Span::from_secs(1));
        run.moved(3, TransactionState::Open);
        let Obs::Appended { log, batch, .. } = append(0, 1) else { unreachable!() };
        run.holds(
            1,
            Obs::Appended { log, batch, sequence: Some(Sequence { producer: 7, epoch: 3, first: 0, last: 0 }) },
        );
        let written = run.written(3);
        run.holds(1, written);
        run.moved(4, TransactionState::Aborting);
        let marker = run.marker(4, 5, false);
        run.holds(1, marker);
        run.now += silence_ms * 1_000_000;
        let marker = run.marker(3, 4, false);
        run.tell(1, &marker).is_ok()
    };
    assert_eq!([900, 1_000].map(holds), [false, true]);
}

#[test]
fn epochs_that_go_back_are_reported() {
    let mut run = Run::new();
    run.moved(3, TransactionState::Open);
    run.writes(3);
    run.moved(4, TransactionState::Aborting);
    let marker = run.marker(4, 5, false);
    run.holds(1, marker);
    run.moved(4, TransactionState::Complete);
    let marker = run.marker(4, 4, false);
    let detail = run.breaks(1, marker, Property::TransactionEpochs);
    assert!(detail.contains("coordinator of epoch 4, after one of epoch 5"), "{detail}");
    run.holds(1, append(run.end, 1));
    let written = run.written(3);
    run.breaks(1, written, Property::TransactionEpochs);
}

#[test]
fn a_fenced_producer_stays_fenced_at_its_coordinator_and_in_partitions_without_a_marker() {
    let mut run = Run::new();
    run.moved(4, TransactionState::Aborting);
    run.writes(3);
    let mut run = Run::new();
    run.moved(4, TransactionState::Initialized);
    run.holds(1, append(run.end, 1));
    let written = run.written(3);
    let detail = run.breaks(1, written, Property::TransactionEpochs);
    assert!(detail.ends_with("has fenced it with epoch 4"), "{detail}");
    let detail = run.breaks(1, moved(3, TransactionState::Open), Property::TransactionEpochs);
    assert!(detail.ends_with("back from epoch 4 to 3"), "{detail}");
}

#[test]
fn a_reader_of_committed_records_must_not_see_open_or_aborted_ones() {
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.writes(0);
    let detail = run.breaks(READER, Run::polled(0), Property::TransactionIsolation);
    assert!(detail.ends_with("its transaction is open"), "{detail}");
    run.moved(1, TransactionState::Aborting);
    let marker = run.marker(1, 1, false);
    run.holds(1, marker);
    run.breaks(READER, Run::polled(0), Property::TransactionIsolation);
    run.holds(8, Run::polled(0));
}

#[test]
fn a_transaction_without_its_marker_is_neither_complete_nor_forgotten() {
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.writes(0);
    run.moved(1, TransactionState::Committing);
    run.breaks(1, moved(1, TransactionState::Complete), Property::TransactionMarkers);
    let hanging = run.transactions.first_hanging(Time(0), |_, _| true, &names()).expect("it hangs").detail;
    assert!(hanging.starts_with("orders/0: the transaction of producer 7 is open since offset 0"), "{hanging}");
}

#[test]
fn records_that_a_new_leader_does_not_have_are_forgotten() {
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.writes(0);
    run.holds(1, committed(2, 2, 2, &[2]));
    run.holds(2, leads(2, 0));
    assert_eq!(run.transactions.first_hanging(Time(0), |_, _| true, &names()), None);
    run.holds(2, appended(ORDERS, 0, 2, 1));
    run.holds(READER, Run::polled(0));
}

#[test]
fn a_marker_that_one_leader_lacks_counts_again_under_the_next() {
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.writes(0);
    run.moved(1, TransactionState::Committing);
    let marker = run.marker(1, 4, true);
    run.holds(1, marker);
    for (epoch, leader, end) in [(2, 2, 0), (3, 1, 2)] {
        run.holds(1, committed(epoch.into(), leader, epoch, &[1, 2]));
        run.holds(leader as u32, leads(epoch, end));
    }
    run.holds(READER, Run::polled(0));
}

#[test]
fn compaction_removes_a_marker_after_the_batches_of_its_transaction() {
    // Offsets 0 and 1 are of the transaction, 2 is its marker, and 3 belongs to none.
    for (kept, breaks) in [(&[0, 1, 2, 3][..], false), (&[2, 3], false), (&[3], false), (&[1, 3], true)] {
        let mut run = Run::new();
        run.moved(0, TransactionState::Open);
        run.writes(0);
        run.writes(0);
        run.moved(1, TransactionState::Committing);
        let marker = run.marker(1, 4, true);
        run.holds(1, marker);
        run.holds(1, append(3, 1));
        run.holds(1, exposes(4));
        for &offset in kept {
            let Obs::Appended { batch, .. } = append(offset, 1) else { panic!() };
            run.holds(1, Obs::BatchCleaned { log: ORDERS, batch, first: false });
        }
        let cleaned = Obs::LogCleaned { log: ORDERS, from: 0, to: 4 };
        if breaks {
            let detail = run.breaks(1, cleaned, Property::CompactionKeepsMarkers);
            assert!(detail.ends_with("the marker at offset 2, but not the batch of its transaction at 1"), "{detail}");
        } else {
            run.holds(1, cleaned);
        }
    }
}

#[test]
fn an_offset_counts_once_its_transaction_is_committed() {
    let offset = |offset| {
        let (group, topic) = (Str::from("billing"), Str::from("orders"));
        Obs::TransactionalOffset { group, topic, partition: 0, offset, producer_id: 7 }
    };
    let told = |offset| {
        let (group, topic) = (Str::from("billing"), Str::from("orders"));
        Obs::Client(ClientObs::OffsetFetched { group, generation: 1, topic, partition: 0, offset })
    };
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.holds(1, offset(5));
    let detail = run.breaks(READER, told(5), Property::TransactionalOffsets);
    assert!(detail.ends_with("of producer 7 has committed, and that is open"), "{detail}");
    run.moved(1, TransactionState::Aborting);
    let detail = run.breaks(READER, told(5), Property::TransactionalOffsets);
    assert!(detail.ends_with("that is aborted"), "{detail}");
    run.moved(1, TransactionState::Open);
    run.holds(1, offset(5));
    run.moved(2, TransactionState::Committing);
    run.holds(READER, told(5));
    // A later transaction that commits the same offset again takes nothing back.
    run.moved(2, TransactionState::Open);
    run.holds(1, offset(5));
    run.holds(READER, told(5));
    run.holds(READER, told(-1));
}

#[test]
fn what_a_producer_was_told_is_committed_is_not_aborted() {
    const PRODUCER: u32 = 8;
    let told = |obs: ClientObs| Obs::Client(obs);
    // Whether the marker is there before the producer is told.
    for marked_first in [true, false] {
        let mut run = Run::new();
        run.holds(PRODUCER, told(ClientObs::TransactionBegun { number: 0 }));
        run.moved(0, TransactionState::Open);
        run.writes(0);
        run.holds(PRODUCER, told(ClientObs::Acknowledged { id: 0, partition: ORDERS, offset: 0 }));
        run.moved(1, TransactionState::Aborting);
        let ended = told(ClientObs::TransactionEnded { number: 0, outcome: TransactionOutcome::Committed });
        let marker = run.marker(1, 4, false);
        let (first, second) =
            if marked_first { ((1, marker), (PRODUCER, ended)) } else { ((PRODUCER, ended), (1, marker)) };
        run.holds(first.0, first.1);
        let detail = run.breaks(second.0, second.1, Property::TransactionAtomicity);
        assert_eq!(detail, "orders/0 offset 0 is aborted, but its producer was told that the transaction is committed");
    }
}

#[test]
fn the_last_stable_offset_stops_at_an_open_transaction_and_passes_an_ended_one() {
    let allowed = |run: &Run, high_watermark: i64| -> Vec<i64> {
        let (when, truth) = ((Time(run.now), NodeId(1)), run.invariants.truth());
        (0..5)
            .filter(|at| run.transactions.judge_stable(when, ORDERS, 0..high_watermark, *at, truth).is_none())
            .collect()
    };
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.writes(0);
    assert_eq!(allowed(&run, 1), [0]);
    run.moved(0, TransactionState::Committing);
    let marker = run.marker(0, 0, true);
    run.holds(1, marker);
    assert_eq!((allowed(&run, 1), allowed(&run, 2)), (vec![0, 1], vec![2]));
}

#[test]
fn compaction_stays_below_an_open_transaction() {
    let mut run = Run::new();
    run.moved(0, TransactionState::Open);
    run.writes(0);
    run.holds(1, exposes(1));
    run.breaks(1, Obs::LogCleaned { log: ORDERS, from: 0, to: 1 }, Property::LastStableOffset);
}
