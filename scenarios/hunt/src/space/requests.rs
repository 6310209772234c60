//! Request faults in drawn scenarios.

use tribunal_contract::Span;
use tribunal_language::{Fault, RequestFault, Scenario, Target, Workload};
use tribunal_protocol::{ApiKey, ErrorCode};

use super::draws::Draws;

/// Whether a scenario has groups, and whether it has transactions.
pub(super) fn coordinated(scenario: &Scenario) -> (bool, bool) {
    let has_group = scenario.workloads.iter().any(|one| matches!(one, Workload::Group(_) | Workload::Registry(_)));
    let has_transactions = scenario.workloads.iter().any(|one| match one {
        Workload::Producer(producer) => producer.transactional_id.is_some(),
        Workload::Group(group) => group.to.is_some(),
        _ => false,
    });
    (has_group, has_transactions)
}

/// A fault of the next requests of a client or of a broker.
pub(super) fn any(scenario: &Scenario, draws: &mut Draws) -> Fault {
    if draws.percent(60) { of_clients(scenario, draws) } else { of_brokers(scenario, draws) }
}

pub(super) fn of_brokers(scenario: &Scenario, draws: &mut Draws) -> Fault {
    use ApiKey::*;
    let mut apis = vec![
        AlterPartition,
        AlterPartition,
        AlterPartition,
        BeginQuorumEpoch,
        BrokerHeartbeat,
        BrokerRegistration,
        AllocateProducerIds,
        CreateTopics,
        EndQuorumEpoch,
        Fetch,
        Fetch,
        FetchSnapshot,
        ListOffsets,
        OffsetForLeaderEpoch,
        Vote,
    ];
    apis.extend(
        [AddPartitionsToTxn, AddPartitionsToTxn, AddPartitionsToTxn, WriteTxnMarkers, WriteTxnMarkers, WriteTxnMarkers]
            .iter()
            .filter(|_| coordinated(scenario).1),
    );
    let (api, times, time) =
        (draws.pick(&apis), draws.pick(&[1, 1, 3]), Some(Span::from_millis(draws.pick(&[100, 900, 2_500]))));
    let request = RequestFault { api: api.into(), times, from: Some(Target::All), ..RequestFault::default() };
    let refused = refused_by_broker(&request, scenario, &mut draws.fork("errors between brokers"));
    let disturbed = match draws.below(3) {
        0 => RequestFault { close: true, applied: draws.percent(70), ..request },
        1 => RequestFault { delay: time, applied: draws.percent(60), ..request },
        _ => RequestFault { late: time, ..request },
    };
    Fault::new(refused.unwrap_or(disturbed))
}

/// In half of the cases, an error for a request of another broker.
fn refused_by_broker(request: &RequestFault, scenario: &Scenario, draws: &mut Draws) -> Option<RequestFault> {
    let error = draws.pick(between_brokers(request.api.ours()?));
    let applied = match error {
        ErrorCode::NotEnoughReplicasAfterAppend => true,
        // A controller or leader may be replaced, or run out of time, after it has appended.
        ErrorCode::NotController | ErrorCode::RequestTimedOut => {
            request.api != ApiKey::CreateTopics && draws.percent(50)
        }
        _ => false,
    };
    // Voters fetch the metadata log with the same API, and get other errors.
    let topic = match request.api.ours()? {
        ApiKey::Fetch => Some(draws.one_of(&scenario.topics)?.name.clone()),
        _ => None,
    };
    draws.percent(50).then(|| RequestFault { error: Some(error), applied, topic, ..request.clone() })
}

/// Errors that a broker may get from another one at any time, and after which it tries again. Those that assert a fact, such as
/// FENCED_LEADER_EPOCH or INELIGIBLE_REPLICA, are left out: a correct broker relies on that fact.
fn between_brokers(api: ApiKey) -> &'static [ErrorCode] {
    use ErrorCode::*;
    match api {
        ApiKey::AddPartitionsToTxn => retriable(api),
        ApiKey::AllocateProducerIds | ApiKey::AlterPartition | ApiKey::BrokerHeartbeat => {
            &[NotController, RequestTimedOut]
        }
        ApiKey::BrokerRegistration => &[NotController, RequestTimedOut, DuplicateBrokerRegistration],
        ApiKey::CreateTopics => &[NotController],
        ApiKey::Fetch => {
            &[NotLeaderOrFollower, KafkaStorageError, UnknownLeaderEpoch, UnknownTopicId, FetchSessionIdNotFound]
        }
        ApiKey::ListOffsets | ApiKey::OffsetForLeaderEpoch => {
            &[NotLeaderOrFollower, KafkaStorageError, UnknownLeaderEpoch, UnknownTopicOrPartition]
        }
        ApiKey::WriteTxnMarkers => retriable(ApiKey::Produce),
        // The other errors of the quorum name a leader and its epoch.
        _ => &[UnknownServerError],
    }
}

