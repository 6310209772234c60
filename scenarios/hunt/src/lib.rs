//! Hunts, shrinking and sweeps: work that consists of many runs.
//!
//! The crate takes seeds, a world and optionally scenarios. It returns failures, each with the smallest plan that still
//! fails ([`shrink`]), the record of the hunt, or the comparison of a [`sweep`].
//!
//! A hunt proceeds in rounds of [`ROUND`] seeds. The run of a seed depends only on the seed and on the results of
//! earlier rounds of the same hunt, not on the number of jobs or on time. So the same seeds of the same build give the
//! same runs and the same finds. A budget only decides after which round the hunt ends. A part (`--partition`) learns
//! only from its own seeds.
//!
//! | for | open |
//! |---|---|
//! | the loop of every hunt | `engine.rs` |
//! | the roles and single faults of a library | `space/roles.rs` |
//! | hunts over seeds | `hunter.rs`, `budget.rs`, `catalog.rs`, `pool.rs`, `mutate.rs` |
//! | drawn scenarios | `space/whole.rs`, `space.rs`, `space/shape.rs`, `space/clients.rs`, `space/unrest.rs` |
//! | small scenarios, and faults that are timed by activities | `space/focus.rs`, `space/reactions.rs` |
//! | the same for client libraries and real brokers | `space/themes.rs`, `space/libraries.rs`, `space/episodes.rs`, `space/limits.rs` |
//! | when a failure became inevitable | `shrink/reruns.rs`, `shrink/explanation.rs` |
//! | failures and their signatures | `failure.rs` |
//! | the passes of shrinking | `shrink/passes.rs`, `shrink/ddmin.rs` |
//! | sweeps | `sweep/request.rs` |
//!
//! The crate does not know which world runs its plans.

mod budget;
mod catalog;
mod engine;
mod error;
mod failure;
mod hunter;
mod mutate;
mod pool;
pub mod shrink;
pub mod space;
pub mod sweep;

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

pub use engine::{Search, search};
pub use failure::Failure;
pub(crate) use failure::explained;
pub use hunter::{Hunted, hunt};
use tribunal_common::Bug;
use tribunal_language::Seeds;
use tribunal_model::Property;
use tribunal_reports::hunt::{FailureRecord, HuntRecord};

/// The number of seeds of a round.
pub const ROUND: usize = 32;

/// The settings of a hunt.
#[derive(Clone, Debug)]
pub struct HuntOptions {
    /// The seeds. The budget may end the hunt before all of them are run.
    pub seeds: Seeds,
    /// The part of the seeds: its number, from 1, and the number of parts.
    pub part: (u64, u64),
    /// The time limit of the hunt, in wall-clock time; none for no limit.
    pub budget: Option<Duration>,
    /// The number of runs at a time.
    pub jobs: NonZeroUsize,
    /// The bugs planted in every broker.
    pub bugs: Vec<Bug>,
    /// Properties that fail a run even if its scenario does not name them in `never`.
    pub never: Vec<Property>,
    /// The folder of the failures' folders.
    pub out: PathBuf,
    /// Whether the first failure ends the hunt.
    pub fail_fast: bool,
    /// Whether to run each plan twice and compare the trace hashes.
    pub check_determinism: bool,
}

/// Shows the progress of a hunt to people or programs.
pub trait HuntReporter {
    /// Gets the results after a round, and returns the marks that other shards have reached.
    fn share(&mut self, _record: &HuntRecord) -> Vec<String> {
        Vec::new()
    }

    /// Called after each round. `seeds_done` of `seeds` have been run; `seeds` is none without a number of seeds.
    fn round(&mut self, record: &HuntRecord, seeds_done: u64, seeds: Option<u64>);
    /// Called after each run, with the number of the round's runs that have ended and of all its runs.
    fn run_ended(&mut self, _ended: usize, _runs: usize) {}
    /// Called for each failure with a new signature.
    fn failure(&mut self, failure: &FailureRecord);
    /// Whether the folder of a failure gets a page and charts.
    fn wants_reports(&self) -> bool {
        true
    }
}
