//! A scenario and its run, with the methods that name brokers.

use std::ffi::OsString;
use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use tribunal_clusters::serve;
use tribunal_common::{BrokerConfig, Bug};
use tribunal_contract::Time;
use tribunal_language::files::LoadError;
use tribunal_language::internal::{Diagnostics, Live, Places, Plan, Source};
use tribunal_language::settings::Overrides;
use tribunal_protocol::messages::create_topics_request::CreatableTopic;
use tribunal_reports::{ReportError, RunFolder, VerdictRecord};
use tribunal_server::admin::NewTopic;
use tribunal_server::{Cluster, ClusterConfig};
use tribunal_service::{program, real_time, scenario, transcript};
use tribunal_world::external::Serving;

use crate::hunt::{Ending, Observed};
use crate::real::{Access, Brokers};
use crate::{Conclusion, Console, Environment, Origin, Output, Reports, Service, Verdict};

/// A scenario for `serve`. It is written as its name and the number of its faults.
#[derive(Clone, Debug)]
pub struct LiveScenario {
    /// The plan, with the random faults drawn.
    pub plan: Plan,
    /// The parts of the file that are left out. Each is a sentence.
    pub left_out: Vec<String>,
    /// How its run begins and ends.
    pub serving: Serving,
    /// Whether the program's history is read off its requests. A recording that hides values leaves placeholders in those.
    pub reads_requests: bool,
    /// `None` without a file.
    places: Option<Places>,
}

impl fmt::Display for LiveScenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.working().fmt(f)
    }
}

impl LiveScenario {
    pub(super) fn of(working: scenario::LiveScenario) -> LiveScenario {
        let scenario::LiveScenario { plan, left_out, serving, reads_requests, places } = working;
        LiveScenario { plan, left_out, serving, reads_requests, places }
    }

    pub(super) fn working(&self) -> scenario::LiveScenario {
        let LiveScenario { plan, left_out, serving, reads_requests, places } = self.clone();
        scenario::LiveScenario { plan, left_out, serving, reads_requests, places }
    }

    /// See [`scenario::LiveScenario::blank`].
    pub fn blank(brokers: u32, is_empty: bool) -> LiveScenario {
        LiveScenario::of(scenario::LiveScenario::blank(brokers, is_empty))
    }

    /// See [`scenario::LiveScenario::load`].
    pub fn load(path: &Path, brokers: Option<&Brokers>, overrides: &Overrides) -> Result<LiveScenario, LoadError> {
        scenario::LiveScenario::load(path, brokers.map(Brokers::capabilities), overrides).map(LiveScenario::of)
    }

    /// See [`scenario::LiveScenario::read`].
    pub fn read(source: Source, brokers: Option<&Brokers>) -> Result<LiveScenario, Diagnostics> {
        scenario::LiveScenario::read(source, brokers.map(Brokers::capabilities)).map(LiveScenario::of)
    }

    /// See [`scenario::LiveScenario::live`].
    pub fn live(&self) -> &Live {
        &self.plan.live
    }

    /// See [`scenario::LiveScenario::adopt`].
    pub fn adopt(&mut self, settings: &BrokerConfig) {
        let mut working = self.working();
        working.adopt(settings);
        *self = LiveScenario::of(working);
    }

    /// See [`scenario::LiveScenario::check_for_simulation`].
    pub fn check_for_simulation(source: Source) -> Result<(), Diagnostics> {
        scenario::LiveScenario::check_for_simulation(source)
    }

    /// See [`scenario::LiveScenario::created`].
    pub fn created(&self) -> Vec<NewTopic> {
        self.working().created()
    }

    /// See [`scenario::LiveScenario::topics`].
    pub fn topics(&self) -> Vec<CreatableTopic> {
        self.working().topics()
    }

    /// See [`scenario::LiveScenario::counts_events`].
    pub fn counts_events(&self) -> bool {
        self.working().counts_events()
    }

    /// See [`scenario::LiveScenario::configure`].
    pub fn configure(&self, config: &mut ClusterConfig, bugs: &[Bug]) {
        self.working().configure(config, bugs)
    }
}

/// The released form of [`real_time::LiveRun`].
pub struct LiveRun(real_time::LiveRun);

impl LiveRun {
    /// See [`serve::in_process`].
    pub fn in_process(
        cluster: Cluster,
        reports: Reports,
        scenario: &LiveScenario,
        bugs: &[Bug],
        output: Output,
    ) -> Result<LiveRun, String> {
        serve::in_process(cluster, reports, &scenario.working(), bugs, output).map(LiveRun)
    }

