//! Starts shrinking again from the whole plan. A part that was removed early may be what would have allowed to remove
//! more.

use super::fault_subsets::subsets;
use super::seeds::with_seed;
use super::{FEW_FAULTS, Search, passes};
use tribunal_language::Plan;
use tribunal_world::run::RunError;

/// The number of new starts that are followed to their end.
const BEGINNINGS: usize = 4;
/// The steps after which no new start begins, if only the records are too many.
const EVENTS_FOR_RECORDS: u64 = 300_000;

/// Starts from the whole plan with only a few of its faults and other seeds, as long as the result is not small.
pub(super) fn all(search: &mut Search<'_>) -> Result<(), RunError> {
    let faults = search.whole.faults.clone();
    let mut begun = 0;
    let enough = search.events + EVENTS_FOR_RECORDS;
    let has_few_faults = search.has_few_faults();
    let gives_up = |search: &Search<'_>| search.is_over() || has_few_faults && search.events > enough;
    for kept in subsets(&faults, FEW_FAULTS) {
        if search.is_small() || gives_up(search) || begun == BEGINNINGS {
            return Ok(());
        }
        let before = search.best_so_far();
        search.best = Plan { found: None, ..search.whole.clone() };
        let some = |plan: &mut Plan| plan.faults = kept.iter().map(|&place| faults[place].clone()).collect();
        let mut taken = false;
        for seed in 0..search.seeds {
            taken = taken || !gives_up(search) && with_seed(search, seed, some)?;
        }
        if taken {
            begun += 1;
            passes::less(search)?;
        }
        if !taken || search.rank() >= Search::rank_of(&before.plan) {
            search.go_on_from(before);
        }
    }
    Ok(())
}
