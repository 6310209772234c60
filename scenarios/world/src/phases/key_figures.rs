//! The key figures of a run, and of each of its topics and groups: what became of the records, and how long the clients waited.

use std::collections::BTreeMap;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{SortedMap, SortedSet};
use tribunal_explain::LOSSES;
use tribunal_explain::evidence::Measures;
use tribunal_model::{Account, Focus, Promises, Property, ReadCounts, RecordCounts, SendCounts, WaitFigures, Waits};
use tribunal_protocol::Uuid;
use tribunal_reports::{BlockedCall, KeyFigures};

use super::Run;
use super::vanished::Vanished;
use crate::recording::records::seconds;

/// Numbers of records by partition. The key `None` has those whose partition is unknown.
pub(super) type CountsByPartition = SortedMap<Option<TopicIdPartition>, u64>;

/// What the history and the checks know of the records of one partition, or of several.
#[derive(Clone, Copy, Default)]
struct Tally {
    history: RecordCounts,
    /// The lost records that the history shows, in partitions in which a check has reported a loss.
    reported_lost: u64,
    /// The lost records that the leaders' logs show.
    lost_by_logs: u64,
    /// The records that retention has deleted although it had no right to.
    deleted_early: u64,
    /// The surplus copies that the checks have reported, also in a deleted topic.
    reported_copies: u64,
}

impl Tally {
    fn add(&mut self, other: &Tally) {
        self.history.add(&other.history);
        self.reported_lost += other.reported_lost;
        self.lost_by_logs += other.lost_by_logs;
        self.deleted_early += other.deleted_early;
        self.reported_copies += other.reported_copies;
    }
}

/// The tallies of a run's partitions, and what has been looked at for them.
struct Tallies {
    by_partition: SortedMap<Option<TopicIdPartition>, Tally>,
    has_final_reads: bool,
    has_checked_logs: bool,
}

impl Tallies {
    /// The number of acknowledged records that are lost. Without the final reads it is only known if the logs or a check show it.
    fn lost(&self, tally: &Tally) -> Option<u64> {
        let lost = if self.has_final_reads {
            tally.history.lost
        } else if self.has_checked_logs || tally.reported_lost > 0 {
            // A record that a broker has acknowledged and never stored is in no leader's log, but the history shows its loss.
            tally.lost_by_logs.max(tally.reported_lost)
        } else {
            return None;
        };
        // The history takes a record below the log start for deleted, even if retention has had no right to.
        let most_possible = tally.history.acknowledged.max(lost);
        Some((lost + tally.deleted_early).min(most_possible))
    }

    /// The number of surplus copies: that of the final reads, or that of the checks.
    fn duplicated(&self, tally: &Tally) -> Option<u64> {
        if self.has_final_reads {
            Some(tally.history.duplicated.max(tally.reported_copies))
        } else {
            (tally.reported_copies > 0).then_some(tally.reported_copies)
        }
    }

    /// Completes key figures with what became of the sent records.
    fn with_records(&self, tally: &Tally, others: KeyFigures) -> KeyFigures {
        KeyFigures {
            acknowledged: tally.history.acknowledged,
            failed: tally.history.failed,
            failed_but_written: tally.history.failed_but_written,
            reordered: tally.history.reordered,
            lost: self.lost(tally),
            duplicated: self.duplicated(tally),
            ..others
        }
    }
}

