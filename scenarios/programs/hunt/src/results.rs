//! Gives the faults of a trial their results. The others return to the queue.

use tribunal_contract::SortedSet;
use tribunal_model::Property;
use tribunal_reports::program_hunt::{Attempt, Outcome};
use tribunal_service::run::episodes::Begun;

use crate::baseline::flaky;
use crate::excuses::SLOW_RECOVERY;
use crate::failures::{Explanation, Failures};
use crate::fault::{Class, Episode, Fault, Position, attempt, numbered};
use crate::generators::{BUSY, Profile};
use crate::meaning::ERROR_REACHES_CALLER;
use crate::options::Problem;
use crate::queue::{ALONE_AFTER, Draft, Origin, Queue};
use crate::runner::Runner;
use crate::trial::{Hit, Trial};

const SLOW: &str = "slow: a client or the program waited out a timeout";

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

pub(crate) fn settle(
    runner: &Runner<'_>,
    queue: &mut Queue<'_>,
    failures: &mut Failures<'_>,
    draft: &Draft,
    ran: Result<Trial, Problem>,
) -> Result<(), Problem> {
    let mut results = Results { runner, queue, origin: draft.origin };
    let trial = match ran {
        // The checks have worked without faults, so a fault has broken one.
        Err(Problem::Usage(why)) if !draft.is_fixed() || draft.faults().all(|one| one.request.is_none()) => {
            results.note_untested(&draft.episodes, &why);
            return Ok(());
        }
        ran => ran?,
    };
    let (hits, is_dense) = (trial.hits(), draft.origin == Origin::Dense);
    runner.record.lock().dense_faults += if is_dense { hits.len() as u64 } else { 0 };
    results.queue.learn(&trial, &hits, is_dense);
    let (cleared, reached) =
        if draft.is_fixed() { results.of_fixed_input(&trial, &hits) } else { results.of_episodes(&trial, &hits) };
    let Some((_, why)) = trial.failure() else { return Ok(()) };
    if hits.is_empty() && (reached == 0 || draft.is_fixed()) {
        return Err(flaky(&trial));
    }
    let suspects = Vec::from_iter(hits.into_iter().filter(|hit| hit.episode >= cleared));
    match failures.explain(queue, &trial, reached.max(1), &suspects)? {
        Explanation::EarlyStart => {
            runner.starts.end_early_starts();
            runner.record.warn(format!(
                "a trial failed only with restarts from an image, after which an app's wall clock jumps forward; later trials restarted \
                 normally, which is slower. The failure was: {why}"
            ));
        }
        Explanation::HiddenHarm => {}
        Explanation::FurtherInput => queue.stop_feeding(&why),
        Explanation::Faults(blamed, outcome, note) => match &blamed[..] {
            [one] if queue.is_open(one) => queue.settle(one, trial.timed(one.attempt(outcome, &note))),
            _ => {
                // Each of them gets a trial of its own, which tells more.
                let is_excused = matches!(outcome, Outcome::Passed | Outcome::Waiting);
                let is_told = !is_excused || draft.origin == Origin::Combination;
                if is_excused && is_dense {
                    queue.combinations.overloads += 1;
                }
                runner.record.lock().attempts.extend(is_told.then(|| trial.timed(attempt(&blamed, outcome, &note))));
                queue.set_back(&blamed);
            }
        },
    }
    Ok(())
}

struct Results<'a, 'q> {
    runner: &'a Runner<'a>,
    queue: &'a mut Queue<'q>,
    origin: Origin,
}

