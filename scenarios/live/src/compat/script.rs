//! The first interface of this crate, on [`LiveRun`] and [`LiveScenario`].

use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{fmt, io};

use tribunal_clusters::serve;
use tribunal_common::Bug;
use tribunal_contract::{Span, Time};
use tribunal_host::lock;
use tribunal_hosts::clock::block_on;
use tribunal_language::files::LoadError;
use tribunal_language::internal::Released;
use tribunal_language::live::Live;
use tribunal_language::plan::Plan;
use tribunal_language::text::message;
use tribunal_language::{Diagnostics, Scenario, Source, files, internal};
use tribunal_reports::{ReportError, RunFolder, VerdictRecord};
use tribunal_server::admin::{NewTopic, create_topics};
use tribunal_server::{Cluster, ClusterConfig, Witness};
use tribunal_service::real_time::LiveRun;
use tribunal_service::scenario::LiveScenario;
use tribunal_service::transcript::ReplayChecks;
use tribunal_world::capabilities::Capabilities;
use tribunal_world::external::Serving;

use crate::hunt::{Ending, Observed};
use crate::real::{Access, Brokers};
use crate::{Console, Environment, Origin, Output, Reports, Service, Verdict};

/// The released form of [`LiveScenario`].
#[derive(Clone, Debug)]
pub struct Script {
    /// The plan, with the random faults drawn.
    pub plan: Plan,
    /// The parts of the file that are left out. Each is a sentence.
    pub left_out: Vec<String>,
    /// The time within which every replica must be in sync at the end, if the file asks for it.
    pub in_sync_within: Option<Span>,
    /// Whether the brokers are checked, which needs an empty cluster.
    pub judged: bool,
    read: LiveScenario,
    live: Live,
}

/// The plan and the live tables in their released forms. The released parser refuses the keys that they lack.
fn released(source: Source, read: &LiveScenario) -> Result<(Plan, Live), Diagnostics> {
    let (_, places) = Scenario::parse_live(source)?;
    let plan = internal::Plan { live: Default::default(), ..read.plan.clone() };
    Ok((Plan::from_working(&plan).expect("the released parser has read it"), places.live().clone()))
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.working().fmt(f)
    }
}

impl Script {
    fn working(&self) -> LiveScenario {
        let serving = Serving { in_sync_within: self.in_sync_within, is_checked: self.judged, ..self.read.serving };
        let plan = internal::Plan { live: self.read.live().clone(), ..self.plan.to_working() };
        LiveScenario { plan, serving, reads_requests: false, ..self.read.clone() }
    }

    /// Reads a scenario file.
    pub fn load(path: &Path) -> Result<Script, LoadError> {
        Ok(Script::read(files::load(path)?)?)
    }

    /// See [`LiveScenario::blank`].
    pub fn blank(brokers: u32, judged: bool) -> Script {
        let read = LiveScenario::blank(brokers, judged);
        let plan = Plan::from_working(&read.plan).expect("it has only released keys");
        Script { plan, left_out: Vec::new(), in_sync_within: None, judged, read, live: Live::default() }
    }

    /// See [`LiveScenario::read`].
    pub fn read(source: Source) -> Result<Script, Diagnostics> {
        let read = LiveScenario::read(source.clone(), None)?;
        let (plan, live) = released(source, &read)?;
        Ok(Script {
            plan,
            left_out: read.left_out.clone(),
            in_sync_within: read.serving.in_sync_within,
            judged: true,
            read,
            live,
        })
    }

    /// See [`LiveScenario::live`].
    pub fn live(&self) -> &Live {
        &self.live
    }

    /// See [`LiveScenario::created`].
    pub fn created(&self) -> Vec<NewTopic> {
        self.read.created()
    }

    /// See [`LiveScenario::configure`].
    pub fn configure(&self, config: &mut ClusterConfig, bugs: &[Bug]) {
        self.working().configure(config, bugs);
    }
}

/// The released form of [`Reports`] and [`ReplayChecks`].
pub struct Judges {
    scenario: LiveScenario,
    reports: Mutex<Option<Reports>>,
    replayed: Mutex<Option<ReplayChecks>>,
}

impl Judges {
    /// See [`Reports::new`].
    pub fn new(script: &Script) -> io::Result<(Judges, Witness)> {
        let (reports, witness) = Reports::new()?;
        Ok((
            Judges { scenario: script.working(), reports: Mutex::new(Some(reports)), replayed: Mutex::default() },
            witness,
        ))
    }

    /// See [`ReplayChecks::begin`].
    pub fn begin(&self, zero: Time, brokers: &[i32]) {
        if let Some(reports) = lock(&self.reports).take() {
            *lock(&self.replayed) = Some(ReplayChecks::begin(reports, &self.scenario, zero, brokers));
        }
    }

    /// See [`ReplayChecks::conclude`].
    pub fn conclude(
        self,
        script: &Script,
        into: Option<(&RunFolder, Origin)>,
    ) -> Result<(Verdict, Option<VerdictRecord>), ReportError> {
        self.begin(Time(0), &Vec::from_iter(script.plan.cluster.broker_ids().map(|id| id as i32)));
        lock(&self.replayed).take().expect("it has begun").conclude(into)
    }
}

/// The released form of [`serve::in_process`].
pub struct Dock(LiveRun);

