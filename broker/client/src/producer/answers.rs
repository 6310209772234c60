//! The outcome of requests, and deliveries.

use std::collections::VecDeque;

use tribunal_common::{ClientObs, Obs, timers};
use tribunal_contract::{Effects, NodeId, TimerId};
use tribunal_protocol::messages::metadata_response::MetadataResponse;
use tribunal_protocol::messages::produce_response::{PartitionProduceResponse, ProduceResponse};
use tribunal_protocol::{ErrorCode, ResponseBody, Uuid};

use crate::io::DynClientIo;
use crate::producer::batch::Batch;
use crate::producer::identity::ProducerId;
use crate::producer::queue::{Gate, Queue};
use crate::producer::sequence::OutOfOrder;
use crate::producer::transaction::Transactor;
use crate::producer::verdict::{self, Verdict};
use crate::producer::{Call, Delivery, DeliveryError, Flying, Producer, RecordMetadata, Waiting, observe_unplaced};
use crate::{RecordId, backoff, limits};

impl Producer {
    /// Handles the answer to `call`.
    pub(super) fn answered(&mut self, node: NodeId, call: Call, body: ResponseBody, io: &mut DynClientIo<'_>) {
        match (call, body) {
            (Call::Metadata, ResponseBody::Metadata(response)) => self.on_metadata(node, &response, io),
            (Call::Produce(flying), ResponseBody::Produce(response)) => self.on_produce(flying, &response, io),
            (Call::InitProducerId, ResponseBody::InitProducerId(response)) => {
                if self.identity.answered(&self.config.net, node, &response, io.fx) {
                    self.open_all();
                }
            }
            (Call::Transaction(call), body) => {
                if !self.transaction_answered(call, &body, io) {
                    let mut lost = self.links.abandon(io.fx, node);
                    lost.push_front(Call::Transaction(call));
                    self.lost(node, lost, io);
                }
            }
            (call, _) => {
                // The answers are out of order, so no other answer on this connection can be trusted.
                let mut lost = self.links.abandon(io.fx, node);
                lost.push_front(call);
                self.lost(node, lost, io);
            }
        }
    }

    /// Handles the loss of the connection to `node`, with the requests in flight on it, oldest first.
    pub(super) fn lost(&mut self, node: NodeId, calls: VecDeque<Call>, io: &mut DynClientIo<'_>) {
        self.refresh.failed(&self.config.net, node, io.fx);
        self.refresh.want();
        self.identity.failed(&self.config.net, node, io.fx);
        for call in calls {
            let flying = match call {
                Call::Produce(flying) => flying,
                Call::Transaction(call) => {
                    self.transaction_lost(call, io);
                    continue;
                }
                Call::Metadata | Call::InitProducerId => continue,
            };
            for flying in flying {
                let slot = flying.slot;
                if let Some((slot, batch)) = self.landed(flying) {
                    self.retry(slot, batch, ErrorCode::NetworkException, false, io);
                }
                self.settle(slot);
            }
        }
    }

    fn on_metadata(&mut self, node: NodeId, response: &MetadataResponse, io: &mut DynClientIo<'_>) {
        if !self.refresh.answered(&self.config.net, node, response, &mut self.metadata, io.fx) {
            return;
        }
        self.queues.resize_with(self.metadata.slots().len(), Queue::default);
        // A transaction fails instead, because only its coordinator can begin another epoch.
        if self.transactor.is_none() {
            self.count_anew();
        }
        for topic in 0..self.topics.len() as u32 {
            self.place_waiting(topic, io);
        }
    }

    /// Prepares the sequence numbers of topics that were deleted and created again for the new logs.
    fn count_anew(&mut self) {
        for slot in 0..self.queues.len() as u32 {
            let queue = &mut self.queues[slot as usize];
            if !queue.topic.is_zero() && queue.topic != self.metadata.id_partition(slot).topic {
                queue.topic = Uuid::ZERO;
                queue.sequences.lost_log();
                self.settle(slot);
            }
        }
    }

    /// Chooses partitions for the records of a topic that waited for metadata.
    fn place_waiting(&mut self, topic: u32, io: &mut DynClientIo<'_>) {
        let error = self.metadata.topic(topic).error;
        for _ in 0..self.topics[topic as usize].waiting.len() {
            let Some(waiting) = self.topics[topic as usize].waiting.pop_front() else { break };
            if error.is_error() && !error.is_retriable() {
                self.fail_waiting(waiting, error, io);
            } else if !self.place(topic, waiting.id, &waiting.record, waiting.memory, io) {
                self.topics[topic as usize].waiting.push_back(waiting);
                self.refresh.want();
            }
        }
    }

