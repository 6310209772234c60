//! Executable specifications of Kafka's APIs.
//!
//! A specification predicts a broker's response and next state from its present state, and requires a cause for every error and for every
//! change that no request asked for. It reads the broker's state but calls none of its logic. Since each step starts from the observed
//! state, no fault can make a specification lose track.
//!
//! | for | open |
//! |---|---|
//! | pairing requests with responses; what a step shows | `exchange.rs`, `open.rs`, `view.rs` |
//! | membership and committed offsets | `groups/mod.rs` |
//! | transaction coordinators | `transactions.rs` |
//! | Produce: sequences, retries and expiry | `producers.rs` |
//! | Fetch, its sessions, and ListOffsets | `fetch.rs` |
//! | compaction | `compaction.rs` |
//! | errors that come from leadership, replication or disks | `causes.rs` |
//! | a reloaded coordinator equals its writer | `reload.rs` |
//! | a replica's files, memory and descriptions | `examination/mod.rs` |
//! | the metadata of all brokers | `images.rs` |
//! | schema registries | `schemas.rs` |
//! | `protocol_rules`: single steps, beliefs, and requests that wait without need | `rules.rs` |
//! | what applications hand to their clients, and get back | `calls.rs` |

/// Ends a check with this sentence unless the condition holds.
macro_rules! require {
    ($holds:expr, $($sentence:tt)+) => { match $holds { true => {} false => return Err(format!($($sentence)+)) } };
}

mod calls;
mod causes;
mod compaction;
pub mod examination;
mod exchange;
mod fetch;
mod groups;
mod images;
mod open;
mod producers;
mod reload;
mod responses;
mod rules;
mod schemas;
mod transactions;
mod view;

use std::collections::VecDeque;

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::{ConnId, NodeId, Span, Time};
use tribunal_model::{CauseStep, Check, Entity, Findings, Property, Seen, Subject, Violation};
use tribunal_protocol::{ApiKey, Message, RequestBody, ResponseBody};

pub use self::calls::{AutoCommitCall, CallChecks, ClientCall, Content};
use self::exchange::Exchange;
pub use self::images::Images;
use self::open::Open;
pub use self::responses::error_of;
pub use self::rules::{BeliefRules, PartState, PartStep};
pub use self::rules::{NodeView, Rules};
pub use self::schemas::{DRAFTS, Schemas};
pub use self::view::View;

/// The properties of [`Oracles`].
pub const SPECIFICATIONS: [Property; 8] = [
    Property::CompactionSpec,
    Property::CoordinatorReloads,
    Property::ErrorHasCause,
    Property::FetchSpec,
    Property::MembershipSpec,
    Property::OffsetsSpec,
    Property::ProducerSpec,
    Property::TransactionSpec,
];

#[inline]
fn index_of(property: Property) -> Option<usize> {
    SPECIFICATIONS.iter().position(|one| *one == property)
}

/// What is wrong, if anything.
type Finding = Result<(), String>;

/// The specifications of all brokers of a run.
#[derive(Clone, Default)]
pub struct Oracles {
    /// By node.
    processes: Vec<Process>,
    producers: producers::Producers,
    tally: Tally,
    /// The observations of all nodes so far.
    observed: u64,
}

/// What is known of a broker since it started.
#[derive(Clone, Default)]
struct Process {
    open: Open,
    /// The requests that were responded to in this step.
    done: Vec<Exchange>,
    /// The connection on which a request has arrived in this step.
    arrived: Option<ConnId>,
    /// When its metadata or one of its roles last changed.
    changed: Time,
    /// The partitions that have refused a write in this step for lack of replicas.
    refusing: Vec<TopicIdPartition>,
    groups: groups::Groups,
    transactions: transactions::Transactions,
    sessions: fetch::Sessions,
    cleanings: compaction::Cleanings,
    reloads: reload::Reloads,
}

