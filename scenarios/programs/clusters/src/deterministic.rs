//! `--deterministic`: runs a plan with its programs, and perhaps its brokers, on the hosts of `tribunal-hosts`.

mod checkpoints;
mod error;
mod explanation;
mod images;
mod known_bugs;
mod options;
mod record_path;

use std::cell::RefCell;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use tribunal_common::Bug;
use tribunal_contract::{NodeId, SortedMap};
use tribunal_host::lock;
use tribunal_hosts::clock::{SimulatedClock, block_on};
use tribunal_hosts::differences::{self, Record};
use tribunal_hosts::process::scratch;
use tribunal_hosts::{
    Echo, HostEvents, Hosts, Inspector, LEAVE_OUT, Programs, RunLoop, Stacks, Supervisor, address_of, local_address_of,
};
use tribunal_language::{Action, Family, PlaceEvent, Plan, StartDate, Stop, Workload};
use tribunal_model::Property;
use tribunal_process::{Following, Processes, Resumable, Settings, Unsupported};
use tribunal_reports::{ReportError, RunFolder};
use tribunal_service::cluster::ServedCluster;
use tribunal_service::ending::Ending;
use tribunal_service::fixture::Fixture;
use tribunal_service::regression::checked;
use tribunal_service::run::observed::Observed;
use tribunal_service::run::servers::{self, ServerError};
use tribunal_service::scenario::LiveScenario;
use tribunal_service::simulated_time::Conductor;
use tribunal_service::verdict::Verdict;
use tribunal_sim::{Seed, stable_hash};
use tribunal_world::capabilities::Capabilities;
use tribunal_world::external;
use tribunal_world::hosted::WORLD_FILE;
use tribunal_world::run::{EndsAt, How, HuntScope, RunOutcome, Signature, Trial, World, WorldError};

use crate::drivers;
use crate::on_kernel::Simulation;
use crate::processes::{Access, Brokers, Cluster, ClusterError, KafkaError, KeptRuns, SPIN_LIMIT, local_ports};

pub use self::error::{InspectionError, SimulationError};
pub use self::images::ImageFolder;
pub use self::options::{Options, Replayed, Shown};

/// Kafka Streams keeps its state in this folder of `/tmp`, where the next run would find it.
const STREAMS_STATE: &str = "kafka-streams";

/// The only entry among the versions of a run that is no client library.
const BROKERS_JAVA: &str = "Java of the brokers";

const PASSES_TODAY: &str =
    "it passes at today's date, but the simulated clock starts at an earlier one: set date = \"now\" in [serve]";

/// The entry of the working folder that this process writes its runs to.
static OUTPUT: OnceLock<PathBuf> = OnceLock::new();

thread_local! {
    /// The last run of this thread: a hash of what was asked, its trace hash, and its record.
    static LAST: RefCell<Option<(u64, u64, Record)>> = const { RefCell::new(None) };
}

/// The world of `--deterministic`: programs, client libraries and perhaps the brokers are simulated processes.
#[derive(Default)]
pub struct DeterministicWorld {
    /// `None` for our brokers as machines of the kernel.
    brokers: Option<Brokers>,
    options: Options,
    shared: Arc<Shared>,
}

/// What the runs of a world share, whatever their options.
#[derive(Default)]
struct Shared {
    installed: OnceLock<Result<(), Arc<KafkaError>>>,
    /// Whether the last run's only failure was that of the program itself.
    has_only_program_failed: AtomicBool,
    /// Runs with a `setup` share what that sets up, so they take turns.
    set_up: Mutex<()>,
    /// The first failures of each signature that a hunt has found on brokers that are processes.
    found: KeptRuns,
    signatures: Mutex<SortedMap<Signature, usize>>,
}

/// What a run collects to explain a failure.
#[derive(Default)]
struct Inspection {
    inspector: Rc<Inspector>,
    /// What is noted for the path of a record.
    following: Following,
    /// Whether it takes the stacks at a stall.
    wants_stall: bool,
}

