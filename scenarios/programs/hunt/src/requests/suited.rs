//! The faults that suit a request, each with its rank.

use tribunal_service::run::observed::{REGISTRY, Request};

use super::below::Below;
use super::effect::Effect::*;
use super::effect::{Effect, Scope};
use super::errors::returned_to;

/// The seconds by which a fault below requests precedes the arrival of its request, so that it meets the sending.
const BEFORE_REQUEST: f64 = 0.002;

const FAILOVER: Effect = Failover { applied: false };

/// The faults that Kafka can cause at a request, each with a rank. Low ranks are tried first.
pub(crate) fn suited(request: &Request, scope: Scope) -> Vec<(u32, Effect)> {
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

fn of_simulation(request: &Request) -> Vec<(u32, Effect)> {
    // Each delay is just longer than a default: the request timeout, the session timeout and the transaction timeout.
    let delay = match request.api.as_str() {
        "Fetch" | "OffsetCommit" | "TxnOffsetCommit" => Some(35_000),
        "ConsumerGroupHeartbeat" | "Heartbeat" => Some(50_000),
        "EndTxn" => Some(65_000),
        _ => None,
    };
    let at = ((request.at - BEFORE_REQUEST).max(0.0) * 1e3) as u64;
    let below = Below::ALL.into_iter().filter(|_| request.api == "Produce" || request.api == "OffsetCommit");
    delay
        .map(|delay| (62, SlowResponse(delay)))
        .into_iter()
        .chain(below.map(|what| (64, Effect::Below(what, at))))
        .collect()
}

fn produce(request: &Request) -> Vec<(u32, Effect)> {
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
