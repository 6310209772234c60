//! Runs the commands of a container. They were written for an image, and run on this computer. So they get a shell in which only the
//! clients of the container's server and some common programs exist.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::rc::Rc;
use std::time::Duration;

use tribunal_hosts::{Launch, at, clock, find_program};
use tribunal_language::ImageKind;
use tribunal_process::Output;

use crate::container::{Container, State, texts, variables};
use crate::engine::Engine;
use crate::error::{ContainerError, FilesError, ProcessError};
use crate::exec_request::Exec;
use crate::installed::installed;
use crate::network::replace_word;
use crate::started::{CALL_TOOL, NOT_FOUND, Started};
use crate::{files, kafka_tools};

const ENDS_WITHIN: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(5);
const SIMULATED_POLL: Duration = Duration::from_millis(50);
/// The most bytes that a command may print.
const MAX_OUTPUT: usize = 256 << 20;
/// Programs that only filter their input or wait, and those that need a private file system.
const FILTERS: &str = "grep sleep tr";
const OF_FILES: &str = "awk base64 basename cat chmod cp cut date dirname find gunzip gzip head ls md5sum mkdir mktemp mv printenv rm rmdir sed \
    seq sha256sum sort stat tail tar tee touch uniq wc zcat";
const MYSQL_CLIENTS: &str = r#"mariadb() { command mariadb --no-defaults "$@"; }; mysql() { mariadb "$@"; }
mariadb-dump() { command mariadb-dump --no-defaults "$@"; }; mysqldump() { mariadb-dump "$@"; }
mariadb-admin() { command mariadb-admin --no-defaults "$@"; }; mysqladmin() { mariadb-admin "$@"; }; healthcheck.sh() { mariadb-admin ping; }"#;
const REDIS_CLIENTS: &str =
    r#"redis-cli() { command redis-cli -p "${REDIS_PORT:-6379}" "$@"; }; valkey-cli() { redis-cli "$@"; }"#;
/// The folders in which images have their programs.
const OF_IMAGES: [&str; 6] =
    ["/opt/bitnami/kafka/bin/", "/opt/kafka/bin/", "/usr/local/bin/", "/usr/bin/", "/usr/sbin/", "/bin/"];

pub(crate) struct Script<'s> {
    text: String,
    pub(crate) arguments: Vec<String>,
    variables: &'s BTreeMap<String, String>,
    /// Whether it runs in the container's file system, and in which folder.
    pub(crate) is_inside: bool,
    folder: Option<&'s str>,
}

impl<'s> Script<'s> {
    /// A script of the stand-in itself.
    pub(crate) fn own(text: &str, variables: &'s BTreeMap<String, String>) -> Script<'s> {
        Script { text: text.to_owned(), arguments: Vec::new(), variables, is_inside: false, folder: None }
    }
}

pub(crate) struct Ran {
    pub(crate) code: i32,
    pub(crate) output: Vec<u8>,
    pub(crate) messages: String,
}

impl Ran {
    fn with(code: i32, messages: String) -> Ran {
        Ran { code, output: Vec::new(), messages }
    }
}

impl Engine {
    /// Returns its standard output and its standard error.
    pub(crate) async fn execute(&self, command: &Exec) -> [Vec<u8>; 2] {
        let (container, words) = (&*command.container, texts(&command.asked["Cmd"]));
        let (script, arguments) = as_script(&words);
        let ran = match () {
            () if command.asked["AttachStdin"] == true => Err(ProcessError::WantsInput.into()),
            () if let Some(port) = probed_port(&script) => {
                let listens = container.state() == State::Running && container.ports.borrow().contains_key(&port);
                Ok(Ran::with(i32::from(!listens), String::new()))
            }
            () if let [cat, file] = &words[..]
                && cat == "cat"
                && !files::are_private()
                && let Some(output) = self.files_at(container, Path::new(file)).remove(Path::new(file)) =>
            {
                Ok(Ran { code: 0, output, messages: String::new() })
            }
            () => {
                let (own, folder) =
                    (variables(&command.asked), command.asked["WorkingDir"].as_str().filter(|given| !given.is_empty()));
                async {
                    self.run_script(container, Script { arguments, folder, ..self.of_user(container, &script, &own)? })
                        .await
                }
                .await
            }
        };
        let ran = ran.unwrap_or_else(|why| Ran::with(NOT_FOUND, why.to_string()));
        self.note_missing(container, ran.code, &ran.messages);
        command.code.set(Some(ran.code));
        [ran.output, ran.messages.into_bytes()]
    }

    fn note_missing(&self, container: &Container, code: i32, messages: &str) {
        if code == NOT_FOUND {
            let why = messages.lines().last().unwrap_or_default();
            self.note(format!(
                "a command in the container of {} was not run, and has exit code {NOT_FOUND}: {why}",
                container.image()
            ));
        }
    }

