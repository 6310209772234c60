//! The user's program: a command, the scenario's apps, or both.

use std::cell::RefCell;
use std::ffi::OsString;
use std::future::pending;
use std::io;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::rc::Rc;
use std::time::Duration;

use tribunal_docker::{StandIn, StandInError, follow_embedded_clusters};
use tribunal_hosts::clock::{self, duration};
use tribunal_hosts::process::Process;
use tribunal_hosts::{Environment, Launch, Role};
use tribunal_language::{Containers, Live, PlaceFault};

use crate::checks::verify::Settled;
use crate::checks::{CheckError, Service, command};
use crate::ending::Ending;
use crate::run::apps::AppStartError;
use crate::run::handle::Handle;
use crate::run::places::Places;

/// The time that the command has to end after a signal, before it is killed.
const ENDS_WITHIN: Duration = Duration::from_secs(5);

/// Why a user's program has no ending that a verdict could rest on.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// The stand-in for Docker cannot be opened.
    #[error(transparent)]
    StandIn(#[from] StandInError),
    /// An app is not started.
    #[error(transparent)]
    App(#[from] AppStartError),
    /// The user's command cannot be run.
    #[error("cannot run {program}: {error}; check the command after `--`, and PATH")]
    CommandNotRun {
        /// The name or path of the executable.
        program: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// Its output cannot be checked.
    #[error(transparent)]
    Check(#[from] CheckError),
    /// A signal has come before its checks were done.
    #[error("stopped before the deliveries were checked")]
    Interrupted,
}

/// What to start.
#[derive(Clone, Copy)]
pub struct Invocation<'i> {
    /// The words after `--`. Without any, the scenario's command runs.
    pub command: &'i [OsString],
    /// `None` for a cluster without faults and checks.
    pub run: Option<(&'i Handle, &'i Live)>,
    /// The environment variables that the run gives the program.
    pub environment: &'i Environment,
    /// Whether standard error goes to standard output.
    pub one_stream: bool,
    /// The time after which the program counts as hung.
    pub timeout: Option<Duration>,
    /// Who answers Testcontainers. Without a choice, nothing of the run does.
    pub containers: Option<Containers>,
    /// Whether the user has asked nothing of the brokers, so that each container can have its own.
    pub has_plain_brokers: bool,
    /// Where the places of a simulated command are counted.
    pub(crate) places: Option<&'i Rc<RefCell<Places>>>,
}

impl<'i> Invocation<'i> {
    /// An invocation with the scenario's `timeout`, and defaults for the other options.
    pub fn new(
        command: &'i [OsString],
        run: Option<(&'i Handle, &'i Live)>,
        environment: &'i Environment,
        one_stream: bool,
    ) -> Invocation<'i> {
        let timeout = run.and_then(|(_, live)| live.serve.timeout).map(duration);
        Invocation {
            command,
            run,
            environment,
            one_stream,
            timeout,
            containers: run.and_then(|(_, live)| live.serve.containers),
            has_plain_brokers: false,
            places: None,
        }
    }
}

/// Starts a program, and waits until it has ended and its service is checked. After a success it also waits for the workloads.
///
/// `limit` ends a program that has no timeout. `signal` interrupts it, and says whether the signal must be passed on. `at_end` is called
/// while a hung command still runs.
///
/// # Errors
/// If its topics are too large to compare, or it is interrupted before its checks.
pub async fn run_program(
    invocation: Invocation<'_>,
    limit: impl Future<Output = Ending>,
    signal: impl Future<Output = bool>,
    at_end: impl FnOnce(&Ending),
) -> Result<Ending, ProgramError> {
    let mut environment = invocation.environment.clone();
    let has_stand_in = invocation.containers == Some(Containers::StandIn);
    let run = invocation.run.map(|(handle, _)| Rc::new(handle.clone()) as Rc<dyn tribunal_docker::Run>);
    let images = invocation.run.map(|(_, live)| live.serve.images.clone()).unwrap_or_default();
    let mut stand_in = has_stand_in
        .then(|| StandIn::open(run.clone(), images, &mut environment, invocation.has_plain_brokers))
        .transpose()?;
    tokio::select! {
        biased;
        ending = run_to_its_end(Invocation { environment: &environment, ..invocation }, limit, signal, at_end) => ending,
        Some(()) = async { stand_in.as_mut()?.serve().await; Some(()) } => Ok(Ending::Aborted),
        () = follow_embedded_clusters(run.as_deref(), &environment) => Ok(Ending::Aborted),
    }
}

async fn run_to_its_end(
    invocation: Invocation<'_>,
    limit: impl Future<Output = Ending>,
    signal: impl Future<Output = bool>,
    at_end: impl FnOnce(&Ending),
) -> Result<Ending, ProgramError> {
    let Invocation { run, one_stream, timeout, places, .. } = invocation;
    let counts_records = run.is_some_and(|(_, live)| live.serve.healthy_records.is_some());

    let (run, environment) = (run.map(|(run, _)| run), invocation.environment.clone());
    let (service, log) = match run {
        Some(run) => {
            let start = run.with(move |context, run| {
                // The first look at the log turns it on.
                let log = timeout.map(|_| context.cluster.log());
                (context.start_service(run, environment, one_stream), log)
            });
            start.await
        }
        None => (Ok(None), None),
    };
    let began = clock::now();
    let mut program = match service.map_err(ProgramError::App).and_then(|service| Program::start(&invocation, service))
    {
        Ok(program) => program,
        Err(error) => return Ok(Ending::not_started(error)),
    };
    if let Some((places, command)) = places.zip(program.command.as_ref().and_then(Process::simulated)) {
        places.borrow_mut().command_began = Some(clock::now());
        Places::watch(places, command, PlaceFault::COMMAND);
    }
    let hung = async {
        let (Some(run), Some(log), Some(timeout)) = (run, log, timeout) else { return limit.await };
        run.hang_of(log, timeout).await;
        Ending::after_timeout(timeout)
    };
    let finished = async {
        let mut ending = program.run_to_end(hung).await?;
        at_end(&ending);
        if let Some(run) = run.filter(|_| counts_records) {
            command::judge(run, began, &mut ending).await;
        }
        if let Some(run) = run.filter(|_| ending == Ending::Passed) {
            run.workloads_ended().await;
        }
        Ok(ending)
    };
    tokio::select! {
        biased;
        pass_on = signal => program.interrupt(pass_on).await,
        ending = finished => ending,
    }
}

/// A command that still runs is killed when this is dropped.
pub struct Program {
    command: Option<Process>,
    service: Option<Service>,
    settled: Option<Settled>,
}

impl Program {
    /// Starts the command beside a service that runs already.
    ///
    /// # Errors
    /// If a command cannot be run.
    pub fn start(invocation: &Invocation<'_>, service: Option<Service>) -> Result<Program, ProgramError> {
        let Invocation { command, run, environment, one_stream, .. } = *invocation;
        let command = match command {
            [program, arguments @ ..] => {
                if let Some((run, _)) = run {
                    let words = command.iter().map(|word| word.to_string_lossy().into_owned()).collect();
                    run.send(move |context, _| _ = context.given_command.replace(words));
                }
                let mut command = Command::new(program);
                command.args(arguments).envs(environment.clone());
                Some(command)
            }
            [] => run
                .and_then(|(_, live)| live.serve.command.as_ref())
                .map(|words| tribunal_hosts::command(words, &Default::default(), environment)),
        };
        service.iter().filter(|_| command.is_some()).for_each(Service::note_command);
        let start = |command: Command| {
            let mut launch = Launch::new(Role::Command, command);
            Process::start_program(&mut launch, one_stream)
                .map_err(|error| ProgramError::CommandNotRun { program: launch.command.get_program().into(), error })
        };
        Ok(Program { command: command.map(start).transpose()?, service, settled: None })
    }

    /// Waits until the program has ended or `hung` completes, and then checks its service.
    ///
    /// # Errors
    /// If its topics are too large to compare.
    pub(crate) async fn run_to_end(&mut self, hung: impl Future<Output = Ending>) -> Result<Ending, ProgramError> {
        let ending = tokio::select! {
            biased;
            ending = self.finished() => ending?,
            ending = hung => ending,
        };
        // A slow verifier is no hang of the program.
        Ok(self.verify().await.map_or_else(Ending::not_started, |()| ending))
    }

    /// Completes when the command has ended and the service has settled. Without a program it never does.
    async fn finished(&mut self) -> Result<Ending, ProgramError> {
        let (command, service) = match (&mut self.command, &self.service) {
            (None, None) => return pending().await,
            (Some(command), None) => return Ok(ending(command.ended().await)),
            (command, Some(service)) => (command, service),
        };
        let work = async {
            let mut feed = std::pin::pin!(service.feed());
            if let Some(command) = command {
                let (status, is_fed) = tokio::select! {
                    biased;
                    status = command.ended() => (status, false),
                    () = &mut feed => (command.ended().await, true),
                };
                match ending(status) {
                    Ending::Passed if service.has_checks() && is_fed => {}
                    Ending::Passed if service.has_checks() => feed.await,
                    ending => return Ok(ending),
                }
            } else {
                feed.await;
            }
            if !service.has_checks() {
                service.ended().await;
            }
            self.settled = service.settle().await?;
            Ok(Ending::Passed)
        };
        tokio::select! {
            biased;
            why = service.supervise() => Ok(Ending::Failed(why)),
            ending = work => ending,
        }
    }

    /// Checks a service that has settled.
    async fn verify(&mut self) -> Result<(), CheckError> {
        let Some((service, settled)) = self.service.as_ref().zip(self.settled.take()) else { return Ok(()) };
        service.verify(settled).await
    }

    /// Lets the command end after a signal. Ctrl-C has reached it too, and SIGTERM has to be passed on.
    ///
    /// # Errors
    /// If a service has not been checked yet.
    pub async fn interrupt(&mut self, pass_on: bool) -> Result<Ending, ProgramError> {
        if self.service.as_ref().is_some_and(Service::has_checks) {
            return Err(ProgramError::Interrupted);
        }
        let Some(command) = &mut self.command else { return Ok(Ending::Passed) };
        if pass_on {
            command.terminate(ENDS_WITHIN)
        } else {
            command.expect_end(ENDS_WITHIN)
        }
        Ok(match command.ended().await {
            _ if command.is_overdue() => {
                Ending::Failed(format!("the command did not end within {ENDS_WITHIN:?} and was killed"))
            }
            status => ending(status),
        })
    }
}

fn ending(status: ExitStatus) -> Ending {
    if status.success() { Ending::Passed } else { Ending::Failed(format!("the command has failed: {status}")) }
}
