//! The containers that become an installed server, with the user, the password, the database and the init scripts of their image.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::path::Path;

use tribunal_hosts::excerpt::headline;
use tribunal_hosts::{Accounts, InstalledServer, at};
use tribunal_language::internal::ImageKind;
use tribunal_language::live::{App, Server};
use tribunal_process::TEMPORARY;

use super::Engine;
use super::container::{Container, Kind, texts, variables};
use crate::commands::command;
use crate::run::servers::write_data_folder;

const INIT_SCRIPTS: &str = "/docker-entrypoint-initdb.d";

/// The server for a container.
pub(super) fn installed(container: &Container, kind: ImageKind) -> Result<InstalledServer, String> {
    let mut app = App::default();
    (app.name, app.server) = (container.folder.clone(), kind.server());
    InstalledServer::of(&app)
        .map_err(|why| why.replace(&format!("app {}", app.name), "it"))?
        .ok_or_else(|| "it has no server".to_owned())
}

impl Engine {
    /// The variables with which the server's own clients reach it, as they do inside the image.
    pub(super) fn client_variables(&self, container: &Container) -> Vec<(&'static str, String)> {
        let data = format!("{}/{}", self.folder.1, container.folder);
        let port = container
            .kind
            .port()
            .and_then(|own| container.ports.borrow().get(&own).copied())
            .unwrap_or_default()
            .to_string();
        match container.kind {
            Kind::Known(ImageKind::MariaDb | ImageKind::MySql) => vec![
                ("MYSQL_HOST", "localhost".to_owned()),
                ("MYSQL_TCP_PORT", port),
                ("MYSQL_UNIX_PORT", data + "/socket"),
            ],
            Kind::Known(ImageKind::Postgres) => {
                let [user, password, database] = Accounts(&variables(&container.config)).of_postgres();
                vec![
                    ("PGHOST", data),
                    ("PGPASSWORD", password),
                    ("PGPORT", port),
                    ("PGUSER", user.clone()),
                    ("POSTGRES_DB", database),
                    ("POSTGRES_USER", user),
                ]
            }
            Kind::Known(ImageKind::Redis) => vec![("REDIS_PORT", port)],
            _ => Vec::new(),
        }
    }

    /// Returns the server's name and version.
    pub(super) async fn start_server(
        &self,
        container: &Container,
        kind: ImageKind,
        is_first: bool,
    ) -> Result<String, String> {
        let (server, data) = (installed(container, kind)?, format!("{}/{}", self.folder.1, container.folder));
        if is_first {
            let mut wanted = container.wanted_ports();
            wanted.retain(|own, _| !container.has_brokers() || *own == kind.port());
            let port = wanted.values().find_map(|fixed| *fixed).map_or_else(|| self.free_port(), Ok)?;
            container.ports.borrow_mut().extend(wanted.into_keys().map(|own| (own, port)));
            self.make(&container.folder, |folder| {
                write_data_folder(&server, folder).and_then(|()| write_access_rules(container, folder))
            })?;
        }
        let port = container.ports.borrow()[&kind.port()];
        let mut words = Vec::from_iter(server.app().command.iter().map(|word| word.replace(TEMPORARY, &self.folder.1)));
        let (address, ready) = match kind.server() {
            Some(Server::MariaDb) => {
                (format!("--port={port} --bind-address=127.0.0.1"), "mariadb-admin --silent ping".to_owned())
            }
            Some(Server::Postgres) => {
                words.push(format!("--unix_socket_directories={data}"));
                (format!("--port={port} --listen_addresses=127.0.0.1"), "pg_isready -q -U postgres".to_owned())
            }
            Some(Server::Redis) => {
                (format!("--port {port} --bind 127.0.0.1"), "[[ $(redis-cli ping) =~ PONG|NOAUTH ]]".to_owned())
            }
            _ => {
                words.truncate(1);
                let listen = format!("registry --bootstrap ${{KAFKA_BOOTSTRAP_SERVERS}} --listen 127.0.0.1:{port}");
                (listen, format!(": </dev/tcp/127.0.0.1/{port}"))
            }
        };
        self.add_settings(container, kind, &mut words)?;
        words.extend(address.split(' ').map(str::to_owned));
        self.launch(container, command(&words, &BTreeMap::new(), &self.environment), kind != ImageKind::Registry)?;
        self.await_ready(container, &ready).await?;
        if is_first {
            self.initialise(container, kind).await?;
        }
        Ok(server.description())
    }

