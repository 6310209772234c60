//! `tribunal hunt`.

use std::fmt;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use indicatif::ProgressBar;
use tribunal_hunt::{HuntOptions, HuntReporter, Hunted, shrink};
use tribunal_language::command::CommandLine;
use tribunal_language::files::LoadError;
use tribunal_language::{Scenario, Seeds};
use tribunal_reports::hunt::{FailureRecord, HuntRecord};
use tribunal_reports::page::write_interrupted_hunt_page;
use tribunal_reports::{ReportError, ReportOptions, machine, write_hunt_page};
use tribunal_world::run::{Refined, RunError, World, cancellable, unless_interrupted};

use super::args::{DEFAULT_OUT, MachineArgs, MessageFormat, OutputArgs, distinct};
use super::hunt_args::{HuntArgs, Part};
use super::interrupt::{self, INTERRUPTED};
use super::output::print_line;
use super::select::{self, Selection};
use super::shared_folder::Task;
use super::shrink::{explain, save, with_progress};
use super::worlds::Chosen;
use super::wrong::{Cause, Wrong, complain, say_error};
use super::{Exit, hunt_text, json, print};

/// The default budget of a hunt without seeds and budget.
pub(super) const DEFAULT_BUDGET: Duration = Duration::from_secs(60);
/// The number of seeds of a hunt without seeds. No budget lasts for so many.
const MANY: u64 = 1 << 32;
/// The time after Ctrl-C in which shrinking may still save its result.
const SAVES_WITHIN: Duration = Duration::from_secs(5);
/// The number of runs whose error is printed.
const SHOWN_ERRORS: usize = 5;

/// Hunts, shrinks the finds, and reports the result.
pub(super) fn hunt(args: &HuntArgs, chosen: &Chosen<'_>, task: Option<&Task>) -> Exit {
    let output = args.how.output;
    let world = chosen.world();
    let mut files = match scenarios(&args.paths) {
        Ok(files) => files,
        Err(wrong) => return complain(&wrong, output),
    };
    files.iter_mut().for_each(|file| args.client.apply(&mut Arc::make_mut(file).workloads));
    if let Err(why) = chosen.install(&files) {
        say_error(why, output);
        return Exit::Failed;
    }
    let (folder, file) = places(args.how.out.as_deref());
    let refined = Refined(world);
    let world: &dyn World = if args.how.check_refinement { &refined } else { world };
    match hunt_and_report(args, &files, &folder, &file, world, task) {
        Ok(exit) => exit,
        Err(error) => {
            say_error(error, output);
            Exit::Failed
        }
    }
}

/// Hunts, saves the record as `record_file`, shrinks the finds, and reports them. Without `files` the scenarios are generated.
fn hunt_and_report(
    args: &HuntArgs,
    files: &[Arc<Scenario>],
    folder: &Path,
    record_file: &Path,
    world: &dyn World,
    task: Option<&Task>,
) -> Result<Exit, RunError> {
    let output = args.how.output;
    let options = options(args, folder);
    std::fs::create_dir_all(folder).map_err(|source| ReportError::Io { path: folder.to_path_buf(), source })?;
    let mut progress = Progress { task, ..Progress::new(output, &options, !args.how.no_report) };
    let mut hunted = tribunal_hunt::hunt(files, &options, world, &INTERRUPTED, &mut progress)?;
    progress.bar.finish_and_clear();
    // Errors of writing are collected and printed last, so that none keeps a find from being reported.
    let mut write_errors: Vec<Cause> = Vec::from_iter(hunted.unwritten.take().map(Cause::from));
    // The record is saved before anything else is done with the finds.
    let mut saved = hunted.record.write(record_file);
    print_seeds_without_verdict(&hunted, output);
    if !args.no_shrink && !hunted.failures.is_empty() {
        if let Err(error) = shrink_all(&mut hunted, &options, args, world) {
            write_errors.push(Cause::from(error));
        }
        saved = hunted.record.write(record_file);
    }
    if let Err(error) = report(&hunted.record, &args.machines, output) {
        write_errors.push(error);
    }
    match saved.and_then(|()| write_page(record_file, args)) {
        Ok(page) if output.message_format == MessageFormat::Human => {
            print_result_path(page.as_deref(), record_file);
            print_how_to_continue(&hunted, args, record_file, options.seeds.end);
        }
        Ok(_) => {}
        Err(error) => write_errors.push(Cause::from(error)),
    }
    for error in &write_errors {
        say_error(error, output);
    }
    if files.is_empty() {
        print_unsaved_plans(&hunted);
    }
    for seed in &hunted.not_deterministic {
        say_error(format!("not deterministic: seed {seed:#x} had two traces"), output);
    }
    Ok(exit_of_hunt(&hunted, !write_errors.is_empty()))
}

