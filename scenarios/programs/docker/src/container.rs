//! What a client has asked for in a container, and what it is told about it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use serde_json::{Map, Value, json};
use tokio::task::JoinSet;
use tribunal_hosts::clock;
use tribunal_language::ImageKind;
use tribunal_process::Output;

use crate::names::{identifier, image_id};
use crate::started::Started;

/// The time of everything. It lies before every run, so that no client waits for a container to grow old.
pub(crate) const CREATED: &str = "2020-01-01T00:00:00Z";
pub(crate) const CREATED_SECONDS: u64 = 1_577_836_800;

#[derive(Clone, PartialEq)]
pub(crate) enum Kind {
    Command(Vec<String>),
    Known(ImageKind),
    /// A known image whose command is not its server, but for example creates topics and ends.
    Script(ImageKind),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Created,
    Running,
    Paused,
    Exited(i32),
}

pub(crate) struct Container {
    pub(crate) id: String,
    pub(crate) name: String,
    /// The name of its folder.
    pub(crate) folder: String,
    /// The body of the request that has created it.
    pub(crate) config: Value,
    pub(crate) number: u16,
    kind: RefCell<Kind>,
    pub(crate) aliases: RefCell<Vec<String>>,
    /// The names of the networks that it has joined.
    pub(crate) networks: RefCell<Vec<String>>,
    /// The port of `localhost` for each of its own.
    pub(crate) ports: RefCell<BTreeMap<u16, u16>>,
    pub(crate) started: RefCell<Option<Started>>,
    pub(crate) is_removed: Cell<bool>,
    /// The address at which it has its own ports.
    pub(crate) address: Cell<Option<Ipv4Addr>>,
    /// In real time: the tasks that pass connections on to its server.
    pub(crate) relays: RefCell<JoinSet<()>>,
    pub(crate) backing: RefCell<Option<Backing>>,
    /// The files that the client has put into it.
    pub(crate) copied: RefCell<BTreeMap<PathBuf, Vec<u8>>>,
    state: Cell<State>,
    log: RefCell<Vec<u8>>,
}

/// The strings of an array, or the keys of an object.
pub(crate) fn texts(value: &Value) -> Vec<String> {
    let items = value.as_array().into_iter().flatten().filter_map(|one| Some(one.as_str()?.to_owned()));
    items.chain(value.as_object().into_iter().flat_map(|all| all.keys().cloned())).collect()
}

