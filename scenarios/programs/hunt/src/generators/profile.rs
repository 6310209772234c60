//! What the run without faults shows of a program, and the input that its episodes get.

use std::time::Duration;

use tribunal_contract::{SortedSet, Span};
use tribunal_hosts::Place;
use tribunal_hosts::clock::duration;
use tribunal_language::{
    App, Circumstance, Fault as PlanFault, Input, InputKind, PlaceCall, PlaceFault, Plan, Producer, Target, Workload,
};
use tribunal_service::app_faults::obstacle;
use tribunal_service::run::inputs::INPUTS;
use tribunal_service::run::places::SeenPlace;

use crate::baseline::Baseline;
use crate::fault::{Class, Fault, Generator, Position, Step, Suspect};
use crate::options::Options;
use crate::requests::Scope;

/// The records of steady input. They come in threes, so that a fault can meet the middle of a batch.
pub(crate) const STEADY: u32 = 15;
/// The records that keep a service busy for a while.
pub(crate) const BUSY: u32 = 60;
/// A fault at a time comes just after the third batch of steady input has arrived.
const LEAD_MS: u64 = 410;
/// Each input from a command starts a process, so there are so many times fewer.
const PER_COMMAND: u32 = 3;

/// A fault at a time precedes the call of a command by so many milliseconds, so that it meets the sending.
const BEFORE_CALL_MS: u64 = 2;

#[derive(Clone, Copy)]
pub(crate) struct Profile<'p> {
    pub(crate) options: &'p Options,
    pub(crate) plan: &'p Plan,
    pub(crate) baseline: &'p Baseline,
    /// Whether the service can get further input. Otherwise every episode meets the scenario's own.
    pub(crate) can_feed: bool,
}

