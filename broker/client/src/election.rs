//! The election of one process among several by the classic group protocol, as Kafka Connect and Confluent's schema registry
//! hold it. The group's leader is the elected one, and the assignment that it gives to everybody is its address.

use std::ops::ControlFlow;

use bytes::Bytes;
use tribunal_common::{DynFx, Fx, timers};
use tribunal_contract::{Effects, Event, Lane, NodeId, Span, TimerId};
use tribunal_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use tribunal_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use tribunal_protocol::messages::{FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest, SyncGroupRequest};
use tribunal_protocol::{ErrorCode, Message, RequestBody, ResponseBody, Str};

use crate::links::{Heard, Links};
use crate::{NetConfig, versions};

const PROTOCOL_TYPE: &str = "election";
const PROTOCOL: &str = "address";
/// The number of heartbeats in a session. A failed request is repeated after the same interval.
const BEATS: u64 = 10;
const DUE: TimerId = TimerId { class: timers::GROUP_MEMBER, index: 0 };
const LAPSE: TimerId = TimerId { class: timers::GROUP_MEMBER, index: 1 };

/// The settings of a candidate.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ElectionConfig {
    /// The brokers that are asked for the coordinator, beside those that answers have named since.
    pub bootstrap: Vec<NodeId>,
    /// The lane of its connections.
    pub lane: Lane,
    /// `group.id`.
    pub group: Str,
    /// Where the others reach this candidate. The election does not read it.
    pub address: Str,
    /// `session.timeout.ms`: a leader that is silent for so long is replaced.
    pub session_timeout: Span,
}

/// The winner of an election.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Elected {
    /// Its member id. It is unique in its cluster, but another cluster may give the same one.
    pub member: Str,
    /// Its [`ElectionConfig::address`].
    pub address: Str,
}

/// A candidate. It cannot share a machine with a [`GroupConsumer`](crate::group::GroupConsumer), whose timers it uses.
///
/// An election is no lock: a leader that is paused or cut off does not know that it was replaced.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Election {
    config: ElectionConfig,
    links: Links<()>,
    /// The brokers that may be asked for the coordinator.
    known: Vec<NodeId>,
    contact: Contact,
    /// The broker that gets the next request, once it is chosen.
    broker: Option<NodeId>,
    /// Whether that broker is the coordinator.
    is_coordinator: bool,
    /// Whether the next request waits for the timer.
    resting: bool,
    next: Next,
    member: Str,
    generation: i32,
    elected: Option<Elected>,
}

/// Whether the coordinator confirms the last election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Contact {
    Confirmed,
    /// A request has failed since, and [`LAPSE`] is set.
    Failing,
    /// Requests have failed for a whole session, in which the winner may have been replaced.
    Lapsed,
}

/// The next request to the coordinator.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Next {
    Join,
    /// Only the leader knows the members.
    Sync {
        leader: Str,
        members: Vec<Str>,
    },
    Heartbeat,
}

impl Election {
    /// A candidate that joins with its first event.
    pub fn new(config: ElectionConfig) -> Election {
        let net = NetConfig { request_timeout: config.session_timeout, ..NetConfig::new(Vec::new()) };
        Election {
            links: Links::new(config.lane, &net),
            known: config.bootstrap.clone(),
            contact: Contact::Confirmed,
            config,
            broker: None,
            is_coordinator: false,
            resting: false,
            next: Next::Join,
            member: Str::new(),
            generation: -1,
            elected: None,
        }
    }

    /// The last known winner. `None` before the first election, and after the candidate has lost its place in the group.
    /// Another winner is also forgotten while the coordinator has been out of reach for a session.
    pub fn elected(&self) -> Option<&Elected> {
        self.elected.as_ref().filter(|elected| self.contact != Contact::Lapsed || elected.member == self.member)
    }

    /// Notes the brokers in metadata that any client of the machine gets. They may outlive the bootstrap brokers.
    pub fn learn<I>(&mut self, event: &Event<Message, I>) {
        if let Event::Msg { msg: Message::Response { body: ResponseBody::Metadata(metadata), .. }, .. } = event {
            let nodes = metadata.brokers.iter().filter_map(|broker| u32::try_from(broker.node_id).ok());
            nodes.for_each(|node| self.remember(NodeId(node)));
        }
    }

    fn remember(&mut self, broker: NodeId) {
        if !self.known.contains(&broker) {
            self.known.push(broker);
        }
    }

    /// The member id. Empty until the coordinator has given one.
    pub fn member(&self) -> &Str {
        &self.member
    }

    /// Handles an event of the machine. Returns it if it does not concern the election.
    pub fn handle<I, F: Fx>(&mut self, event: Event<Message, I>, fx: &mut F) -> Option<Event<Message, I>> {
        let fx = &mut fx.erased();
        let mut other = None;
        match self.links.hear(event, fx) {
            ControlFlow::Break(Heard::Answered(_, (), body)) => self.answered(body, fx),
            ControlFlow::Break(Heard::Refused(node) | Heard::Lost(node, _)) if self.broker == Some(node) => {
                self.search_later(fx);
            }
            ControlFlow::Break(_) => {}
            ControlFlow::Continue(Event::Timer(DUE)) => self.resting = false,
            ControlFlow::Continue(Event::Timer(LAPSE)) => self.contact = Contact::Lapsed,
            ControlFlow::Continue(event) => other = Some(event),
        }
        self.send(fx);
        other
    }

