//! The progress of long work, on standard error. Where no bar is drawn, as in a pipe or a CI log, a line takes its place.

use std::io::{IsTerminal, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle, WeakProgressBar};
use tribunal_reports::secrets::mask_document;

use super::output::one_line;

const INTERVAL: Duration = Duration::from_secs(10);

struct State {
    /// The innermost work is last.
    bars: Vec<WeakProgressBar>,
    /// What the command does while it has no bar.
    stage: String,
    /// Whether a run has printed its own progress in this interval.
    has_printed: bool,
    is_stopped: bool,
}

fn state() -> MutexGuard<'static, State> {
    static STATE: Mutex<State> =
        Mutex::new(State { bars: Vec::new(), stage: String::new(), has_printed: false, is_stopped: false });
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Prints a line in every interval, until the process ends.
pub(super) fn start() {
    let started = Instant::now();
    let watch = move || loop {
        std::thread::sleep(INTERVAL);
        if let Some(text) = state().due() {
            write(&format!("progress after {} s: {text}", started.elapsed().as_secs()));
        }
    };
    // The command works without the thread too.
    drop(std::thread::Builder::new().spawn(watch));
}

/// Ends the lines, for a command that goes on to wait for its user.
pub(super) fn stop() {
    state().is_stopped = true;
}

/// Removes the bars, whose work has ended.
pub(super) fn clear() {
    state().bars.iter().filter_map(WeakProgressBar::upgrade).for_each(|bar| bar.finish_and_clear());
}

/// Says what a command without a bar is doing.
pub(super) fn stage(text: String) {
    state().stage = text;
}

/// A bar that counts `length` things of a `unit`.
pub(super) fn bar(length: u64, unit: &'static str) -> ProgressBar {
    watched(ProgressBar::new(length).with_prefix(unit), "{bar:30} {pos}/{len} {prefix}  {elapsed}  {wide_msg}")
}

/// A bar for work of unknown length, which shows only its message.
pub(super) fn spinner() -> ProgressBar {
    watched(ProgressBar::new_spinner(), "{spinner} {elapsed} {wide_msg}")
}

fn watched(bar: ProgressBar, template: &str) -> ProgressBar {
    state().bars.push(bar.downgrade());
    bar.with_style(ProgressStyle::with_template(template).expect("the template is valid"))
        .with_finish(ProgressFinish::AndClear)
}

/// Prints how far a long run is.
pub(super) fn line(text: &str) {
    state().has_printed = true;
    write(text);
}

fn write(text: &str) {
    // On a terminal the line replaces the bar, which is drawn again below it. A closed pipe is no failure.
    let clear = if std::io::stderr().is_terminal() { "\r\x1b[K" } else { "" };
    let _ = std::io::stderr().write_all(format!("{clear}{}\n", mask_document(&one_line(text))).as_bytes());
}

impl State {
    /// The line of this interval, unless the user sees the progress already.
    fn due(&mut self) -> Option<String> {
        self.bars.retain(|bar| bar.upgrade().is_some_and(|bar| !bar.is_finished()));
        let mut parts = vec![self.stage.clone()];
        if let Some(bar) = self.bars.last().and_then(WeakProgressBar::upgrade) {
            if !bar.is_hidden() {
                bar.tick();
                return None;
            }
            parts.extend(bar.length().map(|length| format!("{} of {length} {}", bar.position(), bar.prefix())));
            parts.push(bar.message());
        }
        parts.retain(|part| !part.is_empty());
        let is_due = !std::mem::take(&mut self.has_printed) && !self.is_stopped;
        is_due.then(|| if parts.is_empty() { "still running".to_owned() } else { parts.join(", ") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_describes_the_innermost_unfinished_work() {
        let (outer, inner) =
            (ProgressBar::hidden().with_prefix("runs"), ProgressBar::hidden().with_message("shrinking"));
        outer.set_length(9);
        outer.inc(2);
        let bars = vec![outer.downgrade(), inner.downgrade()];
        let mut state = State { bars, stage: String::new(), has_printed: true, is_stopped: false };
        assert_eq!(state.due(), None);
        assert_eq!(state.due().unwrap(), "shrinking");
        inner.finish();
        assert_eq!(state.due().unwrap(), "2 of 9 runs");
        drop(outer);
        assert_eq!(state.due().unwrap(), "still running");
    }
}
