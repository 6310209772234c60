//! Produce: appends the records, then waits until the condition of `acks` is met.

use std::collections::BTreeMap;

use bytes::Bytes;
use tribunal_common::{
    Answer, BatchMark, Bugs, DynIo, Fx, Io, Obs, TopicIdPartition, erase, guard, lanes, planted, rare, timers,
};
use tribunal_contract::{ConnId, Disk, Effects, Span, TimerId};
use tribunal_log::{Duplicate, LogError, SequenceError};
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest};
use tribunal_protocol::messages::produce_response::{
    LeaderIdAndEpoch, PartitionProduceResponse, ProduceResponse, TopicProduceResponse,
};
use tribunal_protocol::messages::write_txn_markers_response::WriteTxnMarkersResponse;
use tribunal_protocol::{ErrorCode, ResponseBody, Str, Uuid};
use tribunal_records::{BatchHeader, Decompression, is_transactional};

use crate::coordinator_log::is_internal;
use crate::merge::merge;
use crate::partition::{Partition, Role};
use crate::replicas::{Replicas, start_sync};
use crate::validate::{Refusal, check_batch, check_request, one_batch};

/// The first version that names topics by id (KIP-516).
pub(crate) const TOPIC_IDS_SINCE: i16 = 13;

/// A produce with more batches than this is not checked as a whole when one of its partitions changes.
const MANY_WAITS: usize = 16;

/// A produce that has appended its records and waits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ParkedProduce {
    pub(crate) response: Reply,
    pub(crate) waits: Vec<Wait>,
    pub(crate) acks: i16,
}

/// The answer to a parked request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Reply {
    Produce(ProduceResponse),
    Markers(WriteTxnMarkersResponse),
}

impl Reply {
    fn fail(&mut self, wait: &Wait, error: ErrorCode) {
        if let Reply::Produce(response) = self {
            let response = &mut response.responses[wait.topic as usize].partition_responses[wait.partition as usize];
            response.base_offset = -1;
            response.log_append_time_ms = -1;
            response.log_start_offset = -1;
        }
        self.set_error(wait, error);
    }

    fn time_out(&mut self, wait: &Wait) {
        self.set_error(wait, ErrorCode::RequestTimedOut);
    }

    fn set_error(&mut self, wait: &Wait, error: ErrorCode) {
        match self {
            Reply::Produce(response) => {
                let partitions = &mut response.responses[wait.topic as usize].partition_responses;
                partitions[wait.partition as usize].error_code = error.code();
            }
            Reply::Markers(response) => {
                let topics = response.markers[wait.topic as usize].topics.iter_mut();
                let mut partitions = topics.flat_map(|topic| topic.partitions.iter_mut());
                if let Some(partition) = partitions.nth(wait.partition as usize) {
                    partition.error_code = error.code();
                }
            }
        }
    }

    fn into_body(self) -> ResponseBody {
        match self {
            Reply::Produce(response) => ResponseBody::Produce(response),
            Reply::Markers(response) => ResponseBody::WriteTxnMarkers(response),
        }
    }
}

/// One appended batch that is not yet acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Wait {
    /// The index of its topic in the response.
    pub(crate) topic: u32,
    pub(crate) partition: u32,
    /// The dense index of the partition.
    pub(crate) at: u32,
    pub(crate) leader_epoch: i32,
    /// The offset after the batch.
    pub(crate) required: i64,
}

