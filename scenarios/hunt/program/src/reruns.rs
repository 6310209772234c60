//! Makes a finding of a failed sequence that no trial with the user's own input has brought back.
//!
//! A sequence reacts to its service, so it is first written down as an ordinary scenario with the same faults and input.

use std::path::Path;
use std::time::Duration;

use toml_edit::{DocumentMut, value};
use tribunal_contract::{SortedSet, StableSort};
use tribunal_host::lock;
use tribunal_hunt::internal::reduce;
use tribunal_language::internal::Workload;
use tribunal_model::ProgramProperty;
use tribunal_reports::program_hunt::Outcome;
use tribunal_service::run::sequence::{Armed, Fate, Turns};

use crate::confirm::{Blame, cause};
use crate::coverage::attempt;
use crate::schedule::Schedule;
use crate::singles::Single;
use crate::targets::Injection;
use crate::trial::Trial;
use crate::{Hunter, Problem, saved_input};

/// The time past the budget in which a rerun is still varied and shrunk.
const TRIES_WITHIN: Duration = Duration::from_secs(60);
/// The delays in milliseconds with which the input is tried. Each gives other batches and another order of threads.
const SHIFTS: [u64; 3] = [0, 7, 50];
/// The number of trials that look for the shortest input.
const BISECTIONS: usize = 3;

/// The faults and the input of a scenario.
#[derive(Clone, PartialEq)]
pub(crate) struct Rerun {
    /// In the order in which they are armed.
    faults: Vec<(Injection, Armed)>,
    /// The number of the last faults, which belong to the turn that failed.
    suspects: usize,
    /// The times of the further records.
    input: Vec<Duration>,
}

impl Rerun {
    /// What a sequence of these faults has done.
    pub(crate) fn of(singles: &[Single], turns: &Turns) -> Rerun {
        let all = singles.iter().zip(&turns.armed).zip(&turns.fates);
        let mut hits = Vec::from_iter(all.filter(|(_, fate)| matches!(fate, Fate::Hit(_))));
        hits.stable_sort_by(|((_, a), _), ((_, b), _)| a.at.total_cmp(&b.at).then(a.nth.cmp(&b.nth)));
        let suspects = hits.last().map_or(0, |(_, last)| hits.iter().filter(|(_, fate)| fate == last).count());
        let faults =
            hits.iter().map(|((one, armed), _)| (Injection { nth: armed.nth, ..one.injection.clone() }, **armed));
        Rerun { faults: faults.collect(), suspects, input: saved_input::times(turns) }
    }

    fn schedule(&self) -> Schedule {
        self.faults.iter().map(|(one, _)| one.clone()).collect()
    }

    fn with_faults(&self, faults: &[(Injection, Armed)]) -> Rerun {
        Rerun { faults: faults.to_vec(), suspects: faults.len(), input: self.input.clone() }
    }

    fn last_turn(&self) -> Rerun {
        self.with_faults(&self.faults[self.faults.len() - self.suspects..])
    }
}

/// The trials for one failure.
struct Search<'s> {
    hunter: &'s Hunter<'s>,
    symptom: String,
    /// The place of longer input files.
    folder: &'s Path,
}

impl Hunter<'_> {
    /// Reports the failure of a sequence as a finding, or as a duplicate of one.
    pub(crate) fn keep_sequence(&self, whole: &Rerun, failed: &Trial) -> Result<(), Problem> {
        let (symptom, families) = (failed.symptom(), whole.schedule());
        let families = Vec::from_iter(families.chunks(1).flat_map(|one| cause(&symptom, one).1));
        let explains =
            |(known, of): &(String, Vec<_>)| *known == symptom && of.iter().all(|one| families.contains(one));
        let known =
            lock(self.state).causes.iter().find(|(one, _)| explains(one)).map(|(_, signature)| signature.clone());
        let (schedule, note) = match known.filter(|_| failed.observed.is_repeatable) {
            Some(signature) => (whole.schedule(), format!("duplicate: {signature}")),
            None => {
                self.report("saving a failure with its input");
                let folder = tempfile::Builder::new().prefix("tribunal-").tempdir()?;
                let search = Search { hunter: self, symptom: symptom.clone(), folder: folder.path() };
                let Some(result) = search.save(whole, failed)? else { return Ok(()) };
                result
            }
        };
        let state = &mut *lock(self.state);
        state.record.attempts.push(failed.timed(attempt(&schedule, Outcome::Failed, &note)));
        *state.reported.entry(symptom).or_default() += 1;
        Ok(())
    }

    /// Whether a failure with more input and no fault is the service's. A verifier or a job may expect just the scenario's input,
    /// and a service may reject copies of a file's records.
    pub(crate) fn must_take_more_input(&self, failed: &Trial) -> bool {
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
}

