//! What a run says when its brokers were safer than Kafka.

use std::collections::BTreeSet;

use tribunal_common::SaferPath;
use tribunal_contract::{Span, Time};
use tribunal_language::command::CommandLine;
use tribunal_language::{Plan, Release};

use crate::capabilities::ON_KAFKA;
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

    /// One sentence for each path that the plan's release of Kafka lacks.
    pub(crate) fn notes(&self, plan: &Plan, real: Option<&dyn RealCluster>) -> Vec<String> {
        let mut taken = self.taken.clone();
        taken.extend(real.into_iter().flat_map(|real| real.safer_paths()));
        // A broker reports every log start that it restores after a crash: it knows neither the cause nor the age.
        taken.retain(|path| *path != SaferPath::CrashAfterDeletion || self.stopped_after_deletion);
        taken.retain(|path| plan.cluster.release().lacks(*path));
        taken.into_iter().map(|path| path.about().to_owned()).collect()
    }
}

/// Why a run with these notes does not predict Kafka, and how to get Kafka's answer. `None` if it does, or is not meant to.
/// The scenario of a run that `is_served` may lack the user's command, so only the options can be given.
pub(crate) fn limit(plan: &Plan, notes: &[String], is_served: bool) -> Option<String> {
    if notes.is_empty() || !plan.cluster.predicts_kafka() {
        return None;
    }
    let world = plan.cluster.stated_release().and_then(Release::world);
    let options = world.map_or(ON_KAFKA.to_owned(), |world| format!("--world {world} --deterministic"));
    let advice = if is_served {
        format!("add {options}")
    } else {
        let command = CommandLine::in_any_world("run").word(&plan.path).option("--seed", &format!("{:#x}", plan.seed));
        format!("run: {} {options}", command.finish())
    };
    Some(format!("{}. For Kafka's answer, {advice}", notes.join("; ")))
}
