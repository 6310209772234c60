//! Turns paths and seeds from the command line into requests for runs.

use std::fmt;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tribunal_common::Bug;
use tribunal_contract::StableSort;
use tribunal_language::files::{self, LoadError};
use tribunal_language::nearest::nearest;
use tribunal_language::plan::is_plan;
use tribunal_language::{Diagnostics, Plan, Scenario, Seeds, Source, parse_seed};
use tribunal_reports::{ReportError, RunFolder, TraceFile};
use tribunal_service::scenario::LiveScenario;
use tribunal_world::Script;
use tribunal_world::run::{RunRequest, Subject};

use super::args::{LATEST_RUN, SeedArgs};
use super::worlds;
use super::wrong::Wrong;

/// The contents of a file.
pub(super) enum Selection {
    Plan(Arc<Plan>, String),
    Scenario(Arc<Scenario>),
}

impl Selection {
    /// Parses a file as a plan or a scenario, whichever it is.
    pub(super) fn of(source: Source) -> Result<Selection, Diagnostics> {
        let source = worlds::for_world(source);
        if is_plan(&source) {
            let path = source.name().to_owned();
            let mut plan = Plan::parse(source)?;
            // The faults of a regression cite its own lines, wherever it has been moved. The copy in a run folder cites the original.
            if plan.found.is_some() && !Path::new(&path).ends_with("plan.toml") {
                plan.path.clone_from(&path);
            }
            Ok(Selection::Plan(Arc::new(plan), path))
        } else {
            let scenario = Scenario::parse(source.clone())?;
            if has_simulated_program(&scenario) {
                LiveScenario::check_for_simulation(source)?;
            }
            Ok(Selection::Scenario(Arc::new(scenario)))
        }
    }

    fn count(&self, seeds: &SeedArgs) -> u64 {
        match self {
            Selection::Scenario(scenario) if seeds.seed.is_none() => seeds.seeds.unwrap_or(scenario.seeds).count(),
            _ => 1,
        }
    }

    /// The `nth` run, from 0.
    fn request(&self, seeds: &SeedArgs, nth: u64) -> RunRequest {
        match self {
            Selection::Plan(plan, path) => {
                RunRequest { subject: Subject::Plan(plan.clone(), path.clone()), recorded: None, required: false }
            }
            Selection::Scenario(scenario) => {
                let Seeds { start, end } = scenario.seeds;
                let seed = seeds.seed.unwrap_or(seeds.seeds.map_or(start, |chosen| chosen.start) + nth);
                // The requirements of a scenario over its seeds apply if all of these are run.
                let required = seeds.seed.is_none() && seeds.seeds.is_none_or(|s| s.count() >= end - start);
                RunRequest { subject: Subject::Seed(scenario.clone(), seed), recorded: None, required }
            }
        }
    }
}

fn has_simulated_program(scenario: &Scenario) -> bool {
    worlds::is_deterministic() && (scenario.live.serve.command.is_some() || !scenario.live.apps.is_empty())
}

impl fmt::Display for Selection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Selection::Plan(plan, _) => {
                let faults = tribunal_reports::words::count(plan.faults.len() as u64, "fault");
                write!(f, "plan of {} seed {:#x}, {faults}", plan.scenario, plan.seed)
            }
            Selection::Scenario(scenario) => {
                write!(f, "{}, seeds {}, {:?} simulated", scenario.name, scenario.seeds, scenario.duration)
            }
        }
    }
}

/// The number of seeds of a scenario that are run before the next scenario has its turn.
const SEEDS_OF_A_TURN: u64 = 50;
/// The maximum number of runs of one command. Their requests are all in memory.
const MAX_RUNS: u64 = 10_000_000;

/// The runs of the given files. Without files, those of all regressions and the catalog.
pub(super) fn runs(paths: &[PathBuf], seeds: &SeedArgs) -> Result<Vec<RunRequest>, Wrong> {
    let files: Vec<Source> =
        if paths.is_empty() { files::regressions().chain(files::catalog()).collect() } else { files(paths)? };
    runs_of(files, seeds)
}

/// The runs of these files.
pub(super) fn runs_of(files: Vec<Source>, seeds: &SeedArgs) -> Result<Vec<RunRequest>, Wrong> {
    // The mistakes of all files are reported before anything runs.
    let (mut selections, mut wrong) = (Vec::new(), Vec::new());
    for source in files {
        match Selection::of(source) {
            Ok(Selection::Scenario(scenario)) if !scenario.apps().is_empty() && !has_simulated_program(&scenario) => {
                let app = scenario.apps()[0].to_owned();
                return Err(Wrong::usage(SelectError::AppOfTest { scenario: scenario.name.clone(), app }));
            }
            Ok(selection) => selections.push(selection),
            Err(mut diagnostics) => wrong.append(&mut diagnostics.0),
        }
    }
    if !wrong.is_empty() {
        return Err(Wrong::File(Diagnostics(wrong).into()));
    }
    let total = selections.iter().map(|selection| selection.count(seeds)).fold(0, u64::saturating_add);
    if total == 0 {
        return Err(Wrong::nothing(SelectError::NoRuns));
    }
    if total > MAX_RUNS {
        return Err(Wrong::usage(SelectError::TooManyRuns(total)));
    }
    // Scenarios take turns, so that a find in one of them does not wait for all seeds of the earlier ones.
    let (mut requests, mut from) = (Vec::with_capacity(total as usize), 0);
    while !selections.is_empty() {
        let to = from + SEEDS_OF_A_TURN;
        for selection in &selections {
            requests.extend((from..to.min(selection.count(seeds))).map(|nth| selection.request(seeds, nth)));
        }
        selections.retain(|selection| selection.count(seeds) > to);
        from = to;
    }
    Ok(requests)
}