    fn on_produce(&mut self, flying: Vec<Flying>, response: &ProduceResponse, io: &mut DynClientIo<'_>) {
        let mut flying = VecDeque::from(flying);
        for topic in &response.responses {
            for partition in &topic.partition_responses {
                // Brokers answer in the order of the request, so the first batch usually matches.
                let is_topic = |flying: &Flying| match topic.topic_id.is_zero() {
                    // An answer of a version before topic ids.
                    true => self.metadata.topic(self.metadata.slot(flying.slot).topic).name == topic.name,
                    false => flying.sent_to.topic == topic.topic_id,
                };
                let at =
                    flying.iter().position(|flying| flying.sent_to.partition == partition.index && is_topic(flying));
                if let Some(answered) = at.and_then(|at| flying.remove(at)) {
                    self.on_partition(answered, partition, io);
                }
            }
        }
        for unanswered in flying {
            let slot = unanswered.slot;
            if let Some((slot, mut batch)) = self.landed(unanswered) {
                batch.maybe_appended = true;
                self.give_up(slot, batch, ErrorCode::UnknownServerError, io);
            }
            self.settle(slot);
        }
    }

    fn on_partition(&mut self, flying: Flying, answer: &PartitionProduceResponse, io: &mut DynClientIo<'_>) {
        let slot = flying.slot;
        let partition = flying.sent_to;
        let error = ErrorCode::from_code(answer.error_code);
        let leader = &answer.current_leader;
        // If the topic was deleted and created again in the meantime, its leader epochs began anew and the hint does
        // not apply.
        let is_current = self.metadata.id_partition(slot) == partition;
        let moved = is_current && self.metadata.hint(slot, leader.leader_id, leader.leader_epoch);
        let landed = self.landed(flying);
        // A replaced leader that is cut off gets no transaction confirmed, and answers only these errors.
        let is_unconfirmed = self.transactor.is_some()
            && matches!(error, ErrorCode::ConcurrentTransactions | ErrorCode::NotEnoughReplicas);
        if is_unconfirmed || error.is_error() && verdict::of(error) == (Verdict::Retry { refresh: true }) {
            self.refresh.want();
        }
        let Some((slot, batch)) = landed else { return self.settle(slot) };
        if error.is_error() {
            self.refused(slot, batch, answer, moved, io);
            return self.settle(slot);
        }
        let sequences = &mut self.queues[slot as usize].sequences;
        match batch.sequence {
            Some(sequence) if is_current => sequences.acknowledged(sequence, batch.first(), batch.records.len()),
            // The answer says nothing about the log of the topic that was created since.
            Some(_) => sequences.settled(batch.first()),
            None => {}
        }
        for (index, &(id, timestamp)) in batch.records.iter().enumerate() {
            let offset = answer.base_offset + index as i64;
            io.fx.observe(Obs::Client(ClientObs::Acknowledged { id: id.0, partition, offset }));
            let timestamp = if answer.log_append_time_ms >= 0 { answer.log_append_time_ms } else { timestamp };
            self.deliver(id, Ok(RecordMetadata { partition, offset, timestamp }));
        }
        self.release(batch.charge);
        self.settle(slot);
    }

