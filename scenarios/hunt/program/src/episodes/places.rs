//! Faults at the places of a busy service: its sends to other apps, its changes of files, and its Kafka requests.

use toml_edit::Value;
use tribunal_contract::Span;
use tribunal_language::internal::PlaceEvent::{Delay, Kill, NoReply, Pause, PowerLoss, Reset, Restart};
use tribunal_language::internal::{Circumstance, PlaceCall, PlaceEvent, PlaceFault, Target};
use tribunal_language::live::App;
use tribunal_service::run::places::SeenPlace;
use tribunal_world::internal::Remedy;

use super::profile::{BUSY, Profile, STEADY};
use super::{Episode, FAILED_REQUEST, Generator, Position, RESTART, UNKNOWN_OUTCOME, target};
use crate::coverage::Kind;
use crate::faults::Fault;
use crate::queue::Queue;
use crate::suited::suited;
use crate::targets::{Class, Injection, described};

/// The seconds of a delay. Most clients that have a timeout give up within 30 s.
const DELAY: u64 = 35;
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
/// The highest rank of a request fault that is also tried while the service is busy.
const LIKELY: u32 = 23;
/// The time after which a further instance has joined its group and has done some work.
const JOINED_MS: u64 = 8_000;

impl Profile<'_> {
    pub(super) fn at_places(&self) -> Vec<Episode> {
        self.own_apps().flat_map(|app| self.places(app).iter().flat_map(move |seen| self.at_place(app, seen))).collect()
    }

    fn at_place(&self, app: &App, seen: &SeenPlace) -> Vec<Episode> {
        let (place, mut all) = (&seen.place, Vec::new());
        let (is_send, peer) = (place.call == PlaceCall::Send, self.app(&place.to));
        let later = UNLIKELY * (u32::from(!place.is_lasting) + u32::from(self.is_downstream(app)));
        let first = if self.can_feed { 1 + u32::from(seen.count > 2) } else { seen.count.div_ceil(2) };
        // Calls of one name may be several steps of one piece of work.
        let steps =
            seen.count.div_ceil(self.records()).clamp(if place.text.is_empty() { 2 } else { 1 }, 4).min(seen.count);
        for &(event, applied, rank) in if is_send { &AT_SENDS[..] } else { &AT_FILES } {
            let is_possible = match event {
                Delay | Reset => peer.is_some() && (place.is_lasting || applied == (event == Delay)),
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
                all.push(Episode {
                    rank: rank + later + 4 * step,
                    ..self.fault_at(app, seen, (event, applied), first + step)
                });
            }
        }
        if self.can_feed && place.is_lasting {
            let kill = self.fault_at(app, seen, (Kill, true), first);
            all.push(self.with_backlog(Episode { rank: 22 + later, ..kill }));
        }
        all
    }

    fn with_backlog(&self, episode: Episode) -> Episode {
        Episode {
            kind: "fault in a burst",
            place: format!("{} in a burst", episode.place),
            input: self.burst(0, 2 * BUSY),
            ..episode
        }
        .assuming(Circumstance::Burst, None)
    }

    pub(super) fn fault_at(
        &self,
        app: &App,
        SeenPlace { place, count, .. }: &SeenPlace,
        (event, applied): (PlaceEvent, bool),
        nth: u32,
    ) -> Episode {
        let of_peer = |family| (family, Some(place.to.clone()));
        let (word, kind, seconds, suspect, assumed) = match event {
            Delay => (
                "delay",
                if applied { "late reply" } else { "late request" },
                DELAY,
                of_peer(UNKNOWN_OUTCOME),
                Circumstance::Unavailable,
            ),
            Kill => (
                "kill",
                if applied { "kill after a call" } else { "kill before a call" },
                0,
                self.suspect(RESTART, app),
                Circumstance::Restart,
            ),
            NoReply => ("no-reply", "no reply", 0, of_peer(UNKNOWN_OUTCOME), Circumstance::NoReply),
            Pause => {
                ("pause", "pause at a call", self.past_session(), self.suspect("rebalance", app), Circumstance::Pause)
            }
            PowerLoss => ("power-loss", "power loss", 0, self.suspect("power loss", app), Circumstance::PowerLoss),
            Reset if applied => ("reset", "lost reply", 0, of_peer(UNKNOWN_OUTCOME), Circumstance::Unavailable),
            Reset => ("reset", "reset", 0, of_peer(FAILED_REQUEST), Circumstance::Unavailable),
            Restart => ("restart", "SIGTERM at a call", 0, self.suspect(RESTART, app), Circumstance::Restart),
        };
        let (to, text) = (Some(place.to.clone()), Some(place.text.clone()).filter(|text| !text.is_empty()));
        let fault = PlaceFault { of: Target::App(app.name.clone()), call: place.call, to, text, nth, event, applied };
        let call = if place.call == PlaceCall::Remove { "remove" } else { place.call.words().0 };
        let keys = format!(
            "place = {{ of = {}, call = \"{call}\", to = {}{}, nth = {nth}, event = \"{word}\", applied = {applied} }}{}",
            target(&app.name),
            Value::from(&place.to),
            fault.text.as_ref().map(|text| format!(", text = {}", Value::from(text))).unwrap_or_default(),
            if seconds > 0 { format!("\nfor = \"{seconds}s\"") } else { String::new() },
        );
        let is_of_peer = matches!(event, Delay | NoReply | Reset);
        let mut episode = Episode {
            place: fault.place(),
            fault: fault.effect(Span::from_secs(seconds)),
            subject: format!("{}'s {place}", app.name),
            suspects: vec![suspect],
            delay_ms: if event == Delay { seconds * 1_000 } else { 0 },
            ..self.episode(Generator::Places, kind, 0, seconds)
        }
        .step(0, keys)
        .assuming(assumed, Some(if is_of_peer { &place.to } else { &app.name }));
        // A rare place needs more records.
        if let lacking @ 1.. = (nth * self.records()).div_ceil(*count).min(4 * BUSY).saturating_sub(STEADY) {
            episode.input.extend(self.input(1_000, lacking, 3, 200));
        }
        match event {
            Delay | Reset => {
                episode.suspects.extend([of_peer(FAILED_REQUEST), of_peer(UNKNOWN_OUTCOME)]);
                Episode {
                    remedy: (place.is_lasting && (applied || event == Delay)).then_some(Remedy::SendWithKey),
                    ..episode
                }
            }
            NoReply => Episode { remedy: Some(Remedy::SetTimeout), ..episode }
                .assuming(Circumstance::Unavailable, Some(&place.to)),
            Pause
                if app.instances == 1
                    && !app.never.iter().flatten().any(|one| *one == Circumstance::SecondInstance) =>
            {
                let extra = self.extra_instance(app, seconds + 4);
                Episode {
                    fault: format!("{}, while another instance starts,", episode.fault),
                    ..episode.during(&extra, 0)
                }
            }
            PowerLoss => self.as_power_loss(episode, app),
            _ => episode,
        }
    }

    /// The likeliest request faults again. A sequence injects them into a service that has nothing else to do.
    pub(super) fn at_requests(&self, queue: &Queue) -> Vec<Episode> {
        let (classes, mut all) = (&self.baseline.classes, Vec::new());
        let is_steady = |class: &&Class| {
            ["EndTxn", "Fetch", "OffsetCommit", "Produce", "TxnOffsetCommit"].contains(&&*class.selector.api)
                && !queue.skipped_clients.contains(&class.example.client)
                && classes
                    .iter()
                    .find(|first| first.selector == class.selector)
                    .is_some_and(|first| std::ptr::eq(first, *class))
        };
        for class in classes.iter().filter(is_steady).filter(|_| self.can_feed) {
            let suits = |(rank, fault): &(u32, Fault)| {
                *rank <= LIKELY
                    && !fault.is_refusal()
                    && fault.assumes().is_none_or(|what| !queue.never.contains(&what))
            };
            let (is_rare, middle) = (class.occurrences.len() <= 2, class.occurrences[class.occurrences.len() / 2]);
            for (rank, fault) in suited(&class.example, queue.scope).into_iter().filter(suits) {
                let at = |nth, rank| self.at_request(Injection { selector: class.selector.clone(), nth, fault }, rank);
                // The next commit of a timer may be 5 s away.
                let input = if is_rare && class.selector.api == "OffsetCommit" {
                    self.input(0, BUSY, 1, 100)
                } else {
                    self.steady(0)
                };
                let steady = at(2 - u32::from(is_rare), rank * 3 / 2);
                all.push(Episode { place: format!("{} of further input", steady.place), input, ..steady });
                // The partitions then go to a process that has been running, with whatever it remembers.
                for app in
                    self.own_apps().filter(|app| fault == Fault::Pause && app.instances == 1 && self.is_client(app))
                {
                    let pause = Episode { kind: "pause beside another instance", ..at(1, rank + 3) };
                    all.push(pause.during(&self.scaled(app, 18), JOINED_MS));
                }
                if matches!(fault, Fault::Kill { .. } | Fault::Rebalance) {
                    all.push(self.with_backlog(at(
                        if fault == (Fault::Kill { applied: true }) { 1 } else { 2 - u32::from(is_rare) },
                        8 + rank,
                    )));
                    // Only before the first commit does `auto.offset.reset` decide where a new process begins.
                    let own =
                        at(if fault == (Fault::Kill { applied: false }) { class.occurrences[0] } else { middle }, rank);
                    all.push(Episode {
                        kind: "fault at the own input",
                        place: format!("{} of the own input", own.place),
                        input: Vec::new(),
                        position: Position::First,
                        ..own
                    });
                }
            }
        }
        all
    }

    fn at_request(&self, injection: Injection, rank: u32) -> Episode {
        let ((place, fault), keys) =
            (described(std::slice::from_ref(&injection)).remove(0), format!("request = {}", injection.request()));
        let (own, subject) = (injection.fault, injection.selector.subject());
        Episode {
            place,
            fault,
            subject,
            suspects: vec![(own.family(), None)],
            request: Some(injection),
            delay_ms: if let Fault::SlowResponse(ms) = own { ms.into() } else { 0 },
            ..self.episode(Generator::Places, Kind::of(own).name(), rank, 0)
        }
        .step(0, keys)
    }
}
