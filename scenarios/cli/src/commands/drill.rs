//! `tribunal drill`: its flags and its output. The crate `tribunal-drill` does the work.

use std::fmt;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use tribunal_drill::gate::{Gate, Sides};
use tribunal_drill::{Drill, Kind, Options, Origin, Outcome, Stops};
use tribunal_language::files::{FileError, LoadError};
use tribunal_language::{Seeds, Source, parse_seeds};
use tribunal_reports::ReportError;
use tribunal_reports::cases::{Case, Suite};
use tribunal_reports::words::count;
use tribunal_world::run::{RunError, RunRequest, Subject};

use super::args::{DEFAULT_OUT, MachineArgs, MessageFormat, OneSeed, OutputArgs, parse_count};
use super::baseline::{Baseline, Import};
use super::output::one_line;
use super::select::{self, TooManySeeds};
use super::world_args::WorldArgs;
use super::worlds::Chosen;
use super::wrong::{Cause, Wrong, say_error};
use super::{Exit, ci, interrupt, json, note, print, progress};

/// The outcomes of all runs are in memory.
const MAX_SEEDS: u64 = 1_000;
const SPINNER_TICK: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
pub(crate) struct DrillArgs {
    /// A scenario file with your cluster, topics, clients and objectives, or a deployment's files; a scenario's own faults are left out
    #[arg(required_unless_present = "from", conflicts_with_all = ["from", "chart_version", "strimzi_version"])]
    scenario: Option<PathBuf>,
    /// The files that describe your cluster, or their folder, as for `new --from`
    #[arg(long, value_name = "PATH", num_args = 1.., help_heading = "Selection")]
    from: Vec<PathBuf>,
    /// The cluster to take, if the files describe several
    #[arg(long, value_name = "NAME", conflicts_with = "scenario", help_heading = "Selection")]
    cluster: Option<String>,
    /// Only these failures, separated by commas
    #[arg(long, value_enum, value_name = "FAILURE", value_delimiter = ',', help_heading = "Selection")]
    only: Vec<Kind>,
    /// These seeds for each failure, the end not included [default: 0..3; 0..1 on Apache Kafka and other brokers in child processes]
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, help_heading = "Selection")]
    seeds: Option<Seeds>,
    #[command(flatten)]
    seed: OneSeed,
    /// Fail only for what is worse than in the same files at this git revision, or in this folder
    #[arg(long, value_name = "REV|FOLDER", help_heading = "Running")]
    baseline: Option<String>,
    /// Keep every topic, partition and rate, however long that takes
    #[arg(long, help_heading = "Running")]
    whole: bool,
    /// Find the risks and their causes, but try no remedy
    #[arg(long, help_heading = "Running")]
    no_remedies: bool,
    /// With `=any`, exit with 100 also if writes or consumers stop by Kafka's design; a risk always gives 100
    #[arg(long, value_enum, value_name = "STOPS", num_args = 0..=1, require_equals = true, default_missing_value = "risk", help_heading = "Running")]
    fail_on_stop: Option<Stops>,
    /// Number of runs at a time [default: one for each core; on Apache Kafka also one for each 2 GiB of memory; 1 in real time]
    #[arg(short, long, value_name = "N", value_parser = parse_count, help_heading = "Running")]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Folder for the page, the scenario files and their runs [default: target/tribunal/drill/NAME]
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
    #[command(flatten)]
    versions: tribunal_import::Versions,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    pub(super) machines: MachineArgs,
    #[command(flatten)]
    pub(super) world: WorldArgs,
}

pub(super) fn drill(args: &DrillArgs, chosen: &Chosen<'_>) -> Exit {
    let seeds = args
        .seeds
        .or(args.seed.range)
        .unwrap_or(Seeds { start: 0, end: if chosen.brokers().is_some() { 1 } else { 3 } });
    let prepared = match interrupt::preparing(|| prepare(args, seeds, chosen)) {
        Ok(prepared) => prepared,
        Err(wrong) => return args.machines.refuse("drill", &wrong, args.output),
    };
    let exit = match prepared {
        Prepared::Alone { drill, remarks } => run(args, &drill, &remarks, seeds, chosen),
        Prepared::Compared { gate, baseline } => run_gate(args, &gate, &baseline, seeds, chosen),
    };
    exit.unwrap_or_else(|error| {
        say_error(error, args.output);
        args.machines.finish("drill", Vec::new(), Exit::Failed, args.output)
    })
}

/// What the flags select, ready to run.
enum Prepared {
    /// A drill against the sound cluster, and the remarks of its import.
    Alone { drill: Box<Drill>, remarks: String },
    /// A drill against a baseline.
    Compared { gate: Box<Gate>, baseline: Baseline },
}

