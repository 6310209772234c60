//! What a hunt lets happen at a request.

use std::fmt;

use tribunal_contract::Span;
use tribunal_language::{Circumstance, RequestEvent, RequestFault};
use tribunal_protocol::ErrorCode;

use super::below::Below;

/// The seconds in which clients find a new leader with Kafka's timeouts: a session of 9 s, and an election of the controller.
pub(crate) const KAFKA_FAILOVER: f64 = 15.0;
/// The error after which a transaction can only abort.
pub(crate) const FORCES_ABORT: ErrorCode = ErrorCode::UnknownServerError;
/// Longer than the delivery timeouts of Java, 120 s, and of librdkafka, 300 s. It counts from the start of the program.
const OUTLASTS: Span = Span::from_millis(360_000);

/// What happens at a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Effect {
    LostResponse,
    LostRequest,
    /// The request is refused with this error.
    Error(ErrorCode),
    /// The request takes effect, and the response is this error.
    ErrorAfter(ErrorCode),
    /// Three requests in a row are refused. That is the smallest default of `retries` among common clients.
    Burst(ErrorCode),
    /// The response is held for so many milliseconds.
    SlowResponse(u32),
    Late,
    Rebalance,
    Failover {
        applied: bool,
    },
    Kill {
        applied: bool,
    },
    Pause,
    Restart,
    RegistryOutage,
    /// A fault of simulated processes, at so many milliseconds. That is just before its request in a run without faults.
    Below(Below, u64),
    /// A Produce is refused with an error that no client retries.
    Refused(ErrorCode),
    /// Each Produce is refused with an error that clients retry, for longer than they do by default.
    Outlasting(ErrorCode),
}

use Effect::*;

impl Effect {
    /// The length of its `request` fault. `None` if a number of requests ends that.
    pub(crate) fn length(self) -> Option<Span> {
        matches!(self, Outlasting(_)).then_some(OUTLASTS)
    }

    /// The fault with this effect on any request. `None` if it is no `request` fault.
    pub(super) fn request_fault(self) -> Option<RequestFault> {
        let plain = RequestFault::default();
        let event = |event, applied| RequestFault { event: Some(event), applied, ..RequestFault::default() };
        Some(match self {
            LostResponse => RequestFault { close: true, applied: true, ..plain },
            LostRequest => RequestFault { close: true, ..plain },
            Error(error) | Refused(error) => RequestFault { error: Some(error), ..plain },
            Outlasting(error) => RequestFault { error: Some(error), times: 0, ..plain },
            ErrorAfter(error) => RequestFault { error: Some(error), applied: true, ..plain },
            Burst(error) => RequestFault { error: Some(error), times: 3, ..plain },
            SlowResponse(millis) => {
                RequestFault { delay: Some(Span::from_millis(millis.into())), applied: true, ..plain }
            }
            Late => RequestFault { late: Some(Span::from_millis(500)), ..plain },
            Rebalance => event(RequestEvent::Rebalance, false),
            Failover { applied } => event(RequestEvent::Failover, applied),
            Kill { applied } => event(RequestEvent::Kill, applied),
            Pause => event(RequestEvent::Pause, false),
            Restart => event(RequestEvent::Restart, false),
            Effect::Below(..) | RegistryOutage => return None,
        })
    }

