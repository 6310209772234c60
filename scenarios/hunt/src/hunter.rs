//! A hunt over seeds: in files, in drawn scenarios, or in a client library.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tribunal_common::ObsKind;
use tribunal_language::{Scenario, Seeds};
use tribunal_reports::RunFolder;
use tribunal_reports::hunt::{HuntRecord, HuntRun, ShardRecord};
use tribunal_reports::program_hunt::Outcome;
use tribunal_sim::stable_hash;
use tribunal_world::run::{
    EndsAt, GRACE, How, HuntScope, RunError, SingleFault, Trial, Untested, World, cancellable, judge, run_caught,
    unless_interrupted, with_grace,
};

use super::budget::Generator;
use super::engine::{Search, search};
use super::failure::{Failure, explained};
use super::pool::{Draft, Pool};
use super::{HuntOptions, HuntReporter, ROUND, space};
use crate::error::SeedError;

/// The result of a hunt.
#[derive(Clone, Debug)]
pub struct Hunted {
    /// The record, for keeping and merging.
    pub record: HuntRecord,
    /// The first failure of each signature, in the order of the seeds.
    pub failures: Vec<Failure>,
    /// Seeds whose plan ran twice with different traces.
    pub not_deterministic: Vec<u64>,
    /// The seeds whose programs failed in a way that says nothing about a property, each with the reason. They count as
    /// inconclusive.
    pub errors: Vec<(u64, String)>,
    /// Why the folder of a failure could not be written. The failure is reported all the same.
    pub unwritten: Option<String>,
    /// The first seed that was not run; none if all were.
    pub go_on_at: Option<u64>,
}

/// The number of runs in the figures of the record, which bounds its size.
const KEPT_RUNS: usize = 5_000;

/// The seeds of a round whose runs start programs and repeat. Such a hunt has few runs to learn from.
const ROUND_OF_PROGRAMS: usize = 16;
/// A hunt ends if this many runs have all ended in an error.
const HOPELESS: u64 = 3;
/// The time past the budget in which a run with simulated programs may still end.
const ENDS_WITHIN: Duration = Duration::from_secs(10);
/// The number of a library's first seeds, which all get single faults. Of the later ones every fourth gets a drawn scenario, so
/// that a short budget reaches those too.
const SINGLES_FIRST: u64 = 32;
/// One in so many of a library's later seeds gets a dense trial in place of a drawn scenario.
const DENSE_EVERY: u64 = 8;
/// A hunt without given seeds begins at a multiple of this.
const FRESH_SEEDS_APART: u64 = 1 << 20;

/// Hunts in the given scenarios, or in the whole space and the catalog if none are given. The hunt ends when the seeds
/// or the budget are used up, or when `stop` is set.
///
/// # Errors
/// If a run cannot be made, or the space draws an invalid scenario.
pub fn hunt(
    files: &[Arc<Scenario>],
    options: &HuntOptions,
    world: &dyn World,
    stop: &AtomicBool,
    reporter: &mut dyn HuntReporter,
) -> Result<Hunted, RunError> {
    // This thread only saves what the jobs have found, which an interruption must not lose.
    with_grace(Duration::MAX, || hunt_in_rounds(files, options, world, stop, reporter))
}

fn hunt_in_rounds(
    files: &[Arc<Scenario>],
    options: &HuntOptions,
    world: &dyn World,
    stop: &AtomicBool,
    reporter: &mut dyn HuntReporter,
) -> Result<Hunted, RunError> {
    let mut hunter = Hunter::new(files, options, world, stop);
    if files.is_empty() {
        // This may install a library, which the budget is not for.
        let scope = cancellable(&|| stop.load(Ordering::Relaxed), || world.hunt_scope());
        let mut scope = scope.transpose().map_err(RunError::OfCaller)?.flatten();
        hunter.started = Instant::now();
        let library = scope.as_mut().and_then(|scope| scope.library.as_mut());
        hunter.singles = library.map(|own| std::mem::take(&mut own.single_faults)).unwrap_or_default();
        hunter.pool = Pool::new(scope);
    }
    hunter.pool.can_branch = world.can_branch();
    search(&mut hunter, options.jobs.get(), reporter)?;
    let go_on_at = hunter.seeds_left().next();
    hunter.note_progress();
    hunter.leave_out_singles();
    hunter.count_untested_runs();
    Ok(Hunted {
        record: hunter.record(),
        failures: hunter.failures,
        not_deterministic: hunter.not_deterministic,
        errors: hunter.errors,
        unwritten: hunter.unwritten,
        go_on_at,
    })
}

