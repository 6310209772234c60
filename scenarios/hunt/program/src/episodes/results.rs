//! Writes episodes as a scenario, and gives each of their faults its result.

use std::time::Duration;

use tribunal_contract::{SortedSet, StableSort};
use tribunal_host::lock;
use tribunal_model::ProgramProperty;
use tribunal_reports::program_hunt::{Attempt, Outcome};
use tribunal_service::run::episodes::Begun;

use super::failures::Explanation;
use super::profile::BUSY;
use super::queue::ALONE_AFTER;
use super::{Class, Episode, Position, ServiceFault, numbered};
use crate::excuses::SLOW_RECOVERY;
use crate::template::append;
use crate::trial::Trial;
use crate::{Hunter, Problem, State, Tried, flaky};

/// What each simulated episode adds to the time limit of its trial. A service that stalls ends the trial much sooner.
const PER_EPISODE: Duration = Duration::from_secs(3_600);

/// A fault that was injected.
#[derive(Clone, Copy)]
pub(super) struct Hit<'h> {
    pub(super) fault: &'h ServiceFault,
    /// The index of its episode in the trial.
    pub(super) episode: usize,
    /// In seconds since the run's zero.
    pub(super) at: f64,
    /// Whether all of its steps were injected.
    is_whole: bool,
}

/// The injected faults in the order of their times. The tables of the episodes are the last ones of the file.
fn hits<'e>(episodes: &'e [Episode], trial: &Trial) -> Vec<Hit<'e>> {
    let (mut times, mut hits) = (&trial.observed.fault_times[..], Vec::new());
    let mut take = |count: usize| times.split_off(times.len().saturating_sub(count)..).unwrap_or_default();
    for (episode, Episode { faults, input, .. }) in episodes.iter().enumerate().rev() {
        take(input.len());
        for fault in faults.iter().rev() {
            let (input, steps) = (take(fault.input.len()), take(fault.steps.len()));
            let own = if fault.steps.is_empty() { input } else { steps };
            let is_whole = own.iter().all(Option::is_some);
            hits.extend(own.iter().flatten().next().map(|&at| Hit { fault, episode, at, is_whole }));
        }
    }
    hits.stable_sort_by(|a, b| a.at.total_cmp(&b.at));
    hits
}

pub(crate) fn count_injected(episodes: &[Episode], trial: &Trial) -> usize {
    hits(episodes, trial).len()
}

/// For each fault of an episode, whether a later one could have hidden its harm.
///
/// A new process or a rebalance gets uncommitted records again, and ends a stall. That hides nothing if the fault has had the same
/// effect itself. Each exit of a process is put down to the last fault before it.
fn are_hidden(hits: &[Hit<'_>], exits: &[&(f64, String)]) -> Vec<bool> {
    let restarted = |index: usize| {
        let time = hits[index].at..hits.get(index + 1).map_or(f64::MAX, |next| next.at);
        let observed = exits.iter().filter(move |(at, _)| time.contains(at)).map(|(_, app)| app);
        let aimed =
            hits[index].fault.at_place.iter().filter(|_| hits[index].fault.class == Class::Stop).map(|at| &at.app);
        SortedSet::from_iter(observed.chain(aimed))
    };
    let hides = |later: usize, index: usize| {
        let redelivers = hits[index].fault.rebalances() || !restarted(index).is_empty();
        !restarted(later).is_subset(&restarted(index)) || hits[later].fault.rebalances() && !redelivers
    };
    (0..hits.len()).map(|index| (index + 1..hits.len()).any(|later| hides(later, index))).collect()
}

impl State {
    /// Records the result of a fault. A listed one gets only its first.
    pub(crate) fn settle_fault(&mut self, fault: &ServiceFault, attempt: Attempt) {
        if fault.id.is_some_and(|id| !self.episodes.settled.insert(id)) {
            return;
        }
        self.episodes.waiting.retain(|one| one.id != fault.id);
        if fault.is_single() {
            self.record.coverage.count_of(fault.generator.name(), fault.kind, attempt.outcome);
        }
        self.queue.survived.extend(
            fault.single.iter().filter(|_| attempt.outcome == Outcome::Passed).map(|one| one.injection.clone()),
        );
        self.record.attempts.push(attempt);
    }

    pub(crate) fn warn(&mut self, warning: String) {
        if !self.record.warnings.contains(&warning) {
            self.record.warnings.push(warning);
        }
    }

    /// The faults share their next episodes with fewer others.
    fn set_back<'f>(&mut self, faults: impl IntoIterator<Item = &'f ServiceFault>) {
        faults.into_iter().filter_map(|one| one.id).for_each(|id| self.episodes.all[id].setbacks += 1);
    }

    /// Episodes cannot test this fault. A trial with fixed input may still do so.
    fn give_up(&mut self, fault: &ServiceFault, why: &str) {
        match (&fault.single, fault.id) {
            (Some(single), Some(id)) => {
                self.queue.singles.waiting.extend(self.episodes.settled.insert(id).then(|| single.clone()))
            }
            _ => self.settle_fault(fault, fault.attempt(Outcome::NotInjected, why)),
        }
    }
}

