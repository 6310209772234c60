//! What a run says when its brokers were safer than Kafka.

use std::collections::BTreeSet;

use tribunal_common::SaferPath;
use tribunal_contract::{Span, Time};
use tribunal_language::command::CommandLine;
use tribunal_language::{Plan, Release};

use crate::capabilities::ON_KAFKA;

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
    /// Takes the end of a replica's process. `real_deletion` is when real brokers last acknowledged DeleteRecords.
    pub(crate) fn stopped(&mut self, at: Time, real_deletion: Option<Time>) {
        let last = self.last_deletion.max(real_deletion);
        self.stopped_after_deletion |= last.is_some_and(|last| at < last + LOG_START_WRITTEN_WITHIN);
    }

    /// One sentence for each path that the plan's release of Kafka lacks. `of_real_brokers` are the paths that real brokers took.
    pub(crate) fn notes(&self, plan: &Plan, of_real_brokers: Vec<SaferPath>) -> Vec<String> {
        let mut taken = self.taken.clone();
        taken.extend(of_real_brokers);
        // A broker reports every log start that it restores after a crash: it knows neither the cause nor the age.
        taken.retain(|path| *path != SaferPath::CrashAfterDeletion || self.stopped_after_deletion);
        taken.retain(|path| plan.cluster.release().lacks(*path));
        taken.into_iter().map(|path| path.about().to_owned()).collect()
    }
}

/// The message that makes a prediction inconclusive: the `safer_paths` that its brokers took, and how to get Kafka's answer.
/// `None` if they took none, or if the run tests our own broker.
pub(crate) fn why_inconclusive(plan: &Plan, safer_paths: &[String], has_program: bool) -> Option<String> {
    let tests_own_broker = !plan.cluster.predicts_kafka();
    if safer_paths.is_empty() || tests_own_broker {
        return None;
    }
    let options = match plan.cluster.stated_release().and_then(Release::world) {
        Some(world) => format!("--world {world} --deterministic"),
        None => ON_KAFKA.to_owned(),
    };
    // The command of a user's program may be missing from the plan, so only the options can be given.
    let advice = if has_program {
        format!("add {options}")
    } else {
        let command = CommandLine::in_any_world("run").word(&plan.path).option("--seed", &format!("{:#x}", plan.seed));
        format!("run: {} {options}", command.finish())
    };
    Some(format!("{}. For Kafka's answer, {advice}", safer_paths.join("; ")))
}
