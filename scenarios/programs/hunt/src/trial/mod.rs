//! One trial: `tribunal serve --scenario FILE -- COMMAND` as a child process, as a user would run the saved file.

mod met;
mod order;
mod scenario;
mod starts;
mod worker;

use std::fs;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use tribunal_contract::StableSort;
use tribunal_hosts::excerpt::{complaints_of, excerpt_of, quoted, tail};
use tribunal_model::Property;
use tribunal_reports::program_hunt::Attempt;
use tribunal_service::diagnosis::Absence;
use tribunal_service::ending::Ending;
use tribunal_service::run::observed::Observed;

use self::worker::{ABANDON, LAST_EPISODE, LOG, OBSERVED, OUTPUT, Worker};
use crate::fault::{Episode, Fault};
use crate::meaning::Meaning;
use crate::options::{Options, Problem};
use crate::requests::Effect;

pub(crate) use self::met::{ARRIVES_WITHIN, described_as_met, subject_as_met};
pub use self::order::TrialOrder;
pub(crate) use self::scenario::scenario;
pub(crate) use self::starts::Starts;

/// The time that a cancelled trial has to clean up.
const STOPS_WITHIN: Duration = Duration::from_secs(3);
/// The exit code of a `serve` that refuses its flags.
const EXIT_OF_WRONG_USAGE: i32 = 2;

/// A trial, or `None` if it was cancelled.
pub(crate) type Tried = Result<Option<Trial>, Problem>;

/// What two trials share that fail in the same way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Symptom {
    /// The violated property, `failure` or `hang`.
    pub(crate) kind: String,
    /// The index of the delivery that has suffered.
    pub(crate) delivery: Option<usize>,
    pub(crate) absence: Option<Absence>,
}

/// A fault that was injected.
#[derive(Clone, Copy)]
pub(crate) struct Hit<'h> {
    pub(crate) fault: &'h Fault,
    /// The index of its episode in the trial.
    pub(crate) episode: usize,
    /// In seconds since the run's zero.
    pub(crate) at: f64,
    /// Whether all of its steps were injected.
    pub(crate) is_whole: bool,
}

#[derive(Clone)]
pub(crate) struct Trial {
    /// The text of its scenario.
    pub(crate) scenario: String,
    /// What the hunt has added to the user's scenario.
    pub(crate) episodes: Vec<Episode>,
    pub(crate) observed: Observed,
    /// The part of the program's output, or of its verifier's, that tells of a failure.
    pub(crate) output: String,
    /// Whether the program has sent a request to Kafka, or needs none and has called another app or written a file.
    pub(crate) has_traffic: bool,
    /// What the failure of a command means, if its run has no violation.
    pub(crate) meaning: Option<Meaning>,
    /// All of its output, if its course keeps that.
    pub(crate) log: String,
    /// The time of the whole trial.
    pub(crate) wall: Duration,
}

