//! One trial: `tribunal serve --scenario FILE -- COMMAND` as a child process, as a user would run the saved file.

use std::fs;
use std::time::{Duration, Instant};

use tribunal_hosts::excerpt::{SEARCHED, complaints_of, end_of, excerpt_of, quoted, tail};
use tribunal_model::ProgramProperty;
use tribunal_reports::program_hunt::Attempt;
use tribunal_service::diagnosis::Absence;
use tribunal_service::ending::Ending;
use tribunal_service::run::observed::Observed;

use crate::faults::Fault;
use crate::send_errors::send_errors;
use crate::targets::Injection;
use crate::worker::{LOG, OBSERVED, OUTPUT, Order};
use crate::{Options, Problem};

/// The time that a cancelled trial has to clean up.
const STOPS_WITHIN: Duration = Duration::from_secs(3);
/// What a symptom adds to its property if no output is lost.
pub(crate) const LATE: &str = " (late)";
pub(crate) const STALLED: &str = " (stalled)";
/// What it has before the number of a later delivery.
pub(crate) const OF_DELIVERY: &str = " of delivery ";

#[derive(Clone)]
pub(crate) struct Trial {
    /// The text of its scenario.
    pub(crate) scenario: String,
    pub(crate) observed: Observed,
    /// The part of the program's output, or of its verifier's, that tells of a failure.
    pub(crate) output: String,
    /// The lines of the whole output that may report a refused send.
    pub(crate) send_errors: Vec<String>,
    /// What a test runner says about a failure that is only in the suite's set-up.
    pub(crate) failed_set_up: Option<String>,
    /// The time of the whole trial.
    pub(crate) wall: Duration,
}

/// How a trial goes through its faults.
#[derive(Clone, Copy)]
pub(crate) enum Course<'c> {
    /// As its scenario says.
    Whole,
    /// The same, and all of its output is kept.
    Listing,
    /// Once the first holds, the present episode is its last. Once the second holds, that episode is given up.
    EpisodesUntil([&'c dyn Fn() -> bool; 2]),
    /// It waits only briefly for missing records, so a whole trial must confirm its failure.
    Brief,
}

impl Trial {
    /// Runs the program under a scenario. `None` if it was cancelled.
    pub(crate) fn run(
        options: &Options,
        starts: &crate::starts::Starts,
        scenario: &str,
        course: Course<'_>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<Trial>, Problem> {
        let started = Instant::now();
        // A trial that may become a finding restarts its apps as the saved file will.
        let has_early_starts = matches!(course, Course::EpisodesUntil(_)) && starts.are_early();
        let mut worker =
            starts.begin(options, Order { scenario, is_brief: matches!(course, Course::Brief), has_early_starts })?;
        let ([result, output, log], files, stays) =
            ([OBSERVED, OUTPUT, LOG].map(|name| worker.path(name)), worker.limit_files(), worker.stays());
        let must_stop = || {
            let Course::EpisodesUntil(limits) = course else { return is_cancelled() };
            is_cancelled() || limits.iter().zip(&files).any(|(is_due, file)| is_due() && fs::write(file, "").is_err())
        };
        let status = worker.serve.wait_unless(&|| stays && result.exists(), &must_stop, STOPS_WITHIN);
        if worker.serve.is_stopping() {
            return Ok(None);
        }
        let mut observed: Observed =
            fs::read(result).ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default();
        observed.violations.iter_mut().for_each(|(_, why)| *why = options.template.hide(why));
        match observed.ending {
            Ending::NotStarted(why) => Err(Problem::Usage(why)),
            Ending::Aborted => {
                let why = format!("the trial's cluster has failed:{}", quoted(&tail(&log)?));
                let is_usage = status.and_then(|status| status.code()) == Some(2);
                Err(if is_usage { Problem::Usage(why) } else { Problem::Tool(why) })
            }
            _ => {
                let printed = end_of(&output, SEARCHED)?;
                let send_errors = send_errors(&printed);
                let failed_set_up = matches!(observed.ending, Ending::Failed(_))
                    .then(|| crate::test_runners::failed_set_up(&printed))
                    .flatten();
                let mut output = match &observed.diagnosis.output {
                    _ if matches!(course, Course::Listing) => String::from_utf8_lossy(&fs::read(&output)?).into_owned(),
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
                match status {
                    None => starts.keep(worker),
                    Some(_) => drop(worker),
                }
                Ok(Some(Trial {
                    scenario: scenario.to_owned(),
                    observed,
                    output,
                    send_errors,
                    failed_set_up,
                    wall: started.elapsed(),
                }))
            }
        }
    }

    /// An entry of the record, with the times of this trial.
    pub(crate) fn timed(&self, attempt: Attempt) -> Attempt {
        let program_s = self.observed.seconds;
        Attempt { program_s, overhead_s: (self.wall.as_secs_f64() - program_s).max(0.0), ..attempt }
    }

    /// The kind of its failure and a sentence, if it has failed.
    pub(crate) fn failure(&self) -> Option<(&str, String)> {
        match (self.observed.violations.first(), &self.observed.ending) {
            (Some((property, why)), _) => Some((property, format!("{property}: {why}"))),
            (None, Ending::Failed(why)) => Some(("failure", why.clone())),
            (None, Ending::Hung(why)) => Some(("hang", why.clone())),
            (None, _) => None,
        }
    }

    /// Whether its failure is a loss that offsets and output prove. Chance cannot explain that, so it needs no repeat.
    pub(crate) fn proves_loss(&self) -> bool {
        self.observed.diagnosis.proves_loss
            && self.failure().is_some_and(|(kind, _)| kind == ProgramProperty::AtLeastOnce.name())
    }

    /// What two trials share that fail in the same way: the kind of failure, the delivery that has suffered, and whether its
    /// output was only late or stalled.
    pub(crate) fn symptom(&self) -> String {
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

    /// The quickest course in which another trial can fail in the same way.
    pub(crate) fn quickest_course(&self) -> Course<'static> {
        let diagnosis = &self.observed.diagnosis;
        let is_missing = diagnosis.of_deliveries.or(diagnosis.of_verifiers) > Some(Absence::Late);
        if is_missing && self.observed.is_repeatable { Course::Brief } else { Course::Whole }
    }

    /// The faults of its schedule that met their requests. They are the last ones of the file.
    pub(crate) fn injected(&self, schedule: &[Injection]) -> Vec<Injection> {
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
