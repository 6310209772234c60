//! The connections that one broker opens to another. A parked answer blocks only its own lane.

use tribunal_contract::Lane;

/// For Vote, BeginQuorumEpoch and EndQuorumEpoch.
pub const QUORUM: Lane = Lane(0);
/// For Fetch and FetchSnapshot of the metadata log. The leader parks a fetch until there is something to read.
pub const QUORUM_FETCH: Lane = Lane(1);
/// For BrokerRegistration and BrokerHeartbeat.
pub const LIFECYCLE: Lane = Lane(2);
/// For AlterPartition and AllocateProducerIds.
pub const CONTROL: Lane = Lane(3);
/// For clients' admin requests, which the broker forwards to the active controller.
pub const FORWARD: Lane = Lane(4);
/// For Fetch of a follower.
pub const REPLICA_FETCH: Lane = Lane(5);
/// For OffsetForLeaderEpoch of a follower.
pub const EPOCH_LOOKUP: Lane = Lane(6);
/// For WriteTxnMarkers of a transaction coordinator.
pub const MARKERS: Lane = Lane(7);
/// The lane of clients.
pub const CLIENT: Lane = Lane(8);
/// The second lane of a client, so that a consumer's fetches do not block its metadata requests.
pub const CLIENT_FETCH: Lane = Lane(9);
/// The third lane of a client, to the coordinator of its group. A JoinGroup is parked for as long as a rebalance lasts.
pub const CLIENT_GROUP: Lane = Lane(10);
/// The fourth lane of a client, for the producer of a member that writes what it has read in transactions.
pub const CLIENT_PRODUCER: Lane = Lane(12);
/// For AddPartitionsToTxn of a partition's leader, which asks the coordinator about a producer's transaction (KIP-890).
pub const TRANSACTION_CHECK: Lane = Lane(11);
/// Changes that a simulated schema registry passes on to its leader.
pub const REGISTRIES: Lane = Lane(13);
/// The number of lanes that a broker or a single client may use. The timers of a connection are indexed by `peer * COUNT + lane`.
pub const COUNT: u32 = 16;

/// Whether brokers call each other on this lane. The others are for clients.
pub const fn is_of_brokers(lane: Lane) -> bool {
    lane.0 < CLIENT.0 || lane.0 == TRANSACTION_CHECK.0
}

/// The dense index of a pair of peer and lane. Only applications with many clients use lanes from [`COUNT`] on; their
/// indices are apart from all others, so that the others stay dense.
pub const fn index(peer: tribunal_contract::NodeId, lane: Lane) -> u32 {
    let lane = lane.0 as u32;
    ((lane / COUNT) << 16) + peer.0 * COUNT + lane % COUNT
}

/// The peers that have this [`index`] with one of their lanes, ascending.
pub fn peers_of(index: u32) -> impl Iterator<Item = tribunal_contract::NodeId> {
    (0..=index >> 16).rev().map(move |high| tribunal_contract::NodeId((index - (high << 16)) / COUNT))
}
