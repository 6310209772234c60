//! Numbers with units, as people type them.

use tribunal_contract::Span;

use super::errors::{BandwidthError, DecimalError, PeriodError, RateError, SizeError, SpanError};
use super::{LONGEST, Rate, show_span};

/// The spellings of each unit of time, the one that is written first, and its nanoseconds. `M` could be a month.
const UNITS: [(&[&str], u64); 7] = [
    (&["ns", "nanosecond", "nanoseconds"], 1),
    (&["us", "\u{b5}s", "\u{3bc}s", "microsecond", "microseconds"], 1_000),
    (&["ms", "msec", "millis", "millisecond", "milliseconds"], 1_000_000),
    (&["s", "sec", "secs", "second", "seconds"], 1_000_000_000),
    (&["m", "min", "mins", "minute", "minutes"], 60_000_000_000),
    (&["h", "hr", "hrs", "hour", "hours"], 3_600_000_000_000),
    (&["d", "day", "days"], 86_400_000_000_000),
];

/// Parses a duration such as `3s`, `1.5 ms`, `2 minutes` or `1m30s`.
pub fn parse_span(text: &str) -> Result<Span, SpanError> {
    if text.contains(',') {
        return Err(SpanError::Comma);
    }
    let mut total = 0;
    let mut rest = text;
    loop {
        let (term, after) = split_first_term(rest);
        total += single_span(term)?.0;
        if total > LONGEST.0 {
            return Err(SpanError::TooLong);
        }
        if after.is_empty() {
            return Ok(Span(total));
        }
        rest = after;
    }
}

/// Splits a duration after its first unit: `1m30s` gives `1m` and `30s`.
fn split_first_term(text: &str) -> (&str, &str) {
    let unit_at = text.find(char::is_alphabetic).unwrap_or(text.len());
    let next_number = text[unit_at..].find(|c: char| c.is_ascii_digit());
    text.split_at(next_number.map_or(text.len(), |offset| unit_at + offset))
}

/// Parses one number with its unit of time, such as `1.5 ms`.
fn single_span(text: &str) -> Result<Span, SpanError> {
    let text = text.trim();
    if text.starts_with('-') {
        return Err(SpanError::Negative);
    }
    let unit_at = text.find(|c: char| !c.is_ascii_digit() && c != '.' && c != '_').unwrap_or(text.len());
    let number = text[..unit_at].replace('_', "");
    let unit = text[unit_at..].trim();
    if number.is_empty() {
        return Err(SpanError::NoNumber);
    }
    if unit.is_empty() {
        return Err(SpanError::NoUnit(number));
    }
    let unit_nanos = nanos_of_unit(unit).ok_or_else(|| SpanError::UnknownUnit(unit.to_owned()))?;
    let nanos = multiply_exactly(&number, unit_nanos)?;
    if nanos > LONGEST.0 { Err(SpanError::TooLong) } else { Ok(Span(nanos)) }
}

fn nanos_of_unit(unit: &str) -> Option<u64> {
    if unit == "M" {
        return None;
    }
    let is_spelling = |name: &&str| name.eq_ignore_ascii_case(unit);
    UNITS.iter().find(|(names, _)| names.iter().any(is_spelling)).map(|(_, nanos)| *nanos)
}

/// The nanoseconds of `number` units, without rounding. `number` has only digits and points. The result saturates.
fn multiply_exactly(number: &str, unit_nanos: u64) -> Result<u64, SpanError> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.contains('.') || whole.is_empty() {
        return Err(SpanError::NotANumber(number.to_owned()));
    }
    let mut nanos = whole.parse::<u64>().unwrap_or(u64::MAX).saturating_mul(unit_nanos);
    // The nanoseconds for which a 1 stands in the current decimal place.
    let mut place_nanos = unit_nanos;
    for digit in fraction.bytes() {
        if !place_nanos.is_multiple_of(10) {
            return Err(SpanError::TooFine);
        }
        place_nanos /= 10;
        nanos = nanos.saturating_add(place_nanos * u64::from(digit - b'0'));
    }
    Ok(nanos)
}

/// The decimal number at the start of a text, as numerator and denominator, and the unit after it.
fn decimal(text: &str) -> Result<(u128, u128, &str), DecimalError> {
    let text = text.trim();
    if text.contains(',') {
        return Err(DecimalError::Comma);
    }
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit() || "+._".contains(c));
    let number = text[..text.len() - unit.len()].replace('_', "");
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, ""));
    match format!("{whole}{fraction}").parse::<u64>() {
        Ok(digits) if fraction.len() <= 9 => Ok((digits.into(), 10_u128.pow(fraction.len() as u32), unit.trim())),
        _ => Err(DecimalError::NoNumber(text.to_owned())),
    }
}

/// Splits `200/s`, `200 per second` or `5/10s` into the amount and the time. `None` if the text names no time.
fn per_time(text: &str) -> Result<Option<(&str, Span)>, PeriodError> {
    let Some((amount, time)) = text.split_once('/').or_else(|| text.split_once(" per ")) else { return Ok(None) };
    let has_number = time.trim().starts_with(|c: char| c.is_ascii_digit());
    let period = if has_number { parse_span(time)? } else { parse_span(&format!("1{time}"))? };
    if period == Span::ZERO { Err(PeriodError::Zero) } else { Ok(Some((amount.trim(), period))) }
}

