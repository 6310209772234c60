//! Tells apart the violations of one property on brokers that give no causal chain.

use tribunal_model::Property;

use crate::trial::Violation;

/// The start of a sentence without its numbered names. It tells apart the checks of a property that has many.
pub fn first_words(detail: &str, count: usize) -> String {
    let words = detail
        .split([' ', ','])
        .filter(|word| !word.is_empty() && word.chars().all(|one| one.is_alphabetic() || one == '_'));
    Vec::from_iter(words.take(count)).join(" ")
}

/// The words by which the check of a violation is known, if its property has checks for unrelated failures.
pub fn failed_check(violation: &Violation) -> Option<String> {
    [Property::NoProgress, Property::OffsetLookup]
        .contains(&violation.property)
        .then(|| first_words(&violation.detail, 4))
}
