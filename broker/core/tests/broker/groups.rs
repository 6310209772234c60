//! Groups have a coordinator, whichever broker fails.

use tribunal_common::Obs;
use tribunal_protocol::messages::delete_topics_request::DeleteTopicState;
use tribunal_protocol::messages::describe_configs_request::DescribeConfigsResource;
use tribunal_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use tribunal_protocol::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use tribunal_protocol::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use tribunal_protocol::messages::{
    ConsumerGroupHeartbeatRequest, DeleteTopicsRequest, DescribeConfigsRequest, DescribeGroupsRequest,
    FindCoordinatorRequest, IncrementalAlterConfigsRequest, JoinGroupRequest, join_group_request,
};
use tribunal_protocol::{ApiKey, ErrorCode, RequestBody, ResponseBody, Sampler, Str, Uuid, versions};
use tribunal_records::{BatchBuilder, BatchHeader, BatchOptions, Batches, Compression};

use super::clients::produce;
use super::support::Cluster;

const GROUP: Str = Str::from_static("payments");

/// The coordinator of the group according to a broker, or its error.
fn found(cluster: &mut Cluster, at: u32) -> Result<u32, ErrorCode> {
    let request = FindCoordinatorRequest { coordinator_keys: vec![GROUP], ..Default::default() };
    let ResponseBody::FindCoordinator(response) = cluster.ask(at, 4, request.into()) else { panic!() };
    match ErrorCode::from_code(response.coordinators[0].error_code) {
        ErrorCode::None => Ok(response.coordinators[0].node_id as u32),
        error => Err(error),
    }
}

fn coordinator(cluster: &mut Cluster, at: u32) -> u32 {
    cluster.until(|cluster| found(cluster, at).is_ok());
    found(cluster, at).unwrap()
}

/// Commits an offset as a consumer without a group protocol.
fn commit(cluster: &mut Cluster, at: u32, offset: i64) -> ErrorCode {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: "orders".into(), partitions, ..Default::default() }];
    let request =
        OffsetCommitRequest { group_id: GROUP, generation_id_or_member_epoch: -1, topics, ..Default::default() };
    let ResponseBody::OffsetCommit(response) = cluster.ask(at, 9, request.into()) else { panic!() };
    ErrorCode::from_code(response.topics[0].partitions[0].error_code)
}

fn committed(cluster: &mut Cluster, at: u32) -> Result<i64, ErrorCode> {
    let groups = vec![OffsetFetchRequestGroup { group_id: GROUP, topics: None, ..Default::default() }];
    let request = OffsetFetchRequest { groups, ..Default::default() };
    let ResponseBody::OffsetFetch(response) = cluster.ask(at, 9, request.into()) else { panic!() };
    match ErrorCode::from_code(response.groups[0].error_code) {
        ErrorCode::None => Ok(response.groups[0].topics.first().map_or(-1, |t| t.partitions[0].committed_offset)),
        error => Err(error),
    }
}

fn cluster() -> Cluster {
    let mut cluster = Cluster::new(3, |cfg| {
        cfg.groups.topic_partitions = 3;
        cfg.groups.initial_rebalance_delay_ms = 50_000;
    });
    cluster.create_topic(1, "orders", 3);
    cluster
}

#[test]
fn the_first_find_coordinator_creates_the_internal_topic() {
    let mut cluster = cluster();
    assert_eq!(found(&mut cluster, 1), Err(ErrorCode::CoordinatorNotAvailable));
    let coordinator = coordinator(&mut cluster, 1);
    let topic = cluster.metadata(1, Some("__consumer_offsets")).topics.remove(0);
    assert_eq!((topic.is_internal, topic.partitions.len()), (true, 3));
    assert!(topic.partitions.iter().all(|partition| partition.replica_nodes.len() == 3));
    let ResponseBody::Produce(refused) = cluster.ask(coordinator, 13, produce(topic.topic_id, b"forged")) else {
        panic!()
    };
    let error = refused.responses[0].partition_responses[0].error_code;
    assert_eq!(error, ErrorCode::InvalidTopicException.code());
}

