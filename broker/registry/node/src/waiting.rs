//! The requests that wait for a registry, bounded in number, bytes and time.

use std::collections::VecDeque;

use tribunal_common::{DynFx, timers};
use tribunal_contract::{Effects, Span, TimerId};

use crate::Input;

/// The largest number of requests that wait.
const MAX_COUNT: usize = 4_096;
/// The largest sum of their sizes, in bytes.
const MAX_BYTES: usize = 32 << 20;
/// A change that has waited through one whole period is refused. A write that cannot be delivered takes as long.
const PERIOD: Span = Span::from_secs(15);
pub(crate) const WAIT_TIMER: TimerId = TimerId { class: timers::REGISTRY_MARKER, index: 3 };

/// Requests in the order of their arrival.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Waiting {
    /// Each request, and whether it was there when the timer was set.
    inputs: VecDeque<(Input, bool)>,
    bytes: usize,
    is_timed: bool,
}

impl Waiting {
    pub(crate) fn is_empty(&self) -> bool {
        self.inputs.is_empty()
    }

    /// Adds a request. Returns it if there is no room.
    pub(crate) fn push(&mut self, input: Input) -> Option<Input> {
        let bytes = self.bytes + input.request.size();
        if self.inputs.len() == MAX_COUNT || bytes > MAX_BYTES {
            return Some(input);
        }
        self.bytes = bytes;
        self.inputs.push_back((input, false));
        None
    }

    pub(crate) fn pop(&mut self) -> Option<Input> {
        let (input, _) = self.inputs.pop_front()?;
        self.bytes -= input.request.size();
        Some(input)
    }

    /// Removes the requests that change nothing.
    pub(crate) fn questions(&mut self) -> Vec<Input> {
        self.remove(|(input, _)| !input.request.is_write())
    }

    /// Removes the changes that have waited too long, when [`WAIT_TIMER`] fires. Questions wait until the topic is read.
    pub(crate) fn overdue(&mut self) -> Vec<Input> {
        self.is_timed = false;
        self.remove(|(input, is_old)| *is_old && input.request.is_write())
    }

    fn remove(&mut self, goes: impl Fn(&(Input, bool)) -> bool) -> Vec<Input> {
        let (gone, kept): (VecDeque<_>, _) = self.inputs.drain(..).partition(goes);
        self.bytes = kept.iter().map(|(input, _)| input.request.size()).sum();
        self.inputs = kept;
        gone.into_iter().map(|(input, _)| input).collect()
    }

    /// Keeps the timer set while a request waits.
    pub(crate) fn keep_time(&mut self, fx: &mut DynFx<'_>) {
        match (self.is_timed, self.is_empty()) {
            (true, true) => fx.cancel_timer(WAIT_TIMER),
            (false, false) => {
                self.inputs.iter_mut().for_each(|(_, is_old)| *is_old = true);
                fx.set_timer(WAIT_TIMER, PERIOD, PERIOD);
            }
            _ => {}
        }
        self.is_timed = !self.is_empty();
    }
}
