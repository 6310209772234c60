//! What a client has asked for in a container, and what it is told about it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::Hash;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};

use serde_json::{Map, Value, json};
use tribunal_hosts::process::{Process, Watchdog};
use tribunal_language::internal::ImageKind;
use tribunal_process::Output;
use tribunal_sim::stable_hash;

/// The time of everything. It lies before every run, so that no client waits for a container to grow old.
pub(super) const CREATED: &str = "2020-01-01T00:00:00Z";
/// The most bytes that an archive may unpack to.
const MAX_FILES: u64 = 256 << 20;

#[derive(Clone, PartialEq)]
pub(super) enum Kind {
    Command(Vec<String>),
    Known(ImageKind),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Created,
    Running,
    Paused,
    Exited(i32),
}

pub(super) struct Started {
    pub(super) process: Process,
    /// In real time: the file with its output, and what ends it if Tribunal is killed.
    pub(super) real: Option<(File, Watchdog)>,
}

pub(super) struct Container {
    pub(super) id: String,
    pub(super) name: String,
    /// The name of its folder.
    pub(super) folder: String,
    /// The body of the request that has created it.
    pub(super) config: Value,
    pub(super) kind: Kind,
    pub(super) aliases: RefCell<Vec<String>>,
    /// The port of `localhost` for each of its own.
    pub(super) ports: RefCell<BTreeMap<u16, u16>>,
    pub(super) started: RefCell<Option<Started>>,
    pub(super) is_removed: Cell<bool>,
    state: Cell<State>,
    copied: RefCell<BTreeMap<PathBuf, Vec<u8>>>,
    log: RefCell<Vec<u8>>,
}

pub(super) fn identifier(of: &impl Hash) -> String {
    (0..4_u8).map(|part| format!("{:016x}", stable_hash(&(of, part)))).collect()
}

/// The strings of an array, or the keys of an object.
pub(super) fn texts(value: &Value) -> Vec<String> {
    let items = value.as_array().into_iter().flatten().filter_map(|one| Some(one.as_str()?.to_owned()));
    items.chain(value.as_object().into_iter().flat_map(|all| all.keys().cloned())).collect()
}

