//! Turns the arguments of `hunt` into the options of a hunt in a program.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tribunal_clusters::processes::Brokers;
use tribunal_language::files::{self, LoadError};
use tribunal_language::{Scenario, Seeds, Source};
use tribunal_program_hunt::{Accepted, ClusterFlags, Options, Template};
use tribunal_reports::program_hunt::ProgramHunt;

use super::args::DEFAULT_OUT;
use super::compose_project::{self, ComposeError};
use super::hunt::{DEFAULT_BUDGET, fresh_seeds, places};
use super::hunt_args::{HuntArgs, Part};
use super::output::note;
use super::program_args::{ANY_PORT, ProgramArgs};
use super::world_args::UnfitFlag;
use super::wrong::{Cause, Wrong};
use super::{broker_settings, simulated_flags};

const MAX_DELAY: Duration = Duration::from_secs(6);

const MAX_JOBS: usize = 256;

/// The percentage of its single faults that a hunt must inject by default.
const MIN_COVERAGE: u8 = 80;

/// The parent of the run folders of simulated findings.
pub(super) fn runs_folder(args: &HuntArgs) -> PathBuf {
    args.how.out.as_deref().map_or(DEFAULT_OUT.into(), |out| places(Some(out)).0)
}

/// The options of the hunt that these arguments ask for. `brokers` are those of `--world`, if they are processes.
pub(super) fn options(args: &HuntArgs, brokers: Option<&Brokers>, is_simulated: bool) -> Result<Options, Wrong> {
    let program = &args.program;
    let template = template(args, scenario(program, is_simulated)?, brokers, is_simulated)?;
    let mut options = with_template(args, template, is_simulated);
    let accepted = program.accept.as_deref().map(Accepted::read).transpose().map_err(Wrong::usage)?;
    options.accepted = accepted.unwrap_or_default().allowing(program.allow.clone());
    if let Some(path) = &program.earlier {
        options.earlier = record_to_continue(path, &options).map_err(Wrong::usage)?.map(Arc::new);
    }
    let describes_cluster = program.scenario.is_some()
        || !program.compose.is_empty()
        || program.brokers.is_some()
        || !program.racks.is_empty();
    if is_simulated && !describes_cluster {
        options.project = nearby_project(args, brokers);
    }
    Ok(options)
}

/// The scenario of `--scenario` or of `--compose`, if one of them is given.
fn scenario(program: &ProgramArgs, is_simulated: bool) -> Result<Option<Source>, Wrong> {
    if program.compose.is_empty() {
        return Ok(program.scenario.as_deref().map(files::load).transpose()?);
    }
    if !is_simulated {
        return Err(Wrong::usage(ComposeError::NeedsSimulatedTime));
    }
    let (source, notes) = compose_project::read(&program.compose).map_err(Wrong::usage)?;
    notes.into_iter().for_each(note);
    Ok(Some(source))
}

/// The template of a Compose project in or near the working folder, and the warning for a command that gets it.
fn nearby_project(args: &HuntArgs, brokers: Option<&Brokers>) -> Option<(Template, String)> {
    let (source, warning) = compose_project::nearby()?;
    let Ok(template) = template(args, Some(source), brokers, true) else {
        note("the Compose project in this folder cannot be used; --compose FILE says why");
        return None;
    };
    Some((template, warning))
}

/// The scenario from which each trial starts: the given one with the flags in it, or one of the flags alone.
fn template(
    args: &HuntArgs,
    scenario: Option<Source>,
    brokers: Option<&Brokers>,
    is_simulated: bool,
) -> Result<Template, Wrong> {
    let program = &args.program;
    let flags = cluster_flags(program, scenario.as_ref(), brokers)?;
    let template = if is_simulated {
        simulated_template(args, scenario, &flags)?
    } else {
        Template::new(scenario, &flags).map_err(LoadError::from)?
    };
    let template = template.with_containers(program.containers, !program.command.is_empty(), is_simulated);
    broker_settings::warn_of_replicas(&flags.config, template.scenario.plan.cluster.brokers as usize);
    check_trials(args, &template, is_simulated).map_err(Wrong::usage)?;
    Ok(template)
}

