//! The cluster of `tribunal serve` from its start to its end.

use std::time::{Duration, Instant};

use tribunal_live::hunt::{Ending, Observed};
use tribunal_live::{Console, Dock, Environment, Judges, Script, Verdict};
use tribunal_server::admin::{create, create_topics};
use tribunal_server::{Cluster, ClusterConfig};
use tribunal_world::creatable_topic;

use super::output::{line_of, note};
use super::program::Program;
use super::security::Security;
use super::serve::{Signals, fail};
use super::serve_args::ServeArgs;
use super::{Exit, print};

/// The time in which the brokers must find each other. With several processes, the others may be started by hand.
const READY_WITHIN: Duration = Duration::from_secs(30);

/// A cluster that is ready.
enum Served {
    /// Under a scenario.
    Docked(Box<Dock>),
    /// On its own.
    Plain(Cluster),
}

/// What a run has shown, for other programs.
#[derive(Default)]
pub(super) struct Results {
    /// The verdict as it was printed.
    pub(super) text: String,
    /// For `--observed`.
    pub(super) observed: Observed,
}

/// Starts the brokers, and serves until a signal, the end of the command, or a failure.
pub(super) async fn run(
    args: &ServeArgs,
    security: &Security,
    mut config: ClusterConfig,
    script: Option<Script>,
    started: Instant,
    results: &mut Results,
) -> Exit {
    let mut signals = match Signals::new() {
        Ok(signals) => signals,
        Err(error) => return fail(Exit::Failed, format!("cannot listen for Ctrl-C: {error}")),
    };
    let judges = match script.as_ref().map(Judges::new).transpose() {
        Ok(judges) => judges,
        Err(error) => return fail(Exit::Failed, format!("cannot start a thread: {error}")),
    };
    let (judges, witness) = judges.unzip();
    judges.iter().for_each(|judges| judges.set_producer_expiration(config.settings.producer_id_expiration));
    config.witness = witness;
    let cluster = match Cluster::start_secured(config, &security.acceptor) {
        Ok(cluster) => cluster,
        Err(error) => return fail(Exit::Failed, error),
    };
    let ready = tokio::select! {
        ready = prepare(args, security, &cluster, script.as_ref()) => ready,
        _ = signals.next() => Err("stopped before it was ready".to_owned()),
    };
    let registry = match ready {
        Ok(registry) => registry,
        Err(error) => {
            let exit = fail(Exit::Failed, error);
            return stop(Served::Plain(cluster), args, &mut signals, exit, results).await;
        }
    };
    let console = match args.console {
        None => None,
        Some(listen) => match Console::bind(listen).await {
            Ok(console) => Some(console),
            Err(error) => {
                let exit =
                    fail(Exit::Failed, format!("the console cannot listen on {listen}: {error}; choose another"));
                return stop(Served::Plain(cluster), args, &mut signals, exit, results).await;
            }
        },
    };
    announce(args, security, &cluster, registry.as_ref(), console.as_ref(), started);
    let attaches = script.as_ref().is_some_and(|script| script.live().serve.attach == Some(true));
    let mut environment = environment(&cluster, registry.as_ref(), console.as_ref().filter(|_| attaches));
    environment.extend(security.environment.clone());
    #[cfg(feature = "registry")]
    for outage in script.iter().flat_map(|script| &script.live().outages) {
        registry
            .iter()
            .for_each(|registry| registry.outages().plan(outage.nth, Duration::from_nanos(outage.lasts.as_nanos())));
    }
    let mut served = match (judges, &script) {
        (Some(judges), Some(script)) => {
            script.left_out.iter().for_each(|what| note(format!("left out: {what}")));
            let mut dock = Dock::open(cluster, judges, script, |line| note(line));
            if let Some(console) = console {
                dock.serve(console);
            }
            Served::Docked(Box::new(dock))
        }
        _ => Served::Plain(cluster),
    };
    let (began, is_trial) = (Instant::now(), args.observed.is_some());
    let timeout = script.as_ref().and_then(|script| script.live().serve.timeout);
    let timeout = timeout.map(|timeout| Duration::from_nanos(timeout.as_nanos()));
    let hang = served.dock().zip(timeout).map(|(dock, timeout)| (dock.hang(timeout), timeout));
    let hung = async {
        let Some((hang, timeout)) = hang else { return std::future::pending().await };
        hang.await;
        Ending::Hung(format!("the program hangs: it did not end within {timeout:?}"))
    };
    let ending = match Program::start(&args.command, served.dock(), &environment, is_trial) {
        Err(why) => Ok(Ending::NotStarted(why)),
        Ok(mut program) => tokio::select! {
            pass_on = signals.next() => if is_trial { Ok(Ending::Aborted) } else { program.interrupt(pass_on).await },
            why = failed(registry.as_ref()) => Err(format!("the registry has ended: {why}")),
            why = served.failed() => Err(why),
            ending = program.finished() => ending,
            ending = hung => Ok(ending),
        },
    };
    let exit = match &ending {
        Ok(ending) => exit_of(ending, results),
        Err(why) => fail(Exit::Failed, why),
    };
    if let Some(dock) = served.dock() {
        #[cfg(feature = "registry")]
        dock.count_registry_requests(registry.as_ref().map_or(0, |registry| registry.outages().requests()));
        if is_trial {
            results.observed = dock.observed(began, ending.unwrap_or_default());
        }
    }
    stop(served, args, &mut signals, exit, results).await
}

