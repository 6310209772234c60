//! Makes a large cluster small enough to simulate many times.

use std::collections::BTreeSet;

use tribunal_language::internal::{Topic, Workload};
use tribunal_reports::words::{count, list};

use crate::base::{Base, Origin};
use crate::load::is_reserved;

/// A cluster with more partitions is reduced.
const MAX_PARTITIONS: u32 = 100;

/// Keeps one topic of each kind. Topics are of one kind if they have the same replication and settings, and if either both or
/// neither have a partition for every broker.
pub(crate) fn topics(base: &mut Base, origin: Origin) {
    let Base { draft, scenario, notes, .. } = base;
    let partitions = |topics: &[Topic]| topics.iter().map(|topic| topic.partitions).sum::<u32>();
    let (brokers, before) = (scenario.cluster.brokers, (scenario.topics.len(), partitions(&scenario.topics)));
    if before.1 <= MAX_PARTITIONS {
        return;
    }
    let named: BTreeSet<&String> = (scenario.workloads.iter().flat_map(Workload::topics))
        .chain(scenario.expect.allow_on.iter().map(|allowed| &allowed.topic))
        .collect();
    let is_used = |topic: &Topic| named.contains(&topic.name) || is_reserved(&scenario.workloads, &topic.name);
    let kind = |topic: &Topic| Topic {
        name: String::new(),
        partitions: (topic.partitions >= brokers).into(),
        ..topic.clone()
    };
    let mut kinds: Vec<Topic> = scenario.topics.iter().filter(|topic| is_used(topic)).map(kind).collect();
    let mut all: Vec<_> = scenario.topics.drain(..).zip(draft.topics.drain(..)).collect();
    all.retain(|(topic, _)| {
        let is_new = !kinds.contains(&kind(topic));
        kinds.extend(is_new.then(|| kind(topic)));
        is_new || is_used(topic)
    });
    // A written workload may name a partition by its index.
    let names_partitions =
        |table: &toml_edit::InlineTable| ["partition", "partitions"].iter().any(|key| table.contains_key(key));
    let may_cut_used = origin == Origin::Imported || !draft.workloads.iter().any(names_partitions);
    let most = (MAX_PARTITIONS / 2 / all.len() as u32).max(brokers);
    for (topic, table) in
        all.iter_mut().filter(|(topic, _)| topic.partitions > most && (may_cut_used || !is_used(topic)))
    {
        topic.partitions = most;
        table.insert("partitions", i64::from(most).into());
    }
    (scenario.topics, draft.topics) = all.into_iter().unzip();
    if partitions(&scenario.topics) < before.1 {
        notes.push(format!(
            "{} with {} would take long, so one topic of each kind of placement and settings is kept, with {} in all: {}; \
             --whole keeps everything",
            count(before.0 as u64, "topic"),
            count(before.1.into(), "partition"),
            count(partitions(&scenario.topics).into(), "partition"),
            list(scenario.topics.iter().map(|topic| &topic.name)),
        ));
    }
}
