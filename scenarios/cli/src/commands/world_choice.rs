//! Chooses the world of a command from `--world`, `--deterministic`, `--client` and the folder of a stored run.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, slice};

use tribunal_clusters::deterministic::{DeterministicWorld, Options};
use tribunal_clusters::processes::{Brokers, RealWorld};
use tribunal_common::Bug;
use tribunal_language::command::CommandLine;
use tribunal_language::{Client, Plan, files};
use tribunal_service::conclusion::Conclusion;

use super::args::HowArgs;
use super::client_choice::{ClientChoice, ClientError};
use super::command::Command;
use super::hunt::DEFAULT_BUDGET;
use super::world_args::{DETERMINISTIC, SIM, SIMULATORS, UnfitFlag, WorldArgs};
use super::worlds::{self, Chosen, Worlds};
use super::wrong::Cause;

/// The budget of a hunt on real brokers, if none is given.
const REAL_BUDGET: Duration = Duration::from_secs(600);
/// The memory that a cluster of simulated processes is allowed by default. Most need half of it.
const BYTES_OF_A_CLUSTER: u64 = 2 << 30;
/// How many more times a failing scenario runs in real time by default.
const DEFAULT_REPEATS: u32 = 2;

/// What a command asks of its world.
#[derive(Default)]
struct Request {
    args: WorldArgs,
    /// The path that `replay` or `shrink` is given.
    run: Option<PathBuf>,
    /// The name of the world that the run was made in, if that path is a run's folder.
    stored: Option<String>,
    repeats: Option<u32>,
    client: ClientChoice,
}

/// Chooses the world of a command, and sets the defaults of the command that depend on it. Printed commands name it from here on.
pub(super) fn choose<'w>(worlds: Worlds<'w>, command: &mut Command) -> Result<Chosen<'w>, WorldError> {
    let Some(mut request) = Request::of(command) else { return Ok(Chosen::Simulator(SIM, worlds.sim)) };
    request.args.deterministic &= has_processes_to_simulate(command, &request.args);
    request.read_stored_run()?;
    request.client = client_of(command).map_err(WorldError::Client)?;
    if request.args.deterministic || request.follows_deterministic_run() {
        return deterministic(command, &request);
    }
    let prefers_madsim = worlds.madsim.is_some() && !matches!(command, Command::Serve(_));
    let name = request.world_name(if prefers_madsim { "madsim" } else { SIM })?;
    match Brokers::named(&name, &request.args.kafka_home).map_err(WorldError::unavailable)? {
        Some(brokers) => real(command, &request, name, brokers),
        None => simulator(worlds, command, &request, name),
    }
}

impl Request {
    /// What the flags of a command ask for. `None` for a command that always has the default simulator.
    fn of(command: &Command) -> Option<Request> {
        let plain = |args: &WorldArgs| Request { args: args.clone(), ..Request::default() };
        let without_repeats = |args: &WorldArgs| Request { repeats: args.no_repeats(), ..plain(args) };
        Some(match command {
            Command::Calibrate(args) => without_repeats(&args.world),
            Command::Check(args) if args.world.is_given() => without_repeats(&args.world),
            Command::Compare(args) => without_repeats(&args.world),
            Command::Demo(_) => Request::default(),
            Command::Diff(args) if args.deterministic => {
                plain(&WorldArgs { deterministic: true, ..WorldArgs::default() })
            }
            Command::Drill(args) => without_repeats(&args.world),
            Command::Hunt(args) => Request { repeats: args.repeats.repeats, ..plain(&args.world) },
            Command::Replay(args) => {
                Request { run: Some(args.what.clone()), repeats: args.repeats.repeats, ..plain(&args.world) }
            }
            Command::Run(args) => Request { repeats: args.repeats.repeats, ..plain(&args.world) },
            Command::Serve(args) => plain(&args.world),
            Command::Shrink(args) => Request { run: Some(args.what.clone()), ..plain(&args.world) },
            Command::Sweep(args) => plain(&args.world),
            _ => return None,
        })
    }

    /// Reads the world of the stored run, if there is one. Its `--kafka-home` is taken over unless the flags name brokers.
    fn read_stored_run(&mut self) -> Result<(), WorldError> {
        let Some(run) = &self.run else { return Ok(()) };
        self.stored = worlds::stored(run);
        if self.args.world.is_some() || !self.args.kafka_home.is_empty() {
            return Ok(());
        }
        self.args.kafka_home = Brokers::stored_homes(run).map_err(WorldError::unavailable)?;
        // A folder from elsewhere must not choose the code that runs.
        if let Some(home) = self.args.kafka_home.first()
            && !DeterministicWorld::has_written(run)
        {
            return Err(WorldError::StoredKafkaHome(home.clone()));
        }
        Ok(())
    }

