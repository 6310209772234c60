//! Repeats a long run up to a violation, to record the messages and observations that its landmarks lack.

use std::ops::RangeInclusive;

use tribunal_contract::{Span, Time};

use super::parts::{Repeat, Window};
use super::{Run, complete};
use crate::kernel::recorded;
use crate::node::app::Extras;
use crate::recording::spool::MAX_EXPLAINED;
use crate::trial::How;

impl<'p> Run<'p> {
    /// Lets a run on the kernel alone repeat itself, if its violations need that.
    pub(crate) fn allow_rerun(&mut self, how: &How<'_>, extras: &Extras) {
        if how.folder.is_some() || how.explain {
            self.output.repeat = Some(Repeat { bugs: how.bugs.to_vec(), extras: extras.clone() });
        }
    }

    /// The time to record for violations at these times: up to the last one that fits into memory together with the first.
    /// `None` if there are no violations.
    pub(super) fn window_for(&self, violations: &[Time]) -> Option<RangeInclusive<Time>> {
        let first = *violations.iter().min()?;
        let share_that_fits = MAX_EXPLAINED as f64 / self.size().max(1) as f64;
        let longest = (self.kernel.now().0 as f64 * share_that_fits) as u64;
        let fits = |at: &Time| at.0 <= longest || at.0 - first.0 <= longest / 2;
        let last = violations.iter().copied().filter(fits).max()?;
        Some(Time(last.0.saturating_sub(longest))..=last)
    }

    /// Runs the plan again to the end of a window, and records that window.
    /// `None` if the run cannot be repeated, if the repeat is cancelled, or if it goes another way.
    pub(super) fn repeat(&mut self, window: &RangeInclusive<Time>) -> Option<Run<'p>> {
        let Repeat { bugs, extras } = self.output.repeat.take()?;
        // This run is judged, and the repeat needs the memory.
        self.kernel.discard_disks();
        let until = Span(window.end().0.saturating_sub(self.zero.0) + 1);
        let how = How { bugs: &bugs, explain: true, until: Some(until), ..How::default() };
        let mut again = Run::new(self.plan, &how, &extras, None);
        again.monitor = None;
        again.output.window = Some(Window { from: *window.start(), dropped: 0 });
        if complete(again.warm_up()) {
            again.begin_workload();
            complete(again.run_workload());
        }
        let own_landmarks = self.kernel.observer().records.landmarks.as_ref()?;
        let is_same_run = own_landmarks.agree_with(again.kernel.observer().records.landmarks.as_ref()?);
        (is_same_run && again.limit.is_none()).then_some(again)
    }

    /// Drops what a repeat has recorded, as long as its window has not begun.
    pub(super) fn drop_before_window(&mut self) {
        let Some(window) = &mut self.output.window else { return };
        if self.kernel.now() < window.from {
            window.dropped = self.kernel.observer().tallies.observed;
            recorded::forget(&mut self.kernel);
        }
    }
}
