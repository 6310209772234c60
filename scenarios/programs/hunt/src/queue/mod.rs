//! The faults of a hunt that have no result yet, and the trials that are made of them.
//!
//! | for | open |
//! |---|---|
//! | which faults there are, also at places that appear later | `listing.rs` |
//! | the first trial of a service | `opening.rs` |
//! | the order of single faults, and which share an episode | `episodes.rs`, and without further input `fixed.rs` |

mod episodes;
mod fixed;
mod listing;
mod opening;
#[cfg(test)]
mod tests;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_hosts::Place;
use tribunal_reports::program_hunt::{Attempt, Outcome};

pub(crate) use self::episodes::ALONE_AFTER;
use self::fixed::FixedOrder;
use crate::fault::{Class, Episode, Fault, Step, Suspect, requests_of};
use crate::generators::{Combinations, Pool, Profile};
use crate::requests::{Schedule, Selector};
use crate::runner::Runner;

/// A trial that has yet to run.
pub(crate) struct Draft {
    pub(crate) origin: Origin,
    pub(crate) episodes: Vec<Episode>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The likeliest single faults, each in an episode of its own.
    Opening,
    Singles,
    /// A few faults at requests, which have one result together.
    Combination,
    /// Many random faults. Those that are listed have stayed in the queue.
    Dense,
}

impl Draft {
    pub(crate) fn is_fixed(&self) -> bool {
        self.episodes[0].is_fixed()
    }

    pub(crate) fn singles(&self) -> usize {
        self.episodes.iter().map(Episode::singles).sum()
    }

    pub(crate) fn faults(&self) -> impl Iterator<Item = &Fault> {
        self.episodes.iter().flat_map(|episode| &episode.faults)
    }
}

pub(crate) struct Queue<'q> {
    runner: &'q Runner<'q>,
    pub(crate) profile: Profile<'q>,
    /// Every listed fault, by its id.
    pub(crate) all: Vec<Fault>,
    pub(crate) waiting: Vec<Fault>,
    settled: SortedSet<usize>,
    /// The single faults that need a longer delay than is allowed.
    too_slow: Vec<Fault>,

    pub(crate) pool: Pool,
    pub(crate) combinations: Combinations,
    /// The families of faults that have shown a known mistake. They come last.
    pub(crate) postponed: SortedSet<Suspect>,
    fixed: FixedOrder,
    has_opened: bool,
    /// The further input with which the service has passed.
    pub(crate) survived_input: Vec<Vec<Step>>,
    /// The places of each app and the requests that any trial has had.
    places: SortedSet<(String, Place)>,
    requests: SortedSet<Selector>,
    /// The places that have had a fault.
    touched: SortedSet<String>,
    /// The number of shared episodes so far.
    shared: SortedMap<Class, u32>,
}

impl<'q> Queue<'q> {
    pub(crate) fn new(runner: &'q Runner<'q>) -> Queue<'q> {
        let Runner { options, baseline, .. } = *runner;
        let (all, waiting, settled, too_slow, pool, postponed, survived_input, places, requests, touched, shared) =
            Default::default();
        let mut queue = Queue {
            runner,
            profile: Profile::new(options, baseline, false),
            all,
            waiting,
            settled,
            too_slow,

            pool,
            combinations: Combinations::new(options.seeds.clone(), &baseline.classes),
            postponed,
            fixed: FixedOrder::new(options, baseline),
            has_opened: false,
            survived_input,
            places,
            requests,
            touched,
            shared,
        };
        queue.list_all();
        queue
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// The number of single faults, with those that have a result.
    pub(crate) fn singles(&self) -> usize {
        self.all.iter().filter(|one| one.id.is_some() && one.is_single()).count() + self.too_slow.len()
    }

    /// The number of single faults that must still be injected for the coverage, or of all that wait if those are fewer.
    pub(crate) fn lacking(&self) -> usize {
        let needed = (self.singles() * usize::from(self.runner.options.min_coverage)).div_ceil(100);
        let injected = self.runner.record.lock().coverage.injected();
        let open = self.all.iter().filter(|one| one.is_single() && self.is_open(one)).count();
        needed.saturating_sub(injected).min(open)
    }

    pub(crate) fn is_open(&self, fault: &Fault) -> bool {
        fault.id.is_some_and(|id| !self.settled.contains(&id))
    }

