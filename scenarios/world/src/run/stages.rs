//! One run, as its stages: plan, admit, simulate, judge, explain, store and report.
//!
//! [`Runner::run`] calls them in turn. Interruptions and failed writes are left to [`Recovery`].

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_language::Plan;
use tribunal_reports::{ReportError, ReportOptions, RunFolder, write_report};

use super::error::RunError;
use super::folders::Folders;
use super::outcome::{RunOutcome, Verdict};
use super::recovery::{Recovery, is_cut_short, run_even_in_part};
use super::request::{RunRequest, Subject, scenario_indexes};
use super::turns::Turns;
use super::{Reporter, RunOptions};
use crate::run::remedies;
use crate::trial::cancel::unless_interrupted;
use crate::trial::world::World;
use crate::trial::{How, Trial, has_failure};

/// The number of failed runs of a scenario that get a folder. The others are only reported.
const FOLDERS_OF_A_SCENARIO: u64 = 10;

/// Executes the single runs of one command. Its jobs share it.
pub(super) struct Runner<'r> {
    pub(super) requests: &'r [RunRequest],
    pub(super) options: &'r RunOptions,
    pub(super) recovery: Recovery,
    pub(super) turns: Turns,
    /// Whether the worst run of each scenario must have a page.
    pub(super) wants_worst: bool,
    world: &'r dyn World,
    /// Whether the reporter shows key figures, findings and remedies.
    wants_answers: bool,
    /// Whether the reporter takes a run before its page is written.
    is_ahead_of_pages: bool,
    /// For each request, whether it gets a folder whatever its result.
    is_always_recorded: Vec<bool>,
    /// For each request, whether its verdict is also that of its scenario.
    is_only_run: Vec<bool>,
    /// For each scenario, the number of its failed runs that have asked for a folder.
    failed_runs: Mutex<SortedMap<&'r str, u64>>,
    folders: Folders,
}

/// A run that may begin.
struct Admitted {
    /// The folder of a run that is recorded whatever its result.
    folder: Option<RunFolder>,
}

/// A run that a world has executed, once or several times.
struct Simulated {
    trial: Trial,
    /// The trace hashes of its repeats, which must equal that of `trial`.
    repeated_hashes: Vec<u64>,
    folder: Option<RunFolder>,
    /// Whether an interruption has ended it early.
    is_cut_short: bool,
}

/// A run with its verdict.
struct Judged {
    outcome: RunOutcome,
    /// The trial, if its findings are worth the reruns that a remedy takes.
    to_explain: Option<Trial>,
    folder: Option<RunFolder>,
    is_cut_short: bool,
}

/// A run with its verdict and its remedies.
struct Explained {
    outcome: RunOutcome,
    folder: Option<RunFolder>,
    is_cut_short: bool,
}

/// A run whose folder, if it has one, has everything but its page.
struct Stored {
    outcome: RunOutcome,
    folder: Option<RunFolder>,
    is_cut_short: bool,
}

/// A run that is ready for the reporter.
pub(super) struct Finished {
    pub(super) outcome: RunOutcome,
    /// Whether an interruption has ended it early.
    pub(super) is_cut_short: bool,
    /// No other command writes into the folder while this exists.
    folder: Option<RunFolder>,
    /// Whether `outcome` names a page that is not written yet.
    is_page_due: bool,
}

impl Finished {
    /// The folder whose page is to be written once the reporter has the run.
    pub(super) fn page_due(&self) -> Option<RunFolder> {
        if self.is_page_due { self.folder.clone() } else { None }
    }
}