impl Replicas {
    /// Serves Produce. The partitions in `refused` are answered with their error, and get no records.
    pub fn produce<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        version: i16,
        mut request: ProduceRequest,
        refused: &BTreeMap<TopicIdPartition, ErrorCode>,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        erase!(io);
        merge(&mut request.topic_data);
        if let Err(refusal) = check_request(&request) {
            return refuse_all(request, &refusal);
        }
        let acks = request.acks;
        let mut waits = Vec::new();
        let mut failed = false;
        let mut work = Decompression::default();
        let mut responses = Vec::with_capacity(request.topic_data.len());
        for (topic, data) in request.topic_data.into_iter().enumerate() {
            let id = if version >= TOPIC_IDS_SINCE { Some(data.topic_id) } else { self.topic_id(&data.name) };
            let mut partitions = Vec::with_capacity(data.partition_data.len());
            for (partition, data) in data.partition_data.into_iter().enumerate() {
                let mut response = PartitionProduceResponse { index: data.index, ..Default::default() };
                let internal = id.and_then(|id| self.topic_name(id)).is_some_and(|name| is_internal(name));
                let known = id.map(|topic| TopicIdPartition { topic, partition: data.index });
                let appended = match known.and_then(|partition| refused.get(&partition)) {
                    Some(&error) => Err(error.into()),
                    None if internal => Err(ErrorCode::InvalidTopicException.into()),
                    None => self.append(id, version, data, acks, &mut work, io),
                };
                match appended {
                    Ok(appended) => {
                        response.base_offset = appended.base_offset;
                        response.log_append_time_ms = appended.log_append_time;
                        response.log_start_offset = appended.log_start;
                        waits.push(Wait { topic: topic as u32, partition: partition as u32, ..appended.wait });
                    }
                    Err(refusal) => {
                        failed = true;
                        self.refuse(&mut response, refusal, id, version);
                    }
                }
                partitions.push(response);
            }
            responses.push(TopicProduceResponse {
                name: data.name,
                topic_id: data.topic_id,
                partition_responses: partitions,
            });
        }
        if acks == 0 {
            // With `acks=0` the producer reads no answer. An error closes the connection, so that the producer
            // refreshes its metadata.
            return if failed { Answer::Close } else { Answer::Never };
        }
        let response = Reply::Produce(ProduceResponse { responses, ..Default::default() });
        let timeout = Span::from_millis(request.timeout_ms.max(0) as u64);
        self.park_produce(conn, ParkedProduce { response, waits, acks }, timeout, io)
    }

    /// Answers at once if no part has to wait.
    pub(crate) fn park_produce(
        &mut self,
        conn: ConnId,
        mut parked: ParkedProduce,
        timeout: Span,
        io: &mut DynIo<'_>,
    ) -> Answer {
        self.settle(&mut parked, io);
        if parked.waits.is_empty() {
            return Answer::Now(parked.response.into_body());
        }
        for wait in &parked.waits {
            if let Some(partition) = self.partitions[wait.at as usize].as_mut()
                && !partition.commit_watchers.contains(&conn)
            {
                partition.commit_watchers.push(conn);
            }
        }
        let timer = TimerId { class: timers::PRODUCE_PARKED, index: lanes::index(conn.initiator, conn.lane) };
        io.fx.set_timer(timer, timeout, timeout);
        self.parked_produces.insert(conn, Box::new(parked));
        Answer::Later
    }

    pub(crate) fn append(
        &mut self,
        topic: Option<Uuid>,
        version: i16,
        PartitionProduceData { index, records }: PartitionProduceData,
        acks: i16,
        work: &mut Decompression,
        io: &mut DynIo<'_>,
    ) -> Result<AppendedBatch, Refusal> {
        if self.is_stopped() {
            return Err(ErrorCode::KafkaStorageError.into());
        }
        let unknown =
            if version >= TOPIC_IDS_SINCE { ErrorCode::UnknownTopicId } else { ErrorCode::UnknownTopicOrPartition };
        let topic = topic.ok_or(unknown)?;
        let not_here = self.not_here(Some(topic), index, unknown);
        if not_here != ErrorCode::NotLeaderOrFollower {
            return Err(not_here.into());
        }
        let batch = one_batch(&records.unwrap_or_default(), version)?;
        if !(-1..=1).contains(&acks) {
            return Err(ErrorCode::InvalidRequiredAcks.into());
        }
        let at = *self.index.get(&TopicIdPartition { topic, partition: index }).ok_or(not_here)?;
        self.prefetch_replica(at);
        let settings = self.topics.get(&topic).ok_or(unknown)?;
        let partition = self.partitions[at as usize].as_mut().ok_or(unknown)?;
        if !matches!(partition.role, Role::Leader(_)) {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        if acks == -1 && partition.isr.len() < partition.effective_min_isr() {
            io.fx.observe(Obs::NotEnoughReplicas { partition: partition.id });
            return Err(ErrorCode::NotEnoughReplicas.into());
        }
        let batch = check_batch(batch, index, settings, io.now, work)
            .inspect_err(|refusal| refusal.safer.into_iter().for_each(|path| path.report(io.fx)))?;
        if let Some(duplicate) = check_sequence(partition, &batch, io.cfg.bugs)? {
            if !crate::safer::recognises(&partition.log, &batch, duplicate, io) {
                return Err(SequenceError::OutOfOrder.into());
            }
            io.fx.observe(Obs::DuplicateBatch { partition: partition.id, base: duplicate.first_offset });
            let required = duplicate.last_offset + 1;
            let wait = Wait { topic: 0, partition: 0, at, leader_epoch: partition.leader_epoch, required };
            return Ok(AppendedBatch {
                base_offset: duplicate.first_offset,
                log_append_time: duplicate.timestamp,
                log_start: partition.log.start_offset(),
                wait,
            });
        }
        self.write(at, batch, io)
    }

    /// Appends a batch that was checked.
    pub(crate) fn write(&mut self, at: u32, batch: Bytes, io: &mut DynIo<'_>) -> Result<AppendedBatch, Refusal> {
        let Some(partition) = self.partitions[at as usize].as_mut() else {
            return Err(ErrorCode::UnknownTopicOrPartition.into());
        };
        let producer = producer_of_transaction(&batch);
        let segments = partition.log.segment_base_offsets().count();
        let epoch = partition.leader_epoch;
        if rare!(io, TinySegment)
            && let Err(error) = partition.log.roll(io.disk)
        {
            self.fail(&error, io);
            return Err(ErrorCode::KafkaStorageError.into());
        }
        let sequence = BatchHeader::parse(&batch).ok().and_then(|header| crate::sequence(&header));
        let info = match partition.log.append_as_leader(batch, epoch, io.now, io.disk) {
            Ok(info) => info,
            Err(error) if partition.log.is_failed() => {
                self.fail(&error, io);
                return Err(ErrorCode::KafkaStorageError.into());
            }
            Err(LogError::BatchListTooLarge { .. }) => return Err(ErrorCode::RecordListTooLarge.into()),
            Err(_) => return Err(ErrorCode::InvalidRecord.into()),
        };
        let batch = BatchMark { base: info.first_offset, last: info.last_offset, epoch, crc: info.crc };
        io.fx.observe(Obs::Appended { log: partition.id, batch, sequence });
        if let Some(producer) = producer {
            partition.guards.remove(&producer.0);
            let offsets = (info.first_offset, info.last_offset);
            io.fx.observe(Obs::TransactionWritten { partition: partition.id, producer, offsets, leader_epoch: epoch });
        }
        let rolled = partition.log.segment_base_offsets().count() != segments;
        if rolled {
            io.fx.observe(Obs::SegmentRolled { log: partition.id });
        }
        if (rolled || partition.must_flush())
            && let Err(error) = start_sync(partition, at, io)
        {
            self.fail(&error, io);
            return Err(ErrorCode::KafkaStorageError.into());
        }
        if rolled {
            self.watch_dirt(at, io);
        }
        let Some(partition) = self.partitions[at as usize].as_mut() else {
            return Err(ErrorCode::UnknownTopicOrPartition.into());
        };
        let appended = AppendedBatch {
            base_offset: info.first_offset,
            log_append_time: info.append_time,
            log_start: partition.log.start_offset(),
            wait: Wait { topic: 0, partition: 0, at, leader_epoch: epoch, required: info.last_offset + 1 },
        };
        let advanced = partition.advance_high_watermark(io);
        self.recheck_append(at, io);
        if advanced {
            self.recheck_commit(at, io);
        }
        Ok(appended)
    }

    fn refuse(&self, response: &mut PartitionProduceResponse, refusal: Refusal, topic: Option<Uuid>, version: i16) {
        let Refusal { error, by_log, .. } = refusal;
        say_refused(response, refusal);
        let found = topic.and_then(|topic| self.get(TopicIdPartition { topic, partition: response.index }));
        let Some(partition) = found else { return };
        if by_log {
            response.log_start_offset = partition.log.start_offset();
        }
        if version >= 10 && error == ErrorCode::NotLeaderOrFollower {
            response.current_leader =
                LeaderIdAndEpoch { leader_id: partition.leader, leader_epoch: partition.leader_epoch };
        }
    }

    /// Fills in the results of the batches that wait no longer.
    fn settle(&mut self, parked: &mut ParkedProduce, io: &mut DynIo<'_>) {
        let ParkedProduce { response, waits, acks } = parked;
        waits.retain(|wait| {
            let error = match self.outcome(wait, *acks, io) {
                Outcome::Waits => return true,
                Outcome::Done => return false,
                Outcome::Failed(error) => error,
            };
            response.fail(wait, error);
            false
        });
    }

    fn outcome(&self, wait: &Wait, acks: i16, io: &mut DynIo<'_>) -> Outcome {
        let Some(partition) = self.partitions[wait.at as usize].as_ref() else {
            return Outcome::Failed(ErrorCode::UnknownTopicOrPartition);
        };
        if self.offline {
            return Outcome::Failed(ErrorCode::KafkaStorageError);
        }
        let is_old = partition.leader_epoch != wait.leader_epoch && guard!(io.cfg.bugs, ProduceOfOldEpoch);
        if !matches!(partition.role, Role::Leader(_)) || is_old {
            return Outcome::Failed(ErrorCode::NotLeaderOrFollower);
        }
        if acks == -1 {
            if partition.high_watermark < wait.required {
                return Outcome::Waits;
            }
            // The ISR may have shrunk since the append. Every remaining member has the record, but they are too few.
            if partition.isr.len() < partition.effective_min_isr() {
                io.fx.observe(Obs::NotEnoughReplicas { partition: partition.id });
                return Outcome::Failed(ErrorCode::NotEnoughReplicasAfterAppend);
            }
            return Outcome::Done;
        }
        if partition.own_end() < wait.required { Outcome::Waits } else { Outcome::Done }
    }

    /// Settles the batch of one partition in a parked produce that waits for many. Returns false if `conn` has no such
    /// produce, and it is to be checked as a whole.
    pub(crate) fn settle_one(&mut self, conn: ConnId, at: u32, io: &mut DynIo<'_>) -> bool {
        let Some(parked) = self.parked_produces.get(&conn).filter(|parked| parked.waits.len() > MANY_WAITS) else {
            return false;
        };
        let Some(place) = parked.waits.iter().position(|wait| wait.at == at) else { return true };
        let outcome = self.outcome(&parked.waits[place], parked.acks, io);
        if let Some(parked) = self.parked_produces.get_mut(&conn).filter(|_| !matches!(outcome, Outcome::Waits)) {
            let wait = parked.waits.swap_remove(place);
            if let Outcome::Failed(error) = outcome {
                parked.response.fail(&wait, error);
            }
            // A request may have several batches for one partition.
            return parked.waits.iter().all(|wait| wait.at != at);
        }
        true
    }

    /// Checks a parked produce again, and answers it if it is complete. Returns whether `conn` still has a waiting
    /// produce.
    pub(crate) fn recheck_produce(&mut self, conn: ConnId, io: &mut DynIo<'_>) -> bool {
        let Some(mut parked) = self.parked_produces.remove(&conn) else { return false };
        self.settle(&mut parked, io);
        if !parked.waits.is_empty() {
            self.parked_produces.insert(conn, parked);
            return true;
        }
        cancel_timer(conn, io);
        io.net.reply(io.fx, conn, parked.response.into_body());
        false
    }

    /// Handles `PRODUCE_PARKED`: batches that are not replicated by now are answered with a timeout. They stay in the
    /// log.
    pub(crate) fn produce_waited(&mut self, index: u32, io: &mut DynIo<'_>) {
        let Some(conn) = self.parked_produces.of_timer(index) else { return };
        let Some(mut parked) = self.parked_produces.remove(&conn) else { return };
        for wait in std::mem::take(&mut parked.waits) {
            self.unwatch_commit(wait.at, conn);
            parked.response.time_out(&wait);
        }
        io.net.reply(io.fx, conn, parked.response.into_body());
    }

    pub(crate) fn forget_produce(&mut self, conn: ConnId, io: &mut DynIo<'_>) {
        if let Some(parked) = self.parked_produces.remove(&conn) {
            for wait in parked.waits {
                self.unwatch_commit(wait.at, conn);
            }
            cancel_timer(conn, io);
        }
    }

    pub(crate) fn unwatch_commit(&mut self, at: u32, conn: ConnId) {
        if let Some(partition) = self.partitions[at as usize].as_mut() {
            partition.commit_watchers.retain(|&watcher| watcher != conn);
        }
    }
}

