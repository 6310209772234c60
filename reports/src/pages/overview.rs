//! The results of a whole command as one table, with the worst row first. A page and a CI summary show the same table.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use tribunal_contract::StableSort;

use crate::text::{markdown, markdown_code};
use crate::thousands;
use crate::words::count;

/// What every page and CI summary of an interrupted command says.
pub const INTERRUPTED: &str = "The command was interrupted, so its results are incomplete.";

/// The most rows, findings and notes of a CI summary. The page has all.
const SUMMARY_ROWS: usize = 20;
const SUMMARY_FINDINGS: usize = 5;
const SUMMARY_NOTES: usize = 5;

/// How bad a result is, from the best to the worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grade {
    /// There is no result.
    #[default]
    Missing,
    /// It has passed.
    Good,
    /// It is inconclusive, or a harm that fails nothing.
    Doubtful,
    /// It has failed.
    Bad,
}

/// One result. Every text is plain.
#[derive(Clone, Debug, Default)]
pub struct Cell {
    /// How bad it is.
    pub grade: Grade,
    /// A few words.
    pub text: String,
    /// What a page shows under the pointer.
    pub title: String,
    /// The page of its run.
    pub link: Option<PathBuf>,
    /// The defects with which it would be worse.
    pub defects: Vec<ListedDefect>,
}

impl Cell {
    /// A cell without a title and a link.
    pub fn new(grade: Grade, text: impl Into<String>) -> Cell {
        Cell { grade, text: text.into(), ..Cell::default() }
    }

    fn markdown(&self) -> String {
        match self.grade {
            Grade::Bad => format!("**{}**", markdown(&self.text)),
            _ => markdown(&self.text),
        }
    }
}

/// A scenario, a configuration or some topics.
#[derive(Clone, Debug, Default)]
pub struct Row {
    /// Its name.
    pub name: String,
    /// Its result as a whole.
    pub result: Cell,
    /// One for each column.
    pub cells: Vec<Cell>,
    /// What went wrong, a sentence each.
    pub finding: Vec<String>,
    /// The command that repeats the finding.
    pub command: Option<String>,
    /// The pages of the finding's runs, each after its name.
    pub links: Vec<(String, PathBuf)>,
    /// The ways in which it can be harmed, whether or not they fail it.
    pub counterexamples: Vec<Counterexample>,
}

/// A sequence of faults that does harm, with its files.
#[derive(Clone, Debug)]
pub struct Counterexample {
    /// The harm and its number of faults, in a sentence.
    pub title: String,
    /// The page of its steps.
    pub page: PathBuf,
    /// The scenario that repeats it.
    pub scenario: PathBuf,
}

/// A known defect of Kafka or of a client library, with which fewer faults do a harm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedDefect {
    /// Its ticket, or its number in the manual's list.
    pub name: String,
    /// The harm, its number of faults and what it needs, in a sentence.
    pub text: String,
    /// The address of its upstream report. `None` if it has none.
    pub report: Option<&'static str>,
}

impl Row {
    /// A row without cells and without a finding.
    pub fn new(name: impl Into<String>, result: Cell) -> Row {
        Row { name: name.into(), result, ..Row::default() }
    }
}

/// The table of a command.
#[derive(Clone, Debug, Default)]
pub struct Overview {
    /// The command, such as `run`.
    pub command: &'static str,
    /// The verdict of the command.
    pub verdict: Cell,
    /// The answer in a line.
    pub headline: String,
    /// What a row is, such as `scenario`.
    pub row_kind: &'static str,
    /// The headings of the cells.
    pub columns: Vec<String>,
    /// How to read a cell.
    pub legend: String,
    /// What the verdict does not cover, a sentence each.
    pub notes: Vec<String>,
    /// Whether a signal has ended the command early.
    pub is_interrupted: bool,
    rows: Vec<Row>,
}

impl Overview {
    /// A table of these rows. Those of the same grade keep their order.
    pub fn new(command: &'static str, row_kind: &'static str, mut rows: Vec<Row>) -> Overview {
        rows.stable_sort_by_key(|row| Reverse(row.result.grade));
        Overview { command, row_kind, rows, ..Overview::default() }
    }

    pub(crate) fn rows(&self) -> &[Row] {
        &self.rows
    }

    /// Markdown for a step's summary. `page` is the file that has the whole table.
    pub fn step_summary(&self, page: Option<&Path>) -> String {
        let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
        let mut text =
            format!("### tribunal {}: {} · {}\n\n", self.command, self.verdict.text, markdown(&self.headline));
        let headings = [self.row_kind, "result"].into_iter().chain(self.columns.iter().map(String::as_str));
        text += &line(headings.map(markdown).collect());
        text += &line(vec!["---".to_owned(); self.columns.len() + 2]);
        for row in self.rows.iter().take(SUMMARY_ROWS) {
            let cells = [&row.result].into_iter().chain(&row.cells).map(Cell::markdown);
            text += &line([markdown(&row.name)].into_iter().chain(cells).collect());
        }
        let mut after = Vec::from_iter((!self.legend.is_empty()).then(|| markdown(&self.legend)));
        if let more @ 1.. = self.rows.len().saturating_sub(SUMMARY_ROWS) {
            after.push(format!("The table leaves out the last {}.", count(more as u64, "row")));
        }
        after.extend(page.map(|page| format!("Links to the runs: {}", markdown_code(&page.to_string_lossy()))));
        let findings = self.rows.iter().filter(|row| !row.finding.is_empty()).map(|row| {
            let command = row.command.as_ref().map_or(String::new(), |own| format!("; {}", markdown_code(own)));
            format!("**{}**: {}{command}", markdown(&row.name), markdown(&row.finding.join("; ")))
        });
        let notes = self.notes.iter().map(|note| markdown(note));
        let items = items(findings.collect(), SUMMARY_FINDINGS) + &items(notes.collect(), SUMMARY_NOTES);
        format!("{text}\n{}\n\n{items}", after.join(" ")).trim_end().to_owned() + "\n\n"
    }
}

/// The first items of a list, and the number of the others.
fn items(mut all: Vec<String>, most: usize) -> String {
    if all.len() > most + 1 {
        let more = all.split_off(most).len();
        all.push(format!("and {} more, in the job's log", thousands(more as u64)));
    }
    all.iter().map(|item| format!("- {item}\n")).collect()
}
