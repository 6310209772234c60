//! The hunt in one command or service, from its runs without faults to its summary.

use std::sync::Mutex;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tribunal_contract::SortedSet;
use tribunal_hosts::excerpt::headline;
use tribunal_reports::program_hunt::ProgramHunt;
use tribunal_sim::stable_hash;

use crate::baseline::Baseline;
use crate::options::{Options, Problem, Progress};
use crate::program_files::ProgramFiles;
use crate::record::{Record, shortfall};
use crate::rounds::Hunter;
use crate::runner::Runner;
use crate::template::HealthyCounts;
use crate::trial::Starts;

/// The time that the runs without faults may take if the user has set no budget.
const LONGEST_BASELINE: Duration = Duration::from_secs(900);
/// A test gets faults for this multiple of the time of its runs without faults, as far as the budget allows.
const LEAST_SEARCH: u32 = 4;
/// A slow start does not raise that time beyond this.
const ENOUGH_SEARCH: Duration = Duration::from_secs(25);
const NOTHING_TO_HIT: &str =
    "no fault applies to its requests: it only asks for metadata, or the options leave its faults out";

/// What the hunt in one test shares with those in the others.
#[derive(Default)]
pub(crate) struct Turn {
    /// Its part of what is left of the budget.
    pub(crate) share: Option<Duration>,
    /// The time after which its runs without faults are given up, so that it can be put last.
    pub(crate) patience: Option<Duration>,
    /// Whether they have been given up.
    pub(crate) is_slow: bool,
    /// The longest time that those of an earlier test have taken.
    pub(crate) slowest_start: Duration,
    /// The entries of `--accept` that have covered a failure.
    pub(crate) accepted: SortedSet<String>,
    /// The name of the present test.
    pub(crate) name: String,
    /// How that test has failed without faults, and where its output is.
    pub(crate) failure: Option<String>,
    /// The reason if it passes and gets no fault.
    pub(crate) why_no_fault: &'static str,
    /// Whether it has started a container in that run.
    pub(crate) has_containers: bool,
    /// Whether the last test that was hunted has had the Compose project.
    pub(crate) needs_project: bool,
}

impl Turn {
    /// The budget of a test whose runs without faults have `spent` this time. That of `options` is what the suite has left.
    fn budget(&self, options: &Options, baseline: &Baseline, spent: Duration) -> Option<Duration> {
        let (share, left) = self.share.zip(options.budget)?;
        if options.has_default_budget {
            return Some(share);
        }
        let least_search = if baseline.moves_records() { ENOUGH_SEARCH.min(spent * LEAST_SEARCH) } else { spent / 4 };
        let own = share.max(spent + least_search);
        // What would not be enough for the start of another test is better spent on this one.
        let is_rest_useless = own + spent > left;
        Some(if is_rest_useless { left } else { own })
    }
}

/// With a `turn`, the command is one test of a suite, and the suite judges the coverage. A command that gets to no fault is tried
/// with the Compose project too.
pub(crate) fn hunt(
    options: &Options,
    mut turn: Option<&mut Turn>,
    interrupted: &AtomicBool,
    progress: Progress<'_>,
) -> (ProgramHunt, Option<Problem>) {
    let Some((project, told)) = &options.project else { return hunt_in(options, turn, interrupted, progress) };
    let command = options.template.scenario.live().serve.command.as_deref().unwrap_or_default();
    let with_project = Options { template: project.with_command(command), ..options.clone() };
    let needs_project = turn.as_ref().is_some_and(|turn| turn.needs_project);
    let mut hunt_with = |has_project: bool| {
        let with_warning = |record: &mut ProgramHunt| {
            record.warnings.splice(..0, (has_project && !record.traffic.is_empty()).then(|| told.clone()));
        };
        let shown = |record: &ProgramHunt, waiting, activity: &str| {
            let mut record = record.clone();
            with_warning(&mut record);
            progress(&record, waiting, activity);
        };
        let options = if has_project { &with_project } else { options };
        let (mut record, problem) = hunt_in(options, turn.as_deref_mut(), interrupted, &shown);
        with_warning(&mut record);
        // A test that passes without Kafka, or starts its own containers, needs no project.
        let is_settled = !record.traffic.is_empty()
            || turn.as_ref().is_some_and(|turn| turn.failure.is_none() || turn.has_containers);
        turn.iter_mut().filter(|_| !record.traffic.is_empty()).for_each(|turn| turn.needs_project = has_project);
        (record, problem, is_settled || interrupted.load(Ordering::Relaxed))
    };
    let (record, problem, is_settled) = hunt_with(needs_project);
    match (!is_settled).then(|| hunt_with(!needs_project)) {
        // If both fail, the one with the project is nearer to what the command expects, and its log is the one that is kept.
        Some((second, problem, _)) if !matches!(problem, Some(Problem::Usage(_) | Problem::Tool(_))) => {
            (second, problem)
        }
        Some((_, Some(wrong), _)) => {
            let mut record = record;
            record.warnings.push(format!("the Compose project cannot be started: {}", wrong.text()));
            progress(&record, 0, "");
            (record, problem)
        }
        _ => (record, problem),
    }
}

