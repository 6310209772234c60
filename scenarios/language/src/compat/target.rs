//! The released form of a target.

use std::fmt;

use super::convert::{Released, Unreleased, variants};
use crate::{ClientKind, Partition, internal};

/// One or several nodes. Roles are resolved when the fault happens.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Target {
    /// Every broker.
    All,
    /// A running broker that the seed chooses.
    Any,
    /// The application of that name: a producer with an outbox, or one that a test adds. For real brokers, the clients with that `client.id`.
    App(String),
    /// The broker with this id.
    Broker(u32),
    /// The client of this kind with this index, counted from 0 over all workloads of the kind.
    Client(ClientKind, u32),
    /// Every client.
    Clients,
    /// The active controller.
    Controller,
    /// The broker that coordinates the group or the transactional id of that name.
    Coordinator(String),
    /// A follower of the partition that the seed chooses.
    Follower(Partition),
    /// Every follower of the partition.
    Followers(Partition),
    /// Every in-sync replica of the partition, including the leader.
    Isr(Partition),
    /// The leader of the partition.
    Leader(Partition),
    /// A member of the group of that name, counted from 0.
    Member(String, u32),
    /// Every member of the group of that name.
    Members(String),
    /// Every broker on the rack.
    Rack(String),
    /// The node at which the fault's trigger came true. Only with [`Trigger::When`](super::Trigger::When).
    Subject,
}

variants! { Target:
    All, Any, App(a), Broker(a), Client(a, b), Clients, Controller, Coordinator(a), Follower(a), Followers(a), Isr(a),
    Leader(a), Member(a, b), Members(a), Rack(a), Subject
}

impl Target {
    /// The partition that the target names, if any.
    pub fn partition(&self) -> Option<&Partition> {
        match self {
            Target::Follower(p) | Target::Followers(p) | Target::Isr(p) | Target::Leader(p) => Some(p),
            _ => None,
        }
    }

    /// The name of the application, if the target is one.
    pub fn app(&self) -> Option<&str> {
        match self {
            Target::App(name) => Some(name),
            _ => None,
        }
    }

    /// Whether the target may be a broker.
    pub fn is_broker(&self) -> bool {
        self.to_working().is_broker()
    }

    /// Whether it is one client or several.
    pub fn is_client(&self) -> bool {
        self.to_working().is_client()
    }

    /// Whether it is members of a group.
    pub fn is_member(&self) -> bool {
        self.to_working().is_member()
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_working().fmt(f)
    }
}

/// Parses a target such as `leader:orders/0`.
pub fn parse_target(text: &str) -> Result<Target, String> {
    Target::from_working(&internal::parse_target(text)?).map_err(|why| why.to_string())
}
