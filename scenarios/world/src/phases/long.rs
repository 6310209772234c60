//! Keeps the record of a long run out of memory.

use tribunal_contract::{Span, Time};
use tribunal_model::WaitLog;
use tribunal_reports::{FaultTimes, Outline, RunFolder};
use tribunal_sim::Ran;

use super::Run;
use crate::ids::ADMIN;
use crate::kernel::recorded;
use crate::recording::background::Writer;
use crate::recording::brief::{Brief, Progress};
use crate::recording::operations::Pairing;
use crate::recording::part::Destination;
use crate::recording::records::seconds;
use crate::recording::spool::{LONG_RUN, MAX_EXPLAINED, Spool, wants_plain_files};
use crate::trial::load::Load;

/// A run that will have more events or observations gets a brief folder.
const MOST_WITH_ALL_FILES: u64 = 2_000_000;
/// A run with more replicas gets a brief folder as soon as it is long.
const MOST_REPLICAS_WITH_ALL_FILES: u64 = 500;
/// About the fewest observations that a record causes.
const OBSERVATIONS_OF_A_RECORD: u64 = 5;
/// The usual time that a run takes after its workload, for healing and the final reads.
const ENDING: Span = Span::from_secs(5);
/// The number of events and changes of replicas from which a part is worth handing over.
const LEAST_OF_A_PART: usize = 20_000;

