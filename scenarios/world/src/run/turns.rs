//! Knows which runs of a command will be reported, so that no job works on another.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use tribunal_contract::SortedMap;

/// The runs that have begun, by the indexes of their requests. The first run that ends the command is the last to be reported.
#[derive(Default)]
pub(super) struct Turns {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    /// The runs that may still turn out to end the command, each with the flag that cancels it.
    undecided: SortedMap<usize, Arc<AtomicBool>>,
    /// The first run that is known to end the command.
    last_reported: Option<usize>,
}

impl State {
    fn is_wanted(&self, index: usize) -> bool {
        self.last_reported.is_none_or(|last| index <= last)
    }
}

/// The turn of one run. Dropping it says that the run does not end the command, unless [`Turns::end_with`] has said so.
pub(super) struct Turn<'t> {
    turns: &'t Turns,
    pub(super) index: usize,
    /// Set when an earlier run has ended the command.
    pub(super) is_unwanted: Arc<AtomicBool>,
}

impl Turns {
    /// Begins a run, unless an earlier one has ended the command. Runs must begin in the order of their indexes.
    pub(super) fn begin(&self, index: usize) -> Option<Turn<'_>> {
        let mut state = self.state();
        if !state.is_wanted(index) {
            return None;
        }
        let is_unwanted = Arc::new(AtomicBool::new(false));
        state.undecided.insert(index, is_unwanted.clone());
        Some(Turn { turns: self, index, is_unwanted })
    }

    /// Says that no run after this one is reported, and cancels those that are under way.
    pub(super) fn end_with(&self, index: usize) {
        let mut state = self.state();
        if state.is_wanted(index) {
            state.last_reported = Some(index);
        }
        for (_, is_unwanted) in state.undecided.iter().filter(|(other, _)| **other > index) {
            is_unwanted.store(true, Ordering::Relaxed);
        }
        self.changed.notify_all();
    }

    /// Says that nothing more is to be learned about whether this run ends the command.
    pub(super) fn decide(&self, index: usize) {
        self.state().undecided.remove(&index);
        self.changed.notify_all();
    }

    /// Waits until it is known whether an earlier run ends the command. Returns whether this run will be reported.
    pub(super) fn await_earlier_runs(&self, index: usize) -> bool {
        let is_open = |state: &mut State| {
            let first_undecided = state.undecided.keys().next();
            state.is_wanted(index) && first_undecided.is_some_and(|first| *first < index)
        };
        let state = self.changed.wait_while(self.state(), is_open).unwrap_or_else(PoisonError::into_inner);
        state.is_wanted(index)
    }

    /// Whether no earlier run is known to end the command.
    pub(super) fn is_wanted(&self, index: usize) -> bool {
        self.state().is_wanted(index)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.turns.decide(self.index);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_cancels_only_later_runs() {
        let turns = Turns::default();
        let begun = [0, 1, 2].map(|index| turns.begin(index).unwrap());
        turns.end_with(1);
        assert_eq!(begun.each_ref().map(|turn| turn.is_unwanted.load(Ordering::Relaxed)), [false, false, true]);
        assert!(turns.begin(3).is_none() && !turns.await_earlier_runs(2));
        turns.decide(0);
        assert!(turns.await_earlier_runs(1));
    }

    #[test]
    fn a_failed_run_learns_of_an_earlier_failure() {
        let turns = Turns::default();
        let _begun = [0, 1].map(|index| turns.begin(index));
        turns.end_with(1);
        std::thread::scope(|scope| {
            scope.spawn(|| turns.end_with(0));
            assert!(!turns.await_earlier_runs(1));
        });
    }
}
