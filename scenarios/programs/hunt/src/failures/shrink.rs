//! Reduces a failed trial to the faults that it needs.

use tribunal_contract::StableSort;
use tribunal_hunt::shrink::reduce_fully;
use tribunal_language::Circumstance;

use crate::fault::{Episode, Fault, Step};
use crate::generators::Profile;
use crate::options::Problem;
use crate::runner::Runner;
use crate::trial::{Course, Hit, Trial};

/// The numbers of the likeliest faults that are tried first.
const LIKELIEST: [usize; 2] = [3, 8];
/// The seconds by which a record may have been sent before it was seen.
const SEEN_WITHIN: f64 = 0.3;

/// A fault with the indexes of its episode and its place there. Without them, it has an episode to itself.
type Placed = (Option<(usize, usize)>, Fault);

/// The suspects, beginning with those that the first harmed record has met.
pub(super) fn likeliest_first<'h>(suspects: &[Hit<'h>], failed: &Trial) -> Vec<Hit<'h>> {
    let distance = |hit: &Hit<'_>| match failed.observed.diagnosis.harmed_at.map(|at| hit.at - at + SEEN_WITHIN) {
        _ if failed.is_fixed() => hit.fault.rank.into(),
        None => hit.at,
        Some(later @ 0.0..) => later,
        // One that had ended by then is less likely.
        Some(earlier) => 1.0 + 4.0 * (-earlier - hit.fault.cost_ms as f64 / 1e3).max(0.0),
    };
    let mut suspects = suspects.to_vec();
    suspects.stable_sort_by(|a, b| distance(a).total_cmp(&distance(b)));
    suspects
}

pub(super) struct Shrinker<'s> {
    runner: &'s Runner<'s>,
    profile: Profile<'s>,
    /// The episodes that the failed trial has reached.
    episodes: &'s [Episode],
    /// The suspects, the likeliest first.
    suspects: Vec<Placed>,

    course: Course<'static>,
    /// The scenarios that have not failed in this way.
    passed: Vec<String>,
    /// The fewest faults that have failed, and their trial.
    fewest: Vec<Placed>,
    pub(super) trial: Trial,
}

impl<'s> Shrinker<'s> {
    pub(super) fn new(
        runner: &'s Runner<'s>,
        profile: Profile<'s>,
        failed: &'s Trial,
        reached: usize,
        suspects: &[Hit<'_>],
    ) -> Self {
        let placed = |hit: &Hit<'_>| {
            let place = failed.episodes[hit.episode].faults.iter().position(|one| std::ptr::eq(one, hit.fault));
            (place.map(|place| (hit.episode, place)), hit.fault.clone())
        };
        let suspects = Vec::from_iter(suspects.iter().map(placed));
        Shrinker {
            runner,
            profile,
            episodes: &failed.episodes[..reached],
            fewest: suspects.clone(),
            suspects,

            course: Course::Whole,
            passed: Vec::new(),
            trial: failed.clone(),
        }
    }

    /// The faults that the failure needs as far as is known, in their order.
    pub(super) fn faults(&self) -> Vec<Fault> {
        let placed = if self.fewest.is_empty() { &self.all() } else { &self.fewest };
        self.episodes_of(placed).into_iter().flat_map(|one| one.faults).collect()
    }

    fn all(&self) -> Vec<Placed> {
        let of_episode = |(episode, one): (usize, &'s Episode)| {
            (0..).zip(&one.faults).map(move |(place, fault)| (Some((episode, place)), fault.clone()))
        };
        self.episodes.iter().enumerate().flat_map(of_episode).collect()
    }

    /// The episodes that have some of these faults, with only those. The order in a file decides between two faults at one call.
    fn episodes_of(&self, faults: &[Placed]) -> Vec<Episode> {
        let has = |at| faults.iter().any(|(own, _)| *own == Some(at));
        let kept = self.episodes.iter().enumerate().map(|(index, one)| {
            let own =
                one.faults.iter().enumerate().filter(|(place, _)| has((index, *place))).map(|(_, fault)| fault.clone());
            Episode { faults: own.collect(), position: one.position, input: one.input.clone() }
        });
        let alone = faults.iter().filter(|(at, _)| at.is_none()).map(|(_, fault)| Episode::of(fault.clone()));
        kept.filter(|one| !one.faults.is_empty()).chain(alone).collect()
    }

    /// Takes these faults if they fail in the same way.
    fn try_faults(&mut self, faults: &[Placed]) -> Result<bool, Problem> {
        let (runner, episodes) = (self.runner, self.episodes_of(faults));
        let scenario = runner.scenario(&episodes);
        if self.passed.contains(&scenario) {
            return Ok(false);
        }
        let tried = match runner.run(&episodes, self.course, &|| runner.is_too_late()) {
            // These faults break a check.
            Err(Problem::Usage(_)) => None,
            tried => tried?,
        };
        // With the scenario's own input, there may be no later record that proves a loss.
        let needs_proof =
            self.trial.proves_loss() && (self.trial.is_fixed() || !episodes.iter().all(Episode::is_fixed));
        // Fewer faults count even if their failure is no finding, because the others then harm nothing that the test needs.
        let is_same = |again: &Trial| again.symptom() == self.trial.symptom() && (again.proves_loss() || !needs_proof);
        let Some(again) = tried.filter(is_same) else {
            self.passed.push(scenario);
            return Ok(false);
        };
        (self.fewest, self.trial) = (faults.to_vec(), again);
        Ok(true)
    }

