//! Finds the causes of each harm by resetting the user's settings.
//!
//! A *cause* is a smallest set of the user's settings that still does the harm when all others are reset. One cause can hide
//! another, so the search goes on without it until the harm is gone.

use std::cmp::Reverse;
use std::sync::Arc;

use tribunal_contract::StableSort;
use tribunal_explain::Harm;
use tribunal_hunt::shrink::reduce_fully;
use tribunal_world::run::{RunError, unless_interrupted};

use crate::changes::Set;
use crate::distinct::distinct;
use crate::edit::Edit;
use crate::failures::{self, Failure, Kind, Target};
use crate::harm::MEASURED;
use crate::row::{Effect, Row};
use crate::run::Run;
use crate::runner::Runner;
use crate::runs::Runs;

/// The seeds of an experiment, if some seeds lack the harm.
const SEEDS: usize = 3;
/// The seeds with which each setting of a cause must prove necessary.
const THOROUGH_SEEDS: usize = 6;

/// A step in telling a harm from chance.
struct Round {
    /// The seeds of the suspected cluster, and of the sound one.
    seeds: [usize; 2],
    /// With fewer runs that are clearly worse than all sound ones, it was chance.
    least: usize,
    /// With this many, it is confirmed.
    enough: usize,
}

const ROUNDS: &[Round] = &[
    Round { seeds: [4, 4], least: 1, enough: 4 },
    Round { seeds: [9, 9], least: 3, enough: 7 },
    Round { seeds: [9, 20], least: 3, enough: 3 },
];
const SLOW_ROUNDS: &[Round] = &[Round { seeds: [3, 3], least: 2, enough: 2 }];

/// A subset for which `holds` is still true, and from which no single item can go. It keeps early items rather than late ones.
/// `holds` must be true of `all`, and is not asked about the empty set.
pub(crate) fn minimize(all: &Set, holds: impl Fn(&Set) -> Result<bool, RunError>) -> Result<Set, RunError> {
    let set = |items: &[_]| Set::from_iter(items.iter().copied());
    let kept =
        reduce_fully(all.iter().copied().collect(), |rest| Ok::<_, RunError>(!rest.is_empty() && holds(&set(rest))?))?;
    Ok(set(&kept))
}

/// The causes that were found so far, each with a harm that it does. They are tried first.
pub(crate) type Known = Vec<(Set, Harm)>;

/// Gives the rows their effects.
pub(crate) fn explain(runner: &Runner<'_>, rows: &mut [Row], known: &mut Known) -> Result<(), RunError> {
    let mut open = Vec::from_iter((0..rows.len()).flat_map(|at| MEASURED.map(|harm| (at, harm))));
    open.retain(|(at, harm)| !rows[*at].with(*harm).0.is_empty());
    // A cause is found with the fewest runs where every seed shows its harm.
    open.stable_sort_by_key(|(at, harm)| {
        let row = &rows[*at];
        let is_aimed = matches!(row.failure.target, Target::CoordinatorAndMembers(_));
        (row.failure.kind.is_relative(*harm), row.with(*harm).0.len() < row.own.0.len(), Reverse(*harm), !is_aimed)
    });
    for (number, &(at, harm)) in (1..).zip(&open) {
        runner.begin(format!("finding the cause of harm {number} of {}", open.len()));
        let (row, kind) = (&rows[at], rows[at].failure.kind);
        let found = unless_interrupted(causes(runner, row, harm, known))?;
        let row = &mut rows[at];
        let Some((causes, sound)) = found else {
            // Only further runs could tell the other harms from chance.
            let runs = if harm.is_stop() || !kind.is_relative(harm) { row.with(harm) } else { Default::default() };
            let what = runs.worst_in(harm).and_then(|run| run.shows(harm, kind, &row.sound));
            row.unexplained.extend(what.map(|what| (harm, what)));
            continue;
        };
        row.sound = sound;
        let Some(run) = row.with(harm).worst_in(harm).cloned() else { continue };
        let (what, is_alone) = (run.shows(harm, kind, &row.sound).unwrap_or_default(), causes.len() == 1);
        if causes.is_empty() {
            row.unconfirmed.push(what.clone());
        }
        row.effects.extend(causes.into_iter().map(|(differences, alone)| {
            let what = alone
                .filter(|alone| !is_alone && *alone != what)
                .map_or(what.clone(), |alone| format!("{alone}, with all else sound"));
            Effect { harm, differences, is_by_design: false, is_alone, what, run: run.clone() }
        }));
    }
    Ok(())
}