impl Run<'_> {
    /// Moves what was recorded into the folder, or drops it if only an explanation needs it and the run is too long for one.
    pub(super) fn spill(&mut self) {
        let limit = if self.output.folder.is_some() { LONG_RUN } else { MAX_EXPLAINED };
        let is_embedded = self.hub.is_some() && self.serving().is_none();
        if self.size() <= limit || self.kernel.trace().is_none() || is_embedded {
            return;
        }
        if !self.output.has_spilled {
            self.output.has_spilled = true;
            self.output.writer = self.output.folder.clone().map(|folder| self.open_writer(folder));
        }
        if self.output.writer.is_none() {
            recorded::forget(&mut self.kernel);
        } else if recorded::length(&self.kernel) >= LEAST_OF_A_PART {
            let progress = self.progress(None);
            self.hand_over(progress);
        }
    }

    /// Decides whether the folder of a run that has turned out to be long is brief, and opens its writer.
    fn open_writer(&mut self, folder: RunFolder) -> Writer {
        if !self.is_only_kernel() {
            // Other simulators forbid threads, or take over the signals of the process.
            return Writer::direct(Spool::new(&folder).map(|spool| Destination::AllFiles(Box::new(spool))));
        }
        if !self.gets_brief_folder(&folder) {
            return Writer::in_background(move || Ok(Destination::AllFiles(Box::new(Spool::new(&folder)?))));
        }
        recorded::keep_outline(&mut self.kernel);
        self.output.operations = Some(Pairing::default());
        let members: usize = self.nodes.groups.iter().map(|(_, members)| members.len()).sum();
        let outline = Outline {
            available_within_s: self.plan.expect.objectives.available_within().as_secs_f64(),
            zero_ns: self.zero.0,
            length_s: (self.planned_length() + ENDING).as_secs_f64(),
            clients: self.nodes.producers.len() + self.nodes.consumers.len() + members,
        };
        Writer::in_background(move || Ok(Destination::Brief(Box::new(Brief::new(&folder, outline)))))
    }

    /// Whether neither a program nor another simulator takes part in the run.
    pub(super) fn is_only_kernel(&self) -> bool {
        self.hub.is_none() && self.program.is_none() && self.attachment().is_none()
    }

    /// Whether the folder of a long run on the kernel alone becomes brief.
    pub(super) fn gets_brief_folder(&self, folder: &RunFolder) -> bool {
        // No command can repeat a run with the applications of a test.
        let may_be_brief = folder.may_be_brief() && self.test.apps.is_empty() && !wants_plain_files();
        may_be_brief && self.is_too_large_for_all_files()
    }

    /// The time from the workload's zero to its planned end, or to the early end of the run.
    pub(super) fn planned_length(&self) -> Span {
        self.until.map_or(self.plan.duration, |until| until.min(self.plan.duration))
    }

    /// Whether the cluster is large, or the run will have too many events: by its pace so far, or by its planned records.
    fn is_too_large_for_all_files(&self) -> bool {
        let planned_end = self.zero + self.planned_length();
        let growth = planned_end.0 as f64 / self.kernel.now().0.max(1) as f64;
        let by_pace = (self.size() as f64 * growth) as u64;
        let records = Load::of(self.plan).between(Span::ZERO, self.plan.duration).records as u64;
        let by_records = records.saturating_mul(OBSERVATIONS_OF_A_RECORD);
        self.plan.replicas() > MOST_REPLICAS_WITH_ALL_FILES || by_pace.max(by_records) > MOST_WITH_ALL_FILES
    }

    /// Gives the writer what the run has recorded since the part before.
    pub(super) fn hand_over(&mut self, progress: Progress) {
        // The run itself names some topics only at its end.
        let mut names = self.names.clone();
        for topic in self.newest_image().into_iter().flat_map(|image| image.topics()) {
            names.topic(topic.id, &topic.name);
        }
        let part = recorded::take_part(&mut self.kernel, progress, names, self.zero);
        if let Some(writer) = &mut self.output.writer {
            writer.add(part);
        }
    }

    /// What the faults and the clients have done since the part before. Empty unless the folder is brief.
    /// `final_waits` is the whole log of waits if the run has ended.
    pub(super) fn progress(&mut self, final_waits: Option<&WaitLog>) -> Progress {
        let Some(mut pairing) = self.output.operations.take() else { return Progress::default() };
        let new_entries = self.kernel.observer_mut().checks.history.take_new();
        let now = self.kernel.now();
        let observer = self.kernel.observer();
        let objectives = observer.checks.objectives.as_ref();
        let unmeasured = WaitLog::default();
        let waits = final_waits.or(objectives.map(|objectives| objectives.log_so_far())).unwrap_or(&unmeasured);
        let group_starts = objectives.map_or(&waits.group_starts, |objectives| objectives.group_starts());

        let history = &observer.checks.history;
        let helpers = [ADMIN, self.nodes.prober, self.nodes.auditor];
        for op in new_entries.iter().filter(|op| !helpers.contains(&op.node)) {
            pairing.add(op, |place| history.partition(place), waits);
        }
        match final_waits {
            Some(_) => pairing.finish(waits, &observer.clients.ends),
            None => pairing.end_poll(),
        }
        let progress = Progress {
            now,
            faults: self.fault_times(),
            first_violation: observer.failures.violations.first().map(|violation| violation.at),
            group_starts: group_starts.iter().map(|(group, at)| (group.clone(), *at)).collect(),
            operations: std::mem::take(&mut pairing.complete),
            settled_until: pairing.oldest_awaited(waits).unwrap_or(now),
        };
        self.output.operations = Some(pairing);
        progress
    }

    /// The times of the faults so far.
    fn fault_times(&self) -> Vec<FaultTimes> {
        let mut all = Vec::new();
        for fault in self.faults.finish(self.plan, &self.kernel) {
            // A fault that goes on is reported as ending now.
            let ended = fault.ended.filter(|ended| *ended < self.kernel.now());
            all.push(FaultTimes {
                began_s: seconds(fault.began, self.zero),
                ended_s: ended.map(|ended| seconds(ended, self.zero)),
                has_happened: !fault.is_left_out(),
            });
        }
        all
    }

    /// Runs to `limit` and spills often, because the auditor reads the records of the whole run within moments.
    pub(super) fn run_in_slices(&mut self, limit: Time) -> Ran {
        loop {
            let until = limit.min(self.kernel.now() + Span::from_millis(2));
            let ran = self.kernel.run_until(until);
            if ran != Ran::Limit || until == limit {
                return ran;
            }
            self.spill();
        }
    }

    /// The number of events or of observations, whichever is greater.
    pub(super) fn size(&self) -> u64 {
        self.kernel.stats().events.max(self.kernel.observer().tallies.observed)
    }
}
