//! The single faults at requests, for trials with fixed input: their order, and which of them share a trial.

use tribunal_contract::{SortedSet, StableSort};

use crate::coverage::Kind;
use crate::faults::Fault;
use crate::schedule::{RESEMBLES, SIDE_TOPIC, Schedule, is_fair};
use crate::targets::{Injection, Selector};

/// The most faults in a trial whose input is fixed. A test has deadlines of its own.
const PER_TRIAL: usize = 6;
/// What a fault adds to its rank once its kind has met its API.
const MET: u32 = 100;

/// A fault that has no result yet.
#[derive(Clone, Debug)]
pub(crate) struct Single {
    pub(crate) injection: Injection,
    pub(crate) rank: u32,
    /// Whether its request has once failed to come.
    pub(crate) has_missed: bool,
    /// Whether it resembles a fault that has failed or was slow.
    pub(crate) is_postponed: bool,
    /// Whether it has been in a failed trial that no single fault explains.
    pub(crate) needs_own_trial: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Singles {
    pub(crate) waiting: Vec<Single>,
    /// The requests and fault families that have failed or were slow.
    pub(crate) postponed: SortedSet<(Selector, &'static str)>,
    /// Whether the budget holds so few runs that the first trial must have many faults.
    pub(crate) is_short_of_time: bool,
    /// Whether a refused send has had a trial.
    pub(crate) has_refused: bool,
    met: SortedSet<(Kind, String, Option<String>)>,
}

/// Each group and each written topic counts on its own for a kill, so that every app is killed early.
fn meeting(Injection { selector, fault, .. }: &Injection) -> (Kind, String, Option<String>) {
    let kind = Kind::of(*fault);
    let written = selector.topic.as_ref().filter(|_| selector.api == "Produce");
    (kind, selector.api.clone(), selector.group.as_ref().or(written).filter(|_| kind == Kind::Kill).cloned())
}

/// The faults in the order of their requests, because one does not count the requests that an earlier one has hit.
pub(crate) fn schedule(singles: &[Single]) -> Schedule {
    let mut schedule = Vec::from_iter(singles.iter().map(|one| one.injection.clone()));
    schedule.stable_sort_by_key(|one| one.nth);
    schedule
}

impl Singles {
    /// Takes the faults of the next trial, the likeliest first.
    pub(crate) fn next(&mut self) -> Option<Vec<Single>> {
        self.sort();
        // A refused send cannot share a trial.
        if !self.has_refused
            && (!self.is_short_of_time || !self.met.is_empty())
            && let Some(place) =
                self.waiting.iter().position(|one| one.injection.fault.is_refusal() && !one.is_postponed)
        {
            self.has_refused = true;
            return Some(vec![self.waiting.remove(place)]);
        }
        let first = self.waiting.first()?.clone();
        let mut taken = Schedule::new();
        let is_alone = |one: &Single| one.is_postponed || one.has_missed || one.needs_own_trial;
        let singles = self.waiting.extract_if(.., |one| {
            let is_taken = taken.is_empty() || !is_alone(&first) && !is_alone(one) && fits(&taken, &one.injection);
            taken.extend(is_taken.then(|| one.injection.clone()));
            is_taken
        });
        Some(singles.collect())
    }

    /// First one fault of each kind at each API, then the others by rank.
    fn sort(&mut self) {
        let (mut waiting, mut met) = (std::mem::take(&mut self.waiting), self.met.clone());
        waiting.stable_sort_by_key(|one| one.rank);
        let mut ranked = Vec::from_iter(waiting.into_iter().map(|mut one| {
            one.is_postponed = self.postponed.contains(&(one.injection.selector.clone(), one.injection.fault.family()));
            let is_side_kill = one.rank >= SIDE_TOPIC && Kind::of(one.injection.fault) == Kind::Kill;
            let is_first = !one.has_missed && !is_side_kill && met.insert(meeting(&one.injection));
            let later = if is_first { 0 } else { MET };
            ((one.is_postponed, one.rank + later + u32::from(one.has_missed) * RESEMBLES), one)
        }));
        ranked.stable_sort_by_key(|(rank, _)| *rank);
        self.waiting = ranked.into_iter().map(|(_, one)| one).collect();
    }

    pub(crate) fn has_met(&self, kind: Kind) -> bool {
        self.met.iter().any(|(met, ..)| *met == kind)
    }

    pub(crate) fn note_injected(&mut self, injection: &Injection) {
        self.met.insert(meeting(injection));
    }
}

/// Whether a fault can join a trial with fixed input. Records that are delivered again would hide an earlier loss.
fn fits(taken: &[Injection], new: &Injection) -> bool {
    let redelivers = |one: &Injection| {
        matches!(Kind::of(one.fault), Kind::Kill | Kind::KillAfter | Kind::Pause | Kind::Rebalance | Kind::Restart)
    };
    let hides = |a: &Injection, b: &Injection| redelivers(a) && (redelivers(b) || b.selector.api == "Produce");
    // An earlier fault would move the request that a time stands for.
    let is_timed = |one: &Injection| matches!(one.fault, Fault::Below(..));
    let clashes = |old: &Injection| {
        is_timed(old)
            || is_timed(new)
            || (&old.selector.api, old.nth) == (&new.selector.api, new.nth)
            || hides(old, new)
            || hides(new, old)
    };
    taken.len() < PER_TRIAL && !taken.iter().any(clashes) && is_fair(&[taken, std::slice::from_ref(new)].concat())
}
