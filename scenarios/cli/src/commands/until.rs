//! `tribunal replay --until`: the beginning of a run, and the state of the cluster where it stops.

use std::io::IsTerminal;

use tribunal_contract::Span;
use tribunal_reports::cluster::ClusterState;
use tribunal_reports::{ReportError, ReportOptions, RunFolder, RunRecord, write_report};
use tribunal_world::run::{
    Reporter, RunError, RunOptions, RunOutcome, RunRequest, ScenarioOutcome, Summary, Verdict, World, execute,
};

use super::args::{MessageFormat, OutputArgs, ReplayArgs, Until};
use super::output::print_line;
use super::replay_error::ReplayError;
use super::run::all;
use super::wrong::{Wrong, complain, say_error};
use super::{Exit, JsonReporter, TerminalReporter, json, json_reporter};

/// In nanoseconds. It leaves out the last few, which count as the next millisecond because times in files are rounded.
const REST_OF_MILLISECOND: u64 = 999_980;

/// The most by which a stored time is rounded, in seconds.
const ROUNDING_S: f64 = 1e-3;

/// Replays a run as far as `options.until`, or to its end without that.
pub(super) fn replay(args: &ReplayArgs, request: RunRequest, options: &RunOptions, world: &dyn World) -> Exit {
    let output = args.how.output;
    let Some(until) = options.until else { return all(&[request], options, world, output) };
    // Findings and the page cut times to the millisecond, so a time includes the steps that are shown with it.
    let until = match args.until {
        Some(Until::After(span)) if span.0.is_multiple_of(Span::from_millis(1).0) => {
            Span(span.0.saturating_add(REST_OF_MILLISECOND))
        }
        _ => until,
    };
    let inner: Box<dyn Reporter> = match output.message_format {
        MessageFormat::Human => Box::new(TerminalReporter::new(std::io::stdout().is_terminal())),
        MessageFormat::Json => Box::new(JsonReporter::new(std::io::stdout())),
    };
    // Programs end a run when they like, and their world has looked up its end before.
    let asked_time = match args.until {
        Some(Until::After(span)) if !world.starts_programs() => Some(span),
        _ => None,
    };
    let wants_page = options.report;
    let mut reporter = PartReporter { inner, output, until, asked_time, wants_page, shown: Ok(()), refusal: None };
    let options = RunOptions { until: Some(until), report: false, ..options.clone() };
    let summary = execute(&[request], &options, world, &mut reporter);
    if let Some(refusal) = reporter.refusal {
        return complain(&Wrong::usage(refusal), output);
    }
    match summary.and_then(|summary| reporter.shown.map(|()| summary).map_err(RunError::from)) {
        Ok(summary) => exit_of(&summary),
        Err(error) => {
            say_error(error, output);
            Exit::Failed
        }
    }
}

/// Refuses a time of `--until` that is after the end of a run.
pub(super) fn require_before_end(span: Span, run: &RunRecord) -> Result<(), ReplayError> {
    if span.as_secs_f64() > run.end_s + ROUNDING_S {
        Err(ReplayError::AfterEnd { span, end_s: run.end_s })
    } else {
        Ok(())
    }
}

/// A part of a run need not reach what its scenario expects.
fn exit_of(summary: &Summary) -> Exit {
    Exit::of(&Summary { scenarios: Vec::new(), ..summary.clone() })
}

/// Prints the state of the cluster at `until`, or at the end of the run. Returns the time of the state, in seconds.
pub(super) fn print_state(folder: &RunFolder, until: Option<Span>, output: OutputArgs) -> Result<f64, ReportError> {
    // A run with brokers in child processes goes on for a moment while it ends.
    let state = ClusterState::at(folder, until.map_or(f64::INFINITY, Span::as_secs_f64))?;
    match output.message_format {
        MessageFormat::Human => state.lines().iter().for_each(print_line),
        MessageFormat::Json => json::print(&json::Tagged { r#type: "cluster", value: &state }),
    }
    Ok(state.time_s())
}

/// Keeps the folder of a part of a run, and so its page, from saying that the run has passed.
pub(super) fn mark_as_part(folder: &RunFolder) -> Result<(), ReportError> {
    let mut verdict = folder.read_verdict()?;
    if verdict.verdict != "held" {
        return Ok(());
    }
    verdict.verdict = "inconclusive".to_owned();
    verdict.limit = Some(format!("--until has stopped the replay before its end. {NO_VERDICT}"));
    folder.write_verdict(&verdict)
}

/// What a part of a run without a violation has shown.
pub(super) const NO_VERDICT: &str = "No property is violated so far; some are checked only at the end of a run";

/// Reports a violation as usual, and the state of the cluster in place of a pass.
struct PartReporter {
    inner: Box<dyn Reporter>,
    output: OutputArgs,
    until: Span,
    /// The time of `--until`, if the run must last that long.
    asked_time: Option<Span>,
    wants_page: bool,
    shown: Result<(), ReportError>,
    /// Why nothing is shown: the run has ended before `asked_time`.
    refusal: Option<ReplayError>,
}

impl PartReporter {
    fn is_json(&self) -> bool {
        self.output.message_format == MessageFormat::Json
    }

    fn show(&mut self, run: &RunOutcome) -> Result<(), ReportError> {
        let Some(folder) = run.folder.as_deref().map(RunFolder::open).transpose()? else { return Ok(()) };
        if let Some(span) = self.asked_time
            && run.limit.is_none()
            && let Err(refusal) = require_before_end(span, &folder.read_run()?)
        {
            self.refusal = Some(refusal);
            return Ok(());
        }
        mark_as_part(&folder)?;
        let report = self.wants_page.then(|| write_report(&folder, ReportOptions::default())).transpose()?;
        let is_reported = self.is_json() || run.verdict != Verdict::Held;
        if is_reported {
            let verdict = if run.verdict == Verdict::Held { Verdict::Inconclusive } else { run.verdict };
            self.inner.run(&RunOutcome { verdict, report: report.clone(), ..run.clone() });
        }
        let time_s = print_state(&folder, Some(self.until), self.output)?;
        if !is_reported {
            print_line(format!("stopped at {time_s:.3} s. {NO_VERDICT}"));
            report.iter().for_each(|page| print_line(format!("report: {}", page.display())));
        }
        Ok(())
    }
}

impl Reporter for PartReporter {
    fn started(&mut self, runs: u64) {
        if self.is_json() {
            self.inner.started(runs);
        }
    }

    fn wants_answers(&self) -> bool {
        true
    }

    fn run(&mut self, run: &RunOutcome) {
        self.shown = self.show(run);
    }

    fn scenario(&mut self, scenario: &ScenarioOutcome) {
        if self.is_json() && self.refusal.is_none() {
            self.inner.scenario(scenario);
        }
    }

    fn finished(&mut self, summary: &Summary) {
        if self.is_json() && self.refusal.is_none() {
            json_reporter::print_summary_of_part(summary, exit_of(summary));
        }
    }
}
