//! Fetch: the records that a leader serves to followers and consumers, and what it learns from followers' fetches.

use tribunal_common::{Answer, Bugs, DynIo, Fx, Io, SaferPath, TopicIdPartition, erase, guard, planted, rare};
use tribunal_contract::{ConnId, Disk, Effects};
use tribunal_log::Log;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use tribunal_protocol::messages::fetch_response::{
    AbortedTransaction, EpochEndOffset, FetchResponse, FetchableTopicResponse, LeaderIdAndEpoch, PartitionData,
};
use tribunal_protocol::{Bytes, ErrorCode, ResponseBody};
use tribunal_records::{BatchHeaders, validate};

use crate::leader::ANY_EPOCH;
use crate::merge::merge;
use crate::parked_fetch::ParkedFetch;
use crate::partition::{Partition, Role};
use crate::replicas::Replicas;
use crate::sessions::{FINAL_EPOCH, INITIAL_EPOCH, Session};

/// The first version that names topics by id (KIP-516).
const TOPIC_IDS_SINCE: i16 = 13;
/// The first version whose answers may carry a point of divergence and the current leader (KIP-595).
const DIVERGING_SINCE: i16 = 12;

/// The first version whose answers name the current leader if this broker is not it (KIP-951).
const LEADER_TOLD_SINCE: i16 = 16;

/// The isolation level of consumers that read all records.
pub(crate) const READ_UNCOMMITTED: i8 = 0;
/// The isolation level of consumers that skip records of aborted transactions.
pub(crate) const READ_COMMITTED: i8 = 1;

/// The kind of client that fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fetcher {
    /// A consumer, and whether it reads only below the last stable offset.
    Consumer {
        committed: bool,
    },
    Follower {
        broker: i32,
        broker_epoch: i64,
    },
}

impl Fetcher {
    pub(crate) fn of(request: &FetchRequest, version: i16) -> Fetcher {
        let (broker, broker_epoch) = match version {
            15.. => (request.replica_state.replica_id, request.replica_state.replica_epoch),
            _ => (request.replica_id, ANY_EPOCH),
        };
        if broker >= 0 {
            return Fetcher::Follower { broker, broker_epoch };
        }
        Fetcher::Consumer { committed: request.isolation_level == READ_COMMITTED }
    }
}

/// The result of a fetch of one partition.
enum Served {
    /// The fetcher's log diverges from the leader's.
    Diverging(EpochEndOffset),
    /// The records below `limit` are readable. There may be none.
    Readable { limit: i64 },
}