impl Runner<'_> {
    /// Executes the request with this index. `None` if an earlier run has ended the command, so that this one is not reported.
    pub(super) fn run(&self, index: usize) -> Result<Option<Finished>, RunError> {
        let started = Instant::now();
        let plan = self.requests[index].subject.plan();
        let admitted = self.admit(index, &plan)?;
        let mut simulated = self.simulate(&plan, admitted)?;
        if !self.will_be_reported(index, &plan, &simulated) {
            if let Some(folder) = simulated.folder {
                folder.discard();
            }
            return Ok(None);
        }
        self.record_if_failed(index, &plan, &mut simulated);
        let judged = self.judge(index, &plan, simulated);
        let explained = self.explain(index, &plan, judged)?;
        let stored = self.store(&plan, explained, started);
        Ok(Some(self.report(stored)))
    }

    /// Executes a request again, because its first run had no folder and has turned out to be the worst of its scenario.
    /// Returns the path of its page, or `None` after an interruption or a failed write.
    pub(super) fn repeat_for_page(&self, index: usize) -> Option<PathBuf> {
        let started = Instant::now();
        let plan = self.requests[index].subject.plan();
        let (trial, folder) = self.record(index, &plan)?;
        let judged = self.judge(index, &plan, Simulated::new(trial, Some(folder)));
        let explained = self.recovery.keep_going(self.explain(index, &plan, judged))?;
        let stored = self.store(&plan, explained, started);
        self.write_page(&stored.folder?)
    }

    /// Gives a run its folder, if it gets one whatever its result. Most runs are not worth one, and writing is slow.
    fn admit(&self, index: usize, plan: &Plan) -> Result<Admitted, ReportError> {
        if !self.is_always_recorded[index] {
            return Ok(Admitted { folder: None });
        }
        Ok(Admitted { folder: self.recovery.folder_if_space(self.create_folder(index, plan))? })
    }

    /// Lets the world run the plan. The run is repeated if its determinism is to be checked.
    fn simulate(&self, plan: &Plan, admitted: Admitted) -> Result<Simulated, ReportError> {
        let run_into = |folder: Option<&RunFolder>| self.run_in_world(plan, folder, self.wants_answers);
        let (trial, folder) = self.recovery.simulate_despite_full_disk(self.world, admitted.folder, run_into)?;
        let mut simulated = Simulated::new(trial, folder);
        if self.options.check_determinism && !simulated.is_cut_short {
            let repeat = self.run_in_world(plan, None, false)?;
            simulated.is_cut_short = is_cut_short(&repeat);
            simulated.add_repeat(repeat);
        }
        Ok(simulated)
    }

    /// Whether no earlier run ends the command. If the command fails fast, a failed run cancels the later ones, and waits for the
    /// verdicts of the earlier ones: its recording, its remedy and its page would be wasted after an earlier failure.
    fn will_be_reported(&self, index: usize, plan: &Plan, simulated: &Simulated) -> bool {
        let has_failed = has_failure(&plan.expect, &simulated.trial.violations);
        if has_failed && self.options.fail_fast {
            self.turns.end_with(index);
            return self.turns.await_earlier_runs(index);
        }
        self.turns.decide(index);
        self.turns.is_wanted(index)
    }

    /// Repeats a run into a new folder if it has failed without one.
    fn record_if_failed(&self, index: usize, plan: &Plan, simulated: &mut Simulated) {
        if self.needs_folder(plan, simulated)
            && self.count_towards_folders(index)
            && let Some((recorded, folder)) = self.record(index, plan)
        {
            simulated.add_recording(recorded, folder);
        }
    }

    /// Gives a run its verdict: by what the plan expects, and by whether its trace hash is that of its repeats and of the
    /// run that it replays.
    fn judge(&self, index: usize, plan: &Plan, simulated: Simulated) -> Judged {
        let request = &self.requests[index];
        let mismatch = simulated.hash_mismatch(request.recorded);
        let to_explain = self.wants_remedy(&simulated).then(|| simulated.trial.clone());
        let mut outcome = RunOutcome::of(plan, simulated.trial, &self.options.bugs);
        if let Some((verdict, other_hash)) = mismatch {
            outcome.verdict = verdict;
            outcome.other_hash = Some(other_hash);
        }
        outcome.identical = request.recorded == Some(outcome.trace_hash);
        outcome.of_seed = matches!(request.subject, Subject::Seed(..));
        outcome.path = path_to_replay(&request.subject, simulated.folder.as_ref());
        if let Subject::Seed(scenario, _) = &request.subject {
            outcome.untested.add_undrawn(scenario, plan);
        }
        if self.is_only_run[index] {
            outcome.judge_as_only_run();
        }
        Judged { outcome, to_explain, folder: simulated.folder, is_cut_short: simulated.is_cut_short }
    }

    /// Looks for a remedy of a run's findings, by reruns of changed plans, and updates the answer in the run's folder.
    /// An exact replay takes the remedy of its original.
    fn explain(&self, index: usize, plan: &Plan, judged: Judged) -> Result<Explained, ReportError> {
        let Judged { mut outcome, to_explain, folder, is_cut_short } = judged;
        if let (Some(mut trial), Some(folder)) = (to_explain, &folder) {
            let plan_path = Path::new(self.requests[index].subject.path());
            let known = if outcome.identical { remedies::of_earlier_run(plan_path, &trial) } else { None };
            if known.is_some() {
                trial.answer.findings[0].remedy = known;
            } else {
                unless_interrupted(remedies::add(&mut trial, plan, &self.options.bugs, self.world))?;
            }
            self.recovery.keep_going(folder.write_answer(&trial.answer));
            outcome.answer = trial.answer;
        }
        Ok(Explained { outcome, folder, is_cut_short })
    }

    /// Completes a run's folder with the plan and the verdict. A folder that cannot take them is removed.
    fn store(&self, plan: &Plan, explained: Explained, started: Instant) -> Stored {
        let Explained { mut outcome, folder, is_cut_short } = explained;
        outcome.wall = started.elapsed();
        let Some(folder) = folder else { return Stored { outcome, folder: None, is_cut_short } };
        outcome.folder = Some(folder.path().to_owned());
        let plan_written = folder.write_text("plan.toml", &plan.to_toml());
        if let Err(error) = plan_written.and_then(|()| folder.write_verdict(&outcome.record())) {
            self.recovery.give_up(folder, error);
            outcome.folder = None;
            return Stored { outcome, folder: None, is_cut_short };
        }
        Stored { outcome, folder: Some(folder), is_cut_short }
    }

    /// Gives a run with a folder its page, if the command writes pages. For a reporter that does not wait for pages, the
    /// page is only named here, and written later.
    fn report(&self, stored: Stored) -> Finished {
        let Stored { mut outcome, folder, is_cut_short } = stored;
        let is_page_due = self.options.report && self.is_ahead_of_pages;
        outcome.report = match &folder {
            Some(folder) if is_page_due => Some(folder.path().join("report.html")),
            Some(folder) if self.options.report => self.write_page(folder),
            _ => None,
        };
        Finished { outcome, is_cut_short, folder, is_page_due }
    }
}

