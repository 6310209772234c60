//! Idempotent and transactional producers.

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_protocol::messages::{
    add_offsets_to_txn_request::*, add_partitions_to_txn_request::*, end_txn_request::*, init_producer_id_request::*,
    produce_request::*, txn_offset_commit_request::*,
};
use tribunal_protocol::{ErrorCode as E, ResponseBody, Str};
use tribunal_records::{Batch, BatchBuilder, BatchOptions, Compression, Header};

use super::{Actor, Call, IDS, Known, To};

#[derive(Default)]
pub(super) struct Writer {
    id: Option<Str>,
    /// Whether it speaks the protocol before KIP-890.
    is_old: bool,
    /// How old its timestamps may be.
    age_ms: i64,
    producer: Option<(i64, i16)>,
    sequences: SortedMap<(Str, i32), i32>,
    /// The partition of the batch under way, and the sequence number after it.
    sent: Option<((Str, i32), i32)>,
    /// The partitions and groups that it has asked to add to its transaction.
    added: SortedSet<(Str, i32)>,
}

impl Writer {
    pub(super) fn new(known: &mut Known, is_transactional: bool, level: u32) -> Writer {
        let (id, is_old) = (is_transactional.then(|| known.pick(&IDS).into()), level < 2 || known.percent(30));
        Writer { id, is_old, age_ms: known.pick(&[0, 0, 0, 1_000, 200_000_000]), ..Writer::default() }
    }

    fn begin(&mut self, producer: (i64, i16)) {
        if self.producer.replace(producer) != Some(producer) {
            self.sequences.clear();
        }
    }

    fn produce(&mut self, known: &mut Known, place: (Str, i32), (producer_id, producer_epoch): (i64, i16)) -> Call {
        let due = self.sequences.get(&place).copied().unwrap_or(0);
        let (base_sequence, count) = ((due + i32::from(known.off())).max(0), 1 + due % 3);
        let mut batch = BatchBuilder::new(BatchOptions {
            producer_id,
            producer_epoch,
            base_sequence,
            transactional: self.id.is_some(),
            ..Default::default()
        });
        for _ in 0..count {
            let (key, value) =
                (format!("k{}", known.below(12)), known.percent(80).then(|| format!("{:040}", known.next())));
            let headers = Vec::from_iter(known.percent(10).then(|| Header::new("h", None)));
            batch.append(
                known.now_ms - known.pick(&[0, self.age_ms]),
                (!known.errs()).then_some(key.as_bytes()),
                value.as_deref().map(str::as_bytes),
                &headers,
            );
        }
        let mut records = batch.build();
        if known.percent(5)
            && let Ok(batch) = Batch::validated(records.clone())
        {
            records = batch
                .compressed(known.pick(&[Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd]))
                .bytes;
        }
        if known.errs() && known.percent(30) {
            let mut damaged = records.to_vec();
            damaged[16 + known.below(records.len() - 16)] ^= 1;
            records = damaged.into();
        }
        if known.errs() && known.percent(20) {
            // A batch that is cut short, none, or two.
            records = known.pick(&[
                records.slice(..records.len() - 1),
                records.slice(..20),
                records.slice(..0),
                records.repeat(2).into(),
            ]);
        }
        self.sent = Some((place.clone(), base_sequence + count));
        let topic_data = vec![TopicProduceData {
            name: place.0.clone(),
            partition_data: vec![PartitionProduceData { index: place.1, records: Some(records) }],
            ..Default::default()
        }];
        (
            To::Leader(place.0, place.1),
            if self.is_old { 11 } else { 12 },
            ProduceRequest {
                transactional_id: self.id.clone(),
                acks: if known.errs() && known.percent(10) { 2 } else { -1 },
                timeout_ms: known.pick(&[50, 1_000]),
                topic_data,
            }
            .into(),
        )
    }

