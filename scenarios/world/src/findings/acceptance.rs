//! What a user writes in `[expect]` to accept the missing records of a run.

use tribunal_contract::SortedSet;
use tribunal_language::Expect;
use tribunal_model::{Excuses, Names, Property, Truth, Violation};

use crate::run::counts;

/// The sentence with the keys that accept the run's missing records, and the anomalies that follow from them. `None` if no record
/// is missing, or if the scenario forbids that harm by name.
pub(crate) fn of(
    expect: &Expect,
    violations: &[Violation],
    excuses: &Excuses,
    truth: &Truth,
    names: &Names,
) -> Option<String> {
    let fails_the_run = |one: &&Violation| {
        let topic = one.partition.and_then(|id| names.of_topic(id));
        counts(expect, one.property, topic)
    };
    let can_be_accepted = |one: &&Violation| one.property != Property::Panic;
    let failing = Vec::from_iter(violations.iter().filter(fails_the_run).filter(can_be_accepted));
    if !failing.iter().any(|one| is_missing_record(one)) {
        return None;
    }
    let needed = excuses.needed_for(&failing, truth);
    let excuses_suffice = needed.uncovered.is_empty();
    if !excuses_suffice {
        // One key is easier to copy than two, and `allow` can accept every case.
        let mut properties = needed.uncovered;
        properties.extend(failing.iter().map(|one| one.property));
        let is_forbidden_by_name = !properties.is_disjoint(&crate::phases::named_properties(expect));
        if is_forbidden_by_name {
            return None;
        }
        let allowed = expect.allow.iter().chain(&properties);
        return Some(sentence("allow", allowed.map(|property| property.name())));
    }
    let named = expect.excuses.iter().flatten().chain(&needed.excuses);
    Some(sentence("excuse", named.map(|rule| rule.name())))
}

fn is_missing_record(violation: &Violation) -> bool {
    use Property::{GroupMissed, LostWrite, NoCommittedRecordLost, Unseen};
    violation.needs_named_excuse()
        || matches!(violation.property, GroupMissed | LostWrite | NoCommittedRecordLost | Unseen)
}

fn sentence(key: &str, names: impl Iterator<Item = &'static str>) -> String {
    let quoted = Vec::from_iter(SortedSet::from_iter(names).into_iter().map(|name| format!("\"{name}\"")));
    format!("to accept this harm, write in [expect]: {key} = [{}]", quoted.join(", "))
}
