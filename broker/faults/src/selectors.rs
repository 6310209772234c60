//! The groups, topics and partitions that a request is about.

use std::collections::BTreeSet;

use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use tribunal_protocol::{ApiKey, RequestBody, Str, Uuid};

/// Defines a function that reads something off requests, and one that says for which APIs it can.
macro_rules! selector {
    ($(#[$doc:meta])* $can:ident, $read:ident -> $Found:ty { $($Api:ident($request:ident) => $found:expr,)* }) => {
        $(#[$doc])*
        pub const fn $can(api: ApiKey) -> bool {
            matches!(api, $(ApiKey::$Api)|*)
        }

        pub(super) fn $read(body: &RequestBody) -> Vec<$Found> {
            match body {
                $(RequestBody::$Api($request) => $found.into_iter().collect(),)*
                _ => Vec::new(),
            }
        }
    };
}

/// A topic by name or by id, with its partitions. It has no name if the version has ids.
type Named = (Str, Uuid, Vec<i32>);

/// Each topic of a list, given the fields with its name, its id if it has one, its partitions and their number.
macro_rules! named {
    ($topics:expr, $name:ident $(or $id:ident)?, $partitions:ident $(. $index:ident)?) => {
        $topics.into_iter().map(|topic| {
            let partitions = topic.$partitions.iter().map(|partition| partition$(.$index)?.to_owned()).collect();
            (topic.$name.clone(), [$(topic.$id,)? Uuid::ZERO][0], partitions)
        })
    };
}

fn whole(name: Option<&Str>, id: Uuid) -> Named {
    (name.cloned().unwrap_or_default(), id, Vec::new())
}

selector! {
    /// Whether a fault can choose requests of this API by a group or a transactional id.
    names_groups, groups -> &Str {
        AddOffsetsToTxn(r) => [&r.group_id, &r.transactional_id],
        AddPartitionsToTxn(r) => r.transactions.iter().map(|one| &one.transactional_id).chain([&r.v3_and_below_transactional_id]),
        ConsumerGroupDescribe(r) => &r.group_ids,
        ConsumerGroupHeartbeat(r) => [&r.group_id],
        DeleteGroups(r) => &r.groups_names,
        DescribeGroups(r) => &r.groups,
        DescribeTransactions(r) => &r.transactional_ids,
        EndTxn(r) => [&r.transactional_id],
        FindCoordinator(r) => r.coordinator_keys.iter().chain([&r.key]),
        Heartbeat(r) => [&r.group_id],
        InitProducerId(r) => &r.transactional_id,
        JoinGroup(r) => [&r.group_id],
        LeaveGroup(r) => [&r.group_id],
        OffsetCommit(r) => [&r.group_id],
        OffsetDelete(r) => [&r.group_id],
        OffsetFetch(r) => r.groups.iter().map(|group| &group.group_id).chain([&r.group_id]),
        Produce(r) => &r.transactional_id,
        SyncGroup(r) => [&r.group_id],
        TxnOffsetCommit(r) => [&r.group_id, &r.transactional_id],
    }
}

selector! {
    /// Whether a fault can choose requests of this API by a topic and a partition.
    names_partitions, partitions -> Named {
        AddPartitionsToTxn(r) =>
            named!(r.transactions.iter().flat_map(|one| &one.topics).chain(&r.v3_and_below_topics), name, partitions),
        DeleteRecords(r) => named!(&r.topics, name, partitions.partition_index),
        Fetch(r) => named!(&r.topics, topic or topic_id, partitions.partition),
        ListOffsets(r) => named!(&r.topics, name, partitions.partition_index),
        OffsetCommit(r) => named!(&r.topics, name or topic_id, partitions.partition_index),
        OffsetDelete(r) => named!(&r.topics, name, partitions.partition_index),
        OffsetFetch(r) => named!(r.topics.iter().flatten(), name, partition_indexes)
            .chain(named!(r.groups.iter().flat_map(|group| &group.topics).flatten(), name or topic_id, partition_indexes)),
        OffsetForLeaderEpoch(r) => named!(&r.topics, topic, partitions.partition),
        Produce(r) => named!(&r.topic_data, name or topic_id, partition_data.index),
        TxnOffsetCommit(r) => named!(&r.topics, name, partitions.partition_index),
    }
}

selector! {
    /// Whether a fault can choose requests of this API by a topic, but not by a partition.
    names_whole_topics, whole_topics -> Named {
        CreatePartitions(r) => r.topics.iter().map(|topic| whole(Some(&topic.name), Uuid::ZERO)),
        CreateTopics(r) => r.topics.iter().map(|topic| whole(Some(&topic.name), Uuid::ZERO)),
        DeleteTopics(r) => r.topics.iter().map(|topic| whole(topic.name.as_ref(), topic.topic_id))
            .chain(r.topic_names.iter().map(|name| whole(Some(name), Uuid::ZERO))),
        Metadata(r) => r.topics.iter().flatten().map(|topic| whole(topic.name.as_ref(), topic.topic_id)),
    }
}

/// The first 32 topics of a request, and its first 32 groups and transactional ids. `name` gives the names of topics.
pub fn subjects(body: &RequestBody, name: &dyn Fn(Uuid) -> Option<Str>) -> (Vec<String>, Vec<String>) {
    const MOST: usize = 32;
    let topics = partitions(body).into_iter().chain(whole_topics(body));
    let topics = topics.filter_map(|(topic, id, _)| if topic.is_empty() { name(id) } else { Some(topic) });
    let groups = groups(body).into_iter().filter(|group| !group.is_empty());
    (topics.take(MOST).map(String::from).collect(), groups.take(MOST).map(Str::to_string).collect())
}

/// The partitions of the fetch session on a connection. Its requests name only those that have changed (KIP-227).
#[derive(Debug, Default)]
pub struct Session(BTreeSet<(Str, Uuid, i32)>);

impl Session {
    /// These bound the memory of a connection: the number of partitions, and Kafka's longest name of a topic.
    const PARTITIONS: usize = 4_096;
    const NAME: usize = 249;

    /// Follows a fetch of the connection.
    pub fn note(&mut self, fetch: &FetchRequest) {
        if fetch.session_epoch <= 0 {
            self.0.clear();
        }
        for topic in fetch.topics.iter().filter(|topic| fetch.session_epoch >= 0 && topic.topic.len() <= Self::NAME) {
            let (name, room) = (topic.topic.clone(), Self::PARTITIONS - self.0.len());
            self.0.extend(topic.partitions.iter().take(room).map(|one| (name.clone(), topic.topic_id, one.partition)));
        }
        for topic in &fetch.forgotten_topics_data {
            for &partition in &topic.partitions {
                self.0.remove(&(topic.topic.clone(), topic.topic_id, partition));
            }
        }
    }

    /// A request that names all partitions of the session, if `body` is one that need not.
    pub fn in_full(&self, body: &RequestBody) -> Option<RequestBody> {
        let RequestBody::Fetch(fetch) = body else { return None };
        if fetch.session_epoch <= 0 {
            return None;
        }
        let all: Vec<_> = self.0.iter().collect();
        let topics = all.chunk_by(|a, b| (&a.0, a.1) == (&b.0, b.1)).map(|same| FetchTopic {
            topic: same[0].0.clone(),
            topic_id: same[0].1,
            partitions: same.iter().map(|one| FetchPartition { partition: one.2, ..Default::default() }).collect(),
        });
        let FetchRequest { session_id, session_epoch, isolation_level, .. } = *fetch;
        Some(
            FetchRequest { session_id, session_epoch, isolation_level, topics: topics.collect(), ..Default::default() }
                .into(),
        )
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::messages::fetch_request::ForgottenTopic;

    use super::*;

    #[test]
    fn a_fetch_of_a_session_is_about_the_partitions_that_it_does_not_repeat() {
        let both = [0, 1].map(|partition| FetchPartition { partition, ..Default::default() }).to_vec();
        let topics = vec![FetchTopic { topic: "t".into(), partitions: both, ..Default::default() }];
        let mut session = Session::default();
        session.note(&FetchRequest { session_epoch: 0, topics, ..Default::default() });
        let forgotten = ForgottenTopic { topic: "t".into(), partitions: vec![0], ..Default::default() };
        let next = FetchRequest { session_epoch: 1, forgotten_topics_data: vec![forgotten], ..Default::default() };
        session.note(&next);
        assert_eq!(partitions(&session.in_full(&next.into()).unwrap()), [("t".into(), Uuid::ZERO, vec![1])]);
    }
}
