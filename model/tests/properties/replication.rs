//! Properties of replication: for each, a history that keeps it, and a similar one that does not.

use crate::common::*;
use tribunal_common::{BatchMark, ClientObs, Obs, Sequence};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_model::Property;
use tribunal_records::{BatchBuilder, BatchHeader, BatchOptions};

#[test]
fn a_clean_election_breaks_nothing() {
    let mut trial = Trial::with_records(5);
    trial.crash(1, false);
    trial.holds(2, committed(2, 2, 2, &[2, 3]));
    trial.holds(2, leads(2, 5));
    trial.holds(3, follows(2, 2));
    trial.holds(2, append(5, 2));
    trial.holds(3, append(5, 2));
    trial.holds(2, exposes(6));
    trial.holds(3, learns(6));
}

#[test]
fn a_leader_without_a_committed_record_breaks_leader_completeness() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 1, &[1, 3]));
    trial.holds(2, truncates(4));
    trial.crash(1, false);
    // The new leader is not from the ISR, and the election does not count as unclean.
    trial.holds(3, committed(3, -1, 2, &[3]));
    let violation = trial.breaks(2, leads(3, 4), Property::LeaderCompleteness);
    assert_eq!(violation.detail, "orders/0: b2 leads epoch 3 with log end 4, and offsets up to 4 are committed");
    let names = trial.invariants.truth().names();
    assert_eq!(
        violation.cause_line(names),
        "0.020 b1 raises the high watermark to 5 → 0.024 b2 truncates its log to offset 4 → 0.025 b1 crashes"
    );
}

#[test]
fn an_election_is_judged_once_it_is_committed() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 1, &[1, 3]));
    trial.holds(2, truncates(4));
    trial.breaks(1, committed(3, 2, 2, &[2, 3]), Property::LeaderCompleteness);
}

#[test]
fn a_late_leader_may_lack_records_of_later_epochs() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 2, 2, &[1, 2, 3]));
    trial.holds(1, committed(3, 3, 3, &[1, 2, 3]));
    trial.holds(3, leads(3, 5));
    trial.holds(1, follows(3, 3));
    (1..=3).for_each(|node| trial.holds(node, append(5, 3)));
    trial.holds(3, exposes(6));
    trial.holds(2, truncates(6));
    trial.holds(2, leads(2, 6));
}

#[test]
fn reads_differ_only_where_a_replaced_leader_has_committed() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 1, &[1]));
    trial.holds(2, with(committed(3, 2, 2, &[2]), |state| state.unclean = true));
    trial.holds(2, leads(2, 5));
    // The old leader does not know yet that it was replaced.
    trial.holds(1, append(5, 1));
    trial.holds(1, exposes(6));
    trial.holds(9, polled(5, "of the old leader"));
    (5..7).for_each(|offset| trial.holds(2, append(offset, 2)));
    trial.holds(2, exposes(7));
    trial.holds(10, polled(5, "of the new leader"));
    trial.holds(9, polled(6, "a"));
    trial.breaks(10, polled(6, "b"), Property::ConsistentRead);
}

#[test]
fn an_unclean_election_may_lose_committed_records() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, polled(4, "old"));
    trial.holds(1, committed(2, 1, 1, &[1]));
    trial.holds(2, truncates(3));
    trial.crash(1, false);
    trial.holds(2, with(committed(3, 2, 2, &[2]), |state| state.unclean = true));
    trial.holds(2, leads(2, 3));
    assert_eq!(trial.invariants.truth().committed_end(ORDERS), 3);
    trial.holds(3, truncates(3));
    trial.holds(3, follows(2, 2));
    (2..=3).for_each(|node| (3..6).for_each(|offset| trial.holds(node, append(offset, 2))));
    trial.holds(2, exposes(6));
    trial.holds(1, polled(4, "new"));
    // The old leader does not know yet that it was replaced.
    trial.start(1);
    trial.holds(1, Obs::HighWatermark { partition: ORDERS, value: 5, leader: true });
    // Records that are committed from now on must be kept again.
    trial.holds(2, committed(4, 2, 2, &[2, 3]));
    trial.breaks(3, truncates(5), Property::StrongIsr);
}

