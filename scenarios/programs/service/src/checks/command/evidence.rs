//! Decides whether a command has lost a record, or whether the error has reached its caller.

use std::time::Duration;

use tribunal_explain::remedy::Remedy;
use tribunal_hosts::clock::duration;
use tribunal_language::Serve;
use tribunal_model::{ProgramCheck, Property};
use tribunal_reports::words::count;
use tribunal_sim::stable_hash;
use tribunal_world::external::Control;

use super::counts::{Shortfall, stable_name, stable_names};
use super::sends::{GivenUp, Sends};
use super::timeline::Timeline;
use crate::diagnosis::CommandRecords;
use crate::path::writes::{FailedCall, Writes};
use crate::run::context::Context;

/// A client may not yet have retried a request that has failed so shortly before the command's end.
const AT_ONCE: Duration = Duration::from_secs(1);
/// With their defaults, clients wait less than this between two attempts.
const LONGEST_BACKOFF: Duration = Duration::from_secs(10);
/// A command that passes so long after its first failed request has waited for the send, and has then gone on without it.
const LONG_WAIT: Duration = Duration::from_secs(25);

pub(super) struct Evidence {
    pub(super) sends: Sends,
    /// `None` in real time, where calls to other servers are not seen.
    pub(super) writes: Option<Writes>,
    pub(super) timeline: Timeline,
    pub(super) has_passed: bool,
}

/// Data that is gone, although nobody was told.
struct Loss {
    /// Such as `Produce orders`.
    call: String,
    /// `None` for a call to another server.
    topic: Option<String>,
    why: String,
    remedy: Remedy,
}

/// The evidence beside the counts of a run without faults.
struct Comparison<'c> {
    evidence: &'c Evidence,
    serve: &'c Serve,
    of_topics: Shortfall,
    of_writes: Shortfall,
    /// The calls to other servers that do not fail without faults.
    failed_calls: Vec<&'c FailedCall>,
}

impl Evidence {
    /// Completes the records, and adds the check to the run. Returns whether `allows_reported_loss` allows the command's failure.
    pub(super) fn conclude(self, mut records: CommandRecords, context: &Context, run: &mut Control<'_, '_>) -> bool {
        self.count(&mut records);
        let comparison = Comparison::new(&self, &records, &context.scenario.live().serve);
        let loss = comparison.loss();
        records.missing = comparison.missing();
        records.has_harmed_test_input = comparison.has_harmed_test_input();
        records.has_failed_call = comparison.has_failed_call();
        let is_failure_allowed = comparison.has_refusal() && !self.has_passed && loss.is_none();
        records.is_failure_allowed = is_failure_allowed;
        if is_failure_allowed {
            records.excuse = Some("the command fails, and loses no record in silence".to_owned());
        } else if self.has_passed && loss.is_none() {
            records.excuse = comparison.unfinished_send();
        }
        if let Some(Loss { call, topic, remedy, .. }) = &loss {
            records.lost_topic.clone_from(topic);
            records.given_up_at = Some(call.clone());
            context.diagnosis.borrow_mut().remedies = vec![remedy.to_string()];
            run.results().explanation = vec![format!("remedy: {remedy}")];
        }
        let cases = records.topics.values().chain(records.writes.values()).sum::<u32>().max(1);
        run.results().checks.push(ProgramCheck::new(Property::SilentLoss, cases as usize, loss.map(|loss| loss.why)));
        context.warn(run, records.excuse.clone());
        context.diagnosis.borrow_mut().records = Some(records);
        is_failure_allowed
    }

    fn count(&self, records: &mut CommandRecords) {
        records.topics = stable_names(&self.sends.counts);
        (records.repeated, records.overtaken) = (self.sends.repeated, self.sends.overtaken);
        records.beyond_sends = self.sends.beyond_sends;
        if let Some(writes) = &self.writes {
            records.writes = stable_names(&writes.counts);
            records.errors = writes.failures.iter().map(|call| hash_of_error(&call.error)).collect();
            records.statements = writes.statements.iter().cloned().collect();
        }
    }
}

