//! The handling of brokers' answers.

use std::collections::VecDeque;

use tribunal_contract::{NodeId, Span, prefetch};
use tribunal_protocol::messages::fetch_response::PartitionData;
use tribunal_protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsResponse};
use tribunal_protocol::messages::metadata_response::MetadataResponse;
use tribunal_protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderEpochResponse};
use tribunal_protocol::{ErrorCode, ResponseBody, Uuid};

use crate::consumer::Consumer;
use crate::consumer::assigned::{Activity, Announce, Stage};
use crate::consumer::read_replica::ReadReplica;
use crate::io::DynClientIo;
use crate::{Isolation, OffsetReset, SeekTo};

/// The state of a request on the lane for lookups.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ControlCall {
    Metadata,
    /// A ListOffsets request.
    Lookup(Vec<Query>),
    /// An OffsetForLeaderEpoch request.
    Validate(Vec<Query>),
}

/// The state of a fetch in flight. A session keeps its queries itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FetchCall(pub(crate) Vec<Query>);

/// One partition of a request, with the state in which it was asked. An answer after a seek or a change of leader then
/// no longer matches.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Query {
    pub(crate) source: u32,
    pub(crate) slot: u32,
    pub(crate) topic: Uuid,
    pub(crate) stage: Stage,
    pub(crate) offset: i64,
    pub(crate) leader_epoch: i32,
}

impl Consumer {
    /// Handles the answer to a request on the lane for lookups.
    pub(super) fn control_answered(
        &mut self,
        node: NodeId,
        call: ControlCall,
        body: ResponseBody,
        io: &mut DynClientIo<'_>,
    ) {
        match (call, body) {
            (ControlCall::Metadata, ResponseBody::Metadata(response)) => self.on_metadata(node, &response, io),
            (ControlCall::Lookup(queries), ResponseBody::ListOffsets(response)) => {
                self.on_lookup(node, queries, &response, io);
            }
            (ControlCall::Validate(queries), ResponseBody::OffsetForLeaderEpoch(response)) => {
                self.on_validate(node, queries, &response, io);
            }
            (call, _) => {
                let mut lost = self.control.abandon(io.fx, node);
                lost.push_front(call);
                self.control_lost(node, lost, io);
            }
        }
    }

    /// Handles the answer to a fetch.
    pub(super) fn fetch_answered(
        &mut self,
        node: NodeId,
        FetchCall(queries): FetchCall,
        body: ResponseBody,
        io: &mut DynClientIo<'_>,
    ) {
        let ResponseBody::Fetch(response) = body else {
            let mut lost = self.fetches.abandon(io.fx, node);
            lost.push_front(FetchCall(queries));
            return self.fetch_lost(node, lost);
        };
        if self.has_session(node) {
            return self.session_answered(node, response, io);
        }
        queries.iter().filter_map(|query| self.partitions.get(query.source as usize)).for_each(prefetch);
        let mut queries = VecDeque::from(queries);
        let error = ErrorCode::from_code(response.error_code);
        if !error.is_error() {
            for topic in response.responses {
                for partition in topic.partitions {
                    let query = take(&mut queries, |query| {
                        query.topic == topic.topic_id
                            && self.metadata.slot(query.slot).partition == partition.partition_index
                    });
                    if let Some(query) = query {
                        self.on_fetched(node, &query, partition, io);
                    }
                }
            }
        }
        for query in queries {
            if self.is_current(node, &query) {
                self.try_later(query.source, error, io);
            }
        }
    }

    /// Handles the loss of the connection for lookups to `node`, with the requests in flight on it.
    pub(super) fn control_lost(&mut self, node: NodeId, calls: VecDeque<ControlCall>, io: &mut DynClientIo<'_>) {
        self.unreachable(node, io);
        for call in calls {
            if let ControlCall::Lookup(queries) | ControlCall::Validate(queries) = call {
                self.ask_again(node, &queries);
            }
        }
    }

    /// Handles the loss of the connection for fetches to `node`, with the requests in flight on it.
    pub(super) fn fetch_lost(&mut self, node: NodeId, calls: VecDeque<FetchCall>) {
        self.refresh.want();
        self.forget_read_replica(node);
        self.renew_session(node);
        for FetchCall(queries) in calls {
            self.ask_again(node, &queries);
        }
    }

    /// Notes that `node` did not answer, in case it was asked for metadata.
    pub(super) fn unreachable(&mut self, node: NodeId, io: &mut DynClientIo<'_>) {
        self.refresh.failed(&self.config.net, node, io.fx);
        self.refresh.want();
    }

