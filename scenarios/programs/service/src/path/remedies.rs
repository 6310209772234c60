//! The remedies whose cause a path shows, and those that it contradicts. Each rule is about calls of one process, in their order.

use tribunal_explain::Harm;
use tribunal_explain::remedy::Remedy;

use super::calls::{Call, Fate, Kind, Outcome, Purpose, Reset};
use super::follow::{HANGS_AFTER, Role};
use super::steps::Step;
use super::wrong_call::is_kept;

fn is_commit(call: &Call) -> bool {
    matches!(call.kind, Kind::Commit { in_transaction: false, .. }) && !matches!(call.outcome, Outcome::Refused(_))
}

fn is_effect(step: &Step<'_>) -> bool {
    step.role <= Role::Follows && step.call.is_effect()
}

/// The topic from which its process has last fetched the record before a call.
fn source<'c>(call: &Call, path: &[Step<'c>]) -> Option<&'c String> {
    path.iter().rev().find_map(|step| match &step.call.kind {
        Kind::Fetch { partition, .. } if step.call.tree == call.tree && step.call.at <= call.at => Some(&partition.0),
        _ => None,
    })
}

fn committed_topic(call: &Call) -> Option<&String> {
    if let Kind::Commit { partition, .. } = &call.kind { Some(&partition.0) } else { None }
}

/// Whether a write has put the record where other records do not go, as into a dead-letter topic or a table of failures.
fn is_diversion(write: &Step<'_>, harmed: &[Step<'_>], compared: &[Step<'_>]) -> bool {
    let call = write.call;
    let is_confirmed = match &call.kind {
        Kind::Produce { acks, .. } => *acks != 0,
        Kind::Request(request) => request.may_be_stored() && request.fate == Fate::Stored,
        // A line in a log file is not synced.
        Kind::Write { .. } => harmed.iter().any(|step| step.call.kind == Kind::Sync && step.call.peer == call.peer),
        _ => false,
    };
    let is_unusual = match compared {
        [] => harmed.iter().any(|step| {
            step.role == Role::Carries
                && step.call.has_failed()
                && step.call.ended <= call.at
                && step.action != write.action
        }),
        _ => compared.iter().all(|usual| usual.likeness().1 != write.likeness().1),
    };
    write.role == Role::Carries && is_confirmed && is_kept(call, harmed) && is_unusual
}

/// Whether a commit has not caused the loss: its process has diverted the record, or has first sent it to a topic from which its app
/// takes it up again.
fn is_sound(commit: &Call, harmed: &[Step<'_>], compared: &[Step<'_>]) -> bool {
    let is_read_again = |write: &Call| {
        let Kind::Produce { partition: (topic, _), acks: -1 | 1, .. } = &write.kind else { return false };
        let mut calls = harmed.iter().chain(compared).map(|step| step.call).filter(|call| call.app() == commit.app());
        is_kept(write, harmed)
            && calls.any(|call| matches!(&call.kind, Kind::Fetch { partition, .. } if partition.0 == *topic))
    };
    harmed.iter().any(|step| {
        let call = step.call;
        (call.tree == commit.tree && source(call, harmed) == committed_topic(commit))
            && (is_diversion(step, harmed, compared)
                || step.role == Role::Carries && call.ended <= commit.at && is_read_again(call))
    })
}

/// The step at which a consumer finds the log start behind the record.
fn passing_reset<'c>(harmed: &[Step<'c>]) -> Option<&'c Call> {
    let mut passing = harmed.iter().filter(|step| step.role == Role::Befalls).map(|step| step.call);
    passing.find(|call| matches!(call.kind, Kind::Seek { reset: Some(Reset::ToStart), .. }))
}

