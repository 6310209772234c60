//! The parts of the phases that differ on real brokers.

use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_common::TopicIdPartition;
use tribunal_contract::Span;
use tribunal_language::{Acks, Commit, Workload};
use tribunal_model::{Property, Violation};
use tribunal_protocol::{Str, Uuid};
use tribunal_sim::{Mode, Ran};

use super::{Run, STEP};
use crate::capabilities::{Feature, real_brokers};
use crate::cluster;
use crate::kernel::RealCluster;
use crate::kernel::observer::reported::ACKS_ALL;
use crate::outside::Order;
use crate::trial::counts;

/// The time for a healed cluster's processes to start. The bounds of progress count from then.
const STARTS_WITHIN: Span = Span::from_secs(90);

impl Run<'_> {
    pub(super) fn real(&self) -> Option<Rc<dyn RealCluster>> {
        self.kernel.observer().outside.real.clone()
    }

    pub(crate) async fn placement(mut self) -> BTreeMap<(Str, i32), Vec<i32>> {
        self.warm_up().await;
        let partitions = self.kernel.observer().known.partitions.iter();
        partitions
            .filter_map(|(id, state)| Some(((self.names.of_topic(*id)?.into(), id.partition), state.replicas.clone())))
            .collect()
    }

    /// Waits until every broker that should run serves requests, and Kafka has confirmed each change. Before the workload the cluster has the time limit.
    pub(super) async fn await_brokers(&mut self) {
        let (Some(real), limit) = (self.real(), self.kernel.now() + STARTS_WITHIN) else { return };
        while !self.ends_if_cancelled() && self.run_until(self.kernel.now() + STEP).await != Ran::Stopped {
            self.consult_program();
            self.follow_shutdowns();
            if real.facts().borrow().cannot_start.is_some() {
                self.take_findings();
            }
            // After a fault of the start, a broker that does not come up is a violation.
            let is_open = self.kernel.observer().open || !self.faults.log.happened.is_empty();
            if is_open {
                self.faults.revive_all(&mut self.kernel);
            }
            let is_due = |node: &&_| !self.faults.buried.contains(node) && !self.faults.absent.contains(node);
            let is_changing = real.facts().borrow().pending_changes > 0;
            if is_changing {
                self.plan.cluster.controller_ids().for_each(|id| self.kernel.disturb(tribunal_contract::NodeId(id)));
            }
            let serves =
                |node| self.kernel.mode(node) == Mode::Running && real.facts().borrow().serving.contains(&node);
            if !is_changing && self.faults.brokers.iter().filter(is_due).copied().all(serves)
                || is_open && self.kernel.now() >= limit
            {
                return;
            }
        }
    }

    /// Whether every partition of these topics has a leader that responds. Simulated brokers have said so themselves.
    pub(super) fn knows_partitions(&self, ids: &BTreeMap<Str, Uuid>) -> bool {
        let Some(real) = self.real() else { return true };
        let known =
            real.facts().borrow().offsets.keys().filter(|id| ids.values().any(|topic| *topic == id.topic)).count();
        known as u32 >= self.plan.topics.iter().map(|topic| topic.partitions).sum()
    }

    /// Waits until polls have shown the start of the cluster, whose events must fire no trigger and meet no expectation.
    pub(super) async fn await_polls(&mut self) {
        if self.can().has(Feature::Internals) {
            return;
        }
        let limit = self.kernel.now() + STEP.times(50);
        loop {
            let (since, before) = (self.kernel.now(), self.kernel.observer().tallies.observed);
            self.run_to(since + STEP.times(3)).await;
            let observer = self.kernel.observer();
            let is_led =
                |id: &TopicIdPartition| cluster::of(&self.kernel).final_end(&self.kernel, *id, true, since).is_some();
            if observer.tallies.observed == before && observer.known.partitions.keys().all(is_led)
                || self.kernel.now() >= limit
                || self.kernel.stop().is_some()
            {
                return;
            }
        }
    }

    /// Tells the cluster that the workload begins.
    pub(super) fn open_cluster(&mut self) {
        let Some(attached) = self.attachment() else { return };
        self.names.node(ACKS_ALL, "a client");
        for (node, _) in
            self.plan_producers().into_iter().filter(|(_, own)| own.client.is_some() && own.acks != Acks::None)
        {
            self.kernel.observer_mut().checks.history.note_waiting_producer(node);
        }
        self.learn_topics();
        attached.facts().borrow_mut().names = Some(self.names.clone());
        attached.facts().borrow_mut().zero =
            tribunal_contract::Time(self.real().map_or(0, |real| real.now().as_nanos() as u64));
    }

    /// Reports a last stable offset that still lags when every transaction must have timed out. Returns whether there is one.
    pub(super) fn find_stuck_stable_offset(&mut self) -> bool {
        let Some((real, since)) = self.real().zip(self.ending.final_ends_at) else { return false };
        let timeouts =
            self.plan.workloads.iter().zip(self.plan.workloads.iter().map(Workload::client_settings)).filter_map(
                |(workload, given)| match workload {
                    Workload::Producer(producer) if producer.transactional_id.is_some() => {
                        Some(producer.transaction_timeout)
                    }
                    Workload::Group(group) if group.commit == Commit::Transaction => {
                        Some(crate::build::transaction_timeout(group, &given))
                    }
                    _ => None,
                },
            );
        let Some(timeout) = timeouts.max() else { return false };
        let abort_interval = crate::build::broker_settings(self.plan).transactions.abort_interval;
        let found = real.facts().borrow().offsets.iter().find_map(|(id, one)| {
            self.recovery().check_stable_offset((*id, one.stable, one.high_watermark), since, timeout, abort_interval)
        });
        found.map(|violation| self.extra.push(violation)).is_some()
    }

    /// Takes the violations that the cluster has found.
    pub(super) fn take_findings(&mut self) {
        self.take_external_results();
        let Some(attached) = self.attachment() else { return };
        for (property, partition, detail) in std::mem::take(&mut attached.facts().borrow_mut().findings) {
            let at = self.kernel.now();
            self.kernel.observer_mut().found(Violation::new(property, partition, at, detail));
        }
        let now = self.kernel.now();
        let (facts, observer) = (&mut *attached.facts().borrow_mut(), self.kernel.observer_mut());
        // The proxy reports incidents between the steps of clients.
        facts.incidents.iter_mut().rev().take_while(|one| one.at.is_none()).for_each(|one| one.at = Some(now));
        observer.checks.invariants.truth().excused().take_from(&facts.excused);
        if let Some(node) =
            facts.cannot_start.take().filter(|_| counts(&self.plan.expect, Property::NoNeedlessStop, None))
        {
            facts
                .notes
                .push(format!("the run ended early, because {} does not start any more", self.names.of_node(node)));
            observer.failures.ended = true;
        }
    }

    /// Ends the brokers and compares their files.
    pub(super) async fn examine_real(&mut self, real: &dyn RealCluster) {
        self.await_bounds().await;
        if !self.can().has(Feature::Internals) {
            // Retention may have moved a log start since the last poll.
            self.run_to(self.kernel.now() + STEP.times(5)).await;
        }
        self.kernel.observer_mut().open = false;
        real.perform(Order::Examine);
        self.hub.iter().for_each(|hub| hub.take_news(&mut self.kernel));
        self.take_findings();
    }

    /// The notes of a run with real brokers or simulated processes.
    pub(super) fn real_notes(&self) -> Vec<String> {
        let Some(attached) = self.attachment() else { return Vec::new() };
        let notes = attached.facts().borrow().notes.clone().into_iter();
        notes
            .chain(real_brokers::notes(self.plan, self.can()).filter(|_| self.real().is_some()))
            .chain(self.notes_on_bounds())
            .chain(self.served.notes.clone())
            .collect()
    }
}
