//! Compares what a command has sent with what its topics hold.

use std::collections::BTreeMap;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_explain::remedy::Remedy;
use tribunal_protocol::ErrorCode;
use tribunal_records::{Batch, Record};

use super::super::reader::Topic;
use crate::transcript::attempts::{Attempt, RecordLog, Transaction};

#[derive(Default)]
pub(super) struct Sends {
    /// The number of stored records in each topic that a Produce has named.
    pub(super) counts: BTreeMap<String, u32>,
    pub(super) repeated: usize,
    pub(super) overtaken: usize,
    pub(super) beyond_sends: usize,
    /// The topics that have a record twice.
    pub(super) with_repeats: SortedSet<String>,
    /// The topics with a record whose last attempt has failed, whether it is stored or not.
    pub(super) unacknowledged: SortedSet<String>,
    /// The topics with a record whose last attempt was in an aborted transaction.
    pub(super) aborted: SortedSet<String>,
    /// One of each topic: the first that was acknowledged, or else the first.
    pub(super) given_up: Vec<GivenUp>,
}

/// A record that was sent, is not stored, and was not sent again.
pub(super) struct GivenUp {
    pub(super) topic: String,
    /// What has happened to it, in words.
    pub(super) what: String,
    /// Whether its client has reported a success, as it always does with `acks=0`.
    pub(super) was_acknowledged: bool,
    /// Whether a later record has the same key.
    pub(super) is_superseded: bool,
    /// Whether its client would not have retried it, however long the command had run.
    pub(super) is_final: bool,
    pub(super) is_idempotent: bool,
    pub(super) remedy: Remedy,
}

/// A client's own retry has the same timestamp, and a program's has another.
type Identity<'r> = (i64, Option<&'r [u8]>, Option<&'r [u8]>);

fn identity(record: &Record) -> Identity<'_> {
    (record.timestamp, record.key.as_deref(), record.value.as_deref())
}

fn records(batch: &Batch) -> impl Iterator<Item = Record> {
    batch.decompressed_records().into_iter().flatten().map_while(Result::ok)
}

fn is_acknowledged(attempt: Attempt) -> bool {
    attempt.response == Some(ErrorCode::None)
        && matches!(attempt.transaction, Transaction::Committed | Transaction::Outside)
}

impl Sends {
    /// `stored` has the records of a topic that could be read. For the others, each send counts that the broker has not refused.
    pub(super) fn of<'t>(log: &RecordLog, stored: impl Fn(&str) -> Option<&'t Topic>) -> Sends {
        let mut all = Sends::default();
        for topic in log.written_topics() {
            let sent = log.sent_to(topic).flat_map(|(batch, attempt)| records(batch).map(move |one| (one, attempt)));
            let sent = Vec::from_iter(sent);
            let of_requests = Topic::from([(0, probably_stored(log, topic))]);
            all.add(topic, &sent, stored(topic).unwrap_or(&of_requests));
        }
        all
    }

    fn add(&mut self, topic: &str, sent: &[(Record, Attempt)], stored: &Topic) {
        self.count(topic, sent, stored);
        self.note_failed_sends(topic, sent);
        self.given_up.extend(first_lost(sent, stored).map(|place| GivenUp::of(topic, sent, place)));
    }

    fn count(&mut self, topic: &str, sent: &[(Record, Attempt)], stored: &Topic) {
        let mut first_sent = SortedMap::new();
        let mut first_with_contents = SortedMap::new();
        for (place, (record, _)) in sent.iter().enumerate() {
            first_sent.entry(identity(record)).or_insert(place);
            first_with_contents.entry(contents(record)).or_insert(place);
        }
        let mut copies = SortedMap::<_, usize>::new();
        for record in stored.values().flatten() {
            *copies.entry(contents(record)).or_default() += 1;
        }
        // A client may give a retried record a new timestamp, so contents that are stored once identify their record.
        let place_of = |record| match copies[&contents(record)] {
            1 => first_with_contents.get(&contents(record)),
            _ => first_sent.get(&identity(record)),
        };
        for partition in stored.values() {
            let mut latest = 0;
            for &place in partition.iter().filter_map(place_of) {
                self.overtaken += usize::from(place < latest);
                latest = latest.max(place);
            }
        }
        let records: usize = stored.values().map(Vec::len).sum();
        self.counts.insert(topic.to_owned(), records as u32);
        self.repeated += records - copies.len();
        self.beyond_sends += records.saturating_sub(first_sent.len());
        if records > first_sent.len() {
            self.with_repeats.insert(topic.to_owned());
        }
    }

    /// A later attempt with the same contents, by the client or by the program, replaces an earlier one.
    fn note_failed_sends(&mut self, topic: &str, sent: &[(Record, Attempt)]) {
        let last_attempts = SortedMap::from_iter(sent.iter().map(|(record, attempt)| (contents(record), *attempt)));
        for attempt in last_attempts.into_values() {
            if is_withdrawn(attempt) {
                self.aborted.insert(topic.to_owned());
            } else if !is_reported_as_sent(attempt) {
                self.unacknowledged.insert(topic.to_owned());
            }
        }
    }
}

