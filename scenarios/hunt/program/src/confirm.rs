//! From a failed trial to a finding: repeats, control runs, and the saved scenario.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempPath;
use tribunal_host::lock;
use tribunal_hosts::process::{Process, Watchdog};
use tribunal_hosts::secrets::Secrets;
use tribunal_language::command::CommandLine;
use tribunal_reports::program_hunt::Finding;
use tribunal_reports::{RunFolder, Stack};
use tribunal_service::ending::Ending;
use tribunal_service::regression::HEADING;
use tribunal_sim::stable_hash;

use crate::baseline::flaky;
use crate::explain::{consequences, remedies};
use crate::targets::{Injection, described};
use crate::template::Simulated;
use crate::trial::Trial;
use crate::{Hunter, Problem};

/// The exit code of a run with a violation.
const VIOLATED: i32 = 100;
/// The number of runs of a failure, with the one that found it.
const RUNS: u32 = 5;
/// A failure that has always reproduced is not repeated beyond this time, nor beyond the budget.
const REPEAT_FOR: Duration = Duration::from_secs(30);
/// The run that explains a finding has this time, even if shrinking has left none.
const EXPLAINS_WITHIN: Duration = Duration::from_secs(60);
/// The control runs without faults that each repeat adds that has passed.
const CONTROLS_PER_MISS: u32 = 4;
/// The most faults that a signature names. Only a trial that could not be shrunk has more.
pub(crate) const NAMED: usize = 6;

/// What the duplicates of a failure have in common.
pub(crate) fn signature(kind: &str, schedule: &[Injection]) -> String {
    let faults: Vec<String> =
        schedule.iter().map(|one| format!("{} at {}", one.fault.family(), one.selector.subject())).collect();
    match faults.len() {
        0 => format!("{kind} after more input"),
        1..=NAMED => format!("{kind} after {}", faults.join(" and ")),
        _ => format!("{kind} after a sequence of faults"),
    }
}

/// What is confirmed only once. A violated property says what went wrong, whichever request was hit. An exit code does not.
pub(crate) fn cause(kind: &str, schedule: &[Injection]) -> Cause {
    let subject = |one: &Injection| matches!(kind, "failure" | "hang").then(|| one.selector.subject());
    (kind.to_owned(), schedule.iter().map(|one| (one.fault.family(), subject(one))).collect())
}

