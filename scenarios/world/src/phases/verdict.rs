//! The end of a run: the properties that are judged over the whole of it, and its records.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, StableSort, Time};
use tribunal_explain::evidence::Measures;
use tribunal_explain::subjects::{excuse_records, subject_record};
use tribunal_explain::{SKIPS, saturation_note};
use tribunal_language::{Plan, Topic, Workload};
use tribunal_model::{CycleStep, Excuse, Excuses, Names, Pipeline, Promises, Property, PropertyKind, WaitLog};
use tribunal_protocol::{Str, Uuid};
use tribunal_reports::{
    Conditions, CycleRecord, NodeRecord, Outcome, PropertyRecord, RUN_FORMAT, ReportError, Role, RunFolder, RunRecord,
    TopicRecord, thousands,
};
use tribunal_sim::Stop;

use super::{FolderOf, Run};
use crate::build::{self, ADMIN};
use crate::checks::coverage::Coverage;
use crate::checks::service;
use crate::node::Node;
use crate::recording::explain::{Observations, snapshots};
use crate::recording::spool::{Contents, MAX_EXPLAINED, Spool};
use crate::recording::{records, series};
use crate::run::{Trial, Violation};

impl Run<'_> {
    /// Judges what needs the whole run, and writes the folder.
    pub(super) fn into_trial(mut self, folder: FolderOf<'_>) -> Result<Trial, ReportError> {
        let now = self.kernel.now();
        for (zombie, was) in &self.faults.zombies {
            self.names.node(*zombie, &format!("old b{}", was.0));
        }
        if let Some(Stop::Panic { node, message }) = self.kernel.stop() {
            let who = node.map_or_else(|| "the simulator".to_owned(), |node| self.names.of_node(node));
            let detail = format!("{who} panicked at {} s: {message}", self.names.seconds(now));
            let violation = tribunal_model::Violation {
                property: Property::Panic,
                partition: None,
                at: now,
                node: *node,
                detail,
                cause: Vec::new(),
                subjects: Vec::new(),
            };
            self.extra.push(violation);
        }
        let trace_hash = self.kernel.trace_hash();
        let mut promises = Promises {
            final_polls: self.ending.audited,
            final_ends_at: self.ending.final_ends_at,
            auditor: self.ending.audited.then_some(self.nodes.auditor),
            idempotent: self.nodes.idempotent.clone(),
            renewed: self.faults.renewed.clone(),
            compacted: compacted(self.plan, &self.faults.ids),
            read_committed: self.nodes.read_committed.clone(),
            cycles: CYCLES.iter().any(|property| self.plan.expect.names(*property)),
            pipelines: pipelines(self.plan, &self.faults.ids, self.ending.is_stuck),
            ..Promises::default()
        };
        service::promise(&mut promises, self.plan, &self.nodes, self.zero, &self.kernel);
        for node in self.attachment().iter().flat_map(|attached| attached.facts().borrow().unordered.clone()) {
            promises.ordered.remove(&node);
            self.kernel.observer_mut().checks.history.note_unordered_producer(node);
        }
        let predicts_kafka = self.plan.cluster.predicts_kafka();
        if self.output.wants_answer || predicts_kafka || self.plan.expect.names(Property::ReaderSkipped) {
            promises.readers.extend(self.nodes.consumers.iter().map(|node| (*node, None)));
            promises.readers.extend(
                self.nodes
                    .groups
                    .iter()
                    .filter(|(name, _)| {
                        self.plan.workloads.iter().filter_map(Workload::share_group).all(|(own, _)| own.group != *name)
                    })
                    .flat_map(|(group, members)| members.iter().map(|node| (*node, Some(group.clone())))),
            );
            let mut of_programs = std::mem::take(&mut self.served.results.readers);
            for (node, group) in self.kernel.observer().clients.readers() {
                of_programs.entry(node).or_insert(group);
            }
            promises.seeking.extend(of_programs.keys().filter(|node| !promises.readers.contains_key(node)));
            promises.readers.extend(of_programs);
        }
        let clients = self.kernel.observer().clients.clone();
        clients.promise(&mut promises);
        self.kernel.observer().outside.reported.iter().for_each(|reported| reported.clients.promise(&mut promises));
        clients.name(&mut self.names);
        let topics = service::topics(self.plan, &self.faults.ids);
        promises.kept = topics.into_iter().filter_map(|(id, facts)| Some((id, facts.kept?))).collect();
        self.check_library_incidents();
        let vanished = self.find_vanished(&promises);
        // This makes room for the analysis of the history. Only the text of a broken invariant needs the disks.
        if self.output.has_spilled && self.kernel.observer().failures.violations.is_empty() {
            self.kernel.discard_disks();
        }
        let observer = self.kernel.observer_mut();
        promises.by_age.extend(observer.checks.service.iter().flat_map(|service| service.deleted_by_age()));
        if self.limit.is_none() {
            observer.checks.excuse_ages(&mut promises, &self.names);
        }
        let mut violations = std::mem::take(&mut observer.failures.violations);
        let mut seen_at = std::mem::take(&mut observer.failures.seen_at);
        observer.finish_watches(now);
        violations.append(&mut observer.failures.violations);
        let mut judgement = observer.checks.finish(tribunal_model::Finish {
            at: now,
            is_complete: self.ending.audited && !self.ending.is_stuck,
            promises: self.limit.is_none().then_some(&promises),
            names: &self.names,
            prober: self.output.wants_answer.then_some(self.nodes.prober),
        });
        let sends = judgement.sends.take();
        let (mut late, mut of_calls) = (std::mem::take(&mut observer.checks.found.violations), Vec::new());
        observer.calls.finish(&mut of_calls);
        // These know a record only by its offset. The history finds the same harm by its value.
        late.extend(of_calls.into_iter().filter_map(|one| observer.without_excused(-1, one)));
        super::served::Served::keep_checked(observer, &mut late);
        Excuses::sift_history(&mut late, observer.checks.invariants.truth());
        for all in [&mut late, &mut self.extra] {
            all.retain_mut(|one| {
                observer.checks.excuses.sift_judged(
                    one,
                    observer.checks.invariants.truth(),
                    &mut observer.checks.found.excused,
                )
            });
        }
        self.served.add_losses(observer, &mut late);
        let is_note = |one: &mut tribunal_model::Violation| {
            SKIPS.contains(&one.property) && !self.plan.expect.names(one.property) && !one.needs_named_excuse()
        };
        let skipped: Vec<_> = late.extract_if(.., is_note).collect();
        // The other anomalies of a history follow from a loss, and the first violation names a hunt's failure.
        late.stable_sort_by_key(|one| one.property != Property::LostWrite);
        violations.append(&mut late);
        if let Some(schemas) = observer.checks.schemas.take().filter(|_| self.ending.audited) {
            let registries = self.nodes.registries.iter().filter_map(|&node| match self.kernel.machine(node) {
                Some(Node::Registry(registry, _)) => Some((node, registry.registry().state())),
                _ => None,
            });
            violations.extend(schemas.finish(now, registries, &self.names));
        }
        for violation in &mut violations {
            snapshots::compare(violation, &self.kernel, &self.faults.brokers, &self.names);
        }
        let mut notes: Vec<String> = unread_note(&judgement.deleted_unread, &self.names).into_iter().collect();
        if skipped.is_empty() && violations.is_empty() {
            notes.extend(super::unchecked::skipped_notes(&judgement.accounts));
        }
        notes.extend(skipped.into_iter().map(|skipped| skipped.detail));
        notes.extend(super::outcomes::narrowed(&self.plan.expect));
        if self.embedded().is_some() {
            notes
                .push("the simulator does not report the test's faults, so they are not listed and service properties are off".to_owned());
        }
        violations.append(&mut self.extra);
        let belief = self.kernel.observer_mut().wrong_belief_unless(&violations);
        violations.extend(belief);
        if self.is_cut_short() {
            // Only what is judged on the way can be judged on a part of a run.
            let on_the_way = [PropertyKind::Invariant, PropertyKind::Service];
            violations.retain(|violation| on_the_way.contains(&violation.property.kind()));
        }
        notes.extend(self.real_notes());
        notes.append(&mut self.faults.operations.notes);
        notes.extend(self.kernel.observer().outside.external.iter().flat_map(|checks| checks.borrow().traffic_notes()));
        let refused = crate::faults::operations::refused_changes(&self.kernel);
        // A failed run does not show its limit.
        notes.extend(refused.clone().filter(|_| !violations.is_empty()));
        // The final reads take all the bandwidth that they can get.
        let final_reads =
            self.kernel.saturations().filter(|one| one.link.contains(&self.nodes.auditor)).map(|one| one.since).min();
        let saturations = self.kernel.saturations().filter(|one| final_reads.is_none_or(|at| one.since < at));
        notes.extend(saturation_note(self.plan, saturations, &self.names));
        let safer_notes = self.kernel.observer().tallies.safer.notes(self.plan, self.real().as_deref());
        let unlike_kafka = crate::checks::safer::why_inconclusive(self.plan, &safer_notes, self.serving().is_some());
        // A failed run does not show its limit.
        if unlike_kafka.is_none() || !violations.is_empty() {
            notes.extend(safer_notes);
        }
        notes.extend(self.last_known_leader_note(&violations));
        let mut measures = Measures::default();
        for one in &violations {
            *measures.cases.entry((one.property, one.partition)).or_default() += one.subjects.len().max(1) as u64;
            measures.deleted_early +=
                if one.property == Property::RetainedAsSet { one.subjects.len() as u64 } else { 0 };
        }
        let (checks, mut acceptance) = (&self.kernel.observer().checks, None);
        if predicts_kafka {
            let excused = checks.found.excused.iter().map(|one| (one.rule, one.property));
            let by_clock = excused.filter(|one| *one == (Excuse::MovedClock, Property::RetainedAsSet));
            measures.deleted_early += by_clock.count() as u64;
            acceptance = self.accepting_key(&violations);
        }
        tribunal_model::Violation::count(&mut violations, &mut seen_at);
        let figures = self.key_figures(&promises, sends, &judgement.accounts, vanished, &mut measures);
        let whole = figures.as_ref().filter(|_| !self.is_cut_short());
        let unchecked_bounds = self.kernel.observer_mut().tallies.counts.note_figures(whole);
        notes.extend(unchecked_bounds.clone());
        if let Some(figures) = whole.filter(|_| predicts_kafka) {
            violations.extend(self.forbidden_figures(figures, &violations));
        }
        violations.extend(self.kernel.observer().tallies.counts.exceeded(now));
        let mut objectives = self.kernel.observer_mut().checks.objectives.take();
        let waits = objectives.as_mut().map(|objectives| objectives.take_log(now));
        let objectives = objectives.filter(|_| !self.is_cut_short());
        measures.missed = objectives.map_or(Vec::new(), |objectives| objectives.finish(now, &self.names));
        let measured = measures.missed.clone();
        measures.missed.retain(|one| one.violation.is_some());
        violations.extend(measured.iter().filter_map(|one| one.violation.clone()));
        notes.extend(measured.iter().filter_map(super::untested::without_samples));
        if predicts_kafka {
            self.faults.note_unmet_disk_faults(self.plan, &self.kernel);
        }
        let deviations = self.faults.deviations(self.plan, &self.kernel.observer().requests.borrow().triggered);
        let untested = self.untested(deviations.absent, &measured, unchecked_bounds, whole);
        notes.extend(deviations.protected);
        // A violation may end a run before its faults are due. A served run has named them with their origins.
        notes
            .extend(deviations.missed.into_iter().filter(|_| self.ending.healed.is_some() && self.serving().is_none()));
        let unmeasured = deviations.unmeasured.filter(|_| measured.len() > measures.missed.len());
        let unmeasured =
            unmeasured.map(|fault| format!("the objectives were measured without {fault} as it is written"));
        notes.extend(build::settings_notes(self.plan, self.can()));
        let mut told: Vec<Violation> =
            violations.iter().map(|violation| self.tell(violation, &judgement.cycles)).collect();
        let of_cluster = told.len();
        for (property, why) in self.served.results.violations() {
            let violation = tribunal_model::Violation::new(property, None, now, why.clone());
            told.push(self.tell(&violation, &judgement.cycles));
            violations.push(violation);
        }
        let folder = folder(&told)?;
        let is_hunted = self.kernel.observer().records.coverage.is_some();
        let is_wanted = is_hunted || self.output.wants_answer || folder.is_some();
        let outcomes = if is_wanted { self.outcomes(&told[..of_cluster], &promises, &measured) } else { Vec::new() };
        let passes = told.len() == of_cluster && outcomes.iter().all(|one| one.outcome != Outcome::Violated);
        if passes && self.output.wants_answer && !self.is_cut_short() {
            notes.extend(figures.iter().flat_map(|figures| self.allowed_harm(figures, &told)));
            notes.extend(self.unchecked_notes(&outcomes, &promises));
        }
        let excused = excuse_records(self.kernel.observer().checks.excused());
        if let Some(folder) = &folder {
            let conditions = Conditions {
                objectives: measured.iter().map(|one| records::objective(one, self.zero)).collect(),
                readers: judgement.accounts.iter().map(records::reader).collect(),
                ..build::conditions(self.plan, &build::broker_settings(self.plan))
            };
            let written = self
                .write_records(folder, &conditions, &promises, &outcomes, waits.as_ref())
                .and_then(|is_compressed| self.write_waits(folder, waits.as_ref(), &measures).map(|()| is_compressed));
            notes.extend(written.map_err(|error| self.with_verdict(error, &told))?.then(|| {
                "the large files of this run are compressed; `tribunal export RUN --as plain` unpacks them".to_owned()
            }));
        }
        // The trace knows processes only.
        for violation in &mut violations {
            violation.node = violation.node.map(|node| clients.process(node));
            violation.cause.iter_mut().for_each(|step| step.node = clients.process(step.node));
        }
        if !self.can().has(crate::capabilities::Feature::BrokerState) {
            // A causal chain needs the brokers' own events.
        } else if !self.output.has_spilled {
            Observations::new(&self.kernel, &self.names, self.zero).explain(
                &violations[..of_cluster],
                &seen_at,
                &mut told[..of_cluster],
            );
        } else if self.size() <= MAX_EXPLAINED {
            self.output.needs_second_run.set(self.limit.is_none());
        } else if !told.is_empty() {
            notes.push(format!("a run of over {} events gets no causal chain: shorten it", thousands(MAX_EXPLAINED)));
        }
        let mut answer = self.answer(figures, &mut measures, (&violations, &told), folder.is_some());
        if let Some(answer) = &mut answer {
            if let Some(first) = answer.findings.first_mut() {
                first.acceptance = acceptance;
            }
            let observer = self.kernel.observer();
            (answer.errors, answer.excused) =
                (observer.tallies.errors.records(&self.library_messages()), excused.clone());
            let identities = |one| observer.records.identities.of(one, observer.checks.invariants.truth());
            answer.subjects = violations.iter().map(|one| subject_record(one, identities(one), &self.names)).collect();
            // The answer of a failure is stored again later, with its causes and remedies.
            if folder.is_some() || !told.is_empty() {
                answer.nodes = self.nodes();
            }
            if let Some(folder) = &folder {
                folder.write_answer(answer)?;
            }
        }
        // A specification fails first, but the harm that follows says more to a user.
        told.stable_sort_by_key(|one| tribunal_oracles::SPECIFICATIONS.contains(&one.property));
        let observer = self.kernel.observer_mut();
        let (marks, acks, activities) = observer.records.coverage.take().map(Coverage::finish).unwrap_or_default();
        let observer = self.kernel.observer();
        Ok(Trial {
            violations: told,
            marks,
            acks,
            simulated: now.since(Time(0)),
            operations: observer.tallies.operations,
            faults: self.faults.count,
            events: self.kernel.stats().events,
            struck: self.faults.log.struck(self.zero),
            trace_hash,
            reached: observer.tallies.reached.iter().filter(|(_, count)| *count > 0).map(|(kind, _)| kind).collect(),
            limit: self.limit.or(self.served.limit).or(unlike_kafka).or(refused).or(unmeasured),
            untested,
            notes,
            outcomes: if is_hunted { outcomes } else { Vec::new() },
            excused,
            activities,
            answer: answer.unwrap_or_default(),
        })
    }

    /// Returns whether the large files are compressed.
    fn write_records(
        &mut self,
        folder: &RunFolder,
        conditions: &Conditions,
        promises: &Promises,
        outcomes: &[PropertyRecord],
        waits: Option<&WaitLog>,
    ) -> Result<bool, ReportError> {
        let spool = self.output.spool.take().unwrap_or_else(|| Spool::new(folder))?;
        let spool = spool.add(Contents::of(&self.kernel), &self.names, self.zero)?;
        let is_compressed = spool.is_compressed;
        folder.write_conditions(conditions)?;
        spool.finish(Contents { waits, ..Contents::of(&self.kernel) }, &self.names, self.zero)?;
        self.write_scene(folder, &promises.read_committed)?;
        folder.write_properties(&self.served.results.with_outcomes(outcomes.to_vec()))?;
        Ok(is_compressed)
    }

    /// A run in real time cannot be repeated without its folder, so the error keeps what it has found.
    fn with_verdict(&self, error: ReportError, told: &[Violation]) -> ReportError {
        let failure = told.iter().find(|one| crate::run::counts(&self.plan.expect, one.property, one.topic.as_deref()));
        match (error, failure) {
            (ReportError::Io { path, source }, Some(one)) if self.real().is_some() => {
                let text = format!("{source}; the run has violated {}: {}", one.name(), one.detail);
                ReportError::Io { path, source: std::io::Error::new(source.kind(), text) }
            }
            (error, _) => error,
        }
    }

    /// Writes the nodes, the phases and the faults.
    fn write_scene(&self, folder: &RunFolder, read_committed: &BTreeSet<NodeId>) -> Result<(), ReportError> {
        let (plan, end) = (self.plan, self.kernel.now());
        let role = |node: NodeId| match node {
            ADMIN => Role::Admin,
            _ if node == self.nodes.prober => Role::Prober,
            _ if node == self.nodes.auditor => Role::Auditor,
            _ if self.faults.zombies.contains_key(&node) => Role::Zombie,
            _ if node > self.nodes.auditor || self.nodes.producers.contains(&node) => Role::Producer,
            _ if self.nodes.consumers.contains(&node) => Role::Consumer,
            _ if self.nodes.groups.iter().any(|(_, members)| members.contains(&node)) => Role::Consumer,
            _ => Role::Broker,
        };
        let node = |id: u32| NodeRecord {
            id,
            name: self.names.of_node(NodeId(id)),
            role: role(NodeId(id)),
            controller: plan.cluster.controller_ids().any(|controller| controller == id),
        };
        let topic = |topic: &Topic| TopicRecord {
            name: topic.name.clone(),
            partitions: build::partitions_at_end(plan, topic),
            replication: topic.replication,
            min_insync: topic.min_insync,
        };
        let reached = self.kernel.observer().tallies.reached.iter().filter(|(_, count)| *count > 0);
        folder.write_run(&RunRecord {
            format: RUN_FORMAT,
            about: plan.about.clone(),
            zero_ns: self.zero.0,
            healed_s: self.ending.healed.map(|healed| records::seconds(healed, self.zero)),
            end_s: records::seconds(end, self.zero),
            nodes: (0..=self.nodes.auditor.0 + (self.faults.apps.len() + self.faults.zombies.len()) as u32)
                .map(node)
                .collect(),
            read_committed: read_committed.iter().map(|node| self.names.of_node(*node)).collect(),
            topics: plan.topics.iter().map(topic).collect(),
            sometimes: plan.expect.sometimes.iter().map(|kind| kind.name().to_owned()).collect(),
            reached: reached.map(|(kind, count)| (kind.name().to_owned(), count)).collect(),
        })?;
        let faults = self.faults.finish(plan, &self.kernel);
        if let Some(recorded) = &self.kernel.observer().records.series {
            recorded.write_changes(folder, series::cuts(plan, &faults, &self.names), &self.names, self.zero)?;
        }
        records::write_faults(folder, plan, &faults, &self.names, self.zero)
    }

    fn tell(&self, violation: &tribunal_model::Violation, cycles: &BTreeMap<Property, Vec<CycleStep>>) -> Violation {
        let mut told = crate::recording::observation_log::tell(violation, &self.names, self.zero);
        told.line = self.faults.last_line(self.plan, violation.at);
        let record = |step: &CycleStep| CycleRecord {
            node: self.names.of_node(step.node),
            began_s: records::seconds(step.began, self.zero),
            edge: step.edge.to_owned(),
            operation: step.operation.clone(),
        };
        told.cycle = cycles.get(&violation.property).into_iter().flatten().map(record).collect();
        told
    }
}

