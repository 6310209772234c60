//! Finishes the checks of a run, and collects what they have found.

use std::collections::BTreeMap;
use std::mem::take;

use tribunal_common::TopicIdPartition;
use tribunal_contract::StableSort;
use tribunal_explain::SKIPS;
use tribunal_model::{
    Account, CycleStep, Excuses, Finish, Judgement, Names, Promises, Property, PropertyKind, SendCounts, Violation,
};
use tribunal_reports::thousands;
use tribunal_sim::Stop;

use crate::node::Node;
use crate::phases::served::Served;
use crate::phases::vanished::Vanished;
use crate::phases::verdict::snapshots;
use crate::phases::{Run, outcomes, unchecked};

/// What the checks have found in a whole run.
pub(super) struct Checked {
    /// The promises by which the history was judged.
    pub(super) promises: Promises,
    pub(super) violations: Vec<Violation>,
    /// For each of the violations that were found on the way, the number of the observation that showed it.
    pub(super) seen_at: Vec<u64>,
    /// The cycle of transactions behind each violated property that has one.
    pub(super) cycles: BTreeMap<Property, Vec<CycleStep>>,
    /// What each reader has got.
    pub(super) readers: Vec<Account>,
    /// What became of the sent records, if the history has counted that.
    pub(super) sends: Option<SendCounts>,
    pub(super) vanished: Vanished,
}