pub(super) fn of_clients(scenario: &Scenario, draws: &mut Draws) -> Fault {
    use ApiKey::*;
    let (has_group, has_transactions) = coordinated(scenario);
    let mut apis = vec![
        Produce,
        Produce,
        Produce,
        Fetch,
        Fetch,
        ListOffsets,
        Metadata,
        Metadata,
        InitProducerId,
        OffsetForLeaderEpoch,
    ];
    apis.extend(
        [
            OffsetCommit,
            JoinGroup,
            SyncGroup,
            Heartbeat,
            ConsumerGroupHeartbeat,
            OffsetCommit,
            OffsetFetch,
            FindCoordinator,
        ]
        .iter()
        .filter(|_| has_group),
    );
    apis.extend(
        [EndTxn, EndTxn, AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit].iter().filter(|_| has_transactions),
    );
    let api = draws.pick(&apis);
    let request = RequestFault {
        api: api.into(),
        nth: draws.pick(&[1, 1, 1, 2, 3]),
        times: draws.pick(&[1, 1, 3, 12]),
        ..RequestFault::default()
    };
    Fault::new(with_effect(request, draws))
}

/// Draws what happens to the chosen requests of a client.
pub(super) fn with_effect(request: RequestFault, draws: &mut Draws) -> RequestFault {
    let Some(api) = request.api.ours() else { return RequestFault { close: true, ..request } };
    match (draws.below(4), api) {
        (0, _) | (_, ApiKey::FindCoordinator) => RequestFault { close: true, applied: draws.percent(60), ..request },
        (1, _) => RequestFault {
            delay: Some(Span::from_millis(draws.pick(&[100, 2_500]))),
            applied: draws.percent(50),
            ..request
        },
        _ => {
            let error = draws.pick(retriable(api));
            let applied = matches!(error, ErrorCode::RequestTimedOut | ErrorCode::NotEnoughReplicasAfterAppend);
            RequestFault { error: Some(error), applied, ..request }
        }
    }
}

/// Errors that a broker may send at any time, and after which a client tries again.
pub(super) fn retriable(api: ApiKey) -> &'static [ErrorCode] {
    use ErrorCode::*;
    match api {
        ApiKey::Produce => &[
            NotLeaderOrFollower,
            KafkaStorageError,
            UnknownTopicOrPartition,
            NotEnoughReplicas,
            NotEnoughReplicasAfterAppend,
            RequestTimedOut,
        ],
        ApiKey::Fetch => &[
            NotLeaderOrFollower,
            KafkaStorageError,
            UnknownTopicOrPartition,
            FencedLeaderEpoch,
            UnknownLeaderEpoch,
            FetchSessionIdNotFound,
        ],
        ApiKey::Metadata => &[LeaderNotAvailable, UnknownTopicOrPartition],
        ApiKey::ListOffsets => &[NotLeaderOrFollower, UnknownTopicOrPartition, UnknownLeaderEpoch, OffsetNotAvailable],
        ApiKey::OffsetForLeaderEpoch => &[NotLeaderOrFollower, FencedLeaderEpoch, UnknownLeaderEpoch],
        ApiKey::AddOffsetsToTxn | ApiKey::AddPartitionsToTxn | ApiKey::EndTxn => {
            &[NotCoordinator, CoordinatorNotAvailable, CoordinatorLoadInProgress, ConcurrentTransactions]
        }
        ApiKey::Heartbeat | ApiKey::SyncGroup => &[NotCoordinator, CoordinatorNotAvailable, RebalanceInProgress],
        ApiKey::OffsetFetch => &[NotCoordinator, CoordinatorLoadInProgress, UnstableOffsetCommit],
        _ => &[NotCoordinator, CoordinatorNotAvailable, CoordinatorLoadInProgress],
    }
}

#[cfg(test)]
mod tests {
    use tribunal_language::{Fault, ScenarioFault};

    use super::*;
    use crate::space::whole::{draw, written};
    use tribunal_language::Action;

    #[test]
    fn every_request_between_brokers_gets_errors_in_a_valid_file() {
        let has_fault = |scenario: &Scenario| matches!(scenario.faults.first(), Some(ScenarioFault::Once(_)));
        let mut scenario =
            (0..).map(|seed| draw(seed, "drawn")).find(|one| coordinated(one).1 && has_fault(one)).unwrap();
        let mut refused = std::collections::BTreeSet::new();
        for seed in 0..500 {
            let drawn = of_brokers(&scenario, &mut Draws::new(seed, "test"));
            if let Action::Request(RequestFault { api, error: Some(_), .. }) = drawn.action
                && refused.insert(api)
                && let ScenarioFault::Once(first) = &mut scenario.faults[0]
            {
                *first = Fault { trigger: first.trigger.clone(), ..drawn };
                written(&scenario, "drawn.toml").unwrap_or_else(|wrong| panic!("{wrong}"));
            }
        }
        assert_eq!(refused.len(), 14, "{refused:?}");
    }
}
