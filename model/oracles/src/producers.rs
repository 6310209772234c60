//! producer-spec: a leader appends, deduplicates or refuses a batch according to the producer's batches in its log.

mod written;

use tribunal_common::{Obs, Sequence, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, Time, prefetch};
use tribunal_model::{Property, Seen, Truth};
use tribunal_protocol::messages::ProduceResponse;
use tribunal_protocol::{ErrorCode as E, RequestBody};
use tribunal_records::BatchHeader;

use self::written::{Batches, Written};
use crate::exchange::Exchange;
use crate::{About, Finding, Tally, View};

/// The batches of a producer that a leader remembers.
const WINDOW: usize = 5;

#[derive(Debug, PartialEq)]
enum Fate {
    Appended,
    Duplicate(i64),
    OutOfOrder,
    Fenced,
}

impl Fate {
    fn text(self) -> String {
        match self {
            Fate::Appended => "they are the next ones".to_owned(),
            Fate::Duplicate(base) => format!("its log has them at offset {base}"),
            Fate::OutOfOrder => "they are out of order".to_owned(),
            Fate::Fenced => "that epoch is fenced".to_owned(),
        }
    }
}

struct Named(Sequence);

impl std::fmt::Display for Named {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Sequence { producer, epoch, first, last } = self.0;
        write!(f, "sequence numbers {first} to {last} of producer {producer} in epoch {epoch}")
    }
}

/// A batch in a Produce request.
#[derive(Clone, Copy)]
pub(crate) struct SentBatch {
    id: TopicIdPartition,
    /// The index of its topic in the request, and that of its partition in the topic. The response has the same order.
    indexes: (usize, usize),
    sequence: Sequence,
    last_offset_delta: i32,
    is_idempotent: bool,
    is_transactional: bool,
    /// The error and the base offset in the response. `None` until there is one.
    result: Option<(E, i64)>,
}

impl SentBatch {
    fn new(id: TopicIdPartition, indexes: (usize, usize), header: &BatchHeader) -> SentBatch {
        SentBatch {
            id,
            indexes,
            sequence: Sequence {
                producer: header.producer_id,
                epoch: header.producer_epoch,
                first: header.base_sequence,
                last: header.last_sequence(),
            },
            last_offset_delta: header.last_offset_delta,
            is_idempotent: header.is_idempotent(),
            is_transactional: header.attributes.is_transactional(),
            result: None,
        }
    }

    /// Takes the batch's result from the response to its request.
    pub(crate) fn note_result(&mut self, response: &ProduceResponse) {
        let (topic, partition) = self.indexes;
        let told = response.responses.get(topic).and_then(|topic| topic.partition_responses.get(partition));
        self.result = told.map(|told| (E::from_code(told.error_code), told.base_offset));
    }
}

#[derive(Clone, Default)]
pub(crate) struct Producers {
    partitions: IndexedMap<TopicIdPartition, Partition>,
    /// The oldest timestamp that each producer has sent.
    oldest: IndexedMap<i64, i64>,
    /// The appends of a leader in this step.
    appended: Vec<(TopicIdPartition, i64, Sequence)>,
}

#[derive(Clone, Default)]
struct Partition {
    /// What any leader has written, by producer.
    written: IndexedMap<i64, Batches>,
    /// The offset below which any replica has deleted or compacted batches.
    cleaned: i64,
    /// The lowest sequence number of a transaction that a leader has received from a producer since it appended one. No higher
    /// one may overtake it (KIP-890).
    lowest: SortedMap<(NodeId, i64), i32>,
    /// When a replica last loaded its producers from a snapshot, which has only the last batch of each.
    rebuilt: SortedMap<NodeId, Time>,
}

