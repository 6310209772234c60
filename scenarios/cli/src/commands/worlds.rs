//! `--world` and `--deterministic`: whose brokers a plan runs on, and whether in simulated or real time.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use clap::Args;
use tribunal_clusters::deterministic::{DeterministicWorld, Options};
use tribunal_clusters::processes::{Brokers, RealWorld};
use tribunal_common::Bug;
use tribunal_language::command::CommandLine;
use tribunal_language::{Client, Plan, Scenario, ScenarioFault, Source, files};
use tribunal_reports::ReportError;
use tribunal_reports::words::{describe_brokers, describe_world};
use tribunal_world::capabilities::Capabilities;
use tribunal_world::hosted::WORLD_FILE;
use tribunal_world::run::{RunRequest, Subject, World};

use super::args::Command;
use super::output::note;
use super::select::Wrong;

/// The seeds of a scenario whose plans are inspected before the first run. A later one is refused when its turn comes.
const INSPECTED: usize = 1_000;
const DETERMINISTIC: &str = "--deterministic";
const SIM: &str = "sim";
pub(super) const SIMULATORS: [&str; 3] = [SIM, "turmoil", "madsim"];
/// The budget of a hunt on real brokers, if none is given.
const REAL_BUDGET: Duration = Duration::from_secs(600);
/// The memory that a cluster of simulated processes is allowed by default. Most need half of it.
const BYTES_OF_A_CLUSTER: u64 = 2 << 30;

/// Whether this process's runs take wall-clock time.
static RUNS_IN_REAL_TIME: AtomicBool = AtomicBool::new(false);
/// Whether its programs are simulated, so that every command may read the tables of programs.
static IS_DETERMINISTIC: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Debug, Default, Args)]
pub(crate) struct WorldArgs {
    /// Whose brokers run, such as kafka:4.1.1. Tribunal's brokers: sim, turmoil or madsim in simulated time, or processes. Apache Kafka: kafka:VERSION, or
    /// kafka:OLD..NEW for an upgrade. Other brokers: adapter:FILE [default: that of a run's folder, or else sim]
    #[arg(long, help_heading = "World")]
    pub(super) world: Option<String>,
    /// An unpacked release of Apache Kafka, in place of a download; may be given twice for an upgrade
    #[arg(long, value_name = "DIR", help_heading = "World")]
    pub(super) kafka_home: Vec<PathBuf>,
    /// Run your programs and Kafka in simulated time, so that a seed repeats. It also applies to client libraries and to --world
    /// processes. A scenario that states or needs simulated time implies it. Needs Linux on x86-64
    #[arg(long, help_heading = "World")]
    pub(super) deterministic: bool,
}

#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct RepeatArgs {
    /// In real time, run a failing scenario this many more times to count how often it fails [default: 2]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(..=100), help_heading = "World")]
    repeats: Option<u32>,
}

impl WorldArgs {
    /// Whether any of these flags is given.
    pub(super) fn is_given(&self) -> bool {
        !self.flags().is_empty()
    }

    /// The `--repeats` of a command that runs a failing scenario only once.
    fn no_repeats(&self) -> Option<u32> {
        (!self.deterministic && self.world.as_deref().is_some_and(|name| !SIMULATORS.contains(&name))).then_some(0)
    }

    /// The flags that select this world in another process.
    pub(super) fn flags(&self) -> Vec<String> {
        let homes = self.kafka_home.iter().map(|home| ["--kafka-home".to_owned(), home.display().to_string()]);
        let flags = self.world.iter().map(|name| ["--world".to_owned(), name.clone()]).chain(homes).flatten();
        flags.chain(self.deterministic.then(|| DETERMINISTIC.to_owned())).collect()
    }
}

/// The simulators of this build.
#[derive(Clone, Copy)]
pub struct Worlds<'w> {
    /// The world of `--world sim`.
    pub sim: &'w dyn World,
    /// The world of `--world madsim`, which only the build of `cargo madsim` has.
    pub madsim: Option<&'w dyn World>,
}

