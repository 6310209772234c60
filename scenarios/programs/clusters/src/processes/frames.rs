//! The observations that requests and responses show.

use std::ops::Range;
use std::time::Instant;

use tribunal_common::{BatchMark, METADATA_LOG, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, Time};
use tribunal_protocol::messages::{ProduceRequest, ProduceResponse};
use tribunal_protocol::{Bytes, ErrorCode, RequestBody, ResponseBody};
use tribunal_records::BatchHeader;
use tribunal_world::external::{Facts, News, RealCluster};

use super::cluster::Cluster;
use super::error::UnsuitableBroker;
use crate::drivers::DrivenCluster;

/// The number of a program's acknowledged batches that are looked for in the logs.
const MAX_ACKNOWLEDGED: usize = 1_000_000;

/// What a broker has said about one batch of a Produce.
pub(crate) struct ProduceResult {
    pub(crate) partition: TopicIdPartition,
    error: ErrorCode,
    /// With the offset that it has got.
    pub(crate) batch: BatchHeader,
    pub(crate) records: Bytes,
}

impl ProduceResult {
    pub(crate) fn is_stored(&self) -> bool {
        !self.error.is_error() && self.batch.base_offset >= 0
    }
}

pub(crate) fn produce_results(
    facts: &Facts,
    request: &ProduceRequest,
    response: &ProduceResponse,
) -> Vec<ProduceResult> {
    let all = response.responses.iter().flat_map(|topic| topic.partition_responses.iter().map(move |one| (topic, one)));
    Vec::from_iter(all.filter_map(|(topic, result)| {
        let sent =
            request.topic_data.iter().filter(|sent| (&sent.name, sent.topic_id) == (&topic.name, topic.topic_id));
        let records =
            sent.flat_map(|sent| &sent.partition_data).find(|sent| sent.index == result.index)?.records.clone()?;
        Some(ProduceResult {
            partition: facts.partition(&topic.name, topic.topic_id, result.index)?,
            error: ErrorCode::from_code(result.error_code),
            batch: BatchHeader { base_offset: result.base_offset, ..BatchHeader::parse(&records).ok()? },
            records,
        })
    }))
}

fn appended(log: TopicIdPartition, offsets: Range<i64>, epoch: i32) -> Obs {
    Obs::Appended {
        log,
        batch: BatchMark { base: offsets.start, last: offsets.end - 1, epoch, crc: 0 },
        sequence: None,
    }
}

impl Cluster {
    pub(super) fn see_request(&self, sender: NodeId, body: &RequestBody) {
        self.shares.borrow_mut().see_administration(self.time(), body);
        match body {
            RequestBody::InitProducerId(request) => {
                self.facts.borrow_mut().transactional.extend(request.transactional_id.clone())
            }
            RequestBody::DeleteTopics(request) => {
                let named =
                    request.topics.iter().filter_map(|one| self.topic_name(one.topic_id).or_else(|| one.name.clone()));
                let names = Vec::from_iter(named.chain(request.topic_names.iter().cloned()));
                self.facts.borrow_mut().deleted.extend(names);
            }
            // A follower fetches from its log end.
            RequestBody::Fetch(fetch) if self.node(sender).is_some() => {
                for (topic, one) in
                    fetch.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
                {
                    if let Some(id) =
                        self.partition(&topic.topic, topic.topic_id, one.partition).filter(|id| *id != METADATA_LOG)
                    {
                        self.see_fetch_offset(sender, id, one.fetch_offset, one.last_fetched_epoch);
                        self.checks.borrow_mut().see_fetch(sender, id, one.fetch_offset);
                    }
                }
            }
            _ => {}
        }
    }

    /// A follower's log ends at `end`, with a batch of this leader epoch. Old versions of Fetch name no epoch.
    fn see_fetch_offset(&self, node: NodeId, log: TopicIdPartition, end: i64, last_epoch: i32) {
        let view = &mut *self.view.borrow_mut();
        view.leading.remove(&(log, node));
        let known = view.ends.insert((log, node), end).unwrap_or(0);
        let epoch = if last_epoch < 0 { view.epochs.get(&(log, node)).copied().unwrap_or(-1) } else { last_epoch };
        if end > known {
            self.observe(node, appended(log, known..end, epoch));
        } else if end < known {
            self.observe(node, Obs::Truncated { log, end });
        }
    }

    /// A leader has stored these offsets. Returns the epoch in which it has last named itself as leader, or -1 if it has followed
    /// since. Kafka updates its metadata cache before its replicas, so a replaced leader may name a later epoch while it appends.
    fn see_append(&self, node: NodeId, log: TopicIdPartition, offsets: Range<i64>) -> i32 {
        let view = &mut *self.view.borrow_mut();
        let (epoch, has_appended) = view.leading.entry((log, node)).or_insert((-1, false));
        let known = view.ends.entry((log, node)).or_default();
        // A new leader may have lost records since its log end was last seen.
        if !std::mem::replace(has_appended, true) && offsets.start < *known {
            *known = offsets.start;
        }
        if offsets.end > *known {
            self.observe(node, appended(log, std::mem::replace(known, offsets.end)..offsets.end, *epoch));
        }
        *epoch
    }