#[test]
fn a_replaced_leader_keeps_what_it_has_committed_only_below_the_new_log_start() {
    for start in [6, 5] {
        let mut trial = Trial::with_records(5);
        trial.holds(1, committed(2, 1, 1, &[1]));
        trial.holds(2, with(committed(3, 2, 2, &[2]), |state| state.unclean = true));
        trial.holds(2, leads(2, 5));
        trial.holds(2, append(5, 2));
        trial.holds(2, exposes(6));
        trial.holds(2, Obs::LogStart { log: ORDERS, start, emptied: false });
        trial.holds(1, append(5, 1));
        trial.holds(1, exposes(6));
        trial.holds(1, follows(2, 2));
        let keeps = Obs::HighWatermark { partition: ORDERS, value: 6, leader: false };
        if start == 6 { trial.holds(1, keeps) } else { _ = trial.breaks(1, keeps, Property::LogMatching) }
    }
}

#[test]
fn different_records_below_two_high_watermarks_break_log_matching() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 1, &[1, 2]));
    (1..=2).for_each(|node| trial.holds(node, append(5, 1)));
    trial.holds(3, appended(ORDERS, 5, 1, 99));
    trial.holds(1, exposes(6));
    let violation = trial.breaks(3, learns(6), Property::LogMatching);
    assert_eq!(violation.detail, "orders/0: b1 and b3 hold different records at offset 5, below high watermark 6");
}

#[test]
fn different_records_above_the_high_watermark_break_nothing() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, append(5, 1));
    trial.holds(3, appended(ORDERS, 5, 1, 99));
    trial.holds(3, learns(5));
    trial.holds(3, truncates(5));
    (2..=3).for_each(|node| trial.holds(node, append(5, 1)));
    trial.holds(1, exposes(6));
    trial.holds(3, learns(6));
}

#[test]
fn an_in_sync_replica_with_different_records_breaks_strong_isr() {
    let mut trial = Trial::with_records(5);
    (1..=2).for_each(|node| trial.holds(node, append(5, 1)));
    trial.holds(3, appended(ORDERS, 5, 1, 99));
    trial.breaks(1, exposes(6), Property::StrongIsr);
}

#[test]
fn joining_the_isr_too_early_breaks_strong_isr() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 1, &[1, 2]));
    (1..=2).for_each(|node| trial.holds(node, append(5, 1)));
    trial.holds(1, exposes(6));
    let violation = trial.breaks(1, committed(3, 1, 1, &[1, 2, 3]), Property::StrongIsr);
    assert_eq!(violation.detail, "orders/0: b3 is in sync with log end 5, below high watermark 6");
}

#[test]
fn a_caught_up_replica_may_join_the_isr() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 1, &[1, 2]));
    (1..=2).for_each(|node| trial.holds(node, append(5, 1)));
    trial.holds(1, exposes(6));
    trial.holds(3, append(5, 1));
    trial.holds(1, committed(3, 1, 1, &[1, 2, 3]));
}

#[test]
fn a_stale_leader_that_commits_alone_breaks_valid_high_watermark() {
    let mut trial = Trial::with_records(5);
    trial.holds(2, committed(2, 2, 2, &[2, 3]));
    trial.holds(2, leads(2, 5));
    trial.holds(1, append(5, 1));
    trial.breaks(1, exposes(6), Property::ValidHighWatermark);
}

#[test]
fn an_in_sync_follower_that_truncates_breaks_strong_isr() {
    Trial::with_records(5).breaks(2, truncates(4), Property::StrongIsr);
}

#[test]
fn a_follower_out_of_sync_may_truncate_anything() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 1, &[1, 2]));
    trial.holds(3, truncates(1));
}

#[test]
fn a_high_watermark_beyond_an_in_sync_log_is_invalid() {
    let mut trial = Trial::with_records(5);
    (1..=2).for_each(|node| trial.holds(node, append(5, 1)));
    let violation = trial.breaks(1, exposes(6), Property::ValidHighWatermark);
    assert_eq!(violation.detail, "orders/0: b1 raises the high watermark to 6, and b3 is in sync with log end 5");
}

#[test]
fn a_replica_that_is_down_is_not_judged() {
    let mut trial = Trial::with_records(5);
    trial.crash(3, false);
    (1..=2).for_each(|node| trial.holds(node, append(5, 1)));
    trial.holds(1, exposes(6));
}

