//! Planted bugs: historical bugs of Kafka. Each is one line at the place that it breaks, and is switched on by its
//! name.
//!
//! They measure the test bed: a hunt without any hint must find each of them. Without the cargo feature `planted-bugs`,
//! every [`planted!`] is the constant `false`.

use crate::{Guard, SaferPath};

crate::named! {
    /// A bug that can be planted. Its id is the first name of its row in the zoo.
    pub enum Bug
    /// The id on the command line.
    by id {
        Kip101 = "KIP-101", "a follower truncates to its own high watermark when the leader changes";
        Kip279 = "KIP-279", "truncation ignores that the leader never had the follower's epoch";
        Kip320Truncation = "KIP-320-truncation", "a stale leader responds to the follower's truncation lookup";
        Kip320Isr = "KIP-320-isr", "a follower that fetches in a stale epoch joins the in-sync replicas";
        Kip360 = "KIP-360", "a leader responds to a repeated batch with an error instead of its offsets";
        Kip447 = "KIP-447", "a coordinator accepts commits from any member in any generation";
        Kip497 = "KIP-497", "the high watermark ignores in-sync replicas whose addition is still pending";
        Kip841 = "KIP-841", "a fenced broker, or one that is shutting down, joins the in-sync replicas";
        Kip848 = "KIP-848", "a partition is assigned before its former owner has revoked it";
        Kip903 = "KIP-903", "a fetch from before a restart brings a broker that has lost records into the in-sync replicas";
        Kip966 = "KIP-966", "a broker that returns after an unclean stop keeps its place among the in-sync replicas";
        Kip996 = "KIP-996", "a voter that hears its leader grants a pre-vote to a voter that was cut off";
        Kafka4529 = "KAFKA-4529", "compaction removes a tombstone before delete.retention.ms has passed";
        Kafka5231 = "KAFKA-5231", "a transaction is aborted after its timeout, but its producer is not fenced";
        Kafka5376 = "KAFKA-5376", "the response to a fetch that had to wait does not name the aborted transactions";
        Kafka7164 = "KAFKA-7164", "a follower that missed an epoch does not truncate if the leader is the same again";
        Kafka8351 = "KAFKA-8351", "compaction forgets at a segment's end which transactions are open, and removes their markers too soon";
        Kafka8500 = "KAFKA-8500", "a static member that joins during a rebalance gets the member id of the member that it replaces";
        Kafka9144 = "KAFKA-9144", "a leader forgets a producer of which it has only markers, and then accepts markers of a replaced coordinator";
        Kafka9491 = "KAFKA-9491", "a follower that discards its log keeps its high watermark";
        Kafka9801 = "KAFKA-9801", "a static member that returns while a generation awaits its assignment does not start a rebalance";
        Kafka10284 = "KAFKA-10284", "the new member id of a static member that returns is not written to the log";
        Kafka10706 = "KAFKA-10706", "an epoch that began at the log end and wrote nothing survives truncation";
        Kafka10778 = "KAFKA-10778", "a log directory stays online after a failed write";
        Kafka13141 = "KAFKA-13141", "the leader records the offset of a fetch that diverges";
        Kafka13194 = "KAFKA-13194", "compaction goes beyond the high watermark";
        Kafka13636 = "KAFKA-13636", "committed offsets expire while their group rebalances";
        Kafka15583 = "KAFKA-15583", "the high watermark advances below min.insync.replicas";
        Kafka17306 = "KAFKA-17306", "a coordinator cannot load a log with a tombstone whose record compaction has removed";
        BareLetter = "bare-letter", "a dead letter lacks the headers that its record had";
        BlockingBackoff = "blocking-backoff", "a listener waits for the next attempt without polling";
        DroppedPoll = "dropped-poll", "a listener that has written a dead letter forgets the other records of the poll";
        DualWrite = "dual-write", "an application writes a business row and its message in two transactions";
        EarlyCommit = "early-commit", "a listener commits past a failed record before its dead letter is acknowledged";
        EarlyOffsets = "early-offsets", "the offsets of a transaction count before the transaction is committed";
        EarlyRetention = "early-retention", "retention also deletes the segments that would expire before its next check";
        EarlyRetry = "early-retry", "a listener of a retry topic does not wait until a record is due";
        EndlessRetry = "endless-retry", "a record goes to a retry topic without the number of its attempts";
        ExtraAttempt = "extra-attempt", "a listener does not count the first attempt at a record";
        ForgottenKeys = "forgotten-keys", "a listener that gets a partition does not know which keys have dead letters";
        KeylessLetter = "keyless-letter", "a dead letter has no key";
        LostProducers = "lost-producers", "a new leader does not know which batches producers have sent to its predecessor";
        NoBackoff = "no-backoff", "a listener takes the milliseconds of its back-off for microseconds";
        OvertakingMessage = "overtaking-message", "after a message has failed, the poller of an outbox sends the next one with its key";
        RacklessSnapshot = "rackless-snapshot", "a broker that loads a snapshot of the metadata forgets the racks of all brokers";
        Redpanda6018 = "redpanda-6018", "a transaction coordinator responds before its record is committed";
        LostTimeout = "lost-timeout", "a new transaction coordinator sets no timer for the open transactions that it has loaded";
        Redpanda5090 = "redpanda-5090", "a newly elected coordinator serves before it has read what its predecessor had committed";
        RegistryEarlyAnswer = "registry-early-answer", "a schema registry responds to a change before it has read it back";
        RegistryIdTwice = "registry-id-twice", "a schema registry takes over a record whose id belongs to another schema";
        RegistryLatestOnly = "registry-latest-only", "a schema registry compares a new schema with the latest version only, whatever the level";
        RegistryStaleCache = "registry-stale-cache", "a schema registry keeps a version that was deleted through another one";
        RegistryStaleLeader = "registry-stale-leader", "a schema registry that takes itself for the leader writes as if nobody else could have written";
        RegistryStaleStart = "registry-stale-start", "a schema registry responds before it has read its topic to the end";
        RegistryVersionReused = "registry-version-reused", "a schema registry gives the number of a deleted version again";
        SwallowedDelivery = "swallowed-delivery", "the delivery callback of an outbox's poller ignores the error";
        SwallowedFailure = "swallowed-failure", "a listener goes on when its dead letter could not be written";
        TwoPollers = "two-pollers", "the poller of an outbox takes no lease, so another one sends the same messages";
        UpdateBeforeSend = "update-before-send", "the poller of an outbox marks messages as sent before it sends them";
        VotePersistence = "vote-persistence", "a vote is sent before it is on disk";
        StaleEligibleLeader = "stale-eligible-leader", "replicas stay eligible to lead when a lower min.insync.replicas lets the ISR commit without them";
    }
}

