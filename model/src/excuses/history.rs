//! The rows whose events the clients' history shows.

use tribunal_contract::{Span, Time};

use super::{Excuse, Excused, Excuses, Record};
use crate::Property::{self, *};
use crate::{Kept, Names};

/// The properties that a part of a history decides without final reads. `deleted-topic` does not cover their anomalies from
/// before the deletion.
pub(crate) const DECIDED_EARLY: [Property; 15] = [
    AbortedRead,
    AttemptsBounded,
    Duplicate,
    InconsistentOffsets,
    IntNonmonotonicPoll,
    IntNonmonotonicSend,
    IntPollSkip,
    NonmonotonicPoll,
    NonmonotonicSend,
    OffsetLookup,
    PollSkip,
    PrecommittedRead,
    RetainedAsSet,
    RetryDelayed,
    SendOrder,
];

/// A record that is repeated or out of order.
#[derive(Clone, Copy)]
pub(crate) struct Append {
    pub(crate) offset: i64,
    /// Whether its leader had rightly forgotten its producer.
    pub(crate) is_taken_again: bool,
    /// Whether its topic has replaced a deleted one.
    pub(crate) is_in_new_topic: bool,
    /// When it was sent, and when its producer had the first acknowledgement from that topic. `None` if it has none itself.
    pub(crate) sent_and_known: Option<(Time, Time)>,
}

impl Append {
    pub(crate) fn excuse(self, property: Property, partition: impl FnOnce() -> String) -> Option<Excused> {
        let (rule, event) = match () {
            () if self.is_taken_again => (Excuse::ForgottenProducer, "by a leader that no longer knows its producer"),
            () if self.is_in_new_topic && self.sent_and_known.is_none_or(|(sent, known)| sent <= known) => {
                (Excuse::RecreatedTopic, "before the new topic has acknowledged anything")
            }
            () => return None,
        };
        Some(rule.applies(property, format!("{}: offset {} is appended {event}", partition(), self.offset)))
    }
}

/// A consumer's first position in a partition is wrong. In a new topic it asks later, for a later time. And ListOffsets names no
/// topic id, so a broker that lags behind answers for the deleted topic. A consumer that `starts_over` needs no lookup.
pub(crate) fn excuse_first_position(partition: &str, is_in_new_topic: bool, starts_over: bool) -> Option<Excused> {
    (is_in_new_topic && !starts_over)
        .then(|| Excuse::RecreatedTopic.applies(OffsetLookup, format!("{partition} was deleted and created again")))
}

/// A polled log has had at most `size` bytes. If that reaches `retention.bytes`, its young records may be gone.
pub(crate) fn excuse_deletions(partition: &str, size: u64, kept: Kept) -> Option<Excused> {
    (size >= kept.bytes?).then(|| {
        Excuse::UnknownSegments.applies(RetainedAsSet, format!("{partition} may have reached retention.bytes"))
    })
}

/// A polled log still has a record of this age, which may share its segment with a younger one.
pub(crate) fn excuse_old_record(partition: &str, age: Span, kept: Kept) -> Option<Excused> {
    (age > kept.oldest?).then(|| {
        let event = format!("{partition} still has a record that is older than retention.ms");
        Excuse::UnknownSegments.applies(RetainedAsSet, event)
    })
}

/// `truncated-log`: the record `is_lost` by the history, or an unclean leader has lacked it. Deleted records show only that.
pub(crate) fn excuse_truncated(
    property: Property,
    record: &Record,
    is_lost: bool,
    excuses: Option<&Excuses>,
    names: &Names,
) -> Option<Excused> {
    let lost = is_lost.then(|| format!("{} has lost a write", names.of_partition(record.partition)));
    let event = lost.or_else(|| excuses?.losses.unclean(None, record, names))?;
    Some(Excuse::TruncatedLog.applies(property, event))
}
