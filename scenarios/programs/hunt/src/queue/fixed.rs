//! The single faults of trials with fixed input: their order, and which of them share a trial.

use tribunal_contract::{SortedSet, StableSort};

use super::{Draft, Origin, Queue};
use crate::baseline::Baseline;
use crate::fault::{Episode, Fault, requests_of};
use crate::options::Options;
use crate::requests::{Effect, Injection, RESEMBLES, SIDE_TOPIC, is_fair};

/// The most faults in a trial whose input is fixed. A test has deadlines of its own.
const PER_TRIAL: usize = 6;
/// What a fault adds to its rank once its kind has met its API.
const MET: u32 = 100;
/// Two runs without faults, a refused send, and a few episodes.
const FEW_RUNS: f64 = 4.5;

/// A kind of fault, its API, and its group or topic where that matters.
type Meeting = (&'static str, Option<String>, Option<String>);

#[derive(Debug, Default)]
pub(super) struct FixedOrder {
    /// The subjects and families of the faults that have failed or were slow.
    pub(super) postponed: SortedSet<(String, &'static str)>,
    /// Whether the budget holds so few runs that the first trial must have many faults.
    is_short_of_time: bool,
    /// Whether a refused send has had a trial.
    has_refused: bool,
    met: SortedSet<Meeting>,
}

fn is_plain_kill(fault: &Fault) -> bool {
    fault.request.as_ref().is_some_and(|at| at.effect == Effect::Kill { applied: false })
}

/// Each group and each written topic counts on its own for a kill, so that every app is killed early. So does each peer.
fn meeting(fault: &Fault) -> Meeting {
    let Some(Injection { selector, .. }) = &fault.request else {
        return (fault.kind, None, fault.suspects[0].1.clone());
    };
    let written = selector.topic.as_ref().filter(|_| selector.api == "Produce");
    (
        fault.kind,
        Some(selector.api.clone()),
        selector.group.as_ref().or(written).filter(|_| is_plain_kill(fault)).cloned(),
    )
}

impl FixedOrder {
    pub(super) fn new(options: &Options, baseline: &Baseline) -> FixedOrder {
        let budget = options.budget.filter(|_| !options.is_simulated());
        FixedOrder {
            is_short_of_time: budget.is_some_and(|all| all.as_secs_f64() < FEW_RUNS * baseline.seconds),
            ..FixedOrder::default()
        }
    }

    pub(super) fn is_postponed(&self, fault: &Fault) -> bool {
        self.postponed.contains(&(fault.subject.clone(), fault.suspects[0].0))
    }

    pub(super) fn note_injected(&mut self, fault: &Fault) {
        self.met.insert(meeting(fault));
    }

    pub(super) fn note_put_back(&mut self, draft: &Draft) {
        self.has_refused &= draft.faults().filter(|one| one.is_refusal()).all(|one| self.met.contains(&meeting(one)));
    }

    /// First one fault of each kind at each API, then the others by rank.
    fn sort(&self, mut faults: Vec<Fault>) -> Vec<Fault> {
        let mut met = self.met.clone();
        faults.stable_sort_by_key(|one| one.rank);
        let mut ranked = Vec::from_iter(faults.into_iter().map(|one| {
            let is_side_kill = one.rank >= SIDE_TOPIC && is_plain_kill(&one);
            let is_first = !one.has_missed && !is_side_kill && met.insert(meeting(&one));
            let rank = one.rank + if is_first { 0 } else { MET } + u32::from(one.has_missed) * RESEMBLES;
            ((self.is_postponed(&one), rank), one)
        }));
        ranked.stable_sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, one)| one).collect()
    }

    /// Takes the faults of the next trial from sorted ones.
    fn take(&mut self, waiting: &mut Vec<Fault>) -> Option<Vec<Fault>> {
        // A refused send cannot share a trial.
        if !self.has_refused
            && (!self.is_short_of_time || !self.met.is_empty())
            && let Some(place) = waiting.iter().position(|one| one.is_refusal() && !self.is_postponed(one))
        {
            self.has_refused = true;
            return Some(vec![waiting.remove(place)]);
        }
        let is_alone =
            |one: &Fault| self.is_postponed(one) || one.has_missed || one.setbacks > 0 || one.request.is_none();
        let mut taken = vec![(!waiting.is_empty()).then(|| waiting.remove(0))?];
        while let Some(place) =
            waiting.iter().position(|one| !is_alone(&taken[0]) && !is_alone(one) && fits(&taken, one))
        {
            taken.push(waiting.remove(place));
        }
        Some(taken)
    }
}

impl Queue<'_> {
    pub(crate) fn with_fixed_input(&mut self) -> Option<Draft> {
        let mut own = self.fixed.sort(self.waiting.extract_if(.., |one| one.is_fixed()).collect());
        let taken = self.fixed.take(&mut own);
        self.waiting.append(&mut own);
        Some(Draft { origin: Origin::Singles, episodes: vec![Episode::fixed(taken?)] })
    }
}

/// Whether a fault at a request can join others. Records that are delivered again would hide an earlier loss.
fn fits(taken: &[Fault], new: &Fault) -> bool {
    let all = requests_of(taken.iter().chain([new]));
    let Some((new, taken)) = all.split_last() else { return false };
    let redelivers = |one: &Injection| {
        matches!(one.effect, Effect::Kill { .. } | Effect::Pause | Effect::Rebalance | Effect::Restart)
    };
    let hides = |a: &Injection, b: &Injection| redelivers(a) && (redelivers(b) || b.selector.api == "Produce");
    // An earlier fault would move the request that a time stands for.
    let is_timed = |one: &Injection| matches!(one.effect, Effect::Below(..));
    let clashes = |old: &Injection| {
        is_timed(old)
            || is_timed(new)
            || (&old.selector.api, old.nth) == (&new.selector.api, new.nth)
            || hides(old, new)
            || hides(new, old)
    };
    taken.len() < PER_TRIAL && !taken.iter().any(clashes) && is_fair(&all)
}
