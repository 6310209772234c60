//! WriteTxnMarkers: the transaction coordinator ends transactions at the leaders of their partitions (KIP-98).

use tribunal_common::{Answer, DynIo, Fx, Io, Obs, SaferPath, TopicIdPartition, erase, planted};
use tribunal_contract::{ConnId, Disk, Effects};
use tribunal_protocol::messages::write_txn_markers_request::WriteTxnMarkersRequest;
use tribunal_protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult, WriteTxnMarkersResponse,
};
use tribunal_protocol::{Bytes, ErrorCode, Str};
use tribunal_records::{Batch, BatchBuilder, BatchHeader, BatchOptions, ControlType, control_key};

use crate::coordinator_log::is_internal;
use crate::partition::Role;
use crate::produce::{AppendedBatch, ParkedProduce, Reply, Wait};
use crate::replicas::Replicas;

/// The end of one producer's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Marker {
    /// The producer id.
    pub producer_id: i64,
    /// The producer epoch. The partition refuses batches of earlier epochs from then on.
    pub producer_epoch: i16,
    /// Whether the records of the transaction have an earlier epoch (`transaction.version` 2).
    pub ends_epoch: bool,
    /// The leader epoch of the coordinator's partition of `__transaction_state`.
    pub coordinator_epoch: i32,
    /// Whether the transaction is committed. Otherwise it is aborted.
    pub committed: bool,
}

/// A marker that was written into a partition of an internal topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenMarker {
    /// Name of the topic.
    pub topic: Str,
    /// Partition number.
    pub partition: i32,
    /// The producer's id.
    pub producer_id: i64,
    /// Whether the transaction is committed.
    pub commit: bool,
    /// The offset after the marker: it is committed when the high watermark reaches that.
    pub end: i64,
}