impl Partition {
    /// Forgets the batches that every replica has deleted.
    fn forget_deleted(&mut self, id: TopicIdPartition, truth: &Truth) {
        let start_of = |broker: &i32| truth.log_starts(id, NodeId(*broker as u32)).map_or(0, |(start, _)| start);
        let Some(lowest_start) = truth.state(id).and_then(|state| state.replicas.iter().map(start_of).min()) else {
            return;
        };
        self.written.values_mut().for_each(|batches| batches.forget_below(lowest_start));
    }
}

impl Producers {
    /// Notes the batches of a Produce request, and returns them.
    pub(crate) fn request(&mut self, view: &View<'_>, request: &RequestBody) -> Vec<SentBatch> {
        let mut batches = Vec::new();
        let RequestBody::Produce(request) = request else { return batches };
        for (topic_index, sent) in request.topic_data.iter().enumerate() {
            let topic = view.topic_id(&sent.name, sent.topic_id);
            for (partition_index, one) in sent.partition_data.iter().enumerate() {
                let Some(Ok(header)) = one.records.as_ref().map(|bytes| BatchHeader::parse(bytes)) else { continue };
                let id = TopicIdPartition { topic, partition: one.index };
                self.note_received(id, view.node, &header);
                batches.push(SentBatch::new(id, (topic_index, partition_index), &header));
            }
        }
        batches
    }

    fn note_received(&mut self, id: TopicIdPartition, node: NodeId, header: &BatchHeader) {
        let oldest = self.oldest.entry(header.producer_id).or_insert(i64::MAX);
        *oldest = header.max_timestamp.min(*oldest);
        if header.attributes.is_transactional() {
            let lowest = self.partition_mut(id).lowest.entry((node, header.producer_id)).or_insert(i32::MAX);
            *lowest = header.base_sequence.min(*lowest);
        }
    }

    fn partition_mut(&mut self, id: TopicIdPartition) -> &mut Partition {
        self.partitions.entry(id).or_default()
    }

    #[inline]
    pub(crate) fn prefetch(&self, id: TopicIdPartition) {
        let Some(partition) = self.partitions.get(&id) else { return };
        prefetch(partition);
        if let Some(batches) = partition.written.values().next() {
            prefetch(batches);
        }
    }

    pub(crate) fn observe(&mut self, &Seen { at, node, obs, truth, .. }: &Seen<'_>) {
        match *obs {
            Obs::Appended { log, batch, sequence: Some(sent) } => {
                let Sequence { producer, epoch, first, last } = sent;
                let written = Written {
                    base: batch.base,
                    leader_epoch: batch.epoch,
                    at,
                    epoch,
                    sequence: (first, last),
                    marker: None,
                };
                let partition = self.partitions.entry(log).or_default();
                partition.written.entry(producer).or_default().add(written);
                if truth.leads(log, node) {
                    partition.lowest.remove(&(node, producer));
                    self.appended.push((log, batch.base, sent));
                }
            }
            Obs::TransactionMarked {
                partition, producer: (producer, epoch), committed, offset, leader_epoch, ..
            } => {
                let written =
                    Written { base: offset, leader_epoch, at, epoch, sequence: (-1, -1), marker: Some(committed) };
                self.partition_mut(partition).written.entry(producer).or_default().add(written);
            }
            Obs::LogCleaned { log, to: below, .. } | Obs::LogStart { log, start: below, .. } => {
                let partition = self.partition_mut(log);
                partition.cleaned = partition.cleaned.max(below);
                partition.forget_deleted(log, truth);
            }
            Obs::LogOpened { log, .. } | Obs::Truncated { log, .. } => {
                self.partition_mut(log).rebuilt.insert(node, at);
            }
            _ => {}
        }
    }

    pub(crate) fn on_stop(&mut self) {
        self.appended.clear();
    }

    /// The offset below which any replica has deleted or compacted batches.
    pub(crate) fn cleaned(&self, id: TopicIdPartition) -> i64 {
        self.partitions.get(&id).map_or(0, |partition| partition.cleaned)
    }

