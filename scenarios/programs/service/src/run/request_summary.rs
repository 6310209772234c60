//! What the checks and the supervision ask of the request log again and again. Each request is read once, and again until it is answered.

use std::cell::Ref;
use std::sync::Weak;
use std::time::{Duration, Instant};

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_hosts::clock;
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_server::faults::Logged;

use super::context::Context;

/// What clients send however little they have to do.
const ROUTINE: [ApiKey; 4] = [ApiKey::ConsumerGroupHeartbeat, ApiKey::Fetch, ApiKey::Heartbeat, ApiKey::Metadata];
/// A broker logs a request just before it applies a fault to it.
const INJECTED_WITHIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct RequestSummary {
    read: usize,
    /// The places in the log of the requests that may still get a response.
    open: Vec<usize>,
    /// Grows with each request that is not routine, with its response, and with each error.
    pub(crate) events: u64,
    pub(crate) last: Option<Instant>,
    pub(crate) last_injected: Option<Instant>,
    /// The last OffsetFetch that had to wait for an open transaction.
    pub(crate) last_unstable: Option<Instant>,
    /// The JoinGroup requests that wait for their response.
    pub(crate) joins: Vec<Logged>,
    last_of: SortedMap<ApiKey, Instant>,
    pub(crate) fetched: SortedSet<String>,
    pub(crate) produced: SortedSet<String>,
    /// The open connections, once for each API that they have carried.
    carried: Vec<(ApiKey, Weak<u16>)>,
}

impl RequestSummary {
    fn update(&mut self, all: &[Logged]) {
        for (place, one) in all.iter().enumerate().skip(self.read) {
            self.open.push(place);
            self.events += u64::from(!ROUTINE.contains(&one.api) || one.injected);
            self.last = Some(one.at);
            self.last_of.insert(one.api, one.at);
            let topics = match one.api {
                ApiKey::Fetch => Some(&mut self.fetched),
                ApiKey::Produce => Some(&mut self.produced),
                _ => None,
            };
            if let Some(topics) = topics.filter(|known| one.topics.iter().any(|topic| !known.contains(topic))) {
                topics.extend(one.topics.iter().cloned());
            }
            if !self.carried.iter().any(|(api, port)| *api == one.api && port.ptr_eq(&one.port)) {
                self.carried.retain(|(_, port)| port.strong_count() > 0);
                self.carried.push((one.api, one.port.clone()));
            }
        }
        self.read = all.len();
        self.open.retain(|place| {
            let one = &all[*place];
            self.last_injected = self.last_injected.max(one.injected.then_some(one.at));
            if let Some((_, error)) = one.response {
                self.events += u64::from(!ROUTINE.contains(&one.api) || error.is_error());
                self.last_unstable =
                    self.last_unstable.max((error == ErrorCode::UnstableOffsetCommit).then_some(one.at));
            }
            let expects_response = one.acks != Some(0) || clock::since(one.at) < INJECTED_WITHIN;
            one.response.is_none() && one.port.strong_count() > 0 && expects_response
        });
        self.joins =
            self.open.iter().map(|place| &all[*place]).filter(|one| one.api == ApiKey::JoinGroup).cloned().collect();
    }

    pub(crate) fn has_since(&self, api: ApiKey, since: Instant) -> bool {
        self.last_of.get(&api).is_some_and(|last| *last > since)
    }

    /// The ports of the open connections that have carried such a request.
    pub(crate) fn ports(&self, is_wanted: impl Fn(ApiKey) -> bool) -> impl Iterator<Item = u16> {
        self.carried.iter().filter(move |(api, _)| is_wanted(*api)).filter_map(|(_, port)| Some(*port.upgrade()?))
    }
}

impl Context {
    pub(crate) fn request_summary(&self) -> Ref<'_, RequestSummary> {
        self.cluster.log().read(|all| self.summary.borrow_mut().update(all));
        self.summary.borrow()
    }
}