impl Search<'_> {
    /// Returns the faults of the finding, and a note for the record. `None` if the further input or an early start is to blame.
    fn save(&self, whole: &Rerun, failed: &Trial) -> Result<Option<(Schedule, String)>, Problem> {
        let (hunter, is_repeatable) = (self.hunter, failed.observed.is_repeatable);
        let (mut found, mut runs, control) = (None, 1, whole.with_faults(&[]));
        if is_repeatable && let Some(trial) = self.fails(&control)? {
            if !hunter.must_take_more_input(&trial) {
                hunter.stop_feeding(&trial.failure().unwrap_or_default().1);
                return Ok(None);
            }
            lock(hunter.state).queue.singles.can_feed = false;
            found = Some((control, trial));
        }
        let candidates = self.candidates(whole, failed);
        for candidate in &candidates {
            if found.is_none() && (runs == 1 || !hunter.is_past(TRIES_WITHIN)) {
                found = self.fails(candidate)?.map(|trial| (candidate.clone(), trial));
                runs += 1;
            }
        }
        let (reproduced, (rerun, mut shown)) = match found {
            Some(found) if is_repeatable => ((1, 1), self.shrink(found)?),
            Some(found) => ((2, runs), found),
            None if failed.observed.has_started_early && !hunter.is_past(TRIES_WITHIN) => {
                hunter.end_early_starts(&failed.failure().unwrap_or_default().1);
                return Ok(None);
            }
            None => ((1, runs), (candidates[0].clone(), failed.clone())),
        };
        let schedule = rerun.schedule();
        if let Some(note) = hunter.known_cause(&shown, &schedule) {
            return Ok(Some((schedule, note)));
        }
        if shown.observed.turns.is_some() {
            // An explanation begins at the first fault, so those of earlier turns must not show.
            let began = whole.last_turn().faults.first().map_or(0.0, |(_, armed)| armed.at);
            shown.observed.requests.iter_mut().for_each(|request| request.injected &= request.at >= began);
        }
        let scenario = saved_input::store(&self.scenario(&rerun)?, self.folder, &hunter.options.regressions)?;
        let signature = hunter.add_finding(Blame::of_requests(&schedule, &shown), &scenario, &shown, reproduced)?;
        Ok(Some((schedule, signature)))
    }

    /// The scenarios that may fail as the sequence has, the likeliest first.
    fn candidates(&self, whole: &Rerun, failed: &Trial) -> Vec<Rerun> {
        let mut all = Vec::new();
        if failed.observed.is_repeatable {
            // A scenario has no times for the input from a command.
            if !self.hunter.options.template.scenario.plan.workloads.is_empty() {
                let later = |ms| whole.input.iter().map(|at| *at + Duration::from_millis(ms)).collect();
                all.extend(SHIFTS.map(|ms| Rerun { input: later(ms), ..whole.clone() }));
            }
            all.push(self.counted(whole, failed, 4));
        }
        // Without the retries of earlier faults the program sends fewer requests.
        all.extend([4, 3, 2].map(|quarters| self.counted(&whole.last_turn(), failed, quarters)));
        all.dedup();
        all
    }

    /// A rerun without long pauses, whose faults count requests from the start and so depend on no time. Each comes after so
    /// many quarters of the requests that came before it in `trial`.
    fn counted(&self, rerun: &Rerun, trial: &Trial, quarters: u32) -> Rerun {
        let (requests, mut before, mut taken) = (&trial.observed.requests, trial.observed.clone(), SortedSet::new());
        let moved = rerun.faults.iter().map(|(one, armed)| {
            let hit = requests.iter().enumerate().position(|(place, request)| {
                request.injected && request.at >= armed.at && request.api == one.selector.api && taken.insert(place)
            });
            before.requests = requests[..hit.unwrap_or(0)].to_vec();
            let classes =
                self.hunter.baseline.names.classes(&before).into_iter().filter(|of| of.selector == one.selector);
            let count = classes.filter_map(|class| class.occurrences.last().copied()).max().unwrap_or(0);
            (Injection { nth: 1 + count * quarters / 4, ..one.clone() }, Armed { at: 0.0, ..*armed })
        });
        let input = saved_input::shortened(&rerun.input, &self.hunter.options.template.scenario.plan);
        Rerun { faults: moved.collect(), suspects: rerun.suspects, input }
    }

    /// Removes the faults, pauses and records that the failure does not need.
    fn shrink(&self, mut best: (Rerun, Trial)) -> Result<(Rerun, Trial), Problem> {
        let take = |best: &mut (Rerun, Trial), smaller: Rerun| -> Result<bool, Problem> {
            if !self.hunter.options.shrink || self.hunter.is_past(TRIES_WITHIN) || smaller == best.0 {
                return Ok(false);
            }
            Ok(self.fails(&smaller)?.map(|trial| *best = (smaller, trial)).is_some())
        };
        // Faults at a time depend on the delays of earlier ones, so counted faults shrink much further.
        let last_turn = best.0.last_turn();
        let counted = [(&last_turn, 2), (&last_turn, 4), (&best.0, 3), (&best.0, 4)];
        let counted = counted.map(|(rerun, quarters)| self.counted(rerun, &best.1, quarters));
        for simpler in counted.into_iter().chain([last_turn]) {
            if take(&mut best, simpler)? {
                break;
            }
        }
        let all = best.0.clone();
        reduce(all.faults.clone(), |rest| {
            Ok::<_, Problem>(!rest.is_empty() && take(&mut best, all.with_faults(rest))?)
        })?;
        let counted = self.counted(&best.0, &best.1, 4);
        take(&mut best, counted)?;
        // An earlier fault needs less input.
        while let earlier = self.counted(&best.0, &best.1, 2)
            && earlier.schedule() < best.0.schedule()
            && take(&mut best, earlier)?
        {}
        let mut too_few = 0;
        for _ in 0..BISECTIONS {
            let count = (too_few + best.0.input.len()).div_ceil(2);
            let shorter = Rerun { input: best.0.input[..count].to_vec(), ..best.0.clone() };
            if !take(&mut best, shorter)? {
                too_few = count;
            }
        }
        Ok(best)
    }

    /// The trial of a rerun, if it fails in the same way.
    fn fails(&self, rerun: &Rerun) -> Result<Option<Trial>, Problem> {
        let trial = self.hunter.run(&self.scenario(rerun)?, &|| self.hunter.is_too_late())?;
        Ok(trial.filter(|trial| trial.symptom() == self.symptom))
    }

    fn scenario(&self, rerun: &Rerun) -> Result<String, Problem> {
        let (Hunter { options, baseline, .. }, schedule) = (self.hunter, rerun.schedule());
        let timeout = baseline.timeout(&schedule) + rerun.input.last().copied().unwrap_or_default();
        let mut document: DocumentMut =
            options.scenario(&schedule, timeout).parse().expect("the template has written it as TOML");
        // A scenario with faults of its own gets no sequence.
        for (index, (_, armed)) in rerun.faults.iter().enumerate() {
            let fault = &mut document["fault"][index];
            if armed.at > 0.0 {
                fault["at"] = value(format!("{}ms", (armed.at * 1e3) as u64));
            }
            if let Some(down) = armed.down_ms {
                fault["request"]["down"] = value(format!("{down}ms"));
            }
        }
        saved_input::add(&mut document, &options.template.scenario.plan, &rerun.input, self.folder)?;
        Ok(document.to_string())
    }
}
