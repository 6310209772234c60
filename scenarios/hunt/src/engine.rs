//! The loop of every hunt, whether its subject is a scenario, a broker, a library, a command or a service.
//!
//! A hunt proceeds in rounds. A round's trials are drawn from the results of earlier rounds, jobs run them at once, and their
//! results are taken in order. So the number of jobs decides how far a budget reaches, and changes no result.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::Sender;

use tribunal_world::run::in_parallel;

/// What the engine needs of a subject.
pub trait Search: Sync {
    /// A trial that has yet to run.
    type Draft: Sync;
    /// Its result.
    type Ran: Send;
    /// Why the hunt cannot go on.
    type Error;
    /// Gets the progress, on the thread of the hunt.
    type Reporter: ?Sized;

    /// Whether no further trial may begin.
    fn is_over(&self) -> bool;

    /// The trials of the next round. The hunt ends if there are none.
    fn draw(&mut self) -> Vec<Self::Draft>;

    /// Runs a trial. `None` if it was cancelled, which it should be once it `is_void`.
    fn run(&self, draft: &Self::Draft, is_void: &(dyn Fn() -> bool + Sync)) -> Option<Self::Ran>;

    /// Whether this result makes the later trials of its round void, whether or not a job has run them already.
    fn ends_round(&self, ran: &Self::Ran) -> bool;

    /// So many of the round's trials have ended.
    fn ended(&self, _ended: usize, _trials: usize, _reporter: &mut Self::Reporter) {}

    /// Takes the round's trials in order. One without a result was void, cancelled or never begun.
    ///
    /// # Errors
    /// If the hunt cannot go on.
    fn take(
        &mut self,
        round: Vec<(Self::Draft, Option<Self::Ran>)>,
        reporter: &mut Self::Reporter,
    ) -> Result<(), Self::Error>;
}

/// Runs rounds until the search is over, or has no trials left.
///
/// # Errors
/// Those of [`Search::take`].
pub fn search<S: Search>(search: &mut S, jobs: usize, reporter: &mut S::Reporter) -> Result<(), S::Error> {
    while !search.is_over()
        && let drafts = search.draw()
        && !drafts.is_empty()
    {
        let results = run_round(search, &drafts, jobs, reporter);
        search.take(drafts.into_iter().zip(results).collect(), reporter)?;
    }
    Ok(())
}

fn run_round<S: Search>(
    search: &S,
    drafts: &[S::Draft],
    jobs: usize,
    reporter: &mut S::Reporter,
) -> Vec<Option<S::Ran>> {
    // The number of leading trials whose results count.
    let valid = AtomicUsize::new(drafts.len());
    let is_void = |index: usize| index >= valid.load(Ordering::Relaxed);
    let due = (0..drafts.len()).take_while(|index| !is_void(*index) && !search.is_over());
    let work = |index: usize, ended: &Sender<_>| {
        let ran = search.run(&drafts[index], &|| is_void(index));
        if ran.as_ref().is_some_and(|ran| search.ends_round(ran)) {
            valid.fetch_min(index + 1, Ordering::Relaxed);
        }
        _ = ended.send((index, ran));
    };
    let mut results = Vec::from_iter(drafts.iter().map(|_| None));
    in_parallel(jobs, due, work, |ended| {
        for (earlier, (index, ran)) in ended.into_iter().enumerate() {
            results[index] = ran;
            search.ended(earlier + 1, drafts.len(), reporter);
        }
    });
    results[valid.load(Ordering::Relaxed)..].fill_with(|| None);
    results
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// The numbers that wait, and the results of each round. A multiple of 7 fails.
    struct Numbers(Vec<u32>, Vec<Vec<u32>>);

    impl Search for Numbers {
        type Draft = u32;
        type Ran = u32;
        type Error = ();
        type Reporter = ();

        fn is_over(&self) -> bool {
            false
        }

        fn draw(&mut self) -> Vec<u32> {
            std::mem::take(&mut self.0)
        }

        fn run(&self, number: &u32, _: &(dyn Fn() -> bool + Sync)) -> Option<u32> {
            // Other jobs get ahead of a failure.
            std::thread::sleep(Duration::from_millis(if self.ends_round(number) { 20 } else { 0 }));
            Some(*number)
        }

        fn ends_round(&self, number: &u32) -> bool {
            number.is_multiple_of(7)
        }

        fn take(&mut self, round: Vec<(u32, Option<u32>)>, (): &mut ()) -> Result<(), ()> {
            self.0.extend(round.iter().filter(|(_, ran)| ran.is_none()).map(|(number, _)| number));
            self.1.push(round.into_iter().filter_map(|(_, ran)| ran).collect());
            Ok(())
        }
    }

    #[test]
    fn jobs_change_no_round() {
        for jobs in [1, 3, 16] {
            let mut numbers = Numbers((5..17).collect(), Vec::new());
            search(&mut numbers, jobs, &mut ()).unwrap();
            assert_eq!(numbers.1, [5..8, 8..15, 15..17].map(Vec::from_iter));
        }
    }
}