pub(super) fn variables(config: &Value) -> BTreeMap<String, String> {
    texts(&config["Env"])
        .iter()
        .filter_map(|one| one.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

fn port_in(text: &str) -> Option<u16> {
    text.split('/').next()?.parse().ok().filter(|port| *port > 0)
}

impl Kind {
    pub(super) fn port(&self) -> Option<u16> {
        if let Kind::Known(kind) = self { Some(kind.port()) } else { None }
    }
}

impl Container {
    pub(super) fn new(number: usize, name: Option<String>, config: Value, kind: Kind) -> Container {
        let (folder, (ports, started, is_removed, copied, log)) = (format!("container-{number}"), Default::default());
        let networks = config["NetworkingConfig"]["EndpointsConfig"].as_object().into_iter().flat_map(Map::values);
        let aliases =
            RefCell::new(networks.flat_map(|network| texts(&network["Aliases"])).chain(name.clone()).collect());
        let (id, name, state) = (identifier(&folder), name.unwrap_or(folder.clone()), State::Created.into());
        Container { id, name, folder, config, kind, aliases, ports, started, is_removed, state, copied, log }
    }

    pub(super) fn image(&self) -> &str {
        self.config["Image"].as_str().unwrap_or_default()
    }

    pub(super) fn has_brokers(&self) -> bool {
        matches!(self.kind, Kind::Known(ImageKind::Kafka | ImageKind::Redpanda))
    }

    /// The value of the first of these variables that is not empty.
    pub(super) fn variable(&self, names: &[&str]) -> Option<String> {
        names.iter().find_map(|name| variables(&self.config).remove(*name).filter(|value| !value.is_empty()))
    }

    /// Each of its ports, with the port of `localhost` that the client insists on.
    pub(super) fn wanted_ports(&self) -> BTreeMap<u16, Option<u16>> {
        let exposed =
            texts(&self.config["ExposedPorts"]).into_iter().filter_map(|name| port_in(&name)).chain(self.kind.port());
        let bound = self.config["HostConfig"]["PortBindings"].as_object().into_iter().flatten();
        let bound = bound.filter_map(|(name, to)| Some((port_in(name)?, to[0]["HostPort"].as_str().and_then(port_in))));
        exposed.map(|port| (port, None)).chain(bound).collect()
    }

    pub(super) fn set_state(&self, state: State) {
        self.state.set(state);
    }

    /// Its state follows its process.
    pub(super) fn state(&self) -> State {
        let mut started = self.started.borrow_mut();
        if let Some(Started { process, real }) = &mut *started {
            let (status, mut log) = (process.status(), self.log.borrow_mut());
            log.extend(
                process
                    .simulated()
                    .iter()
                    .flat_map(|own| [Output::Standard, Output::Error].map(|output| own.take_printed(output)))
                    .flatten(),
            );
            real.iter_mut().for_each(|(file, _)| _ = file.read_to_end(&mut log));
            if let Some(status) = status {
                self.state.set(State::Exited(status.code().unwrap_or(137)));
                *started = None;
            }
        }
        self.state.get()
    }

    pub(super) fn is_running(&self) -> bool {
        matches!(self.state(), State::Paused | State::Running)
    }

    pub(super) fn log_from(&self, position: usize) -> Vec<u8> {
        self.state();
        self.log.borrow()[position..].to_vec()
    }

    pub(super) fn print(&self, text: &str) {
        self.state();
        self.log.borrow_mut().extend(text.lines().flat_map(|line| line.bytes().chain(*b"\n")));
    }

    /// Keeps the files of a tar archive in memory, so no name in it can reach this computer's files.
    pub(super) fn add_files(&self, folder: &str, archive: &[u8]) -> io::Result<()> {
        let plain: Box<dyn Read> = if archive.starts_with(&[0x1f, 0x8b]) {
            Box::new(flate2::read::GzDecoder::new(archive))
        } else {
            Box::new(archive)
        };
        for entry in tar::Archive::new(plain.take(MAX_FILES)).entries()? {
            let (mut entry, mut bytes) = (entry?, Vec::new());
            if entry.header().entry_type().is_file() {
                entry.read_to_end(&mut bytes)?;
                let name =
                    PathBuf::from_iter(entry.path()?.components().filter(|part| matches!(part, Component::Normal(_))));
                self.copied.borrow_mut().insert(Path::new("/").join(folder).join(name), bytes);
            }
        }
        Ok(())
    }

    /// The copied or mounted file with this path, or the files directly in this folder.
    pub(super) fn files_at(&self, path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
        let (host, is_wanted) = (&self.config["HostConfig"], |file: &Path| file == path || file.parent() == Some(path));
        let binds = texts(&host["Binds"]);
        let mounts = host["Mounts"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|one| one["Source"].as_str().zip(one["Target"].as_str()));
        let mut all = BTreeMap::new();
        for (source, target) in
            binds.iter().filter_map(|bind| bind.split(':').next().zip(bind.split(':').nth(1))).chain(mounts)
        {
            let source = tribunal_hosts::Programs::real_path(Path::new(source));
            let inner = fs::read_dir(&source)
                .into_iter()
                .flatten()
                .flatten()
                .map(|one| (Path::new(target).join(one.file_name()), one.path()));
            let own =
                inner.chain([(target.into(), source.clone())]).filter(|(name, real)| is_wanted(name) && real.is_file());
            all.extend(own.filter_map(|(name, real)| Some((name, fs::read(real).ok()?))));
        }
        all.extend(
            self.copied
                .borrow()
                .iter()
                .filter(|(name, _)| is_wanted(name))
                .map(|(name, bytes)| (name.clone(), bytes.clone())),
        );
        all
    }

    fn status(&self) -> &'static str {
        match self.state() {
            State::Created => "created",
            State::Running => "running",
            State::Paused => "paused",
            State::Exited(_) => "exited",
        }
    }

    pub(super) fn fits(&self, filters: &Value) -> bool {
        let has_label = |wanted: &String| match wanted.split_once('=') {
            Some((name, value)) => self.config["Labels"][name] == value,
            None => !self.config["Labels"][wanted].is_null(),
        };
        let has_one = |(name, own): (&str, &str)| {
            filters[name].is_null()
                || texts(&filters[name]).iter().any(|one| own.contains(one.trim_matches(['^', '/', '$'])))
        };
        texts(&filters["label"]).iter().all(has_label)
            && [("id", &*self.id), ("name", &self.name), ("status", self.status())].into_iter().all(has_one)
    }

    pub(super) fn summary(&self) -> Value {
        let whole = self.describe();
        let ports = Vec::from_iter(
            self.ports
                .borrow()
                .iter()
                .map(|(own, public)| json!({ "PrivatePort": own, "PublicPort": public, "Type": "tcp" })),
        );
        json!({
            "Id": self.id, "Names": [whole["Name"]], "Image": self.image(), "Labels": whole["Config"]["Labels"], "State": self.status(), "Ports": ports,
            "HostConfig": { "NetworkMode": whole["HostConfig"]["NetworkMode"] }, "NetworkSettings": { "Networks": whole["NetworkSettings"]["Networks"] },
        })
    }

    pub(super) fn describe(&self) -> Value {
        let (state, mut config) = (self.state(), self.config.clone());
        let mut host = Value::Object(config["HostConfig"].take().as_object().cloned().unwrap_or_default());
        let network =
            host["NetworkMode"].as_str().filter(|mode| !["", "default"].contains(mode)).unwrap_or("bridge").to_owned();
        let bound = |(own, public): (&u16, &u16)| {
            (format!("{own}/tcp"), json!([{ "HostIp": "127.0.0.1", "HostPort": public.to_string() }]))
        };
        let ports = Map::from_iter(self.ports.borrow().iter().map(bound));
        (host["NetworkMode"], host["PortBindings"], config["Hostname"]) =
            (json!(network), json!(ports), json!("localhost"));
        (config["Tty"], config["Labels"]) =
            (json!(config["Tty"] == true), json!(config["Labels"].as_object().cloned().unwrap_or_default()));
        let (code, finished) =
            if let State::Exited(code) = state { (code, CREATED) } else { (0, "0001-01-01T00:00:00Z") };
        json!({
            "Id": self.id, "Name": format!("/{}", self.name), "Created": CREATED, "Image": self.image(), "Config": config, "HostConfig": host, "Mounts": [],
            "State": {
                "Status": self.status(), "Running": self.is_running(), "Paused": state == State::Paused, "Restarting": false, "OOMKilled": false,
                "Dead": false, "ExitCode": code, "StartedAt": CREATED, "FinishedAt": finished,
                // A start ends only when the server is ready.
                "Health": { "Status": if state == State::Running { "healthy" } else { "unhealthy" } },
            },
            "NetworkSettings": {
                "Ports": ports,
                "Networks": { network.clone(): { "NetworkID": network, "IPAddress": "127.0.0.1", "Gateway": "127.0.0.1", "Aliases": *self.aliases.borrow() } },
            },
        })
    }
}
