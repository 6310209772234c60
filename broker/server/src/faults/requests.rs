//! Faults of single requests: an error, a delay, a lost connection, a throttle.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{Notify, mpsc, oneshot};
use tribunal_contract::{ConnId, Span, Time};
use tribunal_faults::{Request, Rule};
use tribunal_host::{lock, wall_clock};
use tribunal_protocol::{ApiKey, Message, RequestBody, Str, Uuid};

use super::{Effect, Instead, Logged, Names, Verdict};

/// What an [`Effect::Delay`] holds back.
#[derive(Debug)]
pub enum Hold {
    /// The request. It is lost if its sender disconnects meanwhile.
    Request,
    /// The response. The request takes effect at once.
    Response,
    /// The request, whose sender is disconnected at once. It arrives nevertheless.
    Disconnected,
    /// The request, until the receiver of this channel releases it, however long that takes.
    Until(mpsc::UnboundedSender<Held>),
}

/// A request that waits in front of a broker. Dropping it closes its connection.
#[derive(Debug)]
pub struct Held {
    /// The broker.
    pub broker: i32,
    /// The request.
    pub request: Logged,
    pub(crate) release: oneshot::Sender<()>,
}

impl Held {
    /// Lets the broker have the request, if both are still there.
    pub fn release(self) {
        let _ = self.release.send(());
    }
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
    /// What a delay holds back.
    pub hold: Hold,
    /// Whether an error is only for `topic` and `partition`.
    pub partial: bool,
    /// The share of the matching requests that count for `nth` and `times`, from 1 to 100.
    pub percent: u64,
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

impl Strike {
    /// A verdict as a recording has it.
    pub(crate) fn of(verdict: &Verdict, conn: ConnId, request: &Message) -> Strike {
        let answer = match &verdict.instead {
            Some(Instead::Answer(body)) => {
                Some(Message::Response { version: request.version(), body: (**body).clone() })
            }
            _ => None,
        };
        let unanswered = matches!(verdict.instead, Some(Instead::Answer(_) | Instead::Close));
        Strike { conn, arrives: !verdict.dropped, unanswered, answer, request: request.clone() }
    }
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
            hold: Hold::Request,
            partial: false,
            percent: 100,
            matched: AtomicU64::new(0),
            begun: Notify::new(),
            period: Mutex::default(),
        }
    }

    /// The number of requests that it has struck.
    pub fn struck(&self) -> u64 {
        self.rule().affected(self.matched.load(Ordering::Relaxed))
    }

    /// Whether it will strike no further request, and holds none back.
    pub fn is_over(&self) -> bool {
        self.struck() >= self.times && lock(&self.period).is_some_and(|(_, end)| end <= wall_clock())
    }

    fn rule(&self) -> Rule {
        let RequestFault { api, version, partition, nth, times, effect, partial, percent, .. } = *self;
        let [topic, group, client_id] = [&self.topic, &self.group, &self.client_id].map(Clone::clone);
        Rule { api, version, topic, partition, group, client_id, nth, times, effect, partial, percent }
    }

    /// What happens to a request. `name` gives the names of topics.
    pub(crate) fn decide(
        &self,
        client_id: &str,
        version: i16,
        body: &RequestBody,
        name: &dyn Fn(Uuid) -> Option<Str>,
        known: &Names,
    ) -> Option<Verdict> {
        let request = Request { client_id, api: body.api_key(), version, body: Some(body), topic_name: name };
        let rule = self.rule();
        if !rule.matches(request, known) || !rule.affects_next(self.matched.fetch_add(1, Ordering::Relaxed)) {
            return None;
        }
        let (now, mut period) = (wall_clock(), lock(&self.period));
        if period.is_none() {
            self.begun.notify_one();
        }
        let held = if let Effect::Delay(delay) = self.effect { delay.as_nanos() as u64 } else { 0 };
        period.get_or_insert((now, now)).1 = now + Span::from_nanos(held);
        let mut verdict = rule.verdict(request, known)?;
        if verdict.delay.is_some() && matches!(self.hold, Hold::Disconnected) {
            verdict.instead = Some(Instead::Close);
        }
        Some(verdict)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tribunal_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
    use tribunal_protocol::messages::{HeartbeatRequest, ProduceRequest};

    use super::*;

    fn produce(topic: &str, index: i32) -> RequestBody {
        let data = PartitionProduceData { index, records: None };
        let topic = TopicProduceData { name: Str::from(topic), partition_data: vec![data], ..Default::default() };
        ProduceRequest { topic_data: vec![topic], ..Default::default() }.into()
    }

    fn strikes(fault: &RequestFault, body: &RequestBody) -> bool {
        fault.decide("app", 9, body, &|_| None, &Names::default()).is_some()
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
    fn a_share_of_requests_is_evenly_spaced() {
        let fault = RequestFault { percent: 25, ..RequestFault::new(ApiKey::Produce, Effect::Close { applied: true }) };
        let hit: Vec<u32> = (0..12).filter(|_| strikes(&fault, &produce("orders", 0))).collect();
        assert_eq!((hit, fault.struck()), (vec![0, 4, 8], 3));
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
        assert!(fault.decide("", 13, &request.into(), &name, &Names::default()).is_some());
    }
}
