//! What a simulated command has stored in databases and other servers, and the calls to them that have failed.

use std::collections::BTreeMap;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_hosts::HostEvents;
use tribunal_process::Activity;
use tribunal_sim::stable_hash;

use super::calls::{Call, Fate, Kind, Outcome, Purpose, decode};

const SHORTEST_WORD: usize = 4;

#[derive(Default)]
pub(crate) struct Writes {
    /// The number of changed rows or keys by request, such as `INSERT INTO orders`.
    pub(crate) counts: BTreeMap<String, u32>,
    pub(crate) failures: Vec<FailedCall>,
    /// The hashes of the SQL statements that have changed rows.
    pub(crate) statements: SortedSet<String>,
}

pub(crate) struct FailedCall {
    /// Such as `INSERT INTO orders`.
    pub(crate) name: String,
    pub(crate) error: String,
    /// The topic and offset of a later commit that has passed every record that was fetched before.
    pub(crate) passed_by: Option<(String, i64)>,
}

/// With `may_be_applied`, a request without a reply counts as stored.
pub(crate) fn of(activities: Vec<Activity>, may_be_applied: bool) -> Writes {
    let (calls, mut writes) = (decode(activities, &HostEvents::default(), f64::MAX), Writes::default());
    for (place, call) in calls.iter().enumerate().filter(|(_, call)| call.peer != "Kafka") {
        if let Some(request) = call.request().filter(|own| own.purpose == Purpose::Change && !own.name.is_empty()) {
            let is_kept =
                request.fate == Fate::Stored || request.fate == Fate::Unknown && may_be_applied && !call.is_refused();
            let rows = if is_kept { request.rows.unwrap_or(1) as u32 } else { 0 };
            *writes.counts.entry(request.name.clone()).or_default() += rows;
            // Only the reply to SQL has a number of rows.
            if request.rows.is_some() && rows > 0 {
                writes.statements.insert(hash_of_statement(&call.sent));
            }
        }
        if let (Outcome::Failed(error), Some(_)) = (&call.outcome, call.connection) {
            let what = call.request().map(|request| &*request.name).filter(|name| !name.is_empty());
            writes.failures.push(FailedCall {
                name: what.map_or_else(|| format!("a call to {}", call.peer), str::to_owned),
                error: error.clone(),
                passed_by: commit_past(calls.split_at(place)),
            });
        }
    }
    writes
}

/// Hashes the words of a statement and of its parameters. Those with digits are times and ids, and binary values have short ones.
fn hash_of_statement(sent: &[u8]) -> String {
    let words = sent.split(|byte| !byte.is_ascii_alphanumeric() && *byte != b'-');
    let stable = words.filter(|word| word.len() >= SHORTEST_WORD && word.iter().all(u8::is_ascii_alphabetic));
    format!("{:08x}", stable_hash(&SortedSet::from_iter(stable)) as u32)
}

fn commit_past((before, after): (&[Call], &[Call])) -> Option<(String, i64)> {
    let mut open = SortedMap::new();
    for call in before.iter().filter(|call| call.is_done()) {
        match &call.kind {
            Kind::Fetch { partition, offsets, .. } if !offsets.is_empty() => _ = open.insert(partition, offsets.end),
            _ => {}
        }
    }
    after.iter().filter(|call| call.is_done()).find_map(|call| match &call.kind {
        Kind::Commit { partition, offset, .. } if open.get(partition).is_some_and(|end| offset >= end) => {
            Some((partition.0.clone(), *offset))
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::hash_of_statement;

    #[test]
    fn a_statement_is_known_by_its_words_and_not_by_its_ids() {
        let update = |status: &str, id: &str| {
            hash_of_statement(format!("UPDATE outbox SET status = $1\0{status}\0{id}").as_bytes())
        };
        assert_eq!(update("SENT", "17"), update("SENT", "f315bab6-cafe-41a0"));
        assert_ne!(update("SENT", "17"), update("DEAD", "17"));
    }
}
