//! What Ctrl-C and SIGTERM do to each command. `interrupt.rs` has the state that commands ask for.

use std::io::{self, IsTerminal};
use std::sync::atomic::Ordering;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tribunal_hosts::process::Reaper;

use super::args::{MachineArgs, MessageFormat, OutputArgs};
use super::command::Command;
use super::interrupt::{INTERRUPTED, IS_PREPARING, ONE_PRESS, Signals, conclude, say};
use super::{Exit, json};

/// The exit code by which shells report a process that Ctrl-C has ended.
const KILLED: i32 = 130;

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
            Command::Serve(args) if !is_simulated || args.is_trial() => None,
            _ => Some(Response::EndRuns),
        }
    }
}

/// Handles the signals from now on. `is_simulated` stands for `--deterministic`.
pub(super) fn catch(command: &Command, is_simulated: bool, output: OutputArgs) {
    let Some(response) = Response::of(command, is_simulated) else { return };
    let files_for_ci = command.files_for_ci().map(|(name, machines)| (name, machines.clone()));
    // Without a handler, a signal ends the process at once. That is no reason not to begin.
    _ = Handler { response, files_for_ci, output }.spawn();
}

/// What the thread that waits for signals knows of the command.
struct Handler {
    response: Response,
    /// The name of the command with its `--junit` and `--github`, if it has those flags.
    files_for_ci: Option<(&'static str, MachineArgs)>,
    output: OutputArgs,
}

impl Handler {
    /// Begins to listen for signals, and waits for them on a thread of its own.
    fn spawn(self) -> io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let context = runtime.enter();
        // Under `nohup` the output is no terminal, and the signal must stay ignored.
        let hangup = io::stderr().is_terminal().then(|| signal(SignalKind::hangup())).transpose()?;
        let signals = Signals::new()?;
        drop(context);
        std::thread::Builder::new().spawn(move || runtime.block_on(self.watch(signals, hangup)))?;
        Ok(())
    }

    /// Responds to the first signal, and ends the process at a second Ctrl-C, unless the command must end its trials first.
    async fn watch(self, mut signals: Signals, mut hangup: Option<Signal>) {
        tokio::select! {
            _ = signals.next() => {}
            Some(()) = async { hangup.as_mut()?.recv().await } => {}
        }
        self.respond();
        let may_end_at_once = self.response != Response::EndTrials;
        let remind = async {
            tokio::time::sleep(2 * ONE_PRESS).await;
            let again = if may_end_at_once { "; Ctrl-C again ends at once" } else { "" };
            say(&format!("stopping: the results are being saved{again}"));
            std::future::pending().await
        };
        tokio::select! {
            () = signals.insists(), if may_end_at_once => {}
            () = remind => {}
        }
        say("interrupted again: not all results are saved");
        end_process(KILLED)
    }

    /// Does what the first signal asks for. A command that has no results to save is ended here.
    fn respond(&self) {
        // Programs take the last line for the result, so this one comes before it.
        if self.output.message_format == MessageFormat::Json {
            json::print(&serde_json::json!({ "type": "interrupted" }));
        }
        INTERRUPTED.store(true, Ordering::Relaxed);
        if self.response == Response::Exit {
            self.report_interruption();
            end_process(Exit::Inconclusive as i32)
        }
        if IS_PREPARING.load(Ordering::Relaxed) {
            self.report_interruption();
            // Children are not killed: an installation has one that outlives us, to stop the installer and remove its files.
            std::process::exit(Exit::Inconclusive as i32)
        }
        if self.response == Response::EndRuns {
            tribunal_world::run::interrupt();
        }
    }

    fn report_interruption(&self) {
        if let Some((name, machines)) = &self.files_for_ci {
            machines.finish(name, Vec::new(), Exit::Inconclusive, self.output);
        }
        conclude();
    }
}

fn end_process(code: i32) -> ! {
    // Dropping it kills the child processes.
    drop(Reaper::install(false));
    std::process::exit(code)
}