    /// A line of the stored world. A deterministic run has its own name in the first, and that of its brokers in the second.
    fn stored_line(&self, index: usize) -> Option<&str> {
        self.stored.as_deref()?.lines().nth(index)
    }

    /// Whether the stored run was made with `--deterministic`, and no `--world` overrides that.
    fn follows_deterministic_run(&self) -> bool {
        self.args.world.is_none() && self.stored_line(0) == Some(DeterministicWorld::NAME)
    }

    /// The brokers of the stored run, as far as they carry over to a deterministic run.
    fn stored_brokers(&self) -> Option<&str> {
        if self.follows_deterministic_run() {
            return self.stored_line(1);
        }
        self.stored.as_deref().filter(|name| name.starts_with("kafka:"))
    }

    /// The name of the world without `--deterministic`: that of `--world`, else that of the stored run, else `default`.
    fn world_name(&self, default: &str) -> Result<String, WorldError> {
        let mut stored = self.stored.as_deref();
        let mut default = default;
        // A library cannot reach the brokers of the simulator.
        if self.client.has_library {
            stored = stored.filter(|name| *name != SIM);
            default = "processes";
        }
        match (self.args.world.as_deref(), stored) {
            (_, Some(stored)) if stored.ends_with(" test") => Err(WorldError::RunOfTest(stored.to_owned())),
            (_, Some(stored)) if stored == Conclusion::WORLD => Err(WorldError::RunOfServe),
            // An adapter names a command, which a folder from elsewhere must not choose.
            (None, Some(stored)) if stored.starts_with("adapter:") => Err(WorldError::StoredAdapter(stored.to_owned())),
            (given, stored) => Ok(given.or(stored).unwrap_or(default).to_owned()),
        }
    }
}

/// Whether `--deterministic` changes anything. Other runs start no program, and have simulated time anyway.
fn has_processes_to_simulate(command: &Command, args: &WorldArgs) -> bool {
    match args.world.as_deref().unwrap_or(SIM) {
        SIM => !matches!(command, Command::Check(_) | Command::Drill(_)),
        other => !SIMULATORS.contains(&other),
    }
}

/// The client that the flags and the files of a command choose.
fn client_of(command: &Command) -> Result<ClientChoice, ClientError> {
    match command {
        Command::Hunt(args) => ClientChoice::of(args.client.client.as_ref(), &args.paths),
        Command::Replay(args) => ClientChoice::of(args.client.client.as_ref(), slice::from_ref(&args.what)),
        Command::Run(args) => ClientChoice::of(args.client.client.as_ref(), &args.paths),
        Command::Shrink(args) => ClientChoice::of(args.client.client.as_ref(), slice::from_ref(&args.what)),
        Command::Sweep(args) if args.clients.is_empty() => ClientChoice::of(None, &args.paths),
        Command::Sweep(_) => Ok(ClientChoice { given: None, has_library: true }),
        _ => Ok(ClientChoice::default()),
    }
}

/// Makes the commands that are printed from now on name this world and this client.
fn print_commands_with(world: &WorldArgs, client: Option<&Client>) {
    let mut flags = world.flags();
    if let Some(client) = client {
        flags.extend(["--client".to_owned(), client.to_string()]);
    }
    CommandLine::set_world("tribunal", flags);
}

/// The world of brokers in child processes, in real time.
fn real<'w>(
    command: &mut Command,
    request: &Request,
    name: String,
    brokers: Brokers,
) -> Result<Chosen<'w>, WorldError> {
    fit(command, &brokers, false)?;
    print_commands_with(&WorldArgs { world: Some(name), ..request.args.clone() }, request.client.given.as_ref());
    worlds::enter_real_time();
    let world = RealWorld::new(brokers, request.repeats.unwrap_or(DEFAULT_REPEATS)).hunting(request.client.library());
    Ok(Chosen::Real(Box::new(world)))
}

/// The simulator with this name, if the command can run in it and this build has it.
fn simulator<'w>(
    worlds: Worlds<'w>,
    command: &Command,
    request: &Request,
    name: String,
) -> Result<Chosen<'w>, WorldError> {
    let Some(name) = SIMULATORS.into_iter().find(|known| *known == name) else {
        return Err(WorldError::Unknown(name));
    };
    if request.repeats.is_some() {
        return Err(WorldError::RepeatsInSimulator);
    }
    if request.client.has_library {
        return Err(WorldError::LibraryInSimulator);
    }
    if name != SIM && matches!(command, Command::Hunt(_) | Command::Demo(_) | Command::Serve(_)) {
        return Err(WorldError::NeedsDefaultSimulator(name));
    }
    match name {
        SIM => print_commands_with(&WorldArgs::default(), request.client.given.as_ref()),
        "turmoil" => CommandLine::set_world("tribunal", vec!["--world".into(), name.into()]),
        _ => CommandLine::set_world("cargo madsim", Vec::new()),
    }
    match worlds.get(name) {
        Some(world) => Ok(Chosen::Simulator(name, world)),
        None if name == "turmoil" => Err(WorldError::BuiltWithoutTurmoil),
        None => Err(WorldError::BuiltWithoutMadsim),
    }
}

