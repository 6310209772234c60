//! The servers of a run: their data folders, their variables and their start.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tribunal_hosts::clock::duration;
use tribunal_hosts::excerpt::{excerpt_of_text, quoted};
use tribunal_hosts::{InstalledServer, Launch, RegistryOrders, Role, Supervisor, at, cache, clock, run_alone};
use tribunal_language::{App, Live, Plan, Server};
use tribunal_process::{BEFORE_RUNS, Processes, Resumable, Settings, TEMPORARY, inherited_variables};
use tribunal_sim::{Config, Seed, stable_hash};

use super::apps::STARTS_WITHIN;
use super::context::Context;
use crate::commands::{Environment, Prints, command, run};

const POLL: Duration = Duration::from_millis(250);

/// The installed servers, such as PostgreSQL, that the scenario's apps ask for.
pub fn installed(live: &Live) -> Result<Vec<InstalledServer>, String> {
    live.servers().iter().filter_map(|app| InstalledServer::of(app).transpose()).collect()
}

/// The port of each server that has a `published_port`, and that.
pub fn published_ports(live: &Live) -> Vec<(u16, u16)> {
    let ports = |app: &App| Some((InstalledServer::of(app).ok()??.port(), u16::try_from(app.published_port?).ok()?));
    live.apps.iter().filter_map(ports).collect()
}

/// Gives each server its data folder.
pub fn prepare(plan: &Plan, temporary: &Path, processes: &mut Resumable) -> Result<(), String> {
    if plan.live.servers().is_empty() {
        return Ok(());
    }
    let (key, plan, temporary) =
        (format!("{:?}", (plan.live.servers(), &plan.live.outages)), plan.clone(), temporary.to_owned());
    processes.write_files(&key, move || write_data_folders(&plan, &temporary))
}

fn write_data_folders(plan: &Plan, temporary: &Path) -> Result<(), String> {
    for server in installed(&plan.live)? {
        let data = temporary.join(server.name());
        write_data_folder(&server, &data)?;
        if server.app().server == Some(Server::Registry) {
            RegistryOrders::write(plan, &data)?;
        }
    }
    Ok(())
}

pub(crate) fn write_data_folder(server: &InstalledServer, data: &Path) -> Result<(), String> {
    formatted(server)?.map_or_else(|| fs::create_dir(data).map_err(at(data)), |entry| cache::copy(&entry, data))?;
    let written = server.files().iter().try_for_each(|(name, text)| fs::write(data.join(name), text));
    written.and_then(|()| fs::set_permissions(data, fs::Permissions::from_mode(0o700))).map_err(at(data))
}

/// The cache's entry with an empty database of this server, if it needs one.
fn formatted(server: &InstalledServer) -> Result<Option<PathBuf>, String> {
    let (Some(words), program) = (server.format_command("data"), server.program()) else { return Ok(None) };
    let version = stable_hash(&(fs::read(program).map_err(at(program))?, &words, TEMPORARY));
    let entry = cache::folder()?.join("servers").join(format!("{version:016x}"));
    let make = |scratch: &Path, made: &Path| {
        let processes = Processes::new(Settings::new(Seed(0), scratch.to_owned())).map_err(|why| why.to_string())?;
        let mut format = Command::new(&words[0]);
        inherited_variables().for_each(|(name, _)| _ = format.env_remove(name));
        format
            .args(&words[1..])
            .current_dir("/")
            .env("TMPDIR", TEMPORARY)
            .env("PATH", format!("{}:/usr/bin:/bin", program.with_file_name("").display()));
        let mut launch = Launch::new(Role::Check(words[0].clone()), format);
        launch.refuses_root = true;
        let ran = run_alone(
            &mut Resumable::new(processes, None),
            &launch,
            Config::new(0).epoch.0 - BEFORE_RUNS.0,
            |_, _, _| false,
        )?;
        ran.map_err(|said| {
            format!("the data folder of app {} cannot be made{}", server.name(), quoted(&excerpt_of_text(&said)))
        })?;
        fs::rename(scratch.join("data"), made).map_err(at(made))
    };
    if !cache::is_intact(&entry) {
        cache::publish(&entry, make)?;
    }
    Ok(Some(entry))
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
) -> Result<(), String> {
    for server in servers {
        let (app, name, began) = (server.app(), server.name(), clock::now());
        let limit = (app.starts_within.map_or(STARTS_WITHIN, duration), "`starts_within`");
        context.apps.borrow_mut().add(&app, ours, false);
        loop {
            if !context.apps.borrow_mut().supervise()?.is_empty() || clock::since(began) > limit.0 {
                let said = supervisor.programs.last_output(|role| *role == Role::App(format!("{name}/0")));
                return Err(format!(
                    "the server of app {name} does not start; check its `config`{}",
                    quoted(&excerpt_of_text(&said))
                ));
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
                return Err(format!("the {key} has failed; correct its statements{}", quoted(&ran.excerpt)));
            }
        }
    }
    Ok(())
}
