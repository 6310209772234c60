//! `[[workload]]` with `kind = "listener"`: a group whose application fails at some records.

use toml::Spanned;
use toml::de::DeValue;

use super::recovery::{ErrorHandler, Recovery, RetryTopics};
use crate::syntax::keys::{Context, Keys, Value, Visitor};
use crate::syntax::units::{read_int, read_word};

/// Keys that are often written beside the table that they belong to.
pub(crate) const OF_TABLES: &[(&str, &str)] = &[
    ("retries", "`retries` stands inside `error_handler = { … }` or `retry_topics = { … }`"),
    ("backoff", "`backoff` stands inside `error_handler = { … }` or `retry_topics = { … }`"),
    ("backoff_max", "`backoff_max` stands inside `error_handler = { … }` or `retry_topics = { … }`"),
    ("recovery", "say `error_handler = {}`, `error_handler = { in_order = true }` or `retry_topics = {}`"),
    ("replay", "`replay` stands inside `error_handler = { … }`"),
];

/// The records at which the application of a group fails, and what becomes of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// The share of records at which the handler fails, in percent.
    pub fail_percent: u32,
    /// It also fails at every so many records of a partition.
    pub fail_every: Option<u32>,
    /// It also fails at the records with these keys.
    pub fail_keys: Vec<String>,
    /// How often it fails at such a record.
    pub failures: Failures,
    /// The share of failures, in percent, that no other attempt can mend.
    pub fatal_percent: u32,
    /// The attempts in the partition, and the dead letters. With neither of the two tables, this one has its defaults.
    pub error_handler: Option<ErrorHandler>,
    /// The attempts in retry topics, and the dead letters.
    pub retry_topics: Option<RetryTopics>,
}

/// How often the handler fails at a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Failures {
    /// At each attempt.
    Always,
    /// At so many first attempts.
    Times(u32),
}

impl Default for Listener {
    fn default() -> Listener {
        Listener {
            fail_percent: 10,
            fail_every: None,
            fail_keys: Vec::new(),
            failures: Failures::Times(1),
            fatal_percent: 0,
            error_handler: None,
            retry_topics: None,
        }
    }
}

impl Listener {
    /// What becomes of a record that fails.
    pub fn recovery(&self) -> Recovery {
        match &self.retry_topics {
            Some(topics) => Recovery::RetryTopics(topics.clone()),
            None => Recovery::ErrorHandler(self.error_handler.clone().unwrap_or_default()),
        }
    }
}

impl Keys for Listener {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("fail_percent", "Share of records at which the handler fails, in percent.", &mut self.fail_percent);
        v.key(
            "fail_every",
            "It also fails at every nth offset of a partition: 7 means 6, 13, and so on.",
            &mut self.fail_every,
        );
        v.key("fail_keys", "It also fails at the records with these keys, such as [\"key-3\"].", &mut self.fail_keys);
        v.key("failures", "How often it fails at such a record, or \"always\".", &mut self.failures);
        v.key(
            "fatal_percent",
            "Share of these records, in percent, whose failure is fatal: they are not tried again.",
            &mut self.fatal_percent,
        );
        v.key(
            "error_handler",
            "A record is tried again while its partition is paused, and then becomes a dead letter. This is the default.",
            &mut self.error_handler,
        );
        v.key(
            "retry_topics",
            "Instead, each further attempt is made in a retry topic, so that no other record waits.",
            &mut self.retry_topics,
        );
    }
}

impl Value for Failures {
    const FORM: &'static str = "a number of failures, or \"always\"";
    fn read(cx: &mut Context, _: &str, value: &Spanned<DeValue<'_>>) -> Option<Failures> {
        if value.get_ref().is_integer() {
            return read_int(cx, value, Self::FORM, 1..=1_000_000).map(|n| Failures::Times(n as u32));
        }
        read_word(cx, value, Self::FORM, "always").then_some(Failures::Always)
    }
    fn write(&self) -> Option<String> {
        Some(match self {
            Failures::Always => "\"always\"".into(),
            Failures::Times(n) => n.to_string(),
        })
    }
}