    /// A leader's log ends no earlier than its high watermark.
    pub(super) fn see_high_watermark(&self, node: NodeId, log: TopicIdPartition, value: i64) {
        let view = &mut *self.view.borrow_mut();
        let (epoch, known) =
            (view.leading.get(&(log, node)).map_or(-1, |own| own.0), view.ends.entry((log, node)).or_default());
        if value > *known {
            self.observe(node, appended(log, std::mem::replace(known, value)..value, epoch));
        }
    }

    /// `is_foreign` says whether the request is from a user's program.
    pub(super) fn see_response(
        &self,
        (sender, broker): (NodeId, NodeId),
        is_foreign: bool,
        (request, arrived): (&RequestBody, Instant),
        response: &ResponseBody,
    ) {
        self.drivers.get(sender).iter().for_each(|driver| driver.see_exchange(request, response));
        let mut is_ok = true;
        response.for_each_error(&mut |code| {
            is_ok = false;
            self.view.borrow_mut().errors.insert((request.api_key(), code));
        });
        match (request, response) {
            (RequestBody::Produce(request), ResponseBody::Produce(response)) => {
                self.see_produce((sender, broker), is_foreign, (request, arrived), response)
            }
            (RequestBody::DeleteRecords(_), _) if is_ok => {
                self.last_deletion.set(Some(Time(self.now().as_nanos() as u64)))
            }
            (RequestBody::OffsetCommit(commit), _) if is_ok => {
                for (topic, one) in
                    commit.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
                {
                    let committed = Obs::OffsetCommitted {
                        group: commit.group_id.clone(),
                        topic: self.topic_name(topic.topic_id).unwrap_or_else(|| topic.name.clone()),
                        partition: one.partition_index,
                        offset: one.committed_offset,
                        generation: commit.generation_id_or_member_epoch,
                        member: commit.member_id.clone(),
                        end: -1,
                    };
                    self.observe(broker, committed);
                }
            }
            (RequestBody::TxnOffsetCommit(commit), _) if is_ok => {
                for (topic, one) in
                    commit.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
                {
                    let (group, topic, producer_id) = (commit.group_id.clone(), topic.name.clone(), commit.producer_id);
                    let (partition, offset) = (one.partition_index, one.committed_offset);
                    self.observe(broker, Obs::TransactionalOffset { group, topic, partition, offset, producer_id });
                }
            }
            (_, ResponseBody::CreateTopics(response)) if !is_foreign => {
                let refused = response.topics.iter().find(|topic| topic.error_code != 0);
                self.view.borrow_mut().refusal = refused.map(|topic| {
                    let error = ErrorCode::from_code(topic.error_code);
                    let reason = topic.error_message.as_deref().unwrap_or(error.name()).to_owned();
                    let refusal = UnsuitableBroker::RefusedTopic { topic: topic.name.to_string(), reason };
                    let text = refusal.to_string();
                    if error == ErrorCode::InvalidConfig {
                        self.fail(refusal.into());
                    }
                    text
                });
            }
            _ => {}
        }
    }

    fn see_produce(
        &self,
        (sender, broker): (NodeId, NodeId),
        is_foreign: bool,
        (request, arrived): (&ProduceRequest, Instant),
        response: &ProduceResponse,
    ) {
        *self.view.borrow_mut().produced.entry(broker).or_default() += 1;
        let results = produce_results(&self.facts.borrow(), request, response);
        for result in results {
            let ProduceResult { partition, error, batch, .. } = result;
            if matches!(error, ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend) {
                self.observe(broker, Obs::NotEnoughReplicas { partition });
            }
            if !result.is_stored() {
                continue;
            }
            if let Some(driver) = self.drivers.get(sender) {
                driver.see_batch(partition, result.records);
            }
            self.see_stored_batch(partition, batch, arrived);
            let epoch = self.see_append(broker, partition, batch.base_offset..batch.next_offset());
            if request.transactional_id.is_some() {
                let (producer, offsets) =
                    ((batch.producer_id, batch.producer_epoch), (batch.base_offset, batch.next_offset() - 1));
                self.observe(broker, Obs::TransactionWritten { partition, producer, offsets, leader_epoch: -1 });
            }
            if is_foreign {
                let all = request.acks == -1;
                self.tell(
                    broker,
                    News::Acknowledged { partition, offsets: batch.base_offset..batch.next_offset(), all },
                );

                let acknowledged = &mut self.view.borrow_mut().acknowledged;
                acknowledged.extend((acknowledged.len() < MAX_ACKNOWLEDGED).then_some((partition, epoch, batch)));
            }
        }
    }
}
