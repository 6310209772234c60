//! Shrinks a plan from start to end, and keeps the result.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tribunal_common::Bug;
use tribunal_contract::SortedSet;
use tribunal_language::Plan;
use tribunal_language::plan::Found;
use tribunal_reports::hunt::ShrinkRecord;
use tribunal_reports::secrets::without_passwords;
use tribunal_reports::{own_file, whole_file};
use tribunal_world::run::{EndsAt, How, RunError, Violation, World, judge, run_caught, unless_interrupted, with_grace};

use super::{Failing, MOST_EVENTS, SEEDS, Search, Size, passes, real};
use crate::explained;

/// The result of shrinking.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The small plan, including the failure that was found.
    pub plan: Plan,
    /// The failure of the small plan.
    pub violation: Violation,
    /// The size of the original plan.
    pub before: Size,
    /// The size of the small plan.
    pub after: Size,
    /// The number of runs.
    pub runs: u64,
    /// The time that shrinking took.
    pub wall: Duration,
}

/// Shrinks a plan that fails with these bugs planted. None if the plan does not fail.
///
/// # Errors
/// If runs cannot be executed.
pub fn shrink(plan: &Plan, bugs: &[Bug], max_runs: u64, world: &dyn World) -> Result<Option<Shrunk>, RunError> {
    shrink_while(plan, bugs, max_runs, world, &|_, _| ControlFlow::Continue(()))
}

/// The same. `progress` gets the number of runs and the size of the best plan after each attempt, and can end the search.
///
/// # Errors
/// If runs cannot be executed.
pub fn shrink_while(
    plan: &Plan,
    bugs: &[Bug],
    max_runs: u64,
    world: &dyn World,
    progress: &dyn Fn(u64, Size) -> ControlFlow<()>,
) -> Result<Option<Shrunk>, RunError> {
    shrink_failure(plan, bugs, Aim::First, max_runs, world, progress)
}

/// The failure of a plan that shrinking keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aim {
    /// The first one.
    First,
    /// The one that the headline of a whole run names. It is the worst, which need not be the first.
    Headline,
}

/// Runs the original plan for the failure to keep. `None` if the plan does not fail.
fn original_failure(plan: &Plan, bugs: &[Bug], aim: Aim, world: &dyn World) -> Result<Option<Failing>, RunError> {
    // In real time a run is too slow to go on after its first failure, and no candidate would repeat a later one.
    let wants_headline = aim == Aim::Headline && !world.runs_in_real_time();
    let ends_at = if wants_headline { EndsAt::None } else { EndsAt::First };
    let explain = world.starts_programs();
    let how = How { bugs, explain, signatures: true, answer: wants_headline, ends_at, ..How::default() };
    let trial = run_caught(world, plan, &how)?;
    let [violations, ..] = judge(&plan.expect, trial.violations);
    let named = match trial.answer.findings.first() {
        Some(headline) if wants_headline => headline.properties.as_slice(),
        _ => &[],
    };
    let of_headline = named.iter().find_map(|name| violations.iter().find(|one| one.property.name() == name));
    let Some(violation) = of_headline.or(violations.first()) else { return Ok(None) };
    let mut failing =
        Failing { plan: Plan { found: None, ..plan.clone() }, violation: violation.clone(), events: trial.events };
    if wants_headline && world.starts_programs() {
        // A candidate ends at its violation, and what a program does later may change the signature.
        let (ended, _) = explained(plan, bugs, EndsAt::Property(violation.property), world)?;
        failing.violation = ended.unwrap_or(failing.violation);
    }
    Ok(Some(failing))
}

