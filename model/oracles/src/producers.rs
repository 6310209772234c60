//! producer-spec: a leader appends, deduplicates or refuses a batch according to the producer's batches in its log.

use std::collections::VecDeque;

use tribunal_common::{Obs, Sequence, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_model::{Property, Seen};
use tribunal_protocol::messages::produce_response::PartitionProduceResponse;
use tribunal_protocol::{ErrorCode as E, RequestBody, ResponseBody};
use tribunal_records::BatchHeader;

use crate::exchange::Exchange;
use crate::{About, Finding, Tally, View};

/// The batches of a producer that a leader remembers.
const WINDOW: usize = 5;
/// The batches of a producer that are kept here. Nothing is predicted about older ones.
const KEPT: usize = 512;

#[derive(Clone, Copy)]
struct Written {
    base: i64,
    leader_epoch: i32,
    at: Time,
    epoch: i16,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    /// The first and the last sequence number.
    Records(i32, i32),
    Marker {
        commits: bool,
    },
}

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

#[derive(Clone, Default)]
pub(crate) struct Producers {
    /// What any leader has written. The ground truth says which of it a broker has.
    logs: SortedMap<(TopicIdPartition, i64), VecDeque<Written>>,
    /// The oldest timestamp that each producer has sent.
    oldest: SortedMap<i64, i64>,
    /// The lowest sequence number of a transaction that a leader has received since it appended one. No higher one may overtake it (KIP-890).
    lowest: SortedMap<(TopicIdPartition, NodeId, i64), i32>,
    /// The offset below which any replica has deleted or compacted batches.
    cleaned: SortedMap<TopicIdPartition, i64>,
    /// When a replica last loaded its producers from a snapshot, which has only the last batch of each.
    rebuilt: SortedMap<(TopicIdPartition, NodeId), Time>,
    /// The appends of a leader in this step.
    appended: Vec<(TopicIdPartition, i64, Sequence)>,
}

impl Producers {
    pub(crate) fn request(&mut self, view: &View<'_>, request: &RequestBody) {
        let RequestBody::Produce(request) = request else { return };
        for (topic, one) in
            request.topic_data.iter().flat_map(|topic| topic.partition_data.iter().map(move |one| (topic, one)))
        {
            let Some(header) = one.records.as_ref().and_then(|bytes| BatchHeader::parse(bytes).ok()) else { continue };
            let oldest = self.oldest.entry(header.producer_id).or_insert(i64::MAX);
            *oldest = header.max_timestamp.min(*oldest);
            if header.attributes.is_transactional() {
                let lowest = self
                    .lowest
                    .entry((view.id(&topic.name, topic.topic_id, one.index), view.node, header.producer_id))
                    .or_insert(i32::MAX);
                *lowest = header.base_sequence.min(*lowest);
            }
        }
    }

    pub(crate) fn observe(&mut self, &Seen { at, node, obs, truth, .. }: &Seen<'_>) {
        let (log, producer, written) = match *obs {
            Obs::Appended { log, batch, sequence: Some(sequence) } => {
                if truth.leads(log, node) {
                    self.appended.push((log, batch.base, sequence));
                    self.lowest.remove(&(log, node, sequence.producer));
                }
                (
                    log,
                    sequence.producer,
                    Written {
                        base: batch.base,
                        leader_epoch: batch.epoch,
                        at,
                        epoch: sequence.epoch,
                        kind: Kind::Records(sequence.first, sequence.last),
                    },
                )
            }
            Obs::TransactionMarked { partition, producer, committed, offset, leader_epoch, .. } => (
                partition,
                producer.0,
                Written {
                    base: offset,
                    leader_epoch,
                    at,
                    epoch: producer.1,
                    kind: Kind::Marker { commits: committed },
                },
            ),
            Obs::LogCleaned { log, to: below, .. } | Obs::LogStart { log, start: below, .. } => {
                let cleaned = self.cleaned.entry(log).or_default();
                return *cleaned = below.max(*cleaned);
            }
            Obs::LogOpened { log, .. } | Obs::Truncated { log, .. } => {
                self.rebuilt.insert((log, node), at);
                return;
            }
            _ => return,
        };
        let all = self.logs.entry((log, producer)).or_default();
        if let Err(place) =
            all.binary_search_by_key(&(written.base, written.leader_epoch), |one| (one.base, one.leader_epoch))
        {
            all.insert(place, written);
            all.drain(..all.len().saturating_sub(KEPT));
        }
    }

    pub(crate) fn on_stop(&mut self) {
        self.appended.clear();
    }

    pub(crate) fn cleaned(&self, id: TopicIdPartition) -> i64 {
        self.cleaned.get(&id).copied().unwrap_or(0)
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
        let range = move |all: &VecDeque<Written>| {
            all.partition_point(|one| one.base < from.min(below))..all.partition_point(|one| one.base < below)
        };
        let all = self.logs.get(&(id, producer)).into_iter().flat_map(move |all| all.range(range(all)));
        all.filter(move |one| view.truth.has_batch(id, view.node, one.base, one.leader_epoch))
    }

    /// Whether the transaction of the batch at `base` has committed.
    pub(crate) fn has_committed(
        &self,
        view: &View<'_>,
        id: TopicIdPartition,
        producer: i64,
        base: i64,
    ) -> Option<bool> {
        let mut held = self.held(view, id, producer, base, i64::MAX);
        held.next().filter(|first| first.base == base)?;
        held.find_map(|one| if let Kind::Marker { commits } = one.kind { Some(commits) } else { None })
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
        let newest = held().next().filter(|newest| newest.base >= self.cleaned(id))?;
        if batch.epoch < newest.epoch {
            return Some(Fate::Fenced);
        }
        let mut due = 0;
        let batches = held()
            .take_while(|one| one.epoch == batch.epoch)
            .filter_map(|one| if let Kind::Records(first, last) = one.kind { Some((one, first, last)) } else { None });
        for (age, (one, first, last)) in batches.take(WINDOW).enumerate() {
            if one.base < self.cleaned(id) {
                return None;
            }
            if (first, last) == (batch.first, batch.last) {
                return (age == 0 || self.rebuilt.get(&(id, view.node)) < Some(&one.at))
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

    pub(crate) fn check(&self, view: &View<'_>, exchange: &Exchange, tally: &mut Tally) {
        let (RequestBody::Produce(request), Some(ResponseBody::Produce(response)), false) =
            (&exchange.request, &exchange.response, exchange.is_disturbed)
        else {
            return;
        };
        for (topic, told) in request.topic_data.iter().zip(&response.responses) {
            for (sent, told) in topic.partition_data.iter().zip(&told.partition_responses) {
                let (id, header) = (
                    view.id(&topic.name, topic.topic_id, sent.index),
                    sent.records.as_ref().and_then(|bytes| BatchHeader::parse(bytes).ok()),
                );
                let Some(header) = header else { continue };
                tally.record(
                    view,
                    Property::ProducerSpec,
                    || About::Partition(id),
                    self.compare(view, id, (exchange.asked, request.acks), &header, told),
                );
            }
        }
    }

    fn compare(
        &self,
        view: &View<'_>,
        id: TopicIdPartition,
        (asked, acks): (Time, i16),
        header: &BatchHeader,
        told: &PartitionProduceResponse,
    ) -> Finding {
        let Some(led) = view.led(id) else { return Ok(()) };
        let batch = Sequence {
            producer: header.producer_id,
            epoch: header.producer_epoch,
            first: header.base_sequence,
            last: header.last_sequence(),
        };
        let named = Named(batch);
        let (base, error) = (told.base_offset, E::from_code(told.error_code));
        let refusal = match error {
            E::None => {
                require!(
                    acks != -1 || led.high_watermark > base + i64::from(header.last_offset_delta),
                    "acknowledges offset {base} with acks=all at high watermark {}",
                    led.high_watermark
                );
                let is_there = || {
                    self.held(view, id, batch.producer, base, base + 1)
                        .any(|one| (one.epoch, one.kind) == (batch.epoch, Kind::Records(batch.first, batch.last)))
                };
                require!(
                    !header.is_idempotent() || base < self.cleaned(id) || is_there(),
                    "acknowledges {named} at offset {base}, where its log has something else"
                );
                return Ok(());
            }
            E::OutOfOrderSequenceNumber
                if self.lowest.get(&(id, view.node, batch.producer)).is_some_and(|lowest| *lowest < batch.first) =>
            {
                return Ok(());
            }
            E::OutOfOrderSequenceNumber => Fate::OutOfOrder,
            E::InvalidProducerEpoch if !header.attributes.is_transactional() => Fate::Fenced,
            _ => return Ok(()),
        };
        let newest = || self.held(view, id, batch.producer, 0, i64::MAX).rev();
        let mut ends = newest().take_while(|one| one.at >= asked).map(|one| one.base).chain([i64::MAX]);
        require!(
            ends.any(|end| self.fate(view, id, batch, end).is_none_or(|fate| fate == refusal))
                || self.is_excused(view, batch.producer),
            "responds {} to {named}, although {}",
            error.name(),
            self.fate(view, id, batch, i64::MAX).map_or_else(String::new, Fate::text)
        );
        let is_unknown = newest().next().is_none()
            && self.cleaned(id) == 0
            && self.logs.get(&(id, batch.producer)).is_none_or(|all| all.len() < KEPT);
        require!(
            !is_unknown || header.attributes.is_transactional() || view.excuses_disk(Property::ProducerSpec),
            "responds {} to {named}, but its log has nothing of that producer",
            error.name()
        );
        Ok(())
    }
}
