//! The cluster of `tribunal serve` from its start to its end.

use std::ffi::OsString;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use tokio::process::{Child, Command};
use tribunal_live::{Console, Dock, Judges, Script, Verdict};
use tribunal_server::admin::{create, create_topics};
use tribunal_server::{Cluster, ClusterConfig};
use tribunal_world::creatable_topic;

use super::serve::{Signals, fail};
use super::serve_args::ServeArgs;
use super::{Exit, print};

/// The time in which the brokers must find each other. With several processes, the others may be started by hand.
const READY_WITHIN: Duration = Duration::from_secs(30);
/// The time that the command has to end after a signal, before it is killed.
const LAST_WORDS: Duration = Duration::from_secs(5);

/// A cluster that is ready.
enum Served {
    /// Under a scenario.
    Docked(Box<Dock>),
    /// On its own.
    Plain(Cluster),
}

/// The reason to stop.
enum Ended {
    Broker(String),
    Command(std::io::Result<ExitStatus>),
    Registry(String),
    /// A signal, and whether the command has to be told of it.
    Signal(bool),
}

/// Starts the brokers, and serves until a signal, the end of the command, or a failure. `text` gets the verdict.
pub(super) async fn run(
    args: &ServeArgs,
    mut config: ClusterConfig,
    script: Option<Script>,
    started: Instant,
    text: &mut String,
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
    config.witness = witness;
    let cluster = match Cluster::start(config) {
        Ok(cluster) => cluster,
        Err(error) => return fail(Exit::Failed, error),
    };
    let ready = tokio::select! {
        ready = prepare(args, &cluster, script.as_ref()) => ready,
        _ = signals.next() => Err("stopped before it was ready".to_owned()),
    };
    let registry = match ready {
        Ok(registry) => registry,
        Err(error) => {
            let exit = fail(Exit::Failed, error);
            return stop(Served::Plain(cluster), args, &mut signals, exit, text).await;
        }
    };
    let console = match args.console {
        None => None,
        Some(listen) => match Console::bind(listen).await {
            Ok(console) => Some(console),
            Err(error) => {
                let exit =
                    fail(Exit::Failed, format!("the console cannot listen on {listen}: {error}; choose another"));
                return stop(Served::Plain(cluster), args, &mut signals, exit, text).await;
            }
        },
    };
    announce(args, &cluster, registry.as_ref(), console.as_ref(), started);
    let bootstrap = cluster.bootstrap();
    let mut served = match (judges, &script) {
        (Some(judges), Some(script)) => {
            script.left_out.iter().for_each(|what| eprintln!("left out: {what}"));
            let mut dock = Dock::open(cluster, judges, script, |line| eprintln!("{line}"));
            if let Some(console) = console {
                dock.serve(console);
            }
            Served::Docked(Box::new(dock))
        }
        _ => Served::Plain(cluster),
    };
    let mut command = match spawn(&args.command, &bootstrap) {
        Ok(command) => command,
        Err(why) => {
            let exit = fail(Exit::Usage, why);
            return stop(served, args, &mut signals, exit, text).await;
        }
    };
    let ended = tokio::select! {
        told = signals.next() => Ended::Signal(told),
        why = failed(registry.as_ref()) => Ended::Registry(why),
        why = served.failed() => Ended::Broker(why),
        status = finished(command.as_mut()) => Ended::Command(status),
    };
    let exit = match ended {
        Ended::Broker(why) => fail(Exit::Failed, why),
        Ended::Command(status) => result(status),
        Ended::Registry(why) => fail(Exit::Failed, format!("the registry has ended: {why}")),
        Ended::Signal(tell) => match &mut command {
            Some(command) => end(command, tell).await,
            None => Exit::AllHeld,
        },
    };
    // A command that still runs is killed when it is dropped.
    drop(command);
    stop(served, args, &mut signals, exit, text).await
}

/// Lets the command end after a signal. Ctrl-C has reached it too, SIGTERM has to be passed on.
async fn end(command: &mut Child, tell: bool) -> Exit {
    let id = command.id().and_then(|id| rustix::process::Pid::from_raw(id.try_into().ok()?));
    if let Some(id) = id.filter(|_| tell) {
        // A command that has ended meanwhile needs no signal.
        let _ = rustix::process::kill_process(id, rustix::process::Signal::TERM);
    }
    match tokio::time::timeout(LAST_WORDS, command.wait()).await {
        Ok(status) => result(status),
        Err(_) => fail(Exit::CommandFailed, format!("the command did not end within {LAST_WORDS:?} and was killed")),
    }
}

