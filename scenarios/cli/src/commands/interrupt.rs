//! Ctrl-C and SIGTERM, for every command.
//!
//! The first signal ends the runs and searches that are under way. The command then reports what it has as it always does,
//! [`conclude`] says that it was interrupted, and [`exit`] keeps it from passing. A second Ctrl-C ends the process at once.

use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tokio::signal::unix::{SignalKind, signal};

use super::Exit;

/// A second signal within this time counts as the same press, because terminals, npm and `timeout` send signals twice.
pub(super) const ONE_PRESS: Duration = Duration::from_secs(1);

/// Set by the first signal.
pub(super) static INTERRUPTED: AtomicBool = AtomicBool::new(false);
/// Whether the command is in work that cannot be ended early, and has no result yet.
pub(super) static IS_PREPARING: AtomicBool = AtomicBool::new(false);

/// Whether a signal has come.
pub(super) fn has_come() -> bool {
    INTERRUPTED.load(Ordering::Relaxed)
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
pub(super) fn say(line: &str) {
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