#[test]
fn an_eligible_replica_must_hold_committed_records() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, with(committed(2, 1, 1, &[1]), |state| state.elr = vec![2, 3]));
    trial.holds(1, append(5, 1));
    trial.breaks(1, exposes(6), Property::ElrHoldsHighWatermark);
}

#[test]
fn a_constant_high_watermark_is_held_by_eligible_replicas() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, with(committed(2, 1, 1, &[1]), |state| state.elr = vec![2, 3]));
    trial.holds(1, append(5, 1));
    trial.holds(1, exposes(5));
    trial.holds(1, with(committed(3, 1, 1, &[1, 2]), |state| state.elr = vec![]));
    trial.holds(2, append(5, 1));
    trial.holds(1, exposes(6));
}

#[test]
fn a_read_that_changes_breaks_consistent_read() {
    let mut trial = Trial::with_records(5);
    trial.holds(9, polled(3, "a"));
    trial.holds(10, polled(3, "a"));
    trial.holds(9, polled(4, "b"));
    trial.breaks(10, polled(4, "c"), Property::ConsistentRead);
}

#[test]
fn a_leader_that_truncates_committed_records_loses_them() {
    let mut trial = Trial::with_records(5);
    let violation = trial.breaks(1, truncates(3), Property::NoCommittedRecordLost);
    assert_eq!(
        violation.detail,
        "orders/0: b1 leads epoch 1 and truncates its log to offset 3, and offsets up to 4 are committed"
    );
}

#[test]
fn an_acks_all_acknowledgement_is_below_a_high_watermark() {
    let acknowledged = |offset| Obs::Client(ClientObs::Acknowledged { id: 0, partition: ORDERS, offset });
    let mut trial = Trial::with_records(5);
    trial.holds(PRODUCER, acknowledged(4));
    trial.holds(PRODUCER + 1, acknowledged(5));
    trial.breaks(PRODUCER, acknowledged(5), Property::NoCommittedRecordLost);
}

#[test]
fn a_power_loss_of_the_last_in_sync_replica_loses_records() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, Obs::BrokerRegistered { offset: 2, broker: 1, epoch: 2 });
    (1..=3).for_each(|node| trial.crash(node, true));
    (1..=3).for_each(|node| trial.start(node));
    trial.holds(2, opens(3));
    trial.holds(2, Obs::BrokerRegistered { offset: 3, broker: 2, epoch: 3 });
    trial.holds(2, Obs::BrokerUnfenced { offset: 4, broker: 2 });
    trial.holds(2, committed(5, 2, 2, &[2]));
    let violation = trial.breaks(2, leads(2, 3), Property::NoCommittedRecordLost);
    assert_eq!(
        violation.detail,
        "orders/0: offsets 3 to 4 were committed and are gone: b2, the last in sync, lost them in a power loss"
    );
    let line = violation.cause_line(trial.invariants.truth().names());
    assert_eq!(
        line,
        "0.020 b1 raises the high watermark to 5 → 0.024 b1 loses power → 0.025 b2 loses power → 0.026 b3 loses power"
    );
    // The consequences are not reported again.
    trial.holds(1, opens(4));
    trial.holds(2, append(3, 2));
    trial.holds(2, exposes(4));
}

#[test]
fn a_power_loss_of_one_replica_loses_nothing() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, Obs::BrokerRegistered { offset: 2, broker: 1, epoch: 2 });
    trial.crash(2, true);
    trial.start(2);
    trial.holds(2, opens(3));
    trial.holds(1, Obs::BrokerRegistered { offset: 3, broker: 2, epoch: 3 });
    trial.holds(1, committed(4, 1, 1, &[1, 3]));
    trial.holds(2, follows(1, 1));
    trial.holds(1, Obs::BrokerUnfenced { offset: 5, broker: 2 });
    (3..5).for_each(|offset| trial.holds(2, append(offset, 1)));
    trial.holds(2, learns(5));
    trial.holds(1, committed(6, 1, 1, &[1, 2, 3]));
}

