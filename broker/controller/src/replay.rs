//! Applies the records of the metadata log to the image.

use core::fmt;
use std::sync::Arc;

use tribunal_common::{Reassignment, TopicIdPartition};
use tribunal_protocol::messages::{
    BrokerRegistrationChangeRecord, ConfigRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord,
    TopicRecord,
};
use tribunal_protocol::{MetadataRecord, Uuid};

use crate::image::Content;
use crate::{BrokerRegistration, ConfigResource, MetadataImage, NO_LEADER, PartitionRegistration, TopicImage};

/// The part of the image that a record changed, so that a broker reacts to that part alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Change {
    /// A topic was created. Its settings and partitions follow.
    TopicCreated(Uuid),
    /// A topic was deleted, with its partitions and settings.
    TopicRemoved(Uuid),
    /// The settings of a topic have changed.
    TopicConfig(Uuid),
    /// A partition was created or has changed.
    Partition {
        /// The partition.
        id: TopicIdPartition,
        /// Whether the change elected a leader from outside ISR and ELR.
        unclean: bool,
    },
    /// A reassignment of a partition began or ended (KIP-455).
    Reassigned {
        /// The partition.
        id: TopicIdPartition,
        /// The step of the reassignment.
        step: Reassignment,
    },
    /// A broker was registered, or its registration was amended.
    BrokerRegistered(i32),
    /// A broker was unregistered.
    BrokerUnregistered(i32),
    /// A broker was fenced and may not lead any more.
    BrokerFenced(i32),
    /// A broker was unfenced and may lead again.
    BrokerUnfenced(i32),
    /// A broker has begun its controlled shutdown.
    ControlledShutdown(i32),
}

/// The step of a reassignment that leads from `old` to `new`, if any.
fn reassignment(old: &PartitionRegistration, new: &PartitionRegistration) -> Option<Reassignment> {
    let same = old.adding_replicas == new.adding_replicas && old.removing_replicas == new.removing_replicas;
    let stays = |id: &i32| new.replicas.contains(id);
    match (old.is_reassigning(), new.is_reassigning()) {
        (_, true) if !same => Some(Reassignment::Started),
        (true, false) if old.adding_replicas.is_empty() && old.removing_replicas.iter().all(stays) => {
            Some(Reassignment::Cancelled)
        }
        (true, false) if !old.adding_replicas.is_empty() && !old.adding_replicas.iter().any(stays) => {
            Some(Reassignment::Cancelled)
        }
        (true, false) => Some(Reassignment::Completed),
        // The reassignment only removed replicas, so it was completed by one change.
        (false, false) if old.replicas.iter().any(|id| !new.replicas.contains(id)) => Some(Reassignment::Completed),
        _ => None,
    }
}

/// The error of a record that cannot follow the earlier ones. The log of a working quorum has no such record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplayError {
    /// Its offset or epoch is lower than that of an earlier record.
    OutOfOrder,
    /// It names an unknown topic id.
    UnknownTopic(Uuid),
    /// It names an unknown partition.
    UnknownPartition(TopicIdPartition),
    /// It creates a topic whose id or name is taken.
    TopicExists(Uuid),
    /// It names a broker that is not registered.
    UnknownBroker(i32),
    /// It names a broker epoch other than the registered one.
    WrongBrokerEpoch(i32),
    /// Its next producer id is not higher than the last.
    ProducerIdsReused,
    /// It has an invalid value, which the text describes.
    InvalidRecord(&'static str),
}

impl fmt::Display for ReplayError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplayError::OutOfOrder => f.write_str("the record's offset or epoch is lower than an earlier one"),
            ReplayError::UnknownTopic(id) => write!(f, "there is no topic {id}"),
            ReplayError::UnknownPartition(id) => {
                write!(f, "there is no partition {} of topic {}", id.partition, id.topic)
            }
            ReplayError::TopicExists(id) => write!(f, "id or name of topic {id} is taken"),
            ReplayError::UnknownBroker(id) => write!(f, "broker {id} is not registered"),
            ReplayError::WrongBrokerEpoch(id) => write!(f, "broker {id} is registered with another epoch"),
            ReplayError::ProducerIdsReused => f.write_str("the next producer id is not higher than the last"),
            ReplayError::InvalidRecord(what) => f.write_str(what),
        }
    }
}

impl core::error::Error for ReplayError {}

