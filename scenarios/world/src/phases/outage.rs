//! What the other brokers offer while some are stopped. The drivers of client libraries hold their clients to that.

use tribunal_common::{METADATA_LOG, PartitionState};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::{Action, Family};
use tribunal_model::libraries::Outage;
use tribunal_sim::{Mode, stable_hash};

use super::Run;
use crate::checks::service::LOOK;
use crate::{build, cluster};

/// The bounds of an outage have room for a clock whose speed is wrong by this much.
const HARMLESS_DRIFT_PPM: u32 = 10_000;

impl Run<'_> {
    pub(super) fn describe_outage(&mut self) {
        if self.plan.workloads.iter().any(|workload| workload.driver().is_some())
            && let Some(attached) = self.attachment()
        {
            let clients = attached.facts().borrow().driven.clone();
            let outage = self.present_outage(clients);
            attached.facts().borrow_mut().outage = outage;
        }
    }

    fn present_outage(&mut self, mut calm: Vec<NodeId>) -> Option<Outage> {
        let (kernel, cluster, now) = (&self.kernel, &self.plan.cluster, self.kernel.now());
        let (observer, runs) = (kernel.observer(), |node: &NodeId| kernel.mode(*node) == Mode::Running);
        let brokers = (1..=cluster.nodes()).map(NodeId).filter(|node| !self.faults.absent.contains(node));
        let (running, stopped): (Vec<_>, Vec<_>) = brokers.partition(runs);
        let partitions = || observer.known.partitions.values().filter(|state| state.partition != METADATA_LOG);
        // The kernel does not know these faults of processes.
        let is_hindered = self.faults.log.happened.iter().any(|one| {
            match self.plan.faults.get(one.fault).map(|fault| &fault.action) {
                Some(action) if action.family() == Family::Kafka => {
                    one.nodes.iter().any(|node| self.holds_up(one, *node))
                }
                Some(Action::Process(_)) => one.ended.is_none(),
                // A library may wait by the wall clock, or let its timeouts expire at a jump.
                Some(Action::Clock(clock)) => {
                    now.since(one.began) <= Span(clock.offset.0.min(0).unsigned_abs()) + LOOK
                        || clock.drift_ppm.unsigned_abs() > HARMLESS_DRIFT_PPM
                }
                _ => false,
            }
        });
        let leaders = Vec::from_iter(partitions().map(|state| (state.leader, &state.isr)));
        let state = stable_hash(&(&stopped, leaders, is_hindered));
        if self.looks.leadership.0 != state {
            self.looks.leadership = (state, now);
        }
        let external = self.kernel.observer().outside.external.as_ref().map(|checks| checks.borrow().voters());
        let voters = external.unwrap_or_else(|| cluster.controller_ids().map(|id| id as i32).collect());
        let has_quorum = voters.iter().map(|id| NodeId(*id as u32)).filter(runs).count() > voters.len() / 2;
        if stopped.is_empty() || !has_quorum || is_hindered {
            return None;
        }
        calm.extend(running);
        let since: Time = kernel.free_of_faults_since(&calm)?.max(self.looks.leadership.1);
        let is_led = |state: &PartitionState| state.leader >= 0 && state.isr.iter().all(|id| runs(&NodeId(*id as u32)));
        let is_writable = |name: &str, least: u32| {
            let own = Vec::from_iter(partitions().filter(|state| self.names.of_topic(state.partition) == Some(name)));
            !own.is_empty() && own.iter().all(|state| is_led(state) && state.isr.len() as u32 >= least)
        };
        let altered = self.plan.faults.iter().filter_map(|fault| match &fault.action {
            Action::AlterTopic(alter) => alter.min_insync,
            _ => None,
        });
        let altered = altered.max().unwrap_or(0);
        let of_transactions = build::broker_settings(self.plan).transactions.topic_min_isr as u32;
        let end = |id| Some((id, cluster::of(kernel).final_end(kernel, id, true, since)?));
        let outage = Outage {
            since,
            lasts: now.since(since),
            is_silent: stopped.iter().any(|node| kernel.mode(*node) != Mode::Down),
            stopped: stopped.iter().map(|node| cluster.target_of(node.0).to_string()).collect(),
            ends: partitions().filter(|state| is_led(state)).filter_map(|state| end(state.partition)).collect(),
            serves_groups: is_writable("__consumer_offsets", cluster.offsets_min_insync),
            serves_transactions: is_writable("__transaction_state", of_transactions)
                && self.plan.topics.iter().all(|topic| is_writable(&topic.name, topic.min_insync.max(altered))),
        };
        Some(outage)
    }
}
