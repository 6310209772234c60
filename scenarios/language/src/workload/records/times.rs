//! The timestamps of a CSV file, in the spellings of exports and spreadsheets. A time without an offset is in UTC.

use jiff::civil::{Date, Time};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::Offset;

/// The last millisecond of the year 2199. Later times are mistakes of unit.
const LAST_MILLIS: i64 = 7_258_118_399_999;

/// Numbers of ten digits are likely seconds, of the years 2001 to 2286. As milliseconds they would be in early 1970.
const LIKELY_SECONDS: std::ops::Range<i64> = 1_000_000_000..10_000_000_000;

const FORMS: &str =
    "milliseconds since 1970, a time such as 2026-03-02T10:15:23.412Z, or set `columns.timestamp_format`";

/// Dates that have one reading.
const DATES: [&str; 12] = [
    "%Y-%m-%d",
    "%Y/%m/%d",
    "%Y.%m.%d",
    "%d.%m.%Y",
    "%d %B %Y",
    "%d %b %Y",
    "%d-%b-%Y",
    "%B %d, %Y",
    "%b %d, %Y",
    "%b %d %Y",
    "%a, %d %b %Y",
    "%d/%b/%Y",
];
const DAY_FIRST: [&str; 2] = ["%d/%m/%Y", "%d-%m-%Y"];
const MONTH_FIRST: [&str; 2] = ["%m/%d/%Y", "%m-%d-%Y"];
const CLOCKS: [&str; 4] = ["%I:%M:%S%.f %p", "%I:%M %p", "%H:%M:%S%.f", "%H:%M"];

/// How a file spells its timestamps.
#[derive(Clone, Copy)]
pub(super) enum Spelling<'a> {
    /// A strptime format of the scenario.
    Given(&'a str),
    /// Any common one. The formats are for dates such as 03/02/2026, and none if no row tells the day from the month.
    Common(Option<[&'static str; 2]>),
}

impl Spelling<'_> {
    /// The spelling of a column. The first date with a day above 12 decides the order of day and month.
    pub(super) fn of(cells: impl Iterator<Item = String>) -> Spelling<'static> {
        let mut short = cells.filter(|cell| cell.trim().chars().take(3).any(|c| c == '/' || c == '-'));
        Spelling::Common(short.find_map(|cell| match [DAY_FIRST, MONTH_FIRST].map(|order| date(cell.trim(), &order)) {
            [Some(_), None] => Some(DAY_FIRST),
            [None, Some(_)] => Some(MONTH_FIRST),
            _ => None,
        }))
    }

    /// Milliseconds since the Unix epoch.
    pub(super) fn parse(self, text: &str) -> Result<i64, TimeError> {
        let text = text.trim();
        let millis = match (self, text.strip_suffix(".0").unwrap_or(text).parse::<i64>()) {
            (Spelling::Given(format), _) => given(format, text)?,
            (_, Ok(seconds)) if LIKELY_SECONDS.contains(&seconds) => {
                return Err(TimeError::LikelySeconds(seconds));
            }
            (_, Ok(millis)) => millis,
            (Spelling::Common(order), Err(_)) => common(order, text)?,
        };
        if (0..=LAST_MILLIS).contains(&millis) { Ok(millis) } else { Err(TimeError::OutOfRange) }
    }
}

fn given(format: &str, text: &str) -> Result<i64, jiff::Error> {
    let parsed = BrokenDownTime::parse(format, text)?;
    Ok(parsed.to_timestamp().or_else(|_| Offset::UTC.to_timestamp(parsed.to_datetime()?))?.as_millisecond())
}

fn common(order: Option<[&str; 2]>, text: &str) -> Result<i64, TimeError> {
    let found = match (date(text, &DATES), order) {
        (Some(found), _) => Some(found),
        (None, Some(order)) => date(text, &order),
        (None, None) if date(text, &DAY_FIRST) == date(text, &MONTH_FIRST) => date(text, &DAY_FIRST),
        (None, None) => return Err(TimeError::AmbiguousOrder),
    };
    let (date, rest) = found.ok_or(TimeError::UnknownForm)?;
    let (time, offset) = clock(rest.trim_start_matches(['T', 't', ' ', ',', ':'])).ok_or(TimeError::UnknownForm)?;
    Ok(offset.to_timestamp(date.to_datetime(time))?.as_millisecond())
}

/// The date at the start of a text, and the rest. A year has four digits.
fn date<'t>(text: &'t str, formats: &[&str]) -> Option<(Date, &'t str)> {
    formats.iter().find_map(|format| {
        let (parsed, length) = BrokenDownTime::parse_prefix(format, text).ok()?;
        Some((parsed.to_date().ok().filter(|date| date.year() >= 1000)?, text.get(length..)?))
    })
}

/// Parses a time of day and an optional zone, such as `10:15:23,4 PM +01:00`. An empty text is midnight in UTC.
fn clock(text: &str) -> Option<(Time, Offset)> {
    if text.is_empty() {
        return Some((Time::midnight(), Offset::UTC));
    }
    let text = text.to_ascii_uppercase().replace(',', ".").replace(['\u{a0}', '\u{202f}'], " ");
    // The first two formats need AM or PM.
    let formats = if text.contains('M') { &CLOCKS[..] } else { &CLOCKS[2..] };
    let (parsed, length) = formats.iter().find_map(|format| BrokenDownTime::parse_prefix(format, &text).ok())?;
    let offset = zone_offset(text.get(length..)?.trim())?;
    Some((parsed.to_time().ok()?, offset))
}

/// Parses a zone such as `Z`, `+01`, `+0100` or `+01:00`. An empty text is UTC.
fn zone_offset(zone: &str) -> Option<Offset> {
    if matches!(zone, "" | "Z" | "UTC" | "GMT") {
        return Some(Offset::UTC);
    }
    // The hours need both digits, or the padding would turn `+1` into `+1000`.
    if zone.len() < 3 {
        return None;
    }
    let with_minutes = format!("{:0<5}", zone.replace(':', ""));
    let offset = BrokenDownTime::parse("%z", with_minutes).ok()?.offset()?;
    // jiff accepts offsets of more than a day.
    let is_within_a_day = offset.seconds().abs() < 24 * 3600;
    is_within_a_day.then_some(offset)
}

/// Why a text is no timestamp.
#[derive(Debug, thiserror::Error)]
pub(super) enum TimeError {
    #[error("{0}")]
    Invalid(#[from] jiff::Error),
    #[error("{FORMS}")]
    UnknownForm,
    #[error("these are seconds, it seems: in milliseconds it is {0}000; or set `columns.timestamp_format = \"%s\"`")]
    LikelySeconds(i64),
    #[error(
        "ambiguous: no row tells the day from the month; set `columns.timestamp_format`, such as \"%d/%m/%Y %H:%M:%S\" or \"%m/%d/%Y %H:%M:%S\""
    )]
    AmbiguousOrder,
    #[error("from 1970 to 2199")]
    OutOfRange,
}
