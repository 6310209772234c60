//! Runs many single faults in one trial, and splits them after a failure.

use std::slice::from_ref;
use std::time::{Duration, SystemTime};

use tribunal_contract::StableSort;
use tribunal_host::lock;
use tribunal_model::ProgramProperty;
use tribunal_reports::program_hunt::Outcome;
use tribunal_service::run::sequence::{Fate, Step, Steps, Turns};

use crate::coverage::{Kind, attempt};
use crate::faults::Fault;
use crate::reruns::Rerun;
use crate::schedule::{Schedule, is_fair};
use crate::singles::{Batch, Single, schedule};
use crate::targets::Injection;
use crate::trial::{Course, Trial};
use crate::{Hunter, Problem, Tried};

/// The seconds after which a sequence ends, unless the service is slow to start. Some requests come only in a fresh cluster.
const SEQUENCE_LASTS: f64 = 80.0;
/// The same for the first sequence whose failure only a verifier would show. Each later one lasts as long as the hunt so far.
const FIRST_VERIFIED: f64 = 10.0;
/// The seconds of the budget that are kept for the last turn and a verifier.
const LAST_TURN: f64 = 3.0;
/// The time past the budget in which a failed trial is still split.
const SPLITS_WITHIN: Duration = Duration::from_secs(30);
/// The time past the budget that a sequence has to reach its verifier.
const VERIFIES_WITHIN: Duration = Duration::from_secs(10);
/// The most faults that a program is blamed for together.
const BLAMED: usize = 4;
/// The note of a fault that has passed in a sequence.
pub(crate) const IN_SEQUENCE: &str = "in a sequence of faults, each with a few further records";

/// A fault that was injected, with its turn.
type Hit = (Single, usize);

