//! The page of a drill: one row for each failure.

use std::path::Path;

use maud::{Html, html};

use super::html::{folded, joined, paragraphs, table};
use super::{Section, charts, page_of_charts};
use crate::figures::data::Data;
use crate::pages::budget::{BUDGET_FILES, ErrorBudget, TextTable};
use crate::pages::charts::{Panel, thumbnail};
use crate::pages::overview::Overview;
use crate::{ReportError, RunFolder};

/// Collects the rows of a drill. It takes plain text, and paths relative to the page.
#[derive(Debug)]
pub struct DrillPage<'p> {
    folder: &'p Path,
    columns: &'p [&'p str],
    topics: Html,
    budget: Html,
    panels: Vec<Panel>,
    rows: Vec<Html>,
    risks: Vec<Html>,
    unranked: Vec<String>,
    sound: Vec<String>,
    remarks: Vec<Html>,
    has_warning: bool,
}

impl<'p> DrillPage<'p> {
    /// A page in `folder`, with a figure of each failure in each of `columns`.
    pub fn new(folder: &'p Path, columns: &'p [&'p str]) -> DrillPage<'p> {
        DrillPage {
            folder,
            columns,
            topics: Html::default(),
            budget: Html::default(),
            panels: Vec::new(),
            rows: Vec::new(),
            risks: Vec::new(),
            unranked: Vec::new(),
            sound: Vec::new(),
            remarks: Vec::new(),
            has_warning: false,
        }
    }

    /// Opens the page with the harms of each topic.
    pub fn topics(&mut self, overview: &Overview) {
        self.topics = overview.table(self.folder);
    }

    /// Adds the error budget, whose files are in the folder `files`.
    pub fn budget(&mut self, budget: &ErrorBudget, files: &Path) {
        let chart = budget.chart();
        let shown = |text: TextTable| table(text.header, &text.rows);
        let link = |name: &str| html! { a href=(files.join(name).to_string_lossy()) { (name) } };
        self.budget = html! {
            (paragraphs("text", &budget.conclusion()))
            p class="hint" {
                "The figures are those of " (budget.about()) ". "
                "Unavailable time is a topic's unavailable sends, divided by its sends per second."
            }
            (charts(&[&chart.id]))
            (shown(budget.topic_table(usize::MAX)))
            (shown(budget.failure_table()))
            (folded("What each failure costs each topic", &shown(budget.cost_table())))
            p class="text" { "The budget assumes:" }
            ul class="text" { @for assumption in &budget.assumptions { li { (assumption) } } }
            p { (joined(BUDGET_FILES.map(link), &html! { " · " })) }
        };
        self.panels.push(chart);
    }

    /// Adds a risk after the graver ones. Each line has a label, and each link a text and a path.
    pub fn risk(&mut self, title: &str, lines: &[(&str, String)], links: &[(&str, &Path)]) {
        self.risks.push(labelled(title, lines, links));
    }

    /// Adds a paragraph to the risks that has no rank.
    pub fn unranked_risk(&mut self, text: &str) {
        self.unranked.push(text.to_owned());
    }

    /// Gives the next row the figures of the sound cluster, one for each column.
    pub fn compare_with(&mut self, figures: Vec<String>) {
        self.sound = figures;
    }

    /// Adds a result that is no risk, and has no rank.
    pub fn remark(&mut self, title: &str, lines: &[(&str, String)]) {
        self.remarks.push(labelled(title, lines, &[]));
    }

    /// Gives a verdict that is not bad the colour of a warning.
    pub fn warn(&mut self) {
        self.has_warning = true;
    }

    /// Adds a failure that has run, with its scenario file and a run's folder. A figure that is paired with `true` is highlighted.
    ///
    /// # Errors
    /// If the run cannot be read.
    pub fn row(
        &mut self,
        title: &str,
        figures: &[(String, bool)],
        remarks: &[String],
        [scenario, run]: [&Path; 2],
    ) -> Result<(), ReportError> {
        let path = self.folder.join(run);
        let folder = RunFolder::open(&path)?;
        let data = Data::read(&folder)?;
        let plot = thumbnail(&data).map_err(|why| ReportError::Corrupt { path, why: why.to_string() })?;
        let cell = |column: &str, text: &str, is_bad: bool| {
            html! { td class=(if is_bad { "n bad" } else { "n" }) data-column=(column) { (text) } }
        };
        // The caller may have given the sound cluster's figures for this failure. They are shown once, below its own.
        let sound = Vec::from_iter(self.columns.iter().zip(self.sound.drain(..)));
        let report = run.join("report.html");
        let (scenario, report) = (scenario.to_string_lossy(), report.to_string_lossy());
        self.rows.push(html! {
            tbody {
                tr {
                    th scope="row" { (title) }
                    @for (column, (text, is_bad)) in self.columns.iter().zip(figures) { (cell(column, text, *is_bad)) }
                    td rowspan=(if sound.is_empty() { "2" } else { "3" }) class="plot" {
                        // The plot is SVG without any text.
                        a href=(report) aria-label={ "report: " (title) } { (Html::from_already_escaped(plot)) }
                    }
                }
                @if !sound.is_empty() {
                    tr class="sound" {
                        td { "sound cluster" }
                        @for (column, text) in &sound { (cell(column, text, false)) }
                    }
                }
                tr { td colspan=(self.columns.len() + 1) {
                    (paragraphs("text", remarks))
                    p { a href=(report) { "report" } " · " a href=(scenario) { "scenario file" } }
                } }
            }
        });
        Ok(())
    }

    /// Adds a failure that has not run.
    pub fn skipped(&mut self, title: &str, why: &str) {
        self.rows.push(html! {
            tbody { tr { th scope="row" { (title) } td colspan=(self.columns.len() + 1) class="hint" { (why) } } }
        });
    }

    /// The page. `summary` stands above the table and `notes` below it.
    pub fn finish(self, name: &str, (verdict, is_bad): (&str, bool), summary: &[String], notes: &[String]) -> String {
        let class = if is_bad {
            "badge bad"
        } else if self.has_warning {
            "badge warn"
        } else {
            "badge"
        };
        let head = html! {
            h1 { span class=(class) id="verdict" { (verdict) } (name) }
            (paragraphs("text", summary))
        };
        let failures = html! {
            p class="hint" {
                "Each plot shows the worst run over time, on a logarithmic scale from 1 ms to 100 s: sends in blue, "
                "deliveries to consumers in orange where they are slower, and the failure in grey."
            }
            table class="drill" {
                thead { tr {
                    th { "failure" }
                    @for column in self.columns { th class="n" { (column) } }
                    th class="plot" { "latency" }
                } }
                @for row in &self.rows { (row) }
            }
        };
        let risks = html! {
            @if !self.risks.is_empty() || !self.unranked.is_empty() {
                ol { @for risk in &self.risks { li { (risk) } } }
                (paragraphs("text", &self.unranked))
            }
        };
        let sections = [
            Section { id: "topics", title: "Topics", body: self.topics },
            Section { id: "budget", title: "Error budget", body: self.budget },
            Section { id: "failures", title: "Failures", body: failures },
            Section { id: "risks", title: "Risks", body: risks },
            Section { id: "other", title: "Other results", body: html! { @for remark in &self.remarks { (remark) } } },
            Section { id: "notes", title: "Notes", body: paragraphs("text", notes) },
        ];
        page_of_charts(&format!("Drill of {name}"), &head, &sections, &self.panels, None)
    }
}

fn labelled(title: &str, lines: &[(&str, String)], links: &[(&str, &Path)]) -> Html {
    let link = |(text, path): &(&str, &Path)| html! { a href=(path.to_string_lossy()) { (text) } };
    html! {
        div class="risk text" {
            strong { (title) }
            dl {
                @for (label, text) in lines { dt { (label) } dd { (text) } }
                @if !links.is_empty() { dt { "open" } dd { (joined(links.iter().map(link), &html! { " · " })) } }
            }
        }
    }
}
