//! Which violations fail a run, by what its scenario expects.

use tribunal_language::Expect;
use tribunal_model::Property;

use crate::trial::Violation;

/// Sorts violations by what the scenario says: those that fail the run, those it expects, and those it allows.
///
/// An invariant or a lack of progress fails the run unless the scenario expects or allows it. An anomaly of the history
/// fails the run if the scenario names it in `never`.
pub fn judge(expect: &Expect, found: Vec<Violation>) -> [Vec<Violation>; 3] {
    let (mut failing, mut expected, mut allowed) = (Vec::new(), Vec::new(), Vec::new());
    for violation in found {
        if counts(expect, violation.property, violation.topic.as_deref()) {
            failing.push(violation);
        } else if expect.must.contains(&violation.property) {
            expected.push(violation);
        } else {
            allowed.push(violation);
        }
    }
    [failing, expected, allowed]
}

/// Whether any of these violations fails the run.
pub(crate) fn has_failure(expect: &Expect, found: &[Violation]) -> bool {
    found.iter().any(|violation| counts(expect, violation.property, violation.topic.as_deref()))
}

/// Whether a violation of this property fails the run. `topic` is the topic of its partition, if it has one.
pub fn counts(expect: &Expect, property: Property, topic: Option<&str>) -> bool {
    let excused = expect.must.contains(&property) || expect.allows(property, topic);
    !excused && (property.always_on() || expect.never.contains(&property))
}
