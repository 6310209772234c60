//! The finding of a hunt's failure, which is read from the folder of its first run.

use super::FailureRecord;
use crate::{Answer, Finding, RunFolder};

impl FailureRecord {
    /// The finding in the first failure's folder. If that is gone or has another run by now, what the record itself knows.
    pub fn finding(&self) -> Finding {
        let stored = self.answer().map(|answer| answer.findings).unwrap_or_default();
        let of_property = stored.into_iter().find(|finding| finding.properties.contains(&self.property));
        of_property.unwrap_or_else(|| Finding {
            harm: self.first.detail.clone(),
            ..Finding::of_violation(&self.property, "", &self.first.chain)
        })
    }

    /// The lines of the failure's finding for a terminal, and the key figures of its whole run.
    pub fn lines(&self) -> Vec<String> {
        let figures = self.answer().and_then(|answer| answer.figures).map(|figures| format!("  {}", figures.line()));
        self.finding().lines("").into_iter().chain(figures).collect()
    }

    /// The answer in the first failure's folder, if that folder still holds a run with this violation.
    fn answer(&self) -> Option<Answer> {
        if self.first.folder.is_empty() {
            return None;
        }
        let folder = RunFolder::open(self.first.folder.as_ref()).ok()?;
        // The count of cases in parentheses is left out: the hunt's run has ended at its first violation.
        let detail = self.first.detail.split(" (").next()?;
        let violations = folder.read_verdict().ok()?.violations;
        if !violations.iter().any(|violation| violation.detail.starts_with(detail)) {
            return None;
        }
        folder.read_answer().ok()
    }
}
