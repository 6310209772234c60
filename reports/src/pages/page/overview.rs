//! The page of a whole command.

use std::path::{Path, PathBuf};

use maud::{Html, html};

use super::html::{command, href, joined, paragraphs};
use super::{Section, page_of_charts};
use crate::ReportError;
use crate::pages::overview::{Cell, Grade, INTERRUPTED, Overview, Row};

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
        html! {
            div class="wide" { table class="overview" {
                thead { tr { @for name in headings { th scope="col" { (name) } } } }
                tbody {
                    @for row in self.rows() {
                        tr {
                            th scope="row" { (row.name) }
                            (cell(&row.result, folder))
                            @for own in &row.cells { (cell(own, folder)) }
                        }
                    }
                }
            } }
            p class="hint" { (self.legend) " An underlined result links to the page of its run." }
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

fn cell(Cell { grade, text, title, link: file }: &Cell, folder: &Path) -> Html {
    let link = file.as_ref().and_then(|file| link(text, file, folder));
    html! {
        td class=(class(*grade)) title=[(!title.is_empty()).then_some(title)] {
            @if let Some(link) = link { (link) } @else { (text) }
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
