//! What a run asks of real brokers, and of the hosts of simulated processes.

use tribunal_contract::NodeId;
use tribunal_protocol::{RequestBody, Str};
use tribunal_sim::Fault;

/// What a run asks of a real cluster.
#[derive(Debug)]
pub enum Order {
    /// Start a broker's process.
    Start(NodeId),
    /// Let it leave by controlled shutdown.
    ShutDown(NodeId),
    /// Whether a broker's appends wait for its stalled or slow disk. The host of a simulated process does this by itself.
    HoldWrites(NodeId, bool),
    /// A rolling restart begins.
    Upgrade,
    /// Inject a fault, or end one.
    Fault(Fault),
    /// Send a request to a broker, and ignore the response.
    Send(NodeId, i16, Box<RequestBody>),
    /// Fail a log directory of a broker, for the fault with this index in the plan.
    FailLogDir(NodeId, usize, tribunal_language::FailLogDir),
    /// Let the broker's next process find that directory repaired.
    RepairLogDir(NodeId, usize),
    /// Change the voters, after the changes that were ordered before. A controller that is replaced has ended.
    ChangeVoter(NodeId, tribunal_language::VoterChange),
    /// Change feature levels, after the changes that were ordered before.
    UpgradeFeatures(tribunal_language::Features),
    /// Give a `client.id` these quotas and no others, after the changes that were ordered before.
    SetQuotas(Str, tribunal_language::QuotaLimits),
    /// Held requests may have been released.
    Recheck,
    /// End the brokers, and add what their files show to [`Facts::findings`](super::Facts::findings).
    Examine,
}

/// A change of the host of simulated processes.
#[derive(Clone, Copy, Debug)]
pub enum HostChange {
    /// It loses power, and is on again when its next program starts.
    PowerLoss,
    /// It gets another IP address.
    NewAddress,
    /// The stall of its disk also holds writes.
    StalledWrites,
    /// Its slow disk also delays writes.
    SlowWrites,
}
