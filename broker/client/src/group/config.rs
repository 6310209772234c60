//! The settings of a group member.

use tribunal_common::{ServerAssignor, lanes};
use tribunal_contract::{Lane, NodeId, Span};
use tribunal_protocol::Str;

use crate::ConsumerConfig;
use crate::group::Assignor;

/// `group.protocol`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum GroupProtocol {
    /// A member assigns the partitions, and all members rebalance together.
    #[default]
    Classic,
    /// The broker assigns the partitions, and members follow one after another (KIP-848).
    Consumer,
}

/// The settings of a group member, under Kafka's names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct GroupConfig {
    /// The settings that it shares with a consumer without a group.
    pub consumer: ConsumerConfig,
    /// The lane of its connection to the coordinator.
    pub lane: Lane,
    /// `group.id`.
    pub group: Str,
    /// `group.instance.id`: a static member keeps its partitions across a restart (KIP-345). `None` for a dynamic
    /// member.
    pub instance: Option<Str>,
    /// `partition.assignment.strategy`, the preferred one first. Members keep partitions while they rebalance only if
    /// every assignor in the list is cooperative.
    pub assignors: Vec<Assignor>,
    /// `group.protocol`. With the consumer protocol the brokers set the session timeout and the heartbeat interval.
    pub protocol: GroupProtocol,
    /// `group.remote.assignor`, for the consumer protocol. `None` leaves the choice to the brokers.
    pub server_assignor: Option<ServerAssignor>,
    /// `session.timeout.ms`: the coordinator removes a member that it has not heard from for this time.
    pub session_timeout: Span,
    /// `heartbeat.interval.ms`.
    pub heartbeat_interval: Span,
    /// `max.poll.interval.ms`: a member whose application does not poll for this time leaves its group. A rebalance
    /// waits for a member for the same time.
    pub max_poll_interval: Span,
    /// `auto.commit.interval.ms`. `None` for `enable.auto.commit=false`.
    pub auto_commit: Option<Span>,
    /// The time for which a member that closes tries to commit and to leave. It is the default of Java's `close`.
    pub close_timeout: Span,
    /// Whether OffsetFetch sets `require_stable` at every isolation level, as Java's does. Otherwise only `read_committed` sets it.
    pub always_requires_stable: bool,
}

impl GroupConfig {
    /// Kafka 4.1's defaults. The default assignors are range and cooperative-sticky, so members revoke all their
    /// partitions in a rebalance.
    pub fn new(bootstrap: Vec<NodeId>, group: Str) -> GroupConfig {
        GroupConfig {
            consumer: ConsumerConfig::new(bootstrap),
            lane: lanes::CLIENT_GROUP,
            group,
            instance: None,
            assignors: vec![Assignor::Range, Assignor::CooperativeSticky],
            protocol: GroupProtocol::Classic,
            server_assignor: None,
            session_timeout: Span::from_secs(45),
            heartbeat_interval: Span::from_secs(3),
            max_poll_interval: Span::from_secs(300),
            auto_commit: Some(Span::from_secs(5)),
            close_timeout: Span::from_secs(30),
            always_requires_stable: false,
        }
    }

    /// Whether members keep partitions while they rebalance.
    pub(crate) fn is_cooperative(&self) -> bool {
        self.protocol == GroupProtocol::Consumer || self.assignors.iter().all(|assignor| assignor.is_cooperative())
    }
}
