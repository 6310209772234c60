//! The proxy in front of every port of every broker.
//!
//! Brokers advertise its addresses, so no response needs rewriting. Like a broker, it takes up one request of a connection at a
//! time. A cut link keeps its frames until it heals, as TCP would. TLS and SASL end here, because faults need the plain requests.

mod other_apis;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tribunal_contract::{NodeId, Time};
use tribunal_faults::{Instead, Request, Session};
use tribunal_hosts::caller::{Caller, read, write};
use tribunal_hosts::clock::{sleep, timeout};
use tribunal_hosts::{Retries, clock};
use tribunal_language::KafkaApi;
use tribunal_protocol::frame::MAX_FRAME;
use tribunal_protocol::messages::{ApiVersionsRequest, RequestHeader};
use tribunal_protocol::{
    ApiKey, Bytes, Frames, RequestBody, ResponseBody, decode_request_with, decode_response, encode_request,
    encode_response,
};
use tribunal_security::{Io, LOGIN_TIMEOUT, Stream, warn_refused};
use tribunal_server::faults::{Entry, INTERNAL_CLIENT, Logged};
use tribunal_world::external::{FOREIGN, RealCluster};
use tribunal_world::requests::{Hit, Wait};

use self::other_apis::{OtherCall, ShareSession};
use super::cluster::Cluster;
use super::node::Listener;
use crate::connections::TICK;
use crate::drivers::{DrivenCluster, Driver};

/// The number of frames on their way in one direction. Beyond it the sender waits.
const WINDOW: usize = 16;
/// The keys of AlterShareGroupOffsets and DeleteShareGroupOffsets.
const CHANGES_SHARE_OFFSETS: [i16; 2] = [91, 92];
/// Stands for a caller that is no node of the run.
const UNKNOWN: NodeId = NodeId(u32::MAX);

/// A frame without its length, and the time at which it arrives.
type Travelling = (Bytes, Instant);

/// A connection through the proxy.
struct Relay<'c> {
    cluster: &'c Cluster,
    sender: NodeId,
    broker: NodeId,
    client_id: String,
    /// The port of a user's client.
    port: Option<Arc<u16>>,
    share_session: RefCell<ShareSession>,
}

/// Where a connection comes from.
pub(super) struct Origin {
    pub(super) port: Arc<u16>,
    /// `None` in real time, where only the client id tells.
    pub(super) node: Option<NodeId>,
}

/// The broker's end of a connection.
struct Upstream(Box<dyn Io>, Frames);

/// A request, decoded if our codec has its version.
struct Call {
    frame: Bytes,
    decoded: Option<(RequestHeader, RequestBody)>,
    other: Option<OtherCall>,
    hit: Option<Hit>,
    entry: Option<Entry>,
    arrived: Instant,
}

impl Cluster {
    pub(super) async fn accept(self: Rc<Self>, broker: NodeId, listener: Listener) {
        while let Some(socket) = self.node(broker).and_then(|node| node.socket(listener)) {
            let Ok((stream, from)) = socket.accept().await else {
                sleep(TICK).await;
                continue;
            };
            let (cluster, origin) = (self.clone(), Origin { port: Arc::new(from.port()), node: None });
            clock::spawn(async move {
                stream.set_nodelay(true).ok()?;
                cluster.relay(cluster.admit(stream, broker, listener).await?, origin, broker, listener).await
            });
        }
    }

    pub(super) async fn until(&self, holds: impl Fn() -> bool) {
        while !holds() {
            self.changed.notified().await;
        }
    }

    pub(super) async fn relay(
        &self,
        mut stream: Box<dyn Io>,
        origin: Origin,
        broker: NodeId,
        listener: Listener,
    ) -> Option<()> {
        let Some(upstream) = tribunal_hosts::caller::open(self.node(broker)?.own(listener)).await else {
            // A caller that gets a connection does not back off.
            sleep(TICK).await;
            return None;
        };
        let (mut upstream, mut frames) = (Upstream(upstream, Frames::new(i32::MAX as usize)), Frames::new(MAX_FRAME));
        let first = tokio::select! {
            biased;
            first = read(&mut stream, &mut frames) => first?,
            _ = upstream.read() => return None,
        };
        let relay = self.identify(&first, listener, broker, origin);
        relay.driver().iter().for_each(|driver| driver.see_connection());
        let resets = relay.link(true).resets;
        let late = tokio::select! {
            biased;
            () = self.until(|| relay.link(true).resets != resets) => None,
            late = relay.carry(&mut stream, frames, first, &mut upstream) => late,
        }?;
        drop(stream);
        relay.released(&late, Wait::Late).await;
        relay.exchange(late, &mut upstream).await.map(drop)
    }

