//! Where coordinators have stored the states of transactions, so that a loss names the producer epochs that it has touched.

use std::hash::{Hash, Hasher};

use tribunal_contract::{IndexedMap, NodeId, Time};
use tribunal_protocol::Str;

use crate::{Case, Entity, Property, Truth};

#[derive(Clone, Debug, Default)]
pub(super) struct StoredStates(IndexedMap<i64, OfProducer>);

#[derive(Clone, Debug)]
struct OfProducer {
    transactional_id: Str,
    /// For each state: its time, its producer epoch, and the end of the coordinator's log after it.
    states: Vec<(Time, i16, i64)>,
}

/// The model checker must not tell states apart by their past.
impl Hash for StoredStates {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl StoredStates {
    pub(super) fn add(&mut self, (at, node): (Time, NodeId), id: &Str, (producer, epoch): (i64, i16), truth: &Truth) {
        let end = truth.log_of(&Entity::Transaction(id.clone())).map_or(i64::MAX, |log| truth.log_end(log, node));
        let own =
            self.0.entry(producer).or_insert_with(|| OfProducer { transactional_id: id.clone(), states: Vec::new() });
        own.states.push((at, epoch, end));
    }

    /// `lost-decision`: whether a state of the producer is lost that had this epoch or a later one.
    pub(super) fn excuse(&self, property: Property, (producer, epoch): (i64, i16), truth: &Truth) -> bool {
        self.0.get(&producer).is_some_and(|own| {
            let mut later = own.states.iter().filter(|state| state.1 >= epoch);
            later.any(|&(at, _, end)| truth.excuses(property, Case::StoredState(&own.transactional_id, at, end)))
        })
    }
}
