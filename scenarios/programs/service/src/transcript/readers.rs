//! Attributes a program's fetches to its groups. A Fetch names no group, and consumers of different groups often share a client id.
//!
//! A fetch belongs to the reader whose position it continues. Otherwise it belongs to a group that has just asked for its offsets.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, SortedSet};
use tribunal_protocol::Uuid;

use super::clients::Clients;

/// A group, and partitions that it has read.
type GroupReads = (String, SortedSet<i32>);

#[derive(Default)]
pub(super) struct Readers {
    /// The node of each reader, with its group.
    pub(super) groups: SortedMap<NodeId, Option<String>>,
    /// For each client and topic: the groups in the order of their last OffsetFetch, with the partitions that each has read since.
    resuming: SortedMap<(NodeId, Uuid), Vec<GroupReads>>,
    /// For each consumer and partition: its readers with their positions, the most recent one last.
    positions: SortedMap<(NodeId, TopicIdPartition), Vec<(NodeId, i64)>>,
}

impl Readers {
    pub(super) fn fetch_offsets(&mut self, client: NodeId, group: &str, topic: Uuid) {
        let resuming = self.resuming.entry((client, topic)).or_default();
        resuming.retain(|(other, _)| other != group);
        resuming.push((group.to_owned(), SortedSet::new()));
    }

    /// Returns the reader of these offsets, and whether it has started or moved to get them. `consumer` is the client, or the part of it
    /// that reads committed records.
    pub(super) fn read(
        &mut self,
        (client, consumer): (NodeId, NodeId),
        partition: TopicIdPartition,
        (from, next): (i64, i64),
        clients: &mut Clients,
    ) -> (NodeId, bool) {
        let positions = self.positions.entry((consumer, partition)).or_default();
        let resuming = self.resuming.entry((client, partition.topic)).or_default();
        let continuing = positions.iter().rfind(|(_, position)| *position == from).map(|(reader, _)| *reader);
        let group =
            resuming.iter().rfind(|(_, read)| !read.contains(&partition.partition)).map(|(group, _)| group.clone());
        let seeking = positions.last().map(|(reader, _)| *reader).filter(|_| group.is_none());
        let reader = continuing.or(seeking).unwrap_or_else(|| match (self.groups.get(&consumer), &group) {
            (first, _) if first.is_none_or(|first| *first == group) => consumer,
            (_, Some(group)) => clients.part(consumer, &format!("(group {group})")),
            (_, None) => clients.part(consumer, "(no group)"),
        });
        let group = self.groups.entry(reader).or_insert(group);
        for (_, read) in resuming.iter_mut().filter(|(other, _)| Some(other) == group.as_ref()) {
            read.insert(partition.partition);
        }
        positions.retain(|(other, _)| *other != reader);
        positions.push((reader, next));
        (reader, continuing.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_with_one_client_id_are_told_apart() {
        let (mut readers, mut clients) = (Readers::default(), Clients::default());
        let (client, partition) = (clients.client("rdkafka"), TopicIdPartition { topic: Uuid::ZERO, partition: 0 });
        let mut read = |resumed: Option<&str>, offsets| {
            resumed.into_iter().for_each(|group| readers.fetch_offsets(client, group, partition.topic));
            let (reader, has_moved) = readers.read((client, client), partition, offsets, &mut clients);
            (readers.groups[&reader].clone().unwrap(), has_moved)
        };
        assert_eq!(read(Some("a"), (0, 5)), ("a".into(), true));
        assert_eq!(read(Some("b"), (0, 3)), ("b".into(), true));
        assert_eq!(read(None, (5, 9)), ("a".into(), false));
        assert_eq!(read(None, (7, 9)), ("a".into(), true));
        assert_eq!(read(Some("b"), (1, 9)), ("b".into(), true));
    }
}
