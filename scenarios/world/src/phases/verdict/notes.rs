//! What limits the worth of a run's verdict: where it has differed from Kafka, and what it has not tried of its plan.

use tribunal_explain::saturation_note;
use tribunal_model::Violation;

use super::measurements::Measurements;
use crate::checks::safer::why_inconclusive;
use crate::faults::operations::refused_changes;
use crate::phases::Run;
use crate::trial::Untested;

/// Where the cluster of a run has not behaved as its scenario assumes.
pub(super) struct Caveats {
    pub(super) notes: Vec<String>,
    /// Why that makes a run without violations inconclusive, if it does.
    pub(super) doubt: Option<String>,
}

/// What a run has not tried of its plan.
pub(super) struct Gaps {
    pub(super) untested: Untested,
    pub(super) notes: Vec<String>,
    /// Why the objectives that were met prove nothing, if they do not.
    pub(super) doubt: Option<String>,
}

impl Run<'_> {
    /// Collects the notes on the brokers and the network. The run is in doubt if the brokers were safer than Kafka, or have
    /// refused a change. A run with violations does not show its doubt, so it gets that as a note.
    pub(super) fn caveats(&mut self, violations: &[Violation]) -> Caveats {
        let has_violations = !violations.is_empty();
        let mut notes = self.real_notes();
        notes.append(&mut self.faults.operations.notes);
        let observer = self.kernel.observer();
        if let Some(external) = &observer.outside.external {
            notes.extend(external.borrow().traffic_notes());
        }
        let refused = refused_changes(&self.kernel);
        if has_violations {
            notes.extend(refused.clone());
        }
        notes.extend(self.saturation_note());
        let of_real_brokers = self.real().map(|real| real.safer_paths()).unwrap_or_default();
        let safer_notes = observer.tallies.safer.notes(self.plan, of_real_brokers);
        let unlike_kafka = why_inconclusive(self.plan, &safer_notes, self.serving().is_some());
        if has_violations || unlike_kafka.is_none() {
            notes.extend(safer_notes);
        }
        notes.extend(self.last_known_leader_note(violations));
        Caveats { notes, doubt: unlike_kafka.or(refused) }
    }

    /// Finds the faults that did not happen as they are written, and the expectations that had nothing to check.
    pub(super) fn gaps(&mut self, measurements: &Measurements) -> Gaps {
        if self.plan.cluster.predicts_kafka() {
            self.faults.note_unmet_disk_faults(self.plan, &self.kernel);
        }
        let deviations = self.faults.deviations(self.plan, &self.kernel.observer().requests.borrow().triggered);
        let Measurements { figures, objectives, unchecked_bounds, .. } = measurements;
        let figures = self.of_whole_run(figures.as_ref());
        let untested = self.untested(deviations.absent, objectives, unchecked_bounds.clone(), figures);

        let mut notes = deviations.protected;
        // A violation may end a run before its faults are due. A served run has named them with their origins.
        if self.ending.healed.is_some() && self.serving().is_none() {
            notes.extend(deviations.missed);
        }
        let has_met_objective = objectives.iter().any(|objective| objective.violation.is_none());
        let doubt = match deviations.unmeasured {
            Some(fault) if has_met_objective => {
                Some(format!("the objectives were measured without {fault} as it is written"))
            }
            _ => None,
        };
        Gaps { untested, notes, doubt }
    }

    /// The note on links that were saturated before the final reads, which take all the bandwidth that they can get.
    fn saturation_note(&self) -> Option<String> {
        let of_auditor = self.kernel.saturations().filter(|saturation| saturation.link.contains(&self.nodes.auditor));
        let final_reads = of_auditor.map(|saturation| saturation.since).min();
        let earlier = self.kernel.saturations().filter(|saturation| final_reads.is_none_or(|at| saturation.since < at));
        saturation_note(self.plan, earlier, &self.names)
    }
}
