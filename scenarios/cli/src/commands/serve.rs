//! `tribunal serve`.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Instant;
use std::{fmt, io};

use tempfile::TempDir;
use tribunal_clusters::processes::Brokers;
use tribunal_hosts::process::Reaper;
use tribunal_language::Source;
use tribunal_language::settings::Overrides;
use tribunal_program_hunt::{ClusterFlags, TrialOrder};
use tribunal_protocol::Str;
use tribunal_server::ClusterConfig;
use tribunal_service::scenario::LiveScenario;

use super::args::HUMAN;
use super::output::note;
use super::security::Security;
use super::serve_args::{RecordKeep, RecordValues, ServeArgs};
use super::serve_verdict::Results;
use super::server_setup::{self, check_reach, start_log};
use super::serving::{Start, run};
use super::trial_orders::{Orders, hand_back};
use super::world_args::UnfitFlag;
use super::wrong::{Cause, PathError, Wrong, fail};
use super::{Exit, broker_settings, ci, cluster_config, recording};

/// Starts brokers, and serves until Ctrl-C or SIGTERM.
pub(super) fn serve(args: &ServeArgs, brokers: Option<&Brokers>) -> Exit {
    let started = Instant::now();
    match serve_cluster(args, brokers, started) {
        Ok(exit) => exit,
        Err(NotServed::Failed(error)) => fail(Exit::Failed, error),
        Err(NotServed::Input(wrong)) => args.machines.refuse("serve", &wrong, HUMAN),
        Err(NotServed::Usage(error)) => fail(Exit::Usage, error),
    }
}

/// Why no broker is started. The variant decides how that is reported.
enum NotServed {
    /// The machine lacks something.
    Failed(Cause),
    /// The scenario or its settings are refused, which CI is told too.
    Input(Wrong),
    /// The flags are wrong.
    Usage(Cause),
}

impl NotServed {
    fn failed(error: impl Into<Cause>) -> NotServed {
        NotServed::Failed(error.into())
    }

    fn usage(error: impl Into<Cause>) -> NotServed {
        NotServed::Usage(error.into())
    }
}

/// Checks the flags, reads the files that they name, runs the cluster to its end, and writes the results.
fn serve_cluster(args: &ServeArgs, brokers: Option<&Brokers>, started: Instant) -> Result<Exit, NotServed> {
    start_log(args.log.as_deref()).map_err(NotServed::usage)?;
    let (args, settings_of_file) = match brokers {
        Some(brokers) => for_children(args, brokers)?,
        None => broker_settings::for_serve(args).map_err(NotServed::usage)?,
    };
    check_flags(&args)?;
    let runtime = server_setup::runtime().map_err(NotServed::failed)?;
    let overrides = Overrides { file: settings_of_file, flags: args.settings.clone() };
    let mut script = scenario(&args, brokers, &overrides).map_err(NotServed::Input)?;
    let order = order_of(&args).map_err(NotServed::failed)?;
    if let (Some(script), Some(order)) = (&mut script, &order) {
        script.terms = order.terms.clone();
    }
    let args = &with_flags_of(script.as_ref(), &args);
    let settings = &overrides.with(script.as_ref().map_or(&Default::default(), LiveScenario::live));
    if args.scenario.is_none() {
        broker_settings::warn_of_flush_interval(settings);
    }
    let supervises = script.as_ref().is_some_and(|script| script.live().supervises());
    let _reaper = supervises.then(|| Reaper::install(args.is_trial()));
    let security = Security::install(args).map_err(NotServed::usage)?;
    let (start, _temporary_folder) = match (brokers, script) {
        (Some(brokers), Some(script)) => (in_children(args, settings, brokers, script)?, None),
        (_, script) => in_process(args, settings, script)?,
    };
    let recording = if let Start::InProcess(config, _) = &start { config.recording.clone() } else { None };
    let name = start.scenario().map_or("serve".to_owned(), |script| script.plan.scenario.clone());
    let mut results = Results::default();
    let exit = runtime.block_on(run(args, &security, start, started, &mut results));
    if let (Some(recording), Some(folder)) = (recording, &args.record) {
        note(recording::told(&recording, folder));
    }
    if let Some(order) = &order {
        hand_back(order, &results.observed).map_err(NotServed::failed)?;
    }
    Ok(finish_for_ci(args, &name, exit, &results, started))
}

/// The order of this process, if it is a trial. In real time a process runs only one.
fn order_of(args: &ServeArgs) -> Result<Option<TrialOrder>, PathError> {
    match &args.orders {
        Some(path) => Orders::open(path)?.receive(),
        None => Ok(None),
    }
}

