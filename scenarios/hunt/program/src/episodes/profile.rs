//! What the run without faults shows of a service, and the input that its episodes get.

use std::time::Duration;

use tribunal_contract::SortedSet;
use tribunal_hosts::Place;
use tribunal_hosts::clock::duration;
use tribunal_language::internal::{InputKind, PlaceCall, Plan, Producer, Workload};
use tribunal_language::live::App;
use tribunal_service::app_faults::obstacle;
use tribunal_service::run::inputs::INPUTS;
use tribunal_service::run::places::SeenPlace;

use super::{Generator, Position, ServiceFault, Step, Suspect};
use crate::baseline::Baseline;

/// The records of steady input. They come in threes, so that a fault can meet the middle of a batch.
pub(super) const STEADY: u32 = 15;
/// The records that keep a service busy for a while.
pub(super) const BUSY: u32 = 60;
/// A fault at a time comes just after the third batch of steady input has arrived.
const LEAD_MS: u64 = 410;
/// Each input from a command starts a process, so there are so many times fewer.
const PER_COMMAND: u32 = 3;

pub(super) struct Profile<'p> {
    pub(super) plan: &'p Plan,
    pub(super) baseline: &'p Baseline,
    /// Whether the service can get further input. Otherwise every episode meets the scenario's own.
    pub(super) can_feed: bool,
    pub(super) is_simulated: bool,
}

