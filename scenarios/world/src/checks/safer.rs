//! The notes of a run in which the brokers were safer than Kafka.

use std::collections::BTreeSet;

use tribunal_common::SaferPath;
use tribunal_contract::{Span, Time};

use crate::external::RealCluster;

/// Kafka's default of `log.flush.start.offset.checkpoint.interval.ms`.
const LOG_START_WRITTEN_WITHIN: Span = Span::from_secs(60);

/// What a run knows of the safer paths of its brokers.
#[derive(Default)]
pub(crate) struct SaferNotes {
    /// The paths that simulated brokers have reported.
    pub(crate) taken: BTreeSet<SaferPath>,
    /// The time at which a broker last reported that it acknowledged DeleteRecords.
    pub(crate) last_deletion: Option<Time>,
    stopped_after_deletion: bool,
}

impl SaferNotes {
    /// Takes the end of a replica's process.
    pub(crate) fn stopped(&mut self, at: Time, real: Option<&dyn RealCluster>) {
        let last = self.last_deletion.max(real.and_then(|real| real.last_deletion()));
        self.stopped_after_deletion |= last.is_some_and(|last| at < last + LOG_START_WRITTEN_WITHIN);
    }

    /// One note for each path.
    pub(crate) fn notes(&self, real: Option<&dyn RealCluster>) -> Vec<String> {
        let mut taken = self.taken.clone();
        taken.extend(real.into_iter().flat_map(|real| real.safer_paths()));
        // A broker reports every log start that it restores after a crash: it knows neither the cause nor the age.
        taken.retain(|path| *path != SaferPath::CrashAfterDeletion || self.stopped_after_deletion);
        taken.into_iter().map(|path| path.about().to_owned()).collect()
    }
}
