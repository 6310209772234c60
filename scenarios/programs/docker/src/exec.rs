//! Runs the commands of a container. They were written for an image, and run on this computer. So they get a shell in which only the
//! clients of the container's server and some common programs exist.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;
use std::time::Duration;

use tribunal_hosts::{FileError, Launch, at, clock, find_program};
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
    /// Runs a client's command, and keeps its exit code. Returns its standard output and its standard error.
    pub(crate) async fn execute(&self, command: &Exec) -> [Vec<u8>; 2] {
        let ran = self.try_execute(command).await.unwrap_or_else(|why| Ran::with(NOT_FOUND, why.to_string()));
        self.note_missing(&command.container, ran.code, &ran.messages);
        command.code.set(Some(ran.code));
        [ran.output, ran.messages.into_bytes()]
    }

    /// Runs a client's command in a shell. The stand-in itself answers a probe of a port, and `cat` where containers have no own
    /// file system.
    async fn try_execute(&self, command: &Exec) -> Result<Ran, ContainerError> {
        if command.asked["AttachStdin"] == true {
            return Err(ProcessError::WantsInput.into());
        }
        let container = &*command.container;
        let words = texts(&command.asked["Cmd"]);
        let (text, arguments) = as_script(&words);
        if let Some(port) = probed_port(&text) {
            let listens = container.state() == State::Running && container.ports.borrow().contains_key(&port);
            return Ok(Ran::with(if listens { 0 } else { 1 }, String::new()));
        }
        if let [program, file] = &words[..]
            && program == "cat"
            && !files::are_private()
            && let Some(output) = self.file_at(container, Path::new(file))
        {
            return Ok(Ran { code: 0, output, messages: String::new() });
        }
        let variables = variables(&command.asked);
        let folder = command.asked["WorkingDir"].as_str().filter(|given| !given.is_empty());
        let script = Script { arguments, folder, ..self.of_user(container, &text, &variables)? };
        self.run_script(container, script).await
    }

    /// Tells the user of a command that has ended because the stand-in lacks one of its programs.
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

    /// Prepares a bash that runs a script with only the container's programs and variables.
    fn shell(&self, container: &Container, script: &Script<'_>) -> Result<Launch, ContainerError> {
        let programs_folder = self.link_programs(container)?;
        let functions = client_functions(container.image_kind());
        let whole_script = format!("{CALL_TOOL}\n{functions}\n{}\n{}\nexit", prelude(), script.text);
        let mut shell = Command::new(find_program("bash").ok_or(ProcessError::NoBash)?);
        shell.args(["-c", &whole_script, "sh"]).args(&script.arguments);

        // The user's own variables may lead to another database.
        for (name, _) in std::env::vars_os() {
            shell.env_remove(name);
        }
        shell.envs(self.variables_with_addresses(container));
        shell.envs(self.client_variables(container)).envs(script.variables);
        let has_own_tmp = script.is_inside && files::are_private();
        let temporary = if has_own_tmp { "/tmp" } else { &self.folder.1 };
        shell.env("PATH", programs_folder).env("HOME", "/home").env("TMPDIR", temporary);

        let mut launch = Engine::launch(container, shell);
        launch.keeps_input = true;
        if script.is_inside {
            self.confine(container, &mut launch, script.folder);
        }
        Ok(launch)
    }

    /// Makes a folder with links to the programs that a container's commands may run, unless it exists. Returns its path.
    fn link_programs(&self, container: &Container) -> Result<String, FilesError> {
        let programs = allowed_programs(container);
        self.make(&format!("{}-bin", container.folder), 0, move |folder| -> Result<(), FileError> {
            if folder.exists() {
                return Ok(());
            }
            fs::create_dir(folder).map_err(at(folder))?;
            for (name, program) in programs {
                std::os::unix::fs::symlink(program, folder.join(name)).map_err(at(folder))?;
            }
            Ok(())
        })
    }

    /// A container's variables, with addresses in place of the names of containers.
    fn variables_with_addresses(&self, container: &Container) -> Vec<(String, String)> {
        let mut all = Vec::new();
        for (name, value) in variables(&container.config) {
            // The name may show that the value is a host, as in `PGHOST=db`.
            let assignment = self.with_addresses(&format!("{name}={value}"));
            all.extend(assignment.split_once('=').map(|(_, value)| (name, value.to_owned())));
        }
        all
    }

    /// Runs a script to its end, and meanwhile performs its calls of Kafka's tools.
    pub(crate) async fn run_script(&self, container: &Container, script: Script<'_>) -> Result<Ran, ContainerError> {
        let mut shell = Engine::run(self.shell(container, &script)?)?;
        let began = clock::now();
        let mut output = Vec::new();
        let mut messages = Vec::new();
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

    /// The container's own command as a script with its arguments. If the command runs a file of the container, the script is
    /// that file's text.
    pub(crate) fn script_of(&self, container: &Container) -> (String, Vec<String>) {
        let words = command_words(container);
        if let Some(position) = words.iter().position(|word| !is_shell(word))
            && words[position].starts_with('/')
            && let Some(text) = self.file_at(container, Path::new(&words[position]))
        {
            return (String::from_utf8_lossy(&text).into_owned(), words[position + 1..].to_vec());
        }
        as_script(&words)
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

/// The names of the clients that an image has for its server, separated by spaces.
fn client_programs(image: Option<ImageKind>) -> &'static str {
    match image {
        Some(ImageKind::MariaDb | ImageKind::MySql) => "mariadb mariadb-admin mariadb-dump",
        Some(ImageKind::Postgres) => {
            "createdb createuser dropdb dropuser pg_dump pg_dumpall pg_isready pg_restore psql"
        }
        Some(ImageKind::Redis) => "redis-cli",
        _ => "",
    }
}

/// The shell functions that stand for an image's clients, or that lead the installed ones to the container's server.
fn client_functions(image: Option<ImageKind>) -> String {
    match image {
        Some(ImageKind::Kafka | ImageKind::Redpanda) => kafka_tools::functions(),
        Some(ImageKind::MariaDb | ImageKind::MySql) => MYSQL_CLIENTS.to_owned(),
        Some(ImageKind::Redis) => REDIS_CLIENTS.to_owned(),
        _ => String::new(),
    }
}

/// The programs that a container's commands may run and that this computer has, each with its path.
fn allowed_programs(container: &Container) -> Vec<(&'static str, PathBuf)> {
    let server = container.image_kind().and_then(|kind| installed(container, kind).ok());
    let server_path = server.and_then(|server| fs::canonicalize(server.program()).ok());
    let find = |name: &str| {
        // The clients beside the server have its version.
        let beside_server = server_path.iter().map(|server| server.with_file_name(name));
        let of_system = ["/usr/bin", "/bin"].map(|folder| Path::new(folder).join(name));
        beside_server.chain(of_system).find(|file| file.is_file()).or_else(|| find_program(name))
    };
    let file_tools = if files::are_private() { OF_FILES } else { "" };
    let names =
        [client_programs(container.image_kind()), FILTERS, file_tools].into_iter().flat_map(str::split_whitespace);
    names.filter_map(|name| Some((name, find(name)?))).collect()
}

/// The start of every script. It ends the script at a command that does not exist, after which a shell would go on. It also replaces
/// `kill`, which would reach the processes of this computer, and other shells, which would lack these functions.
fn prelude() -> String {
    format!(
        r#"exec 8<&0 9>&2 </dev/null; trap 'exit {NOT_FOUND}' USR1
command_not_found_handle() {{ echo "the stand-in for Docker has no $1" >&9; builtin kill -USR1 $$; }}
kill() {{ command_not_found_handle kill; }}; chown() {{ :; }}; env() {{ printenv "$@"; }}; sh() {{ bash "$@"; }}
bash() ( while [[ $1 == -* ]]; do [[ $1 != *e* ]] || set -e; [[ $1 != *c ]] || {{ text=$2; shift 2; shift; eval "$text"; exit; }}; shift; done; . "$@" )"#
    )
}

/// The entry point and the command of a container, without the launcher of an official image.
fn command_words(container: &Container) -> Vec<String> {
    let words_of = |key: &str| match container.config[key].as_str() {
        Some(word) => vec![word.to_owned()],
        None => texts(&container.config[key]),
    };
    let words = words_of("Entrypoint").into_iter().chain(words_of("Cmd"));
    words.skip_while(|word| word.is_empty() || word.ends_with("docker-entrypoint.sh")).collect()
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
