//! What a simulated command has stored in databases and other servers, and the calls to them that have failed.

use std::collections::BTreeMap;

use tribunal_contract::SortedMap;
use tribunal_hosts::HostEvents;
use tribunal_process::Activity;

use super::calls::{Call, Fate, Kind, Outcome, Purpose, decode};

#[derive(Default)]
pub(crate) struct Writes {
    /// The number of changed rows or keys by request, such as `INSERT INTO orders`.
    pub(crate) counts: BTreeMap<String, u32>,
    pub(crate) failures: Vec<FailedCall>,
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