impl DrillArgs {
    /// The scenario file, or else the files of `--from`.
    fn paths(&self) -> &[PathBuf] {
        if self.scenario.is_some() { self.scenario.as_slice() } else { &self.from }
    }

    fn origin(&self) -> Origin {
        if self.scenario.is_some() { Origin::Written } else { Origin::Imported }
    }

    /// The folder of a drill's files.
    fn out(&self, drill: &Drill) -> PathBuf {
        self.out.clone().unwrap_or_else(|| Path::new(DEFAULT_OUT).join("drill").join(drill.name()))
    }
}

/// The drill that the flags select. Files that the baseline lacks get a plain drill.
fn prepare(args: &DrillArgs, seeds: Seeds, chosen: &Chosen<'_>) -> Result<Prepared, Wrong> {
    let (source, remarks) = read(args)?;
    if seeds.count() > MAX_SEEDS {
        return Err(Wrong::usage(TooManySeeds { command: "drill", most: MAX_SEEDS }));
    }
    let has_real_brokers = chosen.brokers().is_some();
    if let Some(name) = &args.baseline {
        let baseline = Baseline::open(name, args.paths())?;
        if let Some(before) = read_earlier(args, &baseline)? {
            let sources = Sides { before, after: source };
            let mut gate = Gate::new(sources, args.origin(), args.whole, has_real_brokers).map_err(LoadError::from)?;
            select_failures(&mut gate.drills.after, args, seeds, chosen)?;
            if gate.drills.after.budget_runs() > 0 {
                note(
                    "note: a comparison with a baseline leaves out [budget]; a drill without --baseline adds it up"
                        .to_owned(),
                );
            }
            return Ok(Prepared::Compared { gate: Box::new(gate), baseline });
        }
        note(format!("note: {name} lacks this cluster, so it must pass on its own"));
    }
    let mut drill = Drill::new(source, args.origin(), args.whole, has_real_brokers).map_err(LoadError::from)?;
    select_failures(&mut drill, args, seeds, chosen)?;
    drill.durations().map_err(|why| Wrong::nothing(DrillError::NothingCanRun(why.into())))?;
    Ok(Prepared::Alone { drill: Box::new(drill), remarks })
}

/// The user's scenario, and the remarks of its import.
fn read(args: &DrillArgs) -> Result<(Source, String), Wrong> {
    match &args.scenario {
        Some(path) if path.is_dir() || path.extension().is_some_and(|ending| ending != "toml") => {
            Err(Wrong::usage(DrillError::NoScenario(path.clone())))
        }
        Some(path) => Ok((select::files(std::slice::from_ref(path))?.remove(0), String::new())),
        None => {
            let imported = tribunal_import::scenario("cluster", &args.from, args.cluster.as_deref(), args.versions);
            let (text, remarks) =
                imported.map_err(|why| FileError { path: "--from".to_owned(), why: why.to_string() })?;
            Ok((Source::new("the imported scenario", text), remarks))
        }
    }
}

/// The baseline's version of the user's scenario. `None` if the files are new.
fn read_earlier(args: &DrillArgs, baseline: &Baseline) -> Result<Option<Source>, Wrong> {
    match &args.scenario {
        Some(path) => baseline.scenario(path),
        None => {
            baseline.imported(&Import { paths: &args.from, cluster: args.cluster.as_deref(), versions: args.versions })
        }
    }
}

/// Keeps the failures of `--only`, and marks those that the chosen world cannot inject.
fn select_failures(drill: &mut Drill, args: &DrillArgs, seeds: Seeds, chosen: &Chosen<'_>) -> Result<(), Wrong> {
    if !args.only.is_empty() {
        drill.select(&args.only);
    }
    drill.admit(seeds, |scenario| {
        let subject = Subject::Seed(Arc::new(scenario.map_err(LoadError::from)?), seeds.start);
        match chosen.supported(vec![RunRequest { subject, recorded: None, required: false }], false) {
            Err(Wrong::Record(ReportError::Corrupt { why, .. })) => Ok(Some(why)),
            other => other.map(|_| None),
        }
    })
}

/// How the flags say to run, with the files in the folder `out`.
fn options<'o>(args: &DrillArgs, seeds: Seeds, chosen: &'o Chosen<'_>, out: &'o Path) -> Options<'o> {
    let mut options = Options::new(seeds, out);
    options.world = chosen.world();
    options.world_name = chosen.name();
    options.jobs = args.jobs.or(std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
    options.tries_remedies = !args.no_remedies;
    options.fail_on_stop = args.fail_on_stop;
    options
}