impl MetadataImage {
    /// Applies the record at `offset`, written in quorum epoch `epoch`, and reports what it changed. All records of a
    /// snapshot have the offset and epoch of the last record that the snapshot covers. After an error the image is
    /// unchanged.
    pub fn apply(
        &mut self,
        offset: i64,
        epoch: i32,
        record: &MetadataRecord,
        changes: &mut impl FnMut(Change),
    ) -> Result<(), ReplayError> {
        if offset < self.offset || epoch < self.epoch {
            return Err(ReplayError::OutOfOrder);
        }
        if !matches!(record, MetadataRecord::NoOp(_)) {
            Arc::make_mut(&mut self.content).apply(record, changes)?;
        }
        self.offset = offset;
        self.epoch = epoch;
        Ok(())
    }

    /// Notes that the log has reached `offset` of `epoch` with records that are not metadata (KIP-595 control records).
    pub fn advance(&mut self, offset: i64, epoch: i32) {
        self.offset = self.offset.max(offset);
        self.epoch = self.epoch.max(epoch);
    }
}

impl Content {
    fn apply(&mut self, record: &MetadataRecord, changes: &mut impl FnMut(Change)) -> Result<(), ReplayError> {
        match record {
            MetadataRecord::RegisterBroker(record) => self.register_broker(record, changes),
            MetadataRecord::UnregisterBroker(record) => {
                self.registered(record.broker_id, record.broker_epoch)?;
                self.brokers.remove(&record.broker_id);
                changes(Change::BrokerUnregistered(record.broker_id));
                Ok(())
            }
            MetadataRecord::FenceBroker(record) => self.set_fenced(record.id, record.epoch, true, changes),
            MetadataRecord::UnfenceBroker(record) => self.set_fenced(record.id, record.epoch, false, changes),
            MetadataRecord::BrokerRegistrationChange(record) => self.change_broker(record, changes),
            MetadataRecord::Topic(record) => self.create_topic(record, changes),
            MetadataRecord::RemoveTopic(record) => self.remove_topic(record.topic_id, changes),
            MetadataRecord::Partition(record) => self.create_partition(record, changes),
            MetadataRecord::PartitionChange(record) => self.change_partition(record, changes),
            MetadataRecord::Config(record) => {
                self.set_config(record, changes);
                Ok(())
            }
            MetadataRecord::FeatureLevel(record) => {
                if record.feature_level < 0 {
                    return Err(ReplayError::InvalidRecord("negative feature level"));
                }
                match record.feature_level {
                    0 => self.features.remove(&record.name),
                    level => self.features.insert(record.name.clone(), level),
                };
                Ok(())
            }
            MetadataRecord::ProducerIds(record) => {
                if record.next_producer_id <= self.next_producer_id {
                    return Err(ReplayError::ProducerIdsReused);
                }
                self.next_producer_id = record.next_producer_id;
                Ok(())
            }
            MetadataRecord::NoOp(_) => Ok(()),
        }
    }

    fn register_broker(
        &mut self,
        record: &RegisterBrokerRecord,
        changes: &mut impl FnMut(Change),
    ) -> Result<(), ReplayError> {
        let broker = BrokerRegistration::from_record(record)?;
        if self.brokers.get(&broker.id).is_some_and(|existing| existing.epoch > broker.epoch) {
            return Err(ReplayError::WrongBrokerEpoch(broker.id));
        }
        let id = broker.id;
        self.brokers.insert(id, broker);
        changes(Change::BrokerRegistered(id));
        Ok(())
    }

    fn registered(&mut self, id: i32, epoch: i64) -> Result<&mut BrokerRegistration, ReplayError> {
        match self.brokers.get_mut(&id) {
            None => Err(ReplayError::UnknownBroker(id)),
            Some(broker) if broker.epoch != epoch => Err(ReplayError::WrongBrokerEpoch(id)),
            Some(broker) => Ok(broker),
        }
    }

    fn set_fenced(
        &mut self,
        id: i32,
        epoch: i64,
        fenced: bool,
        changes: &mut impl FnMut(Change),
    ) -> Result<(), ReplayError> {
        let broker = self.registered(id, epoch)?;
        if broker.fenced != fenced {
            broker.fenced = fenced;
            changes(if fenced { Change::BrokerFenced(id) } else { Change::BrokerUnfenced(id) });
        }
        Ok(())
    }

