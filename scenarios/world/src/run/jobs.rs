//! Spreads independent work over a number of jobs.

use std::sync::mpsc::{self, Receiver, Sender};

use rayon::iter::{ParallelBridge, ParallelIterator};

/// Calls `work` for each item, on up to `jobs` threads. Meanwhile `gather` runs on the calling thread, and receives what the work sends.
///
/// Items begin in their order, each when a thread is free. So an iterator that ends early, such as a `take_while`, leaves no gap.
///
/// # Panics
/// If the threads cannot be started, or if `work` panics.
pub fn in_parallel<I: Send, T: Send, R>(
    jobs: usize,
    items: impl Iterator<Item = I> + Send,
    work: impl Fn(I, &Sender<T>) + Sync,
    gather: impl FnOnce(Receiver<T>) -> R,
) -> R {
    let most_items = items.size_hint().1.unwrap_or(usize::MAX);
    let threads = rayon::ThreadPoolBuilder::new().num_threads(jobs.min(most_items).max(1));
    let (sender, receiver) = mpsc::channel();
    let work = &work;
    // Scoped threads are joined, so their thread-local values, which may own child processes, are dropped before this returns.
    let gathered = threads.build_scoped(rayon::ThreadBuilder::run, |pool| {
        pool.in_place_scope(|scope| {
            scope.spawn(move |_| items.par_bridge().for_each(|item| work(item, &sender)));
            gather(receiver)
        })
    });
    gathered.expect("the system has threads for the jobs")
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    #[test]
    fn all_jobs_work_at_once() {
        let all_have_begun = Barrier::new(5);
        let work = |item, results: &Sender<u32>| {
            all_have_begun.wait();
            results.send(item).unwrap();
        };
        assert_eq!(in_parallel(5, 0..5, work, |results| results.iter().sum::<u32>()), 10);
    }

    #[test]
    fn an_early_end_leaves_no_gap() {
        let has_ended = AtomicBool::new(false);
        let items = (0..u32::MAX).take_while(|_| !has_ended.load(Ordering::Relaxed));
        let work = |item, results: &Sender<u32>| {
            has_ended.fetch_or(item == 100, Ordering::Relaxed);
            results.send(item).unwrap();
        };
        let mut done = in_parallel(4, items, work, Vec::from_iter);
        done.sort_unstable();
        assert!(done.len() > 100 && done.iter().copied().eq(0..done.len() as u32), "{done:?}");
    }
}
