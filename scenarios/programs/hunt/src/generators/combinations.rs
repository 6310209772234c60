//! Several faults at the requests of a trial with fixed input: faults during a recovery, then pairs, then seeded random schedules.

use std::ops::Range;

use tribunal_contract::{SortedSet, StableSort};
use tribunal_sim::stable_hash;

use super::draws::Draws;
use super::profile::Profile;
use crate::requests::{Effect, Injection, RESEMBLES, RequestClass, Schedule, Scope, Selector, is_fair, suited};

/// The number of draws for a dense trial.
const DENSE: u32 = 48;
/// The number of survived faults whose pairs are enumerated.
const PAIRED: usize = 12;
/// The number of seeds in a row without a new schedule that ends the hunt.
const BARREN_SEEDS: usize = 1_000;

#[derive(Debug, Default)]
pub(crate) struct Combinations {
    seeds: Range<u64>,
    /// Those that wait, with their ranks.
    pub(crate) waiting: Vec<(u32, Schedule)>,
    pub(crate) known: SortedSet<Schedule>,
    /// Each class so far, and whether it aborts transactions.
    classes: SortedSet<(Selector, bool)>,
    /// The single faults that the program has survived.
    pub(crate) survived: Vec<Injection>,
    /// The number of dense trials that had more faults than the retries and deadlines of the program allow. Each halves the later ones.
    pub(crate) overloads: u32,
}

impl Combinations {
    pub(crate) fn new(seeds: Range<u64>, classes: &[RequestClass]) -> Combinations {
        let classes = classes.iter().map(|class| (class.selector.clone(), class.example.aborts)).collect();
        Combinations { seeds, classes, ..Combinations::default() }
    }

    /// Adds the faults of a class that has first appeared after `cause`.
    pub(crate) fn learn(&mut self, profile: &Profile<'_>, class: &RequestClass, cause: &Injection) {
        if !self.classes.insert((class.selector.clone(), class.example.aborts)) {
            return;
        }
        for fault in profile.at_class(class, false) {
            // The time of a fault below requests is that of a run without faults.
            let second = fault.request.filter(|at| !matches!(at.effect, Effect::Below(..)));
            if let Some(second) = second.filter(|_| u128::from(fault.delay_ms) <= profile.options.max_delay.as_millis())
            {
                self.push(fault.rank, vec![cause.clone(), second]);
            }
        }
    }

    fn push(&mut self, rank: u32, schedule: Schedule) {
        if schedule.len() > 1 && is_fair(&schedule) && self.known.insert(schedule.clone()) {
            self.waiting.push((rank, schedule));
        }
    }

    /// Tries the faults like this one last.
    pub(crate) fn postpone(&mut self, like: &Injection) {
        let resembles = |one: &Injection| one.selector == like.selector && one.effect.family() == like.effect.family();
        self.waiting
            .iter_mut()
            .filter(|(_, schedule)| schedule.iter().any(resembles))
            .for_each(|(rank, _)| *rank += RESEMBLES);
    }

    /// The next combination.
    pub(crate) fn next(&mut self) -> Option<Schedule> {
        if self.waiting.is_empty() {
            self.pair();
        }
        for _ in 0..BARREN_SEEDS {
            if let Some(first) = (0..self.waiting.len()).min_by_key(|place| self.waiting[*place].0) {
                return Some(self.waiting.remove(first).1);
            }
            self.draw()?;
        }
        None
    }

    /// Many short faults of a few kinds, at any requests of the classes. `None` if there are no two.
    pub(crate) fn dense(
        &self,
        profile: &Profile<'_>,
        postponed: &SortedSet<(String, &'static str)>,
        seed: u64,
    ) -> Option<Schedule> {
        let (mut draws, mut schedule) = (Draws::new((seed, profile.options.part)), Schedule::new());
        let family = *draws.pick(&[None, Some("failed request"), Some("unknown outcome")])?;
        for _ in 0..DENSE.checked_shr(self.overloads).unwrap_or(0) {
            let class = draws.pick(&profile.baseline.classes)?;
            let mut faults = suited(&class.example, Scope { is_simulated: true, ..Scope::default() });
            faults.retain(|(_, fault)| {
                !fault.is_long()
                    && family.is_none_or(|family| family == fault.family())
                    && !postponed.contains(&(class.selector.subject(), fault.family()))
            });
            let (Some(&(_, effect)), Some(&nth)) = (draws.pick(&faults), draws.pick(&class.occurrences)) else {
                continue;
            };
            let new = Injection { selector: class.selector.clone(), nth, effect };
            let fits = |old: &Injection| {
                (&old.selector.api, old.nth) != (&new.selector.api, nth) && is_fair(&[old.clone(), new.clone()])
            };
            if schedule.iter().all(fits) && !profile.skips_client(class) {
                schedule.push(new);
            }
        }
        schedule.stable_sort_by_key(|one| one.nth);
        (schedule.len() > 1).then_some(schedule)
    }

    /// Two faults at one request hit it and its retry.
    fn pair(&mut self) {
        let likeliest: Vec<Injection> = self.survived.iter().take(PAIRED).cloned().collect();
        for (a, first) in likeliest.iter().enumerate() {
            for (b, second) in likeliest.iter().enumerate().skip(a) {
                self.push(2 * RESEMBLES + (a + b) as u32, vec![first.clone(), second.clone()]);
            }
        }
    }

    /// Three or four survived faults, each at any occurrence up to its own.
    fn draw(&mut self) -> Option<()> {
        self.survived.first()?;
        let (seed, mut schedule) = (self.seeds.next()?, Schedule::new());
        let random = |draw: u64, what: &str, below: usize| (stable_hash(&(seed, draw, what)) % below as u64) as usize;
        for draw in 0..16 {
            let chosen = &self.survived[random(draw, "fault", self.survived.len())];
            let nth = if chosen.selector.api == "JoinGroup" {
                chosen.nth
            } else {
                1 + random(draw, "nth", chosen.nth as usize) as u32
            };
            schedule.push(Injection { nth, ..chosen.clone() });
            if !is_fair(&schedule) || schedule.len() > 3 + random(0, "length", 2) {
                schedule.pop();
            }
        }
        self.push(0, schedule);
        Some(())
    }
}
