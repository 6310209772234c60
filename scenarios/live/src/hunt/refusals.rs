//! Judges a service after a send that Kafka has refused for good. No retry helps then, so only silence about a record is a finding.

use tribunal_contract::SortedSet;
use tribunal_model::ProgramProperty::{self, AtLeastOnce, DeliveryChecked, Verify};

use super::Hunter;
use super::faults::Fault;
use super::observed::Ending;
use super::targets::Injection;
use super::trial::Trial;

/// The names and messages that client libraries have for MESSAGE_TOO_LARGE and INVALID_RECORD, in lower-case letters.
const ERRORS: [&str; 5] = ["toolarge", "largerthanthemax", "invalidrecord", "validaterecord", "failedthevalidation"];
/// A line with a word of each list reports a failed send without naming the error.
const SENDING: [&str; 5] = ["deliver", "produce", "publish", "send", "write"];
const FAILING: [&str; 5] = ["error", "exception", "fail", "refused", "reject"];

/// The lines of a service's output that may report a refused send. Only their letters are kept, so that two runs can be compared.
pub(super) fn send_errors(output: &str) -> SortedSet<String> {
    // A line with `%` first is librdkafka's own, and tells of connections.
    let lines = output.lines().filter(|line| !line.starts_with('%') && !line.contains("DEBUG"));
    let errors = lines.filter_map(|line| {
        let words = line.split(|letter: char| !letter.is_ascii_alphanumeric());
        let letters =
            String::from_iter(words.filter(|word| word.bytes().all(|byte| byte.is_ascii_alphabetic()))).to_lowercase();
        let has = |words: [&str; 5]| words.iter().any(|word| letters.contains(word));
        (has(ERRORS) || has(SENDING) && has(FAILING) && !line.contains("INFO")).then_some(letters)
    });
    errors.collect()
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
            () if !trial.send_errors.is_subset(&self.baseline.send_errors) => "printed the error",
            () if !may_lack_record => "sent the record again",
            () => return None,
        };
        let (why, request) = (trial.failure().unwrap_or_default().1, refusal.selector.subject());
        Some(format!("the service {reaction} after {error} at {request}, so this is no finding: {why}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_line_about_a_failed_send_is_a_report() {
        for line in [
            "KafkaError{code=MSG_SIZE_TOO_LARGE}",
            "InvalidRecordException",
            "omkafka: kafka delivery FAIL on Topic 'out'",
        ] {
            assert_eq!(send_errors(line).len(), 1, "{line}");
        }
        assert!(send_errors("%3|17.1|FAIL|rdkafka#producer-1| Disconnected\ncommit failed\ndelivered 7").is_empty());
        assert_eq!(send_errors("10:01 send errors: 0"), send_errors("10:02 send errors: 0"));
    }
}