    /// Handles a broker's error for a batch.
    fn refused(
        &mut self,
        slot: u32,
        mut batch: Batch,
        answer: &PartitionProduceResponse,
        moved: bool,
        io: &mut DynClientIo<'_>,
    ) {
        let error = ErrorCode::from_code(answer.error_code);
        batch.maybe_appended |= !verdict::proves_absence(error);
        if verdict::is_of_number(error) && batch.sequence.is_some() {
            let avoids_copies = self.transactor.is_none() && !self.config.renumbers_at_once;
            let may_be_in_log = batch.maybe_appended && avoids_copies;
            let is_doubtful = may_be_in_log && !self.has_longest_backoff(&batch);
            // A leader whose log began behind the batch refuses it too, and has the later ones. New numbers would repeat them.
            let may_be_deleted = may_be_in_log && answer.log_start_offset > 0;
            let queue = &mut self.queues[slot as usize];
            let first = batch.first();
            let is_first = queue.batches.iter().all(|other| other.sequence.is_none() || other.first() > first);
            // A broker that lags behind may refuse for the deleted topic, while the current one has the batch. With a new
            // number it would have it twice.
            if is_first && batch.maybe_appended && !is_doubtful && queue.sequences.is_new_log() {
                return self.give_up(slot, batch, error, io);
            }
            return match queue.sequences.out_of_order(
                first,
                is_first,
                batch.sequence.filter(|_| is_doubtful || may_be_deleted),
            ) {
                // Only the coordinator can begin another epoch, between two transactions.
                OutOfOrder::Renumber if self.transactor.is_some() => self.give_up(slot, batch, error, io),
                OutOfOrder::Doubt if is_doubtful => {
                    self.refresh.want();
                    self.retry(slot, batch, error, moved, io);
                }
                OutOfOrder::Doubt | OutOfOrder::Fail => self.give_up(slot, batch, error, io),
                OutOfOrder::Retry | OutOfOrder::Renumber => self.retry(slot, batch, error, moved, io),
            };
        }
        match verdict::of(error) {
            Verdict::Retry { .. } => self.retry(slot, batch, error, moved, io),
            Verdict::Fatal => self.give_up(slot, batch, error, io),
            // A leader does not recognize the halves of a batch that it has appended whole.
            Verdict::Split if batch.sequence.is_some() && batch.maybe_appended => self.give_up(slot, batch, error, io),
            Verdict::Split => {
                let Some(halves) = batch.split() else { return self.give_up(slot, batch, error, io) };
                self.observe_retry(slot, error, io);
                self.queues[slot as usize].sequences.split(halves[0].first(), halves[1].first());
                for half in halves {
                    self.queues[slot as usize].put_back(half);
                }
                self.open(slot);
            }
        }
    }

    /// Notes that a batch is no longer in flight, so that its partition can continue. Returns `None` if the batch has
    /// already expired.
    fn landed(&mut self, flying: Flying) -> Option<(u32, Batch)> {
        let queue = &mut self.queues[flying.slot as usize];
        queue.in_flight -= 1;
        queue.sequences.landed(flying.first);
        if queue.gate == Gate::Open {
            self.open(flying.slot);
        }
        Some((flying.slot, flying.batch?))
    }

    /// Delivers a batch that was sent with `acks=0`.
    pub(super) fn sent_for_good(&mut self, flying: Flying, io: &mut DynClientIo<'_>) {
        let partition = flying.sent_to;
        let Some((_, batch)) = self.landed(flying) else { return };
        for &(id, timestamp) in &batch.records {
            io.fx.observe(Obs::Client(ClientObs::Acknowledged { id: id.0, partition, offset: -1 }));
            self.deliver(id, Ok(RecordMetadata { partition, offset: -1, timestamp }));
        }
        self.release(batch.charge);
    }

    /// Retries a batch. The retry is immediate if the batch's leader is known to have moved.
    fn retry(&mut self, slot: u32, mut batch: Batch, error: ErrorCode, moved: bool, io: &mut DynClientIo<'_>) {
        let is_lost = error == ErrorCode::NetworkException;
        batch.maybe_appended |= is_lost;
        if self.transactor.as_deref().is_some_and(Transactor::is_giving_up) {
            return self.give_up(slot, batch, error, io);
        }
        let (base, max) = (self.config.net.retry_backoff, self.config.net.retry_backoff_max);
        if self.config.retries > u32::from(limits::MAX_ATTEMPTS) {
            batch.attempts = backoff::bump(batch.attempts, base, max);
        } else if u32::from(batch.attempts) < self.config.retries {
            batch.attempts += 1;
        } else {
            return self.give_up(slot, batch, error, io);
        }
        self.observe_retry(slot, if is_lost { ErrorCode::None } else { error }, io);
        let attempts = batch.attempts;
        self.queues[slot as usize].put_back(batch);
        if moved {
            self.open(slot);
        } else {
            self.queues[slot as usize].gate = Gate::BackingOff;
            let (min, max) = backoff::range(base, max, attempts);
            io.fx.set_timer(TimerId { class: timers::PRODUCER_BATCH, index: slot }, min, max);
        }
    }

