//! Saves a confirmed failure as a scenario, and explains it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempPath;
use tribunal_contract::SortedSet;
use tribunal_hosts::process::{Process, Watchdog};
use tribunal_language::command::CommandLine;
use tribunal_language::{Action, Circumstance};
use tribunal_model::Property;
use tribunal_reports::program_hunt::ConfirmedFailure;
use tribunal_reports::secrets::Secrets;
use tribunal_reports::{RecordPath, RunFolder, Stack};
use tribunal_service::ending::Ending;
use tribunal_service::regression::HEADING;
use tribunal_sim::stable_hash;

use super::portable::Portable;
use super::steps::{consequences, harmed_call};
use crate::fault::{Class, Fault, Position, requests_of};
use crate::meaning::Meaning;
use crate::mistake::Mistake;
use crate::options::Problem;
use crate::requests::Effect;
use crate::runner::Runner;
use crate::trial::{Trial, described_as_met};

/// The exit code of a run with a violation.
const VIOLATED: i32 = 100;
/// The run that explains a finding has this time, even if shrinking has left none.
const EXPLAINS_WITHIN: Duration = Duration::from_secs(60);

pub(super) struct Findings<'f> {
    runner: &'f Runner<'f>,
    portable: Portable<'f>,
}

/// A saved scenario, and what its replay has shown.
struct Saved {
    path: PathBuf,
    /// Whether the file was not there before.
    is_new: bool,
    /// Why the file could not be written, with the scenario.
    unwritten: Option<String>,
    secrets: Secrets,
    replay: String,
    /// `None` in real time, or if the replay was cancelled.
    has_failed: Option<bool>,
    /// The number of faults that have happened in the replay, and its findings.
    faults: u64,
    explained: Vec<tribunal_reports::Finding>,
}

/// What `run` prints of a finding, without the harm and the remedies, which a hunt's record has apart.
fn lines_of_run(found: &tribunal_reports::Finding) -> Vec<String> {
    let lines = found.lines("").into_iter().skip(1).map(|line| line.replacen("  ", "", 1));
    lines.filter(|line| !line.trim_start().starts_with("remedy: ")).collect()
}

