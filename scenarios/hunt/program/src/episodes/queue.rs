//! The order of episodes, which of them share a trial, and their combinations.

use std::ops::Range;

use tribunal_contract::{SortedMap, SortedSet, StableSort};
use tribunal_hosts::Place;
use tribunal_language::internal::Circumstance;
use tribunal_sim::stable_hash;

use super::{Episode, Generator, Position, RESTART, Suspect};

/// What an episode adds to its rank for each earlier one of its kind, so that every kind comes early.
const PER_REPEAT: u32 = 10;
/// The same for a kill at a place, where each place can have a mistake of its own.
const PER_KILL: u32 = 5;
/// Beyond this rank, a kind that has not been tried is worth more than a repeat. Only a third of its further rank counts.
const LIKELIEST: u32 = 15;
/// What an episode adds if it is like one that has failed, and for each setback.
const POSTPONED: u32 = 200;
const PER_SETBACK: u32 = 15;
/// The times into an episode at which a combination adds its second fault.
const OFFSETS_MS: [u64; 6] = [0, 300, 1_000, 3_000, 5_000, 9_000];
/// The number of seeds in a row without a new combination after which there are none.
const BARREN_SEEDS: usize = 200;

#[derive(Debug, Default)]
pub(crate) struct EpisodeQueue {
    pub(crate) waiting: Vec<Episode>,
    /// The number of single episodes, with those that have a result.
    pub(crate) listed: usize,
    pub(crate) postponed: SortedSet<Suspect>,
    pub(super) can_feed: bool,
    /// The most episodes in a trial.
    pub(super) per_trial: usize,
    pub(super) seeds: Range<u64>,
    /// The single episodes that have passed. One that has reached something new is here several times.
    pub(super) survived: Vec<Episode>,
    /// The places of each app, and the responses to each API, that any trial has had.
    pub(super) places: SortedSet<(String, Place)>,
    pub(super) responses: SortedSet<(String, Option<String>)>,
    combined: SortedSet<Vec<(String, String)>>,
    /// The combinations that were drawn and have no result.
    combinations: Vec<Episode>,
}

impl EpisodeQueue {
    pub(super) fn add(&mut self, mut new: Vec<Episode>) {
        let mut earlier = SortedMap::new();
        new.stable_sort_by_key(|one| one.rank);
        for one in &mut new {
            let count: &mut u32 = earlier.entry((one.generator, one.kind)).or_default();
            let is_kill =
                one.generator == Generator::Places && one.position == Position::Any && one.suspects[0].0 == RESTART;
            if *count == 0 {
                one.rank -= one.rank.saturating_sub(LIKELIEST) * 2 / 3;
            }
            (one.rank, *count) = (one.rank + *count * if is_kill { PER_KILL } else { PER_REPEAT }, *count + 1);
        }
        self.listed += new.len();
        self.waiting.extend(new);
    }

    pub(crate) fn put_back(&mut self, episodes: Vec<Episode>) {
        for one in episodes {
            if one.generator == Generator::Combinations { self.combinations.push(one) } else { self.waiting.push(one) }
        }
    }

    /// The episode that an earlier hunt has passed with this description.
    pub(crate) fn take_passed(&mut self, faults: &[(String, String)]) -> Option<Episode> {
        self.combined.insert(faults.to_vec());
        let episode = self.waiting.remove(self.waiting.iter().position(|one| one.described() == faults)?);
        self.survived.push(episode.clone());
        Some(episode)
    }

    fn is_postponed(&self, episode: &Episode) -> bool {
        episode.suspects.iter().any(|suspect| self.postponed.contains(suspect))
    }

    pub(crate) fn next_trial(&mut self) -> Option<Vec<Episode>> {
        let mut waiting = std::mem::take(&mut self.waiting);
        waiting.stable_sort_by_key(|one| {
            one.rank + one.setbacks * PER_SETBACK + u32::from(self.is_postponed(one)) * POSTPONED
        });
        // The first trial is short, so that even a short budget has results.
        let most = if waiting.len() == self.listed { self.per_trial / 2 } else { self.per_trial };
        let trial = self.take_from(&mut waiting, most);
        self.waiting = waiting;
        trial
    }

    /// Each setback halves the trials of an episode, so that one which breaks a check ends up alone.
    fn take_from(&self, waiting: &mut Vec<Episode>, mut most: usize) -> Option<Vec<Episode>> {
        let (is_postponed, mut taken) = (self.is_postponed(waiting.first()?), Vec::new());
        let mut trial = Vec::from_iter(waiting.extract_if(.., |one| {
            let limit = most.min(self.per_trial >> one.setbacks.min(8)).max(1);
            let fits = taken.len() < limit
                && self.is_postponed(one) == is_postponed
                && (one.position == Position::Any || !taken.contains(&one.position));
            if fits {
                taken.push(one.position);
                most = limit;
            }
            fits
        }));
        trial.stable_sort_by_key(|one| one.position);
        Some(trial)
    }

    pub(crate) fn next_combinations(&mut self) -> Option<Vec<Episode>> {
        let mut drawn = std::mem::take(&mut self.combinations);
        while drawn.len() < self.per_trial
            && let Some(one) = (0..BARREN_SEEDS).find_map(|_| self.draw())
        {
            drawn.push(one);
        }
        let trial = self.take_from(&mut drawn, self.per_trial);
        self.combinations = drawn;
        trial
    }

    /// A fault at a place during an operation or unusual input. The service has survived each alone.
    fn draw(&mut self) -> Option<Episode> {
        let seed = self.seeds.next()?;
        let pick = |is_place: bool| {
            let fits = |one: &&Episode| {
                (one.generator == Generator::Places) == is_place
                    && one.position == if self.can_feed { Position::Any } else { Position::First }
                    && one.parts.is_empty()
                    && !one.has(Circumstance::PowerLoss)
                    && !self.is_postponed(one)
            };
            let all = Vec::from_iter(self.survived.iter().filter(fits));
            Some(all[stable_hash(&(seed, is_place)).checked_rem(all.len() as u64)? as usize])
        };
        let (place, operation) = (pick(true)?, pick(false)?);
        // Two faults of the brokers at once could be more than the cluster survives.
        (operation.generator != Generator::Cluster || place.request.is_none()).then_some(())?;
        let later =
            if operation.steps.is_empty() { 0 } else { OFFSETS_MS[stable_hash(&seed) as usize % OFFSETS_MS.len()] };
        let both =
            Episode { generator: Generator::Combinations, setbacks: 0, ..place.clone().during(operation, later) };
        self.combined.insert(both.described()).then_some(both)
    }
}
