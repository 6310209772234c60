//! Ends the simulated programs of a run whose result is no longer wanted.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// The interval at which the condition for cancelling a run is checked.
const POLL: Duration = Duration::from_millis(50);

thread_local! {
    static CANCELLED: RefCell<Vec<Arc<AtomicBool>>> = const { RefCell::new(Vec::new()) };
}

/// Does work whose simulated programs end as soon as `must_end` holds. `None` if they had to.
pub fn cancellable<T>(must_end: &(dyn Fn() -> bool + Sync), work: impl FnOnce() -> T) -> Option<T> {
    let flag = &Arc::new(AtomicBool::new(false));
    CANCELLED.with_borrow_mut(|all| all.push(flag.clone()));
    let result = std::thread::scope(|scope| {
        let (_working, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(POLL) == Err(RecvTimeoutError::Timeout) {
                flag.fetch_or(must_end(), Ordering::Relaxed);
            }
        });
        work()
    });
    CANCELLED.with_borrow_mut(Vec::pop);
    (!flag.load(Ordering::Relaxed)).then_some(result)
}

/// Whether the run on this thread must end.
pub fn is_cancelled() -> bool {
    CANCELLED.with_borrow(|all| all.iter().any(|flag| flag.load(Ordering::Relaxed)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endless_work_is_cancelled() {
        assert_eq!(
            cancellable(&|| true, || while !is_cancelled() {
                std::thread::yield_now()
            }),
            None
        );
        assert_eq!(cancellable(&|| false, is_cancelled), Some(false));
    }
}
