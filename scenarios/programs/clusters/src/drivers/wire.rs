//! What a library's requests and the brokers' responses show. The proxy passes on each true response before any fault changes it,
//! and again as the client gets it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_faults::Request;
use tribunal_hosts::clock;
use tribunal_model::libraries::AutoCommits;
use tribunal_protocol::{ApiKey, Bytes, ErrorCode, RequestBody, ResponseBody, Str, Uuid};
use tribunal_records::{Batch, BatchHeader};
use tribunal_reports::words::count;
use tribunal_sim::stable_hash;
use tribunal_world::external::LibraryEvidence;

use super::own_errors::{Origin, OwnErrors};
use super::{Driver, group_of};

/// A client that was opened for less time may not have connected yet.
const CONNECTS_WITHIN: Duration = Duration::from_secs(2);
/// A call that has lasted this long at the end of a run may explain its failure.
const LONG_CALL: Duration = Duration::from_secs(5);

/// A producer id, its epoch, and a record's sequence number.
type Sequence = (i64, i16, i32);

#[derive(Debug, Default)]
pub(super) struct Wire {
    /// When the client was first opened.
    pub(super) opened: Option<Instant>,
    /// The call that has not returned, and when it was made.
    pub(super) calling: Option<(&'static str, Instant)>,
    /// Whether a producer has been reported for a call that does not complete.
    pub(super) is_stalled: bool,
    /// Whether `open` has ever succeeded, and how often it has failed while no fault could be active.
    pub(super) has_opened: bool,
    pub(super) undisturbed_open_failures: u32,
    /// What the checks of its driver have reported.
    pub(super) violated: Vec<tribunal_model::Property>,
    pub(super) replacements: super::incidents::Replacements,
    pub(super) errors: super::errors::Errors,
    own_errors: OwnErrors,
    pub(super) membership: super::membership::Membership,
    pub(super) leaving: super::leaving::Leaving,
    /// The library has reported all that it got before this time, as an empty poll or a later record shows.
    pub(super) drained: Option<Instant>,
    /// The start of the last commit that has succeeded.
    pub(super) committed: Option<Instant>,
    /// The greatest high watermark that a fetch has shown for each partition.
    pub(super) exposed: BTreeMap<TopicIdPartition, i64>,
    pub(super) uses_coordinator: bool,
    pub(super) auto_commits: AutoCommits,
    /// Whether a coordinator has refused its last commit, or has evicted it since.
    is_refused: bool,
    has_connected: bool,
    has_new_heartbeat: bool,
    /// The APIs with requests in versions that our codec lacks. Nothing is concluded from their absence.
    unreadable: BTreeSet<ApiKey>,
    /// The last member id and generation.
    pub(super) member: (Str, i32),
    /// The offset from which it reads each partition.
    pub(super) fetched: BTreeMap<TopicIdPartition, i64>,
    out_of_range: BTreeSet<TopicIdPartition>,
    /// The partitions whose leader has said that the client's epoch ends below its position (KIP-320).
    diverged: BTreeSet<TopicIdPartition>,
    /// The offsets that a coordinator has stored since the last reported commit.
    commits: BTreeMap<TopicIdPartition, Vec<i64>>,
    /// The hash of the first value of each batch, by which a retry is known.
    sent: BTreeSet<(TopicIdPartition, u64)>,
    /// For each partition: the error of its last Produce responses, and how many of those batches were not sent again yet.
    refused: BTreeMap<TopicIdPartition, (i16, usize)>,
    sent_by_sequence: BTreeMap<(TopicIdPartition, Sequence), u64>,
    /// The values that a broker has stored, by their hashes, and the reverse.
    stored: BTreeMap<(TopicIdPartition, u64), Sequence>,
    by_sequence: BTreeMap<(TopicIdPartition, Sequence), u64>,
    /// The deliveries that no response confirms.
    unstored: Vec<(TopicIdPartition, Bytes)>,
    /// The first case of a sequence number with two values, and that of a value with two numbers.
    reused: Option<String>,
    renumbered: Option<String>,
}

/// Each partition of each topic of a message.
macro_rules! partitions {
    ($topics:expr) => {
        $topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
    };
}

impl Driver {
    /// A coordinator has accepted the heartbeat of a share consumer.
    pub(crate) fn see_heartbeat(&self) {
        self.wire.borrow_mut().has_new_heartbeat = true;
    }

