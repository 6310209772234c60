//! The rows whose events the clients' history shows.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{Span, Time};

use super::{Excuse, Excused};
use crate::Property::{self, *};
use crate::{History, Kept, Names, OpKind, Violation};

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

/// The lowest offset that the truncation behind a `lost-write` can have removed. It follows the last record that was acknowledged
/// earlier and is not lost.
pub(crate) fn truncated_from(history: &History, lost: &Violation) -> Option<(TopicIdPartition, i64)> {
    let id = lost.partition?;
    let first = lost.subjects.iter().filter_map(|subject| Some(subject.records?.1)).min().unwrap_or(0);
    let kept = history.ops().iter().filter(|op| op.at < lost.at).filter_map(|op| match op.kind {
        OpKind::Acknowledged { partition, offset, .. } if offset < first && history.partition(partition) == id => {
            Some(offset)
        }
        _ => None,
    });
    Some((id, kept.max().map_or(0, |last| last + 1)))
}

/// The anomalies among `all` that are not `left` once the offsets of partitions with a lost write may be used again.
pub(crate) fn excuse_truncated(all: &[Violation], left: &[Violation], names: &Names) -> Vec<Excused> {
    let is_gone =
        |one: &&Violation| left.iter().all(|other| (other.property, other.partition) != (one.property, one.partition));
    let excuse = |one: &Violation| {
        let partition = one.partition.map_or("a partition".to_owned(), |id| names.of_partition(id));
        Excuse::TruncatedLog.applies(one.property, format!("{partition} has lost a write"))
    };
    all.iter().filter(is_gone).map(excuse).collect()
}
