//! The values of a file: durations, ranges, rates, sizes and names.

mod errors;
mod quantities;

use std::fmt;
use std::ops::RangeInclusive;

use toml::Spanned;
use toml::de::DeValue;
use tribunal_common::{CleanupPolicy, FlushPolicy, ObsKind, RarePath, TruncationMode};
use tribunal_contract::Span;
use tribunal_model::Property;

use self::errors::{SizeRangeError, SpanRangeError};
use self::quantities::{parse_bandwidth, show_rate};
use super::keys::{Context, Value, wrong_type};
use crate::nearest::UnknownName;

pub use self::errors::{DecimalError, SeedError, SeedsError, SizeError, SpanError};
pub(crate) use self::quantities::parse_rate;
pub use self::quantities::{parse_size, parse_span};

/// A time that may be negative, in nanoseconds: the offset of a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Offset(pub i64);

/// A range of times, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct SpanRange {
    /// The minimum.
    pub min: Span,
    /// The maximum.
    pub max: Span,
}

/// A range of numbers, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct SizeRange {
    /// The minimum.
    pub min: u32,
    /// The maximum.
    pub max: u32,
}

/// A rate: a number of events per time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Rate {
    /// The number of events, at least 1.
    pub count: u32,
    /// The time.
    pub per: Span,
}

/// A range of seeds, with the end excluded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct Seeds {
    /// The first.
    pub start: u64,
    /// The seed after the last.
    pub end: u64,
}

/// The time after which something is undone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum After {
    /// After this time.
    Span(Span),
    /// Never before the liveness phase.
    #[default]
    Never,
}

impl SpanRange {
    /// A range of only this time.
    pub const fn exactly(span: Span) -> SpanRange {
        SpanRange { min: span, max: span }
    }
}

impl Rate {
    /// The mean time from one event to the next.
    pub const fn interval(self) -> Span {
        Span(self.per.0 / self.count as u64)
    }
}

impl Seeds {
    /// The number of seeds.
    pub fn count(self) -> u64 {
        self.end.saturating_sub(self.start)
    }

    /// The seeds, in order.
    pub fn iter(self) -> impl Iterator<Item = u64> {
        self.start..self.end
    }
}

/// The maximum duration in a file: a year of simulated time.
pub(crate) const LONGEST: Span = Span(365 * 24 * 3_600_000_000_000);

/// The duration as text, exact: `12.345678s`.
pub(crate) fn show_span(span: Span) -> String {
    let (unit, nanos) = match span.0 {
        0 | 1_000_000_000.. => ("s", 1_000_000_000),
        1_000_000.. => ("ms", 1_000_000),
        1_000.. => ("us", 1_000),
        _ => ("ns", 1),
    };
    let (whole, rest) = (span.0 / nanos, span.0 % nanos);
    if rest == 0 {
        return format!("{whole}{unit}");
    }
    let digits = nanos.ilog10() as usize;
    format!("{whole}.{}{unit}", format!("{rest:0digits$}").trim_end_matches('0'))
}

/// Parses a range such as `1ms..4ms`. A single duration is a range of only that.
pub(crate) fn parse_span_range(text: &str) -> Result<SpanRange, SpanRangeError> {
    let Some((min, max)) = text.split_once("..") else { return Ok(SpanRange::exactly(parse_span(text)?)) };
    let (min, max) = (parse_span(min)?, parse_span(max.trim_start_matches('='))?);
    if min > max { Err(SpanRangeError::Backward { min, max }) } else { Ok(SpanRange { min, max }) }
}

/// Parses a range such as `50..2KiB`. A single size is a range of only that.
fn parse_size_range(text: &str) -> Result<SizeRange, SizeRangeError> {
    let parse_end = |text| {
        let bytes = parse_size(text)?;
        u32::try_from(bytes).map_err(|_| SizeRangeError::TooLarge(bytes))
    };
    let (min, max) = text.split_once("..").unwrap_or((text, text));
    let range = SizeRange { min: parse_end(min)?, max: parse_end(max)? };
    if range.min > range.max { Err(SizeRangeError::Backward) } else { Ok(range) }
}

/// Parses a seed: decimal, or hexadecimal after `0x`.
pub fn parse_seed(text: &str) -> Result<u64, SeedError> {
    let text = text.trim();
    let parsed = match text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        Some(hex) => u64::from_str_radix(hex, 16),
        None => text.parse(),
    };
    parsed.map_err(|_| SeedError(text.to_owned()))
}

/// Parses seeds such as `0..20`, with the end excluded.
pub fn parse_seeds(text: &str) -> Result<Seeds, SeedsError> {
    let (start, end) = text.split_once("..").ok_or(SeedsError::NoRange)?;
    let seeds = Seeds { start: parse_seed(start)?, end: parse_seed(end)? };
    if seeds.count() == 0 { Err(SeedsError::Empty(text.to_owned())) } else { Ok(seeds) }
}

impl fmt::Display for Seeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..{}", self.start, self.end)
    }
}

