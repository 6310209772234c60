//! What a hunt asks of the checks and the episodes of its trial.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::diagnosis::DeliveryHarm;

/// The part of a trial's order that its run follows. The default is that of a run without a hunt.
///
/// A hunt learns only during a trial that its time is up. It says so by creating a file that is named here.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TrialTerms {
    /// Whether the run waits only briefly for missing records. Its hunt confirms the result with a run that waits in full.
    pub is_brief: bool,
    /// The harms that `--accept` has covered. They must not hide another harm of the trial.
    pub accepted: Vec<DeliveryHarm>,
    /// Once this file exists, the run begins no further episode.
    pub last_episode_file: Option<PathBuf>,
    /// Once this file exists, the run gives up its present episode. The episodes that have ended still count.
    pub abandon_file: Option<PathBuf>,
}

impl TrialTerms {
    /// Whether the hunt has made the present episode the last.
    pub(crate) fn is_last_episode(&self) -> bool {
        self.last_episode_file.as_deref().is_some_and(Path::exists)
    }

    /// Whether the hunt has given up the present episode.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.abandon_file.as_deref().is_some_and(Path::exists)
    }
}
