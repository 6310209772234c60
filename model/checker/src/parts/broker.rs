//! The replicas of a broker and its coordinators, which get their metadata as input.

use std::collections::BTreeMap;

use tribunal_common::{Answer, CallFailed, Fx, Io, Local, Member, lanes, timers};
use tribunal_contract::{ConnId, Disk, DiskError, Lane, NodeId, SyncOp, TimerId};
use tribunal_controller::{MetadataImage, TRANSACTION_VERSION};
use tribunal_coordinator::{Coordinator, TransactionCoordinator};
use tribunal_core::{
    TransactionParts, Unpublished, Verifier, Verifying, api_versions, find_coordinator, metadata, set_strays_aside,
};
use tribunal_protocol::messages::InitProducerIdResponse;
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_protocol::{RequestBody, ResponseBody};
use tribunal_replica::Replicas;

use super::client::MEMBER_METADATA;
use super::{MetadataBatch, Open, PartInput, admin, batch};
use crate::hash::Hashed;

/// The partition replicas of a broker, its coordinators, and the metadata that it has applied.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica {
    replicas: Replicas,
    coordinator: Coordinator,
    transactions: TransactionCoordinator,
    verifier: Verifier,
    /// Few events change it, so it keeps its fingerprint.
    image: Hashed<MetadataImage>,
    /// The applied metadata that the replicas have not been told yet.
    unpublished: Unpublished,
    /// The broker epoch of its present registration; -1 before the first.
    broker_epoch: i64,
    /// How many producer ids it has given out.
    producer_ids: u8,
}

/// The version of Produce requests.
const PRODUCE_VERSION: i16 = 13;

impl Replica {
    /// The replicas.
    pub fn replicas(&self) -> &Replicas {
        &self.replicas
    }

    pub(super) fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// The offset of the last metadata record that it has applied.
    pub fn applied(&self) -> i64 {
        self.image.offset()
    }

    /// The broker epoch under which it is registered; -1 before registration.
    pub fn broker_epoch(&self) -> i64 {
        self.broker_epoch
    }

    fn apply<D: Disk, F: Fx>(&mut self, records: &MetadataBatch, io: &mut Io<'_, D, F>) {
        let news = &mut self.unpublished;
        self.image.change(|image| {
            for (offset, record) in records.iter() {
                let applied = image.apply(*offset, 0, record, &mut |change| news.note(change));
                assert_eq!(applied, Ok(()), "what the controller committed can be applied");
            }
        });
        self.unpublished.publish(&self.image, &mut self.replicas, io);
    }

    /// A client produces to every partition here, with acks=1. With acks=all it would only wait for the high watermark,
    /// which the properties see anyway.
    fn produce<D: Disk, F: Fx>(&mut self, number: u8, io: &mut Io<'_, D, F>) {
        let partitions: Vec<_> = self.replicas.iter().map(|partition| partition.id).collect();
        for id in partitions {
            let data = PartitionProduceData { index: id.partition, records: Some(batch(number)) };
            let topic = TopicProduceData { topic_id: id.topic, partition_data: vec![data], ..Default::default() };
            let request = ProduceRequest { acks: 1, topic_data: vec![topic], ..Default::default() };
            let me = io.cfg.node();
            let conn = ConnId { initiator: me, acceptor: me, lane: lanes::CLIENT, attempt: 0 };
            let _ = self.replicas.produce(conn, PRODUCE_VERSION, request, &BTreeMap::new(), io);
        }
    }
}

impl Replica {
    /// Ids come from the controller in blocks, so no two brokers give out the same one.
    fn next_producer_id<D: Disk, F: Fx>(&mut self, io: &Io<'_, D, F>) -> i64 {
        self.producer_ids += 1;
        i64::from(io.cfg.node_id) * 1_000 + i64::from(self.producer_ids)
    }

