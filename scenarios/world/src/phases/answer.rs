//! The key figures and the findings of a run.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap};
use tribunal_language::{Producer, Workload};
use tribunal_model::{Account, Deliveries, Promises, Property, SendCounts, Wait, WaitLog};
use tribunal_reports::{Answer, BlockedCall, KeyFigures, NodePlacement, Outage, ReportError, RunFolder, WaitsRecord};

use super::Run;
use super::vanished::Vanished;
use crate::findings::{Facts, LOSSES, Measures, cautions};
use crate::recording::records::seconds;
use crate::run::Violation;

impl<'p> Run<'p> {
    /// Makes the run work out its answer.
    pub(super) fn prepare_answer(&mut self) {
        let observer = self.kernel.observer_mut();
        observer.checks.objectives.get_or_insert_default();
        observer.records.events.get_or_insert_default();
        self.output.wants_answer = true;
    }

    /// Each producer's node, with its workload.
    pub(super) fn plan_producers(&self) -> Vec<(NodeId, &'p Producer)> {
        let workloads = self.plan.workloads.iter().flat_map(|workload| match workload {
            Workload::Producer(producer) if producer.outbox.is_none() => vec![producer; producer.clients as usize],
            _ => Vec::new(),
        });
        self.nodes.producers.iter().copied().zip(workloads).collect()
    }

    /// `None` if nobody wants them, or if `--until` or a recording has left out a part of the history. Notes in `measures` what findings quote.
    pub(super) fn key_figures(
        &mut self,
        promises: &Promises,
        sends: Option<SendCounts>,
        readers: &[Account],
        vanished: Vanished,
        measures: &mut Measures,
    ) -> Option<KeyFigures> {
        if !self.output.wants_answer || self.is_cut_short() && self.limit.is_none() || self.served.is_partial {
            return None;
        }
        let now = self.kernel.now();
        let objectives = self.kernel.observer_mut().checks.objectives.as_mut()?;
        if self.ending.is_stuck || measures.cases.keys().any(|(property, _)| *property == Property::NoProgress) {
            objectives.end_stalls(now);
        }
        let waits = objectives.waits(now);
        let checks = &self.kernel.observer().checks;
        let truth = checks.has_truth.then(|| checks.invariants.truth());
        let mut sends =
            sends.unwrap_or_else(|| checks.history.count_sends(promises, &self.names, truth, self.nodes.prober));
        let is_reported = |id| LOSSES.iter().any(|property| measures.cases.contains_key(&(*property, Some(id))));
        if self.plan.cluster.predicts_kafka() {
            // The records of a deleted topic are gone on request. Those that a reader still needed count as skipped.
            let deleted = &self.kernel.observer().known.gone;
            let is_on_request = |id: &TopicIdPartition| deleted.contains(&id.topic) && !is_reported(*id);
            let on_request = sends.losses.iter().filter(|(id, _)| is_on_request(id));
            sends.lost -= on_request.map(|(_, lost)| lost.count).sum::<u64>();
            sends.losses.retain(|id, _| !is_on_request(id));
        }
        for (id, lost) in vanished.records {
            sends.lost += lost.count.saturating_sub(sends.losses.insert(id, lost).map_or(0, |known| known.count));
        }
        let mut figures = KeyFigures {
            vanished_topics: vanished.topics.into_values().collect(),
            unsent: waits.unsent,
            replaced_clients: waits.failed_clients,
            blocked_call: waits.blocked.map(|blocked| BlockedCall {
                client: self.names.of_node(blocked.node),
                call: blocked.call.name().to_owned(),
                start_s: seconds(blocked.since, self.zero),
                length_s: blocked.length.as_secs_f64(),
            }),
            acknowledged: sends.acknowledged,
            failed: sends.failed,
            ..KeyFigures::default()
        };
        (figures.lost, figures.duplicated) = self.ending.audited.then_some((sends.lost, sends.duplicated)).unzip();
        // The final logs lack the copies in a deleted topic.
        let copies = measures.cases.iter().filter(|((property, _), _)| *property == Property::Duplicate);
        figures.duplicated = figures.duplicated.max(copies.map(|(_, cases)| *cases).reduce(|a, b| a + b));
        (figures.reordered, figures.failed_but_written) = (sends.reordered, sends.failed_but_written);
        figures.availability = waits.availability.map(|parts| parts as f64 / 1e6);
        figures.redelivered = readers.iter().flat_map(|reader| reader.repeated.values()).sum();
        figures.skipped = skipped(readers, &checks.deliveries);
        // A record that a broker has acknowledged and never stored is in no leader's log, but the history shows its loss.
        let reported = sends.losses.iter().filter(|(id, _)| is_reported(**id)).map(|(_, lost)| lost.count);
        figures.lost = figures.lost.or_else(|| self.lost_by_logs(measures).max(reported.reduce(|a, b| a + b)));
        // The history takes a record below the log start for deleted, even if retention has had no right to.
        figures.lost = figures.lost.map(|lost| (lost + measures.deleted_early).min(sends.acknowledged.max(lost)));
        self.served.results.count_in(&mut figures);
        figures.write_outage = waits.outage.map(|wait| self.outage(wait));
        figures.consumer_stall = waits.stall.map(|wait| self.outage(wait));
        figures.peak_lag = waits.lag;
        (figures.send_p50_s, figures.send_p99_s) =
            waits.send.map(|[p50, p99]| (p50.as_secs_f64(), p99.as_secs_f64())).unzip();
        (measures.acknowledged, measures.losses, measures.waits) = (sends.acknowledged, sends.losses, Some(waits));
        Some(figures)
    }

