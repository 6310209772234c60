//! Transactions in the broker: the coordinator gets its requests, its ids, its markers' leaders and its answers here.

use tribunal_common::{Answer, DynIo, Fx, Io};
use tribunal_contract::{ConnId, Disk};
use tribunal_controller::{MetadataImage, NO_LEADER, TRANSACTION_VERSION};
use tribunal_coordinator::{Coordinator, Leader, TransactionCoordinator};
use tribunal_protocol::messages::WriteTxnMarkersRequest;
use tribunal_protocol::{RequestBody, Str};
use tribunal_replica::Replicas;

use crate::parts::Parts;
use crate::verify::{Verifier, Verifying};

impl Parts {
    /// A request for the transaction coordinator.
    pub(crate) fn transaction_request(
        &mut self,
        conn: ConnId,
        version: i16,
        body: RequestBody,
        io: &mut DynIo<'_>,
    ) -> Answer {
        self.supply_transactions(true);
        let answer = self.transactions.on_request(conn, version, body, &mut self.replicas, io);
        self.supply_transactions(false);
        self.ask_for_producer_ids(io);
        answer
    }

    /// Gives the transaction coordinator what it cannot know: the level of `transaction.version`, and a producer id if it
    /// has needed one, or if it may need one now.
    pub(crate) fn supply_transactions(&mut self, may_need_id: bool) {
        self.transactions.set_level(self.image.feature(TRANSACTION_VERSION));
        let Some(wanted) = self.transactions.lacks_id() else { return };
        if !wanted && !may_need_id {
            return;
        }
        match self.producer_ids.take() {
            Some(id) => self.transactions.give_id(id),
            None if wanted => self.producer_ids.want(),
            None => {}
        }
    }
}

impl Verifying for Parts {
    fn transaction_parts(&mut self) -> TransactionParts<'_> {
        TransactionParts {
            image: &self.image,
            replicas: &mut self.replicas,
            coordinator: &mut self.coordinator,
            transactions: &mut self.transactions,
            verifier: &mut self.verifier,
        }
    }
}

/// The parts of a broker that take part in transactions.
#[derive(Debug)]
pub struct TransactionParts<'a> {
    /// The committed metadata that the broker has applied.
    pub image: &'a MetadataImage,
    /// The partition replicas.
    pub replicas: &'a mut Replicas,
    /// The group coordinator, which gets the offsets of transactions.
    pub coordinator: &'a mut Coordinator,
    /// The transaction coordinator.
    pub transactions: &'a mut TransactionCoordinator,
    /// The requests that wait for the coordinator of their transaction.
    pub verifier: &'a mut Verifier,
}

impl TransactionParts<'_> {
    /// Sends markers to the leaders of their partitions.
    pub fn send_markers<D: Disk, F: Fx>(self, io: &mut Io<'_, D, F>) {
        self.transactions.send_markers(|topic, at| leader(self.image, topic, at), self.replicas, io);
    }

    /// Serves WriteTxnMarkers.
    pub fn write_markers<D: Disk, F: Fx>(
        self,
        conn: ConnId,
        request: WriteTxnMarkersRequest,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        let coordinator = &*self.coordinator;
        let refuse = |topic: &Str, partition: i32| coordinator.refuses_marker(topic, partition);
        let (answer, written) = self.replicas.write_txn_markers(conn, request, refuse, io);
        for marker in written {
            self.coordinator.marker_written(&marker, self.replicas, io);
        }
        answer
    }
}

/// The leader of a partition, according to the metadata.
fn leader(image: &MetadataImage, topic: &Str, partition: i32) -> Leader {
    let found = image.topic_by_name(topic).and_then(|topic| topic.partitions.get(&partition));
    match found {
        None => Leader::Gone,
        Some(partition) if partition.leader == NO_LEADER => Leader::Nobody,
        Some(partition) => Leader::Broker(partition.leader),
    }
}
