//! `tribunal shrink`.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use serde::Serialize;
use tribunal_clusters::deterministic::{DeterministicWorld, ImageFolder};
use tribunal_common::Bug;
use tribunal_hunt::shrink::{Aim, Shrunk, Size, shrink_failure};
use tribunal_language::Plan;
use tribunal_language::command::CommandLine;
use tribunal_reports::secrets::{Secrets, without_passwords};
use tribunal_reports::words::count;
use tribunal_reports::{Answer, ReportOptions, write_report};
use tribunal_service::regression::Variations;
use tribunal_world::run::{GRACE, How, RunError, World, findings_text, run_caught, with_grace};

use super::args::{DEFAULT_OUT, MessageFormat, OutputArgs, distinct};
use super::hunt_args::ShrinkArgs;
use super::output::{note, print_line};
use super::worlds::Chosen;
use super::wrong::{complain, say_error};
use super::{Exit, hunt_text, interrupt, json, print, regressions, select};

/// Shrinks a plan until nothing more can go, or until the user interrupts. Returns the result and its replacements.
pub(super) fn with_progress(
    plan: &Plan,
    bugs: &[Bug],
    aim: Aim,
    max_runs: u64,
    world: &dyn World,
) -> Result<Option<(Shrunk, Vec<String>)>, RunError> {
    let bar = super::progress::spinner();
    let shrunk = shrink_failure(plan, bugs, aim, max_runs, world, &|runs, Size { faults, operations, .. }| {
        let text = format!(
            "shrinking: {} and {} after {}",
            count(faults, "fault"),
            count(operations, "operation"),
            count(runs, "run")
        );
        bar.set_message(text + "; Ctrl-C saves this plan");
        bar.tick();
        if interrupt::has_come() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    bar.finish_and_clear();
    if let percent @ 1.. = DeterministicWorld::skipped_percent() {
        note(format!("checkpoints replaced {percent}% of the brokers' work while shrinking"));
    }
    Ok(shrunk?.map(|shrunk| {
        let replacements = shrunk.replacements(plan);
        (shrunk, replacements)
    }))
}

/// Saves a regression. The error has the plan, so that a full disk does not lose it.
pub(super) fn save(shrunk: &Shrunk, folder: &Path, notes: &[String]) -> Result<PathBuf, RunError> {
    shrunk.save_with_notes(folder, notes).map_err(|error| {
        let (folder, plan) = (folder.display(), without_passwords(&shrunk.plan.to_toml()));
        RunError::new(UnsavedPlan { folder: folder.to_string(), source: error, plan: plan.to_string() })
    })
}

/// The findings of a shrunk plan.
pub(super) fn findings(shrunk: &Shrunk, bugs: &[Bug], world: &dyn World) -> String {
    let how = How { bugs, explain: true, answer: true, ..How::default() };
    let trial = run_caught(world, &shrunk.plan, &how).unwrap_or_default();
    findings_text(&trial.answer, std::slice::from_ref(&shrunk.violation), "")
}

/// Reruns a shrunk failure, writes its report into `shrunk` below `out`, and prints when it became inevitable.
pub(super) fn explain(
    shrunk: &Shrunk,
    bugs: &[Bug],
    max_runs: u64,
    out: &Path,
    world: &dyn World,
    output: OutputArgs,
) -> Result<(), RunError> {
    #[derive(Serialize)]
    struct Explained {
        report: String,
        #[serde(flatten)]
        answer: Answer,
    }
    let folder =
        with_grace(GRACE, || shrunk.explain(bugs, max_runs, &out.join("shrunk"), world, &interrupt::has_come))?;
    let (answer, report) =
        (folder.read_answer()?, write_report(&folder, ReportOptions::default())?.display().to_string());
    if answer.reruns.is_empty() && !interrupt::has_come() {
        note("no reruns show when it became inevitable: a run has too many events, or too few of --max-runs are left");
    }
    match output.message_format {
        MessageFormat::Human => {
            print(&findings_text(&answer, std::slice::from_ref(&shrunk.violation), ""));
            print_line(format!("  report: {report}"));
        }
        MessageFormat::Json => json::print(&json::Tagged { r#type: "explained", value: &Explained { report, answer } }),
    }
    Ok(())
}

/// Shrinks a failing run, and saves it as a regression.
pub(super) fn shrink(args: &ShrinkArgs, chosen: &Chosen<'_>) -> Exit {
    let output = args.output;
    let world = chosen.world();
    let (mut request, recorded) = match select::replay(&args.what, args.seed)
        .and_then(|(request, bugs)| chosen.admit(args.client.applied_to(request), bugs, &args.what))
    {
        Ok(chosen) => chosen,
        Err(wrong) => return complain(&wrong, output),
    };
    let bugs = if args.bugs.is_empty() { recorded } else { distinct(&args.bugs) };
    let plan = request.subject.plan();
    if let Err(why) = chosen.install(&[]) {
        say_error(why, output);
        return Exit::Failed;
    }
    let images = chosen.deterministic().and_then(|_| ImageFolder::new());
    let from_images = chosen
        .deterministic()
        .map(|own| own.with(|options| options.images = images.as_ref().map(|folder| folder.path().into())));
    let world = from_images.as_ref().map_or(world, |own| own as &dyn World);
    let shrink = |plan: &Plan| with_progress(plan, &bugs, Aim::Headline, args.max_runs, world);
    let mut shrunk = shrink(&plan);
    if let (Ok(None), Some(all)) =
        (&shrunk, Variations::of_saved(&plan).filter(|all| world.starts_programs() && all.count() > 1))
    {
        shrunk = match super::variations::vary(&mut request, &all, 1, world, &How { bugs: &bugs, ..How::default() }) {
            Ok(true) => shrink(&request.subject.plan()),
            other => other.map(|_| None).map_err(RunError::from),
        };
    }
    let (shrunk, replacements) = match shrunk {
        Ok(Some(result)) => result,
        Ok(None) => {
            say_error("the run passes: there is nothing to shrink", output);
            return Exit::NotReproduced;
        }
        Err(error) => {
            say_error(error, output);
            return Exit::Failed;
        }
    };
    let out = regressions::folder(args.out.as_deref());
    let path = match save(&shrunk, &out, &replacements) {
        Ok(path) => path,
        Err(error) => {
            say_error(error, output);
            return Exit::Failed;
        }
    };
    let record = shrunk.record(&path);
    // The regression is saved, so a folder that cannot be written ends nothing.
    let explained = || {
        world.can_branch()
            && explain(&shrunk, &bugs, args.max_runs, Path::new(DEFAULT_OUT), world, output)
                .map_err(|error| note(format!("no report: {error}")))
                .is_ok()
    };
    match output.message_format {
        MessageFormat::Human => {
            print(&(hunt_text::shrunk(&record) + &super::terminal::notes(&replacements)));
            if !explained() {
                print(&findings(&shrunk, &bugs, world));
            }
            let passwords = Secrets::remove(&shrunk.plan.to_toml()).1.assignments();
            print_line(format!("  replay: {passwords}{}", CommandLine::new("replay").path(&path).finish()));
            if bugs.is_empty() && plan.found.is_none() && Path::new(&plan.path).is_file() {
                let command = CommandLine::new("run").path(&path).word("--settings-from").path(Path::new(&plan.path));
                print_line(format!("  after a fix: {}", command.finish()));
            }
            if interrupt::has_come() {
                print_line(format!("interrupted; to continue: {}", CommandLine::new("shrink").path(&path).finish()));
            }
        }
        MessageFormat::Json => {
            // Programs take the last line for the result.
            explained();
            json::print(&hunt_text::ShrunkLine::of(&record, &replacements));
        }
    }
    // The shrunk run fails, as the original does.
    Exit::Violation
}

/// A shrunk plan that cannot be saved. The message has its text, so that the work is not lost.
#[derive(Debug, thiserror::Error)]
#[error("cannot save into {folder}: {source}; choose other --regressions. The plan is:\n{plan}")]
struct UnsavedPlan {
    folder: String,
    source: std::io::Error,
    plan: String,
}
