//! What happens to a program in an ordinary week: deploys and outages.

use tribunal_contract::Span;
use tribunal_language::{
    App, Circumstance, Crash, Cut, ExtraInstance, Fault as PlanFault, PlaceEvent, PlaceFault, Power, Reset,
    RollingRestart, Server, Shutdown, SlowLink, SpanRange, Target,
};

use super::places::OF_COMMAND_MS;
use super::profile::{BUSY, Profile, is_command, skips, target};
use crate::fault::{Class, FAILED_REQUEST, Fault, Generator, Position, RESTART, Suspect, UNKNOWN_OUTCOME};

/// The seconds of an outage, with its rank. The first outlasts a session and a few retries, and the last every default timeout.
const OUTAGES: [(u64, u32); 3] = [(50, 4), (3, 40), (330, 60)];
/// A command has deadlines of its own, so a longer fault would only end in the excuse `long-fault`.
const LONGEST_FOR_COMMAND_MS: u64 = 35_000;
/// The time into an outage at which its caller stops. A timer has committed by then.
const INTO_OUTAGE_MS: u64 = 7_000;
/// The records of a large backlog, which exceed `max.poll.records`. Unlike those of a burst, they are all there at the first fetch.
const BACKLOG: u32 = 600;

impl Profile<'_> {
    pub(crate) fn operations(&self) -> Vec<Fault> {
        let mut all = Vec::new();
        for app in &self.baseline.apps {
            if is_command(app) {
                all.push(self.cut_off(app, OF_COMMAND_MS / 1_000, 12));
            } else if app.server.is_none() && !self.is_downstream(app) {
                all.extend(self.of_app(app));
            }
            if self.is_client(app) && !is_command(app) {
                all.extend(self.of_client(app));
            }
            if !self.callers(app).is_empty() {
                all.extend(self.of_dependency(app));
            }
            all.extend(self.power_loss(app));
        }
        all.retain(|one| !self.options.has_command() || one.cost_ms <= LONGEST_FOR_COMMAND_MS);
        [all, self.of_brokers(), self.of_input()].concat()
    }

    /// Short outages, and what goes on during a whole dense episode of so many seconds.
    pub(crate) fn dense_operations(&self, seconds: u64) -> Vec<Fault> {
        let mut all = Vec::new();
        for app in &self.plan.live.apps {
            let of_class = |class, one| Fault { class, holds_up: app.name.clone(), ..one };
            if !self.callers(app).is_empty() {
                all.extend([1, 3].map(|down| of_class(Class::Outage, self.outage(app, down, 0))));
            }
            if self.is_client(app) {
                all.push(of_class(Class::Outage, self.cut_off(app, 2, 0)));
            }
            if app.instances == 1 && (self.is_client(app) || self.is_worker(app)) {
                all.push(of_class(Class::Background, self.extra_instance(app, seconds + 4)));
            }
        }
        all.extend(self.steady_hot_key(seconds));
        all
    }

    fn operation(
        &self,
        app: &App,
        (kind, rank): (&'static str, u32),
        what: String,
        seconds: u64,
        suspect: Suspect,
    ) -> Fault {
        let place = if is_command(app) { app.name.clone() } else { format!("app {}", app.name) };
        Fault {
            subject: place.clone(),
            place,
            what,
            suspects: vec![suspect],
            ..self.blank(Generator::Operations, kind, rank, seconds)
        }
    }

    pub(crate) fn stop(&self, app: &App, named: (&'static str, u32), is_clean: bool, seconds: u64) -> Fault {
        let signal = if is_clean { "SIGTERM" } else { "SIGKILL" };
        self.operation(
            app,
            named,
            format!("{signal} and a restart after {seconds} s"),
            seconds,
            self.suspect(RESTART, app),
        )
        .step(self.lead_for(app), stopped(target(app), is_clean, seconds))
        .assuming(Circumstance::Restart, Some(&app.name))
    }

    /// Adds a burst just before the fault.
    fn busy(&self, mut planned: Fault, records: u32) -> Fault {
        if !self.options.rules_out(Circumstance::Burst, |_| true) {
            planned.input.extend(self.burst(self.lead_ms().saturating_sub(20), records));
        }
        planned
    }

    fn of_app(&self, app: &App) -> Vec<Fault> {
        let mut all = vec![
            self.busy(self.stop(app, ("deploy", 9), true, 1), BUSY),
            self.busy(self.stop(app, ("outage with a backlog", 13), false, 130), 2 * BUSY),
            self.stop(app, ("long outage", 65), true, 1_000),
        ];
        if self.can_feed && self.is_client(app) && !self.plan.workloads.is_empty() {
            let is_first = self.own_apps().find(|one| self.is_client(one)) == Some(app);
            let mut down = self
                .stop(app, ("large backlog", if is_first { 12 } else { 24 }), false, 5)
                .assuming(Circumstance::Burst, None);
            down.what += &format!(" with a backlog of {BACKLOG} records");
            down.suspects.push(("burst", None));
            all.push(Fault { input: self.burst(1_000, BACKLOG), position: Position::Late, ..down });
        }
        if app.instances > 1 {
            let last = Target::App(format!("{}/{}", app.name, app.instances - 1));
            let fewer = self.operation(
                app,
                ("one instance fewer", 12),
                "one instance fewer for 10 s".into(),
                10,
                self.suspect(RESTART, app),
            );
            let fewer = fewer.step(self.lead_ms(), stopped(last, true, 10));
            all.push(
                Fault { input: self.input(0, 2 * BUSY, 2, 250), ..fewer }
                    .assuming(Circumstance::Restart, Some(&app.name)),
            );
        }
        all
    }

    pub(crate) fn extra_instance(&self, app: &App, seconds: u64) -> Fault {
        self.operation(
            app,
            ("one more instance", 19),
            format!("one more instance for {seconds} s"),
            seconds,
            self.suspect("second instance", app),
        )
        .step(self.lead_ms(), PlanFault::new(ExtraInstance { of: target(app) }).lasting(Span::from_secs(seconds)))
        .assuming(Circumstance::SecondInstance, Some(&app.name))
    }

    /// Records keep coming through both rebalances, each of which may wait 3 s for a heartbeat.
    pub(crate) fn scaled(&self, app: &App, seconds: u64) -> Fault {
        let every_ms = (seconds + 4) * 1_000 / u64::from(BUSY);
        Fault { input: self.input(0, 2 * BUSY, 2, every_ms), ..self.extra_instance(app, seconds) }
    }

    fn of_client(&self, app: &App) -> Vec<Fault> {
        let mut scaled = self.scaled(app, 9);
        scaled.suspects.extend([RESTART, "rebalance"].map(|family| self.suspect(family, app)));
        let roll = PlanFault::new(RollingRestart {
            of: Some(target(app)),
            every: Span::from_secs(2),
            ..RollingRestart::default()
        });
        let deploy = Fault {
            kind: "rolling deploy",
            what: "rolling deploy whose new instance starts first".into(),
            rank: 26,
            ..scaled.clone()
        };
        // An app that asks a database for work goes on sending while it is cut off, and is usually declared last.
        let rank = if self.own_apps().filter(|one| self.is_client(one)).last() == Some(app) { 12 } else { 15 };
        let cut = |seconds| self.cut_off(app, seconds, rank);
        let mut all =
            vec![scaled, deploy.step(5_000, roll).assuming(Circumstance::Restart, Some(&app.name)), cut(OUTAGES[0].0)];
        all.extend(self.stops_during(app, &cut(10), 28));
        all
    }

    fn cut_off(&self, app: &App, seconds: u64, rank: u32) -> Fault {
        let fault = format!("no connection to the brokers for {seconds} s");
        let what = Cut { groups: Some(vec![vec![target(app)], vec![Target::All]]), ..Cut::default() };
        let cut = PlanFault::new(what).lasting(Span::from_secs(seconds));
        let planned =
            self.operation(app, ("brokers unreachable", rank), fault, seconds, self.suspect("network trouble", app));
        Fault { generator: Generator::Cluster, ..planned }.step(self.lead_ms(), cut)
    }

    /// The app is stopped with work that it cannot finish.
    fn stops_during(&self, app: &App, outage: &Fault, rank: u32) -> [Fault; 2] {
        [("kill in an outage", false), ("deploy in an outage", true)]
            .map(|(kind, is_clean)| self.stop(app, (kind, rank), is_clean, 4).during(outage, INTO_OUTAGE_MS))
    }

    /// An app that keeps everything in memory would forget the output at a restart, so only its connections fail.
    fn outage(&self, peer: &App, seconds: u64, rank: u32) -> Fault {
        let can_restart = peer.server.is_some() || self.is_client(peer) || !self.places(peer).is_empty();
        let mut planned = match can_restart && !skips(peer, Circumstance::Restart) {
            // By default Redis saves only when it shuts down.
            true => self.stop(peer, ("outage of a dependency", rank), peer.server == Some(Server::Redis), seconds),
            false => {
                let resets = self.operation(
                    peer,
                    ("outage of a dependency", rank),
                    format!("connections reset for {seconds} s"),
                    seconds,
                    self.suspect(RESTART, peer),
                );
                self.callers(peer).iter().fold(resets, |planned, caller| {
                    let (of, to) = (target(caller), Some(peer.name.clone()));
                    let what = PlaceFault { of, to, event: PlaceEvent::Reset, ..PlaceFault::default() };
                    planned.step(self.lead_for(peer), PlanFault::new(what).lasting(Span::from_secs(seconds)))
                })
            }
        };
        planned.suspects =
            ["outage", FAILED_REQUEST, UNKNOWN_OUTCOME].map(|family| (family, Some(peer.name.clone()))).into();
        planned.assuming(Circumstance::Unavailable, Some(&peer.name))
    }

    fn of_dependency(&self, peer: &App) -> Vec<Fault> {
        let mut all = Vec::from_iter(OUTAGES.map(|(seconds, rank)| self.outage(peer, seconds, rank)));
        let short = self.outage(peer, 3, 30);
        all.push(Fault { kind: "second outage", input: self.steady(14), ..short.clone().during(&short, 10_000) });
        let on_links = |planned: Fault, at_ms, action: &dyn Fn([Target; 2]) -> PlanFault| {
            let links = self.callers(peer).into_iter().map(|caller| [target(caller), target(peer)]);
            links
                .fold(planned, |planned, link| planned.step(at_ms, action(link)))
                .assuming(Circumstance::Unavailable, Some(&peer.name))
        };
        // A service has its connections when an episode begins.
        let begins_ms = if self.options.has_command() { self.lead_for(peer) } else { 0 };
        for (ms, rank) in [([20, 400], 21), ([1_000, 3_000], 42)] {
            let [min, max] = ms.map(Span::from_millis);
            let mut slow = self.operation(
                peer,
                ("slow dependency", rank),
                format!("latency of {min:?}..{max:?} for 30 s"),
                30,
                ("slow link", Some(peer.name.clone())),
            );
            slow.suspects.push((UNKNOWN_OUTCOME, Some(peer.name.clone())));
            all.push(on_links(self.busy(slow, BUSY), begins_ms, &|between| {
                let what = SlowLink { between, latency: SpanRange { min, max }, bandwidth: None };
                PlanFault::new(what).lasting(Span::from_secs(30))
            }));
        }
        let idle = self.operation(
            peer,
            ("idle connections closed", 27),
            "idle connections reset".into(),
            0,
            (FAILED_REQUEST, Some(peer.name.clone())),
        );
        all.push(on_links(idle, begins_ms, &reset));
        all.extend(
            self.callers(peer)
                .iter()
                .filter(|caller| !is_command(caller))
                .flat_map(|caller| self.stops_during(caller, &self.outage(peer, 10, 0), 11)),
        );
        all
    }

    pub(crate) fn as_power_loss(&self, mut planned: Fault, app: &App) -> Fault {
        planned
            .suspects
            .extend([RESTART, "outage", FAILED_REQUEST, UNKNOWN_OUTCOME].map(|family| self.suspect(family, app)));
        planned.assuming(Circumstance::Restart, Some(&app.name))
    }

    /// Its connections are reset too. A peer would otherwise keep its locks, or wait for a reply, until TCP's keep-alive of 2 h.
    fn power_loss(&self, app: &App) -> Option<Fault> {
        let is_database = matches!(app.server, Some(Server::MariaDb | Server::Postgres));
        let apps = if is_database { vec![app] } else { self.on_machine_of(app) };
        (is_database || self.can_lose_power(app) && apps.first() == Some(&app)).then_some(())?;
        (!skips(app, Circumstance::PowerLoss)).then_some(())?;
        let mut planned =
            self.operation(app, ("power loss", 23), "power loss".into(), 0, self.suspect("power loss", app));
        // Even a timer has committed by then.
        let at = if self.can_feed { 6_050 } else { self.lead_for(app) };
        planned.input = self.input(0, 40, 1, 200);
        for one in apps {
            let what = Crash { broker: target(one), power: Power::Lost, ..Crash::default() };
            planned = planned.step(at, PlanFault::new(what).lasting(Span::from_secs(1)));
            for other in [self.callers(one), self.peers(one)].concat() {
                planned = planned.step(at + 500, reset([target(other), target(one)]));
            }
            planned = planned.assuming(Circumstance::PowerLoss, Some(&one.name));
        }
        Some(self.as_power_loss(planned, app))
    }
}

pub(super) fn stopped(broker: Target, is_clean: bool, seconds: u64) -> PlanFault {
    let restart = Span::from_secs(seconds);
    match is_clean {
        true => PlanFault::new(Shutdown { broker }).lasting(restart),
        false => PlanFault::new(Crash { broker, ..Crash::default() }).lasting(restart),
    }
}

pub(super) fn reset(between: [Target; 2]) -> PlanFault {
    PlanFault::new(Reset { between, half_open: false })
}