/// The producer id and epoch of a batch that belongs to a transaction. `None` for other batches and for markers.
fn producer_of_transaction(batch: &Bytes) -> Option<(i64, i16)> {
    if !is_transactional(batch) {
        return None;
    }
    let header = BatchHeader::parse(batch).ok().filter(|header| !header.attributes.is_control())?;
    Some((header.producer_id, header.producer_epoch))
}

/// Checks the batch against the log's state of its producer. Returns `Some` if the batch is already in the log.
fn check_sequence(partition: &Partition, batch: &Bytes, bugs: Bugs) -> Result<Option<Duplicate>, Refusal> {
    let header = BatchHeader::parse(batch).map_err(|_| ErrorCode::InvalidRecord)?;
    if !header.is_idempotent() {
        return Ok(None);
    }
    match partition.log.producers().check(&header) {
        Ok(Some(_)) if planted!(bugs, Kip360) => Err(SequenceError::OutOfOrder.into()),
        Ok(None) => Ok(partition.check_first(&header).map(|()| None)?),
        checked => Ok(checked?),
    }
}

enum Outcome {
    Waits,
    Done,
    Failed(ErrorCode),
}

pub(crate) struct AppendedBatch {
    pub(crate) wait: Wait,
    base_offset: i64,
    log_append_time: i64,
    log_start: i64,
}

