//! Runs the commands of a container. They were written for the files of an image, and run on this computer. So they get a restricted
//! shell, in which only the clients of the container's server exist.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::time::Duration;

use serde_json::{Value, json};
use tribunal_hosts::{at, find_program};
use tribunal_language::internal::ImageKind;

use super::Engine;
use super::container::{Container, Kind, State, identifier, texts, variables};
use super::databases::installed;
use crate::commands::{FIXED, Prints, run};

const ENDS_WITHIN: Duration = Duration::from_secs(300);
/// The exit code of a shell for a command that it has not found.
pub(super) const NOT_FOUND: i32 = 127;
/// Programs that only filter their input or wait.
const HELPERS: [&str; 3] = ["grep", "sleep", "tr"];
const MYSQL_CLIENTS: &str = r#"mariadb() { command mariadb --no-defaults "$@"; }; mysql() { mariadb "$@"; }
mariadb-admin() { command mariadb-admin --no-defaults "$@"; }; mysqladmin() { mariadb-admin "$@"; }; healthcheck.sh() { mariadb-admin ping; }"#;
const REDIS_CLIENTS: &str =
    r#"redis-cli() { command redis-cli -p "$REDIS_PORT" "$@"; }; valkey-cli() { redis-cli "$@"; }"#;

pub(super) struct Exec {
    pub(super) id: String,
    container: Rc<Container>,
    asked: Value,
    code: Cell<Option<i32>>,
}

pub(super) struct Ran {
    pub(super) code: i32,
    pub(super) output: Vec<u8>,
    pub(super) messages: String,
}

impl Ran {
    pub(super) fn with(code: i32, messages: String) -> Ran {
        Ran { code, output: Vec::new(), messages }
    }
}

impl Exec {
    pub(super) fn new(number: usize, container: Rc<Container>, asked: Value) -> Exec {
        Exec { id: identifier(&number), container, asked, code: Cell::new(None) }
    }

    pub(super) fn describe(&self) -> Value {
        json!({ "ID": self.id, "ContainerID": self.container.id, "ExitCode": self.code.get(), "Running": self.code.get().is_none() })
    }
}

impl Engine {
    /// Returns its standard output and its standard error.
    pub(super) async fn execute(&self, command: &Exec) -> [Vec<u8>; 2] {
        let (container, words) = (&*command.container, texts(&command.asked["Cmd"]));
        let script = match &words[..] {
            [shell, flag, script] if shell.ends_with("sh") && flag.starts_with('-') && flag.ends_with('c') => {
                script.clone()
            }
            _ => shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default(),
        };
        let ran = match () {
            () if command.asked["AttachStdin"] == true => Err("its standard input is not passed on".to_owned()),
            () if let Some(port) = probed_port(&script) => {
                let listens = container.state() == State::Running && container.ports.borrow().contains_key(&port);
                Ok(Ran::with(i32::from(!listens), String::new()))
            }
            () if let [cat, file] = &words[..]
                && cat == "cat"
                && let Some(output) = container.files_at(Path::new(file)).remove(Path::new(file)) =>
            {
                Ok(Ran { code: 0, output, messages: String::new() })
            }
            () if container.has_brokers() => self.run_kafka_tool(&shlex::split(&script).unwrap_or_default()).await,
            () => {
                async {
                    self.run_script(
                        container,
                        &self.for_this_computer(container, &script)?,
                        &[],
                        &variables(&command.asked),
                    )
                    .await
                }
                .await
            }
        };
        let ran = ran.unwrap_or_else(|why| Ran::with(NOT_FOUND, why));
        if ran.code == NOT_FOUND {
            let why = ran.messages.lines().last().unwrap_or_default();
            self.note(format!(
                "a command in the container of {} was not run, and has exit code {NOT_FOUND}: {why}",
                container.image()
            ));
        }
        command.code.set(Some(ran.code));
        [ran.output, ran.messages.into_bytes()]
    }

    /// The text with the path of each of the container's files replaced by that of a copy.
    pub(super) fn with_real_files(&self, container: &Container, text: &str) -> Result<String, String> {
        let is_separator = |one: char| one.is_whitespace() || "\"';<=".contains(one);
        let parts = text.split_inclusive(is_separator).map(|part| {
            let word = part.trim_end_matches(is_separator);
            let file = word.starts_with('/').then(|| container.files_at(Path::new(word)).remove(Path::new(word)));
            let Some(bytes) = file.flatten() else { return Ok(part.to_owned()) };
            let copy = self.make(&format!("{}-{:.12}", container.folder, identifier(&word)), |file| {
                fs::write(file, bytes).map_err(at(file))
            })?;
            Ok(part.replacen(word, &copy, 1))
        });
        parts.collect()
    }