/// Refuses addresses that other machines can reach, a recording that nothing could read, and ports that are in use.
fn check_flags(args: &ServeArgs) -> Result<(), NotServed> {
    for address in [Some(args.listen), args.console, args.registry_address()].into_iter().flatten() {
        check_reach(address, args.allow_remote).map_err(NotServed::usage)?;
    }
    if args.record_values != RecordValues::All && (args.data.is_some() || args.node_id.is_some()) {
        return Err(NotServed::usage(StartError::HiddenValuesInLogs));
    }
    // A port in use is refused before a folder is touched, so that the same command can be given again.
    for (flag, address) in [("--console", args.console), ("--registry", args.registry_address())] {
        if let Some(address) = address
            && let Err(error) = std::net::TcpListener::bind(address)
        {
            return Err(NotServed::failed(StartError::PortInUse { flag, address, error }));
        }
    }
    Ok(())
}

/// The scenario of `--scenario`. Brokers in child processes always need one, and get that of the flags.
fn scenario(args: &ServeArgs, brokers: Option<&Brokers>, overrides: &Overrides) -> Result<Option<LiveScenario>, Wrong> {
    let flags =
        ClusterFlags { brokers: Some(args.brokers), has_config_file: args.config_file.is_some(), ..Default::default() };
    let racks =
        if args.racks.is_empty() { String::new() } else { format!("racks = {}", super::json::line(&args.racks)) };
    let of_flags = format!("{}brokers = {}\n{racks}", flags.scenario("serve").text(), args.brokers);
    let of_flags = Source::new("the cluster flags", of_flags);
    match (&args.scenario, brokers) {
        (Some(path), _) => {
            LiveScenario::load(path, brokers.map(Brokers::capabilities), overrides).map(Some).map_err(Wrong::File)
        }
        (None, Some(_)) => LiveScenario::read(of_flags, brokers.map(Brokers::capabilities))
            .map(Some)
            .map_err(|wrong| Wrong::File(wrong.into())),
        (None, None) => Ok(None),
    }
}

/// The flags and the settings of `--config-file`, for brokers in child processes.
fn for_children(args: &ServeArgs, brokers: &Brokers) -> Result<(ServeArgs, Vec<String>), NotServed> {
    let listen = args.listen_flag.unwrap_or(args.listen);
    let flags = [
        ("--listen at another address than 127.0.0.1", listen.ip() != std::net::Ipv4Addr::LOCALHOST),
        ("--advertised", args.advertised.is_some()),
        ("--allow-empty-voters", args.allow_empty_voters),
        ("--allow-remote", args.allow_remote),
        ("--cluster-id", args.cluster_id.is_some()),
        ("--data", args.data.is_some()),
        ("--log", args.log.is_some()),
        ("--node-id", args.node_id.is_some()),
        ("--record", args.record.is_some()),
    ];
    UnfitFlag::refuse_with_world(&flags, brokers.name()).map_err(NotServed::usage)?;
    let target = broker_settings::Target::new(Some(brokers), &args.security, false);
    let settings = broker_settings::portable(args.config_file.as_deref(), &args.settings, target);
    Ok((ServeArgs { listen, ..args.clone() }, settings.map_err(NotServed::usage)?))
}

/// Checks the settings for brokers in child processes, and installs those brokers.
fn in_children<'b>(
    args: &ServeArgs,
    settings: &[String],
    brokers: &'b Brokers,
    script: LiveScenario,
) -> Result<Start<'b>, NotServed> {
    let target = broker_settings::Target::new(Some(brokers), &args.security, false);
    for setting in settings {
        broker_settings::check_for_child(setting, target).map_err(|error| NotServed::Input(Wrong::usage(error)))?;
    }
    broker_settings::warn_of_replicas(settings, script.plan.cluster.brokers as usize);
    brokers.install().map_err(NotServed::failed)?;
    Ok(Start::Children(brokers, settings.to_vec(), script))
}

