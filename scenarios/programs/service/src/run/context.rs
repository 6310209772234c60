//! What the run's thread keeps for the user's program.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::task::spawn_local;
use tribunal_contract::SortedSet;
use tribunal_language::{After, Plan, RequestFault};
use tribunal_model::{ProgramCheck, Property};
use tribunal_world::external::{Control, Program, ServedProgram, Serving, Signal};

use super::activity::Activity;
use super::apps::Apps;
use super::episodes::Episodes;
use super::handle::{Handle, Job};
use super::inputs::CommandInputs;
use super::request_events::Event;
use super::request_summary::RequestSummary;
use crate::cluster::ServedCluster;
use crate::diagnosis::Diagnosis;
use crate::ending::Ending;
use crate::scenario::LiveScenario;
use crate::transcript::attempts::RecordLog;
use crate::transcript::{LiveHistory, NoRecordLog};

/// The number of lines that the console shows.
const EVENTS: usize = 100;
/// The longest time for which a program's requests wait to enter the history.
const HISTORY_POLL: Duration = Duration::from_millis(10);

/// The state of a run that serves a user's program, shared by the run's tasks.
pub struct Context {
    pub(crate) cluster: Rc<dyn ServedCluster>,
    /// The scenario that the run follows.
    pub scenario: LiveScenario,
    pub(crate) output: Output,
    /// Lets other threads and tasks send jobs to this run.
    pub handle: Handle,
    pub(crate) jobs: RefCell<VecDeque<Job>>,
    /// Tells the other threads that the run cannot go on.
    pub failure: watch::Sender<Option<String>>,
    /// `None` without a scenario file, or if requests are not read.
    pub(crate) history: Option<RefCell<LiveHistory>>,
    pub(super) summary: RefCell<RequestSummary>,
    pub(super) activity: Activity,
    pub(crate) episodes: RefCell<Episodes>,
    /// The last lines that were said, the newest first.
    pub(crate) events: RefCell<VecDeque<String>>,
    pub(crate) apps: RefCell<Apps>,
    /// The number of times that an app has failed since the service last made progress.
    pub(crate) app_failures: Cell<u32>,
    /// The faults, by index, that met their request but found no app to kill or pause.
    pub(crate) without_effect: RefCell<SortedSet<usize>>,
    pub(crate) inputs: RefCell<CommandInputs>,
    /// Whether a command runs beside the apps.
    pub(crate) has_command: Cell<bool>,
    /// The command after `--`, in real time.
    pub(crate) given_command: RefCell<Vec<String>>,
    /// The explanation of what the service has violated.
    pub(crate) diagnosis: RefCell<Diagnosis>,
    /// The parts of the request log in which a verifier has run.
    pub(crate) of_verifiers: RefCell<Vec<std::ops::Range<usize>>>,
    /// The topics that attached tests have asked for.
    pub(crate) attached: RefCell<SortedSet<String>>,
    pub(crate) registry_requests: Cell<u32>,
    pub(crate) is_telling: Cell<bool>,
    /// Once the program has ended: the plan with the faults that were added.
    pub(crate) ended: RefCell<Option<Plan>>,
}

impl Context {
    /// With `has_history` the program's history is read off its requests.
    pub(crate) fn new(
        cluster: Rc<dyn ServedCluster>,
        scenario: LiveScenario,
        output: Output,
        handle: Handle,
        failure: watch::Sender<Option<String>>,
        has_history: bool,
    ) -> Rc<Context> {
        let history = has_history.then(|| RefCell::new(LiveHistory::new(cluster.log(), &scenario.plan)));
        let (jobs, events, apps, app_failures, inputs, attached, registry_requests, is_telling, ended) =
            Default::default();
        Rc::new(Context {
            cluster,
            scenario,
            output,
            handle,
            jobs,
            failure,
            history,
            summary: RefCell::default(),
            activity: Activity::default(),
            episodes: RefCell::default(),
            events,
            apps,
            app_failures,
            without_effect: RefCell::default(),
            inputs,
            has_command: Cell::default(),
            given_command: RefCell::default(),
            diagnosis: RefCell::default(),
            of_verifiers: RefCell::default(),
            attached,
            registry_requests,
            is_telling,
            ended,
        })
    }