/// The text as a TOML string.
pub(crate) fn quote(text: &str) -> String {
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '"' => out += "\\\"",
            '\\' => out += "\\\\",
            '\n' => out += "\\n",
            c if c.is_control() => out += &format!("\\u{:04X}", c as u32),
            c => out.push(c),
        }
    }
    out + "\""
}

/// Reads a string with a parser whose error becomes the label of the mistake.
pub(crate) fn read_str<T, E: fmt::Display>(
    cx: &mut Context,
    value: &Spanned<DeValue<'_>>,
    form: &str,
    parse: impl FnOnce(&str) -> Result<T, E>,
) -> Option<T> {
    let Some(text) = value.get_ref().as_str() else { return wrong_type(cx, value, form) };
    match parse(text) {
        Ok(parsed) => Some(parsed),
        Err(why) => {
            cx.error(value.span(), format!("expected {form}, found {}", quote(text)), why.to_string());
            None
        }
    }
}

/// Reads a whole number and checks its bounds.
pub(crate) fn read_int(
    cx: &mut Context,
    value: &Spanned<DeValue<'_>>,
    form: &str,
    bounds: RangeInclusive<i64>,
) -> Option<i64> {
    let Some(number) = value.get_ref().as_integer() else { return wrong_type(cx, value, form) };
    match i64::from_str_radix(number.as_str(), number.radix()) {
        Ok(n) if bounds.contains(&n) => Some(n),
        Ok(n) if n < 0 && *bounds.start() >= 0 => {
            cx.error(value.span(), format!("expected {form}, found {n}"), "cannot be negative");
            None
        }
        parsed => {
            let found = parsed.map_or_else(|_| number.to_string(), |n| n.to_string());
            let label = format!("must be in {}..={}", bounds.start(), bounds.end());
            cx.error(value.span(), format!("expected {form}, found {found}"), label);
            None
        }
    }
}

/// Whether the value is this word. Anything else is a mistake.
pub(crate) fn read_word(cx: &mut Context, value: &Spanned<DeValue<'_>>, form: &str, word: &str) -> bool {
    read_str(cx, value, form, |text| if text == word { Ok(()) } else { Err(UnknownName::new(text, &[word])) }).is_some()
}

macro_rules! string_value {
    ($($type:ty, $form:literal, $parse:expr, $write:expr;)*) => {$(
        impl $crate::syntax::keys::Value for $type {
            const FORM: &'static str = $form;
            fn read(cx: &mut $crate::syntax::keys::Context, _: &str, value: &toml::Spanned<toml::de::DeValue<'_>>) -> Option<Self> {
                $crate::syntax::units::read_str(cx, value, $form, $parse)
            }
            fn write(&self) -> Option<String> {
                #[allow(clippy::redundant_closure_call, reason = "one table for all types")]
                Some($crate::syntax::units::quote(&$write(self)))
            }
        }
    )*};
}
pub(crate) use string_value;

/// A value that is one of a few words. The words are Kafka's or the scenario language's own.
macro_rules! word_value {
    ($($type:ty, $form:literal, { $($word:literal => $variant:expr),* $(,)? };)*) => {$(
        impl $crate::syntax::keys::Value for $type {
            const FORM: &'static str = $form;
            fn read(cx: &mut $crate::syntax::keys::Context, _: &str, value: &toml::Spanned<toml::de::DeValue<'_>>) -> Option<Self> {
                $crate::syntax::units::read_str(cx, value, $form, |text| match text {
                    $($word => Ok($variant),)*
                    _ => Err($crate::nearest::UnknownName::new(text, &[$($word),*])),
                })
            }
            fn write(&self) -> Option<String> {
                $(if *self == $variant { return Some($crate::syntax::units::quote($word)); })*
                None
            }
        }
    )*};
}
pub(crate) use word_value;

string_value! {
    String, "a text", str::parse::<String>, |text: &String| text.clone();
    Span, "a duration, such as \"3s\"", parse_span, |span: &Span| show_span(*span);
    SpanRange, "a duration or a range of them, such as \"1ms..4ms\"", parse_span_range, |range: &SpanRange| {
        let (min, max) = (show_span(range.min), show_span(range.max));
        if min == max { min } else { format!("{min}..{max}") }
    };
    Offset, "a time to be off by, such as \"250ms\" or \"-2s\"",
        |text| match text.trim().strip_prefix('-') {
            Some(rest) => parse_span(rest).map(|span| Offset(-(span.0 as i64))),
            None => parse_span(text.trim().trim_start_matches('+')).map(|span| Offset(span.0 as i64)),
        },
        |offset: &Offset| {
            format!("{}{}", if offset.0 < 0 { "-" } else { "" }, show_span(Span(offset.0.unsigned_abs())))
        };
    Rate, "a rate, such as \"200/s\"", parse_rate, show_rate;
    Seeds, "a range of seeds, such as \"0..20\"", parse_seeds, |seeds: &Seeds| seeds.to_string();
    After, "a duration, or \"never\"",
        |text| if text == "never" { Ok(After::Never) } else { parse_span(text).map(After::Span) },
        |after: &After| match after { After::Span(span) => show_span(*span), After::Never => "never".into() };
    Property, "the name of a property",
        |text| Property::from_name(text).filter(|property| !property.is_of_program())
            .ok_or_else(|| UnknownName::new(text, &Property::OF_CLUSTER.iter().map(|p| p.name()).collect::<Vec<_>>())),
        |property: &Property| property.name().to_owned();
    RarePath, "the name of a rare path",
        |text| RarePath::from_name(text)
            .ok_or_else(|| UnknownName::new(text, &RarePath::ALL.iter().map(|path| path.name()).collect::<Vec<_>>())),
        |path: &RarePath| path.name().to_owned();
    ObsKind, "the name of an observation",
        |text| ObsKind::from_name(text)
            .ok_or_else(|| UnknownName::new(text, &ObsKind::ALL.iter().map(|kind| kind.name()).collect::<Vec<_>>())),
        |kind: &ObsKind| kind.name().to_owned();
}