/// The comparisons so far.
#[derive(Clone, Default)]
struct Tally {
    /// In the order of `SPECIFICATIONS`.
    cases: [u64; SPECIFICATIONS.len()],
    /// The first violation of each property. Later ones mostly follow from it.
    found: VecDeque<Violation>,
    broken: Vec<Property>,
}

enum About {
    Entity(Entity),
    Partition(TopicIdPartition),
    Broker,
}

impl Tally {
    /// Counts a comparison, and keeps its violation.
    #[inline]
    fn record(&mut self, view: &View<'_>, property: Property, about: impl FnOnce() -> About, finding: Finding) {
        self.cases[index_of(property).expect("a specification")] += 1;
        if let Err(text) = finding {
            self.keep(view, property, about(), text);
        }
    }

    /// Keeps a violation, unless its property has one already.
    #[cold]
    fn keep(&mut self, view: &View<'_>, property: Property, about: About, text: String) {
        if self.broken.contains(&property) {
            return;
        }
        self.broken.push(property);
        let (names, at, node) = (view.truth.names(), view.at, view.node);
        let (place, partition, subjects) = match about {
            About::Entity(entity) => (format!("{entity}: "), None, vec![Subject::of(entity)]),
            About::Partition(id) => (format!("{}: ", names.of_partition(id)), Some(id), Vec::new()),
            About::Broker => Default::default(),
        };
        let detail = format!("{place}{} {text}", names.of_node(node));
        self.found.push_back(Violation {
            property,
            partition,
            at,
            node: Some(node),
            detail,
            cause: vec![CauseStep { at, node, text }],
            subjects,
        });
    }
}

impl Oracles {
    /// The specifications of the brokers `1..=brokers`.
    pub fn new(brokers: u32) -> Oracles {
        Oracles { processes: (0..=brokers).map(|_| Process::default()).collect(), ..Oracles::default() }
    }

    /// Replication and the quorum have their own checks, so of the requests between brokers only this one is followed.
    #[inline]
    fn follows(&self, conn: ConnId, api: ApiKey) -> bool {
        let is_broker = |node: NodeId| (1..self.processes.len()).contains(&node.index());
        is_broker(conn.acceptor) && (!is_broker(conn.initiator) || api == ApiKey::AddPartitionsToTxn)
    }

    /// [Prefetches](tribunal_contract::prefetch) what an append to a partition changes.
    #[inline]
    pub fn prefetch(&self, id: TopicIdPartition) {
        self.producers.prefetch(id);
    }

    /// A connection to a broker is up.
    pub fn connected(&mut self, conn: ConnId) {
        self.processes.get_mut(conn.acceptor.index()).into_iter().for_each(|process| process.open.connect(conn));
    }

    /// A broker has closed a connection, or has learned of its end.
    pub fn closed(&mut self, conn: ConnId) {
        let Some(process) = self.processes.get_mut(conn.acceptor.index()) else { return };
        if let Some(abandoned) = process.open.close(conn) {
            process.groups.abandon(&abandoned);
        }
    }

    /// A timer of a broker is about to fire.
    pub fn timer(&mut self, node: NodeId) {
        self.processes[node.index()].groups.all_touched = true;
    }

    /// A broker is about to receive a request.
    pub fn request(&mut self, view: &View<'_>, conn: ConnId, version: i16, request: &RequestBody) {
        if !self.follows(conn, request.api_key()) {
            return;
        }
        let process = &mut self.processes[view.node.index()];
        let batches = self.producers.request(view, request);
        let Some(mut exchange) = process.open.begin(view.at, conn, version, request) else { return };
        match request {
            RequestBody::Produce(_) => exchange.batches = batches,
            RequestBody::Fetch(fetch) => process.sessions.predict(view, fetch, &mut exchange, &mut process.open),
            _ => {
                process.groups.predict(view, &mut exchange, &process.open, &mut self.tally);
                transactions::predict(view, &mut exchange);
            }
        }
        process.open.push(exchange);
        process.arrived = Some(conn);
    }

