//! DeleteRecords (KIP-107). The leader's log start offset moves at once. The answer waits until the ISR has it on disk,
//! so no crash and no clean election brings the records back. Kafka waits until live replicas have it in memory,
//! and a broker that predicts Kafka until the ISR has.

use tribunal_common::{Answer, Bugs, DynIo, Fx, Io, Obs, erase, lanes, timers};
use tribunal_contract::{ConnId, Disk, Effects, Span, TimerId};
use tribunal_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsRequest};
use tribunal_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsResponse, DeleteRecordsTopicResult,
};
use tribunal_protocol::{ErrorCode, Uuid};

use crate::merge::merge;
use crate::partition::{Partition, Role};
use crate::replicas::Replicas;

/// The offset in DeleteRecords that stands for the high watermark: delete everything that consumers can read.
const HIGH_WATERMARK: i64 = -1;

/// A DeleteRecords whose answer waits.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct ParkedDeletion {
    response: DeleteRecordsResponse,
    waits: Vec<Wait>,
    /// Whether the request's timeout is over. It ends the wait for followers, and not that for the leader's own disk.
    is_late: bool,
}

impl ParkedDeletion {
    /// The dense index and the requested offset of each partition without a result.
    pub(crate) fn offsets(&self) -> impl Iterator<Item = (u32, i64)> {
        self.waits.iter().map(|wait| (wait.at, wait.offset))
    }
}

/// A partition whose low watermark must reach `offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Wait {
    at: u32,
    offset: i64,
    /// The indexes of the topic and the partition in the response.
    place: (usize, usize),
}

impl Replicas {
    /// Serves DeleteRecords. REQUEST_TIMED_OUT means that the leader has deleted the records, but a member of the ISR has
    /// not, or that the ISR is below `min.insync.replicas`.
    pub fn delete_records<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        mut request: DeleteRecordsRequest,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        erase!(io);
        merge(&mut request.topics);
        let mut parked = ParkedDeletion::default();
        for topic in request.topics {
            let id = self.topic_id(&topic.name);
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for wanted in &topic.partitions {
                let place = (parked.response.topics.len(), partitions.len());
                let deleted = self.delete_before(id, wanted, io);
                parked.waits.extend(deleted.map(|(at, offset)| Wait { at, offset, place }));
                partitions.push(DeleteRecordsPartitionResult {
                    partition_index: wanted.partition_index,
                    low_watermark: -1,
                    error_code: deleted.err().map_or(0, ErrorCode::code),
                });
            }
            parked.response.topics.push(DeleteRecordsTopicResult { name: topic.name, partitions });
        }
        if self.settle_deletion(&mut parked, io) {
            return Answer::Now(parked.response.into());
        }
        let timeout = Span::from_millis(request.timeout_ms.max(0) as u64);
        io.fx.set_timer(timer(conn), timeout, timeout);
        self.parked_deletions.insert(conn, Box::new(parked));
        Answer::Later
    }

    /// Raises a log start offset. Returns the dense index of the partition, and the offset that was asked for.
    fn delete_before(
        &mut self,
        topic: Option<Uuid>,
        wanted: &DeleteRecordsPartition,
        io: &mut DynIo<'_>,
    ) -> Result<(u32, i64), ErrorCode> {
        let partition = self.led(topic, wanted.partition_index)?;
        let offset = if wanted.offset == HIGH_WATERMARK { partition.high_watermark } else { wanted.offset };
        if offset < 0 || offset > partition.high_watermark {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let has_moved = partition.log.delete_records_before(offset);
        let (id, start) = (partition.id, partition.log.start_offset());
        let at = *self.index.get(&id).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if has_moved {
            io.fx.observe(Obs::LogStart { log: id, start, emptied: false });
            io.fx.observe(Obs::RecordsDeleted { partition: id, before: offset, start });
            self.tell_sessions(at, io);
        }
        self.keep_log_start(at, io);
        Ok((at, offset))
    }

    /// Fills in results until a partition still waits. Returns whether the response is complete.
    fn settle_deletion(&mut self, parked: &mut ParkedDeletion, io: &mut DynIo<'_>) -> bool {
        while let Some(&wait) = parked.waits.last() {
            let outcome = match self.partitions[wait.at as usize].as_mut() {
                None => Some((ErrorCode::UnknownTopicOrPartition, -1)),
                Some(_) if self.offline => Some((ErrorCode::KafkaStorageError, -1)),
                Some(partition) => partition.end_deletion(wait.offset, parked.is_late, io),
            };
            let Some((error, low_watermark)) = outcome else { return false };
            let result = &mut parked.response.topics[wait.place.0].partitions[wait.place.1];
            (result.error_code, result.low_watermark) = (error.code(), low_watermark);
            parked.waits.pop();
        }
        true
    }

    /// Answers the parked requests that are complete, after a log start offset, an ISR or a leader has changed.
    #[inline]
    pub(crate) fn recheck_deletions(&mut self, io: &mut DynIo<'_>) {
        if self.parked_deletions.keys().next().is_some() {
            self.answer_deletions(None, io);
        }
    }

    /// Answers what is complete. `fired` is a timer of class `DELETION_PARKED`, if that is the occasion.
    #[cold]
    pub(crate) fn answer_deletions(&mut self, fired: Option<TimerId>, io: &mut DynIo<'_>) {
        for conn in self.parked_deletions.keys().copied().collect::<Vec<_>>() {
            let Some(mut parked) = self.parked_deletions.remove(&conn) else { continue };
            parked.is_late |= fired == Some(timer(conn));
            if self.settle_deletion(&mut parked, io) {
                self.cancel_deletion_timer(conn, io);
                io.net.reply(io.fx, conn, parked.response.into());
            } else {
                self.parked_deletions.insert(conn, parked);
            }
        }
    }

    pub(crate) fn forget_deletion(&mut self, conn: ConnId, io: &mut DynIo<'_>) {
        if self.parked_deletions.remove(&conn).is_some() {
            self.cancel_deletion_timer(conn, io);
        }
    }

    /// The connections of a lane share a timer, and a client may have connected again.
    fn cancel_deletion_timer(&self, conn: ConnId, io: &mut DynIo<'_>) {
        if self.parked_deletions.on_lane(conn).is_none() {
            io.fx.cancel_timer(timer(conn));
        }
    }
}