impl<'f> Findings<'f> {
    pub(super) fn new(runner: &'f Runner<'f>) -> Findings<'f> {
        Findings { runner, portable: Portable::new(runner) }
    }

    /// Tells of a failure at once. If it cannot be chance, its scenario is saved until the result is dropped, so that it outlasts a
    /// hunt that is killed while it shrinks.
    pub(super) fn announce(&self, trial: &Trial) -> Option<TempPath> {
        let (options, why, mut record) = (self.runner.options, trial.failure()?.1, self.runner.record.lock());
        if record.seen.iter().any(|seen| seen.starts_with(&why)) {
            return None;
        }
        let save = || {
            let (folder, scenario) = (&options.regressions, options.template.without_secrets(&trial.scenario).0);
            let path = folder.join(format!("unshrunk-{:08x}.toml", stable_hash(&scenario) as u32));
            // A file of that name is from a hunt that was killed, and must outlast this one.
            fs::create_dir_all(folder).and_then(|()| tribunal_reports::whole_file::write_new(&path, scenario)).ok()?;
            Some((
                format!("{why}; until it is shrunk, it is in {}", path.display()),
                TempPath::try_from_path(path).ok()?,
            ))
        };
        let (line, saved) = (trial.observed.is_repeatable || trial.proves_loss()).then(save).flatten().unzip();
        record.seen.push(line.unwrap_or(why));
        saved
    }

    /// Adds a finding to the record.
    pub(super) fn add(
        &mut self,
        mistake: &Mistake,
        faults: &[Fault],
        trial: &Trial,
        reproduced: (u32, u32),
    ) -> Result<(), Problem> {
        let is_cut_short = self.runner.shrinks() && self.runner.is_too_late() && faults.len() > 1;
        let mut saved = match self.save_without_search(faults, trial)? {
            Some(saved) => saved,
            None => {
                let scenario = self.portable.search(trial);
                self.save(scenario, faults, trial)?
            }
        };
        let unwritten = saved.unwritten.take();
        let (finding, mut record) =
            (self.finding(mistake, faults, trial, saved, reproduced), self.runner.record.lock());
        record.warnings.extend(is_cut_short.then(|| {
            let help = if self.runner.is_interrupted() { "" } else { "; raise --budget" };
            format!("shrinking has not ended, so {} may have needless faults{help}", finding.scenario)
        }));
        match record.findings.iter_mut().find(|kept| kept.signature == finding.signature) {
            Some(of_earlier_hunt) => *of_earlier_hunt = finding,
            None => record.findings.push(finding),
        }
        unwritten.map_or(Ok(()), |why| Err(Problem::Tool(why)))
    }

    /// Most findings need nothing of this shell that their code does not name, and fail with any seed unless they are races. The replay
    /// that explains one then shows enough, if it fails in the same way.
    fn save_without_search(&self, faults: &[Fault], trial: &Trial) -> Result<Option<Saved>, Problem> {
        let guess = match faults {
            _ if !trial.observed.is_repeatable || self.runner.is_too_late() || self.runner.baseline.has_slow_start => {
                None
            }
            [one] if !matches!(one.class, Class::Background | Class::Delay | Class::Pause) => {
                self.portable.guess(trial, one.position > Position::First)
            }
            _ => None,
        };
        let Some(saved) = guess.map(|guess| self.save(guess, faults, trial)).transpose()? else { return Ok(None) };
        let property = trial.observed.violations.first().map_or(Property::Program.name(), |(name, _)| name);
        let is_same = saved.faults > 0
            && saved.explained.iter().any(|one| one.properties.first().is_some_and(|own| own == property));
        if !is_same && saved.is_new {
            _ = fs::remove_file(&saved.path);
            self.report_of(&saved.path).into_iter().for_each(|report| _ = fs::remove_file(report));
        }
        Ok(is_same.then_some(saved))
    }

    /// Writes the file, and in simulated time replays it.
    fn save(&self, (scenario, seed): (String, u64), faults: &[Fault], trial: &Trial) -> Result<Saved, Problem> {
        let (options, detail) = (self.runner.options, trial.failure().unwrap_or_default().1);
        let (scenario, secrets) = options.template.without_secrets(&scenario);
        let name = match faults {
            [Fault { request: Some(at), position: Position::Fixed, .. }, ..] => {
                match at.effect {
                    Effect::Below(..) => at.effect.family().to_owned(),
                    // The client may have waited, and then knows the outcome.
                    Effect::SlowResponse(_) => format!("{} {}", at.selector.api, at.effect.kind()),
                    _ => format!("{} {}", at.selector.api, at.effect.family()),
                }
            }
            _ => faults.last().map_or("more input", |last| last.kind).to_owned(),
        };
        let hash = stable_hash(&(&scenario, options.subject())) as u32;
        let path = options.regressions.join(format!("{}-{hash:08x}.toml", name.to_lowercase().replace(' ', "-")));
        let replay = if options.is_simulated() {
            self.replay_words(&path, seed).iter().fold(CommandLine::new("replay"), |line, word| line.word(word))
        } else {
            let words = options.serve_flags.iter().fold(CommandLine::new("serve"), |line, flag| line.word(flag));
            let words = words.word("--scenario").path(&path).flag("--", !options.command.is_empty());
            options.command.iter().fold(words, |line, word| line.word(&word.to_string_lossy()))
        };
        let replay = secrets.assignments() + &secrets.hide(&replay.finish());
        let line = |text: &str| text.replace(char::is_control, " ");
        let head = format!("{HEADING} {}: {}\n# {}\n", tribunal_language::build::id(), line(&detail), line(&replay));
        // The name has a hash of the contents, so a file that exists is this finding, perhaps with the user's edits.
        let is_new = !path.exists();
        let mut unwritten = None;
        if is_new {
            let written = fs::create_dir_all(&options.regressions)
                .and_then(|()| tribunal_reports::whole_file::write(&path, head + &scenario));
            unwritten = written.err().map(|error| {
                format!("cannot save {}: {error}; choose other --regressions. It is:\n{scenario}", path.display())
            });
        }
        let mut saved =
            Saved { path, is_new, unwritten, secrets, replay, has_failed: None, faults: 0, explained: Vec::new() };
        if saved.unwritten.is_some() {
            return Ok(saved);
        }
        // A replay builds and starts the program again. Only a hang needs it, for its stacks.
        let is_costly = self.runner.baseline.has_slow_start && !matches!(trial.observed.ending, Ending::Hung(_));
        if !is_costly {
            self.replay(&mut saved, seed)?;
        }
        Ok(saved)
    }

    /// The arguments with which `replay` runs the saved scenario of a simulated finding.
    fn replay_words(&self, path: &Path, seed: u64) -> Vec<String> {
        let flags = self.runner.options.serve_flags.iter().filter(|flag| *flag != "--deterministic").cloned();
        let path = Path::new(if path.starts_with("-") { "." } else { "" }).join(path).display().to_string();
        [path, "--seed".to_owned(), format!("{seed:#x}")].into_iter().chain(flags).collect()
    }

    /// The place of a saved scenario's report beside the hunt's record.
    fn report_of(&self, scenario: &Path) -> Option<PathBuf> {
        let simulated = self.runner.options.template.simulated.as_ref().filter(|own| own.has_report)?;
        Some(ConfirmedFailure::report_in(simulated.record_folder.as_ref()?, scenario))
    }

    /// Runs such a scenario once, which leaves a run folder with a report.
    fn replay(&self, saved: &mut Saved, seed: u64) -> Result<(), Problem> {
        let (runner, began) = (self.runner, Instant::now());
        let Some(simulated) = runner.options.template.simulated.as_ref().filter(|_| !runner.is_interrupted()) else {
            return Ok(());
        };
        let mut replay = Command::new(&runner.options.tribunal);
        replay.args(["replay", "--deterministic", "--first-try"]).args(self.replay_words(&saved.path, seed));
        replay.arg("--out").arg(&simulated.out).args((!simulated.has_report).then_some("--no-report"));
        replay.args(runner.starts.has_checkpoints().then_some("--share-start"));
        replay.envs(saved.secrets.variables.iter().cloned());
        let mut replay = Process::spawn(replay.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()))?;
        let _end = Watchdog::of_process(&replay)?;
        let is_late = || runner.is_interrupted() || runner.is_too_late() && began.elapsed() >= EXPLAINS_WITHIN;
        let has_failed = replay.wait(&is_late, Duration::ZERO).code() == Some(VIOLATED);
        saved.has_failed = (!replay.is_stopping()).then_some(has_failed);
        if let Some(folder) = RunFolder::open(&simulated.out.join("latest")).ok().filter(|_| has_failed) {
            saved.explained = folder.read_answer().unwrap_or_default().findings;
            saved.faults = folder.read_verdict().map_or(0, |verdict| verdict.faults);
            // The next finding replaces the run folder.
            if let Some(copy) = self.report_of(&saved.path) {
                _ = fs::copy(folder.path().join("report.html"), copy);
            }
        }
        Ok(())
    }

    fn finding(
        &self,
        mistake: &Mistake,
        faults: &[Fault],
        trial: &Trial,
        saved: Saved,
        reproduced: (u32, u32),
    ) -> ConfirmedFailure {
        let (run, (kind, detail), secrets) = (&trial.observed, trial.failure().unwrap_or_default(), &saved.secrets);
        let is_service = !self.runner.options.template.scenario.live().apps.is_empty() && run.ending == Ending::Passed;
        let of_verifier = run.diagnosis.output.clone().unwrap_or_default();
        // A replay knows nothing of `--accept`, and explains the first harm.
        let is_first = run
            .diagnosis
            .harms
            .first()
            .is_none_or(|(index, name)| (Some(*index), &**name) == (run.diagnosis.delivery, kind));
        let (next, output) = match saved
            .explained
            .iter()
            .find(|one| is_service && is_first && one.properties.iter().any(|own| own == kind))
        {
            Some(found) => (lines_of_run(found), of_verifier),
            None => {
                let has_place = faults.iter().any(|one| one.at_place.is_some()) && run.diagnosis.path.is_none();
                let at_place = run.survey.steps.iter().filter(|_| has_place).cloned();
                let stacks = saved
                    .explained
                    .iter()
                    .flat_map(|one| one.stacks.iter().flat_map(Stack::lines).chain(one.known_bug.clone()));
                let path = run.diagnosis.path.iter().flat_map(RecordPath::lines);
                let records = self.runner.baseline.records.as_ref().and_then(|healthy| healthy.difference(run));
                let next = harmed_call(&self.runner.baseline.names.owners, run)
                    .into_iter()
                    .chain(at_place)
                    .chain(consequences(run, &requests_of(faults)))
                    .chain(records)
                    .chain(path)
                    .chain(stacks);
                let is_told = is_service && run.diagnosis.output.is_none();
                (
                    next.collect(),
                    if is_told {
                        self.runner.baseline.without_usual_lines(&trial.output)
                    } else {
                        trial.output.clone()
                    },
                )
            }
        };
        ConfirmedFailure {
            signature: mistake.to_string(),
            property: violated_property(trial),
            detail,
            faults: faults.iter().map(|one| described_as_met(one, trial)).collect(),
            reproduced: saved
                .has_failed
                .map_or(reproduced, |has_failed| (reproduced.0 + u32::from(has_failed), reproduced.1 + 1)),
            next: next.iter().map(|line| secrets.hide(line)).collect(),
            output: secrets.hide(&output),
            remedies: remedies(faults, trial).into_iter().chain(acceptance(mistake, faults)).collect(),
            scenario: saved.path.display().to_string(),
            replay: saved.replay,
        }
    }
}

