//! Reports numbers and times that are out of range.

use tribunal_contract::Span;

use crate::syntax::keys::Context;
use crate::syntax::units::SpanRange;

/// The maximum number of partitions of a topic.
pub(crate) const MAX_PARTITIONS: u32 = 10_000;

/// The smallest `max.message.bytes` of a scenario.
const MIN_LARGEST_MESSAGE: u64 = 1 << 10;

/// Reports a `max.message.bytes` that is above Kafka's maximum, or too small for the records that probe the healed
/// cluster.
pub(crate) fn largest_message(cx: &mut Context, path: &str, bytes: Option<u64>) {
    match bytes {
        Some(bytes) if bytes > i32::MAX as u64 => {
            cx.error_at(path, "more than max.message.bytes can be", format!("at most {}", i32::MAX));
        }
        Some(bytes) if bytes < MIN_LARGEST_MESSAGE => {
            let label = "at least 1KiB, for the records that probe the healed cluster";
            cx.error_at(path, format!("a limit of {bytes} bytes for batches"), label);
        }
        _ => {}
    }
}

/// Reports a time below one millisecond. Kafka's times are in milliseconds, and a run would do nothing else.
pub(crate) fn milliseconds(cx: &mut Context, path: &str, span: Span) {
    if span > Span::ZERO && span < Span::from_millis(1) {
        cx.error_at(path, "a time below Kafka's resolution", "must be at least 1ms");
    }
    positive(cx, path, span);
}

/// Reports a time of zero.
pub(crate) fn positive(cx: &mut Context, path: &str, span: Span) {
    if span == Span::ZERO {
        cx.error_at(path, "a time of zero", "must be more than 0");
    }
}

/// Reports a range of times that starts at zero.
pub(crate) fn positive_range(cx: &mut Context, path: &str, range: SpanRange) {
    positive(cx, path, range.min);
}

/// Reports a number that is out of bounds. Returns whether it is within.
pub(crate) fn bounds(cx: &mut Context, path: &str, number: u32, bounds: std::ops::RangeInclusive<u32>) -> bool {
    let within = bounds.contains(&number);
    if !within {
        let key = path.rsplit('.').next().unwrap_or(path);
        let label = format!("must be from {} to {}", bounds.start(), bounds.end());
        cx.error_at(path, format!("`{key}` cannot be {number}"), label);
    }
    within
}
