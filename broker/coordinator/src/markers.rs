//! Markers on their way to the leaders of a transaction's partitions.
//!
//! The sender calls one leader at a time with every marker that waits for it. A marker that is not written goes back
//! and is sent again, perhaps to another leader. Nothing here is in a log: a new coordinator finds the decision there
//! and sends all markers again.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use tribunal_common::{DynIo, Fx, Io, erase, lanes, timers};
use tribunal_contract::{Disk, Effects, NodeId, TimerId};
use tribunal_protocol::messages::WriteTxnMarkersResponse;
use tribunal_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use tribunal_protocol::{ErrorCode, ResponseBody, Str};
use tribunal_replica::Replicas;
use tribunal_transactions::{Markers, Partition, Transactions};

use crate::runtime::Runtime;
use crate::tenant::At;
use crate::transactions::step;

/// The version of WriteTxnMarkers.
const VERSION: i16 = 1;
/// The timer of markers whose partition has no leader. No broker has this id.
const LEADERLESS: i32 = -1;

/// The leader of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leader {
    /// This broker.
    Broker(i32),
    /// The partition has no leader at the moment.
    Nobody,
    /// The partition does not exist any more.
    Gone,
}

/// Markers of one transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Waiting {
    epoch: i32,
    producer: (i64, i16),
    ends_epoch: bool,
    commit: bool,
    partitions: BTreeSet<Partition>,
}

/// The shard and the transactional id.
type Key = (i32, Str);

/// Markers that are not known to be written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Sender {
    waiting: BTreeMap<Key, Waiting>,
    /// The markers that were sent and not answered, by broker.
    calls: BTreeMap<i32, Vec<(Key, Waiting)>>,
    /// The brokers that are in backoff.
    resting: BTreeSet<i32>,
    /// Whether markers can be sent that could not be sent before.
    due: bool,
}

impl Sender {
    /// Adds markers. They replace the unsent markers of an earlier transaction with this id.
    pub(crate) fn send(&mut self, at: At, markers: Markers) {
        let producer = (markers.producer_id, markers.epoch);
        let waiting = Waiting {
            epoch: at.epoch,
            producer,
            ends_epoch: markers.ends_epoch,
            commit: markers.commit,
            partitions: markers.partitions,
        };
        self.waiting.insert((at.partition, markers.id), waiting);
        self.due = true;
    }

    /// Forgets the markers of a shard.
    pub(crate) fn forget(&mut self, partition: i32) {
        self.waiting.retain(|(shard, _), _| *shard != partition);
        for sent in self.calls.values_mut() {
            sent.retain(|((shard, _), _)| *shard != partition);
        }
    }

    /// Takes back markers that were not written.
    fn again(&mut self, key: Key, markers: Waiting) {
        self.waiting
            .entry(key)
            .and_modify(|waiting| {
                if waiting.producer == markers.producer && waiting.epoch == markers.epoch {
                    waiting.partitions.extend(markers.partitions.iter().cloned());
                }
            })
            .or_insert(markers);
    }

    /// Takes back all markers that were sent to a broker, and begins its backoff.
    fn failed(&mut self, broker: i32, io: &mut DynIo<'_>) {
        for (key, markers) in self.calls.remove(&broker).into_iter().flatten() {
            self.again(key, markers);
        }
        self.rest(broker, io);
    }

    fn rest(&mut self, broker: i32, io: &mut DynIo<'_>) {
        self.resting.insert(broker);
        let backoff = io.cfg.retry_backoff;
        io.fx.set_timer(timer(broker), backoff, backoff.times(2));
    }

    /// Sends the markers that can be sent. Returns the deleted partitions, by transaction.
    fn pump(&mut self, leader: impl Fn(&Str, i32) -> Leader, io: &mut DynIo<'_>) -> Vec<(Key, Waiting)> {
        let mut to_send: BTreeMap<i32, Vec<(Key, Waiting)>> = BTreeMap::new();
        let mut gone = Vec::new();
        let mut leaderless = false;
        for (key, waiting) in &mut self.waiting {
            let mut by_leader: BTreeMap<i32, BTreeSet<Partition>> = BTreeMap::new();
            let mut lost = BTreeSet::new();
            waiting.partitions.retain(|partition| {
                let destination = match leader(&partition.0, partition.1) {
                    Leader::Broker(broker) if self.calls.contains_key(&broker) || self.resting.contains(&broker) => {
                        return true;
                    }
                    Leader::Nobody => {
                        leaderless = true;
                        return true;
                    }
                    Leader::Broker(broker) => by_leader.entry(broker).or_default(),
                    Leader::Gone => &mut lost,
                };
                destination.insert(partition.clone());
                false
            });
            let part = |partitions| (key.clone(), Waiting { partitions, ..*waiting });
            if !lost.is_empty() {
                gone.push(part(lost));
            }
            for (broker, partitions) in by_leader {
                to_send.entry(broker).or_default().push(part(partitions));
            }
        }
        self.waiting.retain(|_, waiting| !waiting.partitions.is_empty());
        if leaderless {
            let backoff = io.cfg.retry_backoff;
            io.fx.set_timer(timer(LEADERLESS), backoff, backoff.times(2));
        }
        for (broker, markers) in to_send {
            let body = request(&markers).into();
            let called = io.net.call(io.fx, NodeId(broker as u32), lanes::MARKERS, VERSION, body);
            self.calls.insert(broker, markers);
            if called {
                let timeout = io.cfg.request_timeout.times(2);
                io.fx.set_timer(timer(broker), timeout, timeout);
            } else {
                self.failed(broker, io);
            }
        }
        gone
    }
}