impl<'p> Profile<'p> {
    pub(crate) fn new(options: &'p Options, baseline: &'p Baseline, can_feed: bool) -> Profile<'p> {
        Profile { options, plan: &options.template.scenario.plan, baseline, can_feed }
    }

    pub(crate) fn scope(&self) -> Scope {
        let (live, options) = (&self.plan.live, self.options);
        Scope {
            apps: live.apps.iter().any(|app| app.server.is_none()),
            refusals: live.has_checks(),
            counts_records: self.baseline.records.is_some(),
            all: options.all_faults,
            is_simulated: options.is_simulated(),
        }
    }

    /// Whether `skip_faults` of no app rules the fault out.
    pub(crate) fn allows(&self, fault: &Fault) -> bool {
        let is_ruled_out = |(what, app): &(Circumstance, Option<String>)| {
            self.options.rules_out(*what, |name| app.as_ref().is_none_or(|app| app == name))
        };
        // A request does not tell which app will send it, and in real time it is unknown which apps are clients.
        let is_client = |app: &str| !self.options.is_simulated() || self.baseline.run.survey.clients.contains(app);
        let of_sender = fault.request.as_ref().and_then(|at| at.effect.assumes());
        !fault.assumes.iter().any(is_ruled_out)
            && !of_sender.is_some_and(|what| self.options.rules_out(what, is_client))
    }

    pub(crate) fn can_have(&self, kind: InputKind) -> bool {
        self.can_feed && obstacle(self.plan, kind).is_none()
    }

    pub(crate) fn own_apps(&self) -> impl Iterator<Item = &App> {
        self.baseline.apps.iter().filter(|app| app.server.is_none())
    }

    pub(crate) fn app(&self, name: &str) -> Option<&App> {
        self.baseline.apps.iter().find(|app| app.name == name)
    }

    pub(crate) fn producers(&self) -> impl Iterator<Item = &Producer> {
        self.plan.workloads.iter().filter_map(|one| if let Workload::Producer(own) = one { Some(own) } else { None })
    }

    pub(crate) fn is_client(&self, app: &App) -> bool {
        self.baseline.run.survey.clients.contains(&app.name)
    }

    pub(crate) fn places(&self, app: &App) -> &[SeenPlace] {
        self.baseline.run.survey.places.get(&app.name).map_or(&[], Vec::as_slice)
    }

    fn files(&self, app: &App) -> impl Iterator<Item = &Place> {
        self.places(app).iter().map(|seen| &seen.place).filter(|place| place.call != PlaceCall::Send)
    }

    /// The apps that an app sends to.
    pub(crate) fn peers(&self, app: &App) -> Vec<&App> {
        let is_called = |peer: &&App| {
            self.places(app).iter().any(|seen| seen.place.call == PlaceCall::Send && seen.place.to == peer.name)
        };
        self.baseline.apps.iter().filter(is_called).collect()
    }

    pub(crate) fn callers(&self, peer: &App) -> Vec<&App> {
        self.own_apps().filter(|app| self.peers(app).contains(&peer)).collect()
    }

    /// Whether an app only answers other apps. It often stands in for a system that the user does not own.
    pub(crate) fn is_downstream(&self, app: &App) -> bool {
        !self.is_client(app) && !self.callers(app).is_empty()
    }

    /// Whether an app only calls others. One that takes requests or writes files may have state that a second instance would lack.
    pub(crate) fn is_worker(&self, app: &App) -> bool {
        self.callers(app).is_empty()
            && !self.peers(app).is_empty()
            && !self.can_lose_power(app)
            && !self.plan.workloads.is_empty()
    }

    pub(crate) fn syncs(&self, app: &App) -> bool {
        self.files(app).any(|place| place.call == PlaceCall::Sync)
    }

    /// A downstream app that never syncs does not claim to survive that.
    pub(crate) fn can_lose_power(&self, app: &App) -> bool {
        self.syncs(app) || self.files(app).next().is_some() && !self.is_downstream(app)
    }

    /// The apps that write the same files as this one, and so are on its machine.
    pub(crate) fn on_machine_of(&self, app: &App) -> Vec<&App> {
        let written = |app| {
            SortedSet::from_iter(self.files(app).filter(|place| place.call == PlaceCall::Write).map(|place| &place.to))
        };
        self.own_apps().filter(|other| *other == app || !written(other).is_disjoint(&written(app))).collect()
    }

    /// The number of the scenario's own inputs.
    pub(crate) fn records(&self) -> u32 {
        let of_commands = self
            .plan
            .live
            .deliveries
            .iter()
            .filter(|one| one.from_command.is_some())
            .map(|one| one.inputs.unwrap_or(INPUTS));
        self.producers().map(|own| due_times(own).len() as u32).chain(of_commands).max().unwrap_or(1).max(1)
    }

    /// The sends and writes that one record brings about. Most of what it costs is theirs.
    pub(crate) fn calls_per_record(&self) -> u32 {
        self.own_apps().flat_map(|app| self.places(app)).map(|seen| seen.count).sum::<u32>() / self.records()
    }

    /// The seconds after which another member has taken over from a paused one.
    pub(crate) fn past_session(&self) -> u64 {
        let joins = self.baseline.run.requests.iter().filter(|one| one.api == "JoinGroup");
        joins.filter_map(|join| u64::try_from(join.timeout_ms?).ok()).max().map_or(45, |ms| (ms / 1_000).min(60)) + 10
    }

    /// The timeouts that expire if a send is late: its own, and those of the calls to its app. A shorter wait is a turn of an event loop.
    pub(crate) fn timeouts_at(&self, app: &App, seen: &SeenPlace) -> Vec<u64> {
        let calls = self.own_apps().flat_map(|caller| self.places(caller)).filter(|call| call.place.to == app.name);
        calls.chain([seen]).filter_map(|call| call.timeout_ms).filter(|ms| *ms >= 1_000).collect()
    }

    /// Batches of three records for this time.
    pub(crate) fn steady_for(&self, length_ms: u64, every_ms: u64) -> Vec<Step> {
        self.input(0, 3 * (length_ms / every_ms + 1) as u32, 3, every_ms)
    }

    /// The time of a fault within its episode.
    pub(crate) fn lead_ms(&self) -> u64 {
        if self.options.has_command() {
            return self.times_of_command().into_iter().next().unwrap_or(0);
        }
        let middle = |own: &Producer| {
            due_times(own).get(self.records() as usize / 2).map(|at| at.as_millis() as u64 + own.start.as_millis())
        };
        if self.can_feed { LEAD_MS } else { self.producers().find_map(middle).unwrap_or(0) + 10 }
    }

    /// The times at which a command is in the middle of its writes, and at which it begins to read.
    pub(crate) fn times_of_command(&self) -> Vec<u64> {
        let times =
            |api| Vec::from_iter(self.baseline.run.requests.iter().filter(|one| one.api == api).map(|one| one.at));
        let (writes, reads) = (times("Produce"), times("Fetch"));
        writes.get(writes.len() / 2).into_iter().chain(reads.first()).map(|at| just_before(*at)).collect()
    }

    /// The time of a fault at a peer. A command may call that at other times than the brokers.
    pub(crate) fn lead_for(&self, peer: &App) -> u64 {
        let calls = self.callers(peer).into_iter().flat_map(|caller| self.places(caller));
        let busiest = calls.filter(|seen| seen.place.to == peer.name).max_by_key(|seen| seen.count);
        busiest.filter(|_| self.options.has_command()).map_or(self.lead_ms(), |seen| just_before(seen.first_at))
    }

    /// The same family at the only client of a service is one cause, as it is for request faults.
    pub(crate) fn suspect(&self, family: &'static str, app: &App) -> Suspect {
        (family, (!self.is_client(app) || self.baseline.run.survey.clients.len() > 1).then(|| app.name.clone()))
    }

    pub(crate) fn input(&self, after_ms: u64, records: u32, batch: u32, every_ms: u64) -> Vec<Step> {
        let has_commands = self.plan.live.deliveries.iter().any(|one| one.from_command.is_some());
        let fewer = if has_commands { records.div_ceil(PER_COMMAND).min(BUSY) } else { records };
        let (batches, batch) = (records.div_ceil(batch), (batch * fewer).div_ceil(records));
        let pauses = u64::from(fewer.div_ceil(batch) - 1);
        let every =
            (every_ms * u64::from(batches - 1)).checked_div(pauses).map_or(Input::default().every, Span::from_millis);
        let input = Input { records: fewer, batch, every, kind: InputKind::Usual };
        Vec::from_iter(self.can_feed.then(|| input_step(after_ms, input)))
    }

    /// Steady input, and a few more records until a fault of so many seconds has ended.
    pub(crate) fn steady(&self, seconds: u64) -> Vec<Step> {
        let during = if seconds == 0 { Vec::new() } else { self.input(1_500, 12, 3, (seconds + 1) * 1_000 / 3) };
        [self.input(0, STEADY, 3, 200), during].concat()
    }

    pub(crate) fn burst(&self, after_ms: u64, records: u32) -> Vec<Step> {
        self.input(after_ms, records, records, 0)
    }

    /// A fault of a shared episode for an episode of its own.
    pub(crate) fn with_own_input(&self, fault: &Fault) -> Fault {
        let needs_input =
            fault.input.is_empty() && !fault.is_fixed() && !matches!(fault.class, Class::Alone | Class::StartUp);
        let input = if needs_input { self.steady(fault.cost_ms / 1_000) } else { fault.input.clone() };
        Fault { at_ms: if self.can_feed { 0 } else { fault.at_ms }, input, ..fault.clone() }
    }

    /// A fault that happens to no single app.
    pub(crate) fn fault_without_app(
        &self,
        generator: Generator,
        (kind, rank): (&'static str, u32),
        place: &str,
        what: &str,
        seconds: u64,
    ) -> Fault {
        Fault {
            place: place.into(),
            subject: place.into(),
            what: what.into(),
            suspects: vec![(kind, None)],
            ..self.blank(generator, kind, rank, seconds)
        }
    }

    /// A fault without steps, under steady input.
    pub(crate) fn blank(&self, generator: Generator, kind: &'static str, rank: u32, seconds: u64) -> Fault {
        let position = match () {
            () if self.can_feed => Position::Any,
            () if self.options.has_command() => Position::Fixed,
            () => Position::First,
        };
        Fault {
            generator,
            kind,
            rank,
            position,
            input: self.steady(seconds),
            cost_ms: (seconds + 1) * 1_000,
            ..Fault::default()
        }
    }
}

