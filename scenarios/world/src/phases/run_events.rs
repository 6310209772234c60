//! Tells the ground truth of the events that only the world sees. Excuses depend on them.

use tribunal_contract::Time;
use tribunal_language::internal::Action;
use tribunal_model::RunEvent;

use super::Run;

impl Run<'_> {
    /// Notes what has disturbed nodes and links so far.
    pub(super) fn note_disturbances(&mut self) {
        let harmed = self.faults.brokers.iter().filter(|node| self.kernel.is_harmed(**node));
        let mut all = Vec::from_iter(harmed.map(|node| (self.kernel.now(), RunEvent::HarmedDisk(*node))));
        all.extend(self.kernel.saturations().map(|one| (one.until, RunEvent::SaturatedLink(one.link[0], one.link[1]))));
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
        for fault in self.faults.log.happened.iter().filter(|_| !observer.checks.has_truth) {
            if let Action::DeleteRecords(delete) = &self.plan.faults[fault.fault].action {
                all.extend(
                    self.faults.partition(&delete.partition).map(|id| (fault.began, RunEvent::AskedDeletion(id))),
                );
            }
        }
        self.note(all);
    }

    fn note(&mut self, all: Vec<(Time, RunEvent)>) {
        all.into_iter().for_each(|(at, event)| self.kernel.observer_mut().checks.invariants.note(at, event));
    }
}
