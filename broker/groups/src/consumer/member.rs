//! A member of a group of the consumer protocol.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal_protocol::{Str, Uuid};

/// Partitions by topic id.
pub type Partitions = BTreeMap<Uuid, BTreeSet<i32>>;

/// How far a member has come on its way to its target assignment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Progress {
    /// It owns what it shall own in its epoch.
    #[default]
    Stable,
    /// It has to revoke partitions, and to say so.
    Revoking,
    /// It waits for partitions that other members have not revoked yet.
    Waiting,
    /// A state that a newer broker has written. The member must join again.
    Unknown,
}

/// A member of a group of the consumer protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ConsumerMember {
    /// The `group.instance.id` of a static member. `None` for a dynamic member.
    pub instance: Option<Str>,
    /// `client.rack`.
    pub rack: Option<Str>,
    /// The client id.
    pub client_id: Str,
    /// The host of the client.
    pub client_host: Str,
    /// The topics that it subscribes to by name.
    pub topics: BTreeSet<Str>,
    /// The regular expression of the topics that it subscribes to. Empty or `None` if there is none.
    pub pattern: Option<Str>,
    /// The time within which it must revoke partitions, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// The assignor that it prefers. `None` if it has no preference.
    pub assignor: Option<Str>,
    /// The state of a member of the classic protocol. `None` for a member of the consumer protocol.
    pub classic: Option<ClassicPart>,
    /// The member epoch: 0 while it joins, -2 while a static member is away.
    pub epoch: i32,
    /// The epoch before this one, which the member uses if it has missed the last answer.
    pub previous_epoch: i32,
    /// How far it has come.
    pub progress: Progress,
    /// The partitions that it may own.
    pub assigned: Partitions,
    /// The partitions that it has to revoke, and may still own.
    pub revoking: Partitions,
}

/// The part of a member that only the classic protocol has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ClassicPart {
    /// `session.timeout.ms`.
    pub session_timeout_ms: i32,
    /// The protocols by preference, each with the member's metadata for it.
    pub protocols: Vec<(Str, Bytes)>,
}

impl ConsumerMember {
    /// The regular expression that it subscribes to, if there is one.
    pub(crate) fn pattern(&self) -> Option<&Str> {
        self.pattern.as_ref().filter(|pattern| !pattern.is_empty())
    }

    /// Whether the member may own a partition at present.
    pub fn holds(&self, topic: Uuid, partition: i32) -> bool {
        let has = |partitions: &Partitions| partitions.get(&topic).is_some_and(|topic| topic.contains(&partition));
        has(&self.assigned) || has(&self.revoking)
    }

    /// Takes away its epoch and its partitions.
    pub(crate) fn unplace(&mut self) {
        self.epoch = -1;
        self.previous_epoch = -1;
        self.progress = Progress::Stable;
        self.assigned.clear();
        self.revoking.clear();
    }

    /// Whether it owns what it shall own in this epoch.
    pub(crate) fn is_reconciled_to(&self, epoch: i32) -> bool {
        self.progress == Progress::Stable && self.epoch == epoch
    }
}
