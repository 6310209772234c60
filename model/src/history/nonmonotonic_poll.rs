//! nonmonotonic-poll, int-nonmonotonic-poll: a consumer goes back, or polls a record again.
//!
//! The property is `int-nonmonotonic-poll` if one poll returned both records. A step after a new assignment or a seek
//! does not count.

use super::analysis::Analysis;
use super::cases::Cases;
use super::polls::Step;
use crate::{Excused, Property, Violation};

pub(super) fn check(analysis: &Analysis, steps: &[Step], violations: &mut Vec<Violation>, excused: &mut Vec<Excused>) {
    let mut cases = Cases::new();
    for step in steps.iter().filter(|step| step.to <= step.from) {
        let property = if step.within_poll { Property::IntNonmonotonicPoll } else { Property::NonmonotonicPoll };
        if let Some(one) = step.excuse(analysis, property) {
            excused.push(one);
            continue;
        }
        cases.add_of(analysis, property, step.partition, [step.from, step.to], || {
            step.violation(analysis, property, "")
        });
    }
    cases.into(violations);
}
