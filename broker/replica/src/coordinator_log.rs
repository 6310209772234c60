//! The interface for a coordinator on this broker: its partition's log, and notices of changes.

use std::collections::BTreeSet;
use std::mem;

use bytes::Bytes;
use tribunal_common::{DynIo, Fx, Io, TopicIdPartition, erase};
use tribunal_contract::Disk;
use tribunal_protocol::messages::produce_request::PartitionProduceData;
use tribunal_protocol::{ErrorCode, Str, Uuid};
use tribunal_records::BatchHeader;

use crate::replicas::Replicas;

/// The name of the topic that stores consumer groups and their offsets.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The topic that stores the state of transactions.
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";

/// The Produce version of a coordinator's appends: topics have ids, and batches have format 2.
const APPEND_VERSION: i16 = 13;

/// Whether a topic is internal, so that clients may not produce into it.
pub fn is_internal(topic: &str) -> bool {
    topic == OFFSETS_TOPIC || topic == TRANSACTIONS_TOPIC
}

/// What coordinators must hear of.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Notices {
    /// The partitions of internal topics whose leader, high watermark or existence has changed.
    pub partitions: BTreeSet<TopicIdPartition>,
    /// The names and ids of deleted topics.
    pub deleted: Vec<(Str, Uuid)>,
}

impl Replicas {
    /// Whether there is something to hear since [`Replicas::take_notices`].
    pub fn has_notices(&self) -> bool {
        !self.notices.partitions.is_empty() || !self.notices.deleted.is_empty()
    }

    /// Takes the notices.
    pub fn take_notices(&mut self) -> Notices {
        mem::take(&mut self.notices)
    }

    /// Appends a coordinator's batch as for a producer with `acks=all`, if this broker leads the partition in `epoch`.
    /// Returns the offset after the batch, which is committed once the high watermark reaches that offset.
    ///
    /// # Errors
    /// With Kafka's error code. Nothing was appended then.
    pub fn append_internal<D: Disk, F: Fx>(
        &mut self,
        id: TopicIdPartition,
        epoch: i32,
        batch: Bytes,
        io: &mut Io<'_, D, F>,
    ) -> Result<i64, ErrorCode> {
        erase!(io);
        let leads = |partition: &crate::Partition| partition.leading().is_some() && partition.leader_epoch == epoch;
        if !self.get(id).is_some_and(leads) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        if let Some(header) = BatchHeader::parse(&batch).ok().filter(BatchHeader::is_idempotent) {
            return self.append_in_transaction(id, &header, batch, io);
        }
        let data = PartitionProduceData { index: id.partition, records: Some(batch) };
        let appended = self.append(Some(id.topic), APPEND_VERSION, data, -1, &mut Default::default(), io);
        appended.map(|appended| appended.next_offset()).map_err(|refusal| refusal.error)
    }

    /// Reads whole batches of this broker's own log from the one that contains `from` up to offset `to`: at least one batch,
    /// unless there is none.
    ///
    /// # Errors
    /// If this broker does not have the partition, or its log cannot be read. If there are other replicas, a failed read or a
    /// rotten batch takes the log directory offline, so that one of them leads. The only replica returns what it has.
    pub fn read_internal<D: Disk, F: Fx>(
        &mut self,
        id: TopicIdPartition,
        (from, to): (i64, i64),
        max_bytes: usize,
        io: &mut Io<'_, D, F>,
    ) -> Result<Bytes, ErrorCode> {
        erase!(io);
        let partition = self.get(id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let why = match partition.log.read(from, max_bytes, to, true, io.disk) {
            read if partition.replicas.len() == 1 => {
                let is_sound = |batches| crate::fetch::is_sound(batches, from, &partition.log);
                if !read.as_ref().is_ok_and(is_sound)
                    && let Some(partition) = self.index.get(&id).and_then(|&at| self.partitions[at as usize].as_mut())
                {
                    partition.unreadable(io);
                }
                return read.map_err(|_| ErrorCode::KafkaStorageError);
            }
            Ok(batches) if crate::fetch::is_sound(&batches, from, &partition.log) => return Ok(batches),
            Ok(_) => "the records are not as they were written".to_owned(),
            Err(error) => error.to_string(),
        };
        let what = format!("read offset {from} of {}-{}: {why}", partition.topic, id.partition);
        self.fail(&what, io);
        Err(ErrorCode::KafkaStorageError)
    }

    /// Appends a coordinator's batch that belongs to a producer's transaction. The batch has no sequence number,
    /// because the coordinator itself recognizes repeated requests.
    fn append_in_transaction(
        &mut self,
        id: TopicIdPartition,
        header: &BatchHeader,
        batch: Bytes,
        io: &mut DynIo<'_>,
    ) -> Result<i64, ErrorCode> {
        if self.is_stopped() {
            return Err(ErrorCode::KafkaStorageError);
        }
        let at = *self.index.get(&id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let partition = self.partitions[at as usize].as_ref().ok_or(ErrorCode::NotLeaderOrFollower)?;
        if partition.isr.len() < partition.effective_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let known = partition.log.producers().get(header.producer_id);
        if known.is_some_and(|known| header.producer_epoch < known.epoch) {
            return Err(ErrorCode::InvalidProducerEpoch);
        }
        let appended = self.write(at, batch, io);
        appended.map(|appended| appended.next_offset()).map_err(|refusal| refusal.error)
    }

    /// The name of a topic, if it is known.
    pub fn topic_name(&self, topic: Uuid) -> Option<&Str> {
        self.topics.get(&topic).map(|settings| &settings.name)
    }

    /// The number of partitions of a topic. 0 if there is no such topic.
    pub fn partition_count(&self, topic: &str) -> i32 {
        self.topic_id(topic).and_then(|topic| self.partition_counts.get(&topic)).copied().unwrap_or(0)
    }

    /// The names of all topics, ascending.
    pub fn topic_names(&self) -> impl Iterator<Item = &Str> {
        self.names.keys()
    }

    /// A number that changes with every topic or partition that is created or deleted. It is never 0.
    pub fn topics_version(&self) -> u64 {
        self.topics_version
    }

    /// Notes a change of a partition for the coordinator, if the partition's topic is internal.
    pub(crate) fn notice(&mut self, at: u32) {
        if let Some(partition) = self.partitions[at as usize].as_ref().filter(|partition| partition.internal) {
            self.notices.partitions.insert(partition.id);
        }
    }
}
