//! `tribunal sweep`.

use std::fmt;
use std::num::NonZeroUsize;
use std::path::PathBuf;

use serde::Serialize;
use tribunal_hunt::sweep::{SweepOutcome, SweepRequest};
use tribunal_language::{Client, Scenario, Seeds, Source, Sweep, SweepPoint, Workload, files};
use tribunal_reports::ReportOptions;
use tribunal_reports::compare::Group;
use tribunal_world::run::World;

use super::args::{DEFAULT_OUT, MessageFormat, SweepArgs};
use super::output::line_of;
use super::report::say_written;
use super::wrong::{Wrong, complain, say_error};
use super::{Exit, comparison, json, print, select, sweep_values};

/// The runs at a value of the knob, as JSON.
#[derive(Serialize)]
struct PointRecord<'g> {
    r#type: &'static str,
    sweep: &'g str,
    knob: &'g str,
    value: &'g str,
    runs: usize,
    /// The runs that were cut short or never began.
    cut_short: usize,
    p50_ms: Option<f64>,
    p99_ms: Option<f64>,
    max_ms: Option<f64>,
    acknowledged: Option<f64>,
    unavailable_s: Option<f64>,
    failover_s: Option<f64>,
    /// The least value, the median and the greatest of each figure. Those above are the medians.
    figures: serde_json::Value,
}

/// The result of a sweep, as JSON.
#[derive(Serialize)]
struct SweepRecord<'s> {
    sweep: &'s str,
    #[serde(flatten)]
    result: comparison::Conclusion,
}

pub(super) fn sweep(args: &SweepArgs, world: &dyn World) -> Exit {
    let scenarios = match scenarios(args) {
        Ok(scenarios) => scenarios,
        Err(wrong) => return complain(&wrong, args.output),
    };
    let mut exit = Exit::AllHeld;
    for scenario in scenarios {
        let base = args.out.clone().unwrap_or_else(|| PathBuf::from(DEFAULT_OUT).join("sweeps"));
        let request = SweepRequest {
            out: base.join(&scenario.name),
            jobs: args.jobs.unwrap_or_else(|| std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN)),
            seeds: args.seeds.or(args.seed.range),
            scenario,
        };
        if let Err(error) = request.runs() {
            return complain(&Wrong::usage(error), args.output);
        }
        match one(&request, args, world) {
            Ok(Exit::AllHeld) => {}
            Ok(Exit::Inconclusive) if exit != Exit::AllHeld => {}
            Ok(other) => exit = other,
            Err(error) => {
                say_error(error, args.output);
                return if super::interrupt::has_come() { exit } else { Exit::Failed };
            }
        }
    }
    exit
}

/// The scenarios of the paths, or all built-in sweeps. Each must have a `[sweep]`, unless the flags give one.
fn scenarios(args: &SweepArgs) -> Result<Vec<Scenario>, Wrong> {
    let SweepArgs { paths, clients, .. } = args;
    let sources: Vec<Source> = if paths.is_empty() { files::sweeps().collect() } else { select::files(paths)? };
    let mut all = Vec::new();
    for source in sources {
        let source = super::worlds::for_world(source);
        let mut scenario = Scenario::parse(source.clone()).map_err(files::LoadError::from)?;
        if !args.values.is_empty() {
            let Some(knob) = args.knob.as_ref().or(scenario.sweep.as_ref().map(|own| &own.knob)) else {
                return Err(Wrong::usage(SweepError::NoKnob(scenario.path.clone())));
            };
            scenario.sweep = Some(sweep_values::sweep(&source, knob, &args.values)?);
        }
        if !clients.is_empty() {
            let source_with = |mut point: Scenario, client: &Client| {
                Workload::use_client(&mut point.workloads, client);
                Source::new(&*point.path, point.to_toml())
            };
            match (&mut scenario.sweep, &clients[..]) {
                (None, _) => {
                    let point = |client: &Client| SweepPoint {
                        value: client.to_string(),
                        source: source_with(scenario.clone(), client),
                    };
                    let points = clients.iter().map(point).collect();
                    scenario.sweep = Some(Sweep { knob: "client".to_owned(), points });
                }
                (Some(_), _) if args.values.is_empty() => {
                    return Err(Wrong::usage(SweepError::ClientAndSweep(source.name().to_owned())));
                }
                (Some(sweep), [client]) => {
                    for point in &mut sweep.points {
                        let own = Scenario::parse(point.source.clone()).map_err(files::LoadError::from)?;
                        point.source = source_with(own, client);
                    }
                }
                (Some(_), _) => return Err(Wrong::usage(SweepError::ClientsAndValues(source.name().to_owned()))),
            }
            // As in `run`: a scenario's own seeds are meant for the simulator's speed.
            scenario.seeds = Seeds { end: scenario.seeds.start + 1, ..scenario.seeds };
        }
        if scenario.sweep.is_none() {
            return Err(Wrong::usage(SweepError::NoSweep(scenario.path.clone())));
        }
        all.push(scenario);
    }
    Ok(all)
}

