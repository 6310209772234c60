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
            [b' ' | b'\t', b' ', ..] | [b'\t', ..] => return None,
            // librdkafka prints syslog's numbers.
            [b'%', b'0'..=b'3', b'|', ..] => return Some(LogLevel::Error),
            [b'%', b'4', b'|', ..] => return Some(LogLevel::Warning),
            [b'%', b'5'..=b'7', b'|', ..] => return Some(LogLevel::Info),
            _ => {}
        }
        let mut is_announced = true;
        let words = head.split(|one: char| !one.is_ascii_alphanumeric() && one != '_').filter(|word| !word.is_empty());
        let named = words.into_iter().find_map(|word| {
            let may_be_lower = std::mem::replace(&mut is_announced, ["level", "lvl", "severity"].contains(&word));
            let is_numbered = head.starts_with("{\"level\"") && may_be_lower;
            match &*if may_be_lower || head.contains(&format!("[{word}]")) {
                word.to_ascii_uppercase()
            } else {
                word.to_owned()
            } {
                "DBG" | "DEBUG" | "TRACE" => Some(LogLevel::Debug),
                "INF" | "INFO" | "LOG" | "NOTICE" => Some(LogLevel::Info),
                "WARN" | "WARNING" | "WRN" => Some(LogLevel::Warning),
                "CRITICAL" | "ERR" | "ERROR" | "FATAL" | "PANIC" | "SEVERE" => Some(LogLevel::Error),
                "40" if is_numbered => Some(LogLevel::Warning),
                "50" | "60" if is_numbered => Some(LogLevel::Error),
                _ => None,
            }
        });
        let class = head.split_once(':').map(|(class, _)| class).filter(|class| !class.contains(' '));
        let is_exception = head.starts_with("Exception in thread")
            || class.is_some_and(|class| ["Error", "Exception", ".errors."].iter().any(|word| class.contains(word)));
        named.or(is_exception.then_some(LogLevel::Error))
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