    /// What any leader of a partition has written for a producer.
    fn written(&self, id: TopicIdPartition, producer: i64) -> Option<&Batches> {
        self.partitions.get(&id)?.written.get(&producer)
    }

    /// The producer's batches that this broker has at these offsets.
    fn held(
        &self,
        view: &View<'_>,
        id: TopicIdPartition,
        producer: i64,
        from: i64,
        below: i64,
    ) -> impl DoubleEndedIterator<Item = &Written> {
        let written = self.written(id, producer).map(|batches| batches.between(from, below));
        written.into_iter().flatten().filter(move |one| view.truth.has_batch(id, view.node, one.base, one.leader_epoch))
    }

    /// Whether the transaction of the batch at `base` has committed.
    pub(crate) fn has_committed(
        &self,
        view: &View<'_>,
        id: TopicIdPartition,
        producer: i64,
        base: i64,
    ) -> Option<bool> {
        let is_held = |one: &&Written| view.truth.has_batch(id, view.node, one.base, one.leader_epoch);
        let mut later = self.written(id, producer)?.between(base, i64::MAX);
        later.find(is_held).filter(|first| first.base == base)?;
        later.filter(|one| one.marker.is_some()).find(is_held)?.marker
    }

    /// The milliseconds for which no leader may forget a producer yet.
    fn expires_in(&self, view: &View<'_>, producer: i64) -> Option<i64> {
        let age = view.now_ms.saturating_sub(*self.oldest.get(&producer)?).saturating_add(view.skew.as_millis() as i64);
        Some((view.broker.config().producer_id_expiration.as_millis() as i64).saturating_sub(age))
    }

    /// Whether a fault may have made the leader forget a producer.
    fn is_excused(&self, view: &View<'_>, producer: i64) -> bool {
        let expiration = view.broker.config().producer_id_expiration.as_millis() as i64;
        view.excuses_disk(Property::ProducerSpec)
            || view.excuses_age(Property::ProducerSpec, self.expires_in(view, producer).unwrap_or(expiration))
    }

    /// What becomes of a batch when the log ends at `end`. None if the leader may have forgotten the producer.
    fn fate(&self, view: &View<'_>, id: TopicIdPartition, batch: Sequence, end: i64) -> Option<Fate> {
        // KafkaJS numbers its batches although it has no producer id. Kafka ignores those numbers.
        (batch.producer >= 0).then_some(())?;
        if self.expires_in(view, batch.producer)? <= 0 {
            return None;
        }
        let held = || self.held(view, id, batch.producer, 0, end).rev();
        let partition = self.partitions.get(&id)?;
        let mut newest_first = held().peekable();
        let newest = *newest_first.peek().filter(|newest| newest.base >= partition.cleaned)?;
        if batch.epoch < newest.epoch {
            return Some(Fate::Fenced);
        }
        let mut due = 0;
        let batches = newest_first.take_while(|one| one.epoch == batch.epoch).filter(|one| one.marker.is_none());
        for (age, one) in batches.take(WINDOW).enumerate() {
            let (first, last) = one.sequence;
            if one.base < partition.cleaned {
                return None;
            }
            if (first, last) == (batch.first, batch.last) {
                return (age == 0 || partition.rebuilt.get(&view.node) < Some(&one.at))
                    .then_some(Fate::Duplicate(one.base));
            }
            if age == 0 {
                due = last.checked_add(1).unwrap_or(0);
            }
            if due == batch.first {
                break;
            }
        }
        // Its last records may be among those that are deleted or not kept here.
        if due == 0 && batch.first != 0 && batch.epoch == newest.epoch && held().all(|one| one.epoch == batch.epoch) {
            return None;
        }
        Some(if batch.first == due { Fate::Appended } else { Fate::OutOfOrder })
    }