pub(crate) fn variables(config: &Value) -> BTreeMap<String, String> {
    texts(&config["Env"])
        .iter()
        .filter_map(|one| one.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

fn port_in(text: &str) -> Option<u16> {
    text.split('/').next()?.parse().ok().filter(|port| *port > 0)
}

/// The network in which a container starts.
fn first_network(config: &Value) -> String {
    let mode = config["HostConfig"]["NetworkMode"].as_str().filter(|mode| !["", "default"].contains(mode));
    mode.unwrap_or("bridge").to_owned()
}

impl Kind {
    pub(crate) fn port(&self) -> Option<u16> {
        if let Kind::Known(kind) = self { Some(kind.port()) } else { None }
    }
}

impl Container {
    pub(crate) fn new(number: u16, name: Option<String>, config: Value, kind: Kind) -> Container {
        let (folder, (ports, started, is_removed, copied, log)) = (format!("container-{number}"), Default::default());
        let networks = config["NetworkingConfig"]["EndpointsConfig"].as_object().into_iter().flat_map(Map::values);
        let host = config["Hostname"].as_str().filter(|name| !name.is_empty()).map(str::to_owned);
        let aliases = RefCell::new(
            networks.flat_map(|network| texts(&network["Aliases"])).chain(name.clone()).chain(host).collect(),
        );
        let (id, name, state) = (identifier(&folder), name.unwrap_or(folder.clone()), State::Created.into());
        let ((address, relays, backing), kind) = (Default::default(), kind.into());
        let networks = [vec![first_network(&config)], texts(&config["NetworkingConfig"]["EndpointsConfig"])].concat();
        Container {
            id,
            name,
            folder,
            config,
            number,
            kind,
            aliases,
            networks: networks.into(),
            ports,
            started,
            is_removed,
            address,
            relays,
            backing,
            state,
            copied,
            log,
        }
    }

    pub(crate) fn kind(&self) -> Kind {
        self.kind.borrow().clone()
    }

    pub(crate) fn set_kind(&self, kind: Kind) {
        self.kind.replace(kind);
    }

    /// The known image whose clients it has.
    pub(crate) fn image_kind(&self) -> Option<ImageKind> {
        if let Kind::Known(kind) | Kind::Script(kind) = self.kind() { Some(kind) } else { None }
    }

    pub(crate) fn image(&self) -> &str {
        self.config["Image"].as_str().unwrap_or_default()
    }

    pub(crate) fn has_brokers(&self) -> bool {
        matches!(self.kind(), Kind::Known(ImageKind::Kafka | ImageKind::Redpanda))
    }

    /// The value of the first of these variables that is not empty.
    pub(crate) fn variable(&self, names: &[&str]) -> Option<String> {
        names.iter().find_map(|name| variables(&self.config).remove(*name).filter(|value| !value.is_empty()))
    }

    /// Each of its ports, with the port of `localhost` that the client insists on.
    pub(crate) fn wanted_ports(&self) -> BTreeMap<u16, Option<u16>> {
        let exposed =
            texts(&self.config["ExposedPorts"]).into_iter().filter_map(|name| port_in(&name)).chain(self.kind().port());
        let bound = self.config["HostConfig"]["PortBindings"].as_object().into_iter().flatten();
        let bound = bound.filter_map(|(name, to)| Some((port_in(name)?, to[0]["HostPort"].as_str().and_then(port_in))));
        exposed.map(|port| (port, None)).chain(bound).collect()
    }

    pub(crate) fn set_state(&self, state: State) {
        self.state.set(state);
    }

    /// Returns when the ports are free, so that a new start can open them.
    pub(crate) async fn close_ports(&self) {
        self.relays.take().shutdown().await;
    }

    /// Its state follows its process.
    pub(crate) fn state(&self) -> State {
        let mut started = self.started.borrow_mut();
        if let Some(own) = &mut *started {
            let status = own.process.status();
            self.log
                .borrow_mut()
                .extend([Output::Standard, Output::Error].into_iter().flat_map(|output| own.take(output)));
            if let Some(status) = status {
                self.state.set(State::Exited(status.code().unwrap_or(137)));
                self.relays.borrow_mut().abort_all();
                *started = None;
            }
        }
        self.state.get()
    }

    pub(crate) fn is_running(&self) -> bool {
        matches!(self.state(), State::Paused | State::Running)
    }

    pub(crate) fn log_from(&self, position: usize) -> Vec<u8> {
        self.state();
        self.log.borrow()[position..].to_vec()
    }

    pub(crate) fn print(&self, text: &str) {
        self.state();
        self.log.borrow_mut().extend(text.lines().flat_map(|line| line.bytes().chain(*b"\n")));
    }

    pub(crate) fn status(&self) -> &'static str {
        match self.state() {
            State::Created => "created",
            State::Running => "running",
            State::Paused => "paused",
            State::Exited(_) => "exited",
        }
    }

    pub(crate) fn summary(&self) -> Value {
        let whole = self.describe();
        let ports = Vec::from_iter(
            self.ports
                .borrow()
                .iter()
                .map(|(own, public)| json!({ "PrivatePort": own, "PublicPort": public, "Type": "tcp" })),
        );
        json!({
            "Id": self.id, "Names": [whole["Name"]], "Image": self.image(), "ImageID": whole["Image"], "Created": CREATED_SECONDS,
            "Labels": whole["Config"]["Labels"], "State": self.status(), "Ports": ports,
            "HostConfig": { "NetworkMode": whole["HostConfig"]["NetworkMode"] }, "NetworkSettings": { "Networks": whole["NetworkSettings"]["Networks"] },
        })
    }

    pub(crate) fn describe(&self) -> Value {
        let (state, mut config) = (self.state(), self.config.clone());
        let mut host = Value::Object(config["HostConfig"].take().as_object().cloned().unwrap_or_default());
        // Clients ask for the logs only if this driver keeps them.
        if host["LogConfig"]["Type"].as_str().is_none_or(str::is_empty) {
            host["LogConfig"] = json!({ "Type": "json-file", "Config": {} });
        }
        let network = first_network(&self.config);
        let bound = |(own, public): (&u16, &u16)| {
            (format!("{own}/tcp"), json!([{ "HostIp": "127.0.0.1", "HostPort": public.to_string() }]))
        };
        let ports = Map::from_iter(self.ports.borrow().iter().map(bound));
        (host["NetworkMode"], host["PortBindings"], config["Hostname"]) =
            (json!(network), json!(ports), json!("localhost"));
        (config["Tty"], config["Labels"]) =
            (json!(config["Tty"] == true), json!(config["Labels"].as_object().cloned().unwrap_or_default()));
        // Only a command listens at its own ports on loopback. For a server, that would be the address of another one.
        let of_command = matches!(self.kind(), Kind::Command(_)).then_some(Ipv4Addr::LOCALHOST);
        let address = self.address.get().or(of_command).map(|address| address.to_string()).unwrap_or_default();
        let (code, finished) =
            if let State::Exited(code) = state { (code, CREATED) } else { (0, "0001-01-01T00:00:00Z") };
        json!({
            "Id": self.id, "Name": format!("/{}", self.name), "Created": CREATED, "Image": image_id(self.image()), "Config": config, "HostConfig": host, "Mounts": [],
            "State": {
                "Status": self.status(), "Running": self.is_running(), "Paused": state == State::Paused, "Restarting": false, "OOMKilled": false,
                "Dead": false, "ExitCode": code, "StartedAt": CREATED, "FinishedAt": finished,
                // A start ends only when the server is ready.
                "Health": { "Status": if state == State::Running { "healthy" } else { "unhealthy" } },
            },
            "NetworkSettings": {
                "Ports": ports, "IPAddress": address, "Gateway": gateway(),
                "Networks": { network.clone(): { "NetworkID": network, "IPAddress": address, "Gateway": gateway(), "Aliases": *self.aliases.borrow() } },
            },
        })
    }
}

/// What stands for a container of Kafka.
#[derive(Clone)]
pub(crate) enum Backing {
    /// The run's brokers, of which its ports lead to this one.
    Run(u32),
    /// A process. These are the ports of all members of its cluster, and its own place among them.
    Own(Vec<u16>, usize),
    /// The process of another container, or nothing for a controller without a broker.
    Shared(u16),
}

/// The gateway of every network. All mapped ports, and the servers of the test itself, answer there.
pub(crate) fn gateway() -> Ipv4Addr {
    // A client that finds the host of `DOCKER_HOST` here takes the unmapped ports. In real time that variable names no host.
    if clock::is_simulated() { Ipv4Addr::new(127, 17, 0, 1) } else { Ipv4Addr::LOCALHOST }
}
