//! Finds the faults that may have caused a violation.

use tribunal_contract::{NodeId, StableSort, Time};
use tribunal_language::{Action, DeleteRecords, DiskLoss, Elect, Power, Reassign};

use crate::evidence::Happened;
use crate::finished_run::{FinishedRun, just_before};
use crate::scope::{AFTERMATH, Class, Scope};

/// A finding shows at most this many faults.
const MOST_FAULTS: usize = 4;

impl FinishedRun<'_> {
    /// The indexes of the faults that may have caused a violation. Prime suspects come first, and then the closest to `likely_time`.
    pub(super) fn possible_causes(&self, scope: &Scope<'_>, likely_time: Time) -> Vec<usize> {
        let candidates = (0..self.faults.len()).filter(|index| self.can_have_caused(scope, &self.faults[*index]));
        let end = |index: &usize| self.faults[*index].ended.unwrap_or(self.faults[*index].began);
        let (active, mut earlier): (Vec<usize>, Vec<usize>) = candidates.partition(|index| end(index) >= scope.from);
        if scope.class.is_wait() {
            // Damage may show long after its fault, but a wait does not.
            earlier.retain(|index| end(index) + AFTERMATH >= scope.from);
        }
        let mut causes = if active.is_empty() { earlier } else { active };
        causes.stable_sort_by_key(|index| {
            let fault = &self.faults[*index];
            (!self.is_prime_suspect(scope, fault), fault.began.0.abs_diff(likely_time.0))
        });
        causes.truncate(MOST_FAULTS);
        causes
    }

    /// Whether a fault began before a violation, took effect, and hit something that has a part in the violation.
    fn can_have_caused(&self, scope: &Scope<'_>, fault: &Happened) -> bool {
        if fault.began > scope.to || fault.is_left_out() || scope.rules_out(fault) {
            return false;
        }
        // A fault has missed only if it has also hit no machine. An app that is down is no target, but its host can still lose power.
        let has_missed = fault.nodes.is_empty() && fault.why_it_found_no_target(self.action(fault)).is_some();
        if has_missed || !self.has_effect_on(scope, fault) {
            return false;
        }
        let controller = self.events.controller(fault.began);
        fault.nodes.is_empty()
            || fault.nodes.iter().any(|node| self.involves(scope, *node) || Some(*node) == controller)
            || self.lost_quorum(fault.began).is_some()
    }

    /// Whether a fault has changed anything that matters to a violation. One that aims at another topic, at a process that is
    /// down or at no link has not.
    fn has_effect_on(&self, scope: &Scope<'_>, fault: &Happened) -> bool {
        let hits_running_process = || fault.nodes.iter().any(|node| self.events.is_up(*node, just_before(fault.began)));
        match self.action(fault) {
            Action::AlterTopic(alter) => self.may_be_about(scope, &alter.topic, None),
            Action::RecreateTopic(again) => self.may_be_about(scope, &again.topic, None),
            Action::DeleteRecords(DeleteRecords { partition, .. })
            | Action::Elect(Elect { partition, .. })
            | Action::Reassign(Reassign { partition, .. }) => {
                self.may_be_about(scope, &partition.topic, Some(partition.index))
            }
            crash @ Action::Crash(_) => destroys_data(crash) || hits_running_process(),
            Action::Pause(_) | Action::Shutdown(_) => hits_running_process(),
            Action::Partition(_) => !fault.links.is_empty(),
            Action::Reset(_) | Action::SlowLink(_) => {
                fault.nodes.len() > 1 && fault.meant.iter().all(|side| !side.is_empty())
            }
            _ => true,
        }
    }

    /// Whether a violation may be about a topic, or one partition of it. One without a topic of the plan may be about any.
    fn may_be_about(&self, scope: &Scope<'_>, topic: &str, partition: Option<u32>) -> bool {
        let Some(id) = scope.partition else { return true };
        let Some(own_topic) = self.topic(id) else { return true };
        own_topic.name == topic && partition.is_none_or(|index| index == id.partition as u32)
    }

    /// Whether a fault is a likely cause however long ago it began. Records are lost when their holder stops, which may be long
    /// after it got the first one.
    fn is_prime_suspect(&self, scope: &Scope<'_>, fault: &Happened) -> bool {
        if destroys_data(self.action(fault)) {
            return matches!(scope.class, Class::Loss | Class::Risk);
        }
        let state = scope.partition.and_then(|id| self.state(id, scope.from));
        let hits_leader = state.is_some_and(|state| fault.nodes.contains(&NodeId(state.leader as u32)));
        scope.class == Class::Loss && hits_leader
    }
}

/// Whether an action is a crash that takes the page cache or the disk with it.
fn destroys_data(action: &Action) -> bool {
    matches!(action, Action::Crash(what) if what.power == Power::Lost || what.disk != DiskLoss::Kept)
}