    pub(crate) fn see_connection(&self) {
        self.wire.borrow_mut().has_connected = true;
    }

    /// A request arrives. It has no body if our codec lacks its version.
    pub(crate) fn see_request(&self, request: Request<'_>) {
        super::request_log::note_request(&request);
        let Request { api, version, body, .. } = request;
        if body.is_some_and(|body| self.wire.borrow_mut().membership.see_request(body)) {
            self.lost_partitions();
        }
        if let Some(body) = body {
            self.see_joining_or_leaving(body);
            let partitions = |name: &Str, id, index| self.cluster().partition(name, id, index);
            self.wire.borrow_mut().own_errors.see_request(body, version, &partitions);
        }
        if let Some(RequestBody::Produce(request)) = body {
            for (topic, one) in
                request.topic_data.iter().flat_map(|topic| topic.partition_data.iter().map(move |one| (topic, one)))
            {
                let partition = self.cluster().partition(&topic.name, topic.topic_id, one.index);
                partition
                    .zip(one.records.clone())
                    .into_iter()
                    .for_each(|(partition, bytes)| self.see_sent(partition, bytes));
            }
        }
        if let Some(RequestBody::OffsetCommit(request)) = body {
            for (topic, one) in partitions!(request.topics) {
                let name = self.cluster().topic_name(topic.topic_id).unwrap_or(topic.name.clone());
                if let Some(id) = self.cluster().partition(&topic.name, topic.topic_id, one.partition_index) {
                    self.check_auto_commit(id, |check| check.requested(&name, id.partition, one.committed_offset));
                }
            }
        }
        self.wire.borrow_mut().uses_coordinator |= api == ApiKey::FindCoordinator;
        if body.is_none() && self.wire.borrow_mut().unreadable.insert(api) && api != ApiKey::ApiVersions {
            self.note(format!(
                "{} version {version} is newer than Tribunal reads, so it is not checked and gets no injected errors",
                api.name()
            ));
        }
    }

    /// A request goes on to its broker although its connection has ended.
    pub(crate) fn see_abandoned(&self, request: &RequestBody) {
        let (RequestBody::OffsetCommit(commit), cluster) = (request, self.cluster()) else { return };
        for (topic, one) in partitions!(commit.topics) {
            let (group, topic) =
                (commit.group_id.clone(), cluster.topic_name(topic.topic_id).unwrap_or(topic.name.clone()));
            let abandoned = ClientObs::CommitAbandoned {
                group,
                topic,
                partition: one.partition_index,
                offset: one.committed_offset,
            };
            cluster.observe(self.driven.node, Obs::Client(abandoned));
        }
    }

    /// The client gets a response, which a fault may have changed or made up.
    pub(crate) fn see_received(&self, response: &ResponseBody) {
        let wire = &mut *self.wire.borrow_mut();
        wire.errors.see_response(response, &mut wire.own_errors);
        wire.own_errors.see_received(response, &|name, id, index| self.cluster().partition(name, id, index));
        wire.membership.see_response(response);
        let ResponseBody::Produce(response) = response else { return };
        for topic in &response.responses {
            for one in &topic.partition_responses {
                let Some(id) = self.cluster().partition(&topic.name, topic.topic_id, one.index) else { continue };
                let (error, batches) = wire.refused.entry(id).or_default();
                (*error, *batches) = (one.error_code, if one.error_code == 0 { 0 } else { *batches + 1 });
            }
        }
    }

    /// A broker or a fault has ended the connection of a request before its response.
    pub(crate) fn see_disconnection(&self, api: ApiKey) {
        self.wire.borrow_mut().errors.note(api, ErrorCode::NetworkException, Origin::Outside);
    }

