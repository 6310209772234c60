//! `tribunal serve --deterministic`: one simulated run of a program, or a trial of its hunt.

use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Arc;

use tribunal_clusters::deterministic::DeterministicWorld;
use tribunal_language::files::LoadError;
use tribunal_language::{Plan, Scenario, files};
use tribunal_program_hunt::{ClusterFlags, Simulated, Template};
use tribunal_server::admin::NewTopic;
use tribunal_service::run::observed::NextTrial;
use tribunal_world::run::{RunOptions, RunRequest, Subject};

use super::args::{DEFAULT_OUT, distinct};
use super::run::collect;
use super::run_results::RunResults;
use super::select::Wrong;
use super::serve::{HUMAN, fail};
use super::serve_args::ServeArgs;
use super::{Exit, broker_settings};

pub(super) fn serve(args: &ServeArgs, world: &DeterministicWorld) -> Exit {
    if let Some(path) = &args.observed {
        return run_trials(args, world, path);
    }
    let (plan, bugs) = match plan(args, world) {
        Ok(plan) => (plan, distinct(&args.bugs)),
        Err(wrong) => return args.machines.refuse("serve", &wrong, HUMAN),
    };
    let options = RunOptions {
        jobs: NonZeroUsize::MIN,
        bugs,
        out: args.out.clone().unwrap_or_else(|| DEFAULT_OUT.into()),
        check_determinism: false,
        check_refinement: false,
        fail_fast: true,
        report: !args.no_report,
        until: None,
    };
    // No file has the command and the flags, so a replay needs the run's folder.
    let request = RunRequest { subject: Subject::Plan(Arc::new(plan), String::new()), recorded: None, required: true };
    let mut results = RunResults::default();
    let world = world.with(|options| options.shown.has_output = true);
    let exit = match collect(&[request], &options, &world, HUMAN, &mut results) {
        Exit::Violation if world.has_only_program_failed() => Exit::CommandFailed,
        exit => exit,
    };
    results.finish(&args.machines, exit, HUMAN)
}

/// The hunt waits for the file of each result, which therefore appears whole.
fn run_trials(args: &ServeArgs, world: &DeterministicWorld, result: &Path) -> Exit {
    let lines = args.more_trials.then(|| std::io::stdin().lines()).into_iter().flatten();
    let further = lines.map_while(|line| serde_json::from_str(&line.ok()?).ok());
    let trials = [NextTrial { has_early_starts: args.early_starts }].into_iter().chain(further);
    for (number, NextTrial { has_early_starts }) in trials.enumerate() {
        let plan = match plan(args, world) {
            Ok(plan) => plan,
            Err(wrong) => return args.machines.refuse("serve", &wrong, HUMAN),
        };
        let world = world.with(|options| {
            (options.images, options.has_early_starts) = (args.images.clone(), has_early_starts);
            options.finds_callers = number == 0;
            (options.shares_starts, options.runs_beside_others) = (args.more_trials, args.beside_others);
        });
        let (observed, unfinished) = (world.trial(&plan, &distinct(&args.bugs)), result.with_extension("new"));
        if let Err(error) =
            std::fs::write(&unfinished, super::line(&observed)).and_then(|()| std::fs::rename(&unfinished, result))
        {
            return fail(Exit::Failed, format!("{}: {error}", result.display()));
        }
    }
    Exit::AllHeld
}

/// Refuses the first of these flags that is given.
pub(super) fn refuse(flags: &[(&str, bool)]) -> Result<(), Wrong> {
    let given = flags.iter().find(|(_, is_given)| *is_given);
    given.map_or(Ok(()), |(flag, _)| {
        Err(Wrong::Usage(format!("{flag} does not work with --deterministic: leave one out")))
    })
}

/// Whether simulated brokers can be reached as `--listen` asks. They always have 127.0.0.1:9092 and the ports after it.
pub(super) fn can_listen(at: std::net::SocketAddr) -> bool {
    at.ip() == std::net::Ipv4Addr::LOCALHOST && [0, 9092].contains(&at.port())
}

