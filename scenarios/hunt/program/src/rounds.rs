//! The rounds of a hunt in a program: which generator gets a trial, and what becomes of its result.

use tribunal_host::lock;
use tribunal_hunt::internal::Search;
use tribunal_service::run::sequence::Fate;

use crate::episodes::Episode;
use crate::schedule::Schedule;
use crate::singles::Batch;
use crate::trial::{Course, Trial};
use crate::{Hunter, Problem, State};

/// The trials of the first simulated round, and the most. Early rounds are short, because their results decide most.
const TRIALS: (usize, usize) = (8, 128);
/// The trials with request faults in a simulated round, as long as there are sequences. Those return most of their faults.
const SEQUENCES: usize = 4;
/// The simulated seconds of the first sequences, and the most. Short ones give results within a short budget, and long ones start
/// the service less often.
const SEQUENCES_LAST: (f64, f64) = (60.0, 480.0);
/// One in so many trials has request faults, as long as episodes wait too.
const REQUESTS_EVERY: usize = 4;

pub(crate) enum Draft {
    Combination(Schedule),
    Episodes(Vec<Episode>),
    Requests(Batch),
}

impl Hunter<'_> {
    fn draw_singles(&self, state: &mut State, size: usize) -> Vec<Draft> {
        // `--min-coverage` counts request faults, so they come first until it is met.
        let is_short = state.record.coverage.of_requests().0 * 100
            < state.possible * usize::from(self.more.min_coverage)
            && !state.queue.singles.waiting.is_empty();
        let shares = if self.options.is_simulated() { SEQUENCES } else { size };
        let (mut drafts, mut batches, mut has_sequence) = (Vec::new(), 0, false);
        while drafts.len() < size {
            let mut requests = || {
                (batches < shares || !has_sequence).then_some(())?;
                let batch = state.queue.singles.next(shares.saturating_sub(batches).max(1))?;
                (batches, has_sequence) = (batches + 1, has_sequence || batch.is_sequence);
                Some(Draft::Requests(batch))
            };
            let mut episodes = || (!is_short).then(|| state.episodes.next_trial())?.map(Draft::Episodes);
            let draft = match (state.taken + drafts.len()) % REQUESTS_EVERY {
                2 => requests().or_else(episodes),
                _ => episodes().or_else(requests),
            };
            let Some(draft) = draft else { break };
            drafts.push(draft);
        }
        drafts
    }

    fn put_draft_back(&self, draft: Draft) {
        match draft {
            Draft::Combination(schedule) => lock(self.state).queue.waiting.push((0, schedule)),
            Draft::Episodes(episodes) => lock(self.state).episodes.put_back(episodes),
            Draft::Requests(batch) => self.put_back(batch.singles),
        }
    }
}

impl Search for Hunter<'_> {
    type Draft = Draft;
    type Ran = Result<Trial, Problem>;
    type Error = Problem;
    type Reporter = ();

    fn is_over(&self) -> bool {
        Hunter::is_over(self) || !self.has_time_for_a_run()
    }

    fn draw(&mut self) -> Vec<Draft> {
        let state = &mut *lock(self.state);
        let size = if self.options.is_simulated() { state.taken.clamp(TRIALS.0, TRIALS.1) } else { self.options.jobs };
        state.sequence_s = state.sequence_s.clamp(SEQUENCES_LAST.0, SEQUENCES_LAST.1);
        state.trials_before = state.record.trials;
        let singles = self.draw_singles(state, size);
        if !singles.is_empty() || self.more.single_faults {
            return singles;
        }
        let combination = |number: usize| {
            let mut episodes = || state.episodes.next_combinations().map(Draft::Episodes);
            let mut requests = || state.queue.next().map(Draft::Combination);
            if number.is_multiple_of(2) { episodes().or_else(requests) } else { requests().or_else(episodes) }
        };
        (0..size).map_while(combination).collect()
    }

    fn run(&self, draft: &Draft, is_void: &(dyn Fn() -> bool + Sync)) -> Option<Self::Ran> {
        let is_cancelled = || Hunter::is_over(self) || is_void();
        let tried = match draft {
            Draft::Combination(schedule) => {
                self.report_trial(&schedule[0], schedule.len());
                self.trial(schedule, &is_cancelled)
            }
            Draft::Episodes(episodes) => {
                self.report(&format!("{} at {}", episodes[0].fault, episodes[0].place));
                let grace = self.ends_within(self.options.budget.unwrap_or_default());
                let course = Course::EpisodesUntil(&|| Hunter::is_over(self));
                self.run_course(&self.with_episodes(episodes), course, &|| self.is_past(grace) || is_void())
            }
            Draft::Requests(batch) => {
                self.report_trial(&batch.singles[0].injection, batch.singles.len());
                self.run_batch(batch, false, is_void)
            }
        };
        if let Ok(Some(trial)) = &tried
            && trial.failure().is_none()
        {
            lock(self.state).passed_in_round += match (draft, &trial.observed.turns) {
                (Draft::Combination(_), _) => 1,
                (Draft::Episodes(episodes), _) => episodes.len().min(trial.observed.episodes.len()),
                (Draft::Requests(_), Some(turns)) => {
                    turns.fates.iter().filter(|fate| matches!(fate, Fate::Hit(_))).count()
                }
                (Draft::Requests(batch), None) => batch.singles.len(),
            };
        }
        tried.transpose()
    }

    /// A failure changes the order of the other faults.
    fn ends_round(&self, ran: &Self::Ran) -> bool {
        self.options.is_simulated() && !ran.as_ref().is_ok_and(|trial| trial.failure().is_none())
    }

    fn take(&mut self, round: Vec<(Draft, Option<Self::Ran>)>, (): &mut ()) -> Result<(), Problem> {
        let (ran, void): (Vec<_>, Vec<_>) = round.into_iter().partition(|(_, ran)| ran.is_some());
        void.into_iter().for_each(|(draft, _)| self.put_draft_back(draft));
        let mut state = lock(self.state);
        // How many void trials have run depends on the number of jobs.
        (state.record.trials, state.taken) = (state.trials_before + ran.len(), state.taken + ran.len());
        state.passed_in_round = 0;
        drop(state);
        let has_sequence = ran.iter().any(|(draft, _)| matches!(draft, Draft::Requests(batch) if batch.is_sequence));
        let mut result = Ok(());
        for (draft, trial) in ran {
            if result.is_err() || self.options.fail_fast && !lock(self.state).record.findings.is_empty() {
                self.put_draft_back(draft);
                continue;
            }
            result = match draft {
                Draft::Combination(schedule) => self.settle_combination(&schedule, trial.transpose()).map(drop),
                Draft::Episodes(episodes) => self.settle_episodes(episodes, trial.transpose()),
                Draft::Requests(batch) => self.settle_batch(batch.singles, trial.transpose(), false).map(drop),
            };
            self.report("");
        }
        lock(self.state).sequence_s *= if has_sequence { 2.0 } else { 1.0 };
        result
    }
}
