//! The plan: a run as a value. Everything is explicit, and nothing is left to draw.
//!
//! [`Plan::generate`] makes it from a scenario and a seed, always in the same way. As a file (`plan.toml`), it is a
//! scenario with every key written out, and it is checked as strictly, so it may be edited by hand.

pub(crate) mod contents;
mod corrected;
mod file;
mod generate;
mod retention;
mod unsimulated;

use tribunal_common::Bug;

pub use contents::{Branch, Plan};
pub use corrected::UnfitScenario;
pub use file::{FORMAT, is_plan};

pub use crate::faults::random_draw::MAX_RANDOM_FAULTS;
pub use crate::stream::Stream;

/// A failure that was found with a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The signature of the failure.
    pub signature: String,
    /// The planted bugs. Without them the plan must hold. It must also hold without a bug that has been fixed since.
    pub bugs: Vec<Bug>,
    /// The trace hash of the run.
    pub trace_hash: u64,
}
