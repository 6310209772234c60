//! What clients saw of a topic before it was deleted.
//!
//! Afterwards a retry may reach the next topic of that name, and nobody can read the records. So the history is judged again, up
//! to the request for the deletion.

use tribunal_common::TopicIdPartition;

use super::judge::Judge;
use super::parts::Parts;
use super::{Evidence, History, Promises};
use crate::excuses::history::DECIDED_EARLY;
use crate::{Names, RunEvent, Violation};

impl History {
    /// Adds those anomalies to the `violations` of the whole history, which then date from the deletion at the earliest.
    pub(crate) fn judge_deleted_topics(
        &self,
        promises: &Promises,
        names: &Names,
        evidence: Evidence<'_>,
        violations: &mut Vec<Violation>,
    ) {
        let Some(truth) = evidence.events else { return };
        for (asked, event) in truth.noted() {
            let RunEvent::DeletingTopic(topic) = event else { continue };
            if !truth.events.contains_key(&RunEvent::DeletedTopic(topic)) {
                continue;
            }
            let is_own = |one: &Violation| {
                one.partition.is_some_and(|id| id.topic == topic) && DECIDED_EARLY.contains(&one.property)
            };
            violations.iter_mut().filter(|one| is_own(one)).for_each(|one| one.at = one.at.max(asked));

            // The promises know a topic's settings by the id of its last successor.
            let name = |topic| names.of_topic(TopicIdPartition { topic, partition: 0 });
            let mut early = Promises { final_polls: false, auditor: None, cycles: false, ..promises.clone() };
            for (id, kept) in promises.kept.iter().filter(|(id, _)| name(**id) == name(topic)) {
                early.kept.insert(topic, *kept);
                early.compacted.extend(promises.compacted.get(id).map(|lives| (topic, *lives)));
            }
            let parts = Parts::of(self, &early, names).with_topic(topic);
            let found = Judge::new(&early, names, evidence).until(asked).judge(&parts).violations;
            violations.extend(found.into_iter().filter(|one| is_own(one) && one.at < asked));
        }
    }
}
