//! The exemptions of hunts in a user's program. Times are seconds since the program's start.
//!
//! | Excuse | Cause | Interval | Size |
//! |---|---|---|---|
//! | `long-fault` | A fault holds up the command's work. | From 4.5 s after its start to its end | The exit code of a command that was still waiting |
//! | `lost-member` | A JoinGroup waits 5 s longer than without faults. | Until the lost member's session has ended | The same |
//! | `refused-send` | A send is refused for good, and the service stops or sends it again. | The rest of that trial | The records whose sends have failed |
//! | `recovery` | An episode has faults or further input. | From their end until the service has caught up | A delay beyond `within` of at most [`Recovery::seconds`]. No loss and no duplicate |

use std::fmt;

use tribunal_contract::SortedMap;

use crate::Property::{self, AtLeastOnce, DeliveryChecked, LastValue, OrderPerKey, Verify};

/// A command that ends sooner after a fault has begun has not run into a deadline of its own.
const SHORTEST_DEADLINE: f64 = 4.5;
/// A JoinGroup that takes so much longer than without faults waits for a session, which lasts at least 6 s.
const WAITS_FOR_SESSION: f64 = 5.0;
/// The time that a group gets to rebalance after a session has ended.
const REBALANCES_WITHIN: f64 = 5.0;
/// Work that has not advanced for so long has stood still.
const STANDSTILL: f64 = 3.0;

/// A topic's name or id, and the number of one of its partitions.
pub type Partition = (String, i32);

/// Something that Kafka has done for a program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// It has committed for this group or transactional id.
    Commit(String),
    /// It has returned records.
    Read(Partition),
    /// It has acknowledged records.
    Write(Partition),
}

/// What a fault holds up.
#[derive(Clone, Debug)]
pub enum Held {
    /// Any request, because the fault is in the network or the process.
    Anything,
    /// A consumer's membership in its group.
    Membership,
    /// A Fetch. Fetch sessions hide its partitions.
    Reads,
    /// The work of one request.
    Request(Vec<Work>),
}

/// A command that has exited with an error, in a run without a violation.
#[derive(Clone, Debug)]
pub struct FailedCommand {
    /// The time of its exit.
    pub ended: f64,
    /// Its completed work, in order of time.
    pub progress: Vec<(f64, Work)>,
}

/// A service that has failed a check in a trial whose only fault was a refused send.
#[derive(Clone, Debug, Default)]
pub struct RefusedSend {
    /// The violated properties.
    pub violated: Vec<Property>,
    /// Whether a process has failed, or has exited early.
    pub has_stopped: bool,
    /// Whether the run has reached its time limit.
    pub hangs: bool,

    /// The number of records in failed sends and aborted transactions. `None` if the run was too large to count them.
    pub failed: Option<usize>,
    /// The most inputs that one delivery has lost.
    pub lost: usize,
}

/// What an episode has done to a service, as far as that explains a time without progress afterwards.
#[derive(Clone, Copy, Debug, Default)]
pub struct Recovery {
    /// The length of its longest fault. `None` if it has only input.
    pub longest_fault: Option<f64>,
    /// The number of its further records.
    pub records: u32,
    /// Whether a topic has got more partitions.
    pub adds_partitions: bool,
    /// The time for which no client has then asked for that topic's metadata.
    pub without_metadata: f64,
}

impl Recovery {
    /// The time without progress that the excuse `recovery` allows beyond `within`.
    pub fn seconds(&self) -> f64 {
        /// Kafka's transaction timeout, and the interval at which it is checked. That also covers a session of 45 s.
        const TIMEOUTS: f64 = 70.0;
        /// `metadata.max.age.ms`, after which a client learns of new partitions: Java's default, and the most. Sarama's is 600 s.
        const METADATA_AGE: (f64, f64) = (300.0, 900.0);
        /// A consumer shows no progress within one poll, which may take `max.poll.interval.ms` for `max.poll.records`.
        const POLL: (f64, u32) = (300.0, 500);
        // A back-off that doubles can go on for as long as the fault has lasted.
        let of_faults = self.longest_fault.map_or(0.0, |seconds| seconds.max(TIMEOUTS));
        let of_input = POLL.0 * f64::from(self.records.min(POLL.1)) / f64::from(POLL.1);
        let of_metadata = self.without_metadata.clamp(METADATA_AGE.0, METADATA_AGE.1);
        of_faults.max(of_input) + if self.adds_partitions { of_metadata } else { 0.0 }
    }
}

