//! How often a failure occurs, such as `2/month`.

use tribunal_contract::Span;

use crate::syntax::units::string_value;

const HOURS_OF_MONTH: u32 = 30 * 24;
/// The month of an error budget: 30 days.
pub const MONTH: Span = Span::from_secs(HOURS_OF_MONTH as u64 * 3_600);

/// Each unit with its hours. A year is twelve months, so that `12/year` is `1/month`.
const UNITS: [(&str, u32); 6] = [
    ("hour", 1),
    ("day", 24),
    ("week", 7 * 24),
    ("month", HOURS_OF_MONTH),
    ("quarter", 3 * HOURS_OF_MONTH),
    ("year", 12 * HOURS_OF_MONTH),
];
/// The parts into which a [`Frequency`] divides one occurrence. A scenario has no floats, because it is `Eq`.
const PARTS: f64 = 1e12;
/// The highest frequency, which is more than once in three seconds.
const MOST_PER_MONTH: f64 = 1e6;

/// How often something occurs. It may be never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Frequency {
    parts_per_month: u64,
}

impl Frequency {
    /// The mean number of occurrences in a [`MONTH`].
    pub fn per_month(self) -> f64 {
        self.parts_per_month as f64 / PARTS
    }
}

string_value! {
    Frequency, "a frequency, such as \"2/month\"", parse, |frequency: &Frequency| format!("{}/month", frequency.per_month());
}

/// Parses `2/month`, `0.5 per week` or `1/3 years`.
fn parse(text: &str) -> Result<Frequency, FrequencyError> {
    let (times, period) = text.split_once('/').or_else(|| text.split_once(" per ")).ok_or(FrequencyError::NoPeriod)?;
    let period = period.trim();
    let (periods, unit) = period.split_at(period.find(char::is_alphabetic).ok_or(FrequencyError::NoPeriod)?);
    let periods = if periods.is_empty() { 1.0 } else { number(periods)? };
    if periods == 0.0 {
        return Err(FrequencyError::NoPeriod);
    }
    let singular = unit.strip_suffix('s').unwrap_or(unit);
    let known = UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(singular));
    let (_, hours) = known.ok_or_else(|| FrequencyError::UnknownUnit(unit.to_owned()))?;

    let per_month = number(times)? * f64::from(HOURS_OF_MONTH) / (periods * f64::from(*hours));
    if per_month > MOST_PER_MONTH {
        return Err(FrequencyError::TooOften);
    }
    Ok(Frequency { parts_per_month: (per_month * PARTS).round() as u64 })
}

/// Parses a finite number that is not negative.
fn number(text: &str) -> Result<f64, FrequencyError> {
    let parsed = text.trim().parse::<f64>().ok();
    let valid = parsed.filter(|number| number.is_finite() && *number >= 0.0);
    valid.ok_or_else(|| FrequencyError::NoNumber(text.trim().to_owned()))
}

/// Why a text is no frequency.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum FrequencyError {
    #[error("`{0}` is no number of 0 or more, such as 2 or 0.5")]
    NoNumber(String),
    #[error("a frequency is a number and a time, such as \"2/month\" or \"1/3 years\"")]
    NoPeriod,
    #[error("more than a million times in a month")]
    TooOften,
    #[error("unknown unit `{0}`; units are hour, day, week, month, quarter and year")]
    UnknownUnit(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequencies_are_read_as_typed() {
        for (text, per_month) in [
            ("2/month", 2.0),
            ("1 / day", 30.0),
            ("7 per week", 30.0),
            ("6/year", 0.5),
            ("1.5/2 Quarters", 0.25),
            ("0/day", 0.0),
        ] {
            assert_eq!(parse(text).map(Frequency::per_month), Ok(per_month), "{text}");
        }
        for text in ["2", "monthly", "-1/day", "nan/day", "1/0 days", "1/m", "1/", "/day", "1e9/day"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
