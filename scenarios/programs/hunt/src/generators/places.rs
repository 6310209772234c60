//! Faults at the places of a busy program: its sends to other apps, and its changes of files.

use tribunal_contract::Span;
use tribunal_language::PlaceEvent::{self, Delay, Hold, Kill, NoReply, Pause, PowerLoss, Reset, Restart};
use tribunal_language::{App, Circumstance, Fault as PlanFault, PlaceCall, PlaceFault};
use tribunal_service::run::places::SeenPlace;

use super::profile::{BUSY, Profile, STEADY, is_command, skips, target};
use crate::fault::{AtPlace, Class, FAILED_REQUEST, Fault, Generator, Position, RESTART, UNKNOWN_OUTCOME};

/// The delay of a change whose timeout is unknown, and that of any other call. Most clients give up within 30 s.
const DELAY_MS: (u64, u64) = (35_000, 3_000);
/// The event, whether the call takes effect first, and the rank.
const AT_SENDS: [(PlaceEvent, bool, u32); 9] = [
    (Kill, true, 1),
    (Reset, true, 2),
    (Reset, false, 8),
    (Kill, false, 14),
    (Delay, true, 14),
    (Delay, false, 18),
    (NoReply, true, 20),
    (Pause, false, 24),
    (Restart, false, 30),
];
const AT_FILES: [(PlaceEvent, bool, u32); 5] =
    [(Kill, false, 3), (Kill, true, 6), (Pause, false, 32), (PowerLoss, true, 30), (Restart, false, 45)];
/// What a place adds to a rank if it changes nothing for good, and if it is one of a downstream app.
const UNLIKELY: u32 = 30;
/// What it adds if each of its faults costs the build and the start of a JVM. That puts it behind all others.
const NEW_JVM: u32 = 3_000;
/// The time for which a call keeps failing. It outlasts a few retries with a back-off.
pub(super) const KEEPS_FAILING_MS: u64 = 20_000;
/// The same for as many failures as a pool has connections, even with a second between them.
const EXHAUSTS_POOL_MS: u64 = 120_000;
/// The same for longer than a short input lasts.
pub(super) const OUTLASTS_INPUT_MS: u64 = 5_000;
/// The same for a command, which nothing starts again. It may give up on an outage that outlasts its retries.
pub(super) const OF_COMMAND_MS: u64 = 3_000;
/// The time from the end of a process until its successor works, and the same if that must join a group.
pub(super) const RESTART_MS: (u64, u64) = (1_000, 4_500);
/// The time that a retry is expected to take.
pub(crate) const RETRY_MS: u64 = 700;

