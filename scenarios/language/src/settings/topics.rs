//! The settings of `[[topic]]`. What a topic does not set comes from the brokers, as in Kafka.

use tribunal_common::CleanupPolicy;

use super::{Givens, MIN_INSYNC, Resolver, Scope, cap_min_insync, inherited, names};
use crate::syntax::keys::Clients;
use crate::{Cluster, Topic};

impl Resolver<'_> {
    pub(super) fn topics(&mut self, topics: &mut [Topic], cluster: &Cluster, of_brokers: &Givens) {
        let defaults = inherited(of_brokers, names::of_topics);
        // A program sees where a value comes from, and may change the brokers' default, as `alter_broker` does.
        let alters = self.cx.spans.keys().any(|path| path.ends_with("].alter_broker"));
        let inherits = (alters || self.cx.clients == Clients::Real) && !self.cx.plan;
        let shared = shared(cluster, &defaults);
        for (index, topic) in topics.iter_mut().enumerate() {
            let path = format!("topic[{index}]");
            let mut all = self.given(&path, Scope::Topic, topic);
            let has_key = |name: &str| Scope::Topic.key(name).is_some_and(|key| self.cx.has(&format!("{path}.{key}")));
            let is_inherited = |name: &String| !has_key(name) && !all.contains_key(name);
            if inherits && topic.inherited.is_none() {
                topic.inherited = Some(shared.iter().filter(|name| is_inherited(name)).cloned().collect());
            }
            let mut taken = defaults.clone();
            taken.retain(|name, _| is_inherited(name));
            all.extend(taken);
            let (is_own, least) = (has_key(MIN_INSYNC), all.get(MIN_INSYNC).cloned());
            self.apply(&path, Scope::Topic, topic, all);
            cap_min_insync(&mut topic.min_insync, is_own, topic.replication, least, &mut topic.settings);
            // These keys are not sent at their defaults, so the brokers' value would apply.
            for (name, value, has_it) in [
                ("cleanup.policy", "delete", topic.cleanup == CleanupPolicy::Delete),
                ("message.timestamp.type", "CreateTime", !topic.log_append_time),
            ] {
                if has_it && defaults.get(name).is_some_and(|default| default.value != value) {
                    topic.settings.set(name, value);
                }
            }
        }
    }
}

/// The topic settings that a plan states, and for which the brokers have the value that a topic inherits.
fn shared(cluster: &Cluster, defaults: &Givens) -> Vec<String> {
    let of_brokers = cluster.settings.get(MIN_INSYNC).unwrap_or(cluster.offsets_min_insync);
    let of_topics = defaults.get(MIN_INSYNC).map_or(Ok(1), |given| given.value.parse());
    let passed = cluster.settings.0.iter().filter_map(|(name, value)| Some(names::of_topics(name, value)?.0));
    let mut all = std::collections::BTreeSet::from_iter(passed);
    all.extend(["flush.messages", "unclean.leader.election.enable"].map(str::to_owned));
    // The key `offsets_min_insync` is the brokers' setting too, but not meant for other topics.
    all.extend((of_topics == Ok(of_brokers)).then(|| MIN_INSYNC.to_owned()));
    all.into_iter().filter(|name| tribunal_common::settings::topic(name).is_some()).collect()
}
