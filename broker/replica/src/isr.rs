//! Changes of the ISR, which a leader requests from the controller with AlterPartition (KIP-497).

use tribunal_common::{Bugs, DynIo, Fx, Io, Obs, TopicIdPartition, erase, guard, lanes, planted, timers};
use tribunal_contract::{Disk, Effects, NodeId, SortedMap, SortedSet, TimerId};
use tribunal_protocol::messages::alter_partition_request::{
    AlterPartitionRequest, BrokerState, PartitionData, TopicData,
};
use tribunal_protocol::messages::alter_partition_response::{self, AlterPartitionResponse};
use tribunal_protocol::{ErrorCode, RequestBody};

use crate::leader::{ANY_EPOCH, PendingIsr};
use crate::partition::Role;
use crate::replicas::Replicas;

/// The AlterPartition version that carries broker epochs (KIP-903).
const VERSION: i16 = 3;

/// The proposals that wait to be sent, and the request in flight. There is one request at a time for all partitions.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct AlterIsr {
    /// The dense indexes of partitions whose pending ISR has not been sent.
    unsent: SortedSet<u32>,
    /// The controller that the request in flight was sent to, and the dense indexes of its partitions.
    sent: Option<(i32, Vec<u32>)>,
}

impl AlterIsr {
    /// Forgets a partition that was removed.
    pub(crate) fn forget(&mut self, at: u32) {
        self.unsent.remove(&at);
    }
}

impl Replicas {
    /// Proposes that `broker` joins the ISR, if it has caught up and is eligible.
    pub(crate) fn maybe_expand(&mut self, at: u32, broker: i32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_ref() else { return };
        let Some(leading) = partition.leading() else { return };
        let Some(follower) = leading.follower(broker) else { return };
        let bugs = io.cfg.bugs;
        if leading.pending.is_some() && guard!(bugs, OneIsrChange)
            || partition.isr.contains(&broker)
            || follower.end < partition.high_watermark && guard!(bugs, IsrFromHighWatermark)
            || follower.end < leading.epoch_start && guard!(bugs, IsrFromEpochStart)
            || follower.start < leading.promised_start
            || !self.is_eligible(broker, follower.broker_epoch, io.cfg.bugs)
        {
            return;
        }
        let mut members = partition.isr.clone();
        members.push(broker);
        self.propose(at, members, false, io);
    }

    /// Proposes that followers which have fallen behind leave the ISR.
    pub(crate) fn maybe_shrink(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_ref() else { return };
        let Some(leading) = partition.leading() else { return };
        if leading.pending.is_some() {
            return;
        }
        let end = partition.log.end_offset();
        let stays = |&broker: &i32| !leading.follower(broker).is_some_and(|follower| follower.is_out_of_sync(end));
        if partition.isr.iter().all(stays) {
            return;
        }
        let members = partition.isr.iter().copied().filter(stays).collect();
        self.propose(at, members, true, io);
    }

    /// Whether a broker may join an ISR: it is unfenced, it is not shutting down (KIP-841), and the fetch that shows it
    /// caught up comes from its current incarnation (KIP-903).
    fn is_eligible(&self, broker: i32, fetched_with: i64, bugs: Bugs) -> bool {
        self.brokers.get(&broker).is_some_and(|known| {
            let current = fetched_with == ANY_EPOCH || fetched_with == known.epoch || !guard!(bugs, IsrWithOldBroker);
            let active = known.active || !guard!(bugs, IsrWithFenced);
            (active || planted!(bugs, Kip841)) && (current || planted!(bugs, Kip903))
        })
    }

    fn propose(&mut self, at: u32, members: Vec<i32>, shrink: bool, io: &mut DynIo<'_>) {
        let me = self.me;
        let my_epoch = self.broker_epoch;
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let id = partition.id;
        let size = members.len() as u32;
        let Role::Leader(leading) = &mut partition.role else { return };
        // The broker epoch under which each member last fetched. A member that has not fetched in this leader epoch has
        // -1: the controller knows its broker epoch, and this leader cannot vouch for it.
        let epoch_of = |broker: i32| match leading.followers.iter().find(|follower| follower.broker == broker) {
            _ if broker == me => my_epoch,
            Some(follower) => follower.broker_epoch,
            None => -1,
        };
        let members = members.into_iter().map(|broker| (broker, epoch_of(broker))).collect();
        leading.pending = Some(PendingIsr { members });
        io.fx.observe(Obs::IsrProposed { partition: id, size, shrink });
        self.alter.unsent.insert(at);
        self.alter_send(io);
    }

