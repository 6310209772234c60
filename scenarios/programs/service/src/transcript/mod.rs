//! The history of a program's clients, read off their requests. A replay has every message, which also make a trace.
//!
//! | for | open |
//! |---|---|
//! | who the clients and the members of groups are | `clients.rs` |
//! | events and messages as a trace | `wires.rs` |
//! | sends, read off Produce and EndTxn | `sends.rs` |
//! | commits that block, and clients that fail | `calls.rs` |
//! | polls, read off Fetch | `polls.rs`, `readers.rs` |
//! | the fetches and sends of a service's single records | `attempts.rs` |
//! | both as a history, of batches or of records | `batches.rs` |
//! | the requests of a live run | `live.rs` |
//! | the checks and the folder of a replay | `replayed.rs`, `folder.rs` |
//!
//! Everything is seen from the brokers: a send begins when its first request arrives, and a record is polled when the answer
//! with it leaves. The time that a client spends without a broker is not in it, except that a live run takes it from timestamps.

pub(crate) mod attempts;
mod batches;
mod calls;
mod clients;
mod folder;
mod live;
mod polls;
mod readers;
mod replayed;
mod sends;
mod stored;
#[cfg(test)]
mod tests;
mod wires;

use std::cell::OnceCell;
use std::collections::BTreeSet;

use batches::{BatchHistory, BatchOp, Contents};
use clients::Clients;
pub use folder::Origin;
pub(crate) use live::LiveHistory;
pub(crate) use live::NoRecordLog;
pub use replayed::ReplayChecks;
use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{ConnId, Event, NodeId, SortedMap, SortedSet, Time};
use tribunal_core::BrokerInput;
use tribunal_model::{History, Judgement, Names, Promises, Truth};
use tribunal_protocol::{Message, RequestBody, ResponseBody, Str, Uuid};
use tribunal_server::faults::Strike;
use tribunal_sim::stable_hash;
use tribunal_sim::trace::TraceKind;
use tribunal_world::ObservationLog;
use tribunal_world::external::{OF_ANY_PROGRAM, WireClients};

/// The transcript of a replay.
#[derive(Default)]
pub(crate) struct Transcript {
    pub(crate) clients: Clients,
    wires: wires::Wires,
    sends: sends::Sends,
    polls: polls::Polls,
    /// The connections whose next request is in the history already, because a fault has struck it.
    struck: SortedSet<ConnId>,
    /// What a fault gives the client of a connection in the place of the next answer. `None` is the end of the connection.
    instead: SortedMap<ConnId, Option<Message>>,
    batches: BatchHistory,
    /// The history with every record, once the replay is over and somebody has needed it.
    history: OnceCell<History>,
    observations: ObservationLog,
    /// The partitions that a cleaner has worked on.
    compacted: SortedSet<TopicIdPartition>,
    /// `min.insync.replicas` of each topic.
    pub(crate) min_insync: SortedMap<Uuid, i32>,
}

