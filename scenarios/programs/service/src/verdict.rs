//! What a live run has shown, against what its file expects.

use tribunal_language::Expect;
use tribunal_model::Property;
use tribunal_reports::REAL_BROKERS;
use tribunal_reports::words::spell_brokers;
use tribunal_world::run::{RunOutcome, Tally, Violation};

/// The result of a live run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Verdict {
    /// Whether the promises were judged. They cannot be if the cluster had data before it started.
    pub judged: bool,
    /// The promises that broke, each with its name and a sentence.
    pub violations: Vec<(String, String)>,
    /// The number of violations that the file allows or expects.
    pub allowed: usize,
    /// What the file requires and the run did not show, in sentences.
    pub missing: Vec<String>,
    /// The properties that the file forbids and that need simulated clients.
    pub unjudged: Vec<Property>,
    /// The number of faults that have struck.
    pub faults: usize,
    /// The planned faults that had no effect, each with the reason, and the run's other notes, in sentences.
    pub unstruck: Vec<String>,
    /// The brokers that had to be killed at the end.
    pub killed: Vec<i32>,
}

impl Verdict {
    /// Puts the outcome of a run into sentences. It is the only run of its scenario, so it must show all that `expect` asks for.
    pub fn of(run: &RunOutcome, expect: &Expect, with_causes: bool) -> Verdict {
        let mut tally = Tally::of(&run.scenario, &run.path, expect, true);
        tally.add(run);
        let whole = tally.finish();
        let unshown =
            whole.never_shown.iter().map(|property| format!("`{property}` was not violated, but `must` requires it"));
        let unreached = whole.never_reached.iter().map(|kind| format!("`{}` did not happen", kind.name()));
        let sentence = |one: &Violation| match one.cause.is_empty() || !with_causes {
            true => one.detail.clone(),
            false => format!("{} ({})", one.detail, spell_brokers(&one.cause, &[])),
        };
        // The caller knows how the program has ended, and has an exit code for that.
        let is_listed = |one: &&Violation| one.property != Property::Program;
        Verdict {
            judged: true,
            violations: run
                .violations
                .iter()
                .filter(is_listed)
                .map(|one| (one.name().to_owned(), sentence(one)))
                .collect(),
            allowed: run.expected.len() + run.allowed.len(),
            missing: unshown.chain(unreached).collect(),
            faults: run.faults as usize,
            unstruck: run.notes.iter().filter(|note| !note.starts_with(REAL_BROKERS)).cloned().collect(),
            ..Verdict::default()
        }
    }

    /// A line that names what the file forbids and nobody has judged, if there is any.
    pub fn caveat(&self) -> Option<String> {
        let names: Vec<&str> = self.unjudged.iter().map(|property| property.name()).collect();
        (!names.is_empty()).then(|| format!("not checked for real clients: {}", names.join(", ")))
    }

    /// Whether every promise held and everything was seen that had to be.
    pub fn holds(&self) -> bool {
        self.violations.is_empty() && self.missing.is_empty()
    }
}