impl Bug {
    /// The bug with this id, in upper or lower case.
    pub fn from_id(id: &str) -> Option<Bug> {
        Bug::ALL.iter().copied().find(|bug| bug.id().eq_ignore_ascii_case(id))
    }

    /// Whether only the model checker plants it. Scenarios and hunts refuse such a bug.
    pub const fn is_checker_only(self) -> bool {
        matches!(self, Bug::StaleEligibleLeader)
    }

    /// The bugs that scenarios and hunts can plant.
    pub fn of_scenarios() -> impl Iterator<Item = Bug> {
        Bug::ALL.iter().copied().filter(|bug| !bug.is_checker_only())
    }

    const fn bit(self) -> u64 {
        1 << self as u8
    }
}

const _: () = assert!(Bug::ALL.len() <= u64::BITS as usize, "`Bugs` needs a bit for each bug");

/// The bugs planted in one broker, the guards that are switched off, and the weaknesses that it shares with Kafka. They are
/// part of its configuration, so that two runs in one process do not share them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct Bugs {
    planted: u64,
    off: u64,
    /// The safer paths in place of which the broker takes Kafka's.
    skipped: u32,
}

impl Bugs {
    /// No bug: the correct broker.
    pub const NONE: Bugs = Bugs { planted: 0, off: 0, skipped: 0 };

    /// These bugs and one more.
    pub const fn with(self, bug: Bug) -> Bugs {
        Bugs { planted: self.planted | bug.bit(), ..self }
    }

    /// These bugs, and one guard less.
    pub const fn without(self, guard: Guard) -> Bugs {
        Bugs { off: self.off | guard.bit(), ..self }
    }

    /// These bugs, and Kafka's weakness in place of a safer path.
    pub const fn skipping(self, path: SaferPath) -> Bugs {
        Bugs { skipped: self.skipped | path.bit(), ..self }
    }

    /// Whether the broker takes this safer path. Otherwise it does what Kafka does, with or without the feature `planted-bugs`.
    #[inline(always)]
    pub const fn takes(self, path: SaferPath) -> bool {
        self.skipped & path.bit() == 0
    }

    /// Whether `guard` is on. Always true without the feature `planted-bugs`.
    #[inline(always)]
    pub const fn keeps(self, guard: Guard) -> bool {
        !cfg!(feature = "planted-bugs") || self.off & guard.bit() == 0
    }

    /// Whether `bug` is planted. Always false without the feature `planted-bugs`.
    #[inline(always)]
    pub const fn has(self, bug: Bug) -> bool {
        cfg!(feature = "planted-bugs") && self.planted & bug.bit() != 0
    }
}

/// `planted!(bugs, Kip101)`: whether that bug is planted in this broker.
#[macro_export]
macro_rules! planted {
    ($bugs:expr, $bug:ident) => {
        $bugs.has($crate::Bug::$bug)
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_unique_and_ignore_case() {
        for bug in Bug::ALL {
            assert_eq!(Bug::from_id(&bug.id().to_lowercase()), Some(*bug));
            assert_eq!(Bug::from_id(&bug.id().to_uppercase()), Some(*bug));
        }
        assert_eq!(Bug::from_id("KIP-1"), None);
    }

    #[test]
    fn a_bug_is_planted_only_with_the_feature() {
        let bugs = Bugs::NONE.with(Bug::Kip497);
        assert_eq!(bugs.has(Bug::Kip497), cfg!(feature = "planted-bugs"));
        assert!(!bugs.has(Bug::Kip101));
    }
}
