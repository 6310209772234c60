//! What a replay shows beyond a live run: every message. They make a trace, and the history of the clients.
//!
//! | for | open |
//! |---|---|
//! | who the clients and the members of groups are | `cast.rs` |
//! | events and messages as a trace | `wires.rs` |
//! | sends, read off Produce and EndTxn | `sends.rs` |
//! | polls, read off Fetch | `polls.rs` |
//! | the folder of the run | `folder.rs` |
//!
//! Everything is seen from the brokers: a send begins when its first request arrives, and a record is polled when the answer
//! with it leaves. The time that a client spends without a broker is not in it.

mod cast;
mod folder;
mod polls;
mod sends;
#[cfg(test)]
mod tests;
mod wires;

use std::collections::{BTreeMap, BTreeSet};

use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{ConnId, Event, NodeId, Time};
use tribunal_core::BrokerInput;
use tribunal_model::{History, Names, Promises, Property, Truth, Violation};
use tribunal_protocol::{Message, RequestBody, ResponseBody, Str, Uuid};
use tribunal_sim::stable_hash;
use tribunal_sim::trace::TraceKind;
use tribunal_world::Footage;

use cast::Cast;
pub use folder::Origin;

/// The transcript of a replay.
#[derive(Default)]
pub(crate) struct Transcript {
    pub(crate) cast: Cast,
    wires: wires::Wires,
    sends: sends::Sends,
    polls: polls::Polls,
    history: History,
    footage: Footage,
    /// The partitions that a cleaner has worked on.
    compacted: BTreeSet<TopicIdPartition>,
    /// `min.insync.replicas` of each topic.
    pub(crate) min_insync: BTreeMap<Uuid, i32>,
}

/// A message between a client and a broker, and what it says the client has done.
struct Exchange<'a> {
    /// The connection, as the broker names it.
    conn: ConnId,
    client: NodeId,
    cast: &'a mut Cast,
    topics: &'a BTreeMap<String, Uuid>,
    done: Vec<(NodeId, ClientObs)>,
}

impl Exchange<'_> {
    /// A partition of a message. Older versions name its topic, newer ones have the id.
    fn partition(&self, name: &str, id: Uuid, partition: i32) -> Option<TopicIdPartition> {
        let topic = if name.is_empty() { id } else { *self.topics.get(name)? };
        Some(TopicIdPartition { topic, partition })
    }
}

impl Transcript {
    /// An empty transcript of the brokers with these ids.
    pub(crate) fn of(brokers: &[i32]) -> Transcript {
        Transcript { cast: Cast::of(brokers), ..Transcript::default() }
    }

    /// The time of the last event. It never goes back, though the threads of brokers read the clock in any order.
    pub(crate) fn now(&self) -> Time {
        self.wires.now
    }

    /// Takes in an event of a broker.
    pub(crate) fn heard(
        &mut self,
        (at, broker): (Time, NodeId),
        event: &Event<Message, BrokerInput>,
        caller: &Str,
        topics: &BTreeMap<String, Uuid>,
    ) {
        self.wires.now = self.wires.now.max(at);
        self.wires.heard(broker, event, caller, &mut self.cast);
        match event {
            Event::Msg { conn, msg, .. } => drop(self.read(*conn, msg, topics)),
            Event::Down { conn, .. } => self.hang_up(|other| other == *conn),
            _ => {}
        }
    }

    /// Takes in a message of a broker. Returns what clients learn from it.
    pub(crate) fn sent(
        &mut self,
        broker: NodeId,
        (conn, msg): &(ConnId, Message),
        topics: &BTreeMap<String, Uuid>,
    ) -> Vec<(NodeId, ClientObs)> {
        self.wires.sent(broker, *conn, msg);
        self.read(*conn, msg, topics)
    }

    fn read(&mut self, conn: ConnId, msg: &Message, topics: &BTreeMap<String, Uuid>) -> Vec<(NodeId, ClientObs)> {
        let Some(client) = self.wires.client(conn) else { return Vec::new() };
        let mut cx = Exchange { conn, client, cast: &mut self.cast, topics, done: Vec::new() };
        match msg {
            Message::Request { body: RequestBody::Produce(request), .. } => self.sends.produce(request, &mut cx),
            Message::Response { body: ResponseBody::Produce(answer), .. } => self.sends.produced(answer, &mut cx),
            Message::Request { body: RequestBody::EndTxn(request), .. } => self.sends.end(request, &cx),
            Message::Response { body: ResponseBody::EndTxn(answer), .. } => self.sends.ended(answer, &mut cx),
            Message::Request { body: RequestBody::Fetch(request), .. } => self.polls.fetch(request, &mut cx),
            Message::Response { body: ResponseBody::Fetch(answer), .. } => self.polls.fetched(answer, &mut cx),
            _ => {}
        }
        self.history.record_all(self.wires.now, &cx.done);
        cx.done
    }

    fn hang_up(&mut self, is_gone: impl Fn(ConnId) -> bool) {
        self.history.record_all(self.wires.now, &self.sends.hang_up(is_gone));
    }

    /// Takes in the end of a broker's process.
    pub(crate) fn ended(&mut self, at: Time, broker: NodeId, power_lost: bool) {
        self.wires.now = self.wires.now.max(at);
        self.wires.push(broker, if power_lost { TraceKind::PowerLost } else { TraceKind::Crashed });
        self.hang_up(|conn| conn.acceptor == broker);
    }

    /// Takes in an observation of a broker. Returns its number.
    pub(crate) fn observe(&mut self, broker: NodeId, obs: &Obs) -> u64 {
        match obs {
            Obs::LogCleaned { log, .. } => drop(self.compacted.insert(*log)),
            Obs::GenerationStarted { group, generation, members, .. } => {
                for (member, change) in self.cast.generation(group, *generation, members) {
                    self.footage.infer(self.wires.now, member, Obs::Client(change));
                }
            }
            _ => {}
        }
        self.wires.push(broker, TraceKind::Observed { digest: stable_hash(obs) });
        self.footage.observe(self.wires.now, broker, obs)
    }

    /// The consumers with `isolation.level=read_committed`.
    pub(crate) fn read_committed(&self) -> &BTreeSet<NodeId> {
        &self.polls.read_committed
    }

    /// Judges the history by the validations that hold for any program. The others assume a workload: `lost-write`, for
    /// one, that consumers read everything.
    pub(crate) fn validate(&self, names: &Names, truth: Option<&Truth>) -> Vec<Violation> {
        let read_committed = self.read_committed().clone();
        let promises = Promises { idempotent: self.sends.idempotent(), read_committed, ..Promises::default() };
        let mut violations = self.history.judge(&promises, names, truth).violations;
        violations.retain(|violation| {
            let is_in = |set: &BTreeSet<_>| violation.partition.is_some_and(|partition| set.contains(&partition));
            match violation.property {
                Property::AbortedRead | Property::IntNonmonotonicPoll | Property::NonmonotonicPoll => true,
                Property::Duplicate | Property::InconsistentOffsets => !is_in(&self.sends.weak),
                Property::IntPollSkip | Property::PollSkip => !is_in(&self.sends.weak) && !is_in(&self.compacted),
                _ => false,
            }
        });
        violations
    }
}
