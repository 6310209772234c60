//! Replays of a plan that another build made. Traces may differ between builds, so the failing property is compared.

use serde::Serialize;
use tribunal_common::Bug;
use tribunal_reports::{ReportError, RunFolder};
use tribunal_service::regression::Variations;
use tribunal_world::run::{How, RunRequest, World, judge, run_caught};

use super::args::{MessageFormat, OutputArgs, ReplayArgs};
use super::output::print_line;
use super::{Exit, json, output};
use crate::BUILD;

/// A run of another build, compared with the same plan in this build.
#[derive(Serialize)]
pub(super) struct Comparison {
    made_by: String,
    replayed_by: &'static str,
    same_trace: bool,
    /// The first property that failed in the original run. `None` if none did.
    property: Option<String>,
    fails_again: bool,
}

/// Tells the user if a file is from another build.
pub(super) fn note(made_by: &str, output: OutputArgs) {
    if made_by != BUILD && output.message_format == MessageFormat::Human {
        output::note(format!(
            "note: found by tribunal {made_by}, and this is another build, {BUILD}: the trace may differ"
        ));
    }
}

/// Runs another build's plan, and removes the request's trace hash if this build has another trace. `None` for a plan of this
/// build, and if there is no result to compare with.
pub(super) fn compare(
    args: &ReplayArgs,
    request: &mut RunRequest,
    bugs: &[Bug],
    world: &dyn World,
) -> Result<Option<Comparison>, ReportError> {
    let plan = request.subject.plan();
    let (made_by, property) = if args.what.is_dir() {
        let verdict = RunFolder::open(&args.what)?.read_verdict()?;
        (verdict.tribunal, verdict.violations.into_iter().next().map(|violation| violation.property))
    } else {
        // A signature begins with its property.
        let property = plan.found.as_ref().and_then(|found| found.signature.split(':').next());
        (plan.tribunal.clone(), property.map(str::to_owned))
    };
    note(&made_by, args.how.output);
    if made_by == BUILD || request.recorded.is_none() || args.until.is_some() {
        return Ok(None);
    }
    let trial = run_caught(world, &plan, &How { bugs, ..How::default() })?;
    request.recorded.take_if(|hash| *hash != trial.trace_hash);
    let [violations, ..] = judge(&plan.expect, trial.violations);
    let mut names = violations.iter().map(|violation| violation.property.name());
    let mut fails_again = names.any(|name| Some(name) == property.as_deref());
    if !fails_again && property.is_some() && request.recorded.is_none() && world.starts_programs() {
        let all = Variations::new(&plan, property.clone());
        fails_again = super::variations::vary(request, &all, 1, world, &How { bugs, ..How::default() })?;
    }
    Ok(Some(Comparison { made_by, replayed_by: BUILD, same_trace: request.recorded.is_some(), property, fails_again }))
}

impl Comparison {
    /// Prints the comparison after a replay that ended with `exit`, and returns the command's exit code.
    pub(super) fn conclude(self, exit: Exit, output: OutputArgs) -> Exit {
        if !matches!(exit, Exit::AllHeld | Exit::Violation) {
            return exit;
        }
        let (made_by, trace) = (&self.made_by, if self.same_trace { "the same trace" } else { "another trace" });
        let (exit, line) = match &self.property {
            Some(name) if self.fails_again => (exit, format!("reproduced: {name} fails as in tribunal {made_by}")),
            Some(name) => {
                let exit = if self.same_trace { exit } else { Exit::NotReproduced };
                (exit, format!("not reproduced: {name} failed in tribunal {made_by}, and does not in this build"))
            }
            None if exit == Exit::AllHeld => (exit, format!("no property fails, as in tribunal {made_by}")),
            None => (exit, format!("no property failed in tribunal {made_by}, and one does in this build")),
        };
        match output.message_format {
            MessageFormat::Human => print_line(format!("{line}, with {trace}")),
            MessageFormat::Json => json::print(&json::Tagged { r#type: "other-build", value: self }),
        }
        exit
    }
}
