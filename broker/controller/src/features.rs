//! Feature levels (KIP-584): those that this code supports, and those of a new cluster.

use tribunal_common::BrokerConfig;
use tribunal_protocol::messages::FeatureLevelRecord;
use tribunal_protocol::{MetadataRecord, Str};

use crate::MetadataImage;

/// The feature whose level determines which metadata records may be written.
pub const METADATA_VERSION: &str = "metadata.version";
/// The feature that turns on eligible leader replicas (KIP-966).
pub(crate) const ELIGIBLE_LEADER_REPLICAS_VERSION: &str = "eligible.leader.replicas.version";

/// The feature that says that brokers have groups of the consumer protocol (KIP-848).
const GROUP_VERSION: &str = "group.version";

/// The feature whose level determines how producers take part in transactions (KIP-890).
pub const TRANSACTION_VERSION: &str = "transaction.version";

/// The features that a broker of this code reports at registration: name, lowest and highest level.
///
/// `metadata.version` 7 is 3.3-IV3, the oldest version from which Kafka 4 can upgrade. 27 is 4.1-IV1.
pub const SUPPORTED_FEATURES: [(&str, i16, i16); 4] = [
    (METADATA_VERSION, 7, 27),
    (ELIGIBLE_LEADER_REPLICAS_VERSION, 0, 1),
    (GROUP_VERSION, 0, 1),
    (TRANSACTION_VERSION, 0, 2),
];

/// The records at the beginning of an empty metadata log. A feature at level 0 has none.
pub(crate) fn bootstrap_records(cfg: &BrokerConfig) -> Vec<MetadataRecord> {
    let level = |&(name, _, highest): &(&'static str, i16, i16)| match name {
        TRANSACTION_VERSION => (name, cfg.transactions.version.clamp(0, highest)),
        ELIGIBLE_LEADER_REPLICAS_VERSION if !cfg.starts_with_eligible_leaders() => (name, 0),
        _ => (name, highest),
    };
    SUPPORTED_FEATURES
        .iter()
        .map(level)
        .filter(|(_, level)| *level > 0)
        .map(|(name, level)| FeatureLevelRecord { name: Str::from_static(name), feature_level: level }.into())
        .collect()
}

impl MetadataImage {
    /// Whether replicas that leave an ISR below its minimum stay eligible to lead (KIP-966).
    pub fn is_elr_enabled(&self) -> bool {
        self.feature(ELIGIBLE_LEADER_REPLICAS_VERSION) > 0
    }
}
