//! `tribunal compare`: the same scenarios in the simulator and in another world. Without a world, `comparison.rs` takes over.

mod rows;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use tribunal_contract::StableSort;
use tribunal_drill::key_use;
use tribunal_language::{Seeds, Source, files, parse_seeds};
use tribunal_reports::words::{count, describe_brokers};
use tribunal_reports::{ReportOptions, RunFolder};
use tribunal_world::capabilities::Capabilities;
use tribunal_world::run::{Kept, RunError, RunOptions, RunRequest, Untested, World, execute};

use self::rows::{Agreement, Row, Run};
use super::args::{DEFAULT_OUT, MessageFormat, OneSeed, OutputArgs, SeedArgs, parse_count};
use super::output::print_line;
use super::select::{self, TooManySeeds};
use super::world_args::WorldArgs;
use super::worlds::{Chosen, runs_in_real_time};
use super::wrong::{Wrong, complain, say_error};
use super::{Exit, comparison, json, print, terminal};

const SIM: &str = "sim";
const TOLERANCE: u32 = 20;
/// Every run gets a folder.
const MAX_SEEDS: u64 = 1_000;

#[derive(Debug, Args)]
pub(crate) struct CompareArgs {
    /// Scenario or plan files, folders of them such as a drill's, or built-in names [default: the catalog]
    paths: Vec<PathBuf>,
    /// The seeds of each scenario in each world, the end not included [default: 0..3; without --world, the scenario's own]
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, help_heading = "Selection")]
    seeds: Option<Seeds>,
    #[command(flatten)]
    seed: OneSeed,
    /// Without --world: also write plots as PNG, beside the SVG
    #[arg(long, conflicts_with = "world", help_heading = "Output")]
    png: bool,
    /// By how much the medians of a figure may differ. Times may always differ by 0.5 s
    #[arg(long, value_name = "PERCENT", default_value_t = TOLERANCE, value_parser = clap::value_parser!(u32).range(..=100), help_heading = "Comparing")]
    tolerance: u32,
    /// Also count an error that clients handle themselves, usually by a retry, as a difference
    #[arg(long, help_heading = "Comparing")]
    strict: bool,
    /// Number of a scenario's seeds that run at a time
    #[arg(short, long, value_name = "N", value_parser = parse_count, default_value = "1", help_heading = "Running")]
    jobs: NonZeroUsize,
    #[command(flatten)]
    pub(super) world: WorldArgs,
    /// Parent folder for the run folders of both worlds [default: target/tribunal/compare]
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    Same,
    Different,
    /// A run was cut short, or could not be made.
    Inconclusive,
    /// One of the worlds cannot run the scenario.
    Skipped,
}

#[derive(Serialize)]
struct Comparison<'r> {
    scenario: &'r str,
    path: &'r str,
    world: &'r str,
    seeds: usize,
    outcome: Outcome,
    /// Why it was skipped or is inconclusive.
    reason: Option<String>,
    rows: Vec<Row>,
    /// The folders that have the runs of the simulator, and those of the other world.
    folders: Vec<String>,
    /// The keys and settings of the file that the comparison does not follow.
    notes: Vec<String>,
}

#[derive(Serialize)]
struct Summary {
    same: usize,
    different: usize,
    inconclusive: usize,
    skipped: usize,
}

