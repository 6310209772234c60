//! Timeouts of records: `delivery.timeout.ms`, and `max.block.ms` while their topic is unknown.

use tribunal_common::timers;
use tribunal_contract::{Effects, Span, TimerId};
use tribunal_protocol::ErrorCode;

use super::{Call, Producer};
use crate::io::DynClientIo;
use crate::limits::DELIVERY_TICKS;
use crate::producer::batch::Batch;
use crate::producer::queue::Gate;

impl Producer {
    /// Ages the batches of a partition by a quarter of the delivery timeout.
    pub(super) fn tick(&mut self, slot: u32, io: &mut DynClientIo<'_>) {
        let queue = &mut self.queues[slot as usize];
        if std::mem::take(&mut queue.expires_after) > Span::ZERO {
            io.fx.cancel_timer(TimerId { class: timers::PRODUCER_EXPIRY, index: slot });
        }
        let expired = self.take_expired(slot, 1, io);
        let queue = &mut self.queues[slot as usize];
        queue.ticked = (!queue.is_idle()).then_some(io.now);
        if queue.ticked.is_some() {
            set_tick(self.config.delivery_timeout, slot, io);
        }
        self.fail_expired(slot, expired, io);
    }

    /// Fails the batches of a partition whose delivery timeout ends between two ticks.
    pub(super) fn expire(&mut self, slot: u32, io: &mut DynClientIo<'_>) {
        let expired = self.take_expired(slot, 0, io);
        self.fail_expired(slot, expired, io);
    }

    /// Adds `ticks` to the age of each batch, and removes those that have expired. Sets the expiry timer for the next one.
    fn take_expired(&mut self, slot: u32, ticks: u8, io: &mut DynClientIo<'_>) -> Vec<Batch> {
        let queue = &mut self.queues[slot as usize];
        let (passed, mut next, mut expired) = (queue.expires_after, None, Vec::new());
        let mut is_expired = |batch: &mut Batch| {
            batch.age += ticks;
            let is_last_part = batch.age == DELIVERY_TICKS && batch.delay > passed;
            if is_last_part {
                next = Some(batch.delay.min(next.unwrap_or(batch.delay)));
            }
            batch.age >= DELIVERY_TICKS && !is_last_part
        };
        if queue.in_flight > 0 {
            for call in self.links.calls_mut() {
                let Call::Produce(flying) = call else { continue };
                for flying in flying.iter_mut().filter(|flying| flying.slot == slot) {
                    if let Some(mut batch) = flying.batch.take_if(&mut is_expired) {
                        batch.maybe_appended = true;
                        expired.push(batch);
                    }
                }
            }
        }
        // Retried batches may be out of the order of age, so every batch is examined.
        for _ in 0..queue.batches.len() {
            let Some(mut batch) = queue.batches.pop_front() else { break };
            if is_expired(&mut batch) {
                expired.push(batch);
            } else {
                queue.batches.push_back(batch);
            }
        }
        queue.expires_after = next.unwrap_or_default();
        if let Some(next) = next {
            io.fx.set_timer(TimerId { class: timers::PRODUCER_EXPIRY, index: slot }, next - passed, next - passed);
        }
        expired
    }

    fn fail_expired(&mut self, slot: u32, expired: Vec<Batch>, io: &mut DynClientIo<'_>) {
        let queue = &mut self.queues[slot as usize];
        if queue.batches.is_empty() {
            queue.gate = Gate::Empty;
        }
        for batch in expired {
            self.give_up(slot, batch, ErrorCode::RequestTimedOut, io);
        }
        self.settle(slot);
    }

    /// Ages the records of an unknown topic by a quarter of `max.block.ms`.
    pub(super) fn tick_waiting(&mut self, topic: u32, io: &mut DynClientIo<'_>) {
        let state = &mut self.topics[topic as usize];
        for waiting in &mut state.waiting {
            waiting.age += 1;
        }
        while let Some(waiting) = self.topics[topic as usize].waiting.pop_front_if(|w| w.age >= DELIVERY_TICKS) {
            self.fail_waiting(waiting, ErrorCode::RequestTimedOut, io);
        }
        let state = &mut self.topics[topic as usize];
        state.ticking = !state.waiting.is_empty();
        if state.ticking {
            set_tick(self.config.max_block, self.metadata.topic(topic).own_slot, io);
        }
    }
}

pub(super) fn set_tick(timeout: Span, slot: u32, io: &mut DynClientIo<'_>) {
    let part = Span::from_nanos(timeout.as_nanos() / u64::from(DELIVERY_TICKS));
    io.fx.set_timer(TimerId { class: timers::PRODUCER_DELIVERY, index: slot }, part, part);
}