/// The files of the paths, which may be files, folders or built-in names.
pub(super) fn files(paths: &[PathBuf]) -> Result<Vec<Source>, Wrong> {
    let mut all = Vec::new();
    for path in paths {
        if path.is_dir() {
            let found = folder(path)?;
            if found.is_empty() {
                return Err(Wrong::nothing(SelectError::EmptyFolder(path.clone())));
            }
            all.extend(found);
            continue;
        }
        match files::load(path) {
            Ok(source) => all.push(source),
            Err(error) => {
                let name = path.to_str().unwrap_or_default();
                let named = KINDS.iter().find_map(|kind| files::builtin(&format!("scenarios/{kind}/{name}.toml")));
                all.push(named.ok_or_else(|| or_did_they_mean(path, error))?);
            }
        }
    }
    Ok(all)
}

/// Whether its name is that of a file which only the import reads.
pub(super) fn is_of_deployment(path: &Path) -> bool {
    path.extension().is_some_and(|ending| ["yml", "yaml", "properties", "json"].iter().any(|own| ending == *own))
}

/// The folders of built-in files whose names may be given.
const KINDS: [&str; 3] = ["catalog", "regressions", "sweeps"];

fn built_in() -> impl Iterator<Item = Source> {
    files::catalog().chain(files::regressions()).chain(files::sweeps())
}

/// The error, with the nearest file or built-in name.
fn or_did_they_mean(path: &Path, mut error: files::FileError) -> files::FileError {
    let name = path.to_str().unwrap_or_default();
    let with_ending = format!("{name}.toml");
    let newest = Path::new(LATEST_RUN);
    let named: Vec<Source> = built_in().collect();
    let names = named.iter().filter_map(|source| Path::new(source.name()).file_stem()?.to_str());
    error.why += &match nearest(name.trim_end_matches(".toml"), names) {
        _ if Path::new(&with_ending).is_file() => format!("; did you mean {with_ending}?"),
        _ if name == "latest" && newest.exists() => format!("; did you mean {}?", newest.display()),
        _ if parse_seed(name).is_ok() => format!("; a seed goes with its scenario, as in `FILE --seed {name}`"),
        Some(meant) => format!("; did you mean {meant}?"),
        None if name.contains(['/', '.']) => String::new(),
        None => ", and no built-in scenario; `tribunal list scenarios` lists those".to_owned(),
    };
    error
}

/// The TOML files directly in a folder, sorted by name.
fn folder(path: &Path) -> Result<Vec<Source>, Wrong> {
    let entries = std::fs::read_dir(path)
        .map_err(|error| files::FileError { path: path.display().to_string(), why: error.to_string() })?;
    let mut paths: Vec<PathBuf> = entries.filter_map(Result::ok).map(|entry| entry.path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "toml"));
    paths.stable_sort();
    paths.iter().map(|path| files::load(path).map_err(Wrong::from)).collect()
}

/// The counterexample of a check, if the path is one: its plan, or the folder with its plan.
pub(super) fn script(what: &Path) -> Result<Option<Script>, Wrong> {
    let in_folder = what.join("plan.toml");
    let path = if what.is_dir() { &in_folder } else { what };
    match files::load(path) {
        Ok(source) if Script::is_script(&source) => {
            let bad = |why| files::FileError { path: source.name().to_owned(), why };
            Ok(Some(Script::parse(source.text()).map_err(|error| bad(error.to_string()))?))
        }
        // The other readers report what is wrong with it.
        _ => Ok(None),
    }
}

/// The run that is repeated, and the bugs that it had.
pub(super) fn replay(what: &Path, seed: Option<u64>) -> Result<(RunRequest, Vec<Bug>), Wrong> {
    if what.is_dir() {
        if seed.is_some() {
            return Err(Wrong::usage(SelectError::SeedForRun));
        }
        return recorded(what);
    }
    let source = files(&[what.to_owned()])?.remove(0);
    let subject = match (Selection::of(source).map_err(LoadError::from)?, seed) {
        (Selection::Plan(plan, path), None) => {
            let recorded = plan.found.as_ref().map(|found| found.trace_hash);
            let bugs = plan.found.as_ref().map(|found| found.bugs.clone()).unwrap_or_default();
            return Ok((RunRequest { subject: Subject::Plan(plan, path), recorded, required: false }, bugs));
        }
        (Selection::Plan(..), Some(_)) => {
            return Err(Wrong::usage(SelectError::SeedForPlan));
        }
        (Selection::Scenario(scenario), Some(seed)) => Subject::Seed(scenario, seed),
        (Selection::Scenario(_), None) => {
            return Err(Wrong::usage(SelectError::NoSeed));
        }
    };
    Ok((RunRequest { subject, recorded: None, required: false }, Vec::new()))
}

