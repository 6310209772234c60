//! A log of the requests of clients, without their payloads.

use std::sync::{Arc, Mutex, Weak};
use std::time::Instant;

use tribunal_host::lock;
use tribunal_protocol::{ApiKey, ErrorCode, RequestBody, ResponseBody, Str, Uuid};
use tribunal_records::BatchHeader;

use super::selectors::{groups, partitions, whole_topics};

/// The `client.id` of Tribunal's own input and checks. Request faults never apply to it.
pub const INTERNAL_CLIENT: &str = "tribunal-internal";
/// The clients that are not logged.
const OURS: [&str; 3] = [INTERNAL_CLIENT, "tribunal", "tribunal-registry"];
/// The number of requests that are kept. Later ones are served and not logged.
const MAX_REQUESTS: usize = 100_000;
/// The number of topics, and of groups, that are kept for one request.
const MAX_SUBJECTS: usize = 32;
/// The number of names of each kind that get a number.
const MAX_NAMES: usize = 1_024;

/// The requests of clients at all brokers, in order of arrival.
#[derive(Debug, Default)]
pub struct RequestLog {
    requests: Mutex<Vec<Logged>>,
    pub(super) names: Mutex<Names>,
}

/// Names in order of first appearance. A fault calls the first one `#1`.
#[derive(Clone, Debug, Default)]
pub struct Names {
    /// Client ids.
    pub clients: Vec<String>,
    /// Topics.
    pub topics: Vec<String>,
    /// Groups and transactional ids.
    pub groups: Vec<String>,
}

/// One request.
#[derive(Clone, Debug)]
pub struct Logged {
    /// When the broker took it up.
    pub at: Instant,
    /// The client's port. It cannot be upgraded once the connection has ended.
    pub port: Weak<u16>,
    /// The `client.id`; empty if it is null.
    pub client: String,
    /// The API.
    pub api: ApiKey,
    /// The topics that it names.
    pub topics: Vec<String>,
    /// The groups, and then the transactional ids, that it names.
    pub groups: Vec<String>,
    /// The sender's member id in the first of these groups.
    pub member: Option<String>,
    /// The request timeout of Produce, session timeout of JoinGroup or transaction timeout of InitProducerId, in ms.
    pub timeout_ms: Option<i32>,
    /// `acks` of Produce.
    pub acks: Option<i16>,
    /// Whether a Produce has a producer id.
    pub idempotent: bool,
    /// Whether it is a Fetch with `read_uncommitted`.
    pub uncommitted: bool,
    /// Whether it is an EndTxn that aborts.
    pub aborts: bool,
    /// Whether a fault was applied to it.
    pub injected: bool,
    /// When the response was queued, and its first error.
    pub response: Option<(Instant, ErrorCode)>,
}

/// The place of a request in a log.
#[derive(Clone, Debug)]
pub(crate) struct Entry(Arc<RequestLog>, usize);

impl RequestLog {
    /// Reads the log. Brokers wait meanwhile.
    pub fn read<T>(&self, read: impl FnOnce(&[Logged]) -> T) -> T {
        read(&lock(&self.requests))
    }

    /// The names so far.
    pub fn names(&self) -> Names {
        lock(&self.names).clone()
    }

    pub(super) fn add(self: &Arc<Self>, request: Logged) -> Option<Entry> {
        let mut requests = lock(&self.requests);
        if requests.len() >= MAX_REQUESTS || OURS.contains(&request.client.as_str()) {
            return None;
        }
        let Names { clients, topics, groups } = &mut *lock(&self.names);
        let client = std::slice::from_ref(&request.client);
        for (known, named) in [(clients, client), (topics, &request.topics), (groups, &request.groups)] {
            for name in named {
                if known.len() < MAX_NAMES && !known.contains(name) {
                    known.push(name.clone());
                }
            }
        }
        requests.push(request);
        Some(Entry(self.clone(), requests.len() - 1))
    }
}

impl Entry {
    pub(super) fn injected(&self) {
        lock(&self.0.requests)[self.1].injected = true;
    }

    pub(crate) fn responded(&self, response: &ResponseBody) {
        let mut first = None;
        response.for_each_error(&mut |code| first = first.or(Some(code)));
        lock(&self.0.requests)[self.1].response = Some((Instant::now(), ErrorCode::from_code(first.unwrap_or(0))));
    }
}

impl Logged {
    /// `name` gives the names of topics.
    pub(super) fn of(port: &Arc<u16>, client: &str, body: &RequestBody, name: &dyn Fn(Uuid) -> Option<Str>) -> Logged {
        let topics = partitions(body).into_iter().chain(whole_topics(body));
        let topics = topics.filter_map(|(topic, id, _)| if topic.is_empty() { name(id) } else { Some(topic) });
        let groups = groups(body).into_iter().filter(|group| !group.is_empty());
        let (member, timeout_ms) = match body {
            RequestBody::ConsumerGroupHeartbeat(request) => (Some(&request.member_id), None),
            RequestBody::Heartbeat(request) => (Some(&request.member_id), None),
            RequestBody::InitProducerId(request) => (None, Some(request.transaction_timeout_ms)),
            RequestBody::JoinGroup(request) => (Some(&request.member_id), Some(request.session_timeout_ms)),
            RequestBody::OffsetCommit(request) => (Some(&request.member_id), None),
            RequestBody::Produce(request) => (None, Some(request.timeout_ms)),
            RequestBody::SyncGroup(request) => (Some(&request.member_id), None),
            RequestBody::TxnOffsetCommit(request) => (Some(&request.member_id), None),
            _ => (None, None),
        };
        let produce = if let RequestBody::Produce(produce) = body { Some(produce) } else { None };
        let batch = produce.and_then(|produce| produce.topic_data.first()?.partition_data.first()?.records.as_ref());
        Logged {
            at: Instant::now(),
            port: Arc::downgrade(port),
            client: client.to_owned(),
            api: body.api_key(),
            topics: topics.take(MAX_SUBJECTS).map(String::from).collect(),
            groups: groups.take(MAX_SUBJECTS).map(Str::to_string).collect(),
            member: member.filter(|member| !member.is_empty()).map(Str::to_string),
            timeout_ms,
            acks: produce.map(|produce| produce.acks),
            idempotent: batch.is_some_and(|batch| BatchHeader::parse(batch).is_ok_and(|header| header.is_idempotent())),
            uncommitted: matches!(body, RequestBody::Fetch(fetch) if fetch.isolation_level == 0),
            aborts: matches!(body, RequestBody::EndTxn(end) if !end.committed),
            injected: false,
            response: None,
        }
    }
}

/// Whether a fault's selector means this name: literally, or as `#N`, the Nth of `known`.
pub(super) fn selects(selector: &str, name: &str, known: &[String]) -> bool {
    let numbered = || known.get(selector.strip_prefix('#')?.parse::<usize>().ok()?.checked_sub(1)?);
    selector == name || numbered().is_some_and(|known| known == name)
}