    /// `None` if nobody wants it. `told` has the same violations as `found`.
    pub(super) fn answer(
        &self,
        figures: Option<KeyFigures>,
        measures: &mut Measures,
        (found, told): (&[tribunal_model::Violation], &[Violation]),
        explains_outage: bool,
    ) -> Option<Answer> {
        if !self.output.wants_answer {
            return None;
        }
        let (figures, figures_so_far) = if self.is_cut_short() { (None, figures) } else { (figures, None) };
        let explains_outage = explains_outage && figures_so_far.is_none();
        let longest = explains_outage.then(|| measures.add_longest_wait()).flatten();
        let measures = &*measures;
        let (plan, observer) = (self.plan, self.kernel.observer());
        let evidence = self.attachment().map(|attached| attached.library_evidence()).unwrap_or_default();
        let facts = Facts {
            libraries: &evidence,
            errors: &self.library_messages(),
            events: observer.records.events.as_ref()?,
            record: observer.records.record.as_deref().filter(|_| !self.output.has_spilled).unwrap_or_default(),
            plan,
            names: &self.names,
            zero: self.zero,
            faults: &self.faults.finish(plan, &self.kernel),
            saturations: &Vec::from_iter(self.kernel.saturations().copied()),
            end: self.kernel.now(),
            partitions: &observer.known.partitions,
            producers: &self.plan_producers(),
            members: &self.nodes.groups,
            has_truth: observer.checks.has_truth,
            measures,
        };
        let mut answer = Answer { topics: facts.topic_figures(|wait| self.outage(wait)), ..Answer::default() };
        let truth = observer.checks.invariants.truth();
        for id in truth.partitions().filter(|id| truth.lost_offsets(*id) > 0) {
            let Some(topic) = self.names.of_topic(id) else { continue };
            answer.topics.entry(topic.to_owned()).or_default().lost_offsets += truth.lost_offsets(id);
        }
        answer.findings = facts.findings(found, told);
        self.served.results.explain(&mut answer.findings);
        figures.iter().for_each(|figures| facts.add_whole_loss(&mut answer.findings, figures));
        answer.outage = longest.filter(|_| answer.findings.is_empty()).and_then(|wait| facts.outage(&wait));
        answer.findings.iter_mut().take(1).for_each(|first| first.details.extend(evidence.details.clone()));
        if answer.findings.is_empty() && figures.as_ref().is_some_and(|figures| figures.lost == Some(0)) {
            answer.cautions.extend(cautions::of_settings(plan));
        }
        answer.cautions.extend(cautions::of_excuses(&observer.checks.excused()));
        answer.cautions.extend(figures.as_ref().and_then(cautions::of_failed_sends));
        answer.cautions.extend(facts.block_notes());
        answer.cautions.extend(cautions::of_topology(plan));
        answer.cautions.extend(measures.waits.as_ref().and_then(|waits| self.start_caution(waits.outage?)));
        answer.cautions.extend(facts.untold_causes(&answer.findings));
        answer.cautions.extend(figures.as_ref().and_then(|figures| cautions::of_long_commit(plan, figures)));
        answer.cautions.extend(figures.as_ref().and_then(|figures| cautions::of_network_stall(plan, figures)));
        (answer.figures, answer.figures_so_far) =
            (figures, figures_so_far.filter(|figures| figures.acknowledged + figures.failed > 0));
        let has_begun = self.looks.next_look.is_some();
        let has_failed = self.served.results.violations().any(|(property, _)| property == Property::Program);
        // Only a run with a program may end without its final reads.
        let is_stopped =
            has_failed || !self.ending.audited && (self.kernel.stop().is_some() || self.serving().is_none());
        answer.cut_short_s = (!has_begun || is_stopped || self.is_cut_short())
            .then(|| if has_begun { seconds(self.kernel.now(), self.zero) } else { 0.0 });
        Some(answer)
    }