impl Partition {
    /// The error and the low watermark with which the deletion of what is before `offset` ends. `None` if it still waits.
    fn end_deletion(&mut self, offset: i64, is_late: bool, io: &mut DynIo<'_>) -> Option<(ErrorCode, i64)> {
        let start = self.low_watermark(io.cfg.bugs);
        // Replicas that have left a smaller ISR may still be elected (KIP-966), and they know nothing of the deletion.
        let is_safe = self.writes_start_later || self.isr.len() >= self.effective_min_isr();
        let awaits_disk = (self.reported_start() + 1..=self.log.start_offset()).contains(&offset);
        let Role::Leader(leading) = &mut self.role else { return Some((ErrorCode::NotLeaderOrFollower, -1)) };
        if start < offset || !is_safe {
            return (is_late && !awaits_disk).then_some((ErrorCode::RequestTimedOut, start));
        }
        leading.promised_start = leading.promised_start.max(start);
        io.fx.observe(Obs::DeletionAcknowledged { partition: self.id, epoch: self.leader_epoch, start });
        Some((ErrorCode::None, start))
    }

    /// The lowest reported log start offset in the maximal ISR.
    fn low_watermark(&self, bugs: Bugs) -> i64 {
        let followers = self.leading().into_iter().flat_map(|leading| &leading.followers);
        let members = followers.filter(|follower| self.in_maximal_isr(follower.broker, bugs));
        members.map(|member| member.start).fold(self.reported_start(), i64::min)
    }
}

fn timer(conn: ConnId) -> TimerId {
    TimerId { class: timers::DELETION_PARKED, index: lanes::index(conn.initiator, conn.lane) }
}
