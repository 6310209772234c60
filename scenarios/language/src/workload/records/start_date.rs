//! `date` of `[serve]`.

use std::fmt;

use jiff::Timestamp;
use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Time;

use super::times::Spelling;
use crate::syntax::keys::{Context, Value};
use crate::syntax::units::quote;

/// 1 January 1971, in milliseconds. A fault may set a clock back.
const EARLIEST: i64 = 365 * 86_400_000;

/// What the clocks show at the start of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartDate(Timestamp);

impl StartDate {
    /// The present time of this computer.
    pub fn now() -> StartDate {
        StartDate::from_millis(Timestamp::now().as_millisecond())
    }

    /// So many milliseconds after the Unix epoch.
    pub fn from_millis(millis: i64) -> StartDate {
        StartDate(Timestamp::from_millisecond(millis.max(0)).unwrap_or_default())
    }

    /// The time since the Unix epoch.
    pub fn time(self) -> Time {
        Time::from_millis(self.0.as_millisecond().unsigned_abs())
    }
}

impl fmt::Display for StartDate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Value for StartDate {
    const FORM: &'static str = "a date, such as \"2026-03-02\" or \"2026-03-02T10:15:00Z\", or \"now\"";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<StartDate> {
        let text = match value.get_ref() {
            DeValue::Datetime(date) => date.to_string(),
            _ => String::read(cx, path, value)?,
        };
        // One date cannot show whether 03/02 is in March or February, so that spelling is refused. So is a year after 2199.
        let order_of_day_and_month = None;
        let parse = |text: &str| Spelling::Common(order_of_day_and_month).parse(text);
        match parse(&text).or_else(|_| parse(&format!("{text} 00:00"))) {
            _ if text == "now" => Some(StartDate::now()),
            Ok(millis @ EARLIEST..) => Some(StartDate::from_millis(millis)),
            _ => {
                cx.error(value.span(), "this is no date from 1971 to 2199", format!("write {}", StartDate::FORM));
                None
            }
        }
    }

    fn write(&self) -> Option<String> {
        Some(quote(&self.to_string()))
    }
}
