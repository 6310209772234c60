//! A member of a group.

use bytes::Bytes;
use tribunal_common::Ticket;
use tribunal_protocol::Str;
use tribunal_protocol::messages::join_group_request::JoinGroupRequestProtocol;

/// A member of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    /// The member id, which the coordinator chose.
    pub id: Str,
    /// The `group.instance.id` of a static member (KIP-345). `None` for a dynamic member.
    pub instance: Option<Str>,
    /// The client id.
    pub client_id: Str,
    /// The host of the client.
    pub client_host: Str,
    /// The time without a heartbeat after which the member is removed, in milliseconds.
    pub session_timeout_ms: i32,
    /// The time that a rebalance waits for the member, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// The protocols by preference, each with the member's metadata for it.
    pub protocols: Vec<(Str, Bytes)>,
    /// The member's part of the leader's assignment. Empty before there is one.
    pub assignment: Bytes,
    /// The waiting JoinGroup, until the next generation.
    pub(crate) joining: Option<Ticket>,
    /// The waiting SyncGroup, until the leader's assignment is committed.
    pub(crate) syncing: Option<Ticket>,
    /// Whether the member's first JoinGroup has not been answered. Such a member cannot send heartbeats.
    pub(crate) is_new: bool,
    /// Whether the member is static, and the present generation began without a JoinGroup of it.
    pub(crate) is_absent: bool,
}

impl Member {
    /// Whether its JoinGroup waits for a response.
    pub fn is_joining(&self) -> bool {
        self.joining.is_some()
    }

    /// Whether its SyncGroup does.
    pub fn is_syncing(&self) -> bool {
        self.syncing.is_some()
    }

    /// The member's metadata for a protocol.
    pub(crate) fn metadata(&self, protocol: &Str) -> Bytes {
        self.protocols
            .iter()
            .find(|(name, _)| name == protocol)
            .map(|(_, metadata)| metadata.clone())
            .unwrap_or_default()
    }

    /// Whether a request has the same protocols in the same order with the same metadata.
    pub(crate) fn matches(&self, protocols: &[JoinGroupRequestProtocol]) -> bool {
        self.protocols.len() == protocols.len()
            && self
                .protocols
                .iter()
                .zip(protocols)
                .all(|(mine, theirs)| mine.0 == theirs.name && mine.1 == theirs.metadata)
    }

    /// Whether the member cannot send heartbeats now, because a request of it waits here.
    pub(crate) fn waits(&self) -> bool {
        !self.is_new && (self.joining.is_some() || self.syncing.is_some())
    }
}

/// The protocols of a request, copied so that they do not keep its frame in memory.
pub(crate) fn detached(protocols: &[JoinGroupRequestProtocol]) -> Vec<(Str, Bytes)> {
    let mut copied: Vec<(Str, Bytes)> = Vec::with_capacity(protocols.len());
    for protocol in protocols {
        if !copied.iter().any(|(name, _)| *name == protocol.name) {
            copied.push((protocol.name.clone(), Bytes::copy_from_slice(&protocol.metadata)));
        }
    }
    copied
}
