//! Configuration files with `machines = "brokers"`.

use std::collections::BTreeMap;

use serde::Deserialize;
use toml::Spanned;
use tribunal_common::{Bug, Bugs, ObsKind};
use tribunal_contract::{NodeId, Span};

use super::clients::Role;
use super::events::{Event, Move, Target};
use super::machines::PERIOD;
use crate::config::ConfigError;
use crate::config::cluster::{Cluster, Uses};
use crate::config::file::Source;

/// The keys that differ from those of other configurations, with their defaults and meanings.
pub const KEYS: [(&str, &str, &str); 6] = [
    ("machines", "", "(required) \"brokers\""),
    (
        "nodes",
        "",
        "(required) Number of brokers, from 1 to 7. Their ids count from 1, and every topic has a replica on each.",
    ),
    (
        "controllers",
        "1",
        "Number of voters, from 1 to 7. Their ids follow those of the brokers, unless the roles are combined.",
    ),
    (
        "clients",
        "[]",
        "Any of \"producer\", \"transactional-producer\", \"member\", \"static-member\", \"migrating-member\" (with the other group \
         protocol) and \"processor\" (a member that commits its offsets in transactions). Their ids follow those of the controllers.",
    ),
    ("depth", "", "(required) Number of events on a path. One that does not wait for a settled cluster counts twice."),
    (
        "start",
        "[]",
        "Events before the search, such as { do = \"power-loss\", node = 1 } or { do = \"recovery\" }. They use no budget.",
    ),
];

/// The configurations of whole brokers that ship with the tool: file name and text.
pub const SHIPPED: &[(&str, &str)] = crate::config::shipped_files![
    "controller-failover",
    "controller-elections",
    "broker-lifecycle",
    "leader-changes",
    "lagging-followers",
    "unclean-elections",
    "checkpoints",
    "topic-recreation",
    "group-coordinator",
    "group-membership",
    "group-migration",
    "transaction-coordinator",
    "transactional-offsets",
    "producer-expiry",
];

const MOST_CLIENTS: usize = 7;
const MOST_EVENTS: u8 = 20;

/// A configuration of whole brokers.
#[derive(Clone, Debug)]
pub struct Config {
    pub(crate) name: String,
    pub(crate) promise: String,
    pub(super) brokers: u32,
    pub(super) controllers: u32,
    pub(super) clients: Vec<Role>,
    pub(super) depth: u8,
    pub(super) start: Vec<Move>,
    pub(super) budgets: [u8; Event::ALL.len()],
    pub(crate) cluster: Cluster,
    pub(crate) states: Option<u64>,
    pub(crate) limit: u64,
    pub(super) sometimes: Vec<ObsKind>,
    pub(crate) nightly: bool,
    pub(crate) planted: Vec<Bug>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(rename = "machines")]
    _machines: String,
    nodes: Spanned<u8>,
    controllers: Option<Spanned<u8>>,
    clients: Option<Spanned<Vec<Role>>>,
    depth: Spanned<u8>,
    #[serde(default)]
    start: Vec<Spanned<Move>>,
    #[serde(default)]
    nightly: bool,
    #[serde(default)]
    budgets: BTreeMap<Spanned<String>, Spanned<i64>>,
    cluster: Option<Spanned<Cluster>>,
    expect: Expect,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Expect {
    states: Option<u64>,
    limit: u64,
    #[serde(default)]
    sometimes: Vec<Spanned<String>>,
}

impl Config {
    /// Parses a configuration. `name` is the file name.
    pub fn parse(name: &str, text: &str) -> Result<Config, ConfigError> {
        let source = Source { name, text };
        let file: File = source.read()?;
        let brokers = source.count("nodes", &file.nodes)?;
        let controllers = file.controllers.as_ref().map_or(Ok(1), |count| source.count("controllers", count))?;
        if let Some(clients) = file.clients.as_ref().filter(|all| all.get_ref().len() > MOST_CLIENTS) {
            return Err(source.error(clients.span(), format!("at most {MOST_CLIENTS} clients are possible")));
        }
        if *file.depth.get_ref() > MOST_EVENTS {
            return Err(source.error(file.depth.span(), format!("depth can be at most {MOST_EVENTS}")));
        }
        if let Some(cluster) = file.cluster.as_ref().filter(|all| all.get_ref().combined_roles && controllers > brokers)
        {
            let message = "combined_roles needs at least as many nodes as controllers".to_owned();
            return Err(source.error(cluster.span(), message));
        }
        let mut config = Config {
            name: source.stem(),
            promise: source.promise(),
            brokers: brokers.into(),
            controllers: controllers.into(),
            clients: file.clients.map(Spanned::into_inner).unwrap_or_default(),
            depth: file.depth.into_inner(),
            start: file.start.iter().map(|one| *one.get_ref()).collect(),
            budgets: [0; Event::ALL.len()],
            cluster: source.cluster(file.cluster, brokers)?,
            states: file.expect.states,
            limit: file.expect.limit,
            sometimes: source.observations(&file.expect.sometimes)?,
            nightly: file.nightly,
            planted: Vec::new(),
        };
        for (key, times) in &file.budgets {
            let event = source.one_of("budget", key, Event::ALL, Event::key)?;
            if let Some(mistake) = config.conflict(event) {
                return Err(source.error(key.span(), mistake));
            }
            let too_many = || source.error(times.span(), format!("{key} = {times}: 0 to {MOST_EVENTS} are possible"));
            config.budgets[event as usize] =
                u8::try_from(*times.get_ref()).ok().filter(|times| *times <= MOST_EVENTS).ok_or_else(too_many)?;
        }
        for (index, one) in file.start.iter().enumerate() {
            let too_many =
                (index == usize::from(MOST_EVENTS)).then(|| format!("at most {MOST_EVENTS} events are possible"));
            if let Some(mistake) = config.mistake(*one.get_ref()).or(too_many) {
                return Err(source.error(one.span(), mistake));
            }
        }
        Ok(config)
    }

