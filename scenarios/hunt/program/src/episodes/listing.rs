//! Lists the faults of a service: at first from the run without faults, and later from what other trials show.

use tribunal_contract::SortedSet;
use tribunal_language::internal::{Circumstance, InputKind};
use tribunal_reports::program_hunt::Outcome;
use tribunal_service::app_faults::obstacle;
use tribunal_service::run::episodes::has_episodes;
use tribunal_service::run::observed::Observed;
use tribunal_sim::stable_hash;

use super::profile::Profile;
use super::queue::Limits;
use super::results::Hit;
use super::{Class, Episode, EpisodeQueue, Generator, ServiceFault};
use crate::faults::{Fault, Scope};
use crate::suited::suited;
use crate::targets::Injection;
use crate::{Hunter, State};

const SIMULATED: Limits = Limits {
    faults_per_episode: 32,
    restarts: 10,
    cost_ms: 100_000,
    last_fault_ms: 12_000,
    last_error_ms: 12_000,
    input_every_ms: 300,
};
/// Its restarts take so long that a trial with more would not end within a short budget.
const WITH_JVM: Limits = Limits { restarts: 3, cost_ms: 160_000, ..SIMULATED };
/// An episode must end soon after the budget, and each trial that shrinks a failure takes long.
const IN_REAL_TIME: Limits = Limits {
    faults_per_episode: 24,
    restarts: 12,
    cost_ms: 50_000,
    last_fault_ms: 5_000,
    last_error_ms: 400,
    input_every_ms: 150,
};
/// The rank of a fault at a place that only another fault has brought about.
const AT_NEW_PLACE: u32 = 15;