/// Says how the program has ended.
pub(super) fn exit_of(ending: &Ending, results: &mut Results) -> Exit {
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
fn environment(cluster: &Cluster, registry: Option<&Registry>, console: Option<&Console>) -> Environment {
    let brokers = ["KAFKA_BOOTSTRAP_SERVERS", "TRIBUNAL_BOOTSTRAP"].map(|name| (name, cluster.bootstrap()));
    let registry = registry.map(|registry| ("SCHEMA_REGISTRY_URL", registry.url()));
    brokers.into_iter().chain(registry).chain(console.map(|console| ("TRIBUNAL_CONSOLE", console.url()))).collect()
}

/// Waits until the cluster is ready and has its topics.
#[cfg_attr(not(feature = "registry"), expect(unused_variables))]
async fn prepare(
    args: &ServeArgs,
    security: &Security,
    cluster: &Cluster,
    script: Option<&Script>,
) -> Result<Option<Registry>, String> {
    // Its run decides how long it may take, and may have cut it off.
    if args.child.is_some() {
        return Ok(None);
    }
    cluster.ready(READY_WITHIN).await.map_err(|error| error.to_string())?;
    let (_, first) = cluster.addresses().next().ok_or("there is no broker")?;
    if let Some(script) = script {
        let topics: Vec<_> = script.plan.topics.iter().map(creatable_topic).collect();
        create(first, &topics, cluster.voters(), READY_WITHIN).await.map_err(|error| error.to_string())?;
    }
    create_topics(first, &args.create, cluster.voters(), READY_WITHIN).await.map_err(|error| error.to_string())?;
    #[cfg(feature = "registry")]
    if let Some(listen) = args.registry {
        let brokers = cluster.addresses().map(|(_, address)| address.to_string()).collect();
        // A registry that listens on all addresses is reached at the brokers' host, and at its own port.
        let advertised = args.advertised.clone().filter(|_| listen.ip().is_unspecified());
        let advertised = advertised.map(|brokers| super::serve_args::Advertised { port: 0, ..brokers });
        let access = tribunal_registry_server::Access::new(security.acceptor.clone(), args.allow_remote);
        return super::registry::start(access, listen, advertised, brokers, cluster.voters(), READY_WITHIN)
            .await
            .map(Some);
    }
    Ok(None)
}

/// Says in a line that the cluster is ready. With a command, standard output belongs to the command.
fn announce(
    args: &ServeArgs,
    security: &Security,
    cluster: &Cluster,
    registry: Option<&Registry>,
    console: Option<&Console>,
    started: Instant,
) {
    let brokers = cluster.addresses().count();
    let what = if brokers == 1 { "1 broker".to_owned() } else { format!("{brokers} brokers") };
    let took = started.elapsed().as_secs_f64();
    let url = registry.map(|registry| format!(", schema.registry.url={}", registry.url()));
    let url = url.unwrap_or_default();
    let page = console.map(|console| format!(", console={}", console.url())).unwrap_or_default();
    let security = security.summary();
    let line = line_of(format!(
        "ready: {what} in {took:.2} s, bootstrap.servers={}{url}{page}{security}",
        cluster.bootstrap()
    ));
    match args.command.is_empty() && args.observed.is_none() {
        true => print(&line),
        false => eprint!("{line}"),
    }
}

impl Served {
    fn dock(&mut self) -> Option<&mut Dock> {
        if let Served::Docked(dock) = self { Some(dock) } else { None }
    }

    /// Performs the faults, and waits until a broker ends that was not told to. Returns its id and the reason.
    async fn failed(&mut self) -> String {
        match self {
            Served::Docked(dock) => dock.run().await,
            Served::Plain(cluster) => {
                let (broker, reason) = cluster.failed().await;
                format!("broker {broker} has ended: {reason}")
            }
        }
    }
}

/// Ends the cluster. Temporary data is dropped, other data is closed in order. `exit` is the result so far; a broken promise
/// counts more.
async fn stop(served: Served, args: &ServeArgs, signals: &mut Signals, exit: Exit, results: &mut Results) -> Exit {
    let keeps_data = args.data.is_some();
    if keeps_data {
        eprintln!("stopping: logs are closed; Ctrl-C again ends at once");
    }
    let stopped = async {
        match served {
            Served::Docked(dock) => {
                let verdict = dock.close(keeps_data).await;
                (verdict.killed.clone(), Some(verdict))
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
        (killed, verdict) = stopped => {
            let exit = verdict.filter(|verdict| verdict.judged).map_or(exit, |verdict| judge(&verdict, exit, results));
            match killed.is_empty() {
                true => exit,
                false => fail(Exit::Failed, format!("brokers {killed:?} did not end in time: their {unclosed}")),
            }
        }
        () = signals.insists() => fail(Exit::Failed, format!("ended at once: {unclosed}")),
    }
}

/// Says what a scenario has shown. `exit` is the result of everything else.
pub(super) fn judge(verdict: &Verdict, exit: Exit, results: &mut Results) -> Exit {
    let unmet =
        verdict.missing.iter().filter(|_| exit == Exit::AllHeld).map(|what| ("expect".to_owned(), what.clone()));
    results.observed.violations = verdict.violations.iter().cloned().chain(unmet).collect();
    let mut say = |line: String| {
        note(&line);
        results.text += &format!("{line}\n");
    };
    for (property, sentence) in &verdict.violations {
        say(format!("VIOLATION {property}: {sentence}"));
    }
    verdict.missing.iter().for_each(|what| say(format!("MISSING {what}")));
    verdict.unstruck.iter().for_each(|what| say(format!("warning: {what}")));
    verdict.caveat().iter().for_each(|what| say(format!("warning: {what}")));
    let struck = verdict.faults;
    let faults = if struck == 1 { "1 fault".to_owned() } else { format!("{struck} faults") };
    let allowed = if verdict.allowed > 0 { format!(", {} allowed violations", verdict.allowed) } else { String::new() };
    let (word, held, exit) = match exit {
        _ if !verdict.violations.is_empty() => ("FAIL", "a property was violated", Exit::Violation),
        Exit::AllHeld if !verdict.missing.is_empty() => ("FAIL", "the run did not show what it must", Exit::Violation),
        Exit::AllHeld => ("PASS", "every broker property held", exit),
        _ => ("FAIL", "every broker property held, but see the error above", exit),
    };
    let held = if super::worlds::is_real() { held.replace("broker", "checked") } else { held.to_owned() };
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
        None => std::future::pending().await,
    }
}