impl<'r> Runner<'r> {
    /// A runner for these requests, which works out only what the reporter wants to show.
    pub(super) fn new(
        requests: &'r [RunRequest],
        options: &'r RunOptions,
        world: &'r dyn World,
        reporter: &dyn Reporter,
    ) -> Runner<'r> {
        let wants_worst = reporter.wants_worst() && options.report;
        Runner {
            requests,
            options,
            recovery: Recovery::default(),
            turns: Turns::default(),
            wants_worst,
            world,
            wants_answers: reporter.wants_answers(),
            is_ahead_of_pages: reporter.is_ahead_of_pages(),
            is_always_recorded: always_recorded(requests, world, wants_worst),
            is_only_run: if reporter.gets_all_runs() { only_runs(requests) } else { vec![false; requests.len()] },
            failed_runs: Mutex::default(),
            folders: Folders::new(requests),
        }
    }

    /// Writes the page of a run, and returns its path unless that fails.
    pub(super) fn write_page(&self, folder: &RunFolder) -> Option<PathBuf> {
        self.recovery.keep_going(write_report(folder, ReportOptions::default()))
    }

    /// Whether a whole run has failed without a folder, and files can still be written.
    fn needs_folder(&self, plan: &Plan, simulated: &Simulated) -> bool {
        simulated.folder.is_none()
            && !simulated.is_cut_short
            && has_failure(&plan.expect, &simulated.trial.violations)
            && !self.recovery.has_failed_write()
    }

    /// Counts a failed run, and returns whether its scenario may have one more folder.
    fn count_towards_folders(&self, index: usize) -> bool {
        let mut failed_runs = self.failed_runs.lock().unwrap_or_else(PoisonError::into_inner);
        let count = failed_runs.entry(self.requests[index].subject.scenario()).or_default();
        *count += 1;
        *count <= FOLDERS_OF_A_SCENARIO
    }

    /// A remedy takes reruns, so it is sought only for a whole, recorded run, and for a reporter that shows it.
    fn wants_remedy(&self, simulated: &Simulated) -> bool {
        let answer = &simulated.trial.answer;
        self.wants_answers && simulated.folder.is_some() && answer.figures.is_some() && !answer.findings.is_empty()
    }

    /// Runs a plan again, into a new folder.
    fn record(&self, index: usize, plan: &Plan) -> Option<(Trial, RunFolder)> {
        self.recovery.record_whole(
            || self.create_folder(index, plan),
            |folder| self.run_in_world(plan, Some(folder), self.wants_answers),
        )
    }

    fn run_in_world(&self, plan: &Plan, folder: Option<&RunFolder>, wants_answer: bool) -> Result<Trial, ReportError> {
        let how = How {
            bugs: &self.options.bugs,
            folder,
            refinement: self.options.check_refinement,
            until: self.options.until,
            answer: wants_answer,
            ..How::default()
        };
        run_even_in_part(self.world, plan, &how)
    }

    fn create_folder(&self, index: usize, plan: &Plan) -> Result<RunFolder, ReportError> {
        let folder = self.folders.create(&self.options.out, &self.requests[index].subject, plan)?;
        Ok(if self.options.all_files { folder } else { folder.brief_if_long() })
    }
}