/// Parses a rate such as `200/s`, `0.5/s`, `10k/min` or `5 records/10s`.
pub(crate) fn parse_rate(text: &str) -> Result<Rate, RateError> {
    let (amount, period) = per_time(text)?.ok_or(RateError::NoPeriod)?;
    if amount.starts_with('-') {
        return Err(RateError::Negative);
    }
    let (numerator, denominator, unit) = decimal(amount)?;
    let numerator = numerator * records_of_unit(unit)?;
    // A rate counts whole records, so a fraction lengthens the period: 0.5/s becomes 5/10s.
    let is_whole = numerator.is_multiple_of(denominator);
    let count = if is_whole { numerator / denominator } else { numerator };
    let per = if is_whole { period } else { Span(period.0.saturating_mul(denominator as u64)) };
    match u32::try_from(count) {
        Ok(0) => Err(RateError::Zero),
        Ok(_) if per > LONGEST => Err(RateError::TooFine),
        Ok(count) if u64::from(count) <= per.0 => Ok(Rate { count, per }),
        _ => Err(RateError::TooFast),
    }
}

/// The number of records for which the unit of a rate stands, such as 1,000 for `k msgs`.
fn records_of_unit(unit: &str) -> Result<u128, RateError> {
    let singular = unit.trim_end_matches('s');
    let before_noun = ["record", "message", "msg", "event"].iter().find_map(|noun| singular.strip_suffix(noun));
    match before_noun.unwrap_or(unit).trim() {
        "" => Ok(1),
        "k" | "K" => Ok(1_000),
        "M" => Ok(1_000_000),
        _ => Err(RateError::NotRecords(unit.to_owned())),
    }
}

pub(super) fn show_rate(rate: &Rate) -> String {
    let unit = UNITS.iter().find(|(_, nanos)| *nanos == rate.per.0);
    format!("{}/{}", rate.count, unit.map_or_else(|| show_span(rate.per), |(names, _)| names[0].to_owned()))
}

/// Parses a size in bytes such as `64KiB`, `1.5 MB` or `1Gi`. Fractions of a byte are dropped.
pub fn parse_size(text: &str) -> Result<u64, SizeError> {
    let (count, scale, unit) = decimal(text)?;
    let factor: u128 = match unit.to_ascii_lowercase().as_str() {
        "" | "b" | "byte" | "bytes" if scale > 1 => return Err(SizeError::FractionOfByte),
        "" | "b" | "byte" | "bytes" => 1,
        "kib" | "ki" => 1 << 10,
        "mib" | "mi" => 1 << 20,
        "gib" | "gi" => 1 << 30,
        "tib" | "ti" => 1 << 40,
        "kb" => 1_000,
        "mb" => 1_000_000,
        "gb" => 1_000_000_000,
        "tb" => 1_000_000_000_000,
        _ => return Err(SizeError::UnknownUnit(unit.to_owned())),
    };
    u64::try_from(count * factor / scale).map_err(|_| SizeError::TooLarge(text.trim().to_owned()))
}

/// Parses bytes per second: `1MB/s`, `8Mbit/s`, `8Mbps`, or a size alone.
pub(super) fn parse_bandwidth(text: &str) -> Result<u64, BandwidthError> {
    let (amount, per) = per_time(text)?.unwrap_or((text.trim(), Span::from_secs(1)));
    let bytes = match ["bps", "bit", "bits", "Bit"].iter().find_map(|bits| amount.strip_suffix(bits)) {
        Some(bits) => parse_size(&format!("{bits}B"))? / 8,
        None if amount.ends_with('b') => return Err(BandwidthError::BitsOrBytes),
        None => parse_size(amount.strip_suffix("ps").unwrap_or(amount))?,
    };
    let per_second = u128::from(bytes) * 1_000_000_000 / u128::from(per.0);
    u64::try_from(per_second).map_err(|_| SizeError::TooLarge(text.to_owned()).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_are_read_as_typed() {
        for text in ["90s", "90 Seconds", "1m30s", "1 min 30 sec", "1.5m"] {
            assert_eq!(parse_span(text), Ok(Span::from_secs(90)), "{text}");
        }
        for text in ["1MB", "1MB/s", "1 MB / sec", "8Mbps", "8 Mbit/s", "60MB/min", "0.001GBps"] {
            assert_eq!(parse_bandwidth(text), Ok(1_000_000), "{text}");
        }
        assert_eq!(parse_size("1.5 kib"), Ok(1_536));
        for (text, shown) in [("0.5/s", "5/10s"), ("5/10s", "5/10s"), ("1.5k msgs per minute", "1500/m")] {
            assert_eq!(show_rate(&parse_rate(text).unwrap()), shown);
        }
    }

    #[test]
    fn ambiguous_units_are_refused() {
        assert!(["1,500s", "1m30", "1M", "300d300d"].iter().all(|text| parse_span(text).is_err()));
        assert!(["1Mb/s", "1MB/0s", "1.500"].iter().all(|text| parse_bandwidth(text).is_err()));
        assert!(parse_rate("1MB/s").unwrap_err().to_string().contains("counts records"));
    }
}