/// A message between a client and a broker, and what it says the client has done.
struct Exchange<'a> {
    /// The connection, as the broker names it.
    conn: ConnId,
    client: NodeId,
    clients: &'a mut Clients,
    topics: &'a SortedMap<String, Uuid>,
    contents: &'a mut Contents,
    done: Vec<(NodeId, BatchOp)>,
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
        Transcript { clients: Clients::of(brokers), ..Transcript::default() }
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
        topics: &SortedMap<String, Uuid>,
    ) {
        self.wires.now = self.wires.now.max(at);
        self.wires.heard(broker, event, caller, &mut self.clients);
        match event {
            Event::Msg { conn, .. } if self.struck.remove(conn) => {}
            Event::Msg { conn, msg, .. } => self.read(*conn, msg, topics),
            Event::Down { conn, .. } => self.hang_up(|other| other == *conn),
            _ => {}
        }
    }

    /// Takes in a request that a fault has struck.
    pub(crate) fn strike(&mut self, at: Time, strike: Strike, topics: &SortedMap<String, Uuid>) {
        let Strike { conn, arrives, unanswered, answer, request } = strike;
        if arrives {
            self.wires.now = self.wires.now.max(at);
            self.read(conn, &request, topics);
            self.struck.insert(conn);
            self.instead.extend(unanswered.then_some((conn, answer)));
        } else {
            let event = Event::Msg { conn, peer: conn.initiator, msg: request };
            self.heard((at, conn.acceptor), &event, &Str::default(), topics);
            self.leaves(conn.acceptor, conn, answer.as_ref(), topics);
        }
    }

    /// A message leaves a broker. Without one the connection is closed.
    fn leaves(&mut self, broker: NodeId, conn: ConnId, msg: Option<&Message>, topics: &SortedMap<String, Uuid>) {
        let Some(msg) = msg else { return self.hang_up(|other| other == conn) };
        self.wires.sent(broker, conn, msg);
        self.read(conn, msg, topics);
    }

    /// Takes in a message of a broker. Calls `polled` with each record that it gives a consumer: the time, the consumer,
    /// whether that reads only committed records, and the poll.
    pub(crate) fn sent(
        &mut self,
        broker: NodeId,
        (conn, msg): &(ConnId, Message),
        topics: &SortedMap<String, Uuid>,
        mut polled: impl FnMut(Time, NodeId, bool, ClientObs),
    ) {
        let known = self.batches.all.len();
        let instead = self.instead.remove(conn);
        self.leaves(broker, *conn, instead.as_ref().map_or(Some(msg), Option::as_ref), topics);
        for (at, client, op) in &self.batches.all[known..] {
            let committed = self.read_committed().contains(client);
            self.batches.polled(op, |obs| polled(*at, *client, committed, obs));
        }
    }

    fn read(&mut self, conn: ConnId, msg: &Message, topics: &SortedMap<String, Uuid>) {
        self.wires.client(conn).into_iter().for_each(|client| self.read_of(client, conn, msg, topics));
    }

    fn read_of(&mut self, client: NodeId, conn: ConnId, msg: &Message, topics: &SortedMap<String, Uuid>) {
        let mut cx = Exchange {
            conn,
            client,
            clients: &mut self.clients,
            topics,
            contents: &mut self.batches.contents,
            done: Vec::new(),
        };
        match msg {
            Message::Request { body: RequestBody::Produce(request), .. } => self.sends.produce(request, &mut cx),
            Message::Response { body: ResponseBody::Produce(answer), .. } => self.sends.produced(answer, &mut cx),
            Message::Request { body: RequestBody::EndTxn(request), .. } => self.sends.end(request, &cx),
            Message::Response { body: ResponseBody::EndTxn(answer), .. } => self.sends.ended(answer, &mut cx),
            Message::Request { body: RequestBody::Fetch(request), .. } => self.polls.fetch(request, &mut cx),
            Message::Response { body: ResponseBody::Fetch(answer), .. } => self.polls.fetched(answer, &mut cx),
            _ => {}
        }
        let done = cx.done;
        self.note(done);
    }

    fn hang_up(&mut self, is_gone: impl Fn(ConnId) -> bool) {
        self.struck.retain(|conn| !is_gone(*conn));
        self.instead.retain(|conn, _| !is_gone(*conn));
        let done = self.sends.hang_up(is_gone);
        self.note(done);
    }

    fn note(&mut self, done: Vec<(NodeId, BatchOp)>) {
        self.batches.all.extend(done.into_iter().map(|(client, op)| (self.wires.now, client, op)));
    }

    fn history(&self) -> &History {
        self.history.get_or_init(|| self.batches.by_record())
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
                for (member, change) in self.clients.generation(group, *generation, members) {
                    self.observations.infer(self.wires.now, member, Obs::Client(change));
                }
            }
            _ => {}
        }
        self.wires.push(broker, TraceKind::Observed { digest: stable_hash(obs) });
        self.observations.observe(self.wires.now, broker, obs)
    }

    /// The consumers with `isolation.level=read_committed`.
    pub(crate) fn read_committed(&self) -> &BTreeSet<NodeId> {
        &self.polls.read_committed
    }

    fn clients(&self) -> WireClients {
        let (weak, compacted) = (self.sends.weak.clone(), self.compacted.clone());
        WireClients {
            idempotent: self.sends.idempotent(),
            read_committed: self.read_committed().clone(),
            weak,
            compacted,
        }
    }

    fn promises(&self) -> Promises {
        let read_committed = self.read_committed().clone();
        Promises { idempotent: self.sends.idempotent(), read_committed, ..Promises::default() }
    }

    /// Judges the history by the validations that hold for any program.
    pub(crate) fn validate(&self, names: &Names, truth: Option<&Truth>) -> Judgement {
        if self.batches_hold() { Judgement::default() } else { self.validate_records(names, truth) }
    }

    /// Whether the batches hold without any excuse. Their records then hold too.
    fn batches_hold(&self) -> bool {
        self.batches.by_batch().is_some_and(|history| {
            let found = history.judge(&self.promises(), &Names::default(), None);
            found.duplicates == 0 && !found.violations.iter().any(|one| OF_ANY_PROGRAM.contains(&one.property))
        })
    }

    fn validate_records(&self, names: &Names, truth: Option<&Truth>) -> Judgement {
        let mut found = self.history().judge(&self.promises(), names, truth);
        found.violations.retain(|one| OF_ANY_PROGRAM.contains(&one.property));
        found
    }
}