/// Shrinks a plan while it keeps the failure that `aim` chooses.
///
/// # Errors
/// If runs cannot be executed.
pub fn shrink_failure(
    plan: &Plan,
    bugs: &[Bug],
    aim: Aim,
    max_runs: u64,
    world: &dyn World,
    progress: &dyn Fn(u64, Size) -> ControlFlow<()>,
) -> Result<Option<Shrunk>, RunError> {
    let started = Instant::now();
    let Some(original) = original_failure(plan, bugs, aim, world)? else { return Ok(None) };
    let begin = |is_strict| Search {
        world,
        bugs,
        is_strict,
        kept_topics: is_users(plan).then(|| plan.topics.clone()),
        progress,
        size: Size::of_plan(plan),
        signature: original.violation.signature.clone(),
        whole: plan,
        seeds: SEEDS[0],
        is_steady: false,
        best: original.plan.clone(),
        violation: original.violation.clone(),
        is_explained: false,
        best_events: original.events,
        runs: 1,
        events: 0,
        most_events: MOST_EVENTS,
        refused: SortedSet::new(),
        max_runs,
    };
    let mut search = begin(bugs.is_empty() || world.starts_programs());
    unless_interrupted(if world.starts_programs() { real::all(&mut search) } else { passes::all(&mut search) })?;
    // The best plan so far is worth nothing without these runs, so an interruption does not end them.
    if !search.is_strict && !with_grace(Duration::MAX, || holds(&search.best, world))? {
        search = Search { runs: search.runs, ..begin(true) };
        unless_interrupted(passes::all(&mut search))?;
    }
    with_grace(Duration::MAX, || search.explain())?;
    let Search { mut best, violation, runs, .. } = search;
    // The faults refer to the lines of the plan now, not to those of the scenario.
    for fault in &mut best.faults {
        fault.line = 0;
    }
    let (again, trace_hash) = with_grace(Duration::MAX, || explained(&best, bugs, EndsAt::None, world))?;
    // On real brokers that run says how often the plan fails.
    let violation = again.filter(|_| world.runs_in_real_time()).unwrap_or(violation);
    best.tribunal = tribunal_language::build::id().to_owned();
    best.found = Some(Found { signature: violation.signature.to_string(), bugs: bugs.to_vec(), trace_hash });
    let (before, after) = (Size::of_plan(plan), Size::of_plan(&best));
    Ok(Some(Shrunk { plan: best, violation, before, after, runs, wall: started.elapsed() }))
}

/// Whether a user has chosen the plan's settings, and neither a hunt nor the catalog.
fn is_users(plan: &Plan) -> bool {
    let is_drawn = plan.scenario.strip_prefix("hunt-").is_some_and(|seed| u64::from_str_radix(seed, 16).is_ok());
    !is_drawn && !plan.path.is_empty() && tribunal_language::files::builtin(&plan.path).is_none()
}

/// Whether a plan holds without planted bugs.
fn holds(plan: &Plan, world: &dyn World) -> Result<bool, RunError> {
    Ok(judge(&plan.expect, run_caught(world, plan, &How::default())?.violations)[0].is_empty())
}

/// The lines of a plan that say what its run does.
fn keys(plan: &str) -> impl Iterator<Item = &str> {
    let is_key = |line: &&str| !["#", "path = ", "tribunal = "].iter().any(|start| line.starts_with(start));
    plan.lines().filter(|line| !line.is_empty()).filter(is_key)
}

impl Shrunk {
    /// A sentence for each fault or setting that the small plan has in place of faults of the original.
    pub fn replacements(&self, original: &Plan) -> Vec<String> {
        super::merge::replacements(original, &self.plan)
    }

