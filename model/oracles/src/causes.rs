//! error-has-cause: an error about leadership, replication or storage is true of the broker that sends it.

use tribunal_common::TopicIdPartition;
use tribunal_model::{Entity, Property};
use tribunal_protocol::messages::add_partitions_to_txn_response::AddPartitionsToTxnResponse;
use tribunal_protocol::{ErrorCode as E, RequestBody, ResponseBody};

use crate::exchange::Exchange;
use crate::open::Open;
use crate::{About, Finding, Tally, View};

pub(crate) fn is_of_coordinator(error: E) -> bool {
    matches!(error, E::NotCoordinator | E::CoordinatorLoadInProgress | E::CoordinatorNotAvailable)
}

pub(crate) fn check(view: &View<'_>, exchange: &Exchange, tally: &mut Tally) {
    let mut of_partition = |id: TopicIdPartition, code: i16| {
        let error = E::from_code(code);
        tally.record(
            view,
            Property::ErrorHasCause,
            || About::Partition(id),
            finding(exchange, error, has_cause(view, exchange, id, error)),
        );
    };
    match &exchange.response {
        Some(ResponseBody::Produce(response)) => {
            for topic in &response.responses {
                topic
                    .partition_responses
                    .iter()
                    .filter(|one| one.error_code != 0)
                    .for_each(|one| of_partition(view.id(&topic.name, topic.topic_id, one.index), one.error_code));
            }
        }
        Some(ResponseBody::Fetch(response)) if crate::fetch::of_consumer(exchange).is_some() => {
            for topic in &response.responses {
                topic.partitions.iter().filter(|one| one.error_code != 0).for_each(|one| {
                    of_partition(view.id(&topic.topic, topic.topic_id, one.partition_index), one.error_code)
                });
            }
        }
        _ => {
            if let (Some(entity), Some(error)) =
                (&exchange.entity, exchange.error().filter(|error| is_of_coordinator(*error)))
            {
                tally.record(
                    view,
                    Property::ErrorHasCause,
                    || About::Entity(entity.clone()),
                    finding(exchange, error, coordinator_has_cause(view, exchange, entity, error)),
                );
            }
        }
    }
}

fn finding(exchange: &Exchange, error: E, has_cause: bool) -> Finding {
    require!(
        has_cause,
        "responds {} to {}, and nothing has caused that",
        error.name(),
        exchange.request.api_key().name()
    );
    Ok(())
}

fn has_cause(view: &View<'_>, exchange: &Exchange, id: TopicIdPartition, error: E) -> bool {
    let produce = if let RequestBody::Produce(request) = &exchange.request { Some(request) } else { None };
    // The leader passes on what the transaction coordinator says, or that it cannot be reached.
    let is_verified = produce.is_some_and(|request| request.transactional_id.is_some());
    match error {
        E::UnknownTopicOrPartition if exchange.is_unknown => true,
        E::NotLeaderOrFollower | E::UnknownTopicOrPartition | E::UnknownTopicId | E::InconsistentTopicId => {
            exchange.is_disturbed || view.led(id).is_none()
        }
        E::KafkaStorageError => view.replica(id).is_none() || view.excuses_disk(Property::ErrorHasCause),
        E::NotEnoughReplicas | E::NotEnoughReplicasAfterAppend => {
            exchange.is_disturbed || !view.is_writable(id) || is_verified
        }
        E::RequestTimedOut => produce.is_some_and(|request| {
            view.has_passed(exchange.asked, request.timeout_ms)
                || view.excuses_timer(Property::ErrorHasCause, exchange.asked, request.timeout_ms)
        }),
        E::ConcurrentTransactions | E::InvalidTxnState | E::InvalidProducerIdMapping | E::TransactionAbortable => {
            is_verified
        }
        // The specifications of Produce and Fetch predict these.
        E::OutOfOrderSequenceNumber
        | E::InvalidProducerEpoch
        | E::MessageTooLarge
        | E::RecordListTooLarge
        | E::InvalidRecord
        | E::InvalidTimestamp
        | E::CorruptMessage
        | E::InvalidRequiredAcks
        | E::InvalidTopicException
        | E::UnsupportedCompressionType => produce.is_some(),
        E::OffsetOutOfRange | E::FencedLeaderEpoch | E::UnknownLeaderEpoch | E::OffsetNotAvailable => produce.is_none(),
        _ => false,
    }
}

