//! Judges a service after a send that Kafka has refused for good. No retry helps then, so only silence about a record is a finding.

use std::sync::LazyLock;

use regex_lite::Regex;
use tribunal_model::ProgramProperty::{self, AtLeastOnce, DeliveryChecked, Verify};

use super::Hunter;
use super::faults::Fault;
use super::observed::{Ending, Observed};
use super::targets::Injection;
use super::trial::Trial;

/// The names and messages that client libraries have for MESSAGE_TOO_LARGE and INVALID_RECORD.
static ERROR: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new("(?i)too[ _]?large|larger than the max|invalid[ _]?record|validate record|failed the validation")
        .expect("the pattern is valid")
});

pub(super) fn has_refusal(run: &Observed) -> bool {
    run.requests.iter().any(|one| one.injected && one.response.as_deref().is_some_and(reports_refusal))
}

/// Whether a line of a service's output reports a refused send.
pub(super) fn reports_refusal(line: &str) -> bool {
    !line.contains("DEBUG") && ERROR.is_match(line)
}

impl Hunter<'_> {
    /// Why a failed trial is no finding, if its fault is a refused send and the service was not silent about a record.
    pub(super) fn tolerance(&self, refusal: &Injection, trial: &Trial) -> Option<String> {
        let (Fault::Refused(error), run) = (refusal.fault, &trial.observed) else { return None };
        let violated = run.violations.iter().map(|(name, _)| ProgramProperty::from_name(name));
        // The properties of the brokers hold whatever the service does.
        let violated = violated.collect::<Option<Vec<_>>>()?;
        // Exit code 0 does not tell of a lost record, and means nothing in a job that also ends without faults.
        let has_stopped = run.has_app_failed || run.exits.len() > self.baseline.exits && !trial.proves_loss();
        let may_lack_record = run.ending != Ending::Passed
            || [AtLeastOnce, DeliveryChecked, Verify].iter().any(|one| violated.contains(one));
        let reaction = match () {
            () if has_stopped || matches!(run.ending, Ending::Failed(_)) => "stopped",
            () if self.options.all_faults => return None,
            () if trial.reports_refusal => "printed the error",
            () if !may_lack_record => "sent the record again",
            () => return None,
        };
        let (why, request) = (trial.failure().unwrap_or_default().1, refusal.selector.subject());
        Some(format!("the service {reaction} after {error} at {request}, so this is no finding: {why}"))
    }
}
