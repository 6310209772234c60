//! When a client has waited for the requests that must succeed before it can send a Produce.

use std::ops::Range;

use tribunal_contract::{NodeId, SortedMap, Span, Time};
use tribunal_protocol::ApiKey;

/// Where two overlap, the earlier one in this list names the wait.
const APIS: [ApiKey; 6] = [
    ApiKey::EndTxn,
    ApiKey::AddPartitionsToTxn,
    ApiKey::InitProducerId,
    ApiKey::FindCoordinator,
    ApiKey::Metadata,
    ApiKey::ApiVersions,
];
/// A shorter wait explains no slow send, and is not kept.
const SHORTEST: Span = Span::from_millis(10);

/// The times in which each client has waited for a request that a Produce needs.
#[derive(Default)]
pub struct Prerequisites {
    /// The time of the first request of each kind that has had no response.
    open: SortedMap<(NodeId, ApiKey), Time>,
    ended: SortedMap<(NodeId, ApiKey), Vec<Range<Time>>>,
}

impl Prerequisites {
    /// Whether a Produce may have to wait for a request of this kind.
    #[inline]
    pub fn has(api: ApiKey) -> bool {
        APIS.contains(&api)
    }

    /// A client sends a request of one of those kinds, or gets a response.
    pub fn note(&mut self, at: Time, key: (NodeId, ApiKey), is_response: bool) {
        if !is_response {
            self.open.entry(key).or_insert(at);
        } else if let Some(since) = self.open.remove(&key).filter(|since| *since + SHORTEST <= at) {
            self.ended.entry(key).or_default().push(since..at);
        }
    }

    pub(crate) fn of_client(&self, client: NodeId, end: Time) -> impl Iterator<Item = (ApiKey, Range<Time>)> {
        APIS.into_iter().flat_map(move |api| {
            let open = self.open.get(&(client, api)).map(|since| *since..end);
            self.ended.get(&(client, api)).into_iter().flatten().cloned().chain(open).map(move |time| (api, time))
        })
    }
}