/// How a trial goes through its faults.
#[derive(Clone, Copy)]
pub(crate) enum Course<'c> {
    /// As its scenario says.
    Whole,
    /// The same, and all of its output is kept.
    Logged,
    /// Once the first holds, the present episode is its last. Once the second holds, that episode is given up.
    EpisodesUntil([&'c dyn Fn() -> bool; 2]),
    /// It waits only briefly for missing records, so a whole trial must confirm its failure.
    Brief,
}

impl Trial {
    /// Runs the program under a scenario. `None` if it was cancelled.
    pub(crate) fn run(
        options: &Options,
        starts: &Starts,
        scenario: &str,
        course: Course<'_>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Tried {
        let started = Instant::now();
        let mut order = starts.order();
        order.terms.is_brief = matches!(course, Course::Brief);
        // A trial that may become a finding restarts its apps as the saved file will.
        order.has_early_starts &= matches!(course, Course::EpisodesUntil(_));
        let mut worker = starts.begin(options, scenario, &order)?;
        let status = wait_for_result(&mut worker, course, is_cancelled);
        if worker.serve.is_stopping() {
            return Ok(None);
        }
        let observed = read_result(&worker, status, options)?;
        let mut trial = Trial::of(&worker, scenario, observed, options)?;
        if matches!(course, Course::Logged) {
            trial.log = String::from_utf8_lossy(&fs::read(worker.path(OUTPUT))?).into_owned();
        }
        match status {
            None => starts.keep(worker),
            Some(_) => drop(worker),
        }
        trial.wall = started.elapsed();
        Ok(Some(trial))
    }

    /// The trial that a worker has just finished, with the part of its output that matters. It has no episodes, log or time yet.
    fn of(worker: &Worker, scenario: &str, observed: Observed, options: &Options) -> Result<Trial, Problem> {
        let has_places = observed.survey.places.values().any(|places| !places.is_empty());
        let has_traffic = observed.has_traffic() || (options.has_only_apps() && has_places);
        let mut output = match &observed.diagnosis.output {
            Some(of_verifier) => of_verifier.clone(),
            None if observed.ending == Ending::Passed && has_traffic => complaints_of(&worker.path(OUTPUT))?,
            None => excerpt_of(&worker.path(OUTPUT))?,
        };
        // The warnings of `serve` about a program's TLS and SASL settings say what to change.
        for warning in tail(&worker.path(LOG))?.lines().filter(|line| line.contains(" refused a ")) {
            output += &format!("\n{warning}");
        }
        Ok(Trial {
            scenario: scenario.to_owned(),
            episodes: Vec::new(),
            observed,
            output,
            has_traffic,
            meaning: None,
            log: String::new(),
            wall: Duration::ZERO,
        })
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

    /// The summary's line for its failure, if that is no finding.
    pub(crate) fn why_no_finding(&self) -> Option<&'static str> {
        self.meaning?.why_no_finding()
    }

    /// Whether its failure is a loss that offsets and output prove. Chance cannot explain that, so it needs no repeat.
    pub(crate) fn proves_loss(&self) -> bool {
        self.observed.diagnosis.proves_loss
            && self.failure().is_some_and(|(kind, _)| kind == Property::AtLeastOnce.name())
    }

    /// `None` if it has passed.
    pub(crate) fn symptom(&self) -> Option<Symptom> {
        let (kind, diagnosis) = (self.failure()?.0, &self.observed.diagnosis);
        let absence = match Property::of_program(kind) {
            Some(Property::Verify) => diagnosis.of_verifiers,
            property => diagnosis.of_deliveries.filter(|_| property.is_some_and(Property::awaits_output)),
        };
        Some(Symptom { kind: kind.to_owned(), delivery: diagnosis.delivery, absence })
    }

    pub(crate) fn is_fixed(&self) -> bool {
        self.episodes.iter().all(Episode::is_fixed)
    }

    /// The quickest course in which another trial can fail in the same way.
    pub(crate) fn quickest_course(&self) -> Course<'static> {
        let diagnosis = &self.observed.diagnosis;
        let is_missing = diagnosis.of_deliveries.or(diagnosis.of_verifiers) > Some(Absence::Late);
        if is_missing && self.observed.is_repeatable { Course::Brief } else { Course::Whole }
    }

    /// The injected faults in the order of their times. The tables of the episodes are the last ones of the file.
    pub(crate) fn hits(&self) -> Vec<Hit<'_>> {
        let (mut times, mut hits) = (&self.observed.fault_times[..], Vec::new());
        let mut take = |count: usize| times.split_off(times.len().saturating_sub(count)..).unwrap_or_default();
        for (episode, Episode { faults, input, .. }) in self.episodes.iter().enumerate().rev() {
            take(input.len());
            for fault in faults.iter().rev() {
                let (input, steps) = (take(fault.input.len()), take(fault.steps.len()));
                let own = match &fault.request {
                    Some(at) if at.effect == Effect::RegistryOutage => {
                        &[(self.observed.registry_requests >= at.nth).then_some(0.0)]
                    }
                    _ if fault.is_input() => input,
                    _ => steps,
                };
                let is_whole = own.iter().all(Option::is_some);
                hits.extend(own.iter().flatten().next().map(|&at| Hit { fault, episode, at, is_whole }));
            }
        }
        // A fault at a time also happens to a command that only prints a cached result.
        hits.retain(|_| self.has_traffic || self.failure().is_some());
        hits.stable_sort_by(|a, b| a.at.total_cmp(&b.at));
        hits
    }
}

/// Waits until a worker has finished its trial or is cancelled, and tells it when a limit of its course is reached.
/// Returns the status of its process, or `None` if that stays for another trial.
fn wait_for_result(worker: &mut Worker, course: Course<'_>, is_cancelled: &dyn Fn() -> bool) -> Option<ExitStatus> {
    let limits = match course {
        Course::EpisodesUntil([is_last, is_late]) => {
            vec![(is_last, worker.path(LAST_EPISODE)), (is_late, worker.path(ABANDON))]
        }
        Course::Whole | Course::Logged | Course::Brief => Vec::new(),
    };
    let must_stop = || {
        if is_cancelled() {
            return true;
        }
        let mut reached = limits.iter().filter(|(is_reached, _)| is_reached());
        // A worker that cannot be told of a limit is stopped.
        reached.try_for_each(|(_, file)| fs::write(file, "")).is_err()
    };
    let (stays, result) = (worker.stays(), worker.path(OBSERVED));
    worker.serve.wait_unless(&|| stays && result.exists(), &must_stop, STOPS_WITHIN)
}

/// Reads what a worker has observed, with the secrets in it hidden. It is an error if its program or its cluster has not run.
fn read_result(worker: &Worker, status: Option<ExitStatus>, options: &Options) -> Result<Observed, Problem> {
    // A worker that has failed leaves no result, and the default one counts as aborted.
    let json = fs::read(worker.path(OBSERVED)).unwrap_or_default();
    let mut observed: Observed = serde_json::from_slice(&json).unwrap_or_default();
    for (_, why) in &mut observed.violations {
        *why = options.template.hide(why);
    }
    match observed.ending {
        Ending::NotStarted(why) => Err(Problem::Usage(why)),
        Ending::Aborted => {
            let why = format!("the trial's cluster has failed:{}", quoted(&tail(&worker.path(LOG))?));
            let is_usage = status.and_then(|status| status.code()) == Some(EXIT_OF_WRONG_USAGE);
            Err(if is_usage { Problem::Usage(why) } else { Problem::Tool(why) })
        }
        _ => Ok(observed),
    }
}