impl Default for Worlds<'_> {
    fn default() -> Self {
        Worlds { sim: &tribunal_world::KernelWorld, madsim: None }
    }
}

/// The world of a command.
pub(super) enum Chosen<'w> {
    Simulator(&'static str, &'w dyn World),
    Real(Box<RealWorld>),
    Deterministic(Box<DeterministicWorld>),
}

impl<'w> Worlds<'w> {
    fn get(self, name: &str) -> Option<&'w dyn World> {
        match name {
            SIM => Some(self.sim),
            #[cfg(feature = "turmoil")]
            "turmoil" => Some(&tribunal_turmoil::Turmoil),
            "madsim" => self.madsim,
            _ => None,
        }
    }

    pub(super) fn all(self) -> Vec<(&'static str, &'w dyn World)> {
        SIMULATORS.into_iter().filter_map(|name| Some((name, self.get(name)?))).collect()
    }

    /// The world of a command. Printed commands name it from here on.
    pub(super) fn choose(self, command: &mut Command) -> Result<Chosen<'w>, String> {
        let (mut args, folder, repeats) = match &*command {
            Command::Run(args) => (args.world.clone(), None, args.repeats.repeats),
            Command::Sweep(args) => (args.world.clone(), None, None),
            Command::Replay(args) => (args.world.clone(), Some(&args.what), args.repeats.repeats),
            Command::Shrink(args) => (args.world.clone(), Some(&args.what), None),
            Command::Hunt(args) => (args.world.clone(), None, args.repeats.repeats),
            Command::Serve(args) => (args.world.clone(), None, None),
            Command::Calibrate(args) => (args.world.clone(), None, args.world.no_repeats()),
            Command::Compare(args) => {
                (args.world.clone(), None, args.world.no_repeats().filter(|_| !args.world.deterministic))
            }
            Command::Check(args) if args.world.is_given() => (args.world.clone(), None, args.world.no_repeats()),
            Command::Drill(args) => (args.world.clone(), None, args.world.no_repeats()),
            Command::Diff(args) if args.deterministic => {
                (WorldArgs { deterministic: true, ..WorldArgs::default() }, None, None)
            }
            Command::Demo(_) => Default::default(),
            _ => return Ok(Chosen::Simulator(SIM, self.sim)),
        };
        // These runs start no program, and have simulated time anyway.
        args.deterministic &= match args.world.as_deref().unwrap_or(SIM) {
            SIM => !matches!(command, Command::Check(_) | Command::Drill(_)),
            other => !SIMULATORS.contains(&other),
        };
        let stored = folder.and_then(|folder| stored(folder));
        if let Some(folder) = folder.filter(|_| args.world.is_none() && args.kafka_home.is_empty()) {
            args.kafka_home = Brokers::stored_homes(folder).map_err(|error| error.to_string())?;
            // A folder from elsewhere must not choose the code that runs.
            if let Some(home) = args.kafka_home.first().filter(|_| !DeterministicWorld::has_written(folder)) {
                return Err(format!(
                    "this is a run of the Kafka in {home:?}: give that as --kafka-home, or a release as --world"
                ));
            }
        }
        let default = if self.madsim.is_some() && !matches!(command, Command::Serve(_)) { "madsim" } else { SIM };
        let (client, has_library) = super::clients::of(command)?;
        let mut lines = stored.iter().flat_map(|text| text.lines());
        let is_stored = args.world.is_none() && lines.next() == Some(DeterministicWorld::NAME);
        if args.deterministic || is_stored {
            let of_folder =
                if is_stored { lines.next() } else { stored.as_deref().filter(|name| name.starts_with("kafka:")) };
            args.world = args.world.or(of_folder.map(str::to_owned));
            let folder = folder.filter(|_| is_stored && !args.deterministic).cloned();
            return deterministic(command, &args, (client.filter(|_| has_library), folder), repeats);
        }
        let (stored, default) =
            if has_library { (stored.filter(|name| name != SIM), "processes") } else { (stored, default) };
        let of_client = client.iter().flat_map(|client| ["--client".to_owned(), client.to_string()]);
        let name = match (args.world.clone(), stored) {
            (_, Some(stored)) if stored.ends_with(" test") => {
                return Err(format!("this is a run of {stored:.40}: run that again with its seed"));
            }
            (_, Some(stored)) if stored == tribunal_service::conclusion::Conclusion::WORLD => {
                return Err(
                    "this is a run of `tribunal serve`: run that again, with --record DIR for a replay".to_owned()
                );
            }
            // An adapter names a command, which a folder from elsewhere must not choose.
            (None, Some(stored)) if stored.starts_with("adapter:") => {
                return Err(format!("this is a run of {stored:?}: give that as --world"));
            }
            (given, stored) => given.or(stored).unwrap_or(default.to_owned()),
        };
        if let Some(brokers) = Brokers::named(&name, &args.kafka_home).map_err(|error| error.to_string())? {
            fit(command, &brokers, false)?;
            args.world = Some(name);
            CommandLine::set_world("tribunal", args.flags().into_iter().chain(of_client).collect());
            RUNS_IN_REAL_TIME.store(true, Ordering::Relaxed);
            return Ok(Chosen::Real(Box::new(
                RealWorld::new(brokers, repeats.unwrap_or(2)).hunting(client.filter(|_| has_library)),
            )));
        }
        let unknown = || {
            format!(
                "{name:.80?} is no world: choose sim, turmoil, madsim or processes for Tribunal's brokers, \
                 kafka:VERSION for Apache Kafka, or adapter:FILE"
            )
        };
        let name = SIMULATORS.into_iter().find(|known| *known == name).ok_or_else(unknown)?;
        match name {
            _ if repeats.is_some() => {
                return Err("a run in simulated time always repeats: leave out --repeats".to_owned());
            }
            _ if has_library => {
                return Err(
                    "a client library needs --deterministic for simulated time, or --world processes or kafka:VERSION for real time; \
                     --client tribunal needs neither"
                        .to_owned(),
                );
            }
            SIM if client.is_some() => CommandLine::set_world("tribunal", of_client.collect()),
            SIM => {}
            _ if matches!(command, Command::Hunt(_) | Command::Demo(_) | Command::Serve(_)) => {
                return Err(format!("this command does not run in {name}: use `tribunal` without that world"));
            }
            "turmoil" => CommandLine::set_world("tribunal", vec!["--world".into(), name.into()]),
            _ => CommandLine::set_world("cargo madsim", Vec::new()),
        }
        let Some(world) = self.get(name) else {
            let why = match name {
                "turmoil" => "this build lacks the feature `turmoil`",
                _ => "madsim needs its own build: in a checkout, type `cargo madsim` for `tribunal`",
            };
            return Err(why.to_owned());
        };
        Ok(Chosen::Simulator(name, world))
    }
}