fn contents(record: &Record) -> (Option<&[u8]>, Option<&[u8]>) {
    (record.key.as_deref(), record.value.as_deref())
}

fn is_reported_as_sent(attempt: Attempt) -> bool {
    attempt.acks == 0 || is_acknowledged(attempt)
}

/// An abort is the program's own decision, unless a send of its transaction has failed.
fn is_withdrawn(attempt: Attempt) -> bool {
    attempt.transaction == Transaction::Aborted && attempt.response == Some(ErrorCode::None)
}

/// The place of a record's last attempt, if the record is not stored. One that its client has reported as sent comes first.
fn first_lost(sent: &[(Record, Attempt)], stored: &Topic) -> Option<usize> {
    let stored_identities = SortedSet::from_iter(stored.values().flatten().map(identity));
    let stored_contents = SortedSet::from_iter(stored.values().flatten().map(contents));
    let last_attempts =
        SortedMap::from_iter(sent.iter().enumerate().map(|(place, (record, _))| (identity(record), place)));
    let is_lost = |place: &usize| {
        let (record, attempt) = &sent[*place];
        // A broker may give a record its own timestamp.
        let is_stored = if is_reported_as_sent(*attempt) {
            stored_contents.contains(&contents(record))
        } else {
            stored_identities.contains(&identity(record))
        };
        !is_stored && !is_withdrawn(*attempt)
    };
    let lost = SortedSet::from_iter(last_attempts.into_values().filter(is_lost));
    let first_reported = lost.iter().find(|place| is_reported_as_sent(sent[**place].1));
    first_reported.or(lost.first()).copied()
}

impl GivenUp {
    fn of(topic: &str, sent: &[(Record, Attempt)], place: usize) -> GivenUp {
        let (record, attempt) = &sent[place];
        let fate = match attempt.response {
            Some(ErrorCode::None) if is_acknowledged(*attempt) => "was acknowledged, and is gone".to_owned(),
            Some(ErrorCode::None) => "is in a transaction that has not committed".to_owned(),
            Some(error) => format!("was refused with {}, and was not sent again", error.name()),
            None if attempt.acks == 0 => "has not arrived, which acks=0 does not show".to_owned(),
            None => "got no response, and was not sent again".to_owned(),
        };
        let text = String::from_utf8_lossy(record.value.as_deref().or(record.key.as_deref()).unwrap_or_default());
        let what = format!("the record {:?} {fate}", String::from_iter(text.chars().take(40)));
        let is_final = attempt.acks == 0
            || attempt.response.is_some_and(|error| !error.is_retriable())
            || sent[place + 1..].iter().any(|(_, later)| is_acknowledged(*later));
        let remedy = match attempt.acks {
            0 => Remedy::AcksAllForNone,
            1 if is_acknowledged(*attempt) => Remedy::AcksAllForLeader,
            _ => Remedy::CheckSends,
        };

        let is_superseded = record.key.is_some() && sent[place + 1..].iter().any(|(later, _)| later.key == record.key);
        let is_idempotent = attempt.sequence.is_some();
        let was_acknowledged = is_reported_as_sent(*attempt);
        GivenUp { topic: topic.to_owned(), what, was_acknowledged, is_superseded, is_final, is_idempotent, remedy }
    }
}

fn probably_stored(log: &RecordLog, topic: &str) -> Vec<Record> {
    use ErrorCode::{NotEnoughReplicasAfterAppend, RequestTimedOut};
    let mut seen = SortedSet::new();
    let kept = log.sent_to(topic).filter(|(batch, attempt)| {
        matches!(attempt.response, None | Some(ErrorCode::None | NotEnoughReplicasAfterAppend | RequestTimedOut))
            && attempt.transaction != Transaction::Aborted
            && attempt.sequence.is_none_or(|sequence| seen.insert((sequence, batch.header.crc)))
    });
    kept.flat_map(|(batch, _)| records(batch)).collect()
}