    pub(crate) fn stepped(&mut self, view: &View<'_>, tally: &mut Tally) {
        while let Some((id, base, batch)) = self.appended.pop() {
            let Some(fate) = self.fate(view, id, batch, base) else { continue };
            let finding = if fate == Fate::Appended || self.is_excused(view, batch.producer) {
                Ok(())
            } else {
                Err(format!("appends {} at offset {base}, although {}", Named(batch), fate.text()))
            };
            tally.record(view, Property::ProducerSpec, || About::Partition(id), finding);
        }
    }

    /// Checks the result of each batch of a Produce.
    pub(crate) fn check(&self, view: &View<'_>, exchange: &Exchange, tally: &mut Tally) {
        let RequestBody::Produce(request) = &exchange.request else { return };
        if exchange.is_disturbed {
            return;
        }
        for sent in &exchange.batches {
            let Some((error, base)) = sent.result else { continue };
            let finding = match view.led(sent.id) {
                None => Ok(()),
                Some(led) if error == E::None => check_acks(request.acks, sent, base, led.high_watermark)
                    .and_then(|()| self.check_stored(view, sent, base)),
                Some(_) => self.check_refusal(view, sent, error, exchange.asked),
            };
            tally.record(view, Property::ProducerSpec, || About::Partition(sent.id), finding);
        }
    }

    /// Checks that the leader has an idempotent batch at the offset that it has acknowledged.
    fn check_stored(&self, view: &View<'_>, sent: &SentBatch, base: i64) -> Finding {
        let Sequence { producer, epoch, first, last } = sent.sequence;
        let is_sent_batch = |one: &Written| one.marker.is_none() && one.epoch == epoch && one.sequence == (first, last);
        require!(
            !sent.is_idempotent
                || self.held(view, sent.id, producer, base, base + 1).any(is_sent_batch)
                || base < self.cleaned(sent.id),
            "acknowledges {} at offset {base}, where its log has something else",
            Named(sent.sequence)
        );
        Ok(())
    }

    /// Checks an error about a batch's sequence numbers or epoch. It must have been true at some time since `asked`.
    fn check_refusal(&self, view: &View<'_>, sent: &SentBatch, error: E, asked: Time) -> Finding {
        let SentBatch { id, sequence: batch, is_transactional, .. } = *sent;
        let lowest = self.partitions.get(&id).and_then(|partition| partition.lowest.get(&(view.node, batch.producer)));
        let refusal = match error {
            E::OutOfOrderSequenceNumber if lowest.is_some_and(|lowest| *lowest < batch.first) => return Ok(()),
            E::OutOfOrderSequenceNumber => Fate::OutOfOrder,
            E::InvalidProducerEpoch if !is_transactional => Fate::Fenced,
            _ => return Ok(()),
        };
        let named = Named(batch);
        let newest = || self.held(view, id, batch.producer, 0, i64::MAX).rev();
        let mut ends = newest().take_while(|one| one.at >= asked).map(|one| one.base).chain([i64::MAX]);
        require!(
            ends.any(|end| self.fate(view, id, batch, end).is_none_or(|fate| fate == refusal))
                || self.is_excused(view, batch.producer),
            "responds {} to {named}, although {}",
            error.name(),
            self.fate(view, id, batch, i64::MAX).map_or_else(String::new, Fate::text)
        );
        let is_complete = self.cleaned(id) == 0 && !self.written(id, batch.producer).is_some_and(Batches::is_full);
        let is_unknown = newest().next().is_none() && is_complete;
        require!(
            !is_unknown || is_transactional || view.excuses_disk(Property::ProducerSpec),
            "responds {} to {named}, but its log has nothing of that producer",
            error.name()
        );
        Ok(())
    }
}

/// With `acks=all`, a leader acknowledges a batch at `base` only once all of it is committed.
fn check_acks(acks: i16, sent: &SentBatch, base: i64, high_watermark: i64) -> Finding {
    require!(
        acks != -1 || high_watermark > base + i64::from(sent.last_offset_delta),
        "acknowledges offset {base} with acks=all at high watermark {high_watermark}"
    );
    Ok(())
}
