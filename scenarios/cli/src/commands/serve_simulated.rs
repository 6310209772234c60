//! `tribunal serve --deterministic`: one simulated run of a program, or a trial of its hunt.

use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Arc;

use tribunal_clusters::deterministic::DeterministicWorld;
use tribunal_language::files::{self, LoadError};
use tribunal_language::{Plan, Scenario, Source};
use tribunal_program_hunt::{ClusterFlags, Template};
use tribunal_server::admin::NewTopic;
use tribunal_world::run::{RunOptions, RunRequest, Subject};

use super::args::{DEFAULT_OUT, HUMAN, distinct};
use super::run::collect;
use super::run_results::RunResults;
use super::serve_args::ServeArgs;
use super::simulated_flags::{OTHER_REGISTRY, SimulationError, can_be_registry, can_listen, of_flags};
use super::trial_orders::{Orders, hand_back};
use super::world_args::UnfitFlag;
use super::wrong::{PathError, Wrong, fail};
use super::{Exit, broker_settings};

pub(super) fn serve(args: &ServeArgs, world: &DeterministicWorld) -> Exit {
    match &args.orders {
        Some(orders) => run_trials(args, world, orders).unwrap_or_else(|error| fail(Exit::Failed, error)),
        None => run_once(args, world),
    }
}

/// Runs the program once, with its output on the terminal, and reports the run as `run` does.
fn run_once(args: &ServeArgs, world: &DeterministicWorld) -> Exit {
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
        all_files: true,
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

/// Runs one trial for each order of a hunt. The scenario file is read again for each, because the hunt rewrites it.
fn run_trials(args: &ServeArgs, world: &DeterministicWorld, orders: &Path) -> Result<Exit, PathError> {
    let mut orders = Orders::open(orders)?;
    let mut is_first = true;
    while let Some(order) = orders.receive()? {
        let plan = match plan(args, world) {
            Ok(plan) => plan,
            Err(wrong) => return Ok(args.machines.refuse("serve", &wrong, HUMAN)),
        };
        let world = world.with(|options| {
            order.apply_to(options);
            options.finds_callers = is_first;
        });
        hand_back(&order, &world.trial(&plan, &distinct(&args.bugs)))?;
        is_first = false;
    }
    Ok(Exit::AllHeld)
}

/// The plan of the scenario's first seed, with the command and the flags in it.
fn plan(args: &ServeArgs, world: &DeterministicWorld) -> Result<Plan, Wrong> {
    refuse_flags_of_real_time(args).map_err(Wrong::usage)?;
    let given = args.scenario.as_deref().map(files::load).transpose()?;
    let flags = cluster_flags(args, given.as_ref(), world)?;
    let source = given.unwrap_or_else(|| flags.scenario("serve"));
    let program = of_flags(&args.command, &args.bootstrap_env)?;
    let mut template = Template::simulated(source.clone(), &flags, program).map_err(LoadError::from)?;
    // The scenario of a trial has the choice of its hunt.
    if !args.is_trial() {
        template = template.with_containers(args.containers, false, false);
    }
    let whole = source.with_text(template.text()).for_simulated_processes();
    let scenario = Scenario::parse(whole).map_err(LoadError::from)?;
    if scenario.live.serve.command.is_none() && scenario.live.apps.is_empty() {
        return Err(Wrong::usage(SimulationError::NoProgram));
    }
    Ok(Plan::generate(&scenario, scenario.seeds.start))
}

fn refuse_flags_of_real_time(args: &ServeArgs) -> Result<(), UnfitFlag> {
    UnfitFlag::refuse_with_deterministic(&[
        (OTHER_REGISTRY, args.registry_address().is_some_and(|at| !can_be_registry(at))),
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
    ])
}

/// What the flags add to the cluster of the scenario, or make of a cluster without one.
fn cluster_flags(
    args: &ServeArgs,
    scenario: Option<&Source>,
    world: &DeterministicWorld,
) -> Result<ClusterFlags, Wrong> {
    let parsed = scenario.cloned().map(Scenario::parse_live).transpose().map_err(LoadError::from)?;
    let settings_of_file = parsed.and_then(|(scenario, _)| scenario.live.serve.config).unwrap_or_default();
    let target = broker_settings::Target::new(world.brokers(), &args.security, false);
    let config = broker_settings::for_hunt(args.config_file.as_deref(), &settings_of_file, &args.settings, target);
    Ok(ClusterFlags {
        brokers: args.scenario.is_none().then_some(args.brokers),
        racks: args.racks.clone(),
        create: args.create.iter().map(spelled).collect(),
        config: config.map_err(Wrong::usage)?,
        registry: args.registry_address().is_some(),
        has_config_file: args.config_file.is_some(),
    })
}

/// A topic as `--create` takes it, without the numbers that are left to the brokers.
fn spelled(topic: &NewTopic) -> String {
    let numbers = [topic.partitions, i32::from(topic.replication)].into_iter().filter(|number| *number > 0);
    numbers.fold(topic.name.clone(), |text, number| format!("{text}:{number}"))
}