/// Prints the errors of the first runs that have no verdict, and their number if there are more.
fn print_seeds_without_verdict(hunted: &Hunted, output: OutputArgs) {
    for (seed, why) in hunted.errors.iter().take(SHOWN_ERRORS) {
        say_error(format!("seed {seed:#x} has no verdict: {why}"), output);
    }
    if hunted.errors.len() > SHOWN_ERRORS {
        say_error(format!("in all, {} seeds have no verdict", hunted.errors.len()), output);
    }
}

/// Writes the page of a saved record, and returns its path. With `--no-report` there is none.
fn write_page(record_file: &Path, args: &HuntArgs) -> Result<Option<PathBuf>, ReportError> {
    if args.how.no_report {
        return Ok(None);
    }
    let write = if interrupt::has_come() { write_interrupted_hunt_page } else { write_hunt_page };
    write(record_file, ReportOptions::default()).map(Some)
}

fn print_result_path(page: Option<&Path>, record_file: &Path) {
    match page {
        Some(page) => print_line(format!("  report: {}", page.display())),
        None => print_line(format!("  record: {}", record_file.display())),
    }
}

/// After an interruption, prints the commands that hunt the remaining seeds and merge both records.
fn print_how_to_continue(hunted: &Hunted, args: &HuntArgs, record_file: &Path, end_seed: u64) {
    let Some(next_seed) = hunted.go_on_at else { return };
    if !interrupt::has_come() {
        return;
    }
    let spent_s: f64 = hunted.record.shards.values().map(|shard| shard.wall_s).sum();
    let (command, next_file) = again(args, record_file, next_seed, end_seed, Duration::from_secs_f64(spent_s));
    print_line(format!("interrupted; to continue: {command}"));
    let merge = CommandLine::new("merge").path(record_file).path(&next_file).finish();
    print_line(format!("then combine both: {merge}"));
}

/// The exit code of a hunt that has just run. A find matters more than a file that could not be written.
fn exit_of_hunt(hunted: &Hunted, has_write_errors: bool) -> Exit {
    if !hunted.not_deterministic.is_empty() {
        return Exit::NotDeterministic;
    }
    let no_run_has_verdict = !hunted.errors.is_empty() && hunted.errors.len() as u64 == hunted.record.runs_done();
    if no_run_has_verdict || (has_write_errors && hunted.failures.is_empty()) {
        return Exit::Failed;
    }
    exit_of(&hunted.record)
}

/// Prints the plan of each failure that no file has. A generated scenario depends on earlier seeds, so its seed is not enough.
fn print_unsaved_plans(hunted: &Hunted) {
    for failure in hunted.failures.iter().filter(|failure| failure.folder.is_none()) {
        let known = hunted.record.failures.get(&failure.signature().to_string());
        if known.is_none_or(|known| known.first.shrunk.is_none()) {
            let (signature, plan) = (failure.signature(), failure.plan.to_toml());
            super::output::note(format!("note: no file has the plan of {signature}; save it for `replay`:\n{plan}"));
        }
    }
}

/// The exit code of a hunt's record.
pub(super) fn exit_of(record: &HuntRecord) -> Exit {
    match () {
        () if !record.failures.is_empty() => Exit::Violation,
        () if record.runs_done() == 0 => Exit::NothingSelected,
        () if record.shards.values().any(|shard| shard.inconclusive > 0) => Exit::Inconclusive,
        () => Exit::AllHeld,
    }
}

