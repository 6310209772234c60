//! Questions about the nodes of a configuration, in the checker as in the kernel: which node leads, what is committed,
//! and whether the cluster makes progress once its faults have ended.

use tribunal_common::timers;
use tribunal_contract::{NodeId, Time, TimerId};
use tribunal_model::{Property, Violation};
use tribunal_quorum::QuorumRole;

use crate::config::{CheckConfig, Machines};
use crate::parts::{Active, Part, PartInput};

/// The nodes of a configuration in their present state.
pub trait Cluster {
    /// The configuration of the nodes.
    fn config(&self) -> &CheckConfig;

    /// The process of a node; none if it is down.
    fn part(&self, node: NodeId) -> Option<&Part>;

    /// The nodes that hold replicas or vote, without the controller.
    fn members(&self) -> impl Iterator<Item = NodeId> {
        (0..self.config().nodes).map(|id| NodeId(id.into()))
    }

    /// The controller; none in configurations without one.
    fn active(&self) -> Option<&Active> {
        self.part(self.config().controller()?)?.as_controller()
    }

    /// Whether the broker is fenced by the controller's image.
    fn is_fenced(&self, broker: NodeId) -> bool {
        self.active().and_then(|active| active.image().broker(broker.0 as i32)).is_none_or(|broker| broker.fenced)
    }

    /// Whether the broker may start. It can register only when the session of its previous process is over.
    fn may_start(&self, id: NodeId) -> bool {
        self.config().controller().is_none() || self.is_fenced(id)
    }

    /// Whether the controller would unfence the broker at its next heartbeat. The broker must have applied its own
    /// registration.
    fn may_be_unfenced(&self, id: NodeId) -> bool {
        let broker = self.part(id).and_then(Part::as_replica);
        broker.is_some_and(|broker| broker.applied() >= broker.broker_epoch()) && self.is_fenced(id)
    }

    /// The partition's leader and its epoch, by the controller's image.
    fn leader(&self) -> Option<(NodeId, i32)> {
        let (_, partition) = self.active()?.image().partitions().next()?;
        (partition.leader >= 0).then_some((NodeId(partition.leader as u32), partition.leader_epoch))
    }

    /// The node that can commit a record that it is given, if any.
    fn writable(&self) -> Option<NodeId> {
        self.members().find(|id| match (self.config().machines, self.part(*id)) {
            (Machines::Quorum, Some(part)) => part.as_voter().is_some_and(|voter| voter.quorum().is_active()),
            (Machines::Replicas, Some(part)) => {
                let partition = part.as_replica().and_then(|replica| replica.replicas().iter().next());
                partition.is_some_and(|partition| self.leader() == Some((*id, partition.leader_epoch)))
            }
            (_, None) => false,
        })
    }

    /// The log end offset of a node.
    fn end(&self, node: NodeId) -> Option<i64> {
        let part = self.part(node)?;
        match (part.as_voter(), part.as_replica()) {
            (Some(voter), _) => Some(voter.quorum().log_end()),
            (_, Some(replica)) => Some(replica.replicas().iter().next()?.log.end_offset()),
            _ => None,
        }
    }

    /// The end of the committed part of the log of `node`; none if it no longer leads.
    fn committed(&self, node: NodeId) -> Option<i64> {
        let part = self.part(node)?;
        match (part.as_voter(), part.as_replica()) {
            (Some(voter), _) => (voter.quorum().role() == QuorumRole::Leader).then(|| voter.quorum().high_watermark()),
            (_, Some(replica)) => {
                let partition = replica.replicas().iter().next()?;
                (self.leader()? == (node, partition.leader_epoch)).then_some(partition.high_watermark)
            }
            _ => None,
        }
    }

    /// Whether a timer has an effect in a healed cluster, where running nodes are heard of in time and no fetch needs
    /// to wait for more records.
    fn is_of_use(&self, id: TimerId) -> bool {
        match id.class {
            timers::SESSION => self.part(NodeId(id.index)).is_none(),
            timers::ALTER_PARTITION | timers::FETCHER_BACKOFF | timers::FETCHER_CALL => true,
            timers::QUORUM_BACKOFF | timers::QUORUM_CALL | timers::QUORUM_CHECK => true,
            timers::QUORUM_ELECTION | timers::QUORUM_FETCH => true,
            _ => false,
        }
    }
}

/// Bounded liveness: once faults have ended, a written record is committed within [`Progress::BOUND`] events.
#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    /// The node that was given a record, and its log end after that.
    written: Option<(NodeId, i64)>,
}

/// The caller's next action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Nothing: a record was committed.
    Committed,
    /// Let something else happen first.
    Wait,
    /// Give this node a record.
    Write(NodeId),
}

impl Progress {
    /// The number of events within which a healed cluster must commit a record. The longest case seen needs about a
    /// third.
    pub const BOUND: usize = 600;

    /// Looks at the cluster and says what the caller does next.
    pub fn next(&mut self, cluster: &impl Cluster) -> Next {
        let Some((node, end)) = self.written else {
            return cluster.writable().map_or(Next::Wait, Next::Write);
        };
        match cluster.committed(node) {
            Some(committed) if committed >= end => Next::Committed,
            Some(_) => Next::Wait,
            // Another leader has taken over, and the record may be gone. That is no lack of progress.
            None => {
                self.written = None;
                Next::Wait
            }
        }
    }

    /// Notes that `node` was given a record.
    pub fn wrote(&mut self, node: NodeId, cluster: &impl Cluster) {
        self.written = cluster.end(node).map(|end| (node, end));
    }

    /// The input that writes a record.
    pub fn record(config: &CheckConfig) -> PartInput {
        match config.machines {
            Machines::Quorum => PartInput::Append(1),
            Machines::Replicas => PartInput::Produce(1),
        }
    }

    /// The violation when the bound is reached, or when nothing can happen any more.
    pub fn broken(at: Time) -> Violation {
        let bound = Progress::BOUND;
        Violation {
            property: Property::NoProgress,
            partition: None,
            at,
            node: None,
            detail: format!("after faults have ended, nothing is committed within {bound} events"),
            cause: Vec::new(),
            subjects: Vec::new(),
        }
    }
}