impl Replicas {
    /// Serves Fetch of all partitions except the metadata log.
    pub fn fetch<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        version: i16,
        mut request: FetchRequest,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        erase!(io);
        if !matches!(request.isolation_level, READ_UNCOMMITTED | READ_COMMITTED) {
            return refuse_all(request, version, ErrorCode::UnknownServerError);
        }
        request.max_bytes = request.max_bytes.min(io.cfg.fetch_max_bytes);
        request.min_bytes = request.min_bytes.min(io.cfg.fetch_max_bytes);
        if version >= TOPIC_IDS_SINCE
            && matches!(Fetcher::of(&request, version), Fetcher::Follower { .. })
            && request.session_epoch != FINAL_EPOCH
        {
            if request.session_epoch != INITIAL_EPOCH || self.open_session(conn, version, &request, io) {
                return self.fetch_changes(conn, version, request, io);
            }
            request.session_epoch = FINAL_EPOCH;
        }
        self.close_sessions(conn, io);
        let (mut request, session) = match self.sessions.complete(conn, version, request) {
            Ok(completed) => completed,
            Err(error) => return refuse(error),
        };
        let is_full = !matches!(session, Session::Of { .. });
        if is_full {
            merge(&mut request.topics);
        }
        let fetcher = Fetcher::of(&request, version);
        let mut ready = request.max_wait_ms <= 0 || request.min_bytes <= 0 || is_full && request.topics.is_empty();
        let mut places = Vec::with_capacity(request.topics.iter().map(|topic| topic.partitions.len()).sum());
        for topic in &request.topics {
            places.extend(topic.partitions.iter().map(|wanted| self.find(topic, wanted, version)));
        }
        self.prefetch_positions(&places);
        for (wanted, &at) in request.topics.iter().flat_map(|topic| &topic.partitions).zip(&places) {
            if let (Some(at), Fetcher::Follower { broker, broker_epoch }) = (at, fetcher) {
                self.learn(at, broker, broker_epoch, wanted, version, io);
            }
            ready = ready || self.has_news(at, fetcher, wanted, version, io.cfg.bugs);
        }
        let leftover = self.is_leftover(conn);
        if ready || leftover {
            let response = self.build(&request, &places, version, io);
            if ready && bytes_in(&response) >= request.min_bytes as usize
                || request.max_wait_ms <= 0
                || request.min_bytes <= 1
                || has_error(&response)
                || leftover
                || self.reads_older_segment(&request, &places, version, io.cfg.bugs)
            {
                let response =
                    self.sessions.answer(session, version, (&request, &places), response, io.cfg.incarnation);
                return Answer::Now(ResponseBody::Fetch(response));
            }
        }
        if let Some(older) = self.parked_on_lane(conn) {
            self.forget_fetch(older, io);
        }
        self.park(conn, Box::new(ParkedFetch { version, request, session, places }), io);
        Answer::Later
    }

    /// Whether a partition's read ends in a segment that no longer grows. As in Kafka, that does not wait for `min_bytes`.
    fn reads_older_segment(&self, request: &FetchRequest, places: &[Option<u32>], version: i16, bugs: Bugs) -> bool {
        request.topics.iter().flat_map(|topic| &topic.partitions).zip(places).any(|(wanted, at)| {
            let Some(partition) = at.and_then(|at| self.partitions[at as usize].as_ref()) else { return false };
            let served = serve(partition, Fetcher::of(request, version), wanted, version, bugs);
            let Ok(Served::Readable { limit }) = served else { return false };
            partition.log.segment_base_offsets().any(|base| wanted.fetch_offset < base && base <= limit)
        })
    }

    /// The dense index of the replica that a fetch names, if this broker has it.
    fn find(&self, topic: &FetchTopic, wanted: &FetchPartition, version: i16) -> Option<u32> {
        let id = if version >= TOPIC_IDS_SINCE { topic.topic_id } else { self.topic_id(&topic.topic)? };
        self.index.get(&TopicIdPartition { topic: id, partition: wanted.partition }).copied()
    }

    /// Notes that a follower has every record below `fetch_offset`. The fetch counts only if it carries this leader's
    /// epoch, the follower's log does not diverge, and the fetch comes from the registered incarnation: the records of
    /// an earlier one may be lost (KIP-903).
    pub(crate) fn learn(
        &mut self,
        at: u32,
        broker: i32,
        broker_epoch: i64,
        wanted: &FetchPartition,
        version: i16,
        io: &mut DynIo<'_>,
    ) {
        let registered = self.brokers.get(&broker).map_or(-1, |known| known.epoch);
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let stale = broker_epoch != ANY_EPOCH && broker_epoch < registered;
        if stale && guard!(io.cfg.bugs, FetchOfOldBroker) && !planted!(io.cfg.bugs, Kip903) {
            return;
        }
        let fetcher = Fetcher::Follower { broker, broker_epoch };
        // Nobody can tell whether what it has was ever in this log. It discards that, and fetches again.
        if is_to_discard_all(partition, wanted) {
            return;
        }
        let counts = match serve(partition, fetcher, wanted, version, io.cfg.bugs) {
            Ok(Served::Readable { .. }) => true,
            Ok(Served::Diverging(_)) => planted!(io.cfg.bugs, Kafka13141),
            Err(ErrorCode::FencedLeaderEpoch) => planted!(io.cfg.bugs, Kip320Isr),
            Err(_) => false,
        };
        let is_lower = partition
            .leading()
            .and_then(|leading| leading.follower(broker))
            .is_some_and(|known| wanted.fetch_offset < known.end);
        if !counts
            || !partition.follower_fetched(
                broker,
                broker_epoch,
                wanted.log_start_offset,
                wanted.fetch_offset,
                io.cfg.bugs,
            )
        {
            return;
        }
        if is_lower {
            self.doubt_sessions(at);
        }
        self.recheck_deletions(io);
        self.maybe_expand(at, broker, io);
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        if partition.advance_high_watermark(io) {
            self.recheck_commit(at, io);
        }
    }

    /// Whether a fetch of this partition can be answered at once: with records, a divergence or an error.
    pub(crate) fn has_news(
        &self,
        at: Option<u32>,
        fetcher: Fetcher,
        wanted: &FetchPartition,
        version: i16,
        bugs: Bugs,
    ) -> bool {
        let Some(partition) = at.and_then(|at| self.partitions[at as usize].as_ref()) else { return true };
        if self.offline {
            return true;
        }
        match serve(partition, fetcher, wanted, version, bugs) {
            Err(_) | Ok(Served::Diverging(_)) => true,
            // A new high watermark alone does not end a follower's wait. It travels with the next records, or when the
            // wait is over (KAFKA-9731).
            Ok(Served::Readable { limit }) => {
                let is_follower = matches!(fetcher, Fetcher::Follower { .. });
                limit > wanted.fetch_offset || is_follower && is_to_discard_all(partition, wanted)
            }
        }
    }

    pub(crate) fn build(
        &mut self,
        request: &FetchRequest,
        places: &[Option<u32>],
        version: i16,
        io: &mut DynIo<'_>,
    ) -> FetchResponse {
        let fetcher = Fetcher::of(request, version);
        let mut places = places.iter().copied();
        let mut budget = request.max_bytes.max(0) as usize;
        let mut first = true;
        let mut responses = Vec::with_capacity(request.topics.len());
        for topic in &request.topics {
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for wanted in &topic.partitions {
                let at = places.next().flatten();
                let data = match at.filter(|at| self.partitions[*at as usize].is_some()) {
                    Some(at) => self.read(at, wanted, fetcher, version, budget, first, io),
                    None => self.not_read(topic, wanted, version),
                };
                if let Some(records) = &data.records {
                    budget = budget.saturating_sub(records.len());
                    first = first && records.is_empty();
                }
                partitions.push(data);
            }
            responses.push(FetchableTopicResponse { topic: topic.topic.clone(), topic_id: topic.topic_id, partitions });
        }
        FetchResponse { responses, ..Default::default() }
    }

    /// The answer for a partition that this broker does not have.
    fn not_read(&self, topic: &FetchTopic, wanted: &FetchPartition, version: i16) -> PartitionData {
        let (id, unknown) = match version {
            TOPIC_IDS_SINCE.. => (Some(topic.topic_id), ErrorCode::UnknownTopicId),
            _ => (self.topic_id(&topic.topic), ErrorCode::UnknownTopicOrPartition),
        };
        let error = self.not_here(id, wanted.partition, unknown);
        PartitionData { error_code: error.code(), ..nothing_of(wanted) }
    }

    #[expect(clippy::too_many_arguments, reason = "one call site; a struct would only rename them")]
    pub(crate) fn read(
        &mut self,
        at: u32,
        wanted: &FetchPartition,
        fetcher: Fetcher,
        version: i16,
        budget: usize,
        first: bool,
        io: &mut DynIo<'_>,
    ) -> PartitionData {
        // Only consumers that skip aborted transactions get a list of them, and only with records.
        let mut data = PartitionData { aborted_transactions: None, ..nothing_of(wanted) };
        let offline = self.offline;
        let Some(partition) = self.partitions[at as usize].as_ref() else { return data };
        if offline {
            data.error_code = ErrorCode::KafkaStorageError.code();
            return data;
        }
        match serve(partition, fetcher, wanted, version, io.cfg.bugs) {
            Err(error) => {
                data.error_code = error.code();
                if version >= LEADER_TOLD_SINCE
                    && matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch)
                {
                    data.current_leader =
                        LeaderIdAndEpoch { leader_id: partition.leader, leader_epoch: partition.leader_epoch };
                }
                return data;
            }
            Ok(Served::Diverging(divergence)) => data.diverging_epoch = divergence,
            Ok(Served::Readable { limit }) if limit > wanted.fetch_offset && (budget > 0 || first) => {
                // If there is no room, the read still returns the first batch, provided that this answer may have one.
                let short = first && rare!(io, ShortRead);
                let max = if short { 0 } else { budget.min(wanted.partition_max_bytes.max(0) as usize) };
                match partition.log.read(wanted.fetch_offset, max, limit, first, io.disk) {
                    Ok(records) if is_sound(&records, wanted.fetch_offset, &partition.log) => {
                        data.records = Some(records)
                    }
                    // The medium has failed or has rotted. The directory goes offline, so that another in-sync replica
                    // leads. (Kafka serves the rotten bytes, and its followers fetch them again for ever.)
                    read => {
                        data.error_code = ErrorCode::KafkaStorageError.code();
                        let what = format!(
                            "read offset {} of {}-{}",
                            wanted.fetch_offset, partition.topic, partition.id.partition
                        );
                        if read.is_ok() {
                            SaferPath::CorruptBatch.report(io.fx);
                        }
                        match read {
                            Ok(_) => self.fail(&format_args!("{what}: the records are not as they were written"), io),
                            Err(error) => self.fail(&format_args!("{what}: {error}"), io),
                        }
                        return data;
                    }
                }
            }
            Ok(Served::Readable { .. }) => {}
        }
        let diverges = data.diverging_epoch.end_offset >= 0;
        if fetcher == (Fetcher::Consumer { committed: true }) && !diverges {
            data.aborted_transactions = Some(aborted(partition, wanted.fetch_offset, data.records.as_ref()));
        }
        data.high_watermark = partition.high_watermark;
        data.last_stable_offset = partition.last_stable_offset();
        data.log_start_offset = partition.log.start_offset();
        data
    }
}

