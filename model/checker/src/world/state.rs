//! The state of the whole world.

use core::hash::{Hash, Hasher};
use std::sync::Arc;

use tribunal_common::named;
use tribunal_contract::{ConnId, NodeId};
use tribunal_model::{Property, Violation};
use tribunal_protocol::Message;

use crate::hash::Hashed;
use crate::judge::Truth;
use crate::node::{NOW, Node};
use crate::parts::MetadataBatch;

/// The remaining budgets, in the order of [`Budget::ALL`].
pub type Budgets = [u8; Budget::ALL.len()];

named! {
    /// The events that a configuration limits. The remaining budgets are part of the state.
    pub enum Budget
    /// Its key in a configuration.
    by key {
        Backoffs = "backoffs", "Timers after a failed call that fire: the call is made again.";
        Beats = "beats", "Heartbeats and retries of group members.";
        Calls = "calls", "Calls that time out.";
        Checks = "checks", "Quorum leaders that hear from no majority and resign.";
        ClientBackoffs = "client_backoffs", "Waits of clients that end: a failed request is sent again.";
        Commits = "commits", "Offsets that members commit.";
        Crashes = "crashes", "Processes that are killed.";
        Cuts = "cuts", "Links that are cut, both ways.";
        Early = "early", "Questions about a new transaction that are asked again, because the coordinator ended the last one.";
        Elections = "elections", "Election timers that fire.";
        FailedSyncs = "failed_syncs", "Syncs that fail.";
        Fences = "fences", "Sessions that expire at the controller.";
        FetchTimeouts = "fetch_timeouts", "Quorum followers that hear nothing from their leader.";
        Lags = "lags", "Lag checks of partition leaders; three in a row put a follower out of sync.";
        Polls = "polls", "Parked fetches that have waited long enough.";
        Loads = "loads", "Steps in which a new coordinator reads its log.";
        Markers = "markers", "Markers of transactions that are sent again, after a failure.";
        Overruns = "overruns", "Transactions that take too long.";
        Phases = "phases", "Phases of a rebalance that wait no longer.";
        PowerLosses = "power_losses", "Hosts that lose power.";
        PreferredElections = "preferred_elections", "Preferred leaders that are asked for.";
        Records = "records", "Records that clients write.";
        Resets = "resets", "Connections that are reset, with everything else alive.";
        Returns = "returns", "Fenced brokers that the controller hears of again. Without this key, any number.";
        Sessions = "sessions", "Sessions of group members that expire.";
        Snapshots = "snapshots", "Snapshots that are taken.";
    }
}

/// A budget that is never spent.
pub(crate) const UNLIMITED: u8 = u8::MAX;

/// A connection. An end that is closed neither receives nor sends. When both are closed, the connection is removed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Wire {
    /// The id. Its attempt is the smallest free one, so that a connection is identified by its place and not by the
    /// number of earlier ones.
    pub conn: ConnId,
    /// The way to the acceptor, and the way to the initiator.
    pub ways: [Way; 2],
}

/// One direction of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct Way {
    /// The messages in flight, in order.
    pub items: Vec<Hashed<Message>>,
    /// Whether the receiving end is closed.
    pub closed: bool,
    /// Whether the receiver learns after the messages in flight that the connection is gone.
    pub ends: bool,
}

impl Wire {
    /// The receiver of a way.
    pub fn receiver(&self, way: usize) -> NodeId {
        if way == 0 { self.conn.acceptor } else { self.conn.initiator }
    }

    /// The sender of a way.
    pub fn sender(&self, way: usize) -> NodeId {
        self.receiver(1 - way)
    }
}

/// A state. Two states are equal if they have the same possible futures.
#[derive(Clone)]
pub struct State {
    /// The nodes, by id.
    pub nodes: Vec<Hashed<Node>>,
    /// The connections, sorted.
    pub wires: Vec<Wire>,
    /// For each broker, the committed metadata that it has not received yet.
    pub feeds: Vec<Vec<MetadataBatch>>,
    /// The cut links: bit `lower * 8 + higher` for a pair of nodes.
    pub cuts: u64,
    /// The number of operations of `start` and `sequence` that have happened.
    pub operations: u8,
    /// The remaining budgets.
    pub budgets: Budgets,
    /// The state of the properties.
    pub truth: Hashed<Truth>,
    /// The first violation. Nothing happens after it.
    pub violation: Option<Arc<Violation>>,
}

impl State {
    /// Whether the link between two nodes is cut.
    pub fn is_cut(&self, a: NodeId, b: NodeId) -> bool {
        self.cuts >> pair(a, b) & 1 == 1
    }

    /// Cuts or heals the link between two nodes.
    pub fn set_cut(&mut self, a: NodeId, b: NodeId, cut: bool) {
        self.cuts = self.cuts & !(1 << pair(a, b)) | u64::from(cut) << pair(a, b);
    }

    /// Whether the process of a node runs.
    pub fn is_up(&self, node: NodeId) -> bool {
        self.nodes[node.index()].part.is_some()
    }

    /// Notes a lack of progress, unless a property has broken already.
    pub(super) fn stall(&mut self, detail: &str) {
        self.violation
            .get_or_insert_with(|| Arc::new(Violation::new(Property::NoProgress, None, NOW, detail.to_owned())));
    }

    /// The rest of a budget.
    pub fn left(&self, budget: Budget) -> u8 {
        self.budgets[budget as usize]
    }
}

fn pair(a: NodeId, b: NodeId) -> u32 {
    a.0.min(b.0) * 8 + a.0.max(b.0)
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        for node in &self.nodes {
            node.hash(hasher);
        }
        for Wire { conn, ways } in &self.wires {
            let [a, b] = ways;
            let flags =
                u64::from(a.closed) | u64::from(a.ends) << 1 | u64::from(b.closed) << 2 | u64::from(b.ends) << 3;
            let counts = (a.items.len() as u64) << 4 | (b.items.len() as u64) << 12;
            let place =
                u64::from(conn.initiator.0) << 32 | u64::from(conn.acceptor.0) << 40 | u64::from(conn.lane.0) << 48;
            hasher.write_u64(flags | counts | place | u64::from(conn.attempt) << 56);
            a.items.iter().chain(&b.items).for_each(|item| item.hash(hasher));
        }
        for feed in &self.feeds {
            // A feed is a range of the log, so its start and its length identify it.
            let first = feed.first().and_then(|batch| batch.first()).map_or(-1, |(offset, _)| *offset);
            hasher.write_u64((first as u64) << 16 | feed.len() as u64);
        }
        // The lower node of a cut link is at most 6, so one word holds both.
        hasher.write_u64(self.cuts | u64::from(self.operations) << 56);
        self.budgets.hash(hasher);
        self.truth.hash(hasher);
        hasher.write_u8(self.violation.is_some().into());
    }
}

impl PartialEq for State {
    fn eq(&self, other: &State) -> bool {
        self.nodes == other.nodes
            && self.wires == other.wires
            && self.feeds == other.feeds
            && (self.cuts, self.operations, self.budgets) == (other.cuts, other.operations, other.budgets)
            && self.truth == other.truth
            && self.violation.is_some() == other.violation.is_some()
    }
}

impl Eq for State {}