    fn change_broker(
        &mut self,
        record: &BrokerRegistrationChangeRecord,
        changes: &mut impl FnMut(Change),
    ) -> Result<(), ReplayError> {
        let fenced = match record.fenced {
            0 => None,
            1 => Some(true),
            -1 => Some(false),
            _ => return Err(ReplayError::InvalidRecord("unknown change of fencing")),
        };
        let shutdown = match record.in_controlled_shutdown {
            0 => false,
            1 => true,
            _ => return Err(ReplayError::InvalidRecord("unknown change of controlled shutdown")),
        };
        let broker = self.registered(record.broker_id, record.broker_epoch)?;
        if !record.log_dirs.is_empty() {
            broker.directories.clone_from(&record.log_dirs);
        }
        if shutdown && !broker.in_controlled_shutdown {
            broker.in_controlled_shutdown = true;
            changes(Change::ControlledShutdown(record.broker_id));
        }
        match fenced {
            Some(fenced) => self.set_fenced(record.broker_id, record.broker_epoch, fenced, changes),
            None => Ok(()),
        }
    }

    fn create_topic(&mut self, record: &TopicRecord, changes: &mut impl FnMut(Change)) -> Result<(), ReplayError> {
        let id = record.topic_id;
        if id == Uuid::ZERO || id == Uuid::METADATA_TOPIC {
            return Err(ReplayError::InvalidRecord("reserved topic id"));
        }
        if self.topics.contains_key(&id) || self.names.contains_key(&record.name) {
            return Err(ReplayError::TopicExists(id));
        }
        let name = record.name.clone();
        self.names.insert(name.clone(), id);
        self.topics.insert(id, Arc::new(TopicImage { id, name, partitions: Default::default() }));
        changes(Change::TopicCreated(id));
        Ok(())
    }

    fn remove_topic(&mut self, id: Uuid, changes: &mut impl FnMut(Change)) -> Result<(), ReplayError> {
        let topic = self.topics.remove(&id).ok_or(ReplayError::UnknownTopic(id))?;
        self.names.remove(&topic.name);
        self.configs.remove(&ConfigResource::topic(topic.name.clone()));
        changes(Change::TopicRemoved(id));
        Ok(())
    }

    fn create_partition(
        &mut self,
        record: &PartitionRecord,
        changes: &mut impl FnMut(Change),
    ) -> Result<(), ReplayError> {
        let topic = self.topics.get_mut(&record.topic_id).ok_or(ReplayError::UnknownTopic(record.topic_id))?;
        if record.partition_id < 0 {
            return Err(ReplayError::InvalidRecord("negative partition"));
        }
        let partition = PartitionRegistration::from_record(record)?;
        Arc::make_mut(topic).partitions.insert(record.partition_id, partition);
        let id = TopicIdPartition { topic: record.topic_id, partition: record.partition_id };
        changes(Change::Partition { id, unclean: false });
        Ok(())
    }

    fn change_partition(
        &mut self,
        record: &PartitionChangeRecord,
        changes: &mut impl FnMut(Change),
    ) -> Result<(), ReplayError> {
        let topic = self.topics.get_mut(&record.topic_id).ok_or(ReplayError::UnknownTopic(record.topic_id))?;
        let id = TopicIdPartition { topic: record.topic_id, partition: record.partition_id };
        let old = topic.partitions.get(&id.partition).ok_or(ReplayError::UnknownPartition(id))?;
        let new = old.merge(record)?;
        let elected = new.leader != NO_LEADER && new.leader != old.leader;
        let unclean = elected && new.is_unclean_after(old);
        let reassigned = reassignment(old, &new);
        Arc::make_mut(topic).partitions.insert(id.partition, new);
        changes(Change::Partition { id, unclean });
        if let Some(step) = reassigned {
            changes(Change::Reassigned { id, step });
        }
        Ok(())
    }

    fn set_config(&mut self, record: &ConfigRecord, changes: &mut impl FnMut(Change)) {
        let resource = ConfigResource { kind: record.resource_type, name: record.resource_name.clone() };
        let topic = if resource.kind == ConfigResource::TOPIC { self.names.get(&resource.name) } else { None };
        match &record.value {
            Some(value) => {
                let settings = self.configs.entry(resource).or_default();
                settings.insert(record.name.clone(), value.clone());
            }
            None => {
                if let Some(settings) = self.configs.get_mut(&resource) {
                    settings.remove(&record.name);
                    if settings.is_empty() {
                        self.configs.remove(&resource);
                    }
                }
            }
        }
        if let Some(id) = topic {
            changes(Change::TopicConfig(*id));
        } else if record.resource_type == ConfigResource::BROKER {
            self.topics.keys().for_each(|id| changes(Change::TopicConfig(*id)));
        }
    }
}