impl Simulated {
    fn new(trial: Trial, folder: Option<RunFolder>) -> Simulated {
        Simulated { is_cut_short: is_cut_short(&trial), trial, repeated_hashes: Vec::new(), folder }
    }

    /// Takes in another run of the same plan.
    fn add_repeat(&mut self, repeat: Trial) {
        self.repeated_hashes.push(repeat.trace_hash);
        self.trial.limit = self.trial.limit.take().or(repeat.limit);
        if repeat.trace_hash != self.trial.trace_hash {
            // The notes of the repeat say where it has left the first run.
            let new_notes = Vec::from_iter(repeat.notes.into_iter().filter(|note| !self.trial.notes.contains(note)));
            self.trial.notes.extend(new_notes);
        }
    }

    /// Takes in a repeat that has written this folder. It knows more about what led to the violations.
    fn add_recording(&mut self, mut recorded: Trial, folder: RunFolder) {
        if recorded.limit.is_none() {
            self.trial.violations = std::mem::take(&mut recorded.violations);
            self.trial.answer = std::mem::take(&mut recorded.answer);
        }
        self.folder = Some(folder);
        self.add_repeat(recorded);
    }

    /// The verdict and the other hash, if the trace hash differs from that of a repeat, or from the `replayed` one.
    fn hash_mismatch(&self, replayed: Option<u64>) -> Option<(Verdict, u64)> {
        // A run that reaches a limit ends at no fixed event.
        if self.trial.limit.is_some() {
            return None;
        }
        let differs = |hash: &u64| *hash != self.trial.trace_hash;
        if let Some(hash) = self.repeated_hashes.iter().copied().find(differs) {
            return Some((Verdict::NotDeterministic, hash));
        }
        replayed.filter(differs).map(|hash| (Verdict::NotReproduced, hash))
    }
}

/// The path that `tribunal replay` takes for a run. A plan that was made from the command line is only in the folder.
fn path_to_replay(subject: &Subject, folder: Option<&RunFolder>) -> String {
    match folder {
        Some(folder) if subject.path().is_empty() => folder.path().display().to_string(),
        _ => subject.path().to_owned(),
    }
}

/// For each request, whether it gets a folder whatever its result. The first run of each scenario does.
/// `wants_worst` says that the command's table has a row for each file, which links to the file's worst run.
fn always_recorded(requests: &[RunRequest], world: &dyn World, wants_worst: bool) -> Vec<bool> {
    // A run in real time cannot be repeated once it has turned out to be the worst.
    if wants_worst && world.runs_in_real_time() {
        return vec![true; requests.len()];
    }
    let mut seen = SortedSet::new();
    let mut is_first = Vec::new();
    for RunRequest { subject, .. } in requests {
        let file = wants_worst.then(|| subject.path());
        is_first.push(seen.insert((subject.scenario(), file)));
    }
    is_first
}

/// For each request, whether no other request is of the same scenario.
fn only_runs(requests: &[RunRequest]) -> Vec<bool> {
    let scenarios = scenario_indexes(requests);
    let mut runs = vec![0; requests.len()];
    for scenario in &scenarios {
        runs[*scenario] += 1;
    }
    scenarios.iter().map(|scenario| runs[*scenario] == 1).collect()
}