#[derive(Default)]
struct Ran {
    /// Whether an image or the record of an earlier run has not fitted. Nothing else of it counts then.
    is_void: bool,
    unfit_image: Option<u64>,
    /// The broker settings of a container, for which it is void.
    wanted_settings: Vec<String>,
    trial: Trial,
    observed: Option<Observed>,
    /// Whether a thread has polled, printed or computed without end, which takes seconds of real time in each run.
    has_looped: bool,
    /// Whether no server outside the run has had a part in it.
    repeats: bool,
    events: HostEvents,
    followed: tribunal_process::Followed,
    /// The stacks at the last stall, if they were wanted.
    at_stall: Option<Stacks>,
}

impl DeterministicWorld {
    /// What a run's folder names as its world. A second line has the value of `--world`, if there was one.
    pub const NAME: &str = "deterministic";

    /// # Errors
    /// If this machine cannot simulate processes.
    pub fn new(brokers: Option<Brokers>, options: Options) -> Result<DeterministicWorld, SimulationError> {
        DeterministicWorld::check_platform().map_err(SimulationError::Unsupported)?;
        let brokers = brokers.map(Brokers::simulated).transpose().map_err(Arc::new)?;
        Ok(DeterministicWorld { brokers, options, shared: Arc::default() })
    }

    /// # Errors
    /// Why this machine cannot simulate processes.
    pub fn check_platform() -> Result<(), Unsupported> {
        Processes::check_platform()
    }

    /// The same world with other options.
    pub fn with(&self, change: impl FnOnce(&mut Options)) -> DeterministicWorld {
        let mut options = self.options.clone();
        change(&mut options);
        DeterministicWorld { brokers: self.brokers.clone(), options, shared: self.shared.clone() }
    }

    fn for_probes(&self) -> DeterministicWorld {
        self.with(|options| (options.is_probe, options.shown) = (true, Shown::default()))
    }

    fn for_run(&self, how: &How<'_>) -> DeterministicWorld {
        self.with(|options| {
            if how.folder.is_none() {
                options.shown = Shown::default()
            }
        })
    }

    /// Its brokers, if they are processes.
    pub fn brokers(&self) -> Option<&Brokers> {
        self.brokers.as_ref()
    }

    /// What it can do.
    pub fn capabilities(&self) -> Capabilities {
        self.brokers().map_or(Capabilities::DETERMINISTIC, Brokers::capabilities)
    }

    /// The text by which a run's folder names this world.
    pub fn stored_name(&self) -> String {
        Vec::from_iter([DeterministicWorld::NAME].into_iter().chain(self.brokers().map(Brokers::name))).join("\n")
    }

    /// Downloads its brokers and prepares their JVM, unless the cache has them.
    ///
    /// # Errors
    /// What is missing, and what to do.
    pub fn install(&self) -> Result<(), Arc<KafkaError>> {
        self.shared.installed.get_or_init(|| self.brokers().map_or(Ok(()), Brokers::install).map_err(Arc::new)).clone()
    }

    /// Names the parent of this process's run folders, so that programs do not see it appear.
    pub fn write_to(out: &Path) {
        OUTPUT.get_or_init(|| out.strip_prefix(".").unwrap_or(out).to_owned());
    }

    /// Sentences on the first system call at which the runs of two folders differ, and on changed files and variables.
    pub fn differences(first: &Path, second: &Path) -> Vec<String> {
        let records = Record::read(first).zip(Record::read(second));
        let differing = records.filter(|(first, second)| first.calls.first_difference(&second.calls).is_some());
        differing.map(|(first, second)| first.differences(&second)).unwrap_or_default()
    }

    /// Whether a run on this machine has written the folder, so that the user has already chosen to run its commands.
    pub fn has_written(folder: &Path) -> bool {
        differences::is_original(folder)
    }