impl Replicas {
    /// Serves WriteTxnMarkers. A partition gets its answer once its marker is committed. `refuse` says why a partition takes
    /// no marker although this broker leads it. Also returns what was written into internal topics, for their
    /// coordinators.
    pub fn write_txn_markers<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        request: WriteTxnMarkersRequest,
        refuse: impl Fn(&Str, i32) -> Option<ErrorCode>,
        io: &mut Io<'_, D, F>,
    ) -> (Answer, Vec<WrittenMarker>) {
        erase!(io);
        let (mut waits, mut markers) = (Vec::new(), Vec::with_capacity(request.markers.len()));
        let mut written = Vec::new();
        for (n, wanted) in request.markers.into_iter().enumerate() {
            let marker = Marker {
                producer_id: wanted.producer_id,
                producer_epoch: wanted.producer_epoch,
                ends_epoch: wanted.ends_epoch,
                coordinator_epoch: wanted.coordinator_epoch,
                committed: wanted.transaction_result,
            };
            let mut place = 0;
            let mut topics = Vec::with_capacity(wanted.topics.len());
            for topic in wanted.topics {
                let id = self.topic_id(&topic.name);
                let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
                for partition_index in topic.partition_indexes {
                    let appended = match (refuse(&topic.name, partition_index), id) {
                        (Some(error), _) => Err(error),
                        (None, Some(topic)) => {
                            self.append_marker(TopicIdPartition { topic, partition: partition_index }, marker, io)
                        }
                        (None, None) => Err(ErrorCode::UnknownTopicOrPartition),
                    };
                    let error_code = match appended {
                        Ok(appended) => {
                            if is_internal(&topic.name) {
                                written.push(WrittenMarker {
                                    topic: topic.name.clone(),
                                    partition: partition_index,
                                    producer_id: marker.producer_id,
                                    commit: marker.committed,
                                    end: appended.next_offset(),
                                });
                            }
                            waits.push(Wait { topic: n as u32, partition: place, ..appended.wait });
                            ErrorCode::None.code()
                        }
                        Err(error) => error.code(),
                    };
                    partitions.push(WritableTxnMarkerPartitionResult { partition_index, error_code });
                    place += 1;
                }
                topics.push(WritableTxnMarkerTopicResult { name: topic.name, partitions });
            }
            markers.push(WritableTxnMarkerResult { producer_id: marker.producer_id, topics });
        }
        let response = Reply::Markers(WriteTxnMarkersResponse { markers });
        let timeout = io.cfg.request_timeout;
        (self.park_produce(conn, ParkedProduce { response, waits, acks: -1 }, timeout, io), written)
    }

    /// Appends the marker that ends a transaction, if this broker leads the partition.
    pub(crate) fn append_marker(
        &mut self,
        id: TopicIdPartition,
        marker: Marker,
        io: &mut DynIo<'_>,
    ) -> Result<AppendedBatch, ErrorCode> {
        if self.is_stopped() {
            return Err(ErrorCode::KafkaStorageError);
        }
        let not_here = self.not_here(Some(id.topic), id.partition, ErrorCode::UnknownTopicOrPartition);
        let at = *self.index.get(&id).ok_or(not_here)?;
        let partition = self.partitions[at as usize].as_mut().ok_or(not_here)?;
        if !matches!(partition.role, Role::Leader(_)) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        if partition.isr.len() < partition.effective_min_isr() {
            io.fx.observe(Obs::NotEnoughReplicas { partition: partition.id });
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let known = partition.log.producers().get(marker.producer_id);
        // The bug: a producer whose newest epoch has only markers counts as expired.
        let forgets = planted!(io.cfg.bugs, Kafka9144);
        if let Some(known) = known.filter(|known| !forgets || known.last_sequence().is_some()) {
            // Records in the marker's own epoch belong to the next transaction, so this is a late copy (KAFKA-19446).
            let is_late = io.cfg.bugs.takes(SaferPath::LateMarker)
                && marker.ends_epoch
                && marker.producer_epoch == known.epoch
                && known.first_offset_of_transaction.is_some();
            if is_late && marker.coordinator_epoch >= known.coordinator_epoch {
                SaferPath::LateMarker.report(io.fx);
            }
            if marker.producer_epoch < known.epoch || is_late {
                return Err(ErrorCode::InvalidProducerEpoch);
            }
            if marker.coordinator_epoch < known.coordinator_epoch {
                return Err(ErrorCode::TransactionCoordinatorFenced);
            }
        }
        // Records that were on their way when the transaction ended must not begin another one.
        partition.end_guard(marker.producer_id, marker.producer_epoch);
        let options = BatchOptions {
            transactional: true,
            control: true,
            producer_id: marker.producer_id,
            producer_epoch: marker.producer_epoch,
            ..BatchOptions::default()
        };
        let kind = if marker.committed { ControlType::Commit } else { ControlType::Abort };
        // Kafka's EndTxnMarker: version 0 (2 bytes) and the coordinator epoch (4 bytes).
        let mut value = [0; 6];
        value[2..].copy_from_slice(&marker.coordinator_epoch.to_be_bytes());
        let mut builder = BatchBuilder::new(options);
        builder.append(io.now.as_millis(), Some(&control_key(kind)), Some(&value), &[]);
        let batch = builder.build();
        // A crash within the write may leave the marker in the log, so this is said before it.
        if let Some(marked) = marked(&batch, id, partition.log.end_offset(), partition.leader_epoch) {
            io.fx.observe(marked);
        }
        self.write(at, batch, io).map_err(|refusal| refusal.error)
    }
}

/// The observation of a marker. It is read from the bytes, so that the judge sees what consumers will, and not what was meant.
fn marked(bytes: &Bytes, partition: TopicIdPartition, offset: i64, leader_epoch: i32) -> Option<Obs> {
    let header = BatchHeader::parse(bytes).ok().filter(|header| header.attributes.is_control())?;
    let records = Batch { header, bytes: bytes.clone() }.records().ok()?;
    let record = records.views().next()?.ok()?;
    Some(Obs::TransactionMarked {
        partition,
        producer: (header.producer_id, header.producer_epoch),
        coordinator_epoch: i32::from_be_bytes(*record.value?.last_chunk()?),
        committed: ControlType::from_key(record.key?)? == ControlType::Commit,
        offset,
        leader_epoch,
    })
}