impl Hunter<'_> {
    /// Unlike simulated trials with fixed input, these let the session of a dead process expire at once, as `serve` does.
    pub(crate) fn with_episodes(&self, episodes: &[Episode]) -> String {
        let (options, usual, count) = (self.options, self.baseline.timeout(&[]), episodes.len() as u32);
        let mut document = match options.is_simulated() {
            true => options.with_kafka_timeouts(&options.template.with(&[], usual + PER_EPISODE * count)),
            false => {
                let planned =
                    Duration::from_millis(episodes.iter().flat_map(|one| &one.faults).map(|one| one.cost_ms).sum());
                options
                    .scenario(&[], usual * (count + 1) + planned)
                    .parse()
                    .expect("the template has written it as TOML")
            }
        };
        let mut tables = Vec::new();
        for (number, Episode { faults, input, .. }) in numbered(episodes) {
            tables.extend(faults.iter().flat_map(|one| one.tables(number)));
            tables.extend(input.iter().map(|step| step.table(Some(number), 0)));
        }
        append(&mut document, "fault", tables);
        document.to_string()
    }

    /// The faults of a dense trial have stayed in the queue. Those of another one return there unless they get a result.
    pub(crate) fn settle_episodes(&self, episodes: &[Episode], trial: Tried, is_dense: bool) -> Result<(), Problem> {
        let result = match trial {
            Ok(Some(trial)) => self.take_trial(episodes, &trial, is_dense),
            // The checks have worked without faults, so an episode has broken one.
            Err(Problem::Usage(why)) => {
                self.note_untested(episodes, &why, is_dense);
                Ok(())
            }
            other => other.map(drop),
        };
        if !is_dense {
            lock(self.state).episodes.put_back(episodes);
        }
        result
    }

    fn take_trial(&self, episodes: &[Episode], trial: &Trial, is_dense: bool) -> Result<(), Problem> {
        let (run, hits) = (&trial.observed, hits(episodes, trial));
        let begun = Vec::from_iter(
            numbered(episodes).map_while(|(number, _)| run.episodes.iter().find(|one| one.number == number)),
        );
        let mut state = lock(self.state);
        state.record.dense_faults += if is_dense { hits.len() as u64 } else { 0 };
        // A place that hardly ever comes must not get all draws.
        let drawn = episodes.iter().flat_map(|one| &one.faults).filter(|_| is_dense);
        for one in drawn {
            *state.episodes.drawn.entry((one.subject.clone(), one.class)).or_default() += 1;
        }
        state.episodes.touched.extend(hits.iter().map(|hit| hit.fault.subject.clone()));
        self.learn(&mut state, run, &hits);
        drop(state);
        // The check after each episode sees only the deliveries.
        let is_of_delivery = |(name, _): &(String, String)| {
            ProgramProperty::from_name(name)
                .is_some_and(|own| ![ProgramProperty::Expect, ProgramProperty::Verify].contains(&own))
        };
        let is_located =
            begun.last().is_some_and(|last| last.ended.is_none()) && run.violations.iter().all(is_of_delivery);
        let cleared = match trial.failure() {
            None => begun.iter().filter(|one| !one.is_abandoned).count(),
            Some(_) if is_located => begun.len() - 1,
            Some(_) => 0,
        };
        if trial.failure().is_none() || self.options.checks_each_episode() {
            for (index, (episode, begun)) in episodes.iter().zip(&begun).enumerate().take(cleared) {
                let own = Vec::from_iter(hits.iter().copied().filter(|hit| hit.episode == index));
                self.pass_episode(episode, (begun, &own), trial, is_dense);
            }
        }
        let Some((_, why)) = trial.failure() else {
            if !self.is_over() && begun.len() < episodes.len() {
                self.note_untested(&episodes[begun.len()..], "the service did not commit the earlier input", is_dense);
            }
            let requests = hits.iter().filter_map(|hit| Some(hit.fault.single.as_ref()?.injection.clone()));
            self.learn_requests(&Vec::from_iter(requests), trial);
            return Ok(());
        };
        if begun.is_empty() && hits.is_empty() {
            return Err(flaky(trial));
        }
        let _saved = self.announce(trial);
        let (reached, suspects) =
            (&episodes[..begun.len().max(1)], Vec::from_iter(hits.into_iter().filter(|hit| hit.episode >= cleared)));
        match self.explain(reached, &suspects, trial)? {
            Explanation::EarlyStart => self.end_early_starts(&why),
            Explanation::FurtherInput => self.stop_feeding(&mut lock(self.state), &why),
            Explanation::Faults(blamed, outcome, note) => {
                let state = &mut *lock(self.state);
                match &blamed[..] {
                    [one] if one.id.is_some_and(|id| !state.episodes.settled.contains(&id)) => {
                        state.settle_fault(one, trial.timed(one.attempt(outcome, &note)))
                    }
                    _ => {
                        let faults = blamed.iter().flat_map(ServiceFault::described).collect();
                        state
                            .record
                            .attempts
                            .push(trial.timed(Attempt { faults, ..crate::coverage::attempt(&[], outcome, &note) }));
                        state.set_back(&blamed);
                    }
                }
            }
        }
        Ok(())
    }

    /// Faults without a result get smaller trials, until one has had such a trial to itself.
    fn note_untested(&self, episodes: &[Episode], why: &str, is_dense: bool) {
        let (state, why) = (&mut *lock(self.state), self.options.template.hide(why));
        match Vec::from_iter(episodes.iter().flat_map(|one| &one.faults))[..] {
            _ if is_dense => state.warn(format!("a dense trial was not checked in full: {why}")),
            [one] => {
                state.warn(format!("a fault was not tested: {why}"));
                state.give_up(one, &why);
            }
            ref all => state.set_back(all.iter().copied()),
        }
    }

    fn pass_episode(&self, episode: &Episode, (begun, hits): (&Begun, &[Hit<'_>]), trial: &Trial, is_dense: bool) {
        let state = &mut *lock(self.state);
        let time = begun.began..begun.ended.unwrap_or(trial.observed.seconds);
        let exits = Vec::from_iter(trial.observed.survey.exits.iter().filter(|(at, _)| time.contains(at)));
        for (hit, is_hidden) in hits.iter().zip(are_hidden(hits, &exits)) {
            // A fault of the start stays armed, and may have met a later episode.
            if hit.is_whole && !is_hidden && hit.fault.id.is_some() && hit.at <= time.end {
                let passed = hit.fault.attempt(Outcome::Passed, begun.excuse.as_deref().unwrap_or_default());
                state.settle_fault(
                    hit.fault,
                    Attempt { program_s: (time.end - time.start) / hits.len() as f64, ..passed },
                );
            }
        }
        state
            .episodes
            .survived
            .extend(episode.faults.iter().map(|one| one.input.clone()).chain([episode.input.clone()]));
        if begun.excuse.is_some() {
            state.warn(SLOW_RECOVERY.to_owned());
        }
        match &episode.faults[..] {
            _ if is_dense => {}
            [one]
                if let Some(id) = one.id
                    && one.setbacks < ALONE_AFTER
                    && one.position == Position::Any
                    && one.is_single()
                    && one.single.is_none() =>
            {
                state.episodes.all[id].input.extend(self.profile(true).input(1_000, 2 * BUSY, 3, 300));
                state.episodes.all[id].setbacks = ALONE_AFTER;
            }
            // Only the first records may bring its call about.
            [one]
                if let Some(id) = one.id
                    && one.position == Position::Any
                    && one.at_place.is_some()
                    && one.is_single() =>
            {
                state.episodes.all[id].position = Position::First
            }
            [one] => state.give_up(one, "its call or request did not come"),
            all => state.set_back(all),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_restart_hides_all_but_a_restart_of_the_same_app() {
        let plain = ServiceFault::default();
        let rebalance = ServiceFault { suspects: vec![("rebalance", None)], ..ServiceFault::default() };
        let hidden = |last, exits: &[(f64, &str)]| {
            let hits = [(&plain, 1.0), (&plain, 2.0), (last, 3.0)].map(|(fault, at)| Hit {
                fault,
                episode: 0,
                at,
                is_whole: true,
            });
            let exits = Vec::from_iter(exits.iter().map(|(at, app)| (*at, app.to_string())));
            are_hidden(&hits, &Vec::from_iter(&exits))
        };
        assert_eq!(hidden(&plain, &[(1.5, "a")]), [false; 3]);
        assert_eq!(hidden(&plain, &[(2.5, "a"), (3.5, "a")]), [true, false, false]);
        assert_eq!(hidden(&plain, &[(2.5, "a"), (3.5, "b")]), [true, true, false]);
        assert_eq!(hidden(&rebalance, &[]), [true, true, false]);
    }
}
