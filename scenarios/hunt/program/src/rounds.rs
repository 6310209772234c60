//! The rounds of a hunt in a program: which kind of trial comes next, and what becomes of its result.

use tribunal_host::lock;
use tribunal_hunt::internal::Search;

use crate::episodes::Episode;
use crate::schedule::Schedule;
use crate::singles::{Single, schedule};
use crate::trial::{Course, Trial};
use crate::{Hunter, Problem, State};

/// The trials of the first simulated rounds, and the most. Early rounds are short, because their results decide most.
const TRIALS: (usize, usize) = (4, 128);
/// The dense trials that come before any other, and the same with a JVM, where three would use up a minute.
const DENSE_FIRST: (u64, u64) = (3, 1);
/// The shares of the cost for dense trials, for single faults in episodes, and for those with fixed input.
const SHARES: Costs = Costs { dense: 6, episodes: 10, fixed: 1 };
/// The same for a program without episodes.
const SHARES_OF_COMMAND: Costs = Costs { dense: 1, episodes: 1, fixed: 6 };
/// A trial costs as much as so many further milliseconds of an episode.
const START_MS: u64 = 20_000;

/// Estimates in simulated milliseconds. Measured times would give each machine another hunt.
#[derive(Clone, Copy, Default)]
pub(crate) struct Costs {
    dense: u64,
    episodes: u64,
    fixed: u64,
}

pub(crate) enum Draft {
    Combination(Schedule),
    DenseEpisodes(Vec<Episode>),
    DenseRequests(Schedule),
    Episodes(Vec<Episode>),
    Requests(Vec<Single>),
}

impl Draft {
    fn is_dense(&self) -> bool {
        matches!(self, Draft::DenseEpisodes(_) | Draft::DenseRequests(_))
    }
}

impl Costs {
    fn add(&mut self, draft: &Draft) {
        let (sum, episodes) = match draft {
            Draft::Combination(_) | Draft::Requests(_) => (&mut self.fixed, &[][..]),
            Draft::DenseEpisodes(episodes) => (&mut self.dense, &episodes[..]),
            Draft::DenseRequests(_) => (&mut self.dense, &[][..]),
            Draft::Episodes(episodes) => (&mut self.episodes, &episodes[..]),
        };
        *sum += START_MS + episodes.iter().map(Episode::cost_ms).sum::<u64>();
    }
}

impl Hunter<'_> {
    fn draw_dense(&self, state: &State, number: u64) -> Option<Draft> {
        let seed = self.options.seeds.start.checked_add(number).filter(|seed| self.options.seeds.contains(seed))?;
        match () {
            () if !self.options.is_simulated() || self.more.single_faults => None,
            () if state.episodes.pool.is_empty() => {
                state.queue.dense(&self.baseline.classes, seed).map(Draft::DenseRequests)
            }
            () => self.dense_episodes(&state.episodes, number, seed).map(Draft::DenseEpisodes),
        }
    }

    /// The kind of trial that is furthest behind its share. `dense` is the number of dense trials before it.
    fn draw_one(&self, state: &mut State, costs: Costs, dense: u64, may_combine: bool) -> Option<Draft> {
        // `--min-coverage` counts request faults, so they come first until it is met.
        let is_short =
            state.record.coverage.of_requests().0 * 100 < state.possible * usize::from(self.more.min_coverage);
        let episodes = |state: &mut State| self.single_episodes(&mut state.episodes, is_short).map(Draft::Episodes);
        let fixed = |state: &mut State| {
            let singles = state.queue.singles.next().map(Draft::Requests);
            singles.or_else(|| may_combine.then(|| state.queue.next())?.map(Draft::Combination))
        };
        let shares = if state.episodes.pool.is_empty() { SHARES_OF_COMMAND } else { SHARES };
        let first = if self.baseline.has_jvm() { DENSE_FIRST.1 } else { DENSE_FIRST.0 };
        let of_dense = match () {
            () if is_short && !may_combine => u64::MAX,
            () if dense < first => 0,
            () => costs.dense / shares.dense,
        };
        let of_fixed = costs.fixed / shares.fixed + u64::from(state.queue.singles.is_short_of_time);
        let mut kinds: [(u64, Drawer<'_>); 3] = [
            (of_dense, &|state| self.draw_dense(state, dense)),
            (of_fixed, &fixed),
            (costs.episodes / shares.episodes, &episodes),
        ];
        tribunal_contract::StableSort::stable_sort_by_key(&mut kinds[..], |(spent, _)| *spent);
        kinds.into_iter().find_map(|(_, draw)| draw(state))
    }

    fn put_draft_back(&self, draft: Draft) {
        match draft {
            Draft::Combination(schedule) => lock(self.state).queue.waiting.push((0, schedule)),
            Draft::DenseEpisodes(_) | Draft::DenseRequests(_) => {}
            Draft::Episodes(episodes) => lock(self.state).episodes.put_back(&episodes),
            Draft::Requests(singles) => self.put_back(singles),
        }
    }
}

