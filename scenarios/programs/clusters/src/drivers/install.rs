//! Installs a library and its driver into the cache.
//!
//! Version managers such as pyenv, asdf and mise choose a toolchain by the current folder. So every tool is started in the
//! folder in which the driver will run, and is told by a flag where to install.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

use tribunal_contract::SortedMap;
use tribunal_host::lock;
use tribunal_hosts::at;
use tribunal_hosts::cache::{self, Maven, ToolError};
use tribunal_hosts::excerpt::quoted;
use tribunal_language::{Client, Library};

use super::pipe::Pipe;
use super::protocol::Hello;
use super::python::{self, Installation};
use super::{DriverError, InstallError};

/// A driver that is known to start.
#[derive(Clone, Debug)]
pub(crate) struct Installed {
    pub(super) command: Vec<String>,
    pub(crate) hello: Hello,
    is_built_in: bool,
}

/// The beginnings of the names of variables that configure the runtime of a built-in driver.
const RUNTIME_VARIABLES: [&str; 7] =
    ["GODEBUG", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "LD_", "NODE_OPTIONS", "PYTHON", "TMPDIR"];

impl Installed {
    /// The command in a simulated run. Each variable moves addresses, from which libraries seed their random numbers. So a
    /// built-in driver gets only those of its runtime, and its runs repeat in another shell.
    pub(super) fn simulated_command(&self) -> Command {
        let mut command = Command::new(&self.command[0]);
        command.args(&self.command[1..]);
        if self.is_built_in {
            for (name, _) in std::env::vars_os() {
                if !RUNTIME_VARIABLES.iter().any(|start| name.as_encoded_bytes().starts_with(start.as_bytes())) {
                    command.env_remove(name);
                }
            }
            // The path of the cache need not be ASCII.
            command.env("LC_ALL", "C.UTF-8");
        }
        command
    }
}

/// Installs a client's driver if need be, and asks it what it supports. A process does that once for each client, even if it fails.
pub(crate) fn installed(client: &Client) -> Result<Installed, DriverError> {
    static KNOWN: Mutex<SortedMap<Client, Result<Installed, DriverError>>> = Mutex::new(SortedMap::new());
    lock(&KNOWN).entry(client.clone()).or_insert_with(|| install_and_greet(client)).clone()
}

/// Installs a client's driver, and starts it once to read its hello.
fn install_and_greet(client: &Client) -> Result<Installed, DriverError> {
    let command = driver_command(client)
        .map_err(|error| DriverError::NotInstalled { client: client.clone(), error: error.into() })?;
    let scratch = tribunal_hosts::process::scratch().map_err(|error| DriverError::Scratch(error.into()))?;
    let greeted = Pipe::spawn(&command, &scratch.0.path().join("driver.log")).and_then(|mut pipe| pipe.hello());
    let mut hello =
        greeted.map_err(|problem| DriverError::FirstStart { client: client.clone(), problem: problem.into() })?;
    if let Client::Local(library, path) = client {
        hello.library = format!("{} from {path}", library.name());
    }
    Ok(Installed { hello, command, is_built_in: !matches!(client, Client::Command(_)) })
}

/// The words that start a client's driver. A built-in driver is installed first.
fn driver_command(client: &Client) -> Result<Vec<String>, InstallError> {
    match client {
        Client::Library(library, version) => install(*library, version, None),
        Client::Local(library, path) => {
            let build = fs::canonicalize(path).map_err(InstallError::UnreadableBuild)?;
            install(*library, library.default_version(), Some(&build))
        }
        Client::Command(command) => Ok(shlex::split(command).expect("the parser has checked it")),
        Client::Own => unreachable!("it has no driver"),
    }
}

macro_rules! sources {
    ($folder:literal: $($name:literal),*) => { &[$(($name, include_str!(concat!("../../drivers/", $folder, "/", $name)))),*] };
}

/// The files of a driver, its main file first.
fn sources(library: Library) -> &'static [(&'static str, &'static str)] {
    match library {
        Library::Aiokafka => sources!("python": "aiokafka_driver.py", "protocol.py", "constraints.txt"),
        Library::FranzGo => sources!("go": "franz-go/main.go", "protocol/protocol.go", "go.sum"),
        Library::Java => sources!("java": "Driver.java", "ShareDriver.java"),
        Library::Kafkajs => sources!("kafkajs": "driver.js"),
        Library::Librdkafka => sources!("python": "librdkafka_driver.py", "protocol.py", "constraints.txt"),
        Library::Sarama => sources!("go": "sarama/main.go", "sarama/reader.go", "protocol/protocol.go", "go.sum"),
    }
}