    /// Gives the transaction coordinator what it cannot know: the level of `transaction.version`, and a producer id if it has
    /// needed one, or if it may need one now.
    fn supply_transactions<D: Disk, F: Fx>(&mut self, may_need_id: bool, io: &Io<'_, D, F>) {
        self.transactions.set_level(self.image.feature(TRANSACTION_VERSION));
        if self.transactions.lacks_id().is_some_and(|wanted| wanted || may_need_id) {
            let id = self.next_producer_id(io);
            self.transactions.give_id(id);
        }
    }
}

impl Verifying for Replica {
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

impl Open for Replica {
    fn open<D: Disk, F: Fx>(io: &mut Io<'_, D, F>) -> Result<Replica, String> {
        Ok(Replica {
            replicas: Replicas::open(io),
            coordinator: Coordinator::default(),
            transactions: TransactionCoordinator::default(),
            verifier: Verifier::default(),
            image: Hashed::new(MetadataImage::default()),
            unpublished: Unpublished::default(),
            broker_epoch: -1,
            producer_ids: 0,
        })
    }
}

impl Member for Replica {
    type Input = PartInput;

    fn on_timer<D: Disk, F: Fx>(&mut self, id: TimerId, io: &mut Io<'_, D, F>) {
        match id.class {
            timers::GROUP_SESSION..=timers::OFFSET_EXPIRY => self.coordinator.on_timer(id, &mut self.replicas, io),
            timers::TRANSACTION_MARKERS => self.transactions.on_markers_timer(id, io),
            timers::TRANSACTION_TIMEOUT..=timers::TRANSACTION_EXPIRY => {
                self.supply_transactions(false, io);
                self.transactions.on_timer(id, &mut self.replicas, io);
            }
            timers::TRANSACTION_CHECK => self.on_check_timed_out(id.index, io),
            timers::TRANSACTION_EARLY => self.on_early_waited(id.index, io),
            _ => self.replicas.on_timer(id, io),
        }
    }

    fn on_request<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        version: i16,
        body: RequestBody,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        match body {
            RequestBody::Metadata(request) => {
                let (mut answer, _) = metadata(&self.image, None, version, request, io.cfg);
                if conn.lane == MEMBER_METADATA {
                    let partitions = answer.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
                    partitions.for_each(|partition| (partition.leader_id, partition.leader_epoch) = (-1, -1));
                }
                Answer::Now(answer.into())
            }
            RequestBody::FindCoordinator(request) => {
                Answer::Now(find_coordinator(&self.image, request, version).into())
            }
            RequestBody::ApiVersions(request) => {
                Answer::Now(api_versions(&request, version, false, &self.image).into())
            }
            RequestBody::Produce(request) if request.transactional_id.is_some() => {
                self.produce_in_transaction(conn, version, request, io)
            }
            RequestBody::WriteTxnMarkers(request) => self.transaction_parts().write_markers(conn, request, io),
            RequestBody::InitProducerId(request) if request.transactional_id.is_none() => {
                let producer_id = self.next_producer_id(io);
                Answer::Now(InitProducerIdResponse { producer_id, producer_epoch: 0, ..Default::default() }.into())
            }
            body @ (RequestBody::InitProducerId(_) | RequestBody::AddPartitionsToTxn(_) | RequestBody::EndTxn(_)) => {
                self.supply_transactions(true, io);
                self.transactions.on_request(conn, version, body, &mut self.replicas, io)
            }
            body @ (RequestBody::ConsumerGroupHeartbeat(_)
            | RequestBody::JoinGroup(_)
            | RequestBody::SyncGroup(_)
            | RequestBody::Heartbeat(_)
            | RequestBody::LeaveGroup(_)
            | RequestBody::OffsetCommit(_)
            | RequestBody::OffsetFetch(_)) => self.coordinator.on_request(conn, version, body, &mut self.replicas, io),
            body => self.replicas.on_request(conn, version, body, io),
        }
    }

