//! The cases of one property. Each partition gets one violation: it tells the first case in full and counts the others.

use tribunal_contract::{IndexedMap, NodeId};

use super::PartitionRef;
use super::analysis::Analysis;
use crate::{Excuse, Property, RunEvent, Subject, Violation};

#[derive(Default)]
pub(super) struct Cases {
    /// Each violation, with the number of its cases.
    violations: Vec<(Violation, usize)>,
    /// The index of each violation: by property, partition, and whether it is about the records of workloads beside a program.
    indices: IndexedMap<(Property, PartitionRef, bool), usize>,
}

impl Cases {
    pub(super) fn new() -> Cases {
        Cases::default()
    }

    /// Adds a case. `tell` is called only for the first case of a property and partition, and makes its violation.
    pub(super) fn add(&mut self, property: Property, partition: PartitionRef, tell: impl FnOnce() -> Violation) {
        self.count((property, partition, false), tell);
    }

    /// Adds a case that is about the records from one offset to another.
    pub(super) fn add_of(
        &mut self,
        analysis: &Analysis,
        property: Property,
        partition: PartitionRef,
        [one, other]: [i64; 2],
        tell: impl FnOnce() -> Violation,
    ) {
        let subject = Subject::between(analysis.history.partition(partition), one, other);
        self.count((property, partition, false), tell).subjects.push(subject);
    }

    /// Adds a case that is about one missing record, with the excuse that covers it if the scenario names that.
    pub(super) fn add_missing(
        &mut self,
        analysis: &Analysis,
        property: Property,
        (partition, offset): (PartitionRef, i64),
        excuse: Option<Excuse>,
        tell: impl FnOnce() -> Violation,
    ) {
        let subject = Subject { excuse, ..Subject::between(analysis.history.partition(partition), offset, offset) };
        self.count((property, partition, false), tell).subjects.push(subject);
    }

    /// Adds a case that is about the records of one producer. Beside a program, those of workloads get a violation of their own that names a
    /// producer, because no excuse for the program's records covers them.
    pub(super) fn add_of_producer(
        &mut self,
        analysis: &Analysis,
        property: Property,
        (partition, producer): (PartitionRef, NodeId),
        [one, other]: [i64; 2],
        tell: impl FnOnce() -> Violation,
    ) {
        let is_of_workload =
            analysis.events.is_some_and(|known| known.events.contains_key(&RunEvent::WorkloadProducer(producer)));
        let violation = self.count((property, partition, is_of_workload), tell);
        violation.node = violation.node.or(is_of_workload.then_some(producer));
        violation.subjects.push(Subject::between(analysis.history.partition(partition), one, other));
    }

    fn count(&mut self, key: (Property, PartitionRef, bool), tell: impl FnOnce() -> Violation) -> &mut Violation {
        let place = *self.indices.entry(key).or_insert_with(|| {
            self.violations.push((tell(), 0));
            self.violations.len() - 1
        });
        self.violations[place].1 += 1;
        &mut self.violations[place].0
    }

    pub(super) fn into(self, violations: &mut Vec<Violation>) {
        violations.extend(self.violations.into_iter().map(|(mut violation, count)| {
            // No excuse covers a case without a subject.
            violation.subjects.resize(count, Subject::default());
            if count > 1 {
                violation.detail.push_str(&format!(" ({count} such)"));
            }
            violation
        }));
    }
}
