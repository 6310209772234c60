//! The containers that become an installed server, with the user, the password, the database and the init scripts of their image.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;

use tribunal_hosts::excerpt::headline;
use tribunal_hosts::{
    Accounts, DataFolderError, InstalledServer, at, certificates, command, is_logical, write_data_folder,
};
use tribunal_language::{ImageKind, Server};
use tribunal_process::TEMPORARY;
use tribunal_sim::stable_hash;

use crate::container::{Container, Kind, State, variables};
use crate::engine::Engine;
use crate::error::{ContainerError, DatabaseError, FilesError, PortError};
use crate::exec::Script;
use crate::installed::{data_in, data_name, installed};
use crate::lifecycle::STOPS_WITHIN;
use crate::started::NOT_FOUND;

const INIT_SCRIPTS: &str = "/docker-entrypoint-initdb.d";
const SERVERS: [&str; 5] = ["mariadbd", "mysqld", "postgres", "redis-server", "valkey-server"];
/// What a script has if it starts the server of an image for Kafka, or waits for the file that does.
const KAFKA_STARTS: [&str; 10] = [
    "! -f ",
    "docker/launch",
    "docker/run",
    "entrypoint",
    "redpanda start",
    "run.sh",
    "server-start",
    "start-kafka",
    "start.sh",
    "zkServer",
];

/// The folder in which PostgreSQL's clients find the server's socket by its mapped port.
fn socket_folder(container: &Container, mapped: &str) -> String {
    format!("{}-{mapped}", container.folder)
}

/// How a container's server starts.
struct ServerStart {
    /// Its command.
    words: Vec<String>,
    listens: SocketAddrV4,
    /// A script that succeeds once it serves.
    ready: String,
}

