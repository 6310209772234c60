//! Injected errors equal the broker's own.

use std::sync::Arc;

use tempfile::tempdir;
use tribunal_protocol::messages::*;
use tribunal_protocol::{ApiKey, ErrorCode, RequestBody, ResponseBody, Str, Uuid};
use tribunal_server::Cluster;
use tribunal_server::faults::{Effect, RequestFault};

use crate::common::{Client, batch, fetch, first, produce, start};

fn fail_next(cluster: &Cluster, api: ApiKey, error: ErrorCode) -> Arc<RequestFault> {
    let fault = Arc::new(RequestFault { times: 1, ..RequestFault::new(api, Effect::Error { error, applied: false }) });
    cluster.network().refuse(fault.clone());
    fault
}

fn errors(response: &ResponseBody) -> Vec<ErrorCode> {
    let mut errors = Vec::new();
    response.for_each_error(&mut |code| errors.push(ErrorCode::from_code(code)));
    errors
}

/// Every field but the error messages, which name the cause.
fn fields(response: &ResponseBody) -> String {
    let text = format!("{response:?}").replace("error_message: None", "");
    let mut parts = text.split("error_message: Some(");
    let head = parts.next().unwrap().to_owned();
    parts.fold(head, |all, part| all + part.split_once("\")").unwrap().1)
}

/// Appends a default element.
fn add<T: Default>(list: &mut Vec<T>) -> &mut T {
    list.push(T::default());
    list.last_mut().unwrap()
}

/// Requests that a broker without groups and transactions fails. Their topic has the empty name, and `t` is empty.
fn failing(version: i16) -> Vec<RequestBody> {
    macro_rules! requests {
        ($r:ident; $($Request:ident => $fill:expr,)*) => {
            vec![$({ let mut $r = $Request::default(); $fill; RequestBody::from($r) }),*]
        };
    }
    let id = || Str::from("x");
    requests! { r;
        AddOffsetsToTxnRequest => (r.transactional_id, r.group_id) = (id(), id()),
        AddPartitionsToTxnRequest => match version {
            ..4 => add(&mut add(&mut r.v3_and_below_topics).partitions),
            _ => add(&mut add(&mut add(&mut r.transactions).topics).partitions),
        },
        AlterConfigsRequest => add(&mut r.resources).resource_type = 2,
        ConsumerGroupDescribeRequest => r.group_ids.push(id()),
        ConsumerGroupHeartbeatRequest => r.group_id = id(),
        CreatePartitionsRequest => add(&mut r.topics).name = id(),
        CreateTopicsRequest => add(&mut r.topics).name = "t".into(),
        DeleteGroupsRequest => r.groups_names.push(id()),
        DeleteRecordsRequest => add(&mut add(&mut r.topics).partitions),
        DeleteTopicsRequest => if version < 6 { r.topic_names.push(id()) } else { add(&mut r.topics).name = Some(id()) },
        DescribeConfigsRequest => add(&mut r.resources).resource_type = 2,
        DescribeGroupsRequest => r.groups.push(id()),
        DescribeProducersRequest => add(&mut add(&mut r.topics).partition_indexes),
        DescribeTransactionsRequest => r.transactional_ids.push(id()),
        EndTxnRequest => r.transactional_id = id(),
        FetchRequest => { r.topics = fetch("x", 0, 100).topics; r.topics[0].topic_id = Uuid(7) },
        FetchRequest => { r.topics = fetch("t", 9, 100).topics; r.topics[0].topic_id = Uuid(7) },
        FetchRequest => (r.topics, r.session_id, r.session_epoch) = (fetch("x", 0, 100).topics, 7, 7),
        HeartbeatRequest => r.group_id = id(),
        IncrementalAlterConfigsRequest => add(&mut r.resources).resource_type = 2,
        InitProducerIdRequest => r.transactional_id = Some(id()),
        JoinGroupRequest => (r.group_id, r.member_id) = (id(), id()),
        LeaveGroupRequest => { r.group_id = id(); if version >= 3 { add(&mut r.members); } },
        ListOffsetsRequest => add(&mut add(&mut r.topics).partitions),
        MetadataRequest => add(r.topics.insert(Vec::new())).name = Some("?".into()),
        OffsetCommitRequest => add(&mut add(&mut r.topics).partitions),
        OffsetDeleteRequest => r.group_id = id(),
        OffsetFetchRequest => match version {
            ..8 => add(r.topics.insert(Vec::new())).partition_indexes.push(0),
            _ => add(&mut r.groups).group_id = id(),
        },
        OffsetForLeaderEpochRequest => add(&mut add(&mut r.topics).partitions),
        ProduceRequest => (r.acks, r.topic_data) = (1, produce("x", 1, batch(&["a"])).topic_data),
        SyncGroupRequest => r.group_id = id(),
        TxnOffsetCommitRequest => add(&mut add(&mut r.topics).partitions),
    }
}