impl Hunter<'_> {
    pub(super) fn profile(&self, can_feed: bool) -> Profile<'_> {
        Profile {
            plan: &self.options.template.scenario.plan,
            baseline: &self.baseline,
            can_feed,
            is_simulated: self.options.is_simulated(),
        }
    }

    /// Fills the queue anew. A command beside the apps has deadlines of its own, and gets only request faults.
    pub(crate) fn list_faults(&self, state: &mut State, may_feed: bool) {
        let (options, scenario) = (self.options, &self.options.template.scenario);
        let never = scenario
            .live()
            .apps
            .iter()
            .flat_map(|app| app.never.iter().flatten().map(|what| format!("{} for {}", what.quoted(), app.name)));
        if let Some(all) = never.reduce(|all, one| format!("{all}, {one}")) {
            state.warn(format!("`skip_faults` rules out {all}; such faults are neither tried nor counted"));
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
        queue.can_feed = profile.can_feed;
        let mut all = [profile.at_places(), profile.at_requests(&state.queue), profile.operations()].concat();
        all.retain(|one| stable_hash(&(&one.subject, one.kind)) % options.part.1 + 1 == options.part.0);
        let done = SortedSet::from_iter(queue.settled.iter().map(|id| queue.all[*id].described()));
        all.retain(|one| !done.contains(&one.described()));
        let mut dense = profile.dense_operations(1);
        for app in profile.own_apps() {
            queue.places.extend(profile.places(app).iter().map(|seen| (app.name.clone(), seen.place.clone())));
            dense.extend(profile.places(app).iter().flat_map(|seen| profile.dense_at_place(app, seen)));
        }
        queue.note_timeouts(&self.baseline.run);
        self.add_to_pool(queue, dense);
        self.enqueue(state, all);
    }

    /// A service that takes further input gets its request faults in episodes too, if a delivery or a commit shows that it has recovered.
    pub(crate) fn move_requests_to_episodes(&self, state: &mut State) {
        let (profile, classes) = (self.profile(true), &self.baseline.classes);
        let shows_progress = !profile.plan.live.deliveries.is_empty()
            || classes.iter().any(|class| class.selector.api.ends_with("OffsetCommit"));
        if !self.options.can_feed() || !profile.can_have(InputKind::Usual) || !shows_progress {
            return;
        }
        let mut moved = Vec::new();
        state.queue.singles.waiting.retain(|single| profile.of_single(single).map(|one| moved.push(one)).is_none());
        state.episodes.can_feed = true;
        self.enqueue(state, moved);
        // Dense trials also have those that an earlier hunt has passed.
        self.add_to_pool(
            &mut state.episodes,
            state.queue.survived.iter().map(|one| profile.at_request(Injection { nth: 1, ..one.clone() }, 0)).collect(),
        );
        state.episodes.requests.extend(classes.iter().map(|class| class.selector.clone()));
    }

    /// Lists the faults anew for a service that fails on further input alone.
    pub(super) fn stop_feeding(&self, state: &mut State, why: &str) {
        state.warn(format!(
            "without faults the service fails on more input than the scenario has ({why}), so trials now get only that \
 input, and fewer faults each"
        ));
        let queue = &mut state.episodes;
        // Those of other trials of this round are listed anew too.
        for one in queue.all.iter_mut().filter(|one| one.id.is_some_and(|id| queue.settled.insert(id))) {
            queue.listed -= usize::from(one.is_single() && one.single.is_none());
            state.queue.singles.waiting.extend(std::mem::take(one).single);
        }
        (queue.waiting, queue.pool, queue.can_feed) = (Vec::new(), Vec::new(), false);
        self.list_faults(state, false);
    }

    pub(crate) fn single_episodes(&self, queue: &mut EpisodeQueue, requests_first: bool) -> Option<Vec<Episode>> {
        let profile = self.profile(queue.can_feed);
        queue.limits = match () {
            () if !self.options.is_simulated() => IN_REAL_TIME,
            () if profile.baseline.has_jvm() => WITH_JVM,
            () => SIMULATED,
        };
        queue.next_trial(&profile, requests_first)
    }

    fn is_allowed(&self, fault: &ServiceFault) -> bool {
        let is_ruled_out = |(what, app): &(Circumstance, Option<String>)| {
            self.options.rules_out(*what, |name| app.as_ref().is_none_or(|app| app == name))
        };
        !fault.assumes.iter().any(is_ruled_out)
    }

    fn add_to_pool(&self, queue: &mut EpisodeQueue, faults: Vec<ServiceFault>) {
        // The excuse for a refused send needs a trial without other faults.
        let is_solitary = |one: &ServiceFault| {
            matches!(one.class, Class::Alone | Class::StartUp)
                || one.request.as_ref().is_some_and(|at| matches!(at.fault, Fault::Refused(_) | Fault::RegistryOutage))
        };
        queue.pool.extend(faults.into_iter().filter(|one| self.is_allowed(one) && !is_solitary(one)));
    }

    fn enqueue(&self, state: &mut State, mut all: Vec<ServiceFault>) {
        all.retain(|one| self.is_allowed(one));
        let too_slow = all.extract_if(.., |one| u128::from(one.delay_ms) > self.options.max_delay.as_millis());
        for slow in too_slow.filter(ServiceFault::is_single) {
            state.record.coverage.too_slow += 1;
            state.episodes.listed += 1;
            state.settle_fault(&slow, slow.attempt(Outcome::LeftOut, "longer than --max-delay"));
        }
        let (known, queue) = (state.episodes.all.len(), &mut state.episodes);
        queue.add(all, self.profile(queue.can_feed).calls_per_record());
        self.add_to_pool(queue, queue.all[known..].to_vec());
    }

    /// Gives faults to the places and requests that appear for the first time.
    pub(super) fn learn(&self, state: &mut State, run: &Observed, hits: &[Hit<'_>]) {
        let (profile, queue) = (self.profile(state.episodes.can_feed), &mut state.episodes);
        let (mut dense, mut listed) = (Vec::new(), Vec::new());
        queue.note_timeouts(run);
        for app in profile.own_apps().filter(|_| !self.more.requests_only) {
            let places = run.survey.places.get(&app.name).into_iter().flatten();
            for seen in places.filter(|seen| queue.places.insert((app.name.clone(), seen.place.clone()))) {
                let seen = &tribunal_service::run::places::SeenPlace { count: 1, ..seen.clone() };
                let own = profile.at_place(app, seen);
                // The place belongs to the recovery from an earlier fault, most likely from the one that has lasted longest.
                let end =
                    |hit: &&Hit<'_>| ((hit.at * 1e3) as u64 + hit.fault.cost_ms).min((seen.first_at * 1e3) as u64);
                let earlier = hits.iter().filter(|hit| hit.at <= seen.first_at);
                let cause = earlier
                    .max_by_key(|hit| (end(hit), hit.fault.cost_ms))
                    .map(|hit| self.with_own_input(queue.can_feed, hit.fault));
                if let Some(cause) = cause.filter(|cause| cause.parts.is_empty() && seen.place.is_lasting) {
                    listed.extend(
                        own.iter().filter(|one| matches!(one.class, Class::Delay | Class::Error | Class::Stop)).map(
                            |one| ServiceFault {
                                generator: Generator::Combinations,
                                rank: AT_NEW_PLACE + one.rank / 2,
                                ..one.clone().during(&cause, 0)
                            },
                        ),
                    );
                }
                dense.extend(own.into_iter().chain(profile.dense_at_place(app, seen)));
            }
        }
        for class in self.baseline.names.classes(run) {
            if queue.requests.insert(class.selector.clone())
                && !self.options.skipped_clients.contains(&class.example.client)
            {
                let faults = suited(&class.example, Scope { refusals: false, ..state.queue.scope }).into_iter();
                let allowed =
                    faults.filter(|(_, fault)| fault.assumes().is_none_or(|what| !state.queue.never.contains(&what)));
                dense.extend(allowed.map(|(rank, fault)| {
                    profile.at_request(Injection { selector: class.selector.clone(), nth: 1, fault }, rank)
                }));
            }
        }
        self.add_to_pool(queue, dense);
        self.enqueue(state, listed);
    }

    /// A fault of a shared episode for an episode of its own.
    pub(super) fn with_own_input(&self, can_feed: bool, fault: &ServiceFault) -> ServiceFault {
        let needs_input = fault.input.is_empty() && !matches!(fault.class, Class::Alone | Class::StartUp);
        let input =
            if needs_input { self.profile(can_feed).steady(fault.cost_ms / 1_000) } else { fault.input.clone() };
        ServiceFault { at_ms: if can_feed { 0 } else { fault.at_ms }, input, ..fault.clone() }
    }
}

impl EpisodeQueue {
    /// What is left of a longer timeout is round only by chance, and so is rare.
    fn note_timeouts(&mut self, run: &Observed) {
        let frequent = run.survey.timeouts.values().flatten().filter(|(_, count)| **count > 1);
        self.timeouts_ms.extend(frequent.map(|(ms, _)| ms));
        self.timeouts_ms.extend(
            run.requests.iter().filter_map(|one| u64::try_from(one.timeout_ms?).ok()).filter(|ms| *ms >= 1_000),
        );
    }
}