/// The world of `--deterministic`. `folder` is that of a run which has chosen it without the flag.
fn deterministic<'w>(
    command: &mut Command,
    args: &WorldArgs,
    (library, folder): (Option<Client>, Option<PathBuf>),
    repeats: Option<u32>,
) -> Result<Chosen<'w>, String> {
    read_files_as_deterministic();
    let commands = |folder: &Path| {
        let plan = Plan::parse(for_world(files::load(&folder.join("plan.toml")).ok()?)).ok()?;
        plan.live
            .commands()
            .into_iter()
            .map(|(_, words)| format!("{:?}", words.join(" ")))
            .reduce(|a, b| format!("{a}, {b}"))
    };
    // A folder from elsewhere must not choose a command.
    if let Some(commands) =
        folder.filter(|folder| !DeterministicWorld::has_written(folder)).and_then(|folder| commands(&folder))
    {
        return Err(format!(
            "this run was copied to here, and it starts {commands:.400}: add {DETERMINISTIC} to allow that"
        ));
    }
    let name = args.world.as_deref().unwrap_or(SIM);
    let brokers = Brokers::named(name, &args.kafka_home).map_err(|error| error.to_string())?;
    let mistakes = [
        (
            brokers.is_none() && name != SIM,
            "choose --world sim or processes for Tribunal's brokers, or kafka:VERSION for Apache Kafka, or leave out the flag",
        ),
        (repeats.is_some(), "a run in simulated time always repeats: leave out --repeats"),
        (matches!(command, Command::Calibrate(_)), "this command measures real time: leave out the flag"),
    ];
    if let Some((_, why)) = mistakes.into_iter().find(|(is_made, _)| *is_made) {
        return Err(format!("{DETERMINISTIC}: {why}"));
    }
    brokers.iter().try_for_each(|brokers| fit(command, brokers, true))?;
    let out = match &*command {
        Command::Replay(args) => &args.how.out,
        Command::Run(args) => &args.how.out,
        Command::Serve(args) => &args.out,
        _ => &None,
    };
    out.iter().for_each(|out| DeterministicWorld::write_to(out));
    let of_client = library.iter().flat_map(|client| ["--client".to_owned(), client.to_string()]);
    let args = WorldArgs { deterministic: true, ..args.clone() };
    CommandLine::set_world("tribunal", args.flags().into_iter().chain(of_client).collect());
    let mut options = Options::default();
    (options.client, options.requires_saved_faults) = (library, true);
    options.add_single_faults = Some(tribunal_program_hunt::add_single_faults);
    if let Command::Hunt(hunt) = &*command {
        options.survey_within =
            hunt.budget.or(hunt.seeds.is_none().then_some(super::hunt::DEFAULT_BUDGET)).map(|budget| budget / 2);
    }
    options.shares_starts = matches!(command, Command::Replay(args) if args.share_start);
    options.explains = matches!(command, Command::Replay(_) | Command::Run(_) | Command::Serve(_));
    Ok(Chosen::Deterministic(Box::new(DeterministicWorld::new(brokers, options).map_err(|error| error.to_string())?)))
}

