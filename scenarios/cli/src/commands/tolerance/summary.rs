//! The end of the output: every verdict with its reason and its remedy, the worst first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use tribunal_contract::StableSort;
use tribunal_drill::search::{HARMS, Unit};
use tribunal_explain::Harm;
use tribunal_reports::overview::{Cell, Counterexample, Grade, ListedDefect, Row};
use tribunal_reports::words::count;

use super::Context;
use super::answers::{Checked, Line, Rank, faults};
use crate::commands::output::line_of;
use crate::commands::{Exit, ci};

#[derive(Default)]
pub(in crate::commands) struct Summary {
    /// The number of scenarios whose check has begun.
    pub(in crate::commands) scenarios: usize,
    /// The scenarios that could not be checked.
    pub(super) unchecked: Vec<Row>,
    entries: Vec<Entry>,
    /// The listed defects that do harm with no more faults than are tolerated.
    defects: BTreeSet<&'static str>,
    /// What the deployments' files show and no run can, each after its scenario's name.
    risks: Vec<(String, String)>,
}

struct Entry {
    rank: Rank,
    scenario: String,
    exit: Exit,
    word: &'static str,
    topics: Vec<String>,
    names: String,
    answer: String,
    /// The worst counterexample, and the remedies.
    details: Vec<String>,
    /// The cell of each harm that can concern the topics.
    cells: BTreeMap<Harm, Cell>,
    /// The cell with the number of faults that do no harm.
    tolerance: Cell,
    counterexamples: Vec<Counterexample>,
}

