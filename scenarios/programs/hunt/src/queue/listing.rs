//! Lists the faults of a program: at first from the run without faults, and later from what other trials show.

use tribunal_contract::SortedSet;
use tribunal_language::InputKind;
use tribunal_service::app_faults::obstacle;
use tribunal_service::run::episodes::has_episodes;
use tribunal_service::run::observed::Observed;
use tribunal_service::run::places::SeenPlace;
use tribunal_sim::stable_hash;

use super::Queue;
use crate::fault::{Class, Fault};
use crate::generators::Profile;
use crate::requests::{Effect, Injection, Scope, suited};
use crate::runner::Runner;
use crate::trial::{Hit, Trial};

impl Queue<'_> {
    pub(super) fn list_all(&mut self) {
        let (&Runner { options, baseline, record, .. }, plan) = (self.runner, self.profile.plan);
        let apps = plan.live.apps.iter();
        let never =
            apps.flat_map(|app| app.never.iter().flatten().map(|what| format!("{} for {}", what.quoted(), app.name)));
        if let Some(all) = never.reduce(|all, one| format!("{all}, {one}")) {
            record.warn(format!("`skip_faults` rules out {all}; such faults are neither tried nor counted"));
        }
        self.enqueue(baseline.classes.iter().flat_map(|class| self.profile.at_class(class, true)).collect());

        self.requests.extend(baseline.classes.iter().map(|class| class.selector.clone()));
        if !options.is_simulated() {
            return;
        } else if options.requests_only {
            return record.warn("with --requests-only, no other faults were tried or counted".to_owned());
        } else if has_episodes(plan) {
            return record.warn(
                "the scenario has episodes of its own, so the hunt adds only faults at Kafka requests".to_owned(),
            );
        }
        let obstacle = obstacle(plan, InputKind::Usual).or(options
            .template
            .scenario
            .serving
            .probes
            .then_some("the run ends with final reads"));
        if let Some(why) = obstacle.filter(|_| !options.has_command()) {
            record.warn(format!("the service gets no further input, so most faults need a trial each: {why}"));
        }
        self.profile.can_feed = obstacle.is_none() && !options.has_command();
        self.list_beyond_requests();
    }

    fn list_beyond_requests(&mut self) {
        let (profile, (part, parts)) = (self.profile, self.profile.options.part);
        let mut all = [
            profile.at_places(),
            profile.at_requests(),
            profile.operations(),
            profile.races(),
            profile.after_restarts(),
        ]
        .concat();
        all.retain(|one| stable_hash(&(&one.subject, one.kind)) % parts + 1 == part);
        let done = SortedSet::from_iter(self.settled.iter().map(|id| self.all[*id].described()));
        all.retain(|one| !done.contains(&one.described()));
        let mut dense = profile.dense_operations(1);
        for app in profile.own_apps() {
            self.places.extend(profile.places(app).iter().map(|seen| (app.name.clone(), seen.place.clone())));
            dense.extend(profile.places(app).iter().flat_map(|seen| profile.dense_at_place(app, seen)));
        }
        self.note_timeouts(&profile.baseline.run);
        self.add_to_pool(dense);
        self.enqueue(all);
    }

    /// A service that takes further input gets its request faults in episodes too, if a delivery or a commit shows that it has recovered.
    pub(crate) fn move_requests_to_episodes(&mut self) {
        let profile = Profile { can_feed: true, ..self.profile };
        let shows_progress = !profile.plan.live.deliveries.is_empty()
            || profile.baseline.classes.iter().any(|class| class.selector.api.ends_with("OffsetCommit"));
        if !profile.options.can_feed() || !profile.can_have(InputKind::Usual) || !shows_progress {
            return;
        }
        let mut moved = Vec::new();
        self.waiting.retain(|one| !one.is_fixed() || profile.for_episode(one).map(|one| moved.push(one)).is_none());
        self.profile = profile;
        self.enqueue(moved);
        // Dense trials also have those that an earlier hunt has passed.
        let survived =
            self.combinations.survived.iter().map(|one| profile.at_request(Injection { nth: 1, ..one.clone() }, 0));
        self.add_to_pool(survived.collect());
    }

    /// Lists the faults anew for a service that fails on further input alone.
    pub(crate) fn stop_feeding(&mut self, why: &str) {
        self.runner.record.warn(format!(
            "without faults the service fails on more input than the scenario has ({why}), so trials now get only that input, \
             and fewer faults each"
        ));
        // Those of other trials of this round are listed anew too.
        for (id, one) in self.all.iter_mut().enumerate().filter(|(_, one)| !one.is_fixed()) {
            match one.fixed.take() {
                _ if self.settled.contains(&id) => {}
                Some(fixed) => *one = *fixed,
                None => (*one, _) = (Fault::default(), self.settled.insert(id)),
            }
        }
        let ids = Vec::from_iter(self.waiting.drain(..).filter_map(|one| one.id));
        self.waiting = ids.into_iter().filter(|id| !self.settled.contains(id)).map(|id| self.all[id].clone()).collect();
        self.too_slow.retain(Fault::is_fixed);
        (self.pool.faults, self.profile.can_feed) = (Vec::new(), false);
        if self.profile.options.is_simulated() && !self.runner.options.requests_only {
            self.list_beyond_requests();
        }
    }

    fn add_to_pool(&mut self, faults: Vec<Fault>) {
        // The excuse for a refused send needs a trial without other faults.
        let is_solitary = |one: &Fault| {
            one.is_fixed()
                || matches!(one.class, Class::Alone | Class::StartUp)
                || one
                    .request
                    .as_ref()
                    .is_some_and(|at| matches!(at.effect, Effect::Refused(_) | Effect::RegistryOutage))
        };
        self.pool.faults.extend(faults.into_iter().filter(|one| self.profile.allows(one) && !is_solitary(one)));
    }

    /// A fault that has an id replaces the listed one.
    fn enqueue(&mut self, mut new: Vec<Fault>) {
        new.retain(|one| self.profile.allows(one));
        let too_slow = new.extract_if(.., |one| u128::from(one.delay_ms) > self.profile.options.max_delay.as_millis());
        self.too_slow.extend(too_slow.filter(Fault::is_single));
        self.rank_for_episodes(&mut new);
        for one in &mut new {
            let id = *one.id.get_or_insert(self.all.len());
            self.all.splice(id..(id + 1).min(self.all.len()), [one.clone()]);
        }
        self.waiting.extend(new.iter().cloned());
        self.add_to_pool(new);
    }

    /// Gives faults to the places and requests that appear for the first time. They belong to the recovery from an earlier fault.
    pub(crate) fn learn(&mut self, trial: &Trial, hits: &[Hit<'_>], is_dense: bool) {
        let (profile, run) = (self.profile, &trial.observed);
        let classes = profile.baseline.names.classes(run);
        for class in classes.iter().filter(|_| trial.failure().is_none() && !self.runner.is_slow(trial)) {
            let Some(last) = run.requests.iter().rfind(|one| one.injected && one.at < class.example.at) else {
                continue;
            };
            let fixed =
                hits.iter().map(|hit| hit.fault.fixed.as_deref().unwrap_or(hit.fault)).filter(|one| one.is_fixed());
            let mut causes = fixed.filter_map(|one| one.request.as_ref()).filter(|one| one.selector.api == last.api);
            if let (Some(cause), None) = (causes.next(), causes.next()) {
                self.combinations.learn(&profile, class, cause);
            }
        }
        if trial.is_fixed() {
            return;
        }
        // A place that hardly ever comes must not get all draws.
        for one in trial.episodes.iter().flat_map(|one| &one.faults).filter(|_| is_dense) {
            *self.pool.drawn.entry((one.subject.clone(), one.class)).or_default() += 1;
        }
        self.touched.extend(hits.iter().map(|hit| hit.fault.subject.clone()));
        self.note_timeouts(run);
        // That is most likely the one that has lasted longest.
        let cause_at = |at: f64| {
            let end = |hit: &&Hit<'_>| ((hit.at * 1e3) as u64 + hit.fault.cost_ms).min((at * 1e3) as u64);
            let cause = hits.iter().filter(|hit| hit.at <= at).max_by_key(|hit| (end(hit), hit.fault.cost_ms));
            cause.map(|hit| profile.with_own_input(hit.fault)).filter(|cause| cause.parts.is_empty())
        };
        let (mut dense, mut listed, is_free) =
            (Vec::new(), Vec::new(), !self.runner.options.requests_only && profile.options.is_simulated());
        for app in profile.own_apps().filter(|_| is_free) {
            let places = run.survey.places.get(&app.name).into_iter().flatten();
            for seen in places.filter(|seen| self.places.insert((app.name.clone(), seen.place.clone()))) {
                let seen = &SeenPlace { count: 1, ..seen.clone() };
                listed
                    .extend(cause_at(seen.first_at).iter().flat_map(|cause| profile.at_place_after(cause, app, seen)));
                dense.extend(profile.at_place(app, seen).into_iter().chain(profile.dense_at_place(app, seen)));
            }
        }
        for class in
            classes.iter().filter(|class| self.requests.insert(class.selector.clone()) && !profile.skips_client(class))
        {
            let (at, faults) = (class.example.at, suited(&class.example, Scope { refusals: false, ..profile.scope() }));
            let at_request = |(rank, effect)| {
                profile.at_request(Injection { selector: class.selector.clone(), nth: 1, effect }, rank)
            };
            dense.extend(faults.into_iter().map(at_request));
            let began = run.episodes.iter().map(|one| one.began).rfind(|began| *began <= at).unwrap_or(0.0);
            let restarted = run.survey.exits.iter().rfind(|(exit, _)| (began..at).contains(exit));
            listed.extend(match restarted.and_then(|(_, app)| profile.app(app)).filter(|app| profile.is_client(app)) {
                _ if !is_free => Vec::new(),
                Some(app) => profile.at_request_after_restart(app, class),
                None => cause_at(at).iter().flat_map(|cause| profile.at_request_after(cause, 0, class)).collect(),
            });
        }
        self.add_to_pool(dense);
        self.enqueue(listed);
    }

    /// What is left of a longer timeout is round only by chance, and so is rare.
    fn note_timeouts(&mut self, run: &Observed) {
        let frequent = run.survey.timeouts.values().flatten().filter(|(_, count)| **count > 1);
        let of_requests = run.requests.iter().filter_map(|one| u64::try_from(one.timeout_ms?).ok());
        self.pool.timeouts_ms.extend(frequent.map(|(ms, _)| *ms).chain(of_requests.filter(|ms| *ms >= 1_000)));
    }
}
