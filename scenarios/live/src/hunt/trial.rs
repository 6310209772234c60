//! One trial: `tribunal serve --scenario FILE -- COMMAND` as a child process, as a user would run the saved file.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tribunal_contract::SortedSet;
use tribunal_model::ProgramProperty;
use tribunal_reports::program_hunt::Attempt;

use super::faults::Fault;
use super::observed::{Ending, Observed};
use super::refusals::send_errors;
use super::targets::Injection;
use super::{Options, Problem};
use crate::excerpt::{SEARCHED, complaints_of, end_of, excerpt_of};
use crate::process::Process;
use crate::service::sequence::Steps;

/// The time that a cancelled trial has to clean up.
const STOPS_WITHIN: Duration = Duration::from_secs(3);
/// The number of bytes that are kept of the end of an output.
const TAIL: u64 = 8 << 10;
/// A JoinGroup that takes so many seconds longer than without faults waits for a session, which lasts at least 6 s.
const WAITS_FOR_SESSION: f64 = 5.0;
/// A command that ends sooner after a fault has begun, in seconds, has not run into a deadline of its own.
const SHORTEST_DEADLINE: f64 = 4.5;

#[derive(Clone)]
pub(super) struct Trial {
    pub(super) observed: Observed,
    /// The part of the program's output, or of its verifier's, that tells of a failure.
    pub(super) output: String,
    /// The lines of the whole output that may report a refused send.
    pub(super) send_errors: SortedSet<String>,
    /// The time of the whole trial.
    pub(super) wall: Duration,
}

impl Trial {
    /// Runs the program under a scenario. `None` if it was cancelled.
    pub(super) fn run(
        options: &Options,
        scenario: &str,
        sequence: Option<&Steps>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<Trial>, Problem> {
        let started = Instant::now();
        let folder = tempfile::Builder::new().prefix("tribunal-").tempdir()?;
        let [file, result, output, log] =
            ["scenario.toml", "observed.json", "output", "log"].map(|name| folder.path().join(name));
        fs::write(&file, scenario)?;
        let mut serve = Command::new(&options.tribunal);
        serve.arg("serve").args(&options.serve_flags).arg("--scenario").arg(file).arg("--observed").arg(&result);
        if let Some(steps) = sequence {
            let file = folder.path().join("sequence.json");
            fs::write(&file, serde_json::to_vec(steps).map_err(io::Error::from)?)?;
            serve.arg("--sequence").arg(file);
        }
        // A killed program cannot remove its temporary files.
        serve.arg("--").args(options.command.iter().filter(|_| !options.is_simulated())).env("TMPDIR", folder.path());
        let mut serve =
            Process::spawn(serve.stdin(Stdio::null()).stdout(File::create(&output)?).stderr(File::create(&log)?))?;
        let status = serve.wait(is_cancelled, STOPS_WITHIN);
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
                Ok(Some(Trial { observed, output, send_errors, wall: started.elapsed() }))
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

    /// The excuse of a command that gave up after its group had waited for a lost member. A hang or a violation has none.
    pub(super) fn waited(&self, healthy_join: f64) -> Option<String> {
        let (join, gave_up) = (self.observed.longest_join(), self.failure().is_some_and(|(kind, _)| kind == "failure"));
        (gave_up && join > healthy_join + WAITS_FOR_SESSION)
            .then(|| format!("its group waited {join:.0} s for a lost member; lower session.timeout.ms or wait longer"))
    }

    /// The excuse of a simulated command that gave up during a long fault, after waiting as long as a test usually does.
    pub(super) fn gave_up(&self, schedule: &[Injection], failover_s: f64) -> Option<String> {
        let last_hit = self.observed.requests.iter().rfind(|request| request.injected).map(|request| request.at);
        let excuse = |one: &Injection| {
            let (began, lasts) = match one.fault {
                Fault::Below(what, at) => (at as f64 / 1e6, f64::from(what.seconds())),
                Fault::Failover { .. } => (last_hit?, failover_s),
                Fault::SlowResponse(millis) => (last_hit?, f64::from(millis) / 1e3),
                _ => return None,
            };
            let waited = self.observed.seconds - began;
            (SHORTEST_DEADLINE..lasts).contains(&waited).then(|| {
                format!("it gave up after {waited:.0} s, while the fault lasted {lasts:.0} s; let it wait longer")
            })
        };
        self.failure().filter(|(kind, _)| *kind == "failure").and_then(|_| schedule.iter().find_map(excuse))
    }

    /// The faults of its schedule that met their requests. They are the last ones of the file.
    pub(super) fn injected(&self, schedule: &[Injection]) -> Vec<Injection> {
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

#[cfg(test)]
mod tests {
    use super::super::observed::Request;
    use super::*;

    #[test]
    fn only_a_long_join_excuses_a_failed_command() {
        let is_excused = |ending: &Ending, violations: usize, api: &str, took: f64| {
            let requests = vec![Request { api: api.into(), took, ..Request::default() }];
            let violations = vec![("at-least-once".to_owned(), String::new()); violations];
            let observed = Observed { ending: ending.clone(), violations, requests, ..Observed::default() };
            Trial { observed, output: String::new(), send_errors: SortedSet::new(), wall: Duration::ZERO }
                .waited(1.0)
                .is_some()
        };
        let failed = Ending::Failed(String::new());
        assert!(is_excused(&failed, 0, "JoinGroup", 6.1));
        assert!(!is_excused(&failed, 0, "JoinGroup", 5.9));
        assert!(!is_excused(&failed, 0, "Produce", 30.0));
        assert!(!is_excused(&failed, 1, "JoinGroup", 30.0));
        assert!(!is_excused(&Ending::Hung(String::new()), 0, "JoinGroup", 30.0));
    }
}