type Drawer<'d> = &'d dyn Fn(&mut State) -> Option<Draft>;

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
        let size =
            if self.options.is_simulated() { (state.taken / 2).clamp(TRIALS.0, TRIALS.1) } else { self.options.jobs };
        state.trials_before = state.record.trials;
        let may_combine =
            !self.more.single_faults && state.queue.singles.waiting.is_empty() && state.episodes.waiting.is_empty();
        if may_combine {
            // Combinations must not make up for the time in which they were not due.
            state.costs.fixed = state.costs.fixed.max(state.costs.dense / SHARES.dense);
        }
        let (mut drafts, mut costs, mut dense) = (Vec::new(), state.costs, state.record.dense_trials);
        while drafts.len() < size
            && let Some(draft) = self.draw_one(state, costs, dense, may_combine)
        {
            costs.add(&draft);
            dense += u64::from(draft.is_dense());
            drafts.push(draft);
        }
        drafts
    }

    fn run(&self, draft: &Draft, is_void: &(dyn Fn() -> bool + Sync)) -> Option<Self::Ran> {
        let with_fixed_input = |schedule: &[_]| {
            self.report_trial(&schedule[0], schedule.len());
            self.trial(schedule, &|| Hunter::is_over(self) || is_void())
        };
        let tried = match draft {
            Draft::Combination(schedule) | Draft::DenseRequests(schedule) => with_fixed_input(schedule),
            Draft::DenseEpisodes(episodes) | Draft::Episodes(episodes) => {
                self.report(&episodes[0].activity());
                let grace = self.ends_within(self.options.budget.unwrap_or_default());
                let (is_last, is_late) =
                    (|| Hunter::is_over(self), || self.options.checks_each_episode() && self.is_past(grace * 3 / 4));
                let course = Course::EpisodesUntil([&is_last, &is_late]);
                self.run_course(&self.with_episodes(episodes), course, &|| self.is_past(grace) || is_void())
            }
            Draft::Requests(singles) => with_fixed_input(&schedule(singles)),
        };
        if let Ok(Some(trial)) = &tried
            && trial.failure().is_none()
        {
            lock(self.state).passed_in_round += match draft {
                Draft::Combination(_) => 1,
                Draft::DenseEpisodes(_) | Draft::DenseRequests(_) => 0,
                Draft::Episodes(episodes) => crate::episodes::count_injected(episodes, trial),
                Draft::Requests(singles) => singles.len(),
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
        for (draft, _) in &ran {
            state.costs.add(draft);
            state.record.dense_trials += u64::from(draft.is_dense());
        }
        drop(state);
        let mut result = Ok(());
        for (draft, trial) in ran {
            if result.is_err() || self.options.fail_fast && !lock(self.state).record.findings.is_empty() {
                self.put_draft_back(draft);
                continue;
            }
            let (trial, is_dense) = (trial.transpose(), draft.is_dense());
            result = match draft {
                Draft::Combination(schedule) | Draft::DenseRequests(schedule) => {
                    self.settle_combination(&schedule, trial, is_dense)
                }
                Draft::DenseEpisodes(episodes) | Draft::Episodes(episodes) => {
                    self.settle_episodes(&episodes, trial, is_dense)
                }
                Draft::Requests(singles) => self.settle_batch(singles, trial),
            };
            self.report("");
        }
        result
    }
}