/// Each cause, with the harm that it does by itself.
type Causes = Vec<(Set, Option<String>)>;

/// Also returns the sound cluster's runs, of which there may now be more.
fn causes(runner: &Runner<'_>, row: &Row, harm: Harm, known: &mut Known) -> Result<(Causes, Runs), RunError> {
    let graver = row.effects.iter().filter(|effect| harm.follows_from(effect.harm) && !effect.differences.is_empty());
    let implied = distinct(graver.map(|effect| effect.differences.clone()));
    if let Some(mut quick) = Experiment::quick(runner, row, harm)? {
        let causes = quick.causes(&implied, known)?;
        if !causes.is_empty() {
            // The figures of other brokers are not reported as this world's.
            return Ok((causes.into_iter().map(|(cause, _)| (cause, None)).collect(), row.sound.clone()));
        }
    }
    let mut experiment = Experiment::of(runner, row, harm);
    Ok((experiment.causes(&implied, known)?, experiment.sound))
}

/// Asks whether variants of the cluster have one harm in one failure.
pub(crate) struct Experiment<'e> {
    runner: &'e Runner<'e>,
    failure: &'e Failure,
    harm: Harm,
    own: Runs,
    sound: Runs,
}

impl<'e> Experiment<'e> {
    pub(crate) fn of(runner: &'e Runner<'e>, row: &'e Row, harm: Harm) -> Experiment<'e> {
        Experiment { runner, failure: &row.failure, harm, own: row.own.clone(), sound: row.sound.clone() }
    }

    /// The same on Tribunal's brokers, if the row's are slow and both show the harm.
    pub(crate) fn quick(runner: &'e Runner<'e>, row: &'e Row, harm: Harm) -> Result<Option<Experiment<'e>>, RunError> {
        let (Some(runner), failure) = (runner.quick.as_deref(), &row.failure) else { return Ok(None) };
        let [own, sound] = [Set::new(), runner.drill.changes.resets()]
            .map(|changes| runner.runs(&changes, failure, &runner.seeds(SEEDS)));
        let quick = Experiment { runner, failure, harm, own: own?, sound: sound? };
        Ok((!quick.hits(&quick.own).is_empty()).then_some(quick))
    }

    /// The seeds of the runs that show the harm.
    fn hits(&self, runs: &Runs) -> Vec<u64> {
        runs.with(self.harm, self.failure.kind, &self.sound).seeds()
    }

    /// The seeds that are likely to show the harm again: one, if every run has shown it.
    fn telling_seeds(&self, runs: &Runs) -> Vec<u64> {
        let hits = self.hits(runs);
        let count = if hits.len() == runs.0.len() { 1 } else { SEEDS };
        distinct(hits.into_iter().chain(runs.seeds())).into_iter().take(count).collect()
    }

    fn find<T>(
        &self,
        changes: &Set,
        seeds: &[u64],
        test: impl Fn(Option<Arc<Run>>) -> Option<T>,
    ) -> Result<Option<T>, RunError> {
        let others = self.other_zones(changes);
        let mut runs = seeds
            .iter()
            .flat_map(|seed| [self.failure].into_iter().chain(&others).map(move |failure| (failure, *seed)));
        runs.find_map(|(failure, seed)| self.runner.run(changes, failure, seed).map(&test).transpose()).transpose()
    }

    /// Changes that move nodes between zones may only move the harm of losing one to another.
    fn other_zones(&self, changes: &Set) -> Vec<Failure> {
        let (own, drill) = (self.failure, self.runner.drill);
        let mut edits = drill.changes.of_set(changes).flat_map(|change| &change.edits);
        let moves =
            own.kind == Kind::ZoneLoss && !own.kind.is_relative(self.harm) && edits.any(Edit::moves_between_zones);
        let all = moves
            .then(|| self.runner.variant(changes))
            .flatten()
            .into_iter()
            .flat_map(|variant| failures::all(&self.runner.drill.base, &variant.scenario));
        let others = all.filter(|other| other.kind == own.kind && other.target != own.target);
        let moved = |other: Failure| match own.sought {
            Some(_) => Failure { name: format!("{}-{}", own.name, other.name), target: other.target, ..own.clone() },
            None => Failure { name: format!("{}-moved", other.name), stretch: own.stretch, ..other },
        };
        others.map(moved).collect()
    }

    fn shown(&self, changes: &Set, seeds: &[u64]) -> Result<Option<String>, RunError> {
        self.find(changes, seeds, |run| run?.shows(self.harm, self.failure.kind, &self.sound))
    }

    /// The harm of a cluster that is sound except for these settings.
    fn shown_by(&self, kept: &Set, seeds: &[u64]) -> Result<Option<String>, RunError> {
        self.shown(&(&self.runner.drill.changes.resets() - kept), seeds)
    }

    /// The fewest of these settings that do the harm.
    fn smallest(&self, settings: &Set, seeds: &[u64]) -> Result<Set, RunError> {
        minimize(settings, |kept| Ok(self.shown_by(kept, seeds)?.is_some()))
    }

    /// Whether these changes remove the harm at every seed, and not by putting a loss in its place.
    pub(crate) fn is_cured_by(&self, changes: &Set) -> Result<bool, RunError> {
        let kind = self.failure.kind;
        let mut harms = vec![self.harm, Harm::Unknown];
        harms.extend(
            [Harm::Lost, Harm::Skipped]
                .into_iter()
                .filter(|harm| *harm > self.harm && !self.own.has(*harm, kind, &self.sound)),
        );
        let fails = |run: Arc<Run>| harms.iter().any(|harm| run.shows(*harm, kind, &self.sound).is_some());
        let more = self.runner.seeds(if self.runner.is_slow || kind.is_relative(self.harm) { 0 } else { SEEDS });
        let seeds = distinct([self.hits(&self.own), self.own.seeds(), more].concat());
        Ok(self.find(changes, &seeds, |run| run.is_none_or(fails).then_some(()))?.is_none())
    }

    /// Empty if the harm may be chance. `implied` are the causes of a graver harm from which it follows.
    fn causes(&mut self, implied: &[Set], known: &mut Known) -> Result<Causes, RunError> {
        let (all, seeds) = (self.runner.drill.changes.resets(), self.telling_seeds(&self.own));
        let is_relative = self.failure.kind.is_relative(self.harm);
        if self.hits(&self.own).is_empty() {
            return Ok(Vec::new());
        } else if !is_relative && self.shown(&all, &seeds)?.is_some() {
            return Ok(vec![(Set::new(), None)]);
        }
        let (mut found, mut reset) = (Causes::new(), Set::from_iter(implied.iter().flatten().copied()));
        let mut suspects =
            distinct(known.iter().map(|(cause, _)| cause.clone()).filter(|cause| cause.is_disjoint(&reset)));
        suspects.stable_sort_by_key(Set::len);
        // These runs do not depend on each other, and the runner keeps them for the loop below.
        let single = &suspects[..suspects.partition_point(|cause| cause.len() == 1)];
        self.runner.each(single, |_, cause| self.shown_by(cause, &seeds))?;
        for cause in suspects {
            if cause.is_disjoint(&reset) && self.shown_by(&cause, &seeds)?.is_some() {
                // In this row, a part of it may be enough.
                let cause = self.smallest(&cause, &seeds)?;
                reset.extend(&cause);
                found.push((cause.clone(), self.shown_by(&cause, &seeds)?));
            }
        }
        loop {
            // A default may be valid only beside that of another setting.
            if self.runner.variant(&reset).is_none() {
                let more = minimize(&(&all - &reset), |more| Ok(self.runner.variant(&(&reset | more)).is_some()))?;
                reset.extend(more);
            }
            if reset == all || self.shown(&reset, &seeds)?.is_none() {
                break;
            }
            if let Some(cause) = self.known_stop(known, &reset, &seeds)? {
                found.push((cause, None));
                break;
            }
            let Some(mut seeds) = self.confirm(&reset, &seeds)? else { break };
            let cause = self.smallest(&(&all - &reset), &seeds)?;
            // A setting may seem necessary only because it shifts the timing of one seed.
            seeds.extend(self.runner.seeds(if self.runner.is_slow { 0 } else { THOROUGH_SEEDS }));
            let cause = self.smallest(&cause, &seeds)?;
            reset.extend(&cause);
            found.push((cause.clone(), self.shown_by(&cause, &seeds)?));
        }
        known.extend(found.iter().map(|(cause, _)| (cause.clone(), self.harm)));
        found.extend(implied.iter().map(|cause| (cause.clone(), None)));
        // Such a harm counts whether or not a setting explains it.
        found.extend((found.is_empty() && !is_relative).then(|| (Set::new(), None)));
        Ok(found)
    }

    /// A cause of the same stop in another row, without which this one is gone. By itself it may stop nothing here, because
    /// the coordinator or controller is then on another broker.
    fn known_stop(&self, known: &Known, reset: &Set, seeds: &[u64]) -> Result<Option<Set>, RunError> {
        let seeds = [seeds, &self.runner.seeds(if self.runner.is_slow { 0 } else { SEEDS })].concat();
        for (cause, _) in known.iter().filter(|(_, harm)| *harm == self.harm && harm.is_stop()) {
            let without = reset | cause;
            if self.runner.variant(&without).is_some() && self.shown(&without, &seeds)?.is_none() {
                return Ok(Some(cause.clone()));
            }
        }
        Ok(None)
    }

    /// Tells from chance a harm that a variant shows at one of `seeds`. Returns the seeds with which to search for its cause.
    fn confirm(&mut self, changes: &Set, seeds: &[u64]) -> Result<Option<Vec<u64>>, RunError> {
        let (runner, failure, sound) = (self.runner, self.failure, self.runner.drill.changes.resets());
        let runs = |count| runner.runs(changes, failure, &distinct([seeds, &runner.seeds(count)].concat()));
        if !failure.kind.is_relative(self.harm) {
            let own = runs(if runner.is_slow { 0 } else { SEEDS })?;
            let is_rare = !runner.is_slow && self.hits(&own).len() < own.0.len();
            let is_shared = is_rare && self.shown(&sound, &runner.seeds(THOROUGH_SEEDS))?.is_some();
            return Ok((!is_shared).then(|| self.telling_seeds(&own)));
        }
        let mut own = runs(0)?;
        for round in if runner.is_slow { SLOW_ROUNDS } else { ROUNDS } {
            for seed in runner.seeds(round.seeds[1]).into_iter().skip(self.sound.0.len()) {
                self.sound.0.extend(runner.run(&sound, failure, seed)?);
                if self.hits(&own).is_empty() {
                    return Ok(None);
                }
            }
            own = runs(round.seeds[0])?;
            match self.hits(&own).len() {
                hits if hits >= round.enough => return Ok(Some(self.telling_seeds(&own))),
                hits if hits < round.least => break,
                _ => {}
            }
        }
        Ok(None)
    }
}
