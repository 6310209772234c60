//! The steps of a reader that is slower than its producers.

use tribunal_model::Measure;
use tribunal_reports::thousands;
use tribunal_reports::words::count;

use super::candidate::{Candidate, Weight};
use crate::evidence::Happened;
use crate::finished_run::FinishedRun;
use crate::scope::{Scope, SlowReader};
use crate::setting::Setting;

impl FinishedRun<'_> {
    /// The steps from the time at which a reader begins to fall behind until the violation. Of the `reactions` of the cluster in that
    /// time, only those remain that belong to a fault which has slowed it down.
    pub(super) fn slow_reader_steps(
        &self,
        scope: &Scope<'_>,
        slow: &SlowReader<'_>,
        reactions: Vec<Candidate>,
    ) -> Vec<Candidate> {
        let is_during = |fault: &Happened, step: &Candidate| self.time_of_effect(fault, slow.group).contains(&step.at);
        let mut steps = reactions;
        steps.retain(|step| {
            let may_be_of_harmless_fault =
                self.faults.iter().any(|fault| scope.rules_out(fault) && is_during(fault, step));
            let is_of_cause = self.faults_in(scope).any(|fault| is_during(fault, step));
            is_of_cause && (step.weight == Weight::Essential || !may_be_of_harmless_fault)
        });
        steps.push(self.pace_step(slow));
        if slow.group.is_some() {
            steps.extend(self.first_overrun(slow.group).filter(|step| step.at <= scope.to));
        }
        if slow.busy_members.is_empty() {
            steps.extend(self.worst_saturation(scope));
        }
        match (self.missed(scope.violation), scope.partition) {
            (Some(missed), Some(id)) if missed.objective.measure != Measure::Lag => {
                steps.push(Candidate::essential(missed.onset, format!("a record is sent to {}", self.place(id))));
                steps.push(Candidate::essential(scope.to, "that record is polled".to_owned()));
            }
            (Some(_), _) => steps.push(Candidate::essential(scope.to, "the lag is at its peak".to_owned())),
            (None, _) => steps.push(Candidate::essential(slow.growth.end, "the lag is at its peak".to_owned())),
        }
        steps
    }

    /// The step that compares a reader's rate with that of its producers, and says what limits it.
    fn pace_step(&self, slow: &SlowReader<'_>) -> Candidate {
        let [read, written] = rates([slow.read_rate, slow.write_rate]);
        let verb = if slow.group.is_some() { "processes" } else { "polls" };
        let text = format!(
            "the lag begins to grow: {} {verb} only {read} records/s, while producers write {written} records/s",
            slow.name
        );
        let step =
            |limit: String| Candidate::essential(slow.growth.start, format!("{text}; {limit}")).following_fault();
        let Some(group) = slow.group else {
            return step("its fetches bring too few records, or take too long".to_owned());
        };
        let who = match slow.busy_members[..] {
            [] => return step(format!("a member polls at most max.poll.records={} at a time", group.max_poll_records)),
            [only] => format!("{} is", self.names.of_node(only)),
            ref several => format!("{} of its {} are", several.len(), count(group.members.into(), "member")),
        };
        let bound = if group.processing.min == group.processing.max { "" } else { "up to " };
        step(format!("{who} always busy, at {bound}{:?} for each record", group.processing.max))
            .decided_by(Setting::Members)
    }
}

/// Two rates as whole numbers, or with decimals if they are small or would look the same.
fn rates(both: [f64; 2]) -> [String; 2] {
    let whole = both.map(|rate| rate.round() as u64);
    let needs_decimals = whole[0] == whole[1] || whole[0] < 10;
    if needs_decimals { both.map(|rate| format!("{rate:.1}")) } else { whole.map(thousands) }
}