/// Whether a consumer has gone back before the record, although it had committed an offset past it.
fn is_read_after_commit(harmed: &[Step<'_>]) -> bool {
    let mut rewinds = harmed.iter().filter(|step| step.role == Role::Rewinds).map(|step| step.call);
    rewinds.any(|seek| {
        let Kind::Seek { partition: (topic, _), .. } = &seek.kind else { return false };
        let mut commits = harmed.iter().map(|step| step.call).filter(|call| is_commit(call) && call.is_done());
        commits.any(|call| call.tree == seek.tree && call.ended <= seek.at && committed_topic(call) == Some(topic))
    })
}

/// The remedies of other evidence whose cause has not happened to this record.
pub(super) fn contradicted(harmed: &[Step<'_>], compared: &[Step<'_>]) -> Vec<Remedy> {
    let calls = || harmed.iter().map(|step| step.call);
    let mut sends =
        harmed.iter().filter(|step| step.role == Role::Carries && matches!(step.call.kind, Kind::Produce { .. }));
    let unacknowledged = Vec::from_iter(sends.clone().map(|step| step.call).filter(|call| !call.is_done()));
    let is_passed = |send: &&Call| {
        let from = source(send, harmed);
        calls().any(|call| {
            committed_topic(call).is_some_and(|topic| from.is_none_or(|from| from == topic))
                && !is_sound(call, harmed, compared)
        })
    };
    let is_deleted = |from: &str| calls().any(|call| matches!(&call.kind, Kind::Delete { topic, .. } if topic == from));
    let is_output_deleted = sends
        .next_back()
        .is_some_and(|last| matches!(&last.call.kind, Kind::Produce { partition, .. } if is_deleted(&partition.0)));
    let is_diverted = harmed.iter().any(|step| is_diversion(step, harmed, compared));
    let is_input_gone = passing_reset(harmed).is_some()
        || calls().any(|call| matches!(call.kind, Kind::Delete { .. } | Kind::LogStart { .. }));
    let all = [
        (!unacknowledged.is_empty() && !unacknowledged.iter().any(is_passed), Remedy::AwaitSends),
        (is_diverted, Remedy::CheckSends),
        (is_output_deleted, Remedy::AcksAllForLeader),
        (is_input_gone, Remedy::EarliestReset),
        (is_read_after_commit(harmed), Remedy::OneTransaction),
    ];
    all.into_iter().filter(|(holds, _)| *holds).map(|(_, remedy)| remedy).collect()
}

/// The remedy whose cause the path of a `harmed` record shows, beside the path of a healthy one. `end` is the time at which the run
/// was judged.
pub(super) fn of(harm: Harm, harmed: &[Step<'_>], compared: &[Step<'_>], end: f64) -> Option<Remedy> {
    match harm {
        Harm::Lost => of_loss(harmed, compared),
        Harm::Duplicated if is_read_after_commit(harmed) => Some(Remedy::StayAfterCommit),
        Harm::Duplicated => of_repeat(harmed),
        Harm::Missing => waits_for_ever(harmed, end).then_some(Remedy::SetTimeout),
        _ => None,
    }
}

/// Whether the last request on a path has had no reply for a long time at `end`, while its process still runs.
fn waits_for_ever(harmed: &[Step<'_>], end: f64) -> bool {
    let calls = || harmed.iter().map(|step| step.call);
    let Some(last_request) = calls().rfind(|call| call.request().is_some()) else { return false };
    let has_process_ended = calls().any(|call| call.tree == last_request.tree && matches!(call.kind, Kind::End(_)));
    last_request.outcome == Outcome::Open && !has_process_ended && last_request.at + 6.0 * HANGS_AFTER < end
}

fn of_loss(harmed: &[Step<'_>], compared: &[Step<'_>]) -> Option<Remedy> {
    let calls = || harmed.iter().map(|step| step.call);
    if let Some(Call { kind: Kind::Seek { partition, .. }, .. }) = passing_reset(harmed)
        && calls().any(|call| matches!(&call.kind, Kind::Delete { topic, below: Some(_) } if *topic == partition.0))
    {
        return Some(Remedy::DeleteAfterCommit);
    }
    if let Some(loss) = harmed.iter().find(|step| step.call.kind == Kind::LostWrites) {
        let commit = calls().find(|call| is_commit(call))?;
        return (loss.call.tree == commit.tree).then_some(Remedy::SyncBeforeCommit);
    }
    let commit = calls().find(|call| is_commit(call) && !is_sound(call, harmed, compared))?;
    // An earlier process may have left something because of which this one has passed over the record.
    harmed
        .iter()
        .all(|step| step.call.at > commit.at || step.call.tree == commit.tree || !is_effect(step))
        .then_some(())?;
    let own = Vec::from_iter(harmed.iter().filter(|step| step.call.tree == commit.tree));
    let usual = Vec::from_iter(compared.iter().filter(|step| step.call.app() == commit.app()));
    let lacking = usual
        .iter()
        .find(|step| {
            is_effect(step) && own.iter().all(|own| (own.likeness(), own.gist()) != (step.likeness(), step.gist()))
        })?
        .call;
    let is_output = matches!(lacking.kind, Kind::Produce { .. });
    let last_try = own.iter().rfind(|step| {
        let cleans_up = step.call.request().is_some_and(|own| {
            matches!(own.purpose, Purpose::Rollback | Purpose::RollbackTo(_))
                || own.purpose == Purpose::Commit && own.fate == Fate::RolledBack
        });
        step.call.peer == lacking.peer && step.call.at < commit.at && !cleans_up
    });
    if !is_output && last_try.is_some_and(|step| step.call.has_failed()) {
        return Some(Remedy::RetryBeforeCommit);
    }
    let has_tried = own.iter().any(|step| {
        is_effect(step)
            && step.call.ended < commit.at
            && step.call.outcome != Outcome::Open
            && step.call.peer == lacking.peer
    });
    let commits_first = usual.iter().any(|step| {
        is_commit(step.call) && committed_topic(step.call) == committed_topic(commit) && step.call.at < lacking.ended
    });
    let is_at_work = own.iter().any(|step| {
        step.call.outcome == Outcome::Open && is_effect(step) || step.call.at > commit.at && step.role == Role::Carries
    });
    let is_stopping = own.iter().any(|step| step.call.kind == Kind::Terminated && step.call.at < commit.at);
    let has_ended = own.iter().any(|step| matches!(step.call.kind, Kind::End(_)));
    let remedy = if is_output { Remedy::CommitAfterOutput } else { Remedy::CommitAfterStoring };
    (has_ended && !has_tried && (commits_first || is_at_work || is_stopping)).then_some(remedy)
}

fn of_repeat(harmed: &[Step<'_>]) -> Option<Remedy> {
    if harmed
        .iter()
        .filter_map(|step| step.changed_header.as_ref())
        .any(|name| name.to_lowercase().contains("idempoten"))
    {
        return Some(Remedy::SendWithKey);
    }
    let fetches = Vec::from_iter(harmed.iter().filter(|step| matches!(step.call.kind, Kind::Fetch { .. })));
    let again = fetches.iter().skip(1).find(|step| step.likeness() == fetches[0].likeness())?.call;
    let writes = Vec::from_iter(harmed.iter().filter(|step| {
        let is_write = step.role <= Role::Follows && step.call.may_be_stored();
        step.call.app() == again.app() && is_write && !matches!(step.call.kind, Kind::Produce { .. })
    }));
    let is_repeat = |step: &&Step<'_>| {
        step.call.at > again.at && writes.iter().any(|first| first.call.at < again.at && first.action == step.action)
    };
    // If another app takes part, its own repeat may be the one that counts.
    let is_alone = harmed.iter().all(|step| {
        step.call.app() == again.app() || !is_effect(step) || matches!(step.call.kind, Kind::Produce { .. })
    });
    (is_alone && writes.iter().any(is_repeat)).then_some(Remedy::IdempotentWrite)
}

/// A sentence for a send that the client library has dropped at its first error, although Kafka asks for a retry.
pub(super) fn of_library(harmed: &[Step<'_>], libraries: &[String]) -> Option<String> {
    let mut sends =
        harmed.iter().filter(|step| step.role == Role::Carries && matches!(step.call.kind, Kind::Produce { .. }));
    let (send, None) = (sends.next()?.call, sends.next()) else { return None };
    let Outcome::Refused(error) = send.outcome else { return None };
    let later = Vec::from_iter(
        harmed.iter().map(|step| step.call).filter(|call| call.tree == send.tree && call.at >= send.ended),
    );
    let is_unaware = later.iter().any(|call| is_commit(call))
        && !later.iter().any(|call| matches!(call.kind, Kind::End(_) | Kind::Log { .. }));
    let library = if libraries.is_empty() { "the client library".to_owned() } else { libraries.join(" or ") };
    (error.is_retriable() && is_unaware).then(|| {
        format!(
            "note: {} can be retried, but {library} never sent the record again, and {} went on without an error. \
             If it checks each send, the library has reported success for a record that it did not write",
            error.name(),
            send.app()
        )
    })
}
