//! What quotas and consumers' racks have done, as the brokers' responses show it.

use std::time::Duration;

use tribunal_contract::{NodeId, SortedMap};
use tribunal_explain::evidence::{Prerequisites, Proxied, Request};
use tribunal_language::Action;
use tribunal_protocol::{ApiKey, RequestBody, ResponseBody, Str};
use tribunal_reports::words::{count, duration, list};

use super::ExternalChecks;

const SELECTOR: &str = "replica.selector.class";

#[derive(Default)]
pub(super) struct Traffic {
    /// The number of throttled responses of each API, and the longest throttle in milliseconds.
    throttled: SortedMap<ApiKey, (u64, i32)>,
    /// The bytes of records that the consumers of each rack have got from each broker.
    fetched: SortedMap<Str, SortedMap<NodeId, usize>>,
    /// Whether a leader has named another replica to read from.
    has_redirected: bool,
}

impl Traffic {
    pub(super) fn see(&mut self, broker: NodeId, request: &RequestBody, response: &ResponseBody) {
        if response.throttle_time_ms() > 0 {
            let (responses, longest) = self.throttled.entry(response.api_key()).or_default();
            (*responses, *longest) = (*responses + 1, response.throttle_time_ms().max(*longest));
        }
        let (RequestBody::Fetch(request), ResponseBody::Fetch(response)) = (request, response) else { return };
        for partition in
            response.responses.iter().flat_map(|topic| &topic.partitions).filter(|_| !request.rack_id.is_empty())
        {
            self.has_redirected |= partition.preferred_read_replica >= 0;
            if let Some(records) = partition.records.as_ref().filter(|records| !records.is_empty()) {
                *self.fetched.entry(request.rack_id.clone()).or_default().entry(broker).or_default() += records.len();
            }
        }
    }
}

impl ExternalChecks {
    /// A request of a workload's client has reached a broker `at` this time of the cluster's clock, or has got this response.
    pub fn see_produce(
        &mut self,
        at: Duration,
        link: [NodeId; 2],
        request: &RequestBody,
        response: Option<&ResponseBody>,
    ) {
        if Prerequisites::has(request.api_key()) {
            self.prerequisites.push((at, (link[0], request.api_key()), response.is_some()));
        }
        let RequestBody::Produce(request) = request else { return };
        let response = match response {
            Some(ResponseBody::Produce(response)) => Some(response.clone()),
            _ => None,
        };
        self.produces
            .extend(Request::new(request, &self.names).map(|request| (at, Proxied { link, request, response })));
    }

    /// The notes for the verdict.
    pub(crate) fn traffic_notes(&self) -> Vec<String> {
        let (Traffic { throttled, fetched, has_redirected }, cluster) = (&self.traffic, &self.plan.cluster);
        let mut notes = Vec::from_iter(throttled.iter().map(|(api, &(responses, longest))| {
            let responses = count(responses, &format!("{} response", api.name()));
            format!("quotas throttled {responses}, by up to {}", duration(f64::from(longest) / 1e3))
        }));
        let has_quota = self.plan.faults.iter().any(|fault| matches!(fault.action, Action::Quota(_)));
        if has_quota && throttled.is_empty() {
            notes.push("no quota throttled a client; by default Kafka averages a rate over at least 10 s".to_owned());
        }
        for (rack, brokers) in fetched {
            let total: usize = brokers.values().sum();
            let shares = brokers.iter().map(|(broker, bytes)| {
                let place = cluster.rack_of(broker.0).map_or("no rack".to_owned(), |rack| format!("rack {rack}"));
                format!("{:.0}% from broker {} ({place})", *bytes as f64 * 100.0 / total as f64, broker.0)
            });
            notes.push(format!("consumers on rack {rack} fetched {}", list(shares)));
        }
        if !fetched.is_empty() && !has_redirected && !cluster.settings.0.contains_key(SELECTOR) {
            notes.push(format!("consumers fetch from followers only with \"{SELECTOR}\" = \"org.apache.kafka.common.replica.RackAwareReplicaSelector\" in `settings` of [cluster]"));
        }
        notes
    }
}