/// A file as this process's world reads it.
pub(super) fn for_world(source: Source) -> Source {
    if is_deterministic() { source.for_simulated_processes() } else { source }
}

pub(super) fn read_files_as_deterministic() {
    IS_DETERMINISTIC.store(true, Ordering::Relaxed);
}

pub(super) fn is_deterministic() -> bool {
    IS_DETERMINISTIC.load(Ordering::Relaxed)
}

/// The world of a run's folder.
fn stored(folder: &Path) -> Option<String> {
    folder
        .is_dir()
        .then(|| std::fs::read_to_string(folder.join(WORLD_FILE)).map_or(SIM.to_owned(), |text| text.trim().to_owned()))
}

pub(super) fn runs_in_real_time() -> bool {
    RUNS_IN_REAL_TIME.load(Ordering::Relaxed)
}

/// Refuses the flags that need a simulator, and runs few clusters at a time by default.
fn fit(command: &mut Command, brokers: &Brokers, is_simulated: bool) -> Result<(), String> {
    let (jobs, how, bugs, in_part) = match command {
        Command::Run(args) => (Some(&mut args.jobs), Some(&args.how), &args.how.bugs[..], false),
        Command::Replay(args) => {
            (None, Some(&args.how), &args.how.bugs[..], args.until.is_some() || !args.logs.is_empty())
        }
        Command::Hunt(args) => {
            args.budget = args.budget.or(args.seeds.is_none().then_some(REAL_BUDGET));
            (Some(&mut args.jobs), Some(&args.how), &args.how.bugs[..], false)
        }
        Command::Sweep(args) => (Some(&mut args.jobs), None, &[][..], false),
        Command::Drill(args) => (Some(&mut args.jobs), None, &[][..], false),
        Command::Shrink(args) => (None, None, &args.bugs[..], false),
        Command::Serve(args) => (None, None, &args.bugs[..], false),
        _ => return Ok(()),
    };
    let processors = std::thread::available_parallelism().ok().filter(|_| is_simulated).unwrap_or(NonZeroUsize::MIN);
    let clusters = tribunal_world::run::memory_of_machine()
        .and_then(|bytes| NonZeroUsize::new((bytes / BYTES_OF_A_CLUSTER) as usize));
    jobs.into_iter().for_each(|jobs| _ = jobs.get_or_insert(processors.min(clusters.unwrap_or(NonZeroUsize::MIN))));
    let flags = [
        ("--check-determinism", !is_simulated && how.is_some_and(|how| how.check_determinism)),
        ("--check-refinement", how.is_some_and(|how| how.check_refinement)),
        ("--bug", !bugs.is_empty() && !brokers.are_ours()),
        ("--until or --log", !is_simulated && in_part),
    ];
    refuse(&flags, brokers)
}

