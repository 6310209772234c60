//! The order of a service's single faults, and which of them share an episode.

use tribunal_contract::{SortedMap, SortedSet, StableSort};

use super::{Draft, Origin, Queue};
use crate::fault::{Class, Episode, Fault, Position};
use crate::generators::{OVERTAKEN_CALL, RETRY_MS};

/// The lowest rank of a fault that has an episode to itself, and is not the first of its kind. Shared episodes have more faults
/// for their cost.
const REPEATED_KIND: u32 = 24;
/// What a fault of a shared episode adds for each earlier episode of their class, and the same if each costs a start of a process.
/// Errors add nothing, because they cost least.
const PER_EPISODE: (u32, u32) = (2, 4);
/// What a fault adds if it is like one that has failed, and for each setback.
const POSTPONED: u32 = 1_000;
const PER_SETBACK: u32 = 5;
/// The number of setbacks after which a fault has an episode to itself.
pub(crate) const ALONE_AFTER: u32 = 3;
/// A fault that takes longer brings its own input, because steady input would only pile up.
const SHORT_MS: u64 = 4_000;
/// A fault that takes longer comes later.
const LONG_MS: u64 = 15_000;
/// The batches of input that each fault of a shared episode needs.
const BATCHES_PER_FAULT: u64 = 2;
/// So many sends and writes for its input add one to the rank of a fault that has an episode to itself.
const CALLS_PER_RANK: u32 = 200;
/// The same for the milliseconds that this episode costs, for the first fault of a kind and for the others.
const MS_PER_RANK: (u64, u64) = (8_000, 1_000);
/// The most kills in an episode.
const STOPS: u64 = 6;

/// How much a trial holds.
#[derive(Clone, Copy)]
struct Limits {
    faults_per_episode: usize,
    restarts: u64,
    cost_ms: u64,
    /// The time after which an episode of short faults begins no further one. Longer faults have four times as long.
    last_fault_ms: u64,
    /// The same for errors. After several in a row, clients back off for long.
    last_error_ms: u64,
    input_every_ms: u64,
}

const SIMULATED: Limits = Limits {
    faults_per_episode: 32,
    restarts: 10,
    cost_ms: 100_000,
    last_fault_ms: 12_000,
    last_error_ms: 12_000,
    input_every_ms: 300,
};
/// Its restarts take so long that a trial with more would not end within a short budget.
const WITH_JVM: Limits = Limits { restarts: 3, cost_ms: 160_000, ..SIMULATED };
/// An episode must end soon after the budget, and each trial that shrinks a failure takes long.
const IN_REAL_TIME: Limits = Limits {
    faults_per_episode: 24,
    restarts: 12,
    cost_ms: 50_000,
    last_fault_ms: 5_000,
    last_error_ms: 400,
    input_every_ms: 150,
};