impl AppendedBatch {
    /// The offset after the batch.
    pub(crate) fn next_offset(&self) -> i64 {
        self.wait.required
    }
}

/// The answer that refuses every partition of a request.
fn refuse_all(request: ProduceRequest, refusal: &Refusal) -> Answer {
    if request.acks == 0 {
        return Answer::Close;
    }
    let responses = request.topic_data.into_iter().map(|topic| {
        let partitions = topic.partition_data.iter().map(|data| {
            let mut response = PartitionProduceResponse { index: data.index, ..Default::default() };
            say_refused(&mut response, refusal.clone());
            response
        });
        TopicProduceResponse { partition_responses: partitions.collect(), name: topic.name, topic_id: topic.topic_id }
    });
    let response = ProduceResponse { responses: responses.collect(), ..Default::default() };
    Answer::Now(ResponseBody::Produce(response))
}

fn say_refused(response: &mut PartitionProduceResponse, refusal: Refusal) {
    response.error_code = refusal.error.code();
    response.base_offset = -1;
    response.log_start_offset = -1;
    response.error_message = refusal.message.map(Str::from);
    response.record_errors = refusal.records;
}

fn cancel_timer(conn: ConnId, io: &mut DynIo<'_>) {
    io.fx.cancel_timer(TimerId { class: timers::PRODUCE_PARKED, index: lanes::index(conn.initiator, conn.lane) });
}