/// What the flags add to the cluster of the scenario, or make of a cluster without one.
fn cluster_flags(
    program: &ProgramArgs,
    scenario: Option<&Source>,
    brokers: Option<&Brokers>,
) -> Result<ClusterFlags, Wrong> {
    // The template reports the mistakes of the scenario.
    let parsed = scenario.and_then(|source| Scenario::parse_live(source.clone()).ok());
    let settings_of_file = parsed.and_then(|(scenario, _)| scenario.live.serve.config).unwrap_or_default();
    let target = broker_settings::Target::new(brokers, &program.security, program.allow_remote);
    let config = broker_settings::for_hunt(program.config_file.as_deref(), &settings_of_file, &program.config, target);
    Ok(ClusterFlags {
        brokers: program.brokers,
        racks: program.racks.clone(),
        create: program.create.clone(),
        config: config.map_err(Wrong::usage)?,
        registry: program.registry.is_some(),
        has_config_file: program.config_file.is_some(),
    })
}

/// The template of a hunt in simulated time, which also holds the command.
fn simulated_template(args: &HuntArgs, scenario: Option<Source>, flags: &ClusterFlags) -> Result<Template, Wrong> {
    let program = &args.program;
    if let Some(flag) = program.flag_of_real_time() {
        return Err(Wrong::usage(UnfitFlag::Deterministic { flag }));
    }
    let (_, record) = places(args.how.out.as_deref());
    let mut simulated = simulated_flags::of_flags(&program.command, &program.bootstrap_env)?;
    simulated.seed = args.seeds.map(|seeds| seeds.start);
    simulated.out = runs_folder(args);
    simulated.has_report = !args.how.no_report;
    simulated.record_folder = record.parent().map(Path::to_owned);
    let scenario = scenario.unwrap_or_else(|| flags.scenario("hunt"));
    Ok(Template::simulated(scenario, flags, simulated).map_err(LoadError::from)?)
}

/// Requires that the trials have a program to test, and that as many of them as `--jobs` asks for can run at once.
fn check_trials(args: &HuntArgs, template: &Template, is_simulated: bool) -> Result<(), OptionsError> {
    let (program, live) = (&args.program, template.scenario.live());
    let has_command = !program.command.is_empty() || live.serve.command.is_some();
    let has_checked_service = !live.apps.is_empty() && live.has_checks();
    if !has_command && !has_checked_service {
        return Err(OptionsError::NoProgram);
    }
    let jobs = jobs(args, is_simulated);
    let has_fixed_port = program.listen.iter().chain(&program.registry).any(|address| address.port() != 0);
    if jobs > 1 && has_fixed_port && !is_simulated {
        return Err(OptionsError::SharedPort);
    }
    if jobs > MAX_JOBS {
        return Err(OptionsError::TooManyJobs);
    }
    Ok(())
}

/// The number of trials at a time: that of `--jobs`, else one for each core in simulated time, and one in real time.
fn jobs(args: &HuntArgs, is_simulated: bool) -> usize {
    match args.jobs {
        Some(jobs) => jobs.get(),
        None if is_simulated => std::thread::available_parallelism().map_or(1, |cores| cores.get().min(MAX_JOBS)),
        None => 1,
    }
}

/// The flags of each trial's `serve`. The scenario of a simulated trial holds the addresses and variables itself.
fn serve_flags(args: &HuntArgs, is_simulated: bool) -> Vec<String> {
    let program = &args.program;
    let mut valued = Vec::new();
    if !is_simulated {
        valued.push(("--listen", program.listen.map_or(ANY_PORT.to_owned(), |address| address.to_string())));
        let registry = program.registry.map(|address| address.to_string()).filter(|address| address != ANY_PORT);
        valued.extend(registry.map(|address| ("--registry", address)));
        valued.extend(program.advertised.clone().map(|address| ("--advertised", address)));
        valued.extend(program.cluster_id.clone().map(|id| ("--cluster-id", id)));
    }
    valued.extend(args.how.bugs.iter().map(|bug| ("--bug", bug.id().to_owned())));
    if !is_simulated {
        valued.extend(program.bootstrap_env.iter().map(|name| ("--bootstrap-env", name.clone())));
    }
    let mut flags = Vec::from_iter(valued.into_iter().flat_map(|(flag, value)| [flag.to_owned(), value]));
    flags.extend(program.security.flags());
    flags.extend(args.world.flags());
    if program.allow_remote {
        flags.push("--allow-remote".to_owned());
    }
    flags
}

