//! Starts, stops and pauses containers.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::rc::Rc;
use std::time::Duration;

use rustix::process::{Signal, geteuid};
use tribunal_hosts::excerpt::{excerpt_of_text, headline};
use tribunal_hosts::{InstalledServer, Launch, Role, at, clock, command};
use tribunal_language::ImageKind;
use tribunal_process::TEMPORARY;

use crate::container::{Container, Kind, State, texts, variables};
use crate::engine::Engine;
use crate::error::{ContainerError, FilesError, ProcessError};
use crate::exec::Script;
use crate::files;
use crate::started::Started;

const POLL: Duration = Duration::from_millis(100);
/// Testcontainers gives up after a minute, and Docker kills after ten seconds.
const STARTS_WITHIN: Duration = Duration::from_secs(50);
pub(crate) const STOPS_WITHIN: Duration = Duration::from_secs(10);
const NOBODY: u32 = 65_534;

impl Engine {
    /// Starts what stands for a container's image. If the real image would fail too, the container ends and this succeeds.
    pub(crate) async fn start(&self, container: &Rc<Container>) -> Result<(), ContainerError> {
        let is_first = container.state() == State::Created;
        container.close_ports().await;
        container.set_state(State::Created);
        if let Kind::Known(kind) = container.kind()
            && !self.starts_server(container, kind)
        {
            container.set_kind(Kind::Script(kind));
        }
        let replacement = match self.start_replacement(container, is_first).await {
            Ok(replacement) => replacement,
            Err(error) => return self.end_failed_start(container, error).await,
        };
        self.note(format!("the image {} is replaced by {replacement}", container.image()));
        if container.state() == State::Created {
            container.set_state(State::Running);
        }
        if let Kind::Known(kind) = container.kind() {
            container.print(kind.ready_lines());
        }
        Ok(self.follow_kafka_containers().await?)
    }

    /// Starts the brokers, server or command that replaces a container's image. Returns its description, for a note.
    async fn start_replacement(&self, container: &Rc<Container>, is_first: bool) -> Result<String, ContainerError> {
        match container.kind() {
            Kind::Command(words) => self.start_command(container, &words).await,
            Kind::Known(ImageKind::Kafka | ImageKind::Redpanda) => self.start_kafka(container, is_first).await,
            Kind::Known(ImageKind::ZooKeeper) => {
                self.lead_to_run(container, 1)?;
                Ok("nothing, because the brokers use KRaft".to_owned())
            }
            Kind::Known(kind) => self.start_server(container, kind, is_first).await,
            Kind::Script(_) => self.start_script(container),
        }
    }

    /// Logs the error in the container and ends it with exit code 1. Passes the error on, unless the real image would fail too.
    async fn end_failed_start(&self, container: &Container, error: ContainerError) -> Result<(), ContainerError> {
        container.print(&error.to_string());
        container.started.take();
        container.close_ports().await;
        container.set_state(State::Exited(1));
        if !error.ends_image_too() {
            return Err(error);
        }
        self.note(format!("the container of {} has ended with exit code 1: {error}", container.image()));
        Ok(())
    }

    /// The program listens at the container's own ports, and reaches other containers at `localhost`.
    async fn start_command(&self, container: &Container, words: &[String]) -> Result<String, ContainerError> {
        let mut own = variables(&container.config);
        own.values_mut().for_each(|value| *value = self.with_addresses(value));
        container.ports.replace(container.wanted_ports().into_keys().map(|port| (port, port)).collect());
        container
            .started
            .replace(Some(Engine::run(Engine::launch(container, command(words, &own, &self.environment)))?));
        let ports =
            Vec::from_iter(container.wanted_ports().into_keys().map(|port| format!(": </dev/tcp/127.0.0.1/{port}")));
        if !ports.is_empty() {
            self.await_ready(container, &ports.join(" || ")).await?;
        }
        let dropped =
            if texts(&container.config["Cmd"]).is_empty() { "" } else { ", without the container's own arguments" };
        Ok(format!("`{}`{dropped}", words[0]))
    }

    pub(crate) fn launch(container: &Container, command: Command) -> Launch {
        Launch::new(Role::Check(format!("the container of {}", container.image())), command)
    }

    pub(crate) fn run(launch: Launch) -> Result<Started, ProcessError> {
        let program = launch.command.get_program().display().to_string();
        Started::new(launch).map_err(|error| ProcessError::NotRun { program, error })
    }