#[test]
fn a_replica_kept_in_sync_is_judged_once_unfenced() {
    let mut trial = Trial::with_records(5);
    trial.crash(2, true);
    trial.start(2);
    trial.holds(2, opens(3));
    trial.holds(1, Obs::BrokerRegistered { offset: 3, broker: 2, epoch: 3 });
    trial.holds(2, follows(1, 1));
    trial.breaks(1, Obs::BrokerUnfenced { offset: 4, broker: 2 }, Property::StrongIsr);
}

#[test]
fn a_process_crash_keeps_the_log() {
    let mut trial = Trial::with_records(5);
    trial.crash(2, false);
    trial.start(2);
    trial.holds(2, opens(3));
    (3..5).for_each(|offset| trial.holds(2, append(offset, 1)));
    trial.holds(2, follows(1, 1));
    trial.holds(2, learns(5));
}

#[test]
fn two_leaders_in_one_epoch_are_a_violation() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, leads(1, 5));
    let violation = trial.breaks(2, leads(1, 5), Property::OneLeaderPerEpoch);
    assert_eq!(violation.detail, "orders/0: b1 and b2 both lead epoch 1");
    Trial::with_records(5).breaks(1, committed(2, 2, 1, &[1, 2, 3]), Property::OneLeaderPerEpoch);
}

#[test]
fn epochs_of_a_partition_never_go_back() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 2, 2, &[1, 2, 3]));
    trial.breaks(1, committed(3, 1, 1, &[1, 2, 3]), Property::MonotonicEpochs);
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 1, &[1, 2]));
    let again = with(committed(3, 1, 1, &[1, 2, 3]), |state| state.partition_epoch = 0);
    trial.breaks(1, again, Property::MonotonicEpochs);
}

#[test]
fn isr_and_elr_are_disjoint_and_the_leader_is_in_sync() {
    let cases: [fn(&mut tribunal_common::PartitionState); 5] = [
        |state| state.isr = vec![1, 4],
        |state| state.elr = vec![4],
        |state| state.elr = vec![1],
        |state| state.isr = vec![1, 1],
        |state| state.isr = vec![2, 3],
    ];
    for change in cases {
        Trial::replicated().breaks(1, with(committed(2, 1, 1, &[1, 2]), change), Property::IsrWithinReplicas);
    }
    Trial::replicated().holds(1, with(committed(2, 1, 1, &[1]), |state| state.elr = vec![2, 3]));
}

/// The committed assignment becomes `replicas`. All of them are in sync, and the first one leads.
fn reassigned(offset: i64, epoch: i32, replicas: &[i32]) -> tribunal_common::Obs {
    with(committed(offset, replicas[0], epoch, replicas), |state| state.replicas = replicas.to_vec())
}

#[test]
fn a_removed_replica_leaves_the_committed_records_behind() {
    let empty = |isr: &'static [i32]| {
        with(reassigned(2, 2, &[2, 3]), move |state| (state.leader, state.isr) = (-1, isr.to_vec()))
    };
    Trial::with_records(5).breaks(1, empty(&[]), Property::ReplacedReplicasHeld);
    let eligible = with(empty(&[]), |state| state.elr = vec![3]);
    Trial::with_records(5).breaks(1, eligible, Property::ReplacedReplicasHeld);
    // Broker 3 is down and has a short log. Only this property depends on it.
    let mut short = Trial::with_records(5);
    short.holds(1, committed(2, 1, 1, &[1, 2]));
    short.holds(3, truncates(2));
    short.invariants.on_crash(tribunal_contract::Time(999), tribunal_contract::NodeId(3), false);
    short.breaks(1, reassigned(3, 2, &[3]), Property::ReplacedReplicasHeld);
    Trial::with_records(5).holds(1, reassigned(2, 2, &[2, 3]));
}

#[test]
fn a_replica_is_removed_only_when_all_that_stay_are_in_sync() {
    let replicas = |obs, replicas: &[i32]| with(obs, |state| state.replicas = replicas.to_vec());
    let moving = || {
        let mut trial = Trial::with_records(5);
        trial.holds(1, replicas(committed(2, 1, 1, &[1, 2, 3]), &[4, 2, 3, 1]));
        trial
    };
    let early = replicas(committed(3, 2, 2, &[2, 3]), &[4, 2, 3]);
    let violation = moving().breaks(1, early, Property::ReplacedReplicasHeld);
    let detail = "orders/0: a reassignment removes replicas before b4 is in sync, and the ISR is b2, b3";
    assert_eq!(violation.detail, detail);
    let mut cancelled = moving();
    cancelled.holds(1, committed(3, 2, 2, &[2, 3]));
    let mut complete = moving();
    (0..5).for_each(|offset| complete.holds(4, append(offset, 1)));
    complete.holds(1, replicas(committed(3, 2, 2, &[2, 3, 4]), &[4, 2, 3]));
}