    fn ask_again(&mut self, node: NodeId, queries: &[Query]) {
        for query in queries {
            if self.is_current(node, query) {
                self.enlist(query.source);
            }
        }
    }

    /// Whether the partition still waits for this answer.
    pub(super) fn is_current(&self, node: NodeId, query: &Query) -> bool {
        self.partitions.get(query.source as usize).is_some_and(|partition| {
            partition.slot == query.slot
                && partition.topic == query.topic
                && partition.activity == Activity::Asked(node)
                && partition.stage == query.stage
                && partition.offset == query.offset
        })
    }

    fn on_metadata(&mut self, node: NodeId, response: &MetadataResponse, io: &mut DynClientIo<'_>) {
        if !self.refresh.answered(&self.config.net, node, response, &mut self.metadata, io.fx) {
            return;
        }
        self.renewed = true;
        for source in 0..self.partitions.len() as u32 {
            let partition = &self.partitions[source as usize];
            if partition.activity == Activity::Stopped {
                continue;
            }
            let error = self.metadata.topic(self.metadata.slot(partition.slot).topic).error;
            if error.is_error() && !error.is_retriable() {
                self.drop_fetched(source);
                self.fail(source, error);
            }
        }
        self.leaders_changed();
    }

    fn on_lookup(
        &mut self,
        node: NodeId,
        queries: Vec<Query>,
        response: &ListOffsetsResponse,
        io: &mut DynClientIo<'_>,
    ) {
        let mut queries = VecDeque::from(queries);
        for topic in &response.topics {
            for answer in &topic.partitions {
                let query = take(&mut queries, |query| {
                    self.metadata.slot(query.slot).partition == answer.partition_index
                        && *self.name(query) == topic.name
                });
                let Some(query) = query else { continue };
                if self.is_current(node, &query) {
                    self.on_offset(&query, answer, io);
                }
            }
        }
        self.unanswered(node, queries, io);
    }

    fn on_offset(&mut self, query: &Query, answer: &ListOffsetsPartitionResponse, io: &mut DynClientIo<'_>) {
        let error = ErrorCode::from_code(answer.error_code);
        let may_find_none = matches!(query.stage, Stage::Lookup(SeekTo::Time(_) | SeekTo::MaxTimestamp));
        if !error.is_error() && answer.offset < 0 && may_find_none {
            // No committed record is young enough.
            self.partitions[query.source as usize].stage = Stage::Lookup(SeekTo::End);
            return self.enlist(query.source);
        }
        if error.is_error() || answer.offset < 0 {
            return self.try_later(query.source, error, io);
        }
        let partition = &mut self.partitions[query.source as usize];
        partition.move_to(answer.offset, answer.leader_epoch);
        partition.stage = Stage::Read;
        partition.validated = query.leader_epoch;
        self.announce(query.source, io);
        self.enlist(query.source);
    }

    fn on_validate(
        &mut self,
        node: NodeId,
        queries: Vec<Query>,
        response: &OffsetForLeaderEpochResponse,
        io: &mut DynClientIo<'_>,
    ) {
        let mut queries = VecDeque::from(queries);
        for topic in &response.topics {
            for answer in &topic.partitions {
                let query = take(&mut queries, |query| {
                    self.metadata.slot(query.slot).partition == answer.partition && *self.name(query) == topic.topic
                });
                let Some(query) = query else { continue };
                if self.is_current(node, &query) {
                    self.on_epoch_end(&query, answer, io);
                }
            }
        }
        self.unanswered(node, queries, io);
    }

    fn on_epoch_end(&mut self, query: &Query, answer: &EpochEndOffset, io: &mut DynClientIo<'_>) {
        let error = ErrorCode::from_code(answer.error_code);
        if error.is_error() {
            return self.try_later(query.source, error, io);
        }
        self.partitions[query.source as usize].validated = query.leader_epoch;
        if answer.end_offset < 0 || answer.leader_epoch < 0 {
            // The leader has no record of that epoch or an earlier one, so the point of divergence is unknown.
            self.reset(query.source, true, io.now);
        } else if answer.end_offset < query.offset {
            self.truncated(query.source, answer.end_offset, answer.leader_epoch, io);
        } else {
            self.partitions[query.source as usize].stage = Stage::Read;
            self.enlist(query.source);
        }
    }

