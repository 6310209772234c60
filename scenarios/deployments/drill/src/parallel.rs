//! Works on several items at a time.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;

use tribunal_world::run::{RunError, in_parallel};

/// The results in the order of the items. `work` also gets the item's number, from 1. After an error no further item starts.
pub(crate) fn each<I: Sync, T: Send>(
    jobs: usize,
    items: &[I],
    work: impl Fn(usize, &I) -> Result<T, RunError> + Sync,
) -> Result<Vec<T>, RunError> {
    let has_failed = AtomicBool::new(false);
    let numbered = (1..).zip(items).take_while(|_| !has_failed.load(Ordering::Relaxed));
    let work_and_send = |(number, item), results: &Sender<_>| {
        let result = work(number, item);
        has_failed.fetch_or(result.is_err(), Ordering::Relaxed);
        _ = results.send((number, result));
    };
    in_parallel(jobs, numbered, work_and_send, BTreeMap::from_iter).into_values().collect()
}
