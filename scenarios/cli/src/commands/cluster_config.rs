//! Turns the flags of `serve` into the configuration of the brokers in this process.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use tribunal_protocol::{Str, Uuid};
use tribunal_server::settings::{self, WrongSetting};
use tribunal_server::{ClusterConfig, Member};
use tribunal_service::scenario::LiveScenario;

use super::args::distinct;
use super::broker_settings::{self, Mistake};
use super::serve_args::{Advertised, ServeArgs, listen_address};
use super::wrong::Cause;

/// The brokers of the flags and of the scenario, with the settings `given` and with their folders in `data`.
pub(super) fn config(
    args: &ServeArgs,
    given: &[String],
    script: Option<&LiveScenario>,
    data: &Path,
) -> Result<ClusterConfig, ConfigError> {
    let brokers = script.map_or(args.brokers, |script| script.plan.cluster.brokers as u16);
    let mut config = match (args.node_id, &args.peers) {
        (Some(id), Some(peers)) => one_of_several(id, peers, data)?,
        _ => ClusterConfig::local(brokers, args.listen, data).map_err(|why| ConfigError::Address(why.into()))?,
    };
    if let Some(id) = &args.cluster_id {
        config.cluster_id = Some(checked_cluster_id(id)?);
    }
    if let Some(first) = &args.advertised {
        advertise(first, &mut config.members)?;
    }
    assign_racks(&args.racks, &mut config.members)?;
    config.allow_empty_voters = args.allow_empty_voters;
    settings::cluster_defaults(&mut config);
    if let Some(script) = script {
        script.configure(&mut config, &distinct(&args.bugs));
    }
    if let Some(child) = &args.child {
        child.apply(&mut config);
    }
    config.give_memory_back = crate::allocator::give_memory_back;
    broker_settings::warn_of_replicas(given, config.members.len() + config.elsewhere.len());
    settings::set_all(&mut config, given).map_err(|wrong| match wrong {
        WrongSetting::Value(why) => ConfigError::SettingValue(why.into()),
        WrongSetting::Unknown(name) => ConfigError::SettingName(Mistake::Unknown { name }),
    })?;
    Ok(config)
}

/// Like Kafka, this ignores the four spare bits of the last character, and keeps the id as it is written.
fn checked_cluster_id(id: &str) -> Result<Str, ConfigError> {
    let start = id.strip_suffix(|c: char| c.is_ascii_alphanumeric() || "-_".contains(c)).unwrap_or_default();
    match format!("{start}A").parse::<Uuid>() {
        Ok(_) => Ok(Str::from(id)),
        Err(error) => Err(ConfigError::ClusterId { id: id.to_owned(), cause: error.into() }),
    }
}

/// Has the first broker advertise this address, and the others the ports after it.
fn advertise(first: &Advertised, members: &mut [Member]) -> Result<(), ConfigError> {
    let brokers = members.len();
    let mut ports = first.port..=u16::MAX;
    for member in members {
        let port = ports.next().ok_or(ConfigError::TooFewPorts { brokers })?;
        member.advertised = Some((Str::from(first.host.as_str()), port));
    }
    Ok(())
}

/// Gives the brokers these racks in turn.
fn assign_racks(racks: &[String], members: &mut [Member]) -> Result<(), ConfigError> {
    if racks.len() > members.len() || racks.iter().any(String::is_empty) {
        return Err(ConfigError::Racks { racks: racks.len(), brokers: members.len() });
    }
    for (member, rack) in members.iter_mut().zip(racks.iter().cycle()) {
        member.rack = Some(Str::from(rack.as_str()));
    }
    Ok(())
}

/// The configuration of one broker whose peers are other processes.
fn one_of_several(id: i32, peers: &str, data: &Path) -> Result<ClusterConfig, ConfigError> {
    let mut addresses = BTreeMap::new();
    for peer in peers.split(',') {
        let (id, address) = parse_peer(peer).ok_or_else(|| ConfigError::PeerForm(peer.to_owned()))?;
        if addresses.insert(id, address.to_owned()).is_some() {
            return Err(ConfigError::PeerTwice(id));
        }
    }
    let cluster_id = settings::cluster_id_of(&addresses);
    let own = addresses.remove(&id).ok_or(ConfigError::PeersWithoutOwn(id))?;
    let listen = listen_address(&own).map_err(|why| ConfigError::Address(why.into()))?;
    let mut config = ClusterConfig::new(vec![Member::new(id, listen, data.to_owned())], addresses);
    config.cluster_id = Some(cluster_id);
    Ok(config)
}

/// Splits `ID@HOST:PORT` into the id and the address.
fn parse_peer(peer: &str) -> Option<(i32, &str)> {
    let (id, address) = peer.trim().split_once('@')?;
    let id: i32 = id.parse().ok()?;
    let (_, port) = address.rsplit_once(':')?;
    (id >= 0 && port.parse::<u16>().is_ok()).then_some((id, address))
}

/// Why the flags make no cluster.
#[derive(Debug)]
pub(super) enum ConfigError {
    Address(Cause),
    ClusterId { id: String, cause: Cause },
    PeerForm(String),
    PeerTwice(i32),
    PeersWithoutOwn(i32),
    Racks { racks: usize, brokers: usize },
    SettingName(Mistake),
    SettingValue(Cause),
    TooFewPorts { brokers: usize },
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(cause) => write!(f, "{cause}"),
            Self::ClusterId { id, cause } => write!(f, "--cluster-id {id}: {cause}"),
            Self::PeerForm(peer) => write!(f, "`{peer}` in --peers is no ID@HOST:PORT, such as 1@127.0.0.1:9092"),
            Self::PeerTwice(id) => write!(f, "--peers names broker {id} twice"),
            Self::PeersWithoutOwn(id) => write!(f, "--peers must name this broker too: there is no {id}@…"),
            Self::Racks { racks, brokers } => write!(
                f,
                "--rack names {racks} racks for {brokers} brokers: name at most one for each, such as --rack a,b,c"
            ),
            Self::SettingName(mistake) => write!(f, "{mistake}"),
            Self::SettingValue(cause) => write!(f, "{cause}"),
            Self::TooFewPorts { brokers } => write!(f, "--advertised: there are no {brokers} ports from that one on"),
        }
    }
}

impl std::error::Error for ConfigError {}