impl Profile<'_> {
    pub(crate) fn at_places(&self) -> Vec<Fault> {
        self.own_apps().flat_map(|app| self.places(app).iter().flat_map(move |seen| self.at_place(app, seen))).collect()
    }

    pub(crate) fn at_place(&self, app: &App, seen: &SeenPlace) -> Vec<Fault> {
        let (place, mut all) = (&seen.place, Vec::new());
        let (is_send, peer) = (place.call == PlaceCall::Send, self.app(&place.to));
        let mut later = UNLIKELY * (u32::from(!place.is_lasting) + u32::from(self.is_downstream(app)));
        if is_command(app) && self.needs_new_jvm(seen) {
            later += NEW_JVM;
        }
        let first = if self.can_feed { 1 + u32::from(seen.count > 2) } else { seen.count.div_ceil(2) };
        // Calls of one name may be several steps of one piece of work.
        let steps =
            seen.count.div_ceil(self.records()).clamp(if place.text.is_empty() { 2 } else { 1 }, 4).min(seen.count);
        // A short timeout may be that of a loop that polls, or of another task.
        let timeout = self.timeouts_at(app, seen).into_iter().filter(|ms| *ms >= 2_000).min();
        let delay_ms = timeout.map_or(if place.is_lasting { DELAY_MS.0 } else { DELAY_MS.1 }, just_above);
        let at = |event, applied, nth, length_ms| {
            self.fault_at(app, AtPlace { app: app.name.clone(), seen: seen.clone(), event, applied, nth, length_ms })
        };
        for &(event, applied, rank) in if is_send { &AT_SENDS[..] } else { &AT_FILES } {
            let is_possible = match event {
                Kill | Pause | PowerLoss | Restart if is_command(app) => false,
                Delay | Hold | Reset => peer.is_some() && (place.is_lasting || applied == (event == Delay)),
                Kill => place.is_lasting || applied,
                // A database answers unless its host is gone, and its clients have no timeout by default.
                NoReply => peer.is_some_and(|peer| peer.server.is_none()),
                Pause => self.is_client(app),
                PowerLoss => {
                    self.can_lose_power(app)
                        && app.instances == 1
                        && self.on_machine_of(app).len() == 1
                        && self.peers(app).is_empty()
                }
                Restart => place.is_lasting,
            };
            for step in (0..if matches!(event, Kill | Reset) { steps } else { 1 }).filter(|_| is_possible) {
                // A pause within a transaction keeps its locks, and may still follow a check whose result it outdates.
                let later = if event == Pause { later / 3 } else { later };
                // Such a call waits for ever.
                let (rank, later) = if event == NoReply && seen.timeout_ms.is_none() { (0, 0) } else { (rank, later) };
                let length_ms = match event {
                    Delay => delay_ms,
                    Pause => self.past_session() * 1_000,
                    _ => 0,
                };
                all.push(Fault { rank: rank + later + 4 * step, ..at(event, applied, first + step, length_ms) });
            }
        }
        if is_send && peer.is_some() {
            let length_ms = if is_command(app) { OF_COMMAND_MS } else { KEEPS_FAILING_MS };
            // An app that drops a failed record needs a new one for each further failure.
            let input = self.input(0, 2 * BUSY, 3, length_ms / u64::from(BUSY));
            let lasting = at(Reset, false, first, length_ms);
            all.push(Fault { rank: 10 + later / 3, input: [lasting.input.clone(), input].concat(), ..lasting });
        }
        if is_send && peer.is_some() && !is_command(app) {
            let lasting = at(Reset, false, first, EXHAUSTS_POOL_MS);
            let input = self.input(0, 3 * BUSY, 3, EXHAUSTS_POOL_MS / u64::from(BUSY));
            all.push(Fault { rank: 40 + later / 3, kind: "exhausted pool", class: Class::Alone, input, ..lasting });
        }
        // A later record of the same key would repair the result.
        let live = &self.plan.live;
        let overwrites =
            live.deliveries.iter().any(|one| one.last_value) || live.apps.iter().any(|one| one.verify.is_some());
        if is_send && peer.is_some() && place.is_lasting && overwrites && self.can_feed {
            let lasting = at(Reset, false, first, OUTLASTS_INPUT_MS);
            let (kind, input) = ("fault at the last input", self.steady(0));
            all.push(Fault { rank: 2 + later, kind, class: Class::Alone, input, ..lasting });
        }
        if self.can_feed && place.is_lasting && !self.is_for_first_record(app, seen) {
            let kill = at(Kill, true, first, 0);
            all.push(self.with_backlog(Fault { rank: 22 + later, ..kill }));
        }
        all
    }

    pub(crate) fn with_backlog(&self, planned: Fault) -> Fault {
        Fault {
            kind: "fault in a burst",
            class: Class::Alone,
            place: format!("{} in a burst", planned.place),
            input: self.burst(0, 2 * BUSY),
            ..planned
        }
        .assuming(Circumstance::Burst, None)
    }

    /// Whether a command makes this call before its first Kafka request, and so before its first checkpoint.
    fn needs_new_jvm(&self, seen: &SeenPlace) -> bool {
        let first_request = self.baseline.run.requests.first();
        self.baseline.has_jvm() && first_request.is_some_and(|request| seen.first_at < request.at)
    }

    /// Whether each process has made this call only once, although there were several records.
    fn is_for_first_record(&self, app: &App, seen: &SeenPlace) -> bool {
        seen.count <= app.instances
            && self.records() > seen.count
            && self.places(app).iter().any(|own| own.place == seen.place)
    }

    /// What dense trials have at a place besides its single faults.
    pub(crate) fn dense_at_place(&self, app: &App, seen: &SeenPlace) -> Vec<Fault> {
        let at = |event, applied| {
            self.fault_at(
                app,
                AtPlace { app: app.name.clone(), seen: seen.clone(), event, applied, nth: 1, length_ms: DELAY_MS.1 },
            )
        };
        let mut all = vec![at(Pause, false)];
        if seen.place.call == PlaceCall::Send && self.app(&seen.place.to).is_some() {
            // A read is held after it has seen the old state, and a change before others can see it.
            all.push(at(Hold, !seen.place.is_lasting));
            all.push(at(if seen.place.is_lasting { Delay } else { Reset }, false));
        }
        all
    }

    pub(crate) fn fault_at(&self, app: &App, at: AtPlace) -> Fault {
        let AtPlace { seen: SeenPlace { ref place, ref count, .. }, event, applied, nth, length_ms, .. } = at;
        let (seconds, of_peer) = (length_ms / 1_000, |family| (family, Some(place.to.clone())));
        let (kind, class, suspect) = match event {
            Delay if applied => ("late reply", Class::Delay, of_peer(UNKNOWN_OUTCOME)),
            Delay => ("late request", Class::Delay, of_peer(UNKNOWN_OUTCOME)),
            Hold => ("held call", Class::Delay, of_peer(UNKNOWN_OUTCOME)),
            Kill if applied => ("kill after a call", Class::Stop, self.suspect(RESTART, app)),
            Kill => ("kill before a call", Class::Stop, self.suspect(RESTART, app)),
            NoReply => ("no reply", Class::Alone, of_peer(UNKNOWN_OUTCOME)),
            Pause => ("pause at a call", Class::Pause, self.suspect("rebalance", app)),
            PowerLoss => ("power loss", Class::Alone, self.suspect("power loss", app)),
            Reset if length_ms > 0 => ("call that keeps failing", Class::LastingError, of_peer(FAILED_REQUEST)),
            Reset if applied => ("lost reply", Class::Error, of_peer(UNKNOWN_OUTCOME)),
            Reset => ("reset", Class::Error, of_peer(FAILED_REQUEST)),
            Restart => ("SIGTERM at a call", Class::Stop, self.suspect(RESTART, app)),
        };
        let (assumed, recovery_ms) = match event {
            Delay | Hold => (Circumstance::Unavailable, 200),
            Kill | Restart => (Circumstance::Restart, if self.is_client(app) { RESTART_MS.1 } else { RESTART_MS.0 }),
            NoReply => (Circumstance::NoReply, at.seen.timeout_ms.unwrap_or(DELAY_MS.0)),
            Pause => (Circumstance::Pause, 200),
            PowerLoss => (Circumstance::PowerLoss, RESTART_MS.1),
            Reset => (Circumstance::Unavailable, RETRY_MS),
        };
        let (to, text) = (Some(place.to.clone()), Some(place.text.clone()).filter(|text| !text.is_empty()));
        let fault = PlaceFault { of: target(app), call: place.call, to, text, nth, event, applied };
        let lasts = (length_ms > 0).then(|| Span::from_millis(length_ms));
        let action = PlanFault { lasts, ..PlanFault::new(fault.clone()) };
        let is_of_peer = matches!(event, Delay | Hold | NoReply | Reset);
        let mut planned = Fault {
            place: fault.place(),
            what: fault.effect(Span::from_millis(length_ms)),
            subject: format!("{}'s {place}", app.name),
            suspects: vec![suspect],
            delay_ms: if class == Class::Delay { length_ms } else { 0 },
            class,
            holds_up: app.name.clone(),
            cost_ms: length_ms + recovery_ms,
            at_place: Some(at.clone()),
            ..self.blank(Generator::Places, kind, 0, seconds)
        }
        .step(0, action)
        .assuming(assumed, Some(if is_of_peer { &place.to } else { &app.name }));
        // A rare place needs more records.
        if let lacking @ 1.. = (nth * self.records()).div_ceil(*count).min(4 * BUSY).saturating_sub(STEADY) {
            planned.input.extend(self.input(1_000, lacking, 3, 200));
        }
        if !self.options.has_command() && self.is_for_first_record(app, &at.seen) {
            (planned.position, planned.input) = (Position::First, self.steady(seconds));
        }
        match event {
            Delay | Hold | Reset => {
                planned.suspects.extend([of_peer(FAILED_REQUEST), of_peer(UNKNOWN_OUTCOME)]);
                planned
            }
            NoReply => planned.assuming(Circumstance::Unavailable, Some(&place.to)),
            Pause
                if seconds >= self.past_session()
                    && app.instances == 1
                    && !skips(app, Circumstance::SecondInstance) =>
            {
                let extra = self.extra_instance(app, seconds + 4);
                Fault {
                    what: format!("{}, while another instance starts,", planned.what),
                    position: planned.position,
                    ..planned.during(&extra, 0)
                }
            }
            PowerLoss => self.as_power_loss(planned, app),
            _ => planned,
        }
    }
}

/// A delay after which a timeout has expired, and the first retry has been sent.
pub(crate) fn just_above(timeout_ms: u64) -> u64 {
    timeout_ms + (timeout_ms / 2).min(2_500)
}
