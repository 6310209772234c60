//! Reruns a failed plan to find a remedy for its first finding.

use std::path::Path;

use tribunal_common::Bug;
use tribunal_explain::remedy;
use tribunal_language::Plan;
use tribunal_reports::words::list;
use tribunal_reports::{KeyFigures, ReportError, RunFolder};

use crate::run::run_caught;
use crate::trial::{EndsAt, How, Trial, World, judge};

/// The most reruns for one run, and the events that they may cost together.
const MOST_RERUNS: u64 = 5;
const MOST_EVENTS: u64 = 4_000_000;

/// Gives the first finding of a failed run a remedy, if a rerun finds one. With planted bugs, the only remedy is to remove them.
pub(crate) fn add(failed: &mut Trial, plan: &Plan, bugs: &[Bug], world: &dyn World) -> Result<(), ReportError> {
    if failed.answer.findings.is_empty() {
        return Ok(());
    }
    let rerun = |plan: &Plan| figures_if_passing(plan, failed, world);
    let sentence = if bugs.is_empty() {
        remedy::find(plan, &failed.answer, most_reruns(failed, world), rerun)?
    } else {
        let planted = list(bugs.iter().map(|bug| bug.id()));
        rerun(plan)?.map(|_| format!("without the planted bug {planted} the same run passes"))
    };
    // The path of a program's record may have given a remedy already. It stays unless a rerun confirms another.
    if sentence.is_some() {
        failed.answer.findings[0].remedy = sentence;
    }
    Ok(())
}

/// Runs a plan without planted bugs. Returns its key figures if it passes, runs to its end, and gets as many faults as `failed` did.
fn figures_if_passing(plan: &Plan, failed: &Trial, world: &dyn World) -> Result<Option<KeyFigures>, ReportError> {
    let injected = |trial: &Trial| trial.struck.iter().filter(|fault| !fault.is_left_out).count();
    let trial = run_caught(world, plan, &How { ends_at: EndsAt::First, answer: true, ..How::default() })?;
    let is_whole = trial.limit.is_none() && injected(&trial) >= injected(failed);
    let passes = judge(&plan.expect, trial.violations)[0].is_empty();
    Ok(if is_whole && passes { trial.answer.figures } else { None })
}

fn most_reruns(failed: &Trial, world: &dyn World) -> usize {
    if world.starts_programs() { 1 } else { (MOST_EVENTS / failed.events.max(1)).clamp(1, MOST_RERUNS) as usize }
}

/// The remedy that this build has found for the first finding of an earlier run with the same trace, whose plan is at `plan_path`.
/// `None` unless that file is in a run folder that has one.
pub(super) fn of_earlier_run(plan_path: &Path, replay: &Trial) -> Option<String> {
    let folder = RunFolder::open(plan_path.parent()?).ok()?;
    if folder.read_verdict().ok()?.tribunal != tribunal_language::build::id() {
        return None;
    }
    let earlier = folder.read_answer().ok()?.findings.into_iter().next()?;
    if earlier.harm == replay.answer.findings.first()?.harm { earlier.remedy } else { None }
}
