//! An adapter file: how to start any broker that speaks Kafka's protocol.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde::{Deserialize, Deserializer};
use tribunal_hosts::{FileError, at};
use tribunal_language::{files, parse_span};

use super::cluster::{Cluster, READY_WITHIN};
use super::error::StartError;
use super::kafka::CLUSTER_ID;
use super::node::{Listener, Node};
use super::settings;

const VARIABLES: [&str; 13] = [
    "ID",
    "PORT",
    "ADVERTISED_PORT",
    "PEER_PORT",
    "ADVERTISED_PEER_PORT",
    "CONTROLLER_PORT",
    "ADVERTISED_CONTROLLER_PORT",
    "VOTERS",
    "CLUSTER_ID",
    "DATA",
    "CONFIG",
    "SETTINGS",
    "HERE",
];

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Adapter {
    start: Vec<String>,
    #[serde(default)]
    config: String,
    #[serde(default = "any_number")]
    pub(super) max_brokers: u32,
    #[serde(default)]
    pub(super) kafka_log_format: bool,
    /// Text that the broker prints when it is ready.
    pub(super) ready_log: Option<String>,
    #[serde(default = "ready_within", deserialize_with = "time")]
    pub(super) ready_within: Duration,
    #[serde(skip)]
    here: PathBuf,
}

fn any_number() -> u32 {
    u32::MAX
}

fn ready_within() -> Duration {
    READY_WITHIN
}

fn time<'de, D: Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
    parse_span(&String::deserialize(from)?).map(tribunal_hosts::clock::duration).map_err(serde::de::Error::custom)
}

impl Adapter {
    /// Reads an adapter's file, and checks that its command and configuration use only known variables.
    pub(super) fn load(path: &Path) -> Result<Adapter, AdapterError> {
        let source = files::load(path).map_err(AdapterError::Unreadable)?;
        let mut adapter: Adapter = toml::from_str(source.text())
            .map_err(|error| AdapterError::Syntax { path: path.to_owned(), error: Box::new(error) })?;
        if adapter.start.is_empty() {
            return Err(AdapterError::NoCommand { path: path.to_owned() });
        }
        for template in adapter.start.iter().chain([&adapter.config]) {
            filled(template, &Default::default())
                .map_err(|error| AdapterError::Template { path: path.to_owned(), error })?;
        }
        adapter.here = std::path::absolute(path).map_err(at(path))?.with_file_name("");
        Ok(adapter)
    }

    pub(super) fn command(&self, cluster: &Cluster, node: &Node) -> Result<Command, StartError> {
        let [[client, advertised], [peer, advertised_peer], [controller, advertised_controller]] = Listener::ALL
            .map(|listener| [node.own(listener), node.proxy(listener)].map(|address| address.port().to_string()));
        let [data, config, here] = [node.data(), node.write_config("")?, self.here.clone()]
            .map(|path| node.visible(&path).display().to_string());
        let values = [
            node.id.0.to_string(),
            client,
            advertised,
            peer,
            advertised_peer,
            controller,
            advertised_controller,
            cluster.voters(),
            CLUSTER_ID.to_owned(),
            data,
            config,
            settings::properties(cluster, node, Vec::new()),
            here,
        ];
        cluster.changed_disk(node, std::fs::create_dir_all(node.data()))?;
        node.write_config(&filled(&self.config, &values)?)?;
        let words = self.start.iter().map(|word| filled(word, &values)).collect::<Result<Vec<_>, _>>()?;
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        // A simulated broker inherits nothing by itself.
        command.envs(tribunal_process::inherited_variables());
        Ok(command)
    }
}

/// Replaces each `${NAME}`.
fn filled(template: &str, values: &[String; VARIABLES.len()]) -> Result<String, TemplateError> {
    let mut parts = template.split("${");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once('}').ok_or(TemplateError::Unclosed)?;
        let unknown = || TemplateError::UnknownVariable(name.to_owned());
        text.extend([&values[VARIABLES.iter().position(|known| *known == name).ok_or_else(unknown)?], rest]);
    }
    Ok(text)
}

/// What is wrong with an adapter's file.
#[derive(Debug, thiserror::Error)]
pub enum AdapterError {
    /// It cannot be read as text.
    #[error("{}: {}", .0.path, .0.why)]
    Unreadable(files::FileError),
    /// It is no TOML with an adapter's keys.
    #[error("{path}: {}", error.to_string().trim_end())]
    Syntax {
        /// The path of the file or folder.
        path: PathBuf,
        /// The underlying error.
        error: Box<toml::de::Error>,
    },
    /// It names no program.
    #[error("{path}: `start` is empty: give the broker's program and its arguments")]
    NoCommand {
        /// The path of the file or folder.
        path: PathBuf,
    },
    /// A variable in it is wrong.
    #[error("{path}: {error}")]
    Template {
        /// The path of the file or folder.
        path: PathBuf,
        /// The underlying error.
        error: TemplateError,
    },
    /// Its folder is unknown.
    #[error(transparent)]
    File(#[from] FileError),
}

/// What is wrong with a variable in an adapter's command or configuration.
#[derive(Debug, thiserror::Error)]
pub enum TemplateError {
    /// The variable's name does not end.
    #[error("a `${{` lacks its `}}`")]
    Unclosed,
    /// No variable has this name.
    #[error("there is no variable ${{{0}}}; there are {known}", known = VARIABLES.join(", "))]
    UnknownVariable(String),
}
