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
use tribunal_service::console::Console;
use tribunal_service::ending::Ending;
use tribunal_service::fixture::Fixture;
use tribunal_service::program::{Invocation, run_program};
use tribunal_service::real_time::LiveRun;
use tribunal_service::run::context::Output;
use tribunal_service::scenario::LiveScenario;

use super::args::{DEFAULT_OUT, distinct};
use super::interrupt::{self, Signals};
use super::output::{line_of, note};
use super::security::Security;
use super::serve_args::ServeArgs;
use super::serve_verdict::{Results, exit_at_end, report_verdict, unusable};
use super::server_setup::{self, SetupError};
use super::serving_error::ServingError;
use super::wrong::fail;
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

/// Serves between the scenario's `setup` and `teardown`.
pub(super) async fn run(
    args: &ServeArgs,
    security: &Security,
    start: Start<'_>,
    started: Instant,
    results: &mut Results,
) -> Exit {
    let mut signals = match server_setup::signals() {
        Ok(signals) => signals,
        Err(error) => return fail(Exit::Failed, error),
    };
    let mut fixture = match Fixture::new(start.scenario().map(LiveScenario::live).cloned().unwrap_or_default()) {
        Ok(fixture) => fixture,
        Err(why) => return unusable(why, results),
    };
    let set_up = tokio::select! {
        set_up = fixture.set_up() => set_up.map_err(|why| unusable(why, results)),
        _ = signals.next() => Err(fail(Exit::Failed, interrupted_start())),
    };
    let exit = match set_up {
        Ok(()) => Session { args, security, fixture: &fixture, started }.serve(start, &mut signals, results).await,
        Err(exit) => exit,
    };
    let torn_down = tokio::select! {
        biased;
        torn_down = fixture.tear_down() => torn_down.map_err(ServingError::of_run),
        () = signals.insists() => Err(ServingError::InterruptedTeardown),
    };
    match torn_down {
        Ok(()) => exit,
        Err(why) if exit == Exit::AllHeld => unusable(why, results),
        Err(why) => fail(exit, why),
    }
}

/// What stays the same from the start of the brokers to their end.
struct Session<'s> {
    args: &'s ServeArgs,
    security: &'s Security,
    fixture: &'s Fixture,
    /// When the command began.
    started: Instant,
}