    /// Sends the waiting proposals, if no request is in flight and the controller is known.
    pub(crate) fn alter_send(&mut self, io: &mut DynIo<'_>) {
        let Some(controller) = self.controller else { return };
        if self.alter.sent.is_some() || self.alter.unsent.is_empty() || self.broker_epoch < 0 {
            return;
        }
        let mut topics: Vec<TopicData> = Vec::new();
        let mut sent = Vec::new();
        for at in std::mem::take(&mut self.alter.unsent) {
            let Some(partition) = self.partitions[at as usize].as_ref() else { continue };
            let Some(pending) = partition.leading().and_then(|leading| leading.pending.as_ref()) else { continue };
            let data = PartitionData {
                partition_index: partition.id.partition,
                leader_epoch: partition.leader_epoch,
                new_isr_with_epochs: pending
                    .members
                    .iter()
                    .map(|&(broker_id, broker_epoch)| BrokerState { broker_id, broker_epoch })
                    .collect(),
                partition_epoch: partition.partition_epoch,
                ..Default::default()
            };
            sent.push(at);
            match topics.iter_mut().find(|topic| topic.topic_id == partition.id.topic) {
                Some(topic) => topic.partitions.push(data),
                None => topics.push(TopicData { topic_id: partition.id.topic, partitions: vec![data] }),
            }
        }
        if sent.is_empty() {
            return;
        }
        let request = AlterPartitionRequest { broker_id: self.me, broker_epoch: self.broker_epoch, topics };
        let peer = NodeId(controller as u32);
        if io.net.call(io.fx, peer, lanes::CONTROL, VERSION, RequestBody::AlterPartition(request)) {
            self.alter.sent = Some((controller, sent));
            let timeout = io.cfg.request_timeout;
            io.fx.set_timer(TIMER, timeout, timeout);
        } else {
            self.alter.unsent.extend(sent);
            alter_later(io);
        }
    }

    /// Handles the answer to AlterPartition.
    pub fn on_alter_partition<D: Disk, F: Fx>(&mut self, response: AlterPartitionResponse, io: &mut Io<'_, D, F>) {
        erase!(io);
        let Some((_, sent)) = self.alter.sent.take() else { return };
        io.fx.cancel_timer(TIMER);
        if response.error_code != 0 {
            // The broker is not the controller, the broker epoch is stale, or the controller is overloaded. The
            // proposal stays pending, because the change may have been made.
            return self.alter_retry(sent, io);
        }
        let (answers, mut retry) = (by_partition(&response), Vec::new());
        for at in sent {
            let Some(id) = self.partitions[at as usize].as_ref().map(|partition| partition.id) else { continue };
            match answers.get(&id) {
                Some(data) => self.altered(at, data, &mut retry, io),
                None => retry.push(at),
            }
        }
        if retry.is_empty() { self.alter_send(io) } else { self.alter_retry(retry, io) }
    }

    fn altered(
        &mut self,
        at: u32,
        data: &alter_partition_response::PartitionData,
        retry: &mut Vec<u32>,
        io: &mut DynIo<'_>,
    ) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let Role::Leader(leading) = &mut partition.role else { return };
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::None => {
                // The metadata log may already have brought a later change or a new leader epoch.
                let bugs = io.cfg.bugs;
                if data.leader_epoch != partition.leader_epoch && guard!(bugs, IsrOfOldEpoch)
                    || data.partition_epoch < partition.partition_epoch && guard!(bugs, IsrOfOldVersion)
                {
                    return;
                }
                leading.pending = None;
                partition.isr.clone_from(&data.isr);
                partition.partition_epoch = data.partition_epoch;
                self.after_isr_change(at, io);
            }
            ErrorCode::OperationNotAttempted | ErrorCode::IneligibleReplica => {
                // The change was certainly not made, so the ISR is unchanged.
                leading.pending = None;
                self.after_isr_change(at, io);
            }
            // The controller knows a newer state. This very change may have been made and its answer lost, so the
            // proposal stays pending until the metadata log shows the outcome.
            ErrorCode::InvalidUpdateVersion
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::NewLeaderElected
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::InvalidRequest => {}
            _ => retry.push(at),
        }
    }

    /// Handles a failed call. The change may have been made, so the proposal stays pending and is sent again.
    pub(crate) fn on_alter_partition_failed<D: Disk, F: Fx>(&mut self, io: &mut Io<'_, D, F>) {
        erase!(io);
        if let Some((_, sent)) = self.alter.sent.take() {
            self.alter_retry(sent, io);
        }
    }

    fn alter_retry(&mut self, sent: Vec<u32>, io: &mut DynIo<'_>) {
        self.alter.unsent.extend(sent);
        alter_later(io);
    }

    /// Handles `ALTER_PARTITION`: the answer is overdue, or the time to retry has come.
    pub(crate) fn alter_timer(&mut self, io: &mut DynIo<'_>) {
        if let Some((controller, sent)) = self.alter.sent.take() {
            io.net.abandon(io.fx, NodeId(controller as u32), lanes::CONTROL);
            self.alter.unsent.extend(sent);
        }
        self.alter_send(io);
    }
}

const TIMER: TimerId = TimerId { class: timers::ALTER_PARTITION, index: 0 };

fn alter_later(io: &mut DynIo<'_>) {
    let backoff = io.cfg.retry_backoff.times(5);
    io.fx.set_timer(TIMER, backoff, backoff.times(2));
}

fn by_partition(
    response: &AlterPartitionResponse,
) -> SortedMap<TopicIdPartition, &alter_partition_response::PartitionData> {
    let all = response.topics.iter().flat_map(|topic| topic.partitions.iter().map(|data| (topic.topic_id, data)));
    all.map(|(topic, data)| (TopicIdPartition { topic, partition: data.partition_index }, data)).collect()
}
