//! The order that the process of a trial gets from its hunt.
//!
//! The process is `tribunal serve --scenario FILE --orders ORDERS`, and `ORDERS` has one order as JSON on each line. An order has
//! only what a user's own `serve` cannot be told, so the other flags and the scenario repeat the trial. It holds no secret.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tribunal_clusters::deterministic::Options;
use tribunal_service::terms::TrialTerms;

/// What a hunt asks of one trial. A key that is left out has its default.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TrialOrder {
    /// The file into which the trial writes what it has observed.
    pub result: PathBuf,
    /// How the trial checks its service, and when it ends early.
    pub terms: TrialTerms,
    /// The folder in which simulated trials share the images of their programs' starts. `None` uses no images.
    pub images: Option<PathBuf>,
    /// Whether a slow app restarts like a process that began earlier, so that its image fits at any time.
    pub has_early_starts: bool,
    /// Whether the simulated trials of this process continue from a checkpoint of the program's start.
    pub shares_start: bool,
    /// Whether other trials run at the same time, so that a checkpoint must not put back the files that the program changes.
    pub runs_beside_others: bool,
}

impl TrialOrder {
    /// The value of `--orders` for a process that reads its orders from standard input.
    pub const STANDARD_INPUT: &str = "-";

    /// Has a deterministic world follow this order.
    pub fn apply_to(&self, options: &mut Options) {
        options.terms = self.terms.clone();
        options.images = self.images.clone();
        options.has_early_starts = self.has_early_starts;
        options.shares_starts = self.shares_start;
        options.runs_beside_others = self.runs_beside_others;
    }
}
