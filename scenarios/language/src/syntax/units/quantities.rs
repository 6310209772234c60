//! Numbers with units, as people type them.

use tribunal_contract::Span;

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

const COMMA: &str = "a comma is ambiguous: write 1.5 for a fraction, and 1500 or 1_500 for thousands";

/// Parses a duration such as `3s`, `1.5 ms`, `2 minutes` or `1m30s`.
pub fn parse_span(mut text: &str) -> Result<Span, String> {
    if text.contains(',') {
        return Err(COMMA.into());
    }
    let mut total = 0;
    loop {
        let unit = text.find(char::is_alphabetic).unwrap_or(text.len());
        let end = text[unit..].find(|c: char| c.is_ascii_digit()).map_or(text.len(), |next| unit + next);
        total += single_span(&text[..end])?.0;
        text = &text[end..];
        if total > LONGEST.0 {
            return Err("longer than a year".into());
        }
        if text.is_empty() {
            return Ok(Span(total));
        }
    }
}

fn single_span(text: &str) -> Result<Span, String> {
    let text = text.trim();
    if text.starts_with('-') {
        return Err("a time cannot be negative".into());
    }
    let unit_at = text.find(|c: char| !c.is_ascii_digit() && c != '.' && c != '_').unwrap_or(text.len());
    let (number, unit) = (text[..unit_at].replace('_', ""), text[unit_at..].trim());
    if number.is_empty() {
        return Err("a duration is a number and a unit".into());
    }
    let Some(&(_, nanos)) =
        UNITS.iter().find(|(names, _)| unit != "M" && names.iter().any(|name| name.eq_ignore_ascii_case(unit)))
    else {
        return Err(if unit.is_empty() {
            format!("needs a unit: ns, us, ms, s, m or h, such as \"{number}s\"")
        } else {
            format!("unknown unit `{unit}`; units are ns, us, ms, s, m and h")
        });
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, ""));
    if fraction.contains('.') || whole.is_empty() {
        return Err(format!("`{number}` is not a number"));
    }
    let mut total = whole.parse::<u64>().ok().and_then(|n| n.checked_mul(nanos)).unwrap_or(u64::MAX);
    let mut part = nanos;
    for digit in fraction.bytes() {
        if part % 10 != 0 {
            return Err("finer than a nanosecond".into());
        }
        part /= 10;
        total = total.saturating_add(part * u64::from(digit - b'0'));
    }
    if total > LONGEST.0 { Err("longer than a year".into()) } else { Ok(Span(total)) }
}

/// The decimal number at the start of a text, as numerator and denominator, and the unit after it.
fn decimal(text: &str) -> Result<(u128, u128, &str), String> {
    let text = text.trim();
    if text.contains(',') {
        return Err(COMMA.into());
    }
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit() || "+._".contains(c));
    let number = text[..text.len() - unit.len()].replace('_', "");
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, ""));
    match format!("{whole}{fraction}").parse::<u64>() {
        Ok(digits) if fraction.len() <= 9 => Ok((digits.into(), 10_u128.pow(fraction.len() as u32), unit.trim())),
        _ => Err(format!("`{text}` does not begin with a number from 0 to 2^64")),
    }
}

/// Splits `200/s`, `200 per second` or `5/10s` into the amount and the time.
fn per_time(text: &str) -> Option<Result<(&str, Span), String>> {
    let (amount, time) = text.split_once('/').or_else(|| text.split_once(" per "))?;
    let one = if time.trim().starts_with(|c: char| c.is_ascii_digit()) { "" } else { "1" };
    Some(match parse_span(&format!("{one}{time}")) {
        Ok(Span::ZERO) => Err("the time cannot be zero".into()),
        time => time.map(|time| (amount.trim(), time)),
    })
}

/// Parses a rate such as `200/s`, `0.5/s`, `10k/min` or `5 records/10s`.
pub(crate) fn parse_rate(text: &str) -> Result<Rate, String> {
    let (amount, per) = per_time(text).ok_or("a rate is a number and a unit of time, such as \"200/s\"")??;
    if amount.starts_with('-') {
        return Err("a rate cannot be negative".into());
    }
    let (count, scale, unit) = decimal(amount)?;
    let noun =
        ["record", "message", "msg", "event"].iter().find_map(|noun| unit.trim_end_matches('s').strip_suffix(noun));
    let count = count
        * match noun.unwrap_or(unit).trim() {
            "" => 1,
            "k" | "K" => 1_000,
            "M" => 1_000_000,
            _ => return Err(format!("a rate counts records, not `{unit}`; their size is `value_size`")),
        };
    let (count, scale) = if count.is_multiple_of(scale) { (count / scale, 1) } else { (count, scale) };
    let per = Span(per.0.saturating_mul(scale as u64));
    match u32::try_from(count) {
        Ok(0) => Err("a rate cannot be zero".into()),
        Ok(_) if per > LONGEST => Err("too many decimal places".into()),
        Ok(count) if u64::from(count) <= per.0 => Ok(Rate { count, per }),
        _ => Err("more than one a nanosecond".into()),
    }
}

pub(super) fn show_rate(rate: &Rate) -> String {
    let unit = UNITS.iter().find(|(_, nanos)| *nanos == rate.per.0);
    format!("{}/{}", rate.count, unit.map_or_else(|| show_span(rate.per), |(names, _)| names[0].to_owned()))
}

/// Parses a size in bytes such as `64KiB`, `1.5 MB` or `1Gi`. Fractions of a byte are dropped.
pub fn parse_size(text: &str) -> Result<u64, String> {
    let (count, scale, unit) = decimal(text)?;
    let factor: u128 = match unit.to_ascii_lowercase().as_str() {
        "" | "b" | "byte" | "bytes" if scale > 1 => return Err("a number of bytes has no decimal point".into()),
        "" | "b" | "byte" | "bytes" => 1,
        "kib" | "ki" => 1 << 10,
        "mib" | "mi" => 1 << 20,
        "gib" | "gi" => 1 << 30,
        "tib" | "ti" => 1 << 40,
        "kb" => 1_000,
        "mb" => 1_000_000,
        "gb" => 1_000_000_000,
        "tb" => 1_000_000_000_000,
        _ => return Err(format!("unknown unit `{unit}`; units are B, KiB, MiB, GiB, kB, MB and GB")),
    };
    u64::try_from(count * factor / scale).map_err(|_| format!("`{}` is too large", text.trim()))
}

/// Parses bytes per second: `1MB/s`, `8Mbit/s`, `8Mbps`, or a size alone.
pub(super) fn parse_bandwidth(text: &str) -> Result<u64, String> {
    let (amount, per) = per_time(text).unwrap_or(Ok((text.trim(), Span::from_secs(1))))?;
    let bytes = match ["bps", "bit", "bits", "Bit"].iter().find_map(|bits| amount.strip_suffix(bits)) {
        Some(bits) => parse_size(&format!("{bits}B"))? / 8,
        None if amount.ends_with('b') => return Err("`b` is ambiguous: write MB for bytes, or Mbit for bits".into()),
        None => parse_size(amount.strip_suffix("ps").unwrap_or(amount))?,
    };
    u64::try_from(u128::from(bytes) * 1_000_000_000 / u128::from(per.0)).map_err(|_| format!("`{text}` is too large"))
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
        assert!(parse_rate("1MB/s").unwrap_err().contains("counts records"));
    }
}
