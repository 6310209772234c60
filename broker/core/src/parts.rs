//! The parts of a running broker, and which of them serves what.

use tribunal_common::{
    Answer, CallFailed, DynIo, Fx, Io, Local, METADATA_LOG, Member, Obs, erase, lanes, syncs, timers,
};
use tribunal_contract::{ConnId, Disk, DiskError, Effects, Lane, NodeId, SyncOp, TimerId};
use tribunal_controller::{Controller, MetadataImage};
use tribunal_coordinator::{Coordinator, TransactionCoordinator};
use tribunal_protocol::messages::{FetchRequest, MetadataRequest};
use tribunal_protocol::{RequestBody, ResponseBody, Str};
use tribunal_quorum::Quorum;
use tribunal_replica::{OFFSETS_TOPIC, Replicas, TRANSACTIONS_TOPIC};

use crate::api;
use crate::broker::BrokerInput;
use crate::describe;
use crate::forward::Forwarder;
use crate::lead::{Writer, is_clients};
use crate::lifecycle::{Lifecycle, Next};
use crate::new_topics::{self, NewTopics};
use crate::producer_ids::ProducerIds;
use crate::publish::Unpublished;
use crate::verify::{Verifier, Verifying};

/// The first version of Fetch that names topics by id.
const FETCH_TOPIC_IDS_SINCE: i16 = 13;

/// The state that exists once the disk has been read.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Parts {
    pub(crate) quorum: Quorum,
    pub(crate) image: MetadataImage,
    /// The offset of the next record of the metadata log to apply.
    pub(crate) applied: i64,
    /// The value of `applied` at the last snapshot.
    pub(crate) snapshot_at: i64,
    pub(crate) unpublished: Unpublished,
    pub(crate) controller: Option<Controller>,
    pub(crate) replicas: Replicas,
    pub(crate) lifecycle: Lifecycle,
    pub(crate) forwarder: Forwarder,
    pub(crate) new_topics: NewTopics,
    pub(crate) producer_ids: ProducerIds,
    pub(crate) coordinator: Coordinator,
    pub(crate) transactions: TransactionCoordinator,
    pub(crate) verifier: Verifier,
    /// The quorum leader that the parts were last told.
    pub(crate) leader: Option<i32>,
    /// The high watermark of the quorum that the controller was last told.
    pub(crate) committed: i64,
}

impl Parts {
    pub(crate) fn open(io: &mut DynIo<'_>) -> Result<Parts, &'static str> {
        let mut quorum = Quorum::open(io).map_err(|error| {
            io.fx.observe(Obs::StartRefused { why: Str::from(format!("{}/{error}", io.cfg.log_dir)) });
            "the metadata log or the quorum state cannot be read"
        })?;
        let replicas = Replicas::open(io);
        let lifecycle = Lifecycle::new(replicas.previous_broker_epoch());
        quorum.start(io);
        let mut parts = Parts {
            quorum,
            image: MetadataImage::default(),
            applied: 0,
            snapshot_at: 0,
            unpublished: Unpublished::default(),
            controller: None,
            replicas,
            lifecycle,
            forwarder: Forwarder::default(),
            new_topics: NewTopics::default(),
            producer_ids: ProducerIds::default(),
            coordinator: Coordinator::default(),
            transactions: TransactionCoordinator::default(),
            verifier: Verifier::default(),
            leader: None,
            committed: -1,
        };
        parts.settle(io);
        Ok(parts)
    }

    fn metadata(&mut self, conn: ConnId, version: i16, request: MetadataRequest, io: &mut DynIo<'_>) -> Answer {
        let may_wait = new_topics::longest_wait(io.cfg).map(|wait| (request.clone(), wait));
        let (response, missing) = api::metadata(&self.image, self.leader, version, request, io.cfg);
        if !missing.is_empty() {
            self.forwarder.create_automatically(missing, self.leader, io);
            if let Some((request, wait)) = may_wait {
                self.new_topics.park(conn, version, request, wait, io);
                return Answer::Later;
            }
        }
        Answer::Now(ResponseBody::Metadata(response))
    }
}

impl Member for Parts {
    type Input = BrokerInput;

