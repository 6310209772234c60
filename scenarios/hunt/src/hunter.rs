//! The rounds of a hunt.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use tribunal_common::ObsKind;
use tribunal_contract::SortedMap;
use tribunal_language::internal::{Scenario, Seeds};
use tribunal_reports::HuntExcuses;
use tribunal_reports::RunFolder;
use tribunal_reports::hunt::{HuntRecord, HuntRun, ShardRecord};
use tribunal_sim::stable_hash;
use tribunal_world::internal::{EndsAt, How, HuntScope, RunError, Trial, World, judge, run_caught};

use super::budget::Generator;
use super::failure::{Failure, explained};
use super::pool::{Draft, Pool};
use super::{HuntOptions, HuntReporter, ROUND, space};

/// The result of a hunt.
#[derive(Clone, Debug)]
pub struct Hunted {
    /// The record, for keeping and merging.
    pub record: HuntRecord,
    /// The cases that excuses have covered.
    pub excuses: HuntExcuses,
    /// The first failure of each signature, in the order of the seeds.
    pub failures: Vec<Failure>,
    /// Seeds whose plan ran twice with different traces.
    pub not_deterministic: Vec<u64>,
    /// The seeds whose programs failed in a way that says nothing about a property, each with the reason. They count as
    /// inconclusive.
    pub errors: Vec<(u64, String)>,
    /// The first seed that was not run; none if all were.
    pub go_on_at: Option<u64>,
}

/// The number of runs in the figures of the record, which bounds its size.
const KEPT_RUNS: usize = 5_000;

/// The seeds of a round whose runs start programs and repeat. Such a hunt has few runs to learn from.
const ROUND_OF_PROGRAMS: usize = 16;
/// A hunt ends if this many runs have all ended in an error.
const HOPELESS: u64 = 3;

/// Hunts in the given scenarios, or in the whole space and the catalog if none are given. The hunt ends when the seeds
/// or the budget are used up, or when `stop` is set.
///
/// # Errors
/// If a folder cannot be written, or the space draws an invalid scenario.
pub fn hunt(
    files: &[Arc<Scenario>],
    options: &HuntOptions,
    world: &dyn World,
    stop: &AtomicBool,
    reporter: &mut dyn HuntReporter,
) -> Result<Hunted, RunError> {
    hunt_with(true, files, options, world, stop, reporter)
}

/// The same. Without newer keys, the released form of each plan repeats its run.
pub(crate) fn hunt_with(
    has_newer_keys: bool,
    files: &[Arc<Scenario>],
    options: &HuntOptions,
    world: &dyn World,
    stop: &AtomicBool,
    reporter: &mut dyn HuntReporter,
) -> Result<Hunted, RunError> {
    let mut hunter = Hunter::new(files, options, world);
    if files.is_empty() {
        hunter.pool = Pool::new(world.hunt_scope().map_err(RunError::new)?);
    }
    let size = match () {
        () if world.runs_in_real_time() => options.jobs.get(),
        () if world.starts_brokers() => ROUND_OF_PROGRAMS / 2,
        () if world.starts_programs() => ROUND_OF_PROGRAMS,
        () => ROUND,
    };
    (hunter.pool.has_newer_keys, hunter.pool.can_branch) = (has_newer_keys, has_newer_keys && world.can_branch());
    let started = Instant::now();
    let (part, parts) = options.part;
    let mut go_on_at = None;
    let mut seeds = options.seeds.iter().filter(|seed| stable_hash(seed) % parts == part - 1).peekable();
    loop {
        let spent = options.budget.is_some_and(|budget| started.elapsed() >= budget);
        let found = options.fail_fast && !hunter.failures.is_empty();
        let is_hopeless = hunter.errors.len() as u64 == hunter.shard.runs.max(HOPELESS);
        if spent || found || is_hopeless || stop.load(Ordering::Relaxed) {
            break;
        }
        let round: Vec<u64> = seeds.by_ref().take(size).collect();
        if round.is_empty() {
            break;
        }
        let halt = || stop.load(Ordering::Relaxed) || options.budget.is_some_and(|budget| started.elapsed() >= budget);
        let taken = hunter.round(&round, &halt, reporter)?;
        if let Some(&left) = round.get(taken) {
            hunter.shard.done_until = left;
            go_on_at = Some(left);
            break;
        }
        hunter.shard.wall_s = started.elapsed().as_secs_f64();
        hunter.shard.done_until = seeds.peek().copied().unwrap_or(options.seeds.end);
        let seeds = options.seeds.end.checked_sub(options.seeds.start).filter(|_| options.budget.is_none());
        let record = hunter.record();
        reporter.round(&record, record.runs_done(), seeds.map(|seeds| seeds / parts));
    }
    let go_on_at = go_on_at.or_else(|| seeds.peek().copied());
    hunter.shard.done_until = go_on_at.unwrap_or(options.seeds.end);
    hunter.shard.wall_s = started.elapsed().as_secs_f64();
    Ok(Hunted {
        record: hunter.record(),
        excuses: hunter.excuses,
        failures: hunter.failures,
        not_deterministic: hunter.not_deterministic,
        errors: hunter.errors,
        go_on_at,
    })
}

