//! Tells the ground truth of the events that only the world sees. Excuses depend on them.

use tribunal_contract::Time;
use tribunal_language::internal::Action;
use tribunal_model::RunEvent;

use super::Run;
use crate::checks::service::producers;

impl Run<'_> {
    /// Notes what has disturbed nodes, links and timestamps so far.
    pub(super) fn note_disturbances(&mut self) {
        let harmed = self.faults.brokers.iter().filter(|node| self.kernel.is_harmed(**node));
        let mut all = Vec::from_iter(harmed.map(|node| (self.kernel.now(), RunEvent::HarmedDisk(*node))));
        all.extend(self.kernel.saturations().map(|one| (one.until, RunEvent::SaturatedLink(one.link[0], one.link[1]))));
        let from_files = producers(self.plan).filter(|producer| producer.file.is_some());
        let topics = from_files.filter_map(|producer| self.faults.ids.get(producer.topic.as_str()));
        all.extend(topics.map(|topic| (self.kernel.now(), RunEvent::FileTimestamps(*topic))));
        self.note(all);
    }

    /// Notes what has happened to topics, before their history is checked.
    pub(super) fn note_topic_events(&mut self) {
        let (observer, now) = (self.kernel.observer(), self.kernel.now());
        let deleted = observer.known.gone.iter().map(|topic| RunEvent::DeletedTopic(*topic));
        let recreated = self.faults.renewed.iter().map(|topic| RunEvent::RecreatedTopic(*topic));
        let mut all = Vec::from_iter(
            deleted.chain(recreated).chain(observer.program_events(self.plan)).map(|event| (now, event)),
        );
        all.extend((self.plan.cluster.transaction_version == 0).then_some((now, RunEvent::OldTransactionProtocol)));
        for fault in &self.faults.log.happened {
            let event = match &self.whole_plan().faults[fault.fault].action {
                Action::AlterTopic(alter) if alter.partitions.is_some() => {
                    self.faults.ids.get(alter.topic.as_str()).copied().map(RunEvent::AddedPartitions)
                }
                Action::DeleteRecords(delete) if !observer.checks.has_truth => {
                    self.faults.partition(&delete.partition).map(RunEvent::AskedDeletion)
                }
                _ => None,
            };
            all.extend(event.map(|event| (fault.began, event)));
        }
        self.note(all);
    }

    fn note(&mut self, all: Vec<(Time, RunEvent)>) {
        all.into_iter().for_each(|(at, event)| self.kernel.observer_mut().checks.invariants.note(at, event));
    }
}