    /// Whether the last run has failed only because its program has.
    pub fn has_only_program_failed(&self) -> bool {
        self.shared.has_only_program_failed.load(Ordering::Relaxed)
    }

    /// Installs the drivers of a plan. Returns what one of them, or this world, does not support.
    ///
    /// # Errors
    /// If a driver cannot be installed, a server is missing, or a schema is wrong.
    pub fn refusal(&self, plan: &Plan) -> Result<Option<String>, SimulationError> {
        if !has_program(plan) && !plan.live.deliveries.is_empty() {
            return Ok(Some("a [[delivery]] needs a program: add an [[app]], or `command` in [serve]".to_owned()));
        }
        let is_of_broker = |action: &Action| matches!(action, Action::Process(what) if what.needs_process() && !what.of.is_client() && what.of.app().is_none());
        if self.brokers.is_none() && plan.faults.iter().any(|fault| is_of_broker(&fault.action)) {
            return Ok(Some(
                "except for `packet_loss`, a `process` fault of a broker needs its process: add --world kafka:4.1.1"
                    .to_owned(),
            ));
        }
        let has_processes = self.brokers.is_some()
            || has_program(plan)
            || plan.workloads.iter().any(|workload| workload.driver().is_some());
        if !has_processes
            && plan.faults.iter().any(|fault| matches!(&fault.action, Action::Process(what) if what.needs_process()))
        {
            return Ok(Some(
                "a `process` fault needs a program or a client library: add one, or give --client".to_owned(),
            ));
        }
        let is_of_clients_disk = |action: &Action| {
            is_of_disk(action) && action.targets().iter().any(|target| target.is_client() && target.app().is_none())
        };
        if plan.faults.iter().any(|fault| is_of_clients_disk(&fault.action))
            && plan.workloads.iter().all(|one| one.driver().is_none())
        {
            return Ok(Some(
                "only a client with a library has a disk: give --client, or aim the fault at a broker or an app"
                    .to_owned(),
            ));
        }
        servers::installed(&plan.live).map_err(ServerError::Missing)?;
        external::LoadedSchema::of_plan(plan).map_err(SimulationError::Schemas)?;
        Ok(drivers::refusal(plan, self.capabilities())?)
    }

    /// Runs a hunt's trial, with all output on standard output.
    pub fn trial(&self, plan: &Plan, bugs: &[Bug]) -> Observed {
        let how = How { bugs, ..How::default() };
        let mut ran = match self.once(plan, &how, Echo::OneStream) {
            Ok(ran) => ran,
            Err(why) => return Observed::unusable(why.to_string()),
        };
        record_path::add_to_trial(&mut ran);
        let Ran { trial, observed, .. } = ran;
        if let Some(why) = trial.limit {
            return Observed::unusable(why);
        }
        let verdict = Verdict::of(&RunOutcome::of(plan, trial, bugs), &plan.expect, true);
        let mut observed = observed.unwrap_or_default();
        observed.violations = verdict.violations;
        observed.notes = verdict.unstruck;
        observed
    }

