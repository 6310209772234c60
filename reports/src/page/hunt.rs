//! The page of any hunt: its verdict, its findings and its coverage. `seeds.rs` and `program.rs` fill it from their records.

mod program;
mod seeds;

use std::path::{Path, PathBuf};

pub use self::seeds::{hunt_file, write_hunt_page, write_interrupted_hunt_page};
use super::html::{command, escaped, href, table};
use super::{Section, page_of_charts};
use crate::ReportError;
use crate::charts::Panel;
use crate::fault_coverage::FaultCoverage;

const NONE: &str = "<p>None.</p>";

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
    /// The steps and remedies, as HTML.
    steps: String,
    signature: &'h str,
    /// How often it has occurred, in words.
    frequency: String,
    replay: &'h str,
    /// Where the report of its run may be. The page links to it if it is there, in or below the page's folder.
    report: Option<PathBuf>,
    /// Further HTML.
    details: String,
}

impl HuntPage<'_> {
    /// Writes the page beside a record, which is given as its file or its folder.
    fn write(self, record: &Path) -> Result<PathBuf, ReportError> {
        let (word, class) = match (self.findings.is_empty(), self.problem) {
            (false, _) => ("FOUND", " bad"),
            (true, Some(_)) => ("INCONCLUSIVE", " warn"),
            (true, None) => ("NOTHING FOUND", ""),
        };
        let head = format!(
            "<h1><span class=\"badge{class}\" id=\"verdict\">{word}</span>{}</h1><p class=\"facts\">{}</p>{}",
            escaped(self.subject),
            escaped(&self.facts),
            pre(self.problem.unwrap_or_default()),
        );
        let page = match record.with_extension("html") {
            _ if record.is_dir() => record.join("hunt.html"),
            page if page == record => record.with_added_extension("html"),
            page => page,
        };
        let findings =
            self.findings.iter().enumerate().map(|(n, found)| finding(n, found, &page)).reduce(|all, one| all + &one);
        let mut sections =
            vec![Section { id: "findings", title: "Findings", body: findings.unwrap_or_else(|| NONE.into()) }];
        sections.extend((self.coverage.possible() > 0).then(|| Section {
            id: "coverage",
            title: "Coverage",
            body: self.coverage(),
        }));
        sections.extend(self.sections);
        crate::whole_file::write(&page, page_of_charts("Hunt", &head, &sections, self.panels, None))
            .map_err(ReportError::io(&page))?;
        Ok(page)
    }

    fn coverage(&self) -> String {
        let shown = |rows: &[Vec<String>]| {
            let numbers = Vec::from_iter(rows[0][1..].iter().map(|heading| format!("#{heading}")));
            table(&Vec::from_iter(rows[0][..1].iter().chain(&numbers).map(String::as_str)), &rows[1..])
        };
        let [short, long] = [false, true].map(|has_kinds| self.coverage.rows(has_kinds));
        let mut body = shown(&short);
        body.extend((long != short).then(|| format!("<details><summary>by kind</summary>{}</details>", shown(&long))));
        let notes = self.coverage.rest().into_iter().chain(self.warnings.iter().map(|one| format!("Warning: {one}")));
        notes.fold(body, |body, note| format!("{body}<p>{}</p>", escaped(&note)))
    }
}

fn link(report: &Path, page: &Path) -> Option<String> {
    Some(format!("<p><a href=\"{}\">Report of this run</a></p>", href(report, &page.with_file_name("."))?))
}

fn finding(n: usize, found: &ShownFinding<'_>, page: &Path) -> String {
    format!(
        "<div class=\"violation\"><p><strong>{}</strong></p>{}<p class=\"hint\">Signature <code>{}</code>, {}</p>\
         {}{}{}</div>",
        escaped(&found.harm),
        found.steps,
        escaped(found.signature),
        found.frequency,
        command(n, found.replay),
        found.report.as_ref().and_then(|report| link(report, page)).unwrap_or_default(),
        found.details,
    )
}

fn pre(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("<pre>{}</pre>", escaped(text)) }
}