fn one(request: &SweepRequest, args: &SweepArgs, world: &dyn World) -> Result<Exit, Box<dyn std::error::Error>> {
    let bar = super::progress::bar(request.runs()?, "runs");
    let outcome = request.run(world, &|| bar.inc(1))?;
    bar.finish_and_clear();
    let page = outcome.comparison.write(&request.out, ReportOptions { png: args.png })?;
    match args.output.message_format {
        MessageFormat::Human => {
            print(&(shown(&outcome) + &super::terminal::PrintedNotes::default().fold(&outcome.notes)))
        }
        MessageFormat::Json => {
            outcome.comparison.groups.iter().for_each(|group| record(&outcome, group));
            let (sweep, result) = (&outcome.comparison.title, comparison::Conclusion::of(&outcome.comparison));
            json::print(&json::Tagged { r#type: "sweep", value: SweepRecord { sweep, result } });
            outcome
                .notes
                .iter()
                .for_each(|note| super::output::note(format!("note: {}", tribunal_reports::words::shown_note(note))));
        }
    }
    say_written(&page, args.output);
    Ok(match Exit::of(&outcome.summary) {
        Exit::AllHeld => comparison::exit(&outcome.comparison),
        worse => worse,
    })
}

fn record(outcome: &SweepOutcome, group: &Group) {
    let figures = comparison::ranges(group);
    let median = |name: &str| figures[name]["median"].as_f64();
    json::print(&PointRecord {
        r#type: "sweep-point",
        sweep: &outcome.comparison.title,
        knob: &outcome.comparison.knob,
        value: &group.label,
        runs: group.runs.len(),
        cut_short: group.cut_short(),
        p50_ms: median("p50_ms"),
        p99_ms: median("p99_ms"),
        max_ms: median("max_ms"),
        acknowledged: median("acknowledged_percent").map(|percent| percent / 100.0),
        unavailable_s: median("unavailable_s"),
        failover_s: median("failover_s"),
        figures: figures.clone(),
    });
}

/// The leading figure over the values, and a table with a line for each value: the median and the range over its runs.
fn shown(outcome: &SweepOutcome) -> String {
    let comparison = &outcome.comparison;
    let mut text = String::from_iter(comparison::doubts(comparison).iter().map(line_of));
    text += &line_of(match comparison.line() {
        Some(line) => format!("{}: {}  {line}", comparison.title, comparison.bars()),
        None => format!("{}: no run has a figure to show as a line", comparison.title),
    });
    text.extend(comparison.conclusions().iter().map(|sentence| line_of(format!("  {sentence}"))));
    text.extend(comparison.about.lines().map(|line| line_of(format!("  {line}"))));
    text += &comparison::figures(comparison);
    for (value, seed, what) in &outcome.violated {
        text += &line_of(format!("  FAIL {} = {value}, seed {seed:#x}: {what}", comparison.knob));
    }
    text
}

/// Why it is not clear what a sweep varies. Each variant has the name of the file.
#[derive(Debug)]
enum SweepError {
    ClientAndSweep(String),
    ClientsAndValues(String),
    NoKnob(String),
    NoSweep(String),
}

impl fmt::Display for SweepError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClientAndSweep(file) => write!(f, "{file}: remove its [sweep], or leave out --client"),
            Self::ClientsAndValues(file) => {
                write!(f, "{file}: a sweep varies one thing: with --values, give only one --client")
            }
            Self::NoKnob(file) => {
                write!(f, "{file}: there is no [sweep] in it, so name the key of --values with --knob")
            }
            Self::NoSweep(file) => write!(
                f,
                "{file}: there is no [sweep] in it; name a key and its values, as in --knob cluster.session_timeout --values 3s,6s"
            ),
        }
    }
}

impl std::error::Error for SweepError {}
