//! The cluster of `tribunal serve` from its start to its end.

use std::future::pending;
use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tribunal_clusters::processes::{Access, Brokers};
use tribunal_clusters::serve::{in_children, in_process};
use tribunal_hosts::Environment;
use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::ListGroupsRequest;
use tribunal_server::admin::{call, create, create_topics};
use tribunal_server::{Cluster, ClusterConfig};
use tribunal_service::broker_reports::Reports;
use tribunal_service::conclusion::Conclusion;
use tribunal_service::console::Console;
use tribunal_service::ending::Ending;
use tribunal_service::fixture::Fixture;
use tribunal_service::program::{Invocation, run_program};
use tribunal_service::real_time::LiveRun;
use tribunal_service::run::context::Output;
use tribunal_service::run::observed::Observed;
use tribunal_service::scenario::LiveScenario;

use super::args::{DEFAULT_OUT, distinct};
use super::interrupt::{self, Signals};
use super::output::{line_of, note};
use super::security::Security;
use super::serve::fail;
use super::serve_args::ServeArgs;
use super::{Exit, print};

/// The time in which the brokers must find each other. With several processes, the others may be started by hand.
const READY_WITHIN: Duration = Duration::from_secs(30);

/// The brokers to start.
pub(super) enum Start<'b> {
    /// Ours in this process. Without a scenario they have neither faults nor checks.
    InProcess(Box<ClusterConfig>, Option<LiveScenario>),
    /// Child processes, with their settings.
    Children(&'b Brokers, Vec<String>, LiveScenario),
}

impl Start<'_> {
    pub(super) fn scenario(&self) -> Option<&LiveScenario> {
        match self {
            Start::InProcess(_, scenario) => scenario.as_ref(),
            Start::Children(.., scenario) => Some(scenario),
        }
    }
}

/// Brokers that have started.
enum Served {
    /// With faults and checks.
    Run(LiveRun),
    /// On their own.
    Plain(Cluster),
}

/// What clients find once the cluster is ready.
struct Ready {
    brokers: usize,
    bootstrap: String,
    registry: Option<Registry>,
    console: Option<Console>,
}

/// What a run has shown, for other programs.
#[derive(Default)]
pub(super) struct Results {
    /// The verdict as it was printed.
    pub(super) text: String,
    /// For `--observed`.
    pub(super) observed: Observed,
}

/// Serves between the scenario's `setup` and `teardown`.
pub(super) async fn run(
    args: &ServeArgs,
    security: &Security,
    start: Start<'_>,
    started: Instant,
    results: &mut Results,
) -> Exit {
    let mut signals = match Signals::new() {
        Ok(signals) => signals,
        Err(error) => return fail(Exit::Failed, format!("cannot listen for Ctrl-C: {error}")),
    };
    let mut fixture = match Fixture::new(start.scenario().map(LiveScenario::live).cloned().unwrap_or_default()) {
        Ok(fixture) => fixture,
        Err(why) => return unusable(why.to_string(), results),
    };
    let set_up = tokio::select! {
        set_up = fixture.set_up() => set_up.map_err(|why| unusable(why.to_string(), results)),
        _ = signals.next() => Err(fail(Exit::Failed, interrupted_start())),
    };
    let exit = match set_up {
        Ok(()) => serve(args, security, (start, started), &fixture, &mut signals, results).await,
        Err(exit) => exit,
    };
    let torn_down = tokio::select! {
        biased;
        torn_down = fixture.tear_down() => torn_down.map_err(|error| error.to_string()),
        () = signals.insists() => Err("stopped before `teardown` had ended".to_owned()),
    };
    match torn_down {
        Ok(()) => exit,
        Err(why) if exit == Exit::AllHeld => unusable(why, results),
        Err(why) => fail(exit, why),
    }
}

/// Reports a failure of a command beside the program. It says nothing about the program.
fn unusable(why: String, results: &mut Results) -> Exit {
    results.observed = Observed::unusable(why.clone());
    results.text += &format!("{why}\n");
    exit_of(&Ending::NotStarted(why), results)
}