struct Hunter<'h> {
    files: &'h [Arc<Scenario>],
    options: &'h HuntOptions,
    world: &'h dyn World,
    pool: Pool,
    stop: &'h AtomicBool,
    started: Instant,
    /// Those of the hunted library.
    singles: Vec<SingleFault>,
    record: HuntRecord,
    shard: ShardRecord,
    failures: Vec<Failure>,
    not_deterministic: Vec<u64>,
    errors: Vec<(u64, String)>,
    /// By the path of each hunted file: what none of its runs has tried, and the number of its runs with a gap.
    untested: BTreeMap<String, (Untested, u64)>,
    unwritten: Option<String>,
}

/// The result of one seed.
struct Ran {
    draft: Draft,
    trial: Trial,
    failure: Option<Failure>,
    /// Whether all runs of the plan had the same trace.
    same: bool,
    cpu: Duration,
}

impl<'h> Search for Hunter<'h> {
    /// A seed, and the number of runs before it.
    type Draft = (u64, u64);
    type Ran = Result<Ran, RunError>;
    type Error = RunError;
    type Reporter = dyn HuntReporter + 'h;

    fn is_over(&self) -> bool {
        let is_hopeless = self.errors.len() as u64 == self.shard.runs.max(HOPELESS);
        self.is_past(Duration::ZERO) || is_hopeless || self.options.fail_fast && !self.failures.is_empty()
    }

    fn draw(&mut self) -> Vec<(u64, u64)> {
        let size = match () {
            () if self.world.runs_in_real_time() => self.options.jobs.get(),
            () if self.world.starts_brokers() => ROUND_OF_PROGRAMS / 2,
            () if self.world.starts_programs() => ROUND_OF_PROGRAMS,
            () => ROUND,
        };
        self.seeds_left().take(size).zip(self.shard.runs..).collect()
    }

    fn run(&self, &(seed, turn): &(u64, u64), is_void: &(dyn Fn() -> bool + Sync)) -> Option<Self::Ran> {
        let one = || unless_interrupted(with_grace(GRACE, || self.one(seed, turn))).transpose();
        match self.world.starts_programs() && !self.world.runs_in_real_time() {
            true => cancellable(&|| is_void() || self.is_past(ENDS_WITHIN), one)?,
            false => one(),
        }
    }

    fn ends_round(&self, ran: &Self::Ran) -> bool {
        self.options.fail_fast && ran.as_ref().is_ok_and(|one| one.failure.is_some())
    }

    fn ended(&self, ended: usize, trials: usize, reporter: &mut Self::Reporter) {
        reporter.run_ended(ended, trials);
    }

    /// A record covers a range of seeds, so a seed that has not ended counts as inconclusive if a later one has failed.
    fn take(
        &mut self,
        round: Vec<((u64, u64), Option<Self::Ran>)>,
        reporter: &mut Self::Reporter,
    ) -> Result<(), RunError> {
        let last_failure = round.iter().rposition(|(_, ran)| matches!(ran, Some(Ok(Ran { failure: Some(_), .. }))));
        let keeps_errors = self.world.starts_programs();
        for (index, ((seed, _), ran)) in round.into_iter().enumerate() {
            let unended = || (keeps_errors && Some(index) < last_failure).then(|| Err(SeedError::Unfinished.into()));
            match ran.or_else(unended) {
                None => return Ok(()),
                Some(Err(error)) if keeps_errors => {
                    self.shard.runs += 1;
                    self.shard.inconclusive += 1;
                    self.errors.push((seed, error.to_string()));
                    self.count_single(seed, Outcome::NotInjected);
                }
                Some(ran) => self.take_run(seed, ran?, reporter)?,
            }
            self.shard.done_until = seed + 1;
        }
        self.note_progress();
        let (HuntOptions { seeds, budget, part, .. }, record) = (self.options, self.record());
        let seeds = seeds.end.checked_sub(seeds.start).filter(|_| budget.is_none());
        self.pool.reached_elsewhere.extend(reporter.share(&record));
        reporter.round(&record, record.runs_done(), seeds.map(|seeds| seeds / part.1));
        Ok(())
    }
}

