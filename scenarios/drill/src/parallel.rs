//! Works on several items at a time.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use tribunal_world::internal::RunError;

/// The results in the order of the items. `work` also gets the item's number, from 1. After an error no further item starts.
pub(crate) fn each<I: Sync, T: Send + Sync>(
    jobs: usize,
    items: &[I],
    work: impl Fn(usize, &I) -> Result<T, RunError> + Sync,
) -> Result<Vec<T>, RunError> {
    let (next, all) = (AtomicUsize::new(0), Vec::from_iter((1..).zip(items).map(|item| (item, OnceLock::new()))));
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1).min(all.len()) {
            scope.spawn(|| {
                while let Some(((number, item), result)) = all.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if result.get_or_init(|| work(*number, item)).is_err() {
                        next.store(all.len(), Ordering::Relaxed);
                    }
                }
            });
        }
    });
    all.into_iter().filter_map(|(_, result)| result.into_inner()).collect()
}