impl Session<'_> {
    /// Starts the brokers, and serves until a signal, the end of the command, or a failure.
    async fn serve(&self, start: Start<'_>, signals: &mut Signals, results: &mut Results) -> Exit {
        let script = start.scenario().cloned();
        let (served, reports) = match self.launch(start) {
            Ok(launched) => launched,
            Err(error) => return fail(Exit::Failed, error),
        };
        let ready = tokio::select! {
            ready = prepare(self.args, self.security, &served, script.as_ref()) => ready,
            error = served.failed(), if served.run().is_some() => Err(error),
            _ = signals.next() => Err(interrupted_start()),
        };
        let ready = match ready {
            Ok(ready) => ready,
            Err(error) if served.run().is_some() => return fail(Exit::Failed, error),
            Err(error) => {
                let exit = fail(Exit::Failed, error);
                return stop(served, self.args, signals, (exit, Ending::Aborted), results).await;
            }
        };
        match self.with_checks(served, reports, script.as_ref()) {
            Ok(served) => self.serve_clients(served, ready, script.as_ref(), signals, results).await,
            Err(error) => fail(Exit::Failed, error),
        }
    }

    /// Starts the brokers. Those of a scenario in this process come with the reports that its checks will read.
    fn launch(&self, start: Start<'_>) -> Result<(Served, Option<Reports>), ServingError> {
        let Session { args, security, .. } = self;
        match start {
            Start::InProcess(config, script) => {
                let dedicated_controllers = match &args.child {
                    Some(child) => child.dedicated(),
                    None => dedicated(script.as_ref()),
                };
                let is_checked = script.is_some();
                launch_in_process(*config, dedicated_controllers, is_checked, security)
            }
            Start::Children(brokers, settings, script) => {
                let access = Access::new(settings, args.listen.port(), security.acceptor.clone());
                let run = in_children(brokers, access, &script, &distinct(&args.bugs), output(args));
                Ok((Served::Run(run.map_err(ServingError::of_run)?), None))
            }
        }
    }

    /// Hands brokers in this process over to the run of their scenario, if they have one. Other brokers stay as they are.
    fn with_checks(
        &self,
        served: Served,
        reports: Option<Reports>,
        script: Option<&LiveScenario>,
    ) -> Result<Served, ServingError> {
        match (served, reports, script) {
            (Served::Plain(cluster), Some(reports), Some(script)) => {
                let run = in_process(cluster, reports, script, &distinct(&self.args.bugs), output(self.args));
                run.map(Served::Run).map_err(ServingError::of_run)
            }
            (served, ..) => Ok(served),
        }
    }

    /// Opens a cluster that is ready to its clients, waits for the end of the program or of the cluster, and stops the cluster.
    async fn serve_clients(
        &self,
        served: Served,
        mut ready: Ready,
        script: Option<&LiveScenario>,
        signals: &mut Signals,
        results: &mut Results,
    ) -> Exit {
        let environment = self.environment(&ready, script);
        self.open(&served, &mut ready, script);
        let began = Instant::now();
        let ending = self.wait_for_end(&served, ready.registry.as_ref(), script, &environment, signals).await;
        let exit = exit_at_end(&ending, results);
        if let Some(run) = served.run() {
            #[cfg(feature = "registry")]
            run.count_registry_requests(ready.registry.as_ref().map_or(0, |registry| registry.outages().requests()));
            if self.args.is_trial() {
                results.observed = run.observed(began, ending.as_ref().cloned().unwrap_or_default());
            }
        }
        let mut ending = ending.unwrap_or_else(|error| Ending::Failed(error.to_string()));
        // The hunt has cancelled this trial, and wants no verdict.
        if ending == Ending::Aborted {
            return exit;
        }
        if interrupt::has_come() {
            ending = Ending::Aborted;
            if let Some(run) = served.run() {
                run.note_interruption();
            }
        }
        stop(served, self.args, signals, (exit, ending), results).await
    }

    /// Begins the scenario's faults, says that the cluster is ready, and starts the console.
    fn open(&self, served: &Served, ready: &mut Ready, script: Option<&LiveScenario>) {
        // A client that has read the line must meet the faults of time zero.
        if let Some(run) = served.run() {
            run.open();
        }
        announce(self.args, self.security, ready, self.started);
        for what in script.iter().flat_map(|script| &script.left_out) {
            note(format!("left out: {what}"));
        }
        #[cfg(feature = "registry")]
        if let (Some(registry), Some(script)) = (&ready.registry, script) {
            for outage in &script.live().outages {
                registry.outages().plan(outage.nth, Duration::from_nanos(outage.lasts.as_nanos()));
            }
        }
        let console = ready.console.take();
        let Some(run) = served.run() else { return };
        run.start_telling();
        if let Some(console) = console {
            run.serve(console);
        }
    }

    /// The variables that tell the program where the cluster is, and how to connect.
    fn environment(&self, ready: &Ready, script: Option<&LiveScenario>) -> Environment {
        let mut variables = Environment::new();
        variables.push(("KAFKA_BOOTSTRAP_SERVERS", ready.bootstrap.clone()));
        variables.push(("TRIBUNAL_BOOTSTRAP", ready.bootstrap.clone()));
        if let Some(registry) = &ready.registry {
            variables.push(("SCHEMA_REGISTRY_URL", registry.url()));
        }
        if let Some(console) = &ready.console
            && script.is_some_and(|script| script.live().serve.attach == Some(true))
        {
            variables.push(("TRIBUNAL_CONSOLE", console.url()));
        }
        variables.extend(self.security.environment.clone());
        variables.extend(self.fixture.environment());
        // The names are needed until the process ends.
        variables.extend(self.args.bootstrap_env.iter().map(|name| (&*name.clone().leak(), ready.bootstrap.clone())));
        variables
    }

    /// Runs the program, if there is one, and returns how it has ended. An error means that the cluster or the registry has ended first.
    async fn wait_for_end(
        &self,
        served: &Served,
        registry: Option<&Registry>,
        script: Option<&LiveScenario>,
        environment: &Environment,
        signals: &mut Signals,
    ) -> Result<Ending, ServingError> {
        let args = self.args;
        let run = served.run().map(|run| &run.handle).zip(script.map(LiveScenario::live));
        let has_command = !args.command.is_empty() || run.is_some_and(|(_, live)| live.serve.command.is_some());
        let mut invocation = Invocation::new(&args.command, run, environment, args.is_trial());
        invocation.containers = args.containers.or(invocation.containers);
        if invocation.containers.is_none() && has_command && !args.is_trial() {
            invocation.containers = tribunal_docker::default_choice();
        }
        invocation.has_plain_brokers = run.is_none() && args.has_plain_brokers() && self.security.acceptor.is_open();
        // A signal ends a trial at once, and lets any other command end by itself.
        let (signals_of_trial, signals_of_command) =
            if args.is_trial() { (Some(signals), None) } else { (None, Some(signals)) };
        // A signal is the usual end only of a cluster that waits for nothing.
        let has_end = has_command || run.is_some_and(|(_, live)| !live.apps.is_empty() && live.has_checks());
        let signal = async {
            let pass_on = next_signal(signals_of_command).await;
            interrupt::INTERRUPTED.store(has_end, Ordering::Relaxed);
            pass_on
        };
        tokio::select! {
            _ = next_signal(signals_of_trial) => Ok(Ending::Aborted),
            error = failed(registry) => Err(error),
            error = served.failed() => Err(error),
            ending = run_program(invocation, pending(), signal, |_| ()) => ending.map_err(ServingError::of_run),
        }
    }
}

