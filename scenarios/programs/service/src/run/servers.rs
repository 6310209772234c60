//! The servers of a run: their data folders, their variables and their start.

use std::error::Error;
use std::fs;
use std::path::Path;
use std::time::Duration;

use tribunal_hosts::clock::{self, duration};
use tribunal_hosts::excerpt::{excerpt_of_text, quoted};
use tribunal_hosts::{
    Environment, InstalledServer, MissingServer, RegistryOrders, Role, Supervisor, command, write_data_folder,
};
use tribunal_language::{App, Live, Plan, Server};
use tribunal_process::Resumable;
use tribunal_world::external::LoadedSchema;

use super::apps::{AppStartError, STARTS_WITHIN};
use super::context::Context;
use crate::commands::{CommandError, Prints, run};

const POLL: Duration = Duration::from_millis(250);

/// Why a database or the schema registry of a simulated run does not serve.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// The server or one of its files is not on this computer.
    #[error(transparent)]
    Missing(#[from] MissingServer),
    /// Its data folder cannot be written. The reason is text, because a checkpoint records it.
    #[error("{0}")]
    NoDataFolder(String),
    /// Its process is not started.
    #[error(transparent)]
    App(#[from] AppStartError),
    /// Its `ready` or `init` command has given no result.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// Its process has ended, or is not ready in time.
    #[error("the server of app {app} does not start; check its `config`{quote}")]
    NotReady {
        /// The name of the app.
        app: String,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// It has rejected its first statements.
    #[error("the {key} has failed; correct its statements{quote}")]
    InitFailed {
        /// Where the scenario gives the command, such as "`verify` of app shop".
        key: String,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
}

/// The installed servers, such as PostgreSQL, that the scenario's apps ask for.
pub fn installed(live: &Live) -> Result<Vec<InstalledServer>, MissingServer> {
    live.servers().iter().filter_map(|app| InstalledServer::of(app).transpose()).collect()
}

/// The port of each server that has a `published_port`, and that.
pub fn published_ports(live: &Live) -> Vec<(u16, u16)> {
    let ports = |app: &App| Some((InstalledServer::of(app).ok()??.port(), u16::try_from(app.published_port?).ok()?));
    live.apps.iter().filter_map(ports).collect()
}

/// Gives each server its data folder.
pub fn prepare(plan: &Plan, temporary: &Path, processes: &mut Resumable) -> Result<(), ServerError> {
    if plan.live.servers().is_empty() {
        return Ok(());
    }
    let (key, plan, temporary) =
        (format!("{:?}", (plan.live.servers(), &plan.live.outages)), plan.clone(), temporary.to_owned());
    let write = move || write_data_folders(&plan, &temporary).map_err(|error| error.to_string());
    processes.write_files(&key, write).map_err(ServerError::NoDataFolder)
}

fn write_data_folders(plan: &Plan, temporary: &Path) -> Result<(), Box<dyn Error>> {
    for server in installed(&plan.live)? {
        let data = temporary.join(server.name());
        write_data_folder(&server, &data)?;
        if server.app().server == Some(Server::Registry) {
            RegistryOrders::write(plan, LoadedSchema::of_plan(plan)?, &data)?;
        }
    }
    Ok(())
}

/// The variables of all servers, of which the first decides a name that several have.
pub(crate) fn variables(servers: &[InstalledServer]) -> Environment {
    let (mut all, mut path) = (Environment::new(), std::env::var("PATH").unwrap_or_default());
    for (name, value) in servers.iter().flat_map(InstalledServer::variables) {
        if all.iter().all(|(known, _)| *known != name) {
            all.push((name.leak(), value));
        }
    }
    // Debian's `psql` in PATH is a Perl script, whose start costs more than most queries.
    for folder in servers
        .iter()
        .filter(|server| server.app().server == Some(Server::Postgres))
        .filter_map(|server| Some(fs::canonicalize(server.program()).ok()?.parent()?.to_owned()))
    {
        if std::env::split_paths(&path).all(|known| known != folder) {
            path = format!("{}:{path}", folder.display());
        }
    }
    all.extend((!servers.is_empty()).then_some(("PATH", path)));
    all
}

/// Starts the servers, waits until they are ready, and runs their `init`.
pub(crate) async fn start(
    servers: &[InstalledServer],
    supervisor: &Supervisor,
    context: &Context,
    ours: &Environment,
) -> Result<(), ServerError> {
    for server in servers {
        let (app, name, began) = (server.app(), server.name(), clock::now());
        let limit = (app.starts_within.map_or(STARTS_WITHIN, duration), "`starts_within`");
        context.apps.borrow_mut().add(&app, ours, false);
        loop {
            if !context.apps.borrow_mut().supervise()?.is_empty() || clock::since(began) > limit.0 {
                let said = supervisor.programs.last_output(|role| *role == Role::App(format!("{name}/0")));
                return Err(ServerError::NotReady { app: name.to_owned(), quote: quoted(&excerpt_of_text(&said)) });
            }
            clock::sleep(POLL).await;
            let ready = command(app.ready.as_deref().unwrap_or_default(), &app.env, ours);
            if run(&format!("`ready` of app {name}"), ready, Prints::Messages, limit).await?.status.success() {
                context.apps.borrow().running().for_each(|server| server.is_ready.set(true));
                break;
            }
        }
        context
            .diagnosis
            .borrow_mut()
            .of_containers
            .extend(app.image.iter().map(|image| format!("{} stands for {image}", server.description())));
        for words in server.init_commands().chain(app.init_command.clone()) {
            let key = format!("`init` of app {name}");
            let ran = run(&key, command(&words, &app.env, ours), Prints::Messages, limit).await?;
            if !ran.status.success() {
                return Err(ServerError::InitFailed { key, quote: quoted(&ran.excerpt) });
            }
        }
    }
    Ok(())
}
