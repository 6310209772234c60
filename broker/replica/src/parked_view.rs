//! What the parked requests wait for, so that a check can decide by itself whether they still need to.

use tribunal_contract::ConnId;
use tribunal_protocol::ApiKey;
use tribunal_protocol::messages::fetch_request::FetchPartition;

use crate::fetch::Fetcher;
use crate::produce::Reply;
use crate::{Partition, Replicas};

/// One partition of a parked request.
#[derive(Clone, Copy, Debug)]
pub struct ParkedPart<'r> {
    /// The connection of the request.
    pub conn: ConnId,
    /// Its API.
    pub api: ApiKey,
    /// `None` if the broker no longer has the replica.
    pub replica: Option<&'r Partition>,
    /// What must reach `offset`.
    pub awaited: Awaited,
    /// For a fetch, one more than its fetch offset.
    pub offset: i64,
    /// The leader epoch that a fetch names; negative for other requests, or if it names none.
    pub leader_epoch: i32,
}

/// The offset of a partition that a request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// None: a fetch waits for its `min_bytes`.
    Bytes,
    /// The end of the records on the leader's disk.
    Flushed,
    /// The high watermark.
    HighWatermark,
    /// The last stable offset.
    LastStable,
    /// The log end offset.
    LogEnd,
    /// The lowest durable log start offset in the ISR. The value is the leader's own.
    LowWatermark(i64),
}

impl Replicas {
    /// The parts of all parked requests. Those of one request follow each other.
    pub fn parked(&self) -> Vec<ParkedPart<'_>> {
        let replica = |at: u32| self.partitions[at as usize].as_ref();
        let part =
            |conn, api, replica, awaited, offset| ParkedPart { conn, api, replica, awaited, offset, leader_epoch: -1 };
        let fetch = |conn, replica, awaited, wanted: &FetchPartition| ParkedPart {
            leader_epoch: wanted.current_leader_epoch,
            ..part(conn, ApiKey::Fetch, replica, awaited, wanted.fetch_offset.saturating_add(1))
        };
        let mut all = Vec::new();
        for (conn, parked) in self.parked_produces.iter() {
            let api =
                if matches!(parked.response, Reply::Produce(_)) { ApiKey::Produce } else { ApiKey::WriteTxnMarkers };
            let awaited = if parked.acks == -1 { Awaited::HighWatermark } else { Awaited::Flushed };
            all.extend(parked.waits.iter().map(|wait| part(conn, api, replica(wait.at), awaited, wait.required)));
        }
        for (conn, parked) in self.parked_deletions.iter() {
            for (at, offset) in parked.offsets() {
                let awaited = Awaited::LowWatermark(replica(at).map_or(0, Partition::reported_start));
                all.push(part(conn, ApiKey::DeleteRecords, replica(at), awaited, offset));
            }
        }
        for (conn, parked) in self.parked_fetches.iter() {
            let awaited = match Fetcher::of(&parked.request, parked.version) {
                _ if parked.request.min_bytes > 1 => Awaited::Bytes,
                Fetcher::Consumer { committed: false } => Awaited::HighWatermark,
                Fetcher::Consumer { committed: true } => Awaited::LastStable,
                Fetcher::Follower { .. } => Awaited::LogEnd,
            };
            let wanted = parked.request.topics.iter().flat_map(|topic| &topic.partitions).zip(&parked.places);
            all.extend(wanted.map(|(wanted, at)| fetch(conn, at.and_then(replica), awaited, wanted)));
        }
        for (&conn, session) in self.follower_sessions.iter().filter(|(_, session)| session.waits()) {
            all.extend(session.fetches().map(|(at, wanted)| fetch(conn, replica(at), Awaited::LogEnd, wanted)));
        }
        all
    }
}
