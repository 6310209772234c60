//! The parts of the phases that differ on real brokers.

use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{Span, Time};
use tribunal_language::{Commit, Target, Workload};
use tribunal_model::{Property, Violation};
use tribunal_protocol::{Str, Uuid};
use tribunal_sim::{Mode, Ran};

use super::{Run, STEP};
use crate::checks::bounds::is_in_sync;
use crate::real::{self, Cluster, FOREIGN, Order};
use crate::run::{Fate, fates};

/// The time for a healed cluster's processes to start. The bounds of progress count from then.
const STARTS_WITHIN: Span = Span::from_secs(90);
/// The time that a coordinator gets to abort a transaction after its timeout.
const ABORTS_WITHIN: Span = Span::from_secs(5);
/// The time that replicas get to catch up after a user's program has ended.
const SETTLES_WITHIN: Span = Span::from_secs(20);

impl Run<'_> {
    pub(super) fn real(&self) -> Option<Rc<dyn Cluster>> {
        self.kernel.judge().real.clone()
    }

    pub(crate) async fn placement(mut self) -> BTreeMap<(Str, i32), Vec<i32>> {
        self.warm_up().await;
        let partitions = self.kernel.judge().partitions.iter();
        partitions
            .filter_map(|(id, state)| Some(((self.names.of_topic(*id)?.into(), id.partition), state.replicas.clone())))
            .collect()
    }

    /// Waits until every broker that should run serves requests. Before the workload the cluster has the time limit.
    pub(super) async fn await_brokers(&mut self) {
        let (Some(real), limit) = (self.real(), self.kernel.now() + STARTS_WITHIN) else { return };
        while self.run_until(self.kernel.now() + STEP).await != Ran::Stopped {
            let is_open = self.kernel.judge().open;
            if is_open {
                self.faults.revive_all(&mut self.kernel);
            }
            let is_due = |node: &&_| !self.faults.buried.contains(node) && !self.faults.absent.contains(node);
            let serves =
                |node| self.kernel.mode(node) == Mode::Running && real.facts().borrow().serving.contains(&node);
            if self.faults.brokers.iter().filter(is_due).copied().all(serves) || is_open && self.kernel.now() >= limit {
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

    /// Gives a user's clients their nodes, and tells the cluster that the workload begins.
    pub(super) fn open_cluster(&mut self) {
        let Some(real) = self.real() else { return };
        let facts = &mut *real.facts().borrow_mut();
        if facts.program_ended.is_some() {
            let named = self.plan.faults.iter().flat_map(|fault| fault.action.targets()).filter_map(Target::app);
            for name in named.chain([FOREIGN]) {
                facts.guests.entry(name.to_owned()).or_insert_with(|| self.kernel.add_node());
            }
            self.faults.apps.extend(facts.guests.clone());
            self.faults.consumers.extend(facts.guests.values());
            facts.guests.iter().for_each(|(name, node)| self.names.node(*node, name));
        }
        facts.names = Some(self.names.clone());
    }

    /// Injects faults until a user's program has ended, then heals. False in a run without a program.
    pub(super) async fn serve_program(&mut self) -> bool {
        let Some(real) = self.real().filter(|real| real.facts().borrow().program_ended.is_some()) else { return false };
        while real.facts().borrow().program_ended == Some(false) && self.kernel.stop().is_none() {
            self.faults.ids = real.facts().borrow().topics.clone();
            self.faults.ids.iter().for_each(|(name, id)| self.names.topic(*id, name));
            self.kernel.judge_mut().triggers.resolve(|partition| self.faults.partition(partition));
            self.resolve_conditions();
            self.run_to(self.kernel.now() + STEP).await;
        }
        self.faults.heal(self.plan, &mut self.kernel);
        self.kernel.judge_mut().triggers = Default::default();
        self.await_brokers().await;
        let healed = self.kernel.now();
        let is_settled = |run: &Self| {
            let court = run.kernel.judge();
            court
                .partitions
                .keys()
                .all(|id| is_in_sync(court, *id, &run.faults.buried) && run.real_end(*id, false, healed).is_some())
        };
        while !is_settled(self) && self.kernel.now() < healed + SETTLES_WITHIN && self.kernel.stop().is_none() {
            self.run_to(self.kernel.now() + STEP).await;
        }
        true
    }

    /// The high watermark of a partition once it covers the log, by a response to a request from `since` on.
    pub(super) fn real_end(&self, id: TopicIdPartition, overdue: bool, since: Time) -> Option<i64> {
        let offsets = *self.real()?.facts().borrow().offsets.get(&id)?;
        let age = self.kernel.clock(self.auditor).since(offsets.asked);
        (age <= self.kernel.now().since(since) && (overdue || offsets.high_watermark >= offsets.end))
            .then_some(offsets.high_watermark)
    }

    /// Reports a last stable offset that still lags when every transaction must have timed out. Returns whether there is one.
    pub(super) fn find_stuck_stable_offset(&mut self) -> bool {
        let Some((real, since)) = self.real().zip(self.final_ends_at) else { return false };
        let timeouts =
            self.plan.workloads.iter().zip(self.plan.annex().workloads).filter_map(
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
        let (at, facts) = (self.kernel.now(), real.facts().borrow());
        let Some(timeout) = timeouts.max().filter(|timeout| {
            at > since + *timeout + ABORTS_WITHIN + crate::build::broker_settings(self.plan).transactions.abort_interval
        }) else {
            return false;
        };
        let Some((id, offsets)) = facts.offsets.iter().find(|(_, offsets)| offsets.stable < offsets.high_watermark)
        else {
            return false;
        };
        let (called, real::Offsets { stable, high_watermark, .. }) = (self.names.of_partition(*id), offsets);
        let detail = format!(
            "{called}: the last stable offset stays at {stable} of {high_watermark} for longer than the transaction timeout of {timeout:?}"
        );
        let (property, partition) = (Property::HangingTransaction, Some(*id));
        self.extra.push(Violation {
            property,
            partition,
            at,
            node: None,
            detail,
            cause: Vec::new(),
            subjects: Vec::new(),
        });
        true
    }

    /// Takes the violations that the cluster has found.
    pub(super) fn take_findings(&mut self) {
        self.take_external_results();
        let Some(real) = self.real() else { return };
        for (property, partition, detail) in std::mem::take(&mut real.facts().borrow_mut().findings) {
            let at = self.kernel.now();
            self.kernel.judge_mut().found(Violation {
                property,
                partition,
                at,
                node: None,
                detail,
                cause: Vec::new(),
                subjects: Vec::new(),
            });
        }
    }

    /// Ends the brokers and compares their files.
    pub(super) async fn examine_real(&mut self, real: &dyn Cluster) {
        self.await_bounds().await;
        // Retention may have moved a log start since the last poll.
        self.run_to(self.kernel.now() + STEP.times(5)).await;
        real.perform(Order::Examine);
        self.take_findings();
    }

    /// The notes of a real run. It is often the only run, so they say what it did not show.
    pub(super) fn real_notes(&self, found: &[Violation]) -> Vec<String> {
        let Some(real) = self.real() else { return Vec::new() };
        let (expect, struck) = (&self.plan.expect, self.faults.log.struck(self.zero));
        let unshown = expect.must.iter().filter(|property| found.iter().all(|one| one.property != **property));
        let unreached = expect
            .sometimes
            .iter()
            .filter(|kind| real::is_observed(**kind) && self.kernel.judge().reached.count(**kind) == 0);
        let missing = unshown.map(|property| property.name()).chain(unreached.map(|kind| kind.name()));
        let mut notes = real.facts().borrow().notes.clone();
        notes.extend(
            real::notes(self.plan)
                .chain(missing.map(|name| format!("the scenario expects `{name}`, which this run did not show"))),
        );
        notes.extend(fates(self.plan, &struck).into_iter().filter_map(|(line, fate)| {
            let why = match fate {
                Fate::Struck => return None,
                Fate::NotDue => "its trigger or its request never came",
                Fate::LeftOut => "it could have destroyed the last copy of a record; see `fault_atlas`",
            };
            Some(format!("the fault of line {line} was not injected: {why}"))
        }));
        notes
    }
}
