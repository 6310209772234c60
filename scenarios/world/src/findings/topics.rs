//! The losses and long waits of each topic.

use std::collections::BTreeMap;

use tribunal_model::{Wait, WaitKind};
use tribunal_reports::{Outage, TopicFigures};

use super::Facts;

impl Facts<'_> {
    pub(crate) fn topic_figures(&self, outage: impl Fn(Wait) -> Outage) -> BTreeMap<String, TopicFigures> {
        let mut all = BTreeMap::<String, TopicFigures>::new();
        for (id, lost) in &self.measures.losses {
            let Some(topic) = self.names.of_topic(*id) else { continue };
            all.entry(topic.to_owned()).or_default().lost += lost.count;
        }
        for (kind, wait) in self.measures.waits.iter().flat_map(|waits| &waits.long) {
            let wait = outage(*wait);
            let has_transactions =
                || self.producers.iter().any(|(_, own)| own.topic == wait.topic && own.transactional_id.is_some());
            if *kind == WaitKind::BetweenWrites && !has_transactions() {
                continue;
            }
            let figures = all.entry(wait.topic.clone()).or_default();
            let longest = match kind {
                WaitKind::Write => &mut figures.write_outage,
                WaitKind::Read => &mut figures.consumer_stall,
                WaitKind::BetweenWrites => &mut figures.transaction_gap,
            };
            if longest.as_ref().is_none_or(|longest| longest.length_s < wait.length_s) {
                *longest = Some(wait);
            }
        }
        all
    }
}
