//! What a live run has shown, against what its file expects.

use tribunal_language::internal::Expect;
use tribunal_model::Property;
use tribunal_world::internal::counts;

use crate::judge::Judge;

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
    /// The planned faults that had no effect, each with the reason, in sentences.
    pub unstruck: Vec<String>,
    /// The brokers that had to be killed at the end.
    pub killed: Vec<i32>,
}

impl Verdict {
    pub(crate) fn of(judge: &mut Judge, expect: &Expect, late: Option<String>) -> Verdict {
        judge.conclude();
        let mut verdict = Verdict { judged: judge.judges, ..Verdict::default() };
        for violation in &judge.violations {
            let (topic, sentence) = judge.tell(violation);
            match counts(expect, violation.property, topic.as_deref()) {
                true => verdict.violations.push((violation.property.name().to_owned(), sentence)),
                false => verdict.allowed += 1,
            }
        }
        if let Some(partition) = late {
            verdict.missing.push(format!("{partition} is still not in sync after the faults have ended"));
        }
        for property in &expect.must {
            if !judge.violations.iter().any(|violation| violation.property == *property) {
                verdict.missing.push(format!("`{property}` was not violated, but `must` requires it"));
            }
        }
        for kind in &expect.sometimes {
            if judge.reached.count(*kind) == 0 {
                verdict.missing.push(format!("`{}` did not happen", kind.name()));
            }
        }
        for limit in &expect.at_most {
            let Some(event) = limit.event else { continue };
            let count = judge.reached.count(event);
            if count > limit.count {
                let message = format!("`{}` happened {count} times, at most {} are allowed", event.name(), limit.count);
                verdict.missing.push(message);
            }
        }
        verdict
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