/// Words with digits are times and ids, which differ from run to run.
fn hash_of_error(error: &str) -> String {
    let words = error.split(|letter: char| !letter.is_alphanumeric());
    let letters = String::from_iter(words.filter(|word| word.chars().all(char::is_alphabetic)));
    format!("{:08x}", stable_hash(&letters) as u32)
}

impl<'c> Comparison<'c> {
    fn new(evidence: &'c Evidence, records: &CommandRecords, serve: &'c Serve) -> Comparison<'c> {
        let is_usual =
            |call: &FailedCall| serve.healthy_errors.iter().flatten().any(|usual| *usual == hash_of_error(&call.error));
        let failures = evidence.writes.iter().flat_map(|writes| &writes.failures);
        let healthy_writes = serve.healthy_writes.as_ref().filter(|_| evidence.writes.is_some());
        Comparison {
            evidence,
            serve,
            of_topics: Shortfall::of(&records.topics, serve.healthy_records.as_ref()),
            of_writes: Shortfall::of(&records.writes, healthy_writes),
            failed_calls: failures.filter(|call| !is_usual(call)).collect(),
        }
    }

    /// Whether the run has a fault that no retry overcomes.
    fn has_refusal(&self) -> bool {
        self.serve.allows_reported_loss == Some(true)
    }

    fn is_test_input(&self, topic: &str) -> bool {
        self.serve.test_topics.iter().flatten().any(|of_test| *of_test == stable_name(topic))
    }

    fn has_harmed_test_input(&self) -> bool {
        let Sends { given_up, with_repeats, .. } = &self.evidence.sends;
        given_up.iter().map(|send| &send.topic).chain(with_repeats).any(|topic| self.is_test_input(topic))
    }

    /// Whether the last attempt of a send or of a call has failed, so that its caller was told of an error.
    fn has_failed_call(&self) -> bool {
        let Sends { unacknowledged, aborted, .. } = &self.evidence.sends;
        // An abort is also how a correct run withdraws records.
        let has_unusual_abort = aborted.iter().any(|topic| self.of_topics.at(topic).is_some());
        !unacknowledged.is_empty() || has_unusual_abort || !self.failed_calls.is_empty()
    }

    fn missing(&self) -> Option<String> {
        let lacking = self.of_topics.lacking.iter().chain(&self.of_writes.lacking);
        let all = Vec::from_iter(lacking.map(|(name, stored, healthy)| format!("{name} has {stored} of {healthy}")));
        (!all.is_empty()).then(|| all.join(", "))
    }

    /// A dead-letter topic or a table of failures may have got what is missing.
    fn is_diverted(&self, stored: u32, healthy: u32) -> bool {
        stored + self.of_topics.surplus + self.of_writes.surplus >= healthy
    }

    /// Whether the command has changed rows with a statement that no healthy run has, as an outbox does to keep a failed send.
    fn has_stored_failure(&self) -> bool {
        let (Some(writes), Some(usual)) = (&self.evidence.writes, &self.serve.healthy_statements) else { return false };
        writes.statements.iter().any(|statement| !usual.contains(statement))
    }

    fn sends_of_application(&self) -> impl Iterator<Item = &GivenUp> {
        self.evidence.sends.given_up.iter().filter(|send| !self.is_test_input(&send.topic))
    }

    fn loss(&self) -> Option<Loss> {
        let of_send = self.sends_of_application().find_map(|send| {
            let why = self.why_lost(send)?;
            Some(Loss {
                call: format!("Produce {}", stable_name(&send.topic)),
                topic: Some(send.topic.clone()),
                why,
                remedy: send.remedy,
            })
        });
        of_send.or_else(|| self.skipped_write())
    }

    /// The sentence for a send that is lost in silence. `None` if its caller may know of it, or its client may still send it.
    fn why_lost(&self, send: &GivenUp) -> Option<String> {
        let shortfall = self.shortfall_after(send);
        if send.was_acknowledged {
            return self.why_acknowledged_is_lost(send, shortfall);
        }
        let shortfall = shortfall?;
        if self.evidence.has_passed {
            return self.has_client_stopped_retrying(send).then(|| format!("the command succeeds, but {shortfall}"));
        }
        self.has_waited_in_vain(send).then(|| format!("the command goes on to wait for a failed send: {shortfall}"))
    }

    fn why_acknowledged_is_lost(&self, send: &GivenUp, shortfall: Option<String>) -> Option<String> {
        // Compaction removes a record that has a successor, and does so without faults too.
        if send.is_superseded && shortfall.is_none() {
            return None;
        }
        let ending = if self.evidence.has_passed { "succeeds" } else { "is told of no error" };
        Some(format!("the command {ending}, but {}", shortfall.as_ref().unwrap_or(&send.what)))
    }

    /// The words for a send and for the records that its topic lacks. `None` if it lacks none, or they are elsewhere.
    fn shortfall_after(&self, send: &GivenUp) -> Option<String> {
        let &(_, stored, healthy) = self.of_topics.at(&send.topic)?;
        if self.is_diverted(stored, healthy) || !send.was_acknowledged && self.has_stored_failure() {
            return None;
        }
        let records = count(stored.into(), "record");
        Some(format!("{}; {} has {records} and without faults {healthy}", send.what, send.topic))
    }

    /// Whether the client of a command that has passed would not have sent the record again.
    fn has_client_stopped_retrying(&self, send: &GivenUp) -> bool {
        let timeline = &self.evidence.timeline;
        if send.is_final
            || timeline.since_last_failure() >= LONGEST_BACKOFF
            || timeline.since_first_failure() >= LONG_WAIT
        {
            return true;
        }
        // A client may still be retrying at the end of a long fault, but not after a short one.
        !self.has_refusal() && (!send.is_idempotent || timeline.since_first_failure() >= AT_ONCE)
    }

    /// Whether a failed command has waited for the record of a refused send. An error that reaches the caller ends a test early,
    /// so one that reads on for longer than without faults has not got the error.
    fn has_waited_in_vain(&self, send: &GivenUp) -> bool {
        let timeline = &self.evidence.timeline;
        let Some(mut usual_time) = self.serve.healthy_within.map(duration) else { return false };
        if !self.has_refusal() || timeline.has_uncommitted_input(&send.topic) {
            return false;
        }
        // A client that retries gives up some time after its last attempt.
        if !send.is_final {
            usual_time += LONGEST_BACKOFF;
        }
        let has_stopped_retrying = send.is_final || timeline.since_last_failure() >= LONGEST_BACKOFF;
        has_stopped_retrying && timeline.has_read_beyond(&send.topic, usual_time)
    }

    /// A record whose offset is committed, although the call that stores it has failed.
    fn skipped_write(&self) -> Option<Loss> {
        let (name, stored, healthy) = self.of_writes.lacking.first()?;
        if self.is_diverted(*stored, *healthy) {
            return None;
        }
        let (call, (topic, offset)) =
            self.failed_calls.iter().find_map(|call| Some((call, call.passed_by.as_ref()?)))?;
        let why = format!(
            "{} has failed ({}), and offset {offset} of {topic} was committed all the same; `{name}` has changed {} and without faults {healthy}",
            call.name,
            call.error,
            count((*stored).into(), "row"),
        );
        Some(Loss { call: stable_name(&call.name), topic: None, why, remedy: Remedy::RetryBeforeCommit })
    }

    /// The note for a command that has passed while its client was still retrying.
    fn unfinished_send(&self) -> Option<String> {
        let why = self.sends_of_application().find_map(|send| self.shortfall_after(send))?;
        Some(format!("the command has ended before its client could send a record again: {why}"))
    }
}