fn coordinator_has_cause(view: &View<'_>, exchange: &Exchange, entity: &Entity, error: E) -> bool {
    let (log, patience) = (view.log_of(entity), view.broker.config().groups.commit_timeout.as_millis() as i32);
    let is_away = exchange.is_disturbed
        || exchange.predicted.log_end.is_none()
        || !view.coordinates(entity)
        || view.led(log).is_none();
    is_away
        || match (&exchange.request, error) {
            // It may lack a block of producer ids, or depend on the transaction coordinator.
            (RequestBody::InitProducerId(_), E::CoordinatorLoadInProgress) | (RequestBody::TxnOffsetCommit(_), _) => {
                true
            }
            // Old clients would not retry the first error in OffsetFetch or Heartbeat.
            (_, E::CoordinatorNotAvailable)
            | (RequestBody::OffsetFetch(_) | RequestBody::Heartbeat(_), E::NotCoordinator) => {
                !view.is_writable(log)
                    || view.has_passed(exchange.asked, patience)
                    || view.excuses_timer(Property::ErrorHasCause, exchange.asked, patience)
            }
            _ => view.excuses_disk(Property::ErrorHasCause),
        }
}

/// No request keeps waiting at a broker that has stopped coordinating its entity.
pub(crate) fn look(view: &View<'_>, open: &Open, tally: &mut Tally) {
    for exchange in open.serving().filter(|one| {
        one.is_exact && one.predicted.log_end.is_some() && !matches!(one.request, RequestBody::TxnOffsetCommit(_))
    }) {
        if let Some(entity) = exchange.entity.as_ref().filter(|entity| !view.coordinates(entity)) {
            let text = format!(
                "is no longer the coordinator, and leaves {} without a response",
                exchange.request.api_key().name()
            );
            tally.record(view, Property::CoordinatorReloads, || About::Entity(entity.clone()), Err(text));
        }
    }
}

/// Marks the leader's requests of transactions whose coordinator does not know a partition. The leader passes that error on.
pub(crate) fn note_unknown(response: &AddPartitionsToTxnResponse, open: &mut Open) {
    for transaction in &response.results_by_transaction {
        let mut partitions = transaction.topic_results.iter().flat_map(|topic| &topic.results_by_partition);
        if partitions.any(|one| one.partition_error_code == E::UnknownTopicOrPartition.code()) {
            for exchange in open.all_mut() {
                if let RequestBody::Produce(request) = &exchange.request {
                    exchange.is_unknown |= request.transactional_id.as_ref() == Some(&transaction.transactional_id);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_contract::{ConnId, Lane, NodeId, Time};
    use tribunal_protocol::messages::produce_request::ProduceRequest;

    use super::*;

    #[test]
    fn a_partition_that_a_coordinator_lacks_explains_only_that_transaction() {
        let mut open =
            crate::open::open_with([Some("own"), Some("other"), None].map(|id| {
                ProduceRequest { acks: -1, transactional_id: id.map(Into::into), ..Default::default() }.into()
            }));
        let mut response = AddPartitionsToTxnResponse::default();
        for (id, error) in [("own", E::UnknownTopicOrPartition), ("other", E::InvalidTxnState)] {
            response.results_by_transaction.insert(0, Default::default());
            let transaction = &mut response.results_by_transaction[0];
            (transaction.transactional_id, transaction.topic_results) = (id.into(), vec![Default::default()]);
            let partitions = &mut transaction.topic_results[0].results_by_partition;
            partitions.push(Default::default());
            partitions[0].partition_error_code = error.code();
        }
        note_unknown(&response, &mut open);
        assert_eq!(Vec::from_iter(open.serving().map(|one| one.is_unknown)), [true, false, false]);
    }

    #[test]
    fn a_timeout_needs_its_time_and_a_transaction_error_its_transaction() {
        crate::view::with_view(|view| {
            let (mut open, conn) =
                (Open::default(), ConnId { initiator: NodeId(9), acceptor: view.node, lane: Lane(0), attempt: 0 });
            open.connect(conn);
            let is_caused = |timeout_ms, error| {
                let request = ProduceRequest { acks: -1, timeout_ms, ..Default::default() }.into();
                has_cause(
                    view,
                    &open.begin(Time(0), conn, 9, &request).unwrap(),
                    view.id(&"t".into(), Default::default(), 0),
                    error,
                )
            };
            assert_eq!([1_000, 1_002].map(|timeout| is_caused(timeout, E::RequestTimedOut)), [true, false]);
            assert!(!is_caused(0, E::InvalidTxnState) && !is_caused(0, E::UnknownServerError));
        });
    }
}