    /// Adds the container's arguments and files of settings to the server's command.
    fn add_settings(&self, container: &Container, kind: ImageKind, words: &mut Vec<String>) -> Result<(), String> {
        let mut given = texts(&container.config["Cmd"]);
        let is_program = |word: &String| {
            ["mariadbd", "mysqld", "postgres", "redis-server", "valkey-server"].iter().any(|name| word.ends_with(name))
        };
        given.drain(..given.iter().take(1).filter(|word| is_program(word)).count());
        let mut given =
            given.iter().map(|word| self.with_real_files(container, word)).collect::<Result<Vec<_>, _>>()?;
        match kind {
            ImageKind::Registry => return Ok(()),
            ImageKind::MariaDb | ImageKind::MySql => {
                let files = container.files_at(Path::new("/etc/mysql/conf.d")).into_values();
                let of_files = files.flat_map(|file| server_options(&String::from_utf8_lossy(&file)));
                // MariaDB lacks some of MySQL's options, and then only warns.
                given = of_files.chain(given).map(|option| option.replacen("--", "--loose-", 1)).collect();
            }
            ImageKind::Redis => {
                words.splice(1..1, given.drain(..given.iter().take(1).filter(|word| word.starts_with('/')).count()));
                given.extend(
                    container.variable(&["REDIS_ARGS"]).and_then(|all| shlex::split(&all)).into_iter().flatten(),
                );
            }
            _ => {}
        }
        if let Some(first) = given.first().filter(|first| !first.starts_with('-')) {
            return Err(format!("its command `{first}` is not run; map the image to a command with [[image]]"));
        }
        words.append(&mut given);
        Ok(())
    }

    async fn initialise(&self, container: &Container, kind: ImageKind) -> Result<(), String> {
        let variables = variables(&container.config);
        let (statements, set_up, of_file) = match kind.server() {
            Some(Server::MariaDb) => (
                Accounts(&variables).mysql_statements(&["127.0.0.1", "localhost"]),
                r#"mariadb -u root -e "$1""#,
                r#"MYSQL_PWD=${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD} mariadb -u root ${MARIADB_DATABASE:-$MYSQL_DATABASE} <"$1""#,
            ),
            Some(Server::Postgres) => (
                Accounts(&variables).postgres_statements(),
                r#"psql -Xq -U postgres -d postgres -v ON_ERROR_STOP=1 <<<"$1""#,
                r#"psql -Xq -d "$POSTGRES_DB" -v ON_ERROR_STOP=1 -f "$1""#,
            ),
            _ => return Ok(()),
        };
        let mut steps = vec![("creating its user and database".to_owned(), set_up.to_owned(), statements)];
        for (number, (path, mut bytes)) in container.files_at(Path::new(INIT_SCRIPTS)).into_iter().enumerate() {
            let name = path.display().to_string();
            if name.ends_with(".sql.gz") {
                flate2::read::GzDecoder::new(&*std::mem::take(&mut bytes))
                    .read_to_end(&mut bytes)
                    .map_err(at(&path))?;
            }
            if name.ends_with(".sh") {
                steps.push((name, self.for_this_computer(container, &String::from_utf8_lossy(&bytes))?, String::new()));
            } else if name.trim_end_matches(".gz").ends_with(".sql") {
                let file = self.make(&format!("{}-init-{number}.sql", container.folder), |file| {
                    fs::write(file, bytes).map_err(at(file))
                })?;
                steps.push((name, of_file.to_owned(), file));
            } else {
                self.note(format!("{name} is not run, because it is no .sql, .sql.gz or .sh file"));
            }
        }
        for (name, script, argument) in steps {
            let ran = self.run_script(container, &script, &[argument], &BTreeMap::new()).await?;
            container.print(&String::from_utf8_lossy(&ran.output));
            if ran.code != 0 {
                return Err(format!("{name} has failed: {}", headline(&ran.messages).unwrap_or_default()));
            }
        }
        Ok(())
    }
}

fn write_access_rules(container: &Container, data: &Path) -> Result<(), String> {
    if container.kind != Kind::Known(ImageKind::Postgres) {
        return Ok(());
    }
    let has_password = container.variable(&["POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"]).is_some();
    let method = container.variable(&["POSTGRES_HOST_AUTH_METHOD"]).or(has_password.then(|| "md5".to_owned()));
    let method = method.ok_or("it needs POSTGRES_PASSWORD or POSTGRES_HOST_AUTH_METHOD, as the image does")?;
    fs::write(data.join("pg_hba.conf"), format!("local all all trust\nhost all,replication all all {method}\n"))
        .map_err(at(data))
}

/// The server's options in a file of MySQL's settings, apart from those that name the image's user and paths.
fn server_options(file: &str) -> Vec<String> {
    let mut is_of_server = false;
    let lines = file.lines().map(str::trim).filter(|line| {
        is_of_server =
            if line.starts_with('[') { ["[mariadb]", "[mysqld]", "[server]"].contains(line) } else { is_of_server };
        is_of_server && line.starts_with(char::is_alphabetic) && !line.contains('/') && !line.starts_with("user")
    });
    lines
        .map(|line| {
            format!(
                "--{}",
                Vec::from_iter(line.splitn(2, '=').map(|part| part.trim().trim_matches(['"', '\'']))).join("=")
            )
        })
        .collect()
}
