//! The part of a run's workload that a figure or an objective is about.

use tribunal_common::TopicIdPartition;
use tribunal_protocol::Str;

use crate::Names;

/// A topic, a consumer group, or what one group reads of one topic. The default is the whole cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Focus {
    /// The name of the topic. `None` stands for all topics.
    pub topic: Option<Str>,
    /// The name of the group. `None` stands for all clients.
    pub group: Option<Str>,
}

impl Focus {
    /// The writers and readers of one topic.
    pub fn on_topic(topic: &str) -> Focus {
        Focus { topic: Some(topic.into()), group: None }
    }

    /// One group, with all topics that it reads.
    pub fn on_group(group: &str) -> Focus {
        Focus { topic: None, group: Some(group.into()) }
    }

    /// Whether it includes a partition. An unknown partition belongs to no single topic.
    pub fn has_partition(&self, partition: Option<TopicIdPartition>, names: &Names) -> bool {
        let Some(topic) = &self.topic else { return true };
        partition.and_then(|id| names.of_topic(id)) == Some(topic.as_str())
    }

    /// Whether it includes a reader of this group. A consumer without a group belongs to no single group.
    pub fn has_group(&self, group: Option<&str>) -> bool {
        self.group.is_none() || self.group.as_deref() == group
    }

    /// The words that follow the name of a figure, such as ` of group billing`. Empty for the whole cluster.
    pub fn suffix(&self) -> String {
        match (&self.group, &self.topic) {
            (None, None) => String::new(),
            (None, Some(topic)) => format!(" of topic {topic}"),
            (Some(group), None) => format!(" of group {group}"),
            (Some(group), Some(topic)) => format!(" of group {group} in topic {topic}"),
        }
    }
}
