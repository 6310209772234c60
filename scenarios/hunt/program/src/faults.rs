//! The faults that a hunt injects, and which of them suit which request.

use std::fmt;

use toml_edit::Value;
use tribunal_language::internal::Circumstance;

use crate::below::Below;

/// The seconds in which clients find a new leader with Kafka's timeouts: a session of 9 s, and an election of the controller.
const KAFKA_FAILOVER: f64 = 15.0;

/// What happens at a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Fault {
    LostResponse,
    LostRequest,
    /// The request is refused with this error.
    Error(&'static str),
    /// The request takes effect, and the response is this error.
    ErrorAfter(&'static str),
    /// Three requests in a row are refused. That is the smallest default of `retries` among common clients.
    Burst(&'static str),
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
    /// A fault of simulated processes, at so many microseconds. That is just before its request in a run without faults.
    Below(Below, u64),
    /// A Produce is refused with an error that no client retries.
    Refused(&'static str),
}

use Fault::*;

impl Fault {
    /// Its keys in `request = { … }`.
    pub(crate) fn keys(self) -> Vec<(&'static str, Value)> {
        let (key, value, applied): (_, Value, _) = match self {
            LostResponse => ("close", true.into(), true),
            LostRequest => ("close", true.into(), false),
            Error(error) | Refused(error) => ("error", error.into(), false),
            ErrorAfter(error) => ("error", error.into(), true),
            Burst(error) => return vec![("times", 3.into()), ("error", error.into())],
            SlowResponse(millis) => ("delay", format!("{millis}ms").into(), true),
            Late => ("late", "500ms".into(), false),
            Rebalance => ("event", "rebalance".into(), false),
            Failover { applied } => ("event", "failover".into(), applied),
            Kill { applied } => ("event", "kill".into(), applied),
            Pause => ("event", "pause".into(), false),
            Restart => ("event", "restart".into(), false),
            Fault::Below(..) => return Vec::new(),
            RegistryOutage => ("for", "500ms".into(), false),
        };
        [(key, value)].into_iter().chain(applied.then(|| ("applied", true.into()))).collect()
    }

    /// Faults of one family expose the same mistake.
    pub(crate) fn family(self) -> &'static str {
        match self {
            LostResponse | ErrorAfter(_) | SlowResponse(_) | Late => "unknown outcome",
            LostRequest | Error(_) | Burst(_) => "failed request",
            Refused(_) => "refused send",
            Rebalance | Pause => "rebalance",
            Failover { .. } => "failover",
            Kill { .. } | Restart => "process restart",
            RegistryOutage => "outage",
            Fault::Below(Below::ClockJump(_), _) => "clock jump",
            Fault::Below(Below::DelayedThread, _) => "delayed thread",
            Fault::Below(..) => "network trouble",
        }
    }

    /// The seconds for which it holds up a client, with Kafka's timeouts.
    pub(crate) fn seconds(self) -> f64 {
        match self {
            Fault::Below(what, _) => what.seconds().into(),
            Failover { .. } => KAFKA_FAILOVER,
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
        matches!(self, Refused(_))
    }

    /// Whether it uses up much of a client's time or retries. A schedule has at most one such fault.
    pub(crate) fn is_long(self) -> bool {
        matches!(self, Burst(_) | SlowResponse(_) | Failover { .. } | Pause | RegistryOutage | Fault::Below(..))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LostResponse => write!(f, "lost response after the request took effect"),
            LostRequest => write!(f, "connection closed before the request took effect"),
            Error(error) => write!(f, "{error}"),
            ErrorAfter(error) => write!(f, "{error} after the request took effect"),
            Refused(error) => write!(f, "send refused for good with {error}"),
            Burst(error) => write!(f, "{error} three times in a row"),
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
            Fault::Below(what, _) => f.write_str(&what.description()),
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
    /// Errors that clients do not retry, and faults of admin requests.
    pub(crate) all: bool,
    /// Delays past Kafka's default timeouts, and faults below requests.
    pub(crate) is_simulated: bool,
}
