//! The end of the output: every verdict with its reason and its remedy, the worst first.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tribunal_contract::StableSort;
use tribunal_drill::search::Unit;
use tribunal_reports::words::count;

use super::Context;
use super::answers::{Checked, faults};
use crate::commands::Exit;
use crate::commands::output::line_of;

#[derive(Default)]
pub(super) struct Summary {
    entries: Vec<Entry>,
    /// The listed defects that do harm with no more faults than are tolerated.
    defects: BTreeSet<&'static str>,
    /// What the deployments' files show and no run can, each after its scenario's name.
    risks: Vec<(String, String)>,
}

struct Entry {
    rank: (u8, u8, u8),
    scenario: String,
    exit: Exit,
    word: &'static str,
    topics: Vec<String>,
    names: String,
    answer: String,
    /// The worst counterexample, and the remedies.
    details: Vec<String>,
}

impl Summary {
    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(super) fn add(&mut self, scenario: &str, checked: &Checked<'_>, context: &Context<'_>) {
        let (exit, word, mut answer) = checked.verdict(context.tolerated);
        let mut details = Vec::new();
        if let Some((_, why)) = checked.always {
            details.push(why.to_owned());
        } else if let Some((line, (unit, cell))) = checked.worst().and_then(|line| Some((line, line.worst()?))) {
            let mut first =
                Vec::from_iter(checked.counted().filter(|other| other.faults() == line.faults()).map(|line| line.harm));
            first.stable_sort_by_key(|harm| harm.rank());
            let of_zones = if unit == Unit::Zones { " of zones" } else { "" };
            let harms = format!(
                "after {}{of_zones}, {}",
                faults(line.faults().unwrap_or(0)),
                first.iter().map(|harm| harm.text()).collect::<Vec<_>>().join(", ")
            );
            answer = if exit == Exit::Violation { harms } else { format!("{answer}; {harms}") };
            let example = cell.example.as_ref().filter(|_| exit == Exit::Violation);
            details.extend(example.map(|example| checked.example_in_words(context.subject, example)));
        }
        details.extend(checked.remedy_lines(context.tolerated));
        let defects =
            checked.counted().flat_map(|line| &line.defects).filter(|defect| defect.faults <= context.tolerated);
        self.defects.extend(defects.map(|defect| defect.name));
        self.entries.push(Entry {
            rank: checked.rank(context.tolerated),
            scenario: scenario.to_owned(),
            exit,
            word,
            topics: checked.names.iter().map(|name| (*name).to_owned()).collect(),
            names: checked.names_in_words(),
            answer,
            details,
        });
        self.entries.stable_sort_by_key(|entry| entry.rank);
    }

    pub(super) fn add_risks(&mut self, scenario: &str, context: &Context<'_>) {
        self.risks.extend(context.deployment.risks.iter().flatten().map(|risk| (scenario.to_owned(), risk.clone())));
    }

    /// The number of topics with each verdict.
    fn counts(&self) -> String {
        let verdicts = [(Exit::Violation, "failed"), (Exit::Inconclusive, "inconclusive"), (Exit::AllHeld, "passed")];
        let topics = |exit: Exit| {
            self.entries.iter().filter(|entry| entry.exit == exit).map(|entry| entry.topics.len()).sum::<usize>()
        };
        let counts = verdicts
            .iter()
            .filter(|(exit, _)| topics(*exit) > 0)
            .map(|(exit, word)| format!("{} {word}", topics(*exit)));
        let all = count(self.entries.iter().map(|entry| entry.topics.len() as u64).sum(), "topic");
        format!("{all}: {}", Vec::from_iter(counts).join(", "))
    }

    pub(super) fn text(&self, names_scenarios: bool) -> String {
        let place = |scenario: &str| if names_scenarios { format!(" in {scenario}") } else { String::new() };
        let mut lines = vec![format!("summary of {}", self.counts())];
        for Entry { scenario, word, names, answer, details, .. } in &self.entries {
            lines.push(format!("  {word} {names}{}: {answer}", place(scenario)));
            lines.extend(details.iter().map(|line| format!("      {line}")));
        }
        lines.extend(self.risks.iter().map(|(scenario, risk)| format!("  not simulated{}: {risk}", place(scenario))));
        if !self.defects.is_empty() {
            let names = Vec::from_iter(self.defects.iter().copied()).join("; ");
            lines.push(format!(
                "  no verdict counts these listed defects, which need no more faults than are tolerated: {names}"
            ));
        }
        lines.iter().map(line_of).collect()
    }

    pub(super) fn record(&self) -> Value {
        let verdicts = self.entries.iter().map(|Entry { scenario, word, topics, answer, details, .. }| {
            json!({ "scenario": scenario, "verdict": word, "topics": topics, "answer": answer, "details": details })
        });
        let risks = self.risks.iter().map(|(scenario, risk)| json!({ "scenario": scenario, "risk": risk }));
        json!({
            "type": "tolerance-summary",
            "verdicts": Vec::from_iter(verdicts),
            "not_simulated": Vec::from_iter(risks),
            "defects": self.defects,
        })
    }
}
