//! The released form of a trial.

use std::collections::BTreeSet;

use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_reports::{Outcome, PropertyRecord};

use crate::internal::{self, AckLatency, Marks, Struck, Violation};

/// The result of one run of a plan.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Trial {
    /// All violations, including those that the plan expects.
    pub violations: Vec<Violation>,
    /// The simulated time from the start to the end.
    pub simulated: Span,
    /// The number of operations of clients.
    pub operations: u64,
    /// The number of faults that happened.
    pub faults: u64,
    /// The number of steps of machines: the cost of the run, equal on every machine.
    pub events: u64,
    /// When each of the plan's faults began, and the nodes that it targeted.
    pub struck: Vec<Struck>,
    /// The trace hash.
    pub trace_hash: u64,
    /// The kinds of observations that occurred.
    pub reached: BTreeSet<ObsKind>,
    /// The limit that ended the run without an answer, if any.
    pub limit: Option<String>,
    /// Facts that break no property but are worth knowing, a sentence each.
    pub notes: Vec<String>,
    /// The marks of behaviour, if they were asked for.
    pub marks: Marks,
    /// The acknowledgement latency, if marks were asked for and records were acknowledged.
    pub acks: Option<AckLatency>,
}

/// Programs build a [`Trial`] by its fields, so the outcomes that a hunt adds up are one of its notes.
const OUTCOMES: &str = "outcomes: ";

impl Trial {
    fn note_of(outcomes: &[PropertyRecord]) -> String {
        outcomes.iter().fold(OUTCOMES.to_owned(), |note, one| {
            note + &format!("{},{},{};", one.property, one.outcome.text(), one.cases)
        })
    }

    /// Each property's outcome and number of cases, if the run has measured coverage.
    #[doc(hidden)]
    pub fn outcomes(&self) -> impl Iterator<Item = (&str, Outcome, u64)> {
        use Outcome::{Excused, Held, NotChecked, NotExercised, Off, Violated};
        self.notes.iter().filter_map(|note| note.strip_prefix(OUTCOMES)).flat_map(|all| all.split(';')).filter_map(
            |one| {
                let (property, (outcome, cases)) =
                    one.split_once(',').and_then(|(property, rest)| Some((property, rest.split_once(',')?)))?;
                Some((
                    property,
                    [Violated, Excused, Held, NotExercised, NotChecked, Off]
                        .into_iter()
                        .find(|known| known.text() == outcome)?,
                    cases.parse().ok()?,
                ))
            },
        )
    }
}

impl From<internal::Trial> for Trial {
    fn from(trial: internal::Trial) -> Trial {
        let mut notes = trial.notes;
        notes.extend((!trial.outcomes.is_empty()).then(|| Trial::note_of(&trial.outcomes)));
        Trial {
            violations: trial.violations,
            simulated: trial.simulated,
            operations: trial.operations,
            faults: trial.faults,
            events: trial.events,
            struck: trial.struck,
            trace_hash: trial.trace_hash,
            reached: trial.reached,
            limit: trial.limit,
            marks: trial.marks,
            acks: trial.acks,
            notes,
        }
    }
}

impl From<Trial> for internal::Trial {
    fn from(trial: Trial) -> internal::Trial {
        let outcomes = trial.outcomes().map(|(property, outcome, cases)| PropertyRecord {
            property: property.to_owned(),
            outcome,
            cases,
            detail: String::new(),
        });
        internal::Trial {
            outcomes: outcomes.collect(),
            excused: Vec::new(),
            activities: Default::default(),
            notes: trial.notes.into_iter().filter(|note| !note.starts_with(OUTCOMES)).collect(),
            violations: trial.violations,
            simulated: trial.simulated,
            operations: trial.operations,
            faults: trial.faults,
            events: trial.events,
            struck: trial.struck,
            trace_hash: trial.trace_hash,
            reached: trial.reached,
            limit: trial.limit,
            marks: trial.marks,
            acks: trial.acks,
        }
    }
}
