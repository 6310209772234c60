//! The start and the end of a user's program in a simulated run. In real time, `tribunal serve` takes these steps.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tribunal_contract::Time;
use tribunal_hosts::{Mark, Role, Supervisor, registry_requests};
use tribunal_language::internal::{After, RequestFault};
use tribunal_process::TEMPORARY;
use tribunal_world::real::{self, Control, Serving, Signal};

use crate::clock::{self, Tasks};
use crate::console::attach_on_host;
use crate::excerpt::{excerpt_of_text, headline};
use crate::hunt::{Ending, Observed};
use crate::regression::untested;
use crate::serve::context::{Context, ServedCluster};
use crate::serve::handle::{Handle, Job};
use crate::serve::waiting::planned_time;
use crate::service::diagnosis::Absence;
use crate::service::sequence::Steps;
use crate::service::servers;
use crate::{Environment, LiveScenario, Output, Program, duration};

const POLL: Duration = Duration::from_millis(1);
/// The simulated time after which a program without a `timeout` is given up, beyond what its scenario plans.
const LONGEST_RUN: Duration = Duration::from_secs(3_600);

/// A user's program as the client of a simulated run.
pub(crate) struct Conductor {
    pub(crate) context: Rc<Context>,
    tasks: Rc<Tasks>,
    jobs: RefCell<mpsc::UnboundedReceiver<Job>>,
    /// What the program has done, once it has ended.
    pub(crate) observed: Rc<RefCell<Option<Observed>>>,
}

impl Conductor {
    /// With `tells`, faults and results are said on standard error as they happen.
    pub(crate) fn start(
        supervisor: &Rc<Supervisor>,
        scenario: LiveScenario,
        cluster: Rc<dyn ServedCluster>,
        tasks: Rc<Tasks>,
        sequence: Option<Steps>,
        tells: bool,
    ) -> Conductor {
        let (sender, jobs) = mpsc::unbounded_channel();
        let (handle, attaching) = (Handle(sender.clone()), Handle(sender));
        let accept = move |stream| clock::spawn(attach_on_host::serve(stream, attaching.clone()));
        supervisor.own_server.get_or_init(|| (attach_on_host::ADDRESS, Box::new(accept)));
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
            while !handle.with(|_, run| run.is_up().then(|| run.open()).is_some() && run.is_open()).await {
                clock::sleep(POLL).await;
            }
            own.is_telling.set(tells);
            let began = clock::now();
            let ending = async { run_program(&supervisor, &own, environment?, sequence).await }
                .await
                .unwrap_or_else(Ending::NotStarted);
            own.registry_requests.set(registry_requests(&supervisor.plan.live, &supervisor.programs.temporary));
            let of_run = ending.clone();
            result.replace(Some(handle.with(move |context, run| context.observed(run, began, of_run)).await));
            let ending = note_results(&supervisor, &own, ending);
            handle.send(move |context, run| context.end(run, ending, false));
        });
        Conductor { context, tasks, jobs: jobs.into(), observed }
    }

    /// The program for a run whose brokers are processes. A task wakes the phases for its jobs.
    pub(crate) fn beside_processes(self) -> Rc<dyn real::Program> {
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
async fn start_servers(supervisor: &Supervisor, context: &Context) -> Result<Environment, String> {
    let servers = servers::installed(&supervisor.plan.live)?;
    while !servers.is_empty() && !context.handle.with(|_, run| run.is_up()).await {
        clock::sleep(POLL).await;
    }
    let environment = [environment(supervisor), servers::variables(&servers)].concat();
    servers::start(&servers, supervisor, context, &environment).await.map(|()| environment)
}

async fn run_program(
    supervisor: &Supervisor,
    context: &Context,
    environment: Environment,
    sequence: Option<Steps>,
) -> Result<Ending, String> {
    let handle = &context.handle;
    if let Some(steps) = sequence {
        handle.with(|context, run| context.follow(run, steps)).await?;
    }
    let plan = &supervisor.plan;
    let of_service = environment.clone();
    let service = handle.with(move |context, run| context.start_service(run, of_service, false)).await?;
    let mut program = Program::of_file(&plan.live, service, &environment, false)?;
    let unended = async {
        match plan.live.serve.timeout.map(duration) {
            // A service that nothing checks has no end of its own.
            _ if plan.live.serve.command.is_none() && !plan.live.has_checks() => {
                clock::sleep(duration(plan.duration)).await;
                Ending::Passed
            }
            Some(timeout) => {
                handle.hang_of(context.cluster.log(), timeout).await;
                Ending::after_timeout(timeout)
            }
            None => {
                let limit = LONGEST_RUN + planned_time(plan);
                clock::sleep(limit).await;
                let why =
                    format!("the program has not ended within {limit:?} of simulated time; set `timeout` in [serve]");
                supervisor.ending.borrow_mut().limit = Some(why);
                std::future::pending().await
            }
        }
    };
    let ending = program.run_to_end(unended).await?;
    let absences = [context.diagnosis.borrow().of_deliveries, context.diagnosis.borrow().of_verifiers];
    if matches!(ending, Ending::Hung(_)) || absences.contains(&Some(Absence::Stalled)) {
        context.apps.borrow().mark(Mark::Stall, None);
    }
    if ending == Ending::Passed {
        handle.workloads_ended().await;
    }
    Ok(ending)
}

/// Hands the warnings and a usage error to the run. Returns the ending with what the program has said about its failure.
fn note_results(supervisor: &Supervisor, context: &Context, mut ending: Ending) -> Ending {
    supervisor.ending.borrow_mut().untested =
        untested(&context.scenario.plan, context.registry_requests.get(), |fault| {
            !context.without_effect.borrow().contains(&fault)
        });
    match &mut ending {
        Ending::Failed(why) | Ending::Hung(why) => {
            let output = excerpt_of_text(&supervisor.programs.last_output(|role| !matches!(role, Role::Broker(_))));
            why.extend(headline(&output).map(|line| format!("; its output says: {line}")));
        }
        Ending::NotStarted(why) => _ = supervisor.ending.borrow_mut().error.get_or_insert(why.clone()),
        Ending::Aborted | Ending::Passed => {}
    }
    context.cluster.facts().borrow_mut().notes.extend(context.diagnosis.borrow().warnings.clone());
    ending
}

impl real::Program for Conductor {
    fn serving(&self) -> Serving {
        self.context.serving()
    }

    fn is_waiting(&self) -> bool {
        self.tasks.are_ready() || !self.jobs.borrow().is_empty()
    }

    fn due(&self) -> Option<Time> {
        self.tasks.due()
    }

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
