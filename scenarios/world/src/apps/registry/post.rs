//! What HTTP is between real registries: a connection for each change, which carries it to the leader.
//!
//! The simulated network has only Kafka's messages. SyncGroup stands in, because it has a member id and bytes in both
//! directions.

use std::collections::VecDeque;

use tribunal_common::{DynFx, lanes, timers};
use tribunal_contract::{ConnId, Effects, Event, Lane, NodeId, Span, TimerId};
use tribunal_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use tribunal_protocol::messages::{SyncGroupRequest, SyncGroupResponse};
use tribunal_protocol::{Message, RequestBody, ResponseBody, Str};
use tribunal_registry_node::{Elected, Relayed};

const LANE: Lane = lanes::REGISTRIES;
const VERSION: i16 = tribunal_client::versions::SYNC_GROUP;
const PATIENCE: Span = Span::from_secs(1);
const LATE: TimerId = TimerId { class: timers::WORKLOAD, index: 2 };

/// What has become of a change.
#[derive(Debug)]
pub(super) enum News {
    /// Another registry has sent this change to this member id.
    Arrived(ConnId, Str, String),
    /// The leader has answered the change with this ticket.
    Answered(u64, Relayed),
    /// No leader has taken it.
    Returned(u64),
    /// The leader may have taken it.
    Lost(u64),
}

/// The changes on their way to the leader, one after the other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Post {
    waiting: VecDeque<(u64, String)>,
    /// The receiver of the first one, and the connection once it is sent.
    current: Option<(NodeId, Str, Option<ConnId>)>,
}

impl Post {
    pub(super) fn add(&mut self, ticket: u64, text: String) {
        self.waiting.push_back((ticket, text));
    }

    /// Begins with the next change, or returns it if there is no leader.
    pub(super) fn go_on(&mut self, leader: Option<&Elected>, me: NodeId, fx: &mut DynFx<'_>) -> Option<News> {
        if self.current.is_some() || self.waiting.is_empty() {
            return None;
        }
        let to = leader.and_then(|leader| Some((NodeId(leader.address.parse().ok()?), leader.member.clone())));
        let Some((node, member)) = to.filter(|(node, _)| *node != me) else { return self.end(fx).map(News::Returned) };
        self.current = Some((node, member, None));
        fx.connect(node, LANE);
        fx.set_timer(LATE, PATIENCE, PATIENCE);
        None
    }

    /// Whether the event is for [`Post::handle`].
    pub(super) fn owns<I>(event: &Event<Message, I>) -> bool {
        match event {
            Event::Up { conn, .. } | Event::Down { conn, .. } | Event::Msg { conn, .. } => conn.lane == LANE,
            other => matches!(other, Event::Refused { lane: LANE, .. } | Event::Timer(LATE)),
        }
    }

    pub(super) fn handle<I>(&mut self, event: Event<Message, I>, fx: &mut DynFx<'_>) -> Option<News> {
        match (event, &mut self.current) {
            (Event::Msg { conn, msg: Message::Request { body: RequestBody::SyncGroup(request), .. }, .. }, _) => {
                let change = request.assignments.first()?;
                Some(News::Arrived(conn, change.member_id.clone(), String::from_utf8_lossy(&change.assignment).into()))
            }
            (Event::Up { conn, peer, inbound: false }, Some((node, member, open @ None))) if peer == *node => {
                *open = Some(conn);
                let assignment = self.waiting.front()?.1.clone().into();
                let assignments = vec![SyncGroupRequestAssignment { member_id: member.clone(), assignment }];
                fx.send(conn, Message::request(VERSION, SyncGroupRequest { assignments, ..Default::default() }));
                None
            }
            (Event::Up { conn, inbound: false, .. }, _) => {
                fx.close(conn);
                None
            }
            (Event::Msg { conn, msg: Message::Response { body, .. }, .. }, Some((.., Some(open)))) if conn == *open => {
                let ResponseBody::SyncGroup(response) = body else { return None };
                let (ticket, relayed) =
                    (self.end(fx)?, Relayed::decode(&String::from_utf8_lossy(&response.assignment)));
                Some(relayed.map_or(News::Returned(ticket), |relayed| News::Answered(ticket, relayed)))
            }
            (Event::Refused { .. } | Event::Timer(_), Some((.., None))) => self.end(fx).map(News::Returned),
            (Event::Down { conn, .. }, Some((.., Some(open)))) if conn == *open => self.end(fx).map(News::Lost),
            (Event::Timer(_), Some(_)) => self.end(fx).map(News::Lost),
            _ => None,
        }
    }

    /// Answers a change that has arrived. `None` refuses it.
    pub(super) fn reply(conn: ConnId, relayed: Option<Relayed>, fx: &mut DynFx<'_>) {
        let assignment = relayed.map(|relayed| relayed.encode()).unwrap_or_default().into();
        fx.send(conn, Message::response(VERSION, SyncGroupResponse { assignment, ..Default::default() }));
    }

    /// Ends the way of the first change. Returns its ticket.
    fn end(&mut self, fx: &mut DynFx<'_>) -> Option<u64> {
        if let Some((.., conn)) = self.current.take() {
            fx.cancel_timer(LATE);
            conn.into_iter().for_each(|conn| fx.close(conn));
        }
        self.waiting.pop_front().map(|(ticket, _)| ticket)
    }
}