    /// Writes `waits.json`, if the run has measured its waits.
    pub(super) fn write_waits(
        &self,
        folder: &RunFolder,
        log: Option<&WaitLog>,
        measures: &Measures,
    ) -> Result<(), ReportError> {
        let Some(log) = log else { return Ok(()) };
        let longest = measures.waits.as_ref().and_then(|waits| waits.outage).filter(|_| log.outages.is_empty());
        let record = WaitsRecord {
            outages: log.outages.iter().copied().chain(longest).map(|wait| self.outage(wait)).collect(),
            group_starts_s: log
                .group_starts
                .iter()
                .map(|(group, at)| (group.to_string(), seconds(*at, self.zero)))
                .collect(),
        };
        folder.write_waits(&record)
    }

    pub(super) fn library_messages(&self) -> crate::external::LibraryMessages {
        self.attachment().map(|attached| attached.facts().borrow().library_messages.clone()).unwrap_or_default()
    }

    /// Where the voters and the replicas are now, except those of internal topics.
    pub(super) fn nodes(&self) -> Vec<NodePlacement> {
        let cluster = &self.plan.cluster;
        let mut nodes = Vec::from_iter((1..=cluster.nodes()).map(|id| {
            let mut node = NodePlacement::default();
            (node.name, node.rack) = (cluster.target_of(id).to_string(), cluster.rack_of(id).map(str::to_owned));
            node.votes = cluster.voter_number(id).is_some();
            node
        }));
        for (id, state) in &self.kernel.observer().known.partitions {
            let Some(topic) = self.names.of_topic(*id).filter(|topic| !topic.starts_with("__")) else { continue };
            for replica in &state.replicas {
                let Some(node) = nodes.get_mut((*replica as usize).wrapping_sub(1)) else { continue };
                node.replicas.entry(topic.to_owned()).or_default().push(id.partition);
            }
        }
        nodes
    }

    fn outage(&self, wait: Wait) -> Outage {
        let state = self.kernel.observer().known.partitions.get(&wait.partition);
        Outage {
            topic: self.names.of_topic(wait.partition).unwrap_or_default().to_owned(),
            partition: wait.partition.partition,
            replicas: state.iter().flat_map(|state| state.replicas.iter().map(|id| *id as u32)).collect(),
            start_s: seconds(wait.since, self.zero),
            length_s: wait.length.as_secs_f64(),
        }
    }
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