    fn commit_offset(
        &self,
        known: &mut Known,
        (transactional_id, group_id): (Str, Str),
        (producer_id, producer_epoch): (i64, i16),
    ) -> Call {
        let (name, partition_index) = known.partition();
        let partitions = vec![TxnOffsetCommitRequestPartition {
            partition_index,
            committed_offset: 20_000 + known.next(),
            committed_leader_epoch: 1,
            committed_metadata: Some("t".into()),
        }];
        let (member_id, generation_id) = if known.member.0 == group_id && known.percent(70) {
            (known.member.1.clone(), known.member.2 + i32::from(known.off()))
        } else {
            (Str::new(), -1)
        };
        let topics = vec![TxnOffsetCommitRequestTopic { name, partitions }];
        (
            To::Group(group_id.clone()),
            if self.is_old { 4 } else { 5 },
            TxnOffsetCommitRequest {
                transactional_id,
                group_id,
                producer_id,
                producer_epoch,
                generation_id,
                member_id,
                group_instance_id: None,
                topics,
            }
            .into(),
        )
    }
}

impl Actor for Writer {
    fn ask(&mut self, known: &mut Known) -> Call {
        let to = self.id.clone().map_or(To::Any, To::Transaction);
        let claimed = self.producer.map(|(id, epoch)| (id, (epoch + known.off()).max(0)));
        let Some(producer @ (producer_id, producer_epoch)) = claimed.filter(|_| !known.errs()) else {
            let (producer_id, producer_epoch) = claimed.filter(|_| known.percent(70)).unwrap_or((-1, -1));
            let transaction_timeout_ms =
                if known.errs() { known.pick(&[0, 900_001]) } else { known.pick(&[300, 800, 3_000]) };
            return (
                to,
                5,
                InitProducerIdRequest {
                    transactional_id: self.id.clone(),
                    transaction_timeout_ms,
                    producer_id,
                    producer_epoch,
                    ..Default::default()
                }
                .into(),
            );
        };
        let (place, group_id) = (known.partition(), Str::from(known.pick(&IDS[..2])));
        let Some(transactional_id) = self.id.clone() else {
            if known.errs() {
                self.begin((producer_id, producer_epoch + 1));
            }
            return self.produce(known, place, self.producer.filter(|_| self.sequences.is_empty()).unwrap_or(producer));
        };
        let mut adds = |known: &mut Known, place: (Str, i32)| self.is_old && !known.errs() && self.added.insert(place);
        match known.below(10) {
            0 | 1 => {
                self.added.clear();
                (
                    to,
                    if self.is_old { 4 } else { 5 },
                    EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: known.percent(60) }
                        .into(),
                )
            }
            2 | 3 if adds(known, (group_id.clone(), 0)) => {
                (to, 4, AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch, group_id }.into())
            }
            2 | 3 => self.commit_offset(known, (transactional_id, group_id), producer),
            _ if adds(known, place.clone()) => {
                let topics = vec![AddPartitionsToTxnTopic {
                    name: place.0,
                    partitions: if known.errs() { vec![place.1, 9] } else { vec![place.1] },
                }];
                (
                    to,
                    3,
                    AddPartitionsToTxnRequest {
                        v3_and_below_transactional_id: transactional_id,
                        v3_and_below_producer_id: producer_id,
                        v3_and_below_producer_epoch: producer_epoch,
                        v3_and_below_topics: topics,
                        ..Default::default()
                    }
                    .into(),
                )
            }
            _ => self.produce(known, place, producer),
        }
    }

    fn hear(&mut self, known: &mut Known, response: &ResponseBody) {
        let error = match (response, self.sent.take()) {
            (ResponseBody::InitProducerId(response), _) if response.error_code == 0 => {
                return self.begin((response.producer_id, response.producer_epoch));
            }
            (ResponseBody::EndTxn(response), _) if response.error_code == 0 && !self.is_old => {
                return self.begin((response.producer_id, response.producer_epoch));
            }
            (ResponseBody::EndTxn(response), _) => response.error_code,
            (ResponseBody::Produce(response), sent) => {
                let error = response
                    .responses
                    .iter()
                    .flat_map(|topic| &topic.partition_responses)
                    .next()
                    .map_or(0, |one| one.error_code);
                self.sequences.extend(sent.filter(|_| error == 0));
                error
            }
            _ => return,
        };
        if matches!(
            E::from_code(error),
            E::ProducerFenced | E::InvalidProducerEpoch | E::InvalidProducerIdMapping | E::OutOfOrderSequenceNumber
        ) && known.percent(15)
        {
            self.producer = None;
        }
    }
}
