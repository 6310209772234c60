//! Installs a library and its driver into the cache.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

use tribunal_host::lock;
use tribunal_language::internal::{Client, Library};

use super::pipe::Pipe;
use super::protocol::Hello;
use crate::cache;
use crate::real::at;

/// A driver that is known to start.
#[derive(Clone, Debug)]
pub(crate) struct Installed {
    pub(super) command: Vec<String>,
    pub(crate) hello: Hello,
}

/// Installs a driver if the cache lacks it, and asks it once what it supports.
pub(crate) fn installed(client: &Client) -> Result<Installed, String> {
    static KNOWN: Mutex<BTreeMap<Client, Result<Installed, String>>> = Mutex::new(BTreeMap::new());
    let first_use = || {
        let command = match client {
            Client::Library(library, version) => install(*library, version).map_err(|why| format!("{client} {why}"))?,
            Client::Command(command) => shlex::split(command).expect("the parser has checked it"),
            Client::Own => unreachable!("it has no driver"),
        };
        let scratch = crate::process::scratch()?;
        let hello = Pipe::spawn(&command, &scratch.0.path().join("driver.log")).and_then(|mut pipe| pipe.hello());
        Ok(Installed { hello: hello.map_err(|why| format!("the driver `{client}` {why}"))?, command })
    };
    lock(&KNOWN).entry(client.clone()).or_insert_with(first_use).clone()
}

macro_rules! sources {
    ($folder:literal: $($name:literal),*) => { &[$(($name, include_str!(concat!("../../drivers/", $folder, "/", $name)))),*] };
}

/// Returns the command of the driver.
fn install(library: Library, version: &str) -> Result<Vec<String>, String> {
    use Library::*;
    let (toolchain, sources): (_, &[(&str, &str)]) = match library {
        Aiokafka => ("Python 3.10 or later with pip", sources!("python": "aiokafka_driver.py", "protocol.py")),
        Librdkafka => ("Python 3.10 or later with pip", sources!("python": "librdkafka_driver.py", "protocol.py")),
        FranzGo => ("Go", sources!("go": "franz-go/main.go", "protocol/protocol.go")),
        Sarama => ("Go", sources!("go": "sarama/main.go", "sarama/reader.go", "protocol/protocol.go")),
        Java => ("JDK 17 or later and Maven", sources!("java": "Driver.java")),
        Kafkajs => ("Node.js 18 or later with npm", sources!("kafkajs": "driver.js")),
    };
    let missing =
        |program: &str, error| format!("needs {toolchain}, but {program} cannot be run ({error}): install it");
    let jdk = |tool: &str| {
        let home = std::env::var_os("JAVA_HOME").and_then(|home| std::path::absolute(home).ok());
        home.map_or(tool.to_owned(), |home| home.join("bin").join(tool).display().to_string())
    };
    let runtime = match library {
        Aiokafka | Librdkafka => Some("python3".to_owned()),
        FranzGo | Sarama => None,
        Java => Some(jdk("java")),
        Kafkajs => Some("node".to_owned()),
    };
    // Wheels and class files depend on the version of their runtime.
    let probe =
        |program: &String| Command::new(program).arg("--version").output().map_err(|error| missing(program, error));
    let key =
        tribunal_sim::stable_hash(&(sources, runtime.as_ref().map(probe).transpose()?.map(|output| output.stdout)));
    let (name, cache) = (library.name(), cache::folder()?);
    let folder = cache.join(format!("client-{name}-{version}-{key:016x}"));
    if !folder.exists() {
        eprintln!("installing {name} {version} into {}", tribunal_language::text::one_line(folder.display()));
        fs::create_dir_all(&cache).map_err(at(&cache))?;
        cache::publish(&folder, |_, part| {
            for (path, text) in sources.iter().map(|(name, text)| (part.join(name), text)) {
                fs::create_dir_all(path.parent().unwrap_or(part))
                    .and_then(|()| fs::write(&path, text))
                    .map_err(at(&path))?;
            }
            steps(library, version, part, &jdk("javac"))?.into_iter().try_for_each(|step| {
                let program = step.get_program().display().to_string();
                let ran = cache::run(step).map_err(|error| missing(&program, error))?;
                ran.map_err(|why| format!("cannot be installed: check the version, the network and {toolchain}{why}"))
            })
        })?;
    }
    let folder = folder.display();
    let arguments = match library {
        Aiokafka | Kafkajs | Librdkafka => vec![format!("{folder}/{}", sources[0].0)],
        FranzGo | Sarama => vec![format!("{folder}/driver")],
        Java => ["-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", &format!("{folder}:{folder}/*"), "Driver"]
            .map(String::from)
            .into(),
    };
    Ok(runtime.into_iter().chain(arguments).collect())
}

/// The commands that add the library to a folder with the driver's sources.
fn steps(library: Library, version: &str, folder: &Path, javac: &str) -> Result<Vec<Command>, String> {
    let step = |program: &str, arguments: &str| {
        let mut command = Command::new(program);
        command.args(arguments.split(' ')).current_dir(folder).env("GOWORK", "off");
        command
    };
    let pip = |package| {
        step("python3", &format!("-m pip --disable-pip-version-check install --target . {package}=={version}"))
    };
    let go = |module| {
        let build = format!("build -mod=mod -buildvcs=false -o driver ./{}", library.name());
        vec![
            step("go", "mod init driver"),
            step("go", &format!("get github.com/{module}@v{version}")),
            step("go", &build),
        ]
    };
    Ok(match library {
        Library::Aiokafka => vec![pip("aiokafka[lz4,snappy,zstd]")],
        Library::FranzGo => go("twmb/franz-go"),
        Library::Java => {
            let artifacts =
                [["org.apache.kafka", "kafka-clients", version], ["com.google.code.gson", "gson", "2.13.2"]];
            vec![cache::maven(&artifacts, folder, folder)?, step(javac, "-cp * Driver.java")]
        }
        Library::Kafkajs => {
            vec![step("npm", &format!("install --prefix . --ignore-scripts --no-audit kafkajs@{version}"))]
        }
        Library::Librdkafka => vec![pip("confluent-kafka")],
        Library::Sarama => go("IBM/sarama"),
    })
}
