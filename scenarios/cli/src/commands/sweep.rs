//! `tribunal sweep`.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use serde::Serialize;
use tribunal_hunt::internal::SweepRequest;
use tribunal_hunt::sweep::SweepOutcome;
use tribunal_language::files;
use tribunal_language::internal::{Client, Scenario, Seeds, Source, Sweep, SweepPoint, Workload};
use tribunal_reports::ReportOptions;
use tribunal_reports::compare::Group;
use tribunal_world::internal::World;

use super::args::{DEFAULT_OUT, MessageFormat, SweepArgs};
use super::output::line_of;
use super::report::say_written;
use super::{Exit, complain, json, print, say_error, select};

/// The runs at a value of the knob, as JSON.
#[derive(Serialize)]
struct PointRecord<'g> {
    r#type: &'static str,
    sweep: &'g str,
    knob: &'g str,
    value: &'g str,
    runs: usize,
    p50_ms: Option<f64>,
    p99_ms: Option<f64>,
    max_ms: Option<f64>,
    acknowledged: Option<f64>,
    unavailable_s: Option<f64>,
    failover_s: Option<f64>,
    /// The least value, the median and the greatest of each figure. Those above are means.
    figures: serde_json::Value,
}

pub(super) fn sweep(args: &SweepArgs, world: Option<&dyn World>) -> Exit {
    let Some(world) = world else {
        say_error("this build has no world to run plans in", args.output);
        return Exit::Failed;
    };
    let scenarios = match scenarios(&args.paths, &args.clients) {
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
            return complain(&select::Wrong::Usage(error.to_string()), args.output);
        }
        match one(&request, args, world) {
            Ok(Exit::AllHeld) => {}
            Ok(other) => exit = other,
            Err(error) => {
                say_error(error, args.output);
                return if super::interrupt::has_come() { exit } else { Exit::Failed };
            }
        }
    }
    exit
}

/// The scenarios of the paths, or all built-in sweeps. Each must have a `[sweep]`, unless `clients` are compared.
fn scenarios(paths: &[PathBuf], clients: &[Client]) -> Result<Vec<Scenario>, select::Wrong> {
    let sources: Vec<Source> = if paths.is_empty() { files::sweeps().collect() } else { select::files(paths)? };
    let mut all = Vec::new();
    for source in sources {
        let mut scenario = Scenario::parse(super::worlds::for_world(source)).map_err(files::LoadError::from)?;
        if !clients.is_empty() {
            let point = |client: &Client| {
                let mut point = scenario.clone();
                Workload::use_client(&mut point.workloads, client);
                SweepPoint { value: client.to_string(), source: Source::new(&*scenario.path, point.to_toml()) }
            };
            let sweep = Sweep { knob: "client".to_owned(), points: clients.iter().map(point).collect() };
            if scenario.sweep.replace(sweep).is_some() {
                return Err(select::Wrong::Usage(format!(
                    "{}: remove its [sweep], or leave out --client",
                    scenario.path
                )));
            }
            // As in `run`: a scenario's own seeds are meant for the simulator's speed.
            scenario.seeds = Seeds { end: scenario.seeds.start + 1, ..scenario.seeds };
        }
        if scenario.sweep.is_none() {
            let why = format!(
                "{}: there is no [sweep] in it; add one with a `knob` and its `values`, or give two files to `tribunal compare`",
                scenario.path
            );
            return Err(select::Wrong::Usage(why));
        }
        all.push(scenario);
    }
    Ok(all)
}

fn one(request: &SweepRequest, args: &SweepArgs, world: &dyn World) -> Result<Exit, Box<dyn std::error::Error>> {
    let bar = super::progress::bar(request.runs()?, "runs");
    let (outcome, notes) = request.run_with_notes(world, &|| bar.inc(1))?;
    bar.finish_and_clear();
    let page = outcome.comparison.write(&request.out, ReportOptions { png: args.png })?;
    match args.output.message_format {
        MessageFormat::Human => print(&(shown(&outcome) + &super::terminal::notes(&notes))),
        MessageFormat::Json => {
            outcome.comparison.groups.iter().for_each(|group| record(&outcome, group));
            notes
                .iter()
                .for_each(|note| super::output::note(format!("note: {}", tribunal_reports::words::shown_note(note))));
        }
    }
    say_written(&page, args.output);
    Ok(Exit::of(&outcome.summary))
}

fn record(outcome: &SweepOutcome, group: &Group) {
    let mean = |of: fn(&tribunal_reports::compare::Figures) -> Option<f64>| group.mean(of).map(|mean| mean.mean);
    json::print(&PointRecord {
        r#type: "sweep-point",
        sweep: &outcome.comparison.title,
        knob: &outcome.comparison.knob,
        value: &group.label,
        runs: group.runs.len(),
        p50_ms: mean(|run| run.if_acknowledged(run.p50_ms)),
        p99_ms: mean(|run| run.if_acknowledged(run.p99_ms)),
        max_ms: mean(|run| run.if_acknowledged(run.max_ms)),
        acknowledged: mean(|run| run.if_sent(run.acknowledged)),
        unavailable_s: mean(|run| run.if_sent(run.unavailable_s)),
        failover_s: mean(|run| run.failover_s),
        figures: group
            .ranges()
            .map(|(name, [min, median, max])| (name, serde_json::json!({ "min": min, "median": median, "max": max })))
            .collect(),
    });
}

/// A table with a line for each value: the median and the range over its runs.
fn shown(outcome: &SweepOutcome) -> String {
    let comparison = &outcome.comparison;
    let title = [&comparison.title[..], &comparison.about].join(": ");
    let mut text = tribunal_language::text::message(title.trim_end_matches(": ")) + "\n";
    text.extend(comparison.conclusions().iter().map(|sentence| line_of(format!("  {sentence}"))));
    text += &super::comparison::figures(comparison);
    for (value, seed, what) in &outcome.violated {
        text += &line_of(format!("  FAIL {} = {value}, seed {seed:#x}: {what}", comparison.knob));
    }
    text
}
