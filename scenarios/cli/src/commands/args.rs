//! The arguments of most commands.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use tribunal_common::Bug;
use tribunal_contract::Span;
use tribunal_language::{Seeds, parse_bug, parse_seed, parse_seeds, parse_span};
use tribunal_world::LoggedBroker;

use super::clients::ClientArgs;
use super::world_args::WorldArgs;

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    /// Scenario or plan files, folders of them, or built-in names [default: all regressions and the catalog]
    pub(crate) paths: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) seeds: SeedArgs,
    /// Run plans, such as regressions, with the settings of this scenario file, or of their own scenario in this folder
    #[arg(long, value_name = "PATH", requires = "paths", help_heading = "Selection")]
    pub(crate) settings_from: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) how: HowArgs,
    /// Continue after the first violation
    #[arg(long, help_heading = "Running")]
    pub(crate) no_fail_fast: bool,
    /// A set of options: `ci` checks determinism and continues after a violation
    #[arg(long, value_enum, default_value_t = Profile::Default, help_heading = "Running")]
    pub(crate) profile: Profile,
    /// Number of runs at a time [default: one for each core; on Apache Kafka also one for each 2 GiB of memory; 1 in real time]
    #[arg(short, long, value_name = "N", value_parser = parse_count, help_heading = "Running")]
    pub(crate) jobs: Option<NonZeroUsize>,
    #[command(flatten)]
    pub(crate) machines: MachineArgs,
    #[command(flatten)]
    pub(crate) world: WorldArgs,
    #[command(flatten)]
    pub(crate) client: ClientArgs,
    #[command(flatten)]
    pub(crate) repeats: super::world_args::RepeatArgs,
}

#[derive(Debug, Args)]
pub(crate) struct SeedArgs {
    /// This seed only, decimal or hexadecimal with 0x
    #[arg(long, value_name = "S", value_parser = parse_seed, allow_negative_numbers = true, conflicts_with = "seeds", help_heading = "Selection")]
    pub(crate) seed: Option<u64>,
    /// These seeds, the end not included [default: the scenario's own]
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, help_heading = "Selection")]
    pub(crate) seeds: Option<Seeds>,
}

/// `--seed` in a command that works on a range of seeds.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct OneSeed {
    /// This seed only, decimal or hexadecimal with 0x
    #[arg(long = "seed", id = "seed", value_name = "S", value_parser = parse_one_seed, conflicts_with = "seeds", help_heading = "Selection")]
    pub(crate) range: Option<Seeds>,
}

fn parse_one_seed(text: &str) -> Result<Seeds, String> {
    let start = parse_seed(text).map_err(|error| error.to_string())?;
    let end = start.checked_add(1).ok_or("only `run`, `replay` and `shrink` take the greatest seed")?;
    Ok(Seeds { start, end })
}

#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
    /// A run's folder, a plan or scenario file, or the folder of a recording
    #[arg(default_value = LATEST_RUN)]
    pub(crate) what: PathBuf,
    /// The seed, for a scenario file
    #[arg(long, value_name = "S", value_parser = parse_seed, help_heading = "Selection")]
    pub(crate) seed: Option<u64>,
    /// Leave out the plan's Nth fault, counted from 1; may be given several times
    #[arg(long = "drop-fault", value_name = "N", value_parser = parse_count, help_heading = "Selection")]
    pub(crate) drop_faults: Vec<NonZeroUsize>,
    /// End the run at a time after the workload starts, such as 4.2s, or at the number of an event, as `diff` prints it;
    /// a recording counts times from its start, and events as --events prints them
    #[arg(long, value_name = "T|EVENT", value_parser = parse_until, help_heading = "Running")]
    pub(crate) until: Option<Until>,
    /// Print what a broker did, at the times of a finding's steps: broker2, or broker2=trace with its messages and timers;
    /// may be given several times. For Kafka with --deterministic, its log lines are among them
    #[arg(long = "log", value_name = "BROKER", value_parser = parse_log, help_heading = "Output")]
    pub(crate) logs: Vec<LoggedBroker>,
    /// Write the trace, history, observations, operations and series even of a long run, whose folder otherwise has only
    /// its figures
    #[arg(long, help_heading = "Output")]
    pub(crate) all_files: bool,
    /// With --deterministic, print the stacks of all brokers, apps and client libraries at the time of --until
    #[arg(long, requires = "until", help_heading = "Output")]
    pub(crate) stacks: bool,
    /// With --deterministic, copy the files and settings of all hosts at the time of --until into this new folder
    #[arg(long, value_name = "DIR", requires = "until", help_heading = "Output")]
    pub(crate) files: Option<PathBuf>,
    /// List the stored events of a recording without replaying them; --log selects brokers
    #[arg(long, help_heading = "Output")]
    pub(crate) events: bool,
    /// Run a saved finding as it is, without its variations. A hunt has tried those itself
    #[arg(long, hide = true)]
    pub(crate) first_try: bool,
    /// Let the runs that explain a finding continue from a checkpoint of its start. A hunt has checked that this changes no run
    #[arg(long, hide = true)]
    pub(crate) share_start: bool,
    #[command(flatten)]
    pub(crate) how: HowArgs,
    #[command(flatten)]
    pub(crate) world: WorldArgs,
    #[command(flatten)]
    pub(crate) client: ClientArgs,
    #[command(flatten)]
    pub(crate) repeats: super::world_args::RepeatArgs,
}

