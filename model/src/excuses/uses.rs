//! Counts the cases that each excuse has covered.
#![allow(clippy::disallowed_types, reason = "the lock only keeps `Truth` shareable; no verdict depends on a count")]

use std::sync::{Mutex, MutexGuard, PoisonError};

use super::{Excuse, Excused};
use crate::Property;

/// The cases of one property that an excuse has covered in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExcuseUse {
    /// The excuse.
    pub rule: Excuse,
    /// The property.
    pub property: Property,
    /// The number of cases.
    pub cases: u64,
    /// The event that covered the first case.
    pub event: String,
}

/// The uses so far. Checks share the ground truth, and the model checker shares it between threads, so counting takes a lock.
#[derive(Debug, Default)]
pub struct ExcuseUses(Mutex<Vec<ExcuseUse>>);

impl Clone for ExcuseUses {
    fn clone(&self) -> ExcuseUses {
        ExcuseUses(Mutex::new(self.all()))
    }
}

impl ExcuseUses {
    /// All uses, ordered by excuse and property.
    pub fn all(&self) -> Vec<ExcuseUse> {
        self.lock().clone()
    }

    /// Moves the uses of other checks of the same run here.
    pub fn take_from(&self, other: &ExcuseUses) {
        let taken = std::mem::take(&mut *other.lock());
        taken.into_iter().for_each(|one| self.add(one.rule, one.property, one.cases, || one.event));
    }

    /// All uses, together with single cases.
    pub fn with(&self, cases: &[Excused]) -> Vec<ExcuseUse> {
        let all = self.clone();
        cases.iter().for_each(|one| all.count(one.rule, one.property, || one.event.clone()));
        all.all()
    }

    pub(super) fn count(&self, rule: Excuse, property: Property, event: impl FnOnce() -> String) {
        self.add(rule, property, 1, event);
    }

    fn add(&self, rule: Excuse, property: Property, cases: u64, event: impl FnOnce() -> String) {
        let mut all = self.lock();
        match all.binary_search_by_key(&(rule, property), |one| (one.rule, one.property)) {
            Ok(place) => all[place].cases += cases,
            Err(place) => all.insert(place, ExcuseUse { rule, property, cases, event: event() }),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<ExcuseUse>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