    /// A user's script, restricted, with the real files and ports. The image's port may be that of another server of this computer.
    pub(super) fn for_this_computer(&self, container: &Container, script: &str) -> Result<String, String> {
        let mut script = self.with_real_files(container, script)?;
        for (own, local) in container.ports.borrow().iter() {
            for before in ["-p ", "-p", "-P ", "-P", "port ", "port=", "localhost:", "127.0.0.1:"] {
                script = script.replace(&format!("{before}{own}"), &format!("{before}{local}"));
            }
        }
        // A restricted shell refuses paths of programs, and every redirection to a file.
        let script =
            script.replace("> /dev/null", ">/dev/null").replace("&>/dev/null", ">&2").replace(">/dev/null", ">&2");
        Ok(format!("set -r\n{}", script.replace("/usr/local/bin/", "").replace("/usr/bin/", "")))
    }

    pub(super) async fn run_script(
        &self,
        container: &Container,
        script: &str,
        arguments: &[String],
        more: &BTreeMap<String, String>,
    ) -> Result<Ran, String> {
        let (clients, functions) = match container.kind {
            Kind::Known(ImageKind::MariaDb | ImageKind::MySql) => ("mariadb mariadb-admin", MYSQL_CLIENTS),
            Kind::Known(ImageKind::Postgres) => ("createdb createuser dropdb pg_isready psql", ""),
            Kind::Known(ImageKind::Redis) => ("redis-cli", REDIS_CLIENTS),
            _ => ("", ""),
        };
        let server = if let Kind::Known(kind) = container.kind { installed(container, kind).ok() } else { None };
        let beside = |name| {
            Some(fs::canonicalize(server.as_ref()?.program()).ok()?.with_file_name(name)).filter(|file| file.is_file())
        };
        let programs = self.make(&format!("{}-bin", container.folder), |folder| {
            let mut known = clients
                .split_whitespace()
                .chain(HELPERS)
                .filter_map(|name| Some((beside(name).or_else(|| find_program(name))?, folder.join(name))));
            if folder.exists() {
                return Ok(());
            }
            fs::create_dir(folder)
                .and_then(|()| known.try_for_each(|(program, link)| std::os::unix::fs::symlink(program, link)))
                .map_err(at(folder))
        })?;
        // A script may go on after a command that does not exist. Descriptor 9 is its standard error, whatever it redirects.
        let missing = format!(
            r#"exec 9>&2; trap 'exit {NOT_FOUND}' USR1; command_not_found_handle() {{ echo "the stand-in for Docker has no $1" >&9; kill -USR1 $$; }}"#
        );
        let mut shell = Command::new(find_program("bash").ok_or("the commands of a container need bash")?);
        let whole = format!("{functions}\n{missing}\n{script}\nexit");
        shell.args(["-c", &whole, "sh"]).args(arguments).stdin(Stdio::null());
        // The user's own variables may lead to another database.
        std::env::vars_os().for_each(|(name, _)| _ = shell.env_remove(name));
        shell
            .envs(variables(&container.config))
            .envs(self.client_variables(container))
            .envs(more)
            .env("PATH", programs)
            .env("TMPDIR", &self.folder.1);
        let ran = run(
            &format!("a command in the container of {}", container.image()),
            shell,
            Prints::Data,
            (ENDS_WITHIN, FIXED),
        )
        .await?;
        let code = if ran.excerpt.contains(": restricted") { NOT_FOUND } else { ran.status.code().unwrap_or(137) };
        Ok(Ran { code, output: ran.data, messages: ran.excerpt })
    }
}

/// The port of a script with which Testcontainers asks whether a server listens.
fn probed_port(script: &str) -> Option<u16> {
    let after = |mark: &str, radix| {
        let rest = script.split_once(mark)?.1.trim_start_matches(['\'', ':', '0', '*']);
        u16::from_str_radix(rest.split(|one: char| !one.is_digit(radix)).next()?, radix).ok()
    };
    let in_table = || after("grep -i ", 16).filter(|_| script.contains("/proc/net/tcp"));
    after("/dev/tcp/localhost/", 10).or_else(|| after("nc -vz -w 1 localhost ", 10)).or_else(in_table)
}
