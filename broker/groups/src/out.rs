//! The outputs of the machine.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use tribunal_common::{Obs, Ticket};
use tribunal_contract::Span;
use tribunal_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use tribunal_protocol::messages::{
    ConsumerGroupHeartbeatResponse, HeartbeatResponse, JoinGroupResponse, LeaveGroupResponse, OffsetCommitResponse,
    OffsetDeleteResponse, SyncGroupResponse, TxnOffsetCommitResponse,
};
use tribunal_protocol::{ErrorCode, GroupRecord, Str};

use crate::consumer::{Classic, ConsumerGroup};
use crate::fencing;
use crate::member::Member;
use crate::offsets::Offset;

/// An answer, or the part of an answer that concerns one group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Reply {
    /// The answer to JoinGroup.
    Join(JoinGroupResponse),
    /// The answer to SyncGroup.
    Sync(SyncGroupResponse),
    /// The answer to Heartbeat.
    Heartbeat(HeartbeatResponse),
    /// The answer to ConsumerGroupHeartbeat.
    ConsumerHeartbeat(ConsumerGroupHeartbeatResponse),
    /// The answer to LeaveGroup.
    Leave(LeaveGroupResponse),
    /// The answer to OffsetCommit.
    Commit(OffsetCommitResponse),
    /// The answer to TxnOffsetCommit.
    TransactionalCommit(TxnOffsetCommitResponse),
    /// The answer to OffsetDelete.
    OffsetDelete(OffsetDeleteResponse),
    /// The part of the answer to OffsetFetch that concerns one group.
    Fetch(OffsetFetchResponseGroup),
    /// The part of the answer to DeleteGroups that concerns one group.
    Delete(ErrorCode),
}

/// A time limit. It is set again or cancelled by its own value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Alarm {
    /// Nothing was heard from a member for its session timeout.
    Session {
        /// The group id.
        group: Str,
        /// The member id.
        member: Str,
    },
    /// A member of a group of the consumer protocol has not done in time what others wait for: it has to revoke
    /// partitions, or, with the classic protocol, to join or to ask for its assignment.
    Rebalance {
        /// The group id.
        group: Str,
        /// The member id.
        member: Str,
    },
    /// The time for members to join the next generation is over.
    Join {
        /// The group id.
        group: Str,
    },
    /// The time for members to ask for their assignments is over.
    Sync {
        /// The group id.
        group: Str,
    },
}

/// Records to append as one batch, and the action after their commit.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Write {
    /// The records. Empty if only the earlier writes must be committed first.
    pub records: Vec<GroupRecord>,
    /// The action after the commit.
    pub then: Then,
}