    /// Whether another failure would not make the batch wait longer.
    fn has_longest_backoff(&self, batch: &Batch) -> bool {
        let net = &self.config.net;
        backoff::bump(batch.attempts, net.retry_backoff, net.retry_backoff_max) == batch.attempts
    }

    fn observe_retry(&mut self, slot: u32, error: ErrorCode, io: &mut DynClientIo<'_>) {
        let partition = self.metadata.id_partition(slot);
        io.fx.observe(Obs::Client(ClientObs::Retried { partition, error: error.code() }));
    }

    /// Fails a batch. If it was numbered, its partition's sequence numbers then have a hole.
    pub(super) fn give_up(&mut self, slot: u32, batch: Batch, code: ErrorCode, io: &mut DynClientIo<'_>) {
        if batch.sequence.is_some() {
            self.queues[slot as usize].sequences.gave_up(batch.first(), batch.maybe_appended);
        }
        if let Some(transactor) = &mut self.transactor {
            transactor.batch_failed(code);
        }
        self.fail(batch, code, io);
    }

    /// Fails the records that are not in flight, because their transaction will not commit.
    pub(super) fn give_up_waiting(&mut self, io: &mut DynClientIo<'_>) {
        for slot in 0..self.queues.len() as u32 {
            for batch in std::mem::take(&mut self.queues[slot as usize].batches) {
                self.give_up(slot, batch, ErrorCode::TransactionAbortable, io);
            }
            self.queues[slot as usize].gate = Gate::Empty;
        }
        self.give_up_blocked(io);
        for topic in 0..self.topics.len() {
            for waiting in std::mem::take(&mut self.topics[topic].waiting) {
                self.fail_waiting(waiting, ErrorCode::TransactionAbortable, io);
            }
        }
    }

    /// Begins an epoch that the coordinator has given. No batch is left from the one before.
    pub(super) fn begin_epoch(&mut self, producer: ProducerId) {
        self.identity.set(producer);
        for queue in &mut self.queues {
            queue.sequences.restart();
        }
    }

    /// Restarts the sequence numbers of a partition, if a hole requires it and nothing is in flight.
    pub(super) fn settle(&mut self, slot: u32) {
        let queue = &mut self.queues[slot as usize];
        if !queue.sequences.is_disturbed() {
            return;
        }
        let is_clear = queue.is_clear();
        if self.transactor.is_none() && queue.sequences.must_restart(is_clear) {
            // Another partition may have begun a new epoch in the meantime, which serves for this one too.
            if self.identity.known().is_some_and(|current| queue.sequences.counts_in(current)) {
                self.identity.bump();
            }
            queue.batches.iter_mut().for_each(|batch| batch.sequence = None);
            queue.sequences.restart();
        }
        if queue.gate == Gate::Open {
            self.open(slot);
        }
    }

    /// Fails all records of a batch.
    fn fail(&mut self, batch: Batch, code: ErrorCode, io: &mut DynClientIo<'_>) {
        let error = DeliveryError { code, definite: !batch.maybe_appended };
        for &(id, _) in &batch.records {
            self.report_failure(id, error, io);
        }
        self.release(batch.charge);
    }

    /// Fails a record that has no partition, and its transaction with it.
    pub(super) fn fail_waiting(&mut self, waiting: Waiting, code: ErrorCode, io: &mut DynClientIo<'_>) {
        if let Some(transactor) = &mut self.transactor {
            transactor.fail_transaction(code);
        }
        let topic = self.metadata.id_of(&waiting.record.topic);
        observe_unplaced(waiting.id, &waiting.record, topic, io);
        self.report_failure(waiting.id, DeliveryError { code, definite: true }, io);
        self.release(waiting.memory.taken());
    }

    pub(super) fn report_failure(&mut self, id: RecordId, error: DeliveryError, io: &mut DynClientIo<'_>) {
        let DeliveryError { code, definite } = error;
        io.fx.observe(Obs::Client(ClientObs::Failed { id: id.0, error: code.code(), definite }));
        self.deliver(id, Err(error));
    }

    fn deliver(&mut self, id: RecordId, result: Result<RecordMetadata, DeliveryError>) {
        self.deliveries.push_back(Delivery { id, result });
        self.undelivered -= 1;
    }

    pub(super) fn release(&mut self, charge: u64) {
        self.buffered -= charge;
        self.flushing &= self.undelivered > 0;
    }
}