    /// Runs a plan at its date. If its program fails without faults, a note says whether the default date is the cause.
    fn once(&self, plan: &Plan, how: &How<'_>, echo: Echo) -> Result<Ran, SimulationError> {
        let at = |date| {
            let mut plan = plan.clone();
            plan.live.serve.date = date;
            plan
        };
        let (of_input, is_plain) = (date_of_input(plan), plan.faults.is_empty() && plan.live.outages.is_empty());
        let mut dated = at(plan.live.serve.date.or(of_input));
        let mut unfit = (how.folder.is_none() && echo != Echo::Streams).then(Vec::new);
        let mut restarts = Vec::new();
        let (mut ran, inspector) = loop {
            let follows = self.explains(how) || echo == Echo::OneStream;
            let mut following = if follows { record_path::following(plan) } else { Default::default() };
            let _copies = self.ask_for_callers(plan, &mut following)?;
            let inspection = Inspection { wants_stall: self.explains(how), following, ..Inspection::default() };
            let ran = self.run_as_it_is(&dated, how, echo, &inspection, unfit.as_deref())?;
            if !ran.is_void {
                break (ran, inspection.inspector);
            }
            if ran.wanted_settings.is_empty() {
                unfit.get_or_insert_default().extend(ran.unfit_image);
            } else {
                restarts.push(format!(
                    "the run began again, with the settings of the program's own broker: {}",
                    ran.wanted_settings.join(", ")
                ));
                dated.live.serve.config.get_or_insert_default().extend(ran.wanted_settings);
            }
            if echo == Echo::OneStream {
                images::discard_output_of_trial();
            }
        };
        ran.trial.notes.append(&mut restarts);
        self.explain(&dated, how, &mut ran, &inspector)?;
        ran.trial
            .notes
            .extend(of_input.map(|date| format!("the clock started at {date}, the time of the newest input record")));
        if let Some(names) = plan.live.serve.variables.as_ref().filter(|_| !ran.trial.violations.is_empty()) {
            ran.trial.notes.push(format!("programs inherited only the `variables` of [serve]: {names:?}"));
        }
        let fails = |ran: &Ran| {
            ran.trial.limit.is_none() && ran.trial.violations.iter().any(|one| one.property.is_of_program())
        };
        let again = |plan: &Plan| self.again(plan, how.bugs, None, &Inspection::default());
        let has_hung =
            ran.observed.as_ref().is_some_and(|observed| matches!(observed.ending, Ending::Hung(_))) && ran.has_looped;
        let is_read = (how.folder.is_some() || echo == Echo::OneStream) && how.until.is_none();
        if is_plain && is_read && plan.live.serve.date.is_none() && fails(&ran) && !has_hung
&& again(&at(Some(StartDate::now()))).is_ok_and(|today| today.trial.violations.is_empty())
// A program that keeps state, or whose race depends on the time, would pass at any other date too.
&& again(&at(Some(StartDate::from_millis(start_millis(&dated) + 1_001)))).is_ok_and(|then| fails(&then))
        {
            ran.trial.violations.iter_mut().take(1).for_each(|first| first.detail += &format!("; {PASSES_TODAY}"));
            if let Some(Ending::Failed(why) | Ending::Hung(why)) =
                ran.observed.as_mut().map(|observed| &mut observed.ending)
            {
                *why += &format!("; {PASSES_TODAY}");
            }
            ran.trial.notes.push(PASSES_TODAY.to_owned());
        }
        Ok(ran)
    }

