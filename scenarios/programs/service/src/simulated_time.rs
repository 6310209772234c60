//! A run that serves a user's program in simulated time.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tribunal_contract::Time;
use tribunal_hosts::clock::{self, Tasks, duration};
use tribunal_hosts::excerpt::{excerpt_of_text, headline};
use tribunal_hosts::{Environment, Mark, Role, Supervisor, registry_requests};
use tribunal_language::{After, RequestFault};
use tribunal_process::TEMPORARY;
use tribunal_world::external::{self, Control, ServedProgram, Serving, Signal};

use crate::cluster::ServedCluster;
use crate::console::attach_on_host;
use crate::diagnosis::Absence;
use crate::ending::Ending;
use crate::program::{Invocation, ProgramError, run_program};
use crate::regression::untested;
use crate::run::context::{Context, Output};
use crate::run::handle::{Handle, Job};
use crate::run::observed::Observed;
use crate::run::servers::{self, ServerError};
use crate::run::shared_start;
use crate::scenario::LiveScenario;
use crate::waiting::planned_time;

const POLL: Duration = Duration::from_millis(1);
/// The simulated time after which a program without a `timeout` is given up, beyond what its scenario plans.
const LONGEST_RUN: Duration = Duration::from_secs(3_600);

/// A user's program as the client of a simulated run.
pub struct Conductor {
    /// The state of the run that serves the program.
    pub context: Rc<Context>,
    tasks: Rc<Tasks>,
    jobs: RefCell<mpsc::UnboundedReceiver<Job>>,
    /// What the program has done, once it has ended.
    pub observed: Rc<RefCell<Option<Observed>>>,
}

impl Conductor {
    /// With `tells`, faults and results are said on standard error as they happen.
    pub fn start(
        supervisor: &Rc<Supervisor>,
        scenario: LiveScenario,
        cluster: Rc<dyn ServedCluster>,
        tasks: Rc<Tasks>,
        tells: bool,
    ) -> Conductor {
        let (sender, jobs) = mpsc::unbounded_channel();
        let (handle, attaching) = (Handle(sender.clone()), Handle(sender));
        let mut streams = supervisor.programs.listen(attach_on_host::ADDRESS);
        clock::spawn(async move {
            while let Some(stream) = streams.recv().await {
                clock::spawn(attach_on_host::serve(stream, attaching.clone()));
            }
        });
        let output = Output::new(move |line| {
            if tells {
                eprintln!("{}", tribunal_reports::secrets::mask_document(&tribunal_language::text::one_line(line)));
            }
        });
        let observed = Rc::<RefCell<Option<Observed>>>::default();
        let context = Context::new(cluster, scenario, output, handle.clone(), watch::channel(None).0, true);
        let (own, supervisor, result) = (context.clone(), supervisor.clone(), observed.clone());
        clock::spawn(async move {
            let environment = start_servers(&supervisor, &own).await;
            while !handle.with(|_, run| run.is_up()).await {
                clock::sleep(POLL).await;
            }
            shared_start::after_servers(&supervisor.plan, &supervisor.programs);
            handle.send(|_, run| run.open());
            while !handle.with(|_, run| run.is_open()).await {
                clock::sleep(POLL).await;
            }
            own.is_telling.set(tells);
            let began = clock::now();
            let ending = match environment {
                Ok(environment) => {
                    run_with_limit(&supervisor, &own, environment).await.unwrap_or_else(Ending::not_started)
                }
                Err(error) => Ending::not_started(error),
            };
            own.registry_requests.set(registry_requests(&supervisor.plan.live, &supervisor.programs.temporary));
            let of_run = ending.clone();
            result.replace(Some(handle.with(move |context, run| context.observed(run, began, of_run)).await));
            let ending = note_results(&supervisor, &own, ending);
            handle.send(move |context, run| context.end(run, ending, false));
        });
        Conductor { context, tasks, jobs: jobs.into(), observed }
    }

    /// The program for a run whose brokers are processes. A task wakes the phases for its jobs.
    pub fn beside_processes(self) -> Rc<dyn external::Program> {
        clock::spawn(self.context.clone().take_jobs(self.jobs.into_inner()));
        self.context
    }
}

fn environment(supervisor: &Supervisor) -> Environment {
    let more = supervisor.plan.live.serve.bootstrap_env.iter().flatten().map(|name| &*name.clone().leak());
    let names = ["KAFKA_BOOTSTRAP_SERVERS", "TRIBUNAL_BOOTSTRAP"].into_iter().chain(more);
    let attaches = supervisor.plan.live.serve.attach == Some(true);
    let console = attaches.then(|| ("TRIBUNAL_CONSOLE", format!("http://{}/", attach_on_host::ADDRESS)));
    names
        .map(|name| (name, supervisor.cluster().bootstrap_servers()))
        .chain([("TMPDIR", TEMPORARY.to_owned())])
        .chain(console)
        .collect()
}

