//! One pass over a list that removes the chunks that a failure does not need.

/// The end of the list at which a pass starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// The first chunk.
    Front,
    /// The last chunk, which may be shorter.
    Back,
}

/// Tries the list without each chunk of `size` elements once. A chunk stays out if the rest passes `test`.
///
/// # Errors
/// Those of `test`.
///
/// # Panics
/// If `size` is 0.
pub(crate) fn remove_chunks<T: Clone, E>(
    items: &[T],
    size: usize,
    start: Start,
    mut test: impl FnMut(&[T]) -> Result<bool, E>,
) -> Result<Vec<T>, E> {
    let mut chunks: Vec<&[T]> = items.chunks(size).collect();
    for nth in 0..chunks.len() {
        let place = if start == Start::Front { nth } else { chunks.len() - 1 - nth };
        let removed = std::mem::take(&mut chunks[place]);
        if !test(&chunks.concat())? {
            chunks[place] = removed;
        }
    }
    Ok(chunks.concat())
}

/// Shrinks a list whose tests start programs, and so must be few: one pass with halves, one with quarters, and so on.
///
/// # Errors
/// Those of `test`.
pub fn reduce<T: Clone, E>(items: Vec<T>, test: impl FnMut(&[T]) -> Result<bool, E>) -> Result<Vec<T>, E> {
    in_passes(items, false, test)
}

/// The same, and repeats the last pass until no single element can go.
///
/// # Errors
/// Those of `test`.
pub fn reduce_fully<T: Clone, E>(items: Vec<T>, test: impl FnMut(&[T]) -> Result<bool, E>) -> Result<Vec<T>, E> {
    in_passes(items, true, test)
}

fn in_passes<T: Clone, E>(
    mut items: Vec<T>,
    repeats_last: bool,
    mut test: impl FnMut(&[T]) -> Result<bool, E>,
) -> Result<Vec<T>, E> {
    let mut size = items.len().div_ceil(2);
    while size > 0 {
        let before = items.len();
        items = remove_chunks(&items, size, Start::Back, &mut test)?;
        let is_done = size == 1 && (!repeats_last || items.len() == before);
        size = if is_done { 0 } else { size.min(items.len()).div_ceil(2) };
    }
    Ok(items)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_start_decides_which_sufficient_chunk_stays() {
        let left = |start| remove_chunks(&[1, 2, 3, 4, 5], 2, start, |rest| Ok::<_, ()>(!rest.is_empty()));
        assert_eq!(left(Start::Front), Ok(vec![5]));
        assert_eq!(left(Start::Back), Ok(vec![1, 2]));
    }

    #[test]
    fn a_full_reduction_removes_what_only_a_removed_element_needed() {
        let test = |rest: &[u32]| Ok::<_, ()>(rest.contains(&2) && (rest.contains(&3) || !rest.contains(&1)));
        assert_eq!(reduce(vec![1, 2, 3], test), Ok(vec![2, 3]));
        assert_eq!(reduce_fully(vec![1, 2, 3], test), Ok(vec![2]));
    }
}
