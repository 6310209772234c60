//! Faults of single requests: an error, a delay, a lost connection, a throttle.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tribunal_contract::{ConnId, Span, Time};
use tribunal_host::{lock, wall_clock};
use tribunal_protocol::{ApiKey, ErrorCode, Message, RequestBody, ResponseBody, Str, Uuid};

use super::refusal::refuse;
use super::selectors::{groups, partitions, whole_topics};

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The connection is closed without an answer.
    Close {
        /// Whether the request takes effect first.
        applied: bool,
    },
    /// The broker receives the request later.
    Delay(Duration),
    /// The answer is this error, for every partition of the request.
    Error {
        /// The error.
        error: ErrorCode,
        /// Whether the request takes effect first.
        applied: bool,
    },
    /// The answer tells the client to be quiet for this time, as a quota does (KIP-219).
    Throttle(Duration),
}

/// A fault of some requests of clients. Requests between brokers are never concerned.
#[derive(Debug)]
pub struct RequestFault {
    /// The API.
    pub api: ApiKey,
    /// The version. `None` for any.
    pub version: Option<i16>,
    /// The name of a topic in the request. `None` for any request.
    pub topic: Option<String>,
    /// The number of a partition in the request, of `topic` if that is given.
    pub partition: Option<i32>,
    /// The group or the transactional id that the request is about.
    pub group: Option<String>,
    /// The client id.
    pub client_id: Option<String>,
    /// The first matching request that is struck, from 1.
    pub nth: u64,
    /// The number of requests that are struck from there on.
    pub times: u64,
    /// What happens to them.
    pub effect: Effect,
    /// The number of matching requests so far, at all brokers.
    pub matched: AtomicU64,
    /// Notified when the first request is struck.
    pub begun: Notify,
    /// The time of the first strike, and that at which the last one ends.
    pub period: Mutex<Option<(Time, Time)>>,
}

/// What a fault has done to a request. The broker does not learn of it, so a recording keeps it for the client's history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Strike {
    /// The client's connection.
    pub conn: ConnId,
    /// Whether the broker gets the request, at once or later.
    pub arrives: bool,
    /// Whether the client gets no answer of the broker's.
    pub unanswered: bool,
    /// The answer that it gets in that case. Without one its connection is closed.
    pub answer: Option<Message>,
    /// The request.
    pub request: Message,
}

/// What a connection does with a request.
#[derive(Debug, Default)]
pub(crate) struct Verdict {
    /// How long the request is held back.
    pub(crate) delay: Duration,
    /// Whether the broker does not get the request.
    pub(crate) dropped: bool,
    /// What takes the place of the answer.
    pub(crate) instead: Option<Instead>,
}

impl Verdict {
    /// The same for a recording.
    pub(crate) fn strike(&self, conn: ConnId, request: &Message) -> Strike {
        let answer = match &self.instead {
            Some(Instead::Answer(body)) => {
                Some(Message::Response { version: request.version(), body: (**body).clone() })
            }
            _ => None,
        };
        let unanswered = matches!(self.instead, Some(Instead::Answer(_) | Instead::Close));
        Strike { conn, arrives: !self.dropped, unanswered, answer, request: request.clone() }
    }
}

/// What takes the place of an answer.
#[derive(Debug)]
pub(crate) enum Instead {
    /// The connection is closed.
    Close,
    /// Another answer.
    Answer(Box<ResponseBody>),
    /// The broker's answer, with this throttle time in milliseconds.
    Throttle(i32),
}

impl RequestFault {
    /// A fault of every request of an API.
    pub fn new(api: ApiKey, effect: Effect) -> RequestFault {
        RequestFault {
            api,
            version: None,
            topic: None,
            partition: None,
            group: None,
            client_id: None,
            nth: 1,
            times: u64::MAX,
            effect,
            matched: AtomicU64::new(0),
            begun: Notify::new(),
            period: Mutex::default(),
        }
    }

    /// The number of requests that it has struck.
    pub fn struck(&self) -> u64 {
        self.matched.load(Ordering::Relaxed).saturating_sub(self.nth - 1).min(self.times)
    }

    /// Whether it will strike no further request, and holds none back.
    pub fn is_over(&self) -> bool {
        self.struck() >= self.times && lock(&self.period).is_some_and(|(_, end)| end <= wall_clock())
    }

    /// Whether it strikes this request, which counts as an occurrence if it matches.
    fn strikes(
        &self,
        client_id: Option<&Str>,
        version: i16,
        body: &RequestBody,
        name: &dyn Fn(Uuid) -> Option<Str>,
    ) -> bool {
        let matches = self.api == body.api_key()
            && self.version.is_none_or(|wanted| wanted == version)
            && self.client_id.as_deref().is_none_or(|wanted| client_id.is_some_and(|id| **id == *wanted))
            && self.group.as_deref().is_none_or(|wanted| groups(body).iter().any(|group| ***group == *wanted))
            && self.names_partition(body, name);
        if !matches {
            return false;
        }
        let number = self.matched.fetch_add(1, Ordering::Relaxed) + 1;
        if number == self.nth {
            self.begun.notify_one();
        }
        number >= self.nth && number - self.nth < self.times
    }

