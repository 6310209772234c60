//! Actions: what can happen next.

use core::fmt;

use tribunal_common::timers;
use tribunal_contract::{ConnId, NodeId, TimerId};

use crate::config::Operation;

/// An action. `Deliver` and `Timer` also encode the answers to the machine's `choose` calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// A voter that leads appends a record.
    Append(NodeId),
    /// A member of a group commits the offsets of its partitions.
    Commit(NodeId),
    /// The process of a node is killed.
    Crash(NodeId),
    /// The link between two nodes is cut.
    Cut(NodeId, NodeId),
    /// The first item in flight to one end of a connection arrives: at the acceptor if `true`, else at the initiator.
    Deliver(ConnId, bool, u16),
    /// An administrator asks for preferred leaders.
    ElectPreferred,
    /// The sync at this position of a node's disk fails.
    FailSync(NodeId, u8),
    /// The controller receives a heartbeat of a fenced broker.
    Heartbeat(NodeId),
    /// A cut ends.
    Heal(NodeId, NodeId),
    /// A broker applies the next committed metadata.
    Metadata(NodeId),
    /// The next operation of `start` and `sequence` happens.
    Operation(Operation),
    /// The host of a node loses power.
    PowerLoss(NodeId),
    /// A client produces a record to this broker, which believes to be the leader; or this producer sends one.
    Produce(NodeId),
    /// A connection is reset. `true` means that requests in flight are lost too.
    Reset(ConnId, bool),
    /// A voter takes a snapshot.
    Snapshot(NodeId),
    /// The process of a node starts. A broker also registers.
    Start(NodeId),
    /// The sync at this position of a node's disk completes.
    Sync(NodeId, u8),
    /// A timer of a node fires.
    Timer(NodeId, TimerId, u16),
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let conn = |conn: &ConnId| format!("b{}→b{} {}", conn.initiator.0, conn.acceptor.0, lane(conn.lane.0));
        match self {
            Action::Append(node) => write!(f, "b{} appends a record", node.0),
            Action::Commit(node) => write!(f, "b{} commits", node.0),
            Action::Crash(node) => write!(f, "b{} crashes", node.0),
            Action::Cut(a, b) => write!(f, "b{} and b{} are cut off from each other", a.0, b.0),
            Action::Deliver(on, true, _) => {
                write!(f, "b{} hears from b{} ({})", on.acceptor.0, on.initiator.0, conn(on))
            }
            Action::Deliver(on, false, _) => {
                write!(f, "b{} is answered by b{} ({})", on.initiator.0, on.acceptor.0, conn(on))
            }
            Action::ElectPreferred => f.write_str("an administrator asks for preferred leaders"),
            Action::FailSync(node, at) => write!(f, "sync {at} of b{} fails", node.0),
            Action::Heartbeat(node) => write!(f, "the controller hears from b{}", node.0),
            Action::Heal(a, b) => write!(f, "b{} and b{} reach each other again", a.0, b.0),
            Action::Metadata(node) => write!(f, "b{} applies the next metadata", node.0),
            Action::Operation(operation) => operation.fmt(f),
            Action::PowerLoss(node) => write!(f, "b{} loses power", node.0),
            Action::Produce(node) => write!(f, "a client produces to b{}", node.0),
            Action::Reset(on, lost) => {
                write!(f, "{} is reset{}", conn(on), if *lost { ", requests lost" } else { "" })
            }
            Action::Snapshot(node) => write!(f, "b{} takes a snapshot", node.0),
            Action::Start(node) => write!(f, "b{} starts", node.0),
            Action::Sync(node, at) => write!(f, "sync {at} of b{} completes", node.0),
            Action::Timer(node, id, _) if id.class == timers::SESSION => {
                write!(f, "b{}: session of b{} expires", node.0, id.index)
            }
            Action::Timer(node, id, _) => write!(f, "b{}: {} {}", node.0, timer(id.class), id.index),
        }
    }
}

/// The purpose of a lane, in words.
pub fn lane(lane: u8) -> &'static str {
    use tribunal_common::lanes;
    match tribunal_contract::Lane(lane) {
        lanes::QUORUM => "quorum",
        lanes::QUORUM_FETCH => "metadata fetch",
        lanes::CONTROL => "alter partition",
        lanes::REPLICA_FETCH => "fetch",
        lanes::EPOCH_LOOKUP => "epoch lookup",
        lanes::MARKERS => "markers",
        lanes::TRANSACTION_CHECK => "transaction's partitions",
        lanes::CLIENT => "client",
        lanes::CLIENT_FETCH => "client's metadata",
        lanes::CLIENT_GROUP => "group",
        _ => "other",
    }
}

/// The purpose of a timer class, in words.
pub fn timer(class: u8) -> &'static str {
    match class {
        timers::QUORUM_ELECTION => "election timeout",
        timers::QUORUM_FETCH => "no word from the leader",
        timers::QUORUM_CHECK => "no word from a majority",
        timers::QUORUM_BACKOFF => "calls again",
        timers::QUORUM_PARKED => "a parked metadata fetch has waited",
        timers::QUORUM_CALL => "call timed out",
        timers::REPLICA_LAG => "lag check",
        timers::FETCH_PARKED => "a parked fetch has waited",
        timers::FETCHER_BACKOFF => "fetches again",
        timers::FETCHER_CALL => "fetch timed out",
        timers::ALTER_PARTITION => "alters the partition again",
        timers::CHECKPOINT => "checkpoint",
        timers::COORDINATOR_LOAD => "loads the groups",
        timers::TRANSACTION_LOAD => "loads the transactions",
        timers::TRANSACTION_MARKERS => "sends markers again",
        timers::TRANSACTION_EARLY => "asks the coordinator again",
        timers::TRANSACTION_TIMEOUT => "a transaction has taken too long",
        timers::GROUP_MEMBER => "heartbeat or retry",
        timers::GROUP_REBALANCE => "the rebalance waits no longer",
        timers::GROUP_SESSION => "a member's session expires",
        timers::CLIENT_BACKOFF | timers::CLIENT_METADATA | timers::PRODUCER_BATCH | timers::PRODUCER_ID => {
            "tries again"
        }
        _ => "timer",
    }
}
