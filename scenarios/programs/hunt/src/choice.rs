//! Chooses the next trial of a hunt by the new faults that it has for its cost.
//!
//! A cost is an estimate in simulated milliseconds. Measured times would give each machine another hunt.

use crate::fault::{Episode, Fault};
use crate::queue::{Draft, Origin, Queue};

/// A trial costs as much as so many further milliseconds of an episode.
const START_MS: u64 = 20_000;
/// The new faults that the first dense trial of a service counts as, and that of a command. Most races of a service
/// show only in such a trial.
const OF_FIRST_DENSE: (f64, f64) = (160.0, 3.0);
/// What each further one counts as beside the one before, which it mostly repeats.
const OF_NEXT_DENSE: f64 = 0.15;
/// The new faults that a refused send counts as. It cannot share a trial, and it is the only test of what a program does with an error.
const OF_REFUSAL: f64 = 4.0;
/// Once the single faults are done, a service has so many dense trials for each combination. For a command it is the reverse.
const MAIN_KIND_TURNS: u64 = 6;

/// The trials that have come before the next one.
#[derive(Clone, Copy, Default)]
pub(crate) struct Tally {
    /// All dense trials, with those of a hunt that is continued.
    pub(crate) dense: u64,
    /// The trials since the single faults are done.
    pub(crate) later: u64,
    /// The single faults that the coverage still needs. `None` once it is reached.
    pub(crate) lacking: Option<usize>,
}

impl Tally {
    pub(crate) fn add(&mut self, draft: &Draft, are_singles_done: bool) {
        self.dense += u64::from(draft.origin == Origin::Dense);
        self.later += u64::from(are_singles_done);
        if draft.origin != Origin::Dense {
            self.lacking = self.lacking.map(|lacking| lacking.saturating_sub(draft.singles()));
        }
    }
}

/// The next trial while single faults wait.
pub(crate) fn among_singles(queue: &mut Queue<'_>, tally: Tally) -> Option<Draft> {
    if let Some(opening) = queue.opening() {
        return Some(opening);
    }
    let mut candidates =
        Vec::from_iter([queue.in_episodes(tally.lacking), queue.with_fixed_input()].into_iter().flatten());
    if candidates.is_empty() {
        return None;
    }
    candidates.extend(queue.dense(tally.dense));
    let gain = |draft: &Draft| new_faults(draft, tally) / cost_ms(draft) as f64;
    let best =
        (0..candidates.len()).max_by(|one, other| gain(&candidates[*one]).total_cmp(&gain(&candidates[*other])))?;
    let chosen = candidates.remove(best);
    for unused in &candidates {
        queue.withdraw(unused);
    }
    Some(chosen)
}

/// The next trial once every single fault has a result.
pub(crate) fn after_singles(queue: &mut Queue<'_>, tally: Tally) -> Option<Draft> {
    let is_service = !queue.pool.faults.is_empty();
    let is_turn_of_main_kind = tally.later % (MAIN_KIND_TURNS + 1) < MAIN_KIND_TURNS;
    if is_service == is_turn_of_main_kind {
        queue.dense(tally.dense).or_else(|| queue.combination())
    } else {
        queue.combination().or_else(|| queue.dense(tally.dense))
    }
}

fn new_faults(draft: &Draft, tally: Tally) -> f64 {
    if draft.origin == Origin::Dense {
        let of_first = if draft.is_fixed() { OF_FIRST_DENSE.1 } else { OF_FIRST_DENSE.0 };
        return of_first * OF_NEXT_DENSE.powf(tally.dense as f64);
    }
    if draft.faults().any(Fault::is_refusal) {
        return OF_REFUSAL;
    }
    draft.faults().count() as f64
}

fn cost_ms(draft: &Draft) -> u64 {
    let further_episodes = draft.episodes.iter().filter(|episode| !episode.is_fixed());
    START_MS + further_episodes.map(Episode::cost_ms).sum::<u64>()
}
