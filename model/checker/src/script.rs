//! A counterexample as a list of steps that another world can follow.
//!
//! The checker names a connection by its place, other worlds by the number of earlier ones. Both can order the open
//! connections of a lane by age, so a step gives a connection's position in that order.

use serde::{Deserialize, Serialize};
use tribunal_common::timers;
use tribunal_contract::{ConnId, Lane, NodeId, TimerId};

use crate::config::Operation;
use crate::world::{Action, Budget, State, World};

/// A step. It corresponds to an [`Action`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Step {
    /// The response at the head of a connection arrives at the initiator.
    Answer {
        /// The initiator of the connection.
        from: u32,
        /// The acceptor.
        to: u32,
        /// The lane.
        lane: u8,
        /// The number of older open connections between the two on this lane.
        older: usize,
    },
    /// A voter appends a record.
    Append {
        /// The voter.
        node: u32,
        /// The number of the record.
        record: u8,
    },
    /// A member of a group commits the offsets of its partitions.
    Commit {
        /// The member.
        node: u32,
        /// The offset.
        offset: u8,
    },
    /// A process is killed.
    Crash {
        /// Its node.
        node: u32,
    },
    /// The link between two nodes is cut.
    Cut {
        /// One node.
        a: u32,
        /// The other node.
        b: u32,
    },
    /// An administrator asks for preferred leaders.
    ElectPreferred {},
    /// The oldest sync of a file fails.
    FailSync {
        /// The node.
        node: u32,
        /// The path of the file.
        path: String,
    },
    /// A cut ends.
    Heal {
        /// One node.
        a: u32,
        /// The other node.
        b: u32,
    },
    /// The controller receives a heartbeat of a broker.
    Heartbeat {
        /// The broker.
        node: u32,
    },
    /// A broker applies the next committed metadata.
    Metadata {
        /// The broker.
        node: u32,
    },
    /// An administrator's request arrives.
    Operation {
        /// The node that receives it.
        node: u32,
        /// What it asks for.
        operation: Operation,
    },
    /// A host loses power.
    PowerLoss {
        /// The node.
        node: u32,
    },
    /// A client produces a record.
    Produce {
        /// The broker that receives it, or the producer that sends it.
        node: u32,
        /// The number of the record.
        record: u8,
    },
    /// The request at the head of a connection arrives at the acceptor.
    Request {
        /// The initiator of the connection.
        from: u32,
        /// The acceptor.
        to: u32,
        /// The lane.
        lane: u8,
        /// The number of older open connections between the two on this lane.
        older: usize,
    },
    /// A connection is reset.
    Reset {
        /// The initiator of the connection.
        from: u32,
        /// The acceptor.
        to: u32,
        /// The lane.
        lane: u8,
        /// The number of older open connections between the two on this lane.
        older: usize,
        /// Whether requests in flight are lost too.
        requests_lost: bool,
    },
    /// A voter takes a snapshot.
    Snapshot {
        /// The voter.
        node: u32,
    },
    /// A process starts.
    Start {
        /// Its node.
        node: u32,
    },
    /// The oldest sync of a file completes.
    Sync {
        /// The node.
        node: u32,
        /// The path of the file.
        path: String,
    },
    /// A timer fires.
    Timer {
        /// The node.
        node: u32,
        /// The class of the timer.
        class: u8,
        /// The index of the timer in its class.
        index: u32,
    },
}

/// A step in the words of its [`Action`].
impl core::fmt::Display for Step {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let conn =
            |from, to, lane| ConnId { initiator: NodeId(from), acceptor: NodeId(to), lane: Lane(lane), attempt: 0 };
        let action = match *self {
            Step::Answer { from, to, lane, .. } => Action::Deliver(conn(from, to, lane), false, 0),
            Step::Append { node, .. } => Action::Append(NodeId(node)),
            Step::Commit { node, .. } => Action::Commit(NodeId(node)),
            Step::Crash { node } => Action::Crash(NodeId(node)),
            Step::Cut { a, b } => Action::Cut(NodeId(a), NodeId(b)),
            Step::ElectPreferred {} => Action::ElectPreferred,
            Step::FailSync { node, ref path } => return write!(f, "b{node} fails to sync {path}"),
            Step::Heal { a, b } => Action::Heal(NodeId(a), NodeId(b)),
            Step::Heartbeat { node } => Action::Heartbeat(NodeId(node)),
            Step::Metadata { node } => Action::Metadata(NodeId(node)),
            Step::Operation { operation, .. } => Action::Operation(operation),
            Step::PowerLoss { node } => Action::PowerLoss(NodeId(node)),
            Step::Produce { node, .. } => Action::Produce(NodeId(node)),
            Step::Request { from, to, lane, .. } => Action::Deliver(conn(from, to, lane), true, 0),
            Step::Reset { from, to, lane, requests_lost, .. } => Action::Reset(conn(from, to, lane), requests_lost),
            Step::Snapshot { node } => Action::Snapshot(NodeId(node)),
            Step::Start { node } => Action::Start(NodeId(node)),
            Step::Sync { node, ref path } => return write!(f, "b{node} has synced {path}"),
            Step::Timer { node, class, index } => Action::Timer(NodeId(node), TimerId { class, index }, 0),
        };
        action.fmt(f)
    }
}

