//! no-needless-stop: a library gives up a send, a poll, a commit or its partitions only if a broker or a fault makes it.

use tribunal_contract::{Span, Time};
use tribunal_protocol::ErrorCode;

use super::Mistake;
use crate::AppCall;
use crate::excuses::incidents::DisturbedClient;

/// What a library has given up. Its times count back from the moment of the report.
#[derive(Clone, Debug)]
pub enum GivenUp {
    /// A send or a call has failed with an error that the library has caused.
    AfterMistake {
        /// The call. `None` stands for a send.
        call: Option<AppCall>,
        /// How it has caused the error.
        mistake: Mistake,
        /// The library's message.
        text: String,
        /// The length of the send or the call.
        took: Span,
        /// Whether it has also got an error in that time that it has not caused, and cannot retry.
        was_refused: bool,
    },
    /// A send or a call has failed after an error, with retries left.
    Retriable {
        /// The call. `None` stands for a send.
        call: Option<AppCall>,
        /// The last error on the wire.
        error: ErrorCode,
        /// The library's message.
        text: String,
        /// The time for which the library may have been retrying.
        waited: Span,
        /// The least time in which its timeouts can expire.
        limit: Span,
        /// The least time in which it can use up its retries, at brokers that it cannot reach.
        retries_take: Span,
        /// Whether it has met something that cannot be retried in that time.
        was_refused: bool,
    },
    /// A call has failed although none of its requests has.
    WithoutError {
        /// The call.
        call: AppCall,
        /// The library's message.
        text: String,
        /// The time in which a cause may have come.
        since_cause: Span,
        /// Whether it got another error in that time, or its place in its group was in doubt.
        has_cause: bool,
    },
    /// A member has lost its partitions, so that it could not commit what it had processed.
    Partitions {
        /// The time in which a cause may have come.
        since_confirmed: Span,
        /// Whether it got an error in that time, one of its timeouts ran out, or a topic changed.
        has_cause: bool,
        /// Whether it had just sent a commit for a generation that it had already left.
        follows_stale_commit: bool,
    },
}

impl GivenUp {
    /// What is wrong, if nothing that the client has met explains it.
    pub(super) fn check(&self, at: Time, client: &DisturbedClient<'_>) -> Option<String> {
        let (name, last) = (client.name, |span: Span| Time(at.0.saturating_sub(span.0))..at);
        let operation = |call: &Option<AppCall>| call.map_or("a send".to_owned(), |call| format!("`{}`", call.name()));
        match self {
            GivenUp::AfterMistake { call, mistake, text, took, was_refused } => {
                let is_excused = client.met_refusal(&last(*took), *was_refused);
                let (what, why) = (operation(call), mistake.clause());
                (!is_excused).then(|| format!("the library of {name} failed {what} {why}: {text:.200}"))
            }
            GivenUp::Retriable { call, error, text, waited, limit, retries_take, was_refused } => {
                // Libraries have limits of their own for a topic that seems to be missing.
                let is_owed = error.is_retriable()
                    && !matches!(error, ErrorCode::UnknownTopicId | ErrorCode::UnknownTopicOrPartition)
                    && waited < limit;
                // Lost requests leave no error. Those behind a poll may have begun at any time before it.
                let least = *limit.min(retries_take);
                let may_have_retried = least <= *waited || *call == Some(AppCall::Poll);
                let unseen = last(least.max(*waited)).start..last(least).start;
                let is_excused = !is_owed
                    || client.met_refusal(&last(*waited), *was_refused)
                    || client.met_moved_clock(&last(*waited))
                    || may_have_retried && client.met_silence(&unseen);
                let what = operation(call);
                let (error, waited) = (error.name(), waited.as_secs_f64());
                let why = "Kafka lets it retry that error, and neither its timeouts nor its retries were used up";
                (!is_excused).then(|| {
                    format!("the library of {name} failed {what} with {error} after {waited:.3} s, although {why}: {text:.200}")
                })
            }
            GivenUp::WithoutError { call, text, since_cause, has_cause } => {
                let (time, call) = (last(*since_cause), call.name());
                let is_excused = *has_cause && client.met_trouble(&time, true)
                    || client.met_silence(&time)
                    || client.met_moved_clock(&time);
                (!is_excused).then(|| {
                    format!("the library of {name} failed `{call}`, although it met no fault and no error of a broker: {text:.200}")
                })
            }
            GivenUp::Partitions { since_confirmed, has_cause, follows_stale_commit } => {
                let time = last(*since_confirmed);
                // ILLEGAL_GENERATION shows that the coordinator was reachable, and still knew the member.
                let is_excused = *has_cause && client.met_trouble(&time, true)
                    || !follows_stale_commit && client.met_silence(&time)
                    || client.met_moved_clock(&time);
                let why = match follows_stale_commit {
                    true => {
                        "the coordinator had kept it in the group, and had only refused a commit that it sent during a rebalance"
                    }
                    false => "it met no fault and no error of a broker, and none of its timeouts ran out",
                };
                (!is_excused).then(|| format!("{name} has lost its partitions, although {why}"))
            }
        }
    }
}