    /// More and more of the suspects, and at last all faults. So the harmed episode is tried without the earlier ones first.
    fn guesses(&self) -> Vec<Vec<Placed>> {
        let (suspects, is_fixed) = (&self.suspects, self.trial.is_fixed());
        let is_ordered = self.trial.observed.diagnosis.harmed_at.is_some();
        let first = suspects.first().filter(|_| is_ordered || is_fixed || suspects.len() == 1);
        let alone = first.map(|(_, fault)| vec![(None, self.profile.with_own_input(fault))]);
        let likeliest = LIKELIEST.iter().filter(|count| is_ordered && !is_fixed && **count < suspects.len());
        let likeliest = likeliest.map(|count| suspects[..*count].to_vec());
        let in_order =
            Vec::from_iter(self.all().into_iter().filter(|(at, _)| suspects.iter().any(|(own, _)| own == at)));
        alone.into_iter().chain(likeliest).chain([in_order]).chain((!is_fixed).then(|| self.all())).collect()
    }

    /// Takes the first of the guesses that fails, and then removes faults, the last ones first.
    fn reduce(&mut self) -> Result<(), Problem> {
        let mut has_failed = false;
        for guess in self.guesses().into_iter().filter(|guess| !guess.is_empty()) {
            let is_known = !self.trial.observed.has_started_early
                && self.runner.scenario(&self.episodes_of(&guess)) == self.trial.scenario;
            has_failed = is_known || self.try_faults(&guess)?;
            if has_failed {
                self.fewest = guess;
                break;
            }
        }
        // Not even all faults fail with normal starts. A failure in real time may need luck, and gets further trials.
        if self.trial.observed.has_started_early || !has_failed && self.trial.observed.is_repeatable {
            return Ok(());
        }
        let failing = self.fewest.clone();
        let test = |rest: &[Placed]| Ok(!rest.is_empty() && !self.runner.is_too_late() && self.try_faults(rest)?);
        reduce_fully(failing, test).map(drop)
    }

    /// Unless it `may_shrink`, this only finds out whether the failure needs early starts.
    pub(super) fn shrink(&mut self, may_shrink: bool) -> Result<(), Problem> {
        if !may_shrink || self.trial.is_fixed() && self.suspects.len() == 1 {
            if self.trial.observed.has_started_early && self.try_faults(&self.all())? {
                self.fewest.clone_from(&self.suspects);
            }
            return Ok(());
        }
        // Such trials hardly wait for missing records. If those of the result were only late, it begins again.
        if matches!(self.trial.quickest_course(), Course::Brief) && self.suspects.len() > 1 && !self.trial.is_fixed() {
            let whole = (self.fewest.clone(), self.trial.clone());
            self.course = Course::Brief;
            self.reduce()?;
            self.course = Course::Whole;
            let is_sure = self.runner.is_too_late() && self.trial.proves_loss();
            if is_sure || self.trial.observed.has_started_early || self.try_faults(&self.fewest.clone())? {
                return Ok(());
            }
            (self.fewest, self.trial) = whole;
        }
        self.reduce()
    }

    /// Tries the input alone unless the service has `survived` it, the parts of a combined fault, and a fault with less input.
    pub(super) fn simplify(&mut self, survived: &[Vec<Step>]) -> Result<(), Problem> {
        let (episodes, faults, mut simpler) = (self.episodes_of(&self.fewest), self.faults(), Vec::<Fault>::new());
        // In real time a replay with further input takes long.
        if let [Fault { fixed: Some(fixed), .. }] = &faults[..]
            && !self.runner.options.is_simulated()
        {
            simpler.push((**fixed).clone());
        }
        let own =
            faults.iter().filter(|one| !one.is_input() && !one.has(Circumstance::MorePartitions)).map(|one| &one.input);
        for input in own
            .chain(episodes.iter().map(|one| &one.input))
            .filter(|input| !input.is_empty() && !survived.contains(input))
        {
            simpler.push(self.profile.only(("burst", 0), "more records than the scenario has", input.clone()));
        }
        if let [one] = &faults[..]
            && self.runner.shrinks()
        {
            simpler.extend(one.parts.iter().cloned());
            let is_shared = one.at_ms > 0 || episodes.first().is_some_and(|first| !first.input.is_empty());
            simpler.extend(is_shared.then(|| self.profile.with_own_input(one)));
        }
        for fault in simpler {
            if self.try_faults(&[(None, fault)])? {
                break;
            }
        }
        Ok(())
    }

    /// The trial to save. One with fixed input keeps no fault that has missed its request.
    pub(super) fn finish(mut self) -> Result<Trial, Problem> {
        let episodes = self.episodes_of(&self.fewest);
        let scenario = self.runner.scenario(&episodes);
        if !self.trial.is_fixed() || scenario == self.trial.scenario {
            return Ok(self.trial);
        } else if !self.trial.observed.is_repeatable {
            return Ok(Trial { scenario, episodes, ..self.trial });
        }
        // Even a fault that met no request may have changed the order of events.
        self.try_faults(&self.fewest.clone())?;
        Ok(self.trial)
    }
}
