//! The list of commands.

use clap::{Parser, Subcommand};

use super::args::{
    BenchArgs, CheckArgs, ExportArgs, MachineArgs, ReplayArgs, ReportArgs, RunArgs, SweepArgs, ValidateArgs,
};
use super::hunt_args::{DiffArgs, HuntArgs, MergeArgs, ShrinkArgs};
use super::init::InitArgs;
use super::lookup_args::{CompletionsArgs, ExplainArgs, ListArgs, ManArgs, NewArgs};
#[cfg(feature = "registry")]
use super::serve_args::RegistryArgs;
use super::serve_args::ServeArgs;
use crate::exit::EXIT_CODES;

/// Simulates a Kafka cluster deterministically, injects faults, and checks safety and liveness properties.
#[derive(Debug, Parser)]
#[command(name = "tribunal", version = crate::BUILD, after_help = EXIT_CODES, max_term_width = 110)]
pub(crate) struct Cli {
    /// None shows where to start.
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Runs scenarios at their seeds: the regressions and the catalog, or the files given
    #[command(after_help = EXIT_CODES)]
    Run(RunArgs),
    /// Searches for faults that break your program (after `--`), or generated or given scenarios
    #[command(after_help = EXIT_CODES)]
    Hunt(Box<HuntArgs>),
    /// Loses records under acks=1, then replays, shrinks and prevents the loss
    #[command(after_help = EXIT_CODES)]
    Demo(super::demo::DemoArgs),
    /// Runs the standard failures against your cluster's settings: what is lost, and what stops
    #[command(after_help = EXIT_CODES)]
    Drill(super::drill::DrillArgs),
    /// Finds the smallest plan that still fails in the same way, and saves it as a regression
    #[command(after_help = EXIT_CODES)]
    Shrink(ShrinkArgs),
    /// Finds the first release of Kafka or of a client library at which a scenario fails
    Bisect(super::bisect::BisectArgs),
    /// Shows the first event at which two runs differ
    #[command(after_help = EXIT_CODES)]
    Diff(DiffArgs),
    /// Combines the results of a sharded hunt
    #[command(after_help = EXIT_CODES)]
    Merge(MergeArgs),
    /// Repeats one run: a run's folder, a plan, a scenario with a seed, or a recording
    #[command(after_help = EXIT_CODES)]
    Replay(ReplayArgs),
    /// Finds the fewest faults that harm your topics, or tries every interleaving of a small configuration
    #[command(after_help = EXIT_CODES)]
    Check(CheckArgs),
    /// Measures healthy brokers in real time, and fits the simulated link, service and sync times to them
    Calibrate(super::calibrate::CalibrateArgs),
    /// Compares scenarios with each other, or with --world each on Tribunal's brokers and on others
    #[command(after_help = EXIT_CODES)]
    Compare(super::compare::CompareArgs),
    /// Checks scenario and plan files without running them
    #[command(after_help = EXIT_CODES)]
    Validate(ValidateArgs),
    /// Lists scenarios, faults, properties, bugs, observations, or scenario keys
    List(ListArgs),
    /// Explains a property, bug, fault, observation, rare path, key or exit code
    Explain(ExplainArgs),
    /// Writes a commented scenario to start from
    New(NewArgs),
    /// Writes a starter scenario and a CI file into your repository; overwrites nothing
    Init(InitArgs),
    /// Regenerates the report of a run or a hunt, saves a topic's charts, or compares runs
    Report(ReportArgs),
    /// Converts a run for other tools
    Export(ExportArgs),
    /// Runs a scenario at several values of one key, over seeds, and compares them
    #[command(after_help = EXIT_CODES)]
    Sweep(SweepArgs),
    /// Measures the speed of the simulator, and compares it with others
    Bench(BenchArgs),
    /// Starts brokers that any Kafka client can use, by default Tribunal's in real time, until Ctrl-C
    Serve(Box<ServeArgs>),
    /// Starts a schema registry with Confluent's REST API on an existing cluster, until Ctrl-C
    #[cfg(feature = "registry")]
    Registry(Box<RegistryArgs>),
    /// Prints shell completions
    Completions(CompletionsArgs),
    /// Prints the manual page, of `tribunal` or of one of its commands
    Man(ManArgs),
}

impl Command {
    /// The name of a command that has `--junit` and `--github`, and those flags.
    pub(super) fn files_for_ci(&self) -> Option<(&'static str, &MachineArgs)> {
        match self {
            Command::Check(args) => Some(("check", &args.machines)),
            Command::Drill(args) => Some(("drill", &args.machines)),
            Command::Hunt(args) => Some(("hunt", &args.machines)),
            Command::Run(args) => Some(("run", &args.machines)),
            Command::Serve(args) => Some(("serve", &args.machines)),
            _ => None,
        }
    }
}
