//! Sending of batches.

use bytes::Bytes;
use tribunal_contract::NodeId;
use tribunal_protocol::Uuid;
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_records::{Batch, Compression};

use crate::io::DynClientIo;
use crate::producer::examined::Examined;
use crate::producer::identity::Identity;
use crate::producer::queue::{Gate, Queue};
use crate::producer::transaction::Transactor;
use crate::producer::{Call, Flying, Producer};
use crate::{Acks, ProducerConfig, versions};

/// The number of batches of a partition that a leader recognizes when they are sent again.
const MAX_IN_FLIGHT: u16 = 5;

/// In a longer list, partitions behind a broker that takes no request are not looked at.
const MANY_READY: usize = 64;

impl Producer {
    /// Sends all batches that may be sent to brokers that are connected and have room.
    pub(super) fn send_batches(&mut self, io: &mut DynClientIo<'_>) {
        while let Some(node) = self.next_destination(io) {
            self.send_to(node, io);
        }
    }

    /// A broker to which a batch can be sent now. Opens connections that are missing, and asks for missing leaders.
    fn next_destination(&mut self, io: &mut DynClientIo<'_>) -> Option<NodeId> {
        let mut examined = std::mem::take(&mut self.examined);
        if examined.lacks_leader {
            self.refresh.want();
        }
        if let Some(&leader) = examined.leaders.iter().find(|&&leader| self.takes_request(leader, io)) {
            return Some(leader);
        }
        while let Some(&slot) = self.ready.get(examined.len) {
            if let Some(leader) = self.examine(slot, &mut examined, io) {
                return Some(leader);
            }
        }
        if self.ready.len() > MANY_READY {
            self.examined = examined;
        }
        None
    }

    /// Examines the listed partition that follows the `examined` ones, and returns its leader if its batch can be sent now.
    /// The partition leaves the list if it is found to have nothing to send, and else joins the examined ones.
    fn examine(&mut self, slot: u32, examined: &mut Examined, io: &mut DynClientIo<'_>) -> Option<NodeId> {
        let leader = self.metadata.slot(slot).leader;
        let is_leader_known_to_be_busy = leader.is_some() && leader == examined.busy_leader;
        if is_leader_known_to_be_busy {
            examined.len += 1;
            return None;
        }
        let queue = &mut self.queues[slot as usize];
        if !may_send(slot, queue, &self.config, (&self.identity, self.transactor.as_deref())) {
            queue.listed = false;
            self.ready.remove(examined.len);
            return None;
        }
        examined.len += 1;
        let Some(leader) = leader else {
            examined.lacks_leader = true;
            self.refresh.want();
            return None;
        };
        if self.takes_request(leader, io) {
            return Some(leader);
        }
        if self.ready.len() > MANY_READY {
            examined.waits_for(leader);
        } else {
            // In a short list it costs little to look at every partition.
            examined.busy_leader = None;
        }
        None
    }

    /// Whether a request can be sent to a broker now. Opens a connection if there is none.
    fn takes_request(&mut self, broker: NodeId, io: &mut DynClientIo<'_>) -> bool {
        self.links.ready(io.fx, broker, usize::from(self.config.max_in_flight.max(1)))
    }

    /// Sends one request to `node`, with at most one batch of each ready partition that it leads.
    fn send_to(&mut self, node: NodeId, io: &mut DynClientIo<'_>) {
        // A newer version would add the partitions to the transaction.
        let by_name = self.transactor.as_ref().is_some_and(|transactor| !transactor.is_implicit());
        let version = if by_name { versions::PRODUCE_IN_ANNOUNCED } else { versions::PRODUCE };
        let mut topic_data: Vec<TopicProduceData> = Vec::new();
        let mut flying: Vec<Flying> = Vec::new();
        let mut size = 0;
        // This loop visits each listed partition once. Partitions that keep their place keep their order, and those
        // with more batches move to the end.
        for _ in 0..self.ready.len() {
            let Some(slot) = self.ready.pop_front() else { break };
            let queue = &mut self.queues[slot as usize];
            let next = queue.batches.front().map_or(0, |batch| batch.size());
            let fits = flying.is_empty() || size + next <= self.config.max_request_size as usize;
            let goes = self.metadata.slot(slot).leader == Some(node)
                && may_send(slot, queue, &self.config, (&self.identity, self.transactor.as_deref()))
                && fits;
            let Some(mut batch) = (if goes { queue.batches.pop_front() } else { None }) else {
                self.ready.push_back(slot);
                continue;
            };
            queue.listed = false;
            size += next;
            let first = batch.first();
            let sent_to = self.metadata.id_partition(slot);
            if let Some(current) = self.identity.known() {
                let (count, is_clear) = (batch.records.len(), queue.is_clear());
                batch.sequence.get_or_insert_with(|| queue.sequences.number(current, first, count, is_clear));
                queue.sequences.sent(first);
                queue.topic = sent_to.topic;
            }
            let partition = PartitionProduceData {
                index: sent_to.partition,
                records: Some(compressed(batch.seal(), self.compression)),
            };
            let name = &self.metadata.topic(self.metadata.slot(slot).topic).name;
            let topic_id = if by_name { Uuid::ZERO } else { sent_to.topic };
            match topic_data.iter_mut().find(|topic| topic.topic_id == topic_id && (!by_name || topic.name == *name)) {
                Some(topic) => topic.partition_data.push(partition),
                None => topic_data.push(TopicProduceData {
                    // The connection may choose a version without topic ids.
                    name: name.clone(),
                    topic_id,
                    partition_data: vec![partition],
                }),
            }
            queue.in_flight += 1;
            flying.push(Flying { slot, sent_to, first, batch: Some(batch) });
            self.gate_next(slot, io);
        }
        if let Some(transactor) = &mut self.transactor {
            transactor.sent();
        }
        let request = ProduceRequest {
            transactional_id: self.transactor.as_ref().map(|transactor| transactor.id().clone()),
            acks: self.config.acks.code(),
            timeout_ms: i32::try_from(self.config.net.request_timeout.as_millis()).unwrap_or(i32::MAX),
            topic_data,
        };
        if self.config.acks == Acks::None {
            self.links.send_unanswered(io.fx, node, version, request.into());
            for flying in flying {
                self.sent_for_good(flying, io);
            }
        } else {
            self.links.send(io.fx, node, version, request.into(), Call::Produce(flying));
        }
    }
}

/// The queue keeps the plain batch, which may have to be split or renumbered.
fn compressed(batch: Bytes, codec: Compression) -> Bytes {
    match codec {
        Compression::None => batch,
        _ => Batch::validated(batch).expect("the producer has built the batch").compressed(codec).bytes,
    }
}

/// Whether the first batch of a queue may be sent. With a single request in flight, a partition sends nothing while a
/// batch of it is in flight, even if its leader has moved. This keeps the order of records.
fn may_send(
    slot: u32,
    queue: &Queue,
    config: &ProducerConfig,
    (identity, transactor): (&Identity, Option<&Transactor>),
) -> bool {
    let Some(first) = queue.batches.front().filter(|_| queue.gate == Gate::Open) else { return false };
    if transactor.is_some_and(|transactor| !transactor.may_send(slot)) {
        return false;
    }
    if config.max_in_flight <= 1 && queue.in_flight > 0 {
        return false;
    }
    let allowed = || queue.sequences.allow(first.sequence.is_some(), first.first());
    !config.is_idempotent() || identity.known().is_some() && queue.in_flight < MAX_IN_FLIGHT && allowed()
}
