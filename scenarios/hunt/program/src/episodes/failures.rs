//! Finds the faults that the failure of a service needs, and makes a finding of them unless their cause is known.

use std::slice::from_ref;

use tribunal_contract::{SortedSet, StableSort};
use tribunal_host::lock;
use tribunal_language::internal::{Circumstance, Workload};
use tribunal_model::ProgramProperty;
use tribunal_model::ProgramProperty::AtMostOnce;
use tribunal_reports::program_hunt::Outcome;

use super::profile::BUSY;
use super::results::Hit;
use super::{Class, Episode, Generator, RESTART, ServiceFault, Suspect};
use crate::confirm::{Blame, NAMED};
use crate::explain::{consequences, remedies};
use crate::shrink::Shrinker;
use crate::trial::Trial;
use crate::{Hunter, Problem};

/// The numbers of the likeliest faults that are tried first.
const LIKELIEST: [usize; 2] = [3, 8];
/// The seconds by which a record may have been sent before it was seen.
const SEEN_WITHIN: f64 = 0.3;
/// The family that all faults at one place share.
const ANY_FAULT: &str = "any fault";

/// A fault with the index of its episode. Without one, it has an episode to itself.
type Placed = (Option<usize>, ServiceFault);

pub(super) enum Explanation {
    /// The faults that the failure needs, with their result and a note.
    Faults(Vec<ServiceFault>, Outcome, String),
    /// The service, or its verifier, takes no more input than the scenario has.
    FurtherInput,
    /// The trial passes with normal starts.
    EarlyStart,
}

/// The episodes that have some of these faults, with only those.
fn reduced(episodes: &[Episode], faults: &[Placed]) -> Vec<Episode> {
    let own = |index| Vec::from_iter(faults.iter().filter(|(of, _)| *of == index).map(|(_, one)| one.clone()));
    let kept = episodes.iter().enumerate().map(|(index, one)| {
        let mut faults = own(Some(index));
        // The order in a file decides between two faults at one call.
        faults.stable_sort_by_key(|fault| {
            one.faults.iter().position(|other| (other.at_ms, &other.steps) == (fault.at_ms, &fault.steps))
        });
        Episode { faults, position: one.position, input: one.input.clone() }
    });
    kept.filter(|one| !one.faults.is_empty()).chain(own(None).into_iter().map(Episode::of)).collect()
}

