//! `error_handler = { … }` and `retry_topics = { … }` of a listener: what becomes of a record that fails.

use tribunal_patterns::{DeadLetters, Suffixes};

use super::retries::Retries;
use crate::syntax::keys::{defaults, tables};
use crate::syntax::units::word_value;

/// What becomes of a record at which the handler fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// It is tried again in its partition.
    ErrorHandler(ErrorHandler),
    /// It is tried again in other topics, so that it delays no other record.
    RetryTopics(RetryTopics),
}

/// A record is tried again while its partition is paused, and then becomes a dead letter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorHandler {
    /// The attempts.
    pub retries: Retries,
    /// What the name of the topic of dead letters has after that of the record's topic.
    pub dlt_suffix: String,
    /// Whether later records with the key of a dead letter become dead letters too.
    pub in_order: bool,
    /// With `in_order`: whether a member that gets a partition first processes its dead letters.
    pub replay: bool,
}

/// Each attempt after the first is made in a retry topic, and then the record becomes a dead letter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetryTopics {
    /// The attempts.
    pub retries: Retries,
    /// What the names of retry topics have after that of the record's topic.
    pub suffix: String,
    /// What follows the suffix.
    pub named_by: Suffixes,
    /// Whether equal waits share one topic.
    pub reuse: bool,
    /// What the name of the topic of dead letters has after that of the record's topic.
    pub dlt_suffix: String,
}

impl Recovery {
    /// The attempts.
    pub fn retries(&self) -> Retries {
        let (Recovery::ErrorHandler(ErrorHandler { retries, .. }) | Recovery::RetryTopics(RetryTopics { retries, .. })) =
            self;
        *retries
    }

    /// Whether later records with the key of a dead letter become dead letters too.
    pub fn is_in_order(&self) -> bool {
        matches!(self, Recovery::ErrorHandler(ErrorHandler { in_order: true, .. }))
    }

    /// The pattern, if each topic that records go to has this number of partitions.
    pub fn pattern(&self, partitions: u32) -> tribunal_patterns::Recovery {
        use tribunal_patterns::Recovery as Pattern;
        let letters = |suffix: &str| DeadLetters { suffix: suffix.into(), partitions: partitions as i32 };
        match self {
            Recovery::ErrorHandler(ErrorHandler { dlt_suffix, in_order: true, replay, .. }) => {
                Pattern::InOrder { dead_letters: letters(dlt_suffix), replay: *replay }
            }
            Recovery::ErrorHandler(handler) => Pattern::DeadLetter(letters(&handler.dlt_suffix)),
            Recovery::RetryTopics(topics) => Pattern::RetryTopics(tribunal_patterns::RetryTopics {
                back_off: topics.retries.back_off(),
                suffix: topics.suffix.as_str().into(),
                suffixes: topics.named_by,
                reuse: topics.reuse,
                dead_letters: letters(&topics.dlt_suffix),
            }),
        }
    }

    /// The topics that the records of a topic may go to, with the dead letters last.
    pub fn next_topics(&self, topic: &str) -> Vec<String> {
        use tribunal_patterns::Recovery as Pattern;
        match self.pattern(1) {
            Pattern::DeadLetter(dead_letters) | Pattern::InOrder { dead_letters, .. } => {
                vec![dead_letters.topic(topic).into()]
            }
            Pattern::RetryTopics(topics) => topics.topics(topic).into_iter().map(String::from).collect(),
        }
    }
}

const DLT_SUFFIX: &str =
    "Dead letters go to the topic with this after its name; older versions of Spring have \".DLT\".";

defaults! {
    ErrorHandler ErrorHandler { retries: Retries::default(), dlt_suffix: "-dlt".into(), in_order: false, replay: false };
    RetryTopics RetryTopics {
        retries: Retries::default(),
        suffix: "-retry".into(),
        named_by: Suffixes::Delay,
        reuse: true,
        dlt_suffix: "-dlt".into(),
    };
}

tables! {
    ErrorHandler, "a table such as { retries = 2, backoff = \"100ms\" }", |this, v| {
        this.retries.keys(v);
        v.key("dlt_suffix", DLT_SUFFIX, &mut this.dlt_suffix);
        v.key("in_order", "Whether later records with the key of a dead letter become dead letters too.", &mut this.in_order);
        v.key("replay", "With `in_order`: a member that gets a partition first processes its dead letters.", &mut this.replay);
    };
    RetryTopics, "a table such as { retries = 2, backoff = \"1s\", backoff_max = \"2s\" }", |this, v| {
        this.retries.keys(v);
        v.key("suffix", "Retry topics have this after the topic's name.", &mut this.suffix);
        v.key("named_by", "What follows it: the \"delay\" (orders-retry-100) or an \"index\" (orders-retry-0).", &mut this.named_by);
        v.key("reuse", "Whether equal waits share a topic; with multiplier = 1 there is only orders-retry.", &mut this.reuse);
        v.key("dlt_suffix", DLT_SUFFIX, &mut this.dlt_suffix);
    };
}

word_value! {
    Suffixes, "\"delay\" or \"index\"", { "delay" => Suffixes::Delay, "index" => Suffixes::Index };
}
