//! Trials with many short random faults under steady input.
//!
//! Each episode has only a few classes of faults, and often only a few places. Faults of other classes could hide a loss, or keep two
//! tasks from meeting.

use tribunal_contract::{SortedMap, SortedSet, StableSort};

use super::places::{AtPlace, just_above};
use super::profile::Profile;
use super::{Class, Episode, EpisodeQueue, Position, ServiceFault};
use crate::Hunter;
use crate::draws::Draws;
use crate::faults::Fault;
use crate::targets::Injection;

/// The time within which the faults of an episode are armed.
pub(super) const SECONDS: u64 = 10;
/// The episodes of a trial, and the same with a JVM, whose start costs more.
const EPISODES: (u64, u64) = (2, 4);
/// Each class with its weight, and the most faults of it in an episode.
const CLASSES: [(Class, usize, usize); 6] = [
    (Class::Delay, 6, 30),
    (Class::Error, 3, 30),
    (Class::LastingError, 2, 3),
    (Class::Outage, 1, 3),
    (Class::Pause, 2, 6),
    (Class::Stop, 2, 3),
];
/// The classes of a hunt's first episodes, which disturb all places.
const FIRST: [Class; 4] = [Class::Delay, Class::Delay, Class::Error, Class::Stop];
/// The time for which the faults of one class may hold up an app.
const HELD_UP_MS: u64 = 12_000;
/// The longest length of most faults, and that of a few in later trials.
const LONGEST_MS: (u64, u64) = (13_000, 125_000);
/// A change that others can see gets so many times the faults of another place.
const OF_CHANGE: u64 = 3;

struct Drawing<'d> {
    profile: Profile<'d>,
    queue: &'d EpisodeQueue,
    draws: Draws,
    /// The number of faults at each place, with those of earlier trials.
    drawn: SortedMap<(String, Class), u64>,
    max_delay_ms: u128,
}

impl Hunter<'_> {
    /// The dense trial with this number. `None` if every fault is like one that has failed.
    pub(crate) fn dense_episodes(&self, queue: &EpisodeQueue, number: u64, seed: u64) -> Option<Vec<Episode>> {
        let profile = self.profile(queue.can_feed);
        let count = match () {
            () if !queue.can_feed => 1,
            () if profile.has_jvm() => EPISODES.1,
            () => EPISODES.0,
        };
        let mut drawing = Drawing {
            profile,
            queue,
            draws: Draws::new((seed, self.options.part)),
            drawn: queue.drawn.clone(),
            max_delay_ms: self.options.max_delay.as_millis(),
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
        (!episodes.is_empty()).then_some(episodes)
    }
}

