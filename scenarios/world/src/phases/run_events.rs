//! Tells the ground truth of the events that only the world sees. Excuses depend on them.

use tribunal_contract::{SortedSet, Time};
use tribunal_language::Action;
use tribunal_model::{Excuse, RunEvent, Violation};
use tribunal_reports::words::{count, list};
use tribunal_sim::Mode;

use super::Run;
use crate::ids::ADMIN;
use crate::plans::producers;

impl Run<'_> {
    /// Notes what has disturbed nodes, links and timestamps so far.
    pub(super) fn note_disturbances(&mut self) {
        self.faults.note_disks(&mut self.kernel);
        let mut all = Vec::from_iter(self.silent_hosts().into_iter().map(|event| (self.kernel.now(), event)));
        all.extend(self.kernel.saturations().map(|one| (one.until, RunEvent::SaturatedLink(one.link[0], one.link[1]))));
        let keeps_timestamps = |name: &str| self.plan.topics.iter().all(|own| own.name != name || !own.log_append_time);
        let of_files = producers(self.plan).filter(|producer| !producer.records.is_empty());
        all.extend(of_files.filter(|producer| keeps_timestamps(&producer.topic)).filter_map(|producer| {
            let (ends, topic) =
                ([producer.records.first()?, producer.records.last()?], self.faults.ids.get(producer.topic.as_str())?);
            let began = Time(self.kernel.clock(ADMIN).0.saturating_sub(self.kernel.now().0)).as_millis();
            let [oldest, newest] = ends.map(|record| record.timestamp_ms.saturating_sub(began));
            Some((Time(0), RunEvent::FileTimestampRange(*topic, oldest, newest)))
        }));
        self.note(all);
    }

    /// The brokers whose hosts do not even refuse connections now, and the client libraries that may wait for them.
    pub(super) fn silent_hosts(&self) -> Vec<RunEvent> {
        let Some(attached) = self.attachment() else { return Vec::new() };
        let present = self.faults.brokers.iter().copied().filter(|node| !self.faults.absent.contains(node));
        let silent = present.filter(|node| !matches!(self.kernel.mode(*node), Mode::Down | Mode::Running));
        let libraries = attached.facts().borrow().driven.clone();
        silent.map(RunEvent::SilentHost).chain(libraries.into_iter().map(RunEvent::LibraryClient)).collect()
    }

    /// Notes what has happened to topics, before their history is checked.
    pub(super) fn note_topic_events(&mut self) {
        let (observer, now) = (self.kernel.observer(), self.kernel.now());
        let deleted = observer.known.gone.iter().map(|topic| RunEvent::DeletedTopic(*topic));
        let recreated = self.faults.renewed.iter().map(|topic| RunEvent::RecreatedTopic(*topic));
        let mut all = Vec::from_iter(
            deleted.chain(recreated).chain(observer.program_events(self.plan)).map(|event| (now, event)),
        );
        let sees_program = observer.checks.has_truth
            || observer.outside.external.as_ref().is_some_and(|checks| checks.borrow().sees_programs());
        all.extend((observer.outside.reported.is_some() && !sees_program).then_some((Time(0), RunEvent::ProgramRuns)));
        if observer.outside.reported.is_some() {
            all.extend(self.nodes.producers.iter().map(|node| (Time(0), RunEvent::WorkloadProducer(*node))));
        }
        if self.plan.cluster.transaction_version == 0 {
            let sees_requests = observer.checks.oracles.is_some();
            let late = if sees_requests { observer.checks.excuses.first_late_request() } else { Some(Time(0)) };
            all.extend(late.map(|at| (at, RunEvent::OldTransactionProtocol)));
        }
        for fault in &self.faults.log.happened {
            if let Action::AlterTopic(alter) = &self.whole_plan().faults[fault.fault].action
                && alter.partitions.is_some()
            {
                all.extend(
                    self.faults.ids.get(alter.topic.as_str()).map(|id| (fault.began, RunEvent::AddedPartitions(*id))),
                );
            }
        }
        // The request names no topic id, so it may also have reached the last topic of its name.
        for (at, partition, first, before) in self.faults.deletions.iter().filter(|_| !observer.checks.has_truth) {
            let asked = |id| before.map_or(RunEvent::AskedDeletion(id), |end| RunEvent::AskedDeletionBefore(id, end));
            all.extend(self.faults.partition(partition).into_iter().chain([*first]).map(|id| (*at, asked(id))));
        }
        self.note(all);
    }

    /// Counts the elections of last known leaders, where they may matter. Most lose nothing, as after each crash of an only replica.
    pub(super) fn last_known_leader_note(&self, violations: &[Violation]) -> Option<String> {
        let is_named = self.plan.expect.excuses.iter().flatten().any(|rule| *rule == Excuse::LastKnownLeader);
        let mut all = self.kernel.observer().checks.excuses.last_known_leaders();
        all.retain(|id| is_named || violations.iter().any(|one| one.partition == Some(*id)));
        let partitions = SortedSet::from_iter(all.iter().map(|id| self.names.of_partition(*id)));
        (!all.is_empty()).then(|| {
            format!(
                "{} of a last known leader, in {}: no replica was known to be complete. The excuse `last-known-leader` accepts \
                 what such a leader lacks",
                count(all.len() as u64, "election"),
                list(partitions)
            )
        })
    }

    fn note(&mut self, all: Vec<(Time, RunEvent)>) {
        all.into_iter().for_each(|(at, event)| self.kernel.observer_mut().checks.invariants.note(at, event));
    }
}