/// The aborted transactions with records among these, which begin at `from`.
fn aborted(partition: &Partition, from: i64, records: Option<&Bytes>) -> Vec<AbortedTransaction> {
    let last = records.and_then(|records| BatchHeaders::new(records).flatten().last());
    let Some((_, last)) = last else { return Vec::new() };
    let aborted = partition.log.aborted_transactions(from, last.next_offset());
    aborted.map(|one| AbortedTransaction { producer_id: one.producer_id, first_offset: one.first_offset }).collect()
}

/// Decides the result of a fetch of one partition.
#[inline(always)]
fn serve(
    partition: &Partition,
    fetcher: Fetcher,
    wanted: &FetchPartition,
    version: i16,
    bugs: Bugs,
) -> Result<Served, ErrorCode> {
    let Role::Leader(leading) = &partition.role else { return Err(ErrorCode::NotLeaderOrFollower) };
    // Fetch treats every negative epoch as "no check". Other requests accept only -1.
    check_leader_epoch(partition, wanted.current_leader_epoch.max(-1), bugs)?;
    let limit = match fetcher {
        Fetcher::Follower { broker, .. } => {
            if leading.follower(broker).is_none() {
                return Err(ErrorCode::NotLeaderOrFollower);
            }
            // Kafka flushes within the append, and only then wakes the followers' fetches.
            if partition.log.syncs_in_turn() { partition.own_end() } else { partition.log.end_offset() }
        }
        Fetcher::Consumer { committed: false } => partition.high_watermark,
        Fetcher::Consumer { committed: true } => partition.last_stable_offset(),
    };
    if version >= DIVERGING_SINCE && wanted.last_fetched_epoch >= 0 {
        let (epoch, end_offset) =
            partition.log.end_offset_for_epoch(wanted.last_fetched_epoch).ok_or(ErrorCode::OffsetOutOfRange)?;
        if epoch < wanted.last_fetched_epoch || end_offset < wanted.fetch_offset {
            return Ok(Served::Diverging(EpochEndOffset { epoch, end_offset }));
        }
    }
    if wanted.fetch_offset < partition.log.start_offset() || wanted.fetch_offset > partition.log.end_offset() {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    Ok(Served::Readable { limit })
}

/// Whether every batch is as it was written: its checksum, and the two fields that the checksum does not cover, base
/// offset and leader epoch.
pub(crate) fn is_sound(records: &Bytes, from: i64, log: &Log) -> bool {
    let (mut at, mut expected) = (0, None);
    while at < records.len() {
        let Ok(header) = validate(&records[at..]) else { return false };
        let in_place = match expected {
            // Compaction may have removed the record at the fetch offset, and every record between two batches.
            None => header.next_offset() > from && log.config().follows(from, header.base_offset.max(from)),
            Some(expected) => log.config().follows(expected, header.base_offset),
        };
        // DeleteRecords may have moved the log start into the batch. The epochs of a log begin at its start.
        let readable = header.base_offset.max(log.start_offset());
        if !in_place || log.epoch_for_offset(readable) != Some(header.partition_leader_epoch) {
            return false;
        }
        expected = Some(header.next_offset());
        at += header.total_size();
    }
    true
}

/// Refuses a request with another leader epoch than the partition's (KIP-320). An epoch of -1 asks for no check.
#[inline]
pub(crate) fn check_leader_epoch(partition: &Partition, current: i32, bugs: Bugs) -> Result<(), ErrorCode> {
    match current {
        -1 => Ok(()),
        older if older < partition.leader_epoch && guard!(bugs, OldFetch) => Err(ErrorCode::FencedLeaderEpoch),
        newer if newer > partition.leader_epoch && guard!(bugs, NewFetch) => Err(ErrorCode::UnknownLeaderEpoch),
        _ => Ok(()),
    }
}

/// Whether a follower has records that all lie below this log's start. They may differ from those that were deleted here.
/// A follower that does not say where its log starts (-1) is not held to this.
fn is_to_discard_all(partition: &Partition, wanted: &FetchPartition) -> bool {
    let has_records = (0..wanted.fetch_offset).contains(&wanted.log_start_offset);
    has_records && wanted.fetch_offset <= partition.log.start_offset()
}

/// The answer for a partition before anything is known of it: no records and unknown offsets.
#[inline]
pub(crate) fn nothing_of(wanted: &FetchPartition) -> PartitionData {
    PartitionData {
        partition_index: wanted.partition,
        high_watermark: -1,
        last_stable_offset: -1,
        log_start_offset: -1,
        records: Some(Default::default()),
        ..Default::default()
    }
}

/// The answer that refuses a whole request. Versions before 13 repeat the error for every partition.
fn refuse_all(request: FetchRequest, version: i16, error: ErrorCode) -> Answer {
    let error_code = error.code();
    let topics = if version < TOPIC_IDS_SINCE { request.topics } else { Vec::new() };
    let responses = topics.into_iter().map(|topic| FetchableTopicResponse {
        partitions: topic.partitions.iter().map(|wanted| PartitionData { error_code, ..nothing_of(wanted) }).collect(),
        topic: topic.topic,
        topic_id: topic.topic_id,
    });
    let session_id = request.session_id;
    let responses = responses.collect();
    Answer::Now(ResponseBody::Fetch(FetchResponse { error_code, session_id, responses, ..Default::default() }))
}

fn refuse(error: ErrorCode) -> Answer {
    Answer::Now(ResponseBody::Fetch(FetchResponse { error_code: error.code(), ..Default::default() }))
}

pub(crate) fn bytes_in(response: &FetchResponse) -> usize {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.filter_map(|data| data.records.as_ref()).map(|records| records.len()).sum()
}

pub(crate) fn has_error(response: &FetchResponse) -> bool {
    response.responses.iter().flat_map(|topic| &topic.partitions).any(is_refused)
}

/// Whether an answer has an error or a point of divergence in place of records.
pub(crate) fn is_refused(data: &PartitionData) -> bool {
    data.error_code != 0 || data.diverging_epoch.end_offset >= 0
}
