//! What the page shows of a hunt in a user's program.

use std::path::{Path, PathBuf};

use maud::{Html, html};
use tribunal_contract::StableSort;

use super::{HuntPage, Section, ShownFinding, none, pre, table};
use crate::ReportError;
use crate::files::fault_coverage::Outcome;
use crate::files::program_hunt::{Attempt, ConfirmedFailure, ProgramHunt};

impl ProgramHunt {
    /// Writes the page beside the record, which is given as its file or its folder. Returns the path of the page.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_page(&self, record: &Path) -> Result<PathBuf, ReportError> {
        let (left, mut tried): (Vec<&Attempt>, Vec<_>) =
            self.attempts.iter().partition(|one| one.outcome == Outcome::LeftOut);
        tried.stable_sort_by_key(|one| one.outcome == Outcome::Passed);
        let traffic: Vec<_> = self.traffic.iter().map(|(kind, count)| vec![kind.clone(), count.to_string()]).collect();
        let sections = vec![
            Section { id: "tried", title: "Faults tried", body: attempts(&tried) },
            Section { id: "left-out", title: "Faults left out", body: attempts(&left) },
            Section { id: "traffic", title: "Places without faults", body: table(&["place", "#count"], &traffic) },
        ];
        let folder = record.parent().filter(|_| !record.is_dir()).unwrap_or(record);
        let page = HuntPage {
            subject: &self.subject,
            facts: format!(
                "{} · {:.0} s · a run without faults takes {:.1} s",
                self.summary(),
                self.wall_s,
                self.healthy_s
            ),
            problem: self.problem.as_deref(),
            findings: self.findings.iter().map(|found| finding(found, folder)).collect(),
            coverage: &self.coverage,
            warnings: &self.warnings,
            sections,
            panels: &[],
        };
        page.write(record)
    }
}

impl ConfirmedFailure {
    /// The report of the finding with this saved scenario, in the folder of the hunt's record.
    pub fn report_in(folder: &Path, scenario: &Path) -> PathBuf {
        folder.join(scenario.with_extension("html").file_name().unwrap_or_default())
    }
}

fn finding<'h>(found: &'h ConfirmedFailure, folder: &Path) -> ShownFinding<'h> {
    let steps = html! {
        @for (request, fault) in &found.faults { p class="cause" { (fault) " at " (request) } }
        (pre(&found.next.join("\n")))
        @for remedy in &found.remedies { p { "Remedy: " (remedy) } }
    };
    ShownFinding {
        harm: found.detail.clone(),
        steps,
        signature: &found.signature,
        frequency: format!("reproduced {} of {}", found.reproduced.0, found.reproduced.1),
        replay: &found.replay,
        report: Some(ConfirmedFailure::report_in(folder, Path::new(&found.scenario))),
        details: html! { @if !found.output.is_empty() { h3 { "Output" } (pre(&found.output)) } },
    }
}

/// A row for each fault. The first one of a schedule has its outcome.
fn attempts(attempts: &[&Attempt]) -> Html {
    let mut rows = Vec::new();
    for attempt in attempts {
        let time =
            if attempt.outcome == Outcome::LeftOut { String::new() } else { format!("{:.1} s", attempt.program_s) };
        let mut result = [attempt.outcome.name().to_owned(), time, attempt.note.clone()];
        for (n, (request, fault)) in attempt.faults.iter().enumerate() {
            let request = if n == 0 { request.clone() } else { format!("and {request}") };
            rows.push([request, fault.clone()].into_iter().chain(std::mem::take(&mut result)).collect());
        }
    }
    if rows.is_empty() { none() } else { table(&["place", "fault", "outcome", "#time", "note"], &rows) }
}