#[test]
fn a_committed_offset_survives_its_coordinator() {
    let mut cluster = cluster();
    let first = coordinator(&mut cluster, 1);
    cluster.until(|cluster| commit(cluster, first, 42) == ErrorCode::None);
    assert_eq!(committed(&mut cluster, first), Ok(42));
    let other = first % 3 + 1;
    assert_eq!(commit(&mut cluster, other, 1), ErrorCode::NotCoordinator);
    cluster.kill(first);
    cluster.until(|cluster| found(cluster, other).is_ok_and(|now| now != first));
    let second = found(&mut cluster, other).unwrap();
    cluster.until(|cluster| committed(cluster, second) == Ok(42));
    cluster.until(|cluster| commit(cluster, second, 43) == ErrorCode::None);
    assert!(cluster.observed(second).iter().any(|obs| matches!(obs, Obs::CoordinatorLoaded { groups: 1, .. })));
    cluster.start(first);
    cluster.until(|cluster| committed(cluster, first).is_err());
    assert_eq!(committed(&mut cluster, second), Ok(43), "the broker that returned does not coordinate");
}

#[test]
fn offsets_of_a_deleted_topic_are_not_those_of_its_successor() {
    let mut cluster = cluster();
    let first = coordinator(&mut cluster, 1);
    cluster.until(|cluster| commit(cluster, first, 42) == ErrorCode::None);
    let topics = vec![DeleteTopicState { name: Some("orders".into()), ..Default::default() }];
    let deletion = DeleteTopicsRequest { topics, timeout_ms: 1_000, ..Default::default() };
    let ResponseBody::DeleteTopics(deleted) = cluster.ask(1, 6, deletion.into()) else { panic!() };
    assert_eq!(deleted.responses[0].error_code, 0);
    cluster.until(|cluster| committed(cluster, first) == Ok(-1));
    cluster.create_topic(1, "orders", 3);
    cluster.until(|cluster| commit(cluster, first, 7) == ErrorCode::None);
    assert_eq!(committed(&mut cluster, first), Ok(7));
}