/// The note on acknowledged records that were deleted before any client read them, if there are any.
fn unread_note(unread: &BTreeMap<TopicIdPartition, u64>, names: &Names) -> Option<String> {
    let count: u64 = unread.values().sum();
    let partitions: Vec<String> = unread.keys().map(|partition| names.of_partition(*partition)).collect();
    let were = if count == 1 { "record was" } else { "records were" };
    let count = thousands(count);
    let place = partitions.join(", ");
    (!place.is_empty()).then(|| format!("{count} acknowledged {were} deleted before any client read them: {place}"))
}

/// The cycles of dependencies between transactions. They are searched only if the scenario names one.
const CYCLES: [Property; 8] = [
    Property::G0,
    Property::G0Process,
    Property::G0Realtime,
    Property::G1c,
    Property::G1cProcess,
    Property::G1cRealtime,
    Property::GSingle,
    Property::G2Item,
];

/// The groups that write a record for each that they read. What a stuck group has not written yet is not lost.
fn pipelines(plan: &Plan, ids: &BTreeMap<Str, Uuid>, is_stuck: bool) -> Vec<Pipeline> {
    let pipeline = |workload: &Workload| match workload {
        Workload::Group(group) => {
            let to = group.to.as_ref()?;
            let from = group.topics.iter().filter_map(|topic| ids.get(topic.as_str()).copied()).collect();
            let reads_all = group.from == tribunal_language::From::Earliest && !is_stuck;
            Some(Pipeline { name: group.group.clone(), from, reads_all, to: *ids.get(to.as_str())? })
        }
        _ => None,
    };
    plan.workloads.iter().filter_map(pipeline).collect()
}

/// The compacted topics, with the time for which a tombstone stays at least. Brokers judge it by their own clocks.
fn compacted(plan: &Plan, ids: &BTreeMap<Str, Uuid>) -> BTreeMap<Uuid, Span> {
    let skew = 2 * plan.cluster.clock_skew.as_nanos();
    let lives = |topic: &Topic| {
        let lives = topic.tombstones_live()?.as_nanos();
        let sure = lives.saturating_sub(skew);
        Some((*ids.get(topic.name.as_str())?, Span::from_nanos(sure)))
    };
    plan.topics.iter().filter_map(lives).collect()
}
