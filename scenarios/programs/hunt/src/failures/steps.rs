//! Explains a failure by the requests of its trial.

use tribunal_service::run::observed::{Observed, Request};

use crate::requests::{Injection, Owners};

/// The number of lines about the client's next requests.
const STEPS: usize = 4;

/// The line that names the user's code behind a command's lost send, or else behind the first request that a fault has hit.
pub(super) fn harmed_call(owners: &Owners, run: &Observed) -> Option<String> {
    let lost_topic = run.diagnosis.records.as_ref()?.lost_topic.as_ref();
    let is_harmed = |request: &&Request| match lost_topic {
        Some(topic) => request.api == "Produce" && request.topics.contains(topic) && !owners.is_spared(request),
        None => request.injected,
    };
    let mut candidates = run.requests.iter().filter(is_harmed);
    let request = candidates.clone().find(|request| request.injected).or_else(|| candidates.next())?;
    Some(format!("call:   {}", owners.place_of(request, run)?))
}

/// What the client did after the fault, and what became of the records of a violation.
pub(super) fn consequences(run: &Observed, faults: &[Injection]) -> Vec<String> {
    [next_requests(run, faults), run.diagnosis.facts.clone()].concat()
}

/// The requests of the affected client from the first fault on, without routine ones that succeeded.
fn next_requests(run: &Observed, faults: &[Injection]) -> Vec<String> {
    // The trial may have had other faults in earlier episodes.
    let is_listed =
        |request: &Request| request.injected && faults.iter().any(|fault| fault.selector.api == request.api);
    let mut after = run.requests.iter().skip_while(|request| !is_listed(request)).peekable();
    let Some(&hit) = after.peek() else { return Vec::new() };
    let is_routine = |request: &Request| {
        let routine = ["ApiVersions", "Metadata", "Heartbeat", "Fetch", "FindCoordinator", "ListOffsets", "SyncGroup"];
        let succeeded = request.response.as_deref().is_none_or(|response| response == "ok");
        let is_handshake = request.api == "ApiVersions" || request.response.as_deref() == Some("MEMBER_ID_REQUIRED");
        is_handshake || (succeeded && request.api != hit.api && routine.contains(&request.api.as_str()))
    };
    let step = |request: &Request| {
        let group = request.groups.first().filter(|_| request.api != "Produce");
        let subject = group.or(request.topics.first()).map(|name| format!(" {}", name.escape_debug()));
        let (abort, fault) =
            (if request.aborts { " (abort)" } else { "" }, if is_listed(request) { " (the fault)" } else { "" });
        let response = request.response.as_deref().unwrap_or("no response");
        (request.at - hit.at, format!("{}{}{abort}: {response}{fault}", request.api, subject.unwrap_or_default()))
    };
    let steps: Vec<_> =
        after.filter(|one| one.injected || (one.client == hit.client && !is_routine(one))).map(step).collect();
    let lines = steps.chunk_by(|a, b| a.1 == b.1).take(STEPS).map(|same| match same.len() {
        1 => format!("+{:.2} s {}", same[0].0, same[0].1),
        count => format!("+{:.2} s {}, {count} times", same[0].0, same[0].1),
    });
    let is_last = !run.requests.iter().any(|one| one.at > hit.at && one.api == hit.api && one.client == hit.client);
    lines.chain(is_last.then(|| format!("the client sent no further {}", hit.api))).collect()
}
