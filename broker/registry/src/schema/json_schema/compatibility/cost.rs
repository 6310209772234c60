//! Estimates of the work of a comparison, in bytes read or copied. References let one large schema be in many pairs.

use crate::json::Json;

/// The most work of one comparison.
pub(super) const MAX_WORK: usize = 128 << 20;
/// The cost of a value beside its text.
pub(super) const VALUE: usize = 32;

/// The cost of a value down to `levels` below it.
pub(super) fn size(json: &Json, levels: u8) -> usize {
    let inside = match (json, levels.checked_sub(1)) {
        (Json::String(text), _) => text.len(),
        (Json::Array(elements), Some(levels)) => elements.iter().map(|element| size(element, levels)).sum(),
        (Json::Object(members), Some(levels)) => {
            members.iter().map(|(name, value)| name.len() + size(value, levels)).sum()
        }
        _ => 0,
    };
    VALUE + inside
}

/// The cost of finding a schema's kind.
pub(super) fn shape(json: &Json) -> usize {
    let types = json.get("type").and_then(Json::as_array).unwrap_or_default();
    VALUE * (json.as_object().unwrap_or_default().len() + types.len())
}

/// The cost of comparing a schema's keywords, without the schemas inside it.
pub(super) fn keywords(json: &Json) -> usize {
    let cost = |(name, value): &(String, Json)| match name.as_str() {
        "definitions" | "$defs" | "description" | "examples" => 0,
        "enum" | "const" | "multipleOf" | "dependencies" | "dependentRequired" | "dependentSchemas" => {
            size(value, u8::MAX)
        }
        _ => size(value, 1),
    };
    json.as_object().unwrap_or_default().iter().map(cost).sum()
}

/// The size of a compiled pattern, at most. Counted repetitions multiply it.
pub(super) fn pattern(text: &str) -> usize {
    let counts = text.split('{').skip(1).filter_map(|rest| {
        rest.split('}').next()?.split(',').filter_map(|count| count.trim().parse::<usize>().ok()).max()
    });
    let size = counts.fold(VALUE * (1 + text.len()), |size, count| size.saturating_mul(count.max(1)));
    text.len() + size.min(super::content::MAX_PATTERN)
}
