//! `tribunal serve`.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::IsTerminal;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Instant;

use tempfile::TempDir;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::MakeExt;
use tracing_subscriber::fmt::format::debug_fn;
use tribunal_clusters::processes::Brokers;
use tribunal_hosts::process::Reaper;
use tribunal_language::Source;
use tribunal_language::settings::Overrides;
use tribunal_program_hunt::ClusterFlags;
use tribunal_protocol::{Str, Uuid};
use tribunal_server::settings::WrongSetting;
use tribunal_server::{ClusterConfig, Member, settings};
use tribunal_service::scenario::LiveScenario;

use super::args::{MessageFormat, OutputArgs, distinct};
use super::output::{note, one_line};
use super::select::Wrong;
use super::serve_args::{Advertised, RecordKeep, RecordValues, ServeArgs, listen_address};
use super::serving::{Results, Start, run};
use super::{Exit, broker_settings, ci, recording, worlds};

pub(super) const HUMAN: OutputArgs = OutputArgs { message_format: MessageFormat::Human };

/// Starts brokers, and serves until Ctrl-C or SIGTERM.
pub(super) fn serve(args: &ServeArgs, brokers: Option<&Brokers>) -> Exit {
    let started = Instant::now();
    if let Err(wrong) = start_log(args.log.as_deref()) {
        return fail(Exit::Usage, wrong);
    }
    let (args, from_file) =
        &match brokers.map_or_else(|| broker_settings::for_serve(args), |brokers| for_children(args, brokers)) {
            Ok(completed) => completed,
            Err(wrong) => return fail(Exit::Usage, wrong),
        };
    #[cfg(feature = "registry")]
    let addresses = [Some(args.listen), args.console, args.registry];
    #[cfg(not(feature = "registry"))]
    let addresses = [Some(args.listen), args.console];
    if let Err(wrong) = addresses.into_iter().flatten().try_for_each(|listen| check_reach(listen, args.allow_remote)) {
        return fail(Exit::Usage, wrong);
    }
    if args.record_values != RecordValues::All && (args.data.is_some() || args.node_id.is_some()) {
        let why = "--record-values: the logs would have stand-ins that only this process can read; leave out --data and \
                   --node-id, or record all values";
        return fail(Exit::Usage, why);
    }
    // A port in use is refused before a folder is touched, so that the same command can be given again.
    for (option, address) in ["--console", "--registry"].into_iter().zip(&addresses[1..]) {
        if let Some(address) = address
            && let Err(error) = std::net::TcpListener::bind(address)
        {
            return fail(
                Exit::Failed,
                format!("{option}: cannot listen on {address}: {error}; choose another port, or 0 for any"),
            );
        }
    }
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return fail(Exit::Failed, format!("cannot start: {error}")),
    };
    let overrides = Overrides { file: from_file.clone(), flags: args.settings.clone() };
    let script = match scenario(args, brokers, &overrides) {
        Ok(script) => script,
        Err(wrong) => return args.machines.refuse("serve", &wrong, HUMAN),
    };
    let args = &with_flags_of(script.as_ref(), args);
    let given = &overrides.with(script.as_ref().map_or(&Default::default(), LiveScenario::live));
    if args.scenario.is_none() {
        broker_settings::warn_of_flush_interval(given);
    }
    let supervises = script.as_ref().map(LiveScenario::live).is_some_and(|live| live.supervises());
    let _reaper = supervises.then(|| Reaper::install(args.observed.is_some()));
    let security = match super::security::Security::install(args) {
        Ok(security) => security,
        Err(wrong) => return fail(Exit::Usage, wrong),
    };
    let planned = match brokers.zip(script.clone()) {
        Some((brokers, script)) => in_children(args, given, brokers, script).map(|start| (start, None)),
        None => in_process(args, given, script),
    };
    let (start, _temporary) = match planned {
        Ok(planned) => planned,
        Err(exit) => return exit,
    };
    let recording = if let Start::InProcess(config, _) = &start { config.recording.clone() } else { None };
    let name = start.scenario().map_or("serve".to_owned(), |script| script.plan.scenario.clone());
    let mut results = Results::default();
    let exit = runtime.block_on(run(args, &security, start, started, &mut results));
    if let (Some(recording), Some(folder)) = (recording, &args.record) {
        note(recording::told(&recording, folder));
    }
    conclude(args, &name, exit, &results, started)
}

