//! What a client's properties file leaves out has the default of Kafka's Java client.
//!
//! The keys of a workload default to what makes a strict test, such as reading from the earliest offset. A file describes a real
//! client instead. Timeouts and sizes are in `defaults.rs`, and the other keys already have Java's values.

use super::Resolver;
use super::names::Meaning;
use crate::syntax::key_by_name;
use crate::{Cluster, Commit, Partitioner, Producer, Protocol, RecordKeys, Workload};

impl Workload {
    pub(super) fn has_settings_file(&self) -> bool {
        match self {
            Workload::Consumer(own) => own.settings_file.is_some(),
            Workload::Group(own) => own.settings_file.is_some(),
            Workload::Producer(own) => own.settings_file.is_some(),
            Workload::Registry(_) => false,
        }
    }

    /// The settings that it gets in this cluster if it has a properties file, and neither that nor a key says otherwise.
    pub fn defaults_of_file(&self, cluster: &Cluster) -> Vec<(&'static str, &'static str)> {
        const LATEST: (&str, &str) = ("auto.offset.reset", "latest");
        let group = match self {
            _ if !cluster.has_all_kafka_defaults() => return Vec::new(),
            Workload::Consumer(_) => return vec![LATEST],
            Workload::Group(group) if group.share.is_none() => group,
            Workload::Group(_) | Workload::Registry(_) => return Vec::new(),
            Workload::Producer(_) => return vec![("partitioner.ignore.keys", "false")],
        };
        let mut all = vec![LATEST];
        if group.commit == Commit::Transaction {
            all.push(("isolation.level", "read_uncommitted"));
        } else if group.listener.is_none() {
            // A listener's container commits by itself.
            all.push(("enable.auto.commit", "true"));
        }
        if group.protocol == Protocol::Consumer {
            all.push(("group.remote.assignor", first_assignor(cluster)));
        }
        all
    }
}

/// The assignor that brokers choose for members that name none.
fn first_assignor(cluster: &Cluster) -> &'static str {
    let given = cluster.settings.0.get("group.consumer.assignors");
    let first = given.and_then(|list| list.split(',').next()).unwrap_or_default();
    if first.to_lowercase().contains("range") { "range" } else { "uniform" }
}

impl Resolver<'_> {
    /// Sets the keys that a workload with a properties file still lacks, once its settings have become keys.
    pub(super) fn complete_client_file(&mut self, path: &str, workload: &mut Workload, cluster: &Cluster) {
        for (name, value) in workload.defaults_of_file(cluster) {
            let Ok(Meaning::Key(key, text)) = workload.scope().meaning(name, value) else { continue };
            let place = format!("{path}.{key}");
            if self.cx.has(&place) {
                continue;
            }
            let file = self.cx.span(&format!("{path}.settings_file"));
            self.cx.spans.insert(place, file);
            let result = match workload {
                Workload::Consumer(own) => key_by_name::set(own, key, &text),
                Workload::Group(own) => key_by_name::set(own, key, &text),
                Workload::Producer(own) => key_by_name::set(own, key, &text),
                Workload::Registry(_) => Ok(()),
            };
            result.expect("Kafka's defaults are valid");
        }
    }
}

/// The value of the key `partitioner` that a producer's setting stands for. `None` for other settings, and for a user's own class.
pub(super) fn partitioner(name: &str, value: &str) -> Option<&'static str> {
    match name {
        "partitioner.class" => match value.strip_prefix("org.apache.kafka.clients.producer.")? {
            "RoundRobinPartitioner" => Some("round-robin"),
            "UniformStickyPartitioner" => Some("sticky"),
            "internals.DefaultPartitioner" => Some("key"),
            _ => None,
        },
        "partitioner.ignore.keys" => {
            let ignores_keys: bool = value.to_lowercase().parse().ok()?;
            Some(if ignores_keys { "sticky" } else { "key" })
        }
        _ => None,
    }
}

impl Producer {
    /// Java's partitioner is sticky for records without keys, whereas a written `partitioner = "key"` refuses them.
    pub(crate) fn stick_without_keys(&mut self) {
        let has_keys = match self.file {
            Some(_) => self.records.iter().any(|record| record.key.is_some()),
            None => self.record_keys != RecordKeys::None,
        };
        if self.partitioner == Partitioner::Key && !has_keys {
            self.partitioner = Partitioner::Sticky;
        }
    }
}