    /// Why an event does not fit the clients.
    fn conflict(&self, event: Event) -> Option<String> {
        let mistake = match event.target() {
            Target::Client if self.clients.is_empty() => "this event needs a client: add one to `clients`",
            Target::Member if !self.uses().groups => "this event needs a member: add one to `clients`",
            _ if event == Event::Recreation && self.uses().groups => {
                "a topic that a group reads cannot be created again, because its offsets go with it: remove the members"
            }
            _ if event == Event::Recreation && self.uses().transactions && self.cluster.transaction_version < 2 => {
                "producers of the old protocol cannot tell a topic from its successor: set transaction_version = 2"
            }
            _ => return None,
        };
        Some(mistake.to_owned())
    }

    /// What is wrong with a move of a file.
    pub(super) fn mistake(&self, Move { event, node, after_steps }: Move) -> Option<String> {
        let (target, ids) = (event.target(), self.nodes_of(event.target()));
        let list = Vec::from_iter(ids.iter().map(|id| id.0.to_string())).join(", ");
        match node {
            _ if let Some(conflict) = self.conflict(event) => Some(conflict),
            Some(_) if target == Target::Nothing => Some("this event has no node: leave `node` out".to_owned()),
            None if after_steps.is_some() => Some("after_steps counts the steps of a node: give `node`".to_owned()),
            None if matches!(target, Target::Faulty | Target::Nothing) => None,
            Some(node) if ids.contains(&NodeId(node)) => None,
            _ => Some(format!("this event needs a `node` among {list}")),
        }
    }

    pub(super) fn nodes_of(&self, target: Target) -> Vec<NodeId> {
        let clients = || (self.servers() + 1..).zip(&self.clients);
        let ids: Vec<u32> = match target {
            Target::Broker => (1..=self.brokers).collect(),
            Target::Client => clients().map(|(id, _)| id).collect(),
            Target::Controller if self.cluster.combined_roles => (1..=self.controllers).collect(),
            Target::Controller => (self.brokers + 1..=self.servers()).collect(),
            Target::Faulty => (1..=self.servers() + self.clients.len() as u32).collect(),
            Target::Member => clients().filter(|(_, role)| role.is_member()).map(|(id, _)| id).collect(),
            Target::Nothing => Vec::new(),
        };
        ids.into_iter().map(NodeId).collect()
    }

    /// The number of brokers and dedicated controllers.
    pub(super) fn servers(&self) -> u32 {
        if self.cluster.combined_roles { self.brokers } else { self.brokers + self.controllers }
    }

    /// How often an event can happen on one path.
    pub(super) fn times(&self, event: Event) -> usize {
        usize::from(self.budgets[event as usize]) + self.start.iter().filter(|one| one.event == event).count()
    }

    /// The time after which brokers forget a producer, a transactional id, and the offsets of a group without members.
    pub(super) fn expiration(&self) -> Span {
        if self.times(Event::Silence) > 0 { PERIOD + Span::from_millis(700) } else { Span::from_secs(86_400) }
    }

    pub(super) fn bugs(&self) -> Bugs {
        self.planted.iter().copied().fold(Bugs::NONE, Bugs::with)
    }

    pub(crate) fn uses(&self) -> Uses {
        let power_losses = self.times(Event::PowerLoss);
        let can_combine = self.controllers > 1
            && self.controllers <= self.brokers
            && power_losses + self.times(Event::ControllerPowerLoss) <= 1;
        Uses {
            whole_brokers: true,
            can_combine,
            groups: self.clients.iter().any(|role| role.is_member()),
            transactions: self.clients.iter().any(|role| role.is_transactional()),
            loses_unsynced: power_losses > 0 || self.times(Event::ControllerPowerLoss) > 0 && can_combine,
        }
    }
}