/// Starts the databases before the times of faults begin. Returns the variables of all programs.
async fn start_servers(supervisor: &Supervisor, context: &Context) -> Result<Environment, ServerError> {
    let servers = servers::installed(&supervisor.plan.live)?;
    while !servers.is_empty() && !context.handle.with(|_, run| run.is_up()).await {
        clock::sleep(POLL).await;
    }
    let environment = [environment(supervisor), servers::variables(&servers)].concat();
    servers::start(&servers, supervisor, context, &environment).await.map(|()| environment)
}

async fn run_with_limit(
    supervisor: &Supervisor,
    context: &Context,
    environment: Environment,
) -> Result<Ending, ProgramError> {
    let handle = &context.handle;
    let plan = &supervisor.plan;
    // A service that nothing checks has no end of its own.
    let is_endless = plan.live.serve.command.is_none() && !plan.live.has_checks();
    let mut invocation = Invocation::new(&[], Some((handle, &plan.live)), &environment, false);
    invocation.timeout.take_if(|_| is_endless);
    let places = context.apps.borrow().places.clone();
    invocation.places = Some(&places);
    let limit = async {
        if is_endless {
            clock::sleep(duration(plan.duration)).await;
            return Ending::Passed;
        }
        let limit = LONGEST_RUN + planned_time(plan);
        clock::sleep(limit).await;
        let why = format!("the program has not ended within {limit:?} of simulated time; set `timeout` in [serve]");
        supervisor.ending.borrow_mut().limit = Some(why);
        std::future::pending().await
    };
    let mark_stall = |ending: &Ending| {
        let absences = [context.diagnosis.borrow().of_deliveries, context.diagnosis.borrow().of_verifiers];
        if matches!(ending, Ending::Hung(_)) || absences.contains(&Some(Absence::Stalled)) {
            context.apps.borrow().mark(Mark::Stall, None);
        }
    };
    run_program(invocation, limit, std::future::pending(), mark_stall).await
}

/// Hands the warnings and a usage error to the run. Returns the ending with what the program has said about its failure.
fn note_results(supervisor: &Supervisor, context: &Context, mut ending: Ending) -> Ending {
    supervisor.ending.borrow_mut().registry_requests = context.registry_requests.get();
    supervisor.ending.borrow_mut().untested =
        untested(&context.scenario.plan, context.registry_requests.get(), |fault| {
            !context.without_effect.borrow().contains(&fault)
        });
    match &mut ending {
        Ending::Failed(why) | Ending::Hung(why) => {
            let output = excerpt_of_text(&supervisor.programs.last_output(|role| !matches!(role, Role::Broker(_))));
            let of_apps = context
                .apps
                .borrow()
                .has_any_failed
                .then(|| supervisor.programs.last_output(|role| matches!(role, Role::App(_))));
            let place = of_apps.and_then(|printed| tribunal_hosts::stacks::place_of_last_trace(&printed));
            why.extend(place.map(|place| format!("; the last stack trace is {place}")));
            why.extend(headline(&output).map(|line| format!("; its output says: {line}")));
        }
        Ending::NotStarted(why) => _ = supervisor.ending.borrow_mut().error.get_or_insert(why.clone()),
        Ending::Aborted | Ending::Passed => {}
    }
    let diagnosis = context.diagnosis.borrow();
    context
        .cluster
        .facts()
        .borrow_mut()
        .notes
        .extend(diagnosis.warnings.iter().chain(&diagnosis.of_containers).cloned());
    ending
}

impl external::Program for Conductor {
    fn control(&self, run: &mut Control<'_, '_>) {
        clock::set_time(run.now());
        loop {
            self.tasks.run();
            while let Ok(job) = self.jobs.borrow_mut().try_recv() {
                self.context.jobs.borrow_mut().push_back(job);
            }
            self.context.control(run);
            if !self.is_waiting() {
                return;
            }
        }
    }
}

impl ServedProgram for Conductor {
    fn serving(&self) -> Serving {
        self.context.serving()
    }

    fn is_waiting(&self) -> bool {
        // A test may delete a topic at once, and only the id of one that exists is known.
        let history =
            self.context.history.as_ref().filter(|_| self.context.scenario.live().serve.healthy_records.is_some());
        self.tasks.are_ready() || !self.jobs.borrow().is_empty() || history.is_some_and(|own| own.borrow().has_news())
    }

    fn due(&self) -> Option<Time> {
        self.tasks.due()
    }

    fn signal(&self, target: &str, signal: Signal, down: After) -> Option<String> {
        self.context.signal(target, signal, down)
    }

    fn begin_fault(&self, fault: usize) {
        self.context.begin_fault(fault);
    }

    fn on_request(&self, ticket: u64, fault: &RequestFault) -> bool {
        self.context.on_request(ticket, fault)
    }

    fn has_client(&self, id: &str) -> bool {
        self.context.has_client(id)
    }
}
