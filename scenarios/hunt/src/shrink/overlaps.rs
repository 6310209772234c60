//! Tries one momentary fault in the middle of a lasting one.
//!
//! In a drawn plan two faults may overlap only because many others delay one of them. None of those can then be removed.

use tribunal_contract::{SortedMap, Span, StableSort};
use tribunal_language::{Action, Fault, Trigger};
use tribunal_world::run::RunError;

use super::Search;

/// A plan with no more faults than this is left to the removal of single faults.
const MANY_FAULTS: usize = 8;
const MOST_PAIRS: usize = 10;
/// The time before the lasting fault, and after it.
const MARGIN: Span = Span::from_secs(1);

fn length(fault: &Fault) -> Span {
    fault.clone().spans_mut().into_iter().map(|span| *span).max().unwrap_or_default()
}

pub(super) fn try_pairs(search: &mut Search<'_>) -> Result<(), RunError> {
    let mut all = search.best.faults.clone();
    all.stable_sort_by_key(length);
    let longest_of_kinds = SortedMap::from_iter(all.iter().map(|fault| (fault.action.name(), fault)));
    let (momentary, mut lasting): (Vec<_>, Vec<_>) =
        longest_of_kinds.into_values().partition(|fault| length(fault) == Span::ZERO);
    // A broker that is down misses the most.
    lasting.stable_sort_by_key(|fault| !matches!(fault.action, Action::Crash(_) | Action::Shutdown(_)));
    let pairs = lasting.iter().flat_map(|outer| momentary.iter().map(move |inner| (*outer, *inner)));
    for (outer, inner) in pairs.take(MOST_PAIRS) {
        if search.best.faults.len() <= MANY_FAULTS {
            break;
        }
        let at = |at, fault: &Fault| Fault { trigger: Trigger::At(at), after: Span::ZERO, ..fault.clone() };
        let mut outer = at(MARGIN, outer);
        // If it hits the active controller, nothing happens before an election.
        let least = Span(4 * search.best.cluster.fetch_timeout.0);
        outer.spans_mut().into_iter().for_each(|span| *span = least.max(*span));
        let (middle, end) = (MARGIN + Span::from_millis(length(&outer).as_millis() / 2), MARGIN + length(&outer));
        search.change(|plan| {
            plan.faults = vec![outer, at(middle, inner)];
            super::real::shorten(plan, end + MARGIN);
        })?;
    }
    Ok(())
}