    /// Records the result of a fault. A listed one gets only its first.
    pub(crate) fn settle(&mut self, fault: &Fault, attempt: Attempt) {
        if fault.id.is_some_and(|id| !self.settled.insert(id)) {
            return;
        }
        self.waiting.retain(|one| one.id != fault.id);
        let (mut record, fixed) = (self.runner.record.lock(), fault.fixed.as_deref().unwrap_or(fault));
        if fault.is_single() {
            record.coverage.count_of(fault.generator.name(), fault.kind, attempt.outcome);
        }
        if !matches!(attempt.outcome, Outcome::LeftOut | Outcome::NotInjected) && fault.is_fixed() {
            self.fixed.note_injected(fault);
        }
        let has_survived = attempt.outcome == Outcome::Passed
            && fixed.is_fixed()
            && !fault.is_refusal()
            && !self.fixed.is_postponed(fixed);
        self.combinations.survived.extend(fixed.request.clone().filter(|_| has_survived));
        record.attempts.push(attempt);
    }

    /// Lets the listed faults of a trial wait again, unless they have a result.
    pub(crate) fn put_back(&mut self, draft: &Draft) {
        match draft.origin {
            Origin::Combination => self.combinations.waiting.push((0, requests_of(draft.faults()))),
            Origin::Dense => {}
            Origin::Opening | Origin::Singles => {
                let open = draft.faults().filter(|one| self.is_open(one)).filter_map(|one| one.id);
                self.waiting.extend(Vec::from_iter(open.map(|id| self.all[id].clone())));
                self.fixed.note_put_back(draft);
            }
        }
    }

    /// Undoes the drawing of a trial that will not run.
    pub(crate) fn withdraw(&mut self, draft: &Draft) {
        let first_faults = draft.episodes.iter().map(|episode| &episode.faults[0]);
        for first in first_faults.filter(|_| draft.origin == Origin::Singles && !draft.is_fixed()) {
            if !self.is_alone(first) {
                *self.shared.entry(first.class).or_default() -= 1;
            }
        }
        self.put_back(draft);
    }

    /// The faults share their next episodes with fewer others.
    pub(crate) fn set_back<'f>(&mut self, faults: impl IntoIterator<Item = &'f Fault>) {
        faults.into_iter().filter_map(|one| one.id).for_each(|id| self.all[id].setbacks += 1);
    }

    /// Episodes cannot test this fault. A trial with fixed input may still do so.
    pub(crate) fn give_up(&mut self, fault: &Fault, why: &str) {
        match (&fault.fixed, fault.id) {
            _ if !self.is_open(fault) => {}
            (Some(fixed), Some(id)) => self.all[id] = (**fixed).clone(),
            _ => self.settle(fault, fault.attempt(Outcome::NotInjected, why)),
        }
    }

    /// Tries the faults like this one last.
    pub(crate) fn postpone(&mut self, like: &Fault) {
        let own = &like.suspects[0];
        self.postponed.insert(like.likeness());
        // A command's exit code may mean another mistake at each request.
        match &like.request {
            Some(request) if self.profile.options.has_command() => {
                self.fixed.postponed.insert((like.subject.clone(), own.0));
                self.combinations.postpone(request);
            }
            _ => {
                let classes = self.profile.baseline.classes.iter().filter(|_| own.1.is_none());
                self.fixed.postponed.extend(classes.map(|class| (class.selector.subject(), own.0)));
                self.fixed.postponed.insert((like.subject.clone(), own.0));
            }
        }
    }

    fn of_schedule(&self, origin: Origin, schedule: Schedule) -> Draft {
        let faults = schedule.into_iter().map(|one| self.profile.fixed(one, 0)).collect();
        Draft { origin, episodes: vec![Episode { faults, ..Episode::fixed(Vec::new()) }] }
    }

    pub(crate) fn combination(&mut self) -> Option<Draft> {
        self.combinations.next().map(|schedule| self.of_schedule(Origin::Combination, schedule))
    }

    /// The dense trial with this number.
    pub(crate) fn dense(&self, number: u64) -> Option<Draft> {
        let Runner { options, .. } = self.runner;
        let seed = options.seeds.start.checked_add(number).filter(|seed| options.seeds.contains(seed))?;
        (options.is_simulated() && !options.single_faults).then_some(())?;
        match self.pool.faults.is_empty() {
            true => Some(
                self.of_schedule(Origin::Dense, self.combinations.dense(&self.profile, &self.fixed.postponed, seed)?),
            ),
            false => Some(Draft {
                origin: Origin::Dense,
                episodes: self.pool.draw(self.profile, &self.postponed, (number, seed))?,
            }),
        }
    }

    /// Records the single faults that were not tried. Returns the number of those for which there was no time.
    pub(crate) fn leave_out(&mut self, why: &str) -> usize {
        let mut untried = std::mem::take(&mut self.waiting);
        untried.retain(Fault::is_single);
        untried.iter().for_each(|one| self.settle(one, one.attempt(Outcome::LeftOut, why)));
        for slow in std::mem::take(&mut self.too_slow) {
            self.runner.record.lock().coverage.too_slow += 1;
            self.settle(&slow, slow.attempt(Outcome::LeftOut, "longer than --max-delay"));
        }
        untried.len()
    }
}