/// The options that follow from the arguments alone, with their defaults. Nothing is accepted, and no earlier hunt is continued.
fn with_template(args: &HuntArgs, template: Template, is_simulated: bool) -> Options {
    let program = &args.program;
    // A simulated hunt gives the same results each time, unless it gets other seeds.
    let seeds =
        args.seeds.unwrap_or_else(|| if is_simulated { Seeds { start: 0, end: u64::MAX } } else { fresh_seeds() });
    let Part(part, parts) = args.partition.unwrap_or(Part(1, 1));
    Options {
        tribunal: std::env::current_exe().unwrap_or_else(|_| "tribunal".into()),
        template,
        serve_flags: serve_flags(args, is_simulated),
        command: program.command.clone(),
        budget: args.budget.or(args.seeds.is_none().then_some(DEFAULT_BUDGET)),
        timeout: program.timeout,
        max_delay: program.max_delay.unwrap_or(if is_simulated { Duration::MAX } else { MAX_DELAY }),
        seeds: seeds.start..seeds.end,
        part: (part, parts),
        jobs: jobs(args, is_simulated),
        fail_fast: args.fail_fast,
        shrink: !args.no_shrink,
        all_faults: program.all_faults,
        skipped_clients: program.skip_client.clone(),
        regressions: args.regressions.clone().unwrap_or_else(|| super::regressions::DEFAULT.into()),
        single_faults: program.single_faults,
        requests_only: program.requests_only,
        min_coverage: program.min_coverage.unwrap_or(MIN_COVERAGE),
        accepted: Accepted::default(),
        earlier: None,
        found_elsewhere: Arc::default(),
        has_default_jobs: args.jobs.is_none(),
        has_default_budget: args.budget.is_none() && args.seeds.is_none(),
        // Shards and later nights divide the faults of one command.
        by_test: !program.whole_suite && program.earlier.is_none() && args.partition.is_none(),
        logs: Some(places(args.how.out.as_deref()).1.with_file_name("logs")),
        project: None,
    }
}

/// Reads the record of `--continue`. `None` if there is none yet.
fn record_to_continue(path: &Path, options: &Options) -> Result<Option<ProgramHunt>, OptionsError> {
    if !path.is_file() && !path.join("hunt.json").exists() {
        note(format!("there is no record at {}, so a new hunt begins", path.display()));
        return Ok(None);
    }
    let read = ProgramHunt::read(path).ok_or_else(|| OptionsError::NoRecord(path.to_owned()))?;
    let record = read.map_err(|error| OptionsError::UnusableRecord(error.into()))?;
    options.can_continue(&record).map_err(|error| OptionsError::UnusableRecord(error.into()))?;
    Ok(Some(record))
}

/// Why the arguments make no hunt in a program.
#[derive(Debug)]
enum OptionsError {
    NoProgram,
    NoRecord(PathBuf),
    SharedPort,
    TooManyJobs,
    UnusableRecord(Cause),
}

impl fmt::Display for OptionsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoProgram => write!(
                f,
                "there is no program to test: add `-- COMMAND`, or an [[app]] with `verify` or a [[delivery]] to the scenario"
            ),
            Self::NoRecord(path) => write!(
                f,
                "{} is no record of a hunt in a program; check --continue, or remove the file",
                path.display()
            ),
            Self::SharedPort => write!(f, "trials cannot share a fixed port: leave out -j, or use port 0"),
            Self::TooManyJobs => write!(f, "each job runs a cluster and your program: give -j {MAX_JOBS} or less"),
            Self::UnusableRecord(cause) => write!(f, "{cause}; check --continue, or remove the file"),
        }
    }
}

impl std::error::Error for OptionsError {}