/// Reports the result of a hunt to people and programs.
pub(super) fn report(record: &HuntRecord, machines: &MachineArgs, output: OutputArgs) -> Result<(), Cause> {
    match output.message_format {
        MessageFormat::Human => {
            print(
                &(hunt_text::summary(record, record.coverage().share()) + &hunt_text::excused(record.excused_shares())),
            );
            record.coverage().lines().iter().for_each(|line| print_line(format!("  {line}")));
        }
        MessageFormat::Json => json::print(&json::Tagged { r#type: "hunt", value: record }),
    }
    let mut suite = machine::suite(record);
    suite.cases.retain(|case| case.failure.is_some() || !interrupt::has_come());
    machines.write(&suite, &machine::step_summary(record))
}

/// Shrinks and saves the first failure of each signature.
fn shrink_all(hunted: &mut Hunted, options: &HuntOptions, args: &HuntArgs, world: &dyn World) -> Result<(), RunError> {
    let (regressions, output) = (&super::regressions::folder(args.regressions.as_deref()), args.how.output);
    for failure in &hunted.failures {
        if interrupt::has_come() {
            break;
        }
        let interrupted = OnceLock::new();
        let must_end = || {
            interrupt::has_come()
                && !world.runs_in_real_time()
                && interrupted.get_or_init(Instant::now).elapsed() > SAVES_WITHIN
        };
        let shrinking = || with_progress(&failure.plan, &options.bugs, shrink::Aim::First, shrink::MAX_RUNS, world);
        let Some(shrunk) = unless_interrupted(cancellable(&must_end, shrinking).transpose())?.flatten() else { break };
        let Some((shrunk, replacements)) = shrunk else {
            say_error(format!("seed {:#x} does not fail again", failure.plan.seed), output);
            continue;
        };
        let path = save(&shrunk, regressions, &replacements)?;
        let record = shrunk.record(&path);
        match output.message_format {
            MessageFormat::Human => print(&(hunt_text::shrunk(&record) + &super::terminal::notes(&replacements))),
            MessageFormat::Json => json::print(&hunt_text::ShrunkLine::of(&record, &replacements)),
        }
        if world.can_branch()
            && !args.how.no_report
            && let Err(error) = explain(&shrunk, &options.bugs, shrink::MAX_RUNS, &options.out, world, output)
        {
            super::output::note(format!("no report: {error}"));
        }
        if let Some(known) = hunted.record.failures.get_mut(&failure.signature().to_string()) {
            known.first.shrunk = Some(record);
        }
    }
    Ok(())
}

/// The scenarios of the paths; none for the whole space.
fn scenarios(paths: &[PathBuf]) -> Result<Vec<Arc<Scenario>>, Wrong> {
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    let mut scenarios = Vec::new();
    for source in select::files(paths)? {
        match Selection::of(source).map_err(LoadError::from)? {
            Selection::Scenario(scenario) => scenarios.push(scenario),
            Selection::Plan(_, path) => {
                return Err(Wrong::usage(HuntError::Plan(path)));
            }
        }
    }
    Ok(scenarios)
}

fn options(args: &HuntArgs, folder: &Path) -> HuntOptions {
    let cores = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let Part(part, parts) = args.partition.unwrap_or(Part(1, 1));
    HuntOptions {
        seeds: args.seeds.unwrap_or_else(fresh_seeds),
        part: (part, parts),
        budget: args.budget.or(args.seeds.is_none().then_some(DEFAULT_BUDGET)),
        jobs: args.jobs.unwrap_or(cores),
        bugs: distinct(&args.how.bugs),
        never: args.never.clone(),
        out: folder.to_owned(),
        fail_fast: args.fail_fast,
        check_determinism: args.how.check_determinism,
    }
}

/// Seeds that very likely no earlier hunt has used.
pub(super) fn fresh_seeds() -> Seeds {
    let seconds = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let start = seconds << 20;
    Seeds { start, end: start + MANY }
}

/// The folder for runs, and the file for the record. A path that ends in `.json` or `.jsonl` is the file.
pub(super) fn places(out: Option<&Path>) -> (PathBuf, PathBuf) {
    match out {
        Some(file) if file.extension().is_some_and(|end| end == "json" || end == "jsonl") => {
            (file.with_extension("runs"), file.to_owned())
        }
        Some(folder) => (folder.to_owned(), folder.join("hunt.json")),
        None => {
            let folder = Path::new(DEFAULT_OUT).join("hunt");
            let file = folder.join("hunt.json");
            (folder, file)
        }
    }
}

/// The command that continues an interrupted hunt with the rest of the seeds and of the time, and the file of its
/// record. That file is not the one of the interrupted hunt.
fn again(args: &HuntArgs, file: &Path, next: u64, end: u64, spent: Duration) -> (String, PathBuf) {
    let line = args.paths.iter().fold(CommandLine::new("hunt"), |line, path| line.path(path));
    let mut line = line.option("--seeds", &format!("{next:#x}..{end:#x}"));
    if let Some(Part(part, parts)) = args.partition {
        line = line.option("--partition", &format!("hash:{part}/{parts}"));
    }
    if let Some(budget) = args.budget.or(args.seeds.is_none().then_some(DEFAULT_BUDGET)) {
        line = line.option("--budget", &format!("{}s", budget.saturating_sub(spent).as_secs().max(1)));
    }
    line = line
        .bugs(&distinct(&args.how.bugs))
        .flag("--fail-fast", args.fail_fast)
        .flag("--no-shrink", args.no_shrink)
        .flag("--check-determinism", args.how.check_determinism)
        .flag("--check-refinement", args.how.check_refinement)
        .flag("--no-report", args.how.no_report)
        .flag("--github", args.machines.github);
    if let Some(jobs) = args.jobs {
        line = line.option("-j", &jobs.to_string());
    }
    if let Some(regressions) = &args.regressions {
        line = line.word("--regressions").path(regressions);
    }
    if let Some(junit) = &args.machines.junit {
        line = line.word("--junit").path(&beside(junit, next));
    }
    let is_folder = file.file_name().is_some_and(|name| name == "hunt.json");
    let place = file.parent().filter(|_| is_folder).unwrap_or(file);
    let out = beside(place, next);
    (line.word("--out").path(&out).finish(), places(Some(&out)).1)
}

/// The same path, with a seed in its name.
fn beside(path: &Path, seed: u64) -> PathBuf {
    let mut name = path.file_stem().unwrap_or_default().to_owned();
    name.push(format!("-{seed:x}"));
    let mut beside = path.with_file_name(name);
    if let Some(end) = path.extension() {
        beside.set_extension(end);
    }
    beside
}

/// Reports the progress of a hunt.
struct Progress<'t> {
    task: Option<&'t Task>,
    output: OutputArgs,
    bar: ProgressBar,
    /// What the completed rounds have done.
    of_rounds: String,
    wants_reports: bool,
}

impl Progress<'_> {
    fn new(output: OutputArgs, options: &HuntOptions, wants_reports: bool) -> Self {
        let Seeds { start, end } = options.seeds;
        match output.message_format {
            MessageFormat::Human if options.budget.is_some() => print(&format!("hunting from seed {start:#x} on\n")),
            MessageFormat::Human => print(&format!("hunting seeds {start:#x}..{end:#x}\n")),
            MessageFormat::Json => json::print(&hunt_text::Started {
                r#type: "hunt-started",
                from: format!("{start:#x}"),
                until: format!("{end:#x}"),
                budget_s: options.budget.map(|budget| budget.as_secs_f64()),
            }),
        }
        let bar = super::progress::spinner().with_message("the first runs are under way");
        Progress { task: None, output, bar, of_rounds: String::new(), wants_reports }
    }
}