    /// A user's script, with the real files and ports. The image's port may be that of another server of this computer.
    pub(crate) fn of_user<'s>(
        &self,
        container: &Container,
        script: &str,
        variables: &'s BTreeMap<String, String>,
    ) -> Result<Script<'s>, FilesError> {
        let mut script = self.with_addresses(&self.with_real_files(container, script)?);
        for (own, local) in container.ports.borrow().iter() {
            for before in ["-p ", "-p", "-P ", "-P", "port ", "port=", "localhost:", "127.0.0.1:"] {
                script = replace_word(&script, &format!("{before}{own}"), &format!("{before}{local}"));
            }
        }
        let is_separator = |one: char| one.is_whitespace() || "\"';&|(".contains(one);
        let without_folder = |word| OF_IMAGES.iter().find_map(|folder| str::strip_prefix(word, folder)).unwrap_or(word);
        script = script.split_inclusive(is_separator).map(without_folder).collect();
        if !files::are_private() {
            // A restricted shell refuses paths of programs, and every redirection to a file.
            script = format!(
                "set -r\n{}",
                script.replace("> /dev/null", ">/dev/null").replace("&>/dev/null", ">&2").replace(">/dev/null", ">&2")
            );
        }
        Ok(Script { is_inside: true, ..Script::own(&script, variables) })
    }

    fn shell(&self, container: &Container, script: &Script<'_>) -> Result<Launch, ContainerError> {
        let (clients, functions) = match container.image_kind() {
            Some(ImageKind::Kafka | ImageKind::Redpanda) => ("", kafka_tools::functions()),
            Some(ImageKind::MariaDb | ImageKind::MySql) => {
                ("mariadb mariadb-admin mariadb-dump", MYSQL_CLIENTS.to_owned())
            }
            Some(ImageKind::Postgres) => {
                ("createdb createuser dropdb dropuser pg_dump pg_dumpall pg_isready pg_restore psql", String::new())
            }
            Some(ImageKind::Redis) => ("redis-cli", REDIS_CLIENTS.to_owned()),
            _ => ("", String::new()),
        };
        let server = container.image_kind().and_then(|kind| installed(container, kind).ok());
        let beside = |name| {
            Some(fs::canonicalize(server.as_ref()?.program()).ok()?.with_file_name(name)).filter(|file| file.is_file())
        };
        let names = [clients, FILTERS, if files::are_private() { OF_FILES } else { "" }]
            .into_iter()
            .flat_map(str::split_whitespace);
        let of_system = |name| {
            ["/usr/bin", "/bin"].map(|folder| Path::new(folder).join(name)).into_iter().find(|file| file.is_file())
        };
        let known =
            Vec::from_iter(names.filter_map(|name| {
                Some((name, beside(name).or_else(|| of_system(name)).or_else(|| find_program(name))?))
            }));
        let programs = self.make(&format!("{}-bin", container.folder), 0, move |folder| {
            if folder.exists() {
                return Ok(());
            }
            let link = |(name, program)| std::os::unix::fs::symlink(program, folder.join(name));
            fs::create_dir(folder).and_then(|()| known.into_iter().try_for_each(link)).map_err(at(folder))
        })?;
        // A script may go on after a command that does not exist. `kill` would reach the processes of this computer, and another shell
        // would lack these functions.
        let prelude = format!(
            r#"exec 8<&0 9>&2 </dev/null; trap 'exit {NOT_FOUND}' USR1
command_not_found_handle() {{ echo "the stand-in for Docker has no $1" >&9; builtin kill -USR1 $$; }}
kill() {{ command_not_found_handle kill; }}; chown() {{ :; }}; env() {{ printenv "$@"; }}; sh() {{ bash "$@"; }}
bash() ( while [[ $1 == -* ]]; do [[ $1 != *e* ]] || set -e; [[ $1 != *c ]] || {{ text=$2; shift 2; shift; eval "$text"; exit; }}; shift; done; . "$@" )"#
        );
        let mut shell = Command::new(find_program("bash").ok_or(ProcessError::NoBash)?);
        shell
            .args(["-c", &format!("{CALL_TOOL}\n{functions}\n{prelude}\n{}\nexit", script.text), "sh"])
            .args(&script.arguments);
        // The user's own variables may lead to another database.
        std::env::vars_os().for_each(|(name, _)| _ = shell.env_remove(name));
        let with_addresses = |(name, value): (String, String)| {
            self.with_addresses(&format!("{name}={value}")).split_once('=').map(|(_, value)| (name, value.to_owned()))
        };
        shell
            .envs(variables(&container.config).into_iter().filter_map(with_addresses))
            .envs(self.client_variables(container))
            .envs(script.variables);
        let is_private = script.is_inside && files::are_private();
        shell
            .env("PATH", programs)
            .env("HOME", "/home")
            .env("TMPDIR", if is_private { "/tmp" } else { &self.folder.1 });
        let mut launch = Engine::launch(container, shell);
        launch.keeps_input = true;
        if script.is_inside {
            self.confine(container, &mut launch, script.folder);
        }
        Ok(launch)
    }

    pub(crate) async fn run_script(&self, container: &Container, script: Script<'_>) -> Result<Ran, ContainerError> {
        let (mut shell, began) = (Engine::run(self.shell(container, &script)?)?, clock::now());
        let [mut output, mut messages] = [Vec::new(), Vec::new()];
        while clock::since(began) < ENDS_WITHIN && output.len() + messages.len() < MAX_OUTPUT {
            let status = shell.process.status();
            output.extend(shell.take(Output::Standard));
            messages.extend(shell.take(Output::Error));
            if let Some(status) = status {
                let messages = String::from_utf8_lossy(&messages).into_owned();
                let code = if messages.contains(": restricted") { NOT_FOUND } else { status.code().unwrap_or(137) };
                return Ok(Ran { code, output, messages });
            }
            match (shell.take_call(), shell.process.simulated()) {
                (Some(words), _) => {
                    let (code, said) = self.run_kafka_tool(container, &words).await;
                    shell.reply(&said, code);
                }
                (None, Some(simulated)) => {
                    _ = clock::timeout(clock::interval(SIMULATED_POLL, began), simulated.exited()).await
                }
                (None, None) => clock::sleep(POLL).await,
            }
        }
        Err(ProcessError::Unfinished { limit: ENDS_WITHIN, most_mib: MAX_OUTPUT >> 20 }.into())
    }

    /// The container's own command, or the text of the file that this names.
    pub(crate) fn script_of(&self, container: &Container) -> (String, Vec<String>) {
        let words = [&container.config["Entrypoint"], &container.config["Cmd"]]
            .map(|given| given.as_str().map_or_else(|| texts(given), |one| vec![one.to_owned()]))
            .concat();
        let words = Vec::from_iter(
            words.into_iter().skip_while(|word| word.is_empty() || word.ends_with("docker-entrypoint.sh")),
        );
        let file = words.iter().position(|word| !is_shell(word));
        let text = file
            .filter(|at| words[*at].starts_with('/'))
            .and_then(|at| Some((at, self.files_at(container, words[at].as_ref()).remove(Path::new(&words[at]))?)));
        text.map_or_else(
            || as_script(&words),
            |(at, text)| (String::from_utf8_lossy(&text).into_owned(), words[at + 1..].to_vec()),
        )
    }

    /// Starts a command in place of the image's server. The container ends with it.
    pub(crate) fn start_script(&self, container: &Rc<Container>) -> Result<String, ContainerError> {
        let ((text, arguments), none) = (self.script_of(container), BTreeMap::new());
        let shell = self.shell(container, &Script { arguments, ..self.of_user(container, &text, &none)? })?;
        container.started.replace(Some(Engine::run(shell)?));
        _ = self.scripts.send(container.clone());
        Ok("a shell with its clients, for a command that starts no server".to_owned())
    }

    /// Runs the tools that a container's own command calls, until that ends.
    pub(crate) async fn attend(&self, container: Rc<Container>) -> Option<()> {
        let mut changed = clock::now();
        while container.is_running() {
            let call = container.started.borrow_mut().as_mut().and_then(Started::take_call);
            if let Some(words) = call {
                let (code, said) = self.run_kafka_tool(&container, &words).await;
                container.started.borrow_mut().as_mut()?.reply(&said, code);
                changed = clock::now();
            }
            clock::sleep(clock::interval(SIMULATED_POLL, changed)).await;
        }
        let State::Exited(code) = container.state() else { return None };
        self.note_missing(&container, code, &String::from_utf8_lossy(&container.log_from(0)));
        Some(())
    }
}

fn is_shell(program: &str) -> bool {
    ["ash", "bash", "dash", "sh"].contains(&program.rsplit('/').next().unwrap_or_default())
}

/// The words of a command as a script for a shell, and its arguments.
fn as_script(words: &[String]) -> (String, Vec<String>) {
    match words {
        [shell, flag, script, rest @ ..] if is_shell(shell) && flag.starts_with('-') && flag.ends_with('c') => (
            format!("{}{script}", if flag.contains('e') { "set -e; " } else { "" }),
            rest.iter().skip(1).cloned().collect(),
        ),
        _ => (shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default(), Vec::new()),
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