    /// Performs the handshakes that clients owe.
    async fn admit(&self, tcp: TcpStream, broker: NodeId, listener: Listener) -> Option<Box<dyn Io>> {
        let security = self.program.as_ref().map(|program| &program.security);
        let Some(security) = security.filter(|security| listener == Listener::Client && !security.is_open()) else {
            return Some(Box::new(tcp));
        };
        // Kafka has version 4 only from 3.9 on, and it has the fields of version 3.
        let versions = async |request: &ApiVersionsRequest, version: i16| {
            let mut caller = Caller::connect(self.node(broker)?.own(listener)).await?;
            let ResponseBody::ApiVersions(response) = caller.call(version.min(3), request.clone().into()).await? else {
                return None;
            };
            Some(response)
        };
        match timeout(LOGIN_TIMEOUT, security.accept(tcp, versions)).await? {
            Err(why) if why.kind() == std::io::ErrorKind::PermissionDenied => {
                warn_refused(format!("refused a client: {why}"));
                None
            }
            stream => stream.ok().map(Stream::into_io),
        }
    }

    /// Tells the caller by the client id of its first request. Brokers put their id there, as in `raft-client-2`.
    fn identify(&self, frame: &[u8], listener: Listener, broker: NodeId, origin: Origin) -> Relay<'_> {
        let id = frame
            .get(8..)
            .and_then(<[u8]>::split_first_chunk)
            .and_then(|(len, rest)| rest.get(..usize::from(u16::from_be_bytes(*len))));
        let (id, facts) = (String::from_utf8_lossy(id.unwrap_or_default()).into_owned(), self.facts.borrow());
        let share_session = RefCell::default();
        if id == INTERNAL_CLIENT {
            return Relay { share_session, cluster: self, sender: UNKNOWN, broker, client_id: id, port: None };
        }
        if listener == Listener::Client && !id.starts_with("tribunal-node-") {
            let sender = facts
                .guests
                .get(&id)
                .or(origin.node.as_ref())
                .or(facts.guests.get(FOREIGN))
                .copied()
                .unwrap_or(UNKNOWN);
            return Relay { share_session, cluster: self, sender, broker, client_id: id, port: Some(origin.port) };
        }
        let named = id.split(|c: char| !c.is_ascii_digit()).find_map(|digits| digits.parse().ok()).map(NodeId);
        let sender = origin.node.or(named).unwrap_or(UNKNOWN);
        let client_id = facts.names.as_ref().map_or(format!("b{}", sender.0), |names| names.of_node(sender));
        Relay { share_session, cluster: self, sender, broker, client_id, port: None }
    }
}

