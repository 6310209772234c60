//! The verdict and the folder of a run that has served a program.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_hosts::files::copy_tree;
use tribunal_language::Plan;
use tribunal_language::command::CommandLine;
use tribunal_model::Property;
use tribunal_reports::{Finding, Outcome, PropertyRecord, ReportError, ReportOptions, RunFolder, write_report};
use tribunal_world::hosted::WORLD_FILE;
use tribunal_world::run;
use tribunal_world::run::{How, RunOutcome, Trial, Violation, findings_text};

use crate::regression::untested;
use crate::run::context::Context;
use crate::verdict::Verdict;

const VIEWPOINT: &str = "a program's sends and polls are read off its requests, so records that it never sent are missing. Clients \
                         with one client id count as one";

/// The result of a [`crate::real_time::LiveRun`].
#[derive(Debug, Default)]
pub struct Conclusion {
    /// What was seen, against what was expected.
    pub verdict: Verdict,
    /// Why the objectives could not be measured, or the scenario was not tested.
    pub inconclusive: Option<String>,
    /// The lines that explain the violations.
    pub findings: String,
    /// The lines that follow the verdict: key figures, the outcomes of the properties, and the report.
    pub summary: Vec<String>,
}

impl Conclusion {
    pub(crate) fn of(context: &Context, mut trial: Trial, how: &How<'_>) -> Conclusion {
        let (scenario, can) = (&context.scenario, context.cluster.capabilities());
        let plan = context.ended.take().unwrap_or_else(|| scenario.plan.clone());
        let requests = context.registry_requests.get();
        let has_happened = |index| {
            trial.struck.iter().any(|struck| struck.fault == index) && !context.without_effect.borrow().contains(&index)
        };
        trial.limit = trial.limit.clone().or_else(|| untested(&scenario.plan, requests, has_happened));
        // Without a scenario file no requests are logged.
        if scenario.places.is_some() && requests == 0 && context.cluster.log().read(<[_]>::is_empty) {
            crate::unconnected::mark(&scenario.plan, &context.given_command.borrow(), &mut trial);
        }
        let (mut run, mut expect) = (RunOutcome::of(&plan, trial, how.bugs), plan.expect.clone());
        for outage in &scenario.live().outages {
            match outage.nth <= requests {
                true => run.faults += 1,
                false => run.notes.push(format!("no registry outage at request {}: there were {requests}", outage.nth)),
            }
        }
        run.untested.add_outages(&plan, requests);
        for kind in expect
            .sometimes
            .extract_if(.., |kind| !(run.reached.contains(kind) || can.observes(*kind) && scenario.shows(*kind)))
        {
            let needs = if scenario.shows(kind) { "the brokers' internals" } else { "a workload" };
            let why = format!("`sometimes` is not checked for `{}`, which needs {needs}", kind.name());
            run.untested.add_expectation(&plan, kind.name(), why.clone());
            run.notes.push(why);
        }
        run.judge_as_only_run();
        if !plan.expect.objectives.all().is_empty() && plan.workloads.is_empty() {
            run.notes.push("objectives leave out the records that your program never sent; a producer [[workload]] counts those too".to_owned());
        }
        let (judged, unjudged, killed) = (scenario.serving.is_checked, scenario.unchecked(), context.cluster.killed());
        // The steps of a folder's findings say more than a cause in one line.
        let verdict = Verdict { judged, unjudged, killed, ..Verdict::of(&run, &expect, how.folder.is_none()) };
        let mut conclusion = Conclusion { verdict, inconclusive: run.limit.clone(), ..Conclusion::default() };
        if let Some((folder, (out, has_report))) = how.folder.zip(context.output.folder.as_ref()) {
            // Tests of one scenario may run at once, and the folder of a failure must outlast the others.
            let has_failed = !conclusion.verdict.holds() || !run.violations.is_empty();
            let name = if has_failed {
                format!("serve-{}", tribunal_host::wall_clock().as_millis())
            } else {
                "serve".to_owned()
            };
            let path = RunFolder::path_of(out, &plan.scenario, plan.seed).with_file_name(name);
            let written =
                conclusion.write((&plan, RunOutcome { folder: Some(path.clone()), ..run }), folder, *has_report);
            match written.and_then(|()| publish(folder, &path)).and_then(|kept| kept.link_latest(out)) {
                Ok(()) if *has_report => {
                    conclusion.summary.push(format!("report: {}", path.join("report.html").display()))
                }
                Ok(()) => conclusion.summary.push(format!("folder: {}", path.display())),
                Err(error) => conclusion
                    .verdict
                    .unstruck
                    .push(format!("the run has no folder: {error}; choose another with --out")),
            }
        }
        conclusion
    }

    /// Completes the folder.
    fn write(
        &mut self,
        (plan, mut run): (&Plan, RunOutcome),
        folder: &RunFolder,
        has_report: bool,
    ) -> Result<(), ReportError> {
        let (mut answer, mut properties) = (folder.read_answer()?, folder.read_properties()?);
        if !self.verdict.violations.is_empty() {
            self.findings = findings_text(&answer, &[], &plan.path);
        }
        self.verdict.unstruck.extend(
            properties
                .iter()
                .filter(|one| one.outcome == Outcome::Excused)
                .map(|one| format!("{} is excused, {}", one.property, one.detail)),
        );
        self.summary.extend(
            answer
                .figures
                .iter()
                .filter(|figures| figures.acknowledged > 0 || figures.lost > Some(0))
                .map(|figures| figures.line()),
        );
        self.summary.extend(tribunal_reports::ExcuseRecord::line(&answer.excused));
        run.notes.push(VIEWPOINT.to_owned());
        run.wall = tribunal_hosts::clock::duration(run.simulated);
        // Other commands judge `must` and `sometimes` over all seeds. Here the one run's folder must show that they failed.
        for detail in self.verdict.missing.iter().cloned() {
            let (property, end) = (Property::Expect, (folder.read_run()?.end_s * 1e9) as i64);
            answer.findings.push(Finding::of_violation(property.name(), &detail, &[]));
            run.violations.push(Violation::new(property, detail.clone(), end));
            run.verdict = run::Verdict::Violated;
            properties.insert(
                0,
                PropertyRecord { property: property.to_string(), outcome: Outcome::Violated, cases: 1, detail },
            );
        }
        let mut record = run.record();
        // The rest of the command line may have passwords.
        record.replay = CommandLine::new("serve").option("--scenario", &plan.path).finish();
        self.summary.push(format!("properties: {}", PropertyRecord::summary(&properties)));
        folder.write_text(WORLD_FILE, Conclusion::WORLD)?;
        folder.write_answer(&answer)?;
        folder.write_properties(&properties)?;
        folder.write_verdict(&record)?;
        has_report.then(|| write_report(folder, ReportOptions::default())).transpose().map(drop)
    }

    /// What the folder of such a run names as its world.
    pub const WORLD: &str = "serve";
}

/// Copies a finished folder to its place, where it appears whole.
fn publish(folder: &RunFolder, path: &Path) -> Result<RunFolder, ReportError> {
    let partial: PathBuf = path.with_extension(std::process::id().to_string());
    let moved = copy_tree(folder.path(), &partial).and_then(|()| {
        if path.join(WORLD_FILE).exists() {
            fs::remove_dir_all(path)?;
        }
        fs::rename(&partial, path)
    });
    moved
        .inspect_err(|_| drop(fs::remove_dir_all(&partial)))
        .map_err(|source| ReportError::Io { path: path.to_owned(), source })?;
    RunFolder::open(path)
}