/// What the end of the command means.
fn result(status: std::io::Result<ExitStatus>) -> Exit {
    match status {
        Ok(status) if status.success() => Exit::AllHeld,
        Ok(status) => fail(Exit::CommandFailed, format!("the command has failed: {status}")),
        Err(error) => fail(Exit::Failed, format!("cannot wait for the command: {error}")),
    }
}

/// Waits until the cluster is ready and has its topics.
async fn prepare(args: &ServeArgs, cluster: &Cluster, script: Option<&Script>) -> Result<Option<Registry>, String> {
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
        return super::registry::start(listen, advertised, brokers, cluster.voters(), READY_WITHIN).await.map(Some);
    }
    Ok(None)
}

/// Says in a line that the cluster is ready. With a command, standard output belongs to the command.
fn announce(
    args: &ServeArgs,
    cluster: &Cluster,
    registry: Option<&Registry>,
    console: Option<&Console>,
    started: Instant,
) {
    let brokers = cluster.addresses().count();
    let what = if brokers == 1 { "1 broker".to_owned() } else { format!("{brokers} brokers") };
    let took = started.elapsed().as_secs_f64();
    let url = registry.map(|registry| format!(", schema.registry.url=http://{}", registry.address()));
    let url = url.unwrap_or_default();
    let page = console.map(|console| format!(", console={}", console.url())).unwrap_or_default();
    let line = format!("ready: {what} in {took:.2} s, bootstrap.servers={}{url}{page}\n", cluster.bootstrap());
    match args.command.is_empty() {
        true => print(&line),
        false => eprint!("{line}"),
    }
}

/// Starts the command, if there is one.
fn spawn(command: &[OsString], bootstrap: &str) -> Result<Option<Child>, String> {
    let [program, arguments @ ..] = command else { return Ok(None) };
    let mut command = Command::new(program);
    command.args(arguments).env("KAFKA_BOOTSTRAP_SERVERS", bootstrap).env("TRIBUNAL_BOOTSTRAP", bootstrap);
    let child = command.kill_on_drop(true).spawn();
    child.map(Some).map_err(|error| format!("cannot run {}: {error}", program.display()))
}

async fn finished(command: Option<&mut Child>) -> std::io::Result<ExitStatus> {
    match command {
        Some(command) => command.wait().await,
        None => std::future::pending().await,
    }
}

impl Served {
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
async fn stop(served: Served, args: &ServeArgs, signals: &mut Signals, exit: Exit, text: &mut String) -> Exit {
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
            let exit = verdict.filter(|verdict| verdict.judged).map_or(exit, |verdict| judge(&verdict, exit, text));
            match killed.is_empty() {
                true => exit,
                false => fail(Exit::Failed, format!("brokers {killed:?} did not end in time: their {unclosed}")),
            }
        }
        () = signals.insists() => fail(Exit::Failed, format!("ended at once: {unclosed}")),
    }
}

/// Says what a scenario has shown. `exit` is the result of everything else.
fn judge(verdict: &Verdict, exit: Exit, text: &mut String) -> Exit {
    let mut say = |line: String| *text += &format!("{line}\n");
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
        _ if !verdict.violations.is_empty() => ("FAIL", "a promise of the brokers broke", Exit::Violation),
        Exit::AllHeld if !verdict.missing.is_empty() => ("FAIL", "the run did not show what it must", Exit::Violation),
        Exit::AllHeld => ("PASS", "every promise of the brokers held", exit),
        _ => ("FAIL", "every promise of the brokers held, but see the error above", exit),
    };
    say(format!("{word} {faults}, {held}{allowed}"));
    eprint!("{text}");
    exit
}

#[cfg(feature = "registry")]
type Registry = tribunal_registry_server::Running;

/// The place of a registry in a build without one.
#[cfg(not(feature = "registry"))]
enum Registry {}

#[cfg(not(feature = "registry"))]
impl Registry {
    fn address(&self) -> std::net::SocketAddr {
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