    /// It uses images only with a list of those that have not fitted.
    fn run_as_it_is(
        &self,
        plan: &Plan,
        how: &How<'_>,
        echo: Echo,
        inspection: &Inspection,
        unfit_images: Option<&[u64]>,
    ) -> Result<Ran, SimulationError> {
        let unsupported =
            self.capabilities().refusal(self.brokers().map_or(DeterministicWorld::NAME, Brokers::name), plan);
        if let Some(why) = self.refusal(plan)?.or(unsupported.map(|(_, why)| why)) {
            return Err(SimulationError::Refused(why));
        }
        self.install()?;
        let _turn = plan.live.serve.setup.as_ref().map(|_| lock(&self.shared.set_up));
        tribunal_hosts::secrets::recall_secrets(plan);
        let mut fixture = Fixture::new(plan.live.clone())?;
        let own = fixture.folder().is_none().then(scratch).transpose()?;
        let temporary = fixture.folder().or(own.as_ref().map(|(folder, _)| folder.path())).map(Path::to_owned);
        let ran = block_on(fixture.set_up())?.map_err(SimulationError::Fixture).and_then(|()| {
            let mut settings = Settings::new(Seed(plan.seed).fork("processes"), temporary.unwrap_or_default());
            (settings.is_unlisted, settings.following) = (is_our_output, inspection.following.clone());
            // Only runs that follow the same programs can share a checkpoint.
            if self.shares_start(plan) || plan.live.serve.healthy_records.is_some() {
                settings.following.commands = record_path::following(plan).commands;
            }
            if let Some(unfit) = unfit_images {
                (settings.images, settings.unfit_images) = (self.options.images.clone(), unfit.to_vec());
                settings.has_early_starts = self.options.has_early_starts;
            }
            let serve = &plan.live.serve;
            (settings.variables, settings.programs) =
                (serve.variables.clone(), serve.programs.clone().unwrap_or_default());
            settings.is_portable = serve.portable == Some(true);
            settings.private_names.push(STREAMS_STATE.to_owned());
            settings.remote.extend(
                (plan.live.serve.attach == Some(true)).then_some(tribunal_service::console::attach_on_host::ADDRESS),
            );
            settings.remote.extend(serve.containers.iter().flat_map(|_| tribunal_docker::ADDRESSES));
            if self.brokers.is_some() {
                settings.spin_limit = SPIN_LIMIT;
            }
            let mut scenario = LiveScenario::of_plan(plan, self.capabilities())?;
            scenario.terms = self.options.terms.clone();
            self.simulate(scenario, settings, how, echo, inspection)
        });
        let torn_down = block_on(fixture.tear_down());
        let ran = ran?;
        torn_down??;
        Ok(ran)
    }

