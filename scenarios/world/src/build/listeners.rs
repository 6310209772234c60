//! The listeners of a plan's workloads.

use tribunal_client::ProducerConfig;
use tribunal_common::{Bugs, lanes};
use tribunal_language::{Group, Listener, Plan, Recovery};
use tribunal_patterns::{BackOff, Classifier, ListenerConfig, NodeConfig};

use super::ClientConfig;
use crate::apps::{MemberAppConfig, Rule};

/// A member whose application fails at some records.
pub(super) fn listener_app(plan: &Plan, group: &Group, listener: &Listener, member: MemberAppConfig) -> ClientConfig {
    let partitions = |name: &str| plan.topics.iter().find(|topic| topic.name == name).map(|topic| topic.partitions);
    let recovery = listener.recovery();
    let nexts = group.topics.iter().flat_map(|topic| recovery.next_topics(topic));
    // The producer chooses where a topic has fewer partitions than the record's own.
    let partitions = nexts.filter_map(|name| partitions(&name)).min().unwrap_or(1);
    // With retry topics the next attempt is made there.
    let back_off = match &recovery {
        Recovery::RetryTopics(_) => BackOff::NONE,
        Recovery::ErrorHandler(handler) => handler.retries.back_off(),
    };
    let mut producer = ProducerConfig::new(member.client.consumer.net.bootstrap.clone());
    producer.lane = lanes::CLIENT_PRODUCER;
    producer.renumbers_at_once = plan.cluster.predicts_kafka();
    producer.net.request_timeout = group.request_timeout;
    producer.delivery_timeout = group.max_poll_interval.max(group.request_timeout.times(2));
    producer.max_block = producer.delivery_timeout;
    let rule = Rule::new(listener, member.processing);
    let config = NodeConfig {
        producer,
        topics: member.topics,
        start_after: member.start_after,
        max_poll_records: member.max_poll_records,
        listener: ListenerConfig {
            group: member.client.group.clone(),
            back_off,
            classifier: Classifier::default(),
            recovery: recovery.pattern(partitions),
            bugs: Bugs::NONE,
        },
        member: member.client,
    };
    ClientConfig::Listener(Box::new(config), rule)
}
