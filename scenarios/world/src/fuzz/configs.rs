//! Admin requests that name real topics, brokers, groups and settings. Those that would change something only validate.

use tribunal_common::settings;
use tribunal_protocol::messages::{
    alter_configs_request as whole, create_partitions_request::*, create_topics_request::*,
    describe_configs_request::*, elect_leaders_request::*, incremental_alter_configs_request::*,
};
use tribunal_protocol::{RequestBody, Str};

use super::{IDS, Known, TOPICS};

/// A version and a request.
pub(super) fn request(known: &mut Known) -> (i16, RequestBody) {
    let (resource_type, name) =
        known.pick(&[(2, TOPICS[0]), (2, TOPICS[2]), (4, ""), (4, "1"), (4, "99"), (32, IDS[0])]);
    let resource_name = Str::from(name);
    match known.below(8) {
        0 => {
            let configs = some(known, |known| {
                let (name, value) = setting(known, resource_type);
                whole::AlterableConfig { name, value }
            });
            let resources = vec![whole::AlterConfigsResource { resource_type, resource_name, configs }];
            (2, whole::AlterConfigsRequest { resources, validate_only: true }.into())
        }
        1..=3 => {
            let configs = some(known, |known| {
                let (name, value) = setting(known, resource_type);
                AlterableConfig { name, value, config_operation: known.pick(&[0, 0, 0, 1, 2, 3, 4]) }
            });
            let resources = vec![AlterConfigsResource { resource_type, resource_name, configs }];
            (1, IncrementalAlterConfigsRequest { resources, validate_only: true }.into())
        }
        4 => {
            let configuration_keys = known.percent(95).then(|| vec![setting(known, resource_type).0]);
            let resources = vec![DescribeConfigsResource { resource_type, resource_name, configuration_keys }];
            (4, DescribeConfigsRequest { resources, include_synonyms: true, include_documentation: false }.into())
        }
        5 => {
            let topics = some(known, topic);
            (7, CreateTopicsRequest { topics, timeout_ms: 200, validate_only: true }.into())
        }
        6 => {
            let assignments = Some(some(known, |known| CreatePartitionsAssignment { broker_ids: brokers(known) }));
            let topics = vec![CreatePartitionsTopic { name: resource_name, count: known.pick(&[3, 4]), assignments }];
            (3, CreatePartitionsRequest { topics, timeout_ms: 200, validate_only: true }.into())
        }
        _ => {
            let topic_partitions = Some(vec![TopicPartitions { topic: resource_name, partitions: vec![-1, 9] }]);
            (2, ElectLeadersRequest { election_type: known.pick(&[0, 1, 2]), topic_partitions, timeout_ms: 200 }.into())
        }
    }
}

/// Up to three items.
fn some<T>(known: &mut Known, make: impl Fn(&mut Known) -> T) -> Vec<T> {
    (0..known.pick(&[0, 1, 1, 1, 2, 3])).map(|_| make(known)).collect()
}

fn brokers(known: &mut Known) -> Vec<i32> {
    known.pick(&[&[1, 2, 3][..], &[3, 1, 2], &[2], &[1, 1], &[99], &[]]).to_vec()
}

fn setting(known: &mut Known, resource_type: i8) -> (Str, Option<Str>) {
    let name = match resource_type {
        _ if known.errs() => "no.such.setting",
        2 => settings::TOPIC[known.below(settings::TOPIC.len())].name,
        4 if known.percent(50) => known.pick(&["min.insync.replicas", "log.retention.ms", "log.cleanup.policy"]),
        4 => settings::BROKER[known.below(settings::BROKER.len())].name,
        _ => known.pick(&["consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"]),
    };
    let value = known.pick(&["-1", "0", "2", "0.5", "6000", "50000", "9223372036854775807", "true", "compact", ""]);
    (name.into(), known.percent(95).then(|| value.into()))
}

fn topic(known: &mut Known) -> CreatableTopic {
    CreatableTopic {
        name: known.pick(&["x", "y", "z", "..", "a b", "__consumer.offsets", TOPICS[0]]).into(),
        num_partitions: known.pick(&[-1, -1, -1, 0, 2]),
        replication_factor: known.pick(&[-1, -1, -1, 0, 99]),
        assignments: some(known, |known| CreatableReplicaAssignment {
            partition_index: known.pick(&[0, 0, 1]),
            broker_ids: brokers(known),
        }),
        configs: Vec::from_iter(
            known.percent(40).then(|| setting(known, 2)).map(|(name, value)| CreatableTopicConfig { name, value }),
        ),
    }
}