impl<'h> Hunter<'h> {
    fn new(
        files: &'h [Arc<Scenario>],
        options: &'h HuntOptions,
        world: &'h dyn World,
        stop: &'h AtomicBool,
    ) -> Hunter<'h> {
        let mut record = HuntRecord::new(ObsKind::ALL.iter().map(|kind| kind.name().to_owned()));
        record.tribunal = tribunal_language::build::id().to_owned();
        record.paths = files.iter().map(|scenario| scenario.path.clone()).collect();
        record.bugs = options.bugs.iter().map(|bug| bug.id().to_owned()).collect();
        let (part, parts) = options.part;
        let (from, until) = (options.seeds.start, options.seeds.end);
        Hunter {
            files,
            options,
            world,
            pool: Pool::default(),
            stop,
            started: Instant::now(),
            singles: Vec::new(),
            record,
            shard: ShardRecord { from, until, part, parts, done_until: from, ..ShardRecord::default() },
            failures: Vec::new(),
            not_deterministic: Vec::new(),
            errors: Vec::new(),
            untested: BTreeMap::new(),
            unwritten: None,
        }
    }

    /// The record so far.
    fn record(&self) -> HuntRecord {
        let mut record = self.record.clone();
        record.shards.insert(self.shard.name(), self.shard.clone());
        record
    }

    /// Takes the gaps of a run of a hunted file.
    fn note_untested(&mut self, path: &str, trial: &Trial) {
        let (common, runs) = self.untested.entry(path.to_owned()).or_insert_with(|| (trial.untested.clone(), 0));
        *common = Untested::of_all([&*common, &trial.untested]);
        *runs += u64::from(trial.limit.is_none() && trial.untested.reason().is_some());
    }

    /// A run with a gap is inconclusive if no other run of its file has closed that gap.
    fn count_untested_runs(&mut self) {
        let untested = self.untested.values().filter(|(common, _)| common.reason().is_some());
        self.shard.inconclusive += untested.map(|(_, runs)| runs).sum::<u64>();
    }

    fn is_own(&self, seed: u64) -> bool {
        stable_hash(&seed) % self.options.part.1 == self.options.part.0 - 1
    }

    fn seeds_left(&self) -> impl Iterator<Item = u64> {
        (self.shard.done_until..self.options.seeds.end).filter(|seed| self.is_own(*seed))
    }

    fn note_progress(&mut self) {
        let next = self.seeds_left().next();
        self.shard.done_until = next.unwrap_or(self.options.seeds.end);
        self.shard.wall_s = self.started.elapsed().as_secs_f64();
    }

    fn is_past(&self, grace: Duration) -> bool {
        self.stop.load(Ordering::Relaxed)
            || self.options.budget.is_some_and(|budget| self.started.elapsed() >= budget + grace)
    }

    /// The first seed with a single fault. A range that begins where an earlier hunt has stopped goes on with its faults.
    fn first_of_singles(&self) -> u64 {
        let start = self.options.seeds.start;
        start - Some(start % FRESH_SEEDS_APART).filter(|done| *done < 2 * self.singles.len() as u64).unwrap_or(0)
    }

    /// The single fault that a seed gets.
    fn single(&self, seed: u64) -> Option<&SingleFault> {
        let number = seed - self.first_of_singles();
        let later = (number + 1).saturating_sub(SINGLES_FIRST);
        self.singles.get(usize::try_from(number - later / 4).ok()?).filter(|_| later == 0 || !later.is_multiple_of(4))
    }

    fn count_single(&mut self, seed: u64, outcome: Outcome) {
        if let Some(role) = self.single(seed).map(|single| single.role.clone()) {
            self.record.coverage_of(&self.shard.name()).count(&role.name, outcome);
        }
    }

    fn leave_out_singles(&mut self) {
        let end = self.first_of_singles().saturating_add(2 * self.singles.len() as u64);
        let left = Vec::from_iter(
            (self.shard.done_until..end).filter(|seed| self.is_own(*seed) && self.single(*seed).is_some()),
        );
        for seed in left {
            self.count_single(seed, Outcome::LeftOut);
            self.record.coverage_of(&self.shard.name()).rest_s +=
                self.shard.wall_s / self.shard.runs.max(1) as f64 * 4.0 / 3.0;
        }
    }

    /// The run of a seed.
    fn draft(&self, seed: u64, turn: u64) -> Result<Draft, RunError> {
        if !self.files.is_empty() {
            return Ok(self.pool.next_of(self.files, turn, seed));
        }
        let name = format!("hunt-{seed:x}");
        let invalid = |mistakes| RunError::from(SeedError::InvalidScenario { seed, mistakes });
        let mut draft = match self.single(seed) {
            Some(single) => Draft::new(space::roles::with_fault(single, &name).into(), seed),
            None if !self.singles.is_empty() && (seed - self.first_of_singles()) % DENSE_EVERY == 3 => {
                Draft::new(space::roles::dense(&self.singles, seed, &name).into(), seed)
            }
            None => self.pool.next(seed, &name),
        };
        if draft.generator != Some(Generator::Catalog) {
            let path = RunFolder::path_of(&self.options.out, &name, draft.seed).join("scenario.toml");
            draft.scenario =
                space::whole::written(&draft.scenario, &path.display().to_string()).map_err(invalid)?.into();
        }
        Ok(draft)
    }

    fn one(&self, seed: u64, turn: u64) -> Result<Ran, RunError> {
        let started = cpu();
        let bugs = &self.options.bugs[..];
        let draft = self.draft(seed, turn)?;
        let mut plan = draft.plan();
        for property in &self.options.never {
            if !plan.expect.never.contains(property) {
                plan.expect.never.push(*property);
            }
        }
        let plan = Arc::new(plan);
        // Recording costs little beside programs, and saves a second run of a failure.
        let explain = self.world.starts_programs();
        let trial = run_caught(self.world, &plan, &How { bugs, explain, coverage: true, ..How::default() });
        if trial.is_err() && self.files.is_empty() {
            // The error names this file.
            let folder = RunFolder::claim(&RunFolder::path_of(&self.options.out, &plan.scenario, plan.seed))?;
            folder.write_text(
                "scenario.toml",
                &Scenario { seeds: Seeds { start: plan.seed, end: plan.seed + 1 }, ..(*draft.scenario).clone() }
                    .to_toml(),
            )?;
        }
        let trial = trial?;
        let mut same = true;
        if self.options.check_determinism {
            same = run_caught(self.world, &plan, &How { bugs, ..How::default() })?.trace_hash == trial.trace_hash;
        }
        let [violations, ..] = judge(&plan.expect, trial.violations.clone());
        let mut failure = None;
        if !violations.is_empty() {
            let (violation, hash) =
                if explain { (None, trial.trace_hash) } else { explained(&plan, bugs, EndsAt::None, self.world)? };
            same &= hash == trial.trace_hash;
            let violation = violation.unwrap_or_else(|| violations[0].clone());
            failure = Some(Failure { scenario: draft.scenario.clone(), plan, violation, folder: None });
        }
        let cpu = cpu().saturating_sub(started);
        Ok(Ran { draft, trial, failure, same, cpu })
    }

    fn take_run(&mut self, seed: u64, ran: Ran, reporter: &mut dyn HuntReporter) -> Result<(), RunError> {
        let Ran { draft, mut trial, failure, same, cpu } = ran;
        self.count_single(
            seed,
            if trial.struck.iter().any(|one| !one.is_left_out) { Outcome::Passed } else { Outcome::NotInjected },
        );
        if !self.files.is_empty() && failure.is_none() {
            self.note_untested(&draft.scenario.path, &trial);
        }
        let new_marks = self.pool.take(draft, &mut trial);
        self.record.note(seed, new_marks.iter().map(ToString::to_string), trial.reached.iter().map(|kind| kind.name()));
        if self.record.runs.len() < KEPT_RUNS {
            let run = HuntRun {
                simulated_s: trial.simulated.as_secs_f64(),
                operations: trial.operations,
                faults: trial.faults,
                ack_median_ms: trial.acks.map(|acks| acks.median.as_secs_f64() * 1e3),
                ack_max_ms: trial.acks.map(|acks| acks.max.as_secs_f64() * 1e3),
            };
            self.record.runs.insert(format!("{seed:#x}"), run);
        }
        for one in &trial.outcomes {
            let sums = self.shard.properties.entry(one.property.clone()).or_default().entry(one.outcome).or_default();
            *sums = [sums[0] + 1, sums[1] + one.cases];
        }
        self.record.note_excuses(&self.shard.name(), &trial.excused);
        self.shard.runs += 1;
        self.shard.cpu_s += cpu.as_secs_f64();
        self.shard.simulated_s += trial.simulated.as_secs_f64();
        self.shard.inconclusive += u64::from(trial.limit.is_some());
        if !same {
            self.not_deterministic.push(seed);
        }
        let Some(mut failure) = failure else { return Ok(()) };
        self.shard.violated += 1;
        let earlier = self.record.failures.get(&failure.signature().to_string()).map_or(0, |known| known.seeds.len());
        let new = earlier == 0;
        let keeps_several = self.files.is_empty() && self.world.starts_programs() && !self.world.runs_in_real_time();
        if new || keeps_several && earlier < HuntScope::KEPT_FAILURES {
            let written = failure.write(&self.options.bugs, &self.options.out, reporter.wants_reports(), self.world);
            if let Err(error) = written {
                self.unwritten.get_or_insert(error.to_string());
            }
        }
        let record = failure.record(seed, &self.options.bugs);
        if new {
            reporter.failure(&record);
            self.failures.push(failure);
        }
        self.record.note_failure(record);
        Ok(())
    }
}

/// The processor time of this thread, or wall-clock time where the system does not report it.
fn cpu() -> Duration {
    let stat = std::fs::read_to_string("/proc/thread-self/schedstat").ok();
    let nanos = stat.as_deref().and_then(|stat| stat.split(' ').next()?.parse().ok());
    nanos.map_or_else(
        || std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default(),
        Duration::from_nanos,
    )
}
