//! A log of the requests of clients. Payloads are kept only on demand.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Instant;

use tribunal_faults::{Names, subjects};
use tribunal_host::lock;
use tribunal_protocol::{ApiKey, ErrorCode, Message, RequestBody, ResponseBody, Str, Uuid};
use tribunal_records::BatchHeader;

/// The `client.id` of Tribunal's own input and checks. Request faults never apply to it.
pub const INTERNAL_CLIENT: &str = "tribunal-internal";
/// The clients that are not logged.
const OURS: [&str; 3] = [INTERNAL_CLIENT, "tribunal", "tribunal-registry"];
/// The number of requests that are kept. Later ones are served and not logged.
const MAX_REQUESTS: usize = 100_000;

/// The requests of clients at all brokers, in order of arrival.
#[derive(Debug, Default)]
pub struct RequestLog {
    requests: Mutex<Vec<Logged>>,
    /// One for each request.
    details: Mutex<Vec<Details>>,
    pub(super) names: Mutex<Names>,
    /// `None` unless somebody takes them.
    payloads: Mutex<Option<Vec<Payload>>>,
    /// Whether it keeps more than [`MAX_REQUESTS`].
    is_unlimited: AtomicBool,
    /// `None` for the machine's.
    clock: Option<fn() -> Instant>,
}

/// A logged Produce, Fetch or EndTxn in full, or the response that its client has got.
#[derive(Debug)]
pub struct Payload {
    /// When it was logged.
    pub at: Instant,
    /// The place of the request in the log.
    pub request: usize,
    /// The broker of a request.
    pub broker: Option<i32>,
    /// The message, without its version.
    pub message: Message,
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

/// The parts of a request that decide which errors Kafka can return to it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Details {
    /// The API version.
    pub version: i16,
    /// Whether it is a Fetch that names the leader epoch of its partitions.
    pub has_leader_epoch: bool,
    /// Whether it is a ListOffsets for the latest offsets.
    pub asks_for_latest: bool,
    /// Whether it is an OffsetFetch that waits for open transactions (KIP-447).
    pub requires_stable: bool,
}

/// The place of a request in a log.
#[derive(Clone, Debug)]
pub struct Entry(Arc<RequestLog>, usize);

impl RequestLog {
    /// A log that takes the times of payloads and responses from a simulated clock.
    pub fn with_clock(clock: fn() -> Instant) -> RequestLog {
        RequestLog { clock: Some(clock), ..RequestLog::default() }
    }

    fn now(&self) -> Instant {
        self.clock.unwrap_or(Instant::now)()
    }

    /// Reads the log. Brokers wait meanwhile.
    pub fn read<T>(&self, read: impl FnOnce(&[Logged]) -> T) -> T {
        read(&lock(&self.requests))
    }

    /// The details of the request at this place.
    pub fn details(&self, place: usize) -> Details {
        lock(&self.details).get(place).copied().unwrap_or_default()
    }

    /// Whether later requests are not logged.
    pub fn is_full(&self) -> bool {
        self.is_full_with(lock(&self.requests).len())
    }

    fn is_full_with(&self, requests: usize) -> bool {
        requests >= MAX_REQUESTS && !self.is_unlimited.load(Ordering::Relaxed)
    }

    /// Keeps every request, for a run that ends by itself and is judged by all of them.
    pub fn lift_limit(&self) {
        self.is_unlimited.store(true, Ordering::Relaxed);
    }

    /// The payloads since the last call. `go_on` says whether later ones are kept.
    pub fn take_payloads(&self, go_on: bool) -> Vec<Payload> {
        std::mem::replace(&mut *lock(&self.payloads), go_on.then(Vec::new)).unwrap_or_default()
    }

    /// Whether there are payloads to take.
    pub fn has_payloads(&self) -> bool {
        lock(&self.payloads).as_ref().is_some_and(|payloads| !payloads.is_empty())
    }

    /// The names so far.
    pub fn names(&self) -> Names {
        lock(&self.names).clone()
    }

    /// Adds a request, unless it is our own or the log is full.
    pub fn add(self: &Arc<Self>, request: Logged) -> Option<Entry> {
        let mut requests = lock(&self.requests);
        if self.is_full_with(requests.len()) || OURS.contains(&request.client.as_str()) {
            return None;
        }
        lock(&self.names).note(&request.client, &request.topics, &request.groups);
        requests.push(request);
        lock(&self.details).push(Details::default());
        Some(Entry(self.clone(), requests.len() - 1))
    }
}

impl Entry {
    /// Notes the request as this broker has got it.
    pub fn requested(&self, broker: i32, body: &RequestBody) {
        self.keep(body.api_key(), Some(broker), || Message::Request { version: 0, body: body.clone() });
    }

    /// Notes the request's [`Details`].
    pub fn detail(&self, version: i16, body: &RequestBody) {
        let has_leader_epoch = matches!(body, RequestBody::Fetch(fetch)
            if fetch.topics.iter().flat_map(|topic| &topic.partitions).any(|one| one.current_leader_epoch >= 0));
        let asks_for_latest = matches!(body, RequestBody::ListOffsets(list)
            if list.topics.iter().flat_map(|topic| &topic.partitions).all(|one| one.timestamp == -1));
        let requires_stable = matches!(body, RequestBody::OffsetFetch(fetch) if fetch.require_stable);
        lock(&self.0.details)[self.1] = Details { version, has_leader_epoch, asks_for_latest, requires_stable };
    }

    fn keep(&self, api: ApiKey, broker: Option<i32>, message: impl FnOnce() -> Message) {
        if matches!(api, ApiKey::EndTxn | ApiKey::Fetch | ApiKey::Produce)
            && let Some(payloads) = &mut *lock(&self.0.payloads)
        {
            payloads.push(Payload { at: self.0.now(), request: self.1, broker, message: message() });
        }
    }

    /// Notes that a fault was applied.
    pub fn injected(&self) {
        lock(&self.0.requests)[self.1].injected = true;
    }

    /// Notes the response.
    pub fn responded(&self, response: &ResponseBody) {
        self.keep(response.api_key(), None, || Message::Response { version: 0, body: response.clone() });
        let mut first = None;
        response.for_each_error(&mut |code| first = first.or(Some(code)));
        lock(&self.0.requests)[self.1].response = Some((self.0.now(), ErrorCode::from_code(first.unwrap_or(0))));
    }
}

impl Logged {
    /// `name` gives the names of topics.
    pub fn of(port: &Arc<u16>, client: &str, body: &RequestBody, name: &dyn Fn(Uuid) -> Option<Str>) -> Logged {
        let (topics, groups) = subjects(body, name);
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
            topics,
            groups,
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