    /// Handles a divergence: the leader's log differs from the records read so far, from `offset` on, and ends there in
    /// `epoch` (KIP-320).
    fn truncated(&mut self, source: u32, offset: i64, epoch: i32, io: &mut DynClientIo<'_>) {
        if self.config.offset_reset == OffsetReset::None {
            return self.fail(source, ErrorCode::OffsetOutOfRange);
        }
        *self.position_changes += 1;
        let partition = &mut self.partitions[source as usize];
        partition.move_to(offset, epoch);
        partition.stage = Stage::Read;
        partition.announce = Announce::Reset { truncated: true };
        self.announce(source, io);
        self.enlist(source);
    }

    pub(super) fn on_fetched(&mut self, node: NodeId, query: &Query, answer: PartitionData, io: &mut DynClientIo<'_>) {
        let error = ErrorCode::from_code(answer.error_code);
        let is_current = self.is_current(node, query);
        if error.is_error() {
            let is_of_follower = is_current && self.partitions[query.source as usize].read_replica.take().is_some();
            let leader = &answer.current_leader;
            let same_topic = self.metadata.id_partition(query.slot).topic == query.topic;
            if same_topic && self.metadata.hint(query.slot, leader.leader_id, leader.leader_epoch) {
                // An answer to a consumer of many partitions may name thousands of new leaders. Each concerns only its
                // own partition, which is known unless the query is outdated.
                if !(is_current && self.opens_session(self.partitions.len())) {
                    self.leaders_changed();
                }
                if is_current {
                    self.enlist(query.source);
                }
            } else if is_of_follower && error == ErrorCode::OffsetOutOfRange {
                // Only the leader knows whether the position is outside the log.
                self.enlist(query.source);
            } else if is_current && error == ErrorCode::OffsetOutOfRange {
                self.reset(query.source, false, io.now);
            } else if is_current {
                self.try_later(query.source, error, io);
            }
            return;
        }
        if !is_current {
            return;
        }
        let diverging = &answer.diverging_epoch;
        if diverging.end_offset >= 0 {
            return self.truncated(query.source, diverging.end_offset, diverging.epoch, io);
        }
        let partition = &mut self.partitions[query.source as usize];
        if let Ok(node) = answer.preferred_read_replica.try_into().map(NodeId) {
            let expires = io.now + self.config.net.metadata_max_age;
            partition.read_replica = Some(ReadReplica { node, leader_epoch: query.leader_epoch, expires });
            if !self.metadata.brokers.contains(&node) {
                return self.try_later(query.source, ErrorCode::ReplicaNotAvailable, io);
            }
            return self.enlist(query.source);
        }
        partition.high_watermark = Some(match self.config.isolation {
            Isolation::ReadUncommitted => answer.high_watermark,
            Isolation::ReadCommitted => answer.last_stable_offset,
        });
        match answer.records {
            Some(records) if !records.is_empty() => {
                partition.fetched.start(records, answer.aborted_transactions.unwrap_or_default());
                partition.activity = Activity::Holding;
                self.holding.push_back(query.source);
            }
            // If brokers do not wait for records, the client waits itself.
            _ if self.config.max_wait == Span::ZERO => self.back_off(query.source, io),
            _ => self.enlist(query.source),
        }
    }

    fn unanswered(&mut self, node: NodeId, queries: VecDeque<Query>, io: &mut DynClientIo<'_>) {
        for query in queries {
            if self.is_current(node, &query) {
                self.try_later(query.source, ErrorCode::UnknownServerError, io);
            }
        }
    }

    /// Retries after a backoff, and refreshes the metadata if that may help. The partition fails if nothing can help.
    pub(super) fn try_later(&mut self, source: u32, error: ErrorCode, io: &mut DynClientIo<'_>) {
        match error {
            // Only Fetch has topic ids. Otherwise the epoch may be one of a deleted topic, which its successor never reaches.
            ErrorCode::UnknownLeaderEpoch if self.partitions[source as usize].stage != Stage::Read => {
                self.refresh.want()
            }
            // The broker lags behind. It will learn of the epoch or the high watermark by itself.
            ErrorCode::UnknownLeaderEpoch | ErrorCode::OffsetNotAvailable => {}
            ErrorCode::None | ErrorCode::UnknownServerError => {}
            error if error.is_retriable() => self.refresh.want(),
            error => return self.fail(source, error),
        }
        self.back_off(source, io);
    }
}

/// Takes the query of an answer out of a request. Brokers answer in the order of the request, so it is usually the first.
fn take(queries: &mut VecDeque<Query>, is_answered: impl FnMut(&Query) -> bool) -> Option<Query> {
    let at = queries.iter().position(is_answered)?;
    queries.remove(at)
}