impl Hunter<'_> {
    /// Gives each fault a result, or returns it to the queue. Returns whether a failure was seen.
    pub(crate) fn try_batch(&self, batch: Batch, is_split: bool) -> Result<bool, Problem> {
        let trial = self.run_batch(&batch, is_split, &|| false);
        self.settle_batch(batch.singles, trial, is_split)
    }

    pub(crate) fn run_batch(
        &self,
        Batch { singles, is_sequence }: &Batch,
        is_split: bool,
        is_void: &dyn Fn() -> bool,
    ) -> Tried {
        match is_sequence {
            true => self.sequence(singles, is_split, is_void),
            false if is_split => self.trial(&schedule(singles), &|| self.is_past(SPLITS_WITHIN)),
            false => self.trial(&schedule(singles), &|| self.is_over() || is_void()),
        }
    }

    /// The part of [`Hunter::try_batch`] that follows its first trial.
    pub(crate) fn settle_batch(&self, singles: Vec<Single>, trial: Tried, is_split: bool) -> Result<bool, Problem> {
        let Ok(Some(trial)) = trial else {
            self.put_back(singles);
            return trial.map(|_| false);
        };
        let sequence = trial.observed.turns.as_ref().map(|turns| (turns, Rerun::of(&singles, turns)));
        let mut hits = self.hits(singles, &trial);
        if trial.failure().is_none() {
            if let Some(turns) = trial.observed.turns.as_ref().filter(|turns| turns.is_cut) {
                let checked = if self.options.checks_each_turn() { turns.ends.len() } else { 0 };
                self.put_back(hits.extract_if(.., |(_, turn)| *turn >= checked).map(|(one, _)| one).collect());
            }
            if trial.observed.turns.as_ref().is_some_and(|turns| turns.ends.is_empty() && !turns.is_cut) {
                // Neither output nor commits have shown that the service was idle, so there can be no second turn.
                lock(self.state).queue.singles.can_feed = false;
            }
            self.pass(&hits, &trial);
            return Ok(false);
        }
        if let [(Single { injection, .. }, _)] = &hits[..]
            && let Some(note) = self.refusal_excuse(injection, &trial)
        {
            let state = &mut *lock(self.state);
            state.settle(injection, trial.timed(attempt(from_ref(injection), Outcome::Passed, &note)));
            state.record.warnings.push(note);
            return Ok(false);
        }
        if !is_split {
            self.announce(&trial);
        }
        match (sequence, &hits[..]) {
            (Some((turns, whole)), _) => self.split_sequence(hits, (turns, &whole), &trial)?,
            (None, []) => return Err(crate::flaky(&trial)),
            (None, [(one, _)]) => {
                let judged = self.attempt_of(from_ref(&one.injection), vec![one.injection.clone()], trial);
                let result = judged.inspect_err(|_| self.put_back(vec![one.clone()]))?;
                lock(self.state).settle(&one.injection, result);
            }
            (None, _) => {
                let suspects = Vec::from_iter(hits.into_iter().map(|(one, _)| one));
                let (together, reported) = (schedule(&suspects), self.reported(&trial));
                let has_failed = self.split(suspects, false)?;
                if !has_failed && !trial.observed.is_repeatable {
                    self.try_together(&together, &trial)?;
                }
                let is_excused_part = has_failed && self.waiting_excuse(&trial, &together).is_some();
                if !is_excused_part && self.is_unreported(&trial, &together, reported) {
                    let result = self.attempt_of(&together, together.clone(), trial)?;
                    lock(self.state).record.attempts.push(result);
                }
            }
        }
        Ok(true)
    }

    /// The number of failures like that of this trial that have been reported so far.
    fn reported(&self, failed: &Trial) -> usize {
        lock(self.state).reported.get(&failed.symptom()).copied().unwrap_or(0)
    }

    /// Whether a failure cannot be chance, and splitting its faults has not explained it. `before` is what
    /// [`Hunter::reported`] has returned before the split.
    fn is_unreported(&self, failed: &Trial, suspects: &[Injection], before: usize) -> bool {
        if failed.observed.is_repeatable {
            return self.reported(failed) == before;
        }
        let mut causes = suspects.iter().map(from_ref).chain([suspects]);
        failed.proves_loss() && !suspects.is_empty() && causes.all(|cause| self.known_cause(failed, cause).is_none())
    }

    fn sequence(
        &self,
        singles: &[Single],
        is_split: bool,
        is_void: &dyn Fn() -> bool,
    ) -> Result<Option<Trial>, Problem> {
        let end = self.budget().map(|budget| budget + if is_split { SPLITS_WITHIN } else { Duration::ZERO });
        let deadline = end.map(|end| end.saturating_sub(self.started.elapsed()).as_secs_f64());
        // Without its verifier a whole sequence would count for nothing.
        let (usual, reserve, grace) = match self.options.checks_each_turn() {
            true => (SEQUENCE_LASTS.max(6.0 * self.baseline.seconds), LAST_TURN / 2.0, Duration::ZERO),
            false => {
                (self.started.elapsed().as_secs_f64().clamp(FIRST_VERIFIED, SEQUENCE_LASTS), LAST_TURN, VERIFIES_WITHIN)
            }
        };
        // A short rest would not pay for another start.
        let last_turn = deadline.filter(|left| *left < 1.5 * usual).map_or(usual, |left| left - reserve);
        let (end, deadline) = (end.map(|end| end + grace), deadline.map(|left| left + grace.as_secs_f64()));
        // The wall clock must not reach into a simulated trial.
        let simulated_s = lock(self.state).sequence_s;
        let (last_turn, deadline) =
            if self.options.is_simulated() { (simulated_s, None) } else { (last_turn, deadline) };
        let faults = Vec::from_iter(singles.iter().map(|one| one.injection.clone()));
        let of_last_turn =
            faults.chunks(1).map(|one| self.baseline.timeout(one)).fold(self.baseline.timeout(&[]), Duration::max);
        let timeout = of_last_turn + Duration::from_secs_f64(last_turn.max(0.0));
        let steps = singles.iter().filter_map(|one| one.step).collect();
        let steps = Steps {
            scenario: self.options.scenario(&faults, timeout),
            steps,
            last_turn,
            deadline,
            asked_at: SystemTime::now(),
        };
        // The trial keeps its deadline itself, unless its service is still starting.
        let is_late = || end.is_some_and(|end| self.started.elapsed() > end + self.ends_within(end));
        let scenario = self.options.scenario(&[], timeout);
        let trial = Trial::run(self.options, self.starts, &scenario, Course::Sequence(&steps), &|| {
            self.is_stopped() || is_late() || is_void()
        })?;
        lock(self.state).record.trials += usize::from(trial.is_some());
        Ok(trial.map(|trial| self.excuse_recovery(trial)).inspect(|trial| self.files.add_read(trial)))
    }

    pub(crate) fn put_back(&self, singles: Vec<Single>) {
        let queue = &mut lock(self.state).queue.singles;
        queue.has_refused &=
            !singles.iter().any(|one| one.injection.fault.is_refusal()) || queue.has_met(Kind::RefusedSend);
        queue.waiting.extend(singles);
    }

    /// The faults that were injected. One whose request did not come gets a second trial.
    fn hits(&self, singles: Vec<Single>, trial: &Trial) -> Vec<Hit> {
        let fates = trial.observed.turns.as_ref().map_or_else(|| fixed_fates(&singles, trial), |of| of.fates.clone());
        let (state, mut hits) = (&mut *lock(self.state), Vec::new());
        for (mut one, fate) in singles.into_iter().zip(fates) {
            match fate {
                Fate::Hit(turn) => hits.push((one, turn)),
                Fate::Missed if one.has_missed => {
                    let note = match one.injection.fault {
                        Fault::Kill { .. } | Fault::Pause | Fault::Restart => {
                            "no process of an app sent the request in two runs"
                        }
                        _ => "the request did not come in two runs",
                    };
                    state.settle(&one.injection, attempt(from_ref(&one.injection), Outcome::NotInjected, note));
                }
                Fate::Missed if trial.observed.turns.is_some() && one.step != Some(Step::StartUp) => {
                    state.queue.singles.waiting.push(Single { step: None, ..one });
                }
                Fate::Missed => {
                    // The number of requests varies with batching.
                    one.injection.nth -= one.injection.nth / 4;
                    state.queue.singles.waiting.push(Single { has_missed: true, ..one });
                }
                Fate::Unreached => state.queue.singles.waiting.push(one),
            }
        }
        hits.stable_sort_by_key(|(one, turn)| (*turn, one.step == Some(Step::StartUp)));
        hits
    }

    fn pass(&self, hits: &[Hit], trial: &Trial) {
        let ends = trial.observed.turns.as_ref().map(|turns| &turns.ends[..]);
        let is_slow = ends.is_none() && self.is_slow(trial);
        let state = &mut *lock(self.state);
        for (Single { injection, step, .. }, turn) in hits {
            let note = if is_slow { crate::SLOW } else { "" };
            let mut result = trial.timed(attempt(from_ref(injection), Outcome::Passed, note));
            if let Some(nth) = ends
                .filter(|_| *step != Some(Step::StartUp))
                .and_then(|ends| self.hit_in_turn(injection, trial, &ends[..ends.len().min(*turn)]))
            {
                result = trial.timed(attempt(&[Injection { nth, ..injection.clone() }], Outcome::Passed, IN_SEQUENCE));
            }
            if let Some((end, earlier)) = ends.and_then(|ends| ends.get(..=*turn)?.split_last()) {
                result.program_s = end - earlier.last().unwrap_or(&0.0);
                if *turn > 0 && *step != Some(Step::StartUp) {
                    state.queue.singles.note_turn(injection, result.program_s);
                }
            }
            state.settle(injection, result);
            match is_slow {
                true if hits.len() == 1 => state.queue.postpone(injection),
                true => {}
                false => state.queue.survived.push(injection.clone()),
            }
        }
        // A request that appears only now belongs to the recovery from the fault before it.
        for mut class in self.baseline.names.classes(&trial.observed).into_iter().filter(|_| !is_slow) {
            let at = class.example.at;
            let Some(hit) = trial.observed.requests.iter().rfind(|one| one.injected && one.at < at) else { continue };
            let turn = ends.map_or(0, |ends| ends.partition_point(|end| *end < hit.at));
            let mut causes = hits.iter().filter(|(one, of)| *of == turn && one.injection.selector.api == hit.api);
            let (Some((cause, _)), None) = (causes.next(), causes.next()) else { continue };
            let mut cause = cause.injection.clone();
            if ends.is_some() {
                (cause.nth, class.occurrences) = (1, vec![1]);
            }
            state.queue.learn(&[class], &[cause]);
        }
    }

    /// The number of the request that a fault has hit, in the turn after those with these ends.
    fn hit_in_turn(&self, Injection { selector, .. }: &Injection, trial: &Trial, earlier: &[f64]) -> Option<u32> {
        let has = |name: &Option<String>, names: &[String]| {
            name.as_ref().is_none_or(|name| name.starts_with('#') || names.contains(name))
        };
        let mut own = trial.observed.requests.iter().filter(|one| {
            one.api == selector.api
                && has(&selector.topic, &one.topics)
                && has(&selector.group, &one.groups)
                && has(&selector.client, from_ref(&one.client))
        });
        own.position(|one| one.injected && one.at >= earlier.last().copied().unwrap_or(0.0))
            .map(|before| before as u32 + 1)
    }

    fn split_sequence(
        &self,
        mut hits: Vec<Hit>,
        (turns, whole): (&Turns, &Rerun),
        trial: &Trial,
    ) -> Result<(), Problem> {
        let last = hits.last().map_or(0, |(_, turn)| *turn);
        if !turns.is_complete {
            // The service has failed at the last fault. The harm of the one before may also show only now.
            let earlier = Vec::from_iter(hits.extract_if(.., |(_, turn)| *turn + 1 < last));
            match self.options.checks_each_turn()
                && trial.observed.violations.iter().all(|(name, _)| is_of_delivery(name))
            {
                true => self.pass(&earlier, trial),
                false => hits.extend(earlier),
            }
            hits.stable_sort_by_key(|(_, turn)| last - turn);
            if let Some((first, _)) = hits.first()
                && let Some(note) = self.known_cause(trial, from_ref(&first.injection))
            {
                let first = hits.remove(0).0.injection;
                self.put_back(hits.into_iter().map(|(one, _)| one).collect());
                let state = &mut *lock(self.state);
                state.settle(&first, trial.timed(attempt(from_ref(&first), Outcome::Failed, &note)));
                state.queue.postpone(&first);
                *state.reported.entry(trial.symptom()).or_default() += 1;
                return Ok(());
            }
        }
        let together: Schedule =
            hits.iter().filter(|(_, turn)| *turn == last).map(|(one, _)| self.at_start(one, last)).collect();
        let suspects = Vec::from_iter(hits.into_iter().map(|(one, _)| one));
        // A failure in the final check may be that of a verifier which expects just the scenario's input.
        if (suspects.is_empty() || turns.is_complete) && !self.takes_more_input(&suspects)? {
            self.put_back(suspects);
            return Ok(());
        }
        let reported = self.reported(trial);
        let has_failed = self.split(suspects, true)?;
        let is_unreported = || self.is_unreported(trial, &together, reported);
        // A repeatable failure gets a control run with just its own input when it is saved.
        if (!has_failed || is_unreported()) && (trial.observed.is_repeatable || self.takes_more_input(&[])?) {
            if !has_failed {
                self.try_together(&together, trial)?;
            }
            if is_unreported() {
                self.keep_sequence(whole, trial)?;
            }
        }
        Ok(())
    }

    /// A fault of this turn, addressed for a run in which a process starts at most twice.
    fn at_start(&self, one: &Single, turn: usize) -> Injection {
        let classes = self.baseline.classes.iter().filter(|class| class.selector == one.injection.selector);
        let first_start = classes.flat_map(|class| class.occurrences.last()).max();
        let before = first_start.filter(|_| turn > 0 && one.step == Some(Step::StartUp)).unwrap_or(&0);
        Injection { nth: one.injection.nth + before, ..one.injection.clone() }
    }

    /// Runs the service with more input and no fault. If it fails, there are no more sequences.
    fn takes_more_input(&self, held: &[Single]) -> Result<bool, Problem> {
        let control = self.sequence(&[], true, &|| false).inspect_err(|_| self.put_back(held.to_vec()))?;
        let Some((_, why)) = control.as_ref().and_then(Trial::failure) else { return Ok(true) };
        self.stop_feeding(&why);
        if let Some(failed) = control.filter(|failed| self.must_take_more_input(failed))
            && let Some(turns) = &failed.observed.turns
        {
            self.keep_sequence(&Rerun::of(&[], turns), &failed).inspect_err(|_| self.put_back(held.to_vec()))?;
        }
        Ok(false)
    }

    pub(crate) fn stop_feeding(&self, why: &str) {
        let state = &mut *lock(self.state);
        if std::mem::take(&mut state.queue.singles.can_feed) {
            state.record.warnings.push(format!(
                "without faults the service fails on more input than the scenario has ({why}), so trials now get only that \
                 input, and fewer faults each"
            ));
        }
    }

    /// Tries the first suspect alone, and then half of the rest at a time. Returns whether a part has failed.
    fn split(&self, mut suspects: Vec<Single>, is_sequence: bool) -> Result<bool, Problem> {
        let (mut size, mut has_failed) = (1, Ok(false));
        while !suspects.is_empty() && matches!(has_failed, Ok(false)) && !self.is_past(SPLITS_WITHIN) {
            self.report("looking for the fault behind a failure");
            let singles = Vec::from_iter(suspects.drain(..size));
            let alone = (is_sequence && size == 1).then(|| singles[0].injection.clone());
            has_failed = self.try_batch(Batch { singles, is_sequence: is_sequence && size > 1 }, true);
            if let (Ok(false), Some(suspect)) = (&has_failed, alone) {
                has_failed = self.try_elsewhere(&suspect);
            }
            size = suspects.len().div_ceil(2);
        }
        self.put_back(suspects);
        has_failed
    }

    /// Tries a sequence's suspect at its other requests. The harm may need records that the scenario's first batch lacks.
    fn try_elsewhere(&self, suspect: &Injection) -> Result<bool, Problem> {
        let is_same =
            |one: &mut Single| one.injection.selector == suspect.selector && one.injection.fault == suspect.fault;
        let others = Vec::from_iter(lock(self.state).queue.singles.waiting.extract_if(.., is_same));
        self.split(others, false)
    }

    /// Deals with a failure that no single fault has brought back.
    fn try_together(&self, together: &[Injection], failed: &Trial) -> Result<(), Problem> {
        let why = failed.failure().unwrap_or_default().1;
        if together.is_empty() && !failed.observed.is_repeatable {
            self.stop_feeding(&why);
            return if failed.proves_loss() { Err(crate::flaky(failed)) } else { Ok(()) };
        }
        let has_failed =
            (2..=BLAMED).contains(&together.len()) && is_fair(together) && self.try_combination(together)?;
        if has_failed || failed.proves_loss() || failed.observed.is_repeatable {
            return Ok(());
        }
        let note = match self.is_past(SPLITS_WITHIN) {
            true => format!("the hunt ended before the cause was found: {why}"),
            false => format!("failed once in a trial with several faults, and not with fewer: {why}"),
        };
        let result = failed.timed(attempt(together, Outcome::Unconfirmed, &note));
        lock(self.state).record.attempts.push(result);
        Ok(())
    }
}

/// Whether the check after each turn would have seen this violation.
pub(crate) fn is_of_delivery(property: &str) -> bool {
    ProgramProperty::from_name(property).is_some_and(|own| own != ProgramProperty::Expect)
}

/// The fates of faults that were each aimed at their `nth`. A program that fails may end before their requests.
fn fixed_fates(singles: &[Single], trial: &Trial) -> Vec<Fate> {
    let injected = trial.injected(&schedule(singles));
    let otherwise = if trial.failure().is_some() { Fate::Unreached } else { Fate::Missed };
    singles.iter().map(|one| if injected.contains(&one.injection) { Fate::Hit(0) } else { otherwise }).collect()
}