/// The kind of a failure, and the family of each fault with its request if that matters.
pub(crate) type Cause = (String, Vec<(&'static str, Option<String>)>);

/// What a finding says about its faults, whichever generator they are from.
pub(crate) struct Blame {
    pub(crate) signature: String,
    pub(crate) cause: Cause,
    /// The words in the name of the saved scenario.
    pub(crate) name: String,
    pub(crate) faults: Vec<(String, String)>,
    pub(crate) steps: Vec<String>,
    pub(crate) remedies: Vec<String>,
}

impl Blame {
    pub(crate) fn of_requests(schedule: &[Injection], trial: &Trial) -> Blame {
        Blame {
            signature: signature(&trial.symptom(), schedule),
            cause: cause(&trial.symptom(), schedule),
            name: schedule
                .first()
                .map_or("more input".to_owned(), |one| format!("{} {}", one.selector.api, one.fault.family())),
            faults: described(schedule),
            steps: consequences(&trial.observed, schedule),
            remedies: remedies(&trial.observed, schedule, trial.failure().unwrap_or_default().0),
        }
    }
}

/// What `run` prints of a finding, without the harm and the remedies, which a hunt's record has apart.
fn lines_of_run(found: &tribunal_reports::Finding) -> Vec<String> {
    let lines = found.lines("").into_iter().skip(1).map(|line| line.replacen("  ", "", 1));
    lines.filter(|line| !line.trim_start().starts_with("remedy: ")).collect()
}

impl Hunter<'_> {
    /// Runs a scenario with these faults at requests, even past the budget. The inner `None` is a trial that did not fail in this way.
    pub(crate) fn fails(
        &self,
        scenario: &str,
        schedule: &[Injection],
        kind: &str,
    ) -> Result<Option<Option<Trial>>, Problem> {
        let trial = self.run(scenario, &|| self.is_too_late())?;
        let is_same = |trial: &Trial| trial.symptom() == kind && self.waiting_excuse(trial, schedule).is_none();
        Ok(trial.map(|trial| Some(trial).filter(is_same)))
    }

    /// Tells of a failure at once, unless one of its kind is confirmed. If it cannot be chance, its scenario is saved until the result
    /// is dropped, so that it outlasts a hunt that is killed while it shrinks.
    pub(crate) fn announce(&self, trial: &Trial) -> Option<TempPath> {
        let (symptom, why, mut state) = (trial.symptom(), trial.failure()?.1, lock(self.state));
        if state.causes.keys().any(|(known, _)| *known == symptom)
            || state.record.seen.iter().any(|seen| seen.starts_with(&why))
        {
            return None;
        }
        let save = || {
            let (folder, scenario) =
                (&self.options.regressions, self.options.template.without_secrets(&trial.scenario).0);
            let path = folder.join(format!("unshrunk-{:08x}.toml", stable_hash(&scenario) as u32));
            fs::create_dir_all(folder).and_then(|()| tribunal_reports::whole_file::write(&path, scenario)).ok()?;
            Some((
                format!("{why}; until it is shrunk, it is in {}", path.display()),
                TempPath::try_from_path(path).ok()?,
            ))
        };
        let (line, saved) = (trial.observed.is_repeatable || trial.proves_loss()).then(save).flatten().unzip();
        state.record.seen.push(line.unwrap_or(why));
        drop(state);
        self.report("shrinking a failure");
        saved
    }

    /// An accepted cause can be recognised only in a shrunk failure.
    pub(crate) fn shrinks(&self) -> bool {
        self.options.shrink || !self.more.accepted.is_empty()
    }

    /// Returns the number of runs that failed, and the number of runs. Ctrl-C leaves them as they are.
    ///
    /// # Errors
    /// If the program also fails without faults.
    pub(crate) fn repeat(&self, failed: &Trial, schedule: &[Injection]) -> Result<(u32, u32), Problem> {
        let (scenario, kind) = (&failed.scenario, &failed.symptom());
        let (started, mut failed, mut runs) = (Instant::now(), 1, 1);
        while runs < RUNS && 2 * (runs - failed) < RUNS {
            let Some(trial) = self.fails(scenario, schedule, kind)? else { break };
            (failed, runs) = (failed + u32::from(trial.is_some()), runs + 1);
            let is_late = |trial: Trial| started.elapsed() + trial.wall > REPEAT_FOR || self.is_over();
            if failed == runs && trial.is_some_and(is_late) {
                break;
            }
        }
        let misses = if 2 * failed > runs { runs - failed } else { 0 };
        for _ in 0..=misses * CONTROLS_PER_MISS {
            if let Some(control) = self.trial(&[], &|| self.is_too_late())?.filter(|trial| trial.failure().is_some()) {
                return Err(flaky(&control));
            }
        }
        Ok((failed, runs))
    }

    /// The arguments with which `replay` runs the saved scenario of a simulated finding.
    fn replay_words(&self, (path, seed): (&Path, u64)) -> Vec<String> {
        let flags = self.options.serve_flags.iter().filter(|flag| *flag != "--deterministic").cloned();
        let path = Path::new(if path.starts_with("-") { "." } else { "" }).join(path).display().to_string();
        [path, "--seed".to_owned(), format!("{seed:#x}")].into_iter().chain(flags).collect()
    }

    /// Runs such a scenario, which leaves a run folder with a report. Returns whether it has failed again, unless it
    /// was cancelled.
    fn record_run(&self, run: (&Path, u64), simulated: &Simulated, secrets: &Secrets) -> Result<Option<bool>, Problem> {
        let mut replay = Command::new(&self.options.tribunal);
        replay.args(["replay", "--deterministic"]).args(self.replay_words(run)).arg("--out").arg(&simulated.out);
        replay.args((!simulated.has_report).then_some("--no-report")).envs(secrets.variables.iter().cloned());
        let mut replay = Process::spawn(replay.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()))?;
        let _end = Watchdog::of_process(&replay)?;
        let began = Instant::now();
        let is_late = || self.is_interrupted() || self.is_too_late() && began.elapsed() >= EXPLAINS_WITHIN;
        let status = replay.wait(&is_late, Duration::ZERO);
        // The next finding replaces the run folder.
        if let Some(folder) =
            simulated.record_folder.as_ref().filter(|_| simulated.has_report && status.code() == Some(VIOLATED))
        {
            _ = fs::copy(simulated.out.join("latest/report.html"), Finding::report_in(folder, run.0));
        }
        Ok((!replay.is_stopping()).then(|| status.code() == Some(VIOLATED)))
    }

    /// Adds a finding to the record, unless another job has confirmed its cause meanwhile. Returns its signature.
    pub(crate) fn add_finding(
        &self,
        blame: Blame,
        scenario: &str,
        trial: &Trial,
        reproduced: (u32, u32),
    ) -> Result<String, Problem> {
        let signature = blame.signature.clone();
        if lock(self.state).causes.insert(blame.cause.clone(), signature.clone()).is_none() {
            let (began, is_cut_short) =
                (Instant::now(), self.shrinks() && self.is_too_late() && blame.faults.len() > 1);
            let finding = self.finding(blame, scenario, trial, reproduced)?;
            lock(self.state).record.warnings.extend(is_cut_short.then(|| {
                format!("shrinking has not ended, so {} may have needless faults; raise --budget", finding.scenario)
            }));
            lock(self.state).saving += began.elapsed();
            let findings = &mut lock(self.state).record.findings;
            match findings.iter_mut().find(|kept| kept.signature == signature) {
                Some(of_earlier_hunt) => *of_earlier_hunt = finding,
                None => findings.push(finding),
            }
        }
        Ok(signature)
    }

    /// Saves a confirmed failure as a scenario, and explains it.
    fn finding(&self, blame: Blame, scenario: &str, trial: &Trial, reproduced: (u32, u32)) -> Result<Finding, Problem> {
        let (options, (kind, detail)) = (self.options, trial.failure().unwrap_or_default());
        let (scenario, seed) = self.to_save(scenario, trial);
        let (scenario, secrets) = options.template.without_secrets(&scenario);
        let name = blame.name.to_lowercase().replace(' ', "-");
        let path = options
            .regressions
            .join(format!("{name}-{:08x}.toml", stable_hash(&(&scenario, options.subject())) as u32));
        let words = options.serve_flags.iter().fold(CommandLine::new("serve"), |line, flag| line.word(flag));
        let words = words.word("--scenario").path(&path).flag("--", !options.command.is_empty());
        let replay = match options.is_simulated() {
            true => {
                self.replay_words((&path, seed)).iter().fold(CommandLine::new("replay"), |line, word| line.word(word))
            }
            false => options.command.iter().fold(words, |line, word| line.word(&word.to_string_lossy())),
        };
        let replay = replay.finish();
        let replay = secrets.assignments() + &secrets.hide(&replay);
        let line = |text: &str| text.replace(char::is_control, " ");
        let head = format!("{HEADING} {}: {}\n# {}\n", tribunal_language::build::id(), line(&detail), line(&replay));
        // The name has a hash of the contents, so a file that exists is this finding, perhaps with the user's edits.
        if !path.exists() {
            let saved = fs::create_dir_all(&options.regressions)
                .and_then(|()| tribunal_reports::whole_file::write(&path, head + &scenario));
            saved.map_err(|error| {
                Problem::Tool(format!(
                    "cannot save {}: {error}; choose other --regressions. It is:\n{scenario}",
                    path.display()
                ))
            })?;
        }
        let again = options
            .template
            .simulated
            .as_ref()
            .map(|simulated| self.record_run((&path, seed), simulated, &secrets))
            .transpose()?
            .flatten();
        let reproduced =
            again.map_or(reproduced, |has_failed| (reproduced.0 + u32::from(has_failed), reproduced.1 + 1));
        let folder = options
            .template
            .simulated
            .as_ref()
            .filter(|_| again == Some(true))
            .and_then(|simulated| RunFolder::open(&simulated.out.join("latest")).ok());
        let explained = folder.and_then(|folder| folder.read_answer().ok()).unwrap_or_default().findings;
        let is_service = !options.template.scenario.live().apps.is_empty() && trial.observed.ending == Ending::Passed;
        let (next, output, remedies) =
            match explained.iter().find(|one| is_service && one.properties.iter().any(|own| own == kind)) {
                Some(found) => {
                    let (diagnosis, remedy) =
                        (&trial.observed.diagnosis, found.remedy.as_ref().and_then(|all| all.strip_prefix("remedy: ")));
                    let others =
                        blame.remedies.into_iter().filter(|one| remedy.is_none() || !diagnosis.remedies.contains(one));
                    let remedies = remedy.map(str::to_owned).into_iter().chain(others).collect();
                    (lines_of_run(found), diagnosis.output.clone().unwrap_or_default(), remedies)
                }
                None => {
                    let stacks = explained
                        .iter()
                        .flat_map(|one| one.stacks.iter().flat_map(Stack::lines).chain(one.known_bug.clone()));
                    (blame.steps.into_iter().chain(stacks).collect(), trial.output.clone(), blame.remedies)
                }
            };
        Ok(Finding {
            signature: blame.signature,
            property: (!trial.observed.violations.is_empty()).then(|| kind.to_owned()),
            detail,
            faults: blame.faults,
            reproduced,
            next: next.iter().map(|line| secrets.hide(line)).collect(),
            output: secrets.hide(&output),
            remedies,
            scenario: path.display().to_string(),
            replay,
        })
    }
}