/// Notes a signal that has come before the cluster was ready, and returns the error.
fn interrupted_start() -> ServingError {
    interrupt::INTERRUPTED.store(true, Ordering::Relaxed);
    ServingError::Setup(SetupError::Interrupted)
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

/// Starts our brokers in this process. If `is_checked`, they report what they do, and the result has the receiver of those reports.
fn launch_in_process(
    mut config: ClusterConfig,
    dedicated_controllers: usize,
    is_checked: bool,
    security: &Security,
) -> Result<(Served, Option<Reports>), ServingError> {
    let (reports, witness) = if is_checked {
        let (reports, witness) = Reports::new().map_err(ServingError::Thread)?;
        (Some(reports), Some(witness))
    } else {
        (None, None)
    };
    config.witness = witness;
    config.dedicated_controllers = dedicated_controllers;
    config.security = security.acceptor.clone();
    let cluster = Cluster::start(config).map_err(ServingError::of_run)?;
    Ok((Served::Plain(cluster), reports))
}

/// A scenario gets a run folder, unless it is a hunt's trial.
fn output(args: &ServeArgs) -> Output {
    let output = Output::new(|line| note(line));
    match args.scenario.is_some() && !args.is_trial() {
        true => output.with_folder(args.out.clone().unwrap_or_else(|| DEFAULT_OUT.into()), !args.no_report),
        false => output,
    }
}

/// Waits until the cluster is ready and has its topics, and starts the servers beside it.
async fn prepare(
    args: &ServeArgs,
    security: &Security,
    served: &Served,
    script: Option<&LiveScenario>,
) -> Result<Ready, ServingError> {
    let (mut addresses, bootstrap): (Vec<_>, _) = match served {
        Served::Run(run) => run.up().await,
        Served::Plain(cluster) => (cluster.addresses().map(|(_, address)| address).collect(), cluster.bootstrap()),
    };
    // Dedicated controllers come after the brokers, and serve no clients.
    if let Some(script) = script {
        addresses.truncate(script.plan.cluster.brokers as usize);
    }
    let first_broker = *addresses.first().ok_or(ServingError::NoBroker)?;
    let mut ready = Ready { brokers: addresses.len(), bootstrap, registry: None, console: None };
    // A child process does not wait: its parent's run sets the time limit, and may have cut the child off.
    if args.child.is_some() {
        return Ok(ready);
    }
    let mut cluster_size = addresses.len();
    if let Served::Plain(cluster) = served {
        cluster.ready(READY_WITHIN).await.map_err(ServingError::of_run)?;
        // Other processes may have brokers of this cluster too.
        cluster_size = cluster.voters() - dedicated(script);
        if let Some(script) = script {
            create(first_broker, &script.topics(), cluster_size, READY_WITHIN).await.map_err(ServingError::Topics)?;
        }
    }
    create_topics(first_broker, &args.create, cluster_size, READY_WITHIN).await.map_err(ServingError::Topics)?;
    ready.registry = start_registry(args, security, &addresses, cluster_size).await?;
    if ready.registry.is_some() && script.is_some_and(LiveScenario::counts_events) {
        tokio::time::timeout(READY_WITHIN, registry_elected(&addresses))
            .await
            .map_err(|_| ServingError::RegistryNotElected)?;
    }
    if let Some(listen) = args.console {
        let bound = Console::bind(listen).await;
        ready.console = Some(bound.map_err(|error| ServingError::Console { listen, error })?);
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
) -> Result<Option<Registry>, ServingError> {
    #[cfg(feature = "registry")]
    if let Some(listen) = args.registry {
        let brokers = addresses.iter().map(SocketAddr::to_string).collect();
        // A registry that listens on all addresses is reached at the brokers' host, and at its own port.
        let advertised = args.advertised.clone().filter(|_| listen.ip().is_unspecified());
        let advertised = advertised.map(|brokers| super::serve_args::Advertised { port: 0, ..brokers });
        let access = tribunal_registry_server::Access::new(security.acceptor.clone(), args.allow_remote);
        let started = super::registry_start::start(access, listen, advertised, brokers, all, READY_WITHIN).await;
        return started.map(Some).map_err(ServingError::Registry);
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
    match args.command.is_empty() && !args.is_trial() {
        true => print(&line),
        false => eprint!("{line}"),
    }
}

impl Served {
    fn run(&self) -> Option<&LiveRun> {
        if let Served::Run(run) = self { Some(run) } else { None }
    }

    /// Waits until the cluster cannot go on, and returns the reason.
    async fn failed(&self) -> ServingError {
        match self {
            Served::Run(run) => ServingError::of_run(run.failed().await),
            Served::Plain(cluster) => {
                let (broker, reason) = cluster.failed().await;
                ServingError::BrokerEnded { broker, cause: reason.into() }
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
                let closed = run.close(ending, keeps_data).await;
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
}

/// Waits until the registry ends by itself.
async fn failed(registry: Option<&Registry>) -> ServingError {
    match registry {
        #[cfg(feature = "registry")]
        Some(registry) => {
            ServingError::Registry(super::registry_start::RegistryError::Ended(registry.failed().await.into()))
        }
        _ => pending().await,
    }
}