/// The open connections, in the order in which they were opened.
#[derive(Default)]
struct Ages(Vec<ConnId>);

impl Ages {
    fn follow(&mut self, state: &State) {
        self.0.retain(|conn| state.wires.iter().any(|wire| wire.conn == *conn));
        for wire in &state.wires {
            if !self.0.contains(&wire.conn) {
                self.0.push(wire.conn);
            }
        }
    }

    fn older(&self, conn: ConnId) -> usize {
        let lane = |conn: &ConnId| (conn.initiator, conn.acceptor, conn.lane);
        let before = self.0.iter().take_while(|other| **other != conn);
        before.filter(|other| lane(other) == lane(&conn)).count()
    }
}

impl World {
    /// The steps of a path from the initial state.
    pub fn script(&self, path: &[Action]) -> Vec<Step> {
        self.along(path).0
    }

    /// The steps after a path whose faults then end, in the order in which progress was checked. A replay follows them
    /// as well, because another order may make progress.
    pub fn script_after(&self, path: &[Action]) -> Vec<Step> {
        let (_, state, mut ages) = self.along(path);
        let mut steps = Vec::new();
        self.goes_on(&state, |state, action| {
            ages.follow(state);
            steps.push(step(state, &ages, action));
        });
        steps
    }

    fn along(&self, path: &[Action]) -> (Vec<Step>, State, Ages) {
        let mut state = self.begin();
        let mut ages = Ages::default();
        let mut steps = Vec::new();
        let prelude = self.prelude().to_vec();
        for (at, action) in prelude.iter().chain(path).enumerate() {
            if at == prelude.len() {
                state.budgets = self.config.budgets;
            }
            let next = self.after_each(&state, *action, |state, action| {
                ages.follow(state);
                steps.push(step(state, &ages, action));
            });
            match next {
                Some(next) => state = next,
                None => break,
            }
        }
        (steps, state, ages)
    }
}

fn step(state: &State, ages: &Ages, action: Action) -> Step {
    let record = state.left(Budget::Records);
    let path = |node: NodeId, at: u8| {
        state.nodes[node.index()].disk.open_sync(at.into()).map_or_else(String::new, |(_, path)| path.to_owned())
    };
    let place = |conn: ConnId| (conn.initiator.0, conn.acceptor.0, conn.lane.0, ages.older(conn));
    match action {
        Action::Append(node) => Step::Append { node: node.0, record },
        Action::Commit(node) => Step::Commit { node: node.0, offset: u8::MAX - state.left(Budget::Commits) },
        Action::Crash(node) => Step::Crash { node: node.0 },
        Action::Cut(a, b) => Step::Cut { a: a.0, b: b.0 },
        Action::Deliver(conn, to_acceptor, _) => {
            let (from, to, lane, older) = place(conn);
            match to_acceptor {
                true => Step::Request { from, to, lane, older },
                false => Step::Answer { from, to, lane, older },
            }
        }
        Action::ElectPreferred => Step::ElectPreferred {},
        Action::FailSync(node, at) => Step::FailSync { node: node.0, path: path(node, at) },
        Action::Heal(a, b) => Step::Heal { a: a.0, b: b.0 },
        Action::Heartbeat(node) => Step::Heartbeat { node: node.0 },
        Action::Metadata(node) => Step::Metadata { node: node.0 },
        Action::Operation(operation) => {
            let request_to = |node| Step::Operation { node, operation };
            // Its node follows those of the brokers.
            let controller = state.feeds.len() as u32;
            match operation {
                Operation::DeleteRecords(id) => request_to(id.into()),
                Operation::Fence(id) => Step::Timer { node: controller, class: timers::SESSION, index: id.into() },
                Operation::Produce(id) => Step::Produce { node: id.into(), record: state.ordered_record() },
                Operation::Unfence(id) => Step::Heartbeat { node: id.into() },
                Operation::CancelReassignment
                | Operation::ElectPreferred
                | Operation::MinInsync(_)
                | Operation::Reassign(_) => request_to(controller),
            }
        }
        Action::PowerLoss(node) => Step::PowerLoss { node: node.0 },
        Action::Produce(node) => Step::Produce { node: node.0, record },
        Action::Reset(conn, requests_lost) => {
            let (from, to, lane, older) = place(conn);
            Step::Reset { from, to, lane, older, requests_lost }
        }
        Action::Snapshot(node) => Step::Snapshot { node: node.0 },
        Action::Start(node) => Step::Start { node: node.0 },
        Action::Sync(node, at) => Step::Sync { node: node.0, path: path(node, at) },
        Action::Timer(node, id, _) => Step::Timer { node: node.0, class: id.class, index: id.index },
    }
}