/// The end of a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Until {
    /// At this time after the workload starts.
    After(Span),
    /// At the event with this number.
    Event(u64),
}

fn parse_seconds(text: &str) -> Result<u64, String> {
    let of_span =
        || parse_span(text).ok().map(Span::as_millis).filter(|millis| millis % 1000 == 0).map(|millis| millis / 1000);
    let seconds = text.parse().ok().or_else(of_span).filter(|seconds| *seconds > 0);
    seconds.ok_or_else(|| "whole seconds are needed, 1 or more, such as 60s or 5m".to_owned())
}

/// Parses a number from 1.
pub(super) fn parse_count(text: &str) -> Result<NonZeroUsize, String> {
    text.parse().map_err(|_| "a whole number is needed, 1 or more".to_owned())
}

fn parse_until(text: &str) -> Result<Until, String> {
    match text.parse() {
        Ok(event) => Ok(Until::Event(event)),
        Err(_) => parse_span(text)
            .map(Until::After)
            .map_err(|why| format!("{why}; or the number of an event is needed, as `diff` says it")),
    }
}

/// A time since the workload's zero. A number without a unit is in seconds, as on the axes of charts.
fn parse_time(text: &str) -> Result<Span, String> {
    let has_no_unit = text.parse::<f64>().is_ok();
    parse_span(&if has_no_unit { format!("{text}s") } else { text.to_owned() }).map_err(|why| why.to_string())
}

fn parse_log(text: &str) -> Result<LoggedBroker, String> {
    let (who, level) = text.split_once('=').map_or((text, None), |(who, level)| (who, Some(level)));
    if let Some(level) = level.filter(|level| *level != "trace") {
        return Err(format!(
            "there is no log `{level}`: `trace` is the only level, and Kafka cannot log more without changing the run. \
             For another run with more, set TRIBUNAL_JAVA_OPTS=-Dtribunal.log=DEBUG"
        ));
    }
    let id = who.strip_prefix("broker").or(who.strip_prefix('b')).map_or(who, str::trim_start).parse();
    id.map(|id| LoggedBroker::new(id, level.is_some()))
        .map_err(|_| "a broker or a controller by its node id, such as broker2".to_owned())
}