#[test]
fn a_group_may_have_time_limits_of_its_own() {
    let mut cluster = cluster();
    let first = coordinator(&mut cluster, 1);
    let interval = "consumer.heartbeat.interval.ms";
    let mut set = |value: &'static str| {
        let configs = vec![AlterableConfig { name: interval.into(), config_operation: 0, value: Some(value.into()) }];
        let resource = AlterConfigsResource { resource_type: 32, resource_name: GROUP, configs };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        let ResponseBody::IncrementalAlterConfigs(altered) = cluster.ask(1, 1, request.into()) else { panic!() };
        ErrorCode::from_code(altered.responses[0].error_code)
    };
    assert_eq!((set("100"), set("7000")), (ErrorCode::InvalidConfig, ErrorCode::None));
    let joins = ConsumerGroupHeartbeatRequest {
        group_id: GROUP,
        member_id: "anna".into(),
        rebalance_timeout_ms: 30_000,
        subscribed_topic_names: Some(vec!["orders".into()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    cluster.until(|cluster| {
        let ResponseBody::ConsumerGroupHeartbeat(answer) = cluster.ask(first, 1, joins.clone().into()) else {
            panic!()
        };
        answer.error_code == 0 && answer.heartbeat_interval_ms == 7_000
    });
    let resource = DescribeConfigsResource { resource_type: 32, resource_name: GROUP, configuration_keys: None };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let ResponseBody::DescribeConfigs(described) = cluster.ask(2, 4, request.into()) else { panic!() };
    let told = described.results[0].configs.iter().map(|config| (&*config.name, config.value.as_deref()));
    let told: Vec<_> = told.collect();
    assert_eq!(told, [(interval, Some("7000")), ("consumer.session.timeout.ms", Some("45000"))]);
}

#[test]
fn a_coordinator_that_steps_down_answers_waiting_joins() {
    let mut cluster = cluster();
    let first = coordinator(&mut cluster, 1);
    cluster.until(|cluster| commit(cluster, first, 1) == ErrorCode::None);
    let protocols = vec![join_group_request::JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }];
    let request = JoinGroupRequest {
        group_id: GROUP,
        session_timeout_ms: 10_000,
        protocol_type: "consumer".into(),
        protocols,
        ..Default::default()
    };
    let conn = cluster.connect(first);
    cluster.send(conn, 3, request.into());
    assert!(!cluster.answers.contains_key(&conn.attempt), "it waits for others to join");
    cluster.shut_down(first);
    cluster.until(|cluster| cluster.answers.contains_key(&conn.attempt));
    let ResponseBody::JoinGroup(answer) = &cluster.answers[&conn.attempt][0] else { panic!() };
    assert_eq!(answer.error_code, ErrorCode::NotCoordinator.code());
}

#[test]
fn requests_of_any_content_leave_a_coordinator_that_serves_others() {
    let mut cluster = cluster();
    let first = coordinator(&mut cluster, 1);
    cluster.until(|cluster| commit(cluster, first, 42) == ErrorCode::None);
    let apis = [
        ApiKey::OffsetCommit,
        ApiKey::OffsetFetch,
        ApiKey::JoinGroup,
        ApiKey::Heartbeat,
        ApiKey::LeaveGroup,
        ApiKey::SyncGroup,
        ApiKey::DescribeGroups,
        ApiKey::ListGroups,
        ApiKey::OffsetDelete,
    ];
    let g = &mut Sampler::new(7);
    for round in 0..200 {
        for api in apis {
            for version in versions(api).iter() {
                let mut body = RequestBody::sample(api, version, g);
                // A small number of groups, so that requests meet in the same group.
                let group = Str::from(format!("any-{}", round % 3));
                match &mut body {
                    RequestBody::JoinGroup(request) => {
                        (request.group_id, request.session_timeout_ms) = (group, 10_000);
                    }
                    RequestBody::SyncGroup(request) => request.group_id = group,
                    RequestBody::Heartbeat(request) => request.group_id = group,
                    RequestBody::LeaveGroup(request) => request.group_id = group,
                    RequestBody::OffsetCommit(request) => request.group_id = group,
                    _ => {}
                }
                let conn = cluster.connect(first);
                cluster.send(conn, version, body);
            }
        }
        cluster.pass_a_timer();
    }
    assert_eq!(cluster.halted(first), None);
    cluster.until(|cluster| committed(cluster, first) == Ok(42));
}

#[test]
fn offsets_are_committed_and_fetched_by_topic_id() {
    let mut cluster = cluster();
    let first = coordinator(&mut cluster, 1);
    cluster.until(|cluster| commit(cluster, first, 1) == ErrorCode::None);
    let known = cluster.metadata(1, Some("orders")).topics[0].topic_id;
    for (topic_id, offset, error) in [(known, 42, ErrorCode::None), (Uuid(7), -1, ErrorCode::UnknownTopicId)] {
        let partitions = vec![OffsetCommitRequestPartition { committed_offset: 42, ..Default::default() }];
        let topics = vec![OffsetCommitRequestTopic { topic_id, partitions, ..Default::default() }];
        let request =
            OffsetCommitRequest { group_id: GROUP, generation_id_or_member_epoch: -1, topics, ..Default::default() };
        let ResponseBody::OffsetCommit(response) = cluster.ask(first, 10, request.into()) else { panic!() };
        assert_eq!(response.topics[0].partitions[0].error_code, error.code());
        let topics =
            Some(vec![OffsetFetchRequestTopics { topic_id, partition_indexes: vec![0], ..Default::default() }]);
        let groups = vec![OffsetFetchRequestGroup { group_id: GROUP, topics, ..Default::default() }];
        let request = OffsetFetchRequest { groups, ..Default::default() };
        let ResponseBody::OffsetFetch(response) = cluster.ask(first, 10, request.into()) else { panic!() };
        let topic = &response.groups[0].topics[0];
        let found = (topic.topic_id, topic.partitions[0].committed_offset, topic.partitions[0].error_code);
        assert_eq!(found, (topic_id, offset, error.code()));
    }
}

/// One broker with little room for groups, where the group has committed offset 41.
fn alone() -> Cluster {
    let mut cluster = Cluster::new(1, |cfg| {
        (cfg.groups.topic_partitions, cfg.groups.topic_replication_factor, cfg.groups.max_bytes) = (1, 1, 1 << 20);
    });
    cluster.create_topic(1, "orders", 1);
    coordinator(&mut cluster, 1);
    cluster.until(|cluster| commit(cluster, 1, 41) == ErrorCode::None);
    cluster
}

/// Changes the first batch of the internal topic on a broker's disk.
fn damage(cluster: &mut Cluster, at: u32, change: impl Fn(&mut [u8])) {
    let disk = cluster.disk(at);
    for path in disk.paths().iter().filter(|path| path.starts_with("__consumer_offsets") && path.ends_with(".log")) {
        disk.edit(path, |log| {
            if let Ok(header) = BatchHeader::parse(log) {
                change(&mut log[..header.total_size()]);
            }
        });
    }
}

fn rot(batch: &mut [u8]) {
    batch[batch.len() - 8] ^= 1;
}

/// Replaces a batch by a sound one of the same size, whose record is of a type that no Kafka has.
fn estrange(batch: &mut [u8]) {
    let with = |len: usize| {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.append(1, Some(&vec![0x70; 2 + len / 2]), Some(&vec![0; len.div_ceil(2)]), &[]);
        builder.build()
    };
    let other = (0..batch.len()).map(with).find(|other| other.len() == batch.len()).unwrap();
    // Offset, length and leader epoch stay.
    batch[16..].copy_from_slice(&other[16..]);
}

#[test]
fn the_only_replica_skips_rotten_and_unknown_records_and_says_so() {
    for change in [rot, estrange] {
        let mut cluster = alone();
        // A start reads the end of the log.
        (0..100).for_each(|_| assert_eq!(commit(&mut cluster, 1, 42), ErrorCode::None));
        cluster.shut_down(1);
        cluster.until(|cluster| cluster.halted(1).is_some());
        damage(&mut cluster, 1, change);
        cluster.start(1);
        cluster.until(|cluster| committed(cluster, 1) == Ok(42));
        let says = |obs: &Obs| matches!(obs, Obs::RecordsUnread { why, .. } if why.starts_with("1 rotten or unknown"));
        assert!(cluster.observed(1).iter().any(says));
    }
}

#[test]
fn a_coordinator_with_a_rotten_log_leaves_it_to_other_replicas() {
    let mut cluster = cluster();
    let first = coordinator(&mut cluster, 1);
    cluster.until(|cluster| commit(cluster, first, 42) == ErrorCode::None);
    let others = [first % 3 + 1, (first + 1) % 3 + 1];
    others.into_iter().for_each(|other| damage(&mut cluster, other, rot));
    cluster.kill(first);
    let seen = |cluster: &Cluster, is: fn(&Obs) -> bool| others.iter().flat_map(|id| cluster.observed(*id)).any(is);
    cluster.until(|cluster| seen(cluster, |obs| matches!(obs, Obs::LogDirOffline { .. })));
    assert!(!seen(&cluster, |obs| matches!(obs, Obs::CoordinatorLoaded { groups: 1, .. })));
}

#[test]
fn a_flood_of_members_or_groups_is_refused_and_other_groups_go_on() {
    let mut cluster = alone();
    let join = |cluster: &mut Cluster, group: usize, member: usize| {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: format!("flood-{group}").into(),
            member_id: format!("member-{member}").into(),
            rebalance_timeout_ms: 30_000,
            subscribed_topic_names: Some(vec!["x".repeat(8_000).into()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        let ResponseBody::ConsumerGroupHeartbeat(answer) = cluster.ask(1, 1, request.into()) else { panic!() };
        ErrorCode::from_code(answer.error_code)
    };
    let members = (0..100).position(|member| join(&mut cluster, 0, member) == ErrorCode::GroupMaxSizeReached);
    assert!(matches!(members, Some(10..20)), "{members:?}");
    let groups = (1..200).position(|group| join(&mut cluster, group, 0) == ErrorCode::CoordinatorNotAvailable);
    assert!(matches!(groups, Some(25..60)), "{groups:?}");
    assert_eq!(commit(&mut cluster, 1, 42), ErrorCode::None);
    // There is room again once the sessions have ended.
    cluster.until(|cluster| (0..10).any(|_| join(cluster, 999, 0) == ErrorCode::None));
}

/// Commits the first partition of the topic so many times in one request, each with this metadata.
fn commit_of(cluster: &mut Cluster, group: &str, times: usize, metadata: &str) -> ErrorCode {
    let partition =
        OffsetCommitRequestPartition { committed_metadata: Some(metadata.to_owned().into()), ..Default::default() };
    let partitions = vec![partition; times];
    let topics = vec![OffsetCommitRequestTopic { name: "orders".into(), partitions, ..Default::default() }];
    let group_id = group.to_owned().into();
    let request = OffsetCommitRequest { group_id, generation_id_or_member_epoch: -1, topics, ..Default::default() };
    let ResponseBody::OffsetCommit(response) = cluster.ask(1, 9, request.into()) else { panic!() };
    ErrorCode::from_code(response.topics[0].partitions[0].error_code)
}

#[test]
fn offsets_are_replaced_when_other_groups_have_taken_all_room() {
    let mut cluster = alone();
    let names = (0..1_000).map(|number| format!("flood-{number}"));
    let flood: Vec<String> = names.take_while(|name| commit_of(&mut cluster, name, 1, "") == ErrorCode::None).collect();
    let large = "x".repeat(4_000);
    let refused = flood.iter().find(|name| commit_of(&mut cluster, name, 1, &large) != ErrorCode::None);
    assert!(refused.is_some(), "{} groups have grown", flood.len());
    assert_eq!(commit(&mut cluster, 1, 42), ErrorCode::None);
    assert_eq!(committed(&mut cluster, 1), Ok(42));
}

#[test]
fn a_commit_whose_records_would_have_gigabytes_is_refused() {
    let mut cluster = alone();
    assert_eq!(commit_of(&mut cluster, &"g".repeat(32_000), 100_000, ""), ErrorCode::UnknownServerError);
    assert_eq!(commit(&mut cluster, 1, 42), ErrorCode::None);
}

#[test]
fn what_a_request_names_again_and_again_is_answered_twice() {
    let mut cluster = alone();
    let request = DescribeGroupsRequest { groups: vec![GROUP; 9], ..Default::default() };
    let ResponseBody::DescribeGroups(described) = cluster.ask(1, 5, request.into()) else { panic!() };
    assert_eq!(described.groups.len(), 2);
    let topic = OffsetFetchRequestTopics { name: "orders".into(), partition_indexes: vec![0; 9], ..Default::default() };
    let group = OffsetFetchRequestGroup { group_id: GROUP, topics: Some(vec![topic; 9]), ..Default::default() };
    let request = OffsetFetchRequest { groups: vec![group; 9], ..Default::default() };
    let ResponseBody::OffsetFetch(fetched) = cluster.ask(1, 9, request.into()) else { panic!() };
    let partitions = fetched.groups.iter().flat_map(|group| &group.topics).flat_map(|topic| &topic.partitions);
    assert_eq!(partitions.map(|partition| partition.committed_offset).collect::<Vec<_>>(), [41; 4]);
}

#[test]
fn a_member_with_the_longest_instance_id_gets_an_id_that_fits_a_string() {
    let mut cluster = alone();
    let request = JoinGroupRequest {
        group_id: "static".into(),
        session_timeout_ms: 30_000,
        rebalance_timeout_ms: 30_000,
        group_instance_id: Some("i".repeat(i16::MAX as usize).into()),
        protocol_type: "consumer".into(),
        protocols: vec![join_group_request::JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }],
        ..Default::default()
    };
    let ResponseBody::JoinGroup(joined) = cluster.ask(1, 5, request.into()) else { panic!() };
    assert_eq!(joined.error_code, 0);
    assert!(joined.member_id.len() < 300, "{}", joined.member_id.len());
}

#[test]
fn a_coordinator_loads_compressed_batches() {
    let mut cluster = alone();
    cluster.kill(1);
    let disk = cluster.disk(1);
    for path in disk.paths().iter().filter(|path| path.starts_with("__consumer_offsets") && path.ends_with(".log")) {
        disk.edit(path, |log| {
            let batches = Batches::new(log.clone().into()).map(|batch| batch.unwrap().compressed(Compression::Gzip));
            *log = batches.flat_map(|batch| batch.bytes).collect();
        });
    }
    cluster.start(1);
    cluster.until(|cluster| committed(cluster, 1) == Ok(41));
}
