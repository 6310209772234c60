//! A candidate that loses its coordinator.

use std::collections::BTreeSet;

use tribunal_client::{Election, ElectionConfig};
use tribunal_common::lanes;
use tribunal_contract::{ConnId, Event, NodeId, Span};
use tribunal_protocol::messages::find_coordinator_response::Coordinator;
use tribunal_protocol::messages::metadata_response::MetadataResponseBroker;
use tribunal_protocol::messages::{
    FindCoordinatorResponse, HeartbeatResponse, JoinGroupResponse, MetadataResponse, SyncGroupResponse,
};
use tribunal_protocol::{Message, ResponseBody};

use super::World;

const BOOTSTRAP: NodeId = NodeId(1);
const COORDINATOR: NodeId = NodeId(2);

struct Candidate {
    election: Election,
    world: World,
}

fn conn(broker: NodeId) -> ConnId {
    ConnId { initiator: NodeId(100), acceptor: broker, lane: lanes::CLIENT_PRODUCER, attempt: 1 }
}

fn answer(broker: NodeId, body: ResponseBody) -> Event<Message, ()> {
    Event::Msg { conn: conn(broker), peer: broker, msg: Message::Response { version: 0, body } }
}

fn found() -> ResponseBody {
    let coordinators = vec![Coordinator { node_id: COORDINATOR.0 as i32, ..Default::default() }];
    ResponseBody::FindCoordinator(FindCoordinatorResponse { coordinators, ..Default::default() })
}

impl Candidate {
    /// A member of a group that another one leads. It has just lost its connections.
    fn cut_off() -> Candidate {
        let election = Election::new(ElectionConfig {
            bootstrap: vec![BOOTSTRAP],
            lane: lanes::CLIENT_PRODUCER,
            group: "group".into(),
            address: "here".into(),
            session_timeout: Span::from_secs(6),
        });
        let mut candidate = Candidate { election, world: World::default() };
        let up = |peer| Event::Up { conn: conn(peer), peer, inbound: false };
        let down = |peer| Event::Down { conn: conn(peer), peer };
        let joined = JoinGroupResponse { leader: "other".into(), member_id: "own".into(), ..Default::default() };
        for event in [
            Event::Start,
            up(BOOTSTRAP),
            answer(BOOTSTRAP, found()),
            up(COORDINATOR),
            answer(COORDINATOR, ResponseBody::JoinGroup(Box::new(joined))),
            answer(COORDINATOR, ResponseBody::SyncGroup(SyncGroupResponse::default())),
            down(BOOTSTRAP),
            down(COORDINATOR),
        ] {
            candidate.handle(event);
        }
        candidate.world.connects.clear();
        candidate
    }

    fn handle(&mut self, event: Event<Message, ()>) {
        self.election.handle(event, &mut self.world);
    }

    /// Lets time pass until the candidate opens a connection.
    fn next_connect(&mut self) -> NodeId {
        loop {
            if let Some((peer, _)) = self.world.connects.pop() {
                return peer;
            }
            let id = self.world.next_timer(Span::from_secs(1_000)).expect("it tries again");
            self.handle(Event::Timer(id));
        }
    }

    /// Refuses every connection up to this second. Returns the brokers that were tried.
    fn refuse_until(&mut self, second: u64) -> Vec<NodeId> {
        let mut tried = Vec::new();
        while self.world.now < Span::from_secs(second) {
            let peer = self.next_connect();
            self.handle(Event::Refused { peer, lane: lanes::CLIENT_PRODUCER });
            tried.push(peer);
        }
        tried
    }
}

#[test]
fn a_candidate_asks_every_broker_that_it_knows() {
    let mut candidate = Candidate::cut_off();
    let brokers = vec![MetadataResponseBroker { node_id: 3, ..Default::default() }];
    let metadata = ResponseBody::Metadata(MetadataResponse { brokers, ..Default::default() });
    candidate.election.learn(&answer(BOOTSTRAP, metadata));
    candidate.refuse_until(2);
    let tried: BTreeSet<NodeId> = candidate.refuse_until(60).into_iter().collect();
    assert_eq!(tried, [BOOTSTRAP, COORDINATOR, NodeId(3)].into());
}

#[test]
fn a_leader_is_forgotten_until_it_is_confirmed() {
    let mut candidate = Candidate::cut_off();
    candidate.refuse_until(3);
    assert!(candidate.election.elected().is_some());
    candidate.refuse_until(10);
    assert_eq!(candidate.election.elected(), None);

    let peer = candidate.next_connect();
    candidate.handle(Event::Up { conn: conn(peer), peer, inbound: false });
    candidate.handle(answer(peer, found()));
    if peer != COORDINATOR {
        let peer = candidate.next_connect();
        candidate.handle(Event::Up { conn: conn(peer), peer, inbound: false });
    }
    candidate.handle(answer(COORDINATOR, ResponseBody::Heartbeat(HeartbeatResponse::default())));
    assert!(candidate.election.elected().is_some());
}
