//! The promises of the transaction coordinator.

use crate::common::*;
use tribunal_protocol::ErrorCode;
use tribunal_transactions::{Alarm, State};

const TV1: i16 = 4;
const TV2: i16 = 5;

/// A coordinator with a producer that has an open transaction with one partition.
fn ongoing(level: i16) -> (Run, Producer) {
    let mut run = Run::new(level);
    run.init(1, None, 5);
    let (error, producer) = run.answer(1).unwrap();
    assert_eq!(error, ErrorCode::None);
    run.add(1, producer, 0, if level >= 2 { 5 } else { 3 }, false);
    assert_eq!(run.error(1), ErrorCode::None);
    (run, producer)
}

#[test]
fn a_new_producer_fences_the_previous_one() {
    let mut run = Run::new(0);
    run.init(1, None, 5);
    run.init(2, None, 5);
    assert_eq!(run.answer(1), Some((ErrorCode::None, (100, 0))));
    assert_eq!(run.answer(2), Some((ErrorCode::None, (100, 1))));
    run.add(1, (100, 0), 0, 3, false);
    assert_eq!(run.error(1), ErrorCode::ProducerFenced);
    run.add(1, (100, 0), 0, 1, false);
    assert_eq!(run.error(1), ErrorCode::InvalidProducerEpoch, "version 1 does not know the newer code");
}

#[test]
fn an_open_transaction_is_aborted_before_a_new_producer_begins() {
    for level in [0, 2] {
        let (mut run, producer) = ongoing(level);
        run.init(2, None, 5);
        assert_eq!(run.error(2), ErrorCode::ConcurrentTransactions);
        assert_eq!(run.entry().state, State::PrepareAbort);
        run.end(1, producer, true, TV1);
        assert_eq!(run.error(1), ErrorCode::ProducerFenced);
        run.mark_all();
        run.init(2, None, 5);
        assert_eq!(run.answer(2), Some((ErrorCode::None, (100, 2))));
    }
}

#[test]
fn a_commit_is_answered_once_it_is_decided() {
    let (mut run, producer) = ongoing(0);
    run.add(1, producer, 1, 3, false);
    assert_eq!(run.error(1), ErrorCode::None);
    run.end(1, producer, true, TV1);
    assert_eq!(run.answer(1), Some((ErrorCode::None, (-1, -1))));
    let markers: Vec<Marker> = run.markers.iter().cloned().collect();
    assert_eq!(markers.len(), 2);
    run.mark(&markers[0]);
    assert_eq!(run.entry().state, State::PrepareCommit);
    run.end(1, producer, true, TV1);
    assert_eq!(run.error(1), ErrorCode::ConcurrentTransactions);
    run.add(1, producer, 2, 3, false);
    assert_eq!(run.error(1), ErrorCode::ConcurrentTransactions);
    run.mark(&markers[1]);
    assert_eq!(run.entry().state, State::CompleteCommit);
    run.end(1, producer, true, TV1);
    assert_eq!(run.error(1), ErrorCode::None, "a commit that was sent again");
    run.end(1, producer, false, TV1);
    assert_eq!(run.error(1), ErrorCode::InvalidTxnState);
}

#[test]
fn every_transaction_of_version_2_has_its_own_epoch() {
    let (mut run, producer) = ongoing(2);
    run.end(1, producer, true, TV2);
    let (error, next) = run.answer(1).unwrap();
    assert_eq!((error, next), (ErrorCode::None, (100, 1)));
    assert!(run.markers.iter().all(|marker| marker.producer == next), "markers have the next epoch");
    run.end(1, producer, true, TV2);
    assert_eq!(run.error(1), ErrorCode::ConcurrentTransactions);
    run.mark_all();
    run.end(1, producer, true, TV2);
    assert_eq!(run.answer(1), Some((ErrorCode::None, next)), "the same answer again");
    run.end(1, producer, false, TV2);
    assert_eq!(run.error(1), ErrorCode::InvalidTxnState);
    run.end(1, next, true, TV2);
    assert_eq!(run.error(1), ErrorCode::InvalidTxnState, "there is nothing to commit");
    run.end(1, next, false, TV2);
    assert_eq!(run.answer(1), Some((ErrorCode::None, (100, 2))), "an abort of nothing fences what came before");
    assert_eq!(run.entry().state, State::CompleteAbort);
}

#[test]
fn an_id_whose_epochs_are_exhausted_is_replaced() {
    let mut run = Run::new(2);
    run.init(1, None, 5);
    let mut producer = run.answer(1).unwrap().1;
    while producer.0 == 100 {
        let before = producer;
        run.add(1, producer, 0, 5, false);
        assert_eq!(run.error(1), ErrorCode::None, "{producer:?}");
        run.end(1, producer, true, TV2);
        let (error, next) = run.answer(1).unwrap();
        assert_eq!(error, ErrorCode::None);
        let markers = run.markers.clone();
        assert!(markers.iter().all(|marker| marker.producer == (before.0, before.1 + 1)), "{markers:?}");
        if next.0 != 100 {
            run.failover();
            assert_eq!(run.markers, markers, "a new coordinator sends the same markers");
        }
        run.mark_all();
        run.end(1, producer, true, TV2);
        assert_eq!(run.answer(1), Some((ErrorCode::None, next)), "sent again");
        producer = next;
    }
    assert_eq!(producer, (101, 0));
}

#[test]
fn without_a_spare_id_a_producer_is_told_to_try_again() {
    let mut run = Run::new(0);
    run.out_of_ids = true;
    run.init(1, None, 5);
    assert_eq!(run.error(1), ErrorCode::CoordinatorLoadInProgress);
    assert!(run.machine.get(&ID.into()).is_none());
}

