//! Keeps the record of a long run out of memory.

use tribunal_contract::{Span, Time};
use tribunal_sim::Ran;

use super::Run;
use crate::kernel::recorded::{self, forget};
use crate::recording::spool::{LONG_RUN, MAX_EXPLAINED, Spool};
use crate::trial::cancel::cancellation;

impl Run<'_> {
    /// Moves what was recorded into the folder, or drops it if only an explanation needs it and the run is too long for one.
    pub(super) fn spill(&mut self) {
        let limit = if self.output.folder.is_some() { LONG_RUN } else { MAX_EXPLAINED };
        if self.size() <= limit || self.kernel.trace().is_none() || self.hub.is_some() && self.serving().is_none() {
            return;
        }
        if let Some(folder) = &self.output.folder {
            // The run itself names some topics only at its end.
            let mut names = self.names.clone();
            let topics = self.newest_image().into_iter().flat_map(|image| image.topics());
            topics.for_each(|topic| names.topic(topic.id, &topic.name));
            let spool = self.output.spool.take().unwrap_or_else(|| Spool::new(folder));
            self.output.spool =
                Some(spool.and_then(|spool| spool.add(recorded::contents(&self.kernel), &names, self.zero)));
        }
        forget(&mut self.kernel);
        self.output.has_spilled = true;
    }

    /// Runs to `limit` and spills often, because the auditor reads the records of the whole run within moments.
    pub(super) fn run_in_slices(&mut self, limit: Time) -> Ran {
        loop {
            let until = limit.min(self.kernel.now() + Span::from_millis(2));
            let ran = self.kernel.run_until(until);
            if ran != Ran::Limit || until == limit {
                return ran;
            }
            if self.kernel.observer().records.record.as_ref().is_some_and(|record| record.len() > 10_000) {
                self.spill();
            }
        }
    }

    /// The number of events or of observations, whichever is greater.
    pub(super) fn size(&self) -> u64 {
        self.kernel.stats().events.max(self.kernel.observer().tallies.observed)
    }

    /// Ends the run early if it is cancelled, and returns whether it is.
    pub(super) fn ends_if_cancelled(&mut self) -> bool {
        let Some(why) = cancellation() else { return false };
        if self.limit.is_none() {
            (self.limit, self.until) = (Some(why.to_owned()), Some(self.kernel.now().since(self.zero)));
            self.end_serving();
        }
        true
    }

    /// Reports progress, and ends the run before memory or disk space runs out.
    pub(super) fn watch_resources(&mut self) {
        if self.ends_if_cancelled() {
            return;
        }
        let at = self.kernel.now().since(self.zero);
        let Some(monitor) = &mut self.monitor else { return };
        let trace = self.output.spool.iter().flatten().map(|spool| spool.events.length()).sum();
        let operations = self.kernel.observer().checks.history.operations();
        let end = self.until.map_or(self.plan.duration, |until| until.min(self.plan.duration));
        let limit =
            monitor.look(self.plan, at, trace, operations).or_else(|| monitor.forecast(at, end, trace, operations));
        if limit.is_some() || matches!(self.output.spool, Some(Err(_))) {
            (self.limit, self.until, self.monitor) = (limit, Some(at), None);
        }
    }
}
