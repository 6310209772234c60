//! The result of a hunt in a user's program, as a table and as test cases for CI.

use crate::files::program_hunt::{ConfirmedFailure, ProgramHunt};
use crate::pages::cases::{Case, Failure, Suite};
use crate::pages::overview::{Cell, Grade, Overview, Row};

impl ProgramHunt {
    /// The table of the findings, for a CI summary. Without a finding it has one row, with the hunt's verdict.
    pub fn overview(&self, verdict: Cell) -> Overview {
        let mut overview = if self.findings.is_empty() {
            Overview::new("hunt", "program", vec![Row::new(&self.subject, verdict.clone())])
        } else {
            let mut of_findings = Overview::new("hunt", "finding", self.findings.iter().map(finding_row).collect());
            of_findings.columns = vec!["faults".to_owned(), "reproduced".to_owned()];
            of_findings
        };
        overview.verdict = verdict;
        overview.headline = self.summary();
        let problem = self.problem.iter().filter_map(|why| why.lines().next());
        overview.notes = problem.map(str::to_owned).chain(self.warnings.iter().cloned()).collect();
        overview
    }

    /// A failed case for each finding, each test that fails without faults, and a problem. Otherwise one passed case.
    pub fn suite(&self) -> Suite {
        let mut cases = Vec::from_iter(self.findings.iter().map(finding_case));
        for test in &self.failing_tests {
            let message = "it fails without faults".to_owned();
            cases.push(failed_case(test, Failure { kind: "command".into(), message, ..Failure::default() }));
        }
        if let Some(problem) = &self.problem {
            let message = problem.lines().next().unwrap_or_default().to_owned();
            let failure = Failure { kind: "no-verdict".into(), message, body: problem.clone(), ..Failure::default() };
            cases.push(failed_case(&self.subject, failure));
        }
        if cases.is_empty() {
            cases.push(Case { name: self.subject.clone(), ..Case::default() });
        }
        Suite { name: "hunt", cases }
    }
}

fn finding_row(found: &ConfirmedFailure) -> Row {
    let mut row = Row::new(&found.signature, Cell::new(Grade::Bad, "FAIL"));
    let faults = Vec::from_iter(found.faults.iter().map(|(request, fault)| format!("{fault} at {request}")));
    let reproduced = format!("{} of {}", found.reproduced.0, found.reproduced.1);
    row.cells = [faults.join("; "), reproduced].map(|text| Cell::new(Grade::Missing, text)).into();
    let remedy = found.remedies.first().map(|remedy| format!("remedy: {remedy}"));
    row.finding = [found.detail.clone()].into_iter().chain(remedy).collect();
    row.command = Some(found.replay.clone());
    row
}

fn finding_case(found: &ConfirmedFailure) -> Case {
    let failure = Failure {
        kind: found.property.clone().unwrap_or_else(|| "command".into()),
        message: found.detail.clone(),
        body: found.to_string(),
        file: Some(found.scenario.clone()),
        line: None,
    };
    failed_case(&found.signature, failure)
}

fn failed_case(name: &str, failure: Failure) -> Case {
    Case { name: name.to_owned(), failure: Some(failure), ..Case::default() }
}
