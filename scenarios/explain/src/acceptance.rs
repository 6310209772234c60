//! What a user writes in `[expect]` to accept the missing records of a run.

use tribunal_contract::SortedSet;
use tribunal_language::Expect;
use tribunal_model::{Excuses, Property, Truth, Violation};

/// The sentence with the key that accepts the missing records among the violations that fail a run, and the anomalies that follow
/// from them. `None` if no record is missing, or if the key would allow a property that the scenario has `forbidden` by name.
pub fn sentence(
    expect: &Expect,
    forbidden: &SortedSet<Property>,
    mut failing: Vec<&Violation>,
    excuses: &Excuses,
    truth: &Truth,
) -> Option<String> {
    // No key accepts a panic.
    failing.retain(|violation| violation.property != Property::Panic);
    if !failing.iter().any(|violation| is_missing_record(violation)) {
        return None;
    }
    let needed = excuses.needed_for(&failing, truth);
    let excuses_suffice = needed.uncovered.is_empty();
    if excuses_suffice {
        let named = expect.excuses.iter().flatten().chain(&needed.excuses);
        return Some(advice("excuse", named.map(|rule| rule.name())));
    }
    // One key is easier to copy than two, and `allow` can accept every case.
    let mut properties = needed.uncovered;
    properties.extend(failing.iter().map(|violation| violation.property));
    if !properties.is_disjoint(forbidden) {
        return None;
    }
    Some(advice("allow", expect.allow.iter().chain(&properties).map(|property| property.name())))
}

fn is_missing_record(violation: &Violation) -> bool {
    use Property::{GroupMissed, LostWrite, NoCommittedRecordLost, Unseen};
    violation.needs_named_excuse()
        || matches!(violation.property, GroupMissed | LostWrite | NoCommittedRecordLost | Unseen)
}

fn advice(key: &str, names: impl Iterator<Item = &'static str>) -> String {
    let quoted = Vec::from_iter(SortedSet::from_iter(names).into_iter().map(|name| format!("\"{name}\"")));
    format!("to accept this harm, write in [expect]: {key} = [{}]", quoted.join(", "))
}
