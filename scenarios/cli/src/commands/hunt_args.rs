//! The arguments of `hunt`, `shrink`, `diff` and `merge`.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use tribunal_language::{Seeds, parse_seed, parse_seeds};
use tribunal_model::Property;

use super::args::{HowArgs, LATEST_RUN, MachineArgs, OneSeed, OutputArgs, parse_budget, parse_count};
use super::clients::ClientArgs;
use super::program_args::ProgramArgs;
use super::world_args::{RepeatArgs, WorldArgs};

#[derive(Debug, Args)]
// Whether `paths` name a program shows only in their files. `implied_flags.rs` checks that.
#[command(group = ArgGroup::new("live").args(["scenario", "command", "paths"]).multiple(true))]
#[command(group = ArgGroup::new("of_program").args(["scenario", "command"]).multiple(true)
    .conflicts_with_all(["never", "check_determinism", "check_refinement", "repeats", "client"]))]
#[command(group = ArgGroup::new("divisible").args(["seeds", "scenario", "command", "paths"]).multiple(true))]
pub(crate) struct HuntArgs {
    /// Scenario files, folders of them, or built-in names [default: scenarios generated from the seed]
    pub(crate) paths: Vec<PathBuf>,
    /// These seeds, the end not included [default: from a number taken from the clock]
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, help_heading = "Selection")]
    pub(crate) seeds: Option<Seeds>,
    #[command(flatten)]
    pub(crate) seed: OneSeed,
    /// One shard of the seeds or of a program's faults, such as hash:1/4. Give every shard the same seeds, and `merge` them afterwards
    #[arg(long, value_name = "hash:M/N", value_parser = parse_part, requires = "divisible", help_heading = "Selection")]
    pub(crate) partition: Option<Part>,
    /// Spread the hunt over this many tasks of a Slurm cluster, each with the whole budget, and wait for their combined result
    #[arg(long, value_name = "TASKS", value_parser = clap::value_parser!(u64).range(1..=10_000), help_heading = "Cluster")]
    pub(crate) slurm: Option<u64>,
    /// An option for sbatch, such as --sbatch=--cpus-per-task=8; may be given several times
    #[arg(long, value_name = "OPTION", requires = "slurm", allow_hyphen_values = true, help_heading = "Cluster")]
    pub(crate) sbatch: Vec<String>,
    /// In place of --out, the folder in which the shards save and share their progress. A shard that starts again continues from there
    #[arg(long, value_name = "DIR", requires = "partition", help_heading = "Cluster")]
    pub(crate) shared: Option<PathBuf>,
    /// Time limit, such as 5m [default: without --seeds, 60s; 10m on Apache Kafka and other brokers in child processes. A hunt in a
    /// program goes on until --min-coverage]
    #[arg(long, value_name = "TIME", value_parser = parse_budget, help_heading = "Running")]
    pub(crate) budget: Option<Duration>,
    /// Number of runs at a time [default: one for each core; on Apache Kafka also one for each 2 GiB of memory; 1 in real time]
    #[arg(short, long, value_name = "N", value_parser = parse_count, help_heading = "Running")]
    pub(crate) jobs: Option<NonZeroUsize>,
    /// Fail runs that violate this property, even if their scenario does not name it; `list properties` has the names
    #[arg(long, value_name = "PROPERTY", value_parser = parse_property, help_heading = "Running")]
    pub(crate) never: Vec<Property>,
    /// Stop at the first failure
    #[arg(long, help_heading = "Running")]
    pub(crate) fail_fast: bool,
    /// Do not shrink failures
    #[arg(long, help_heading = "Running")]
    pub(crate) no_shrink: bool,
    /// Folder for shrunk failures [default: tribunal/regressions after `init`; otherwise, and for your own program, scenarios/regressions]
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    pub(crate) regressions: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) how: HowArgs,
    #[command(flatten)]
    pub(crate) machines: MachineArgs,
    #[command(flatten)]
    pub(crate) world: WorldArgs,
    #[command(flatten)]
    pub(crate) client: ClientArgs,
    #[command(flatten)]
    pub(crate) repeats: RepeatArgs,
    #[command(flatten)]
    pub(crate) program: ProgramArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ShrinkArgs {
    /// A run's folder, or a plan or scenario file
    #[arg(default_value = LATEST_RUN)]
    pub(crate) what: PathBuf,
    /// The seed, for a scenario file
    #[arg(long, value_name = "S", value_parser = parse_seed, help_heading = "Selection")]
    pub(crate) seed: Option<u64>,
    /// Plant a historical bug in every broker; the bugs of a run's folder are planted anyway
    #[arg(long = "bug", value_name = "ID", value_parser = tribunal_language::parse_bug, help_heading = "Running")]
    pub(crate) bugs: Vec<tribunal_common::Bug>,
    /// Maximum number of runs
    #[arg(long, value_name = "N", default_value_t = tribunal_hunt::shrink::MAX_RUNS, value_parser = clap::value_parser!(u64).range(1..), help_heading = "Running")]
    pub(crate) max_runs: u64,
    /// Folder for the regression file [default: tribunal/regressions after `init`, otherwise scenarios/regressions]
    #[arg(long = "regressions", visible_alias = "out", value_name = "DIR", help_heading = "Output")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
    #[command(flatten)]
    pub(crate) world: WorldArgs,
    #[command(flatten)]
    pub(crate) client: ClientArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DiffArgs {
    /// A run's folder or a plan file
    pub(crate) a: PathBuf,
    /// Another run's folder or plan file
    pub(crate) b: PathBuf,
    /// Number of events shown around the first difference
    #[arg(long, value_name = "N", default_value = "5", help_heading = "Output")]
    pub(crate) context: usize,
    /// Run the programs and client libraries of plan files in simulated time
    #[arg(long, help_heading = "World")]
    pub(crate) deterministic: bool,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct MergeArgs {
    /// Results that `hunt` wrote: hunt.json files, their folders, or the folder of --shared
    #[arg(required = true)]
    pub(crate) shards: Vec<PathBuf>,
    /// File for the combined result [default: target/tribunal/hunt/merged.json]
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) machines: MachineArgs,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

/// The part of the seeds: its number, from 1, and the number of parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Part(pub(crate) u64, pub(crate) u64);

fn parse_property(name: &str) -> Result<Property, String> {
    Property::from_name(name)
        .filter(|property| !property.is_of_program())
        .ok_or_else(|| "unknown property; `tribunal list properties` lists them".into())
}

fn parse_part(text: &str) -> Result<Part, String> {
    let numbers = text.strip_prefix("hash:").and_then(|part| part.split_once('/'));
    let Some((part, parts)) = numbers.and_then(|(m, n)| Some((m.parse().ok()?, n.parse().ok()?))) else {
        return Err("a part is hash:M/N, such as hash:1/4 for the first of four".into());
    };
    match () {
        () if parts == 0 => Err("there must be at least one part".into()),
        () if part == 0 || part > parts => Err(format!("parts are counted from 1 to {parts}")),
        () => Ok(Part(part, parts)),
    }
}