/// The run without some of its faults, counted from 1. It is another run, so there is no trace to compare it with.
pub(super) fn without(request: RunRequest, faults: &[NonZeroUsize]) -> Result<RunRequest, Wrong> {
    if faults.is_empty() {
        return Ok(request);
    }
    let mut plan = (*request.subject.plan()).clone();
    let all = plan.faults.len();
    if let Some(none) = faults.iter().find(|nth| nth.get() > all) {
        return Err(Wrong::usage(SelectError::NoSuchFault { nth: *none, faults: all }));
    }
    let mut nth = 0;
    plan.faults.retain(|_| {
        nth += 1;
        !faults.iter().any(|dropped| dropped.get() == nth)
    });
    let path = request.subject.path().to_owned();
    Ok(RunRequest { subject: Subject::Plan(Arc::new(plan), path), recorded: None, required: false })
}

/// Requires that an existing trace is the trace of the run, and that this build can read it. A trace of another version
/// could not be compared.
fn check_trace(path: &Path, hash: u64) -> Result<(), Wrong> {
    let corrupt = |why: String| Wrong::Record(ReportError::Corrupt { path: path.to_owned(), why });
    if !tribunal_reports::stored::exists(path) {
        return Ok(());
    }
    let found = TraceFile::open(path).and_then(|file| file.read(|_| Ok(()))).flatten();
    match found.map_err(Wrong::Record)? {
        found if found == hash => Ok(()),
        found => Err(corrupt(format!("a trace of another run: its hash is {found:016x}, the verdict's {hash:016x}"))),
    }
}

/// The run of a folder, and its bugs.
fn recorded(folder: &Path) -> Result<(RunRequest, Vec<Bug>), Wrong> {
    let verdict = RunFolder::open(folder).and_then(|folder| folder.read_verdict()).map_err(Wrong::Record)?;
    let corrupt = |why: String| {
        let path = folder.join("verdict.json");
        Wrong::Record(ReportError::Corrupt { path, why })
    };
    let hash =
        parse_seed(&verdict.trace_hash).map_err(|_| corrupt(format!("`{}` is no trace hash", verdict.trace_hash)))?;
    let bugs = verdict.bugs.iter().map(|id| Bug::from_id(id).ok_or_else(|| corrupt(format!("`{id}` is no bug"))));
    let bugs: Vec<Bug> = bugs.collect::<Result<_, _>>()?;
    check_trace(&folder.join("trace.bin"), hash)?;
    let path = folder.join("plan.toml");
    let plan = Plan::parse(worlds::for_world(files::load(&path)?)).map_err(LoadError::from)?;
    let subject = Subject::Plan(Arc::new(plan), path.display().to_string());
    // A run that a limit or an interruption has ended has the hash of only a part of its trace.
    Ok((RunRequest { subject, recorded: verdict.limit.is_none().then_some(hash), required: false }, bugs))
}

/// Why paths and seeds select no runs.
#[derive(Debug)]
enum SelectError {
    AppOfTest { scenario: String, app: String },
    EmptyFolder(PathBuf),
    NoRuns,
    NoSeed,
    NoSuchFault { nth: NonZeroUsize, faults: usize },
    SeedForPlan,
    SeedForRun,
    TooManyRuns(u64),
}

impl fmt::Display for SelectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AppOfTest { scenario, app } => {
                write!(f, "{scenario} has a fault for the application `{app}`, which only its test has: run that test")
            }
            Self::EmptyFolder(path) => write!(f, "{}: there are no .toml files", path.display()),
            Self::NoRuns => write!(f, "there is nothing to run"),
            Self::NoSeed => write!(f, "which run? a scenario file needs --seed, such as --seed 0"),
            Self::NoSuchFault { nth, faults } => write!(f, "there is no fault {nth}: the plan has {faults}"),
            Self::SeedForPlan => write!(f, "a plan has its seed: --seed goes with a scenario file"),
            Self::SeedForRun => write!(f, "a run has its seed: --seed goes with a scenario file"),
            Self::TooManyRuns(total) => write!(
                f,
                "{total} runs are more than the limit of {MAX_RUNS}: narrow --seeds, or search with `tribunal hunt`, which \
                 takes any range"
            ),
        }
    }
}

impl std::error::Error for SelectError {}

/// `--seeds` has more seeds than a command takes.
#[derive(Debug)]
pub(super) struct TooManySeeds {
    /// What the command makes, such as `drill`.
    pub(super) command: &'static str,
    pub(super) most: u64,
}

impl fmt::Display for TooManySeeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a {} takes at most {} seeds: narrow --seeds", self.command, self.most)
    }
}

impl std::error::Error for TooManySeeds {}
