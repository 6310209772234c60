//! The answer of a run: hands what the run has collected to `tribunal-explain`, as plain data.

use tribunal_contract::{NodeId, SortedMap, Span};
use tribunal_explain::evidence::{Failure, LibraryMessages, Measures};
use tribunal_explain::{FinishedRun, acceptance};
use tribunal_language::{Producer, Workload};
use tribunal_model::{Objectives, Property, Wait, WaitLog};
use tribunal_reports::{Answer, KeyFigures, NodePlacement, Outage, ReportError, RunFolder, WaitsRecord};

use super::{Run, named_properties};
use crate::build;
use crate::recording::records::seconds;
use crate::trial::{Violation, counts};

impl<'p> Run<'p> {
    /// Makes the run work out its answer.
    pub(super) fn prepare_answer(&mut self) {
        let observer = self.kernel.observer_mut();
        let available_within = self.plan.expect.objectives.available_within();
        observer.checks.objectives.get_or_insert_with(|| Objectives::new(Vec::new(), available_within));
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

    /// The figures, findings and cautions of the run. `None` if nobody wants them. `told` has the same violations as `found`, with
    /// their causal chains. With `explains_outage`, a run without a finding gets the steps of its longest wait.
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
        let has_objectives = !self.plan.expect.objectives.all().is_empty();
        let mut answer = Answer { has_objectives, cut_short_s: self.cut_short_at(), ..Answer::default() };
        let has_partial_figures = self.is_cut_short() && figures.is_some();
        if has_partial_figures {
            answer.figures_so_far = figures.filter(|figures| figures.acknowledged + figures.failed > 0);
        } else {
            answer.figures = figures;
        }
        let longest_wait = if explains_outage && !has_partial_figures { measures.add_longest_wait() } else { None };
        self.with_finished_run(measures, |run| {
            self.add_topic_figures(&mut answer, run);
            self.add_findings(&mut answer, run, found, told);
            if answer.findings.is_empty() {
                answer.outage = longest_wait.and_then(|wait| run.longest_wait_finding(&wait));
            }
            self.add_cautions(&mut answer, run);
            answer
        })
    }

    /// Calls `explain` with everything that this run has collected for its explanation. `None` if it has kept no events.
    fn with_finished_run<T>(&self, measures: &Measures, explain: impl FnOnce(&FinishedRun<'_>) -> T) -> Option<T> {
        let observer = self.kernel.observer();
        // A record that has spilled to a file lacks its beginning.
        let whole_record =
            if self.output.has_spilled { Some(&self.output.repeated_record) } else { observer.records.record.as_ref() };
        Some(explain(&FinishedRun {
            plan: self.plan,
            names: &self.names,
            zero: self.zero,
            end: self.kernel.now(),
            events: observer.records.events.as_ref()?,
            saturations: &Vec::from_iter(self.kernel.saturations().copied()),
            record: whole_record.map_or(&[], Vec::as_slice),
            faults: &self.faults.finish(self.plan, &self.kernel),
            partitions: &observer.known.partitions,
            producers: &self.plan_producers(),
            members: &self.nodes.groups,
            transaction_timeouts: &self.transaction_timeouts(),
            has_transactions: build::has_transactions(self.plan),
            has_truth: observer.checks.has_truth,
            libraries: &self.attachment().map(|attached| attached.library_evidence()).unwrap_or_default(),
            errors: &self.library_messages(),
            measures,
        }))
    }

    /// The `transaction.timeout.ms` of each group's members, by the group's name.
    fn transaction_timeouts(&self) -> SortedMap<&'p str, Span> {
        let mut timeouts = SortedMap::new();
        for workload in &self.plan.workloads {
            if let Workload::Group(group) = workload {
                let timeout = build::transaction_timeout(group, &workload.client_settings());
                timeouts.entry(group.group.as_str()).or_insert(timeout);
            }
        }
        timeouts
    }

    /// Adds the losses and waits of each topic, with the committed offsets that a later leader has lacked.
    fn add_topic_figures(&self, answer: &mut Answer, run: &FinishedRun<'_>) {
        answer.topics = run.topic_figures(|wait| self.outage(wait));
        let truth = self.kernel.observer().checks.invariants.truth();
        for id in truth.partitions().filter(|id| truth.lost_offsets(*id) > 0) {
            let Some(topic) = self.names.of_topic(id) else { continue };
            answer.topics.entry(topic.to_owned()).or_default().lost_offsets += truth.lost_offsets(id);
        }
    }