    /// A run that has the addresses of its brokers, and no process yet.
    fn hosts(&self, plan: &Plan, how: &How<'_>, mut settings: Settings) -> Result<(Resumable, Hosts), SimulationError> {
        let brokers =
            (1..=if self.brokers.is_some() { plan.cluster.nodes() } else { plan.cluster.brokers }).map(NodeId);
        let ports = |node| {
            if self.brokers().is_some_and(Brokers::is_adapter) {
                local_ports(node).to_vec()
            } else {
                vec![local_address_of(node).port()]
            }
        };
        settings
            .remote
            .extend(brokers.clone().flat_map(ports).map(|port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)));
        settings.brokers.extend(brokers.clone().flat_map(|node| [address_of(node), local_address_of(node)]));
        let temporary = settings.temporary.clone();
        let processes = Processes::new(settings).map_err(SimulationError::Unsupported)?;
        let mut processes = self.following_earlier_runs(processes, plan, how);
        servers::prepare(plan, &temporary, &mut processes)?;
        let has_disks = plan.faults.iter().any(|fault| needs_disk_of_program(&fault.action));
        let keep_alive = tribunal_world::external::kernel_config(plan).net.keepalive.max;
        let mut hosts = Hosts::new(Seed(plan.seed), has_disks, keep_alive);
        brokers.for_each(|node| hosts.add_broker(node, *address_of(node).ip(), &ports(node), &mut processes));
        for (index, name, port) in plan.live.serve.broker_addresses() {
            hosts.name_broker(
                NodeId(1 + index % plan.cluster.brokers),
                (name, port.unwrap_or_default()),
                &mut processes,
            );
        }
        for (port, published) in servers::published_ports(&plan.live) {
            let [alias, target] = [published, port].map(|port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port));
            processes.add_alias(alias, target);
        }
        Ok((processes, hosts))
    }

    fn simulate(
        &self,
        scenario: LiveScenario,
        settings: Settings,
        how: &How<'_>,
        echo: Echo,
        inspection: &Inspection,
    ) -> Result<Ran, SimulationError> {
        let (plan, temporary) = (scenario.plan.clone(), settings.temporary.clone());
        let (processes, hosts) = self.hosts(&plan, how, settings)?;
        let installed = Programs::install(processes, hosts, temporary, echo, inspection.inspector.clone());
        installed.0.wants_stall.set(inspection.wants_stall);
        let (clock, programs) = (SimulatedClock::install(), &installed.0);
        let supervisor = Supervisor::new(plan.clone(), scenario.created_in_simulation(), programs.clone());
        let mut observed = None;
        let mut conductor = |cluster: Rc<dyn ServedCluster>| {
            let start =
                || Conductor::start(&supervisor, scenario.clone(), cluster, clock.tasks(), echo == Echo::Streams);
            has_program(&plan).then(start).inspect(|conductor| observed = Some(conductor.observed.clone()))
        };
        let run_loop = RunLoop::new(supervisor.clone(), clock.tasks());
        let phases: Pin<Box<dyn Future<Output = _>>> = match &self.brokers {
            Some(brokers) => {
                let access = has_program(&plan).then(|| Access::simulated(&scenario));
                let cluster = Cluster::in_run_loop(Some(run_loop.clone()), brokers, &plan, how.bugs, access)?;
                let program = conductor(cluster.clone()).map(Conductor::beside_processes);
                Box::pin(cluster.run_on_hosts(program, how))
            }
            None => {
                let cluster = Simulation::new(run_loop.clone(), scenario.clone())?;
                let program = conductor(cluster.clone()).map(|conductor| {
                    cluster.handle.get_or_init(|| conductor.context.handle.clone());
                    Rc::new(conductor) as Rc<dyn external::Program>
                });
                let phases = external::run_phases(external::Attached::OnKernel(cluster), program, &plan, how);
                Box::pin(async { phases.await.map_err(ClusterError::Report) })
            }
        };
        let ended = run_loop.block_on(phases);
        let unfit_image = programs.direct().unfit_image();
        let wanted_settings = programs.wanted_settings.take();
        if self.keep_starts(&plan, programs) || !wanted_settings.is_empty() || unfit_image.is_some() {
            return Ok(Ran { is_void: true, unfit_image, wanted_settings, ..Ran::default() });
        }
        let mut trial = ended?;
        checkpoints::keep(programs, how, &trial);
        if self.brokers.is_none() {
            crate::processes::set_library_signatures(&plan, &mut trial);
        }
        let (outcome, lines) = (supervisor.ending.take(), programs.lines(supervisor.zero.get()));
        explanation::print_log(&lines, &self.options.shown, how)?;
        trial.answer.versions = known_bugs::versions(&plan, programs);
        trial
            .answer
            .versions
            .extend(self.brokers().and_then(Brokers::java_version).map(|version| (BROKERS_JAVA.to_owned(), version)));
        if let Some(why) = outcome.error {
            return Err(SimulationError::Reported(why));
        }
        trial.limit = trial.limit.or(outcome.untested);
        trial.untested.add_outages(&plan, outcome.registry_requests);
        // A hunt sees the requests of its trials itself.
        let (is_trial, is_whole) = (echo == Echo::OneStream, how.ends_at == EndsAt::None && how.until.is_none());
        if !outcome.has_connected && !is_trial && is_whole {
            tribunal_service::unconnected::mark(&plan, &[], &mut trial);
        }
        // Without a fault before it, nothing tells an endless computation from a long one.
        if let Some((at, what)) = programs.direct().long_computation()
            && !trial.violations.is_empty()
            && trial.struck.iter().all(|struck| supervisor.zero.get() + struck.at > at)
        {
            let failure = Vec::from_iter(trial.violations.drain(..).map(|one| one.detail)).join("; ");
            trial.answer.findings.clear();
            trial.limit =
                Some(format!("{what} before any fault, so this may come from the simulation: {failure}; {LEAVE_OUT}"));
        }
        trial.notes.extend(programs.hosts.borrow().refused_versions());
        trial.notes.extend(programs.direct().keep_compiled_files());
        if !is_trial && !self.options.is_probe {
            trial.notes.extend(programs.direct().keep_files_in_tmp());
        }
        let record = {
            let processes = &mut *programs.direct();
            // The brokers' own folders are gone after the run.
            let own = inspection.inspector.of_brokers.borrow();
            let is_input = |file: &PathBuf| {
                !own.iter().any(|(_, path)| path.parent().is_some_and(|folder| file.starts_with(folder)))
            };
            Record::new(
                processes.take_log(),
                how.folder.map(|_| processes.files_read().into_iter().filter(is_input).collect()),
            )
        };
        if let Some(folder) = how.folder {
            let written = folder.write_text(WORLD_FILE, &self.stored_name()).and_then(|()| record.write(folder));
            written.and_then(|()| folder.write_output(&lines))?;
        }
        if is_whole && !self.options.is_probe {
            self.compare(stable_hash(&(plan.to_toml(), format!("{:?}", how.bugs))), record, &mut trial);
        }
        let mut observed = observed.and_then(|observed| observed.take());
        if let Some(observed) = observed.as_mut().filter(|_| is_trial) {
            (observed.has_resumed, observed.trace_hash) = (programs.processes.borrow().has_resumed(), trial.trace_hash);
            let processes = programs.direct();
            (observed.is_repeatable, observed.files) = (!processes.has_used_outside(), processes.files_read());
            observed.has_started_early = processes.has_started_early();
            observed.programs = processes.programs_from_path();
            observed.shared_file = processes.shared_file().map(|file| file.display().to_string());
            // JSON has no other paths.
            observed.files.retain(|path| path.to_str().is_some());
        }
        let processes = &mut *programs.direct();
        let events = HostEvents { lines, incidents: processes.take_incidents(), zero: supervisor.zero.get() };
        Ok(Ran {
            is_void: false,
            wanted_settings: Vec::new(),
            unfit_image,
            trial,
            observed,
            has_looped: processes.has_looped(),
            repeats: !processes.has_used_outside(),
            followed: processes.take_followed(),
            at_stall: programs.at_stall.take(),
            events,
        })
    }

    /// Adds to the notes of a run where it leaves an earlier run of the same plan.
    fn compare(&self, asked: u64, record: Record, trial: &mut Trial) {
        let last = LAST.take().filter(|(earlier, ..)| *earlier == asked);
        let last = last.map(|(_, trace_hash, record)| Arc::new(Replayed { trace_hash, record, violation: None }));
        if let Some(earlier) =
            self.options.shown.replayed.clone().or(last).filter(|run| run.trace_hash != trial.trace_hash)
        {
            trial.notes.extend(earlier.violation.as_ref().map(|name| match trial.violations.first() {
                _ if trial.violations.iter().any(|one| one.name() == name) => {
                    format!("another trace with the same violation: {name}")
                }
                Some(other) => format!("another trace, which violates {} and no longer {name}", other.name()),
                None => {
                    format!("no violation any more: {name} holds in this trace, but may still fail with another seed")
                }
            }));
            trial.notes.extend(earlier.record.differences(&record));
        }
        LAST.set(Some((asked, trial.trace_hash, record)));
    }

    /// Runs a plan, or takes the run that a hunt has kept. It shows what the options ask for.
    fn run_shown(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        // Only a hunt asks for coverage. It would run a failure twice more: for its folder, and to begin shrinking.
        if how.coverage && self.starts_brokers() {
            let run = |own: &RunFolder| {
                self.once(plan, &How { folder: Some(own), ..*how }, Echo::Nowhere).map(|ran| ran.trial)
            };
            let recorded = self.shared.found.record((plan, how), run, |first| {
                *lock(&self.shared.signatures).entry(first.signature.clone()).and_modify(|runs| *runs += 1).or_default()
                    < HuntScope::KEPT_FAILURES
            });
            return recorded.map_err(error_of(plan));
        }
        let writes_answer = how.answer && how.folder.is_some();
        if (how.explain || writes_answer)
            && let Some(kept) = self.shared.found.get(plan, how)
        {
            let trial = kept.map_err(error_of(plan))?;
            if let Some(folder) = how.folder {
                differences::mark_as_original(folder)?;
            }
            return Ok(trial);
        }
        let echo = if self.options.shown.has_output { Echo::Streams } else { Echo::Nowhere };
        let trial = self.once(plan, how, echo).map_err(error_of(plan))?.trial;
        let is_own = matches!(&trial.violations[..], [one] if one.property == Property::Program);
        self.shared.has_only_program_failed.store(is_own, Ordering::Relaxed);
        Ok(trial)
    }

    fn checked(&self, plan: &Plan, trial: Trial) -> Trial {
        if self.options.requires_saved_faults { checked(plan, trial) } else { trial }
    }
}

