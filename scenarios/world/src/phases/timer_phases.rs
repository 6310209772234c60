//! Draws the phase of each periodic timer from the seed.
//!
//! All processes of a run start together, so otherwise a fault would meet every seed at the same point of each period.

use tribunal_common::{lanes, timers};
use tribunal_contract::{NodeId, Span, TimerId};
use tribunal_language::{Protocol, Workload};
use tribunal_sim::Seed;

use super::Run;
use crate::capabilities::Feature;

const fn timer(class: u8, index: u32) -> TimerId {
    TimerId { class, index }
}

const LEADER_REBALANCE: TimerId = timer(timers::REBALANCE, 0);
const MEMBER_HEARTBEAT: TimerId = timer(timers::GROUP_MEMBER, 0);
const AUTO_COMMIT: TimerId = timer(timers::GROUP_MEMBER, 2);

const OF_BROKERS: [TimerId; 10] = [
    timer(timers::CHECKPOINT, 0),
    timer(timers::CLEANER, 0),
    timer(timers::HEARTBEAT, 0),
    timer(timers::LOG_STARTS, 0),
    timer(timers::OFFSET_EXPIRY, 0),
    LEADER_REBALANCE,
    timer(timers::REPLICA_LAG, 0),
    timer(timers::RETENTION, 0),
    timer(timers::RETENTION, 2),
    timer(timers::TRANSACTION_EXPIRY, 0),
];

const OF_CLIENTS: [TimerId; 4] = [
    timer(timers::CLIENT_METADATA, lanes::CLIENT.0 as u32),
    timer(timers::CLIENT_METADATA, lanes::CLIENT_PRODUCER.0 as u32),
    MEMBER_HEARTBEAT,
    AUTO_COMMIT,
];

/// The usual time for which a leader parks a fetch when it has nothing new.
const FETCH_WAIT: Span = Span::from_millis(500);

impl Run<'_> {
    /// Must be called before any process starts.
    pub(super) fn draw_timer_phases(&mut self) {
        if !self.plan.cluster.is_settled() {
            return;
        }
        let brokers = self.faults.brokers.iter().flat_map(|node| OF_BROKERS.map(|id| (*node, id)));
        let clients = self.nodes.producers.iter().chain(&self.nodes.consumers).copied().chain(self.faults.members());
        let clients = clients.filter(|node| !self.nodes.registries.contains(node));
        for (node, id) in Vec::from_iter(brokers.chain(clients.flat_map(|node| OF_CLIENTS.map(|id| (node, id))))) {
            // A classic rebalance restarts these timers of all members at once, so they share their phase.
            let first = self.first_of_classic_group(node).filter(|_| id.class == timers::GROUP_MEMBER);
            let seed = self.phase_seed().index(first.unwrap_or(node).0.into());
            self.kernel.set_timer_phase(node, id, Some(seed.index(id.class.into()).index(id.index.into())));
        }
    }

    /// Lets the workload begin at any point between two fetches of an idle follower or voter.
    pub(super) async fn draw_zero(&mut self) {
        if !self.plan.cluster.is_settled() || !self.can().has(Feature::Repeatable) {
            return;
        }
        // The timers of brokers in other processes cannot be shifted, so the workload is.
        let period =
            if self.can().has(Feature::BrokerState) { FETCH_WAIT } else { self.plan.cluster.heartbeat_interval };
        let wait = Span::from_millis(self.phase_seed().below(0, period.as_millis().max(1)));
        self.run_until(self.kernel.now() + wait).await;
        // The next controller counts this period from its election.
        for node in &self.faults.brokers {
            self.kernel.set_timer_phase(*node, LEADER_REBALANCE, None);
        }
    }

    /// A run of under two periods may have its only retention check at the start. It goes on to the second one, so that every seed
    /// has a check at least one period into the workload.
    pub(super) async fn await_retention(&mut self) {
        let (plan, period) = (self.plan, self.plan.cluster.retention_check);
        let has_retention = plan.topics.iter().any(|topic| plan.may_reach_retention(topic));
        let is_due = period <= plan.duration && self.kernel.now() < self.zero + period.times(2);
        if has_retention
            && is_due
            && self.ending.audited
            && plan.cluster.is_settled()
            && self.can().has(Feature::BrokerState)
        {
            self.run_to(self.zero + period.times(2)).await;
        }
    }

    fn phase_seed(&self) -> Seed {
        self.kernel.seed().fork("timer phases")
    }

    fn first_of_classic_group(&self, member: NodeId) -> Option<NodeId> {
        let (name, members) = self.nodes.groups.iter().find(|(_, members)| members.contains(&member))?;
        let is_classic = |workload: &Workload| matches!(workload, Workload::Group(own) if own.group == *name && matches!(own.protocol, Protocol::Classic | Protocol::Upgrade));
        self.plan.workloads.iter().any(is_classic).then_some(members[0])
    }
}