    fn send(&mut self, fx: &mut DynFx<'_>) {
        let known = &self.known;
        if self.resting || known.is_empty() {
            return;
        }
        let broker = *self.broker.get_or_insert_with(|| known[fx.choose(known.len() as u32) as usize]);
        if self.links.ready(fx, broker, 1) {
            let (version, body) = self.request();
            // The coordinator holds a join for up to a session.
            let sessions = if self.is_coordinator && self.next != Next::Heartbeat { 2 } else { 1 };
            self.links.send_within(fx, broker, version, body, (), self.config.session_timeout.times(sessions));
        }
    }

    fn request(&self) -> (i16, RequestBody) {
        let (group_id, member_id, generation_id) = (self.config.group.clone(), self.member.clone(), self.generation);
        let address = || Bytes::copy_from_slice(self.config.address.as_str().as_bytes());
        if !self.is_coordinator {
            let request = FindCoordinatorRequest { coordinator_keys: vec![group_id], ..Default::default() };
            return (versions::FIND_COORDINATOR, request.into());
        }
        match &self.next {
            Next::Join => {
                let session = i32::try_from(self.config.session_timeout.as_millis()).unwrap_or(i32::MAX);
                let request = JoinGroupRequest {
                    group_id,
                    member_id,
                    session_timeout_ms: session,
                    rebalance_timeout_ms: session,
                    protocol_type: PROTOCOL_TYPE.into(),
                    protocols: vec![JoinGroupRequestProtocol { name: PROTOCOL.into(), metadata: address() }],
                    ..Default::default()
                };
                (versions::JOIN_GROUP, request.into())
            }
            Next::Sync { members, .. } => {
                let assign = |id: &Str| SyncGroupRequestAssignment { member_id: id.clone(), assignment: address() };
                let request = SyncGroupRequest {
                    group_id,
                    generation_id,
                    member_id,
                    protocol_type: Some(PROTOCOL_TYPE.into()),
                    protocol_name: Some(PROTOCOL.into()),
                    assignments: members.iter().map(assign).collect(),
                    ..Default::default()
                };
                (versions::SYNC_GROUP, request.into())
            }
            Next::Heartbeat => {
                let request = HeartbeatRequest { group_id, generation_id, member_id, ..Default::default() };
                (versions::HEARTBEAT, request.into())
            }
        }
    }

    fn answered(&mut self, body: ResponseBody, fx: &mut DynFx<'_>) {
        match body {
            ResponseBody::FindCoordinator(response) => {
                let found = response.coordinators.first().filter(|found| found.error_code == 0);
                match found.and_then(|found| u32::try_from(found.node_id).ok()) {
                    Some(node) => {
                        self.remember(NodeId(node));
                        (self.broker, self.is_coordinator) = (Some(NodeId(node)), true);
                    }
                    None => self.search_later(fx),
                }
            }
            ResponseBody::JoinGroup(response) => match ErrorCode::from_code(response.error_code) {
                ErrorCode::None => {
                    let members = response.members.iter().map(|member| member.member_id.clone()).collect();
                    (self.member, self.generation) = (response.member_id, response.generation_id);
                    self.next = Next::Sync { leader: response.leader, members };
                }
                ErrorCode::MemberIdRequired => self.member = response.member_id,
                error => self.refused(error, fx),
            },
            ResponseBody::SyncGroup(response) => match (ErrorCode::from_code(response.error_code), &self.next) {
                (ErrorCode::None, Next::Sync { leader, .. }) => {
                    let address = String::from_utf8_lossy(&response.assignment).into_owned().into();
                    self.elected = Some(Elected { member: leader.clone(), address });
                    self.next = Next::Heartbeat;
                    self.confirmed(fx);
                }
                (error, _) => self.refused(error, fx),
            },
            ResponseBody::Heartbeat(response) => match ErrorCode::from_code(response.error_code) {
                ErrorCode::None => self.confirmed(fx),
                error => self.refused(error, fx),
            },
            _ => self.search_later(fx),
        }
    }

    fn refused(&mut self, error: ErrorCode, fx: &mut DynFx<'_>) {
        match error {
            ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration => self.next = Next::Join,
            ErrorCode::UnknownMemberId if !self.member.is_empty() => {
                (self.next, self.member, self.elected) = (Next::Join, Str::new(), None);
            }
            _ => self.search_later(fx),
        }
    }

    fn confirmed(&mut self, fx: &mut DynFx<'_>) {
        if std::mem::replace(&mut self.contact, Contact::Confirmed) == Contact::Failing {
            fx.cancel_timer(LAPSE);
        }
        self.rest(fx);
    }

    /// Asks for the coordinator again after a while.
    fn search_later(&mut self, fx: &mut DynFx<'_>) {
        if self.contact == Contact::Confirmed && self.elected.is_some() {
            self.contact = Contact::Failing;
            fx.set_timer(LAPSE, self.config.session_timeout, self.config.session_timeout);
        }
        (self.broker, self.is_coordinator) = (None, false);
        if self.next != Next::Heartbeat {
            self.next = Next::Join;
        }
        self.rest(fx);
    }

    fn rest(&mut self, fx: &mut DynFx<'_>) {
        self.resting = true;
        let interval = Span::from_millis((self.config.session_timeout.as_millis() / BEATS).max(1));
        fx.set_timer(DUE, interval, interval);
    }
}
