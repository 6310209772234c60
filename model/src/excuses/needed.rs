//! Finds the excuses that a failing run would have to name.

use tribunal_contract::SortedSet;

use super::{Excuse, Excuses};
use crate::{Property, Truth, Violation};

/// The rows for missing records whose events every strict run follows. Of two that cover a case, the first is narrower.
const OF_MISSING_RECORDS: [Excuse; 8] = [
    Excuse::UnreplicatedWrite,
    Excuse::LastKnownLeader,
    Excuse::RaisedMinInsync,
    Excuse::UncleanElection,
    Excuse::MovedClock,
    Excuse::DeletedUnread,
    Excuse::ResetToEnd,
    Excuse::CommitBeforeProcessing,
];

/// What a scenario lacks to accept some violations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NeededExcuses {
    /// The excuses that cover their cases.
    pub excuses: SortedSet<Excuse>,
    /// The properties with a case that no excuse covers.
    pub uncovered: SortedSet<Property>,
}

impl Excuses {
    /// The excuses that would cover these violations of a strict run.
    pub fn needed_for(&self, violations: &[&Violation], truth: &Truth) -> NeededExcuses {
        let lenient = Excuses { accepted: OF_MISSING_RECORDS.to_vec(), ..self.clone() };
        let mut needed = NeededExcuses::default();
        for &violation in violations {
            // Sifting removes the excused cases from a violation, and notes each excuse in `uses`.
            let (mut rest, mut uses) = (violation.clone(), Vec::new());
            let is_left_unexcused = lenient.sift(&mut rest, truth, &mut uses);
            if is_left_unexcused {
                needed.uncovered.insert(violation.property);
            } else {
                needed.excuses.extend(uses.iter().map(|one| one.rule));
            }
        }
        needed
    }
}