    /// Begins to take jobs from other threads.
    pub(crate) fn start(
        cluster: Rc<dyn ServedCluster>,
        scenario: LiveScenario,
        output: Output,
        (handle, received): (Handle, mpsc::UnboundedReceiver<Job>),
        failure: watch::Sender<Option<String>>,
    ) -> Rc<Context> {
        // The first look at the log turns it on.
        let has_history = scenario.places.as_ref().map(|_| cluster.log()).is_some() && scenario.reads_requests;
        let context = Context::new(cluster, scenario, output, handle, failure, has_history);
        spawn_local(context.clone().take_jobs(received));
        context.rotate_recording();
        context
    }

    /// Wakes the run for each job, and for new requests of the program.
    pub(crate) async fn take_jobs(self: Rc<Self>, mut received: mpsc::UnboundedReceiver<Job>) {
        loop {
            let job = tribunal_hosts::clock::timeout(HISTORY_POLL, received.recv()).await.flatten();
            let has_requests = self.history.as_ref().is_some_and(|history| history.borrow().has_news());
            if let Some(job) =
                job.or_else(|| has_requests.then(|| Box::new(|_: &Context, _: &mut Control<'_, '_>| ()) as Job))
            {
                self.jobs.borrow_mut().push_back(job);
                self.cluster.facts().borrow().wake();
            }
        }
    }

    /// The addresses of the brokers that run.
    pub(crate) fn running(&self) -> Vec<SocketAddr> {
        self.cluster
            .brokers()
            .into_iter()
            .take(self.scenario.plan.cluster.brokers as usize)
            .filter(|(.., is_up)| *is_up)
            .map(|(_, address, _)| address)
            .collect()
    }

    /// Whether the request fault with this index has met its request, and has done there what it says.
    pub(crate) fn has_taken_effect(&self, fault: usize) -> bool {
        self.cluster.requests().borrow().has_begun(fault) && !self.without_effect.borrow().contains(&fault)
    }

    /// What the requests so far show about single records, or why that is unknown.
    pub(crate) fn take_records(&self) -> Result<RecordLog, NoRecordLog> {
        self.history.as_ref().ok_or(NoRecordLog::NotKept)?.borrow_mut().take_records()
    }

    /// The records that brokers have acknowledged at these offsets of a delivery's topic, even if they are deleted by now.
    pub(crate) fn stored_records(
        &self,
        topic: &str,
        partition: i32,
        offsets: std::ops::Range<i64>,
    ) -> Vec<tribunal_records::Record> {
        self.history
            .as_ref()
            .map(|history| history.borrow().stored.records(topic, partition, offsets))
            .unwrap_or_default()
    }

    /// Whether the verdict is printed with its findings, which have the explanation of a violation.
    pub(crate) fn shows_findings(&self) -> bool {
        self.output.folder.is_some() || tribunal_hosts::clock::is_simulated()
    }

    pub(crate) fn say(&self, run: &Control<'_, '_>, what: &str) {
        let line = format!("{:8.3} s  {what}", run.elapsed().as_secs_f64());
        // The process may be killed at any time. An error is told at the end, if it lasts.
        let _ = self.record_faults(run);
        (self.output.say)(&line);
        let events = &mut *self.events.borrow_mut();
        events.truncate(EVENTS - 1);
        events.push_front(line);
    }

    pub(crate) fn end(&self, run: &mut Control<'_, '_>, ending: Ending, keeps_data: bool) {
        self.apps.take();
        let clients = self.history.as_ref().map(|history| history.borrow_mut().finish(run, &*self.cluster));
        run.end(clients.unwrap_or_default());
        if let Err(error) = self.record_faults(run) {
            self.say(run, &format!("the report will lack faults, because they cannot be recorded: {error}"));
        }
        if keeps_data {
            self.cluster.keep_data();
        }
        if let Ending::Failed(why) | Ending::Hung(why) | Ending::NotStarted(why) = ending {
            run.results().checks.push(ProgramCheck::new(Property::Program, 1, Some(why)));
        }
        self.ended.replace(Some(run.plan().clone()));
    }

