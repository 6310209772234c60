//! One trial: `tribunal serve --scenario FILE -- COMMAND` as a child process, as a user would run the saved file.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tribunal_model::ProgramProperty;
use tribunal_reports::program_hunt::Attempt;

use super::excuses::send_errors;
use super::faults::Fault;
use super::observed::{Ending, Observed};
use super::targets::Injection;
use super::{Options, Problem};
use crate::excerpt::{SEARCHED, complaints_of, end_of, excerpt_of};
use crate::process::{Process, Watchdog, scratch};
use crate::service::diagnosis::Absence;
use crate::service::episodes::stop_file;
use crate::service::sequence::Steps;

/// The time that a cancelled trial has to clean up.
const STOPS_WITHIN: Duration = Duration::from_secs(3);
/// The number of bytes that are kept of the end of an output.
const TAIL: u64 = 8 << 10;
/// What a symptom adds to its property if no output is lost.
pub(super) const LATE: &str = " (late)";
pub(super) const STALLED: &str = " (stalled)";
/// What it has before the number of a later delivery.
pub(super) const OF_DELIVERY: &str = " of delivery ";

#[derive(Clone)]
pub(super) struct Trial {
    /// The text of its scenario, without the faults of a sequence.
    pub(super) scenario: String,
    pub(super) observed: Observed,
    /// The part of the program's output, or of its verifier's, that tells of a failure.
    pub(super) output: String,
    /// The lines of the whole output that may report a refused send.
    pub(super) send_errors: Vec<String>,
    /// The time of the whole trial.
    pub(super) wall: Duration,
}