#[test]
fn only_a_replaced_leader_may_delete_its_log() {
    let gone = tribunal_common::Obs::LogDeleted { log: ORDERS };
    Trial::with_records(5).breaks(1, gone.clone(), Property::NoCommittedRecordLost);
    let mut trial = Trial::with_records(5);
    trial.holds(2, reassigned(2, 2, &[2, 3]));
    trial.holds(1, gone.clone());
    // It learns that it leads an earlier epoch only after it was replaced.
    let mut trial = Trial::with_records(5);
    trial.holds(2, committed(2, 1, 2, &[1, 2, 3]));
    trial.holds(2, reassigned(3, 3, &[2, 3]));
    trial.holds(1, leads(2, 5));
    trial.holds(1, gone.clone());
    // It is added again before it has deleted its log. It may still delete the log, and then starts from the beginning.
    let mut trial = Trial::with_records(5);
    trial.holds(2, reassigned(2, 2, &[2, 3]));
    trial.holds(2, with(reassigned(3, 2, &[2, 3, 1]), |state| state.isr = vec![2, 3]));
    trial.holds(1, gone.clone());
    trial.holds(1, follows(2, 2));
    trial.breaks(1, reassigned(4, 2, &[2, 3, 1]), Property::StrongIsr);
}

#[test]
fn a_high_watermark_never_exceeds_the_log() {
    Trial::with_records(5).breaks(1, exposes(6), Property::HighWatermarkWithinLog);
    Trial::with_records(5).breaks(2, learns(6), Property::HighWatermarkWithinLog);
}

#[test]
fn a_leaders_high_watermark_never_goes_back_in_its_epoch() {
    Trial::with_records(5).breaks(1, exposes(4), Property::MonotonicHighWatermark);
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 2, &[1, 2, 3]));
    trial.holds(1, leads(2, 5));
    trial.holds(1, exposes(4));
    trial.holds(1, exposes(5));
}

#[test]
fn a_recovery_finds_an_older_epoch_only_after_deleted_batches() {
    let recovering = |start| {
        let mut trial = Trial::with_records(5);
        trial.holds(2, Obs::LogStart { log: ORDERS, start, emptied: false });
        trial.crash(2, true);
        trial.start(2);
        trial.holds(2, opens(0));
        (0..5).for_each(|offset| trial.holds(2, append(offset, 1)));
        trial
    };
    recovering(5).holds(2, append(5, 0));
    recovering(4).breaks(2, append(5, 0), Property::LogContiguous);
}

#[test]
fn batches_append_at_the_log_end_in_ascending_epochs() {
    Trial::with_records(5).breaks(1, append(4, 1), Property::LogContiguous);
    Trial::with_records(5).breaks(1, append(5, 0), Property::LogContiguous);
    Trial::with_records(5).breaks(1, leads(1, 6), Property::LogContiguous);
    let mut trial = Trial::with_records(5);
    trial.holds(
        1,
        Obs::Appended { log: ORDERS, batch: BatchMark { base: 7, last: 9, epoch: 1, crc: 0 }, sequence: None },
    );
    // No batch of the newer epoch is left, because all were deleted.
    let mut emptied = Trial::with_records(5);
    emptied.holds(1, Obs::LogStart { log: ORDERS, start: 5, emptied: false });
    emptied.holds(1, append(5, 0));
    let mut shortened = Trial::with_records(5);
    shortened.holds(1, Obs::LogStart { log: ORDERS, start: 4, emptied: false });
    shortened.breaks(1, append(5, 0), Property::LogContiguous);
}