/// What a service has done about a refused send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reaction {
    /// It has sent the record again, which may change the order.
    SentAgain,
    /// A process has ended.
    Stopped,
}

impl FailedCommand {
    /// The excuse `long-fault` in a sentence, if it applies to a fault with this start and length.
    pub fn long_fault(&self, began: f64, lasts: f64, held: &Held) -> Option<String> {
        let waited = self.ended - began;
        ((SHORTEST_DEADLINE..lasts).contains(&waited) && self.was_waiting(began, held)).then(|| {
            format!(
                "excused by `long-fault`: the command gave up after {waited:.0} s and was still waiting, while the fault \
                 lasted {lasts:.0} s; let it wait longer"
            )
        })
    }

    /// The excuse `lost-member` in a sentence, if it applies to a JoinGroup that was sent at `began`. `healthy` is the longest
    /// time that one takes without faults.
    pub fn lost_member(&self, began: f64, took: f64, session: f64, healthy: f64) -> Option<String> {
        let is_in_time = self.ended - began <= session + healthy + REBALANCES_WITHIN;
        (took > healthy + WAITS_FOR_SESSION && is_in_time && self.was_waiting(began, &Held::Membership)).then(|| {
            format!(
                "excused by `lost-member`: the command gave up when its group had waited {took:.0} s for a lost member; lower \
                 session.timeout.ms or wait longer"
            )
        })
    }

    /// A command that has got what was held up, or has gone on to other records, has failed because of a result.
    /// Steady work on other partitions shows neither.
    fn was_waiting(&self, began: f64, held: &Held) -> bool {
        let mut last = SortedMap::new();
        self.progress.iter().filter(|(at, _)| *at >= began).all(|(at, work)| {
            let resumes = at - last.insert(work, *at).unwrap_or(began) >= STANDSTILL;
            let (is_recent, is_read) = (self.ended - at < STANDSTILL, matches!(work, Work::Read(_)));
            let is_served = match held {
                Held::Anything => false,
                Held::Membership => is_read && (resumes || is_recent),
                Held::Reads => is_read && resumes,
                Held::Request(own) => own.contains(work),
            };
            // A consumer also commits when it is closed after giving up.
            let goes_on = resumes && is_recent && !matches!(work, Work::Commit(_));
            !is_served && !goes_on
        })
    }
}

impl RefusedSend {
    /// The reaction for which the excuse `refused-send` applies. A service that goes on without the record has none.
    pub fn excused(&self) -> Option<Reaction> {
        let shows_gap = |property: &Property| [AtLeastOnce, DeliveryChecked, LastValue, Verify].contains(property);
        let is_explained = self.violated.iter().all(|property| shows_gap(property) || *property == OrderPerKey);
        let has_lost_others = self.failed.is_some_and(|failed| self.lost > failed);
        if !is_explained || has_lost_others {
            return None;
        }
        if self.has_stopped {
            return Some(Reaction::Stopped);
        }
        let has_delivered_all = !self.hangs && !self.violated.iter().any(shows_gap);
        has_delivered_all.then_some(Reaction::SentAgain)
    }
}

impl fmt::Display for Reaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reaction = match self {
            Reaction::SentAgain => "sent the record again",
            Reaction::Stopped => "stopped",
        };
        write!(f, "excused by `refused-send`: the service {reaction}")
    }
}