#[test]
fn a_transaction_past_its_timeout_is_aborted_and_fenced() {
    for level in [0, 2] {
        let (mut run, producer) = ongoing(level);
        assert_eq!(run.alarms[&Alarm::Timeout(ID.into())], 60_000);
        run.refuses = Some(ErrorCode::CoordinatorNotAvailable);
        run.ring(Alarm::Timeout(ID.into()));
        assert_eq!(run.entry().state, State::Ongoing);
        run.refuses = None;
        run.ring(Alarm::Timeout(ID.into()));
        run.mark_all();
        assert_eq!((run.entry().state, run.entry().epoch), (State::CompleteAbort, 1));
        assert!(run.alarms.is_empty());
        run.end(1, producer, true, TV1);
        assert_eq!(run.error(1), ErrorCode::ProducerFenced);
    }
}

#[test]
fn only_a_partition_of_the_transaction_is_verified() {
    let (mut run, producer) = ongoing(0);
    run.add(1, producer, 0, 4, true);
    assert_eq!(run.error(1), ErrorCode::None);
    run.add(1, producer, 1, 4, true);
    assert_eq!(run.error(1), ErrorCode::TransactionAbortable);
    run.add(1, (100, 7), 0, 4, true);
    assert_eq!(run.error(1), ErrorCode::ProducerFenced);
    run.add(1, (7, 0), 0, 4, true);
    assert_eq!(run.error(1), ErrorCode::InvalidProducerIdMapping);
    run.add(1, producer, 99, 3, false);
    assert_eq!(run.error(1), ErrorCode::UnknownTopicOrPartition);
}

#[test]
fn a_repeated_request_gets_the_same_epoch() {
    let mut run = Run::new(0);
    run.init(1, None, 5);
    let (_, producer) = run.answer(1).unwrap();
    run.init(1, Some(producer), 5);
    let (error, next) = run.answer(1).unwrap();
    assert_eq!((error, next), (ErrorCode::None, (100, 1)));
    run.init(1, Some(producer), 5);
    assert_eq!(run.answer(1), Some((ErrorCode::None, next)));
    run.init(1, None, 5);
    assert_eq!(run.answer(1), Some((ErrorCode::None, (100, 2))));
    run.init(1, Some(next), 5);
    assert_eq!(run.error(1), ErrorCode::ProducerFenced, "another producer has begun");
}

#[test]
fn invalid_requests_are_refused_as_in_kafka() {
    use tribunal_protocol::messages::InitProducerIdRequest;
    let mut run = Run::new(0);
    let mut refused = |change: &dyn Fn(&mut InitProducerIdRequest)| {
        let mut request = InitProducerIdRequest {
            transactional_id: Some(ID.into()),
            transaction_timeout_ms: 1,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        change(&mut request);
        run.step(|machine, cx, out| machine.init(ticket(1), 6, &request, cx, out));
        run.error(1)
    };
    assert_eq!(refused(&|one| one.transactional_id = Some("".into())), ErrorCode::InvalidRequest);
    assert_eq!(refused(&|one| one.producer_id = 1), ErrorCode::InvalidRequest);
    assert_eq!(refused(&|one| one.enable2_pc = true), ErrorCode::TransactionalIdAuthorizationFailed);
    assert_eq!(refused(&|one| one.keep_prepared_txn = true), ErrorCode::UnsupportedVersion);
    assert_eq!(refused(&|one| one.transaction_timeout_ms = 0), ErrorCode::InvalidTransactionTimeout);
    assert_eq!(refused(&|one| one.transaction_timeout_ms = 900_001), ErrorCode::InvalidTransactionTimeout);
    assert_eq!(refused(&|_| {}), ErrorCode::None);
}

#[test]
fn an_unused_id_expires_unless_its_transaction_is_open() {
    let (mut run, producer) = ongoing(0);
    run.now_ms += run.cfg.id_expiration_ms;
    run.step(|machine, cx, out| machine.expire(cx, out));
    assert_eq!(run.entry().state, State::Ongoing);
    run.end(1, producer, false, TV1);
    run.mark_all();
    run.now_ms += run.cfg.id_expiration_ms - 1;
    run.step(|machine, cx, out| machine.expire(cx, out));
    assert!(run.machine.get(&ID.into()).is_some());
    run.now_ms += 1;
    run.holds = true;
    run.step(|machine, cx, out| machine.expire(cx, out));
    run.init(2, None, 5);
    assert_eq!(run.error(2), ErrorCode::ConcurrentTransactions, "it is about to be forgotten");
    run.commit_all();
    assert!(run.machine.get(&ID.into()).is_none());
    assert_eq!(run.replayed(), run.machine);
}

#[test]
fn long_ids_expire_in_batches_that_the_log_accepts() {
    use tribunal_protocol::messages::InitProducerIdRequest;
    let mut run = Run::new(0);
    for n in 0..10 {
        let request = InitProducerIdRequest {
            transactional_id: Some(format!("{n}{}", "x".repeat(3_000)).into()),
            transaction_timeout_ms: 1,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        run.step(|machine, cx, out| machine.init(ticket(n), 5, &request, cx, out));
    }
    run.now_ms += run.cfg.id_expiration_ms;
    run.holds = true;
    run.step(|machine, cx, out| machine.expire(cx, out));
    assert_eq!(run.parked.len(), 5, "two ids fit one batch");
    run.commit_all();
    assert_eq!(run.machine.iter().count(), 0);
}
