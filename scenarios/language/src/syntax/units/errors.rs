//! Why a text is no duration, rate, size or seed.

use tribunal_contract::Span;

const COMMA: &str = "a comma is ambiguous: write 1.5 for a fraction, and 1500 or 1_500 for thousands";

/// Why a text is no duration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SpanError {
    /// It has a comma.
    #[error("{COMMA}")]
    Comma,
    /// It begins with a minus sign.
    #[error("a time cannot be negative")]
    Negative,
    /// It does not begin with a number.
    #[error("a duration is a number and a unit")]
    NoNumber,
    /// These digits and points are no decimal number.
    #[error("`{0}` is not a number")]
    NotANumber(String),
    /// This number has no unit.
    #[error("needs a unit: ns, us, ms, s, m or h, such as \"{0}s\"")]
    NoUnit(String),
    /// This is no unit of time.
    #[error("unknown unit `{0}`; units are ns, us, ms, s, m and h")]
    UnknownUnit(String),
    /// It has too many decimal places.
    #[error("finer than a nanosecond")]
    TooFine,
    /// It is longer than a file may say.
    #[error("longer than a year")]
    TooLong,
}

/// Why a text is no range of durations.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SpanRangeError {
    #[error(transparent)]
    End(#[from] SpanError),
    #[error("the range ends ({max:?}) before it begins ({min:?})")]
    Backward { min: Span, max: Span },
}

/// Why a text does not begin with a decimal number.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecimalError {
    /// It has a comma.
    #[error("{COMMA}")]
    Comma,
    /// This text has no digits, or too many.
    #[error("`{0}` does not begin with a number from 0 to 2^64")]
    NoNumber(String),
}

/// Why the text after the `/` of a rate or a bandwidth is no time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PeriodError {
    #[error(transparent)]
    Span(#[from] SpanError),
    #[error("the time cannot be zero")]
    Zero,
}

/// Why a text is no rate.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RateError {
    #[error(transparent)]
    Amount(#[from] DecimalError),
    #[error(transparent)]
    Period(#[from] PeriodError),
    #[error("a rate is a number and a unit of time, such as \"200/s\"")]
    NoPeriod,
    #[error("a rate cannot be negative")]
    Negative,
    #[error("a rate cannot be zero")]
    Zero,
    #[error("a rate counts records, not `{0}`; their size is `value_size`")]
    NotRecords(String),
    #[error("too many decimal places")]
    TooFine,
    #[error("more than one a nanosecond")]
    TooFast,
}

/// Why a text is no size in bytes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SizeError {
    /// It does not begin with a number.
    #[error(transparent)]
    Amount(#[from] DecimalError),
    /// It has decimal places, and no larger unit than bytes.
    #[error("a number of bytes has no decimal point")]
    FractionOfByte,
    /// This is no unit of size.
    #[error("unknown unit `{0}`; units are B, KiB, MiB, GiB, kB, MB and GB")]
    UnknownUnit(String),
    /// This size does not fit into 64 bits.
    #[error("`{0}` is too large")]
    TooLarge(String),
}

/// Why a text is no range of sizes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SizeRangeError {
    #[error(transparent)]
    End(#[from] SizeError),
    #[error("{0} is too much")]
    TooLarge(u64),
    #[error("the range ends before it begins")]
    Backward,
}

/// Why a text is no number of bytes per second.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BandwidthError {
    #[error(transparent)]
    Amount(#[from] SizeError),
    #[error(transparent)]
    Period(#[from] PeriodError),
    #[error("`b` is ambiguous: write MB for bytes, or Mbit for bits")]
    BitsOrBytes,
}

/// A text that is no seed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a seed: a number below 2^64, decimal or 0x and hexadecimal")]
pub struct SeedError(pub(super) String);

/// Why a text is no range of seeds.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SeedsError {
    /// One of its ends is no seed.
    #[error(transparent)]
    End(#[from] SeedError),
    /// It has no `..`.
    #[error("seeds are a range such as 0..20, the end not included")]
    NoRange,
    /// This range ends where it begins, or before.
    #[error("there is no seed in {0}")]
    Empty(String),
}