    /// Adds the findings of the violations that fail the run, with what a user's program and the client libraries know about them.
    fn add_findings(
        &self,
        answer: &mut Answer,
        run: &FinishedRun<'_>,
        found: &[tribunal_model::Violation],
        told: &[Violation],
    ) {
        let failing =
            found.iter().zip(told).filter(|(_, told)| counts(&self.plan.expect, told.property, told.topic.as_deref()));
        let failures = failing.map(|(violation, told)| Failure {
            violation,
            detail: &told.detail,
            chain: &told.chain,
            event: told.event,
        });
        answer.findings = run.findings(failures);
        self.served.results.explain(&mut answer.findings);
        if let Some(figures) = &answer.figures {
            run.add_whole_loss(&mut answer.findings, figures);
        }
        if let Some(first) = answer.findings.first_mut() {
            first.details.extend(run.libraries.details.iter().cloned());
        }
    }

    fn add_cautions(&self, answer: &mut Answer, run: &FinishedRun<'_>) {
        let longest_outage = run.measures.waits.as_ref().and_then(|waits| waits.outage);
        let of_start = longest_outage.and_then(|outage| self.start_caution(outage));
        let excused = self.kernel.observer().checks.excused();
        answer.cautions = run.cautions(&answer.findings, answer.figures.as_ref(), &excused, of_start);
    }

    /// When the run has ended before its last phase, in seconds since the workload's zero. `None` if it has run to its end.
    fn cut_short_at(&self) -> Option<f64> {
        let has_begun = self.looks.next_look.is_some();
        if !has_begun {
            return Some(0.0);
        }
        let has_program_failed = self.served.results.violations().any(|(property, _)| property == Property::Program);
        // Only a run with a program may end without its final reads.
        let lacks_final_reads = !self.ending.audited && (self.kernel.stop().is_some() || self.serving().is_none());
        (has_program_failed || lacks_final_reads || self.is_cut_short()).then(|| seconds(self.kernel.now(), self.zero))
    }

    /// The sentence with the key of `[expect]` that accepts the missing records among these violations, if one can.
    pub(super) fn accepting_key(&self, violations: &[tribunal_model::Violation]) -> Option<String> {
        let expect = &self.plan.expect;
        let checks = &self.kernel.observer().checks;
        let topic = |violation: &tribunal_model::Violation| violation.partition.and_then(|id| self.names.of_topic(id));
        let failing =
            violations.iter().filter(|violation| counts(expect, violation.property, topic(violation))).collect();
        acceptance::sentence(expect, &named_properties(expect), failing, &checks.excuses, checks.invariants.truth())
    }

    /// Writes `waits.json`, if the run has measured its waits. If no outage was long enough for the log, the file has the longest.
    pub(super) fn write_waits(
        &self,
        folder: &RunFolder,
        log: Option<&WaitLog>,
        measures: &Measures,
    ) -> Result<(), ReportError> {
        let Some(log) = log else { return Ok(()) };
        let mut outages = Vec::from_iter(log.outages.iter().copied());
        if outages.is_empty() {
            outages.extend(measures.waits.as_ref().and_then(|waits| waits.outage));
        }
        let group_starts = log.group_starts.iter().map(|(group, at)| (group.to_string(), seconds(*at, self.zero)));
        folder.write_waits(&WaitsRecord {
            outages: outages.into_iter().map(|wait| self.outage(wait)).collect(),
            group_starts_s: group_starts.collect(),
        })
    }

    pub(super) fn library_messages(&self) -> LibraryMessages {
        self.attachment().map(|attached| attached.facts().borrow().library_messages.clone()).unwrap_or_default()
    }

    /// Where the voters and the replicas are now, except those of internal topics.
    pub(super) fn nodes(&self) -> Vec<NodePlacement> {
        let cluster = &self.plan.cluster;
        let mut nodes = Vec::from_iter((1..=cluster.nodes()).map(|id| NodePlacement {
            name: cluster.target_of(id).to_string(),
            rack: cluster.rack_of(id).map(str::to_owned),
            votes: cluster.voter_number(id).is_some(),
            ..NodePlacement::default()
        }));
        for (id, state) in &self.kernel.observer().known.partitions {
            let Some(topic) = self.names.of_topic(*id).filter(|topic| !topic.starts_with("__")) else { continue };
            for broker in &state.replicas {
                // Ids begin at 1.
                let Some(node) = nodes.get_mut((*broker as usize).wrapping_sub(1)) else { continue };
                node.replicas.entry(topic.to_owned()).or_default().push(id.partition);
            }
        }
        nodes
    }

    /// A wait in its stored form.
    pub(super) fn outage(&self, wait: Wait) -> Outage {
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
