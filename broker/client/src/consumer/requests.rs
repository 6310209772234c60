//! The consumer's requests.

use tribunal_contract::{NodeId, Span};
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use tribunal_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use tribunal_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use tribunal_protocol::{ErrorCode, RequestBody, Str};

use crate::consumer::Consumer;
use crate::consumer::answers::{ControlCall, FetchCall, Query};
use crate::consumer::assigned::{Activity, Announce, Stage};
use crate::io::DynClientIo;
use crate::{SeekTo, versions};

/// The maximum number of requests in flight to one broker on the lane for lookups.
const MAX_LOOKUPS: usize = 5;

/// A request gets room for so many partitions at first.
const USUAL_QUERIES: usize = 16;

/// The longest wait of a fetch while a partition is paused. Once that is resumed, it waits for the fetch to return.
const WAIT_DURING_PAUSE: Span = Span::from_millis(100);

/// The ListOffsets timestamps that stand for the ends of a log.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;
/// The ListOffsets timestamp that stands for the greatest one in the log (KIP-734).
const MAX_TIMESTAMP: i64 = -3;

/// The kind of request that a partition's stage requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Lookup,
    Validate,
    Fetch,
}

impl Consumer {
    pub(crate) fn pump(&mut self, io: &mut DynClientIo<'_>) {
        while let Some((kind, node)) = self.next_destination(io) {
            self.send_to(kind, node, io);
        }
        self.continue_sessions(io);
        if let Some(node) = self.refresh.next(&self.config.net, &self.metadata, &mut self.control, io.fx) {
            let body: RequestBody = self.metadata.request(self.config.net.allow_auto_create).into();
            self.control.send(io.fx, node, versions::METADATA, body, ControlCall::Metadata);
        }
    }

    /// A request that can be sent now, with its broker. Opens connections to brokers that it needs.
    fn next_destination(&mut self, io: &mut DynClientIo<'_>) -> Option<(Kind, NodeId)> {
        let mut index = 0;
        while let Some(&source) = self.todo.get(index) {
            let Some((kind, node)) = self.prepare(source, io) else {
                self.todo.remove(index);
                continue;
            };
            index += 1;
            let can = match kind {
                // A fetch would leave out the partitions of this broker whose records were not polled yet, and the
                // broker may park the fetch for long.
                Kind::Fetch => !self.holds_of(node) && self.fetches.ready(io.fx, node, 1),
                Kind::Lookup | Kind::Validate => !self.holds_positions && self.control.ready(io.fx, node, MAX_LOOKUPS),
            };
            if can {
                return Some((kind, node));
            }
        }
        None
    }

    /// The request that is due for a partition, and its broker. Returns `None`, and the partition leaves the list, if
    /// the partition has to wait.
    fn prepare(&mut self, source: u32, io: &mut DynClientIo<'_>) -> Option<(Kind, NodeId)> {
        let partition = &mut self.partitions[source as usize];
        if partition.activity != Activity::Todo {
            return None;
        }
        let slot = self.metadata.slot(partition.slot);
        let topic = self.metadata.topic(slot.topic).id;
        let Some(leader) = slot.leader.filter(|_| !topic.is_zero()) else {
            partition.activity = Activity::NoLeader;
            self.refresh.want();
            return None;
        };
        if partition.topic != topic {
            let is_recreated = !partition.topic.is_zero();
            partition.topic = topic;
            partition.validated = -1;
            if is_recreated {
                // A recreated topic is a different topic, in which the old position has no meaning.
                partition.high_watermark = None;
                partition.move_to(0, -1);
                *self.position_changes += 1;
                partition.announce = Announce::Assigned;
                partition.stage = match self.config.offset_reset.place(io.now) {
                    // ListOffsets has no topic ids, so a broker that lags would tell the start of the old topic. Fetch has them.
                    Some(SeekTo::Beginning) => Stage::Read,
                    Some(place) => Stage::Lookup(place),
                    None => {
                        self.fail(source, ErrorCode::OffsetOutOfRange);
                        return None;
                    }
                };
            }
        }
        if partition.epoch > slot.epoch {
            // The position is behind a record of a later leader than the known one. That one may not know yet that it is
            // replaced, and would deny that there is such a record.
            partition.activity = Activity::NoLeader;
            self.refresh.want();
            return None;
        }
        if partition.stage == Stage::Read && slot.epoch > partition.validated {
            match partition.epoch {
                // No record was read yet that a truncation could have removed.
                -1 => partition.validated = slot.epoch,
                _ => partition.stage = Stage::Validate,
            }
        }
        let kind = match partition.stage {
            Stage::Lookup(_) => Kind::Lookup,
            Stage::Validate => Kind::Validate,
            Stage::Read => Kind::Fetch,
            Stage::Failed(_) | Stage::Free => {
                partition.activity = Activity::Stopped;
                return None;
            }
        };
        if kind == Kind::Fetch && partition.paused {
            partition.activity = Activity::Stopped;
            return None;
        }
        if kind == Kind::Fetch {
            partition.read_replica.take_if(|replica| replica.expires < io.now);
            self.announce(source, io);
            return Some((kind, self.fetched_from(source).unwrap_or(leader)));
        }
        Some((kind, leader))
    }