/// The scenario of `--scenario`. Brokers in child processes always need one, and get that of the flags.
fn scenario(args: &ServeArgs, brokers: Option<&Brokers>, overrides: &Overrides) -> Result<Option<LiveScenario>, Wrong> {
    let flags =
        ClusterFlags { brokers: Some(args.brokers), has_config_file: args.config_file.is_some(), ..Default::default() };
    let racks = if args.racks.is_empty() { String::new() } else { format!("racks = {}", super::line(&args.racks)) };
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
fn for_children(args: &ServeArgs, brokers: &Brokers) -> Result<(ServeArgs, Vec<String>), String> {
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
    worlds::refuse(&flags, brokers)?;
    let target = broker_settings::Target::new(Some(brokers), &args.security, false);
    Ok((
        ServeArgs { listen, ..args.clone() },
        broker_settings::portable(args.config_file.as_deref(), &args.settings, target)?,
    ))
}

fn in_children<'b>(
    args: &ServeArgs,
    given: &[String],
    brokers: &'b Brokers,
    script: LiveScenario,
) -> Result<Start<'b>, Exit> {
    let (settings, target) = (given.to_vec(), broker_settings::Target::new(Some(brokers), &args.security, false));
    let checked = settings.iter().try_for_each(|setting| broker_settings::check_for_child(setting, target));
    checked.map_err(|why| args.machines.refuse("serve", &Wrong::Usage(why), HUMAN))?;
    broker_settings::warn_of_replicas(&settings, script.plan.cluster.brokers as usize);
    brokers.install().map_err(|why| fail(Exit::Failed, why))?;
    Ok(Start::Children(brokers, settings, script))
}

/// With the guard of a temporary folder.
fn in_process(
    args: &ServeArgs,
    given: &[String],
    script: Option<LiveScenario>,
) -> Result<(Start<'static>, Option<TempDir>), Exit> {
    let (data, temporary) = folder(args.data.as_deref()).map_err(|error| {
        fail(Exit::Failed, format!("cannot make a temporary folder: {error}; give one with --data"))
    })?;
    let mut config = config(args, given, script.as_ref(), &data).map_err(|wrong| fail(Exit::Usage, wrong))?;
    let has_data = config.members.iter().any(|member| member.folder.exists());
    if script.is_some() && has_data {
        return Err(fail(
            Exit::Usage,
            format!("a scenario begins with an empty cluster, but {} has data", data.display()),
        ));
    }
    if args.data.is_none() {
        note(format!("data is in {} and will be removed at the end; --data DIR keeps it", data.display()));
    }
    let mut script = script.or_else(|| {
        let is_new = config.elsewhere.is_empty() && !has_data && args.node_id.is_none_or(|id| id == 1);
        let restarts = args.console.is_some() || args.record_keep == RecordKeep::Last;
        let mut blank = restarts.then(|| LiveScenario::blank(config.members.len() as u32, is_new))?;
        blank.plan.cluster.racks = config.members.iter().flat_map(|member| &member.rack).map(Str::to_string).collect();
        Some(blank)
    });
    if let Some(script) = &mut script {
        script.adopt(&config.settings);
    }
    if let Some(script) = script.as_mut().filter(|_| args.scenario.is_some() && args.record_values != RecordValues::All)
    {
        script.reads_requests = false;
        script.left_out.push("your program's history, because --record-values hides it; a replay checks it".to_owned());
    }
    config.restarts = script.is_some();
    let recording = args.record.as_ref().map(|folder| recording::begin(folder, args)).transpose();
    config.recording = recording.map_err(|error| fail(Exit::Usage, format!("--record: {error}")))?;
    Ok((Start::InProcess(Box::new(config), script), temporary))
}

