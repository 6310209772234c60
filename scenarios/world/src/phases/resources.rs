//! Ends a run that is cancelled, or for which memory or disk space does not suffice.

use std::path::Path;

use tribunal_common::ObsKind;
use tribunal_contract::Span;

use super::Run;
use crate::recording::background::Writer;
use crate::recording::spool::{LONG_RUN, size_of_all_files};
use crate::trial::cancel::cancellation;
use crate::trial::forecast::{Needs, Sample};
use crate::trial::monitor::{DiskSpace, Reading, refusal};

/// The size of a brief folder with its report, in bytes: a fixed part, and one for each replica.
const BRIEF_FOLDER: u64 = 3 << 20;
const BRIEF_FOLDER_PER_REPLICA: u64 = 8 << 10;

impl Run<'_> {
    /// Ends the run early if it is cancelled, and returns whether it is.
    pub(super) fn ends_if_cancelled(&mut self) -> bool {
        let Some(why) = cancellation() else { return false };
        if self.limit.is_none() {
            self.end_now(Some(why.to_owned()));
            self.end_serving();
        }
        true
    }

    /// Ends a run in its warm-up if it is cancelled, or if its plan cannot fit. Returns whether the run has ended.
    pub(super) fn ends_in_warm_up(&mut self) -> bool {
        if self.ends_if_cancelled() {
            return true;
        }
        if !self.is_only_kernel() {
            return false;
        }
        let reading = self.reading(Span::ZERO);
        if let Some(sample) = self.monitor.as_mut().and_then(|monitor| monitor.sample(&reading))
            && let Some(why) = self.consult_forecast(&reading, sample)
        {
            self.end_now(Some(why));
        }
        self.monitor.is_none() && self.limit.is_some()
    }

    /// Reports progress, and ends the run before memory or disk space runs out.
    pub(super) fn watch_resources(&mut self) {
        if self.ends_if_cancelled() || self.monitor.is_none() {
            return;
        }
        let limit = self.exceeded_limit();
        // A failed write is reported as an error when the folder is completed.
        if limit.is_some() || self.output.writer.as_ref().is_some_and(Writer::has_failed) {
            self.end_now(limit);
        }
    }

    /// Gives the run an early end at the present time, and stops watching it.
    fn end_now(&mut self, limit: Option<String>) {
        self.limit = limit;
        self.until = Some(self.kernel.now().since(self.zero));
        self.monitor = None;
    }

    /// The limit that the run has exceeded, or will exceed before its end.
    fn exceeded_limit(&mut self) -> Option<String> {
        let reading = self.reading(self.kernel.now().since(self.zero));
        let monitor = self.monitor.as_mut()?;
        let sample = monitor.sample(&reading)?;
        if let Some(exceeded) = monitor.look(self.plan, sample) {
            return Some(exceeded);
        }
        // What programs and other simulators will do is not in the plan.
        if self.is_only_kernel() { self.consult_forecast(&reading, sample) } else { None }
    }

    fn reading(&self, at: Span) -> Reading {
        let tallies = &self.kernel.observer().tallies;
        let removals = tallies.reached.count(ObsKind::LogStartMoved) + tallies.reached.count(ObsKind::LogCleaned);
        Reading {
            at,
            events: self.size(),
            operations: tallies.operations,
            has_removed: removals > 0,
            keeps_all_events: self.size() <= LONG_RUN,
        }
    }

    /// Tells the user what the whole run will need, when that is due. Returns why the run must end, if it cannot fit.
    fn consult_forecast(&mut self, reading: &Reading, sample: Sample) -> Option<String> {
        let end = self.planned_length();
        let needs = self.monitor.as_mut()?.forecast(self.plan, end, reading, sample)?;
        let disk = self.disk_space(needs);
        self.monitor.as_mut()?.announce(self.plan, needs, &disk);
        refusal(needs, &disk, sample.wall)
    }

    /// The space that the folder of a run with these needs will take, and the space that it can have.
    fn disk_space(&self, needs: Needs) -> DiskSpace {
        let Some(folder) = &self.output.folder else { return DiskSpace { needed: 0, free: None } };
        let is_brief =
            if self.output.has_spilled { self.output.operations.is_some() } else { self.gets_brief_folder(folder) };
        if is_brief {
            let needed = BRIEF_FOLDER + BRIEF_FOLDER_PER_REPLICA * self.plan.replicas();
            return DiskSpace { needed, free: free_space(folder.path()) };
        }
        let written = size_of_all_files(self.size());
        let free = free_space(folder.path()).map(|free| free.saturating_add(written));
        DiskSpace { needed: size_of_all_files(needs.events), free }
    }
}

/// The bytes that can still be written into a folder. `None` if the system does not say.
#[cfg(unix)]
fn free_space(folder: &Path) -> Option<u64> {
    let system = rustix::fs::statvfs(folder).ok()?;
    // A file system that reports no size has no limit.
    (system.f_blocks > 0).then(|| system.f_bavail.saturating_mul(system.f_frsize))
}

#[cfg(not(unix))]
fn free_space(_: &Path) -> Option<u64> {
    None
}
