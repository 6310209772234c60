//! The page of any hunt: its verdict, its findings and its coverage. `seeds.rs` and `program.rs` fill it from their records.

mod program;
mod seeds;

use std::path::{Path, PathBuf};

use maud::{Html, html};

use super::html::{command, folded, href, table};
use super::{Section, page_of_charts};
use crate::ReportError;
use crate::files::fault_coverage::FaultCoverage;
use crate::pages::charts::Panel;

pub use crate::pages::page::hunt::seeds::{hunt_file, write_hunt_page, write_interrupted_hunt_page};

struct HuntPage<'h> {
    subject: &'h str,
    /// The counts, in a line.
    facts: String,
    /// Why the hunt has no verdict.
    problem: Option<&'h str>,
    findings: Vec<ShownFinding<'h>>,
    coverage: &'h FaultCoverage,
    warnings: &'h [String],
    /// What follows the coverage.
    sections: Vec<Section>,
    panels: &'h [Panel],
}

/// A group of failures.
struct ShownFinding<'h> {
    harm: String,
    /// The steps and remedies.
    steps: Html,
    signature: &'h str,
    /// How often it has occurred, in words.
    frequency: String,
    replay: &'h str,
    /// Where the report of its run may be. The page links to it if it is there, in or below the page's folder.
    report: Option<PathBuf>,
    /// What follows the command and the link.
    details: Html,
}

impl HuntPage<'_> {
    /// Writes the page beside a record, which is given as its file or its folder.
    fn write(self, record: &Path) -> Result<PathBuf, ReportError> {
        let (word, class) = match (self.findings.is_empty(), self.problem) {
            (false, _) => ("FOUND", "badge bad"),
            (true, Some(_)) => ("INCONCLUSIVE", "badge warn"),
            (true, None) => ("NOTHING FOUND", "badge"),
        };
        let head = html! {
            h1 { span class=(class) id="verdict" { (word) } (self.subject) }
            p class="facts" { (self.facts) }
            (pre(self.problem.unwrap_or_default()))
        };
        let page = match record.with_extension("html") {
            _ if record.is_dir() => record.join("hunt.html"),
            page if page == record => record.with_added_extension("html"),
            page => page,
        };
        let page = crate::files::own_file::page_place(&page);
        let findings = html! {
            @if self.findings.is_empty() { (none()) }
            @for (nth, found) in self.findings.iter().enumerate() { (finding(nth, found, &page)) }
        };
        let mut sections = vec![Section { id: "findings", title: "Findings", body: findings }];
        sections.extend((self.coverage.possible() > 0).then(|| Section {
            id: "coverage",
            title: "Coverage",
            body: self.coverage(),
        }));
        sections.extend(self.sections);
        crate::files::whole_file::write(&page, page_of_charts("Hunt", &head, &sections, self.panels, None))
            .map_err(ReportError::io(&page))?;
        Ok(page)
    }

    fn coverage(&self) -> Html {
        let shown = |rows: &[Vec<String>]| {
            let numbers = Vec::from_iter(rows[0][1..].iter().map(|heading| format!("#{heading}")));
            table(&Vec::from_iter(rows[0][..1].iter().chain(&numbers).map(String::as_str)), &rows[1..])
        };
        let [short, long] = [false, true].map(|has_kinds| self.coverage.rows(has_kinds));
        html! {
            (shown(&short))
            @if long != short { (folded("by kind", &shown(&long))) }
            @if let Some(rest) = self.coverage.rest() { p { (rest) } }
            @for warning in self.warnings { p { "Warning: " (warning) } }
        }
    }
}

fn finding(nth: usize, found: &ShownFinding<'_>, page: &Path) -> Html {
    let folder_of_page = page.with_file_name(".");
    let report = found.report.as_ref().and_then(|report| href(report, &folder_of_page));
    html! {
        div class="violation" {
            p { strong { (found.harm) } }
            (found.steps)
            p class="hint" { "Signature " code { (found.signature) } ", " (found.frequency) }
            (command(&format!("replay-{nth}"), found.replay))
            @if let Some(report) = report { p { a href=(report) { "Report of this run" } } }
            (found.details)
        }
    }
}

/// The body of a section whose list is empty.
fn none() -> Html {
    html! { p { "None." } }
}

fn pre(text: &str) -> Html {
    html! { @if !text.is_empty() { pre { (text) } } }
}