/// How runs are executed.
#[derive(Debug, Args)]
pub(crate) struct HowArgs {
    /// Plant a historical bug in every broker; may be given several times (see `list bugs`)
    #[arg(long = "bug", value_name = "ID", value_parser = parse_bug, help_heading = "Running")]
    pub(crate) bugs: Vec<Bug>,
    /// Run everything twice and compare the trace hashes
    #[arg(long, help_heading = "Running")]
    pub(crate) check_determinism: bool,
    /// Check every step of partition replicas against the abstract model of KIP-320 (see `check`)
    #[arg(long, help_heading = "Running")]
    pub(crate) check_refinement: bool,
    /// Do not write report.html, charts and tables into run folders
    #[arg(long, help_heading = "Output")]
    pub(crate) no_report: bool,
    /// Parent folder for run folders [default: target/tribunal; for replays target/tribunal/replay]
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct OutputArgs {
    /// Text for people, or one JSON value per line
    #[arg(long, value_enum, default_value_t = MessageFormat::Human, value_name = "FORMAT", help_heading = "Output")]
    pub(crate) message_format: MessageFormat,
}

#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// Scenario files with your topics and producers, a deployment's files, configuration files, or built-in names [default: all
    /// built-in configurations but the nightly ones]
    #[arg(conflicts_with_all = ["chart_version", "strimzi_version"])]
    pub(crate) configurations: Vec<PathBuf>,
    /// The files that describe your cluster, or their folder, as for `new --from`
    #[arg(long, value_name = "PATH", num_args = 1.., conflicts_with_all = ["configurations", "nightly"], help_heading = "Selection")]
    pub(crate) from: Vec<PathBuf>,
    /// The cluster to take, if the files describe several
    #[arg(long, value_name = "NAME", requires = "from", help_heading = "Selection")]
    pub(crate) cluster: Option<String>,
    #[command(flatten)]
    pub(crate) versions: tribunal_import::Versions,
    /// Fail only for what is worse than in the same files at this git revision, or in this folder
    #[arg(long, value_name = "REV|FOLDER", conflicts_with_all = ["nightly", "explore"], help_heading = "Checking")]
    pub(crate) baseline: Option<String>,
    /// Exit with 100 if so many faults of brokers or zones can harm a topic [default: 1]
    #[arg(long, value_name = "FAULTS", value_parser = clap::value_parser!(u8).range(..=10), help_heading = "Checking")]
    pub(crate) tolerate: Option<u8>,
    /// Also the large configurations, which take up to an hour each
    #[arg(long, conflicts_with = "configurations", help_heading = "Selection")]
    pub(crate) nightly: bool,
    /// Plant a historical bug in every state machine; may be given several times (see `list bugs`)
    #[arg(long = "bug", value_name = "ID", value_parser = parse_any_bug, help_heading = "Checking")]
    pub(crate) bugs: Vec<Bug>,
    /// Order in which states are visited [default: depth; breadth with --bug]
    #[arg(long, value_enum, help_heading = "Checking")]
    pub(crate) order: Option<CheckOrder>,
    /// Stop after this many generated states, or runs of a whole cluster [default: the configuration's own limit; 40,000 for a topic]
    #[arg(long, value_name = "STATES", value_parser = clap::value_parser!(u64).range(1..), help_heading = "Checking")]
    pub(crate) limit: Option<u64>,
    /// Time limit for each search, such as 5m; each variant of a configuration then gets this time, instead of a short search
    #[arg(long = "budget", value_name = "TIME", value_parser = parse_seconds, help_heading = "Checking")]
    pub(crate) time: Option<u64>,
    /// Stop at the first configuration that fails
    #[arg(long, conflicts_with = "explore", help_heading = "Checking")]
    pub(crate) fail_fast: bool,
    /// Show the states of one configuration in a browser instead of checking it
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "localhost:3000",
          conflicts_with_all = ["order", "limit", "time", "junit", "github"], help_heading = "Checking")]
    pub(crate) explore: Option<String>,
    #[command(flatten)]
    pub(crate) machines: MachineArgs,
    /// Folder for counterexamples [default: target/tribunal/check]
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) world: WorldArgs,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum CheckOrder {
    /// The shortest counterexample first; needs more memory
    Breadth,
    /// Needs little memory: for exhausting a configuration
    Depth,
}

#[derive(Debug, Args)]
pub(crate) struct ValidateArgs {
    /// Scenario or plan files, or folders of them
    #[arg(required = true)]
    pub(crate) files: Vec<PathBuf>,
    /// Check them for `serve --scenario` in real time
    #[arg(long)]
    pub(crate) live: bool,
    /// Check them for simulated time, even if they state `time = "real"`
    #[arg(long, conflicts_with = "live")]
    pub(crate) deterministic: bool,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("place").multiple(true))]
