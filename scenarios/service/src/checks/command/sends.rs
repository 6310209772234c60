//! Compares what a command has sent with what its topics hold.

use std::collections::BTreeMap;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_protocol::ErrorCode;
use tribunal_records::{Batch, Record};
use tribunal_world::remedy::Remedy;

use super::super::reader::Topic;
use crate::transcript::attempts::{Attempt, RecordLog, Transaction};

#[derive(Default)]
pub(super) struct Sends {
    /// The number of stored records in each topic that a Produce has named.
    pub(super) counts: BTreeMap<String, u32>,
    pub(super) repeated: usize,
    pub(super) overtaken: usize,
    /// The first of each topic.
    pub(super) given_up: Vec<GivenUp>,
}

/// A record that was sent, is not stored, and was not sent again.
pub(super) struct GivenUp {
    pub(super) topic: String,
    /// What has happened to it, in words.
    pub(super) what: String,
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
        let mut first_sent = SortedMap::new();
        for (place, (record, _)) in sent.iter().enumerate() {
            first_sent.entry(identity(record)).or_insert(place);
        }
        let (mut copies, mut contents) = (SortedMap::<_, usize>::new(), SortedSet::new());
        for partition in stored.values() {
            let mut latest = 0;
            for record in partition {
                *self.counts.entry(topic.to_owned()).or_default() += 1;
                *copies.entry(identity(record)).or_default() += 1;
                self.repeated += usize::from(!contents.insert((&record.key, &record.value)));
                let place = first_sent.get(&identity(record)).copied().unwrap_or(latest);
                self.overtaken += usize::from(place < latest);
                latest = latest.max(place);
            }
        }
        self.counts.entry(topic.to_owned()).or_default();
        let is_lost = |(place, (record, attempt)): &(usize, &(Record, Attempt))| {
            let is_last = sent[place + 1..].iter().all(|(later, _)| identity(later) != identity(record));
            let is_stored = match is_acknowledged(*attempt) {
                true => contents.contains(&(&record.key, &record.value)),
                false => copies.contains_key(&identity(record)),
            };
            // An abort is the program's own decision, unless a send of its transaction has failed.
            let is_withdrawn = attempt.transaction == Transaction::Aborted && attempt.response == Some(ErrorCode::None);
            !is_stored && !is_withdrawn && is_last
        };
        let Some((place, (record, attempt))) = sent.iter().enumerate().find(is_lost) else { return };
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
        self.given_up.push(GivenUp {
            topic: topic.to_owned(),
            what,
            is_final,
            remedy,
            is_idempotent: attempt.sequence.is_some(),
        });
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
