//! Keywords that restrict single values: bounds, patterns and enumerations.

use tribunal_contract::SortedSet;

use super::{Differences, at, one};
use crate::json::Json;

/// Compares a limit. `tighter` says whether the second value permits less than the first one.
pub(super) fn limit(
    old: &Json,
    new: &Json,
    name: &str,
    kinds: [&'static str; 2],
    tighter: fn(f64, f64) -> bool,
) -> Differences {
    let value = |json: &Json| match json.get(name) {
        Some(Json::Number(number)) => number.as_f64(),
        _ => None,
    };
    match (value(old), value(new)) {
        (None, Some(_)) => at(name, one(kinds[0])),
        (Some(old), Some(new)) if tighter(old, new) => at(name, one(kinds[1])),
        _ => Vec::new(),
    }
}

pub(super) fn below(old: f64, new: f64) -> bool {
    new < old
}

pub(super) fn above(old: f64, new: f64) -> bool {
    new > old
}

/// Whether `set` has each value of `of`.
pub(super) fn has_all(set: &[Json], of: &[Json]) -> bool {
    let set: SortedSet<String> = set.iter().map(Json::to_string).collect();
    of.iter().all(|value| set.contains(&value.to_string()))
}

pub(super) fn strings(old: &Json, new: &Json) -> Differences {
    let mut found = limit(old, new, "maxLength", ["MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"], below);
    found.extend(limit(old, new, "minLength", ["MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"], above));
    found.extend(match (old.get("pattern"), new.get("pattern")) {
        (None, Some(_)) => at("pattern", one("PATTERN_ADDED")),
        (Some(old), Some(new)) if old != new => at("pattern", one("PATTERN_CHANGED")),
        _ => Vec::new(),
    });
    found
}

pub(super) fn numbers(old: &Json, new: &Json) -> Differences {
    let mut found = limit(old, new, "maximum", ["MAXIMUM_ADDED", "MAXIMUM_DECREASED"], below);
    found.extend(limit(old, new, "minimum", ["MINIMUM_ADDED", "MINIMUM_INCREASED"], above));
    let kinds = ["EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"];
    found.extend(limit(old, new, "exclusiveMaximum", kinds, below));
    let kinds = ["EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"];
    found.extend(limit(old, new, "exclusiveMinimum", kinds, above));
    let divides = |part: f64, whole: f64| part != 0.0 && ((whole / part).round() - whole / part).abs() < 1e-9;
    let value = |json: &Json| json.get("multipleOf").and_then(|value| value.to_string().parse::<f64>().ok());
    found.extend(match (value(old), value(new)) {
        (None, Some(_)) => at("multipleOf", one("MULTIPLE_OF_ADDED")),
        (Some(old), Some(new)) if divides(new, old) => Vec::new(),
        (Some(old), Some(new)) if divides(old, new) => at("multipleOf", one("MULTIPLE_OF_EXPANDED")),
        (Some(_), Some(_)) => at("multipleOf", one("MULTIPLE_OF_CHANGED")),
        _ => Vec::new(),
    });
    found
}