/// The action after records are committed, or refused.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Then {
    /// Offsets of one commit.
    Commit {
        /// The request to answer. `None` if its client was told that the commit takes too long.
        ticket: Option<Ticket>,
        /// The group id.
        group: Str,
        /// The generation of the client. -1 if it is not a member.
        generation: i32,
        /// The member id of the client. Empty if it is not a member.
        member: Str,
        /// The topic, the partition and the offset.
        offsets: Vec<(Str, i32, Offset)>,
        /// For each of `offsets`, the one that it replaces. Empty if OffsetFetch waits for the commit.
        replaced: Vec<Option<Offset>>,
        /// The answer after the commit.
        response: OffsetCommitResponse,
    },
    /// A group of the consumer protocol has changed.
    Consumer {
        /// The request to answer, with the answer. `None` if the change had another cause.
        reply: Option<(Ticket, Reply)>,
        /// The group id.
        group: Str,
        /// The group after the change. Its epoch is 0 if it has ended.
        next: Arc<ConsumerGroup>,
        /// The fate of the classic group with the same id.
        classic: Classic,
        /// The generation that begins, if one does.
        observed: Option<Obs>,
    },
    /// The last member has left.
    Emptied {
        /// The group id.
        group: Str,
        /// The generation without members.
        generation: i32,
    },
    /// The assignment by the leader.
    Assigned {
        /// The group id.
        group: Str,
        /// The generation of the assignment.
        generation: i32,
        /// The assignment by member id.
        assignment: BTreeMap<Str, Bytes>,
    },
    /// A static member has returned under another member id while the group was stable.
    Replaced {
        /// The group id.
        group: Str,
        /// The generation.
        generation: i32,
        /// The member before its return.
        old: Box<Member>,
        /// The new member id.
        new: Str,
        /// The leader before the member's return.
        leader: Option<Str>,
        /// Whether the client can be told to keep the assignment (JoinGroup 9, KIP-814).
        skips: bool,
    },
    /// Offsets or a whole group are removed.
    Remove {
        /// The request to answer, with the answer. `None` if the offsets have expired.
        reply: Option<(Ticket, Reply)>,
        /// The group id.
        group: Str,
        /// The topic and partition of each removed offset.
        offsets: Vec<(Str, i32)>,
        /// Whether the group is removed too.
        whole: bool,
    },
    /// No action: the client was told that it takes too long.
    Nothing,
    /// Offsets of one TxnOffsetCommit are in the log; they wait for the transaction's end.
    TransactionalCommit {
        /// The request to answer; none if it was already answered because the write took too long.
        ticket: Option<Ticket>,
        /// The group's id.
        group: Str,
        /// The producer's id and epoch.
        producer: (i64, i16),
        /// Topic, partition and committed offset.
        offsets: Vec<(Str, i32, Offset)>,
        /// The answer if the write succeeds.
        response: TxnOffsetCommitResponse,
    },
    /// The marker of a transaction is in the log.
    Ended {
        /// The offsets that count since then, by group, topic and partition.
        counts: Vec<(Str, Str, i32, i64)>,
    },
    /// An answer that depends on earlier writes.
    Reply {
        /// The request to answer.
        ticket: Ticket,
        /// The answer.
        reply: Reply,
    },
}

/// The outputs of one step, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Out {
    /// The answers that wait for nothing.
    pub replies: Vec<(Ticket, Reply)>,
    /// The records to append.
    pub writes: Vec<Write>,
    /// The alarms to set, or to cancel if there is no time.
    pub alarms: Vec<(Alarm, Option<Span>)>,
    /// The observations.
    pub observed: Vec<Obs>,
}

impl Then {
    /// The request that has waited too long for the commit, with its answer, if there is one. The records stay in the
    /// log, and take effect once they are committed.
    pub fn too_late(&mut self, error: ErrorCode) -> Option<(Ticket, Reply)> {
        match self {
            Then::Commit { ticket, response, .. } => {
                let ticket = ticket.take()?;
                Some((ticket, Reply::Commit(crate::offsets::commit_refused(response.clone(), error))))
            }
            Then::TransactionalCommit { ticket, response, .. } => {
                let ticket = ticket.take()?;
                Some((ticket, Reply::TransactionalCommit(crate::transactional::refused(response.clone(), error))))
            }
            Then::Remove { reply, .. } | Then::Consumer { reply, .. } => {
                reply.take().map(|(ticket, reply)| (ticket, crate::admin::not_written(reply, error)))
            }
            Then::Reply { .. } => match std::mem::replace(self, Then::Nothing) {
                Then::Reply { ticket, reply } => Some((ticket, crate::admin::not_written(reply, error))),
                _ => None,
            },
            Then::Emptied { .. }
            | Then::Assigned { .. }
            | Then::Replaced { .. }
            | Then::Ended { .. }
            | Then::Nothing => None,
        }
    }
}

impl Out {
    /// Answers at once, unless the answer fences its client.
    pub(crate) fn reply(&mut self, ticket: Ticket, reply: Reply) {
        match fencing::fences(&reply) {
            true => self.writes.push(fencing::proof(ticket, reply)),
            false => self.replies.push((ticket, reply)),
        }
    }

    pub(crate) fn set(&mut self, alarm: Alarm, after_ms: i32) {
        self.alarms.push((alarm, Some(Span::from_millis(after_ms.max(0) as u64))));
    }

    pub(crate) fn cancel(&mut self, alarm: Alarm) {
        self.alarms.push((alarm, None));
    }
}
