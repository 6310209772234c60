//! Who leads the metadata quorum, and the controller of the broker that does.

use bytes::BytesMut;
use tribunal_common::{Answer, DynIo, Fx, Io, lanes};
use tribunal_contract::{ConnId, Disk};
use tribunal_controller::{Controller, MetadataWriter, not_controller};
use tribunal_protocol::{Bytes, MetadataRecord, RequestBody};
use tribunal_quorum::Quorum;

use crate::forward::Forwarder;
use crate::parts::Parts;

impl Parts {
    /// Serves a request for the active controller: here if this node is it, or by forwarding if a client sent it.
    pub(crate) fn controller_request(
        &mut self,
        conn: ConnId,
        version: i16,
        body: RequestBody,
        io: &mut DynIo<'_>,
    ) -> Answer {
        if let Some(controller) = &mut self.controller {
            return controller.on_request(conn, version, body, &mut Writer(&mut self.quorum), io);
        }
        if is_clients(conn) && Forwarder::forwards(&body) {
            return self.forwarder.forward(conn, version, body, self.leader, io);
        }
        match not_controller(version, &body) {
            Some(refusal) => Answer::Now(refusal),
            None => Answer::Close,
        }
    }

    pub(crate) fn ask_for_producer_ids(&mut self, io: &mut DynIo<'_>) {
        if let Some(request) = self.producer_ids.request(io.cfg.node_id, self.replicas.broker_epoch()) {
            self.forwarder.ask(0, request.into(), self.leader, io);
        }
    }

    /// Tells the parts who leads the quorum, and activates or deactivates this node's controller.
    pub(crate) fn follow_quorum(&mut self, io: &mut DynIo<'_>) {
        let active = self.quorum.is_active() && self.applied >= self.quorum.high_watermark();
        if self.controller.is_none() && active {
            let epoch = self.quorum.epoch();
            self.controller = Some(Controller::activate(&self.image, epoch, &mut Writer(&mut self.quorum), io));
        } else if self.controller.is_some()
            && !self.quorum.is_active()
            && let Some(controller) = self.controller.take()
        {
            controller.deactivate(io);
        }
        // The controller only answers what this node has applied. If the metadata log cannot be read, it answers
        // nothing.
        let committed = self.quorum.high_watermark().min(self.applied);
        if committed != self.committed {
            self.committed = committed;
            if let Some(controller) = &mut self.controller {
                controller.on_committed(committed, io);
            }
        }
        let leader = self.quorum.leader();
        if leader != self.leader {
            self.leader = leader;
            self.replicas.set_controller(leader, io);
            self.lifecycle.set_controller(leader, io);
            self.forwarder.set_controller(leader, io);
        }
        if self.replicas.may_open_logs() {
            self.lifecycle.may_register(self.leader, io);
        }
        self.lifecycle.set_applied(self.applied - 1);
        if let Some(epoch) = self.lifecycle.take_new_epoch() {
            self.replicas.set_broker_epoch(epoch);
        }
    }
}

/// Whether the connection is a client's, and was not opened by a broker to call the controller.
pub(crate) fn is_clients(conn: ConnId) -> bool {
    !matches!(conn.lane, lanes::LIFECYCLE | lanes::CONTROL | lanes::FORWARD)
}

/// The metadata log for the controller to write to.
pub(crate) struct Writer<'a>(pub(crate) &'a mut Quorum);

impl MetadataWriter for Writer<'_> {
    fn next_offset(&self) -> i64 {
        self.0.log_end()
    }

    fn append<D: Disk, F: Fx>(&mut self, records: &[MetadataRecord], io: &mut Io<'_, D, F>) -> Option<i64> {
        let encoded: Vec<(Option<Bytes>, Bytes)> = records.iter().map(|record| (None, encode(record))).collect();
        self.0.append(&encoded, io)
    }
}

/// The version in which a record is written at this broker's metadata version (Kafka 4.1, with KIP-966).
fn record_version(record: &MetadataRecord) -> i16 {
    match record {
        MetadataRecord::RegisterBroker(_) => 3,
        MetadataRecord::Partition(_) | MetadataRecord::PartitionChange(_) => 2,
        MetadataRecord::BrokerRegistrationChange(_) => 2,
        _ => 0,
    }
}

pub(crate) fn encode(record: &MetadataRecord) -> Bytes {
    let version = record_version(record);
    let mut out = BytesMut::with_capacity(record.encoded_size(version) + 3);
    record.encode(version, &mut out).expect("the controller writes only fields of the version it writes");
    out.freeze()
}