/// What a scenario gets from the flags of a program.
pub(super) fn of_flags(command: &[OsString], bootstrap_env: &[String]) -> Result<Simulated, Wrong> {
    let words = command.iter().map(|word| word.to_str().map(str::to_owned)).collect::<Option<_>>();
    let simulated = Simulated {
        command: words
            .ok_or_else(|| Wrong::Usage("a plan is UTF-8, and the command is not: put it in a script".to_owned()))?,
        bootstrap_env: bootstrap_env.to_vec(),
        ..Simulated::default()
    };
    Ok(simulated)
}

pub(super) const OTHER_REGISTRY: &str = "--registry at another port than 8081";

pub(super) fn can_be_registry(address: std::net::SocketAddr) -> bool {
    matches!(address.port(), 0 | 8081)
}

/// The scenario's first seed, with the command and the flags in it.
fn plan(args: &ServeArgs, world: &DeterministicWorld) -> Result<Plan, Wrong> {
    #[cfg(feature = "registry")]
    refuse(&[(OTHER_REGISTRY, args.registry.is_some_and(|at| !can_be_registry(at)))])?;
    refuse(&[
        ("--listen at another address than 127.0.0.1:9092", args.listen_flag.is_some_and(|at| !can_listen(at))),
        ("--advertised", args.advertised.is_some()),
        ("--allow-empty-voters", args.allow_empty_voters),
        ("--allow-remote", args.allow_remote),
        ("--cluster-id", args.cluster_id.is_some()),
        ("--console", args.console.is_some()),
        ("--data", args.data.is_some()),
        ("--log", args.log.is_some()),
        ("--node-id", args.node_id.is_some()),
        ("--record", args.record.is_some()),
        ("TLS or SASL", !args.security.flags().is_empty()),
    ])?;
    let given = args.scenario.as_deref().map(files::load).transpose()?;
    let parsed = given.clone().map(Scenario::parse_live).transpose().map_err(LoadError::from)?;
    let of_serve = parsed.and_then(|(scenario, _)| scenario.live.serve.config).unwrap_or_default();
    let target = broker_settings::Target::new(world.brokers(), &args.security, false);
    let topic = |NewTopic { name, partitions, replication, .. }: &NewTopic| {
        let numbers = [*partitions, i32::from(*replication)].into_iter().filter(|number| *number > 0);
        numbers.fold(name.clone(), |text, number| format!("{text}:{number}"))
    };
    let flags = ClusterFlags {
        brokers: args.scenario.is_none().then_some(args.brokers),
        racks: args.racks.clone(),
        create: args.create.iter().map(topic).collect(),
        config: broker_settings::for_hunt(args.config_file.as_deref(), &of_serve, &args.settings, target)
            .map_err(Wrong::Usage)?,
        #[cfg(feature = "registry")]
        registry: args.registry.is_some(),
        #[cfg(not(feature = "registry"))]
        registry: false,
        has_config_file: args.config_file.is_some(),
    };
    let source = given.unwrap_or_else(|| flags.scenario("serve"));
    let template = Template::simulated(source.clone(), &flags, of_flags(&args.command, &args.bootstrap_env)?);
    let template = template.map_err(LoadError::from)?;
    // The scenario of a trial has the choice of its hunt.
    let template =
        if args.observed.is_some() { template } else { template.with_containers(args.containers, false, false) };
    let whole = source.with_text(template.text()).for_simulated_processes();
    let scenario = Scenario::parse(whole).map_err(LoadError::from)?;
    if scenario.live.serve.command.is_none() && scenario.live.apps.is_empty() {
        let why = "in simulated time only the run's own programs can reach the brokers: add `-- COMMAND`, or an [[app]] to the scenario";
        return Err(Wrong::Usage(why.to_owned()));
    }
    Ok(Plan::generate(&scenario, scenario.seeds.start))
}