fn timer(broker: i32) -> TimerId {
    TimerId { class: timers::TRANSACTION_MARKERS, index: (broker + 1) as u32 }
}

fn request(markers: &[(Key, Waiting)]) -> WriteTxnMarkersRequest {
    let marker = |(_, waiting): &(Key, Waiting)| {
        let mut topics: Vec<WritableTxnMarkerTopic> = Vec::new();
        for (topic, partition) in &waiting.partitions {
            match topics.last_mut().filter(|last| last.name == *topic) {
                Some(last) => last.partition_indexes.push(*partition),
                None => {
                    topics.push(WritableTxnMarkerTopic { name: topic.clone(), partition_indexes: vec![*partition] });
                }
            }
        }
        WritableTxnMarker {
            producer_id: waiting.producer.0,
            producer_epoch: waiting.producer.1,
            transaction_result: waiting.commit,
            topics,
            coordinator_epoch: waiting.epoch,
            ends_epoch: waiting.ends_epoch,
        }
    };
    WriteTxnMarkersRequest { markers: markers.iter().map(marker).collect() }
}

/// The errors of an answer, by producer and partition.
fn errors(response: &WriteTxnMarkersResponse) -> BTreeMap<(i64, &Str, i32), ErrorCode> {
    let mut errors = BTreeMap::new();
    for marker in &response.markers {
        for topic in &marker.topics {
            for partition in &topic.partitions {
                let key = (marker.producer_id, &topic.name, partition.partition_index);
                errors.insert(key, ErrorCode::from_code(partition.error_code));
            }
        }
    }
    errors
}

impl Runtime<Transactions> {
    /// Sends the markers that can be sent. `leader` says who leads a partition.
    pub fn send_markers<D: Disk, F: Fx>(
        &mut self,
        leader: impl Fn(&Str, i32) -> Leader,
        replicas: &mut Replicas,
        io: &mut Io<'_, D, F>,
    ) {
        erase!(io);
        while mem::take(&mut self.shared.sender.due) {
            for (key, gone) in self.shared.sender.pump(&leader, io) {
                for partition in gone.partitions.iter() {
                    self.marked(&key, &gone, partition, replicas, io);
                }
            }
        }
    }

    /// Whether there is something to send.
    pub fn has_markers_due(&self) -> bool {
        self.shared.sender.due
    }

    /// Handles the answer to a WriteTxnMarkers that was sent to a broker.
    pub fn on_markers_answered<D: Disk, F: Fx>(
        &mut self,
        broker: i32,
        body: &ResponseBody,
        replicas: &mut Replicas,
        io: &mut Io<'_, D, F>,
    ) {
        erase!(io);
        let ResponseBody::WriteTxnMarkers(response) = body else { return self.on_markers_failed(broker, io) };
        let Some(sent) = self.shared.sender.calls.remove(&broker) else { return };
        io.fx.cancel_timer(timer(broker));
        self.shared.sender.due = true;
        let errors = errors(response);
        let mut failed = false;
        for (key, mut markers) in sent {
            let mut given_up = false;
            for partition in mem::take(&mut markers.partitions) {
                match errors.get(&(markers.producer.0, &partition.0, partition.1)) {
                    Some(ErrorCode::None | ErrorCode::UnsupportedForMessageFormat) => {
                        self.marked(&key, &markers, &partition, replicas, io);
                    }
                    // Another coordinator has taken over, and sends what is to be sent.
                    Some(ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced) => given_up = true,
                    Some(_) | None => {
                        markers.partitions.insert(partition);
                    }
                }
            }
            if !given_up && !markers.partitions.is_empty() {
                failed = true;
                self.shared.sender.again(key, markers);
            }
        }
        if failed {
            self.shared.sender.rest(broker, io);
        }
    }

    /// Handles a WriteTxnMarkers that will not be answered.
    pub fn on_markers_failed<D: Disk, F: Fx>(&mut self, broker: i32, io: &mut Io<'_, D, F>) {
        erase!(io);
        self.shared.sender.failed(broker, io);
        self.shared.sender.due = true;
    }

    /// Handles timers of class `TRANSACTION_MARKERS`: a broker has not answered in time, or has rested.
    pub fn on_markers_timer<D: Disk, F: Fx>(&mut self, id: TimerId, io: &mut Io<'_, D, F>) {
        erase!(io);
        let broker = id.index as i32 - 1;
        self.shared.sender.due = true;
        if self.shared.sender.calls.contains_key(&broker) {
            io.net.abandon(io.fx, NodeId(broker as u32), lanes::MARKERS);
            self.shared.sender.failed(broker, io);
        } else {
            self.shared.sender.resting.remove(&broker);
        }
    }

    fn marked(
        &mut self,
        (shard, id): &Key,
        markers: &Waiting,
        (topic, partition): &Partition,
        replicas: &mut Replicas,
        io: &mut DynIo<'_>,
    ) {
        let Some(found) = self.shards.get_mut(shard).filter(|found| found.epoch == markers.epoch) else { return };
        let at = found.at();
        let state = &mut found.state;
        let steps = step(at, &mut self.shared, io, |cx, out| {
            state.marked(id, markers.producer, topic, *partition, cx, out);
        });
        self.perform(*shard, steps, replicas, io);
    }
}
