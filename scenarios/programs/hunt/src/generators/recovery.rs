//! Faults at the requests and calls with which a service recovers. No run without faults reaches them with the state that they then have.

use tribunal_language::App;
use tribunal_service::run::places::SeenPlace;

use super::places::OUTLASTS_INPUT_MS;
use super::profile::Profile;
use crate::fault::{Class, Fault, Generator};
use crate::requests::{Effect, Injection, RequestClass, Scope, suited};

/// The requests with which a process reads its state, or repairs it.
const OF_STATE: [&str; 4] = ["Fetch", "ListOffsets", "OffsetFetch", "Produce"];
/// The rank of the likeliest.
const RANK: u32 = 6;
/// The time after a kill at which the process is down, so that only its successor can meet a fault.
const DOWN_MS: u64 = 500;
/// The seconds of input after the restart, which must show what the recovery has got wrong.
const THEN_SECONDS: u64 = 45;

impl Profile<'_> {
    fn recovering(&self, fault: Fault, cause: &Fault, later_ms: u64, rank: u32) -> Fault {
        // What unusual input brings about needs no further records, which could repair its result.
        let then = (!cause.is_input()).then(|| self.input(later_ms + fault.cost_ms + 1_000, 6, 3, THEN_SECONDS * 100));
        let input = [cause.input.clone(), then.unwrap_or_default()].concat();
        let kind = "fault in a recovery";
        Fault { generator: Generator::Combinations, kind, rank: RANK + rank, input, ..fault.during(cause, later_ms) }
    }

    /// A kill of the app, and then a fault at the first of these requests that its successor sends.
    pub(crate) fn at_request_after_restart(&self, app: &App, class: &RequestClass) -> Vec<Fault> {
        self.at_request_after(&self.stop(app, ("restart", 0), false, 1), self.lead_for(app) + DOWN_MS, class)
    }

    /// The longest delay, and the likeliest error and lost response, so long after another fault.
    pub(crate) fn at_request_after(&self, cause: &Fault, later_ms: u64, class: &RequestClass) -> Vec<Fault> {
        let mut all = suited(&class.example, Scope { is_simulated: true, ..Scope::default() });
        all.retain(|_| self.can_feed && OF_STATE.contains(&&*class.selector.api));
        let slowest = all
            .iter()
            .filter(|(_, effect)| matches!(effect, Effect::SlowResponse(_)))
            .max_by_key(|(_, effect)| *effect);
        let likeliest = |is_meant: fn(Effect) -> bool| all.iter().filter(|(_, effect)| is_meant(*effect)).min();
        let chosen =
            [slowest, likeliest(|one| matches!(one, Effect::Error(_))), likeliest(|one| one == Effect::LostResponse)];
        let of_effect = |(place, (_, effect)): (u32, &(u32, Effect))| {
            let fault = self.at_request(Injection { selector: class.selector.clone(), nth: 1, effect: *effect }, 0);
            // Every client asks for offsets at its start, and its library handles the errors.
            let later = if class.selector.api == "Fetch" || class.selector.api == "Produce" { 0 } else { 40 };
            self.recovering(fault, cause, later_ms, 4 * place + later)
        };
        (0..).zip(chosen.into_iter().flatten()).map(of_effect).collect()
    }

    /// The same at a place.
    pub(crate) fn at_place_after(&self, cause: &Fault, app: &App, seen: &SeenPlace) -> Vec<Fault> {
        let mut own = self.at_place(app, seen);
        own.retain(|one| {
            let is_short =
                matches!(one.class, Class::Delay | Class::Error) || one.class == Class::Stop && seen.place.is_lasting;
            is_short || one.at_place.as_ref().is_some_and(|at| at.length_ms == OUTLASTS_INPUT_MS)
        });
        own.into_iter().map(|one| (one.rank / 4, one)).map(|(rank, one)| self.recovering(one, cause, 0, rank)).collect()
    }

    /// The requests of the run without faults that read state at a start: those for offsets, and for topics that are no input.
    pub(crate) fn after_restarts(&self) -> Vec<Fault> {
        let is_input = |topic: &String| {
            self.producers().any(|own| own.topic == *topic)
                || self.plan.live.deliveries.iter().any(|one| one.from == *topic)
        };
        let reads_state = |class: &&RequestClass| match &*class.selector.api {
            "Fetch" => class.selector.topic.as_ref().is_some_and(|topic| !is_input(topic)),
            api => api != "Produce",
        };
        let classes = self.baseline.classes.iter().filter(reads_state).filter(|class| !self.skips_client(class));
        let apps = || self.own_apps().filter(|app| self.is_client(app));
        classes.flat_map(|class| apps().flat_map(|app| self.at_request_after_restart(app, class))).collect()
    }
}
