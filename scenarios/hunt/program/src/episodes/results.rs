//! Runs episodes, gives each its result, and makes a finding of a failure.

use std::slice::from_ref;
use std::time::Duration;

use tribunal_contract::SortedSet;
use tribunal_host::lock;
use tribunal_hunt::internal::reduce;
use tribunal_language::internal::{Circumstance, InputKind, PlaceEvent};
use tribunal_model::ProgramProperty;
use tribunal_model::ProgramProperty::{AtLeastOnce, AtMostOnce, Verify};
use tribunal_reports::program_hunt::{Attempt, Outcome};
use tribunal_service::app_faults::obstacle;
use tribunal_service::diagnosis::Absence;
use tribunal_service::run::episodes::{Begun, has_episodes};
use tribunal_sim::stable_hash;
use tribunal_world::internal::Remedy;

use super::profile::{BUSY, Profile};
use super::{Episode, Generator, Position};
use crate::batches::is_of_delivery;
use crate::confirm::Blame;
use crate::excuses::SLOW_RECOVERY;
use crate::explain::{consequences, remedies};
use crate::template::append;
use crate::trial::Trial;
use crate::{Hunter, Problem, State, Tried, flaky};

/// The most episodes in a trial, and the same if only a verifier at its end would show a failure.
const PER_TRIAL: (usize, usize) = (16, 8);
/// The same with a JVM. Its restarts take so long that a larger trial would not end within a short budget.
const WITH_JVM: usize = 5;
/// What each episode adds to the time limit of its trial. A service that stalls ends the trial much sooner.
const PER_EPISODE: Duration = Duration::from_secs(3_600);
/// The rank of a fault at a place that only another fault has brought about.
const AT_NEW_PLACE: u32 = 25;
/// How many times as often an episode that has reached something new is part of a combination.
const NEW_WEIGHT: usize = 4;

impl State {
    pub(crate) fn settle_episode(&mut self, episode: &Episode, attempt: Attempt) {
        if episode.is_single() {
            self.record.coverage.count_of(episode.generator.name(), episode.kind, attempt.outcome);
        }
        self.record.attempts.push(attempt);
    }

    pub(crate) fn warn(&mut self, warning: String) {
        if !self.record.warnings.contains(&warning) {
            self.record.warnings.push(warning);
        }
    }
}

/// Each episode of a trial after its number.
fn numbered(episodes: &[Episode]) -> impl Iterator<Item = (u32, &Episode)> {
    (u32::from(episodes.first().is_some_and(|first| first.position != Position::First))..).zip(episodes)
}