impl HuntReporter for Progress<'_> {
    fn share(&mut self, record: &HuntRecord) -> Vec<String> {
        let save = |file: &Path| record.write(file);
        self.task
            .and_then(|task| task.share(record.failures.len(), save))
            .into_iter()
            .flat_map(|others| others.marks)
            .collect()
    }

    fn wants_reports(&self) -> bool {
        self.wants_reports
    }

    fn round(&mut self, record: &HuntRecord, seeds_done: u64, seeds: Option<u64>) {
        self.bar.tick();
        self.of_rounds = hunt_text::progress(record, seeds_done, seeds, self.bar.elapsed());
        self.bar.set_message(self.of_rounds.clone());
        if self.output.message_format == MessageFormat::Json {
            json::print(&hunt_text::Progress {
                r#type: "progress",
                seeds: seeds_done,
                marks: record.marks.len(),
                failures: record.failures.len(),
            });
        }
    }

    fn run_ended(&mut self, ended: usize, runs: usize) {
        let separator = if self.of_rounds.is_empty() { "" } else { " · " };
        self.bar.set_message(format!("{}{separator}{ended} of {runs} runs in this round", self.of_rounds));
    }

    fn failure(&mut self, failure: &FailureRecord) {
        match self.output.message_format {
            MessageFormat::Human => self.bar.suspend(|| print(&hunt_text::failure(failure))),
            MessageFormat::Json => json::print(&json::Tagged { r#type: "failure", value: failure }),
        }
    }
}

/// Why `hunt` refuses a file.
#[derive(Debug)]
enum HuntError {
    Plan(String),
}

impl fmt::Display for HuntError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Plan(path) => write!(f, "{path}: a plan has one run; hunt in scenario files"),
        }
    }
}

impl std::error::Error for HuntError {}
