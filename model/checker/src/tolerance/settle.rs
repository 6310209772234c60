//! Lets all messages arrive and all timeouts expire, in a fixed order, until nothing changes any more.

use std::sync::Arc;

use tribunal_common::timers;
use tribunal_contract::{ConnId, NodeId, TimerId};
use tribunal_model::Violation;
use tribunal_protocol::{ErrorCode, Message, RequestBody, ResponseBody};

use super::Fault;
use super::search::Sent;
use super::situation::{Partition, Situation, node};
use crate::cluster::Cluster;
use crate::hash::{Fingerprint, Hashed};
use crate::node::Happening;
use crate::parts::PartInput;
use crate::world::{Action, message_name};

/// The rounds of timers without a change after which brokers are idle.
const IDLE_ROUNDS: usize = 2;
/// The same while something waits for several timers: three checks of lag, or a producer's search for the leader.
const PATIENT_ROUNDS: usize = 6;
/// No cluster needs nearly as many rounds, or as many messages in one.
const BOUND: usize = 1_000;

/// A situation on its way to being idle.
pub(super) struct Settling<'s> {
    partition: &'s Partition,
    pub(super) now: Situation,
    /// What the next Produce request meets.
    pub(super) request_fault: Option<Fault>,
    messages: Option<&'s mut Vec<Sent>>,
}

impl<'s> Settling<'s> {
    pub(super) fn new(partition: &'s Partition, now: Situation, messages: Option<&'s mut Vec<Sent>>) -> Settling<'s> {
        Settling { partition, now, request_fault: None, messages }
    }

    pub(super) fn finish(mut self) -> Result<Situation, Arc<Violation>> {
        self.now.read = self.partition.view(&self.now).read_so_far();
        self.now.state.violation.clone().map_or(Ok(self.now), Err)
    }

    pub(super) fn perform(&mut self, action: Action) {
        self.partition.world.perform(&mut self.now.state, action).expect("it is possible");
    }

    pub(super) fn send(&mut self, record: u8) {
        let input = Happening::Input(PartInput::Produce(record));
        self.partition.world.happen(&mut self.now.state, self.partition.producer(), input, 0);
        self.now.sent = record;
    }

    pub(super) fn settle(&mut self) {
        self.deliver_all();
        let (mut view, mut idle) = (self.partition.view(&self.now), 0);
        for _ in 0..BOUND {
            let waits = view.undelivered > 0;
            if idle >= if waits || self.now.unreachable_leader.is_some() { PATIENT_ROUNDS } else { IDLE_ROUNDS } {
                return;
            }
            let before = self.fingerprint();
            self.expire_timers(waits);
            // Each further round would repeat this one, which only a list of messages would show.
            if self.messages.is_none() && self.fingerprint() == before {
                return;
            }
            let next = self.partition.view(&self.now);
            idle = if next.has_same_cluster(&view) { idle + 1 } else { 0 };
            view = next;
        }
        panic!("the cluster does not become idle");
    }

    /// A fingerprint of all that a round of timers can change.
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&(&self.now.state, self.now.target, self.request_fault))
    }

    fn expire_timers(&mut self, producer_waits: bool) {
        let (partition, controller) = (self.partition, self.partition.controller());
        for id in 0..partition.settings.replicas {
            let (cluster, broker) = (partition.world.cluster(&self.now.state), node(id));
            let is_heard = self.now.state.is_up(broker) && !self.now.is_isolated(id);
            if is_heard && cluster.may_be_unfenced(broker) {
                self.note(broker, controller, "heartbeat");
                self.perform(Action::Heartbeat(broker));
            } else if !is_heard && !cluster.is_fenced(broker) {
                self.perform(Action::Timer(controller, TimerId { class: timers::SESSION, index: broker.0 }, 0));
            }
        }
        self.deliver_all();
        // A producer without records keeps its metadata, as it does for minutes.
        for id in partition.world.members().chain(producer_waits.then(|| partition.producer())) {
            for timer in self.now.state.nodes[id.index()].timers.clone() {
                let is_of_use = timer.class != timers::REPLICA_LAG || self.now.unreachable_leader.is_some();
                if is_of_use && self.now.state.nodes[id.index()].timers.contains(&timer) {
                    self.perform(Action::Timer(id, timer, 0));
                    self.deliver_all();
                }
            }
        }
    }

    /// Metadata comes first, so that no request is refused for its leader epoch.
    fn deliver_all(&mut self) {
        for _ in 0..BOUND {
            let (state, brokers) = (&self.now.state, || 0..self.partition.settings.replicas);
            let is_behind = |id: &u8| !state.feeds[usize::from(*id)].is_empty() && !self.now.is_isolated(*id);
            let sync =
                |id: u8| Some(Action::Sync(node(id), state.nodes[usize::from(id)].disk.open_syncs().next()? as u8));
            let mut wires = state.wires.iter().filter(|wire| !state.is_cut(wire.conn.initiator, wire.conn.acceptor));
            let first =
                wires.find_map(|wire| (0..2).find_map(|way| Some((wire.conn, way, wire.ways[way].items.first()?))));
            if let Some(id) = brokers().find(is_behind) {
                self.note(self.partition.controller(), node(id), "metadata");
                self.perform(Action::Metadata(node(id)));
            } else if let Some(action) = brokers().find_map(sync) {
                self.perform(action);
            } else if let Some((conn, way, message)) = first {
                self.deliver(conn, way == 0, &message.clone());
            } else {
                return;
            }
        }
        panic!("the machines exchange messages without end");
    }

    fn deliver(&mut self, conn: ConnId, is_request: bool, message: &Message) {
        let (from, to) = if is_request { (conn.initiator, conn.acceptor) } else { (conn.acceptor, conn.initiator) };
        let is_produce = matches!(
            message,
            Message::Request { body: RequestBody::Produce(_), .. }
                | Message::Response { body: ResponseBody::Produce(_), .. }
        );
        if is_produce {
            self.now.target = conn.acceptor.0 as u8;
        }
        match self.request_fault.take_if(|fault| is_produce && is_request != (*fault == Fault::LostResponse)) {
            Some(Fault::Refusal) => {
                self.note(from, to, "Produce, refused");
                self.refuse(conn);
            }
            Some(_) => {
                self.note(from, to, &format!("{}, lost", message_name(message)));
                self.perform(Action::Reset(conn, is_request));
            }
            None => {
                let before = self.messages.is_some().then(|| self.partition.view(&self.now));
                self.perform(Action::Deliver(conn, is_request, 0));
                if before.is_some_and(|before| is_produce || before != self.partition.view(&self.now)) {
                    self.note(from, to, &message_name(message));
                }
            }
        }
    }

    /// Answers the first request of a connection in its broker's place.
    fn refuse(&mut self, conn: ConnId) {
        let wire = self.now.state.wires.iter_mut().find(|wire| wire.conn == conn).expect("it has a request");
        if let Message::Request { version, body } = &*wire.ways[0].items.remove(0) {
            let body = tribunal_faults::refuse(body, *version, ErrorCode::NotLeaderOrFollower);
            wire.ways[1].items.extend(body.map(|body| Hashed::new(Message::Response { version: *version, body })));
        }
    }

    fn note(&mut self, from: NodeId, to: NodeId, name: &str) {
        let Some(messages) = &mut self.messages else { return };
        let sent = Sent { from: from.index(), to: to.index(), name: name.to_owned() };
        // A producer that retries would fill the page.
        if messages.iter().filter(|known| **known == sent).count() < 3 {
            messages.push(sent);
        }
    }
}
