//! The losses and long waits of each topic.

use std::collections::BTreeMap;

use tribunal_model::{Wait, WaitKind};
use tribunal_reports::{Outage, TopicFigures};

use crate::finished_run::FinishedRun;

impl FinishedRun<'_> {
    /// The lost records and the longest waits of each topic that has any. `stored` turns a wait into its stored form.
    pub fn topic_figures(&self, stored: impl Fn(Wait) -> Outage) -> BTreeMap<String, TopicFigures> {
        let mut topics = BTreeMap::<String, TopicFigures>::new();
        for (id, lost) in &self.measures.losses {
            let Some(topic) = self.names.of_topic(*id) else { continue };
            topics.entry(topic.to_owned()).or_default().lost += lost.count;
        }
        for (kind, wait) in self.measures.waits.iter().flat_map(|waits| &waits.long) {
            let wait = stored(*wait);
            // Only a transactional producer can be held up without a send that waits.
            if *kind != WaitKind::BetweenWrites || self.has_transactional_producer(&wait.topic) {
                keep_longest(topics.entry(wait.topic.clone()).or_default(), *kind, wait);
            }
        }
        topics
    }

    fn has_transactional_producer(&self, topic: &str) -> bool {
        self.producers.iter().any(|(_, producer)| producer.topic == topic && producer.transactional_id.is_some())
    }
}

/// Notes a wait in a topic's figures, unless they have a longer one of its kind.
fn keep_longest(figures: &mut TopicFigures, kind: WaitKind, wait: Outage) {
    let longest = match kind {
        WaitKind::Write => &mut figures.write_outage,
        WaitKind::Read => &mut figures.consumer_stall,
        WaitKind::BetweenWrites => &mut figures.transaction_gap,
    };
    if longest.as_ref().is_none_or(|longest| longest.length_s < wait.length_s) {
        *longest = Some(wait);
    }
}