    /// See [`serve::in_children`].
    pub fn in_children(
        brokers: &Brokers,
        access: Access,
        scenario: &LiveScenario,
        bugs: &[Bug],
        output: Output,
    ) -> Result<LiveRun, String> {
        serve::in_children(brokers, access, &scenario.working(), bugs, output).map(LiveRun)
    }

    /// See [`real_time::LiveRun::up`].
    pub async fn up(&self) -> (Vec<SocketAddr>, String) {
        self.0.up().await
    }

    /// See [`real_time::LiveRun::open`].
    pub fn open(&self) {
        self.0.open()
    }

    /// See [`real_time::LiveRun::start_telling`].
    pub fn start_telling(&self) {
        self.0.start_telling()
    }

    /// See [`real_time::LiveRun::serve`].
    pub fn serve(&self, console: Console) {
        self.0.serve(console)
    }

    /// See [`real_time::LiveRun::failed`].
    pub async fn failed(&self) -> String {
        self.0.failed().await
    }

    /// See [`real_time::LiveRun::workloads_ended`].
    pub async fn workloads_ended(&self) {
        self.0.workloads_ended().await
    }

    /// See [`real_time::LiveRun::count_registry_requests`].
    pub fn count_registry_requests(&self, requests: u32) {
        self.0.count_registry_requests(requests)
    }

    /// See [`real_time::LiveRun::close`].
    pub async fn close(self, ending: Ending, keeps_data: bool) -> Result<Conclusion, String> {
        self.0.close(ending, keeps_data).await
    }

    /// See [`real_time::LiveRun::start_service`].
    pub fn start_service(&self, environment: &Environment, one_stream: bool) -> Result<Option<Service>, String> {
        self.0.start_service(environment, one_stream)
    }

    /// Took only a file that a hunt of the same build had written. Hunts write none now, so this refuses every file.
    pub fn follow(&self, file: &Path) -> Result<(), String> {
        Err(foreign_sequence(file))
    }

    /// See [`real_time::LiveRun::observed`].
    pub fn observed(&self, started: Instant, ending: Ending) -> Observed {
        self.0.observed(started, ending)
    }

    /// See [`real_time::LiveRun::hang`].
    pub fn hang(&self, timeout: Duration) -> impl Future<Output = ()> + use<> {
        self.0.hang(timeout)
    }
}

/// The released form of [`program::Program`].
#[doc(hidden)]
pub struct Program(program::Program);

impl Program {
    /// Starts the apps, and `command` or else that of the file.
    pub fn start(
        command: &[OsString],
        run: Option<(&LiveRun, &Live)>,
        environment: &Environment,
        one_stream: bool,
    ) -> Result<Program, String> {
        let service = run.map_or(Ok(None), |(run, _)| run.start_service(environment, one_stream))?;
        let run = run.map(|(run, live)| (&run.0.handle, live));
        program::Program::start(&program::Invocation::new(command, run, environment, one_stream), service).map(Program)
    }

    /// See [`program::Program::run_to_end`].
    pub async fn run_to_end(&mut self, hung: impl Future<Output = Ending>) -> Result<Ending, String> {
        self.0.run_to_end(hung).await
    }

    /// See [`program::Program::interrupt`].
    pub async fn interrupt(&mut self, pass_on: bool) -> Result<Ending, String> {
        self.0.interrupt(pass_on).await
    }
}

/// The released form of [`transcript::ReplayChecks`].
pub struct ReplayChecks(transcript::ReplayChecks);

impl ReplayChecks {
    /// See [`transcript::ReplayChecks::begin`].
    pub fn begin(reports: Reports, scenario: &LiveScenario, zero: Time, brokers: &[i32]) -> ReplayChecks {
        ReplayChecks(transcript::ReplayChecks::begin(reports, &scenario.working(), zero, brokers))
    }

    /// See [`transcript::ReplayChecks::conclude`].
    pub fn conclude(self, into: Option<(&RunFolder, Origin)>) -> Result<(Verdict, Option<VerdictRecord>), ReportError> {
        self.0.conclude(into)
    }
}

pub(super) fn foreign_sequence(file: &Path) -> String {
    format!("{}: no hunt of this build has written it; write its faults as episodes", file.display())
}