/// A hash of the files of the user's build, without those that an installation writes there.
fn fingerprint(path: &Path) -> u64 {
    let is_source = |name: &str| {
        !name.starts_with('.')
            && !name.ends_with(".egg-info")
            && !["__pycache__", "build", "node_modules", "target"].contains(&name)
    };
    let walk = walkdir::WalkDir::new(path).sort_by_file_name().into_iter();
    let sources = walk.filter_entry(|one| one.depth() == 0 || one.file_name().to_str().is_some_and(is_source));
    let files = sources.flatten().filter(|one| one.path().is_file());
    let hashes = files.map(|file| tribunal_sim::stable_hash(&(file.relative_path(), fs::read(file.path()).ok())));
    tribunal_sim::stable_hash(&Vec::from_iter(hashes))
}

/// Returns the command of the driver. A `local` build takes the place of the library in that version.
fn install(library: Library, version: &str, local: Option<&Path>) -> Result<Vec<String>, InstallError> {
    let (toolchain, sources, name) = (Toolchain::find(library)?, sources(library), library.name());
    // Wheels, class files and binaries depend on their runtime and machine, and machines may share a cache.
    let key = tribunal_sim::stable_hash(&(sources, &toolchain.version, std::env::consts::OS, std::env::consts::ARCH));
    let entry = |build: &str| cache::folder().map(|root| root.join(format!("client-{name}-{build}-{key:016x}")));
    let folder = match local {
        Some(path) => {
            cache::version_of(&entry(&format!("{:016x}", tribunal_sim::stable_hash(&path)))?, fingerprint(path))
        }
        None => entry(version)?,
    };
    if !cache::is_intact(&folder) {
        let again = if folder.exists() { " again, because its files have changed," } else { "" };
        let build = if local.is_some() { "from your build" } else { version };
        eprintln!("installing {name} {build}{again} into {}", tribunal_language::text::one_line(folder.display()));
        cache::publish(&folder, |scratch, part| {
            for (path, text) in sources.iter().map(|(name, text)| (part.join(name), text)) {
                fs::create_dir_all(path.parent().unwrap_or(part))
                    .and_then(|()| fs::write(&path, text))
                    .map_err(at(&path))?;
            }
            toolchain.add_library(version, local, scratch, part)
        })?;
    }
    let program = python::chosen_for(&folder)?.unwrap_or(toolchain.program);
    let folder = folder.display();
    let arguments = match library {
        Library::Aiokafka | Library::Kafkajs | Library::Librdkafka => vec![format!("{folder}/{}", sources[0].0)],
        Library::FranzGo | Library::Sarama => return Ok(vec![format!("{folder}/driver")]),
        Library::Java => {
            ["-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", &format!("{folder}:{folder}/*"), "Driver"]
                .map(String::from)
                .into()
        }
    };
    Ok([program].into_iter().chain(arguments).collect())
}

/// The tools of a library's language.
struct Toolchain {
    library: Library,
    /// The interpreter, or Go's compiler.
    program: String,
    /// What the interpreter says of its version. Empty for Go, whose binaries need no toolchain once they are built.
    version: String,
}

impl Toolchain {
    fn find(library: Library) -> Result<Toolchain, InstallError> {
        let (program, probe) = match library {
            Library::Aiokafka | Library::Librdkafka => ("python3".to_owned(), &["-c", python::PROBE][..]),
            Library::FranzGo | Library::Sarama => {
                return Ok(Toolchain { library, program: "go".to_owned(), version: String::new() });
            }
            Library::Java => (jdk("java"), &["-XshowSettings:properties", "--version"][..]),
            Library::Kafkajs => ("node".to_owned(), &["--print", "`${process.version}\\n${process.execPath}`"][..]),
        };
        let output = Command::new(&program).args(probe).output().map_err(|error| InstallError::ToolNotRun {
            library,
            program: program.clone(),
            error,
        })?;
        let said = String::from_utf8_lossy(&output.stdout);
        if !output.status.success() {
            let quote = quoted(&(said + String::from_utf8_lossy(&output.stderr)));
            return Err(InstallError::ToolTooOld { library, program, quote });
        }
        // A version manager's script in place of the interpreter would need the user's environment.
        let settings = String::from_utf8_lossy(&output.stderr);
        let java_home = settings.lines().find_map(|line| line.trim_start().strip_prefix("java.home = "));
        let (version, program) = match (said.trim_end().rsplit_once('\n'), java_home) {
            (_, Some(home)) => (&*said, format!("{home}/bin/java")),
            (Some((version, interpreter)), _) if library != Library::Java => (version, interpreter.to_owned()),
            _ => (&*said, program),
        };
        Ok(Toolchain { library, program, version: version.to_owned() })
    }