    /// Saves the plan as a regression in a folder. Returns its path.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn save(&self, folder: &Path) -> std::io::Result<PathBuf> {
        self.save_with_notes(folder, &[])
    }

    /// Saves the plan as a regression that ends with a comment for each note. Returns its path. No file is replaced: one
    /// that has this very plan is kept with its comments, and otherwise the plan gets another name.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn save_with_notes(&self, folder: &Path, notes: &[String]) -> std::io::Result<PathBuf> {
        std::fs::create_dir_all(folder)?;
        let name = format!("{}-{:x}.toml", self.violation.property.name(), self.plan.seed);
        // Scenarios share seeds and properties, so the second choice has the scenario's name.
        let second = folder.join(format!("{}-{name}", self.plan.scenario));
        let notes = String::from_iter(notes.iter().map(|one| format!("\n# {one}\n")));
        for path in [folder.join(name)].into_iter().chain(own_file::numbered(&second)) {
            let plan = Plan { path: path.display().to_string(), ..self.plan.clone() };
            let text = without_passwords(&plan.to_toml()) + &notes;
            match whole_file::write_new(&path, &text) {
                Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
                written => return written.map(|()| path),
            }
            if std::fs::read_to_string(&path).is_ok_and(|there| keys(&there).eq(keys(&text))) {
                return Ok(path);
            }
        }
        unreachable!("the numbers have no end")
    }

    /// The result as a hunt's record has it.
    pub fn record(&self, path: &Path) -> ShrinkRecord {
        ShrinkRecord {
            path: path.display().to_string(),
            faults: [self.before.faults, self.after.faults],
            operations: [self.before.operations, self.after.operations],
            brokers: [self.before.brokers, self.after.brokers],
            runs: self.runs,
            wall_s: self.wall.as_secs_f64(),
            signature: self.violation.signature.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU64;
    use std::sync::atomic::Ordering::Relaxed;

    use tribunal_language::Source;
    use tribunal_reports::ReportError;
    use tribunal_world::KernelWorld;
    use tribunal_world::run::Trial;

    use super::*;

    /// Has a bug of its own in plans with fewer faults, and counts the runs that are not recorded.
    struct Flawed {
        bugs: [Bug; 1],
        faults: usize,
        runs: AtomicU64,
    }

    impl World for Flawed {
        fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
            self.runs.fetch_add((!how.explain).into(), Relaxed);
            KernelWorld
                .run(plan, &How { bugs: if plan.faults.len() < self.faults { &self.bugs } else { how.bugs }, ..*how })
        }
    }

    #[test]
    fn a_large_plan_shrinks_with_few_partitions_and_keeps_its_own() {
        let text = "name = 'loss'\nduration = '10s'\ncluster = { defaults = 'short', fault_atlas = false }\n\
            topic = [{ name = 't', partitions = 60, replication = 3, min_insync = 2 }]\n\
            workload = [{ kind = 'producer', topic = 't', rate = '100/s', acks = 1 }]\n\
            fault = [{ at = '5s', partition = { isolate = 'leader:t/0' }, heal_after = '4s' }]\n\
            expect = { also_never = ['lost-write'] }";
        let plan = Plan::generate(&tribunal_language::Scenario::parse(Source::new("loss.toml", text)).unwrap(), 0);
        let shrunk = shrink(&plan, &[], 200, &KernelWorld).unwrap().unwrap();
        assert_eq!(shrunk.plan.topics, plan.topics);
        assert!(shrunk.after.operations <= 10 && shrunk.plan.duration < plan.duration, "{:?}", shrunk.after);
    }

    #[test]
    fn the_result_needs_the_planted_bug_and_both_searches_share_the_runs() {
        let text = include_str!("../../../catalog/fenced-broker-stays-out-of-isr.toml");
        let scenario = tribunal_language::Scenario::parse(Source::new("fenced.toml", text)).unwrap();
        let (plan, bugs) = (Plan::generate(&scenario, 0), [Bug::from_id("KIP-841").unwrap()]);
        let world = Flawed { bugs, faults: plan.faults.len(), runs: AtomicU64::new(0) };
        let shrunk = shrink(&plan, &bugs, 40, &world).unwrap().unwrap();
        // Each search may end with a run without the bug, and one such run lies between them.
        assert!(world.runs.load(Relaxed) <= 43, "{:?} runs", world.runs);
        assert!(holds(&shrunk.plan, &world).unwrap());
        assert!(shrunk.after.operations < shrunk.before.operations);
    }
}
