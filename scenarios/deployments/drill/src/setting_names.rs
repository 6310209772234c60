//! Kafka's names of the settings that several parts of a drill look at.

pub(crate) const MIN_INSYNC: &str = "min.insync.replicas";
pub(crate) const OFFSETS_REPLICAS: &str = "offsets.topic.replication.factor";
pub(crate) const TRANSACTION_REPLICAS: &str = "transaction.state.log.replication.factor";
pub(crate) const TRANSACTION_MIN_INSYNC: &str = "transaction.state.log.min.isr";
pub(crate) const BROKER_SESSION: &str = "broker.session.timeout.ms";
pub(crate) const ZOOKEEPER_SESSION: &str = "zookeeper.session.timeout.ms";
