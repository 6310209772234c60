//! What a figure or a chart is about: the cluster, a topic or a consumer group.

use std::fmt;

/// The part of a run that figures are about.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scope {
    /// All topics and clients.
    #[default]
    Cluster,
    /// The writers, readers and replicas of the topic with this name.
    Topic(String),
    /// The reads of the consumer group with this name.
    Group(String),
}

impl Scope {
    /// Its kind and its name, as the columns `of` and `name` of CSV files have them.
    pub fn columns(&self) -> [&str; 2] {
        match self {
            Scope::Cluster => ["all", "all"],
            Scope::Topic(name) => ["topic", name],
            Scope::Group(name) => ["group", name],
        }
    }

    /// Whether these are several topics or several groups.
    pub(crate) fn are_several_of_a_kind(parts: &[Scope]) -> bool {
        let groups = parts.iter().filter(|part| part.is_group()).count();
        groups > 1 || parts.len() - groups > 1
    }

    /// Whether it is a group, which has figures of reads but none of sends.
    pub fn is_group(&self) -> bool {
        matches!(self, Scope::Group(_))
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scope::Cluster => f.write_str("all topics"),
            Scope::Topic(name) => write!(f, "topic {name}"),
            Scope::Group(name) => write!(f, "group {name}"),
        }
    }
}