/// Writes the results for a hunt and for CI.
fn conclude(args: &ServeArgs, name: &str, exit: Exit, results: &Results, started: Instant) -> Exit {
    if let Some(path) = &args.observed
        && let Err(error) = tribunal_reports::whole_file::write(path, super::line(&results.observed))
    {
        return fail(Exit::Failed, format!("{}: {error}", path.display()));
    }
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

/// Refuses an address that other machines can reach, unless that is allowed.
pub(super) fn check_reach(listen: SocketAddr, allow_remote: bool) -> Result<(), String> {
    if listen.ip().is_loopback() || allow_remote {
        return Ok(());
    }
    Err(format!(
        "{listen} can be reached by other machines, and by default nothing is encrypted or asks who they are: \
         say --allow-remote if that is meant"
    ))
}

/// The folder of the data. A temporary folder also has a guard that removes it at the end.
fn folder(wanted: Option<&Path>) -> std::io::Result<(PathBuf, Option<TempDir>)> {
    if let Some(folder) = wanted {
        return Ok((folder.to_owned(), None));
    }
    let temporary = tempfile::Builder::new().prefix("tribunal-").tempdir()?;
    Ok((temporary.path().to_owned(), Some(temporary)))
}

fn config(
    args: &ServeArgs,
    given: &[String],
    script: Option<&LiveScenario>,
    data: &Path,
) -> Result<ClusterConfig, String> {
    let brokers = script.map_or(args.brokers, |script| script.plan.cluster.brokers as u16);
    let mut config = match (args.node_id, &args.peers) {
        (Some(id), Some(peers)) => one_of_several(id, peers, data)?,
        _ => ClusterConfig::local(brokers, args.listen, data)?,
    };
    if let Some(id) = &args.cluster_id {
        // Like Kafka, ignore the four spare bits of the last character, and keep the id as it is written.
        let start = id.strip_suffix(|c: char| c.is_ascii_alphanumeric() || "-_".contains(c)).unwrap_or_default();
        format!("{start}A").parse::<Uuid>().map_err(|error| format!("--cluster-id {id}: {error}"))?;
        config.cluster_id = Some(Str::from(id.as_str()));
    }
    advertise(args, &mut config)?;
    config.allow_empty_voters = args.allow_empty_voters;
    settings::cluster_defaults(&mut config);
    if let Some(script) = script {
        script.configure(&mut config, &distinct(&args.bugs));
    }
    args.child.iter().for_each(|child| child.apply(&mut config));
    config.give_memory_back = crate::allocator::give_memory_back;
    broker_settings::warn_of_replicas(given, config.members.len() + config.elsewhere.len());
    settings::set_all(&mut config, given).map_err(|wrong| match wrong {
        WrongSetting::Value(why) => why,
        WrongSetting::Unknown(name) => broker_settings::unknown(&name),
    })?;
    Ok(config)
}

/// Sets the addresses and racks that the brokers of this process advertise.
fn advertise(args: &ServeArgs, config: &mut ClusterConfig) -> Result<(), String> {
    let brokers = config.members.len();
    if let Some(Advertised { host, port }) = &args.advertised {
        for (place, member) in config.members.iter_mut().enumerate() {
            let port = u16::try_from(place).ok().and_then(|place| port.checked_add(place));
            let port = port.ok_or_else(|| format!("--advertised: there are no {brokers} ports from that one on"))?;
            member.advertised = Some((Str::from(host.as_str()), port));
        }
    }
    if args.racks.is_empty() {
        return Ok(());
    }
    let racks = args.racks.len();
    if racks > brokers || args.racks.iter().any(String::is_empty) {
        return Err(format!(
            "--rack names {racks} racks for {brokers} brokers: name at most one for each, such as --rack a,b,c"
        ));
    }
    for (member, rack) in config.members.iter_mut().zip(args.racks.iter().cycle()) {
        member.rack = Some(Str::from(rack.as_str()));
    }
    Ok(())
}

/// The configuration of one broker whose peers are other processes.
fn one_of_several(id: i32, peers: &str, data: &Path) -> Result<ClusterConfig, String> {
    let mut elsewhere = BTreeMap::new();
    for peer in peers.split(',') {
        let wrong = || format!("`{peer}` in --peers is no ID@HOST:PORT, such as 1@127.0.0.1:9092");
        let (id, address) = peer.trim().split_once('@').ok_or_else(wrong)?;
        let id: i32 = id.parse().ok().filter(|id| *id >= 0).ok_or_else(wrong)?;
        address.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok()).ok_or_else(wrong)?;
        if elsewhere.insert(id, address.to_owned()).is_some() {
            return Err(format!("--peers names broker {id} twice"));
        }
    }
    let cluster_id = settings::cluster_id_of(&elsewhere);
    let mine = elsewhere.remove(&id).ok_or_else(|| format!("--peers must name this broker too: there is no {id}@…"))?;
    let listen = listen_address(&mine)?;
    let mut config = ClusterConfig::new(vec![Member::new(id, listen, data.to_owned())], elsewhere);
    config.cluster_id = Some(cluster_id);
    Ok(config)
}

pub(super) fn start_log(filter: Option<&str>) -> Result<(), String> {
    let filter = match filter {
        Some(filter) => EnvFilter::try_new(filter).map_err(|error| format!("--log {filter}: {error}"))?,
        None => EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("warn")),
    };
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    // Clients choose their ids and the names of their groups.
    let fields = debug_fn(|line, field, value| match (field.name(), one_line(format_args!("{value:?}"))) {
        ("message", text) => write!(line, "{text}"),
        (name, text) => write!(line, "{name}={text}"),
    });
    log.fmt_fields(fields.delimited(" ")).with_ansi(std::io::stderr().is_terminal()).with_target(false).init();
    Ok(())
}

pub(super) fn fail(exit: Exit, message: impl Display) -> Exit {
    note(format!("error: {message}"));
    exit
}