    /// Its row in the coverage.
    pub(crate) fn kind(self) -> &'static str {
        match self {
            Error(FORCES_ABORT) => "abort",
            ErrorAfter(FORCES_ABORT) => "abort after effect",
            Effect::Below(..) => "below requests",
            Burst(_) | Error(_) => "error",
            ErrorAfter(_) => "error after effect",
            Failover { .. } => "broker failover",
            Kill { applied: false } => "kill",
            Kill { applied: true } => "kill after effect",
            Late => "late delivery",
            LostRequest => "closed connection",
            LostResponse => "lost response",
            Outlasting(_) => "error past the retries",
            Pause => "pause",
            Rebalance => "rebalance",
            Refused(_) => "refused send",
            RegistryOutage => "registry outage",
            Restart => "restart",
            SlowResponse(_) => "delayed response",
        }
    }

    /// Faults of one family expose the same mistake.
    pub(crate) fn family(self) -> &'static str {
        match self {
            LostResponse | ErrorAfter(_) | SlowResponse(_) | Late => "unknown outcome",
            LostRequest | Error(_) | Burst(_) => "failed request",
            Outlasting(_) | Refused(_) => "refused send",
            Rebalance | Pause => "rebalance",
            Failover { .. } => "failover",
            Kill { .. } | Restart => "process restart",
            RegistryOutage => "outage",
            Effect::Below(Below::ClockJump(_), _) => "clock jump",
            Effect::Below(Below::DelayedThread, _) => "delayed thread",
            Effect::Below(..) => "network trouble",
        }
    }

    /// The seconds for which it holds up a client, with Kafka's timeouts.
    pub(crate) fn seconds(self) -> f64 {
        match self {
            Effect::Below(what, _) => what.seconds().into(),
            Failover { .. } => KAFKA_FAILOVER,
            Outlasting(_) => OUTLASTS.as_secs_f64(),
            SlowResponse(millis) => f64::from(millis) / 1e3,
            _ => 0.0,
        }
    }

    pub(crate) fn assumes(self) -> Option<Circumstance> {
        match self {
            Kill { .. } | Restart => Some(Circumstance::Restart),
            Pause => Some(Circumstance::Pause),
            _ => None,
        }
    }

    pub(crate) fn is_refusal(self) -> bool {
        matches!(self, Outlasting(_) | Refused(_))
    }

    /// Whether it uses up much of a client's time or retries. A schedule has at most one such fault.
    pub(crate) fn is_long(self) -> bool {
        matches!(self, Burst(_) | SlowResponse(_) | Failover { .. } | Pause | RegistryOutage | Effect::Below(..))
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LostResponse => write!(f, "lost response after the request took effect"),
            LostRequest => write!(f, "connection closed before the request took effect"),
            Error(error) => write!(f, "{}", error.name()),
            ErrorAfter(error) => write!(f, "{} after the request took effect", error.name()),
            Refused(error) => write!(f, "send refused for good with {}", error.name()),
            Outlasting(error) => write!(f, "{} for {:.0} s", error.name(), OUTLASTS.as_secs_f64()),
            Burst(error) => write!(f, "{} three times in a row", error.name()),
            SlowResponse(millis) => write!(f, "response delayed by {millis} ms"),
            Late => write!(f, "late delivery after a disconnect"),
            Rebalance => write!(f, "rebalance between poll and commit"),
            Failover { applied: true } => write!(f, "broker failover before the request was replicated"),
            Failover { applied: false } => write!(f, "broker failover"),
            Kill { applied: true } => write!(f, "process killed after the request took effect"),
            Kill { applied: false } => write!(f, "process killed before the request arrived"),
            Pause => write!(f, "process paused past its session"),
            Restart => write!(f, "process restarted by SIGTERM"),
            RegistryOutage => write!(f, "registry outage of 500 ms"),
            Effect::Below(what, _) => f.write_str(&what.description()),
        }
    }
}

/// What a hunt may inject.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Scope {
    /// Faults of processes, if the scenario has apps.
    pub(crate) apps: bool,
    /// Sends that are refused for good, if a delivery or a verifier would show what became of their records.
    pub(crate) refusals: bool,
    /// Refused sends and errors that outlast the retries, for a command whose records are counted.
    pub(crate) counts_records: bool,
    /// Errors that clients do not retry, and faults of admin requests.
    pub(crate) all: bool,
    /// Delays past Kafka's default timeouts, and faults below requests.
    pub(crate) is_simulated: bool,
}
