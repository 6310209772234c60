//! Asks a run that repeats for what explains its findings: what a healthy run logs too, and where its programs stood.

use std::io::Write;
use std::ops::RangeInclusive;
use std::path::Path;
use std::rc::Rc;

use tribunal_common::Bug;
use tribunal_contract::{NodeId, SortedSet, Span, StableSort};
use tribunal_hosts::{Echo, Inspector, Mark, Moment, Role, Stacks, stacks};
use tribunal_language::Plan;
use tribunal_language::text::one_line;
use tribunal_model::PropertyKind;
use tribunal_reports::{Finding, OutputLine, ReportError};
use tribunal_world::run::{How, Trial};
use tribunal_world::{LogLine, LogSource, LoggedBroker, broker_log};

use super::{DeterministicWorld, Inspection, InspectionError, Ran, Shown, SimulationError, date_of_input, known_bugs};

/// The file of a run's folder with all stacks that were taken.
const STACKS: &str = "stacks.txt";
/// The one with the path of each harmed record.
const PATHS: &str = "paths.jsonl";
/// The seconds after a finding's last step in which an event still belongs to it.
const AFTERMATH: f64 = 1.0;
/// The seconds after which a call of a client library counts as hanging.
const HANGS_AFTER: f64 = 15.0;

pub(super) fn span(seconds: f64) -> Span {
    Span(((seconds * 1e9) as u64).max(1))
}

/// Its time in seconds.
pub(super) fn first_fault(ran: &Ran) -> Option<f64> {
    ran.trial.struck.iter().map(|struck| struck.at.as_secs_f64()).reduce(f64::min)
}

/// From a finding's first step to its first violation.
fn period(finding: &Finding, trial: &Trial) -> RangeInclusive<f64> {
    let violation =
        trial.violations.iter().find(|one| finding.properties.first().is_some_and(|name| name == one.name()));
    let ends = finding.steps.last().map(|step| step.time_s).into_iter().chain(violation.map(|one| one.at as f64 / 1e9));
    finding.steps.first().map_or(0.0, |step| step.time_s)..=ends.fold(0.0, f64::max) + AFTERMATH
}

/// Prints the output of some brokers up to the run's early end, between their faults and what the run has observed of them.
pub(super) fn print_log(output: &[OutputLine], shown: &Shown, how: &How<'_>) -> Result<(), ReportError> {
    let Some(folder) = how.folder.filter(|_| !shown.logs.is_empty()) else { return Ok(()) };
    let mut lines = broker_log(
        folder,
        &Vec::from_iter(shown.logs.iter().map(|id| LoggedBroker::new(*id, false))),
        LogSource::Processes,
    )?;
    let names = Vec::from_iter(shown.logs.iter().map(|id| Role::Broker(NodeId(*id)).to_string()));
    lines.extend(output.iter().filter(|line| names.contains(&line.process)).map(|line| {
        LogLine::new(line.time_s, line.process.clone(), format!("logs: {}", line.text.replace('\t', "    ")))
    }));
    lines.stable_sort_by(|a, b| a.time_s.total_cmp(&b.time_s));
    for line in lines.iter().filter(|line| how.until.is_none_or(|end| line.time_s <= end.as_secs_f64())) {
        let text = if shown.has_output { one_line(line) } else { serde_json::json!(line).to_string() };
        // A closed pipe of ours must not change the verdict.
        _ = writeln!(std::io::stdout(), "{text}");
    }
    Ok(())
}

impl DeterministicWorld {
    /// Runs a plan up to a time. Copies the files of its hosts into a folder, and returns the stacks of its programs, as asked.
    ///
    /// # Errors
    /// If the run fails or ends before that time, or the folder cannot be written.
    pub fn inspect(
        &self,
        plan: &Plan,
        bugs: &[Bug],
        until: Span,
        wants_stacks: bool,
        files: Option<&Path>,
    ) -> Result<String, InspectionError> {
        let mut plan = plan.clone();
        plan.live.serve.date = plan.live.serve.date.or(date_of_input(&plan));
        let wants_stacks = wants_stacks.then_some((|_| true) as fn(&Role) -> bool);
        let inspector = Inspector {
            moment: Some(Moment::EarlyEnd),
            wants_stacks,
            files: files.map(Path::to_owned),
            ..Inspector::default()
        };
        self.inspected(&plan, bugs, Some(until), inspector).map(|all| stacks::full_text(&all))
    }

    fn inspected(
        &self,
        plan: &Plan,
        bugs: &[Bug],
        until: Option<Span>,
        inspector: Inspector,
    ) -> Result<Stacks, InspectionError> {
        let inspection = Inspection { inspector: Rc::new(inspector), ..Inspection::default() };
        let ran = self.again(plan, bugs, until, &inspection);
        if let Some(result) = inspection.inspector.result.get() {
            // The replay is cut short at that moment, so its own error does not count.
            return Ok(result.clone()?);
        }
        ran?;
        Err(InspectionError::EndsEarlier)
    }

    /// Makes a run that prints and stores nothing.
    pub(super) fn again(
        &self,
        plan: &Plan,
        bugs: &[Bug],
        until: Option<Span>,
        inspection: &Inspection,
    ) -> Result<Ran, SimulationError> {
        let how = How { bugs, until, ..How::default() };
        let run = || self.for_probes().run_as_it_is(plan, &how, Echo::Nowhere, inspection, None);
        match run()? {
            // Its checkpoint has not worked, and is gone now.
            Ran { is_void: true, .. } if self.options.shares_starts => run(),
            ran => Ok(ran),
        }
    }

