//! The end of a run: from the state of its kernel and its checks to a [`Trial`].
//!
//! The order of the steps is also that of the violations and the notes, which stored runs and hunts depend on.

mod explanation;
mod measurements;
mod notes;
mod promises;
mod records;
mod snapshots;
mod violations;

use std::collections::BTreeMap;

use tribunal_contract::{StableSort, Time};
use tribunal_explain::subjects::excuse_records;
use tribunal_model::{CycleStep, Property};
use tribunal_reports::{Answer, CycleRecord, Outcome, PropertyRecord, ReportError};

use self::measurements::Measurements;
use self::violations::Checked;
use super::{FolderOf, Run};
use crate::build;
use crate::checks::coverage::Coverage;
use crate::recording::records::seconds;
use crate::trial::{Trial, Untested, Violation};

/// A run whose violations are all known.
struct Judged {
    checked: Checked,
    measurements: Measurements,
    /// The violations of `checked`, in their order, as users read them.
    told: Vec<Violation>,
    /// The number of violations, from the first on, that the checks have found. A user's program has reported the others.
    of_cluster: usize,
    untested: Untested,
    /// Why the run may say nothing about Kafka, although no limit has ended it.
    doubt: Option<String>,
    notes: Vec<String>,
    trace_hash: u64,
}

impl Run<'_> {
    /// Judges what needs the whole run, writes its folder if `folder_of` gives it one, and explains its violations.
    pub(super) fn into_trial(mut self, folder_of: FolderOf<'_>) -> Result<Trial, ReportError> {
        let mut judged = self.judge();
        let folder = folder_of(&judged.told)?;
        let outcomes = self.wanted_outcomes(&judged, folder.is_some());
        judged.notes.extend(self.notes_of_a_pass(&judged, &outcomes));
        if let Some(folder) = &folder {
            let note = self.store(folder, &judged, &outcomes)?;
            judged.notes.extend(note);
        }
        self.add_causal_chains(&mut judged)?;
        let answer = self.explain(&mut judged, folder.is_some());
        if let (Some(folder), Some(answer)) = (&folder, &answer) {
            folder.write_answer(answer)?;
        }
        Ok(self.trial(judged, outcomes, answer.unwrap_or_default()))
    }

    /// Finishes the checks, measures the run, and finds what limits the worth of its verdict.
    fn judge(&mut self) -> Judged {
        self.name_zombies();
        self.note_panic();
        let trace_hash = self.kernel.trace_hash();
        let promises = self.promises();
        let (mut checked, mut notes) = self.check(promises);

        let mut caveats = self.caveats(&checked.violations);
        notes.append(&mut caveats.notes);

        let measurements = self.measure(&mut checked);
        notes.extend(measurements.notes());

        let mut gaps = self.gaps(&measurements);
        notes.append(&mut gaps.notes);
        notes.extend(build::settings_notes(self.plan, self.can()));

        let of_cluster = checked.violations.len();
        checked.violations.extend(self.violations_of_program());
        let told = checked.violations.iter().map(|violation| self.tell(violation, &checked.cycles)).collect();
        let doubt = caveats.doubt.or(gaps.doubt);
        Judged { checked, measurements, told, of_cluster, untested: gaps.untested, doubt, notes, trace_hash }
    }

    fn name_zombies(&mut self) {
        for (zombie, broker) in &self.faults.zombies {
            self.names.node(*zombie, &format!("old b{}", broker.0));
        }
    }

    /// A violation as users read it: with names, times from the workload's zero, the line of the last fault before it, and
    /// its cycle of transactions if `cycles` has one.
    fn tell(&self, violation: &tribunal_model::Violation, cycles: &BTreeMap<Property, Vec<CycleStep>>) -> Violation {
        let mut told = crate::recording::observation_log::tell(violation, &self.names, self.zero);
        told.line = self.faults.last_line(self.plan, violation.at);
        let record = |step: &CycleStep| CycleRecord {
            node: self.names.of_node(step.node),
            began_s: seconds(step.began, self.zero),
            edge: step.edge.to_owned(),
            operation: step.operation.clone(),
        };
        told.cycle = cycles.get(&violation.property).into_iter().flatten().map(record).collect();
        told
    }

    /// What became of each property. Empty unless a hunt, an answer or a folder needs it.
    fn wanted_outcomes(&self, judged: &Judged, has_folder: bool) -> Vec<PropertyRecord> {
        if !(self.is_hunted() || self.output.wants_answer || has_folder) {
            return Vec::new();
        }
        self.outcomes(&judged.told[..judged.of_cluster], &judged.checked.promises, &judged.measurements.objectives)
    }

    /// For a whole run that has passed: notes on the harm that its scenario allows, and on what was not checked.
    fn notes_of_a_pass(&self, judged: &Judged, outcomes: &[PropertyRecord]) -> Vec<String> {
        let program_has_failed = judged.told.len() > judged.of_cluster;
        let is_violated = outcomes.iter().any(|property| property.outcome == Outcome::Violated);
        if program_has_failed || is_violated || !self.output.wants_answer || self.is_cut_short() {
            return Vec::new();
        }
        let mut notes = Vec::new();
        if let Some(figures) = &judged.measurements.figures {
            notes.extend(self.allowed_harm(figures, &judged.told));
        }
        notes.extend(self.unchecked_notes(outcomes, &judged.checked.promises));
        notes
    }

    fn is_hunted(&self) -> bool {
        self.kernel.observer().records.coverage.is_some()
    }

    /// Puts the results of the run together. Only a hunt gets the `outcomes` of the properties.
    fn trial(mut self, judged: Judged, outcomes: Vec<PropertyRecord>, answer: Answer) -> Trial {
        let mut violations = judged.told;
        // A specification fails first, but the harm that follows says more to a user.
        violations.stable_sort_by_key(|violation| tribunal_oracles::SPECIFICATIONS.contains(&violation.property));
        let outcomes = if self.is_hunted() { outcomes } else { Vec::new() };
        let coverage = self.kernel.observer_mut().records.coverage.take();
        let (marks, acks, activities) = coverage.map(Coverage::finish).unwrap_or_default();
        let observer = self.kernel.observer();
        Trial {
            violations,
            marks,
            acks,
            simulated: self.kernel.now().since(Time(0)),
            operations: observer.tallies.operations,
            faults: self.faults.count,
            events: self.kernel.stats().events,
            struck: self.faults.log.struck(self.zero),
            trace_hash: judged.trace_hash,
            reached: observer.tallies.reached.iter().filter(|(_, count)| *count > 0).map(|(kind, _)| kind).collect(),
            limit: self.limit.or(self.served.limit).or(judged.doubt),
            untested: judged.untested,
            notes: judged.notes,
            outcomes,
            excused: excuse_records(observer.checks.excused()),
            activities,
            answer,
        }
    }
}
