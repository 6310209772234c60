//! The sends of a driven client.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use serde_json::{Value, json};
use tribunal_client::{Acks, Partitioner, ProducerConfig, ProducerRecord, partition_for_key};
use tribunal_common::{ClientObs, DynFx, Obs, TopicIdPartition};
use tribunal_contract::Effects;
use tribunal_hosts::clock;
use tribunal_model::AppEvent;
use tribunal_model::libraries::{LIBRARY_ERROR, LibraryError};
use tribunal_protocol::{Bytes, ErrorCode};
use tribunal_world::external::{ClientCall, Content};

use super::protocol::{Latin1, Outcome, Response};
use super::{Driver, DriverProblem};

/// The least default of any library for the size of a record, and what a batch and a request may add to that size.
const USUAL_MAX_BYTES: usize = 1_000_000;
const OVERHEAD_BYTES: usize = 512;
/// The least default of any library for the number of records that wait.
const USUAL_MAX_PENDING: usize = 10_000;

#[derive(Debug, Default)]
pub(super) struct Sends {
    /// The sends without an outcome, by the ids of their requests.
    pub(super) pending: BTreeMap<u64, Pending>,
    /// Whether a send has failed since this was last cleared.
    pub(super) has_failed: bool,
    /// The error of a send after which the producer cannot go on.
    pub(super) fatal: Option<LibraryError>,
    /// Whether the last outcome was a failure. Later sends may fail only because of it.
    is_failing: bool,
    /// The partitions of which that is true.
    failing: BTreeSet<TopicIdPartition>,
    /// The size of the pending sends.
    pending_bytes: usize,
    records: u64,
    bytes: u64,
}

#[derive(Debug)]
pub(super) struct Pending {
    number: u64,
    partition: TopicIdPartition,
    value: Option<Bytes>,
    acks: Acks,
    sent: Instant,
    size: usize,
    /// Whether the library may fail it by itself: for its size, for a full buffer, or with its transaction.
    may_be_dropped: bool,
}

impl Sends {
    /// Returns the fields of request `id`. The partition is chosen here, so that a wait is known to belong to it.
    pub(super) fn begin(
        &mut self,
        id: u64,
        record: ProducerRecord,
        config: &ProducerConfig,
        driver: &Driver,
        fx: &mut DynFx<'_>,
    ) -> Result<Value, DriverProblem> {
        let ProducerRecord { topic, partition, timestamp, key, value, headers } = record;
        let partitions =
            driver.cluster().plan().topics.iter().find(|own| own.name == *topic).map_or(1, |own| own.partitions);
        let turn = match (config.partitioner, &key) {
            (Partitioner::KeyHash, Some(key)) => partition_for_key(key, partitions as i32) as u64,
            (Partitioner::RoundRobin, _) => self.records,
            _ => self.bytes / u64::from(config.batch_size.max(1)),
        };
        let partition = driver.partition(&topic, partition.unwrap_or((turn % u64::from(partitions)) as i32))?;
        // To several libraries a timestamp of 0 means none.
        let content = Content::new(&key, &value, Some(&headers), timestamp.filter(|millis| *millis > 0));
        driver.called(ClientCall::Sent { id, partition: Some(partition.partition), content });
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let size =
            length(&key) + length(&value) + headers.iter().map(|one| one.key.len() + length(&one.value)).sum::<usize>();
        self.pending_bytes += size;
        let may_be_dropped = size + OVERHEAD_BYTES > USUAL_MAX_BYTES.min(config.max_request_size as usize)
            || self.pending_bytes + self.pending.len() * OVERHEAD_BYTES > config.buffer_memory as usize
            || self.pending.len() >= USUAL_MAX_PENDING;
        let text = |bytes: &Option<Bytes>| bytes.as_deref().map(Latin1::text);
        let headers = Vec::from_iter(
            headers.iter().map(|one| json!({ "key": String::from_utf8_lossy(&one.key), "value": text(&one.value) })),
        );
        let mut fields = json!({ "topic": &*topic, "partition": partition.partition, "key": text(&key), "value": text(&value), "headers": headers });
        timestamp.into_iter().for_each(|millis| fields["timestamp"] = millis.into());
        self.bytes += value.as_ref().map_or(1, Bytes::len) as u64;
        let (number, acks) = (self.records, config.acks);
        self.pending.insert(
            id,
            Pending { number, partition, value: value.clone(), acks, sent: clock::now(), size, may_be_dropped },
        );
        fx.observe(Obs::Client(ClientObs::Send { id: self.records, partition, key, value }));
        driver.tell(AppEvent::Passed(Some(self.records)));
        self.records += 1;
        Ok(fields)
    }

    /// Takes a delivery report. Returns whether the response is one.
    pub(super) fn report(&mut self, response: &Response, driver: &Driver, fx: &mut DynFx<'_>) -> bool {
        let Some(Pending { number: id, mut partition, value, acks, sent, size, may_be_dropped }) =
            self.pending.remove(&response.id)
        else {
            return false;
        };
        self.pending_bytes -= size;
        let is_failing = response.outcome != Outcome::Ok;
        let was_failing = std::mem::replace(&mut self.is_failing, is_failing) | self.failing.remove(&partition);
        self.failing.extend(is_failing.then_some(partition));
        let outcome = match response.outcome {
            Outcome::Ok if acks == Acks::None => ClientObs::Acknowledged { id, partition, offset: -1 },
            Outcome::Ok => {
                partition.partition = response.partition.filter(|own| *own >= 0).unwrap_or(partition.partition);
                driver.wire.borrow_mut().see_delivery(partition, value);
                ClientObs::Acknowledged {
                    id,
                    partition,
                    offset: response.offset.unwrap_or(-1).clamp(-1, u32::MAX.into()),
                }
            }
            outcome => {
                self.has_failed = true;
                let error = driver.error_on_wire(None, sent, response.library_error());
                if response.fatal {
                    self.fatal.get_or_insert(error.clone());
                }
                if !was_failing && !may_be_dropped {
                    let oldest = self.pending.values().next().map_or(sent, |first| first.sent.min(sent));
                    driver.send_failed(&error, sent, oldest);
                }
                let error = error.code.map_or(LIBRARY_ERROR, ErrorCode::code);
                ClientObs::Failed { id, error, definite: outcome == Outcome::Fail }
            }
        };
        let place = if let ClientObs::Acknowledged { offset, .. } = outcome { Some((partition, offset)) } else { None };
        driver.called(ClientCall::Delivered { id: response.id, place, timestamp: None });
        fx.observe(Obs::Client(outcome));
        true
    }

    /// The application aborts the transaction of the pending sends.
    pub(super) fn abort(&mut self) {
        self.pending.values_mut().for_each(|one| one.may_be_dropped = true);
    }

    /// Begins again for another producer. The outcomes of pending sends stay unknown.
    pub(super) fn abandon(&mut self, fx: &mut DynFx<'_>) {
        for Pending { number: id, .. } in std::mem::take(self).pending.into_values() {
            fx.observe(Obs::Client(ClientObs::Failed { id, error: LIBRARY_ERROR, definite: false }));
        }
    }
}