/// Whether an entry of the working folder has only what Tribunal writes. Python lists that folder, so a new entry would move the
/// addresses of its objects, and OpenSSL mixes an address into its random numbers.
fn is_our_output(entry: &Path) -> bool {
    let has_only = |name: &str| {
        std::fs::read_dir(entry).is_ok_and(|mut all| all.all(|one| one.is_ok_and(|one| one.file_name() == name)))
    };
    match entry.to_str() {
        Some("." | "..") => false,
        Some("target") => has_only("tribunal"),
        Some("scenarios") => has_only("regressions"),
        _ => OUTPUT.get().is_some_and(|out| out == entry) || entry.join("latest").join(WORLD_FILE).exists(),
    }
}

/// Reports an error as one of the plan's file, which is all that [`World::run`] can return.
fn error_of<E: std::error::Error>(plan: &Plan) -> impl Fn(E) -> ReportError {
    |error| ReportError::Corrupt { path: plan.path.clone().into(), why: error.to_string() }
}

fn needs_disk_of_program(action: &Action) -> bool {
    action.targets().iter().any(|target| target.app().is_some() || target.is_client())
        && match action {
            Action::Place(fault) => fault.event == PlaceEvent::PowerLoss,
            _ => action.stop() == Some(Stop::PowerLoss) || is_of_disk(action),
        }
}