/// `None` if the command has failed or hung, and no record shows why.
fn violated_property(trial: &Trial) -> Option<String> {
    match trial.meaning {
        Some(Meaning::Harm(property)) => Some(property.name().to_owned()),
        _ => trial.observed.violations.first().map(|(name, _)| name.clone()),
    }
}

/// How to accept a record that is dropped after a refused send.
fn acceptance(mistake: &Mistake, faults: &[Fault]) -> Option<String> {
    if !faults.iter().any(Fault::is_refusal) {
        return None;
    }
    let cause = mistake.to_string();
    Some(format!("if such records may be dropped, add --allow {}", shlex::try_quote(&cause).ok()?))
}

/// What the run suggests, and how to rule out what the faults assume.
fn remedies(faults: &[Fault], trial: &Trial) -> Vec<String> {
    let (run, steps) = (&trial.observed, faults.iter().filter(|one| one.request.is_some()).flat_map(|one| &one.steps));
    let at_requests = Vec::from_iter(
        steps.filter_map(|step| if let Action::Request(fault) = &step.untimed.action { Some(fault) } else { None }),
    );
    let has_outage = requests_of(faults).iter().any(|one| one.effect == Effect::RegistryOutage);
    // Every process restarts some day.
    let assumed = faults.iter().flat_map(|one| &one.assumes).filter(|(what, app)| match what {
        Circumstance::Restart => app.as_ref().is_some_and(|app| !run.survey.clients.contains(app)),
        Circumstance::Unavailable => false,
        _ => true,
    });
    let keys = SortedSet::from_iter(assumed).into_iter().map(|(what, app)| {
        let table = app.as_ref().map_or("an [[app]]".to_owned(), |app| format!("the [[app]] {app}"));
        format!("if this cannot happen to your service, add `skip_faults = [{}]` to {table}", what.quoted())
    });
    tribunal_service::remedies::of_run(run, &at_requests, has_outage).into_iter().chain(keys).collect()
}
