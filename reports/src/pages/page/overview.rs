//! The page of a whole command.

use std::path::{Path, PathBuf};

use maud::{Html, html};

use super::html::{command, href, joined, paragraphs};
use super::{Section, page_of_charts};
use crate::ReportError;
use crate::pages::overview::{Cell, Grade, INTERRUPTED, ListedDefect, Overview, Row};

impl Overview {
    /// Writes the page into a folder, which has the runs that it links to. Returns the path of the page.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_page(&self, folder: &Path) -> Result<PathBuf, ReportError> {
        std::fs::create_dir_all(folder).map_err(ReportError::io(folder))?;
        let title = format!("tribunal {}", self.command);
        let head = html! {
            h1 { span class={ "badge " (class(self.verdict.grade)) } id="verdict" { (self.verdict.text) } (title) }
            p class="conclusion" { (self.headline) }
            @if self.is_interrupted { p { strong { (INTERRUPTED) } } }
        };
        let with_findings = self.rows().iter().filter(|row| !row.finding.is_empty());
        let findings = html! { @for (nth, row) in with_findings.enumerate() { (finding(nth, row, folder)) } };
        let sections = [
            Section { id: "results", title: "Results", body: self.table(folder) },
            Section { id: "findings", title: "Findings", body: findings },
            Section { id: "scenarios", title: "Counterexamples", body: self.counterexamples(folder) },
            Section { id: "defects", title: "Listed defects", body: self.defects() },
            Section { id: "notes", title: "Notes", body: paragraphs("text", &self.notes) },
        ];
        let page = crate::files::own_file::page_place(&folder.join(self.command).with_extension("html"));
        crate::files::whole_file::write(&page, page_of_charts(&title, &head, &sections, &[], None))
            .map_err(ReportError::io(&page))?;
        Ok(page)
    }

    /// The table with its legend, for a page in `folder`.
    pub(super) fn table(&self, folder: &Path) -> Html {
        let headings = [self.row_kind, "result"].into_iter().chain(self.columns.iter().map(String::as_str));
        let defects = self.listed_defects();
        html! {
            div class="wide" { table class="overview" {
                thead { tr { @for name in headings { th scope="col" { (name) } } } }
                tbody {
                    @for row in self.rows() {
                        tr {
                            th scope="row" { (row.name) }
                            (cell(&row.result, folder, &defects))
                            @for own in &row.cells { (cell(own, folder, &defects)) }
                        }
                    }
                }
            } }
            p class="hint" { (self.legend) " An underlined result links to the page of its run." }
        }
    }

    /// The links to the page and the scenario of each counterexample, under the name of its row.
    fn counterexamples(&self, folder: &Path) -> Html {
        html! {
            @for row in self.rows().iter().filter(|row| !row.counterexamples.is_empty()) {
                p { strong { (row.name) } }
                ul {
                    @for example in &row.counterexamples {
                        @let links = [link("steps", &example.page, folder), link("scenario", &example.scenario, folder)];
                        li { (example.title) ": " (joined(links.into_iter().flatten(), &html! { " · " })) }
                    }
                }
            }
        }
    }

    /// The defects of all cells, each once.
    fn listed_defects(&self) -> Vec<&ListedDefect> {
        let mut all = Vec::new();
        for defect in self.rows().iter().flat_map(|row| &row.cells).flat_map(|cell| &cell.defects) {
            if !all.contains(&defect) {
                all.push(defect);
            }
        }
        all
    }

    /// An entry for each listed defect, to which the cells link.
    fn defects(&self) -> Html {
        let defects = self.listed_defects();
        if defects.is_empty() {
            return Html::default();
        }
        html! {
            p class="hint" {
                "Tribunal's brokers and client do not have these defects, so they change no verdict. "
                code { "docs/found-bugs.md" } " in the manual has the scenarios that show them."
            }
            ul {
                @for (nth, defect) in defects.iter().enumerate() {
                    li id={ "defect-" (nth) } {
                        strong { (defect.name) } ": " (defect.text)
                        @if let Some(address) = defect.report { " (" a href=(address) { "upstream report" } ")" }
                    }
                }
            }
        }
    }
}

fn class(grade: Grade) -> &'static str {
    match grade {
        Grade::Missing => "missing",
        Grade::Good => "good",
        Grade::Doubtful => "warn",
        Grade::Bad => "bad",
    }
}

fn link(text: &str, file: &Path, folder: &Path) -> Option<Html> {
    let address = href(file, folder)?;
    Some(html! { a href=(address) { (text) } })
}

/// A cell of the table. `listed` has the defects of the whole page, in the order of their entries.
fn cell(Cell { grade, text, title, link: file, defects }: &Cell, folder: &Path, listed: &[&ListedDefect]) -> Html {
    let link = file.as_ref().and_then(|file| link(text, file, folder));
    html! {
        td class=(class(*grade)) title=[(!title.is_empty()).then_some(title)] {
            @if let Some(link) = link { (link) } @else { (text) }
            @for (nth, defect) in listed.iter().enumerate().filter(|(_, defect)| defects.contains(defect)) {
                br; a class="hint" href={ "#defect-" (nth) } { "fewer with " (defect.name) }
            }
        }
    }
}

fn finding(nth: usize, row: &Row, folder: &Path) -> Html {
    let links = Vec::from_iter(row.links.iter().filter_map(|(text, file)| link(text, file, folder)));
    html! {
        div class=(if row.result.grade == Grade::Bad { "violation" } else { "violation quiet" }) {
            p { strong { (row.name) } }
            (paragraphs("text", &row.finding))
            @if let Some(text) = &row.command { (command(&format!("replay-{nth}"), text)) }
            @if !links.is_empty() { p { "Reports: " (joined(links, &html! { " · " })) } }
        }
    }
}