/// What one group or consumer has got of one topic.
struct Reading<'r> {
    group: Option<&'r str>,
    /// A partition that stands for the topic.
    topic: TopicIdPartition,
    counts: ReadCounts,
}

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
        measures.waits = Some(self.final_waits(measures)?);
        let mut sends = sends.unwrap_or_else(|| self.sends_of_history(promises));
        self.correct_losses(&mut sends, &vanished, measures);
        let figures = self.figures_of_run(&self.tallies(&sends, measures), &self.readings(readers), &vanished);
        measures.acknowledged = sends.total().acknowledged;
        measures.losses = sends.losses;
        figures
    }

    /// The figures of the cluster, with those of its topics and groups. `None` if the run has not measured its waits.
    fn figures_of_run(&self, tallies: &Tallies, readings: &[Reading<'_>], vanished: &Vanished) -> Option<KeyFigures> {
        let waits_of = self.kernel.observer().checks.objectives.as_ref()?.figures(&self.names);
        let of_clients = |focus: &Focus| self.with_reads(readings, focus, self.figures_of_waits(&waits_of(focus)));
        let mut whole = Tally::default();
        tallies.by_partition.values().for_each(|tally| whole.add(tally));
        let mut figures = tallies.with_records(&whole, of_clients(&Focus::default()));
        figures.vanished_topics = vanished.topics.values().cloned().collect();
        self.served.results.count_in(&mut figures);

        let by_topic = self.tallies_by_topic(tallies, readings);
        let mut topics = BTreeMap::new();
        for (&topic, tally) in &by_topic {
            let mut own = tallies.with_records(tally, of_clients(&Focus::on_topic(topic)));
            own.vanished_topics.extend(figures.vanished_topics.iter().find(|name| *name == topic).cloned());
            // The only topic also has what could be traced to none.
            topics.insert(topic.to_owned(), if by_topic.len() == 1 { figures.clone() } else { own });
        }
        figures.topics = topics;
        for group in SortedSet::from_iter(readings.iter().filter_map(|reading| reading.group)) {
            figures.groups.insert(group.to_owned(), of_clients(&Focus::on_group(group)).into());
        }
        for (id, tally) in &tallies.by_partition {
            if let (Some(id), Some(lost @ 1..)) = (id, tallies.lost(tally)) {
                *figures.lost_by_partition.entry(self.names.of_partition(*id)).or_default() += lost;
            }
        }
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
        Some(objectives.waits(now, &self.names))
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
            for (id, lost) in sends.losses.iter().filter(|(id, _)| is_on_request(id)) {
                sends.by_partition.entry(*id).or_default().lost -= lost.count;
            }
            sends.losses.retain(|id, _| !is_on_request(id));
        }
        for (id, lost) in &vanished.records {
            let counted_before = sends.losses.insert(*id, *lost).map_or(0, |known| known.count);
            sends.by_partition.entry(*id).or_default().lost += lost.count.saturating_sub(counted_before);
        }
    }

    /// Gathers what the history, the logs and the checks say about each partition.
    fn tallies(&self, sends: &SendCounts, measures: &Measures) -> Tallies {
        let mut by_partition = SortedMap::<_, Tally>::new();
        for (id, counts) in &sends.by_partition {
            by_partition.entry(Some(*id)).or_default().history = *counts;
        }
        for (id, lost) in sends.losses.iter().filter(|(id, _)| has_violated_loss(measures, **id)) {
            by_partition.entry(Some(*id)).or_default().reported_lost = lost.count;
        }
        let lost_by_logs = if self.ending.audited { None } else { self.lost_by_logs(measures) };
        for (id, count) in lost_by_logs.iter().flatten() {
            by_partition.entry(*id).or_default().lost_by_logs = *count;
        }
        for (id, count) in &measures.deleted_early {
            by_partition.entry(*id).or_default().deleted_early = *count;
        }
        for (id, count) in cases_of(measures, Property::Duplicate) {
            by_partition.entry(id).or_default().reported_copies = count;
        }
        Tallies { by_partition, has_final_reads: self.ending.audited, has_checked_logs: lost_by_logs.is_some() }
    }

    /// The tally of each topic that was written or read, by its name.
    fn tallies_by_topic(&self, tallies: &Tallies, readings: &[Reading<'_>]) -> SortedMap<&str, Tally> {
        let mut by_topic = SortedMap::<&str, Tally>::new();
        for (id, tally) in &tallies.by_partition {
            if let Some(topic) = id.and_then(|id| self.names.of_topic(id)) {
                by_topic.entry(topic).or_default().add(tally);
            }
        }
        for topic in readings.iter().filter_map(|reading| self.names.of_topic(reading.topic)) {
            by_topic.entry(topic).or_default();
        }
        by_topic
    }

    /// What each reader has got of each topic. Polls do not show the skipped records that a member had committed before it failed,
    /// and `group-skipped` counts only for groups that have caught up, so the greater of the two counts is taken.
    fn readings<'r>(&'r self, readers: &'r [Account]) -> Vec<Reading<'r>> {
        let first_partition = |topic: Uuid| TopicIdPartition { topic, partition: 0 };
        let mut readings = Vec::new();
        for account in readers {
            for (topic, counts) in &account.by_topic {
                readings.push(Reading {
                    group: account.group.as_deref(),
                    topic: first_partition(*topic),
                    counts: *counts,
                });
            }
        }
        for (group, topic, skipped) in self.kernel.observer().checks.deliveries.totals() {
            let (group, topic) = (Some(group), first_partition(topic));
            match readings.iter_mut().find(|known| known.group == group && known.topic == topic) {
                Some(known) => known.counts.skipped = known.counts.skipped.max(skipped),
                None => readings.push(Reading { group, topic, counts: ReadCounts { skipped, redelivered: 0 } }),
            }
        }
        readings
    }

    /// Completes key figures with the redelivered and skipped records of a topic, a group or the cluster.
    fn with_reads(&self, readings: &[Reading<'_>], focus: &Focus, mut figures: KeyFigures) -> KeyFigures {
        for reading in readings {
            if focus.has_group(reading.group) && focus.has_partition(Some(reading.topic), &self.names) {
                figures.redelivered += reading.counts.redelivered;
                *figures.skipped.get_or_insert(0) += reading.counts.skipped;
            }
        }
        figures
    }

    /// Key figures that have only what the waits of the clients give.
    fn figures_of_waits(&self, waits: &WaitFigures) -> KeyFigures {
        let blocked_call = waits.applications.blocked.map(|blocked| BlockedCall {
            client: self.names.of_node(blocked.node),
            call: blocked.call.name().to_owned(),
            start_s: seconds(blocked.since, self.zero),
            length_s: blocked.length.as_secs_f64(),
        });
        KeyFigures {
            blocked_call,
            unsent: waits.applications.unsent,
            replaced_clients: waits.applications.failed_clients,
            availability: waits.availability().map(|parts_per_million| parts_per_million as f64 / 1e6),
            sends: waits.sends,
            unavailable_sends: waits.sends - waits.available_sends,
            write_outage: waits.outage.map(|wait| self.outage(wait)),
            consumer_stall: waits.stall.map(|wait| self.outage(wait)),
            peak_lag: waits.lag,
            send_p50_s: waits.send.map(|[p50, _]| p50.as_secs_f64()),
            send_p99_s: waits.send.map(|[_, p99]| p99.as_secs_f64()),
            ..KeyFigures::default()
        }
    }
}

/// The cases of a property that the checks have reported in each partition.
pub(super) fn cases_of(measures: &Measures, property: Property) -> CountsByPartition {
    let own = measures.cases.iter().filter(|((violated, _), _)| *violated == property);
    own.map(|((_, partition), cases)| (*partition, *cases)).collect()
}

/// Whether a check has reported a loss in a partition.
fn has_violated_loss(measures: &Measures, id: TopicIdPartition) -> bool {
    LOSSES.iter().any(|property| measures.cases.contains_key(&(*property, Some(id))))
}