impl Dock {
    /// Takes a cluster that is ready. From now on times count, and triggers watch.
    pub fn open(cluster: Cluster, judges: Judges, script: &Script, say: impl Fn(&str) + Send + 'static) -> Dock {
        let reports = lock(&judges.reports).take().expect("the reports are not those of a replay");
        let run = serve::in_process(cluster, reports, &script.working(), &[], Output::new(say))
            .expect("a thread can be started");
        run.open();
        run.start_telling();
        Dock(run)
    }

    /// See [`LiveRun::serve`].
    pub fn serve(&mut self, console: Console) {
        self.0.serve(console);
    }

    /// See [`LiveRun::failed`].
    pub async fn run(&mut self) -> String {
        self.0.failed().await
    }

    /// See [`LiveRun::start_service`].
    pub fn start_service(&mut self, environment: &Environment, one_stream: bool) -> Result<Option<Service>, String> {
        self.0.start_service(environment, one_stream)
    }

    /// See [`LiveRun::hang`].
    pub fn hang(&self, timeout: Duration) -> impl Future<Output = ()> + use<> {
        self.0.hang(timeout)
    }

    /// See [`LiveRun::count_registry_requests`].
    pub fn count_registry_requests(&mut self, requests: u32) {
        self.0.count_registry_requests(requests);
    }

    /// See [`LiveRun::observed`].
    pub fn observed(&self, started: Instant, ending: Ending) -> Observed {
        self.0.observed(started, ending)
    }

    /// See [`LiveRun::close`].
    pub async fn close(self, keeps_data: bool) -> Verdict {
        let closed = self.0.close(Ending::Passed, keeps_data).await;
        closed.map_or_else(|why| Verdict { missing: vec![why], ..Verdict::default() }, |conclusion| conclusion.verdict)
    }
}

/// The released form of [`serve::in_children`].
#[derive(Clone, Debug)]
pub struct Session {
    /// Its brokers, topics and faults.
    pub plan: Plan,
    /// The scenario's `[serve]`.
    pub live: Live,
    /// More topics.
    pub create: Vec<NewTopic>,
    /// Broker settings as `NAME=VALUE`.
    pub settings: Vec<String>,
    /// The first broker's port, or 0 for any.
    pub port: u16,
    /// The bugs to plant in our own brokers.
    pub bugs: Vec<Bug>,
}

/// A cluster that serves.
pub struct Ready {
    run: tribunal_service::run::handle::Handle,
    bootstrap: String,
}

/// The result of a session.
pub struct Served {
    /// How the program has ended.
    pub ending: Ending,
    /// What the brokers have kept.
    pub verdict: Verdict,
    /// The program's requests, for a hunt.
    pub observed: Observed,
}

impl Session {
    /// Reads a scenario. The program takes the place of its workloads.
    ///
    /// # Errors
    /// If it has mistakes, or tables that a session does not run.
    pub fn read(source: Source) -> Result<Session, Diagnostics> {
        let mut scenario = LiveScenario::read_for(source.clone(), Capabilities::CHILD_PROCESSES)?;
        for (places, table) in
            scenario.places.iter().cycle().zip(["app[0]", "delivery[0]", "registry_outage[0]", "serve.registry"])
        {
            if places.has(table) {
                return Err(Diagnostics(vec![places.mistake(
                    table,
                    "a `Session` does not run this",
                    "use `tribunal serve`",
                )]));
            }
        }
        scenario.plan.workloads.clear();
        let (create, settings) = (scenario.created(), scenario.live().serve.config.clone().unwrap_or_default());
        let (plan, live) = released(source, &scenario)?;
        Ok(Session { live, plan, create, settings, port: 0, bugs: Vec::new() })
    }

    /// Starts the brokers, and injects the faults while `program` runs.
    ///
    /// # Errors
    /// If the cluster does not start, or `program` returns an error.
    pub fn serve(
        &self,
        brokers: &Brokers,
        program: impl AsyncFnOnce(Ready) -> Result<Ending, String>,
    ) -> Result<Served, String> {
        brokers.install()?;
        let scenario = LiveScenario { plan: self.plan.to_working(), ..LiveScenario::blank(1, true) };
        let access = Access::new(self.settings.clone(), self.port, Default::default());
        let run = serve::in_children(
            brokers,
            access,
            &scenario,
            &self.bugs,
            Output::new(|line| eprintln!("{}", message(line))),
        )?;
        block_on(async {
            let serve = async {
                let (addresses, bootstrap) = run.up().await;
                create_topics(addresses[0], &self.create, addresses.len(), Duration::from_secs(120))
                    .await
                    .map_err(|error| error.to_string())?;
                run.open();
                let started = Instant::now();
                let ending = program(Ready { run: run.handle.clone(), bootstrap }).await?;
                Ok((run.observed(started, ending.clone()), ending))
            };
            let (observed, ending) = tokio::select! {
                served = serve => served,
                why = run.failed() => Err(why),
            }?;
            Ok(Served { verdict: run.close(ending.clone(), false).await?.verdict, ending, observed })
        })
    }
}

impl Ready {
    /// `bootstrap.servers`.
    pub fn bootstrap(&self) -> String {
        self.bootstrap.clone()
    }

    /// See [`LiveRun::hang`].
    pub async fn hang(&self, timeout: Duration) {
        self.run.hang(timeout).await;
    }
}

/// The `script` of a hunt's template. It is blank for a file with keys that no release had.
pub(crate) fn script_of(source: Source) -> Script {
    Script::read(source).unwrap_or_else(|_| Script::blank(1, true))
}