    fn on_response<D: Disk, F: Fx>(&mut self, peer: NodeId, lane: Lane, body: ResponseBody, io: &mut Io<'_, D, F>) {
        match lane {
            lanes::MARKERS => self.transactions.on_markers_answered(peer.0 as i32, &body, &mut self.replicas, io),
            lanes::TRANSACTION_CHECK => self.on_checked(peer, body, io),
            _ => self.replicas.on_response(peer, lane, body, io),
        }
    }

    fn on_call_failed<D: Disk, F: Fx>(&mut self, failed: CallFailed, io: &mut Io<'_, D, F>) {
        match failed.lane {
            lanes::MARKERS => self.transactions.on_markers_failed(failed.peer.0 as i32, io),
            lanes::TRANSACTION_CHECK => self.on_check_failed(failed.peer, io),
            _ => self.replicas.on_call_failed(failed, io),
        }
    }

    fn on_conn_down<D: Disk, F: Fx>(&mut self, conn: ConnId, io: &mut Io<'_, D, F>) {
        self.coordinator.on_conn_down(conn);
        self.transactions.on_conn_down(conn);
        self.verifier.on_conn_down(conn);
        self.replicas.on_conn_down(conn, io);
    }

    fn on_synced<D: Disk, F: Fx>(
        &mut self,
        op: SyncOp,
        result: Result<(), DiskError>,
        io: &mut Io<'_, D, F>,
    ) -> Result<(), &'static str> {
        self.replicas.on_synced(op, result, io);
        self.unpublished.publish(&self.image, &mut self.replicas, io);
        Ok(())
    }

    fn on_input<D: Disk, F: Fx>(&mut self, input: PartInput, io: &mut Io<'_, D, F>) {
        match input {
            PartInput::Metadata(records) => self.apply(&records, io),
            PartInput::Operation(operation) if let Some((version, body)) = admin::request(operation) => {
                // The table does not know this connection, so the response is dropped.
                let (initiator, acceptor) = (NodeId(controller_of(io.cfg) as u32), io.cfg.node());
                let conn = ConnId { initiator, acceptor, lane: lanes::CLIENT, attempt: 0 };
                let _ = self.on_request(conn, version, body, io);
            }
            PartInput::Produce(number) => self.produce(number, io),
            PartInput::Registered(epoch, image) => {
                self.broker_epoch = epoch;
                self.replicas.set_broker_epoch(epoch);
                self.replicas.set_controller(Some(controller_of(io.cfg)), io);
                let news = &mut self.unpublished;
                image.changes_since(&self.image, &mut |change| news.note(change));
                self.image = Hashed::new(image);
                set_strays_aside(&self.image, &mut self.replicas, io);
                self.unpublished.publish(&self.image, &mut self.replicas, io);
            }
            _ => {}
        }
    }

    /// A broker whose log directory has failed halts, as in Kafka.
    fn settle<D: Disk, F: Fx>(&mut self, io: &mut Io<'_, D, F>) {
        loop {
            self.serve_ready(io);
            if self.replicas.has_notices() {
                let notices = self.replicas.take_notices();
                self.supply_transactions(false, io);
                self.coordinator.follow(&notices, &mut self.replicas, io);
                self.transactions.follow(&notices, &mut self.replicas, io);
            } else if self.transactions.has_markers_due() {
                self.transaction_parts().send_markers(io);
            } else {
                match io.net.next_local() {
                    Some(Local::Request(conn, version, body)) => self.serve(conn, version, body, io),
                    Some(Local::Answer(lane, body)) => self.on_response(io.cfg.node(), lane, body, io),
                    None => break,
                }
            }
        }
        if self.replicas.is_offline() {
            io.fx.halt("the log directory has failed");
        }
    }
}

/// The node of the controller, which is the only voter.
fn controller_of(cfg: &tribunal_common::BrokerConfig) -> i32 {
    cfg.voters[0]
}
