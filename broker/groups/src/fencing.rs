//! Answers with FENCED_INSTANCE_ID, which end a client for good.
//!
//! A coordinator that was deposed and does not know it may still have the former member of an instance id, and would fence the
//! present one. So such an answer waits for the commit of a record, which a deposed coordinator never sees. Kafka writes nothing.

use tribunal_common::Ticket;
use tribunal_protocol::messages::offset_commit_key::OffsetCommitKey;
use tribunal_protocol::{ErrorCode, GroupRecord, Str};

use crate::out::{Out, Reply, Then, Write};

/// Whether an answer tells a member that it is fenced.
pub(crate) fn fences(reply: &Reply) -> bool {
    let fenced = ErrorCode::FencedInstanceId.code();
    match reply {
        Reply::Join(response) => response.error_code == fenced,
        Reply::Sync(response) => response.error_code == fenced,
        Reply::Heartbeat(response) => response.error_code == fenced,
        Reply::ConsumerHeartbeat(response) => response.error_code == fenced,
        Reply::Commit(response) => {
            response.topics.iter().flat_map(|topic| &topic.partitions).any(|of| of.error_code == fenced)
        }
        Reply::TransactionalCommit(response) => {
            response.topics.iter().flat_map(|topic| &topic.partitions).any(|of| of.error_code == fenced)
        }
        // A member that leaves has nothing to lose.
        Reply::Leave(_) | Reply::OffsetDelete(_) | Reply::Fetch(_) | Reply::Delete(_) => false,
    }
}

/// The write that such an answer waits for: a tombstone of an offset that cannot exist.
pub(crate) fn proof(ticket: Ticket, reply: Reply) -> Write {
    let key = OffsetCommitKey { group: Str::new(), topic: Str::new(), partition: -1 };
    Write { records: vec![GroupRecord::Offset(key, None)], then: Then::Reply { ticket, reply } }
}

impl Out {
    /// Sends the answers that fence a member without a write, as Kafka does.
    pub fn fence_at_once(&mut self) {
        let is_proof = |write: &mut Write| matches!(&write.then, Then::Reply { reply, .. } if fences(reply));
        for proof in self.writes.extract_if(.., is_proof) {
            if let Then::Reply { ticket, reply } = proof.then {
                self.replies.push((ticket, reply));
            }
        }
    }
}
