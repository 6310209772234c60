//! Forwarding of clients' admin requests to the active controller (KIP-590), one at a time.

use std::collections::VecDeque;

use tribunal_common::{Answer, BrokerConfig, DynIo};
use tribunal_common::{lanes, timers};
use tribunal_contract::{ConnId, Effects, NodeId, TimerId};
use tribunal_controller::not_controller;
use tribunal_protocol::messages::DescribeQuorumResponse;
use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody, Str};
use tribunal_replica::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};

/// The maximum number of requests that may wait for the controller. More are refused.
const MAX_WAITING: usize = 256;
/// The number of attempts after which a client is told that there is no controller.
const MAX_ATTEMPTS: u8 = 30;
/// The CreateTopics version of automatic creation.
const CREATE_TOPICS_VERSION: i16 = 7;

const TIMER: TimerId = TimerId { class: timers::FORWARD_CALL, index: 0 };

/// The requests to forward.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Forwarder {
    waiting: VecDeque<Forwarded>,
    /// The controller to which the first of `waiting` was sent. `None` if it was not sent.
    sent: Option<i32>,
    /// The answers to this broker's own requests.
    answers: VecDeque<ResponseBody>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Forwarded {
    from: From,
    version: i16,
    body: RequestBody,
    attempts: u8,
}

/// The sender of a request, which gets the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum From {
    /// A client. `None` if its connection is gone.
    Client(Option<ConnId>),
    /// This broker, which ignores the answer to an automatic creation of topics.
    Topics,
    /// This broker, which takes the answer with [`Forwarder::take_answer`].
    Broker,
}

impl Forwarder {
    /// Whether clients may send this request to any broker.
    pub(crate) fn forwards(body: &RequestBody) -> bool {
        matches!(
            body,
            RequestBody::AlterConfigs(_)
                | RequestBody::AlterPartitionReassignments(_)
                | RequestBody::CreatePartitions(_)
                | RequestBody::CreateTopics(_)
                | RequestBody::DeleteTopics(_)
                | RequestBody::DescribeQuorum(_)
                | RequestBody::ElectLeaders(_)
                | RequestBody::IncrementalAlterConfigs(_)
                | RequestBody::ListPartitionReassignments(_)
                | RequestBody::UnregisterBroker(_)
        )
    }

    /// Forwards a client's request.
    pub(crate) fn forward(
        &mut self,
        conn: ConnId,
        version: i16,
        body: RequestBody,
        controller: Option<i32>,
        io: &mut DynIo<'_>,
    ) -> Answer {
        if self.waiting.len() >= MAX_WAITING {
            return unserved(version, &body).map_or(Answer::Close, Answer::Now);
        }
        self.waiting.push_back(Forwarded { from: From::Client(Some(conn)), version, body, attempts: 0 });
        self.send(controller, io);
        Answer::Later
    }

    /// Sends a request of this broker itself. It needs no limit, because there is at most one of each kind.
    pub(crate) fn ask(&mut self, version: i16, body: RequestBody, controller: Option<i32>, io: &mut DynIo<'_>) {
        self.waiting.push_back(Forwarded { from: From::Broker, version, body, attempts: 0 });
        self.send(controller, io);
    }

    /// The next answer to a request of this broker itself.
    pub(crate) fn take_answer(&mut self) -> Option<ResponseBody> {
        self.answers.pop_front()
    }

