//! Tries several seeds. A failure that depends on a race is lost with most seeds when the times of events change, so an
//! attempt to remove much has several seeds.

use tribunal_contract::Span;
use tribunal_language::{Fault, Plan, Trigger};
use tribunal_sim::stable_hash;
use tribunal_world::run::RunError;

use super::Search;

/// Tries a change of the best plan with each seed of an attempt. Returns whether one was taken.
pub(super) fn with_seeds(search: &mut Search<'_>, change: impl Fn(&mut Plan)) -> Result<bool, RunError> {
    for seed in 0..search.seeds {
        if with_seed(search, seed, &change)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The greatest shift of faults in milliseconds, for one seed after the other.
const SHIFTS: [u64; 4] = [0, 20, 0, 300];

/// Tries a change of the best plan with its `nth` seed; every second seed also shifts the faults slightly.
pub(super) fn with_seed(search: &mut Search<'_>, nth: u64, change: impl FnOnce(&mut Plan)) -> Result<bool, RunError> {
    search.change(|plan| {
        change(plan);
        if nth > 0 {
            plan.seed = stable_hash(&(plan.seed, nth, "shrink"));
        }
        let most = SHIFTS[nth as usize % SHIFTS.len()];
        let seed = plan.seed;
        plan.faults.iter_mut().enumerate().for_each(|(place, fault)| shift(fault, most, stable_hash(&(seed, place))));
    })
}

/// Moves a fault with a time by at most `most` milliseconds.
fn shift(fault: &mut Fault, most: u64, drawn: u64) {
    if let Trigger::At(at) = &mut fault.trigger
        && most > 0
    {
        let moved = (at.as_millis() + drawn % (2 * most)).saturating_sub(most);
        *at = Span::from_millis(moved.max(1));
    }
}