/// Runs both versions of the cluster, and reports their differences.
fn run_gate(
    args: &DrillArgs,
    gate: &Gate,
    baseline: &Baseline,
    seeds: Seeds,
    chosen: &Chosen<'_>,
) -> Result<Exit, RunError> {
    let out = args.out(&gate.drills.after);
    let bar = progress::spinner();
    let show = |stage: &str| bar.set_message(stage.to_owned());
    bar.enable_steady_tick(SPINNER_TICK);
    let findings = gate.run(&Options { progress: &show, ..options(args, seeds, chosen, &out) })?;
    bar.finish_and_clear();
    let report = baseline.report_of_drill(gate, findings, args.paths());
    Ok(report.finish(&args.machines, args.output, &out))
}

fn run(args: &DrillArgs, drill: &Drill, remarks: &str, seeds: Seeds, chosen: &Chosen<'_>) -> Result<Exit, RunError> {
    let out = args.out(drill);
    let bar = progress::spinner();
    let show = |stage: &str| bar.set_message(stage.to_owned());
    let options = Options { progress: &show, ..options(args, seeds, chosen, &out) };
    if chosen.brokers().is_some() {
        note(estimate(drill, &options));
    }
    bar.enable_steady_tick(SPINNER_TICK);
    let mut report = drill.run(&options)?;
    report.advice = drill.release().map(|release| tribunal_import::drill_advice(release, chosen.name()));
    report.imported = remarks.lines().map(str::to_owned).collect();
    // A full disk must not lose the answer.
    let written = report.write();
    bar.finish_and_clear();
    let text = Vec::from_iter(report.lines().iter().map(one_line)).join("\n");
    match args.output.message_format {
        MessageFormat::Human => print(&format!("{text}\n")),
        MessageFormat::Json => report.json(|outcome| exit(outcome) as u8).iter().for_each(json::print),
    }
    let summary = report.step_summary();
    let cases = report.cases().into_iter().map(case).collect();
    let mut exit = exit(report.outcome());
    if let Err(error) = written {
        say_error(error, args.output);
        if exit != Exit::Violation {
            exit = Exit::Failed;
        }
    }
    Ok(args.machines.finish_with(Suite { name: "drill", cases }, Some(summary), exit, args.output))
}

/// About how long a drill takes on brokers in child processes.
fn estimate(drill: &Drill, options: &Options<'_>) -> String {
    let (durations, nodes) = (drill.durations().unwrap_or_default(), f64::from(drill.nodes()));
    // The seconds in which a JVM starts and stops, and those that the cluster needs for a second of the scenario.
    let (start, pace) = if options.world.runs_in_real_time() { (15.0, 1.0) } else { (4.0, nodes * 0.08) };
    let seconds: f64 = durations.iter().map(|length| nodes * start + *length as f64 * pace).sum();
    let minutes = |passes: u64| {
        count((seconds * passes as f64 / options.jobs.min(durations.len()) as f64 / 60.0).ceil() as u64, "minute")
    };
    let passes = options.seeds.count() + u64::from(!drill.is_sound());
    let remedies =
        if options.tries_remedies { format!(", and {} more for each remedy", minutes(1)) } else { String::new() };
    let runs = count(durations.len() as u64 * passes, "run");
    let budget = match drill.budget_runs() as u64 * options.seeds.count() {
        0 => String::new(),
        runs => format!("; the error budget adds at least {}", count(runs, "run")),
    };
    format!(
        "this drill will take about {} for {runs}{remedies}{budget}; --only selects fewer failures",
        minutes(passes)
    )
}

fn exit(outcome: Outcome) -> Exit {
    match outcome {
        Outcome::Held => Exit::AllHeld,
        Outcome::Inconclusive => Exit::Inconclusive,
        Outcome::AtRisk | Outcome::Violated => Exit::Violation,
    }
}

/// A test case. The lines are its failure, or else its output.
fn case((name, outcome, lines): (String, Outcome, Vec<String>)) -> Case {
    let mut case = ci::case(&name, exit(outcome), &lines.join("\n"));
    case.failure.iter_mut().zip(&lines).for_each(|(failure, first)| failure.message.clone_from(first));
    if case.failure.is_none() {
        case.output = lines.join("\n");
    }
    case
}

/// Why `drill` refuses its arguments.
#[derive(Debug)]
enum DrillError {
    NoScenario(PathBuf),
    NothingCanRun(Cause),
}

impl fmt::Display for DrillError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoScenario(path) => write!(
                f,
                "{} is no scenario file; give the files or the folder of a deployment with --from",
                path.display()
            ),
            Self::NothingCanRun(cause) => write!(f, "no selected failure can run: {cause}"),
        }
    }
}

impl std::error::Error for DrillError {}
