//! What the checks of a user's program add to the verdict, the properties and the key figures of its run.

use tribunal_contract::{NodeId, SortedMap, StableSort};
use tribunal_model::{ProgramCheck, Property};
use tribunal_reports::{Finding, KeyFigures, Outcome, PropertyRecord, thousands};

/// The results of a program. They reach the verdict in the same way in every world.
#[derive(Debug, Default)]
pub struct ProgramResults {
    /// The checks of its deliveries, its verifiers and its exit.
    pub checks: Vec<ProgramCheck>,
    /// What became of the records of a violation, and the remedies, a sentence each.
    pub explanation: Vec<String>,
    /// Its consumers, each with its group.
    pub readers: SortedMap<NodeId, Option<String>>,
    /// The inputs of its deliveries that will not arrive.
    pub lost: u64,
    /// Those of them that it consumed without sending an output.
    pub skipped: u64,
    /// The surplus copies in its output. `None` if there is no delivery, and its requests show no copy.
    pub duplicated: Option<u64>,
    /// The inputs that have first arrived behind a later one of their key.
    pub reordered: u64,
}

impl ProgramResults {
    pub(crate) fn violations(&self) -> impl Iterator<Item = (Property, &String)> {
        self.checks.iter().filter_map(|check| Some((check.property, check.violation.as_ref()?)))
    }

    /// Adds a record for each checked property.
    pub(crate) fn with_outcomes(&self, mut records: Vec<PropertyRecord>) -> Vec<PropertyRecord> {
        for &property in Property::OF_PROGRAM {
            let own = self.checks.iter().filter(|check| check.property == property);
            let Some(cases) = own.map(|check| check.cases as u64).reduce(|a, b| a + b) else { continue };
            let (outcome, detail) = match self.violations().find(|(violated, _)| *violated == property) {
                Some((_, why)) => (Outcome::Violated, why.clone()),
                None if cases == 0 => (Outcome::NotExercised, String::new()),
                None => (Outcome::Held, format!("{} × input record", thousands(cases))),
            };
            records.push(PropertyRecord { property: property.name().to_owned(), outcome, cases, detail });
        }
        records.stable_sort_by_key(|record| record.outcome);
        records
    }

    /// The history and a delivery may count the same record, so each figure is the greater of their counts.
    pub(crate) fn count_in(&self, figures: &mut KeyFigures) {
        let positive = |count: u64| (count > 0).then_some(count);
        figures.lost = figures.lost.max(positive(self.lost));
        figures.skipped = figures.skipped.max(positive(self.skipped));
        figures.reordered = figures.reordered.max(self.reordered);
        figures.duplicated = figures.duplicated.max(self.duplicated);
    }

    /// Completes the finding that has the program's violations.
    pub(crate) fn explain(&self, findings: &mut [Finding]) {
        let is_own = |name: &String| Property::of_program(name).is_some();
        let Some(finding) = findings.iter_mut().find(|finding| finding.properties.iter().any(is_own)) else { return };
        let sentences = self.violations().map(|(property, why)| format!("{property}: {why}"));
        for line in sentences.chain(self.explanation.iter().cloned()) {
            if line != finding.harm && !finding.details.contains(&line) {
                finding.details.push(line);
            }
        }
    }
}
