//! Guards: the comparisons of epochs and versions, and the checks of fencing, by which a machine tells what is out of date.
//!
//! `tribunal bench guards` switches each of them off and lets the checker search. If no configuration then has another
//! number of states, nothing exercises the guard.

crate::named! {
    /// A guard.
    pub enum Guard
    /// The name in the list.
    by name {
        OldVoterRequest = "quorum-request-of-old-epoch", "a voter refuses Vote, BeginQuorumEpoch and EndQuorumEpoch of an earlier epoch";
        OldQuorumFetch = "quorum-fetch-of-old-epoch", "a quorum leader refuses a fetch of an earlier epoch";
        NewQuorumFetch = "quorum-fetch-of-new-epoch", "a quorum leader refuses a fetch of a later epoch";
        OldQuorumAnswer = "quorum-answer-of-old-epoch", "a voter ignores the answer to a fetch of an earlier epoch";
        OldVote = "quorum-vote-of-old-epoch", "a candidate ignores a vote of an earlier epoch";
        VoterLogs = "quorum-log-comparison", "a voter refuses a candidate whose log is behind its own";
        CommitInOwnEpoch = "quorum-commit-in-own-epoch", "a quorum leader commits nothing until a majority has a record of its epoch";
        SnapshotOfOldEpoch = "quorum-snapshot-of-old-epoch", "a voter ignores a piece of a snapshot that it began to fetch in an earlier epoch";
        OldFetch = "fetch-of-old-epoch", "a leader refuses a fetch of an earlier leader epoch";
        NewFetch = "fetch-of-new-epoch", "a leader refuses a fetch of a later leader epoch";
        FetchOfOldBroker = "fetch-of-old-broker", "a leader does not count a fetch of a broker's earlier registration (KIP-903)";
        OvertakenFetch = "fetch-behind-newer-broker", "a leader does not count a fetch after one of a later registration";
        ProduceOfOldEpoch = "produce-of-old-epoch", "a leader fails the writes that wait since an earlier leader epoch";
        OldPartitionState = "metadata-of-old-version", "a replica ignores metadata whose partition epoch it has reached";
        AnswerOfOldLeader = "answer-of-old-leader", "a follower ignores an answer of a broker that it follows no more";
        AnswerOfOldEpoch = "answer-of-old-epoch", "a follower ignores an answer to a request of an earlier leader epoch";
        AnswerForOldEnd = "answer-for-old-end", "a follower ignores an answer to a request that began elsewhere in its log";
        AnswerInOldPhase = "answer-in-old-phase", "a follower ignores an answer that it waits for no more";
        OneIsrChange = "one-isr-change-at-a-time", "a leader proposes no ISR while a proposal is pending";
        IsrFromHighWatermark = "isr-from-high-watermark", "a follower joins the ISR once it has reached the high watermark";
        IsrFromEpochStart = "isr-from-epoch-start", "a follower joins the ISR once it has reached the start of the leader epoch";
        IsrWithFenced = "isr-with-fenced-broker", "a leader proposes no broker that is fenced or shutting down (KIP-841)";
        IsrWithOldBroker = "isr-with-old-broker", "a leader proposes no broker for a fetch of another registration (KIP-903)";
        IsrOfOldEpoch = "isr-of-old-epoch", "a leader ignores the controller's answer about an earlier leader epoch";
        IsrOfOldVersion = "isr-of-old-version", "a leader ignores the controller's answer about an earlier partition epoch";
        AlterOfOldBroker = "alter-partition-of-old-broker", "the controller refuses requests of a broker's earlier registration";
        AlterOfOldLeader = "alter-partition-of-old-leader", "the controller refuses AlterPartition of an earlier leader epoch";
        AlterOfOldVersion = "alter-partition-of-old-version", "the controller refuses AlterPartition of an earlier partition epoch";
        AlterOfNewVersion = "alter-partition-of-new-version", "the controller refuses AlterPartition of a later leader or partition epoch";
        AlterWithFenced = "alter-partition-with-fenced-broker", "the controller refuses an ISR with a broker that is fenced or shutting down (KIP-841)";
        AlterWithOldBroker = "alter-partition-with-old-broker", "the controller refuses an ISR with a broker's earlier registration (KIP-903)";
        HeartbeatOfOldBroker = "heartbeat-of-old-broker", "the controller refuses heartbeats of a broker's earlier registration (KIP-631)";
        SecondProcess = "registration-beside-a-session", "the controller registers no new process of a broker while the old one has a session (KIP-631)";
    }
}

impl Guard {
    /// Whether the guard is in the controller quorum. The others are in replicas and the controller.
    pub const fn is_of_quorum(self) -> bool {
        (self as u8) < Guard::OldFetch as u8
    }

    pub(crate) const fn bit(self) -> u64 {
        1 << self as u8
    }
}

/// `guard!(bugs, OldFetch)`: whether that guard is on. It always is, unless a measurement has switched it off.
#[macro_export]
macro_rules! guard {
    ($bugs:expr, $guard:ident) => {
        $bugs.keeps($crate::Guard::$guard)
    };
}
