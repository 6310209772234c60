//! `[[workload]]` with `kind = "listener"`: a group whose application fails at some records.

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;
use tribunal_patterns::{BackOff, DeadLetters, RetryTopics};

use super::keys::{Context, Keys, Value, Visitor};
use super::units::{quote, read_int, read_str, read_word, word_value};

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
    /// What happens to a record after the last attempt.
    pub recovery: Recovery,
    /// The number of attempts after the first.
    pub retries: u32,
    /// The wait before the second attempt. It doubles with each further one.
    pub backoff: Span,
    /// The longest wait.
    pub backoff_max: Span,
    /// With [`Recovery::InOrder`]: whether a member that gets a partition first processes its dead letters.
    pub replay: bool,
}

/// How often the handler fails at a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Failures {
    /// At each attempt.
    Always,
    /// At so many first attempts.
    Times(u32),
}

/// What happens to a record after the last attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Recovery {
    /// It becomes a dead letter.
    #[default]
    DeadLetters,
    /// It becomes a dead letter, and later records with its key do too.
    InOrder,
    /// Each attempt after the first is made in a retry topic, which delays no other record.
    RetryTopics,
}

impl Default for Listener {
    fn default() -> Listener {
        Listener {
            fail_percent: 10,
            fail_every: None,
            fail_keys: Vec::new(),
            failures: Failures::Times(1),
            fatal_percent: 0,
            recovery: Recovery::DeadLetters,
            retries: 2,
            backoff: Span::from_millis(100),
            backoff_max: Span::from_secs(1),
            replay: false,
        }
    }
}

impl Listener {
    /// The waits between attempts.
    pub fn back_off(&self) -> BackOff {
        BackOff::exponential(self.backoff, 200, self.backoff_max, self.retries)
    }

    /// The chain of retry topics, each with this number of partitions.
    pub fn retry_topics(&self, partitions: u32) -> RetryTopics {
        let dead_letters = DeadLetters::new(partitions as i32);
        RetryTopics { dead_letters, ..RetryTopics::new(self.back_off()) }
    }

    /// The topics that the records of a topic may go to, with the dead letters last.
    pub fn next_topics(&self, topic: &str) -> Vec<String> {
        match self.recovery {
            Recovery::DeadLetters | Recovery::InOrder => vec![DeadLetters::new(1).topic(topic).into()],
            Recovery::RetryTopics => self.retry_topics(1).topics(topic).into_iter().map(String::from).collect(),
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
            "recovery",
            "After the last attempt: \"dead-letters\" to <topic>-dlt, \"in-order\" (later records with the key follow), or \"retry-topics\" (each attempt in a topic of its own: <topic>-retry-100, and so on).",
            &mut self.recovery,
        );
        v.key("retries", "Number of attempts after the first.", &mut self.retries);
        v.key("backoff", "Wait before the second attempt; it doubles with each further one.", &mut self.backoff);
        v.key("backoff_max", "Longest wait between attempts.", &mut self.backoff_max);
        v.key(
            "replay",
            "With recovery \"in-order\": a member that gets a partition first processes its dead letters.",
            &mut self.replay,
        );
    }
}

word_value! {
    Recovery, "\"dead-letters\", \"in-order\" or \"retry-topics\"", {
        "dead-letters" => Recovery::DeadLetters,
        "in-order" => Recovery::InOrder,
        "retry-topics" => Recovery::RetryTopics,
    };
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