impl Summary {
    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Adds the verdict on topics of a scenario, with its reason and its remedies. The entries stay sorted by rank.
    pub(super) fn add(&mut self, scenario: &str, checked: &Checked<'_>, context: &Context<'_>) {
        let (exit, word, reason) = checked.verdict(context.tolerated);
        let (mut answer, mut details) = answer_as_written(checked, context);
        let doubts = checked.doubt_lines(context.tolerated);
        if !doubts.is_empty() {
            details = [vec![format!("as checked: {answer}")], doubts].concat();
            answer = reason;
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
            cells: HARMS.into_iter().filter_map(|harm| Some((harm, cell(checked, harm, context)?))).collect(),
            tolerance: tolerance_cell(checked, context.tolerated),
            counterexamples: checked.lines.iter().flat_map(counterexamples).collect(),
        });
        self.entries.stable_sort_by_key(|entry| entry.rank);
    }

    pub(super) fn add_risks(&mut self, scenario: &str, context: &Context<'_>) {
        self.risks.extend(context.deployment.risks.iter().flatten().map(|risk| (scenario.to_owned(), risk.clone())));
    }

    /// The number of topics with each verdict.
    fn counts(&self) -> String {
        let counts = ci::counts(self.entries.iter().map(|entry| (ci::verdict(entry.exit).grade, entry.topics.len())));
        format!("{}: {counts}", count(self.entries.iter().map(|entry| entry.topics.len() as u64).sum(), "topic"))
    }

    pub(super) fn text(&self, names_scenarios: bool) -> String {
        let mut lines = vec![format!("summary of {}", self.counts())];
        for Entry { scenario, word, names, answer, details, .. } in &self.entries {
            lines.push(format!("  {word} {names}{}: {answer}", place(scenario, names_scenarios)));
            lines.extend(details.iter().map(|line| format!("      {line}")));
        }
        lines.extend(self.notes(names_scenarios).iter().map(|note| format!("  {note}")));
        lines.iter().map(line_of).collect()
    }

    /// What no verdict covers.
    pub(in crate::commands) fn notes(&self, names_scenarios: bool) -> Vec<String> {
        let risks =
            self.risks.iter().map(|(own, risk)| format!("not simulated{}: {risk}", place(own, names_scenarios)));
        let defects = (!self.defects.is_empty()).then(|| {
            let names = Vec::from_iter(self.defects.iter().copied()).join("; ");
            format!("no verdict counts these listed defects, which need no more faults than are tolerated: {names}")
        });
        risks.chain(defects).collect()
    }

    /// The harms that concern some topic, the worst first.
    fn harms(&self) -> Vec<Harm> {
        let mut all = Vec::from(HARMS);
        all.retain(|harm| self.entries.iter().any(|entry| entry.cells.contains_key(harm)));
        all.stable_sort_by_key(|harm| Reverse(*harm));
        all
    }

    /// The headings of the table: the tolerated faults, and then the harms. Empty if no topic was checked.
    pub(in crate::commands) fn columns(&self) -> Vec<String> {
        if self.is_empty() {
            return Vec::new();
        }
        let harms = self.harms().into_iter().map(Harm::once);
        ["tolerates"].into_iter().chain(harms).map(str::to_owned).collect()
    }

    /// The rows of the table, each with the number of its topics.
    pub(in crate::commands) fn rows(&self, names_scenarios: bool) -> Vec<(Row, usize)> {
        let harms = self.harms();
        let rows = self.entries.iter().map(|entry| {
            let mut row =
                Row::new(entry.names.clone() + &place(&entry.scenario, names_scenarios), ci::verdict(entry.exit));
            row.result.title.clone_from(&entry.answer);
            row.cells = vec![entry.tolerance.clone()];
            row.cells.extend(harms.iter().map(|harm| entry.cells.get(harm).cloned().unwrap_or_default()));
            row.counterexamples.clone_from(&entry.counterexamples);
            if entry.exit != Exit::AllHeld {
                row.finding = [&entry.answer].into_iter().chain(&entry.details).cloned().collect();
            }
            (row, entry.topics.len())
        });
        rows.chain(self.unchecked.iter().map(|row| (row.clone(), 1))).collect()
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

/// What the scenario itself tolerates, and the reason or the counterexample of a failure.
fn answer_as_written(checked: &Checked<'_>, context: &Context<'_>) -> (String, Vec<String>) {
    let (exit, _, reason) = checked.verdict_as_written(context.tolerated);
    if let Some((_, why)) = checked.always {
        return (reason, vec![why.to_owned()]);
    }
    let Some((unit, worst)) = checked.worst().and_then(Line::worst) else { return (reason, Vec::new()) };
    let harms = harms_after(checked, worst.faults(), unit);
    if exit != Exit::Violation {
        return (format!("{reason}; {harms}"), Vec::new());
    }
    (harms, worst.example.iter().map(|example| checked.example_in_words(context.subject, example)).collect())
}

fn place(scenario: &str, names_scenarios: bool) -> String {
    if names_scenarios { format!(" in {scenario}") } else { String::new() }
}

fn tolerance_cell(checked: &Checked<'_>, tolerated: u8) -> Cell {
    let text = match checked.harmless_faults(tolerated) {
        None if checked.always.is_none() => "unknown".to_owned(),
        None | Some(0) => "no fault".to_owned(),
        Some(harmless) => faults(harmless),
    };
    Cell::new(ci::verdict(checked.verdict(tolerated).0).grade, text)
}

/// The saved counterexamples of a harm, with faults of brokers and of zones.
fn counterexamples(line: &Line) -> Vec<Counterexample> {
    let mut all = Vec::new();
    for (unit, cell) in line.cells() {
        let (Some(scenario), Some(fewest)) = (&cell.file, cell.faults()) else { continue };
        let of_zones = if unit == Unit::Zones { " of zones" } else { "" };
        let title = format!("{} after {}{of_zones}", line.harm.once(), faults(fewest));
        all.push(Counterexample { title, page: scenario.with_extension("html"), scenario: scenario.clone() });
    }
    all
}

/// The cell of a harm, with the listed defects that lower it. `None` if the harm does not count for these topics.
fn cell(checked: &Checked<'_>, harm: Harm, context: &Context<'_>) -> Option<Cell> {
    let of_harm = checked.counted().filter(|line| line.harm == harm).flat_map(|line| &line.defects);
    let defects = of_harm.map(|defect| ListedDefect {
        name: defect.name.to_owned(),
        text: format!("{} after {}: {}", harm.once(), faults(defect.faults), defect.how),
        report: defect.report,
    });
    Some(Cell { defects: defects.collect(), ..fewest_faults_cell(checked, harm, context)? })
}

/// The cell with the fewest faults that do a harm. `None` if the harm does not count for these topics.
fn fewest_faults_cell(checked: &Checked<'_>, harm: Harm, context: &Context<'_>) -> Option<Cell> {
    if let Some((_, why)) = checked.always.filter(|(own, _)| *own == harm) {
        let mut cell = Cell::new(Grade::Bad, "without a fault");
        why.clone_into(&mut cell.title);
        return Some(cell);
    }
    let line = checked.counted().find(|line| line.harm == harm)?;
    let grade = match line.faults() {
        Some(fewest) if fewest <= context.tolerated => Grade::Bad,
        _ if line.needs_faults() <= context.tolerated => Grade::Doubtful,
        _ => Grade::Good,
    };
    let Some((unit, worst)) = line.worst() else {
        return Some(match line.needs_faults() {
            ..=1 => Cell::new(grade, "unknown"),
            needed => Cell::new(grade, format!("more than {}", faults(needed - 1))),
        });
    };
    let (fewest, of_zones) = (worst.faults()?, if unit == Unit::Zones { " of zones" } else { "" });
    let bound = if fewest > line.needs_faults().max(1) { "at most " } else { "" };
    let mut cell = Cell::new(grade, format!("{bound}{}{of_zones}", faults(fewest)));
    cell.title = checked.example_in_words(context.subject, worst.example.as_ref()?);
    cell.link = worst.file.as_ref().map(|file| file.with_extension("html"));
    Some(cell)
}

/// Names the counted harms whose counterexample has exactly `fault_count` faults, the worst first.
fn harms_after(checked: &Checked<'_>, fault_count: Option<u8>, unit: Unit) -> String {
    let mut harms = Vec::from_iter(checked.counted().filter(|line| line.faults() == fault_count).map(|line| line.harm));
    harms.stable_sort_by_key(|harm| Reverse(*harm));
    let harms_in_words = Vec::from_iter(harms.iter().map(|harm| harm.once())).join(", ");
    let of_zones = if unit == Unit::Zones { " of zones" } else { "" };
    format!("after {}{of_zones}, {harms_in_words}", faults(fault_count.unwrap_or(0)))
}
