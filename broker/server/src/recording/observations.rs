//! The observations of brokers as bytes.
//!
//! Stored recordings depend on every row here. A new observation takes the next tag, and a new choice goes last in its list.
//! A changed observation takes a new tag too, and `take` converts the old one.

use bytes::{Bytes, BytesMut};
use tribunal_common::{
    BatchMark, GroupMember, Obs, PartitionState, QuorumRole, Reassignment, Sequence, TopicIdPartition, TransactionState,
};

use super::fields::{Field, choices, structures};

macro_rules! observations {
    ($($tag:literal $Variant:ident { $($field:ident),* })*) => {
        impl Field for Obs {
            fn put(&self, out: &mut BytesMut) {
                match self {
                    $(Obs::$Variant { $($field),* } => {
                        u64::put(&$tag, out);
                        $($field.put(out);)*
                    })*
                    Obs::Client(_) => unreachable!("only brokers are recorded"),
                }
            }

            fn take(from: &mut Bytes) -> Option<Obs> {
                match u64::take(from)? {
                    $($tag => Some(Obs::$Variant { $($field: Field::take(from)?),* }),)*
                    _ => None,
                }
            }
        }
    };
}

observations! {
    1 LogOpened { log, start, kept }
    2 Appended { log, batch, sequence }
    3 DuplicateBatch { partition, base }
    4 Truncated { log, end }
    5 RecordsLost { log, from, records, bytes, why }
    6 LogStart { log, start, emptied }
    7 FolderSetAside { folder, start, end, bytes }
    8 LogDeleted { log }
    9 BatchCleaned { log, batch, first }
    10 LogCleaned { log, from, to }
    11 SegmentRolled { log }
    12 StartRefused { why }
    13 LogDirOffline { why }
    14 LeaderStarted { partition, epoch, end }
    15 FollowerStarted { partition, epoch, leader }
    16 HighWatermark { partition, value, leader }
    17 FollowerTruncated { partition, end }
    18 IsrProposed { partition, size, shrink }
    19 NotEnoughReplicas { partition }
    20 PartitionCommitted { offset, state }
    21 Reassigned { offset, partition, step }
    22 TopicRemoved { offset, topic }
    23 BrokerRegistered { offset, broker, epoch }
    24 BrokerFenced { offset, broker }
    25 BrokerUnfenced { offset, broker }
    26 BrokerUnregistered { offset, broker }
    27 ControlledShutdown { offset, broker }
    28 ControllerActive { epoch }
    29 QuorumRoleChanged { role, epoch, leader }
    30 VoteGranted { epoch, candidate, pre_vote }
    31 QuorumHighWatermark { value }
    32 SnapshotTaken { end, epoch, crc }
    33 SnapshotInstalled { end, epoch, crc }
    34 CoordinatorLoaded { partition, epoch, groups, static_members }
    35 CoordinatorUnloaded { partition, epoch }
    36 GenerationStarted { group, generation, members, end }
    37 OffsetCommitted { group, topic, partition, offset, generation, member, end }
    38 TransactionalOffset { group, topic, partition, offset, producer_id }
    39 TransactionMoved { id, producer, state, partitions }
    40 TransactionWritten { partition, producer, offsets, leader_epoch }
    41 TransactionMarked { partition, producer, coordinator_epoch, committed, offset, leader_epoch }
    42 RecordsDeleted { partition, before, start }
    43 DeletionAcknowledged { partition, epoch, start }
    44 RecordsUnread { log, from, why }
    45 OffsetsExpired { group, topic, members }
    46 GroupExpired { group }
    47 RebalanceStarted { group, generation }
    48 RecoveredFromPoint { log, offset }
}

structures! {
    BatchMark { base, last, epoch, crc }
    GroupMember { id, instance, owned }
    PartitionState { partition, replicas, isr, elr, leader, leader_epoch, partition_epoch, unclean }
    Sequence { producer, epoch, first, last }
    TopicIdPartition { topic, partition }
}

choices! {
    QuorumRole { Candidate, Follower, Leader, Prospective, Resigned, Unattached }
    Reassignment { Cancelled, Completed, Started }
    TransactionState { Initialized, Open, Committing, Aborting, Complete }
}
