//! The choices of a configuration: its machines, its clients, and what needs no order of its own.

use serde::Deserialize;
use tribunal_replica::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};

use crate::node::Kind;
use crate::parts::{Role, SECOND_TOPIC};

/// The machines of a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Machines {
    /// The voters of the controller quorum.
    Quorum,
    /// The replicas of one partition on brokers, and a controller whose log commits at once.
    Replicas,
}

/// The clients of the replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Clients {
    /// None: the world writes records to whichever broker believes to lead.
    #[default]
    None,
    /// Two members of a consumer group with the classic protocol.
    ClassicMembers,
    /// Two members of a consumer group with the consumer protocol (KIP-848).
    ConsumerMembers,
    /// An idempotent producer.
    Producer,
    /// A producer that writes each record to two partitions in one transaction.
    TransactionalProducer,
}

impl Clients {
    /// The machines of the clients.
    pub(super) fn kinds(self) -> &'static [Kind] {
        const fn member(role: Role) -> [Kind; 2] {
            [Kind::Client(role, 0), Kind::Client(role, 1)]
        }
        match self {
            Clients::None => &[],
            Clients::ClassicMembers => const { &member(Role::ClassicMember) },
            Clients::ConsumerMembers => const { &member(Role::ConsumerMember) },
            Clients::Producer => &[Kind::Client(Role::Producer, 0)],
            Clients::TransactionalProducer => &[Kind::Client(Role::TransactionalProducer, 0)],
        }
    }

    /// Whether the clients are members of a consumer group.
    pub(crate) fn are_members(self) -> bool {
        matches!(self, Clients::ClassicMembers | Clients::ConsumerMembers)
    }

    /// Whether the clients produce.
    pub fn produce(self) -> bool {
        matches!(self, Clients::Producer | Clients::TransactionalProducer)
    }

    /// The topics that exist for the clients beside the first one, each with the broker that leads it at first.
    pub fn topics(self) -> &'static [(&'static str, i32)] {
        match self {
            Clients::None | Clients::Producer => &[],
            Clients::ClassicMembers | Clients::ConsumerMembers => &[(OFFSETS_TOPIC, 0)],
            Clients::TransactionalProducer => &[(TRANSACTIONS_TOPIC, 0), (SECOND_TOPIC, 1)],
        }
    }
}

/// When syncs complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Syncs {
    /// At any time; each completion is an action.
    #[default]
    Any,
    /// At once: for configurations in which no power is lost and no sync fails.
    Eager,
}

/// When replicas hear from each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Replication {
    /// At any time; each message is an action.
    #[default]
    Any,
    /// At once, and a new coordinator reads its log at once: for configurations about what stands on replicated logs.
    Eager,
}

/// The state at which paths end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Until {
    /// A voter has won an election.
    Leader,
}