    pub(super) fn explains(&self, how: &How<'_>) -> bool {
        how.folder.is_some() && how.until.is_none() && self.options.explains && !self.options.is_probe
    }

    /// Completes the answer of a run, and stores it.
    pub(super) fn explain(
        &self,
        plan: &Plan,
        how: &How<'_>,
        ran: &mut Ran,
        inspector: &Inspector,
    ) -> Result<(), ReportError> {
        let folder = how.folder.filter(|_| self.explains(how) && ran.repeats);
        let periods = Vec::from_iter(
            ran.trial.answer.findings.iter().chain(&ran.trial.answer.outage).map(|finding| period(finding, &ran.trial)),
        );
        if let Some(end) = periods.iter().map(|period| *period.end()).reduce(f64::max) {
            // A run that has passed is not worth a second one.
            let usual = self.usual_complaints(
                plan,
                how.bugs,
                ran,
                folder.filter(|_| ran.trial.answer.outage.is_none()).map(|_| end),
            );
            let mut told = SortedSet::new();
            let paths = self.add_path(plan, how, ran, &usual).filter(|paths| !paths.is_empty());
            if let Some((folder, paths)) = how.folder.zip(paths) {
                let lines = paths.iter().filter_map(|path| serde_json::to_string(path).ok()).map(|line| line + "\n");
                folder.write_text(PATHS, &String::from_iter(lines))?;
            }
            for (finding, period) in
                ran.trial.answer.findings.iter_mut().chain(&mut ran.trial.answer.outage).zip(&periods)
            {
                ran.events.add_steps(finding, period, &usual, &mut told);
            }
        }
        if let Some(folder) = folder.filter(|_| !ran.trial.answer.findings.is_empty())
            && let text = self.add_stacks(plan, how.bugs, ran, inspector)
            && !text.is_empty()
        {
            folder.write_text(STACKS, &text)?;
        }
        known_bugs::name(&mut ran.trial.answer);
        how.folder.map_or(Ok(()), |folder| folder.write_answer(&ran.trial.answer))
    }

    /// What the hosts have complained of before the first fault, and in a run without faults up to a time.
    fn usual_complaints(&self, plan: &Plan, bugs: &[Bug], ran: &Ran, until: Option<f64>) -> SortedSet<u64> {
        let first_fault = first_fault(ran);
        let mut usual = ran.events.complaints(&(f64::MIN..=first_fault.unwrap_or(0.0).next_down()));
        if let Some((from, to)) = first_fault.zip(until)
            && !ran.events.complaints(&(from..=to)).is_subset(&usual)
        {
            let mut healthy = plan.clone();
            (healthy.faults, healthy.live.outages) = Default::default();
            let healthy = self.again(&healthy, bugs, Some(span(to)), &Inspection::default());
            // A program that fails without faults too has no healthy run.
            let healthy = healthy.into_iter().filter(|run| run.trial.violations.is_empty());
            usual.extend(healthy.flat_map(|run| run.events.complaints(&(f64::MIN..=f64::MAX))));
        }
        usual
    }

    /// Gives the first finding the stacks at the last fault at a place, and at a stall. Returns all of them as text.
    fn add_stacks(&self, plan: &Plan, bugs: &[Bug], ran: &mut Ran, inspector: &Inspector) -> String {
        let marks = inspector.marks.borrow();
        let marked =
            [(Mark::Fault, "at the fault"), (Mark::Stall, "at the end")].into_iter().filter_map(|(wanted, when)| {
                let index = marks.iter().rposition(|(_, mark)| *mark == wanted)?;
                Some((Moment::Marked(index), None, format!("{when} ({:.3} s)", ran.events.seconds(marks[index].0))))
            });
        let has_stalled = ran
            .trial
            .violations
            .iter()
            .any(|one| matches!(one.property.kind(), PropertyKind::Liveness | PropertyKind::Service));
        let blocked = ran
            .trial
            .answer
            .figures
            .as_ref()
            .and_then(|figures| figures.blocked_call.as_ref())
            .filter(|call| has_stalled && call.length_s > HANGS_AFTER);
        let blocked = blocked
            .map(|call| call.start_s + HANGS_AFTER)
            .map(|at| (Moment::EarlyEnd, Some(span(at)), format!("at {at:.3} s")));
        let mut text = String::new();
        for (moment, until, when) in marked.chain(blocked) {
            let is_stall = matches!(moment, Moment::Marked(index) if marks[index].1 == Mark::Stall);
            let taken = ran.at_stall.take_if(|_| is_stall);
            let inspector = Inspector {
                moment: Some(moment),
                wants_stacks: Some(|role| matches!(role, Role::Driver(..))),
                ..Inspector::default()
            };
            match taken.map_or_else(|| self.inspected(plan, bugs, until, inspector), Ok) {
                Ok(all) => {
                    ran.trial.answer.findings[0].stacks.extend(stacks::summary(&all, &when));
                    text += &format!("# Stacks {when}\n\n{}", stacks::full_text(&all));
                }
                Err(_) => ran.trial.notes.push(format!(
                    "there are no stacks {when}, because a replay did not get there; try --check-determinism"
                )),
            }
        }
        text
    }
}
