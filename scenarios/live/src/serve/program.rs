//! The user's program: a command, the scenario's apps, or both.

use std::ffi::OsString;
use std::future::pending;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use tribunal_hosts::{Launch, Role};
use tribunal_language::internal::Live;

use crate::hunt::Ending;
use crate::service::commands;
use crate::{Environment, LiveRun, Process, Service, Settled};

/// The time that the command has to end after a signal, before it is killed.
const ENDS_WITHIN: Duration = Duration::from_secs(5);

/// A command that still runs is killed when this is dropped.
#[doc(hidden)]
pub struct Program {
    command: Option<Process>,
    service: Option<Service>,
    settled: Option<Settled>,
}

impl Program {
    /// Starts the apps, and `command` or else that of the file. With `one_stream` their standard error goes to standard output.
    ///
    /// # Errors
    /// If a command cannot be run.
    pub fn start(
        command: &[OsString],
        run: Option<(&LiveRun, &Live)>,
        environment: &Environment,
        one_stream: bool,
    ) -> Result<Program, String> {
        let service = run.map_or(Ok(None), |(run, _)| run.start_service(environment, one_stream))?;
        let [program, arguments @ ..] = command else {
            return Program::of_file(run.map_or(&Live::default(), |(_, live)| live), service, environment, one_stream);
        };
        if let Some((run, _)) = run {
            let words = command.iter().map(|word| word.to_string_lossy().into_owned()).collect();
            run.handle.send(move |context, _| _ = context.given_command.replace(words));
        }
        let mut command = Command::new(program);
        command.args(arguments).envs(environment.clone());
        Program::of(Some(command), service, one_stream)
    }

    pub(crate) fn of_file(
        live: &Live,
        service: Option<Service>,
        environment: &Environment,
        one_stream: bool,
    ) -> Result<Program, String> {
        let command =
            live.serve.command.as_ref().map(|words| commands::command(words, &Default::default(), environment));
        Program::of(command, service, one_stream)
    }

    fn of(command: Option<Command>, service: Option<Service>, one_stream: bool) -> Result<Program, String> {
        service.iter().filter(|_| command.is_some()).for_each(Service::note_command);
        let start = |command: Command| {
            let mut launch = Launch::new(Role::Command, command);
            Process::start_program(&mut launch, one_stream).map_err(|error| {
                format!(
                    "cannot run {}: {error}; check the command after `--`, and PATH",
                    launch.command.get_program().display()
                )
            })
        };
        Ok(Program { command: command.map(start).transpose()?, service, settled: None })
    }

    /// Waits until the program has ended or `hung` completes, and then checks its service.
    ///
    /// # Errors
    /// If its topics are too large to compare.
    pub async fn run_to_end(&mut self, hung: impl Future<Output = Ending>) -> Result<Ending, String> {
        let ending = tokio::select! {
            biased;
            ending = self.finished() => ending?,
            ending = hung => ending,
        };
        // A slow verifier is no hang of the program.
        Ok(self.verify().await.map_or_else(Ending::NotStarted, |()| ending))
    }

    /// Completes when the command has ended and the service has settled. Without a program it never does.
    async fn finished(&mut self) -> Result<Ending, String> {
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
    async fn verify(&mut self) -> Result<(), String> {
        let Some((service, settled)) = self.service.as_ref().zip(self.settled.take()) else { return Ok(()) };
        service.verify(settled).await
    }

    /// Lets the command end after a signal. Ctrl-C has reached it too, and SIGTERM has to be passed on.
    ///
    /// # Errors
    /// If a service has not been checked yet.
    pub async fn interrupt(&mut self, pass_on: bool) -> Result<Ending, String> {
        if self.service.as_ref().is_some_and(Service::has_checks) {
            return Err("stopped before the deliveries were checked".to_owned());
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