    fn names_partition(&self, body: &RequestBody, name: &dyn Fn(Uuid) -> Option<Str>) -> bool {
        if self.topic.is_none() && self.partition.is_none() {
            return true;
        }
        partitions(body).into_iter().chain(whole_topics(body)).any(|(topic, id, partitions)| {
            let topic = if topic.is_empty() { name(id) } else { Some(topic) };
            self.topic.as_deref().is_none_or(|wanted| topic.is_some_and(|topic| *topic == *wanted))
                && self.partition.is_none_or(|wanted| partitions.contains(&wanted))
        })
    }

    /// What happens to a request. `name` gives the names of topics.
    pub(crate) fn judge(
        &self,
        client_id: Option<&Str>,
        version: i16,
        body: &RequestBody,
        name: &dyn Fn(Uuid) -> Option<Str>,
    ) -> Option<Verdict> {
        if !self.strikes(client_id, version, body, name) {
            return None;
        }
        let (now, mut period) = (wall_clock(), lock(&self.period));
        let held = if let Effect::Delay(delay) = self.effect { delay.as_nanos() as u64 } else { 0 };
        period.get_or_insert((now, now)).1 = now + Span::from_nanos(held);
        Some(match self.effect {
            Effect::Close { applied } => {
                Verdict { dropped: !applied, instead: Some(Instead::Close), ..Verdict::default() }
            }
            Effect::Delay(delay) => Verdict { delay, ..Verdict::default() },
            Effect::Error { error, applied } => {
                // An API whose errors cannot be told loses its connection, as Kafka does after a wrong request.
                let answer = refuse(body, version, error).map_or(Instead::Close, |body| Instead::Answer(body.into()));
                Verdict { dropped: !applied, instead: Some(answer), ..Verdict::default() }
            }
            Effect::Throttle(time) => {
                let millis = time.as_millis().min(i32::MAX as u128) as i32;
                Verdict { instead: Some(Instead::Throttle(millis)), ..Verdict::default() }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
    use tribunal_protocol::messages::{HeartbeatRequest, ProduceRequest};

    use super::*;

    fn produce(topic: &str, index: i32) -> RequestBody {
        let data = PartitionProduceData { index, records: None };
        let topic = TopicProduceData { name: Str::from(topic), partition_data: vec![data], ..Default::default() };
        ProduceRequest { topic_data: vec![topic], ..Default::default() }.into()
    }

    fn strikes(fault: &RequestFault, body: &RequestBody) -> bool {
        fault.judge(Some(&Str::from("app")), 9, body, &|_| None).is_some()
    }

    #[test]
    fn only_matching_requests_count_as_occurrences() {
        let close = Effect::Close { applied: true };
        let fault = RequestFault {
            topic: Some("orders".into()),
            partition: Some(1),
            nth: 2,
            times: 2,
            ..RequestFault::new(ApiKey::Produce, close)
        };
        assert!(!strikes(&fault, &produce("orders", 0)));
        assert!(!strikes(&fault, &produce("clicks", 1)));
        let struck: Vec<bool> = (0..5).map(|_| strikes(&fault, &produce("orders", 1))).collect();
        assert_eq!(struck, [false, true, true, false, false]);
        assert_eq!((fault.struck(), fault.is_over()), (2, true));
    }

    #[test]
    fn a_request_is_known_by_its_group_client_and_version() {
        let heartbeat = HeartbeatRequest { group_id: Str::from("payments"), ..Default::default() }.into();
        let fault = || RequestFault::new(ApiKey::Heartbeat, Effect::Delay(Duration::ZERO));
        assert!(strikes(&RequestFault { group: Some("payments".into()), ..fault() }, &heartbeat));
        assert!(!strikes(&RequestFault { group: Some("billing".into()), ..fault() }, &heartbeat));
        assert!(strikes(&RequestFault { client_id: Some("app".into()), ..fault() }, &heartbeat));
        assert!(!strikes(&RequestFault { client_id: Some("other".into()), ..fault() }, &heartbeat));
        assert!(!strikes(&RequestFault { version: Some(3), ..fault() }, &heartbeat));
    }

    #[test]
    fn a_topic_is_known_by_its_id_too() {
        let RequestBody::Produce(mut request) = produce("", 0) else { panic!("a produce") };
        request.topic_data[0].topic_id = Uuid(7);
        let fault = RequestFault {
            topic: Some("orders".into()),
            ..RequestFault::new(ApiKey::Produce, Effect::Delay(Duration::ZERO))
        };
        let name = |id| (id == Uuid(7)).then(|| Str::from("orders"));
        assert!(fault.judge(None, 13, &request.into(), &name).is_some());
    }
}
