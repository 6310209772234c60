//! no-needless-stop and served-in-time: a library's client fails, or its call blocks, only if a broker or a fault makes it.

use tribunal_contract::{Span, Time};
use tribunal_protocol::ErrorCode;

use super::{GivenUp, Mistake};
use crate::excuses::incidents::{DisturbedClient, FaultImpact};
use crate::{AppCall, ExcuseUses, Property};

/// How runtimes name a defect of a program, and how aiokafka wraps one. No fault is a reason for such an error.
const DEFECTS: [&str; 11] = [
    "AssertionError",
    "AttributeError",
    "ClassCastException",
    "ConcurrentModificationException",
    "IndexError",
    "IndexOutOfBoundsException",
    "KeyError",
    "NullPointerException",
    "TypeError",
    "Unexpected error during",
    "runtime error:",
];

/// The error after which an application has replaced its client.
#[derive(Clone, Debug)]
pub struct LibraryError {
    /// The library's message.
    pub text: String,
    /// Kafka's error, if the library names one.
    pub code: Option<ErrorCode>,
    /// Whether the library has said that it cannot go on. Otherwise it has left the outcome of a call unknown.
    pub is_fatal: bool,
}

/// Something that an application has suffered from its library. Its times count back from the moment of the report.
#[derive(Clone, Debug)]
pub enum Incident {
    /// A call has returned late.
    Blocked {
        /// The call.
        call: AppCall,
        /// Its length.
        took: Span,
        /// The part of that after a broker last sent the client an error or acknowledged its records.
        quiet: Span,
        /// What the client's settings make it wait for, such as `linger.ms` or a rebalance.
        own_waits: Span,
    },
    /// The client had to be replaced.
    Replaced {
        /// The reason.
        error: LibraryError,
        /// The time since the start of its last work that succeeded. Earlier errors and faults have not harmed it.
        since_success: Span,
        /// Whether a broker has sent it an error in that time that it has not caused itself.
        got_error: bool,
        /// Whether one of those errors cannot be retried.
        was_refused: bool,
        /// How it has caused the error that it reports. `None` if that has another cause.
        mistake: Option<Mistake>,
    },
    /// The library has given up a send, a call or its partitions.
    GaveUp(GivenUp),
    /// A member of a share group has got nothing, although a closed member had held a record that was delivered later.
    Locked {
        /// The time since the close.
        since_close: Span,
        /// The sentence on the record.
        detail: String,
    },
    /// A member has closed without leaving its group.
    Stayed {
        /// The time since its coordinator last renewed its session.
        since_renewed: Span,
        /// Whether a request to its coordinator has failed in that time.
        got_error: bool,
    },
}

impl Incident {
    /// The time for back-offs, which reach 10 s in librdkafka. A shorter call is never wrong.
    pub const BACKOFFS: Span = Span::from_secs(15);

    /// What is wrong, if neither the brokers nor `faults` explain what the client of this name has reported at `at`.
    pub fn check(
        &self,
        at: Time,
        name: &str,
        request_timeout: Span,
        faults: &[FaultImpact],
        uses: &ExcuseUses,
    ) -> Option<(Property, String)> {
        let before = |span: Span| Time(at.0.saturating_sub(span.0));
        let client = DisturbedClient { name, request_timeout, faults, uses };
        match self {
            Incident::Blocked { call, took, quiet, own_waits } => {
                // An exponential back-off can last about as long as all earlier attempts.
                let bound = |start: Time| Incident::BACKOFFS.max(start.since(before(*took)).times(2)) + *own_waits;
                client.unexplained(before(*quiet)..at, bound).map(|unexplained| {
                    let (call, took, unexplained) = (call.name(), took.as_secs_f64(), unexplained.as_secs_f64());
                    let why = format!("no fault and no error of a broker explains {unexplained:.1} s of that");
                    (
                        Property::ServedInTime,
                        format!("the library of {name} blocked in `{call}` for {took:.1} s, and {why}"),
                    )
                })
            }
            Incident::Replaced { error, since_success, got_error, was_refused, mistake } => {
                let recent = before(*since_success)..at;
                let why = if client.met_refusal(&recent, *was_refused) {
                    return None;
                } else if let Some(mistake) = mistake {
                    &mistake.clause()
                } else if error.is_fatal || DEFECTS.iter().any(|defect| error.text.contains(defect)) {
                    "although Kafka lets it retry every error that it got"
                } else if client.met_trouble(&recent, *got_error || error.code.is_some_and(ErrorCode::is_retriable)) {
                    return None;
                } else {
                    "although it met no fault and no error of a broker"
                };
                let detail = format!("the client of {name} had to be replaced, {why}: {:.200}", error.text);
                Some((Property::NoNeedlessStop, detail))
            }
            Incident::GaveUp(what) => Some((Property::NoNeedlessStop, what.check(at, &client)?)),
            Incident::Locked { since_close, detail } => (!client.met_disturbed_brokers(&(before(*since_close)..at)))
                .then(|| (Property::ServedInTime, detail.clone())),
            Incident::Stayed { since_renewed, got_error } => {
                if client.may_have_lost_coordinator(&(before(*since_renewed)..at), *got_error) {
                    return None;
                }
                let harm = "so the next rebalance waits for the end of its session";
                Some((Property::ServedInTime, format!("{name} closed without leaving its group, {harm}")))
            }
        }
    }
}