impl Results<'_, '_> {
    /// Returns the numbers of episodes that have passed, and that have begun.
    fn of_fixed_input(&mut self, trial: &Trial, hits: &[Hit<'_>]) -> (usize, usize) {
        if trial.failure().is_some() {
            return (0, 1);
        }
        let (faults, is_slow) = (&trial.episodes[0].faults, self.runner.is_slow(trial));
        let has_hit = |fault: &Fault| hits.iter().any(|hit| std::ptr::eq(hit.fault, fault) && hit.is_whole);
        let excuse = trial.observed.diagnosis.records.as_ref().and_then(|records| records.excuse.as_deref());
        let note = excuse.unwrap_or(if is_slow { SLOW } else { "" });
        let has_allowed_failure =
            trial.observed.diagnosis.records.as_ref().is_some_and(|records| records.is_failure_allowed);
        if has_allowed_failure {
            self.runner.record.warn(ERROR_REACHES_CALLER.to_owned());
        } else if let (Some(excuse), [one]) = (excuse, &faults[..]) {
            let warning = format!("{excuse}, for example after {} at {}", one.what, one.place);
            let warnings = &mut self.runner.record.lock().warnings;
            warnings.extend((!warnings.iter().any(|told| told.starts_with(excuse))).then_some(warning));
        }
        match self.origin {
            Origin::Dense => {}
            Origin::Combination => {
                self.runner.record.lock().attempts.push(trial.timed(match faults.iter().all(has_hit) {
                    true => attempt(faults, Outcome::Passed, note),
                    false => attempt(faults, Outcome::NotInjected, "a request did not come in this run"),
                }))
            }
            Origin::Opening | Origin::Singles => {
                for fault in faults {
                    if !has_hit(fault) {
                        self.note_miss(fault);
                        continue;
                    }
                    if is_slow && hits.len() == 1 {
                        self.queue.postpone(fault);
                    }
                    self.queue.settle(fault, trial.timed(fault.attempt(Outcome::Passed, note)));
                }
            }
        }
        (1, 1)
    }

    /// A fault whose request did not come gets a second trial.
    fn note_miss(&mut self, fault: &Fault) {
        match (fault.request.clone(), fault.id) {
            (Some(mut request), Some(id)) if !fault.has_missed => {
                // The number of requests varies with batching.
                request.nth -= request.nth / 4;
                self.queue.all[id] =
                    Fault { id: Some(id), has_missed: true, ..self.queue.profile.fixed(request, fault.rank) };
            }
            (Some(request), _) if request.effect.assumes().is_some() => {
                self.queue.give_up(fault, "no process of an app sent the request in two runs");
            }
            (Some(_), _) => self.queue.give_up(fault, "the request did not come in two runs"),
            (None, _) => self.queue.give_up(fault, "the program ended first, or its call did not come"),
        }
    }

    /// The same as [`Results::of_fixed_input`].
    fn of_episodes(&mut self, trial: &Trial, hits: &[Hit<'_>]) -> (usize, usize) {
        let (run, episodes) = (&trial.observed, &trial.episodes);
        let begun = numbered(episodes).map_while(|(number, _)| run.episodes.iter().find(|one| one.number == number));
        let begun = Vec::from_iter(begun);
        // The checks between two episodes do not see the brokers' properties, or `[expect]`.
        let properties = Vec::from_iter(run.violations.iter().map(|(name, _)| Property::of_program(name)));
        let is_located = properties.iter().all(|own| own.is_some_and(|own| own != Property::Expect))
            && begun.last().is_some_and(|last| last.ended.is_none() || properties.contains(&Some(Property::Verify)));
        let cleared = match trial.failure() {
            None => begun.iter().filter(|one| !one.is_abandoned).count(),
            Some(_) if is_located => begun.len() - 1,
            Some(_) => 0,
        };
        for (index, (episode, begun)) in episodes.iter().zip(&begun).enumerate().take(cleared) {
            self.pass_episode(
                episode,
                (begun, &Vec::from_iter(hits.iter().copied().filter(|hit| hit.episode == index))),
                trial,
            );
        }
        if trial.failure().is_none() && !self.runner.is_over() && begun.len() < episodes.len() {
            self.note_untested(&episodes[begun.len()..], "the service did not commit the earlier input");
        }
        (cleared, begun.len())
    }

    /// Faults without a result get smaller trials, until one has had such a trial to itself.
    fn note_untested(&mut self, episodes: &[Episode], why: &str) {
        let (record, why) = (self.runner.record, self.runner.options.template.hide(why));
        match Vec::from_iter(episodes.iter().flat_map(|one| &one.faults))[..] {
            _ if self.origin == Origin::Dense => record.warn(format!("a dense trial was not checked in full: {why}")),
            [one] => {
                record.warn(format!("a fault was not tested: {why}"));
                self.queue.give_up(one, &why);
            }
            ref all => self.queue.set_back(all.iter().copied()),
        }
    }

    fn pass_episode(&mut self, episode: &Episode, (begun, hits): (&Begun, &[Hit<'_>]), trial: &Trial) {
        let (queue, time) = (&mut *self.queue, begun.began..begun.ended.unwrap_or(trial.observed.seconds));
        let exits = Vec::from_iter(trial.observed.survey.exits.iter().filter(|(at, _)| time.contains(at)));
        for (hit, is_hidden) in hits.iter().zip(are_hidden(hits, &exits)) {
            // A fault of the start stays armed, and may have met a later episode.
            if hit.is_whole && !is_hidden && hit.fault.id.is_some() && hit.at <= time.end {
                let passed = hit.fault.attempt(Outcome::Passed, begun.excuse.as_deref().unwrap_or_default());
                queue.settle(hit.fault, Attempt { program_s: (time.end - time.start) / hits.len() as f64, ..passed });
            }
        }
        for input in episode.faults.iter().map(|one| &one.input).chain([&episode.input]) {
            queue.survived_input.extend((!queue.survived_input.contains(input)).then(|| input.clone()));
        }
        if begun.excuse.is_some() {
            self.runner.record.warn(SLOW_RECOVERY.to_owned());
        }
        let more_input = Profile { can_feed: true, ..queue.profile }.input(1_000, 2 * BUSY, 3, 300);
        match &episode.faults[..] {
            _ if self.origin == Origin::Dense => {}
            [one] if let Some(id) = one.id.filter(|_| one.position == Position::Any && one.is_single()) => {
                if one.setbacks < ALONE_AFTER && one.fixed.is_none() {
                    queue.all[id].input.extend(more_input);
                    queue.all[id].setbacks = ALONE_AFTER;
                } else if one.at_place.is_some() {
                    // Only the first records may bring its call about.
                    queue.all[id].position = Position::First;
                } else {
                    queue.give_up(one, "its call or request did not come");
                }
            }
            [one] => queue.give_up(one, "its call or request did not come"),
            all => queue.set_back(all),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_restart_hides_all_but_a_restart_of_the_same_app() {
        let plain = Fault::default();
        let rebalance = Fault { suspects: vec![("rebalance", None)], ..Fault::default() };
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