impl Run<'_> {
    /// Turns a panic that has stopped the kernel into a violation.
    pub(super) fn note_panic(&mut self) {
        let Some(Stop::Panic { node, message }) = self.kernel.stop() else { return };
        let now = self.kernel.now();
        let who = node.map_or_else(|| "the simulator".to_owned(), |node| self.names.of_node(node));
        let detail = format!("{who} panicked at {} s: {message}", self.names.seconds(now));
        self.extra.push(Violation { node: *node, ..Violation::new(Property::Panic, None, now, detail) });
    }

    /// Finishes every check. Returns the violations, with those found on the way first, and the notes on the history.
    pub(super) fn check(&mut self, mut promises: Promises) -> (Checked, Vec<String>) {
        self.check_library_incidents();
        let vanished = self.find_vanished(&promises);
        self.free_disks();
        self.excuse_deletions_by_age(&mut promises);

        let (mut violations, seen_at) = self.take_violations_on_the_way();
        let judgement = self.judge_history(&promises);
        let mut of_history = self.take_violations_of_history();
        let skips = Vec::from_iter(of_history.extract_if(.., |violation| self.is_only_a_note(violation)));
        // The other anomalies of a history follow from a loss, and the first violation names a hunt's failure.
        of_history.stable_sort_by_key(|violation| violation.property != Property::LostWrite);
        violations.extend(of_history);
        violations.extend(self.violations_of_registries());
        for violation in &mut violations {
            snapshots::compare(violation, &self.kernel, &self.faults.brokers, &self.names);
        }
        let notes = self.history_notes(&judgement, skips, &violations);
        let violations = self.with_last_violations(violations);

        let Judgement { cycles, accounts, sends, .. } = judgement;
        (Checked { promises, violations, seen_at, cycles, readers: accounts, sends, vanished }, notes)
    }

    /// The violations that a user's program has reported, or that its end shows.
    pub(super) fn violations_of_program(&self) -> Vec<Violation> {
        let now = self.kernel.now();
        let reported = self.served.results.violations();
        reported.map(|(property, why)| Violation::new(property, None, now, why.clone())).collect()
    }

    /// Makes room for the analysis of a long run's history. Only the text of a broken invariant needs the disks.
    fn free_disks(&mut self) {
        if self.output.has_spilled && self.kernel.observer().failures.violations.is_empty() {
            self.kernel.discard_disks();
        }
    }

    /// Exempts the records that retention may have deleted for their age.
    fn excuse_deletions_by_age(&mut self, promises: &mut Promises) {
        let checks = &mut self.kernel.observer_mut().checks;
        if let Some(service) = &checks.service {
            promises.by_age.extend(service.deleted_by_age());
        }
        if self.limit.is_none() {
            checks.excuse_ages(promises, &self.names);
        }
    }

    /// Takes the violations found while the run went on, with the number of the observation that showed each.
    /// Those that the properties of a user's test find at the end follow them, and have no number.
    fn take_violations_on_the_way(&mut self) -> (Vec<Violation>, Vec<u64>) {
        let now = self.kernel.now();
        let observer = self.kernel.observer_mut();
        let seen_at = take(&mut observer.failures.seen_at);
        observer.finish_watches(now);
        (take(&mut observer.failures.violations), seen_at)
    }

    /// Runs the checks that need the whole history. A run that a limit has ended is not held to the promises.
    fn judge_history(&mut self, promises: &Promises) -> Judgement {
        let finish = Finish {
            at: self.kernel.now(),
            is_complete: self.ending.audited && !self.ending.is_stuck,
            promises: self.limit.is_none().then_some(promises),
            names: &self.names,
            prober: self.output.wants_answer.then_some(self.nodes.prober),
        };
        self.kernel.observer_mut().checks.finish(finish)
    }

    /// Takes the violations that the history and the calls of clients show, without those that an excuse covers.
    /// The excuses are also applied to what the phases have found.
    fn take_violations_of_history(&mut self) -> Vec<Violation> {
        let observer = self.kernel.observer_mut();
        let mut violations = take(&mut observer.checks.found.violations);
        let mut of_calls = Vec::new();
        observer.calls.finish(&mut of_calls);
        // These know a record only by its offset. The history finds the same harm by its value.
        violations.extend(of_calls.into_iter().filter_map(|violation| observer.without_excused(-1, violation)));
        Served::keep_checked(observer, &mut violations);

        let checks = &mut observer.checks;
        let truth = checks.invariants.truth();
        Excuses::sift_history(&mut violations, truth);
        let mut is_unexcused =
            |violation: &mut Violation| checks.excuses.sift_judged(violation, truth, &mut checks.found.excused);
        violations.retain_mut(&mut is_unexcused);
        self.extra.retain_mut(&mut is_unexcused);

        self.served.add_losses(observer, &mut violations);
        violations
    }

    /// Whether a violation is a skip of records about which the scenario does not ask.
    fn is_only_a_note(&self, violation: &Violation) -> bool {
        SKIPS.contains(&violation.property)
            && !self.plan.expect.names(violation.property)
            && !violation.needs_named_excuse()
    }

    /// Compares the final states of the schema registries with what they have answered. Needs the final reads.
    fn violations_of_registries(&mut self) -> Vec<Violation> {
        let Some(schemas) = self.kernel.observer_mut().checks.schemas.take() else { return Vec::new() };
        if !self.ending.audited {
            return Vec::new();
        }
        let states = self.nodes.registries.iter().filter_map(|&node| match self.kernel.machine(node) {
            Some(Node::Registry(registry, _)) => Some((node, registry.registry().state())),
            _ => None,
        });
        Vec::from_iter(schemas.finish(self.kernel.now(), states, &self.names))
    }

    /// The notes on records that nobody has read, and on checks that are off. `skips` are violations that only get a note.
    fn history_notes(&self, judgement: &Judgement, skips: Vec<Violation>, violations: &[Violation]) -> Vec<String> {
        let mut notes = Vec::from_iter(unread_note(&judgement.deleted_unread, &self.names));
        if skips.is_empty() && violations.is_empty() {
            notes.extend(unchecked::skipped_notes(&judgement.accounts));
        }
        notes.extend(skips.into_iter().map(|skip| skip.detail));
        notes.extend(outcomes::narrowed(&self.plan.expect));
        if self.embedded().is_some() {
            let note = "the simulator does not report the test's faults, so they are not listed and service properties are off";
            notes.push(note.to_owned());
        }
        notes
    }

    /// Appends the violations that the phases have found, and a broker's wrong belief if nothing else fails the run.
    /// Of a run that has ended early, keeps only the kinds that can be judged on a part of a run.
    fn with_last_violations(&mut self, mut violations: Vec<Violation>) -> Vec<Violation> {
        violations.append(&mut self.extra);
        let belief = self.kernel.observer_mut().wrong_belief_unless(&violations);
        violations.extend(belief);
        if self.is_cut_short() {
            let on_the_way = [PropertyKind::Invariant, PropertyKind::Service];
            violations.retain(|violation| on_the_way.contains(&violation.property.kind()));
        }
        violations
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