impl Hunter<'_> {
    fn profile(&self, can_feed: bool) -> Profile<'_> {
        Profile { plan: &self.options.template.scenario.plan, baseline: &self.baseline, can_feed }
    }

    /// Fills the queue anew. A command beside the apps has deadlines of its own, and gets only request faults.
    pub(crate) fn list_episodes(&self, state: &mut State, may_feed: bool) {
        let (options, scenario) = (self.options, &self.options.template.scenario);
        let never = scenario
            .live()
            .apps
            .iter()
            .flat_map(|app| app.never.iter().flatten().map(|what| format!("{} for {}", what.quoted(), app.name)));
        if let Some(all) = never.reduce(|all, one| format!("{all}, {one}")) {
            state.warn(format!("`never` rules out {all}; such faults are neither tried nor counted"));
        }
        if !options.is_simulated() || options.has_command() {
            return;
        } else if self.more.requests_only {
            return state.warn("with --requests-only, no other faults were tried or counted".to_owned());
        } else if has_episodes(&scenario.plan) {
            return state.warn(
                "the scenario has episodes of its own, so the hunt adds only faults at Kafka requests".to_owned(),
            );
        }
        let obstacle = obstacle(&scenario.plan, InputKind::Usual)
            .or(scenario.serving.probes.then_some("the run ends with final reads"));
        obstacle.into_iter().for_each(|why| {
            state.warn(format!("the service gets no further input, so most faults need a trial each: {why}"))
        });
        let (profile, queue) = (self.profile(may_feed && obstacle.is_none()), &mut state.episodes);
        queue.listed -= std::mem::take(&mut queue.waiting).len();
        (queue.can_feed, queue.seeds) = (profile.can_feed, options.seeds.clone());
        queue.per_trial = match () {
            () if self.baseline.run.files.iter().any(|file| file.ends_with("libjvm.so")) => WITH_JVM,
            () if options.checks_each_turn() => PER_TRIAL.0,
            () => PER_TRIAL.1,
        };
        for (app, places) in &self.baseline.run.survey.places {
            queue.places.extend(places.iter().map(|seen| (app.clone(), seen.place.clone())));
        }
        let mut all = [profile.at_places(), profile.at_requests(&state.queue), profile.operations()].concat();
        all.retain(|one| stable_hash(&(&one.subject, one.kind)) % options.part.1 + 1 == options.part.0);
        self.enqueue(state, all);
    }

    fn enqueue(&self, state: &mut State, mut all: Vec<Episode>) {
        let is_ruled_out = |(what, app): &(Circumstance, Option<String>)| {
            self.options.rules_out(*what, |name| app.as_ref().is_none_or(|app| app == name))
        };
        all.retain(|one| !one.assumes.iter().any(is_ruled_out));
        for slow in all.extract_if(.., |one| u128::from(one.delay_ms) > self.options.max_delay.as_millis()) {
            (state.record.coverage.too_slow, state.episodes.listed) =
                (state.record.coverage.too_slow + 1, state.episodes.listed + 1);
            state.settle_episode(&slow, slow.attempt(Outcome::LeftOut, "longer than --max-delay"));
        }
        state.episodes.add(all);
    }

    /// Unlike the trials of request faults, these let the session of a dead process expire at once, as `serve` does.
    pub(crate) fn with_episodes(&self, episodes: &[Episode]) -> String {
        let timeout = self.baseline.timeout(&[]) + PER_EPISODE * episodes.len() as u32;
        let mut document = self.options.with_kafka_timeouts(&self.options.template.with(&[], timeout));
        append(&mut document, "fault", numbered(episodes).flat_map(|(number, one)| one.tables(number)).collect());
        document.to_string()
    }

    pub(crate) fn settle_episodes(&self, mut episodes: Vec<Episode>, trial: Tried) -> Result<(), Problem> {
        let trial = match trial {
            Ok(Some(trial)) => trial,
            // The checks have worked without faults, so an episode has broken one.
            Err(Problem::Usage(why)) => {
                self.set_back(episodes, &why);
                return Ok(());
            }
            other => {
                lock(self.state).episodes.put_back(episodes);
                return other.map(drop);
            }
        };
        let begun = Vec::from_iter(
            numbered(&episodes)
                .map_while(|(number, _)| trial.observed.episodes.iter().find(|one| one.number == number)),
        );
        let unreached = episodes.split_off(begun.len());
        if trial.failure().is_none() {
            episodes.into_iter().zip(begun).for_each(|(one, begun)| self.pass_episode(one, begun, &trial));
            match self.is_over() {
                true => lock(self.state).episodes.put_back(unreached),
                false => self.set_back(unreached, "the service did not commit the earlier input"),
            }
            return Ok(());
        }
        lock(self.state).episodes.put_back(unreached);
        let Some(last) = begun.last() else { return Err(flaky(&trial)) };
        self.announce(&trial);
        let is_located = last.ended.is_none();
        let put_back = || lock(self.state).episodes.put_back(episodes.clone());
        let Some((suspects, failed)) =
            self.with_normal_starts(&episodes, &trial, is_located).inspect_err(|_| put_back())?
        else {
            self.end_early_starts(&trial.failure().unwrap_or_default().1);
            put_back();
            return Ok(());
        };
        let (blamed, result) = self.investigate_episodes(suspects, &failed, is_located).inspect_err(|_| put_back())?;
        let are_checked = is_located
            && self.options.checks_each_turn()
            && trial.observed.violations.iter().all(|(name, _)| is_of_delivery(name));
        for (one, begun) in episodes.into_iter().zip(begun) {
            match &result {
                Some((outcome, note)) if blamed.contains(&one) => {
                    lock(self.state).settle_episode(&one, trial.timed(one.attempt(*outcome, note)))
                }
                Some(_) if are_checked && begun.ended.is_some() => self.pass_episode(one, begun, &trial),
                _ => lock(self.state).episodes.put_back(vec![one]),
            }
        }
        if result.is_none() {
            self.stop_feeding(&trial.failure().unwrap_or_default().1);
            self.list_episodes(&mut lock(self.state), false);
        }
        Ok(())
    }

    /// The episodes that fail in the same way without early starts, and their trial. Without time for that, the failure stands.
    fn with_normal_starts<'e>(
        &self,
        all: &'e [Episode],
        failed: &Trial,
        is_located: bool,
    ) -> Result<Option<(&'e [Episode], Trial)>, Problem> {
        let last = &all[all.len() - 1..];
        let as_it_is = || Ok(Some((all, failed.clone())));
        if !failed.observed.has_started_early || is_located && self.known_episodes(last, failed).is_some() {
            return as_it_is();
        }
        for episodes in (is_located && all.len() > 1).then_some(last).into_iter().chain([all]) {
            match self.run(&self.with_episodes(episodes), &|| self.is_too_late()) {
                Ok(Some(again)) if again.symptom() == failed.symptom() => return Ok(Some((episodes, again))),
                Ok(None) => return as_it_is(),
                Ok(_) | Err(Problem::Usage(_)) => {}
                Err(problem) => return Err(problem),
            }
        }
        Ok(None)
    }

    /// Returns episodes without a result to the queue, until one has had such a trial to itself.
    fn set_back(&self, mut episodes: Vec<Episode>, why: &str) {
        let (state, why) = (&mut *lock(self.state), self.options.template.hide(why));
        if let [one] = &episodes[..] {
            state.warn(format!("a fault was not tested: {why}"));
            return state.settle_episode(one, one.attempt(Outcome::NotInjected, &why));
        }
        episodes.iter_mut().for_each(|one| one.setbacks += 1);
        state.episodes.put_back(episodes);
    }

    fn pass_episode(&self, mut episode: Episode, begun: &Begun, trial: &Trial) {
        let state = &mut *lock(self.state);
        let profile = self.profile(state.episodes.can_feed);
        if !begun.is_injected {
            if episode.setbacks > 0 || episode.position != Position::Any || episode.generator == Generator::Combinations
            {
                return state.settle_episode(
                    &episode,
                    episode.attempt(Outcome::NotInjected, "its call or request did not come"),
                );
            }
            episode.input.extend(profile.input(1_000, 2 * BUSY, 3, 300));
            return state.episodes.put_back(vec![Episode { setbacks: 1, ..episode }]);
        }
        let time = begun.began..begun.ended.unwrap_or(trial.observed.seconds);
        let passed = episode.attempt(Outcome::Passed, begun.excuse.as_deref().unwrap_or_default());
        state.settle_episode(&episode, Attempt { program_s: time.end - time.start, ..passed });
        if begun.excuse.is_some() {
            state.warn(SLOW_RECOVERY.to_owned());
        }
        // A place that appears only now belongs to the recovery from this episode, or needs its input.
        let mut further = Vec::new();
        for app in profile.own_apps().filter(|_| episode.parts.is_empty()) {
            for seen in trial.observed.survey.places.get(&app.name).into_iter().flatten() {
                if seen.episode == begun.number
                    && seen.place.is_lasting
                    && state.episodes.places.insert((app.name.clone(), seen.place.clone()))
                {
                    let kill =
                        |applied| profile.fault_at(app, seen, (PlaceEvent::Kill, applied), 1).during(&episode, 0);
                    further.extend([false, true].map(|applied| Episode {
                        kind: "kill at a rare place",
                        rank: AT_NEW_PLACE,
                        ..kill(applied)
                    }));
                }
            }
        }
        let requests = trial.observed.requests.iter().filter(|one| time.contains(&one.at));
        let responses =
            requests.filter(|one| state.episodes.responses.insert((one.api.clone(), one.response.clone()))).count();
        let weight = if responses + further.len() > 0 { NEW_WEIGHT } else { 1 };
        state.episodes.survived.extend(std::iter::repeat_n(episode, weight));
        self.enqueue(state, further);
    }

    /// The episodes that a failure needs, and their result. They have none if the service takes no further input at all.
    fn investigate_episodes(
        &self,
        episodes: &[Episode],
        failed: &Trial,
        is_located: bool,
    ) -> Result<Investigated, Problem> {
        let last = &episodes[episodes.len() - 1..];
        if (is_located || episodes.len() == 1)
            && let Some(note) = self.known_episodes(last, failed)
        {
            return Ok((last.to_vec(), Some((Outcome::Failed, note))));
        }
        self.report("confirming a failure");
        let mut trial = failed.clone();
        let mut fails = |fewer: &[Episode]| -> Result<bool, Problem> {
            let tried = match self.run(&self.with_episodes(fewer), &|| fewer.is_empty() || self.is_too_late()) {
                Err(Problem::Usage(_)) => None,
                tried => tried?,
            };
            Ok(tried.filter(|again| again.symptom() == failed.symptom()).map(|again| trial = again).is_some())
        };
        let blamed = match episodes.len() {
            // The episodes that the trial has not reached do not belong in the saved scenario.
            1 if self.options.shrink && failed.scenario != self.with_episodes(last) => {
                fails(last).map(|_| last.to_vec())?
            }
            1 => last.to_vec(),
            _ if !self.options.shrink => if is_located { last } else { episodes }.to_vec(),
            _ if is_located && fails(last)? => last.to_vec(),
            count @ 3.. if is_located && fails(&episodes[count - 2..])? => {
                reduce(episodes[count - 2..].to_vec(), |rest| Ok::<_, Problem>(rest != last && fails(rest)?))?
            }
            _ => reduce(episodes.to_vec(), &mut fails)?,
        };
        let mut shown = blamed.clone();
        for simpler in self.simpler(&blamed) {
            if fails(from_ref(&simpler))? {
                shown = vec![simpler];
                break;
            }
        }
        let is_confirmed = failed.observed.is_repeatable || failed.proves_loss() || fails(&shown)? && fails(&shown)?;
        if !is_confirmed {
            return Ok((
                blamed,
                Some((
                    Outcome::Unconfirmed,
                    format!("it did not fail again: {}", failed.failure().unwrap_or_default().1),
                )),
            ));
        }
        if shown.iter().all(|one| one.steps.is_empty())
            && !self.must_take_more_input(&trial)
            && !self.takes_slow_input()?
        {
            return Ok((blamed, None));
        }
        let note = match self.known_episodes(&shown, &trial) {
            Some(note) => note,
            None => self.add_finding(self.blame(&shown, &trial), &trial.scenario, &trial, (1, 1))?,
        };
        Ok((blamed, Some((Outcome::Failed, note))))
    }

    /// The input of these episodes alone, and the parts of a combined one, as far as those have not passed already.
    fn simpler(&self, blamed: &[Episode]) -> Vec<Episode> {
        let (survived, profile) = (&lock(self.state).episodes.survived, self.profile(true));
        let unproven = blamed
            .iter()
            .filter(|one| !one.steps.is_empty() && !one.input.is_empty() && !one.has(Circumstance::MorePartitions));
        let inputs = SortedSet::from_iter(
            unproven.map(|one| &one.input).filter(|input| survived.iter().all(|one| one.input != **input)),
        );
        let parts = blamed
            .iter()
            .flat_map(|one| &one.parts)
            .filter(|part| self.options.shrink && survived.iter().all(|one| one.steps != part.steps));
        let alone = |input: &Vec<_>| profile.only(("burst", 0), "more records than the scenario has", input.clone());
        inputs.into_iter().map(alone).chain(parts.cloned()).collect()
    }

    /// A verifier or a job may expect just the scenario's input, and a service may reject copies of a file's records.
    fn takes_slow_input(&self) -> Result<bool, Problem> {
        let profile = self.profile(true);
        let control = profile.only(("burst", 0), "slow input", profile.input(0, BUSY, 1, 500));
        Ok(self
            .run(&self.with_episodes(&[control]), &|| self.is_too_late())?
            .is_some_and(|trial| trial.failure().is_none()))
    }

    /// The note for a failure whose cause is accepted or confirmed. In any case, faults like these come last from now on.
    fn known_episodes(&self, episodes: &[Episode], trial: &Trial) -> Option<String> {
        let (Blame { signature, cause, .. }, symptom, accepted) =
            (self.blame(episodes, trial), trial.symptom(), &self.more.accepted);
        let suspects = episodes.iter().flat_map(|one| &one.suspects);
        if let [one] = episodes {
            let (state, own) = (&mut *lock(self.state), &one.suspects[0]);
            state.episodes.postponed.insert(own.clone());
            let classes = self.baseline.classes.iter().filter(|_| own.1.is_none());
            state.queue.singles.postponed.extend(classes.map(|class| (class.selector.clone(), own.0)));
        }
        let of_requests = || {
            suspects
                .clone()
                .filter(|(_, part)| part.is_none())
                .find_map(|(family, _)| accepted.entry_at_request(&symptom, family))
        };
        let causes = suspects.clone().map(|suspect| (symptom.clone(), vec![suspect.clone()])).chain([cause]);
        let entry = accepted.entry(&signature).or_else(of_requests);
        let note = self.known(trial, &signature, entry, &Vec::from_iter(causes));
        // The other faults of an accepted cause were its duplicates when it was printed.
        if let (Some(_), [one]) = (entry, episodes) {
            lock(self.state).causes.entry((symptom, vec![one.suspects[0].clone()])).or_insert(signature);
        }
        note
    }

    fn blame(&self, episodes: &[Episode], trial: &Trial) -> Blame {
        let (symptom, last, run) = (trial.symptom(), &episodes[episodes.len() - 1], &trial.observed);
        let named = Vec::from_iter(episodes.iter().map(|one| format!("{} at {}", one.suspects[0].0, one.subject)));
        // Every process restarts some day.
        let assumed =
            SortedSet::from_iter(episodes.iter().flat_map(|one| &one.assumes).filter(|(what, app)| match what {
                Circumstance::Restart => app.as_ref().is_some_and(|app| !run.survey.clients.contains(app)),
                Circumstance::Unavailable => false,
                _ => true,
            }));
        let keys = assumed.into_iter().map(|(what, app)| {
            let table = app.as_ref().map_or("an [[app]]".to_owned(), |app| format!("the [[app]] {app}"));
            format!("if this cannot happen to your service, add `never = [{}]` to {table}", what.quoted())
        });
        let has_place = episodes
            .iter()
            .any(|one| one.request.is_none() && matches!(one.generator, Generator::Combinations | Generator::Places));
        Blame {
            signature: format!("{symptom} after {}", named.join(" and ")),
            cause: (symptom, episodes.iter().map(|one| one.suspects[0].clone()).collect()),
            name: last.kind.to_owned(),
            faults: episodes.iter().flat_map(Episode::described).collect(),
            steps: run.survey.steps.iter().filter(|_| has_place).cloned().chain(consequences(run)).collect(),
            remedies: remedies_of(last, trial).into_iter().chain(keys).collect(),
        }
    }
}

