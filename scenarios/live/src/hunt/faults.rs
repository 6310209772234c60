//! The faults that a hunt injects, and which of them suit which request.

use std::fmt;

use toml_edit::Value;
use tribunal_language::internal::Circumstance;

use super::below::Below;
use super::errors::returned_to;
use super::observed::{REGISTRY, Request};

/// The seconds in which clients find a new leader with Kafka's timeouts: a session of 9 s, and an election of the controller.
const KAFKA_FAILOVER: f64 = 15.0;

/// What happens at a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Fault {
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
    pub(super) fn keys(self) -> Vec<(&'static str, Value)> {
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
    pub(super) fn family(self) -> &'static str {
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
    pub(super) fn seconds(self) -> f64 {
        match self {
            Fault::Below(what, _) => what.seconds().into(),
            Failover { .. } => KAFKA_FAILOVER,
            SlowResponse(millis) => f64::from(millis) / 1e3,
            _ => 0.0,
        }
    }

    pub(super) fn assumes(self) -> Option<Circumstance> {
        match self {
            Kill { .. } | Restart => Some(Circumstance::Restart),
            Pause => Some(Circumstance::Pause),
            _ => None,
        }
    }

    pub(super) fn is_refusal(self) -> bool {
        matches!(self, Refused(_))
    }

    /// Whether it uses up much of a client's time or retries. A schedule has at most one such fault.
    pub(super) fn is_long(self) -> bool {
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
pub(super) struct Scope {
    /// Faults of processes, if the scenario has apps.
    pub(super) apps: bool,
    /// Sends that are refused for good, if a delivery or a verifier would show what became of their records.
    pub(super) refusals: bool,
    /// Errors that clients do not retry, and faults of admin requests.
    pub(super) all: bool,
    /// Delays past Kafka's default timeouts, and faults below requests.
    pub(super) is_simulated: bool,
}

/// The seconds by which a fault below requests precedes the arrival of its request, so that it meets the sending.
const BEFORE_REQUEST: f64 = 0.002;
const FAILOVER: Fault = Failover { applied: false };

/// The faults that Kafka can cause at a request, each with a rank. Low ranks are tried first.
pub(super) fn suited(request: &Request, scope: Scope) -> Vec<(u32, Fault)> {
    let (api, mut faults) = (request.api.as_str(), Vec::new());
    match api {
        "Produce" => faults = produce(request),
        "OffsetCommit" | "TxnOffsetCommit" => {
            faults.extend(request.is_member.then_some((3, Rebalance)));
            faults.extend([
                (18, LostResponse),
                (26, LostRequest),
                (28, FAILOVER),
                (42, Late),
                (48, SlowResponse(2_000)),
            ]);
        }
        // A late EndTxn is left out: before KIP-890 it ends the next transaction, whatever the program does.
        "EndTxn" => faults.extend([(9, LostResponse), (19, SlowResponse(2_000)), (29, FAILOVER), (45, LostRequest)]),
        "AddOffsetsToTxn" | "AddPartitionsToTxn" => faults.push((52, LostResponse)),
        "InitProducerId" => faults.push((if request.groups.is_empty() { 60 } else { 50 }, LostResponse)),
        "Fetch" => faults.extend([(20, LostRequest), (30, FAILOVER), (36, SlowResponse(1_500))]),
        "OffsetFetch" => faults.push((54, LostRequest)),
        "ListOffsets" => faults.push((58, LostRequest)),
        "FindCoordinator" => faults.push((75, LostRequest)),
        // A member that is lost while it joins or leaves holds up its group for a session, whatever the program does.
        "JoinGroup" if !request.is_member => faults.push((68, LostRequest)),
        "SyncGroup" | "Heartbeat" => faults.extend([(66, LostResponse), (80, FAILOVER)]),
        "ConsumerGroupHeartbeat" => faults.push((56, LostResponse)),
        // The `subscribe` of kafkajs does not retry this.
        "Metadata" if scope.all => faults.push((59, LostRequest)),
        REGISTRY => faults.push((6, RegistryOutage)),
        "CreateTopics"
        | "CreatePartitions"
        | "DeleteTopics"
        | "DeleteRecords"
        | "DeleteGroups"
        | "AlterConfigs"
        | "IncrementalAlterConfigs"
            if scope.all =>
        {
            faults.extend([(25, LostResponse), (55, LostRequest)]);
        }
        _ => {}
    }
    faults.extend(returned_to(request, scope));
    let [before, after] = [false, true].map(|applied| Kill { applied });
    match api {
        "OffsetCommit" | "TxnOffsetCommit" if scope.apps => faults.extend([(1, before), (4, after), (23, Pause)]),
        "Produce" if scope.apps => faults.extend([(2, before), (11, after), (15, Restart), (21, Pause)]),
        "EndTxn" if scope.apps => faults.extend([(5, before), (7, after), (31, Pause)]),
        "Fetch" if scope.apps => faults.extend([(33, before), (34, Restart)]),
        _ => {}
    }
    if scope.is_simulated {
        faults.extend(of_simulation(request));
    }
    faults
}

fn of_simulation(request: &Request) -> Vec<(u32, Fault)> {
    // Each delay is just longer than a default: the request timeout, the session timeout and the transaction timeout.
    let delay = match request.api.as_str() {
        "Fetch" | "OffsetCommit" | "TxnOffsetCommit" => Some(35_000),
        "ConsumerGroupHeartbeat" | "Heartbeat" => Some(50_000),
        "EndTxn" => Some(65_000),
        _ => None,
    };
    let at = ((request.at - BEFORE_REQUEST).max(0.0) * 1e6) as u64;
    let below = Below::ALL.into_iter().filter(|_| request.api == "Produce" || request.api == "OffsetCommit");
    delay
        .map(|delay| (62, SlowResponse(delay)))
        .into_iter()
        .chain(below.map(|what| (64, Fault::Below(what, at))))
        .collect()
}

fn produce(request: &Request) -> Vec<(u32, Fault)> {
    if request.acks == Some(0) {
        return vec![(0, LostRequest), (20, FAILOVER)];
    }
    let waits_for_isr = request.acks == Some(-1);
    let mut faults = vec![
        (if request.idempotent { 10 } else { 0 }, LostResponse),
        (if waits_for_isr { 17 } else { 1 }, Failover { applied: true }),
        (13, SlowResponse(2_500)),
        (25, LostRequest),
        (30, Late),
    ];
    // Clients wait a little longer than the timeout that they send.
    let timeout = request.timeout_ms.and_then(|millis| u32::try_from(millis).ok()).filter(|millis| *millis > 2_000);
    faults.extend(timeout.map(|millis| (35, SlowResponse(millis + 500))));
    faults
}