/// How a trial goes through its faults.
#[derive(Clone, Copy)]
pub(super) enum Course<'c> {
    /// As its scenario says.
    Whole,
    /// Once this holds, the present episode is its last.
    EpisodesUntil(&'c dyn Fn() -> bool),
    Sequence(&'c Steps),
}

impl Trial {
    /// Runs the program under a scenario. `None` if it was cancelled.
    pub(super) fn run(
        options: &Options,
        starts: &super::starts::Starts,
        scenario: &str,
        course: Course<'_>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<Trial>, Problem> {
        let started = Instant::now();
        let (folder, _removal) = scratch().map_err(Problem::Tool)?;
        let [file, result, output, log] =
            ["scenario.toml", "observed.json", "output", "log"].map(|name| folder.path().join(name));
        fs::write(&file, scenario)?;
        let mut serve = Command::new(&options.tribunal);
        serve.arg("serve").args(&options.serve_flags).arg("--scenario").arg(file).arg("--observed").arg(&result);
        if let Course::Sequence(steps) = course {
            let file = folder.path().join("sequence.json");
            fs::write(&file, serde_json::to_vec(steps).map_err(io::Error::from)?)?;
            serve.arg("--sequence").arg(file);
        }
        starts.add_flags(&mut serve, course);
        // A killed program cannot remove its temporary files.
        serve.arg("--").args(options.command.iter().filter(|_| !options.is_simulated())).env("TMPDIR", folder.path());
        let mut serve =
            Process::spawn(serve.stdin(Stdio::null()).stdout(File::create(&output)?).stderr(File::create(&log)?))?;
        // A trial in real time notices the death of its hunt itself.
        let _end = options.is_simulated().then(|| Watchdog::of_process(&serve)).transpose()?;
        let stop = stop_file(folder.path(), serve.id());
        let must_stop = || {
            let is_last = matches!(course, Course::EpisodesUntil(is_over) if is_over());
            is_cancelled() || is_last && fs::write(&stop, "").is_err()
        };
        let status = serve.wait(&must_stop, STOPS_WITHIN);
        if serve.is_stopping() {
            return Ok(None);
        }
        let mut observed: Observed =
            fs::read(result).ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default();
        observed.violations.iter_mut().for_each(|(_, why)| *why = options.template.hide(why));
        match observed.ending {
            Ending::NotStarted(why) => Err(Problem::Usage(why)),
            Ending::Aborted => {
                let why = format!("the trial's cluster has failed:{}", quoted(&tail(&log)?));
                let is_usage = status.code() == Some(2);
                Err(if is_usage { Problem::Usage(why) } else { Problem::Tool(why) })
            }
            _ => {
                let send_errors = send_errors(&end_of(&output, SEARCHED)?);
                let mut output = match &observed.diagnosis.output {
                    Some(of_verifier) => of_verifier.clone(),
                    None if observed.ending == Ending::Passed && !observed.requests.is_empty() => {
                        complaints_of(&output)?
                    }
                    None => excerpt_of(&output)?,
                };
                // The warnings of `serve` about a program's TLS and SASL settings say what to change.
                output.extend(
                    tail(&log)?.lines().filter(|line| line.contains(" refused a ")).flat_map(|line| ["\n", line]),
                );
                drop((serve, folder));
                Ok(Some(Trial {
                    scenario: scenario.to_owned(),
                    observed,
                    output,
                    send_errors,
                    wall: started.elapsed(),
                }))
            }
        }
    }

    /// An entry of the record, with the times of this trial.
    pub(super) fn timed(&self, attempt: Attempt) -> Attempt {
        let program_s = self.observed.seconds;
        Attempt { program_s, overhead_s: (self.wall.as_secs_f64() - program_s).max(0.0), ..attempt }
    }

    /// The kind of its failure and a sentence, if it has failed.
    pub(super) fn failure(&self) -> Option<(&str, String)> {
        match (self.observed.violations.first(), &self.observed.ending) {
            (Some((property, why)), _) => Some((property, format!("{property}: {why}"))),
            (None, Ending::Failed(why)) => Some(("failure", why.clone())),
            (None, Ending::Hung(why)) => Some(("hang", why.clone())),
            (None, _) => None,
        }
    }

    /// Whether its failure is a loss that offsets and output prove. Chance cannot explain that, so it needs no repeat.
    pub(super) fn proves_loss(&self) -> bool {
        self.observed.diagnosis.proves_loss
            && self.failure().is_some_and(|(kind, _)| kind == ProgramProperty::AtLeastOnce.name())
    }

    /// What two trials share that fail in the same way: the kind of failure, the delivery that has suffered, and whether its
    /// output was only late or stalled.
    pub(super) fn symptom(&self) -> String {
        let kind = self.failure().unwrap_or_default().0;
        let absence = match ProgramProperty::from_name(kind) {
            Some(ProgramProperty::AtLeastOnce) => self.observed.diagnosis.of_deliveries,
            Some(ProgramProperty::Verify) => self.observed.diagnosis.of_verifiers,
            _ => None,
        };
        let later = self.observed.diagnosis.delivery.filter(|index| *index > 0);
        let kind = later.map_or(kind.to_owned(), |index| format!("{kind}{OF_DELIVERY}{}", index + 1));
        match absence {
            Some(Absence::Late) => format!("{kind}{LATE}"),
            Some(Absence::Stalled) => format!("{kind}{STALLED}"),
            Some(Absence::Lost) | None => kind,
        }
    }

    /// The faults of its schedule that met their requests. They are the last ones of the file.
    pub(super) fn injected(&self, schedule: &[Injection]) -> Vec<Injection> {
        // A fault below requests also happens to a command that only prints a cached result.
        if !self.observed.has_traffic() && self.failure().is_none() {
            return Vec::new();
        }
        let mut met = self.observed.injected.iter().rev();
        let was_injected = |one: &&Injection| match one.fault {
            Fault::RegistryOutage => self.observed.registry_requests >= one.nth,
            _ => met.next() == Some(&true),
        };
        let mut injected: Vec<Injection> = schedule.iter().rev().filter(was_injected).cloned().collect();
        injected.reverse();
        injected
    }
}

/// The last lines of an output, to follow a message.
pub(crate) fn quoted(output: &str) -> String {
    output.lines().skip(output.lines().count().saturating_sub(20)).map(|line| format!("\n  | {line}")).collect()
}

/// The end of a file, without colours and other control characters.
pub(crate) fn tail(path: &Path) -> io::Result<String> {
    end_of(path, TAIL)
}