fn just_before(seconds: f64) -> u64 {
    ((seconds * 1e3) as u64).saturating_sub(BEFORE_CALL_MS)
}

pub(super) fn input_step(after_ms: u64, input: Input) -> Step {
    Step { after_ms, untimed: PlanFault::new(input) }
}

pub(super) fn is_command(app: &App) -> bool {
    app.name == PlaceFault::COMMAND
}

/// An app as the target of a fault.
pub(super) fn target(app: &App) -> Target {
    if is_command(app) { Target::Clients } else { Target::App(app.name.clone()) }
}

pub(super) fn skips(app: &App, what: Circumstance) -> bool {
    app.never.iter().flatten().any(|one| *one == what)
}

/// When each of the scenario's own records is due, after the producer's `start`.
fn due_times(producer: &Producer) -> Vec<Duration> {
    let Producer { records, lasts, .. } = producer;
    match (&producer.at, producer.rate) {
        (Some(times), _) => times.iter().copied().map(duration).collect(),
        (None, Some(rate)) => {
            let all = (0..).map(|record| duration(rate.per) * record / rate.count);
            match producer.file {
                Some(_) => all.take(records.len()).collect(),
                None => all.take_while(|at| *at < duration(lasts.unwrap_or_default())).collect(),
            }
        }
        (None, None) => records
            .iter()
            .map(|one| Duration::from_millis(one.timestamp_ms.abs_diff(records[0].timestamp_ms)))
            .collect(),
    }
}
