//! What an application hands to its client library, and what it gets back.
//!
//! Observations are the library's own account, so they cannot show that it has changed or dropped something. Calls are not part
//! of the trace: an application lists those of a step, and the checks read the list after it.

use tribunal_client::{ConsumerRecord, Delivery, DynClientIo, Producer, ProducerRecord, Sender};
use tribunal_model::{AppCall, AppEvent};
pub use tribunal_oracles::{ClientCall, Content};

/// What an application waits for, and the events of its last step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Waiting {
    call: Option<AppCall>,
    pub(crate) events: Vec<AppEvent>,
}

impl Waiting {
    #[inline]
    pub(super) fn waits_in(&mut self, call: Option<AppCall>) {
        if std::mem::replace(&mut self.call, call) != call {
            self.events.push(AppEvent::WaitsIn(call));
        }
    }
}

pub(super) fn polled(record: &ConsumerRecord) -> ClientCall {
    let content = Content::new(&record.key, &record.value, Some(&record.headers), Some(record.timestamp));
    ClientCall::Polled { partition: record.partition, offset: record.offset, content }
}

pub(super) fn delivered(delivery: Delivery) -> ClientCall {
    let (place, timestamp) = delivery.result.ok().map(|at| ((at.partition, at.offset), at.timestamp)).unzip();
    ClientCall::Delivered { id: delivery.id.0, place, timestamp }
}

/// Sends a record. Returns its id if the producer has accepted it.
pub(super) fn send(
    producer: &mut Producer,
    record: ProducerRecord,
    calls: &mut Vec<ClientCall>,
    io: &mut DynClientIo<'_>,
) -> Option<u64> {
    let content = Content::new(&record.key, &record.value, Some(&record.headers), record.timestamp);
    let partition = record.partition;
    let id = producer.send_blocking(record, Sender::Thread, io).ok()?.0;
    calls.push(ClientCall::Sent { id, partition, content });
    Some(id)
}
