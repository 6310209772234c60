//! The single faults of a hunt: their order, and which of them share a trial.

use tribunal_contract::{SortedSet, StableSort};
use tribunal_service::run::sequence::Step;

use crate::coverage::Kind;
use crate::faults::Fault;
use crate::schedule::{RESEMBLES, SIDE_TOPIC, Schedule, is_fair};
use crate::targets::{Class, Injection, Selector};

/// The most faults in a trial whose input is fixed. A test has deadlines of its own.
const PER_TRIAL: usize = 6;
/// The most faults that a sequence is offered.
const PER_SEQUENCE: usize = 300;
/// What a fault adds to its rank once its kind has met its API.
const MET: u32 = 100;
/// What each second that such a fault takes in a sequence adds.
const PER_SECOND: f64 = 150.0;
/// A fault that is the first of its kind at its API adds its own rank once for every so many seconds.
const SLOW_TURN: f64 = 3.0;
/// What a fault adds in a sequence that repeats another one at a later request.
const REPEATS: f64 = 60.0;

/// A fault that has no result yet.
#[derive(Clone, Debug)]
pub(crate) struct Single {
    pub(crate) injection: Injection,
    pub(crate) rank: u32,
    /// Its request in a sequence. `None` if only its `nth` finds it.
    pub(crate) step: Option<Step>,
    /// Whether its request has once failed to come.
    pub(crate) has_missed: bool,
    /// Whether it resembles a fault that has failed or was slow.
    pub(crate) is_postponed: bool,
}