fn is_of_disk(action: &Action) -> bool {
    action.family() == Family::Disk
}

fn start_millis(plan: &Plan) -> i64 {
    (external::kernel_config(plan).epoch.0 / 1_000_000) as i64
}

/// The time of the newest input record, if the plan has no date and that time is after the default one.
fn date_of_input(plan: &Plan) -> Option<StartDate> {
    let producers =
        plan.workloads.iter().filter_map(|one| if let Workload::Producer(own) = one { Some(own) } else { None });
    let newest = producers.flat_map(|producer| producer.records.iter().map(|record| record.timestamp_ms)).max()?;
    (has_program(plan) && plan.live.serve.date.is_none() && newest > start_millis(plan))
        .then(|| StartDate::from_millis(newest))
}

fn has_program(plan: &Plan) -> bool {
    plan.live.serve.command.is_some() || !plan.live.apps.is_empty()
}

impl World for DeterministicWorld {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        let world = if how.is_probe { self.for_probes() } else { self.for_run(how) };
        Ok(self.checked(plan, world.run_shown(plan, how)?))
    }

    fn hunt_scope(&self) -> Result<Option<HuntScope>, WorldError> {
        let is_upgrade = self.brokers().is_some_and(Brokers::is_upgrade);
        let mut scope =
            HuntScope { is_upgrade, ..drivers::hunt_scope(self.options.client.as_ref(), self.capabilities())? };
        // On Kafka the runs without faults alone would take minutes.
        if let Some(add) = self.options.add_single_faults.filter(|_| self.brokers.is_none()) {
            add(&mut scope, self, self.options.survey_within)?;
        }
        Ok(Some(scope))
    }

    fn starts_brokers(&self) -> bool {
        self.brokers.is_some()
    }

    fn starts_programs(&self) -> bool {
        true
    }
}