    pub(crate) fn see_exchange(&self, request: &RequestBody, response: &ResponseBody) {
        let (cluster, wire) = (self.cluster(), &mut *self.wire.borrow_mut());
        wire.own_errors.see_exchange(request, response, &|name, id, index| cluster.partition(name, id, index));
        match (request, response) {
            (RequestBody::Fetch(request), ResponseBody::Fetch(response)) => {
                for (topic, one) in partitions!(request.topics) {
                    wire.fetched.extend(
                        cluster.partition(&topic.topic, topic.topic_id, one.partition).zip(Some(one.fetch_offset)),
                    );
                }
                for (topic, one) in partitions!(response.responses) {
                    let Some(id) = cluster.partition(&topic.topic, topic.topic_id, one.partition_index) else {
                        continue;
                    };
                    let exposed = wire.exposed.entry(id).or_default();
                    *exposed = one.high_watermark.max(*exposed);
                    if one.error_code == ErrorCode::OffsetOutOfRange.code() {
                        wire.out_of_range.insert(id);
                        wire.fetched.remove(&id);
                    }
                }
            }
            (_, ResponseBody::OffsetForLeaderEpoch(response)) => {
                for (topic, one) in partitions!(response.topics).filter(|(_, one)| one.end_offset >= 0) {
                    let Some(id) = cluster.partition(&topic.topic, Uuid::ZERO, one.partition) else { continue };
                    if wire.fetched.get(&id).is_some_and(|offset| one.end_offset < *offset) {
                        wire.diverged.insert(id);
                    }
                    // The response has no error, but a poll may report the truncation as one.
                    if wire.exposed.get(&id).is_some_and(|end| one.end_offset < *end) {
                        wire.errors.note(ApiKey::OffsetForLeaderEpoch, ErrorCode::OffsetOutOfRange, Origin::Outside);
                    }
                }
            }
            (_, ResponseBody::JoinGroup(joined)) if joined.error_code == 0 => {
                wire.member = (joined.member_id.clone(), joined.generation_id)
            }
            (RequestBody::ConsumerGroupHeartbeat(request), ResponseBody::ConsumerGroupHeartbeat(response))
                if response.member_epoch > 0 =>
            {
                (wire.member, wire.has_new_heartbeat) = ((request.member_id.clone(), response.member_epoch), true);
            }
            (_, ResponseBody::Heartbeat(response)) => {
                wire.has_new_heartbeat |= response.error_code == 0;
                wire.is_refused |= ![0, ErrorCode::RebalanceInProgress.code()].contains(&response.error_code);
            }
            (RequestBody::OffsetCommit(request), ResponseBody::OffsetCommit(response)) => {
                wire.is_refused = partitions!(response.topics).any(|(_, one)| one.error_code != 0);
                let is_illegal =
                    partitions!(response.topics).any(|(_, one)| one.error_code == ErrorCode::IllegalGeneration.code());
                if is_illegal && wire.membership.see_illegal_generation() {
                    wire.own_errors.expect(ApiKey::OffsetCommit, ErrorCode::IllegalGeneration, Origin::Overlap);
                }
                if wire.is_refused {
                    self.shared.handovers.borrow_mut().commit_refused(&self.driven.name);
                }
                let stored = partitions!(response.topics).filter(|(_, one)| one.error_code == 0);
                let stored =
                    Vec::from_iter(stored.filter_map(|(topic, one)| {
                        cluster.partition(&topic.name, topic.topic_id, one.partition_index)
                    }));
                for (topic, one) in partitions!(request.topics) {
                    if let Some(id) = cluster
                        .partition(&topic.name, topic.topic_id, one.partition_index)
                        .filter(|id| stored.contains(id))
                    {
                        wire.commits.entry(id).or_default().push(one.committed_offset);
                        // KafkaJS resets a position by committing -1 or -2, and does not tell its application.
                        if one.committed_offset < 0 && wire.out_of_range.contains(&id) {
                            let reset = ClientObs::OffsetCommitted {
                                group: request.group_id.clone(),
                                generation: wire.member.1,
                                topic: cluster.topic_name(id.topic).unwrap_or_default(),
                                partition: id.partition,
                                offset: one.committed_offset,
                            };
                            cluster.observe(self.driven.node, Obs::Client(reset));
                        }
                    }
                }
            }
            (_, ResponseBody::OffsetFetch(response))
                if let Some(group) = group_of(&self.driven.work)
                    && response.error_code == 0 =>
            {
                let old = partitions!(response.topics).map(|(topic, one)| {
                    (&topic.name, Uuid::ZERO, one.partition_index, one.committed_offset, one.error_code)
                });
                let new =
                    response.groups.iter().filter(|own| own.error_code == 0).flat_map(|own| partitions!(own.topics));
                let new = new.map(|(topic, one)| {
                    (&topic.name, topic.topic_id, one.partition_index, one.committed_offset, one.error_code)
                });
                for (name, id, partition, offset, _) in old.chain(new).filter(|(.., error)| *error == 0) {
                    wire.fetched.extend(cluster.partition(name, id, partition).zip(Some(offset.max(0))));
                    let (group, generation, topic) =
                        (group.clone(), wire.member.1, cluster.topic_name(id).unwrap_or(name.clone()));
                    wire.auto_commits.fetched(&topic, partition, offset);
                    cluster.observe(
                        self.driven.node,
                        Obs::Client(ClientObs::OffsetFetched { group, generation, topic, partition, offset }),
                    );
                }
            }
            _ => {}
        }
    }

