//! The commands of the servers that an app can name.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tribunal_contract::SortedMap;
use tribunal_language::{App, Server};
use tribunal_process::TEMPORARY;

use crate::{Accounts, find_program, image_defaults};

/// Commands are words between spaces, in which `{data}` is the data folder, `{host}` the server's name, and `{superuser}` the first role of PostgreSQL.
struct Recipe {
    server: Server,
    /// The server's program, and the Debian package that has it.
    program: &'static str,
    package: &'static str,
    port: u16,
    /// Fills an empty data folder. The result is cached.
    format: Option<&'static str>,
    arguments: &'static str,
    ready: &'static str,
    /// Shell scripts that run once, with `$0` for the host: one in any case, and one with the user's file as `$1`.
    set_up: Option<&'static str>,
    init: Option<&'static str>,
    /// The usual values of `{user}` and `{database}`.
    login: [&'static str; 2],
    url: &'static str,
    /// The variables that its clients read, with `{url}` too.
    variables: &'static str,
}

const RECIPES: [Recipe; 4] = [
    Recipe {
        server: Server::Postgres,
        program: "postgres",
        package: "postgresql",
        port: 5432,
        format: Some(
            "initdb --no-sync --auth=trust --username={superuser} --encoding=UTF8 --locale=C --wal-segsize=1 -D {data}",
        ),
        arguments: "-D {data} --listen_addresses=0.0.0.0 --port=5432 --unix_socket_directories= --wal_level=logical --jit=off --max_files_per_process=200",
        ready: "pg_isready -q -h {host} -p 5432 -U {superuser}",
        set_up: None,
        init: Some(r#"psql -Xq -h "$0" -p 5432 -U postgres -d postgres -v ON_ERROR_STOP=1 -f "$1" -c CHECKPOINT"#),
        login: ["postgres"; 2],
        url: "postgresql://{user}@{host}:5432/{database}",
        variables: "DATABASE_URL={url} PGHOST={host} PGPORT=5432 PGUSER={user} PGDATABASE={database}",
    },
    Recipe {
        server: Server::MariaDb,
        program: "mariadbd",
        package: "mariadb-server",
        port: 3306,
        format: Some(
            "mariadb-install-db --no-defaults --datadir={data} --auth-root-authentication-method=normal --skip-test-db --skip-name-resolve --innodb-log-file-size=8M --innodb-use-native-aio=0",
        ),
        arguments: "--no-defaults --datadir={data} --socket={data}/socket --port=3306 --bind-address=0.0.0.0 --skip-name-resolve --character-set-server=utf8mb4 --innodb-log-file-size=8M --innodb-use-native-aio=0",
        ready: "mariadb-admin --no-defaults --silent -h localhost --protocol=socket -S {data}/socket -u root ping",
        set_up: Some(
            r#"mariadb --no-defaults -h localhost --protocol=socket -S "$TMPDIR/$0/socket" -u root -e "CREATE DATABASE app; CREATE USER root@'%'; GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION""#,
        ),
        init: Some(r#"mariadb --no-defaults -h "$0" -u root app <"$1""#),
        login: ["root", "app"],
        url: "mysql://{user}@{host}:3306/{database}",
        variables: "DATABASE_URL={url} MYSQL_HOST={host} MYSQL_TCP_PORT=3306",
    },
    Recipe {
        server: Server::Redis,
        program: "redis-server",
        package: "redis-server",
        port: 6379,
        format: None,
        arguments: "--dir {data} --bind 0.0.0.0 --protected-mode no",
        ready: "redis-cli -e -h {host} dbsize",
        set_up: None,
        // redis-cli succeeds whatever the commands on its standard input return.
        init: Some(r#"! redis-cli --no-raw -h "$0" <"$1" | grep '^(error)' && redis-cli -e -h "$0" save"#),
        login: [""; 2],
        url: "redis://{login}{host}:6379",
        variables: "REDIS_URL={url}",
    },
    Recipe {
        server: Server::Registry,
        program: "tribunal",
        package: "tribunal",
        port: 8081,
        format: None,
        arguments: "registry --bootstrap ${KAFKA_BOOTSTRAP_SERVERS} --listen 0.0.0.0:8081 --advertised {host}:8081 --allow-remote --run-folder {data}",
        ready: "test -e {data}/ready",
        set_up: None,
        init: None,
        login: [""; 2],
        url: "http://{host}:8081",
        variables: "SCHEMA_REGISTRY_URL={url}",
    },
];

/// What this computer lacks to run an app that is a server.
#[derive(Debug, thiserror::Error)]
pub enum MissingServer {
    /// The server is not installed.
    #[error("app {app} needs `{program}`, which is not in PATH; on Debian and Ubuntu: apt-get install {package}")]
    Program {
        /// The name of the app.
        app: String,
        /// The name or path of the executable.
        program: &'static str,
        /// The name of its package.
        package: &'static str,
    },
    /// A file with its first statements does not exist.
    #[error("the `init` of app {app} names {path}, which is no file; give a path from the working folder")]
    InitFile {
        /// The name of the app.
        app: String,
        /// The path of the file or folder.
        path: String,
    },
}

/// The server of an app, as it is installed on this computer.
#[derive(Clone)]
pub struct InstalledServer {
    recipe: &'static Recipe,
    program: PathBuf,
    app: App,
}

impl InstalledServer {
    /// Finds the installed server for an app. `None` for an app that has a command.
    pub fn of(app: &App) -> Result<Option<InstalledServer>, MissingServer> {
        let Some(recipe) = RECIPES.iter().find(|recipe| Some(recipe.server) == app.server) else { return Ok(None) };
        let found =
            if recipe.server == Server::Registry { std::env::current_exe().ok() } else { find_program(recipe.program) };
        let Some(program) = found else {
            return Err(MissingServer::Program {
                app: app.name.clone(),
                program: recipe.program,
                package: recipe.package,
            });
        };
        let mut init_files = app.init.iter().chain(app.init_scripts.iter().flatten());
        if let Some(file) = init_files.find(|file| !Path::new(file).is_file()) {
            return Err(MissingServer::InitFile { app: app.name.clone(), path: file.clone() });
        }
        Ok(Some(InstalledServer { recipe, program, app: app.clone() }))
    }

    /// The path of the server's executable.
    pub fn program(&self) -> &Path {
        &self.program
    }

    /// The product, and the version that its program reports.
    pub fn description(&self) -> String {
        let product = match self.recipe.server {
            Server::MariaDb => "MariaDB",
            Server::Postgres => "PostgreSQL",
            Server::Redis => "Redis",
            _ => return "Tribunal's schema registry".to_owned(),
        };
        let version = self.version();
        let lacks_locale = self.recipe.server == Server::Postgres && self.release() < image_defaults::HAS_ICU;
        let sorting = image_defaults::collation(&self.app).filter(|_| lacks_locale && self.locale().is_none());
        let sorting = sorting.map(|name| format!(", which sorts text by its bytes and not as {name} does"));
        format!(
            "the installed {product} {}{}",
            version.as_deref().unwrap_or("of unknown version"),
            sorting.unwrap_or_default()
        )
    }

    fn version(&self) -> Option<String> {
        static KNOWN: Mutex<SortedMap<PathBuf, Option<String>>> = Mutex::new(SortedMap::new());
        let ask = || {
            let printed = std::process::Command::new(&self.program).arg("--version").output().ok()?.stdout;
            let printed = String::from_utf8_lossy(&printed);
            printed
                .split([' ', '=', '-', '\n'])
                .find(|word| word.starts_with(|one: char| one.is_ascii_digit()))
                .map(str::to_owned)
        };
        tribunal_host::lock(&KNOWN).entry(self.program.clone()).or_insert_with(ask).clone()
    }

    fn release(&self) -> u32 {
        self.version().and_then(|version| version.split('.').next()?.parse().ok()).unwrap_or(0)
    }

    /// The TCP port at which the server listens on its host.
    pub fn port(&self) -> u16 {
        self.recipe.port
    }

    /// The name of its host, and of its data folder in the temporary folder.
    pub fn name(&self) -> &str {
        &self.app.name
    }

    fn words(&self, text: &str, name: &str) -> Vec<String> {
        let (user, database) = self.login().unwrap_or(self.recipe.login.map(String::from).into());
        // In the URL of Redis, a password without a user makes redis-cli log in as a user with an empty name.
        let login = self.password().map(|own| format!("default:{}@", utf8_percent_encode(&own, NON_ALPHANUMERIC)));
        let [superuser, _] = self.first_login();
        let fill = |word: &str| {
            word.replace("{url}", self.recipe.url)
                .replace("{login}", login.as_deref().unwrap_or_default())
                .replace("{user}", &user)
                .replace("{superuser}", &superuser)
                .replace("{database}", &database)
                .replace("{host}", name)
                .replace("{data}", &format!("{TEMPORARY}/{name}"))
        };
        text.split(' ').map(fill).collect()
    }

    /// The image's locale, if the data folder has it.
    fn locale(&self) -> Option<String> {
        image_defaults::locale_to_make(&self.app).filter(|_| self.recipe.server == Server::Postgres)
    }

    /// The command that fills the folder with this name in the temporary folder.
    pub fn format_command(&self, folder: &str) -> Option<Vec<String>> {
        let mut words = self.words(self.recipe.format?, folder);
        match self.app.image.as_ref().map(|_| self.recipe.server) {
            Some(Server::MariaDb) => words = image_defaults::with_time_zones(words),
            Some(Server::Postgres) => {
                let uses_icu = self.locale().is_none() && self.release() >= image_defaults::HAS_ICU;
                words.extend(image_defaults::for_initdb(&self.app, uses_icu));
                if let Some(name) = self.locale() {
                    words = image_defaults::with_locale(&name, folder, words);
                }
            }
            _ => {}
        }
        Some(words)
    }

    /// The files to write into a new data folder, each with its text.
    pub fn files(&self) -> &'static [(&'static str, &'static str)] {
        match self.recipe.server {
            Server::Postgres => {
                &[("pg_hba.conf", "local all all trust\nhost all all all trust\nhost replication all all trust\n")]
            }
            _ => &[],
        }
    }

    /// The app with the server's commands.
    pub fn app(&self) -> App {
        let mut app = self.app.clone();
        app.command = [
            vec![self.program.display().to_string()],
            self.words(self.recipe.arguments, self.name()),
            image_defaults::arguments(&self.app),
        ]
        .concat();
        for (name, value) in self.app.config.iter().flatten().filter_map(|setting| setting.split_once('=')) {
            let (name, value) = (name.trim(), value.trim());
            match self.recipe.server {
                Server::Redis => app.command.extend([format!("--{name}"), value.to_owned()]),
                _ => app.command.push(format!("--{name}={value}")),
            }
        }
        app.ready.get_or_insert_with(|| self.with_password(self.words(self.recipe.ready, self.name())));
        let locales = self.locale().map(|_| format!("{TEMPORARY}/{}/{}", self.name(), image_defaults::LOCALES));
        app.env.extend(locales.map(|folder| ("LOCPATH".to_owned(), folder)));
        app.expire_sessions = false;
        app
    }

    /// The password that `config` gives to Redis.
    fn password(&self) -> Option<String> {
        let mut settings = self.app.config.iter().flatten().rev();
        settings
            .find_map(|setting| tribunal_reports::secrets::redis_password(setting))
            .map(crate::secrets::with_secrets)
    }

    /// Lets `redis-cli` log in.
    fn with_password(&self, command: Vec<String>) -> Vec<String> {
        let login = self.password().map(|password| ["env".to_owned(), format!("REDISCLI_AUTH={password}")]);
        login.into_iter().flatten().chain(command).collect()
    }

    /// The commands to run once it is ready for the first time.
    pub fn init_commands(&self) -> impl Iterator<Item = Vec<String>> {
        let shell = |script: &str, argument: Option<&String>| {
            Vec::from_iter(["sh", "-c", script, self.name()].map(String::from).into_iter().chain(argument.cloned()))
        };
        let mut all = Vec::from_iter(self.recipe.set_up.map(|script| shell(script, self.app.init.as_ref())));
        let Some((accounts, (user, database))) = self.accounts().zip(self.login()) else {
            let init = self.app.init.as_ref().and(self.recipe.init);
            all.extend(init.map(|script| self.with_password(shell(script, self.app.init.as_ref()))));
            return all.into_iter();
        };
        let (client, statements) = match self.recipe.server {
            Server::MariaDb => (
                r#"mariadb --no-defaults -h "$0" -u "$2" "$3""#,
                format!("GRANT ALL ON *.* TO {user}@'%' IDENTIFIED VIA mysql_native_password WITH GRANT OPTION;")
                    + &accounts.mysql_statements(&["%"]),
            ),
            _ => (
                r#"psql -Xq -h "$0" -U "$2" -d "$3" -v ON_ERROR_STOP=1 -f - -c CHECKPOINT"#,
                accounts.postgres_statements(),
            ),
        };

        all.push(
            [shell(&format!(r#"printf %s "$1" | {client}"#), Some(&statements)), self.first_login().into()].concat(),
        );
        for file in self.app.init_scripts.iter().flatten().chain(&self.app.init) {
            let script = match file.rsplit('.').next() {
                Some("gz") => format!(r#"gzip -t "$1" && gzip -dc "$1" | {client}"#),
                Some("sh") => r#"MYSQL_HOST=$0 PGHOST=$0 POSTGRES_USER=$2 POSTGRES_DB=$3 bash -e "$1""#.to_owned(),
                _ => format!(r#"{client} <"$1""#),
            };
            all.push([shell(&script, Some(file)), vec![user.clone(), database.clone()]].concat());
        }
        all.into_iter()
    }

    /// `None` for a server without an image.
    fn accounts(&self) -> Option<Accounts<'_>> {
        Some(Accounts { image: self.app.image.as_deref()?, variables: &self.app.env })
    }

    /// The user and the database that a new data folder has.
    fn first_login(&self) -> [String; 2] {
        let [user, database] = self.recipe.login.map(String::from);
        match self.accounts().filter(|_| self.recipe.server == Server::Postgres) {
            Some(accounts) => [crate::secrets::with_secrets(&accounts.postgres_superuser()), database],
            None => [user, database],
        }
    }

    /// For a server with an image: a user that needs no password, and the image's database.
    fn login(&self) -> Option<(String, String)> {
        let accounts = self.accounts()?;
        let [user, _, database] = accounts.of_postgres();
        match self.recipe.server {
            Server::MariaDb => Some(("tribunal".to_owned(), accounts.of_mysql("DATABASE").unwrap_or("app".to_owned()))),
            Server::Postgres => Some((user, database)),
            _ => None,
        }
    }

    /// The variables that tell programs where it is.
    pub fn variables(&self) -> Vec<(String, String)> {
        let (own, Recipe { port, variables, .. }) = (self.name().to_uppercase().replace('-', "_"), self.recipe);
        let all =
            self.words(&format!("{own}_HOST={{host}} {own}_PORT={port} {own}_URL={{url}} {variables}"), self.name());
        all.iter()
            .filter_map(|one| one.split_once('='))
            .chain(self.password().as_deref().map(|password| ("REDISCLI_AUTH", password)))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }
}