/// Starts the brokers, and serves until a signal, the end of the command, or a failure.
async fn serve(
    args: &ServeArgs,
    security: &Security,
    (start, started): (Start<'_>, Instant),
    fixture: &Fixture,
    signals: &mut Signals,
    results: &mut Results,
) -> Exit {
    let (script, bugs) = (start.scenario().cloned(), distinct(&args.bugs));
    let launched = match start {
        Start::InProcess(config, script) => {
            let of_child = args.child.as_ref().map(|child| child.dedicated());
            launch(*config, of_child.unwrap_or(dedicated(script.as_ref())), script.is_some(), security)
        }
        Start::Children(brokers, settings, script) => {
            let access = Access::new(settings, args.listen.port(), security.acceptor.clone());
            in_children(brokers, access, &script, &bugs, output(args))
                .map(|run| (Served::Run(run), None))
                .map_err(|error| error.to_string())
        }
    };
    let (served, reports) = match launched {
        Ok(launched) => launched,
        Err(why) => return fail(Exit::Failed, why),
    };
    let ready = tokio::select! {
        ready = prepare(args, security, &served, script.as_ref()) => ready,
        why = served.failed(), if served.run().is_some() => Err(why),
        _ = signals.next() => Err(interrupted_start()),
    };
    let (served, ready) = match (served, ready, reports.zip(script.as_ref())) {
        (Served::Run(_), Err(why), _) => return fail(Exit::Failed, why),
        (served, Err(why), _) => {
            return stop(served, args, signals, (fail(Exit::Failed, why), Ending::Aborted), results).await;
        }
        (Served::Plain(cluster), Ok(ready), Some((reports, script))) => {
            match in_process(cluster, reports, script, &bugs, output(args)) {
                Ok(run) => (Served::Run(run), ready),
                Err(why) => return fail(Exit::Failed, why),
            }
        }
        (served, Ok(ready), _) => (served, ready),
    };
    // A client that has read the line must meet the faults of time zero.
    served.run().into_iter().for_each(LiveRun::open);
    announce(args, security, &ready, started);
    script.iter().flat_map(|script| &script.left_out).for_each(|what| note(format!("left out: {what}")));
    let Ready { bootstrap, registry, console, .. } = ready;
    let attaches = script.as_ref().is_some_and(|script| script.live().serve.attach == Some(true));
    let mut environment = environment(&bootstrap, registry.as_ref(), console.as_ref().filter(|_| attaches));
    environment.extend(security.environment.clone());
    environment.extend(fixture.environment());
    // The names are needed until the process ends.
    environment.extend(args.bootstrap_env.iter().map(|name| (&*name.clone().leak(), bootstrap.clone())));
    #[cfg(feature = "registry")]
    for outage in script.iter().flat_map(|script| &script.live().outages) {
        registry
            .iter()
            .for_each(|registry| registry.outages().plan(outage.nth, Duration::from_nanos(outage.lasts.as_nanos())));
    }
    served.run().into_iter().for_each(LiveRun::start_telling);
    served.run().zip(console).into_iter().for_each(|(run, console)| run.serve(console));
    let (began, is_trial) = (Instant::now(), args.observed.is_some());
    let run = served.run().map(|run| &run.handle).zip(script.as_ref().map(LiveScenario::live));
    let mut invocation = Invocation::new(&args.command, run, &environment, is_trial);
    let has_command = !args.command.is_empty() || run.is_some_and(|(_, live)| live.serve.command.is_some());
    invocation.containers = args
        .containers
        .or(invocation.containers)
        .or_else(|| (has_command && !is_trial).then(tribunal_docker::default_choice)?);
    invocation.has_plain_brokers = run.is_none() && args.has_plain_brokers() && security.acceptor.is_open();
    // A signal ends a trial at once, and lets any other command end by itself.
    let (of_trial, of_command) = if is_trial { (Some(&mut *signals), None) } else { (None, Some(&mut *signals)) };
    // A signal is the usual end only of a cluster that waits for nothing.
    let has_end = has_command || run.is_some_and(|(_, live)| !live.apps.is_empty() && live.has_checks());
    let signal = async {
        let pass_on = next_signal(of_command).await;
        interrupt::INTERRUPTED.store(has_end, Ordering::Relaxed);
        pass_on
    };
    let ending = tokio::select! {
        _ = next_signal(of_trial) => Ok(Ending::Aborted),
        why = failed(registry.as_ref()) => Err(format!("the registry has ended: {why}")),
        why = served.failed() => Err(why),
        ending = run_program(invocation, pending(), signal, |_| ()) => ending.map_err(|error| error.to_string()),
    };
    let exit = match &ending {
        // The signal has reached the command too, so its end says nothing about it.
        _ if interrupt::has_come() => {
            results.text = "interrupted before the program had ended\n".to_owned();
            Exit::Inconclusive
        }
        Ok(ending) => exit_of(ending, results),
        Err(why) => fail(Exit::Failed, why),
    };
    if let Some(run) = served.run() {
        #[cfg(feature = "registry")]
        run.count_registry_requests(registry.as_ref().map_or(0, |registry| registry.outages().requests()));
        if is_trial {
            results.observed = run.observed(began, ending.clone().unwrap_or_default());
        }
    }
    if ending == Ok(Ending::Aborted) {
        return exit;
    }
    let ending = if interrupt::has_come() { Ok(Ending::Aborted) } else { ending };
    served.run().filter(|_| interrupt::has_come()).into_iter().for_each(LiveRun::note_interruption);
    stop(served, args, signals, (exit, ending.unwrap_or_else(Ending::Failed)), results).await
}

/// Notes a signal that has come before the cluster was ready, and returns the error.
fn interrupted_start() -> String {
    interrupt::INTERRUPTED.store(true, Ordering::Relaxed);
    "stopped before it was ready".to_owned()
}

async fn next_signal(signals: Option<&mut Signals>) -> bool {
    match signals {
        Some(signals) => signals.next().await,
        None => pending().await,
    }
}

fn dedicated(script: Option<&LiveScenario>) -> usize {
    script.map_or(0, |script| script.plan.cluster.dedicated() as usize)
}

/// Starts our brokers in this process. Those that are `checked` report what they do.
fn launch(
    mut config: ClusterConfig,
    dedicated: usize,
    checked: bool,
    security: &Security,
) -> Result<(Served, Option<Reports>), String> {
    let (reports, witness) =
        checked.then(Reports::new).transpose().map_err(|error| format!("cannot start a thread: {error}"))?.unzip();
    config.witness = witness;
    config.dedicated_controllers = dedicated;
    config.security = security.acceptor.clone();
    let cluster = Cluster::start(config);
    Ok((Served::Plain(cluster.map_err(|error| error.to_string())?), reports))
}

/// A scenario gets a run folder, unless it is a hunt's trial.
fn output(args: &ServeArgs) -> Output {
    let output = Output::new(|line| note(line));
    match args.scenario.is_some() && args.observed.is_none() {
        true => output.with_folder(args.out.clone().unwrap_or_else(|| DEFAULT_OUT.into()), !args.no_report),
        false => output,
    }
}

/// Says how the program has ended.
fn exit_of(ending: &Ending, results: &mut Results) -> Exit {
    match ending {
        Ending::Passed | Ending::Aborted => Exit::AllHeld,
        Ending::Failed(why) | Ending::Hung(why) => {
            results.text = format!("{why}\n");
            fail(Exit::CommandFailed, why)
        }
        Ending::NotStarted(why) => fail(Exit::Usage, why),
    }
}

/// The variables that tell the program where the cluster is.
fn environment(bootstrap: &str, registry: Option<&Registry>, console: Option<&Console>) -> Environment {
    let brokers = ["KAFKA_BOOTSTRAP_SERVERS", "TRIBUNAL_BOOTSTRAP"].map(|name| (name, bootstrap.to_owned()));
    let registry = registry.map(|registry| ("SCHEMA_REGISTRY_URL", registry.url()));
    brokers.into_iter().chain(registry).chain(console.map(|console| ("TRIBUNAL_CONSOLE", console.url()))).collect()
}

/// Waits until the cluster is ready and has its topics, and starts the servers beside it.
async fn prepare(
    args: &ServeArgs,
    security: &Security,
    served: &Served,
    script: Option<&LiveScenario>,
) -> Result<Ready, String> {
    let (mut addresses, bootstrap): (Vec<_>, _) = match served {
        Served::Run(run) => run.up().await,
        Served::Plain(cluster) => (cluster.addresses().map(|(_, address)| address).collect(), cluster.bootstrap()),
    };
    addresses.truncate(script.map_or(usize::MAX, |script| script.plan.cluster.brokers as usize));
    let (first, mut all) = (*addresses.first().ok_or("there is no broker")?, addresses.len());
    let mut ready = Ready { brokers: all, bootstrap, registry: None, console: None };
    // Its run decides how long it may take, and may have cut it off.
    if args.child.is_some() {
        return Ok(ready);
    }
    if let Served::Plain(cluster) = served {
        cluster.ready(READY_WITHIN).await.map_err(|error| error.to_string())?;
        all = cluster.voters() - dedicated(script);
        if let Some(script) = script {
            create(first, &script.topics(), all, READY_WITHIN).await.map_err(|error| error.to_string())?;
        }
    }
    create_topics(first, &args.create, all, READY_WITHIN).await.map_err(|error| error.to_string())?;
    ready.registry = start_registry(args, security, &addresses, all).await?;
    if ready.registry.is_some() && script.is_some_and(LiveScenario::counts_events) {
        tokio::time::timeout(READY_WITHIN, registry_elected(&addresses))
            .await
            .map_err(|_| "the registry has not joined its group")?;
    }
    if let Some(listen) = args.console {
        let bound = Console::bind(listen).await;
        ready.console =
            Some(bound.map_err(|error| format!("the console cannot listen on {listen}: {error}; choose another"))?);
    }
    Ok(ready)
}

/// The registry joins its group after it serves, which creates `__consumer_offsets`. Those events belong to the start.
async fn registry_elected(addresses: &[SocketAddr]) {
    for broker in addresses.iter().cycle() {
        if let Ok(ResponseBody::ListGroups(listed)) = call(*broker, 4, ListGroupsRequest::default().into()).await
            && listed.groups.iter().any(|group| group.group_state == *"Stable")
        {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// `all` is the number of brokers, also in other processes.
#[cfg_attr(not(feature = "registry"), expect(unused_variables))]
async fn start_registry(
    args: &ServeArgs,
    security: &Security,
    addresses: &[SocketAddr],
    all: usize,
) -> Result<Option<Registry>, String> {
    #[cfg(feature = "registry")]
    if let Some(listen) = args.registry {
        let brokers = addresses.iter().map(SocketAddr::to_string).collect();
        // A registry that listens on all addresses is reached at the brokers' host, and at its own port.
        let advertised = args.advertised.clone().filter(|_| listen.ip().is_unspecified());
        let advertised = advertised.map(|brokers| super::serve_args::Advertised { port: 0, ..brokers });
        let access = tribunal_registry_server::Access::new(security.acceptor.clone(), args.allow_remote);
        return super::registry::start(access, listen, advertised, brokers, all, READY_WITHIN).await.map(Some);
    }
    Ok(None)
}

/// Says in a line that the cluster is ready. With a command, standard output belongs to the command.
fn announce(args: &ServeArgs, security: &Security, ready: &Ready, started: Instant) {
    let (brokers, registry, console) = (ready.brokers, ready.registry.as_ref(), ready.console.as_ref());
    let what = if brokers == 1 { "1 broker".to_owned() } else { format!("{brokers} brokers") };
    let took = started.elapsed().as_secs_f64();
    let url = registry.map(|registry| format!(", schema.registry.url={}", registry.url()));
    let url = url.unwrap_or_default();
    let page = console.map(|console| format!(", console={}", console.url())).unwrap_or_default();
    let security = security.summary();
    let line =
        line_of(format!("ready: {what} in {took:.2} s, bootstrap.servers={}{url}{page}{security}", ready.bootstrap));
    match args.command.is_empty() && args.observed.is_none() {
        true => print(&line),
        false => eprint!("{line}"),
    }
}

impl Served {
    fn run(&self) -> Option<&LiveRun> {
        if let Served::Run(run) = self { Some(run) } else { None }
    }

    /// Waits until the cluster cannot go on, and returns the reason.
    async fn failed(&self) -> String {
        match self {
            Served::Run(run) => run.failed().await,
            Served::Plain(cluster) => {
                let (broker, reason) = cluster.failed().await;
                format!("broker {broker} has ended: {reason}")
            }
        }
    }
}

/// Ends the cluster. Temporary data is dropped, other data is closed in order. `exit` is the result so far; a broken promise
/// counts more.
async fn stop(
    served: Served,
    args: &ServeArgs,
    signals: &mut Signals,
    (exit, ending): (Exit, Ending),
    results: &mut Results,
) -> Exit {
    let keeps_data = args.data.is_some();
    if keeps_data {
        eprintln!("stopping: logs are closed; Ctrl-C again ends at once");
    }
    let stopped = async {
        match served {
            Served::Run(run) => {
                let closed = run.close(ending, keeps_data).await.map_err(|error| error.to_string());
                (closed.iter().flat_map(|conclusion| conclusion.verdict.killed.clone()).collect(), Some(closed))
            }
            Served::Plain(cluster) if keeps_data => (cluster.shut_down().await, None),
            Served::Plain(cluster) => {
                cluster.drop_all();
                (Vec::new(), None)
            }
        }
    };
    let unclosed = "logs were not closed and will be checked at the next start";
    tokio::select! {
        (killed, closed) = stopped => {
            let exit = match closed {
                Some(Ok(conclusion)) if conclusion.verdict.judged => report_verdict(&conclusion, exit, results),
                Some(Err(why)) if exit != Exit::Failed => fail(Exit::Failed, why),
                _ => exit,
            };
            match killed.is_empty() {
                true => exit,
                false => fail(Exit::Failed, format!("brokers {killed:?} did not end in time: their {unclosed}")),
            }
        }
        () = signals.insists() => fail(Exit::Failed, format!("ended at once: {unclosed}")),
    }
}

/// Says what a scenario has shown. `exit` is the result of everything else.
fn report_verdict(conclusion: &Conclusion, exit: Exit, results: &mut Results) -> Exit {
    let verdict = &conclusion.verdict;
    let unmet = verdict
        .missing
        .iter()
        .filter(|_| exit == Exit::AllHeld)
        .map(|what| (tribunal_model::Property::Expect.to_string(), what.clone()));
    results.observed.violations = verdict.violations.iter().cloned().chain(unmet).collect();
    let mut say = |line: String| {
        note(&line);
        results.text += &format!("{line}\n");
    };
    conclusion.findings.lines().for_each(|line| say(line.to_owned()));
    for (property, sentence) in &verdict.violations {
        say(format!("VIOLATION {property}: {sentence}"));
    }
    verdict.missing.iter().for_each(|what| say(format!("MISSING {what}")));
    conclusion.summary.iter().for_each(|line| say(line.clone()));
    verdict.unstruck.iter().for_each(|what| say(format!("warning: {what}")));
    verdict.caveat().iter().for_each(|what| say(format!("warning: {what}")));
    let struck = verdict.faults;
    let faults = if struck == 1 { "1 fault".to_owned() } else { format!("{struck} faults") };
    let allowed = if verdict.allowed > 0 { format!(", {} allowed violations", verdict.allowed) } else { String::new() };
    let (word, held, exit) = match exit {
        _ if !verdict.violations.is_empty() => ("FAIL", "a property was violated", Exit::Violation),
        Exit::AllHeld if !verdict.missing.is_empty() => ("FAIL", "the run did not show what it must", Exit::Violation),
        Exit::AllHeld if let Some(why) = &conclusion.inconclusive => ("INCONCLUSIVE", &**why, Exit::Inconclusive),
        Exit::Inconclusive => ("INCONCLUSIVE", "every broker property held until the interruption", exit),
        Exit::AllHeld => ("PASS", "every broker property held", exit),
        _ => ("FAIL", "every broker property held, but see the error above", exit),
    };
    let held = if super::worlds::runs_in_real_time() { held.replace("broker", "checked") } else { held.to_owned() };
    say(format!("{word} {faults}, {held}{allowed}"));
    exit
}

#[cfg(feature = "registry")]
type Registry = tribunal_registry_server::Running;

/// The place of a registry in a build without one.
#[cfg(not(feature = "registry"))]
enum Registry {}

#[cfg(not(feature = "registry"))]
impl Registry {
    fn url(&self) -> String {
        match *self {}
    }

    async fn failed(&self) -> String {
        match *self {}
    }
}

/// Waits until the registry ends by itself.
async fn failed(registry: Option<&Registry>) -> String {
    match registry {
        Some(registry) => registry.failed().await,
        None => pending().await,
    }
}