    fn see_sent(&self, partition: TopicIdPartition, batch: Bytes) {
        let Some((sequence @ (producer, _, number), value)) = numbered(batch).next() else { return };
        let (hash, wire) = (stable_hash(&value), &mut *self.wire.borrow_mut());
        if producer >= 0 && *wire.sent_by_sequence.entry((partition, sequence)).or_insert(hash) != hash {
            wire.reused.get_or_insert_with(|| {
                format!("sent {} with sequence number {number}, which it had given to another record", shown(&value))
            });
        }
        if !wire.sent.insert((partition, hash)) {
            let refused = wire.refused.get_mut(&partition).filter(|(_, batches)| *batches > 0);
            let error = refused.map_or(0, |(error, batches)| {
                *batches -= 1;
                *error
            });
            self.cluster().observe(self.driven.node, Obs::Client(ClientObs::Retried { partition, error }));
        }
    }

    /// A broker has acknowledged a batch.
    pub(crate) fn see_batch(&self, partition: TopicIdPartition, batch: Bytes) {
        let wire = &mut *self.wire.borrow_mut();
        for (sequence, value) in numbered(batch) {
            let hash = stable_hash(&value);
            if sequence.0 >= 0 && *wire.by_sequence.entry((partition, sequence)).or_insert(hash) != hash {
                // The broker has taken it for a retry of the other record.
            } else if let Some(first) = wire.stored.insert((partition, hash), sequence).filter(|first| *first != sequence)
                // A pipeline rightly sends the records of an aborted transaction again.
                && group_of(&self.driven.work).is_none()
            {
                let [first, second] =
                    [first, sequence].map(|(_, epoch, number)| format!("sequence number {number} of epoch {epoch}"));
                wire.renumbered
                    .get_or_insert_with(|| format!("sent {} with {first}, and again with {second}", shown(&value)));
            }
        }
    }
}

impl Wire {
    /// The application opens a client, which has no place in a group yet.
    pub(super) fn forget_member(&mut self) {
        (self.membership, self.leaving) = Default::default();
    }

    /// Whether a coordinator may have accepted a heartbeat since the last call.
    pub(super) fn take_heartbeat(&mut self) -> bool {
        std::mem::take(&mut self.has_new_heartbeat)
            || [ApiKey::ConsumerGroupHeartbeat, ApiKey::Heartbeat].iter().any(|api| self.unreadable.contains(api))
    }