/// The world of `--deterministic`, which the flag or a stored run has asked for.
fn deterministic<'w>(command: &mut Command, request: &Request) -> Result<Chosen<'w>, WorldError> {
    worlds::read_files_as_deterministic();
    // A folder from elsewhere must not choose a command.
    if !request.args.deterministic
        && let Some(run) = &request.run
        && !DeterministicWorld::has_written(run)
        && let Some(commands) = quoted_commands(run)
    {
        return Err(WorldError::StoredCommands(commands));
    }
    let world = request.args.world.as_deref().or(request.stored_brokers());
    let name = world.unwrap_or(SIM);
    let brokers = Brokers::named(name, &request.args.kafka_home).map_err(WorldError::unavailable)?;
    if brokers.is_none() && name != SIM {
        return Err(WorldError::DeterministicInOtherWorld);
    }
    if request.repeats.is_some() {
        return Err(WorldError::DeterministicRepeats);
    }
    if matches!(command, Command::Calibrate(_)) {
        return Err(WorldError::DeterministicCalibration);
    }
    if let Some(brokers) = &brokers {
        fit(command, brokers, true)?;
    }
    if let Some(out) = out_of(command) {
        DeterministicWorld::write_to(out);
    }
    let library = request.client.library();
    let args = WorldArgs { world: world.map(str::to_owned), deterministic: true, ..request.args.clone() };
    print_commands_with(&args, library.as_ref());
    let world = DeterministicWorld::new(brokers, deterministic_options(command, library));
    Ok(Chosen::Deterministic(Box::new(world.map_err(WorldError::unavailable)?)))
}

/// The commands that the plan in a run's folder starts, quoted and separated by commas. `None` if it starts none.
fn quoted_commands(run: &Path) -> Option<String> {
    let plan = Plan::parse(worlds::for_world(files::load(&run.join("plan.toml")).ok()?)).ok()?;
    let quoted = Vec::from_iter(plan.live.commands().into_iter().map(|(_, words)| format!("{:?}", words.join(" "))));
    (!quoted.is_empty()).then(|| quoted.join(", "))
}

/// The `--out` of a command that writes the folders of deterministic runs.
fn out_of(command: &Command) -> Option<&Path> {
    match command {
        Command::Replay(args) => args.how.out.as_deref(),
        Command::Run(args) => args.how.out.as_deref(),
        Command::Serve(args) => args.out.as_deref(),
        _ => None,
    }
}

/// What a command asks of its deterministic runs.
fn deterministic_options(command: &Command, library: Option<Client>) -> Options {
    let mut options = Options {
        client: library,
        requires_saved_faults: true,
        add_single_faults: Some(tribunal_program_hunt::add_single_faults),
        shares_starts: matches!(command, Command::Replay(args) if args.share_start),
        explains: matches!(command, Command::Replay(_) | Command::Run(_) | Command::Serve(_)),
        ..Options::default()
    };
    if let Command::Hunt(hunt) = command {
        let budget = hunt.budget.or(hunt.seeds.is_none().then_some(DEFAULT_BUDGET));
        options.survey_within = budget.map(|budget| budget / 2);
    }
    options
}

/// Fits a command to brokers in child processes: sets its default jobs and budget, and refuses the flags that need a simulator.
fn fit(command: &mut Command, brokers: &Brokers, is_simulated: bool) -> Result<(), WorldError> {
    if let Command::Hunt(args) = command
        && args.seeds.is_none()
    {
        args.budget.get_or_insert(REAL_BUDGET);
    }
    if let Some(jobs) = jobs_of(command) {
        jobs.get_or_insert(default_jobs(is_simulated));
    }
    let how = how_of(command);
    let replays_in_part = matches!(&*command, Command::Replay(args) if args.until.is_some() || !args.logs.is_empty());
    let flags = [
        ("--check-determinism", !is_simulated && how.is_some_and(|how| how.check_determinism)),
        ("--check-refinement", how.is_some_and(|how| how.check_refinement)),
        ("--bug", !bugs_of(command).is_empty() && !brokers.are_ours()),
        ("--until or --log", !is_simulated && replays_in_part),
    ];
    UnfitFlag::refuse_with_world(&flags, brokers.name()).map_err(WorldError::Flag)
}

