//! The outcome of each property in a run.

use serde::{Deserialize, Serialize};

/// What became of a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// It was violated, and that fails the run.
    Violated,
    /// It was violated, as the scenario expects or allows.
    Excused,
    /// It had cases to check, and all held.
    Held,
    /// The run gave it nothing to check.
    NotExercised,
    /// It needs what this world cannot observe.
    NotChecked,
    /// It cannot fail this run.
    Off,
}

impl Outcome {
    /// Its name in text.
    pub fn text(self) -> &'static str {
        match self {
            Outcome::Violated => "violated",
            Outcome::Excused => "excused",
            Outcome::Held => "held",
            Outcome::NotExercised => "not exercised",
            Outcome::NotChecked => "not checked",
            Outcome::Off => "off",
        }
    }
}

/// An entry of `properties` in `verdict.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PropertyRecord {
    /// The property's name.
    pub property: String,
    /// What became of it.
    pub outcome: Outcome,
    /// The number of observations of the kind that it examines.
    pub cases: u64,
    /// Those observations, the violation, or the reason for the outcome.
    pub detail: String,
}

impl PropertyRecord {
    /// The number of properties with each outcome: `41 held, 55 not exercised, 12 off`.
    pub fn summary(all: &[PropertyRecord]) -> String {
        let mut outcomes: Vec<Outcome> = all.iter().map(|record| record.outcome).collect();
        outcomes.sort_unstable();
        let counts = outcomes.chunk_by(|a, b| a == b).map(|same| format!("{} {}", same.len(), same[0].text()));
        counts.collect::<Vec<_>>().join(", ")
    }
}
