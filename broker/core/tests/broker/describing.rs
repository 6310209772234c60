//! What a broker says about itself and its topics.

use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::create_partitions_request::{CreatePartitionsRequest, CreatePartitionsTopic};
use tribunal_protocol::messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};
use tribunal_protocol::messages::describe_topic_partitions_request::{Cursor, DescribeTopicPartitionsRequest};
use tribunal_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use tribunal_protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use tribunal_protocol::messages::{ApiVersionsRequest, IncrementalAlterConfigsRequest, ListConfigResourcesRequest};

use super::support::Cluster;

/// KIP-966.
#[test]
fn pages_of_any_size_have_each_partition_once() {
    let mut cluster = Cluster::new(1, |_| {});
    for name in ["a", "b"] {
        cluster.create_topic(1, name, 1);
        let topics = vec![CreatePartitionsTopic { name: name.into(), count: 3, assignments: None }];
        cluster.ask(1, 3, CreatePartitionsRequest { topics, timeout_ms: 1_000, validate_only: false }.into());
    }
    for limit in 1..=7 {
        let (mut found, mut cursor) = (Vec::new(), None);
        for _ in 0..6usize.div_ceil(limit) {
            let request =
                DescribeTopicPartitionsRequest { topics: Vec::new(), response_partition_limit: limit as i32, cursor };
            let ResponseBody::DescribeTopicPartitions(page) = cluster.ask(1, 0, request.into()) else { panic!() };
            for topic in page.topics {
                let name = topic.name.unwrap();
                found.extend(topic.partitions.iter().map(|partition| format!("{name}{}", partition.partition_index)));
            }
            cursor = page
                .next_cursor
                .map(|next| Cursor { topic_name: next.topic_name, partition_index: next.partition_index });
        }
        assert_eq!((found.join(" "), cursor), ("a0 a1 a2 b0 b1 b2".to_owned(), None), "pages of {limit}");
    }
}

/// KIP-569.
#[test]
fn every_setting_has_a_value_of_its_type() {
    let mut cluster = Cluster::new(1, |_| {});
    cluster.create_topic(1, "orders", 1);
    for (resource_type, name) in [(2, "orders"), (4, "1")] {
        let resources =
            vec![DescribeConfigsResource { resource_type, resource_name: name.into(), configuration_keys: None }];
        let request = DescribeConfigsRequest { resources, ..Default::default() };
        let ResponseBody::DescribeConfigs(described) = cluster.ask(1, 4, request.into()) else { panic!() };
        assert!(described.results[0].configs.len() > 10);
        for setting in &described.results[0].configs {
            let Some(value) = setting.value.as_deref() else {
                assert_eq!((resource_type, setting.config_source), (4, 5), "{setting:?}");
                continue;
            };
            let fits = match setting.config_type {
                1 => value.parse::<bool>().is_ok(),
                3 => value.parse::<i32>().is_ok(),
                4 => value.parse::<i16>().is_ok(),
                5 => value.parse::<i64>().is_ok(),
                6 => value.parse::<f64>().is_ok(),
                text => matches!(text, 2 | 7 | 8),
            };
            assert!(fits, "{setting:?}");
        }
    }
}

/// KIP-1142.
#[test]
fn each_kind_of_resource_lists_its_names() {
    let [topic, broker, broker_logger, client_metrics, group] = [2, 4, 8, 16, 32];
    let mut cluster = Cluster::new(1, |_| {});
    cluster.create_topic(1, "orders", 1);
    let name = "consumer.heartbeat.interval.ms".into();
    let configs = vec![AlterableConfig { name, config_operation: 0, value: Some("7000".into()) }];
    let resources = vec![AlterConfigsResource { resource_type: group, resource_name: "billing".into(), configs }];
    cluster.ask(1, 1, IncrementalAlterConfigsRequest { resources, validate_only: false }.into());

    let expected = [(topic, "orders"), (broker, "1"), (broker_logger, "1"), (client_metrics, ""), (group, "billing")];
    for (kind, names) in expected {
        let request = ListConfigResourcesRequest { resource_types: vec![kind] };
        let ResponseBody::ListConfigResources(listed) = cluster.ask(1, 1, request.into()) else { panic!() };
        let listed = Vec::from_iter(listed.config_resources.iter().map(|resource| &*resource.resource_name));
        assert_eq!(listed.join(" "), names, "resources of type {kind}");
    }
}

/// KAFKA-17011.
#[test]
fn an_old_client_is_told_no_feature_that_begins_at_level_0() {
    let mut cluster = Cluster::new(1, |_| {});
    let [old, mut new] = [3, 4].map(|version| {
        let request = ApiVersionsRequest { client_software_name: "test".into(), client_software_version: "1".into() };
        let ResponseBody::ApiVersions(response) = cluster.ask(1, version, request.into()) else { panic!() };
        response.supported_features
    });
    assert_ne!(old, new);
    new.retain(|feature| feature.min_version > 0);
    assert_eq!(old, new);
}

#[test]
fn topics_are_created_for_each_client_that_does_not_forbid_it() {
    let mut cluster = Cluster::new(1, |cfg| cfg.topic.auto_create = true);
    // The first creation is still under way when the next client asks.
    cluster.let_sync(1, Some(0));
    for (name, version, allow_auto_topic_creation) in
        [("forbidden", 12, false), ("allowed", 12, true), ("old", 3, true)]
    {
        let topics = Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }]);
        cluster.ask(1, version, MetadataRequest { topics, allow_auto_topic_creation, ..Default::default() }.into());
    }
    cluster.let_sync(1, None);
    let all = MetadataRequest { topics: None, ..Default::default() };
    let ResponseBody::Metadata(all) = cluster.ask(1, 12, all.into()) else { panic!() };
    assert_eq!(all.topics.iter().filter_map(|topic| topic.name.as_deref()).collect::<Vec<_>>(), ["allowed", "old"]);
}
