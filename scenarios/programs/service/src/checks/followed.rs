//! Chooses the records whose paths a finding shows.

use tribunal_contract::{SortedSet, StableSort};
use tribunal_explain::Harm;
use tribunal_language::{Delivery, Identity};
use tribunal_model::Property::{AtLeastOnce, AtMostOnce, LastValue, OrderPerKey};
use tribunal_model::delivery::{Anomaly, Compared};

use super::delivery::{identify, records};
use super::verify::Settled;
use crate::diagnosis::{Absence, Diagnosis};
use crate::path::{FollowedRecord, RecordsToFollow, mentions};
use crate::run::further_input::is_odd;

/// The most records among which the compared one is chosen, and the most harmed records.
const CANDIDATES: usize = 12;
const HARMED: usize = 200;

impl Settled {
    /// The records of a topic, in the order of their sends.
    fn inputs(&self, topic: &str, identity: &Identity) -> Vec<FollowedRecord> {
        let mut all = Vec::from_iter(records(self.reader.topic(topic)).filter(|(_, record)| !is_odd(record)));
        all.stable_sort_by_key(|(_, record)| record.timestamp);
        Vec::from_iter(all.into_iter().map(|(partition, record)| FollowedRecord {
            identity: identify(record, identity),
            key: record.key.as_deref().unwrap_or_default().to_vec(),
            place: Some(((topic.to_owned(), partition), record.offset)),
        }))
    }

    pub(super) fn of_delivery(
        &self,
        (deliveries, index): (&[Delivery], usize),
        compared: &Compared,
        diagnosis: &Diagnosis,
        judged_at: f64,
    ) -> Option<RecordsToFollow> {
        let delivery = &deliveries[index];
        let mut inputs = self.inputs(&delivery.from, &delivery.matched_by);
        // Only its key shows where a tombstone goes.
        let deletions = compared.absent.iter().filter(|one| delivery.last_value && !one.is_unique);
        inputs.extend(deletions.map(|one| FollowedRecord {
            identity: one.id.clone(),
            key: one.id.clone(),
            place: Some(((delivery.from.clone(), one.place.0), one.place.1)),
        }));
        let given = self.given.of(delivery).iter().map(|given| given.id.to_string().into_bytes());
        inputs.extend(given.map(|identity| FollowedRecord { identity, key: Vec::new(), place: None }));
        let identities = |all: &[Anomaly]| SortedSet::from_iter(all.iter().map(|one| one.id.clone()));
        let (absent, repeated) = (identities(&compared.absent), identities(&compared.repeated));
        let (harm, harmed) = compared.violated().find_map(|property| match property {
            LastValue if diagnosis.of_deliveries == Some(Absence::Lost) => Some((Harm::Outdated, absent.clone())),
            AtLeastOnce if diagnosis.of_deliveries == Some(Absence::Lost) => Some((Harm::Lost, absent.clone())),
            AtLeastOnce | LastValue => Some((Harm::Missing, absent.clone())),
            AtMostOnce => Some((Harm::Duplicated, repeated.clone())),
            OrderPerKey => Some((Harm::Reordered, [compared.overtaken.clone()?.0].into())),
            _ => None,
        })?;
        let (earlier, later) = inputs.split_at(inputs.iter().position(|one| harmed.contains(&one.identity))?);
        let others = earlier.iter().rev().chain(later).filter(|one| match &compared.overtaken {
            Some((_, first)) if harm == Harm::Reordered => one.identity == *first,
            _ => compared.arrived_once.contains(&one.identity),
        });
        let harmed = later.iter().filter(|one| harmed.contains(&one.identity)).take(HARMED).cloned().collect();
        let output_of = |one: &Delivery| one.to_command.as_ref().map_or(one.to.clone(), |words| words.join(" "));
        let (output, all_outputs) = (output_of(delivery), Vec::from_iter(deliveries.iter().map(output_of)).join(" "));
        let others = others.take(CANDIDATES).cloned().collect();
        Some(RecordsToFollow { harm, harmed, others, output, all_outputs, judged_at })
    }

    /// The records whose `id` or key a verifier has printed, or else all.
    pub(super) fn of_verifier(&self, topics: &SortedSet<String>, printed: &str, judged_at: f64) -> RecordsToFollow {
        let mut others =
            Vec::from_iter(topics.iter().flat_map(|topic| self.inputs(topic, &Identity::Json("id".to_owned()))));
        let named = |part: fn(&FollowedRecord) -> &[u8]| {
            Vec::from_iter(others.iter().filter(|one| mentions(printed.as_bytes(), part(one))).cloned())
        };
        let mut harmed = [named(|one| &one.identity), named(|one| &one.key)]
            .into_iter()
            .find(|all| !all.is_empty())
            .unwrap_or_else(|| others.clone());
        harmed.truncate(HARMED);
        others.truncate(CANDIDATES);
        RecordsToFollow {
            harm: Harm::Unknown,
            harmed,
            others,
            output: String::new(),
            all_outputs: String::new(),
            judged_at,
        }
    }
}