pub(crate) struct ReportArgs {
    /// A run's folder; a hunt's hunt.json, or its folder; with --compare, several runs, folders of runs, or scenario files
    #[arg(default_value = LATEST_RUN)]
    pub(crate) runs: Vec<PathBuf>,
    /// Put the runs side by side on one page
    #[arg(long, requires = "runs", group = "place")]
    pub(crate) compare: bool,
    /// These seeds of each compared scenario file, the end not included [default: the scenario's own]
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, requires = "compare")]
    pub(crate) seeds: Option<Seeds>,
    /// This seed only of each compared scenario file
    #[arg(long, value_name = "S", value_parser = parse_one_seed, requires = "compare", conflicts_with = "seeds")]
    pub(crate) seed: Option<Seeds>,
    /// Only save the charts of this topic, and print its figures
    #[arg(long, value_name = "NAME", group = "place", conflicts_with = "compare", help_heading = "Saved charts")]
    pub(crate) topic: Option<String>,
    /// Only save the charts of this consumer group, and print its figures
    #[arg(long, value_name = "NAME", group = "place", conflicts_with_all = ["compare", "topic"], help_heading = "Saved charts")]
    pub(crate) group: Option<String>,
    /// Only save the charts, from this time of the run on, such as 15s
    #[arg(long, value_name = "T", value_parser = parse_time, group = "place", conflicts_with = "compare", help_heading = "Saved charts")]
    pub(crate) from: Option<Span>,
    /// Only save the charts, up to this time of the run
    #[arg(long, value_name = "T", value_parser = parse_time, group = "place", conflicts_with = "compare", help_heading = "Saved charts")]
    pub(crate) to: Option<Span>,
    /// Also write plots as PNG, beside the SVG
    #[arg(long, help_heading = "Output")]
    pub(crate) png: bool,
    /// Folder for the comparison [default: target/tribunal/compare], or for saved charts [default: a new one in the run's folder]
    #[arg(long, value_name = "DIR", requires = "place", help_heading = "Output")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ExportArgs {
    /// A run's folder
    #[arg(default_value = LATEST_RUN)]
    pub(crate) run: PathBuf,
    /// The format
    #[arg(long = "as", value_enum, value_name = "FORMAT")]
    pub(crate) format: ExportFormat,
    /// File or folder to write [default: in the run's folder]
    #[arg(long, value_name = "PATH", help_heading = "Output")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ExportFormat {
    /// Every series as a CSV file, in a folder
    Csv,
    /// A Jepsen history (jepsen.tests.kafka), in EDN
    Edn,
    /// JSON Lines
    Jsonl,
    /// Chrome's trace format, for ui.perfetto.dev
    Perfetto,
    /// The compressed files of a long run, unpacked beside them
    Plain,
    /// A log with vector clocks, for ShiViz
    Shiviz,
    /// A bug report in Markdown, without local paths and secrets
    Ticket,
}

#[derive(Debug, Args)]
pub(crate) struct SweepArgs {
    /// Scenario files, folders of them, or built-in names [default: all built-in sweeps]
    pub(crate) paths: Vec<PathBuf>,
    /// The key to vary, such as cluster.session_timeout, or several with commas [default: the knob of the file's [sweep]]
    #[arg(long, value_name = "KEY", requires = "values", help_heading = "Selection")]
    pub(crate) knob: Option<String>,
    /// Its values, such as 3s,6s,9s; for several keys, lists such as [3,2],[5,3] [default: those of the file's [sweep]]
    #[arg(long, value_name = "A,B", requires = "paths", allow_hyphen_values = true, help_heading = "Selection")]
    pub(crate) values: Vec<String>,
    /// These seeds for each value, the end not included [default: the scenario's own]
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, help_heading = "Selection")]
    pub(crate) seeds: Option<Seeds>,
    #[command(flatten)]
    pub(crate) seed: OneSeed,
    /// Number of runs at a time [default: one for each core; on Apache Kafka also one for each 2 GiB of memory; 1 in real time]
    #[arg(short, long, value_name = "N", value_parser = parse_count, help_heading = "Running")]
    pub(crate) jobs: Option<NonZeroUsize>,
    /// Also write plots as PNG, beside the SVG
    #[arg(long, help_heading = "Output")]
    pub(crate) png: bool,
    /// Folder for comparisons [default: target/tribunal/sweeps]
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
    #[command(flatten)]
    pub(crate) world: WorldArgs,
    /// Compare client libraries, as `run --client` names them; repeat it for each. The files must have no [sweep]. With --values, one library runs them all
    #[arg(long = "client", value_name = "NAME", requires = "paths", help_heading = "World")]
    pub(crate) clients: Vec<tribunal_language::Client>,
}