/// Refuses the first of these flags that is given.
pub(super) fn refuse(flags: &[(&str, bool)], brokers: &Brokers) -> Result<(), String> {
    let given = flags.iter().find(|(_, is_given)| *is_given);
    given
        .map_or(Ok(()), |(flag, _)| Err(format!("{flag} does not work with --world {}: leave one out", brokers.name())))
}

impl Chosen<'_> {
    pub(super) fn world(&self) -> &dyn World {
        match self {
            Chosen::Simulator(_, world) => *world,
            Chosen::Real(world) => &**world,
            Chosen::Deterministic(world) => &**world,
        }
    }

    pub(super) fn deterministic(&self) -> Option<&DeterministicWorld> {
        if let Chosen::Deterministic(world) = self { Some(world) } else { None }
    }

    pub(super) fn brokers(&self) -> Option<&Brokers> {
        if let Chosen::Real(world) = self { Some(world.brokers()) } else { self.deterministic()?.brokers() }
    }

    pub(super) fn name(&self) -> &str {
        match self {
            Chosen::Simulator(name, _) => name,
            Chosen::Real(world) => world.brokers().name(),
            Chosen::Deterministic(world) => world.brokers().map_or(DeterministicWorld::NAME, Brokers::name),
        }
    }

    /// Whose brokers run, and in which time.
    pub(super) fn description(&self) -> String {
        describe_world(self.name(), !matches!(self, Chosen::Real(_)))
    }

    /// Installs the brokers, and the drivers of `--client` and of these scenarios. A signal ends a long download at once.
    pub(super) fn install(&self, scenarios: &[Arc<Scenario>]) -> Result<(), String> {
        super::interrupt::preparing(|| self.download(scenarios))
    }

    fn download(&self, scenarios: &[Arc<Scenario>]) -> Result<(), String> {
        let world = self.world();
        if !world.starts_programs() {
            return Ok(());
        }
        self.deterministic()
            .map_or_else(
                || self.brokers().map_or(Ok(()), Brokers::install).map_err(Into::into),
                DeterministicWorld::install,
            )
            .map_err(|error| error.to_string())?;
        // Both calls install drivers. The run reports a driver that does not start.
        _ = world.hunt_scope();
        for scenario in scenarios {
            _ = RealWorld::driver_refusal(&Subject::Seed(scenario.clone(), 0).plan());
        }
        Ok(())
    }

    /// On real brokers, keeps only the first seed of each scenario unless seeds `are_given`: its own are meant for the simulator's
    /// speed. As in the simulator, `must` and `sometimes` decide the verdict if all of them run.
    pub(super) fn with_own_seeds(&self, mut runs: Vec<RunRequest>, are_given: bool) -> Vec<RunRequest> {
        let Some(brokers) = self.brokers() else { return runs };
        let mut seen = std::collections::BTreeSet::new();
        runs.retain_mut(|run| {
            let is_first = seen.insert(run.subject.path().to_owned());
            if let (Subject::Seed(scenario, _), true) = (&mut run.subject, is_first || are_given) {
                run.required &= are_given || scenario.seeds.count() == 1;
                let sometimes = &mut Arc::make_mut(scenario).expect.sometimes;
                for kind in
                    sometimes.extract_if(.., |kind| !brokers.capabilities().observes(*kind)).filter(|_| is_first)
                {
                    note(format!(
                        "note: `sometimes` is not checked for `{}`, which cannot be observed on {}",
                        kind.name(),
                        describe_brokers(brokers.name())
                    ));
                }
            }
            is_first || are_given
        });
        runs
    }

    /// A stored run with its planted bugs, as far as they carry over to this world.
    pub(super) fn admit(
        &self,
        request: RunRequest,
        mut bugs: Vec<Bug>,
        from: &Path,
    ) -> Result<(RunRequest, Vec<Bug>), Wrong> {
        let mut request = self.supported(vec![request], false)?.remove(0);
        let own = self.deterministic().map_or(self.name().to_owned(), DeterministicWorld::stored_name);
        let is_of_other_world = stored(from).map_or(self.brokers().is_some(), |world| world != own);
        request.recorded.take_if(|_| matches!(self, Chosen::Real(_)) || is_of_other_world);
        if self.brokers().is_some_and(|brokers| !brokers.are_ours()) && !std::mem::take(&mut bugs).is_empty() {
            note(format!(
                "note: the plan's planted bugs are left out, so this shows whether the bug exists in {}",
                describe_brokers(self.name())
            ));
        }
        Ok((request, bugs))
    }

    /// Refuses a scenario that the world cannot run. With `skip`, leaves such scenarios out and says how many.
    pub(super) fn supported(&self, mut requests: Vec<RunRequest>, skip: bool) -> Result<Vec<RunRequest>, Wrong> {
        let can = match self {
            Chosen::Simulator(SIM, _) => Capabilities::SIMULATOR,
            Chosen::Simulator(..) => Capabilities::HOSTED,
            Chosen::Real(world) => world.brokers().capabilities(),
            Chosen::Deterministic(world) => world.capabilities(),
        };
        // Random faults need nothing that the simulator lacks, so it need not draw their plans.
        let is_unsupported =
            |fault: &ScenarioFault| matches!(fault, ScenarioFault::Once(one) if can.of_fault(one).is_some());
        let is_plain = |run: &RunRequest| match &run.subject {
            Subject::Seed(own, _) => {
                own.workloads.iter().all(|one| one.driver().is_none())
                    && !own.faults.iter().any(is_unsupported)
                    && own.cluster.log_dirs.is_none()
                    && !own.has_unsimulated_settings()
            }
            Subject::Plan(..) => false,
        };
        if can == Capabilities::SIMULATOR && requests.iter().all(is_plain) {
            return Ok(requests);
        }
        let why = |run: &RunRequest| {
            let plan = run.subject.plan();
            // The run reports a driver that does not start.
            let of_driver = || {
                let refusal = self
                    .deterministic()
                    .map_or_else(|| RealWorld::driver_refusal(&plan).ok(), |world| world.refusal(&plan).ok());
                Some(ReportError::Corrupt { path: plan.path.clone().into(), why: refusal?? })
            };
            can.error(self.name(), &plan).or_else(of_driver)
        };
        let refusal =
            |runs: &[RunRequest]| Some((runs[0].subject.path().to_owned(), runs.iter().take(INSPECTED).find_map(why)?));
        let files = requests.chunk_by(|a, b| a.subject.path() == b.subject.path());
        let mut refused: BTreeMap<_, _> = files.filter_map(refusal).collect();
        if skip && !refused.is_empty() {
            requests.retain(|run| !refused.contains_key(run.subject.path()));
            note(format!(
                "note: {} built-in files need faults that are not supported on {}, and are left out",
                refused.len(),
                self.description()
            ));
        } else if let Some((_, error)) = refused.pop_first() {
            return Err(Wrong::Record(error));
        }
        Ok(requests)
    }
}
