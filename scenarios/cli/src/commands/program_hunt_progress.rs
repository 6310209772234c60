//! What a hunt in a program shows while it runs.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget};
use tribunal_program_hunt::Options;
use tribunal_reports::program_hunt::{ConfirmedFailure, ProgramHunt};

use super::args::{MessageFormat, OutputArgs};
use super::output::{one_line, print, print_line};
use super::program_hunt_output::print_finding;
use super::shared_folder::Task;
use super::{json, progress};

/// The progress bar of a hunt, and how much of its record has been printed.
pub(super) struct Progress<'p> {
    options: &'p Options,
    task: Option<&'p Task>,
    bar: ProgressBar,
    is_human: bool,
    is_simulated: bool,
    /// Whether the line about the runs without faults has been printed.
    is_announced: AtomicBool,
    handled_findings: AtomicUsize,
    handled_warnings: AtomicUsize,
    handled_failures: AtomicUsize,
}

impl<'p> Progress<'p> {
    /// Shows an empty bar, unless the output is JSON.
    pub(super) fn new(options: &'p Options, is_simulated: bool, task: Option<&'p Task>, output: OutputArgs) -> Self {
        let is_human = output.message_format == MessageFormat::Human;
        let bar = progress::bar(1, "faults");
        if !is_human {
            bar.set_draw_target(ProgressDrawTarget::hidden());
        }
        bar.enable_steady_tick(Duration::from_millis(500));
        Progress {
            options,
            task,
            bar,
            is_human,
            is_simulated,
            is_announced: AtomicBool::new(false),
            handled_findings: AtomicUsize::new(0),
            handled_warnings: AtomicUsize::new(0),
            handled_failures: AtomicUsize::new(0),
        }
    }

    /// Moves the bar, and prints what is new in the record. `waiting` is the number of schedules that have not been tried.
    pub(super) fn update(&self, record: &ProgramHunt, waiting: usize, activity: &str) {
        self.share_with_other_tasks(record);
        self.bar.set_length((record.attempts.len() + waiting) as u64);
        self.bar.set_position(record.attempts.len() as u64);
        self.bar.set_message(one_line(activity));
        if self.is_human {
            self.announce_once(record, waiting);
            for warning in take_new(&record.warnings, &self.handled_warnings) {
                self.bar.suspend(|| print_line(format!("warning: {warning}")));
            }
            for failure in take_new(&record.seen, &self.handled_failures) {
                self.bar.suspend(|| print_line(format!("a trial has failed: {failure}")));
            }
        }
        for found in take_new(&record.findings, &self.handled_findings) {
            if !self.is_held_back(found) {
                self.bar.suspend(|| self.show(found));
            }
        }
    }

    /// Removes the bar.
    pub(super) fn clear(&self) {
        self.bar.finish_and_clear();
    }

    /// Prints the findings that have waited for the end of the hunt.
    pub(super) fn show_held_back(&self, record: &ProgramHunt) {
        record.findings.iter().filter(|found| self.is_held_back(found)).for_each(|found| self.show(found));
    }

    /// Saves the record of a task that has results, and tells its hunt what the other tasks have found.
    fn share_with_other_tasks(&self, record: &ProgramHunt) {
        let Some(task) = self.task else { return };
        if record.attempts.is_empty() && record.findings.is_empty() {
            return;
        }
        let save = |file: &Path| {
            let mut record = record.clone();
            record.wall_s = task.started.elapsed().as_secs_f64();
            record.write(file)
        };
        if let Some(others) = task.share(record.findings.len(), save) {
            tribunal_host::lock(&self.options.found_elsewhere).extend(others.signatures);
        }
    }

    /// Says that the program passes without faults, as soon as the record has the requests of such a run.
    fn announce_once(&self, record: &ProgramHunt, faults: usize) {
        if record.traffic.is_empty() || self.is_announced.swap(true, Ordering::Relaxed) {
            return;
        }
        let requests: usize = record.traffic.iter().map(|(_, count)| count).sum();
        let seconds = record.healthy_s;
        let unit = if self.is_simulated { "simulated s" } else { "s" };
        let mut line = format!(
            "passes without faults in {seconds:.1} {unit} with {requests} requests; trying {faults} single faults"
        );
        if !self.options.single_faults {
            line += &format!(", and combinations from seed {:#x}", self.options.seeds.start);
        }
        self.bar.suspend(|| print(&format!("{line}\n")));
    }

    /// Whether a finding is printed only at the end. A silent loss comes first, and may be found last.
    fn is_held_back(&self, found: &ConfirmedFailure) -> bool {
        self.options.counts_records() && !found.is_silent_loss()
    }

    fn show(&self, found: &ConfirmedFailure) {
        if self.is_human {
            print_finding(found);
        } else {
            json::print(&json::Tagged { r#type: "finding", value: found });
        }
    }
}

/// The items after the first `handled` ones. All items count as handled from now on.
fn take_new<'i, T>(items: &'i [T], handled: &AtomicUsize) -> &'i [T] {
    items.get(handled.swap(items.len(), Ordering::Relaxed)..).unwrap_or_default()
}