/// The number of clusters that run at a time: one in real time, and otherwise as many as the processors and the memory allow.
fn default_jobs(is_simulated: bool) -> NonZeroUsize {
    if !is_simulated {
        return NonZeroUsize::MIN;
    }
    let processors = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let clusters = tribunal_world::run::memory_of_machine().unwrap_or(0) / BYTES_OF_A_CLUSTER;
    processors.min(NonZeroUsize::new(clusters as usize).unwrap_or(NonZeroUsize::MIN))
}

fn jobs_of(command: &mut Command) -> Option<&mut Option<NonZeroUsize>> {
    match command {
        Command::Drill(args) => Some(&mut args.jobs),
        Command::Hunt(args) => Some(&mut args.jobs),
        Command::Run(args) => Some(&mut args.jobs),
        Command::Sweep(args) => Some(&mut args.jobs),
        _ => None,
    }
}

fn how_of(command: &Command) -> Option<&HowArgs> {
    match command {
        Command::Hunt(args) => Some(&args.how),
        Command::Replay(args) => Some(&args.how),
        Command::Run(args) => Some(&args.how),
        _ => None,
    }
}

fn bugs_of(command: &Command) -> &[Bug] {
    match command {
        Command::Serve(args) => &args.bugs,
        Command::Shrink(args) => &args.bugs,
        other => how_of(other).map_or(&[], |how| &how.bugs),
    }
}

/// Why a command cannot have the world that it asks for.
#[derive(Debug)]
pub(super) enum WorldError {
    BuiltWithoutMadsim,
    BuiltWithoutTurmoil,
    Client(ClientError),
    DeterministicCalibration,
    DeterministicInOtherWorld,
    DeterministicRepeats,
    Flag(UnfitFlag),
    LibraryInSimulator,
    NeedsDefaultSimulator(&'static str),
    RepeatsInSimulator,
    RunOfServe,
    RunOfTest(String),
    StoredAdapter(String),
    StoredCommands(String),
    StoredKafkaHome(PathBuf),
    /// The brokers or the simulation cannot be had on this machine.
    Unavailable(Cause),
    Unknown(String),
}

impl fmt::Display for WorldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BuiltWithoutMadsim => {
                write!(f, "madsim needs its own build: in a checkout, type `cargo madsim` for `tribunal`")
            }
            Self::BuiltWithoutTurmoil => write!(f, "this build lacks the feature `turmoil`"),
            Self::Client(error) => write!(f, "{error}"),
            Self::DeterministicCalibration => {
                write!(f, "{DETERMINISTIC}: this command measures real time: leave out the flag")
            }
            Self::DeterministicInOtherWorld => write!(
                f,
                "{DETERMINISTIC}: choose --world sim or processes for Tribunal's brokers, or kafka:VERSION for Apache Kafka, \
                 or leave out the flag"
            ),
            Self::DeterministicRepeats => write!(f, "{DETERMINISTIC}: {}", Self::RepeatsInSimulator),
            Self::Flag(error) => write!(f, "{error}"),
            Self::LibraryInSimulator => write!(
                f,
                "a client library needs --deterministic for simulated time, or --world processes or kafka:VERSION for real \
                 time; --client tribunal needs neither"
            ),
            Self::NeedsDefaultSimulator(name) => {
                write!(f, "this command does not run in {name}: use `tribunal` without that world")
            }
            Self::RepeatsInSimulator => write!(f, "a run in simulated time always repeats: leave out --repeats"),
            Self::RunOfServe => {
                write!(f, "this is a run of `tribunal serve`: run that again, with --record DIR for a replay")
            }
            Self::RunOfTest(test) => write!(f, "this is a run of {test:.40}: run that again with its seed"),
            Self::StoredAdapter(name) => write!(f, "this is a run of {name:?}: give that as --world"),
            Self::StoredCommands(commands) => write!(
                f,
                "this run was copied to here, and it starts {commands:.400}: add {DETERMINISTIC} to allow that"
            ),
            Self::StoredKafkaHome(home) => {
                write!(f, "this is a run of the Kafka in {home:?}: give that as --kafka-home, or a release as --world")
            }
            Self::Unavailable(cause) => write!(f, "{cause}"),
            Self::Unknown(name) => write!(
                f,
                "{name:.80?} is no world: choose sim, turmoil, madsim or processes for Tribunal's brokers, kafka:VERSION for \
                 Apache Kafka, or adapter:FILE"
            ),
        }
    }
}

impl std::error::Error for WorldError {}

impl WorldError {
    fn unavailable(cause: impl Into<Cause>) -> WorldError {
        WorldError::Unavailable(cause.into())
    }
}