    /// Whether the coordinator may have kept it from committing.
    pub(super) fn may_lack_commit(&self) -> bool {
        self.is_refused || self.unreadable.contains(&ApiKey::OffsetCommit)
    }

    /// Whether it may have got errors that nobody has seen, in one of the APIs that `matters` accepts.
    pub(super) fn cannot_read(&self, matters: impl Fn(ApiKey) -> bool) -> bool {
        self.unreadable.iter().any(|api| *api != ApiKey::ApiVersions && matters(*api))
    }

    /// The offset up to which it may have read a partition.
    pub(super) fn position(&self, id: TopicIdPartition) -> i64 {
        if self.unreadable.contains(&ApiKey::Fetch) { i64::MAX } else { self.fetched.get(&id).copied().unwrap_or(0) }
    }

    pub(super) fn is_overdue(&self) -> bool {
        !self.has_connected && self.opened.is_some_and(|at| clock::since(at) > CONNECTS_WITHIN)
    }

    /// The library has reported a record as delivered.
    pub(super) fn see_delivery(&mut self, partition: TopicIdPartition, value: Option<Bytes>) {
        let unstored = value.filter(|value| !self.stored.contains_key(&(partition, stable_hash(value))));
        self.unstored
            .extend(unstored.filter(|_| !self.unreadable.contains(&ApiKey::Produce)).map(|value| (partition, value)));
    }

    /// If a response explains that a poll has `offset` in place of `next`: whether the log was truncated.
    pub(super) fn take_reset(&mut self, id: TopicIdPartition, next: i64, offset: i64) -> Option<bool> {
        if offset < next && self.diverged.remove(&id) {
            return Some(true);
        }
        (offset != next && self.out_of_range.remove(&id)).then_some(false)
    }

    /// What has happened, unless a coordinator has stored this offset.
    pub(super) fn stored_instead(&mut self, id: TopicIdPartition, offset: i64) -> Option<String> {
        let stored = self.commits.remove(&id).unwrap_or_default();
        tribunal_model::libraries::check_commit(offset, &stored)
            .filter(|_| !self.unreadable.contains(&ApiKey::OffsetCommit))
    }

    pub(super) fn explain(&self, name: &str, evidence: &mut LibraryEvidence) {
        let unstored = self.unstored.first().map(|(_, first)| {
            format!(
                "reported {} as delivered that no broker confirmed; the first is {}",
                count(self.unstored.len() as u64, "record"),
                shown(first)
            )
        });
        let all = [&unstored, &self.reused, &self.renumbered].into_iter().flatten();
        evidence.details.extend(all.map(|what| format!("at the proxy: the library of {name} {what}")));
        if let Some((call, since)) =
            self.calling.filter(|(_, since)| clock::since(*since) > LONG_CALL && !self.is_stalled)
        {
            evidence.details.push(format!(
                "the library of {name} has not returned from `{call}` for {} s",
                clock::since(since).as_secs()
            ));
        }
        evidence.violated.extend(&self.violated);
        evidence.has_stalled |= self.is_stalled;
        evidence.unstored.extend(self.unstored.iter().map(|(partition, _)| partition));
    }
}

/// The values of a batch that are not null. Without idempotence they all have the same numbers.
fn numbered(batch: Bytes) -> impl Iterator<Item = (Sequence, Bytes)> {
    Batch::validated(batch).into_iter().flat_map(|batch| {
        let BatchHeader { producer_id, producer_epoch, base_sequence, .. } = batch.header;
        let records = (0..).zip(batch.decompressed_records().into_iter().flatten().map_while(Result::ok));
        records.filter_map(move |(index, record)| {
            let number = if producer_id < 0 { -1 } else { base_sequence.wrapping_add(index) };
            Some(((producer_id, producer_epoch, number), record.value?))
        })
    })
}

/// The start of a value, without its padding.
fn shown(value: &[u8]) -> String {
    format!("\"{}\"", value[..value.len().min(32)].escape_ascii().to_string().trim_end_matches('.'))
}