impl Engine {
    /// The variables with which the server's own clients reach it, as they do inside the image.
    pub(crate) fn client_variables(&self, container: &Container) -> Vec<(&'static str, String)> {
        let data = format!("{}/{}", self.folder.1, data_name(container));
        let port = container
            .kind()
            .port()
            .and_then(|own| container.ports.borrow().get(&own).copied())
            .unwrap_or_default()
            .to_string();
        match container.kind() {
            Kind::Known(ImageKind::MariaDb | ImageKind::MySql) => vec![
                ("MYSQL_HOST", "localhost".to_owned()),
                ("MYSQL_TCP_PORT", port),
                ("MYSQL_UNIX_PORT", data + "/socket"),
            ],
            Kind::Known(ImageKind::Postgres) => {
                let accounts = Accounts { image: container.image(), variables: &variables(&container.config) };
                let [user, password, database] = accounts.of_postgres();
                vec![
                    ("LANG", container.variable(&["LANG"]).unwrap_or_else(|| "en_US.utf8".to_owned())),
                    ("PGDATA", data),
                    ("PGHOST", format!("{}/{}", self.folder.1, socket_folder(container, &port))),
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

    /// Starts the installed server that stands for a container, waits until it serves, and initialises a new database. Returns the
    /// server's name and version.
    pub(crate) async fn start_server(
        &self,
        container: &Container,
        kind: ImageKind,
        is_first: bool,
    ) -> Result<String, ContainerError> {
        let server = installed(container, kind)?;
        let port = self.mapped_port(container, kind)?;
        let name = data_name(container);
        let is_new = is_first && self.databases.borrow_mut().insert(name.clone());
        if is_new {
            self.make_data(container, &server).inspect_err(|_| _ = self.databases.borrow_mut().remove(&name))?;
        }
        let ServerStart { words, listens, ready } = self.prepare_start(container, kind, &server, port)?;
        if kind == ImageKind::Registry {
            let registry = Engine::launch(container, command(&words, &BTreeMap::new(), &self.environment));
            container.started.replace(Some(Engine::run(registry)?));
        } else {
            self.launch_database(container, &words, &server)?;
        }
        if container.has_brokers() {
            container.ports.borrow_mut().insert(kind.port(), port);
        } else {
            self.connect_database(container, listens, port)?;
        }
        self.await_ready(container, &ready).await?;
        if !is_new {
            return Ok(server.description());
        }

        self.initialise(container, kind).await?;
        // The image starts its server again, which then has the settings that the scripts have changed.
        if kind == ImageKind::Postgres && !self.files_at(container, Path::new(INIT_SCRIPTS)).is_empty() {
            Engine::end_process(container, STOPS_WITHIN).await;
            container.close_ports().await;
            container.set_state(State::Created);
            self.launch_database(container, &words, &server)?;
            self.connect_database(container, listens, port)?;
            self.await_ready(container, &ready).await?;
        }
        Ok(server.description())
    }

    /// The port of `localhost` for a container's server: that of an earlier start, the one that its client insists on, or a free one.
    fn mapped_port(&self, container: &Container, kind: ImageKind) -> Result<u16, PortError> {
        let earlier = container.ports.borrow().get(&kind.port()).copied();
        let fixed = container.wanted_ports().get(&kind.port()).copied().flatten();
        earlier.or(fixed).map_or_else(|| self.free_port(), Ok)
    }

    /// Chooses where a container's server listens, and builds its command. Its clients reach it at the mapped `port`.
    fn prepare_start(
        &self,
        container: &Container,
        kind: ImageKind,
        server: &InstalledServer,
        port: u16,
    ) -> Result<ServerStart, FilesError> {
        let data = format!("{}/{}", self.folder.1, data_name(container));
        let mut words = Vec::from_iter(server.app().command.iter().map(|word| word.replace(TEMPORARY, &self.folder.1)));
        let listens = match kind {
            ImageKind::Registry => SocketAddrV4::new(Ipv4Addr::LOCALHOST, port),
            _ => self.listening_address(container, self.own_port(container, kind), port),
        };
        let (ip, own) = (listens.ip(), listens.port());
        let (address_options, ready) = match kind.server() {
            Some(Server::MariaDb) => {
                let files = ["ca", "cert", "key"].into_iter().filter(|_| kind == ImageKind::MySql);
                words.extend(files.map(|file| format!("--ssl-{file}={data}/{file}.pem")));
                (format!("--port={own} --bind-address={ip}"), "mariadb-admin --silent ping".to_owned())
            }
            Some(Server::Postgres) => {
                // That is the server's default. As an argument, it would override what an init script sets.
                words.retain(|word| !word.starts_with("--wal_level=") || is_logical(container.image()));
                words.push(format!("--unix_socket_directories={data}"));
                self.link_socket(container, own, port)?;
                (format!("--port={own} --listen_addresses={ip}"), "pg_isready -q -d postgres".to_owned())
            }
            Some(Server::Redis) => {
                // It has its data in the container's working folder.
                words.iter_mut().filter(|word| **word == data).for_each(|word| *word = ".".to_owned());
                (format!("--port {own} --bind {ip}"), "[[ $(redis-cli ping) =~ PONG|NOAUTH ]]".to_owned())
            }
            _ => {
                words.truncate(1);
                let given = container.variable(&["SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS"]).unwrap_or_default();
                let own = self.brokers_named(container, &given).own_port().map(|port| format!("127.0.0.1:{port}"));
                let listen = format!(
                    "registry --bootstrap {} --listen 127.0.0.1:{port}",
                    own.as_deref().unwrap_or("${KAFKA_BOOTSTRAP_SERVERS}")
                );
                (listen, format!(": </dev/tcp/127.0.0.1/{port}"))
            }
        };
        self.add_settings(container, kind, &mut words)?;
        words.extend(address_options.split(' ').map(str::to_owned));
        Ok(ServerStart { words, listens, ready })
    }

    /// The exposed port that the container's arguments or variables give to its database, or else that of the image.
    fn own_port(&self, container: &Container, kind: ImageKind) -> u16 {
        let mut given = self.server_arguments(container).unwrap_or_default();
        given.splice(..0, container.variable(&["PGPORT", "MYSQL_TCP_PORT"]).map(|port| format!("port={port}")));
        let given = given.join(" ").replace("port=", "port ");
        let named = ["port ", "-p ", "-P "].iter().filter_map(|before| given.rsplit_once(before)?.1.split(' ').next());
        let mut named = named.filter_map(|port| port.parse().ok());
        named.find(|port| container.wanted_ports().contains_key(port)).unwrap_or(kind.port())
    }

    /// PostgreSQL names its socket after its own port. Its clients get the mapped port, because at `localhost` the own one may be
    /// that of another server of this computer.
    fn link_socket(&self, container: &Container, own: u16, mapped: u16) -> Result<(), FilesError> {
        let socket = format!("../{}/.s.PGSQL.{own}", data_name(container));
        let made = self.make(&socket_folder(container, &mapped.to_string()), own.into(), move |folder| {
            let link = folder.join(format!(".s.PGSQL.{mapped}"));
            _ = fs::remove_file(&link);
            fs::create_dir_all(folder).and_then(|()| std::os::unix::fs::symlink(socket, link)).map_err(at(folder))
        });
        made.map(drop)
    }

    /// Writes the data folder of a new database, with the access rules or certificates of its image. As the image does, it refuses a
    /// container that says nothing of the superuser's password.
    fn make_data(&self, container: &Container, server: &InstalledServer) -> Result<(), ContainerError> {
        let (mut more, own) = (Vec::new(), variables(&container.config));
        match container.kind() {
            Kind::Known(ImageKind::Postgres) => more.push(("pg_hba.conf", access_rules(container)?.into_bytes())),
            Kind::Known(kind @ (ImageKind::MariaDb | ImageKind::MySql)) => {
                let is_of_root = |name: &String| name.contains("ROOT_PASSWORD") || name.contains("ALLOW_EMPTY");
                // Oracle's own image makes a password.
                if !own.iter().any(|(name, value)| is_of_root(name) && !value.is_empty())
                    && !container.image().contains("mysql-server")
                {
                    return Err(DatabaseError::NoMySqlPassword.into());
                }
                if kind == ImageKind::MySql {
                    more.extend(
                        ["ca.pem", "cert.pem", "key.pem"].into_iter().zip(certificates().map_err(DatabaseError::from)?),
                    );
                }
            }
            _ => {}
        }
        if let Some(mount) = container
            .mounts()
            .iter()
            .find(|mount| mount.source.contains('/') && data_in(&mount.source) == server.name())
        {
            self.note(format!(
                "the data of {} lasts as long as the run, and is not in the mounted folder {}",
                container.image(),
                mount.target.display()
            ));
        }
        let (key, server) = (stable_hash(&(container.image(), own)), server.clone());
        self.make(&data_name(container), key, move |folder| -> Result<(), DataFolderError> {
            write_data_folder(&server, folder)?;
            for (name, bytes) in more {
                fs::write(folder.join(name), bytes).map_err(at(folder))?;
            }
            Ok(())
        })?;
        Ok(())
    }

    /// The arguments that the container's command gives to its database. `None` if that command is more than a start of the server.
    fn server_arguments(&self, container: &Container) -> Option<Vec<String>> {
        let mut script = self.script_of(container).0;
        if container.config["Cmd"]
            .as_array()
            .into_iter()
            .chain(container.config["Entrypoint"].as_array())
            .flatten()
            .any(|word| word.as_str().is_some_and(|word| word.ends_with("sh")))
        {
            for (name, value) in variables(&container.config) {
                script = crate::network::replace_word(
                    &script.replace(&format!("${{{name}}}"), &value),
                    &format!("${name}"),
                    &value,
                );
            }
        }
        let is_launcher =
            |word: &String| word == "exec" || word.ends_with("entrypoint.sh") || word.ends_with("/run.sh");
        let mut words = Vec::from_iter(shlex::split(&script)?.into_iter().skip_while(is_launcher));
        let is_server = words.first().is_some_and(|first| SERVERS.iter().any(|name| first.ends_with(name)));
        words.drain(..usize::from(is_server));
        let is_simple = !words.iter().any(|word| ["&", "&&", ";", "|", "||"].contains(&word.as_str()));
        (is_simple
            && (is_server || words.first().is_none_or(|first| first.starts_with('-') || first.ends_with(".conf"))))
        .then_some(words)
    }

    /// Whether the container's command starts the server of its image.
    pub(crate) fn starts_server(&self, container: &Container, kind: ImageKind) -> bool {
        if kind.server().is_some_and(|server| server != Server::Registry) {
            return self.server_arguments(container).is_some();
        }
        let script = self.script_of(container).0;
        ["redpanda", "start", "-"].iter().any(|first| script.starts_with(first))
            || script.is_empty()
            || KAFKA_STARTS.iter().any(|start| script.contains(start))
    }

    /// Adds the container's arguments and files of settings to the server's command.
    fn add_settings(&self, container: &Container, kind: ImageKind, words: &mut Vec<String>) -> Result<(), FilesError> {
        let given = self.server_arguments(container).unwrap_or_default();
        let mut given =
            given.iter().map(|word| self.with_real_files(container, word)).collect::<Result<Vec<_>, _>>()?;
        match kind {
            ImageKind::Registry => return Ok(()),
            ImageKind::MariaDb | ImageKind::MySql => {
                let files = self.files_at(container, Path::new("/etc/mysql/conf.d")).into_values();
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
        words.append(&mut given);
        Ok(())
    }

    /// Does what a database's image does at its first start: it creates the user and the database, and runs the init scripts.
    async fn initialise(&self, container: &Container, kind: ImageKind) -> Result<(), ContainerError> {
        let variables = variables(&container.config);
        let accounts = Accounts { image: container.image(), variables: &variables };
        let (statements, set_up, of_file) = match kind.server() {
            Some(Server::MariaDb) => (
                accounts.mysql_statements(&["%", "localhost"]),
                r#"mariadb -u root -e "$1""#,
                r#"MYSQL_PWD=${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD} mariadb -u root ${MARIADB_DATABASE:-$MYSQL_DATABASE} <"$1""#,
            ),
            Some(Server::Postgres) => (
                accounts.postgres_statements(),
                r#"psql -Xq -d postgres -v ON_ERROR_STOP=1 <<<"$1""#,
                r#"psql -Xq -d "$POSTGRES_DB" -v ON_ERROR_STOP=1 -f "$1""#,
            ),
            _ => return Ok(()),
        };
        let none = BTreeMap::new();
        let as_superuser = BTreeMap::from([("PGUSER".to_owned(), accounts.postgres_superuser())]);
        let set_up = Script::own(set_up, &as_superuser);
        let mut steps = vec![("creating its user and database".to_owned(), set_up, statements)];
        for (number, (path, mut bytes)) in self.files_at(container, Path::new(INIT_SCRIPTS)).into_iter().enumerate() {
            let name = path.display().to_string();
            if name.ends_with(".sql.gz") {
                flate2::read::GzDecoder::new(&*std::mem::take(&mut bytes))
                    .read_to_end(&mut bytes)
                    .map_err(at(&path))
                    .map_err(FilesError::File)?;
            }
            if name.ends_with(".sh") {
                steps.push((name, self.of_user(container, &String::from_utf8_lossy(&bytes), &none)?, String::new()));
            } else if name.trim_end_matches(".gz").ends_with(".sql") {
                let file =
                    self.make(&format!("{}-init-{number}.sql", container.folder), stable_hash(&bytes), |file| {
                        fs::write(file, bytes).map_err(at(file))
                    })?;
                let mut script = Script::own(of_file, &none);
                script.is_inside = true;
                steps.push((name, script, file));
            } else {
                self.note(format!("{name} is not run, because it is no .sql, .sql.gz or .sh file"));
            }
        }
        for (name, mut script, argument) in steps {
            script.arguments.push(argument);
            let ran = self.run_script(container, script).await?;
            container.print(&String::from_utf8_lossy(&ran.output));
            if ran.code != 0 {
                let headline = headline(&ran.messages).unwrap_or_default().to_owned();
                if ran.code == NOT_FOUND {
                    return Err(DatabaseError::InitLacksProgram { step: name, headline }.into());
                }
                return Err(DatabaseError::InitFailed { step: name, headline }.into());
            }
        }
        Ok(())
    }
}

fn access_rules(container: &Container) -> Result<String, DatabaseError> {
    let has_password = container.variable(&["POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"]).is_some();
    let method = container.variable(&["POSTGRES_HOST_AUTH_METHOD"]).or(has_password.then(|| "md5".to_owned()));
    let method = method.ok_or(DatabaseError::NoPostgresPassword)?;
    Ok(format!("local all all trust\nhost all,replication all all {method}\n"))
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