fn hunt_in(
    options: &Options,
    mut turn: Option<&mut Turn>,
    interrupted: &AtomicBool,
    progress: Progress<'_>,
) -> (ProgramHunt, Option<Problem>) {
    let (started, is_interrupted) = (Instant::now(), || interrupted.load(Ordering::Relaxed));
    let mut empty = ProgramHunt::new(tribunal_language::build::id(), options.subject(), options.part);
    empty.program_hash = options.program_hash();
    let (record, files) = (&Record::new(empty, progress), &ProgramFiles::of(options));
    record.report("running without faults");
    let starts = &if options.is_simulated() {
        Starts::shared(options.jobs > 1 && !options.has_default_jobs)
    } else {
        Starts::default()
    };
    let limit = if options.has_default_budget { Some(LONGEST_BASELINE) } else { options.budget };
    let patience = turn.as_ref().and_then(|turn| turn.patience);
    let is_too_slow = || patience.is_some_and(|patience| started.elapsed() > patience);
    let is_cut_by_finding = || options.fail_fast && !record.lock().findings.is_empty();
    let why_ended = |problem: &Option<Problem>| match () {
        () if is_interrupted() => "the hunt was interrupted",
        () if problem.is_some() => "the hunt could not go on",
        () if is_cut_by_finding() => "--fail-fast",
        () => "the budget was used up",
    };
    let (mut problem, mut has_tried_all, mut accepted) = (None, true, SortedSet::new());
    let counting = if options.counts_records() { &options.comparing(&HealthyCounts::default()) } else { options };
    let mut failed = None;
    match Baseline::measure(
        &Options { budget: limit, ..counting.clone() },
        files,
        starts,
        &|| is_interrupted() || is_too_slow(),
        &mut failed,
    ) {
        Ok(Some(baseline)) => {
            let mut budget = options.budget;
            if let Some(turn) = &mut turn {
                budget = turn.budget(options, &baseline, started.elapsed());
                turn.slowest_start = turn.slowest_start.max(started.elapsed());
            }
            let options =
                baseline.records.as_ref().map_or_else(|| options.clone(), |healthy| options.comparing(&healthy.counts));
            let (options, baseline, saving) = (&Options { budget, ..options }, &baseline, Mutex::default());
            let runner = Runner {
                options,
                baseline,
                record,
                files,
                starts,
                started,
                interrupted,
                saving,
                covered_at: OnceLock::new(),
            };
            let mut hunter = Hunter::new(&runner);
            problem = hunter.search().err();
            (has_tried_all, accepted) = hunter.finish(why_ended(&problem));
        }
        Ok(None) => {
            if let Some(turn) = &mut turn {
                turn.is_slow = !is_interrupted();
            }
        }
        Err(wrong) => problem = Some(wrong),
    }
    let name = turn.as_ref().map_or("without-faults", |turn| &turn.name);
    let has_containers = failed.as_ref().is_some_and(|trial| !trial.observed.diagnosis.of_containers.is_empty());
    let failure = failed.map(|trial| {
        let said =
            String::from_iter(headline(&trial.output).into_iter().flat_map(|line| ["; its output says: ", line]));
        let of_containers =
            String::from_iter(trial.observed.diagnosis.of_containers.iter().flat_map(|note| ["; ", note]));
        (trial.failure().unwrap_or_default().1 + &said + &of_containers, keep_log(options, name, &trial.log))
    });
    if let (Some((_, log)), Some(Problem::NoTraffic(why) | Problem::Unhealthy(why))) = (&failure, &mut problem) {
        why.extend(["\n", log]);
    }
    let (why, is_stopped_early) = (why_ended(&problem), is_interrupted() || is_cut_by_finding());
    let mut record = std::mem::take(&mut *record.lock());
    record.program_files = files.hashes();
    if matches!(problem, Some(Problem::Unhealthy(_))) {
        // The program has turned out to be flaky, which also explains a failure that did not always reproduce.
        record.findings.retain(|found| found.reproduced.0 == found.reproduced.1);
    }
    if let Some(turn) = turn {
        turn.accepted.append(&mut accepted);
        turn.why_no_fault = if has_tried_all { NOTHING_TO_HIT } else { "its share of the budget was used up" };
        turn.has_containers = has_containers && options.template.scenario.live().apps.is_empty();
        let not_started = problem.as_ref().filter(|why| matches!(why, Problem::Usage(_))).and(turn.failure.take());
        turn.failure = failure.map(|(why, log)| format!("{}; {log}", options.template.hide(&why))).or(not_started);
        return (record, problem);
    }
    let is_empty_part = options.part.1 > 1 && record.attempts.is_empty() && !is_interrupted();
    if !record.has_injected() && !is_empty_part {
        let why = if has_tried_all && !is_interrupted() { "no request could be hit" } else { why };
        let help = if is_interrupted() { "" } else { "; check --budget and --skip-client" };
        problem.get_or_insert(Problem::Unhealthy(format!("no fault was tested: {why}{help}")));
    }
    // A part, or a hunt that has ended early, has had no chance to meet every cause.
    if problem.is_none() && options.part.1 == 1 && !is_stopped_early {
        record.warnings.extend(options.accepted.absent(&accepted));
    }
    if problem.is_none() && record.findings.is_empty() {
        problem = shortfall(&record, options.min_coverage).map(Problem::Unhealthy);
    }
    record.problem = problem.as_ref().map(|why| options.template.hide(why.text()));
    // A night on which the program does not even start must not erase the results of earlier ones.
    if let Some(earlier) = options.earlier.as_deref().cloned().filter(|_| record.traffic.is_empty()) {
        (record.attempts, record.coverage) = (earlier.attempts, earlier.coverage);
        (record.findings, record.program_hash) = (earlier.findings, earlier.program_hash);
        (record.tribunal, record.program_files) = (earlier.tribunal, earlier.program_files);
        progress(&record, 0, "");
    }
    record.wall_s = started.elapsed().as_secs_f64();
    (record, problem)
}

/// Writes the output of a run that has failed without faults. Returns the words that say where it is.
pub(crate) fn keep_log(options: &Options, name: &str, output: &str) -> String {
    let folder = options.logs.clone().unwrap_or_else(std::env::temp_dir);
    let plain = name.replace(|letter: char| !letter.is_ascii_alphanumeric() && !"_-".contains(letter), ".");
    // The names of two tests may differ only in what is left out here.
    let hash = if plain == name { String::new() } else { format!("-{:04x}", stable_hash(&name) as u16) };
    let path = folder.join(format!("{}{hash}.log", plain[plain.len().saturating_sub(100)..].trim_start_matches('.')));
    match std::fs::create_dir_all(&folder).and_then(|()| std::fs::write(&path, options.template.hide(output))) {
        Ok(()) => format!("its whole output is in {}", path.display()),
        Err(error) => format!("its output cannot be kept in {}: {error}", path.display()),
    }
}
