//! `tribunal replay` with a counterexample of the checker.

use std::path::{Path, PathBuf};

use serde::Serialize;
use tribunal_reports::{ReportError, ReportOptions, Role, RunFolder, write_report};
use tribunal_world::{Followed, LogSource, Script, follow_into};

use super::OUT;
use crate::commands::args::{MessageFormat, ReplayArgs};
use crate::commands::output::{line_of, one_line};
use crate::commands::replay_error::ReplayError;
use crate::commands::wrong::{Cause, Wrong, complain, say_error};
use crate::commands::{Exit, broker_log, json, print};

/// The result of a replay, as JSON.
#[derive(Serialize)]
struct ReplayRecord<'r> {
    r#type: &'static str,
    configuration: &'r str,
    result: &'static str,
    events: usize,
    detail: String,
}

/// Follows a counterexample in the kernel. The exit code is a violation if the same property breaks there.
///
/// The run's folder is beside the plan, or at `--out`.
pub(in crate::commands) fn replay(script: &Script, args: &ReplayArgs) -> Exit {
    let output = args.how.output;
    let how = &args.how;
    let twice = how.check_determinism || how.check_refinement;
    if args.seed.is_some() || !how.bugs.is_empty() || twice || !args.drop_faults.is_empty() {
        say_error("the counterexample of a check is replayed as it is: only flags of the output go with it", output);
        return Exit::Usage;
    }
    let out = how.out.clone().unwrap_or_else(|| Path::new(OUT).join(&script.check).join("replay"));
    let path = if args.what.is_dir() { args.what.join("plan.toml") } else { args.what.clone() };
    let (followed, report) = match recorded(script, &out, &path, !how.no_report) {
        Ok(done) => done,
        Err(error) => {
            say_error(error, output);
            return Exit::BadFile;
        }
    };
    if let Err(exit) = print_log(&out, args) {
        return exit;
    }
    let (exit, result, detail) = match &followed {
        Followed::Broke { property, detail, .. } if *property == script.property => {
            (Exit::Violation, "violated", format!("{property}: {detail}"))
        }
        Followed::Broke { property, detail, .. } => {
            (Exit::NotReproduced, "another violation", format!("{property}: {detail}, where {} broke", script.property))
        }
        Followed::Held => (Exit::NotReproduced, "held", format!("{} holds in the kernel", script.property)),
        Followed::Lost { step, why } => (Exit::NotReproduced, "lost", format!("step {step} cannot be followed: {why}")),
    };
    let events = script.length();
    let unit =
        format!("{}{}", if script.steps.is_empty() { "event" } else { "step" }, if events == 1 { "" } else { "s" });
    match output.message_format {
        MessageFormat::Json => {
            json::print(&ReplayRecord { r#type: "replay", configuration: &script.check, result, events, detail });
        }
        MessageFormat::Human => {
            let head = if exit == Exit::Violation { "FAIL" } else { "NOT REPRODUCED" };
            let report = report.map_or_else(String::new, |report| line_of(format!("  report: {}", report.display())));
            print(&format!(
                "{head} {}: {events} {unit} in the kernel\n  {}\n{report}",
                one_line(&script.check),
                one_line(detail)
            ));
        }
    }
    exit
}

/// Serves `--log` from the folder of the replay. An error has been printed, and is the exit code.
fn print_log(out: &Path, args: &ReplayArgs) -> Result<(), Exit> {
    let output = args.how.output;
    let failed = |error: ReportError| {
        say_error(error, output);
        Exit::Failed
    };
    let folder = RunFolder::open(out).map_err(failed)?;
    let nodes = folder.read_run().map_err(failed)?.nodes;
    let brokers = Vec::from_iter(nodes.iter().filter(|node| node.role == Role::Broker).map(|node| node.id));
    if let Some(log) = args.logs.iter().find(|log| !brokers.contains(&log.id)) {
        let error = ReplayError::NoBrokerInCounterexample { id: log.id, brokers };
        return Err(complain(&Wrong::usage(error), output));
    }
    broker_log::print(&folder, LogSource::Counterexample, &args.logs, f64::INFINITY, output).map_err(failed)
}

/// Follows a script into a run's folder, and writes its report on request.
fn recorded(script: &Script, out: &Path, path: &Path, report: bool) -> Result<(Followed, Option<PathBuf>), Cause> {
    let folder = RunFolder::claim(out)?;
    let followed = follow_into(script, &folder, &path.display().to_string())?;
    let drawn = report.then(|| write_report(&folder, ReportOptions::default())).transpose();
    Ok((followed, drawn?))
}
