//! Finds the fewest faults that harm a topic with a user's settings.
//!
//! The machines are those of every other search, but a step is larger: a fault, a recovery or a write, and then all
//! messages and timeouts until the cluster is idle. So the search reaches several faults in seconds. It looks at the records
//! alone, and no election excuses a loss.
//!
//! | for | open |
//! |---|---|
//! | faults, recoveries and writes | `moves.rs` |
//! | the cluster after each of them | `situation.rs`, `settle.rs` |
//! | its logs and roles, and the harm that they show | `view.rs` |
//! | what a move has changed, in words | `effects.rs` |
//! | the situations and moves that need no second look | `explored.rs` |
//! | the order and the limits of the search | `search.rs` |

mod effects;
mod explored;
mod moves;
mod search;
mod settle;
mod situation;
mod view;

pub use moves::{Fault, Move};
pub use search::{Answer, Counterexample, Limits, Sent, Step, Tolerance, tolerance};
pub use tribunal_client::Acks;

/// The settings of a topic and its producer that decide what they tolerate. The default is the usual safe choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The replication factor, from 1 to [`Settings::MOST_REPLICAS`].
    pub replicas: u8,
    /// `min.insync.replicas`.
    pub min_insync: u8,
    /// `unclean.leader.election.enable`.
    pub unclean_elections: bool,
    /// Whether every write is synced to disk.
    pub flushes: bool,
    /// `acks`.
    pub acks: Acks,
    /// Whether the producer is idempotent.
    pub idempotent: bool,
    /// `max.in.flight.requests.per.connection`.
    pub max_in_flight: u8,
    /// `retries`.
    pub retries: u32,
    /// Whether the cluster has eligible leader replicas (KIP-966).
    pub eligible_leaders: bool,
}

impl Settings {
    /// The largest replication factor that a search can have.
    pub const MOST_REPLICAS: u8 = 7;
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            replicas: 3,
            min_insync: 2,
            unclean_elections: false,
            flushes: false,
            acks: Acks::All,
            idempotent: true,
            max_in_flight: 5,
            retries: i32::MAX as u32,
            eligible_leaders: true,
        }
    }
}

/// The harms that the state of one partition can show. `tribunal-explain` has their words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// The leader lacks a record that the producer has reported as written.
    Lost,
    /// A record is committed twice.
    Duplicated,
    /// A record is committed behind one that was sent later.
    Reordered,
    /// The leader has another record, or none, at an offset that consumers could read before.
    OffsetChanged,
    /// No write is acknowledged until a broker returns.
    WritesStop,
}

impl Harm {
    /// In the order of the output.
    pub const ALL: [Harm; 5] = [Harm::Lost, Harm::Duplicated, Harm::Reordered, Harm::OffsetChanged, Harm::WritesStop];
}
