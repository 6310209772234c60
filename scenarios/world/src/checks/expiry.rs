//! Tells the invariants which producers a broker may have expired.

use tribunal_contract::Time;
use tribunal_model::Invariants;
use tribunal_protocol::RequestBody;
use tribunal_protocol::messages::ProduceRequest;
use tribunal_records::BatchHeader;
use tribunal_sim::Step;

use crate::node::Node;

/// A request reaches a broker. No producer expires before the first search for silent ones, which most runs never reach.
#[inline]
pub(crate) fn note_request(invariants: &mut Invariants, step: &Step<'_, Node>, body: &RequestBody) {
    let (Node::Broker(broker), RequestBody::Produce(request)) = (step.machine, body) else { return };
    if step.at.since(Time(0)) < broker.config().producer_id_expiration_check {
        return;
    }
    invariants.set_producer_expiration(broker.config().producer_id_expiration);
    note_batches(invariants, request, step.clock);
}

/// A producer's silence counts from the timestamps of its batches, which may be older than the broker's `clock`.
pub(crate) fn note_batches(invariants: &mut Invariants, request: &ProduceRequest, clock: Time) {
    for data in request.topic_data.iter().flat_map(|topic| &topic.partition_data) {
        if let Some(header) = data.records.as_ref().and_then(|bytes| BatchHeader::parse(bytes).ok()) {
            invariants.on_batch(data.index, &header, clock);
        }
    }
}
