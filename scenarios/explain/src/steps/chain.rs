//! The steps that a violation's check and its causal chain know beyond faults and elections.

use tribunal_language::Acks;
use tribunal_model::CauseStep;
use tribunal_reports::causal::ChainStep;

use super::candidate::{Candidate, Weight};
use crate::evidence::{LOST_FILE, REFUSED};
use crate::finished_run::FinishedRun;
use crate::scope::{Class, Scope};
use crate::setting::Setting;

impl FinishedRun<'_> {
    /// The steps of a violation's causal chain that are worth telling. Without a chain, the steps that its check has noted.
    pub(super) fn chain_steps(&self, scope: &Scope<'_>) -> Vec<Candidate> {
        let noted = &scope.violation.cause;
        if scope.chain.is_empty() {
            return noted.iter().map(|step| self.noted_step(step, Weight::Useful)).collect();
        }
        let mut steps = Vec::new();
        for step in scope.chain {
            if let Some(weight) = self.weight_in_chain(scope, step) {
                steps.push(Candidate::new(self.time(step.time_s), weight, step.sentence()));
            }
        }
        // The last step that a specification has noted is the one that breaks it.
        if scope.is_specification() {
            steps.extend(noted.last().map(|act| self.noted_step(act, Weight::Essential)));
        }
        steps
    }

    /// How much a finding needs a step of a causal chain. `None` if it is not worth telling.
    fn weight_in_chain(&self, scope: &Scope<'_>, step: &ChainStep) -> Option<Weight> {
        let at = self.time(step.time_s);
        let is_violating_event = scope.event == Some(step.event);
        let changes_partition = |id| self.events.changes(id).any(|(changed, _)| changed == at);
        // A change of the leader or the ISR has a step of its own.
        let is_told_elsewhere = is_violating_event && scope.partition.is_some_and(changes_partition);
        if is_told_elsewhere || at < scope.from {
            return None;
        }
        match &*step.kind {
            // These are the last events of a group or transactional id, whatever their part in the violation.
            "evidence" if scope.partition.is_none() && !scope.violation.subjects.is_empty() => Some(Weight::Useful),
            "act" | "anchor" | "evidence" => Some(Weight::Essential),
            _ if is_violating_event => Some(Weight::Essential),
            "isr-expanded" | "quorum-elected" | "snapshot" | "voted" => Some(Weight::Minor),
            _ => None,
        }
    }

    /// The one step for a violation that repeats the finding's own in another partition.
    pub(super) fn repeat_step(&self, scope: &Scope<'_>) -> Option<Candidate> {
        let place = self.place(scope.partition?);
        let (at, what) = match scope.violation.cause.last() {
            Some(act) => (act.at, self.noted_step(act, Weight::Essential).text),
            None => (scope.violation.at, scope.detail_in_words()),
        };
        let placed = if what.starts_with(&place) { what } else { format!("{place}: {what}") };
        Some(Candidate::essential(at, format!("the same happens in {placed}")))
    }

    fn noted_step(&self, step: &CauseStep, weight: Weight) -> Candidate {
        Candidate::new(step.at, weight, format!("{} {}", self.names.of_node(step.node), step.text))
    }

    /// The steps of a violation's causal chain at which a request is refused or a file is lost.
    pub(super) fn refusals_and_lost_files(&self, scope: &Scope<'_>) -> Vec<Candidate> {
        // A missed objective has its clients' errors already.
        if self.missed(scope.violation).is_some() {
            return Vec::new();
        }
        // No refusal explains a loss that a setting allows.
        let is_allowed =
            scope.class == Class::Loss && self.first_lost(scope).is_some_and(|step| step.setting.is_some());
        let steps = scope.chain.iter().filter(|step| step.kind == LOST_FILE || (step.kind == REFUSED && !is_allowed));
        steps.map(|step| Candidate::essential(self.time(step.time_s), step.sentence())).collect()
    }

    /// The step at which the first lost record is acknowledged, with the setting that made that unsafe.
    pub(super) fn first_lost(&self, scope: &Scope<'_>) -> Option<Candidate> {
        let (id, lost) = self.loss(scope.violation)?;
        let at = lost.acknowledged[0];
        let producer = self.names.of_node(lost.producer);
        if self.libraries.unstored.contains(&id) {
            let text = format!("the library of {producer} reports a record as delivered that no broker has stored");
            return Some(Candidate::essential(at, text));
        }

        let state = self.state(id, at)?;
        let acknowledged = format!("offset {} of {} is acknowledged to {producer}", lost.offsets[0], self.place(id));
        let step = |how: &str| Candidate::essential(at, format!("{acknowledged}{how}"));
        if state.replicas.len() == 1 {
            return Some(step(" by the only replica (replication.factor=1)").decided_by(Setting::Replication));
        }
        let is_alone_in_sync = state.isr.len() == 1 && self.min_insync(id, at) == Some(1);
        Some(match self.producer(lost.producer).map(|workload| workload.acks) {
            Some(Acks::Leader) => step(" without waiting for followers, because of acks=1").decided_by(Setting::Acks),
            Some(_) if is_alone_in_sync => {
                step(" by the only in-sync replica, because of min.insync.replicas=1").decided_by(Setting::MinInsync)
            }
            Some(_) => step(" with acks=all"),
            None => step(""),
        })
    }
}
