//! The commands of the servers that an app can name.

use std::path::{Path, PathBuf};

use tribunal_language::live::{App, Server};
use tribunal_process::TEMPORARY;

/// Commands are words between spaces, in which `{data}` is the data folder and `{host}` the server's name.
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
            "initdb --no-sync --auth=trust --username=postgres --encoding=UTF8 --locale=C --wal-segsize=1 -D {data}",
        ),
        arguments: "-D {data} --listen_addresses=0.0.0.0 --port=5432 --unix_socket_directories= --wal_level=logical --jit=off --max_files_per_process=200",
        ready: "pg_isready -q -h {host} -p 5432 -U postgres",
        set_up: None,
        init: Some(r#"psql -Xq -h "$0" -p 5432 -U postgres -d postgres -v ON_ERROR_STOP=1 -f "$1" -c CHECKPOINT"#),
        url: "postgresql://postgres@{host}:5432/postgres",
        variables: "DATABASE_URL={url} PGHOST={host} PGPORT=5432 PGUSER=postgres PGDATABASE=postgres",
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
        url: "mysql://root@{host}:3306/app",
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
        url: "redis://{host}:6379",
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
        url: "http://{host}:8081",
        variables: "SCHEMA_REGISTRY_URL={url}",
    },
];

/// The server of an app, as it is installed on this computer.
pub struct InstalledServer {
    recipe: &'static Recipe,
    program: PathBuf,
    app: App,
}

impl InstalledServer {
    /// `None` for an app that has a command.
    ///
    /// # Errors
    /// If the server or the file of `init` is missing.
    pub fn of(app: &App) -> Result<Option<InstalledServer>, String> {
        let Some(recipe) = RECIPES.iter().find(|recipe| Some(recipe.server) == app.server) else { return Ok(None) };
        let (name, Recipe { program, package, .. }) = (&app.name, recipe);
        let found = if recipe.server == Server::Registry { std::env::current_exe().ok() } else { find(program) };
        let program = found.ok_or_else(|| {
            format!(
                "app {name} needs `{program}`, which is not in PATH; on Debian and Ubuntu: apt-get install {package}"
            )
        })?;
        if let Some(file) = app.init.as_ref().filter(|file| !Path::new(file).is_file()) {
            return Err(format!(
                "the `init` of app {name} names {file}, which is no file; give a path from the working folder"
            ));
        }
        Ok(Some(InstalledServer { recipe, program, app: app.clone() }))
    }

    pub fn program(&self) -> &Path {
        &self.program
    }

    /// The name of its host, and of its data folder in the temporary folder.
    pub fn name(&self) -> &str {
        &self.app.name
    }

    fn words(&self, text: &str, name: &str) -> Vec<String> {
        let fill = |word: &str| {
            word.replace("{url}", self.recipe.url)
                .replace("{host}", name)
                .replace("{data}", &format!("{TEMPORARY}/{name}"))
        };
        text.split(' ').map(fill).collect()
    }

    /// The command that fills the folder with this name in the temporary folder.
    pub fn format_command(&self, folder: &str) -> Option<Vec<String>> {
        Some(self.words(self.recipe.format?, folder))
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
        app.command =
            [vec![self.program.display().to_string()], self.words(self.recipe.arguments, self.name())].concat();
        for (name, value) in self.app.config.iter().flatten().filter_map(|setting| setting.split_once('=')) {
            let (name, value) = (name.trim(), value.trim());
            match self.recipe.server {
                Server::Redis => app.command.extend([format!("--{name}"), value.to_owned()]),
                _ => app.command.push(format!("--{name}={value}")),
            }
        }
        app.ready.get_or_insert_with(|| self.words(self.recipe.ready, self.name()));
        app.expire_sessions = false;
        app
    }

    /// The commands to run once it is ready for the first time.
    pub fn init_commands(&self) -> impl Iterator<Item = Vec<String>> {
        let scripts = self.recipe.set_up.into_iter().chain(self.app.init.as_ref().and(self.recipe.init));
        scripts.map(|script| {
            ["sh", "-c", script, self.name()].into_iter().chain(self.app.init.as_deref()).map(str::to_owned).collect()
        })
    }

    /// The variables that tell programs where it is.
    pub fn variables(&self) -> Vec<(String, String)> {
        let (own, Recipe { port, variables, .. }) = (self.name().to_uppercase().replace('-', "_"), self.recipe);
        let all =
            self.words(&format!("{own}_HOST={{host}} {own}_PORT={port} {own}_URL={{url}} {variables}"), self.name());
        all.iter()
            .filter_map(|one| one.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }
}

/// Looks in PATH, and then where Debian has servers. Of its versions of PostgreSQL the newest counts.
fn find(program: &str) -> Option<PathBuf> {
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let complete = versions.filter(|entry| entry.path().join("bin").join(program).is_file());
    let newest = complete.max_by_key(|entry| entry.file_name().to_string_lossy().parse::<u32>().ok());
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders =
        std::env::split_paths(&path).chain(newest.map(|entry| entry.path().join("bin"))).chain(["/usr/sbin".into()]);
    folders.map(|folder| folder.join(program)).find(|file| file.is_file())
}