#[test]
fn a_follower_may_start_at_the_leaders_log_start() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, committed(2, 1, 1, &[1, 2]));
    trial.holds(1, Obs::LogStart { log: ORDERS, start: 3, emptied: false });
    trial.holds(3, Obs::LogStart { log: ORDERS, start: 3, emptied: true });
    (3..5).for_each(|offset| trial.holds(3, append(offset, 1)));
    trial.holds(3, learns(5));
    trial.holds(1, committed(3, 1, 1, &[1, 2, 3]));
    assert_eq!(trial.invariants.truth().log_start(ORDERS), 3);
}

#[test]
fn a_removed_topic_is_not_judged() {
    let mut trial = Trial::with_records(5);
    trial.holds(1, Obs::TopicRemoved { offset: 9, topic: ORDERS.topic });
    trial.holds(2, Obs::LogDeleted { log: ORDERS });
    let mut trial = Trial::with_records(5);
    trial.breaks(2, Obs::LogDeleted { log: ORDERS }, Property::StrongIsr);
}

#[test]
fn a_violation_is_reported_once_per_partition() {
    let mut trial = Trial::with_records(5);
    trial.breaks(2, truncates(4), Property::StrongIsr);
    trial.holds(3, truncates(3));
}

#[test]
fn records_below_a_log_start_may_differ_after_a_crash() {
    let returns = |start| {
        let mut trial = Trial::with_records(5);
        trial.holds(1, committed(2, 1, 1, &[1, 2]));
        trial.holds(3, truncates(2));
        trial.holds(3, appended(ORDERS, 2, 1, 99));
        (3..5).for_each(|offset| trial.holds(3, append(offset, 1)));
        trial.holds(3, Obs::LogStart { log: ORDERS, start, emptied: false });
        trial.crash(3, false);
        trial.start(3);
        trial.holds(3, opens(0));
        (0..2).for_each(|offset| trial.holds(3, append(offset, 1)));
        trial.holds(3, appended(ORDERS, 2, 1, 99));
        (3..5).for_each(|offset| trial.holds(3, append(offset, 1)));
        trial
    };
    returns(3).holds(3, learns(5));
    returns(2).breaks(3, learns(5), Property::LogMatching);
    // The wrong record becomes visible when the replica leads.
    let mut leads_with_it = returns(3);
    leads_with_it.holds(1, committed(3, 3, 2, &[3]));
    leads_with_it.tell(3, &leads(2, 5)).and_then(|()| leads_with_it.tell(3, &exposes(5))).unwrap_err();
}

#[test]
fn deleted_records_stay_deleted_while_the_broker_runs() {
    let begins = |start| Obs::LogStart { log: ORDERS, start, emptied: false };
    let deletes = |before, start| Obs::RecordsDeleted { partition: ORDERS, before, start };
    let mut trial = Trial::with_records(5);
    trial.holds(1, begins(3));
    trial.holds(1, deletes(3, 3));
    trial.holds(2, begins(3));
    let broken = trial.breaks(2, begins(2), Property::DeletedAsAsked);
    assert_eq!(broken.detail, "orders/0: the log start of b2 goes back from 3 to 2");

    let mut elsewhere = Trial::with_records(5);
    elsewhere.holds(1, begins(4));
    let broken = elsewhere.breaks(1, deletes(3, 4), Property::DeletedAsAsked);
    assert_eq!(broken.detail, "orders/0: b1 begins its log at 4, asked to delete what is before 3");

    let mut beyond = Trial::with_records(5);
    beyond.holds(1, append(5, 1));
    beyond.holds(1, begins(6));
    let broken = beyond.breaks(1, deletes(6, 6), Property::DeletedAsAsked);
    assert_eq!(broken.detail, "orders/0: b1 deletes what is before 6, and 5 is committed");

    // A crash may bring back records whose deletion is in no checkpoint yet.
    let mut crashed = Trial::with_records(5);
    crashed.holds(1, begins(3));
    crashed.crash(1, false);
    crashed.start(1);
    crashed.holds(1, Obs::LogOpened { log: ORDERS, start: 0, kept: 5 });
    crashed.holds(1, begins(2));
}

#[test]
fn batches_without_a_producer_id_may_repeat_a_sequence_number() {
    let mut trial = Trial::with_records(5);
    for offset in [5, 6] {
        let batch = BatchMark { base: offset, last: offset, epoch: 1, crc: 1_000 + offset as u32 };
        let sequence = Some(Sequence { producer: -1, epoch: 0, first: 0, last: 0 });
        trial.holds(1, Obs::Appended { log: ORDERS, batch, sequence });
    }
}