    fn on_timer<D: Disk, F: Fx>(&mut self, id: TimerId, io: &mut Io<'_, D, F>) {
        erase!(io);
        match id.class {
            timers::QUORUM_ELECTION..=timers::QUORUM_CALL => self.quorum.on_timer(id, io),
            timers::HEARTBEAT | timers::LIFECYCLE_CALL => self.lifecycle.on_timer(id, self.leader, io),
            timers::SESSION | timers::REBALANCE => {
                if let Some(controller) = &mut self.controller {
                    controller.on_timer(id, &mut Writer(&mut self.quorum), io);
                }
            }
            timers::GROUP_SESSION..=timers::OFFSET_EXPIRY => self.coordinator.on_timer(id, &mut self.replicas, io),
            timers::TRANSACTION_MARKERS => self.transactions.on_markers_timer(id, io),
            timers::TRANSACTION_TIMEOUT..=timers::TRANSACTION_EXPIRY => {
                self.supply_transactions(false);
                self.transactions.on_timer(id, &mut self.replicas, io);
            }
            timers::TRANSACTION_CHECK => self.on_check_timed_out(id.index, io),
            timers::TRANSACTION_EARLY => self.on_early_waited(id.index, io),
            timers::FORWARD_CALL if id.index > 0 => self.new_topics.on_timer(id),
            timers::FORWARD_CALL => self.forwarder.on_timer(self.leader, io),
            _ => self.replicas.on_timer(id, io),
        }
    }

    fn on_call_failed<D: Disk, F: Fx>(&mut self, failed: CallFailed, io: &mut Io<'_, D, F>) {
        erase!(io);
        match failed.lane {
            lanes::QUORUM | lanes::QUORUM_FETCH => self.quorum.on_call_failed(failed, io),
            lanes::LIFECYCLE => self.lifecycle.on_call_failed(io),
            lanes::FORWARD => self.forwarder.on_call_failed(io),
            lanes::MARKERS => self.transactions.on_markers_failed(failed.peer.0 as i32, io),
            lanes::TRANSACTION_CHECK => self.on_check_failed(failed.peer, io),
            _ => self.replicas.on_call_failed(failed, io),
        }
    }

    fn on_response<D: Disk, F: Fx>(&mut self, peer: NodeId, lane: Lane, body: ResponseBody, io: &mut Io<'_, D, F>) {
        erase!(io);
        match lane {
            lanes::QUORUM | lanes::QUORUM_FETCH => self.quorum.on_response(peer, lane, body, io),
            lanes::LIFECYCLE => self.lifecycle.on_response(body, self.leader, io),
            lanes::FORWARD => self.forwarder.on_response(body, io),
            lanes::MARKERS => self.transactions.on_markers_answered(peer.0 as i32, &body, &mut self.replicas, io),
            lanes::TRANSACTION_CHECK => self.on_checked(peer, body, io),
            _ => self.replicas.on_response(peer, lane, body, io),
        }
    }

    fn on_conn_down<D: Disk, F: Fx>(&mut self, conn: ConnId, io: &mut Io<'_, D, F>) {
        self.quorum.on_conn_down(conn);
        self.replicas.on_conn_down(conn, io);
        self.forwarder.on_conn_down(conn);
        self.producer_ids.on_conn_down(conn);
        self.coordinator.on_conn_down(conn);
        self.transactions.on_conn_down(conn);
        self.verifier.on_conn_down(conn);
        if let Some(controller) = &mut self.controller {
            controller.on_conn_down(conn);
        }
    }

    fn on_synced<D: Disk, F: Fx>(
        &mut self,
        op: SyncOp,
        result: Result<(), DiskError>,
        io: &mut Io<'_, D, F>,
    ) -> Result<(), &'static str> {
        match op.class {
            syncs::METADATA_LOG | syncs::QUORUM_STATE | syncs::SNAPSHOT => {
                self.quorum.on_synced(op, result, io).map_err(|_| "the metadata log cannot be written")
            }
            _ => {
                self.replicas.on_synced(op, result, io);
                Ok(())
            }
        }
    }