word_value! {
    TruncationMode, "\"fetch\" or \"lookup\"", { "fetch" => TruncationMode::Fetch, "lookup" => TruncationMode::Lookup };
    FlushPolicy, "\"never\" or \"every-write\"", {
        "never" => FlushPolicy::OperatingSystem,
        "every-write" => FlushPolicy::EveryWrite,
    };
    CleanupPolicy, "\"delete\", \"compact\" or \"compact,delete\"", {
        "delete" => CleanupPolicy::Delete,
        "compact" => CleanupPolicy::Compact,
        "compact,delete" => CleanupPolicy::CompactDelete,
        "delete,compact" => CleanupPolicy::DeleteCompact,
        "" => CleanupPolicy::Keep,
    };
}

impl Value for bool {
    const FORM: &'static str = "true or false";
    fn read(cx: &mut Context, _: &str, value: &Spanned<DeValue<'_>>) -> Option<bool> {
        value.get_ref().as_bool().or_else(|| wrong_type(cx, value, Self::FORM))
    }
    fn write(&self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Value for u32 {
    const FORM: &'static str = "a whole number";
    fn read(cx: &mut Context, _: &str, value: &Spanned<DeValue<'_>>) -> Option<u32> {
        read_int(cx, value, Self::FORM, 0..=i64::from(i32::MAX)).map(|n| n as u32)
    }
    fn write(&self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Value for i32 {
    const FORM: &'static str = "a whole number, which may be negative";
    fn read(cx: &mut Context, _: &str, value: &Spanned<DeValue<'_>>) -> Option<i32> {
        read_int(cx, value, Self::FORM, i64::from(i32::MIN)..=i64::from(i32::MAX)).map(|n| n as i32)
    }
    fn write(&self) -> Option<String> {
        Some(self.to_string())
    }
}

/// A number of bytes, with or without a unit.
impl Value for u64 {
    const FORM: &'static str = "a number, or a size such as \"64KiB\"";
    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<u64> {
        if !value.get_ref().is_str() {
            return read_int(cx, value, Self::FORM, 0..=i64::MAX).map(|n| n as u64);
        }
        let is_per_second = ["bandwidth", "byte_rate", "throttle", "throughput"].iter().any(|end| path.ends_with(end));
        if is_per_second {
            read_str(cx, value, Self::FORM, parse_bandwidth)
        } else {
            read_str(cx, value, Self::FORM, parse_size)
        }
    }
    fn write(&self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Value for SizeRange {
    const FORM: &'static str = "a number of bytes or a range, such as 100 or \"50..200\"";
    fn read(cx: &mut Context, _: &str, value: &Spanned<DeValue<'_>>) -> Option<SizeRange> {
        if !value.get_ref().is_str() {
            return read_int(cx, value, Self::FORM, 0..=1 << 30).map(|n| SizeRange { min: n as u32, max: n as u32 });
        }
        read_str(cx, value, Self::FORM, parse_size_range)
    }
    fn write(&self) -> Option<String> {
        Some(if self.min == self.max { self.min.to_string() } else { quote(&format!("{}..{}", self.min, self.max)) })
    }
}

impl<T: Value> Value for Option<T> {
    const FORM: &'static str = T::FORM;
    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Option<T>> {
        T::read(cx, path, value).map(Some)
    }
    fn write(&self) -> Option<String> {
        self.as_ref().and_then(Value::write)
    }
}

impl<T: Value> Value for Vec<T> {
    const FORM: &'static str = "a list in brackets";
    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Vec<T>> {
        let Some(array) = value.get_ref().as_array() else { return wrong_type(cx, value, Self::FORM) };
        let mut all = Vec::new();
        for (index, element) in array.iter().enumerate() {
            let path = format!("{path}[{index}]");
            cx.spans.insert(path.clone(), element.span());
            all.extend(T::read(cx, &path, element));
        }
        Some(all)
    }
    fn write(&self) -> Option<String> {
        Some(format!("[{}]", self.iter().filter_map(Value::write).collect::<Vec<_>>().join(", ")))
    }
}