#[test]
fn sequence_numbers_of_a_producer_have_no_gap_in_any_log() {
    let numbered = |offset: i64, epoch: i16, first: i32| {
        let batch = BatchMark { base: offset, last: offset, epoch: 1, crc: 1_000 + offset as u32 };
        let sequence = Some(Sequence { producer: 9, epoch, first, last: first });
        Obs::Appended { log: ORDERS, batch, sequence }
    };
    let begun = || {
        let mut trial = Trial::with_records(5);
        trial.holds(1, numbered(5, 0, 0));
        trial.holds(1, numbered(6, 0, 1));
        trial
    };
    begun().breaks(1, numbered(7, 0, 3), Property::SequencesContiguous);
    begun().breaks(1, numbered(7, 0, 1), Property::SequencesContiguous);
    begun().breaks(1, numbered(7, 1, 2), Property::SequencesContiguous);
    begun().holds(1, numbered(7, 1, 0));
    // Only the fuzzer's own topics are left to producer-spec.
    let named = |name| {
        let mut trial = begun();
        trial.invariants.name_topic(ORDERS.topic, name);
        trial
    };
    named("tribunal-fuzz-a").holds(1, numbered(7, 0, 3));
    named("tribunal-orders").breaks(1, numbered(7, 0, 3), Property::SequencesContiguous);
    // Each log is judged alone, and one that does not know the producer takes any first number.
    begun().holds(2, numbered(5, 0, 1));
    let mut cut = begun();
    cut.holds(1, truncates(6));
    cut.holds(1, numbered(6, 0, 1));
}

#[test]
fn a_batch_gets_older_while_its_request_waits() {
    let holds = |again: u64| {
        let mut invariants = Trial::replicated().invariants;
        invariants.set_producer_expiration(Span::from_millis(1_000));
        let mut builder = BatchBuilder::new(BatchOptions { producer_id: 9, ..Default::default() });
        builder.append(0, None, None, &[]);
        invariants.on_batch(Some(Time(0)), 0, &BatchHeader::parse(&builder.build()).unwrap(), Time(0));
        [(0, 600), (1, again)].into_iter().all(|(offset, at)| {
            let batch = BatchMark { base: offset, last: offset, epoch: 1, crc: 0 };
            let sequence = Some(Sequence { producer: 9, epoch: 0, first: 0, last: 0 });
            let appended = Obs::Appended { log: ORDERS, batch, sequence };
            invariants.observe(Time::from_millis(at), NodeId(1), &appended).is_ok()
        })
    };
    assert!(holds(1_000) && !holds(999));
}

#[test]
fn a_batch_is_taken_twice_only_after_its_producer_may_have_expired() {
    let holds = |limit: Option<u64>, age: u64, silence: u64| {
        let mut invariants = Trial::replicated().invariants;
        limit.into_iter().for_each(|limit| invariants.set_producer_expiration(Span::from_millis(limit)));
        let mut builder = BatchBuilder::new(BatchOptions { producer_id: 9, ..Default::default() });
        builder.append(0, None, None, &[]);
        invariants.on_batch(None, 0, &BatchHeader::parse(&builder.build()).unwrap(), Time::from_millis(age));
        // The follower gets both batches at once.
        [(1, 0, 0), (1, 1, silence), (2, 0, silence), (2, 1, silence)].into_iter().all(|(node, offset, at)| {
            let batch = BatchMark { base: offset, last: offset, epoch: 1, crc: 0 };
            let sequence = Some(Sequence { producer: 9, epoch: 0, first: 0, last: 0 });
            let appended = Obs::Appended { log: ORDERS, batch, sequence };
            invariants.observe(Time::from_millis(at), NodeId(node), &appended).is_ok()
        })
    };
    assert!(holds(Some(1_000), 0, 1_000) && holds(Some(1_000), 400, 600) && holds(Some(1_000), 5_000, 0));
    assert!(!holds(Some(1_000), 0, 999) && !holds(Some(1_000), 400, 599) && !holds(None, 5_000, 5_000));
}
