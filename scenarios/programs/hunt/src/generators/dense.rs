//! Trials with many short random faults under steady input.
//!
//! Each episode has only a few classes of faults, and often only a few places. Faults of other classes could hide a loss, or keep two
//! tasks from meeting.

use tribunal_contract::{SortedMap, SortedSet, StableSort};

use super::draws::Draws;
use super::places::just_above;
use super::profile::Profile;
use crate::fault::{AtPlace, Class, Episode, Fault, Position, Suspect};
use crate::requests::{Effect, Injection};

/// The lengths of an episode's faults, and the time within which they are armed.
#[derive(Clone, Copy, PartialEq)]
struct Scale {
    shortest_ms: u64,
    longest_ms: u64,
    window_ms: u64,
    /// The batches of input within that time, and after it. Faults wait for each other, and the last ones need records too.
    batches: (u64, u32),
}

/// These let the next record overtake one, outlast a usual timeout, and outlast a lease or a session.
const SHORT: Scale = Scale { shortest_ms: 100, longest_ms: 1_600, window_ms: 10_000, batches: (32, 5) };
const MEDIUM: Scale = Scale { shortest_ms: 800, longest_ms: 12_800, window_ms: 20_000, batches: (24, 4) };
const LONG: Scale = Scale { shortest_ms: 8_000, longest_ms: 32_000, window_ms: 80_000, batches: (20, 3) };
/// Here the input ends while the faults last. A later record would overwrite a stale result, or wake a task that is stuck.
const FINAL: Scale = Scale { shortest_ms: 3_200, longest_ms: 12_800, window_ms: 600, batches: (2, 4) };
/// The time in which a further instance joins its group.
const JOINS_MS: u64 = 4_000;
/// The episodes of a trial, and the same with a JVM, whose start costs more.
const EPISODES: (u64, u64) = (2, 4);
/// Each class with its weight, and the most faults of it in an episode.
const CLASSES: [(Class, usize, usize); 6] = [
    (Class::Delay, 6, 30),
    (Class::Error, 3, 30),
    (Class::LastingError, 2, 6),
    (Class::Outage, 1, 3),
    (Class::Pause, 2, 6),
    (Class::Stop, 2, 4),
];
/// A hunt's first episodes, which disturb all places.
const FIRST: [(Class, Scale); 6] = [
    (Class::Delay, MEDIUM),
    (Class::Error, SHORT),
    (Class::Stop, SHORT),
    (Class::Delay, SHORT),
    (Class::Delay, LONG),
    (Class::LastingError, LONG),
];
/// The classes for the episodes that end a trial, and the number of those.
const OF_FINAL: ([Class; 5], usize) = ([Class::Delay, Class::Delay, Class::Pause, Class::Pause, Class::Error], 3);
/// A change that others can see gets so many times the faults of another place.
const OF_CHANGE: u64 = 3;

/// What dense trials draw from.
#[derive(Debug, Default)]
pub(crate) struct Pool {
    pub(crate) faults: Vec<Fault>,
    /// The timeouts that any trial has had.
    pub(crate) timeouts_ms: SortedSet<u64>,
    /// The number of faults that dense trials have drawn for each place.
    pub(crate) drawn: SortedMap<(String, Class), u64>,
}

struct Drawing<'d> {
    profile: Profile<'d>,
    pool: &'d Pool,
    /// The families of faults that have shown a known mistake.
    postponed: &'d SortedSet<Suspect>,
    draws: Draws,
    /// The number of faults at each place, with those of earlier trials.
    drawn: SortedMap<(String, Class), u64>,
    max_delay_ms: u128,
}

impl Pool {
    /// The dense trial with this number. `None` if every fault is like one that has failed.
    pub(crate) fn draw(
        &self,
        profile: Profile<'_>,
        postponed: &SortedSet<Suspect>,
        (number, seed): (u64, u64),
    ) -> Option<Vec<Episode>> {
        let count = match () {
            () if !profile.can_feed => 1,
            () if profile.baseline.has_jvm() => EPISODES.1,
            () => EPISODES.0,
        };
        let mut drawing = Drawing {
            profile,
            pool: self,
            postponed,
            draws: Draws::new((seed, profile.options.part)),
            drawn: self.drawn.clone(),
            max_delay_ms: profile.options.max_delay.as_millis(),
        };
        let mut episodes = Vec::new();
        // A draw may be empty.
        for draw in 0..8 * count {
            let position = if episodes.is_empty() { Position::First } else { Position::Any };
            let first = FIRST.get(number.saturating_mul(count).saturating_add(draw) as usize).copied();
            episodes.extend(Some(drawing.episode(position, first)).filter(|one| !one.faults.is_empty()));
            if episodes.len() as u64 == count {
                break;
            }
        }
        for _ in (0..OF_FINAL.1).filter(|_| profile.can_feed) {
            let given = drawing.draws.pick(&OF_FINAL.0).map(|class| (*class, FINAL));
            episodes.extend(Some(drawing.episode(Position::Any, given)).filter(|one| !one.faults.is_empty()));
        }
        (!episodes.is_empty()).then_some(episodes)
    }
}