#[derive(Debug, Args)]
pub(crate) struct BenchArgs {
    /// What to measure
    #[arg(value_enum, default_value_t = Benched::All)]
    pub(crate) what: Benched,
    /// Number of measurements of each figure; the median is reported
    #[arg(long, value_name = "N", default_value = "5", value_parser = parse_count, help_heading = "Running")]
    pub(crate) rounds: NonZeroUsize,
    /// Skip the comparisons with turmoil, madsim and Apicurio
    #[arg(long, help_heading = "Running")]
    pub(crate) no_references: bool,
    /// With `check` and `zoo`: these bugs only
    #[arg(long = "bug", value_name = "ID", value_parser = parse_any_bug, help_heading = "Running")]
    pub(crate) bugs: Vec<Bug>,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Benched {
    /// The model checker: states per second, memory, and the planted bugs it finds
    Check,
    /// Consumer groups: a rebalance of a hundred members, memory, the start of a coordinator, the cost of a run
    Groups,
    /// Comparisons of epochs and versions in the brokers: each is switched off, and the checker must notice; not in
    /// `all`
    Guards,
    /// What `serve --scenario` and `--record` cost, and the speed of a replay; not in `all` [alias: dock]
    #[value(alias = "dock")]
    Live,
    /// The CPU time of `demo`, of a `drill` of six brokers, and of `check --baseline` for 500 topics; not in `all`
    Drill,
    /// The cost of an event with up to 100 brokers, 10,000 partitions and 100 groups, with a plot; not in `all`
    Scale,
    /// Memory, disk space and CPU time of long and large runs, with their reports; not in `all`
    Long,
    /// The time in which Chromium opens the pages of large runs; not in `all`
    Pages,
    /// The history checker: a million operations in transactions, every anomaly
    History,
    /// The gain from sequential I/O and zero copy on this machine; not in `all`
    Io,
    /// Message throughput of the simulation kernel, compared with turmoil and madsim
    Kernel,
    /// Draining an outbox, the cost of retry topics, and of applications as async functions; not in `all`
    Patterns,
    /// The standard scenario: Tribunal's brokers in simulated time, every property on
    Scenario,
    /// The standard scenario in each simulator; with `cargo madsim`, in all three; not in `all`
    Worlds,
    /// The time that the proxy adds to a request in real time; not in `all`
    Proxy,
    /// A hundred brokers with nothing to do
    Idle,
    /// Tribunal's brokers in real time, compared with Apache Kafka 4.1.1, once; needs tests/interop/install.sh
    Serve,
    /// A short part of `serve`: the outage after a leader is killed; not in `all`
    Failover,
    /// Starts and shutdowns of Tribunal's brokers in real time with 1,000 partitions, and with a log of 10 GiB; not in `all`
    Start,
    /// The schema registry: registrations and lookups per second; not in `all`
    #[cfg(feature = "registry")]
    Registry,
    /// All except `serve` and those marked otherwise
    All,
    /// Hunts for each planted bug: seeds and seconds to find it, size after shrinking; not in `all`
    Zoo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum MessageFormat {
    Human,
    Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Profile {
    Default,
    Ci,
}

fn parse_any_bug(id: &str) -> Result<Bug, tribunal_language::BugError> {
    Bug::from_id(id).map_or_else(|| parse_bug(id), Ok)
}

/// The bugs without duplicates, because a bug cannot be planted twice.
pub(crate) fn distinct<B: Copy + PartialEq>(bugs: &[B]) -> Vec<B> {
    bugs.iter().enumerate().filter(|(at, bug)| !bugs[..*at].contains(bug)).map(|(_, bug)| *bug).collect()
}

pub(super) const DEFAULT_OUT: &str = "target/tribunal";
pub(super) const LATEST_RUN: &str = "target/tribunal/latest";

/// Output for other programs.
#[derive(Clone, Debug, Args)]
pub(crate) struct MachineArgs {
    /// Write JUnit XML to this file
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub(crate) junit: Option<PathBuf>,
    /// Print GitHub annotations, and write the step summary to $GITHUB_STEP_SUMMARY
    #[arg(long, help_heading = "Output")]
    pub(crate) github: bool,
}

pub(super) fn parse_budget(text: &str) -> Result<Duration, String> {
    match parse_span(text).map_err(|error| error.to_string())?.as_nanos() {
        0 => Err("the time must be more than 0".into()),
        nanos => Ok(Duration::from_nanos(nanos)),
    }
}

/// The output of a command that has no `--message-format`.
pub(super) const HUMAN: OutputArgs = OutputArgs { message_format: MessageFormat::Human };