/// Configures brokers in this process. Without `--data`, it also returns the guard that removes their temporary folder.
fn in_process(
    args: &ServeArgs,
    settings: &[String],
    script: Option<LiveScenario>,
) -> Result<(Start<'static>, Option<TempDir>), NotServed> {
    let (data, temporary) =
        folder(args.data.as_deref()).map_err(|error| NotServed::failed(StartError::TemporaryFolder(error)))?;
    let mut config = cluster_config::config(args, settings, script.as_ref(), &data).map_err(NotServed::usage)?;
    let has_data = config.members.iter().any(|member| member.folder.exists());
    if script.is_some() && has_data {
        return Err(NotServed::usage(StartError::ScenarioOnOldData(data)));
    }
    if args.data.is_none() {
        note(format!("data is in {} and will be removed at the end; --data DIR keeps it", data.display()));
    }
    let mut script = script.or_else(|| blank_scenario(args, &config, has_data));
    if let Some(script) = &mut script {
        script.adopt(&config.settings);
        if args.scenario.is_some() && args.record_values != RecordValues::All {
            script.reads_requests = false;
            script
                .left_out
                .push("your program's history, because --record-values hides it; a replay checks it".to_owned());
        }
    }
    config.restarts = script.is_some();
    let recording = args.record.as_ref().map(|folder| recording::begin(folder, args)).transpose();
    config.recording = recording.map_err(|error| NotServed::usage(StartError::Recording(error.into())))?;
    Ok((Start::InProcess(Box::new(config), script), temporary))
}

/// A scenario without faults, if the console or `--record-keep last` must restart brokers. Only a scenario's run can do that.
fn blank_scenario(args: &ServeArgs, config: &ClusterConfig, has_data: bool) -> Option<LiveScenario> {
    if args.console.is_none() && args.record_keep != RecordKeep::Last {
        return None;
    }
    let is_new = config.elsewhere.is_empty() && !has_data && args.node_id.is_none_or(|id| id == 1);
    let mut blank = LiveScenario::blank(config.members.len() as u32, is_new);
    blank.plan.cluster.racks = config.members.iter().flat_map(|member| &member.rack).map(Str::to_string).collect();
    Some(blank)
}

/// Writes the run as one case for `--junit` and `--github`.
fn finish_for_ci(args: &ServeArgs, name: &str, exit: Exit, results: &Results, started: Instant) -> Exit {
    let mut case = ci::case(name, exit, &results.text);
    case.time = Some(started.elapsed());
    if let Some(failure) = &mut case.failure {
        failure.file = args.scenario.as_ref().map(|path| path.display().to_string());
    }
    args.machines.finish("serve", vec![case], exit, HUMAN)
}

/// The flags, with those that the scenario keeps in `[serve]`. The command line wins.
fn with_flags_of(script: Option<&LiveScenario>, args: &ServeArgs) -> ServeArgs {
    let mut args = args.clone();
    let Some(script) = script else { return args };
    let (live, any_port) = (script.live(), SocketAddr::from(([127, 0, 0, 1], 0)));
    let more: Vec<_> =
        script.created().into_iter().filter(|topic| args.create.iter().all(|own| own.name != topic.name)).collect();
    args.create.extend(more);
    args.bootstrap_env.extend(live.serve.bootstrap_env.iter().flatten().cloned());
    if live.serve.attach == Some(true) {
        args.console.get_or_insert(any_port);
    }
    #[cfg(feature = "registry")]
    if live.serve.registry == Some(true) || !live.outages.is_empty() {
        args.registry.get_or_insert(any_port);
    }
    args
}

/// The folder of the data. A temporary folder also has a guard that removes it at the end.
fn folder(wanted: Option<&Path>) -> std::io::Result<(PathBuf, Option<TempDir>)> {
    if let Some(folder) = wanted {
        return Ok((folder.to_owned(), None));
    }
    let temporary = tempfile::Builder::new().prefix("tribunal-").tempdir()?;
    Ok((temporary.path().to_owned(), Some(temporary)))
}

/// What keeps `serve` from starting its brokers.
#[derive(Debug)]
enum StartError {
    HiddenValuesInLogs,
    PortInUse { flag: &'static str, address: SocketAddr, error: io::Error },
    Recording(Cause),
    ScenarioOnOldData(PathBuf),
    TemporaryFolder(io::Error),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HiddenValuesInLogs => write!(
                f,
                "--record-values: the logs would have stand-ins that only this process can read; leave out --data and \
                 --node-id, or record all values"
            ),
            Self::PortInUse { flag, address, error } => {
                write!(f, "{flag}: cannot listen on {address}: {error}; choose another port, or 0 for any")
            }
            Self::Recording(cause) => write!(f, "--record: {cause}"),
            Self::ScenarioOnOldData(folder) => {
                write!(f, "a scenario begins with an empty cluster, but {} has data", folder.display())
            }
            Self::TemporaryFolder(error) => write!(f, "cannot make a temporary folder: {error}; give one with --data"),
        }
    }
}

impl std::error::Error for StartError {}