    /// Requests the creation of topics that a client named and that do not exist (`auto.create.topics.enable`).
    pub(crate) fn create_automatically(&mut self, names: Vec<Str>, controller: Option<i32>, io: &mut DynIo<'_>) {
        let asked = |name: &Str| {
            self.waiting.iter().any(|waiting| match &waiting.body {
                RequestBody::CreateTopics(request) => request.topics.iter().any(|topic| topic.name == *name),
                _ => false,
            })
        };
        let topics: Vec<CreatableTopic> = names
            .into_iter()
            .filter(|name| !asked(name))
            .map(|name| match &*name {
                OFFSETS_TOPIC => offsets_topic(io.cfg),
                TRANSACTIONS_TOPIC => transactions_topic(io.cfg),
                _ => CreatableTopic {
                    name: name.clone(),
                    num_partitions: io.cfg.topic.num_partitions,
                    replication_factor: io.cfg.topic.replication_factor,
                    ..Default::default()
                },
            })
            .collect();
        if topics.is_empty() || self.waiting.len() >= MAX_WAITING {
            return;
        }
        let timeout_ms = io.cfg.request_timeout.as_millis() as i32;
        let body = CreateTopicsRequest { topics, timeout_ms, ..Default::default() }.into();
        self.waiting.push_back(Forwarded { from: From::Topics, version: CREATE_TOPICS_VERSION, body, attempts: 0 });
        self.send(controller, io);
    }

    fn send(&mut self, controller: Option<i32>, io: &mut DynIo<'_>) {
        let Some(first) = self.waiting.front() else { return };
        if self.sent.is_some() {
            return;
        }
        let timeout = io.cfg.request_timeout;
        if let Some(controller) = controller {
            let peer = NodeId(controller as u32);
            if io.net.call(io.fx, peer, lanes::FORWARD, first.version, first.body.clone()) {
                self.sent = Some(controller);
                return io.fx.set_timer(TIMER, timeout, timeout);
            }
        }
        let backoff = io.cfg.retry_backoff.times(5);
        io.fx.set_timer(TIMER, backoff, backoff.times(2));
    }

    /// Handles `FORWARD_CALL`: no answer came in time, or the time to retry has come.
    pub(crate) fn on_timer(&mut self, controller: Option<i32>, io: &mut DynIo<'_>) {
        if let Some(sent) = self.sent.take() {
            io.net.abandon(io.fx, NodeId(sent as u32), lanes::FORWARD);
        }
        self.attempted(io);
        self.send(controller, io);
    }

    /// Handles a failed call. It is safe to retry: creating or deleting a topic twice gives an error that says so.
    pub(crate) fn on_call_failed(&mut self, io: &mut DynIo<'_>) {
        self.sent = None;
        self.attempted(io);
        let backoff = io.cfg.retry_backoff.times(5);
        io.fx.set_timer(TIMER, backoff, backoff.times(2));
    }

    /// Counts an attempt at the first request, and refuses the request after too many.
    fn attempted(&mut self, io: &mut DynIo<'_>) {
        let Some(first) = self.waiting.front_mut() else { return };
        first.attempts += 1;
        if first.attempts < MAX_ATTEMPTS {
            return;
        }
        if let Some(given_up) = self.waiting.pop_front()
            && let Some(refusal) = unserved(given_up.version, &given_up.body)
        {
            self.answer(given_up.from, refusal, io);
        }
    }

    pub(crate) fn set_controller(&mut self, controller: Option<i32>, io: &mut DynIo<'_>) {
        if self.sent.is_none() {
            self.send(controller, io);
        }
    }

    pub(crate) fn on_response(&mut self, body: ResponseBody, io: &mut DynIo<'_>) {
        let Some(controller) = self.sent.take() else { return };
        if is_not_controller(&body) {
            return self.on_call_failed(io);
        }
        io.fx.cancel_timer(TIMER);
        if let Some(done) = self.waiting.pop_front() {
            self.answer(done.from, body, io);
        }
        self.send(Some(controller), io);
    }

    fn answer(&mut self, from: From, body: ResponseBody, io: &mut DynIo<'_>) {
        match from {
            From::Client(Some(conn)) => io.net.reply(io.fx, conn, body),
            From::Broker => self.answers.push_back(body),
            From::Client(None) | From::Topics => {}
        }
    }

    pub(crate) fn on_conn_down(&mut self, conn: ConnId) {
        for waiting in &mut self.waiting {
            if waiting.from == From::Client(Some(conn)) {
                waiting.from = From::Client(None);
            }
        }
    }
}

/// The smallest `segment.bytes` that a client may ask for.
const MIN_SEGMENT_BYTES: u32 = 1 << 20;

