//! Compares the state in which a service has left its output with the last input of each key.

use bytes::Bytes;
use tribunal_contract::{SortedMap, SortedSet};

use super::{Anomaly, Compared, shown};
use crate::ProgramCheck;
use crate::Property::{DeliveryChecked, LastValue};

/// The records of one delivery with `last_value`, and the words for it in sentences.
#[derive(Debug, Default)]
pub struct LastValues {
    /// The input topic.
    pub from: String,
    /// The name of the output.
    pub to: String,
    /// The part of a record that identifies an input, and the part that identifies an output.
    pub matched_by: [String; 2],
    keys: SortedMap<Bytes, Vec<Update>>,
    without_key: usize,
    /// How often each identity is in the output.
    present: SortedMap<Vec<u8>, usize>,
}

#[derive(Debug)]
struct Update {
    /// `None` deletes the key.
    id: Option<Vec<u8>>,
    place: (i32, i64),
    /// Whether it is a dead letter, so that an earlier record of its key may stay.
    is_rejected: bool,
}

impl LastValues {
    /// Adds the next input of a partition. A tombstone has no identity.
    pub fn input(&mut self, key: Option<Bytes>, id: Option<Vec<u8>>, place: (i32, i64), is_rejected: bool) {
        match key {
            Some(key) => self.keys.entry(key).or_default().push(Update { id, place, is_rejected }),
            None => self.without_key += 1,
        }
    }

    /// Adds an identity that the output has now.
    pub fn output(&mut self, id: Vec<u8>) {
        *self.present.entry(id).or_default() += 1;
    }

    /// Checks that the output has exactly the last identity of each key.
    pub fn finish(self) -> Compared {
        let (mut left, mut compared, mut unsatisfied) = (self.present.clone(), Compared::default(), Vec::new());
        let mut take = |id: &Vec<u8>| left.get_mut(id).filter(|count| **count > 0).map(|count| *count -= 1).is_some();
        // Keys may share an identity, so every key takes its own before any is called out of date.
        for (key, updates) in &self.keys {
            let last = last_of(updates);
            let kept = last.iter().find(|one| one.id.as_ref().is_some_and(&mut take));
            compared.arrived_once.extend(kept.and_then(|one| one.id.clone()));
            let may_be_absent = last.iter().any(|one| one.id.is_none()) || last.iter().all(|one| one.is_rejected);
            let is_absent = kept.is_none() && !may_be_absent;
            unsatisfied.push((key, updates, last, is_absent));
        }
        let mut sentences = Vec::new();
        for (key, updates, last, is_absent) in unsatisfied {
            let surplus = Vec::from_iter(updates.iter().filter_map(|one| one.id.as_ref()).filter(|id| take(id)));
            let wanted = last.iter().find(|one| !one.is_rejected).unwrap_or(&last[0]);
            let has = match (surplus.last(), &wanted.id) {
                (None, _) if !is_absent => continue,
                (None, _) => "is missing".to_owned(),
                (Some(old), None) => format!("still has {}", shown(old)),
                (Some(old), Some(_)) => format!("{}has {}", if is_absent { "" } else { "also " }, shown(old)),
            };
            let (was, (partition, offset)) =
                (wanted.id.as_ref().map_or("a tombstone".to_owned(), |id| shown(id)), wanted.place);
            let from = &self.from;
            sentences.push((
                offset,
                format!("key {} {has}, but its last input is {was} at {from}/{partition} offset {offset}", shown(key)),
            ));
            // A tombstone is followed by its key.
            let id = wanted.id.clone().unwrap_or_else(|| key.to_vec());
            compared.absent.push(Anomaly { id, place: wanted.place, is_unique: wanted.id.is_some(), excess: 1 });
        }
        let known = SortedSet::from_iter(self.keys.values().flatten().filter_map(|one| one.id.as_ref()));
        let strangers = Vec::from_iter(self.present.keys().filter(|id| !known.contains(id)));
        let (from, to, keys, wrong) = (&self.from, &self.to, self.keys.len(), sentences.len());
        let inputs = self.keys.values().map(Vec::len).sum::<usize>();
        let vacuous = match strangers.first() {
            _ if inputs + self.without_key == 0 => {
                Some(format!("{from} has no records; add a producer [[workload]] for it"))
            }
            _ if inputs == 0 => Some(format!("no record of {from} has a key; give the workload `keys`")),
            Some(id) if strangers.len() == self.present.len() && wrong > 0 => Some(format!(
                "no output matches an input: {to} has {} {}; check `match`",
                self.matched_by[1],
                shown(id)
            )),
            _ => None,
        };
        let first = sentences
            .into_iter()
            .min()
            .map(|(_, first)| format!("{to} does not end with the last value for {wrong} of {keys} keys: {first}"));
        compared.checks =
            vec![ProgramCheck::new(DeliveryChecked, inputs, vacuous), ProgramCheck::new(LastValue, inputs, first)];
        (compared.missing, compared.unmatched) = (wrong, strangers.len());
        compared.summary = format!(
            "delivery {from} → {to}: {inputs} in, {keys} keys, {wrong} without their last value, {} unmatched",
            strangers.len()
        );
        let is_spread = |updates: &Vec<Update>| updates.iter().any(|one| one.place.0 != updates[0].place.0);
        compared.warning = match () {
            () if inputs == 0 => None,
            () if self.without_key > 0 => {
                Some(format!("{from} has records without a key ({}), which `last_value` does not check", self.without_key))
            }
            () => self.keys.values().any(is_spread).then(|| {
                format!(
                    "a key of {from} is in several partitions, so `last_value` accepts its last record of any of them; give \
                     the workload `partitioner = \"key\"`"
                )
            }),
        };
        compared
    }
}

/// The records with which a key may end. Kafka orders records only within a partition.
fn last_of(updates: &[Update]) -> Vec<&Update> {
    let mut ended = SortedSet::new();
    let is_last = |one: &&Update| !ended.contains(&one.place.0) && (one.is_rejected || ended.insert(one.place.0));
    updates.iter().rev().filter(is_last).collect()
}
