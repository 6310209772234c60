//! The key figures of a run: what became of its records, and how long its clients waited.

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_explain::LOSSES;
use tribunal_explain::evidence::Measures;
use tribunal_model::{Account, Deliveries, Promises, Property, SendCounts, Waits};
use tribunal_reports::{BlockedCall, KeyFigures};

use super::Run;
use super::vanished::Vanished;
use crate::recording::records::seconds;

impl Run<'_> {
    /// The key figures of the run. `None` if nobody wants them, or if `--until` or a recording has left out a part of the history.
    /// `sends` are counted here unless they are given. Notes in `measures` the figures that findings quote.
    pub(super) fn key_figures(
        &mut self,
        promises: &Promises,
        sends: Option<SendCounts>,
        readers: &[Account],
        vanished: Vanished,
        measures: &mut Measures,
    ) -> Option<KeyFigures> {
        let is_ended_by_request = self.is_cut_short() && self.limit.is_none();
        if !self.output.wants_answer || is_ended_by_request || self.served.is_partial {
            return None;
        }
        let waits = self.final_waits(measures)?;
        let mut sends = sends.unwrap_or_else(|| self.sends_of_history(promises));
        self.correct_losses(&mut sends, &vanished, measures);

        let mut figures = KeyFigures {
            vanished_topics: vanished.topics.into_values().collect(),
            acknowledged: sends.acknowledged,
            failed: sends.failed,
            failed_but_written: sends.failed_but_written,
            lost: self.lost_records(&sends, measures),
            duplicated: self.duplicated_records(&sends, measures),
            reordered: sends.reordered,
            redelivered: readers.iter().flat_map(|reader| reader.repeated.values()).sum(),
            skipped: skipped(readers, &self.kernel.observer().checks.deliveries),
            ..self.figures_of_waits(&waits)
        };
        self.served.results.count_in(&mut figures);

        measures.acknowledged = sends.acknowledged;
        measures.losses = sends.losses;
        measures.waits = Some(waits);
        Some(figures)
    }

    /// The waits of the clients until now. In a run that is stuck, the records that no consumer has got count as waiting until now.
    fn final_waits(&mut self, measures: &Measures) -> Option<Waits> {
        let now = self.kernel.now();
        let is_stuck =
            self.ending.is_stuck || measures.cases.keys().any(|(property, _)| *property == Property::NoProgress);
        let objectives = self.kernel.observer_mut().checks.objectives.as_mut()?;
        if is_stuck {
            objectives.end_stalls(now);
        }
        Some(objectives.waits(now))
    }

    fn sends_of_history(&self, promises: &Promises) -> SendCounts {
        let checks = &self.kernel.observer().checks;
        let truth = checks.has_truth.then(|| checks.invariants.truth());
        checks.history.count_sends(promises, &self.names, truth, self.nodes.prober)
    }

    /// Takes the records of deleted topics out of the losses, and adds those of partitions that have vanished.
    fn correct_losses(&self, sends: &mut SendCounts, vanished: &Vanished, measures: &Measures) {
        if self.plan.cluster.predicts_kafka() {
            // The records of a deleted topic are gone on request. Those that a reader still needed count as skipped.
            let deleted = &self.kernel.observer().known.gone;
            let is_on_request =
                |id: &TopicIdPartition| deleted.contains(&id.topic) && !has_violated_loss(measures, *id);
            let on_request = sends.losses.iter().filter(|(id, _)| is_on_request(id));
            sends.lost -= on_request.map(|(_, lost)| lost.count).sum::<u64>();
            sends.losses.retain(|id, _| !is_on_request(id));
        }
        for (id, lost) in &vanished.records {
            let counted_before = sends.losses.insert(*id, *lost).map_or(0, |known| known.count);
            sends.lost += lost.count.saturating_sub(counted_before);
        }
    }

    /// The number of acknowledged records that are lost. Without the final reads it is only known if the logs or a check show a loss.
    fn lost_records(&self, sends: &SendCounts, measures: &Measures) -> Option<u64> {
        let lost = if self.ending.audited {
            sends.lost
        } else {
            // A record that a broker has acknowledged and never stored is in no leader's log, but the history shows its loss.
            let reported = sends.losses.iter().filter(|(id, _)| has_violated_loss(measures, **id));
            let by_history = reported.map(|(_, lost)| lost.count).reduce(|a, b| a + b);
            self.lost_by_logs(measures).max(by_history)?
        };
        // The history takes a record below the log start for deleted, even if retention has had no right to.
        let most_possible = sends.acknowledged.max(lost);
        Some((lost + measures.deleted_early).min(most_possible))
    }

    /// The number of surplus copies: that of the final reads, or that of the checks, which also know the copies in a deleted topic.
    fn duplicated_records(&self, sends: &SendCounts, measures: &Measures) -> Option<u64> {
        let in_final_logs = self.ending.audited.then_some(sends.duplicated);
        let reported = measures.cases.iter().filter(|((property, _), _)| *property == Property::Duplicate);
        in_final_logs.max(reported.map(|(_, cases)| *cases).reduce(|a, b| a + b))
    }

    /// Key figures that have only what the waits of the clients give.
    fn figures_of_waits(&self, waits: &Waits) -> KeyFigures {
        let blocked_call = waits.blocked.map(|blocked| BlockedCall {
            client: self.names.of_node(blocked.node),
            call: blocked.call.name().to_owned(),
            start_s: seconds(blocked.since, self.zero),
            length_s: blocked.length.as_secs_f64(),
        });
        KeyFigures {
            blocked_call,
            unsent: waits.unsent,
            replaced_clients: waits.failed_clients,
            availability: waits.availability.map(|parts_per_million| parts_per_million as f64 / 1e6),
            write_outage: waits.outage.map(|wait| self.outage(wait)),
            consumer_stall: waits.stall.map(|wait| self.outage(wait)),
            peak_lag: waits.lag,
            send_p50_s: waits.send.map(|[p50, _]| p50.as_secs_f64()),
            send_p99_s: waits.send.map(|[_, p99]| p99.as_secs_f64()),
            ..KeyFigures::default()
        }
    }
}

/// Whether a check has reported a loss in a partition.
fn has_violated_loss(measures: &Measures, id: TopicIdPartition) -> bool {
    LOSSES.iter().any(|property| measures.cases.contains_key(&(*property, Some(id))))
}

/// The records that readers never processed. Polls do not show those that a member had committed before it failed, and
/// `group-skipped` counts only for groups that have caught up, so the greater count of each reader is taken.
fn skipped(readers: &[Account], deliveries: &Deliveries) -> Option<u64> {
    let mut counts = SortedMap::from_iter(readers.iter().map(|account| (account.reader.clone(), account.skipped())));
    for (group, unprocessed) in deliveries.totals() {
        let count = counts.entry(format!("group {group}")).or_default();
        *count = unprocessed.max(*count);
    }
    counts.into_values().reduce(|a, b| a + b)
}
