//! What happens to a service in an ordinary week: deploys, outages, faults of the cluster, and unusual input.

use toml_edit::Value;
use tribunal_language::internal::{Circumstance, InputKind, Producer};
use tribunal_language::live::{App, Server};

use super::profile::{BUSY, Profile};
use super::{
    Class, FAILED_REQUEST, Generator, Position, RESTART, ServiceFault, Step, Suspect, UNKNOWN_OUTCOME, target,
};

/// The seconds of an outage, with its rank. The first outlasts a session and a few retries, and the last every default timeout.
const OUTAGES: [(u64, u32); 3] = [(50, 4), (3, 40), (330, 60)];
/// The time into an outage at which its caller stops. A timer has committed by then.
const INTO_OUTAGE_MS: u64 = 7_000;
/// The records of a burst, with its rank.
const BURSTS: [(u32, u32); 2] = [(1_000, 33), (2_500, 70)];
/// The records of a large backlog, which exceed `max.poll.records`. Unlike those of a burst, they are all there at the first fetch.
const BACKLOG: u32 = 600;

impl Profile<'_> {
    pub(super) fn operations(&self) -> Vec<ServiceFault> {
        let mut all = Vec::new();
        for app in &self.plan.live.apps {
            if app.server.is_none() && !self.is_downstream(app) {
                all.extend(self.of_app(app));
            }
            if self.is_client(app) {
                all.extend(self.of_client(app));
            }
            if !self.callers(app).is_empty() {
                all.extend(self.of_dependency(app));
            }
            all.extend(self.power_loss(app));
        }
        [all, self.more_partitions(), self.of_cluster(), self.of_input()].concat()
    }

    /// Short outages, and what goes on during a whole dense episode of so many seconds.
    pub(super) fn dense_operations(&self, seconds: u64) -> Vec<ServiceFault> {
        let mut all = Vec::new();
        for app in &self.plan.live.apps {
            let of_class = |class, one| ServiceFault { class, holds_up: app.name.clone(), ..one };
            if !self.callers(app).is_empty() {
                all.extend([1, 3].map(|down| of_class(Class::Outage, self.outage(app, down, 0))));
            }
            if self.is_client(app) {
                all.push(of_class(Class::Outage, self.cut_off(app, 2, 0)));
            }
            // An app that takes requests or writes files may have state that a second instance would lack.
            let is_worker = self.callers(app).is_empty()
                && !self.peers(app).is_empty()
                && !self.can_lose_power(app)
                && !self.plan.workloads.is_empty();
            if app.instances == 1 && (self.is_client(app) || is_worker) {
                all.push(of_class(Class::Background, self.extra_instance(app, seconds + 4)));
            }
        }
        if self.can_have(InputKind::HotKey) {
            let keys =
                format!("input = {{ records = {}, batch = 2, every = \"500ms\", kind = \"hot-key\" }}", 4 * seconds);
            let hot = self.only(
                ("hot key", 0),
                "many records of one key",
                vec![Step { after_ms: 50, keys, records: 4 * seconds as u32 }],
            );
            all.push(ServiceFault { class: Class::Background, ..hot }.assuming(Circumstance::HotKey, None));
        }
        all
    }

    fn operation(
        &self,
        app: &App,
        (kind, rank): (&'static str, u32),
        fault: String,
        seconds: u64,
        suspect: Suspect,
    ) -> ServiceFault {
        let place = format!("app {}", app.name);
        ServiceFault {
            subject: place.clone(),
            place,
            fault,
            suspects: vec![suspect],
            ..self.blank(Generator::Operations, kind, rank, seconds)
        }
    }

    fn stop(&self, app: &App, named: (&'static str, u32), is_clean: bool, seconds: u64) -> ServiceFault {
        let (action, signal) = if is_clean { ("shutdown", "SIGTERM") } else { ("crash", "SIGKILL") };
        self.operation(
            app,
            named,
            format!("{signal} and a restart after {seconds} s"),
            seconds,
            self.suspect(RESTART, app),
        )
        .step(
            self.lead_ms(),
            format!("{action} = {{ broker = {} }}\nrestart_after = \"{seconds}s\"", target(&app.name)),
        )
        .assuming(Circumstance::Restart, Some(&app.name))
    }

    /// Adds a burst just before the fault.
    fn busy(&self, mut planned: ServiceFault, records: u32) -> ServiceFault {
        if !self.plan.live.apps.iter().flat_map(|app| app.never.iter().flatten()).any(|one| *one == Circumstance::Burst)
        {
            planned.input.extend(self.burst(self.lead_ms().saturating_sub(20), records));
        }
        planned
    }

    fn of_app(&self, app: &App) -> Vec<ServiceFault> {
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
            down.fault += &format!(" with a backlog of {BACKLOG} records");
            down.suspects.push(("burst", None));
            all.push(ServiceFault { input: self.burst(1_000, BACKLOG), position: Position::Late, ..down });
        }
        if app.instances > 1 {
            let last = target(&format!("{}/{}", app.name, app.instances - 1));
            let fewer = self.operation(
                app,
                ("one instance fewer", 12),
                "one instance fewer for 10 s".into(),
                10,
                self.suspect(RESTART, app),
            );
            let fewer =
                fewer.step(self.lead_ms(), format!("shutdown = {{ broker = {last} }}\nrestart_after = \"10s\""));
            all.push(
                ServiceFault { input: self.input(0, 2 * BUSY, 2, 250), ..fewer }
                    .assuming(Circumstance::Restart, Some(&app.name)),
            );
        }
        all
    }

    pub(super) fn extra_instance(&self, app: &App, seconds: u64) -> ServiceFault {
        self.operation(
            app,
            ("one more instance", 19),
            format!("one more instance for {seconds} s"),
            seconds,
            self.suspect("second instance", app),
        )
        .step(self.lead_ms(), format!("extra_instance = {{ of = {} }}\nfor = \"{seconds}s\"", target(&app.name)))
        .assuming(Circumstance::SecondInstance, Some(&app.name))
    }

    /// Records keep coming through both rebalances, each of which may wait 3 s for a heartbeat.
    pub(super) fn scaled(&self, app: &App, seconds: u64) -> ServiceFault {
        let every_ms = (seconds + 4) * 1_000 / u64::from(BUSY);
        ServiceFault { input: self.input(0, 2 * BUSY, 2, every_ms), ..self.extra_instance(app, seconds) }
    }

    fn of_client(&self, app: &App) -> Vec<ServiceFault> {
        let mut scaled = self.scaled(app, 9);
        scaled.suspects.extend([RESTART, "rebalance"].map(|family| self.suspect(family, app)));
        let roll = format!("rolling_restart = {{ of = {}, every = \"2s\" }}", target(&app.name));
        let deploy = ServiceFault {
            kind: "rolling deploy",
            fault: "rolling deploy whose new instance starts first".into(),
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

    fn cut_off(&self, app: &App, seconds: u64, rank: u32) -> ServiceFault {
        let fault = format!("no connection to the brokers for {seconds} s");
        let keys =
            format!("partition = {{ groups = [[{}], [\"all\"]] }}\nheal_after = \"{seconds}s\"", target(&app.name));
        let planned =
            self.operation(app, ("brokers unreachable", rank), fault, seconds, self.suspect("network trouble", app));
        ServiceFault { generator: Generator::Cluster, ..planned }.step(self.lead_ms(), keys)
    }

    /// The app is stopped with work that it cannot finish.
    fn stops_during(&self, app: &App, outage: &ServiceFault, rank: u32) -> [ServiceFault; 2] {
        [("kill in an outage", false), ("deploy in an outage", true)]
            .map(|(kind, is_clean)| self.stop(app, (kind, rank), is_clean, 4).during(outage, INTO_OUTAGE_MS))
    }

    /// An app that keeps everything in memory would forget the output at a restart, so only its connections fail.
    fn outage(&self, peer: &App, seconds: u64, rank: u32) -> ServiceFault {
        let can_restart = peer.server.is_some() || self.is_client(peer) || !self.places(peer).is_empty();
        let mut planned = match can_restart && !peer.never.iter().flatten().any(|one| *one == Circumstance::Restart) {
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
                    let (of, to) = (target(&caller.name), Value::from(&peer.name));
                    planned.step(
                        self.lead_ms(),
                        format!("place = {{ of = {of}, to = {to}, event = \"reset\" }}\nfor = \"{seconds}s\""),
                    )
                })
            }
        };
        planned.suspects =
            ["outage", FAILED_REQUEST, UNKNOWN_OUTCOME].map(|family| (family, Some(peer.name.clone()))).into();
        planned.assuming(Circumstance::Unavailable, Some(&peer.name))
    }

    fn of_dependency(&self, peer: &App) -> Vec<ServiceFault> {
        let mut all = Vec::from_iter(OUTAGES.map(|(seconds, rank)| self.outage(peer, seconds, rank)));
        let short = self.outage(peer, 3, 30);
        all.push(ServiceFault {
            kind: "second outage",
            input: self.steady(14),
            ..short.clone().during(&short, 10_000)
        });
        let on_links = |planned: ServiceFault, keys: &dyn Fn(String) -> String| {
            let links = self
                .callers(peer)
                .into_iter()
                .map(|caller| format!("between = [{}, {}]", target(&caller.name), target(&peer.name)));
            links
                .fold(planned, |planned, link| planned.step(0, keys(link)))
                .assuming(Circumstance::Unavailable, Some(&peer.name))
        };
        for (latency, rank) in [("20ms..400ms", 21), ("1s..3s", 42)] {
            let mut slow = self.operation(
                peer,
                ("slow dependency", rank),
                format!("latency of {latency} for 30 s"),
                30,
                ("slow link", Some(peer.name.clone())),
            );
            slow.suspects.push((UNKNOWN_OUTCOME, Some(peer.name.clone())));
            all.push(on_links(self.busy(slow, BUSY), &|link| {
                format!("slow_link = {{ {link}, latency = \"{latency}\" }}\nfor = \"30s\"")
            }));
        }
        let idle = self.operation(
            peer,
            ("idle connections closed", 27),
            "idle connections reset".into(),
            0,
            (FAILED_REQUEST, Some(peer.name.clone())),
        );
        all.push(on_links(idle, &|link| format!("reset = {{ {link} }}")));
        all.extend(
            self.callers(peer).iter().flat_map(|caller| self.stops_during(caller, &self.outage(peer, 10, 0), 11)),
        );
        all
    }

    pub(super) fn as_power_loss(&self, mut planned: ServiceFault, app: &App) -> ServiceFault {
        planned
            .suspects
            .extend([RESTART, "outage", FAILED_REQUEST, UNKNOWN_OUTCOME].map(|family| self.suspect(family, app)));
        planned.assuming(Circumstance::Restart, Some(&app.name))
    }

    /// Its connections are reset too. A peer would otherwise keep its locks, or wait for a reply, until TCP's keep-alive of 2 h.
    fn power_loss(&self, app: &App) -> Option<ServiceFault> {
        let is_database = matches!(app.server, Some(Server::MariaDb | Server::Postgres));
        let apps = if is_database { vec![app] } else { self.on_machine_of(app) };
        (is_database || self.can_lose_power(app) && apps.first() == Some(&app)).then_some(())?;
        let mut planned =
            self.operation(app, ("power loss", 23), "power loss".into(), 0, self.suspect("power loss", app));
        // Even a timer has committed by then.
        let at = if self.can_feed { 6_050 } else { self.lead_ms() };
        planned.input = self.input(0, 40, 1, 200);
        for one in apps {
            planned = planned.step(
                at,
                format!("crash = {{ broker = {}, power = \"lost\" }}\nrestart_after = \"1s\"", target(&one.name)),
            );
            for other in [self.callers(one), self.peers(one)].concat() {
                planned = planned.step(
                    at + 500,
                    format!("reset = {{ between = [{}, {}] }}", target(&other.name), target(&one.name)),
                );
            }
            planned = planned.assuming(Circumstance::PowerLoss, Some(&one.name));
        }
        Some(self.as_power_loss(planned, app))
    }

    fn elsewhere(
        &self,
        generator: Generator,
        (kind, rank): (&'static str, u32),
        place: &str,
        fault: &str,
        seconds: u64,
    ) -> ServiceFault {
        ServiceFault {
            place: place.into(),
            subject: place.into(),
            fault: fault.into(),
            suspects: vec![(kind, None)],
            ..self.blank(generator, kind, rank, seconds)
        }
    }

    /// All input topics grow together, because a join needs equal numbers.
    fn more_partitions(&self) -> Vec<ServiceFault> {
        let mut planned =
            self.elsewhere(Generator::Operations, ("more partitions", 18), "the input", "one more partition", 0);
        for topic in self.plan.topics.iter().filter(|topic| self.producers().any(|own| own.topic == topic.name)) {
            planned = planned.step(
                0,
                format!(
                    "alter_topic = {{ topic = {}, partitions = {} }}",
                    Value::from(&topic.name),
                    topic.partitions + 1
                ),
            );
        }
        (planned.input, planned.position) = (vec![unusual(500, 6, 2, "last-partition")], Position::Last);
        let is_possible = !planned.steps.is_empty()
            && self.can_have(InputKind::LastPartition)
            && self.producers().all(|own| own.partition.is_none());
        Vec::from_iter(is_possible.then(|| planned.assuming(Circumstance::MorePartitions, None)))
    }

    fn of_cluster(&self) -> Vec<ServiceFault> {
        let of_brokers = |named, fault: &str, seconds, family, keys: String| {
            ServiceFault {
                suspects: vec![(family, None)],
                ..self.elsewhere(Generator::Cluster, named, "the brokers", fault, seconds)
            }
            .step(self.lead_ms(), keys)
        };
        let mut all = Vec::new();
        for api in ["Fetch", "Produce"]
            .into_iter()
            .filter(|api| self.baseline.classes.iter().any(|class| class.selector.api == *api))
        {
            let keys = format!("request = {{ api = \"{api}\", throttle = \"3s\", times = 3 }}");
            all.push(ServiceFault {
                delay_ms: 3_000,
                ..of_brokers(("throttle", 44), &format!("{api} throttled three times for 3 s"), 9, "throttle", keys)
            });
        }
        // The input itself would otherwise be lost or repeated.
        if self.producers().all(Producer::is_idempotent) {
            let reset = "reset = { between = [\"clients\", \"all\"] }".to_owned();
            let idle = of_brokers(("idle connections closed", 38), "idle connections reset", 0, FAILED_REQUEST, reset);
            all.push(ServiceFault { input: self.input(1_000, 6, 3, 200), ..idle });
            if self.plan.cluster.brokers.min(self.plan.cluster.controllers) >= 3 {
                let (seconds, roll) =
                    (6 * u64::from(self.plan.cluster.nodes()), "rolling_restart = { every = \"6s\" }".to_owned());
                let rolling = of_brokers(("rolling restart", 34), "rolling restart", seconds, "failover", roll);
                all.push(ServiceFault { input: self.input(0, BUSY, 1, seconds * 1_000 / u64::from(BUSY)), ..rolling });
                for topic in &self.plan.topics {
                    let keys = format!(
                        "crash = {{ broker = {} }}\nrestart_after = \"15s\"",
                        Value::from(format!("leader:{}/0", topic.name))
                    );
                    all.push(of_brokers(
                        ("leader crash", 46),
                        &format!("crash of the leader of {}/0", topic.name),
                        15,
                        "failover",
                        keys,
                    ));
                }
            }
        }
        all
    }

    /// A fault that is nothing but this input.
    pub(super) fn only(&self, named: (&'static str, u32), what: &str, input: Vec<Step>) -> ServiceFault {
        ServiceFault { input, ..self.elsewhere(Generator::Input, named, "the input", what, 0) }
    }

    fn of_input(&self) -> Vec<ServiceFault> {
        let mut all = Vec::new();
        for (records, rank) in
            BURSTS.into_iter().take(if self.plan.workloads.is_empty() { 1 } else { 2 }).filter(|_| self.can_feed)
        {
            // Input from commands has no large backlog, so its burst comes sooner.
            let (what, rank) = if self.plan.workloads.is_empty() {
                ("burst".to_owned(), rank / 2)
            } else {
                (format!("burst of {records} records"), rank)
            };
            all.push(
                ServiceFault { position: Position::Late, ..self.only(("burst", rank), &what, self.burst(0, records)) }
                    .assuming(Circumstance::Burst, None),
            );
        }
        let kinds = [
            (InputKind::HotKey, "hot-key", ("hot key", 7), "40 records of one key", Circumstance::HotKey),
            (InputKind::Tombstones, "tombstones", ("tombstone", 9), "records without a value", Circumstance::Tombstone),
            (
                InputKind::Malformed,
                "malformed",
                ("malformed record", 9),
                "records whose value is cut short",
                Circumstance::MalformedRecord,
            ),
        ];
        for (_, word, named, what, assumed) in kinds.into_iter().filter(|(kind, ..)| self.can_have(*kind)) {
            all.push(self.only(named, what, vec![unusual(0, 40, 20, word)]).assuming(assumed, None));
        }
        all
    }
}

fn unusual(after_ms: u64, records: u32, batch: u32, kind: &str) -> Step {
    Step { after_ms, keys: format!("input = {{ records = {records}, batch = {batch}, kind = \"{kind}\" }}"), records }
}
