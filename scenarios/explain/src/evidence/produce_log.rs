//! When each Produce request has passed each point of its way. Only the requests around slow sends are kept.

use std::collections::VecDeque;

use tribunal_client::{Producer, ProducerConfig};
use tribunal_common::{FlushPolicy, TopicIdPartition};
use tribunal_contract::{ConnId, IndexedMap, NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_core::Broker;
use tribunal_model::{Names, Objectives};
use tribunal_protocol::messages::{ProduceRequest, ProduceResponse};
use tribunal_records::BatchHeader;

use super::prerequisites::Prerequisites;

/// The number of ended requests after which those without a slow send are dropped.
const UNSORTED: usize = 4_096;

/// A Produce request on its way. A time is `None` if the request has not got that far, or if this world does not show it.
#[derive(Default)]
pub struct Request {
    conn: Option<ConnId>,
    pub(crate) sent: Option<Time>,
    pub(crate) arrived: Option<Time>,
    /// The first append of a transactional request, which may have waited for the coordinator.
    pub(crate) appended: Option<Time>,
    pub(crate) responded: Option<Time>,
    /// When the client has got the response, or has lost the connection.
    pub(crate) ended: Option<Time>,
    pub(crate) is_answered: bool,
    pub(crate) throttle: Span,
    pub(crate) acks: i16,
    pub(crate) is_transactional: bool,
    pub(crate) batches: Vec<Batch>,
}

pub(crate) struct Batch {
    pub(crate) partition: TopicIdPartition,
    /// It is the same in a retry.
    pub(crate) crc: u32,
    pub(crate) records: i64,
    /// The offset that a response without an error has given.
    pub(crate) base_offset: Option<i64>,
    /// The leader's syncs while it served the request, each with the offset up to which the log is then flushed.
    pub(crate) syncs: Vec<(Time, i64)>,
}

impl Request {
    /// The batches and settings of a Produce request. `None` with `acks=0`, for which no send waits, and for a request without
    /// batches, with an unknown topic or with a batch that cannot be read.
    pub fn new(request: &ProduceRequest, names: &Names) -> Option<Request> {
        let mut batches = Vec::with_capacity(request.topic_data.iter().map(|topic| topic.partition_data.len()).sum());
        for topic_data in &request.topic_data {
            let topic =
                if topic_data.topic_id.is_zero() { names.id_of(&topic_data.name)? } else { topic_data.topic_id };
            for data in &topic_data.partition_data {
                let header = BatchHeader::parse(data.records.as_ref()?).ok()?;
                batches.push(Batch {
                    partition: TopicIdPartition { topic, partition: data.index },
                    crc: header.crc,
                    records: header.records_count.into(),
                    base_offset: None,
                    syncs: Vec::new(),
                });
            }
        }
        if request.acks == 0 || batches.is_empty() {
            return None;
        }
        let is_transactional = request.transactional_id.is_some();
        Some(Request { acks: request.acks, is_transactional, batches, ..Request::default() })
    }

    pub(crate) fn batch(&self, id: TopicIdPartition) -> Option<&Batch> {
        self.batches.iter().find(|batch| batch.partition == id)
    }

    fn is_like(&self, other: &Request) -> bool {
        (self.batches[0].partition, self.batches[0].crc) == (other.batches[0].partition, other.batches[0].crc)
    }

    fn is_at_broker(&self) -> bool {
        self.arrived.is_some() && self.responded.is_none()
    }

    /// Copies the throttle time from a response, and the offset of each batch that the broker has stored.
    fn take_results(&mut self, response: &ProduceResponse, names: &Names) {
        self.throttle = Span::from_millis(response.throttle_time_ms.max(0) as u64);
        let mut next = 0;
        for data in &response.responses {
            let topic = if data.topic_id.is_zero() { names.id_of(&data.name) } else { Some(data.topic_id) };
            for one in &data.partition_responses {
                // Our brokers answer in the order of the request, and Kafka's need not.
                let is_own = |place: &usize| {
                    let id = self.batches[*place].partition;
                    (Some(id.topic), id.partition) == (topic, one.index)
                };
                let Some(place) = (next..self.batches.len()).chain(0..next).find(is_own) else { continue };
                self.batches[place].base_offset = (one.error_code == 0).then_some(one.base_offset);
                next = place + 1;
            }
        }
    }
}

/// What the proxy of a real broker has seen.
pub struct Proxied {
    /// The client and the broker.
    pub link: [NodeId; 2],
    /// The request.
    pub request: Request,
    /// `None` while the request arrives.
    pub response: Option<ProduceResponse>,
}

/// A send of the built-in client that has waited before its record entered a batch.
#[derive(Clone, Copy)]
pub(crate) struct Blocked {
    pub(crate) waited: Span,
    pub(crate) until: Time,
    pub(crate) lacked_memory: bool,
    pub(crate) has_timed_out: bool,
}

/// The Produce requests of a run that can explain a slow send.
#[derive(Default)]
pub struct ProduceLog {
    /// The requests under way from each client to each broker, the oldest first.
    open: IndexedMap<[NodeId; 2], VecDeque<Request>>,
    /// For each broker: the clients of which it may be serving a request.
    served_clients: IndexedMap<NodeId, SortedSet<NodeId>>,
    /// In the order of their ends. The first `kept` stay.
    ended: Vec<([NodeId; 2], Request)>,
    kept: usize,
    /// The number of requests that `ended` had after the last ones were dropped.
    length_after_dropping: usize,
    /// The requests that ended before this time were dropped or kept for good.
    decided_until: Time,
    has_transactions: bool,
    /// The waits for other requests.
    pub prerequisites: Prerequisites,
    /// Whether the present step handles the end of a sync.
    pub is_after_sync: bool,
    /// By client and record.
    pub(crate) blocked: SortedMap<(NodeId, u64), Blocked>,
    /// The `buffer.memory` and `max.block.ms` of each of those clients.
    pub(crate) limits: SortedMap<NodeId, (u64, Span)>,
}

fn link(conn: ConnId) -> [NodeId; 2] {
    [conn.initiator, conn.acceptor]
}

impl ProduceLog {
    /// A client sends a request on a connection of the kernel.
    pub fn sent(&mut self, at: Time, conn: ConnId, request: Request) {
        // A client that has given up a connection does not tell the kernel's observer.
        self.end_while(at, link(conn), |old| old.conn != Some(conn));
        self.has_transactions |= request.is_transactional;
        self.open.entry(link(conn)).or_default().push_back(Request { conn: Some(conn), sent: Some(at), ..request });
    }

    /// A broker of the kernel gets a request with this first batch.
    pub fn arrived(&mut self, at: Time, conn: ConnId, request: &ProduceRequest) {
        let first = request.topic_data.first().and_then(|topic| topic.partition_data.first()?.records.as_ref());
        let crc = first.and_then(|bytes| BatchHeader::parse(bytes).ok()).map(|header| header.crc);
        let is_it = |own: &Request| own.conn == Some(conn) && own.arrived.is_none() && Some(own.batches[0].crc) == crc;
        self.find(link(conn), is_it).into_iter().for_each(|own| own.arrived = Some(at));
        self.note_arrival(link(conn));
    }

    /// A broker of the kernel sends a response.
    pub fn responded(&mut self, at: Time, conn: ConnId) {
        let request = self.find(link(conn), |own| own.conn == Some(conn) && own.is_at_broker());
        request.into_iter().for_each(|own| own.responded = Some(at));
    }

    /// A client gets a response on a connection of the kernel.
    pub fn received(&mut self, at: Time, conn: ConnId, response: &ProduceResponse, names: &Names) {
        let Some(request) = self.find(link(conn), |own| own.conn == Some(conn)) else { return };
        request.take_results(response, names);
        request.is_answered = true;
        self.end_while(at, link(conn), |own| own.is_answered);
    }

    /// A connection of the kernel has closed, which ends its requests.
    pub fn closed(&mut self, at: Time, conn: ConnId) {
        self.end_while(at, link(conn), |own| own.conn == Some(conn));
    }

    /// Notes what a proxy has seen. The requests of a client library do not pass the kernel, so the proxy alone tells of them.
    pub fn proxied(&mut self, at: Time, Proxied { link, request, response }: Proxied, names: &Names) {
        match response {
            None => self.proxied_request(at, link, request),
            Some(response) => self.proxied_response(at, link, &request, &response, names),
        }
    }

    /// A request arrives at the proxy of a real broker. That of a built-in client is known already; that of a library is added.
    fn proxied_request(&mut self, at: Time, link: [NodeId; 2], request: Request) {
        self.note_arrival(link);
        if let Some(known) = self.find(link, |known| known.arrived.is_none() && known.is_like(&request)) {
            known.arrived = Some(at).max(known.sent);
            return;
        }
        // The proxy takes up a request only after the one before it, so an open one has lost its connection.
        self.end_while(at, link, |old| old.conn.is_none());
        let open = self.open.entry(link).or_default();
        if open.is_empty() {
            open.push_back(Request { arrived: Some(at), ..request });
        }
    }

    /// A real broker responds. That ends the request of a library, because nobody sees when the response reaches it.
    fn proxied_response(
        &mut self,
        at: Time,
        link: [NodeId; 2],
        request: &Request,
        response: &ProduceResponse,
        names: &Names,
    ) {
        let Some(known) = self.find(link, |known| known.is_at_broker() && known.is_like(request)) else { return };
        known.responded = Some(at).max(known.arrived);
        let is_of_library = known.conn.is_none();
        if is_of_library {
            known.take_results(response, names);
            known.is_answered = true;
            self.end_while(at, link, |open| open.is_answered);
        }
    }

    /// A broker has appended a batch.
    #[inline]
    pub(crate) fn appended(&mut self, at: Time, broker: NodeId, id: TopicIdPartition) {
        if self.has_transactions {
            self.for_each_in_service(broker, |request| {
                if request.appended.is_none() && request.batch(id).is_some() {
                    request.appended = Some(at);
                }
            });
        }
    }

    /// A broker has handled the end of a sync.
    pub fn synced(&mut self, at: Time, node: NodeId, broker: &Broker) {
        let Some(replicas) = broker.replicas() else { return };
        self.for_each_in_service(node, |request| {
            for batch in &mut request.batches {
                let flushing = replicas.get(batch.partition).filter(|replica| replica.flush == FlushPolicy::EveryWrite);
                batch.syncs.extend(flushing.map(|replica| (at, replica.own_end())));
            }
        });
    }

    /// A built-in producer has had a step.
    #[inline]
    pub fn stepped(&mut self, at: Time, node: NodeId, producer: &Producer, config: &ProducerConfig) {
        for record in producer.unblocked() {
            let blocked = Blocked {
                waited: record.waited,
                until: at,
                lacked_memory: record.lacked_memory,
                has_timed_out: record.has_timed_out,
            };
            self.blocked.insert((node, record.id.0), blocked);
            self.limits.insert(node, (config.buffer_memory, config.max_block));
        }
    }

    /// Bounds the memory: now and then drops the ended requests that no slow send can have waited for.
    #[inline]
    pub fn forget(&mut self, now: Time, objectives: &Objectives) {
        if self.ended.len() < self.length_after_dropping + UNSORTED {
            return;
        }
        let oldest_open_send = objectives.oldest_send().unwrap_or(now);
        // The throttle of a response lasts beyond its end.
        let is_past =
            |request: &Request| request.ended.is_some_and(|ended| ended + request.throttle < oldest_open_send);
        let past = self.ended[self.kept..].iter().take_while(|(_, request)| is_past(request)).count();
        let had_slow_send = objectives.last_slow_send().is_some_and(|ended| ended >= self.decided_until);
        if had_slow_send {
            self.kept += past;
        } else {
            self.ended.drain(self.kept..self.kept + past);
        }
        self.length_after_dropping = self.ended.len();
        self.decided_until = oldest_open_send;
    }

    /// The requests of a client, each with its broker.
    pub(crate) fn of_client(&self, client: NodeId) -> impl Iterator<Item = (NodeId, &Request)> {
        let open = self.open.iter().flat_map(|(link, requests)| requests.iter().map(move |request| (link, request)));
        let all = self.ended.iter().map(|(link, request)| (link, request)).chain(open);
        all.filter(move |(link, _)| link[0] == client).map(|(link, request)| (link[1], request))
    }

    fn find(&mut self, link: [NodeId; 2], is_it: impl Fn(&Request) -> bool) -> Option<&mut Request> {
        self.open.get_mut(&link)?.iter_mut().find(|request| is_it(request))
    }

    /// A request of a client has reached a broker.
    fn note_arrival(&mut self, [client, broker]: [NodeId; 2]) {
        self.served_clients.entry(broker).or_default().insert(client);
    }

    /// Visits the request that a broker is serving for each client. It serves those of a connection one after the other.
    fn for_each_in_service(&mut self, broker: NodeId, mut visit: impl FnMut(&mut Request)) {
        let Some(clients) = self.served_clients.get_mut(&broker) else { return };
        clients.retain(|&client| {
            let mut requests = self.open.get_mut(&[client, broker]).into_iter().flatten();
            let Some(served) = requests.find(|request| request.is_at_broker()) else { return false };
            visit(served);
            true
        });
    }

    fn end_while(&mut self, at: Time, link: [NodeId; 2], has_ended: impl Fn(&Request) -> bool) {
        let Some(requests) = self.open.get_mut(&link) else { return };
        while let Some(request) = requests.pop_front_if(|request| has_ended(request)) {
            self.ended.push((link, Request { ended: Some(at), ..request }));
        }
    }
}