    /// Starts a database's process with only the container's variables, confined to the container's files if this computer can.
    pub(crate) fn launch_database(
        &self,
        container: &Container,
        words: &[String],
        installed: &InstalledServer,
    ) -> Result<(), ContainerError> {
        let (mut server, data) = (Command::new(&words[0]), installed.name());
        // The user's own variables may lead to another database.
        std::env::vars_os()
            .filter(|(name, _)| name != "LD_LIBRARY_PATH")
            .for_each(|(name, _)| _ = server.env_remove(name));
        server.args(&words[1..]).envs(variables(&container.config)).env("PATH", "/usr/bin:/bin");
        server.envs(std::env::var_os("LD_LIBRARY_PATH").map(|path| ("LD_LIBRARY_PATH", path)));
        server
            .envs(installed.app().env.get("LOCPATH").map(|path| ("LOCPATH", path.replace(TEMPORARY, &self.folder.1))));
        let mut launch = Engine::launch(container, server);
        launch.container_host = container.image_kind().and_then(|kind| kind.server()?.container_host());
        launch.refuses_root = true;
        self.confine(container, &mut launch, None);
        if !files::are_private() {
            self.note("a database in a container can write to this computer's files, because `unshare --map-root-user --mount` fails here; allow user namespaces, or add --deterministic".to_owned());
            if geteuid().is_root() {
                let own =
                    [self.folder.0.join(data)].into_iter().chain(launch.command.get_current_dir().map(Path::to_owned));
                own.filter(|folder| folder.starts_with(&self.folder.0))
                    .try_for_each(|folder| give_to_nobody(&folder).map_err(at(&folder)))
                    .map_err(FilesError::File)?;
                launch.command.uid(NOBODY).gid(NOBODY);
            }
        }
        container.started.replace(Some(Engine::run(launch)?));
        Ok(())
    }

    /// Waits until a script succeeds.
    pub(crate) async fn await_ready(&self, container: &Container, script: &str) -> Result<(), ContainerError> {
        let began = clock::now();
        while !matches!(container.state(), State::Exited(_)) && clock::since(began) < STARTS_WITHIN {
            clock::sleep(POLL).await;
            if self.run_script(container, Script::own(script, &BTreeMap::new())).await?.code == 0 {
                return Ok(());
            }
        }
        let said = excerpt_of_text(&String::from_utf8_lossy(&container.log_from(0)));
        let headline = headline(&said).unwrap_or("it has printed nothing").to_owned();
        if matches!(container.state(), State::Exited(_)) {
            return Err(ProcessError::EndedEarly { headline }.into());
        }
        Err(ProcessError::NotReady { headline }.into())
    }

    pub(crate) fn signal(container: &Container, signal: Signal) {
        container.started.borrow_mut().iter_mut().for_each(|started| started.process.signal(signal));
    }

    /// Asks its process to end, and waits at most `within` for that. With no time, the process is killed.
    pub(crate) async fn end_process(container: &Container, within: Duration) {
        // At SIGTERM, PostgreSQL would wait for its clients.
        let polite = if container.kind() == Kind::Known(ImageKind::Postgres) { Signal::INT } else { Signal::TERM };
        [Signal::CONT, if within.is_zero() { Signal::KILL } else { polite }]
            .into_iter()
            .for_each(|signal| Engine::signal(container, signal));
        let began = clock::now();
        let has_process = || !matches!(container.state(), State::Exited(_)) && container.started.borrow().is_some();
        while has_process() && clock::since(began) < within {
            clock::sleep(POLL).await;
        }
    }

    /// It is killed after `within`.
    pub(crate) async fn stop(&self, container: &Container, within: Duration) -> Result<(), ContainerError> {
        let kills = within.is_zero();
        if !container.is_running() {
            return Ok(());
        }
        Engine::end_process(container, within).await;
        if container.is_running() {
            container.set_state(State::Exited(if container.started.take().is_some() || kills { 137 } else { 0 }));
        }
        container.close_ports().await;
        Ok(self.follow_kafka_containers().await?)
    }

    pub(crate) async fn set_paused(&self, container: &Container, is_paused: bool) -> Result<(), ContainerError> {
        Engine::signal(container, if is_paused { Signal::STOP } else { Signal::CONT });
        container.set_state(if is_paused { State::Paused } else { State::Running });
        self.note(format!("the suite has paused a container of {}", container.image()));
        Ok(self.follow_kafka_containers().await?)
    }

    pub(crate) async fn remove(&self, container: &Container) -> Result<(), ContainerError> {
        self.stop(container, Duration::ZERO).await?;
        container.is_removed.set(true);
        Ok(self.remove_files(container)?)
    }
}

fn give_to_nobody(path: &Path) -> io::Result<()> {
    for entry in walkdir::WalkDir::new(path).follow_root_links(false).contents_first(true) {
        std::os::unix::fs::lchown(entry?.path(), Some(NOBODY), Some(NOBODY))?;
    }
    Ok(())
}