    pub(crate) fn has_had_fault(&self, run: &Control<'_, '_>) -> bool {
        !run.faults().is_empty() || !self.scenario.live().outages.is_empty()
    }

    /// Whether a fault lasts, or a process is down or starting.
    pub(crate) fn is_disturbed(&self, run: &Control<'_, '_>) -> bool {
        !run.is_healed() || !self.apps.borrow().are_steady() || self.is_app_starting()
    }

    pub(crate) fn is_fed(&self, run: &Control<'_, '_>) -> bool {
        run.is_fed() && self.inputs.borrow().are_given()
    }

    /// The topics that clients have tried to write.
    pub(crate) fn written_topics(&self) -> SortedSet<String> {
        self.request_summary().produced.clone()
    }

    pub(crate) fn warn(&self, run: &Control<'_, '_>, warnings: impl IntoIterator<Item = String>) {
        for warning in warnings {
            if !self.diagnosis.borrow().warnings.contains(&warning) {
                self.say(run, &format!("warning: {warning}"));
                self.diagnosis.borrow_mut().warnings.push(warning);
            }
        }
    }
}

impl Program for Context {
    fn control(&self, run: &mut Control<'_, '_>) {
        self.history.iter().for_each(|history| history.borrow_mut().read(run, &*self.cluster));
        loop {
            if self.is_telling.get() {
                run.news().iter().for_each(|line| self.say(run, line));
            }
            let Some(job) = self.jobs.borrow_mut().pop_front() else { break };
            job(self, run);
        }
        for (at, instance, state, change) in std::mem::take(&mut self.apps.borrow_mut().untold) {
            let ago = tribunal_hosts::clock::since(at).as_nanos() as u64;
            run.note_app(tribunal_contract::Time(run.now().0.saturating_sub(ago)), instance, state, change);
        }
        if tribunal_hosts::clock::is_simulated() {
            self.note_activity(run);
        }
    }
}

impl ServedProgram for Context {
    fn serving(&self) -> Serving {
        self.scenario.serving
    }

    fn is_waiting(&self) -> bool {
        !self.jobs.borrow().is_empty()
    }

    fn signal(&self, target: &str, signal: Signal, down: After) -> Option<String> {
        let (apps, down) = (
            &mut *self.apps.borrow_mut(),
            if let After::Span(down) = down { Some(tribunal_hosts::clock::duration(down)) } else { None },
        );
        apps.signal(&apps.meant(target), signal, down)
    }

    fn begin_fault(&self, fault: usize) {
        self.jobs.borrow_mut().push_back(Box::new(move |context, run| context.begin_service_fault(run, fault)));
    }

    fn on_request(&self, ticket: u64, fault: &RequestFault) -> bool {
        let Some((request, kind)) = self.cluster.held(ticket).zip(fault.event) else { return false };
        tribunal_hosts::clock::spawn(
            Event { run: self.handle.clone(), ticket, kind, fault: fault.clone() }.perform(request),
        );
        true
    }

    fn has_client(&self, id: &str) -> bool {
        self.cluster.has_client(id)
    }
}

/// Where the results of a run go.
pub struct Output {
    say: Box<dyn Fn(&str) + Send>,
    /// The parent of the run's folder, and whether that gets a report.
    pub(crate) folder: Option<(PathBuf, bool)>,
}

impl Output {
    /// `say` is told in a line what happens.
    pub fn new(say: impl Fn(&str) + Send + 'static) -> Output {
        Output { say: Box::new(say), folder: None }
    }

    /// Also writes a run folder below `out`.
    pub fn with_folder(self, out: PathBuf, has_report: bool) -> Output {
        Output { folder: Some((out, has_report)), ..self }
    }
}
