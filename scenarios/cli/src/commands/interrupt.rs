//! Ctrl-C and SIGTERM, for every command.
//!
//! The first signal ends the runs and searches that are under way. The command then reports what it has as it always does,
//! [`conclude`] says that it was interrupted, and [`exit`] keeps it from passing. A second Ctrl-C ends the process at once.

use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tokio::signal::unix::{SignalKind, signal};
use tribunal_hosts::process::Reaper;

use super::args::{Command, MessageFormat, OutputArgs};
use super::hunt_args::MachineArgs;
use super::{Exit, json};

/// A second signal within this time counts as the same press, because terminals, npm and `timeout` send signals twice.
const ONE_PRESS: Duration = Duration::from_secs(1);

/// The exit code by which shells report a process that Ctrl-C has ended.
const KILLED: i32 = 130;

/// Set by the first signal.
pub(super) static INTERRUPTED: AtomicBool = AtomicBool::new(false);
/// Whether the command is in work that cannot be ended early, and has no result yet.
static IS_PREPARING: AtomicBool = AtomicBool::new(false);

/// What the first signal does.
#[derive(Clone, Copy, PartialEq)]
enum Response {
    /// It ends the process, which has printed each of its results already.
    Exit,
    /// It ends the runs and searches of this process.
    EndRuns,
    /// The command ends its child processes itself, and no further signal keeps it from that.
    EndTrials,
}

impl Response {
    /// `None` for a server, whose usual end is a signal, and for a trial, which its hunt ends.
    fn of(command: &Command, is_simulated: bool) -> Option<Response> {
        match command {
            Command::Bench(_) => Some(Response::Exit),
            Command::Check(args) if args.explore.is_some() => None,
            Command::Hunt(args) if args.program.is_given() => Some(Response::EndTrials),
            #[cfg(feature = "registry")]
            Command::Registry(_) => None,
            Command::Serve(args) if !is_simulated || args.observed.is_some() => None,
            _ => Some(Response::EndRuns),
        }
    }
}

/// Whether a signal has come.
pub(super) fn has_come() -> bool {
    INTERRUPTED.load(Ordering::Relaxed)
}

/// Handles the signals from now on. `is_simulated` stands for `--deterministic`.
pub(super) fn catch(command: &Command, is_simulated: bool, output: OutputArgs) {
    let Some(response) = Response::of(command, is_simulated) else { return };
    let files = command.files_for_ci().map(|(name, machines)| (name, machines.clone()));
    let listen = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (mut signals, mut hangup) = runtime.block_on(async {
            // Under `nohup` the output is no terminal, and the signal must stay ignored.
            let hangup = std::io::stderr().is_terminal().then(|| signal(SignalKind::hangup())).transpose()?;
            Ok::<_, std::io::Error>((Signals::new()?, hangup))
        })?;
        let watch = async move {
            tokio::select! {
                _ = signals.next() => {}
                Some(()) = async { hangup.as_mut()?.recv().await } => {}
            }
            respond(response, files, output);
            let remind = async {
                tokio::time::sleep(2 * ONE_PRESS).await;
                let again = if response == Response::EndTrials { "" } else { "; Ctrl-C again ends at once" };
                say(&format!("stopping: the results are being saved{again}"));
                std::future::pending().await
            };
            tokio::select! {
                () = signals.insists(), if response != Response::EndTrials => {}
                () = remind => {}
            }
            say("interrupted again: not all results are saved");
            end_process(KILLED)
        };
        std::thread::Builder::new().spawn(move || runtime.block_on(watch))
    };
    // Without a handler, a signal ends the process at once. That is no reason not to begin.
    drop(listen());
}

fn respond(response: Response, files: Option<(&'static str, MachineArgs)>, output: OutputArgs) {
    // Programs take the last line for the result, so this one comes before it.
    if output.message_format == MessageFormat::Json {
        json::print(&serde_json::json!({ "type": "interrupted" }));
    }
    INTERRUPTED.store(true, Ordering::Relaxed);
    if response == Response::Exit || IS_PREPARING.load(Ordering::Relaxed) {
        files.iter().for_each(|(name, machines)| _ = machines.finish(name, Vec::new(), Exit::Inconclusive, output));
        conclude();
        if response != Response::Exit {
            // An installation has a process that outlives ours, to stop the installer and remove its files.
            std::process::exit(Exit::Inconclusive as i32)
        }
        end_process(Exit::Inconclusive as i32)
    } else if response == Response::EndRuns {
        tribunal_world::run::interrupt();
    }
}

fn end_process(code: i32) -> ! {
    // Dropping it kills the child processes.
    drop(Reaper::install(false));
    std::process::exit(code)
}

/// Does work before the first result, such as a download. A signal during it ends the process.
pub(super) fn preparing<T>(work: impl FnOnce() -> T) -> T {
    let outer = IS_PREPARING.swap(true, Ordering::Relaxed);
    let result = work();
    IS_PREPARING.store(outer, Ordering::Relaxed);
    result
}

/// The exit code of a command that has come to `exit`. After a signal only what it has found counts.
pub(super) fn exit(exit: Exit) -> Exit {
    match exit {
        Exit::AllHeld | Exit::Failed | Exit::NothingSelected if has_come() => Exit::Inconclusive,
        exit => exit,
    }
}

/// Says so at the end of a command that was interrupted.
pub(super) fn conclude() {
    if has_come() {
        say("interrupted: the results are incomplete");
    }
}

/// A closed terminal is no failure.
fn say(line: &str) {
    _ = writeln!(std::io::stderr(), "{line}");
}

/// The signals Ctrl-C and SIGTERM.
pub(super) struct Signals {
    interrupt: tokio::signal::unix::Signal,
    terminate: tokio::signal::unix::Signal,
}

impl Signals {
    pub(super) fn new() -> std::io::Result<Signals> {
        Ok(Signals { interrupt: signal(SignalKind::interrupt())?, terminate: signal(SignalKind::terminate())? })
    }

    /// Waits for a signal. Returns whether it is SIGTERM, which a terminal does not send to the command too.
    pub(super) async fn next(&mut self) -> bool {
        tokio::select! {
            _ = self.interrupt.recv() => false,
            _ = self.terminate.recv() => true,
        }
    }

    /// Waits for a second Ctrl-C. SIGTERM never counts as one, because programs that send it twice do not intend to
    /// lose data.
    pub(super) async fn insists(&mut self) {
        let first = Instant::now();
        loop {
            let _ = self.interrupt.recv().await;
            if first.elapsed() >= ONE_PRESS {
                return;
            }
        }
    }
}
