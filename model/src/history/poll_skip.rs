//! poll-skip, int-poll-skip: a consumer leaves out a record known to exist.
//!
//! Between two consecutively polled records of a partition lies an offset at which a client is known to have written or
//! polled a record. The property is `int-poll-skip` if one poll returned both records. A gap without a known record is
//! no skip.

use super::analysis::Analysis;
use super::cases::Cases;
use super::polls::Step;
use crate::{Excused, Property, Violation};

pub(super) fn check(analysis: &Analysis, steps: &[Step], violations: &mut Vec<Violation>, excused: &mut Vec<Excused>) {
    let mut cases = Cases::new();
    for step in steps.iter().filter(|step| !step.skipped.is_empty()) {
        let property = if step.within_poll { Property::IntPollSkip } else { Property::PollSkip };
        if let Some(one) = step.excuse(analysis, property) {
            excused.push(one);
            continue;
        }
        cases.add_of(analysis, property, step.partition, [step.from, step.to], || {
            step.violation(analysis, property, &format!(", and skips {} known to be between", step.skipped.len()))
        });
    }
    cases.into(violations);
}
