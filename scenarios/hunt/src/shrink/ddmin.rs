//! Delta debugging.

use super::chunks::{Start, remove_chunks};

/// The greatest number of parts of a list. Smaller parts would remove so little at a time that the rest stays long.
const MOST_PIECES: usize = 64;

/// A smaller list that still passes `test`. No single element of it can be removed (no part of a 64th, if it is longer
/// than 64 elements), unless `test` has started to refuse everything; then it is the smallest list found until then.
/// The whole list `items` must have passed `test`.
///
/// # Errors
/// Those of `test`.
pub(super) fn ddmin<T: Clone, E>(items: Vec<T>, mut test: impl FnMut(&[T]) -> Result<bool, E>) -> Result<Vec<T>, E> {
    let mut best = items;
    if best.is_empty() || test(&[])? {
        return Ok(Vec::new());
    }
    let mut pieces = 2;
    while best.len() > 1 {
        let size = best.len().div_ceil(pieces);
        let rest = remove_chunks(&best, size, Start::Front, |rest| Ok(!rest.is_empty() && test(rest)?))?;
        let taken = rest.len() < best.len();
        best = rest;
        match () {
            () if (size == 1 || pieces >= MOST_PIECES) && !taken => break,
            () if taken => pieces = pieces.min(best.len()).max(2),
            () => pieces = (pieces * 2).min(best.len()).min(MOST_PIECES),
        }
    }
    Ok(best)
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use proptest::prelude::*;

    use super::*;

    fn run(items: Vec<u32>, test: impl Fn(&[u32]) -> bool) -> Vec<u32> {
        ddmin(items, |list| Ok::<_, Infallible>(test(list))).unwrap()
    }

    proptest! {
        #[test]
        fn ddmin_keeps_what_is_needed_in_order(len in 1u32..60, wanted in prop::collection::btree_set(0u32..60, 0..6)) {
            let wanted: Vec<u32> = wanted.into_iter().filter(|n| *n < len).collect();
            let left = run((0..len).collect(), |list| wanted.iter().all(|n| list.contains(n)));
            prop_assert_eq!(left, wanted);
        }

        #[test]
        fn no_element_of_the_result_can_be_removed(len in 1u32..40, modulus in 2u32..7) {
            let test = |list: &[u32]| list.iter().sum::<u32>() >= len && list.iter().any(|n| n % modulus == 0);
            let all: Vec<u32> = (1..=len.max(modulus)).collect();
            prop_assume!(test(&all));
            let left = run(all, test);
            for out in 0..left.len() {
                let mut fewer = left.clone();
                fewer.remove(out);
                prop_assert!(!test(&fewer), "{left:?} without its {out}th");
            }
        }
    }
}