/// The faults of one trial.
#[derive(Debug)]
pub(crate) struct Batch {
    /// The likeliest first.
    pub(crate) singles: Vec<Single>,
    /// Whether they are injected in turns with more input, and not each at its `nth`.
    pub(crate) is_sequence: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Singles {
    pub(crate) waiting: Vec<Single>,
    /// Whether the program is a service that can get more input.
    pub(crate) can_feed: bool,
    /// The seconds of a run without faults.
    pub(crate) healthy_s: f64,
    /// The requests and fault families that have failed or were slow.
    pub(crate) postponed: SortedSet<(Selector, &'static str)>,
    /// Whether the budget holds so few runs that the first trial must have many faults.
    pub(crate) is_short_of_time: bool,
    /// Whether a refused send has had a trial.
    pub(crate) has_refused: bool,
    met: SortedSet<(Kind, String, Option<String>)>,
    /// The seconds that each turn has taken.
    turns: Vec<(Injection, f64)>,
}

/// Where a sequence finds the first, the middle or the last request of a class: `round` is 0, 1 or 2.
pub(crate) fn step(class: &Class, all: &[Class], fault: Fault, round: u32) -> Option<Step> {
    let is_ambiguous = all.iter().filter(|other| other.selector == class.selector).count() > 1;
    match class.selector.api.as_str() {
        _ if matches!(fault, Fault::Below(..) | Fault::Refused(_)) => None,
        "AddOffsetsToTxn"
        | "AddPartitionsToTxn"
        | "ConsumerGroupHeartbeat"
        | "EndTxn"
        | "Fetch"
        | "Heartbeat"
        | "OffsetCommit"
        | "Produce"
        | "TxnOffsetCommit" => (!is_ambiguous).then(|| [Step::First, Step::Middle, Step::Last][round as usize]),
        _ => (fault != Fault::RegistryOutage).then_some(Step::StartUp),
    }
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
    /// Takes the faults of the next trial. A sequence leaves a share for each of the other `idle_jobs`.
    pub(crate) fn next(&mut self, idle_jobs: usize) -> Option<Batch> {
        self.sort();
        // A sequence may use up the budget, and a refused send cannot be a part of one.
        if !self.has_refused
            && (!self.is_short_of_time || !self.met.is_empty())
            && let Some(place) =
                self.waiting.iter().position(|one| one.injection.fault.is_refusal() && !one.is_postponed)
        {
            self.has_refused = true;
            return Some(Batch { singles: vec![self.waiting.remove(place)], is_sequence: false });
        }
        let first = self.waiting.first()?.clone();
        let can_feed = self.can_feed;
        let takes_turn = |one: &Single| can_feed && one.step.is_some() && !one.is_postponed;
        let (is_sequence, mut seen, mut taken) = (takes_turn(&first), 0, Schedule::new());
        let is_alone = |one: &Single| one.is_postponed || one.has_missed;
        let singles = self.waiting.extract_if(.., |one| {
            let is_taken = match is_sequence {
                true => takes_turn(one) && seen % idle_jobs == 0 && taken.len() < PER_SEQUENCE,
                false => taken.is_empty() || !is_alone(&first) && !is_alone(one) && fits(&taken, &one.injection),
            };
            seen += 1;
            taken.extend(is_taken.then(|| one.injection.clone()));
            is_taken
        });
        Some(Batch { singles: singles.collect(), is_sequence })
    }

    /// First one fault of each kind at each API, then the others by rank and time.
    fn sort(&mut self) {
        let (mut waiting, mut met) = (std::mem::take(&mut self.waiting), self.met.clone());
        waiting.stable_sort_by_key(|one| one.rank);
        let mut ranked = Vec::from_iter(waiting.into_iter().map(|mut one| {
            one.is_postponed = self.postponed.contains(&(one.injection.selector.clone(), one.injection.fault.family()));
            let repeats = if matches!(one.step, Some(Step::Middle | Step::Last)) { REPEATS } else { 0.0 };
            let seconds = self.can_feed.then(|| self.turn_seconds(&one).unwrap_or(self.healthy_s + 2.0));
            let is_side_kill = one.rank >= SIDE_TOPIC && Kind::of(one.injection.fault) == Kind::Kill;
            let later = match !one.has_missed && !is_side_kill && met.insert(meeting(&one.injection)) {
                // Restarts of a service that starts slowly must leave time for the other kinds.
                true => one.rank * seconds.map_or(0, |seconds| (seconds / SLOW_TURN) as u32),
                false => MET + seconds.map_or(0, |seconds| (seconds * PER_SECOND + repeats) as u32),
            };
            ((one.is_postponed, one.rank + later + u32::from(one.has_missed) * RESEMBLES), one)
        }));
        ranked.stable_sort_by_key(|(rank, _)| *rank);
        self.waiting = ranked.into_iter().map(|(_, one)| one).collect();
    }

    /// The expected time of a fault in a sequence. `None` if it needs another kind of trial.
    pub(crate) fn turn_seconds(&self, one: &Single) -> Option<f64> {
        one.step.filter(|_| self.can_feed && !one.is_postponed)?;
        let (Injection { selector, fault, .. }, kind) = (&one.injection, Kind::of(one.injection.fault));
        // The turns that are most like this one. The median leaves out one that start-up faults have made long.
        let likeness = |other: &Injection| (other.selector.api == selector.api, other.fault == *fault);
        let of_kind = self.turns.iter().filter(|(other, _)| Kind::of(other.fault) == kind);
        let best = of_kind.clone().map(|(other, _)| likeness(other)).max();
        let mut times =
            Vec::from_iter(of_kind.filter(|(other, _)| Some(likeness(other)) == best).map(|(_, time)| *time));
        times.stable_sort_by(f64::total_cmp);
        Some(times.get(times.len().saturating_sub(1) / 2).copied().unwrap_or(kind.usual_seconds(self.healthy_s)))
    }

    pub(crate) fn has_met(&self, kind: Kind) -> bool {
        self.met.iter().any(|(met, ..)| *met == kind)
    }

    pub(crate) fn note_injected(&mut self, injection: &Injection) {
        self.met.insert(meeting(injection));
    }

    pub(crate) fn note_turn(&mut self, injection: &Injection, seconds: f64) {
        self.turns.push((injection.clone(), seconds));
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