impl Relay<'_> {
    fn driver(&self) -> Option<&Rc<Driver>> {
        self.cluster.drivers.get(self.sender)
    }

    fn link(&self, towards_broker: bool) -> super::links::Link {
        // In simulated time the proxy is on the broker's host, and the bytes have crossed the kernel's links.
        if self.cluster.hosts.is_some() {
            return Default::default();
        }
        let (links, facts) = (self.cluster.links.borrow(), self.cluster.facts.borrow());
        let of = |&sender: &NodeId| {
            if towards_broker { links.get(sender, self.broker) } else { links.get(self.broker, sender) }
        };
        // The console may name a client id while its connections are open.
        match self.port.as_ref().and_then(|_| facts.guests.get(&self.client_id).zip(facts.guests.get(FOREIGN))) {
            Some((named, all)) => of(named).and(of(all)),
            None => of(&self.sender),
        }
    }

    /// A frame that is sent now.
    fn depart(&self, frame: Bytes, towards_broker: bool) -> Travelling {
        let latency = self.cluster.links.borrow().latency(self.link(towards_broker));
        (frame, clock::now() + latency)
    }

    /// Tells the run that a workload's request has arrived this long `ago`, or has got its response.
    fn see_produce(&self, ago: Duration, request: &RequestBody, response: Option<&ResponseBody>) {
        if self.port.is_none() {
            let at = self.cluster.now().saturating_sub(ago);
            self.cluster.checks.borrow_mut().see_produce(at, [self.sender, self.broker], request, response);
        }
    }

    async fn released(&self, call: &Call, wait: Wait) {
        if let Some(hit) = call.hit.as_ref().filter(|hit| hit.wait == wait) {
            self.cluster.until(|| self.cluster.armed.borrow().is_released(hit.ticket)).await;
        }
    }

    async fn arrive(&self, (frame, due): Travelling, towards_broker: bool) -> Bytes {
        let due = due.max(clock::now()) + self.link(towards_broker).transfer(frame.len());
        // The timer would round up to a millisecond.
        if due > clock::now() {
            sleep(due - clock::now()).await;
        }
        self.cluster.until(|| !self.link(towards_broker).is_cut).await;
        self.cluster.see_arrival(if towards_broker { self.broker } else { self.sender });
        frame
    }

    /// Carries frames until the sender's connection ends. Returns a request that must still be delivered.
    async fn carry(
        &self,
        stream: &mut Box<dyn Io>,
        mut frames: Frames,
        first: Bytes,
        upstream: &mut Upstream,
    ) -> Option<Call> {
        let (mut reads, mut writes) = tokio::io::split(stream);
        let ((sent, requests), (respond, mut responses)) = (mpsc::channel(WINDOW), mpsc::channel(WINDOW));
        let reading = async {
            let mut next = Some(first);
            while let Some(frame) = next
                && sent.send(self.depart(frame, true)).await.is_ok()
            {
                next = read(&mut reads, &mut frames).await;
            }
            drop(sent);
            std::future::pending().await
        };
        let writing = async {
            while let Some(response) = responses.recv().await {
                // The requests of a sender that has gone are still served.
                write(&mut writes, &self.arrive(response, false).await).await;
            }
        };
        tokio::select! {
            biased;
            never = reading => never,
            (late, ()) = async { tokio::join!(self.serve(requests, respond, upstream), writing) } => late,
        }
    }

    async fn serve(
        &self,
        mut requests: mpsc::Receiver<Travelling>,
        respond: mpsc::Sender<Travelling>,
        upstream: &mut Upstream,
    ) -> Option<Call> {
        let mut session = Session::default();
        let mut retries = self.cluster.hosts.as_ref().and_then(|_| match self.cluster.node(self.sender) {
            Some(_) => Some(Retries::default()),
            None => (self.port.is_none() && self.driver().is_none()).then(Retries::of_consumer),
        });
        loop {
            let call = tokio::select! {
                biased;
                call = self.next_call(&mut requests, &mut session) => call?,
                _ = upstream.read() => return None,
            };
            let is_late = call.hit.as_ref().is_some_and(|hit| hit.wait == Wait::Late);
            if let Some((driver, (_, body))) =
                self.driver().zip(call.decoded.as_ref()).filter(|_| is_late || requests.is_closed())
            {
                driver.see_abandoned(body);
            }
            let awaited = call.decoded.as_ref().filter(|(_, body)| body.has_response()).map(|(_, body)| body.api_key());
            let disconnect =
                || self.driver().zip(awaited).into_iter().for_each(|(driver, api)| driver.see_disconnection(api));
            if is_late {
                disconnect();
                return Some(call);
            }
            let request = call.frame.clone();
            let Some(exchanged) = self.exchange(call, upstream).await else {
                disconnect();
                return None;
            };
            if let Some(response) = exchanged {
                if let Some(delay) = retries.as_mut().and_then(|all| all.delay(&request, &response, clock::now())) {
                    sleep(delay).await;
                }
                respond.send(self.depart(response, false)).await.ok()?;
            }
        }
    }

    async fn next_call(&self, requests: &mut mpsc::Receiver<Travelling>, session: &mut Session) -> Option<Call> {
        let travelling = requests.recv().await?;
        let (due, taken_up) = (travelling.1, clock::now());
        let frame = self.arrive(travelling, true).await;
        // The time behind earlier requests of the connection is spent at the broker.
        let behind = taken_up.saturating_duration_since(due);
        let &[k0, k1, v0, v1] = frame.first_chunk()?;
        // Later releases serve the versions that are unstable in Kafka 4.1.
        let decoded = decode_request_with(frame.clone(), true).ok();
        let (cluster, client_id) = (self.cluster, &*self.client_id);
        let (body, topic_name) = (decoded.as_ref().map(|(_, body)| body), &|id| cluster.topic_name(id));
        let hit = ApiKey::try_from(i16::from_be_bytes([k0, k1])).ok().and_then(|api| {
            let request = Request { client_id, api, version: i16::from_be_bytes([v0, v1]), body, topic_name };
            self.driver().iter().for_each(|driver| driver.see_request(request));
            if self.port.is_some() && cluster.program.is_some() {
                cluster.checks.borrow_mut().see_program_request(api, body, Time(cluster.now().as_nanos() as u64));
            }
            cluster.armed.borrow_mut().judge((self.sender, self.broker), session, request)
        });
        let (key, version) = (i16::from_be_bytes([k0, k1]), i16::from_be_bytes([v0, v1]));
        let (other, of_other) = KafkaApi::of(key).map(|api| self.judge_other(api, version, &frame)).unzip();
        let hit = hit.or(of_other.flatten());
        if CHANGES_SHARE_OFFSETS.contains(&key) {
            cluster.shares.borrow_mut().forget_deliveries();
        }
        let entry = cluster.program.as_ref().zip(self.port.as_ref()).zip(body).and_then(|((program, port), body)| {
            let logged = Logged::of(port, client_id, session.in_full(body).as_ref().unwrap_or(body), topic_name);
            let logged = Logged { at: clock::now(), ..logged };
            let held = hit.as_ref().filter(|hit| hit.wait == Wait::Request);
            program.held.borrow_mut().extend(held.map(|hit| (hit.ticket, logged.clone())));
            program.log.add(logged).inspect(|entry| {
                entry.requested(self.broker.0 as i32, body);
                entry.detail(i16::from_be_bytes([v0, v1]), body);
            })
        });
        if hit.is_some() {
            entry.iter().for_each(Entry::injected);
            cluster.wake();
        }
        body.iter().for_each(|body| self.see_produce(behind, body, None));
        let delayed = hit.as_ref().filter(|hit| hit.wait == Wait::Request).map(|hit| hit.ticket);
        let call = Call { frame, decoded, other, hit, entry, arrived: clock::now() };
        self.released(&call, Wait::Request).await;
        let Some(ticket) = delayed else { return Some(call) };
        cluster.program.iter().for_each(|program| _ = program.held.borrow_mut().remove(&ticket));
        (!requests.is_closed() && !cluster.armed.borrow().is_discarded(ticket)).then_some(call)
    }

    /// Has a request served. Returns its response if it has one, or `None` if the connection ends.
    async fn exchange(&self, mut call: Call, upstream: &mut Upstream) -> Option<Option<Bytes>> {
        if let Some(other) = &call.other {
            return self.exchange_other(&call, other, upstream).await.map(Some);
        }
        let mut verdict = call.hit.as_mut().map(|hit| std::mem::take(&mut hit.verdict)).unwrap_or_default();
        if let Some((header, body)) = &mut call.decoded
            && verdict.forward(body)
        {
            let frame =
                encode_request(header.correlation_id, header.client_id.as_ref(), header.request_api_version, body);
            call.frame = frame.ok()?.slice(4..);
        }
        let number = self.cluster.checks.borrow_mut().number_request();
        if !verdict.dropped {
            write(&mut upstream.0, &call.frame).await?;
            call.decoded.iter().for_each(|(_, body)| self.cluster.see_request(self.sender, body));
        }
        if call.decoded.as_ref().is_some_and(|(_, body)| !body.has_response()) {
            return matches!(verdict.instead, None | Some(Instead::Throttle(_))).then_some(None);
        }
        let frame = if verdict.dropped { None } else { Some(upstream.read().await?) };
        let is_of_interest = |(_, body): &&(_, RequestBody)| {
            body.api_key() != ApiKey::Fetch || call.hit.is_some() || self.cluster.node(self.sender).is_none()
        };
        let request = call.decoded.as_ref().filter(is_of_interest);
        let mut response = request.zip(frame.clone()).and_then(|((header, body), frame)| {
            let (_, response) = decode_response(frame, body.api_key(), header.request_api_version).ok()?;
            self.cluster.see_response((self.sender, self.broker), self.port.is_some(), (body, call.arrived), &response);
            self.cluster.checks.borrow_mut().see_exchange(self.broker, number, body, &response);
            Some(response)
        });
        self.released(&call, Wait::Response).await;
        let is_changed = verdict.instead.is_some();
        match verdict.instead {
            Some(Instead::Answer(other)) => response = Some(*other),
            Some(instead) => instead.apply(response.as_mut()?).then_some(())?,
            None => {}
        }
        self.driver().zip(response.as_ref()).into_iter().for_each(|(driver, response)| driver.see_received(response));
        if let Some((entry, response)) = call.entry.as_ref().zip(response.as_ref())
            && call.hit.as_ref().is_none_or(|hit| hit.wait != Wait::Late)
        {
            entry.responded(response);
        }
        if let Some((program, response)) = self.port.as_ref().and(self.cluster.program.as_ref()).zip(response.as_ref())
        {
            program.traffic.note(response, call.arrived, clock::now());
        }
        request.iter().for_each(|(_, body)| self.see_produce(Duration::ZERO, body, response.as_ref()));
        if !is_changed {
            return Some(frame);
        }
        let (header, _) = request?;
        Some(Some(encode_response(header.correlation_id, header.request_api_version, &response?).ok()?.slice(4..)))
    }
}

impl Upstream {
    async fn read(&mut self) -> Option<Bytes> {
        read(&mut self.0, &mut self.1).await
    }
}