struct Hunter<'h> {
    files: &'h [Arc<Scenario>],
    options: &'h HuntOptions,
    world: &'h dyn World,
    pool: Pool,
    record: HuntRecord,
    shard: ShardRecord,
    excuses: HuntExcuses,
    failures: Vec<Failure>,
    not_deterministic: Vec<u64>,
    errors: Vec<(u64, String)>,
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

impl<'h> Hunter<'h> {
    fn new(files: &'h [Arc<Scenario>], options: &'h HuntOptions, world: &'h dyn World) -> Hunter<'h> {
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
            excuses: HuntExcuses::default(),
            record,
            shard: ShardRecord { from, until, part, parts, done_until: from, ..ShardRecord::default() },
            failures: Vec::new(),
            not_deterministic: Vec::new(),
            errors: Vec::new(),
        }
    }

    /// The record so far.
    fn record(&self) -> HuntRecord {
        let mut record = self.record.clone();
        record.shards.insert(self.shard.name(), self.shard.clone());
        record
    }

    /// Runs the seeds of a round, all based on the results of earlier rounds, and takes their results in the order of
    /// the seeds. Returns the number of results taken: all, or those before the first one that was not done when `halt`
    /// became true. With `fail_fast` the first failure is the last result, whatever other jobs have done meanwhile.
    fn round(
        &mut self,
        seeds: &[u64],
        halt: &(dyn Fn() -> bool + Sync),
        reporter: &mut dyn HuntReporter,
    ) -> Result<usize, RunError> {
        let (next, mut ran) = (AtomicUsize::new(0), SortedMap::new());
        std::thread::scope(|scope| {
            let (sender, results) = mpsc::channel();
            for sender in std::iter::repeat_n(sender, self.options.jobs.get().min(seeds.len())) {
                let (hunter, next) = (&*self, &next);
                scope.spawn(move || {
                    loop {
                        let index = next.fetch_add(1, Ordering::Relaxed);
                        if index >= seeds.len() || halt() {
                            break;
                        }
                        let turn = hunter.shard.runs + index as u64;
                        let one = hunter.one(seeds[index], turn);
                        if hunter.options.fail_fast && one.as_ref().is_ok_and(|one| one.failure.is_some()) {
                            next.store(seeds.len(), Ordering::Relaxed);
                        }
                        _ = sender.send((index, one));
                    }
                });
            }
            for (index, one) in results {
                ran.insert(index, one);
                reporter.run_ended(ran.len(), seeds.len());
            }
        });
        let mut taken = 0;
        for (index, one) in ran {
            if index != taken || self.options.fail_fast && !self.failures.is_empty() {
                break;
            }
            match one {
                // The released result has no place for errors.
                Err(error) if self.world.starts_programs() && self.pool.has_newer_keys => {
                    self.shard.runs += 1;
                    self.shard.inconclusive += 1;
                    self.errors.push((seeds[index], error.to_string()));
                }
                one => self.take(seeds[index], one?, reporter)?,
            }
            taken += 1;
        }
        Ok(taken)
    }

    /// The run of a seed.
    fn draft(&self, seed: u64, turn: u64) -> Result<Draft, RunError> {
        if !self.files.is_empty() {
            return Ok(self.pool.next_of(self.files, turn, seed));
        }
        let name = format!("hunt-{seed:x}");
        let invalid = |wrong| RunError::new(format!("seed {seed:#x} drew no valid scenario:\n{wrong}"));
        let mut draft = self.pool.next(seed, &name);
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
            let folder = RunFolder::create(&RunFolder::path_of(&self.options.out, &plan.scenario, plan.seed))?;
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

    fn take(&mut self, seed: u64, ran: Ran, reporter: &mut dyn HuntReporter) -> Result<(), RunError> {
        let Ran { draft, mut trial, failure, same, cpu } = ran;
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
        self.excuses.add(&self.shard.name(), &trial.excused);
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
            failure.write(&self.options.bugs, &self.options.out, reporter.wants_reports(), self.world)?;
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