/// The request for the topic that stores groups, with Kafka's settings. The newest record of a key is the state.
pub fn offsets_topic(cfg: &BrokerConfig) -> CreatableTopic {
    let config =
        |name, value: String| CreatableTopicConfig { name: Str::from_static(name), value: Some(Str::from(value)) };
    // A client may ask for no segments below 1 MiB (KIP-1030), and the broker that creates the topic is one.
    let is_small = cfg.groups.topic_segment_bytes < MIN_SEGMENT_BYTES;
    let segment_bytes = if is_small { "internal.segment.bytes" } else { "segment.bytes" };
    CreatableTopic {
        name: Str::from_static(OFFSETS_TOPIC),
        num_partitions: cfg.groups.topic_partitions,
        replication_factor: cfg.groups.topic_replication_factor,
        configs: vec![
            config("cleanup.policy", "compact".to_owned()),
            config(segment_bytes, cfg.groups.topic_segment_bytes.to_string()),
        ],
        ..Default::default()
    }
}

/// The topic that stores transactions, with Kafka's settings. The newest record of a key is the state.
pub fn transactions_topic(cfg: &BrokerConfig) -> CreatableTopic {
    let config =
        |name, value: String| CreatableTopicConfig { name: Str::from_static(name), value: Some(Str::from(value)) };
    CreatableTopic {
        name: Str::from_static(TRANSACTIONS_TOPIC),
        num_partitions: cfg.transactions.topic_partitions,
        replication_factor: cfg.transactions.topic_replication_factor,
        configs: vec![
            config("cleanup.policy", "compact".to_owned()),
            config("min.insync.replicas", cfg.transactions.topic_min_isr.to_string()),
            config("segment.bytes", cfg.transactions.topic_segment_bytes.to_string()),
            config("unclean.leader.election.enable", "false".to_owned()),
        ],
        ..Default::default()
    }
}

/// The answer to a request that has reached no controller. Without one, its connection would serve nothing more.
fn unserved(version: i16, body: &RequestBody) -> Option<ResponseBody> {
    match body {
        RequestBody::DescribeQuorum(_) => {
            Some(DescribeQuorumResponse { error_code: ErrorCode::RequestTimedOut.code(), ..Default::default() }.into())
        }
        _ => not_controller(version, body),
    }
}

fn is_not_controller(body: &ResponseBody) -> bool {
    let code = ErrorCode::NotController.code();
    match body {
        ResponseBody::AllocateProducerIds(response) => response.error_code == code,
        ResponseBody::CreatePartitions(response) => response.results.iter().any(|topic| topic.error_code == code),
        ResponseBody::AlterConfigs(response) => response.responses.iter().any(|one| one.error_code == code),
        ResponseBody::IncrementalAlterConfigs(response) => response.responses.iter().any(|one| one.error_code == code),
        ResponseBody::CreateTopics(response) => response.topics.iter().any(|topic| topic.error_code == code),
        ResponseBody::DeleteTopics(response) => response.responses.iter().any(|topic| topic.error_code == code),
        ResponseBody::ElectLeaders(response) => response.error_code == code,
        ResponseBody::AlterPartitionReassignments(response) => response.error_code == code,
        ResponseBody::ListPartitionReassignments(response) => response.error_code == code,
        ResponseBody::UnregisterBroker(response) => response.error_code == code,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::{ApiKey, Sampler, versions};

    use super::*;

    #[test]
    fn every_forwarded_request_has_a_refusal_and_that_of_an_old_controller_is_retried() {
        let sampler = &mut Sampler::new(1);
        for api in (0..i16::from(u8::MAX)).filter_map(|key| ApiKey::try_from(key).ok()) {
            let version = versions(api).max;
            // A request without topics may have no place for an error.
            let requests = [(); 10].map(|()| RequestBody::sample(api, version, sampler));
            if Forwarder::forwards(&requests[0]) {
                assert!(unserved(version, &requests[0]).is_some(), "{api:?}");
                let is_retried = |request| not_controller(version, request).is_none_or(|body| is_not_controller(&body));
                assert!(requests.iter().any(is_retried), "{api:?}");
            }
        }
    }
}