type Investigated = (Vec<Episode>, Option<(Outcome, String)>);

/// The remedies that fit both the fault and what has followed it.
fn remedies_of(episode: &Episode, trial: &Trial) -> Vec<String> {
    let (run, kind) = (&trial.observed, trial.failure().unwrap_or_default().0);
    let (property, absence) =
        (ProgramProperty::from_name(kind), run.diagnosis.of_deliveries.or(run.diagnosis.of_verifiers));
    let fits = |remedy: &Remedy| match remedy {
        Remedy::SendWithKey => property == Some(AtMostOnce) && run.diagnosis.remedies.is_empty() && !run.has_app_failed,
        // Nothing has followed the request.
        Remedy::SetTimeout => absence == Some(Absence::Stalled) && !run.survey.has_continued,
        Remedy::SkipOddRecord => run.has_app_failed && absence != Some(Absence::Lost),
        _ => matches!(property, Some(AtLeastOnce | Verify)) && absence == Some(Absence::Lost),
    };
    match episode.remedy.filter(fits) {
        Some(remedy) => vec![remedy.to_string()],
        // The requests show what has become of a record only if one app both reads and writes it, and the disk keeps its writes.
        None if run.survey.clients.len() > 1 || episode.has(Circumstance::PowerLoss) => Vec::new(),
        // The process may have destroyed a result that it had stored before its commit.
        None if property == Some(AtLeastOnce)
            && episode.generator == Generator::Places
            && episode.request.is_none()
            && episode.has(Circumstance::Restart) =>
        {
            Vec::new()
        }
        None => remedies(run, episode.request.as_slice(), kind),
    }
}