impl Drawing<'_> {
    fn episode(&mut self, position: Position, given: Option<(Class, Scale)>) -> Episode {
        let usable = |one: &&Fault| !one.is_like_any(self.postponed) && one.position >= position;
        let mut pool = Vec::from_iter(self.pool.faults.iter().filter(usable));
        let scale =
            given.map_or([SHORT, SHORT, MEDIUM, MEDIUM, LONG][self.draws.below(5) as usize], |(_, scale)| scale);
        let mut faults = self.profile.dense_operations((scale.window_ms.max(scale.shortest_ms) + JOINS_MS) / 1_000);
        faults.retain(|one| {
            one.class == Class::Background
                && pool.iter().any(|listed| (listed.kind, &listed.subject) == (one.kind, &one.subject))
        });
        let chance = |is_instance| match given {
            None => 35,
            Some((Class::Delay, SHORT)) if is_instance => 100,
            Some((Class::Delay | Class::Pause, FINAL)) if is_instance && !self.profile.baseline.has_jvm() => 75,
            Some(_) => 0,
        };
        faults.retain(|one| self.draws.percent(chance(one.rebalances())));
        faults.iter_mut().filter(|one| !one.steps.is_empty()).for_each(|instance| instance.input.clear());
        let mut classes = SortedSet::from_iter(given.map(|(class, _)| class));
        if given.is_none() {
            let weighted = Vec::from_iter(CLASSES.iter().flat_map(|(class, weight, _)| vec![*class; *weight]));
            classes.extend((0..=self.draws.below(3)).filter_map(|_| self.draws.pick(&weighted)));
            let senders = SortedSet::from_iter(pool.iter().map(|one| &one.holds_up));
            let spared = Vec::from_iter(senders.into_iter().filter(|_| self.draws.percent(25)));
            pool.retain(|one| !spared.contains(&&one.holds_up));
        } else if scale == FINAL {
            // A fault further up would keep the last records from the others.
            let senders = Vec::from_iter(SortedSet::from_iter(
                pool.iter().filter(|one| classes.contains(&one.class)).map(|one| sender(one)),
            ));
            let chosen = self.draws.pick(&senders).cloned().flatten();
            pool.retain(|one| sender(one) == chosen);
            faults.retain(|instance| chosen.as_ref().is_none_or(|app| *app == instance.holds_up));
        }
        let begins_ms = if self.profile.can_feed && faults.iter().any(Fault::rebalances) { JOINS_MS } else { 0 };
        for (class, _, most) in CLASSES.into_iter().filter(|(class, ..)| classes.contains(class)) {
            let most = if class == Class::Stop && self.profile.baseline.has_jvm() { 1 } else { most };
            let own = Vec::from_iter(pool.iter().copied().filter(|one| one.class == class));
            faults.extend(self.of_class(own, most, scale, begins_ms));
        }
        faults.stable_sort_by_key(|one| one.at_ms);
        let (every_ms, batch) =
            (scale.window_ms / scale.batches.0, if given.is_some() { 2 } else { 1 + self.draws.below(4) as u32 });
        let end_ms = begins_ms + scale.window_ms;
        let mut input = self.profile.input(begins_ms, batch * scale.batches.0 as u32, batch, every_ms);
        input.extend(self.profile.input(end_ms, batch * scale.batches.1, batch, 2 * every_ms));
        Episode { position, faults, input }
    }

    /// Draws evenly over places, so that a loop that polls does not get most faults.
    fn of_class(&mut self, mut pool: Vec<&Fault>, most: usize, scale: Scale, begins_ms: u64) -> Vec<Fault> {
        let (mut faults, mut held_up) = (Vec::new(), SortedMap::new());
        let window_ms = if self.profile.can_feed { scale.window_ms } else { 2 * self.profile.lead_ms() };
        for _ in 0..most {
            let places = SortedMap::from_iter(pool.iter().map(|one| ((one.subject.clone(), one.class), *one)));
            let next = places.into_iter().min_by_key(|(key, one)| {
                let is_change = one.at_place.as_ref().is_some_and(|at| at.seen.place.is_lasting);
                let count = self.drawn.get(key).copied().unwrap_or(0);
                (count > 0, (count + 1) * if is_change { 10 } else { 10 * OF_CHANGE } + self.draws.below(20))
            });
            let Some((key, _)) = next else { break };
            let count = self.drawn.entry(key.clone()).or_default();
            let is_first = std::mem::replace(count, *count + 1) == 0;
            let mut there = Vec::from_iter(pool.iter().copied().filter(|one| one.subject == key.0));
            // The first delay of a change keeps it from others until its timeout has expired.
            let is_listed_delay = |one: &&Fault| {
                one.id.is_some() && one.class == Class::Delay && one.at_place.as_ref().is_some_and(|at| !at.applied)
            };
            if is_first && there.iter().any(is_listed_delay) {
                there.retain(is_listed_delay);
            } else if is_first && key.1 == Class::Stop {
                there = there.into_iter().min_by_key(|one| (one.rank, one.id)).into_iter().collect();
            }
            let Some(&chosen) = self.draws.pick(&there) else { break };
            let is_kept = (scale.shortest_ms..scale.longest_ms).contains(&chosen.cost_ms)
                && chosen.id.is_some()
                && (is_first && is_listed_delay(&chosen) || self.draws.percent(15));
            let mut fault = if is_kept { chosen.clone() } else { self.with_length(chosen, scale) };
            fault.at_ms = match fault.class {
                _ if fault.position == Position::First && self.profile.can_feed => 0,
                // A late restart would hide the harm of most other faults.
                Class::Stop => self.draws.below(window_ms / 2),
                _ => begins_ms + self.draws.below(window_ms),
            };
            fault.input.clear();
            let sum: &mut u64 = held_up.entry(sender(&fault)).or_default();
            // Late requests hold up all that follows, so they are fewer.
            *sum += fault.cost_ms * if fault.request.is_some() && fault.class == Class::Delay { 4 } else { 1 };
            let instances = self.profile.app(&fault.holds_up).map_or(1, |app| app.instances);
            let is_full = *sum >= scale.window_ms * u64::from(instances);
            pool.retain(|one| !is_full || sender(one) != sender(&fault));
            faults.extend((u128::from(fault.delay_ms) <= self.max_delay_ms).then_some(fault));
        }
        faults
    }

    /// A length near one of these timeouts, near any other of the service, or without regard to them.
    fn length_ms(&mut self, mut timeouts: Vec<u64>, scale: Scale) -> u64 {
        if timeouts.is_empty() || self.draws.percent(50) {
            timeouts.extend(&self.pool.timeouts_ms);
        }
        timeouts.retain(|ms| (scale.shortest_ms..=scale.longest_ms).contains(ms));
        match (self.draws.pick(&timeouts), self.draws.below(10)) {
            (Some(ms), 0) => ms - ms / 20,
            (Some(ms), 1) => ms + ms / 20,
            (Some(ms), 2 | 3) => just_above(*ms),
            _ => self.draws.logarithmic(scale.shortest_ms..scale.longest_ms),
        }
    }

    /// The fault with a drawn length, if it has one.
    fn with_length(&mut self, fault: &Fault, scale: Scale) -> Fault {
        let plan = self.profile.plan;
        match (&fault.at_place, &fault.request, fault.class) {
            (Some(at), _, class)
                if at.length_ms > 0
                    && let Some(app) = plan.live.apps.iter().find(|app| app.name == at.app) =>
            {
                let mut length_ms = self.length_ms(self.profile.timeouts_at(app, &at.seen), scale);
                // A longer pause is a single fault, which brings another instance.
                if class == Class::Pause {
                    length_ms = length_ms.min(self.profile.past_session() * 1_000 - 1_000);
                }
                let nth = 1 + self.draws.below(at.nth.into()) as u32;
                self.profile.fault_at(app, AtPlace { length_ms, nth, ..at.clone() })
            }
            (_, Some(request), Class::Delay) => {
                let effect = Effect::SlowResponse(self.length_ms(Vec::new(), scale) as u32);
                self.profile.at_request(Injection { effect, ..request.clone() }, 0)
            }
            (_, Some(request), Class::LastingError) => {
                let length_ms = self.length_ms(Vec::new(), scale);
                self.profile.lasting(request.clone(), length_ms)
            }
            _ => fault.clone(),
        }
    }
}

/// The app that a fault holds up. A request does not tell which app sends it.
fn sender(fault: &Fault) -> Option<String> {
    fault.request.is_none().then(|| fault.holds_up.clone())
}