pub(super) fn compare(args: &CompareArgs, sim: &dyn World, chosen: &Chosen<'_>) -> Exit {
    let is_simulator = [SIM, tribunal_clusters::deterministic::DeterministicWorld::NAME].contains(&chosen.name());
    // The flags of a comparison of worlds would do nothing there.
    if (is_simulator || !args.world.is_given()) && args.paths.len() > 1 && !args.strict && args.tolerance == TOLERANCE {
        let (paths, seeds, out, output) =
            (&args.paths[..], args.seeds.or(args.seed.range), args.out.as_deref(), args.output);
        let options = ReportOptions { png: args.png };
        return comparison::compare(&comparison::Request {
            paths,
            seeds,
            out,
            options,
            output,
            world: chosen.deterministic().map_or(&tribunal_world::KernelWorld, |world| world),
            purpose: comparison::Purpose::Verdict,
        });
    }
    let other = chosen.world();
    if is_simulator {
        say_error(
            "name the world to compare with Tribunal's brokers in simulated time, such as --world kafka:4.1.1, or a second scenario",
            args.output,
        );
        return Exit::Usage;
    }
    let (requests, sources) = match requests(args) {
        Ok(both) => both,
        Err(wrong) => return complain(&wrong, args.output),
    };
    if let Err(why) = chosen.install(&[]) {
        say_error(why, args.output);
        return Exit::Failed;
    }
    let (mut outcomes, mut printed) = (Vec::new(), terminal::PrintedNotes::default());
    let scenarios = Vec::from_iter(requests.chunk_by(|a, b| a.subject.path() == b.subject.path()));
    for (number, &runs) in (1..).zip(&scenarios).take_while(|_| !super::interrupt::has_come()) {
        super::progress::stage(format!("comparing scenario {number} of {}", scenarios.len()));
        let mut comparison = Comparison {
            scenario: runs[0].subject.scenario(),
            path: runs[0].subject.path(),
            world: chosen.name(),
            seeds: runs.len(),
            outcome: Outcome::Skipped,
            reason: refusal(runs, chosen),
            rows: Vec::new(),
            folders: Vec::new(),
            notes: Vec::new(),
        };
        if comparison.reason.is_none()
            && let Some(source) = sources.iter().find(|source| source.name() == comparison.path)
        {
            comparison.notes = key_use::notes_of_worlds(source, &runs[0].subject.plan());
        }
        if comparison.reason.is_none()
            && let Err(error) = comparison.run(args, runs, [sim, other])
        {
            (comparison.outcome, comparison.reason) = (Outcome::Inconclusive, Some(error.to_string()));
        }
        outcomes.push(comparison.outcome);
        match args.output.message_format {
            MessageFormat::Human => {
                comparison.print(runs.len() == requests.len());
                print(&printed.fold(&comparison.notes));
            }
            MessageFormat::Json => json::print(&json::Tagged { r#type: "comparison", value: comparison }),
        }
    }
    summarize(&outcomes, args.output)
}

/// The runs, with those of each file together, and the files.
fn requests(args: &CompareArgs) -> Result<(Vec<RunRequest>, Vec<Source>), Wrong> {
    let seeds = args.seeds.or(args.seed.range).unwrap_or(Seeds { start: 0, end: 3 });
    if seeds.count() > MAX_SEEDS {
        return Err(Wrong::usage(TooManySeeds { command: "comparison", most: MAX_SEEDS }));
    }
    let sources: Vec<Source> =
        if args.paths.is_empty() { files::catalog().collect() } else { select::files(&args.paths)? };
    let mut all = select::runs_of(sources.clone(), &SeedArgs { seed: None, seeds: Some(seeds) })?;
    all.stable_sort_by(|a, b| a.subject.path().cmp(b.subject.path()));
    Ok((all, sources))
}

/// Why one of the worlds cannot make these runs.
fn refusal(runs: &[RunRequest], chosen: &Chosen<'_>) -> Option<String> {
    let error = match chosen.supported(runs.to_vec(), false) {
        Err(Wrong::Record(error)) => error,
        _ => runs.iter().find_map(|run| Capabilities::SIMULATOR.error(SIM, &run.subject.plan()))?,
    };
    Some(error.to_string())
}

fn record(request: &RunRequest, world: &dyn World, out: &Path) -> Result<Run, RunError> {
    let mut kept = Kept::default();
    execute(std::slice::from_ref(request), &RunOptions::quiet(out.to_owned()), world, &mut kept)?;
    let outcome = kept.runs.remove(0);
    let folder = RunFolder::open(outcome.folder.as_ref().expect("the first run has a folder"))?;
    Ok(Run { outcome, answer: folder.read_answer()?, properties: folder.read_properties().unwrap_or_default() })
}

impl Comparison<'_> {
    fn run(&mut self, args: &CompareArgs, requests: &[RunRequest], worlds: [&dyn World; 2]) -> Result<(), RunError> {
        let parent = args.out.clone().unwrap_or_else(|| Path::new(DEFAULT_OUT).join("compare"));
        let mut runs = [Vec::new(), Vec::new()];
        for ((runs, world), name) in runs.iter_mut().zip(worlds).zip([SIM, self.world]) {
            let out = &parent.join(name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-"));
            for batch in requests.chunks(args.jobs.get()) {
                runs.extend(std::thread::scope(|scope| {
                    let threads =
                        Vec::from_iter(batch.iter().map(|request| scope.spawn(move || record(request, world, out))));
                    threads
                        .into_iter()
                        .map(|thread| thread.join().expect("a run catches its panics"))
                        .collect::<Result<Vec<_>, _>>()
                })?);
            }
            self.folders.push(out.join(self.scenario).display().to_string());
        }
        self.rows = rows::of(&runs, f64::from(args.tolerance) / 100.0, args.strict);
        let doubts = runs.iter().zip([SIM, self.world]).filter_map(|(runs, world)| {
            let all = Vec::from_iter(runs.iter().filter_map(Run::doubt));
            if all.is_empty() {
                let why = Untested::of_all(runs.iter().map(|run| &run.outcome.untested)).reason()?;
                return Some(format!("{world}, {why}"));
            }
            Some(format!("{world}, {} ({} of {})", all[0], all.len(), count(runs.len() as u64, "run")))
        });
        self.reason = doubts.reduce(|first, second| format!("{first}; {second}"));
        // A violation in only one world is a difference, however early it has ended its run.
        let decides = |row: &&Row| self.reason.is_none() || ["verdict", "property"].contains(&row.kind);
        self.outcome = match self.reason {
            _ if self.rows.iter().filter(decides).any(|row| row.agreement == Agreement::Different) => {
                Outcome::Different
            }
            Some(_) => Outcome::Inconclusive,
            None => Outcome::Same,
        };
        Ok(())
    }

    /// Among several scenarios, only the rows that differ are shown.
    fn print(&self, is_alone: bool) {
        let word = match self.outcome {
            Outcome::Same => "SAME",
            Outcome::Different => "DIFFERENT",
            Outcome::Inconclusive => "INCONCLUSIVE",
            Outcome::Skipped => "SKIPPED",
        };
        print_line(format!("{word} {}   {}", self.scenario, count(self.seeds as u64, "seed")));
        self.reason.iter().for_each(|reason| print_line(format!("  {reason}")));
        let rows = Vec::from_iter(self.rows.iter().filter(|row| is_alone || row.agreement == Agreement::Different));
        if rows.is_empty() {
            return;
        }
        let [own, other] = [SIM, self.world].map(describe_brokers);
        let time = if runs_in_real_time() { "in real time" } else { "in simulated time" };
        let mut table = vec![["", own.as_str(), other.as_str(), ""], ["", "in simulated time", time, ""]];
        table.extend(rows.iter().map(|row| [&row.label, &row.texts[0], &row.texts[1], row.agreement.remark()]));
        let [a, b, c] = [0, 1, 2].map(|column| table.iter().map(|row| row[column].chars().count()).max().unwrap_or(0));
        for [label, sim, other, remark] in table {
            print_line(format!("  {label:a$}   {sim:b$}   {other:c$}   {remark}").trim_end());
        }
        print_line(format!("  runs: {}", self.folders.join(" and ")));
    }
}

fn summarize(outcomes: &[Outcome], output: OutputArgs) -> Exit {
    let [same, different, inconclusive, skipped] =
        [Outcome::Same, Outcome::Different, Outcome::Inconclusive, Outcome::Skipped]
            .map(|kind| outcomes.iter().filter(|one| **one == kind).count());
    match output.message_format {
        MessageFormat::Human => print_line(format!(
            "{}: {same} same, {different} different, {inconclusive} inconclusive, {skipped} skipped",
            count(outcomes.len() as u64, "scenario")
        )),
        MessageFormat::Json => json::print(&json::Tagged {
            r#type: "comparison-summary",
            value: Summary { same, different, inconclusive, skipped },
        }),
    }
    match () {
        () if different > 0 => Exit::Violation,
        () if inconclusive > 0 => Exit::Inconclusive,
        () if same == 0 => Exit::NothingSelected,
        () => Exit::AllHeld,
    }
}