    pub(super) fn holds_of(&self, node: NodeId) -> bool {
        self.holding.iter().any(|&source| self.fetched_from(source) == Some(node))
    }

    /// Sends one request for all listed partitions that need the same kind of request to the same broker.
    fn send_to(&mut self, kind: Kind, node: NodeId, io: &mut DynClientIo<'_>) {
        let mut queries = Vec::with_capacity(self.todo.len().min(USUAL_QUERIES));
        for _ in 0..self.todo.len() {
            let Some(source) = self.todo.pop_front() else { break };
            match self.prepare(source, io) {
                Some(next) if next == (kind, node) => {
                    let partition = &mut self.partitions[source as usize];
                    partition.activity = Activity::Asked(node);
                    queries.push(Query {
                        source,
                        slot: partition.slot,
                        topic: partition.topic,
                        stage: partition.stage,
                        offset: partition.offset,
                        leader_epoch: self.metadata.slot(partition.slot).epoch,
                    });
                }
                Some(_) => self.todo.push_back(source),
                None => {}
            }
        }
        match kind {
            Kind::Fetch if self.has_session(node) || self.opens_session(queries.len()) => {
                self.fetch_in_session(node, queries, io);
            }
            Kind::Fetch => {
                let request = self.fetch_request(&queries);
                self.fetches.send(io.fx, node, versions::FETCH, request.into(), FetchCall(queries));
            }
            Kind::Lookup => {
                let request = self.list_offsets_request(&queries);
                let call = ControlCall::Lookup(queries);
                self.control.send(io.fx, node, versions::LIST_OFFSETS, request.into(), call);
            }
            Kind::Validate => {
                let request = self.epochs_request(&queries);
                let call = ControlCall::Validate(queries);
                self.control.send(io.fx, node, versions::OFFSET_FOR_LEADER_EPOCH, request.into(), call);
            }
        }
    }

    pub(super) fn fetch_request(&self, queries: &[Query]) -> FetchRequest {
        let mut topics: Vec<FetchTopic> = Vec::with_capacity(1);
        for query in queries {
            let partition = FetchPartition {
                partition: self.metadata.slot(query.slot).partition,
                current_leader_epoch: query.leader_epoch,
                fetch_offset: query.offset,
                partition_max_bytes: self.config.max_partition_bytes,
                ..FetchPartition::default()
            };
            match topics.iter_mut().find(|topic| topic.topic_id == query.topic) {
                Some(topic) => topic.partitions.push(partition),
                None => {
                    let mut partitions = Vec::with_capacity(queries.len().min(USUAL_QUERIES));
                    partitions.push(partition);
                    topics.push(FetchTopic { topic_id: query.topic, partitions, ..FetchTopic::default() });
                }
            }
        }
        let wait = if self.paused > 0 { self.config.max_wait.min(WAIT_DURING_PAUSE) } else { self.config.max_wait };
        FetchRequest {
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: self.config.min_bytes,
            isolation_level: self.config.isolation.code(),
            max_bytes: self.config.max_bytes,
            topics,
            rack_id: self.rack.clone().unwrap_or_default(),
            ..FetchRequest::default()
        }
    }

    fn list_offsets_request(&self, queries: &[Query]) -> ListOffsetsRequest {
        let mut topics: Vec<ListOffsetsTopic> = Vec::new();
        for query in queries {
            let partition = ListOffsetsPartition {
                partition_index: self.metadata.slot(query.slot).partition,
                current_leader_epoch: query.leader_epoch,
                timestamp: match query.stage {
                    Stage::Lookup(SeekTo::End) => LATEST,
                    Stage::Lookup(SeekTo::MaxTimestamp) => MAX_TIMESTAMP,
                    Stage::Lookup(SeekTo::Time(millis)) => millis.max(0),
                    _ => EARLIEST,
                },
            };
            let name = self.name(query);
            match topics.iter_mut().find(|topic| topic.name == *name) {
                Some(topic) => topic.partitions.push(partition),
                None => topics.push(ListOffsetsTopic { name: name.clone(), partitions: vec![partition] }),
            }
        }
        ListOffsetsRequest {
            replica_id: -1,
            isolation_level: self.config.isolation.code(),
            topics,
            timeout_ms: i32::try_from(self.config.net.request_timeout.as_millis()).unwrap_or(i32::MAX),
        }
    }

    fn epochs_request(&self, queries: &[Query]) -> OffsetForLeaderEpochRequest {
        let mut topics: Vec<OffsetForLeaderTopic> = Vec::new();
        for query in queries {
            let partition = OffsetForLeaderPartition {
                partition: self.metadata.slot(query.slot).partition,
                current_leader_epoch: query.leader_epoch,
                leader_epoch: self.partitions[query.source as usize].epoch,
            };
            let name = self.name(query);
            match topics.iter_mut().find(|topic| topic.topic == *name) {
                Some(topic) => topic.partitions.push(partition),
                None => topics.push(OffsetForLeaderTopic { topic: name.clone(), partitions: vec![partition] }),
            }
        }
        OffsetForLeaderEpochRequest { replica_id: -1, topics }
    }

    /// The name of the topic that a query belongs to.
    pub(super) fn name(&self, query: &Query) -> &Str {
        &self.metadata.topic(self.metadata.slot(query.slot).topic).name
    }
}