    fn on_input<D: Disk, F: Fx>(&mut self, input: BrokerInput, io: &mut Io<'_, D, F>) {
        erase!(io);
        match input {
            BrokerInput::Close => self.lifecycle.close(io),
            BrokerInput::HoldWrites => self.replicas.hold_writes(),
            BrokerInput::ReleaseWrites => self.replicas.release_writes(io),
            BrokerInput::Shutdown => self.lifecycle.shut_down(io),
        }
    }

    fn on_request<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        version: i16,
        body: RequestBody,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        erase!(io);
        match body {
            RequestBody::Fetch(request) if is_metadata_fetch(&request, version) => {
                self.quorum.on_request(conn, conn.initiator, version, RequestBody::Fetch(request), io)
            }
            RequestBody::Produce(request) if request.transactional_id.is_some() => {
                self.produce_in_transaction(conn, version, request, io)
            }
            RequestBody::TxnOffsetCommit(request) => self.commit_in_transaction(conn, version, request, io),
            RequestBody::DescribeProducers(request) => {
                let response = self.replicas.describe_producers(&request);
                Answer::Now(describe::producers(&self.image, response).into())
            }
            body @ (RequestBody::Fetch(_)
            | RequestBody::Produce(_)
            | RequestBody::ListOffsets(_)
            | RequestBody::OffsetForLeaderEpoch(_)
            | RequestBody::DeleteRecords(_)
            | RequestBody::DescribeLogDirs(_)) => self.replicas.on_request(conn, version, body, io),
            RequestBody::Metadata(request) => self.metadata(conn, version, request, io),
            RequestBody::ApiVersions(request) => Answer::Now(ResponseBody::ApiVersions(api::api_versions(
                &request,
                version,
                io.cfg.unstable_versions,
                &self.image,
            ))),
            RequestBody::DescribeAcls(_) => Answer::Now(crate::describe::acls().into()),
            RequestBody::DescribeCluster(request) => {
                let response = describe::cluster(&self.image, self.leader, version, &request, io.cfg);
                Answer::Now(ResponseBody::DescribeCluster(response))
            }
            RequestBody::DescribeConfigs(request) => {
                Answer::Now(ResponseBody::DescribeConfigs(crate::settings::configs(&self.image, request, io.cfg)))
            }
            RequestBody::ListConfigResources(request) => Answer::Now(ResponseBody::ListConfigResources(
                crate::settings::config_resources(&self.image, version, &request),
            )),
            RequestBody::DescribeTopicPartitions(request) => {
                Answer::Now(ResponseBody::DescribeTopicPartitions(describe::topic_partitions(&self.image, request)))
            }
            RequestBody::FindCoordinator(request) => {
                let topic = match request.key_type {
                    api::GROUP => Some(OFFSETS_TOPIC),
                    api::TRANSACTION => Some(TRANSACTIONS_TOPIC),
                    _ => None,
                };
                let topic = topic.map(Str::from_static);
                if let Some(topic) = topic.filter(|topic| self.image.topic_by_name(topic).is_none()) {
                    self.forwarder.create_automatically(vec![topic], self.leader, io);
                }
                Answer::Now(ResponseBody::FindCoordinator(api::find_coordinator(&self.image, request, version)))
            }
            body @ (RequestBody::ConsumerGroupHeartbeat(_)
            | RequestBody::ConsumerGroupDescribe(_)
            | RequestBody::JoinGroup(_)
            | RequestBody::SyncGroup(_)
            | RequestBody::Heartbeat(_)
            | RequestBody::LeaveGroup(_)
            | RequestBody::OffsetCommit(_)
            | RequestBody::OffsetFetch(_)
            | RequestBody::OffsetDelete(_)
            | RequestBody::DescribeGroups(_)
            | RequestBody::ListGroups(_)
            | RequestBody::DeleteGroups(_)) => self.coordinator.on_request(conn, version, body, &mut self.replicas, io),
            RequestBody::InitProducerId(request) => match &request.transactional_id {
                Some(_) => self.transaction_request(conn, version, RequestBody::InitProducerId(request), io),
                None => {
                    let answer = self.producer_ids.init(conn, &request);
                    self.ask_for_producer_ids(io);
                    answer
                }
            },
            body @ (RequestBody::AddPartitionsToTxn(_)
            | RequestBody::AddOffsetsToTxn(_)
            | RequestBody::EndTxn(_)
            | RequestBody::DescribeTransactions(_)
            | RequestBody::ListTransactions(_)) => self.transaction_request(conn, version, body, io),
            RequestBody::WriteTxnMarkers(request) => self.transaction_parts().write_markers(conn, request, io),
            // Only the quorum's leader knows the progress of the other members.
            body @ RequestBody::DescribeQuorum(_) if is_clients(conn) && self.leader != Some(io.cfg.node_id) => {
                self.forwarder.forward(conn, version, body, self.leader, io)
            }
            body @ (RequestBody::Vote(_)
            | RequestBody::BeginQuorumEpoch(_)
            | RequestBody::EndQuorumEpoch(_)
            | RequestBody::FetchSnapshot(_)
            | RequestBody::DescribeQuorum(_)) => self.quorum.on_request(conn, conn.initiator, version, body, io),
            body => self.controller_request(conn, version, body, io),
        }
    }

    /// Repeats until nothing more follows from the event.
    fn settle<D: Disk, F: Fx>(&mut self, io: &mut Io<'_, D, F>) {
        erase!(io);
        loop {
            let applied = self.applied;
            let behind = applied < self.quorum.high_watermark();
            if behind {
                self.publish(io);
            } else {
                // Publish changes that had to wait for a sync.
                self.publish_changes(io);
            }
            // A metadata log that cannot be read ends the process. The loop must not wait for it.
            let stuck = behind && self.applied == applied;
            self.follow_quorum(io);
            while let Some(answer) = self.forwarder.take_answer() {
                if let ResponseBody::AllocateProducerIds(response) = answer {
                    self.producer_ids.on_response(&response, io);
                }
            }
            if !self.new_topics.is_empty() {
                self.new_topics.answer(&self.image, self.leader, io);
            }
            // Producers may have asked before this broker was registered, when the controller would not have answered it.
            self.ask_for_producer_ids(io);
            if self.replicas.has_notices() {
                let notices = self.replicas.take_notices();
                self.supply_transactions(false);
                self.coordinator.follow(&notices, &mut self.replicas, io);
                self.transactions.follow(&notices, &mut self.replicas, io);
                continue;
            }
            if self.transactions.has_markers_due() {
                self.transaction_parts().send_markers(io);
                continue;
            }
            if let Some((conn, version, body)) = io.net.next_ready() {
                self.serve(conn, version, body, io);
                continue;
            }
            match io.net.next_local() {
                Some(Local::Request(conn, version, body)) => self.serve(conn, version, body, io),
                Some(Local::Answer(lane, body)) => self.on_response(io.cfg.node(), lane, body, io),
                None if !stuck && self.applied < self.quorum.high_watermark() => {}
                None => break,
            }
        }
        if self.replicas.is_offline() {
            // Kafka halts when its last log directory fails. It hands nothing over, so leaders move when its session ends.
            return io.fx.halt("the log directory has failed");
        }
        match self.lifecycle.next() {
            Next::Run => {}
            Next::Close if self.replicas.is_closed() => {
                self.quorum.resign(io);
                io.fx.halt("controlled shutdown");
            }
            Next::Close if self.replicas.is_closing() => {}
            Next::Close => {
                self.replicas.close(io);
                // If there was nothing to sync, the logs may already be closed, and no later event would report it.
                if self.replicas.is_closed() {
                    self.settle(io);
                }
            }
        }
    }
}

fn is_metadata_fetch(request: &FetchRequest, version: i16) -> bool {
    request.topics.first().is_some_and(|topic| match version {
        FETCH_TOPIC_IDS_SINCE.. => topic.topic_id == METADATA_LOG.topic,
        _ => &*topic.topic == tribunal_quorum::TOPIC,
    })
}
