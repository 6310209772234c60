//! The registration of a broker.

use tribunal_protocol::messages::RegisterBrokerRecord;
use tribunal_protocol::messages::register_broker_record::{BrokerEndpoint, BrokerFeature};
use tribunal_protocol::{Str, Uuid};

use crate::{MAX_BROKER_ID, ReplayError};

/// The directory of a replica that was placed before directories had ids (KIP-858).
pub(crate) const MIGRATING_DIRECTORY: Uuid = Uuid(0);
/// The directory of a replica whose broker has not reported where it put it yet (KIP-858).
pub(crate) const UNASSIGNED_DIRECTORY: Uuid = Uuid(1);
/// The directory of a replica whose directory is lost (KIP-858).
const LOST_DIRECTORY: Uuid = Uuid(2);
/// Directory ids below this number are reserved (KIP-858).
pub(crate) const RESERVED_DIRECTORIES: u128 = 100;

/// The address of a listener.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Endpoint {
    /// The listener's name.
    pub name: Str,
    /// The host name or address.
    pub host: Str,
    /// The port.
    pub port: u16,
    /// Kafka's id of the security protocol. 0 is PLAINTEXT.
    pub security_protocol: i16,
}

/// The range of a feature's levels that a broker supports (KIP-584).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SupportedFeature {
    /// The feature's name.
    pub name: Str,
    /// The lowest level.
    pub min: i16,
    /// The highest level.
    pub max: i16,
}

/// A registered broker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BrokerRegistration {
    /// The broker id.
    pub id: i32,
    /// The broker epoch: the offset of the record that registered this incarnation. A broker whose metadata offset is
    /// at least this has seen its own registration.
    pub epoch: i64,
    /// The id of the process.
    pub incarnation: Uuid,
    /// The listeners, in the broker's order.
    pub endpoints: Vec<Endpoint>,
    /// The features that it supports.
    pub features: Vec<SupportedFeature>,
    /// `broker.rack`.
    pub rack: Option<Str>,
    /// The ids of its online log directories (KIP-858).
    pub directories: Vec<Uuid>,
    /// Whether it is fenced. A fenced broker may neither lead nor be in an ISR.
    pub fenced: bool,
    /// Whether it is in controlled shutdown (KIP-841).
    pub in_controlled_shutdown: bool,
}

impl BrokerRegistration {
    /// Whether it is neither fenced nor shutting down, so that it may lead and be in an ISR.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Whether the broker can serve a replica in `directory` (KIP-858).
    pub fn has_online_directory(&self, directory: Uuid) -> bool {
        match directory {
            UNASSIGNED_DIRECTORY | MIGRATING_DIRECTORY => true,
            LOST_DIRECTORY => false,
            // A registration without directories comes from a version without directory ids. Such a broker halts when
            // all its directories have failed.
            _ => self.directories.is_empty() || self.directories.contains(&directory),
        }
    }

    /// The directory of a new replica. It is known only if the broker has a single directory (KIP-858).
    pub(crate) fn default_directory(&self) -> Uuid {
        match self.directories[..] {
            [only] => only,
            [] => MIGRATING_DIRECTORY,
            _ => UNASSIGNED_DIRECTORY,
        }
    }

    pub(crate) fn from_record(record: &RegisterBrokerRecord) -> Result<BrokerRegistration, ReplayError> {
        if !(0..=MAX_BROKER_ID).contains(&record.broker_id) {
            return Err(ReplayError::InvalidRecord("broker id out of range"));
        }
        let endpoints = record.end_points.iter().map(|endpoint| Endpoint {
            name: endpoint.name.clone(),
            host: endpoint.host.clone(),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        });
        let features = record.features.iter().map(|feature| SupportedFeature {
            name: feature.name.clone(),
            min: feature.min_supported_version,
            max: feature.max_supported_version,
        });
        Ok(BrokerRegistration {
            id: record.broker_id,
            epoch: record.broker_epoch,
            incarnation: record.incarnation_id,
            endpoints: endpoints.collect(),
            features: features.collect(),
            rack: record.rack.clone(),
            directories: record.log_dirs.clone(),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
        })
    }

    pub(crate) fn to_record(&self) -> RegisterBrokerRecord {
        let end_points = self.endpoints.iter().map(|endpoint| BrokerEndpoint {
            name: endpoint.name.clone(),
            host: endpoint.host.clone(),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        });
        let features = self.features.iter().map(|feature| BrokerFeature {
            name: feature.name.clone(),
            min_supported_version: feature.min,
            max_supported_version: feature.max,
        });
        RegisterBrokerRecord {
            broker_id: self.id,
            is_migrating_zk_broker: false,
            incarnation_id: self.incarnation,
            broker_epoch: self.epoch,
            end_points: end_points.collect(),
            features: features.collect(),
            rack: self.rack.clone(),
            fenced: self.fenced,
            in_controlled_shutdown: self.in_controlled_shutdown,
            log_dirs: self.directories.clone(),
        }
    }
}
