//! The paths on which this broker is safer than Kafka, as `docs/reference/kafka-compatibility.md` lists them.
//!
//! A broker that predicts Kafka skips those that are optional ([`crate::Bugs::takes`]). A broker tells its world when it takes a
//! path ([`tribunal_contract::Effects::mark`]). A run that predicts Kafka is then inconclusive, and another run gets a note.
//!
//! Some paths are reported in only a part of their situation:
//!
//! - A deposed coordinator is noticed when it learns that it has lost its partition, so not if it crashes first.
//! - An `OffsetFetch` counts if it names the partition. A request for all offsets of a group does not.
//! - A crash counts within a minute of `DeleteRecords`, if the broker restarts and restores a log start from its checkpoint.
//! - A voter that has lost its disk counts when it refuses a vote that Kafka would grant.
//! - An early registration is never reported, because nearly every restart has one.

use core::hash::{Hash, Hasher};

use crate::Fx;

crate::named! {
    /// A path on which this broker avoids a failure of Kafka. Its description is the note of a run that takes it.
    pub enum SaferPath
    /// The first cell of its row in the manual.
    by situation {
        RetryAfterRestart = "An idempotent producer retries after the leader restarted",
            "a producer retried an older batch at a restarted leader: Kafka would not have recognised the duplicate";
        CrashAfterDeletion = "A broker crashes after DeleteRecords",
            "a broker crashed soon after DeleteRecords: in Kafka the deleted records could have returned";
        CorruptBatch = "A stored batch is corrupt",
            "a broker refused to serve a corrupt batch: Kafka would have served it, and its readers would have stalled";
        HighRecoveryPoint = "The recovery point is too high",
            "a broker found damage below its recovery point: Kafka could have started with the damaged log";
        DamagedCheckpoint = "An offset or leader-epoch checkpoint is garbage",
            "a broker rebuilt a damaged checkpoint file: Kafka would have refused to start";
        SegmentGap = "A log has a gap between segments",
            "a broker truncated a log at a gap between segments: Kafka would not have noticed the missing records";
        MarkerKept = "A replica is out of the ISR during compaction",
            "compaction kept a transaction marker while a replica was out of the ISR: Kafka could have removed it before the replica had it";
        ContradictoryOffsets = "Record offsets contradict their batch header",
            "a broker rejected a batch whose record offsets contradict its header: Kafka would have appended it";
        EmptyVoter = "A voter has lost its whole disk",
            "a voter with a new disk refused to vote: in Kafka it would have voted, even for a controller that lacks committed metadata";
        JoinAtDeposed = "A KIP-848 member rejoins at a deposed coordinator",
            "a member rejoined at a deposed coordinator: Kafka could have accepted it and returned stale offsets";
        FencedByDeposed = "A restarted static member reaches a deposed coordinator",
            "a static member reached a deposed coordinator: Kafka could have sent it the fatal `FENCED_INSTANCE_ID`";
        FetchDuringCommit = "OffsetFetch arrives while a commit is being replicated",
            "OffsetFetch waited for a commit that was being replicated: Kafka would have returned the previous offset";
        SecondAssignment = "A group leader times out and assigns again",
            "a group leader sent two assignments for one generation: Kafka would have kept the first, which can leave partitions unread";
        ReplacedBetweenRounds = "A static member is replaced between two cooperative rebalance rounds",
            "a static member was replaced between two cooperative rebalance rounds: Kafka could have left a partition without an owner";
        UpgradeDuringRevocation = "A group upgrades to KIP-848 during a cooperative revocation",
            "a group upgraded to KIP-848 during a cooperative revocation: Kafka could have given a partition two owners";
        RepeatedStaticJoin = "A static KIP-848 member repeats a join whose response was lost",
            "a static KIP-848 member repeated its join: Kafka would have rejected it";
        LateJoin = "A late copy of a KIP-848 join arrives",
            "a KIP-848 join arrived for a member with partitions to revoke: Kafka would have reassigned them, even if the member still read them";
        LateMarker = "A late copy of a marker arrives under `transaction.version` 2",
            "a broker rejected a late copy of a transaction marker: in Kafka it could have ended the next transaction (KAFKA-19446)";
        ReservedEpoch = "A producer starts a transaction with the epoch reserved for fencing",
            "a producer used the epoch that is reserved for fencing: Kafka would have accepted its transaction, and could not have fenced it";
        StalledTransactionLog = "A write to `__transaction_state` stalls",
            "a write to `__transaction_state` timed out: Kafka would have kept the producer waiting for up to the transaction timeout";
        EarlyRegistration = "A broker restarts before its old session has ended",
            "a restarted broker registered early: Kafka would have made it wait for its old session, and for its next heartbeat";
    }
}

const _: () = assert!(SaferPath::ALL.len() <= u32::BITS as usize);

impl SaferPath {
    /// The paths that a broker can skip, because it also has Kafka's.
    pub const OPTIONAL: [SaferPath; 13] = [
        SaferPath::RetryAfterRestart,
        SaferPath::CrashAfterDeletion,
        SaferPath::MarkerKept,
        SaferPath::EmptyVoter,
        SaferPath::JoinAtDeposed,
        SaferPath::FencedByDeposed,
        SaferPath::FetchDuringCommit,
        SaferPath::ReplacedBetweenRounds,
        SaferPath::RepeatedStaticJoin,
        SaferPath::LateJoin,
        SaferPath::LateMarker,
        SaferPath::StalledTransactionLog,
        SaferPath::EarlyRegistration,
    ];

    pub(crate) const fn bit(self) -> u32 {
        1 << self as u8
    }

    /// The path that a broker has reported by this number.
    pub fn from_site(site: u8) -> Option<SaferPath> {
        SaferPath::ALL.get(usize::from(site)).copied()
    }

    /// Tells the world that the broker takes this path.
    #[cold]
    pub fn report(self, fx: &mut impl Fx) {
        fx.mark(self as u8);
    }
}

/// A set of paths. A part without effects keeps one for its caller to report.
///
/// No decision depends on it, so all sets are equal and hash alike: the model checker must not tell states apart by it.
#[derive(Clone, Copy, Debug, Default)]
pub struct SaferPaths(u32);

impl SaferPaths {
    /// Adds a path.
    pub fn add(&mut self, path: SaferPath) {
        self.add_if(path, true);
    }

    /// Adds a path if it `is_taken`.
    #[inline]
    pub fn add_if(&mut self, path: SaferPath, is_taken: bool) {
        self.0 |= u32::from(is_taken) << path as u8;
    }

    /// Adds the paths of another set.
    #[inline]
    pub fn merge(&mut self, other: SaferPaths) {
        self.0 |= other.0;
    }

    /// Reports each path, and empties the set.
    #[inline]
    pub fn report(&mut self, fx: &mut impl Fx) {
        while self.0 != 0 {
            fx.mark(self.0.trailing_zeros() as u8);
            self.0 &= self.0 - 1;
        }
    }
}

impl PartialEq for SaferPaths {
    fn eq(&self, _: &SaferPaths) -> bool {
        true
    }
}

impl Eq for SaferPaths {}

impl Hash for SaferPaths {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