    /// Adds the library to a folder with the driver's sources. pip, npm and Go verify checksums by default.
    fn add_library(
        &self,
        version: &str,
        local: Option<&Path>,
        scratch: &Path,
        folder: &Path,
    ) -> Result<(), InstallError> {
        let name = package(self.library);
        let requirement = |extras: &str, sign: &str| {
            local.map_or(format!("{name}{extras}{sign}{version}"), |path| format!("{}{extras}", path.display()))
        };
        match self.library {
            Library::Aiokafka => self.pip(&requirement("[lz4,snappy,zstd]", "=="), local.is_some(), scratch, folder),
            Library::FranzGo | Library::Sarama => self.go(version, local, scratch, folder),
            Library::Java => {
                let artifacts = [["org.apache.kafka", name, version], ["com.google.code.gson", "gson", "2.15.0"]];
                let maven = Maven::new(&artifacts, scratch)?;
                self.run(maven.command(folder), scratch)?;
                maven.verify().map_err(InstallError::Unverified)?;
                local.iter().try_for_each(|build| replace_jar(&folder.join(format!("{name}-{version}.jar")), build))?;
                // The compiler on PATH may be newer than the `java` there.
                let compile = |files: &[&str]| {
                    let mut javac = Command::new(jdk("javac"));
                    javac
                        .args(["--release", "17", "-cp"])
                        .arg(folder.join("*"))
                        .args(files.iter().map(|file| folder.join(file)));
                    self.run(javac, scratch)
                };
                // The second file needs the share consumer of Kafka 4.1 or later.
                compile(&["Driver.java", "ShareDriver.java"]).or_else(|_| compile(&["Driver.java"]))
            }
            Library::Kafkajs => {
                let mut npm = Command::new("npm");
                npm.args(["install", "--ignore-scripts", "--no-audit", "--save-exact", "--prefix"]).arg(folder);
                npm.args(local.map(|_| "--install-links")).arg(requirement("", "@"));
                self.run(npm, scratch)
            }
            Library::Librdkafka => self.pip(&requirement("", "=="), local.is_some(), scratch, folder),
        }
    }

    fn pip(&self, requirement: &str, is_local: bool, scratch: &Path, folder: &Path) -> Result<(), InstallError> {
        // A build of confluent-kafka gets the machine's librdkafka, and so is not the release that the user has named.
        let may_build = self.library != Library::Librdkafka;
        let installation = Installation {
            library: self.library,
            package: package(self.library),
            requirement,
            may_build,
            scratch,
            folder,
        };
        if is_local {
            installation.add_source(&self.program)
        } else {
            installation.add_release(&self.program, &self.version)
        }
    }

    /// A module's version decides those of its dependencies.
    fn go(&self, version: &str, local: Option<&Path>, scratch: &Path, folder: &Path) -> Result<(), InstallError> {
        let (module, driver) = (package(self.library), format!("./{}", self.library.name()));
        let steps = [
            ("mod init", Some("driver".to_owned())),
            ("mod edit -replace", local.map(|path| format!("{module}={}", path.display()))),
            ("get", Some(format!("{module}@v{version}"))),
            ("build -mod=mod -buildvcs=false -o driver", Some(driver)),
        ];
        steps.into_iter().filter_map(|(words, last)| Some((words, last?))).try_for_each(|(words, last)| {
            let mut go = Command::new(&self.program);
            go.arg("-C").arg(folder).args(words.split(' ')).arg(last).env("GOWORK", "off");
            go.env_remove("GOOS").env_remove("GOARCH");
            self.run(go, scratch)
        })
    }

    fn run(&self, step: Command, scratch: &Path) -> Result<(), InstallError> {
        let (library, program) = (self.library, step.get_program().display().to_string());
        cache::run(step, scratch).map_err(|error| match error {
            ToolError::NotStarted(error) => InstallError::ToolNotRun { library, program, error },
            ToolError::Failed { quote } => InstallError::StepFailed { library, quote },
        })
    }
}

/// Puts a jar, the one in a folder such as `clients/build/libs`, or a folder's classes in the place of the released jar.
fn replace_jar(released: &Path, build: &Path) -> Result<(), InstallError> {
    // The driver's folder is first on its class path.
    if build.join("org").is_dir() {
        tribunal_hosts::files::copy_tree(build, &released.with_file_name("")).map_err(at(build))?;
        return Ok(());
    }
    let is_main = |name: &str| {
        name.starts_with("kafka-clients")
            && name.ends_with(".jar")
            && !["-javadoc", "-sources", "-test"].iter().any(|kind| name.contains(kind))
    };
    let within =
        fs::read_dir(build).into_iter().flatten().flatten().filter(|one| one.file_name().to_str().is_some_and(is_main));
    match &Vec::from_iter(within.map(|one| one.path()).chain(build.is_file().then(|| build.to_owned())))[..] {
        [jar] => Ok(fs::copy(jar, released).map(drop).map_err(at(jar))?),
        _ => Err(InstallError::NoJar),
    }
}

/// The name of a library in the registry of its language.
pub(crate) fn package(library: Library) -> &'static str {
    match library {
        Library::Aiokafka => "aiokafka",
        Library::FranzGo => "github.com/twmb/franz-go",
        Library::Java => "kafka-clients",
        Library::Kafkajs => "kafkajs",
        Library::Librdkafka => "confluent-kafka",
        Library::Sarama => "github.com/IBM/sarama",
    }
}

fn jdk(tool: &str) -> String {
    let home = std::env::var_os("JAVA_HOME").and_then(|home| std::path::absolute(home).ok());
    home.map_or(tool.to_owned(), |home| home.join("bin").join(tool).display().to_string())
}
