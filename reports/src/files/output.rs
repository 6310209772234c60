//! `output.jsonl`: what the programs of a run printed.

use serde::{Deserialize, Serialize};

/// The name of the file in a run's folder.
pub(crate) const FILE: &str = "output.jsonl";

/// A line that a program printed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OutputLine {
    /// The time in simulated seconds since the workload's zero. Negative in the warm-up.
    pub time_s: f64,
    /// The process that printed it: `app billing/0`, `the command`.
    pub process: String,
    /// Whether it went to standard error. Otherwise it went to standard output.
    pub is_error: bool,
    /// The text as printed, with any escape sequences, and without the line break.
    pub text: String,
}

/// How grave a logger calls a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    /// Detail for developers.
    Debug,
    /// A report of normal operation.
    Info,
    /// A problem that the program can work around.
    Warning,
    /// A failure.
    Error,
}

/// A logger names the level within this many bytes.
const HEAD: usize = 160;

impl OutputLine {
    /// The level that the line names, in any of the usual formats. Many programs log everything to standard error, so that says nothing.
    pub fn level(&self) -> Option<LogLevel> {
        let head = crate::text::printable(&self.text[..self.text.floor_char_boundary(HEAD)]);
        match head.as_bytes() {
            // An indented line continues an earlier one, as in a stack trace.
            [b' ' | b'\t', b' ', ..] | [b'\t', ..] => None,
            // librdkafka prints syslog's numbers.
            [b'%', b'0'..=b'3', b'|', ..] => Some(LogLevel::Error),
            [b'%', b'4', b'|', ..] => Some(LogLevel::Warning),
            [b'%', b'5'..=b'7', b'|', ..] => Some(LogLevel::Info),
            _ => named_level(&head).or_else(|| is_exception(&head).then_some(LogLevel::Error)),
        }
    }

    /// Its text without escape sequences and control characters.
    pub fn plain_text(&self) -> String {
        crate::text::printable(&self.text)
    }

    /// A line that `process` printed at `time_s`.
    pub fn new(time_s: f64, process: impl Into<String>, is_error: bool, text: impl Into<String>) -> OutputLine {
        OutputLine { time_s, process: process.into(), is_error, text: text.into() }
    }
}

/// The first level that a word in the beginning of a line names.
///
/// A word in lower case may be ordinary text, so it counts only as the first word, after a key such as `level`, or in brackets.
fn named_level(head: &str) -> Option<LogLevel> {
    // JSON loggers such as pino give the level as a number.
    let has_numeric_levels = head.starts_with("{\"level\"");
    let words = head.split(|one: char| !one.is_ascii_alphanumeric() && one != '_').filter(|word| !word.is_empty());
    let mut is_level_expected = true;
    for word in words {
        let ignores_case = is_level_expected || head.contains(&format!("[{word}]"));
        let name = if ignores_case { word.to_ascii_uppercase() } else { word.to_owned() };
        let may_be_number = has_numeric_levels && is_level_expected;
        match name.as_str() {
            "DBG" | "DEBUG" | "TRACE" => return Some(LogLevel::Debug),
            "INF" | "INFO" | "LOG" | "NOTICE" => return Some(LogLevel::Info),
            "WARN" | "WARNING" | "WRN" => return Some(LogLevel::Warning),
            "CRITICAL" | "ERR" | "ERROR" | "FATAL" | "PANIC" | "SEVERE" => return Some(LogLevel::Error),
            "40" if may_be_number => return Some(LogLevel::Warning),
            "50" | "60" if may_be_number => return Some(LogLevel::Error),
            _ => {}
        }
        is_level_expected = ["level", "lvl", "severity"].contains(&word);
    }
    None
}

/// Whether a line begins with an exception, such as `ValueError: …`.
fn is_exception(head: &str) -> bool {
    if head.starts_with("Exception in thread") {
        return true;
    }
    let Some((class, _)) = head.split_once(':') else { return false };
    !class.contains(' ') && ["Error", "Exception", ".errors."].iter().any(|word| class.contains(word))
}