impl Hunter<'_> {
    /// `suspects` are the injected faults of the episodes that no check has cleared.
    pub(super) fn explain(
        &self,
        episodes: &[Episode],
        suspects: &[Hit<'_>],
        failed: &Trial,
    ) -> Result<Explanation, Problem> {
        if let [one] = suspects
            && let Some(note) = self.known_faults(from_ref(one.fault), failed)
        {
            return Ok(Explanation::Faults(vec![one.fault.clone()], Outcome::Failed, note));
        }
        self.report("shrinking a failure");
        let all = episodes
            .iter()
            .enumerate()
            .flat_map(|(index, one)| one.faults.iter().map(move |fault| (Some(index), fault.clone())));
        let (all, scenario_of) =
            (Vec::from_iter(all), |faults: &[Placed]| self.with_episodes(&reduced(episodes, faults)));
        let mut shrinker = Shrinker::new(self, all.clone(), failed.clone(), &scenario_of);
        if self.shrinks() {
            shrinker.shrink_quickly(&[self.guesses(suspects, failed), vec![all]].concat())?;
        } else if failed.observed.has_started_early {
            shrinker.try_faults(&all)?;
        }
        if shrinker.trial.observed.has_started_early && !self.is_too_late() {
            return Ok(Explanation::EarlyStart);
        }
        if (!self.shrinks() || shrinker.trial.scenario == failed.scenario) && !suspects.is_empty() {
            shrinker.faults = suspects.iter().map(|hit| (Some(hit.episode), hit.fault.clone())).collect();
        }
        let in_order =
            |faults: &[Placed]| Vec::from_iter(reduced(episodes, faults).into_iter().flat_map(|one| one.faults));
        let blamed = in_order(&shrinker.faults);
        if self.shrinks()
            && let Some(note) = self.known_faults(&blamed, &shrinker.trial)
        {
            return Ok(Explanation::Faults(blamed, Outcome::Failed, note));
        }
        // A finding is simplest with the scenario's own input.
        if let [ServiceFault { single: Some(single), .. }] = &blamed[..]
            && let schedule = from_ref(&single.injection)
            && let Some(Some(trial)) = self.fails(&self.scenario(schedule), schedule, &failed.symptom())?
        {
            let result = self.attempt_of(schedule.to_vec(), trial)?;
            return Ok(Explanation::Faults(blamed, result.outcome, result.note));
        }
        for simpler in self.simpler(&reduced(episodes, &shrinker.faults)) {
            if shrinker.try_faults(&[(None, simpler)])? {
                break;
            }
        }
        let (shown, trial) = (in_order(&shrinker.faults), shrinker.trial);
        if shown.iter().all(|one| one.steps.is_empty())
            && !self.must_take_more_input(&trial)
            && !self.takes_slow_input()?
        {
            return Ok(Explanation::FurtherInput);
        }
        let (failures, runs) = if trial.observed.is_repeatable { (1, 1) } else { self.repeat(&trial, &[])? };
        if 2 * failures <= runs && !trial.proves_loss() {
            let note = format!("reproduced {failures} of {runs}: {}", trial.failure().unwrap_or_default().1);
            return Ok(Explanation::Faults(blamed, Outcome::Unconfirmed, note));
        }
        let note = match self.known_faults(&shown, &trial) {
            Some(note) => note,
            None => {
                let signature =
                    self.add_finding(self.blame(&shown, &trial), &trial.scenario, &trial, (failures, runs))?;
                self.note_cause(&shown, &trial, &signature);
                signature
            }
        };
        Ok(Explanation::Faults(blamed, Outcome::Failed, note))
    }

    /// More and more of the suspects, beginning with those that the first harmed record has met.
    fn guesses(&self, suspects: &[Hit<'_>], failed: &Trial) -> Vec<Vec<Placed>> {
        let (mut suspects, harmed_at) = (suspects.to_vec(), failed.observed.diagnosis.harmed_at);
        let distance = |hit: &Hit<'_>| match harmed_at.map(|at| hit.at - at + SEEN_WITHIN) {
            None => hit.at,
            Some(later @ 0.0..) => later,
            // One that had ended by then is less likely.
            Some(earlier) => 1.0 + 4.0 * (-earlier - hit.fault.cost_ms as f64 / 1e3).max(0.0),
        };
        suspects.stable_sort_by(|a, b| distance(a).total_cmp(&distance(b)));
        let can_feed = lock(self.state).episodes.can_feed;
        let alone = suspects
            .first()
            .filter(|_| harmed_at.is_some() || suspects.len() == 1)
            .map(|hit| vec![(None, self.with_own_input(can_feed, hit.fault))]);
        let all = Vec::from_iter(suspects.iter().map(|hit| (Some(hit.episode), hit.fault.clone())));
        let likeliest = LIKELIEST
            .iter()
            .filter(|count| harmed_at.is_some() && **count < all.len())
            .map(|count| all[..*count].to_vec());
        alone.into_iter().chain(likeliest).chain([all.clone()]).collect()
    }

    /// The input of these episodes alone unless it has passed already, the parts of a combined fault, and a fault with less input.
    fn simpler(&self, blamed: &[Episode]) -> Vec<ServiceFault> {
        let (queue, profile) = (&lock(self.state).episodes, self.profile(true));
        let faults = Vec::from_iter(blamed.iter().flat_map(|one| &one.faults));
        let own = faults
            .iter()
            .filter(|one| !one.steps.is_empty() && !one.has(Circumstance::MorePartitions))
            .map(|one| &one.input);
        let inputs = SortedSet::from_iter(own.chain(blamed.iter().map(|one| &one.input)));
        let unproven = inputs.into_iter().filter(|input| !input.is_empty() && !queue.survived.contains(*input));
        let mut all = Vec::from_iter(
            unproven.map(|input| profile.only(("burst", 0), "more records than the scenario has", input.clone())),
        );
        if let [one] = faults[..]
            && self.shrinks()
        {
            all.extend(one.parts.iter().cloned());
            all.extend(
                (one.at_ms > 0 || !blamed[0].input.is_empty()).then(|| self.with_own_input(queue.can_feed, one)),
            );
        }
        all
    }

    /// Whether a failure with more input and no fault is the service's. A verifier or a job may expect just the scenario's input,
    /// and a service may reject copies of a file's records.
    fn must_take_more_input(&self, failed: &Trial) -> bool {
        let mut workloads = self.options.template.scenario.plan.workloads.iter();
        let is_of_delivery = |(name, _): &(String, String)| {
            use ProgramProperty::*;
            matches!(ProgramProperty::from_name(name), Some(AtLeastOnce | AtMostOnce | FilteredOut | OrderPerKey))
        };
        failed.observed.is_repeatable
            && failed.observed.exits.is_empty()
            && failed.observed.violations.first().is_some_and(is_of_delivery)
            && !workloads.any(|one| matches!(one, Workload::Producer(of) if of.file.is_some()))
    }

    /// A verifier or a job may expect just the scenario's input, and a service may reject copies of a file's records.
    /// Without time for that trial, the failure stands.
    fn takes_slow_input(&self) -> Result<bool, Problem> {
        let profile = self.profile(true);
        let control = profile.only(("burst", 0), "slow input", profile.input(0, BUSY, 1, 500));
        Ok(self
            .run(&self.with_episodes(&[Episode::of(control)]), &|| self.is_too_late())?
            .is_none_or(|trial| trial.failure().is_none()))
    }

    /// What a fault has in common with others that show the same mistake.
    fn suspects_of(&self, fault: &ServiceFault, trial: &Trial) -> Vec<Suspect> {
        let mut all = fault.suspects.clone();
        all.extend(fault.at_place.iter().map(|_| (ANY_FAULT, Some(fault.subject.clone()))));
        // Records are delivered again after these too.
        if trial.failure().is_some_and(|(kind, _)| kind == AtMostOnce.name()) && fault.rebalances() {
            all.push((RESTART, fault.suspects[0].1.clone()));
        }
        // Only the trial tells which app has sent a request.
        let (profile, exit) = (self.profile(true), trial.observed.survey.exits.last());
        let stopped = exit
            .filter(|_| fault.class == Class::Stop && fault.request.is_some())
            .and_then(|(_, app)| profile.app(app));
        all.extend(stopped.map(|app| profile.suspect(RESTART, app)));
        all
    }

    /// Makes later failures of this kind duplicates.
    fn note_cause(&self, faults: &[ServiceFault], trial: &Trial, signature: &str) {
        let state = &mut *lock(self.state);
        for one in faults {
            // Of several faults each may be harmless elsewhere.
            let is_own = |(index, (family, _)): &(usize, Suspect)| {
                *family == ANY_FAULT || faults.len() == 1 && (*index == 0 || *index >= one.suspects.len())
            };
            for (_, suspect) in self.suspects_of(one, trial).into_iter().enumerate().filter(is_own) {
                state.causes.entry((trial.symptom(), vec![suspect])).or_insert_with(|| signature.to_owned());
            }
        }
    }

    /// The note for a failure whose cause is accepted or confirmed. In any case, faults like these come last from now on.
    fn known_faults(&self, faults: &[ServiceFault], trial: &Trial) -> Option<String> {
        let (Blame { signature, cause, .. }, symptom, accepted) =
            (self.blame(faults, trial), trial.symptom(), &self.more.accepted);
        let suspects = Vec::from_iter(faults.iter().flat_map(|one| self.suspects_of(one, trial)));
        let mut state = lock(self.state);
        if let [one] = faults {
            let own = &one.suspects[0];
            state.episodes.postponed.insert(own.clone());
            let classes = self.baseline.classes.iter().filter(|_| own.1.is_none());
            state.queue.singles.postponed.extend(classes.map(|class| (class.selector.clone(), own.0)));
        } else if let Some(last) = faults.last() {
            state.episodes.pool.retain(|one| (&one.subject, one.class) != (&last.subject, last.class));
        }
        // The hunt that has printed an accepted cause may have met another of its duplicates first.
        let of_duplicate = |one: &ServiceFault| {
            let own = one.suspects.first()?;
            let entry = accepted.entry(&format!("{symptom} after {} at {}", own.0, one.subject))?;
            let shared = self.suspects_of(one, trial).split_off(one.suspects.len());
            shared
                .iter()
                .filter(|_| one.request.is_none() || one.rebalances())
                .chain([own])
                .any(|suspect| suspects.contains(suspect))
                .then_some(entry)
        };
        let of_request =
            |(family, part): &Suspect| accepted.entry_at_request(&symptom, family).filter(|_| part.is_none());
        let entry = accepted
            .entry(&signature)
            .or_else(|| suspects.iter().find_map(of_request))
            .or_else(|| state.episodes.all.iter().find_map(of_duplicate));
        drop(state);
        let causes = suspects.into_iter().map(|suspect| (symptom.clone(), vec![suspect])).chain([cause]);
        let note = self.known(trial, &signature, entry, &Vec::from_iter(causes));
        if entry.is_some() {
            self.note_cause(faults, trial, &signature);
        }
        note
    }

    fn blame(&self, faults: &[ServiceFault], trial: &Trial) -> Blame {
        let (symptom, last, run) = (trial.symptom(), &faults[faults.len() - 1], &trial.observed);
        let mut named = Vec::from_iter(faults.iter().map(|one| format!("{} at {}", one.suspects[0].0, one.subject)));
        named.dedup();
        if named.len() > NAMED {
            named = vec!["a sequence of faults".to_owned()];
        }
        // Every process restarts some day.
        let assumed =
            SortedSet::from_iter(faults.iter().flat_map(|one| &one.assumes).filter(|(what, app)| match what {
                Circumstance::Restart => app.as_ref().is_some_and(|app| !run.survey.clients.contains(app)),
                Circumstance::Unavailable => false,
                _ => true,
            }));
        let keys = assumed.into_iter().map(|(what, app)| {
            let table = app.as_ref().map_or("an [[app]]".to_owned(), |app| format!("the [[app]] {app}"));
            format!("if this cannot happen to your service, add `skip_faults = [{}]` to {table}", what.quoted())
        });
        let requests = Vec::from_iter(faults.iter().filter_map(|one| one.request.clone()));
        let has_place = faults
            .iter()
            .any(|one| one.request.is_none() && matches!(one.generator, Generator::Combinations | Generator::Places));
        Blame {
            signature: format!("{symptom} after {}", named.join(" and ")),
            cause: (symptom, faults.iter().map(|one| one.suspects[0].clone()).collect()),
            name: last.kind.to_owned(),
            faults: faults.iter().flat_map(ServiceFault::described).collect(),
            steps: run.survey.steps.iter().filter(|_| has_place).cloned().chain(consequences(run, &requests)).collect(),
            remedies: remedies(run, last.request.as_slice(), trial.failure().unwrap_or_default().0)
                .into_iter()
                .chain(keys)
                .collect(),
        }
    }
}