impl Drawing<'_> {
    fn episode(&mut self, position: Position, only: Option<Class>) -> Episode {
        let usable = |one: &&ServiceFault| !self.queue.is_postponed(one) && one.position >= position;
        let mut pool = Vec::from_iter(self.queue.pool.iter().filter(usable));
        let mut faults = Vec::new();
        let weighted = Vec::from_iter(CLASSES.iter().flat_map(|(class, weight, _)| vec![*class; *weight]));
        let mut classes = SortedSet::from_iter(only);
        if only.is_none() {
            classes.extend((0..=self.draws.below(3)).filter_map(|_| self.draws.pick(&weighted)));
            let backgrounds = Vec::from_iter(pool.iter().filter(|one| one.class == Class::Background));
            for one in backgrounds.iter().filter(|_| self.draws.percent(80 / (1 + backgrounds.len() as u64) + 10)) {
                let input = if one.steps.is_empty() { one.input.clone() } else { Vec::new() };
                faults.push(ServiceFault { input, ..(**one).clone() });
            }
            let senders = SortedSet::from_iter(pool.iter().map(|one| &one.holds_up));
            let spared = Vec::from_iter(senders.into_iter().filter(|_| self.draws.percent(30)));
            pool.retain(|one| !spared.contains(&&one.holds_up));
        }
        let longest_ms = if only.is_none() && self.draws.percent(20) { LONGEST_MS.1 } else { LONGEST_MS.0 };
        for (class, _, most) in CLASSES.into_iter().filter(|(class, ..)| classes.contains(class)) {
            let most = if class == Class::Stop && self.profile.has_jvm() { 1 } else { most };
            let own = Vec::from_iter(pool.iter().copied().filter(|one| one.class == class));
            faults.extend(self.of_class(own, most, longest_ms));
        }
        faults.stable_sort_by_key(|one| one.at_ms);
        let every_ms = if only.is_some() { 300 } else { self.draws.logarithmic(150..600) };
        let mut input = self.profile.steady_for(SECONDS * 1_000, every_ms);
        // Faults wait for each other, and the last ones need records too.
        input.extend(self.profile.input(SECONDS * 1_000 + 500, 24, 3, 1_000));
        Episode { position, faults, input }
    }

    /// Draws evenly over places, so that a loop that polls does not get most faults.
    fn of_class(&mut self, mut pool: Vec<&ServiceFault>, most: usize, longest_ms: u64) -> Vec<ServiceFault> {
        let (mut faults, mut held_up) = (Vec::new(), SortedMap::new());
        let window_ms = if self.queue.can_feed { SECONDS * 1_000 } else { 2 * self.profile.lead_ms() };
        // A request does not tell which app sends it, and a late one holds up all that follows.
        let sender = |one: &ServiceFault| one.request.is_none().then(|| one.holds_up.clone());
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
            let is_listed_delay = |one: &&ServiceFault| {
                one.id.is_some() && one.class == Class::Delay && one.at_place.as_ref().is_some_and(|at| !at.applied)
            };
            if is_first && there.iter().any(is_listed_delay) {
                there.retain(is_listed_delay);
            }
            let Some(&chosen) = self.draws.pick(&there) else { break };
            let is_kept = chosen.cost_ms <= longest_ms
                && chosen.id.is_some()
                && (is_first && is_listed_delay(&chosen) || self.draws.percent(15));
            let mut fault = if is_kept { chosen.clone() } else { self.with_length(chosen, longest_ms) };
            fault.at_ms = match fault.class {
                _ if fault.position == Position::First && self.queue.can_feed => 0,
                // A late restart would hide the harm of most other faults.
                Class::Stop => self.draws.below(window_ms / 2),
                _ => self.draws.below(window_ms),
            };
            fault.input.clear();
            let sum: &mut u64 = held_up.entry(sender(&fault)).or_default();
            *sum += fault.cost_ms * if fault.request.is_some() && fault.class == Class::Delay { 4 } else { 1 };
            let is_full = *sum >= HELD_UP_MS;
            pool.retain(|one| !is_full || sender(one) != sender(&fault));
            faults.extend((u128::from(fault.delay_ms) <= self.max_delay_ms).then_some(fault));
        }
        faults
    }

    /// A length near one of these timeouts, near any other of the service, or without regard to them.
    fn length_ms(&mut self, mut timeouts: Vec<u64>, class: Class, longest_ms: u64) -> u64 {
        if timeouts.is_empty() || self.draws.percent(50) {
            timeouts.extend(&self.queue.timeouts_ms);
        }
        timeouts.retain(|ms| just_above(*ms) <= longest_ms);
        match (self.draws.pick(&timeouts), self.draws.below(10)) {
            (Some(ms), 0) => ms - ms / 20,
            (Some(ms), 1) => ms + ms / 20,
            (Some(ms), 2 | 3) => just_above(*ms),
            _ if class == Class::LastingError || longest_ms > LONGEST_MS.0 => self.draws.logarithmic(800..longest_ms),
            _ => self.draws.logarithmic(200..6_400),
        }
    }

    /// The fault with a drawn length, if it has one.
    fn with_length(&mut self, fault: &ServiceFault, longest_ms: u64) -> ServiceFault {
        let plan = self.profile.plan;
        match (&fault.at_place, &fault.request, fault.class) {
            (Some(at), _, class)
                if at.length_ms > 0
                    && let Some(app) = plan.live.apps.iter().find(|app| app.name == at.app) =>
            {
                let mut length_ms = self.length_ms(self.profile.timeouts_at(app, &at.seen), class, longest_ms);
                // A longer pause is a single fault, which brings another instance.
                if class == Class::Pause {
                    length_ms = length_ms.min(self.profile.past_session() * 1_000 - 1_000);
                }
                let nth = 1 + self.draws.below(at.nth.into()) as u32;
                self.profile.fault_at(app, AtPlace { length_ms, nth, ..at.clone() })
            }
            (_, Some(request), Class::Delay) => {
                let fault = Fault::SlowResponse(self.length_ms(Vec::new(), Class::Delay, longest_ms) as u32);
                self.profile.at_request(Injection { fault, ..request.clone() }, 0)
            }
            (_, Some(request), Class::LastingError) => {
                let length_ms = self.length_ms(Vec::new(), Class::LastingError, longest_ms);
                self.profile.lasting(request.clone(), length_ms)
            }
            _ => fault.clone(),
        }
    }
}