impl Queue<'_> {
    fn limits(&self) -> Limits {
        match () {
            () if !self.profile.options.is_simulated() => IN_REAL_TIME,
            () if self.profile.baseline.has_jvm() => WITH_JVM,
            () => SIMULATED,
        }
    }

    /// Changes the ranks of new faults by what they cost in episodes.
    pub(super) fn rank_for_episodes(&self, new: &mut [Fault]) {
        let mut seen_kinds = SortedSet::new();
        new.stable_sort_by_key(|one| one.rank);
        for one in new.iter_mut().filter(|one| !one.is_fixed()) {
            one.rank = if self.is_alone(one) {
                // Each change needs its own guard against a stale write, so one says nothing about another.
                let is_first_of_kind = seen_kinds.insert((one.generator, one.kind)) || one.kind == OVERTAKEN_CALL;
                self.rank_alone(one, is_first_of_kind)
            } else if one.cost_ms <= LONG_MS {
                // It takes only a small part of an episode.
                one.rank / 6
            } else {
                one.rank / 3
            };
        }
    }

    /// The first fault of a kind is ranked mostly by how likely it shows a mistake, and the others mostly by their cost.
    fn rank_alone(&self, fault: &Fault, is_first_of_kind: bool) -> u32 {
        let cost_ms = Episode::of(fault.clone()).cost_ms();
        let for_input = fault.records() * self.profile.calls_per_record() / CALLS_PER_RANK;
        if !is_first_of_kind {
            return REPEATED_KIND + fault.rank / 8 + (cost_ms / MS_PER_RANK.1) as u32 + for_input;
        }
        let is_quick = fault.is_input() && fault.position == Position::Any;
        let for_likelihood = if is_quick { 0 } else { fault.rank / 3 };
        for_likelihood + (cost_ms / MS_PER_RANK.0) as u32 + for_input
    }

    pub(super) fn is_postponed(&self, fault: &Fault) -> bool {
        fault.is_like_any(&self.postponed)
    }

    /// The failure of a postponed fault is then known to be a duplicate without a further trial.
    pub(super) fn is_alone(&self, fault: &Fault) -> bool {
        fault.class == Class::Alone
            || fault.position != Position::Any && fault.class != Class::StartUp
            || fault.setbacks >= ALONE_AFTER
            || self.is_postponed(fault)
    }

    fn rank(&self, fault: &Fault) -> u32 {
        let is_untouched = !self.touched.contains(&fault.subject);
        let own = match self.is_alone(fault) {
            true => fault.rank,
            false if fault.class == Class::Error && fault.setbacks == 0 && is_untouched => 0,
            false => {
                1 + fault.rank
                    + self.shared.get(&fault.class).unwrap_or(&0)
                        * match fault.class {
                            Class::Error => 0,
                            Class::Stop => PER_EPISODE.1,
                            _ => PER_EPISODE.0,
                        }
            }
        };
        own + fault.setbacks * PER_SETBACK + u32::from(self.is_postponed(fault)) * POSTPONED
    }

    /// The trial gets no further episode once it has the single faults that are `lacking`.
    pub(crate) fn in_episodes(&mut self, lacking: Option<usize>) -> Option<Draft> {
        let (mut waiting, mut trial) =
            (Vec::from_iter(self.waiting.extract_if(.., |one| !one.is_fixed())), Vec::<Episode>::new());
        let sum = |trial: &[Episode], of: fn(&Episode) -> u64| trial.iter().map(of).sum::<u64>();
        while sum(&trial, Episode::cost_ms) < self.limits().cost_ms
            && sum(&trial, Episode::restarts) < self.limits().restarts
            && lacking.is_none_or(|lacking| trial.iter().map(Episode::singles).sum::<usize>() < lacking)
        {
            let mut ranked = Vec::from_iter(waiting.drain(..).map(|one| ((self.rank(&one), one.id), one)));
            ranked.stable_sort_by_key(|(rank, _)| *rank);
            waiting.extend(ranked.into_iter().map(|(_, one)| one));
            // A fault that keeps breaking a check ends up with a trial to itself.
            let fits = |one: &Fault| {
                trial.iter().all(|taken| {
                    (one.position == Position::Any || one.position != taken.position)
                        && self.is_postponed(one) == self.is_postponed(&taken.faults[0])
                        && one.setbacks.max(taken.faults[0].setbacks) <= ALONE_AFTER
                })
            };
            // Each trial has one start, which should not go unused.
            let uses_start = |one: &Fault| one.position == Position::First && trial.len() == 1;
            let next =
                waiting.iter().position(|one| uses_start(one) && fits(one)).or_else(|| waiting.iter().position(fits));
            let Some(next) = next else { break };
            trial.push(if self.is_alone(&waiting[next]) {
                Episode::of(waiting.remove(next))
            } else {
                self.shared_episode(&mut waiting, next)
            });
        }
        self.waiting.append(&mut waiting);
        trial.stable_sort_by_key(|one| one.position);
        (!trial.is_empty()).then_some(Draft { origin: Origin::Singles, episodes: trial })
    }

    /// The faults that are like this waiting one. Those of one app or request follow each other.
    fn shared_episode(&mut self, waiting: &mut Vec<Fault>, first: usize) -> Episode {
        let like = waiting[first].clone();
        let redelivers = matches!(like.class, Class::Pause | Class::Stop);
        let is_short = |one: &Fault| one.cost_ms <= SHORT_MS;
        let most = if like.class == Class::Stop {
            self.limits().restarts.min(STOPS) as usize
        } else {
            self.limits().faults_per_episode
        };
        let last_ms = match like.class {
            Class::Error => self.limits().last_error_ms,
            _ => self.limits().last_fault_ms * if is_short(&like) { 1 } else { 4 },
        };
        let (mut free_at, mut count) = (SortedMap::new(), 0);
        let taken = waiting.extract_if(first.., |one| {
            let at_ms: &mut u64 = free_at.entry(one.holds_up.clone()).or_default();
            let fits = count < (most >> like.setbacks).max(1)
                && one.class == like.class
                && !self.is_alone(one)
                && match like.class {
                    Class::StartUp => *at_ms < 3 * one.cost_ms.min(RETRY_MS) && (count == 0 || is_short(one)),
                    // A restart of another app could hide the harm.
                    _ => {
                        *at_ms <= last_ms
                            && is_short(one) == is_short(&like)
                            && (one.cost_ms > LONG_MS) == (like.cost_ms > LONG_MS)
                            && (!redelivers || one.holds_up == like.holds_up)
                    }
                };
            if fits {
                (one.at_ms, *at_ms, count) = (*at_ms, *at_ms + one.cost_ms, count + 1);
            }
            fits
        });
        let mut episode = Episode { position: like.position, faults: taken.collect(), input: Vec::new() };
        if like.class == Class::StartUp {
            episode.faults.iter_mut().for_each(|one| one.at_ms = 0);
        } else if is_short(&like) && episode.faults.len() > 1 {
            episode.faults.iter_mut().for_each(|one| one.input.clear());
            // Faults of different apps hold each other up, so the last ones are late.
            let sum: u64 = free_at.values().sum();
            let longest = free_at.into_values().max().unwrap_or(0);
            let length_ms = longest + (sum - longest) / 3;
            // Records that only wait for a restart or a delay cost time, and meet no fault.
            let sparse_ms =
                if self.profile.options.is_simulated() { length_ms / (BATCHES_PER_FAULT * count as u64) } else { 0 };
            episode.input = self.profile.steady_for(length_ms, sparse_ms.max(self.limits().input_every_ms));
        }
        *self.shared.entry(like.class).or_default() += 1;
        episode
    }
}