impl Profile<'_> {
    pub(super) fn can_have(&self, kind: InputKind) -> bool {
        self.can_feed && obstacle(self.plan, kind).is_none()
    }

    pub(super) fn own_apps(&self) -> impl Iterator<Item = &App> {
        self.plan.live.apps.iter().filter(|app| app.server.is_none())
    }

    pub(super) fn app(&self, name: &str) -> Option<&App> {
        self.plan.live.apps.iter().find(|app| app.name == name)
    }

    pub(super) fn producers(&self) -> impl Iterator<Item = &Producer> {
        self.plan.workloads.iter().filter_map(|one| if let Workload::Producer(own) = one { Some(own) } else { None })
    }

    pub(super) fn is_client(&self, app: &App) -> bool {
        self.baseline.run.survey.clients.contains(&app.name)
    }

    pub(super) fn places(&self, app: &App) -> &[SeenPlace] {
        self.baseline.run.survey.places.get(&app.name).map_or(&[], Vec::as_slice)
    }

    fn files(&self, app: &App) -> impl Iterator<Item = &Place> {
        self.places(app).iter().map(|seen| &seen.place).filter(|place| place.call != PlaceCall::Send)
    }

    /// The apps that an app sends to.
    pub(super) fn peers(&self, app: &App) -> Vec<&App> {
        let is_called = |peer: &&App| {
            self.places(app).iter().any(|seen| seen.place.call == PlaceCall::Send && seen.place.to == peer.name)
        };
        self.plan.live.apps.iter().filter(is_called).collect()
    }

    pub(super) fn callers(&self, peer: &App) -> Vec<&App> {
        self.own_apps().filter(|app| self.peers(app).contains(&peer)).collect()
    }

    /// Whether an app only answers other apps. It often stands in for a system that the user does not own.
    pub(super) fn is_downstream(&self, app: &App) -> bool {
        !self.is_client(app) && !self.callers(app).is_empty()
    }

    pub(super) fn syncs(&self, app: &App) -> bool {
        self.files(app).any(|place| place.call == PlaceCall::Sync)
    }

    /// A downstream app that never syncs does not claim to survive that.
    pub(super) fn can_lose_power(&self, app: &App) -> bool {
        self.syncs(app) || self.files(app).next().is_some() && !self.is_downstream(app)
    }

    /// The apps that write the same files as this one, and so are on its machine.
    pub(super) fn on_machine_of(&self, app: &App) -> Vec<&App> {
        let written = |app| {
            SortedSet::from_iter(self.files(app).filter(|place| place.call == PlaceCall::Write).map(|place| &place.to))
        };
        self.own_apps().filter(|other| *other == app || !written(other).is_disjoint(&written(app))).collect()
    }

    /// The number of the scenario's own inputs.
    pub(super) fn records(&self) -> u32 {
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
    pub(super) fn calls_per_record(&self) -> u32 {
        self.own_apps().flat_map(|app| self.places(app)).map(|seen| seen.count).sum::<u32>() / self.records()
    }

    /// The seconds after which another member has taken over from a paused one.
    pub(super) fn past_session(&self) -> u64 {
        let joins = self.baseline.run.requests.iter().filter(|one| one.api == "JoinGroup");
        joins.filter_map(|join| u64::try_from(join.timeout_ms?).ok()).max().map_or(45, |ms| (ms / 1_000).min(60)) + 10
    }

    /// The timeouts that expire if a send is late: its own, and those of the calls to its app. A shorter wait is a turn of an event loop.
    pub(super) fn timeouts_at(&self, app: &App, seen: &SeenPlace) -> Vec<u64> {
        let calls = self.own_apps().flat_map(|caller| self.places(caller)).filter(|call| call.place.to == app.name);
        calls.chain([seen]).filter_map(|call| call.timeout_ms).filter(|ms| *ms >= 1_000).collect()
    }

    /// Batches of three records for this time.
    pub(super) fn steady_for(&self, length_ms: u64, every_ms: u64) -> Vec<Step> {
        self.input(0, 3 * (length_ms / every_ms + 1) as u32, 3, every_ms)
    }

    /// The time of a fault within its episode.
    pub(super) fn lead_ms(&self) -> u64 {
        let middle = |own: &Producer| {
            due_times(own).get(self.records() as usize / 2).map(|at| at.as_millis() as u64 + own.start.as_millis())
        };
        if self.can_feed { LEAD_MS } else { self.producers().find_map(middle).unwrap_or(0) + 10 }
    }

    /// The same family at the only client of a service is one cause, as it is for request faults.
    pub(super) fn suspect(&self, family: &'static str, app: &App) -> Suspect {
        (family, (!self.is_client(app) || self.baseline.run.survey.clients.len() > 1).then(|| app.name.clone()))
    }

    pub(super) fn input(&self, after_ms: u64, records: u32, batch: u32, every_ms: u64) -> Vec<Step> {
        let has_commands = self.plan.live.deliveries.iter().any(|one| one.from_command.is_some());
        let fewer = if has_commands { records.div_ceil(PER_COMMAND).min(BUSY) } else { records };
        let (batches, batch) = (records.div_ceil(batch), (batch * fewer).div_ceil(records));
        let pace = match fewer.div_ceil(batch) - 1 {
            0 => String::new(),
            pauses => format!(", every = \"{}ms\"", every_ms * u64::from(batches - 1) / u64::from(pauses)),
        };
        let keys = format!("input = {{ records = {fewer}, batch = {batch}{pace} }}");
        Vec::from_iter(self.can_feed.then_some(Step { after_ms, keys, records: fewer }))
    }

    /// Steady input, and a few more records until a fault of so many seconds has ended.
    pub(super) fn steady(&self, seconds: u64) -> Vec<Step> {
        let during = if seconds == 0 { Vec::new() } else { self.input(1_500, 12, 3, (seconds + 1) * 1_000 / 3) };
        [self.input(0, STEADY, 3, 200), during].concat()
    }

    pub(super) fn burst(&self, after_ms: u64, records: u32) -> Vec<Step> {
        self.input(after_ms, records, records, 0)
    }

    /// A fault without steps, under steady input.
    pub(super) fn blank(&self, generator: Generator, kind: &'static str, rank: u32, seconds: u64) -> ServiceFault {
        let position = if self.can_feed { Position::Any } else { Position::First };
        ServiceFault {
            generator,
            kind,
            rank,
            position,
            input: self.steady(seconds),
            cost_ms: (seconds + 1) * 1_000,
            ..ServiceFault::default()
        }
    }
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
