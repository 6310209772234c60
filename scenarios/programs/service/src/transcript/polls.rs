//! The polls of real consumers, read off Fetch: the records that a correct client passes on to its program.

use std::collections::BTreeSet;

use tribunal_common::{ClientObs, TopicIdPartition};
use tribunal_contract::{ConnId, NodeId, SortedMap};
use tribunal_protocol::messages::fetch_request::FetchRequest;
use tribunal_protocol::messages::fetch_response::FetchResponse;
use tribunal_reports::Role;

use super::Exchange;
use super::batches::BatchOp;
use super::readers::Readers;
use crate::visible_batches::visible;

type Offsets = SortedMap<TopicIdPartition, i64>;

#[derive(Default)]
pub(super) struct Polls {
    /// The consumer of the fetch that waits on a connection, and its fetch offsets.
    waiting: SortedMap<ConnId, (NodeId, Offsets)>,
    /// The fetch offsets of each broker's sessions, whose requests name only what has changed (KIP-227).
    sessions: SortedMap<(NodeId, i32), Offsets>,
    pub(super) readers: Readers,
    pub(super) read_committed: BTreeSet<NodeId>,
}

impl Polls {
    pub(super) fn fetch(&mut self, request: &FetchRequest, cx: &mut Exchange<'_>) {
        if cx.clients.roles.get(&cx.client) == Some(&Role::Admin) {
            cx.clients.roles.insert(cx.client, Role::Consumer);
        }
        let mut consumer = cx.client;
        if request.isolation_level == 1 {
            consumer = cx.clients.part(consumer, "(committed)");
            self.read_committed.insert(consumer);
        }
        let session = self.sessions.get(&(cx.conn.acceptor, request.session_id));
        let mut offsets = session.cloned().unwrap_or_default();
        for topic in &request.topics {
            offsets.extend(topic.partitions.iter().filter_map(|asked| {
                Some((cx.partition(&topic.topic, topic.topic_id, asked.partition)?, asked.fetch_offset))
            }));
        }
        self.waiting.insert(cx.conn, (consumer, offsets));
    }

    pub(super) fn fetched(&mut self, response: &FetchResponse, cx: &mut Exchange<'_>) {
        let Some((consumer, offsets)) = self.waiting.remove(&cx.conn) else { return };
        for topic in &response.responses {
            for data in topic.partitions.iter().filter(|data| data.error_code == 0) {
                let partition = cx.partition(&topic.topic, topic.topic_id, data.partition_index);
                let Some((&partition, &from)) = partition.and_then(|id| offsets.get_key_value(&id)) else { continue };
                let is_committed = self.read_committed.contains(&consumer);
                let (batches, next) = visible(data, from, is_committed);
                let (consumer, has_moved) =
                    self.readers.read((cx.client, consumer), partition, (from, next), cx.clients);
                self.read_committed.extend(is_committed.then_some(consumer));
                if has_moved {
                    cx.done.push((consumer, BatchOp::Other(ClientObs::Assigned { partition, offset: from })));
                }
                for batch in batches {
                    let (base, contents) = (batch.header.base_offset, cx.contents.add(batch));
                    cx.done.push((consumer, BatchOp::Polled { partition, contents, base, from }));
                }
            }
        }
        if response.session_id != 0 {
            self.sessions.insert((cx.conn.acceptor, response.session_id), offsets);
        }
    }
}