    /// A machine sends a message.
    #[inline]
    pub fn sent(&mut self, conn: ConnId, message: &Message) {
        if let Message::Response { body, .. } = message
            && self.follows(conn, body.api_key())
        {
            let process = &mut self.processes[conn.acceptor.index()];
            if let Some(mut exchange) = process.open.answer(conn) {
                exchange.respond(body, self.observed);
                process.done.push(*exchange);
            }
            if let ResponseBody::AddPartitionsToTxn(verified) = body
                && let Some(leader) = self.processes.get_mut(conn.initiator.index())
            {
                causes::note_unknown(verified, &mut leader.open);
            }
        }
    }

    /// A broker has finished a step.
    pub fn stepped(&mut self, view: &View<'_>) {
        let Process { open, done, arrived, changed, refusing, groups, transactions, sessions, cleanings, .. } =
            &mut self.processes[view.node.index()];
        let (tally, arrived) = (&mut self.tally, arrived.take());
        let begun = arrived.and_then(|conn| done.iter_mut().find(|one| one.conn == conn).or(open.first_mut(conn)));
        begun.into_iter().for_each(|begun| begun.note_write(view));
        // The response may wait for other partitions until the ISR has grown again.
        if refusing.drain(..).any(|id| !view.is_writable(id)) {
            *changed = view.at;
        }
        for exchange in &mut *done {
            exchange.is_last = exchange.observed == self.observed;
            exchange.is_disturbed = *changed >= exchange.asked;
        }
        groups.stepped(view, open, done, tally);
        transactions.stepped(view, open, done, tally);
        self.producers.stepped(view, tally);
        cleanings.stepped(view, tally);
        for exchange in &mut *done {
            causes::check(view, exchange, tally);
            self.producers.check(view, exchange, tally);
            sessions.check(view, exchange, &self.producers, tally);
        }
        done.clear();
        if let Some(conn) = arrived {
            open.end_arrival(conn);
        }
    }

    /// Checks what should have happened by now at a broker that no fault has touched for `calm`.
    pub fn look(&mut self, view: &View<'_>, calm: Span) {
        let (process, tally) = (&mut self.processes[view.node.index()], &mut self.tally);
        process.reloads.look(view, tally);
        causes::look(view, &process.open, tally);
        process.sessions.look(view, &mut process.open, tally);
        let calm = calm.min(view.at.since(process.changed));
        process.groups.look(view, calm, &process.open, tally);
        process.transactions.look(view, calm, tally);
    }

    /// The next violation.
    #[inline]
    pub fn take(&mut self) -> Option<Violation> {
        self.tally.found.pop_front()
    }
}

impl Check for Oracles {
    fn observe(&mut self, seen: &Seen<'_>, _: &mut Findings) {
        self.observed += 1;
        let Some(process) = self.processes.get_mut(seen.node.index()) else { return };
        if let Obs::LeaderStarted { .. }
        | Obs::FollowerStarted { .. }
        | Obs::PartitionCommitted { .. }
        | Obs::LogDeleted { .. }
        | Obs::TopicRemoved { .. }
        | Obs::CoordinatorLoaded { .. } = seen.obs
        {
            process.changed = seen.at;
        }
        if let Obs::NotEnoughReplicas { partition } = seen.obs {
            process.refusing.push(*partition);
        }
        process.groups.observe(seen.obs);
        process.sessions.observe(seen.obs);
        process.cleanings.observe(seen.obs);
        self.producers.observe(seen);
    }

    fn on_stop(&mut self, _: Time, node: NodeId, _: bool) {
        self.processes.get_mut(node.index()).into_iter().for_each(|process| *process = Process::default());
        self.producers.on_stop();
    }

    fn cases(&self, property: Property) -> Option<u64> {
        Some(self.tally.cases[index_of(property)?])
    }
}
