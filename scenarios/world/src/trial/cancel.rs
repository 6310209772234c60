//! Ends a run whose result is no longer wanted, or whose command was interrupted.

use std::cell::{Cell, RefCell};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// The interval at which the condition for cancelling a run is checked.
const POLL: Duration = Duration::from_millis(50);

/// The time after an interruption for the runs that complete a result. GitHub kills a cancelled job after 10 s.
pub const GRACE: Duration = Duration::from_secs(4);

static INTERRUPTED_AT: OnceLock<Instant> = OnceLock::new();

thread_local! {
    static OWN_GRACE: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static CANCELLED: RefCell<Vec<Arc<AtomicBool>>> = const { RefCell::new(Vec::new()) };
}

/// Does work whose runs end as soon as `must_end` holds. `None` if they had to.
pub fn cancellable<T>(must_end: &(dyn Fn() -> bool + Sync), work: impl FnOnce() -> T) -> Option<T> {
    let flag = &Arc::new(AtomicBool::new(false));
    let result = std::thread::scope(|scope| {
        let (_working, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(POLL) == Err(RecvTimeoutError::Timeout) {
                flag.fetch_or(must_end(), Ordering::Relaxed);
            }
        });
        cancelled_by(flag, work)
    });
    (!flag.load(Ordering::Relaxed)).then_some(result)
}

/// Does work whose runs end as soon as another thread sets the flag.
pub(crate) fn cancelled_by<T>(flag: &Arc<AtomicBool>, work: impl FnOnce() -> T) -> T {
    CANCELLED.with_borrow_mut(|all| all.push(flag.clone()));
    let result = work();
    CANCELLED.with_borrow_mut(Vec::pop);
    result
}

/// Whether the run on this thread must end.
pub fn is_cancelled() -> bool {
    cancellation().is_some()
}

/// Why the run on this thread must end, if it must.
pub fn cancellation() -> Option<&'static str> {
    let is_unwanted = CANCELLED.with_borrow(|all| all.iter().any(|flag| flag.load(Ordering::Relaxed)));
    let interrupted = is_past_grace().then_some("the command was interrupted during this run");
    interrupted.or(is_unwanted.then_some("the hunt has ended during this run"))
}

/// Ends every run and every search of the model checker in this process. Only [`with_grace`] starts further runs.
pub fn interrupt() {
    INTERRUPTED_AT.get_or_init(Instant::now);
    tribunal_checker::search::interrupt_searches();
}

/// Whether [`interrupt`] was called.
pub fn is_interrupted() -> bool {
    INTERRUPTED_AT.get().is_some()
}

/// Does work whose runs on this thread may go on for this time after an interruption.
pub fn with_grace<T>(grace: Duration, work: impl FnOnce() -> T) -> T {
    let outer = OWN_GRACE.replace(grace);
    let result = work();
    OWN_GRACE.set(outer);
    result
}

/// The result of some work, or `None` if it has failed after an interruption, which fails every run that it ends.
///
/// # Errors
/// That of the work, if there was no interruption.
pub fn unless_interrupted<T, E>(result: Result<T, E>) -> Result<Option<T>, E> {
    result.map(Some).or_else(|error| if is_interrupted() { Ok(None) } else { Err(error) })
}

pub(crate) fn own_grace() -> Duration {
    OWN_GRACE.get()
}

/// Whether an interruption ends the runs of this thread by now.
pub(crate) fn is_past_grace() -> bool {
    INTERRUPTED_AT.get().is_some_and(|at| at.elapsed() >= own_grace())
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
