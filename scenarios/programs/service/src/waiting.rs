//! Tells a hung program from one whose client is waiting out a timeout of its own.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tribunal_contract::SortedMap;
use tribunal_hosts::clock;
use tribunal_hosts::clock::duration;
use tribunal_language::{Delivery, Live, Plan, Trigger};
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_server::faults::{Logged, RequestLog};

/// The longest client timeout that is waited for.
const LONGEST: Duration = Duration::from_secs(120);
/// The time that broker and client get to act on a timeout.
const GRACE: Duration = Duration::from_secs(5);

/// The time without progress after which the checks of a service conclude. `None` if it has no checks.
pub(crate) fn within(live: &Live) -> Option<Duration> {
    let verified = live.apps.iter().filter(|app| app.verify.is_some());
    let of_apps = verified.map(|app| app.within.unwrap_or(Delivery::default().within));
    live.deliveries.iter().map(|delivery| delivery.within).chain(of_apps).max().map(duration)
}

/// The time that a scenario allows its service for recovering from one fault.
pub fn recovery_time(live: &Live) -> Duration {
    let start = live.apps.iter().filter_map(|app| app.starts_within).max().map(duration);
    within(live).unwrap_or_default() + start.unwrap_or_default()
}

/// The time that a scenario's own input, faults and waits may take. A default time limit begins after it.
pub fn planned_time(plan: &Plan) -> Duration {
    let ends = plan.faults.iter().map(|fault| {
        let begins = if let Trigger::At(at) = fault.trigger { at } else { plan.duration };
        duration(begins) + duration(fault.after) + duration(fault.length(&plan.cluster))
    });
    let input = (!plan.workloads.is_empty()).then(|| duration(plan.duration));
    ends.chain(input).max().unwrap_or_default() + recovery_time(&plan.live)
}

/// The timeout that a client is waiting out now, if the requests show one.
pub(crate) fn waiting(requests: &[Logged]) -> Option<String> {
    let mut timeouts = SortedMap::new();
    let mut open: SortedMap<&str, Instant> = SortedMap::new();
    let runs = |since: Instant, timeout: Duration| clock::since(since) < timeout.min(LONGEST) + GRACE;
    for request in requests {
        let Some(id) = request.groups.last().map(String::as_str) else { continue };
        let timeout = Duration::from_millis(request.timeout_ms.unwrap_or(0).max(0) as u64);
        let is_pending = request.response.is_none() && request.port.strong_count() > 0;
        let succeeded = request.response.is_some_and(|(_, error)| error == ErrorCode::None);
        match request.api {
            ApiKey::JoinGroup if is_pending && runs(request.at, timeout) => {
                return Some(format!("group {id} is waiting for a member's session timeout of {timeout:?}"));
            }
            ApiKey::InitProducerId if succeeded => {
                timeouts.insert(id, timeout);
                open.remove(id);
            }
            ApiKey::Produce | ApiKey::TxnOffsetCommit => _ = open.entry(id).or_insert(request.at),
            ApiKey::EndTxn if succeeded => _ = open.remove(id),
            _ => {}
        }
    }
    open.into_iter().find_map(|(id, since)| {
        let timeout = *timeouts.get(id)?;
        runs(since, timeout).then(|| format!("a transaction of {id} is open until its timeout of {timeout:?}"))
    })
}

/// Whether a wait that began at `since` has reached the limit, however many timeouts follow each other.
pub(crate) fn is_overdue(since: Instant) -> bool {
    clock::since(since) > LONGEST + GRACE
}

pub(crate) async fn hang(log: Arc<RequestLog>, timeout: Duration, say: impl FnOnce(String)) {
    clock::sleep(timeout).await;
    let (Some(why), since) = (log.read(waiting), clock::now()) else { return };
    say(format!("not hung yet: {why}"));
    while log.read(waiting).is_some() && !is_overdue(since) {
        clock::sleep(Duration::from_millis(250)).await;
    }
    clock::sleep(timeout).await;
}

/// The usual time between two looks at a service.
pub(crate) const POLL: Duration = Duration::from_millis(50);