#[test]
fn injected_errors_equal_real_ones_in_every_version() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    client.leader("t", 0);
    let versions = 0..=ApiKey::Fetch.versions().max;
    let requests = versions.flat_map(|version| failing(version).into_iter().map(move |request| (version, request)));
    let lookups = (1..=ApiKey::FindCoordinator.versions().max).map(|version| {
        let coordinator_keys = if version < 4 { Vec::new() } else { vec!["x".into()] };
        (version, FindCoordinatorRequest { key_type: 9, coordinator_keys, ..Default::default() }.into())
    });
    let mut differences = Vec::new();
    for (version, request) in requests.chain(lookups) {
        let api = request.api_key();
        if ![api.versions(), api.advertised_versions()].iter().all(|range| (range.min..=range.max).contains(&version)) {
            continue;
        }
        let real = client.call(version, request.clone());
        let fault = fail_next(&cluster, api, errors(&real).pop().unwrap_or(ErrorCode::UnknownServerError));
        let injected = client.call(version, request);
        assert_eq!(fault.struck(), 1);
        if fields(&injected) != fields(&real) {
            differences.push(format!("version {version}\n  real     {real:?}\n  injected {injected:?}"));
        }
    }
    cluster.drop_all();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn a_fetch_session_survives_an_error() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    client.leader("t", 0);
    let opening = FetchRequest { session_epoch: 0, ..fetch("t", 0, 100) };
    let ResponseBody::Fetch(FetchResponse { session_id, .. }) = client.call(12, opening) else { panic!("no fetch") };
    let next = |session_epoch| FetchRequest { session_id, session_epoch, ..Default::default() };
    fail_next(&cluster, ApiKey::Fetch, ErrorCode::KafkaStorageError);
    let patient = FetchRequest { max_wait_ms: i32::MAX, min_bytes: 1, ..next(1) };
    assert_eq!(errors(&client.call(12, patient)), [ErrorCode::KafkaStorageError]);
    assert_eq!(errors(&client.call(12, next(2))), []);
    cluster.drop_all();
}

#[test]
fn a_failed_metadata_request_creates_no_topic() {
    let folder = tempdir().unwrap();
    let cluster = start(1, folder.path());
    let mut client = Client::connect(first(&cluster));
    let mut creating = MetadataRequest { allow_auto_topic_creation: true, ..Default::default() };
    add(creating.topics.insert(Vec::new())).name = Some("new".into());
    fail_next(&cluster, ApiKey::Metadata, ErrorCode::TopicAuthorizationFailed);
    assert_eq!(errors(&client.call(12, creating)), [ErrorCode::TopicAuthorizationFailed]);
    client.create("t", 1, 1);
    client.leader("t", 0);
    // A request for all topics gets one error, for `t`.
    fail_next(&cluster, ApiKey::Metadata, ErrorCode::LeaderNotAvailable);
    let all = client.call(12, MetadataRequest { topics: None, ..Default::default() });
    assert_eq!(errors(&all), [ErrorCode::LeaderNotAvailable]);
    cluster.drop_all();
}
