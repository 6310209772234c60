use tribunal_protocol::messages::{AddOffsetsToTxnResponse, EndTxnRequest, EndTxnResponse, InitProducerIdResponse};

use super::*;

const NO_PARTITIONS: Partitions<'static> = &|_, _, _| None;

/// A client with epoch 1, whose transaction may have begun.
fn client(has_begun: bool) -> OwnErrors {
    let mut client = OwnErrors::default();
    client.see_received(
        &InitProducerIdResponse { producer_id: 7, producer_epoch: 1, ..Default::default() }.into(),
        NO_PARTITIONS,
    );
    if has_begun {
        client.see_received(&AddOffsetsToTxnResponse::default().into(), NO_PARTITIONS);
    }
    client
}

/// The origin of the error with which the coordinator refuses an EndTxn.
fn end(client: &mut OwnErrors, producer_epoch: i16, committed: bool, error: ErrorCode) -> Origin {
    let request = EndTxnRequest { producer_id: 7, producer_epoch, committed, ..Default::default() }.into();
    let response = EndTxnResponse { error_code: error.code(), ..Default::default() }.into();
    client.see_request(&request, 3, NO_PARTITIONS);
    client.see_exchange(&request, &response, NO_PARTITIONS);
    client.see_received(&response, NO_PARTITIONS);
    client.take_origin(ApiKey::EndTxn, error)
}

#[test]
fn only_a_transaction_that_has_begun_may_be_ended() {
    let origins = [false, true].map(|has_begun| end(&mut client(has_begun), 1, false, ErrorCode::InvalidTxnState));
    assert_eq!(origins, [Origin::Mistake(Mistake::EndWithoutTransaction), Origin::Outside]);
}

#[test]
fn a_retried_end_keeps_its_decision() {
    let origins = [false, true].map(|committed| {
        let client = &mut client(true);
        end(client, 1, true, ErrorCode::CoordinatorNotAvailable);
        end(client, 1, committed, ErrorCode::InvalidTxnState)
    });
    assert_eq!(origins, [Origin::Mistake(Mistake::ChangedDecision), Origin::Outside]);
}

#[test]
fn a_producer_may_fence_its_own_request() {
    let origins = [0, 1].map(|epoch| end(&mut client(true), epoch, true, ErrorCode::ProducerFenced));
    assert_eq!(origins, [Origin::Overlap, Origin::Outside]);
}

#[test]
fn an_injected_error_is_never_the_clients_own() {
    assert_eq!(client(false).take_origin(ApiKey::EndTxn, ErrorCode::InvalidTxnState), Origin::Outside);
}

#[test]
fn a_gap_in_sequence_numbers_is_the_brokers_only_after_a_loss_or_a_refusal() {
    let batch = |base_sequence| {
        let header = BatchHeader {
            base_offset: 0,
            batch_length: 0,
            partition_leader_epoch: 0,
            crc: 0,
            attributes: Default::default(),
            last_offset_delta: 0,
            base_timestamp: 0,
            max_timestamp: 0,
            producer_id: 7,
            producer_epoch: 1,
            base_sequence,
            records_count: 1,
        };
        SentBatch { topic: Str::default(), partition: TopicIdPartition { topic: Uuid::ZERO, partition: 0 }, header }
    };
    let (mut client, stream) = (client(false), batch(0).stream());
    client.sent.extend([(stream, 0), (stream, 1)]);
    client.acknowledged.insert(stream, 0);
    let origins = [1, 2, 3].map(|first| client.origin_for_batch(&batch(first), ErrorCode::OutOfOrderSequenceNumber));
    assert_eq!(origins, [Origin::Outside, Origin::Overlap, Origin::Mistake(Mistake::SkippedSequenceNumber)]);
    client.refused.insert(batch(2).partition);
    assert_eq!(client.origin_for_batch(&batch(2), ErrorCode::OutOfOrderSequenceNumber), Origin::Outside);
}
